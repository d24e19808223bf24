//! Shorthands for defining and reading keys.

use klamm_connect_api::{ConfigKey, ConfigType, Settings, Validator};

pub(crate) fn text(name: &str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::String, documentation)
}

pub(crate) fn password(name: &str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::Password, documentation)
}

pub(crate) fn list(name: &str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::List, documentation)
}

pub(crate) fn flag(name: &str, default: &'static str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::Boolean, documentation).default(default)
}

pub(crate) fn number(name: &str, default: &'static str, min: i64, documentation: &'static str) -> ConfigKey {
    let range = Validator::Range(min, i32::MAX.into());
    ConfigKey::new(name, ConfigType::Long, documentation).default(default).validator(range)
}

/// The first choice is the default.
pub(crate) fn choice(name: &str, choices: &'static [&'static str], documentation: &'static str) -> ConfigKey {
    text(name, documentation).default(choices[0]).validator(Validator::OneOf(choices))
}

pub(crate) trait Read {
    /// A value that is not empty.
    fn given(&self, key: &str) -> Option<&str>;

    /// A [`number`], or 0 if it is negative.
    fn count(&self, key: &str) -> u32;
}

impl Read for Settings {
    fn given(&self, key: &str) -> Option<&str> {
        self.text(key).filter(|text| !text.is_empty())
    }

    fn count(&self, key: &str) -> u32 {
        self.integer(key).and_then(|number| number.try_into().ok()).unwrap_or(0)
    }
}
