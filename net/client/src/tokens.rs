//! Verification of JWT signatures against an issuer's JWKS.
//!
//! [`TokenRules::check`] validates the claims of a token and returns what is signed; [`KeyStore::verify`] checks the signature.

pub(crate) mod resources;
mod store;
mod verify;

use std::io;

use klamm_common::config::ConfigError;
use klamm_common::security::oauth_settings::JWKS_URL;
use klamm_common::security::tokens::TokenRules;

use crate::platform::Platform;
pub use store::KeyStore;

/// Validates a client's own token, with freshly loaded keys.
pub(crate) async fn validate<P: Platform>(
    platform: &P,
    rules: &TokenRules,
    token: &str,
) -> Result<(), ConfigError> {
    let invalid =
        |reason| wrong(JWKS_URL, format!("is set, so the client validates its own token, and {reason}"));
    let claims = rules.check(platform.now().wall_ms, token).map_err(invalid)?;
    let (Some(source), Some(signed)) = (&rules.keys, claims.signed) else { return Ok(()) };
    let keys = KeyStore::new(source, rules.key_backoff).load(platform).await?;
    platform.compute(move || verify::verify(&keys, &signed)).await.map_err(invalid)
}

pub(crate) fn wrong(key: &str, reason: impl Into<String>) -> ConfigError {
    ConfigError::value(key, reason)
}

pub(crate) fn as_io_error(error: ConfigError) -> io::Error {
    io::Error::other(format!("{}: {}", error.key, error.reason))
}
