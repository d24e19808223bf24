//! Queries.

use super::expr::{Expr, Name, TimeUnit};
use crate::error::Span;

/// `SELECT ...`. The parser checks the grammar only: which clauses fit together is for the planner to decide.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Query {
    /// The SELECT list, not empty.
    pub select: Vec<SelectItem>,
    /// The leftmost source.
    pub from: Relation,
    /// The joins, from left to right.
    pub joins: Vec<Join>,
    /// `WINDOW`.
    pub window: Option<Window>,
    /// `WHERE`.
    pub filter: Option<Expr>,
    /// `GROUP BY`; empty without the clause.
    pub group_by: Vec<Expr>,
    /// `PARTITION BY`; empty without the clause.
    pub partition_by: Vec<Expr>,
    /// `HAVING`.
    pub having: Option<Expr>,
    /// `ORDER BY`, an extension for pull queries; empty without the clause.
    pub order_by: Vec<OrderItem>,
    /// `EMIT`, as written.
    pub emit: Option<Emit>,
    /// `LIMIT`, at most `i32::MAX`.
    pub limit: Option<u32>,
    /// The position.
    pub span: Span,
}

/// An item of the SELECT list.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant's comment shows its fields as SQL")]
pub enum SelectItem {
    /// `*` or `source.*`.
    All { source: Option<Name>, span: Span },
    /// `base->*`.
    StructAll { base: Expr },
    /// `expr [[AS] alias]`.
    Expr { expr: Expr, alias: Option<Name> },
}

/// A stream or table in FROM or JOIN.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Relation {
    /// The name of the stream or table.
    pub name: Name,
    /// The alias, as written.
    pub alias: Option<Name>,
}

impl Relation {
    /// The name that qualifies its columns: the alias, or else its own.
    pub fn qualifier(&self) -> &Name {
        self.alias.as_ref().unwrap_or(&self.name)
    }
}

/// `kind JOIN right [WITHIN ...] ON on`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Join {
    /// Which unmatched rows are kept.
    pub kind: JoinKind,
    /// The right side.
    pub right: Relation,
    /// The window of a stream-stream join.
    pub within: Option<Within>,
    /// The condition.
    pub on: Expr,
    /// The position.
    pub span: Span,
}

/// The kind of a join.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinKind {
    /// `[INNER] JOIN`.
    Inner,
    /// `LEFT [OUTER] JOIN`.
    Left,
    /// `RIGHT [OUTER] JOIN`.
    Right,
    /// `FULL [OUTER] JOIN`.
    Full,
}

/// `WITHIN d` or `WITHIN (before, after)`, with an optional grace period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Within {
    /// The first duration.
    pub before: Duration,
    /// The second duration; the same as the first if there is only one.
    pub after: Duration,
    /// `GRACE PERIOD`.
    pub grace: Option<Duration>,
    /// The position.
    pub span: Span,
}

/// `WINDOW kind (...)`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    /// The shape.
    pub kind: WindowKind,
    /// `RETENTION`.
    pub retention: Option<Duration>,
    /// `GRACE PERIOD`.
    pub grace: Option<Duration>,
    /// The position.
    pub span: Span,
}

/// The shape of a window. Durations may be zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant's comment shows its fields as SQL")]
pub enum WindowKind {
    /// `TUMBLING (SIZE size)`.
    Tumbling { size: Duration },
    /// `HOPPING (SIZE size, ADVANCE BY advance)`.
    Hopping { size: Duration, advance: Duration },
    /// `SESSION (gap)`.
    Session { gap: Duration },
    /// `SLIDING (SIZE size)`, an extension.
    Sliding { size: Duration },
}

/// A length of time such as `30 SECONDS`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Duration {
    /// The number of units, not negative.
    pub amount: i64,
    /// The unit.
    pub unit: TimeUnit,
}

impl Duration {
    /// The length in milliseconds, at most `i64::MAX`.
    pub fn millis(self) -> i64 {
        self.amount.saturating_mul(self.unit.millis())
    }

    /// Parses the value of a property such as `WINDOW_SIZE = '30 seconds'`.
    pub fn from_text(text: &str) -> Option<Self> {
        let mut words = text.split_whitespace();
        let amount = words.next()?.parse().ok().filter(|amount| *amount >= 0)?;
        let unit = TimeUnit::from_name(words.next()?)?;
        words.next().is_none().then_some(Self { amount, unit })
    }
}

/// The `EMIT` clause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Emit {
    /// `EMIT CHANGES`.
    Changes,
    /// `EMIT FINAL`.
    Final,
}

/// `expr [ASC | DESC] [NULLS FIRST | NULLS LAST]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OrderItem {
    /// The sort key.
    pub expr: Expr,
    /// `DESC`.
    pub descending: bool,
    /// `NULLS FIRST`. The default is last, in both directions.
    pub nulls_first: bool,
}
