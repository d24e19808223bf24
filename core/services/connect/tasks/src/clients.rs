//! The Kafka clients that the worker opens for a connector: their properties and their clusters.

use klamm_client::admin::Admin;
use klamm_client::consumer::{ConsumerConfig, ConsumerOptions, ExtendedConsumer, GroupConfig, OffsetReset};
use klamm_client::producer::{ExtendedProducer, ProducerConfig};
use klamm_client::{ClientMachine, ClusterConfig};
use klamm_common::security::sasl::LoginError;
use klamm_connect_api::client::{self, is_connection_key, with_prefix};
use klamm_connect_api::{Config, ConfigError, Cx, Error, Input};
use klamm_service::state_topic::{ClusterAccess, WriterConfig};
use klamm_service::{Client, ClientSpec, ClusterProperties, DefinedCluster, Definition, Metrics, Rng};
use klamm_wire::Str;

use crate::settings::RunnerSettings;

/// The default of `fetch.max.bytes`, and the most that a consumer fetches ahead.
const FETCH_BYTES: i32 = 4 << 20;

/// A kind of client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Producer,
    Consumer,
    Admin,
}

impl Role {
    pub(crate) const ALL: [Self; 3] = [Self::Producer, Self::Consumer, Self::Admin];

    pub(crate) fn name(self) -> &'static str {
        ["producer", "consumer", "admin"][self as usize]
    }

    pub(crate) fn of_worker(self, worker: &Config) -> Config {
        let mut properties = with_prefix(worker, &format!("{}.", self.name()));
        // `admin.listeners` and its TLS settings belong to the REST API.
        properties.retain(|key, _| !key.starts_with("listeners"));
        properties
    }

    pub(crate) fn override_prefix(self) -> String {
        format!("{}.override.", self.name())
    }
}

/// Checks the properties of a client, except those of its connections, which the host checks.
pub(crate) fn check(role: Role, properties: &Config, is_transactional: bool) -> Result<(), ConfigError> {
    if let Some((key, _)) = properties.iter().find(|(key, value)| needs_java(key, value.trim())) {
        let message =
            format!("The client property {key} would change the delivered data, and is not supported");
        return Err(ConfigError::new(key, message));
    }
    match role {
        Role::Producer => {
            let transactional_id = is_transactional.then(|| "id".into());
            configure_producer(
                properties,
                &mut ProducerConfig { transactional_id, ..ProducerConfig::default() },
            )
        }
        Role::Consumer => {
            let group = Some(GroupConfig::new("group".into()));
            client::consumer_config(properties, &mut ConsumerConfig { group, ..ConsumerConfig::default() })?;
            client::consumer_options(properties, &mut ConsumerOptions::default())?;
            client::positive(properties, "max.poll.records", 1).map(drop)
        }
        Role::Admin => client::cluster_config(properties, &mut ClusterConfig::default()),
    }
}

/// The error of a client property, for the key that has it behind `prefix`.
pub(crate) fn under(prefix: &str, error: ConfigError) -> ConfigError {
    let key = format!("{prefix}{}", error.key);
    ConfigError::new(&key, error.message.replacen(&error.key, &key, 1))
}

/// Fails if a broker has rejected the credentials of a client.
pub(crate) fn check_authentication<M: ClientMachine>(client: &mut Client<M>) -> Result<(), Error> {
    check_refusal(client.take_refusal())
}

pub(crate) fn check_refusal(refusal: Option<LoginError>) -> Result<(), Error> {
    refusal.map_or(Ok(()), |error| Err(Error::new(format!("Authentication with Kafka failed: {error}"))))
}

/// Reports the metrics of a task's producer.
pub(crate) fn producer_metrics(
    producer: &Client<ExtendedProducer>,
    labels: &[(&str, &str)],
    into: &mut Metrics,
) {
    let metrics = producer.machine().metrics();
    into.gauge(
        "kafka_producer_connection_count",
        "Connections of a producer",
        labels,
        metrics.network.connections as f64,
    );
    into.counter(
        "kafka_producer_outgoing_byte_total",
        "Bytes of the batches sent",
        labels,
        metrics.bytes_sent,
    );
}

fn needs_java(key: &str, value: &str) -> bool {
    match key {
        "partitioner.class" => !value.is_empty() && !value.ends_with(".DefaultPartitioner"),
        "partitioner.ignore.keys" => value.eq_ignore_ascii_case("true"),
        "interceptor.classes" => {
            value.split(',').any(|class| !class.is_empty() && !class.contains("Monitoring"))
        }
        "key.serializer" | "value.serializer" | "key.deserializer" | "value.deserializer" => {
            !value.contains("ByteArray")
        }
        _ => false,
    }
}

fn configure_producer(properties: &Config, config: &mut ProducerConfig) -> Result<(), ConfigError> {
    if config.transactional_id.is_none() {
        return client::producer_config(properties, config);
    }
    let mut properties = properties.clone();
    properties.insert("enable.idempotence".into(), "true".into());
    client::producer_config(&properties, config)
}

/// A cluster and the properties with which one kind of client uses it.
#[derive(Clone, Debug)]
pub(crate) struct Endpoint {
    /// The cluster of the worker.
    home: Str,
    /// Without those of connections.
    properties: Config,
    definition: Option<Definition>,
    cluster: Option<DefinedCluster>,
}

impl Endpoint {
    /// The worker's own connection.
    pub(crate) fn of_worker(settings: &RunnerSettings) -> Self {
        Self { home: settings.cluster.clone(), properties: Config::new(), definition: None, cluster: None }
    }

    fn define(cx: &mut Cx<'_>, role: Role, settings: &RunnerSettings, connector: &Config) -> Self {
        let (own, overrides) =
            (role.of_worker(&settings.properties), with_prefix(connector, &role.override_prefix()));
        let mut properties: Config = own.clone().into_iter().chain(overrides.clone()).collect();
        // The worker's own credentials are not sent to another cluster.
        let base = match properties.contains_key("bootstrap.servers") {
            true => ClusterProperties::default(),
            false => ClusterProperties::based_on(settings.cluster.clone()),
        };
        let definition =
            (!properties.is_empty()).then(|| Definition::new(cx, base.trusted(own).untrusted(overrides)));
        properties.retain(|key, _| !is_connection_key(key));
        Self { properties, definition, ..Self::of_worker(settings) }
    }

    /// Whether its clients start at other addresses than the worker's.
    pub(crate) fn is_elsewhere(&self, cx: &Cx<'_>) -> bool {
        self.cluster
            .as_ref()
            .is_some_and(|it| it.config.bootstrap != cx.instance.clusters[&self.home].bootstrap)
    }

    pub(crate) fn properties(&self) -> &Config {
        &self.properties
    }

    /// The configuration of a client, in which `client_id` is a default.
    pub(crate) fn cluster_config(&self, cx: &Cx<'_>, client_id: &str) -> Result<ClusterConfig, Error> {
        let base = self.cluster.as_ref().map_or_else(|| &cx.instance.clusters[&self.home], |it| &it.config);
        let mut config = ClusterConfig { client_id: client_id.into(), ..base.clone() };
        client::cluster_config(&self.properties, &mut config)?;
        Ok(config)
    }

    pub(crate) fn open<M: ClientMachine>(&self, cx: &mut Cx<'_>, create: impl FnOnce(Rng) -> M) -> Client<M> {
        match &self.cluster {
            Some(cluster) => Client::open_in(cx, cluster, |_, rng| create(rng)),
            None => Client::open(cx, ClientSpec::cluster(self.home.clone()), |_, rng| create(rng))
                .expect("the host has the cluster of the worker"),
        }
    }

    /// For the clients of a state topic.
    pub(crate) fn access(&self, cx: &Cx<'_>, client_id: &str) -> Result<ClusterAccess, Error> {
        let mut access = match &self.cluster {
            Some(cluster) => ClusterAccess::defined(cluster),
            None => {
                ClusterAccess::named(cx, self.home.clone()).expect("the host has the cluster of the worker")
            }
        };
        access.config = self.cluster_config(cx, client_id)?;
        Ok(access)
    }

    /// The writer of a state topic, which never gives a record up.
    pub(crate) fn writer(&self, cx: &Cx<'_>, client_id: &str) -> Result<WriterConfig, Error> {
        let access = self.access(cx, client_id)?;
        let mut producer = ProducerConfig { cluster: access.config.clone(), ..patient_producer() };
        configure_producer(&self.properties, &mut producer)?;

        let mut writer = WriterConfig::new(access);
        writer.producer = producer;
        Ok(writer)
    }

    pub(crate) fn admin_timeout_ms(&self) -> Result<u32, Error> {
        Ok(client::positive(&self.properties, "default.api.timeout.ms", 60_000)?)
    }

    pub(crate) fn admin(&self, cx: &mut Cx<'_>, client_id: &str) -> Result<Client<Admin>, Error> {
        let config = self.cluster_config(cx, client_id)?;
        let timeout_ms = self.admin_timeout_ms()?;
        Ok(self.open(cx, |rng| Admin::new(config, timeout_ms, rng)))
    }

    /// A producer with the properties on top of `defaults`.
    pub(crate) fn producer(
        &self,
        cx: &mut Cx<'_>,
        client_id: &str,
        defaults: ProducerConfig,
    ) -> Result<Client<ExtendedProducer>, Error> {
        let mut config = ProducerConfig { cluster: self.cluster_config(cx, client_id)?, ..defaults };
        configure_producer(&self.properties, &mut config)?;
        Ok(self.open(cx, |rng| ExtendedProducer::new(config, rng).awaiting_partitions()))
    }

    /// The consumer of a sink task, which has `revocation_ms` to confirm a revocation.
    pub(crate) fn consumer(
        &self,
        cx: &mut Cx<'_>,
        client_id: &str,
        connector: &str,
        revocation_ms: u32,
    ) -> Result<Client<ExtendedConsumer>, Error> {
        let mut config = ConsumerConfig {
            cluster: self.cluster_config(cx, client_id)?,
            group: Some(GroupConfig::new(self.group_id(connector))),
            auto_offset_reset: OffsetReset::Earliest,
            enable_auto_commit: false,
            fetch_max_bytes: FETCH_BYTES,
            max_partition_decompressed_bytes: FETCH_BYTES as usize,
            ..ConsumerConfig::default()
        };
        client::consumer_config(&self.properties, &mut config)?;
        let mut options = ConsumerOptions::default();
        options.max_buffered_bytes = config.fetch_max_bytes.max(FETCH_BYTES) as usize;
        client::consumer_options(&self.properties, &mut options)?;
        Ok(self.open(cx, |rng| {
            ExtendedConsumer::new(config, options, rng).with_two_step_revocation(revocation_ms)
        }))
    }

    /// The consumer group of a sink connector.
    pub(crate) fn group_id(&self, connector: &str) -> Str {
        self.properties
            .get("group.id")
            .map_or_else(|| format!("connect-{connector}").into(), |id| id.trim().into())
    }
}

/// The defaults of a producer that never gives a record up.
pub(crate) fn patient_producer() -> ProducerConfig {
    ProducerConfig { max_block_ms: u32::MAX, delivery_timeout_ms: u32::MAX, ..ProducerConfig::default() }
}

/// The endpoints of one connector.
#[derive(Clone, Debug)]
pub(crate) struct Endpoints([Endpoint; 3]);

impl Endpoints {
    pub(crate) fn define(cx: &mut Cx<'_>, settings: &RunnerSettings, connector: &Config) -> Self {
        Self(Role::ALL.map(|role| Endpoint::define(cx, role, settings, connector)))
    }

    /// Takes the host's answers. Returns whether clients can be opened.
    pub(crate) fn resolve(&mut self, input: &Input) -> Result<bool, Error> {
        for (role, endpoint) in Role::ALL.into_iter().zip(&mut self.0) {
            if let Some(result) = endpoint.definition.as_ref().and_then(|it| it.result(input)) {
                let invalid =
                    |error| Error::config(format!("Cannot use the {} properties: {error}", role.name()));
                endpoint.cluster = Some(result.map_err(invalid)?);
            }
        }
        Ok(self.0.iter().all(|endpoint| endpoint.definition.is_some() == endpoint.cluster.is_some()))
    }

    pub(crate) fn of(&self, role: Role) -> &Endpoint {
        &self.0[role as usize]
    }
}
