//! Runs SQL statements against files of input and expected output records, without a broker or a registry.
//!
//! A [`Test`] is three files. Its statements go through the production planner, and each query runs in the test driver of
//! Kafka Streams. [`cases`] reads files with many tests. `docs/use/sql/testing.md` describes the files and the comparison.

#![forbid(unsafe_code)]

pub mod cases;
mod compare;
mod decode;
mod encode;
mod files;
mod json;
mod prepared;
mod session;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fmt;

use klamm_sql_syntax::SqlError;

pub use compare::Difference;
pub use prepared::{Prepared, Report};

use files::{FileRecord, PreparedTopic};
use json::Json;

/// Statements, their input, and the output that is expected.
#[derive(Clone, Debug, Default)]
pub struct Test {
    statements: String,
    settings: Vec<(String, String)>,
    topics: Vec<PreparedTopic>,
    inputs: Vec<FileRecord>,
    outputs: Vec<FileRecord>,
    /// The topics that are compared, also if no record is expected in them.
    compared: BTreeSet<String>,
}

/// Why a test has not passed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Failure {
    /// The input file is invalid, or one of its records does not fit the format of its topic.
    Input(String),
    /// The output file is invalid.
    Output(String),
    /// A statement was rejected.
    #[non_exhaustive]
    Rejected {
        /// The reason, with its position in the script.
        error: SqlError,
        /// Whether all other statements were accepted.
        is_last: bool,
    },
    /// A query has stopped with an error.
    Stopped(String),
    /// These topics differ from the output file.
    Differs(Vec<Difference>),
}

impl Test {
    /// A test without records, which only checks its statements.
    pub fn new(statements: impl Into<String>) -> Self {
        Self { statements: statements.into(), ..Self::default() }
    }

    /// Adds the topics and records of an input file.
    ///
    /// # Errors
    /// [`Failure::Input`].
    pub fn with_input(mut self, text: &str) -> Result<Self, Failure> {
        let file = file(text, &["inputs", "topics"]).map_err(Failure::Input)?;
        self.topics.extend(files::list(&file, "topics", PreparedTopic::read).map_err(Failure::Input)?);
        self.inputs.extend(files::list(&file, "inputs", FileRecord::read).map_err(Failure::Input)?);
        Ok(self)
    }

    /// Adds the records of an output file.
    ///
    /// # Errors
    /// [`Failure::Output`].
    pub fn with_output(mut self, text: &str) -> Result<Self, Failure> {
        let records =
            file(text, &["outputs"]).and_then(|file| files::list(&file, "outputs", FileRecord::read));
        records.map_err(Failure::Output)?.into_iter().for_each(|record| self.expect(record));
        Ok(self)
    }

    /// Gives a setting a value for all statements, whatever they set.
    #[must_use]
    pub fn with_setting(mut self, name: &str, value: &str) -> Self {
        self.settings.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Executes the statements and encodes the input. No query runs yet.
    ///
    /// # Errors
    /// A statement is rejected, or an input record cannot be encoded.
    pub fn prepare(&self) -> Result<Prepared, Failure> {
        Prepared::new(self)
    }

    /// Executes the statements, runs the queries, and compares their output.
    ///
    /// # Errors
    /// The test has not passed.
    pub fn run(&self) -> Result<Report, Failure> {
        self.prepare()?.run()
    }

    fn expect(&mut self, record: FileRecord) {
        self.compared.insert(record.topic.clone());
        self.outputs.push(record);
    }
}

/// Parses a file that has at least one of these lists, so that a test with a wrong file cannot pass.
fn file(text: &str, lists: &[&str]) -> Result<Json, String> {
    let json = Json::parse(text)?;
    match lists.iter().any(|name| json.member(name).is_some()) {
        true => Ok(json),
        false => Err(format!("expected an object with the list \"{}\"", lists[0])),
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Input(reason) => write!(f, "invalid input: {reason}"),
            Self::Output(reason) => write!(f, "invalid expected output: {reason}"),
            Self::Rejected { error, .. } => error.fmt(f),
            Self::Stopped(reason) => f.write_str(reason),
            Self::Differs(differences) => {
                f.write_str(&differences.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))
            }
        }
    }
}

impl std::error::Error for Failure {}
