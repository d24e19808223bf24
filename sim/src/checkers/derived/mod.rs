//! DIV: what a replica derives from its log equals a recomputation from the batches.
//!
//! A wrong index, producer snapshot or epoch checkpoint harms a client only after a second rare event, so the files are compared
//! directly. Replicas with the same batches then also agree with each other. The formats are parsed here, without the broker's code.

mod checkpoints;
mod indexes;
mod producers;
#[cfg(test)]
mod tests;

use bytes::Bytes;
use klamm_core::event::Event;
use klamm_core::types::{Offset, TopicPartition};
use klamm_wire::batch::{BatchView, Batches};

use super::{Check, scrubs};
use crate::network::NodeId;
use crate::world::World;

/// A segment's batches, and its other files. A file that does not exist is empty.
#[derive(Clone, Debug)]
struct Segment {
    base: Offset,
    batches: Vec<BatchView>,
    offset_index: Vec<u8>,
    time_index: Vec<u8>,
    aborted_index: Vec<u8>,
    /// The producers at its base offset.
    snapshot: Vec<u8>,
}

/// The files of one replica.
#[derive(Clone, Debug)]
struct Files {
    start: Offset,
    segments: Vec<Segment>,
    epochs: String,
    checkpoints: Vec<checkpoints::Entry>,
}

impl Files {
    /// `None` while the node is changing them.
    fn read(world: &World, node: NodeId, partition: &TopicPartition) -> Option<Self> {
        let (disk, name) = (&world.machines[node].disk, partition.to_string());
        let log = world.replicas.log_named(node, partition).filter(|log| log.opened && !log.is_replaced)?;
        if disk.backlog() > 0 || !world.machines[node].is_ready() {
            return None;
        }

        let file = |file: &str| disk.content(log.dir, &name, file).unwrap_or_default().to_vec();
        let segment = |(base, bytes): (Offset, &[u8])| Segment {
            base,
            batches: Batches::new(Bytes::copy_from_slice(bytes)).map_while(Result::ok).collect(),
            offset_index: file(&format!("{base:020}.index")),
            time_index: file(&format!("{base:020}.timeindex")),
            aborted_index: file(&format!("{base:020}.txnindex")),
            snapshot: file(&format!("{base:020}.snapshot")),
        };
        let mut stored = disk.segments_by_base(log.dir, &name);
        stored.sort_unstable_by_key(|(base, _)| *base);
        // Nothing repairs a batch below the log start offset, so the files of its segment cannot be recomputed.
        let unreadable = stored.iter().rposition(|(base, bytes)| {
            *base < log.start && scrubs::first_corrupt(*base, bytes).is_some_and(|offset| offset < log.start)
        });
        let segments: Vec<Segment> =
            stored.into_iter().skip(unreadable.map_or(0, |index| index + 1)).map(segment).collect();
        let stored_end = segments
            .last()
            .map_or(0, |last| last.batches.last().map_or(last.base, |batch| batch.last_offset() + 1));
        let epochs = String::from_utf8_lossy(&file("leader-epoch-checkpoint")).into_owned();
        Some(Self {
            start: log.start,
            segments,
            epochs,
            checkpoints: checkpoints::read(disk, partition, log, stored_end),
        })
    }

    /// The files of the active segment are written when it is rolled, and recovery rebuilds them.
    fn closed(&self) -> &[Segment] {
        &self.segments[..self.segments.len().saturating_sub(1)]
    }

    fn compare(&self) -> Result<(), String> {
        self.closed().iter().try_for_each(indexes::compare)?;
        producers::compare(self)?;
        self.checkpoints.iter().try_for_each(checkpoints::Entry::compare)?;
        self.compare_epochs()
    }

    fn compare_epochs(&self) -> Result<(), String> {
        let entry = |line: &str| {
            let (epoch, start) = line.split_once(' ')?;
            Some((epoch.parse().ok()?, start.parse().ok()?))
        };
        let entries: Vec<(i32, Offset)> = self.epochs.lines().skip(2).filter_map(entry).collect();

        let batches = self.closed().iter().flat_map(|segment| &segment.batches);
        for batch in batches.filter(|batch| batch.base_offset() >= self.start) {
            let (offset, epoch) = (batch.base_offset(), batch.partition_leader_epoch());
            let listed = entries.iter().rfind(|(_, start)| *start <= offset).map_or(-1, |(epoch, _)| *epoch);
            if listed != epoch {
                return Err(format!(
                    "the epoch checkpoint has epoch {listed} at offset {offset}, and the log has {epoch}"
                ));
            }
        }
        Ok(())
    }
}

fn check_replica(world: &mut World, node: NodeId, partition: &TopicPartition) {
    if let Some(sentence) = Files::read(world, node, partition).and_then(|files| files.compare().err()) {
        world.ledger.raise_in(Check::Div, world.now(), partition, format!("on n{node}, {sentence}"));
    }
}

/// Compares the files of every replica whose disk is idle.
pub(crate) fn check(world: &mut World) {
    let partitions = world.replicas.partitions().iter();
    let replicas: Vec<_> =
        partitions.flat_map(|truth| truth.logs().map(|(node, _)| (node, truth.name.clone()))).collect();
    for (node, partition) in replicas {
        check_replica(world, node, &partition);
    }
}

/// Notes a log whose files are rewritten, because the next restart or compaction could hide a wrong result.
pub(crate) fn observe(world: &mut World, node: NodeId, event: &Event) {
    if let Event::LogLoaded { partition, .. }
    | Event::LogTruncated { partition, .. }
    | Event::LogCompacted { partition, .. }
    | Event::ReplicaMoved { partition, .. } = event
        && world.fencing.is_some()
    {
        world.rewritten.entry(node).or_default().insert(partition.clone());
    }
}

/// Compares the rewritten logs of a node once its disk is idle. A damaged disk is compared only after its repair, by the audit.
pub(crate) fn on_disk_step(world: &mut World, node: NodeId) {
    let machine = &world.machines[node];
    if !world.rewritten.contains_key(&node) || !machine.is_ready() || machine.disk.backlog() > 0 {
        return;
    }

    let partitions = world.rewritten.remove(&node).filter(|_| scrubs::damage(world, node) == 0);
    for partition in partitions.unwrap_or_default().iter() {
        check_replica(world, node, partition);
    }
}
