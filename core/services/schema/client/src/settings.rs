//! The properties of Confluent's registry clients.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use klamm_service::http::{HeaderValue, Uri};
use percent_encoding::percent_decode_str;

const URL: &str = "schema.registry.url";
/// Confluent's clients accept each of their keys with this prefix too.
const PREFIX: &str = "schema.registry.";
const USER_INFO: &str = "basic.auth.user.info";
const BASIC_SOURCE: &str = "basic.auth.credentials.source";
const TOKEN: &str = "bearer.auth.token";
const BEARER_SOURCE: &str = "bearer.auth.credentials.source";
const LATEST_TTL: &str = "latest.cache.ttl.sec";

/// Where a registry is, and how to authenticate there.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Settings {
    /// The instances of the registry, without credentials and without a final slash. They are tried in turn.
    pub urls: Vec<String>,
    /// The `Authorization` header.
    pub authorization: Option<HeaderValue>,
    /// The time for one request.
    pub timeout: Duration,
    /// How long the latest version of a subject is cached.
    pub latest_ttl: Duration,
    /// Whether the URLs are from the service's own configuration, so that they may get its credentials.
    #[doc(hidden)]
    pub is_signed: bool,
    /// The user whose permissions apply in the registry.
    #[doc(hidden)]
    pub on_behalf_of: Option<klamm_service::access::Actor>,
}

impl Settings {
    /// The registry at these URLs, separated by commas. A URL may contain `USER:PASSWORD@`.
    ///
    /// # Errors
    /// A URL is invalid. The message does not repeat it.
    pub fn new(urls: &str) -> Result<Self, String> {
        let (timeout, latest_ttl) = (Duration::from_secs(30), Duration::from_secs(60));
        let mut settings = Self {
            urls: Vec::new(),
            authorization: None,
            timeout,
            latest_ttl,
            is_signed: false,
            on_behalf_of: None,
        };
        for url in urls.split(',').map(str::trim).filter(|url| !url.is_empty()) {
            let (url, user) =
                split_url(url).ok_or("a registry URL must have the form http[s]://HOST[:PORT][/PATH]")?;
            settings.urls.push(url);
            settings.authorization = settings.authorization.or(user.as_deref().map(basic));
        }
        if settings.urls.is_empty() { Err("the registry URL is empty".into()) } else { Ok(settings) }
    }

    /// Reads `schema.registry.url` and the other keys for which [`Settings::is_key`] holds. `None` without a URL.
    ///
    /// # Errors
    /// A value is invalid, or a security setting is not supported.
    pub fn from_properties<'a>(
        pairs: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Option<Self>, String> {
        let pairs = pairs.into_iter().map(|(key, value)| (key, value.trim()));
        let pairs: Vec<_> = pairs.filter(|(key, value)| Self::is_key(key) && !value.is_empty()).collect();
        let get =
            |name: &str| pairs.iter().rev().find(|(key, _)| unprefixed(key) == name).map(|(_, value)| *value);
        let Some(urls) = get("url") else { return Ok(None) };
        let mut settings = Self::new(urls).map_err(|reason| format!("{URL}: {reason}"))?;
        for (key, value) in &pairs {
            let is_any = |choices: &[&str]| choices.iter().any(|choice| choice.eq_ignore_ascii_case(value));
            match unprefixed(key) {
                "url" => {}
                USER_INFO if value.contains(':') => settings.authorization = Some(basic(value)),
                USER_INFO => return Err(format!("{key} must have the form USER:PASSWORD")),
                TOKEN => {
                    settings.authorization = Some(bearer(value).ok_or(format!("{key} is not a valid token"))?)
                }
                BASIC_SOURCE if is_any(&["URL", "USER_INFO"]) => {}
                BASIC_SOURCE => return Err(format!("{key} must be URL or USER_INFO")),
                BEARER_SOURCE if is_any(&["STATIC_TOKEN"]) => {}
                BEARER_SOURCE => return Err(format!("{key} must be STATIC_TOKEN")),
                LATEST_TTL => {
                    let seconds: i32 = value.parse().map_err(|_| format!("{key} must be an integer"))?;
                    settings.latest_ttl =
                        Duration::from_secs(u64::try_from(seconds).unwrap_or(u32::MAX.into()));
                }
                name if name.starts_with("ssl.") => {
                    return Err(format!(
                        "{key} is not supported: the service's own ssl.* settings apply to its requests"
                    ));
                }
                _ => return Err(format!("{key} is not supported")),
            }
        }
        if get(USER_INFO).is_some() && get(TOKEN).is_some() {
            return Err(format!("{USER_INFO} and {TOKEN} exclude each other"));
        }
        Ok(Some(settings))
    }

    /// Whether [`Settings::from_properties`] uses or refuses this key.
    pub fn is_key(key: &str) -> bool {
        let name = unprefixed(key);
        let is_prefixed = name != key && (name == "url" || name.starts_with("ssl."));
        is_prefixed
            || name == LATEST_TTL
            || ["basic.auth.", "bearer.auth."].iter().any(|start| name.starts_with(start))
    }
}

fn unprefixed(key: &str) -> &str {
    key.strip_prefix(PREFIX).unwrap_or(key)
}

/// A URL without its credentials, and the decoded credentials.
fn split_url(url: &str) -> Option<(String, Option<String>)> {
    let uri: Uri = url.parse().ok().filter(|uri: &Uri| uri.query().is_none())?;
    let scheme = uri.scheme_str().filter(|scheme| ["http", "https"].contains(scheme))?;
    let authority = uri.authority()?.as_str();
    let (user, host) =
        authority.rsplit_once('@').map_or((None, authority), |(user, host)| (Some(user), host));
    let user = user.map(|user| percent_decode_str(user).decode_utf8_lossy().into_owned());
    (!host.is_empty()).then(|| (format!("{scheme}://{host}{}", uri.path().trim_end_matches('/')), user))
}

fn basic(user_and_password: &str) -> HeaderValue {
    secret(format!("Basic {}", STANDARD.encode(user_and_password))).expect("Base64 is a valid header value")
}

fn bearer(token: &str) -> Option<HeaderValue> {
    secret(format!("Bearer {token}"))
}

fn secret(text: String) -> Option<HeaderValue> {
    let mut value = HeaderValue::try_from(text).ok()?;
    value.set_sensitive(true);
    Some(value)
}

/// How the subject of a record is named.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum SubjectNameStrategy {
    /// `TOPIC-key` or `TOPIC-value`.
    #[default]
    Topic,
    /// The name of the record type.
    Record,
    /// `TOPIC-` and the name of the record type.
    TopicRecord,
}

impl SubjectNameStrategy {
    /// The strategy with this class name, with or without its package, or with this name in the REST proxy's API.
    pub fn from_name(name: &str) -> Option<Self> {
        match name.rsplit('.').next()? {
            "TopicNameStrategy" | "TOPIC_NAME" => Some(Self::Topic),
            "RecordNameStrategy" | "RECORD_NAME" => Some(Self::Record),
            "TopicRecordNameStrategy" | "TOPIC_RECORD_NAME" => Some(Self::TopicRecord),
            _ => None,
        }
    }

    /// The subject. `None` if the strategy needs the name of the record type, and there is none.
    pub fn subject(self, topic: &str, is_key: bool, record: Option<&str>) -> Option<String> {
        match self {
            Self::Topic => Some(format!("{topic}-{}", if is_key { "key" } else { "value" })),
            Self::Record => record.map(str::to_owned),
            Self::TopicRecord => record.map(|record| format!("{topic}-{record}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_leave_the_url_and_stay_hidden() {
        let settings = Settings::new("https://a%40b:secret@one:1/sr/, http://two").unwrap();
        assert_eq!(settings.urls, ["https://one:1/sr", "http://two"]);
        assert_eq!(settings.authorization, Some(basic("a@b:secret")));
        assert!(!format!("{settings:?}").contains("Basic"));
        assert!(!Settings::new("ftp://a:secret@one").unwrap_err().contains("secret"));
    }

    #[test]
    fn unsupported_security_settings_are_refused() {
        let with = |key, value| Settings::from_properties([(URL, "http://one"), (key, value)]);
        assert!(
            with("schema.registry.basic.auth.user.info", "a:b").unwrap().unwrap().authorization.is_some()
        );
        assert!(with("ssl.truststore.location", "for Kafka").is_ok());
        for (key, value) in [
            (BASIC_SOURCE, "SASL_INHERIT"),
            ("bearer.auth.client.id", "x"),
            ("schema.registry.ssl.truststore.location", "x"),
            (TOKEN, "a\nb"),
        ] {
            assert!(with(key, value).unwrap_err().contains(key), "{key}");
        }
    }
}
