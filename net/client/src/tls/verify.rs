//! The certificate verifiers that rustls calls during a handshake.

use std::sync::{Arc, LazyLock};
use std::{error, fmt};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, OtherError, SignatureScheme,
};

use super::certificate::parse;
use super::chain::{Anchors, Purpose, Rejection};
use super::hostname;
use super::signature::{Algorithm, KeyType, SCHEMES};

/// Bytes of CA names that a listener sends to clients. Java refuses handshake messages above 32 KiB.
const HINTS_MAX: usize = 30_000;

/// A sentence that says why a certificate was rejected.
#[derive(Debug)]
pub(super) struct Reason(String);

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl error::Error for Reason {}

fn rejected(rejection: impl Into<Rejection>) -> Error {
    Error::InvalidCertificate(match rejection.into() {
        Rejection::UnknownIssuer => CertificateError::UnknownIssuer,
        Rejection::Expired => CertificateError::Expired,
        Rejection::NotValidYet => CertificateError::NotValidYet,
        Rejection::Other(reason) => CertificateError::Other(OtherError(Arc::new(Reason(reason)))),
    })
}

/// The CAs that server certificates are validated against.
#[derive(Debug)]
pub(super) enum Trust {
    Store(Arc<Anchors>),
    /// Loaded on first use: most listeners never connect to anything.
    System(LazyLock<Anchors>),
}

impl Trust {
    pub(super) fn system() -> Self {
        Self::System(LazyLock::new(|| Anchors::new(rustls_native_certs::load_native_certs().certs)))
    }

    pub(super) fn anchors(&self) -> &Anchors {
        match self {
            Self::Store(anchors) => anchors,
            Self::System(anchors) => anchors,
        }
    }
}

fn check_handshake(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
    is_tls13: bool,
) -> Result<HandshakeSignatureValid, Error> {
    let certificate = parse(certificate).ok_or(CertificateError::BadEncoding)?;
    let key = certificate.public_key();
    let algorithm =
        KeyType::of(key).ok().and_then(|kind| Algorithm::of_handshake(signed.scheme, kind, is_tls13));
    if algorithm.is_some_and(|algorithm| algorithm.verifies(key, message, signed.signature())) {
        Ok(HandshakeSignatureValid::assertion())
    } else {
        Err(CertificateError::BadSignature.into())
    }
}

/// The methods that both verifier traits have.
macro_rules! handshake_signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            check_handshake(message, certificate, signed, false)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            check_handshake(message, certificate, signed, true)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            SCHEMES.into()
        }
    };
}

/// Verifies servers.
#[derive(Debug)]
pub(super) struct Servers {
    pub(super) trust: Arc<Trust>,
    /// Whether the certificate must be for the host that was connected to.
    pub(super) checks_names: bool,
}

impl ServerCertVerifier for Servers {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.trust.anchors().validate(certificate, others, Purpose::Server, now).map_err(rejected)?;
        if self.checks_names {
            let certificate = parse(certificate).ok_or(CertificateError::BadEncoding)?;
            let is_public = matches!(*self.trust, Trust::System(_));
            hostname::check(&certificate, &name.to_str(), is_public).map_err(rejected)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    handshake_signatures!();
}

/// Accepts any server that holds the key of its certificate.
#[derive(Debug)]
pub(super) struct AnyServer;

impl ServerCertVerifier for AnyServer {
    fn verify_server_cert(
        &self,
        _certificate: &CertificateDer<'_>,
        _others: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    handshake_signatures!();
}

/// Verifies clients.
#[derive(Debug)]
pub(super) struct Clients {
    anchors: Arc<Anchors>,
    /// Sent to clients, which choose their certificate by them. Without hints, a client may send any.
    hints: Vec<DistinguishedName>,
    is_required: bool,
}

impl Clients {
    pub(super) fn new(anchors: Arc<Anchors>, is_required: bool) -> Self {
        let mut subjects = anchors.subjects();
        if subjects.iter().map(|subject| subject.len() + 2).sum::<usize>() > HINTS_MAX {
            subjects.clear();
        }
        Self { anchors, hints: subjects.into_iter().map(DistinguishedName::from).collect(), is_required }
    }
}

impl ClientCertVerifier for Clients {
    fn client_auth_mandatory(&self) -> bool {
        self.is_required
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.hints
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.anchors.validate(certificate, others, Purpose::Client, now).map_err(rejected)?;
        Ok(ClientCertVerified::assertion())
    }

    handshake_signatures!();
}
