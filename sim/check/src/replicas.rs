//! One partition on several brokers: who is in sync, as the controller has recorded it, and what they have to hold.
//!
//! The brokers are the first machines of a world, their controller is the last one.

use klamm_core::image::{MetadataImage, PartitionState};
use klamm_core::types::BrokerId;

use crate::machine::{Entry, Machine};
use crate::step::Step;
use crate::truth::Rule;
use crate::world::{Mishap, World};
use crate::writer::{LOG, TOPIC};

/// The partition, and the client that writes to it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Replicas {
    /// How many records are still to be written.
    pub(crate) writes: u8,
    isr: Vec<BrokerId>,
    leader: Option<BrokerId>,
    /// Whether somebody has left the ISR who lives: the leader wanted it so.
    pub(crate) has_shrunk: bool,
    /// Whether somebody has joined it.
    pub(crate) has_grown: bool,
    /// Whether another broker leads than before.
    pub(crate) has_moved: bool,
}

impl Replicas {
    /// The partition as its controller has it now.
    pub(crate) fn new(world: &World, writes: u8) -> Self {
        let state = state(world.controller().node.image()).expect("the topic was made");
        let (isr, leader) = (state.isr.clone(), state.leader);
        Self { writes, isr, leader, has_shrunk: false, has_grown: false, has_moved: false }
    }

    /// What can happen to the brokers.
    pub(crate) fn steps(&self, world: &World, steps: &mut Vec<Step>) {
        let image = world.controller().node.image();
        for index in world.brokers() {
            let id = id(index);
            // Who leads by what it has heard; it may be wrong.
            let led = state(world.machines[usize::from(index)].node.image())
                .filter(|state| state.leader == Some(id));
            if led.is_some() && self.writes > 0 {
                steps.push(Step::Write(index));
            }
            if led.is_some_and(|state| state.isr.len() > 1) && world.budget.waits > 0 {
                steps.push(Step::Lag(index));
            }
            if !image.is_active(id) {
                steps.push(Step::Return(index));
            } else if world.may(Mishap::Silence) {
                steps.push(Step::Silence(index));
            }
            // Nothing is promised if all who hold a record lose their disks.
            if !self.isr.is_empty() && !self.isr.contains(&id) && world.may(Mishap::NewDisk) {
                steps.push(Step::NewDisk(index));
            }
        }
    }

    /// Holds what the controller has recorded against the logs and against what is committed.
    ///
    /// # Errors
    /// What is broken, and how.
    pub(crate) fn judge(&mut self, world: &World, committed: &[Entry]) -> Result<(), (Rule, String)> {
        let image = world.controller().node.image();
        let state = state(image).expect("nobody deletes the topic");
        let left = |isr: &[BrokerId], other: &[BrokerId]| {
            isr.iter().any(|id| !other.contains(id) && image.is_active(*id))
        };
        self.has_shrunk |= left(&self.isr, &state.isr);
        self.has_grown |= left(&state.isr, &self.isr);
        self.has_moved |= state.leader.is_some() && self.leader.is_some() && state.leader != self.leader;
        self.isr.clone_from(&state.isr);
        self.leader = state.leader.or(self.leader);
        for id in &state.isr {
            if !image.is_active(*id) {
                return Err((Rule::InSync, format!("n{id} is in the ISR and is fenced")));
            }
            let log = machine(world, *id).log(LOG);
            if let Some(lacking) = committed.iter().find(|entry| !log.contains(entry)) {
                let offset = lacking.base_offset;
                let sentence = format!("n{id} is in the ISR but lacks the committed offset {offset}");
                return Err((Rule::InSync, sentence));
            }
        }
        Ok(())
    }
}

fn id(index: u8) -> BrokerId {
    BrokerId::from(index) + 1
}

fn machine(world: &World, id: BrokerId) -> &Machine {
    &world.machines[usize::try_from(id - 1).expect("machines are counted from one")]
}

fn state(image: &MetadataImage) -> Option<&PartitionState> {
    image.topic(TOPIC)?.partitions.get(&0)
}
