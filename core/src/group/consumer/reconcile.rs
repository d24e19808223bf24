//! How a member is moved towards its target: revocation first, then what is free.
//!
//! | state | leaves it when | to |
//! |---|---|---|
//! | Stable | there is a newer target | Unrevoked, if it holds what the target does not; else as below |
//! | Unrevoked | its heartbeat says that it owns nothing of what it has to give up | as below |
//! | Unreleased | any heartbeat | as below |
//!
//! "As below": the member has the target's epoch and all of the target that is free; it is Stable if that is all of
//! it, and Unreleased otherwise.
//!
//! Source: KIP-848. Kafka: `CurrentAssignmentBuilder`.

use klamm_wire::Uuid;
use klamm_wire::messages::consumer_group_heartbeat_request::TopicPartitions;

use super::{Assignment, Current, Held, State, take};
use crate::sorted::SortedSet;

/// Where a member is to get to, and what stands in its way.
pub(super) struct Goal<'a> {
    /// The assignment epoch.
    pub(super) epoch: i32,
    /// `None` for a member without a target, which is to hold nothing.
    pub(super) target: Option<&'a Assignment>,
    /// The topics of its subscription that there are.
    pub(super) subscribed: &'a SortedSet<Uuid>,
    /// Whether a partition is held by nobody else.
    pub(super) is_free: &'a dyn Fn(Uuid, i32) -> bool,
    /// What the member says it owns; `None` if it does not say.
    pub(super) owned: Option<&'a [TopicPartitions]>,
    /// The subscription has changed: what is not subscribed to any more goes at once.
    pub(super) subscription_changed: bool,
}

impl Goal<'_> {
    /// The member after this heartbeat. Its epoch never goes back, and it never holds what somebody else holds.
    pub(super) fn reconcile(&self, current: &Current) -> Current {
        let next = match current.state {
            State::Stable if current.epoch != self.epoch => self.advance(current),
            State::Stable => self.maybe_unsubscribe(current),
            State::Unrevoked if self.may_own(&current.revoking) => self.maybe_unsubscribe(current),
            State::Unrevoked | State::Unreleased | State::Unknown => self.advance(current),
        };
        assert!(
            next.epoch == current.epoch || next.epoch == self.epoch,
            "a member is either at its old epoch or at the epoch of the group"
        );
        if next.state != State::Unrevoked {
            assert!(
                next.revoking.is_empty(),
                "a member that is not revoking must not have partitions to revoke"
            );
        }
        next
    }

    /// Whether the member may still own any of these: who does not say may.
    fn may_own(&self, held: &Held) -> bool {
        let Some(owned) = self.owned else { return true };
        owned.iter().any(|topic| {
            let held = held.get(&topic.topic_id);
            held.is_some_and(|held| topic.partitions.iter().any(|partition| held.contains_key(partition)))
        })
    }

    /// Whether the member is to hold the partition.
    fn wants(&self, topic: Uuid, partition: i32) -> bool {
        self.subscribed.contains(&topic)
            && self.target.and_then(|target| target.get(&topic)).is_some_and(|it| it.contains(&partition))
    }

    fn advance(&self, current: &Current) -> Current {
        let mut assigned = current.assigned.clone();
        let mut revoking = Held::new();
        for (topic, partitions) in &current.assigned {
            for (partition, since) in partitions {
                if !self.wants(*topic, *partition) {
                    take(&mut assigned, *topic, *partition);
                    revoking.entry(*topic).or_default().insert(*partition, *since);
                }
            }
        }
        if !revoking.is_empty() && self.may_own(&revoking) {
            return moved(current, current.epoch, State::Unrevoked, assigned, revoking);
        }
        let mut unreleased = false;
        for (topic, partitions) in self.target.into_iter().flatten() {
            for partition in partitions {
                let has = assigned.get(topic).is_some_and(|held| held.contains_key(partition));
                if has || !self.subscribed.contains(topic) {
                    continue;
                }
                if (self.is_free)(*topic, *partition) {
                    assigned.entry(*topic).or_default().insert(*partition, self.epoch);
                } else {
                    unreleased = true;
                }
            }
        }
        let state = if unreleased { State::Unreleased } else { State::Stable };
        moved(current, self.epoch, state, assigned, Held::new())
    }

    /// Without a new target: lets go of topics that the member does not subscribe to any more.
    fn maybe_unsubscribe(&self, current: &Current) -> Current {
        let is_gone = |topic: &Uuid| !self.subscribed.contains(topic);
        if !self.subscription_changed || !current.assigned.keys().any(is_gone) {
            return current.clone();
        }
        let (mut assigned, mut revoking) = (current.assigned.clone(), current.revoking.clone());
        for (topic, partitions) in current.assigned.iter().filter(|(topic, _)| is_gone(topic)) {
            assigned.remove(topic);
            revoking.entry(*topic).or_default().extend(partitions);
        }
        if self.may_own(&revoking) {
            moved(current, current.epoch, State::Unrevoked, assigned, revoking)
        } else {
            moved(current, current.epoch, current.state, assigned, Held::new())
        }
    }
}

/// The member in another place. It remembers the epoch it was in before.
fn moved(before: &Current, epoch: i32, state: State, assigned: Held, revoking: Held) -> Current {
    let previous_epoch = if epoch == before.epoch { before.previous_epoch } else { before.epoch };
    Current { epoch, previous_epoch, state, assigned, revoking }
}
