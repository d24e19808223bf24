//! `klamm serve`: a broker until it is told to stop.

mod audit;
mod bitnami;
mod check;
pub mod environment;
mod first_start;
mod login_file;
pub mod machine;
mod nodes;
mod own_client;
mod panel;
pub mod properties;
mod protection;
mod secure;
pub mod services;
mod sources;
mod supervisor;
mod validation;

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, RandomState};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, ValueEnum};

pub use klamm_cli_common::signals;
use klamm_core::config::{
    Config, DriverSettings, Endpoint, FlushPolicy, Listener, LogFormat, Settings, TlsSettings,
};
use klamm_core::edge::Address;
use klamm_core::event::Reason;
use klamm_core::journal::JournalConfig;
use klamm_net::cluster::{ClusterConfig, Layout};
use klamm_net::pages::Pages;
use klamm_net::{Ended, Limits, Server, ServerConfig, StartError, TokioPlatform};
use klamm_wire::Str;

use self::first_start::FirstStart;
use self::services::Services;
use self::sources::{Request, Sources};
use crate::console::{self, ServiceOptions};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::logging::{self, say};
use crate::properties::Properties;

/// Where data is kept unless something else is said.
pub const DIRECTORY: &str = "klamm-data";
/// Where JMX exporters of Kafka are scraped, so that a scrape configuration can stay as it is.
const HTTP_PORT: u16 = 9404;
/// A node that waits so long for others says whom it waits for.
const SILENCE: Duration = Duration::from_secs(3);
/// What Testcontainers and other scripts for Kafka's images wait for in the log.
const KAFKA_READY_LINE: &str = "Transitioning from RECOVERY to RUNNING: Kafka Server started";

/// Starts a broker that is a whole cluster by itself, several of them, or the node that a file describes. Data
/// directories need no preparation.
#[derive(Debug, Args)]
pub struct Serve {
    /// A server.properties file with Kafka's configuration keys
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Read settings from environment variables, as Kafka's images do: KAFKA_LISTENERS is `listeners`, KAFKA_NODE_ID is
    /// `node.id`, CLUSTER_ID is `cluster.id`. They override --config
    #[arg(long, conflicts_with = "nodes")]
    config_from_env: bool,
    /// Validate the configuration and exit; shows the effect of each setting and any difference from Kafka
    #[arg(long, conflicts_with_all = ["nodes", "listen", "data", "flush"])]
    check: bool,
    /// Check whether the running node is ready, through the socket in KLAMM_HEALTH_SOCKET; for container health checks
    #[arg(long, conflicts_with_all = ["config", "config_from_env", "check", "nodes", "listen", "data", "flush"])]
    health: bool,
    /// Run a development cluster of this many nodes in one process. They use consecutive ports: first for clients, then
    /// for internal traffic
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=9))]
    nodes: Option<u16>,
    /// Address to listen on and to advertise to clients [default: 127.0.0.1:9092]
    #[arg(long, value_name = "HOST:PORT")]
    listen: Option<String>,
    /// Data directory, created if missing; with --nodes, each node gets a subdirectory [default: ./klamm-data]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// When a record is acknowledged: once it is synced (survives power loss) or written (survives a crash
    /// of the process) [default: synced]
    #[arg(long, value_enum)]
    flush: Option<Flush>,
    /// Log format: plain text, or JSON with the field names of the Elastic Common Schema [default: text]
    #[arg(long, value_enum, value_name = "FORMAT")]
    log_format: Option<Lines>,
    /// Also run these services in this process, connected to the broker; `all` is every service of this binary. Each listens
    /// on its default port of 127.0.0.1, unless an address is given
    #[arg(long, value_name = "NAME[=HOST:PORT]", value_delimiter = ',', conflicts_with_all = ["check", "health"])]
    with: Vec<String>,
    /// Start all services, with sample connectors, schemas, queries and a consumer group [default for --data: klamm-demo]
    #[arg(long, conflicts_with_all = ["check", "health", "secure", "config", "config_from_env"])]
    demo: bool,
    /// Let connectors read and write the files in this directory; may be repeated
    #[arg(long, value_name = "DIR", value_parser = allowed_directory)]
    allow_directory: Vec<String>,
    /// Turn on TLS, authentication, ACLs and the audit log for the node and its services. Creates certificates, the user admin, and
    /// the profile `secure` for commands
    #[arg(long, conflicts_with_all = ["check", "health", "nodes", "config_from_env"])]
    secure: bool,
    #[command(flatten)]
    console: ServiceOptions,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Lines {
    /// Plain text.
    Text,
    /// One JSON object per line.
    Json,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Flush {
    /// Acknowledge after the sync to disk; survives power loss.
    Synced,
    /// Acknowledge from the page cache, as Kafka does.
    Written,
}

fn allowed_directory(text: &str) -> Result<String, String> {
    let path = std::fs::canonicalize(text).map_err(|error| error.to_string())?;
    path.to_str()
        .filter(|name| path.is_dir() && !name.contains(','))
        .map(str::to_owned)
        .ok_or_else(|| "expected a directory without a comma in its path".into())
}

impl Serve {
    /// The node that a file describes.
    pub fn configured(config: PathBuf) -> Self {
        Self {
            config: Some(config),
            config_from_env: false,
            check: false,
            health: false,
            nodes: None,
            listen: None,
            data: None,
            flush: None,
            log_format: None,
            with: Vec::new(),
            demo: false,
            allow_directory: Vec::new(),
            secure: false,
            console: ServiceOptions::default(),
        }
    }

    /// Does it.
    ///
    /// # Errors
    /// The sentence for stderr and the exit code.
    pub fn run(mut self, context: &Context) -> Outcome {
        if self.demo {
            self.with.push("all".into());
            self.data.get_or_insert_with(|| "klamm-demo".into());
        }
        self.log_format().into_iter().for_each(logging::speak);
        if self.health {
            return supervisor::check_health();
        }
        self.console.give_to_console()?;
        let mut sources = self.sources()?;
        let first_start = sources.first_start.take();
        if self.check {
            if let Ok(settings) = properties::settings(&sources.properties) {
                protection::Protection::new(&sources.properties, &settings.config, None)?;
            }
            return check::check(&sources, context);
        }
        let secure = self.prepare_security(&mut sources.properties)?;
        let properties = sources.properties.clone();
        let mut settings = self.settings(&properties)?;
        let services = Services::choose(
            &self.with,
            protection::Protection::new(&properties, &settings.config, secure)?,
        )?;
        let node = if self.nodes.is_some() { 1 } else { settings.config.node_id };
        let services = services.configure(node, self.allow_directory.clone(), self.demo)?;
        self.begin_log(&mut settings, &sources, context)?;
        services.start_validation();
        let preflight = klamm_net::tls::preflight(&settings);
        for warning in &preflight.warnings {
            tracing::warn!(key = %warning.key, reason = %warning.reason, "other nodes would reject this certificate");
        }
        if !preflight.errors.is_empty() {
            return Err(properties::wrong(properties.name(), &preflight.errors));
        }
        let runtime = runtime(&settings.driver, self.nodes);
        let runtime = runtime.map_err(|error| Failure::new(Exit::Failure, "cannot start", error))?;
        runtime.block_on(async { services.protection.audit.open() })?;
        let outcome = match self.nodes {
            Some(nodes) => {
                runtime.block_on(nodes::serve(self.cluster_config(settings, nodes)?, services, context))
            }
            None => {
                let variables = properties.entries().iter().filter(|entry| entry.line == 0).count();
                let variables = self.config_from_env.then(|| variables - sources.from_jaas_file);
                let tls = std::mem::take(&mut settings.tls);
                let config = self.server_config(settings, first_start)?;
                runtime.block_on(serve(config, &tls, variables, services, context))
            }
        };
        // Connections that are still open end with the process.
        runtime.shutdown_background();
        outcome
    }

    /// With `--secure`, writes its files and adds its settings.
    fn prepare_security(&self, properties: &mut Properties) -> Result<Option<secure::Secure>, Failure> {
        if !self.secure {
            return Ok(None);
        }
        let (host, port) = address(self.listen.as_deref().unwrap_or("127.0.0.1:9092"))?;
        let listen = Address { host: if host.is_empty() { "127.0.0.1" } else { &host }.into(), port };
        let of_services = self.with.iter().filter_map(|text| Some(host_and_port(text.split_once('=')?.1)?.0));
        let hosts = std::iter::once(listen.host.to_string()).chain(of_services).collect();

        let secure = secure::Secure::prepare(self.data.as_deref().unwrap_or(Path::new(DIRECTORY)), hosts)?;
        secure.configure(properties, &listen.to_string(), &self.http_listener().to_string())?;
        Ok(Some(secure))
    }

    fn sources(&self) -> Result<Sources, Failure> {
        Sources::gather(Request {
            file: self.config.as_deref(),
            with_environment: self.config_from_env,
            variables: environment::variables(),
            options: klamm_net::java::server_options(),
            root: Path::new("/"),
        })
    }

    /// Has the log go where it was configured to go, from its first line on.
    fn begin_log(&self, settings: &mut Settings, sources: &Sources, context: &Context) -> Outcome {
        logging::configure(&settings.driver.log, self.log_format())?;
        if self.nodes.is_none() {
            logging::name_node(settings.config.node_id);
        }
        properties::log(settings, sources);
        settings.config.log_level = logging::level(context);
        Ok(())
    }

    /// What was configured, if anything was, with the command line over it.
    fn settings(&self, properties: &Properties) -> Result<Settings, Failure> {
        let mut settings = match &self.config {
            Some(_) => properties::settings(properties)?,
            None if self.config_from_env || self.secure => properties::settings(properties)?,
            None => {
                // A single node has nobody to wait for: the first consumer gets its partitions at once.
                let node = Config {
                    group_initial_rebalance_delay_ms: 0,
                    http_listener: Some(self.http_listener()),
                    ..Config::default()
                };
                Settings::from_properties(node, std::iter::empty::<(&str, &str)>())
                    .map_err(|errors| properties::wrong("the default configuration", &errors))?
            }
        };
        if let Some(flush) = self.flush {
            let policy = match flush {
                Flush::Synced => FlushPolicy::Synced,
                Flush::Written => FlushPolicy::Written,
            };
            settings.config.flush_policy = policy;
            settings.config.topic.flush_policy = policy;
        }
        Ok(settings)
    }

    /// What the command line says of the log.
    fn log_format(&self) -> Option<LogFormat> {
        self.log_format.map(|format| match format {
            Lines::Text => LogFormat::Text,
            Lines::Json => LogFormat::Json,
        })
    }

    /// Where a node that nobody has configured serves health and metrics: for this machine only.
    fn http_listener(&self) -> Address {
        let is_any = self.listen.as_ref().is_some_and(|listen| listen.ends_with(":0"));
        Address { host: "127.0.0.1".into(), port: if is_any { 0 } else { HTTP_PORT } }
    }

    fn server_config(
        &self,
        mut settings: Settings,
        first_start: Option<FirstStart>,
    ) -> Result<ServerConfig, Failure> {
        if let Some(listen) = &self.listen {
            let (host, port) = address(listen)?;
            if settings.listeners.len() > 1 {
                let why = "--listen sets one address, but the file has several listeners";
                return Err(
                    Failure::new(Exit::Usage, "cannot start", why).next("change `listeners` in the file")
                );
            }
            let name = settings.config.listeners[0].name.clone();
            let told = if host.is_empty() { "127.0.0.1" } else { &host };
            settings.config.listeners =
                vec![Listener { name: name.clone(), advertised_host: told.into(), advertised_port: port }];
            settings.listeners = vec![Endpoint { name, host: host.into(), port }];
            settings.without_host.clear();
        }
        let given = settings.log_dirs.iter().map(|dir| PathBuf::from(&**dir));
        let mut log_dirs: Vec<PathBuf> = self.data.clone().map_or_else(|| given.collect(), |dir| vec![dir]);
        settings.config.metadata_dir_apart &= self.data.is_none();
        if log_dirs.is_empty() {
            log_dirs.push(DIRECTORY.into());
        }
        machine::name_listeners(&mut settings);
        for directory in &log_dirs {
            if settings.config.authorizer.is_none() {
                secure::refuse_open_start(directory)?;
            }
            if let Ok(Some(Layout { nodes, .. })) = Layout::read(directory) {
                let why =
                    format!("{} holds a cluster of {nodes} nodes, not a single node", directory.display());
                return Err(Failure::new(Exit::Failure, "cannot start", why)
                    .next(format!("add --nodes {nodes}, or choose another directory with --data")));
            }
        }
        if let Some(first_start) = first_start {
            let is_alone = settings.config.quorum_voters.is_empty()
                && machine::asks_itself(&settings.config, &settings.listeners);
            first_start.apply(&mut settings.config, &log_dirs, is_alone)?;
        }
        machine::begin_quorum(&settings, &log_dirs)?;
        Ok(ServerConfig {
            node: settings.config,
            seed: seed(),
            listeners: settings.listeners,
            log_dirs,
            limits: limits(&settings.driver, 1),
        })
    }

    fn cluster_config(&self, settings: Settings, nodes: u16) -> Result<ClusterConfig, Failure> {
        nodes::refuse_places(&settings.config)?;
        let (host, first_port) = address(self.listen.as_deref().unwrap_or("127.0.0.1:9092"))?;
        if host.is_empty() {
            let why = "the nodes advertise their addresses to each other, so --listen needs a host";
            return Err(Failure::new(Exit::Usage, "cannot start", why).next("try --listen 127.0.0.1:9092"));
        }
        if first_port.checked_add(2 * nodes - 1).is_none() {
            let why = format!("{nodes} nodes need {} consecutive ports starting at {first_port}", 2 * nodes);
            return Err(
                Failure::new(Exit::Usage, "cannot start", why).next("choose a lower port with --listen")
            );
        }
        Ok(ClusterConfig {
            nodes,
            host,
            first_port,
            directory: self.data.clone().unwrap_or_else(|| DIRECTORY.into()),
            limits: limits(&settings.driver, usize::from(nodes)),
            node: nodes::shared(settings.config, nodes),
            seed: seed(),
        })
    }
}

/// The threads that serve connections and run the logic of the nodes.
fn runtime(driver: &DriverSettings, nodes: Option<u16>) -> std::io::Result<tokio::runtime::Runtime> {
    let mut builder = match driver.network_threads {
        Some(1) if nodes.is_none() => tokio::runtime::Builder::new_current_thread(),
        _ => tokio::runtime::Builder::new_multi_thread(),
    };
    if let Some(threads) = driver.network_threads {
        builder.worker_threads(usize::from(threads));
    }
    builder.enable_all().build()
}

fn seed() -> u64 {
    RandomState::new().hash_one(std::process::id())
}

/// The adapter's bounds, for each of so many nodes in this process.
fn limits(driver: &DriverSettings, nodes: usize) -> Limits {
    let default = Limits::default();
    let (open_files, possible) = shares(descriptors() / nodes);
    let connections = driver.connections_max.map_or(default.connections, |max| max as usize);
    if driver.connections_max.is_some() && connections > possible {
        let what = "max.connections exceeds the open file limit of this process (ulimit -n)";
        tracing::warn!(configured = connections, possible, "{what}");
    }
    let request_bytes = driver.request_bytes_max.unwrap_or(default.request_bytes);
    Limits {
        open_files,
        disk_threads: driver.io_threads.map_or(default.disk_threads, usize::from),
        connections: connections.min(possible),
        request_bytes: request_bytes / nodes as u64,
        journal: driver.journal_bytes.map_or(default.journal, JournalConfig::new),
        ..default
    }
}

async fn serve(
    config: ServerConfig,
    tls: &BTreeMap<Str, TlsSettings>,
    variables: Option<usize>,
    mut services: Services,
    context: &Context,
) -> Outcome {
    let mut signals = signals::Signals::new()
        .map_err(|error| Failure::new(Exit::Failure, "cannot install signal handlers", error))?;
    let panel = panel::Panel::new(&config, variables.unwrap_or_default());
    let clients = config.node.listeners.iter().position(|at| !config.node.is_controller_listener(&at.name));
    let (log_dirs, listeners) = (config.log_dirs.clone(), config.node.listeners.clone());
    let waits_for = waits_for(&config.node, &log_dirs);
    let (pages, web) = (pages(&config.node), panel::Web::new(&config.node));
    let mut bound = tokio::select! {
        bound = Server::bind(TokioPlatform::current(), config) => bound.map_err(|error| told(&error))?,
        // It may wait for an OAuth issuer, and nothing runs yet.
        () = signals.next() => return Ok(()),
    };
    pages.into_iter().for_each(|pages| bound.serve_pages(pages));
    bound.secure(tls).map_err(|error| {
        Failure::new(Exit::Usage, "cannot set up TLS", error).next("correct this setting")
    })?;
    let mut server = bound.launch().map_err(|error| told(&error))?;
    services.protection.on_bound(&listeners, server.addresses());
    let is_ready = tokio::select! {
        ready = server.ready() => ready.map(|()| true).map_err(|error| told(&error))?,
        () = signals.next() => false,
        // Never the first to end.
        () = say_after(SILENCE, &waits_for) => unreachable!("it has nothing to say but once"),
    };
    if is_ready && services.start(clients.map(|clients| server.addresses()[clients]), &mut signals).await {
        let health = supervisor::HealthSocket::open();
        match (panel, clients) {
            (Some(panel), Some(clients)) => panel.print(
                server.addresses()[clients],
                server.http_address(),
                server.console_address(),
                &services,
                context,
            ),
            _ => panel::controller(server.addresses()[0], web, server.http_address(), context),
        }
        if variables.is_some() {
            say(KAFKA_READY_LINE);
        }
        supervisor::notify("READY=1\nSTATUS=ready");
        tokio::select! {
            ended = server.ended() => return outcome(ended, &log_dirs),
            () = health.answer(&server) => {}
            () = signals.next() => {}
        }
    }
    supervisor::notify("STOPPING=1");
    say("shutting down; press Ctrl-C again to stop immediately");
    tokio::select! {
        (stopped, ended) = async { (services.stop().await, server.shutdown().await) } => {
            outcome(ended, &log_dirs).and(stopped)
        }
        () = signals.next_urgent() => {
            let why = "the shutdown was interrupted";
            Err(Failure::new(Exit::Interrupted, "stopped immediately", why).next("the next start recovers the logs"))
        }
    }
}

/// The console of a node, unless nobody wants it. A controller without clients has none: it could ask nobody.
fn pages(node: &Config) -> Option<Pages> {
    (node.console && node.roles.broker).then(|| console::pages(node.console_read_only))
}

/// Whom a node cannot do without, in words; empty for one that is alone.
fn waits_for(node: &Config, log_dirs: &[PathBuf]) -> String {
    let voters: Vec<String> =
        node.quorum_voters.iter().map(|voter| format!("{}@{}", voter.id, voter.address)).collect();
    let servers: Vec<String> = node.quorum_bootstrap_servers.iter().map(ToString::to_string).collect();
    match (node.is_own_quorum(), voters.is_empty()) {
        (true, _) => String::new(),
        (false, false) => format!("a majority of the voters {}", voters.join(", ")),
        (false, true) if node.roles.controller && !machine::has_metadata(log_dirs) => format!(
            "the quorum at {}. If this is a new cluster, its first controllers must be formatted \
                 with --standalone or --initial-controllers: use `klamm storage format`, or \
                 STORAGE_FORMAT_ARGS in a container, on empty data directories",
            servers.join(", ")
        ),
        (false, true) => format!("the quorum at {}", servers.join(", ")),
    }
}

/// Says once, after a while, what a start waits for. Never ends.
async fn say_after(silence: Duration, waits_for: &str) {
    tokio::time::sleep(silence).await;
    if !waits_for.is_empty() {
        say(&format!("waiting for {waits_for}"));
        supervisor::notify(&format!("STATUS=waiting for {waits_for}"));
    }
    std::future::pending().await
}

fn outcome(ended: Ended, log_dirs: &[PathBuf]) -> Outcome {
    match ended {
        Ended::Halted(Reason::Shutdown) => Ok(()),
        Ended::Halted(Reason::LogDirFailed { dir, kind }) => {
            let why = format!("{}: {kind}", log_dirs[usize::from(dir)].display());
            let next = "check the disk, then restart; acknowledged records are recovered";
            Err(Failure::new(Exit::Failure, "the broker has stopped", why).next(next))
        }
        Ended::Halted(Reason::Refused(why)) => {
            Err(Failure::new(Exit::Failure, "the broker has stopped", why))
        }
        Ended::Dropped | Ended::Panicked => {
            let why = "an internal check failed (see the message above)";
            let next = "restart the broker (acknowledged records are recovered) and report this as a bug";
            Err(Failure::new(Exit::Failure, "the broker has stopped", why).next(next))
        }
    }
}

/// What went wrong with a start, and what to do about it.
fn told(error: &StartError) -> Failure {
    let next = match error {
        StartError::AddressInUse(_) => "stop that process or choose another address with --listen",
        StartError::Listen(..) => "choose another address with --listen",
        StartError::Directory(..) => "choose another directory with --data or change its permissions",
        StartError::DirectoryInUse(_) => "stop that process or choose another directory with --data",
        StartError::Refused(_) => {
            "no data was changed; to start without it, choose another directory with --data"
        }
        StartError::DirectoryFailed(..) => "check the disk; run with -v for details",
        StartError::Config(_) => "check --config and --listen",
        StartError::Thread(_) => "this may be a bug; run with -v for details",
    };
    Failure::new(Exit::Failure, "cannot start", error).next(next)
}

/// `host:port`, which clients are told, too; an IPv6 address stands in brackets.
fn address(text: &str) -> Result<(String, u16), Failure> {
    let (host, port) = host_and_port(text).ok_or_else(|| {
        let why = format!("'{text}' is not in the form HOST:PORT");
        Failure::new(Exit::Usage, "cannot listen", why).next("try --listen 127.0.0.1:9092")
    })?;
    if host.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified()) {
        let next = "specify an address that clients can reach, or set `listeners` and \
                 `advertised.listeners` with --config";
        let why = format!("clients cannot connect to {host}");
        return Err(Failure::new(Exit::Usage, "cannot start", why).next(next));
    }
    Ok((host, port))
}

fn host_and_port(text: &str) -> Option<(String, u16)> {
    let (host, port) = text.rsplit_once(':')?;
    let host = host.strip_prefix('[').map_or(Some(host), |rest| rest.strip_suffix(']'))?;
    Some((host.to_owned(), port.parse().ok()?))
}

/// Files held open for logs, and connections, of so many descriptors. Some are left for listeners, for other nodes, and for what
/// is open for a moment only.
fn shares(descriptors: usize) -> (usize, usize) {
    let usable = descriptors - (descriptors / 4).min(192);
    let open_files = (usable / 2).clamp(1, 8192);
    (open_files, (usable - open_files).max(1))
}

/// How many files and connections the system lets this process open, once it has asked for all it may have.
fn descriptors() -> usize {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let limit = getrlimit(Resource::Nofile);
    // What cannot be raised stays as it is.
    let raised = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, maximum: limit.maximum });
    let usable = if raised.is_ok() { limit.maximum } else { limit.current };
    usize::try_from(usable.unwrap_or(u64::MAX)).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: however many clients come, the logs keep their files, and something is left for the rest. Source: `ulimit -n` of
    /// shells, of containers, and without an end.
    #[test]
    fn clients_do_not_take_the_descriptors_of_logs() {
        for descriptors in [64, 256, 1024, 4096, 1 << 20, usize::MAX] {
            let (files, connections) = shares(descriptors);
            assert!(files >= (descriptors / 3).min(8192), "{descriptors}: {files}");
            assert!(connections >= files, "{descriptors}: {connections}");
            let rest = descriptors - files - connections;
            assert!(rest >= (descriptors / 4).min(192), "{descriptors}: {rest}");
        }
    }

    /// Goal: clients are never told an address that only means something to the broker, as in a properties file.
    #[test]
    fn an_address_to_listen_at_can_be_connected_to() {
        assert_eq!(address("[::1]:9092"), Ok(("::1".to_owned(), 9092)));
        assert_eq!(address(":9092"), Ok((String::new(), 9092)));
        for wrong in ["0.0.0.0:9092", "[::]:9092", "localhost", "localhost:99999"] {
            assert_eq!(address(wrong).unwrap_err().exit, Exit::Usage, "{wrong}");
        }
    }
}
