//! Aggregates that keep all values.

use std::sync::Arc;

use klamm_schema::Value;
use klamm_sql_expr::{Aggregate, Args, Call, Function, equals};
use klamm_sql_syntax::SqlError;

use super::state::{CATEGORY, Done, damaged, items_mut};
use crate::define::{BoundAggregate, Define};
use crate::values::Typed;

const HISTOGRAM_KEYS: usize = 1_000;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new(
            "COLLECT_LIST",
            CATEGORY,
            "All values, including NULL, in the order of arrival. The setting ksql.functions.collect_list.limit limits their number.",
        )
        .aggregate(&["(value T) -> ARRAY<T>"], |call| collect(call, "ksql.functions.collect_list.limit", false)),
        Function::new(
            "COLLECT_SET",
            CATEGORY,
            "The distinct values, including NULL, in the order of arrival. The setting ksql.functions.collect_set.limit limits their number.",
        )
        .aggregate(&["(value T) -> ARRAY<T>"], |call| collect(call, "ksql.functions.collect_set.limit", true)),
        Function::new("HISTOGRAM", CATEGORY, "How often each string occurs, for the first 1000 distinct strings.")
            .aggregate(&["(value STRING) -> MAP<STRING, BIGINT>"], |_| Ok(Arc::new(Tally::Histogram))),
        Function::new("ATTR", CATEGORY, "The value if it is the same in all rows, else NULL.")
            .aggregate(&["(value T) -> T"], |_| Ok(Arc::new(Tally::Attribute))),
    ]
}

fn collect(call: &Call<'_>, setting: &str, is_set: bool) -> BoundAggregate {
    let limit = call.settings.get(setting).map_or(Ok(-1), |text| text.trim().parse::<i64>());
    let limit = limit.map_err(|_| SqlError::new(format!("The setting {setting} must be an integer")))?;
    Ok(Arc::new(Collect { limit: limit.try_into().unwrap_or(usize::MAX), is_set }))
}

/// The state is the result.
struct Collect {
    limit: usize,
    is_set: bool,
}

impl Collect {
    fn push(&self, items: &mut Vec<Value>, value: &Value) {
        if items.len() < self.limit && !(self.is_set && items.iter().any(|it| equals(it, value))) {
            items.push(value.clone());
        }
    }
}

impl Aggregate for Collect {
    fn initial(&self) -> Value {
        Value::Array(Vec::new())
    }

    fn add(&self, state: &mut Value, args: Args<'_>) -> Done {
        items_mut(state).map(|items| self.push(items, &args[0]))
    }

    fn can_undo(&self) -> bool {
        !self.is_set
    }

    fn undo(&self, state: &mut Value, args: Args<'_>) -> Done {
        let items = items_mut(state)?;
        if let Some(index) = items.iter().rposition(|it| equals(it, &args[0])) {
            items.remove(index);
        }
        Ok(())
    }

    fn merge(&self, state: &mut Value, other: Value) -> Done {
        items_mut(state).map(|items| other.items().iter().for_each(|value| self.push(items, value)))
    }

    fn result(&self, state: &Value) -> Value {
        state.clone()
    }
}

/// The state is a map from each value to its count, which is positive.
#[derive(PartialEq)]
enum Tally {
    Histogram,
    Attribute,
}

impl Tally {
    fn change(&self, state: &mut Value, value: &Value, amount: i64) -> Done {
        let Value::Map(counts) = state else { return Err(damaged()) };
        match counts.iter().position(|entry| equals(&entry.0, value)) {
            Some(index) => match counts[index].1.integer().saturating_add(amount) {
                ..=0 => drop(counts.remove(index)),
                count => counts[index].1 = Value::Int64(count),
            },
            None if *self == Self::Histogram && (value.is_null() || counts.len() >= HISTOGRAM_KEYS) => {}
            None => counts.extend((amount > 0).then(|| (value.clone(), Value::Int64(amount)))),
        }
        Ok(())
    }
}

impl Aggregate for Tally {
    fn initial(&self) -> Value {
        Value::Map(Vec::new())
    }

    fn add(&self, state: &mut Value, args: Args<'_>) -> Done {
        self.change(state, &args[0], 1)
    }

    fn can_undo(&self) -> bool {
        true
    }

    fn undo(&self, state: &mut Value, args: Args<'_>) -> Done {
        self.change(state, &args[0], -1)
    }

    fn merge(&self, state: &mut Value, other: Value) -> Done {
        other.entries().iter().try_for_each(|(value, count)| self.change(state, value, count.integer()))
    }

    fn result(&self, state: &Value) -> Value {
        match (self, state.entries()) {
            (Self::Histogram, _) => state.clone(),
            (Self::Attribute, [(only, _)]) => only.clone(),
            (Self::Attribute, _) => Value::Null,
        }
    }
}
