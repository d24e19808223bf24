//! Producer and coordinator epochs in what leaders append. This also covers requests that have no response, and markers that a
//! coordinator writes on its own node.

use bytes::Bytes;
use klamm_core::disk::{DiskOp, DiskStep, LogOp, Owner};
use klamm_wire::batch::{BatchHeader, BatchView, ControlRecord, HEADER_SIZE};

use super::facts::{Basis, Fact, Facts, Origin, Tick, View};
use super::keys::{Claim, Item, Key, Rule};
use crate::replicas::Entry;

/// Learns from a disk operation. Returns the stale epochs in it, each with its floor.
pub(super) fn take(facts: &mut Facts, view: &View<'_>, tick: Tick, op: &DiskOp) -> Vec<(Claim, i64)> {
    let mut stale = Vec::new();
    let Owner::Log(log, LogOp::Append { .. }) = op.owner else { return stale };
    let Some(term) = facts.term(view.node, log) else { return stale };
    for step in &op.steps {
        let DiskStep::Write { data, .. } = step else { continue };
        let (Some(header), Some(entry)) = (header_of(data), Entry::parse_parts(data)) else { continue };
        if header.producer_id < 0 || entry.epoch != term.epoch {
            continue;
        }
        let (producer, epoch) = (header.producer_id, i64::from(header.producer_epoch));
        let fact = |epoch: i64, basis| Fact {
            since: tick,
            time: view.now,
            origin: Some(Origin { log, term, basis }),
            ..Fact::of(epoch)
        };
        let coordinator = header.attributes.is_control().then(|| coordinator_epoch(data)).flatten();
        let coordinator = coordinator.map(|epoch| (Key::Coordinator(log, producer), epoch.into()));
        for (key, epoch) in [(Key::Producer(log, producer), epoch)].into_iter().chain(coordinator) {
            let claim = Claim { key: key.clone(), epoch, rule: Rule::Current, item: Item::Whole };
            stale
                .extend(facts.floor(view, &claim).filter(|floor| epoch < *floor).map(|floor| (claim, floor)));
            facts.set(key, fact(epoch, Basis::Batch(entry)));
        }
        if header.attributes.is_control() {
            facts.all.remove(&Key::Marker(log, producer));
        } else if header.attributes.is_transactional() {
            facts.set(Key::Marker(log, producer), fact(epoch + 1, Basis::Memory));
        }
    }
    stale
}

fn header_of(parts: &[Bytes]) -> Option<BatchHeader> {
    let mut header = [0; HEADER_SIZE];
    let mut filled = 0;
    for part in parts {
        let length = part.len().min(HEADER_SIZE - filled);
        header[filled..filled + length].copy_from_slice(&part[..length]);
        filled += length;
    }
    BatchHeader::read(&header[..filled]).ok()
}

fn coordinator_epoch(parts: &[Bytes]) -> Option<i32> {
    let record = BatchView::parse_first(&parts.concat().into()).ok()?.records().next()?.ok()?;
    match ControlRecord::decode(record.key.as_ref()?, record.value.as_ref()?).ok()?? {
        ControlRecord::EndTransaction { coordinator_epoch, .. } => Some(coordinator_epoch),
        _ => None,
    }
}
