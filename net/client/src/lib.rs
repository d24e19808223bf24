//! Async Kafka clients on tokio, for Klamm and for Apache Kafka: [`Producer`], [`Consumer`], [`ShareConsumer`] and [`Admin`].
//!
//! ```no_run
//! use klamm_net_client::{ClientConfig, OffsetReset, Record, Result};
//!
//! # async fn example() -> Result<()> {
//! let config = ClientConfig::new("127.0.0.1:9092");
//! let producer = config.producer().await?;
//! producer.send(Record::to("greetings").key("en").value("hello")).await?;
//!
//! let mut consumer = config.group_id("readers").auto_offset_reset(OffsetReset::Earliest).consumer().await?;
//! consumer.subscribe(["greetings"])?;
//! println!("{:?}", consumer.recv().await?.value);
//! consumer.close().await
//! # }
//! ```
//!
//! [`ClientConfig`] takes the properties of Kafka's Java clients, including TLS and SASL. An [`Error`] says whether a retry is safe
//! and whether the outcome is unknown. Each method documents what happens if its future is dropped.
//!
//! The protocol logic is that of the state machines in [`klamm_client`], which also run in Klamm's simulator. The modules of this
//! crate are the transport below them, which the broker shares: [`client`] drives any such machine on sockets.

mod admin;
pub mod bearer;
mod builder;
pub mod client;
pub mod config;
pub mod connector;
mod consumer;
mod error;
pub mod frames;
mod health;
pub mod http;
pub mod java;
pub mod platform;
mod producer;
pub mod said;
pub mod sasl;
#[doc(hidden)]
pub mod service_health;
mod share;
mod shared;
#[doc(hidden)]
pub mod terminal;
pub mod tickets;
pub mod tls;
pub mod tokens;
pub mod untrusted;
pub mod writing;

pub use klamm_client::consumer::{
    CommittedOffset, ConsumerRecord, GroupProtocol, OffsetReset, OffsetSpec, StartAt,
};
pub use klamm_client::producer::Acks;
pub use klamm_client::share::{Decision, SharedRecord};
pub use klamm_common::security::sasl::Mechanism;
pub use klamm_common::types::{Offset, TopicPartition};
pub use klamm_wire::batch::Codec;
pub use klamm_wire::{ErrorCode, Str};
pub use {klamm_client, klamm_common, klamm_wire};

pub use admin::Admin;
pub use builder::ClientConfig;
pub use connector::Connector;
pub use consumer::{Consumer, Event, PollOptions};
pub use error::{Cause, Error, ErrorKind, Result};
pub use platform::{Platform, TokioPlatform};
pub use producer::{Delivery, Producer, Record, RecordMetadata};
pub use share::ShareConsumer;
