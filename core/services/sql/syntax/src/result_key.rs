//! Finds the columns that identify a row in the result of a push query, which the response does not mark.

use crate::{Expr, Query, SelectItem};

/// A column of the result.
pub enum Key {
    Named(String),
    At(usize),
}

impl Key {
    pub fn position(&self, names: &[&str]) -> Option<usize> {
        match self {
            Self::Named(name) => names.iter().position(|it| it == name),
            Self::At(position) => Some(*position),
        }
    }
}

/// The key, if all of it is selected. `table` has the key columns of the query's source, and whether it is windowed.
pub fn of_query(query: &Query, table: Option<(Vec<&str>, bool)>) -> Option<Vec<Key>> {
    let (mut keys, is_windowed) = match (query.group_by.is_empty(), query.joins.is_empty()) {
        (false, _) => (query.group_by.clone(), query.window.is_some()),
        (true, true) => table
            .filter(|(names, _)| !names.is_empty())
            .map(|(names, is_windowed)| (names.into_iter().map(Expr::column).collect(), is_windowed))?,
        (true, false) => return None,
    };
    if is_windowed {
        keys.push(Expr::column("WINDOWSTART"));
    }
    keys.iter().map(|key| selected(query, key)).collect()
}

fn selected(query: &Query, key: &Expr) -> Option<Key> {
    let column = key.as_column().map(|(_, name)| name);
    let is_key = |expr: &Expr| {
        expr == key
            || (query.joins.is_empty()
                && column.is_some()
                && expr.as_column().map(|(_, name)| name) == column)
    };
    for (position, item) in query.select.iter().enumerate() {
        match item {
            SelectItem::Expr { expr, .. } if is_key(expr) => return Some(Key::At(position)),
            SelectItem::Expr { .. } => {}
            SelectItem::All { .. } => return column.map(|name| Key::Named(name.to_owned())),
            SelectItem::StructAll { .. } => return None,
        }
    }
    None
}
