//! Parameters and results of PostgreSQL's extended query protocol.

use std::borrow::Cow;
use std::error::Error;
use std::fmt::Write as _;
use std::sync::Arc;

use bytes::BytesMut;
use klamm_connect_database::{Column, Param};
use tokio_postgres::Statement;
use tokio_postgres::types::{Format, FromSql, IsNull, ToSql, Type, to_sql_checked};

type Failure = Box<dyn Error + Sync + Send>;

/// A parameter in text format, which the server parses as the type that it has inferred.
#[derive(Debug)]
pub(super) struct Bound<'a>(pub(super) &'a Param);

impl ToSql for Bound<'_> {
    fn to_sql(&self, _: &Type, out: &mut BytesMut) -> Result<IsNull, Failure> {
        match self.0 {
            Param::Null => return Ok(IsNull::Yes),
            Param::Integer(number) => write!(out, "{number}")?,
            Param::Text(text) => out.extend_from_slice(text.as_bytes()),
            Param::Bytes(bytes) => out.extend_from_slice(bytes),
            _ => return Err("the type of the parameter is not supported".into()),
        }
        Ok(IsNull::No)
    }

    fn accepts(_: &Type) -> bool {
        true
    }

    fn encode_format(&self, _: &Type) -> Format {
        if matches!(self.0, Param::Bytes(_)) { Format::Binary } else { Format::Text }
    }

    to_sql_checked!();
}

/// A value of a text, integer or boolean type, converted from binary to text format.
pub(super) struct Printed<'a>(pub(super) Cow<'a, [u8]>);

impl<'a> FromSql<'a> for Printed<'a> {
    fn from_sql(kind: &Type, raw: &'a [u8]) -> Result<Self, Failure> {
        let number = match *kind {
            Type::TEXT | Type::VARCHAR | Type::BPCHAR | Type::NAME | Type::CHAR | Type::VOID => {
                return Ok(Self(raw.into()));
            }
            Type::BOOL => {
                return Ok(Self(Cow::Borrowed(if bool::from_sql(kind, raw)? { b"t" } else { b"f" })));
            }
            Type::INT2 => i16::from_sql(kind, raw)?.into(),
            Type::INT4 => i32::from_sql(kind, raw)?.into(),
            Type::OID => u32::from_sql(kind, raw)?.into(),
            Type::INT8 => i64::from_sql(kind, raw)?,
            _ => return Err(format!("a column of the type {kind} must be cast to text").into()),
        };
        Ok(Self(number.to_string().into_bytes().into()))
    }

    fn accepts(_: &Type) -> bool {
        true
    }
}

pub(super) fn columns(statement: &Statement) -> Arc<[Column]> {
    let describe = |source: &tokio_postgres::Column| {
        let mut column = Column::new(source.name(), source.type_().name());
        if *source.type_() == Type::NUMERIC && source.type_modifier() >= 4 {
            let modifier = source.type_modifier() - 4;
            column.precision = Some((modifier >> 16).cast_unsigned());
            // The scale has 11 bits, with a sign.
            column.scale = ((modifier & 0x7ff) ^ 0x400) - 0x400;
        }
        column
    };
    statement.columns().iter().map(describe).collect()
}
