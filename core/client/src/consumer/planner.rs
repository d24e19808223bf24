//! What each partition needs next, and the fetch requests that follow from it.

use alloc::vec::Vec;

use klamm_wire::messages::FetchRequest;
use klamm_wire::{ApiKey, Str};

use super::index::{Plan, Source, Wait};
use super::session::{Format, Wanted};
use super::subscription::{PartitionState, Position};
use super::{Consumer, ConsumerError, Effects, Tag};
use crate::NodeRef;
use crate::cluster::Cluster;
use crate::flaw::ClientFlaw;
use klamm_common::flaw::Flaw;
use klamm_common::time::{Now, Timestamp};
use klamm_common::types::TopicPartition;

/// The first version with fetch sessions.
const SESSIONS_SINCE: i16 = 7;
/// The first version in which consumers name their rack.
const RACK_SINCE: i16 = 11;
/// The first version in which a fetch says what was read last, and hears where that has become another history.
const EPOCHS_SINCE: i16 = 12;
/// How often a broker is asked for idle partitions while another one of it is full.
const BRIEF_INTERVAL_MS: i64 = 100;

/// The broker to read a partition from: the replica that its leader has named, or the leader.
pub(super) fn source(
    cluster: &Cluster<Tag>,
    name: &TopicPartition,
    state: &PartitionState,
) -> Option<NodeRef> {
    let preferred = state.preferred.filter(|_| cluster.metadata.topics.contains_key(&name.topic));
    preferred.and_then(|(id, _)| cluster.broker(id)).or_else(|| cluster.leader(&name.topic, name.partition))
}

fn plan(
    now: Now,
    cluster: &Cluster<Tag>,
    ahead: usize,
    name: &TopicPartition,
    state: &PartitionState,
) -> Plan {
    let is_paused = state.paused || state.is_revoking;
    let mut plan = Plan { ready_bytes: if is_paused { 0 } else { state.buffered_bytes }, ..Plan::default() };
    let wait = match state.position {
        Position::Stuck => None,
        Position::At if is_paused => None,
        _ if state.in_flight => None,
        _ if state.retry_at > now.monotonic => Some(Wait::Backoff),
        Position::Committed => Some(Wait::Committed),
        Position::Lookup(_) => {
            Some(cluster.leader(&name.topic, name.partition).map_or(Wait::Leader, Wait::Lookup))
        }
        Position::At => {
            plan.source = source(cluster, name, state).map(|node| (node, state.buffered_bytes >= ahead));
            plan.source.is_none().then_some(Wait::Leader)
        }
    };
    let replica = state.preferred.map(|(id, until)| (Wait::Replica(id), until));
    plan.waits = [wait.map(|wait| (wait, state.retry_at)), replica];
    plan
}

impl Consumer {
    /// Brings the index up to date.
    pub(super) fn reindex(&mut self, now: Now) {
        let ahead = usize::try_from(self.config.max_partition_fetch_bytes).unwrap_or(usize::MAX).max(1);
        self.partitions.reindex(|name, state| plan(now, &self.cluster, ahead, name, state));
    }

    /// Ends backoffs, and goes back to the leaders of partitions whose replica is gone, cannot be reached, or was named long
    /// ago.
    pub(super) fn end_waits(&mut self, now: Now) {
        self.reindex(now);
        let index = self.partitions.index();
        let mut ended: Vec<(TopicPartition, bool)> = Vec::new();
        for wait in index.waits.keys() {
            let until = match wait {
                Wait::Backoff => now.monotonic,
                Wait::Replica(id) => match self.cluster.broker(*id) {
                    Some(node) if !self.cluster.is_out_of_reach(now, &node) => now.monotonic,
                    _ => Timestamp(u64::MAX),
                },
                Wait::Committed | Wait::Lookup(_) | Wait::Leader => continue,
            };
            ended.extend(index.due(wait, until).map(|name| (name.clone(), *wait != Wait::Backoff)));
        }
        for (name, leaves_replica) in ended {
            let state = self.partitions.get_mut(&name).expect("it is indexed");
            if leaves_replica {
                state.prefer_leader();
            }
        }
        self.reindex(now);
    }

    /// When the next fetch from this broker is due; `None` while one is in flight, or none is needed.
    ///
    /// While a partition is full, a fetch for the others must not wait at the broker, for that one would wait with them. Such
    /// a brief fetch is not repeated at once if it brought nothing.
    fn fetch_at(&self, node: &NodeRef, source: &Source) -> Option<Timestamp> {
        if source.fetchable == 0
            || self.partitions.index().ready_bytes >= self.options.max_buffered_bytes.max(1)
        {
            return None;
        }
        match self.sessions.get(node) {
            Some(session) if session.in_flight => None,
            Some(session) if source.full > 0 => Some(session.brief_at),
            _ => Some(Timestamp::default()),
        }
    }

    /// Sends a fetch to every broker that has none, for all partitions that can use one: to their leaders, or to the
    /// replicas that leaders have named (KIP-392).
    pub(super) fn maybe_fetch(&mut self, now: Now, fx: &mut Effects) {
        self.reindex(now);
        let index = self.partitions.index();
        if index.waits.contains_key(&Wait::Leader) {
            self.cluster.refresh_metadata();
        }
        let due = index
            .sources
            .iter()
            .filter(|(node, it)| self.fetch_at(node, it).is_some_and(|at| at <= now.monotonic));
        let due: Vec<(NodeRef, bool)> = due.map(|(node, source)| (node.clone(), source.full > 0)).collect();
        for (node, is_brief) in due {
            if self.cluster.is_ready(now, &node, fx) {
                self.send_fetch(now, &node, is_brief, fx);
            }
        }
        self.reindex(now);
    }

    /// Copies the changes of this broker's partitions into its session.
    fn update_session(&mut self, node: &NodeRef) {
        let session = self.sessions.entry(node.clone()).or_default();
        for name in self.partitions.take_changed(node) {
            let is_fetchable =
                |state: &&mut PartitionState| matches!(&state.plan.source, Some((it, false)) if it == node);
            let Some(state) = self.partitions.get_unplanned(&name).filter(is_fetchable) else {
                session.remove(&name);
                continue;
            };
            let topic = &self.cluster.metadata.topics[&name.topic];
            let wanted = Wanted {
                topic_id: topic.topic_id,
                leader_epoch: topic.partitions.get(&name.partition).map_or(-1, |it| it.leader_epoch),
                offset: state.fetch_offset,
                last_fetched_epoch: state.last_fetched_epoch(topic.topic_id),
            };
            let is_omitted = ClientFlaw::SessionOmitsMovedPartition.is_on(self.options.flaw)
                && session.entries.get(&name).is_some_and(|entry| entry.serial != state.serial);
            let marks = session.set(&name, state.serial, wanted).marks;
            state.marks = state.marks.or(marks);
            if is_omitted {
                session.omit(&name);
            }
            match state.asks_leader {
                true => session.leader_only.insert(name),
                false => session.leader_only.remove(&name),
            };
        }
    }

    fn send_fetch(&mut self, now: Now, node: &NodeRef, is_brief: bool, fx: &mut Effects) {
        self.update_session(node);
        let Some(version) = self.cluster.version(node, ApiKey::Fetch, i16::MAX) else {
            self.back_off_session(now, node, false);
            return self.report(ConsumerError::Unsupported(ApiKey::Fetch), fx);
        };
        let session = self.sessions.get_mut(node).expect("it was just updated");
        let names_rack = version >= RACK_SINCE && session.leader_only.is_empty();
        let format = Format {
            version,
            uses_session: version >= SESSIONS_SINCE && self.options.fetch_sessions,
            names_epochs: version >= EPOCHS_SINCE && !self.config.cluster.has_flaw(Flaw::ConsumerReadsOn),
            partition_max_bytes: self.config.max_partition_fetch_bytes,
        };
        let request = FetchRequest {
            max_wait_ms: if is_brief { 0 } else { self.config.fetch_max_wait_ms },
            min_bytes: self.config.fetch_min_bytes,
            max_bytes: self.config.fetch_max_bytes,
            isolation_level: self.config.isolation.to_wire(),
            rack_id: if names_rack { self.config.client_rack.clone() } else { Str::default() },
            ..session.request(format)
        };
        if is_brief {
            session.brief_at = now.monotonic.after_ms(BRIEF_INTERVAL_MS);
        }
        self.metrics.fetches += 1;
        self.metrics.incremental_fetches += u64::from(session.is_incremental());
        self.cluster.send(now, node, Tag::Fetch(node.clone()), version, request.into(), fx);
    }

    /// Frees the brokers' session slots, without waiting for the responses.
    pub(super) fn close_sessions(&mut self, now: Now, fx: &mut Effects) {
        for (node, session) in core::mem::take(&mut self.sessions) {
            let version = self.cluster.version(&node, ApiKey::Fetch, i16::MAX);
            if let Some((request, version)) = session.closing_request().zip(version) {
                self.cluster.send(now, &node, Tag::Fetch(node.clone()), version, request.into(), fx);
            }
        }
    }

    pub(super) fn next_partition_deadline(&self) -> Option<Timestamp> {
        if !self.partitions.is_indexed() {
            return Some(Timestamp::default());
        }
        let index = self.partitions.index();
        let waits = index.waits.iter().filter_map(|(wait, agenda)| {
            let at = agenda.first()?.0;
            match wait {
                Wait::Committed => self.coordinator_free_at(at),
                Wait::Lookup(leader) => self.cluster.can_send_at(leader, at, usize::MAX),
                Wait::Leader => None,
                Wait::Backoff | Wait::Replica(_) => Some(at),
            }
        });
        let fetches = index.sources.iter();
        let fetches = fetches
            .filter_map(|(node, it)| self.cluster.can_send_at(node, self.fetch_at(node, it)?, usize::MAX));
        waits.chain(fetches).min()
    }
}
