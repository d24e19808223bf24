//! Divides the properties of a worker between the worker, its connection to Kafka and its HTTP server.

use std::num::NonZero;

use klamm_cli_common::client_properties::ClientProperties;
use klamm_cli_common::exit::Failure;
use klamm_connect::WorkerConfig;
use klamm_connect_api::Config;
use klamm_connect_builtin::PLUGIN_PREFIX;
use klamm_host::{Cluster, Listener, Settings};

use super::setup::DIRECTORIES;
use crate::serve::{Configuration, invalid};

const JSON_CONVERTER: &str = "org.apache.kafka.connect.json.JsonConverter";
const DEFAULT_GROUP: &str = "connect-cluster";
const CLIENT_AUTH: &str = "ssl.client.auth";

pub(crate) struct Parts {
    pub(crate) cluster: Cluster,
    pub(crate) settings: Settings,
}

/// For a worker without a file: the names in Kafka's sample file, and the broker's replication factor. Another group gets topics
/// of its own.
pub(super) fn add_defaults(values: &mut Config) {
    let group = values.entry("group.id".into()).or_insert_with(|| DEFAULT_GROUP.into()).clone();
    let prefix = if group == DEFAULT_GROUP { "connect" } else { &group };
    for (store, suffix) in [("config", "configs"), ("offset", "offsets"), ("status", "status")] {
        values.entry(format!("{store}.storage.topic")).or_insert_with(|| format!("{prefix}-{suffix}"));
        values.entry(format!("{store}.storage.replication.factor")).or_insert_with(|| "-1".into());
    }
    for key in ["key.converter", "value.converter"] {
        values.entry(key.into()).or_insert_with(|| JSON_CONVERTER.into());
    }
}

pub(crate) fn split(mut configuration: Configuration) -> Result<Parts, Failure> {
    refuse_unsupported(&mut configuration)?;
    configuration.take_matching(WorkerConfig::known_keys());
    configuration.take_matching(|key| key == DIRECTORIES || key.starts_with(PLUGIN_PREFIX));
    let tls = server_tls(&mut configuration);
    let client = configuration.take_matching(|key| ClientProperties::knows(key) && !is_for_tokens(key));
    let cluster = client_cluster(&mut configuration, client)?;
    configuration.values().extend(tls);
    configuration.warn_if_open();
    // One thread coordinates, and the others run the tasks.
    let threads = 1 + std::thread::available_parallelism().map_or(1, NonZero::get);
    configuration.values().entry("klamm.tasks".into()).or_insert_with(|| threads.to_string());
    Ok(Parts { cluster, settings: server_settings(configuration)? })
}

/// Keys with which the server validates bearer tokens, and which no client has.
fn is_for_tokens(key: &str) -> bool {
    let own = ["jwks.", "expected.", "clock.skew."];
    key.strip_prefix("sasl.oauthbearer.").is_some_and(|rest| own.iter().any(|start| rest.starts_with(start)))
}

fn client_cluster(
    configuration: &mut Configuration,
    mut pairs: Vec<(String, String)>,
) -> Result<Cluster, Failure> {
    if !pairs.iter().any(|(key, _)| key == "client.id") {
        pairs.push(("client.id".into(), "connect".into()));
    }
    configuration.cluster(pairs)
}

fn refuse_unsupported(configuration: &mut Configuration) -> Result<(), Failure> {
    if configuration.values().contains_key("admin.listeners") {
        return Err(invalid("admin.listeners", "the paths below /admin are always on the main listeners")
            .next("remove it, and protect the API with authentication.method"));
    }
    if configuration.take("rest.extension.classes").is_some() {
        return Err(invalid("rest.extension.classes", "Java extensions cannot be loaded").next(
            "remove it; for Basic authentication set authentication.method=BASIC and klamm.authentication.password.file",
        ));
    }
    Ok(())
}

/// As in Kafka, an HTTPS listener uses the keys below `listeners.https.`, or if there are none, the `ssl.*` of the clients.
fn server_tls(configuration: &mut Configuration) -> Vec<(String, String)> {
    let mut own = configuration.take_prefixed("listeners.https.");
    let values = configuration.values();
    let has_https = values.get("listeners").is_some_and(|urls| urls.to_lowercase().contains("https://"));
    if own.is_empty() && has_https {
        let shared = values.iter().filter(|(key, _)| key.starts_with("ssl."));
        own = shared.map(|(key, value)| (key.clone(), value.clone())).collect();
        let uses_tls = values.get("security.protocol").is_some_and(|it| it.to_uppercase().ends_with("SSL"));
        values.retain(|key, _| !key.starts_with("ssl.") || uses_tls && !key.starts_with(CLIENT_AUTH));
    }
    // Otherwise the host reports that they have no effect, or that they contradict others.
    let mut all = configuration.take_matching(|key| key.starts_with(CLIENT_AUTH));
    all.extend(own);
    all
}

fn server_settings(mut configuration: Configuration) -> Result<Settings, Failure> {
    let (host, port) = (configuration.take("rest.host.name"), configuration.take_parsed::<u16>("rest.port")?);
    let advertised_host = configuration.take("rest.advertised.host.name");
    let advertised_port = configuration.take_parsed("rest.advertised.port")?;
    let scheme = configuration.take("rest.advertised.listener");
    configuration.values().extend(port.map(|port| ("port".into(), port.to_string())));
    let has_listeners = configuration.values().get("listeners").is_some_and(|urls| !urls.is_empty());
    let mut settings = configuration.settings()?;
    // A worker that advertises another address expects connections from other machines.
    let is_remote =
        advertised_host.as_deref().is_some_and(|host| !["localhost", "127.0.0.1"].contains(&host));
    if let Some(host) = host.or(is_remote.then(|| "0.0.0.0".into())).filter(|_| !has_listeners) {
        settings.listeners[0].host = host;
    }
    if let Some(scheme) = scheme {
        let has_scheme =
            |it: &Listener| scheme.eq_ignore_ascii_case(if it.is_tls { "https" } else { "http" });
        let index = settings.listeners.iter().position(has_scheme);
        // The host advertises its first listener.
        settings.listeners.swap(
            0,
            index.ok_or_else(|| invalid("rest.advertised.listener", "no listener has this protocol"))?,
        );
    }
    if advertised_host.is_some() || advertised_port.is_some() {
        settings.advertised =
            Some(advertised(settings.listeners[0].clone(), advertised_host, advertised_port)?);
    }
    Ok(settings)
}

fn advertised(mut listener: Listener, host: Option<String>, port: Option<u16>) -> Result<Listener, Failure> {
    listener.host = host.unwrap_or(listener.host);
    listener.port = port.unwrap_or(listener.port);
    if ["", "0.0.0.0", "::"].contains(&&*listener.host) {
        return Err(invalid("rest.advertised.host.name", "other workers need a host name or an address")
            .next("set it"));
    }
    if listener.port == 0 {
        return Err(invalid("rest.advertised.port", "other workers need a fixed port").next("set it"));
    }
    Ok(listener)
}
