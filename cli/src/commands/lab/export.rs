//! `klamm lab export`: the page as a folder that any server of files can host.

use std::fs;
use std::path::{Path, PathBuf};

use clap::Args;

use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::lab;
use crate::render::print_line;

/// Where cargo puts the module, seen from the root of the repository.
const MODULE: &str = "target/wasm32-unknown-unknown/release/klamm_sim_wasm.wasm";
const BUILD: &str = "cargo build --release -p klamm-sim-wasm --target wasm32-unknown-unknown";
/// Where the archive for courses has the module, from the directory of the program.
const INSTALLED: &str = "../share/klamm/klamm_sim_wasm.wasm";

/// Writes the page into a folder, with the simulator as a WebAssembly module.
#[derive(Debug, Args)]
pub(super) struct Export {
    /// Output folder; created if missing
    directory: PathBuf,
    /// The simulator's WebAssembly module, built by `cargo build --release -p klamm-sim-wasm --target wasm32-unknown-unknown`
    #[arg(long, value_name = "FILE", default_value = MODULE)]
    module: PathBuf,
}

impl Export {
    pub(super) fn run(&self, context: &Context) -> Outcome {
        let installed =
            std::env::current_exe().ok().and_then(|program| Some(program.parent()?.join(INSTALLED)));
        let installed = installed.filter(|path| self.module == Path::new(MODULE) && path.exists());
        let module = fs::read(installed.as_ref().unwrap_or(&self.module)).map_err(|error| {
            let what = format!("cannot read the simulator's module {}", self.module.display());
            Failure::new(Exit::Usage, what, error).next(format!("build it in Klamm's repository: {BUILD}"))
        })?;
        if !module.starts_with(b"\0asm") {
            let what = format!("cannot use {}", self.module.display());
            return Err(Failure::new(Exit::Usage, what, "it is not a WebAssembly module").next(BUILD));
        }
        let cannot = |path: &Path, error| {
            Failure::new(Exit::Failure, format!("cannot write {}", path.display()), error)
        };
        fs::create_dir_all(&self.directory).map_err(|error| cannot(&self.directory, error))?;
        let files = lab::files().into_iter().map(|(name, text)| (name, text.into_bytes()));
        for (name, bytes) in files.chain([(lab::MODULE, module)]) {
            let path = self.directory.join(name);
            fs::write(&path, bytes).map_err(|error| cannot(&path, error))?;
        }
        let directory = self.directory.display().to_string();
        print_line(&if context.is_json() {
            serde_json::json!({ "directory": directory }).to_string()
        } else {
            format!(
                "The lab is in {directory}. Serve it with any web server: browsers do not load modules from file:// addresses."
            )
        });
        Ok(())
    }
}
