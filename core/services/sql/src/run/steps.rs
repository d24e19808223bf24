//! Runs the stateless steps of a plan on one record.

use klamm_client::producer::Header;
use klamm_schema::Value;
use klamm_sql_expr::{Budget, Compiled, CompiledTableFunction, Context, EvalError, FixedContext};
use klamm_streams_core::{Record, Result};

use super::{Key, Row};
use crate::query::{Extra, Output, Projection, Step};

/// Where steps run.
pub(crate) trait Host: Context {
    /// The partition and the offset of the input record.
    fn position(&self) -> Option<(i32, i64)> {
        None
    }
}

/// A host that takes any number of results.
pub(super) trait Emitter: Host {
    /// Takes a record that has passed all steps.
    fn emit(&mut self, record: Record<Key, Row>) -> Result<()>;
}

pub(super) fn run(
    steps: &[Step],
    host: &mut impl Emitter,
    budget: &Budget,
    mut record: Record<Key, Row>,
) -> Result<()> {
    for (index, step) in steps.iter().enumerate() {
        if let Step::Explode { functions, kept } = step {
            return explode((functions, kept), &steps[index + 1..], host, budget, record);
        }
        if !apply(step, host, budget, &mut record) {
            return Ok(());
        }
    }
    host.emit(record)
}

/// Runs steps that give at most one record, and returns whether they do.
pub(crate) fn apply_all(
    steps: &[Step],
    host: &mut dyn Host,
    budget: &Budget,
    record: &mut Record<Key, Row>,
) -> bool {
    steps.iter().all(|step| apply(step, host, budget, record))
}

/// Returns whether the record continues.
fn apply(step: &Step, host: &mut dyn Host, budget: &Budget, record: &mut Record<Key, Row>) -> bool {
    match step {
        Step::NullKey(layout) => drop(record.key.take_if(|key| layout.is_null(&key.values))),
        Step::NullRow(layout) => drop(record.value.take_if(|row| layout.is_null(row))),
        Step::NullJoinKey => drop(record.key.take_if(|key| key.values.iter().all(Value::is_null))),
        Step::Where(predicate) => {
            return record.value.as_ref().is_some_and(|row| predicate.test_within(row, budget, host));
        }
        Step::Keep(predicate) => drop(record.value.take_if(|row| !predicate.test_within(row, budget, host))),
        Step::Prefilter(predicate) => {
            return record.value.as_ref().is_some_and(|row| {
                !matches!(
                    predicate.try_eval_within(row, budget, &mut FixedContext::new(0, 0)),
                    Ok(Value::Boolean(false))
                )
            });
        }
        Step::RequireRow => return record.value.is_some(),
        Step::Append(extras) => {
            if let Some(mut row) = record.value.take() {
                row.extend(extras.iter().map(|extra| extra_value(extra, record, || host.position())));
                record.value = Some(row);
            }
        }
        Step::Rekey { parts, key_width } => rekey(parts, *key_width, host, budget, record),
        Step::Group(width) => return group(*width, host, budget, record),
        Step::Results(functions) => {
            let states = record.value.iter_mut().flatten();
            states.zip(functions.iter()).for_each(|(state, function)| *state = function.result(state));
        }
        Step::Project(projection) => {
            record.value =
                record.value.take().map(|row| project(projection, host, budget, record.key.as_ref(), row));
        }
        Step::Timestamp(rule) => match rule.extract(record) {
            Ok(timestamp) => record.timestamp = timestamp,
            Err(reason) => {
                budget.report(host, EvalError::new(reason));
                return false;
            }
        },
        Step::Explode { .. } => return false,
    }
    true
}

pub(crate) fn extra_value(
    extra: &Extra,
    record: &Record<Key, Row>,
    position: impl Fn() -> Option<(i32, i64)>,
) -> Value {
    let window = || record.key.as_ref()?.window;
    let bytes = |(_, value): &Header| value.clone().map_or(Value::Null, Value::Bytes);
    let value = match extra {
        Extra::Key(index) => Some(key_value(record.key.as_ref(), *index)),
        Extra::WindowStart => window().map(|window| Value::Int64(window.start)),
        Extra::WindowEnd => window().map(|window| Value::Int64(window.end)),
        Extra::Timestamp => Some(Value::Int64(record.timestamp)),
        Extra::Partition => position().map(|(partition, _)| Value::Int32(partition)),
        Extra::Offset => position().map(|(_, offset)| Value::Int64(offset)),
        Extra::Headers => {
            let entry = |header: &Header| Value::Struct(vec![Value::String(header.0.clone()), bytes(header)]);
            Some(Value::Array(record.headers.iter().map(entry).collect()))
        }
        Extra::Header(name) => record.headers.iter().rfind(|(key, _)| **key == **name).map(bytes),
    };
    value.unwrap_or_default()
}

fn key_value(key: Option<&Key>, index: usize) -> Value {
    key.and_then(|key| key.values.get(index)).cloned().unwrap_or_default()
}

fn project(
    projection: &Projection,
    host: &mut dyn Host,
    budget: &Budget,
    key: Option<&Key>,
    mut row: Row,
) -> Row {
    let mut value = |output: &Output, row: &mut Row| match output {
        Output::Key(index) => {
            let value = key.and_then(|key| key.values.get(*index));
            let counted = budget.copy(value).map_err(|error| budget.report(host, error));
            value.filter(|_| counted.is_ok()).cloned().unwrap_or_default()
        }
        Output::Move(index) => std::mem::take(&mut row[*index]),
        Output::Compute(expr) => expr.eval_within(row, budget, host),
    };
    if !projection.is_in_place {
        return projection.outputs.iter().map(|output| value(output, &mut row)).collect();
    }
    for (position, output) in projection.outputs.iter().enumerate() {
        row[position] = value(output, &mut row);
    }
    row.truncate(projection.outputs.len());
    row
}

fn rekey(
    parts: &[(Compiled, bool)],
    key_width: usize,
    host: &mut dyn Host,
    budget: &Budget,
    record: &mut Record<Key, Row>,
) {
    let needs_key = parts.iter().any(|(_, reads_key)| *reads_key);
    let old_key =
        needs_key.then(|| record.key.take().map_or_else(|| vec![Value::Null; key_width], |key| key.values));
    let values = parts.iter().map(|(part, reads_key)| {
        let input = if *reads_key { &old_key } else { &record.value };
        input.as_ref().map_or(Value::Null, |input| part.eval_within(input, budget, host))
    });
    record.key = Some(Key::new(values.collect()));
}

fn group(width: usize, host: &mut dyn Host, budget: &Budget, record: &mut Record<Key, Row>) -> bool {
    record.key = record.value.as_mut().and_then(|row| take_group(row, width));
    if record.key.is_none() && record.value.is_some() {
        budget.report(host, EvalError::new("a GROUP BY expression is NULL, so the row is not aggregated"));
    }
    record.key.is_some()
}

/// Removes the values of the group from the end of a row. A group with a NULL is none.
pub(crate) fn take_group(row: &mut Row, width: usize) -> Option<Key> {
    let start = row.len().checked_sub(width)?;
    let values = if start == 0 { std::mem::take(row) } else { row.split_off(start) };
    (!values.iter().any(Value::is_null)).then(|| Key::new(values))
}

/// The results of several functions are zipped, and padded with NULL.
fn explode(
    (functions, kept): (&[CompiledTableFunction], &[bool]),
    rest: &[Step],
    host: &mut impl Emitter,
    budget: &Budget,
    mut record: Record<Key, Row>,
) -> Result<()> {
    let Some(mut row) = record.value.take() else { return Ok(()) };
    let mut results: Vec<_> =
        functions.iter().map(|function| function.eval_within(&row, budget, host).into_iter()).collect();
    row.iter_mut().zip(kept).filter(|(_, is_kept)| !**is_kept).for_each(|(value, _)| *value = Value::Null);
    let count = results.iter().map(ExactSizeIterator::len).max().unwrap_or(0);
    for done in 0..count {
        if let Err(error) = budget.copy(row.iter().chain(record.key.iter().flat_map(|key| &key.values))) {
            host.report(EvalError::new(format!(
                "{error}, so {} of its {count} rows are missing",
                count - done
            )));
            break;
        }
        let added = results.iter_mut().map(|values| values.next().unwrap_or_default());
        run(rest, host, budget, record.clone().with_value(Some(row.iter().cloned().chain(added).collect())))?;
    }
    Ok(())
}
