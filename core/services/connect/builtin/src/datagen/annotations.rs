//! The object `arg.properties` of a type.

use std::ops::Range;
use std::sync::Arc;

use klamm_connect_api::{Kind, Schema, Value};
use serde_json::{Map, Value as Json};

use super::generator::{Generator, Numbers, float_value, integer_value};
use super::pattern::Pattern;

/// The default length of strings, bytes, arrays and maps.
const LENGTH: Range<u64> = 8..16;
/// The largest scale of a decimal.
const SCALE_MAX: u32 = 100;

/// The annotations that have not been used yet. One that no generator takes is an error.
#[derive(Debug, Default)]
pub(super) struct Annotations(Map<String, Json>);

impl Annotations {
    pub(super) fn new(json: &Json) -> Result<Self, String> {
        match json {
            Json::Null => Ok(Self::default()),
            Json::Object(members) => Ok(Self(members.clone())),
            _ => Err(format!("the annotation {json} must be an object")),
        }
    }

    pub(super) fn take(&mut self, name: &str) -> Option<Json> {
        self.0.shift_remove(name)
    }

    pub(super) fn finish(self) -> Result<(), String> {
        let unused = self.0.keys().next();
        unused.map_or(Ok(()), |name| {
            Err(format!("the annotation {name} is not supported for this type, or with the others"))
        })
    }

    pub(super) fn options(&mut self, schema: &Schema) -> Result<Option<Generator>, String> {
        let Some(options) = self.take("options") else { return Ok(None) };
        let options = options
            .as_array()
            .filter(|it| !it.is_empty())
            .ok_or("options must be an array that is not empty")?;
        let value =
            |json| literal(schema, json).ok_or_else(|| format!("the option {json} does not have the type"));
        Ok(Some(Generator::Options(options.iter().map(value).collect::<Result<_, _>>()?)))
    }

    /// A number, or a half-open range.
    pub(super) fn length(&mut self) -> Result<Range<u64>, String> {
        let count = |json: &Json| json.as_u64().filter(|count| *count < u32::MAX.into());
        let length = match self.take("length") {
            None => Some(LENGTH),
            Some(exact @ Json::Number(_)) => count(&exact).map(|exact| exact..exact + 1),
            Some(bounds) => {
                let mut bounds = Self::new(&bounds)?;
                let (least, most) = (bounds.number("min", count)?.unwrap_or(0), bounds.number("max", count)?);
                bounds.finish()?;
                Some(least..most.unwrap_or(least + LENGTH.end))
            }
        };
        length
            .filter(|length| !length.is_empty())
            .ok_or_else(|| "length must be a count, or have a min below its max".into())
    }

    /// The generator of a type that is neither a container, an enum nor fixed.
    pub(super) fn scalar(&mut self, schema: &Schema) -> Result<Generator, String> {
        let kind = schema.kind();
        match kind {
            Kind::String => self.string(),
            Kind::Bytes => self.length().map(Generator::Bytes),
            Kind::Boolean => self.boolean(),
            Kind::Float32 | Kind::Float64 => {
                Ok(Generator::Float(kind.clone(), self.floats(0.0..1.0, f32::MAX.into())?))
            }
            Kind::Decimal { scale, .. } if scale.unsigned_abs() > SCALE_MAX => {
                Err(format!("the scale exceeds {SCALE_MAX}"))
            }
            Kind::Decimal { precision, scale } => {
                let bound = 10_f64.powi(precision.unwrap_or(18).min(18) as i32 - scale);
                Ok(Generator::Float(kind.clone(), self.floats(0.0..bound, bound)?))
            }
            _ => Ok(Generator::Integer(
                kind.clone(),
                self.integers(bounds(kind).ok_or("the type is not supported")?)?,
            )),
        }
    }

    fn string(&mut self) -> Result<Generator, String> {
        let mut affix = |name| {
            self.take(name).map(|it| it.as_str().map(str::to_owned).ok_or(format!("{name} must be a string")))
        };
        let (prefix, suffix) = (affix("prefix").transpose()?, affix("suffix").transpose()?);
        let text = if let Some(options) = self.options(&Schema::new(Kind::String))? {
            options
        } else if self.0.contains_key("iteration") {
            Generator::Integer(Kind::String, self.integers(i64::MIN.into()..i64::MAX.into())?)
        } else if let Some(regex) = self.take("regex") {
            // With a regex, a number is the minimum.
            let extra = if self.0.get("length").is_some_and(Json::is_number) { LENGTH.end } else { 0 };
            let length = self.0.contains_key("length").then(|| self.length()).transpose()?;
            Generator::Text(Pattern::new(
                regex.as_str().ok_or("regex must be a string")?,
                length.map(|it| it.start..it.end + extra),
            )?)
        } else {
            Generator::Text(Pattern::letters(self.length()?))
        };
        Ok(match (prefix, suffix) {
            (None, None) => text,
            (prefix, suffix) => {
                Generator::Affixed(prefix.unwrap_or_default(), Arc::new(text), suffix.unwrap_or_default())
            }
        })
    }

    fn boolean(&mut self) -> Result<Generator, String> {
        if let Some(iteration) = self.take("iteration") {
            return iteration["start"]
                .as_bool()
                .map(Generator::Alternating)
                .ok_or_else(|| "start must be a boolean".into());
        }
        let odds = self.number("odds", |json| json.as_f64().filter(|odds| (0.0..=1.0).contains(odds)))?;
        Ok(Generator::Odds(odds.unwrap_or(0.5)))
    }

    fn integers(&mut self, all: Range<i128>) -> Result<Numbers<i128>, String> {
        let in_type =
            |json: &Json| json.as_i64().map(i128::from).filter(|it| (all.start..=all.end).contains(it));
        self.numbers(all.clone(), all.clone(), in_type, |json| json.as_i64().map(i128::from))
    }

    fn floats(&mut self, default: Range<f64>, bound: f64) -> Result<Numbers<f64>, String> {
        let in_type = |json: &Json| json.as_f64().filter(|it| it.abs() <= bound);
        self.numbers(default, -bound..bound, in_type, in_type)
    }

    /// `range`, `iteration`, or else `default`.
    fn numbers<T>(
        &mut self,
        default: Range<T>,
        all: Range<T>,
        value: impl Fn(&Json) -> Option<T> + Copy,
        difference: impl Fn(&Json) -> Option<T>,
    ) -> Result<Numbers<T>, String>
    where
        T: Copy + PartialOrd + From<i8> + std::ops::Sub<Output = T>,
    {
        if let Some(range) = self.take("range") {
            let mut own = Self::new(&range)?;
            let range =
                own.number("min", value)?.unwrap_or(all.start)..own.number("max", value)?.unwrap_or(all.end);
            own.finish()?;
            return if range.is_empty() {
                Err("min must be below max".into())
            } else {
                Ok(Numbers::Random(range))
            };
        }
        let Some(iteration) = self.take("iteration") else { return Ok(Numbers::Random(default)) };
        let (mut own, zero) = (Self::new(&iteration)?, T::from(0));
        let start = own.number("start", value)?.ok_or("iteration needs start")?;
        let (restart, first) =
            (own.number("restart", value)?, own.number("initial", value)?.unwrap_or(start) - start);
        let step = own
            .number("step", difference)?
            .unwrap_or(T::from(if restart.is_some_and(|it| it < start) { -1 } else { 1 }));
        let span = restart.unwrap_or(if step > zero { all.end } else { all.start }) - start;
        own.finish()?;
        let is_valid = (step > zero && span > zero) || (step < zero && span < zero);
        if is_valid {
            Ok(Numbers::Sequence { start, first, step, span })
        } else {
            Err("step must lead from start to restart".into())
        }
    }

    fn number<T>(&mut self, name: &str, read: impl Fn(&Json) -> Option<T>) -> Result<Option<T>, String> {
        self.take(name)
            .map(|json| read(&json).ok_or_else(|| format!("{json} is not a valid {name} for the type")))
            .transpose()
    }
}

/// The values of an integer or logical type, without the largest.
fn bounds(kind: &Kind) -> Option<Range<i128>> {
    Some(match kind {
        Kind::Int8 => i8::MIN.into()..i8::MAX.into(),
        Kind::Int16 => i16::MIN.into()..i16::MAX.into(),
        Kind::Int32 | Kind::Date => i32::MIN.into()..i32::MAX.into(),
        Kind::Time => 0..86_400_000,
        Kind::Int64 | Kind::Timestamp => i64::MIN.into()..i64::MAX.into(),
        _ => return None,
    })
}

/// The value that an option stands for.
fn literal(schema: &Schema, json: &Json) -> Option<Value> {
    Some(match (schema.kind(), json) {
        (_, Json::Null) if schema.is_optional() => Value::Null,
        (Kind::Boolean, Json::Bool(flag)) => Value::Boolean(*flag),
        (Kind::String, Json::String(text)) => text.as_str().into(),
        (Kind::Bytes, Json::String(text)) => {
            Value::Bytes(text.chars().map(|it| u8::try_from(it).ok()).collect::<Option<_>>()?)
        }
        (Kind::Decimal { scale, .. }, _) if scale.unsigned_abs() > SCALE_MAX => return None,
        (kind @ (Kind::Float32 | Kind::Float64 | Kind::Decimal { .. }), _) => {
            float_value(kind, json.as_f64()?)
        }
        (Kind::Array(element), Json::Array(items)) => {
            Value::Array(items.iter().map(|it| literal(element, it)).collect::<Option<_>>()?)
        }
        (Kind::Map(_, values), Json::Object(members)) => Value::Map(
            members
                .iter()
                .map(|(key, it)| Some((key.as_str().into(), literal(values, it)?)))
                .collect::<Option<_>>()?,
        ),
        (Kind::Struct(fields), Json::Object(_)) => Value::Struct(
            fields.iter().map(|field| literal(&field.schema, &json[&*field.name])).collect::<Option<_>>()?,
        ),
        (kind, _) => {
            let (number, all) = (i128::from(json.as_i64()?), bounds(kind)?);
            (all.start..=all.end).contains(&number).then(|| integer_value(kind, number))?
        }
    })
}
