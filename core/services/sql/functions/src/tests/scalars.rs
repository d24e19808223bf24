use std::collections::BTreeSet;
use std::{env, fs};

use klamm_sql_expr::{FunctionKind, ParamType};
use klamm_sql_syntax::SqlType;
use proptest::prelude::*;

use super::{evaluate, seeded, text};
use crate::{DateTimePattern, Zone, registry};

#[test]
#[ignore = "needs a JDK: run net/interop/sql/java-compare"]
fn results_equal_javas() {
    let cases = fs::read_to_string(env::var("KLAMM_JAVA_CASES").unwrap()).unwrap();
    let mut differences = 0;
    for line in cases.lines() {
        let (sql, expected): (String, Option<String>) = serde_json::from_str(line).unwrap();
        let actual = text(&sql);
        if actual != expected {
            println!("{sql:?}: {actual:?}, but in Java {expected:?}");
            differences += 1;
        }
    }
    println!("{} cases, {differences} differences", cases.lines().count());
    assert!(differences == 0 && !cases.is_empty());
}

/// Awkward arguments for a parameter.
fn arguments(ty: &ParamType) -> &'static [&'static str] {
    match ty {
        ParamType::Exact(SqlType::Integer) => {
            &["0", "-1", "2147483647", "(-2147483647 - 1)", "CAST(NULL AS INT)"]
        }
        ParamType::Exact(SqlType::BigInt) => &["9223372036854775807", "(-9223372036854775807 - 1)"],
        ParamType::Exact(SqlType::Double) => &["SQRT(-1)", "-1e308", "0e0"],
        ParamType::Exact(SqlType::String) => &["''", "'😀a'", "'y'", "'UTC'", "CAST(NULL AS STRING)"],
        ParamType::Exact(SqlType::Bytes) => &["TO_BYTES('', 'hex')", "TO_BYTES('ff00', 'hex')"],
        ParamType::Exact(SqlType::Date) => &["FROM_DAYS(2147483647)", "FROM_DAYS(-2147483647)"],
        ParamType::Exact(SqlType::Time) => &["CAST('23:59:59' AS TIME)"],
        ParamType::Exact(SqlType::Timestamp) => {
            &["FROM_UNIXTIME(9223372036854775807)", "FROM_UNIXTIME(-9223372036854775807)"]
        }
        ParamType::Decimal => &["0.0", "-99.5"],
        ParamType::IntervalUnit => &["DAYS"],
        ParamType::Array(_) => &["ARRAY['a', NULL]", "CAST(NULL AS ARRAY<STRING>)"],
        ParamType::Map(..) => &["MAP('a' := 'b')"],
        ParamType::Variable(_) | ParamType::Any => &["'a'", "CAST(NULL AS STRING)"],
        _ => &[],
    }
}

#[test]
fn no_function_panics_on_extreme_arguments() {
    const CALLS_PER_OVERLOAD: usize = 60;
    let registry = registry();
    for function in registry.iter().filter(|it| it.kind() == FunctionKind::Scalar) {
        for overload in &function.overloads {
            let choices: Vec<_> = overload.signature.params.iter().map(|it| arguments(&it.ty)).collect();
            let combinations: usize = choices.iter().map(|it| it.len()).product();
            for number in (0..combinations).step_by((combinations / CALLS_PER_OVERLOAD) | 1) {
                let chosen = choices.iter().scan(number, |rest, choice| {
                    Some(choice[std::mem::replace(rest, *rest / choice.len()) % choice.len()])
                });
                let sql = format!("{}({})", function.name, chosen.collect::<Vec<_>>().join(", "));
                evaluate(&sql).expect(&sql);
            }
        }
    }
}

#[test]
fn random_values_differ_and_have_their_form() {
    let uuids = text("ARRAY_JOIN(TRANSFORM(GENERATE_SERIES(1, 50), x => UUID()))").unwrap();
    let form = klamm_java::Regex::new("[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}")
        .unwrap();
    assert_eq!(uuids.split(',').filter(|it| form.matches(it).unwrap()).collect::<BTreeSet<_>>().len(), 50);
    let numbers = "ARRAY_DISTINCT(TRANSFORM(GENERATE_SERIES(1, 50), x => RANDOM()))";
    assert_eq!(text(&format!("ARRAY_LENGTH(FILTER({numbers}, x => x >= 0 AND x < 1))")).unwrap(), "50");
}

#[test]
fn lambdas_cannot_multiply_results_beyond_the_limits() {
    assert_eq!(text("TRANSFORM(GENERATE_SERIES(1, 100000), x => GENERATE_SERIES(1, 100000))"), None);
    assert_eq!(text("REDUCE(GENERATE_SERIES(1, 60), 'x', (s, x) => s + s)"), None);
}

#[test]
fn deep_json_is_an_error() {
    let nested = |depth| format!("JSON_ITEMS('{}{}')", "[".repeat(depth), "]".repeat(depth));
    assert!(text(&nested(100)).is_some());
    assert_eq!(text(&nested(1_000)), None);
}

proptest! {
    #![proptest_config(seeded(300))]

    #[test]
    fn timestamps_survive_formatting_and_parsing(millis in -(1_i64 << 52)..1 << 52, zone in "UTC|Europe/Berlin|-03:30") {
        let pattern = DateTimePattern::new("EEE uuuu-MM-dd hh:mm:ss.SSS a XXXXX").unwrap();
        let text = pattern.format_timestamp(millis, &Zone::new(&zone).unwrap()).unwrap();
        prop_assert_eq!(pattern.parse_timestamp(&text, &Zone::utc()), Ok(millis));
    }

    #[test]
    fn no_pattern_or_text_panics(pattern in r"[uyYMwWeDdgHhSNApXOzV\[\]' é]{0,5}", text in "[-+:0-9 é]{0,4}|9{19}") {
        if let Ok(pattern) = DateTimePattern::new(&pattern) {
            let formatted = pattern.format_timestamp(i64::MAX, &Zone::utc()).unwrap_or_default();
            for text in [text, formatted] {
                let _ = (pattern.parse_timestamp(&text, &Zone::utc()), pattern.parse_date(&text), pattern.parse_time(&text));
            }
        }
    }
}
