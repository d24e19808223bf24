//! The listener of the node by which its console reaches the cluster.

use klamm_core::config::{Config, Listener, SecurityProtocol};
use klamm_core::security::sasl::{Mechanism, Scram};

use crate::client_properties::ClientProperties;
use crate::connection::ClusterOptions;
use crate::exit::Failure;

/// Mechanisms for people with a password, the safest first.
const BY_PASSWORD: [Mechanism; 3] =
    [Mechanism::Scram(Scram::Sha512), Mechanism::Scram(Scram::Sha256), Mechanism::Plain];
/// What the node knows of TLS and its console needs, too. The node's own key is not among it: nobody may act in its name.
const TLS_KEYS: [&str; 6] = [
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.type",
    "ssl.truststore.certificates",
    "ssl.endpoint.identification.algorithm",
    "ssl.enabled.protocols",
];
/// Nobody waits longer for a page, in milliseconds.
const PATIENCE_MS: u32 = 5_000;

/// Where, and what is spoken there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Door {
    address: String,
    protocol: SecurityProtocol,
    /// How people can log in there; empty if nobody has to.
    pub(super) mechanisms: Vec<Mechanism>,
    tls: Vec<(String, String)>,
}

impl Door {
    /// The best of a node's listeners for clients: one where people log in with a password, or else one that asks nobody. `None` if
    /// there is neither.
    pub(super) fn of(config: &Config) -> Option<Self> {
        let between_brokers = config.inter_broker_listener_name();
        let mut doors: Vec<(bool, Self)> = config
            .broker_listeners()
            .filter_map(|listener| {
                Some((Some(&listener.name) == between_brokers.as_ref(), Self::at(config, listener)?))
            })
            .collect();
        // Other brokers are surely reached by the one that they use among themselves.
        doors.sort_by_key(|(is_between, door)| (door.mechanisms.is_empty(), !is_between));
        doors.into_iter().next().map(|(_, door)| door)
    }

    fn at(config: &Config, listener: &Listener) -> Option<Self> {
        let protocol = config.security_protocol(&listener.name);
        let known = config.sasl.listeners.get(&listener.name);
        let is_known = |mechanism: &Mechanism| known.is_some_and(|known| known.contains_key(mechanism));
        let mechanisms: Vec<Mechanism> = BY_PASSWORD.into_iter().filter(is_known).collect();
        if protocol.uses_sasl() && mechanisms.is_empty() {
            return None;
        }
        let prefix = format!("listener.name.{}.", listener.name.to_lowercase());
        let value =
            |key: &str| config.given.get(format!("{prefix}{key}").as_str()).or_else(|| config.given.get(key));
        let tls = TLS_KEYS.iter().filter_map(|key| Some(((*key).to_owned(), value(key)?.to_string())));
        let host = &listener.advertised_host;
        let host = if host.contains(':') { format!("[{host}]") } else { host.to_string() };
        Some(Self {
            address: format!("{host}:{}", listener.advertised_port),
            protocol,
            mechanisms,
            tls: if protocol.uses_tls() { tls.collect() } else { Vec::new() },
        })
    }

    /// How a client gets in, as this user where there are users.
    pub(super) fn options(&self, login: Option<(Mechanism, &str, &str)>) -> Result<ClusterOptions, Failure> {
        let mut pairs = vec![("security.protocol".to_owned(), self.protocol.name().to_owned())];
        pairs.extend(self.tls.iter().cloned());
        if let Some((mechanism, user, password)) = login {
            for (key, value) in
                [("sasl.mechanism", mechanism.name()), ("sasl.username", user), ("sasl.password", password)]
            {
                pairs.push((key.to_owned(), value.to_owned()));
            }
        }
        let properties = ClientProperties::given(pairs)?;
        Ok(ClusterOptions::of(&self.address).with(properties)?.within_ms(Some(PATIENCE_MS)))
    }
}

#[cfg(test)]
mod tests {
    use klamm_core::config::Settings;

    use super::*;

    fn door(lines: &[(&str, &str)]) -> Option<Door> {
        let settings = Settings::from_properties(Config::default(), lines.iter().copied());
        Door::of(&settings.unwrap_or_else(|errors| panic!("{errors:?}")).config)
    }

    /// Goal: people are asked who they are wherever brokers can be told.
    #[test]
    fn a_listener_with_logins_is_preferred() {
        let plain = door(&[("listeners", "PLAINTEXT://h:1")]).expect("one");
        assert_eq!((plain.address.as_str(), plain.mechanisms.len()), ("h:1", 0));
        let both = [
            ("listeners", "PLAINTEXT://h:1,SASL_PLAINTEXT://h:2"),
            ("sasl.enabled.mechanisms", "SCRAM-SHA-256,OAUTHBEARER"),
            ("sasl.oauthbearer.jwks.endpoint.url", "https://issuer.example/keys"),
        ];
        let secured = door(&both).expect("one");
        assert_eq!((secured.address.as_str(), secured.mechanisms.len()), ("h:2", 1));
    }
}
