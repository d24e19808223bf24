//! The keys of the connection, which the source and the sink share.

use klamm_common::config::SecretText;
use klamm_connect_api::remote::{ProbeStep, Tls, TlsMode};
use klamm_connect_api::{Access, Call, Config, ConfigDef, ConfigError, Reply};
use klamm_connect_sinks::destination::{content, probed};
use klamm_connect_sinks::formats::secret;
use klamm_service::config::{Format, Typed};
use klamm_service::http::Uri;
use klamm_service::{CallError, settings};

use crate::calls::{Connection, MqttCall, Session};

const URI: &str = "mqtt.server.uri";
pub(crate) const ACCEPTED: &[&str] =
    &["confluent.", "klamm.ssl.", "max.retry.time.ms", "records.buffer.queue."];

settings! {
    struct Settings {
        /// The servers, as tcp://HOST:PORT or ssl://HOST:PORT. The first that accepts a connection is used.
        "mqtt.server.uri" => servers: Vec<String>, Format::list().required();
        /// The user.
        "mqtt.username" => user: String, Format::parsed();
        /// The password.
        "mqtt.password" => password: Option<SecretText>, secret();
        /// The quality of service. With 0, messages can be lost.
        "mqtt.qos" => qos: u8 = 0, Format::range(0..=2);
        /// Whether the server discards the source's messages while it is not connected.
        "mqtt.clean.session.enabled" => is_clean: bool = true, Format::boolean();
        /// The time between pings.
        "mqtt.keepalive.interval.seconds" => keepalive_seconds: u16 = 60, Format::range(0..=65_535);
        /// The longest wait for a connection or a confirmation.
        "mqtt.connect.timeout.seconds" => timeout_seconds: u16 = 30, Format::range(1..=65_535);
        /// A JKS, PKCS12 or PEM file with the trusted CAs.
        "mqtt.ssl.trust.store.path" => truststore: String, Format::parsed();
        /// The password of the truststore.
        "mqtt.ssl.trust.store.password" => truststore_password: Option<SecretText>, secret();
        /// A JKS or PKCS12 file with the client's certificate and key.
        "mqtt.ssl.key.store.path" => keystore: String, Format::parsed();
        /// The password of the keystore.
        "mqtt.ssl.key.store.password" => keystore_password: Option<SecretText>, secret();
        /// The password of the key.
        "mqtt.ssl.key.password" => key_password: Option<SecretText>, secret();
    }
}

pub(crate) fn definition<Own: Typed>() -> ConfigDef {
    Own::definition().keys().iter().cloned().fold(Settings::definition(), ConfigDef::key)
}

pub(crate) fn session(config: &Config, access: &Access) -> Result<Session, ConfigError> {
    let settings = Settings::from_config(config)?;
    let servers: Option<Vec<(bool, (String, u16))>> =
        settings.servers.iter().map(|text| server(text)).collect();
    let servers =
        servers.filter(|all| !all.is_empty() && all.iter().all(|(has_tls, _)| *has_tls == all[0].0));
    let servers = servers.ok_or_else(|| {
        ConfigError::new(
            URI,
            format!("All servers of {URI} must have the form tcp://HOST:PORT, or all ssl://HOST:PORT"),
        )
    })?;

    let mut tls = Tls::new(if servers[0].0 { TlsMode::VerifyFull } else { TlsMode::Disabled }, access)
        .with_prefixed(config, "klamm.");
    let path = |path: &str| (!path.is_empty()).then(|| SecretText::new(path));
    let stores = [
        ("ssl.truststore.location", path(&settings.truststore)),
        (
            "ssl.truststore.type",
            [".pem", ".crt"]
                .iter()
                .any(|end| settings.truststore.ends_with(end))
                .then(|| SecretText::new("PEM")),
        ),
        ("ssl.truststore.password", settings.truststore_password),
        ("ssl.keystore.location", path(&settings.keystore)),
        ("ssl.keystore.password", settings.keystore_password),
        ("ssl.key.password", settings.key_password),
    ];
    tls.properties.extend(stores.into_iter().filter_map(|(key, value)| Some((key.into(), value?))));
    if tls.mode == TlsMode::Disabled && !tls.properties.is_empty() {
        return Err(ConfigError::new(URI, format!("TLS is configured, so {URI} must start with ssl://")));
    }
    if settings.password.is_some() && settings.user.is_empty() {
        return Err(ConfigError::new("mqtt.username", "mqtt.password needs mqtt.username"));
    }

    let Settings { user, password, qos, is_clean, keepalive_seconds, timeout_seconds, .. } = settings;
    let hosts = servers.into_iter().map(|(_, host)| host).collect();
    Ok(Session {
        hosts,
        tls,
        client_id: String::new(),
        user,
        password,
        is_clean,
        keepalive_seconds,
        timeout_seconds,
        filters: Vec::new(),
        qos,
    })
}

fn server(text: &str) -> Option<(bool, (String, u16))> {
    let uri: Uri = text.parse().ok().filter(|_| !text.contains('@'))?;
    let (has_tls, port) = match uri.scheme_str()? {
        "tcp" | "mqtt" => (false, 1883),
        "ssl" | "mqtts" => (true, 8883),
        _ => return None,
    };
    Some((has_tls, (uri.host()?.into(), uri.port_u16().unwrap_or(port))))
}

/// Connects without the task's client id, which would take over its session.
pub(crate) fn probe(session: &Session, reply: Option<Result<Reply, CallError>>) -> ProbeStep {
    let session =
        Session { client_id: String::new(), is_clean: true, filters: Vec::new(), ..session.clone() };
    reply.map_or(ProbeStep::Call(Call::new(MqttCall::Connect(Box::new(session)))), |reply| {
        probed(URI, content::<Connection>(reply))
    })
}

/// A server closes the connection for a name that breaks these rules.
pub(crate) fn is_valid_name(name: &str) -> bool {
    (1..=usize::from(u16::MAX)).contains(&name.len()) && !name.contains(char::is_control)
}
