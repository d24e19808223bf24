//! Which parts of a configuration may be printed: see [`secrets`].

use klamm_net_client::config::secrets;
pub use klamm_net_client::config::secrets::{HIDDEN, is_public, shown_key, shown_value};

use crate::exit::Failure;
use crate::properties::Properties;
use crate::settings::failure;

/// As [`secrets::check_swallowed`].
pub fn check_swallowed(properties: &Properties) -> Result<(), Failure> {
    secrets::check_swallowed(properties).map_err(failure)
}
