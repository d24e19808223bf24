//! MongoDB's Extended JSON as a struct with an inferred schema.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use klamm_connect_api::{Data, Error, Field, Kind, Schema, Value};
use serde_json::{Map, Value as Json, json};

use super::NameAdjustment;
use crate::budget::Growth;

/// Parses any mode of Extended JSON, and rewrites what only the legacy mode has: `NaN`, `Infinity` and `$regex`.
///
/// # Errors
/// The text is not JSON.
pub fn extended_json(text: &str) -> Result<Json, Error> {
    let parsed = serde_json::from_str(text).or_else(|_| serde_json::from_str(&wrap_non_finite(text)));
    let mut json = parsed.map_err(|error| Error::data(format!("A document is not valid JSON: {error}")))?;
    if text.contains("\"$options\"") || text.contains("\"$type\"") {
        rewrite_legacy_forms(&mut json);
    }
    Ok(json)
}

fn wrap_non_finite(mut rest: &str) -> String {
    let (mut out, mut is_quoted, mut is_escaped) = (String::new(), false, false);
    while let Some(next) = rest.chars().next() {
        let word =
            ["NaN", "Infinity", "-Infinity"].into_iter().find(|word| !is_quoted && rest.starts_with(word));
        match word {
            Some(word) => out += &json!({"$numberDouble": word}).to_string(),
            None => out.push(next),
        }
        (is_quoted, is_escaped) = (is_quoted ^ (next == '"' && !is_escaped), next == '\\' && !is_escaped);
        rest = &rest[word.map_or(next.len_utf8(), str::len)..];
    }
    out
}

fn rewrite_legacy_forms(json: &mut Json) {
    match json {
        Json::Object(fields) if fields.keys().eq(["$regex", "$options"]) => {
            *json =
                json!({"$regularExpression": {"pattern": fields["$regex"], "options": fields["$options"]}})
        }
        Json::Object(fields) if fields.keys().eq(["$binary", "$type"]) => {
            *json = json!({"$binary": {"base64": fields["$binary"], "subType": fields["$type"]}});
        }
        Json::Object(fields) => fields.values_mut().for_each(rewrite_legacy_forms),
        Json::Array(elements) => elements.iter_mut().for_each(rewrite_legacy_forms),
        _ => {}
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Inference {
    /// Whether an array becomes a struct with the fields `_0`, `_1` and so on.
    pub(super) numbers_elements: bool,
    pub(super) names: NameAdjustment,
}

impl Inference {
    pub(super) fn data(self, name: &str, document: Json) -> Result<Data, Error> {
        let (schema, mut values) = self.column(name, vec![document], &mut Growth::default())?;
        Ok(Data::new(schema.with_optional(false), values.remove(0)))
    }

    /// One schema for all values at the same place of a document, and those values.
    fn column(
        self,
        name: &str,
        mut values: Vec<Json>,
        growth: &mut Growth,
    ) -> Result<(Schema, Vec<Value>), Error> {
        growth.add(name.len() + values.len())?;
        let is_pattern = values.iter().any(|value| value.get("$regularExpression").is_some());
        let name = if is_pattern { "io.debezium.mongodb.regex" } else { name };
        values.iter_mut().for_each(|value| self.unwrap(value));
        let mixed = || {
            Error::data(format!("the elements of {name} differ in their types: set array.encoding=document"))
        };
        let scalars: Vec<Option<(Kind, Value)>> = values.iter().map(scalar).collect();
        let present = || values.iter().zip(&scalars).filter(|(value, _)| !value.is_null());

        let kind = match present().next() {
            None => Kind::String,
            Some((_, Some((kind, _))))
                if present().all(|(_, other)| other.as_ref().is_some_and(|other| other.0 == *kind)) =>
            {
                kind.clone()
            }
            _ if present().all(|(value, _)| value.is_array()) => return self.arrays(name, values, growth),
            _ if present().all(|(value, scalar)| value.is_object() && scalar.is_none()) => {
                return self.structs(name, values, growth);
            }
            _ => return Err(mixed()),
        };
        Ok((
            Schema::optional(kind),
            scalars.into_iter().map(|scalar| scalar.map_or(Value::Null, |(_, value)| value)).collect(),
        ))
    }

    fn unwrap(self, value: &mut Json) {
        if let Some(pattern) = value.get("$regularExpression") {
            *value = json!({"regex": pattern["pattern"], "options": pattern["options"]});
        } else if let Some(elements) = value.as_array_mut().filter(|_| self.numbers_elements) {
            *value = elements
                .drain(..)
                .enumerate()
                .map(|(index, element)| (format!("_{index}"), element))
                .collect();
        }
    }

    fn arrays(
        self,
        name: &str,
        mut arrays: Vec<Json>,
        growth: &mut Growth,
    ) -> Result<(Schema, Vec<Value>), Error> {
        let all = arrays.iter_mut().filter_map(Json::as_array_mut).flatten().map(Json::take).collect();
        let (element, values) = self.column(name, all, growth)?;

        let mut values = values.into_iter();
        let array = |json: &Json| {
            json.as_array()
                .map_or(Value::Null, |elements| Value::Array(values.by_ref().take(elements.len()).collect()))
        };
        Ok((Schema::optional(Kind::Array(element)), arrays.iter().map(array).collect()))
    }

    fn structs(
        self,
        name: &str,
        mut objects: Vec<Json>,
        growth: &mut Growth,
    ) -> Result<(Schema, Vec<Value>), Error> {
        let mut seen = BTreeMap::new();
        let keys: Vec<String> = objects
            .iter()
            .filter_map(Json::as_object)
            .flat_map(Map::keys)
            .filter(|key| seen.insert(*key, ()).is_none())
            .cloned()
            .collect();

        let (mut fields, mut rows) = (Vec::new(), vec![Vec::new(); objects.len()]);
        for key in keys {
            let (cells, field) = (
                objects
                    .iter_mut()
                    .map(|object| object.get_mut(&key).map(Json::take).unwrap_or_default())
                    .collect(),
                self.names.field_name(&key),
            );
            let (schema, values) = self.column(&format!("{name}.{field}"), cells, growth)?;
            rows.iter_mut().zip(values).for_each(|(row, value)| row.push(value));
            fields.push(Field::new(field, schema));
        }

        let rows = rows
            .into_iter()
            .zip(&objects)
            .map(|(row, object)| if object.is_null() { Value::Null } else { Value::Struct(row) });
        Ok((Schema::optional(Kind::Struct(fields)).with_name(Some(name.into())), rows.collect()))
    }
}

fn scalar(json: &Json) -> Option<(Kind, Value)> {
    let long = |json: &Json| json.as_i64().or_else(|| json["$numberLong"].as_str()?.parse().ok());
    let (tag, inner) = json
        .as_object()
        .and_then(|fields| fields.iter().next())
        .map_or(("", json), |(tag, inner)| (tag, inner));
    Some(match (tag, json) {
        (_, Json::Bool(flag)) => (Kind::Boolean, Value::Boolean(*flag)),
        (_, Json::Number(number)) => match number.as_i64() {
            Some(whole) => i32::try_from(whole)
                .map_or((Kind::Int64, Value::Int64(whole)), |small| (Kind::Int32, Value::Int32(small))),
            None => (Kind::Float64, Value::Float64(number.as_f64()?)),
        },
        (_, Json::String(_)) | ("$oid" | "$numberDecimal" | "$code" | "$symbol", _) => {
            (Kind::String, inner.as_str()?.into())
        }
        ("$numberLong", _) => (Kind::Int64, Value::Int64(long(json)?)),
        ("$numberDouble", _) => (Kind::Float64, Value::Float64(inner.as_str()?.parse().ok()?)),
        ("$binary", _) => (
            Kind::Bytes,
            Value::Bytes(STANDARD.decode(inner.as_str().or(inner["base64"].as_str())?).ok()?.into()),
        ),
        ("$date", _) => (
            Kind::Timestamp,
            Value::Timestamp(
                long(inner)
                    .or_else(|| Some(inner.as_str()?.parse::<jiff::Timestamp>().ok()?.as_millisecond()))?,
            ),
        ),
        ("$timestamp", _) => (Kind::Timestamp, Value::Timestamp(inner["t"].as_i64()?.checked_mul(1000)?)),
        _ => return None,
    })
}
