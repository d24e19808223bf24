//! How Kafka's console consumers print a record.

use std::collections::BTreeMap;
use std::io::{self, Write};

use bytes::Bytes;
use klamm_client::consumer::ConsumerRecord;

use super::coordinator_records::Kind;
use crate::exit::{Exit, Failure};

/// What prints records, by the name of its class in Kafka.
pub enum Formatter {
    /// `DefaultMessageFormatter`.
    Default(Box<Columns>),
    /// `LoggingMessageFormatter`: what the other prints, and a line about the record.
    Logging(Box<Columns>),
    /// `NoOpMessageFormatter`.
    Nothing,
    /// `OffsetsMessageFormatter` and its like: what coordinators have written, a line each.
    Coordinator(Kind),
}

/// The properties of the `DefaultMessageFormatter`.
pub struct Columns {
    timestamp: bool,
    partition: bool,
    offset: bool,
    delivery: bool,
    epoch: bool,
    headers: bool,
    key: bool,
    value: bool,
    key_separator: String,
    line_separator: String,
    headers_separator: String,
    null_literal: String,
    key_reader: Reader,
    value_reader: Reader,
    headers_reader: Reader,
}

impl Formatter {
    /// The formatter of a class, with its properties.
    pub fn new(class: Option<&str>, properties: &[(String, String)]) -> Result<Self, Failure> {
        let name = class.map_or("DefaultMessageFormatter", |class| class.rsplit('.').next().unwrap_or(class));
        match name {
            "DefaultMessageFormatter" => Ok(Self::Default(Box::new(Columns::new(properties)?))),
            "LoggingMessageFormatter" => Ok(Self::Logging(Box::new(Columns::new(properties)?))),
            "NoOpMessageFormatter" => Ok(Self::Nothing),
            _ => {
                let why = "expected DefaultMessageFormatter, LoggingMessageFormatter, NoOpMessageFormatter, \
                     OffsetsMessageFormatter, GroupMetadataMessageFormatter, \
                     TransactionLogMessageFormatter or ShareGroupMessageFormatter";
                let what = || Failure::new(Exit::Usage, format!("unsupported formatter `{name}`"), why);
                Kind::of_class(name).map(Self::Coordinator).ok_or_else(what)
            }
        }
    }

    /// Share groups say how often a record was handed out.
    ///
    /// # Errors
    /// `InvalidData` if the record is not what its deserializers expect.
    pub fn write(
        &self,
        out: &mut impl Write,
        record: &ConsumerRecord,
        delivery_count: Option<i16>,
    ) -> io::Result<()> {
        match self {
            Self::Default(columns) => columns.write(out, record, delivery_count),
            Self::Logging(columns) => {
                columns.write(out, record, delivery_count)?;
                let text = |bytes: &Option<Bytes>| {
                    bytes.as_ref().map_or("null".into(), |bytes| String::from_utf8_lossy(bytes).into_owned())
                };
                let stamp = if record.timestamp_ms >= 0 {
                    format!("{}:{}, ", stamp(record), record.timestamp_ms)
                } else {
                    String::new()
                };
                eprintln!("{stamp}key:{}, value:{}", text(&record.key), text(&record.value));
                Ok(())
            }
            Self::Nothing => Ok(()),
            Self::Coordinator(kind) => {
                let Some(key) = &record.key else { return Ok(()) };
                match kind.json(key, record.value.as_ref()) {
                    Ok(Some(json)) => writeln!(out, "{json}"),
                    Ok(None) => Ok(()),
                    Err(why) => Err(unreadable(&why)),
                }
            }
        }
    }
}

fn stamp(record: &ConsumerRecord) -> &'static str {
    if record.is_log_append_time { "LogAppendTime" } else { "CreateTime" }
}

impl Columns {
    fn new(properties: &[(String, String)]) -> Result<Self, Failure> {
        let mut given: BTreeMap<&str, &str> =
            properties.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        let mut take = |name: &str, default: &str| given.remove(name).unwrap_or(default).to_owned();
        let is = |text: String| text.trim().eq_ignore_ascii_case("true");
        let columns = Self {
            timestamp: is(take("print.timestamp", "false")),
            partition: is(take("print.partition", "false")),
            offset: is(take("print.offset", "false")),
            delivery: is(take("print.delivery", "false")),
            epoch: is(take("print.epoch", "false")),
            headers: is(take("print.headers", "false")),
            key: is(take("print.key", "false")),
            value: is(take("print.value", "true")),
            key_separator: take("key.separator", "\t"),
            line_separator: take("line.separator", "\n"),
            headers_separator: take("headers.separator", ","),
            null_literal: take("null.literal", "null"),
            key_reader: Reader::of_class(&take("key.deserializer", ""))?,
            value_reader: Reader::of_class(&take("value.deserializer", ""))?,
            headers_reader: Reader::of_class(&take("headers.deserializer", ""))?,
        };
        // Those of deserializers have the name of the deserializer in front.
        match given.keys().find(|name| !name.contains(".deserializer.")) {
            None => Ok(columns),
            Some(name) => {
                let what = format!("unknown formatter property `{name}`");
                Err(Failure::new(Exit::Usage, what, "see --help"))
            }
        }
    }

    fn write(
        &self,
        out: &mut impl Write,
        record: &ConsumerRecord,
        delivery_count: Option<i16>,
    ) -> io::Result<()> {
        let mut parts: Vec<Bytes> = Vec::new();
        if self.timestamp {
            let known = record.timestamp_ms >= 0;
            let text = if known {
                format!("{}:{}", stamp(record), record.timestamp_ms)
            } else {
                "NO_TIMESTAMP".into()
            };
            parts.push(text.into());
        }
        if self.partition {
            parts.push(format!("Partition:{}", record.partition.partition).into());
        }
        if self.offset {
            parts.push(format!("Offset:{}", record.offset).into());
        }
        if self.delivery {
            parts.push(match delivery_count {
                Some(count) => format!("Delivery:{count}").into(),
                None => Bytes::from_static(b"Delivery:NOT_PRESENT"),
            });
        }
        if self.epoch {
            parts.push(match record.leader_epoch {
                -1 => Bytes::from_static(b"Epoch:NOT_PRESENT"),
                epoch => format!("Epoch:{epoch}").into(),
            });
        }
        if self.headers {
            parts.push(self.headers(record)?);
        }
        if self.key {
            parts.push(self.shown(self.key_reader, record.key.as_ref())?);
        }
        if self.value {
            parts.push(self.shown(self.value_reader, record.value.as_ref())?);
        }
        if parts.is_empty() {
            return Ok(());
        }
        for (index, part) in parts.iter().enumerate() {
            if index > 0 {
                out.write_all(self.key_separator.as_bytes())?;
            }
            out.write_all(part)?;
        }
        out.write_all(self.line_separator.as_bytes())
    }

    fn shown(&self, reader: Reader, bytes: Option<&Bytes>) -> io::Result<Bytes> {
        match bytes {
            Some(bytes) => reader.read(bytes),
            None => Ok(Bytes::copy_from_slice(self.null_literal.as_bytes())),
        }
    }

    fn headers(&self, record: &ConsumerRecord) -> io::Result<Bytes> {
        if record.headers.is_empty() {
            return Ok(Bytes::from_static(b"NO_HEADERS"));
        }
        let mut text = Vec::new();
        for (index, (name, value)) in record.headers.iter().enumerate() {
            if index > 0 {
                text.extend_from_slice(self.headers_separator.as_bytes());
            }
            text.extend_from_slice(name.as_bytes());
            text.push(b':');
            text.extend_from_slice(&self.shown(self.headers_reader, value.as_ref())?);
        }
        Ok(text.into())
    }
}

/// How bytes become text: what Kafka's deserializers print.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reader {
    /// As they are.
    Bytes,
    Short,
    Integer,
    Long,
    Float,
    Double,
    Boolean,
    Void,
}

impl Reader {
    /// Source: `org.apache.kafka.common.serialization`.
    fn of_class(class: &str) -> Result<Self, Failure> {
        let name = class.rsplit('.').next().unwrap_or(class);
        Ok(match name {
            // Kafka writes UUIDs as text.
            ""
            | "StringDeserializer"
            | "UUIDDeserializer"
            | "ByteArrayDeserializer"
            | "ByteBufferDeserializer"
            | "BytesDeserializer" => Self::Bytes,
            "ShortDeserializer" => Self::Short,
            "IntegerDeserializer" => Self::Integer,
            "LongDeserializer" => Self::Long,
            "FloatDeserializer" => Self::Float,
            "DoubleDeserializer" => Self::Double,
            "BooleanDeserializer" => Self::Boolean,
            "VoidDeserializer" => Self::Void,
            _ => {
                let why = "only the deserializers of org.apache.kafka.common.serialization are built in";
                return Err(Failure::new(Exit::Usage, format!("unsupported deserializer `{class}`"), why));
            }
        })
    }

    fn read(self, bytes: &Bytes) -> io::Result<Bytes> {
        let text = match self {
            Self::Bytes => return Ok(bytes.clone()),
            Self::Short => i16::from_be_bytes(exactly(bytes)?).to_string(),
            Self::Integer => i32::from_be_bytes(exactly(bytes)?).to_string(),
            Self::Long => i64::from_be_bytes(exactly(bytes)?).to_string(),
            Self::Float => format!("{:?}", f32::from_be_bytes(exactly(bytes)?)),
            Self::Double => format!("{:?}", f64::from_be_bytes(exactly(bytes)?)),
            Self::Boolean => match exactly(bytes)? {
                [0] => "false".to_owned(),
                [1] => "true".to_owned(),
                [other] => return Err(unreadable(&format!("{other} is not a boolean (0 or 1)"))),
            },
            Self::Void => return Err(unreadable("VoidDeserializer expects null data")),
        };
        Ok(text.into())
    }
}

fn exactly<const N: usize>(bytes: &Bytes) -> io::Result<[u8; N]> {
    bytes[..].try_into().map_err(|_| unreadable(&format!("it has {} bytes instead of {N}", bytes.len())))
}

fn unreadable(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_common::types::TopicPartition;

    fn printed(properties: &[(&str, &str)], record: &ConsumerRecord) -> io::Result<String> {
        let owned = properties.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let mut line = Vec::new();
        Formatter::new(None, &owned.collect::<Vec<_>>())
            .expect("properties")
            .write(&mut line, record, None)?;
        Ok(String::from_utf8(line).expect("text"))
    }

    fn record() -> ConsumerRecord {
        ConsumerRecord {
            partition: TopicPartition { topic: "t".into(), partition: 9 },
            offset: 9_876,
            leader_epoch: 0,
            timestamp_ms: 1_234,
            is_log_append_time: false,
            key: Some(Bytes::from_static(b"someKey")),
            value: None,
            headers: vec![("h1".into(), Some(Bytes::from_static(b"v1"))), ("h2".into(), None)],
        }
    }

    /// Goal: a line looks like one of Kafka's tool. Source: `DefaultMessageFormatterTest`.
    #[test]
    fn a_record_is_printed_as_kafka_does() {
        let all = ["print.timestamp", "print.partition", "print.offset", "print.headers", "print.key"];
        let line = printed(&all.map(|name| (name, "true")), &record()).unwrap();
        assert_eq!(line, "CreateTime:1234\tPartition:9\tOffset:9876\th1:v1,h2:null\tsomeKey\tnull\n");
        assert_eq!(printed(&[("print.value", "false")], &record()).unwrap(), "");
    }

    /// Goal: numbers that Java has written are shown as numbers; what cannot be one is an error that can be skipped.
    #[test]
    fn deserializers_are_known_by_their_classes() {
        let long = [("value.deserializer", "org.apache.kafka.common.serialization.LongDeserializer")];
        let with =
            |value: &'static [u8]| ConsumerRecord { value: Some(Bytes::from_static(value)), ..record() };
        assert_eq!(printed(&long, &with(&[0, 0, 0, 0, 0, 0, 1, 2])).unwrap(), "258\n");
        assert_eq!(printed(&long, &with(b"text")).unwrap_err().kind(), io::ErrorKind::InvalidData);
        assert!(Formatter::new(None, &[("value.deserializer".into(), "com.example.Mine".into())]).is_err());
    }
}
