//! Change data capture of several tables from PostgreSQL or MySQL, with many kinds of column, and with changes of their definitions.

mod binlog;
mod checker;
mod database;
mod mysql;
mod signals;
mod types;

use std::sync::Arc;

use klamm_connect::WorkerConfig;
use klamm_connect_api::{Catalog, Config, ConnectorClass as _};
use klamm_connect_cdc::mysql::MySqlConnector;
use klamm_connect_cdc::postgres::{Flaw, PostgresConnector};
use klamm_service::DEFAULT_CLUSTER;
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::{
    Bug, CheckCode, Cluster, Draw, External, Stage, Topic, Workload, bootstrap_servers, host,
};

use crate::cdc::checker::{CHANGE, TWICE};
use crate::cdc::{self, JSON, clients};
use crate::connect::workers::{self, config};
use crate::connect::{history, operator};
use crate::groups::short_sessions;
use crate::support::ERROR;
use checker::{COLUMN, TablesChecker};

/// The last one is excluded from the capture.
const TABLES: [&str; 3] = ["items", "people", "secrets"];
const EXCLUDED: usize = 2;
const HISTORY: &str = "schema-history";

const RENAME_IGNORED: Bug =
    Bug::new("rename-ignored", "the PostgreSQL connector keeps the old name of a renamed column");

fn topic(table: &str) -> String {
    format!("db.public.{table}")
}

pub(crate) struct Tables {
    pub(crate) is_incremental: bool,
}

impl Workload for Tables {
    fn name(&self) -> &str {
        if self.is_incremental { "snapshots" } else { "tables" }
    }

    fn description(&self) -> &str {
        if self.is_incremental {
            return "incremental snapshots of PostgreSQL or MySQL tables, while rows and columns change";
        }
        "change data capture of several tables from a model of PostgreSQL or MySQL, with many column types and schema changes"
    }

    fn checks(&self) -> &[CheckCode] {
        if self.is_incremental {
            &[signals::CHUNK, COLUMN, CHANGE, TWICE, ERROR]
        } else {
            &[COLUMN, CHANGE, TWICE, ERROR]
        }
    }

    fn bugs(&self) -> &[Bug] {
        if self.is_incremental { &signals::BUGS } else { &[RENAME_IGNORED] }
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        let topics =
            TABLES.map(|table| Topic::new(topic(table), 1)).into_iter().chain([Topic::new(HISTORY, 1)]);
        let topics = topics.chain(self.is_incremental.then(|| Topic::new(signals::TOPIC, 1)));
        vec![topics.chain(workers::internal_topics(draw)).fold(Cluster::new(DEFAULT_CLUSTER), Cluster::topic)]
    }

    fn configure(&self, random: &mut Stream, config: &mut klamm_core::config::Config) {
        short_sessions(random, config);
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let (duration_ms, flaw) = (
            stage.faults_end().as_ms() as u32,
            stage.has_bug(RENAME_IGNORED.name).then_some(Flaw::RenameIgnored),
        );
        let flaw = flaw.or(signals::FLAWS
            .into_iter()
            .zip(signals::BUGS)
            .find(|(_, bug)| stage.has_bug(bug.name))
            .map(|(flaw, _)| flaw));
        let draw = stage.draw();
        let (is_mysql, is_exactly_once) =
            (draw.random.chance(600_000) && flaw.is_none(), draw.random.chance(600_000));

        let mut source = if is_mysql { mysql_config(draw) } else { cdc::source_config(is_exactly_once) };
        source.extend(config([("table.exclude.list", format!("public.{}", TABLES[EXCLUDED]))]));
        if self.is_incremental {
            source.extend(signals::source_config(draw));
        }
        let source = history(draw, source, duration_ms, cdc::vary_source);
        let (database, script) = database::plan(draw, duration_ms, is_mysql, self.is_incremental);
        let database = External::new(database);

        let mut properties = workers::properties(draw, is_exactly_once);
        properties.extend(config([("key.converter", JSON), ("key.converter.schemas.enable", "false")]));
        properties.extend(config([("value.converter", JSON), ("value.converter.schemas.enable", "false")]));
        let worker = WorkerConfig::distributed(&properties, [7; 32]).expect("the properties are valid");
        let mut catalog = Catalog::default();
        catalog.add(Arc::new(PostgresConnector::with_flaw(flaw)));
        catalog.add(Arc::new(MySqlConnector::default()));

        let mut processes = workers::workers(stage, &worker, &catalog, &database);
        processes.extend([operator::operator(source), clients::process(script, &database)]);
        processes.extend(self.is_incremental.then(|| signals::process(stage)));
        host(stage, processes, TablesChecker::new(is_exactly_once, self.is_incremental, database))
    }
}

fn mysql_config(draw: &mut Draw) -> Config {
    config([
        ("name", "source"),
        ("connector.class", MySqlConnector::default().name()),
        ("database.hostname", clients::SOURCE_HOST),
        ("database.user", "user"),
        ("database.server.id", "9"),
        ("topic.prefix", "db"),
        ("retriable.restart.connector.wait.ms", "500"),
        ("snapshot.locking.mode", *draw.random.pick(&["minimal", "extended", "none"])),
        // Their events are larger than the smallest segments of a simulated cluster.
        ("include.schema.changes", "false"),
        ("schema.history.internal.kafka.topic", HISTORY),
        ("schema.history.internal.kafka.bootstrap.servers", &bootstrap_servers(DEFAULT_CLUSTER)),
    ])
}
