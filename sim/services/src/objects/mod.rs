//! The S3 sink on three Connect workers. An operator changes its partitioner and the rules that end its files, and pauses, stops and
//! restarts it. The clock and a small buffer end files too.
//!
//! A real zombie is rare, and soon notices its fate. So some runs add a permanent one: the same connector in another Connect cluster
//! and consumer group, which competes for each commit.

mod checker;
mod store;

use klamm_connect::{DeclaredConnector, WorkerConfig};
use klamm_connect_api::{Catalog, Config};
use klamm_connect_objects::Flaw;
use klamm_service::DEFAULT_CLUSTER;
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::{
    Bug, CheckCode, Cluster, Draw, External, Process, Source, Stage, Topic, Workload, host,
};

use crate::connect::workers::{self, config};
use crate::connect::{history, operator};
use crate::groups::short_sessions;
use crate::support::ERROR;
use checker::{MISSING, ObjectsChecker, REPEATED};
use store::ObjectStore;

const TOPIC: &str = "numbers";
/// The keys for the internal topics of the zombie's cluster, with their names.
const ZOMBIE_TOPICS: [(&str, &str); 3] = [
    ("config.storage.topic", "zombie-configs"),
    ("status.storage.topic", "zombie-status"),
    ("offset.storage.topic", "zombie-offsets"),
];

/// In the order of [`FLAWS`].
const BUGS: [Bug; 5] = [
    Bug::new("unconditional-journal", "the journal of a partition is written without a condition"),
    Bug::new(
        "conflict-keeps-records",
        "a task writes buffered records that another task has committed meanwhile",
    ),
    Bug::new(
        "recovery-skips-objects",
        "a task does not write the objects that its predecessor has committed",
    ),
    Bug::new("unknown-as-written", "an upload with an unknown outcome counts as written"),
    Bug::new("journal-offset-ignored", "a task writes all records from the committed offset of its group"),
];
const FLAWS: [Flaw; 5] = [
    Flaw::UnconditionalJournal,
    Flaw::ConflictKeepsRecords,
    Flaw::RecoverySkipsObjects,
    Flaw::UnknownAsWritten,
    Flaw::JournalOffsetIgnored,
];

pub(crate) struct Objects;

impl Workload for Objects {
    fn name(&self) -> &str {
        "objects"
    }

    fn description(&self) -> &str {
        "the S3 sink on three Kafka Connect workers, with an object store that loses replies, writes late and restarts"
    }

    fn checks(&self) -> &[CheckCode] {
        &[MISSING, REPEATED, ERROR]
    }

    fn bugs(&self) -> &[Bug] {
        &BUGS
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        let topics =
            [Topic::new(TOPIC, draw.partitions(1, 4))].into_iter().chain(workers::internal_topics(draw));
        let zombie = ZOMBIE_TOPICS.map(|(_, name)| Topic::new(name, 1).config("cleanup.policy", "compact"));
        vec![topics.chain(zombie).fold(Cluster::new(DEFAULT_CLUSTER), Cluster::topic)]
    }

    fn configure(&self, random: &mut Stream, config: &mut klamm_core::config::Config) {
        short_sessions(random, config);
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let flaw = FLAWS.into_iter().zip(BUGS).find(|(_, bug)| stage.has_bug(bug.name)).map(|(flaw, _)| flaw);
        let mut catalog = Catalog::default();
        klamm_connect_objects::classes_with(flaw).into_iter().for_each(|class| catalog.add(class));
        let (duration_ms, partitions) =
            (stage.faults_end().as_ms() as u32, stage.clusters()[0].topics[0].partitions);

        let draw = stage.draw();
        let records = draw.records(60, 200);
        let sink = sink_config(draw);
        let wishes = match draw.random.chance(750_000) {
            true => history(draw, confluent(sink), duration_ms, vary_confluent),
            false => history(draw, aiven(sink), duration_ms, vary_aiven),
        };
        let store = External::new(ObjectStore::new(draw));
        let mut properties = workers::properties(draw, false);
        // The operator compares the stored configuration with its own.
        properties.extend(config([("klamm.mask.enable", false)]));
        let worker = WorkerConfig::distributed(&properties, [7; 32]).expect("the properties are valid");

        let mut processes = workers::workers(stage, &worker, &catalog, &store);
        if stage.draw().random.chance(400_000) {
            processes.push(zombie(properties, wishes[0].config.clone(), catalog, &store));
        }
        processes.extend([Source::new(TOPIC, records).process(stage), operator::operator(wishes)]);
        host(stage, processes, ObjectsChecker::new(store, records, partitions))
    }
}

fn zombie(
    mut properties: Config,
    mut sink: Config,
    catalog: Catalog,
    store: &External<ObjectStore>,
) -> Process {
    properties.extend(config(ZOMBIE_TOPICS.into_iter().chain([("group.id", "zombie")])));
    sink.extend(config([("consumer.override.group.id", "zombie-sink"), ("tasks.max", "1")]));
    let mut worker = WorkerConfig::distributed(&properties, [7; 32]).expect("the properties are valid");
    worker.connectors = vec![DeclaredConnector::new(sink)];
    Process::with_model("zombie", store, move |cx| workers::Watched::new(cx, &worker, &catalog))
}

/// Each line of an object is the number of a record.
fn sink_config(draw: &mut Draw) -> Config {
    config([
        ("name", "sink"),
        ("topics", TOPIC),
        ("aws.access.key.id", "id"),
        ("aws.secret.access.key", "secret"),
        ("value.converter", "org.apache.kafka.connect.json.JsonConverter"),
        ("value.converter.schemas.enable", "false"),
        (
            "consumer.override.partition.assignment.strategy",
            *draw.random.pick(&["range", "cooperative-sticky"]),
        ),
        ("consumer.override.group.protocol", *draw.random.pick(&["classic", "classic", "consumer"])),
        // Without overwriting, a task notices many bugs itself.
        ("klamm.overwrite", *draw.random.pick(&["false", "true"])),
    ])
}

fn confluent(mut sink: Config) -> Config {
    sink.extend(config([
        ("connector.class", "io.confluent.connect.s3.S3SinkConnector"),
        ("format.class", "io.confluent.connect.s3.format.json.JsonFormat"),
        ("s3.bucket.name", "bucket"),
        ("s3.region", "us-east-1"),
        ("store.url", "http://127.0.0.1:9000"),
        ("s3.retry.backoff.ms", "5"),
        // These directories recur each second, so the records of several open files alternate.
        ("path.format", "SSS"),
        ("partition.duration.ms", "250"),
    ]));
    sink
}

fn aiven(mut sink: Config) -> Config {
    sink.extend(config([
        ("connector.class", "io.aiven.kafka.connect.s3.AivenKafkaConnectS3SinkConnector"),
        ("format.output.type", "jsonl"),
        ("format.output.envelope", "false"),
        ("file.compression.type", "none"),
        ("aws.s3.bucket.name", "bucket"),
        ("aws.s3.region", "us-east-1"),
        ("aws.s3.endpoint", "http://127.0.0.1:9000"),
        ("aws.s3.backoff.delay.ms", "5"),
        ("aws.s3.backoff.max.delay.ms", "500"),
    ]));
    sink
}

fn vary_confluent(draw: &mut Draw, sink: &mut Config) {
    vary(draw, sink, "flush.size", &["1", "3", "8", "1000"]);
    vary(
        draw,
        sink,
        "partitioner.class",
        &["DefaultPartitioner", "TimeBasedPartitioner", "TimeBasedPartitioner"],
    );
    vary(draw, sink, "timestamp.extractor", &["Record", "Wallclock"]);
    vary(draw, sink, "rotate.interval.ms", &["-1", "-1", "700"]);
    vary(draw, sink, "rotate.schedule.interval.ms", &["-1", "300", "2000"]);
    vary_both(draw, sink);
}

fn vary_aiven(draw: &mut Draw, sink: &mut Config) {
    let templates = [
        "{{topic}}-{{partition}}-{{start_offset}}",
        "{{timestamp:unit=HH}}/{{topic}}/{{partition}}/{{start_offset}}",
    ];
    vary(draw, sink, "file.name.template", &templates);
    vary(draw, sink, "file.max.records", &["0", "2", "7"]);
    vary_both(draw, sink);
}

fn vary_both(draw: &mut Draw, sink: &mut Config) {
    vary(draw, sink, "klamm.multipart.bytes", &["1", "20", "1000000"]);
    vary(draw, sink, "klamm.rotate.idle.ms", &["100", "600", "2000"]);
    vary(draw, sink, "klamm.buffer.bytes", &["1024", "4000", "1000000"]);
    vary(draw, sink, "consumer.override.max.poll.records", &["1", "4", "500"]);
}

fn vary(draw: &mut Draw, sink: &mut Config, key: &'static str, choices: &[&str]) {
    sink.extend(config([(key, draw.random.pick(choices))]));
}
