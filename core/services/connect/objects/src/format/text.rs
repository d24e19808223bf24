//! JSON, CSV and plain bytes.

use std::io::Write as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use klamm_connect_api::{Data, Error, Record, Value};
use klamm_connect_transforms::{PlainJson, java};

use super::fields::{Fields, OutputField};

/// How a record is written.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Syntax {
    Json(PlainJson),
    /// Fields separated by commas. Keys and headers are in Base64.
    Csv {
        has_base64_values: bool,
    },
}

/// What surrounds the records of an object.
#[derive(Clone, Debug)]
pub(crate) struct Framing {
    pub(crate) prefix: &'static str,
    pub(crate) separator: Bytes,
    /// It replaces the separator after the last record.
    pub(crate) suffix: Bytes,
}

impl Framing {
    /// A separator after each record.
    pub(crate) fn terminated(separator: Bytes) -> Self {
        Self { prefix: "", suffix: separator.clone(), separator }
    }

    /// Each of the rows ends with the separator.
    pub(super) fn encode(&self, rows: Bytes) -> Bytes {
        let end = rows.len() - self.separator.len();
        if self.prefix.is_empty() && self.separator.starts_with(&self.suffix) {
            return rows.slice(..end + self.suffix.len());
        }
        [self.prefix.as_bytes(), &rows[..end], &self.suffix].concat().into()
    }
}

impl Syntax {
    pub(super) fn write(
        self,
        fields: &Fields,
        record: &Record,
        offset: i64,
        out: &mut Vec<u8>,
    ) -> Result<(), Error> {
        let is_object = matches!((self, fields), (Self::Json(_), Fields::Envelope(_)));
        out.extend(is_object.then_some(b'{'));
        for (at, field) in fields.list().iter().enumerate() {
            out.extend((at > 0).then_some(b','));
            if is_object {
                _ = write!(out, "\"{}\":", field.name());
            }
            match self {
                _ if *field == OutputField::Offset => _ = write!(out, "{offset}"),
                Self::Json(writer) => json(writer, *field, record, out)?,
                Self::Csv { has_base64_values } => csv(has_base64_values, *field, record, out)?,
            }
        }
        out.extend(is_object.then_some(b'}'));
        Ok(())
    }
}

fn json(writer: PlainJson, field: OutputField, record: &Record, out: &mut Vec<u8>) -> Result<(), Error> {
    let write = |out: &mut Vec<u8>, data: &Data| {
        let result = writer.write(out, data);
        result.map_err(|error| Error::data(format!("The record cannot be written as JSON: {error}")))
    };
    match field {
        OutputField::Key => write(out, &record.key)?,
        OutputField::Timestamp => match record.timestamp {
            Some(millis) => {
                let time = jiff::Timestamp::from_millisecond(millis)
                    .map_err(|_| Error::data(format!("The timestamp {millis} is after the year 9999")))?;
                let digits = if millis % 1_000 == 0 { 0 } else { 3 };
                _ = write!(out, "\"{time:.digits$}\"");
            }
            None => out.extend_from_slice(b"null"),
        },
        OutputField::Headers => {
            out.push(b'[');
            for (at, header) in record.headers.iter().enumerate() {
                out.extend((at > 0).then_some(b','));
                out.extend_from_slice(br#"{"key":"#);
                write(out, &Data::schemaless(Value::String(header.name.clone())))?;
                out.extend_from_slice(br#","value":"#);
                write(out, &header.data)?;
                out.push(b'}');
            }
            out.push(b']');
        }
        _ => write(out, &record.value)?,
    }
    Ok(())
}

fn csv(has_base64_values: bool, field: OutputField, record: &Record, out: &mut Vec<u8>) -> Result<(), Error> {
    match field {
        OutputField::Key => base64(bytes(&record.key, "key")?, out),
        OutputField::Timestamp => record.timestamp.into_iter().for_each(|millis| _ = write!(out, "{millis}")),
        OutputField::Headers => {
            for header in &record.headers {
                base64(header.name.as_bytes(), out);
                out.push(b':');
                match bytes(&header.data, "header") {
                    Ok(bytes) => base64(bytes, out),
                    Err(_) => base64(java::to_string(&header.data)?.as_bytes(), out),
                }
                out.push(b';');
            }
        }
        _ if has_base64_values => base64(bytes(&record.value, "value")?, out),
        _ => out.extend_from_slice(bytes(&record.value, "value")?),
    }
    Ok(())
}

/// `part` is the part of the record, which also names its converter.
fn bytes<'a>(data: &'a Data, part: &str) -> Result<&'a [u8], Error> {
    match &data.value {
        Value::Null => Ok(&[]),
        Value::Bytes(bytes) => Ok(bytes),
        Value::String(text) => Ok(text.as_bytes()),
        other => Err(Error::data(format!(
            "This format needs bytes or text, but the {part} has the type {}. Set {part}.converter to \
             org.apache.kafka.connect.converters.ByteArrayConverter",
            other.type_name()
        ))),
    }
}

fn base64(bytes: &[u8], out: &mut Vec<u8>) {
    let start = out.len();
    out.resize(start + bytes.len().div_ceil(3) * 4, 0);
    STANDARD.encode_slice(bytes, &mut out[start..]).expect("the buffer has the size of the encoding");
}
