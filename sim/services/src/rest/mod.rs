//! Two or three REST proxies, and HTTP clients that send each request to any of them.

mod causes;
mod checker;
mod http;
mod reader;
mod writer;

use klamm_rest::{Config, Flaw, Proxy};
use klamm_service::{Cx, DEFAULT_CLUSTER};
use klamm_sim::workload::Activity;
use klamm_sim_host::{Bug, CheckCode, Cluster, Draw, Process, Stage, Topic, Workload, host};

use crate::support::ERROR;
use checker::RestChecker;
use reader::{Reader, Role};
use writer::Writer;

const TOPIC: &str = "orders";
const EMPTY_TOPIC: &str = "empty";
const WRITERS: u32 = 2;
/// Each reads the whole topic in a group of its own, with this name.
const READERS: [(&str, Role); 2] = [("assigned", Role::Assigned), ("subscribed", Role::Subscribed)];

const RECORD: CheckCode = CheckCode::new(
    "RECORD",
    "a record that a proxy acknowledged or returned is not in the log at its offset, or is there twice",
);
const COMMIT: CheckCode =
    CheckCode::new("COMMIT", "an offset whose commit a proxy acknowledged is not committed");
const SKIP: CheckCode = CheckCode::new("SKIP", "a record was skipped");
const NAME: CheckCode = CheckCode::new("NAME", "two proxies own a consumer instance of the same name");

pub(crate) const DROPS_RECORDS: Bug =
    Bug::new("rest-of-page-dropped", "a proxy drops the records that do not fit into the response of a poll");
const BUGS: [Bug; 6] = [
    Bug::new("offset-within-request", "a proxy computes offsets as if each request had its own batch"),
    Bug::new("commit-not-awaited", "a proxy acknowledges a commit before the coordinator has"),
    Bug::new(
        "claim-not-awaited",
        "a proxy creates a consumer instance without reading the claims to its name",
    ),
    DROPS_RECORDS,
    Bug::new("instances-abandoned", "a proxy shuts down without closing its consumer instances"),
    Bug::new("records-not-counted", "the metrics of a proxy lack the produced records"),
];
const FLAWS: [Flaw; 6] = [
    Flaw::OffsetWithinRequest,
    Flaw::CommitNotAwaited,
    Flaw::ClaimNotAwaited,
    Flaw::RestOfPageDropped,
    Flaw::InstancesAbandoned,
    Flaw::RecordsNotCounted,
];

pub(crate) struct Rest;

impl Workload for Rest {
    fn name(&self) -> &str {
        "rest"
    }

    fn description(&self) -> &str {
        "produces, consumes and commits over HTTP, through several REST proxies"
    }

    fn checks(&self) -> &[CheckCode] {
        &[RECORD, SKIP, COMMIT, NAME, ERROR]
    }

    fn bugs(&self) -> &[Bug] {
        &BUGS
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        vec![
            Cluster::new(DEFAULT_CLUSTER)
                .topic(Topic::new(TOPIC, draw.partitions(1, 3)))
                .topic(Topic::new(EMPTY_TOPIC, 1)),
        ]
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let (proxies, records) = (stage.draw().between(2, 3), stage.draw().records(15, 40));
        let partitions = stage.clusters()[0].topics[0].partitions;
        let (mut processes, mut timeout_ms) = (Vec::new(), u32::MAX);
        for index in 0..proxies {
            let config = draw_config(stage);
            timeout_ms = timeout_ms.min(config.instance_timeout_ms);
            let process = Process::new(format!("proxy-{index}"), move |cx| create_proxy(cx, config.clone()));
            processes.push(process.listening().tasks(stage.draw().between(1, 2) as usize));
        }
        for index in 0..WRITERS {
            let writer = move |_: &mut Cx<'_, ()>| Writer::new(index, proxies, partitions, records);
            processes.push(Process::new(format!("writer-{index}"), writer).without_faults().awaited());
        }
        for (group, role) in READERS {
            processes.push(
                Process::new(group, move |_| Reader::new(group, role, proxies, partitions)).without_faults(),
            );
        }
        for index in 0..2 {
            let rival = move |_: &mut Cx<'_, ()>| Reader::new("rivals", Role::Rival, proxies, partitions);
            processes.push(Process::new(format!("rival-{index}"), rival).without_faults().awaited());
        }
        let waiting = move |_: &mut Cx<'_, ()>| Reader::new("waiting", Role::Waiting(timeout_ms), proxies, 1);
        processes.push(Process::new("waiting", waiting).without_faults());
        let checker = RestChecker::new(stage);
        host(stage, processes, checker)
    }
}

/// Small limits and short intervals, so that a run of some seconds reaches them.
pub(crate) fn draw_config(stage: &mut Stage) -> Config {
    let mut config = Config::default();
    config.flaw = BUGS.iter().zip(FLAWS).find(|(bug, _)| stage.has_bug(bug.name)).map(|(_, flaw)| flaw);
    let draw = stage.draw();
    config.producer.linger_ms = draw.between(0, 30);
    config.producer.buffer_memory = [300, 1 << 20][draw.between(0, 1) as usize];
    config.poll_records_max = draw.between(3, 30) as usize;
    config.poll_bytes_max = draw.between(200, 2_000) as usize;
    config.instance_timeout_ms = draw.between(3_000, 20_000);
    config.session_age_ms = draw.between(2_000, 60_000);
    (config.claim_renewal_ms, config.api_timeout_ms, config.join_timeout_ms) = (4_000, 5_000, 2_000);
    if let Some(group) = &mut config.consumer.group {
        (group.session_timeout_ms, group.heartbeat_interval_ms, group.max_poll_interval_ms) =
            (6_000, 1_000, 8_000);
    }
    config
}

pub(crate) fn create_proxy(cx: &mut Cx<'_, ()>, mut config: Config) -> Proxy {
    let cluster = &cx.instance.clusters[DEFAULT_CLUSTER];
    (config.producer.cluster, config.consumer.cluster) = (cluster.clone(), cluster.clone());
    config.producer.delivery_timeout_ms = 2 * cluster.request_timeout_ms + config.producer.linger_ms;
    Proxy::new(config)
}
