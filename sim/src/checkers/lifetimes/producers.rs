//! EXP: a replica keeps the state of a producer for `producer.id.expiration.ms`, and for as long as its transaction is open.

use klamm_core::probe::took_effect;
use klamm_core::sorted::SortedMap;
use klamm_core::types::Offset;

use super::clock::{Due, Moment};
use super::context::{About, Context};
use super::log::{Batch, Log};
use crate::checkers::Check;

/// The latest batch of a producer in one log.
#[derive(Clone, Copy, Debug)]
pub(super) struct Producer {
    end: Offset,
    timestamp: i64,
    /// `None` if it was loaded from the disk.
    appended: Option<Moment>,
    is_in_transaction: bool,
}

/// A batch is appended, or else loaded.
pub(super) fn appended(producers: &mut SortedMap<i64, Producer>, batch: &Batch, now: Moment, is_new: bool) {
    if batch.producer_id >= 0 {
        let is_in_transaction = batch.is_transactional() && !batch.is_marker();
        let (end, timestamp, appended) = (batch.end, batch.max_timestamp, is_new.then_some(now));
        producers.insert(batch.producer_id, Producer { end, timestamp, appended, is_in_transaction });
    }
}

/// Compares the producers that a replica knows with those that it has to know.
pub(super) fn sweep(cx: &mut Context<'_>, log: &Log, due: &mut Vec<Due>) {
    let Some(known) = cx.process.node.producer_ids(log.id).filter(|_| !log.producers.is_empty()) else {
        return;
    };
    let known: SortedMap<i64, bool> = known.collect();
    let expiration_ms = cx.config.producer_id_expiration_ms;
    for (id, producer) in &log.producers {
        let last_ms = producer.appended.map(|appended| appended.wall_ms.max(producer.timestamp));
        if let Some(is_open) = known.get(id) {
            if !is_open && last_ms.is_some_and(|last_ms| cx.now.wall_ms - last_ms >= expiration_ms) {
                due.push(Due {
                    resource: About::Partition(log.name.clone()),
                    what: format!("the state of producer {id}"),
                    key: "producer.id.expiration.ms",
                    version: (producer.end, 0),
                    grace_ms: expiration_ms,
                });
            }
            continue;
        }
        // A batch that was loaded is no older than the machine.
        let silent_ms = match (producer.appended, last_ms) {
            (Some(appended), Some(last_ms)) => cx.clock.between(appended, cx.now).1 - last_ms,
            _ => cx.clock.highest_ms - cx.clock.lowest_ms,
        };
        let reason = if producer.is_in_transaction {
            "while its transaction is open".to_owned()
        } else if silent_ms < expiration_ms {
            format!(
                "at most {silent_ms} ms after its last batch, but producer.id.expiration.ms is {expiration_ms}"
            )
        } else {
            took_effect("producer.id.expiration.ms");
            continue;
        };
        let sentence =
            format!("lost the state of producer {id}, whose last offset is {}, {reason}", producer.end - 1);
        return cx.raise(Check::Exp, About::Partition(log.name.clone()), sentence);
    }
}
