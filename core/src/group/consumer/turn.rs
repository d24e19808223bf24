//! One command at work on one consumer group: what it decides, and when something has to happen next.

use alloc::borrow::Cow;
use alloc::vec::Vec;

use klamm_wire::Str;

use super::records::{Change, GroupEpoch, TargetEpoch};
use super::{ConsumerGroup, Current, Resolved, State, pattern};
use crate::config::GroupConfig;
use crate::cx::Cx;
use crate::event::Event;
use crate::group::classic::Group;
use crate::group::draft::{Draft, Refusal};
use crate::group::records::Record;
use crate::security::acl::{Asker, Operation, ResourceType};
use crate::security::groups::Groups;
use crate::sorted::SortedSet;
use crate::timer::Timer;

/// A command at work. The group is copied when the first change is made; a heartbeat of a member that has
/// nothing to do only reads.
pub(super) struct ConsumerTurn<'a, 'c> {
    pub(super) shard: i32,
    pub(super) id: &'a Str,
    pub(super) group: Cow<'a, ConsumerGroup>,
    pub(super) cx: &'a mut Cx<'c>,
    /// Who is heard, where not everybody may see every topic.
    pub(super) asker: Option<(Asker, Groups)>,
    draft: Draft,
    /// What the group goes on as, if it has ended as one of the consumer protocol.
    classic: Option<Group>,
}

/// What a turn has decided.
#[derive(Debug)]
pub(super) struct Decided {
    pub(super) records: Vec<Record>,
    /// Set if the group is a classic one from now on.
    pub(super) classic: Option<Group>,
}

impl<'a, 'c> ConsumerTurn<'a, 'c> {
    /// A turn on a group; without one, on a group that comes into being.
    pub(super) fn new(
        shard: i32,
        id: &'a Str,
        group: Option<&'a ConsumerGroup>,
        cx: &'a mut Cx<'c>,
        before: Vec<Record>,
    ) -> Self {
        let group = group.map_or_else(|| Cow::Owned(ConsumerGroup::default()), Cow::Borrowed);
        Self { shard, id, group, cx, asker: None, draft: Draft::behind(before), classic: None }
    }

    /// Decides a change: what follows builds on it.
    pub(super) fn change(&mut self, change: Change) {
        self.group.to_mut().apply(&change);
        self.draft.push(Record::Consumers { group: self.id.clone(), change });
    }

    /// Whether these records can be written together with all that is decided already.
    pub(super) fn fits_with(&self, records: &[Record]) -> bool {
        self.draft.fits_with(self.cx, records)
    }

    /// The group ends with these records, and its members go on in a classic one.
    pub(super) fn end_as(&mut self, group: Group, records: Vec<Record>) {
        self.draft.extend(records);
        self.group = Cow::Owned(ConsumerGroup::default());
        self.classic = Some(group);
    }

    /// The records to be written, with the deadlines set and what has happened told.
    ///
    /// # Errors
    /// `UNKNOWN_SERVER_ERROR`: they do not fit into one batch of the offsets topic, and nothing is changed.
    pub(super) fn finish(self) -> Result<Decided, Refusal> {
        let records = self.draft.finish(self.cx)?;
        if let Cow::Owned(group) = &self.group {
            group.check();
        }
        Ok(Decided { records, classic: self.classic })
    }

    /// What holds for this group.
    pub(super) fn config(&self) -> GroupConfig {
        self.cx.image.group_config(self.cx.config, self.id)
    }

    pub(super) fn observe(&mut self, event: Event) {
        self.draft.observe(event);
    }

    /// Lets a timer fall due in so many milliseconds, or not at all, if the turn ends well.
    pub(super) fn set_timer(&mut self, timer: Timer, wait_ms: Option<i64>) {
        self.draft.set_timer(timer, wait_ms);
    }

    /// The member was heard: it has its whole session ahead.
    pub(super) fn arm_session(&mut self, member: &Str) {
        let session_ms = self.group.members[member].session_ms(&self.config());
        self.set_timer(Timer::GroupMember(self.shard, self.id.clone(), member.clone()), Some(session_ms));
    }

    /// The member is gone: nothing is waited for.
    pub(super) fn forget_deadlines(&mut self, member: &Str) {
        self.set_timer(Timer::GroupMember(self.shard, self.id.clone(), member.clone()), None);
        self.forget_next_step(member);
    }

    fn next_step(&self, member: &Str) -> Timer {
        Timer::GroupRevocation(self.shard, self.id.clone(), member.clone())
    }

    /// The member has its rebalance timeout for what it has to do next: to give partitions up or, if it speaks the classic
    /// protocol, to join or sync.
    pub(super) fn arm_next_step(&mut self, member: &Str) {
        let timeout_ms = self.group.members[member].subscription.rebalance_timeout_ms;
        self.set_timer(self.next_step(member), Some(i64::from(timeout_ms.max(0))));
    }

    pub(super) fn forget_next_step(&mut self, member: &Str) {
        self.set_timer(self.next_step(member), None);
    }

    /// Whether there is a deadline already for what the member has to do next.
    pub(super) fn is_waited_for(&self, member: &Str) -> bool {
        self.draft.is_armed(self.cx, &self.next_step(member))
    }

    /// A member is somewhere else now. It has its rebalance timeout to give up what it has to.
    pub(super) fn move_to(&mut self, member: &Str, current: Current) {
        if self.group.members[member].subscription.classic.is_some() {
            // It is waited for its requests, whatever it holds.
        } else if current.state == State::Unrevoked {
            self.arm_next_step(member);
        } else {
            self.forget_next_step(member);
        }
        self.change(Change::Current(member.clone(), Some(current)));
    }

    /// Somebody was heard: the group goes on to another epoch and to other targets, if it is time for them. `changed` if a
    /// member wants something else than before.
    pub(super) fn maybe_go_on(&mut self, changed: bool, topics_changed: bool) {
        if topics_changed {
            self.resolve_all();
        }
        let has_to = changed || self.group.epoch == 0;
        if has_to || topics_changed {
            self.maybe_begin_epoch(has_to);
        }
        self.maybe_assign();
    }

    /// The next group epoch begins if it has to, or if the topics are not what they were.
    pub(super) fn maybe_begin_epoch(&mut self, has_to: bool) {
        let metadata_hash = self.group.hash_of_topics(self.cx.image);
        if has_to || metadata_hash != self.group.metadata_hash {
            let epoch = self.group.epoch + 1;
            self.change(Change::Epoch(Some(GroupEpoch { epoch, metadata_hash })));
        }
    }

    /// Looks again which topics the regular expressions of the group stand for.
    pub(super) fn resolve_all(&mut self) {
        let members = self.group.members.values();
        // Most members of a group have the same one.
        let patterns: SortedSet<Str> =
            members.filter_map(|member| member.subscription.regex.clone()).collect();
        for pattern in patterns {
            self.resolve(&pattern);
        }
    }

    /// Looks which topics a regular expression stands for. Kafka does so every ten minutes; here it is done whenever
    /// topics have come or gone, so that a new one does not wait.
    pub(super) fn resolve(&mut self, pattern: &Str) {
        let mut topics = pattern::matching(pattern, self.cx.image);
        self.hide(pattern, &mut topics);
        if self.group.regexes.get(pattern).is_some_and(|known| known.topics == topics) {
            return;
        }
        let resolved =
            Resolved { topics, version: self.cx.image.offset.max(0), timestamp: self.cx.now.wall_ms };
        self.change(Change::Regex(pattern.clone(), Some(resolved)));
    }

    /// Leaves out topics that the one who is heard may not see. A member of the classic protocol brings no new ones.
    ///
    /// Kafka: `TopicRegexResolver`.
    fn hide(&self, pattern: &Str, topics: &mut SortedSet<Str>) {
        let Some(authorizer) = &self.cx.config.authorizer else { return };
        let known = self.group.regexes.get(pattern);
        topics.retain(|topic| match &self.asker {
            Some((asker, groups)) => {
                let (flaw, acls) = (self.cx.config.flaw, self.cx.image.acls());
                let kind = ResourceType::Topic;
                authorizer
                    .decide_in_groups(flaw, acls, (asker, groups), (Operation::Describe, kind, topic))
                    .is_allowed()
            }
            None => known.is_some_and(|known| known.topics.contains(topic)),
        });
    }

    /// Forgets a regular expression that nobody uses any more.
    pub(super) fn maybe_forget_regex(&mut self, pattern: Option<&Str>) {
        let Some(pattern) = pattern else { return };
        let is_used = self.group.members.values().any(|it| it.subscription.regex.as_ref() == Some(pattern));
        if !is_used && self.group.regexes.contains_key(pattern) {
            self.change(Change::Regex(pattern.clone(), None));
        }
    }

    /// Computes new targets if the group has gone on since the last ones.
    ///
    /// Not more often than `group.consumer.assignment.interval.ms` says: members that are started together are moved
    /// together. Whoever is late learns of its target by a later heartbeat (KIP-1263).
    pub(super) fn maybe_assign(&mut self) {
        let now_ms = self.cx.now.wall_ms;
        let interval_ms = self.config().assignment_interval_ms;
        let since = self.group.assignment_timestamp.map(|at| now_ms.saturating_sub(at));
        // A clock that was set back makes nobody wait.
        let is_early = since.is_some_and(|since| (0..interval_ms).contains(&since));
        if self.group.epoch <= self.group.assignment_epoch
            || crate::probe::reached("group.consumer.assignment.interval.ms", is_early)
        {
            return;
        }
        for (member, target) in
            self.group.compute_targets(self.cx.image, &self.cx.config.group_consumer_assignors)
        {
            let before = self.group.targets.get(&member);
            let is_same = before.map_or(target.is_empty(), |before| *before == target);
            if !is_same {
                self.change(Change::Target(member, Some(target)));
            }
        }
        let epoch = self.group.epoch;
        let timestamp = Some(now_ms);
        self.change(Change::TargetEpoch(Some(TargetEpoch { epoch, timestamp })));
        self.observe(Event::GroupRebalanced {
            group: self.id.clone(),
            generation: epoch,
            members: u32::try_from(self.group.members.len()).unwrap_or(u32::MAX),
            reason: "members, subscriptions or topics changed".into(),
        });
    }
}
