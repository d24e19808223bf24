//! `klamm balancer` and `klamm cluster balance`.

#![forbid(unsafe_code)]

mod balance;
mod config;

use clap::Subcommand;
use klamm_balancer::{Balancer, Config};
use klamm_cli_common::context::Context;
use klamm_cli_common::exit::Outcome;
use klamm_cli_common::services::{Place, Starting};
use klamm_cli_hosting::serve::{self, Product, ServeOptions};
use klamm_host::{Builder, Host, Settings};

pub use balance::Balance;

const PRODUCT: Product = Product {
    name: "balancer",
    variables: "CRUISE_CONTROL_",
    bootstrap_key: "bootstrap.servers",
    port: 9090,
};

const EXAMPLES: &str = "\
Examples:
  klamm balancer serve --bootstrap-server localhost:9092
  klamm balancer serve --config cruisecontrol.properties --check";

/// The balancer's commands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run a partition balancer with Cruise Control's REST API
    #[command(subcommand, after_help = EXAMPLES)]
    Balancer(BalancerCommand),
}

/// The commands below `klamm balancer`.
#[derive(Debug, Subcommand)]
#[non_exhaustive]
pub enum BalancerCommand {
    /// Run a balancer for a Klamm or Apache Kafka cluster
    #[command(after_help = EXAMPLES)]
    Serve(ServeOptions),
}

impl Command {
    /// Runs the command.
    ///
    /// # Errors
    /// The message for stderr and the exit code.
    pub fn run(self, context: &Context) -> Outcome {
        let Self::Balancer(BalancerCommand::Serve(options)) = self;
        let (config, cluster, settings) = config::read(options.load(PRODUCT)?)?;
        options.run(context, PRODUCT, vec![serve::host(builder(settings, config).cluster(cluster))])
    }
}

fn builder(settings: Settings, config: Config) -> Builder<Balancer> {
    Host::builder("balancer", settings, move |cx| Balancer::new(cx, config.clone()))
}

/// Starts the service beside a broker. It takes no samples before its first request, and creates no topic before its first plan.
pub fn start(place: Place) -> Starting {
    let mut config = Config::default();
    config.samples_from_start = false;
    klamm_cli_hosting::start(&place, builder(klamm_cli_hosting::settings(&place), config))
}
