//! Client settings from a properties file or from `key=value` on the command line: see [`config::ClientProperties`].

use std::path::Path;
use std::sync::Arc;

use klamm_client::ClusterConfig;
use klamm_client::consumer::{ConsumerConfig, ConsumerOptions};
use klamm_client::producer::ProducerConfig;
use klamm_common::config::SecurityProtocol;
use klamm_net_client::bearer::Bearer;
use klamm_net_client::config;
#[doc(hidden)]
pub use klamm_net_client::config::isolation;
use klamm_net_client::tickets::Tickets;
use klamm_net_client::tls::ClientTls;

use crate::exit::Failure;
use crate::logging::say;
use crate::settings::{failure, forward};

/// Settings of a client by key. The last one counts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientProperties(config::ClientProperties);

impl ClientProperties {
    /// Those of a file that an option names; none for an empty name.
    ///
    /// # Errors
    /// As those of [`ClientProperties::read`], in words.
    pub fn of_argument(file: &str) -> Result<Self, String> {
        let file = Some(Path::new(file)).filter(|_| !file.is_empty());
        Self::read(file, &[]).map_err(|failure| failure.to_string())
    }

    /// These, which a program has chosen.
    ///
    /// # Errors
    /// `security.protocol` is invalid.
    pub fn given(pairs: Vec<(String, String)>) -> Result<Self, Failure> {
        config::ClientProperties::given(pairs).map(Self).map_err(failure)
    }

    /// Those of a file, overridden by those of the command line. Keys without effect are named on standard error.
    ///
    /// # Errors
    /// The file cannot be read, or a security setting cannot be applied.
    pub fn read(file: Option<&Path>, more: &[(String, String)]) -> Result<Self, Failure> {
        config::ClientProperties::read_with(file, more, &mut say).map(Self).map_err(failure)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn with_token(self, token: &str) -> Self {
        Self(self.0.with_token(token.into()))
    }

    /// Whether Kafka's clients have this key.
    pub fn knows(key: &str) -> bool {
        config::ClientProperties::knows(key)
    }

    /// The value of a key.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key)
    }
}

forward!(ClientProperties => config::ClientProperties {
    fn bearer() -> Option<Arc<Bearer>>;
    fn tickets() -> Option<Tickets>;
    fn security_protocol() -> SecurityProtocol;
    fn tls() -> Option<ClientTls>;
    fn timeout_ms() -> Option<u32>;
    fn cluster(config: &mut ClusterConfig) -> ();
    fn consumer(config: &mut ConsumerConfig) -> ();
    fn consumer_options() -> ConsumerOptions;
    fn producer(config: &mut ProducerConfig) -> ();
});
