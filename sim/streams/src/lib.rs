//! Runs a Kafka Streams topology on simulated instances and brokers under faults.
//!
//! Each seed decides the cluster, the timing and the faults: instances crash, lose their disks, pause and come back as zombies,
//! and brokers and networks fail. Then everything is healed, and all input must be processed.
//!
//! ```no_run
//! // An application takes these types from `klamm_streams`.
//! use klamm_streams_core::{Record, Serde, StreamsBuilder};
//! use klamm_streams_sim::{Expect, StreamsSimulation};
//!
//! let builder = StreamsBuilder::new();
//! let words = builder.stream::<String, String>("words");
//! words.group_by(|_, word| word.cloned()).count().to_stream().to("counts");
//!
//! let word = |number: i64| Record::new(None, Some(format!("word-{}", number % 7)), number);
//! StreamsSimulation::new(&builder.build().unwrap())
//!     .input("words", Serde::string(), Serde::string(), (0..100).map(word))
//!     .expect("counts", Expect::SameFinalValues)
//!     .run();
//! ```
//!
//! # How a run is judged
//!
//! The output of many topologies depends on the order in which partitions are processed, and that order differs from run to
//! run. So under exactly-once each task is replayed without faults *in the order that the run has committed*, and every output,
//! repartition and changelog topic must have exactly the records of that replay. This finds a processor that keeps state outside
//! its stores or is not deterministic. It does not find a topology that depends on the order although it should not:
//! [`StreamsSimulation::expect`] does, by comparing a topic with that of one fault-free run in the order of the timestamps.
//!
//! `docs/use/streams/simulation.md` lists all checks and the limits.

#![forbid(unsafe_code)]

mod application;
#[doc(hidden)]
pub mod cases;
mod check;
mod instance;
mod simulation;
mod workload;

pub use klamm_sim_host::Failure;
pub use klamm_streams_runtime::{Guarantee, ThreadConfig};

// For the workload `sql`, whose servers run stream threads.
#[doc(hidden)]
pub use application::{configure_broker, draw_config, with_pause};
pub use check::Expect;
#[doc(hidden)]
pub use check::Zombies;
#[doc(hidden)]
pub use check::committed_offsets;
pub use simulation::StreamsSimulation;
pub use workload::Streams;
