//! Text files in any common encoding: see [`text`].

use std::path::Path;

use klamm_net_client::config::text;
pub use klamm_net_client::config::text::{decode, read_to_string};

use crate::exit::Failure;
use crate::settings::failure;

/// As [`text::read`].
pub fn read(file: &Path) -> Result<String, Failure> {
    text::read(file).map_err(failure)
}
