//! Aggregates that keep the smallest or largest values.

use std::cmp::Ordering;
use std::sync::Arc;

use klamm_schema::Value;
use klamm_sql_expr::{Aggregate, Args, Call, Function, compare};
use klamm_sql_syntax::{SqlError, SqlType};

use super::state::{self, CATEGORY, Done, items_mut};
use crate::define::{BoundAggregate, Define};
use crate::values::{ORDERED_TYPES, Typed};

pub(super) fn functions() -> Vec<Function> {
    let extremes = ORDERED_TYPES.map(|ty| format!("(value {ty}) -> {ty}"));
    let top = ORDERED_TYPES.map(|ty| format!("(value {ty}, k INT) -> ARRAY<{ty}>"));
    let top_with_others =
        ORDERED_TYPES.map(|ty| format!("(value {ty}, others ANY..., k INT) -> ARRAY<STRUCT>"));
    vec![
        Function::new("MIN", CATEGORY, "The smallest value that is not NULL.").aggregate(&extremes, |call| extreme(call, Ordering::Less)),
        Function::new("MAX", CATEGORY, "The largest value that is not NULL.").aggregate(&extremes, |call| extreme(call, Ordering::Greater)),
        Function::new(
            "TOPK",
            CATEGORY,
            "The k largest values that are not NULL, in descending order. With other columns, each element is a struct \
             with the fields sort_col, col0, col1 and so on, in lower case.",
        )
        .aggregate(&top, |call| top_values(call, false))
        .aggregate(&top_with_others, |call| top_values(call, false)),
        Function::new("TOPKDISTINCT", CATEGORY, "The k largest distinct values that are not NULL, in descending order.")
            .aggregate(&top, |call| top_values(call, true)),
    ]
}

fn extreme(call: &mut Call<'_>, wanted: Ordering) -> BoundAggregate {
    call.returns = call.ty(0).cloned();
    Ok(Arc::new(Extreme(wanted)))
}

fn top_values(call: &mut Call<'_>, is_distinct: bool) -> BoundAggregate {
    let columns: Option<Vec<SqlType>> = call.types[..call.types.len() - 1].iter().cloned().collect();
    let columns = columns.ok_or_else(|| SqlError::new("The type of a NULL argument is unknown; use CAST"))?;
    let count = state::count(call, columns.len())?;
    let names = std::iter::once("sort_col".to_owned()).chain((0..).map(|index| format!("col{index}")));
    call.returns = Some(SqlType::array(match &columns[..] {
        [only] => only.clone(),
        _ => SqlType::structure(names.zip(columns)),
    }));
    Ok(Arc::new(Top { count, is_distinct }))
}

/// The state is the result.
struct Extreme(Ordering);

impl Extreme {
    fn offer(&self, state: &mut Value, value: &Value) -> Done {
        if !value.is_null() && (state.is_null() || compare(value, state) == self.0) {
            *state = value.clone();
        }
        Ok(())
    }
}

impl Aggregate for Extreme {
    fn initial(&self) -> Value {
        Value::Null
    }

    fn add(&self, state: &mut Value, args: Args<'_>) -> Done {
        self.offer(state, &args[0])
    }

    fn merge(&self, state: &mut Value, other: Value) -> Done {
        self.offer(state, &other)
    }

    fn result(&self, state: &Value) -> Value {
        state.clone()
    }
}

/// The state is the result. Of equal values, the earlier comes first.
struct Top {
    count: usize,
    is_distinct: bool,
}

impl Top {
    fn offer(&self, state: &mut Value, key: &Value, element: impl FnOnce() -> Value) -> Done {
        let items = items_mut(state)?;
        let index = items.partition_point(|it| compare(sort_key(it), key).is_ge());
        let is_repeated =
            self.is_distinct && items[..index].last().is_some_and(|it| compare(it, key).is_eq());
        if !key.is_null() && index < self.count && !is_repeated {
            items.truncate(self.count - 1);
            items.insert(index, element());
        }
        Ok(())
    }
}

fn sort_key(element: &Value) -> &Value {
    element.items().first().unwrap_or(element)
}

impl Aggregate for Top {
    fn initial(&self) -> Value {
        Value::Array(Vec::new())
    }

    fn add(&self, state: &mut Value, args: Args<'_>) -> Done {
        self.offer(state, &args[0], || match &args.values()[..args.values().len() - 1] {
            [only] => (*only).clone(),
            columns => Value::Struct(columns.iter().copied().cloned().collect()),
        })
    }

    fn merge(&self, state: &mut Value, other: Value) -> Done {
        other.items().iter().try_for_each(|element| self.offer(state, sort_key(element), || element.clone()))
    }

    fn result(&self, state: &Value) -> Value {
        state.clone()
    }
}
