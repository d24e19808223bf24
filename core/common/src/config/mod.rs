//! Settings that brokers and clients read in the same way.

mod error;
mod protocol;
#[doc(hidden)]
pub mod secrets;
pub mod security_keys;
pub mod tls;

pub use error::{ConfigError, ConfigErrorKind};
pub use protocol::SecurityProtocol;
pub use tls::{
    ClientAuth, Given, SecretText, Store, StoreKeys, StoreKind, StorePlace, StoreTexts, TlsSettings,
    TlsVersion,
};

/// `true` or `false` in any letter case, with white space around it; nothing else is a truth value.
///
/// Kafka: `ConfigDef.parseType`.
pub fn parse_boolean(text: &str) -> Option<bool> {
    let text = text.trim();
    let is = |word| text.eq_ignore_ascii_case(word);
    (is("true") || is("false")).then(|| is("true"))
}
