//! Turns what the servers have read into the rows of a pull query.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use klamm_schema::Value;
use klamm_sql_expr::{Budget, Context, EvalError, FixedContext, Size, compare};
use klamm_sql_syntax::SqlError;
use klamm_streams_core::{Record, SerdeContext, Window};

use super::PullQuery;
use crate::log::ProcessingLog;
use crate::push::unreadable;
use crate::query::{Aggregate, Input, Order, Step};
use crate::run::{self, Functions, Host, Key, Row, encoding};
use crate::settings::PULL_ROWS_MAX;

/// The rows and groups that wait for the end of the input.
const HELD_BYTES_MAX: usize = 256 << 20;
/// The work after which the caller should let others have their turn. This is some milliseconds.
const TURN_STEPS: usize = 1_000_000;
/// The errors that wait for the caller to log them.
const ERRORS_MAX: usize = 1_000;

/// Filters, aggregates, sorts and limits the input of a [`PullQuery`], which may arrive in any order.
#[derive(Clone, Debug)]
pub struct Gatherer {
    query: PullQuery,
    host: Collecting,
    /// The key and the state of each group.
    groups: BTreeMap<Vec<u8>, (Row, Row)>,
    rows: Vec<Row>,
    /// How many more rows LIMIT allows, beyond those that have been taken.
    remaining: usize,
    /// The most rows or groups that may wait for the end of the input.
    held_max: usize,
    row_bytes: usize,
    group_bytes: usize,
    /// The work since [`Self::end_turn`] was last true.
    steps: usize,
    /// Whether the groups are being turned into rows.
    is_finishing: bool,
}

impl Gatherer {
    pub(super) fn new(query: PullQuery, now_ms: i64, seed: u64) -> Self {
        Self {
            host: Collecting(FixedContext::new(now_ms, seed)),
            groups: BTreeMap::new(),
            rows: Vec::new(),
            remaining: query.limit.map_or(usize::MAX, |limit| limit as usize),
            held_max: query.settings.number(PULL_ROWS_MAX).map_or(usize::MAX, |rows| rows as usize),
            row_bytes: 0,
            group_bytes: 0,
            steps: 0,
            is_finishing: false,
            query,
        }
    }

    /// Adds an entry of the table's store.
    ///
    /// # Errors
    /// If the entry is damaged, an aggregate fails, or too many rows wait for sorting or aggregation.
    pub fn add_entry(
        &mut self,
        key: &[u8],
        window: Option<(i64, i64)>,
        value: &[u8],
        timestamp: i64,
    ) -> Result<(), SqlError> {
        let Some(maintainer) = self.query.maintainer.as_ref().filter(|_| !self.is_complete()) else {
            return Ok(());
        };
        let key = match window {
            Some((start, end)) => {
                encoding::read_key(key).map(|values| Key { values, window: Some(Window { start, end }) })
            }
            None => {
                run::internal_key_serde(maintainer.root.window).deserialize(&SerdeContext::key("", &()), key)
            }
        };
        let row = encoding::read_row(value).map_err(unreadable)?;
        let mut record = Record::new(Some(key.map_err(unreadable)?), Some(row), timestamp);
        if let Input::Aggregate(_) = maintainer.root.input {
            // The query that maintains the table has logged these errors.
            let logged = self.host.0.errors.len();
            self.host.apply_all(&maintainer.root.steps, &mut self.steps, &mut record);
            self.host.0.errors.truncate(logged);
        }
        // A row from before the query was replaced lacks the columns that have been added.
        let width = self.query.source.columns.len() - self.query.source.key_columns().count();
        record.value.iter_mut().for_each(|row| row.resize(width, Value::Null));
        let passes = self.host.apply_all(&self.query.scan().steps, &mut self.steps, &mut record);
        record.value.filter(|_| passes).map_or(Ok(()), |row| self.add(row))
    }

    /// Adds the value of a record that [`PullQuery::topology`] has written.
    ///
    /// # Errors
    /// As for [`Self::add_entry`].
    pub fn add_record(&mut self, value: Option<&[u8]>) -> Result<(), SqlError> {
        match value.filter(|_| !self.is_complete()) {
            Some(value) => self.add(encoding::read_row(value).map_err(unreadable)?),
            None => Ok(()),
        }
    }

    /// Whether LIMIT is reached, so that more input changes nothing.
    pub fn is_complete(&self) -> bool {
        self.remaining == 0 || (self.is_streaming() && self.rows.len() >= self.remaining)
    }

    /// Removes the rows that can be sent already. With ORDER BY or aggregation there are none.
    pub fn take_rows(&mut self) -> Vec<Vec<Value>> {
        let rows = if self.is_streaming() { std::mem::take(&mut self.rows) } else { Vec::new() };
        self.remaining -= rows.len();
        rows
    }

    /// The rows that have not been taken, at the end of the input.
    pub fn finish(mut self) -> Vec<Vec<Value>> {
        while self.finish_group() {}
        self.sort();
        let width = self.query.plan.columns.len();
        self.rows.iter_mut().for_each(|row| row.truncate(width));
        self.rows
    }

    /// Does the work of [`Self::finish`] up to the end of a turn, and returns whether it is done.
    ///
    /// # Errors
    /// The rows need too much memory.
    #[doc(hidden)]
    pub fn prepare_finish(&mut self) -> Result<bool, SqlError> {
        while self.finish_group() {
            self.check_memory()?;
            if self.end_turn() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Whether it has worked for so long that the caller should continue later.
    #[doc(hidden)]
    pub fn end_turn(&mut self) -> bool {
        let is_over = self.steps >= TURN_STEPS || self.host.0.errors.len() >= ERRORS_MAX;
        if is_over {
            self.steps = 0;
        }
        is_over
    }

    /// The entries for the processing log since the last call.
    #[doc(hidden)]
    pub fn take_log_entries(&mut self, query_id: &str) -> Vec<Vec<u8>> {
        let FixedContext { now_ms, errors, .. } = &mut self.host.0;
        errors
            .drain(..)
            .map(|error| ProcessingLog::processing_error(query_id, error.message(), *now_ms))
            .collect()
    }

    /// Turns a group into a row, unless none is left.
    fn finish_group(&mut self) -> bool {
        let Input::Aggregate(aggregate) = &self.query.plan.root.input else { return false };
        let is_first = !std::mem::replace(&mut self.is_finishing, true);
        let only = (is_first && aggregate.key_width == 0 && self.groups.is_empty())
            .then(|| (Vec::new(), Functions(aggregate.functions.clone()).initial()));
        let Some((key, state)) = only.or_else(|| Some(self.groups.pop_first()?.1)) else { return false };
        self.group_bytes = self.group_bytes.saturating_sub(Size::of_all(&state).bytes);

        let mut record = Record::new(Some(Key::new(key)), Some(state), 0);
        self.host.apply_all(&self.query.plan.root.steps, &mut self.steps, &mut record);
        self.row_bytes += Size::of_all(record.value.iter().flatten()).bytes;
        self.rows.extend(record.value);
        true
    }

    fn check_memory(&mut self) -> Result<(), SqlError> {
        if self.row_bytes + self.group_bytes > HELD_BYTES_MAX {
            self.sort();
        }
        if self.row_bytes + self.group_bytes > HELD_BYTES_MAX {
            let reason = format!("The query sorts or groups more than the limit of {HELD_BYTES_MAX} bytes");
            return Err(
                SqlError::new(reason).with_hint("Add a WHERE or LIMIT clause, or select fewer columns.")
            );
        }
        Ok(())
    }

    fn is_streaming(&self) -> bool {
        self.query.plan.order.is_empty() && !matches!(self.query.plan.root.input, Input::Aggregate(_))
    }

    fn add(&mut self, row: Row) -> Result<(), SqlError> {
        if let Input::Aggregate(aggregate) = &self.query.plan.root.input {
            let (before, after) = add_to_group(&mut self.groups, aggregate, row)?;
            self.group_bytes = self.group_bytes + after - before;
            self.steps += after / Budget::STEP_BYTES;
        } else {
            let size = Size::of_all(&row);
            (self.row_bytes, self.steps) = (self.row_bytes + size.bytes, self.steps + size.steps);
            self.rows.push(row);
        }
        if self.is_streaming() {
            return Ok(());
        }
        if self.rows.len() > self.remaining.saturating_mul(2).min(self.held_max) {
            self.sort();
        }
        if self.rows.len().max(self.groups.len()) > self.held_max {
            let error = SqlError::new(format!("The query sorts or groups more than {} rows", self.held_max));
            return Err(error.with_hint(format!("Add a WHERE or LIMIT clause, or raise {PULL_ROWS_MAX}.")));
        }
        self.check_memory()
    }

    /// Sorts the rows, and keeps those within LIMIT.
    fn sort(&mut self) {
        let (order, start) = (&self.query.plan.order, self.query.plan.columns.len());
        self.rows.sort_by(|a, b| {
            let pairs = a.iter().zip(b).skip(start).zip(order);
            pairs
                .map(|((a, b), order)| ordering(a, b, *order))
                .find(|ordering| ordering.is_ne())
                .unwrap_or(Ordering::Equal)
        });
        let dropped = self.rows.drain(self.remaining.min(self.rows.len())..);
        self.row_bytes -= dropped.map(|row| Size::of_all(&row).bytes).sum::<usize>();
    }
}

/// Returns the memory of the group before and after. Only a new group counts its key.
fn add_to_group(
    groups: &mut BTreeMap<Vec<u8>, (Row, Row)>,
    aggregate: &Aggregate,
    mut row: Row,
) -> Result<(usize, usize), SqlError> {
    let Some(key) = run::take_group(&mut row, aggregate.key_width) else { return Ok((0, 0)) };
    let (functions, mut key_bytes) = (Functions(aggregate.functions.clone()), None);
    let (_, state) = groups.entry(Key::bytes(&key.values)).or_insert_with(|| {
        key_bytes = Some(2 * Size::of_all(&key.values).bytes);
        (key.values, functions.initial())
    });

    let before = if key_bytes.is_some() { 0 } else { Size::of_all(&*state).bytes };
    *state = functions.add(&row, std::mem::take(state));
    match functions.failure(state) {
        Some(reason) => Err(SqlError::new(format!("An aggregate function has failed: {reason}"))),
        None => Ok((before, Size::of_all(&*state).bytes + key_bytes.unwrap_or(0))),
    }
}

fn ordering(a: &Value, b: &Value, order: Order) -> Ordering {
    let (ordering, is_reversed) = match a.is_null() || b.is_null() {
        true => (a.is_null().cmp(&b.is_null()), order.nulls_first),
        false => (compare(a, b), order.descending),
    };
    if is_reversed { ordering.reverse() } else { ordering }
}

/// A host that keeps the errors for the caller.
#[derive(Clone, Debug)]
struct Collecting(FixedContext);

impl Collecting {
    /// Adds the work to `total`.
    fn apply_all(&mut self, steps: &[Step], total: &mut usize, record: &mut Record<Key, Row>) -> bool {
        let budget = Budget::default();
        let passes = run::apply_all(steps, self, &budget, record);
        *total += budget.steps();
        passes
    }
}

impl Context for Collecting {
    fn now_ms(&self) -> i64 {
        self.0.now_ms
    }

    fn random_bits(&mut self) -> u64 {
        self.0.random_bits()
    }

    /// A caller that takes the errors after each turn loses none.
    fn report(&mut self, error: EvalError) {
        if self.0.errors.len() <= 3 * ERRORS_MAX {
            self.0.report(error);
        }
    }
}

impl Host for Collecting {}
