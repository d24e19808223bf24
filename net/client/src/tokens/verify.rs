//! The cryptography of tokens: which keys are valid, and whether a signature is right.
//!
//! Source: RFC 7518, 8037. jose4j: `PublicJsonWebKey`, `KeyValidationSupport`, `EcdsaUsingShaAlgorithm`.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use klamm_common::security::jwks::{self, Jwk, KeyMaterial};
use klamm_common::security::tokens::{Algorithm, Signed};
use p521::ecdsa::signature::Verifier as _;
use ring::signature::{self, RsaPublicKeyComponents, UnparsedPublicKey};
use ring::{digest, hmac};
use x509_parser::prelude::{FromDer as _, X509Certificate};
use x509_parser::public_key::RSAPublicKey;

/// A key with the thumbprints of its certificate; `None` for a key that Java would not load.
pub(super) fn completed(mut key: Jwk) -> Option<Jwk> {
    if let KeyMaterial::Rsa { modulus, exponent } = &key.material {
        // Source: the JDK's `RSAKeyFactory.checkRSAProviderKeyLengths` and `RSAPublicKeyImpl.checkExponentRange`.
        let is_in_range =
            !matches!(exponent[..], [] | [1 | 2]) && (exponent.len(), exponent) < (modulus.len(), modulus);
        if !(64..=2048).contains(&modulus.len()) || !is_in_range || modulus.len() > 384 && exponent.len() > 8
        {
            return None;
        }
    }
    let chain =
        key.certificates.iter().map(|der| X509Certificate::from_der(der).ok().map(|(_, parsed)| parsed));
    let chain: Vec<X509Certificate<'_>> = chain.collect::<Option<_>>()?;
    let Some(leaf) = chain.first() else { return Some(key) };
    let certified = &*leaf.public_key().subject_public_key.data;
    let is_same = match &key.material {
        KeyMaterial::Rsa { modulus, exponent } => RSAPublicKey::from_der(certified).is_ok_and(|(_, rsa)| {
            without_zeros(rsa.modulus) == modulus && without_zeros(rsa.exponent) == exponent
        }),
        KeyMaterial::Ec { point: public, .. } | KeyMaterial::Okp { public, .. } => certified == public,
        _ => false,
    };
    for (thumbprint, hash) in
        key.thumbprints.iter_mut().zip([&digest::SHA1_FOR_LEGACY_USE_ONLY, &digest::SHA256])
    {
        thumbprint.get_or_insert_with(|| URL_SAFE_NO_PAD.encode(digest::digest(hash, &key.certificates[0])));
    }
    is_same.then_some(key)
}

/// Verifies a token with the key that its header selects.
pub(super) fn verify(keys: &[Jwk], signed: &Signed) -> Result<(), &'static str> {
    let key =
        jwks::select(keys, signed).ok_or("no signature key in the JWKS matches the token's kid and alg")?;
    if !key.material.has_curve_for(signed.algorithm) {
        return Err("the curve of the token's key does not match the token's alg");
    }
    let (message, proof) = (&signed.message[..], &signed.signature[..]);
    let is_valid = match (&key.material, signed.algorithm) {
        (KeyMaterial::Rsa { modulus, exponent }, algorithm) => {
            rsa(modulus, exponent, algorithm, message, proof)?
        }
        (KeyMaterial::Ec { point, .. }, Algorithm::Ecdsa(bits)) => {
            ecdsa(point, bits, message, proof).is_some()
        }
        (KeyMaterial::Okp { curve: "Ed25519", public }, _) => {
            UnparsedPublicKey::new(&signature::ED25519, public).verify(message, proof).is_ok()
        }
        (KeyMaterial::Okp { public, .. }, _) => ed448(public, message, proof).is_some(),
        (KeyMaterial::Shared(secret), Algorithm::Hmac(bits)) => {
            if secret.len() * 8 < usize::from(bits) {
                return Err("the token's HMAC key is shorter than its hash");
            }
            let hash = match bits {
                256 => hmac::HMAC_SHA256,
                384 => hmac::HMAC_SHA384,
                _ => hmac::HMAC_SHA512,
            };
            hmac::verify(&hmac::Key::new(hash, secret), message, proof).is_ok()
        }
        _ => false,
    };
    if is_valid { Ok(()) } else { Err("the token's signature is invalid") }
}

fn rsa(n: &[u8], e: &[u8], algorithm: Algorithm, message: &[u8], proof: &[u8]) -> Result<bool, &'static str> {
    let bits =
        |number: &[u8]| number.first().map_or(0, |first| number.len() * 8 - first.leading_zeros() as usize);
    if bits(n) < 2048 {
        return Err("the token's RSA key has fewer than 2048 bits");
    }
    if bits(n) > 8192 || bits(e) > 33 {
        return Err(
            "the token's RSA key has more than 8192 bits or an exponent of more than 33 bits, which is not supported",
        );
    }
    let parameters = match algorithm {
        Algorithm::Rsa(256) => &signature::RSA_PKCS1_2048_8192_SHA256,
        Algorithm::Rsa(384) => &signature::RSA_PKCS1_2048_8192_SHA384,
        Algorithm::Rsa(_) => &signature::RSA_PKCS1_2048_8192_SHA512,
        Algorithm::RsaPss(256) => &signature::RSA_PSS_2048_8192_SHA256,
        Algorithm::RsaPss(384) => &signature::RSA_PSS_2048_8192_SHA384,
        _ => &signature::RSA_PSS_2048_8192_SHA512,
    };
    Ok(RsaPublicKeyComponents { n, e }.verify(parameters, message, proof).is_ok())
}

fn ecdsa(point: &[u8], bits: u16, message: &[u8], proof: &[u8]) -> Option<()> {
    // Some signers drop the leading zeros that both halves have, which happens to a quarter of all P-521 signatures.
    let (r, s) = proof.split_at(proof.len() / 2);
    let padding = vec![0; (point.len() / 2).checked_sub(s.len())?];
    let proof = [&padding, r, &padding, s].concat();
    let algorithm = match bits {
        256 => &signature::ECDSA_P256_SHA256_FIXED,
        384 => &signature::ECDSA_P384_SHA384_FIXED,
        _ => {
            let key = p521::ecdsa::VerifyingKey::from_sec1_bytes(point).ok()?;
            return key.verify(message, &p521::ecdsa::Signature::from_slice(&proof).ok()?).ok();
        }
    };
    UnparsedPublicKey::new(algorithm, point).verify(message, &proof).ok()
}

fn ed448(public: &[u8], message: &[u8], proof: &[u8]) -> Option<()> {
    let key = ed448_goldilocks::VerifyingKey::from_bytes(public.try_into().ok()?).ok()?;
    key.verify_raw(&ed448_goldilocks::Signature::from_slice(proof).ok()?, message).ok()
}

fn without_zeros(number: &[u8]) -> &[u8] {
    &number[number.iter().take_while(|byte| **byte == 0).count()..]
}
