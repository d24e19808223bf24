//! Generated requests to the REST proxy take topics, settings, ACLs and consumer instances through their lives.

mod cluster;
mod consumer;
mod setting;
mod topic;

use std::collections::BTreeMap;

use klamm_core::config::Config;
use klamm_rest::Flaw;
use klamm_service::http::Method;
use klamm_service::{DEFAULT_CLUSTER, Event, HttpEffect};
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::routes::Routes;
use klamm_sim_host::{
    Bug, CheckCode, Checker, Cluster, Draw, Observation, Origin, Process, Source, Stage, Topic, Workload,
    host,
};
use klamm_wire::messages::{Request, Response};
use klamm_wire::{ApiKey, ErrorCode, Uuid};

use crate::lifecycle::{Judge, RESPONSE};
use crate::rest::{create_proxy, draw_config};
use crate::support::{ERROR, event, open_authorizer};

const BUGS: [Bug; 2] = [
    Bug::new("validation-applied", "a change of settings with validate_only is applied"),
    Bug::new("setting-for-all-topics", "a topic's setting is reset for every topic"),
];
const FLAWS: [Flaw; 2] = [Flaw::ValidationApplied, Flaw::SettingForAllTopics];

/// The requests whose repetition or delay can change an object.
const WRITES: [ApiKey; 7] = [
    ApiKey::CreateTopics,
    ApiKey::CreatePartitions,
    ApiKey::DeleteTopics,
    ApiKey::IncrementalAlterConfigs,
    ApiKey::CreateAcls,
    ApiKey::DeleteAcls,
    ApiKey::OffsetCommit,
];
/// After these errors, the controller may still commit the change.
const UNKNOWN_OUTCOMES: [ErrorCode; 2] = [ErrorCode::REQUEST_TIMED_OUT, ErrorCode::NOT_CONTROLLER];
/// What a change of a topic gets if a forwarding broker has executed it twice.
const REPEATED: [ErrorCode; 3] =
    [ErrorCode::TOPIC_ALREADY_EXISTS, ErrorCode::INVALID_PARTITIONS, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION];

pub(crate) struct Resources;

impl Workload for Resources {
    fn name(&self) -> &str {
        "resources"
    }

    fn description(&self) -> &str {
        "generated requests to REST proxies for topics, settings, ACLs and consumers, whose responses are compared with a model"
    }

    fn checks(&self) -> &[CheckCode] {
        &[RESPONSE, ERROR]
    }

    fn bugs(&self) -> &[Bug] {
        &BUGS
    }

    fn clusters(&self, _: &mut Draw) -> Vec<Cluster> {
        vec![Cluster::new(DEFAULT_CLUSTER).topic(Topic::new(consumer::TOPIC, 1))]
    }

    fn configure(&self, _: &mut Stream, config: &mut Config) {
        config.cluster_id.get_or_insert_with(|| Uuid([7; 16]).into());
        config.authorizer = Some(open_authorizer());
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let proxies = ["proxy-0", "proxy-1"].map(String::from);
        let mut processes =
            vec![Source::new(consumer::TOPIC, consumer::RECORDS as u32).at_once().process(stage)];
        for name in &proxies {
            let mut config = draw_config(stage);
            config.flaw =
                BUGS.iter().zip(FLAWS).find(|(bug, _)| stage.has_bug(bug.name)).map(|(_, flaw)| flaw);
            let process = Process::new(name.as_str(), move |cx| create_proxy(cx, config.clone()));
            processes.push(process.listening().tasks(stage.draw().between(1, 2) as usize));
        }

        let id = stage
            .brokers(0)
            .find_map(|broker| broker.cluster_id.clone())
            .expect("a cluster has an id")
            .to_string();
        let layout = Layout {
            path: format!("/v3/clusters/{id}"),
            id,
            brokers: stage.brokers(0).map(|broker| broker.node_id).collect(),
        };
        let mut judge = Judge::new(Routes::declare(stage, klamm_rest::routes()), proxies.into());
        processes.extend([
            judge.client("topic", topic::Topic::new(layout.clone())),
            judge.client("consumer", consumer::Consumer::new(layout.clone())),
            judge.client("acl", cluster::Acls::new(layout.clone())),
            // A broker's setting has no other name to continue with after an unknown outcome.
            judge.client("broker", cluster::Brokers::new(layout)).starting_at(stage.faults_end()),
        ]);
        host(
            stage,
            processes,
            ResourcesChecker { judge, instances: BTreeMap::new(), topics: Vec::new(), acls: 0 },
        )
    }
}

/// What the models know of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Layout {
    id: String,
    /// Its path in version 3.
    path: String,
    brokers: Vec<i32>,
}

struct ResourcesChecker {
    judge: Judge,
    /// The proxy of each group's instance, until its client asks to delete it.
    instances: BTreeMap<String, Origin>,
    /// The result of [`topics`] when their client sent its latest request.
    topics: Vec<(Uuid, usize)>,
    /// The number of ACLs when a proxy last asked to delete some.
    acls: usize,
}

fn acls(stage: &Stage) -> usize {
    stage.newest_image(0).map_or(0, |image| image.acls().len())
}

/// The topics of the client `topic`, with their numbers of partitions.
fn topics(stage: &Stage) -> Vec<(Uuid, usize)> {
    let all = stage.newest_image(0).into_iter().flat_map(|image| image.topics());
    all.filter(|topic| topic.name.starts_with("topic-"))
        .map(|topic| (topic.id, topic.partitions.len()))
        .collect()
}

impl ResourcesChecker {
    fn on_event(&mut self, origin: &Origin, event: &Event) {
        let group = event.text("group").unwrap_or_default();
        match event.name {
            "consumer instance created" => _ = self.instances.insert(group.into(), origin.clone()),
            "consumer instance closed" if self.instances.contains_key(group) => self.judge.disturb(group),
            "claim to a consumer instance deleted" => self.judge.disturb(group),
            _ => {}
        }
    }

    /// The text of a request has the names of its objects, whatever its type.
    fn disturb(&self, request: &Request) {
        self.judge.disturb(&format!("{request:?}"));
    }
}

impl Checker for ResourcesChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        self.judge.observe(stage, origin, observation);
        match observation {
            Observation::Request(Request::DeleteAcls(_)) => self.acls = acls(stage),
            Observation::Abandoned(request) if WRITES.contains(&request.api_key()) => self.disturb(request),
            Observation::Response { request, is_stale: true, .. } => self.disturb(request),
            Observation::Response { request, response, .. } if WRITES.contains(&request.api_key()) => {
                let text = format!("{response:?}");
                let has = |codes: &[ErrorCode]| codes.iter().any(|code| text.contains(&format!("{code:?}")));
                // The second execution of a deletion finds nothing.
                let has_no_match = matches!(response, Response::DeleteAcls(deleted) if deleted.filter_results.iter().all(|result| result.matching_acls.is_empty()));
                if has(&UNKNOWN_OUTCOMES)
                    || (has_no_match && acls(stage) < self.acls)
                    || (has(&REPEATED) && topics(stage) != self.topics)
                {
                    self.disturb(request);
                }
            }
            Observation::HttpSent(..) if &*origin.process == "topic" => self.topics = topics(stage),
            Observation::HttpSent(_, HttpEffect::Request(head, _)) if head.method == Method::DELETE => {
                self.instances.retain(|group, _| head.uri.path() != consumer::instance_path(group));
            }
            Observation::Ended(_) => {
                let lost = self.instances.iter().filter(|(_, owner)| *owner == origin);
                lost.for_each(|(group, _)| self.judge.disturb(group));
            }
            _ => event(stage, origin, observation).into_iter().for_each(|event| self.on_event(origin, event)),
        }
    }

    fn unfinished(&mut self, _: &mut Stage) -> Option<String> {
        self.judge.unfinished()
    }
}
