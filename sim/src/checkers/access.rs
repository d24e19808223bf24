//! AUTH: nothing is served that the rules forbid which the one who decides knows, and nothing is refused that they allow.
//!
//! Rules are read here in the plainest way there is: all of them, one after another. An answer is only judged if no rule has
//! changed anywhere between the request and the answer, so that it does not matter when the node has looked.

use klamm_core::edge::{ConnId, Reply, Request};
use klamm_core::node::Node;
use klamm_core::security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use klamm_core::sorted::SortedMap;
use klamm_wire::messages::{self, Response};
use klamm_wire::{ErrorCode, Str};

/// What a tenant wants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Question {
    user: Str,
    operation: Operation,
    resource_type: ResourceType,
    name: Str,
    /// The controller decides, and not the node that is asked.
    pub(crate) is_passed_on: bool,
}

/// What each node that may decide says to it: its life, how often its rules have changed, and yes or no.
pub(crate) type Views = Vec<(u32, u64, bool)>;

/// Requests of tenants that are not answered yet.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tenants {
    users: SortedMap<ConnId, Str>,
    asked: SortedMap<(ConnId, i32), (Question, Views)>,
}

impl Tenants {
    pub(crate) fn certified(&mut self, id: ConnId, user: Str) {
        self.users.insert(id, user);
    }

    pub(crate) fn closed(&mut self, id: ConnId) {
        self.users.remove(&id);
        self.asked.retain(|(connection, _), _| *connection != id);
    }

    /// What a request asks for, if a tenant sends it.
    pub(crate) fn question(&self, id: ConnId, request: &Request) -> Option<Question> {
        use messages::Request as R;
        let user = self.users.get(&id)?.clone();
        let (operation, resource_type, name) = match &request.body {
            R::Metadata(it) => {
                let topic = it.topics.as_ref()?.first()?;
                (Operation::Describe, ResourceType::Topic, topic.name.clone()?)
            }
            R::ListOffsets(it) => (Operation::Describe, ResourceType::Topic, it.topics.first()?.name.clone()),
            R::Fetch(it) => (Operation::Read, ResourceType::Topic, it.topics.first()?.topic.clone()),
            R::CreateTopics(it) => (Operation::Create, ResourceType::Topic, it.topics.first()?.name.clone()),
            R::FindCoordinator(it) => (Operation::Describe, ResourceType::Group, it.key.clone()),
            _ => return None,
        };
        let is_passed_on = matches!(request.body, R::CreateTopics(_));
        Some(Question { user, operation, resource_type, name, is_passed_on })
    }

    pub(crate) fn asked(&mut self, id: ConnId, correlation_id: i32, question: Question, views: Views) {
        self.asked.insert((id, correlation_id), (question, views));
    }

    pub(crate) fn take(&mut self, id: ConnId, reply: &Reply) -> Option<(Question, Views)> {
        self.asked.remove(&(id, reply.correlation_id))
    }
}

impl Question {
    /// Whether a node would say yes, by what it knows.
    ///
    /// Kafka: "If any DENY ACLs match, the operation is denied, no matter how many ALLOW ACLs match."
    pub(crate) fn is_allowed_by(&self, node: &Node, allow_if_no_acl: bool) -> bool {
        // Who may create topics in the cluster may create this one, and no rule is about the cluster.
        if self.operation == Operation::Create && allow_if_no_acl {
            return true;
        }
        let about = |acl: &&Acl| {
            acl.resource_type == self.resource_type
                && match acl.pattern {
                    PatternType::Literal => acl.name == self.name || &*acl.name == "*",
                    PatternType::Prefixed => self.name.starts_with(&*acl.name),
                }
        };
        let rules: Vec<&Acl> = node.image().acls().iter().filter(about).collect();
        if rules.is_empty() {
            return allow_if_no_acl;
        }
        let is_his =
            |acl: &&&Acl| &*acl.principal == "User:*" || *acl.principal == *format!("User:{}", self.user);
        let says = |permission, operations: &[Operation]| {
            let fits = |acl: &&Acl| acl.permission == permission && operations.contains(&acl.operation);
            rules.iter().filter(is_his).copied().any(|acl| fits(&acl))
        };
        use Operation as O;
        let allowing: &[Operation] = match self.operation {
            O::Describe => &[O::All, O::Describe, O::Read, O::Write, O::Delete, O::Alter],
            O::Read => &[O::All, O::Read],
            _ => &[O::All, O::Create],
        };
        !says(Permission::Deny, &[O::All, self.operation]) && says(Permission::Allow, allowing)
    }

    /// Whether the answer is the wrong one, in words.
    pub(crate) fn judge(&self, is_allowed: bool, response: &Response) -> Result<bool, String> {
        let Some(was_allowed) = was_allowed(response) else { return Ok(false) };
        if was_allowed == is_allowed {
            return Ok(true);
        }
        let Self { user, operation, resource_type, name, .. } = self;
        let (done, rules) = if was_allowed { ("allowed", "deny") } else { ("denied", "allow") };
        Err(format!("{user} was {done} {operation} on {resource_type}:{name}, although the ACLs {rules} it"))
    }
}

/// Whether somebody has got what he wanted; `None` if that failed for another reason.
fn was_allowed(response: &Response) -> Option<bool> {
    let code = match response {
        Response::Metadata(it) => it.topics.first()?.error_code,
        Response::ListOffsets(it) => it.topics.first()?.partitions.first()?.error_code,
        Response::Fetch(it) if it.error_code.is_error() => it.error_code,
        Response::Fetch(it) => it.responses.first()?.partitions.first()?.error_code,
        Response::CreateTopics(it) => it.topics.first()?.error_code,
        Response::FindCoordinator(it) => it.error_code,
        _ => return None,
    };
    match code {
        ErrorCode::NONE => Some(true),
        ErrorCode::TOPIC_AUTHORIZATION_FAILED | ErrorCode::GROUP_AUTHORIZATION_FAILED => Some(false),
        _ => None,
    }
}
