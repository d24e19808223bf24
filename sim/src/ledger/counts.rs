//! Record counts of a run: sent, acknowledged, and lost. Every verdict shows them.

use core::fmt;

use klamm_core::types::{Offset, TopicPartition};
use serde_json::Value;

use super::{Excuse, Fate, Ledger, PartitionId, Sent};
use crate::checkers::record_id;
use crate::clients::auditor::Audit;
use crate::clock::Time;
use crate::coverage::Point;
use crate::replicas::Replicas;
use crate::waivers::Scope;

/// What happened to the records of a run, or of a campaign.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RecordCounts {
    /// Records that producers sent.
    pub sent: u64,
    /// Records that were acknowledged, including those that were lost later. A lost record that a consumer had read counts too.
    pub acknowledged: u64,
    /// Acknowledged records that were lost before the power loss of the final audit.
    pub lost: u64,
    /// The part of `lost` that the contract allows.
    pub lost_allowed: u64,
    /// Acknowledged records that were lost in the power loss of the final audit. They are not part of `lost`.
    pub lost_in_audit: u64,
    /// The part of `lost_in_audit` that the contract allows.
    pub lost_in_audit_allowed: u64,
    /// Runs in which a fault damaged the only copy, or every copy. Later losses of the damaged data are allowed, and are not counted.
    pub uncounted_runs: u64,
}

impl RecordCounts {
    fn fields(&mut self) -> [(&'static str, &mut u64); 7] {
        [
            ("sent", &mut self.sent),
            ("acknowledged", &mut self.acknowledged),
            ("lost", &mut self.lost),
            ("lost_allowed", &mut self.lost_allowed),
            ("lost_in_audit", &mut self.lost_in_audit),
            ("lost_in_audit_allowed", &mut self.lost_in_audit_allowed),
            ("uncounted_runs", &mut self.uncounted_runs),
        ]
    }

    /// Adds the counts of another run.
    pub fn merge(&mut self, mut other: Self) {
        self.fields().into_iter().zip(other.fields()).for_each(|((_, count), (_, more))| *count += *more);
    }

    /// Whether records were lost, or may have been.
    pub fn has_loss(&self) -> bool {
        self.lost + self.lost_in_audit + self.uncounted_runs > 0
    }

    /// Lost records that the contract does not allow.
    pub fn lost_in_violation(&self) -> u64 {
        (self.lost + self.lost_in_audit).saturating_sub(self.lost_allowed + self.lost_in_audit_allowed)
    }

    /// The counts as a JSON object.
    pub fn json(mut self) -> Value {
        Value::Object(
            self.fields().into_iter().map(|(name, count)| (name.to_owned(), (*count).into())).collect(),
        )
    }

    /// Reads what [`Self::json`] wrote.
    pub(crate) fn from_json(value: &Value) -> Option<Self> {
        let mut counts = Self::default();
        for (name, count) in counts.fields() {
            *count = value[name].as_u64()?;
        }
        Some(counts)
    }
}

impl fmt::Display for RecordCounts {
    /// As in `4 records sent, 4 acknowledged, 2 lost (allowed by the settings)`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verdict = |lost: u64, allowed: u64| match (lost, allowed) {
            (0, _) => String::new(),
            (_, 0) => " (not allowed)".to_owned(),
            _ if lost == allowed => " (allowed by the settings)".to_owned(),
            _ => format!(" ({allowed} of them allowed by the settings)"),
        };
        let Self { sent, acknowledged, lost, lost_in_audit, .. } = *self;
        let records = if sent == 1 { "record" } else { "records" };
        write!(f, "{sent} {records} sent, {acknowledged} acknowledged, {lost} lost")?;
        f.write_str(&verdict(lost, self.lost_allowed))?;
        if lost_in_audit > 0 {
            let verdict = verdict(lost_in_audit, self.lost_in_audit_allowed);
            write!(f, ", and {lost_in_audit} lost in the power loss of the final audit{verdict}")?;
        }
        match self.uncounted_runs {
            0 => Ok(()),
            1 => write!(f, "; losses after damage to every copy are not counted (1 run)"),
            runs => write!(f, "; losses after damage to every copy are not counted ({runs} runs)"),
        }
    }
}

/// Acknowledged records of one partition that were found lost at the same moment.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LostRecords {
    /// When the loss was found.
    pub time: Time,
    /// Their partition.
    pub partition: TopicPartition,
    /// The lowest of their offsets.
    pub offset: Offset,
    /// How many.
    pub count: u64,
    /// Why the contract allows the loss; `None` if it does not.
    pub excuse: Option<Excuse>,
    /// Whether the loss was found after the power loss of the final audit.
    pub is_in_audit: bool,
}

impl Ledger {
    /// Notes a lost record for reports. No check depends on it.
    pub(super) fn note_lost(&mut self, partition: PartitionId, offset: Offset, excuse: Option<Excuse>) {
        let (time, partition) = (self.expiry.now, &self.partitions[partition].name);
        match self.lost_records.last_mut() {
            Some(last) if (last.time, &last.partition, last.excuse) == (time, partition, excuse) => {
                last.offset = last.offset.min(offset);
                last.count += 1;
            }
            _ => self.lost_records.push(LostRecords {
                time,
                partition: partition.clone(),
                offset,
                count: 1,
                excuse,
                is_in_audit: self.tally_before.is_some(),
            }),
        }
    }

    /// After an audit with a violation: notes the acknowledged records that it did not find.
    pub(crate) fn note_missing(&mut self, audit: &Audit) {
        let mut missing = Vec::new();
        for (partition, facts) in self.partitions.iter().enumerate() {
            let log = audit.logs.get(&partition);
            for (offset, promise) in facts.acknowledged.range(log.map_or(0, |log| log.start)..) {
                let found = log.and_then(|log| log.at(*offset));
                if found.map_or(!facts.is_compacted, |id| id != promise.id) {
                    missing.push((partition, *offset));
                }
            }
        }
        self.missing = missing.into_iter().collect();
    }

    /// At the end of a run with a violation: notes the acknowledged records that are gone although the contract protects them.
    pub(crate) fn note_unexcused(&mut self, replicas: &Replicas) {
        // The offsets that the current leader of each partition holds.
        let mut held = vec![None; self.partitions.len()];
        for truth in replicas.partitions() {
            let log = truth.leader().and_then(|(_, node, _)| truth.log(node));
            if let (Some(partition), Some(log)) = (truth.workload, log.filter(|log| log.leads.is_some())) {
                held[partition] = Some((log.start, log.end));
            }
        }
        let mut gone = Vec::new();
        for (producer, facts) in self.producers.iter().enumerate() {
            for (number, Sent { partition, fate, .. }) in facts.sent.iter().enumerate() {
                let Fate::Acknowledged(offset) = *fate else { continue };
                let facts = &self.partitions[*partition];
                let stands = facts.acknowledged.get(&offset).map(|promise| promise.id);
                let may_be_deleted = facts.may_expire || offset < facts.delete_asked;
                let is_outside = |(start, end)| offset >= end || (offset < start && !may_be_deleted);
                if stands != Some(record_id(producer, number))
                    || held[*partition].is_some_and(is_outside)
                    || self.missing.contains(&(*partition, offset))
                {
                    gone.push((*partition, offset));
                }
            }
        }
        gone.retain(|(partition, _)| !self.is_damaged(Scope::partition(&self.partitions[*partition].name)));
        gone.sort_unstable();
        gone.into_iter().for_each(|(partition, offset)| self.note_lost(partition, offset, None));
    }

    /// The counts of the run. `standing` is the number of acknowledged records that no allowed loss has taken.
    pub(crate) fn counts(&self, (standing, sent): (u64, u64)) -> RecordCounts {
        let lost_allowed = self.tally_before.unwrap_or(self.tally).total();
        let lost_in_audit_allowed = self.tally.total() - lost_allowed;
        let unexcused = |is_in_audit: bool| -> u64 {
            let is_meant = |lost: &&LostRecords| lost.excuse.is_none() && lost.is_in_audit == is_in_audit;
            self.lost_records.iter().filter(is_meant).map(|lost| lost.count).sum()
        };
        RecordCounts {
            sent,
            acknowledged: standing + self.tally.total(),
            lost: lost_allowed + unexcused(false),
            lost_allowed,
            lost_in_audit: lost_in_audit_allowed + unexcused(true),
            lost_in_audit_allowed,
            uncounted_runs: u64::from(self.coverage.count(Point::Damage) > 0),
        }
    }
}
