//! Restricted users send every API to a copy of a running node.
//!
//! Allowed requests delete topics, fence producers and rewrite offsets, so they cannot go to the cluster that other clients use.
//! On the copy, a super user changes the ACLs between the requests, and no request has an unknown outcome. Two comparisons need no
//! knowledge of single APIs:
//!
//! - **No effect.** A second copy gets only the allowed part of a request. Both must then write the same, and be in the same state.
//! - **Nothing omitted.** The super user sends the same listing, which shows what the restricted user should have seen.

use klamm_core::api::served;
use klamm_core::edge::{Client, ConnId, Effect, Effects, Input, ListenerKind};
use klamm_core::node::Node;
use klamm_core::sorted::SortedMap;
use klamm_wire::messages::delete_acls_request::DeleteAclsFilter;
use klamm_wire::messages::{CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest, Request, Response};
use klamm_wire::{ApiKey, Str};

use super::acl::{Binding, DENY, Kind, Rights};
use super::attempt::{Attempt, HOSTS, Item, Resources, Sessions, Token, USERS, draw_api};
pub(crate) use super::copy::as_received;
use super::copy::{NodeCopy, as_sent};
use super::grants::{all_acls, draw_acl, draw_filter, draw_override, exact_acl};
use super::judge::{Judge, is_denial};
use super::model::{State, is_acknowledged};
use super::responses::{Entry, read};
use crate::clock::{Clock, Time};
use crate::disk::Disk;
use crate::random::Stream;
use crate::world::address::BROKER_LISTENER;

/// A super user.
pub(crate) const OPERATOR: &str = "User:node";
/// A TLS listener: requests about delegation tokens need one.
pub(crate) const SECURE_LISTENER: &str = "TENANTS";
const TOPICS: [&str; 5] = ["orders", "orders-eu", "order", "payments", "app"];
/// What the super user sends first, so that there are resources to reveal and to change.
const SETUP: [ApiKey; 12] = [
    ApiKey::CreateTopics,
    ApiKey::FindCoordinator,
    ApiKey::FindCoordinator,
    ApiKey::InitProducerId,
    ApiKey::InitProducerId,
    ApiKey::Produce,
    ApiKey::OffsetCommit,
    ApiKey::AlterShareGroupOffsets,
    ApiKey::ConsumerGroupHeartbeat,
    ApiKey::ShareGroupHeartbeat,
    ApiKey::StreamsGroupHeartbeat,
    ApiKey::CreateDelegationToken,
];
const TIMEOUT_MS: u64 = 120;

/// A principal and its address.
type Sender = (&'static str, &'static str);

/// How many requests were served, and how many were denied at least in part.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Counts {
    pub(crate) allowed: u64,
    pub(crate) denied: u64,
}

#[derive(Debug)]
pub(crate) struct Branch {
    copy: NodeCopy,
    random: Stream,
    /// Only its ACLs are complete.
    state: State,
    resources: Resources,
    /// By sender and listener: whether it is a controller listener, and its name.
    connections: SortedMap<(Sender, bool, &'static str), ConnId>,
    sessions: SortedMap<Sender, Sessions>,
    pub(crate) counts: Counts,
}

impl Branch {
    /// The node must have an authorizer and no peers, and its disk must be idle.
    pub(crate) fn new(node: &Node, disk: &Disk, clock: &Clock, time: Time, random: Stream) -> Self {
        let config = node.config();
        let (copy_of, creates_topics) = (Some(config.node_id), config.auto_create_topics);
        Self {
            copy: NodeCopy::new(node, disk, clock, time),
            random,
            state: State::default(),
            resources: Resources { copy_of, creates_topics, ..Resources::default() },
            connections: SortedMap::new(),
            sessions: SortedMap::new(),
            counts: Counts::default(),
        }
    }

    /// Sends this many requests, or fewer if the copy stops, as it does when its disk is full.
    ///
    /// # Errors
    /// The first violation, as a sentence.
    pub(crate) fn run(&mut self, requests: u64) -> Result<(), String> {
        self.copy.pass_ms(1);
        self.change_acls(DeleteAclsRequest { filters: vec![all_acls()] }.into())?;
        let setup = SETUP.iter().chain(&SETUP).map(|key| served().find(|api| api.key == *key));
        for api in setup.chain((0..requests).map(|_| None)) {
            self.copy.pass_ms(1);
            if self.copy.has_stopped {
                break;
            }
            let is_operator = api.is_some() || self.random.chance(150_000);
            let user = self.random.index(USERS.len());
            let host = if self.random.chance(100_000) { *self.random.pick(&HOSTS) } else { HOSTS[user] };
            let sender = if is_operator { (OPERATOR, HOSTS[0]) } else { (USERS[user], host) };
            let (image, random) = (self.copy.node.image(), &mut self.random);
            let topic = |name: &&str| Item::topic(name, image.topic(name).map(|topic| topic.id), random);
            self.resources.topics = TOPICS.iter().map(topic).collect();
            let api = api.unwrap_or_else(|| draw_api(&mut self.random, &self.resources));
            let sessions = self.sessions.entry(sender).or_default();
            let attempt = Attempt::draw(&mut self.random, api, &self.resources, (sender.0, sessions));
            if self.random.chance(if is_operator { 100_000 } else { 650_000 }) {
                self.vary_acls(&attempt, sender)?;
            }
            self.send(&attempt, sender)?;
        }
        Ok(())
    }

    fn connection(&mut self, sender: Sender, api: ApiKey, kind: ListenerKind) -> ConnId {
        let is_controller = kind == ListenerKind::Controller;
        let is_secure = is_controller || api.name().contains("DelegationToken");
        let listener = if is_secure { SECURE_LISTENER } else { BROKER_LISTENER };
        let key = (sender, is_controller, listener);
        if let Some(id) = self.connections.get(&key).filter(|id| self.copy.is_open(**id)) {
            return *id;
        }
        let client = Client { host: sender.1.into(), listener: listener.into(), kind };
        let id = self.copy.connect(client, sender.0.trim_start_matches("User:"));
        self.connections.insert(key, id);
        id
    }

    fn send_as_operator(
        &mut self,
        request: &Request,
        version: i16,
        listener: ListenerKind,
    ) -> Option<Response> {
        let id = self.connection((OPERATOR, HOSTS[1]), request.api_key(), listener);
        self.copy.feed(Input::Request(id, as_sent(request, version, listener)));
        self.copy.receive(id, TIMEOUT_MS)
    }

    fn rights(&self, (principal, host): Sender) -> Rights<'_> {
        let authorizer = self.copy.node.config().authorizer.as_ref().expect("the node has an authorizer");
        let (is_super_user, allow_if_no_acl) = (principal == OPERATOR, authorizer.allow_if_no_acl);
        Rights { acls: self.state.acls(), principal, host, is_super_user, allow_if_no_acl }
    }

    /// Deletes some ACLs, and adds some that matter to a request.
    fn vary_acls(&mut self, attempt: &Attempt, sender: Sender) -> Result<(), String> {
        let (acls, random) = (self.state.acls(), &mut self.random);
        if acls.len() > random.index(24) {
            let count = 1 + random.index(3);
            let filters = (0..count).map(|_| {
                let acl = acls[random.index(acls.len())];
                draw_filter(random, acl, 650_000)
            });
            let mut filters: Vec<_> = filters.collect();
            // Otherwise they accumulate, and most requests end at their first check.
            if random.chance(300_000) {
                filters.push(DeleteAclsFilter { permission_type: DENY, ..all_acls() });
            }
            self.change_acls(DeleteAclsRequest { filters }.into())?;
        }
        let mut creations = Vec::new();
        for subject in attempt.subjects(&mut self.random, &self.resources) {
            // Topics are checked only if the group and the transactional id are allowed.
            let rule = &attempt.rule;
            let has_topics = rule.nested.is_some()
                || (rule.items.is_some() && rule.group.or(rule.transactional_id).is_some());
            if has_topics
                && matches!(subject.1.kind, Kind::Group | Kind::TransactionalId)
                && self.random.chance(700_000)
            {
                creations.push(exact_acl(&subject, sender.0));
            } else if self.random.chance(600_000) {
                let acl = draw_acl(&mut self.random, &subject, sender);
                creations.extend(self.random.chance(80_000).then(|| draw_override(&mut self.random, &acl)));
                creations.push(acl);
            }
        }
        if creations.is_empty() { Ok(()) } else { self.change_acls(CreateAclsRequest { creations }.into()) }
    }

    fn change_acls(&mut self, request: Request) -> Result<(), String> {
        let response = self.send_as_operator(&request, 3, ListenerKind::Broker);
        if !response.as_ref().is_some_and(is_acknowledged) {
            // The outcome is unknown, so nothing can be judged any more.
            self.copy.has_stopped = true;
            return Ok(());
        }
        self.state.apply(&request);
        if self.random.chance(150_000) { self.describe_acls() } else { Ok(()) }
    }

    /// DescribeAcls must return the ACLs of the model that match its filter.
    fn describe_acls(&mut self) -> Result<(), String> {
        let filter = match &self.state.acls()[..] {
            [] => all_acls(),
            acls => {
                let acl = acls[self.random.index(acls.len())];
                draw_filter(&mut self.random, acl, 750_000)
            }
        };
        let request = DescribeAclsRequest {
            resource_type_filter: filter.resource_type_filter,
            resource_name_filter: filter.resource_name_filter.clone(),
            pattern_type_filter: filter.pattern_type_filter,
            principal_filter: filter.principal_filter.clone(),
            host_filter: filter.host_filter.clone(),
            operation: filter.operation,
            permission_type: filter.permission_type,
        };
        let response = self.send_as_operator(&request.into(), 3, ListenerKind::Broker);
        let Some(Response::DescribeAcls(response)) = response else { return Ok(()) };
        let described = response.resources.iter().flat_map(|resource| {
            resource.acls.iter().map(|acl| Binding {
                kind: resource.resource_type,
                pattern: resource.pattern_type,
                name: resource.resource_name.clone(),
                principal: acl.principal.clone(),
                host: acl.host.clone(),
                operation: acl.operation,
                permission: acl.permission_type,
            })
        });
        let described: Vec<Binding> = described.collect();
        let expected: Vec<&Binding> =
            self.state.acls().into_iter().filter(|acl| acl.matches(&filter)).collect();
        if let Some(acl) = described.iter().find(|acl| !expected.contains(acl)) {
            return Err(format!("DescribeAcls lists {acl}, which was deleted or does not match the filter"));
        }
        match expected.iter().find(|acl| !described.contains(acl)) {
            Some(acl) => Err(format!("DescribeAcls omits {acl}, which exists and matches the filter")),
            None => Ok(()),
        }
    }

    fn send(&mut self, attempt: &Attempt, sender: Sender) -> Result<(), String> {
        let id = self.connection(sender, attempt.api, attempt.listener);
        if self.copy.has_stopped {
            return Ok(());
        }
        let (sent_at, request) = (self.copy.time, attempt.request(self.copy.wall_ms()));
        let input =
            |request: &Request| Input::Request(id, as_sent(request, attempt.version, attempt.listener));
        let allowed = attempt.allowed_part(&self.rights(sender));
        let is_reduced = allowed.as_ref().is_none_or(|part| part.items.len() < attempt.items.len());
        // A pending acknowledgement stores its position in the response, which denied ones shift. Only responses are judged then.
        let is_shifted = matches!(attempt.api, ApiKey::ShareFetch | ApiKey::ShareAcknowledge)
            && allowed.as_ref().is_some_and(|part| !part.items.is_empty());
        let twin = (is_reduced && !is_shifted && !attempt.rule.is_read_only)
            .then(|| self.copy.try_on_twin(allowed.map(|part| input(&part.request(self.copy.wall_ms())))));
        let effects = self.copy.handle(input(&request));
        let changed = twin.and_then(|(twin, expected)| {
            self.copy
                .node
                .first_difference(&twin)
                .or_else(|| writes(&effects).ne(writes(&expected)).then_some("data on disk"))
        });
        if let Some(changed) = changed {
            let forbidden = self.forbidden_part(attempt, sender);
            let problem = format!("{forbidden} is forbidden, but changed the node's {changed}");
            return Err(Judge { attempt, rights: &self.rights(sender), image: self.copy.node.image() }
                .explain(&problem));
        }
        self.copy.perform(effects);
        // A waiting fetch must follow a change of the ACLs.
        if attempt.waits() && !attempt.variant && !self.copy.has_response(id) {
            self.vary_acls(attempt, sender)?;
            if self.copy.has_response(id) {
                // It may have been answered before the change or after it.
                self.copy.receive(id, 0);
                return Ok(());
            }
        }
        let Some(response) = self.copy.receive(id, TIMEOUT_MS).filter(|_| !self.copy.has_stopped) else {
            return Ok(());
        };
        let entry = read(attempt, &response);
        let reference = self.reference(attempt, &request).filter(|_| self.copy.time == sent_at);
        let rights = self.rights(sender);
        Judge { attempt, rights: &rights, image: self.copy.node.image() }
            .check(&entry, reference.as_ref())?;
        let is_denied = is_denial(entry.code) || entry.children.iter().any(|child| is_denial(child.code));
        *(if is_denied { &mut self.counts.denied } else { &mut self.counts.allowed }) += 1;
        self.sessions.entry(sender).or_default().on_response(attempt, &response);
        self.remember(attempt, &request, &response);
        Ok(())
    }

    fn forbidden_part(&self, attempt: &Attempt, sender: Sender) -> String {
        let rights = self.rights(sender);
        if attempt.denial(&rights).is_some() {
            return "the request".to_owned();
        }
        let forbidden = attempt.items.iter().filter(|item| !attempt.allows(&rights, item));
        forbidden.map(|item| format!("{} {}", item.kind, item.name)).collect::<Vec<_>>().join(" or ")
    }

    /// What a super user gets for a request that lists resources.
    fn reference(&mut self, attempt: &Attempt, request: &Request) -> Option<Entry> {
        let Attempt { rule, api, version, listener, .. } = attempt;
        let is_page = *api == ApiKey::DescribeTopicPartitions && attempt.variant;
        let lists = rule.items.is_some() && (attempt.items.is_empty() || rule.nested.is_some());
        if !lists || !rule.is_read_only || is_page {
            return None;
        }
        Some(read(attempt, &self.send_as_operator(request, *version, *listener)?))
    }

    /// Keeps what later requests need.
    fn remember(&mut self, attempt: &Attempt, request: &Request, response: &Response) {
        let producer = match response {
            Response::InitProducerId(it) if attempt.variant => (it.producer_id, it.producer_epoch),
            Response::EndTxn(it) => (it.producer_id, it.producer_epoch),
            Response::CreateDelegationToken(it) if it.error_code.is_none() => {
                let owner = Str::from(format!("{}:{}", it.principal_type, it.principal_name));
                self.resources.token = Some(Token { id: it.token_id.clone(), owner, hmac: it.hmac.clone() });
                return;
            }
            Response::CreateAcls(_) | Response::DeleteAcls(_) if is_acknowledged(response) => {
                return self.state.apply(request);
            }
            _ => return,
        };
        if producer.0 >= 0 {
            self.resources.producers.insert(attempt.transactional_id.clone(), producer);
        }
    }
}

fn writes(effects: &Effects) -> impl Iterator<Item = &Effect> {
    effects.iter().filter(|effect| matches!(effect, Effect::Disk(_)))
}
