//! What a token comes to that says who somebody is.

use klamm_wire::{Secret, Str};

/// What a token says that counts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claims {
    /// Who it is.
    pub name: Str,
    /// In milliseconds since the Unix epoch.
    pub expires_ms: i64,
    /// `None` where no signature is wanted.
    pub signed: Option<Signed>,
}

/// How a token is signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Algorithm {
    /// RSA with PKCS 1, and so many bits of SHA-2.
    Rsa(u16),
    /// RSA with PSS.
    RsaPss(u16),
    /// ECDSA with so many bits of SHA-2, on the curve P-256, P-384 or P-521.
    Ecdsa(u16),
    /// Ed25519 or Ed448, depending on the key.
    EdDsa,
    /// HMAC with so many bits of SHA-2.
    Hmac(u16),
}

/// What has to be computed of a token.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Signed {
    /// How.
    pub algorithm: Algorithm,
    /// Which key, if it says so.
    pub key_id: Option<Str>,
    /// What was signed.
    pub message: Secret,
    /// The signature.
    pub signature: Secret,
}
