//! A broker, started and stopped.

mod accept;
mod bind;
mod threads;

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;

use klamm_core::config::{Config, ConfigError, Endpoint, SaslConfig, TlsSettings};
use klamm_core::disk::DiskErrorKind;
use klamm_core::edge::{Input, ListenerKind};
use klamm_core::event::Reason;
use tokio::sync::{Semaphore, mpsc, oneshot, watch};

use crate::connection::Terms;
use crate::disk::Disk;
use crate::kerberos;
use crate::limits::Limits;
use crate::logins::Logins;
use crate::memory::Memory;
use crate::metrics::Meters;
use crate::pages::Pages;
use crate::platform::{Files, Platform};
use crate::pump::{Arrival, Ended, Life, StateMachine};
use crate::tls::{ListenerTls, NodeTls, PeerTls, tell_end};
use crate::tokens::{self, OAuth};
use crate::web::{self, Window};
use accept::{Acceptor, Named};

/// What a server is started with.
#[derive(Clone, Debug)]
pub struct ServerConfig {
    /// For the node. `log_dirs` and advertised ports of 0 are filled in.
    pub node: Config,
    /// Decides everything the node draws: ids, jitter.
    pub seed: u64,
    /// Where to listen, one for each of `node.listeners`.
    pub listeners: Vec<Endpoint>,
    /// Created if missing.
    pub log_dirs: Vec<PathBuf>,
    /// Bounds of the adapter.
    pub limits: Limits,
}

/// Why a server did not start. Nothing that was in the data directories has been changed.
#[derive(Debug)]
pub enum StartError {
    /// The configuration contradicts itself.
    Config(String),
    /// A log directory cannot be created or written.
    Directory(PathBuf, io::Error),
    /// Another process, Klamm or Kafka, has the log directory.
    DirectoryInUse(PathBuf),
    /// Someone else listens there.
    AddressInUse(String),
    /// It is not possible to listen there.
    Listen(String, io::Error),
    /// The content of the directory cannot be used; in words.
    Refused(String),
    /// A log directory failed while the logs were loaded; the log says how.
    DirectoryFailed(PathBuf, DiskErrorKind),
    /// The system has no threads left, or the node has panicked.
    Thread(String),
}

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Config(reason) | Self::Refused(reason) | Self::Thread(reason) => f.write_str(reason),
            Self::Directory(path, error) if error.kind() == io::ErrorKind::AlreadyExists => {
                write!(f, "{} is not a directory", path.display())
            }
            Self::Directory(path, error) => {
                write!(f, "the data directory {} cannot be written: {error}", path.display())
            }
            Self::DirectoryInUse(path) => {
                write!(f, "the data directory {} is in use by another process", path.display())
            }
            Self::AddressInUse(address) => write!(f, "{address} is in use by another process"),
            Self::Listen(address, error) => write!(f, "cannot listen on {address}: {error}"),
            Self::DirectoryFailed(path, kind) => {
                write!(f, "{}: {kind} while loading its logs", path.display())
            }
        }
    }
}

impl std::error::Error for StartError {}

/// Addresses and directories that are taken for a server, and nothing that runs yet. Nodes that have to know one another's
/// ports before they start, as those of a cluster in one process, are bound first.
pub struct Bound<P: Platform> {
    platform: P,
    config: ServerConfig,
    locks: Vec<<P::Files as Files>::Lock>,
    listeners: Vec<P::Listener>,
    addresses: Vec<SocketAddr>,
    tls: NodeTls,
    http: web::Listeners<P>,
    pages: Option<Pages>,
    /// With the settings that it was fetched for, which [`Bound::node`] may change.
    oauth: (SaslConfig, OAuth),
}

impl<P: Platform> Bound<P> {
    /// Where the server will listen, in the order of the configuration, with the ports the system chose.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// Where health and metrics will be served, or why they are not; `None` if nobody wants them.
    pub fn http_address(&self) -> Option<Result<SocketAddr, String>> {
        self.http.http_address()
    }

    /// The bound address of `klamm.console.listener`; `None` if the console has no listener of its own.
    pub fn console_address(&self) -> Option<SocketAddr> {
        self.http.console_address()
    }

    /// Serves these pages beside health and metrics.
    pub fn serve_pages(&mut self, pages: Pages) {
        self.pages = Some(pages);
    }

    /// The node's configuration, to say what is known only now.
    pub fn node(&mut self) -> &mut Config {
        &mut self.config.node
    }

    /// Opens the stores of listeners that speak TLS, each with its settings, and those of controllers elsewhere.
    ///
    /// # Errors
    /// A store that cannot be used, with the key to change.
    pub fn secure(&mut self, listeners: &BTreeMap<klamm_wire::Str, TlsSettings>) -> Result<(), ConfigError> {
        for (name, settings) in listeners {
            let tls = ListenerTls::open(settings)?;
            tell_end(tls.own().as_ref(), name, self.platform.now().wall_ms);
            self.tls.insert(name.clone(), Arc::new(tls));
        }
        Ok(())
    }

    /// A listener that has to speak TLS and cannot.
    fn unsecured(&self) -> Option<StartError> {
        let node = &self.config.node;
        let needs = |name: &klamm_wire::Str| node.security_protocol(name).uses_tls();
        let mut names = node.listeners.iter().map(|listener| &listener.name).filter(|name| needs(name));
        let missing = names.find(|name| self.tls.get(*name).is_none_or(|tls| !tls.accepts()))?;
        Some(StartError::Config(format!("listener {missing} uses TLS, but has no certificate")))
    }

    /// Starts the node, and returns before it serves.
    ///
    /// # Errors
    /// The system has no threads left.
    pub fn launch(self) -> Result<Server, StartError> {
        self.launch_with(klamm_core::node::Node::new)
    }

    fn launch_with<M: StateMachine>(
        self,
        machine: impl FnOnce(Config, u64) -> M,
    ) -> Result<Server, StartError> {
        if let Some(error) = self.unsecured() {
            return Err(error);
        }
        if let Err(error) = kerberos::check(&self.config.node.sasl) {
            return Err(StartError::Config(error.to_string()));
        }
        let (http_address, console_address) = (self.http_address(), self.console_address());
        let Self { platform, config, locks, listeners, addresses, tls, http, pages, oauth } = self;
        let oauth = if oauth.0 == config.node.sasl { oauth.1 } else { OAuth::new(&config.node.sasl) };
        oauth.start(&platform, &config.node.sasl);
        let memory = Arc::new(Memory::new(config.limits.request_bytes));
        let meters = Arc::new(Meters::new(crate::volumes::of(&config.node, &config.log_dirs)));
        let terms = Terms {
            request_max_bytes: config.node.request_max_bytes,
            login_max_bytes: config.node.sasl.receive_max_bytes,
            fetch_max_bytes: config.node.fetch_max_bytes.max(0).cast_unsigned(),
            requests_max: config.node.connection_requests_max.max(1) as usize,
            limits: config.limits.clone(),
            memory: memory.clone(),
            said: Arc::default(),
            checks: Arc::new(Semaphore::new(config.limits.checks.max(1))),
            volumes: meters.volumes.clone(),
        };
        let names: Vec<_> = config
            .node
            .listeners
            .iter()
            .map(|listener| Named::new(&config.node, &listener.name, &tls, &meters))
            .collect();
        let at_others =
            (Logins::new(&config.node, config.seed).with_oauth(oauth), PeerTls::new(&config.node, &tls));
        let machine = machine(config.node, config.seed);
        let (life, _) = watch::channel(Life::Wanted);
        let disk =
            Disk::sharing(platform.files(), config.log_dirs.clone(), &config.limits, memory, meters.clone());
        // Not the node's seed, whose draws clients can see, and different at each start even if that seed is fixed.
        let disk = (disk, config.seed.rotate_left(32) ^ platform.now().wall_ms.cast_unsigned());
        let around = (locks, meters.clone());
        let threads = threads::start(&platform, machine, disk, &config.limits, around, &life, at_others)?;
        let (accepting, stopped) = watch::channel(());
        http.serve(&Window::new(platform.clone(), &threads.inputs), meters, pages, &stopped);
        let acceptor = Arc::new(Acceptor::new(terms, threads.inputs.clone()));
        let accept = move |(listener, name): (P::Listener, Named)| {
            platform.spawn(acceptor.clone().run(platform.clone(), listener, name, stopped.clone()));
        };
        // A node may need others to become ready, and they need it: controllers are heard from the start.
        let (early, late): (Vec<_>, Vec<_>) =
            listeners.into_iter().zip(names).partition(|(_, name)| name.kind == ListenerKind::Controller);
        early.into_iter().for_each(&accept);
        Ok(Server {
            addresses,
            http_address,
            console_address,
            log_dirs: config.log_dirs,
            inputs: threads.inputs,
            ended: threads.ended,
            ready: threads.ready,
            accept_clients: Some(Box::new(move || late.into_iter().for_each(accept))),
            accepting,
            life,
        })
    }
}

/// A broker that runs. Dropping it stops it as a crash would; use [`Server::shutdown`].
pub struct Server {
    addresses: Vec<SocketAddr>,
    http_address: Option<Result<SocketAddr, String>>,
    console_address: Option<SocketAddr>,
    log_dirs: Vec<PathBuf>,
    inputs: mpsc::Sender<Arrival>,
    ended: watch::Receiver<Option<Ended>>,
    ready: oneshot::Receiver<()>,
    /// Begins to accept clients; `None` once it serves.
    accept_clients: Option<Box<dyn FnOnce() + Send + Sync>>,
    /// Its end stops accepting.
    accepting: watch::Sender<()>,
    life: watch::Sender<Life>,
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").field("addresses", &self.addresses).finish_non_exhaustive()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.life.send_replace(Life::Dropped);
    }
}

impl Server {
    /// Starts a broker and returns once it serves.
    ///
    /// # Errors
    /// See [`StartError`].
    pub async fn start<P: Platform>(platform: P, config: ServerConfig) -> Result<Self, StartError> {
        Self::start_with(platform, config, klamm_core::node::Node::new).await
    }

    /// Starts with a machine of the caller's making in the place of the node.
    ///
    /// # Errors
    /// See [`StartError`].
    pub async fn start_with<P: Platform, M: StateMachine>(
        platform: P,
        config: ServerConfig,
        machine: impl FnOnce(Config, u64) -> M,
    ) -> Result<Self, StartError> {
        let mut server = Self::bind(platform, config).await?.launch_with(machine)?;
        server.ready().await?;
        Ok(server)
    }

    /// Takes the directories and addresses of a server.
    ///
    /// # Errors
    /// See [`StartError`].
    pub async fn bind<P: Platform>(platform: P, mut config: ServerConfig) -> Result<Bound<P>, StartError> {
        bind::check(&platform, &mut config)?;
        let oauth = boxed(tokens::preflight(&platform, &config.node.sasl)).await;
        let oauth = (config.node.sasl.clone(), oauth.map_err(|error| StartError::Config(error.to_string()))?);
        let locks = bind::lock_directories(&platform, &config.log_dirs)?;
        let (listeners, addresses) = bind::listen(&platform, &mut config).await?;
        let http = boxed(web::Listeners::bind(&platform, &config.node)).await?;
        Ok(Bound {
            platform,
            config,
            locks,
            listeners,
            addresses,
            tls: NodeTls::new(),
            http,
            pages: None,
            oauth,
        })
    }

    /// Waits until it serves. A wait that is given up can be begun again.
    ///
    /// # Errors
    /// See [`StartError`].
    pub async fn ready(&mut self) -> Result<(), StartError> {
        if self.accept_clients.is_none() {
            return Ok(());
        }
        if (&mut self.ready).await.is_err() {
            return Err(self.why_not_ready().await);
        }
        let accept = self.accept_clients.take().expect("it was there before the wait");
        accept();
        Ok(())
    }

    /// Where it listens, in the order of the configuration, with the ports the system chose.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// Where health and metrics are served, or why they are not; `None` if nobody wants them.
    pub fn http_address(&self) -> Option<&Result<SocketAddr, String>> {
        self.http_address.as_ref()
    }

    /// The bound address of `klamm.console.listener`; `None` if the console has no listener of its own.
    pub fn console_address(&self) -> Option<SocketAddr> {
        self.console_address
    }

    /// Stops in order: hands over what it leads, answers what it can, closes its logs, leaves the marker of a clean stop.
    pub async fn shutdown(self) -> Ended {
        self.resume();
        // Refused only if the node has ended by itself. Others may need to connect until it has.
        let _ = self.inputs.send(Arrival::Input(Input::Shutdown)).await;
        self.ended().await
    }

    /// Stops in order, but hands nothing over: for a node whose whole cluster stops.
    pub async fn shutdown_at_once(self) -> Ended {
        // The first asks for an orderly stop, the second not to wait for the controller.
        let _ = self.inputs.send(Arrival::Input(Input::Shutdown)).await;
        self.shutdown().await
    }

    /// Ends as a crash of the process would: nothing is handed over, nothing more is written. Returns once its
    /// directories and addresses are free.
    pub async fn crash(mut self) -> Ended {
        self.life.send_replace(Life::Dropped);
        let ended = self.ended().await;
        drop(self.accept_clients.take());
        self.accepting.send_replace(());
        self.accepting.closed().await;
        ended
    }

    /// Stops the node's logic where it is, as SIGSTOP would: connections stay open, and nobody is answered.
    pub fn pause(&self) {
        self.life.send_if_modified(|life| std::mem::replace(life, Life::Paused) == Life::Wanted);
    }

    /// Whether the node serves clients now, as `/readyz` reports it.
    ///
    /// # Errors
    /// The reason why not.
    pub async fn readiness<P: Platform>(&self, platform: P) -> Result<(), String> {
        let readiness = Window::new(platform, &self.inputs).look(|node| node.readiness()).await;
        readiness.unwrap_or_else(|| Err("the node does not respond".to_owned()))
    }

    /// Ends a pause.
    pub fn resume(&self) {
        self.life.send_if_modified(|life| std::mem::replace(life, Life::Wanted) == Life::Paused);
    }

    /// Waits until the server has ended, for whatever reason.
    pub async fn ended(&self) -> Ended {
        let mut ended = self.ended.clone();
        match ended.wait_for(Option::is_some).await {
            Ok(ended) => ended.clone().expect("it was waited for"),
            Err(_) => Ended::Panicked,
        }
    }

    async fn why_not_ready(&self) -> StartError {
        match self.ended().await {
            Ended::Halted(Reason::Refused(reason)) => StartError::Refused(reason),
            Ended::Halted(Reason::LogDirFailed { dir, kind }) => {
                StartError::DirectoryFailed(self.log_dirs[usize::from(dir)].clone(), kind)
            }
            Ended::Halted(Reason::Shutdown) | Ended::Dropped => {
                StartError::Thread("the node was stopped during startup".into())
            }
            Ended::Panicked => StartError::Thread("the node panicked during startup".into()),
        }
    }
}

impl StateMachine for klamm_core::node::Node {
    fn handle(&mut self, now: klamm_core::time::Now, input: Input, fx: &mut klamm_core::edge::Effects) {
        Self::handle(self, now, input, fx);
    }

    fn next_deadline(&self) -> Option<klamm_core::time::Timestamp> {
        Self::next_deadline(self)
    }

    fn node(&self) -> Option<&klamm_core::node::Node> {
        Some(self)
    }

    fn node_mut(&mut self) -> Option<&mut klamm_core::node::Node> {
        Some(self)
    }

    fn flush_audit(&mut self) {
        if let Some(log) = klamm_audit::installed() {
            let (entries, dropped) = self.take_audit();
            entries.into_iter().for_each(|entry| log.record(entry));
            log.count_dropped(dropped);
        }
    }
}

/// Erases the type of a future. Without this, the compiler cannot prove that callers of [`Server::bind`] are `Send`.
fn boxed<'a, T>(future: impl Future<Output = T> + Send + 'a) -> Pin<Box<dyn Future<Output = T> + Send + 'a>> {
    Box::pin(future)
}
