//! What went wrong with TLS, in words that name the setting to change.

use std::io;

use rustls::{AlertDescription, CertificateError, Error, PeerIncompatible};

/// Which end this is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    /// The one that was connected to.
    Server,
    /// The one that has connected.
    Client,
}

impl Side {
    /// An error of TLS as one of a connection.
    pub(super) fn error(self, error: &Error) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, self.explain(error))
    }

    /// What the other end has done, or what this one cannot accept.
    pub(super) fn explain(self, error: &Error) -> String {
        match error {
            Error::InvalidCertificate(error) => Self::certificate(error),
            Error::NoCertificatesPresented => {
                "it presented no certificate from a CA in ssl.truststore.location, and \
                 ssl.client.auth is required"
                    .to_owned()
            }
            Error::AlertReceived(alert) => self.alert(*alert),
            Error::InvalidMessage(_) => "it sent data that is not TLS".to_owned(),
            Error::PeerIncompatible(
                PeerIncompatible::NoCipherSuitesInCommon | PeerIncompatible::NoKxGroupsInCommon,
            ) => "there is no common cipher suite: see ssl.cipher.suites".to_owned(),
            Error::PeerIncompatible(
                PeerIncompatible::NoSignatureSchemesInCommon
                | PeerIncompatible::NoCertificateRequestSignatureSchemesInCommon,
            ) => "it supports no signature algorithm for the key in ssl.keystore.location".to_owned(),
            Error::PeerIncompatible(reason) => {
                format!("there is no common TLS version ({}): see ssl.enabled.protocols", in_words(reason))
            }
            Error::PeerMisbehaved(reason) => format!("it violates the TLS protocol ({})", in_words(reason)),
            Error::InappropriateMessage { .. } | Error::InappropriateHandshakeMessage { .. } => {
                "it violates the TLS protocol (unexpected message)".to_owned()
            }
            Error::General(reason) if reason == "incompatible signing key" => {
                "it supports no signature algorithm for the key in ssl.keystore.location (RSA-PSS and Ed448 keys need TLS 1.3)"
                    .to_owned()
            }
            error => format!("TLS failed: {error}"),
        }
    }

    fn certificate(error: &CertificateError) -> String {
        match error {
            CertificateError::UnknownIssuer => {
                "its certificate is not signed by a CA in ssl.truststore.location: add the \
                 certificate of its CA"
                    .to_owned()
            }
            CertificateError::BadSignature => {
                "its handshake signature does not match its certificate".to_owned()
            }
            CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
                "its certificate has expired: renew it in its ssl.keystore.location".to_owned()
            }
            CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
                "its certificate is not valid yet: check the clocks of both machines".to_owned()
            }
            CertificateError::Other(reason) => reason.0.to_string(),
            error => format!("its certificate is rejected ({})", in_words(error)),
        }
    }

    /// The other end has refused what this one is.
    fn alert(self, alert: AlertDescription) -> String {
        match (self, alert) {
            (Self::Client, AlertDescription::CertificateRequired) => {
                "it requires a client certificate: set ssl.keystore.location to a keystore with a \
                 certificate from a CA that it trusts"
                    .to_owned()
            }
            (
                _,
                AlertDescription::UnknownCA
                | AlertDescription::CertificateUnknown
                | AlertDescription::BadCertificate,
            ) => "it rejects the certificate in the local ssl.keystore.location: its \
                 ssl.truststore.location may lack the CA, or it expects another host name; its \
                 log has the reason"
                .to_owned(),
            (_, AlertDescription::CertificateExpired) => {
                "it reports that the certificate in the local ssl.keystore.location has expired".to_owned()
            }
            (_, AlertDescription::ProtocolVersion) => {
                "there is no common TLS version: see ssl.enabled.protocols".to_owned()
            }
            (Self::Client, AlertDescription::HandshakeFailure) => {
                "it rejected the TLS handshake: it may require a client certificate \
                 (ssl.keystore.location), or have no cipher suite in common"
                    .to_owned()
            }
            (_, alert) => {
                format!("it closed the connection with TLS alert {} ({})", u8::from(alert), in_words(&alert))
            }
        }
    }
}

/// The name of one of rustls's reasons as words: `NoEcPointFormatsInCommon` becomes "no ec point formats in common".
fn in_words(reason: &impl std::fmt::Debug) -> String {
    let (mut words, mut was_lower) = (String::new(), false);
    for letter in format!("{reason:?}").chars().take_while(char::is_ascii_alphanumeric) {
        if letter.is_ascii_uppercase() && was_lower {
            words.push(' ');
        }
        was_lower = !letter.is_ascii_uppercase();
        words.push(letter.to_ascii_lowercase());
    }
    words
}
