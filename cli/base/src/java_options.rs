//! What each Java option means here: see [`java_options`].

use klamm_net::java::Options;
pub use klamm_net_client::config::java_options::ALLOWED_PROVIDERS;
use klamm_net_client::config::java_options::{self, Unused};
pub(crate) use klamm_net_client::config::java_options::{Features, TRUSTSTORE_KEYS, default_truststore};

use crate::exit::Failure;
use crate::settings::failure;

/// As [`java_options::check`].
pub(crate) fn check(options: &Options, features: Features) -> Result<Vec<Unused>, Failure> {
    java_options::check(options, features).map_err(failure)
}
