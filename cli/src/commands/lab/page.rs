//! `klamm lab` alone: worlds in a browser.

use std::io;
use std::path::Path;

use clap::Args;
use klamm_core::flaw::Flaw;
use klamm_net::pages::LocalPages;
use klamm_sim::session::{Plot, Subject};
use tokio::runtime::Runtime;
use tokio::sync::watch;

use crate::commands::serve::signals::Signals;
use crate::commands::sim::flaw;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::lab;
use crate::render::print_line;
use crate::text;

/// The page, as `klamm lab` opens it.
#[derive(Debug, Args)]
pub(super) struct Page {
    /// The port on this machine; 0 lets the system choose one
    #[arg(long, default_value_t = 9405)]
    port: u16,
    /// What is played at first: the name of a scenario, or a file (a scenario, or a saved session)
    #[arg(long, value_name = "NAME|FILE")]
    play: Option<String>,
    /// An exercise, by its name or as a folder of your own; klamm lab list names them
    #[arg(long, value_name = "NAME|FOLDER", conflicts_with = "play")]
    exercise: Option<String>,
    /// Draws latencies and whatever else is left open
    #[arg(long, default_value_t = 1, requires = "play")]
    seed: u64,
    /// A historic bug that is put back, by its name
    #[arg(long, value_name = "SLUG", value_parser = flaw, requires = "play")]
    flaw: Option<Flaw>,
}

impl Page {
    /// Serves the page until Ctrl-C.
    ///
    /// # Errors
    /// The port is taken, or what is to be played cannot be read.
    pub(super) fn run(&self, context: &Context) -> Outcome {
        let own = match &self.exercise {
            Some(name) => Some(super::exercise::exercise(name)?),
            None => None,
        };
        let link = match &own {
            Some(exercise) => format!("#exercise={}", exercise.name),
            None => self.link()?,
        };
        let own = Vec::from_iter(own);
        let runtime =
            Runtime::new().map_err(|error| Failure::new(Exit::Failure, "cannot start threads", error))?;
        runtime.block_on(async {
            let pages = LocalPages::bind(self.port).await.map_err(|error| self.taken(&error))?;
            let address = format!("http://{}/{link}", pages.address);
            if context.is_json() {
                print_line(&serde_json::json!({ "address": address }).to_string());
            } else {
                print_line(&format!(
                    "The lab is at {address}\nOnly this machine reaches it. Ctrl-C ends it."
                ));
            }
            let mut signals = Signals::new()
                .map_err(|error| Failure::new(Exit::Failure, "cannot wait for signals", error))?;
            let (_serving, stopped) = watch::channel(());
            let jobs = std::thread::available_parallelism().map_or(1, usize::from);
            tokio::select! {
                () = pages.serve(lab::router(jobs, own), stopped) => {}
                () = signals.next() => {}
            }
            Ok(())
        })?;
        // A world that is still being played is not waited for.
        runtime.shutdown_background();
        Ok(())
    }

    fn taken(&self, error: &io::Error) -> Failure {
        let failure = Failure::new(Exit::Failure, format!("cannot open port {}", self.port), error);
        failure.next("--port 0 takes a free one")
    }

    /// What stands behind the address, so that the page begins with it.
    fn link(&self) -> Result<String, Failure> {
        let Some(name) = &self.play else { return Ok(String::new()) };
        let what = || format!("cannot play {name}");
        let mut plot = if Path::new(name).is_file() {
            let text = text::read(Path::new(name))?;
            match Plot::parse(&text) {
                Ok(plot) if text.starts_with("klamm world") => return Ok(format!("#{}", plot.link())),
                Err(why) if text.starts_with("klamm world") => {
                    return Err(Failure::new(Exit::Usage, what(), why));
                }
                _ => {}
            }
            let parsed = klamm_sim::scenario::parse("own", "lab", &text);
            parsed.map_err(|error| {
                Failure::new(Exit::Usage, what(), format!("{name}:{error}"))
                    .next("see docs/simulate/scenarios.md")
            })?;
            Plot::new(Subject::Text(text), self.seed)
        } else {
            klamm_sim::scenario::find(name).map_err(|why| {
                Failure::new(Exit::Usage, what(), why)
                    .next("klamm scenario list names them; a file is given by its path")
            })?;
            Plot::new(Subject::Scenario(name.clone()), self.seed)
        };
        plot.flaw = self.flaw;
        Ok(format!("#{}", plot.link()))
    }
}
