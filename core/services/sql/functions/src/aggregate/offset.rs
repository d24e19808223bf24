//! Aggregates that keep the first or last values.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use klamm_schema::Value;
use klamm_sql_expr::{Aggregate, Args, Call, Function};
use klamm_sql_syntax::SqlType;

use super::state::{self, CATEGORY, Done, items_mut};
use crate::define::{BoundAggregate, Define};
use crate::values::Typed;

const SIGNATURES: &[&str] = &[
    "(value T) -> T",
    "(value T, ignore_nulls BOOLEAN) -> T",
    "(value T, n INT) -> ARRAY<T>",
    "(value T, n INT, ignore_nulls BOOLEAN) -> ARRAY<T>",
];

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new(
            "EARLIEST_BY_OFFSET",
            CATEGORY,
            "The first value, or the first n, in the order of arrival. NULL is ignored by default.",
        )
        .aggregate(SIGNATURES, |call| bind(call, false)),
        Function::new(
            "LATEST_BY_OFFSET",
            CATEGORY,
            "The last value, or the last n, in the order of arrival. NULL is ignored by default.",
        )
        .aggregate(SIGNATURES, |call| bind(call, true)),
    ]
}

fn bind(call: &Call<'_>, is_latest: bool) -> BoundAggregate {
    let is_array = call.ty(1) == Some(&SqlType::Integer);
    let count = if is_array { state::count(call, 1)? } else { 1 };
    let flag = 1 + usize::from(is_array);
    let keeps_nulls = flag < call.types.len() && *state::literal(call, flag)? == Value::Boolean(false);
    Ok(Arc::new(ByOffset { is_latest, is_array, count, keeps_nulls, sequence: AtomicI64::new(0) }))
}

/// The state is an array of structs, each of a sequence number and a value, in the order of arrival.
struct ByOffset {
    is_latest: bool,
    is_array: bool,
    count: usize,
    keeps_nulls: bool,
    /// The next sequence number. It orders the values of sessions that merge, which may have arrived in any order.
    sequence: AtomicI64,
}

impl ByOffset {
    /// After a restart, the numbers continue above those of the restored states.
    fn next_sequence(&self, entries: &[Value]) -> i64 {
        let floor = entries.last().map_or(0, |last| sequence(last).saturating_add(1));
        self.sequence.fetch_max(floor, Ordering::Relaxed);
        self.sequence.fetch_add(1, Ordering::Relaxed)
    }

    fn trim(&self, entries: &mut Vec<Value>) {
        if self.is_latest {
            entries.drain(..entries.len().saturating_sub(self.count));
        }
        entries.truncate(self.count);
    }
}

fn sequence(entry: &Value) -> i64 {
    entry.items().first().map_or(0, Typed::integer)
}

impl Aggregate for ByOffset {
    fn initial(&self) -> Value {
        Value::Array(Vec::new())
    }

    fn add(&self, state: &mut Value, args: Args<'_>) -> Done {
        let entries = items_mut(state)?;
        if (self.keeps_nulls || !args[0].is_null()) && (self.is_latest || entries.len() < self.count) {
            entries.push(Value::Struct(vec![Value::Int64(self.next_sequence(entries)), args[0].clone()]));
            self.trim(entries);
        }
        Ok(())
    }

    fn merge(&self, state: &mut Value, mut other: Value) -> Done {
        let entries = items_mut(state)?;
        entries.append(items_mut(&mut other)?);
        entries.sort_by_key(sequence);
        self.trim(entries);
        Ok(())
    }

    fn result(&self, state: &Value) -> Value {
        let mut values = state.items().iter().filter_map(|entry| entry.items().get(1)).cloned();
        if self.is_array { Value::Array(values.collect()) } else { values.next().unwrap_or_default() }
    }
}
