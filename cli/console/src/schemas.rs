//! Keys and values as JSON, if the console has a schema registry.

use bytes::Bytes;
use klamm_client::consumer::ConsumerRecord;
use klamm_client::producer::ProducerRecord;

use super::fields::Fields;
use super::shown;
use klamm_cli_base::exit::{Exit, Failure};
use klamm_cli_base::schemas::{Part, SchemaChoice, of_console};

const PARTS: [Part; 2] = [Part::Key, Part::Value];

/// The HTML of a key or value, with its schema's id. Bytes that cannot be converted are shown with the reason.
pub(super) fn content(record: &ConsumerRecord, part: Part) -> String {
    let original = || shown::content(part.of(record).map(|bytes| &**bytes));
    let Some(decoded) = of_console().and_then(|registry| registry.decode(record, part)) else {
        return original();
    };
    let id = decoded.id_text();
    let (html, note) = match &decoded.json {
        Ok(json) => (shown::content(Some(json)), format!("schema {id}")),
        Err(why) => (original(), format!("schema {id}: {why}")),
    };
    format!("{html}<p class=\"quiet\">{}</p>", shown::name(&note))
}

/// The bytes that a search looks at: the JSON, or else the key or value itself.
pub(super) fn searched(record: &ConsumerRecord, part: Part) -> Option<Bytes> {
    let json = of_console().and_then(|registry| registry.decode(record, part)?.json.ok());
    json.or_else(|| part.of(record).cloned())
}

/// The subjects of a topic that exist, or may exist because the registry does not respond.
pub(super) fn subjects(topic: &str) -> Vec<(Part, String)> {
    let Some(registry) = of_console() else { return Vec::new() };
    let subjects = PARTS.into_iter().map(|part| (part, part.subject(topic)));
    subjects
        .filter(|(_, subject)| !matches!(registry.encoder(subject, &SchemaChoice::default()), Ok(None)))
        .collect()
}

/// The checkbox that asks for the conversion of a part.
pub(super) fn field(part: Part) -> String {
    format!("convert-{}", part.name())
}

/// Converts the parts for which the form asks.
pub(super) fn encode(record: &mut ProducerRecord, fields: &Fields) -> Result<(), Failure> {
    for part in PARTS.into_iter().filter(|part| fields.is_set(&field(*part))) {
        let refuse = |why: String| Failure::new(Exit::Usage, "the record was not sent", why);
        let subject = part.subject(&record.topic);
        let encoder =
            of_console().map(|registry| registry.encoder(&subject, &SchemaChoice::default())).transpose()?;
        let encoder =
            encoder.flatten().ok_or_else(|| refuse(format!("the subject {subject} has no schema")))?;
        part.encode(record, &encoder).map_err(refuse)?;
    }
    Ok(())
}
