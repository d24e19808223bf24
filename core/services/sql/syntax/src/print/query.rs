//! Queries, with one clause on each line.

use std::fmt::{self, Display, Formatter};

use super::expr::Base;
use super::text::{commas, joined, optional, when};
use crate::ast::{
    Duration, Emit, Join, JoinKind, OrderItem, Query, Relation, SelectItem, Window, WindowKind, Within,
};

impl Display for Query {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.select.as_slice() {
            [only] => write!(f, "SELECT {only}")?,
            items => write!(f, "SELECT\n  {}", joined(items, ",\n  ", SelectItem::fmt))?,
        }
        write!(f, "\nFROM {}", self.from)?;
        self.joins.iter().try_for_each(|join| write!(f, "\n{join}"))?;
        optional("\nWINDOW ", self.window).fmt(f)?;
        optional("\nWHERE ", self.filter.as_ref()).fmt(f)?;
        list_clause(f, "GROUP BY", &self.group_by)?;
        list_clause(f, "PARTITION BY", &self.partition_by)?;
        optional("\nHAVING ", self.having.as_ref()).fmt(f)?;
        list_clause(f, "ORDER BY", &self.order_by)?;
        optional("\nEMIT ", self.emit).fmt(f)?;
        optional("\nLIMIT ", self.limit).fmt(f)
    }
}

fn list_clause(f: &mut Formatter<'_>, clause: &str, items: &[impl Display]) -> fmt::Result {
    if items.is_empty() { Ok(()) } else { write!(f, "\n{clause} {}", commas(items)) }
}

impl Display for SelectItem {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::All { source: Some(source), .. } => write!(f, "{source}.*"),
            Self::All { source: None, .. } => f.write_str("*"),
            Self::StructAll { base } => write!(f, "{}->*", Base(base)),
            Self::Expr { expr, alias } => write!(f, "{expr}{}", optional(" ", alias.as_ref())),
        }
    }
}

impl Display for Relation {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.name, optional(" ", self.alias.as_ref()))
    }
}

impl Display for Join {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} JOIN {}{} ON {}", self.kind, self.right, optional(" WITHIN ", self.within), self.on)
    }
}

impl Display for JoinKind {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Inner => "INNER",
            Self::Left => "LEFT OUTER",
            Self::Right => "RIGHT OUTER",
            Self::Full => "FULL OUTER",
        })
    }
}

impl Display for Within {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Self { before, after, grace, .. } = *self;
        let grace = optional(" GRACE PERIOD ", grace);
        if before == after { write!(f, "{before}{grace}") } else { write!(f, "({before}, {after}){grace}") }
    }
}

impl Display for Window {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.kind {
            WindowKind::Tumbling { size } => write!(f, "TUMBLING ( SIZE {size}"),
            WindowKind::Hopping { size, advance } => {
                write!(f, "HOPPING ( SIZE {size} , ADVANCE BY {advance}")
            }
            WindowKind::Session { gap } => write!(f, "SESSION ( {gap}"),
            WindowKind::Sliding { size } => write!(f, "SLIDING ( SIZE {size}"),
        }?;
        write!(
            f,
            "{}{} )",
            optional(" , RETENTION ", self.retention),
            optional(" , GRACE PERIOD ", self.grace)
        )
    }
}

impl Display for Duration {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.amount, self.unit)
    }
}

impl Display for Emit {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Self::Changes { "CHANGES" } else { "FINAL" })
    }
}

impl Display for OrderItem {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}{}", self.expr, when(self.descending, " DESC"), when(self.nulls_first, " NULLS FIRST"))
    }
}
