//! The commands of Kafka Connect.

mod client;
pub(crate) mod properties;
mod providers;
mod serve;
pub(crate) mod setup;

use clap::Subcommand;
use klamm_cli_common::context::Context;
use klamm_cli_common::exit::Outcome;

use crate::serve::ServeOptions;
pub(crate) use client::put;
#[cfg(feature = "iceberg")]
#[doc(hidden)]
pub use client::table::TopicTable;
pub(crate) use serve::start;
pub use serve::{DistributedOptions, StandaloneOptions, WorkerOptions};

const EXAMPLES: &str = "\
Examples:
  klamm connect serve --bootstrap-server localhost:9092
  klamm connect standalone worker.properties file-source.properties
  klamm connect create orders.json
  klamm connect status orders";

const SERVE_EXAMPLES: &str = "\
Examples:
  klamm connect serve --bootstrap-server localhost:9092
  klamm connect serve --config connect-distributed.properties --check
  CONNECT_BOOTSTRAP_SERVERS=kafka:9092 CONNECT_GROUP_ID=orders klamm connect serve --config-from-env";

const STANDALONE_EXAMPLES: &str = "\
Examples:
  klamm connect standalone connect-standalone.properties file-source.properties file-sink.json";

/// The commands of Kafka Connect.
#[derive(Debug, Subcommand)]
#[non_exhaustive]
pub enum Command {
    /// Run Kafka Connect workers, and manage their connectors
    #[command(subcommand, after_help = EXAMPLES)]
    Connect(ConnectCommand),
    /// Run a distributed Connect worker, like connect-distributed.sh
    #[command(
        hide = true,
        after_help = "Examples:\n  klamm connect-distributed connect-distributed.properties"
    )]
    ConnectDistributed(DistributedOptions),
    /// Run a standalone Connect worker, like connect-standalone.sh
    #[command(
        hide = true,
        after_help = "Examples:\n  klamm connect-standalone worker.properties file-source.properties"
    )]
    ConnectStandalone(StandaloneOptions),
}

/// The commands below `klamm connect`.
#[derive(Debug, Subcommand)]
#[non_exhaustive]
pub enum ConnectCommand {
    /// Run a worker of a distributed Connect cluster, with Klamm or Apache Kafka
    #[command(after_help = SERVE_EXAMPLES)]
    Serve(ServeOptions),
    /// Run connectors in one process that keeps source offsets in a file
    #[command(after_help = STANDALONE_EXAMPLES)]
    Standalone(StandaloneOptions),
    #[allow(missing_docs, reason = "clap would show a comment in the help")]
    #[command(flatten)]
    Client(client::Command),
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Outcome {
        match self {
            Self::Connect(ConnectCommand::Serve(options)) => serve::distributed(&options, context),
            Self::Connect(ConnectCommand::Client(command)) => command.run(context),
            Self::ConnectDistributed(options) => options.run(context),
            Self::Connect(ConnectCommand::Standalone(options)) | Self::ConnectStandalone(options) => {
                options.run(context)
            }
        }
    }
}
