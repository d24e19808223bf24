//! The columns that an expression can refer to.

use klamm_sql_syntax::{Expr, Name, SqlError, SqlType, quote_name};

/// A position in the row, and the type of the values there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Slot {
    /// The position.
    pub index: usize,
    /// The type.
    pub ty: SqlType,
}

/// Resolves the names in an expression.
pub trait Scope {
    /// The column `name` or `source.name`. An error without a position gets that of the reference.
    fn column(&self, source: Option<&Name>, name: &Name) -> Result<Slot, SqlError>;

    /// The slot that already holds the value of an expression, such as a grouping key or an aggregate.
    ///
    /// It is asked first, for every subexpression except literals.
    fn computed(&self, _expr: &Expr) -> Option<Slot> {
        None
    }
}

/// A scope of columns without sources, in the order of the row.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Columns(pub Vec<(String, SqlType)>);

impl Scope for Columns {
    fn column(&self, source: Option<&Name>, name: &Name) -> Result<Slot, SqlError> {
        if let Some(source) = source {
            return Err(SqlError::new(format!("Column {source}.{name} cannot be resolved")));
        }
        match self.0.iter().position(|(column, _)| *column == name.text) {
            Some(index) => Ok(Slot { index, ty: self.0[index].1.clone() }),
            None => Err(SqlError::new(format!("Column {name} cannot be resolved"))
                .suggest(name.as_str(), self.0.iter().map(|(column, _)| quote_name(column)))),
        }
    }
}
