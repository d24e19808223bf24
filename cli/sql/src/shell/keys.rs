//! Finds the columns that identify a row in the result of a push query, which the response does not mark.

use klamm_sql_syntax::{Expr, Query, SelectItem};
use serde_json::json;

use super::api::Api;

/// A column of the result.
pub(super) enum Key {
    Named(String),
    At(usize),
}

impl Key {
    pub(super) fn position(&self, names: &[&str]) -> Option<usize> {
        match self {
            Self::Named(name) => names.iter().position(|it| it == name),
            Self::At(position) => Some(*position),
        }
    }
}

/// The key columns, if the query groups or reads a single table, and selects the whole key.
pub(super) async fn of_query(query: &Query, api: &Api) -> Option<Vec<Key>> {
    let (mut keys, is_windowed) = match (query.group_by.is_empty(), query.joins.is_empty()) {
        (false, _) => (query.group_by.clone(), query.window.is_some()),
        (true, true) => of_table(query, api).await?,
        (true, false) => return None,
    };
    if is_windowed {
        keys.push(Expr::column("WINDOWSTART"));
    }
    keys.iter().map(|key| selected(query, key)).collect()
}

async fn of_table(query: &Query, api: &Api) -> Option<(Vec<Expr>, bool)> {
    let response =
        api.call("/ksql", Some(&json!({"ksql": format!("DESCRIBE {};", query.from.name)}))).await.ok()?;
    let source = Some(&response[0]["sourceDescription"]).filter(|source| source["type"] == "TABLE")?;
    let keys = source["fields"].as_array()?.iter().filter(|field| field["type"] == "KEY");
    let keys: Vec<_> = keys.filter_map(|field| field["name"].as_str()).map(Expr::column).collect();
    (!keys.is_empty()).then(|| (keys, source["windowType"].is_string()))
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
