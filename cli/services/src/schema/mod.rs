//! The commands that work with schemas.

pub(crate) mod api;
mod client;
mod commands;
mod console;
mod files;
mod transfer;
pub(crate) mod validator;
mod verify;

use clap::Subcommand;
use klamm_cli_common::context::Context;
use klamm_cli_common::exit::Outcome;
use klamm_cli_common::kafka_tools::{KafkaConsoleConsumer, KafkaConsoleProducer};
use klamm_schema::Format;

pub(crate) use client::connect;
pub use commands::Schema;

/// The commands that work with schemas.
#[derive(Debug, Subcommand)]
#[non_exhaustive]
pub enum Command {
    /// Lists, registers, checks, compares, exports and imports schemas
    Schema(Schema),
    /// Confluent's tool: produces lines of JSON as Avro records
    KafkaAvroConsoleProducer(KafkaConsoleProducer),
    /// Confluent's tool: prints Avro records as JSON
    KafkaAvroConsoleConsumer(KafkaConsoleConsumer),
    /// Confluent's tool: produces lines of JSON as Protobuf records
    KafkaProtobufConsoleProducer(KafkaConsoleProducer),
    /// Confluent's tool: prints Protobuf records as JSON
    KafkaProtobufConsoleConsumer(KafkaConsoleConsumer),
    /// Confluent's tool: produces lines of JSON as records with a JSON Schema
    KafkaJsonSchemaConsoleProducer(KafkaConsoleProducer),
    /// Confluent's tool: prints records with a JSON Schema
    KafkaJsonSchemaConsoleConsumer(KafkaConsoleConsumer),
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Outcome {
        match self {
            Self::Schema(command) => command.run(context),
            Self::KafkaAvroConsoleProducer(tool) => console::produce(tool, Format::Avro),
            Self::KafkaProtobufConsoleProducer(tool) => console::produce(tool, Format::Protobuf),
            Self::KafkaJsonSchemaConsoleProducer(tool) => console::produce(tool, Format::Json),
            Self::KafkaAvroConsoleConsumer(tool)
            | Self::KafkaProtobufConsoleConsumer(tool)
            | Self::KafkaJsonSchemaConsoleConsumer(tool) => console::consume(tool),
        }
    }
}
