//! What a session shows: answers to queries, its tasks, and its metrics.

use klamm_client::group::streams::{EndpointPartitions, StatusCode};
use klamm_service::{Cx, Metrics};
use klamm_streams_core::Task;

use super::Session;
use crate::active::Active;
use crate::flaw::Flaw;
use crate::interrupt::Result;
use crate::local::TaskId;
use crate::query::{self, Query, QueryError};
use crate::restorer::Restoring;
use crate::shared::Shared;
use crate::status::{Role, State};

/// Whether a query can be answered here.
enum Lookup<'a> {
    Ready(&'a mut Task),
    AfterCommit,
    Refused(QueryError),
}

impl Session {
    pub(super) fn answer_queries<C>(&mut self, cx: &mut Cx<'_, C>, shared: &mut Shared) -> Result {
        let mut index = 0;
        while let Some(query) = shared.queries.waiting(index) {
            let (task, store) = (query.task, query.store);
            let answer = match self.look_up(shared, task, &query.query) {
                Lookup::Ready(task) => Ok(query::read(task, store, cx.store, &query.query)?),
                Lookup::Refused(error) => Err(error),
                Lookup::AfterCommit => {
                    index += 1;
                    continue;
                }
            };
            shared.queries.answer(index, answer);
        }
        Ok(())
    }

    pub(crate) fn endpoints(&self) -> &[EndpointPartitions] {
        self.member.machine().group().endpoints()
    }

    pub(crate) fn state(&self, shared: &Shared) -> State {
        let group = self.member.machine().group();
        let is_delayed = |(code, _): &(StatusCode, _)| !matches!(code, StatusCode::Other(_));
        if group.group_metadata().is_none()
            || group.statuses().iter().any(is_delayed)
            || self.revoking.is_some()
        {
            return State::Rebalancing;
        }
        let is_restoring = self.pending.values().any(|pending| !pending.is_standby)
            || self.tasks().any(|(_, role, _)| role == Role::Restoring)
            || !self.has_global_state(shared);
        if is_restoring { State::Restoring } else { State::Running }
    }

    pub(crate) fn tasks(&self) -> impl Iterator<Item = (TaskId, Role, &Task)> {
        let active = self.active.iter().map(|(id, active)| (*id, Role::Active, &active.replica.task));
        active.chain(self.restorer.tasks.iter().map(|(id, it)| (*id, role(it), &it.replica.task)))
    }

    pub(crate) fn metrics(&self, into: &mut Metrics, application: (&str, &str)) {
        for role in [Role::Active, Role::Restoring, Role::Standby] {
            let count = self.tasks().filter(|task| task.1 == role).count();
            into.gauge(
                "klamm_streams_tasks",
                "Open tasks.",
                &[application, ("role", role.name())],
                count as f64,
            );
        }
        let state_bytes: usize = self.tasks().map(|(_, _, task)| task.state().memory_bytes()).sum();
        into.gauge(
            "klamm_streams_state_memory_bytes",
            "State in memory.",
            &[application],
            state_bytes as f64,
        );
        let mut report = |name, help, partition: &klamm_common::types::TopicPartition, lag: i64| {
            let index = partition.partition.to_string();
            into.gauge(
                name,
                help,
                &[application, ("topic", &partition.topic), ("partition", &index)],
                lag as f64,
            );
        };
        for queue in self.active.values().flat_map(|active| &active.queues) {
            if let (Some(lag), Some(next), Some(position)) = (queue.lag, queue.next, queue.position()) {
                let help = "Offsets of an input that are not processed yet.";
                report("klamm_streams_input_lag", help, &queue.partition, lag + next - position);
            }
        }
        for (partition, metrics) in self.restorer.consumer.machine().metrics().partitions {
            if let Some(lag) = metrics.lag {
                let help = "Offsets of a changelog or a global topic that are not applied yet.";
                report("klamm_streams_restore_lag", help, &partition, lag);
            }
        }
    }

    fn look_up(&mut self, shared: &Shared, id: TaskId, query: &Query) -> Lookup<'_> {
        let restoring =
            || Lookup::Refused(QueryError::Unavailable(format!("the task {id} is restoring its state")));
        if let Some(Active { replica, is_dirty, .. }) = self.active.get_mut(&id) {
            let is_hidden = *is_dirty
                && shared.config.is_transactional()
                && !shared.config.has_flaw(Flaw::QueryReadsUncommitted);
            return if is_hidden { Lookup::AfterCommit } else { Lookup::Ready(&mut replica.task) };
        }
        let is_recent = |max_lag| self.restorer.lag(id).is_some_and(|lag| lag <= max_lag);
        let allows_stale = query.allows_stale && query.max_lag.is_none_or(is_recent);
        match (self.restorer.tasks.get_mut(&id), self.pending.get(&id)) {
            (Some(it), _) if allows_stale || it.is_complete() => Lookup::Ready(&mut it.replica.task),
            (Some(it), _) if !it.is_standby => restoring(),
            (_, Some(pending)) if !pending.is_standby => restoring(),
            _ => Lookup::Refused(QueryError::NotOwner),
        }
    }
}

fn role(restoring: &Restoring) -> Role {
    match restoring {
        _ if restoring.replica.id.is_global() => Role::Global,
        Restoring { is_standby: true, .. } => Role::Standby,
        _ => Role::Restoring,
    }
}
