//! TLS settings for `mysql_async`, which makes its own handshake.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use klamm_common::config::{ConfigError, TlsVersion};
use klamm_connect_api::remote::{Tls, TlsMode};
use klamm_net_client::tls::{client_identity, trusted_certificates};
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
    if matches!(tls.mode, TlsMode::VerifyCa | TlsMode::VerifyFull) {
        let roots = trusted_certificates(&settings).map_err(invalid)?;
        options = options
            .with_root_certs(roots.into_iter().map(Into::into).collect())
            .with_disable_built_in_roots(true);
    }
    if let Some((chain, key)) = client_identity(&settings).map_err(invalid)? {
        let chain: String = chain.iter().map(|certificate| pem("CERTIFICATE", certificate)).collect();
        let key = pem(key_label(&key), &key);
        options = options.with_client_identity(Some(ClientIdentity::new(
            chain.into_bytes().into(),
            key.into_bytes().into(),
        )));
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

/// Each format is a sequence that starts with a version. The tag after that tells them apart.
fn key_label(der: &[u8]) -> &'static str {
    let length_bytes =
        der.get(1).filter(|first| **first >= 0x80).map_or(0, |first| usize::from(first & 0x7f));
    match der.get(2 + length_bytes + 3) {
        Some(0x02) => "RSA PRIVATE KEY",
        Some(0x04) => "EC PRIVATE KEY",
        _ => "PRIVATE KEY",
    }
}

fn pem(label: &str, der: &[u8]) -> String {
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", STANDARD.encode(der))
}

fn invalid(error: ConfigError) -> CallError {
    refused(&format!("{} {}", error.key, error.reason))
}

fn refused(reason: &str) -> CallError {
    CallError::Refused(format!("Cannot use the TLS settings for MySQL: {reason}").into())
}
