//! Topologies, operators and state stores of Kafka Streams, without I/O. Applications use them through `klamm-streams`.
//!
//! A [`StreamsBuilder`] builds a [`Topology`] from [`KStream`]s, [`KTable`]s and [`Processor`]s. A [`TopologyTestDriver`] runs it in
//! memory:
//!
//! ```
//! use klamm_streams_core::{Serde, StreamsBuilder, TestTopic, TopologyTestDriver};
//!
//! let builder = StreamsBuilder::new();
//! builder
//!     .stream::<String, String>("lines")
//!     .flat_map_values(|line| line.split_whitespace().map(str::to_lowercase).collect::<Vec<_>>())
//!     .group_by(|_, word| word.cloned())
//!     .count()
//!     .to_stream()
//!     .to("counts");
//!
//! let mut driver = TopologyTestDriver::new(&builder.build()?)?;
//! TestTopic::new("lines", Serde::string(), Serde::string()).pipe(&mut driver, "", "to be or not to be", 0)?;
//! let counts = TestTopic::new("counts", Serde::string(), Serde::i64()).read_key_values(&mut driver)?;
//! assert_eq!(counts.last(), Some(&("be".to_owned(), 2)));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! A runtime asks the topology for its [`Plan`], and drives one [`Task`] for each partition of each [`Subtopology`].

#![forbid(unsafe_code)]

mod dsl;
mod engine;
mod error;
mod flaw;
mod output;
mod processor;
mod record;
mod serdes;
pub mod state;
mod testing;
mod topology;
mod windows;

pub use dsl::{
    BranchedKStream, CogroupedKStream, Consumed, GlobalKTable, Grouped, Joined, KGroupedStream,
    KGroupedTable, KStream, KTable, Materialized, Produced, Repartitioned, StreamsBuilder,
};
pub use engine::{
    ErrorHandler, Failure, Io, Offer, PunctuationType, RawRecord, Response, Schedule, Task, TaskConfig,
    TaskStats, TimestampExtractor, metadata as commit_metadata,
};
pub use error::{Error, ErrorKind, Position, Result, TopologyError};
pub use flaw::OperatorFlaw;
pub use output::{Output, OutputRecord, Partitioning};
pub use processor::{
    KeyValueStore, Processor, ProcessorContext, SessionStore, StoreBuilder, Stores, WindowStore,
    WindowedEntry, processor_fn,
};
pub use record::{Data, Record, ValueAndTimestamp};
pub use serdes::{Codec, Requirement, Serde, SerdeContext, SerdeError};
pub use testing::{BytesRecord, TestConfig, TestTopic, TopologyTestDriver};
pub use topology::{
    AutoOffsetReset, InputTopic, InternalTopic, Plan, SerdeRequirement, StoreInfo, Subtopology, Topology,
};
pub use windows::{
    BufferConfig, EmitStrategy, FixedSizeWindows, JoinWindows, SessionWindows, SlidingWindows, StreamJoined,
    Suppressed, TimeWindows, Window, Windowed, WindowedCogroupedKStream, WindowedKStream, Windows,
};
