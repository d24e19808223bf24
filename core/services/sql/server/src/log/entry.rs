//! A record of the command topic. Decision 0033 explains the format.

use klamm_common::types::Offset;
use klamm_service::Str;
use klamm_service::access::Actor;
use klamm_sql::Command;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The version that this release writes. A change that an older server must not ignore needs a new one.
const FORMAT: u32 = 1;
/// The version of an entry with an owner. An older server would run its query with the server's own permissions.
const OWNED_FORMAT: u32 = 2;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    klamm: u32,
    /// A random name, by which its writer recognizes it.
    pub(crate) token: String,
    /// The `commandId` of the API, such as ``stream/`ORDERS`/create``.
    pub(crate) id: String,
    pub(crate) change: Change,
    /// The [encoded](Actor::encode) caller, with `authentication.method=CLUSTER`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    owner: Option<String>,
    /// The caller's principal, if only its credentials were passed to Kafka.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) creator: Option<String>,
}

/// A topic, a partition and an offset.
pub(crate) type Start = (Str, i32, Offset);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Change {
    /// `starts` has the partitions that a new query does not read from the beginning.
    Catalog { command: Command, starts: Vec<Start> },
    /// `ALTER SYSTEM`.
    Setting { name: String, value: String },
    /// `/ksql/terminate`: all servers stop for good.
    Terminate,
}

impl Entry {
    pub(crate) fn new(token: String, id: String, change: Change) -> Self {
        Self { klamm: FORMAT, token, id, change, owner: None, creator: None }
    }

    pub(crate) fn by(self, owner: Option<&Actor>, creator: Option<String>) -> Self {
        Self {
            klamm: if owner.is_some() { OWNED_FORMAT } else { FORMAT },
            owner: owner.map(Actor::encode),
            creator,
            ..self
        }
    }

    pub(crate) fn owner(&self) -> Option<Actor> {
        Actor::decode(self.owner.as_ref()?.as_bytes())
    }

    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("an entry has a JSON form")
    }

    /// The error continues a sentence about the record.
    pub(crate) fn from_bytes(bytes: &[u8]) -> Result<Self, String> {
        match serde_json::from_slice::<Self>(bytes) {
            Ok(entry) if entry.klamm == FORMAT || entry.klamm == OWNED_FORMAT && entry.owner().is_some() => {
                Ok(entry)
            }
            _ => Err(explain(&serde_json::from_slice(bytes).unwrap_or_default())),
        }
    }
}

fn explain(json: &Value) -> String {
    if json.get("klamm").is_some() {
        return "was written by a newer version of Klamm. Upgrade this server".into();
    }
    let origin = if json.get("statement").is_some() { "was written by ksqlDB" } else { "is not a command" };
    format!("{origin}. Choose another ksql.service.id, and run the statements again")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_format_stays_readable() {
        let stored = br#"{"klamm":1,"token":"t","id":"i","change":{"setting":{"name":"n","value":"v"}}}"#;
        let entry =
            Entry::new("t".into(), "i".into(), Change::Setting { name: "n".into(), value: "v".into() });
        assert_eq!(entry.to_bytes(), stored);
        assert_eq!(Entry::from_bytes(stored), Ok(entry));
    }

    #[test]
    fn other_records_are_refused_with_their_origin() {
        for (record, origin) in [
            (r#"{"statement":"CREATE STREAM S ...","streamsProperties":{},"version":15}"#, "ksqlDB"),
            (r#"{"klamm":2,"token":"t","id":"i","change":"terminate"}"#, "newer version"),
            (r#"{"klamm":1,"token":"t","id":"i","change":{"unknown":{}}}"#, "newer version"),
            ("\u{0}", "not a command"),
        ] {
            assert!(Entry::from_bytes(record.as_bytes()).unwrap_err().contains(origin), "{record}");
        }
    }
}
