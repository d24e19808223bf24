//! One voter is down while the quorum commits. Then the others stop, the victim's metadata log is damaged, and the victim and the
//! outdated voter start first: a majority of which neither has all committed records.
//!
//! Independent faults almost never meet like this. It happens once in a run at most.

use klamm_core::types::{METADATA_TOPIC, TopicPartition};

use super::{Blow, FaultKind, links, nothing_to_ease, victim};
use crate::disk::Harm;
use crate::network::NodeId;
use crate::random::Stream;
use crate::world::{Event, World};

pub(super) const KIND: FaultKind = FaultKind {
    gap_ms: (300, 2_000),
    ..victim::kind("damaged-voter", 'D', 250_000, strike, nothing_to_ease)
};

/// How long the outdated voter stays down if the damage does not follow.
const DOWN_MS: u64 = 2_500;

/// How far the fault has come.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) enum Stage {
    #[default]
    Unused,
    /// This voter misses records.
    Outdated(NodeId),
    Done,
}

fn strike(world: &mut World, random: &mut Stream) -> Option<Blow> {
    let is_running_voter =
        |node: &NodeId| world.machines[*node].config.roles.controller && world.machines[*node].is_running();
    let metadata = TopicPartition { topic: METADATA_TOPIC.into(), partition: 0 };
    let damaged = world.faults.victim.filter(is_running_voter)?;
    if world.start_up.is_none() || !victim::has_others(world, damaged, &metadata) {
        return None;
    }
    let mut others = links::shuffled_nodes(world, random);
    others.retain(|node| *node != damaged && is_running_voter(node));
    match world.faults.damaged_voter {
        Stage::Unused => {
            let outdated = *others.first()?;
            world.faults.damaged_voter = Stage::Outdated(outdated);
            world.crash(outdated);
            world.push(world.now().after_ms(DOWN_MS), Event::Start(outdated));
            Blow::once(format!("n{outdated} is killed"))
        }
        Stage::Outdated(outdated) if !world.machines[outdated].is_running() => {
            let held = world.replicas.log_named(outdated, &metadata)?.end;
            let logs = world.machines[damaged].disk.logs_at_rest();
            let log = logs.iter().find(|log| log.name == metadata)?;
            if log.vouched <= held || victim::must_spare_recent_writes(world, damaged, log) {
                return None;
            }
            world.faults.damaged_voter = Stage::Done;
            let down_ms = random.between(1_500, 4_000);
            for node in others {
                world.crash(node);
                world.push(world.now().after_ms(down_ms), Event::Start(node));
            }
            world.crash(damaged);
            let harm = *random.pick(&[Harm::Rot, Harm::Shorter]);
            let harmed = victim::harm_log(world, random, damaged, harm, |name| *name == metadata);
            for node in [damaged, outdated] {
                world.push(world.now().after_ms(random.scaled(1, 100)), Event::Start(node));
            }
            let harmed = harmed.unwrap_or_else(|| "no file".to_owned());
            Blow::once(format!(
                "n{damaged}, {harmed}; n{damaged} and n{outdated} start {down_ms} ms before the other voters"
            ))
        }
        Stage::Outdated(_) | Stage::Done => None,
    }
}
