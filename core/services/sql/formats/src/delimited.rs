//! The format DELIMITED: the shared CSV codec splits and quotes, and the fields are converted here.

use klamm_schema::{Codec as _, DataError, Field, Kind, Schema, Value, plain};
use klamm_sql_syntax::StructField;

use crate::scalar;

#[derive(Debug)]
pub(crate) struct Delimited {
    /// A struct with a string for each column.
    texts: Schema,
    csv: plain::Delimited,
}

impl Delimited {
    pub(crate) fn new(columns: &[StructField], delimiter: Option<char>) -> Result<Self, String> {
        let fields = columns.iter().map(|it| Field::new(it.name.as_str(), Schema::optional(Kind::String)));
        let texts = Schema::new(Kind::Struct(fields.collect()));
        let csv = plain::Delimited::new(texts.clone(), delimiter.unwrap_or(',')).map_err(|it| it.message)?;
        Ok(Self { texts, csv })
    }

    pub(crate) fn read(
        &self,
        columns: &[StructField],
        bytes: &[u8],
        row: &mut Vec<Value>,
    ) -> Result<(), DataError> {
        if bytes.is_empty() {
            return Err(DataError::new("the record has no fields"));
        }
        let Value::Struct(texts) = self.csv.decode(bytes)? else { unreachable!("the schema is a struct") };
        for (column, text) in columns.iter().zip(texts) {
            let value = text.as_str().map(|text| scalar::parse(&column.ty, text)).transpose();
            row.push(value.map_err(|error| error.within(&column.name))?.unwrap_or_default());
        }
        Ok(())
    }

    pub(crate) fn write(&self, row: &[Value], out: &mut Vec<u8>) -> Result<(), DataError> {
        let texts = row.iter().map(|value| match value {
            Value::Null | Value::String(_) => Ok(value.clone()),
            _ => scalar::text(value),
        });
        let (texts, start) = (Value::Struct(texts.collect::<Result<_, _>>()?), out.len());
        self.csv.encode(&self.texts, &texts, out)?;
        // A line without any character could not be read back.
        if out.len() == start && !matches!(row, [Value::Null]) {
            out.extend_from_slice(b"\"\"");
        }
        Ok(())
    }
}
