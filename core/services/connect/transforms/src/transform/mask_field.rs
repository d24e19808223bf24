//! `MaskField`.

use klamm_connect_api::{ConfigDef, Data, Error, Settings, Validator, Value};
use klamm_schema::BigDecimal;
use klamm_wire::Str;

use crate::entries;
use crate::java::number;
use crate::plugin::Invalid;
use crate::transform::DataTransform;
use crate::transform::fields::{self, Defaults};

#[derive(Clone, Debug)]
pub(super) struct MaskField {
    fields: Vec<Str>,
    has_replacement: bool,
    text: Str,
    /// The mask of numbers, unless the replacement is not a number.
    number: Option<Number>,
    defaults: Defaults,
}

#[derive(Clone, Debug)]
struct Number {
    integer: i64,
    float: f64,
    decimal: BigDecimal,
}

impl DataTransform for MaskField {
    fn definition() -> ConfigDef {
        let documentation =
            "The new value of strings and numbers. Without it, a field becomes empty, zero or false.";
        ConfigDef::default()
            .key(fields::list_key("fields", "The fields to mask."))
            .key(fields::text_key("replacement", documentation).validator(Validator::NonEmpty))
            .key(Defaults::key())
    }

    fn new(settings: &Settings) -> Result<Self, Invalid> {
        let replacement = settings.text("replacement");
        let number = number::parse_decimal(replacement.unwrap_or("0")).map(|decimal| Number {
            integer: number::decimal_to_long(&decimal),
            float: number::decimal_to_float(&decimal),
            decimal,
        });
        Ok(Self {
            fields: fields::distinct(settings, "fields"),
            has_replacement: replacement.is_some(),
            text: replacement.unwrap_or_default().into(),
            number,
            defaults: Defaults::new(settings),
        })
    }

    fn apply(&mut self, data: &mut Data) -> Result<(), Error> {
        let Some(schema) = &data.schema else {
            let entries = fields::require_map(&mut data.value)?;
            return self.fields.iter().try_for_each(|name| self.mask(name, entries::slot(entries, name)));
        };
        let values = self.defaults.fill(schema, &mut data.value)?;
        let mut found = self.fields.iter().filter_map(|name| Some((name, schema.position(name)?)));
        found.try_for_each(|(name, at)| self.mask(name, &mut values[at]))
    }
}

impl MaskField {
    fn mask(&self, name: &str, value: &mut Value) -> Result<(), Error> {
        let with = if self.has_replacement { " with this replacement" } else { "" };
        let masked = self.masked(value);
        *value = masked.ok_or_else(|| {
            Error::data(format!("field {name}: cannot mask a value of type {}{with}", value.type_name()))
        })?;
        Ok(())
    }

    fn masked(&self, value: &Value) -> Option<Value> {
        let number = self.number.as_ref();
        Some(match value {
            Value::Null => Value::Null,
            Value::String(_) => Value::String(self.text.clone()),
            Value::Int8(_) => Value::Int8(number?.integer as i8),
            Value::Int16(_) => Value::Int16(number?.integer as i16),
            Value::Int32(_) => Value::Int32(number?.integer as i32),
            Value::Int64(_) => Value::Int64(number?.integer),
            Value::Float32(_) => Value::Float32(number?.float as f32),
            Value::Float64(_) => Value::Float64(number?.float),
            Value::Decimal(_) => Value::Decimal(Box::new(number?.decimal.clone())),
            _ if self.has_replacement => return None,
            Value::Boolean(_) => Value::Boolean(false),
            Value::Date(_) => Value::Date(0),
            Value::Time(_) => Value::Time(0),
            Value::Timestamp(_) => Value::Timestamp(0),
            Value::Array(_) => Value::Array(Vec::new()),
            Value::Map(_) => Value::Map(Vec::new()),
            _ => return None,
        })
    }
}
