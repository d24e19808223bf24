//! Consumer groups of the real client, in the classic protocol, in that of KIP-848, and in both at once.

mod checker;
mod worker;

use klamm_client::consumer::{Assignor, GroupProtocol};
use klamm_core::config::Config;
use klamm_service::DEFAULT_CLUSTER;
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::{Bug, CheckCode, Cluster, Draw, Process, Source, Stage, Topic, Workload, host};

use crate::ownership::{OWNER, REVOKE};
use crate::support::{ERROR, client_flaw, start_time};
use checker::{GroupChecker, ORDER, REPEAT, SKIP};
use worker::{Settings, Worker};

const TOPIC: &str = "orders";

pub(crate) const REVOCATION_NOT_AWAITED: Bug =
    Bug::new("revocation-not-awaited", "the client ends a revocation before its owner has confirmed it");
const COMMIT_AHEAD: Bug =
    Bug::new("commit-before-processing", "the owner commits records that it has not processed");
const BUGS: &[Bug] = &[
    REVOCATION_NOT_AWAITED,
    Bug::new(
        "acknowledged-while-fetching",
        "a KIP-848 member acknowledges a revocation while it still fetches",
    ),
    Bug::new("fenced-member-keeps-partitions", "a fenced KIP-848 member keeps its partitions"),
    Bug::new(
        "session-omits-moved-partition",
        "an incremental fetch omits a partition whose position was moved",
    ),
    COMMIT_AHEAD,
];

pub(crate) struct Groups;

impl Workload for Groups {
    fn name(&self) -> &str {
        "groups"
    }

    fn description(&self) -> &str {
        "consumer groups with classic and KIP-848 membership and two-step revocation"
    }

    fn checks(&self) -> &[CheckCode] {
        &[OWNER, REVOKE, SKIP, ORDER, REPEAT, ERROR]
    }

    fn bugs(&self) -> &[Bug] {
        BUGS
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        vec![Cluster::new(DEFAULT_CLUSTER).topic(Topic::new(TOPIC, draw.partitions(2, 4)))]
    }

    fn configure(&self, random: &mut Stream, config: &mut Config) {
        short_sessions(random, config);
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let records = stage.draw().records(40, 150);
        let mut processes = vec![Source::new(TOPIC, records).process(stage)];
        let (flaw, commits_ahead) = (client_flaw(stage), stage.has_bug(COMMIT_AHEAD.name));
        let draw = stage.draw();
        let assignor = *draw.random.pick(&[Assignor::Range, Assignor::Sticky, Assignor::CooperativeSticky]);
        let new_protocol_chance = *draw.random.pick(&[0, 0, 500_000, 1_000_000, 1_000_000]);
        for index in 0..draw.between(2, 3) {
            let draw = stage.draw();
            let is_new = draw.random.chance(new_protocol_chance);
            let settings = Settings {
                protocol: if is_new { GroupProtocol::Consumer } else { GroupProtocol::Classic },
                assignor,
                session_ms: draw.between(600, 2_500),
                is_two_step: draw.random.chance(850_000),
                auto_commits: draw.random.chance(400_000),
                work_ms: *draw.random.pick(&[5, 50, 300]),
                flush_ms: *draw.random.pick(&[20, 500, 1_500]),
                flaw,
                commits_ahead,
            };
            let process = Process::new(format!("worker-{index}"), move |cx| Worker::new(cx, settings));
            processes.push(process.starting_at(start_time(stage, index)));
        }
        let checker = GroupChecker::new();
        host(stage, processes, checker)
    }
}

/// Sessions that pauses and partitions often outlast, and assignments that are computed soon.
pub(crate) fn short_sessions(random: &mut Stream, config: &mut Config) {
    let session_ms = i32::try_from(random.between(600, 2_500)).expect("small");
    (config.group_consumer_session_timeout_ms, config.group_streams_session_timeout_ms) =
        (session_ms, session_ms);
    config.group_consumer_heartbeat_interval_ms = session_ms / 4;
    config.group_streams_heartbeat_interval_ms = session_ms / 4;
    config.group_consumer_assignment_interval_ms = random.below(300).cast_signed();
    config.group_streams_assignment_interval_ms = random.below(300).cast_signed();
}
