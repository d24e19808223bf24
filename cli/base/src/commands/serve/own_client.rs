//! The client settings with which the audit log and the services of this process reach its broker, as the node itself.

use klamm_cli_common::services::Security;
use klamm_core::config::Config;
use klamm_core::edge::ListenerKind;
use klamm_core::security::sasl::Mechanism;

use crate::client_properties::ClientProperties;
use crate::properties::Properties;

pub(super) type Pairs = Vec<(String, String)>;

/// The node as a client of its inter-broker listener.
#[derive(Clone)]
pub(super) struct OwnClient {
    /// The index of that listener.
    pub(super) listener: usize,

    pub(super) properties: Pairs,
    /// The host settings for services, if the listener uses SASL.
    services: Option<Pairs>,
}

impl OwnClient {
    /// `None` if the node is no broker, or has no credentials for itself.
    pub(super) fn of(given: &Properties, config: &Config) -> Option<Self> {
        let name = config.inter_broker_listener_name().filter(|_| config.roles.broker)?;
        let listener = config.listeners.iter().position(|listener| listener.name == name)?;
        let protocol = config.security_protocol(&name);
        let credentials = config.sasl.credentials(ListenerKind::Broker).filter(|_| protocol.uses_sasl());
        if protocol.uses_sasl() && credentials.is_none() {
            return None;
        }

        let own = of_listener(given, &name, credentials.map(|credentials| credentials.mechanism));
        let select = |starts: &[&str]| -> Pairs {
            own.iter()
                .filter(|(key, _)| {
                    ClientProperties::knows(key) && starts.iter().any(|start| key.starts_with(start))
                })
                .cloned()
                .collect()
        };
        let stores = if protocol.uses_tls() { select(&["ssl.key", "ssl.truststore."]) } else { Vec::new() };

        let mut properties =
            [stores.clone(), select(&["ssl.endpoint."]), pairs([("security.protocol", protocol.name())])]
                .concat();
        if let Some(credentials) = credentials {
            properties.extend(pairs([("sasl.mechanism", credentials.mechanism.name())]));
            properties.extend(match credentials.mechanism {
                Mechanism::Plain | Mechanism::Scram(_) => pairs([
                    ("sasl.username", &credentials.username),
                    ("sasl.password", credentials.password.text()?),
                ]),
                Mechanism::OAuthBearer | Mechanism::Gssapi => {
                    select(&["sasl.jaas.", "sasl.login.", "sasl.kerberos.", "sasl.oauthbearer."])
                }
            });
        }

        let services = credentials.map(|_| [stores, access_settings(config, &name, &own)].concat());
        Some(Self { listener, properties, services })
    }

    /// The settings of a service that has the node's identity.
    pub(super) fn security(&self) -> Option<Security> {
        Some(Security { client: self.properties.clone(), host: self.services.clone()? })
    }
}

pub(super) fn pairs<const N: usize>(list: [(&str, &str); N]) -> Pairs {
    list.map(|(key, value)| (key.to_owned(), value.to_owned())).into()
}

/// The keys without their prefixes, from the most general to the most specific.
fn of_listener(given: &Properties, listener: &str, mechanism: Option<Mechanism>) -> Pairs {
    let (listener, mechanism) =
        (format!("listener.name.{listener}."), format!("{}.", mechanism.map_or("", Mechanism::name)));
    let prefixes = ["", &mechanism, &listener, &format!("{listener}{mechanism}")].map(str::to_lowercase);
    let stripped = |prefix: &String| -> Pairs {
        given
            .pairs()
            .filter_map(|(key, value)| {
                Some((key.to_lowercase().strip_prefix(prefix)?.to_owned(), value.to_owned()))
            })
            .collect()
    };
    prefixes.iter().flat_map(stripped).collect()
}

/// Services check passwords with the listener's strongest mechanism, and as often as the listener does.
fn access_settings(config: &Config, listener: &str, own: &Pairs) -> Pairs {
    let mut settings =
        pairs([("authentication.method", "CLUSTER"), ("klamm.access.external.trust.system", "true")]);
    let mechanisms = config.sasl.listeners.get(listener).into_iter().flatten();
    if let Some((mechanism, rules)) =
        mechanisms.rev().find(|(mechanism, _)| matches!(mechanism, Mechanism::Plain | Mechanism::Scram(_)))
    {
        settings.extend(pairs([("klamm.access.sasl.mechanism", mechanism.name())]));
        if rules.max_reauth_ms > 0 {
            settings.extend(pairs([(
                "klamm.access.max.age.ms",
                &rules.max_reauth_ms.clamp(1_000, 3_600_000).to_string(),
            )]));
        }
    }

    let claim = own
        .iter()
        .rfind(|(key, _)| key.trim_start_matches("oauthbearer.") == "sasl.oauthbearer.sub.claim.name");
    settings
        .extend(claim.map(|(_, name)| ("klamm.access.sasl.oauthbearer.sub.claim.name".into(), name.clone())));
    settings
}
