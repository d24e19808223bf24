//! The checks of `CREATE OR REPLACE`.

use std::sync::Arc;

use klamm_sql_syntax::SqlError;

use crate::catalog::{Column, PersistentQuery, Source, noun};
use crate::query::QueryPlan;

/// Checks that everything that reads the old stream or table can read the new one.
pub(super) fn check_source(old: &Source, new: &Source) -> Result<(), SqlError> {
    let keeps_columns = old.value.columns.len() <= new.value.columns.len()
        && old.value_columns().zip(new.value_columns()).all(|(old, new)| old == new)
        && old.header_columns().all(|column| new.header_columns().any(|kept| kept == column));
    let changes = [
        (old.is_read_only, "it is read-only".to_owned()),
        (old.kind != new.kind, format!("the statement creates a {}", noun(new.kind))),
        (old.topic != new.topic, format!("its topic must remain {}", old.topic)),
        (
            !old.key_columns().eq(new.key_columns()),
            format!("its key must remain [{}]", Column::list(old.key_columns())),
        ),
        (!keeps_columns, format!("columns can only be added after [{}]", Column::list(&old.columns))),
        (old.key.format != new.key.format, "its key format must not change".to_owned()),
        (
            old.value.format != new.value.format || old.value.is_unwrapped != new.value.is_unwrapped,
            "its value format must not change".to_owned(),
        ),
        (old.window != new.window, "its windows must not change".to_owned()),
        (old.timestamp != new.timestamp, "its TIMESTAMP column must not change".to_owned()),
        (
            old.row_ttl_ms.is_some() != new.row_ttl_ms.is_some(),
            "ROW_TTL cannot be added or removed".to_owned(),
        ),
    ];
    changes
        .into_iter()
        .find(|(is_changed, _)| *is_changed)
        .map_or(Ok(()), |(_, reason)| Err(refusal(old, &reason)))
}

/// Makes `new` the next revision of the query that maintains `existing`, if it can continue from its offsets and state.
pub(super) fn query(
    existing: &Source,
    old: Option<&Arc<PersistentQuery>>,
    new: &mut PersistentQuery,
    plan: &QueryPlan,
) -> Result<(), SqlError> {
    new.sink.iter().try_for_each(|sink| check_source(existing, sink))?;
    if new.sources.iter().any(|source| source.name == existing.name) {
        return Err(refusal(existing, "the query would read its own result"));
    }
    let Some(old) = old else { return Ok(()) };
    let names = |query: &PersistentQuery| {
        query.sources.iter().map(|source| &*source.name).collect::<Vec<_>>().join(", ")
    };
    if names(old) != names(new) {
        return Err(refusal(existing, &format!("the query must still read {}", names(old))));
    }
    let old_plan = old.plan()?;
    let (before, after) = (old_plan.root.state(), plan.root.state());
    if before != after {
        let (before, after) = (before.join("; "), after.join("; "));
        return Err(refusal(
            existing,
            &format!("its state is for [{before}], but the new query needs [{after}]"),
        ));
    }
    (new.id, new.number) = (old.id.clone(), old.number);
    (new.revision, new.is_paused) = (old.revision.saturating_add(1), old.is_paused);
    Ok(())
}

fn refusal(old: &Source, reason: &str) -> SqlError {
    SqlError::new(format!("Cannot replace the {} {}: {reason}", noun(old.kind), old.name))
        .with_hint("Drop it and create it again, or create one with another name.")
}
