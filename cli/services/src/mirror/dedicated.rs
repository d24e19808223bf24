//! Runs one Connect worker for each flow of an `mm2.properties`.

use std::path::PathBuf;

use clap::Args;
use klamm_cli_common::context::Context;
use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_cli_common::logging::say;
use klamm_cli_common::properties::Properties;
use klamm_cli_common::secrets::{HIDDEN, shown_key};
use klamm_common::config::security_keys::is_security_key;
use klamm_connect::{DeclaredConnector, Resolved, WorkerConfig};
use klamm_connect_api::Config;
use klamm_connect_api::client::{is_connection_key, with_prefix};
use klamm_connect_mirror::dedicated::{self, DedicatedFlow};

use crate::connect::properties::{Parts, split};
use crate::connect::setup::{self, refused};
use crate::serve::{Configuration, Product, ServeOptions, StartHost, host, invalid};

const PRODUCT: Product = Product {
    name: "MirrorMaker worker",
    variables: "KAFKA_",
    bootstrap_key: "bootstrap.servers",
    port: 8083,
};
const LISTENERS: &str = "listeners";

/// The arguments of `connect-mirror-maker.sh`.
#[derive(Clone, Debug, Args)]
pub struct MirrorOptions {
    /// The file with the clusters and the flows between them
    #[arg(value_name = "mm2.properties")]
    file: PathBuf,
    /// Run only the flows into these clusters
    #[arg(long, value_name = "ALIAS", num_args = 1.., value_delimiter = ',')]
    clusters: Vec<String>,
    /// Validate the configuration and exit
    #[arg(long)]
    check: bool,
}

impl MirrorOptions {
    pub(super) fn run(self, context: &Context) -> Outcome {
        let options =
            ServeOptions { config: Some(self.file.clone()), check: self.check, ..ServeOptions::default() };
        let resolved = std::mem::take(options.load(PRODUCT)?.values());
        // Connectors are stored in a topic, so they keep the variables of config providers instead of their secrets.
        let written: Config =
            Properties::parse(&self.file)?.into_iter().map(|it| (it.key, it.value)).collect();
        let [flows, stored] =
            [&resolved, &written].map(|properties| dedicated::flows(properties, &self.clusters));
        let (flows, stored) = (flows.map_err(refused)?, stored.map_err(refused)?);
        let name = |flow: &DedicatedFlow| (flow.source.clone(), flow.target.clone());
        if !flows.iter().map(name).eq(stored.iter().map(name)) {
            return Err(invalid("enabled", "a config provider cannot decide which flows exist"));
        }
        report_unused(&resolved)?;
        if !flows.iter().any(|flow| flow.is_enabled) {
            say(
                "warning: no flow is enabled, so only heartbeats are written: set SOURCE->TARGET.enabled=true",
            );
        }
        let hosts =
            flows.into_iter().zip(stored).map(|(flow, stored)| worker(context, flow, stored.connectors));
        options.run(context, PRODUCT, hosts.collect::<Result<_, _>>()?)
    }
}

fn report_unused(properties: &Config) -> Outcome {
    for key in dedicated::unused_keys(properties) {
        // An unknown key may be a piece of a password. The arrow of a flow is no sign of that.
        let is_hidden = shown_key(&key.replace("->", "."), &properties[key], false) == HIDDEN;
        let shown = if is_hidden { HIDDEN } else { key };
        let (why, next) = ("no flow reads it", "check the alias, or put ALIAS. or SOURCE->TARGET. in front");
        if key == LISTENERS || key == "dedicated.mode.enable.internal.rest" {
            say(&format!(
                "warning: the setting {key} has no effect: workers need no listener to work together"
            ));
        } else if is_security_key(key) {
            return Err(invalid(shown, why).next(next));
        } else {
            say(&format!("warning: the setting {shown} has no effect: {next}"));
        }
    }
    Ok(())
}

fn worker(context: &Context, flow: DedicatedFlow, stored: Vec<Config>) -> Result<StartHost, Failure> {
    let mut properties = flow.worker.clone();
    properties.extend(flow.overrides.clone());
    let mut config = WorkerConfig::distributed(&properties, setup::key_seed()).map_err(refused)?;
    check_connectors(&config, &flow)?;
    config.connectors = stored.into_iter().map(DeclaredConnector::new).collect();
    config.log_level = ["WARN", "INFO", "DEBUG", "TRACE"][usize::from(context.verbose.min(3))].into();

    let has_listener = properties.contains_key(LISTENERS);
    let Parts { cluster, mut settings } = split(configuration(properties)?)?;
    if !has_listener {
        (settings.listeners, settings.advertised) = (Vec::new(), None);
    }
    let own = flow.connectors.iter().flatten().map(|(key, value)| (key.as_str(), value.as_str()));
    Ok(host(setup::builder(settings, config)?.cluster(cluster).allow_resources_in(own)))
}

/// Finds at the start what would only fail a connector later.
fn check_connectors(worker: &WorkerConfig, flow: &DedicatedFlow) -> Outcome {
    let catalog = setup::catalog(worker.properties())?;
    for connector in &flow.connectors {
        worker.check_connector(&catalog, connector, |_| Ok(Resolved(Default::default()))).map_err(|why| {
            Failure::new(Exit::Usage, format!("cannot mirror {}->{}", flow.source, flow.target), why)
        })?;
    }
    if flow.is_enabled {
        let mut source = with_prefix(&flow.connectors[0], "source.cluster.");
        source.retain(|key, _| is_connection_key(key));
        configuration(Config::new())?.cluster(source.into_iter().collect())?;
    }
    Ok(())
}

fn configuration(values: Config) -> Result<Configuration, Failure> {
    let mut configuration = ServeOptions::default().load(PRODUCT)?;
    *configuration.values() = values;
    Ok(configuration)
}
