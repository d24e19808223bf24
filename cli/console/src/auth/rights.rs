//! The visitor's ACLs, for what does not pass through Kafka's protocol: the node's own figures, and the services.

use std::collections::BTreeSet;

use klamm_cli_base::access::{Resource, decide};
use klamm_cli_base::connection::AdminSession;
use klamm_cli_base::exit::{Exit, Failure};
use klamm_core::node::Node;
use klamm_core::security::acl::{Asker, CLUSTER, Filter, Operation, ResourceType};
use klamm_net::pages::NodeView;
use klamm_wire::{ErrorCode, Str};

use super::Admission;
use crate::{Backend, Visit, wait};

/// Decisions that are made between two inputs of the node.
const SLICE: usize = 128;

/// An operation on a resource.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Right(pub(crate) Operation, pub(crate) ResourceType, pub(crate) Str);

impl Right {
    pub(crate) fn on_cluster(operation: Operation) -> Self {
        Self(operation, ResourceType::Cluster, CLUSTER.into())
    }

    pub(crate) fn describe(resource_type: ResourceType, name: &str) -> Self {
        Self(Operation::Describe, resource_type, name.into())
    }
}

/// The console's own checks for a service. They all pass if the service applies the cluster's ACLs itself.
#[derive(Clone, Copy)]
pub(crate) struct ServiceRights<'a> {
    pub(crate) visit: &'a Visit<'a>,
    is_governed: bool,
}

impl ServiceRights<'_> {
    pub(crate) fn granted(self, rights: BTreeSet<Right>) -> BTreeSet<Right> {
        if self.is_governed { rights } else { self.visit.granted(rights) }
    }

    pub(crate) fn may(self, right: Right) -> bool {
        self.is_governed || self.visit.may(right)
    }

    pub(crate) fn require(self, right: Right) -> Result<(), Failure> {
        if self.is_governed { Ok(()) } else { self.visit.require(right) }
    }
}

impl Visit<'_> {
    pub(crate) fn at(&self, service: crate::remote::Service) -> ServiceRights<'_> {
        ServiceRights { visit: self, is_governed: self.is_governed(service) }
    }

    /// Those of the rights that the visitor has now. A right that cannot be checked is not granted.
    pub(crate) fn granted(&self, rights: BTreeSet<Right>) -> BTreeSet<Right> {
        let asker = &self.session.login.asker;
        match &self.console.backend {
            Backend::Node(view) => at_node(view, (asker, &self.session.login.groups), rights),
            Backend::Standalone(admission) => match **admission {
                // The visitor is the administrator of this console, and brokers still check its client.
                Admission::Password(..) => rights,
                Admission::Kafka(_) => {
                    self.session.with_admin(|admin| at_brokers(admin, asker, rights)).unwrap_or_default()
                }
            },
        }
    }

    pub(crate) fn may(&self, right: Right) -> bool {
        !self.granted([right].into()).is_empty()
    }

    /// Fails unless the visitor has a right.
    pub(crate) fn require(&self, right: Right) -> Result<(), Failure> {
        let Right(operation, kind, name) = &right;
        let resource =
            if *kind == ResourceType::Cluster { "the cluster".to_owned() } else { format!("{kind}:{name}") };
        let why = format!("this requires {operation} on {resource}");
        if self.may(right) { Ok(()) } else { Err(Failure::new(Exit::Failure, "you are not authorized", why)) }
    }
}

fn at_node(
    view: &NodeView,
    (asker, groups): (&Asker, &klamm_access::Groups),
    rights: BTreeSet<Right>,
) -> BTreeSet<Right> {
    let rights: Vec<Right> = rights.into_iter().collect();
    let mut granted = BTreeSet::new();
    for mut slice in rights.chunks(SLICE).map(<[Right]>::to_vec) {
        let (asker, groups) = (asker.clone(), groups.clone());
        let decide = move |node: &Node| {
            slice.retain(|Right(operation, kind, name)| {
                node.permits_member((&asker, &groups), (*operation, *kind, name))
            });
            slice
        };
        let Some(slice) = wait(view.look(decide)) else { return BTreeSet::new() };
        granted.extend(slice);
    }
    granted
}

/// Without a node, `Describe` follows from what brokers list, and other rights from the ACLs if the visitor may read them.
fn at_brokers(
    admin: &mut AdminSession,
    asker: &Asker,
    mut rights: BTreeSet<Right>,
) -> Result<BTreeSet<Right>, Failure> {
    let reads_acls = match admin.describe_acls(Filter::ANY)? {
        Err(error) if error.code == ErrorCode::SECURITY_DISABLED => return Ok(rights),
        described => described.is_ok(),
    };
    let needs = |wanted| rights.iter().any(|Right(_, kind, _)| *kind == wanted);
    let topics = if needs(ResourceType::Topic) { admin.describe_topics(None)? } else { Default::default() };
    let groups = if needs(ResourceType::Group) { admin.list_groups()? } else { Default::default() };
    rights.retain(|Right(operation, kind, name)| match (operation, kind) {
        (Operation::Describe, ResourceType::Cluster) => reads_acls,
        (Operation::Describe, ResourceType::Topic) if topics.get(name).is_some_and(Result::is_ok) => true,
        (Operation::Describe, ResourceType::Group) if groups.contains_key(name) => true,
        _ => {
            let resource = Resource { kind: *kind, name: name.to_string() };
            reads_acls && decide(admin, asker, *operation, &resource).is_ok_and(|verdict| verdict.allowed)
        }
    });
    Ok(rights)
}
