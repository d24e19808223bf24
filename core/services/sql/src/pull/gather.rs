//! Turns what the servers have read into the rows of a pull query.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use klamm_schema::Value;
use klamm_sql_expr::{Context, EvalError, FixedContext, compare};
use klamm_sql_syntax::SqlError;
use klamm_streams_core::{Record, SerdeContext, Window};

use super::PullQuery;
use crate::push::unreadable;
use crate::query::{Aggregate, Input, Order};
use crate::run::{self, Functions, Host, Key, Row, encoding};
use crate::settings::PULL_ROWS_MAX;

/// Filters, aggregates, sorts and limits the input of a [`PullQuery`], which may arrive in any order.
#[derive(Clone, Debug)]
pub struct Gatherer {
    query: PullQuery,
    host: Quiet,
    /// The key and the state of each group.
    groups: BTreeMap<Vec<u8>, (Row, Row)>,
    rows: Vec<Row>,
    /// How many more rows LIMIT allows, beyond those that have been taken.
    remaining: usize,
    /// The most rows or groups that may wait for the end of the input.
    held_max: usize,
}

impl Gatherer {
    pub(super) fn new(query: PullQuery, now_ms: i64, seed: u64) -> Self {
        Self {
            host: Quiet(FixedContext::new(now_ms, seed)),
            groups: BTreeMap::new(),
            rows: Vec::new(),
            remaining: query.limit.map_or(usize::MAX, |limit| limit as usize),
            held_max: query.settings.number(PULL_ROWS_MAX).map_or(usize::MAX, |rows| rows as usize),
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
            run::apply_all(&maintainer.root.steps, &mut self.host, &mut record);
        }
        // A row from before the query was replaced lacks the columns that have been added.
        let width = self.query.source.columns.len() - self.query.source.key_columns().count();
        record.value.iter_mut().for_each(|row| row.resize(width, Value::Null));
        let passes = run::apply_all(&self.query.scan().steps, &mut self.host, &mut record);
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
        let plan = self.query.plan.clone();
        if let Input::Aggregate(aggregate) = &plan.root.input {
            if aggregate.key_width == 0 && self.groups.is_empty() {
                self.groups
                    .insert(Vec::new(), (Vec::new(), Functions(aggregate.functions.clone()).initial()));
            }
            for (key, state) in std::mem::take(&mut self.groups).into_values() {
                let mut record = Record::new(Some(Key::new(key)), Some(state), 0);
                run::apply_all(&plan.root.steps, &mut self.host, &mut record);
                self.rows.extend(record.value);
            }
        }
        self.sort();
        self.rows.iter_mut().for_each(|row| row.truncate(plan.columns.len()));
        self.rows
    }

    fn is_streaming(&self) -> bool {
        self.query.plan.order.is_empty() && !matches!(self.query.plan.root.input, Input::Aggregate(_))
    }

    fn add(&mut self, row: Row) -> Result<(), SqlError> {
        if let Input::Aggregate(aggregate) = &self.query.plan.root.input {
            add_to_group(&mut self.groups, aggregate, row)?;
        } else {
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
        Ok(())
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
        self.rows.truncate(self.remaining);
    }
}

fn add_to_group(
    groups: &mut BTreeMap<Vec<u8>, (Row, Row)>,
    aggregate: &Aggregate,
    mut row: Row,
) -> Result<(), SqlError> {
    let Some(key) = run::take_group(&mut row, aggregate.key_width) else { return Ok(()) };
    let functions = Functions(aggregate.functions.clone());
    let (_, state) =
        groups.entry(Key::bytes(&key.values)).or_insert_with(|| (key.values, functions.initial()));
    *state = functions.add(&row, std::mem::take(state));
    functions
        .failure(state)
        .map_or(Ok(()), |reason| Err(SqlError::new(format!("An aggregate function has failed: {reason}"))))
}

fn ordering(a: &Value, b: &Value, order: Order) -> Ordering {
    let (ordering, is_reversed) = match a.is_null() || b.is_null() {
        true => (a.is_null().cmp(&b.is_null()), order.nulls_first),
        false => (compare(a, b), order.descending),
    };
    if is_reversed { ordering.reverse() } else { ordering }
}

/// A host without a processing log.
#[derive(Clone, Debug)]
struct Quiet(FixedContext);

impl Context for Quiet {
    fn now_ms(&self) -> i64 {
        self.0.now_ms
    }

    fn random_bits(&mut self) -> u64 {
        self.0.random_bits()
    }

    fn report(&mut self, _: EvalError) {}
}

impl Host for Quiet {}
