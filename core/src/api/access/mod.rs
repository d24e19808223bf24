//! What each API needs: asked before its handler runs, and once more when an answer tells what nobody has named.
//!
//! Each row of the API table says which operations on which resources its request may need, and names the function that asks.
//! That function takes out of the request what its sender may not have; the rest is served, and the answer says of each part what
//! has become of it. Produce, Fetch, ShareFetch and Metadata ask in their handlers.
//!
//! Kafka: `KafkaApis`, `ControllerApis`, `AuthHelper`.

mod answers;
mod groups;
mod merge;
mod refusals;
mod topics;
mod transactions;

use klamm_wire::messages::{self, Response};
use klamm_wire::{ErrorCode, Str, Uuid};

use super::Row;
use crate::connection::Call;
use crate::edge::{Effects, ListenerKind};
use crate::flaw::Flaw;
use crate::node::{FilteredRequest, Node};
use crate::security::acl::{CLUSTER, Operation, ResourceType};
use crate::sorted::SortedSet;

pub(super) use groups::*;
pub(super) use refusals::refuse;
pub(super) use topics::*;
pub(super) use transactions::*;

/// An operation on resources of a type.
pub(super) type Need = (Operation, ResourceType);

/// Asks for what a request needs, and takes out of it what is refused.
pub(super) type Check = fn(&mut Gate<'_>, &mut messages::Request) -> Result<(), Stop>;

/// Why a handler does not run.
pub(super) enum Stop {
    /// The whole request is refused.
    Refused(ErrorCode),
    /// Nothing of it is left to be served.
    Answered(Response),
}

impl From<ErrorCode> for Stop {
    fn from(code: ErrorCode) -> Self {
        Self::Refused(code)
    }
}

/// One request, and who may have what of it.
pub(super) struct Gate<'a> {
    node: &'a mut Node,
    fx: &'a mut Effects,
    call: &'a Call,
    /// What the API's row says.
    needs: &'static [Need],
    refused: Option<Response>,
    unnamed: SortedSet<Str>,
}

impl Gate<'_> {
    /// Whether the one who asks may do what he wants to.
    fn may(&mut self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        self.check_need(operation, resource_type);
        self.node.may(self.fx, self.call, operation, resource_type, name)
    }

    /// Whether he may do it; nobody hears of it if not, since he has not asked for this one.
    fn sees(&mut self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        self.check_need(operation, resource_type);
        self.node.sees(self.call, operation, resource_type, name)
    }

    fn has_flaw(&self, flaw: Flaw) -> bool {
        self.node.env.config.has_flaw(flaw)
    }

    fn check_need(&self, operation: Operation, resource_type: ResourceType) {
        let is_known = self.needs.contains(&(operation, resource_type));
        assert!(is_known, "{:?} does not say that it needs {operation} {resource_type}", self.call.api_key);
    }

    fn topic(&mut self, operation: Operation, name: &str) -> bool {
        self.may(operation, ResourceType::Topic, name)
    }

    /// # Errors
    /// `CLUSTER_AUTHORIZATION_FAILED`.
    fn cluster(&mut self, operation: Operation) -> Result<(), ErrorCode> {
        let may = self.may(operation, ResourceType::Cluster, CLUSTER);
        if may { Ok(()) } else { Err(ErrorCode::CLUSTER_AUTHORIZATION_FAILED) }
    }

    /// # Errors
    /// `GROUP_AUTHORIZATION_FAILED`.
    fn group(&mut self, operation: Operation, name: &str) -> Result<(), ErrorCode> {
        let may = self.may(operation, ResourceType::Group, name);
        if may { Ok(()) } else { Err(ErrorCode::GROUP_AUTHORIZATION_FAILED) }
    }

    /// # Errors
    /// `TRANSACTIONAL_ID_AUTHORIZATION_FAILED`.
    fn transactional_id(&mut self, operation: Operation, name: &str) -> Result<(), ErrorCode> {
        let may = self.may(operation, ResourceType::TransactionalId, name);
        if may { Ok(()) } else { Err(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED) }
    }

    /// What a topic is called that may be named by its id; `None` if there is none of that id.
    fn name_of(&self, name: &Str, topic_id: Uuid) -> Option<Str> {
        if topic_id.is_zero() {
            return Some(name.clone());
        }
        self.node.env.image.topic_by_id(topic_id).map(|topic| topic.name.clone())
    }

    /// What one may do with a resource, as messages carry it.
    ///
    /// Kafka: `AuthHelper.authorizedOperations`.
    fn operations(&mut self, resource_type: ResourceType, name: &str) -> i32 {
        operations(self.node, self.call, resource_type, name)
    }

    /// Goes on with what is left of a request, or ends it if nothing is. What was refused is part of the answer.
    fn go_on(&mut self, refused: Option<Response>, is_empty: bool) -> Result<(), Stop> {
        match refused {
            Some(response) if is_empty => Err(Stop::Answered(response)),
            refused => {
                self.refused = refused;
                Ok(())
            }
        }
    }
}

/// What one may do with a resource: bit n is `AclOperation` n.
pub(super) fn operations(node: &mut Node, call: &Call, resource_type: ResourceType, name: &str) -> i32 {
    let operations = resource_type.operations().iter();
    let allowed = operations.filter(|operation| node.sees(call, **operation, resource_type, name));
    allowed.fold(0, |set, operation| set | 1 << operation.code())
}

/// Asks for what a request needs. The answer if it is not served.
pub(super) fn ask(
    node: &mut Node,
    fx: &mut Effects,
    call: &Call,
    row: &'static Row,
    request: &mut messages::Request,
) -> Option<Response> {
    if !node.has_access_control(call) {
        return None;
    }
    let mut gate = Gate { node, fx, call, needs: row.needs, refused: None, unnamed: SortedSet::new() };
    match (row.check)(&mut gate, request) {
        Ok(()) => {
            let Gate { refused, unnamed, .. } = gate;
            if refused.is_some() || answers::are_looked_at(call.api_key) {
                node.access.expect_answer(FilteredRequest { call: call.clone(), refused, unnamed });
            }
            None
        }
        Err(Stop::Answered(response)) => Some(response),
        Err(Stop::Refused(code)) => Some(refuse(request, call.api_version, code)),
    }
}

/// An answer is on its way out: takes out of it what the one who gets it may not see, and adds what was refused before.
pub(crate) fn look_at_answer(
    node: &mut Node,
    fx: &mut Effects,
    asked: FilteredRequest,
    response: &mut Response,
) {
    let FilteredRequest { call, refused, unnamed } = asked;
    let row = super::row(call.api_key, call.peer.kind).expect("it was served");
    let mut gate = Gate { node, fx, call: &call, needs: row.needs, refused: None, unnamed };
    answers::look(&mut gate, response);
    if let Some(refused) = refused {
        merge::merge(response, refused);
    }
}

/// Needs nothing: it is asked before anybody has said who he is, or about what is his own.
pub(super) fn everybody(_: &mut Gate<'_>, _: &mut messages::Request) -> Result<(), Stop> {
    Ok(())
}

/// Its handler asks, or its answer is looked at.
pub(super) fn later(_: &mut Gate<'_>, _: &mut messages::Request) -> Result<(), Stop> {
    Ok(())
}

/// Needs the one operation on the cluster that its row names.
pub(super) fn whole(gate: &mut Gate<'_>, _: &mut messages::Request) -> Result<(), Stop> {
    let &[(operation, ResourceType::Cluster)] = gate.needs else {
        panic!("{:?} needs one thing", gate.call.api_key)
    };
    Ok(gate.cluster(operation)?)
}

/// The metadata log is for nodes; other records are asked for one by one.
pub(super) fn fetch(gate: &mut Gate<'_>, _: &mut messages::Request) -> Result<(), Stop> {
    if gate.call.peer.kind == ListenerKind::Controller {
        gate.cluster(Operation::ClusterAction)?;
    }
    Ok(())
}

/// Controllers are described to whoever administers the cluster; the brokers everybody knows.
pub(super) fn describe_cluster(gate: &mut Gate<'_>, _: &mut messages::Request) -> Result<(), Stop> {
    if gate.call.peer.kind == ListenerKind::Controller {
        gate.cluster(Operation::Alter)?;
    }
    Ok(())
}

/// What a refusal says in words.
///
/// Kafka: `Errors`.
pub(super) fn message(code: ErrorCode) -> Option<Str> {
    let text = match code {
        ErrorCode::TOPIC_AUTHORIZATION_FAILED => "Topic authorization failed.",
        ErrorCode::GROUP_AUTHORIZATION_FAILED => "Group authorization failed.",
        ErrorCode::CLUSTER_AUTHORIZATION_FAILED => "Cluster authorization failed.",
        ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED => "Transactional Id authorization failed.",
        _ => code.name(),
    };
    Some(text.into())
}
