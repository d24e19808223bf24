//! Routes and buffers records, and commits them in rounds.

use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;

use klamm_connect_api::remote::{Probe, ProbeStep};
use klamm_connect_api::{
    Access, Config, ConfigError, ConnectorType, Cx, Error, Input, Machine, Record, Reply, SinkProgress,
    SinkRecord, SinkTask, Task, TaskContext, TaskId,
};
use klamm_connect_sinks::class::{Configured, Dialect};
use klamm_connect_sinks::destination::{Trouble, probed};
use klamm_connect_sinks::flaw::Flaw;
use klamm_connect_transforms::record_bytes;
use klamm_service::config::Typed as _;
use klamm_service::{Backoff, CallError, CallId, Event, Metrics, Str, Timestamp};

use crate::catalog::{Catalog, URI};
use crate::change::{Batch, Change};
use crate::commit::Committer;
use crate::config::{ACCEPTED, REFUSED, Settings, check_name};
use crate::datum::View;

/// For calls without a response, and missing files. A server that is down or busy is waited for without a limit.
const RETRIES: u32 = 100;

pub(crate) static DIALECT: Dialect<Sink> =
    Dialect { definition: Settings::definition, open, accepted: ACCEPTED, refused: REFUSED };

#[derive(Clone, Debug)]
pub(crate) struct Sink(Arc<Settings>, Committer);

fn open(config: &Config, access: &Access) -> Result<Sink, ConfigError> {
    let settings = Arc::new(Settings::parse(config)?);
    Ok(Sink(
        settings.clone(),
        Committer::new(Catalog::new(settings.clone(), config, access)?, settings.store(config, access)?),
    ))
}

impl Probe for Sink {
    fn step(&mut self, reply: Option<Result<Reply, CallError>>) -> ProbeStep {
        let catalog = &mut self.1.catalog;
        match reply.map(|reply| catalog.response(reply)).transpose().and_then(|_| catalog.call("", None)) {
            Ok(call) if !catalog.is_ready() => ProbeStep::Call(call),
            result => probed(URI, result),
        }
    }
}

impl Configured for Sink {
    const TYPE: ConnectorType = ConnectorType::Sink;

    /// Each commit of one task would make the others read the table again.
    fn tasks_max(config: &Config) -> u32 {
        if Settings::parse(config).is_ok_and(|settings| settings.upserts()) { 1 } else { u32::MAX }
    }

    fn task(self, _: &mut Cx<'_>, context: &TaskContext, flaw: Option<Flaw>) -> Result<Task, Error> {
        let Self(settings, mut committer) = self;
        committer.flaw = flaw;
        let (buffer, round, call, retry_at, progress, skipped, is_stopped) = Default::default();
        Ok(Task::Sink(Box::new(Writer {
            id: context.id.clone(),
            settings,
            committer,
            buffer,
            round,
            call,
            retry_at,
            backoff: Backoff::new(50, 5_000),
            progress,
            skipped,
            is_stopped,
        })))
    }
}

#[derive(Clone, Debug, Default)]
struct Buffer {
    tables: BTreeMap<String, Vec<SinkRecord>>,
    ends: BTreeMap<(Str, i32), i64>,
    bytes: usize,
    commit_at: Option<Timestamp>,
}

/// A buffer that is being committed. Its progress is reported when all tables have it.
#[derive(Clone, Debug, Default)]
struct Round {
    batches: Vec<Arc<Batch>>,
    ends: BTreeMap<(Str, i32), i64>,
    rejected: BTreeMap<(Str, i32, i64), Error>,
}

#[derive(Clone, Debug)]
struct Writer {
    id: TaskId,
    settings: Arc<Settings>,
    committer: Committer,
    buffer: Buffer,
    round: Round,
    call: Option<CallId>,
    retry_at: Timestamp,
    backoff: Backoff,
    progress: SinkProgress,
    /// By reason.
    skipped: BTreeMap<&'static str, u64>,
    is_stopped: bool,
}

impl Writer {
    fn tables(&self, record: &Record) -> Result<Vec<String>, Error> {
        let settings = &self.settings;
        let is_tombstone = matches!(Change::of(settings, record)?, Change::Delete(_)) && !settings.upserts();
        if is_tombstone || settings.route_field.is_empty() {
            return Ok(if is_tombstone { Vec::new() } else { settings.names.clone() });
        }

        let Some(route) = Some(View::from(&record.value).get(&settings.route_field))
            .filter(|field| !field.value.is_null())
            .and_then(View::text)
        else {
            return Ok(Vec::new());
        };
        if settings.is_dynamic {
            return check_name(&route).map(|()| vec![route.to_lowercase()]).map_err(Error::data);
        }
        let matches = |name: &&String| {
            settings
                .table(name)
                .route
                .as_ref()
                .is_some_and(|pattern| pattern.matches(&route).unwrap_or(false))
        };
        Ok(settings.names.iter().filter(matches).cloned().collect())
    }

    /// Logs whenever the total has doubled.
    fn skip(&mut self, cx: &mut Cx<'_>, reason: &'static str, count: u64) {
        let total = self.skipped.entry(reason).or_default();
        if mem::replace(total, *total + count).leading_zeros() != total.leading_zeros() {
            cx.observe(
                Event::warn("records are skipped")
                    .with("task", self.id.to_string())
                    .with("reason", reason)
                    .with("total", *total),
            );
        }
    }

    fn on_reply(&mut self, cx: &mut Cx<'_>, reply: Result<Reply, CallError>) -> Result<(), Trouble> {
        let batch = self.round.batches.last().expect("a call has a batch").clone();
        match self.committer.on_reply(&batch, reply) {
            Ok(None) => {}
            Ok(Some(encoded)) => {
                self.backoff.reset();
                self.round.batches.pop();
                self.round.rejected.extend(
                    encoded
                        .rejected
                        .iter()
                        .cloned()
                        .map(|(topic, partition, offset, error)| ((topic, partition, offset), error)),
                );
                self.skip(cx, "outdated", encoded.known_count);
                self.skip(cx, "empty", if encoded.snapshot_id == 0 { batch.records.len() as u64 } else { 0 });
            }
            Err(trouble) => {
                let delay_ms = match trouble {
                    Trouble::Unavailable { delay_ms, .. } => delay_ms,
                    Trouble::Failed(..) if self.backoff.failures() < RETRIES => 0,
                    _ => return Err(trouble),
                };
                self.retry_at = self
                    .backoff
                    .fail(cx.now.monotonic, cx.rng)
                    .max(cx.now.monotonic.after_ms(delay_ms.into()));
                cx.observe(
                    Event::warn("a commit to an Iceberg table is retried")
                        .with("table", batch.table.clone())
                        .with("reason", trouble.into_reason()),
                );
            }
        }
        Ok(())
    }

    fn advance(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        self.finish_round();
        if self.next_deadline().is_none_or(|at| at > cx.now.monotonic) {
            return Ok(());
        }

        if self.round.batches.is_empty() {
            let Buffer { tables, ends, .. } = mem::take(&mut self.buffer);
            let batch = |(table, records)| {
                Arc::new(Batch {
                    settings: self.settings.clone(),
                    connector: self.id.connector.clone(),
                    table,
                    records,
                })
            };
            (self.round.batches, self.round.ends) =
                (tables.into_iter().filter(|(_, records)| !records.is_empty()).map(batch).collect(), ends);
            self.finish_round();
        }
        if let Some(batch) = self.round.batches.last() {
            let call = self.committer.call(cx, batch).map_err(|trouble| self.failure(trouble))?;
            self.call = Some(cx.call(call));
        }
        Ok(())
    }

    fn finish_round(&mut self) {
        if self.round.batches.is_empty() {
            let Round { ends, rejected, .. } = mem::take(&mut self.round);
            let owned = rejected
                .into_iter()
                .filter(|((topic, partition, _), _)| ends.contains_key(&(topic.clone(), *partition)));
            self.progress
                .rejected
                .extend(owned.map(|((topic, partition, offset), error)| (topic, partition, offset, error)));
            self.progress.durable.extend(ends);
        }
    }

    fn failure(&self, trouble: Trouble) -> Error {
        Error::new(format!(
            "Cannot write to the table {}. {}",
            self.round.batches.last().map_or("", |batch| &batch.table),
            trouble.into_reason()
        ))
    }
}

impl Machine for Writer {
    fn handle(&mut self, cx: &mut Cx<'_>, input: Input) -> Result<(), Error> {
        match input {
            Input::Reply(id, reply) if self.call.take_if(|call| *call == id).is_some() => {
                self.on_reply(cx, reply).map_err(|trouble| self.failure(trouble))?
            }
            Input::Stop => self.is_stopped = true,
            _ => {}
        }
        self.advance(cx)
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        let next = if self.round.batches.is_empty() { self.buffer.commit_at } else { Some(self.retry_at) };
        next.filter(|_| self.call.is_none() && !self.is_stopped)
    }

    fn metrics(&self, into: &mut Metrics) {
        for (reason, count) in &self.skipped {
            let labels =
                [("connector", &*self.id.connector), ("task", &self.id.task.to_string()), ("reason", reason)];
            into.counter(
                "klamm_connect_sink_skipped_records_total",
                "Records that were not written",
                &labels,
                *count,
            );
        }
    }
}

impl SinkTask for Writer {
    /// A round counts against the limit too.
    fn is_ready(&self) -> bool {
        self.buffer.bytes <= self.settings.buffer_bytes / if self.round.batches.is_empty() { 1 } else { 4 }
    }

    fn put(&mut self, cx: &mut Cx<'_>, records: Vec<SinkRecord>) -> Result<(), Error> {
        self.buffer.commit_at.get_or_insert(cx.now.monotonic.after_ms(self.settings.interval_ms));
        for consumed in records {
            self.buffer.ends.insert((consumed.topic.clone(), consumed.partition), consumed.offset + 1);
            match self.tables(&consumed.record) {
                Err(error) if self.settings.tolerates_errors => {
                    self.progress.rejected.push((consumed.topic, consumed.partition, consumed.offset, error))
                }
                Err(error) => {
                    return Err(Error::data(format!(
                        "Cannot write the record at offset {} of {}-{}. {error}",
                        consumed.offset, consumed.topic, consumed.partition
                    )));
                }
                Ok(tables) if tables.is_empty() => self.skip(
                    cx,
                    if consumed.record.value.value.is_null() { "tombstone" } else { "unrouted" },
                    1,
                ),
                Ok(tables) => {
                    self.buffer.bytes +=
                        tables.len() * (size_of::<SinkRecord>() + record_bytes(&consumed.record));
                    std::iter::repeat_n(consumed, tables.len())
                        .zip(tables)
                        .for_each(|(copy, table)| self.buffer.tables.entry(table).or_default().push(copy));
                }
            }
        }
        if self.buffer.bytes >= self.settings.buffer_bytes { self.flush(cx) } else { self.advance(cx) }
    }

    fn flush(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        self.buffer.commit_at = self.buffer.commit_at.map(|_| cx.now.monotonic);
        self.advance(cx)
    }

    fn flushes_at_interval(&self) -> bool {
        false
    }

    fn progress(&mut self, into: &mut SinkProgress) {
        into.durable.append(&mut self.progress.durable);
        into.rejected.append(&mut self.progress.rejected);
    }

    fn revoked(&mut self, _: &mut Cx<'_>, partitions: &[(Str, i32)]) -> Result<(), Error> {
        for partition in partitions {
            self.buffer.ends.remove(partition);
            self.round.ends.remove(partition);
        }
        let Buffer { tables, ends, .. } = &mut self.buffer;
        tables.values_mut().for_each(|records| {
            records.retain(|consumed| ends.contains_key(&(consumed.topic.clone(), consumed.partition)))
        });
        Ok(())
    }
}
