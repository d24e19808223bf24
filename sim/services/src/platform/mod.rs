//! All services in one pipeline, while the balancer moves its partitions and faults are injected into every part.
//!
//! ```text
//! PostgreSQL -> capture, transforms -> db.public.items -> SQL -> doubled -> JDBC sink -> table
//!                                            '-----> REST consumers <-----'
//! ```
//!
//! Keys and values are Avro, with their schemas in the registry. Capture and the query run with exactly-once.

mod checker;
mod clients;

use std::sync::Arc;

use klamm_client::consumer::Isolation;
use klamm_connect::WorkerConfig;
use klamm_connect_api::Catalog;
use klamm_connect_cdc::postgres::{Flaw as CaptureFlaw, PostgresConnector};
use klamm_registry::RegistryConfig;
use klamm_schema_client::Settings;
use klamm_service::DEFAULT_CLUSTER;
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::conversation::Conversation;
use klamm_sim_host::{Bug, CheckCode, Cluster, Draw, External, Process, Stage, Topic, Workload, host, url};
use klamm_sql_sim::servers;

use crate::cdc::clients::Databases;
use crate::cdc::{self, TOPIC as CAPTURED};
use crate::connect::operator::{Wish, operator};
use crate::connect::workers::{self, config};
use crate::groups::short_sessions;
use crate::support::ERROR;
use crate::{registry, rest};
use checker::{CAPTURE, CONSUMER, PlatformChecker, QUERY, TARGET};
use clients::{Consumer, Deployer, Mover};

/// The topic of the query's results.
const DOUBLED: &str = "doubled";
const SQL_SERVERS: u32 = 2;
const AVRO: &str = "io.confluent.connect.avro.AvroConverter";

const SKIPS_CHANGES: Bug =
    Bug::new("skips-rest-of-transaction", "a task that resumes inside a transaction skips the rest of it");
const REPEATS_ROWS: Bug = Bug::new("query-without-transactions", "the query runs with at-least-once");
const KEEPS_FIRST: Bug = Bug::new(
    "reduces-to-first",
    "the JDBC sink keeps the first change of a key in a batch instead of the last",
);

pub(crate) struct Platform;

impl Workload for Platform {
    fn name(&self) -> &str {
        "platform"
    }

    fn description(&self) -> &str {
        "a database is captured as Avro, transformed by SQL, and delivered to a sink and a REST consumer, while partitions move"
    }

    fn checks(&self) -> &[CheckCode] {
        &[CAPTURE, QUERY, TARGET, CONSUMER, ERROR]
    }

    fn bugs(&self) -> &[Bug] {
        &[SKIPS_CHANGES, REPEATS_ROWS, KEEPS_FIRST, rest::DROPS_RECORDS]
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        let partitions = draw.partitions(1, 2);
        let topics = [CAPTURED, DOUBLED].map(|name| Topic::new(name, partitions));
        vec![
            topics
                .into_iter()
                .chain(workers::internal_topics(draw))
                .fold(Cluster::new(DEFAULT_CLUSTER).elastic(), Cluster::topic),
        ]
    }

    fn configure(&self, random: &mut Stream, config: &mut klamm_core::config::Config) {
        short_sessions(random, config);
        klamm_sql_sim::Sql.configure(random, config);
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let mut processes = registry::instances(stage, RegistryConfig::default());
        let urls: Vec<String> =
            (0..processes.len() as u32).map(|index| url(&registry::instance_name(index))).collect();
        let registries = Settings::new(&urls.join(",")).expect("they are URLs");

        let duration_ms = stage.faults_end().as_ms() as u32;
        let (databases, script) = cdc::clients::plan(stage.draw(), duration_ms, false);
        let databases = External::new(databases);
        processes.push(cdc::clients::process(script, &databases));

        processes.extend(connect(stage, &urls.join(","), &databases));
        processes.extend(sql(stage, &registries));
        processes.extend(proxy(stage, &registries));
        let brokers = stage.brokers(0).map(|config| config.node_id).collect();
        processes.extend([
            klamm_balancer_sim::balancer(stage, 0),
            Mover::new(brokers).process("mover", 1_000).awaited(),
        ]);
        host(stage, processes, PlatformChecker::new(databases))
    }
}

fn connect(stage: &mut Stage, registries: &str, databases: &External<Databases>) -> Vec<Process> {
    let mut catalog = Catalog::default();
    catalog.add(Arc::new(PostgresConnector::with_flaw(
        stage.has_bug(SKIPS_CHANGES.name).then_some(CaptureFlaw::SkipsRestOfTransaction),
    )));
    let sink_flaw = stage.has_bug(KEEPS_FIRST.name).then_some(klamm_connect_jdbc::Flaw::ReducesToFirst);
    klamm_connect_jdbc::classes_with(sink_flaw).into_iter().for_each(|class| catalog.add(class));

    let mut properties = workers::properties(stage.draw(), true);
    properties.extend(config([
        ("key.converter", AVRO),
        ("value.converter", AVRO),
        ("key.converter.schema.registry.url", registries),
        ("value.converter.schema.registry.url", registries),
    ]));
    let worker = WorkerConfig::distributed(&properties, [7; 32]).expect("the properties are valid");

    let (mut source, mut sink) = (cdc::source_config(true), cdc::sink_config(stage.draw()));
    source.extend(config([
        ("status.update.interval.ms", "300"),
        ("errors.retry.timeout", "-1"),
        ("errors.retry.delay.max.ms", "1000"),
        ("transforms", "unwrap,key"),
        ("transforms.unwrap.type", "io.debezium.transforms.ExtractNewRecordState"),
        ("transforms.unwrap.delete.tombstone.handling.mode", "rewrite"),
        ("transforms.unwrap.add.fields", "op"),
        ("transforms.key.type", "org.apache.kafka.connect.transforms.ExtractField$Key"),
        ("transforms.key.field", "id"),
    ]));
    sink.extend(config([
        ("topics", DOUBLED),
        ("errors.retry.timeout", "-1"),
        ("errors.retry.delay.max.ms", "1000"),
        ("primary.key.mode", "record_value"),
        ("primary.key.fields", "id"),
        ("delete.enabled", "false"),
    ]));

    let mut processes = workers::workers(stage, &worker, &catalog, databases);
    processes.push(operator(vec![Wish::new(source), Wish::new(sink)]));
    processes
}

fn sql(stage: &mut Stage, registries: &Settings) -> Vec<Process> {
    let mut config = servers::draw_config(stage);
    (config.thread.registry, config.processing_log.creates_topic) = (Some(registries.clone()), false);
    let guarantee = if stage.has_bug(REPEATS_ROWS.name) { "at_least_once" } else { "exactly_once_v2" };
    for (name, value) in [
        ("auto.offset.reset", "earliest"),
        ("processing.guarantee", guarantee),
        ("commit.interval.ms", "300"),
    ] {
        config.settings.set(name, value).expect("the settings are valid");
    }

    let mut processes = servers::processes(stage, SQL_SERVERS, &config);
    processes.push(Deployer::default().process("deployer", 400).awaited());
    processes
}

fn proxy(stage: &mut Stage, registries: &Settings) -> [Process; 2] {
    let mut config = rest::draw_config(stage);
    (config.registry, config.consumer.isolation) = (Some(registries.clone()), Isolation::ReadCommitted);
    config.poll_bytes_max *= 4;

    let partitions = stage.clusters()[0].topics[0].partitions;
    [
        Process::new("proxy", move |cx| rest::create_proxy(cx, config.clone())).listening(),
        Consumer::new(partitions).process("consumer", 50),
    ]
}
