//! [`ClientConfig`]: from Kafka's properties to a running client.

use std::fmt;
use std::path::PathBuf;

use klamm_client::ClusterConfig;
use klamm_client::consumer::{ConsumerConfig, GroupProtocol, OffsetReset};
use klamm_client::producer::{Acks, ProducerConfig};
use klamm_client::share::ShareConfig;
use klamm_common::security::sasl::Mechanism;
use klamm_wire::batch::Codec;

use crate::config::{ClientProperties, SettingsError, secrets};
use crate::connector::parse_address;
use crate::error::{Error, ErrorKind, Result};
use crate::{Admin, Connector, Consumer, Producer, ShareConsumer, TokioPlatform};

/// The longest string that a request can carry. Source: Kafka's protocol guide, `STRING`.
pub(crate) const NAME_BYTES_MAX: usize = 32_767;
/// Properties whose values are sent as such strings.
const NAMES: [&str; 6] = [
    "client.id",
    "client.rack",
    "group.id",
    "group.instance.id",
    "group.remote.assignor",
    "transactional.id",
];

/// The settings of clients, under the names and with the defaults of Kafka's Java clients. One value can create many clients.
///
/// ```no_run
/// # use klamm_net_client::{ClientConfig, Result};
/// # async fn example() -> Result<()> {
/// let config = ClientConfig::from_file("client.properties").client_id("billing").set("linger.ms", 20);
/// let producer = config.producer().await?;
/// let consumer = config.group_id("invoices").consumer().await?;
/// # Ok(()) }
/// ```
///
/// Settings are validated when a client is created. An unknown key is an error in [`set`](Self::set), and a logged warning in a
/// file, which other components may share. A client connects when it is first used, on the tokio runtime that created it.
#[derive(Clone, Default)]
#[must_use]
pub struct ClientConfig {
    file: Option<PathBuf>,
    pairs: Vec<(String, String)>,
}

impl ClientConfig {
    /// For the cluster at these addresses: `HOST:PORT`, separated by commas.
    pub fn new(bootstrap_servers: impl fmt::Display) -> Self {
        Self::default().set("bootstrap.servers", bootstrap_servers)
    }

    /// From a properties file, with its configuration providers. Other settings override it.
    pub fn from_file(file: impl Into<PathBuf>) -> Self {
        Self { file: Some(file.into()), pairs: Vec::new() }
    }

    /// Sets any property. The last value of a key applies.
    pub fn set(mut self, key: impl Into<String>, value: impl fmt::Display) -> Self {
        self.pairs.push((key.into(), value.to_string()));
        self
    }

    /// `client.id`.
    pub fn client_id(self, id: impl fmt::Display) -> Self {
        self.set("client.id", id)
    }

    /// `group.id`, of a consumer group or a share group.
    pub fn group_id(self, id: impl fmt::Display) -> Self {
        self.set("group.id", id)
    }

    /// `group.protocol`.
    pub fn group_protocol(self, protocol: GroupProtocol) -> Self {
        self.set("group.protocol", if protocol == GroupProtocol::Classic { "classic" } else { "consumer" })
    }

    /// `transactional.id`.
    pub fn transactional_id(self, id: impl fmt::Display) -> Self {
        self.set("transactional.id", id)
    }

    /// `acks`.
    pub fn acks(self, acks: Acks) -> Self {
        self.set("acks", acks.to_wire())
    }

    /// `compression.type`.
    pub fn compression(self, codec: Codec) -> Self {
        self.set("compression.type", codec.name())
    }

    /// `auto.offset.reset`.
    pub fn auto_offset_reset(self, reset: OffsetReset) -> Self {
        let name = match reset {
            OffsetReset::Earliest => "earliest",
            OffsetReset::Latest => "latest",
            OffsetReset::None => "none",
        };
        self.set("auto.offset.reset", name)
    }

    /// The mechanism and credentials of PLAIN or SCRAM. `security.protocol` must be set to `SASL_SSL` or `SASL_PLAINTEXT`.
    pub fn sasl(self, mechanism: Mechanism, username: &str, password: &str) -> Self {
        self.set("sasl.mechanism", mechanism).set("sasl.username", username).set("sasl.password", password)
    }

    /// Creates a producer. With a `transactional.id`, it also fences earlier producers of that id.
    ///
    /// # Errors
    /// A setting is invalid, or [`Producer::init_transactions`] fails.
    pub async fn producer(&self) -> Result<Producer> {
        let (connector, cluster, properties) = self.resolve().await?;
        let mut config = ProducerConfig { cluster, ..ProducerConfig::default() };
        properties.producer(&mut config)?;
        let is_transactional = config.transactional_id.is_some();
        let producer = Producer::new(&connector, config)?;
        if is_transactional {
            producer.init_transactions().await?;
        }
        Ok(producer)
    }

    /// Creates a consumer.
    ///
    /// # Errors
    /// A setting is invalid.
    pub async fn consumer(&self) -> Result<Consumer> {
        let (connector, cluster, properties) = self.resolve().await?;
        let mut config = ConsumerConfig { cluster, ..ConsumerConfig::default() };
        properties.consumer(&mut config)?;
        Ok(Consumer::new(&connector, config, properties.consumer_options()?, properties.poll_options()?))
    }

    /// Creates a member of the share group `group.id`.
    ///
    /// # Errors
    /// A setting is invalid, or `group.id` is missing.
    pub async fn share_consumer(&self) -> Result<ShareConsumer> {
        let (connector, cluster, properties) = self.resolve().await?;
        let mut read = ConsumerConfig::default();
        properties.consumer(&mut read)?;
        let group =
            read.group.ok_or_else(|| Error::new(ErrorKind::Config, "a share consumer needs a group.id"))?;
        let config = ShareConfig {
            client_rack: read.client_rack,
            fetch_min_bytes: read.fetch_min_bytes,
            fetch_max_bytes: read.fetch_max_bytes,
            fetch_max_wait_ms: read.fetch_max_wait_ms,
            ..ShareConfig::new(cluster, group.group_id)
        };
        Ok(ShareConsumer::new(&connector, config, properties.poll_options()?))
    }

    /// Creates an admin client.
    ///
    /// # Errors
    /// A setting is invalid.
    pub async fn admin(&self) -> Result<Admin> {
        let (connector, cluster, properties) = self.resolve().await?;
        Ok(Admin::new(&connector, cluster, properties.poll_options()?.api_timeout_ms))
    }

    /// Reads files and fetches the first OAuth token, which may block.
    async fn resolve(&self) -> Result<(Connector, ClusterConfig, ClientProperties)> {
        let (config, tokio) = (self.clone(), TokioPlatform::current());
        let resolve = move || {
            let properties = config.properties()?;
            let cluster = cluster(&properties)?;
            Ok((Connector::new(tokio, &properties)?, cluster, properties))
        };
        tokio::task::spawn_blocking(resolve).await.unwrap_or_else(|_| Err(Error::closed()))
    }

    fn properties(&self) -> Result<ClientProperties, SettingsError> {
        if let Some((key, value)) = self.pairs.iter().find(|(key, _)| !ClientProperties::knows(key.trim())) {
            let what =
                format!("{} is not a client property", secrets::shown_key(key, value, !key.contains('=')));
            return Err(SettingsError::invalid(what, "the names are those of Kafka's Java clients"));
        }
        let properties = ClientProperties::read(self.file.as_deref(), &self.pairs)?;
        if let Some(key) =
            NAMES.iter().find(|key| properties.get(key).is_some_and(|it| it.len() > NAME_BYTES_MAX))
        {
            return Err(SettingsError::invalid(
                format!("{key} is too long"),
                format!("the limit is {NAME_BYTES_MAX} bytes"),
            ));
        }
        // A program need not show its log, so credentials or stores that would go unused are an error.
        let protocol = properties.security_protocol()?;
        let is_unused = |key: &str| {
            key.starts_with("sasl.") && !protocol.uses_sasl()
                || key.starts_with("ssl.") && !protocol.uses_tls()
        };
        if let Some(key) = properties
            .keys()
            .find(|key| is_unused(key))
            .filter(|_| properties.get("security.protocol").is_none())
        {
            let error =
                SettingsError::invalid(format!("{key} would have no effect"), "security.protocol is not set");
            return Err(error.next("set it to SSL, SASL_SSL or SASL_PLAINTEXT"));
        }
        for key in properties.keys().filter(|key| ClientProperties::ignores(key)) {
            tracing::warn!("{key} has no effect in this client");
        }
        Ok(properties)
    }
}

fn cluster(properties: &ClientProperties) -> Result<ClusterConfig, SettingsError> {
    let protocol = properties.security_protocol()?;
    let servers = properties.get("bootstrap.servers").unwrap_or_default().split(',').map(str::trim);
    let parse = |text| {
        parse_address(text, protocol).map_err(|error| {
            SettingsError::invalid(format!("bootstrap.servers has an {}", error.what), error.why)
        })
    };
    let bootstrap: Vec<_> = servers.filter(|text| !text.is_empty()).map(parse).collect::<Result<_, _>>()?;
    if bootstrap.is_empty() {
        return Err(SettingsError::invalid("bootstrap.servers is missing", "expected HOST:PORT"));
    }
    let mut cluster = ClusterConfig { bootstrap, ..ClusterConfig::default() };
    properties.cluster(&mut cluster)?;
    Ok(cluster)
}

impl<K: Into<String>, V: fmt::Display> FromIterator<(K, V)> for ClientConfig {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(pairs: I) -> Self {
        pairs.into_iter().fold(Self::default(), |config, (key, value)| config.set(key, value))
    }
}

/// Without the values: any of them may be a password.
impl fmt::Debug for ClientConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let keys: Vec<_> = self.pairs.iter().map(|(key, _)| key).collect();
        f.debug_struct("ClientConfig").field("file", &self.file).field("keys", &keys).finish()
    }
}
