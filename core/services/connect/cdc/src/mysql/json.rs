//! MySQL's binary JSON as the text that Debezium gives for it: without spaces, in the stored order.

use std::fmt::Write as _;
use std::io;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use mysql_common::binlog::jsonb::{ObjectKey, OpaqueValue, Value};
use mysql_common::constants::ColumnType;
use mysql_common::io::ParseBuf;

use super::cells::{self, little_endian};

/// The limit of the server.
const DEPTH_MAX: usize = 100;

/// Returns `None` for an invalid document.
pub(super) fn text(bytes: &[u8]) -> Option<String> {
    let mut writer = Writer { out: String::with_capacity(bytes.len()), depth: 0 };
    writer.value(&ParseBuf(bytes).parse(()).ok()?)?;
    Some(writer.out)
}

struct Writer {
    out: String,
    depth: usize,
}

impl Writer {
    fn value(&mut self, value: &Value<'_>) -> Option<()> {
        match value {
            Value::Null => self.show("null"),
            Value::Bool(flag) => self.show(flag),
            Value::I16(number) => self.show(number),
            Value::U16(number) => self.show(number),
            Value::I32(number) => self.show(number),
            Value::U32(number) => self.show(number),
            Value::I64(number) => self.show(number),
            Value::U64(number) => self.show(number),
            Value::F64(number) => self.show(serde_json::Number::from_f64(*number)?),
            Value::String(text) => self.string(text.str_raw()),
            Value::SmallArray(array) => self.list(['[', ']'], array.iter(), |it, element| it.value(&element)),
            Value::LargeArray(array) => self.list(['[', ']'], array.iter(), |it, element| it.value(&element)),
            Value::SmallObject(object) => self.list(['{', '}'], object.iter(), Self::member),
            Value::LargeObject(object) => self.list(['{', '}'], object.iter(), Self::member),
            Value::Opaque(opaque) => self.opaque(opaque),
        }
    }

    fn list<T>(
        &mut self,
        [open, close]: [char; 2],
        items: impl Iterator<Item = io::Result<T>>,
        write: impl Fn(&mut Self, T) -> Option<()>,
    ) -> Option<()> {
        self.depth = Some(self.depth + 1).filter(|depth| *depth <= DEPTH_MAX)?;
        self.out.push(open);
        for (index, item) in items.enumerate() {
            self.out.extend((index > 0).then_some(','));
            write(self, item.ok()?)?;
        }
        self.depth -= 1;
        self.show(close)
    }

    fn member(&mut self, (key, value): (ObjectKey<'_>, Value<'_>)) -> Option<()> {
        self.string(key.value_raw())?;
        self.out.push(':');
        self.value(&value)
    }

    /// A value of a SQL type that JSON lacks.
    fn opaque(&mut self, opaque: &OpaqueValue<'_>) -> Option<()> {
        let data = opaque.data_raw();
        let packed = little_endian(data).cast_signed();
        let (whole, fraction) = (packed.unsigned_abs() >> 24, packed.unsigned_abs() & 0xff_ffff);
        let date_and_time = || {
            let (date, time) = cells::unpack(whole);
            (format!("{:04}-{:02}-{:02}", date.year, date.month, date.day), clock(time, fraction))
        };
        let text = match (opaque.value_type(), data) {
            (ColumnType::MYSQL_TYPE_NEWDECIMAL, [precision, scale, digits @ ..]) => {
                return self.show(cells::decimal(digits, (*precision).into(), (*scale).into())?);
            }
            (ColumnType::MYSQL_TYPE_DATE, _) => date_and_time().0,
            (ColumnType::MYSQL_TYPE_DATETIME | ColumnType::MYSQL_TYPE_TIMESTAMP, _) => {
                let (date, time) = date_and_time();
                format!("{date} {time}")
            }
            (ColumnType::MYSQL_TYPE_TIME, _) => {
                format!("{}{}", if packed < 0 { "-" } else { "" }, clock(cells::unpack_time(whole), fraction))
            }
            _ => STANDARD.encode(data),
        };
        self.string(text.as_bytes())
    }

    fn string(&mut self, bytes: &[u8]) -> Option<()> {
        self.show(serde_json::to_string(str::from_utf8(bytes).ok()?).ok()?)
    }

    fn show(&mut self, value: impl std::fmt::Display) -> Option<()> {
        write!(self.out, "{value}").ok()
    }
}

/// Such as `12:00:00.5`.
fn clock(micros: i64, fraction: u64) -> String {
    let seconds = micros / 1_000_000;
    let text = format!("{:02}:{:02}:{:02}.{fraction:06}", seconds / 3600, seconds / 60 % 60, seconds % 60);
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}
