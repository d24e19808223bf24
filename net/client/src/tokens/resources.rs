//! Access to the URLs and files that OAuth settings name, within the limits that Java system properties set.
//!
//! Kafka: `ConfigurationUtils.throwIfResourceIsNotAllowed`.

use std::fs::File;
use std::io::Read as _;

use klamm_common::config::{ConfigError, TlsSettings};
use klamm_common::security::oauth_settings::file_path;

use super::wrong;
use crate::http::{self, DOCUMENT_BYTES_MAX, redacted};
use crate::java;

const ALLOWED_URLS: &str = "org.apache.kafka.sasl.oauthbearer.allowed.urls";
const ALLOWED_FILES: &str = "org.apache.kafka.sasl.oauthbearer.allowed.files";

/// Unlike Kafka, an unset property allows everything: only the operator's own configuration names these resources.
fn check_allowed(
    key: &str,
    property: &str,
    is_meant: impl Fn(&str) -> bool,
    shown: &str,
) -> Result<(), ConfigError> {
    match java::property(property).is_none_or(|list| list.split(',').map(str::trim).any(is_meant)) {
        true => Ok(()),
        false => Err(wrong(key, format!("{shown} is not allowed: add it to the Java option -D{property}"))),
    }
}

pub(crate) fn check_url(key: &str, url: &str) -> Result<(), ConfigError> {
    check_allowed(key, ALLOWED_URLS, |allowed| allowed == url, &redacted(url))
}

/// Reads the file of a `file:` URL.
pub(crate) fn read_url_path(key: &str, path: &str) -> Result<Vec<u8>, ConfigError> {
    check_allowed(key, ALLOWED_URLS, |allowed| file_path(allowed) == Some(path), &format!("file:{path}"))?;
    read(key, path)
}

/// Reads a text file that a key names by its path.
pub(crate) fn read_text(key: &str, path: &str) -> Result<String, ConfigError> {
    let absolute = std::path::absolute(path).unwrap_or_else(|_| path.into());
    check_allowed(key, ALLOWED_FILES, |allowed| absolute.as_path() == allowed, &absolute.to_string_lossy())?;
    read(key, path).map(|bytes| text_of(&bytes))
}

fn read(key: &str, path: &str) -> Result<Vec<u8>, ConfigError> {
    let mut bytes = Vec::new();
    let read =
        File::open(path).and_then(|file| file.take(DOCUMENT_BYTES_MAX as u64 + 1).read_to_end(&mut bytes));
    match read {
        Ok(length) if length > DOCUMENT_BYTES_MAX => Err(wrong(key, format!("{path} is larger than 1 MiB"))),
        Ok(_) => Ok(bytes),
        Err(error) => Err(wrong(key, format!("cannot read {path}: {error}"))),
    }
}

/// The text of a file without a byte order mark and surrounding white space. PowerShell's `>` writes UTF-16.
pub(crate) fn text_of(bytes: &[u8]) -> String {
    let utf16 = |rest: &[u8], unit: fn([u8; 2]) -> u16| {
        String::from_utf16_lossy(&rest.as_chunks().0.iter().map(|pair| unit(*pair)).collect::<Vec<_>>())
    };
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        _ => String::from_utf8_lossy(bytes).into_owned(),
    };
    text.trim_start_matches('\u{feff}').trim().to_owned()
}

/// HTTP settings with the `ssl.*` options of a login module. Without a truststore there, Java's default one applies if it is set.
pub(crate) fn http_settings(tls: &TlsSettings) -> http::Settings {
    let java_truststore = |key: &str| {
        let property = match key {
            "ssl.truststore.location" => "javax.net.ssl.trustStore",
            "ssl.truststore.password" => "javax.net.ssl.trustStorePassword",
            _ => return None,
        };
        Some((property.into(), java::property(property)?))
    };
    let truststore = tls.truststore.clone().or_else(|| TlsSettings::read(java_truststore).ok()?.truststore);
    http::Settings { tls: TlsSettings { truststore, ..tls.clone() }, ..http::Settings::default() }
}
