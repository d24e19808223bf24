//! Keeps work that uses a service's connections within the permissions of its owner.
//!
//! **Invariant:** no Kafka request of the work leaves the service unless its owner could have sent it, or its scope provides it.

use std::collections::{BTreeMap, BTreeSet};

use http::header::AUTHORIZATION;
use klamm_access::audit::{Entry, Outcome};
use klamm_access::{Actor, Denial, Kind, Operation, Resource};
use klamm_client::{ClientEffect, ClientInput};
use klamm_wire::messages::{Request, Response};
use klamm_wire::{Str, Uuid};

use super::auditing::entry_for;
use super::{AccessFlaw, AclView, kafka_needs};
use crate::{ClientId, ClusterId, ClusterProperties, Cx, Effect, HttpEffect, Input, RequestHead};

/// What a piece of work may reach.
#[derive(Clone, Debug)]
pub struct Scope {
    /// The service, for the audit log.
    pub service: &'static str,
    /// The work itself.
    pub work: Resource,
    /// Without an owner, only `reserved` applies.
    pub owner: Option<Actor>,
    /// The service's own state, which no permission opens.
    pub reserved: Vec<Resource>,
    /// What the clients that the service opens for the work use in any case, such as its consumer group.
    pub provided: Vec<Resource>,
    /// The URLs of other services that the work calls as its owner.
    pub peers: Vec<String>,
}

/// Filters the inputs of a piece of work, and checks its effects.
#[derive(Clone, Debug)]
pub struct Confinement {
    scope: Scope,
    /// The clusters and clients that the work has opened itself, after its creation.
    own_clusters: BTreeSet<ClusterId>,
    own_clients: BTreeSet<ClientId>,
    is_created: bool,
    topics: BTreeMap<Uuid, Str>,
    /// A fetch session names its topics only once, so these are checked again when the ACLs change.
    used: BTreeSet<(Operation, Resource)>,
    version: u64,
}

impl Confinement {
    /// The first effects that it checks must be those of the work's creation.
    pub fn new(scope: Scope) -> Self {
        let (own_clusters, own_clients, topics, used) = Default::default();
        Self { scope, own_clusters, own_clients, is_created: false, topics, used, version: 0 }
    }

    /// Removes from a response the topics and groups that the owner may not see.
    ///
    /// # Errors
    /// The owner has lost a permission. The work must end without this input.
    pub fn filter<C, R>(&mut self, cx: &mut Cx<'_, C>, input: &mut Input<R>) -> Result<(), String> {
        let acls = cx.acls.as_ref();
        if acls.is_some_and(|acls| {
            std::mem::replace(&mut self.version, acls.version) != acls.version
                && !AccessFlaw::OwnerCheckedOnce.is_on(acls.flaw)
        }) && let Some(lost) =
            self.used.iter().find(|(operation, resource)| !self.scope.allows(acls, *operation, resource))
        {
            return Err(self.scope.deny(cx, lost.clone()));
        }

        let Input::Kafka(client, ClientInput::Response(_, _, response)) = input else { return Ok(()) };
        let is_visible = |resource: Resource| {
            (!self.own_clients.contains(client) && self.scope.provided.contains(&resource))
                || self.scope.allows(acls, Operation::Describe, &resource)
        };
        let mut shows = |name: &Option<Str>, id: Uuid| {
            let Some(name) = name else { return true };
            // The first name stays, so that a cluster of the owner's choice cannot rename a topic.
            let is_consistent = id.is_zero() || self.topics.entry(id).or_insert_with(|| name.clone()) == name;
            is_consistent && is_visible(Kind::TOPIC.named(name))
        };
        match response {
            Response::Metadata(body) => body.topics.retain(|topic| shows(&topic.name, topic.topic_id)),
            Response::DescribeTopicPartitions(body) => {
                body.topics.retain(|topic| shows(&topic.name, topic.topic_id))
            }
            Response::ListGroups(body) => {
                body.groups.retain(|group| is_visible(Kind::GROUP.named(&group.group_id)))
            }
            _ => {}
        }
        Ok(())
    }

    /// Checks the effects from the index `first` on.
    ///
    /// # Errors
    /// A permission is missing. The Kafka requests among the effects are removed, and the work must end.
    pub fn check<C>(&mut self, cx: &mut Cx<'_, C>, first: usize) -> Result<(), String> {
        let mut missing = None;
        for effect in &mut cx.effects[first..] {
            match effect {
                Effect::DefineCluster(id, properties) => {
                    self.own_clusters.extend(self.is_created.then_some(*id));
                    self.scope.owner.iter().for_each(|_| withhold_credentials(properties));
                }
                Effect::ReleaseCluster(id) => _ = self.own_clusters.remove(id),
                Effect::OpenClient(id, spec)
                    if spec.definition.is_some_and(|cluster| self.own_clusters.contains(&cluster)) =>
                {
                    _ = self.own_clients.insert(*id)
                }
                Effect::CloseClient(id) => _ = self.own_clients.remove(id),
                Effect::Kafka(id, ClientEffect::Send(_, request)) => {
                    missing =
                        missing.or_else(|| self.first_missing(cx.acls.as_ref(), *id, &mut request.body));
                }
                Effect::Http(_, HttpEffect::Request(head, _)) => self.scope.attribute(head),
                _ => {}
            }
        }
        self.is_created = true;

        let Some(missing) = missing else { return Ok(()) };
        cx.effects
            .extract_if(first.., |effect| matches!(effect, Effect::Kafka(_, ClientEffect::Send(..))))
            .for_each(drop);
        Err(self.scope.deny(cx, missing))
    }

    /// Makes the work depend on a permission.
    pub fn require(&mut self, operation: Operation, resource: Resource) {
        self.used.insert((operation, resource));
    }

    fn first_missing(
        &mut self,
        acls: Option<&AclView>,
        client: ClientId,
        request: &mut Request,
    ) -> Option<(Operation, Resource)> {
        let Self { scope, topics, used, .. } = self;
        if let Request::Metadata(body) = request {
            let mut names = body
                .topics
                .iter()
                .flatten()
                .filter_map(|topic| topic.name.as_deref())
                .map(|name| Kind::TOPIC.named(name));
            body.allow_auto_topic_creation &= names.all(|topic| {
                scope.provided.contains(&topic) || scope.allows(acls, Operation::Create, &topic)
            });
        }

        let (has_provided, mut missing) = (!self.own_clients.contains(&client), None);
        let name_of = |name: &Str, id| topics.get(&id).unwrap_or(name).clone();
        kafka_needs::visit(request, &name_of, &mut |operation, kind, name| {
            let need = (operation, kind.named(name));
            if used.contains(&need) || has_provided && scope.provided.contains(&need.1) {
                return;
            }
            match scope.allows(acls, operation, &need.1) {
                true if matches!(operation, Operation::Read | Operation::Write) => _ = used.insert(need),
                true => {}
                false => _ = missing.get_or_insert(need),
            }
        });
        missing
    }
}

impl Scope {
    fn allows(&self, acls: Option<&AclView>, operation: Operation, resource: &Resource) -> bool {
        let allows = |resource: &Resource| {
            self.owner
                .as_ref()
                .is_none_or(|owner| acls.is_some_and(|acls| acls.policy.allows(owner, operation, resource)))
        };
        !self.reserved.contains(resource)
            && (allows(resource) || operation == Operation::Create && allows(&Resource::cluster()))
    }

    fn deny<C>(&self, cx: &mut Cx<'_, C>, (operation, resource): (Operation, Resource)) -> String {
        let actor = self.owner.clone().unwrap_or_else(|| Actor::user("ANONYMOUS"));
        let entry = Entry {
            action: operation.name().into(),
            resource: resource.to_string().into(),
            detail: self.work.to_string().into(),
            outcome: Outcome::Denied,
            ..entry_for(self.service, &actor)
        };
        let reason = match self.reserved.contains(&resource) {
            true => format!("{resource} is reserved for the service itself"),
            false => format!("The owner {}", Denial { actor, operation, resource }),
        };
        cx.audit(Entry { reason: reason.as_str().into(), ..entry });
        reason
    }

    fn attribute(&self, head: &mut RequestHead) {
        let url = head.uri.to_string();
        let is_peer =
            self.peers.iter().any(|peer| url.strip_prefix(peer).is_some_and(|path| path.starts_with('/')));
        // Behind a reverse proxy, `..` could lead to another server.
        head.is_signed = is_peer
            && !head.uri.path().to_ascii_lowercase().replace("%2e", ".").split('/').any(|part| part == "..");

        // With HTTPS the host may present the service's certificate, which must not count for more than the owner.
        let uses_service =
            is_peer || !head.headers.contains_key(AUTHORIZATION) && head.uri.scheme_str() == Some("https");
        if let Some(owner) = self.owner.as_ref().filter(|_| uses_service) {
            head.name(owner);
        }
    }
}

/// Brokers of the owner's choice get none of the service's credentials.
fn withhold_credentials(properties: &mut ClusterProperties) {
    if properties.untrusted.contains_key("bootstrap.servers") {
        properties.base = None;
        properties.trusted.retain(|key, _| !key.starts_with("sasl.") && !key.starts_with("ssl.key"));
    }
}
