//! Reads JSON into values in one pass, with or without a schema.

use klamm_connect_api::{Error, Kind, Schema, Value};
use klamm_schema::DataError;
use klamm_schema::json::{Number, Raw, Scanner};
use klamm_wire::Str;

use crate::converter::json::scalar;
use crate::entries;

/// The names of fields that a reader remembers, so that a name is rarely allocated.
const NAMES: usize = 256;
const NAME_BYTES: usize = 100;
/// The deepest nesting of arrays and objects. It bounds the stack.
const DEPTH_MAX: usize = 127;

type Read = Result<Value, DataError>;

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
        let mut scanner = Scanner::new(text);
        let value = self.value(&mut scanner, schema, 0).and_then(|value| scanner.end().map(|()| value));
        value
            .map_err(|error| Raw::parse(text).map_or_else(|syntax| not_json(&syntax), |_| Error::data(error)))
    }

    fn value(&mut self, scanner: &mut Scanner<'_>, schema: Option<&Schema>, depth: usize) -> Read {
        let first = scanner.peek()?;
        if first == b'n' {
            return scanner.word("null").and_then(|_| self.null(schema));
        }
        if depth == DEPTH_MAX && matches!(first, b'[' | b'{') {
            return Err(DataError::new(format!("the JSON is nested more than {DEPTH_MAX} levels deep")));
        }
        let Some(schema) = schema else { return self.schemaless(scanner, first, depth) };

        match (schema.kind(), first) {
            (Kind::Array(element), b'[') => self.array(scanner, Some(element), depth),
            (Kind::Map(keys, values), b'[') if *keys.kind() != Kind::String => {
                self.pairs(scanner, keys, values, depth)
            }
            (Kind::Map(keys, values), b'{') if *keys.kind() == Kind::String => {
                self.object(scanner, Some(values), depth)
            }
            (Kind::Struct(_), b'{') => self.fields(scanner, schema, depth),
            (Kind::Array(_) | Kind::Map(..) | Kind::Struct(_), _) => Err(mismatch(first)),
            // The text keeps all digits of a number.
            _ => scalar::read(schema, scanner.raw()?.text()).map_err(DataError::new),
        }
    }

    fn schemaless(&mut self, scanner: &mut Scanner<'_>, first: u8, depth: usize) -> Read {
        match first {
            b'[' => self.array(scanner, None, depth),
            b'{' => self.object(scanner, None, depth),
            b'"' => Ok(Value::from(&*scanner.string()?)),
            b't' => scanner.word("true").map(|_| Value::Boolean(true)),
            b'f' => scanner.word("false").map(|_| Value::Boolean(false)),
            _ => number(&scanner.number()?),
        }
    }

    fn array(&mut self, scanner: &mut Scanner<'_>, schema: Option<&Schema>, depth: usize) -> Read {
        let mut elements = Vec::new();
        scanner.elements(|scanner| {
            self.value(scanner, schema, depth + 1).map(|element| elements.push(element))
        })?;
        Ok(Value::Array(elements))
    }

    fn object(&mut self, scanner: &mut Scanner<'_>, schema: Option<&Schema>, depth: usize) -> Read {
        let (mut entries, mut hashes, mut may_repeat) = (Vec::with_capacity(8), [0_u64; NAMES / 64], false);
        scanner.members(|scanner, name| {
            let (name, hash) = self.name(name);
            let (word, bit) = (&mut hashes[hash / 64], 1 << (hash % 64));
            may_repeat |= *word & bit != 0;
            *word |= bit;
            entries.push((Value::String(name), self.value(scanner, schema, depth + 1)?));
            Ok(())
        })?;

        if may_repeat {
            entries::deduplicate(&mut entries);
        }
        Ok(Value::Map(entries))
    }

    fn fields(&mut self, scanner: &mut Scanner<'_>, schema: &Schema, depth: usize) -> Read {
        let fields = schema.fields();
        let within =
            |at: usize, error: DataError| DataError::new(format!("field {}: {error}", fields[at].name));
        let mut values: Vec<Option<Value>> = fields.iter().map(|_| None).collect();
        let mut next = 0;
        scanner.members(|scanner, name| {
            // Fields usually come in the order of the schema.
            let is_next = fields.get(next).is_some_and(|field| *field.name == *name);
            let Some(at) = is_next.then_some(next).or_else(|| schema.position(name)) else {
                return scanner.raw().map(drop);
            };
            let value = self.value(scanner, Some(&fields[at].schema), depth + 1);
            (values[at], next) = (Some(value.map_err(|error| within(at, error))?), at + 1);
            Ok(())
        })?;

        let complete = |(at, value): (usize, Option<Value>)| {
            value.map_or_else(|| self.null(Some(&fields[at].schema)).map_err(|error| within(at, error)), Ok)
        };
        values.into_iter().enumerate().map(complete).collect::<Result<_, _>>().map(Value::Struct)
    }

    /// A map whose keys are not strings.
    fn pairs(&mut self, scanner: &mut Scanner<'_>, keys: &Schema, values: &Schema, depth: usize) -> Read {
        let mut entries = Vec::new();
        scanner.elements(|scanner| {
            let mut parts = scanner.raw()?.items().into_iter().flatten();
            let (Some(key), Some(value), None) = (parts.next(), parts.next(), parts.next()) else {
                return Err(DataError::new("each entry of a map must be an array of a key and a value"));
            };
            let mut read =
                |schema, raw: Raw<'_>| self.value(&mut Scanner::new(raw.text()), Some(schema), depth + 1);
            entries.push((read(keys, key)?, read(values, value)?));
            Ok(())
        })?;

        entries::deduplicate(&mut entries);
        Ok(Value::Map(entries))
    }

    fn null(&self, schema: Option<&Schema>) -> Read {
        match schema.and_then(Schema::default_value).filter(|_| self.replaces_null) {
            Some(default) => Ok(default.clone()),
            None if schema.is_none_or(Schema::is_optional) => Ok(Value::Null),
            None => Err(DataError::new("a required value is null or missing")),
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

pub(super) fn not_json(error: &impl std::fmt::Display) -> Error {
    Error::data(format!("the data is not JSON: {error}"))
}

/// A number without a schema.
fn number(&Number { text, small }: &Number<'_>) -> Read {
    // As in Java, a large integer wraps around.
    let large = || text.parse().ok().or_else(|| text.parse().ok().map(u64::cast_signed));
    if let Some(integer) = small.or_else(large) {
        return Ok(Value::Int64(integer));
    }

    // Java reads a `BigDecimal` first, which has no negative zero.
    let float = text.parse().ok().filter(|float: &f64| float.is_finite());
    float.map(|float| Value::Float64(float + 0.0)).ok_or_else(|| DataError::new("a number is out of range"))
}

fn mismatch(first: u8) -> DataError {
    let found = match first {
        b'[' => "an array",
        b'{' => "an object",
        _ => "a scalar",
    };
    DataError::new(format!("{found} does not match the schema"))
}
