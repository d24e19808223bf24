//! Steps for changes of the replicas' logs, and the batches that were removed from them.

use klamm_core::event::Event;
use klamm_core::sorted::SortedMap;
use klamm_core::types::Offset;

use super::{Kind, Story, is_or_are, listed};
use crate::network::NodeId;
use crate::replicas::{Entry, ReplicaLog, Truth};
use crate::session::state::BATCHES_MAX;
use crate::session::tape::Tape;
use crate::trace::Line;
use crate::world::World;

/// The most removed batches that are kept of one run.
const REMOVED_MAX: usize = 5_000;

/// A batch that a replica has removed from the end of its log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::session) struct Removed {
    pub(in crate::session) event: u64,
    pub(in crate::session) partition: String,
    pub(in crate::session) node: NodeId,
    pub(in crate::session) batch: Entry,
    /// The replica truncated it. Otherwise the disk did not keep it.
    pub(in crate::session) is_truncated: bool,
}

/// A log at the last observation.
#[derive(Clone, Debug, Default)]
struct Seen {
    end: Offset,
    synced_end: Offset,
    high_watermark: Offset,
    newest: Vec<Entry>,
}

#[derive(Debug, Default)]
pub(super) struct Logs {
    /// By the partition's index, and by node.
    seen: SortedMap<(usize, NodeId), Seen>,
    /// The ISR of each partition after each of its changes, with the event.
    isr: SortedMap<usize, Vec<(u64, Vec<NodeId>)>>,
    /// The highest metadata offset so far. A restarted node has older metadata at first.
    newest_metadata: Option<Offset>,
    pub(super) removed: Vec<Removed>,
}

impl Story {
    pub(super) fn watch_logs(&mut self, world: &World, tape: &Tape, lines: &[Line]) {
        let partitions = world.replicas.partitions().iter().enumerate();
        for (place, truth) in partitions.filter(|(_, truth)| truth.workload.is_some()) {
            if self.metadata > self.logs.newest_metadata || !self.logs.isr.contains_key(&place) {
                self.watch_isr(world, place, truth);
            }
            for (node, log) in truth.logs() {
                let seen = self.logs.seen.get(&(place, node));
                let marks = (log.end, log.synced_end, log.high_watermark);
                let is_same = |seen: &Seen| {
                    (seen.end, seen.synced_end, seen.high_watermark) == marks
                        && seen.newest.last().is_none_or(|last| last.epoch == log.epoch_at(last.base))
                };
                if seen.is_some_and(is_same) {
                    continue;
                }
                let before = seen.cloned().unwrap_or_default();
                self.compare_log(tape, lines, (truth, node, log), &before);
                let from = before.newest.first().map_or(log.start, |entry| entry.base.min(log.end - 1));
                let mut newest: Vec<Entry> = log.entries_from(from).copied().collect();
                newest.drain(..newest.len().saturating_sub(BATCHES_MAX));
                let (end, synced_end, high_watermark) = marks;
                self.logs.seen.insert((place, node), Seen { end, synced_end, high_watermark, newest });
            }
        }
        self.logs.newest_metadata = self.logs.newest_metadata.max(self.metadata);
    }

    /// The ISR of a partition after an event, also while no node is running.
    pub(in crate::session) fn isr_at(&self, place: usize, event: u64) -> Option<&[NodeId]> {
        let changes = self.logs.isr.get(&place)?;
        changes.iter().rfind(|(since, _)| *since <= event).map(|(_, isr)| &isr[..])
    }

    fn watch_isr(&mut self, world: &World, place: usize, truth: &Truth) {
        let mut isr = world.in_sync(place);
        isr.sort_unstable();
        let mut changes = self.logs.isr.remove(&place).unwrap_or_default();
        if changes.last().is_none_or(|(_, before)| *before != isr) {
            if let Some((_, before)) = changes.last() {
                self.add_isr_change(&truth.name.to_string(), before, &isr);
            }
            changes.push((self.now.0, isr));
        }
        self.logs.isr.insert(place, changes);
    }

    fn compare_log(
        &mut self,
        tape: &Tape,
        lines: &[Line],
        (truth, node, log): (&Truth, NodeId, &ReplicaLog),
        before: &Seen,
    ) {
        let (partition, name) = (truth.name.to_string(), format!("n{node}"));
        let is_removed = |entry: &&Entry| {
            entry.end > log.end
                || (entry.base >= log.start && !log.is_compacted() && log.epoch_at(entry.base) != entry.epoch)
        };
        let removed: Vec<Entry> = before.newest.iter().filter(is_removed).copied().collect();
        if let Some(first) = removed.first() {
            let is_truncation = |line: &Line| {
                let event = line.event.as_deref().filter(|_| line.node == Some(node));
                matches!(event, Some(Event::LogTruncated { partition, .. }) if *partition == truth.name)
            };
            let is_truncated = lines.iter().any(is_truncation) || log.lost.is_none();
            let names: Vec<String> = removed.iter().flat_map(|entry| tape.script_names(entry.crc)).collect();
            let what = match names.is_empty() {
                true => format!("offsets {} and above", first.base),
                false => listed(&names),
            };
            let key = format!("remove {is_truncated} {partition} {what}");
            self.add_about(Kind::Cluster, &key, name.clone(), |nodes, s| match is_truncated {
                true => format!("{nodes} truncate{s} {what} from {partition}"),
                false => format!("{nodes} recover{s} {partition} from disk without {what}"),
            });
            let event = self.now.0;
            let room = REMOVED_MAX.saturating_sub(self.logs.removed.len());
            let removed = removed.iter().take(room);
            self.logs.removed.extend(removed.map(|batch| Removed {
                event,
                partition: partition.clone(),
                node,
                batch: *batch,
                is_truncated,
            }));
        }

        let between = |from: Offset, to: Offset| -> Vec<String> {
            let entries = log.entries_from(from).take_while(|entry| entry.end <= to);
            entries.flat_map(|entry| tape.script_names(entry.crc)).collect()
        };
        let appended = between(removed.first().map_or(before.end, |first| first.base), log.end);
        let what = listed(&appended);
        if log.leads.is_none() {
            if !appended.is_empty() {
                self.add_about(Kind::Cluster, &format!("copy {partition} {what}"), name, |nodes, s| {
                    format!("{nodes} replicate{s} {what}")
                });
            }
            return;
        }
        if !appended.is_empty() {
            self.add(Kind::Cluster, "", format!("{name} appends {what} to its log of {partition}"));
        }
        let synced = between(before.synced_end, log.synced_end);
        if !synced.is_empty() {
            self.add(Kind::Cluster, "", format!("{name} syncs {} to disk", listed(&synced)));
        }
        let committed = between(before.high_watermark, log.high_watermark);
        if !committed.is_empty() {
            let (offset, verb) = (log.high_watermark, is_or_are(&committed));
            let caption = format!(
                "{name} advances the high watermark to {offset}: {} {verb} committed",
                listed(&committed)
            );
            self.add(Kind::Cluster, "", caption);
        }
    }
}
