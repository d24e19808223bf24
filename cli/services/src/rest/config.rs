//! The settings of the REST proxy, under the names of Confluent's `kafka-rest.properties`.

use klamm_cli_common::exit::Failure;
use klamm_cli_common::logging::say;
use klamm_common::security::sasl::Mechanism;
use klamm_host::{Cluster, Settings};
use klamm_net_client::config::ClientProperties;
use klamm_rest::{Config, KafkaIdentity};
use klamm_schema_client::Settings as RegistrySettings;
use klamm_service::config::Typed as _;

use crate::serve::{Configuration, invalid, settings_failure};

const IDENTITY: &str = "klamm.rest.kafka.identity";
const CALLER_MECHANISM: &str = "klamm.rest.caller.sasl.mechanism";
const OWNERS_TOPIC: &str = "klamm.rest.consumers.topic";

type Pairs = Vec<(String, String)>;

pub(super) fn read(mut from: Configuration) -> Result<(Config, Cluster, Settings), Failure> {
    from.refuse_interceptors()?;
    let mut config = Config::default();
    read_own(&mut from, &mut config)?;
    from.take_registry_oauth("schema.registry.url", &["", "schema.registry."])?;
    let registry = from.take_matching(RegistrySettings::is_key);
    config.registry =
        RegistrySettings::from_properties(registry.iter().map(|(key, value)| (&**key, &**value)))
            .map_err(|why| invalid("schema.registry.url", why))?;
    let mut shared: Pairs = from.take_matching(|key| matches!(key, "client.id" | "client.rack"));
    shared.extend(from.take_prefixed("client."));
    read_clients(&mut from, &shared, &mut config)?;
    config.identity =
        identity(&mut from, &ClientProperties::given(shared.clone()).map_err(settings_failure)?)?;
    let cluster = from.cluster(shared)?;
    let mut settings = from.settings()?;
    match config.identity {
        KafkaIdentity::Caller(mechanism) => settings.authentication.pass_through_with(mechanism),
        _ if settings.authentication.is_by_cluster() => {
            return Err(invalid(
                IDENTITY,
                "authentication.method=CLUSTER needs the identity caller, and SASL",
            ));
        }
        _ => {}
    }
    config.body_bytes_max = usize::try_from(settings.limits.body_bytes).unwrap_or(usize::MAX);
    let is_exposed =
        |host: &str| host != "localhost" && !host.parse().is_ok_and(|it: std::net::IpAddr| it.is_loopback());
    if settings.authentication.pass_through
        && !settings.authentication.is_by_cluster()
        && settings.listeners.iter().any(|it| !it.is_tls && is_exposed(&it.host))
    {
        say("warning: callers send their Kafka credentials to a listener without TLS");
    }
    Ok((config, cluster, settings))
}

fn read_own(from: &mut Configuration, config: &mut Config) -> Result<(), Failure> {
    for key in ["api.endpoints.allowlist", "api.endpoints.blocklist"] {
        if from.take(key).is_some() {
            return Err(invalid(key, "it is not supported; restrict callers with Kafka's ACLs"));
        }
    }
    config.take_from(from.values()).map_err(|error| invalid(&error.key, error.message))?;
    if let Some(topic) = from.values().remove(OWNERS_TOPIC) {
        config.owners_topic = (!topic.is_empty()).then(|| topic.into());
    }
    if config.poll_timeout_ms > config.instance_timeout_ms {
        return Err(invalid("consumer.request.timeout.ms", "it exceeds consumer.instance.timeout.ms"));
    }
    Ok(())
}

fn read_clients(from: &mut Configuration, shared: &Pairs, config: &mut Config) -> Result<(), Failure> {
    let (producer, consumer) =
        (overridden(from, "producer.", shared)?, overridden(from, "consumer.", shared)?);
    let mut apply = || {
        producer.cluster(&mut config.producer.cluster)?;
        producer.producer(&mut config.producer)?;
        consumer.cluster(&mut config.consumer.cluster)?;
        consumer.consumer(&mut config.consumer)?;
        consumer.consumer_options()
    };
    let options = apply().map_err(settings_failure)?;
    config.consumer_options.group_protocol = options.group_protocol;
    config.consumer_options.remote_assignor = options.remote_assignor;
    Ok(())
}

/// The properties of producers or of consumers, without those of the connection, which all clients share.
fn overridden(from: &mut Configuration, prefix: &str, shared: &Pairs) -> Result<ClientProperties, Failure> {
    let is_connection =
        |key: &str| ["bootstrap.", "sasl.", "security.", "ssl."].iter().any(|start| key.starts_with(start));
    let mut pairs: Pairs = shared.iter().filter(|(key, _)| !is_connection(key)).cloned().collect();
    for pair in from.take_prefixed(prefix) {
        let key = &pair.0;
        match is_connection(key) {
            true if shared.contains(&pair) => {}
            true => {
                return Err(invalid(&format!("{prefix}{key}"), format!("all clients share client.{key}")));
            }
            false if ClientProperties::knows(key) => pairs.push(pair),
            false => say(&format!("warning: the setting {prefix}{key} has no effect")),
        }
    }
    if let Some((key, _)) =
        pairs.iter().find(|(key, _)| matches!(&**key, "transactional.id" | "group.instance.id"))
    {
        return Err(invalid(key, "the proxy has many clients, which cannot share this id"));
    }
    ClientProperties::given(pairs).map_err(settings_failure)
}

/// A proxy that has credentials for Kafka lends them to its callers only if the configuration says so.
fn identity(from: &mut Configuration, client: &ClientProperties) -> Result<KafkaIdentity, Failure> {
    let protocol = client.security_protocol().map_err(settings_failure)?;
    let has_certificate =
        ["ssl.keystore.location", "ssl.keystore.key"].iter().any(|key| client.get(key).is_some());
    let (wanted, mechanism) = (from.take(IDENTITY).map(|it| it.to_lowercase()), from.take(CALLER_MECHANISM));
    let lend = format!("set {IDENTITY}=proxy to give every caller the proxy's own permissions");
    match wanted.as_deref() {
        None | Some("caller") if protocol.uses_sasl() => {
            let name =
                mechanism.as_deref().or(client.get("sasl.mechanism")).or(client.get("sasl.mechanisms"));
            let mechanism =
                name.and_then(Mechanism::parse).filter(|mechanism| *mechanism != Mechanism::Gssapi);
            let why = "the credentials of callers need PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER";
            mechanism
                .map(KafkaIdentity::Caller)
                .ok_or_else(|| invalid(CALLER_MECHANISM, why).next(format!("set it, or {lend}")))
        }
        Some("caller") => {
            Err(invalid(IDENTITY, "the credentials of callers need SASL in client.security.protocol"))
        }
        None if protocol.uses_tls() && has_certificate => {
            Err(invalid("client.ssl.keystore", "every caller would act with the proxy's certificate")
                .next(format!("use SASL_SSL, or {lend}")))
        }
        None | Some("proxy") if mechanism.is_some() => {
            Err(invalid(CALLER_MECHANISM, "the proxy does not use the credentials of callers"))
        }
        None | Some("proxy") => Ok(KafkaIdentity::Proxy),
        Some(_) => Err(invalid(IDENTITY, "expected caller or proxy")),
    }
}
