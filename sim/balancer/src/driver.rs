//! An administrator: sets throttles of its own, gives the balancers their orders, and reads the settings in the end.

use std::time::Duration;

use klamm_client::admin::{
    Admin, AdminCall, AdminCommand, AdminOutcome, AdminReply, CallId, ConfigChange, ConfigResource,
    ConfigResourceType, ConfigSource, NewTopic,
};
use klamm_common::types::BrokerId;
use klamm_service::http::{HeaderName, HeaderValue, Method};
use klamm_service::{
    Body, Client, Collected, Collector, Cx, Event, Halt, Input, RequestHead, Service, Timestamp, earliest,
};
use klamm_sim_host::url;
use klamm_wire::ErrorCode;
use serde_json::Value;

use crate::{BALANCERS, TOPIC};

pub(crate) const STOP: &str = "stop_proposal_execution?force_stop=false";
/// The topic that is created after the last drain.
pub(crate) const LATE_TOPIC: &str = "late";
pub(crate) const TASK_HEADER: HeaderName = HeaderName::from_static("user-task-id");
const RETRY_MS: i64 = 250;
/// The time for a cordon to reach the controller with a heartbeat.
const HEARTBEAT_MS: i64 = 2_000;
/// How long the settings may take to become right after the last plan.
const SETTLE_MS: i64 = 12_000;

#[derive(Clone, Debug)]
pub(crate) struct Script {
    /// Each is repeated until it is accepted. They do not wait for each other's plans, except by being refused.
    pub(crate) requests: Vec<String>,
    pub(crate) brokers: Vec<BrokerId>,
    /// The last order drains this broker, or else balances. It is repeated until nothing is left to move.
    pub(crate) drained: Option<BrokerId>,
    /// The broker with a throttle of the administrator.
    pub(crate) throttled: BrokerId,
    /// Every order limits its concurrent moves to this.
    pub(crate) moves_max: usize,
    pub(crate) faults_end_ms: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Throttle(usize),
    SeeThrottles,
    Request(usize),
    Converge,
    AwaitIdle,
    CreateTopic,
    /// Until this time.
    Audit(Timestamp),
}

/// A dynamic setting: resource, key and value.
type Setting = (ConfigResource, String, String);

#[derive(Clone, Debug)]
pub(crate) struct Driver {
    script: Script,
    admin: Client<Admin>,
    collector: Collector,
    step: Step,
    /// `None` while a request is running.
    next_at: Option<Timestamp>,
    /// The balancer and the user task of a request that was answered with 202.
    task: Option<(u64, HeaderValue)>,
    balancer: u64,
    calls: u64,
    healed_at: Timestamp,
}

impl Driver {
    pub(crate) fn new(cx: &mut Cx<'_, ()>, script: Script) -> Self {
        Self {
            admin: Client::new(cx, |cluster, rng| Admin::new(cluster, 2_000, rng)),
            collector: Collector::new(1 << 20),
            step: Step::Throttle(0),
            next_at: Some(cx.now.monotonic),
            task: None,
            balancer: 0,
            calls: 0,
            healed_at: cx.now.monotonic.after_ms(script.faults_end_ms.cast_signed() + 500),
            script,
        }
    }

    fn own_throttles(&self) -> [Setting; 2] {
        [
            (topic(), "leader.replication.throttled.replicas".into(), "0:99".into()),
            (broker(self.script.throttled), "leader.replication.throttled.rate".into(), "7777777".into()),
        ]
    }

    fn begin(&mut self, cx: &mut Cx<'_, ()>) {
        let call = match self.step {
            Step::Request(index) => {
                return self.request(cx, Method::POST, &self.script.requests[index].clone());
            }
            Step::Converge => {
                let path = self.script.drained.map(|id| format!("remove_broker?brokerid={id}"));
                return self.request(cx, Method::POST, path.as_deref().unwrap_or("rebalance?verbose=false"));
            }
            Step::AwaitIdle => return self.request(cx, Method::GET, "state?substates=executor"),
            Step::Throttle(index) => {
                let (resource, key, value) = self.own_throttles()[index].clone();
                AdminCall::AlterConfigs(resource, vec![ConfigChange::Set(key.into(), value.into())], false)
            }
            Step::SeeThrottles => AdminCall::DescribeConfigs(vec![topic(), broker(self.script.throttled)]),
            Step::Audit(_) => AdminCall::DescribeConfigs(
                self.script.brokers.iter().copied().map(broker).chain([topic()]).collect(),
            ),
            Step::CreateTopic => {
                cx.observe(Event::debug("creates a topic"));
                let partitions = self.script.brokers.len() as i32;
                let late = NewTopic {
                    name: LATE_TOPIC.into(),
                    partitions,
                    replication_factor: 1,
                    ..NewTopic::default()
                };
                AdminCall::CreateTopics(vec![late], false)
            }
        };
        self.calls += 1;
        self.admin.command(cx, AdminCommand::Call(CallId(self.calls), call));
    }

    fn request(&mut self, cx: &mut Cx<'_, ()>, method: Method, path: &str) {
        let task = self.task.take();
        self.balancer =
            task.as_ref().map_or_else(|| cx.rng.below(BALANCERS.into()), |(balancer, _)| *balancer);
        let executes = if method == Method::POST && path != STOP {
            format!("&dryrun=false&max_partition_movements_in_cluster={}", self.script.moves_max)
        } else {
            String::new()
        };
        let target = format!(
            "{}/kafkacruisecontrol/{path}&json=true{executes}",
            url(&format!("balancer-{}", self.balancer))
        );
        let mut head = RequestHead::new(method, target.parse().expect("a URL"));
        head.timeout = Duration::from_millis(2_500);
        head.headers.extend(task.map(|(_, id)| (TASK_HEADER, id)));
        cx.request(head, Body::Full(Default::default()));
    }

    fn go(&mut self, cx: &Cx<'_, ()>, step: Step, wait_ms: i64) {
        (self.step, self.next_at) = (step, Some(cx.now.monotonic.after_ms(wait_ms)));
    }

    fn on_response(&mut self, cx: &mut Cx<'_, ()>, collected: Collected) {
        self.go(cx, self.step, RETRY_MS);
        let Collected::Response(head, bytes) = collected else { return };
        let body: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        cx.observe(
            Event::debug("response")
                .with("step", format!("{:?}", self.step))
                .with("error", body["errorMessage"].to_string()),
        );
        match (head.status.as_u16(), self.step) {
            (202, _) => self.task = head.headers.get(TASK_HEADER).map(|id| (self.balancer, id.clone())),
            (200, Step::Request(index)) if index + 1 < self.script.requests.len() => {
                let wait_ms = cx.rng.below(600).cast_signed();
                self.go(cx, Step::Request(index + 1), wait_ms);
            }
            (200, Step::Request(_)) => self.go(cx, Step::Converge, 0),
            (200, Step::Converge) if self.healed_at <= cx.now.monotonic && is_final(&body) => {
                self.go(cx, Step::AwaitIdle, 0)
            }
            (200, Step::Converge) if body["executionStarted"] == false => {
                self.go(cx, Step::Converge, 4 * RETRY_MS)
            }
            (200, Step::AwaitIdle) if body["ExecutorState"]["state"] == "NO_TASK_IN_PROGRESS" => {
                self.go(cx, Step::CreateTopic, HEARTBEAT_MS);
            }
            (200 | 429 | 500 | 503, _) => {}
            (status, _) => panic!("status {status}: {}", String::from_utf8_lossy(&bytes)),
        }
    }

    fn on_reply(&mut self, cx: &mut Cx<'_, ()>, reply: Option<AdminReply>) {
        self.go(cx, self.step, RETRY_MS);
        match (self.step, reply) {
            (Step::Throttle(index), Some(AdminReply::Done(results)))
                if results.values().all(Result::is_ok) =>
            {
                self.go(cx, if index == 0 { Step::Throttle(1) } else { Step::SeeThrottles }, 0);
            }
            (Step::SeeThrottles, Some(reply))
                if throttles(&reply).is_some_and(|found| found == self.own_throttles()) =>
            {
                self.go(cx, Step::Request(0), 0);
            }
            (Step::CreateTopic, Some(AdminReply::TopicsCreated(results)))
                if results
                    .values()
                    .flat_map(|it| it.as_ref().err())
                    .all(|it| it.code == ErrorCode::TOPIC_ALREADY_EXISTS) =>
            {
                self.go(cx, Step::Audit(cx.now.monotonic.after_ms(SETTLE_MS)), 0);
            }
            (Step::Audit(until), Some(reply)) => {
                if let Some(found) = throttles(&reply)
                    .filter(|found| *found == self.own_throttles() || until <= cx.now.monotonic)
                {
                    self.report(cx, &found);
                }
            }
            _ => {}
        }
    }

    fn report(&mut self, cx: &mut Cx<'_, ()>, found: &[Setting]) {
        let own = self.own_throttles();
        let left = found.iter().filter(|it| !own.contains(it)).map(|it| ("a throttle is left", it));
        let missing = own.iter().filter(|it| !found.contains(it)).map(|it| ("a throttle is missing", it));
        for (name, (resource, key, value)) in missing.chain(left) {
            cx.observe(
                Event::info(name)
                    .with("resource", resource.name.clone())
                    .with("setting", format!("{key}={value}")),
            );
        }
        cx.halt(Halt::Done);
    }
}

/// Whether a plan was made with all brokers, and has nothing to copy.
fn is_final(body: &Value) -> bool {
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let is_complete = |broker: &Value| broker["DiskState"].as_object().is_some_and(|disks| !disks.is_empty());
    body["summary"]["numReplicaMovements"] == 0
        && body["loadAfterOptimization"].is_object()
        && list(&body["loadAfterOptimization"]["brokers"]).iter().all(is_complete)
}

/// Each rate, and each entry of a list. `None` if a resource could not be described.
fn throttles(reply: &AdminReply) -> Option<Vec<Setting>> {
    let AdminReply::Configs(configs) = reply else { return None };
    let mut found = Vec::new();
    for (resource, entries) in configs {
        let own = entries
            .as_ref()
            .ok()?
            .iter()
            .filter(|it| matches!(it.source, ConfigSource::DynamicBroker | ConfigSource::DynamicTopic));
        for entry in own.filter(|it| it.name.contains(".throttled.") || it.name.starts_with("replica.alter."))
        {
            let values =
                entry.value.as_deref().unwrap_or_default().split(',').filter(|value| !value.is_empty());
            found.extend(values.map(|value| (resource.clone(), entry.name.to_string(), value.to_owned())));
        }
    }
    Some(found)
}

fn topic() -> ConfigResource {
    ConfigResource { kind: ConfigResourceType::Topic, name: TOPIC.into() }
}

fn broker(id: BrokerId) -> ConfigResource {
    ConfigResource { kind: ConfigResourceType::Broker, name: id.to_string().into() }
}

impl Service for Driver {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        self.admin.drive(cx, &mut input);
        if let Input::Http(id, part) = input
            && let Some(collected) = self.collector.collect(cx, id, part)
        {
            self.on_response(cx, collected);
        }
        if self.next_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            self.begin(cx);
        }
        while let Some(AdminOutcome::Done(_, reply)) = self.admin.outcome() {
            self.on_reply(cx, reply.ok());
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.admin.next_deadline(), self.next_at])
    }
}
