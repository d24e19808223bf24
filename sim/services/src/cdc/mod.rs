//! Change data capture: the PostgreSQL connector copies a changing table to a topic, and the JDBC sink copies the topic to a table.

pub(crate) mod checker;
pub(crate) mod clients;
pub(crate) mod offsets;
pub(crate) mod topic;

use std::sync::Arc;

use klamm_connect::WorkerConfig;
use klamm_connect_api::{Catalog, Config, ConnectorClass as _};
use klamm_connect_cdc::postgres::{Flaw, PostgresConnector};
use klamm_connect_jdbc::Flaw as SinkFlaw;
use klamm_service::DEFAULT_CLUSTER;
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::{Bug, CheckCode, Cluster, Draw, External, Stage, Topic, Workload, host};

use crate::connect::workers::{self, config};
use crate::connect::{history, operator};
use crate::groups::short_sessions;
use crate::support::ERROR;
use checker::{CHANGE, CdcChecker, GAP, SLOT, TABLE, TWICE};
use clients::{SOURCE_HOST, TARGET_HOST};

pub(crate) const TOPIC: &str = "db.public.items";
pub(crate) const TARGET_TABLE: &str = "items";
pub(crate) const JSON: &str = "org.apache.kafka.connect.json.JsonConverter";

/// The first ones are those of [`SOURCE_FLAWS`], and the others those of [`SINK_FLAWS`].
const BUGS: [Bug; 7] = [
    Bug::new("confirms-uncommitted", "the slot is confirmed up to records whose offsets are not committed"),
    Bug::new("snapshot-completes-early", "the offsets of a running snapshot say that it is complete"),
    Bug::new("streams-from-log-end", "after a repeated snapshot, streaming starts at the end of the log"),
    Bug::new("skips-rest-of-transaction", "a task that resumes inside a transaction skips the rest of it"),
    Bug::new("recreates-lost-slot", "a slot that no longer exists is silently created again"),
    Bug::new(
        "unknown-is-committed",
        "the JDBC sink takes a transaction with an unknown outcome for committed",
    ),
    Bug::new(
        "reduces-to-first",
        "the JDBC sink keeps the first change of a key in a batch instead of the last",
    ),
];
const SOURCE_FLAWS: [Flaw; 5] = [
    Flaw::ConfirmsUncommitted,
    Flaw::SnapshotCompletesEarly,
    Flaw::StreamsFromLogEnd,
    Flaw::SkipsRestOfTransaction,
    Flaw::RecreatesLostSlot,
];
const SINK_FLAWS: [SinkFlaw; 2] = [SinkFlaw::UnknownIsCommitted, SinkFlaw::ReducesToFirst];

pub(crate) struct Cdc;

impl Workload for Cdc {
    fn name(&self) -> &str {
        "cdc"
    }

    fn description(&self) -> &str {
        "change data capture from a model of PostgreSQL, through Kafka Connect and the JDBC sink, into a SQL table"
    }

    fn checks(&self) -> &[CheckCode] {
        &[TABLE, CHANGE, TWICE, SLOT, GAP, ERROR]
    }

    fn bugs(&self) -> &[Bug] {
        &BUGS
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        let topics =
            [Topic::new(TOPIC, draw.partitions(1, 3))].into_iter().chain(workers::internal_topics(draw));
        vec![topics.fold(Cluster::new(DEFAULT_CLUSTER), Cluster::topic)]
    }

    fn configure(&self, random: &mut Stream, config: &mut klamm_core::config::Config) {
        short_sessions(random, config);
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let duration_ms = stage.faults_end().as_ms() as u32;
        let bug = BUGS.iter().position(|bug| stage.has_bug(bug.name));
        let flaw = bug.and_then(|index| SOURCE_FLAWS.get(index).copied());
        let sink_flaw = bug.and_then(|index| SINK_FLAWS.get(index.checked_sub(SOURCE_FLAWS.len())?).copied());
        let draw = stage.draw();
        // Without transactions, a task may start before its predecessor's offset is committed, and cannot know of a lost slot.
        let loses_slot = draw.random.chance(100_000) || flaw == Some(Flaw::RecreatesLostSlot);
        let is_exactly_once = draw.random.chance(600_000) || loses_slot;
        let source = history(draw, source_config(is_exactly_once), duration_ms, vary_source);
        let sink = sink_config(draw);
        let sink = history(draw, sink, duration_ms, vary_sink);
        let (databases, script) = clients::plan(draw, duration_ms, loses_slot);
        let databases = External::new(databases);

        let mut properties = workers::properties(draw, is_exactly_once);
        properties.extend(config([("key.converter", JSON), ("value.converter", JSON)]));
        let worker = WorkerConfig::distributed(&properties, [7; 32]).expect("the properties are valid");
        let mut catalog = Catalog::default();
        catalog.add(Arc::new(PostgresConnector::with_flaw(flaw)));
        klamm_connect_jdbc::classes_with(sink_flaw).into_iter().for_each(|class| catalog.add(class));
        let mut processes = workers::workers(stage, &worker, &catalog, &databases);
        processes.push(operator::operator(source.into_iter().chain(sink).collect()));
        processes.push(clients::process(script, &databases));
        host(stage, processes, CdcChecker::new(is_exactly_once, databases))
    }
}

pub(crate) fn source_config(is_exactly_once: bool) -> Config {
    config([
        ("name", "source"),
        ("connector.class", PostgresConnector::default().name()),
        ("database.hostname", SOURCE_HOST),
        ("database.user", "user"),
        ("database.dbname", "db"),
        ("topic.prefix", "db"),
        ("retriable.restart.connector.wait.ms", "500"),
        // Without transactions, a task that has been replaced can still advance the slot, or commit an older offset.
        ("offset.mismatch.strategy", if is_exactly_once { "trust_offset" } else { "trust_greater_lsn" }),
    ])
}

pub(crate) fn vary_source(draw: &mut Draw, source: &mut Config) {
    source.extend(config([("transaction.boundary", draw.random.pick(&["poll", "interval"]))]));
    source.extend(config([("producer.override.linger.ms", draw.random.pick(&[0, 5, 100]))]));
    source.extend(config([("status.update.interval.ms", draw.random.pick(&[50, 300, 1_000]))]));
}

pub(crate) fn sink_config(draw: &mut Draw) -> Config {
    let url = format!("jdbc:postgresql://{TARGET_HOST}/db");
    config([
        ("name", "sink"),
        ("connector.class", "io.debezium.connector.jdbc.JdbcSinkConnector"),
        ("topics", TOPIC),
        ("connection.url", &url),
        ("connection.username", "user"),
        ("insert.mode", "upsert"),
        ("primary.key.mode", "record_key"),
        ("delete.enabled", "true"),
        ("schema.evolution", "basic"),
        ("collection.name.format", TARGET_TABLE),
        ("flush.max.retries", "1000"),
        ("flush.retry.delay.ms", "200"),
        ("klamm.offsets.table", "offsets"),
        ("consumer.override.isolation.level", "read_committed"),
        ("consumer.override.group.protocol", *draw.random.pick(&["classic", "classic", "consumer"])),
    ])
}

fn vary_sink(draw: &mut Draw, sink: &mut Config) {
    sink.extend(config([("batch.size", draw.random.pick(&[1, 4, 500]))]));
}
