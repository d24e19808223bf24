//! The environment variables and mounted files of Bitnami's Kafka image.
//!
//! Its default accounts, such as `user` with the password `bitnami`, are deliberately not created.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use klamm_core::config::{Config, SecurityProtocol};
use klamm_core::security::jaas::{self, LoginModule};
use klamm_core::security::sasl::Mechanism;

use super::environment::{Variables, dotted, is_service_link, read_secret, unescape};
use super::login_file::{SaslListener, get};
use super::sources::Note;
use crate::exit::{Exit, Failure};
use crate::properties::Properties;
use crate::text;
use crate::users::NewUser;

const PREFIX: &str = "KAFKA_CFG_";
/// Where configuration files are mounted, the preferred place first.
const DIRECTORIES: [&str; 2] = ["bitnami/kafka/config", "opt/bitnami/kafka/config"];

const CLIENT_USERS: &str = "KAFKA_CLIENT_USERS";
const CLIENT_PASSWORDS: &str = "KAFKA_CLIENT_PASSWORDS";
const BROKER: [&str; 2] = ["KAFKA_INTER_BROKER_USER", "KAFKA_INTER_BROKER_PASSWORD"];
const CONTROLLER: [&str; 2] = ["KAFKA_CONTROLLER_USER", "KAFKA_CONTROLLER_PASSWORD"];
const CERTIFICATE_PASSWORD: &str = "KAFKA_CERTIFICATE_PASSWORD";
const CLIENT_AUTH: &str = "KAFKA_TLS_CLIENT_AUTH";
const TLS_TYPE: &str = "KAFKA_TLS_TYPE";
const TRUSTSTORE: &str = "KAFKA_TLS_TRUSTSTORE_FILE";
const CLUSTER_ID: &str = "KAFKA_KRAFT_CLUSTER_ID";
const ALLOW_PLAINTEXT: &str = "ALLOW_PLAINTEXT_LISTENER";
/// The value of `--initial-controllers`.
pub(super) const INITIAL_CONTROLLERS: &str = "KAFKA_INITIAL_CONTROLLERS";

/// Variables with a meaning of their own. Each may also be given as `NAME_FILE`, the path of a file with the value.
const NAMED: [&str; 17] = [
    CLIENT_USERS,
    CLIENT_PASSWORDS,
    BROKER[0],
    BROKER[1],
    CONTROLLER[0],
    CONTROLLER[1],
    CERTIFICATE_PASSWORD,
    CLIENT_AUTH,
    TLS_TYPE,
    TRUSTSTORE,
    CLUSTER_ID,
    ALLOW_PLAINTEXT,
    INITIAL_CONTROLLERS,
    // These only configure the image's own scripts.
    "KAFKA_CLIENT_LISTENER_NAME",
    "KAFKA_CLIENT_SASL_MECHANISM",
    "KAFKA_ENABLE_KRAFT",
    "KAFKA_KRAFT_BOOTSTRAP_SCRAM_USERS",
];

/// Bitnami's variables.
pub(super) struct Bitnami {
    variables: Variables,
    root: PathBuf,
}

/// A mounted configuration file.
pub(super) fn mounted(root: &Path, name: &str) -> Option<PathBuf> {
    DIRECTORIES.iter().map(|directory| root.join(directory).join(name)).find(|file| file.exists())
}

fn refused(why: impl std::fmt::Display) -> Failure {
    Failure::new(Exit::Usage, "cannot use the variables of Bitnami's image", why)
}

impl Bitnami {
    /// Moves Bitnami's variables out of the environment. `None` if there are none.
    pub(super) fn take(environment: &mut Variables, root: &Path) -> Result<Option<Self>, Failure> {
        let mut variables = Variables::new();
        for (name, value) in std::mem::take(environment) {
            let of_file = name.strip_suffix("_FILE").filter(|name| NAMED.contains(name));
            let is_client_auth = name.starts_with("KAFKA_TLS_") && name.ends_with("_CLIENT_AUTH");
            let is_own = name.starts_with(PREFIX) || NAMED.contains(&&*name) || is_client_auth;
            if name.starts_with("KAFKA_") && name.ends_with("_COMMAND") && !value.is_empty() {
                return Err(refused(format!("{name} is a shell command, which Klamm does not run"))
                    .next("set the value itself"));
            } else if !is_own && of_file.is_none() || is_service_link(&name, &value) {
                environment.insert(name, value);
            } else if let Some(plain) = of_file.filter(|_| !value.is_empty()) {
                variables.insert(plain.to_owned(), read_secret(&name, Path::new(&value))?);
            } else if !value.is_empty() || name.starts_with(PREFIX) {
                variables.insert(name, value);
            }
        }
        Ok((!variables.is_empty()).then(|| Self { variables, root: root.to_owned() }))
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.variables.get(name).map(String::as_str)
    }

    /// The keys that `KAFKA_CFG_*` stand for.
    pub(super) fn entries(&self) -> Result<BTreeMap<String, String>, Failure> {
        let mut entries = BTreeMap::new();
        for (name, value) in &self.variables {
            let Some(key) = name.strip_prefix(PREFIX).map(dotted) else { continue };
            // The image has no way to write an underscore, except in the names of these listeners.
            let key = key
                .replace("name.sasl.ssl.s", "name.sasl_ssl.s")
                .replace("name.sasl.plaintext.", "name.sasl_plaintext.");
            let mechanisms = ["plain", "oauthbearer", "gssapi"].into_iter();
            let key = mechanisms.fold(key, |key, it| {
                key.replace(&format!("name.sasl.ssl.{it}."), &format!("name.sasl_ssl.{it}."))
            });
            entries.insert(key, unescape(name, value)?);
        }
        entries.extend(self.get(CLUSTER_ID).map(|id| ("cluster.id".to_owned(), id.to_owned())));
        Ok(entries)
    }

    /// The image's default mechanisms. A controller listener accepts the controllers' mechanism only.
    pub(super) fn mechanisms(properties: &Properties, config: &Config) -> Vec<(String, String)> {
        let mut entries = Vec::new();
        for (name, _) in config.secured_listeners.iter().filter(|(_, protocol)| protocol.uses_sasl()) {
            entries
                .push(("sasl.enabled.mechanisms".to_owned(), "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512".to_owned()));
            let own = properties
                .get("sasl.mechanism.controller.protocol")
                .filter(|_| config.is_controller_listener(name));
            let key = format!("listener.name.{}.sasl.enabled.mechanisms", name.to_lowercase());
            entries.extend(own.map(|mechanism| (key, mechanism.to_owned())));
        }
        entries
    }

    /// Stores and client authentication, as defaults for keys that are not given.
    pub(super) fn tls(
        &self,
        properties: &Properties,
        config: &Config,
    ) -> Result<Vec<(String, String)>, Failure> {
        let is_open = config
            .broker_listeners()
            .any(|it| config.security_protocol(&it.name) == SecurityProtocol::Plaintext);
        if is_open
            && self
                .get(ALLOW_PLAINTEXT)
                .is_some_and(|text| !["yes", "true", "1"].contains(&&*text.to_lowercase()))
        {
            return Err(refused(format!(
                "{ALLOW_PLAINTEXT} forbids PLAINTEXT listeners, but one is configured"
            )));
        }
        let mut entries = Vec::new();
        let has_tls = config.secured_listeners.values().any(|protocol| protocol.uses_tls());
        for (name, value) in self.variables.iter().filter(|(name, _)| name.starts_with("KAFKA_TLS_")) {
            if !has_tls && !value.eq_ignore_ascii_case("none") {
                return Err(refused(format!("{name} is set, but no listener uses TLS"))
                    .next("change KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP, or remove the variable"));
            }
            if let Some(listener) =
                name["KAFKA_TLS_".len()..].strip_suffix("_CLIENT_AUTH").filter(|_| has_tls)
            {
                entries.push((
                    format!("listener.name.{}.ssl.client.auth", listener.to_lowercase()),
                    value.clone(),
                ));
            }
        }
        if !has_tls {
            return Ok(entries);
        }
        let mut add = |key: &str, value: &str| entries.push((format!("ssl.{key}"), value.to_owned()));
        add("client.auth", self.get(CLIENT_AUTH).unwrap_or("required"));
        let kind = self.get(TLS_TYPE).unwrap_or("JKS").to_lowercase();
        if kind != "jks" && kind != "pem" {
            return Err(refused(format!("{TLS_TYPE} must be JKS or PEM")));
        }
        let is_given = |keys: [&str; 2]| keys.iter().any(|key| get(properties, key).is_some());
        let has_keystore = is_given(["ssl.keystore.location", "ssl.keystore.key"]);
        let has_truststore = is_given(["ssl.truststore.location", "ssl.truststore.certificates"]);
        let file = |name: &str| mounted(&self.root, &format!("certs/kafka.{name}"));
        let truststore =
            self.get(TRUSTSTORE).map(PathBuf::from).or_else(|| file(&format!("truststore.{kind}")));
        match truststore.filter(|_| !has_truststore) {
            Some(truststore) => add("truststore.location", &truststore.display().to_string()),
            // Without one, any certificate of a public CA would authenticate a client.
            None if !has_truststore
                && !properties.pairs().any(|(key, _)| key.contains(".ssl.truststore.")) =>
            {
                return Err(refused(format!("kafka.truststore.{kind} is missing"))
                    .next(format!("mount it in /{}/certs, or set {TRUSTSTORE}", DIRECTORIES[1])));
            }
            None => {}
        }
        match (file(&format!("keystore.{kind}")).filter(|_| !has_keystore), file("keystore.key")) {
            (Some(chain), Some(key)) if kind == "pem" => {
                add("keystore.type", "PEM");
                add("keystore.certificate.chain", &text::read(&chain)?);
                add("keystore.key", &text::read(&key)?);
            }
            (Some(keystore), _) => add("keystore.location", &keystore.display().to_string()),
            (None, _) => {}
        }
        if let Some(password) = self.get(CERTIFICATE_PASSWORD) {
            let stores: &[&str] = if kind == "jks" { &["key", "keystore", "truststore"] } else { &["key"] };
            stores.iter().for_each(|store| add(&format!("{store}.password"), password));
        }
        Ok(entries)
    }

    /// JAAS texts for the accounts in the variables. SCRAM users are added to `users`, for the first start.
    pub(super) fn sasl(
        &self,
        properties: &Properties,
        config: &Config,
        has_jaas_file: bool,
        (users, notes): (&mut Vec<NewUser>, &mut Vec<Note>),
    ) -> Result<Vec<(String, String)>, Failure> {
        let listeners = SaslListener::all(properties, config);
        let (clients, broker, controller) =
            (self.clients()?, self.account(BROKER)?, self.account(CONTROLLER)?);
        if listeners.is_empty() && !clients.is_empty() && config.roles.broker {
            return Err(refused(format!("{CLIENT_USERS} is set, but no listener uses SASL"))
                .next("change KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP, or remove the variable"));
        }
        for [user, _] in [BROKER, CONTROLLER]
            .into_iter()
            .filter(|[user, _]| listeners.is_empty() && self.get(user).is_some())
        {
            notes.push(Note::warning(user.to_owned(), "no listener uses SASL"));
        }
        let mut scram = BTreeMap::new();
        let mut entries = Vec::new();
        let between = config.inter_broker_listener_name().unwrap_or_default().to_lowercase();
        for listener in &listeners {
            let (own, others) = match config.is_controller_listener(&listener.name.to_uppercase()) {
                true => (controller, &[][..]),
                false => (broker.filter(|_| listener.name == between), &clients[..]),
            };
            for mechanism in listener.mechanisms() {
                let mut options = BTreeMap::new();
                if let Some((name, password)) = own {
                    options.extend([("username".into(), name.into()), ("password".into(), password.into())]);
                }
                let accounts = others.iter().copied().chain(own);
                match mechanism {
                    Mechanism::Plain => {
                        options.extend(
                            accounts.map(|(name, password)| (format!("user_{name}").into(), password.into())),
                        );
                    }
                    Mechanism::Scram(kind) => {
                        scram.extend(accounts.map(|(name, password)| ((name, kind), password)))
                    }
                    Mechanism::OAuthBearer | Mechanism::Gssapi => continue,
                }
                let general = format!("{}.sasl.jaas.config", mechanism.name());
                if !has_jaas_file
                    && [listener.key(mechanism), general].iter().all(|key| get(properties, key).is_none())
                {
                    let module = LoginModule { class: jaas::class_of(mechanism).into(), options };
                    entries.push((listener.key(mechanism), module.to_text()));
                } else if mechanism == Mechanism::Plain && (own.is_some() || !others.is_empty()) {
                    let subject = format!(
                        "the accounts in {CLIENT_USERS} and similar variables, for PLAIN on {}",
                        listener.name
                    );
                    notes
                        .push(Note::warning(subject, "a JAAS file or a sasl.jaas.config key overrides them"));
                }
            }
        }
        // A node that is only a controller has no broker listener, but its metadata holds the users of all brokers.
        let enabled = get(properties, "sasl.enabled.mechanisms").unwrap_or("SCRAM-SHA-256,SCRAM-SHA-512");
        for mechanism in
            enabled.split(',').filter(|_| !config.roles.broker).filter_map(|it| Mechanism::parse(it.trim()))
        {
            if let Mechanism::Scram(kind) = mechanism {
                scram.extend(
                    clients.iter().copied().chain(broker).map(|(name, password)| ((name, kind), password)),
                );
            }
        }
        for ((name, kind), password) in scram {
            users.push(NewUser::new(name, kind, password, None)?);
        }
        Ok(entries)
    }

    fn clients(&self) -> Result<Vec<(&str, &str)>, Failure> {
        let list = |name: &str| -> Vec<&str> {
            let items = self.get(name).unwrap_or_default().split([',', ';', ' ', '\t', '\n', '\r']);
            items.filter(|item| !item.is_empty()).collect()
        };
        let (names, passwords) = (list(CLIENT_USERS), list(CLIENT_PASSWORDS));
        if names.len() != passwords.len() {
            return Err(refused(format!(
                "{CLIENT_USERS} and {CLIENT_PASSWORDS} need the same number of entries"
            )));
        }
        Ok(names.into_iter().zip(passwords).collect())
    }

    fn account(&self, [user, password]: [&str; 2]) -> Result<Option<(&str, &str)>, Failure> {
        match (self.get(user), self.get(password)) {
            (None, None) => Ok(None),
            (Some(user), Some(password)) => Ok(Some((user, password))),
            _ => Err(refused(format!(
                "{user} and {password} must be set together; there are no default accounts"
            ))),
        }
    }
}
