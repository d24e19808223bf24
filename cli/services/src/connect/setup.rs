//! Builds the host of a worker, with the built-in connectors and the executor of their calls.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use klamm_cli_common::exit::{Exit, Failure};
use klamm_cli_common::logging::say;
use klamm_connect::{Resolve, SetLogLevel, Worker, WorkerConfig};
use klamm_connect_api::{Call, Catalog, Config, ConfigError, Reply};
use klamm_host::{Builder, Host, Settings};
use klamm_service::CallError;

use super::providers::Providers;
use crate::serve::invalid;

/// The directories in which connectors, their clients and config providers may use files.
pub(crate) const DIRECTORIES: &str = "klamm.allowed.directories";
/// What a worker needs to stop, in addition to the time of its tasks.
const STOP_SLACK: Duration = Duration::from_secs(5);

/// For [`WorkerConfig::distributed`].
pub(crate) fn key_seed() -> [u8; 32] {
    ring::rand::generate(&ring::rand::SystemRandom::new()).expect("the system has random numbers").expose()
}

/// The built-in connector classes, and the plugins that a worker's properties define.
pub(crate) fn catalog(worker: &Config) -> Result<Catalog, Failure> {
    let mut catalog = Catalog::default();
    let builtin = klamm_connect_builtin::classes(worker).map_err(refused)?;
    let classes = [
        builtin,
        klamm_connect_mirror::classes(),
        klamm_connect_cdc::classes(),
        klamm_connect_jdbc::classes(),
        klamm_connect_objects::classes(),
        klamm_connect_sinks::classes(),
        #[cfg(feature = "clickhouse")]
        klamm_connect_clickhouse::classes(None),
        #[cfg(feature = "iceberg")]
        klamm_connect_iceberg::classes(None),
        #[cfg(feature = "mongodb")]
        klamm_connect_mongodb::classes(None),
        #[cfg(feature = "mqtt")]
        klamm_connect_mqtt::classes(None),
    ];
    classes.into_iter().flatten().for_each(|class| catalog.add(class));
    Ok(catalog)
}

pub(crate) fn directories(worker: &Config) -> Result<Vec<String>, Failure> {
    let listed = worker.get(DIRECTORIES).into_iter().flat_map(|list| list.split(',')).map(str::trim);
    let check = |path: &str| match Path::new(path).is_absolute() && Path::new(path).is_dir() {
        true => Ok(path.to_owned()),
        false => Err(invalid(DIRECTORIES, format!("{path} is not the absolute path of a directory"))),
    };
    listed.filter(|path| !path.is_empty()).map(check).collect()
}

/// The caller adds the clusters.
pub(crate) fn builder(mut settings: Settings, mut config: WorkerConfig) -> Result<Builder<Worker>, Failure> {
    let properties = config.properties().clone();
    let (catalog, directories) = (catalog(&properties)?, directories(&properties)?);
    let access = &mut config.runner.access.directories;
    access.retain(|known| !directories.contains(known));
    access.extend(directories.iter().cloned());
    secure_internal_requests(&mut settings, &mut config)?;
    let stop_timeout = Duration::from_millis(config.stop_timeout_ms().unsigned_abs()) + STOP_SLACK;
    // Requests have the first half of it.
    settings.shutdown_timeout = settings.shutdown_timeout.max(2 * stop_timeout);
    let providers = Arc::new(Providers::new(&properties));
    for name in providers.unconfined.iter().filter(|_| !settings.listeners.is_empty()) {
        say(&format!(
            "warning: users of the REST API can read any file through the config provider {name}: set {DIRECTORIES}"
        ));
    }
    Ok(Host::builder("connect", settings, move |cx| Worker::new(cx, &config, &catalog))
        .allow_directories(directories)
        .allow_resources_in(properties.iter().map(|(key, value)| (key.as_str(), value.as_str())))
        .calls(move |call| execute(providers.clone(), call)))
}

pub(crate) fn refused(error: ConfigError) -> Failure {
    Failure::new(Exit::Usage, format!("cannot use the setting {}", error.key), error.message)
}

/// Workers have no credentials for each other. They sign their requests, and the worker checks the signatures.
fn secure_internal_requests(settings: &mut Settings, config: &mut WorkerConfig) -> Result<(), Failure> {
    let authentication = &mut settings.authentication;
    config.is_authenticated |= authentication.is_on();
    if config.is_authenticated {
        let key = "connect.protocol";
        if config.properties().get(key).is_some_and(|protocol| !protocol.eq_ignore_ascii_case("sessioned")) {
            return Err(invalid(key, "with authentication.method, workers must sign their requests")
                .next("set it to sessioned"));
        }
        authentication.skip_paths.push("/internal/*".into());
    }
    Ok(())
}

async fn execute(providers: Arc<Providers>, call: Call) -> Result<Reply, CallError> {
    if let Some(variables) = call.get::<Resolve>().cloned() {
        let resolved = tokio::task::spawn_blocking(move || providers.resolve(&variables)).await;
        let resolved = resolved.map_err(|error| CallError::Unknown(error.to_string().into()))?;
        return resolved.map(Reply::new).map_err(|why| CallError::Refused(why.into()));
    }
    if let Some(SetLogLevel(name)) = call.get() {
        klamm_cli_common::logging::set_level(name);
        return Ok(Reply::new(()));
    }
    klamm_connectors::execute(call).await
}
