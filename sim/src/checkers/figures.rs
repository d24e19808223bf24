//! FIG: once all is quiet, the figures of the nodes say what clients have found, and no outage is told that is over.
//!
//! Each partition is told by one node, its leader; each group by one, its coordinator. So whoever adds up what all nodes tell, as
//! Prometheus does, has the truth.

use klamm_core::figures::{GroupKind, LeaderFigures, PartitionFigures, lag};
use klamm_core::image::MetadataImage;
use klamm_core::sorted::SortedMap;
use klamm_core::types::{TopicIdPartition, TopicPartition};

use super::{Check, Violation};
use crate::clients::auditor::Audit;
use crate::describe::plain;
use crate::network::NodeId;
use crate::waivers::Scope;
use crate::world::World;

/// Partitions that are read of a node at a time, and offsets of groups: few, so that it goes on behind what it has told.
const SLICE: usize = 3;

/// Holds what nodes tell against what the last reader has found, and against the newest metadata.
pub(crate) fn check(world: &World, audit: &Audit) -> Result<(), Violation> {
    let nodes =
        || world.machines.iter().enumerate().filter_map(|(id, it)| Some((id, &it.process.as_ref()?.node)));
    let Some(newest) = world.newest_image() else {
        return Ok(());
    };
    let mut told: SortedMap<TopicIdPartition, Vec<(NodeId, PartitionFigures, LeaderFigures)>> =
        SortedMap::new();
    // Who has not heard of an election is not to be blamed for what it tells.
    for (id, node) in nodes().filter(|(_, node)| node.image().offset == newest.offset) {
        let mut after = None;
        loop {
            let slice = node.partitions_after(after, SLICE);
            let Some(last) = slice.last() else { break };
            after = Some(last.id);
            for partition in slice {
                if let Some(led) = partition.led {
                    told.entry(partition.id).or_default().push((id, partition, led));
                }
            }
        }
    }
    let fail = |name: &dyn std::fmt::Display, sentence: String| {
        Err(Violation::new(Check::Fig, world.now(), name.to_string(), sentence))
    };
    for (id, node) in nodes() {
        let (image, (away, leaderless)) = (node.image(), node.outages());
        if let Some(broker) = away.iter().find(|broker| image.is_active(**broker)) {
            return fail(
                &format!("broker {broker}"),
                format!("node {id} reports that it is fenced, but it is online"),
            );
        }
        let is_led =
            |id: &&TopicIdPartition| image.partition(**id).is_none_or(|state| state.leader.is_some());
        if let Some(partition) = leaderless.iter().find(is_led) {
            return fail(
                &plain(&partition).to_string(),
                format!("node {id} reports no leader, but there is one"),
            );
        }
    }
    for (partition, found) in &audit.logs {
        let name = &world.ledger.partitions[*partition].name;
        let Some((id, state)) = state_of(newest, name) else { continue };
        let tellers = told.get(&id).map_or(&[][..], Vec::as_slice);
        if let [(first, ..), (second, ..), ..] = tellers {
            return fail(name, format!("nodes {first} and {second} both export the leader's metrics"));
        }
        // Its leader may not have heard the newest record, which may be about something else.
        let Some((node, figures, led)) = tellers.first() else { continue };
        let leader = world.machines[*node].config.node_id;
        if state.leader != Some(leader) {
            return fail(
                name,
                format!(
                    "broker {leader} exports the leader's metrics, but the leader is {}",
                    plain(&state.leader)
                ),
            );
        }
        if (led.in_sync, led.replicas) != (state.isr.len(), state.replicas.len()) {
            let sentence = format!("the metrics report {} of {} replicas in sync", led.in_sync, led.replicas);
            return fail(
                name,
                format!("{sentence}, but the ISR is {} of {}", plain(&state.isr), plain(&state.replicas)),
            );
        }
        // Another leader may have been read: each replica applies retention by itself.
        let held_from = world.replicas.log_named(*node, name).map_or(found.start, |log| log.start);
        if figures.high_watermark < found.end || figures.log_start_offset < found.start.min(held_from) {
            let (start, end) = (figures.log_start_offset, figures.high_watermark);
            let sentence = format!("the metrics report offsets [{start}, {end})");
            let sentence = format!("{sentence}, but a consumer read [{}, {})", found.start, found.end);
            let violation = Violation::new(Check::Fig, world.now(), name.to_string(), sentence);
            world.ledger.unless_waived(violation, &world.ledger.subject(*partition)).map_or(Ok(()), Err)?;
        }
    }
    check_groups(world, audit, &told)
}

fn state_of<'a>(
    image: &'a MetadataImage,
    name: &TopicPartition,
) -> Option<(TopicIdPartition, &'a klamm_core::image::PartitionState)> {
    let topic = image.topic(&name.topic)?;
    Some((topic.partition(name.partition), topic.partitions.get(&name.partition)?))
}

/// What a group has committed, and how far it is behind.
fn check_groups(
    world: &World,
    audit: &Audit,
    told: &SortedMap<TopicIdPartition, Vec<(NodeId, PartitionFigures, LeaderFigures)>>,
) -> Result<(), Violation> {
    for machine in &world.machines {
        let Some(process) = &machine.process else { continue };
        let mut after = None;
        loop {
            let slice = process.node.groups_after(after.as_ref(), SLICE);
            let Some(last) = slice.last() else { break };
            after = Some(last.place.clone());
            for group in slice.iter().filter(|group| group.kind != GroupKind::Share) {
                for (id, topic, committed) in &group.offsets {
                    let Some([(_, figures, _)]) = told.get(id).map(Vec::as_slice) else { continue };
                    let found = audit.logs.iter().find(|(partition, _)| {
                        let name = &world.ledger.partitions[**partition].name;
                        name.topic == *topic && name.partition == id.partition
                    });
                    let Some((partition, found)) = found else { continue };
                    let Some(facts) = world.ledger.commits.get(&(group.place.group.clone(), *partition))
                    else {
                        continue;
                    };
                    let behind = lag(*committed, figures.ends());
                    let least = found.end - facts.asked.max(found.start);
                    if behind < 0 || committed.is_some() && behind < least {
                        let object = format!("group {}, {topic}-{}", group.place.group, id.partition);
                        let sentence =
                            format!("the metrics report a consumer lag of {behind}, but it is {least}");
                        let violation = Violation::new(Check::Fig, world.now(), object, sentence);
                        let subject = world.ledger.subject(*partition).and(Scope::group(&group.place.group));
                        world.ledger.unless_waived(violation, &subject).map_or(Ok(()), Err)?;
                    }
                }
            }
        }
    }
    Ok(())
}
