//! The workload `sql`: clients send statements and pull queries to any of several servers, while queries process a topic.

mod checker;
mod pipeline;
mod poison;
mod scripts;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use klamm_core::config::Config;
use klamm_service::DEFAULT_CLUSTER;
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::{Bug, CheckCode, Cluster, Draw, Source, Stage, Topic, Workload, host};
use klamm_sql_server::Flaw;
use serde_json::Value;

use crate::client::Clients;
use crate::servers::{self, ERROR};
use crate::shared::Shared;
use checker::{CATALOG, LOST, RESULT, SqlChecker, UNCOMMITTED};
use pipeline::{INPUT, Pipeline};
use poison::{Operator, Poison, Progress, QUARANTINE};
use scripts::{Auditor, Deployer, Racer, Reader};

/// The command of a join, with its plan, is one record.
const COMMAND_BYTES_MAX: i32 = 16 << 10;

static BUGS: LazyLock<Vec<Bug>> =
    LazyLock::new(|| Flaw::ALL.iter().map(|flaw| Bug::new(flaw.slug(), flaw.description())).collect());

/// Statements at several servers, persistent queries under both guarantees, and pull queries.
#[derive(Clone, Copy, Debug)]
pub struct Sql;

/// What the clients have learned.
#[derive(Clone, Debug, Default)]
struct History {
    is_healed: bool,
    /// The number of input records that the producer has sent.
    sent: usize,
    /// The number of statements of the pipeline that were acknowledged.
    deployed: usize,
    /// The first input record that was sent after the query `LATE` was acknowledged.
    late_from: Option<usize>,
    /// Texts that must be in the catalogue, each with the statement that was acknowledged.
    created: BTreeMap<String, String>,
    /// The same for texts that must not be there.
    dropped: BTreeMap<String, String>,
    /// The ids of acknowledged commands that `/status` has not listed yet.
    unlisted: BTreeSet<String>,
    /// How far the query that keeps failing has come.
    poison: Progress,

    /// The rows that pull queries have returned, as JSON.
    pulled: BTreeSet<String>,
    /// The latest catalogue of each server since the faults have ended.
    catalogs: BTreeMap<u32, String>,
    /// The same for a scan of the table `TOTALS`.
    scans: BTreeMap<u32, Vec<Value>>,
}

impl Workload for Sql {
    fn name(&self) -> &str {
        "sql"
    }

    fn description(&self) -> &str {
        "SQL servers with persistent queries, and clients that send statements and pull queries to any of them"
    }

    fn checks(&self) -> &[CheckCode] {
        &[CATALOG, LOST, RESULT, UNCOMMITTED, QUARANTINE, ERROR]
    }

    fn bugs(&self) -> &[Bug] {
        &BUGS
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        vec![Cluster::new(DEFAULT_CLUSTER).topic(Topic::new(INPUT, draw.partitions(1, 2)))]
    }

    fn configure(&self, random: &mut Stream, config: &mut Config) {
        klamm_streams_sim::configure_broker(random, config);
        let topic = &mut config.topic;
        topic.max_message_bytes = topic.max_message_bytes.max(COMMAND_BYTES_MAX);
        topic.segment_bytes = topic.segment_bytes.max(COMMAND_BYTES_MAX);
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let (mut config, pipeline) = (servers::draw_config(stage), Pipeline::draw(stage.draw()));
        config.flaw = Flaw::ALL.iter().copied().find(|flaw| stage.has_bug(flaw.slug()));
        config.processing_log.creates_topic = false;
        for (name, value) in &pipeline.settings {
            config.settings.set(name, value).expect("the settings are valid");
        }
        let (servers, history) = (stage.draw().between(2, 3), Shared::<History>::default());
        let poison = Poison::draw(stage.draw());
        poison.into_iter().for_each(|poison| poison.configure(&mut config));
        let mut processes = servers::processes(stage, servers, &config);
        let inputs = pipeline.inputs.iter().map(|record| servers::to_produce(INPUT, record.clone()));
        processes.push(Source::of(INPUT, inputs.collect()).process(stage));
        let clients = Clients { servers, history: history.clone() };
        processes.extend([
            clients.process("deployer", 100, Deployer::new(&pipeline)),
            clients.process("racer", stage.draw().between(200, 1_000), Racer::default()),
            clients.process("reader", stage.draw().between(50, 300), Reader),
            clients.process("auditor", 500, Auditor),
        ]);
        if let Some(poison) = poison {
            history.lock().poison = Progress::Creating;
            processes.push(clients.process("operator", 400, Operator::new(poison, stage.draw())));
        }
        host(stage, processes, SqlChecker::new(pipeline, servers, history))
    }
}
