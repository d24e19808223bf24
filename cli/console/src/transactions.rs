//! Transactions: those that are open, and those that hang.

use klamm_client::admin::{HangingTransaction, ProducerState, TransactionFilter};
use klamm_core::types::TopicPartition;
use klamm_reports::html::{Cell, Page};
use klamm_wire::Str;

use super::reading::led;
use super::{Done, Visit, shown};
use klamm_cli_base::connection::split;
use klamm_cli_base::exit::{Exit, Failure};
use klamm_cli_base::hanging;
use klamm_cli_base::when::now_ms;

/// A transaction that should have ended: as Kafka's tool has it.
const LATE_MS: i64 = 15 * 60_000;

pub(super) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let mut page = Page::plain("Transactions", "");
    let mut ids: Vec<Str> = Vec::new();
    for listed in visit.admin.list_transactions(TransactionFilter::default())?.into_values().flatten() {
        if matches!(&*listed.state, "Ongoing" | "PrepareCommit" | "PrepareAbort" | "PrepareEpochFence") {
            ids.push(listed.transactional_id);
        }
    }
    page.section("Open transactions");
    if ids.is_empty() {
        page.paragraph("No transaction is open.");
    } else {
        let (open, _) = split("", visit.admin.describe_transactions(ids)?, Str::to_string);
        let rows = open.iter().map(|(id, it)| {
            let partitions: Vec<String> =
                it.partitions.iter().map(|name| shown::name(&name.to_string())).collect();
            vec![
                Cell::Html(shown::name(id)),
                Cell::Text(it.state.to_string()),
                shown::time(it.start_ms.unwrap_or(-1)),
                Cell::Text(format!("{} s", it.timeout_ms / 1000)),
                Cell::Html(partitions.join(", ")),
            ]
        });
        page.table(&["transactional id", "state", "started (UTC)", "timeout", "partitions"], rows);
    }
    page.section("Hanging transactions");
    if visit.fields.is_set("hanging") {
        hanging_ones(visit, &mut page)?;
    } else {
        page.paragraph(
            "A hanging transaction is open in a partition, but no coordinator will complete it. \
             It blocks read_committed consumers. The search checks every partition.",
        );
        page.raw(
            "<form><input type=\"hidden\" name=\"hanging\" value=\"1\"><button>Find hanging \
             transactions</button></form>",
        );
    }
    Ok(page)
}

fn hanging_ones(visit: &mut Visit<'_>, page: &mut Page) -> Result<(), Failure> {
    let (topics, _) = split("", visit.admin.describe_topics(None)?, Str::to_string);
    let names = topics.iter().flat_map(|(name, topic)| led(name, topic));
    let (open, failure) = hanging::find(visit.admin, None, names.collect(), LATE_MS)?;
    if let Some(failure) = failure {
        page.paragraph(&format!("Some partitions could not be checked: {failure}"));
    }
    if open.is_empty() {
        page.paragraph("No hanging transactions found.");
        return Ok(());
    }
    let rows = open.iter().map(|(name, state)| {
        let form = visit.form("/transactions/abort", "/transactions?hanging=1").map(|form| {
            form.hidden("topic", &name.topic)
                .hidden("partition", &name.partition.to_string())
                .hidden("producer", &state.producer_id.to_string())
                .danger("Abort")
        });
        vec![
            Cell::Html(shown::name(&name.to_string())),
            Cell::Text(state.producer_id.to_string()),
            shown::number(state.transaction_start),
            Cell::Text(format!("{} min", (now_ms() - state.last_timestamp_ms) / 60_000)),
            Cell::Html(form.unwrap_or_default()),
        ]
    });
    page.table(&["partition", "producer id", "start offset", "idle for", ""], rows);
    Ok(())
}

pub(super) fn abort(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let topic = visit.fields.needed("topic")?;
    let partition = visit.fields.number("partition")?.unwrap_or_default();
    let producer: i64 = visit.fields.number("producer")?.unwrap_or(-1);
    let name = TopicPartition { topic: topic.into(), partition };
    // What was shown may be over by now, and another transaction of the same producer may have begun.
    let (open, _) = hanging::find(visit.admin, None, vec![name.clone()], LATE_MS)?;
    let found = open.iter().find(|(_, state)| state.producer_id == producer);
    let Some((_, ProducerState { producer_epoch, coordinator_epoch, .. })) = found else {
        return Err(Failure::new(
            Exit::Failure,
            "nothing was aborted",
            "this transaction is no longer hanging",
        ));
    };
    let transaction = HangingTransaction {
        producer_id: producer,
        producer_epoch: i16::try_from(*producer_epoch).unwrap_or(i16::MAX),
        coordinator_epoch: (*coordinator_epoch).max(0),
    };
    let results = visit.admin.abort_transaction(name.clone(), transaction)?;
    split("cannot abort the transaction", results, ToString::to_string).1.map_or(Ok(()), Err)?;
    let sentence = format!("Aborted the transaction of producer {producer} in {name}.");
    Ok(Done { sentence, next: "/transactions?hanging=1".to_owned() })
}
