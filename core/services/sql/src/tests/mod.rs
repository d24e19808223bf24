//! Tests of what the files in `runner/cases` cannot show: commands, plans, push and pull queries, and the processing log.

mod budgets;
mod commands;
mod partitions;
mod pull;
mod running;
mod sweep;

use bytes::Bytes;
use klamm_sql_syntax::{SqlError, parse_statement};
use klamm_streams_core::{Record, TaskConfig, TestConfig, Topology, TopologyTestDriver};

use crate::{Catalog, Facts, Plan, Planner, Prepared, ProcessingLog, Settings, TopicFacts};

const ORDERS: &str = "CREATE STREAM orders (id STRING KEY, item STRING, n INT) \
                      WITH (kafka_topic='orders', value_format='JSON', partitions=3)";
const ITEMS: &str = "CREATE TABLE items (name STRING PRIMARY KEY, price INT, maker STRING) \
                     WITH (kafka_topic='items', value_format='JSON', partitions=3)";

/// A catalogue on a cluster that has only the topics that statements have created.
#[derive(Clone, Default)]
struct Session {
    catalog: Catalog,
    settings: Settings,
    facts: Facts,
}

impl Session {
    fn after(statements: &[&str]) -> Self {
        let mut session = Self::default();
        statements.iter().for_each(|sql| drop(session.execute(sql)));
        session
    }

    /// Plans with only the facts that the planner has asked for.
    fn plan(&self, sql: &str) -> Result<Plan, SqlError> {
        let statement = parse_statement(sql, self.catalog.types())?;
        let planner = Planner::new(&self.catalog, &self.settings);
        let (needs, mut facts) = (planner.needs(&statement), self.facts.clone());
        facts.topics.retain(|topic, _| needs.topics.contains(topic));
        planner.plan(&statement, sql, &facts).map_err(|error| error.locate(sql))
    }

    fn prepare(&self, sql: &str) -> Prepared {
        match self.plan(sql).unwrap_or_else(|error| panic!("{error}")) {
            Plan::Command(prepared) => *prepared,
            other => panic!("{sql} gives {other:?}"),
        }
    }

    fn execute(&mut self, sql: &str) -> crate::Applied {
        let prepared = self.prepare(sql);
        if let Some(topic) = prepared.create_topic {
            self.facts
                .topics
                .insert(topic.name, TopicFacts::new(topic.partitions, topic.replicas.unwrap_or(1)));
        }
        self.catalog.apply(&prepared.command).unwrap()
    }

    fn rejection(&self, sql: &str) -> String {
        self.plan(sql).expect_err(sql).to_string()
    }

    /// Runs the query that maintains a stream or table.
    fn start(&self, name: &str) -> TopologyTestDriver {
        let (query, log) = (self.catalog.creator(name).unwrap(), ProcessingLog::to_topic("log", true));
        driver(&query.topology(&log).unwrap(), query.task_config(&log, TaskConfig::default()))
    }
}

fn driver(topology: &Topology, task: TaskConfig) -> TopologyTestDriver {
    let mut config = TestConfig::default();
    config.task = task;
    TopologyTestDriver::with_config(topology, config).unwrap()
}

/// An empty value is a tombstone.
fn pipe(driver: &mut TopologyTestDriver, topic: &str, key: &str, value: &str, timestamp: i64) {
    let bytes = |text: &str| Some(Bytes::from(text.to_owned())).filter(|bytes| !bytes.is_empty());
    driver.pipe_bytes(topic, Record::new(bytes(key), bytes(value), timestamp)).unwrap();
}

fn values(driver: &mut TopologyTestDriver, topic: &str) -> Vec<String> {
    let records = driver.read_bytes(topic).into_iter();
    records.map(|record| String::from_utf8(record.value.unwrap_or_default().into()).unwrap()).collect()
}

/// Rows as `a,b; c,d`.
fn text(columns: &[crate::Column], rows: &[Vec<klamm_schema::Value>]) -> String {
    let cell = |(value, column): (&klamm_schema::Value, &crate::Column)| match value.is_null() {
        true => "null".to_owned(),
        false => klamm_sql_expr::to_text(value, &column.ty).to_string(),
    };
    let rows = rows.iter().map(|row| row.iter().zip(columns).map(cell).collect::<Vec<_>>().join(","));
    rows.collect::<Vec<_>>().join("; ")
}
