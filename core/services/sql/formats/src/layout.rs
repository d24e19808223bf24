//! A format with the columns that it holds.

use klamm_schema::{Definition, Schema, Value};
use klamm_sql_syntax::{SqlError, SqlType, StructField};
use serde::{Deserialize, Serialize};

use crate::codec::RowCodec;
use crate::format::{Format, FormatKind, Side};
use crate::model;

/// The format and the columns of the keys or of the values of a topic. The columns fit the format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Layout {
    /// Whether it describes keys or values.
    pub side: Side,
    /// The format.
    pub format: Format,
    /// The columns, in order.
    pub columns: Vec<StructField>,
    /// Whether the only column is the whole key or value, so that NULL is a null key or value. Never for DELIMITED.
    pub is_unwrapped: bool,
}

impl Layout {
    /// The layout of the keys of the stream or table `source`.
    ///
    /// # Errors
    /// The format cannot hold the columns.
    pub fn key(mut format: Format, columns: Vec<StructField>, source: &str) -> Result<Self, SqlError> {
        let has_map = |it: &&StructField| it.ty.contains(&|ty| matches!(ty, SqlType::Map(..)));
        if let Some(StructField { name, ty }) = columns.iter().find(has_map) {
            return Err(SqlError::new(format!(
                "Map keys, including types that contain maps, are not supported as they may lead to unexpected \
                 behavior due to inconsistent serialization. Key column name: `{name}`. Column type: {ty}"
            )));
        }
        if format.kind == FormatKind::Avro && format.full_name.is_none() {
            format.full_name = Some(model::avro_key_name(source));
        }
        let unwraps = format.kind.can_unwrap();
        Self::new(Side::Key, format, columns, unwraps)
    }

    /// The layout of values. `wrap` is `WRAP_SINGLE_VALUE`, and `default_wrap` is `ksql.persistence.wrap.single.values`.
    ///
    /// # Errors
    /// The format cannot hold the columns, or `wrap` does not fit either.
    pub fn value(
        format: Format,
        columns: Vec<StructField>,
        wrap: Option<bool>,
        default_wrap: Option<bool>,
    ) -> Result<Self, SqlError> {
        let kind = format.kind;
        check_wrap(kind, wrap)?;
        if wrap.is_some() && columns.len() != 1 {
            return Err(SqlError::new("'WRAP_SINGLE_VALUE' is only valid for single-field value schemas"));
        }
        let unwraps = kind.can_unwrap() && (!kind.can_wrap() || wrap.or(default_wrap) == Some(false));
        Self::new(Side::Value, format, columns, unwraps)
    }

    fn new(side: Side, format: Format, columns: Vec<StructField>, unwraps: bool) -> Result<Self, SqlError> {
        let is_unwrapped = unwraps && columns.len() == 1 && format.kind != FormatKind::Delimited;
        let layout = Self { side, format, columns, is_unwrapped };
        layout.check().map_err(|reason| {
            SqlError::new(format!(
                "The {side} format does not support the columns {}: {reason}",
                layout.listed()
            ))
        })?;
        Ok(layout)
    }

    /// The type of a whole key or value: that of the column if it is unwrapped, and otherwise a struct.
    pub fn ty(&self) -> SqlType {
        match &self.columns[..] {
            [only] if self.is_unwrapped => only.ty.clone(),
            columns => SqlType::Struct(columns.into()),
        }
    }

    /// [`Self::ty`] in the shared data model.
    pub fn schema(&self) -> Schema {
        model::schema(&self.ty())
    }

    /// Whether a row must be written as a null key or value. A serde cannot do that itself.
    pub fn is_null(&self, row: &[Value]) -> bool {
        match row {
            [] => self.side == Side::Key,
            [Value::Null] => self.is_unwrapped,
            _ => false,
        }
    }

    /// The schema to register for the columns. `None` if the format has no registry, or the key has no columns.
    ///
    /// With a schema id, records are written with that schema instead.
    pub fn definition(&self) -> Result<Option<Definition>, SqlError> {
        if !self.format.kind.uses_registry() || self.is_absent() {
            return Ok(None);
        }
        model::definition(self).map_err(SqlError::new)
    }

    /// Checks that the columns of a sink are the leading fields of the schema with its schema id.
    ///
    /// # Errors
    /// The schema is of another format, or a column is missing, reordered or of another type.
    pub fn check_schema(&self, definition: &Definition) -> Result<(), SqlError> {
        let fields = self.format.columns(self.side, definition, self.is_unwrapped)?;
        let differs = |(index, column): &(usize, &StructField)| fields.get(*index) != Some(column);
        let wrong: Vec<_> =
            self.columns.iter().enumerate().filter(differs).map(|(_, it)| it.clone()).collect();
        if wrong.is_empty() {
            return Ok(());
        }
        Err(SqlError::new(format!(
            "The following {} columns are changed, missing or reordered: {}. Schema from schema registry is {}",
            self.side,
            listed(&wrong),
            listed(&fields)
        )))
    }

    /// Compiles the reader and the writer.
    ///
    /// # Errors
    /// Only if the layout was changed after its validation.
    pub fn codec(&self) -> Result<RowCodec, SqlError> {
        RowCodec::new(self).map_err(SqlError::new)
    }

    /// Whether this is a key without columns, which is never read or written.
    pub(crate) fn is_absent(&self) -> bool {
        self.side == Side::Key && self.columns.is_empty()
    }

    fn check(&self) -> Result<(), String> {
        let kind = self.format.kind;
        let types = || self.columns.iter().map(|column| &column.ty);
        let unsupported = |ty: Option<&SqlType>| match ty {
            Some(ty) => Err(format!("The '{kind}' format does not support type '{}'", ty.base_name())),
            None => Ok(()),
        };
        let has_other_keys = |ty: &SqlType| matches!(ty, SqlType::Map(key, _) if **key != SqlType::String);
        match kind {
            _ if self.is_absent() => Ok(()),
            FormatKind::None => Err("The 'NONE' format can only be used when no columns are defined".into()),
            FormatKind::Kafka if self.columns.len() > 1 => {
                Err("The 'KAFKA' format only supports a single field".into())
            }
            FormatKind::Kafka => unsupported(types().find(|ty| {
                use SqlType::{BigInt, Bytes, Double, Integer, String};
                !matches!(ty, Integer | BigInt | Double | String | Bytes)
            })),
            FormatKind::Delimited => unsupported(types().find(|ty| ty.is_container())),
            _ if types().any(|ty| ty.contains(&has_other_keys)) => {
                Err(format!("{kind} only supports MAP types with STRING keys"))
            }
            _ => model::definition(self).map(drop),
        }
    }

    fn listed(&self) -> String {
        listed(&self.columns)
    }
}

/// Checks that a format supports the value of `WRAP_SINGLE_VALUE`.
pub(crate) fn check_wrap(kind: FormatKind, wrap: Option<bool>) -> Result<(), SqlError> {
    match wrap {
        Some(wraps) if !(if wraps { kind.can_wrap() } else { kind.can_unwrap() }) => Err(SqlError::new(
            format!("Format '{kind}' does not support 'WRAP_SINGLE_VALUE' set to '{wraps}'"),
        )),
        _ => Ok(()),
    }
}

fn listed(columns: &[StructField]) -> String {
    let columns: Vec<_> = columns.iter().map(|it| format!("`{}` {}", it.name, it.ty)).collect();
    format!("[{}]", columns.join(", "))
}
