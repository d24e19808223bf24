//! The disk of one of several copies goes back to an older image, as when a machine is restored from a backup.
//!
//! One of an earlier life: what a broker has synced since it was let in cannot be told from what it never had, when its whole disk
//! says that it never had it.

use super::{Blow, FaultKind, nothing_to_ease, victim};
use crate::coverage::Point;
use crate::random::Stream;
use crate::world::World;

pub(super) const KIND: FaultKind = victim::kind("restored-disk", 'W', 500_000, strike, nothing_to_ease);

/// The first strike keeps an image, later ones put it back.
fn strike(world: &mut World, random: &mut Stream) -> Option<Blow> {
    let node = victim::mere_broker(world)?;
    let process = world.machines[node].process.as_ref().filter(|process| process.ready)?;
    let epoch = process.broker_epoch?;
    match world.faults.backup.take() {
        None => {
            world.faults.backup = Some((epoch, world.machines[node].disk.image()));
            Blow::once(format!("the disk of n{node} is backed up"))
        }
        Some((before, image)) if before < epoch => {
            world.lose_power(node);
            world.machines[node].disk.roll_back(&image);
            world.replicas.on_disk_lost(node);
            world.hit(Point::CopyDamaged);
            victim::start_later(world, random, node);
            Blow::once(format!("the disk of n{node} is restored from an old backup"))
        }
        same_life => {
            world.faults.backup = same_life;
            None
        }
    }
}
