//! Security settings that no other module reads: misspelt keys, and keys under the wrong listener or mechanism.
//!
//! Kafka ignores them, so the node is less secure than its file says. Here they stop the start. A key that is correct but unused,
//! such as a JAAS text for a mechanism that is not enabled, is reported as without effect.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

pub use klamm_common::config::security_keys::is_security_key;
use klamm_common::config::security_keys::{CASE_SENSITIVE, intended};
use klamm_wire::Str;

use super::key::ConfigError;
use super::known_keys::{Fate, known_key};
use super::{Config, SecurityProtocol, Settings};
use crate::security::sasl::Mechanism;

const MAP: &str = "listener.security.protocol.map";
const JAAS: &str = "sasl.jaas.config";
const ENABLED: &str = "sasl.enabled.mechanisms";
const HANDLER: &str = "sasl.server.callback.handler.class";
const REAUTH: &str = "connections.max.reauth.ms";
const CLIENT_AUTH: &str = "ssl.client.auth";
const LISTENER: &str = "listener.name.";

/// Whether a key is one of the security settings of Kafka's brokers, or another one that has no field in [`Config`].
#[must_use]
pub fn is_broker_key(key: &str) -> bool {
    known_key(key).is_some()
}

enum Verdict {
    Fine,
    /// It is read, although its letter case differs from Kafka's.
    Known,
    Unused(&'static str),
    Refused(String),
}

/// Examines the given keys after all others have read them. Keys that already have an error are left alone.
pub(super) fn audit(given: &BTreeMap<Str, Str>, settings: &mut Settings, errors: &mut Vec<ConfigError>) {
    let audit = Audit { given, config: &settings.config };
    let mut spellings: BTreeMap<String, (&Str, &Str)> = BTreeMap::new();
    let mut unknown = Vec::new();
    let were_unknown = core::mem::take(&mut settings.unknown);
    for (key, value) in given {
        let is_unknown = were_unknown.binary_search(key).is_ok();
        let lower = key.to_ascii_lowercase();
        let verdict = match spellings.insert(lower.clone(), (key, value)) {
            _ if value.is_empty() => Verdict::Fine,
            Some((other, other_value)) if other_value != value && is_security_key(key) => {
                Verdict::Refused(format!("is also given as {other}, with another value; remove one of them"))
            }
            _ => audit.key(key, &lower, value, is_unknown),
        };
        match verdict {
            Verdict::Fine if is_unknown => unknown.push(key.clone()),
            Verdict::Fine | Verdict::Known => {}
            Verdict::Unused(reason) => {
                settings.without_effect.retain(|(other, _)| other != key);
                settings.without_effect.push((key.clone(), reason));
            }
            Verdict::Refused(_) if errors.iter().any(|error| error.key == *key) => {}
            Verdict::Refused(reason) => errors.push(ConfigError::value(key, reason)),
        }
    }
    errors.extend(audit.unmapped_listener());
    settings.unknown = unknown;
}

struct Audit<'a> {
    given: &'a BTreeMap<Str, Str>,
    config: &'a Config,
}

impl Audit<'_> {
    fn key(&self, key: &str, lower: &str, value: &str, is_unknown: bool) -> Verdict {
        if !is_security_key(key) {
            return Verdict::Fine;
        }
        if key != lower && CASE_SENSITIVE.contains(&lower) {
            return Verdict::Refused(format!("keys are case-sensitive; write {lower}"));
        }
        if let Some(rest) = lower.strip_prefix(LISTENER) {
            return self.listener_key(rest, value, is_unknown);
        }
        let has_sasl = self.uses(SecurityProtocol::uses_sasl);
        let is_sasl = lower.starts_with("sasl.") || mechanism_key(lower).is_some();
        let is_read =
            known_key(lower).is_some_and(|known| matches!(known.fate, Fate::Read(_) | Fate::OfListener(_)));
        match lower {
            // Client settings, which are common in a file that is also given to Kafka's tools.
            "security.protocol" => match SecurityProtocol::parse(value) {
                Some(asked) if asked == SecurityProtocol::Plaintext || self.uses(|used| used == asked) => {
                    Verdict::Unused("it is a client setting")
                }
                _ => Verdict::Refused(format!(
                    "is a client setting, and no listener uses this protocol; set `listeners` and {MAP}"
                )),
            },
            "sasl.mechanism" if has_sasl => Verdict::Unused("it is a client setting"),
            JAAS if value.contains("unsecuredValidator") => Verdict::Refused(needs_mechanism(JAAS)),
            _ if is_unknown && !(is_read && (is_sasl || lower.starts_with("ssl."))) => not_known(lower),
            _ if is_sasl && !has_sasl => Verdict::Unused("no listener uses SASL"),
            _ => mechanism_key(lower).map_or(Verdict::Known, |(mechanism, key)| of_mechanism(mechanism, key)),
        }
    }

    /// `rest` follows `listener.name.`.
    fn listener_key(&self, rest: &str, value: &str, is_unknown: bool) -> Verdict {
        let Some((listener, key)) = longest_prefix(self.listeners(), rest) else {
            let mapped = self.given.get(MAP).into_iter().flat_map(|map| map.split(','));
            let mapped = mapped.filter_map(|pair| Some(pair.split_once(':')?.0.trim()));
            let between = self.config.inter_broker_listener.as_deref();
            if longest_prefix(mapped.chain(between), rest).is_some() {
                return Verdict::Unused("this node does not have that listener");
            }
            let names = self.listeners().collect::<Vec<_>>().join(", ");
            return Verdict::Refused(format!(
                "names none of this node's listeners ({names}); {IN_VARIABLES}"
            ));
        };
        let (mechanism, key) =
            mechanism_key(key).map_or((None, key), |(mechanism, key)| (Some(mechanism), key));
        let protocol = self.config.security_protocol(listener);
        let is_tls = key.starts_with("ssl.");
        let has_layer = if is_tls { protocol.uses_tls() } else { protocol.uses_sasl() };
        let restricts =
            [JAAS, ENABLED].contains(&key) || key == CLIENT_AUTH && !value.eq_ignore_ascii_case("none");
        match mechanism {
            // Only the name of the listener looks like security, or the value has been compared with the default.
            _ if !is_security_key(key) && !is_unknown => Verdict::Fine,
            _ if known_key(key).is_some_and(|known| matches!(known.fate, Fate::Refused(_))) => Verdict::Fine,
            _ if known_key(key).is_none() && (is_unknown || !key.starts_with("sasl.")) => {
                Verdict::Refused(format!("is not a known listener setting; {IN_VARIABLES}"))
            }
            _ if !is_tls && !is_per_listener(key) => {
                Verdict::Refused(format!("cannot be set for one listener; write {key}"))
            }
            _ if restricts && protocol == SecurityProtocol::Plaintext => Verdict::Refused(format!(
                "asks for authentication, but listener {listener} uses PLAINTEXT; change {MAP} or remove this key"
            )),
            _ if !has_layer && is_tls => Verdict::Unused("that listener does not use TLS"),
            _ if !has_layer => Verdict::Unused("that listener does not use SASL"),
            None if [JAAS, HANDLER].contains(&key) => Verdict::Refused(needs_mechanism(key)),
            None => Verdict::Known,
            Some(mechanism) => match of_mechanism(mechanism, key) {
                Verdict::Known if self.is_unused(listener, mechanism) => {
                    Verdict::Unused("that mechanism is not enabled on the listener")
                }
                verdict => verdict,
            },
        }
    }

    /// Kafka refuses every listener without a protocol. Klamm takes it for `PLAINTEXT`, unless security was evidently intended.
    fn unmapped_listener(&self) -> Option<ConfigError> {
        if self.given.contains_key(MAP) {
            return None;
        }
        let has_settings = self.given.keys().any(|key| key.starts_with("ssl.") || key.starts_with("sasl."));
        let mut names = self.config.broker_listeners().map(|listener| &listener.name);
        let name = names.find(|name| {
            let is_secure_name = ["SSL", "TLS", "SASL", "SECURE"].iter().any(|word| name.contains(word));
            SecurityProtocol::parse(name).is_none()
                && (has_settings || is_secure_name && !name.contains("INSECURE"))
        })?;
        Some(ConfigError::value(
            MAP,
            format!("is missing, so listener {name} would use PLAINTEXT; give it a protocol"),
        ))
    }

    fn listeners(&self) -> impl Iterator<Item = &str> {
        let own = self.config.listeners.iter().map(|listener| &listener.name);
        let is_remote = |name: &&Str| !self.config.listeners.iter().any(|listener| listener.name == **name);
        own.chain(self.config.controller_listeners.iter().filter(is_remote)).map(|name| &**name)
    }

    fn uses(&self, wanted: impl Fn(SecurityProtocol) -> bool) -> bool {
        self.config.secured_listeners.values().any(|protocol| wanted(*protocol))
    }

    /// Neither clients nor this node authenticate with a mechanism on a listener.
    fn is_unused(&self, listener: &str, mechanism: Mechanism) -> bool {
        let sasl = &self.config.sasl;
        let is_own = [&sasl.at_brokers, &sasl.at_controllers]
            .into_iter()
            .flatten()
            .any(|own| own.mechanism == mechanism);
        !is_own && !sasl.listeners.get(listener).is_some_and(|enabled| enabled.contains_key(&mechanism))
    }
}

const IN_VARIABLES: &str =
    "check the spelling (in an environment variable, write __ for an underscore and ___ for a dash)";

fn not_known(key: &str) -> Verdict {
    let next = match intended(key) {
        Some(known) => format!("did you mean {known}?"),
        None => "correct or remove it".into(),
    };
    Verdict::Refused(format!("looks like a security setting, but Klamm has no such key; {next}"))
}

fn needs_mechanism(key: &str) -> String {
    format!("would be ignored; write listener.name.NAME.MECHANISM.{key}")
}

fn is_per_listener(key: &str) -> bool {
    let is_global = key.starts_with("sasl.mechanism.") || key == "sasl.server.max.receive.size";
    key == REAUTH || key.starts_with("sasl.") && !is_global
}

/// Whether a key makes sense after the name of a mechanism.
fn of_mechanism(mechanism: Mechanism, key: &str) -> Verdict {
    let fits = match key {
        _ if key.starts_with("sasl.oauthbearer.") => mechanism == Mechanism::OAuthBearer,
        _ if key.starts_with("sasl.kerberos.") => mechanism == Mechanism::Gssapi,
        _ => key != ENABLED && is_per_listener(key),
    };
    if fits {
        Verdict::Known
    } else {
        Verdict::Refused(format!("{key} cannot be set for the mechanism {mechanism}"))
    }
}

/// Splits `MECHANISM.KEY`.
fn mechanism_key(key: &str) -> Option<(Mechanism, &str)> {
    let (mechanism, key) = key.split_once('.')?;
    Some((Mechanism::parse(mechanism)?, key))
}

/// Splits `NAME.KEY` at the longest of the given names.
fn longest_prefix<'a, 'b>(names: impl Iterator<Item = &'a str>, text: &'b str) -> Option<(&'a str, &'b str)> {
    let split =
        |name: &'a str| Some((name, text.strip_prefix(&*name.to_ascii_lowercase())?.strip_prefix('.')?));
    names.filter_map(split).max_by_key(|(name, _)| name.len())
}
