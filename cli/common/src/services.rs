//! What `klamm serve --with` and a service know of each other.

use std::pin::Pin;
use std::sync::OnceLock;

use klamm_net_client::service_health::ServiceHealth;
use klamm_wire::Str;
use tokio::sync::{oneshot, watch};

/// Why a service does not start, or has failed.
pub type Error = Box<dyn std::error::Error + Send + Sync>;
/// Completes when a service has [started](Started).
pub type Starting = Pin<Box<dyn Future<Output = Result<Started, Error>> + Send>>;

static COMPILED_IN: OnceLock<&'static [Entry]> = OnceLock::new();

/// Fills a cluster that runs all services with sample data.
#[doc(hidden)]
pub static DEMO: OnceLock<fn(Place) -> Starting> = OnceLock::new();

/// Declares the services of this binary, before any command runs. Later calls have no effect.
pub fn register(entries: &'static [Entry]) {
    COMPILED_IN.get_or_init(|| entries);
}

/// The argument of [`register`], if it was called.
#[doc(hidden)]
pub fn registered() -> Option<&'static [Entry]> {
    COMPILED_IN.get().copied()
}

/// A service that `--with` can name.
#[derive(Debug)]
#[non_exhaustive]
pub struct Entry {
    #[doc(hidden)]
    pub name: &'static str,
    #[doc(hidden)]
    pub default_port: u16,
    #[doc(hidden)]
    pub start: fn(Place) -> Starting,
}

impl Entry {
    /// A service that listens on this port of the loopback interface, unless `--with` gives an address.
    pub const fn new(name: &'static str, default_port: u16, start: fn(Place) -> Starting) -> Self {
        Self { name, default_port, start }
    }
}

/// Where a service runs.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Place {
    /// The name of the service.
    pub name: &'static str,
    /// The host to listen on.
    pub host: String,
    /// The port to listen on.
    pub port: u16,
    /// The brokers of this process.
    pub brokers: Vec<(Str, u16)>,
    /// The names and URLs of the services that come before it. The registry is ready; the others may still be starting.
    pub services: Vec<(&'static str, String)>,
    /// `None` beside a broker that uses PLAINTEXT.
    #[doc(hidden)]
    pub security: Option<Security>,
    /// The directories whose files it may use.
    #[doc(hidden)]
    pub directories: Vec<String>,
}

/// The properties of a service beside a broker that authenticates its clients.
#[doc(hidden)]
#[derive(Clone)]
pub struct Security {
    /// Of its Kafka clients.
    pub client: Vec<(String, String)>,
    /// Of its host. With `ssl.*` keys, it listens for HTTPS.
    pub host: Vec<(String, String)>,
}

impl Security {
    /// The `ssl.*` keys of the host.
    pub fn tls(&self) -> impl Iterator<Item = &(String, String)> {
        self.host.iter().filter(|(key, _)| key.starts_with("ssl."))
    }

    /// `http` or `https`.
    pub fn scheme(&self) -> &'static str {
        if self.tls().next().is_some() { "https" } else { "http" }
    }
}

/// Shows nothing, because both lists hold passwords.
impl std::fmt::Debug for Security {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Security").finish_non_exhaustive()
    }
}

impl Place {
    #[doc(hidden)]
    pub fn new(name: &'static str, host: String, port: u16) -> Self {
        Self {
            name,
            host,
            port,
            brokers: Vec::new(),
            services: Vec::new(),
            security: None,
            directories: Vec::new(),
        }
    }
}

/// A service that is ready, or that has failed and restarts by itself.
#[non_exhaustive]
pub struct Started {
    #[doc(hidden)]
    pub url: String,
    /// Dropping it starts the shutdown.
    #[doc(hidden)]
    pub stop: oneshot::Sender<()>,
    /// `None` for a service that does not restart by itself.
    #[doc(hidden)]
    pub health: Option<watch::Receiver<ServiceHealth>>,
    #[doc(hidden)]
    pub ended: Pin<Box<dyn Future<Output = Result<(), Error>> + Send>>,
}

impl Started {
    /// The future of `run` completes when the service has ended. It shuts the service down when its argument completes.
    pub fn new<F>(url: String, run: impl FnOnce(oneshot::Receiver<()>) -> F) -> Self
    where
        F: Future<Output = Result<(), Error>> + Send + 'static,
    {
        let (stop, stopped) = oneshot::channel();
        Self { url, stop, health: None, ended: Box::pin(run(stopped)) }
    }
}
