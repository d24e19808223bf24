//! What the planner needs from the cluster, and what it asks the caller to change there.

use std::collections::{BTreeMap, BTreeSet};

use klamm_schema::Definition;

use crate::catalog::Command;
use crate::explain::Explanation;
use crate::insert::InsertRow;
use crate::pull::PullQuery;
use crate::push::PushQuery;

/// What the caller must look up before a statement can be planned.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Needs {
    /// Topics.
    pub topics: BTreeSet<String>,
    /// Subjects of the registry, for their latest schemas.
    pub subjects: BTreeSet<String>,
    /// Ids of schemas.
    pub schema_ids: BTreeSet<i32>,
}

/// The results of the look-ups. What is absent does not exist.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Facts {
    /// The topics.
    pub topics: BTreeMap<String, TopicFacts>,
    /// The latest schema of each subject.
    pub subjects: BTreeMap<String, Definition>,
    /// The schemas with these ids.
    pub schemas: BTreeMap<i32, Definition>,
    /// The system time, for functions in constants.
    pub now_ms: i64,
    /// The seed of their random numbers.
    pub seed: u64,
}

/// A topic that exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TopicFacts {
    /// The number of partitions.
    pub partitions: i32,
    /// The replication factor.
    pub replicas: i16,
    /// `retention.ms`, if the caller knows it.
    pub retention_ms: Option<i64>,
}

impl TopicFacts {
    /// A topic whose retention is unknown.
    pub fn new(partitions: i32, replicas: i16) -> Self {
        Self { partitions, replicas, retention_ms: None }
    }
}

/// How to execute a statement.
#[derive(Clone, Debug)]
pub enum Plan {
    /// Change the catalogue.
    Command(Box<Prepared>),
    /// Do nothing, because of `IF EXISTS` or `IF NOT EXISTS`. This is the message for the user.
    Unchanged(String),
    /// Produce a record.
    Insert(InsertRow),
    /// Run a push query.
    Push(PushQuery),
    /// Run a pull query.
    Pull(Box<PullQuery>),
    /// Show a plan.
    Explain(Box<Explanation>),
}

/// A command, and the changes outside the catalogue that belong to it.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Prepared {
    /// The command to store and apply.
    pub command: Command,
    /// The topic to create first.
    pub create_topic: Option<NewTopic>,
    /// The schemas to register first.
    pub register: Vec<NewSchema>,
    /// The topic to delete afterwards.
    pub delete_topic: Option<String>,
    /// The subjects to delete afterwards, if they exist.
    pub delete_subjects: Vec<String>,
}

/// A topic to create.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct NewTopic {
    /// Its name.
    pub name: String,
    /// The number of partitions.
    pub partitions: i32,
    /// The replication factor, unless it is the broker's default.
    pub replicas: Option<i16>,
    /// Its settings.
    pub configs: Vec<(String, String)>,
}

/// A schema to register.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct NewSchema {
    /// The subject.
    pub subject: String,
    /// The schema.
    pub definition: Definition,
}

/// The topics for which the user of a statement needs permissions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Access {
    /// The topics that it reads or declares.
    pub reads: BTreeSet<String>,
    /// The topics that it writes.
    pub writes: BTreeSet<String>,
    /// The topics that it creates.
    pub creates: BTreeSet<String>,
    /// The topics that it deletes.
    pub deletes: BTreeSet<String>,
}

impl Prepared {
    pub(super) fn new(command: Command) -> Self {
        Self {
            command,
            create_topic: None,
            register: Vec::new(),
            delete_topic: None,
            delete_subjects: Vec::new(),
        }
    }
}

impl From<Prepared> for Plan {
    fn from(prepared: Prepared) -> Self {
        Self::Command(Box::new(prepared))
    }
}

impl Plan {
    /// The topics that it uses, other than internal ones.
    pub fn access(&self) -> Access {
        let mut access = Access::default();
        let read = match self {
            Self::Command(prepared) => {
                access.creates.extend(prepared.create_topic.iter().map(|topic| topic.name.clone()));
                access.deletes.extend(prepared.delete_topic.clone());
                let query = prepared.command.query();
                access.writes.extend(query.and_then(|query| Some(query.sink.as_ref()?.topic.clone())));
                query.map_or(prepared.command.source().map_or(&[][..], std::slice::from_ref), |query| {
                    &query.sources
                })
            }
            Self::Insert(row) => {
                access.writes.insert(row.target.topic.clone());
                &[]
            }
            Self::Push(query) => &query.sources,
            Self::Pull(query) => std::slice::from_ref(&query.source),
            Self::Unchanged(_) | Self::Explain(_) => &[],
        };
        access.reads.extend(read.iter().map(|source| source.topic.clone()));
        access
    }
}
