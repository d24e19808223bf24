//! The settings of the server's Kafka clients, and whose permissions its requests have.

use klamm_cli_common::exit::Failure;
use klamm_cli_common::logging::say;
use klamm_cli_hosting::serve::{Configuration, invalid, settings_failure};
use klamm_common::security::sasl::Mechanism;
use klamm_host::Cluster;
use klamm_net_client::config::ClientProperties;
use klamm_sql_server::Config;

const IDENTITY: &str = "klamm.sql.kafka.identity";
const CALLER_MECHANISM: &str = "klamm.sql.caller.sasl.mechanism";
/// The keys below `sasl.oauthbearer.` with which the listener validates tokens.
const VALIDATION: [&str; 5] = ["jwks.", "expected.", "sub.claim.", "scope.claim.", "clock."];
/// The server chooses these for each client.
const OWN: [&str; 6] =
    ["acks", "enable.auto.commit", "enable.idempotence", "group.id", "group.instance.id", "transactional.id"];

type Pairs = Vec<(String, String)>;

/// `ssl` has the TLS settings that are for Kafka alone, without `ssl.`.
pub(super) fn read(from: &mut Configuration, ssl: Pairs, config: &mut Config) -> Result<Cluster, Failure> {
    let is_validation = |key: &str| {
        key.strip_prefix("sasl.oauthbearer.")
            .is_some_and(|rest| VALIDATION.iter().any(|start| rest.starts_with(start)))
    };
    let mut shared = from.take_matching(|key| {
        ClientProperties::knows(key) && !key.starts_with("ssl.") && !is_validation(key) && !OWN.contains(&key)
    });
    let protocol = given(&shared)?.security_protocol().map_err(settings_failure)?;
    if protocol.uses_tls() {
        shared.extend(common_tls(from, config));
    }
    shared.extend(ssl.into_iter().map(|(key, value)| (format!("ssl.{key}"), value)));
    let (producer, consumer) =
        (overridden(from, "producer.", &shared)?, overridden(from, "consumer.", &shared)?);
    producer.producer(&mut config.thread.producer).map_err(settings_failure)?;
    consumer.consumer(&mut config.thread.consumer).map_err(settings_failure)?;
    config.caller_mechanism = identity(from, &given(&shared)?)?;
    // A query that still writes to a deleted topic must not create it again.
    shared.push(("allow.auto.create.topics".into(), "false".into()));
    from.cluster(shared)
}

fn given(pairs: &Pairs) -> Result<ClientProperties, Failure> {
    ClientProperties::given(pairs.clone()).map_err(settings_failure)
}

/// As in ksqlDB, `ssl.*` applies to Kafka and to HTTPS. The host keeps those keys only if it uses HTTPS.
fn common_tls(from: &mut Configuration, config: &Config) -> Pairs {
    let tls = from.take_matching(|key| key.starts_with("ssl.") && ClientProperties::knows(key));
    let registries = config.thread.registry.iter().flat_map(|registry| &registry.urls);
    let mut urls =
        registries.chain(config.connect.iter().map(|connect| &connect.url)).chain(from.values().values());
    if urls.any(|url| url.to_lowercase().contains("https://")) {
        from.values().extend(tls.clone());
    }
    tls
}

/// The properties of producers or of consumers, without those of the connection, which all clients share.
fn overridden(from: &mut Configuration, prefix: &str, shared: &Pairs) -> Result<ClientProperties, Failure> {
    let is_connection =
        |key: &str| ["bootstrap.", "sasl.", "security.", "ssl."].iter().any(|it| key.starts_with(it));
    let mut pairs: Pairs = shared.iter().filter(|(key, _)| !is_connection(key)).cloned().collect();
    for pair in from.take_prefixed(prefix).into_iter().filter(|pair| !shared.contains(pair)) {
        let key = &*pair.0;
        if is_connection(key) {
            return Err(invalid(&format!("{prefix}{key}"), format!("all clients share {key}")));
        }
        match ClientProperties::knows(key) && !OWN.contains(&key) {
            true => pairs.push(pair),
            false => say(&format!("warning: the setting {prefix}{key} has no effect")),
        }
    }
    given(&pairs)
}

/// A server that has credentials for Kafka lends them to its callers only if the configuration says so.
fn identity(from: &mut Configuration, client: &ClientProperties) -> Result<Option<Mechanism>, Failure> {
    let protocol = client.security_protocol().map_err(settings_failure)?;
    let has_certificate =
        ["ssl.keystore.location", "ssl.keystore.key"].iter().any(|key| client.get(key).is_some());
    let lend = format!("set {IDENTITY}=server to give every caller the server's own permissions");
    let (wanted, mechanism) = (from.take(IDENTITY).map(|it| it.to_lowercase()), from.take(CALLER_MECHANISM));
    let validator = from.take("ksql.access.validator.enable").map(|it| it.to_lowercase());
    match wanted.as_deref().or((validator.as_deref() == Some("on")).then_some("caller")) {
        None | Some("caller") if protocol.uses_sasl() => {
            let name =
                mechanism.as_deref().or(client.get("sasl.mechanism")).or(client.get("sasl.mechanisms"));
            let why = "the credentials of callers need PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER";
            let usable = name.and_then(Mechanism::parse).filter(|mechanism| *mechanism != Mechanism::Gssapi);
            usable.map(Some).ok_or_else(|| invalid(CALLER_MECHANISM, why).next(format!("set it, or {lend}")))
        }
        Some("caller") => Err(invalid(IDENTITY, "the ACLs of callers need SASL in security.protocol")),
        None if protocol.uses_tls() && has_certificate => {
            Err(invalid("ssl.keystore", "every caller would act with the server's certificate")
                .next(format!("use SASL_SSL, or {lend}")))
        }
        None | Some("server") if mechanism.is_some() || validator.as_deref() == Some("on") => {
            Err(invalid(IDENTITY, "other settings ask for the credentials of callers"))
        }
        None | Some("server") => Ok(None),
        Some(_) => Err(invalid(IDENTITY, "expected caller or server")),
    }
}
