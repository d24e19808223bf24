//! The HTTP listeners: `klamm.http.*`, `klamm.console.*` and `klamm.metrics.*`.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use klamm_wire::Str;

use super::Config;
use super::key::{Access, ConfigError, Key, row};
use super::tls::{ClientAuth, Given, SecretText, StoreTexts, TlsSettings};
use super::value::{Check, Kind, parse_boolean};
use crate::edge::Address;

const HTTP_LISTENER: &str = "klamm.http.listener";
const CONSOLE_LISTENER: &str = "klamm.console.listener";
const BROKER_LISTENER: &str = "klamm.console.broker.listener";
const PUBLIC_URL: &str = "klamm.http.public.url";
const HTTP: &str = "klamm.http.";
const CONSOLE: &str = "klamm.console.";
const ENABLE: &str = "ssl.enable";

/// The keys of a keystore. They are inherited from the broker's `ssl.*` keys together or not at all.
const KEYSTORE: [&str; 6] = [
    "ssl.keystore.location",
    "ssl.keystore.key",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.type",
    "ssl.keystore.password",
    "ssl.key.password",
];
/// The keys of a truststore, inherited in the same way.
const TRUSTSTORE: [&str; 4] = [
    "ssl.truststore.location",
    "ssl.truststore.certificates",
    "ssl.truststore.type",
    "ssl.truststore.password",
];
/// Inherited one by one.
const PROTOCOL: [&str; 2] = ["ssl.enabled.protocols", "ssl.cipher.suites"];
/// Never inherited: browsers and probes rarely have the certificates that Kafka clients have.
const CLIENT_AUTH: &str = "ssl.client.auth";

/// Settings of the HTTP listeners, apart from [`Config::http_listener`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct HttpSettings {
    /// `klamm.console.listener`: a separate address for the console; `None` serves it on `klamm.http.listener`.
    pub console_listener: Option<Address>,
    /// `klamm.console.broker.listener`: the Kafka listener that the console connects to; `None` lets it choose.
    pub broker_listener: Option<Str>,
    /// `klamm.http.public.url`: the origins at which a reverse proxy exposes the listeners, separated by commas.
    public_urls: Str,
    /// `klamm.http.connections.max`, per listener.
    pub connections_max: u32,
    /// `klamm.http.idle.timeout.ms`: how long a connection may take to send the head of its next request.
    pub idle_timeout_ms: u32,
    /// `klamm.http.request.timeout.ms`: how long a request or its response may make no progress.
    pub request_timeout_ms: u32,
    /// `klamm.metrics.enable`: whether `/metrics` and Burrow's API are served.
    pub metrics: bool,
    /// `klamm.metrics.groups.max`: how many groups `/metrics` reports.
    pub metrics_groups_max: u32,
    /// `klamm.http.ssl.*`; `None` for plain HTTP.
    pub tls: Option<TlsSettings>,
    /// `klamm.console.ssl.*`, for [`console_listener`](Self::console_listener); `None` for plain HTTP.
    pub console_tls: Option<TlsSettings>,
    /// The client settings with which the console verifies each TLS listener of this node. They hold no private key.
    pub broker_trust: BTreeMap<Str, StoreTexts>,
    /// The Kafka listeners that require a client certificate, which the console does not have.
    pub certificate_listeners: Vec<Str>,
}

impl Default for HttpSettings {
    fn default() -> Self {
        Self {
            console_listener: None,
            broker_listener: None,
            public_urls: Str::default(),
            connections_max: 128,
            idle_timeout_ms: 30_000,
            request_timeout_ms: 60_000,
            metrics: true,
            metrics_groups_max: i32::MAX.unsigned_abs(),
            tls: None,
            console_tls: None,
            broker_trust: BTreeMap::new(),
            certificate_listeners: Vec::new(),
        }
    }
}

impl HttpSettings {
    /// The origins of `klamm.http.public.url` as browsers send them: in lower case, without a default port or a trailing slash.
    #[must_use]
    pub fn public_origins(&self) -> Vec<String> {
        self.urls().filter_map(|url| origin(url).ok()).collect()
    }

    fn urls(&self) -> impl Iterator<Item = &str> {
        self.public_urls.split(',').map(str::trim).filter(|url| !url.is_empty())
    }
}

macro_rules! count {
    ($field:ident) => {
        Access {
            get: |c| c.http.$field.to_string(),
            set: |c, v| c.http.$field = u32::try_from(v.number()).unwrap_or(c.http.$field),
        }
    };
}

const fn at_least(min: i64) -> Check {
    Check::Range { min, max: i32::MAX as i64 }
}

/// The keys with a single value, ordered by name.
pub(super) static HTTP_KEYS: &[Key<Config>] = &[
    row!(
        "klamm.console.broker.listener",
        String,
        Check::Any,
        Access {
            get: |c| c.http.broker_listener.as_deref().unwrap_or_default().into(),
            set: |c, v| {
                c.http.broker_listener =
                    Some(super::listeners::name_of(v.text())).filter(|name| !name.is_empty());
            },
        },
        "The name of the Kafka listener that the console connects to; empty lets the console choose."
    ),
    row!(
        "klamm.console.listener",
        String,
        Check::Address,
        Access {
            get: |c| c.http.console_listener.as_ref().map_or_else(String::new, Address::to_string),
            set: |c, v| c.http.console_listener = Address::parse(v.text()),
        },
        "A separate HOST:PORT for the console; empty serves it on klamm.http.listener."
    ),
    row!(
        "klamm.http.connections.max",
        Int,
        at_least(8),
        count!(connections_max),
        "Open connections per HTTP listener; beyond that, the longest idle one is closed."
    ),
    row!(
        "klamm.http.idle.timeout.ms",
        Int,
        at_least(100),
        count!(idle_timeout_ms),
        "How long an HTTP connection may stay open without a request, in milliseconds."
    ),
    row!(
        "klamm.http.public.url",
        String,
        Check::Any,
        Access { get: |c| c.http.public_urls.to_string(), set: |c, v| c.http.public_urls = v.text().into() },
        "The URLs at which a reverse proxy exposes the HTTP listeners, separated by commas."
    ),
    row!(
        "klamm.http.request.timeout.ms",
        Int,
        at_least(100),
        count!(request_timeout_ms),
        "How long an HTTP request or its response may make no progress, in milliseconds."
    ),
    row!(
        "klamm.metrics.enable",
        Boolean,
        Check::Any,
        Access { get: |c| c.http.metrics.to_string(), set: |c, v| c.http.metrics = v.boolean() },
        "Whether klamm.http.listener serves /metrics and Burrow's API."
    ),
    row!(
        "klamm.metrics.groups.max",
        Int,
        at_least(0),
        count!(metrics_groups_max),
        "The maximum number of groups in /metrics; 0 disables group metrics."
    ),
];

/// Whether a key is a TLS setting of an HTTP listener, in any letter case.
pub(super) fn reads(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    [HTTP, CONSOLE].iter().any(|prefix| name.strip_prefix(prefix).is_some_and(|key| key.starts_with("ssl.")))
}

/// Reads the TLS settings and checks the keys against each other, once the Kafka listeners are known.
pub(super) fn read(
    given: &BTreeMap<Str, Str>,
    tls: &BTreeMap<Str, TlsSettings>,
    config: &mut Config,
) -> Vec<ConfigError> {
    let mut errors: Vec<ConfigError> = config
        .http
        .urls()
        .filter_map(|url| {
            origin(url).err().map(|why| ConfigError::value(PUBLIC_URL, format!("'{url}' {why}")))
        })
        .collect();
    let (http, console) = (Prefixed { given, prefix: HTTP }, Prefixed { given, prefix: CONSOLE });
    config.http.tls = http.tls(config.http_listener.is_some(), HTTP_LISTENER, &mut errors);
    let has_own = config.http.console_listener.is_some();
    config.http.console_tls = match console.keys().next() {
        // Moving the console to its own port must not make it lose its encryption.
        None => config.http.tls.clone().filter(|_| has_own),
        Some(_) => console.tls(has_own, CONSOLE_LISTENER, &mut errors),
    };
    if let Some(name) = &config.http.broker_listener
        && config.roles.broker
        && !config.broker_listeners().any(|listener| listener.name == *name)
    {
        errors.push(ConfigError::value(
            BROKER_LISTENER,
            format!("{name} is not a broker listener of this node"),
        ));
    }
    config.http.broker_trust = tls.keys().map(|name| (name.clone(), trust(given, name))).collect();
    let required = tls.iter().filter(|(_, settings)| settings.client_auth == ClientAuth::Required);
    config.http.certificate_listeners = required.map(|(name, _)| name.clone()).collect();
    errors
}

/// The settings with which a client verifies a listener.
fn trust(given: &BTreeMap<Str, Str>, listener: &str) -> StoreTexts {
    let keys = TRUSTSTORE.into_iter().chain(PROTOCOL).chain(["ssl.endpoint.identification.algorithm"]);
    let text = |key: &str| {
        let found = find(given, &format!("listener.name.{listener}.{key}")).or_else(|| find(given, key));
        Some((Str::from(key), SecretText::new(found?.1)))
    };
    keys.filter_map(text).collect()
}

fn find<'a>(given: &'a BTreeMap<Str, Str>, key: &str) -> Option<Given<'a>> {
    let found = given.iter().find(|(name, _)| name.eq_ignore_ascii_case(key));
    found.map(|(name, value)| (name.clone(), &**value))
}

/// The `ssl.*` keys behind one prefix.
struct Prefixed<'a> {
    given: &'a BTreeMap<Str, Str>,
    prefix: &'static str,
}

impl<'a> Prefixed<'a> {
    /// The keys that have a value: as given, and without the prefix in lower case.
    fn keys(&self) -> impl Iterator<Item = (&'a Str, String)> {
        let names = self.given.iter().filter(|(name, value)| reads(name) && !value.is_empty());
        names
            .filter_map(|(name, _)| Some((name, name.to_ascii_lowercase().strip_prefix(self.prefix)?.into())))
    }

    fn own(&self, key: &str) -> Option<Given<'a>> {
        find(self.given, &format!("{}{key}", self.prefix)).filter(|(_, value)| !value.is_empty())
    }

    /// The listener's own value, or else the broker's.
    fn get(&self, key: &str) -> Option<Given<'a>> {
        let is_inherited =
            |store: &[&str]| store.contains(&key) && store.iter().all(|key| self.own(key).is_none());
        let inherits = is_inherited(&KEYSTORE) || is_inherited(&TRUSTSTORE) || PROTOCOL.contains(&key);
        self.own(key).or_else(|| find(self.given, key).filter(|_| inherits))
    }

    /// Any key turns TLS on. A key that would have no effect is an error.
    fn tls(&self, has_listener: bool, listener: &str, errors: &mut Vec<ConfigError>) -> Option<TlsSettings> {
        let (first, _) = self.keys().next()?;
        let prefix = self.prefix;
        let mut refuse = |key: &str, reason: String| errors.push(ConfigError::value(key, reason));
        let known = || KEYSTORE.into_iter().chain(TRUSTSTORE).chain(PROTOCOL).chain([CLIENT_AUTH, ENABLE]);
        for (name, _) in self.keys().filter(|(_, key)| !known().any(|known| known == key)) {
            let known = known().collect::<Vec<_>>().join(", ");
            refuse(
                name,
                format!("is not a TLS setting of this listener; {prefix} can be followed by {known}"),
            );
        }
        match self.own(ENABLE).map(|(name, text)| (parse_boolean(text), name, text)) {
            None | Some((Some(true), ..)) => {}
            Some((None, name, text)) => refuse(&name, format!("'{text}' must be true or false")),
            Some((Some(false), name, _)) => {
                if let Some((other, _)) = self.keys().find(|(_, key)| key != ENABLE) {
                    refuse(
                        other,
                        format!("would have no effect because {name} is false; remove one of them"),
                    );
                }
                return None;
            }
        }
        if !has_listener {
            refuse(first, format!("would have no effect because {listener} is not set"));
            return None;
        }
        let settings = TlsSettings::read(|key| self.get(key)).map_err(|wrong| errors.extend(wrong)).ok()?;
        if settings.keystore.is_none() {
            let reason = "is missing, and so is ssl.keystore.location: HTTPS needs a certificate";
            errors.push(ConfigError::value(&format!("{prefix}ssl.keystore.location"), reason));
            return None;
        }
        Some(settings)
    }
}

/// The origin of a URL without a path.
fn origin(url: &str) -> Result<String, &'static str> {
    let url = url.to_ascii_lowercase();
    let (scheme, rest, default_port) = match url.split_once("://") {
        Some(("http", rest)) => ("http", rest, ":80"),
        Some(("https", rest)) => ("https", rest, ":443"),
        _ => return Err("must start with https:// or http://"),
    };
    let authority = rest.strip_suffix('/').unwrap_or(rest);
    if authority.contains(['/', '?', '#']) {
        return Err("has a path, but the console must be served at the root of its host name");
    }
    let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte);
    if authority.is_empty() || authority.starts_with(':') || !authority.bytes().all(is_legal) {
        return Err("has no valid host name");
    }
    Ok(format!("{scheme}://{}", authority.strip_suffix(default_port).unwrap_or(authority)))
}
