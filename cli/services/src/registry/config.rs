//! Reads `schema-registry.properties`.

use klamm_cli_common::exit::Failure;
use klamm_host::{Cluster, Settings};
use klamm_registry::{Permissions, RegistryConfig};

use super::PRODUCT;
use crate::serve::{Configuration, invalid};

const PERMISSIONS_FILE: &str = "klamm.registry.permissions.file";
const SECURITY_PROTOCOL: &str = "kafkastore.security.protocol";
const INTER_INSTANCE_PROTOCOL: &str = "inter.instance.protocol";

pub(super) fn read(mut properties: Configuration) -> Result<(RegistryConfig, Cluster, Settings), Failure> {
    let mut config = RegistryConfig::default();
    for (key, value) in properties.take_matching(|_| true) {
        if !config.set(&key, &value).map_err(|error| invalid(&key, error))? {
            properties.values().insert(key, value);
        }
    }
    config.permissions = properties.take(PERMISSIONS_FILE).as_deref().map(read_permissions).transpose()?;
    let cluster = cluster(&mut properties)?;
    let old_name = properties.take("schema.registry.inter.instance.protocol");
    let protocol = properties.take(INTER_INSTANCE_PROTOCOL).or(old_name);
    protocol.map(|protocol| prefer_listener(&mut properties, &protocol)).transpose()?;
    let asks_for_certificates = ["ssl.client.authentication", "ssl.client.auth"].iter().any(|key| {
        let value = properties.values().get(*key).map(|value| value.trim().to_ascii_lowercase());
        matches!(value.as_deref(), Some("required" | "requested" | "true"))
    });
    if config.permissions.is_some() && properties.is_by_cluster() {
        return Err(invalid(
            PERMISSIONS_FILE,
            "with authentication.method=CLUSTER, the cluster's ACLs apply",
        )
        .next("remove it, and add its rules with `klamm acl add allow USER OPERATIONS subject:NAME`"));
    }
    properties.warn_if_open();
    let settings = properties.settings()?;
    let has_certificates = asks_for_certificates && settings.listeners.iter().any(|listener| listener.is_tls);
    let has_credentials =
        settings.authentication.password_file.is_some() || settings.authentication.tokens.is_some();
    if config.permissions.is_some() && !has_certificates && !has_credentials {
        return Err(invalid(PERMISSIONS_FILE, "permissions need authentication")
            .next("set authentication.method, or ssl.client.authentication with an https listener"));
    }
    if settings.tasks != 1 {
        return Err(invalid("klamm.tasks", "the registry runs one task").next("start more instances instead"));
    }
    Ok((config, cluster, settings))
}

fn read_permissions(path: &str) -> Result<Permissions, Failure> {
    let failure = |why: &dyn std::fmt::Display| invalid(PERMISSIONS_FILE, format!("{path}: {why}"));
    let text = std::fs::read_to_string(path).map_err(|error| failure(&error))?;
    Permissions::parse(&text).map_err(|error| failure(&error))
}

/// Bootstrap servers may have the form `PROTOCOL://HOST:PORT`. Only those with the configured protocol are used.
fn cluster(properties: &mut Configuration) -> Result<Cluster, Failure> {
    let key = PRODUCT.bootstrap_key;
    if let Some(servers) = properties.take(key) {
        let protocol = properties.values().get(SECURITY_PROTOCOL).map_or("PLAINTEXT", |value| value.trim());
        let usable = servers.split(',').map(str::trim).filter_map(|server| match server.split_once("://") {
            Some((given, address)) => given.eq_ignore_ascii_case(protocol).then_some(address),
            None => Some(server),
        });
        let usable = usable.collect::<Vec<_>>().join(",");
        if usable.is_empty() {
            return Err(invalid(key, format!("no server has the protocol {protocol}"))
                .next(format!("set {SECURITY_PROTOCOL} to the protocol of the servers")));
        }
        properties.values().insert(key.into(), usable);
    }
    let pairs = properties.take_prefixed("kafkastore.");
    properties.cluster(pairs)
}

/// The host advertises its first listener to the other instances.
fn prefer_listener(properties: &mut Configuration, protocol: &str) -> Result<(), Failure> {
    let scheme = format!("{}://", protocol.to_ascii_lowercase());
    let has_scheme = |url: &&str| url.to_ascii_lowercase().starts_with(&scheme);
    let is_advertised = properties.values().get("advertised.listeners").is_some_and(|urls| !urls.is_empty());
    let key = if is_advertised { "advertised.listeners" } else { "listeners" };
    let given = properties.take(key);
    let (first, rest): (Vec<&str>, Vec<&str>) =
        given.as_deref().unwrap_or("http://").split(',').map(str::trim).partition(has_scheme);
    if first.is_empty() {
        return Err(invalid(INTER_INSTANCE_PROTOCOL, format!("{key} has no URL that begins with {scheme}")));
    }
    if given.is_some() {
        properties.values().insert(key.into(), [first, rest].concat().join(","));
    }
    Ok(())
}
