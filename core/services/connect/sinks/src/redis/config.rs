//! The keys of Redis's own sink and of the sink in `com.github.jcustenborder`.

use klamm_common::config::SecretText;
use klamm_connect_api::remote::{Tls, TlsMode};
use klamm_connect_api::{Access, Config, ConfigDef, ConfigError, Settings};
use klamm_connect_transforms::PlainJson;
use klamm_service::Secret;
use klamm_service::config::keys::{choice, flag, list, number, password, text};
use klamm_service::http::uri::Authority;
use percent_encoding::percent_decode_str;

use super::Redis;
use super::commands::{Encoder, Structure};
use crate::calls::RedisServer;
use crate::class::Dialect;

/// With topic names in the place of `${topic}`, a prefix has at most 32 times as many.
const KEY_PREFIX_BYTES_MAX: usize = 1_024;

const PORT: u16 = 6379;
const TYPES: &[&str] = &["STREAM", "HASH", "JSON", "STRING", "LIST", "SET", "ZSET", "TIMESERIES"];
const COMMANDS: &[&str] =
    &["XADD", "HSET", "JSONSET", "SET", "RPUSH", "LPUSH", "SADD", "ZADD", "TSADD", "DEL"];

pub(super) static REDIS: Dialect<Redis> = Dialect {
    definition: redis_definition,
    open: redis,
    accepted: &["redis.pool"],
    refused: &[("redis.cluster", "false"), ("redis.charset", "UTF-8"), ("redis.json.", "$")],
};

pub(super) static CUSTENBORDER: Dialect<Redis> = Dialect {
    definition: custenborder_definition,
    open: custenborder,
    accepted: &[
        "redis.socket.",
        "redis.connection.",
        "redis.request.queue.size",
        "redis.auto.reconnect.enabled",
        "redis.ssl.provider",
    ],
    refused: &[("redis.client.mode", "Standalone"), ("redis.charset", "UTF-8"), ("redis.data.type", "Sets")],
};

fn redis_definition() -> ConfigDef {
    [
        text("redis.uri", "redis://[USER:PASSWORD@]HOST[:PORT][/DATABASE], or rediss:// for TLS."),
        text("redis.host", "The host, without redis.uri.").default("localhost"),
        number("redis.port", "6379", 1, "The port, without redis.uri."),
        text("redis.username", "The user."),
        password("redis.password", "The password."),
        number("redis.timeout", "60", 1, "The seconds to wait for a reply."),
        flag("redis.tls", "false", "Whether to use TLS."),
        flag("redis.insecure", "false", "Whether any certificate is accepted."),
        text("redis.cacert", "A PEM file of trusted authorities."),
        text("redis.key.cert", "A PEM file with the client's certificate."),
        text("redis.key.file", "A PEM file with the client's private key."),
        password("redis.key.password", "The password of the private key."),
        choice("redis.type", TYPES, "The data structure that is written."),
        choice("redis.command", COMMANDS, "The former key for redis.type."),
        text("redis.keyspace", "The name of a collection, or the prefix of keys. It may have ${topic}.")
            .default("${topic}"),
        text("redis.key", "The former key for redis.keyspace."),
        text("redis.separator", "The text between the keyspace and a record's key.").default(":"),
        number(
            "redis.key.ttl",
            "-1",
            -1,
            "The seconds after which a key expires. A header of this name overrides it.",
        ),
        flag("redis.multiexec", "false", "Whether each batch is a transaction."),
        number("redis.wait.replicas", "0", 0, "The replicas that must confirm each batch."),
        number("redis.wait.timeout", "1000", 0, "The milliseconds to wait for replicas."),
    ]
    .into_iter()
    .fold(ConfigDef::default(), ConfigDef::key)
}

fn custenborder_definition() -> ConfigDef {
    [
        list("redis.hosts", "HOST:PORT. Only the first is used.").default("localhost:6379"),
        number("redis.database", "1", 0, "The number of the database."),
        password("redis.password", "The password."),
        number("redis.operation.timeout.ms", "10000", 100, "The time to wait for a reply."),
        flag("redis.ssl.enabled", "false", "Whether to use TLS."),
        text("redis.ssl.truststore.path", "The truststore."),
        password("redis.ssl.truststore.password", "The password of the truststore."),
        text("redis.ssl.keystore.path", "The keystore."),
        password("redis.ssl.keystore.password", "The password of the keystore."),
    ]
    .into_iter()
    .fold(ConfigDef::default(), ConfigDef::key)
}

fn redis(config: &Config, access: &Access) -> Result<Redis, ConfigError> {
    let settings = redis_definition().parse(config)?;
    let host = || {
        format!(
            "redis://{}:{}",
            settings.text("redis.host").unwrap_or_default(),
            settings.count("redis.port")
        )
    };
    let (key, uri) = settings
        .given("redis.uri")
        .map_or_else(|| ("redis.host", host()), |uri| ("redis.uri", uri.to_owned()));
    let mut server = server(key, &uri, access)?;
    server.user = settings.given("redis.username").map(str::to_owned).or(server.user);
    server.password = secret(&settings).or(server.password);
    server.timeout_ms = settings.count("redis.timeout").saturating_mul(1_000);
    let (tls, file) = (&mut server.tls, |key| settings.given(key).map(str::to_owned));
    (tls.ca_file, tls.certificate_file, tls.key_file) =
        (file("redis.cacert"), file("redis.key.cert"), file("redis.key.file"));
    copy(&settings, tls, &[("redis.key.password", "ssl.key.password")]);
    secure(tls, "redis.tls", &settings)?;
    if tls.mode != TlsMode::Disabled && settings.boolean("redis.insecure") {
        tls.mode = TlsMode::Required;
    }
    let either =
        |key, former| if config.contains_key(former) && !config.contains_key(key) { former } else { key };
    let chosen = |key, former| settings.text(either(key, former)).unwrap_or_default();
    let encoder = Encoder {
        replaces_null: PlainJson::is_null_replaced(config),
        structure: structure(
            either("redis.type", "redis.command") == "redis.command",
            chosen("redis.type", "redis.command"),
        ),
        keyspace: chosen("redis.keyspace", "redis.key").to_owned(),
        separator: settings.text("redis.separator").unwrap_or_default().to_owned(),
        ttl_seconds: settings.count("redis.key.ttl"),
    };
    // Each record gets a copy of both.
    if encoder.keyspace.len() + encoder.separator.len() > KEY_PREFIX_BYTES_MAX {
        let message =
            format!("redis.keyspace and redis.separator may have {KEY_PREFIX_BYTES_MAX} bytes together");
        return Err(ConfigError::new("redis.keyspace", message));
    }
    let replicas = Some((settings.count("redis.wait.replicas"), settings.count("redis.wait.timeout")))
        .filter(|it| it.0 > 0);
    Ok(Redis::new(key, server, encoder, settings.boolean("redis.multiexec"), replicas))
}

fn custenborder(config: &Config, access: &Access) -> Result<Redis, ConfigError> {
    let (settings, key) = (custenborder_definition().parse(config)?, "redis.hosts");
    let mut server = server(key, &format!("redis://{}", settings.list(key).first().unwrap_or(&"")), access)?;
    server.database = settings.count("redis.database").into();
    server.password = secret(&settings);
    server.timeout_ms = settings.count("redis.operation.timeout.ms");
    let stores = [
        ("redis.ssl.truststore.path", "ssl.truststore.location"),
        ("redis.ssl.truststore.password", "ssl.truststore.password"),
        ("redis.ssl.keystore.path", "ssl.keystore.location"),
        ("redis.ssl.keystore.password", "ssl.keystore.password"),
    ];
    copy(&settings, &mut server.tls, &stores);
    secure(&mut server.tls, "redis.ssl.enabled", &settings)?;
    let encoder = Encoder {
        replaces_null: PlainJson::is_null_replaced(config),
        structure: Structure::String,
        keyspace: String::new(),
        separator: String::new(),
        ttl_seconds: 0,
    };
    Ok(Redis::new(key, server, encoder, false, None))
}

fn structure(is_command: bool, name: &str) -> Structure {
    match &*name.to_ascii_uppercase() {
        "SET" if is_command => Structure::String,
        "STRING" => Structure::String,
        "HASH" | "HSET" => Structure::Hash,
        "JSON" | "JSONSET" => Structure::Json,
        "LIST" | "RPUSH" => Structure::Members("RPUSH"),
        "LPUSH" => Structure::Members("LPUSH"),
        "SET" | "SADD" => Structure::Members("SADD"),
        "ZSET" | "ZADD" => Structure::SortedSet,
        "TIMESERIES" | "TSADD" => Structure::TimeSeries,
        "DEL" => Structure::Deletion,
        _ => Structure::Stream,
    }
}

fn secret(settings: &Settings) -> Option<Secret> {
    settings.given("redis.password").map(|password| Secret(password.to_owned().into()))
}

/// Copies keys to Kafka's names for them.
fn copy(settings: &Settings, tls: &mut Tls, keys: &[(&str, &str)]) {
    let given = keys
        .iter()
        .filter_map(|(key, name)| Some(((*name).to_owned(), SecretText::new(settings.given(key)?))));
    tls.properties.extend(given);
}

/// Applies the key that enables TLS.
fn secure(tls: &mut Tls, key: &str, settings: &Settings) -> Result<(), ConfigError> {
    if settings.boolean(key) {
        tls.mode = TlsMode::VerifyFull;
    }
    let has_files = !tls.properties.is_empty()
        || [&tls.ca_file, &tls.certificate_file, &tls.key_file].iter().any(|it| it.is_some());
    if has_files && tls.mode == TlsMode::Disabled {
        return Err(ConfigError::new(key, format!("Certificates are configured, so {key} must be true")));
    }
    Ok(())
}

fn server(key: &str, uri: &str, access: &Access) -> Result<RedisServer, ConfigError> {
    let form = "redis://[USER:PASSWORD@]HOST[:PORT][/DATABASE], or the same with rediss";
    let expected = if key == "redis.uri" { form } else { "a host name or address" };
    parse(uri, access).ok_or_else(|| ConfigError::new(key, format!("The value of {key} must be {expected}")))
}

fn parse(uri: &str, access: &Access) -> Option<RedisServer> {
    let (mode, rest) = match uri.split_once("://")? {
        ("redis", rest) => (TlsMode::Disabled, rest),
        ("rediss", rest) => (TlsMode::VerifyFull, rest),
        _ => return None,
    };
    let (credentials, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
    let (user, password) = credentials.split_once(':').unwrap_or(("", credentials));
    let (address, database) = rest.split_once('/').unwrap_or((rest, ""));
    let address: Authority = address.parse().ok()?;
    let decoded = |text: &str| {
        Some(percent_decode_str(text).decode_utf8_lossy().into_owned()).filter(|it| !it.is_empty())
    };
    Some(RedisServer {
        host: address.host().trim_matches(['[', ']']).to_owned(),
        port: if address.host() == address.as_str() { PORT } else { address.port_u16()? },
        database: if database.is_empty() { 0 } else { database.parse::<u32>().ok()?.into() },
        user: decoded(user),
        password: decoded(password).map(|password| Secret(password.into())),
        tls: Tls::new(mode, access),
        timeout_ms: 0,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::config;

    #[test]
    fn a_uri_has_credentials_and_a_database() {
        let server = parse("rediss://me:p%40ss@[::1]:7000/3", &Access::default()).unwrap();
        assert_eq!((&*server.host, server.port, server.database), ("::1", 7000, 3));
        assert_eq!((server.user.as_deref(), server.password.unwrap().text()), (Some("me"), Some("p@ss")));
        assert_eq!(server.tls.mode, TlsMode::VerifyFull);
        for uri in [
            "redis-sentinel://a",
            "redis://a:99999",
            "redis://a/0?verifyPeer=NONE",
            "redis://a?ssl=true",
            "redis://",
        ] {
            assert!(parse(uri, &Access::default()).is_none(), "{uri}");
        }
    }

    #[test]
    fn set_is_a_set_as_a_type_and_a_string_as_a_command() {
        let open = |key| redis(&config(&[(key, "SET")]), &Access::default()).unwrap().encoder.structure;
        assert_eq!(
            ["redis.type", "redis.command"].map(open),
            [Structure::Members("SADD"), Structure::String]
        );
    }
}
