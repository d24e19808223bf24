//! `--from-json`: reads the lines of `klamm consume -o json`.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use klamm_client::producer::ProducerRecord;
use serde_json::Value;

use crate::schemas::{Encoder, Part, Registry, SchemaChoice};

pub(super) struct Copies {
    registry: Option<Arc<dyn Registry>>,
    /// For a topic without a schema, which gets the records with their own.
    by_id: BTreeMap<i32, Encoder>,
}

impl Copies {
    pub(super) fn new(registry: Option<Arc<dyn Registry>>) -> Self {
        Self { registry, by_id: BTreeMap::new() }
    }

    pub(super) fn read(
        &mut self,
        line: &[u8],
        encoders: &[(Part, Encoder)],
        into: &mut ProducerRecord,
    ) -> Result<(), String> {
        let json: Value = serde_json::from_slice(line).map_err(|error| format!("it is not JSON: {error}"))?;
        json.get("value").ok_or("it has no field `value`, as the output of `klamm consume -o json` has")?;
        (into.key, into.value) =
            (self.part(&json, Part::Key, encoders)?, self.part(&json, Part::Value, encoders)?);
        into.timestamp_ms = json["timestamp"].as_i64().filter(|ms| *ms >= 0);
        for header in json
            .get("headers")
            .map(|headers| headers.as_array().ok_or("`headers` is not an array"))
            .transpose()?
            .into_iter()
            .flatten()
        {
            let name = header["name"].as_str().ok_or("a header has no name")?;
            // A converted record has its schema id in front, not in `__value_schema_id`.
            let is_replaced = [Part::Key, Part::Value].iter().any(|part| {
                name == format!("__{}_schema_id", part.name()) && schema_id(&json, *part).is_some()
            });
            if !is_replaced {
                into.headers.push((name.into(), bytes(&header["value"])?));
            }
        }
        Ok(())
    }

    fn part(
        &mut self,
        json: &Value,
        part: Part,
        encoders: &[(Part, Encoder)],
    ) -> Result<Option<Bytes>, String> {
        let (content, own) = (&json[part.name()], encoders.iter().find(|(of, _)| *of == part));
        let encoded = match (schema_id(json, part), own) {
            (Some(_), Some((_, encoder))) => encoder(content.to_string().as_bytes()),
            (Some(id), None) => self
                .encoder(id, &part.subject(json["topic"].as_str().unwrap_or_default()))?(
                content.to_string().as_bytes(),
            ),
            (None, _) => match (bytes(content)?, own) {
                (Some(text), Some((_, encoder))) if !text.starts_with(&[0]) => encoder(&text),
                (original, _) => return Ok(original),
            },
        };
        encoded.map(Some).map_err(|why| format!("the {} does not match its schema: {why}", part.name()))
    }

    fn encoder(&mut self, id: &Value, subject: &str) -> Result<&Encoder, String> {
        let unknown =
            || format!("the schema {id} is unknown here: use --schema, or consume with --schema-registry ''");
        match self.by_id.entry(id.as_i64().and_then(|id| id.try_into().ok()).ok_or_else(unknown)?) {
            Entry::Occupied(known) => Ok(known.into_mut()),
            Entry::Vacant(place) => {
                let mut choice = SchemaChoice::default();
                choice.id = Some(*place.key());
                let found = self.registry.as_ref().ok_or_else(unknown)?.encoder(subject, &choice);
                Ok(place.insert(found.map_err(|failure| failure.to_string())?.ok_or_else(unknown)?))
            }
        }
    }
}

/// The id of the schema with which the part was decoded.
fn schema_id(json: &Value, part: Part) -> Option<&Value> {
    json.get(format!("{}_schema_id", part.name()))
        .filter(|_| json.get(format!("{}_error", part.name())).is_none())
}

fn bytes(json: &Value) -> Result<Option<Bytes>, String> {
    Ok(Some(match (json, json["base64"].as_str()) {
        (Value::Null, _) => return Ok(None),
        (Value::String(text), _) => text.clone().into(),
        (Value::Object(fields), Some(text)) if fields.len() == 1 => {
            STANDARD.decode(text).map_err(|error| format!("invalid Base64: {error}"))?.into()
        }
        _ => json.to_string().into(),
    }))
}
