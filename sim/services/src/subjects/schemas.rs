//! Numbered schemas in each format, with the rules of compatibility for just these schemas.

use serde_json::{Map, Value, json};

/// Each of two fields is absent, or has one of two types.
pub(super) const COUNT: u64 = 9;
/// Precedes the number in the text of a schema.
const MARK: &str = "sample";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Format {
    Avro,
    Protobuf,
    Json,
}

/// For each field, the index of its type.
fn fields(schema: u64) -> [Option<usize>; 2] {
    [schema % 3, schema / 3].map(|digit| (digit as usize).checked_sub(1))
}

/// The number of the schema with this text.
pub(super) fn number(text: &str) -> Option<u64> {
    text.split_once(MARK)?.1.get(..1)?.parse().ok()
}

impl Format {
    pub(super) const ALL: [Self; 3] = [Self::Avro, Self::Protobuf, Self::Json];

    /// The body of a request with this schema.
    pub(super) fn body(self, schema: u64) -> Value {
        let (mark, present) = (
            format!("{MARK}{schema}"),
            (1..).zip(fields(schema)).filter_map(|(tag, kind)| Some((tag, kind?))),
        );
        let (name, text) = match self {
            Self::Avro => {
                let field = |(tag, kind): (u32, usize)| json!({"name": format!("f{tag}"), "type": (["int", "long"][kind]), "default": 0});
                let fields: Value = present.map(field).collect();
                ("AVRO", json!({"type": "record", "name": "Item", "doc": mark, "fields": fields}).to_string())
            }
            Self::Protobuf => {
                let fields: Vec<String> = present
                    .map(|(tag, kind)| format!("{} f{tag} = {tag};", ["int32", "string"][kind]))
                    .collect();
                (
                    "PROTOBUF",
                    format!(
                        "syntax = \"proto3\"; option java_package = \"{mark}\"; message Item {{ {} }}",
                        fields.concat()
                    ),
                )
            }
            Self::Json => {
                let field = |(tag, kind): (u32, usize)| {
                    (format!("f{tag}"), json!({"type": (["integer", "number"][kind])}))
                };
                let fields: Map<String, Value> = present.map(field).collect();
                ("JSON", json!({"type": "object", "title": mark, "properties": fields, "additionalProperties": false}).to_string())
            }
        };
        json!({"schemaType": name, "schema": text})
    }

    pub(super) fn can_read(self, reader: u64, writer: u64) -> bool {
        fields(reader).into_iter().zip(fields(writer)).all(|types| match types {
            (_, None) => true,
            // A closed JSON object refuses a property that it does not know.
            (None, Some(_)) => self != Self::Json,
            (Some(reader), Some(writer)) if self == Self::Protobuf => reader == writer,
            // The second type is the wider number.
            (Some(reader), Some(writer)) => reader >= writer,
        })
    }
}
