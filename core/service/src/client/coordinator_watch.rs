//! Notices that a cluster has no coordinator. A client retries that without an outcome, so its service would wait without a reason.

use std::fmt;

use klamm_common::time::Timestamp;
use klamm_wire::ErrorCode;
use klamm_wire::messages::{Request, Response};

use crate::event::Event;

/// Longer than the creation of the coordinators' topic in a new cluster, and than the election of a partition's leader.
const PATIENCE_MS: i64 = 10_000;
/// The key type of a transactional id in FindCoordinator.
const TRANSACTION_KEY: i8 = 1;

/// The kind of coordinator that a cluster lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MissingCoordinator {
    /// For a group.
    Group,
    /// For a transactional id.
    Transaction,
}

impl fmt::Display for MissingCoordinator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, topic, key) = match self {
            Self::Group => ("group", "__consumer_offsets", "offsets.topic.replication.factor"),
            Self::Transaction => {
                ("transaction", "__transaction_state", "transaction.state.log.replication.factor")
            }
        };
        write!(
            f,
            "the cluster has no {kind} coordinator (COORDINATOR_NOT_AVAILABLE), because the topic {topic} is missing or \
             offline; check that at least as many brokers are online as their setting {key} requires"
        )
    }
}

/// Follows the FindCoordinator requests of one client.
#[derive(Clone, Debug, Default)]
pub(crate) struct CoordinatorWatch {
    requested: Option<MissingCoordinator>,
    /// The first of the responses in a row that have named no coordinator.
    missing_since: Option<Timestamp>,
    has_warned: bool,
}

impl CoordinatorWatch {
    pub(crate) fn missing(&self) -> Option<MissingCoordinator> {
        self.missing_since.and(self.requested)
    }

    pub(crate) fn on_request(&mut self, request: &Request) {
        if let Request::FindCoordinator(request) = request {
            self.requested = Some(match request.key_type {
                TRANSACTION_KEY => MissingCoordinator::Transaction,
                _ => MissingCoordinator::Group,
            });
        }
    }

    /// Returns one warning for each outage that lasts.
    pub(crate) fn on_response(&mut self, now: Timestamp, response: &Response) -> Option<Event> {
        let Response::FindCoordinator(response) = response else { return None };
        let code = response.coordinators.first().map_or(response.error_code, |found| found.error_code);
        if code != ErrorCode::COORDINATOR_NOT_AVAILABLE {
            (self.missing_since, self.has_warned) = (None, false);
            return None;
        }

        let since = *self.missing_since.get_or_insert(now);
        if now < since.after_ms(PATIENCE_MS) || std::mem::replace(&mut self.has_warned, true) {
            return None;
        }
        Some(Event::warn("waiting for a coordinator").with("reason", self.missing()?.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use klamm_wire::messages::{FindCoordinatorRequest, FindCoordinatorResponse};

    use super::*;

    #[test]
    fn an_outage_is_known_at_once_and_logged_once_if_it_lasts() {
        let mut watch = CoordinatorWatch::default();
        watch.on_request(&FindCoordinatorRequest::default().into());
        let mut respond = |after_ms, error_code| {
            let response = FindCoordinatorResponse { error_code, ..Default::default() }.into();
            let warning = watch.on_response(Timestamp::default().after_ms(after_ms), &response);
            (watch.missing(), warning.is_some())
        };

        let (missing, code) = (Some(MissingCoordinator::Group), ErrorCode::COORDINATOR_NOT_AVAILABLE);
        assert_eq!(respond(0, code), (missing, false));
        assert_eq!(respond(PATIENCE_MS, code), (missing, true));
        assert_eq!(respond(2 * PATIENCE_MS, code), (missing, false));
        assert_eq!(respond(3 * PATIENCE_MS, ErrorCode::NONE), (None, false));
    }
}
