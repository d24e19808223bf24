//! The commands that run a worker.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use clap::Args;
use klamm_cli_common::context::Context;
use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_cli_common::services::{Place, Starting};
use klamm_connect::{DeclaredConnector, TargetState, WorkerConfig};

use super::client::{self, file::ConnectorFile};
use super::properties::{self, Parts};
use super::providers::Providers;
use super::setup::{self, refused};
use crate::serve::{Configuration, Product, ServeOptions, host};

const PRODUCT: Product =
    Product { name: "Connect worker", variables: "CONNECT_", bootstrap_key: "bootstrap.servers", port: 8083 };

/// A worker's file, and the options that override it.
#[derive(Clone, Debug, Args)]
pub struct WorkerOptions {
    /// The worker's properties file
    #[arg(value_name = "WORKER.properties")]
    worker: PathBuf,
    /// Brokers to connect to, in place of bootstrap.servers
    #[arg(short = 'b', long = "bootstrap-server", value_name = "HOST:PORT,...")]
    brokers: Option<String>,
    /// Address to listen on, in place of listeners
    #[arg(long, value_name = "HOST:PORT")]
    listen: Option<String>,
    /// Also read settings from CONNECT_* variables. They override the file
    #[arg(long)]
    config_from_env: bool,
    /// Validate the configuration and exit
    #[arg(long)]
    check: bool,
}

/// The arguments of `connect-distributed.sh`.
#[derive(Clone, Debug, Args)]
pub struct DistributedOptions {
    #[command(flatten)]
    worker: WorkerOptions,
}

/// The arguments of `connect-standalone.sh`.
#[derive(Clone, Debug, Args)]
pub struct StandaloneOptions {
    #[command(flatten)]
    worker: WorkerOptions,
    /// Connectors to create, as properties or JSON files
    #[arg(value_name = "CONNECTOR")]
    connectors: Vec<PathBuf>,
}

impl From<WorkerOptions> for ServeOptions {
    fn from(WorkerOptions { worker, brokers, listen, config_from_env, check }: WorkerOptions) -> Self {
        Self { brokers, listen, config: Some(worker), config_from_env, check }
    }
}

impl DistributedOptions {
    /// Like Kafka's script, it listens on every interface by default, so that the workers of an existing cluster find each other.
    pub(super) fn run(self, context: &Context) -> Outcome {
        let options = ServeOptions::from(self.worker);
        let mut configuration = options.load(PRODUCT)?;
        configuration.values().entry("rest.host.name".into()).or_insert_with(|| "0.0.0.0".into());
        let config = distributed_config(&mut configuration)?;
        run(&options, context, configuration, config)
    }
}

impl StandaloneOptions {
    pub(super) fn run(self, context: &Context) -> Outcome {
        let options = ServeOptions::from(self.worker);
        let mut configuration = options.load(PRODUCT)?;
        let mut config = WorkerConfig::standalone(configuration.values()).map_err(refused)?;
        config.runner.access.directories = setup::directories(config.properties())?;
        let mut names = BTreeSet::new();
        for file in &self.connectors {
            let connector = declare(&mut config, file)?;
            if !names.insert(connector.config.get("name").cloned()) {
                return Err(unusable(file, "another connector has the same name"));
            }
            config.connectors.push(connector);
        }
        run(&options, context, configuration, config)
    }
}

pub(super) fn distributed(options: &ServeOptions, context: &Context) -> Outcome {
    let mut configuration = options.load(PRODUCT)?;
    if options.config.is_none() {
        properties::add_defaults(configuration.values());
    }
    let config = distributed_config(&mut configuration)?;
    run(options, context, configuration, config)
}

/// Starts a worker beside a broker. It reads the variables `CONNECT_*`, except those that choose addresses.
pub(crate) fn start(place: Place) -> Starting {
    let prepare = || {
        let mut configuration =
            ServeOptions { config_from_env: true, ..ServeOptions::default() }.load(PRODUCT)?;
        let listener = crate::settings(&place).listeners[0].to_string();
        let values = configuration.values();
        values.insert("listeners".into(), listener);
        if !place.directories.is_empty() {
            let allowed = values.entry(setup::DIRECTORIES.into()).or_default();
            *allowed = place
                .directories
                .iter()
                .chain(Some(&*allowed).filter(|list| !list.is_empty()))
                .cloned()
                .collect::<Vec<_>>()
                .join(",");
        }
        values.remove(PRODUCT.bootstrap_key);
        if let Some((_, url)) = place.services.iter().find(|(name, _)| *name == "registry") {
            values.entry(klamm_connect_transforms::DEFAULT_REGISTRY.into()).or_insert_with(|| url.clone());
        }
        properties::add_defaults(values);
        let mut config = distributed_config(&mut configuration)?;
        config.is_authenticated = place.security.is_some();
        let Parts { settings, .. } = properties::split(configuration)?;
        setup::builder(settings, config)
    };
    match prepare() {
        Ok(builder) => crate::start(&place, builder),
        Err(failure) => Box::pin(async move { Err(failure.to_string().into()) }),
    }
}

fn distributed_config(configuration: &mut Configuration) -> Result<WorkerConfig, Failure> {
    WorkerConfig::distributed(configuration.values(), setup::key_seed()).map_err(refused)
}

fn run(
    options: &ServeOptions,
    context: &Context,
    configuration: Configuration,
    mut config: WorkerConfig,
) -> Outcome {
    let Parts { cluster, settings } = properties::split(configuration)?;
    config.log_level = ["WARN", "INFO", "DEBUG", "TRACE"][usize::from(context.verbose.min(3))].into();
    options.run(context, PRODUCT, vec![host(setup::builder(settings, config)?.cluster(cluster))])
}

/// The operator has named this connector, so the worker may use the file that it reads or writes.
fn declare(worker: &mut WorkerConfig, file: &Path) -> Result<DeclaredConnector, Failure> {
    let connector = read_connector(file)?;
    if let Some(path) = connector.config.get("file").and_then(|path| std::path::absolute(path.trim()).ok()) {
        worker.runner.access.directories.push(path.to_string_lossy().into_owned());
    }
    let (catalog, providers) = (setup::catalog(worker.properties())?, Providers::new(worker.properties()));
    let checked =
        worker.check_connector(&catalog, &connector.config, |variables| providers.resolve(variables));
    checked.map(|()| connector).map_err(|why| unusable(file, &why))
}

fn read_connector(file: &Path) -> Result<DeclaredConnector, Failure> {
    let ConnectorFile { config, initial_state, .. } = client::file::read(file)?;
    let mut connector = DeclaredConnector::new(config);
    connector.initial_state = initial_state.as_deref().and_then(TargetState::from_initial_state);
    Ok(connector)
}

fn unusable(file: &Path, why: &str) -> Failure {
    Failure::new(Exit::Usage, format!("cannot use the connector in {}", file.display()), why)
}
