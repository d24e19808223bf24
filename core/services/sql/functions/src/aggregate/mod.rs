//! Aggregate functions.
//!
//! Their states are stored in changelog topics, so the shape that each one documents must stay readable.

mod collect;
mod distinct;
mod offset;
mod ranking;
mod state;
mod statistics;
mod sum;

use klamm_sql_expr::Function;

pub(crate) fn functions() -> Vec<Function> {
    let groups = [
        collect::functions(),
        distinct::functions(),
        offset::functions(),
        ranking::functions(),
        statistics::functions(),
        sum::functions(),
    ];
    groups.into_iter().flatten().collect()
}
