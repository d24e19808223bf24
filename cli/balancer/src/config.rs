//! The settings of the balancer, under the names of `cruisecontrol.properties`.

use std::io::Read as _;
use std::net::IpAddr;
use std::path::Path;

use klamm_balancer::{Authorization, Capacities, Config};
use klamm_cli_common::exit::{Exit, Failure};
use klamm_cli_common::logging::say;
use klamm_cli_hosting::serve::{Configuration, invalid, settings_failure};
use klamm_common::security::sasl::Mechanism;
use klamm_host::{Cluster, Settings};
use klamm_net_client::config::ClientProperties;

use crate::PRODUCT;

const AUTHORIZATION: &str = "klamm.balancer.authorization";
const CALLER_MECHANISM: &str = "klamm.balancer.caller.sasl.mechanism";
const CAPACITY_FILE_BYTES_MAX: u64 = 16 << 20;
/// Cruise Control's keys for its listener's TLS, and the host's keys for them.
const TLS_KEYS: [(&str, &str); 4] = [
    ("webserver.ssl.keystore.location", "ssl.keystore.location"),
    ("webserver.ssl.keystore.password", "ssl.keystore.password"),
    ("webserver.ssl.keystore.type", "ssl.keystore.type"),
    ("webserver.ssl.key.password", "ssl.key.password"),
];
/// Protections of Cruise Control that the balancer does not have.
const UNSUPPORTED_SWITCHES: [&str; 4] = [
    "two.step.verification.enabled",
    "request.reason.required",
    "webserver.http.cors.enabled",
    "webserver.ssl.sts.enabled",
];

type Pairs = Vec<(String, String)>;

pub(crate) fn read(mut from: Configuration) -> Result<(Config, Cluster, Settings), Failure> {
    let mut config =
        Config::from_properties(from.values()).map_err(|error| invalid(&error.key, error.reason))?;
    if let Some(path) = from.take("capacity.config.file") {
        config.capacities = capacities(Path::new(&path))?;
    }
    for key in UNSUPPORTED_SWITCHES {
        if from.take_parsed(key)? == Some(true) {
            return Err(invalid(key, "it is not supported"));
        }
    }
    let client = client_pairs(&mut from);
    let properties = ClientProperties::given(client.clone()).map_err(settings_failure)?;
    listener(&mut from, &client)?;
    password_file(&mut from)?;
    let (wanted, mechanism) = (from.take(AUTHORIZATION), from.take(CALLER_MECHANISM));
    let cluster = from.cluster(client)?;
    let mut settings = from.settings()?;
    if settings.tasks != 1 {
        return Err(invalid("klamm.tasks", "the balancer has one task"));
    }
    config.authorization = authorization(wanted.as_deref(), mechanism.as_deref(), &properties, &settings)?;
    if let Authorization::Kafka(mechanism) = config.authorization {
        settings.authentication.pass_through_with(mechanism);
    }
    let is_exposed =
        |host: &str| host != "localhost" && !host.parse().is_ok_and(|it: IpAddr| it.is_loopback());
    if config.authorization != Authorization::None
        && settings.listeners.iter().any(|it| !it.is_tls && is_exposed(&it.host))
    {
        say("warning: callers send their credentials to a listener without TLS");
    }
    Ok((config, cluster, settings))
}

/// Reads a capacity file.
pub(crate) fn capacities(path: &Path) -> Result<Capacities, Failure> {
    let failure = |why: String| {
        Failure::new(Exit::Usage, format!("cannot use the capacity file {}", path.display()), why)
    };
    let mut text = String::new();
    let read = std::fs::File::open(path)
        .and_then(|file| file.take(CAPACITY_FILE_BYTES_MAX).read_to_string(&mut text));
    match read.map_err(|error| failure(error.to_string()))? as u64 {
        CAPACITY_FILE_BYTES_MAX => Err(failure("it is larger than 16 MiB".into())),
        _ => Capacities::parse(&text).map_err(failure),
    }
}

/// The properties of the Kafka clients have no prefix. `ssl.client.*` belongs to the listener.
fn client_pairs(from: &mut Configuration) -> Pairs {
    let has_sasl =
        from.values().get("security.protocol").is_some_and(|it| it.to_uppercase().starts_with("SASL"));
    from.take_matching(|key| {
        matches!(key, "security.protocol" | "client.id" | "request.timeout.ms")
            || (key.starts_with("ssl.") && !key.starts_with("ssl.client."))
            || (key.starts_with("sasl.") && (has_sasl || !key.starts_with("sasl.oauthbearer.")))
    })
}

/// Translates the keys of the listener. Without a keystore of its own, a listener with TLS shares that of the clients.
fn listener(from: &mut Configuration, client: &Pairs) -> Result<(), Failure> {
    let wants_tls = from.take_parsed("webserver.ssl.enable")? == Some(true);
    let (address, port) =
        (from.take("webserver.http.address"), from.take_parsed::<u16>("webserver.http.port")?);
    if !from.values().contains_key("listeners") && (wants_tls || address.is_some()) {
        let host = address.unwrap_or_else(|| "127.0.0.1".into());
        let host = if host.contains(':') && !host.starts_with('[') { format!("[{host}]") } else { host };
        let url =
            format!("{}://{host}:{}", if wants_tls { "https" } else { "http" }, port.unwrap_or(PRODUCT.port));
        from.values().insert("listeners".into(), url);
    }
    from.values().extend(port.map(|port| ("port".into(), port.to_string())));
    let has_tls = from.values().get("listeners").is_some_and(|urls| urls.to_lowercase().contains("https://"));
    if wants_tls && !has_tls {
        return Err(invalid("webserver.ssl.enable", "the listener does not use TLS")
            .next("give its address with https://"));
    }
    if has_tls {
        let own: Pairs = TLS_KEYS
            .iter()
            .filter_map(|(key, host_key)| Some(((*host_key).into(), from.take(key)?)))
            .collect();
        let is_shared = |key: &str| match key.starts_with("ssl.key") {
            true => own.is_empty(),
            false => key.starts_with("ssl.") && key != "ssl.endpoint.identification.algorithm",
        };
        let shared: Pairs = client.iter().filter(|(key, _)| is_shared(key)).cloned().collect();
        from.values().extend(shared.into_iter().chain(own));
    }
    Ok(())
}

/// Translates Cruise Control's Basic authentication, whose file has the host's format.
fn password_file(from: &mut Configuration) -> Result<(), Failure> {
    let (provider, file) =
        (from.take("webserver.security.provider"), from.take("webserver.auth.credentials.file"));
    if from.take_parsed("webserver.security.enable")? != Some(true) {
        let why = "it has no effect without webserver.security.enable=true";
        return file.map_or(Ok(()), |_| Err(invalid("webserver.auth.credentials.file", why)));
    }
    if provider.is_some_and(|class| !class.ends_with("BasicSecurityProvider")) {
        return Err(invalid("webserver.security.provider", "only BasicSecurityProvider is supported"));
    }
    let file = file
        .ok_or_else(|| invalid("webserver.security.enable", "webserver.auth.credentials.file is not set"))?;
    if from.is_by_cluster() {
        return Err(invalid("webserver.security.enable", "it contradicts authentication.method=CLUSTER"));
    }
    from.values().insert("authentication.method".into(), "BASIC".into());
    from.values().insert("klamm.authentication.password.file".into(), file);
    Ok(())
}

/// A balancer that has credentials for Kafka lends them to every caller only if the configuration says so.
fn authorization(
    wanted: Option<&str>,
    mechanism: Option<&str>,
    client: &ClientProperties,
    settings: &Settings,
) -> Result<Authorization, Failure> {
    let protocol = client.security_protocol().map_err(settings_failure)?;
    let has_certificate =
        ["ssl.keystore.location", "ssl.keystore.key"].iter().any(|key| client.get(key).is_some());
    let (wanted, has_users) =
        (wanted.map(str::to_lowercase), settings.authentication.password_file.is_some());
    let open = format!("set {AUTHORIZATION}=none to let every caller move partitions");
    let chosen = match wanted.as_deref() {
        // The host checks the permissions.
        None if settings.authentication.is_by_cluster() => Authorization::None,
        Some(_) if settings.authentication.is_by_cluster() => {
            return Err(invalid(
                AUTHORIZATION,
                "with authentication.method=CLUSTER, the ACLs on service:balancer apply",
            ));
        }
        None | Some("roles") if has_users => Authorization::Roles,
        Some("roles") => return Err(invalid(AUTHORIZATION, "roles need webserver.security.enable=true")),
        None | Some("kafka") if protocol.uses_sasl() => {
            let name = mechanism.or(client.get("sasl.mechanism")).or(client.get("sasl.mechanisms"));
            let mechanism =
                name.and_then(Mechanism::parse).filter(|mechanism| *mechanism != Mechanism::Gssapi);
            let why = "the credentials of callers need PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER";
            return mechanism
                .map(Authorization::Kafka)
                .ok_or_else(|| invalid(CALLER_MECHANISM, why).next(format!("set it, or {open}")));
        }
        Some("kafka") => {
            return Err(invalid(AUTHORIZATION, "the credentials of callers need SASL in security.protocol"));
        }
        None if protocol.uses_tls() && has_certificate => {
            let why = "every caller would act with the balancer's certificate";
            return Err(
                invalid("ssl.keystore", why).next(format!("set webserver.security.enable=true, or {open}"))
            );
        }
        None | Some("none") => Authorization::None,
        Some(_) => return Err(invalid(AUTHORIZATION, "expected kafka, roles or none")),
    };
    mechanism.map_or(Ok(chosen), |_| {
        Err(invalid(CALLER_MECHANISM, "the balancer does not use the credentials of callers"))
    })
}
