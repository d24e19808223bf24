//! The REST proxy's commands.

use clap::Subcommand;
use klamm_cli_base::context::Context;
use klamm_cli_base::exit::Outcome;

/// The REST proxy's commands.
#[derive(Debug, Subcommand)]
pub enum Command {}

impl Command {
    pub(crate) fn run(self, _context: &Context) -> Outcome {
        match self {}
    }
}

/// Starts the service beside a broker.
pub(crate) fn start(
    place: klamm_cli_base::commands::serve::services::Place,
) -> klamm_cli_base::commands::serve::services::Starting {
    Box::pin(async move { Err(format!("{} is not available", place.name).into()) })
}
