//! Starting a host, and stopping it.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use klamm_audit::AuditLog;
use klamm_net_client::TokioPlatform;
use klamm_net_client::service_health::ServiceHealth;
use klamm_service::access::AccessConfig;
use klamm_service::{CallError, Cx, DEFAULT_CLUSTER, MemoryStore, RequestHead, Route, Service, Store, Str};
use tokio::runtime::Handle;
use tokio::sync::{oneshot, watch};

use crate::authentication::Authenticator;
use crate::definitions::Allowed;
use crate::error::Error;
use crate::kafka::Cluster;
use crate::machine::{self, Create, Execute, Factory, Reply, Visit};
use crate::outgoing;
use crate::server::{self, Phase, Server};
use crate::settings::{Listener, Settings};
use crate::supervisor::{Current, Intake, Restart, Supervisor};
use crate::task::{Mail, OpenStore, Recipe, Shared};

/// A host that has not started yet.
pub struct Builder<S: Service> {
    plan: Plan,
    create: Arc<Create<S>>,
    execute: Arc<Execute<S>>,
}

/// The part of a [`Builder`] that is the same for all services.
struct Plan {
    name: Str,
    settings: Settings,
    clusters: BTreeMap<Str, Cluster>,
    allowed: Allowed,
    open_store: Box<OpenStore>,
    restart: Restart,
    before_restart: Box<dyn Fn() + Send + Sync>,
    before_request: Option<fn(&RequestHead)>,
}

type Starting = Pin<Box<dyn Future<Output = Result<Host, Error>> + Send>>;

impl<S: Service> Builder<S> {
    /// Sets the default cluster.
    #[must_use]
    pub fn cluster(self, cluster: Cluster) -> Self {
        self.named_cluster(DEFAULT_CLUSTER, cluster)
    }

    /// Adds a cluster that clients can name.
    #[must_use]
    pub fn named_cluster(mut self, name: &str, cluster: Cluster) -> Self {
        self.plan.clusters.insert(name.into(), cluster);
        self
    }

    /// Allows the untrusted properties of a [defined cluster](klamm_service::Definition) to name files in these directories.
    /// By default they may name no file.
    #[must_use]
    pub fn allow_directories(mut self, directories: impl IntoIterator<Item = impl Into<PathBuf>>) -> Self {
        self.plan.allowed.paths.extend(directories.into_iter().map(Into::into));
        self
    }

    /// Allows those properties to name the files and URLs that these security settings name. The keys may have prefixes.
    #[must_use]
    pub fn allow_resources_in<'a>(mut self, pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        pairs.into_iter().for_each(|(key, value)| self.plan.allowed.add_named(key, value));
        self
    }

    /// Sets the executor of the service's calls. Its futures run on the tokio runtime, so blocking work belongs in
    /// `spawn_blocking`. A cancelled call's future is dropped. A panic fails that call with `Unknown`. Without an executor,
    /// each call fails with `NotSent`.
    #[must_use]
    pub fn calls<F>(self, execute: impl Fn(S::Call) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<S::Reply, CallError>> + Send + 'static,
    {
        let execute = Arc::new(execute);
        let execute: Arc<Execute<S>> = Arc::new(move |call| {
            let execute = execute.clone();
            Box::pin(async move { execute(call).await.map(|reply| Box::new(reply) as Reply) })
        });
        Self { execute, ..self }
    }

    /// Opens the store of each task with this function, in place of [`Settings::state_directory`]. It is called on the task's
    /// thread, with the task's index.
    #[must_use]
    pub fn stores(
        mut self,
        open: impl Fn(usize) -> Result<Box<dyn Store>, Error> + Send + Sync + 'static,
    ) -> Self {
        self.plan.open_store = Box::new(open);
        self
    }

    /// Sets the failures after which the host creates its tasks again, with backoff. By default there are none.
    #[must_use]
    pub fn restart(mut self, restart: Restart) -> Self {
        self.plan.restart = restart;
        self
    }

    /// Calls this function between the end of the old tasks and a restart, to reset what they have shared.
    #[must_use]
    pub fn before_restart(mut self, reset: impl Fn() + Send + Sync + 'static) -> Self {
        self.plan.before_restart = Box::new(reset);
        self
    }

    /// Calls this function on a task's thread before the service gets a request. Tests inject panics with it.
    #[doc(hidden)]
    #[must_use]
    pub fn before_request(mut self, inspect: fn(&RequestHead)) -> Self {
        self.plan.before_request = Some(inspect);
        self
    }

    #[doc(hidden)]
    pub fn settings_mut(&mut self) -> &mut Settings {
        &mut self.plan.settings
    }

    /// Binds the listeners and starts the tasks. The current tokio runtime needs I/O and timers, and must outlive the host.
    ///
    /// # Errors
    /// A setting, a file or an address cannot be used. A store that cannot be opened is reported by [`Host::ready`].
    pub async fn start(self) -> Result<Host, Error> {
        self.plan.start(machine::factory(self.create, self.execute), S::route).await
    }
}

impl Plan {
    fn new(name: &str, settings: Settings) -> Self {
        let directory = settings.state_directory.clone();
        Self {
            name: name.into(),
            settings,
            clusters: BTreeMap::new(),
            allowed: Allowed::default(),
            open_store: Box::new(move |task| open_store(directory.as_deref(), task)),
            restart: Restart::default(),
            before_restart: Box::new(|| ()),
            before_request: None,
        }
    }

    /// The future is boxed, because the body of an `async fn` is compiled in each crate that awaits it.
    #[inline(never)]
    fn start(self, factory: Box<Factory>, route: fn(&RequestHead, usize) -> Route) -> Starting {
        Box::pin(self.launch(factory, route))
    }

    async fn launch(
        self,
        factory: Box<Factory>,
        route: fn(&RequestHead, usize) -> Route,
    ) -> Result<Host, Error> {
        let Self { name, settings, clusters, allowed, open_store, restart, before_restart, before_request } =
            self;
        settings.check()?;
        let platform = TokioPlatform::current();
        let authenticator = Authenticator::open(&platform, &settings).await?;
        let bound = server::bind(&platform, &settings).await?;
        let addresses: Vec<SocketAddr> = bound.iter().map(|bound| bound.address).collect();
        let advertised = advertised(&settings, &addresses);
        let url = advertised.as_ref().map(ToString::to_string);

        let audit = open_audit(&platform, &settings, clusters.get(DEFAULT_CLUSTER))?;
        let access = settings
            .authentication
            .access
            .clone()
            .or_else(|| audit.as_ref().map(|_| AccessConfig::new(&name, false)));

        let shared = Arc::new(Shared {
            access: access.map(|access| AccessConfig { service: name.clone(), ..access }),
            audit,
            name,
            runtime: Handle::current(),
            clusters: Arc::new(clusters),
            allowed: Arc::new(allowed),
            client: outgoing::Client::new(&platform, &settings),
            url: url.clone().map(Str::from),
            before_request,
            current: watch::Sender::new(Current { inboxes: Arc::default(), intake: Intake::Held }),
            ready: watch::Sender::new(vec![false; settings.tasks]),
            health: watch::Sender::new(ServiceHealth::default()),
            panics: AtomicU64::new(0),
            platform,
        });
        let supervisor = Supervisor {
            shared: shared.clone(),
            recipe: Arc::new(Recipe { factory, open_store }),
            tasks: settings.tasks,
            restart,
            before_restart,
            shutdown_timeout: settings.shutdown_timeout,
            phase: watch::Sender::new(Phase::Serving),
        };
        let running = supervisor.start(Intake::Open);

        let server =
            Arc::new(Server::new(shared.clone(), &settings, advertised.as_ref(), authenticator, route));
        for bound in bound {
            tracing::info!(service = &*shared.name, address = %bound.address, "listening for HTTP requests");
            tokio::spawn(server.clone().accept(bound, supervisor.phase.subscribe()));
        }

        let ((stop, stopped), (end, ended)) = (oneshot::channel(), watch::channel(None));
        let (ready, health) = (shared.ready.subscribe(), shared.health.subscribe());
        let tasks = Tasks(shared.current.subscribe());
        tokio::spawn(async move {
            let result = supervisor.run(running, stopped).await;
            match &result {
                Ok(()) => tracing::info!(service = &*shared.name, "the service has stopped"),
                Err(error) => tracing::error!(service = &*shared.name, %error, "the service has failed"),
            }
            if let Some(audit) = &shared.audit {
                audit.flush().await;
            }
            end.send_replace(Some(result));
        });
        Ok(Host { addresses, url, tasks, ready, health, ended, stop: Some(stop) })
    }
}

/// A running service. Dropping it starts a graceful shutdown in the background.
#[derive(Debug)]
pub struct Host {
    addresses: Vec<SocketAddr>,
    url: Option<String>,
    tasks: Tasks,
    ready: watch::Receiver<Vec<bool>>,
    health: watch::Receiver<ServiceHealth>,
    ended: watch::Receiver<Option<Result<(), Error>>>,
    /// Dropping it starts the shutdown.
    stop: Option<oneshot::Sender<()>>,
}

impl Host {
    /// Prepares a host. `name` appears in logs and thread names. `create` is called for each task, on its thread,
    /// and again after a [restart](Builder::restart).
    pub fn builder<S: Service>(
        name: &str,
        settings: Settings,
        create: impl Fn(&mut Cx<'_, S::Call>) -> S + Send + Sync + 'static,
    ) -> Builder<S> {
        let refuse = || async { Err(CallError::NotSent("the host has no executor for calls".into())) };
        Builder {
            plan: Plan::new(name, settings),
            create: Arc::new(create),
            execute: Arc::new(move |_| Box::pin(refuse())),
        }
    }

    /// The bound addresses, in the order of the listeners.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// The URL that the service advertises. `None` without a listener.
    pub fn url(&self) -> Option<&str> {
        self.url.as_deref()
    }

    /// A handle with which the program calls the service directly.
    pub fn tasks(&self) -> Tasks {
        self.tasks.clone()
    }

    #[doc(hidden)]
    pub fn health(&self) -> watch::Receiver<ServiceHealth> {
        self.health.clone()
    }

    /// Waits until all tasks are ready. Cancellation-safe.
    ///
    /// # Errors
    /// The host has stopped.
    pub async fn ready(&mut self) -> Result<(), Error> {
        let mut ready = self.ready.clone();
        tokio::select! {
            biased;
            ended = self.ended() => ended.and(Err(Error::Failed("the service has stopped".into()))),
            true = async { ready.wait_for(|tasks| !tasks.contains(&false)).await.is_ok() } => Ok(()),
        }
    }

    /// Waits until the host has stopped. Cancellation-safe.
    ///
    /// # Errors
    /// The first failure of a task, or a shutdown that has timed out.
    pub async fn ended(&mut self) -> Result<(), Error> {
        let ended = self.ended.wait_for(Option::is_some).await.ok().and_then(|ended| ended.clone());
        ended.unwrap_or_else(|| Err(Error::Failed("the tokio runtime of the host has shut down".into())))
    }

    /// Stops accepting, lets requests finish, and stops the tasks, all within the shutdown timeout.
    ///
    /// # Errors
    /// As for [`Host::ended`].
    pub async fn shutdown(mut self) -> Result<(), Error> {
        self.stop.take();
        self.ended().await
    }
}

/// The tasks of a [`Host`], for a program that embeds it.
#[derive(Clone, Debug)]
pub struct Tasks(watch::Receiver<Current>);

impl Tasks {
    /// The number of tasks.
    pub fn count(&self) -> usize {
        self.0.borrow().inboxes.len()
    }

    /// Calls `visit` on a task's thread, between two inputs, and performs its effects. It is dropped without a call if the task
    /// has halted, does not exist, or is not an `S`.
    pub fn visit<S: Service>(
        &self,
        task: usize,
        visit: impl FnOnce(&mut S, &mut Cx<'_, S::Call>) + Send + 'static,
    ) {
        let visit: Visit<S> = Box::new(visit);
        self.send(task, Mail::Visit(Box::new(visit)));
    }

    fn send(&self, task: usize, mail: Mail) {
        let inbox = self.0.borrow().inboxes.get(task).cloned();
        if let Some(inbox) = inbox {
            inbox.send(mail);
        }
    }
}

fn open_audit(
    platform: &TokioPlatform,
    settings: &Settings,
    cluster: Option<&Cluster>,
) -> Result<Option<AuditLog>, Error> {
    if cluster.is_none() && (settings.audit.topic.is_some() || settings.authentication.is_by_cluster()) {
        return Err(Error::Failed(
            "klamm.audit.topic and authentication.method=CLUSTER need a default Kafka cluster".into(),
        ));
    }

    let own = AuditLog::open(&settings.audit)
        .map_err(|error| Error::Failed(format!("cannot open the audit log: {error}")))?;
    if let Some((log, cluster)) = own.as_ref().zip(cluster) {
        log.connect(cluster.connector(platform), cluster.config.clone());
    }
    Ok(own.or_else(|| klamm_audit::installed().cloned()))
}

fn advertised(settings: &Settings, addresses: &[SocketAddr]) -> Option<Listener> {
    settings.advertised.clone().or_else(|| {
        let mut listener =
            Listener { port: addresses.first()?.port(), ..settings.listeners.first()?.clone() };
        if listener.host.is_empty() || listener.host.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified()) {
            listener.host = rustix::system::uname().nodename().to_string_lossy().into_owned();
        }
        Some(listener)
    })
}

#[cfg_attr(not(feature = "store"), expect(unused_variables))]
fn open_store(directory: Option<&Path>, task: usize) -> Result<Box<dyn Store>, Error> {
    #[cfg(feature = "store")]
    if let Some(directory) = directory {
        // The name is that of the file which earlier versions wrote, so that it is imported.
        let file = directory.join(format!("task-{task}.redb"));
        let store = crate::DiskStore::open(&file);
        return Ok(Box::new(store.map_err(|error| {
            Error::Failed(format!("the store of task {task} in {}: {error}", directory.display()))
        })?));
    }
    Ok(Box::new(MemoryStore::new()))
}
