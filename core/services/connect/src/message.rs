//! The messages between the threads of a worker.

use klamm_connect_api::Cx;
use klamm_connect_tasks::{Order, Report};
use serde::{Deserialize, Serialize};

use crate::secrets::Secrets;

/// The thread of the coordinator.
pub(crate) const COORDINATOR: usize = 0;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Message {
    /// With the secrets in its configurations.
    Order(Order, Secrets),
    Report(Report),
    /// The coordinator has ended.
    Halt,
}

impl Message {
    pub(crate) fn send(&self, cx: &mut Cx<'_>, thread: usize) {
        cx.message(thread, serde_json::to_vec(self).expect("all maps have string keys"));
    }

    /// `None` for a report of stored offsets that are nested too deeply. The request for them then times out.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        serde_json::from_slice(bytes).ok()
    }
}
