//! What Debezium's connectors have in common: keys, filters, names, types and the format of events.
//!
//! A connector adds its keys to [`keys::definition`] and reads [`Options`]. It describes each table once, as a [`Table`], and gives
//! rows to an [`Emitter`]. Emitted records have no offset: the connector sets one on the last record of each poll.

mod calendar;
#[doc(hidden)]
pub mod documents;
mod emitter;
mod failures;
mod filter;
pub(crate) mod incremental;
pub(crate) mod keys;
mod mapper;
mod names;
mod options;
mod snapshot;
mod table;
pub(crate) mod types;

pub(crate) use calendar::{Civil, DAY_MICROS, Fraction, iso_instant, iso_time};
pub(crate) use emitter::{Change, Emitter, optional, required, source_schema, transaction_field};
pub(crate) use failures::Failures;
pub(crate) use filter::Filter;
pub(crate) use options::{Options, SnapshotMode};
pub(crate) use snapshot::SnapshotRecords;
pub(crate) use table::{Column, SourceType, Table, TableId};
pub(crate) use types::{BinaryMode, DecimalMode, Temporal, TimeMode};

/// What distinguishes one connector in the shared code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Flavor {
    /// The value of `source.connector`, such as `postgresql`.
    pub(crate) name: &'static str,
    /// What contains tables, `schema` or `database`: the first word of the keys of its filter.
    pub(crate) namespace: &'static str,
    /// The default of `database.port`.
    pub(crate) port: &'static str,
}

#[cfg(test)]
mod tests;
