//! The API table, for programs that send every request that a node serves.

use klamm_wire::ApiKey;

use super::TABLE;
use crate::edge::ListenerKind;

/// One API that a node serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ServedApi {
    /// The API.
    pub key: ApiKey,
    /// The lowest version served.
    pub min_version: i16,
    /// The highest version served.
    pub max_version: i16,
    /// Broker listeners serve it.
    pub on_broker: bool,
    /// Controller listeners serve it.
    pub on_controller: bool,
    /// A broker forwards it to the active controller.
    pub is_forwarded: bool,
}

/// Every API that a node serves.
pub fn served() -> impl Iterator<Item = ServedApi> {
    TABLE.iter().map(|row| ServedApi {
        key: row.key,
        min_version: row.min,
        max_version: row.max,
        on_broker: row.is_on(ListenerKind::Broker),
        on_controller: row.is_on(ListenerKind::Controller),
        is_forwarded: row.forwards,
    })
}
