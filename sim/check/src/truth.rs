//! What has happened in a world, as far as its properties ask for it.
//!
//! A node is believed in what it observes, and its disk in what a log holds.

use klamm_core::event::Event;
use klamm_core::sorted::SortedMap;
use klamm_core::types::{LeaderEpoch, Offset, TopicPartition};
use klamm_sim::checkers::Check;

use crate::machine::{Entry, Machine};

/// What must never be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Rule {
    /// An epoch has one leader, in one of its lives.
    OneLeader,
    /// What is committed is committed for everybody, and every later leader has it.
    Committed,
    /// What a client was told to be written is there.
    Acknowledged,
    /// A producer's batches are in the log once, and in its order.
    Sequence,
    /// No two members of a group own a partition.
    OneOwner,
    /// Nothing is shown that nobody has committed.
    AbortedRead,
    /// Of a transaction everything is shown, or nothing.
    Atomicity,
    /// What was begun is ended in every partition.
    Ends,
    /// An offset that is told as stable is not overtaken by a transaction that was open by then.
    StableOffset,
    /// The offset of a group does not go back, and is moved by whoever owns the partition.
    GroupOffset,
    /// Who is in the ISR has everything that is committed, and is not fenced.
    InSync,
    /// No node ends because of a mistake of its own.
    Assertions,
}

impl Rule {
    pub(crate) const COUNT: usize = 12;

    /// The check of the simulator that notices the same.
    pub(crate) fn check(self) -> Check {
        match self {
            Self::OneLeader => Check::Ldr,
            Self::Committed => Check::Meta,
            Self::Acknowledged | Self::InSync => Check::Ack,
            Self::Sequence => Check::Dup,
            Self::OneOwner | Self::StableOffset | Self::GroupOffset => Check::Grp,
            Self::AbortedRead => Check::Abr,
            Self::Atomicity => Check::Ato,
            Self::Ends => Check::Live,
            Self::Assertions => Check::Crash,
        }
    }
}

/// A rule that was broken, and how.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Broken {
    pub(crate) rule: Rule,
    pub(crate) sentence: String,
}

/// The history of one log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Truth {
    /// Its directory.
    pub(crate) log: &'static str,
    /// By epoch: the machine, and in which of its lives.
    pub(crate) leaders: SortedMap<LeaderEpoch, (u8, u8)>,
    /// What somebody has called committed.
    pub(crate) committed: Vec<Entry>,
    /// Whether a log was ever cut.
    pub(crate) has_cut: bool,
    /// Whether a transaction has taken too long.
    pub(crate) has_timed_out: bool,
    pub(crate) broken: Option<Broken>,
}

impl Truth {
    /// Of a log of which nothing is known yet.
    pub(crate) fn of(log: &'static str) -> Self {
        let (leaders, committed) = (SortedMap::new(), Vec::new());
        Self { log, leaders, committed, has_cut: false, has_timed_out: false, broken: None }
    }

    pub(crate) fn is_broken(&self) -> bool {
        self.broken.is_some()
    }

    pub(crate) fn committed_end(&self) -> Offset {
        self.committed.last().map_or(0, |entry| entry.end_offset)
    }

    /// Whether this machine was elected last.
    pub(crate) fn leads(&self, index: u8) -> bool {
        self.leaders.last_key_value().is_some_and(|(_, (leader, _))| *leader == index)
    }

    pub(crate) fn on_panic(&mut self, machine: u8, message: &str) {
        self.blame(Rule::Assertions, format!("n{} fails: {message}", machine + 1));
    }

    pub(crate) fn on_event(&mut self, index: u8, machine: &Machine, event: &Event) {
        match event {
            Event::LeaderElected { partition, leader_epoch, .. } if self.is_of(partition) => {
                self.on_elected(index, machine, *leader_epoch);
            }
            Event::HighWatermark { partition, offset } if self.is_of(partition) => {
                self.on_committed(index, machine, *offset);
            }
            Event::LogTruncated { .. } => self.has_cut = true,
            Event::TransactionTimedOut { .. } => self.has_timed_out = true,
            _ => {}
        }
    }

    pub(crate) fn is_of(&self, partition: &TopicPartition) -> bool {
        partition.to_string() == self.log
    }

    fn on_elected(&mut self, index: u8, machine: &Machine, epoch: LeaderEpoch) {
        let leader = (index, machine.life);
        let first = *self.leaders.entry(epoch).or_insert(leader);
        if first != leader {
            let again = if first.0 == index { " again, after a restart" } else { "" };
            let sentence =
                format!("epoch {epoch} is led by n{} and then by n{}{again}", first.0 + 1, index + 1);
            return self.blame(Rule::OneLeader, sentence);
        }
        let log = machine.log(self.log);
        if let Some(lost) = self.committed.iter().find(|entry| !log.contains(entry)) {
            let sentence = format!(
                "n{} is the leader of epoch {epoch} but lacks the committed offset {} of epoch {}",
                index + 1,
                lost.base_offset,
                lost.leader_epoch
            );
            self.blame(Rule::Committed, sentence);
        }
    }

    fn on_committed(&mut self, index: u8, machine: &Machine, end: Offset) {
        let log = machine.log(self.log);
        for entry in log.iter().filter(|entry| entry.end_offset <= end) {
            if entry.base_offset >= self.committed_end() {
                self.committed.push(*entry);
            } else if !self.committed.contains(entry) {
                let sentence = format!(
                    "the record of n{} at offset {} differs from the committed one; it has epoch {}",
                    index + 1,
                    entry.base_offset,
                    entry.leader_epoch
                );
                return self.blame(Rule::Committed, sentence);
            }
        }
    }

    pub(crate) fn blame(&mut self, rule: Rule, sentence: String) {
        self.broken.get_or_insert(Broken { rule, sentence });
    }
}

/// The directory of the metadata log.
pub(crate) const METADATA_LOG: &str = "__cluster_metadata-0";
