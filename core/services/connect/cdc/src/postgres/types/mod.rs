//! PostgreSQL's types in Debezium's representation.
//!
//! A [`Resolver`] chooses the schema and the [`Codec`] of a column once. The codec converts the server's text format, which is the
//! same in snapshots and in `pgoutput`.

mod codec;
mod defaults;
mod literals;
mod resolver;
#[cfg(test)]
mod tests;
mod time;

pub(super) use codec::Codec;
pub(super) use resolver::Resolver;
