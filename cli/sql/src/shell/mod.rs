//! The shell: runs statements through a server's REST API, interactively or from scripts.

pub(crate) mod api;
mod completion;
mod entities;
mod interactive;
mod keys;
mod live;
pub(crate) mod options;
mod output;
mod query;
pub(crate) mod session;

use std::io::{self, IsTerminal as _, Read as _};
use std::path::Path;

use klamm_cli_common::context::Context;
use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_cli_common::text;
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{SignalKind, signal};

use api::Api;
pub(crate) use options::Options;
use output::Printer;
use session::{Script, Session};

/// Runs the shell.
///
/// # Errors
/// A statement of a script has failed, the options are invalid, or the server is unreachable.
pub(crate) fn run(options: Options, context: &Context) -> Outcome {
    let script = match (&options.execute, &options.file) {
        (Some(statements), _) => Some(Script::typed(statements)),
        (_, Some(file)) if file != Path::new("-") => Some(Script::read(file)?),
        (_, None) if io::stdin().is_terminal() => None,
        _ => Some(standard_input()?),
    };
    // The worker closes connections and takes signals while this thread waits for the terminal.
    let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.map_err(|error| Failure::new(Exit::Failure, "cannot start a thread", error))?;
    let _inside = runtime.enter();
    let printer = Printer::new(options.format.0, context);
    let mut session = Session::new(Api::new(&options)?, printer, options.define.into_iter().collect());
    match script {
        Some(script) => {
            exit_on_interrupt(&runtime);
            runtime.block_on(session.run(script))
        }
        None => interactive::run(&runtime, session, context),
    }
}

fn standard_input() -> Result<Script, Failure> {
    let mut bytes = Vec::new();
    io::stdin()
        .read_to_end(&mut bytes)
        .map_err(|error| Failure::new(Exit::Usage, "cannot read the standard input", error))?;
    Script::of_file("the standard input".to_owned(), &text::decode(&bytes))
}

/// Ends the process at Ctrl-C, also while its output is blocked. The server stops a query whose connection closes.
fn exit_on_interrupt(runtime: &Runtime) {
    if let Ok(mut interrupt) = signal(SignalKind::interrupt()) {
        runtime.spawn(async move {
            interrupt.recv().await;
            std::process::exit(Exit::Interrupted.code().into());
        });
    }
}
