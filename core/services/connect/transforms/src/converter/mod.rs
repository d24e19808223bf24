//! The converters.

mod apicurio;
mod binary;
mod classes;
mod json;
pub(crate) mod literal;
mod registry;
mod registry_options;
mod string;

use std::borrow::Cow;
use std::task::Poll;

use bytes::Bytes;
use klamm_connect_api::{Config, ConfigError, Cx, Data, Error, Header, Input, Record};
use klamm_service::Timestamp;
use klamm_wire::Str;

use crate::failure::{Failure, Stage};
use crate::java::text::{self, Style};
use crate::plugin::{Class, ConverterClass, Part};
use binary::Binary;
pub(crate) use classes::{CLASSES, HEADER_CLASSES};
use json::Json;
pub use json::PlainJson;
use registry::Registered;
use string::Text;

/// The key, value and headers of a record in Kafka.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Encoded {
    /// The key.
    pub key: Option<Bytes>,
    /// The value.
    pub value: Option<Bytes>,
    /// The headers, in order.
    pub headers: Vec<(Str, Option<Bytes>)>,
}

/// The key, value and header converters of one task.
///
/// A converter that uses a schema registry may have to wait for it. The conversion then gives [`Poll::Pending`]. Pass the task's
/// HTTP inputs and `Wake` to [`Converters::handle`], and repeat the conversion of the same record after each of them.
#[derive(Clone, Debug)]
pub struct Converters {
    key: Instance,
    value: Instance,
    header: Instance,
}

/// The worker's key for the registry of converters that name none.
pub const DEFAULT_REGISTRY: &str = "klamm.schema.registry.url";

/// A configuration whose key and value converters use the worker's [`DEFAULT_REGISTRY`], unless they name another.
pub fn with_default_registry<'a>(worker: &Config, config: &'a Config) -> Cow<'a, Config> {
    let Some(url) = worker.get(DEFAULT_REGISTRY) else { return Cow::Borrowed(config) };
    let mut config = config.clone();
    for role in &ROLES[..2] {
        config.entry(format!("{}.schema.registry.url", role.key)).or_insert_with(|| url.clone());
    }
    Cow::Owned(config)
}

impl Converters {
    /// Creates each converter from the keys of the connector if that names its class, and otherwise from those of the worker.
    ///
    /// # Errors
    /// The first problem of these keys.
    pub fn new(worker: &Config, connector: &Config) -> Result<Self, Error> {
        let defaults = Config::from([("header.converter".into(), "SimpleHeaderConverter".into())]);
        let [key, value, header] = ROLES.each_ref().map(|role| {
            let config = [connector, worker].into_iter().find(|config| config.contains_key(role.key));
            role.create(&with_default_registry(worker, config.unwrap_or(&defaults)))
                .map_err(|mut errors| errors.swap_remove(0))
        });
        Ok(Self { key: key?, value: value?, header: header? })
    }

    /// Converts a source record after its transforms.
    ///
    /// # Errors
    /// A converter cannot express the record, or its registry has failed.
    pub fn encode(&mut self, cx: &mut Cx<'_>, record: &Record) -> Result<Poll<Encoded>, Failure> {
        let mut headers = Vec::with_capacity(record.headers.len());
        for Header { name, data } in &record.headers {
            let Poll::Ready(bytes) = self.header.encode(cx, &record.topic, data)? else {
                return Ok(Poll::Pending);
            };
            headers.push((name.clone(), bytes));
        }
        let Poll::Ready(key) = self.key.encode(cx, &record.topic, &record.key)? else {
            return Ok(Poll::Pending);
        };
        Ok(self.value.encode(cx, &record.topic, &record.value)?.map(|value| Encoded { key, value, headers }))
    }

    /// Converts a consumed record. The caller sets the partition and the timestamp of the result.
    ///
    /// # Errors
    /// The bytes are not in the format of their converter, or its registry has failed.
    pub fn decode(
        &mut self,
        cx: &mut Cx<'_>,
        topic: &Str,
        key: Option<&Bytes>,
        value: Option<&Bytes>,
        headers: &[(Str, Option<Bytes>)],
    ) -> Result<Poll<Record>, Failure> {
        let Poll::Ready(key) = self.key.decode(cx, key, headers)? else { return Ok(Poll::Pending) };
        let Poll::Ready(value) = self.value.decode(cx, value, headers)? else { return Ok(Poll::Pending) };
        let mut record = Record::new(topic.clone(), key, value);
        for (name, bytes) in headers {
            let Poll::Ready(data) = self.header.decode(cx, bytes.as_ref(), &[])? else {
                return Ok(Poll::Pending);
            };
            record.headers.push(Header { name: name.clone(), data });
        }
        Ok(Poll::Ready(record))
    }

    /// Handles `Wake`, or a part of an HTTP exchange that a conversion has opened. Returns whether the input belongs to such an
    /// exchange; it ignores all others.
    pub fn handle(&mut self, cx: &mut Cx<'_>, input: &Input) -> bool {
        [&mut self.key, &mut self.value].into_iter().any(|instance| match &mut instance.converter {
            Converter::Registry(converter) => converter.handle(cx, input),
            _ => false,
        })
    }

    /// When to deliver `Wake`. No converter needs it at present, because the host ends a request that takes too long.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        None
    }
}

/// A key that names a converter.
#[derive(Debug)]
pub(crate) struct Role {
    pub(crate) key: &'static str,
    pub(crate) classes: &'static [ConverterClass],
    stage: Stage,
}

pub(crate) const ROLES: [Role; 3] = [
    Role { key: "key.converter", classes: CLASSES, stage: Stage::KeyConverter },
    Role { key: "value.converter", classes: CLASSES, stage: Stage::ValueConverter },
    Role { key: "header.converter", classes: HEADER_CLASSES, stage: Stage::HeaderConverter },
];

impl Role {
    pub(crate) fn create(&self, config: &Config) -> Result<Instance, Vec<ConfigError>> {
        let class = Class::find(self.classes, config, self.key).map_err(|error| vec![error])?;
        let part = if self.stage == Stage::KeyConverter { Part::Key } else { Part::Value };
        let converter = class.instance(config, &format!("{}.", self.key), part)?;
        Ok(Instance { stage: self.stage, class: class.name, converter })
    }
}

#[derive(Clone, Debug)]
pub(crate) enum Converter {
    Binary(Binary),
    Text(Text),
    Json(Box<Json>),
    Registry(Box<Registered>),
    SimpleHeader,
}

#[derive(Clone, Debug)]
pub(crate) struct Instance {
    stage: Stage,
    class: &'static str,
    converter: Converter,
}

impl Instance {
    fn encode(&mut self, cx: &mut Cx<'_>, topic: &Str, data: &Data) -> Result<Poll<Option<Bytes>>, Failure> {
        let result = match &mut self.converter {
            Converter::Binary(converter) => converter.encode(data).map(Poll::Ready),
            Converter::Text(converter) => converter.encode(data).map(Poll::Ready),
            Converter::Json(converter) => converter.encode(data).map(Poll::Ready),
            Converter::Registry(converter) => converter.encode(cx, topic, data),
            Converter::SimpleHeader => header_text(data).map(Poll::Ready),
        };
        result.map_err(|error| Failure { stage: self.stage, class: self.class, error })
    }

    fn decode(
        &mut self,
        cx: &mut Cx<'_>,
        bytes: Option<&Bytes>,
        headers: &[(Str, Option<Bytes>)],
    ) -> Result<Poll<Data>, Failure> {
        let result = match &mut self.converter {
            Converter::Binary(converter) => converter.decode(bytes).map(Poll::Ready),
            Converter::Text(converter) => Ok(Poll::Ready(converter.decode(bytes))),
            Converter::Json(converter) => converter.decode(bytes).map(Poll::Ready),
            Converter::Registry(converter) => converter.decode(cx, bytes, headers),
            Converter::SimpleHeader => Ok(Poll::Ready(
                bytes.map(|bytes| literal::parse(&String::from_utf8_lossy(bytes))).unwrap_or_default(),
            )),
        };
        result.map_err(|error| Failure { stage: self.stage, class: self.class, error })
    }
}

fn header_text(data: &Data) -> Result<Option<Bytes>, Error> {
    if data.value.is_null() {
        return Ok(None);
    }
    let mut out = Vec::new();
    text::write(&mut out, Style::Connect, data.schema.as_ref(), &data.value)?;
    Ok(Some(out.into()))
}
