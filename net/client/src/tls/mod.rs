//! TLS: certificates in, encrypted connections out.
//!
//! ```text
//!  ssl.* keys ──▶ store (PEM, PKCS12, JKS) ──▶ ListenerTls ──▶ handshake ──▶ Secured stream ──▶ connection task
//!                                                 └─ ClientTls ──▶ other nodes, clients
//! ```
//!
//! **Invariant:** what a certificate means is decided by the node: it gets the name that stands in one, and nothing else.
//!
//! **Invariant:** nothing is computed for a connection on the logic thread.

mod ber;
mod certificate;
mod chain;
mod constraints;
mod exchange;
mod explain;
mod handshake;
mod hostname;
mod identities;
mod jks;
mod listener;
mod over;
mod pbe;
mod pem;
mod pfx;
mod private_key;
mod secp521r1;
mod signature;
mod signer;
mod store;
mod stream;
mod verify;

use std::io;
use std::sync::Arc;

use klamm_common::config::{ConfigError, ConfigErrorKind, TlsSettings, TlsVersion};
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, SupportedProtocolVersion};

use crate::platform::Platform;
use identities::Identities;
use verify::{AnyServer, Servers, Trust};

pub use certificate::{Described, describe};
pub use exchange::Peers;
pub use handshake::Places;
pub use listener::{ListenerTls, tell_end};
pub use over::{OverTls, dial};
pub(crate) use private_key::signing_key;
pub use stream::{Secured, TlsStream};

/// What a client speaks TLS with. Cheap to clone.
#[derive(Clone, Debug)]
pub struct ClientTls(Arc<ClientConfig>);

impl ClientTls {
    /// For a driver that makes its own connections.
    #[doc(hidden)]
    pub fn into_config(self) -> Arc<ClientConfig> {
        self.0
    }

    /// Opens the stores that the settings name. Without a truststore, whoever this system trusts is trusted.
    ///
    /// # Errors
    /// With the setting to change.
    pub fn open(settings: &TlsSettings) -> Result<Self, ConfigError> {
        let trust = trust(settings)?;
        if trust.anchors().is_empty() {
            let reason = "is missing, and this system has no CA certificates: set a truststore, or install \
                 ca-certificates";
            return Err(wrong("ssl.truststore.location", reason));
        }
        let identities = settings.keystore.as_ref().map(Identities::open).transpose()?;
        Self::new(settings, Servers { trust, checks_names: settings.checks_names }, identities)
    }

    /// Encrypts without verifying the server, as the mode `require` of database clients does. It gives no protection against
    /// an attacker on the network path.
    ///
    /// # Errors
    /// With the setting to change.
    pub fn unverified(settings: &TlsSettings) -> Result<Self, ConfigError> {
        Self::new(settings, AnyServer, settings.keystore.as_ref().map(Identities::open).transpose()?)
    }

    fn new(
        settings: &TlsSettings,
        verifier: impl ServerCertVerifier + 'static,
        identities: Option<Identities>,
    ) -> Result<Self, ConfigError> {
        let builder = ClientConfig::builder_with_provider(provider(settings)?)
            .with_protocol_versions(&versions(settings))
            .map_err(|error| wrong("ssl.enabled.protocols", error.to_string()))?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let config = match identities {
            Some(identities) => builder.with_client_cert_resolver(Arc::new(identities)),
            None => builder.with_no_client_auth(),
        };
        Ok(Self(Arc::new(config)))
    }

    /// Begins to speak TLS to a host.
    ///
    /// # Errors
    /// Those of the connection; `InvalidData` with a sentence for people if one end does not believe the other.
    pub async fn begin<P: Platform>(
        &self,
        platform: &P,
        stream: P::Stream,
        host: &str,
    ) -> io::Result<Secured<P::Stream>> {
        let name = ServerName::try_from(host.to_owned()).map_err(|_| {
            io::Error::new(io::ErrorKind::InvalidInput, format!("{host} is not a valid host name"))
        })?;
        let session = rustls::ClientConnection::new(self.0.clone(), name)
            .map_err(|error| explain::Side::Client.error(&error))?;
        match handshake::connect(platform, stream, session.into()).await {
            Ok(stream) => Ok(Secured::Tls(Box::new(stream))),
            Err(failed) => Err(failed.of_client()),
        }
    }
}

impl handshake::Failed {
    /// As an error of a connection to a server.
    fn of_client(self) -> io::Error {
        let told = |text: &str| io::Error::new(io::ErrorKind::InvalidData, text);
        match self {
            Self::Gone => told(
                "it closed the connection during the TLS handshake: if the port uses PLAINTEXT or \
                 SASL_PLAINTEXT, change security.protocol",
            ),
            Self::Plain => told("this port does not use TLS: check security.protocol"),
            Self::Slow => io::Error::new(
                io::ErrorKind::TimedOut,
                "it does not respond to the TLS handshake: check security.protocol",
            ),
            Self::Tls(rustls::Error::InvalidMessage(_)) => Self::Plain.of_client(),
            Self::Tls(error) => explain::Side::Client.error(&error),
            Self::Io(error) => error,
        }
    }
}

/// Whether a listener could speak TLS with these settings: opens its stores.
///
/// # Errors
/// With the setting to change.
pub fn check(settings: &TlsSettings) -> Result<(), ConfigError> {
    ListenerTls::open(settings).map(drop)
}

/// The certificates in a text of PEM, as DER.
///
/// # Errors
/// The text is damaged, in words.
pub fn certificates_in(pem: &str) -> Result<Vec<Vec<u8>>, String> {
    Ok(pem::certificates(&pem::sections(pem)?))
}

/// The certificates of the truststore, or else of the system, as DER: for a library that does TLS itself.
///
/// # Errors
/// With the setting to change.
pub fn trusted_certificates(settings: &TlsSettings) -> Result<Vec<Vec<u8>>, ConfigError> {
    Ok(trust(settings)?.anchors().certificates())
}

/// A chain of certificates and its private key, as DER. The key is PKCS #8, PKCS #1 or SEC 1.
pub type ClientIdentity = (Vec<Vec<u8>>, Vec<u8>);

/// The first entry of the keystore, if there is one: for a library that does TLS itself.
///
/// # Errors
/// With the setting to change.
pub fn client_identity(settings: &TlsSettings) -> Result<Option<ClientIdentity>, ConfigError> {
    let first = settings.keystore.as_ref().map(store::keys).transpose()?.into_iter().flatten().next();
    Ok(first.map(|entry| (entry.chain.iter().map(|der| der.to_vec()).collect(), entry.key)))
}

fn trust(settings: &TlsSettings) -> Result<Arc<Trust>, ConfigError> {
    Ok(Arc::new(match &settings.truststore {
        Some(truststore) => Trust::Store(Arc::new(store::anchors(truststore)?)),
        None => Trust::system(),
    }))
}

fn wrong(key: &str, reason: impl Into<String>) -> ConfigError {
    ConfigError { key: key.into(), kind: ConfigErrorKind::Value, reason: reason.into() }
}

fn versions(settings: &TlsSettings) -> Vec<&'static SupportedProtocolVersion> {
    let version = |version: &TlsVersion| match version {
        TlsVersion::V12 => &rustls::version::TLS12,
        TlsVersion::V13 => &rustls::version::TLS13,
    };
    settings.versions.iter().map(version).collect()
}

/// Ring, with the cipher suites that were asked for. Of those that are not there, which are older and weaker, at least one has to
/// be left.
fn provider(settings: &TlsSettings) -> Result<Arc<CryptoProvider>, ConfigError> {
    #[expect(
        deprecated,
        reason = "ring has no key exchange against quantum computers, and is what builds everywhere"
    )]
    let mut provider = ring::default_provider();
    provider.kx_groups.push(&secp521r1::Secp521r1);
    if !settings.cipher_suites.is_empty() {
        // rustls says TLS13_AES_... where Java says TLS_AES_...
        let name =
            |suite: &rustls::SupportedCipherSuite| format!("{:?}", suite.suite()).replace("TLS13_", "TLS_");
        let known = provider.cipher_suites.iter().map(name).collect::<Vec<_>>().join(", ");
        let is_wanted = |suite: &_| settings.cipher_suites.iter().any(|wanted| **wanted == *name(suite));
        provider.cipher_suites.retain(is_wanted);
        let speaks = |version| provider.cipher_suites.iter().any(|suite| suite.version() == version);
        if !versions(settings).into_iter().any(speaks) {
            let reason =
                format!("names no cipher suite that is supported for the enabled TLS versions: {known}");
            return Err(wrong("ssl.cipher.suites", reason));
        }
    }
    Ok(Arc::new(provider))
}
