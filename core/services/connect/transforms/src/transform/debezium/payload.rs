//! `table.expand.json.payload`: a JSON object as a struct, with a schema that follows from its values.

use std::collections::BTreeMap;

use klamm_connect_api::{ConfigKey, Data, Field, Kind, Schema, Settings, Value};
use klamm_wire::Str;
use serde_json::Value as Json;

use crate::budget::Growth;
use crate::transform::debezium::{NameAdjustment, boolean_key, choice_key};

const NULLS: &str = "table.json.payload.null.behavior";
const EMPTY_ARRAYS: &str = "table.json.payload.empty.array.behavior";
const NAMES: &str = "field.name.adjustment.mode";

#[derive(Clone, Debug)]
pub(super) struct Expansion {
    keeps_nulls: bool,
    keeps_empty_arrays: bool,
    names: NameAdjustment,
}

/// The type of a JSON value. Unlike a [`Schema`], it is cheap to extend.
enum Shape {
    /// Null, or an empty array, that is left out.
    Absent,
    Scalar(Kind),
    Array(Box<Self>),
    /// The position and the shape of each field, and whether the objects of an array differ.
    Object(BTreeMap<Str, (usize, Self)>, bool),
}

impl Expansion {
    pub(super) fn keys() -> [ConfigKey; 4] {
        [
            boolean_key("table.expand.json.payload", "Whether a JSON object becomes a struct.")
                .default("false"),
            choice_key(NULLS, &["ignore", "optional_bytes"], "Whether its nulls are left out.")
                .default("ignore"),
            choice_key(
                EMPTY_ARRAYS,
                &["ignore", "optional_string"],
                "Whether its empty arrays are left out.",
            )
            .default("ignore"),
            choice_key(NAMES, NameAdjustment::MODES, "How its names are adjusted for Avro.").default("none"),
        ]
    }

    pub(super) fn new(settings: &Settings) -> Option<Self> {
        settings.boolean("table.expand.json.payload").then(|| Self {
            keeps_nulls: settings.is(NULLS, "optional_bytes"),
            keeps_empty_arrays: settings.is(EMPTY_ARRAYS, "optional_string"),
            names: NameAdjustment::of_mode(settings.text(NAMES).unwrap_or_default()),
        })
    }

    /// Returns `None` for text that is not an object, or that no schema describes. As in Debezium, it then stays a string.
    /// It also gives up when `growth` is exhausted, which the caller reports.
    pub(super) fn expand(&self, name: &str, text: &str, growth: &mut Growth) -> Option<Data> {
        if !text.starts_with('{') {
            return None;
        }
        let json: Json = serde_json::from_str(text).ok()?;
        let schema = self.shape(&json)?.schema(Some(name), growth)?;
        let value = self.value(&json, &schema, has_long_number(text), growth)?;
        Some(Data::new(schema, value))
    }

    fn shape(&self, json: &Json) -> Option<Shape> {
        Some(match json {
            Json::Null if self.keeps_nulls => Shape::Scalar(Kind::Bytes),
            Json::Null => Shape::Absent,
            Json::Bool(_) => Shape::Scalar(Kind::Boolean),
            Json::String(_) => Shape::Scalar(Kind::String),
            Json::Number(number) => Shape::Scalar(match number.as_i64().map(i32::try_from) {
                Some(Ok(_)) => Kind::Int32,
                Some(Err(_)) => Kind::Int64,
                None => Kind::Float64,
            }),
            Json::Array(elements) => self.array_shape(elements)?,
            Json::Object(members) => {
                let mut fields = BTreeMap::new();
                for (name, member) in members {
                    let (at, shape) = (fields.len(), self.shape(member)?);
                    let is_present = !matches!(shape, Shape::Absent);
                    if is_present && fields.insert(self.names.field_name(name).into(), (at, shape)).is_some()
                    {
                        return None;
                    }
                }
                Shape::Object(fields, false)
            }
        })
    }

    fn array_shape(&self, elements: &[Json]) -> Option<Shape> {
        let mut present = elements.iter().filter(|element| !element.is_null());
        let mut shape = match present.next().or(elements.first()) {
            Some(first) => self.shape(first)?,
            None if self.keeps_empty_arrays => Shape::Scalar(Kind::String),
            None => return Some(Shape::Absent),
        };
        for element in present {
            shape.merge(self.shape(element)?);
        }
        Some(Shape::Array(Box::new(shape)))
    }

    fn value(
        &self,
        json: &Json,
        schema: &Schema,
        has_long_number: bool,
        growth: &mut Growth,
    ) -> Option<Value> {
        Some(match (json, schema.kind()) {
            (Json::Null, _) if schema.is_optional() => Value::Null,
            (Json::Bool(flag), Kind::Boolean) => Value::Boolean(*flag),
            (Json::String(text), Kind::String) => text.as_str().into(),
            (Json::Number(number), kind) => {
                match (number.as_i64().map(|long| (long, i32::try_from(long))), kind) {
                    (Some((_, Ok(int))), Kind::Int32) => Value::Int32(int),
                    (Some((long, Err(_))), Kind::Int64) => Value::Int64(long),
                    // The parser has rounded an integer beyond 64 bits.
                    (None, Kind::Float64) => Value::Float64(
                        number.as_f64().filter(|float| !has_long_number || float.abs() < 9e18)?,
                    ),
                    _ => return None,
                }
            }
            (Json::Array(elements), Kind::Array(element)) => {
                let values = elements.iter().map(|json| self.value(json, element, has_long_number, growth));
                Value::Array(values.collect::<Option<_>>()?)
            }
            (Json::Object(members), Kind::Struct(fields)) => {
                // Each object of an array gets the fields of all others.
                growth.add(fields.len().saturating_sub(members.len()) * size_of::<Value>()).ok()?;
                let mut values = vec![Value::Null; fields.len()];
                for (name, member) in members {
                    if let Some(at) = schema.position(&self.names.field_name(name)) {
                        values[at] = self.value(member, &fields[at].schema, has_long_number, growth)?;
                    }
                }
                Value::Struct(values)
            }
            _ => return None,
        })
    }
}

impl Shape {
    /// Extends the shape by that of another element of the same array. Returns whether they differ.
    fn merge(&mut self, other: Self) -> bool {
        match (self, other) {
            (Self::Scalar(own), Self::Scalar(other)) if *own == other => false,
            (Self::Array(own), Self::Array(other)) => own.merge(*other),
            (Self::Object(own, differs), Self::Object(other, _)) => {
                let mut other: Vec<_> = other.into_iter().collect();
                other.sort_by_key(|(_, (at, _))| *at);
                *differs |= own.len() != other.len();
                for (name, (other_at, shape)) in other {
                    let next = own.len();
                    let (at, known) = own.entry(name).or_insert((next, Self::Absent));
                    *differs |= known.merge(shape) || *at != other_at;
                }
                *differs
            }
            (own @ (Self::Absent | Self::Scalar(Kind::Bytes)), other) => {
                *own = other;
                true
            }
            _ => true,
        }
    }

    /// A struct is named after its path. As in Debezium, that of differing objects is required.
    fn schema(self, path: Option<&str>, growth: &mut Growth) -> Option<Schema> {
        Some(match self {
            Self::Absent => return None,
            Self::Scalar(kind) => Schema::optional(kind),
            Self::Array(element) => {
                let path = path.filter(|_| matches!(*element, Self::Object(..)));
                Schema::optional(Kind::Array(element.schema(path, growth)?))
            }
            Self::Object(members, differs) => {
                let mut members: Vec<_> = members.into_iter().collect();
                members.sort_by_key(|(_, (at, _))| *at);
                let field = |(name, (_, shape)): (Str, (usize, Self))| {
                    growth.add(path.map_or(0, str::len)).ok()?;
                    let inner = path.map_or_else(|| name.to_string(), |path| format!("{path}.{name}"));
                    Some(Field::new(name, shape.schema(Some(&inner), growth)?))
                };
                let fields = members.into_iter().map(field).collect::<Option<_>>()?;
                Schema::new(Kind::Struct(fields)).with_optional(!differs).with_name(path.map(Str::from))
            }
        })
    }
}

fn has_long_number(text: &str) -> bool {
    text.split(|character: char| !character.is_ascii_digit()).any(|digits| digits.len() >= 19)
}
