//! Transactions that are open in a partition, and that no coordinator will end.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::{ProducerState, TransactionFilter};
use klamm_core::types::{BrokerId, TopicPartition};
use klamm_wire::{ErrorCode, Str};

use crate::connection::{AdminSession, split};
use crate::exit::{Exit, Failure};
use crate::when::now_ms;

/// A producer with an open transaction, and the partition that it is open in.
pub type Hanging = (TopicPartition, ProducerState);

/// Those in these partitions whose last record is older than `late_ms`, as the leaders or this broker know them, and what could not
/// be looked at.
///
/// # Errors
/// The cluster does not answer.
pub fn find(
    admin: &mut AdminSession,
    broker: Option<BrokerId>,
    names: Vec<TopicPartition>,
    late_ms: i64,
) -> Result<(Vec<Hanging>, Option<Failure>), Failure> {
    let now_ms = now_ms();
    let is_late = |state: &ProducerState| {
        state.transaction_start.is_some() && now_ms - state.last_timestamp_ms > late_ms
    };
    let described = admin.describe_producers(broker, names)?;
    let (states, failure) = split("Failed to describe producers", described, ToString::to_string);
    let mut open: Vec<Hanging> = Vec::new();
    for (name, states) in states {
        open.extend(states.into_iter().filter(is_late).map(|state| (name.clone(), state)));
    }
    let expected = if open.is_empty() { BTreeMap::new() } else { still_expected(admin, &open)? };
    // Where its coordinator has yet to write a marker, a transaction is only slow.
    open.retain(|(name, state)| !expected.get(&state.producer_id).is_some_and(|it| it.contains(name)));
    Ok((open, failure))
}

/// Partitions that coordinators will write markers to, by producer id.
fn still_expected(
    admin: &mut AdminSession,
    open: &[(TopicPartition, ProducerState)],
) -> Result<BTreeMap<i64, BTreeSet<TopicPartition>>, Failure> {
    let producer_ids: BTreeSet<i64> = open.iter().map(|(_, state)| state.producer_id).collect();
    let filter = TransactionFilter {
        producer_ids: producer_ids.into_iter().collect(),
        ..TransactionFilter::default()
    };
    let listed: Vec<_> = admin.list_transactions(filter)?.into_values().flatten().collect();
    let ids: BTreeMap<Str, i64> =
        listed.into_iter().map(|listed| (listed.transactional_id, listed.producer_id)).collect();
    let mut expected = BTreeMap::new();
    for (id, described) in admin.describe_transactions(ids.keys().cloned().collect())? {
        match described {
            Ok(described) => drop(expected.insert(ids[&id], described.partitions)),
            Err(error) if error.code == ErrorCode::TRANSACTIONAL_ID_NOT_FOUND => {}
            Err(error) => {
                return Err(Failure::new(
                    Exit::Failure,
                    format!("Failed to describe transaction {id}"),
                    error,
                ));
            }
        }
    }
    Ok(expected)
}
