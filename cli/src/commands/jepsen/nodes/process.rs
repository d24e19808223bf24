//! The process of a node: klamm, or any other broker.

use std::ffi::OsString;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};

use clap::Args;
use rustix::process::{Signal, set_parent_process_death_signal};

use crate::commands::serve::Serve;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};

/// The command of other nodes than klamm's.
#[derive(Clone, Debug)]
pub(super) struct Broker {
    pub(super) words: Vec<OsString>,
    /// Its program's name.
    pub(super) name: String,
}

/// Reads such a command.
pub(super) fn broker(text: &str) -> Result<Broker, String> {
    let words = klamm_nodes::command::parse(text)?;
    let name = Path::new(&words[0]).file_name().unwrap_or_default().to_string_lossy().into_owned();
    Ok(Broker { words, name })
}

/// What a node's process is started with.
#[derive(Debug, Args)]
pub(in crate::commands::jepsen) struct NodeProcess {
    /// Exit when this process exits
    #[arg(long)]
    parent: u32,
    /// A server.properties file
    #[arg(required_unless_present = "command")]
    file: Option<PathBuf>,
    /// Execute this command instead of a klamm node
    #[arg(last = true)]
    command: Vec<OsString>,
}

impl NodeProcess {
    pub(in crate::commands::jepsen) fn run(self, context: &Context) -> Outcome {
        let failed = |why: std::io::Error| Failure::new(Exit::Failure, "cannot start", why);
        set_parent_process_death_signal(Some(Signal::KILL)).map_err(|error| failed(error.into()))?;
        if std::os::unix::process::parent_id() != self.parent {
            // It ended before the system was asked to tell.
            return Err(failed(std::io::ErrorKind::BrokenPipe.into()));
        }
        if let Some(file) = self.file {
            return Serve::configured(file).run(context);
        }
        let (program, arguments) = self.command.split_first().expect("clap wants one of them");
        // It ends with that process, too: the system keeps the wish when one program takes the place of another.
        let error = std::process::Command::new(program).args(arguments).exec();
        Err(Failure::new(Exit::Failure, format!("cannot start {}", program.to_string_lossy()), error))
    }
}
