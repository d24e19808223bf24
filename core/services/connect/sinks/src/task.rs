//! The task of all these sinks.
//!
//! One call is in progress at a time, and takes the oldest records that have no verdict. An offset is durable when all records
//! before it have one.

use std::collections::{BTreeSet, VecDeque};

use klamm_connect_api::{Cx, Error, Input, Machine, Reply, SinkProgress, SinkRecord, SinkTask};
use klamm_service::{Backoff, CallError, CallId, Event, Metrics, Str, Timestamp};

use crate::destination::{Destination, Limits, Trouble, Verdict};
use crate::flaw::Flaw;

/// The task takes no more records while this much waits, beyond one full batch.
const QUEUE_BYTES: usize = 4 << 20;
/// The queue is full with this many records, whatever the batch size. Their entries take 64 MiB.
const QUEUE_RECORDS_MAX: usize = 1 << 18;
/// What a record costs in the queue, apart from its data.
const ENTRY_BYTES: usize = 256;
const BACKOFF_MS_MAX: u32 = 30_000;

#[derive(Clone, Debug)]
struct Entry<T> {
    /// `None` after a revocation.
    origin: Option<(Str, i32, i64)>,
    bytes: usize,
    state: Result<T, Verdict>,
}

#[derive(Clone, Debug)]
struct Flight<T> {
    id: CallId,
    /// Positions in the queue, counted from its first entry ever.
    positions: Vec<usize>,
    items: Vec<T>,
}

#[derive(Clone, Debug)]
pub(crate) struct BatchTask<D: Destination> {
    name: Str,
    destination: D,
    limits: Limits,
    tolerates_errors: bool,
    queue: VecDeque<Entry<D::Item>>,
    queue_bytes: usize,
    removed: usize,
    flight: Option<Flight<D::Item>>,
    /// Lower than the limit while a refused record is being isolated.
    batch_records: usize,
    linger_until: Timestamp,
    retry_at: Timestamp,
    backoff: Backoff,
    retries: u32,
    is_stopped: bool,
    skipped_count: u64,
    outdated_count: u64,
    progress: SinkProgress,
    pub(crate) flaw: Option<Flaw>,
}

impl<D: Destination> BatchTask<D> {
    pub(crate) fn new(name: Str, destination: D, tolerates_errors: bool) -> Self {
        let limits = destination.limits();
        Self {
            name,
            destination,
            limits,
            tolerates_errors,
            queue: VecDeque::new(),
            queue_bytes: 0,
            removed: 0,
            flight: None,
            batch_records: limits.batch_records,
            linger_until: Timestamp::default(),
            retry_at: Timestamp::default(),
            backoff: Backoff::new(limits.backoff_ms.max(1), BACKOFF_MS_MAX),
            retries: 0,
            is_stopped: false,
            skipped_count: 0,
            outdated_count: 0,
            progress: SinkProgress::default(),
            flaw: None,
        }
    }

    fn advance(&mut self, cx: &mut Cx<'_>) {
        self.remove_settled(cx);
        // A rejection may fail the task, so the worker learns of it first.
        if self.progress.rejected.is_empty() && self.next_deadline().is_some_and(|at| at <= cx.now.monotonic)
        {
            self.send(cx);
        }
    }

    fn remove_settled(&mut self, cx: &mut Cx<'_>) {
        while let Some(entry) = self.queue.pop_front_if(|entry| entry.state.is_err()) {
            self.removed += 1;
            self.queue_bytes -= entry.bytes;
            let Some((topic, partition, offset)) = entry.origin else { continue };
            match entry.state {
                Err(Verdict::Outdated(reason)) => {
                    self.outdated_count += 1;
                    if self.outdated_count.is_power_of_two() {
                        let event =
                            Event::warn("an outdated record is skipped").with("task", self.name.clone());
                        cx.observe(event.with("total", self.outdated_count).with("reason", reason));
                    }
                }
                Err(Verdict::Skipped(error)) if !self.tolerates_errors => {
                    self.skipped_count += 1;
                    let event = Event::warn("a record is skipped").with("task", self.name.clone());
                    let event = event.with("topic", topic.clone()).with("partition", i64::from(partition));
                    cx.observe(event.with("offset", offset).with("reason", error.message.as_str()));
                }
                Err(Verdict::Skipped(error) | Verdict::Rejected(error)) => {
                    self.progress.rejected.push((topic.clone(), partition, offset, error));
                }
                _ => {}
            }
            self.progress.durable.insert((topic, partition), offset + 1);
        }
    }

    fn send(&mut self, cx: &mut Cx<'_>) {
        let (mut positions, mut items, mut bytes) = (Vec::new(), Vec::new(), 0);
        for (index, entry) in self.queue.iter().enumerate() {
            let Ok(item) = &entry.state else { continue };
            positions.push(self.removed + index);
            items.push(item.clone());
            bytes += entry.bytes - ENTRY_BYTES;
            if items.len() >= self.batch_records || bytes >= self.limits.batch_bytes {
                break;
            }
        }
        let (call, count) = self.destination.request(&items);
        positions.truncate(count);
        items.truncate(count);
        self.flight = Some(Flight { id: cx.call(call), positions, items });
    }

    fn on_reply(
        &mut self,
        cx: &mut Cx<'_>,
        flight: &Flight<D::Item>,
        reply: Result<Reply, CallError>,
    ) -> Result<(), Error> {
        if matches!(reply, Err(CallError::Unknown(_))) && Flaw::UnknownAsWritten.is_on(self.flaw) {
            self.settle(cx, flight, vec![Verdict::Done; flight.items.len()]);
            return Ok(());
        }
        let refusal = match self.destination.response(&flight.items, reply) {
            Ok(verdicts) => {
                self.batch_records = (2 * self.batch_records).min(self.limits.batch_records);
                self.settle(cx, flight, verdicts);
                return Ok(());
            }
            Err(Trouble::Unavailable { reason, delay_ms }) => {
                self.wait(cx, &reason, delay_ms);
                return Ok(());
            }
            Err(Trouble::Failed(reason, _)) if self.retries < self.limits.retries => {
                self.retries += 1;
                self.wait(cx, &reason, 0);
                return Ok(());
            }
            Err(Trouble::Failed(_, Some(verdict)) | Trouble::Refused(verdict))
                if !flight.items.is_empty() =>
            {
                verdict
            }
            Err(Trouble::TooLarge(_)) if flight.items.len() > 1 => {
                self.batch_records = flight.items.len() / 2;
                return Ok(());
            }
            Err(trouble) => return Err(Error::new(trouble.into_reason())),
        };
        match flight.items.len() {
            1 => self.settle(cx, flight, vec![refusal]),
            count => (self.batch_records, self.retries) = (count / 2, 0),
        }
        Ok(())
    }

    fn settle(&mut self, cx: &mut Cx<'_>, flight: &Flight<D::Item>, verdicts: Vec<Verdict>) {
        let mut postponed = None;
        for (position, verdict) in flight.positions.iter().zip(verdicts) {
            let entry = position.checked_sub(self.removed).and_then(|index| self.queue.get_mut(index));
            match (entry, verdict) {
                (_, Verdict::Again(reason)) => postponed = postponed.or(Some(reason)),
                (Some(entry), verdict) => entry.state = Err(verdict),
                (None, _) => {}
            }
        }
        match postponed {
            Some(reason) => self.wait(cx, &reason, 0),
            None if flight.items.is_empty() => {}
            None => {
                self.backoff.reset();
                self.retries = 0;
            }
        }
    }

    fn wait(&mut self, cx: &mut Cx<'_>, reason: &str, delay_ms: u32) {
        self.retry_at =
            self.backoff.fail(cx.now.monotonic, cx.rng).max(cx.now.monotonic.after_ms(delay_ms.into()));
        let event = Event::warn("a request has failed, and is repeated").with("task", self.name.clone());
        cx.observe(event.with("reason", reason));
    }

    fn has_full_batch(&self) -> bool {
        self.queue.len() >= self.batch_records.min(QUEUE_RECORDS_MAX)
            || self.queue_bytes - self.queue.len() * ENTRY_BYTES >= self.limits.batch_bytes
    }
}

impl<D: Destination> Machine for BatchTask<D> {
    fn handle(&mut self, cx: &mut Cx<'_>, input: Input) -> Result<(), Error> {
        match input {
            Input::Reply(id, reply) => {
                if let Some(flight) = self.flight.take_if(|flight| flight.id == id) {
                    self.on_reply(cx, &flight, reply)?;
                }
            }
            Input::Stop => self.is_stopped = true,
            _ => {}
        }
        self.advance(cx);
        Ok(())
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        let can_send = self.flight.is_none() && !self.queue.is_empty() && !self.is_stopped;
        can_send
            .then(|| if self.has_full_batch() { self.retry_at } else { self.retry_at.max(self.linger_until) })
    }

    fn metrics(&self, into: &mut Metrics) {
        let (connector, task) = self.name.rsplit_once('-').unwrap_or_default();
        for (reason, count) in [("invalid", self.skipped_count), ("outdated", self.outdated_count)] {
            let labels = [("connector", connector), ("task", task), ("reason", reason)];
            into.counter(
                "klamm_connect_sink_skipped_records_total",
                "Records that were not written",
                &labels,
                count,
            );
        }
    }

    fn has_stopped(&self) -> bool {
        self.flight.is_none()
    }
}

impl<D: Destination> SinkTask for BatchTask<D> {
    fn is_ready(&self) -> bool {
        self.queue_bytes < QUEUE_BYTES || !self.has_full_batch()
    }

    fn put(&mut self, cx: &mut Cx<'_>, records: Vec<SinkRecord>) -> Result<(), Error> {
        if self.queue.is_empty() {
            self.linger_until = cx.now.monotonic.after_ms(self.limits.linger_ms.into());
        }
        self.destination.set_time(cx.now.wall_ms);
        for record in records {
            let encoded = self.destination.encode(&record);
            let bytes = ENTRY_BYTES + encoded.as_ref().map_or(0, |(_, bytes)| *bytes);
            self.queue_bytes += bytes;
            let origin = Some((record.topic, record.partition, record.offset));
            self.queue.push_back(Entry { origin, bytes, state: encoded.map(|(item, _)| item) });
        }
        self.advance(cx);
        Ok(())
    }

    fn flush(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        self.linger_until = Timestamp::default();
        self.advance(cx);
        Ok(())
    }

    fn progress(&mut self, into: &mut SinkProgress) {
        into.durable.append(&mut self.progress.durable);
        into.rejected.append(&mut self.progress.rejected);
    }

    fn revoked(&mut self, cx: &mut Cx<'_>, partitions: &[(Str, i32)]) -> Result<(), Error> {
        let partitions: BTreeSet<_> = partitions.iter().map(|(topic, id)| (topic, id)).collect();
        for entry in &mut self.queue {
            if entry.origin.as_ref().is_some_and(|(topic, id, _)| partitions.contains(&(topic, id))) {
                (entry.origin, entry.state) = (None, Err(Verdict::Done));
            }
        }
        self.advance(cx);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use klamm_connect_api::remote::{Probe, ProbeStep};
    use klamm_connect_api::{Call, Value};
    use klamm_service::{Effect, Environment, Instance, MemoryStore, Now, Rng};

    use super::*;
    use crate::testing::record;

    /// Sends offsets, and takes its verdicts from the reply.
    #[derive(Clone, Debug)]
    struct Echo;

    impl Probe for Echo {
        fn step(&mut self, _: Option<Result<Reply, CallError>>) -> ProbeStep {
            ProbeStep::Done(Vec::new())
        }
    }

    impl Destination for Echo {
        type Item = i64;

        fn limits(&self) -> Limits {
            Limits { batch_records: 8, batch_bytes: 100, linger_ms: 5, retries: 1_000, backoff_ms: 10 }
        }

        fn encode(&mut self, record: &SinkRecord) -> Result<(i64, usize), Verdict> {
            if record.offset % 17 == 3 { Err(Error::data("invalid").into()) } else { Ok((record.offset, 10)) }
        }

        fn request(&mut self, items: &[i64]) -> (Call, usize) {
            (Call::new(items.to_vec()), items.len())
        }

        fn response(&mut self, _: &[i64], reply: Result<Reply, CallError>) -> Result<Vec<Verdict>, Trouble> {
            crate::destination::content(reply)?
        }
    }

    /// A server that refuses each batch with a multiple of 11, and fails at random.
    fn serve(rng: &mut Rng, batch: &[i64], stored: &mut BTreeSet<i64>) -> Result<Vec<Verdict>, Trouble> {
        match rng.below(8) {
            0 => return Err(Trouble::unavailable("down")),
            1 => return Err(Trouble::Failed("lost".into(), None)),
            _ if batch.iter().any(|offset| offset % 11 == 0) => {
                return Err(Trouble::Refused(Error::data("refused").into()));
            }
            _ => {}
        }
        let mut verdict = |offset: &i64| match rng.below(6) {
            0 => Verdict::Again("busy".into()),
            _ => {
                stored.insert(*offset);
                Verdict::Done
            }
        };
        Ok(batch.iter().map(&mut verdict).collect())
    }

    #[test]
    fn each_record_below_a_durable_offset_is_stored_or_rejected_once() {
        for seed in 0..50 {
            let (mut rng, mut store) = (Rng::new(seed), MemoryStore::new());
            let mut environment = Environment::new(Instance::default(), Rng::new(seed));
            let mut now = Now { monotonic: Timestamp::default(), wall_ms: 0 };
            let mut task = BatchTask::new("t-0".into(), Echo, true);
            let (mut next, mut durable, mut stored, mut rejected) = (0, 0, BTreeSet::new(), Vec::new());
            for _ in 0..2_000 {
                let end = (next + rng.below(4).cast_signed()).min(200);
                let records = (next..end).map(|offset| record(offset, Value::Null, Value::Null)).collect();
                next = end;
                task.put(&mut environment.cx(now, &mut store), records).unwrap();
                for effect in environment.take_effects() {
                    if let Effect::Call(id, call) = effect {
                        let result = serve(&mut rng, call.get::<Vec<i64>>().unwrap(), &mut stored);
                        task.handle(
                            &mut environment.cx(now, &mut store),
                            Input::Reply(id, Ok(Reply::new(result))),
                        )
                        .unwrap();
                    }
                }
                let mut progress = SinkProgress::default();
                task.progress(&mut progress);
                rejected.extend(progress.rejected.iter().map(|(_, _, offset, _)| *offset));
                let reached = progress.durable.into_values().next().unwrap_or(durable);
                assert!(
                    (durable..reached).all(|it| stored.contains(&it) != rejected.contains(&it)),
                    "seed {seed}"
                );
                durable = reached;
                now.monotonic = now.monotonic.after(Duration::from_secs(10));
            }
            assert_eq!(durable, 200, "seed {seed}");
            assert_eq!(
                rejected,
                Vec::from_iter((0..200).filter(|it| it % 11 == 0 || it % 17 == 3)),
                "seed {seed}"
            );
        }
    }
}
