//! The converters and transforms of a connector, outside a worker.

use std::task::Poll;

use klamm_cli_common::record_json::bytes_as_json;
use klamm_connect_api::{Call, Config, Cx, Data, Error, Input, Record};
use klamm_connect_transforms::{Chain, Converters, Encoded, Failure, java};
use klamm_service::{Body, Effect, Environment, HttpEffect, Instance, MemoryStore, Now, Rng};
use serde_json::{Value, json};

use super::samples::Sample;
use crate::http::Http;

#[derive(Clone, Copy, Debug)]
pub(super) struct Mode {
    pub(super) is_sink: bool,
    /// Whether a value is read as JSON with a schema, else as JSON, else as a string, whatever the converters are.
    pub(super) guesses: bool,
    /// Whether the trace has only the result, as the converters write it.
    pub(super) converts: bool,
}

/// What has become of a sample.
#[derive(Debug)]
pub(super) struct Trace {
    pub(super) before: Option<Value>,
    /// `None` if the record was filtered out.
    pub(super) after: Result<Option<Value>, Failure>,
}

#[derive(Debug)]
pub(super) struct Pipeline {
    mode: Mode,
    converters: Converters,
    /// They are tried in turn, if the mode is to guess.
    guesses: Vec<Converters>,
    /// Writes JSON with schemas, for people.
    display: Converters,
    chain: Chain,
    host: Host,
}

impl Pipeline {
    pub(super) fn new(worker: &Config, connector: &Config, http: Http, mode: Mode) -> Result<Self, Error> {
        let with = |pairs: &[(&str, &str)]| Converters::new(&default_converters(), &config(pairs));
        let json = ("value.converter", "JsonConverter");
        let exact = [
            json,
            ("value.converter.decimal.format", "NUMERIC"),
            ("value.converter.replace.null.with.default", "false"),
        ];
        let guesses = vec![with(&[json])?, with(&[])?, with(&[("value.converter", "StringConverter")])?];
        Ok(Self {
            mode,
            converters: Converters::new(worker, connector)?,
            guesses: if mode.guesses { guesses } else { Vec::new() },
            display: with(&exact)?,
            chain: Chain::new(connector)?,
            host: Host { http, environment: Environment::new(Instance::default(), Rng::new(0)) },
        })
    }

    pub(super) fn run(&mut self, sample: &Sample) -> Trace {
        let record = match self.decode(sample) {
            Ok(record) => record,
            Err(failure) => return Trace { before: None, after: Err(failure) },
        };
        let before = (!self.mode.converts).then(|| self.shown(&record));
        let after = self.chain.apply(record, self.mode.is_sink.then_some(sample.offset)).and_then(|after| {
            after
                .map(
                    |record| {
                        if self.mode.converts { self.converted(&record) } else { Ok(self.shown(&record)) }
                    },
                )
                .transpose()
        });
        Trace { before, after }
    }

    fn decode(&mut self, sample: &Sample) -> Result<Record, Failure> {
        let Encoded { key, value, headers } = &sample.bytes;
        let mut decode = |converters: &mut Converters| {
            self.host.wait(converters, |it, cx| {
                it.decode(cx, &sample.topic, key.as_ref(), value.as_ref(), headers)
            })
        };
        let guessed = self.guesses.iter_mut().find_map(|converters| decode(converters).ok());
        let mut record = guessed.map_or_else(|| decode(&mut self.converters), Ok)?;
        (record.partition, record.timestamp) = (sample.partition, sample.timestamp);
        Ok(record)
    }

    fn converted(&mut self, record: &Record) -> Result<Value, Failure> {
        let Encoded { key, value, headers } =
            self.host.wait(&mut self.converters, |it, cx| it.encode(cx, record))?;
        let headers =
            headers.iter().map(|(name, value)| json!({"name": name, "value": bytes_as_json(value.as_ref())}));
        Ok(as_json(record, bytes_as_json(key.as_ref()), bytes_as_json(value.as_ref()), headers.collect()))
    }

    fn shown(&mut self, record: &Record) -> Value {
        let headers = record
            .headers
            .iter()
            .map(|it| json!({"name": it.name, "value": self.envelope(&it.data)["payload"]}));
        let headers = headers.collect();
        let (mut key, mut value) = (self.envelope(&record.key), self.envelope(&record.value));
        let mut json = as_json(record, key["payload"].take(), value["payload"].take(), headers);
        (json["key_schema"], json["value_schema"]) = (key["schema"].take(), value["schema"].take());
        json
    }

    /// Data that JSON cannot express, such as a date without a schema, is shown as text.
    fn envelope(&mut self, data: &Data) -> Value {
        let record = Record::new("".into(), Data::default(), data.clone());
        let encoded = self.host.wait(&mut self.display, |it, cx| it.encode(cx, &record)).ok();
        let json = encoded
            .and_then(|it| it.value.map_or(Some(json!({})), |bytes| serde_json::from_slice(&bytes).ok()));
        json.unwrap_or_else(|| json!({"payload": java::to_string(data).ok()}))
    }
}

/// String keys, and JSON values without schemas.
pub(super) fn default_converters() -> Config {
    let plain = ("value.converter.schemas.enable", "false");
    config(&[("key.converter", "StringConverter"), ("value.converter", "JsonConverter"), plain])
}

fn config(pairs: &[(&str, &str)]) -> Config {
    pairs.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect()
}

fn as_json(record: &Record, key: Value, value: Value, headers: Value) -> Value {
    let mut json =
        json!({"topic": record.topic, "partition": record.partition, "timestamp": record.timestamp});
    (json["key"], json["value"], json["headers"]) = (key, value, headers);
    json
}

/// Performs the requests of converters to a schema registry.
#[derive(Debug)]
struct Host {
    http: Http,
    environment: Environment<Call>,
}

impl Host {
    fn wait<T>(
        &mut self,
        converters: &mut Converters,
        call: impl Fn(&mut Converters, &mut Cx<'_>) -> Result<Poll<T>, Failure>,
    ) -> Result<T, Failure> {
        let (mut store, now) = (MemoryStore::new(), Now::default());
        loop {
            if let Poll::Ready(result) = call(converters, &mut self.environment.cx(now, &mut store))? {
                return Ok(result);
            }
            for effect in self.environment.take_effects() {
                let Effect::Http(id, HttpEffect::Request(head, Body::Full(body))) = effect else { continue };
                for part in self.http.exchange(*head, body) {
                    converters.handle(&mut self.environment.cx(now, &mut store), &Input::Http(id, part));
                }
            }
        }
    }
}
