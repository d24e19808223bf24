//! `klamm completion SHELL`.

use std::env;
use std::path::Path;

use clap::Args;
use clap_complete::Shell;
use clap_complete::env::Shells;

use crate::completing::VARIABLE;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::print_text;

/// Prints a script for a shell that completes commands, options, and names of topics, groups, scenarios and flaws.
#[derive(Debug, Args)]
pub struct Completion {
    /// The shell to generate the script for
    shell: Shell,
}

impl Completion {
    pub(super) fn run(self, _: &Context) -> Outcome {
        let failure = |why: String| Failure::new(Exit::Failure, "cannot generate the completion script", why);
        let shells = Shells::builtins();
        let name = self.shell.to_string();
        let shell =
            shells.completer(&name).ok_or_else(|| failure(format!("the shell {name} is not supported")))?;
        // The script calls this program: by its name if that was enough to find it.
        let called = env::args().next().unwrap_or_else(|| "klamm".to_owned());
        let program = match Path::new(&called).components().count() {
            0 | 1 => called,
            _ => env::current_exe().map_or(called, |path| path.display().to_string()),
        };
        let mut script = Vec::new();
        shell
            .write_registration(VARIABLE, "klamm", "klamm", &program, &mut script)
            .map_err(|error| failure(error.to_string()))?;
        print_text(&String::from_utf8_lossy(&script));
        Ok(())
    }
}
