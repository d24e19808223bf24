//! The operators of GROUP BY.

use std::sync::Arc;

use klamm_schema::Value;
use klamm_sql_expr::{CompiledAggregate, Context, EvalError, FixedContext, Size};
use klamm_sql_syntax::{SqlError, WindowKind};
use klamm_streams_core::{
    EmitStrategy, Grouped, KGroupedStream, KStream, KTable, Materialized, Repartitioned, Serde, SerdeError,
    SessionWindows, SlidingWindows, TimeWindows, Windowed,
};

use super::serdes::row_serde;
use super::{AGGREGATE_STORE, Builder, Flow, Key, Row, duration, encoding, internal_key_serde, take_group};
use crate::query::{Aggregate, Node, Step, Windows};

/// The state of one group. It is read and written for each of its records.
const STATE_BYTES_MAX: usize = 64 << 20;

/// The aggregate functions of a query. Their state is a row with one value for each.
///
/// An aggregator cannot fail, so a function that does appends its error to the state. The serde of the store refuses that
/// state, which stops the query.
#[derive(Clone)]
pub(crate) struct Functions(pub(crate) Arc<[CompiledAggregate]>);

impl Functions {
    pub(crate) fn initial(&self) -> Row {
        self.0.iter().map(CompiledAggregate::initial).collect()
    }

    pub(crate) fn add(&self, row: &[Value], state: Row) -> Row {
        self.update(state, |function, state, cx| function.add(state, row, cx))
    }

    fn undo(&self, row: &[Value], state: Row) -> Row {
        self.update(state, |function, state, cx| function.undo(state, row, cx))
    }

    fn merge(&self, state: Row, other: Row) -> Row {
        let mut others = other.into_iter();
        self.update(state, |function, state, _| function.merge(state, others.next().unwrap_or_default()))
    }

    /// The error of a function that has failed.
    pub(crate) fn failure<'a>(&self, state: &'a [Value]) -> Option<&'a str> {
        state.get(self.0.len())?.as_str()
    }

    fn update(
        &self,
        mut state: Row,
        mut call: impl FnMut(&CompiledAggregate, &mut Value, &mut dyn Context) -> Result<(), EvalError>,
    ) -> Row {
        // The arguments are already evaluated, so nothing reads the clock or reports.
        let cx = &mut FixedContext::new(0, 0);
        let mut bytes = 0;
        let update = |(function, state): (&CompiledAggregate, &mut Value)| {
            call(function, state, cx)?;
            bytes += Size::of(state).bytes;
            if bytes > STATE_BYTES_MAX {
                let reason =
                    format!("the state of a group needs more than the limit of {STATE_BYTES_MAX} bytes");
                return Err(EvalError::new(reason));
            }
            Ok(())
        };
        if let Err(error) = self.0.iter().zip(&mut state).try_for_each(update) {
            state.push(Value::String(error.message().into()));
        }
        state
    }

    fn store(&self) -> Materialized<Key, Row> {
        let functions = self.clone();
        let write = move |state: &Row, out: &mut Vec<u8>| match functions.failure(state) {
            Some(reason) => Err(SerdeError::Fatal(format!("an aggregate function has failed: {reason}"))),
            None => {
                encoding::write_row(state, out);
                Ok(())
            }
        };
        Materialized::with(internal_key_serde(None), Serde::from_fns(write, encoding::read_row))
            .with_name(AGGREGATE_STORE)
    }

    fn initializer(&self) -> impl Fn() -> Row + Send + Sync + 'static {
        let functions = self.clone();
        move || functions.initial()
    }

    fn adder(&self) -> impl Fn(&Key, &Row, Row) -> Row + Send + Sync + 'static {
        let functions = self.clone();
        move |_, row, state| functions.add(row, state)
    }
}

impl Builder<'_> {
    pub(super) fn aggregate(&self, node: &Node, aggregate: &Aggregate) -> Result<Flow, SqlError> {
        let functions = Functions(aggregate.functions.clone());
        let store = self
            .row_ttl_ms
            .map_or_else(|| functions.store(), |ttl| functions.store().with_ttl(duration(ttl)));
        let table = match aggregate.windows {
            Some(windows) => {
                let table = self.windowed(&self.group_stream(aggregate)?, windows, &functions);
                return Ok(match node.is_filtered {
                    true => Flow::Updates(with_window(&table.to_stream_with_previous())),
                    false => Flow::Stream(with_window(&table.to_stream())),
                });
            }
            None if aggregate.input.is_table => self.regroup_table(aggregate, &functions, store)?,
            None => self.group_stream(aggregate)?.aggregate_with(
                functions.initializer(),
                functions.adder(),
                store,
            ),
        };
        Ok(if node.is_filtered { Flow::Updates(table.to_stream_with_previous()) } else { Flow::Table(table) })
    }

    fn group_stream(&self, aggregate: &Aggregate) -> Result<KGroupedStream<Key, Row>, SqlError> {
        if aggregate.key_width == 0 {
            return Ok(self.stream(&aggregate.input, Vec::new())?.group_by_key());
        }
        let stream = self.stream(&aggregate.input, vec![Step::Group(aggregate.key_width)])?;
        let topic = Repartitioned::with(internal_key_serde(None), row_serde()).with_name(AGGREGATE_STORE);
        Ok(stream.repartition_with(topic).group_by_key())
    }

    fn regroup_table(
        &self,
        aggregate: &Aggregate,
        functions: &Functions,
        store: Materialized<Key, Row>,
    ) -> Result<KTable<Key, Row>, SqlError> {
        let (input, width, subtracting) = (&aggregate.input, aggregate.key_width, functions.clone());
        let rows = self.stream(input, Vec::new())?.to_table_with(Self::store("aggregate-input", input, None));
        let topic = Grouped::with(internal_key_serde(None), row_serde()).with_name(AGGREGATE_STORE);
        let groups = rows.group_by_with(move |_, mut row| Some((take_group(&mut row, width)?, row)), topic);
        let subtractor = move |_: &Key, row: &Row, state| subtracting.undo(row, state);
        Ok(groups.aggregate_with(functions.initializer(), functions.adder(), subtractor, store))
    }

    fn windowed(
        &self,
        groups: &KGroupedStream<Key, Row>,
        windows: Windows,
        functions: &Functions,
    ) -> KTable<Windowed<Key>, Row> {
        let (grace, store) =
            (duration(windows.grace_ms), functions.store().with_retention(duration(windows.retention_ms)));
        let emit = if windows.is_final { EmitStrategy::OnWindowClose } else { EmitStrategy::OnWindowUpdate };
        // Only final results wait for a window to close. Following the clock would just make more records late.
        let idle = self.idle_timeout().filter(|_| windows.is_final);
        let (initializer, adder) = (functions.initializer(), functions.adder());
        match windows.kind {
            WindowKind::Tumbling { size: advance @ size } | WindowKind::Hopping { size, advance } => {
                let windows = TimeWindows::of_size_and_grace(duration(size.millis()), grace);
                let windows = windows.advance_by(duration(advance.millis()));
                let windows = idle.map_or(windows, |timeout| windows.close_when_idle(timeout));
                groups.windowed_by(windows).emit_strategy(emit).aggregate_with(initializer, adder, store)
            }
            WindowKind::Sliding { size } => {
                let windows = SlidingWindows::of_time_difference_and_grace(duration(size.millis()), grace);
                let windows = idle.map_or(windows, |timeout| windows.close_when_idle(timeout));
                groups.windowed_by(windows).emit_strategy(emit).aggregate_with(initializer, adder, store)
            }
            WindowKind::Session { gap } => {
                let windows = SessionWindows::of_inactivity_gap_and_grace(duration(gap.millis()), grace);
                let windows = idle.map_or(windows, |timeout| windows.close_when_idle(timeout));
                let merging = functions.clone();
                let merger = move |_: &Key, state, other| merging.merge(state, other);
                groups.windowed_by(windows).emit_strategy(emit).aggregate_with(
                    initializer,
                    adder,
                    merger,
                    store,
                )
            }
        }
    }
}

fn with_window<V: Clone + Send + Sync + 'static>(stream: &KStream<Windowed<Key>, V>) -> KStream<Key, V> {
    stream.map(|key, value| (key.map(|Windowed { key, window }| Key { window: Some(window), ..key }), value))
}
