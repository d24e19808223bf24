//! Reading a `server.properties`, and the environment.

use std::path::Path;

use klamm_core::config::{Config, ConfigError, Settings};
use klamm_core::properties::Property;

use super::{environment, login_file};
use crate::exit::{Exit, Failure};
use crate::properties::Properties;

/// What a file says, what variables of the environment say, or both: then the variables count, as in Kafka's images. Where `KAFKA_OPTS`
/// names a file with users, they are known as far as the others name none.
pub(super) fn gather(file: Option<&Path>, with_environment: bool) -> Result<Properties, Failure> {
    if file.is_none() && !with_environment {
        return Ok(Properties::default());
    }
    let mut entries = login_file::entries(std::env::var("KAFKA_OPTS").ok().as_deref())?;
    entries.extend(file.map(Properties::parse).transpose()?.unwrap_or_default());
    if !with_environment {
        let name = file.expect("one of both is there").display().to_string();
        return Properties::resolved(name, entries);
    }
    entries.extend(environment::entries(
        std::env::vars_os()
            .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?))),
    )?);
    let given =
        |key: &str| entries.iter().rev().find(|entry| entry.key == key).map(|entry| entry.value.clone());
    // As Kafka's image does: whoever is told an address reaches it from outside.
    if let (Some(advertised), None) = (given("advertised.listeners"), given("listeners")) {
        let value = everywhere(&advertised);
        entries.push(Property { key: "listeners".to_owned(), value, line: 0 });
    }
    // In a container nobody else can reach 127.0.0.1.
    if !entries.iter().any(|entry| matches!(&*entry.key, "listeners" | "advertised.listeners")) {
        for (key, value) in
            [("listeners", "PLAINTEXT://:9092"), ("advertised.listeners", "PLAINTEXT://localhost:9092")]
        {
            entries.push(Property { key: key.to_owned(), value: value.to_owned(), line: 0 });
        }
    }
    let name = match file {
        Some(file) => format!("{} with the environment", file.display()),
        None => "the environment".to_owned(),
    };
    Properties::resolved(name, entries)
}

/// The same listeners on every interface.
fn everywhere(listeners: &str) -> String {
    let one = |listener: &str| match (listener.split_once("://"), listener.rsplit_once(':')) {
        (Some((name, _)), Some((_, port))) => format!("{}://:{port}", name.trim()),
        _ => listener.to_owned(),
    };
    listeners.split(',').map(one).collect::<Vec<_>>().join(",")
}

/// The settings in it.
pub(super) fn settings(properties: &Properties) -> Result<Settings, Failure> {
    Settings::from_properties(Config::default(), properties.pairs())
        .map_err(|errors| wrong(properties.name(), &errors))
}

/// Names the keys in the log that change nothing, or not what they say.
pub(super) fn log(settings: &Settings) {
    for (key, reason) in &settings.without_effect {
        tracing::info!(%key, %reason, "this key changes nothing here");
    }
    for key in &settings.unknown {
        tracing::warn!(%key, "this key is not known and changes nothing");
    }
    for ConfigError { key, reason, .. } in &settings.warnings {
        tracing::warn!(%key, %reason, "this key does not mean what it says");
    }
}

/// Keys and values of a file.
pub fn pairs(file: &Path) -> Result<Vec<(String, String)>, Failure> {
    let read = Properties::read(file)?;
    Ok(read.pairs().map(|(key, value)| (key.to_owned(), value.to_owned())).collect())
}

/// All that is wrong, in one sentence.
pub fn wrong(file: &str, errors: &[ConfigError]) -> Failure {
    let list: Vec<String> = errors.iter().map(|error| format!("{}: {}", error.key, error.reason)).collect();
    Failure::new(Exit::Usage, format!("cannot use {file}"), list.join(", ")).next("correct these keys")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a container listens where its clients come from. Source: `configure` of Kafka's image.
    #[test]
    fn what_is_advertised_is_listened_at() {
        let advertised = "PLAINTEXT://broker:19092, OUT://[::1]:9092";
        assert_eq!(everywhere(advertised), "PLAINTEXT://:19092,OUT://:9092");
    }
}
