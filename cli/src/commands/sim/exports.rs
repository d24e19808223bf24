//! `--export`: a run in the formats of other programs.

use std::path::PathBuf;

use clap::Args;
use klamm_sim::export::{About, FORMATS, Format, find};
use klamm_sim::run::Outcome as RunOutcome;
use klamm_sim::trace::Detail;

use super::save;
use crate::exit::{Exit, Failure, Outcome};
use crate::logging::say;

/// Files that a run is written into.
#[derive(Debug, Args)]
pub(in crate::commands) struct Exports {
    /// Export the run for another tool: trace, jepsen, shiviz, perfetto or tla; may be repeated
    #[arg(long, value_name = "FORMAT:FILE", value_parser = export, conflicts_with_all = ["at", "but"])]
    export: Vec<Export>,
}

#[derive(Clone, Debug)]
struct Export {
    format: &'static Format,
    file: PathBuf,
}

fn export(text: &str) -> Result<Export, String> {
    let known = || {
        let rows = FORMATS.iter().map(|format| format!("\n  {:9} {}", format.name, format.meaning));
        rows.collect::<String>()
    };
    let (name, file) = text.split_once(':').unwrap_or((text, ""));
    let format = find(name).ok_or_else(|| format!("unknown format {name}; the formats are:{}", known()))?;
    if file.is_empty() {
        return Err(format!("the file name is missing; write for example {name}:run.{name}"));
    }
    Ok(Export { format, file: file.into() })
}

impl Exports {
    /// Whether there are none.
    pub(in crate::commands) fn is_empty(&self) -> bool {
        self.export.is_empty()
    }

    /// Does the run again and writes it down. `run` is told what to keep, and whether to go on when a promise is broken.
    ///
    /// # Errors
    /// A file cannot be written.
    pub(in crate::commands) fn write(
        &self,
        again: &str,
        run: impl Fn(Option<Detail>, bool) -> RunOutcome,
    ) -> Outcome {
        for goes_on in [false, true] {
            let mut exports = self.export.iter().filter(|export| export.format.goes_on == goes_on).peekable();
            if exports.peek().is_none() {
                continue;
            }
            let outcome = run(Some(Detail::Chronicle), goes_on);
            let chronicle = outcome.trace.and_then(|trace| trace.chronicle).ok_or_else(|| {
                Failure::new(Exit::Failure, "cannot export the run", "its events were not recorded")
            })?;
            for Export { format, file } in exports {
                let name = file.to_string_lossy();
                save(file, &format.write(&chronicle, &About { again, file: &name }))?;
                say(&format!("{}: {name}", format.name));
            }
        }
        Ok(())
    }
}
