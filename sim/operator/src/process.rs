//! The operator as a simulated process: the simulator's addresses in place of DNS names, and crashes after writes.

use std::collections::BTreeSet;

use klamm_client::ClientEffect;
use klamm_operator::{Call, Config, Flaw, Operator};
use klamm_service::http::Method;
use klamm_service::{
    CallError, ClusterProperties, Cx, DEFAULT_CLUSTER, Effect, ExchangeId, HttpEffect, HttpInput, Input,
    Metrics, Secret, Service, Timestamp,
};
use klamm_sim_host::{Model, Origin, Time, url};
use klamm_wire::messages::Request;

use crate::store::NAMESPACE;

pub(crate) const LEASE_MS: u32 = 2_000;
/// The average number of writes after which a process crashes.
const WRITES_PER_CRASH: u64 = 30;

pub(crate) fn balancer_config() -> klamm_balancer::Config {
    let mut config = klamm_balancer::Config::default();
    (config.timeout_ms, config.lease_ms, config.progress_interval_ms) = (2_000, 2_000, 300);
    (config.stall_timeout_ms, config.block_time_ms) = (5_000, 1_000);
    config
}

/// Keys, certificates and passwords, each a text of its own.
#[derive(Debug, Default)]
pub(crate) struct Credentials(u64);

impl Model for Credentials {
    type Call = Call;
    type Reply = Secret;

    fn execute(&mut self, _: &Origin, call: Call) -> Result<Secret, CallError> {
        self.0 += 1;
        // Brokers check the length of a salted password.
        let width = if matches!(call, Call::SaltPassword { .. }) { 64 } else { 8 };
        Ok(format!("{:0width$}", self.0).as_str().into())
    }

    fn is_local(_: &Call) -> bool {
        true
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Hosted {
    operator: Operator,
    /// The writes whose response the operator does not live to see.
    fatal: BTreeSet<ExchangeId>,
    calm_at: Time,
}

impl Hosted {
    pub(crate) fn new(cx: &mut Cx<'_, Call>, name: &str, flaw: Option<Flaw>, calm_at: Time) -> Self {
        let mut config = Config::new(url("api"), "klamm:1");
        config.namespaces = vec![NAMESPACE.into()];
        (config.lease, config.identity, config.flaw) =
            (Some((NAMESPACE.into(), "operator".into())), name.into(), flaw);
        let timing = &mut config.timing;
        (timing.poll_ms, timing.resync_ms, timing.watch_ms) = (500, 8_000, 4_000);
        (timing.request_ms, timing.lease_ms, timing.check_ms) = (2_000, LEASE_MS, 4_000);
        Self { operator: Operator::new(cx, config), fatal: BTreeSet::new(), calm_at }
    }
}

/// Replaces the names of Services and Pods.
fn translate(effect: &mut Effect<Call>) {
    match effect {
        Effect::DefineCluster(_, properties) => **properties = ClusterProperties::based_on(DEFAULT_CLUSTER),
        Effect::Http(_, HttpEffect::Request(head, _))
            if head.uri.path().starts_with("/kafkacruisecontrol") =>
        {
            **head = head.forward_to(&url("balancer")).expect("the URL is valid");
        }
        Effect::Kafka(_, ClientEffect::Send(_, request)) => {
            if let Request::AddRaftVoter(voter) = &mut request.body {
                let host = format!("n{}", voter.voter_id - 1);
                for listener in &mut voter.listeners {
                    (listener.name, listener.host, listener.port) =
                        ("CONTROLLER".into(), host.as_str().into(), 9093);
                }
            }
        }
        _ => {}
    }
}

impl Service for Hosted {
    type Call = Call;
    type Reply = Secret;

    fn handle(&mut self, cx: &mut Cx<'_, Call>, input: Input<Secret>) {
        if matches!(&input, Input::Http(id, HttpInput::Response(_)) if self.fatal.contains(id)) {
            return cx.fail("crashes after a write");
        }
        self.operator.handle(cx, input);
        for effect in cx.effects.iter_mut() {
            translate(effect);
            if let Effect::Http(id, HttpEffect::Request(head, _)) = effect
                && head.method != Method::GET
                && !head.uri.path().contains("/leases")
                && cx.now.wall_ms < self.calm_at.wall_ms()
                && cx.rng.below(WRITES_PER_CRASH) == 0
            {
                self.fatal.insert(*id);
            }
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.operator.next_deadline()
    }

    fn is_ready(&self) -> bool {
        self.operator.is_ready()
    }

    fn metrics(&self, into: &mut Metrics) {
        self.operator.metrics(into);
    }
}
