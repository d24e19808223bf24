//! Transactions that keep `read_committed` consumers waiting.

use klamm_cli_base::connection::AdminSession;
use klamm_cli_base::exit::Failure;
use klamm_cli_base::hanging;
use klamm_client::admin::TransactionFilter;
use klamm_core::types::TopicPartition;

use super::{Finding, named};
use crate::sampler::Sample;
use crate::ui;

/// A little more than the default of `transaction.timeout.ms`.
const OPEN_MS_MAX: i64 = 75_000;

pub(super) fn examine(admin: &mut AdminSession, sample: &Sample) -> Result<Vec<Finding>, Failure> {
    let listed = admin.list_transactions(TransactionFilter::default())?.into_values().flatten();
    let ids: Vec<_> = listed
        .filter(|listed| &*listed.state == "Ongoing" || listed.state.starts_with("Prepare"))
        .map(|listed| listed.transactional_id)
        .collect();
    let mut findings = Vec::new();
    for (id, described) in
        if ids.is_empty() { Default::default() } else { admin.describe_transactions(ids)? }
    {
        let Ok(described) = described else { continue };
        let age_ms = described.start_ms.filter(|ms| *ms > 0).map_or(0, |ms| sample.at_ms - ms);
        if let Some(names) = named(&described.partitions).filter(|_| age_ms > OPEN_MS_MAX) {
            let what = format!(
                "Transaction {id} has been open for {}, so read_committed consumers of {names} wait.",
                ui::duration(age_ms)
            );
            let next = format!(
                "Restart its producer, which aborts it. Its timeout is {}.",
                ui::duration(described.timeout_ms.into())
            );
            findings.push(Finding {
                blocks: described.partitions,
                ..Finding::problem("transaction-open", what, next)
            });
        }
    }

    let led = sample.topics.iter().flat_map(|(name, topic)| {
        (0..)
            .zip(&topic.partitions)
            .filter(|(_, log)| log.as_ref().is_some_and(|log| log.end > 0))
            .map(|(partition, _)| TopicPartition { topic: name.clone(), partition })
    });
    let led: Vec<_> = led.collect();
    for (name, state) in if led.is_empty() {
        Vec::new()
    } else {
        hanging::find(admin, None, led, crate::transactions::LATE_MS)?.0
    } {
        let what = format!(
            "A transaction of producer {} hangs in {name}: no coordinator will complete it.",
            state.producer_id
        );
        findings.push(Finding {
            blocks: [name].into(),
            ..Finding::problem(
                "transaction-hanging",
                what,
                "Abort it in the console, or with `klamm kafka-transactions abort`.",
            )
        });
    }
    Ok(findings)
}
