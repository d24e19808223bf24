//! Generated topologies and inputs, as data.
//!
//! The program in `net/interop/streams/reference` interprets the same data on Kafka Streams, so every operation here has its twin
//! there. All keys and values are strings. The functions of an operator are derived from the id of its step.

mod aggregation;
mod build;
mod drive;
mod functions;
mod generate;
mod inputs;
mod processors;
pub(crate) mod simulated;

use serde::{Deserialize, Serialize};

pub use drive::Results;

/// A topology and its input.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Case {
    pub(crate) steps: Vec<Step>,
    pub(crate) inputs: Vec<Input>,
}

/// One or a few calls of the DSL.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Step {
    pub(crate) id: u32,
    /// The ids of the earlier steps whose results it uses.
    pub(crate) from: Vec<u32>,
    #[serde(flatten)]
    pub(crate) operation: Operation,
}

/// A source reads the topic `in-ID`, and a sink writes `out-ID`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "op", rename_all = "snake_case")]
pub(crate) enum Operation {
    Stream {
        extractor: bool,
    },
    Table {
        store: Option<Store>,
    },
    GlobalTable,

    Filter {
        negated: bool,
    },
    MapValues,
    Map,
    SelectKey,
    FlatMap,
    FlatMapValues,
    Peek,
    Foreach,
    /// Two branches with predicates, and optionally a default branch.
    Split {
        default: bool,
    },
    /// Selects a branch of a split, and adds no operator.
    Branch {
        index: usize,
    },
    Merge,
    Repartition {
        named: bool,
    },
    Process {
        processor: Processor,
    },
    ProcessValues,
    To {
        dynamic: bool,
    },
    ToTable {
        store: Option<Store>,
    },

    Aggregate(Aggregate),

    StreamJoin {
        kind: Join,
        before: u64,
        after: u64,
        grace: u64,
    },
    StreamTableJoin {
        kind: Join,
        grace: Option<u64>,
    },
    GlobalJoin {
        kind: Join,
    },
    TableJoin {
        kind: Join,
        store: Option<Store>,
    },
    ForeignKeyJoin {
        kind: Join,
        store: Option<Store>,
    },

    TableFilter {
        negated: bool,
        store: Option<Store>,
    },
    TableMapValues {
        store: Option<Store>,
    },
    TransformValues {
        store: Option<Store>,
    },
    TableAggregate {
        function: Function,
        store: Option<Store>,
    },
    ToStream,
    SuppressUntilTimeLimit {
        limit: u64,
        max_records: Option<u64>,
    },

    SuppressUntilWindowCloses,
    /// A stream whose keys name their window.
    WindowedToStream,
    /// Writes the windowed keys in their binary format.
    WindowedTo,
}

/// An aggregation of a stream, or of two with `Cogroup`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Aggregate {
    pub(crate) function: Function,
    /// Groups by a new key.
    pub(crate) regroup: bool,
    pub(crate) window: Option<Window>,
    pub(crate) emit_final: bool,
    pub(crate) store: Option<Store>,
}

/// The argument `Materialized` of an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Store {
    Unnamed,
    /// `store-ID`.
    Named,
    /// `store-ID`, with this history retention.
    Versioned(u64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Function {
    Count,
    Reduce,
    Aggregate,
    Cogroup,
    /// The set of all values, which neither duplicates nor their order change. Only simulations use it.
    Collect,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum Window {
    Tumbling { size: u64, grace: u64 },
    Hopping { size: u64, advance: u64, grace: u64 },
    Sliding { size: u64, grace: u64 },
    Session { size: u64, grace: u64 },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Join {
    Inner,
    Left,
    Outer,
}

/// A processor, named after the feature that it uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Processor {
    KeyValueStore,
    WindowStore,
    SessionStore,
    VersionedStore,
    StreamTimePunctuation,
    WallClockPunctuation,
}

/// A record for the topic of a source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Input {
    /// The id of the source.
    pub(crate) to: u32,
    pub(crate) key: Option<String>,
    pub(crate) value: Option<String>,
    pub(crate) timestamp: i64,
    /// The value of its header `h`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) header: Option<String>,
    /// How far the wall clock advances before it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) wait: Option<u64>,
}

impl Case {
    /// The ids of the steps that read a topic.
    pub(crate) fn sources(&self) -> impl Iterator<Item = u32> {
        self.steps.iter().filter(|step| step.is_source()).map(|step| step.id)
    }

    pub(crate) fn output_topics(&self) -> Vec<String> {
        let topics = |step: &Step| match step.operation {
            Operation::To { dynamic: true } => vec![output_topic(step.id), other_output_topic(step.id)],
            Operation::To { .. } | Operation::WindowedTo => vec![output_topic(step.id)],
            _ => Vec::new(),
        };
        self.steps.iter().flat_map(topics).collect()
    }
}

impl Step {
    pub(crate) fn is_source(&self) -> bool {
        self.from.is_empty()
    }
}

pub(crate) fn input_topic(id: u32) -> String {
    format!("in-{id}")
}

pub(crate) fn output_topic(id: u32) -> String {
    format!("out-{id}")
}

/// The second topic of a sink that chooses the topic for each record.
pub(crate) fn other_output_topic(id: u32) -> String {
    format!("out-{id}-other")
}
