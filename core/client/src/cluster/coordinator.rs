//! Which broker coordinates a group or a transactional id.

use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::messages::{FindCoordinatorRequest, FindCoordinatorResponse, Request};
use klamm_wire::{ErrorCode, Str};

use super::super::{ErrorClass, NodeRef};
use klamm_common::sorted::SortedMap;
use klamm_common::time::Timestamp;
use klamm_common::types::BrokerId;

/// What has a coordinator.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Coordinated {
    /// A group, by its id.
    Group(Str),
    /// A transactional id.
    Transaction(Str),
}

impl Coordinated {
    /// Name and key type, as they stand on the wire.
    fn to_wire(&self) -> (&Str, i8) {
        match self {
            Self::Group(name) => (name, 0),
            Self::Transaction(name) => (name, 1),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Search {
    /// To be asked for, not before the given time.
    Wanted(Timestamp),
    InFlight,
    Found(BrokerId, NodeRef),
    /// Asking again would not help.
    Refused(ErrorCode),
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Entry {
    search: Search,
    failures: u32,
}

/// Coordinators that are known or looked for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Coordinators {
    entries: SortedMap<Coordinated, Entry>,
}

impl Coordinators {
    /// The coordinator, if it is known; else it is looked for.
    pub(super) fn find(&mut self, key: &Coordinated) -> Result<Option<NodeRef>, ErrorCode> {
        let wanted = || Entry { search: Search::Wanted(Timestamp::default()), failures: 0 };
        match &self.entries.entry(key.clone()).or_insert_with(wanted).search {
            Search::Found(_, node) => Ok(Some(node.clone())),
            Search::Refused(code) => {
                let code = *code;
                self.entries.remove(key); // the next call asks anew
                Err(code)
            }
            Search::Wanted(_) | Search::InFlight => Ok(None),
        }
    }

    /// The coordinator with its id, if it is known.
    pub(super) fn known(&self, key: &Coordinated) -> Option<(BrokerId, NodeRef)> {
        match &self.entries.get(key)?.search {
            Search::Found(id, node) => Some((*id, node.clone())),
            _ => None,
        }
    }

    pub(super) fn forget(&mut self, key: &Coordinated, retry_at: Timestamp) {
        if let Some(entry) = self.entries.get_mut(key)
            && matches!(entry.search, Search::Found(..))
        {
            entry.search = Search::Wanted(retry_at);
        }
    }

    /// Nobody can be reached at this address for the moment: whoever was coordinated there is asked for anew.
    pub(super) fn forget_at(&mut self, lost: &NodeRef, retry_at: Timestamp) {
        for entry in self.entries.values_mut() {
            if matches!(&entry.search, Search::Found(_, node) if (&node.host, node.port) == (&lost.host, lost.port))
            {
                entry.search = Search::Wanted(retry_at);
            }
        }
    }

    pub(super) fn failures(&self, key: &Coordinated) -> u32 {
        self.entries.get(key).map_or(0, |entry| entry.failures)
    }

    /// Everything whose coordinator should be asked for now.
    pub(super) fn wanted(&self, now: Timestamp) -> Vec<Coordinated> {
        let due = |entry: &Entry| matches!(entry.search, Search::Wanted(at) if at <= now);
        self.entries.iter().filter(|(_, entry)| due(entry)).map(|(key, _)| key.clone()).collect()
    }

    pub(super) fn request(&mut self, key: &Coordinated, version: i16) -> Request {
        let entry = self.entries.get_mut(key).expect("asked for because it is wanted");
        entry.search = Search::InFlight;
        let (name, key_type) = key.to_wire();
        let mut request = FindCoordinatorRequest { key_type, ..Default::default() };
        if version >= 4 {
            request.coordinator_keys = vec![name.clone()];
        } else {
            request.key = name.clone();
        }
        request.into()
    }

    pub(super) fn on_failed(&mut self, key: &Coordinated, retry_at: Timestamp) {
        if let Some(entry) = self.entries.get_mut(key) {
            entry.failures += 1;
            entry.search = Search::Wanted(retry_at);
        }
    }

    pub(super) fn on_answered(
        &mut self,
        key: &Coordinated,
        response: &FindCoordinatorResponse,
        retry_at: Timestamp,
    ) {
        let Some(entry) = self.entries.get_mut(key) else { return };
        let listed = response.coordinators.iter().find(|c| c.key == *key.to_wire().0);
        let (code, id, host, port) = match listed {
            Some(found) => (found.error_code, found.node_id, found.host.clone(), found.port),
            None => (response.error_code, response.node_id, response.host.clone(), response.port),
        };
        let address = u16::try_from(port).ok().filter(|port| *port != 0 && !host.is_empty());
        entry.search = match (ErrorClass::of(code), address) {
            (ErrorClass::None, Some(port)) => {
                entry.failures = 0;
                Search::Found(id, NodeRef::data(host, port))
            }
            (ErrorClass::Fatal, _) => Search::Refused(code),
            _ => {
                entry.failures += 1;
                Search::Wanted(retry_at)
            }
        };
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        let at = |entry: &Entry| match entry.search {
            Search::Wanted(at) => Some(at),
            _ => None,
        };
        self.entries.values().filter_map(at).min()
    }
}
