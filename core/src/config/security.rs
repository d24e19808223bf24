//! How the listeners are secured, and who may do what: `listener.security.protocol.map` and its relatives.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use klamm_wire::Str;

use super::key::ConfigError;
use super::listeners::name_of;
use super::tls::{Given, TlsSettings};
use super::value::{Check, Kind, Value, parse_checked};
use super::{Config, SecurityProtocol};
use crate::security::CertificateNames;
use crate::security::acl::{Authorizer, STANDARD_AUTHORIZER};

const MAP: &str = "listener.security.protocol.map";
const INTER_BROKER: &str = "security.inter.broker.protocol";
const CLIENT_AUTH: &str = "ssl.client.auth";
const RULES: &str = "ssl.principal.mapping.rules";
const AUTHORIZER: &str = "authorizer.class.name";
const SUPER_USERS: &str = "super.users";
const EVERYONE: &str = "allow.everyone.if.no.acl.found";

/// The keys read here.
const KEYS: [&str; 5] = [AUTHORIZER, EVERYONE, INTER_BROKER, MAP, SUPER_USERS];

/// Whether a key is read here, in whatever letters.
pub(super) fn reads(name: &str) -> bool {
    KEYS.iter().any(|key| key.eq_ignore_ascii_case(name))
}

/// Reads who may do what. Without `authorizer.class.name` everybody may do everything, and whatever says otherwise is refused.
///
/// Kafka: `StandardAuthorizer.configure`.
pub(super) fn access(given: &BTreeMap<Str, Str>, config: &mut Config) -> Vec<ConfigError> {
    let mut errors = Vec::new();
    // Kafka does not listen to a key in other letters; whoever has written it means it.
    let get =
        |key: &str| given.iter().find(|(name, text)| name.eq_ignore_ascii_case(key) && !text.is_empty());
    let mut authorizer = Authorizer::default();
    if let Some((key, text)) = get(SUPER_USERS) {
        match Authorizer::parse_super_users(text) {
            Ok(users) => authorizer.super_users = users,
            Err(part) => {
                let reason = format!(
                    "'{part}' is not of the form TYPE:NAME, such as User:admin; separate \
                         principals with semicolons"
                );
                errors.push(ConfigError::value(key, reason));
            }
        }
    }
    if let Some((key, text)) = get(EVERYONE) {
        match parse_checked(Kind::Boolean, Check::Any, text) {
            Ok(value) => authorizer.allow_if_no_acl = matches!(value, Value::Boolean(true)),
            Err(reason) => errors.push(ConfigError::value(key, reason)),
        }
    }
    match get(AUTHORIZER) {
        Some((_, class)) if **class == *STANDARD_AUTHORIZER => config.authorizer = Some(authorizer),
        Some((key, class)) => {
            let reason = format!("{class} is not supported; use {STANDARD_AUTHORIZER}");
            errors.push(ConfigError::value(key, reason));
        }
        None => {
            let open = format!(
                "but without {AUTHORIZER}={STANDARD_AUTHORIZER} all users are allowed every \
                 operation"
            );
            if let Some((key, users)) = get(SUPER_USERS) {
                errors.push(ConfigError::value(key, format!("names '{users}' as super users, {open}")));
            }
            if let Some((key, _)) = get(EVERYONE).filter(|_| !authorizer.allow_if_no_acl && errors.is_empty())
            {
                errors.push(ConfigError::value(key, format!("is false, {open}")));
            }
        }
    }
    errors
}

/// Finds out what each listener speaks. Refuses what is not there, and contradictions between the keys.
///
/// A listener has the protocol that the map gives it; without a map, the one it is named after; else `PLAINTEXT`.
pub(super) fn listeners(given: &BTreeMap<Str, Str>, config: &mut Config) -> Vec<ConfigError> {
    let mut errors = Vec::new();
    let map = match given.get(MAP).map(|text| parse(text)).transpose() {
        Ok(map) => map,
        Err(error) => return [error].into(),
    };
    let own = config.listeners.iter().map(|listener| &listener.name);
    let mut names: Vec<Str> = own.chain(&config.controller_listeners).cloned().collect();
    names.sort();
    names.dedup();
    for name in names {
        let mapped = map.as_ref().map(|map| map.get(&name).copied());
        let protocol = match (mapped, SecurityProtocol::parse(&name)) {
            // Kafka's default map has the protocols themselves, also where it is replaced by one without them.
            (Some(Some(protocol)), _) | (_, Some(protocol)) => protocol,
            (None, None) => continue,
            (Some(None), None) => {
                errors.push(ConfigError::value(MAP, format!("has no entry for listener {name}")));
                continue;
            }
        };
        if protocol != SecurityProtocol::Plaintext {
            config.secured_listeners.insert(name, protocol);
        }
    }
    if let Some(text) = given.get(INTER_BROKER)
        && let Err(reason) = between_brokers(given, config, text)
    {
        errors.push(ConfigError::value(INTER_BROKER, reason));
    }
    errors
}

/// Brokers find each other by the listener that is called after their protocol, or else by the first one that speaks it.
fn between_brokers(given: &BTreeMap<Str, Str>, config: &mut Config, text: &str) -> Result<(), String> {
    if given.contains_key("inter.broker.listener.name") {
        return Err("inter.broker.listener.name is also set; remove one of them".into());
    }
    let protocol = protocol_of(text)?;
    let speaks = |name: &Str| config.security_protocol(name) == protocol;
    let names = config.broker_listeners().map(|listener| &listener.name).filter(|name| speaks(name));
    let names: Vec<Str> = names.cloned().collect();
    let named = names.iter().find(|name| &***name == protocol.name()).or(names.first()).cloned();
    if named.is_none() && config.roles.broker {
        return Err(format!("no broker listener uses {protocol}"));
    }
    config.inter_broker_listener = named;
    Ok(())
}

fn protocol_of(text: &str) -> Result<SecurityProtocol, String> {
    let names = SecurityProtocol::ALL.map(SecurityProtocol::name).join(", ");
    SecurityProtocol::parse(text).ok_or_else(|| format!("'{text}' is not one of {names}"))
}

/// A key of one listener: as `listener.name.NAME.KEY` if that is given, or else as it counts for all of them.
///
/// Kafka: `AbstractConfig.valuesWithPrefixOverride`.
fn of_listener<'a>(given: &'a BTreeMap<Str, Str>, listener: &str, key: &str) -> Option<Given<'a>> {
    let own = format!("listener.name.{listener}.{key}");
    let find = |wanted: &str| given.iter().find(|(name, _)| name.eq_ignore_ascii_case(wanted));
    find(&own).or_else(|| find(key)).map(|(name, value)| (name.clone(), &**value))
}

/// What the listeners speak TLS with, and who their clients are by their certificates.
pub(super) fn tls(
    given: &BTreeMap<Str, Str>,
    config: &mut Config,
) -> (BTreeMap<Str, TlsSettings>, Vec<ConfigError>) {
    let (mut tls, mut errors) = (BTreeMap::new(), Vec::new());
    for (name, protocol) in config.secured_listeners.iter().filter(|(_, protocol)| protocol.uses_tls()) {
        let find = |key: &str| {
            let found = of_listener(given, name, key);
            // Who logs in need not show a certificate, too, unless the listener says so. Source: KIP-684.
            found.filter(|(given, _)| key != CLIENT_AUTH || !protocol.uses_sasl() || **given != *key)
        };
        match TlsSettings::read(find) {
            Ok(settings) => {
                let is_own = config.listeners.iter().any(|listener| listener.name == *name);
                if is_own && settings.keystore.is_none() {
                    let reason =
                        format!("is missing: listener {name} uses {protocol} and needs a certificate");
                    errors.push(ConfigError::value("ssl.keystore.location", reason));
                }
                tls.insert(name.clone(), settings);
            }
            Err(wrong) => {
                errors.extend(wrong.into_iter().filter(|error| !errors.contains(error)).collect::<Vec<_>>())
            }
        }
        if let Some((key, rules)) = find(RULES).filter(|(_, rules)| !rules.is_empty()) {
            match CertificateNames::parse(rules) {
                Ok(rules) => drop(config.certificate_names.insert(name.clone(), rules)),
                Err(reason) => errors.push(ConfigError::value(&key, reason)),
            }
        }
    }
    (tls, errors)
}

/// Reads `NAME:PROTOCOL,...`.
fn parse(text: &str) -> Result<BTreeMap<Str, SecurityProtocol>, ConfigError> {
    let mut map = BTreeMap::new();
    for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
        let Some((name, protocol)) = part.split_once(':') else {
            return Err(ConfigError::value(MAP, format!("'{part}' is not of the form NAME:PROTOCOL")));
        };
        let name = name_of(name);
        let protocol = protocol_of(protocol).map_err(|reason| ConfigError::value(MAP, reason))?;
        if map.insert(name.clone(), protocol).is_some() {
            return Err(ConfigError::value(MAP, format!("listener {name} is listed twice")));
        }
    }
    Ok(map)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{ClientAuth, Settings, StorePlace};

    fn refused(properties: &[(&str, &str)]) -> Option<(String, String)> {
        let errors = Settings::from_properties(Config::default(), properties.iter().copied()).err()?;
        Some((String::from(&*errors[0].key), errors[0].reason.clone()))
    }

    /// Goal: the files that Kafka ships work, with names of their own for listeners.
    #[test]
    fn plaintext_under_any_name_is_fine() {
        let map = "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL";
        assert_eq!(refused(&[(MAP, map)]), None);
        assert_eq!(refused(&[(MAP, "IN:PLAINTEXT"), ("listeners", "IN://:1")]), None);
        assert_eq!(refused(&[("listeners", "IN://:1"), (INTER_BROKER, "plaintext")]), None);
        assert_eq!(refused(&[(MAP, "in:plaintext"), ("listeners", "In://:1")]), None);
    }

    /// Goal: whoever asks for a protocol gets it in any letters, and one that is secured is known as that.
    #[test]
    fn protocols_have_names() {
        for protocol in SecurityProtocol::ALL {
            assert_eq!(SecurityProtocol::parse(&protocol.name().to_lowercase()), Some(protocol));
            let secured = (protocol.uses_tls(), protocol.uses_sasl());
            assert_eq!(secured, (protocol.name().ends_with("SSL"), protocol.name().starts_with("SASL")));
        }
        assert_eq!(SecurityProtocol::parse("TLS"), None);
        assert_eq!(Config::default().security_protocol("PLAINTEXT"), SecurityProtocol::Plaintext);
    }

    /// Goal: a listener that was meant to be secured is never served in the clear.
    #[test]
    fn what_would_have_to_be_secured_is_refused() {
        for (properties, key, word) in [
            (
                &[(MAP, "IN:SASL_SSL"), ("listeners", "IN://:1")][..],
                "sasl.enabled.mechanisms",
                "GSSAPI cannot be used",
            ),
            (&[("listeners", "SASL_SSL://:1")], "sasl.enabled.mechanisms", "GSSAPI cannot be used"),
            (
                &[("listeners", "SASL_SSL://:1"), ("sasl.enabled.mechanisms", "SCRAM-SHA-256")],
                "ssl.keystore.location",
                "needs a certificate",
            ),
            (&[("listeners", "ssl://:1")], "ssl.keystore.location", "needs a certificate"),
            (&[(MAP, "in:ssl"), ("listeners", "IN://:1")], "ssl.keystore.location", "needs a certificate"),
            (&[(MAP, "OUT:PLAINTEXT"), ("listeners", "IN://:1")], MAP, "no entry for listener IN"),
            (&[(MAP, "IN:TLS")], MAP, "'TLS' is not one of"),
            (&[(MAP, "IN")], MAP, "not of the form"),
            (&[(MAP, "IN:SSL,IN:PLAINTEXT")], MAP, "twice"),
            (&[(INTER_BROKER, "SSL")], INTER_BROKER, "SSL"),
            (
                &[(INTER_BROKER, "PLAINTEXT"), ("inter.broker.listener.name", "PLAINTEXT")],
                INTER_BROKER,
                "remove one of them",
            ),
        ] {
            let (refused_key, reason) = refused(properties).expect(word);
            assert_eq!(refused_key, key, "{properties:?}");
            assert!(reason.contains(word), "{reason}");
        }
    }
    /// Goal: the lines that Kafka's authorizer reads count, in whatever letters.
    #[test]
    fn kafkas_authorizer_is_known_by_its_name() {
        let authorizer = |lines: &[(&str, &str)]| {
            let settings = Settings::from_properties(Config::default(), lines.iter().copied());
            settings.expect("legal").config.authorizer
        };
        assert_eq!(authorizer(&[]), None);
        let read =
            authorizer(&[("Authorizer.Class.Name", STANDARD_AUTHORIZER), (SUPER_USERS, "User:a;User:b")]);
        let read = read.expect("there is one");
        assert_eq!((read.super_users.len(), read.allow_if_no_acl), (2, false));
        let open = authorizer(&[(AUTHORIZER, STANDARD_AUTHORIZER), (EVERYONE, "TRUE")]);
        assert!(open.expect("there is one").allow_if_no_acl);
        let wrong = refused(&[(AUTHORIZER, STANDARD_AUTHORIZER), (SUPER_USERS, "User:a,b;c")]);
        assert!(wrong.expect("c is nobody").1.contains("'c' is not of the form TYPE:NAME"));
    }

    /// Goal: a listener that speaks TLS has its own keys before those of all, in any letters. Source: KIP-103.
    #[test]
    fn listeners_have_keys_of_their_own() {
        let properties = [
            ("listeners", "IN://:1,OUT://:2"),
            (MAP, "IN:SSL,OUT:SSL"),
            (INTER_BROKER, "SSL"),
            ("ssl.keystore.location", "/all"),
            ("listener.name.in.ssl.keystore.location", "/in"),
            ("listener.name.OUT.ssl.client.auth", "required"),
            (RULES, "RULE:^CN=(.*?),.*$/$1/,DEFAULT"),
        ];
        let settings = Settings::from_properties(Config::default(), properties).expect("legal");
        let place = |name: &str| match &settings.tls[name].keystore.as_ref().expect("given").place {
            StorePlace::File(file) => file.clone(),
            text => panic!("{text:?} is no file"),
        };
        assert_eq!((&*place("IN"), &*place("OUT")), ("/in", "/all"));
        let auth = |name: &str| settings.tls[name].client_auth;
        assert_eq!((auth("IN"), auth("OUT")), (ClientAuth::None, ClientAuth::Required));
        assert_eq!(settings.config.certificate_names["IN"].apply("CN=a,O=b").as_deref(), Some("a"));
        assert_eq!(settings.config.inter_broker_listener.as_deref(), Some("IN"));
        assert_eq!((settings.unknown, settings.without_effect), (Vec::new(), Vec::new()));
    }

    /// Goal: nobody is served who should have been turned away, in whatever letters the file says so.
    #[test]
    fn what_asks_for_access_control_that_is_not_there_is_refused() {
        for (key, value) in [
            ("Authorizer.Class.Name", "org.example.Mine"),
            (SUPER_USERS, "User:admin"),
            ("SUPER.users", "User:admin"),
            (EVERYONE, "False"),
            ("principal.builder.class", "org.example.Mine"),
            ("listener.name.in.principal.builder.class", "org.example.Mine"),
            ("create.topic.policy.class.name", "org.example.Mine"),
        ] {
            assert_eq!(refused(&[(key, value)]).expect(key).0, key);
        }
        assert_eq!(refused(&[(EVERYONE, "TRUE"), (SUPER_USERS, ""), ("authorizer.class.name", "")]), None);
    }
}
