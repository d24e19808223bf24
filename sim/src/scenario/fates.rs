//! What has become of each record that a script names, for whoever reads the story.

use super::stage::Stage;
use crate::clients::auditor::Audit;
use crate::clients::record::RecordId;
use crate::ledger::{Fate, PartitionFacts, Sent};
use crate::world::World;

impl Stage<'_> {
    /// Tells it into the trace, in the order in which the records were sent. `audit` is what the last reader has found.
    pub(super) fn tell_fates(&self, world: &mut World, audit: &Audit) {
        let mut records: Vec<(&String, RecordId, Sent)> = self
            .labels
            .iter()
            .filter_map(|(label, id)| Some((label, *id, *world.ledger.find(*id)?)))
            .collect();
        records.sort_by_key(|(_, id, sent)| (sent.timestamp, *id));
        for (label, id, sent) in records {
            let facts = &world.ledger.partitions[sent.partition];
            let log = audit.logs.get(&sent.partition).map_or(&[][..], |log| &log.records);
            let offsets: Vec<i64> =
                log.iter().filter(|(_, found)| *found == id).map(|(offset, _)| *offset).collect();
            let fate = if facts.is_transactional {
                match self.shown.contains_key(&id) {
                    true => "committed with its transaction".to_owned(),
                    false => "in no committed transaction: hidden by read_committed".to_owned(),
                }
            } else {
                alone(&sent, facts, &offsets)
            };
            world.tell(|| format!("== {label}  {fate}"));
        }
    }
}

/// Where the log has it.
fn place(offsets: &[i64]) -> String {
    match offsets {
        [] => "not in the log".to_owned(),
        [one] => format!("in the log at offset {one}"),
        all => {
            let all: Vec<String> = all.iter().map(i64::to_string).collect();
            format!("in the log {} times, at offsets {}", all.len(), all.join(" and "))
        }
    }
}

fn alone(sent: &Sent, facts: &PartitionFacts, offsets: &[i64]) -> String {
    let place = place(offsets);
    match sent.fate {
        Fate::Excused => "acknowledged, then lost (allowed by the settings)".to_owned(),
        Fate::Acknowledged(_) | Fate::AcknowledgedSomewhere if !offsets.is_empty() => {
            format!("acknowledged, {place}")
        }
        Fate::Acknowledged(_) | Fate::AcknowledgedSomewhere if facts.is_compacted => {
            "acknowledged, then removed by compaction".to_owned()
        }
        Fate::Acknowledged(_) | Fate::AcknowledgedSomewhere => {
            "acknowledged, no longer in the log".to_owned()
        }
        Fate::Unknown => format!("not acknowledged, {place}"),
        Fate::Refused => format!("rejected, {place}"),
    }
}

#[cfg(test)]
mod tests {
    use super::super::{find, play};
    use crate::trace::Detail;

    /// Goal: who reads a lesson learns which records are gone, doubled or hidden, by the names they have in the story.
    #[test]
    fn each_record_has_a_fate() {
        let fates = |lesson: &str| {
            let scenario = find(lesson).expect("it comes with klamm");
            let trace = play(&scenario, 1, None, Some(Detail::States)).trace.expect("it was asked for");
            let told = trace.lines().filter_map(|line| line.text.strip_prefix("== ").map(str::to_owned));
            told.collect::<Vec<_>>().join("\n")
        };
        assert_eq!(fates("acks-one").matches("lost (allowed by the settings)").count(), 2);
        assert!(fates("acks-one").starts_with("r1  acknowledged, in the log at offset 0"));
        assert!(fates("retry-without-idempotence").contains("2 times, at offsets 0 and 1"));
        let hidden = fates("last-stable-offset");
        assert!(
            hidden.contains("r1  in no committed transaction") && hidden.contains("r2  committed"),
            "{hidden}"
        );
    }
}
