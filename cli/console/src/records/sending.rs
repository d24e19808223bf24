//! Sending a record by hand.

use bytes::Bytes;
use klamm_client::consumer::ConsumerRecord;
use klamm_client::producer::{
    Header, Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_net::untrusted::is_hidden;
use maud::{Markup, html};

use super::reading::record_at;
use super::schemas;
use crate::fields::{Fields, encoded};
use crate::{CLIENT_ID, Done, Visit, ui};
use klamm_cli_base::connection::{entropy, runtime, spawn};
use klamm_cli_base::exit::{Exit, Failure};

const SEND: &str = "/records/send";
/// A longer key or value is not offered for editing.
const EDITED_BYTES_MAX: usize = 256 << 10;

/// The text of a key or value, if it passes through a form field unchanged. Browsers replace zero bytes and rewrite line ends.
fn editable(bytes: Option<&Bytes>, has_lines: bool) -> Option<&str> {
    let text = std::str::from_utf8(bytes.map_or(&[][..], |bytes| bytes)).ok()?;
    let is_kept = |character: char| !is_hidden(character) || has_lines && matches!(character, '\n' | '\t');
    (text.len() <= EDITED_BYTES_MAX && text.chars().all(is_kept)).then_some(text)
}

/// The same for headers.
fn editable_headers(headers: &[Header]) -> Option<String> {
    let line = |(name, value): &Header| {
        (!name.contains(is_hidden)).then_some(format!("{name}: {}", editable(value.as_ref(), false)?))
    };
    let text = headers.iter().map(line).collect::<Option<Vec<_>>>()?.join("\n");
    (text.len() <= EDITED_BYTES_MAX && read_headers(&text).is_ok_and(|read| read == headers)).then_some(text)
}

/// The form. For "send again" it names the original record, and has fields for those parts of it that are text.
pub(super) fn panel(visit: &mut Visit<'_>, topic: &str) -> Result<Option<Markup>, Failure> {
    let (fields, mut partition, mut notes) = (visit.fields, String::new(), Vec::new());
    let Some(form) = visit.form(SEND, &format!("/records{}", fields.with(&[("live", "")]))) else {
        return Ok(None);
    };
    let mut form = form.hidden("topic", topic);
    let mut record = ProducerRecord { value: Some(Bytes::new()), ..ProducerRecord::default() };
    if fields.is_set("again")
        && let (Some(index), Some(offset)) = (fields.number("partition")?, fields.number::<i64>("at")?)
    {
        super::Mask::refuse(topic)?;
        let ConsumerRecord { key, value, headers, .. } = record_at(visit, topic, index, offset)?;
        record = ProducerRecord { key, value, headers, ..record };
        partition = index.to_string();
        form = form.hidden("source-partition", &partition).hidden("source-offset", &offset.to_string());
        notes.push(format!(
            "Sends offset {offset} of partition {partition} again. Key, value and headers keep their original bytes unless you edit them."
        ));
    }
    let mut fixed = Vec::new();
    match editable(record.key.as_ref(), false) {
        Some(key) => form = form.hinted("Key", "key", key, "null"),
        None => fixed.push("key"),
    }
    form = form.hinted("Partition", "partition", &partition, "chosen by key");
    let subjects = schemas::subjects(visit, topic);
    let of_value = subjects.iter().find(|(part, _)| part.name() == "value" && !fields.is_set("again"));
    let example = of_value.and_then(|(_, subject)| super::example::of(visit, subject));
    match editable(record.value.as_ref(), true) {
        Some(value) => form = form.lines("Value", "value", example.as_deref().unwrap_or(value), 6),
        None => fixed.push("value"),
    }
    for (part, subject) in subjects {
        if !fixed.contains(&part.name()) {
            let label =
                format!("Validate and convert the {} with the latest schema of {subject}", part.name());
            form = form.checkbox(&label, &schemas::field(part), !fields.is_set("again"));
        }
    }
    form = form.checkbox("Send a tombstone (null value)", "tombstone", record.value.is_none());
    match editable_headers(&record.headers) {
        Some(headers) => form = form.lines("Headers (one NAME: VALUE per line)", "headers", &headers, 2),
        None => fixed.push("headers"),
    }
    if !fixed.is_empty() {
        notes.push(format!("Not editable as text, and sent unchanged: {}.", fixed.join(", ")));
    }
    let content = html! { @for note in &notes { (ui::note(note)) } (form.button("Send")) };
    Ok(Some(ui::panel(
        "send-a-record",
        "Produce a record",
        fields.is_set("again") || visit.has_failed(SEND),
        &content,
    )))
}

/// Applies the fields that differ from what the form was filled in with.
fn edit(record: &mut ProducerRecord, fields: &Fields) -> Result<(), Failure> {
    let edited = |name: &str, shown: Option<&str>| {
        let (_, text) = fields.0.iter().find(|(field, _)| field == name)?;
        // Browsers end lines with two characters, whatever was typed.
        Some(text.replace("\r\n", "\n")).filter(|text| Some(text.as_str()) != shown)
    };
    if let Some(key) = edited("key", editable(record.key.as_ref(), false)) {
        record.key = (!key.is_empty()).then(|| key.into());
    }
    let value =
        edited("value", editable(record.value.as_ref(), true)).map(Bytes::from).or(record.value.take());
    record.value = (!fields.is_set("tombstone")).then(|| value.unwrap_or_default());
    if let Some(headers) = edited("headers", editable_headers(&record.headers).as_deref()) {
        record.headers = read_headers(&headers)?;
    }
    Ok(())
}

fn read_headers(text: &str) -> Result<Vec<Header>, Failure> {
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let header = |line: &str| match line.split_once(':') {
        Some((name, value)) => Ok((name.trim().into(), Some(value.trim().to_owned().into()))),
        None => Err(Failure::new(
            Exit::Usage,
            "invalid headers",
            format!("`{line}` is not of the form NAME: VALUE"),
        )),
    };
    lines.map(header).collect()
}

pub(crate) fn send(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let fields = visit.fields;
    let topic = fields.needed("topic")?.to_owned();
    let mut record = ProducerRecord {
        topic: topic.as_str().into(),
        partition: fields.number("partition")?,
        ..ProducerRecord::default()
    };
    if let (Some(partition), Some(offset)) =
        (fields.number("source-partition")?, fields.number("source-offset")?)
    {
        super::Mask::refuse(&topic)?;
        let ConsumerRecord { key, value, headers, .. } = record_at(visit, &topic, partition, offset)?;
        record = ProducerRecord { key, value, headers, ..record };
    }
    edit(&mut record, fields)?;
    schemas::encode(&mut record, visit)?;
    let sentence = format!("Sent a record to {}.", produce(visit, record)?);
    Ok(Done { sentence, next: format!("/records?topic={}", encoded(&topic)) })
}

/// Produces one record as the visitor. Returns its place, such as `orders-0 at offset 7`.
pub(crate) fn produce(visit: &Visit<'_>, record: ProducerRecord) -> Result<String, Failure> {
    let options = &visit.session.login.options;
    let mut cluster = options.config(CLIENT_ID)?;
    cluster.request_timeout_ms = options.timeout_ms();
    let config = ProducerConfig {
        cluster,
        linger_ms: 0,
        // The topic's max.message.bytes decides.
        max_request_size: record.size_upper_bound() + 1_024,
        max_block_ms: options.timeout_ms(),
        delivery_timeout_ms: 2 * options.timeout_ms(),
        ..ProducerConfig::default()
    };
    let runtime = runtime(options)?;
    let mut client = spawn(&runtime, Producer::new(config, entropy()));
    runtime.block_on(async {
        client.command(ProducerCommand::Send(RecordId(0), record)).await;
        loop {
            match client.outcome().await {
                Some(ProducerOutcome::Delivered { partition, offset, .. }) => {
                    let place = offset.map_or_else(String::new, |offset| format!(" at offset {offset}"));
                    return Ok(format!("{partition}{place}"));
                }
                Some(ProducerOutcome::Failed { reason, maybe_written, .. }) => {
                    let failure = Failure::new(Exit::Failure, "the record was not acknowledged", reason);
                    let next = if maybe_written { "it may still have been written" } else { "" };
                    return Err(failure.next(next));
                }
                Some(_) => {}
                None => {
                    return Err(Failure::new(
                        Exit::Failure,
                        "the record was not sent",
                        "the producer has stopped",
                    ));
                }
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_are_read_line_by_line() {
        let read = read_headers("trace: a:b\r\n\nempty:\n").expect("legal");
        let expected: [Header; 2] =
            [("trace".into(), Some("a:b".into())), ("empty".into(), Some(Bytes::new()))];
        assert_eq!(read, expected);
        assert!(read_headers("nonsense").is_err());
    }
}
