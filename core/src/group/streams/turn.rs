//! One command at work on one streams group: what it decides, and when something has to happen next.

use alloc::borrow::Cow;
use alloc::string::ToString;
use alloc::vec::Vec;

use klamm_wire::Str;

use super::assignor::{self, Candidate};
use super::records::{Change, GroupEpoch};
use super::topology::{self, Configured};
use super::{Current, State, StreamsGroup, Tasks};
use crate::config::GroupConfig;
use crate::cx::Cx;
use crate::event::Event;
use crate::group::draft::{Draft, Refusal};
use crate::group::fingerprint::Fingerprint;
use crate::group::records::Record;
use crate::image::MetadataImage;
use crate::sorted::{SortedMap, SortedSet};
use crate::timer::Timer;

/// The setting that the assignor looks at.
const NUM_STANDBY_REPLICAS: &str = "num.standby.replicas";

/// A command at work. The group is copied when the first change is made.
pub(super) struct StreamsTurn<'a, 'c> {
    pub(super) shard: i32,
    pub(super) id: &'a Str,
    pub(super) group: Cow<'a, StreamsGroup>,
    pub(super) cx: &'a mut Cx<'c>,
    draft: Draft,
}

impl<'a, 'c> StreamsTurn<'a, 'c> {
    /// A turn on a group; without one, on a group that comes into being behind the records `before`.
    pub(super) fn new(
        shard: i32,
        id: &'a Str,
        group: Option<&'a StreamsGroup>,
        cx: &'a mut Cx<'c>,
        before: Vec<Record>,
    ) -> Self {
        let group = group.map_or_else(|| Cow::Owned(StreamsGroup::default()), Cow::Borrowed);
        Self { shard, id, group, cx, draft: Draft::behind(before) }
    }

    /// Decides a change: what follows builds on it.
    pub(super) fn change(&mut self, change: Change) {
        self.group.to_mut().apply(&change);
        self.draft.push(Record::Streams { group: self.id.clone(), change });
    }

    /// The records to be written, with the deadlines set and what has happened told.
    ///
    /// # Errors
    /// `UNKNOWN_SERVER_ERROR`: they do not fit into one batch of the offsets topic, and nothing is changed.
    pub(super) fn finish(self) -> Result<Vec<Record>, Refusal> {
        let records = self.draft.finish(self.cx)?;
        if let Cow::Owned(group) = &self.group {
            group.check();
        }
        Ok(records)
    }

    pub(super) fn observe(&mut self, event: Event) {
        self.draft.observe(event);
    }

    /// What holds for this group.
    pub(super) fn config(&self) -> GroupConfig {
        self.cx.image.group_config(self.cx.config, self.id)
    }

    pub(super) fn arm_session(&mut self, member: &Str) {
        let session_ms = i64::from(self.config().streams_session_timeout_ms);
        self.draft
            .set_timer(Timer::GroupMember(self.shard, self.id.clone(), member.clone()), Some(session_ms));
    }

    pub(super) fn forget_deadlines(&mut self, member: &Str) {
        self.draft.set_timer(Timer::GroupMember(self.shard, self.id.clone(), member.clone()), None);
        self.draft.set_timer(Timer::GroupRevocation(self.shard, self.id.clone(), member.clone()), None);
    }

    fn first_rebalance(&self) -> Timer {
        Timer::GroupRebalance(self.shard, self.id.clone())
    }

    /// A group that was empty waits for more members before it assigns anything.
    pub(super) fn delay_first_rebalance(&mut self) {
        let delay_ms = self.config().streams_initial_rebalance_delay_ms;
        if delay_ms > 0 {
            crate::probe::took_effect("group.streams.initial.rebalance.delay.ms");
            self.draft.set_timer(self.first_rebalance(), Some(delay_ms));
        }
    }

    /// Whether the group still waits for its first members.
    pub(super) fn is_delayed(&self) -> bool {
        self.draft.is_armed(self.cx, &self.first_rebalance())
    }

    /// A member is somewhere else now. It has its rebalance timeout to give up what it has to.
    pub(super) fn move_to(&mut self, member: &Str, current: Current) {
        let timer = Timer::GroupRevocation(self.shard, self.id.clone(), member.clone());
        let timeout_ms = i64::from(self.group.members[member].facts.rebalance_timeout_ms.max(0));
        self.draft.set_timer(timer, (current.state == State::Unrevoked).then_some(timeout_ms));
        self.change(Change::Current(member.clone(), Some(current)));
    }

    /// The next group epoch begins if it has to, or if topics, the topology or settings are not what they were.
    pub(super) fn maybe_begin_epoch(&mut self, has_to: bool, configured: &Configured) {
        let topology = self.group.topology.as_ref();
        let metadata_hash = topology.map_or(0, |topology| hash_of_topics(topology, self.cx.image));
        let is_ready = configured.problem.is_none();
        let validated_topology_epoch = topology.filter(|_| is_ready).map_or(-1, |topology| topology.epoch);
        let standbys = self.config().streams_num_standby_replicas.to_string();
        let assignment_configs = SortedMap::from([(NUM_STANDBY_REPLICAS.into(), standbys.into())]);
        let is_same = metadata_hash == self.group.metadata_hash
            && validated_topology_epoch == self.group.validated_topology_epoch
            && assignment_configs == self.group.assignment_configs;
        if has_to || !is_same {
            let epoch = self.group.epoch + 1;
            let value = GroupEpoch { epoch, metadata_hash, validated_topology_epoch, assignment_configs };
            self.change(Change::Epoch(Some(value)));
        }
    }

    /// Computes new targets if the group has gone on since the last ones. With a topology that cannot run, everybody is to
    /// have nothing.
    ///
    /// # Errors
    /// In words, why that has to wait.
    pub(super) fn maybe_assign(&mut self, configured: &Configured) -> Result<(), &'static str> {
        if self.is_delayed() {
            return Err("Assignment delayed due to the configured initial rebalance delay.");
        }
        if self.group.epoch <= self.group.assignment_epoch {
            return Ok(());
        }
        let now_ms = self.cx.now.wall_ms;
        let since = self.group.assignment_timestamp.map(|at| now_ms.saturating_sub(at));
        // A clock that was set back makes nobody wait.
        if since.is_some_and(|since| (0..self.config().streams_assignment_interval_ms).contains(&since)) {
            crate::probe::took_effect("group.streams.assignment.interval.ms");
            return Err("Assignment delayed due to the configured assignment interval.");
        }
        for (member, target) in self.compute_targets(configured) {
            if self.group.targets.get(&member) != Some(&target) {
                self.change(Change::Target(member, Some(target)));
            }
        }
        let epoch = self.group.epoch;
        self.change(Change::TargetEpoch(Some((epoch, Some(now_ms)))));
        self.observe(Event::GroupRebalanced {
            group: self.id.clone(),
            generation: epoch,
            members: u32::try_from(self.group.members.len()).unwrap_or(u32::MAX),
            reason: "members, topics or the topology changed".into(),
        });
        Ok(())
    }

    fn compute_targets(&self, configured: &Configured) -> Vec<(Str, Tasks)> {
        let members = &self.group.members;
        let candidates = members.iter().map(|(id, member)| Candidate {
            process_id: &member.facts.process_id,
            before: self.group.targets.get(id),
        });
        let candidates: Vec<Candidate<'_>> = candidates.collect();
        let given = if configured.problem.is_some() {
            alloc::vec![Tasks::default(); candidates.len()]
        } else {
            let standbys = usize::try_from(self.config().streams_num_standby_replicas).unwrap_or(0);
            assignor::assign(&configured.subtopologies, standbys, &candidates)
        };
        members.keys().cloned().zip(given).collect()
    }
}

/// Tells apart what there is of the topics that a topology needs, as in groups of the consumer protocol.
fn hash_of_topics(topology: &super::Topology, image: &MetadataImage) -> i64 {
    let names: SortedSet<&Str> = topology::required(topology);
    let mut hash = Fingerprint::default();
    for topic in names.into_iter().filter_map(|name| image.topic(name)) {
        hash.add_topic(topic);
    }
    hash.finish()
}
