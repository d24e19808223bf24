//! `--strike`: faults that strike when somebody wants it.

use std::fs;

use clap::Args;
use klamm_sim::faults::Wanted;
use klamm_sim::run::Options;
use klamm_sim::swarm::Plan;

use crate::logging::say;

/// When faults strike.
#[derive(Clone, Debug, Default, Args)]
pub(in crate::commands) struct Strikes {
    /// Inject a fault on a schedule, such as 'crash at 1.5s 3s' or 'crash every 500ms from 2s to 5s'; may be repeated
    #[arg(long, visible_alias = "inject", value_name = "WHEN", value_parser = Wanted::parse)]
    strike: Vec<Wanted>,
    /// Read fault schedules from this file, one per line
    #[arg(long, visible_alias = "inject-file", value_name = "FILE", value_parser = read)]
    strikes: Option<Listed>,
}

/// The lines of a file.
#[derive(Clone, Debug)]
struct Listed(Vec<Wanted>);

fn read(file: &str) -> Result<Listed, String> {
    let text = fs::read_to_string(file).map_err(|error| error.to_string())?;
    Wanted::parse_all(&text).map(Listed)
}

impl Strikes {
    /// All of them.
    pub(in crate::commands) fn wanted(&self) -> Vec<Wanted> {
        let listed = self.strikes.iter().flat_map(|listed| &listed.0);
        listed.chain(&self.strike).cloned().collect()
    }
}

/// Says which of them cannot strike in a run.
pub(super) fn warn(options: &Options, plan: &Plan) {
    for wanted in options.wanted.iter().filter(|wanted| !plan.wanted.contains(wanted)) {
        if let Err(why) = wanted.fits(plan.machines.len(), plan.mix) {
            say(&format!("{} is not injected: {why}", wanted.kind().name));
        }
    }
}
