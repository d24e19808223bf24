//! Verification of signatures in certificates and handshakes. `ring` verifies the common ones, RustCrypto the rest.

use ring::signature::{self as fast, UnparsedPublicKey, VerificationAlgorithm};
use rsa::pkcs1::DecodeRsaPublicKey as _;
use rsa::signature::hazmat::PrehashVerifier as _;
use rustls::SignatureScheme;
use sha2::Digest as _;
use x509_parser::signature_algorithm::RsaSsaPssParams;
use x509_parser::x509::{AlgorithmIdentifier, SubjectPublicKeyInfo};

use super::ber::Element;

pub(super) const RSA: &str = "1.2.840.113549.1.1.1";
pub(super) const RSA_PSS: &str = "1.2.840.113549.1.1.10";
pub(super) const EC: &str = "1.2.840.10045.2.1";
pub(super) const ED448: &str = "1.3.101.113";
const ED25519: &str = "1.3.101.112";
const MGF1: &str = "1.2.840.113549.1.1.8";

/// TLS 1.3 schemes for keys that are restricted to RSASSA-PSS. rustls has no names for them.
pub(super) const PSS_KEY_SCHEMES: [SignatureScheme; 3] =
    [SignatureScheme::Unknown(0x0809), SignatureScheme::Unknown(0x080A), SignatureScheme::Unknown(0x080B)];

/// Handshake signatures that are accepted, in order of preference.
pub(super) const SCHEMES: [SignatureScheme; 14] = [
    SignatureScheme::ECDSA_NISTP256_SHA256,
    SignatureScheme::ECDSA_NISTP384_SHA384,
    SignatureScheme::ECDSA_NISTP521_SHA512,
    SignatureScheme::ED25519,
    SignatureScheme::ED448,
    SignatureScheme::RSA_PSS_SHA256,
    SignatureScheme::RSA_PSS_SHA384,
    SignatureScheme::RSA_PSS_SHA512,
    PSS_KEY_SCHEMES[0],
    PSS_KEY_SCHEMES[1],
    PSS_KEY_SCHEMES[2],
    SignatureScheme::RSA_PKCS1_SHA256,
    SignatureScheme::RSA_PKCS1_SHA384,
    SignatureScheme::RSA_PKCS1_SHA512,
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Hash {
    Sha224,
    Sha256,
    Sha384,
    Sha512,
}

/// Evaluates an expression with `$digest` as the type of a hash function.
macro_rules! with_digest {
    ($hash:expr, $digest:ident => $body:expr) => {
        match $hash {
            Hash::Sha224 => with_digest!(@ Sha224, $digest, $body),
            Hash::Sha256 => with_digest!(@ Sha256, $digest, $body),
            Hash::Sha384 => with_digest!(@ Sha384, $digest, $body),
            Hash::Sha512 => with_digest!(@ Sha512, $digest, $body),
        }
    };
    (@ $name:ident, $digest:ident, $body:expr) => {{
        type $digest = sha2::$name;
        $body
    }};
}
pub(super) use with_digest;

impl Hash {
    fn of(self, message: &[u8]) -> Vec<u8> {
        with_digest!(self, D => D::digest(message).to_vec())
    }

    fn length(self) -> usize {
        with_digest!(self, D => D::output_size())
    }
}

/// The type of a public key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KeyType {
    Rsa,
    /// An RSA key that may only be used with PSS.
    RsaPss,
    P256,
    P384,
    P521,
    Ed25519,
    Ed448,
}

impl KeyType {
    /// The type of a supported key. The error describes any other key, as in "a DSA key, which ...".
    pub(super) fn of(key: &SubjectPublicKeyInfo<'_>) -> Result<Self, String> {
        let bytes = &*key.subject_public_key.data;
        match &*key.algorithm.algorithm.to_id_string() {
            algorithm @ (RSA | RSA_PSS) => match modulus_bits(bytes) {
                Some(2048..=8192) if algorithm == RSA => Ok(Self::Rsa),
                Some(2048..=8192) => Ok(Self::RsaPss),
                Some(bits) => Err(format!("an RSA key of {bits} bits, but 2048 to 8192 bits are required")),
                None => Err("a malformed RSA key".into()),
            },
            EC => {
                let curve = key.algorithm.parameters.as_ref().and_then(|curve| curve.as_oid().ok());
                let curve = Self::of_curve(curve.map(|curve| curve.to_id_string()).as_deref())?;
                let is_uncompressed = bytes.first() == Some(&4);
                is_uncompressed
                    .then_some(curve)
                    .ok_or_else(|| "an EC key in compressed form, which is not supported".into())
            }
            ED25519 => Ok(Self::Ed25519),
            ED448 => Ok(Self::Ed448),
            "1.2.840.10040.4.1" => Err("a DSA key, which is not supported (use RSA, EC or EdDSA)".into()),
            other => Err(format!("a key of the unsupported algorithm {other} (use RSA, EC or EdDSA)")),
        }
    }

    /// The type of an EC key on the curve with this object identifier.
    pub(super) fn of_curve(curve: Option<&str>) -> Result<Self, String> {
        let name = match curve {
            Some("1.2.840.10045.3.1.7") => return Ok(Self::P256),
            Some("1.3.132.0.34") => return Ok(Self::P384),
            Some("1.3.132.0.35") => return Ok(Self::P521),
            Some("1.2.840.10045.3.1.1") => "P-192",
            Some("1.3.132.0.33") => "P-224",
            Some("1.3.132.0.10") => "secp256k1",
            Some("1.3.36.3.3.2.8.1.1.7") => "brainpoolP256r1",
            Some("1.3.36.3.3.2.8.1.1.11") => "brainpoolP384r1",
            Some("1.3.36.3.3.2.8.1.1.13") => "brainpoolP512r1",
            Some(other) => other,
            None => "given by explicit parameters",
        };
        Err(format!("an EC key on the unsupported curve {name} (use P-256, P-384 or P-521)"))
    }
}

fn modulus_bits(key: &[u8]) -> Option<usize> {
    let modulus = Element::sequence(key)?.first()?.content;
    let start = modulus.iter().position(|byte| *byte != 0)?;
    Some((modulus.len() - start) * 8 - modulus[start].leading_zeros() as usize)
}

/// How a signature was made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Algorithm {
    Pkcs1(Hash),
    /// With the length of the salt.
    Pss(Hash, usize),
    Ecdsa(Hash),
    Ed25519,
    Ed448,
}

impl Algorithm {
    /// The algorithm of a certificate's signature. The error names an unsupported one.
    pub(super) fn of_certificate(algorithm: &AlgorithmIdentifier<'_>) -> Result<Self, String> {
        let name = match &*algorithm.algorithm.to_id_string() {
            "1.2.840.113549.1.1.11" => return Ok(Self::Pkcs1(Hash::Sha256)),
            "1.2.840.113549.1.1.12" => return Ok(Self::Pkcs1(Hash::Sha384)),
            "1.2.840.113549.1.1.13" => return Ok(Self::Pkcs1(Hash::Sha512)),
            "1.2.840.10045.4.3.2" => return Ok(Self::Ecdsa(Hash::Sha256)),
            "1.2.840.10045.4.3.3" => return Ok(Self::Ecdsa(Hash::Sha384)),
            "1.2.840.10045.4.3.4" => return Ok(Self::Ecdsa(Hash::Sha512)),
            ED25519 => return Ok(Self::Ed25519),
            ED448 => return Ok(Self::Ed448),
            RSA_PSS => return Self::pss(algorithm),
            "1.2.840.113549.1.1.2" => "MD2",
            "1.2.840.113549.1.1.4" => "MD5",
            "1.2.840.113549.1.1.5" | "1.3.14.3.2.29" | "1.2.840.10045.4.1" => "SHA-1",
            // Java rejects it with TLS 1.3.
            "1.2.840.113549.1.1.14" | "1.2.840.10045.4.3.1" => "SHA-224",
            "1.2.840.113549.1.1.15" => "SHA-512/224",
            "1.2.840.113549.1.1.16" => "SHA-512/256",
            "1.2.840.10040.4.3" => "DSA",
            other => match other.strip_prefix("2.16.840.1.101.3.4.3.").and_then(|arc| arc.parse().ok()) {
                Some(1_u8..=8) => "DSA",
                Some(9..=16) => "SHA-3",
                _ => return Err(format!("the algorithm {other}")),
            },
        };
        Err(name.into())
    }

    fn pss(algorithm: &AlgorithmIdentifier<'_>) -> Result<Self, String> {
        let parameters = algorithm.parameters.as_ref().and_then(|it| RsaSsaPssParams::try_from(it).ok());
        let parameters =
            parameters.filter(|it| it.trailer_field() == 1).ok_or("malformed RSA-PSS parameters")?;
        let hash = match &*parameters.hash_algorithm_oid().to_id_string() {
            "2.16.840.1.101.3.4.2.4" => Hash::Sha224,
            "2.16.840.1.101.3.4.2.1" => Hash::Sha256,
            "2.16.840.1.101.3.4.2.2" => Hash::Sha384,
            "2.16.840.1.101.3.4.2.3" => Hash::Sha512,
            "1.3.14.3.2.26" => return Err("RSA-PSS and SHA-1".into()),
            other => return Err(format!("RSA-PSS and the hash {other}")),
        };
        let mask = parameters.mask_gen_algorithm().ok();
        if !mask
            .is_some_and(|it| it.mgf.to_id_string() == MGF1 && it.hash == *parameters.hash_algorithm_oid())
        {
            return Err("RSA-PSS and different hashes for message and mask".into());
        }
        // No signature has room for more, and the salt length is the peer's choice.
        Ok(Self::Pss(hash, parameters.salt_length().min(1024) as usize))
    }

    /// The algorithm of a handshake signature, if a key of this type may use the scheme. TLS 1.3 ties each curve to one hash,
    /// and has no PKCS #1 signatures (RFC 8446, 4.2.3).
    pub(super) fn of_handshake(scheme: SignatureScheme, key: KeyType, is_tls13: bool) -> Option<Self> {
        let pss = |hash: Hash, wanted| (key == wanted).then(|| Self::Pss(hash, hash.length()));
        let ecdsa = |hash, curve| (key == curve || !is_tls13).then_some(Self::Ecdsa(hash));
        let pkcs1 = |hash| (!is_tls13).then_some(Self::Pkcs1(hash));
        match u16::from(scheme) {
            0x0401 => pkcs1(Hash::Sha256),
            0x0501 => pkcs1(Hash::Sha384),
            0x0601 => pkcs1(Hash::Sha512),
            0x0403 => ecdsa(Hash::Sha256, KeyType::P256),
            0x0503 => ecdsa(Hash::Sha384, KeyType::P384),
            0x0603 => ecdsa(Hash::Sha512, KeyType::P521),
            0x0804 => pss(Hash::Sha256, KeyType::Rsa),
            0x0805 => pss(Hash::Sha384, KeyType::Rsa),
            0x0806 => pss(Hash::Sha512, KeyType::Rsa),
            0x0807 => Some(Self::Ed25519),
            0x0808 => Some(Self::Ed448),
            0x0809 => pss(Hash::Sha256, KeyType::RsaPss),
            0x080A => pss(Hash::Sha384, KeyType::RsaPss),
            0x080B => pss(Hash::Sha512, KeyType::RsaPss),
            _ => None,
        }
    }

    /// Whether the parameters of an RSA-PSS key, if it has any, allow this algorithm (RFC 4055, 3.3).
    pub(super) fn is_allowed_by(self, key: &SubjectPublicKeyInfo<'_>) -> bool {
        let is_restricted = key.algorithm.algorithm.to_id_string() == RSA_PSS
            && key.algorithm.parameters.as_ref().is_some_and(|it| it.as_null().is_err());
        !is_restricted
            || matches!((Self::pss(&key.algorithm), self),
                (Ok(Self::Pss(allowed, least)), Self::Pss(hash, salt)) if allowed == hash && salt >= least)
    }

    /// Whether `signature` was made over `message` with the private half of `key`. False for unsupported keys.
    pub(super) fn verifies(self, key: &SubjectPublicKeyInfo<'_>, message: &[u8], signature: &[u8]) -> bool {
        let Ok(kind) = KeyType::of(key) else { return false };
        let bytes = &*key.subject_public_key.data;
        self.is_allowed_by(key)
            && match self.in_ring(kind) {
                Some(algorithm) => {
                    UnparsedPublicKey::new(algorithm, bytes).verify(message, signature).is_ok()
                }
                None => self.verify_without_ring(kind, bytes, message, signature).is_some(),
            }
    }

    fn in_ring(self, key: KeyType) -> Option<&'static dyn VerificationAlgorithm> {
        use KeyType::{P256, P384, Rsa, RsaPss};
        Some(match (self, key) {
            (Self::Pkcs1(Hash::Sha256), Rsa) => &fast::RSA_PKCS1_2048_8192_SHA256,
            (Self::Pkcs1(Hash::Sha384), Rsa) => &fast::RSA_PKCS1_2048_8192_SHA384,
            (Self::Pkcs1(Hash::Sha512), Rsa) => &fast::RSA_PKCS1_2048_8192_SHA512,
            (Self::Pss(Hash::Sha256, 32), Rsa | RsaPss) => &fast::RSA_PSS_2048_8192_SHA256,
            (Self::Pss(Hash::Sha384, 48), Rsa | RsaPss) => &fast::RSA_PSS_2048_8192_SHA384,
            (Self::Pss(Hash::Sha512, 64), Rsa | RsaPss) => &fast::RSA_PSS_2048_8192_SHA512,
            (Self::Ecdsa(Hash::Sha256), P256) => &fast::ECDSA_P256_SHA256_ASN1,
            (Self::Ecdsa(Hash::Sha384), P256) => &fast::ECDSA_P256_SHA384_ASN1,
            (Self::Ecdsa(Hash::Sha256), P384) => &fast::ECDSA_P384_SHA256_ASN1,
            (Self::Ecdsa(Hash::Sha384), P384) => &fast::ECDSA_P384_SHA384_ASN1,
            (Self::Ed25519, KeyType::Ed25519) => &fast::ED25519,
            _ => return None,
        })
    }

    fn verify_without_ring(self, kind: KeyType, key: &[u8], message: &[u8], signature: &[u8]) -> Option<()> {
        macro_rules! ecdsa {
            ($curve:ident, $hash:expr) => {{
                let signature = $curve::ecdsa::Signature::from_der(signature).ok()?;
                let key = $curve::ecdsa::VerifyingKey::from_sec1_bytes(key).ok()?;
                key.verify_prehash(&$hash.of(message), &signature).ok()
            }};
        }
        match (self, kind) {
            (Self::Ecdsa(hash), KeyType::P256) => ecdsa!(p256, hash),
            (Self::Ecdsa(hash), KeyType::P384) => ecdsa!(p384, hash),
            (Self::Ecdsa(hash), KeyType::P521) => ecdsa!(p521, hash),
            (Self::Pss(hash, salt), KeyType::Rsa | KeyType::RsaPss) => {
                let (key, digest) = (rsa::PublicKey::from_pkcs1_der(key).ok()?, hash.of(message));
                with_digest!(hash, D => key.verify(rsa::Pss::<D>::new_with_salt(salt), &digest, signature).ok())
            }
            (Self::Ed448, KeyType::Ed448) => {
                let key = ed448_goldilocks::VerifyingKey::from_bytes(key.try_into().ok()?).ok()?;
                key.verify_raw(&ed448_goldilocks::Signature::from_slice(signature).ok()?, message).ok()
            }
            _ => None,
        }
    }
}
