//! A node crashes or loses power inside a short window that random times rarely hit.
//!
//! An injection only chooses the window. The next node that enters it is hit.

use klamm_core::event::Event as Observation;

use super::{Blow, FaultKind, Mix};
use crate::failover::End;
use crate::network::NodeId;
use crate::random::Stream;
use crate::world::{Event, World};

pub(super) const KIND: FaultKind = FaultKind {
    name: "aimed-crash",
    letter: 'C',
    mix: Mix::Promise,
    machines: 1,
    chance: 400_000,
    gap_ms: (500, 5_000),
    strike,
    ease: |world| world.faults.aims.clear(),
};

/// From before the next disk operation until after a few round trips.
const DELAY_NANOS: (u64, u64) = (1_000, 20_000_000);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Window {
    Election,
    Truncation,
    Recovery,
    Roll,
    Deletion,
    Compaction,
    Snapshot,
    Membership,
}

const WINDOWS: [(Window, &str); 8] = [
    (Window::Election, "is elected"),
    (Window::Truncation, "truncates a log"),
    (Window::Recovery, "recovers a log"),
    (Window::Roll, "rolls a segment"),
    (Window::Deletion, "deletes segments"),
    (Window::Compaction, "replaces compacted segments"),
    (Window::Snapshot, "writes a metadata snapshot"),
    (Window::Membership, "expands an ISR, moves a replica or changes the voters"),
];

/// A fault that waits for its window.
#[derive(Clone, Copy, Debug)]
pub(super) struct Aim {
    window: Window,
    end: End,
    delay_nanos: u64,
}

fn strike(world: &mut World, random: &mut Stream) -> Option<Blow> {
    let (window, action) = *random.pick(&WINDOWS);
    let (end, effect) = *random.pick(&[(End::Killed, "crashes"), (End::PowerLost, "loses power")]);
    let delay_nanos = random.scaled(DELAY_NANOS.0, DELAY_NANOS.1);
    if world.faults.aims.iter().any(|aim| aim.window == window) {
        return None;
    }

    world.faults.aims.push(Aim { window, end, delay_nanos });
    Blow::once(format!("the next node that {action} {effect} after {} us", delay_nanos / 1_000))
}

pub(crate) fn on_observation(world: &mut World, node: NodeId, observation: &Observation) {
    let window = match observation {
        Observation::LeaderElected { .. } => Window::Election,
        Observation::LogTruncated { .. } | Observation::ReplicaBeginsAnew { .. } => Window::Truncation,
        Observation::TornTail { .. } | Observation::SyncedRecordsLost { .. } => Window::Recovery,
        Observation::SegmentRolled { .. } => Window::Roll,
        Observation::LogStartMoved { .. } => Window::Deletion,
        Observation::MetadataSnapshot { .. } => Window::Snapshot,
        Observation::JoinedIsr { .. }
        | Observation::ReplicaMoved { .. }
        | Observation::QuorumVoters { .. } => Window::Membership,
        _ => return,
    };
    enter(world, node, window);
}

/// A node reports a compaction only at its end, so its window is found between the steps of the disk.
pub(crate) fn on_disk_step(world: &mut World, node: NodeId) {
    let mut logs = world.replicas.partitions().iter().filter_map(|truth| truth.log(node));
    if world.faults.aims.iter().any(|aim| aim.window == Window::Compaction) && logs.any(|log| log.is_replaced)
    {
        enter(world, node, Window::Compaction);
    }
}

fn enter(world: &mut World, node: NodeId, window: Window) {
    let Some(index) = world.faults.aims.iter().position(|aim| aim.window == window) else { return };
    let aim = world.faults.aims.swap_remove(index);
    world.push(world.now().after_nanos(aim.delay_nanos), Event::Restart(node, aim.end));
}

#[cfg(test)]
mod tests {
    use crate::coverage::Point;
    use crate::faults::{TABLE, Wanted};
    use crate::run::{Options, run};
    use crate::swarm::Size;

    #[test]
    fn nodes_crash_without_any_other_fault() {
        let without =
            TABLE.iter().map(|kind| kind.name.to_owned()).filter(|name| name != super::KIND.name).collect();
        let wanted = vec![Wanted::parse("aimed-crash every 100ms").unwrap()];
        let outcome = run(1, &Options { size: Size::Many, without, wanted, ..Options::default() });
        assert_eq!(outcome.failure, None);
        assert!(outcome.coverage.count(Point::Crash) > 0);
    }
}
