//! Generated expressions, each as SQL and as a function of a row.

use std::rc::Rc;

use klamm_sim::random::Stream;

pub(super) const WORDS: [&str; 5] = ["", "a", "ab", "ba", "abc"];

/// The value of an input record.
#[derive(Clone, Copy, Debug)]
pub(super) struct Row {
    pub(super) id: i64,
    pub(super) amount: Option<i64>,
    pub(super) word: &'static str,
}

#[derive(Clone)]
pub(super) struct Expression<T> {
    pub(super) sql: String,
    function: Rc<dyn Fn(&Row) -> T>,
}

impl<T> Expression<T> {
    fn new(sql: String, function: impl Fn(&Row) -> T + 'static) -> Self {
        Self { sql, function: Rc::new(function) }
    }

    pub(super) fn of(&self, row: &Row) -> T {
        (self.function)(row)
    }
}

type Operator<T> = (&'static str, fn(i64, i64) -> T);

/// An integer that is never NULL, from the columns of the source with this alias. Up to a depth of 2 it cannot overflow.
pub(super) fn integer(random: &mut Stream, source: &str, depth: u32) -> Expression<i64> {
    let constant = random.between(1, 7).cast_signed();
    if depth == 0 {
        return match random.below(3) {
            0 => Expression::new(format!("{source}.id"), |row| row.id),
            1 => Expression::new(format!("LEN({source}.word)"), |row| row.word.len() as i64),
            _ => Expression::new(format!("COALESCE({source}.amount, {constant})"), move |row| {
                row.amount.unwrap_or(constant)
            }),
        };
    }

    let [left, right] = [(); 2].map(|()| integer(random, source, depth - 1));
    match random.below(5) {
        0 => {
            let operators: [Operator<i64>; 3] =
                [("+", |a, b| a + b), ("-", |a, b| a - b), ("*", |a, b| a * b)];
            let (symbol, apply) = *random.pick(&operators);
            Expression::new(format!("({} {symbol} {})", left.sql, right.sql), move |row| {
                apply(left.of(row), right.of(row))
            })
        }
        1 => {
            let operators: [Operator<i64>; 2] = [("/", |a, b| a / b), ("%", |a, b| a % b)];
            let (symbol, apply) = *random.pick(&operators);
            Expression::new(format!("({} {symbol} {constant})", left.sql), move |row| {
                apply(left.of(row), constant)
            })
        }
        2 => {
            let functions: [Operator<i64>; 2] = [("GREATEST", i64::max), ("LEAST", i64::min)];
            let (name, apply) = *random.pick(&functions);
            Expression::new(format!("{name}({}, {})", left.sql, right.sql), move |row| {
                apply(left.of(row), right.of(row))
            })
        }
        3 => {
            let test = condition(random, source, 0);
            let sql = format!("(CASE WHEN {} THEN {} ELSE {} END)", test.sql, left.sql, right.sql);
            Expression::new(sql, move |row| if test.of(row) { left.of(row) } else { right.of(row) })
        }
        _ => Expression::new(format!("ABS({})", left.sql), move |row| left.of(row).abs()),
    }
}

pub(super) fn condition(random: &mut Stream, source: &str, depth: u32) -> Expression<bool> {
    if depth > 0 {
        let [left, right] = [(); 2].map(|()| condition(random, source, depth - 1));
        return match random.below(4) {
            0 => Expression::new(format!("({} AND {})", left.sql, right.sql), move |row| {
                left.of(row) && right.of(row)
            }),
            1 => Expression::new(format!("(NOT {})", left.sql), move |row| !left.of(row)),
            _ => Expression::new(format!("({} OR {})", left.sql, right.sql), move |row| {
                left.of(row) || right.of(row)
            }),
        };
    }

    let comparisons: [Operator<bool>; 6] = [
        ("<", |a, b| a < b),
        ("<=", |a, b| a <= b),
        ("=", |a, b| a == b),
        ("<>", |a, b| a != b),
        (">=", |a, b| a >= b),
        (">", |a, b| a > b),
    ];
    let ((symbol, compare), value, word) =
        (*random.pick(&comparisons), integer(random, source, 0), *random.pick(&WORDS));
    match random.below(6) {
        0 => Expression::new(format!("({source}.amount IS NOT NULL)"), |row| row.amount.is_some()),
        1 => {
            Expression::new(format!("({source}.word LIKE '{word}%')"), move |row| row.word.starts_with(word))
        }
        2 => Expression::new(format!("({} BETWEEN 1 AND 30)", value.sql), move |row| {
            (1..=30).contains(&value.of(row))
        }),
        3 => Expression::new(format!("({} IN (0, 2, 3))", value.sql), move |row| {
            [0, 2, 3].contains(&value.of(row))
        }),
        // As in ksqlDB, a comparison with NULL is false, and its negation is true.
        _ => Expression::new(format!("({source}.amount {symbol} {})", value.sql), move |row| {
            row.amount.is_some_and(|amount| compare(amount, value.of(row)))
        }),
    }
}
