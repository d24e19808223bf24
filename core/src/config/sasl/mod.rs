//! Who may log in, and how this node logs in at others: `sasl.*`, and the JAAS texts of listeners.

mod oauth;
mod own;
#[cfg(test)]
mod tests;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use klamm_wire::{Secret, Str};

use super::Config;
use super::key::ConfigError;
use super::known_keys::known_key;
use crate::edge::ListenerKind;
use crate::security::jaas::{self, LoginModule};
use crate::security::kerberos::{KerberosNames, KerberosRules};
use crate::security::oauth_settings;
use crate::security::sasl::{Credentials, Mechanism};
use crate::security::ticket_source::{self, TicketSource};
use crate::security::token_options::TokenOptions;
use crate::security::token_source::TokenSource;
use crate::security::tokens::TokenRules;

const DELAY: &str = "connection.failed.authentication.delay.ms";
const REAUTH: &str = "connections.max.reauth.ms";
const ENABLED: &str = "sasl.enabled.mechanisms";
const JAAS: &str = "sasl.jaas.config";
const BETWEEN_BROKERS: &str = "sasl.mechanism.inter.broker.protocol";
const WITH_CONTROLLERS: &str = "sasl.mechanism.controller.protocol";
const RECEIVE: &str = "sasl.server.max.receive.size";
const HANDLER: &str = "sasl.server.callback.handler.class";
const LOGIN_HANDLER: &str = "sasl.login.callback.handler.class";
const LOCAL_RULES: &str = "sasl.kerberos.principal.to.local.rules";

const NO_CLASS: &str = "Klamm cannot load Java authentication classes";

/// Keys that may stand behind the names of a listener and of a mechanism.
const OF_ONE: [&str; 7] =
    [ENABLED, HANDLER, JAAS, LOCAL_RULES, LOGIN_HANDLER, REAUTH, ticket_source::SERVICE];

/// Kafka's classes that check signed tokens (since 4.0, and before) and unsecured ones.
const TOKEN_HANDLERS: [&str; 3] = [
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
    "org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
    oauth::UNSECURED_VALIDATOR,
];

/// Kafka's classes that get tokens to log in with: since 4.0, before, and unsecured ones.
const LOGIN_HANDLERS: [&str; 3] = [
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
    "org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerLoginCallbackHandler",
    "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler",
];

/// What the configuration says about logins.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SaslConfig {
    /// How clients may log in, by listener. Only those that speak SASL are here.
    pub listeners: BTreeMap<Str, BTreeMap<Mechanism, MechanismConfig>>,
    /// How this node logs in at brokers, if they want it.
    pub at_brokers: Option<Credentials>,
    /// How this node logs in at controllers, if they want it.
    pub at_controllers: Option<Credentials>,
    /// Where the passwords come from with which this node logs in there, if they are tokens.
    pub token_sources: BTreeMap<ListenerKind, TokenSource>,
    /// How those tokens are requested and refreshed; the defaults where there is no entry.
    pub token_options: BTreeMap<ListenerKind, TokenOptions>,
    /// Where the tickets come from with which this node logs in there, if it does so by Kerberos.
    pub ticket_sources: BTreeMap<ListenerKind, TicketSource>,
    /// `connection.failed.authentication.delay.ms`: so long a failed login waits for its answer.
    pub failed_delay_ms: i64,
    /// `sasl.server.max.receive.size`: the largest request before a login.
    pub receive_max_bytes: u32,
}

/// What the configuration says about a mechanism on one listener.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct MechanismConfig {
    /// Of the users of PLAIN.
    pub passwords: BTreeMap<Str, Secret>,
    /// `connections.max.reauth.ms`: so long a login counts; 0 for as long as the connection lasts.
    pub max_reauth_ms: i64,
    /// Which tokens count, for OAUTHBEARER.
    pub tokens: Option<TokenRules>,
    /// Who this node is for clients of Kerberos, and who they are, for GSSAPI.
    pub kerberos: Option<KerberosRules>,
}

impl Default for SaslConfig {
    fn default() -> Self {
        Self {
            listeners: BTreeMap::new(),
            at_brokers: None,
            at_controllers: None,
            token_sources: BTreeMap::new(),
            token_options: BTreeMap::new(),
            ticket_sources: BTreeMap::new(),
            failed_delay_ms: 100,
            receive_max_bytes: 512 << 10,
        }
    }
}

impl SaslConfig {
    /// How this node logs in where this kind of listener is.
    pub fn credentials(&self, kind: ListenerKind) -> Option<&Credentials> {
        match kind {
            ListenerKind::Broker => self.at_brokers.as_ref(),
            ListenerKind::Controller => self.at_controllers.as_ref(),
        }
    }
}

/// Whether a key for one listener, or one mechanism, is read here.
pub(super) fn reads(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let is_for_one = name.starts_with("listener.name.")
        || Mechanism::ALL.iter().any(|mechanism| {
            name.strip_prefix(&*mechanism.name().to_ascii_lowercase())
                .is_some_and(|rest| rest.starts_with('.'))
        });
    is_for_one && OF_ONE.iter().chain(&oauth_settings::KEYS).any(|key| name.ends_with(&format!(".{key}")))
}

/// Reads all of it, once it is known what the listeners speak.
pub(super) fn read(given: &BTreeMap<Str, Str>, config: &mut Config) -> Vec<ConfigError> {
    let mut reader = Reader { given, errors: Vec::new() };
    let mut sasl = SaslConfig::default();
    sasl.failed_delay_ms = reader.number(DELAY, 0).unwrap_or(sasl.failed_delay_ms);
    let receive = reader.number(RECEIVE, 1).and_then(|bytes| u32::try_from(bytes).ok());
    sasl.receive_max_bytes = receive.unwrap_or(sasl.receive_max_bytes).min(config.request_max_bytes);
    let own: Vec<Str> = config.listeners.iter().map(|listener| listener.name.clone()).collect();
    for name in own.into_iter().filter(|name| config.security_protocol(name).uses_sasl()) {
        let mechanisms = reader.listener(&name);
        sasl.listeners.insert(name, mechanisms);
    }
    if let Some((key, _)) = reader.find(&[HANDLER.into()]).filter(|(_, class)| !class.is_empty()) {
        reader.refuse(&key, NO_CLASS);
    }
    for (key, class) in given.iter().filter(|(key, _)| key.to_ascii_lowercase().ends_with(LOGIN_HANDLER)) {
        if !class.is_empty() && !LOGIN_HANDLERS.contains(&&**class) {
            reader.refuse(key, NO_CLASS);
        }
    }
    let is_alone = config.is_own_quorum() && config.roles.controller;
    let brokers = config.inter_broker_listener_name().filter(|_| config.roles.broker);
    let controllers = config.controller_listeners.first().cloned();
    for (listener, kind, key, credentials) in [
        (brokers, ListenerKind::Broker, BETWEEN_BROKERS, &mut sasl.at_brokers),
        (controllers, ListenerKind::Controller, WITH_CONTROLLERS, &mut sasl.at_controllers),
    ] {
        let Some(listener) = listener.filter(|name| config.security_protocol(name).uses_sasl()) else {
            continue;
        };
        // Who is the whole cluster has nobody to log in at.
        if !is_alone || given.contains_key(key) {
            *credentials = reader.credentials(&listener, key);
        }
        match credentials.as_ref().map(|credentials| credentials.mechanism) {
            Some(Mechanism::OAuthBearer) => {
                if let Some((source, options)) = reader.token_source(&listener) {
                    sasl.token_sources.insert(kind, source);
                    sasl.token_options.insert(kind, options);
                }
            }
            Some(Mechanism::Gssapi) => {
                sasl.ticket_sources.extend(reader.ticket_source(&listener).map(|source| (kind, source)));
            }
            _ => {}
        }
    }
    config.sasl = sasl;
    reader.errors
}

struct Reader<'a> {
    given: &'a BTreeMap<Str, Str>,
    errors: Vec<ConfigError>,
}

/// Everything that could be chosen.
fn choice() -> String {
    Mechanism::ALL.map(Mechanism::name).join(", ")
}

impl Reader<'_> {
    fn refuse(&mut self, key: &str, reason: impl Into<String>) {
        let error = ConfigError::value(key, reason.into());
        if !self.errors.contains(&error) {
            self.errors.push(error);
        }
    }

    /// The first of these keys that is given, whatever its letters.
    fn find(&self, keys: &[String]) -> Option<(Str, Str)> {
        let of = |key: &String| {
            let entry = self.given.iter().find(|(name, _)| name.eq_ignore_ascii_case(key));
            entry.map(|(name, text)| (name.clone(), text.clone()))
        };
        keys.iter().find_map(of)
    }

    /// A whole number that is at least `min`.
    fn number(&mut self, key: &str, min: i64) -> Option<i64> {
        let (name, text) = self.find(&[key.to_string()])?;
        self.parse(&name, &text, min)
    }

    fn parse(&mut self, name: &str, text: &str, min: i64) -> Option<i64> {
        let number = text.parse::<i64>().ok().filter(|number| *number >= min);
        if number.is_none() {
            self.refuse(name, format!("'{text}' is not an integer of at least {min}"));
        }
        number
    }

    fn listener(&mut self, listener: &str) -> BTreeMap<Mechanism, MechanismConfig> {
        let own = format!("listener.name.{}.{ENABLED}", listener.to_lowercase());
        let given = self.find(&[own, ENABLED.into()]);
        let default = known_key(ENABLED).and_then(|key| key.default()).unwrap_or_default();
        let is_given = given.is_some();
        let (key, text) = given.unwrap_or_else(|| (ENABLED.into(), default.into()));
        let mut mechanisms = BTreeMap::new();
        for name in text.split(',').map(str::trim).filter(|name| !name.is_empty()) {
            let Some(mechanism) = Mechanism::parse(name) else {
                let reason = format!(
                    "{name} is not supported on listener {listener}; supported mechanisms: {}",
                    choice()
                );
                self.refuse(&key, reason);
                continue;
            };
            // Which is there if nothing is said, and nobody means.
            if mechanism == Mechanism::Gssapi
                && !is_given
                && self.find(&keys_of(listener, mechanism, JAAS, false)).is_none()
            {
                let reason = format!(
                    "{name} cannot be used on listener {listener} without a keytab; supported \
                     mechanisms: {}",
                    choice()
                );
                self.refuse(&key, reason);
                continue;
            }
            let config = self.mechanism(listener, mechanism);
            mechanisms.insert(mechanism, config);
        }
        if mechanisms.is_empty() && self.errors.is_empty() {
            self.refuse(&key, format!("must name at least one SASL mechanism for listener {listener}"));
        }
        mechanisms
    }

    fn mechanism(&mut self, listener: &str, mechanism: Mechanism) -> MechanismConfig {
        let mut config = MechanismConfig::default();
        if let Some((name, text)) = self.find(&keys_of(listener, mechanism, REAUTH, true)) {
            config.max_reauth_ms = self.parse(&name, &text, 0).unwrap_or_default();
        }
        // Users of SCRAM stand in the metadata.
        let needs_module = matches!(mechanism, Mechanism::Plain | Mechanism::Gssapi);
        let module = self.module(listener, mechanism, needs_module);
        let handler = self.find(&keys_of(listener, mechanism, HANDLER, false));
        if let Some((key, class)) = &handler {
            let is_known = mechanism == Mechanism::OAuthBearer && TOKEN_HANDLERS.contains(&&**class);
            if !is_known {
                self.refuse(key, NO_CLASS);
            }
        }
        if mechanism == Mechanism::OAuthBearer {
            let module = module.as_ref().map(|(_, module)| module);
            config.tokens = Some(self.tokens(listener, module, handler.as_ref()));
        }
        if let (Mechanism::Gssapi, Some((key, module))) = (mechanism, &module) {
            config.kerberos = self.kerberos(listener, key, module);
        }
        for (name, password) in module.iter().flat_map(|(_, module)| &module.options) {
            if let Some(user) = name.strip_prefix("user_") {
                config.passwords.insert(user.into(), password.clone());
            }
        }
        config
    }

    /// Who this node is for clients of Kerberos, and what becomes of their names.
    fn kerberos(&mut self, listener: &str, key: &str, module: &LoginModule) -> Option<KerberosRules> {
        let option = |name: &str| module.options.get(name)?.text().filter(|text| !text.is_empty());
        let Some((principal, realm)) =
            option("principal").and_then(|name| Some((name, name.split_once('@')?.1)))
        else {
            self.refuse(
                key,
                "principal is missing, as in principal=\"kafka/broker.example.com@EXAMPLE.COM\"",
            );
            return None;
        };
        let rules = self.find(&keys_of(listener, Mechanism::Gssapi, LOCAL_RULES, true));
        let (name, text) = rules.unwrap_or_else(|| (LOCAL_RULES.into(), "DEFAULT".into()));
        match KerberosNames::parse(&text, realm) {
            Ok(names) => {
                let keytab = option("keyTab").map(|path| path.strip_prefix("file:").unwrap_or(path).into());
                Some(KerberosRules { keytab, principal: principal.into(), names })
            }
            Err(reason) => {
                self.refuse(&name, reason);
                None
            }
        }
    }

    /// The text for a mechanism on a listener, with its key.
    fn module(
        &mut self,
        listener: &str,
        mechanism: Mechanism,
        is_needed: bool,
    ) -> Option<(Str, LoginModule)> {
        let keys = keys_of(listener, mechanism, JAAS, false);
        let Some((key, text)) = self.find(&keys) else {
            if is_needed {
                let example = match mechanism {
                    Mechanism::Gssapi => {
                        "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true \
                         keyTab=\"/etc/kafka.keytab\" principal=\"kafka/HOST@REALM\";"
                    }
                    Mechanism::Plain => {
                        "plain.PlainLoginModule required username=\"NAME\" password=\"...\" user_NAME=\"...\";"
                    }
                    Mechanism::Scram(_) => {
                        "scram.ScramLoginModule required username=\"NAME\" password=\"...\";"
                    }
                    Mechanism::OAuthBearer => "oauthbearer.OAuthBearerLoginModule required;",
                };
                let kafkas =
                    if mechanism == Mechanism::Gssapi { "" } else { "org.apache.kafka.common.security." };
                let reason = format!("is missing, and {mechanism} needs it: {kafkas}{example}");
                self.refuse(&keys[0], reason);
            }
            return None;
        };
        let module = match jaas::parse(&text) {
            Ok(module) => module,
            Err(reason) => {
                self.refuse(&key, reason);
                return None;
            }
        };
        let class = jaas::class_of(mechanism);
        if *module.class != *class {
            self.refuse(&key, format!("{mechanism} needs {class}, not {}", jaas::shown_class(&module.class)));
            return None;
        }
        Some((key, module))
    }
}

/// The names of a key for a mechanism on a listener, the most special first.
fn keys_of(listener: &str, mechanism: Mechanism, key: &str, is_general: bool) -> Vec<String> {
    let (listener, mechanism) = (listener.to_lowercase(), mechanism.name().to_lowercase());
    let mut keys = Vec::from([format!("listener.name.{listener}.{mechanism}.{key}")]);
    if is_general {
        keys.push(format!("listener.name.{listener}.{key}"));
    }
    keys.push(format!("{mechanism}.{key}"));
    if is_general {
        keys.push(key.into());
    }
    keys
}
