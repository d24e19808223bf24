//! TLS settings for `mysql_async`, which makes its own handshake.

use klamm_common::config::{Store, StorePlace, TlsVersion};
use klamm_connect_api::remote::{Tls, TlsMode};
use klamm_service::CallError;
use mysql_async::{ClientIdentity, SslOpts};

/// Returns `None` without TLS. It blocks.
pub(super) fn options(tls: &Tls) -> Result<Option<SslOpts>, CallError> {
    if tls.mode == TlsMode::Disabled {
        return Ok(None);
    }
    let settings = crate::tls::settings(tls)?;
    if !settings.cipher_suites.is_empty() || !settings.versions.contains(&TlsVersion::V12) {
        return Err(refused("cipher suites cannot be chosen, and TLSv1.2 cannot be disabled"));
    }
    let mut options = SslOpts::default()
        .with_danger_accept_invalid_certs(matches!(tls.mode, TlsMode::Preferred | TlsMode::Required))
        .with_danger_skip_domain_validation(tls.mode == TlsMode::VerifyCa);
    if let Some(store) = &settings.truststore {
        options = options.with_root_certs(vec![pem(tls, store)?.into()]).with_disable_built_in_roots(true);
    }
    if let Some(store) = &settings.keystore {
        let text = pem(tls, store)?;
        options = options.with_client_identity(Some(ClientIdentity::new(text.clone().into(), text.into())));
    }
    Ok(Some(options))
}

/// A name that the server's certificate is valid for, from the error of a handshake that has failed only because of the name.
///
/// The driver's switch for skipping the name does not recognise this error of rustls, so `verify-ca` connects again under that name.
pub(super) fn name_in_certificate(error: &str) -> Option<String> {
    let (_, names) = error.split_once("certificate is only valid for ")?;
    let (name, _) = names.split_once('(')?.1.split_once(')')?;
    Some(name.trim_matches('"').replace('*', "any"))
}

fn pem(tls: &Tls, store: &Store) -> Result<Vec<u8>, CallError> {
    let bytes = match &store.place {
        StorePlace::File(path) => crate::tls::read(tls, path)?.to_vec(),
        StorePlace::Text(text) => text.reveal().as_bytes().to_vec(),
    };
    match std::str::from_utf8(&bytes) {
        Ok(text) if !text.contains("ENCRYPTED") => Ok(bytes),
        _ => Err(refused("certificates and keys must be PEM files without a password, not JKS or PKCS12")),
    }
}

fn refused(reason: &str) -> CallError {
    CallError::Refused(format!("Cannot use the TLS settings for MySQL: {reason}").into())
}
