//! The journal of a simulated process, between its node and its disk. It is the state machine that production runs.

use std::collections::VecDeque;

use klamm_core::disk::DiskOp;
use klamm_core::journal::{Action, Journal, JournalConfig};

use super::{Completion, Disk, Due, StepToken};
use crate::clock::Time;
use crate::random::Stream;

/// The slot of a token that stands for a completion which the journal has made.
const COMPLETION: u32 = u32::MAX;

/// The journal of the processes of one machine.
#[derive(Clone, Debug)]
pub(super) struct Journaled {
    config: JournalConfig,
    seeds: Stream,
    /// From the first operation of a process until it dies.
    journal: Option<Journal>,
    /// In order. Each has a token in the world's queue.
    completions: VecDeque<Completion>,
}

impl Journaled {
    pub(super) fn backlog(&self) -> usize {
        self.completions.len() + self.journal.as_ref().map_or(0, Journal::backlog)
    }

    pub(super) fn crash(&mut self) {
        self.journal = None;
        self.completions.clear();
    }
}

impl Disk {
    /// Gives the machine's next processes a journal.
    pub(crate) fn use_journal(&mut self, config: JournalConfig, seeds: Stream) {
        assert_eq!(self.backlog(), 0, "a journal is configured while nothing runs");
        self.journaled =
            Some(Box::new(Journaled { config, seeds, journal: None, completions: VecDeque::new() }));
    }

    /// Takes an operation.
    pub fn submit(&mut self, now: Time, op: DiskOp, due: &mut Due) {
        let Some(journaled) = &mut self.journaled else { return self.submit_to_device(now, op, due) };
        let (Journaled { config, seeds, journal, .. }, mut actions) = (&mut **journaled, Vec::new());
        let open = || Journal::open(*config, self.tree.dir_count(), seeds.bits(), &mut actions);
        let journal = journal.get_or_insert_with(open);
        journal.submit(op, &mut actions);
        journal.flush(&mut actions);
        let completions = self.perform_actions(now, actions, due);
        self.announce(now, completions, due);
    }

    /// A step's time is over: it has its effect. Returns the answer if that was the operation's last.
    pub fn finish_step(&mut self, now: Time, token: StepToken, due: &mut Due) -> Option<Completion> {
        if token.slot == COMPLETION {
            return self.journaled.as_mut().filter(|_| token.life == self.life)?.completions.pop_front();
        }
        let (op, result) = self.finish_device_step(now, token, due)?;
        let Some(journaled) = &mut self.journaled else { return Some((op, result)) };
        let (journal, mut actions) =
            (journaled.journal.as_mut().expect("it has submitted the operation"), Vec::new());
        journal.complete(op, result, &mut actions);
        journal.flush(&mut actions);
        // This call delivers one completion itself.
        let others = self.perform_actions(now, actions, due).checked_sub(1)?;
        self.announce(now, others, due);
        self.journaled.as_mut()?.completions.pop_front()
    }

    /// Returns how many completions were queued.
    fn perform_actions(&mut self, now: Time, actions: Vec<Action>, due: &mut Due) -> usize {
        let mut count = 0;
        for action in actions {
            match action {
                Action::Submit(op) => self.submit_to_device(now, op, due),
                Action::Complete(op, result) => {
                    self.journaled
                        .as_mut()
                        .expect("the action is its own")
                        .completions
                        .push_back((op, result));
                    count += 1;
                }
                Action::Replayed(replayed) => self.replayed_bytes += replayed.bytes,
                other => unreachable!("the journal asks for {other:?}"),
            }
        }
        count
    }

    fn announce(&self, now: Time, completions: usize, due: &mut Due) {
        due.extend(std::iter::repeat_n((now, StepToken { slot: COMPLETION, life: self.life }), completions));
    }

    /// The bytes that journals have written back into segments since the last call.
    pub(crate) fn take_replayed_bytes(&mut self) -> u64 {
        std::mem::take(&mut self.replayed_bytes)
    }
}
