//! Producing keys and values from JSON, validated against their schemas.

use klamm_client::producer::ProducerRecord;

use crate::Visit;
use klamm_cli_base::exit::{Exit, Failure};
use klamm_cli_base::schemas::{Part, SchemaChoice};

const PARTS: [Part; 2] = [Part::Key, Part::Value];

/// The subjects of a topic that exist, or may exist because the registry does not respond.
pub(super) fn subjects(visit: &Visit<'_>, topic: &str) -> Vec<(Part, String)> {
    let Some(registry) = visit.registry() else { return Vec::new() };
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
pub(super) fn encode(record: &mut ProducerRecord, visit: &Visit<'_>) -> Result<(), Failure> {
    let fields = visit.fields;
    for part in PARTS.into_iter().filter(|part| fields.is_set(&field(*part))) {
        let refuse = |why: String| Failure::new(Exit::Usage, "the record was not sent", why);
        let subject = part.subject(&record.topic);
        let encoder = visit
            .registry()
            .map(|registry| registry.encoder(&subject, &SchemaChoice::default()))
            .transpose()?;
        let encoder =
            encoder.flatten().ok_or_else(|| refuse(format!("the subject {subject} has no schema")))?;
        part.encode(record, &encoder).map_err(refuse)?;
    }
    Ok(())
}
