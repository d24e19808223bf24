//! The body of `GET /schemas`. It can be as large as all schemas together, so it is written in chunks.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;

use crate::model::record::to_json;
use crate::model::schema::{Version, VersionJson};
use crate::model::subject::Name;

const CHUNK_BYTES: usize = 256 << 10;

/// The versions that remain to be sent. They share their schemas with the state.
#[derive(Clone, Debug)]
pub(crate) struct Listing {
    versions: VecDeque<(Name, Version)>,
    /// By the subject that they stand for.
    aliases: BTreeMap<String, Vec<Name>>,
    has_started: bool,
}

impl Listing {
    pub(super) fn new(versions: Vec<(Name, Version)>, aliases: BTreeMap<String, Vec<Name>>) -> Self {
        Self { versions: versions.into(), aliases, has_started: false }
    }

    /// The next chunk, and the listing unless that was its end.
    pub(crate) fn next_chunk(mut self) -> (Bytes, Option<Self>) {
        let mut chunk = Vec::from_iter((!self.has_started).then_some(b'['));
        while chunk.len() < CHUNK_BYTES
            && let Some((name, version)) = self.versions.pop_front()
        {
            let mut json = VersionJson::new(&name, &version);
            json.aliases = self.aliases.get(&*name).map_or(&[], Vec::as_slice);
            chunk.extend(self.has_started.then_some(b','));
            chunk.extend(to_json(&json));
            self.has_started = true;
        }

        let has_ended = self.versions.is_empty();
        chunk.extend(has_ended.then_some(b']'));
        (chunk.into(), (!has_ended).then_some(self))
    }
}
