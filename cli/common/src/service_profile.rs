//! The services in the profile of a command. They get the profile's Kafka credentials and TLS settings.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use klamm_client::ClusterConfig;
use klamm_common::security::sasl::Mechanism;

use crate::client_properties::ClientProperties;
use crate::exit::Failure;
use crate::properties::Properties;

/// The key with `NAME=URL` for each service, separated by commas.
pub const SERVICES_KEY: &str = "klamm.services";

static FILE: OnceLock<PathBuf> = OnceLock::new();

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
    let mut own = file.map(Properties::read).transpose()?.unwrap_or_default();
    let Some(path) = selected().filter(|_| file.is_none()) else { return Ok(own) };
    let profile = Properties::read(path)?;
    let mut listed = profile
        .get(SERVICES_KEY)
        .unwrap_or_default()
        .split(',')
        .filter_map(|entry| entry.trim().split_once('='));
    let Some((_, url)) = listed.find(|(name, url)| {
        *name == service && wanted.is_none_or(|wanted| wanted.trim_end_matches('/') == *url)
    }) else {
        return Ok(own);
    };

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
