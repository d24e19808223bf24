//! The OAuth configuration keys, and the ones among them that configure token validation.
//!
//! Kafka: `SaslConfigs`, `ConfigurationUtils`, `OAuthBearerValidatorCallbackHandler`.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Display;
use core::ops::RangeInclusive;
use core::str::FromStr;

use klamm_wire::Str;

use super::jaas::LoginModule;
use super::tokens::{KeySource, TokenRules};
use crate::config::{ConfigError, TlsSettings, parse_boolean};

/// `sasl.oauthbearer.jwks.endpoint.url`.
pub const JWKS_URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
/// `sasl.oauthbearer.jwt.validator.class`.
pub const VALIDATOR: &str = "sasl.oauthbearer.jwt.validator.class";
/// `sasl.oauthbearer.expected.audience`.
pub const AUDIENCE: &str = "sasl.oauthbearer.expected.audience";
/// `sasl.oauthbearer.expected.issuer`.
pub const ISSUER: &str = "sasl.oauthbearer.expected.issuer";

const PACKAGE: &str = "org.apache.kafka.common.security.oauthbearer.";
const MILLISECONDS: RangeInclusive<i64> = 0..=i64::MAX;

/// Every key that configures OAUTHBEARER, on a broker or in a client. The last two are librdkafka's names.
pub const KEYS: [&str; 37] = [
    "sasl.login.connect.timeout.ms",
    "sasl.login.read.timeout.ms",
    "sasl.login.refresh.buffer.seconds",
    "sasl.login.refresh.min.period.seconds",
    "sasl.login.refresh.window.factor",
    "sasl.login.refresh.window.jitter",
    "sasl.login.retry.backoff.max.ms",
    "sasl.login.retry.backoff.ms",
    "sasl.oauthbearer.assertion.algorithm",
    "sasl.oauthbearer.assertion.claim.aud",
    "sasl.oauthbearer.assertion.claim.exp.seconds",
    "sasl.oauthbearer.assertion.claim.iss",
    "sasl.oauthbearer.assertion.claim.jti.include",
    "sasl.oauthbearer.assertion.claim.nbf.seconds",
    "sasl.oauthbearer.assertion.claim.sub",
    "sasl.oauthbearer.assertion.file",
    "sasl.oauthbearer.assertion.private.key.file",
    "sasl.oauthbearer.assertion.private.key.passphrase",
    "sasl.oauthbearer.assertion.template.file",
    "sasl.oauthbearer.client.credentials.client.id",
    "sasl.oauthbearer.client.credentials.client.secret",
    "sasl.oauthbearer.clock.skew.seconds",
    AUDIENCE,
    ISSUER,
    "sasl.oauthbearer.header.urlencode",
    "sasl.oauthbearer.jwks.endpoint.refresh.ms",
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms",
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms",
    JWKS_URL,
    "sasl.oauthbearer.jwt.retriever.class",
    VALIDATOR,
    "sasl.oauthbearer.scope",
    "sasl.oauthbearer.scope.claim.name",
    "sasl.oauthbearer.sub.claim.name",
    "sasl.oauthbearer.token.endpoint.url",
    "sasl.oauthbearer.client.id",
    "sasl.oauthbearer.client.secret",
];

/// Exponential backoff between the attempts of an HTTP request. Kafka: `Retry`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Backoff {
    /// The wait after the first attempt, in milliseconds. It doubles after each further one.
    pub initial_ms: i64,
    /// No attempt starts later than this many milliseconds after the first.
    pub total_ms: i64,
}

impl Default for Backoff {
    fn default() -> Self {
        Self { initial_ms: 100, total_ms: 10_000 }
    }
}

/// The path of a `file:` URL.
#[must_use]
pub fn file_path(url: &str) -> Option<&str> {
    let path = url.split_once(':').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("file"))?.1;
    let local = path.strip_prefix("//localhost").filter(|path| path.starts_with('/'));
    Some(local.or_else(|| path.strip_prefix("//")).unwrap_or(path))
}

/// Why a `sasl.oauthbearer.*` or `sasl.login.*` key has no effect in a client that uses OAUTHBEARER, if it has none.
pub fn why_unused_by_client(key: &str, get: impl Fn(&str) -> Option<Str>) -> Option<&'static str> {
    let settings = Settings { get: &get, module: None };
    let has = |name: &str| settings.text(&format!("sasl.oauthbearer.{name}")).is_some();
    let is_jwt_bearer =
        get("sasl.oauthbearer.jwt.retriever.class").is_some_and(|it| it.contains("JwtBearer"));
    let has_assertion = is_jwt_bearer || has("assertion.claim.iss") || has("assertion.file");
    if !KEYS.contains(&key) {
        return (key != "sasl.login.callback.handler.class")
            .then_some("Kafka's Java client has no such setting");
    }
    let name = key.strip_prefix("sasl.oauthbearer.")?;
    let starts_with = |prefixes: &[&str]| prefixes.iter().any(|prefix| name.starts_with(prefix));
    if starts_with(&["clock.", "expected.", "jwks."]) && !has("jwks.endpoint.url") {
        Some("without sasl.oauthbearer.jwks.endpoint.url, only the broker validates the token")
    } else if starts_with(&["assertion."]) && !has_assertion {
        Some(
            "assertions need sasl.oauthbearer.assertion.claim.iss, an assertion file, or JwtBearerJwtRetriever",
        )
    } else if starts_with(&["assertion."]) && name != "assertion.file" && has("assertion.file") {
        Some("sasl.oauthbearer.assertion.file takes precedence")
    } else {
        (name.ends_with("client.secret") && has_assertion).then_some("an assertion is sent instead")
    }
}

/// Configuration keys and the options of a JAAS login module.
#[derive(Clone, Copy)]
pub(super) struct Settings<'a> {
    pub(super) get: &'a dyn Fn(&str) -> Option<Str>,
    pub(super) module: Option<&'a LoginModule>,
}

impl<'a> Settings<'a> {
    /// A trimmed value; a blank one counts as absent.
    pub(super) fn text(self, key: &str) -> Option<Str> {
        (self.get)(key).map(|value| Str::from(value.trim())).filter(|value| !value.is_empty())
    }

    /// A JAAS option, likewise.
    pub(super) fn option(self, name: &str) -> Option<&'a str> {
        self.module?.options.get(name)?.text().map(str::trim).filter(|value| !value.is_empty())
    }

    /// The JAAS options with a prefix, without it.
    pub(super) fn options(self, prefix: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
        let options = self.module.into_iter().flat_map(|module| &module.options);
        options.filter_map(move |(name, value)| Some((name.strip_prefix(prefix)?, value.text()?)))
    }

    pub(super) fn number<T: FromStr + PartialOrd + Display>(
        self,
        key: &str,
        range: RangeInclusive<T>,
    ) -> Result<Option<T>, ConfigError> {
        self.text(key).map(|text| number(key, &text, range)).transpose()
    }

    pub(super) fn boolean(self, key: &str) -> Result<bool, ConfigError> {
        let Some(text) = self.text(key) else { return Ok(false) };
        parse_boolean(&text).ok_or_else(|| ConfigError::value(key, format!("'{text}' must be true or false")))
    }

    pub(super) fn url(self, key: &str) -> Result<Option<Str>, ConfigError> {
        let Some(url) = self.text(key) else { return Ok(None) };
        let lower = url.to_ascii_lowercase();
        if !["https://", "http://", "file:"].iter().any(|scheme| lower.starts_with(scheme)) {
            return Err(ConfigError::value(key, "must be a URL that starts with https://, http:// or file:"));
        }
        Ok(Some(url))
    }

    /// Which of Kafka's classes a key names.
    pub(super) fn class(
        self,
        key: &str,
        known: &[&'static str],
    ) -> Result<Option<&'static str>, ConfigError> {
        let Some(class) = self.text(key) else { return Ok(None) };
        let found = known.iter().find(|name| class.strip_prefix(PACKAGE) == Some(**name));
        found.map(|name| Some(*name)).ok_or_else(|| {
            let known: Vec<String> = known.iter().map(|name| format!("{PACKAGE}{name}")).collect();
            let reason =
                format!("Klamm cannot load the Java class {class}; it implements {}", known.join(", "));
            ConfigError::value(key, reason)
        })
    }

    /// `PREFIX.ms` and `PREFIX.max.ms`.
    pub(super) fn backoff(self, prefix: &str) -> Result<Backoff, ConfigError> {
        let (first, last, default) = (format!("{prefix}.ms"), format!("{prefix}.max.ms"), Backoff::default());
        Ok(Backoff {
            initial_ms: self.number(&first, MILLISECONDS)?.unwrap_or(default.initial_ms),
            total_ms: self.number(&last, MILLISECONDS)?.unwrap_or(default.total_ms),
        })
    }

    /// The `ssl.*` options of the login module, for HTTPS.
    pub(super) fn tls(self) -> Result<TlsSettings, ConfigError> {
        let tls = TlsSettings::read(|key| Some((key.into(), self.module?.options.get(key)?.text()?)));
        tls.map_err(|errors| errors.into_iter().next().expect("a failure has a reason"))
    }

    pub(super) fn validator(self) -> Result<Option<&'static str>, ConfigError> {
        self.class(VALIDATOR, &["DefaultJwtValidator", "BrokerJwtValidator", "ClientJwtValidator"])
    }
}

pub(super) fn number<T: FromStr + PartialOrd + Display>(
    key: &str,
    text: &str,
    range: RangeInclusive<T>,
) -> Result<T, ConfigError> {
    text.parse().ok().filter(|number| range.contains(number)).ok_or_else(|| {
        ConfigError::value(key, format!("'{text}' is not a number from {} to {}", range.start(), range.end()))
    })
}

impl TokenRules {
    /// Reads the validation rules of a listener. Without a JWKS URL it accepts unsecured tokens, unless `needs_signatures` is set
    /// or the validator class verifies signatures.
    ///
    /// # Errors
    /// A value is invalid, or a setting cannot be honoured.
    pub fn read(
        get: impl Fn(&str) -> Option<Str>,
        module: Option<&LoginModule>,
        needs_signatures: bool,
    ) -> Result<Self, ConfigError> {
        let settings = Settings { get: &get, module };
        let validator = settings.validator()?;
        if validator == Some("ClientJwtValidator") {
            let reason = "ClientJwtValidator verifies neither signatures nor expiry, so a listener cannot use it: remove this key";
            return Err(ConfigError::value(VALIDATOR, reason));
        }
        let scope = settings.option("unsecuredValidatorRequiredScope").unwrap_or_default();
        let scope: Vec<Str> = scope.split_whitespace().map(Str::from).collect();
        let Some(url) = settings.url(JWKS_URL)? else {
            if needs_signatures || validator == Some("BrokerJwtValidator") {
                let reason =
                    "is missing: set it to the issuer's JWKS URL, so that token signatures can be verified";
                return Err(ConfigError::value(JWKS_URL, reason));
            }
            const SKEW: &str = "unsecuredValidatorAllowableClockSkewMs";
            let skew = settings.option(SKEW).map(|text| number(SKEW, text, 0..=i64::from(i32::MAX)));
            return Ok(Self {
                subject_claim: settings
                    .option("unsecuredValidatorPrincipalClaimName")
                    .unwrap_or("sub")
                    .into(),
                scope_claim: settings.option("unsecuredValidatorScopeClaimName").unwrap_or("scope").into(),
                skew_ms: skew.transpose()?.unwrap_or(0),
                scope,
                ..Self::default()
            });
        };
        let refresh_ms = settings.number("sasl.oauthbearer.jwks.endpoint.refresh.ms", MILLISECONDS)?;
        let refresh_ms = refresh_ms.unwrap_or(3_600_000).unsigned_abs();
        let skew = settings.number("sasl.oauthbearer.clock.skew.seconds", 0..=i64::from(i32::MAX))?;
        let audiences = settings.text(AUDIENCE).unwrap_or_default();
        Ok(Self {
            keys: Some(KeySource { url, refresh_ms, tls: Box::new(settings.tls()?) }),
            audiences: audiences
                .split(',')
                .map(str::trim)
                .filter(|one| !one.is_empty())
                .map(Str::from)
                .collect(),
            issuer: settings.text(ISSUER),
            subject_claim: settings.text("sasl.oauthbearer.sub.claim.name").unwrap_or_else(|| "sub".into()),
            scope_claim: settings.text("sasl.oauthbearer.scope.claim.name").unwrap_or_else(|| "scope".into()),
            scope,
            skew_ms: skew.unwrap_or(30) * 1000,
            key_backoff: settings.backoff("sasl.oauthbearer.jwks.endpoint.retry.backoff")?,
        })
    }
}
