//! Every function and every numeric setting, with extreme values and under a memory cap.

use klamm_common::rng::Rng;
use klamm_memory_cap::capped;
use klamm_schema::Value;
use klamm_sql_expr::{
    Columns, Compiler, FixedContext, Function, FunctionKind, Overload, ParamType, Settings,
};
use klamm_sql_syntax::{SqlError, SqlType, parse_expression};

use super::{ORDERS, Session, pipe};
use crate::{Plan, ProcessingLog};

/// Twice the budget of a record: a result exists before it is counted.
const CAP_BYTES: usize = 256 << 20;
const CALLS_PER_OVERLOAD: usize = 12;
/// The length of the large arguments. The product of two is far above the cap.
const LARGE: usize = 30_000;

/// The columns with the large arguments.
fn large_row() -> (Columns, Vec<Value>) {
    let letters = Value::from(&*"a".repeat(LARGE));
    let entries = (0..LARGE / 30).map(|index| (Value::from(&*index.to_string()), Value::from("a")));
    let columns = [
        ("LETTERS", SqlType::String, letters.clone()),
        ("BRACKETS", SqlType::String, Value::from(&*("[".repeat(LARGE / 2) + &"]".repeat(LARGE / 2)))),
        ("OCTETS", SqlType::Bytes, Value::Bytes(vec![0xff; LARGE].into())),
        ("MANY", SqlType::array(SqlType::String), Value::Array(vec![Value::from(""); LARGE])),
        ("FEW", SqlType::array(SqlType::String), Value::Array(vec![letters; 15])),
        (
            "PAIRS",
            SqlType::Map(SqlType::String.into(), SqlType::String.into()),
            Value::Map(entries.collect()),
        ),
    ];
    let (names, row) = columns.into_iter().map(|(name, ty, value)| ((name.to_owned(), ty), value)).unzip();
    (Columns(names), row)
}

fn arguments(ty: &ParamType) -> &'static [&'static str] {
    match ty {
        ParamType::Exact(SqlType::Integer) => {
            &["2147483647", "(-2147483647 - 1)", "20000000", "1", "0", "-1"]
        }
        ParamType::Exact(SqlType::BigInt) => {
            &["9223372036854775807", "(-9223372036854775807 - 1)", "4294967296"]
        }
        ParamType::Exact(SqlType::Double) => &["SQRT(-1)", "-1e308", "1e308", "4.9e-324"],
        ParamType::Exact(SqlType::Boolean) => &["true", "false"],
        ParamType::Exact(SqlType::String) => {
            &["letters", "letters", "brackets", "''", "'a'", "'hex'", "'UTC'", "'y'"]
        }
        ParamType::Exact(SqlType::Bytes) => &["octets", "TO_BYTES('', 'hex')", "TO_BYTES('ff', 'hex')"],
        ParamType::Exact(SqlType::Date) => &["FROM_DAYS(2147483647)", "FROM_DAYS(-2147483647)"],
        ParamType::Exact(SqlType::Time) => &["CAST('23:59:59' AS TIME)"],
        ParamType::Exact(SqlType::Timestamp) => {
            &["FROM_UNIXTIME(9223372036854775807)", "FROM_UNIXTIME(-9223372036854775807)"]
        }
        ParamType::Decimal => &["CAST('9e998' AS DECIMAL(999, 0))", "CAST('-1e-999' AS DECIMAL(999, 999))"],
        ParamType::IntervalUnit => &["DAYS"],
        ParamType::Array(element) => match **element {
            ParamType::Exact(SqlType::Integer) => &["ARRAY[2147483647, 2147483647]"],
            ParamType::Exact(SqlType::BigInt) => &["ARRAY[9223372036854775807, 9223372036854775807]"],
            ParamType::Exact(SqlType::Double) => &["ARRAY[1e308, 1e308]"],
            _ => &["many", "few"],
        },
        ParamType::Map(_, value) => match **value {
            ParamType::Exact(SqlType::Integer) => &["MAP(letters := 2147483647)"],
            ParamType::Exact(SqlType::BigInt) => &["MAP(letters := 9223372036854775807)"],
            ParamType::Exact(SqlType::Double) => &["MAP(letters := 1e308)"],
            ParamType::Exact(SqlType::Boolean) => &["MAP(letters := true)"],
            _ => &["pairs"],
        },
        ParamType::Lambda(params, result) => {
            match (params.len(), **result == ParamType::Exact(SqlType::Boolean)) {
                (1, true) => &["a => a < letters"],
                (_, true) => &["(a, b) => a < letters"],
                (1, false) => &["a => a + letters"],
                (2, false) => &["(a, b) => a + a + letters"],
                (_, false) => &["(a, b, c) => a + a + letters"],
            }
        }
        _ => &["letters", "CAST(NULL AS STRING)"],
    }
}

fn draw_call(function: &Function, overload: &Overload, rng: &mut Rng) -> String {
    let mut chosen = Vec::new();
    for param in &overload.signature.params {
        let choices = arguments(&param.ty);
        let count = if param.is_variadic { 1 + rng.below(4) } else { 1 };
        chosen.extend((0..count).map(|_| choices[rng.below(choices.len() as u64) as usize]));
    }
    format!("{}({})", function.name, chosen.join(", "))
}

fn evaluate(kind: FunctionKind, sql: &str, (columns, row): &(Columns, Vec<Value>)) -> Result<(), SqlError> {
    let (registry, settings) = (klamm_sql_functions::registry(), Settings::new());
    let (compiler, call) = (Compiler::new(&registry, &settings), parse_expression(sql)?);
    let cx = &mut FixedContext::new(0, 1);
    match kind {
        FunctionKind::Scalar => drop(compiler.compile(&call, columns)?.eval(row, cx)),
        FunctionKind::Table => drop(compiler.table_function(&call, columns)?.eval(row, cx)),
        FunctionKind::Aggregate => {
            let function = compiler.aggregate(&call, columns)?;
            let mut state = function.initial();
            let added = (0..3).try_for_each(|_| function.add(&mut state, row, cx));
            let other = state.clone();
            drop(added.and_then(|()| function.merge(&mut state, other)).map(|()| function.result(&state)));
        }
    }
    Ok(())
}

#[test]
fn every_function_stays_below_the_cap_with_extreme_arguments() {
    let (row, mut rng) = (large_row(), Rng::new(55));
    for function in klamm_sql_functions::registry().iter() {
        let (mut evaluated, mut rejection) = (0, None);
        for overload in &function.overloads {
            let calls = (0..CALLS_PER_OVERLOAD).map(|_| draw_call(function, overload, &mut rng));
            for sql in calls.collect::<std::collections::BTreeSet<_>>() {
                match capped(CAP_BYTES, &sql, || evaluate(function.kind(), &sql, &row)) {
                    Ok(()) => evaluated += 1,
                    Err(error) => rejection = Some(error),
                }
            }
        }
        assert!(evaluated > 0, "every call of {} was rejected: {rejection:?}", function.name);
    }
}

#[test]
fn every_numeric_setting_stays_below_the_cap_with_extreme_values() {
    let accepts = |name: &str, value: &str| crate::Settings::default().set(name, value).is_ok();
    let names = crate::Settings::default().list().map(|(name, _)| name).collect::<Vec<_>>();
    let numeric: Vec<_> =
        names.into_iter().filter(|name| accepts(name, "7") && !accepts(name, "x")).collect();
    assert!(numeric.len() >= 10, "{numeric:?}");

    let create = "CREATE TABLE o AS SELECT id, COLLECT_LIST(n) AS a, COLLECT_SET(n) AS b FROM orders \
                  WINDOW TUMBLING (SIZE 1 SECOND, GRACE PERIOD 0 SECONDS) GROUP BY id EMIT FINAL";
    for name in numeric {
        for value in [i64::MIN, -1, 0, 1, i32::MAX.into(), 1 << 32, i64::MAX] {
            let mut session = Session::after(&[ORDERS]);
            if session.settings.set(name, &value.to_string()).is_err() || session.plan(create).is_err() {
                continue;
            }
            capped(CAP_BYTES, &format!("{name}={value}"), || {
                session.execute(create);
                let mut driver = session.start("O");
                [0, 1, 5_000]
                    .into_iter()
                    .for_each(|time| pipe(&mut driver, "orders", "a", r#"{"n":1}"#, time));
                assert_eq!(driver.read_bytes("O").len(), 1, "{name}={value}");

                let Ok(Plan::Pull(pull)) = session.plan("SELECT n FROM orders ORDER BY n") else { panic!() };
                pull.topology("q", &ProcessingLog::off(), "rows").unwrap();
                assert!(pull.gatherer(0, 1).finish().is_empty());
            });
        }
    }
}
