//! Logical types and `connect.*` properties that change the type in the data model.

use serde_json::{Map, Value as Json};

use super::graph::Shape;
use crate::model::Kind;

/// The name of a struct that stands for a union. It has one optional field for each branch.
pub(super) const UNION: &str = "io.confluent.connect.avro.Union";
/// The name of a record for a struct without a name. Further ones are numbered from 2.
pub(super) const UNNAMED: &str = "io.confluent.connect.avro.ConnectDefault";
/// The name of the records in an array that stands for a map whose keys are not strings.
pub(super) const MAP_ENTRY: &str = "io.confluent.connect.avro.MapEntry";
/// The parameter with the precision of a decimal.
pub(super) const PRECISION: &str = "connect.decimal.precision";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Logical {
    Int8,
    Int16,
    Date,
    Time,
    Timestamp,
    Decimal { precision: Option<u32>, scale: i32 },
}

impl Logical {
    /// As the specification demands, an invalid logical type is ignored.
    pub(super) fn of(shape: &Shape, properties: &Map<String, Json>) -> Option<Self> {
        let text = |key: &str| properties.get(key).and_then(Json::as_str);
        let connect_name =
            text("connect.name").and_then(|it| it.strip_prefix("org.apache.kafka.connect.data."));
        match (shape, connect_name.or(text("logicalType")).or(text("connect.type"))?) {
            (Shape::Int, "int8") => Some(Self::Int8),
            (Shape::Int, "int16") => Some(Self::Int16),
            (Shape::Int, "date" | "Date") => Some(Self::Date),
            (Shape::Int, "time-millis" | "Time") => Some(Self::Time),
            (Shape::Long, "timestamp-millis" | "Timestamp") => Some(Self::Timestamp),
            (Shape::Bytes | Shape::Fixed(_), "decimal") => {
                let precision = u32::try_from(properties.get("precision")?.as_u64()?).ok()?;
                let scale = u32::try_from(properties.get("scale").map_or(Some(0), Json::as_u64)?).ok()?;
                let decimal = Self::Decimal { precision: Some(precision), scale: scale.try_into().ok()? };
                (precision > 0 && scale <= precision).then_some(decimal)
            }
            (Shape::Bytes | Shape::Fixed(_), "Decimal") => {
                let parameter = |key: &str| properties.get("connect.parameters")?.get(key)?.as_str();
                let scale = match parameter("scale") {
                    Some(scale) => scale.parse().ok()?,
                    None => properties.get("scale")?.as_i64()?.try_into().ok()?,
                };
                Some(Self::Decimal { precision: parameter(PRECISION).and_then(|it| it.parse().ok()), scale })
            }
            _ => None,
        }
    }

    pub(super) fn kind(self) -> Kind {
        match self {
            Self::Int8 => Kind::Int8,
            Self::Int16 => Kind::Int16,
            Self::Date => Kind::Date,
            Self::Time => Kind::Time,
            Self::Timestamp => Kind::Timestamp,
            Self::Decimal { precision, scale } => Kind::Decimal { precision, scale },
        }
    }
}
