//! Reads JSON into values in one pass, with or without a schema.

use std::fmt;

use klamm_connect_api::{Error, Kind, Schema, Value};
use klamm_wire::Str;
use serde::Deserialize;
use serde::de::{self, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

use crate::converter::json::scalar;
use crate::entries;

/// The names of fields that a reader remembers, so that a name is rarely allocated.
const NAMES: usize = 256;
const NAME_BYTES: usize = 100;

#[derive(Clone, Debug)]
pub(super) struct Reader {
    replaces_null: bool,
    /// By hash. Empty until an object is read.
    names: Vec<Str>,
}

impl Reader {
    pub(super) fn new(replaces_null: bool) -> Self {
        Self { replaces_null, names: Vec::new() }
    }

    pub(super) fn read(&mut self, schema: Option<&Schema>, text: &str) -> Result<Value, Error> {
        let mut parser = serde_json::Deserializer::from_str(text);
        let value = Seed { reader: self, schema }.deserialize(&mut parser);
        value.and_then(|value| parser.end().map(|()| value)).map_err(|error| failure(&error))
    }

    fn null<E: de::Error>(&self, schema: Option<&Schema>) -> Result<Value, E> {
        match schema.and_then(Schema::default_value).filter(|_| self.replaces_null) {
            Some(default) => Ok(default.clone()),
            None if schema.is_none_or(Schema::is_optional) => Ok(Value::Null),
            None => Err(E::custom("a required value is null or missing")),
        }
    }

    /// The shared copy of a name, and its hash.
    fn name(&mut self, name: &str) -> (Str, usize) {
        let hash = name.bytes().fold(0_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
        let slot = (hash ^ (hash >> 16)) as usize % NAMES;
        if name.len() > NAME_BYTES {
            return (name.into(), slot);
        }
        self.names.resize_with(NAMES, Str::default);
        if *self.names[slot] != *name {
            self.names[slot] = name.into();
        }
        (self.names[slot].clone(), slot)
    }
}

pub(super) fn failure(error: &serde_json::Error) -> Error {
    if error.is_data() { Error::data(error) } else { Error::data(format!("the data is not JSON: {error}")) }
}

/// Reads one value.
struct Seed<'a> {
    reader: &'a mut Reader,
    schema: Option<&'a Schema>,
}

impl<'de> DeserializeSeed<'de> for Seed<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, parser: D) -> Result<Value, D::Error> {
        let is_scalar =
            |schema: &&Schema| !matches!(schema.kind(), Kind::Array(_) | Kind::Map(..) | Kind::Struct(_));
        let Some(schema) = self.schema.filter(is_scalar) else { return parser.deserialize_any(self) };
        // The text keeps all digits of a number.
        match <&RawValue>::deserialize(parser)?.get() {
            "null" => self.reader.null(self.schema),
            text => scalar::read(schema, text).map_err(de::Error::custom),
        }
    }
}

impl<'de> Visitor<'de> for Seed<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E: de::Error>(self) -> Result<Value, E> {
        self.reader.null(self.schema)
    }

    fn visit_bool<E: de::Error>(self, flag: bool) -> Result<Value, E> {
        self.schemaless(Value::Boolean(flag))
    }

    fn visit_i64<E: de::Error>(self, integer: i64) -> Result<Value, E> {
        self.schemaless(Value::Int64(integer))
    }

    /// As in Java, the number wraps around.
    fn visit_u64<E: de::Error>(self, integer: u64) -> Result<Value, E> {
        self.schemaless(Value::Int64(integer as i64))
    }

    /// Java reads a `BigDecimal` first, which has no negative zero.
    fn visit_f64<E: de::Error>(self, float: f64) -> Result<Value, E> {
        self.schemaless(Value::Float64(float + 0.0))
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Value, E> {
        self.schemaless(text.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let schema = match self.schema.map(Schema::kind) {
            None => None,
            Some(Kind::Array(element)) => Some(element),
            Some(Kind::Map(keys, values)) if *keys.kind() != Kind::String => {
                return pairs(self.reader, keys, values, items);
            }
            Some(_) => return Err(mismatch("an array")),
        };
        let mut elements = Vec::new();
        while let Some(element) = items.next_element_seed(Seed { reader: self.reader, schema })? {
            elements.push(element);
        }
        Ok(Value::Array(elements))
    }

    fn visit_map<A: MapAccess<'de>>(self, items: A) -> Result<Value, A::Error> {
        let Some(schema) = self.schema else { return object(self.reader, None, items) };
        match schema.kind() {
            Kind::Struct(_) => fields(self.reader, schema, items),
            Kind::Map(keys, values) if *keys.kind() == Kind::String => {
                object(self.reader, Some(values), items)
            }
            _ => Err(mismatch("an object")),
        }
    }
}

impl Seed<'_> {
    fn schemaless<E: de::Error>(&self, value: Value) -> Result<Value, E> {
        if self.schema.is_none() { Ok(value) } else { Err(mismatch("a scalar")) }
    }
}

fn object<'de, A: MapAccess<'de>>(
    reader: &mut Reader,
    schema: Option<&Schema>,
    mut items: A,
) -> Result<Value, A::Error> {
    let (mut entries, mut hashes, mut may_repeat) = (Vec::with_capacity(8), [0_u64; NAMES / 64], false);
    while let Some((name, hash)) = items.next_key_seed(Name(|name: &str| reader.name(name)))? {
        let (word, bit) = (&mut hashes[hash / 64], 1 << (hash % 64));
        may_repeat |= *word & bit != 0;
        *word |= bit;
        entries.push((Value::String(name), items.next_value_seed(Seed { reader, schema })?));
    }
    if may_repeat {
        entries::deduplicate(&mut entries);
    }
    Ok(Value::Map(entries))
}

fn fields<'de, A: MapAccess<'de>>(
    reader: &mut Reader,
    schema: &Schema,
    mut items: A,
) -> Result<Value, A::Error> {
    let fields = schema.fields();
    let within =
        |at: usize, error: A::Error| de::Error::custom(format!("field {}: {error}", fields[at].name));
    let mut values: Vec<Option<Value>> = fields.iter().map(|_| None).collect();
    // Fields usually come in the order of the schema.
    let find = |next: usize, name: &str| {
        if fields.get(next).is_some_and(|field| *field.name == *name) {
            Some(next)
        } else {
            schema.position(name)
        }
    };
    let mut next = 0;
    while let Some(position) = items.next_key_seed(Name(|name: &str| find(next, name)))? {
        let Some(at) = position else {
            items.next_value::<IgnoredAny>()?;
            continue;
        };
        let seed = Seed { reader, schema: Some(&fields[at].schema) };
        values[at] = Some(items.next_value_seed(seed).map_err(|error| within(at, error))?);
        next = at + 1;
    }
    let complete = |(at, value): (usize, Option<Value>)| {
        value.map_or_else(|| reader.null(Some(&fields[at].schema)).map_err(|error| within(at, error)), Ok)
    };
    values.into_iter().enumerate().map(complete).collect::<Result<_, _>>().map(Value::Struct)
}

/// A map whose keys are not strings.
fn pairs<'de, A: SeqAccess<'de>>(
    reader: &mut Reader,
    keys: &Schema,
    values: &Schema,
    mut items: A,
) -> Result<Value, A::Error> {
    let mut entries = Vec::new();
    while let Some(pair) = items.next_element::<&RawValue>()? {
        let (key, value): (&RawValue, &RawValue) = serde_json::from_str(pair.get())
            .map_err(|_| de::Error::custom("each entry of a map must be an array of a key and a value"))?;
        let mut read =
            |schema, raw: &RawValue| reader.read(Some(schema), raw.get()).map_err(de::Error::custom);
        entries.push((read(keys, key)?, read(values, value)?));
    }
    entries::deduplicate(&mut entries);
    Ok(Value::Map(entries))
}

fn mismatch<E: de::Error>(found: &str) -> E {
    E::custom(format!("{found} does not match the schema"))
}

/// Passes the name of a field to a function, without a copy.
struct Name<F>(F);

impl<'de, T, F: FnOnce(&str) -> T> DeserializeSeed<'de> for Name<F> {
    type Value = T;

    fn deserialize<D: Deserializer<'de>>(self, parser: D) -> Result<T, D::Error> {
        parser.deserialize_str(self)
    }
}

impl<T, F: FnOnce(&str) -> T> Visitor<'_> for Name<F> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a name")
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<T, E> {
        Ok(self.0(name))
    }
}
