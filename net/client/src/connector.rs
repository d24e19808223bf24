//! How clients connect: the runtime, TLS, and the sources of tokens and Kerberos tickets.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use klamm_client::ClientMachine;
use klamm_common::config::SecurityProtocol;
use klamm_common::rng::Rng;
use klamm_wire::Str;

use crate::bearer::Bearer;
use crate::client::{Client, Guard};
use crate::config::{ClientProperties, SettingsError};
use crate::platform::TokioPlatform;
use crate::tls::{ClientTls, OverTls};

/// The runtime and the transport security of clients. Cheap to clone.
///
/// [`ClientConfig`](crate::ClientConfig) creates one itself. Use it directly to start clients from the typed configurations of
/// [`klamm_client`], as [`Producer::new`](crate::Producer::new) does.
#[derive(Clone, Debug)]
pub struct Connector {
    tokio: TokioPlatform,
    platform: OverTls<TokioPlatform>,
    tokens: Option<Arc<Bearer>>,
}

impl Connector {
    /// Connects as these properties say. Reads the keystore and the truststore.
    ///
    /// # Errors
    /// A security setting is invalid, or a store cannot be opened.
    pub fn new(tokio: TokioPlatform, properties: &ClientProperties) -> Result<Self, SettingsError> {
        Ok(Self::from_parts(tokio, properties.tls()?, properties.tickets()?, properties.bearer()?))
    }

    /// Connects with stores and credential sources that are open already.
    pub fn from_parts(
        tokio: TokioPlatform,
        tls: Option<ClientTls>,
        tickets: Option<crate::tickets::Tickets>,
        tokens: Option<Arc<Bearer>>,
    ) -> Self {
        Self { platform: OverTls::new(tokio.clone(), tls).with_tickets(tickets), tokio, tokens }
    }

    pub(crate) fn tokio(&self) -> &TokioPlatform {
        &self.tokio
    }

    pub(crate) fn spawn_guarded<M>(&self, machine: M, guard: Guard) -> Client<M>
    where
        M: ClientMachine<Command: Send, Outcome: Send> + Send + 'static,
    {
        Client::spawn_guarded(self.platform.clone(), machine, self.tokens.clone(), guard)
    }
}

/// Reads `host:port`, also with the name of a listener in front, as brokers are configured with.
///
/// # Errors
/// It is invalid, or names another protocol than `spoken`.
pub fn parse_address(text: &str, spoken: SecurityProtocol) -> Result<(Str, u16), SettingsError> {
    let wrong = |why: &str| SettingsError::invalid(format!("invalid address `{text}`"), why);
    let address = match text.split_once("://") {
        Some((listener, address)) => {
            let asked = SecurityProtocol::parse(listener);
            if let Some(asked) =
                asked.filter(|asked| *asked != SecurityProtocol::Plaintext && *asked != spoken)
            {
                let why = format!("the address specifies {asked}, but the client is configured for {spoken}");
                return Err(wrong(&why));
            }
            if matches!(listener.to_uppercase().as_str(), "HTTP" | "HTTPS") {
                return Err(wrong("it is an HTTP address, but brokers use the Kafka protocol"));
            }
            address
        }
        None => text,
    };
    let split = address.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse::<u16>().ok()?)));
    match split {
        Some((host, port)) if !host.is_empty() && port > 0 => {
            Ok((host.trim_start_matches('[').trim_end_matches(']').into(), port))
        }
        _ => Err(wrong("expected HOST:PORT")),
    }
}

/// A generator that differs from run to run: it decides about jitter, about partitions of records without key, and about what is
/// never to be used twice.
pub fn entropy() -> Rng {
    // Its keys are the system's, so that nobody can guess what is drawn for a login.
    let random = RandomState::new();
    let nanos = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos();
    Rng::new(random.hash_one((nanos, std::process::id())))
}
