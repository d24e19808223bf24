//! The workload `streams` of `klamm sim`.

use std::sync::LazyLock;

use klamm_core::config::Config;
use klamm_service::DEFAULT_CLUSTER;
use klamm_sim::clock::WALL_START_MS;
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::outages::{Aftermath, Outage};
use klamm_sim_host::{Bug, CheckCode, Cluster, Draw, Stage, Time, Topic, Workload, host};
use klamm_streams_core::OperatorFlaw;
use klamm_streams_runtime::{Flaw, Guarantee};
use klamm_wire::messages::Request;

use crate::application::{Application, configure_broker, draw_config};
use crate::cases::simulated::Family;
use crate::cases::{Case, input_topic};
use crate::check::{CHECKS, Expect, no_item_is_lost};

/// The name of this empty topic carries the seed of the topology from [`Workload::clusters`] to [`Workload::start`].
const SEED_TOPIC: &str = "topology-";
/// The offsets of all tasks of a thread, with their metadata, are one batch.
const COMMIT_BYTES_MAX: i32 = 8 << 10;

static BUGS: LazyLock<Vec<Bug>> = LazyLock::new(|| {
    let of_runtime = Flaw::ALL.iter().map(|flaw| Bug::new(flaw.slug(), flaw.description()));
    of_runtime.chain(OperatorFlaw::ALL.iter().map(|flaw| Bug::new(flaw.slug(), flaw.description()))).collect()
});

/// Generated topologies on several instances, under both guarantees, with and without the record cache.
#[derive(Clone, Copy, Debug)]
pub struct Streams;

impl Workload for Streams {
    fn name(&self) -> &str {
        "streams"
    }

    fn description(&self) -> &str {
        "generated Kafka Streams topologies on several instances, at-least-once or exactly-once"
    }

    fn checks(&self) -> &[CheckCode] {
        CHECKS
    }

    fn bugs(&self) -> &[Bug] {
        &BUGS
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        let (seed, partitions) = (draw.random.below(1 << 32), draw.partitions(1, 3));
        let (_, case) = generate(seed, 0);
        let inputs = case.sources().map(|id| Topic::new(input_topic(id), partitions));
        let outputs = case.output_topics().into_iter().map(|topic| Topic::new(topic, draw.partitions(1, 2)));
        let topics = [Topic::new(format!("{SEED_TOPIC}{seed}"), 1)].into_iter().chain(inputs).chain(outputs);
        vec![topics.fold(Cluster::new(DEFAULT_CLUSTER), Cluster::topic)]
    }

    fn configure(&self, random: &mut Stream, config: &mut Config) {
        configure_broker(random, config);
        config.cleaner_enable = random.chance(400_000);

        let topic = &mut config.topic;
        topic.max_message_bytes = topic.max_message_bytes.max(COMMIT_BYTES_MAX);
        topic.segment_bytes = topic.segment_bytes.max(COMMIT_BYTES_MAX);
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let seed =
            stage.clusters()[0].topics[0].name.strip_prefix(SEED_TOPIC).and_then(|seed| seed.parse().ok());
        let (family, case) = generate(seed.expect("the first topic names it"), stage.draw().records(40, 150));
        let guarantee = if family == Family::Sets { Guarantee::AtLeastOnce } else { Guarantee::ExactlyOnce };
        let mut config = draw_config(stage, guarantee);
        if stage.draw().random.chance(500_000) {
            config.task.budget.cache_bytes = 0;
        }
        config.flaw = Flaw::ALL.iter().copied().find(|flaw| stage.has_bug(flaw.slug()));
        // The fault-free runs have this bug too, as they would have any real bug of an operator.
        config.task.flaw = OperatorFlaw::ALL.iter().copied().find(|flaw| stage.has_bug(flaw.slug()));
        // Under exactly-once a query waits for a commit, so some runs have none.
        let application = Application {
            is_queried: stage.random("queries", 0).chance(600_000),
            outages: draw_outages(stage, guarantee),
            ..application(family, &case)
        };
        let (processes, checker) = application.start(stage, config);
        host(stage, processes, checker)
    }
}

/// In some runs, each instance crashes twice with its changelogs ahead of its output or of its offsets. Without its disk it gets
/// another transactional id, so its transaction stays open while its successors commit.
fn draw_outages(stage: &Stage, guarantee: Guarantee) -> Vec<Outage> {
    let (random, faults_ms) = (&mut stage.random("outages", 0), stage.faults_end().as_ms());
    if !random.chance(300_000) {
        return Vec::new();
    }

    let is_exactly_once = guarantee == Guarantee::ExactlyOnce;
    let hits = if is_exactly_once { commits_offsets } else { writes_output };
    let aftermath = if is_exactly_once { Aftermath::DiskLoss } else { Aftermath::Crash };
    let first_ms = random.between(0, faults_ms / 3);
    let outage = |from_ms| Outage {
        from: Time::default().after_ms(from_ms),
        starts: hits,
        hits,
        lasts_ms: 50,
        aftermath,
    };
    vec![outage(first_ms), outage(first_ms + random.between(2_000, 4_000))]
}

fn commits_offsets(_: &Stage, request: &Request) -> bool {
    matches!(request, Request::TxnOffsetCommit(_))
}

fn writes_output(stage: &Stage, request: &Request) -> bool {
    let (Request::Produce(request), Some(image)) = (request, stage.newest_image(0)) else { return false };
    let mut outputs = image.topics().filter(|topic| topic.name.starts_with("out-"));
    outputs.any(|topic| {
        request.topic_data.iter().any(|data| data.topic_id == topic.id || data.name == topic.name)
    })
}

fn generate(seed: u64, records: u32) -> (Family, Case) {
    let mut random = Stream::new(seed, "simulated case");
    let family = [Family::Any, Family::Tables, Family::Sets][random.weighted(&[60, 12, 28])];
    (family, family.case(&mut random, records.into()))
}

fn application(family: Family, case: &Case) -> Application {
    let mut application = Application::new(case.topology().expect("generated topologies are valid"));
    for id in case.sources() {
        let records = case.inputs.iter().filter(|input| input.to == id);
        // The brokers compact the history of a versioned store once its timestamps are a day old.
        let records = records.map(|input| input.record().with_timestamp(WALL_START_MS + input.timestamp));
        application.add_input(&input_topic(id), records);
    }
    let comparison = match family {
        Family::Any => return application,
        Family::Tables => Expect::SameFinalValues.comparison(),
        Family::Sets => no_item_is_lost,
    };
    application.comparisons =
        case.output_topics().into_iter().map(|topic| (topic.into(), comparison)).collect();
    application
}
