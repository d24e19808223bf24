//! How far a table has been read, and the source offsets that store it.

use std::sync::Arc;

use klamm_connect_api::{Error, Position, SourceOffsets};
use klamm_connect_database::TableName;
use klamm_service::Timestamp;
use klamm_wire::Str;

use super::config::Options;
use super::tables::topic;
use crate::time::{MILLI_NANOS, SECOND_NANOS};

/// The position of a row in the order of reading.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Mark {
    /// An instant in nanoseconds.
    pub(super) timestamp: Option<i128>,
    pub(super) id: Option<i64>,
}

impl Mark {
    pub(super) fn read(offset: &Position) -> Result<Self, Error> {
        let field = |name: &str| match offset.iter().find(|(known, _)| **known == *name) {
            Some((_, value)) => value
                .as_i64()
                .map(Some)
                .ok_or_else(|| Error::new(format!("The field {name} of the offset must be an integer"))),
            None => Ok(None),
        };
        let nanos = field("timestamp_nanos")?;
        let instant = |millis: i64| match nanos {
            Some(nanos) => i128::from(millis.div_euclid(1000)) * SECOND_NANOS + i128::from(nanos),
            None => i128::from(millis) * MILLI_NANOS,
        };
        Ok(Self { timestamp: field("timestamp")?.map(instant), id: field("incrementing")? })
    }

    /// As in `java.sql.Timestamp`, the nanoseconds are those of the whole second.
    pub(super) fn offset(self, [nanos_key, id_key, millis_key]: &[Str; 3]) -> Position {
        let nanos = self.timestamp.map(|it| (nanos_key.clone(), (it.rem_euclid(SECOND_NANOS) as i64).into()));
        let millis =
            self.timestamp.map(|it| (millis_key.clone(), (it.div_euclid(MILLI_NANOS) as i64).into()));
        nanos.into_iter().chain(self.id.map(|id| (id_key.clone(), id.into()))).chain(millis).collect()
    }

    pub(super) fn keys() -> [Str; 3] {
        ["timestamp_nanos", "incrementing", "timestamp"].map(Str::from)
    }
}

/// A table, or the query.
#[derive(Clone, Debug)]
pub(super) struct Cursor {
    pub(super) table: Option<TableName>,
    pub(super) topic: Str,
    pub(super) partition: Arc<Position>,
    /// All rows up to here have been given to the worker.
    pub(super) mark: Mark,
    pub(super) poll_at: Timestamp,
}

impl Cursor {
    pub(super) fn new(
        options: &Options,
        table: Option<TableName>,
        offsets: &SourceOffsets,
    ) -> Result<Self, Error> {
        let current = |name: String| vec![("protocol".into(), "1".into()), ("table".into(), name.into())];
        // Newer drivers of PostgreSQL put the database first, and the first protocol had no schema.
        let partitions: Vec<Position> = match &table {
            Some(name) => vec![
                current(name.to_string()),
                current(format!("{}.{name}", options.connection.target.database)),
                vec![("table".into(), (*name.table).into())],
            ],
            None => vec![vec![("query".into(), "query".into())]],
        };
        let stored = partitions
            .iter()
            .find_map(|partition| offsets.stored_partition(partition))
            .unwrap_or(&partitions[0]);
        let mark = offsets.get(stored).map(Mark::read).transpose()?.unwrap_or_default();
        Ok(Self {
            topic: topic(&options.topic_prefix, table.as_ref().map_or("", |name| &name.table)).into(),
            table,
            partition: Arc::new(stored.clone()),
            mark: Mark {
                timestamp: mark.timestamp.filter(|_| options.mode.has_timestamp),
                id: mark.id.filter(|_| options.mode.has_incrementing),
            },
            poll_at: Timestamp(0),
        })
    }

    /// For error messages.
    pub(super) fn subject(&self) -> String {
        self.table.as_ref().map_or_else(|| "the query".into(), |name| format!("table {name}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_offset_has_milliseconds_and_the_nanoseconds_of_its_second() {
        for (timestamp, millis, nanos) in [(1_234_567_000, 1_234, 234_567_000), (-1_000, -1, 999_999_000)] {
            let mark = Mark { timestamp: Some(timestamp), id: Some(7) };
            let offset = mark.offset(&Mark::keys());
            assert_eq!(
                offset.iter().map(|(_, value)| value.as_i64().unwrap()).collect::<Vec<_>>(),
                [nanos, 7, millis]
            );
            assert_eq!(Mark::read(&offset), Ok(mark));
        }
        assert!(Mark::read(&vec![("incrementing".into(), "7".into())]).is_err());
    }
}
