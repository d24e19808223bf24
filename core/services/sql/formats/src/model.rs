//! From SQL types to schemas of the shared data model, and on to Avro, Protobuf and JSON Schema.

use klamm_schema::{Definition, Field, Kind, ModelOptions, Schema};
use klamm_sql_syntax::{SqlType, StructField};

use crate::format::{FormatKind, Nullable};
use crate::layout::Layout;

const AVRO_NAMESPACE: &str = "io.confluent.ksql.avro_schemas";

/// The optional schema of a type, with the same field names.
pub(crate) fn schema(ty: &SqlType) -> Schema {
    Style::Plain.schema(ty, "")
}

/// The schema with which a layout writes whole keys or values.
pub(crate) fn written(layout: &Layout) -> Schema {
    let (ty, name) = (layout.ty(), layout.format.full_name.as_deref());
    let schema = match layout.format.kind {
        FormatKind::Avro => {
            Style::Avro.schema(&ty, name.unwrap_or(&format!("{AVRO_NAMESPACE}.KsqlDataSourceSchema")))
        }
        _ if matches!(ty, SqlType::Struct(_)) => schema(&ty).with_name(name.map(Into::into)),
        _ => schema(&ty),
    };
    schema.with_optional(false)
}

/// [`written`] in the schema language of the format, if it has one.
pub(crate) fn definition(layout: &Layout) -> Result<Option<Definition>, String> {
    let Some(language) = layout.format.kind.language() else { return Ok(None) };
    let mut options = ModelOptions::default();
    options.connect_metadata = language != klamm_schema::Format::Avro;
    options.optional_for_nullables = layout.format.nullable == Some(Nullable::Optional);
    options.wrapper_for_nullables = layout.format.nullable == Some(Nullable::Wrapper);
    Definition::from_model(language, &written(layout), &options).map(Some).map_err(|error| {
        // The advice after the semicolon is for Connect's converters.
        let reason = error.message.split("; ").next().unwrap_or_default();
        format!("Schema is not compatible with {}: {reason}", layout.format.kind)
    })
}

/// The name of the Avro record for the keys of a stream or table: `PAGE_VIEWS` has `PageViewsKey`.
pub(crate) fn avro_key_name(source: &str) -> String {
    let words = source.split(|it: char| !it.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let name: String =
        words.map(|word| word[..1].to_ascii_uppercase() + &word[1..].to_ascii_lowercase()).collect();
    let guard = if name.starts_with(|it: char| it.is_ascii_digit()) { "_" } else { "" };
    format!("{AVRO_NAMESPACE}.{guard}{name}Key")
}

/// The name of a column or field in Avro.
pub(crate) fn avro_field_name(name: &str) -> String {
    name.replace(['.', '-'], "_")
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Style {
    Plain,
    /// Records are named after their path, and the keys of maps are optional, which makes maps arrays of entries.
    Avro,
}

impl Style {
    fn schema(self, ty: &SqlType, path: &str) -> Schema {
        Schema::optional(match ty {
            SqlType::Boolean => Kind::Boolean,
            SqlType::Integer => Kind::Int32,
            SqlType::BigInt => Kind::Int64,
            SqlType::Double => Kind::Float64,
            SqlType::Decimal { precision, scale } => Kind::Decimal {
                precision: Some(*precision),
                scale: i32::try_from(*scale).unwrap_or(i32::MAX),
            },
            SqlType::String => Kind::String,
            SqlType::Bytes => Kind::Bytes,
            SqlType::Date => Kind::Date,
            SqlType::Time => Kind::Time,
            SqlType::Timestamp => Kind::Timestamp,
            SqlType::Array(element) => Kind::Array(self.schema(element, path)),
            SqlType::Map(key, value) => Kind::Map(
                self.schema(key, &format!("{path}_MapKey")).with_optional(self == Self::Avro),
                self.schema(value, &format!("{path}_MapValue")),
            ),
            SqlType::Struct(fields) => {
                let fields = fields.iter().map(|field| self.field(field, path)).collect();
                return Schema::optional(Kind::Struct(fields))
                    .with_name((self == Self::Avro).then(|| path.into()));
            }
        })
    }

    fn field(self, StructField { name, ty }: &StructField, path: &str) -> Field {
        match self {
            Self::Plain => Field::new(name.as_str(), self.schema(ty, "")),
            Self::Avro => {
                let name = avro_field_name(name);
                let schema = self.schema(ty, &format!("{path}_{name}"));
                Field::new(name, schema)
            }
        }
    }
}
