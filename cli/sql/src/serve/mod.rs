//! `klamm sql serve`, and the server beside a broker.

mod config;
mod kafka;
mod state;

use std::sync::{Arc, Mutex, PoisonError};

use klamm_cli_common::context::Context;
use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_cli_common::services::{Place, Starting};
use klamm_cli_hosting::serve::{self, Product, ServeOptions};
use klamm_host::{Builder, Host, Settings};
use klamm_service::Cx;
use klamm_sql_server::{Config, Connect, Server};
use klamm_streams::embedding::SharedStore;

use state::StateDirectory;

const PRODUCT: Product =
    Product { name: "SQL server", variables: "KSQL_", bootstrap_key: "bootstrap.servers", port: 8088 };

pub(crate) const EXAMPLES: &str = "\
Examples:
  klamm sql serve --bootstrap-server localhost:9092
  klamm sql serve --config ksql-server.properties --check
  KSQL_BOOTSTRAP_SERVERS=kafka:9092 klamm sql serve --config-from-env";

pub(crate) fn run(options: &ServeOptions, context: &Context) -> Outcome {
    let config::Setup { config, cluster, settings, state_directory } = config::read(options.load(PRODUCT)?)?;
    if options.check {
        return options.run(context, PRODUCT, Vec::new());
    }
    let directory = StateDirectory::claim(state_directory.as_deref(), &config)
        .map_err(|reason| Failure::new(Exit::Failure, "cannot start the SQL server", reason))?;
    options.run(context, PRODUCT, vec![serve::host(builder(settings, config, directory).cluster(cluster))])
}

/// Starts the service beside a broker, and beside the schema registry and Connect if they run.
pub fn start(place: Place) -> Starting {
    let prepare = || -> Result<Builder<Server>, String> {
        let url =
            |service: &str| place.services.iter().find(|(name, _)| *name == service).map(|(_, url)| url);
        let mut config = Config::default();
        config.caller_mechanism = klamm_cli_hosting::caller_mechanism(&place);
        config.thread.registry =
            url("registry").map(|url| klamm_schema_client::Settings::new(url)).transpose()?;
        config.connect = url("connect").map(|url| Connect { url: url.clone(), authorization: None });
        let directory = StateDirectory::claim(None, &config)?;
        Ok(builder(klamm_cli_hosting::settings(&place), config, directory))
    };
    match prepare() {
        Ok(builder) => klamm_cli_hosting::start(&place, builder),
        Err(reason) => Box::pin(async move { Err(reason.into()) }),
    }
}

fn builder(settings: Settings, config: Config, directory: StateDirectory) -> Builder<Server> {
    let process_id = directory.process_id().to_owned();
    let shared = Arc::new(Mutex::new(SharedStore::new(&*process_id)));
    let renewed = shared.clone();
    let create = move |cx: &mut Cx<'_, _>| {
        let mut config = config.clone();
        config.thread.shared_store = Some(shared.lock().unwrap_or_else(PoisonError::into_inner).clone());
        Server::new(cx, config)
    };

    // A thread that has failed still holds the locks of its stream tasks.
    let release_locks =
        move || *renewed.lock().unwrap_or_else(PoisonError::into_inner) = SharedStore::new(&*process_id);
    Host::builder("sql", settings, create)
        .stores(move |_| Ok(directory.store()))
        .before_restart(release_locks)
}
