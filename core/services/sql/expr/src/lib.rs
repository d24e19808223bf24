//! Type checking and evaluation of SQL expressions.
//!
//! A [`Compiler`] checks an expression against a [`Scope`] of columns and a [`Registry`] of functions. The result is evaluated
//! for each row without looking up a name. Values are [`Value`]s of the variant that belongs to their `SqlType`; a struct is
//! positional, and a decimal has the scale of its type.
//!
//! The rules are ksqlDB's, which follow Java more than the SQL standard: see `docs/use/sql/expressions.md`.

#![forbid(unsafe_code)]

mod budget;
mod compile;
mod context;
mod eval;
mod function;
#[cfg(test)]
mod tests;
mod value;

#[doc(hidden)]
pub use budget::{Budget, Size};
pub use compile::{Columns, Compiler, Scope, Slot};
pub use context::{Context, EvalError, FixedContext};
pub use eval::{Compiled, CompiledAggregate, CompiledTableFunction};
pub use function::{
    Aggregate, Args, Call, Function, FunctionKind, Lambda, Overload, Param, ParamType, Registry, Scalar,
    Settings, Signature, TableFunction,
};
pub use klamm_schema::Value;
pub use value::{
    cast, compare, date_text, distinct_keys, double_text, equals, fit_decimal, hash_map_order, literal_value,
    parse_date, parse_time, parse_timestamp, time_text, timestamp_text, to_text,
};
