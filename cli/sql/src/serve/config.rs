//! The settings of the server, under the names of ksqlDB's `ksql-server.properties`.

use std::fmt::Display;
use std::num::NonZero;
use std::path::PathBuf;
use std::str::FromStr;

use klamm_cli_common::exit::Failure;
use klamm_cli_common::logging::say;
use klamm_cli_common::properties::Properties;
use klamm_cli_hosting::serve::{Configuration, invalid};
use klamm_host::{Cluster, Settings};
use klamm_schema_client::Settings as RegistrySettings;
use klamm_sql_server::{Config, Connect};

use super::kafka;

/// ksqlDB takes the settings of Kafka Streams and of its clients with and without this prefix.
const STREAMS: &str = "ksql.streams.";
const STANDBY_READS: &str = "ksql.query.pull.enable.standby.reads";
const REGISTRY_URL: &str = "ksql.schema.registry.url";
const CONNECT_URL: &str = "ksql.connect.url";
/// Keys without which the server would not do what its operator expects, and what to do instead.
const REFUSED: [(&str, &str); 8] = [
    ("ksql.queries.file", "there is no headless mode; run the file with klamm sql -f"),
    ("ksql.security.extension.class", "Java classes cannot be loaded; use Kafka's ACLs"),
    ("ksql.authentication.plugin.class", "Java classes cannot be loaded; use authentication.method"),
    ("rest.servlet.initializor.classes", "Java classes cannot be loaded"),
    ("ksql.readonly.topics", "use Kafka's ACLs"),
    (
        "ksql.properties.overrides.denylist",
        "requests can set only the properties that SHOW PROPERTIES marks as editable",
    ),
    ("ksql.internal.listener", "servers reach each other at ksql.advertised.listener"),
    ("ksql.internal.ssl.client.authentication", "servers reach each other at ksql.advertised.listener"),
];

pub(super) struct Setup {
    pub(super) config: Config,
    pub(super) cluster: Cluster,
    pub(super) settings: Settings,
    pub(super) state_directory: Option<PathBuf>,
}

pub(super) fn read(mut from: Configuration) -> Result<Setup, Failure> {
    if let Some((key, advice)) = REFUSED.iter().find(|(key, _)| from.take(key).is_some()) {
        return Err(invalid(key, "it is not supported").next(*advice));
    }
    from.refuse_interceptors()?;
    let ssl = from.take_prefixed(&format!("{STREAMS}ssl."));
    let unprefixed = from.take_prefixed(STREAMS);
    from.values().extend(unprefixed);
    for (key, host_key) in
        [("num.stream.threads", "klamm.tasks"), ("ksql.advertised.listener", "advertised.listeners")]
    {
        let value = from.take(key);
        from.values().extend(value.map(|value| (host_key.into(), value)));
    }
    let mut config = Config::default();
    read_services(&mut from, &mut config)?;
    read_limits(&mut from, &mut config)?;
    read_topics(&mut from, &mut config)?;
    read_queries(&mut from, &mut config)?;
    let state_directory = from.take("state.dir").map(PathBuf::from);
    let cluster = kafka::read(&mut from, ssl, &mut config)?;
    let mut settings = from.settings()?;
    match config.caller_mechanism {
        Some(mechanism) => settings.authentication.pass_through_with(mechanism),
        None if settings.authentication.is_by_cluster() => {
            return Err(invalid(
                "klamm.sql.kafka.identity",
                "authentication.method=CLUSTER needs the identity caller, and SASL",
            ));
        }
        None => {}
    }
    // The host refuses other origins, and the server grants these their CORS headers.
    settings.allowed_origins.extend(config.allowed_origins.iter().map(ToString::to_string));
    config.allowed_origins = settings.allowed_origins.iter().map(|origin| origin.as_str().into()).collect();
    config.body_bytes_max = usize::try_from(settings.limits.body_bytes).unwrap_or(usize::MAX);
    config.thread.close_timeout_ms =
        u32::try_from(settings.shutdown_timeout.as_millis() * 2 / 5).unwrap_or(u32::MAX);
    let is_local =
        |host: &str| host == "localhost" || host.parse().is_ok_and(|it: std::net::IpAddr| it.is_loopback());
    if settings.authentication.pass_through
        && !settings.authentication.is_by_cluster()
        && settings.listeners.iter().any(|it| !it.is_tls && !is_local(&it.host))
    {
        say("warning: callers send their Kafka credentials to a listener without TLS");
    }
    config.check().map_err(|why| invalid("values", why))?;
    Ok(Setup { config, cluster, settings, state_directory })
}

fn read_services(from: &mut Configuration, config: &mut Config) -> Result<(), Failure> {
    config.service_id = from.take("ksql.service.id").map_or(config.service_id.clone(), Into::into);
    let origins = from.take("access.control.allow.origin").unwrap_or_default();
    config.allowed_origins =
        origins.split(',').map(str::trim).filter(|it| !it.is_empty()).map(Into::into).collect();
    from.take_registry_oauth(REGISTRY_URL, &["ksql.schema.registry."])?;
    let registry = from.take_matching(|key| key.strip_prefix("ksql.").is_some_and(RegistrySettings::is_key));
    let registry = registry.iter().map(|(key, value)| (&key["ksql.".len()..], &**value));
    config.thread.registry =
        RegistrySettings::from_properties(registry).map_err(|why| invalid(REGISTRY_URL, why))?;
    config.connect = connect(from)?;
    Ok(())
}

/// The URL and the credentials have the same forms as those of a registry.
fn connect(from: &mut Configuration) -> Result<Option<Connect>, Failure> {
    const SOURCE: &str = "ksql.connect.basic.auth.credentials.source";
    const FILE: &str = "ksql.connect.basic.auth.credentials.file";
    let Some(url) = from.take(CONNECT_URL) else { return Ok(None) };
    let mut pairs = vec![("schema.registry.url", url)];
    match (from.take(SOURCE).map(|it| it.to_uppercase()).as_deref(), from.take(FILE)) {
        (None | Some("NONE"), None) => {}
        (Some("FILE"), Some(path)) => {
            let file = Properties::resolved(path.clone(), Properties::parse(path.as_ref())?)?;
            let value = |wanted: &str| {
                file.pairs().find(|(key, _)| *key == wanted).map(|(_, value)| value.to_owned())
            };
            let user = value("username").zip(value("password"));
            let (name, password) =
                user.ok_or_else(|| invalid(FILE, "the file needs username and password"))?;
            pairs.push(("basic.auth.credentials.source", "USER_INFO".into()));
            pairs.push(("basic.auth.user.info", format!("{name}:{password}")));
        }
        _ => return Err(invalid(SOURCE, format!("expected NONE, or FILE together with {FILE}"))),
    }
    match RegistrySettings::from_properties(pairs.iter().map(|(key, value)| (*key, &**value))) {
        Ok(Some(mut it)) if it.urls.len() == 1 => {
            Ok(Some(Connect { url: it.urls.remove(0), authorization: it.authorization }))
        }
        _ => Err(invalid(CONNECT_URL, "expected one URL of the form http[s]://HOST[:PORT]")),
    }
}

fn read_limits(from: &mut Configuration, config: &mut Config) -> Result<(), Failure> {
    set(from, "ksql.max.push.queries", &mut config.push_queries_max)?;
    set(from, "ksql.query.pull.max.concurrent.requests", &mut config.pull_queries_max)?;
    for (key, target) in [
        ("klamm.sql.statement.timeout.ms", &mut config.statement_timeout_ms),
        ("klamm.sql.client.max.age.ms", &mut config.client_age_ms),
        ("klamm.sql.pull.timeout.ms", &mut config.pull_timeout_ms),
        ("ksql.query.retry.backoff.initial.ms", &mut config.retry_initial_ms),
        ("ksql.query.retry.backoff.max.ms", &mut config.retry_max_ms),
        ("klamm.checkpoint.interval.ms", &mut config.thread.checkpoint_interval_ms),
        ("state.cleanup.delay.ms", &mut config.thread.cleanup_delay_ms),
        ("task.timeout.ms", &mut config.thread.task_timeout_ms),
    ] {
        *target = from.take_parsed::<NonZero<u32>>(key)?.map_or(*target, NonZero::get);
    }
    for (key, target) in [
        ("klamm.sql.max.clients", &mut config.callers_max),
        ("klamm.state.memory.bytes", &mut config.thread.task.budget.memory_bytes),
    ] {
        *target = from.take_parsed::<NonZero<usize>>(key)?.map_or(*target, NonZero::get);
    }
    if let Some(seconds) = from.take_parsed::<u32>("ksql.authorization.cache.expiry.time.secs")? {
        config.authorization_cache_ms = seconds.saturating_mul(1_000);
    }
    Ok(())
}

fn read_topics(from: &mut Configuration, config: &mut Config) -> Result<(), Failure> {
    config.command_replicas = from.take_parsed("ksql.internal.topic.replicas")?;
    config.command_min_isr = from.take_parsed("ksql.internal.topic.min.insync.replicas")?;
    set(from, "replication.factor", &mut config.thread.replication_factor)?;
    config.thread.topic_configs =
        from.take_prefixed("topic.").into_iter().map(|(key, value)| (key.into(), value.into())).collect();
    let (log, key) = (&mut config.processing_log, |name| format!("ksql.logging.processing.{name}"));
    set(from, &key("topic.auto.create"), &mut log.creates_topic)?;
    set(from, &key("topic.partitions"), &mut log.partitions)?;
    set(from, &key("stream.auto.create"), &mut log.creates_stream)?;
    set(from, &key("stream.name"), &mut log.stream)?;
    set(from, &key("rows.include"), &mut log.includes_rows)?;
    log.topic = from.take(&key("topic.name")).map(Into::into);
    log.replicas = from.take_parsed(&key("topic.replication.factor"))?;
    Ok(())
}

/// The settings of the groups, and the defaults of those that SET can change.
fn read_queries(from: &mut Configuration, config: &mut Config) -> Result<(), Failure> {
    set(from, "klamm.sql.queries.run", &mut config.runs_queries)?;
    for name in ["num.standby.replicas", "session.timeout.ms", "heartbeat.interval.ms"] {
        let Some(value) = from.take_parsed::<u32>(&format!("consumer.{name}"))?.or(from.take_parsed(name)?)
        else {
            continue;
        };
        config.group_configs.insert(format!("streams.{name}").into(), value.to_string().into());
        if name == "num.standby.replicas" && value > 0 {
            from.values().entry(STANDBY_READS.into()).or_insert_with(|| "true".into());
        }
    }
    for (key, value) in
        from.take_matching(klamm_sql::Settings::is_session_default).into_iter().filter(|it| !it.1.is_empty())
    {
        config.settings.set(&key, &value).map_err(|why| invalid(&key, why))?;
    }
    Ok(())
}

fn set<T: FromStr<Err: Display>>(from: &mut Configuration, key: &str, target: &mut T) -> Result<(), Failure> {
    if let Some(value) = from.take_parsed(key)? {
        *target = value;
    }
    Ok(())
}
