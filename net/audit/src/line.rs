//! The stored form of an entry.

use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use klamm_access::audit::Entry;
use serde::{Deserialize, Serialize};

/// One JSON object: a record of the topic, and a line of the file. Most fields are those of an [`Entry`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Line {
    /// In milliseconds since 1970.
    pub timestamp: i64,
    pub service: String,
    pub principal: String,
    pub address: String,
    pub via: String,
    pub action: String,
    pub resource: String,
    pub detail: String,
    pub result: String,
    pub reason: String,
    /// The number of requests that it stands for.
    pub count: u64,
}

impl Line {
    pub(crate) fn encode(entry: &Entry, count: u64) -> Arc<str> {
        let line = Self {
            timestamp: SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_millis() as i64),
            service: entry.service.to_string(),
            principal: entry.principal.to_string(),
            address: entry.address.to_string(),
            via: entry.via.to_string(),
            action: entry.action.to_string(),
            resource: entry.resource.to_string(),
            detail: entry.detail.to_string(),
            result: entry.outcome.name().into(),
            reason: entry.reason.to_string(),
            count,
        };
        serde_json::to_string(&line).expect("text and numbers have a JSON form").into()
    }
}
