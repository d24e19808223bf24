//! A source of several streams of numbers. A record is the JSON array `[STREAM,NUMBER,INSTANCE]`, and some are not valid JSON.

use std::sync::Arc;

use klamm_connect_api::{
    Cx, Data, Error, Input, Machine, Position, Record, SourceRecord, SourceTask, TaskContext, Value, Written,
};
use klamm_service::{Event, Metrics, Timestamp, earliest};

use super::classes::{Pulse, setting};

pub(crate) const TOPIC: &str = "numbers";
/// The event of a task that knows that a whole stream is committed.
pub(super) const FINISHED: &str = "a stream is committed";

/// Whether the converter of the sink fails on the record with this number.
pub(super) fn is_malformed(number: i64) -> bool {
    number % 7 == 3
}

/// The stream, the number and the instance of the task in a record.
pub(super) fn parse(value: &[u8]) -> [i64; 3] {
    serde_json::from_slice(value.strip_prefix(b"!").unwrap_or(value))
        .expect("only the source writes this topic")
}

#[derive(Clone, Debug)]
struct Stream {
    index: i64,
    partition: Arc<Position>,
    next: i64,
    acknowledged: i64,
}

#[derive(Clone, Debug)]
pub(super) struct NumberSource {
    pulse: Pulse,
    streams: Vec<Stream>,
    records: i64,
    gap_ms: u64,
    /// When the next records appear; `None` once they have, until they are polled.
    ready_at: Option<Timestamp>,
    ends_transaction: bool,
}

impl NumberSource {
    pub(super) fn new(cx: &mut Cx<'_>, pulse: Pulse, context: &TaskContext) -> Self {
        let config = &context.config;
        let stream = |index: i64| {
            let partition: Position = vec![("stream".into(), index.into())];
            let next = context.offsets.get(&partition).and_then(|offset| offset[0].1.as_i64()).unwrap_or(0);
            Stream { index, partition: Arc::new(partition), next, acknowledged: next }
        };
        // Streams move between tasks with each revision, also if the number of tasks stays.
        let is_own = |index: &i64| {
            (index + setting(config, "revision")) % setting(config, "tasks.max") == i64::from(context.id.task)
        };
        let streams = (0..setting(config, "streams")).filter(is_own).map(stream).collect();
        let (records, gap_ms) = (setting(config, "records"), setting(config, "gap.ms").cast_unsigned());
        let source = Self { pulse, streams, records, gap_ms, ready_at: None, ends_transaction: false };
        source.report_finished(cx);
        source
    }

    fn report_finished(&self, cx: &mut Cx<'_>) {
        for stream in self.streams.iter().filter(|stream| stream.acknowledged == self.records) {
            cx.observe(Event::debug(FINISHED).with("stream", stream.index));
        }
    }

    fn is_exhausted(&self) -> bool {
        self.streams.iter().all(|stream| stream.next == self.records)
    }
}

impl Machine for NumberSource {
    fn handle(&mut self, cx: &mut Cx<'_>, input: Input) -> Result<(), Error> {
        self.pulse.on_input(cx, &input);
        self.ready_at.take_if(|at| *at <= cx.now.monotonic);
        Ok(())
    }

    fn metrics(&self, into: &mut Metrics) {
        self.pulse.metrics(into);
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([Some(self.pulse.next), self.ready_at])
    }
}

impl SourceTask for NumberSource {
    fn poll(&mut self, cx: &mut Cx<'_>, into: &mut Vec<SourceRecord>) -> Result<(), Error> {
        if self.ready_at.is_some() || self.is_exhausted() {
            return Ok(());
        }
        self.pulse.on_records(cx);
        for Stream { index, partition, next, .. } in &mut self.streams {
            for _ in 0..cx.rng.below(3).cast_signed().min(self.records - *next) {
                let mark = if is_malformed(*next) { "!" } else { "" };
                let data = |text: String| Data::schemaless(Value::Bytes(text.into()));
                let value = data(format!("{mark}[{index},{next},{}]", self.pulse.instance));
                *next += 1;
                self.pulse.records += 1;
                let record = Record::new(TOPIC.into(), data(index.to_string()), value);
                into.push(SourceRecord::new(
                    record,
                    partition.clone(),
                    vec![("next".into(), (*next).into())],
                ));
            }
        }
        self.ready_at = Some(cx.now.monotonic.after_ms(1 + cx.rng.below(2 * self.gap_ms + 1).cast_signed()));
        self.ends_transaction = self.is_exhausted() || cx.rng.below(3) == 0;
        Ok(())
    }

    fn ends_transaction(&mut self) -> bool {
        std::mem::take(&mut self.ends_transaction)
    }

    fn acknowledged(&mut self, partition: &Arc<Position>, offset: &Position, _: Option<Written>) {
        let stream =
            self.streams.iter_mut().find(|it| it.partition == *partition).expect("it is the task's own");
        stream.acknowledged += 1;
        assert_eq!(offset[0].1, stream.acknowledged, "records are acknowledged once, in order");
    }

    fn committed(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        self.report_finished(cx);
        Ok(())
    }
}
