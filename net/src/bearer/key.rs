//! The private key that signs assertions.

use std::sync::Arc;

use base64::Engine as _;
use klamm_core::config::{ConfigError, SecretText};
use pkcs8::EncryptedPrivateKeyInfoRef;
use rustls::pki_types::PrivateKeyDer;
use rustls::sign::SigningKey;

use crate::tokens::wrong;

/// The key in a PEM text. `keys` are the configuration keys of the file and of its password.
pub(super) fn signing_key(
    pem: &str,
    path: &str,
    password: Option<&SecretText>,
    keys: (&str, &str),
) -> Result<Arc<dyn SigningKey>, ConfigError> {
    let unusable = || wrong(keys.0, format!("{path} does not contain a usable private key in PEM"));
    let text: String = pem.split("-----").nth(2).ok_or_else(unusable)?.split_whitespace().collect();
    let mut der = base64::engine::general_purpose::STANDARD.decode(text).map_err(|_| unusable())?;
    if let Ok(encrypted) = EncryptedPrivateKeyInfoRef::try_from(&der[..]) {
        let password =
            password.ok_or_else(|| wrong(keys.1, format!("is missing, and {path} is encrypted")))?;
        let plain = encrypted.decrypt(password.reveal());
        der =
            plain.map_err(|_| wrong(keys.1, format!("does not open the key in {path}")))?.as_bytes().to_vec();
    }
    let key = PrivateKeyDer::try_from(der).map_err(|_| unusable())?;
    rustls::crypto::ring::sign::any_supported_type(&key).map_err(|_| unusable())
}
