//! Builds the topology of a case with the DSL.

use std::collections::BTreeMap;
use std::time::Duration;

use klamm_streams_core::{
    BufferConfig, Consumed, Data, GlobalKTable, JoinWindows, Joined, KStream, KTable, Materialized, Produced,
    Record, Repartitioned, Serde, StreamsBuilder, Suppressed, TimestampExtractor, Topology, TopologyError,
    Windowed,
};

use super::aggregation::{self, WindowedTable};
use super::functions::Functions;
use super::{Case, Join, Operation, Step, Store, input_topic, other_output_topic, output_topic, processors};

pub(super) type Stream = KStream<String, String>;
pub(super) type Table = KTable<String, String>;

/// Calls `plain`, or `with` if there are options, which become the last argument.
macro_rules! stored {
    ($store:expr, $receiver:expr, $plain:ident / $with:ident($($argument:expr),*)) => {
        match $store {
            None => $receiver.$plain($($argument),*),
            Some(materialized) => $receiver.$with($($argument,)* materialized),
        }
    };
}
pub(super) use stored;

/// The result of a step.
pub(super) enum Node {
    Stream(Stream),
    Branches(Vec<Stream>),
    Table(Table),
    WindowedTable(WindowedTable),
    GlobalTable(GlobalKTable<String, String>),
    Nothing,
}

impl Case {
    /// The topology.
    ///
    /// # Errors
    /// If the DSL refuses it.
    ///
    /// # Panics
    /// If a step uses a result that does not exist, or has the wrong kind.
    pub fn topology(&self) -> Result<Topology, TopologyError> {
        let (builder, mut nodes) = (StreamsBuilder::new(), BTreeMap::new());
        for step in &self.steps {
            let inputs = step.from.iter().map(|id| &nodes[id]).collect();
            let node = Call { builder: &builder, step, inputs, f: Functions(step.id) }.apply();
            nodes.insert(step.id, node);
        }
        builder.build()
    }
}

struct Call<'a> {
    builder: &'a StreamsBuilder,
    step: &'a Step,
    inputs: Vec<&'a Node>,
    f: Functions,
}

impl Call<'_> {
    fn apply(&self) -> Node {
        match self.inputs[..] {
            [] => self.source(),
            [Node::Stream(stream)] => self.on_stream(stream),
            [Node::Stream(left), Node::Stream(right)] => self.on_streams(left, right),
            [Node::Stream(stream), Node::Table(table)] => Node::Stream(self.join_table(stream, table)),
            [Node::Stream(stream), Node::GlobalTable(table)] => Node::Stream(self.join_global(stream, table)),
            [Node::Branches(branches)] => match self.step.operation {
                Operation::Branch { index } => Node::Stream(branches[index].clone()),
                _ => self.mismatch(),
            },
            [Node::Table(table)] => self.on_table(table),
            [Node::Table(left), Node::Table(right)] => Node::Table(self.join_tables(left, right)),
            [Node::WindowedTable(windowed)] => self.on_windowed_table(windowed),
            _ => self.mismatch(),
        }
    }

    fn source(&self) -> Node {
        let (builder, topic, f) = (self.builder, &input_topic(self.step.id), self.f);
        match self.step.operation {
            Operation::Stream { extractor: false } => Node::Stream(builder.stream(topic)),
            Operation::Stream { extractor: true } => {
                let shifted = TimestampExtractor::new(move |record: &Record<String, String>, _| {
                    record.timestamp + i64::from(f.hash(record.key.as_ref(), record.value.as_ref()) % 7) - 2
                });
                Node::Stream(builder.stream_with(topic, Consumed::new().with_timestamp_extractor(shifted)))
            }
            Operation::Table { store } => Node::Table(match materialized(store, f) {
                None => builder.table(topic),
                Some(store) => builder.table_with(topic, Consumed::new(), store),
            }),
            Operation::GlobalTable => Node::GlobalTable(builder.global_table(topic)),
            _ => self.mismatch(),
        }
    }

    fn on_stream(&self, stream: &Stream) -> Node {
        let f = self.f;
        Node::Stream(match self.step.operation {
            Operation::Filter { negated: false } => stream.filter(move |k, v| f.test(k, v)),
            Operation::Filter { negated: true } => stream.filter_not(move |k, v| f.test(k, v)),
            Operation::MapValues => stream.map_values_with_key(move |k, v| f.value_or_null(k, v.as_ref())),
            Operation::Map => stream.map(move |k, v| {
                (f.key_or_null(k.as_ref(), v.as_ref()), f.value_or_null(k.as_ref(), v.as_ref()))
            }),
            Operation::SelectKey => stream.select_key(move |k, v| f.key_or_null(k, v)),
            Operation::FlatMap => stream.flat_map(move |k, v| {
                let values = f.values(k.as_ref(), v.as_ref()).into_iter();
                values.map(move |value| (Some(f.key(k.as_ref(), Some(&value))), Some(value)))
            }),
            Operation::FlatMapValues => {
                stream.flat_map_values_with_key(move |k, v| f.values(k, v.as_ref()).into_iter().map(Some))
            }
            Operation::Peek => stream.peek(|_, _| {}),
            Operation::Repartition { named: false } => stream.repartition(),
            Operation::Repartition { named: true } => {
                stream.repartition_with(Repartitioned::named(&format!("shuffle-{}", f.0)))
            }
            Operation::Process { processor } => processors::process(self.builder, stream, processor, f),
            Operation::ProcessValues => processors::process_values(stream, f),
            Operation::Split { default } => return Node::Branches(split(stream, default, f)),
            Operation::ToTable { store } => {
                return Node::Table(stored!(materialized(store, f), stream, to_table / to_table_with()));
            }
            Operation::Aggregate(aggregate) => return aggregation::of_streams(&[stream], aggregate, f),
            _ => return self.sink(stream),
        })
    }

    fn sink(&self, stream: &Stream) -> Node {
        let f = self.f;
        let topic = move |record: &Record<String, String>| {
            if f.test(record.key.as_ref(), record.value.as_ref()) {
                output_topic(f.0)
            } else {
                other_output_topic(f.0)
            }
        };
        match self.step.operation {
            Operation::Foreach => stream.foreach(|_, _| {}),
            Operation::To { dynamic: false } => stream.to(&output_topic(f.0)),
            Operation::To { dynamic: true } => stream.to_dynamic(topic, Produced::new()),
            _ => self.mismatch(),
        }
        Node::Nothing
    }

    fn on_streams(&self, left: &Stream, right: &Stream) -> Node {
        let f = self.f;
        Node::Stream(match self.step.operation {
            Operation::Merge => left.merge(right),
            Operation::Aggregate(aggregate) => return aggregation::of_streams(&[left, right], aggregate, f),
            Operation::StreamJoin { kind, before, after, grace } => {
                let windows =
                    JoinWindows::of_time_difference_and_grace(ms(before), ms(grace)).after(ms(after));
                match kind {
                    Join::Inner => left.join(right, move |l, r| f.join(Some(l), Some(r)), windows),
                    Join::Left => left.left_join(right, move |l, r| f.join(Some(l), r), windows),
                    Join::Outer => left.outer_join(right, move |l, r| f.join(l, r), windows),
                }
            }
            _ => self.mismatch(),
        })
    }

    fn join_table(&self, stream: &Stream, table: &Table) -> Stream {
        let Operation::StreamTableJoin { kind, grace } = self.step.operation else { self.mismatch() };
        let f = self.f;
        let inner = move |l: &String, r: &String| f.join(Some(l), Some(r));
        let optional = move |l: &String, r: Option<&String>| f.join(Some(l), r);
        match (kind, grace.map(ms)) {
            (Join::Inner, None) => stream.join_table(table, inner),
            (Join::Inner, Some(grace)) => stream.join_table_with_grace(table, inner, grace, Joined::new()),
            (_, None) => stream.left_join_table(table, optional),
            (_, Some(grace)) => stream.left_join_table_with_grace(table, optional, grace, Joined::new()),
        }
    }

    fn join_global(&self, stream: &Stream, table: &GlobalKTable<String, String>) -> Stream {
        let f = self.f;
        let key = move |k: Option<&String>, v: &String| f.key_or_null(k, Some(v));
        match self.step.operation {
            Operation::GlobalJoin { kind: Join::Inner } => {
                stream.join_global(table, key, move |l, r| f.join(Some(l), Some(r)))
            }
            Operation::GlobalJoin { .. } => {
                stream.left_join_global(table, key, move |l, r| f.join(Some(l), r))
            }
            _ => self.mismatch(),
        }
    }

    fn on_table(&self, table: &Table) -> Node {
        let f = self.f;
        let test = move |k: &String, v: &String| f.test(Some(k), Some(v));
        Node::Table(match self.step.operation {
            Operation::TableFilter { negated: true, .. } => table.filter_not(test),
            Operation::TableFilter { store, .. } => {
                stored!(materialized(store, f), table, filter / filter_with(test))
            }
            Operation::TableMapValues { store } => {
                let mapper = move |k: &String, v: String| f.value_or_null(Some(k), Some(&v));
                stored!(materialized(store, f), table, map_values_with_key / map_values_with(mapper))
            }
            Operation::TransformValues { store } => table.transform_values(
                move |_, k, v| Ok(f.value_or_null(Some(k), v.as_ref())),
                materialized(store, f),
                &[],
            ),
            Operation::TableAggregate { function, store } => aggregation::of_table(table, function, store, f),
            Operation::SuppressUntilTimeLimit { limit, max_records } => {
                let buffer = max_records.map_or(BufferConfig::unbounded(), BufferConfig::max_records);
                table.suppress(Suppressed::until_time_limit(ms(limit), buffer))
            }
            Operation::ToStream => return Node::Stream(table.to_stream()),
            _ => self.mismatch(),
        })
    }

    fn join_tables(&self, left: &Table, right: &Table) -> Table {
        let f = self.f;
        let (Operation::TableJoin { kind, store } | Operation::ForeignKeyJoin { kind, store }) =
            self.step.operation
        else {
            self.mismatch()
        };
        let store = materialized(store, f);
        let key = move |k: &String, v: &String| f.key_or_null(Some(k), Some(v));
        let inner = move |l: &String, r: &String| f.join(Some(l), Some(r));
        let optional = move |l: &String, r: Option<&String>| f.join(Some(l), r);
        match (matches!(self.step.operation, Operation::ForeignKeyJoin { .. }), kind) {
            (false, Join::Inner) => stored!(store, left, join / join_with(right, inner)),
            (false, Join::Left) => stored!(store, left, left_join / left_join_with(right, optional)),
            (false, Join::Outer) => {
                stored!(store, left, outer_join / outer_join_with(right, move |l, r| f.join(l, r)))
            }
            (true, Join::Inner) => {
                stored!(store, left, join_foreign_key / join_foreign_key_with(right, key, inner))
            }
            (true, _) => {
                stored!(store, left, left_join_foreign_key / left_join_foreign_key_with(right, key, optional))
            }
        }
    }

    fn on_windowed_table(&self, WindowedTable { table, keys }: &WindowedTable) -> Node {
        let name = |it: &Windowed<String>| format!("{}@{}/{}", it.key, it.window.start, it.window.end);
        match self.step.operation {
            Operation::SuppressUntilWindowCloses => {
                let table = table.suppress(Suppressed::until_window_closes(BufferConfig::unbounded()));
                Node::WindowedTable(WindowedTable { table, keys: keys.clone() })
            }
            Operation::WindowedToStream => {
                Node::Stream(table.to_stream().select_key(move |k, _| k.map(name)))
            }
            Operation::WindowedTo => {
                table
                    .to_stream()
                    .to_with(&output_topic(self.step.id), Produced::with(keys.clone(), Serde::string()));
                Node::Nothing
            }
            _ => self.mismatch(),
        }
    }

    fn mismatch(&self) -> ! {
        panic!("the inputs of {:?} have the wrong kind", self.step)
    }
}

fn split(stream: &Stream, has_default: bool, f: Functions) -> Vec<Stream> {
    let mut split = stream.split();
    let mut branches =
        Vec::from([3, 2].map(|divisor| split.branch(move |k, v| f.hash(k, v).is_multiple_of(divisor))));
    branches.extend(has_default.then(|| split.default_branch()));
    branches
}

pub(super) fn materialized<V: Data>(store: Option<Store>, f: Functions) -> Option<Materialized<String, V>> {
    store.map(|store| match store {
        Store::Unnamed => Materialized::new(),
        Store::Named => Materialized::named(&store_name(f)),
        Store::Versioned(history) => Materialized::versioned(&store_name(f), ms(history)),
    })
}

pub(super) fn store_name(f: Functions) -> String {
    format!("store-{}", f.0)
}

pub(super) fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}
