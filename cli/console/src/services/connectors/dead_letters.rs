//! The records that a sink could not process, and sending them to their topic again.

use klamm_cli_base::exit::{Exit, Failure};
use klamm_cli_base::render::counted;
use klamm_client::consumer::ConsumerRecord;
use klamm_client::producer::ProducerRecord;
use klamm_core::security::acl::{Operation, ResourceType};
use maud::{Markup, html};

use super::{Connector, href};
use crate::auth::Right;
use crate::fields::{Fields, encoded};
use crate::records::{Reading, Search, produce, record_at};
use crate::services::{change_form, headline};
use crate::ui::{self, Page, Table};
use crate::{Done, Visit};

pub(crate) const REPLAY: &str = "/connector/replay";
/// Connect adds headers with this prefix if `errors.deadletterqueue.context.headers.enable` is true.
const CONTEXT: &[u8] = b"__connect.errors.";
/// The records on one page, and in one replay.
const SHOWN_MAX: usize = 50;
const PREVIEW_BYTES: usize = 80;

/// The last value of a context header.
fn context<'a>(record: &'a ConsumerRecord, name: &str) -> Option<&'a str> {
    let is_named = |key: &str| key.as_bytes().strip_prefix(CONTEXT) == Some(name.as_bytes());
    let (_, value) = record.headers.iter().rfind(|(key, _)| is_named(key))?;
    std::str::from_utf8(value.as_deref()?).ok()
}

/// The topic that a dead letter came from. Without context headers it is known only if the connector has one topic.
fn origin<'a>(record: &'a ConsumerRecord, connector: &'a Connector) -> Option<&'a str> {
    let mut topics = connector.configured_topics();
    context(record, "topic").or(topics.next().filter(|_| topics.next().is_none()))
}

/// The record as the connector has read it: without the context headers, and with all other bytes unchanged.
fn original(record: ConsumerRecord, topic: &str) -> ProducerRecord {
    let partition = context(&record, "partition").and_then(|partition| partition.parse().ok());
    let ConsumerRecord { key, value, mut headers, timestamp_ms, .. } = record;
    headers.retain(|(name, _)| !name.as_bytes().starts_with(CONTEXT));
    let timestamp_ms = Some(timestamp_ms).filter(|ms| *ms >= 0);
    ProducerRecord { topic: topic.into(), partition, timestamp_ms, key, value, headers }
}

/// One row of the list.
struct Letter {
    partition: i32,
    offset: i64,
    timestamp_ms: i64,
    origin: Option<String>,
    error: Option<String>,
    preview: String,
}

impl Letter {
    /// `None` for a record of another connector, because several can share a topic.
    fn of(record: &ConsumerRecord, connector: &Connector) -> Option<Self> {
        let value = record.value.as_deref().unwrap_or(b"null");
        context(record, "connector.name").is_none_or(|name| name == connector.name).then(|| Self {
            partition: record.partition.partition,
            offset: record.offset,
            timestamp_ms: record.timestamp_ms,
            origin: origin(record, connector).map(headline),
            error: context(record, "exception.message").map(headline),
            preview: String::from_utf8_lossy(&value[..value.len().min(PREVIEW_BYTES)]).into_owned(),
        })
    }
}

pub(crate) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let (connector, _) = Connector::of(visit)?;
    let body = match connector.dead_letter_topic() {
        Some(topic) => letters(visit, &connector, topic).unwrap_or_else(|failure| ui::failure(&failure)),
        None => {
            let hint = html! {
                "Set " code { "errors.tolerance=all" } ", " code { "errors.deadletterqueue.topic.name" } " and "
                code { "errors.deadletterqueue.context.headers.enable=true" } " to keep the records that fail."
            };
            ui::empty("This connector has no dead letter queue", &hint)
        }
    };
    Ok(connector.page("Dead letters", body))
}

fn letters(visit: &mut Visit<'_>, connector: &Connector, topic: &str) -> Result<Markup, Failure> {
    let (fields, console) = (visit.fields, visit.console);
    let search =
        Fields(vec![("topic".into(), topic.into()), ("resume".into(), fields.text("resume").into())]);
    let mut reading = Reading::begin(visit, Search::of(&search, SHOWN_MAX)?, &console.searches)?;
    let (letters, _) = reading.next(&|record| (Letter::of(record, connector), size_of::<Letter>()))?;
    let letters: Vec<Letter> = letters.into_iter().flatten().collect();
    let right = |it: &Letter| {
        it.origin.as_deref().map(|topic| Right(Operation::Write, ResourceType::Topic, topic.into()))
    };
    let granted = visit.granted(letters.iter().filter_map(right).collect());
    let may_replay =
        |it: &&Letter| !console.is_read_only && right(it).is_some_and(|right| granted.contains(&right));
    let from = format!("/connector/dead-letters{}", fields.with(&[]));
    let button = |letters: &[&Letter], label: &str| {
        let form = change_form(visit, REPLAY, &from).hidden("name", &connector.name);
        letters
            .iter()
            .fold(form, |form, it| form.hidden("record", &format!("{}.{}", it.partition, it.offset)))
            .plain(label)
    };
    let address =
        |it: &Letter| format!("/record?topic={}&partition={}&at={}", encoded(topic), it.partition, it.offset);
    let table = Table::new("Dead letters", &letters)
        .text("Time (UTC)", |it| html! { a href=(address(it)) { (ui::time(it.timestamp_ms)) } })
        .text("From topic", |it| it.origin.as_deref().map_or_else(ui::unknown, ui::topic_link))
        .optional()
        .text("Error", |it| it.error.as_deref().map_or_else(ui::unknown, ui::name))
        .text("Value", |it| html! { code { (ui::name(&it.preview)) } })
        .optional()
        .number("", |it| html! { @if may_replay(it) { (button(&[it], "Replay")) } })
        .or_empty("No dead letters", "")
        .all();
    // Oldest first, so that records with the same key keep their order.
    let mut all: Vec<&Letter> = letters.iter().filter(may_replay).collect();
    all.sort_by_key(|it| (it.partition, it.offset));
    Ok(html! {
        (table)
        div.pager {
            span {
                "From " (ui::topic_link(topic)) ". A replay sends the original bytes to the original topic, where every consumer "
                "sees them again. The dead letter stays."
            }
            @if all.len() > 1 { (button(&all, &format!("Replay these {}", all.len()))) }
            @if !reading.rest.is_empty() {
                (ui::button(&fields.with(&[("resume", &reading.search().resume(&reading.rest))]), "Older records"))
            }
        }
    })
}

pub(crate) fn replay(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let ((connector, _), fields) = (Connector::of(visit)?, visit.fields);
    let refuse = |why: &str| Failure::new(Exit::Usage, "cannot replay the record", why);
    let topic =
        connector.dead_letter_topic().ok_or_else(|| refuse("the connector has no dead letter queue"))?;
    let places: Vec<&str> =
        fields.0.iter().filter(|(name, _)| name == "record").map(|(_, place)| &**place).collect();
    if !(1..=SHOWN_MAX).contains(&places.len()) {
        return Err(refuse(&format!("a replay takes 1 to {SHOWN_MAX} records")));
    }
    let send = |visit: &mut Visit<'_>, place: &str| {
        let numbers = place
            .split_once('.')
            .and_then(|(partition, offset)| partition.parse().ok().zip(offset.parse().ok()));
        let (partition, offset) = numbers.ok_or_else(|| refuse("its position is invalid"))?;
        crate::records::Mask::refuse(topic)?;
        let record = record_at(visit, topic, partition, offset)?;
        let target =
            origin(&record, &connector).ok_or_else(|| refuse("its original topic is unknown"))?.to_owned();
        produce(visit, original(record, &target))
    };
    let sentence = |count: usize| {
        format!("Replayed {} of connector {}.", counted(count as u64, "dead letter"), connector.name)
    };
    for (sent, place) in places.iter().enumerate() {
        if let Err(mut failure) = send(visit, place) {
            if sent > 0 {
                visit.session.changes(visit.console).note(
                    &visit.session.login.user,
                    &sentence(sent),
                    Vec::new(),
                );
                failure.what =
                    format!("the oldest {sent} of {} were replayed, then {}", places.len(), failure.what);
            }
            return Err(failure);
        }
    }
    Ok(Done { sentence: sentence(places.len()), next: href("/dead-letters", &connector.name) })
}
