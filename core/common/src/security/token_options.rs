//! The client settings that apply to every [`TokenSource`](super::token_source::TokenSource): time-outs, refreshes, extensions.
//!
//! Kafka: `HttpJwtRetriever`, `ExpiringCredentialRefreshingLogin`, `OAuthBearerLoginCallbackHandler`.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use klamm_wire::{Secret, Str};

use super::jaas::LoginModule;
use super::jose;
use super::oauth_settings::{Backoff, JWKS_URL, Settings, number};
use super::sasl::is_extension;
use super::token_source::{URL, time_of};
use super::tokens::TokenRules;
use crate::config::ConfigError;

const JAAS: &str = "sasl.jaas.config";
/// A token without an expiry time is replaced this often.
const OPAQUE_REFRESH_MS: i64 = 60_000;

/// How tokens are requested, refreshed and presented.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct TokenOptions {
    /// `sasl.login.connect.timeout.ms`; 0 is no limit.
    pub connect_timeout_ms: u32,
    /// `sasl.login.read.timeout.ms`; 0 is no limit.
    pub read_timeout_ms: u32,
    /// `sasl.login.retry.backoff.ms` and `.max.ms`.
    pub backoff: Backoff,
    /// The rules by which a client checks its own token before it uses it, if it does.
    pub validation: Option<TokenRules>,
    /// `sasl.login.refresh.window.factor` and `.jitter`, in thousandths.
    window: (i64, i64),
    min_period_ms: i64,
    buffer_ms: i64,
    extensions: BTreeMap<Str, Secret>,
    unsecured_lifetime_seconds: i64,
    /// The number and list claims of unsecured tokens, as JSON.
    unsecured_claims: BTreeMap<Str, String>,
}

impl Default for TokenOptions {
    fn default() -> Self {
        Self {
            connect_timeout_ms: 10_000,
            read_timeout_ms: 10_000,
            backoff: Backoff::default(),
            validation: None,
            window: (800, 50),
            min_period_ms: 60_000,
            buffer_ms: 300_000,
            extensions: BTreeMap::new(),
            unsecured_lifetime_seconds: 3600,
            unsecured_claims: BTreeMap::new(),
        }
    }
}

impl TokenOptions {
    /// Reads the options of a node's own authentication. `get` returns configuration values.
    ///
    /// # Errors
    /// A value is invalid, or names a Java class that Klamm does not implement.
    pub fn read(
        get: impl Fn(&str) -> Option<Str>,
        module: Option<&LoginModule>,
    ) -> Result<Self, ConfigError> {
        let (settings, default) = (Settings { get: &get, module }, Self::default());
        settings.validator()?;
        let timeout = |key| settings.number(key, 0..=i32::MAX.unsigned_abs());
        let thousandths =
            |key, range| Ok(settings.number::<f64>(key, range)?.map(|part| (part * 1000.0 + 0.5) as i64));
        let period = |key, most| Ok(settings.number::<i64>(key, 0..=most)?.map(|seconds| seconds * 1000));
        let or = |read: Result<Option<i64>, ConfigError>, default| read.map(|read| read.unwrap_or(default));
        let mut options = Self {
            connect_timeout_ms: timeout("sasl.login.connect.timeout.ms")?
                .unwrap_or(default.connect_timeout_ms),
            read_timeout_ms: timeout("sasl.login.read.timeout.ms")?.unwrap_or(default.read_timeout_ms),
            backoff: settings.backoff("sasl.login.retry.backoff")?,
            window: (
                or(thousandths("sasl.login.refresh.window.factor", 0.5..=1.0), default.window.0)?,
                or(thousandths("sasl.login.refresh.window.jitter", 0.0..=0.25), default.window.1)?,
            ),
            min_period_ms: or(period("sasl.login.refresh.min.period.seconds", 900), default.min_period_ms)?,
            buffer_ms: or(period("sasl.login.refresh.buffer.seconds", 3600), default.buffer_ms)?,
            ..default
        };
        for (name, value) in
            settings.options("extension_").chain(settings.options("unsecuredLoginExtension_"))
        {
            if name == "auth" || !is_extension(name, value) {
                let reason = format!(
                    "the SASL extension '{name}' is invalid: its name must consist of letters and must not be 'auth', and its \
                     value must be printable ASCII"
                );
                return Err(ConfigError::value(JAAS, reason));
            }
            options.extensions.insert(name.into(), value.into());
        }
        if settings.text(URL).is_none() {
            options.read_unsecured(settings)?;
        }
        Ok(options)
    }

    /// Reads the options of a client. Like Kafka's clients, it validates its own token if it is given a JWKS URL.
    ///
    /// # Errors
    /// As for [`TokenOptions::read`].
    pub fn read_for_client(
        get: impl Fn(&str) -> Option<Str>,
        module: Option<&LoginModule>,
    ) -> Result<Self, ConfigError> {
        let settings = Settings { get: &get, module };
        let validates = match settings.validator()? {
            Some("ClientJwtValidator") => false,
            Some("BrokerJwtValidator") => true,
            _ => settings.text(JWKS_URL).is_some() && settings.text(URL).is_some(),
        };
        let validation = validates.then(|| TokenRules::read(&get, module, true)).transpose()?;
        Ok(Self { validation, ..Self::read(&get, module)? })
    }

    fn read_unsecured(&mut self, settings: Settings<'_>) -> Result<(), ConfigError> {
        const LIFETIME: &str = "unsecuredLoginLifetimeSeconds";
        if let Some(text) = settings.option(LIFETIME) {
            self.unsecured_lifetime_seconds = number(LIFETIME, text, i64::from(i32::MIN)..=1 << 40)?;
        }
        for (name, text) in settings.options("unsecuredLoginNumberClaim_") {
            let value = text.trim().parse::<f64>().ok().filter(|value| value.is_finite());
            let wrong =
                || ConfigError::value(JAAS, format!("unsecuredLoginNumberClaim_{name} is not a number"));
            self.unsecured_claims.insert(name.into(), value.ok_or_else(wrong)?.to_string());
        }
        for (name, text) in settings.options("unsecuredLoginListClaim_") {
            // The first character is the delimiter.
            let mut characters = text.chars();
            let delimiter = characters.next().filter(|_| !characters.as_str().is_empty());
            let elements = delimiter.into_iter().flat_map(|delimiter| characters.as_str().split(delimiter));
            let elements: Vec<String> = elements.map(jose::quoted).collect();
            self.unsecured_claims.insert(name.into(), format!("[{}]", elements.join(",")));
        }
        Ok(())
    }

    /// An unsecured token with these string claims, and those of the options.
    #[must_use]
    pub fn unsecured_token(&self, claims: &BTreeMap<Str, Str>, now_ms: i64) -> Secret {
        let strings = claims.iter().map(|(name, value)| (&**name, jose::quoted(value)));
        let others = self.unsecured_claims.iter().map(|(name, json)| (&**name, json.clone()));
        let now = now_ms / 1000;
        let times = [("iat", now.to_string()), ("exp", (now + self.unsecured_lifetime_seconds).to_string())];
        let header = jose::encode_object(&[("alg", jose::quoted("none"))].into());
        let claims = jose::encode_object(&strings.chain(others).chain(times).collect());
        (&*format!("{header}.{claims}.")).into()
    }

    /// A token followed by the SASL extensions, as both appear in the client's first message.
    #[must_use]
    pub fn with_extensions(&self, token: &Secret) -> Secret {
        let mut message = token.to_vec();
        for (name, value) in &self.extensions {
            message.extend([b"\x01", name.as_bytes(), b"=", &value[..]].concat());
        }
        message[..].into()
    }

    /// When to replace a token that was obtained at `now_ms`. `random` decides the jitter.
    #[must_use]
    pub fn refresh_at_ms(&self, token: &Secret, now_ms: i64, random: u8) -> i64 {
        let Some(end_ms) = time_of(token, "exp") else { return now_ms.saturating_add(OPAQUE_REFRESH_MS) };
        let share = (self.window.0 + self.window.1 * i64::from(random) / 256).min(1000);
        let after = |start_ms: i64| {
            start_ms.saturating_add(end_ms.saturating_sub(start_ms).saturating_mul(share) / 1000)
        };
        let (earliest_ms, latest_ms) =
            (now_ms.saturating_add(self.min_period_ms), end_ms.saturating_sub(self.buffer_ms));
        if earliest_ms > latest_ms {
            return after(now_ms);
        }
        after(time_of(token, "iat").unwrap_or(now_ms)).clamp(earliest_ms, latest_ms)
    }
}
