//! The keys of Confluent's and Aiven's HTTP sinks.

use std::ops::RangeInclusive;

use klamm_connect_api::remote::{Tls, TlsMode};
use klamm_connect_api::{Access, Config, ConfigDef, ConfigError, ConfigKey, Settings};
use klamm_connect_transforms::PlainJson;
use klamm_service::config::keys::{choice, flag, list, number, password, text};
use klamm_service::http::header::{AUTHORIZATION, CONTENT_TYPE};
use klamm_service::http::{HeaderMap, HeaderName, Method};

use super::oauth::{Keys, Oauth};
use super::template::Template;
use super::{Format, Framing, HEADERS_MAX, Http, OnNull};
use crate::calls::HttpOptions;
use crate::class::Dialect;
use crate::destination::Limits;
use crate::web::{self, Session};

const BATCH_BYTES: usize = 16 << 20;
const CONFLUENT_OAUTH: Keys =
    Keys { url: "oauth2.token.url", mode: "oauth2.client.auth.mode", property: "oauth2.token.property" };
const AIVEN_OAUTH: Keys = Keys {
    url: "oauth2.access.token.url",
    mode: "oauth2.client.authorization.mode",
    property: "oauth2.response.token.property",
};

pub(super) static CONFLUENT: Dialect<Http> = Dialect {
    definition: confluent_definition,
    open: confluent,
    accepted: &["https.ssl.", "confluent.topic.", "confluent.license"],
    refused: &[
        ("regex.patterns", ""),
        ("batch.key.pattern", ""),
        ("http.proxy.", "0"),
        ("oauth2.jwt.enabled", "false"),
        ("oauth2.client.headers", ""),
    ],
};

pub(super) static AIVEN: Dialect<Http> = Dialect {
    definition: aiven_definition,
    open: aiven,
    accepted: &["http.ssl.", "kafka.retry.backoff.ms"],
    refused: &[("http.proxy.", "-1"), ("oauth2.grant.type", "client_credentials"), ("oauth2.request.", "")],
};

fn definition(oauth: &Keys, retries: &'static str, own: impl IntoIterator<Item = ConfigKey>) -> ConfigDef {
    let common = [
        number("max.retries", retries, 0, "The retries of a request that has no response or a server error."),
        number("retry.backoff.ms", "3000", 0, "The delay before the first retry. It doubles up to 30 s."),
        text("batch.prefix", "The text before the first record of a batch."),
        text("batch.separator", "The text between the records of a batch."),
        text("batch.suffix", "The text after the last record of a batch."),
        text(oauth.url, "The URL that issues OAuth tokens."),
        text("oauth2.client.id", "The id of the OAuth client."),
        password("oauth2.client.secret", "The secret of the OAuth client."),
        text("oauth2.client.scope", "The scope to ask for."),
        choice(
            oauth.mode,
            &["header", "url"],
            "Whether the client's credentials are in a header or in the form.",
        ),
        text(oauth.property, "The field of the response that has the token.").default("access_token"),
    ];
    own.into_iter().chain(common).fold(ConfigDef::default(), ConfigDef::key)
}

fn confluent_definition() -> ConfigDef {
    let own = [
        text("http.api.url", "The URL. Its path and query may have ${topic}, ${key} and ${FIELD}.")
            .required(),
        choice("request.method", &["POST", "PUT", "PATCH"], "The method."),
        password("headers", "Headers as NAME:VALUE, separated by header.separator."),
        text("header.separator", "The separator in headers.").default("|"),
        choice("request.body.format", &["string", "json"], "How a value is written."),
        number("batch.max.size", "1", 1, "The records in one request."),
        flag("batch.json.as.array", "true", "Whether JSON values are in an array, even a single one."),
        choice(
            "behavior.on.null.values",
            &["ignore", "log", "fail", "delete"],
            "What a record without a value does.",
        ),
        choice("behavior.on.error", &["fail", "ignore", "log"], "Whether a refused record is skipped."),
        list("retry.on.status.codes", "The statuses that are retried, such as 404,500-.").default("408,500-"),
        choice("auth.type", &["NONE", "BASIC", "OAUTH2"], "The authentication."),
        text("connection.user", "The user for Basic authentication."),
        password("connection.password", "The password for Basic authentication."),
        flag("ssl.enabled", "false", "Requires a URL with https."),
        flag("https.host.verifier.enabled", "true", "Whether the certificate must name the host."),
        number("http.connect.timeout.ms", "30000", 0, "The time to connect."),
        number("http.request.timeout.ms", "30000", 0, "The time to wait for a response."),
    ];
    definition(&CONFLUENT_OAUTH, "10", own)
}

fn aiven_definition() -> ConfigDef {
    let own = [
        text("http.url", "The URL.").required(),
        choice("http.authorization.type", &["none", "static", "oauth2"], "The authentication."),
        password("http.headers.authorization", "The Authorization header, for the type static."),
        text("http.headers.content.type", "The Content-Type header."),
        password("http.headers.additional", "Headers as NAME:VALUE, separated by commas."),
        flag("batching.enabled", "false", "Whether a request has several records."),
        number("batch.max.size", "500", 1, "The records in one request."),
        flag("http.ssl.trust.all.certs", "false", "Whether any certificate is accepted."),
        number("http.timeout", "30", 1, "The seconds to wait for a response."),
    ];
    definition(&AIVEN_OAUTH, "1", own)
}

fn confluent(config: &Config, access: &Access) -> Result<Http, ConfigError> {
    let settings = confluent_definition().parse(config)?;
    let mode =
        if settings.boolean("https.host.verifier.enabled") { TlsMode::VerifyFull } else { TlsMode::VerifyCa };
    let options = HttpOptions {
        tls: Tls::new(mode, access).with_prefixed(config, "https."),
        connect_timeout_ms: settings.count("http.connect.timeout.ms"),
        read_timeout_ms: settings.count("http.request.timeout.ms"),
    };
    let mut http = plain(config, &settings, "http.api.url", options, settings.boolean("ssl.enabled"))?;
    let method = settings.text("request.method").unwrap_or_default().to_ascii_uppercase();
    http.method = Method::from_bytes(method.as_bytes()).expect("the choices are methods");
    http.headers = headers(&settings, "headers", settings.given("header.separator").unwrap_or("|"))?;
    match (settings.is("auth.type", "BASIC"), settings.given("connection.user")) {
        (true, Some(user)) => {
            http.headers.insert(
                AUTHORIZATION,
                web::basic(user, settings.given("connection.password").unwrap_or_default()),
            );
        }
        (false, None) => {}
        _ => {
            return Err(ConfigError::new(
                "auth.type",
                "Set both auth.type=BASIC and connection.user, or neither",
            ));
        }
    }
    http.oauth = oauth(&settings, "auth.type", &CONFLUENT_OAUTH)?;
    let is_json = settings.is("request.body.format", "json");
    http.format = if is_json { Format::Json } else { Format::Text };
    let (open, close) =
        if is_json && settings.boolean("batch.json.as.array") { ("[", "]") } else { ("", "") };
    let given = |key: &str, default: &str| config.get(key).map_or(default, String::as_str).to_owned();
    http.framing = Framing {
        prefix: given("batch.prefix", "") + open,
        separator: given("batch.separator", ","),
        suffix: close.to_owned() + &given("batch.suffix", ""),
    };
    http.on_null = match settings.text("behavior.on.null.values").map(str::to_ascii_lowercase).as_deref() {
        Some("log") => OnNull::Skip,
        Some("fail") => OnNull::Reject,
        Some("delete") => OnNull::Delete,
        _ => OnNull::Ignore,
    };
    http.retried = statuses(&settings)?;
    http.skips_refused = !settings.is("behavior.on.error", "fail");
    http.forwards_headers = true;
    Ok(http)
}

fn aiven(config: &Config, access: &Access) -> Result<Http, ConfigError> {
    let settings = aiven_definition().parse(config)?;
    let mode =
        if settings.boolean("http.ssl.trust.all.certs") { TlsMode::Required } else { TlsMode::VerifyFull };
    let mut tls = Tls::new(mode, access).with_prefixed(config, "http.");
    tls.properties.remove("ssl.trust.all.certs");
    let timeout_ms = settings.count("http.timeout").saturating_mul(1_000);
    let options = HttpOptions { tls, connect_timeout_ms: timeout_ms, read_timeout_ms: timeout_ms };
    let mut http = plain(config, &settings, "http.url", options, false)?;
    http.headers = headers(&settings, "http.headers.additional", ",")?;
    let (kind, authorization) = ("http.authorization.type", "http.headers.authorization");
    if settings.is(kind, "static") != settings.given(authorization).is_some() {
        return Err(ConfigError::new(
            kind,
            format!("Set both {kind}=static and {authorization}, or neither"),
        ));
    }
    for (name, key) in [(AUTHORIZATION, authorization), (CONTENT_TYPE, "http.headers.content.type")] {
        if let Some(value) = settings.given(key) {
            http.headers.insert(name, web::secret(key, value)?);
        }
    }
    http.oauth = oauth(&settings, kind, &AIVEN_OAUTH)?;
    if settings.boolean("batching.enabled") {
        let given = |key: &str, default: &str| unescaped(config.get(key).map_or(default, String::as_str));
        let (prefix, separator) = (given("batch.prefix", ""), given("batch.separator", "\n"));
        http.framing = Framing { prefix, separator, suffix: given("batch.suffix", "\n") };
    } else {
        http.limits.batch_records = 1;
    }
    Ok(http)
}

/// A sink that posts each value as it is.
fn plain(
    config: &Config,
    settings: &Settings,
    url_key: &'static str,
    options: HttpOptions,
    needs_tls: bool,
) -> Result<Http, ConfigError> {
    let url = Template::new(url_key, settings.text(url_key).unwrap_or_default())?;
    if (needs_tls || !options.tls.properties.is_empty()) && url.sample.scheme_str() != Some("https") {
        return Err(ConfigError::new(
            url_key,
            format!("TLS is configured, so {url_key} must start with https://"),
        ));
    }
    let limits = Limits {
        batch_records: settings.count("batch.max.size") as usize,
        batch_bytes: BATCH_BYTES,
        linger_ms: 0,
        retries: settings.count("max.retries"),
        backoff_ms: settings.count("retry.backoff.ms"),
    };
    Ok(Http {
        session: Session::new(options),
        url_key,
        url,
        method: Method::POST,
        headers: HeaderMap::new(),
        forwards_headers: false,
        oauth: None,
        format: Format::Json,
        replaces_null: PlainJson::is_null_replaced(config),
        framing: Framing::default(),
        on_null: OnNull::Reject,
        retried: vec![408..=408, 500..=u16::MAX],
        skips_refused: false,
        limits,
    })
}

fn oauth(settings: &Settings, type_key: &str, keys: &Keys) -> Result<Option<Oauth>, ConfigError> {
    match (settings.is(type_key, "oauth2"), settings.given(keys.url)) {
        (true, _) => Oauth::new(settings, keys).map(Some),
        (false, None) => Ok(None),
        (false, Some(_)) => {
            Err(ConfigError::new(type_key, format!("The key {} needs {type_key}=oauth2", keys.url)))
        }
    }
}

fn headers(settings: &Settings, key: &str, separator: &str) -> Result<HeaderMap, ConfigError> {
    let header = |text: &str| {
        let header = text
            .split_once(':')
            .and_then(|(name, value)| Some((name.trim().parse::<HeaderName>().ok()?, value)));
        let (name, value) = header
            .ok_or_else(|| ConfigError::new(key, format!("Each header in {key} must be NAME:VALUE")))?;
        Ok((name, web::secret(key, value.trim())?))
    };
    let given =
        settings.given(key).unwrap_or_default().split(separator).filter(|text| !text.trim().is_empty());
    if given.clone().count() > HEADERS_MAX {
        return Err(ConfigError::new(key, format!("The key {key} may have at most {HEADERS_MAX} headers")));
    }
    given.map(header).collect()
}

fn statuses(settings: &Settings) -> Result<Vec<RangeInclusive<u16>>, ConfigError> {
    let key = "retry.on.status.codes";
    let range = |text: &str| match text.split_once('-').unwrap_or((text, text)) {
        (first, "") => Some(first.trim().parse().ok()?..=u16::MAX),
        (first, last) => Some(first.trim().parse().ok()?..=last.trim().parse().ok()?),
    };
    let ranges = settings.list(key).into_iter().map(range).collect::<Option<_>>();
    ranges.ok_or_else(|| ConfigError::new(key, format!("The value of {key} must be like 404,408-410,500-")))
}

fn unescaped(text: &str) -> String {
    let piece = |piece: &str| piece.replace("\\n", "\n").replace("\\r", "\r").replace("\\t", "\t");
    Vec::from_iter(text.split("\\\\").map(piece)).join("\\")
}
