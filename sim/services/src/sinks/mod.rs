//! The HTTP, search or Redis sink on three workers, with a server that is busy at times, refuses some records, and whose replies are lost.

mod checker;
mod server;
pub(crate) mod stores;

use klamm_client::producer::ProducerRecord;
use klamm_connect::WorkerConfig;
use klamm_connect_api::{Catalog, Config};
use klamm_connect_tasks::Flaw;
use klamm_service::DEFAULT_CLUSTER;
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::{Bug, CheckCode, Cluster, Draw, External, Source, Stage, Topic, Workload, host};
use serde_json::json;

use crate::connect::workers::{self, config};
use crate::connect::{history, operator};
use crate::groups::short_sessions;
use crate::support::ERROR;
use checker::{DEAD, DELIVERY, DOCUMENT, SinksChecker};
use server::Server;

const TOPIC: &str = "events";
const DEAD_LETTERS: &str = "dead-letters";
/// Record `n` has the key `n % KEYS`. Each number of partitions divides this, so a key stays in its partition.
const KEYS: i64 = 6;

/// The first ones are those of [`FLAWS`].
const BUGS: [Bug; 3] = [
    Bug::new("commits-consumed", "a sink commits the offsets of records that are not durable"),
    Bug::new(
        "dead-letter-not-awaited",
        "a sink commits the offset of a dead letter that is not acknowledged",
    ),
    UNVERSIONED,
];
const FLAWS: [Flaw; 2] = [Flaw::CommitsConsumed, Flaw::DeadLetterNotAwaited];
const UNVERSIONED: Bug =
    Bug::new("unversioned-documents", "documents reach the search index without their versions");

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Http,
    Search,
    Redis,
    Store(stores::Store),
}

pub(crate) struct Sinks {
    name: &'static str,
    description: &'static str,
    kinds: &'static [Kind],
    checks: &'static [CheckCode],
    bugs: &'static [Bug],
}

pub(crate) const WEB_AND_REDIS: Sinks = Sinks {
    name: "sinks",
    description: "the HTTP, search and Redis sinks, with servers that are busy, refuse records and lose replies",
    kinds: &[Kind::Http, Kind::Search, Kind::Redis],
    checks: &[DELIVERY, DEAD, DOCUMENT, ERROR],
    bugs: &BUGS,
};

impl Workload for Sinks {
    fn name(&self) -> &str {
        self.name
    }

    fn description(&self) -> &str {
        self.description
    }

    fn checks(&self) -> &[CheckCode] {
        self.checks
    }

    fn bugs(&self) -> &[Bug] {
        self.bugs
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        let topics = [Topic::new(TOPIC, draw.partitions(1, 3)), Topic::new(DEAD_LETTERS, 1)];
        vec![
            topics
                .into_iter()
                .chain(workers::internal_topics(draw))
                .fold(Cluster::new(DEFAULT_CLUSTER), Cluster::topic),
        ]
    }

    fn configure(&self, random: &mut Stream, config: &mut klamm_core::config::Config) {
        short_sessions(random, config);
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let (duration_ms, partitions) =
            (stage.faults_end().as_ms() as u32, i64::from(stage.clusters()[0].topics[0].partitions));
        let flaw = FLAWS.into_iter().zip(BUGS).find(|(_, bug)| stage.has_bug(bug.name)).map(|(flaw, _)| flaw);
        let (is_unversioned, random) = (stage.has_bug(UNVERSIONED.name), stage.random("server", 0));

        let draw = stage.draw();
        let kind = *draw.random.pick(if is_unversioned { &[Kind::Search][..] } else { self.kinds });
        let (records, wishes) =
            (i64::from(draw.records(30, 90)), history(draw, sink_config(kind), duration_ms, vary));
        let mut worker = WorkerConfig::distributed(&workers::properties(draw, false), [7; 32])
            .expect("the properties are valid");
        worker.runner.flaw = flaw;

        let (mut catalog, server) = (Catalog::default(), External::new(Server::new(random, is_unversioned)));
        klamm_connect_sinks::classes()
            .into_iter()
            .chain(stores::classes(stage))
            .for_each(|class| catalog.add(class));
        let record = |number: i64| ProducerRecord {
            partition: Some((number % partitions) as i32),
            key: Some((number % KEYS).to_string().into()),
            value: Some(
                if let Kind::Store(store) = kind { store.value(number) } else { json!({"number": number}) }
                    .to_string()
                    .into(),
            ),
            ..ProducerRecord::default()
        };
        let mut processes = workers::workers(stage, &worker, &catalog, &server);
        processes.extend([
            operator::operator(wishes),
            Source::of(TOPIC, (0..records).map(record).collect()).process(stage),
        ]);
        host(stage, processes, SinksChecker::new(kind, server, records, partitions))
    }
}

fn sink_config(kind: Kind) -> Config {
    let mut sink = match kind {
        Kind::Store(store) => store.config(),
        Kind::Http => config([
            ("connector.class", "io.confluent.connect.http.HttpSinkConnector"),
            ("http.api.url", "http://server/events"),
            ("request.body.format", "json"),
        ]),
        Kind::Search => config([
            ("connector.class", "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector"),
            ("connection.url", "http://server"),
        ]),
        Kind::Redis => config([
            ("connector.class", "com.redis.kafka.connect.RedisSinkConnector"),
            ("redis.uri", "redis://server"),
            ("redis.type", "STRING"),
        ]),
    };
    if kind != Kind::Redis {
        sink.extend(config([("max.retries", 1_000), ("retry.backoff.ms", 20)]));
    }
    sink.extend(config([
        ("name", "sink"),
        ("topics", TOPIC),
        ("key.converter", "org.apache.kafka.connect.storage.StringConverter"),
        ("value.converter", "org.apache.kafka.connect.json.JsonConverter"),
        ("value.converter.schemas.enable", "false"),
        ("errors.tolerance", "all"),
        ("errors.deadletterqueue.topic.name", DEAD_LETTERS),
    ]));
    sink
}

fn vary(draw: &mut Draw, sink: &mut Config) {
    let size = *draw.random.pick(&[1, 4, 100]);
    sink.extend(config([
        ("consumer.override.max.poll.records", size),
        ("producer.override.linger.ms", *draw.random.pick(&[0, 300, 1_500])),
    ]));
    stores::vary(draw, sink, size);
    if sink.contains_key("http.api.url") {
        sink.extend(config([("batch.max.size", size)]));
    } else if sink.contains_key("connection.url") {
        sink.extend(config([("batch.size", size), ("linger.ms", *draw.random.pick(&[0, 300]))]));
    }
}
