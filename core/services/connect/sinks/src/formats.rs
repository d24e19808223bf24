//! Formats of keys that several connectors have.

use klamm_common::config::SecretText;
use klamm_connect_api::ConfigType;
use klamm_service::config::Format;

/// `None` if it is empty.
pub fn secret() -> Format<Option<SecretText>> {
    Format::with(|text| Ok((!text.is_empty()).then(|| SecretText::new(text)))).kind(ConfigType::Password)
}

/// A Java `int` from `least` on.
pub fn at_least<T: TryFrom<i64> + 'static>(least: i64) -> Format<T> {
    Format::range(least..=i32::MAX.into())
}
