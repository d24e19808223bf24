//! Lost records by name, with the setting that allows each loss.

use klamm_core::config::FlushPolicy;
use klamm_core::sorted::SortedSet;

use super::{Kind, Story, is_or_are, listed};
use crate::clients::record::RecordId;
use crate::ledger::{Excuse, Fate, PartitionFacts, Sent};
use crate::session::tape::{Content, Tape};
use crate::world::World;

/// An acknowledged record that is no longer in the leader's log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::session) struct LostRecord {
    /// The event at which the loss became certain.
    pub(in crate::session) event: u64,
    pub(in crate::session) name: String,
    pub(in crate::session) partition: String,
    /// The sentence that names the setting and the cause; `None` if no setting allows the loss.
    pub(in crate::session) allowed_by: Option<String>,
}

#[derive(Debug, Default)]
pub(super) struct Losses {
    pub(super) records: Vec<LostRecord>,
    known: SortedSet<RecordId>,
    /// The ledger's counts of lost records and of lossy elections at the last observation.
    counts: (u64, usize),
}

fn records(world: &World) -> impl Iterator<Item = (RecordId, &Sent)> {
    world.ledger.producers.iter().zip(0..).flat_map(|(facts, producer)| {
        facts.sent.iter().zip(0..).map(move |(sent, number)| (RecordId { producer, number }, sent))
    })
}

/// The setting that allows a loss, and the cause.
fn allowed_by(excuse: Excuse, facts: &PartitionFacts) -> String {
    let min_isr = facts.min_isr;
    match excuse {
        Excuse::Failover => "acks=1 allows this: the new leader had not replicated the data.".to_owned(),
        Excuse::Power if facts.policy == FlushPolicy::Written => format!(
            "klamm.flush.policy=written with min.insync.replicas={min_isr} allows this: \
             the power failed before the data was synced."
        ),
        Excuse::Power => "acks=1 allows this: the leader lost power before it synced the data.".to_owned(),
        Excuse::Disk => "acks=1 allows this: the leader's disk was replaced.".to_owned(),
        Excuse::Unclean if facts.wants_unclean => {
            "unclean.leader.election.enable=true allows this: a replica outside the ISR became leader."
                .to_owned()
        }
        Excuse::Unclean => format!(
            "min.insync.replicas={min_isr} allows this: no complete replica was left, so the election was unclean."
        ),
        Excuse::Damage => {
            format!("min.insync.replicas={min_isr} allows this: every required copy was damaged.")
        }
    }
}

/// Whether the partition has a leader whose log certainly lacks a record that the script has named.
fn is_missing(world: &World, tape: &Tape, id: RecordId, sent: &Sent) -> bool {
    let facts = &world.ledger.partitions[sent.partition];
    let truth = world.replicas.partitions().iter().rfind(|truth| truth.workload == Some(sent.partition));
    let log = truth.and_then(|truth| truth.log(truth.leader()?.1));
    // Retention and compaction remove records without losing them.
    let Some(log) = log.filter(|log| log.start == 0 && !facts.is_compacted && tape.has_label(id)) else {
        return false;
    };
    let mut contents = log.entries_from(0).filter_map(|entry| tape.content(entry.crc));
    !contents.any(|content| matches!(content, Content::Records(ids) if ids.contains(&id)))
}

/// The named records that were sent, never acknowledged, and are not in the leader's log.
pub(in crate::session) fn unacknowledged_missing(world: &World, tape: &Tape) -> Vec<RecordId> {
    let is_meant = |(id, sent): &(RecordId, &Sent)| {
        let is_transactional = world.ledger.partitions[sent.partition].is_transactional;
        sent.fate == Fate::Unknown && !is_transactional && is_missing(world, tape, *id, sent)
    };
    records(world).filter(is_meant).map(|(id, _)| id).collect()
}

impl Story {
    pub(super) fn watch_losses(&mut self, world: &World, tape: &Tape) {
        let ledger = &world.ledger;
        let counts = (ledger.tally.total(), ledger.losses.iter().count());
        if core::mem::replace(&mut self.losses.counts, counts) == counts || self.span.1.is_some() {
            return;
        }
        let known = self.losses.records.len();
        for (id, sent) in records(world).filter(|(_, sent)| sent.fate == Fate::Excused) {
            let facts = &ledger.partitions[sent.partition];
            let counted = ledger.lost_records.iter().rfind(|lost| lost.partition == facts.name);
            let Some(excuse) = counted.and_then(|lost| lost.excuse) else { continue };
            if self.losses.known.insert(id) {
                let (event, name, partition) = (self.now.0, tape.label(id), facts.name.to_string());
                let allowed_by = Some(allowed_by(excuse, facts));
                self.losses.records.push(LostRecord { event, name, partition, allowed_by });
            }
        }
        let names: Vec<String> = self.losses.records[known..].iter().map(|lost| lost.name.clone()).collect();
        if !names.is_empty() {
            let noun = if names.len() == 1 { "record" } else { "records" };
            let caption = format!("The acknowledged {noun} {} {} lost", listed(&names), is_or_are(&names));
            self.add(Kind::Loss, "", caption);
        }
    }

    /// After a violation: notes the acknowledged records that the leader lacks.
    pub(super) fn find_violating_losses(&mut self, world: &World, tape: &Tape) {
        for (id, sent) in records(world) {
            if matches!(sent.fate, Fate::Acknowledged(_)) && is_missing(world, tape, id, sent) {
                let partition = world.ledger.partitions[sent.partition].name.to_string();
                let lost =
                    LostRecord { event: self.now.0, name: tape.label(id), partition, allowed_by: None };
                self.losses.records.push(lost);
            }
        }
    }
}
