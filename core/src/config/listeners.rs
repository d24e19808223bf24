//! `listeners` and `advertised.listeners`.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use klamm_wire::Str;

use super::key::ConfigError;
use super::{Config, Listener};

/// An address with the name of its listener.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Endpoint {
    /// For example `PLAINTEXT`.
    pub name: Str,
    /// Empty for every interface.
    pub host: Str,
    /// 0 lets the system choose, for a listener that binds.
    pub port: u16,
}

/// The name of a listener or a protocol in the one spelling that is compared: case does not count.
///
/// Kafka: `ListenerName.normalised`.
pub(super) fn name_of(text: &str) -> Str {
    text.trim().to_ascii_uppercase().into()
}

/// Reads `NAME://host:port,...`; an IPv6 address stands in brackets.
pub(crate) fn parse(key: &str, text: &str) -> Result<Vec<Endpoint>, ConfigError> {
    let mut endpoints: Vec<Endpoint> = Vec::new();
    for part in text.split(',').map(str::trim) {
        let endpoint = parse_one(part).map_err(|reason| ConfigError::value(key, reason))?;
        if endpoints.iter().any(|other| other.name == endpoint.name) {
            return Err(ConfigError::value(key, format!("listener {} is listed twice", endpoint.name)));
        }
        // Where they are advertised, a balancer may stand in front of several.
        let is_taken = |other: &&Endpoint| {
            key == "listeners" && other.port == endpoint.port && other.host == endpoint.host
        };
        if let Some(other) = endpoints.iter().find(is_taken).filter(|other| other.port != 0) {
            let reason = format!("{} and {} have the same address", other.name, endpoint.name);
            return Err(ConfigError::value(key, reason));
        }
        endpoints.push(endpoint);
    }
    Ok(endpoints)
}

fn parse_one(text: &str) -> Result<Endpoint, String> {
    let malformed = || format!("'{text}' is not of the form NAME://host:port");
    let (name, address) = text.split_once("://").ok_or_else(malformed)?;
    let (host, port) = address.rsplit_once(':').ok_or_else(malformed)?;
    let host =
        host.strip_prefix('[').map_or(Some(host), |rest| rest.strip_suffix(']')).ok_or_else(malformed)?;
    if let Some(other) =
        host.chars().find(|letter| !letter.is_ascii_alphanumeric() && !"-%._:".contains(*letter))
    {
        return Err(format!(
            "'{host}' in '{text}' is not a valid host because it contains '{other}'; check for an \
             unreplaced placeholder"
        ));
    }
    let port = port.parse().map_err(|_| malformed())?;
    if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte)) {
        return Err(malformed());
    }
    Ok(Endpoint { name: name_of(name), host: host.into(), port })
}

/// What is told about a node's listeners.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Told {
    /// One for each that is bound.
    pub(crate) listeners: Vec<Listener>,
    /// Those that neither key gives a host: this machine's name belongs there, which only the driver knows.
    pub(crate) without_host: Vec<Str>,
}

/// What clients and other nodes are told: the advertised endpoint of each bound one, or the bound one itself. The address of
/// the first controller listener may stand among the voters instead.
///
/// Kafka: `KafkaConfig.effectiveAdvertisedControllerListeners` and `effectiveAdvertisedBrokerListeners`.
pub(crate) fn advertise(
    config: &Config,
    bound: &[Endpoint],
    advertised: Option<&[Endpoint]>,
) -> Result<Told, ConfigError> {
    const KEY: &str = "advertised.listeners";
    for endpoint in advertised.unwrap_or_default() {
        if !bound.iter().any(|other| other.name == endpoint.name) {
            return Err(ConfigError::value(KEY, format!("there is no listener named {}", endpoint.name)));
        }
    }
    let mut told = Told { listeners: Vec::new(), without_host: Vec::new() };
    for endpoint in bound {
        let named = advertised.and_then(|all| all.iter().find(|other| other.name == endpoint.name));
        let (name, shown) = (endpoint.name.clone(), named.unwrap_or(endpoint));
        let is_anywhere = matches!(&*shown.host, "0.0.0.0" | "::");
        let voter = config.quorum_voters.iter().find(|voter| voter.id == config.node_id);
        let (host, port) = match voter {
            Some(voter)
                if named.is_none()
                    && (is_anywhere || shown.host.is_empty())
                    && config.controller_listeners.first() == Some(&name) =>
            {
                (voter.address.host.clone(), voter.address.port)
            }
            // Clients are told of these alone: who gives a list leaves out the others on purpose.
            _ if is_anywhere
                && (named.is_some() || advertised.is_none())
                && !config.is_controller_listener(&name) =>
            {
                let reason =
                    format!("clients cannot connect to {}; use an address that they can reach", shown.host);
                return Err(ConfigError::value(KEY, reason));
            }
            _ if is_anywhere || shown.host.is_empty() => {
                told.without_host.push(name.clone());
                ("127.0.0.1".into(), shown.port)
            }
            _ => (shown.host.clone(), shown.port),
        };
        told.listeners.push(Listener { name, advertised_host: host, advertised_port: port });
    }
    Ok(told)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::quorum::parse_voters;

    /// Goal: Kafka's spellings are read. Source: Kafka's `EndPoint` and the shipped server.properties.
    #[test]
    fn listeners_have_a_name_a_host_and_a_port() {
        let endpoint = |name: &str, host: &str, port| Endpoint { name: name.into(), host: host.into(), port };
        assert_eq!(parse("listeners", "Plaintext://:9092"), Ok([endpoint("PLAINTEXT", "", 9092)].into()));
        assert_eq!(
            parse("listeners", "A://localhost:1, B://[::1]:2"),
            Ok([endpoint("A", "localhost", 1), endpoint("B", "::1", 2)].into())
        );
        for wrong in ["", "localhost:9092", "A://localhost", "A://localhost:99999", "://h:1", "A://[::1:2"] {
            assert!(parse("listeners", wrong).is_err(), "{wrong}");
        }
        assert!(parse("listeners", "A://h:1,a://h:2").unwrap_err().reason.contains("twice"));
        assert!(parse("listeners", "A://h:1,B://h:1").unwrap_err().reason.contains("same address"));
        assert!(parse("advertised.listeners", "A://h:1,B://h:1").is_ok());
        assert!(parse("listeners", "A://h:0,B://h:0").is_ok(), "the system chooses two");
    }

    /// Goal: what a template was to be filled with is missed at once, not by clients.
    #[test]
    fn placeholders_are_no_hosts() {
        for host in ["${HOST_IP}", "<your-ip>", "{{ host }}", "$HOST", "my host", "@HOST@"] {
            let error = parse("advertised.listeners", &format!("A://{host}:9092")).unwrap_err();
            assert!(error.reason.contains("placeholder"), "{error}");
        }
    }

    /// Goal: a client never gets an address that only means something to the broker.
    #[test]
    fn what_is_advertised_can_be_connected_to() {
        let config = Config::default();
        let bound = parse("listeners", "A://:9092").expect("legal");
        let told = advertise(&config, &bound, None).expect("legal");
        assert_eq!(
            (&*told.listeners[0].advertised_host, &told.without_host[..]),
            ("127.0.0.1", &["A".into()][..])
        );
        let named = parse("advertised.listeners", "A://broker.example:19092").expect("legal");
        let told = advertise(&config, &bound, Some(&named)).expect("legal");
        let listener = &told.listeners[0];
        assert_eq!((&*listener.advertised_host, listener.advertised_port), ("broker.example", 19092));
        assert_eq!(told.without_host, []);
        let everywhere = parse("listeners", "A://0.0.0.0:9092").expect("legal to bind");
        assert!(advertise(&config, &everywhere, None).is_err());
        assert!(advertise(&config, &bound, Some(&everywhere)).is_err());
        let other = parse("advertised.listeners", "B://h:1").expect("legal");
        assert!(advertise(&config, &bound, Some(&other)).is_err(), "nobody listens there");
    }

    /// Goal: a controller need not be advertised, wherever it listens: what most compose files have. The voters say where it is.
    #[test]
    fn controllers_are_found_without_being_advertised() {
        let mut config = Config { controller_listeners: ["C".into()].into(), ..Config::default() };
        let bound = parse("listeners", "A://0.0.0.0:9092,C://0.0.0.0:9093").expect("legal to bind");
        let named = parse("advertised.listeners", "A://h:9092").expect("legal");
        let controller = |config: &Config| {
            let told = advertise(config, &bound, Some(&named)).expect("legal");
            (told.listeners[1].advertised_host.clone(), told.listeners[1].advertised_port, told.without_host)
        };
        assert_eq!(controller(&config), ("127.0.0.1".into(), 9093, ["C".into()].into()));
        config.quorum_voters = parse_voters("1@node-1:19093").expect("legal");
        assert_eq!(controller(&config), ("node-1".into(), 19093, [].into()));
    }
}
