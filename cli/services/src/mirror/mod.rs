//! The commands of MirrorMaker.

mod dedicated;

use clap::Subcommand;
use klamm_cli_common::context::Context;
use klamm_cli_common::exit::Outcome;

pub use dedicated::MirrorOptions;

const EXAMPLES: &str = "\
Examples:
  klamm mirror mm2.properties
  klamm mirror mm2.properties --clusters backup
  klamm mirror mm2.properties --check

A small mm2.properties:
  clusters = primary, backup
  primary.bootstrap.servers = kafka-1:9092
  backup.bootstrap.servers = klamm-1:9092
  primary->backup.enabled = true
  sync.group.offsets.enabled = true";

/// The commands of MirrorMaker.
#[derive(Debug, Subcommand)]
#[non_exhaustive]
pub enum Command {
    /// Mirror topics and consumer groups between clusters (MirrorMaker 2)
    #[command(after_help = EXAMPLES)]
    Mirror(MirrorOptions),
    /// Run MirrorMaker 2, like connect-mirror-maker.sh
    #[command(hide = true, after_help = "Examples:\n  klamm connect-mirror-maker mm2.properties")]
    ConnectMirrorMaker(MirrorOptions),
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Outcome {
        let (Self::Mirror(options) | Self::ConnectMirrorMaker(options)) = self;
        options.run(context)
    }
}
