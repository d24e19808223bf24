//! A test whose statements have run: its queries, and the records of all topics.

use std::collections::BTreeSet;
use std::sync::Arc;

use klamm_sql::{Command, PersistentQuery, ProcessingLog};
use klamm_sql_formats::MemoryRegistry;
use klamm_streams_core::{BytesRecord, TestConfig, TopologyTestDriver};

use crate::session::Session;
use crate::{Failure, Test, compare, decode, encode};

/// The entries of the processing log that are kept.
const WARNINGS_MAX: usize = 100;
const LOG_TOPIC: &str = "default_ksql_processing_log";

/// A test whose statements were accepted.
#[derive(Debug)]
pub struct Prepared {
    test: Test,
    session: Session,
    warnings: Vec<String>,
}

/// A test that has passed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Report {
    /// The number of statements.
    pub statements: usize,
    /// The number of queries that have run.
    pub queries: usize,
    /// The number of records that were compared.
    pub outputs: usize,
}

impl Prepared {
    pub(crate) fn new(test: &Test) -> Result<Self, Failure> {
        let mut session = Session::new(&test.topics, &test.settings);
        session.execute(&test.statements)?;
        let mut unread = BTreeSet::new();
        for (index, record) in test.inputs.iter().enumerate() {
            let Some(source) = session.formats.get(&record.topic) else {
                unread.insert(&record.topic);
                continue;
            };
            let encoded = encode::record(source, &session.registry, record);
            let encoded = encoded.map_err(|reason| Failure::Input(format!("inputs[{index}]: {reason}")))?;
            session.records.push((record.topic.clone(), encoded));
        }
        let ignored = |topic| format!("no stream or table has the topic {topic}, so its input is ignored");
        Ok(Self { test: test.clone(), session, warnings: unread.into_iter().map(ignored).collect() })
    }

    /// Runs the queries and compares their output.
    ///
    /// # Errors
    /// A query has stopped, or the output differs.
    pub fn run(&mut self) -> Result<Report, Failure> {
        self.run_queries()?;
        self.compare(|topic| {
            self.records().iter().filter(|it| it.0 == topic).map(|it| it.1.clone()).collect()
        })
    }

    /// Gives each query, in the order of their creation, all records of its topics so far, and appends its output to them.
    ///
    /// # Errors
    /// A query has stopped.
    pub fn run_queries(&mut self) -> Result<(), Failure> {
        for query in self.queries() {
            let result = self.run_query(&query);
            result.map_err(|reason| {
                Failure::Stopped(format!("the query {} has stopped: {reason}", query.id))
            })?;
        }
        Ok(())
    }

    /// Compares the expected output with the records that `read` returns for each topic.
    ///
    /// # Errors
    /// [`Failure::Differs`].
    pub fn compare(&self, mut read: impl FnMut(&str) -> Vec<BytesRecord>) -> Result<Report, Failure> {
        let differences = self.test.compared.iter().filter_map(|topic| {
            let expected: Vec<_> = self.test.outputs.iter().filter(|record| record.topic == *topic).collect();
            let Some(source) = self.session.formats.get(topic) else { return Some(compare::unknown(topic)) };
            let actual: Vec<_> =
                read(topic).iter().map(|it| decode::record(source, self.registry(), it)).collect();
            compare::topic(topic, &expected, &actual)
        });
        let differences: Vec<_> = differences.collect();
        if !differences.is_empty() {
            return Err(Failure::Differs(differences));
        }
        Ok(Report {
            statements: self.session.statements,
            queries: self.queries().len(),
            outputs: self.test.outputs.len(),
        })
    }

    /// Ignored input, and the first entries of the processing log. They often explain a difference.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// The records of all topics in the order of their writing: inserted values, the input, and then the output of queries.
    pub fn records(&self) -> &[(String, BytesRecord)] {
        &self.session.records
    }

    /// Adds an input record that is encoded already.
    pub fn push(&mut self, topic: &str, record: BytesRecord) {
        self.session.records.push((topic.to_owned(), record));
    }

    /// The commands of the statements, in order.
    pub fn commands(&self) -> &[Command] {
        &self.session.commands
    }

    /// The topics that a stream or table has had at any time.
    pub fn topics(&self) -> impl Iterator<Item = &str> {
        self.session.formats.keys().map(String::as_str)
    }

    /// The schemas.
    pub fn registry(&self) -> &MemoryRegistry {
        &self.session.registry
    }

    /// The queries that run, in the order of their creation.
    pub fn queries(&self) -> Vec<Arc<PersistentQuery>> {
        let mut queries: Vec<_> =
            self.session.catalog.queries().filter(|it| !it.is_paused).cloned().collect();
        queries.sort_by_key(|query| query.number);
        queries
    }

    pub(crate) fn columns(&self, name: &str) -> Option<String> {
        self.session.catalog.source(name).map(|source| klamm_sql::Column::list(&source.columns))
    }

    fn run_query(&mut self, query: &PersistentQuery) -> Result<(), String> {
        let reads = |topic: &str| query.sources.iter().any(|source| source.topic == topic);
        let inputs: Vec<_> = self.records().iter().filter(|(topic, _)| reads(topic)).cloned().collect();
        if let Some(sink) = query.sink.as_ref().filter(|sink| reads(&sink.topic) && !inputs.is_empty()) {
            return Err(format!(
                "it reads its own output from the topic {}, so it may never end",
                sink.topic
            ));
        }
        let (log, mut config) = (&ProcessingLog::to_topic(LOG_TOPIC, false), TestConfig::default());
        config.task = query.task_config(log, config.task);
        config.task.budget.cache_bytes = 0;
        config.resources = Box::new(self.registry().clone());
        let topology = query.topology(log).map_err(|error| error.to_string())?;
        let mut driver =
            TopologyTestDriver::with_config(&topology, config).map_err(|error| error.to_string())?;
        for (topic, record) in inputs {
            driver.pipe_bytes(&topic, record).map_err(|error| error.to_string())?;
        }
        let entries =
            driver.read_bytes(LOG_TOPIC).into_iter().take(WARNINGS_MAX.saturating_sub(self.warnings.len()));
        self.warnings.extend(
            entries.filter_map(|entry| Some(format!("{}: {}", query.id, error_message(&entry.value?)?))),
        );
        if let Some(sink) = &query.sink {
            driver.read_bytes(&sink.topic).into_iter().for_each(|record| self.push(&sink.topic, record));
        }
        Ok(())
    }
}

fn error_message(entry: &[u8]) -> Option<String> {
    let entry: serde_json::Value = serde_json::from_slice(entry).ok()?;
    entry["message"]
        .as_object()?
        .values()
        .find_map(|details| details["errorMessage"].as_str())
        .map(Into::into)
}
