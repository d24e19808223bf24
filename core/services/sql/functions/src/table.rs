//! Table functions.

use std::sync::Arc;

use klamm_schema::Value;
use klamm_sql_expr::{Args, Context, EvalError, Function, Overload};

use crate::limits::{self, Size};
use crate::values::Typed;

const CATEGORY: &str = "TABLE";

pub(crate) fn functions() -> Vec<Function> {
    vec![
        Function::new("EXPLODE", CATEGORY, "One row for each element of an array; none for NULL.")
            .with(Overload::table("(array ARRAY<T>) -> T", |_| Ok(Arc::new(explode)))),
        Function::new(
            "CUBE_EXPLODE",
            CATEGORY,
            "One row for each distinct way to replace elements of an array with NULL. \
             For [1, 2] these are [NULL, NULL], [NULL, 2], [1, NULL] and [1, 2].",
        )
        .with(Overload::table("(array ARRAY<T>) -> ARRAY<T>", |_| Ok(Arc::new(cube_explode)))),
    ]
}

fn explode(args: Args<'_>, _: &mut dyn Context) -> Result<Vec<Value>, EvalError> {
    Ok(args[0].items().to_vec())
}

fn cube_explode(args: Args<'_>, _: &mut dyn Context) -> Result<Vec<Value>, EvalError> {
    let Value::Array(items) = &args[0] else { return Ok(Vec::new()) };
    let present: Vec<usize> = (0..items.len()).rev().filter(|index| !items[*index].is_null()).collect();
    let rows = 2_usize.saturating_pow(present.len().try_into().unwrap_or(u32::MAX));
    limits::check_elements(rows.saturating_mul(items.len())).map_err(EvalError::new)?;
    let mut size = Size::default();
    let row = |mask: usize| {
        let mut row = vec![Value::Null; items.len()];
        for (_, &index) in present.iter().enumerate().filter(|(bit, _)| mask >> bit & 1 == 1) {
            row[index] = items[index].clone();
        }
        let row = Value::Array(row);
        size.add(&row).map(|()| row).map_err(EvalError::new)
    };
    (0..rows).map(row).collect()
}
