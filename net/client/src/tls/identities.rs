//! The keys of a keystore, and the choice of one for each handshake.
//!
//! Source: `sun.security.ssl.SunX509KeyManagerImpl` and `X509KeyManagerImpl` of the JDK.

use std::sync::Arc;

use klamm_common::config::{ConfigError, Store};
use rustls::client::ResolvesClientCert;
use rustls::pki_types::UnixTime;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{SignatureScheme, SupportedCipherSuite};
use x509_parser::prelude::FromDer as _;
use x509_parser::x509::X509Name;

use super::certificate::{CanonicalName, canonical, parse};
use super::chain::{self, Purpose};
use super::signature::KeyType;
use super::{hostname, signer, store, wrong};

/// The usable keys of a keystore, in its order. There is at least one.
#[derive(Clone, Debug)]
pub(super) struct Identities(Vec<Identity>);

#[derive(Clone, Debug)]
struct Identity {
    key: Arc<CertifiedKey>,
    /// The subject and all issuers of the chain: a server that trusts one of them may accept it.
    names: Vec<CanonicalName>,
}

impl Identities {
    /// Opens a keystore. Keys of unsupported types are skipped, unless there is no other.
    pub(super) fn open(keystore: &Store) -> Result<Self, ConfigError> {
        let (mut usable, mut problem) = (Vec::new(), String::new());
        for entry in store::keys(keystore)? {
            match Identity::of(entry) {
                Ok(identity) => usable.push(identity),
                Err(reason) => problem = reason,
            }
        }
        if usable.is_empty() {
            return Err(wrong(&keystore.keys.location, format!("{} {problem}", store::name(keystore))));
        }
        Ok(Self(usable))
    }

    /// The certificate of each key.
    pub(super) fn certificates(&self) -> impl Iterator<Item = &[u8]> {
        self.0.iter().map(|identity| &*identity.key.cert[0])
    }
}

impl Identity {
    fn of(store::KeyEntry { mut chain, key }: store::KeyEntry) -> Result<Self, String> {
        let parsed: Option<Vec<_>> = chain.iter().map(|der| parse(der)).collect();
        let parsed = parsed.ok_or("contains a malformed certificate")?;
        // In files that were put together by hand, the key's certificate may follow those of the CAs.
        let mut loaded = parsed.iter().enumerate();
        let Some((own, key)) = loaded.find_map(|(at, it)| Some((at, signer::load(&key, it.public_key())?)))
        else {
            return Err(match parsed.first().map(|first| KeyType::of(first.public_key())) {
                Some(Err(unsupported)) => format!("contains {unsupported}"),
                _ => "contains a private key that matches none of its certificates".into(),
            });
        };
        let issuers = parsed.iter().map(|certificate| canonical(certificate.issuer()));
        let names = issuers.chain([canonical(parsed[own].subject())]).collect();
        chain[..=own].rotate_right(1);
        Ok(Self { key: Arc::new(CertifiedKey::new(chain, key)), names })
    }

    fn signs(&self, schemes: &[SignatureScheme]) -> bool {
        self.key.key.choose_scheme(schemes).is_some()
    }

    /// Whether the certificate is valid now, and meant for this purpose.
    fn suits(&self, purpose: Purpose) -> bool {
        parse(&self.key.cert[0]).is_some_and(|own| {
            chain::check_usage(&own, purpose).is_ok() && chain::check_validity(&own, UnixTime::now()).is_ok()
        })
    }
}

/// The first of the best candidates.
fn best<'a, R: Ord>(
    candidates: impl DoubleEndedIterator<Item = &'a Identity>,
    rank: impl Fn(&Identity) -> R,
) -> Option<Arc<CertifiedKey>> {
    candidates.rev().max_by_key(|identity| rank(identity)).map(|identity| identity.key.clone())
}

impl ResolvesClientCert for Identities {
    fn resolve(&self, hints: &[&[u8]], schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let name = |der: &&[u8]| X509Name::from_der(der).ok().map(|(_, name)| canonical(&name));
        let trusted: Vec<_> = hints.iter().filter_map(name).collect();
        let is_wanted = |identity: &&Identity| {
            identity.signs(schemes)
                && (hints.is_empty() || identity.names.iter().any(|it| trusted.contains(it)))
        };
        best(self.0.iter().filter(is_wanted), |identity| identity.suits(Purpose::Client))
    }

    fn has_certs(&self) -> bool {
        true
    }
}

/// The keys of a listener, with its cipher suites: in TLS 1.2, each suite needs a certain type of key.
#[derive(Debug)]
pub(super) struct ServerIdentities(pub(super) Identities, pub(super) Vec<SupportedCipherSuite>);

impl ResolvesServerCert for ServerIdentities {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let Self(Identities(identities), suites) = self;
        if let [only] = &identities[..] {
            return Some(only.key.clone());
        }
        let shared = || suites.iter().filter(|suite| hello.cipher_suites().contains(&suite.suite()));
        best(identities.iter(), |identity| {
            let algorithm = identity.key.key.algorithm();
            let has_suite =
                shared().any(|it| it.tls13().is_none() && it.usable_for_signature_algorithm(algorithm));
            let host = hello.server_name().zip(parse(&identity.key.cert[0]));
            let has_name = host.is_some_and(|(host, own)| hostname::check(&own, host, false).is_ok());
            (identity.signs(hello.signature_schemes()), identity.suits(Purpose::Server), has_suite, has_name)
        })
    }
}
