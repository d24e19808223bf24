//! The service: watches start passes, which run while this instance holds the Lease.

use std::collections::BTreeSet;
use std::sync::Arc;

use klamm_service::http::StatusCode;
use klamm_service::{
    CallId, Collector, Cx, Event, Halt, HttpInput, Input, Metrics, Secret, Service, Timestamp, earliest,
};

use crate::apply::{KIND_LABEL, MANAGED_BY};
use crate::call::Call;
use crate::config::{Config, Flaw};
use crate::kubernetes::api::{Api, HttpResponse};
use crate::kubernetes::lease::Election;
use crate::kubernetes::watch::{Change, Watch};
use crate::kubernetes::{CLUSTER_LABEL, Key, Kind, Object};
use crate::runner::Runner;

/// How often the token is read. The kubelet replaces it long before it expires.
const TOKEN_MS: i64 = 60_000;
const LEASE_BYTES_MAX: usize = 1 << 20;

/// The operator. It needs one task, and no cluster of its host.
#[derive(Clone, Debug)]
pub struct Operator {
    config: Arc<Config>,
    api: Api,
    has_token: bool,
    token: TokenRead,
    watches: Vec<Watch>,
    election: Option<Election>,
    lease_responses: Collector,
    runner: Runner,
    is_active: bool,
    is_stopping: bool,
}

#[derive(Clone, Copy, Debug)]
enum TokenRead {
    Due(Timestamp),
    Running(CallId),
}

impl Operator {
    /// An operator that begins its work with its first input.
    pub fn new(cx: &mut Cx<'_, Call>, config: Config) -> Self {
        let config = Arc::new(config);
        let all = [String::new()];
        let namespaces = if config.namespaces.is_empty() { &all[..] } else { &config.namespaces };
        let own = format!("{}={}", MANAGED_BY.0, MANAGED_BY.1);
        let kinds = Kind::RESOURCES.map(|kind| (kind, ""));
        let kinds = kinds.into_iter().chain([(Kind::Pod, own.as_str()), (Kind::Deployment, &own)]);
        let timing = config.timing;
        let watches = kinds.flat_map(|(kind, selector)| {
            namespaces.iter().map(move |it| Watch::new(kind, it, selector, timing))
        });
        Self {
            api: Api { server: config.server.clone(), token: String::new() },
            has_token: false,
            token: TokenRead::Due(Timestamp(0)),
            watches: watches.collect(),
            election: Election::new(cx, &config),
            lease_responses: Collector::new(LEASE_BYTES_MAX),
            runner: Runner::new(config.clone()),
            is_active: false,
            is_stopping: false,
            config,
        }
    }

    /// Handles an input that is not for a pass, or returns it.
    fn intercept(&mut self, cx: &mut Cx<'_, Call>, input: Input<Secret>) -> Option<Input<Secret>> {
        match input {
            Input::Stop => self.stop(cx),
            Input::Reply(id, result) if matches!(self.token, TokenRead::Running(own) if own == id) => {
                let wait_ms = if result.is_ok() { TOKEN_MS } else { self.config.timing.poll_ms.into() };
                self.token = TokenRead::Due(cx.now.monotonic.after_ms(wait_ms));
                match result {
                    Ok(token) => {
                        (self.api.token, self.has_token) = (String::from_utf8_lossy(&token).into(), true)
                    }
                    Err(error) => {
                        cx.observe(Event::warn("cannot read the token").with("reason", error.to_string()))
                    }
                }
            }
            Input::Http(id, HttpInput::Request(_)) => {
                cx.respond_text(
                    id,
                    StatusCode::NOT_FOUND,
                    "the operator serves /healthz, /readyz and /metrics\n",
                );
            }
            Input::Http(id, part) if self.election.as_ref().is_some_and(|it| it.exchange() == Some(id)) => {
                let response = HttpResponse::of(self.lease_responses.collect(cx, id, part)?);
                match self.is_stopping {
                    true => cx.halt(Halt::Done),
                    false => self.election.as_mut()?.on_response(cx, &self.api, response),
                }
            }
            Input::Http(id, part) => {
                let Some(watch) = self.watches.iter_mut().find(|watch| watch.owns(id)) else {
                    return Some(Input::Http(id, part));
                };
                let (changes, kind, namespace) =
                    (watch.on_http(cx, &self.api, part), watch.kind, watch.namespace.clone());
                changes
                    .into_iter()
                    .for_each(|change| self.on_change(cx.now.monotonic, kind, &namespace, change));
            }
            other => return Some(other),
        }
        None
    }

    fn on_change(&mut self, now: Timestamp, kind: Kind, namespace: &str, change: Change) {
        match change {
            Change::Changed(object) => self.on_object(now, &object),
            Change::Deleted(object) if Kind::RESOURCES.contains(&kind) => self.on_missing(now, object.key()),
            Change::Deleted(object) => self.on_object(now, &object),
            Change::Listed(_) if self.config.has(Flaw::EventsOnly) && self.runner.passes > 0 => {}
            Change::Listed(objects) => {
                let listed: BTreeSet<&Key> = objects.iter().map(Object::key).collect();
                let known = self.runner.view.of_kind(kind, namespace).map(|(key, _)| key);
                let missing: Vec<Key> = known.filter(|key| !listed.contains(key)).cloned().collect();
                missing.iter().for_each(|key| self.on_missing(now, key));
                objects.iter().for_each(|object| self.on_object(now, object));
            }
        }
    }

    fn on_object(&mut self, now: Timestamp, object: &Object) {
        let key = object.key();
        if !Kind::RESOURCES.contains(&key.kind) {
            let owner =
                if object.label(KIND_LABEL) == "KafkaConnect" { Kind::KafkaConnect } else { Kind::Kafka };
            self.schedule_known(now, &owner.named(&key.namespace, object.label(CLUSTER_LABEL)));
        } else if self.runner.view.insert(object) {
            self.schedule_with_related(now, key);
        }
    }

    /// The pass reads the resource, and so finds out whether it is really gone.
    fn on_missing(&mut self, now: Timestamp, key: &Key) {
        self.schedule_with_related(now, key);
        if let Some(summary) = self.runner.view.remove(key)
            && key.kind == Kind::KafkaTopic
            && self.config.has(Flaw::MissingMeansDeleted)
        {
            self.runner.missing_topics.insert(key.clone(), summary.cluster);
        }
    }

    /// A Kafka and its pools depend on each other.
    fn schedule_with_related(&mut self, now: Timestamp, key: &Key) {
        self.runner.schedule(key, now);
        let view = &self.runner.view;
        let related: Vec<Key> = match (key.kind, view.get(key)) {
            (Kind::KafkaNodePool, Some(pool)) => vec![Kind::Kafka.named(&key.namespace, &pool.cluster)],
            (Kind::Kafka, _) => {
                let pools = view.of_kind(Kind::KafkaNodePool, &key.namespace);
                pools.filter(|(_, pool)| pool.cluster == key.name).map(|(key, _)| key.clone()).collect()
            }
            _ => Vec::new(),
        };
        related.iter().for_each(|key| self.schedule_known(now, key));
    }

    fn schedule_known(&mut self, now: Timestamp, key: &Key) {
        if self.runner.view.get(key).is_some() {
            // A Pod that starts causes several events in a row.
            self.runner.schedule(key, now.after_ms(i64::from(self.config.timing.poll_ms) / 5));
        }
    }

    fn stop(&mut self, cx: &mut Cx<'_, Call>) {
        self.is_stopping = true;
        self.set_active(cx, false);
        self.abort_lease_request(cx);
        if !self.election.as_mut().is_some_and(|election| election.release(cx, &self.api)) {
            cx.halt(Halt::Done);
        }
    }

    fn abort_lease_request(&mut self, cx: &mut Cx<'_, Call>) {
        if let Some(id) = self.election.as_ref().and_then(Election::exchange) {
            self.lease_responses.abort(cx, id);
        }
    }

    fn set_active(&mut self, cx: &mut Cx<'_, Call>, is_active: bool) {
        if std::mem::replace(&mut self.is_active, is_active) != is_active {
            cx.observe(Event::info(if is_active {
                "the operator is active"
            } else {
                "the operator is not active"
            }));
            self.runner.suspend(cx);
        }
    }

    fn poll(&mut self, cx: &mut Cx<'_, Call>) {
        let now = cx.now.monotonic;
        let is_lease_due = self.election.as_ref().is_some_and(|election| election.deadline() <= now);
        if self.is_stopping {
            if is_lease_due {
                cx.halt(Halt::Done);
            }
            return;
        }
        if matches!(self.token, TokenRead::Due(at) if at <= now) {
            self.token = TokenRead::Running(cx.call(Call::Token));
        }
        if !self.has_token {
            return;
        }
        self.watches.iter_mut().for_each(|watch| watch.maybe_list(cx, &self.api));
        if is_lease_due {
            self.abort_lease_request(cx);
            self.election.iter_mut().for_each(|election| election.poll(cx, &self.api));
        }
    }
}

impl Service for Operator {
    type Call = Call;
    type Reply = Secret;

    fn handle(&mut self, cx: &mut Cx<'_, Call>, input: Input<Secret>) {
        let input = self.intercept(cx, input);
        self.poll(cx);
        let leads = self.election.as_ref().is_none_or(|election| election.leads(cx.now.monotonic));
        self.set_active(cx, leads && !self.is_stopping);
        if self.is_active {
            self.runner.handle(cx, &self.api, input.unwrap_or(Input::Wake));
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        let lease = self.election.as_ref().map(Election::deadline);
        let token = match self.token {
            TokenRead::Due(at) => Some(at),
            TokenRead::Running(_) => None,
        };
        match (self.is_stopping, self.has_token) {
            (true, _) => lease,
            (false, false) => token,
            (false, true) => {
                let watches = self.watches.iter().map(Watch::deadline).min();
                earliest([lease, token, watches, self.runner.deadline().filter(|_| self.is_active)])
            }
        }
    }

    fn is_ready(&self) -> bool {
        self.watches.iter().all(|watch| watch.has_listed)
    }

    fn metrics(&self, into: &mut Metrics) {
        let is_active = f64::from(u8::from(self.is_active));
        into.gauge("klamm_operator_active", "1 if this instance reconciles resources.", &[], is_active);
        into.counter(
            "klamm_operator_reconciliations_total",
            "Finished reconciliations.",
            &[],
            self.runner.passes,
        );
        for kind in Kind::RESOURCES {
            let name = kind.to_string();
            let labels = [("kind", name.as_str())];
            let known = self.runner.view.of_kind(kind, "").count();
            into.gauge(
                "klamm_operator_resources",
                "Resources that the operator watches.",
                &labels,
                known as f64,
            );
            let failing = self.runner.failures.keys().filter(|key| key.kind == kind).count();
            let help = "Resources whose last reconciliation has failed.";
            into.gauge("klamm_operator_failing_resources", help, &labels, failing as f64);
        }
    }
}
