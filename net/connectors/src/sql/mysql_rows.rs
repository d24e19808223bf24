//! Parameters, columns and values of MySQL's protocol.

use std::sync::Arc;

use klamm_connect_database::{Column, Param, RowsBuilder, SqlError, SqlErrorKind};
use mysql_async::consts::{ColumnFlags, ColumnType};
use mysql_async::{Row, Value};

const BINARY_CHARACTER_SET: u16 = 63;

pub(super) fn bind(param: &Param) -> Result<Value, SqlError> {
    Ok(match param {
        Param::Null => Value::NULL,
        Param::Integer(number) => Value::Int(*number),
        Param::Text(text) => Value::Bytes(text.as_bytes().to_vec()),
        Param::Bytes(bytes) => Value::Bytes(bytes.to_vec()),
        _ => return Err(SqlError::new(SqlErrorKind::Other, "The type of a parameter is not supported")),
    })
}

pub(super) fn columns(columns: &[mysql_async::Column]) -> Arc<[Column]> {
    columns.iter().map(describe).collect()
}

/// Appends a row. Values of the binary protocol are written as the text protocol would send them.
pub(super) fn push(rows: &mut RowsBuilder, row: &Row) {
    for (index, column) in row.columns_ref().iter().enumerate() {
        match row.as_ref(index) {
            None | Some(Value::NULL) => rows.push(None),
            Some(Value::Bytes(bytes)) => rows.push(Some(bytes)),
            Some(value) => rows.push(Some(print(value, column).as_bytes())),
        }
    }
}

fn print(value: &Value, column: &mysql_async::Column) -> String {
    let fraction = |micros: u32| match usize::from(column.decimals()).min(6) {
        0 => String::new(),
        digits => format!(".{micros:06}")[..=digits].to_owned(),
    };
    match *value {
        Value::Date(year, month, day, ..) if type_name(column) == "date" => {
            format!("{year:04}-{month:02}-{day:02}")
        }
        Value::Date(year, month, day, hour, minute, second, micros) => {
            format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}{}", fraction(micros))
        }
        Value::Time(is_negative, days, hour, minute, second, micros) => {
            let (sign, hours) = (if is_negative { "-" } else { "" }, u64::from(days) * 24 + u64::from(hour));
            format!("{sign}{hours:02}:{minute:02}:{second:02}{}", fraction(micros))
        }
        _ => value.as_sql(true),
    }
}

fn describe(source: &mysql_async::Column) -> Column {
    let mut column = Column::new(&*source.name_str(), type_name(source));
    column.is_unsigned = source.flags().contains(ColumnFlags::UNSIGNED_FLAG);
    match &*column.type_name {
        "decimal" => {
            // The length includes the sign and the point.
            let extra = u32::from(!column.is_unsigned) + u32::from(source.decimals() > 0);
            column.precision = Some(source.column_length().saturating_sub(extra));
            column.scale = source.decimals().into();
        }
        "bit" | "tinyint" => column.precision = Some(source.column_length()),
        _ => {}
    }
    column
}

fn type_name(column: &mysql_async::Column) -> &'static str {
    match column.column_type() {
        ColumnType::MYSQL_TYPE_TINY => "tinyint",
        ColumnType::MYSQL_TYPE_SHORT => "smallint",
        ColumnType::MYSQL_TYPE_INT24 => "mediumint",
        ColumnType::MYSQL_TYPE_LONG => "int",
        ColumnType::MYSQL_TYPE_LONGLONG => "bigint",
        ColumnType::MYSQL_TYPE_FLOAT => "float",
        ColumnType::MYSQL_TYPE_DOUBLE => "double",
        ColumnType::MYSQL_TYPE_DECIMAL | ColumnType::MYSQL_TYPE_NEWDECIMAL => "decimal",
        ColumnType::MYSQL_TYPE_BIT => "bit",
        ColumnType::MYSQL_TYPE_YEAR => "year",
        ColumnType::MYSQL_TYPE_DATE | ColumnType::MYSQL_TYPE_NEWDATE => "date",
        ColumnType::MYSQL_TYPE_TIME => "time",
        ColumnType::MYSQL_TYPE_DATETIME => "datetime",
        ColumnType::MYSQL_TYPE_TIMESTAMP => "timestamp",
        ColumnType::MYSQL_TYPE_JSON => "json",
        ColumnType::MYSQL_TYPE_GEOMETRY => "geometry",
        ColumnType::MYSQL_TYPE_NULL => "null",
        _ if column.character_set() == BINARY_CHARACTER_SET => "blob",
        _ => "text",
    }
}
