//! The server, the account and the settings of a connection.

use std::fmt;
use std::time::Duration;

use klamm_common::config::SecretText;
use klamm_connect_api::Access;
use klamm_connect_api::remote::{Tls, TlsMode};

use crate::dialect::Dialect;
use crate::properties::{self, Role, ZeroDates};

/// Properties of the JDBC drivers that change neither the data nor the security of a connection.
const WITHOUT_EFFECT: &[&str] = &[
    "allowMultiQueries",
    "assumeMinServerVersion",
    "autoReconnect",
    "binaryTransfer",
    "cachePrepStmts",
    "cacheServerConfiguration",
    "characterEncoding",
    "characterSetResults",
    "connectTimeout",
    "tinyInt1isBit",
    "defaultFetchSize",
    "defaultRowFetchSize",
    "loggerLevel",
    "loginTimeout",
    "nullCatalogMeansCurrent",
    "nullDatabaseMeansCurrent",
    "permitMysqlScheme",
    "prepareThreshold",
    "prepStmtCacheSize",
    "prepStmtCacheSqlLimit",
    "rewriteBatchedInserts",
    "rewriteBatchedStatements",
    "stringtype",
    "tcpKeepAlive",
    "useBulkStmts",
    "useCompression",
    "useCursorFetch",
    "useJDBCCompliantTimezoneShift",
    "useLegacyDatetimeCode",
    "useServerPrepStmts",
    "useUnicode",
];

/// Properties that are accepted with the values that describe what Klamm does.
const FIXED: &[(&str, &[&str])] = &[
    ("allowLoadLocalInfile", &["false"]),
    ("allowPublicKeyRetrieval", &["true"]),
    ("channelBinding", &["disable", "prefer"]),
    ("gssEncMode", &["disable", "allow"]),
    ("readOnly", &["false"]),
    ("yearIsDateType", &["true"]),
];

const UTC_NAMES: &[&str] = &["UTC", "GMT", "Etc/UTC", "+00:00"];

/// What a session connects to. `Debug` shows no password.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Target {
    /// The kind of server.
    pub dialect: Dialect,
    /// A host name or an IP address, without brackets.
    pub host: String,
    /// The port.
    pub port: u16,
    /// The database. Empty is the server's default.
    pub database: String,
    /// The user.
    pub user: String,
    /// The password.
    pub password: Option<SecretText>,
    /// The TLS settings.
    pub tls: Tls,
    /// PostgreSQL's `application_name`.
    pub application: String,
    /// PostgreSQL's `search_path`.
    pub search_path: Option<String>,
    /// PostgreSQL's command-line options, such as `-c statement_timeout=5s`.
    pub options: Option<String>,
    /// The time after which a call fails, and its connection is closed.
    pub timeout: Option<Duration>,
    /// The further hosts and ports of a URL, in the order in which SQL sessions try them.
    #[doc(hidden)]
    pub other_hosts: Vec<(String, u16)>,
    #[doc(hidden)]
    pub role: Role,
    #[doc(hidden)]
    pub zero_dates: ZeroDates,
    /// Each new SQL session runs them, before its own settings.
    #[doc(hidden)]
    pub initial_statements: Vec<String>,
    /// About properties that have no effect.
    #[doc(hidden)]
    pub warnings: Vec<String>,
}

impl Target {
    /// A server at its default port, with TLS if it offers it.
    pub fn new(dialect: Dialect, host: impl Into<String>, access: &Access) -> Self {
        Self {
            dialect,
            host: host.into(),
            port: if dialect == Dialect::Postgres { 5432 } else { 3306 },
            database: String::new(),
            user: String::new(),
            password: None,
            tls: Tls::new(TlsMode::Preferred, access),
            application: "Klamm Connect".into(),
            search_path: None,
            options: None,
            timeout: None,
            other_hosts: Vec::new(),
            role: Role::Any,
            zero_dates: ZeroDates::Fail,
            initial_statements: Vec::new(),
            warnings: Vec::new(),
        }
    }

    /// Applies properties of the JDBC drivers of PostgreSQL, MySQL and MariaDB, such as `sslmode` and `sslrootcert`. Names are compared
    /// without case, and the last value of a name counts.
    ///
    /// # Errors
    /// A property is invalid or not supported. The message shows no password.
    pub fn set_properties<'a>(
        &mut self,
        properties: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<(), String> {
        let mut switches = Switches::default();
        for (name, value) in properties {
            let key = name.to_ascii_lowercase();
            let known = match switches.set(&key, value) {
                Ok(false) => self.set(&key, value),
                other => other,
            };
            match known.and_then(|is_known| if is_known { Ok(None) } else { check_other(name, value) }) {
                Ok(warning) => self.warnings.extend(warning),
                Err(reason) => {
                    return Err(format!("The connection property {} {reason}", name.escape_debug()));
                }
            }
        }
        self.tls.mode = switches.mode().unwrap_or(self.tls.mode);
        let stores = ["ssl.truststore.certificates", "ssl.truststore.location"];
        let has_trust =
            self.tls.ca_file.is_some() || stores.iter().any(|key| self.tls.properties.contains_key(*key));
        // A trusted CA would otherwise have no effect.
        if matches!(self.tls.mode, TlsMode::Preferred | TlsMode::Required) && has_trust {
            self.tls.mode = TlsMode::VerifyCa;
        }
        Ok(())
    }

    /// Returns whether the property is known.
    fn set(&mut self, key: &str, value: &str) -> Result<bool, String> {
        let text = || Some(value.to_owned()).filter(|value| !value.is_empty());
        let is_postgres = self.dialect == Dialect::Postgres;
        match key {
            "user" => value.clone_into(&mut self.user),
            "password" => self.password = Some(SecretText::new(value)),
            "applicationname" => value.clone_into(&mut self.application),
            "currentschema" if is_postgres => self.search_path = text(),
            "options" if is_postgres => self.options = text(),
            "sessionvariables" if !is_postgres => {
                self.initial_statements.extend(text().map(|list| format!("SET {list}")))
            }
            "targetservertype" => self.role = Role::parse(value)?,
            "zerodatetimebehavior" => self.zero_dates = ZeroDates::parse(value)?,
            "servertimezone" | "connectiontimezone"
                if UTC_NAMES.iter().any(|name| name.eq_ignore_ascii_case(value)) => {}
            "sockettimeout" => {
                let number: u32 = value.parse().map_err(|_| "must be a number")?;
                let unit = if is_postgres { Duration::from_secs(1) } else { Duration::from_millis(1) };
                self.timeout = (number > 0).then(|| unit * number);
            }
            "serversslcert" if value.starts_with("-----") => {
                self.set_tls("ssl.truststore.certificates", value)
            }
            "sslrootcert" | "serversslcert" => self.tls.ca_file = text(),
            "sslcert" => self.tls.certificate_file = text(),
            "sslkey" if value.ends_with(".p12") || value.ends_with(".pfx") => {
                self.set_tls("ssl.keystore.location", value);
                self.set_tls("ssl.keystore.type", "PKCS12");
            }
            "sslkey" => self.tls.key_file = text(),
            _ => match store_key(key) {
                Some(key) if key.ends_with(".location") => self.set_tls(key, file_path(value)),
                Some(key) => self.set_tls(key, value),
                None => return Ok(false),
            },
        }
        Ok(true)
    }

    fn set_tls(&mut self, key: &str, value: &str) {
        self.tls.properties.insert(key.into(), SecretText::new(value));
        if key == "ssl.truststore.certificates" {
            self.set_tls("ssl.truststore.type", "PEM");
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port, .. } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

/// The properties that together choose the TLS mode.
#[derive(Default)]
struct Switches {
    mode: Option<TlsMode>,
    uses_tls: Option<bool>,
    verifies: Option<bool>,
    checks_host: Option<bool>,
}

impl Switches {
    /// Returns whether the property is one of them.
    fn set(&mut self, key: &str, value: &str) -> Result<bool, String> {
        let boolean = || match value.to_ascii_lowercase().as_str() {
            "true" | "1" | "yes" | "" => Ok(true),
            "false" | "0" | "no" => Ok(false),
            _ => Err("must be true or false"),
        };
        match key {
            "sslmode" => self.mode = Some(tls_mode(value)?),
            "ssl" | "usessl" => self.uses_tls = Some(boolean()?),
            "requiressl" => self.uses_tls = if boolean()? { Some(true) } else { self.uses_tls },
            "verifyservercertificate" => (self.verifies, self.checks_host) = (Some(boolean()?), Some(false)),
            "trustservercertificate" => self.verifies = Some(!boolean()?),
            "disablesslhostnameverification" => self.checks_host = Some(!boolean()?),
            "sslfactory" if value == "org.postgresql.ssl.NonValidatingFactory" => self.verifies = Some(false),
            "sslfactory" if value == "org.postgresql.ssl.DefaultJavaSSLFactory" => {}
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn mode(&self) -> Option<TlsMode> {
        self.mode.or(match (self.uses_tls, self.verifies, self.checks_host) {
            (Some(false), ..) => Some(TlsMode::Disabled),
            (None, None | Some(false), _) => None,
            (_, Some(false), _) => Some(TlsMode::Required),
            (.., Some(false)) => Some(TlsMode::VerifyCa),
            _ => Some(TlsMode::VerifyFull),
        })
    }
}

fn tls_mode(name: &str) -> Result<TlsMode, &'static str> {
    Ok(match name.to_ascii_lowercase().replace('_', "-").as_str() {
        "disable" | "disabled" => TlsMode::Disabled,
        "allow" | "prefer" | "preferred" => TlsMode::Preferred,
        "require" | "required" | "trust" => TlsMode::Required,
        "verify-ca" => TlsMode::VerifyCa,
        "verify-full" | "verify-identity" => TlsMode::VerifyFull,
        _ => {
            return Err(
                "must be disable, prefer, require, verify-ca or verify-full, or MySQL's name for one",
            );
        }
    })
}

/// Kafka's key for a property of a keystore or truststore.
fn store_key(key: &str) -> Option<&'static str> {
    Some(match key {
        "trustcertificatekeystoreurl" | "truststore" => "ssl.truststore.location",
        "trustcertificatekeystorepassword" | "truststorepassword" => "ssl.truststore.password",
        "trustcertificatekeystoretype" | "truststoretype" => "ssl.truststore.type",
        "clientcertificatekeystoreurl" | "keystore" => "ssl.keystore.location",
        "clientcertificatekeystorepassword" | "keystorepassword" => "ssl.keystore.password",
        "clientcertificatekeystoretype" | "keystoretype" => "ssl.keystore.type",
        "sslpassword" | "keypassword" => "ssl.key.password",
        "tlsversions" | "enabledtlsprotocols" | "enabledsslprotocolsuites" => "ssl.enabled.protocols",
        _ => return None,
    })
}

fn file_path(url: &str) -> &str {
    url.strip_prefix("file://").or_else(|| url.strip_prefix("file:")).unwrap_or(url)
}

/// Returns a warning if the property is ignored.
fn check_other(name: &str, value: &str) -> Result<Option<String>, String> {
    let is_among = |text: &str, texts: &[&str]| texts.iter().any(|known| known.eq_ignore_ascii_case(text));
    match FIXED.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)) {
        Some((_, values)) if is_among(value, values) => Ok(None),
        Some((_, values)) => Err(format!("is supported only with the value {}", values[0])),
        None if is_among(name, WITHOUT_EFFECT) => Ok(None),
        None => properties::ignore(name).map(Some),
    }
}
