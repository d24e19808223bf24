//! The Avro schemas of `output.schema.key` and `output.schema.value`. Unlike in Avro, the name of a field may be a dotted path.

use std::collections::BTreeMap;

use klamm_connect_api::{Field, Kind, Schema};
use serde_json::Value as Json;

use crate::json::{RELAXED, raw};

pub(super) const KEY: &str =
    r#"{"type": "record", "name": "keySchema", "fields": [{"name": "_id", "type": "string"}]}"#;

pub(super) fn change_stream() -> Schema {
    let record = |name: &str, fields| {
        Field::new(name, Schema::optional(Kind::Struct(fields)).with_name(Some(name.into())))
    };
    let (text, required) = (
        |name| Field::new(name, Schema::optional(Kind::String)),
        |name| Field::new(name, Schema::new(Kind::String)),
    );
    let list = |name, element| Field::new(name, Schema::optional(Kind::Array(element)));
    let truncated =
        record("truncatedArray", vec![required("field"), Field::new("newSize", Schema::new(Kind::Int32))])
            .schema
            .with_optional(false);
    let fields = vec![
        required("_id"),
        text("operationType"),
        text("fullDocumentBeforeChange"),
        text("fullDocument"),
        record("ns", vec![required("db"), text("coll")]),
        record("to", vec![required("db"), text("coll")]),
        text("documentKey"),
        record(
            "updateDescription",
            vec![
                text("updatedFields"),
                list("removedFields", Schema::new(Kind::String)),
                list("truncatedArrays", truncated),
                text("disambiguatedPaths"),
            ],
        ),
        text("clusterTime"),
        Field::new("txnNumber", Schema::optional(Kind::Int64)),
        record("lsid", vec![required("id"), required("uid")]),
    ];
    record("ChangeStream", fields).schema.with_optional(false)
}

pub(super) fn parse(text: &str) -> Result<Schema, String> {
    let json = serde_json::from_str(text).map_err(|error| error.to_string())?;
    schema(&json, &mut BTreeMap::new()).ok_or_else(|| {
        "expected an Avro schema without enum, fixed, recursion, or unions of several types".into()
    })
}

fn schema(json: &Json, named: &mut BTreeMap<String, Schema>) -> Option<Schema> {
    if let Some(branches) = json.as_array() {
        let [only] = branches.iter().filter(|branch| *branch != "null").collect::<Vec<_>>()[..] else {
            return None;
        };
        return Some(schema(only, named)?.with_optional(branches.len() > 1));
    }
    Some(Schema::new(match json.as_str().or(json["type"].as_str())? {
        "boolean" => Kind::Boolean,
        "int" => Kind::Int32,
        "long" => Kind::Int64,
        "float" => Kind::Float32,
        "double" => Kind::Float64,
        "string" => Kind::String,
        "bytes" => Kind::Bytes,
        "array" => Kind::Array(schema(&json["items"], named)?),
        "map" => Kind::Map(Schema::new(Kind::String), schema(&json["values"], named)?),
        "record" => {
            let (name, fields) = (
                json["name"].as_str()?,
                json["fields"].as_array()?.iter().map(|json| field(json, named)).collect::<Option<_>>()?,
            );
            let full =
                json["namespace"].as_str().map_or(name.into(), |namespace| format!("{namespace}.{name}"));
            return Some(
                named
                    .entry(name.into())
                    .or_insert(Schema::new(Kind::Struct(fields)).with_name(Some(full.into())))
                    .clone(),
            );
        }
        name => return named.get(name.rsplit('.').next()?).cloned(),
    }))
}

fn field(json: &Json, named: &mut BTreeMap<String, Schema>) -> Option<Field> {
    let schema = schema(&json["type"], named)?;
    let holder = raw(&bson::doc! {"default": bson::Bson::try_from(json["default"].clone()).ok()?}).ok()?;
    let default =
        crate::values::from_bson(&schema.clone().with_optional(true), holder.get("default").ok()??, RELAXED)
            .ok()?;
    Some(Field::new(json["name"].as_str()?, schema.with_default(default)))
}
