//! A sink that buffers records and writes them to a table, one call at a time. The table refuses some records.

use std::collections::{BTreeMap, BTreeSet};

use klamm_connect_api::{
    Cx, Error, Input, Machine, Payload, SinkProgress, SinkRecord, SinkTask, TaskContext,
};
use klamm_service::{CallError, CallId, Metrics, Str, Timestamp, earliest};
use klamm_sim_host::{Model, Origin};

use super::classes::{Pulse, setting};
use super::source::TOPIC;

/// The task takes no more records while it has this many.
const BUFFERED_MAX: usize = 8;
const RETRY_MS: i64 = 100;

/// The partition and the offset of a record.
pub(super) type Place = (i32, i64);

pub(super) fn is_refused((_, offset): Place) -> bool {
    offset % 11 == 5
}

/// The external system.
#[derive(Debug, Default)]
pub(super) struct Table {
    /// The records in the order of their first arrival.
    pub(super) rows: Vec<Place>,
    pub(super) seen: BTreeSet<Place>,
}

impl Model for Table {
    type Call = Payload;
    type Reply = Payload;

    fn execute(&mut self, _: &Origin, call: Payload) -> Result<Payload, CallError> {
        let places: &Vec<Place> = call.get().expect("only the sink makes calls");
        self.rows.extend(places.iter().filter(|place| !is_refused(**place) && self.seen.insert(**place)));
        Ok(Payload::new(()))
    }
}

#[derive(Clone, Debug)]
pub(super) struct TableSink {
    pulse: Pulse,
    linger_ms: i64,
    buffered: Vec<Place>,
    write_at: Option<Timestamp>,
    writing: Option<(CallId, Vec<Place>)>,
    /// The last offset of each partition since its assignment.
    last: BTreeMap<i32, i64>,
    progress: SinkProgress,
}

impl TableSink {
    pub(super) fn new(pulse: Pulse, context: &TaskContext) -> Self {
        let linger_ms = setting(&context.config, "linger.ms");
        let (buffered, last, progress) = Default::default();
        Self { pulse, linger_ms, buffered, write_at: None, writing: None, last, progress }
    }

    fn write_by(&mut self, at: Timestamp) {
        self.write_at = earliest([self.write_at, Some(at)]);
    }

    fn on_written(&mut self, places: Vec<Place>) {
        for (partition, offset) in places {
            if is_refused((partition, offset)) {
                self.progress.rejected.push((
                    TOPIC.into(),
                    partition,
                    offset,
                    Error::data("the table refuses it"),
                ));
            }
            self.progress.durable.insert((TOPIC.into(), partition), offset + 1);
        }
    }
}

impl Machine for TableSink {
    fn handle(&mut self, cx: &mut Cx<'_>, input: Input) -> Result<(), Error> {
        self.pulse.on_input(cx, &input);
        if let Input::Reply(id, result) = input {
            let (_, places) =
                self.writing.take_if(|(call, _)| *call == id).expect("a reply reaches its caller");
            if result.is_ok() {
                self.on_written(places);
            } else {
                self.buffered.splice(..0, places);
                self.write_at = Some(cx.now.monotonic.after_ms(RETRY_MS));
            }
        }
        if self.writing.is_none()
            && self.write_at.take_if(|at| *at <= cx.now.monotonic).is_some()
            && !self.buffered.is_empty()
        {
            let places = std::mem::take(&mut self.buffered);
            self.writing = Some((cx.call(Payload::new(places.clone())), places));
        }
        Ok(())
    }

    fn metrics(&self, into: &mut Metrics) {
        self.pulse.metrics(into);
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([Some(self.pulse.next), self.write_at.filter(|_| self.writing.is_none())])
    }
}

impl SinkTask for TableSink {
    fn is_ready(&self) -> bool {
        self.buffered.len() < BUFFERED_MAX
    }

    fn put(&mut self, cx: &mut Cx<'_>, records: Vec<SinkRecord>) -> Result<(), Error> {
        assert!(self.is_ready(), "a task gets records only when it is ready");
        self.pulse.on_records(cx);
        self.pulse.records += records.len() as u64;
        for SinkRecord { partition, offset, .. } in records {
            let last = self.last.insert(partition, offset);
            assert!(last < Some(offset), "offset {offset} of partition {partition} follows {last:?}");
            self.buffered.push((partition, offset));
        }
        self.write_by(cx.now.monotonic.after_ms(self.linger_ms));
        Ok(())
    }

    fn flush(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        self.write_by(cx.now.monotonic);
        Ok(())
    }

    fn progress(&mut self, into: &mut SinkProgress) {
        *into = std::mem::take(&mut self.progress);
    }

    fn revoked(&mut self, _: &mut Cx<'_>, partitions: &[(Str, i32)]) -> Result<(), Error> {
        for (_, revoked) in partitions {
            self.last.remove(revoked);
            let lists =
                [&mut self.buffered].into_iter().chain(self.writing.as_mut().map(|(_, places)| places));
            lists.for_each(|places| places.retain(|(partition, _)| partition != revoked));
        }
        Ok(())
    }
}
