//! Work that needs secure randomness, a file or much CPU time. Each reply is a [`Secret`].

use klamm_service::Secret;

/// The iterations of a SCRAM credential.
pub const SCRAM_ITERATIONS: u32 = 4096;

/// A call of the operator. Keys and certificates are PEM text.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Call {
    /// The current bearer token for the API server; empty if there is none.
    Token,
    /// A new password of letters and digits.
    Password,
    /// A new private key.
    PrivateKey,
    /// A new certificate.
    Sign(Box<Signing>),
    /// A PKCS #12 store: a keystore with `key`, and a truststore without.
    Pkcs12 {
        /// The trusted certificates, or the chain of the key.
        certificates: String,
        /// The private key.
        key: Option<Secret>,
        /// The password of the store.
        password: Secret,
    },
    /// The salted password of SCRAM-SHA-512, with [`SCRAM_ITERATIONS`].
    SaltPassword {
        /// The password.
        password: Secret,
        /// The salt.
        salt: Secret,
    },
}

/// The content of a certificate.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Signing {
    /// The subject's `CN`.
    pub common_name: String,
    /// The subject's `O`.
    pub organization: Option<&'static str>,
    /// The DNS names and IP addresses of a server.
    pub hosts: Vec<String>,
    /// The subject's private key.
    pub key: Secret,
    /// The certificate and the key of the CA. `None` creates a self-signed CA.
    pub issuer: Option<(String, Secret)>,
    /// The end of the validity period, in milliseconds since 1970.
    pub not_after_ms: i64,
}
