//! Large input. Test threads have a stack of 2 MiB.

use std::collections::BTreeMap;

use super::grammar::assert_round_trip;
use crate::limits::{EXPRESSION_DEPTH_MAX, STATEMENT_BYTES_MAX};
use crate::*;

fn select(prefix: &str, suffix: &str, levels: usize) -> Result<Statement, SqlError> {
    parse_statement(&format!("SELECT {}a{} FROM s", prefix.repeat(levels), suffix.repeat(levels)), &())
}

#[test]
fn nesting_up_to_the_limit_round_trips_and_more_is_rejected() {
    for (prefix, suffix) in [
        ("", " + 1"),
        ("", " || b"),
        ("", "->f"),
        ("b[", "]"),
        ("NOT ", ""),
        ("- ", ""),
        ("f((", "))"),
        ("(b AND ", ")"),
        ("b IN (", ")"),
        ("STRUCT(f := (", "))"),
        ("MAP(1 := (", "))"),
        ("CASE WHEN b THEN ", " END"),
        ("CAST(", " AS INT)"),
    ] {
        assert_round_trip(&select(prefix, suffix, EXPRESSION_DEPTH_MAX - 1).unwrap().clone());
        for levels in [EXPRESSION_DEPTH_MAX, 3_000] {
            assert!(
                select(prefix, suffix, levels).unwrap_err().message().contains("nested"),
                "{prefix}{suffix}"
            );
        }
    }
    assert!(select("(", ")", 3_000).is_err());
    assert!(parse_type(&"ARRAY<".repeat(3_000)).unwrap_err().message().contains("nested"));
}

#[test]
fn a_chain_of_conditions_is_not_nesting() {
    assert_round_trip(&select("", " OR b = 1", 3_000).unwrap());
}

#[test]
fn size_is_limited_after_expansion() {
    assert!(select(" ", "", STATEMENT_BYTES_MAX).unwrap_err().message().contains("longer"));
    let variables = Variables::from_iter([("v", "x".repeat(STATEMENT_BYTES_MAX / 2))]);
    assert!(variables.substitute("'${v}${v}${v}'").is_err());

    let doubled = (0..40).fold(SqlType::Integer, |ty, _| SqlType::map(ty.clone(), ty));
    let types = BTreeMap::from([("T".to_owned(), doubled)]);
    assert!(parse_statement("CREATE TYPE u AS t", &types).unwrap_err().message().contains("parts"));
}
