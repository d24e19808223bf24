//! Generates a query, and evaluates it over its complete input with loops and maps. No code of the engine is used.
//!
//! Only queries whose final result is independent of the order between partitions are generated.

use std::collections::BTreeMap;

use klamm_sim::random::Stream;
use klamm_streams_core::BytesRecord;
use serde_json::{Value, json};

use super::expression::{Expression, condition, integer};
use super::input::{Event, Input};

/// No record of a run is late.
const GRACE: &str = "GRACE PERIOD 1 HOUR";

type Generator = fn(&mut Stream, &[Input; 2]) -> (String, Vec<Value>);

/// Each kind of query: its name in reports, whether its result is a table, and its generator.
pub(super) const KINDS: [(&str, bool, Generator); 10] = [
    ("projection", false, |random, [left, _]| projection(random, "lefts", left.stream())),
    ("projection of a table", true, |random, [left, _]| projection(random, "latest_lefts", left.table())),
    ("aggregation", true, |random, [left, _]| aggregation(random, left, Window::None)),
    ("tumbling aggregation", true, |random, [left, _]| {
        aggregation(random, left, Window::Hopping(1_000, 1_000))
    }),
    ("hopping aggregation", true, |random, [left, _]| aggregation(random, left, Window::Hopping(1_000, 400))),
    ("session aggregation", true, |random, [left, _]| aggregation(random, left, Window::Session(500))),
    ("aggregation of a table", true, table_aggregation),
    ("join of streams", false, stream_join),
    ("join of tables", true, table_join),
    ("foreign-key join", true, foreign_key_join),
];

#[derive(Clone, Debug)]
pub(super) struct Query {
    pub(super) name: &'static str,
    pub(super) kind: &'static str,
    is_table: bool,
    select: String,
    /// The value columns of each row, as JSON arrays.
    pub(super) expected: Vec<Value>,
}

impl Query {
    pub(super) fn draw(random: &mut Stream, name: &'static str, inputs: &[Input; 2]) -> Self {
        let (kind, is_table, generate) = *random.pick(&KINDS);
        let (select, expected) = generate(random, inputs);
        Self { name, kind, is_table, select, expected }
    }

    fn object(&self) -> &'static str {
        if self.is_table { "TABLE" } else { "STREAM" }
    }

    pub(super) fn create(&self) -> String {
        format!("CREATE {} IF NOT EXISTS {} AS {};", self.object(), self.name, self.select)
    }

    pub(super) fn delete(&self) -> String {
        format!("DROP {} IF EXISTS {} DELETE TOPIC;", self.object(), self.name)
    }

    /// How the records of the query's topic differ from its expected result.
    pub(super) fn difference(&self, mut records: Vec<BytesRecord>) -> Option<String> {
        if self.is_table {
            let latest: BTreeMap<_, _> =
                records.into_iter().map(|record| (record.key.clone(), record)).collect();
            records = latest.into_values().collect();
        }

        self.compare(records.iter().flat_map(|record| &record.value).map(|value| {
            let columns: serde_json::Map<String, Value> =
                serde_json::from_slice(value).expect("a value is an object");
            columns.into_values().collect()
        }))
    }

    /// The statements that return the result, once all input is processed.
    pub(super) fn readers(&self) -> impl Iterator<Item = String> {
        let has_end = !self.is_table && !self.expected.is_empty();
        let push = has_end.then(|| format!("{} EMIT CHANGES LIMIT {};", self.select, self.expected.len()));
        push.into_iter().chain([format!("SELECT * FROM {};", self.name)])
    }

    /// How their rows differ from the expected result. The key and the window precede the value columns.
    pub(super) fn difference_of_rows(&self, rows: &[&Vec<Value>]) -> Option<String> {
        let width = self.expected.first().and_then(Value::as_array).map_or(usize::MAX, Vec::len);
        self.compare(rows.iter().map(|row| row[row.len().saturating_sub(width)..].into()))
    }

    fn compare(&self, rows: impl Iterator<Item = Value>) -> Option<String> {
        let mut counts: BTreeMap<String, (usize, usize)> = BTreeMap::new();
        rows.for_each(|row| counts.entry(row.to_string()).or_default().0 += 1);
        self.expected.iter().for_each(|row| counts.entry(row.to_string()).or_default().1 += 1);

        let (row, (actual, expected)) = counts.iter().find(|(_, (actual, expected))| actual != expected)?;
        Some(format!("the row {row} is {actual} times in the result instead of {expected}: {}", self.select))
    }
}

/// The key column, or an expression that needs a repartition topic.
struct Key(Option<Expression<i64>>, &'static str);

impl Key {
    fn draw(random: &mut Stream, source: &'static str) -> Self {
        Self(random.chance(500_000).then(|| integer(random, source, 1)), source)
    }

    fn sql(&self) -> String {
        self.0.as_ref().map_or(format!("{}.k", self.1), |value| format!("{} % 4", value.sql))
    }

    fn of(&self, event: &Event) -> i64 {
        self.0.as_ref().map_or(event.key, |value| value.of(&event.row) % 4)
    }

    fn groups(&self, events: Vec<Event>, filter: &Expression<bool>) -> BTreeMap<i64, Vec<Event>> {
        let mut groups: BTreeMap<i64, Vec<Event>> = BTreeMap::new();
        for event in events.into_iter().filter(|event| filter.of(&event.row)) {
            groups.entry(self.of(&event)).or_default().push(event);
        }
        groups
    }
}

fn projection(random: &mut Stream, source: &str, events: Vec<Event>) -> (String, Vec<Value>) {
    let (value, filter) = (integer(random, "l", 2), condition(random, "l", 2));
    let select = format!(
        "SELECT k, AS_VALUE(k) AS g, amount, UCASE(word) AS w, {} AS v FROM {source} l WHERE {}",
        value.sql, filter.sql
    );

    let chosen = events.iter().filter(|event| filter.of(&event.row));
    (
        select,
        chosen
            .map(|Event { key, row, .. }| json!([key, row.amount, row.word.to_uppercase(), value.of(row)]))
            .collect(),
    )
}

/// Sizes are in milliseconds.
#[derive(Clone, Copy)]
enum Window {
    None,
    Hopping(i64, i64),
    Session(i64),
}

impl Window {
    /// The clause, and the expression for a window's start.
    fn sql(self) -> (String, &'static str) {
        let window = match self {
            Self::None => return (String::new(), "MIN(0)"),
            Self::Hopping(size, step) if size == step => format!("TUMBLING (SIZE {size}"),
            Self::Hopping(size, step) => format!("HOPPING (SIZE {size} MILLISECONDS, ADVANCE BY {step}"),
            Self::Session(gap) => format!("SESSION ({gap}"),
        };
        (format!("WINDOW {window} MILLISECONDS, {GRACE})"), "WINDOWSTART")
    }

    /// The events of one group by the starts of their windows.
    fn split(self, mut events: Vec<Event>) -> BTreeMap<i64, Vec<Event>> {
        events.sort_by_key(|event| event.time);
        match self {
            Self::None => [(0, events)].into(),
            Self::Session(gap) => events
                .chunk_by(|a, b| b.time - a.time <= gap)
                .map(|session| (session[0].time, session.to_vec()))
                .collect(),
            Self::Hopping(size, step) => {
                let mut windows: BTreeMap<i64, Vec<Event>> = BTreeMap::new();
                for event in events {
                    for index in (event.time - size) / step + 1..=event.time / step {
                        windows.entry(index * step).or_default().push(event);
                    }
                }
                windows
            }
        }
    }
}

fn aggregation(random: &mut Stream, input: &Input, window: Window) -> (String, Vec<Value>) {
    let (key, value, filter) = (Key::draw(random, "l"), integer(random, "l", 1), condition(random, "l", 1));
    // A group can enter the result and leave it again.
    let (hidden_count, (clause, start)) = (random.index(4), window.sql());
    let select = format!(
        "SELECT {key} AS k, MIN({key}) AS g, {start} AS s, COUNT(*) AS n, COUNT(amount) AS known, SUM({value}) AS total, \
         MAX({value}) AS top FROM lefts l {clause} WHERE {} GROUP BY {key} HAVING COUNT(*) <> {hidden_count}",
        filter.sql,
        key = key.sql(),
        value = value.sql,
    );

    let mut rows = Vec::new();
    for (group, events) in key.groups(input.stream(), &filter) {
        for (start, events) in
            window.split(events).into_iter().filter(|(_, events)| events.len() != hidden_count)
        {
            let values = || events.iter().map(|event| value.of(&event.row));
            let known = events.iter().filter(|event| event.row.amount.is_some()).count();
            rows.push(json!([group, start, events.len(), known, values().sum::<i64>(), values().max()]));
        }
    }
    (select, rows)
}

fn table_aggregation(random: &mut Stream, [left, _]: &[Input; 2]) -> (String, Vec<Value>) {
    let (key, value, filter) = (Key::draw(random, "l"), integer(random, "l", 1), condition(random, "l", 1));
    let select = format!(
        "SELECT {key} AS k, COUNT(*) AS n, SUM({}) AS total FROM latest_lefts l WHERE {} GROUP BY {key} HAVING COUNT(*) > 0",
        value.sql,
        filter.sql,
        key = key.sql(),
    );

    let row = |events: &Vec<Event>| {
        json!([events.len(), events.iter().map(|event| value.of(&event.row)).sum::<i64>()])
    };
    (select, key.groups(left.table(), &filter).values().map(row).collect())
}

/// The ids of the matching pairs, and of the rows without a partner that this kind of join keeps.
fn join(
    kind: &str,
    lefts: &[Event],
    rights: &[Event],
    matches: impl Fn(&Event, &Event) -> bool,
) -> Vec<Value> {
    let mut rows = Vec::new();
    for left in lefts {
        let partners: Vec<&Event> = rights.iter().filter(|right| matches(left, right)).collect();
        rows.extend(partners.iter().map(|right| json!([left.row.id, right.row.id])));
        rows.extend((partners.is_empty() && kind != "INNER").then(|| json!([left.row.id, null])));
    }

    let unmatched =
        rights.iter().filter(|right| kind == "FULL OUTER" && !lefts.iter().any(|left| matches(left, right)));
    rows.extend(unmatched.map(|right| json!([null, right.row.id])));
    rows
}

fn stream_join(random: &mut Stream, [left, right]: &[Input; 2]) -> (String, Vec<Value>) {
    let (key, within) = (Key::draw(random, "r"), 100 * random.between(1, 6).cast_signed());
    let select = format!(
        "SELECT l.k, l.id, r.id FROM lefts l JOIN rights r WITHIN {within} MILLISECONDS {GRACE} ON l.k = {}",
        key.sql()
    );

    let matches =
        |left: &Event, right: &Event| left.key == key.of(right) && (left.time - right.time).abs() <= within;
    (select, join("INNER", &left.stream(), &right.stream(), matches))
}

fn table_join(random: &mut Stream, [left, right]: &[Input; 2]) -> (String, Vec<Value>) {
    let (kind, key) = *random.pick(&[("INNER", "l.k"), ("LEFT", "l.k"), ("FULL OUTER", "ROWKEY")]);
    let select =
        format!("SELECT {key}, l.id, r.id FROM latest_lefts l {kind} JOIN latest_rights r ON l.k = r.k");
    (select, join(kind, &left.table(), &right.table(), |left, right| left.key == right.key))
}

fn foreign_key_join(random: &mut Stream, [left, right]: &[Input; 2]) -> (String, Vec<Value>) {
    let kind = *random.pick(&["INNER", "LEFT"]);
    let select =
        format!("SELECT l.k, l.id, r.id FROM latest_lefts l {kind} JOIN latest_rights r ON l.amount = r.k");
    (select, join(kind, &left.table(), &right.table(), |left, right| left.row.amount == Some(right.key)))
}

#[cfg(test)]
mod tests {
    use klamm_sql_runner::Test;

    use super::super::input::{TOPICS, declarations};
    use super::*;

    #[test]
    fn without_faults_the_engine_agrees_with_the_batch_evaluation() {
        let mut rows = 0;
        for seed in 0..400 {
            let random = &mut Stream::new(seed, "queries");
            let inputs = [(); 2].map(|()| Input::draw(random, 40));
            let query = Query::draw(random, "Q", &inputs);
            let prepared = Test::new(declarations() + &query.create()).prepare();
            let mut test = prepared.unwrap_or_else(|error| panic!("{}: {error:?}", query.select));

            for (left, right) in inputs[0].records().zip(inputs[1].records()) {
                test.push(TOPICS[0], left);
                test.push(TOPICS[1], right);
            }
            test.run_queries().unwrap();

            let records =
                test.records().iter().filter(|record| record.0 == "Q").map(|record| record.1.clone());
            assert_eq!(query.difference(records.collect()), None, "seed {seed}");
            rows += query.expected.len();
        }
        assert!(rows > 2_000, "the queries have only {rows} rows");
    }
}
