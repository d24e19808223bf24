//! An embedded broker for the tests of Kafka applications: `let broker = TestBroker::start().await;`.
//!
//! It is a complete single-node Klamm cluster in the test's process, on a free loopback port, with its data in a temporary
//! directory. Any Kafka client can connect to [`TestBroker::bootstrap_servers`].

use std::fmt;

use klamm_core::config::{Config, Settings};
use klamm_net::{Limits, Server, ServerConfig, TokioPlatform};
use klamm_net_client::ClientConfig;
use klamm_net_client::connector::entropy;
use tempfile::TempDir;

/// Settings that differ from a broker's defaults, so that a test starts quickly.
const DEFAULTS: [(&str, &str); 5] = [
    ("listeners", "PLAINTEXT://127.0.0.1:0"),
    ("group.initial.rebalance.delay.ms", "0"),
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
    ("share.coordinator.state.topic.num.partitions", "1"),
];

/// A broker that runs on the current tokio runtime until it is dropped. Its data is then deleted.
pub struct TestBroker {
    server: Server,
    _directory: TempDir,
}

impl TestBroker {
    /// Starts a broker, and returns when it serves clients.
    ///
    /// # Panics
    /// If it cannot start.
    pub async fn start() -> Self {
        Self::start_with(&[]).await
    }

    /// As [`start`](Self::start), with broker properties such as `("num.partitions", "4")`. Listeners should use port 0.
    ///
    /// # Panics
    /// If a property is unknown or invalid, or the broker cannot start.
    pub async fn start_with(properties: &[(&str, &str)]) -> Self {
        let settings =
            Settings::from_properties(Config::default(), DEFAULTS.iter().chain(properties).copied());
        let settings = settings.unwrap_or_else(|errors| {
            let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
            panic!("invalid broker properties: {}", errors.join("; "))
        });
        assert!(settings.unknown.is_empty(), "unknown broker properties: {}", settings.unknown.join(", "));
        let directory = or_panic(tempfile::tempdir());
        let config = ServerConfig {
            node: settings.config,
            seed: entropy().bits(),
            listeners: settings.listeners,
            log_dirs: vec![directory.path().to_owned()],
            limits: Limits::default(),
        };
        let mut bound = or_panic(Server::bind(TokioPlatform::current(), config).await);
        or_panic(bound.secure(&settings.tls));
        let mut server = or_panic(bound.launch());
        or_panic(server.ready().await);
        Self { server, _directory: directory }
    }

    /// The address of the first listener, as `HOST:PORT`.
    pub fn bootstrap_servers(&self) -> String {
        self.server.addresses()[0].to_string()
    }

    /// Client settings with that address.
    pub fn config(&self) -> ClientConfig {
        ClientConfig::new(self.bootstrap_servers())
    }

    /// The server, for example to pause and resume it.
    pub fn server(&self) -> &Server {
        &self.server
    }
}

#[track_caller]
fn or_panic<T>(result: Result<T, impl fmt::Display>) -> T {
    result.unwrap_or_else(|error| panic!("cannot start the test broker: {error}"))
}

impl fmt::Debug for TestBroker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("TestBroker").field(&self.bootstrap_servers()).finish()
    }
}
