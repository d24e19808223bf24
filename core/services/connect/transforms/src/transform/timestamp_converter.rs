//! `TimestampConverter`.

use klamm_connect_api::{ConfigDef, Data, Error, Kind, Schema, Settings, Validator, Value};
use klamm_wire::Str;

use crate::cache::SchemaCache;
use crate::entries;
use crate::java::{DAY_MS, DateFormat, text};
use crate::plugin::Invalid;
use crate::transform::DataTransform;
use crate::transform::fields::{self, Defaults};

const TARGETS: [(&str, Kind); 5] = [
    ("string", Kind::String),
    ("unix", Kind::Int64),
    ("Date", Kind::Date),
    ("Time", Kind::Time),
    ("Timestamp", Kind::Timestamp),
];

/// The units of Unix times, in nanoseconds.
const UNITS: [(&str, i64); 4] =
    [("seconds", 1_000_000_000), ("milliseconds", MILLISECOND), ("microseconds", 1_000), ("nanoseconds", 1)];
const MILLISECOND: i64 = 1_000_000;

#[derive(Clone, Debug)]
pub(super) struct TimestampConverter {
    /// `None` for the whole key or value.
    field: Option<Str>,
    conversion: Conversion,
    defaults: Defaults,
    schemas: SchemaCache<Schema>,
}

#[derive(Clone, Debug)]
struct Conversion {
    target: Kind,
    format: Option<DateFormat>,
    unit: i64,
}

impl DataTransform for TimestampConverter {
    fn definition() -> ConfigDef {
        let target = fields::text_key("target.type", "The type of the result.").required();
        let precision =
            fields::text_key("unix.precision", "The unit of Unix times that are read or written.");
        let units = Validator::OneOf(&["nanoseconds", "microseconds", "milliseconds", "seconds"]);
        ConfigDef::default()
            .key(
                fields::text_key("field", "The field with the timestamp. Empty for the whole key or value.")
                    .default(""),
            )
            .key(target.validator(Validator::OneOf(&["string", "unix", "Date", "Time", "Timestamp"])))
            .key(
                fields::text_key(
                    "format",
                    "The SimpleDateFormat pattern of strings that are read or written.",
                )
                .default(""),
            )
            .key(precision.default("milliseconds").validator(units))
            .key(Defaults::key())
    }

    fn new(settings: &Settings) -> Result<Self, Invalid> {
        let target = TARGETS
            .into_iter()
            .find(|(name, _)| settings.is("target.type", name))
            .map_or(Kind::String, |it| it.1);
        let unit = UNITS
            .into_iter()
            .find(|(name, _)| settings.is("unix.precision", name))
            .map_or(MILLISECOND, |it| it.1);
        let format = settings.text("format").filter(|pattern| !pattern.is_empty()).map(DateFormat::new);
        let format = format.transpose().map_err(|error| Invalid::new("format", error))?;
        if target == Kind::String && format.is_none() {
            return Err(Invalid::new("format", "it is required for the target type string"));
        }
        Ok(Self {
            field: Some(fields::text(settings, "field")).filter(|field| !field.is_empty()),
            conversion: Conversion { target, format, unit },
            defaults: Defaults::new(settings),
            schemas: SchemaCache::default(),
        })
    }

    fn apply(&mut self, data: &mut Data) -> Result<(), Error> {
        let conversion = &self.conversion;
        let updated = match (&data.schema, &self.field) {
            (None, Some(name)) if !data.value.is_null() => {
                let value = entries::slot(fields::require_map(&mut data.value)?, name);
                return conversion.apply(None, value).map_err(|error| fields::within(name, error));
            }
            (None, _) => return conversion.apply(None, &mut data.value),
            (Some(schema), None) => {
                conversion.apply(Some(schema), &mut data.value)?;
                self.schemas.get(schema, || Ok(conversion.schema(schema)))?
            }
            (Some(schema), Some(name)) => {
                conversion.apply_to_field(self.defaults, schema, name, &mut data.value)?;
                self.schemas.get(schema, || conversion.struct_schema(self.defaults, schema, name))?
            }
        };
        data.schema = Some(updated.clone());
        Ok(())
    }
}

impl Conversion {
    fn schema(&self, original: &Schema) -> Schema {
        Schema::new(self.target.clone()).with_optional(original.is_optional())
    }

    fn struct_schema(&self, defaults: Defaults, schema: &Schema, name: &str) -> Result<Schema, Error> {
        let mut updated = fields::require_struct_schema(schema)?.to_vec();
        if let Some(at) = schema.position(name) {
            updated[at].schema = self.schema(&updated[at].schema);
        }
        let mut default = schema.default_value().cloned().unwrap_or_default();
        self.apply_to_field(defaults, schema, name, &mut default)?;
        Ok(schema.with_kind(Kind::Struct(updated)).with_default(default))
    }

    fn apply_to_field(
        &self,
        defaults: Defaults,
        schema: &Schema,
        name: &str,
        value: &mut Value,
    ) -> Result<(), Error> {
        if value.is_null() {
            return Ok(());
        }
        let values = defaults.fill(schema, value)?;
        let Some(at) = schema.position(name) else { return Ok(()) };
        self.apply(Some(&schema.fields()[at].schema), &mut values[at])
            .map_err(|error| fields::within(name, error))
    }

    fn apply(&self, schema: Option<&Schema>, value: &mut Value) -> Result<(), Error> {
        let unsupported =
            || Error::data("a timestamp must be an int64, a string, a date, a time or a timestamp");
        if schema.is_some_and(|schema| !TARGETS.iter().any(|(_, kind)| kind == schema.kind())) {
            return Err(unsupported());
        }
        let format = || {
            self.format
                .as_ref()
                .ok_or_else(|| Error::data("a string cannot be parsed without the key format"))
        };
        let millis = match &*value {
            Value::Null => return Ok(()),
            Value::Int64(unix) => rescale(*unix, self.unit, MILLISECOND),
            Value::String(text) => format()?.parse(text).map_err(Error::data)?,
            other => text::millis(other).ok_or_else(unsupported)?,
        };
        *value = match self.target {
            Kind::String => Value::String(format()?.format(millis).into()),
            Kind::Int64 => Value::Int64(rescale(millis, MILLISECOND, self.unit)),
            Kind::Date => Value::Date(millis.div_euclid(DAY_MS) as i32),
            Kind::Time => Value::Time(millis.rem_euclid(DAY_MS) as i32),
            _ => Value::Timestamp(millis),
        };
        Ok(())
    }
}

/// Like `TimeUnit.convert`, it rounds towards zero and saturates.
fn rescale(time: i64, from: i64, to: i64) -> i64 {
    if from >= to { time.saturating_mul(from / to) } else { time / (to / from) }
}
