//! The typed DSL. Each method adds the nodes that Java's adds, under the same names.

mod aggregation;
mod base;
mod branch;
mod builder;
mod cogroup;
mod foreign_key;
mod grouped;
mod grouped_table;
mod options;
mod repartition;
mod sink;
mod store;
mod stream;
mod stream_join;
mod table;
mod table_join;
mod table_source;
#[cfg(test)]
pub(crate) mod tests;
mod view;

pub(crate) use aggregation::{Add, Aggregation, Fold, aggregating, counting, reducing};
pub(crate) use base::{Base, Serdes};
pub use branch::BranchedKStream;
pub use builder::StreamsBuilder;
pub use cogroup::CogroupedKStream;
pub use grouped::KGroupedStream;
pub use grouped_table::KGroupedTable;
pub(crate) use options::millis;
pub use options::{Consumed, Grouped, Joined, Materialized, Produced, Repartitioned};
pub(crate) use store::TypedStore;
pub use stream::KStream;
pub(crate) use stream::pass_through;
pub(crate) use stream_join::TableJoin;
pub use table::{GlobalKTable, KTable};
pub(crate) use table_source::add_table_source;
pub(crate) use view::{Getter, View};
