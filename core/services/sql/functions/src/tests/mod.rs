//! The results of single functions are tested in core/services/sql/runner/cases/functions.

mod aggregates;
mod reference;
mod scalars;

use klamm_schema::Value;
use klamm_sql_expr::{Columns, Compiler, FixedContext, Settings, to_text};
use klamm_sql_syntax::{SqlError, SqlType, parse_expression};
use proptest::test_runner::{Config, RngSeed};

fn seeded(cases: u32) -> Config {
    Config { cases, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() }
}

/// The result of an expression without columns.
fn evaluate(sql: &str) -> Result<(Value, SqlType), SqlError> {
    let (registry, settings) = (crate::registry(), Settings::new());
    let compiled =
        Compiler::new(&registry, &settings).compile(&parse_expression(sql)?, &Columns(Vec::new()))?;
    let value = compiled.eval(&[], &mut FixedContext::new(0, 1));
    Ok((value, compiled.ty().expect(sql).clone()))
}

/// The result as by `CAST(… AS STRING)`.
fn text(sql: &str) -> Option<String> {
    let (value, ty) = evaluate(sql).unwrap_or_else(|error| panic!("{sql}: {error}"));
    (!value.is_null()).then(|| to_text(&value, &ty))
}
