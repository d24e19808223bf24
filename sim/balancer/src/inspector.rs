//! A second user, who sends generated dry runs and queries to the balancers. Each response must agree with its request.

use std::collections::BTreeSet;

use klamm_common::types::BrokerId;
use klamm_service::http::{HeaderValue, Method};
use klamm_service::{Cx, Event, RequestHead, ResponseHead};
use klamm_sim_host::CheckCode;
use klamm_sim_host::conversation::{Conversation, head};
use serde_json::Value;

use crate::driver::TASK_HEADER;
use crate::{BALANCERS, TOPIC};

pub(crate) const PROPOSAL: CheckCode =
    CheckCode::new("PROPOSAL", "a response of the balancer contradicts its request or the cluster");
/// The event for a response, with the fields `request` and, if it is wrong, `difference`.
pub(crate) const INSPECTED: &str = "has inspected a response";

/// Each is completed with a broker's id.
static REQUESTS: [(Method, &str, Check); 15] = [
    (Method::POST, "add_broker?brokerid={}", fills),
    (Method::POST, "rebalance?destination_broker_ids={}", only_fills),
    (Method::POST, "remove_broker?brokerid={}", drains),
    (Method::POST, "demote_broker?brokerid={}", demotes),
    (Method::POST, "remove_disks?brokerid_and_logdirs={}-/disk0", copies_nothing),
    (Method::POST, "topic_configuration?topic=orders&replication_factor=1", keeps_one_replica),
    (Method::POST, "fix_offline_replicas?reason=test", keeps_factors),
    (Method::GET, "proposals?reason=test", keeps_factors),
    (Method::GET, "load?reason=test", lists_brokers),
    (Method::GET, "partition_load?topic=orders", lists_partitions),
    (Method::GET, "kafka_cluster_state?topic=orders", counts_replicas),
    (Method::GET, "user_tasks?endpoints=add_broker&entries=2", selects_tasks),
    (Method::POST, "pause_sampling?reason=test", |response| response.says("paused")),
    (Method::POST, "resume_sampling?reason=test", |response| response.says("resumed")),
    (Method::POST, "admin?disable_self_healing_for=broker_failure", |response| response.says("changed")),
];

/// The error says what is wrong.
type Check = fn(&Response<'_>) -> Result<(), String>;

#[derive(Clone, Debug)]
pub(crate) struct Inspector {
    brokers: Vec<BrokerId>,
    partitions: usize,
    /// The index of the request, its broker, and its balancer.
    current: (usize, BrokerId, u64),
    /// The user task of a request that was answered with 202.
    task: Option<HeaderValue>,
}

impl Inspector {
    pub(crate) fn new(brokers: Vec<BrokerId>, partitions: usize) -> Self {
        Self { brokers, partitions, current: (0, 0, 0), task: None }
    }

    fn path(&self) -> String {
        REQUESTS[self.current.0].1.replace("{}", &self.current.1.to_string())
    }
}

impl Conversation for Inspector {
    fn request(&mut self, cx: &mut Cx<'_, ()>) -> Option<(RequestHead, String)> {
        if self.task.is_none() {
            let [index, broker] =
                [REQUESTS.len(), self.brokers.len()].map(|count| cx.rng.below(count as u64) as usize);
            self.current = (index, self.brokers[broker], cx.rng.below(BALANCERS.into()));
        }

        let (index, _, balancer) = self.current;
        let path = format!("/kafkacruisecontrol/{}&json=true&verbose=true", self.path());
        let mut head = head(REQUESTS[index].0.clone(), &format!("balancer-{balancer}"), &path);
        head.headers.extend(self.task.take().map(|task| (TASK_HEADER, task)));
        Some((head, String::new()))
    }

    fn on_response(&mut self, cx: &mut Cx<'_, ()>, response: Option<(&ResponseHead, &str)>) {
        let Some((head, text)) = response else { return };
        let response = Response {
            body: serde_json::from_str(text).unwrap_or_default(),
            broker: self.current.1.into(),
            inspector: self,
        };
        let result = match head.status.as_u16() {
            200 => is_dry_run(&response).and_then(|()| REQUESTS[self.current.0].2(&response)),
            202 => return self.task = head.headers.get(TASK_HEADER).cloned(),
            // As in Cruise Control, an impossible request gets 500.
            429 | 500 | 503 => return,
            status => Err(format!("the status is {status}: {text}")),
        };

        let event = Event::debug(INSPECTED).with("request", self.path());
        cx.observe(
            result.err().into_iter().fold(event, |event, difference| event.with("difference", difference)),
        );
    }
}

struct Response<'a> {
    body: Value,
    /// The one that the request names.
    broker: i64,
    inspector: &'a Inspector,
}

/// A proposal for one partition.
struct Move<'a> {
    topic: &'a str,
    old: Vec<i64>,
    new: Vec<i64>,
}

impl Response<'_> {
    fn says(&self, word: &str) -> Result<(), String> {
        require(
            self.body["message"].as_str().is_some_and(|text| text.contains(word)),
            "has another message",
            &self.body,
        )
    }

    fn all_moves(&self, otherwise: &str, holds: impl Fn(&Move<'_>) -> bool) -> Result<(), String> {
        items(&self.body["proposals"]).iter().try_for_each(|proposal| {
            let topic = proposal["topicPartition"]["topic"].as_str().unwrap_or_default();
            require(
                holds(&Move {
                    topic,
                    old: numbers(&proposal["oldReplicas"]),
                    new: numbers(&proposal["newReplicas"]),
                }),
                otherwise,
                proposal,
            )
        })
    }

    fn are_distinct_brokers(&self, ids: &[i64]) -> bool {
        self.inspector.brokers.iter().filter(|broker| ids.contains(&i64::from(**broker))).count() == ids.len()
    }
}

fn require(holds: bool, otherwise: &str, subject: &Value) -> Result<(), String> {
    if holds { Ok(()) } else { Err(format!("{subject} {otherwise}")) }
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn numbers(value: &Value) -> Vec<i64> {
    items(value).iter().filter_map(Value::as_i64).collect()
}

fn is_dry_run(response: &Response<'_>) -> Result<(), String> {
    require(response.body["executionStarted"] != true, "is executed", &response.body["summary"])?;
    response.all_moves("has no distinct brokers", |change| {
        !change.new.is_empty() && response.are_distinct_brokers(&change.new)
    })
}

/// The balancer's own topic follows the number of brokers.
fn keeps_factors(response: &Response<'_>) -> Result<(), String> {
    response.all_moves("changes a replication factor", |change| {
        change.new.len() == change.old.len() || change.topic == "__klamm_balancer"
    })
}

fn only_fills(response: &Response<'_>) -> Result<(), String> {
    keeps_factors(response)?;
    response.all_moves("copies to another broker", |change| {
        change.new.iter().all(|id| *id == response.broker || change.old.contains(id))
    })
}

/// A hard goal or a replication factor may need another broker.
fn fills(response: &Response<'_>) -> Result<(), String> {
    let is_required = |proposal: &Value| {
        proposal["reason"].as_str().is_some_and(|reason| reason.contains("rack") || reason.contains("factor"))
    };
    let mut body = response.body.clone();
    body["proposals"] =
        items(&body["proposals"]).iter().filter(|proposal| !is_required(proposal)).cloned().collect();
    only_fills(&Response { body, ..*response })
}

fn drains(response: &Response<'_>) -> Result<(), String> {
    keeps_factors(response)?;
    let mut loads = items(&response.body["loadAfterOptimization"]["brokers"])
        .iter()
        .filter(|load| load["Broker"] == response.broker);
    loads.try_for_each(|load| require(load["Replicas"] == 0, "is not empty", load))?;
    response.all_moves("keeps the drained broker", |change| !change.new.contains(&response.broker))
}

fn copies_nothing(response: &Response<'_>) -> Result<(), String> {
    response.all_moves("changes the brokers", |change| {
        BTreeSet::from_iter(&change.new) == BTreeSet::from_iter(&change.old)
    })
}

fn demotes(response: &Response<'_>) -> Result<(), String> {
    copies_nothing(response)?;
    response.all_moves("prefers the demoted broker", |change| change.new[0] != response.broker)
}

fn keeps_one_replica(response: &Response<'_>) -> Result<(), String> {
    response.all_moves("is not what was ordered", |change| (change.topic, change.new.len()) == (TOPIC, 1))
}

fn lists_brokers(response: &Response<'_>) -> Result<(), String> {
    let loads = &response.body["brokers"];
    let ids: Vec<i64> = items(loads).iter().filter_map(|load| load["Broker"].as_i64()).collect();
    require(!ids.is_empty() && response.are_distinct_brokers(&ids), "are not the cluster's brokers", loads)?;
    items(loads).iter().try_for_each(|load| {
        require(load["Leaders"].as_u64() <= load["Replicas"].as_u64(), "leads too much", load)
    })
}

/// The topic may not exist yet.
fn lists_partitions(response: &Response<'_>) -> Result<(), String> {
    let records = &response.body["records"];
    let own: BTreeSet<_> = items(records)
        .iter()
        .filter(|record| record["topic"] == TOPIC)
        .map(|record| record["partition"].as_u64())
        .collect();
    require(
        [0, response.inspector.partitions].contains(&own.len()) && own.len() == items(records).len(),
        "are not the topic's partitions",
        records,
    )
}

fn counts_replicas(response: &Response<'_>) -> Result<(), String> {
    let partitions = ["offline", "urp", "other"]
        .into_iter()
        .flat_map(|list| items(&response.body["KafkaPartitionState"][list]));
    let hosted = partitions.filter(|partition| numbers(&partition["replicas"]).contains(&response.broker));
    let hosted: BTreeSet<_> = hosted.map(|partition| partition["partition"].as_u64()).collect();

    let counts = &response.body["KafkaBrokerState"]["ReplicaCountByBrokerId"];
    require(
        counts[response.broker.to_string()].as_u64().unwrap_or(0) == hosted.len() as u64,
        "differs from the listed partitions",
        counts,
    )
}

fn selects_tasks(response: &Response<'_>) -> Result<(), String> {
    let tasks = &response.body["userTasks"];
    let is_selected =
        |task: &Value| task["RequestURL"].as_str().is_some_and(|url| url.contains("/add_broker?"));
    require(items(tasks).len() <= 2 && items(tasks).iter().all(is_selected), "were not selected", tasks)
}
