//! Shorthands for the common kinds of [`ConfigKey`].

use super::{ConfigKey, ConfigType, Validator};

/// Text without a default.
pub fn text(name: impl Into<String>, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::String, documentation)
}

/// Text that is never shown.
pub fn password(name: &str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::Password, documentation)
}

/// A list without a default.
pub fn list(name: &str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::List, documentation)
}

/// A boolean.
pub fn flag(name: &str, default: &'static str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::Boolean, documentation).default(default)
}

/// An integer from `least` to the largest of 32 bits.
pub fn number(name: &str, default: &'static str, least: i64, documentation: &'static str) -> ConfigKey {
    bounded(name, default, least, i32::MAX.into(), documentation)
}

/// An integer between two inclusive bounds.
pub fn bounded(
    name: &str,
    default: &'static str,
    least: i64,
    most: i64,
    documentation: &'static str,
) -> ConfigKey {
    ConfigKey::new(name, ConfigType::Long, documentation)
        .default(default)
        .validator(Validator::Range(least, most))
}

/// One of `choices`, of which the first is the default.
pub fn choice(name: &str, choices: &'static [&'static str], documentation: &'static str) -> ConfigKey {
    text(name, documentation).default(choices[0]).validator(Validator::OneOf(choices))
}

/// The partitions or the replicas of a new topic: a positive number, or -1 for the broker's default.
pub const POSITIVE_OR_DEFAULT: Validator = Validator::Custom(|text| match text.parse::<i32>() {
    Ok(-1 | 1..) => Ok(()),
    _ => Err("Value must be positive, or -1 for the broker's default".into()),
});
