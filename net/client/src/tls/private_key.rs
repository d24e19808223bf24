//! A private key in PEM without a certificate, such as the one that signs OAuth assertions.

use std::sync::Arc;

use klamm_common::config::{ConfigError, SecretText};
use rustls::sign::SigningKey;

use super::pbe::{self, DecryptError};
use super::{pem, signer, wrong};

/// The key in the text of the file `path`. Errors name the configuration key of the file or of its password.
pub(crate) fn signing_key(
    text: &str,
    path: &str,
    password: Option<&SecretText>,
    (file_key, password_key): (&str, &str),
) -> Result<Arc<dyn SigningKey>, ConfigError> {
    let unusable = |reason: &str| wrong(file_key, format!("{path} {reason}"));
    let convert =
        |what: &str| unusable(&format!("is encrypted with {what}: convert it with `openssl pkcs8 -topk8`"));
    let sections = pem::sections(text).map_err(|reason| unusable(&format!("is not valid PEM: {reason}")))?;
    let section = sections.into_iter().find(|section| section.label.contains("PRIVATE KEY"));
    let section = section.ok_or_else(|| unusable("contains no private key"))?;
    if section.is_sealed {
        return Err(convert("OpenSSL's traditional scheme"));
    }
    let der = match (pbe::is_encrypted(&section.content), password) {
        (false, _) => section.content,
        (true, None) => return Err(wrong(password_key, format!("is missing, and {path} is encrypted"))),
        (true, Some(password)) => {
            pbe::decrypt_key(&section.content, password.reveal()).map_err(|error| match error {
                DecryptError::Password => wrong(password_key, format!("does not decrypt the key in {path}")),
                DecryptError::Damaged => unusable("contains a damaged key"),
                DecryptError::Unsupported(what) => convert(&what),
            })?
        }
    };
    signer::load_alone(&der).ok_or_else(|| unusable("contains neither a valid RSA key nor a P-256 key"))
}
