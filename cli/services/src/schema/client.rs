//! The services' registry client, hosted by a blocking loop.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use bytes::Bytes;
use klamm_cli_common::exit::Failure;
use klamm_cli_common::schemas::{self, Decoded, Encoder, Part, SchemaChoice};
use klamm_client::consumer::ConsumerRecord;
use klamm_schema::BranchNames;
use klamm_schema::framing::{KEY_HEADER, SchemaId, VALUE_HEADER};
use klamm_schema_client::{Choice, Error, Registry, Writer};
use klamm_service::{
    Body, Cx, Effect, Environment, HttpEffect, Input, Instance, MemoryStore, Now, Rng, Timestamp,
};

use super::api::{Api, failure};
use super::files;

/// The client of `klamm produce`, `klamm consume` and the console.
pub(crate) fn connect(properties: Vec<(String, String)>) -> Result<Arc<dyn schemas::Registry>, Failure> {
    Ok(Arc::new(Blocking::new(Api::new(properties)?, false)))
}

#[derive(Debug)]
pub(super) struct Blocking {
    api: Api,
    started: Instant,
    state: Mutex<(Registry, Environment<()>)>,
}

impl Blocking {
    pub(super) fn new(api: Api, normalize: bool) -> Self {
        let registry = Registry::new(api.settings.clone()).normalize(normalize);
        let environment = Environment::new(Instance::default(), Rng::new(0));
        Self { api, started: Instant::now(), state: Mutex::new((registry, environment)) }
    }

    /// Repeats a call, and performs its requests, until it has a result.
    pub(super) fn wait<T>(
        &self,
        call: impl Fn(&mut Registry, &mut Cx<'_, ()>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let (registry, environment) = &mut *self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let (mut store, mut now) = (MemoryStore::new(), self.now());
        loop {
            match call(registry, &mut environment.cx(now, &mut store)) {
                Err(Error::Pending) => {}
                result => return result,
            }
            for effect in environment.take_effects() {
                let Effect::Http(id, HttpEffect::Request(head, Body::Full(body))) = effect else { continue };
                let parts = self.api.http.exchange(*head, body);
                now = self.now();
                for part in parts {
                    registry.drive(&mut environment.cx(now, &mut store), &mut Input::<()>::Http(id, part));
                }
            }
        }
    }

    fn now(&self) -> Now {
        let monotonic = Timestamp(u64::try_from(self.started.elapsed().as_nanos()).unwrap_or(u64::MAX));
        Now { monotonic, ..Now::default() }
    }
}

impl Blocking {
    fn decode_with(&self, record: &ConsumerRecord, part: Part, names: BranchNames) -> Option<Decoded> {
        let bytes = part.of(record)?;
        let name = if part == Part::Key { KEY_HEADER } else { VALUE_HEADER };
        let header = record
            .headers
            .iter()
            .rev()
            .find(|(key, _)| &**key == name)
            .and_then(|(_, value)| value.as_deref());
        // Without a header only an id counts, and ids start at 1: most binary integers begin with five zero bytes.
        let id = match SchemaId::read(header.unwrap_or(bytes))?.0 {
            SchemaId::Id(id) if id > 0 => id.into(),
            SchemaId::Guid(guid) if header.is_some() => guid.to_string().into(),
            _ => return None,
        };
        let json = self.wait(|registry, cx| {
            let (reader, payload) = registry.reader(cx, "", bytes, header)?;
            let mut json = Vec::with_capacity(2 * payload.len());
            reader.codec.to_json_with(payload, names, &mut json)?;
            Ok(Bytes::from(json))
        });
        let is_retriable = matches!(&json, Err(error @ (Error::Unavailable(_) | Error::Rejected { .. })) if !error.is_not_found());
        Some(Decoded { id, json: json.map_err(|error| error.to_string()), is_retriable })
    }
}

impl schemas::Registry for Blocking {
    fn decode(&self, record: &ConsumerRecord, part: Part) -> Option<Decoded> {
        self.decode_with(record, part, BranchNames::Everywhere)
    }

    fn decode_plain(&self, record: &ConsumerRecord, part: Part) -> Option<Decoded> {
        self.decode_with(record, part, BranchNames::Nowhere)
    }

    fn encoder(&self, subject: &str, schema: &SchemaChoice) -> Result<Option<Encoder>, Failure> {
        let choice = match (&schema.file, schema.id) {
            (Some(file), _) => Choice::Register(files::read(file, None)?),
            (None, Some(id)) => Choice::Id(id),
            (None, None) => Choice::Latest,
        };
        match self.wait(|registry, cx| registry.writer(cx, subject, &choice, schema.message.as_deref())) {
            Ok(writer) => Ok(Some(encoder(writer))),
            Err(error) if error.is_not_found() && choice == Choice::Latest => Ok(None),
            Err(error) => Err(failure(format!("cannot use the schema of {subject}"), error)),
        }
    }
}

pub(super) fn encoder(writer: Writer) -> Encoder {
    Box::new(move |json| {
        let json = std::str::from_utf8(json).map_err(|_| "the text is not UTF-8")?;
        let mut bytes = Vec::with_capacity(json.len());
        writer.write_frame(&mut bytes);
        writer
            .codec
            .write_json(json.trim_start_matches('\u{feff}'), &mut bytes)
            .map_err(|error| error.to_string())?;
        Ok(bytes.into())
    })
}
