//! Copies the ACLs of topics, without the right to write. As in Kafka, none is ever removed.

use klamm_client::admin::{AdminCall, AdminError, AdminReply};
use klamm_common::security::acl::{Acl, Filter, Operation, PatternType, Permission, ResourceType};
use klamm_connect_api::{Cx, Input};
use klamm_service::{DefinedCluster, Event, Timestamp, earliest};
use klamm_wire::ErrorCode;

use crate::admin::{Admins, Reply, reason, warn};
use crate::flow::{Flow, Side, TopicFilter};
use crate::patterns::is_selected;
use crate::policy::Policy;
use crate::schedule::Schedule;

/// Far below what a controller accepts in one request.
const ACLS_PER_REQUEST: usize = 1_000;

#[derive(Clone, Debug)]
pub(super) struct AclSync {
    /// The tag is the cluster of the call.
    admins: Admins<Side>,
    schedule: Schedule,
    policy: Policy,
    filter: TopicFilter,
}

impl AclSync {
    pub(super) fn new(cx: &Cx<'_>, flow: &Flow, source: &DefinedCluster, target: &DefinedCluster) -> Self {
        let schedule = match flow.interval_ms("sync.topic.acls") {
            Some(interval_ms) => Schedule::immediate(cx.now, Some(interval_ms)),
            None => Schedule::delayed(cx.now, None),
        };
        Self {
            admins: Admins::new(flow, source, target),
            schedule,
            policy: flow.policy.clone(),
            filter: flow.topics(),
        }
    }

    pub(super) fn handle(&mut self, cx: &mut Cx<'_>, input: &mut Input) {
        self.admins.drive(cx, input);
        if self.schedule.starts(cx.now) {
            let filter = Filter { resource_type: Some(ResourceType::Topic), ..Filter::ANY };
            self.admins.call(cx, Side::Source, Side::Source, AdminCall::DescribeAcls(filter));
        }
        while let Some((side, reply)) = self.admins.reply() {
            let has_timed_out = matches!(reply, Err(AdminError::TimedOut(_)));
            self.on_reply(cx, side, reply);
            if self.admins.is_idle() {
                self.admins.disconnect(cx);
                if has_timed_out { self.schedule.failed(cx) } else { self.schedule.succeeded(cx.now) }
            }
        }
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.admins.next_deadline(), self.schedule.due_at])
    }

    fn on_reply(&mut self, cx: &mut Cx<'_>, side: Side, reply: Reply) {
        match reply {
            Ok(AdminReply::Acls(Ok(acls))) => {
                let acls: Vec<Acl> = acls
                    .into_iter()
                    .filter_map(|acl| {
                        let is_mirrored = is_selected(cx, &acl.name, self.filter.contains(&acl.name));
                        mirrored(acl, is_mirrored, &self.policy)
                    })
                    .collect();
                for chunk in acls.chunks(ACLS_PER_REQUEST) {
                    self.admins.call(cx, Side::Target, Side::Target, AdminCall::CreateAcls(chunk.to_vec()));
                }
            }
            Ok(AdminReply::Acls(Err(error))) if error.code == ErrorCode::SECURITY_DISABLED => {
                cx.observe(Event::debug("the source cluster has no authorizer"));
            }
            Ok(AdminReply::Changed(Ok(()))) => {}
            reply => warn(cx, "cannot copy ACLs", side.name(), reason(&reply)),
        }
    }
}

/// The ACL of the mirror, if it gets one.
fn mirrored(acl: Acl, is_mirrored: bool, policy: &Policy) -> Option<Acl> {
    let operation = match (acl.permission, acl.operation) {
        (Permission::Allow, Operation::Write) => return None,
        (Permission::Allow, Operation::All) => Operation::Read,
        (_, operation) => operation,
    };
    let is_copied = acl.resource_type == ResourceType::Topic && acl.pattern == PatternType::Literal;
    (is_copied && is_mirrored).then(|| Acl { name: policy.remote(&acl.name), operation, ..acl })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::flow::tests::flow;

    #[test]
    fn no_copied_acl_allows_writing() {
        let flow = flow(&[]);
        let copy = |name: &str, permission, operation| {
            let (resource_type, pattern) = (ResourceType::Topic, PatternType::Literal);
            let (name, principal, host) = (name.into(), "User:a".into(), "*".into());
            let acl = Acl { resource_type, pattern, name, principal, host, operation, permission };
            let is_mirrored = flow.topics().contains(&acl.name).unwrap();
            mirrored(acl, is_mirrored, &flow.policy).map(|acl| (acl.name, acl.operation))
        };
        assert_eq!(copy("t", Permission::Allow, Operation::Write), None);
        assert_eq!(copy("t", Permission::Allow, Operation::All), Some(("A.t".into(), Operation::Read)));
        assert_eq!(copy("t", Permission::Deny, Operation::All), Some(("A.t".into(), Operation::All)));
        assert_eq!(copy("B.t", Permission::Allow, Operation::Read), None);
    }
}
