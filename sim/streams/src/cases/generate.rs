//! Draws a topology from all operators.

use klamm_sim::random::Stream;

use super::{Aggregate, Case, Function, Join, Operation, Processor, Step, Store, Window, inputs};

/// The most records that a node should emit for each input record. Joins and hopping windows multiply them.
const FAN_OUT_MAX: u32 = 12;
/// How often a case has versioned stores, in percent. Kafka Streams has them only on RocksDB, which is slow to open.
const VERSIONED_PERCENT: u64 = 12;

impl Case {
    /// The case of a seed, for a test driver.
    pub fn generate(seed: u64) -> Self {
        let mut random = Stream::new(seed, "case");
        let steps = topology(&mut random, true);
        let count = random.between(15, 40);
        let inputs = inputs::any(&mut random, &steps, count);
        Self { steps, inputs }
    }
}

/// Any topology. Only with `uses_wall_clock` can its results depend on anything but the order of its input.
pub(super) fn topology(random: &mut Stream, uses_wall_clock: bool) -> Vec<Step> {
    let has_versions = random.below(100) < VERSIONED_PERCENT;
    let mut generator =
        Generator { random, steps: Vec::new(), nodes: Vec::new(), has_versions, uses_wall_clock };
    for _ in 0..generator.random.between(1, 6) {
        generator.add_operator();
    }
    generator.add_sinks();
    generator.steps
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Stream,
    Table,
    WindowedTable,
    GlobalTable,
}

/// The result of a step.
#[derive(Clone, Copy, Debug)]
struct Node {
    id: u32,
    kind: Kind,
    fan_out: u32,
    /// For a table with its own versioned store: its history retention.
    history: Option<u64>,
    /// It is a versioned table, or is derived from one. Kafka Streams refuses to suppress those.
    has_versions: bool,
    is_used: bool,
}

struct Generator<'a> {
    random: &'a mut Stream,
    steps: Vec<Step>,
    nodes: Vec<Node>,
    has_versions: bool,
    uses_wall_clock: bool,
}

impl Generator<'_> {
    fn add_operator(&mut self) {
        match self.random.weighted(&[16, 4, 8, 8, 20, 10, 7, 3, 7, 6, 14, 4]) {
            0 => self.add_stateless(),
            1 => self.add_split_or_merge(),
            2 => self.add_processor(),
            3 => self.add_aggregation(None),
            4 => self.add_windowed_aggregation(),
            5 => self.add_stream_join(),
            6 => self.add_stream_table_join(),
            7 => self.add_global_join(),
            8 => self.add_table_join(),
            9 => self.add_foreign_key_join(),
            10 => self.add_table_operator(),
            _ => self.add_to_table(),
        }
    }

    fn add_stateless(&mut self) {
        let (input, flag) = (self.input(Kind::Stream), self.percent(50));
        let operation = *self.random.pick(&[
            Operation::Filter { negated: flag },
            Operation::MapValues,
            Operation::Map,
            Operation::SelectKey,
            Operation::FlatMap,
            Operation::FlatMapValues,
            Operation::Repartition { named: flag },
            if flag { Operation::Peek } else { Operation::ProcessValues },
        ]);
        self.add(operation, &[input], Kind::Stream, input.fan_out);
    }

    fn add_split_or_merge(&mut self) {
        let input = self.input(Kind::Stream);
        if self.percent(50) {
            let other = self.other_input(Kind::Stream, input);
            self.add(Operation::Merge, &[input, other], Kind::Stream, input.fan_out + other.fan_out);
            return;
        }
        let default = self.percent(50);
        let split = self.add_step(Operation::Split { default }, &[input]);
        for index in 0..2 + usize::from(default) {
            self.add(
                Operation::Branch { index },
                &[Node { id: split, ..input }],
                Kind::Stream,
                input.fan_out,
            );
        }
    }

    fn add_processor(&mut self) {
        let input = self.input(Kind::Stream);
        let mut processors = vec![
            Processor::KeyValueStore,
            Processor::WindowStore,
            Processor::SessionStore,
            Processor::StreamTimePunctuation,
        ];
        processors.extend(self.uses_wall_clock.then_some(Processor::WallClockPunctuation));
        let processor =
            if self.has_versions { Processor::VersionedStore } else { *self.random.pick(&processors) };
        self.add(Operation::Process { processor }, &[input], Kind::Stream, input.fan_out);
    }

    fn add_to_table(&mut self) {
        let (input, store) = (self.input(Kind::Stream), self.store());
        self.add(Operation::ToTable { store }, &[input], Kind::Table, input.fan_out);
    }

    fn add_aggregation(&mut self, window: Option<Window>) {
        let mut inputs = vec![self.input(Kind::Stream)];
        let function =
            *self.random.pick(&[Function::Count, Function::Reduce, Function::Aggregate, Function::Cogroup]);
        if function == Function::Cogroup {
            inputs.push(self.other_input(Kind::Stream, inputs[0]));
        }
        let emit_final = window.is_some() && function != Function::Cogroup && self.percent(30);
        let store = if window.is_some() { self.unversioned_store() } else { self.store() };
        let store = store.or(emit_final.then_some(Store::Unnamed));
        let operation = Operation::Aggregate(Aggregate {
            function,
            regroup: self.percent(30),
            window,
            emit_final,
            store,
        });
        let factor = if matches!(window, None | Some(Window::Tumbling { .. })) { 1 } else { 3 };
        let fan_out = factor * inputs.iter().map(|input| input.fan_out).sum::<u32>();
        let kind = if window.is_some() { Kind::WindowedTable } else { Kind::Table };
        let result = self.add(operation, &inputs, kind, fan_out);
        if window.is_some() && self.percent(30) {
            self.add(Operation::SuppressUntilWindowCloses, &[result], kind, fan_out);
        }
    }

    fn add_windowed_aggregation(&mut self) {
        let (size, grace) = (self.random.between(2, 20), self.grace());
        let advance = self.random.between(size.div_ceil(3), size - 1);
        let window = *self.random.pick(&[
            Window::Tumbling { size, grace },
            Window::Hopping { size, advance, grace },
            Window::Sliding { size, grace },
            Window::Session { size, grace },
        ]);
        self.add_aggregation(Some(window));
    }

    fn add_stream_join(&mut self) {
        let left = self.input(Kind::Stream);
        let right = if self.percent(8) { left } else { self.other_input(Kind::Stream, left) };
        let before = self.random.between(0, 15);
        let after = if self.percent(60) { before } else { self.random.between(0, 15) };
        let operation = Operation::StreamJoin { kind: self.join(true), before, after, grace: self.grace() };
        self.add(operation, &[left, right], Kind::Stream, 3 * left.fan_out * right.fan_out);
    }

    fn add_stream_table_join(&mut self) {
        let (stream, table) = (self.input(Kind::Stream), self.input(Kind::Table));
        let grace = table.history.filter(|_| self.percent(60)).map(|history| self.random.below(history));
        let operation = Operation::StreamTableJoin { kind: self.join(false), grace };
        self.add(operation, &[stream, table], Kind::Stream, stream.fan_out);
    }

    fn add_global_join(&mut self) {
        let (stream, table) = (self.input(Kind::Stream), self.input(Kind::GlobalTable));
        let operation = Operation::GlobalJoin { kind: self.join(false) };
        self.add(operation, &[stream, table], Kind::Stream, stream.fan_out);
    }

    fn add_table_join(&mut self) {
        let left = self.input(Kind::Table);
        let right = self.other_input(Kind::Table, left);
        let operation = Operation::TableJoin { kind: self.join(true), store: self.store() };
        self.add(operation, &[left, right], Kind::Table, left.fan_out + right.fan_out);
    }

    fn add_foreign_key_join(&mut self) {
        let left = self.input(Kind::Table);
        let right = self.other_input(Kind::Table, left);
        let operation = Operation::ForeignKeyJoin { kind: self.join(false), store: self.store() };
        self.add(operation, &[left, right], Kind::Table, left.fan_out + right.fan_out);
    }

    fn add_table_operator(&mut self) {
        let (input, store) = (self.input(Kind::Table), self.store());
        let operation = match self.random.below(5) {
            0 => Operation::TableFilter { negated: store.is_none() && self.percent(50), store },
            3 if self.percent(50) => Operation::TransformValues { store },
            1 => Operation::TableMapValues { store },
            2 if !input.has_versions => {
                let max_records = self.percent(40).then(|| self.random.between(1, 3));
                Operation::SuppressUntilTimeLimit { limit: self.random.between(0, 20), max_records }
            }
            _ => {
                let function = *self.random.pick(&[Function::Count, Function::Reduce, Function::Aggregate]);
                Operation::TableAggregate { function, store }
            }
        };
        self.add(operation, &[input], Kind::Table, input.fan_out);
    }

    /// Writes every result that no operator uses, and some of the others.
    fn add_sinks(&mut self) {
        for node in self.nodes.clone() {
            if node.kind == Kind::GlobalTable || (node.is_used && self.percent(75)) {
                continue;
            }
            if node.kind == Kind::WindowedTable && self.percent(50) {
                self.add_step(Operation::WindowedTo, &[node]);
                continue;
            }
            let (stream, dynamic) = (self.convert_to_stream(node), self.percent(5));
            let is_foreach = node.is_used && self.percent(10);
            self.add_step(if is_foreach { Operation::Foreach } else { Operation::To { dynamic } }, &[stream]);
        }
    }

    fn input(&mut self, kind: Kind) -> Node {
        self.choose(kind, None)
    }

    fn other_input(&mut self, kind: Kind, first: Node) -> Node {
        self.choose(kind, Some(first.id))
    }

    /// An existing result, preferably an unused one, or else a new source.
    fn choose(&mut self, kind: Kind, except: Option<u32>) -> Node {
        let fits = |node: &&Node| {
            let converts = kind == Kind::Stream && node.kind != Kind::GlobalTable;
            (node.kind == kind || converts) && Some(node.id) != except && node.fan_out <= FAN_OUT_MAX / 3
        };
        let candidates: Vec<Node> = self.nodes.iter().filter(fits).copied().collect();
        let weights = candidates.iter().map(|node| if node.is_used { 1 } else { 12 });
        let weights: Vec<u32> = weights.chain([if except.is_some() { 6 } else { 1 }]).collect();
        match candidates.get(self.random.weighted(&weights)) {
            Some(node) if kind == Kind::Stream => self.convert_to_stream(*node),
            Some(node) => *node,
            None => self.add_source(kind),
        }
    }

    fn add_source(&mut self, kind: Kind) -> Node {
        let operation = match kind {
            Kind::Stream => Operation::Stream { extractor: self.percent(10) },
            Kind::GlobalTable => Operation::GlobalTable,
            Kind::Table | Kind::WindowedTable => Operation::Table { store: self.store() },
        };
        self.add(operation, &[], kind, 1)
    }

    fn convert_to_stream(&mut self, node: Node) -> Node {
        match node.kind {
            Kind::Table => self.add(Operation::ToStream, &[node], Kind::Stream, node.fan_out),
            Kind::WindowedTable => self.add(Operation::WindowedToStream, &[node], Kind::Stream, node.fan_out),
            Kind::Stream | Kind::GlobalTable => node,
        }
    }

    fn add(&mut self, operation: Operation, inputs: &[Node], kind: Kind, fan_out: u32) -> Node {
        let history = history(operation);
        let has_versions = history.is_some() || inputs.iter().any(|input| input.has_versions);
        let node = Node {
            id: self.add_step(operation, inputs),
            kind,
            fan_out,
            history,
            has_versions,
            is_used: false,
        };
        self.nodes.push(node);
        node
    }

    fn add_step(&mut self, operation: Operation, inputs: &[Node]) -> u32 {
        let from: Vec<u32> = inputs.iter().map(|input| input.id).collect();
        self.nodes.iter_mut().for_each(|node| node.is_used |= from.contains(&node.id));
        let id = self.steps.last().map_or(0, |step| step.id + 1);
        self.steps.push(Step { id, from, operation });
        id
    }

    fn store(&mut self) -> Option<Store> {
        if self.has_versions && self.percent(60) {
            return Some(Store::Versioned(self.random.between(1, 60)));
        }
        self.unversioned_store()
    }

    fn unversioned_store(&mut self) -> Option<Store> {
        *self.random.pick(&[None, None, None, Some(Store::Unnamed), Some(Store::Named), Some(Store::Named)])
    }

    fn join(&mut self, has_outer: bool) -> Join {
        *self.random.pick(&[Join::Inner, Join::Left, Join::Outer][..2 + usize::from(has_outer)])
    }

    fn grace(&mut self) -> u64 {
        if self.percent(30) { 0 } else { self.random.between(1, 20) }
    }

    fn percent(&mut self, chance: u64) -> bool {
        self.random.below(100) < chance
    }
}

/// The history retention of the store of a table, if it is versioned.
fn history(operation: Operation) -> Option<u64> {
    match operation {
        Operation::Table { store }
        | Operation::ToTable { store }
        | Operation::Aggregate(Aggregate { store, .. })
        | Operation::TableJoin { store, .. }
        | Operation::ForeignKeyJoin { store, .. }
        | Operation::TableFilter { store, .. }
        | Operation::TableMapValues { store }
        | Operation::TransformValues { store }
        | Operation::TableAggregate { store, .. } => match store? {
            Store::Versioned(history) => Some(history),
            Store::Unnamed | Store::Named => None,
        },
        _ => None,
    }
}
