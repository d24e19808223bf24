//! The end of a run in which a fault may have damaged every copy of some data.
//!
//! The cluster need not recover. If it does, the final audit checks everything that the damage has not touched. In any case, the
//! records that it serves must be correct, and no node may panic.

use super::phases::{self, add_auditor, go, has_too_many_events};
use crate::checkers::{Check, Violation};
use crate::swarm::Plan;
use crate::waivers::{DAMAGED_DISK, Scope, Subject};
use crate::world::World;

/// How long each step of the recovery may take. A longer wait would usually end in a dismissed violation too.
const PATIENCE_MS: u64 = 8_000;

/// The progress of the cluster depends on all of its nodes.
fn cluster(world: &World) -> Subject {
    (0..world.machines.len())
        .map(Scope::node)
        .fold(Subject::default(), Subject::and)
        .waivable_by(&DAMAGED_DISK)
}

/// Whether a node has damaged files.
pub(super) fn may_prevent_progress(world: &World) -> bool {
    world.ledger.waiver_for(Check::Live, world.now(), &cluster(world)).is_some()
}

/// Heals the cluster, and audits as much as it serves.
pub(super) fn finish(world: &mut World, plan: &Plan) -> Result<(), Violation> {
    if world.ledger.is_damaged(Scope::metadata()) {
        // Everything that the audit compares depends on the metadata.
        world.heal();
        go(world, world.now().after_ms(5_000))?;
    } else {
        // Two passes of the scrubber: only one that begins after the last damage is judged.
        let intervals = plan.machines.iter().map(|machine| machine.config.scrub_interval_ms.unsigned_abs());
        go(world, world.now().after_ms(2 * intervals.max().unwrap_or(0)))?;
        world.patience_ms = world.patience_ms.min(PATIENCE_MS);
        let Err(violation) = phases::finish(world, plan.luck, &plan.brokers(), |_| Ok(())) else {
            return Ok(());
        };
        // What nodes and clients have raised stands, and so does a run without an end.
        go(world, world.now())?;
        world.ledger.unless_waived(violation, &cluster(world)).map_or(Ok(()), Err)?;
    }
    if world.machines.iter().any(|machine| machine.is_ready()) {
        let auditor = add_auditor(world, (plan.luck, 0), &plan.brokers());
        let end = world.now().after_ms(20_000);
        world.run_until(end, |world| {
            has_too_many_events(world) || world.clients().nth(auditor).is_some_and(|client| client.is_done())
        });
    }
    world.violation().cloned().map_or(Ok(()), Err)
}
