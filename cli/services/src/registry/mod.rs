//! The schema registry's commands.

use clap::Subcommand;
use klamm_cli_common::context::Context;
use klamm_cli_common::exit::Outcome;
use klamm_cli_common::services::{Place, Starting};
use klamm_host::{Builder, Host, Settings};
use klamm_registry::{Registry, RegistryConfig};

use crate::serve::{self, Product, ServeOptions};

mod config;

const PRODUCT: Product = Product {
    name: "schema registry",
    variables: "SCHEMA_REGISTRY_",
    bootstrap_key: "kafkastore.bootstrap.servers",
    port: 8081,
};

const EXAMPLES: &str = "\
Examples:
  klamm registry serve --bootstrap-server localhost:9092
  klamm registry serve --config schema-registry.properties --check
  SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS=kafka:9092 klamm registry serve --config-from-env";

/// The schema registry's commands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run a schema registry
    #[command(subcommand, after_help = EXAMPLES)]
    Registry(RegistryCommand),
}

/// The commands below `klamm registry`.
#[derive(Debug, Subcommand)]
#[non_exhaustive]
pub enum RegistryCommand {
    /// Run a schema registry for a Klamm or Apache Kafka cluster
    #[command(after_help = EXAMPLES)]
    Serve(ServeOptions),
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Outcome {
        let Self::Registry(RegistryCommand::Serve(options)) = self;
        let (config, cluster, settings) = config::read(options.load(PRODUCT)?)?;
        options.run(context, PRODUCT, vec![serve::host(builder(settings, config).cluster(cluster))])
    }
}

fn builder(settings: Settings, config: RegistryConfig) -> Builder<Registry> {
    Host::builder("registry", settings, move |cx| Registry::new(cx, config.clone()))
}

/// Starts the service beside a broker.
pub(crate) fn start(place: Place) -> Starting {
    crate::start(&place, builder(crate::settings(&place), RegistryConfig::default()))
}
