//! EXP: committed offsets stay for `offsets.retention.minutes`, and then go.
//!
//! The time counts from when a classic group became empty, and else from the commit (KIP-211). An offset never expires while a member
//! subscribes to its topic, or while a transaction is about to replace it.

use klamm_core::probe::took_effect;
use klamm_core::types::TopicPartition;
use klamm_wire::group_records::{OffsetCommitKey, OffsetCommitValue};
use klamm_wire::messages::Request;

use super::NodeState;
use super::clock::Due;
use super::context::{About, Context};
use super::groups::{Commit, Group, Groups};
use crate::checkers::Check;

const KEY: &str = "offsets.retention.minutes";

/// When an offset expires, and what that time counts from.
fn expiry(group: &Group, commit: &Commit, retention_ms: i64) -> (i64, &'static str) {
    match (commit.expires_ms, group.emptied_ms()) {
        (Some(expires_ms), _) => (expires_ms, "its own retention time ends"),
        (None, Some(emptied_ms)) => {
            (emptied_ms + retention_ms, "the group has been empty for the retention time")
        }
        (None, None) => (commit.written_ms + retention_ms, "the commit is as old as the retention time"),
    }
}

/// The coordinator writes a committed offset. The next coordinator will count from its timestamp.
pub(super) fn committed(cx: &mut Context<'_>, key: &OffsetCommitKey, value: &OffsetCommitValue) {
    if value.commit_timestamp != cx.now.wall_ms {
        let (written_ms, now_ms) = (value.commit_timestamp, cx.now.wall_ms);
        let sentence = format!("gave a commit the timestamp {written_ms}, but its clock shows {now_ms}");
        cx.raise(Check::Exp, About::Group(key.group.clone()), sentence);
    }
}

/// The coordinator writes the tombstone of an offset.
pub(super) fn removed(cx: &mut Context<'_>, groups: &Groups, key: &OffsetCommitKey) {
    let name = TopicPartition { topic: key.topic.clone(), partition: key.partition };
    if cx.cluster.deleted_groups.contains(&key.group) || !cx.cluster.settings.is_planned(&name.topic) {
        return;
    }
    let Some(group) = groups.by_id.get(&key.group) else { return };
    let Some(commit) = group.offsets.get(&name) else { return };
    let retention_ms = cx.config.offsets_retention_ms;
    let (expires_ms, cause) = expiry(group, commit, retention_ms);
    let reason = if let Some(member) = group.subscriber(&name.topic) {
        format!("while member {member} subscribes to the topic")
    } else if groups.is_pending(&key.group, &name) {
        "while an open transaction has committed another one".to_owned()
    } else if cx.now.wall_ms < expires_ms {
        format!("{} ms before {cause} ({KEY} is {retention_ms} ms)", expires_ms - cx.now.wall_ms)
    } else {
        return took_effect(KEY);
    };
    let sentence = format!("removed the committed offset of {name} {reason}");
    cx.raise(Check::Exp, About::Group(key.group.clone()), sentence);
}

/// Notes the offsets of empty groups whose time is over.
pub(super) fn sweep(cx: &Context<'_>, groups: &Groups, state: &NodeState, due: &mut Vec<Due>) {
    for (id, group) in groups.by_id.iter().filter(|(_, group)| group.members.is_empty()) {
        // A join that converts a consumer group writes an empty classic group, and then waits in that.
        let joins = |request: &Request| matches!(request, Request::JoinGroup(join) if join.group_id == *id);
        let is_joining = state.members.is_joining(id) || state.connections.in_flight().any(joins);
        if is_joining || group.classic.as_ref().is_some_and(|(it, _)| !it.members.is_empty()) {
            continue;
        }
        for (name, commit) in &group.offsets {
            let (expires_ms, _) = expiry(group, commit, cx.config.offsets_retention_ms);
            if expires_ms <= cx.now.wall_ms && !groups.is_pending(id, name) {
                due.push(Due {
                    resource: About::Group(id.clone()),
                    what: format!("the committed offset of {name}"),
                    key: KEY,
                    version: (group.changed, 0),
                    grace_ms: cx.config.offsets_retention_check_interval_ms,
                });
            }
        }
    }
}
