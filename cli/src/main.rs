//! The `klamm` command. Everything is in the library, so that tests can reach it.

use std::process::ExitCode;

#[cfg(feature = "jemalloc")]
use klamm_allocator as _;

fn main() -> ExitCode {
    #[cfg(feature = "schema")]
    klamm_cli_services::register();
    klamm_cli::main()
}
