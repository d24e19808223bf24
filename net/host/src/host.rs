//! Starting a host, and stopping it.

use std::any::Any;
use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, RandomState};
use std::net::{IpAddr, SocketAddr};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use klamm_net_client::{Platform as _, TokioPlatform};
use klamm_service::{CallError, Cx, DEFAULT_CLUSTER, Instance, MemoryStore, Rng, Service, Store, Str};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};

use crate::authentication::Authenticator;
use crate::definitions::Allowed;
use crate::error::Error;
use crate::kafka::Cluster;
use crate::outgoing;
use crate::server::{self, Phase, Server};
use crate::settings::{Listener, Settings};
use crate::task::{Create, Execute, Inbox, Mail, Shared, Task, Visit};

/// A host that has not started yet.
pub struct Builder<S: Service> {
    name: Str,
    settings: Settings,
    clusters: BTreeMap<Str, Cluster>,
    allowed: Allowed,
    create: Arc<Create<S>>,
    execute: Arc<Execute<S>>,
    open_store: Arc<OpenStore>,
}

type OpenStore = dyn Fn(usize) -> Result<Box<dyn Store>, Error> + Send + Sync;

impl<S: Service> Builder<S> {
    /// Sets the default cluster.
    #[must_use]
    pub fn cluster(self, cluster: Cluster) -> Self {
        self.named_cluster(DEFAULT_CLUSTER, cluster)
    }

    /// Adds a cluster that clients can name.
    #[must_use]
    pub fn named_cluster(mut self, name: &str, cluster: Cluster) -> Self {
        self.clusters.insert(name.into(), cluster);
        self
    }

    /// Allows the untrusted properties of a [defined cluster](klamm_service::Definition) to name files in these directories.
    /// By default they may name no file.
    #[must_use]
    pub fn allow_directories(mut self, directories: impl IntoIterator<Item = impl Into<PathBuf>>) -> Self {
        self.allowed.paths.extend(directories.into_iter().map(Into::into));
        self
    }

    /// Allows those properties to name the files and URLs that these security settings name. The keys may have prefixes.
    #[must_use]
    pub fn allow_resources_in<'a>(mut self, pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        pairs.into_iter().for_each(|(key, value)| self.allowed.add_named(key, value));
        self
    }

    /// Sets the executor of the service's calls. Its futures run on the tokio runtime, so blocking work belongs in
    /// `spawn_blocking`. A cancelled call's future is dropped. Without an executor, each call fails with `NotSent`.
    #[must_use]
    pub fn calls<F>(self, execute: impl Fn(S::Call) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<S::Reply, CallError>> + Send + 'static,
    {
        Self { execute: Arc::new(move |call| Box::pin(execute(call))), ..self }
    }

    /// Opens the store of each task with this function, in place of [`Settings::state_directory`]. It is called on the task's
    /// thread, with the task's index.
    #[must_use]
    pub fn stores(
        self,
        open: impl Fn(usize) -> Result<Box<dyn Store>, Error> + Send + Sync + 'static,
    ) -> Self {
        Self { open_store: Arc::new(open), ..self }
    }

    /// Binds the listeners and starts the tasks. The current tokio runtime needs I/O and timers, and must outlive the host.
    ///
    /// # Errors
    /// A setting, a file or an address cannot be used. A store that cannot be opened is reported by [`Host::ready`].
    pub async fn start(self) -> Result<Host, Error> {
        let Self { name, settings, clusters, allowed, create, execute, open_store } = self;
        settings.check()?;
        let platform = TokioPlatform::current();
        let authenticator = Authenticator::open(&platform, &settings).await?;
        let bound = server::bind(&platform, &settings).await?;
        let addresses: Vec<SocketAddr> = bound.iter().map(|bound| bound.address).collect();
        let url = advertised(&settings, &addresses).map(|listener| listener.to_string());

        let (inboxes, receivers): (Vec<_>, Vec<_>) =
            (0..settings.tasks).map(|_| mpsc::unbounded_channel()).unzip();
        let shared = Arc::new(Shared {
            name,
            runtime: Handle::current(),
            clusters: Arc::new(clusters),
            allowed: Arc::new(allowed),
            client: outgoing::client(&platform, &settings.tls),
            inboxes: inboxes.into_iter().map(Inbox).collect(),
            ready: watch::Sender::new(vec![false; settings.tasks]),
            platform,
        });
        let (report, reports) = mpsc::unbounded_channel();
        for (index, inbox) in receivers.into_iter().enumerate() {
            let mut instance = Instance::default();
            (instance.task, instance.tasks, instance.url) =
                (index, settings.tasks, url.clone().map(Str::from));
            instance.clusters =
                shared.clusters.iter().map(|(name, it)| (name.clone(), it.config.clone())).collect();
            let (own, create, execute) = (shared.clone(), create.clone(), execute.clone());
            let open_store = open_store.clone();
            spawn_task(format!("{}-{index}", shared.name), &report, move || {
                let store = open_store(index)?;
                let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
                let rng = Rng::new(RandomState::new().hash_one(index));
                let task = Task::new(own, instance, rng, store, &*create, execute);
                runtime.map_err(|error| cannot_start(&error))?.block_on(task.run(inbox))
            });
        }

        let phase = watch::Sender::new(Phase::Serving);
        let server = Arc::new(Server::new(shared.clone(), &settings, authenticator, S::route));
        for bound in bound {
            tracing::info!(service = &*shared.name, address = %bound.address, "listening for HTTP requests");
            tokio::spawn(server.clone().accept(bound, phase.subscribe()));
        }
        let ((stop, stopped), (end, ended)) = (oneshot::channel(), watch::channel(None));
        let (ready, inboxes) = (shared.ready.subscribe(), shared.inboxes.clone());
        tokio::spawn(async move {
            let result = supervise(&shared, &phase, reports, stopped, settings.shutdown_timeout).await;
            match &result {
                Ok(()) => tracing::info!(service = &*shared.name, "the service has stopped"),
                Err(error) => tracing::error!(service = &*shared.name, %error, "the service has failed"),
            }
            end.send_replace(Some(result));
        });
        Ok(Host { addresses, url, inboxes, ready, ended, stop: Some(stop) })
    }
}

/// A running service. Dropping it starts a graceful shutdown in the background.
#[derive(Debug)]
pub struct Host {
    addresses: Vec<SocketAddr>,
    url: Option<String>,
    inboxes: Vec<Inbox>,
    ready: watch::Receiver<Vec<bool>>,
    ended: watch::Receiver<Option<Result<(), Error>>>,
    /// Dropping it starts the shutdown.
    stop: Option<oneshot::Sender<()>>,
}

impl Host {
    /// Prepares a host. `name` appears in logs and thread names. `create` is called once for each task, on its thread.
    pub fn builder<S: Service>(
        name: &str,
        settings: Settings,
        create: impl Fn(&mut Cx<'_, S::Call>) -> S + Send + Sync + 'static,
    ) -> Builder<S> {
        let refuse = || async { Err(CallError::NotSent("the host has no executor for calls".into())) };
        let directory = settings.state_directory.clone();
        Builder {
            name: name.into(),
            settings,
            clusters: BTreeMap::new(),
            allowed: Allowed::default(),
            create: Arc::new(create),
            execute: Arc::new(move |_| Box::pin(refuse())),
            open_store: Arc::new(move |task| open_store(directory.as_deref(), task)),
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
        Tasks(self.inboxes.clone())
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
pub struct Tasks(Vec<Inbox>);

impl Tasks {
    /// The number of tasks.
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// Calls `visit` on a task's thread, between two inputs, and performs its effects. It is dropped without a call if the task
    /// has halted, does not exist, or is not an `S`.
    pub fn visit<S: Service>(
        &self,
        task: usize,
        visit: impl FnOnce(&mut S, &mut Cx<'_, S::Call>) + Send + 'static,
    ) {
        if let Some(inbox) = self.0.get(task) {
            let visit: Visit<S> = Box::new(visit);
            inbox.send(Mail::Visit(Box::new(visit)));
        }
    }
}

/// Runs a task on a new thread, and reports exactly one result for it.
fn spawn_task(
    name: String,
    report: &mpsc::UnboundedSender<Result<(), Error>>,
    run: impl FnOnce() -> Result<(), Error> + Send + 'static,
) {
    let own = report.clone();
    let spawned = std::thread::Builder::new().name(name).spawn(move || {
        let _ = own.send(catch_unwind(AssertUnwindSafe(run)).unwrap_or_else(|panic| Err(panicked(&*panic))));
    });
    if let Err(error) = spawned {
        let _ = report.send(Err(cannot_start(&error)));
    }
}

/// Waits for a reason to stop, and then shuts down.
async fn supervise(
    shared: &Shared,
    phase: &watch::Sender<Phase>,
    mut reports: mpsc::UnboundedReceiver<Result<(), Error>>,
    stopped: oneshot::Receiver<()>,
    timeout: Duration,
) -> Result<(), Error> {
    let (mut result, mut running) = tokio::select! {
        Some(result) = reports.recv() => (result, shared.inboxes.len() - 1),
        _ = stopped => (Ok(()), shared.inboxes.len()),
    };
    phase.send_replace(Phase::Draining);
    shared.ready.send_modify(|ready| ready.fill(false));
    let stop_at = shared.platform.now().monotonic.after(timeout / 2);
    shared.inboxes.iter().for_each(|inbox| _ = inbox.send(Mail::Drain(stop_at)));
    let _ = tokio::time::timeout(timeout, async {
        while let Some(next) = reports.recv().await {
            running -= 1;
            result = result.clone().and(next);
        }
        // Each listener and each connection holds a receiver.
        phase.closed().await;
    })
    .await;
    phase.send_replace(Phase::Closed);
    shared.inboxes.iter().for_each(|inbox| _ = inbox.send(Mail::Kill));
    phase.closed().await;
    result.and(if running == 0 { Ok(()) } else { Err(Error::ShutdownTimedOut(timeout)) })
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
        let file = directory.join(format!("task-{task}.redb"));
        let store = crate::DiskStore::open(&file);
        return Ok(Box::new(store.map_err(|error| Error::Failed(format!("{}: {error}", file.display())))?));
    }
    Ok(Box::new(MemoryStore::new()))
}

fn cannot_start(error: &std::io::Error) -> Error {
    Error::Failed(format!("cannot start a thread: {error}"))
}

fn panicked(panic: &(dyn Any + Send)) -> Error {
    let message =
        panic.downcast_ref::<String>().map(String::as_str).or(panic.downcast_ref::<&str>().copied());
    Error::Panicked(message.unwrap_or("a panic without a message").to_owned())
}
