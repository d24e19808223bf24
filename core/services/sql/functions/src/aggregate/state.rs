//! What the aggregate functions share.

use klamm_schema::Value;
use klamm_sql_expr::{Call, EvalError};
use klamm_sql_syntax::SqlError;

use crate::values::Typed;

pub(super) const CATEGORY: &str = "AGGREGATE";

pub(super) type Done = Result<(), EvalError>;

/// The elements of a state that is an array, or the fields of one that is a struct.
pub(super) fn items_mut(state: &mut Value) -> Result<&mut Vec<Value>, EvalError> {
    match state {
        Value::Array(items) | Value::Struct(items) => Ok(items),
        _ => Err(damaged()),
    }
}

pub(super) fn damaged() -> EvalError {
    EvalError::new("the stored state does not belong to this aggregate function")
}

/// A parameter, which configures the function and so cannot depend on the row.
pub(super) fn literal<'a>(call: &'a Call<'_>, index: usize) -> Result<&'a Value, SqlError> {
    let value = call.constant(index).filter(|it| !it.is_null());
    value.ok_or_else(|| {
        SqlError::new(format!(
            "Argument {} of the aggregate function must be a literal other than NULL",
            index + 1
        ))
    })
}

/// The parameter that says how many values to keep.
pub(super) fn count(call: &Call<'_>, index: usize) -> Result<usize, SqlError> {
    let count = usize::try_from(literal(call, index)?.integer()).ok().filter(|it| *it > 0);
    count.ok_or_else(|| SqlError::new("The number of values to keep must be 1 or greater"))
}
