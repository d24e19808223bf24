//! AUTH and META: what the checks of [`authorization`](crate::authorization) remember during a run.

use klamm_core::edge::ConnId;
use klamm_core::sorted::SortedMap;
use klamm_core::types::Offset;
use klamm_wire::messages::{Request, Response};
use klamm_wire::{ApiKey, Str, frame};

use crate::authorization::attempt::Attempt;
use crate::authorization::images::Images;
use crate::authorization::model::Model;
use crate::clock::Time;
use crate::network::NodeId;

/// The part of the ledger that is about ACLs, quotas, users and metadata images.
#[derive(Clone, Debug, Default)]
pub(crate) struct AccessFacts {
    pub(crate) model: Model,
    pub(crate) images: Images,
    /// Requests of tenants that no node has received yet, by user, node and correlation id.
    pub(crate) sent: SortedMap<(Str, NodeId, i32), Attempt>,
    /// The branches that are still to run, the next one last: its earliest time, and its number of requests.
    pub(crate) branches: Vec<(Time, u64)>,
}

/// A request whose response will be checked.
#[derive(Clone, Debug)]
pub(crate) enum Pending {
    /// A tenant's. No node that may decide it was below this metadata offset when it arrived.
    Attempt(Box<Attempt>, Offset),
    /// A change of the model, with its number there, and the API and version of the request.
    Change(usize, ApiKey, i16),
}

/// The same for one process.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tenants {
    users: SortedMap<ConnId, Str>,
    pub(crate) pending: SortedMap<(ConnId, i32), Pending>,
    /// The offset of the last image that was checked.
    pub(crate) checked_offset: Option<Offset>,
}

impl Tenants {
    pub(crate) fn certified(&mut self, id: ConnId, user: Str) {
        self.users.insert(id, user);
    }

    pub(crate) fn user(&self, id: ConnId) -> Option<&Str> {
        self.users.get(&id)
    }

    pub(crate) fn closed(&mut self, id: ConnId) {
        self.users.remove(&id);
        self.pending.retain(|(connection, _), _| *connection != id);
    }
}

/// The change of ACLs, quotas or users that a request is or carries in an envelope, with its version.
pub(crate) fn change_in(request: &Request, version: i16) -> Option<(Request, i16)> {
    use ApiKey as A;
    const CHANGES: [ApiKey; 4] =
        [A::CreateAcls, A::DeleteAcls, A::AlterClientQuotas, A::AlterUserScramCredentials];
    let Request::Envelope(envelope) = request else {
        return CHANGES.contains(&request.api_key()).then(|| (request.clone(), version));
    };
    let (header, inner) = frame::decode_request(envelope.request_data.0.clone()).ok()?;
    CHANGES.contains(&header.api_key).then_some((inner, header.api_version))
}

/// The response to such a change.
pub(crate) fn unwrapped(response: &Response, api: ApiKey, version: i16) -> Option<Response> {
    let Response::Envelope(envelope) = response else { return Some(response.clone()) };
    Some(frame::decode_response(envelope.response_data.clone()?.0, api, version).ok()?.1)
}
