//! The node's entries for the audit log. A change is reported by the node that its client is connected to, when its result is known.

use alloc::string::ToString as _;
use alloc::vec::Vec;

use klamm_wire::ErrorCode;
use klamm_wire::messages::{Request, Response};

use super::{Call, Ticket, changes};
use crate::config::Config;
use crate::edge::ConnId;
use crate::image::MetadataImage;
use crate::security::acl::ResourceType;
use crate::security::audit::{Entry, FILE_KEY, Outcome, TOPIC_KEY};
use crate::sorted::SortedMap;

/// The entries of one request, and those that wait for the driver. A controller accepts 10,000 changes in one request.
const ENTRIES_MAX: usize = 16_384;

#[derive(Clone, Debug, Default)]
pub(crate) struct Audit {
    is_enabled: bool,
    /// The changes without a response, and the fields that they share.
    running: SortedMap<Ticket, (Entry, Vec<changes::Change>)>,
    entries: Vec<Entry>,
    dropped: u64,
}

impl Audit {
    pub(super) fn new(config: &Config) -> Self {
        let is_set = |key: &str| config.given.get(key).is_some_and(|value| !value.is_empty());
        Self { is_enabled: is_set(TOPIC_KEY) || is_set(FILE_KEY), ..Self::default() }
    }

    pub(crate) fn begin(&mut self, call: &Call, request: &Request, image: &MetadataImage) {
        if !self.is_enabled || call.is_own {
            return;
        }

        let mut changes = Vec::new();
        changes::requested(request, image, &mut |change| match changes.len() < ENTRIES_MAX {
            true => changes.push(change),
            false => self.dropped += 1,
        });
        if !changes.is_empty() {
            self.running.insert(call.ticket, (entry_of(call), changes));
        }
    }

    /// Adds an entry, unless the result of the request will have one.
    pub(crate) fn note_unless_change(&mut self, call: &Call, complete: impl FnOnce(Entry) -> Entry) {
        if self.is_enabled && !self.running.contains_key(&call.ticket) {
            self.push(complete(entry_of(call)));
        }
    }

    /// The node asks the controller for a topic that the client has used.
    pub(crate) fn note_creation(&mut self, call: &Call, topic: &str) {
        let resource = || changes::resource_name(ResourceType::Topic, topic);
        self.note_unless_change(call, |entry| Entry {
            resource: resource(),
            detail: "automatic creation".into(),
            ..entry
        });
    }

    pub(crate) fn take(&mut self) -> (Vec<Entry>, u64) {
        (core::mem::take(&mut self.entries), core::mem::take(&mut self.dropped))
    }

    pub(super) fn end(&mut self, ticket: Ticket, response: &Response) {
        let Some((shared, changes)) = self.running.remove(&ticket) else { return };
        let errors = changes::errors(response);

        for changes::Change { key, resource, detail } in changes {
            let error = errors.get(&key).or(errors.get("")).copied();
            let reason = error.map(|error| error.name().into()).unwrap_or_default();
            self.push(Entry { resource, detail, outcome: outcome(error), reason, ..shared.clone() });
        }
    }

    /// A client cannot hide a change by leaving before the response.
    pub(super) fn on_closed(&mut self, connection: ConnId) {
        let Some(ticket) = self.running.keys().find(|ticket| ticket.connection == connection).copied() else {
            return;
        };
        let (shared, changes) = self.running.remove(&ticket).expect("it was just found");

        for changes::Change { resource, detail, .. } in changes {
            self.push(Entry {
                resource,
                detail,
                reason: "the connection was closed".into(),
                ..shared.clone()
            });
        }
    }

    fn push(&mut self, entry: Entry) {
        match self.entries.len() < ENTRIES_MAX {
            true => self.entries.push(entry),
            false => self.dropped += 1,
        }
    }
}

fn entry_of(call: &Call) -> Entry {
    Entry {
        service: "broker".into(),
        principal: call.principal.to_string().into(),
        address: call.peer.host.clone(),
        action: call.api_key.name().into(),
        ..Entry::default()
    }
}

fn outcome(error: Option<ErrorCode>) -> Outcome {
    match error {
        None => Outcome::Success,
        Some(error) if error.name().ends_with("AUTHORIZATION_FAILED") => Outcome::Denied,
        Some(
            ErrorCode::REQUEST_TIMED_OUT
            | ErrorCode::NOT_CONTROLLER
            | ErrorCode::NOT_COORDINATOR
            | ErrorCode::COORDINATOR_NOT_AVAILABLE
            | ErrorCode::NOT_LEADER_OR_FOLLOWER,
        ) => Outcome::Unknown,
        Some(_) => Outcome::Failure,
    }
}
