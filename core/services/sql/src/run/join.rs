//! The operators of joins.

use klamm_schema::Value;
use klamm_sql_syntax::{JoinKind, SqlError};
use klamm_streams_core::{JoinWindows, Joined, KStream, KTable, Materialized, Repartitioned, StreamJoined};

use super::serdes::{key_serde, row_serde};
use super::{Builder, Flow, Key, Row, duration, internal_key_serde};
use crate::query::{DAY_MS, Input, Join, JoinMethod, JoinSide, Node};

/// The widths of the left and of the right part of a joined row.
#[derive(Clone, Copy)]
struct Widths(usize, usize);

impl Widths {
    /// The joined row. A missing side has NULL values.
    fn join(self, left: Option<&Row>, right: Option<&Row>) -> Row {
        let mut row = Vec::with_capacity(self.0 + self.1);
        row.extend(left.into_iter().flatten().take(self.0).cloned());
        row.resize(self.0, Value::Null);
        row.extend(right.into_iter().flatten().cloned());
        row.resize(self.0 + self.1, Value::Null);
        row
    }

    fn inner(self) -> impl Fn(&Row, &Row) -> Row + Send + Sync + 'static {
        move |left, right| self.join(Some(left), Some(right))
    }

    fn left(self) -> impl Fn(&Row, Option<&Row>) -> Row + Send + Sync + 'static {
        move |left, right| self.join(Some(left), right)
    }

    /// For a left join of the swapped sides.
    fn right(self) -> impl Fn(&Row, Option<&Row>) -> Row + Send + Sync + 'static {
        move |right, left| self.join(left, Some(right))
    }

    fn full(self) -> impl Fn(Option<&Row>, Option<&Row>) -> Row + Send + Sync + 'static {
        move |left, right| self.join(left, right)
    }
}

impl Builder<'_> {
    /// `is_read` says whether another join looks up the rows of the result.
    pub(super) fn join(&self, node: &Node, join: &Join, is_read: bool) -> Result<Flow, SqlError> {
        let widths = Widths(join.left.width, join.right.width);
        Ok(match join.method {
            JoinMethod::Streams { before_ms, after_ms, grace_ms } => Flow::Stream(self.join_streams(
                join,
                self.join_windows(before_ms, after_ms, grace_ms),
                widths,
            )?),
            JoinMethod::StreamTable => {
                let (left, right) = (
                    self.side_stream(join, &join.left, "left")?,
                    self.side_table(join, &join.right, "right")?,
                );
                Flow::Stream(match join.kind {
                    JoinKind::Inner => {
                        left.join_table_with(&right, widths.inner(), Joined::named(&join.name))
                    }
                    _ => left.left_join_table_with(&right, widths.left(), Joined::named(&join.name)),
                })
            }
            JoinMethod::Tables => {
                let (left, right) = (
                    self.side_table(join, &join.left, "left")?,
                    self.side_table(join, &join.right, "right")?,
                );
                let (left, right) = (left.with_name(&join.name), right.with_name(&join.name));
                Flow::Table(match join.kind {
                    JoinKind::Inner => left.join(&right, widths.inner()),
                    JoinKind::Left => left.left_join(&right, widths.left()),
                    JoinKind::Right => right.left_join(&left, widths.right()),
                    JoinKind::Full => left.outer_join(&right, widths.full()),
                })
            }
            JoinMethod::ForeignKey => {
                let unnamed = Materialized::with(internal_key_serde(node.window), row_serde());
                let result =
                    if is_read { unnamed.with_name(&format!("{}-rows", join.name)) } else { unnamed };
                Flow::Table(self.join_foreign_key(join, widths, result)?)
            }
        })
    }

    fn join_windows(&self, before_ms: i64, after_ms: i64, grace_ms: Option<i64>) -> JoinWindows {
        let default_grace = DAY_MS.saturating_sub(before_ms.saturating_mul(2));
        let grace = duration(grace_ms.unwrap_or(default_grace));
        let windows =
            JoinWindows::of_time_difference_and_grace(duration(before_ms), grace).after(duration(after_ms));
        match (grace_ms, self.idle_timeout()) {
            (None, _) => windows.emit_unmatched_at_once(),
            (_, Some(timeout)) => windows.close_when_idle(timeout),
            _ => windows,
        }
    }

    fn join_streams(
        &self,
        join: &Join,
        windows: JoinWindows,
        widths: Widths,
    ) -> Result<KStream<Key, Row>, SqlError> {
        let (left, right) =
            (self.side_stream(join, &join.left, "left")?, self.side_stream(join, &join.right, "right")?);
        let options = StreamJoined::with(internal_key_serde(join.left.node.window), row_serde(), row_serde());
        let options = options.with_name(&join.name).with_store_name(&join.name);
        Ok(match join.kind {
            JoinKind::Inner => left.join_with(&right, widths.inner(), windows, options),
            JoinKind::Left => left.left_join_with(&right, widths.left(), windows, options),
            JoinKind::Right => right.left_join_with(&left, widths.right(), windows, options),
            JoinKind::Full => left.outer_join_with(&right, widths.full(), windows, options),
        })
    }

    fn join_foreign_key(
        &self,
        join: &Join,
        widths: Widths,
        result: Materialized<Key, Row>,
    ) -> Result<KTable<Key, Row>, SqlError> {
        let left = self.side_table(join, &join.left, "left")?.with_name(&join.name);
        // The key serde of the right table also partitions the subscriptions, so it must be that of its topic.
        let store = Self::store(&format!("{}-right", join.name), &join.right.node, None);
        let right = self.side_stream(join, &join.right, "right")?;
        let right = right.to_table_with(store.with_key_serde(key_serde(&join.encoding, None)?));
        let foreign_key = |_: &Key, row: &Row| {
            row.last().filter(|value| !value.is_null()).map(|value| Key::new(vec![value.clone()]))
        };
        Ok(match join.kind {
            JoinKind::Inner => left.join_foreign_key_with(&right, foreign_key, widths.inner(), result),
            _ => left.left_join_foreign_key_with(&right, foreign_key, widths.left(), result),
        })
    }

    fn side_stream(&self, join: &Join, side: &JoinSide, suffix: &str) -> Result<KStream<Key, Row>, SqlError> {
        let stream = self.stream(&side.node, Vec::new())?;
        if !side.is_repartitioned {
            return Ok(stream);
        }
        let topic = Repartitioned::with(key_serde(&join.encoding, side.node.window)?, row_serde());
        Ok(stream.repartition_with(topic.with_name(&format!("{}-{suffix}", join.name))))
    }

    fn side_table(&self, join: &Join, side: &JoinSide, suffix: &str) -> Result<KTable<Key, Row>, SqlError> {
        if let (Input::Join(earlier), false) = (&side.node.input, side.is_repartitioned)
            && let Flow::Table(table) = self.join(&side.node, earlier, true)?
        {
            return Ok(table);
        }
        let store = Self::store(&format!("{}-{suffix}", join.name), &side.node, None);
        Ok(self.side_stream(join, side, suffix)?.to_table_with(store))
    }
}
