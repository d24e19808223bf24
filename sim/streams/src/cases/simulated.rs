//! Cases for simulated instances, in three families that allow different checks.

use klamm_sim::random::Stream;

use super::{Aggregate, Case, Function, Input, Join, Operation, Step, Store, Window, generate, inputs};

/// Longer than the input of any case, so that no record is late.
const FOREVER: u64 = 3_600_000;

/// What holds for the output of a case, in whatever order its partitions are processed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Family {
    /// Nothing: it has any operators that do not use the wall clock.
    Any,
    /// The final values are the same. It joins tables.
    Tables,
    /// No item is lost, even if records are processed repeatedly. It collects values into sets.
    Sets,
}

impl Family {
    /// The steps depend only on `random`, and not on the number of records.
    pub(crate) fn case(self, random: &mut Stream, records: u64) -> Case {
        let mut steps = Steps(Vec::new());
        match self {
            Self::Any => steps.0 = generate::topology(random, false),
            Self::Tables => steps.add_tables(random),
            Self::Sets => (0..random.between(1, 2)).for_each(|_| steps.add_pipeline(random)),
        }
        let mut inputs = inputs::any(random, &steps.0, records);
        if self == Self::Sets {
            (0..).zip(&mut inputs).for_each(|(number, input)| make_unique(number, input));
        }
        Case { steps: steps.0, inputs }
    }
}

/// No later record makes up for the loss of this one. With many keys, most updates of a table are the last of their key.
fn make_unique(number: i64, input: &mut Input) {
    input.key = Some(format!("k{}", number % 23));
    (input.value, input.timestamp) = (Some(format!("v{number}")), number);
}

struct Steps(Vec<Step>);

impl Steps {
    fn add(&mut self, operation: Operation, from: &[u32]) -> u32 {
        let id = self.0.last().map_or(0, |step| step.id + 1);
        self.0.push(Step { id, from: from.to_vec(), operation });
        id
    }

    fn add_table_sink(&mut self, table: u32) {
        let stream = self.add(Operation::ToStream, &[table]);
        self.add(Operation::To { dynamic: false }, &[stream]);
    }

    fn add_tables(&mut self, random: &mut Stream) {
        let mut table = self.add(Operation::Table { store: None }, &[]);
        for _ in 0..random.between(1, 2) {
            let other = self.add(Operation::Table { store: None }, &[]);
            let (kind, store) =
                (*random.pick(&[Join::Inner, Join::Left]), *random.pick(&[None, Some(Store::Named)]));
            let by_key = Operation::TableJoin { kind, store };
            let by_foreign_key = Operation::ForeignKeyJoin { kind, store };
            table = self.add(*random.pick(&[by_key, by_foreign_key, by_foreign_key]), &[table, other]);
        }
        self.add_table_sink(table);
    }

    fn add_pipeline(&mut self, random: &mut Stream) {
        if random.below(3) == 0 {
            let table = self.add(Operation::Table { store: Some(Store::Named) }, &[]);
            return self.add_table_sink(table);
        }
        let mut stream = self.add(Operation::Stream { extractor: false }, &[]);
        if random.below(4) == 0 {
            let other = self.add(Operation::Stream { extractor: false }, &[]);
            let join =
                Operation::StreamJoin { kind: Join::Inner, before: FOREVER, after: FOREVER, grace: FOREVER };
            stream = self.add(join, &[stream, other]);
        }
        for _ in 0..random.below(3) {
            let repartition = Operation::Repartition { named: false };
            let filter = Operation::Filter { negated: false };
            stream =
                self.add(*random.pick(&[filter, Operation::Map, Operation::FlatMap, repartition]), &[stream]);
        }
        let window = *random.pick(&[None, None, Some(Window::Tumbling { size: 50, grace: FOREVER })]);
        let regroup = random.below(2) == 0;
        let collect =
            Aggregate { function: Function::Collect, regroup, window, emit_final: false, store: None };
        if random.below(3) == 0 {
            self.add(Operation::To { dynamic: false }, &[stream]);
            return;
        }
        let table = self.add(Operation::Aggregate(collect), &[stream]);
        match window {
            Some(_) => _ = self.add(Operation::WindowedTo, &[table]),
            None => self.add_table_sink(table),
        }
    }
}
