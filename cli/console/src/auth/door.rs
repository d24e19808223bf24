//! The Kafka listener through which visitors reach the cluster with their own passwords.

use std::net::UdpSocket;

use klamm_core::config::{Config, Listener, SecurityProtocol};
use klamm_core::security::acl::Host;
use klamm_core::security::sasl::{Mechanism, Scram};

use klamm_cli_base::client_properties::ClientProperties;
use klamm_cli_base::connection::ClusterOptions;
use klamm_cli_base::exit::{Exit, Failure};

use crate::REQUEST_TIMEOUT_MS;

/// Mechanisms for people with a password, the safest first.
pub(super) const BY_PASSWORD: [Mechanism; 3] =
    [Mechanism::Scram(Scram::Sha512), Mechanism::Scram(Scram::Sha256), Mechanism::Plain];
/// The TLS settings that are taken from a client's properties.
const TLS_KEYS: [&str; 13] = [
    "ssl.cipher.suites",
    "ssl.enabled.protocols",
    "ssl.endpoint.identification.algorithm",
    "ssl.key.password",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.keystore.type",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.type",
];

/// An address and its security settings.
#[derive(Clone)]
pub(crate) struct Door {
    address: String,
    protocol: SecurityProtocol,
    /// How people can log in there; empty if nobody has to.
    pub(super) mechanisms: Vec<Mechanism>,
    /// How the listener is verified. The node's own key is not among it: a visitor must not act in the node's name.
    tls: Vec<(String, String)>,
}

impl Door {
    /// The listeners that the console can use, the inter-broker listener first because all brokers are reachable on it: all that accept
    /// passwords, or else one without authentication.
    ///
    /// # Errors
    /// There is none: why, and what to do.
    pub(super) fn all(config: &Config) -> Result<Vec<Self>, String> {
        let chosen = config.http.broker_listener.as_ref();
        let mut listeners: Vec<&Listener> = config
            .broker_listeners()
            .filter(|listener| chosen.is_none_or(|name| *name == listener.name))
            .collect();
        let between_brokers = config.inter_broker_listener_name();
        listeners.sort_by_key(|listener| Some(&listener.name) != between_brokers.as_ref());
        let (mut doors, mut reasons) = (Vec::new(), Vec::new());
        for listener in listeners {
            match Self::at(config, listener, &BY_PASSWORD) {
                Ok(door) => doors.push(door),
                Err(reason) => reasons.push(format!("Listener {} {reason}.", listener.name)),
            }
        }
        if doors.iter().any(|door| !door.mechanisms.is_empty()) {
            doors.retain(|door| !door.mechanisms.is_empty());
        } else {
            doors.truncate(1);
        }
        if doors.is_empty() {
            return Err(format!(
                "The console logs in with a password, and this broker has no listener for that. {} Add a SASL_SSL listener with \
                 SCRAM-SHA-512 that does not require client certificates, or use the command line with --command-config.",
                reasons.join(" ")
            ));
        }
        Ok(doors)
    }

    /// The listener that accepts OAuth tokens, and the claim by which it names their users.
    pub(super) fn for_tokens(config: &Config) -> Option<(Self, String)> {
        let chosen = config.http.broker_listener.as_ref();
        let mut listeners: Vec<&Listener> = config.broker_listeners().collect();
        listeners.sort_by_key(|listener| Some(&listener.name) != chosen);

        listeners.into_iter().find_map(|listener| {
            let rules =
                config.sasl.listeners.get(&listener.name)?.get(&Mechanism::OAuthBearer)?.tokens.as_ref()?;
            Some((
                Self::at(config, listener, &[Mechanism::OAuthBearer]).ok()?,
                rules.subject_claim.to_string(),
            ))
        })
    }

    /// How a client gets in with a delegation token.
    pub(super) fn with_delegation_token(&self, id: &str, password: &str) -> Result<ClusterOptions, Failure> {
        let module = format!(
            r#"org.apache.kafka.common.security.scram.ScramLoginModule required username="{id}" password="{password}" tokenauth="true";"#
        );
        self.client(
            self.properties(&[("sasl.mechanism", self.mechanisms[0].name()), ("sasl.jaas.config", &module)])?,
        )
    }

    pub(super) fn at(
        config: &Config,
        listener: &Listener,
        wanted: &[Mechanism],
    ) -> Result<Self, &'static str> {
        let protocol = config.security_protocol(&listener.name);
        let known = config.sasl.listeners.get(&listener.name);
        let is_known = |mechanism: &Mechanism| known.is_some_and(|known| known.contains_key(mechanism));
        let mechanisms: Vec<Mechanism> = wanted.iter().copied().filter(is_known).collect();
        if config.http.certificate_listeners.contains(&listener.name) {
            return Err("requires a client certificate");
        }
        if protocol.uses_sasl() && mechanisms.is_empty() {
            return Err("offers neither SCRAM nor PLAIN");
        }
        let host = &listener.advertised_host;
        let host = if host.contains(':') { format!("[{host}]") } else { host.to_string() };
        let trust = config.http.broker_trust.get(&listener.name).into_iter().flatten();
        Ok(Self {
            address: format!("{host}:{}", listener.advertised_port),
            protocol,
            mechanisms,
            tls: trust.map(|(key, value)| (key.to_string(), value.reveal().to_owned())).collect(),
        })
    }

    /// The listener that a client's settings describe. Their credentials are not used.
    pub(super) fn of_client(options: &ClusterOptions) -> Result<Self, Failure> {
        let properties = &options.properties;
        let protocol = properties.security_protocol()?;
        let named = properties.get("sasl.mechanism");
        let mechanisms = BY_PASSWORD
            .into_iter()
            .filter(|it| named.is_some_and(|name| name.eq_ignore_ascii_case(it.name())));
        let mechanisms: Vec<Mechanism> = mechanisms.collect();
        if !protocol.uses_sasl()
            || mechanisms.is_empty() && klamm_cli_base::console::single_sign_on().is_none()
        {
            let why = "the client settings use neither SCRAM nor PLAIN";
            return Err(Failure::new(Exit::Usage, "cannot use --kafka-login", why).next(
                "set security.protocol=SASL_SSL and sasl.mechanism=SCRAM-SHA-512 in --command-config",
            ));
        }
        properties.tls()?;
        let tls =
            TLS_KEYS.iter().filter_map(|key| Some(((*key).to_owned(), properties.get(key)?.to_owned())));
        Ok(Self { address: options.shown(), protocol, mechanisms, tls: tls.collect() })
    }

    /// The address that the broker sees the console's connections come from. May block to resolve a name.
    pub(super) fn source(&self) -> Host {
        // Connecting a datagram socket only selects the route: nothing is sent.
        let route = |any: &str| {
            let socket = UdpSocket::bind((any, 0)).ok()?;
            socket.connect(self.address.split(',').next()?).ok()?;
            Some(socket.local_addr().ok()?.ip().to_canonical())
        };
        route("::").or_else(|| route("0.0.0.0")).map_or_else(|| Host::Name("unknown".into()), Host::Address)
    }

    /// How a client gets in, as this user where there are users.
    pub(super) fn options(&self, login: Option<(Mechanism, &str, &str)>) -> Result<ClusterOptions, Failure> {
        self.client(match login {
            None => self.properties(&[])?,
            Some((mechanism @ Mechanism::OAuthBearer, _, token)) => {
                self.properties(&[("sasl.mechanism", mechanism.name())])?.with_token(token)
            }
            Some((mechanism, user, password)) => self.properties(&[
                ("sasl.mechanism", mechanism.name()),
                ("sasl.username", user),
                ("sasl.password", password),
            ])?,
        })
    }

    fn properties(&self, sasl: &[(&str, &str)]) -> Result<ClientProperties, Failure> {
        let mut pairs = vec![("security.protocol".to_owned(), self.protocol.name().to_owned())];
        pairs.extend(self.tls.iter().cloned());
        pairs.extend(sasl.iter().map(|&(key, value)| (key.to_owned(), value.to_owned())));
        ClientProperties::given(pairs)
    }

    fn client(&self, properties: ClientProperties) -> Result<ClusterOptions, Failure> {
        Ok(ClusterOptions::of(&self.address).with(properties)?.within_ms(Some(REQUEST_TIMEOUT_MS)))
    }
}

#[cfg(test)]
mod tests {
    use klamm_core::config::Settings;

    use super::*;

    fn door(lines: &[(&str, &str)]) -> Option<Door> {
        let settings = Settings::from_properties(Config::default(), lines.iter().copied());
        Door::all(&settings.unwrap_or_else(|errors| panic!("{errors:?}")).config).ok()?.into_iter().next()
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
