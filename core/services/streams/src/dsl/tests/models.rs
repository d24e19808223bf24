//! Whatever the updates and the commits, each table ends with the rows that its definition gives for the final inputs.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::{Run, both, strings, table};
use crate::{KTable, Materialized, StreamsBuilder};

type Rows = BTreeMap<String, String>;

/// A table, and its definition as a function of the two input tables.
type Case = (KTable<String, String>, fn(&Rows, &Rows) -> Rows);

fn join(a: &Rows, b: &Rows, keeps: fn(bool, bool) -> bool) -> Rows {
    let keys = a.keys().chain(b.keys()).filter(|key| keeps(a.contains_key(*key), b.contains_key(*key)));
    keys.map(|key| (key.clone(), both(a.get(key), b.get(key)))).collect()
}

fn foreign_key(value: &str) -> Option<String> {
    (value != "0").then(|| value.to_owned())
}

fn foreign_join(a: &Rows, b: &Rows, is_left: bool) -> Rows {
    let rows =
        a.iter().map(|(key, value)| (key, value, foreign_key(value).and_then(|foreign| b.get(&foreign))));
    rows.filter(|row| is_left || row.2.is_some()).map(|(key, a, b)| (key.clone(), both(Some(a), b))).collect()
}

fn histogram(rows: Rows) -> Rows {
    let count = |value: &String| rows.values().filter(|other| *other == value).count().to_string();
    rows.values().map(|value| (value.clone(), count(value))).collect()
}

fn count_values(rows: &KTable<String, String>) -> KTable<String, String> {
    let groups = rows.group_by(|_, value| Some((value, 0)));
    groups
        .aggregate(|| 0, |_, _, n| n + 1, |_, _, n| (n > 1).then_some(n - 1))
        .map_values(|n: i64| n.to_string())
}

const CASES: usize = 8;

fn case(builder: &StreamsBuilder, index: usize) -> Case {
    let (a, b) = (table(builder, "a"), table(builder, "b"));
    let inner = |a: &String, b: &String| both(Some(a), Some(b));
    let left = |a: &String, b: Option<&String>| both(Some(a), b);
    match index {
        0 => (a.filter_with(|_, value| value != "0", Materialized::named("f")), |a, _| {
            a.clone().into_iter().filter(|(_, value)| value != "0").collect()
        }),
        1 => (a.map_values_with(|key, value| Some(value + key), Materialized::named("m")), |a, _| {
            a.iter().map(|(key, value)| (key.clone(), format!("{value}{key}"))).collect()
        }),
        2 => (a.join(&b, inner), |a, b| join(a, b, |a, b| a && b)),
        3 => (a.left_join_with(&b, left, Materialized::new()), |a, b| join(a, b, |a, _| a)),
        4 => (a.outer_join(&b, both), |a, b| join(a, b, |_, _| true)),
        5 => (a.join_foreign_key(&b, |_, value| foreign_key(value), inner), |a, b| foreign_join(a, b, false)),
        6 => (a.left_join_foreign_key(&b, |_, value| foreign_key(value), left), |a, b| {
            foreign_join(a, b, true)
        }),
        _ => (count_values(&a).outer_join(&b, both), |a, b| join(&histogram(a.clone()), b, |_, _| true)),
    }
}

fn apply(rows: &mut Rows, key: String, value: Option<String>) {
    match value {
        Some(value) => rows.insert(key, value),
        None => rows.remove(&key),
    };
}

fn rows_of(run: &mut Run, topic: &str) -> Rows {
    let mut rows = Rows::new();
    for record in strings(topic).read(&mut run.0).unwrap() {
        apply(&mut rows, record.key.unwrap(), record.value);
    }
    rows
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn tables_end_with_the_rows_of_their_definition(
        index in 0..CASES,
        cache_bytes in prop::sample::select(vec![0, 300, 1 << 20]),
        updates in prop::collection::vec((0..2_usize, 0..3_u8, prop::option::weighted(0.7, 0..4_u8), 0..20_u8, prop::bool::weighted(0.3)), 0..30),
    ) {
        let builder = StreamsBuilder::new();
        let (result, definition) = case(&builder, index);
        result.to_stream().to("out");
        count_values(&result).to_stream().to("histogram");
        let mut run = Run::with(&builder, |config| (config.commits_every_record, config.task.budget.cache_bytes) = (false, cache_bytes));
        let mut inputs = [Rows::new(), Rows::new()];
        for (input, key, value, timestamp, commits) in updates {
            let value = value.map(|value| value.to_string());
            run.pipe(["a", "b"][input], &format!("{key}={}@{timestamp}", value.as_deref().unwrap_or("-")));
            apply(&mut inputs[input], key.to_string(), value);
            if commits {
                run.0.commit().unwrap();
            }
        }
        run.0.commit().unwrap();
        let expected = definition(&inputs[0], &inputs[1]);
        prop_assert_eq!(&rows_of(&mut run, "out"), &expected);
        prop_assert_eq!(rows_of(&mut run, "histogram"), histogram(expected));
    }
}
