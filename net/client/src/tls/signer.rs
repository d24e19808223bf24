//! Private keys. `ring` signs with those that it can load, RustCrypto with the rest.

use std::fmt;
use std::sync::Arc;

use rsa::pkcs1::DecodeRsaPrivateKey as _;
use rsa::signature::Signer as _;
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::PrivateKeyDer;
use rustls::sign::{Signer, SigningKey};
use rustls::{Error, SignatureAlgorithm, SignatureScheme};
use x509_parser::x509::SubjectPublicKeyInfo;

use super::ber::{self, Element};
use super::signature::{self, Algorithm, Hash, KeyType, PSS_KEY_SCHEMES, SCHEMES, with_digest};

const RSA_SCHEMES: [SignatureScheme; 6] = [
    SignatureScheme::RSA_PSS_SHA256,
    SignatureScheme::RSA_PSS_SHA384,
    SignatureScheme::RSA_PSS_SHA512,
    SignatureScheme::RSA_PKCS1_SHA256,
    SignatureScheme::RSA_PKCS1_SHA384,
    SignatureScheme::RSA_PKCS1_SHA512,
];

/// The key in `der` (PKCS #8, PKCS #1 or SEC 1), if it is the private half of `public`.
pub(super) fn load(der: &[u8], public: &SubjectPublicKeyInfo<'_>) -> Option<Arc<dyn SigningKey>> {
    const MESSAGE: &[u8] = b"key pair check";
    let kind = KeyType::of(public).ok()?;
    let key = match kind {
        KeyType::RsaPss => pss_only(rsa_key(bare(der)?)?, public),
        KeyType::Rsa => rsa_key(bare(der)?)?,
        _ => in_ring(der).or_else(|| curve_key(kind, bare(der)?))?,
    };
    let signer = key.choose_scheme(&SCHEMES)?;
    let algorithm = Algorithm::of_handshake(signer.scheme(), kind, false)?;
    algorithm.verifies(public, MESSAGE, &signer.sign(MESSAGE).ok()?).then_some(key)
}

/// A key that comes without a certificate: whatever `ring` loads, any RSA key, or a P-256 key without its public half.
pub(super) fn load_alone(der: &[u8]) -> Option<Arc<dyn SigningKey>> {
    const P256: &str = "1.2.840.10045.3.1.7";
    let curve = || Element::sequence(der)?.get(1)?.children()?.get(1)?.oid();
    in_ring(der).or_else(|| match curve() {
        Some(name) if name == P256 => curve_key(KeyType::P256, bare(der)?),
        _ => rsa_key(bare(der)?),
    })
}

fn in_ring(der: &[u8]) -> Option<Arc<dyn SigningKey>> {
    any_supported_type(&PrivateKeyDer::try_from(der).ok()?).ok()
}

/// The key without its PKCS #8 wrapper, if it has one.
fn bare(der: &[u8]) -> Option<&[u8]> {
    match Element::sequence(der)?[..] {
        [_, algorithm, key, ..] if algorithm.tag == ber::SEQUENCE => {
            let name = algorithm.inner()?.oid()?;
            let known = [signature::RSA, signature::RSA_PSS, signature::EC, signature::ED448];
            known.contains(&&*name).then_some(key.content)
        }
        _ => Some(der),
    }
}

/// `ring` loads keys of 2048, 3072 and 4096 bits with the usual exponents.
fn rsa_key(pkcs1: &[u8]) -> Option<Arc<dyn SigningKey>> {
    if let Ok(key) = any_supported_type(&PrivateKeyDer::Pkcs1(pkcs1.into())) {
        return Some(key);
    }
    let key = rsa::PrivateKey::from_pkcs1_der(pkcs1).ok()?;
    Some(OtherKey::shared(SignatureAlgorithm::RSA, &RSA_SCHEMES, move |scheme, message| {
        match Algorithm::of_handshake(scheme, KeyType::Rsa, false)? {
            Algorithm::Pss(hash, _) => with_digest!(hash, D => key.pss_sign::<D>(message).ok()),
            Algorithm::Pkcs1(hash) => with_digest!(hash, D => key.pkcs1v15_sign::<D>(message).ok()),
            _ => None,
        }
    }))
}

/// The same signatures, under the scheme numbers for RSA-PSS keys.
fn pss_only(key: Arc<dyn SigningKey>, public: &SubjectPublicKeyInfo<'_>) -> Arc<dyn SigningKey> {
    let is_allowed = |scheme: &SignatureScheme| {
        Algorithm::of_handshake(*scheme, KeyType::RsaPss, true).is_some_and(|it| it.is_allowed_by(public))
    };
    let schemes: Vec<_> = PSS_KEY_SCHEMES.into_iter().filter(is_allowed).collect();
    OtherKey::shared(SignatureAlgorithm::RSA, &schemes, move |scheme, message| {
        let index = PSS_KEY_SCHEMES.iter().position(|known| *known == scheme)?;
        key.choose_scheme(&RSA_SCHEMES[index..=index])?.sign(message).ok()
    })
}

/// P-521, Ed448, and EC keys that are stored without their public half, as `keytool` stores them.
fn curve_key(kind: KeyType, bare: &[u8]) -> Option<Arc<dyn SigningKey>> {
    macro_rules! ecdsa {
        ($curve:ident, $scheme:ident) => {{
            let scalar = Element::sequence(bare)?.get(1)?.content;
            // Some encoders write the scalar as a signed number.
            let scalar = &scalar[scalar.iter().position(|byte| *byte != 0)?..];
            let key = $curve::ecdsa::SigningKey::from($curve::SecretKey::from_slice(scalar).ok()?);
            OtherKey::shared(SignatureAlgorithm::ECDSA, &[SignatureScheme::$scheme], move |_, message| {
                let signature: $curve::ecdsa::Signature = key.try_sign(message).ok()?;
                Some(signature.to_der().as_bytes().to_vec())
            })
        }};
    }
    Some(match kind {
        KeyType::P256 => ecdsa!(p256, ECDSA_NISTP256_SHA256),
        KeyType::P384 => ecdsa!(p384, ECDSA_NISTP384_SHA384),
        KeyType::P521 => ecdsa!(p521, ECDSA_NISTP521_SHA512),
        KeyType::Ed448 => {
            let key = ed448_goldilocks::SigningKey::try_from(Element::first(bare)?.content).ok()?;
            OtherKey::shared(SignatureAlgorithm::ED448, &[SignatureScheme::ED448], move |_, message| {
                Some(key.sign_raw(message).to_bytes().to_vec())
            })
        }
        KeyType::Rsa | KeyType::RsaPss | KeyType::Ed25519 => return None,
    })
}

type Sign = dyn Fn(SignatureScheme, &[u8]) -> Option<Vec<u8>> + Send + Sync;

/// A key that rustls cannot load itself. As a [`Signer`], it uses its first scheme.
struct OtherKey {
    algorithm: SignatureAlgorithm,
    schemes: Vec<SignatureScheme>,
    sign: Arc<Sign>,
}

impl OtherKey {
    fn shared(
        algorithm: SignatureAlgorithm,
        schemes: &[SignatureScheme],
        sign: impl Fn(SignatureScheme, &[u8]) -> Option<Vec<u8>> + Send + Sync + 'static,
    ) -> Arc<dyn SigningKey> {
        Arc::new(Self { algorithm, schemes: schemes.to_vec(), sign: Arc::new(sign) })
    }
}

impl fmt::Debug for OtherKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OtherKey").field("schemes", &self.schemes).finish_non_exhaustive()
    }
}

impl SigningKey for OtherKey {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        let scheme = *self.schemes.iter().find(|scheme| offered.contains(scheme))?;
        Some(Box::new(Self { algorithm: self.algorithm, schemes: vec![scheme], sign: self.sign.clone() }))
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        self.algorithm
    }
}

impl Signer for OtherKey {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        (self.sign)(self.scheme(), message).ok_or_else(|| Error::General("signing failed".into()))
    }

    fn scheme(&self) -> SignatureScheme {
        self.schemes[0]
    }
}
