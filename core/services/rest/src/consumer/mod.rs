//! Consumer instances: their creation, their end, and the way of a request to one of them.

mod instance;
mod operations;
mod owners;
mod poll;
mod search;

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use klamm_client::consumer::{ConsumerCommand, ConsumerEvent, ConsumerOutcome};
use klamm_client::partitioner::murmur2;
use klamm_service::http::StatusCode;
use klamm_service::{Caller, ClientId, Collector, Cx, Event, ExchangeId, Input, Metrics, Proof, Secret};
use klamm_wire::Str;
use serde_json::{Value, json};

use crate::admin::groups;
use crate::config::{Config, Flaw, KafkaIdentity};
use crate::error::{Code, Error, Step, Stop};
use crate::proxy::{Part, Proxy};
use crate::request::{Request, Response, Work, encode};
use crate::routes::Action;
use crate::session::refused;
use instance::{Instance, Settings, State};
pub(crate) use operations::Operation;
use owners::Owners;
pub(crate) use search::Search;

/// A forwarded response may exceed the limit of a poll by one record.
const RECORD_BYTES_MAX: usize = 256 << 20;

/// The group and the name of a consumer instance.
type Name = (Str, Str);

#[derive(Clone, Debug)]
pub(crate) struct Consumers {
    /// By the id of their Kafka client.
    instances: BTreeMap<ClientId, Instance>,
    /// Those that are not closing.
    names: BTreeMap<Name, ClientId>,
    /// Opened by the first request that needs it, so that a proxy without consumers needs no topic.
    owners: Option<Owners>,
    /// The incoming request of each request to another proxy.
    outgoing: BTreeMap<ExchangeId, ExchangeId>,
    collector: Collector,
    records_returned: u64,
    requests_forwarded: u64,
}

impl Consumers {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            instances: BTreeMap::new(),
            names: BTreeMap::new(),
            owners: None,
            outgoing: BTreeMap::new(),
            collector: Collector::new(config.poll_bytes_max.saturating_add(RECORD_BYTES_MAX)),
            records_returned: 0,
            requests_forwarded: 0,
        }
    }

    pub(crate) fn drive(&mut self, cx: &mut Cx<'_, ()>, part: Part, input: &mut Input<()>) {
        match part {
            Part::Instance(id) => {
                self.instances.get_mut(&id).into_iter().for_each(|it| it.consumer.drive(cx, input))
            }
            _ => self.owners.iter_mut().for_each(|owners| owners.drive(cx, input)),
        }
    }

    pub(crate) fn instance_ids(&self) -> Vec<ClientId> {
        self.instances.keys().copied().collect()
    }

    /// Whether every instance has left its group and released its name.
    pub(crate) fn are_closed(&self) -> bool {
        self.instances.is_empty() && self.owners.as_ref().is_none_or(Owners::is_flushed)
    }

    pub(crate) fn metrics(&self, into: &mut Metrics) {
        let help = "Consumer instances that this proxy owns";
        into.gauge("klamm_rest_consumer_instances", help, &[], self.names.len() as f64);
        into.counter(
            "klamm_rest_consumed_records_total",
            "Records that polls have returned",
            &[],
            self.records_returned,
        );
        let help = "Requests that were forwarded to the owner of a consumer instance";
        into.counter("klamm_rest_forwarded_requests_total", help, &[], self.requests_forwarded);
    }

    fn named(&self, name: &Name) -> Option<&Instance> {
        self.instances.get(self.names.get(name)?)
    }
}

impl Proxy {
    pub(crate) fn create_instance(&mut self, cx: &mut Cx<'_, ()>, request: &mut Request) -> Step<Response> {
        let id = match request.instance {
            Some(id) => id,
            None => self.open_instance(cx, request)?,
        };
        let instance = &self.consumers.instances[&id];
        let (name, claim) = (instance.name.clone(), instance.claim.clone());
        if instance.state != State::Claiming {
            return Err(Code::RETRIABLE
                .because("the consumer instance was closed during its creation")
                .into());
        }
        if self.config.owners_topic.is_some() && !self.config.has_flaw(Flaw::ClaimNotAwaited) {
            self.await_first_place(cx, request, &name, &claim)?;
        }
        self.instance(id).state = State::Active;
        cx.observe(event(Event::debug("consumer instance created"), &name, &claim));
        let (group, name) = name;
        let url = format!("{}/consumers/{}/instances/{}", request.base_url(), encode(&group), encode(&name));
        Ok(request.respond(&json!({"instance_id": name, "base_uri": url})))
    }

    fn open_instance(&mut self, cx: &mut Cx<'_, ()>, request: &mut Request) -> Step<ClientId> {
        let settings = Settings::parse(request)?;
        let group = request.parameter("group_name").clone();
        if self.config.identity != KafkaIdentity::Proxy {
            // Otherwise any user could take the names of another user's group.
            groups::check_access(request, &group)?;
        }
        let generated = || format!("rest-consumer-{}", cx.rng.uuid().to_base64()).into();
        let name = (group, settings.name.clone().unwrap_or_else(generated));
        if self.consumers.names.contains_key(&name) {
            return Err(exists(&name).into());
        }
        if self.consumers.instances.len() >= self.config.instances_max {
            let why =
                "the proxy has too many consumer instances (klamm.rest.max.consumer.instances); delete some";
            return Err(Code::OVERLOADED.because(why).into());
        }
        let mut instance = Instance::open(cx, request, name.clone(), settings)?;
        let id = instance.consumer.id();
        instance.requests.insert(request.id);
        request.instance = Some(id);
        if let Some(owners) = self.owners(cx) {
            owners.claim(cx, id, name.clone(), instance.claim.clone());
        }
        self.clients.insert(id, Part::Instance(id));
        self.consumers.names.insert(name, id);
        self.consumers.instances.insert(id, instance);
        Ok(id)
    }

    pub(crate) fn use_instance(
        &mut self,
        cx: &mut Cx<'_, ()>,
        request: &mut Request,
        operation: Operation,
    ) -> Step<Response> {
        if matches!(request.work, Work::Delegated) {
            return Err(Stop::Pending);
        }
        let name = (request.parameter("group_name").clone(), request.parameter("instance").clone());
        let (local, claim) = (self.consumers.named(&name), search::claim_of(&request.head));
        let local = local.filter(|instance| claim.is_none_or(|claim| *claim == *instance.claim));
        let is_forwarding = matches!(&request.work, Work::Search(search) if search.has_contact());
        let instance = match local {
            Some(instance) if instance.state == State::Active && !is_forwarding => instance,
            None if claim.is_some() => return Ok(search::gone(&name)),
            _ if claim.is_some() || self.config.owners_topic.is_none() => return Err(missing(&name).into()),
            _ => return self.forward(cx, request, &name),
        };
        if search::forwarded_creator(&request.head).unwrap_or_else(|| creator(&request.head.caller))
            != instance.creator
        {
            return Err(Code::AUTHORIZATION
                .because("another user has created this consumer instance")
                .into());
        }

        let id = instance.consumer.id();
        request.instance = Some(id);
        self.instance(id).attach(cx, request);
        let step = self.operate(cx, request, id, operation);
        if matches!(step, Err(Stop::Pending)) {
            request.work = Work::Delegated;
        }
        step
    }

    /// Commits if that is automatic, leaves the group, and releases the name.
    pub(crate) fn close_instance(&mut self, cx: &mut Cx<'_, ()>, id: ClientId) {
        let Some(instance) = self.consumers.instances.get_mut(&id).filter(|it| it.state != State::Closing)
        else {
            return;
        };
        instance.state = State::Closing;
        instance.consumer.command(cx, ConsumerCommand::Close.into());
        self.consumers.names.remove(&instance.name);
        cx.observe(event(Event::debug("consumer instance closed"), &instance.name, &instance.claim));
        if let Some(owners) = &mut self.consumers.owners {
            owners.release(cx, &instance.name, &instance.claim);
        }
        self.dirty.extend([Part::Instance(id), Part::Owners]);
    }

    /// Closes an instance without a commit, because its client may already use another one.
    fn abandon_instance(&mut self, cx: &mut Cx<'_, ()>, id: ClientId, reason: &str) {
        let Some(instance) = self.consumers.instances.get_mut(&id) else { return };
        instance.consumer.with(cx, |consumer, _, _| consumer.disable_auto_commit());
        cx.observe(
            event(Event::warn("consumer instance abandoned"), &instance.name, &instance.claim)
                .with("reason", reason),
        );
        self.close_instance(cx, id);
    }

    pub(crate) fn tend_instance(&mut self, cx: &mut Cx<'_, ()>, id: ClientId) {
        while let Some(event) = self.consumers.instances.get_mut(&id).and_then(|it| it.consumer.outcome()) {
            self.on_consumer_event(cx, id, event);
        }
        self.continue_poll(cx, id);
        let Some(instance) = self.consumers.instances.get_mut(&id) else { return };
        self.timers.set(Part::Instance(id), instance.next_deadline());
        if let Some(reason) = instance.consumer.take_refusal() {
            let error = refused(self.config.identity != KafkaIdentity::Proxy, &reason);
            // The next request may bring a new token. A password that has been changed never works again.
            if instance.token.is_none()
                && error.code == Code::AUTHENTICATION
                && instance.state != State::Closing
            {
                return self.abandon_instance(cx, id, &error.message);
            }
            self.instance(id).error = Some(error);
        } else if instance.expires_at().is_some_and(|at| at <= cx.now.monotonic) {
            cx.observe(event(Event::info("consumer instance expired"), &instance.name, &instance.claim));
            self.close_instance(cx, id);
        }
    }

    fn on_consumer_event(&mut self, cx: &mut Cx<'_, ()>, id: ClientId, event: ConsumerEvent) {
        match event {
            ConsumerEvent::Outcome(ConsumerOutcome::Polled(records)) => self.on_polled(cx, id, records),
            ConsumerEvent::Outcome(ConsumerOutcome::Error(error)) => self.instance(id).on_error(&error),
            ConsumerEvent::Outcome(ConsumerOutcome::Closed) => self.on_instance_closed(cx, id),
            ConsumerEvent::Committed(request, code) => {
                self.finish(cx, ExchangeId(request.0), operations::committed(code))
            }
            ConsumerEvent::CommittedOffsets(request, result) => {
                self.finish(cx, ExchangeId(request.0), operations::committed_offsets(result));
            }
            _ => {}
        }
    }

    fn on_instance_closed(&mut self, cx: &mut Cx<'_, ()>, id: ClientId) {
        let instance = self.consumers.instances.remove(&id).expect("it has just had an outcome");
        for request in instance.requests {
            let result = match self.requests.get(&request).map(|it| it.endpoint.action) {
                Some(Action::CreateConsumer) => {
                    Err(Code::RETRIABLE.because("the consumer instance was closed during its creation"))
                }
                _ if instance.deletion == Some(request) => Ok(Response::empty(StatusCode::NO_CONTENT)),
                _ => Err(missing(&instance.name)),
            };
            self.finish(cx, request, result);
        }
        self.timers.set(Part::Instance(id), None);
        self.clients.remove(&id);
        instance.consumer.close(cx);
    }

    pub(crate) fn forget_consumer_request(&mut self, cx: &mut Cx<'_, ()>, request: &Request) {
        if let Work::Search(search) = &request.work {
            self.consumers.end_search(cx, request.id, search);
        }
        let Some(id) = request.instance.filter(|id| self.consumers.instances.contains_key(id)) else {
            return;
        };
        let instance = self.instance(id);
        instance.detach(cx, request.id);
        if instance.state == State::Claiming {
            self.close_instance(cx, id);
        }
    }

    /// An instance that exists, to change it.
    fn instance(&mut self, id: ClientId) -> &mut Instance {
        self.dirty.insert(Part::Instance(id));
        self.consumers.instances.get_mut(&id).expect("the instance exists")
    }
}

/// The task that has the consumer instances of a group.
pub(crate) fn task_of(group: &str, tasks: usize) -> usize {
    murmur2(group.as_bytes()) as usize % tasks
}

/// Who a caller is, once the host or Kafka has accepted its credentials. It stays the same when a token is renewed.
fn creator(caller: &Caller) -> Secret {
    match (caller.principal.as_ref().map(|principal| &principal.name), &caller.proof) {
        (Some(name), _) | (None, Some(Proof::Password(name, _))) => Secret::from(&*json!([name]).to_string()),
        (None, Some(Proof::Token(token))) => issuer_and_subject(token).unwrap_or_else(|| token.clone()),
        _ => Secret::new(),
    }
}

fn issuer_and_subject(token: &Secret) -> Option<Secret> {
    let claims = URL_SAFE_NO_PAD.decode(token.text()?.split('.').nth(1)?).ok()?;
    let claims: Value = serde_json::from_slice(&claims).ok()?;
    Some(Secret::from(&*json!([claims.get("iss"), claims.get("sub")?.as_str()?]).to_string()))
}

fn event(event: Event, (group, name): &Name, claim: &Str) -> Event {
    // The beginning identifies a claim in logs. The whole of it is a secret among the proxies.
    event
        .with("group", group.clone())
        .with("instance", name.clone())
        .with("claim", claim.get(..8).unwrap_or(claim))
}

fn missing((group, name): &Name) -> Error {
    Code::NO_INSTANCE.because(format_args!("group {group} has no consumer instance {name}; create it again"))
}

fn exists((group, name): &Name) -> Error {
    Code::INSTANCE_EXISTS.because(format_args!("group {group} already has a consumer instance {name}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(proof: Proof) -> Secret {
        let mut caller = Caller::default();
        caller.proof = Some(proof);
        creator(&caller)
    }

    fn bearer(claims: &Value) -> Secret {
        with(Proof::Token(format!("e30.{}.", URL_SAFE_NO_PAD.encode(claims.to_string())).as_str().into()))
    }

    #[test]
    fn only_the_same_user_is_the_same_creator() {
        let alice = bearer(&json!({"iss": "a", "sub": "alice", "exp": 1}));
        assert_eq!(alice, bearer(&json!({"iss": "a", "sub": "alice", "exp": 2})));
        assert_ne!(alice, bearer(&json!({"iss": "b", "sub": "alice"})));
        assert_ne!(alice, with(Proof::Password(r#"a","alice"#.into(), "".into())));
        assert_ne!(bearer(&json!({"exp": 1})), bearer(&json!({"exp": 2})));
        // A token that is not a JWT cannot imitate the text for a user, which has characters that no token has.
        assert!(!klamm_common::security::sasl::is_bearer_token(alice.text().unwrap()));
    }
}
