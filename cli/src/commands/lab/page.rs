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

/// Browsers store answers for each port, and both have been the default. 9405 is also the HTTP port of the second node of
/// `klamm serve --nodes`.
const DEFAULT_PORTS: [u16; 2] = [9405, 9400];

/// The page, as `klamm lab` opens it.
#[derive(Debug, Args)]
pub(super) struct Page {
    /// Port on 127.0.0.1; 0 selects a free one [default: 9405, else 9400, else a free port]
    #[arg(long)]
    port: Option<u16>,
    /// Scenario to open: a built-in name, a scenario file, or a saved session
    #[arg(long, value_name = "NAME|FILE")]
    play: Option<String>,
    /// Exercise to open: a name from `klamm lab list`, or a folder
    #[arg(long, value_name = "NAME|FOLDER", conflicts_with = "play")]
    exercise: Option<String>,
    /// Random seed for latencies and other unspecified values
    #[arg(long, default_value_t = 1, requires = "play")]
    seed: u64,
    /// Historic bug to inject, by name
    #[arg(long, value_name = "SLUG", value_parser = flaw, requires = "play")]
    flaw: Option<Flaw>,
    /// Opens the presentation mode, for a projector
    #[arg(long, conflicts_with = "exercise")]
    present: bool,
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
        let link = if self.present { format!("?present{link}") } else { link };
        let own = Vec::from_iter(own);
        let runtime =
            Runtime::new().map_err(|error| Failure::new(Exit::Failure, "cannot start threads", error))?;
        runtime.block_on(async {
            let pages = self.bind().await?;
            let address = format!("http://{}/{link}", pages.address);
            if context.is_json() {
                print_line(&serde_json::json!({ "address": address }).to_string());
            } else {
                print_line(&format!(
                    "The lab is at {address}\nIt is reachable only from this machine. Press Ctrl-C to stop it."
                ));
            }
            let mut signals = Signals::new()
                .map_err(|error| Failure::new(Exit::Failure, "cannot wait for signals", error))?;
            let (_serving, stopped) = watch::channel(());
            let jobs = std::thread::available_parallelism().map_or(1, usize::from);
            tokio::select! {
                () = pages.serve(lab::router(jobs, own, &link), stopped) => {}
                () = signals.next() => {}
            }
            Ok(())
        })?;
        // A world that is still being played is not waited for.
        runtime.shutdown_background();
        Ok(())
    }

    /// Opens the requested port. Only the default port is replaced by a free one when it is in use.
    async fn bind(&self) -> Result<LocalPages, Failure> {
        let mut port = self.port.unwrap_or(DEFAULT_PORTS[0]);
        let mut bound = LocalPages::bind(port).await;
        for next in [DEFAULT_PORTS[1], 0] {
            if self.port.is_none()
                && bound.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::AddrInUse)
            {
                eprintln!("Port {port} is in use, so the lab tries another one.");
                (port, bound) = (next, LocalPages::bind(next).await);
            }
        }
        bound.map_err(|error| {
            Failure::new(Exit::Failure, format!("cannot open port {port}"), error)
                .next("use --port 0 to select a free port")
        })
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
                    .next("give a name from `klamm scenario list`, or the path of a file")
            })?;
            Plot::new(Subject::Scenario(name.clone()), self.seed)
        };
        plot.flaw = self.flaw;
        Ok(format!("#{}", plot.link()))
    }
}
