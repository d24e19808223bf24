//! TCP connections and TLS settings for external servers.

use std::collections::BTreeMap;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use klamm_common::config::{ConfigError, TlsSettings};
use klamm_connect_api::Access;
use klamm_connect_api::remote::{Tls, TlsMode};
use klamm_connect_builtin::calls::Location;
use klamm_net_client::tls::ClientTls;
use klamm_service::CallError;
use tokio::net::TcpStream;

const FILE_BYTES_MAX: usize = 4 << 20;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const KEEPALIVE_IDLE: Duration = Duration::from_secs(60);

/// Connects with a timeout, and enables keepalive so that a server that has vanished is noticed.
pub(crate) async fn connect(host: &str, port: u16) -> Result<TcpStream, CallError> {
    let connect = async {
        let stream = tokio::time::timeout(CONNECT_TIMEOUT, TcpStream::connect((host, port))).await??;
        stream.set_nodelay(true)?;
        rustix::net::sockopt::set_socket_keepalive(&stream, true)?;
        rustix::net::sockopt::set_tcp_keepidle(&stream, KEEPALIVE_IDLE)?;
        std::io::Result::Ok(stream)
    };
    connect
        .await
        .map_err(|error| CallError::NotSent(format!("Cannot connect to {host}:{port}: {error}").into()))
}

/// Opens the stores. Returns `None` for [`TlsMode::Disabled`].
pub(crate) async fn open(tls: &Tls) -> Result<Option<ClientTls>, CallError> {
    if tls.mode == TlsMode::Disabled {
        return Ok(None);
    }
    let tls = tls.clone();
    crate::blocking(move || {
        let mut settings = settings(&tls)?;
        settings.checks_names &= tls.mode != TlsMode::VerifyCa;
        match tls.mode {
            TlsMode::Preferred | TlsMode::Required => ClientTls::unverified(&settings),
            _ => ClientTls::open(&settings),
        }
        .map(Some)
        .map_err(|error| refused(&error))
    })
    .await
}

/// The settings in Kafka's form, with the PEM and DER files read. It blocks.
pub(crate) fn settings(tls: &Tls) -> Result<TlsSettings, CallError> {
    let mut properties: BTreeMap<&str, String> =
        tls.properties.iter().map(|(key, value)| (key.as_str(), value.reveal().to_owned())).collect();
    for key in ["ssl.truststore.location", "ssl.keystore.location"] {
        if let Some(path) = properties.get(key) {
            read(tls, path)?;
        }
    }
    let files = [
        (&tls.ca_file, "CERTIFICATE", "ssl.truststore.certificates", "ssl.truststore.type"),
        (&tls.certificate_file, "CERTIFICATE", "ssl.keystore.certificate.chain", "ssl.keystore.type"),
        (&tls.key_file, "PRIVATE KEY", "ssl.keystore.key", "ssl.keystore.type"),
    ];
    for (path, label, key, type_key) in files {
        if let Some(path) = path {
            properties.insert(key, pem(&read(tls, path)?, label));
            properties.insert(type_key, "PEM".into());
        }
    }
    TlsSettings::read(|key| properties.get(key).map(|value| (key.into(), value.as_str())))
        .map_err(|errors| refused(&errors[0]))
}

/// Reads a file inside the allowed directories. It blocks.
pub(crate) fn read(tls: &Tls, path: &str) -> Result<Bytes, CallError> {
    let mut access = Access::default();
    access.directories.clone_from(&tls.directories);
    match crate::read_file(&Location::new(path, &access), 0, FILE_BYTES_MAX)? {
        Some(chunk) if chunk.file_size <= FILE_BYTES_MAX as u64 => Ok(chunk.bytes),
        Some(_) => Err(CallError::Refused(format!("The file {path} is larger than 4 MiB").into())),
        None => Err(CallError::Refused(format!("The file {path} does not exist").into())),
    }
}

/// PEM as it is, and DER as PEM.
fn pem(bytes: &[u8], label: &str) -> String {
    match std::str::from_utf8(bytes) {
        Ok(text) => text.to_owned(),
        Err(_) => format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", STANDARD.encode(bytes)),
    }
}

fn refused(error: &ConfigError) -> CallError {
    CallError::Refused(format!("Cannot use the TLS setting {}: {}", error.key, error.reason).into())
}
