//! The change events of the topic, matched with the history of the source.

use std::collections::BTreeMap;
use std::fmt;

use klamm_connect_cdc::postgres::Lsn;
use klamm_service::Bytes;
use klamm_sim_host::LoggedRecord;
use klamm_sim_postgres::Log;
use serde_json::Value;

/// A state that a row has had.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Version {
    /// `None` after a delete.
    pub(crate) value: Option<i32>,
    /// The position of the change.
    pub(crate) lsn: Lsn,
    /// Where the commit record of its transaction begins.
    pub(crate) commit: Lsn,
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.value {
            Some(value) => write!(f, "the change to {value} at {}", self.lsn),
            None => write!(f, "the delete at {}", self.lsn),
        }
    }
}

/// The versions of each id, in order.
pub(crate) fn versions(log: &Log) -> BTreeMap<i32, Vec<Version>> {
    let mut versions: BTreeMap<i32, Vec<Version>> = BTreeMap::new();
    for (change, commit) in
        log.transactions.iter().flat_map(|it| it.changes.iter().map(|change| (change, it.commit)))
    {
        let removed = change.old.filter(|old| change.new.is_none_or(|(id, _)| id != *old));
        for (id, value) in
            removed.map(|id| (id, None)).into_iter().chain(change.new.map(|(id, value)| (id, Some(value))))
        {
            versions.entry(id).or_default().push(Version { value, lsn: change.lsn, commit });
        }
    }
    versions
}

/// A change event.
#[derive(Clone, Debug)]
pub(crate) struct Delivered {
    /// The position of its version among those of its id. `None` if the row never had it.
    pub(crate) version: Option<usize>,
    pub(crate) is_snapshot: bool,
    /// Identifies the instance of the task that has written it.
    pub(crate) run: Option<Bytes>,
}

/// The events of each id, in order, without tombstones.
pub(crate) fn events(
    records: &[LoggedRecord],
    versions: &BTreeMap<i32, Vec<Version>>,
) -> BTreeMap<i32, Vec<Delivered>> {
    let payload = |bytes: &Bytes| serde_json::from_slice::<Value>(bytes).expect("JSON")["payload"].take();
    let mut events: BTreeMap<i32, Vec<Delivered>> = BTreeMap::new();
    for record in records {
        let (Some(key), Some(envelope)) =
            (record.key.as_ref().map(payload), record.value.as_ref().map(payload))
        else {
            continue;
        };
        let (id, is_snapshot) = (key["id"].as_i64().expect("a key has an id") as i32, envelope["op"] == "r");
        let is_shown = |version: &Version| {
            envelope["after"]["value"].as_i64() == version.value.map(i64::from)
                && (is_snapshot || envelope["source"]["lsn"] == version.lsn.0)
        };
        let version = versions.get(&id).and_then(|versions| versions.iter().position(is_shown));
        let run = record
            .headers
            .iter()
            .find(|(name, _)| name.ends_with(".runId"))
            .and_then(|(_, value)| value.clone());
        events.entry(id).or_default().push(Delivered { version, is_snapshot, run });
    }
    events
}
