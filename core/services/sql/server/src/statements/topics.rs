//! SHOW TOPICS, which lists what the caller may describe.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::{AdminCall, AdminReply, GroupListing};
use klamm_service::Str;
use serde_json::json;

use super::Shown;
use crate::error::Step;
use crate::job::{Io, all};

/// The topics that only `SHOW ALL TOPICS` lists, beside those of the brokers.
const HIDDEN_PREFIXES: [&str; 3] = ["_confluent", "__confluent", "_klamm"];
const HIDDEN: [&str; 5] =
    ["_schemas", "connect-configs", "connect-offsets", "connect-status", "connect-statuses"];

pub(super) fn list(io: &mut Io<'_, '_>, with_hidden: bool, is_extended: bool) -> Step<Shown> {
    let topics = match io.admin(AdminCall::DescribeTopics(None))? {
        AdminReply::Topics(topics) => topics,
        _ => BTreeMap::new(),
    };
    let consumers = if is_extended { consumers(io)? } else { BTreeMap::new() };
    let mut rows = Vec::new();
    for (name, topic) in topics.iter().filter_map(|(name, result)| Some((name, result.as_ref().ok()?))) {
        let is_hidden =
            HIDDEN.contains(&&**name) || HIDDEN_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
        if (is_hidden || topic.is_internal) && !with_hidden {
            continue;
        }
        let replicas: Vec<_> = topic.partitions.values().map(|partition| partition.replicas.len()).collect();
        let mut row = json!({"name": name, "replicaInfo": replicas});
        if is_extended {
            let (members, groups) = consumers.get(name).copied().unwrap_or_default();
            (row["consumerCount"], row["consumerGroupCount"]) = (members.into(), groups.into());
        }
        rows.push(row);
    }
    Ok((if is_extended { "kafka_topics_extended" } else { "kafka_topics" }, json!({"topics": rows})))
}

/// The number of members and of groups that have partitions of each topic.
fn consumers(io: &mut Io<'_, '_>) -> Step<BTreeMap<Str, (usize, usize)>> {
    let mut counts: BTreeMap<Str, (usize, usize)> = BTreeMap::new();
    let AdminReply::Groups(groups) = io.admin(AdminCall::ListGroups)? else { return Ok(counts) };
    let of_type = |name: &'static str| {
        groups
            .values()
            .filter(move |it: &&GroupListing| &*it.protocol_type == name)
            .map(|it| it.group_id.clone())
    };
    let calls = of_type("streams").map(AdminCall::DescribeStreamsGroup);
    let calls = calls.chain([AdminCall::DescribeGroups(of_type("consumer").collect())]);
    for reply in all(calls.map(|call| io.admin(call)))? {
        let AdminReply::GroupDescriptions(groups) = reply else { continue };
        for group in groups.values().flatten() {
            let mut of_group = BTreeSet::new();
            for member in &group.members {
                for topic in member.assignment.iter().map(|it| &it.topic).collect::<BTreeSet<_>>() {
                    let (members, groups) = counts.entry(topic.clone()).or_default();
                    (*members, *groups) = (*members + 1, *groups + usize::from(of_group.insert(topic)));
                }
            }
        }
    }
    Ok(counts)
}
