//! How committed offsets end: by age, or with their topic.
//!
//! Both are done in steps that fit into one batch each; a step that leaves something behind arms the timer for
//! the next one at once.

use alloc::vec::Vec;

use klamm_wire::{Str, Uuid};

use crate::config::Config;
use crate::coordinator::Decision;
use crate::cx::Cx;
use crate::flaw::Flaw;
use crate::group::GroupAnswer;
use crate::group::classic::{Group, Phase};
use crate::group::offsets::forget_offset;
use crate::group::records::{CommittedOffset, Record};
use crate::group::shard::{GroupShard, Soft};
use crate::group::share::StateChange;
use crate::timer::Timer;

/// What the log record of a tombstone costs besides its names, at most.
const TOMBSTONE_OVERHEAD: usize = 64;

/// Tombstones of one step.
struct Step {
    records: Vec<Record>,
    bytes_left: usize,
    /// Whether something had to be left for the next step.
    cut: bool,
}

impl Step {
    /// Half a batch: enough for thousands of offsets, and far from every limit.
    fn new(cx: &Cx<'_>) -> Self {
        let max = usize::try_from(cx.config.topic.max_message_bytes).unwrap_or(0);
        Self { records: Vec::new(), bytes_left: max / 2, cut: false }
    }

    /// Whether the tombstone is in this step. The first one always is.
    fn push(&mut self, record: Record) -> bool {
        let names = match &record {
            Record::Offset { group, topic, .. } => group.len() + topic.len(),
            Record::Group { group, .. } | Record::Consumers { group, .. } | Record::Streams { group, .. } => {
                group.len()
            }
            other => unreachable!("expiring offsets must not write {other:?}"),
        };
        let bytes = names + TOMBSTONE_OVERHEAD;
        if bytes > self.bytes_left && !self.records.is_empty() {
            self.cut = true;
            return false;
        }
        self.bytes_left = self.bytes_left.saturating_sub(bytes);
        self.records.push(record);
        true
    }
}

/// From when on the age of an offset counts.
enum Age {
    /// From its commit.
    Commit,
    /// From the time the group became empty, where that is known.
    Emptied(Option<i64>),
}

/// Whose offsets may expire at all, and from when their age counts; `None` while members may come back to them.
///
/// Source: KIP-211. Kafka: `ClassicGroup.offsetExpirationCondition`.
fn age(config: &Config, group: &Group) -> Option<Age> {
    match (&group.protocol_type, &group.phase) {
        (_, Phase::Preparing { .. }) if config.has_flaw(Flaw::OffsetsExpireDuringRebalance) => {
            Some(Age::Commit)
        }
        (None, _) => Some(Age::Commit),
        (Some(_), Phase::Empty) if config.has_flaw(Flaw::OffsetsExpireFromCommit) => Some(Age::Commit),
        (Some(_), Phase::Empty) => Some(Age::Emptied(group.state_timestamp)),
        (Some(_), Phase::Stable) if group.subscribed_topics().is_some() => Some(Age::Commit),
        _ => None,
    }
}

impl Age {
    fn is_over(&self, committed: &CommittedOffset, now_ms: i64, retention_ms: i64) -> bool {
        if let Some(expires) = committed.expire_timestamp {
            return now_ms >= expires;
        }
        let since = match self {
            Self::Commit => committed.commit_timestamp,
            Self::Emptied(since) => since.unwrap_or(committed.commit_timestamp),
        };
        now_ms.saturating_sub(since) >= retention_ms
    }
}

impl GroupShard {
    /// Arms the next look at the age of offsets.
    pub(crate) fn arm_expiry(&self, cx: &mut Cx<'_>) {
        let interval = cx.config.offsets_retention_check_interval_ms.max(1);
        cx.timers.arm(Timer::OffsetExpiry(self.shard), cx.now.monotonic.after_ms(interval));
    }

    fn finish(&self, cx: &mut Cx<'_>, step: Step) -> Decision<Record, GroupAnswer> {
        if step.cut {
            cx.timers.arm(Timer::OffsetExpiry(self.shard), cx.now.monotonic.after_ms(1));
        }
        Decision { records: step.records, answers: Vec::new() }
    }

    /// Forgets offsets that have outlived their retention, and empty groups without offsets.
    ///
    /// Kafka: `GroupCoordinatorShard.cleanupExpiredOffsets`.
    pub(crate) fn expire_offsets(&self, soft: &mut Soft, cx: &mut Cx<'_>) -> Decision<Record, GroupAnswer> {
        self.arm_expiry(cx);
        let mut step = Step::new(cx);
        self.forget_deleted(soft, &mut step);
        for id in self.groups.keys() {
            if step.cut {
                break;
            }
            let group = self.view(&soft.groups, id).expect("it has a record");
            let all_gone = self.expire_group(cx, &mut step, id, &group);
            let idle = group.phase == Phase::Empty && group.pending.is_empty();
            if all_gone && idle && !self.has_pending_offsets(id) {
                step.push(Record::Group { group: id.clone(), value: None });
            }
        }
        for (id, group) in &self.consumers {
            if step.cut {
                break;
            }
            let is_subscribed = |topic: &Str| {
                group.is_subscribed(topic) && !cx.config.has_flaw(Flaw::SubscribedOffsetsExpire)
            };
            let all_gone = self.expire_topics(cx, &mut step, id, &Age::Commit, is_subscribed);
            if all_gone && group.members.is_empty() && !self.has_pending_offsets(id) {
                // The group's end comes last: a step that is cut before has ended nothing.
                let _all = group.tombstones(id).into_iter().all(|record| step.push(record));
            }
        }
        for (id, group) in &self.streams {
            if step.cut {
                break;
            }
            let all_gone =
                self.expire_topics(cx, &mut step, id, &Age::Commit, |topic| group.is_subscribed(topic));
            if all_gone && group.members.is_empty() && !self.has_pending_offsets(id) {
                let _all = group.tombstones(id).into_iter().all(|record| step.push(record));
            }
        }
        self.finish(cx, step)
    }

    /// Forgets the aged offsets of one group; whether it has none left.
    fn expire_group(&self, cx: &Cx<'_>, step: &mut Step, id: &Str, group: &Group) -> bool {
        if !self.offsets.contains_key(id) {
            return true;
        }
        let Some(age) = age(cx.config, group) else { return false };
        let subscribed = group.subscribed_topics();
        // What members want who are on their way is not known, which is why nothing expires then.
        let is_subscribed = |topic: &Str| {
            !group.is_preparing() && Group::is_subscribed(subscribed.as_ref(), group.is_consumer(), topic)
        };
        self.expire_topics(cx, step, id, &age, is_subscribed)
    }

    /// Forgets the aged offsets of one group in topics that nobody subscribes to; whether it has none left.
    fn expire_topics(
        &self,
        cx: &Cx<'_>,
        step: &mut Step,
        id: &Str,
        age: &Age,
        is_subscribed: impl Fn(&Str) -> bool,
    ) -> bool {
        let mut all_gone = true;
        for (topic, partitions) in self.offsets.get(id).into_iter().flatten() {
            if is_subscribed(topic) {
                all_gone = false;
                continue;
            }
            for (partition, committed) in partitions {
                // One that a transaction may be about to replace stays until that has ended.
                let over = age.is_over(committed, cx.now.wall_ms, cx.config.offsets_retention_ms)
                    && !self.is_offset_pending(id, topic, *partition);
                all_gone &= over && step.push(forget_offset(id, topic, *partition));
            }
        }
        all_gone
    }

    /// Topics are gone: what was committed in them means nothing any more, not even under the same name.
    ///
    /// Kafka: `GroupCoordinator.onPartitionsDeleted`.
    pub(crate) fn forget_topics(
        &self,
        soft: &mut Soft,
        cx: &mut Cx<'_>,
        topics: Vec<DeletedTopic>,
    ) -> Decision<Record, GroupAnswer> {
        let (mut shares, mut answers) = (Vec::new(), Vec::new());
        for (id, topic) in self.shares.keys().flat_map(|id| topics.iter().map(move |topic| (id, topic.id))) {
            let decided = self.change_states(soft, cx, id, StateChange::TopicDeleted(topic));
            shares.extend(decided.records);
            answers.extend(decided.answers);
        }
        soft.deleted_topics.extend(topics.into_iter().map(|topic| (topic.id, topic.name)));
        let mut step = Step::new(cx);
        step.records = shares;
        self.forget_deleted(soft, &mut step);
        let mut decided = self.finish(cx, step);
        decided.answers.extend(answers);
        decided
    }

    fn forget_deleted(&self, soft: &mut Soft, step: &mut Step) {
        if soft.deleted_topics.is_empty() {
            return;
        }
        for (id, offsets) in &self.offsets {
            for (topic, partitions) in offsets {
                for (partition, committed) in partitions {
                    let gone = if committed.topic_id.is_zero() {
                        // An offset of an old format does not say which topic of that name it was.
                        soft.deleted_topics.values().any(|name| name.as_ref() == Some(topic))
                    } else {
                        soft.deleted_topics.contains_key(&committed.topic_id)
                    };
                    if gone && !step.push(forget_offset(id, topic, *partition)) {
                        return;
                    }
                }
            }
        }
        for (id, topic, partition, value) in self.pending_offsets() {
            let gone = value.is_some_and(|value| soft.deleted_topics.contains_key(&value.topic_id));
            if gone && !step.push(forget_offset(id, topic, partition)) {
                return;
            }
        }
        soft.deleted_topics.clear();
    }
}

/// A topic that does not exist any more.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DeletedTopic {
    pub(crate) id: Uuid,
    /// What it was called, where this broker still knows.
    pub(crate) name: Option<Str>,
}
