//! The partition transforms of the specification.

use bytes::Bytes;
use klamm_connect_api::Error;
use serde::{Deserialize, Serialize};

use crate::datum::{DAY_MICROS, Datum};
use crate::metadata::Primitive;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) enum Transform {
    Identity,
    Year,
    Month,
    Day,
    Hour,
    Void,
    Bucket(i32),
    Truncate(i32),
}

impl From<Transform> for String {
    fn from(transform: Transform) -> Self {
        format!("{transform:?}").to_lowercase().replace('(', "[").replace(')', "]")
    }
}

impl TryFrom<String> for Transform {
    type Error = String;

    fn try_from(name: String) -> Result<Self, String> {
        let width = name.split(['[', ']']).nth(1).and_then(|number| number.parse().ok()).unwrap_or(1).max(1);
        let all = [
            Self::Identity,
            Self::Year,
            Self::Month,
            Self::Day,
            Self::Hour,
            Self::Void,
            Self::Bucket(width),
            Self::Truncate(width),
        ];
        all.into_iter()
            .find(|transform| String::from(*transform) == name)
            .ok_or(format!("{name} is not a partition transform"))
    }
}

/// Parses a list such as `region,day(created),bucket(id,16)`.
pub(crate) fn parse_terms(text: &str) -> Result<Vec<(String, Transform)>, String> {
    let mut is_inside = false;
    let is_separator = |character| {
        is_inside = character == '(' || (is_inside && character != ')');
        character == ',' && !is_inside
    };
    let term = |term: &str| match term.split(['(', ',', ')']).map(str::trim).collect::<Vec<_>>()[..] {
        [column] => Ok((column.into(), Transform::Identity)),
        [name, column, ""] => Ok((column.into(), name.trim_end_matches('s').to_owned().try_into()?)),
        [name, column, width, ""] => Ok((column.into(), format!("{name}[{width}]").try_into()?)),
        _ => Err(format!("{term} is not a column or a transform of one")),
    };
    text.split(is_separator).filter(|term| !term.trim().is_empty()).map(term).collect()
}

impl Transform {
    /// The name that Java gives a partition field.
    pub(crate) fn field_name(self, column: &str) -> String {
        match self {
            Self::Identity => column.into(),
            Self::Bucket(_) => format!("{column}_bucket"),
            Self::Truncate(_) => format!("{column}_trunc"),
            other => format!("{column}_{}", String::from(other)),
        }
    }

    /// `None` if it cannot be applied to this type.
    pub(crate) fn result(self, source: Primitive) -> Option<Primitive> {
        use Primitive::{
            Binary, Boolean, Date, Decimal, Double, Float, Int, Long, String, Timestamp, Timestamptz,
        };
        match (self, source) {
            (Self::Identity | Self::Void, _)
            | (Self::Truncate(_), Int | Long | Decimal(..) | String | Binary) => Some(source),
            (Self::Bucket(_), Boolean | Float | Double) | (Self::Hour, Date) | (Self::Truncate(_), _) => None,
            (Self::Day, Date | Timestamp | Timestamptz) => Some(Date),
            (Self::Bucket(_), _) | (_, Date | Timestamp | Timestamptz) => Some(Int),
            _ => None,
        }
    }

    pub(crate) fn apply(self, source: Primitive, value: &Datum) -> Result<Datum, Error> {
        let outside = || Error::data("A value is outside the range of its partition transform");
        Ok(match (self, value) {
            (Self::Void, _) | (_, Datum::Null) => Datum::Null,
            (Self::Identity, _) => value.clone(),
            (Self::Bucket(count), _) => Datum::Integer(((hash(value) & i32::MAX) % count).into()),
            (Self::Truncate(width), Datum::Integer(number)) => {
                Datum::Integer(number.wrapping_sub(number.rem_euclid(width.into())))
            }
            (Self::Truncate(width), Datum::Decimal(number)) => {
                Datum::Decimal(Box::new(**number - number.rem_euclid(width.into())))
            }
            (Self::Truncate(width), Datum::Text(text)) => {
                Datum::Text(text.chars().take(width as usize).collect::<String>().into())
            }
            (Self::Truncate(width), Datum::Bytes(bytes)) => {
                Datum::Bytes(Bytes::copy_from_slice(&bytes[..bytes.len().min(width as usize)]))
            }
            (Self::Hour, Datum::Integer(micros)) => Datum::Integer(micros.div_euclid(DAY_MICROS / 24)),
            (_, Datum::Integer(number)) => {
                let days = if source == Primitive::Date { *number } else { number.div_euclid(DAY_MICROS) };
                // The calendar repeats after 400 years.
                let date = jiff::civil::date(1970, 1, 1)
                    .checked_add(std::time::Duration::from_secs(days.rem_euclid(146_097) as u64 * 86_400))
                    .map_err(|_| outside())?;
                let years = days.div_euclid(146_097) * 400 + i64::from(date.year()) - 1970;
                Datum::Integer(match self {
                    Self::Year => years,
                    Self::Month => years * 12 + i64::from(date.month()) - 1,
                    _ => days,
                })
            }
            _ => return Err(outside()),
        })
    }
}

fn hash(value: &Datum) -> i32 {
    let bytes = match value {
        Datum::Integer(number) => &number.to_le_bytes()[..],
        Datum::Decimal(number) => {
            &number.to_be_bytes()[(number.leading_zeros().max(number.leading_ones()) as usize - 1) / 8..]
        }
        other => other.bytes(),
    };
    murmur3::murmur3_32(&mut &*bytes, 0).expect("a slice can be read").cast_signed()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_are_those_of_appendix_b_of_the_specification() {
        assert_eq!(hash(&Datum::Integer(34)), 2_017_239_379);
        assert_eq!(hash(&Datum::Decimal(1420.into())), -500_754_589);
        assert_eq!(hash(&Datum::Text("iceberg".into())), 1_210_000_089);
    }

    #[test]
    fn the_last_microsecond_of_1969_is_in_partition_minus_one() {
        for (_, transform) in parse_terms("year(a), months(a),day(a),hour(a),truncate(a, 1)").unwrap() {
            assert_eq!(transform.apply(Primitive::Timestamp, &Datum::Integer(-1)), Ok(Datum::Integer(-1)));
        }
    }
}
