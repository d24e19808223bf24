//! JWKS documents, and the choice of the key that verifies a token.
//!
//! Source: RFC 7517, 7518, 8037. jose4j: `JsonWebKeySet`, `VerificationJwkSelector`.

use alloc::string::String;
use alloc::vec::Vec;

use super::tokens::{Algorithm, Signed};
use klamm_wire::{Secret, Str};

use super::jose::{self, Malformed, Object, Value};

/// One key of a JWKS document.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Jwk {
    /// `kid`.
    pub id: Option<String>,
    /// The key itself.
    pub material: KeyMaterial,
    /// `alg`. It only decides between several keys that match a token.
    pub algorithm: Option<String>,
    /// Whether `use` and `key_ops` allow verifying signatures.
    pub verifies: bool,
    /// `x5c` as DER, the key's own certificate first.
    pub certificates: Vec<Vec<u8>>,
    /// `x5t` and `x5t#S256`.
    pub thumbprints: [Option<String>; 2],
}

/// The parameters of a key. Numbers are big-endian, without leading zeros.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum KeyMaterial {
    /// `kty=RSA`.
    Rsa {
        /// `n`.
        modulus: Vec<u8>,
        /// `e`.
        exponent: Vec<u8>,
    },
    /// `kty=EC`.
    Ec {
        /// `P-256`, `P-384`, `P-521` or `secp256k1`.
        curve: &'static str,
        /// The uncompressed point, as in SEC 1.
        point: Vec<u8>,
    },
    /// `kty=OKP`.
    Okp {
        /// `Ed25519`, `Ed448`, `X25519` or `X448`.
        curve: &'static str,
        /// `x`.
        public: Vec<u8>,
    },
    /// `kty=oct`: a shared secret for HMAC.
    Shared(Secret),
}

/// Reads a JWKS document. Malformed keys and keys of unknown types are skipped, as in Kafka.
///
/// # Errors
/// Why the document is not a key set.
pub fn parse(document: &[u8]) -> Result<Vec<Jwk>, &'static str> {
    if document.starts_with(b"\xef\xbb\xbf") || document.starts_with(b"\xff\xfe") {
        return Err("it starts with a byte order mark: save it as UTF-8 without one");
    }
    let set = Object::parse(document).map_err(|malformed| match malformed {
        Malformed::Syntax => "it is not a valid JSON object",
        Malformed::Duplicate => "an object in it has two members of the same name",
        Malformed::Depth => "it is nested more than 1000 levels deep",
    })?;
    let Some(entries) = set.get("keys").and_then(Value::array) else {
        return Err(match set.get("jwks_uri") {
            Some(_) => "it is an OpenID discovery document: use the URL in its jwks_uri",
            None => "it has no array named \"keys\"",
        });
    };
    let mut keys = Vec::new();
    for entry in entries.into_iter().filter(|entry| !entry.is_null()) {
        keys.extend(read_key(&entry.object().ok_or("an element of \"keys\" is not an object")?));
    }
    Ok(keys)
}

fn read_key(key: &Object<'_>) -> Option<Jwk> {
    let material = read_material(key)?;
    let may_verify = match key.get("key_ops") {
        Some(list) => list.array()?.into_iter().any(|name| name.string().as_deref() == Some("verify")),
        None => true,
    };
    let mut jwk = Jwk {
        id: key.string("kid").ok()?,
        algorithm: key.string("alg").ok()?,
        verifies: key.string("use").ok()?.is_none_or(|purpose| purpose == "sig") && may_verify,
        certificates: Vec::new(),
        thumbprints: [None, None],
        material,
    };
    if matches!(jwk.material, KeyMaterial::Shared(_)) {
        return Some(jwk);
    }
    if let Some(chain) = key.member("x5c") {
        let decode = |certificate: Value<'_>| Some(jose::decode(&certificate.string()?));
        jwk.certificates = chain.array()?.into_iter().map(decode).collect::<Option<_>>()?;
    }
    jwk.thumbprints = [key.string("x5t").ok()?, key.string("x5t#S256").ok()?];
    key.string("x5u").ok()?;
    // jose4j also decodes the private parameters of a key that has them, and skips the key if they are incomplete.
    let private: &[&str] = match (key.member("d"), key.member("p"), &jwk.material) {
        (None, ..) => &[],
        (Some(_), Some(_), KeyMaterial::Rsa { .. }) => &["d", "p", "q", "dp", "dq", "qi"],
        (Some(_), ..) => &["d"],
    };
    if let (KeyMaterial::Okp { public, .. }, Some(private)) = (&jwk.material, key.string("d").ok()?)
        && jose::decode(&private).len() != public.len()
    {
        return None;
    }
    private.iter().all(|name| key.get(name).is_some_and(Value::is_string)).then_some(jwk)
}

fn read_material(key: &Object<'_>) -> Option<KeyMaterial> {
    let bytes = |name| Some(jose::decode(&key.get(name)?.string()?));
    let number = |name| Some(bytes(name)?.into_iter().skip_while(|byte| *byte == 0).collect::<Vec<u8>>());
    let curve = |known: [(&'static str, usize); 4]| {
        let name = key.get("crv")?.string()?;
        known.into_iter().find(|(known, _)| *known == name)
    };
    match &*key.get("kty")?.string()? {
        "RSA" => Some(KeyMaterial::Rsa { modulus: number("n")?, exponent: number("e")? }),
        "EC" => {
            let (curve, size) = curve([("P-256", 32), ("P-384", 48), ("P-521", 66), ("secp256k1", 32)])?;
            let mut point = Vec::from([4]);
            for coordinate in [number("x")?, number("y")?] {
                point.resize(point.len() + size.checked_sub(coordinate.len())?, 0);
                point.extend(coordinate);
            }
            Some(KeyMaterial::Ec { curve, point })
        }
        "OKP" => {
            let (curve, _) = curve([("Ed25519", 32), ("Ed448", 57), ("X25519", 32), ("X448", 56)])?;
            Some(KeyMaterial::Okp { curve, public: bytes("x").filter(|public| !public.is_empty())? })
        }
        "oct" => Some(KeyMaterial::Shared(bytes("k").filter(|secret| !secret.is_empty())?[..].into())),
        _ => None,
    }
}

impl KeyMaterial {
    fn has_type_for(&self, algorithm: Algorithm) -> bool {
        matches!(
            (self, algorithm),
            (Self::Rsa { .. }, Algorithm::Rsa(_) | Algorithm::RsaPss(_))
                | (Self::Ec { .. }, Algorithm::Ecdsa(_))
                | (Self::Okp { .. }, Algorithm::EdDsa)
                | (Self::Shared(_), Algorithm::Hmac(_))
        )
    }

    /// Whether the key's curve, if it has one, is that of the algorithm.
    #[must_use]
    pub fn has_curve_for(&self, algorithm: Algorithm) -> bool {
        match self {
            Self::Ec { curve, .. } => matches!(
                (*curve, algorithm),
                ("P-256", Algorithm::Ecdsa(256))
                    | ("P-384", Algorithm::Ecdsa(384))
                    | ("P-521", Algorithm::Ecdsa(512))
            ),
            Self::Okp { curve, .. } => curve.starts_with("Ed"),
            Self::Rsa { .. } | Self::Shared(_) => true,
        }
    }
}

/// The one key that may verify a token. Other keys are not tried, even if the token has no `kid`.
#[must_use]
pub fn select<'a>(keys: &'a [Jwk], signed: &Signed) -> Option<&'a Jwk> {
    let header = jose::decode(signed.message.text()?.split('.').next()?);
    let header = Object::parse(&header).ok()?;
    let [name, thumbprints @ ..] = ["alg", "x5t", "x5t#S256"].map(|name| header.get(name)?.string());
    let agree = |(ours, theirs): (&Option<String>, &Option<String>)| {
        ours.is_none() || theirs.is_none() || ours == theirs
    };
    let is_candidate = |key: &&Jwk| {
        signed.key_id.as_deref().is_none_or(|id| key.id.as_deref() == Some(id))
            && key.verifies
            && key.material.has_type_for(signed.algorithm)
            && key.thumbprints.iter().zip(&thumbprints).all(agree)
    };
    let mut candidates: Vec<&Jwk> = keys.iter().filter(is_candidate).collect();
    if candidates.len() > 1 {
        candidates.retain(|key| agree((&key.algorithm, &name)));
    }
    if candidates.len() > 1 {
        candidates.retain(|key| key.material.has_curve_for(signed.algorithm));
    }
    candidates.first().copied()
}

/// An RSA or elliptic-curve key for signatures. [`Jwk`] describes all keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublicKey {
    /// `kid`.
    pub id: Option<Str>,
    /// Its parameters.
    pub numbers: KeyNumbers,
}

/// The parameters of a [`PublicKey`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeyNumbers {
    /// Modulus and exponent.
    Rsa(Vec<u8>, Vec<u8>),
    /// The uncompressed point on a NIST curve of so many bits.
    Curve(u16, Vec<u8>),
}

/// The RSA and NIST-curve signature keys of a JWKS document. [`parse`] returns all keys.
///
/// # Errors
/// Why the document is not a key set.
pub fn read_keys(text: &str) -> Result<Vec<PublicKey>, &'static str> {
    let public = |key: Jwk| {
        let numbers = match key.material {
            KeyMaterial::Rsa { modulus, exponent } => KeyNumbers::Rsa(modulus, exponent),
            KeyMaterial::Ec { curve, point } => {
                KeyNumbers::Curve(curve.strip_prefix("P-")?.parse().ok()?, point)
            }
            KeyMaterial::Okp { .. } | KeyMaterial::Shared(_) => return None,
        };
        key.verifies.then(|| PublicKey { id: key.id.map(Str::from), numbers })
    };
    Ok(parse(text.as_bytes())?.into_iter().filter_map(public).collect())
}
