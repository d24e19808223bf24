//! MON: within one life of a node, log starts do not go back, and within an epoch high watermarks do not.

use klamm_core::event::Event;
use klamm_core::sorted::SortedMap;
use klamm_core::types::{Offset, TopicPartition};

use super::Check;
use crate::clock::Time;
use crate::ledger::Ledger;

/// What one life of a node has told about its marks.
#[derive(Clone, Debug, Default)]
pub struct Marks {
    high_watermarks: SortedMap<TopicPartition, Offset>,
    log_starts: SortedMap<TopicPartition, Offset>,
    /// Replicas that have lost synced records, and say so.
    damaged: SortedMap<TopicPartition, Offset>,
    /// Where logs ended that were loaded, of those not heard of since.
    loaded: SortedMap<TopicPartition, Offset>,
}

impl Marks {
    /// Watches an observation.
    pub fn observe(&mut self, ledger: &mut Ledger, now: Time, event: &Event) {
        let (marks, name, partition, offset) = match event {
            Event::HighWatermark { partition, offset } => {
                self.loaded.remove(partition);
                (&mut self.high_watermarks, "high watermark", partition, *offset)
            }
            Event::LogStartMoved { partition, log_start_offset, .. } => {
                (&mut self.log_starts, "log start", partition, *log_start_offset)
            }
            // A new leader may begin below what its predecessor has told (KIP-207).
            Event::LeaderElected { partition, .. } | Event::FollowerOf { partition, .. } => {
                self.high_watermarks.remove(partition);
                return;
            }
            // Everything goes, and the log begins where its leader's does.
            Event::LogTruncated { partition, to, .. } => {
                // A follower can truncate a diverging end before its repair truncates at the damage.
                let is_damaged = self.damaged.contains_key(partition);
                self.damaged.retain(|other, offset| other != partition || *offset < *to);
                if is_damaged || *to <= self.log_starts.get(partition).copied().unwrap_or(0) {
                    // Nothing is left, or what is left counts no more: this is another copy, which begins anew.
                    self.high_watermarks.remove(partition);
                }
                if let Some(start) = self.log_starts.get_mut(partition) {
                    *start = (*start).min(*to);
                }
                return;
            }
            // Nothing is left of a log that was cut: it had to begin where its leader's does, above its own start.
            Event::LogLoaded { partition, log_start_offset, log_end_offset } => {
                if log_start_offset == log_end_offset {
                    self.high_watermarks.remove(partition);
                }
                // A replica that was moved away and back is another log.
                if *log_end_offset == 0 {
                    self.log_starts.remove(partition);
                }
                self.loaded.insert(partition.clone(), *log_end_offset);
                return;
            }
            Event::SyncedRecordsLost { partition, log_end_offset, .. } => {
                let is_cut = self.loaded.get(partition) == Some(log_end_offset);
                self.damaged.insert(partition.clone(), if is_cut { Offset::MAX } else { *log_end_offset });
                // A log that moves to another directory is loaded within one life: what is found missing then is cut there and then.
                if is_cut && let Some(mark) = self.high_watermarks.get_mut(partition) {
                    *mark = (*mark).min(*log_end_offset);
                }
                return;
            }
            Event::TopicDeleted { topic } => {
                self.high_watermarks.retain(|partition, _| partition.topic != *topic);
                self.log_starts.retain(|partition, _| partition.topic != *topic);
                return;
            }
            _ => return,
        };
        let before = marks.insert(partition.clone(), offset);
        if let Some(before) = before.filter(|before| *before > offset) {
            let sentence = format!("the {name} decreased from {before} to {offset}");
            ledger.violate(Check::Mon, now, partition.to_string(), sentence);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a high watermark goes back only where records were found missing while the log was loaded, and no further than that.
    #[test]
    fn a_loss_lowers_the_mark_where_it_was_loaded() {
        let name = TopicPartition { topic: "t".into(), partition: 0 };
        let partition = || name.clone();
        let mark = |offset| Event::HighWatermark { partition: partition(), offset };
        let lost = || Event::SyncedRecordsLost { partition: partition(), log_end_offset: 7, synced_end: 10 };
        let loaded = || Event::LogLoaded { partition: partition(), log_start_offset: 0, log_end_offset: 7 };
        for (events, is_allowed) in [
            (vec![mark(10), loaded(), lost(), mark(8)], true),
            (vec![mark(10), loaded(), lost(), mark(6)], false),
            (vec![mark(10), loaded(), mark(8)], false),
            (vec![mark(10), lost(), mark(8)], false),
            (vec![loaded(), mark(10), lost(), mark(8)], false),
        ] {
            let (mut marks, mut ledger) = (Marks::default(), Ledger::default());
            events.iter().for_each(|event| marks.observe(&mut ledger, Time(1), event));
            assert_eq!(ledger.violations.is_empty(), is_allowed, "{events:?}");
        }
    }
}
