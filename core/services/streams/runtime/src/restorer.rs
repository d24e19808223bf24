//! Reads changelogs into the tasks that do not process input: standby tasks, active ones that restore, and the global one.
//!
//! An active task first reads its committed offsets, which waits for the previous owner's last transaction. Only then does it
//! ask for the high watermarks, and it reads committed records up to them, which waits for all transactions below.

use std::collections::BTreeMap;

use klamm_client::consumer::{
    ConsumerAction, ConsumerCommand, ConsumerError, ConsumerEvent, ConsumerOutcome, ConsumerRecord,
    ExtendedConsumer, FoundOffsets, Isolation, OffsetSpec, RequestId, StartAt,
};
use klamm_common::types::{Offset, TopicPartition};
use klamm_service::{Client, Cx, Event};
use klamm_streams_core::state::StoreId;
use klamm_streams_core::{Offer, Output, Task};

use crate::active::{raw, report_skipped};
use crate::flaw::Flaw;
use crate::interrupt::{Interrupt, Result};
use crate::local::TaskId;
use crate::member::Committed;
use crate::replica::{Log, Replica};
use crate::shared::{Shared, cannot_read};

const POLL: ConsumerCommand = ConsumerCommand::Poll { max_records: 4096, timeout_ms: 600_000 };

#[derive(Clone, Debug)]
pub(crate) struct Restoring {
    pub(crate) replica: Replica,
    pub(crate) is_standby: bool,
    /// The offsets of an active task's inputs, once they are known.
    pub(crate) committed: Option<Committed>,
    /// The records that were applied.
    pub(crate) records: u64,
    ends_request: Option<RequestId>,
    /// The offset of each log when that request was sent.
    reached: Vec<Option<Offset>>,
}

impl Restoring {
    pub(crate) fn is_complete(&self) -> bool {
        let mut logs = self.replica.logs.iter();
        self.committed.is_some() && logs.all(|log| log.end.is_some_and(|end| log.offset >= Some(end)))
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Restorer {
    pub(crate) consumer: Client<ExtendedConsumer>,
    pub(crate) tasks: BTreeMap<TaskId, Restoring>,
    /// The task of each partition, and the index of its log.
    owners: BTreeMap<TopicPartition, (TaskId, usize)>,
    last_request: u64,
    is_polling: bool,
}

impl Restorer {
    pub(crate) fn open<C>(cx: &mut Cx<'_, C>, shared: &Shared) -> Result<Self> {
        let reads_aborted = shared.config.has_flaw(Flaw::RestoreReadsAborted);
        let isolation = if reads_aborted { Isolation::ReadUncommitted } else { Isolation::ReadCommitted };
        let consumer = shared.open_consumer(cx, "restore-consumer", isolation)?;
        Ok(Self {
            consumer,
            tasks: BTreeMap::new(),
            owners: BTreeMap::new(),
            last_request: 0,
            is_polling: false,
        })
    }

    pub(crate) fn add<C>(&mut self, cx: &mut Cx<'_, C>, replica: Replica, is_standby: bool) {
        let mut partitions = Vec::new();
        for (index, log) in replica.logs.iter().enumerate() {
            self.owners.insert(log.partition.clone(), (replica.id, index));
            partitions.push((log.partition.clone(), log.offset.map_or(StartAt::Earliest, StartAt::Offset)));
        }
        if !partitions.is_empty() {
            self.consumer.command(cx, ConsumerAction::AddPartitions(partitions));
        }
        self.tasks.insert(
            replica.id,
            Restoring {
                replica,
                is_standby,
                committed: None,
                records: 0,
                ends_request: None,
                reached: Vec::new(),
            },
        );
    }

    pub(crate) fn remove<C>(&mut self, cx: &mut Cx<'_, C>, id: TaskId) -> Option<Restoring> {
        let restoring = self.tasks.remove(&id)?;
        let partitions: Vec<_> = restoring.replica.logs.iter().map(|log| log.partition.clone()).collect();
        if !partitions.is_empty() {
            self.owners.retain(|_, (owner, _)| *owner != id);
            self.consumer.command(cx, ConsumerAction::RemovePartitions(partitions));
        }
        Some(restoring)
    }

    /// Has a task restored up to the current ends of its logs.
    pub(crate) fn complete<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        shared: &Shared,
        id: TaskId,
        committed: Committed,
    ) {
        let Some(restoring) = self.tasks.get_mut(&id) else { return };
        restoring.committed = Some(committed);
        let ends_early = shared.config.has_flaw(Flaw::RestoreEndsEarly);
        let spec = if ends_early { OffsetSpec::Latest } else { OffsetSpec::HighWatermark };
        let wanted: BTreeMap<_, _> =
            restoring.replica.logs.iter().map(|log| (log.partition.clone(), spec)).collect();
        if !wanted.is_empty() {
            self.last_request += 1;
            restoring.reached = restoring.replica.logs.iter().map(|log| log.offset).collect();
            restoring.ends_request = Some(RequestId(self.last_request));
            self.consumer.command(cx, ConsumerAction::ListOffsets(RequestId(self.last_request), wanted));
        }
    }

    /// The offsets of a task's changelogs that are not applied yet; `None` until they are known.
    pub(crate) fn lag(&self, id: TaskId) -> Option<i64> {
        let lag = |log: &Log| Some(self.consumer.machine().high_watermark(&log.partition)? - log.offset?);
        self.tasks.get(&id)?.replica.logs.iter().map(lag).sum()
    }

    pub(crate) fn global(&mut self) -> Option<&mut Task> {
        let (id, restoring) = self.tasks.iter_mut().next_back()?;
        id.is_global().then_some(&mut restoring.replica.task)
    }

    /// Applies what the consumer has delivered.
    pub(crate) fn advance<C>(&mut self, cx: &mut Cx<'_, C>, shared: &mut Shared) -> Result {
        while let Some(event) = self.consumer.outcome() {
            match event {
                ConsumerEvent::Outcome(ConsumerOutcome::Polled(records)) => {
                    self.on_records(cx, shared, records)?
                }
                ConsumerEvent::Outcome(ConsumerOutcome::Error(ConsumerError::OffsetOutOfRange(
                    name,
                    offset,
                ))) => {
                    self.on_out_of_range(cx, shared, &name, offset)?;
                }
                ConsumerEvent::Outcome(ConsumerOutcome::Error(error)) => return Err(cannot_read(&error)),
                ConsumerEvent::Offsets(request, found) => self.on_ends(cx, shared, request, &found)?,
                _ => {}
            }
        }
        // Transaction markers and compaction leave gaps after the last record.
        let stalls = shared.config.has_flaw(Flaw::RestoreStallsAtMarker);
        for Restoring { replica, .. } in self.tasks.values_mut() {
            for log in replica.logs.iter_mut().filter(|log| !stalls || log.offset.is_none()) {
                log.offset = self.consumer.machine().position(&log.partition).or(log.offset);
            }
        }
        Ok(())
    }

    pub(crate) fn poll<C>(&mut self, cx: &mut Cx<'_, C>) {
        if !self.is_polling && !self.owners.is_empty() {
            self.is_polling = true;
            self.consumer.command(cx, POLL.into());
        }
    }

    fn on_records<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        shared: &mut Shared,
        mut records: Vec<ConsumerRecord>,
    ) -> Result {
        self.is_polling = false;
        let mut done = 0;
        for run in records.chunk_by(|a, b| a.partition == b.partition) {
            let applied = self.apply(cx, shared, run)?;
            done += applied;
            if applied < run.len() {
                break;
            }
        }
        shared.counters.restored += done as u64;
        if done < records.len() {
            let rest = records.split_off(done);
            self.consumer.with(cx, |consumer, now, _| consumer.put_back(now, rest));
        }
        Ok(())
    }

    /// Applies records of one partition. Returns how many: not all if one waits for a schema.
    fn apply<C>(&mut self, cx: &mut Cx<'_, C>, shared: &Shared, records: &[ConsumerRecord]) -> Result<usize> {
        let Some((id, log)) = self.owners.get(&records[0].partition) else { return Ok(records.len()) };
        let Restoring { replica, records: total, is_standby, .. } =
            self.tasks.get_mut(id).expect("an owner is a task");
        let (log, task) = (&mut replica.logs[*log], &mut replica.task);
        let applied = if id.is_global() {
            let applied = process_global(cx, shared, task, log.index, records);
            report_skipped(cx, *id, task);
            applied?
        } else {
            let skipped = usize::from(*is_standby && shared.config.has_flaw(Flaw::StandbySkipsRecord));
            for ConsumerRecord { key, value, timestamp_ms, .. } in &records[..records.len() - skipped] {
                let Some(key) = key else { continue };
                task.state_mut().restore(
                    StoreId(log.index),
                    cx.store,
                    key,
                    value.as_deref(),
                    *timestamp_ms,
                )?;
            }
            records.len()
        };
        log.offset = records[..applied].last().map(|last| last.offset + 1).or(log.offset);
        (replica.is_unsaved, *total) = (true, *total + applied as u64);
        Ok(applied)
    }

    fn on_ends<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        shared: &Shared,
        request: RequestId,
        found: &FoundOffsets,
    ) -> Result {
        let Some(restoring) = self.tasks.values_mut().find(|it| it.ends_request == Some(request)) else {
            return Ok(());
        };
        for (log, reached) in restoring.replica.logs.iter_mut().zip(&restoring.reached) {
            let name = &log.partition;
            let end = match found.get(name) {
                Some(Ok(Some(found))) => found.offset,
                Some(Err(code)) => {
                    return Err(Interrupt::of_code(*code, format!("cannot find the end of {name}: {code}")));
                }
                _ => return Err(Interrupt::Rejoin(format!("cannot find the end of {name}"))),
            };
            if end < log.committed_end && !shared.config.has_flaw(Flaw::RestoreEndsEarly) {
                return Err(Interrupt::Rejoin(format!(
                    "{name} ends at offset {end}, before the committed state at {}: its leader is outdated, or it has lost \
                     records. If this continues, reset the application's offsets to accept the loss",
                    log.committed_end
                )));
            }
            // The log has lost records, for example in the restore of a backup. The task would open before a fetch shows that.
            if let Some(offset) = reached.filter(|offset| *offset > end) {
                let name = name.clone();
                return self.on_out_of_range(cx, shared, &name, offset);
            }
            log.end = Some(end);
        }
        Ok(())
    }

    /// The records between the state and the log are gone, so the state is rebuilt from the records that remain.
    fn on_out_of_range<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        shared: &Shared,
        name: &TopicPartition,
        offset: Offset,
    ) -> Result {
        let Some((id, _)) = self.owners.get(name) else { return Ok(()) };
        cx.observe(Event::warn("local state discarded").with("task", id.to_string()));
        shared.local.invalidate(cx.store, *id)?;
        Err(Interrupt::Rejoin(format!(
            "{name} no longer has offset {offset}, up to which the local state reaches"
        )))
    }
}

fn process_global<C>(
    cx: &mut Cx<'_, C>,
    shared: &Shared,
    task: &mut Task,
    input: usize,
    records: &[ConsumerRecord],
) -> Result<usize> {
    let mut output = Output::default();
    let mut io = shared.io(cx.store, &mut output, cx.now.wall_ms);
    for (done, record) in records.iter().enumerate() {
        match task.offer(&mut io, input, raw(record))? {
            Offer::Ready(_) => task.process(&mut io, input)?,
            Offer::Pending(_) => return Ok(done),
            _ => {}
        }
    }
    Ok(records.len())
}
