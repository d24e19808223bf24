//! What connectors to external servers have in common: TLS settings, and validation against the server.

use std::collections::BTreeMap;
use std::fmt::Debug;

use dyn_clone::DynClone;
use klamm_common::config::SecretText;
use klamm_service::CallError;

use crate::call::{Call, Reply};
#[allow(deprecated, reason = "the released path")]
pub use crate::compat::Backoff;
use crate::config::{Config, ConfigError};
use crate::connector::Access;

/// Whether a connection is encrypted, and how its server is verified.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum TlsMode {
    /// No TLS.
    #[default]
    Disabled,
    /// TLS if the server offers it, without verification.
    Preferred,
    /// TLS without verification.
    Required,
    /// TLS, with a certificate from a trusted authority.
    VerifyCa,
    /// TLS, with a certificate from a trusted authority that names the host.
    VerifyFull,
}

/// The TLS settings of a connection. Without a truststore or `ca_file`, the system's authorities are trusted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Tls {
    /// The mode.
    pub mode: TlsMode,
    /// Kafka's `ssl.*` keys, such as `ssl.truststore.location` and `ssl.key.password`.
    pub properties: BTreeMap<String, SecretText>,
    /// A PEM or DER file of trusted authorities.
    pub ca_file: Option<String>,
    /// A PEM or DER file with the client's certificate.
    pub certificate_file: Option<String>,
    /// A PEM or DER file with the client's private key.
    pub key_file: Option<String>,
    /// The directories that all files must be in.
    pub directories: Vec<String>,
}

impl Tls {
    /// Settings without stores.
    pub fn new(mode: TlsMode, access: &Access) -> Self {
        Self { mode, directories: access.directories.clone(), ..Self::default() }
    }

    /// Adds the keys of `config` that consist of `prefix` and one of Kafka's `ssl.*` keys.
    #[must_use]
    pub fn with_prefixed(mut self, config: &Config, prefix: &str) -> Self {
        for (key, value) in config.iter().filter(|(_, value)| !value.is_empty()) {
            if let Some(key) = key.strip_prefix(prefix).filter(|key| key.starts_with("ssl.")) {
                self.properties.insert(key.to_owned(), SecretText::new(value.as_str()));
            }
        }
        self
    }
}

/// Validates a configuration against its server, one call at a time. It changes nothing on the server.
pub trait Probe: DynClone + Debug + Send {
    /// `reply` is `None` at first, and then the result of the last call.
    fn step(&mut self, reply: Option<Result<Reply, CallError>>) -> ProbeStep;
}

dyn_clone::clone_trait_object!(Probe);

/// What a [`Probe`] does next.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum ProbeStep {
    /// Makes a call.
    Call(Call),
    /// Ends with the problems that it has found.
    Done(Vec<ConfigError>),
}
