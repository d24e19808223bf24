//! The REST proxy's commands.

use clap::Subcommand;
use klamm_cli_common::context::Context;
use klamm_cli_common::exit::Outcome;
use klamm_cli_common::services::{Place, Starting};
use klamm_host::{Builder, Host, Settings};
use klamm_rest::{Config, Proxy};

use crate::serve::{self, Product, ServeOptions};

mod config;

const PRODUCT: Product =
    Product { name: "REST proxy", variables: "KAFKA_REST_", bootstrap_key: "bootstrap.servers", port: 8082 };

const EXAMPLES: &str = "\
Examples:
  klamm rest serve --bootstrap-server localhost:9092
  klamm rest serve --config kafka-rest.properties --check
  KAFKA_REST_BOOTSTRAP_SERVERS=kafka:9092 klamm rest serve --config-from-env";

/// The REST proxy's commands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run a REST proxy, to produce, consume and administer over HTTP
    #[command(subcommand, after_help = EXAMPLES)]
    Rest(RestCommand),
}

/// The commands below `klamm rest`.
#[derive(Debug, Subcommand)]
#[non_exhaustive]
pub enum RestCommand {
    /// Run a REST proxy for a Klamm or Apache Kafka cluster
    #[command(after_help = EXAMPLES)]
    Serve(ServeOptions),
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Outcome {
        let Self::Rest(RestCommand::Serve(options)) = self;
        let (config, cluster, settings) = config::read(options.load(PRODUCT)?)?;
        options.run(context, PRODUCT, vec![serve::host(builder(settings, config).cluster(cluster))])
    }
}

fn builder(settings: Settings, config: Config) -> Builder<Proxy> {
    Host::builder("rest", settings, move |_| Proxy::new(config.clone()))
}

/// Starts the service beside a broker, and beside the schema registry if that runs.
pub(crate) fn start(place: Place) -> Starting {
    let registry = place.services.iter().find(|(name, _)| *name == "registry");
    let mut config = Config::default();
    config.identity = klamm_cli_hosting::caller_mechanism(&place)
        .map_or(config.identity, klamm_rest::KafkaIdentity::Caller);
    match registry.map(|(_, url)| klamm_schema_client::Settings::new(url)).transpose() {
        Ok(settings) => config.registry = settings,
        Err(reason) => return Box::pin(async move { Err(reason.into()) }),
    }
    crate::start(&place, builder(crate::settings(&place), config))
}
