//! The processor that runs a sequence of steps.

use std::sync::Arc;

use klamm_common::rng::Rng;
use klamm_sql_expr::{Budget, Context, EvalError};
use klamm_streams_core::{Processor, ProcessorContext, Record, Result};
use klamm_wire::Str;

use super::steps::{self, Emitter, Host};
use super::{Key, Row};
use crate::log::ProcessingLog;
use crate::query::Step;

/// The new and the previous row of a table.
pub(super) type Update = (Option<Row>, Option<Row>);

#[derive(Clone)]
pub(super) struct Stage {
    steps: Arc<[Step]>,
    surroundings: Surroundings,
}

#[derive(Clone)]
struct Surroundings {
    query_id: Str,
    log: ProcessingLog,
    /// Distinguishes the random numbers of the stages of a query.
    number: u64,
    rng: Option<Rng>,
}

impl Stage {
    pub(super) fn new(steps: Vec<Step>, query_id: &str, number: u64, log: &ProcessingLog) -> Self {
        let surroundings = Surroundings { query_id: query_id.into(), log: log.clone(), number, rng: None };
        Self { steps: steps.into(), surroundings }
    }
}

impl Processor<Key, Row> for Stage {
    type Key = Key;
    type Value = Row;

    fn process(&mut self, cx: &mut ProcessorContext<'_, Key, Row>, record: Record<Key, Row>) -> Result<()> {
        let (host, budget) =
            (&mut InTask { cx, surroundings: &mut self.surroundings, reports: true }, Budget::default());
        let result = steps::run(&self.steps, host, &budget, record);
        cx.charge(budget.steps());
        result
    }
}

/// For HAVING: a tombstone is forwarded only if the previous row has passed.
impl Processor<Key, Update> for Stage {
    type Key = Key;
    type Value = Row;

    fn process(
        &mut self,
        cx: &mut ProcessorContext<'_, Key, Row>,
        mut update: Record<Key, Update>,
    ) -> Result<()> {
        let (new, old) = update.value.take().unwrap_or_default();
        let host = &mut InTask { cx, surroundings: &mut self.surroundings, reports: true };
        let mut record = update.with_value(new);
        if !host.apply_all(&self.steps, &mut record) {
            return Ok(());
        }
        if record.value.is_none() {
            host.reports = false;
            let mut previous = record.clone().with_value(old);
            if !host.apply_all(&self.steps, &mut previous) || previous.value.is_none() {
                return Ok(());
            }
        }
        host.emit(record)
    }
}

struct InTask<'a, 'b> {
    cx: &'a mut ProcessorContext<'b, Key, Row>,
    surroundings: &'a mut Surroundings,
    reports: bool,
}

impl InTask<'_, '_> {
    fn apply_all(&mut self, steps: &[Step], record: &mut Record<Key, Row>) -> bool {
        let budget = Budget::default();
        let passes = steps::apply_all(steps, self, &budget, record);
        self.cx.charge(budget.steps());
        passes
    }
}

impl Context for InTask<'_, '_> {
    fn now_ms(&self) -> i64 {
        self.cx.system_time_ms()
    }

    fn random_bits(&mut self) -> u64 {
        let Surroundings { query_id, number, rng, .. } = self.surroundings;
        let seeded = || {
            let parts = [*number, self.cx.partition() as u64, self.cx.system_time_ms() as u64];
            let parts = query_id.bytes().map(u64::from).chain(parts);
            Rng::new(parts.fold(0, |seed, part| Rng::new(seed ^ part).bits()))
        };
        rng.get_or_insert_with(seeded).bits()
    }

    fn report(&mut self, error: EvalError) {
        let Surroundings { query_id, log, .. } = &*self.surroundings;
        if let Some(topic) = log.topic().filter(|_| self.reports) {
            let entry = ProcessingLog::processing_error(query_id, error.message(), self.now_ms());
            self.cx.report(topic, &entry);
        }
    }
}

impl Host for InTask<'_, '_> {
    fn position(&self) -> Option<(i32, i64)> {
        self.cx.position().map(|position| (position.partition, position.offset))
    }
}

impl Emitter for InTask<'_, '_> {
    fn emit(&mut self, record: Record<Key, Row>) -> Result<()> {
        self.cx.forward(record)
    }
}
