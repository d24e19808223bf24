//! What the picture shows beside replication: transactions, tombstones, committed offsets and the quorum.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::state::PartitionState;
use crate::clients::record::{ReadBatch, decode};
use crate::replicas::Truth;
use crate::world::World;

/// A longer log is not read for each picture.
const RECORDS_MAX: i64 = 256;
const QUORUM_BATCHES_MAX: usize = 5;

/// For each node, the last stable offset of its replica, and notes on its records by their offsets.
pub(super) fn replicas(world: &World, truth: &Truth) -> Value {
    let name = truth.name.to_string();
    let short = truth.logs().filter(|(_, log)| log.end - log.start <= RECORDS_MAX);
    short
        .map(|(node, log)| {
            let segments = world.machines[node].disk.segments(log.dir, &name);
            let batches = segments
                .filter_map(|bytes| decode(bytes.to_vec().into()).ok())
                .flatten()
                .filter(|batch| batch.end <= log.end);
            (
                node.to_string(),
                replica(world, &batches.collect::<Vec<_>>(), log.high_watermark, log.is_compacted()),
            )
        })
        .collect()
}

fn replica(world: &World, batches: &[ReadBatch], high_watermark: i64, is_compacted: bool) -> Value {
    let (mut notes, mut outcomes, mut stable) = (json!({}), BTreeMap::new(), high_watermark);
    for batch in batches.iter().rev() {
        for record in &batch.records {
            let mut note = json!({"tombstone": record.value.is_none()});
            if batch.is_control() && batch.end <= high_watermark {
                outcomes.insert(
                    batch.producer.id,
                    if record.key.as_ref().is_some_and(|key| key.ends_with(&[1])) {
                        "committed"
                    } else {
                        "aborted"
                    },
                );
            }
            if batch.is_transactional() {
                let outcome = if batch.is_control() {
                    "marker"
                } else {
                    outcomes.get(&batch.producer.id).unwrap_or(&"open")
                };
                if outcome == "open" {
                    stable = stable.min(record.offset);
                }
                note["transaction"] =
                    json!([transactional_id(world, batch.producer.id), batch.producer.epoch, outcome]);
            }
            notes[record.offset.to_string()] = note;
        }
    }
    json!({"records": notes, "compacted": is_compacted, "stable": batches.iter().any(ReadBatch::is_transactional).then_some(stable)})
}

fn transactional_id(world: &World, producer: i64) -> String {
    let mut identities =
        (0..world.client_count()).filter_map(|index| world.client(index).actor()?.transactional_identity());
    identities
        .find(|(_, id, _)| *id == producer)
        .map_or_else(|| format!("#{producer}"), |(name, ..)| name.to_owned())
}

/// For each controller that has a metadata log: its role, epoch, vote, and the end of that log.
pub(super) fn quorum(world: &World, log: Option<&PartitionState>) -> Value {
    let voters = log
        .into_iter()
        .flat_map(|log| &log.replicas)
        .filter(|replica| world.machines[replica.node].config.roles.controller);
    voters
        .map(|replica| {
            let figures =
                world.machines[replica.node].process.as_ref().map(|process| process.node.figures().quorum);
            let voted = figures.and_then(|figures| {
                world.machines.iter().position(|machine| Some(machine.config.node_id) == figures.voted)
            });
            let last = replica
                .batches
                .iter()
                .rev()
                .take(QUORUM_BATCHES_MAX)
                .rev()
                .map(|batch| json!([batch.base, batch.end, batch.epoch, []]));
            json!({
                "node": replica.node,
                "role": figures.map_or("offline", |figures| figures.state),
                "epoch": figures.map(|figures| figures.epoch),
                "voted": voted,
                "high_watermark": replica.high_watermark,
                "batches": last.collect::<Value>(),
            })
        })
        .collect()
}
