//! Reads and alters the offsets of a source connector.

use std::collections::BTreeMap;

use bytes::Bytes;
use klamm_connect_api::offset_file::Changes;
use klamm_connect_api::{Cx, Error, Input, Position};
use klamm_service::Timestamp;
use klamm_wire::Str;

use super::{Alterations, Offsets, Request};
use crate::offsets::{Loader, Stored, Stores, Writer, decode_key, encode_key, encode_position};
use crate::settings::RunnerSettings;

#[derive(Clone, Debug)]
enum Step {
    Loading(Box<Loader>),
    /// The worker's store comes first, so that a removed offset cannot reappear from there.
    Secondary(Writer),
    Primary(Writer),
}

#[derive(Clone, Debug)]
pub(super) struct StoredOffsets {
    connector: Str,
    stores: Stores,
    request: Request,
    transactional_id: Option<Str>,
    step: Step,
}

impl StoredOffsets {
    pub(super) fn new(settings: &RunnerSettings, connector: Str, stores: Stores, request: Request) -> Self {
        let step = Step::Loading(Box::new(Loader::new(&connector, &stores, None)));
        let transactional_id = settings.is_exactly_once().then(|| settings.transactional_id(&connector, 0));
        Self { connector, stores, request, transactional_id, step }
    }

    pub(super) fn drive(&mut self, cx: &mut Cx<'_>, input: &mut Input) -> Result<Option<Offsets>, Error> {
        let (changes, secondary) = match &mut self.step {
            Step::Loading(loader) => {
                let Some(stored) = loader.drive(cx, input)? else { return Ok(None) };
                let Request::Alter(alterations) = &self.request else {
                    return Ok(Some(stored.parse()?.iter().cloned().collect()));
                };
                (changes(&self.connector, &stored, alterations.as_ref()), self.stores.secondary.as_ref())
            }
            Step::Secondary(writer) => {
                let Some(written) = writer.drive(cx, input) else { return Ok(None) };
                (written?, None)
            }
            Step::Primary(writer) => return Ok(writer.drive(cx, input).transpose()?.map(|_| Vec::new())),
        };
        if changes.is_empty() {
            return Ok(Some(Vec::new()));
        }
        let transactional_id = self.transactional_id.clone().filter(|_| secondary.is_none());
        let mut writer =
            Writer::new(cx, secondary.unwrap_or(&self.stores.primary), &self.connector, transactional_id)?;
        writer.write(cx, changes);
        self.step = if secondary.is_some() { Step::Secondary(writer) } else { Step::Primary(writer) };
        Ok(None)
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        match &self.step {
            Step::Loading(loader) => loader.next_deadline(),
            Step::Secondary(writer) | Step::Primary(writer) => writer.next_deadline(),
        }
    }
}

/// Kafka stores only flat objects.
pub(super) fn check(partition: &Position, offset: Option<&Position>) -> Result<(), Error> {
    match partition.iter().chain(offset.into_iter().flatten()).find(|(_, it)| it.is_array() || it.is_object())
    {
        Some((name, _)) => {
            Err(Error::data(format!("The field {name} must be a string, a number, a boolean or null")))
        }
        None => Ok(()),
    }
}

/// A partition that is stored keeps its keys, whatever the order of the fields in the request.
fn changes(connector: &str, stored: &Stored, alterations: Option<&Alterations>) -> Changes {
    let Some(alterations) = alterations else {
        return stored.keys().map(|key| (key.clone(), None)).collect();
    };
    let sorted = |mut partition: Position| {
        partition.sort_by(|a, b| a.0.cmp(&b.0));
        encode_position(&partition)
    };
    let mut keys: BTreeMap<Vec<u8>, Vec<Bytes>> = BTreeMap::new();
    for (partition, key) in stored.keys().filter_map(|key| Some((decode_key(key)?, key))) {
        keys.entry(sorted(partition)).or_default().push(key.clone());
    }
    let mut changes = Changes::new();
    for (partition, offset) in alterations {
        let keys =
            keys.entry(sorted(partition.clone())).or_insert_with(|| vec![encode_key(connector, partition)]);
        let value = offset.as_ref().map(|offset| Bytes::from(encode_position(offset)));
        changes.extend(keys.iter().map(|key| (key.clone(), value.clone())));
    }
    changes
}
