//! The web console.

pub use klamm_cli_base::console::{is_own, style};
pub use klamm_console::{pages, paths};
