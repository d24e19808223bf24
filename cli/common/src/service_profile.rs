//! The services in the profile of a command. They get the profile's Kafka credentials and TLS settings.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use klamm_client::ClusterConfig;
use klamm_common::security::sasl::Mechanism;

use crate::client_properties::ClientProperties;
use crate::connection::ClusterOptions;
use crate::discovery;
use crate::exit::{Exit, Failure};
use crate::properties::Properties;

/// The key with `NAME=URL` for each service, separated by commas.
pub const SERVICES_KEY: &str = "klamm.services";

static FILE: OnceLock<PathBuf> = OnceLock::new();
static CLUSTER: OnceLock<(String, Option<PathBuf>)> = OnceLock::new();

/// Names the cluster of this command, and the file of its client properties.
pub fn select_cluster(servers: String, file: Option<PathBuf>) {
    CLUSTER.get_or_init(|| (servers, file));
}

/// `localhost:8081` means `http://localhost:8081`.
pub fn with_scheme(urls: &str) -> String {
    let complete = |url: &str| {
        if url.is_empty() || url.contains("://") { url.to_owned() } else { format!("http://{url}") }
    };
    urls.split(',').map(str::trim).map(complete).collect::<Vec<_>>().join(",")
}

/// As [`properties`], and asks the cluster if nothing else has a URL.
///
/// # Errors
/// A file is invalid.
pub fn find(service: &str, file: Option<&Path>, wanted: Option<&str>) -> Result<Properties, Failure> {
    static LISTED: OnceLock<BTreeMap<String, String>> = OnceLock::new();
    let mut own = properties(service, file, wanted)?;
    if wanted.is_some() || own.get("url").is_some() {
        return Ok(own);
    }

    let (cluster, profile) = cluster()?;
    let Some(url) = LISTED.get_or_init(|| discovery::services(&cluster)).get(service) else { return Ok(own) };
    let is_trusted = discovery::is_trusted(&cluster, url);
    match (file, profile) {
        (Some(_), _) if !is_trusted => {}
        (None, Some(profile)) if is_trusted => return of_profile(profile, url),
        _ => own.push("url".into(), url.clone()),
    }
    Ok(own)
}

/// As [`find`], for a command that needs the service. The result lacks a URL only if one is `wanted`, or the default address applies.
///
/// # Errors
/// Another cluster than the local one does not name the service.
pub fn require(service: &str, file: Option<&Path>, wanted: Option<&str>) -> Result<Properties, Failure> {
    let own = find(service, file, wanted)?;
    if wanted.is_some() || own.get("url").is_some() {
        return Ok(own);
    }

    let (cluster, _) = cluster()?;
    if cluster.addresses()?.iter().any(|(host, port)| discovery::is_loopback(host) && *port == 9092) {
        return Ok(own);
    }
    cluster.knock()?;
    let option = if service == "registry" { "--schema-registry" } else { "--url" };
    let why = format!("{} names none that this user can reach", cluster.shown());
    Err(Failure::new(Exit::Unreachable, format!("cannot find the service {service}"), why)
        .next(format!("use {option}, or set {SERVICES_KEY}={service}=URL in the profile or for the brokers")))
}

/// The file of the client properties for this command's cluster.
pub fn cluster_file() -> Option<&'static Path> {
    CLUSTER.get()?.1.as_deref()
}

/// The client properties of each service that a cluster or its profile names.
///
/// # Errors
/// The profile is invalid.
pub fn all(
    cluster: &ClusterOptions,
    profile: Option<&Path>,
) -> Result<BTreeMap<String, Properties>, Failure> {
    let mut all = BTreeMap::new();
    for (name, url) in discovery::services(cluster) {
        let mut open = Properties::default();
        open.push("url".into(), url.clone());
        all.insert(
            name,
            profile
                .filter(|_| discovery::is_trusted(cluster, &url))
                .map_or(Ok(open), |path| of_profile(path, &url))?,
        );
    }
    if let Some(path) = profile {
        for (name, url) in discovery::entries(Properties::read(path)?.get(SERVICES_KEY).unwrap_or_default()) {
            all.insert(name.to_owned(), of_profile(path, url)?);
        }
    }
    Ok(all)
}

fn cluster() -> Result<(ClusterOptions, Option<&'static Path>), Failure> {
    let (servers, file) =
        CLUSTER.get().map_or(("127.0.0.1:9092", None), |(servers, file)| (servers, file.as_deref()));
    Ok((ClusterOptions::of(servers).with(ClientProperties::read(file, &[])?)?, file))
}

/// Declares the client properties that the command uses by default.
pub fn select(file: PathBuf) {
    FILE.get_or_init(|| file);
}

/// The argument of [`select`].
pub fn selected() -> Option<&'static Path> {
    FILE.get().map(PathBuf::as_path)
}

/// The settings of a service's client, as `url`, `ssl.*`, and `basic.auth.user.info` or `bearer.auth.token`: those of `file`, or
/// else those of the profile. The profile's credentials never go to another URL than its own, which `wanted` may name.
///
/// # Errors
/// A file cannot be read, or the profile's credentials cannot be obtained.
pub fn properties(service: &str, file: Option<&Path>, wanted: Option<&str>) -> Result<Properties, Failure> {
    let own = file.map(Properties::read).transpose()?.unwrap_or_default();
    let Some(path) = selected().filter(|_| file.is_none()) else { return Ok(own) };
    let profile = Properties::read(path)?;
    let mut listed = discovery::entries(profile.get(SERVICES_KEY).unwrap_or_default());
    let Some((_, url)) = listed.find(|(name, url)| {
        *name == service && wanted.is_none_or(|wanted| wanted.trim_end_matches('/') == *url)
    }) else {
        return Ok(own);
    };

    of_profile(path, url)
}

/// The login and the TLS settings of a cluster's client, as those of a service's client.
fn of_profile(path: &Path, url: &str) -> Result<Properties, Failure> {
    let (profile, mut own) = (Properties::read(path)?, Properties::default());
    own.push("url".into(), url.into());
    for (key, value) in
        profile.pairs().filter(|(key, _)| key.starts_with("ssl.") && url.starts_with("https:"))
    {
        own.push(key.into(), value.into());
    }

    let mut cluster = ClusterConfig::default();
    ClientProperties::read(Some(path), &[])?.cluster(&mut cluster)?;
    if let Some(credentials) = cluster.credentials {
        let secret = credentials.password.text().unwrap_or_default();
        match credentials.mechanism {
            Mechanism::OAuthBearer => {
                own.push("bearer.auth.token".into(), secret.split('\x01').take(1).collect())
            }
            _ => own.push("basic.auth.user.info".into(), format!("{}:{secret}", credentials.username)),
        }
    }
    Ok(own)
}

/// The settings with which Kafka's and Klamm's clients authenticate as a SCRAM user.
pub fn scram_login(mechanism: &str, user: &str, password: &str) -> [(String, String); 2] {
    let [user, password] = [user, password].map(|text| text.replace('\\', "\\\\").replace('"', "\\\""));
    let module = format!(
        r#"org.apache.kafka.common.security.scram.ScramLoginModule required username="{user}" password="{password}";"#
    );
    [("sasl.mechanism".into(), mechanism.into()), ("sasl.jaas.config".into(), module)]
}
