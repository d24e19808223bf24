//! Tasks come and go.

use std::collections::BTreeSet;
use std::sync::Arc;

use klamm_client::group::streams::{self, StatusCode, StreamsCommand, StreamsOutcome, Tasks};
use klamm_common::types::TopicPartition;
use klamm_service::{Cx, Event, Str};
use klamm_streams_core::Subtopology;
use klamm_streams_core::state::Budget;
use klamm_wire::ErrorCode;

use super::{Phase, Session};
use crate::active::{Active, Queue};
use crate::flaw::Flaw;
use crate::group;
use crate::interrupt::{Interrupt, Result};
use crate::local::{Checkpoint, TaskId, Wipe};
use crate::member::{Committed, MemberCommand, MemberEvent, Ticket};
use crate::replica::{self, Replica};
use crate::restorer::Restoring;
use crate::shared::Shared;

/// A task that is assigned and not open yet.
#[derive(Clone, Debug)]
pub(super) struct Pending {
    pub(super) is_standby: bool,
    /// Set while the task is locked and its local state is deleted.
    pub(super) wipe: Option<Wipe>,
}

impl Pending {
    pub(super) fn new(is_standby: bool) -> Self {
        Self { is_standby, wipe: None }
    }

    /// The checkpoint from which the task can be opened, once there is one.
    fn prepare<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        shared: &mut Shared,
        id: TaskId,
        plan: &Subtopology,
    ) -> Result<Option<Checkpoint>> {
        let wipe = match &mut self.wipe {
            Some(wipe) => wipe,
            None => {
                if shared.topics.tasks(plan).is_none_or(|tasks| tasks <= id.partition && !id.is_global()) {
                    shared.topics.refresh();
                    return Ok(None);
                }
                if !shared.local.try_lock(id) {
                    return Ok(None);
                }
                let checkpoint = shared.local.checkpoint(cx.store, id)?;
                if checkpoint.layout == replica::layout(shared, id, plan) {
                    return Ok(Some(checkpoint));
                }
                self.wipe.insert(shared.local.start_wipe(id))
            }
        };
        Ok(shared.local.wipe_some(cx.store, wipe)?.then(Checkpoint::default))
    }
}

impl Session {
    pub(super) fn on_member_events<C>(&mut self, cx: &mut Cx<'_, C>, shared: &mut Shared) -> Result {
        while let Some(event) = self.member.outcome() {
            match event {
                MemberEvent::Offsets(ticket, result) => self.on_offsets(cx, shared, ticket, result)?,
                MemberEvent::Group(outcome) => self.on_group_outcome(cx, shared, outcome)?,
            }
        }
        match self.problem.take_if(|(_, deadline)| *deadline <= cx.now.monotonic) {
            Some((problem, _)) => Err(Interrupt::Fatal(problem)),
            None => Ok(()),
        }
    }

    pub(super) fn open_pending<C>(&mut self, cx: &mut Cx<'_, C>, shared: &mut Shared) -> Result {
        for id in self.pending.keys().copied().collect::<Vec<_>>() {
            let plan = subtopology(shared, id)?;
            let pending = self.pending.get_mut(&id).expect("it was listed");
            let Some(checkpoint) = pending.prepare(cx, shared, id, &plan)? else { continue };
            let is_standby = pending.is_standby;
            self.pending.remove(&id);
            let mut replica = Replica::open(cx, shared, id, &plan, &checkpoint)?;
            if id.is_global() {
                replica.task.start(&mut shared.io(cx.store, &mut self.output, cx.now.wall_ms))?;
            }
            self.restorer.add(cx, replica, is_standby);
            if id.is_global() {
                self.restorer.complete(cx, shared, id, Vec::new());
            } else if is_standby {
                cx.observe(Event::info("standby opened").with("task", id.to_string()));
            } else {
                self.last_ticket += 1;
                self.tickets.insert(id, self.last_ticket);
                let partitions = inputs(shared, id, &plan);
                self.member.command(cx, MemberCommand::FetchOffsets(self.last_ticket, partitions));
            }
            self.divide_memory(shared);
        }
        Ok(())
    }

    /// Gives the tasks whose state is complete to the main consumer.
    pub(super) fn start_restored<C>(&mut self, cx: &mut Cx<'_, C>, shared: &mut Shared) -> Result {
        if self.phase != Phase::Running || self.revoking.is_some() || !self.has_global_state(shared) {
            return Ok(());
        }
        let complete = self.restorer.tasks.iter().filter(|(id, it)| !id.is_global() && it.is_complete());
        for id in complete.map(|(id, _)| *id).collect::<Vec<_>>() {
            let Restoring { replica, committed, records, .. } =
                self.restorer.remove(cx, id).expect("it was listed");
            let queues = committed.into_iter().flatten().map(|(name, committed)| {
                let mut inputs = replica.task.subtopology().inputs.iter();
                let input = inputs.position(|input| input.topic == name.topic).expect("it is an input");
                Queue::new(name, input, committed.map(|it| it.offset))
            });
            let queues = queues.collect();
            let active =
                Active::new(replica, queues, shared.config.max_task_idle_ms, shared.config.trace_records);
            self.source.add(cx, shared, &active)?;
            if !active.replica.logs.is_empty() {
                cx.observe(
                    Event::info("task restored").with("task", id.to_string()).with("records", records),
                );
            }
            cx.observe(Event::info("task opened").with("task", id.to_string()));
            self.active.insert(id, active);
        }
        Ok(())
    }

    pub(super) fn has_global_state(&self, shared: &Shared) -> bool {
        let global = self.restorer.tasks.get(&TaskId::global(shared.index));
        shared.plan.global.is_none() || global.is_some_and(Restoring::is_complete)
    }

    /// Everything must be committed.
    pub(super) fn release_revoked<C>(&mut self, cx: &mut Cx<'_, C>, shared: &mut Shared) -> Result {
        if let Some((revocation, tasks)) = self.revoking.take() {
            self.close_tasks(cx, shared, &tasks)?;
            self.member.command(cx, MemberCommand::Group(StreamsCommand::ConfirmRevocation(revocation)));
        }
        Ok(())
    }

    /// Closes tasks whose state is committed, and keeps that state for a later return.
    pub(super) fn close_tasks<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        shared: &mut Shared,
        tasks: &[TaskId],
    ) -> Result {
        for id in tasks {
            if let Some(mut replica) = self.remove_task(cx, *id) {
                replica.save(cx, shared)?;
            }
        }
        cx.store.commit()?;
        tasks.iter().for_each(|id| shared.local.unlock(*id));
        self.divide_memory(shared);
        Ok(())
    }

    /// Closes all tasks. Their local state stays as it was last saved.
    pub(super) fn discard_tasks<C>(&mut self, cx: &mut Cx<'_, C>, shared: &mut Shared) {
        self.task_ids().into_iter().for_each(|id| drop(self.remove_task(cx, id)));
        shared.local.unlock_all(cx.now);
    }

    pub(super) fn task_ids(&self) -> Vec<TaskId> {
        self.pending.keys().chain(self.restorer.tasks.keys()).chain(self.active.keys()).copied().collect()
    }

    fn remove_task<C>(&mut self, cx: &mut Cx<'_, C>, id: TaskId) -> Option<Replica> {
        self.pending.remove(&id);
        self.tickets.remove(&id);
        if let Some(active) = self.active.remove(&id) {
            self.source.remove(cx, &active);
            cx.observe(Event::info("task closed").with("task", id.to_string()));
            return Some(active.replica);
        }
        let restoring = self.restorer.remove(cx, id)?;
        if restoring.is_standby {
            cx.observe(Event::info("standby closed").with("task", id.to_string()));
        }
        Some(restoring.replica)
    }

    fn on_group_outcome<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        shared: &mut Shared,
        outcome: StreamsOutcome,
    ) -> Result {
        match outcome {
            StreamsOutcome::Assigned(tasks) => {
                let known = self.task_ids();
                for (id, is_standby) in roles(&tasks).filter(|(id, _)| !known.contains(id)) {
                    self.pending.insert(id, Pending::new(is_standby));
                }
            }
            StreamsOutcome::Revoking(id, tasks) => {
                self.revoking = Some((id, roles(&tasks).map(|it| it.0).collect()))
            }
            StreamsOutcome::Lost(_) if !shared.config.has_flaw(Flaw::LossIgnored) => {
                // An error that has caused the loss follows it.
                self.on_member_events(cx, shared)?;
                return Err(Interrupt::Rejoin(
                    "the group has given this thread's tasks to other members".into(),
                ));
            }
            StreamsOutcome::Statuses(statuses) => self.on_statuses(cx, shared, &statuses),
            StreamsOutcome::Error(error) => {
                return Err(Interrupt::Fatal(group::explain(&error, &shared.config.application_id)));
            }
            _ => {}
        }
        Ok(())
    }

    fn on_statuses<C>(&mut self, cx: &mut Cx<'_, C>, shared: &Shared, statuses: &[(StatusCode, Str)]) {
        let previous = self.problem.take().map(|(_, deadline)| deadline);
        for (code, detail) in statuses {
            cx.observe(Event::info("group status").with("status", detail.clone()));
            let (timeout_ms, advice) = match code {
                StatusCode::IncorrectlyPartitionedTopics => (
                    0,
                    "Joined topics need the same number of partitions, and after a change of that number an application \
                     with internal topics must be reset",
                ),
                StatusCode::MissingSourceTopics => (shared.config.topic_timeout_ms, "Create them"),
                StatusCode::MissingInternalTopics => (
                    shared.config.task_timeout_ms,
                    "Check replication.factor, and the permission to create topics",
                ),
                StatusCode::ShutdownApplication => (0, "See that member's log"),
                StatusCode::StaleTopology => (0, "Start the current version of the application"),
                _ => continue,
            };
            let deadline = cx.now.monotonic.after_ms(timeout_ms.into());
            let problem =
                format!("the group cannot run the topology: {}. {advice}", detail.trim_end_matches('.'));
            self.problem = Some((problem, previous.map_or(deadline, |previous| previous.min(deadline))));
        }
    }

    fn on_offsets<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        shared: &Shared,
        ticket: Ticket,
        result: std::result::Result<Committed, ErrorCode>,
    ) -> Result {
        let Some(id) = self.tickets.iter().find(|(_, own)| **own == ticket).map(|(id, _)| *id) else {
            return Ok(());
        };
        let committed = result
            .map_err(|code| Interrupt::of_code(code, format!("cannot read the committed offsets: {code}")))?;
        let replica =
            &mut self.restorer.tasks.get_mut(&id).expect("a task with a ticket is restoring").replica;
        let plan = replica.task.subtopology().clone();
        for (input, topic) in plan.inputs.iter().map(|input| &input.topic).enumerate() {
            if let Some((_, Some(offset))) = committed.iter().find(|(name, _)| name.topic == *topic) {
                replica.restore_metadata(shared, input, offset)?;
            }
        }
        self.restorer.complete(cx, shared, id, committed);
        Ok(())
    }

    /// Only tasks that process input need the record cache.
    fn divide_memory(&mut self, shared: &Shared) {
        let restoring = self.restorer.tasks.values_mut().map(|it| (!it.is_standby, &mut it.replica));
        let all = restoring.chain(self.active.values_mut().map(|active| (true, &mut active.replica)));
        let replicas: Vec<_> = all.filter(|(_, replica)| replica.has_stores()).collect();
        let cached =
            replicas.iter().filter(|(is_active, replica)| *is_active && !replica.id.is_global()).count();
        let total = shared.config.task.budget;
        let budget = Budget {
            cache_bytes: total.cache_bytes.div_ceil(cached.max(1)),
            memory_bytes: total.memory_bytes.div_ceil(replicas.len().max(1)),
        };
        replicas.into_iter().for_each(|(_, replica)| replica.task.state_mut().set_budget(budget));
    }
}

/// Each task, and whether it only keeps a copy of the state.
fn roles(tasks: &Tasks) -> impl Iterator<Item = (TaskId, bool)> {
    fn ids(tasks: &BTreeSet<streams::TaskId>, is_standby: bool) -> impl Iterator<Item = (TaskId, bool)> {
        tasks.iter().filter_map(group::task_id).map(move |id| (id, is_standby))
    }
    ids(&tasks.active, false).chain(ids(&tasks.standby, true)).chain(ids(&tasks.warmup, true))
}

fn subtopology(shared: &Shared, id: TaskId) -> Result<Arc<Subtopology>> {
    let plan = &shared.plan;
    let own = || plan.subtopologies.iter().find(|it| it.id == id.subtopology as usize);
    let found = if id.is_global() { plan.global.as_ref() } else { own() };
    found.cloned().ok_or_else(|| Interrupt::Fatal(format!("the group has assigned the unknown task {id}")))
}

/// Inputs that are not joined may have fewer partitions than there are tasks.
fn inputs(shared: &Shared, id: TaskId, plan: &Subtopology) -> Vec<TopicPartition> {
    let topics = plan.inputs.iter().map(|input| &input.topic);
    let existing = topics.filter(|topic| id.partition < shared.topics.count(topic));
    existing.map(|topic| TopicPartition { topic: topic.clone(), partition: id.partition }).collect()
}
