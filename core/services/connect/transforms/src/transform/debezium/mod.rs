//! Debezium's transforms of change events.

mod document;
mod event_router;
mod names;
mod new_document_state;
mod new_record_state;
mod payload;
mod table_router;

use klamm_connect_api::{ConfigKey, ConfigType, Data, Error, Schema, Validator, Value};

use crate::transform::fields;
pub use document::extended_json;
pub(super) use event_router::EventRouter;
pub use names::NameAdjustment;
pub(super) use new_document_state::ExtractNewDocumentState;
pub(super) use new_record_state::ExtractNewRecordState;
pub(super) use table_router::TableRouter;

/// The keys that Debezium has removed from its transforms, with their successors.
pub(crate) const REMOVED_KEYS: [(&str, &str); 6] = [
    ("drop.tombstones", "delete.tombstone.handling.mode"),
    ("delete.handling.mode", "delete.tombstone.handling.mode"),
    ("add.source.fields", "add.fields"),
    ("operation.header", "add.headers"),
    ("debezium.op.invalid.behavior", "table.op.invalid.behavior"),
    ("table.fields.additional.error.on.missing", "table.field.additional.missing"),
];

/// The schema of the data, if it is that of a change event.
fn envelope_schema(data: &Data) -> Option<&Schema> {
    data.schema.as_ref().filter(|schema| schema.name().is_some_and(|name| name.ends_with(".Envelope")))
}

/// A field of a struct, with its default value instead of null.
fn field(schema: &Schema, values: &[Value], name: &str) -> Result<Data, Error> {
    let at = fields::require_field(schema, name)?;
    let field = &schema.fields()[at];
    Ok(Data::new(field.schema.clone(), fields::Defaults(true).or_default(field, values[at].clone())))
}

fn wrong_type(name: &str, expected: &str, found: &Value) -> Error {
    Error::data(format!("the field {name} must be {expected}, but is {}", found.type_name()))
}

fn boolean_key(name: &str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::Boolean, documentation)
}

fn choice_key(name: &str, choices: &'static [&'static str], documentation: &'static str) -> ConfigKey {
    fields::text_key(name, documentation).validator(Validator::OneOf(choices))
}

#[cfg(test)]
mod tests;
