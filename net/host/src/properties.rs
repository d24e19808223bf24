//! Settings from properties, under the names of Confluent's rest-utils where it has them.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZero;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use klamm_common::config::security_keys::is_security_key;
use klamm_common::config::{ConfigError, TlsSettings, parse_boolean};
use klamm_common::security::oauth_settings::{AUDIENCE, ISSUER};
use klamm_common::security::sasl::Mechanism;
use klamm_common::security::tokens::TokenRules;
use klamm_net_client::config::SettingsError;
use klamm_net_client::config::jaas::JaasFile;
use klamm_net_client::config::secrets::shown_key;
use klamm_service::access::{AUDIT_TOPIC, AccessConfig, BROKER_KEYS, Identities};

use crate::error::refuse;
use crate::protections;
use crate::response_headers::{self, ResponseHeaders};
use crate::settings::{Authentication, Limits, Listener, Settings};

const METHOD: &str = "authentication.method";
const PASSWORD_FILE: &str = "klamm.authentication.password.file";
const CLIENT_AUTHENTICATION: &str = "ssl.client.authentication";

impl Settings {
    /// Reads the properties that remain after a service has taken its own. The last value of a key counts. `jaas` is the file
    /// that `-Djava.security.auth.login.config` names, in which the realm's section may name the password file.
    ///
    /// Also returns the keys that have no effect, for the caller to report.
    ///
    /// # Errors
    /// A value is invalid, or a key that concerns security is unknown or would have no effect.
    pub fn from_properties<'a>(
        pairs: impl IntoIterator<Item = (&'a str, &'a str)>,
        jaas: Option<&JaasFile>,
    ) -> Result<(Self, Vec<String>), SettingsError> {
        let values = pairs.into_iter().map(|(key, value)| (key.trim(), value.trim())).collect();
        let reader = Reader { values, read: RefCell::default() };
        let settings = reader.settings(jaas)?;
        let ignored = reader.ignored()?;
        settings.check()?;
        Ok((settings, ignored))
    }
}

struct Reader<'a> {
    values: BTreeMap<&'a str, &'a str>,
    /// The keys that have taken effect.
    read: RefCell<BTreeSet<&'a str>>,
}

impl<'a> Reader<'a> {
    fn settings(&self, jaas: Option<&JaasFile>) -> Result<Settings, SettingsError> {
        let default = Settings::default();
        let boolean = |key| {
            self.get(key).map(|text| parse_boolean(text).ok_or_else(|| refuse(key, "expected true or false")))
        };
        let authentication = self.authentication(jaas)?;
        let topic =
            self.given(klamm_audit::TOPIC_KEY).or(authentication.is_by_cluster().then_some(AUDIT_TOPIC));
        Ok(Settings {
            audit: klamm_audit::Settings {
                topic: topic.filter(|topic| !topic.is_empty()).map(str::to_owned),
                file: self.get(klamm_audit::FILE_KEY).map(PathBuf::from),
            },
            peer_tokens: Vec::new(),
            response_headers: ResponseHeaders::parse(self.get(response_headers::KEY).unwrap_or_default())
                .map_err(|why| refuse(response_headers::KEY, why))?,
            listeners: self.listeners("listeners")?,
            advertised: self.listeners("advertised.listeners")?.into_iter().next(),
            tls: self.tls()?,
            authentication,
            allowed_origins: self.allowed_origins()?,
            allowed_hosts: self.allowed_hosts()?,
            limits: self.limits()?,
            http2: boolean("http2.enabled").transpose()?.unwrap_or(default.http2),
            tasks: self
                .number::<NonZero<u16>>("klamm.tasks")?
                .map_or(default.tasks, |tasks| tasks.get().into()),
            state_directory: self.get("state.dir").map(PathBuf::from),
            shutdown_timeout: self.duration("shutdown.graceful.ms")?.unwrap_or(default.shutdown_timeout),
        })
    }

    fn limits(&self) -> Result<Limits, SettingsError> {
        let default = Limits::default();
        let connections = self.number::<i32>("server.connection.limit")?;
        let requests = self.number::<NonZero<usize>>("klamm.max.concurrent.requests")?;
        Ok(Limits {
            head_bytes: self.number("max.request.header.size")?.map_or(default.head_bytes, NonZero::get),
            body_bytes: self.number("klamm.max.request.body.size")?.unwrap_or(default.body_bytes),
            memory_bytes: self.number("klamm.max.request.memory.size")?.unwrap_or(default.memory_bytes),
            // As in rest-utils, 0 and below mean no limit.
            connections: connections
                .map_or(default.connections, |limit| if limit > 0 { limit as usize } else { usize::MAX }),
            requests: requests.map_or(default.requests, NonZero::get),
            idle_timeout: self.duration("idle.timeout.ms")?.unwrap_or(default.idle_timeout),
            body_timeout: self.duration("klamm.request.body.timeout.ms")?.unwrap_or(default.body_timeout),
        })
    }

    fn allowed_origins(&self) -> Result<Vec<String>, SettingsError> {
        let (key, expected) = (
            "klamm.allowed.origins",
            "expected * or origins such as https://ui.example:8443, without a path",
        );
        let is_valid = |origin: &String| {
            origin == "*" || origin.split_once("://").is_some_and(|(_, rest)| !rest.contains(['*', '/']))
        };
        Some(self.list(key))
            .filter(|origins| origins.iter().all(is_valid))
            .ok_or_else(|| refuse(key, expected))
    }

    fn allowed_hosts(&self) -> Result<Vec<String>, SettingsError> {
        let (key, expected) = ("klamm.allowed.hosts", "expected * or host names, without a port");
        let is_valid = |host: &String| host == "*" || !host.contains(['*', ':', '/']);
        Some(self.list(key)).filter(|hosts| hosts.iter().all(is_valid)).ok_or_else(|| refuse(key, expected))
    }

    fn listeners(&self, key: &str) -> Result<Vec<Listener>, SettingsError> {
        self.list(key).iter().map(|text| text.parse().map_err(|why| refuse(key, why))).collect()
    }

    fn tls(&self) -> Result<TlsSettings, SettingsError> {
        // rest-utils has a flag under the name that Kafka uses for the three modes.
        let old = self.get("ssl.client.auth").map(|text| match parse_boolean(text) {
            Some(is_required) => {
                if is_required {
                    "required"
                } else {
                    "none"
                }
            }
            None => text,
        });
        let client_auth = match (self.get(CLIENT_AUTHENTICATION), old) {
            (Some(new), Some(old)) if !new.eq_ignore_ascii_case(old) => {
                return Err(refuse("ssl.client.auth", format!("it contradicts {CLIENT_AUTHENTICATION}")));
            }
            (Some(new), _) => Some((CLIENT_AUTHENTICATION, new)),
            (None, old) => old.map(|old| ("ssl.client.auth", old)),
        };
        let settings = TlsSettings::read(|key| match key {
            "ssl.client.auth" => client_auth.map(|(key, value)| (key.into(), value)),
            _ => self.given(key).map(|value| (key.into(), value)),
        });
        settings.map_err(|mut errors| invalid(errors.remove(0)))
    }

    fn authentication(&self, jaas: Option<&JaasFile>) -> Result<Authentication, SettingsError> {
        let mut authentication = Authentication::default();
        let methods: Vec<String> =
            self.list(METHOD).iter().map(|method| method.to_ascii_uppercase()).collect();
        if methods.is_empty() || methods == ["NONE"] {
            return Ok(authentication);
        }
        if methods == ["CLUSTER"] {
            return self.by_cluster();
        }
        if let Some(realm) = self.get("authentication.realm") {
            authentication.realm = realm.to_owned();
        }
        if self.given("authentication.roles").is_some() {
            authentication.roles = self.list("authentication.roles");
        }
        authentication.skip_paths = self.list("authentication.skip.paths");
        for method in methods {
            match &*method {
                "BASIC" => {
                    authentication.password_file = Some(self.password_file(&authentication.realm, jaas)?)
                }
                "BEARER" | "OAUTHBEARER" => authentication.tokens = Some(self.tokens()?),
                _ => return Err(refuse(METHOD, "expected NONE, CLUSTER, BASIC, BEARER or BASIC,BEARER")),
            }
        }
        Ok(authentication)
    }

    fn by_cluster(&self) -> Result<Authentication, SettingsError> {
        const EXTERNAL: &str = "klamm.access.external.trust.system";
        const MAX_AGE: &str = "klamm.access.max.age.ms";
        const MECHANISM: &str = "klamm.access.sasl.mechanism";
        const SKIP_PATHS: &str = "authentication.skip.paths";
        let mut access = AccessConfig::new("", true);

        access.max_age_ms = self.number(MAX_AGE)?.unwrap_or(access.max_age_ms);
        if access.max_age_ms < 1_000 {
            return Err(refuse(MAX_AGE, "it must be at least 1000"));
        }
        access.mechanism = match self.get(MECHANISM).map(Mechanism::parse) {
            None => None,
            Some(mechanism @ Some(Mechanism::Plain | Mechanism::Scram(_))) => mechanism,
            Some(_) => return Err(refuse(MECHANISM, "expected PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512")),
        };

        let own = |key| format!("klamm.access.{}", str::trim_start_matches(key, "klamm."));
        access.overrides =
            BROKER_KEYS.into_iter().filter_map(|key| Some((key, self.given(&own(key))?.into()))).collect();
        Identities::read(|key| access.overrides.get(key).cloned())
            .map_err(|(key, why)| refuse(&own(key), why))?;

        let skip_paths = self.list(SKIP_PATHS);
        if skip_paths.iter().any(|path| path != "/metrics") {
            return Err(refuse(
                SKIP_PATHS,
                "with CLUSTER, only /metrics can be served without authentication",
            ));
        }
        let separates_external = self
            .get(EXTERNAL)
            .map_or(Some(false), parse_boolean)
            .ok_or_else(|| refuse(EXTERNAL, "expected true or false"))?;
        Ok(Authentication {
            access: Some(access),
            skip_paths,
            separates_external,
            ..Authentication::default()
        })
    }

    fn password_file(&self, realm: &str, jaas: Option<&JaasFile>) -> Result<PathBuf, SettingsError> {
        if let Some(file) = self.get(PASSWORD_FILE) {
            return Ok(file.into());
        }
        let file = match jaas.and_then(|jaas| jaas.sections.get(realm)).map(Vec::as_slice) {
            // The package differs between Jetty's versions.
            Some([(module, _)])
                if module.class.starts_with("org.eclipse.jetty.")
                    && module.class.ends_with(".jaas.spi.PropertyFileLoginModule") =>
            {
                module.options.get("file").and_then(|file| file.text())
            }
            _ => None,
        };
        file.map(PathBuf::from).ok_or_else(|| {
            refuse(METHOD, "BASIC needs a password file").next(format!(
                "set {PASSWORD_FILE}, or give the JAAS section '{realm}' exactly one login module: Jetty's \
                 PropertyFileLoginModule with the option `file`"
            ))
        })
    }

    fn tokens(&self) -> Result<TokenRules, SettingsError> {
        let rules = TokenRules::read(|key| self.given(key).map(Into::into), None, true).map_err(invalid)?;
        // Without them, a token that the issuer made for any other application would be accepted.
        match [AUDIENCE, ISSUER].into_iter().find(|key| self.list(key).is_empty()) {
            Some(key) => Err(refuse(METHOD, format!("BEARER needs {key}"))),
            None => Ok(rules),
        }
    }

    fn ignored(&self) -> Result<Vec<String>, SettingsError> {
        let read = self.read.borrow();
        let mut ignored = Vec::new();
        for (key, value) in self.values.iter().filter(|(key, _)| !read.contains(*key)) {
            let lower = key.to_ascii_lowercase();
            let protection = protections::find(&lower, value);
            // A broker leaves keys with `rest` or `registry` in them to others, so each part is checked alone, too.
            let is_security = is_security_key(key) || key.split('.').any(is_security_key);
            let is_off = value.is_empty() || protection.as_ref().is_some_and(|protection| !protection.is_on);
            // Any other single word may be a piece of a broken password.
            let shown = shown_key(key, value, ["debug", "port"].contains(key));
            if let Some(protection) = protection.filter(|_| !is_off) {
                return Err(refuse(&shown, "this protection is not supported").next(protection.advice));
            }
            if (is_security || lower.starts_with("klamm.")) && !is_off {
                let why = format!("it is unknown, not supported, or has no effect with this {METHOD}");
                return Err(refuse(&shown, why).next("correct or remove it"));
            }
            ignored.push(shown);
        }
        Ok(ignored)
    }

    /// The value of a key, even if it is empty.
    fn given(&self, key: &str) -> Option<&'a str> {
        let (key, value) = self.values.get_key_value(key)?;
        self.read.borrow_mut().insert(key);
        Some(value)
    }

    fn get(&self, key: &str) -> Option<&'a str> {
        self.given(key).filter(|value| !value.is_empty())
    }

    fn list(&self, key: &str) -> Vec<String> {
        let items = self.get(key).unwrap_or_default().split(',').map(str::trim);
        items.filter(|item| !item.is_empty()).map(str::to_owned).collect()
    }

    fn number<T: FromStr>(&self, key: &str) -> Result<Option<T>, SettingsError> {
        let parse = |text: &str| {
            text.parse()
                .map_err(|_| refuse(key, format!("'{text}' is not an integer in the range of this setting")))
        };
        self.get(key).map(parse).transpose()
    }

    fn duration(&self, key: &str) -> Result<Option<Duration>, SettingsError> {
        Ok(self.number::<u32>(key)?.map(|millis| Duration::from_millis(millis.into())))
    }
}

/// The error for a key that shared code has rejected.
pub(crate) fn invalid(error: ConfigError) -> SettingsError {
    refuse(&error.key, error.reason)
}
