//! From a value to the parameter of a column.
//!
//! The server refuses what is out of range. The checks here cover what it would round or cut without an error.

use std::borrow::Cow;
use std::str::FromStr as _;

use bigdecimal::RoundingMode;
use bigdecimal::num_bigint::BigInt;
use bytes::Bytes;
use klamm_connect_api::{Data, Kind, Schema, Value};
use klamm_connect_database::{Dialect, Param};
use klamm_connect_transforms::PlainJson;
use klamm_schema::BigDecimal;

use super::change::field;
use super::semantic::{Moment, Semantic};
use super::shape::parameter;
use crate::catalog::Class;
use crate::hex;
use crate::time::{self, DAY_NANOS, Zone};

/// Limits the digits and the exponent of a number, because printing it takes time and memory.
const DIGITS_MAX: usize = 20_000;
/// PostgreSQL's limit.
const BITS_MAX: usize = 83_886_080;

type Encoded = Result<Param, String>;

pub(super) struct Encoder<'a> {
    pub(super) dialect: Dialect,
    pub(super) zone: &'a Zone,
    /// Whether a value is refused instead of rounded. Fractional seconds are rounded in both cases.
    pub(super) is_exact: bool,
    /// Set when a value has more digits, or more trailing spaces, than its column.
    pub(super) has_rounded: bool,
}

/// A value with what its schema says about it.
#[derive(Clone, Copy)]
pub(super) struct Datum<'a> {
    pub(super) value: &'a Value,
    pub(super) schema: Option<&'a Schema>,
    pub(super) semantic: Semantic,
}

impl<'a> Datum<'a> {
    pub(super) fn new(schema: Option<&'a Schema>, value: &'a Value) -> Self {
        Self { value, schema, semantic: Semantic::of(schema) }
    }

    fn field(self, name: &str) -> Option<&'a Value> {
        field(self.schema, self.value, name).map(|(_, value)| value)
    }

    fn mismatch(self) -> String {
        format!("it cannot hold a value of the type {}", self.value.type_name())
    }
}

impl Encoder<'_> {
    /// The error is the reason, without the value.
    pub(super) fn encode(&mut self, class: &Class, datum: Datum<'_>) -> Encoded {
        match (class, datum.value) {
            (_, Value::Null) => Ok(Param::Null),
            (Class::Integer, _) => self.integer(datum),
            (Class::Decimal(size), _) => self.decimal(datum, *size),
            (Class::Text(length), _) => self.limited(text(datum)?, *length),
            (Class::Json, _) => json_value(datum),
            (Class::Date | Class::Time(_) | Class::LocalTimestamp(_) | Class::Instant(_), _) => {
                self.temporal(class, datum)
            }
            (Class::Boolean | Class::Bits, Value::Boolean(flag)) => Ok(Param::Integer((*flag).into())),
            (Class::Bytes, Value::Bytes(bytes)) => Ok(Param::Bytes(bytes.clone())),
            (Class::Bytes, Value::String(text)) => Ok(Param::Bytes(Bytes::copy_from_slice(text.as_bytes()))),
            (Class::Bytes, _) => Err(datum.mismatch()),
            (Class::Bits, Value::Bytes(bytes)) => self.bits(datum, bytes),
            (Class::Bits, _) if self.dialect == Dialect::MySql => self.integer(datum),
            (Class::Interval, Value::Int64(micros)) if datum.semantic == Semantic::MicroDuration => {
                Ok(printed(format_args!("{micros} microseconds")))
            }
            (Class::Point, Value::Struct(_)) => match (datum.field("x"), datum.field("y")) {
                (Some(Value::Float64(x)), Some(Value::Float64(y))) => {
                    Ok(printed(format_args!("({x:?},{y:?})")))
                }
                _ => Err(datum.mismatch()),
            },
            (Class::Geometry, Value::Struct(_)) => self.geometry(datum),
            (Class::Hstore, Value::Map(entries)) => hstore(entries),
            (Class::Hstore, Value::String(text)) if text.starts_with('{') => hstore_of_json(text),
            (Class::Array(element), Value::Array(_)) => {
                let mut literal = String::new();
                self.array(element, datum, &mut literal).map(|()| Param::Text(literal.into()))
            }
            _ => text(datum),
        }
    }

    fn temporal(&mut self, class: &Class, datum: Datum<'_>) -> Encoded {
        let is_postgres = self.dialect == Dialect::Postgres;
        // Protobuf and JSON without a schema do not name the type of `2024-02-29Z`.
        let unnamed_date = || {
            datum
                .value
                .as_str()
                .filter(|_| *class == Class::Date)
                .and_then(|_| Semantic::IsoDate.moment(datum.value))
        };
        let moment = match (datum.semantic.moment(datum.value).or_else(unnamed_date), datum.value) {
            (Some(moment), _) => moment,
            (None, Value::String(text)) => match (class, time::parse_instant(text)) {
                (Class::Time(_), _) if !is_postgres => return Ok(text.trim_end_matches('Z').into()),
                (_, Some(instant)) => Moment::Instant(instant),
                (_, None) => return Ok(Param::Text(text.clone())),
            },
            _ => {
                return Err(datum.mismatch() + ". The transform TimestampConverter converts numbers to times");
            }
        };
        let out_of_range = || "the time is out of range".to_owned();
        let local = |zone: &Zone| match moment {
            Moment::Instant(instant) => zone.local(instant).ok_or_else(out_of_range),
            Moment::Day(local) | Moment::Local(local) => Ok(local),
            _ => Err(datum.mismatch()),
        };
        let text = match (class, moment) {
            (_, Moment::Infinity(name)) => Some(name.to_owned()),
            (Class::Time(digits), Moment::Time(nanos)) => {
                Some(time::format_time(self.noting(nanos, *digits)))
            }
            (Class::Date, _) => {
                if local(self.zone)? % DAY_NANOS != 0 {
                    self.round(|| "the time of day would be lost".into())?;
                }
                time::format_date(local(self.zone)?)
            }
            (Class::LocalTimestamp(digits), _) => {
                time::format_timestamp(self.noting(local(self.zone)?, *digits), "")
            }
            // The session is in UTC.
            (Class::Instant(digits), Moment::Instant(instant)) => {
                time::format_timestamp(self.noting(instant, *digits), "")
            }
            (Class::Instant(digits), _) => {
                let instant = self.zone.instant(local(self.zone)?).ok_or_else(out_of_range)?;
                time::format_timestamp(self.noting(instant, *digits), "")
            }
            _ => return Err(datum.mismatch()),
        };
        text.map(|text| Param::Text(text.into())).ok_or_else(out_of_range)
    }

    fn noting(&mut self, nanos: i128, digits: u32) -> i128 {
        self.has_rounded |= nanos % 10_i128.pow(9 - digits) != 0;
        nanos
    }

    /// Debezium's bits are in little-endian order.
    fn bits(&self, datum: Datum<'_>, bytes: &[u8]) -> Encoded {
        let is_little_endian = datum.semantic == Semantic::Bits;
        let bytes: Vec<u8> =
            if is_little_endian { bytes.iter().rev().copied().collect() } else { bytes.to_vec() };
        if self.dialect == Dialect::MySql {
            let number = bytes
                .iter()
                .try_fold(0_u64, |number, byte| Some(number.checked_mul(256)? | u64::from(*byte)));
            return number.map(printed).ok_or_else(|| "the value has more than 64 bits".into());
        }
        let digits: String = bytes.iter().map(|byte| format!("{byte:08b}")).collect();
        let length = datum.schema.and_then(|schema| parameter(schema, "length")?.parse::<usize>().ok());
        let length = length.filter(|length| *length <= BITS_MAX).unwrap_or(usize::from(!digits.is_empty()));
        let significant = digits.trim_start_matches('0');
        let digits = if is_little_endian {
            "0".repeat(length.saturating_sub(significant.len())) + significant
        } else {
            digits
        };
        Ok(Param::Text(digits.into()))
    }

    fn geometry(&self, datum: Datum<'_>) -> Encoded {
        let Some(Value::Bytes(wkb)) = datum.field("wkb") else {
            return Err("the value has no field wkb".into());
        };
        let srid = datum.field("srid").and_then(Value::as_i64).unwrap_or(0);
        let srid = u32::try_from(srid).map_err(|_| "the srid is out of range")?;
        Ok(match self.dialect {
            Dialect::Postgres => printed(format_args!("SRID={srid};{}", hex(wkb))),
            Dialect::MySql => Param::Bytes([&srid.to_le_bytes(), &wkb[..]].concat().into()),
        })
    }

    fn array(&mut self, element: &Class, datum: Datum<'_>, out: &mut String) -> Result<(), String> {
        let (Value::Array(items), false) = (datum.value, *element == Class::Json && !out.is_empty()) else {
            match self.encode(element, datum)? {
                Param::Bytes(bytes) => *out += &format!("\"\\\\x{}\"", hex(&bytes)),
                other => push_quoted(&other, out),
            }
            return Ok(());
        };
        let schema = match datum.schema.map(Schema::kind) {
            Some(Kind::Array(schema)) => Some(schema),
            _ => None,
        };
        let semantic = Semantic::of(schema);
        out.push('{');
        for (index, value) in items.iter().enumerate() {
            out.extend((index > 0).then_some(','));
            self.array(element, Datum { value, schema, semantic }, out)?;
        }
        out.push('}');
        Ok(())
    }
}

fn printed(text: impl ToString) -> Param {
    Param::Text(text.to_string().into())
}

impl Encoder<'_> {
    fn round(&mut self, reason: impl FnOnce() -> String) -> Result<(), String> {
        self.has_rounded = true;
        if self.is_exact { Err(reason()) } else { Ok(()) }
    }

    fn integer(&mut self, datum: Datum<'_>) -> Encoded {
        let mode = match *datum.value {
            Value::Boolean(flag) => return Ok(Param::Integer(flag.into())),
            Value::Date(number) | Value::Time(number) => return Ok(Param::Integer(number.into())),
            Value::Timestamp(number) => return Ok(Param::Integer(number)),
            Value::Float32(_) | Value::Float64(_) => RoundingMode::HalfEven,
            _ => RoundingMode::HalfUp,
        };
        if let Some(number) = datum.value.as_i64() {
            return Ok(Param::Integer(number));
        }
        let digits = self.scaled(datum, 0, mode)?;
        Ok(digits.parse().map_or_else(|_| printed(&digits), Param::Integer))
    }

    /// PostgreSQL would report an overflow without the column.
    fn decimal(&mut self, datum: Datum<'_>, size: Option<(i64, i64)>) -> Encoded {
        match (datum.value, datum.value.as_str(), size) {
            (_, Some("NaN" | "NAN"), _) => Ok("NaN".into()),
            (_, Some("Infinity" | "POSITIVE_INFINITY"), _) => Ok("Infinity".into()),
            (_, Some("-Infinity" | "NEGATIVE_INFINITY"), _) => Ok("-Infinity".into()),
            (Value::Float32(number), ..) if !number.is_finite() => text(datum),
            (Value::Float64(number), ..) if !number.is_finite() => text(datum),
            (.., None) => plain_number(datum),
            (.., Some((precision, scale))) => {
                let digits = self.scaled(datum, scale, RoundingMode::HalfUp)?;
                let whole =
                    digits.trim_start_matches(['-', '0']).bytes().take_while(u8::is_ascii_digit).count();
                if whole as i64 > (precision - scale).max(0) {
                    return Err(format!("the number has {whole} digits before the point"));
                }
                Ok(Param::Text(digits.into()))
            }
        }
    }

    /// The digits, with at most `scale` after the point. The modes are those of the servers' casts.
    fn scaled(&mut self, datum: Datum<'_>, scale: i64, mode: RoundingMode) -> Result<String, String> {
        let number = bounded_number(datum)?;
        if number.fractional_digit_count() <= scale {
            return Ok(number.to_plain_string());
        }
        let rounded = number.with_scale_round(scale, mode);
        if rounded != *number {
            self.round(|| format!("the number would be rounded to {scale} decimal places"))?;
        }
        Ok(rounded.to_plain_string())
    }

    /// Both servers cut trailing spaces without an error.
    fn limited(&mut self, param: Param, length: Option<usize>) -> Encoded {
        if let (Param::Text(text), Some(length)) = (&param, length)
            && text.len() > length
            && text.chars().count() > length
        {
            let reason = || format!("the text has {} characters", text.chars().count());
            if text.chars().skip(length).any(|letter| letter != ' ') {
                return Err(reason());
            }
            self.round(reason)?;
        }
        Ok(param)
    }
}

fn number<'a>(datum: Datum<'a>) -> Result<Cow<'a, BigDecimal>, String> {
    let parse = |text: &str| {
        let number = (text.len() <= DIGITS_MAX).then(|| BigDecimal::from_str(text.trim()).ok()).flatten();
        number.map(Cow::Owned).ok_or_else(|| "the value is not a finite number".to_owned())
    };
    match (datum.value, datum.field("value"), datum.field("scale").and_then(Value::as_i64)) {
        (Value::Decimal(number), ..) => Ok(Cow::Borrowed(number)),
        (Value::Float32(number), ..) => parse(&number.to_string()),
        (Value::Float64(number), ..) => parse(&number.to_string()),
        (Value::String(text), ..) => parse(text),
        (_, Some(Value::Bytes(unscaled)), Some(scale))
            if datum.semantic == Semantic::VariableScaleDecimal =>
        {
            Ok(Cow::Owned(BigDecimal::new(BigInt::from_signed_bytes_be(unscaled), scale)))
        }
        (value, ..) => value.as_i64().map(|number| Cow::Owned(number.into())).ok_or_else(|| datum.mismatch()),
    }
}

fn bounded_number(datum: Datum<'_>) -> Result<Cow<'_, BigDecimal>, String> {
    let number = number(datum)?;
    let (unscaled, scale) = number.as_bigint_and_scale();
    if unscaled.bits() > 4 * DIGITS_MAX as u64 || scale.unsigned_abs() > DIGITS_MAX as u64 {
        return Err("the number has too many digits".into());
    }
    Ok(number)
}

fn plain_number(datum: Datum<'_>) -> Encoded {
    Ok(Param::Text(bounded_number(datum)?.to_plain_string().into()))
}

fn text(datum: Datum<'_>) -> Encoded {
    let out_of_range = || "the time is out of range".to_owned();
    let float = |text: String| printed(text.replace("inf", "Infinity"));
    match (datum.value, datum.semantic.moment(datum.value)) {
        (Value::Null, _) => Ok(Param::Null),
        (Value::String(text), _) => Ok(Param::Text(text.clone())),
        (_, Some(Moment::Day(day))) => time::format_date(day).map(printed).ok_or_else(out_of_range),
        (_, Some(Moment::Time(nanos))) => Ok(printed(time::format_time(nanos))),
        (_, Some(Moment::Local(nanos) | Moment::Instant(nanos))) => {
            time::format_timestamp(nanos, "").map(printed).ok_or_else(out_of_range)
        }
        (_, Some(Moment::Infinity(name))) => Ok(name.into()),
        (Value::Boolean(flag), _) => Ok(printed(flag)),
        (Value::Float32(number), _) => Ok(float(format!("{number:?}"))),
        (Value::Float64(number), _) => Ok(float(format!("{number:?}"))),
        (Value::Decimal(_), _) => plain_number(datum),
        (Value::Struct(_), _) if datum.semantic == Semantic::VariableScaleDecimal => plain_number(datum),
        (Value::Array(_) | Value::Map(_) | Value::Struct(_), _) => json(datum),
        (value, _) => value.as_i64().map(printed).ok_or_else(|| datum.mismatch()),
    }
}

/// A string with a schema is JSON text. One without a schema is that only if it has an object or an array.
fn json_value(datum: Datum<'_>) -> Encoded {
    let is_document = |text: &str| {
        text.starts_with(['{', '[']) && serde_json::from_str::<&serde_json::value::RawValue>(text).is_ok()
    };
    match datum.value {
        Value::String(text) if datum.schema.is_some() || is_document(text) => Ok(Param::Text(text.clone())),
        _ => json(datum),
    }
}

fn json(datum: Datum<'_>) -> Encoded {
    let (mut out, data) = (Vec::new(), Data { schema: datum.schema.cloned(), value: datum.value.clone() });
    PlainJson::new(true).replaces_null(false).write(&mut out, &data).map_err(|error| error.message)?;
    std::str::from_utf8(&out).map(Param::from).map_err(|error| error.to_string())
}

/// Debezium's default for an `hstore`.
fn hstore_of_json(text: &str) -> Encoded {
    let object: std::collections::BTreeMap<String, Option<String>> =
        serde_json::from_str(text).map_err(|_| "the text is not a JSON object of strings")?;
    hstore(&Vec::from_iter(
        object
            .iter()
            .map(|(key, value)| (key.as_str().into(), value.as_deref().map_or(Value::Null, Value::from))),
    ))
}

fn hstore(entries: &[(Value, Value)]) -> Encoded {
    let mut out = String::new();
    for (index, (key, value)) in entries.iter().enumerate() {
        out.extend((index > 0).then_some(','));
        push_quoted(&text(Datum::new(None, key))?, &mut out);
        out += "=>";
        push_quoted(&text(Datum::new(None, value))?, &mut out);
    }
    Ok(Param::Text(out.into()))
}

/// An element of an array or of an `hstore`.
fn push_quoted(param: &Param, out: &mut String) {
    match param {
        Param::Integer(number) => *out += &number.to_string(),
        Param::Text(text) => *out += &format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"")),
        _ => *out += "NULL",
    }
}

#[cfg(test)]
mod tests {
    use klamm_connect_api::Field;

    use super::*;

    fn named(kind: Kind, name: &str) -> Option<Schema> {
        Some(Schema::new(kind).with_name(Some(format!("io.debezium.{name}").into())))
    }

    fn encode(column: &str, schema: Option<Schema>, value: Value) -> String {
        encode_with(true, column, schema, value)
    }

    fn encode_with(is_exact: bool, column: &str, schema: Option<Schema>, value: Value) -> String {
        let zone = Zone::parse("+02:00").unwrap();
        let mut encoder = Encoder { dialect: Dialect::Postgres, zone: &zone, is_exact, has_rounded: false };
        match encoder.encode(&Class::parse(Dialect::Postgres, column), Datum::new(schema.as_ref(), &value)) {
            Ok(Param::Text(text)) => text.to_string() + if encoder.has_rounded { " rounded" } else { "" },
            Ok(other) => format!("{other:?}"),
            Err(_) => "refused".into(),
        }
    }

    #[test]
    fn by_default_a_value_is_rounded_as_the_server_would() {
        for (column, value, expected) in [
            ("numeric(10,2)", Value::Float64(0.1 + 0.2), "0.30 rounded"),
            ("numeric(3,2)", "-1.005".into(), "-1.01 rounded"),
            ("numeric(3,2)", "9.995".into(), "refused"),
            ("integer", Value::Float64(2.5), "2"),
            ("integer", "2.5".into(), "3"),
            ("character varying(2)", "ab ".into(), "ab  rounded"),
            ("character varying(2)", "abc".into(), "refused"),
            ("date", Value::Timestamp(1), "1970-01-01 rounded"),
        ] {
            assert_eq!(encode_with(false, column, None, value.clone()), expected, "{value:?} in {column}");
        }
    }

    #[test]
    fn with_exact_values_one_that_the_server_would_change_is_refused() {
        for (column, value, expected) in [
            ("integer", Value::Float64(3.0), "3"),
            ("integer", Value::Float64(3.5), "refused"),
            ("bigint", "1.5".into(), "refused"),
            ("bigint", Value::Float64(f64::NAN), "refused"),
            ("numeric(5,2)", "1.2300".into(), "1.23"),
            ("numeric(5,2)", Value::Float64(1.234), "refused"),
            ("numeric(5,2)", Value::Int64(-999), "-999"),
            ("numeric(5,2)", Value::Int64(1000), "refused"),
            ("numeric", "1e999999999".into(), "refused"),
            ("character varying(2)", "éé".into(), "éé"),
            ("character varying(2)", "ab ".into(), "refused"),
            ("date", Value::Timestamp(1), "refused"),
            ("timestamp without time zone", Value::Int64(1), "refused"),
            ("timestamp without time zone", Value::Timestamp(i64::MAX), "refused"),
            ("timestamp(0) with time zone", Value::Timestamp(1), "1970-01-01 00:00:00.001 rounded"),
            ("text", Value::Bytes(Bytes::new()), "refused"),
        ] {
            assert_eq!(encode(column, None, value.clone()), expected, "{value:?} in {column}");
        }
    }

    #[test]
    fn values_have_the_text_format_of_their_column() {
        let fields = vec![
            Field::new("scale", Schema::new(Kind::Int32)),
            Field::new("value", Schema::new(Kind::Bytes)),
        ];
        let variable = Value::Struct(vec![Value::Int32(2), Value::Bytes(vec![0xff, 0x85].into())]);
        let bits = named(Kind::Bytes, "data.Bits")
            .map(|it| it.with_parameters(vec![("length".into(), "11".into())]));
        let micros = || named(Kind::Int64, "time.MicroTimestamp");
        for (column, schema, value, expected) in [
            ("timestamp without time zone", None, "1970-01-01T00:00:00Z".into(), "1970-01-01 02:00:00"),
            ("timestamp without time zone", micros(), Value::Int64(1), "1970-01-01 00:00:00.000001"),
            ("timestamp with time zone", micros(), Value::Int64(0), "1969-12-31 22:00:00"),
            ("timestamp with time zone", micros(), Value::Int64(9_223_372_036_825_200_000), "infinity"),
            ("bigint", micros(), Value::Int64(5), "5"),
            ("numeric", named(Kind::Struct(fields), "data.VariableScaleDecimal"), variable, "-1.23"),
            ("bit(11)", bits, Value::Bytes(vec![1, 2].into()), "01000000001"),
            ("text[]", None, Value::Array(vec!["a\"\\,".into(), Value::Null]), r#"{"a\"\\,",NULL}"#),
            ("jsonb[]", None, Value::Array(vec![Value::Array(vec![Value::Int8(1)])]), r#"{"[1]"}"#),
            ("timestamp with time zone", None, "+12345-01-01T00:00:00Z".into(), "12345-01-01 00:00:00"),
            ("date", named(Kind::String, "time.IsoDate"), "-0043-03-15Z".into(), "0044-03-15 BC"),
            ("jsonb", None, "12".into(), "\"12\""),
            ("jsonb", None, Value::Map(vec![("a".into(), Value::Null)]), r#"{"a":null}"#),
            ("double precision", None, Value::Float64(f64::NEG_INFINITY), "-Infinity"),
        ] {
            assert_eq!(encode(column, schema, value), expected, "{column}");
        }
    }
}
