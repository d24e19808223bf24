//! `ssl.*` keys of a broker that apply to none of its listeners. Each is reported.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use klamm_wire::Str;

use super::Config;
use super::key::ConfigError;
use super::known_keys::{Fate, key_of_listener, known_key};

const CLIENT_AUTH: &str = "ssl.client.auth";

/// The keys, by how they are reported.
#[derive(Debug, Default)]
pub(super) struct Unused {
    pub(super) without_effect: Vec<(Str, &'static str)>,
    pub(super) warnings: Vec<ConfigError>,
    pub(super) errors: Vec<ConfigError>,
}

/// Finds them, once the protocols of the listeners are known.
pub(super) fn find(given: &BTreeMap<Str, Str>, config: &Config) -> Unused {
    let tls = || config.secured_listeners.iter().filter(|(_, protocol)| protocol.uses_tls());
    // The HTTP listeners inherit keys without a prefix.
    let has_https = config.http.tls.is_some() || config.http.console_tls.is_some();
    let mut unused = Unused::default();
    for (key, value) in given {
        let lower = key.to_ascii_lowercase();
        let Some(known) = known_key(&lower).or_else(|| key_of_listener(&lower)) else { continue };
        if !known.name.starts_with("ssl.") || !matches!(known.fate, Fate::OfListener(_)) {
            continue;
        }
        let prefix = &lower[..lower.len() - known.name.len()];
        let listener = prefix.strip_prefix("listener.name.").map(|name| name.trim_end_matches('.'));
        let asks_for_certificates =
            known.name == CLIENT_AUTH && !value.is_empty() && !value.eq_ignore_ascii_case("none");
        match listener {
            _ if tls().next().is_none() && !has_https => {
                unused.without_effect.push((key.clone(), "no listener uses TLS"))
            }
            Some(listener) if tls().any(|(name, _)| name.eq_ignore_ascii_case(listener)) => {}
            // A typing error would leave the intended listener without client authentication.
            Some(listener) if asks_for_certificates && !is_mapped(given, listener) => {
                let reason =
                    format!("there is no TLS listener named {listener}: correct the name, or remove the key");
                unused.errors.push(ConfigError::value(key, reason));
            }
            Some(_) => {
                unused.without_effect.push((key.clone(), "this node has no TLS listener of this name"))
            }
            None if asks_for_certificates && tls().all(|(_, protocol)| protocol.uses_sasl()) => {
                let reason = "does not apply to SASL_SSL listeners, as in Kafka: set listener.name.NAME.ssl.client.auth";
                unused.warnings.push(ConfigError::value(key, reason));
            }
            None => {}
        }
    }
    unused
}

/// Whether the protocol map names a listener. Nodes with different roles may share their configuration.
fn is_mapped(given: &BTreeMap<Str, Str>, listener: &str) -> bool {
    let entries = given.get("listener.security.protocol.map").into_iter().flat_map(|map| map.split(','));
    entries
        .filter_map(|entry| entry.split_once(':'))
        .any(|(name, _)| name.trim().eq_ignore_ascii_case(listener))
}
