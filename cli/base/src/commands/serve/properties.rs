//! From a `server.properties` to settings.

use std::path::Path;

use klamm_core::config::{Config, ConfigError, ConfigErrorKind, SaslConfig, Settings, is_security_key};

use super::sources::Sources;
use crate::exit::{Exit, Failure};
use crate::properties::Properties;
use crate::secrets;

/// The settings of a node that is about to start.
pub(super) fn settings(properties: &Properties) -> Result<Settings, Failure> {
    let (settings, mut errors) = Settings::examine(Config::default(), properties.pairs());
    errors.extend(unreadable_keytabs(&settings.config.sasl));
    if errors.is_empty() { Ok(settings) } else { Err(wrong(properties.name(), &errors)) }
}

/// The settings of a node, for commands that need its id, addresses and directories but do not authenticate as that node.
/// Its SASL settings may be incomplete: the users may be in a JAAS file that only the server is given.
///
/// # Errors
/// The file cannot be read, or other keys are wrong.
pub fn placement(file: &Path) -> Result<Settings, Failure> {
    let mut entries = Properties::parse(file)?;
    // The variables in secrets are often set only for the service, not for an operator's shell.
    let is_secret =
        |key: &str| ["jaas.config", ".password", ".secret.key"].iter().any(|end| key.ends_with(end));
    for entry in
        entries.iter_mut().filter(|entry| is_secret(&entry.key) && !entry.key.starts_with("config.providers"))
    {
        entry.value = entry.value.replace("${", "{");
    }
    let properties = Properties::resolved(file.display().to_string(), entries)?;
    secrets::check_swallowed(&properties)?;
    let (settings, mut errors) = Settings::examine(Config::default(), properties.pairs());
    errors.retain(|error| !error.key.contains("sasl.") && &*error.key != "security.protocol");
    if errors.is_empty() { Ok(settings) } else { Err(wrong(properties.name(), &errors)) }
}

/// The keytabs for accepting clients and for connecting to other nodes that cannot be opened.
pub(super) fn unreadable_keytabs(sasl: &SaslConfig) -> Vec<ConfigError> {
    let accepted = sasl.listeners.values().flat_map(|mechanisms| mechanisms.values());
    let accepted = accepted.filter_map(|mechanism| mechanism.kerberos.as_ref()?.keytab.as_deref());
    let mut keytabs: Vec<&str> =
        accepted.chain(sasl.ticket_sources.values().filter_map(|own| own.keytab.as_deref())).collect();
    keytabs.sort_unstable();
    keytabs.dedup();
    let unreadable = |keytab: &str| {
        let why = match std::fs::read(keytab.strip_prefix("FILE:").unwrap_or(keytab)) {
            // The first byte of every version of the format.
            Ok(content) if content.first() == Some(&5) => return None,
            Ok(_) => "it is not a keytab".to_owned(),
            Err(error) => error.to_string(),
        };
        let reason = format!("cannot use the keyTab {keytab}: {why}");
        Some(ConfigError { key: "gssapi.sasl.jaas.config".into(), kind: ConfigErrorKind::Value, reason })
    };
    keytabs.into_iter().filter_map(unreadable).collect()
}

/// Logs the settings that have no effect, or not the one that they suggest. Security settings are logged by default.
pub(super) fn log(settings: &Settings, sources: &Sources) {
    for (key, reason) in &settings.without_effect {
        match is_security_key(key) {
            true => tracing::warn!(%key, %reason, "this setting has no effect in Klamm"),
            false => tracing::info!(%key, %reason, "this setting has no effect in Klamm"),
        }
    }
    for key in &settings.unknown {
        let key = secrets::shown_key(key, sources.properties.get(key).unwrap_or_default(), false);
        tracing::warn!(%key, "unknown setting; it is ignored");
    }
    for ConfigError { key, reason, .. } in &settings.warnings {
        tracing::warn!(%key, %reason, "this setting is not applied as written");
    }
    for note in &sources.notes {
        match note.is_warning {
            true => {
                tracing::warn!(setting = %note.subject, reason = %note.reason, "this setting has no effect")
            }
            false => {
                tracing::info!(setting = %note.subject, reason = %note.reason, "this setting has no effect")
            }
        }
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
    Failure::new(Exit::Usage, format!("cannot use {file}"), list.join(", ")).next("correct these settings")
}
