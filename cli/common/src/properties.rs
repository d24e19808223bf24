//! Properties files of servers and clients: see [`properties::Properties`].

use std::path::Path;

use klamm_common::properties::Property;
use klamm_net_client::config::properties;
pub use klamm_net_client::config::properties::parse_setting;

use crate::exit::Failure;
use crate::settings::{failure, forward};

/// What a properties file says: `server.properties`, `--command-config`, `--consumer.config` and their like.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Properties(properties::Properties);

impl Properties {
    /// As [`properties::Properties::read`].
    pub fn read(file: &Path) -> Result<Self, Failure> {
        properties::Properties::read(file).map(Self).map_err(failure)
    }

    /// As [`properties::Properties::parse`].
    pub fn parse(file: &Path) -> Result<Vec<Property>, Failure> {
        properties::Properties::parse(file).map_err(failure)
    }

    /// As [`properties::Properties::resolved`].
    pub fn resolved(name: String, entries: Vec<Property>) -> Result<Self, Failure> {
        properties::Properties::resolved(name, entries).map(Self).map_err(failure)
    }

    #[doc(hidden)]
    pub fn push(&mut self, key: String, value: String) {
        self.0.push(key, value);
    }
}

forward!(Properties => properties::Properties {
    fn boolean(key: &str) -> Option<bool>;
    fn number(key: &str) -> Option<i64>;
});
