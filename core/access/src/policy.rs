//! Decisions from the ACLs of a cluster.

use std::collections::BTreeMap;
use std::fmt;

use klamm_common::security::acl::{Acl, Acls, Asker, Authorizer, Decision, Operation, ResourceType};
use klamm_common::security::groups::Groups;
use klamm_wire::Uuid;

use crate::{Actor, Kind, Resource};

/// The ACLs of a cluster at one time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Policy {
    /// `None` if the cluster has no authorizer, and so allows everything.
    authorizer: Option<Authorizer>,
    /// The names in them have no `klamm:KIND:`.
    acls: BTreeMap<Kind, Acls>,
    empty: Acls,
}

impl Policy {
    /// The policy of a cluster with an authorizer.
    pub fn new(authorizer: Authorizer, mut stored: Vec<Acl>) -> Self {
        stored.sort_unstable();
        let mut acls = BTreeMap::<Kind, Acls>::new();
        for (id, acl) in (0_u128..).zip(stored) {
            let Resource { kind, name } = Resource::from_stored(acl.resource_type, &acl.name);
            acls.entry(kind).or_default().insert(Uuid(id.to_be_bytes()), Acl { name, ..acl });
        }
        Self { authorizer: Some(authorizer), acls, empty: Acls::default() }
    }

    /// The decision and its reason. For Kafka's resources it is that of a broker. The ACL in it has its name without `klamm:KIND:`.
    pub fn decide(
        &self,
        member: (&Asker, &Groups),
        operation: Operation,
        resource: &Resource,
    ) -> Decision<'_> {
        let Some(authorizer) = &self.authorizer else { return Decision::NoAcl { allowed: true } };
        let acls = self.acls.get(&resource.kind).unwrap_or(&self.empty);
        let decide = |operation, resource_type| {
            authorizer.decide_in_groups(None, acls, member, (operation, resource_type, &resource.name))
        };
        if let Kind::Kafka(resource_type) = resource.kind {
            return decide(operation, resource_type);
        }

        match decide(operation, ResourceType::Topic) {
            // `allow.everyone.if.no.acl.found` would let every user act for every other one.
            Decision::NoAcl { .. } => Decision::NoAcl { allowed: false },
            // A serializer reads the schemas that it registers.
            Decision::NotAllowed if (resource.kind, operation) == (Kind::Subject, Operation::Read) => {
                decide(Operation::Describe, ResourceType::Topic)
            }
            decision => decision,
        }
    }

    /// Whether the operation is allowed.
    pub fn allows(&self, actor: &Actor, operation: Operation, resource: &Resource) -> bool {
        self.decide((&actor.asker(), &actor.groups), operation, resource).is_allowed()
    }

    /// The same as a result.
    ///
    /// # Errors
    /// It is not allowed.
    pub fn check(&self, actor: &Actor, operation: Operation, resource: &Resource) -> Result<(), Box<Denial>> {
        match self.allows(actor, operation, resource) {
            true => Ok(()),
            false => Err(Box::new(Denial { actor: actor.clone(), operation, resource: resource.clone() })),
        }
    }

    /// Whether an ACL allows the operation on at least one resource of a service.
    pub fn allows_any(&self, actor: &Actor, operation: Operation, kind: Kind) -> bool {
        let patterns = self.acls.get(&kind).into_iter().flat_map(Acls::iter).map(|acl| &*acl.name);
        std::iter::once("").chain(patterns).any(|name| self.allows(actor, operation, &kind.named(name)))
    }
}

/// A missing permission.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Denial {
    /// The user that lacks it.
    pub actor: Actor,
    /// The operation.
    pub operation: Operation,
    /// The resource.
    pub resource: Resource,
}

impl fmt::Display for Denial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} lacks the permission {} on {}", self.actor.principal(), self.operation, self.resource)
    }
}
