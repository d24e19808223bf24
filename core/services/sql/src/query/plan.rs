//! The physical plan of a query: compiled expressions over rows of known shape.

use std::fmt;
use std::sync::Arc;

use klamm_sql_expr::{Compiled, CompiledAggregate, CompiledTableFunction};
use klamm_sql_formats::Layout;
use klamm_sql_syntax::{JoinKind, WindowKind};

use crate::catalog::{Column, KeyWindow, Source};

/// A query that has passed all checks.
#[derive(Clone)]
pub(crate) struct QueryPlan {
    pub(crate) root: Node,
    /// The result. The rows of a persistent query have only its value columns; other rows have all.
    pub(crate) columns: Vec<Column>,
    /// For each column, the part of the key that it shows. A tombstone has only those.
    pub(crate) key_parts: Vec<Option<Extra>>,
    /// `ORDER BY`. Its values follow the columns in each row.
    pub(crate) order: Vec<Order>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Order {
    pub(crate) descending: bool,
    pub(crate) nulls_first: bool,
}

/// A source or a stateful operator, and the stateless steps after it, which run as one processor.
#[derive(Clone)]
pub(crate) struct Node {
    pub(crate) input: Input,
    pub(crate) steps: Vec<Step>,
    /// One line for each step that EXPLAIN shows.
    pub(crate) descriptions: Vec<String>,
    pub(crate) is_table: bool,
    /// Whether a row that fails a filter gives a tombstone only if the previous row of its key has passed.
    pub(crate) is_filtered: bool,
    pub(crate) window: Option<KeyWindow>,
    /// The encoding of the key that has chosen the partition of each record; `None` after the key has changed.
    pub(crate) partitioning: Option<KeyEncoding>,
    /// How long rows last in a store of this table.
    pub(crate) row_ttl_ms: Option<i64>,
}

#[derive(Clone)]
pub(crate) enum Input {
    /// Rows have all value columns, and NULL in those that are not decoded. They grow to `width` values.
    Source {
        source: Arc<Source>,
        decoded: Vec<bool>,
        width: usize,
    },
    Join(Box<Join>),
    /// Rows have the state of each aggregate.
    Aggregate(Box<Aggregate>),
}

/// How a key is serialized.
#[derive(Clone, Debug)]
pub(crate) enum KeyEncoding {
    /// As in a topic of the user.
    External(Layout),
    Internal,
}

#[derive(Clone)]
pub(crate) struct Join {
    /// The prefix of its stores and topics.
    pub(crate) name: String,
    pub(crate) kind: JoinKind,
    pub(crate) method: JoinMethod,
    pub(crate) left: JoinSide,
    pub(crate) right: JoinSide,
    /// The encoding by which both sides are partitioned; for a foreign key, the right side.
    pub(crate) encoding: KeyEncoding,
    /// Everything that gives its state a meaning.
    pub(crate) description: String,
}

#[derive(Clone)]
pub(crate) struct JoinSide {
    pub(crate) node: Node,
    /// The number of values that it adds to the joined row.
    pub(crate) width: usize,
    pub(crate) is_repartitioned: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JoinMethod {
    /// Without a grace period, unmatched rows are emitted at once.
    Streams {
        before_ms: i64,
        after_ms: i64,
        grace_ms: Option<i64>,
    },
    StreamTable,
    Tables,
    /// The foreign key follows the values of the left row.
    ForeignKey,
}

#[derive(Clone)]
pub(crate) struct Aggregate {
    /// Its rows have the arguments of the functions, and then `key_width` values of the new key.
    pub(crate) input: Node,
    /// Zero if the key stays, or if there is a single group.
    pub(crate) key_width: usize,
    pub(crate) is_repartitioned: bool,
    pub(crate) functions: Arc<[CompiledAggregate]>,
    pub(crate) windows: Option<Windows>,
    /// Everything that gives its state a meaning.
    pub(crate) description: String,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Windows {
    pub(crate) kind: WindowKind,
    pub(crate) grace_ms: i64,
    pub(crate) retention_ms: i64,
    pub(crate) is_final: bool,
}

/// A stateless operation. Unless stated, a record without a row passes unchanged.
#[derive(Clone)]
pub(crate) enum Step {
    /// Removes a key that this layout reads from, or writes as, null.
    NullKey(Layout),
    /// The same for the row.
    NullRow(Layout),
    Append(Vec<Extra>),
    /// Drops the records of a stream that fail, or that have no row.
    Where(Compiled),
    /// Drops the records that a later `Where` would certainly drop, and leaves the errors to that.
    Prefilter(Compiled),
    /// Turns the rows of a table that fail into tombstones.
    Keep(Compiled),
    /// Drops the records that have no row.
    RequireRow,
    /// Replaces the key. An expression with `true` reads only the old key, which has `key_width` values, and is evaluated on it.
    Rekey {
        parts: Vec<(Compiled, bool)>,
        key_width: usize,
    },
    /// Removes a key whose only value is NULL.
    NullJoinKey,
    /// Moves this many values from the end of the row into the key, and drops the record if one is NULL.
    Group(usize),
    /// Appends the results of table functions, and gives one record for each. Only the values that are `kept` are copied.
    Explode {
        functions: Vec<CompiledTableFunction>,
        kept: Vec<bool>,
    },
    /// Replaces the states of aggregates by their results.
    Results(Arc<[CompiledAggregate]>),
    Project(Projection),
    /// Sets the timestamp from a column.
    Timestamp(crate::run::TimestampRule),
}

/// A value that is not in the record's value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Extra {
    Key(usize),
    WindowStart,
    WindowEnd,
    Timestamp,
    Partition,
    Offset,
    Headers,
    Header(String),
}

/// The values of a new row.
#[derive(Clone)]
pub(crate) struct Projection {
    pub(crate) outputs: Vec<Output>,
    /// Whether each value can be written to its position in the old row, because no later output reads that.
    pub(crate) is_in_place: bool,
}

#[derive(Clone)]
pub(crate) enum Output {
    Key(usize),
    /// A value of the old row that no later output reads.
    Move(usize),
    Compute(Compiled),
}

impl fmt::Debug for QueryPlan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("QueryPlan").field("columns", &self.columns).finish_non_exhaustive()
    }
}

impl Node {
    pub(crate) fn new(
        input: Input,
        is_table: bool,
        window: Option<KeyWindow>,
        encoding: KeyEncoding,
    ) -> Self {
        Self {
            input,
            steps: Vec::new(),
            descriptions: Vec::new(),
            is_table,
            is_filtered: false,
            window,
            partitioning: Some(encoding),
            row_ttl_ms: None,
        }
    }

    /// Adds a step that EXPLAIN shows.
    pub(crate) fn push(&mut self, step: Step, description: String) {
        self.steps.push(step);
        self.descriptions.push(description);
    }

    /// The nodes that it reads, and whether it does so through a repartition topic.
    pub(crate) fn parents(&self) -> Vec<(&Self, bool)> {
        match &self.input {
            Input::Source { .. } => Vec::new(),
            Input::Join(join) => {
                [&join.left, &join.right].map(|side| (&side.node, side.is_repartitioned)).into()
            }
            Input::Aggregate(aggregate) => vec![(&aggregate.input, aggregate.is_repartitioned)],
        }
    }

    pub(crate) fn has_foreign_key_join(&self) -> bool {
        matches!(&self.input, Input::Join(join) if join.method == JoinMethod::ForeignKey)
            || self.parents().iter().any(|(parent, _)| parent.has_foreign_key_join())
    }

    /// The descriptions of all stateful operators. Two plans can share their state if these are equal.
    pub(crate) fn state(&self) -> Vec<&str> {
        let own = match &self.input {
            Input::Source { .. } => None,
            Input::Join(join) => Some(join.description.as_str()),
            Input::Aggregate(aggregate) => Some(aggregate.description.as_str()),
        };
        self.parents().into_iter().flat_map(|(parent, _)| parent.state()).chain(own).collect()
    }
}

impl KeyEncoding {
    /// Whether the bytes depend only on the value. Those of a registry's format also have the id of a schema.
    pub(crate) fn is_reproducible(&self) -> bool {
        match self {
            Self::External(layout) => !layout.format.kind.uses_registry(),
            Self::Internal => true,
        }
    }

    /// Whether equal keys of one column have equal bytes in both.
    pub(crate) fn agrees_with(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::External(this), Self::External(other)) => {
                self.is_reproducible() && this.format == other.format
            }
            (Self::Internal, Self::Internal) => true,
            _ => false,
        }
    }
}
