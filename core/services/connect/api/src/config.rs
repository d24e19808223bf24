//! Configurations and their definitions, which connectors share with all services.

pub use klamm_service::config::{
    Config, ConfigDef, ConfigError, ConfigKey, ConfigType, Importance, Settings, Validator,
};

use crate::error::Error;

impl From<ConfigError> for Error {
    fn from(error: ConfigError) -> Self {
        Self::config(error.message)
    }
}
