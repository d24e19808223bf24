//! `klamm console`: the console in its own process, for any Kafka cluster.

use std::path::PathBuf;
use std::sync::Arc;

use clap::{Args, Subcommand};
use klamm_cli_base::commands::serve::properties::wrong;
use klamm_cli_base::commands::serve::signals::Signals;
use klamm_cli_base::connection::ClusterOptions;
use klamm_cli_base::console::ServiceOptions;
use klamm_cli_base::context::Context;
use klamm_cli_base::exit::{Exit, Failure, Outcome};
use klamm_cli_base::logging::say;
use klamm_cli_base::properties::Properties;
use klamm_cli_base::render::print_line;
use klamm_core::config::{Config, Settings};
use klamm_net::StartError;
use klamm_net::pages::serve_console;
use serde_json::json;

use crate::auth::{ADMINISTRATOR, Admission, secret};
use crate::clusters::Cluster;
use crate::{Backend, CLIENT_ID, Console, REQUEST_TIMEOUT_MS, routes};

const LISTENER_KEY: &str = "klamm.console.listener";
const DEFAULT_ADDRESS: &str = "127.0.0.1:8080";
const PASSWORD_VARIABLE: &str = "KLAMM_CONSOLE_PASSWORD";
const PASSWORD_CHARACTERS_MIN: usize = 8;
/// The keys of a broker's configuration that apply here, besides `klamm.console.ssl.*`.
const KEYS: [&str; 6] = [
    LISTENER_KEY,
    "klamm.console.read.only",
    "klamm.http.connections.max",
    "klamm.http.idle.timeout.ms",
    "klamm.http.public.url",
    "klamm.http.request.timeout.ms",
];

const HELP: &str = "\
Examples:
  klamm console --bootstrap-server localhost:9092
  klamm console -b kafka:9093 --command-config client.properties --kafka-login
  klamm console --read-only --schema-registry http://localhost:8081

Without --kafka-login there is one user, admin, who acts with the client settings
of this command. Its password is $KLAMM_CONSOLE_PASSWORD, or else a random one
that is printed at the start.";

/// The console's command.
#[derive(Debug, Subcommand)]
#[non_exhaustive]
#[allow(clippy::large_enum_variant, reason = "a process has one value")]
pub enum Command {
    /// Runs the web console for a Klamm or Apache Kafka cluster
    #[command(after_help = HELP)]
    Console(ConsoleOptions),
    /// Examines a cluster and its services, and says what is wrong and what to do
    #[command(
        after_help = "Examples:\n  klamm doctor\n  klamm doctor --profile prod --watch 90 -o json\n\nA finding gives the exit code 3."
    )]
    #[doc(hidden)]
    Doctor(crate::doctor::Doctor),
}

/// The options of `klamm console`.
#[derive(Debug, Args)]
pub struct ConsoleOptions {
    /// Address to listen on [default: 127.0.0.1:8080]
    #[arg(long, value_name = "HOST:PORT")]
    listen: Option<String>,
    /// Visitors log in as users of the cluster (SCRAM or PLAIN), and their own ACLs apply
    #[arg(long)]
    kafka_login: bool,
    /// Reject all changes
    #[arg(long)]
    read_only: bool,
    /// Also show the cluster of this profile; may be repeated
    #[arg(long = "cluster", value_name = "PROFILE", conflicts_with_all = ["kafka_login", "oidc_config"])]
    others: Vec<String>,
    /// A properties file with klamm.console.ssl.* for HTTPS, or klamm.http.public.url for a reverse proxy
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    services: ServiceOptions,
    #[command(flatten)]
    cluster: ClusterOptions,
}

impl Command {
    /// Runs the console until a signal arrives.
    ///
    /// # Errors
    /// The message for stderr and the exit code.
    pub fn run(self, context: &Context) -> Outcome {
        match self {
            Self::Console(options) => options.run(context),
            Self::Doctor(doctor) => doctor.run(context),
        }
    }
}

impl ConsoleOptions {
    fn run(self, context: &Context) -> Outcome {
        let config = self.config()?;
        self.services.give_to_console()?;
        if klamm_cli_base::console::has_certificate_login() {
            return Err(Failure::new(
                Exit::Usage,
                "cannot use --certificate-login",
                "only the console of `klamm serve` has it",
            ));
        }
        let (admission, generated) = self.admission()?;
        // The console outlives outages of its cluster, so it also starts during one.
        if let Err(failure) = self.cluster.knock() {
            say(&format!("warning: {}: {}", failure.what, failure.why));
        }
        let is_read_only = self.read_only || config.console_read_only;
        let console = Console::new(Backend::Standalone(Box::new(admission)), Arc::default(), is_read_only);
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
        let runtime = runtime.map_err(|error| Failure::new(Exit::Failure, "cannot start a thread", error))?;
        let outcome = runtime.block_on(serve(Arc::new(console), &config, generated, context));
        runtime.shutdown_background();
        outcome
    }

    /// The settings of the listener, read as a broker reads them.
    fn config(&self) -> Result<Config, Failure> {
        let file = self.config.as_deref().map(Properties::read).transpose()?.unwrap_or_default();
        let applies = |key: &str| KEYS.contains(&key) || key.starts_with("klamm.console.ssl.");
        if let Some((key, _)) = file.pairs().find(|(key, _)| !applies(key)) {
            let why = format!("{} is not a setting of the console", key.escape_debug());
            return Err(Failure::new(Exit::Usage, "cannot use --config", why)
                .next("put the settings of the Kafka client into --command-config"));
        }
        let address = self.listen.as_deref().or(file.get(LISTENER_KEY)).unwrap_or(DEFAULT_ADDRESS);
        let pairs = file.pairs().filter(|(key, _)| *key != LISTENER_KEY).chain([(LISTENER_KEY, address)]);
        let settings = Settings::from_properties(Config::default(), pairs);
        Ok(settings.map_err(|errors| wrong("the configuration of the console", &errors))?.config)
    }

    /// Who may log in, and the password if it was generated.
    fn admission(&self) -> Result<(Admission, Option<String>), Failure> {
        let given = std::env::var_os(PASSWORD_VARIABLE);
        let invalid = |why: &str| Failure::new(Exit::Usage, format!("cannot use {PASSWORD_VARIABLE}"), why);
        self.cluster.addresses()?;
        if self.kafka_login || klamm_cli_base::console::single_sign_on().is_some() {
            return match given {
                Some(_) => Err(invalid("with --kafka-login, visitors use their own passwords")),
                None => Ok((Admission::kafka(&self.cluster)?, None)),
            };
        }
        let given =
            given.map(|text| text.into_string().map_err(|_| invalid("it is not UTF-8"))).transpose()?;
        if given.as_ref().is_some_and(|password| password.chars().count() < PASSWORD_CHARACTERS_MIN) {
            return Err(invalid("the password must have at least eight characters"));
        }
        self.cluster.config(CLIENT_ID)?;
        self.cluster.properties.tls()?;
        let generated = given.is_none().then(|| secret()[..24].to_owned());
        let password = given.or(generated.clone()).expect("one of them is set");
        let has_default_timeout = self.cluster.timeout_ms() == ClusterOptions::of("").timeout_ms();
        let options = self.cluster.clone().within_ms(has_default_timeout.then_some(REQUEST_TIMEOUT_MS));
        let clusters = [Ok(Cluster::first(options))]
            .into_iter()
            .chain(self.others.iter().map(|name| Cluster::of_profile(name)));
        Ok((
            Admission::Password(
                password,
                clusters.map(|cluster| cluster.map(Arc::new)).collect::<Result<_, _>>()?,
            ),
            generated,
        ))
    }
}

async fn serve(
    console: Arc<Console>,
    config: &Config,
    password: Option<String>,
    context: &Context,
) -> Outcome {
    let cannot_start =
        |why: &dyn std::fmt::Display| Failure::new(Exit::Failure, "cannot start the console", why);
    let mut signals = Signals::new().map_err(|error| cannot_start(&error))?;
    let wanted = config.http.console_listener.as_ref().ok_or_else(|| cannot_start(&"--listen is empty"))?;
    let (_running, stopped) = tokio::sync::watch::channel(());
    let address = serve_console(wanted, &config.http, routes::router(&console), stopped).await;
    let address = address.map_err(|error| match error {
        StartError::Config(_) => cannot_start(&error),
        _ => cannot_start(&error).next("choose another address with --listen"),
    })?;
    let is_tls = config.http.console_tls.is_some();
    if !is_tls && !address.ip().is_loopback() && config.http.public_origins().is_empty() {
        say("warning: passwords cross the network unencrypted; set klamm.console.ssl.* in --config");
    }
    let url = format!("{}://{address}", if is_tls { "https" } else { "http" });
    if context.is_json() {
        print_line(&json!({"ready": true, "url": url, "password": password}).to_string());
    } else {
        print_line(&format!("The console is ready on {url}"));
        password
            .iter()
            .for_each(|it| print_line(&format!("Log in as {ADMINISTRATOR} with the password {it}")));
    }
    signals.next().await;
    Ok(())
}
