//! From a registered schema to columns.

use std::collections::BTreeSet;
use std::sync::Arc;

use klamm_schema::{Codec, Definition, Kind, Schema};
use klamm_sql_syntax::{SqlError, SqlType, StructField};

use crate::format::{Format, Side};
use crate::layout::check_wrap;

/// The precision of a decimal whose schema has none.
const DEFAULT_PRECISION: u32 = 64;

impl Format {
    /// The key or value columns of a registered schema. `wrap` is `WRAP_SINGLE_VALUE`, which only values heed.
    ///
    /// Names become upper case unless the format has a schema id. Fields whose type SQL lacks are left out.
    ///
    /// # Errors
    /// The schema is of another format, is recursive, is no record although one is needed, or has no usable field.
    pub fn infer(
        &self,
        side: Side,
        definition: &Definition,
        wrap: Option<bool>,
    ) -> Result<Vec<StructField>, SqlError> {
        if side == Side::Value {
            check_wrap(self.kind, wrap)?;
        }
        self.columns(side, definition, self.kind.can_unwrap() && (side == Side::Key || wrap == Some(false)))
    }

    /// The message indexes and the codec of the record type that the format selects in a schema.
    ///
    /// # Errors
    /// A Protobuf schema has no message with the format's full name.
    pub fn select(&self, definition: &Definition) -> Result<(Vec<u32>, Arc<dyn Codec>), SqlError> {
        let indexes = match self.message().filter(|_| definition.format() == klamm_schema::Format::Protobuf) {
            Some(name) => definition
                .message_indexes(name)
                .ok_or_else(|| SqlError::new(format!("The registered schema has no message named {name}")))?,
            None => Vec::new(),
        };
        let codec = definition.codec(&indexes).map_err(unusable)?;
        Ok((indexes, codec))
    }

    pub(crate) fn columns(
        &self,
        side: Side,
        definition: &Definition,
        is_unwrapped: bool,
    ) -> Result<Vec<StructField>, SqlError> {
        if self.kind.language() != Some(definition.format()) {
            return Err(SqlError::new(format!(
                "The {side} schema is not compatible with the format: the statement has {}, and the registered schema is {}",
                self.kind,
                definition.format()
            )));
        }
        let schema = self.select(definition)?.1.schema().map_err(unusable)?;
        let columns = match (sql_type(&schema, self.schema_id.is_some())?, side) {
            (None, _) => Vec::new(),
            (Some(ty), Side::Key) if is_unwrapped => vec![StructField::new("ROWKEY", ty)],
            (Some(ty), Side::Value) if is_unwrapped => vec![StructField::new("ROWVAL", ty)],
            (Some(SqlType::Struct(fields)), _) => fields.to_vec(),
            (Some(_), _) => {
                return Err(SqlError::new(format!(
                    "The registered {side} schema is an anonymous type, not a record"
                ))
                .with_hint("To read it as a single value column, set WRAP_SINGLE_VALUE=false."));
            }
        };
        if columns.is_empty() {
            let message =
                format!("The registered {side} schema does not include any columns with a SQL type");
            return Err(SqlError::new(message));
        }
        Ok(columns)
    }
}

fn unusable(error: klamm_schema::SchemaError) -> SqlError {
    SqlError::new(format!("Unable to use the registered schema: {error}"))
}

/// `None` if SQL has no such type.
fn sql_type(schema: &Schema, keeps_case: bool) -> Result<Option<SqlType>, SqlError> {
    Ok(Some(match schema.kind() {
        Kind::Boolean => SqlType::Boolean,
        Kind::Int8 | Kind::Int16 | Kind::Int32 => SqlType::Integer,
        Kind::Int64 => SqlType::BigInt,
        Kind::Float32 | Kind::Float64 => SqlType::Double,
        Kind::String => SqlType::String,
        Kind::Bytes => SqlType::Bytes,
        Kind::Decimal { precision, scale } => match u32::try_from(*scale) {
            Ok(scale) => SqlType::decimal(precision.unwrap_or(DEFAULT_PRECISION), scale)?,
            Err(_) => return Ok(None),
        },
        Kind::Date => SqlType::Date,
        Kind::Time => SqlType::Time,
        Kind::Timestamp => SqlType::Timestamp,
        Kind::Array(element) => return Ok(sql_type(element, keeps_case)?.map(SqlType::array)),
        Kind::Map(key, value) if is_map_key(key.kind()) => {
            return Ok(sql_type(value, keeps_case)?.map(|value| SqlType::map(SqlType::String, value)));
        }
        Kind::Struct(_) => SqlType::Struct(fields(schema, keeps_case)?.into()),
        _ => return Ok(None),
    }))
}

/// Whether keys of this type can be read as strings.
fn is_map_key(kind: &Kind) -> bool {
    matches!(kind, Kind::String | Kind::Boolean | Kind::Int8 | Kind::Int16 | Kind::Int32 | Kind::Int64)
}

fn fields(schema: &Schema, keeps_case: bool) -> Result<Vec<StructField>, SqlError> {
    let (mut fields, mut names) = (Vec::new(), BTreeSet::new());
    for field in schema.fields() {
        let Some(ty) = sql_type(&field.schema, keeps_case)? else { continue };
        let name = if keeps_case { field.name.to_string() } else { field.name.to_uppercase() };
        if !names.insert(name.clone()) {
            return Err(SqlError::new(format!(
                "The registered schema has several fields named {name} in upper case"
            ))
            .with_hint(
                "Declare the columns in backticks, or give a schema id, which keeps the letter case.",
            ));
        }
        fields.push(StructField::new(name, ty));
    }
    Ok(fields)
}
