//! Builds the aggregations of a case.

use klamm_streams_core::{
    CogroupedKStream, Data, EmitStrategy, FixedSizeWindows, Grouped, KGroupedStream, KTable, Materialized,
    Serde, SessionWindows, SlidingWindows, TimeWindows, Windowed,
};

use super::build::{Node, Stream, Table, materialized, ms, stored};
use super::functions::{Functions, union};
use super::{Aggregate, Function, Store, Window};

/// Longer than any input. With the default, Kafka Streams can expire a window before it has emitted its final result.
const LONG_RETENTION_MS: u64 = 3_600_000;

/// A windowed table, and the serde of its keys.
pub(super) struct WindowedTable {
    pub(super) table: KTable<Windowed<String>, String>,
    pub(super) keys: Serde<Windowed<String>>,
}

pub(super) fn of_table(table: &Table, function: Function, store: Option<Store>, f: Functions) -> Table {
    let grouped = table.group_by(move |key, value| Some((f.key(Some(key), Some(&value)), value)));
    match function {
        Function::Count => text(&stored!(materialized(store, f), grouped, count / count_with())),
        Function::Reduce => {
            stored!(materialized(store, f), grouped, reduce / reduce_with(reducer(f, '+'), reducer(f, '-')))
        }
        _ => stored!(
            materialized(store, f),
            grouped,
            aggregate / aggregate_with(zero, adder(f, '+'), adder(f, '-'))
        ),
    }
}

pub(super) fn of_streams(streams: &[&Stream], step: Aggregate, f: Functions) -> Node {
    let group = |(index, stream): (usize, &&Stream)| {
        // Without names, the repartition topics of a cogroup collide.
        let name =
            (step.function == Function::Cogroup).then(|| Grouped::named(&format!("group-{}-{index}", f.0)));
        if step.regroup {
            stored!(name, stream, group_by / group_by_with(move |key, value| f.key_or_null(key, value)))
        } else {
            stored!(name, stream, group_by_key / group_by_key_with())
        }
    };
    let aggregation = Aggregation { grouped: streams.iter().enumerate().map(group).collect(), step, f };
    let time_keys = |size| Serde::time_windowed(Serde::string(), ms(size));
    let (table, keys) = match step.window {
        None => return Node::Table(aggregation.unwindowed()),
        Some(Window::Tumbling { size, grace }) => {
            (aggregation.fixed_size(TimeWindows::of_size_and_grace(ms(size), ms(grace))), time_keys(size))
        }
        Some(Window::Hopping { size, advance, grace }) => {
            let windows = TimeWindows::of_size_and_grace(ms(size), ms(grace)).advance_by(ms(advance));
            (aggregation.fixed_size(windows), time_keys(size))
        }
        Some(Window::Sliding { size, grace }) => (
            aggregation.fixed_size(SlidingWindows::of_time_difference_and_grace(ms(size), ms(grace))),
            time_keys(size),
        ),
        Some(Window::Session { size, grace }) => {
            let windows = SessionWindows::of_inactivity_gap_and_grace(ms(size), ms(grace));
            (aggregation.sessions(windows), Serde::session_windowed(Serde::string()))
        }
    };
    Node::WindowedTable(WindowedTable { table, keys })
}

struct Aggregation {
    grouped: Vec<KGroupedStream<String, String>>,
    step: Aggregate,
    f: Functions,
}

impl Aggregation {
    fn unwindowed(&self) -> Table {
        let (grouped, f) = (&self.grouped[0], self.f);
        let add_or_delete =
            move |_: &String, value: &String, sum: String| f.combine_or_null(Some(&sum), '+', Some(value));
        match self.step.function {
            Function::Count => text(&stored!(self.store(), grouped, count / count_with())),
            Function::Reduce => stored!(self.store(), grouped, reduce / reduce_with(reducer(f, '+'))),
            Function::Collect => grouped.reduce(|set, items| union(&set, items)),
            Function::Aggregate => {
                stored!(self.store(), grouped, aggregate / aggregate_with(zero, add_or_delete))
            }
            Function::Cogroup => stored!(self.store(), self.cogroup(), aggregate / aggregate_with(zero)),
        }
    }

    fn fixed_size(&self, windows: impl FixedSizeWindows) -> KTable<Windowed<String>, String> {
        if self.step.function == Function::Cogroup {
            return stored!(
                self.store(),
                self.cogroup().windowed_by(windows),
                aggregate / aggregate_with(zero)
            );
        }
        let (windowed, f) = (self.grouped[0].windowed_by(windows).emit_strategy(self.emit()), self.f);
        match self.step.function {
            Function::Count => text(&stored!(self.store(), windowed, count / count_with())),
            Function::Reduce => stored!(self.store(), windowed, reduce / reduce_with(reducer(f, '+'))),
            Function::Collect => windowed.reduce(|set, items| union(&set, items)),
            _ => stored!(self.store(), windowed, aggregate / aggregate_with(zero, adder(f, '+'))),
        }
    }

    fn sessions(&self, windows: SessionWindows) -> KTable<Windowed<String>, String> {
        let f = self.f;
        let merge = move |_: &String, left: String, right: String| f.combine(Some(&left), '&', Some(&right));
        if self.step.function == Function::Cogroup {
            return stored!(
                self.store(),
                self.cogroup().windowed_by(windows),
                aggregate / aggregate_with(zero, merge)
            );
        }
        let windowed = self.grouped[0].windowed_by(windows).emit_strategy(self.emit());
        match self.step.function {
            Function::Count => text(&stored!(self.store(), windowed, count / count_with())),
            Function::Reduce => stored!(self.store(), windowed, reduce / reduce_with(reducer(f, '+'))),
            _ => stored!(self.store(), windowed, aggregate / aggregate_with(zero, adder(f, '+'), merge)),
        }
    }

    fn cogroup(&self) -> CogroupedKStream<String, String> {
        self.grouped[0].cogroup::<String, _>(adder(self.f, '+')).cogroup(&self.grouped[1], adder(self.f, '-'))
    }

    fn store<V: Data>(&self) -> Option<Materialized<String, V>> {
        let store = materialized(self.step.store, self.f)?;
        Some(if self.step.emit_final { store.with_retention(ms(LONG_RETENTION_MS)) } else { store })
    }

    fn emit(&self) -> EmitStrategy {
        if self.step.emit_final { EmitStrategy::OnWindowClose } else { EmitStrategy::OnWindowUpdate }
    }
}

fn zero() -> String {
    "0".to_owned()
}

fn reducer(f: Functions, sign: char) -> impl Fn(String, &String) -> String {
    move |sum, value| f.combine(Some(&sum), sign, Some(value))
}

fn adder(f: Functions, sign: char) -> impl Fn(&String, &String, String) -> String {
    move |_, value, sum| f.combine(Some(&sum), sign, Some(value))
}

fn text<K: Data>(counts: &KTable<K, i64>) -> KTable<K, String> {
    counts.map_values(|count| count.to_string())
}
