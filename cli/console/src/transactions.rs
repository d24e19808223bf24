//! Transactions: those that are open, and those that hang.

use klamm_client::admin::{HangingTransaction, ProducerState, TransactionFilter};
use klamm_core::types::TopicPartition;
use klamm_wire::Str;
use maud::{Markup, html};

use crate::records::led;
use crate::ui::{self, Page, Table, Tone};
use crate::{Done, Visit};
use klamm_cli_base::connection::split;
use klamm_cli_base::exit::{Exit, Failure};
use klamm_cli_base::hanging;
use klamm_cli_base::when::now_ms;

/// A transaction that should have ended: as Kafka's tool has it.
pub(crate) const LATE_MS: i64 = 15 * 60_000;

pub(crate) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let open = open(visit)?;
    let found = match visit.fields.is_set("hanging") {
        true => hanging_ones(visit)?,
        false => ui::empty("Not searched yet", &html! { "The search checks every partition." }),
    };
    let hanging = html! {
        (found)
        (ui::note("A hanging transaction is open in a partition, but no coordinator will complete it. It blocks read_committed consumers."))
    };
    let search = ui::button("/transactions?hanging=1", "Find hanging transactions");
    let body = html! { (ui::section("Open transactions", &open)) (ui::section_with("Hanging transactions", &search, &hanging)) };
    Ok(Page::new("Transactions", body))
}

fn open(visit: &mut Visit<'_>) -> Result<Markup, Failure> {
    let listed = visit.admin.list_transactions(TransactionFilter::default())?.into_values().flatten();
    let open = listed.filter(|it| {
        matches!(&*it.state, "Ongoing" | "PrepareCommit" | "PrepareAbort" | "PrepareEpochFence")
    });
    let ids: Vec<Str> = open.map(|listed| listed.transactional_id).collect();
    let described =
        if ids.is_empty() { Default::default() } else { visit.admin.describe_transactions(ids)? };
    let table = Table::new("Open transactions", split("", described, Str::to_string).0)
        .text("Transactional id", |(id, _)| ui::name(id))
        .text("State", |(_, it)| ui::badge(Tone::Neutral, &it.state))
        .text("Started (UTC)", |(_, it)| ui::time(it.start_ms.unwrap_or(-1)))
        .number("Timeout", |(_, it)| html! { (ui::duration(it.timeout_ms.into())) })
        .optional()
        .text("Partitions", |(_, it)| {
            ui::name(&it.partitions.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "))
        })
        .optional()
        .or_empty("No transaction is open", "");
    Ok(table.paged(visit.fields))
}

fn hanging_ones(visit: &mut Visit<'_>) -> Result<Markup, Failure> {
    let (topics, _) = split("", visit.admin.describe_topics(None)?, Str::to_string);
    let names = topics.iter().flat_map(|(name, topic)| led(name, topic));
    let (open, failure) = hanging::find(visit.admin, None, names.collect(), LATE_MS)?;
    let table = Table::new("Hanging transactions", open)
        .text("Partition", |(name, _)| ui::name(&name.to_string()))
        .number("Producer id", |(_, state)| html! { (state.producer_id) })
        .number("Start offset", |(_, state)| ui::count(state.transaction_start))
        .optional()
        .number(
            "Idle for",
            |(_, state)| html! { (ui::duration(now_ms().saturating_sub(state.last_timestamp_ms))) },
        )
        .number("", |(name, state)| {
            let Some(form) = visit.form("/transactions/abort", "/transactions?hanging=1") else {
                return html! {};
            };
            form.hidden("topic", &name.topic)
                .hidden("partition", &name.partition.to_string())
                .hidden("producer", &state.producer_id.to_string())
                .danger("Abort")
        })
        .or_empty("No hanging transactions found", "");
    Ok(html! {
        @if let Some(failure) = failure {
            (ui::notice(Tone::Warning, &ui::name(&format!("Some partitions could not be checked: {failure}"))))
        }
        (table.all())
    })
}

pub(crate) fn abort(visit: &mut Visit<'_>) -> Result<Done, Failure> {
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
