//! The commands of MirrorMaker.

use clap::Subcommand;
use klamm_cli_base::context::Context;
use klamm_cli_base::exit::Outcome;

/// The commands of MirrorMaker.
#[derive(Debug, Subcommand)]
pub enum Command {}

impl Command {
    pub(crate) fn run(self, _context: &Context) -> Outcome {
        match self {}
    }
}
