//! The workloads `mongodb` and `mqtt`: a source connector on three workers, and a server whose clients write numbers.

mod checker;
mod server;

use klamm_connect::WorkerConfig;
use klamm_connect_api::{Catalog, Config};
use klamm_connect_sinks::flaw::Flaw;
use klamm_service::DEFAULT_CLUSTER;
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::{Bug, CheckCode, Cluster, Draw, External, Stage, Topic, Workload, host};

use crate::cdc::checker::{CHANGE, TWICE};
use crate::cdc::{JSON, clients};
use crate::connect::workers::{self, config};
use crate::connect::{history, operator};
use crate::groups::short_sessions;
use crate::support::ERROR;
use checker::{MESSAGE, SourcesChecker};
use server::Server;

const TOPIC: &str = "source.db.items";
const FLAWS: [Flaw; 3] = [Flaw::AcknowledgesEarly, Flaw::ResumesFromNow, Flaw::LostOplogIgnored];
const BUGS: [Bug; 3] = [
    Bug::new("acknowledges-early", "the MQTT source acknowledges a message before Kafka has it"),
    Bug::new("resumes-from-now", "after an error, a change stream is opened without the resume token"),
    Bug::new("lost-oplog-ignored", "no snapshot follows when the oplog lacks the resume token"),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sources {
    MongoDb,
    Mqtt,
}

impl Workload for Sources {
    fn name(&self) -> &str {
        if *self == Self::Mqtt { "mqtt" } else { "mongodb" }
    }

    fn description(&self) -> &str {
        match self {
            Self::Mqtt => "the MQTT source with a persistent session, and a server that closes connections",
            Self::MongoDb => {
                "change data capture from a model of MongoDB, with elections and an oplog that loses changes"
            }
        }
    }

    fn checks(&self) -> &[CheckCode] {
        if *self == Self::Mqtt { &[MESSAGE, ERROR] } else { &[CHANGE, TWICE, ERROR] }
    }

    fn bugs(&self) -> &[Bug] {
        if *self == Self::Mqtt { &BUGS[..1] } else { &BUGS[1..] }
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        vec![
            workers::internal_topics(draw)
                .into_iter()
                .chain([Topic::new(TOPIC, 1)])
                .fold(Cluster::new(DEFAULT_CLUSTER), Cluster::topic),
        ]
    }

    fn configure(&self, random: &mut Stream, config: &mut klamm_core::config::Config) {
        short_sessions(random, config);
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let flaw = FLAWS.into_iter().zip(BUGS).find(|(_, bug)| stage.has_bug(bug.name)).map(|(flaw, _)| flaw);
        let (duration_ms, draw) = (stage.faults_end().as_ms() as u32, stage.draw());
        let (is_exactly_once, (server, script)) =
            (draw.random.chance(600_000), Server::plan(*self, draw, duration_ms));
        let wishes = history(draw, self.config(), duration_ms, vary);
        let worker = WorkerConfig::distributed(&workers::properties(draw, is_exactly_once), [7; 32])
            .expect("the properties are valid");

        let (mut catalog, server) = (Catalog::default(), External::new(server));
        klamm_connect_mongodb::classes(flaw)
            .into_iter()
            .chain(klamm_connect_mqtt::classes(flaw))
            .for_each(|class| catalog.add(class));
        let mut processes = workers::workers(stage, &worker, &catalog, &server);
        processes.extend([operator::operator(wishes), clients::process(script, &server)]);
        host(stage, processes, SourcesChecker::new(is_exactly_once, server))
    }
}

impl Sources {
    fn config(self) -> Config {
        let mut source = match self {
            Self::Mqtt => config([
                ("connector.class", "MqttSource"),
                ("mqtt.server.uri", "tcp://server"),
                ("mqtt.topics", "#"),
                ("mqtt.qos", "1"),
                ("mqtt.clean.session.enabled", "false"),
                ("kafka.topic", TOPIC),
            ]),
            Self::MongoDb => config([
                ("connector.class", "MongoDbConnector"),
                ("mongodb.connection.string", "mongodb://server"),
                ("topic.prefix", "source"),
                ("snapshot.mode", "when_needed"),
                ("value.converter", JSON),
                ("value.converter.schemas.enable", "false"),
            ]),
        };
        source.extend(config([
            ("name", "source"),
            ("key.converter", JSON),
            ("key.converter.schemas.enable", "false"),
        ]));
        source
    }
}

fn vary(draw: &mut Draw, source: &mut Config) {
    source.extend(config([("transaction.boundary", draw.random.pick(&["poll", "interval"]))]));
    source.extend(config([
        ("producer.override.linger.ms", draw.random.pick(&[0, 5, 300])),
        ("max.batch.size", draw.random.pick(&[1, 3, 100])),
    ]));
}
