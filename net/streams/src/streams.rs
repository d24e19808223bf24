//! A running instance of an application.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, mpsc};

use klamm_host::{Host, Tasks};
use klamm_service::{Cx, MemoryStore, Metrics, Service as _, Store};
use klamm_store::DiskStore;
use klamm_streams_core::{Data, Plan, Topology};
use klamm_streams_runtime::{
    Answer, Query, QueryError, Role, SharedStore, State, StreamService, StreamThread, TaskId,
};
use tokio::runtime::Handle;
use tokio::sync::Notify;

use crate::config::StreamsConfig;
use crate::directory::Identity;
use crate::error::StreamsError;
use crate::queries::StoreReader;
use crate::settings::Settings;

type Result<T = ()> = std::result::Result<T, StreamsError>;

/// One instance of an application: its stream threads, their connections, and their store.
///
/// Its methods block the calling thread, so call them with `spawn_blocking` in async code, and never from a processor.
/// Dropping it closes it.
#[derive(Debug)]
pub struct KafkaStreams {
    plan: Plan,
    hosted: Hosted,
    ending: Arc<Ending>,
}

#[derive(Debug)]
struct Hosted {
    tasks: Tasks,
    runtime: Handle,
    url: Option<String>,
}

#[derive(Debug, Default)]
struct Ending {
    stop: Notify,
    result: Mutex<Option<Result>>,
    ended: Condvar,
}

impl Ending {
    fn result(&self) -> MutexGuard<'_, Option<Result>> {
        self.result.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn finish(&self, result: Result) {
        self.result().get_or_insert(result);
        self.ended.notify_all();
    }
}

impl KafkaStreams {
    /// Opens the local store and starts the threads. They check the topics and join the group in the background, and
    /// [`KafkaStreams::run`] or [`KafkaStreams::wait`] reports if that fails.
    ///
    /// # Errors
    /// The configuration is invalid, or the state directory or a listener cannot be used.
    pub fn start(topology: &Topology, config: StreamsConfig) -> Result<Self> {
        let settings = Settings::new(config, &mut |warning| tracing::warn!("{warning}"))?;
        let plan = topology.plan(&settings.thread.application_id);
        let has_state = plan.subtopologies.iter().chain(&plan.global).any(|it| !it.stores.is_empty());
        let (ending, (started, hosted)) = (Arc::<Ending>::default(), mpsc::channel());
        let (topology, own) = (topology.clone(), ending.clone());
        std::thread::Builder::new()
            .name("streams-main".into())
            .spawn(move || own.finish(supervise(topology, settings, has_state, &started, &own.stop)))
            .map_err(cannot_start)?;
        match hosted.recv() {
            Ok(hosted) => Ok(Self { plan, hosted, ending }),
            Err(_) => Err(wait(&ending).expect_err("a host that has not started has failed")),
        }
    }

    /// Runs until Ctrl-C or SIGTERM, and then closes. A second signal returns at once.
    ///
    /// # Errors
    /// As for [`KafkaStreams::wait`].
    pub fn run(&self) -> Result {
        let ending = self.ending.clone();
        self.hosted.runtime.spawn(async move {
            let result = async {
                signal().await?;
                tracing::info!("committing and leaving the group");
                ending.stop.notify_one();
                signal().await
            };
            match result.await {
                Ok(()) => {
                    ending.finish(Err(StreamsError::Failed("interrupted before the last commit".into())))
                }
                Err(error) => tracing::warn!(%error, "cannot wait for signals"),
            }
        });
        self.wait()
    }

    /// Commits, saves the state, leaves the group, and waits for that.
    ///
    /// # Errors
    /// As for [`KafkaStreams::wait`].
    pub fn close(&self) -> Result {
        self.ending.stop.notify_one();
        self.wait()
    }

    /// Waits until the instance has been closed or has failed.
    ///
    /// # Errors
    /// The first failure of a thread, which stops all of them.
    pub fn wait(&self) -> Result {
        wait(&self.ending)
    }

    /// The state of the thread that has made the least progress.
    pub fn state(&self) -> State {
        let result = self.ending.result().clone();
        match result {
            Some(Ok(())) => State::Stopped,
            Some(Err(_)) => State::Failed,
            None => {
                let threads = 0..self.hosted.tasks.count();
                let states =
                    threads.map(|index| self.inspect(index, StreamThread::state).unwrap_or(State::Stopping));
                states.min().unwrap_or(State::Stopping)
            }
        }
    }

    /// The open tasks of all threads.
    pub fn tasks(&self) -> Vec<(TaskId, Role)> {
        let list = |thread: &StreamThread| thread.tasks().map(|(id, role, _)| (id, role)).collect::<Vec<_>>();
        (0..self.hosted.tasks.count()).filter_map(|index| self.inspect(index, list)).flatten().collect()
    }

    /// The metrics, with the label `thread`. `Display` gives Prometheus's text format.
    pub fn metrics(&self) -> Metrics {
        let mut all = Metrics::default();
        for index in 0..self.hosted.tasks.count() {
            let own = self.visit(index, |service, _| {
                let mut metrics = Metrics::default();
                service.metrics(&mut metrics);
                metrics
            });
            all.merge(own.unwrap_or_default(), &[("thread", &(index + 1).to_string())]);
        }
        all
    }

    /// The URL of the HTTP listener, if `klamm.http.listeners` is set.
    pub fn url(&self) -> Option<&str> {
        self.hosted.url.as_deref()
    }

    /// Reads a store whose keys and values have these types. The keys of a windowed store are without their windows.
    ///
    /// # Errors
    /// The topology has no such store, or it has other types.
    pub fn store<K: Data, V: Data>(
        &self,
        name: &str,
    ) -> std::result::Result<StoreReader<'_, K, V>, QueryError> {
        StoreReader::new(self, &self.plan, name)
    }

    /// Reads one partition of a store as bytes, from whichever thread or instance has it.
    ///
    /// # Errors
    /// See [`QueryError`].
    pub fn query(&self, query: Query) -> Answer {
        let (reply, answer) = mpsc::channel();
        self.hosted.tasks.visit(0, move |service: &mut StreamService, cx| {
            service.query(cx, query, move |answer| drop(reply.send(answer)));
        });
        answer.recv().unwrap_or_else(|_| Err(stopped()))
    }

    /// `None` if the thread has stopped.
    pub(crate) fn inspect<T: Send + 'static>(
        &self,
        index: usize,
        read: impl FnOnce(&StreamThread) -> T + Send + 'static,
    ) -> Option<T> {
        self.visit(index, |service, _| service.thread().map(read)).flatten()
    }

    fn visit<T: Send + 'static>(
        &self,
        index: usize,
        visit: impl FnOnce(&mut StreamService, &mut Cx<'_, ()>) -> T + Send + 'static,
    ) -> Option<T> {
        let (reply, result) = mpsc::channel();
        self.hosted.tasks.visit(index, move |service, cx| drop(reply.send(visit(service, cx))));
        result.recv().ok()
    }
}

impl Drop for KafkaStreams {
    fn drop(&mut self) {
        // The host has logged an error.
        let _ = self.close();
    }
}

pub(crate) fn stopped() -> QueryError {
    QueryError::Unavailable("the application has stopped".into())
}

/// Hosts the threads until they have stopped. It has a thread of its own, so that the caller may be in any tokio runtime.
fn supervise(
    topology: Topology,
    settings: Settings,
    has_state: bool,
    started: &mpsc::Sender<Hosted>,
    stop: &Notify,
) -> Result {
    let Settings { mut thread, host, cluster, directory, block_cache_bytes } = settings;
    let identity = Identity::claim(&directory, has_state)?;
    thread.shared_store = Some(SharedStore::new(&*identity.process_id));
    let disk = has_state.then(|| DiskStore::open(&directory.join("store"), block_cache_bytes)).transpose();
    let disk = disk.map_err(|error| StreamsError::Config(format!("{}: {error}", directory.display())))?;
    let open_store = move |_| -> std::result::Result<Box<dyn Store>, _> {
        Ok(match &disk {
            Some(disk) => Box::new(disk.share()),
            None => Box::new(MemoryStore::new()),
        })
    };
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime =
        runtime.worker_threads(host.tasks.div_ceil(2)).thread_name("streams-network").enable_all().build();
    let builder = Host::builder("streams", host, move |cx| StreamService::new(cx, &topology, thread.clone()));
    runtime.map_err(cannot_start)?.block_on(async {
        let mut host = builder.cluster(cluster).stores(open_store).start().await?;
        let url = host.url().map(str::to_owned);
        let _ = started.send(Hosted { tasks: host.tasks(), runtime: Handle::current(), url });
        tokio::select! {
            result = host.ended() => return Ok(result?),
            () = stop.notified() => {}
        }
        Ok(host.shutdown().await?)
    })
}

fn wait(ending: &Ending) -> Result {
    let result = ending.ended.wait_while(ending.result(), |result| result.is_none());
    result.unwrap_or_else(PoisonError::into_inner).clone().expect("it has ended")
}

async fn signal() -> std::io::Result<()> {
    #[cfg(unix)]
    {
        let mut terminate = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate())?;
        tokio::select! {
            result = tokio::signal::ctrl_c() => result,
            _ = terminate.recv() => Ok(()),
        }
    }
    #[cfg(not(unix))]
    tokio::signal::ctrl_c().await
}

fn cannot_start(error: std::io::Error) -> StreamsError {
    StreamsError::Failed(format!("cannot start a thread: {error}"))
}
