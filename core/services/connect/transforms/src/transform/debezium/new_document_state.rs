//! `ExtractNewDocumentState`, which replaces a change event of MongoDB by its document.

use klamm_connect_api::{Config, ConfigDef, Data, Error, Field, Record, Schema, Settings, Value};
use serde_json::{Map, Value as Json, json};

use super::document::{Inference, extended_json};
use super::new_record_state::{Deletes, ExtractNewRecordState, Rules};
use super::{NameAdjustment, boolean_key, choice_key, envelope_schema, field};
use crate::plugin::{Invalid, Part};
use crate::transform::flatten::Flatten;
use crate::transform::{DataTransform as _, Outcome, Transform, fields};

const DELIMITER: &str = "flatten.struct.delimiter";
const WITH_ID: &str = "delete.tombstone.handling.mode.rewrite-with-id";

#[derive(Clone, Debug)]
pub(in crate::transform) struct ExtractNewDocumentState {
    rules: Rules,
    inference: Inference,
    schema_names: NameAdjustment,
    flatten: Option<Flatten>,
    keeps_id: bool,
}

impl Transform for ExtractNewDocumentState {
    fn definition() -> ConfigDef {
        ExtractNewRecordState::definition()
            .key(
                choice_key(
                    "array.encoding",
                    &["array", "document"],
                    "With document, an array becomes a struct.",
                )
                .default("array"),
            )
            .key(boolean_key("flatten.struct", "Whether nested documents become fields.").default("false"))
            .key(fields::text_key(DELIMITER, "The text between the names of nested fields.").default("_"))
            .key(choice_key(
                "field.name.adjustment.mode",
                NameAdjustment::MODES,
                "How field names are made valid for Avro.",
            ))
            .key(choice_key(
                "schema.name.adjustment.mode",
                NameAdjustment::MODES,
                "How schema names are made valid for Avro.",
            ))
            .key(boolean_key(WITH_ID, "Whether a rewritten delete has the field _id.").default("false"))
    }

    fn new(settings: &Settings, part: Part) -> Result<Self, Invalid> {
        if let Some(key) = ["route.by.field", "drop.fields.header.name"]
            .into_iter()
            .find(|key| settings.given(key).is_some())
        {
            return Err(Invalid::new(key, "it is not supported for documents"));
        }
        let delimiter = Config::from([("delimiter".into(), fields::text(settings, DELIMITER).to_string())]);
        let flatten =
            Flatten::new(&Flatten::definition().parse(&delimiter).expect("any text is a delimiter"))?;
        let adjustment = |key| NameAdjustment::of_mode(settings.text(key).unwrap_or_default());
        Ok(Self {
            rules: ExtractNewRecordState::new(settings, part)?.rules,
            inference: Inference {
                numbers_elements: settings.is("array.encoding", "document"),
                names: adjustment("field.name.adjustment.mode"),
            },
            schema_names: adjustment("schema.name.adjustment.mode"),
            flatten: settings.boolean("flatten.struct").then_some(flatten),
            keeps_id: settings.boolean(WITH_ID),
        })
    }

    fn apply(&mut self, record: &mut Record, _: Option<i64>) -> Result<Outcome, Error> {
        let key = record
            .key
            .schema
            .as_ref()
            .filter(|schema| schema.name().is_some_and(|name| name.ends_with(".Key")));
        let (Some(key), Value::Struct(key_values)) = (key, &record.key.value) else {
            return Ok(Outcome::Keep);
        };
        let id = parsed(key, key_values, "id")?;

        match (envelope_schema(&record.value), &record.value.value) {
            (_, Value::Null) => {
                if matches!(self.rules.tombstone(record), Outcome::Drop) {
                    return Ok(Outcome::Drop);
                }
            }
            (Some(schema), Value::Struct(envelope)) if envelope.len() == schema.fields().len() => {
                let Some(document) = self.document(schema, envelope, &id)? else { return Ok(Outcome::Drop) };
                let [added, headers] = self.rules.additions(schema, envelope)?;
                record.headers.extend(headers);
                record.value = self.value(schema, document, added)?;
            }
            _ => return Ok(Outcome::Keep),
        }

        // Debezium's key has no name, and Java prints that as "null" in the names of nested structs.
        record.key = self.inference.data("null", json!({"id": id}))?;
        record.key.schema = record.key.schema.take().map(|schema| schema.with_name(None));
        Ok(Outcome::Keep)
    }
}

impl ExtractNewDocumentState {
    /// `None` drops the record, and an empty document is a tombstone.
    fn document(
        &self,
        schema: &Schema,
        envelope: &[Value],
        id: &Json,
    ) -> Result<Option<Map<String, Json>>, Error> {
        let (after, update) =
            (parsed(schema, envelope, "after")?, field(schema, envelope, "updateDescription")?);
        let (is_delete, is_rewritten) =
            (after.is_null() && update.value.is_null(), self.rules.deletes == Deletes::Rewritten);
        let json = match (&update.schema, &update.value) {
            (Some(schema), Value::Struct(update))
                if after.is_null() && update.len() == schema.fields().len() =>
            {
                parsed(schema, update, "updatedFields")?
            }
            _ if is_delete && self.rules.deletes == Deletes::Dropped => return Ok(None),
            _ if is_delete && is_rewritten => parsed(schema, envelope, "before")?,
            _ => after,
        };

        let mut document = if let Json::Object(fields) = json { fields } else { Map::new() };
        if !update.value.is_null() {
            document.entry("_id").or_insert_with(|| id.clone());
        }
        if is_rewritten {
            document.insert("__deleted".into(), is_delete.into());
        }
        if is_rewritten && self.keeps_id {
            document.entry("_id").or_insert_with(|| id.clone());
        }
        Ok(Some(document))
    }

    fn value(
        &mut self,
        envelope: &Schema,
        document: Map<String, Json>,
        added: Vec<klamm_connect_api::Header>,
    ) -> Result<Data, Error> {
        if document.is_empty() {
            return Ok(Data::default());
        }
        let name = self
            .schema_names
            .schema_name(envelope.name().map_or("", |name| name.trim_end_matches(".Envelope")));
        let mut data = self.inference.data(&name, document.into())?;

        if let (Some(schema), Value::Struct(values)) = (&mut data.schema, &mut data.value) {
            let more = added
                .iter()
                .filter_map(|added| Some(Field::new(added.name.clone(), added.data.schema.clone()?)));
            *schema = fields::with_fields(schema, schema.fields().iter().cloned().chain(more).collect())?;
            values.extend(added.into_iter().map(|added| added.data.value));
        }
        self.flatten.as_mut().map_or(Ok(()), |flatten| flatten.apply(&mut data))?;
        Ok(data)
    }
}

fn parsed(schema: &Schema, values: &[Value], name: &str) -> Result<Json, Error> {
    field(schema, values, name)?.value.as_str().map_or(Ok(Json::Null), extended_json)
}
