//! The services that are compiled into the `klamm` binary.
//!
//! `klamm-cli-base` starts and stops them without knowing them, and this crate does not depend on the broker. So a change to
//! either rebuilds only the binary besides.

#[cfg(feature = "connect")]
pub mod connect;
#[cfg(all(feature = "connect", feature = "registry", feature = "sql"))]
mod demo;
#[cfg(feature = "connect")]
pub mod mirror;
#[cfg(feature = "registry")]
pub mod registry;
#[cfg(feature = "rest")]
pub mod rest;
#[cfg(feature = "schema")]
pub mod schema;

use klamm_cli_common::context::Context;
use klamm_cli_common::exit::Outcome;
use klamm_cli_common::services::Entry;
pub use klamm_cli_hosting::{http, serve, settings, start};

/// One row for each service, behind its Cargo feature. They start in this order, and stop in the reverse order.
pub const SERVICES: &[Entry] = &[
    #[cfg(feature = "registry")]
    Entry::new("registry", 8081, registry::start),
    #[cfg(feature = "rest")]
    Entry::new("rest", 8082, rest::start),
    #[cfg(feature = "connect")]
    Entry::new("connect", 8083, connect::start),
    #[cfg(feature = "sql")]
    Entry::new("sql", 8088, klamm_cli_sql::start),
    #[cfg(feature = "balancer")]
    Entry::new("balancer", 9090, klamm_cli_balancer::start),
];

/// Declares the services and the registry client of this binary.
pub fn register() {
    klamm_cli_common::services::register(SERVICES);
    #[cfg(all(feature = "connect", feature = "registry", feature = "sql"))]
    klamm_cli_common::services::DEMO.get_or_init(|| demo::start);
    #[cfg(feature = "schema")]
    klamm_cli_common::schemas::register(schema::connect);
    #[cfg(feature = "schema")]
    klamm_cli_common::schemas::START_VALIDATOR.get_or_init(|| schema::validator::start);
}

macro_rules! commands {
    ($($feature:literal => $name:ident($module:ident),)*) => {
        /// The commands of the services. They appear directly below `klamm`.
        #[derive(Debug, clap::Subcommand)]
        #[non_exhaustive]
        #[allow(clippy::large_enum_variant, reason = "a process has one value")]
        pub enum Command {
            $(
                #[allow(missing_docs, reason = "clap would show a comment in the help")]
                #[cfg(feature = $feature)]
                #[command(flatten)]
                $name($module::Command),
            )*
        }

        impl Command {
            /// Runs the command.
            ///
            /// # Errors
            /// The message for stderr and the exit code.
            pub fn run(self, context: &Context) -> Outcome {
                // Unused in a build without any feature.
                let _ = context;
                match self {
                    $(#[cfg(feature = $feature)] Self::$name(command) => command.run(context),)*
                }
            }
        }
    };
}

commands! {
    "schema" => Schema(schema),
    "registry" => Registry(registry),
    "rest" => Rest(rest),
    "connect" => Connect(connect),
    "connect" => Mirror(mirror),
    "sql" => Sql(klamm_cli_sql),
    "balancer" => Balancer(klamm_cli_balancer),
    "operator" => Operator(klamm_cli_operator),
}
