//! Sending a record by hand.

use bytes::Bytes;
use klamm_core::client::consumer::ConsumerRecord;
use klamm_core::client::producer::{
    Header, Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_reports::html::Page;

use super::fields::encoded;
use super::reading::Search;
use super::{Done, Visit};
use crate::connection::{entropy, runtime, spawn};
use crate::exit::{Exit, Failure};

/// The form; filled in with the record that is to be sent again.
pub(super) fn form(visit: &Visit<'_>, page: &mut Page, search: &Search, records: &[ConsumerRecord]) {
    let topic = &search.topic;
    let Some(form) = visit.form("/records/send", &format!("/records?topic={}", encoded(topic))) else {
        return;
    };
    let again = records.first().filter(|_| visit.fields.is_set("again"));
    let text = |bytes: Option<&Bytes>| {
        bytes.and_then(|it| std::str::from_utf8(it).ok()).unwrap_or_default().to_owned()
    };
    let is_text = |bytes: Option<&Bytes>| bytes.is_none_or(|bytes| std::str::from_utf8(bytes).is_ok());
    if again.is_some_and(|record| !is_text(record.key.as_ref()) || !is_text(record.value.as_ref())) {
        page.paragraph(
            "The record to be sent again holds bytes that are no text, so it cannot be sent from here.",
        );
        return;
    }
    let key = text(again.and_then(|record| record.key.as_ref()));
    let value = text(again.and_then(|record| record.value.as_ref()));
    let headers = again.map(|record| &*record.headers).unwrap_or_default().iter();
    let headers: Vec<String> =
        headers.map(|(name, value)| format!("{name}: {}", text(value.as_ref()))).collect();
    let form = form
        .hidden("topic", topic)
        .text("Key; empty for none", "key", &key)
        .text("Partition; empty to let the key decide", "partition", "")
        .lines("Value", "value", &value)
        .tick("no value: delete the key from a compacted topic", "tombstone")
        .lines("Headers, one NAME: VALUE a line", "headers", &headers.join("\n"));
    page.raw(&form.button("Send"));
}

fn read_headers(text: &str) -> Result<Vec<Header>, Failure> {
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let header = |line: &str| match line.split_once(':') {
        Some((name, value)) => Ok((name.trim().into(), Some(value.trim().to_owned().into()))),
        None => Err(Failure::new(
            Exit::Usage,
            "the headers cannot be used",
            format!("`{line}` is no NAME: VALUE"),
        )),
    };
    lines.map(header).collect()
}

pub(super) fn send(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let fields = visit.fields;
    let topic = fields.needed("topic")?.to_owned();
    let some = |text: &str| (!text.is_empty()).then(|| Bytes::from(text.to_owned()));
    // Browsers end lines with two characters, whatever was typed.
    let value = fields.raw("value").replace("\r\n", "\n");
    let record = ProducerRecord {
        topic: topic.as_str().into(),
        partition: fields.number("partition")?,
        key: some(fields.raw("key")),
        value: (!fields.is_set("tombstone")).then(|| value.into()),
        headers: read_headers(fields.raw("headers"))?,
        ..ProducerRecord::default()
    };
    let options = &visit.session.options;
    let mut cluster = options.config("klamm-console")?;
    cluster.request_timeout_ms = options.timeout_ms();
    let config = ProducerConfig {
        cluster,
        linger_ms: 0,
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
                    let sentence = format!("Sent a record to {partition}{place}.");
                    return Ok(Done { sentence, next: format!("/records?topic={}", encoded(&topic)) });
                }
                Some(ProducerOutcome::Failed { reason, maybe_written, .. }) => {
                    let failure = Failure::new(Exit::Failure, "the record was not acknowledged", reason);
                    let next = if maybe_written { "it may be in the log all the same" } else { "" };
                    return Err(failure.next(next));
                }
                Some(_) => {}
                None => {
                    return Err(Failure::new(
                        Exit::Failure,
                        "the record was not sent",
                        "the client has ended",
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
