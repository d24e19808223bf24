//! What a script does to machines, disks and links.

use super::stage::Stage;
use super::story::{Fault, Harm, Nodes, Step};
use crate::checkers::Violation;
use crate::clock::Time;
use crate::faults::TABLE;
use crate::network::{Links, NodeId, Trouble};
use crate::random::{MILLION, Stream};
use crate::world::{PacketRule, World};

/// Causes of trouble behind those of random runs.
const FIRST_CAUSE: usize = TABLE.len() + 1;
/// The number of the first trouble's random stream. It is fixed, so that a new kind of fault changes no scenario's run.
const FIRST_STREAM: u64 = 55;

impl Stage<'_> {
    pub(super) fn strike(&mut self, world: &mut World, step: &Step, fault: &Fault) -> Result<(), Violation> {
        let each = |stage: &Self, world: &mut World, nodes: &[Nodes], act: &dyn Fn(&mut World, NodeId)| {
            for node in stage.some_nodes(world, step, nodes)? {
                act(world, node);
            }
            Ok(())
        };
        match fault {
            Fault::Kill(nodes) => each(self, world, nodes, &|world, node| {
                world.crash(node);
                world.machines[node].held_down = true;
            }),
            Fault::PowerOff { nodes, at_worst } => each(self, world, nodes, &|world, node| {
                world.machines[node].disk.keeps_synced_only = *at_worst;
                world.lose_power(node);
                world.machines[node].held_down = true;
            }),
            Fault::Start(nodes) => each(self, world, nodes, &|world, node| {
                world.machines[node].held_down = false;
                world.start(node);
            }),
            Fault::Stop(nodes) => each(self, world, nodes, &|world, node| {
                world.shut_down(node);
                world.machines[node].held_down = true;
            }),
            Fault::Pause(nodes) => each(self, world, nodes, &|world, node| world.pause(node, Time(u64::MAX))),
            Fault::Resume(nodes) => each(self, world, nodes, &World::wake_up),
            Fault::SlowDisk(nodes, times) => each(self, world, nodes, &|world, node| {
                world.machines[node].disk.faults.slowdown = (*times).max(1);
            }),
            Fault::FailWrites(nodes) => each(self, world, nodes, &|world, node| {
                world.machines[node].disk.faults.write_error = MILLION;
            }),
            Fault::FailSyncs(nodes) => each(self, world, nodes, &|world, node| {
                world.machines[node].disk.faults.sync_error = MILLION;
            }),
            Fault::SoundDisk(nodes) => each(self, world, nodes, &|world, node| {
                world.machines[node].disk.faults = crate::disk::DiskFaults::default();
            }),
            Fault::Rot(partition, nodes) => {
                for node in self.some_nodes(world, step, nodes)? {
                    if !world.machines[node].disk.rot_in(partition) {
                        return Err(self.broken(
                            world,
                            step,
                            "the disk has no data of this partition to corrupt",
                        ));
                    }
                }
                Ok(())
            }
            Fault::Links { harm, from, to, both, only, name } => {
                let (from, to) = (self.hosts(world, from), self.hosts(world, to));
                let links = if *both { Links::between(&from, &to) } else { Links::one_way(&from, &to) };
                let links = only.map_or_else(|| links.clone(), |kind| links.clone().only(kind));
                if links.is_empty() {
                    return Err(self.broken(world, step, "no network link matches at this time"));
                }
                let trouble = match harm {
                    Harm::Cut => Trouble::Cut,
                    Harm::Stall => Trouble::Stall,
                    Harm::Refuse => Trouble::Refuse,
                    Harm::Delay(times) => Trouble::Delay(*times),
                };
                let cause = FIRST_CAUSE + self.harms.len();
                self.harms.push(name.clone());
                let random =
                    &mut Stream::numbered(self.seed, "harm", FIRST_STREAM + self.harms.len() as u64 - 1);
                let change = world.network.trouble(world.now(), cause, links, trouble, random);
                world.on_links_changed(change, random);
                Ok(())
            }
            Fault::Heal(name) => {
                self.heal(world, name.as_deref());
                Ok(())
            }
            Fault::Packet { loses, is_answer, api, from, to, times } => {
                let (from, to) = (self.hosts(world, from), self.hosts(world, to));
                let rule =
                    PacketRule { api: *api, is_answer: *is_answer, from, to, loses: *loses, left: *times };
                world.listen().rules.push(rule);
                Ok(())
            }
            Fault::Release => {
                world.release();
                Ok(())
            }
        }
    }

    /// Links are whole again: those of a trouble of this name, or all.
    fn heal(&self, world: &mut World, name: Option<&str>) {
        let meant = |(_, given): &(usize, &Option<String>)| name.is_none() || given.as_deref() == name;
        for (number, _) in self.harms.iter().enumerate().filter(meant) {
            let change = world.network.relieve(world.now(), FIRST_CAUSE + number);
            change.arrivals.into_iter().for_each(|arrival| world.push_arrival(arrival));
        }
    }

    /// Takes back whatever the script has done and not taken back itself.
    pub(super) fn clear(&mut self, world: &mut World) {
        self.rules.clear();
        world.release();
        self.heal(world, None);
        for node in 0..world.machines.len() {
            world.machines[node].disk.faults = crate::disk::DiskFaults::default();
            if world.machines[node].paused_until.is_some() {
                world.wake_up(node);
            }
        }
    }
}
