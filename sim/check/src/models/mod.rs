//! The models, one file each. To add one: the file, and its row here.

mod classic;
mod group;
mod isr;
mod producer;
mod quorum;
mod replication;
mod transaction;

use klamm_core::flaw::Flaw;
use stateright::Model as _;

use crate::model::Model;

/// A model by name.
pub struct Subject {
    /// What people call it.
    pub name: &'static str,
    /// What it is about, in a sentence.
    pub about: &'static str,
    /// What it cannot see, beside what no model can.
    pub beyond: &'static str,
    /// Its paths do not end, and are followed so far unless it is asked for otherwise.
    pub bound: Option<usize>,
    /// Paths of so many steps reach everything that has to be possible.
    pub depth: usize,
    /// The deliberate mistakes that it finds.
    pub finds: &'static [Flaw],
    /// Makes it, with a deliberate mistake in its nodes or without.
    pub model: fn(Option<Flaw>) -> Model,
}

impl Subject {
    /// The names of its invariants, and of the states that it must reach.
    pub fn properties(&self) -> Vec<&'static str> {
        (self.model)(None).properties().iter().map(|property| property.name).collect()
    }
}

const ALL: &[Subject] = &[
    quorum::SUBJECT,
    replication::SUBJECT,
    producer::SUBJECT,
    transaction::SUBJECT,
    transaction::OLD,
    transaction::PIPELINE,
    group::SUBJECT,
    classic::SUBJECT,
    isr::SUBJECT,
];

/// All of them.
pub fn all() -> &'static [Subject] {
    ALL
}

/// The model of that name.
pub fn find(name: &str) -> Option<&'static Subject> {
    ALL.iter().find(|subject| subject.name == name)
}
