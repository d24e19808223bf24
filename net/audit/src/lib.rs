//! Writes the audit log to a topic and a file. Recording an entry never waits, and every lost entry is counted in the log.
//!
//! This crate is internal to Klamm: its names may change in any release.

#![forbid(unsafe_code)]
#![doc(hidden)]

mod file;
mod line;
mod queue;
mod topic;

use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use klamm_access::FloodLimit;
use klamm_net_client::Connector;
use klamm_net_client::klamm_client::ClusterConfig;

pub use file::RotatingFile;
pub use klamm_access::audit::{Entry, FILE_KEY, Outcome, TOPIC_KEY};
pub use line::Line;
use queue::Queue;

/// The size at which the file is rotated, and the number of files.
const FILE_BYTES_MAX: u64 = 100 << 20;
const FILES_MAX: u16 = 10;
/// The time that a shutdown gives the last entries.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
/// The wait after a failed write.
const RETRY: Duration = Duration::from_secs(1);

static INSTALLED: OnceLock<AuditLog> = OnceLock::new();

/// The log that a broker shares with its console and its services.
pub fn installed() -> Option<&'static AuditLog> {
    INSTALLED.get()
}

/// Where the log goes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    /// `klamm.audit.topic`.
    pub topic: Option<String>,
    /// `klamm.audit.file`.
    pub file: Option<PathBuf>,
}

/// A handle to the log.
#[derive(Clone, Debug)]
pub struct AuditLog(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    limit: Mutex<FloodLimit>,
    file: Option<Arc<Queue>>,
    topic: Option<(String, Arc<Queue>)>,
    tasks: Mutex<tokio::task::JoinSet<()>>,
}

impl AuditLog {
    /// Opens the file, on a tokio runtime. Entries for the topic wait for [`AuditLog::connect`]. `None` if neither is set.
    ///
    /// # Errors
    /// The file cannot be opened, or the topic's name is invalid.
    pub fn open(settings: &Settings) -> io::Result<Option<Self>> {
        if *settings == Settings::default() {
            return Ok(None);
        }
        settings.topic.as_deref().map(topic::check_name).transpose()?;
        let file = settings.file.as_deref().map(|path| {
            RotatingFile::open(path, FILE_BYTES_MAX, FILES_MAX)
                .map_err(|error| io::Error::other(format!("{}: {error}", path.display())))
        });
        let file = file.transpose()?;

        let shared = Arc::new(Shared {
            limit: Mutex::default(),
            file: file.as_ref().map(|_| Arc::default()),
            topic: settings.topic.clone().map(|name| (name, Arc::default())),
            tasks: Mutex::default(),
        });
        if let Some((file, queue)) = file.zip(shared.file.clone()) {
            lock(&shared.tasks).spawn(write_file(file, queue));
        }
        let weak = Arc::downgrade(&shared);
        lock(&shared.tasks).spawn(async move {
            loop {
                tokio::time::sleep(Duration::from_millis(FloodLimit::WINDOW_MS)).await;
                weak.upgrade().into_iter().for_each(|shared| Self(shared).summarize());
            }
        });
        Ok(Some(Self(shared)))
    }

    /// Makes it the [`installed`] log.
    pub fn install(self) {
        INSTALLED.get_or_init(|| self);
    }

    /// The name of its topic.
    pub fn topic(&self) -> Option<&str> {
        self.0.topic.as_ref().map(|(name, _)| &**name)
    }

    /// Starts to write to the topic. Call it once.
    pub fn connect(&self, connector: Connector, cluster: ClusterConfig) {
        if let Some((name, queue)) = self.0.topic.clone() {
            lock(&self.0.tasks).spawn(topic::write(connector, cluster, name, queue));
        }
    }

    /// Adds an entry.
    pub fn record(&self, entry: Entry) {
        let admitted = lock(&self.0.limit).admit(entry);
        admitted.iter().for_each(|entry| self.push(entry, 1));
    }

    /// Counts entries that were lost before they reached the log.
    pub fn count_dropped(&self, count: u64) {
        self.queues().filter(|_| count > 0).for_each(|queue| queue.count_dropped(count));
    }

    /// Writes the summaries, and waits a short time for all entries to be stored.
    pub async fn flush(&self) {
        self.summarize();
        for queue in self.queues() {
            if tokio::time::timeout(FLUSH_TIMEOUT, queue.drained()).await.is_err() {
                tracing::warn!(
                    count = queue.unwritten(),
                    "entries of the audit log were not written before the shutdown"
                );
            }
        }
    }

    fn summarize(&self) {
        let summaries = lock(&self.0.limit).summarize();
        summaries.iter().for_each(|(entry, count)| self.push(entry, *count));
    }

    fn push(&self, entry: &Entry, count: u64) {
        let line = Line::encode(entry, count);
        self.queues().for_each(|queue| queue.push(line.clone(), count));
    }

    fn queues(&self) -> impl Iterator<Item = &Arc<Queue>> {
        self.0.file.iter().chain(self.0.topic.iter().map(|(_, queue)| queue))
    }
}

async fn write_file(file: RotatingFile, queue: Arc<Queue>) {
    let (file, mut has_failed) = (Arc::new(Mutex::new(file)), false);
    loop {
        let (file, lines) = (file.clone(), queue.front().await);
        let text: String = lines.iter().flat_map(|line| [&**line, "\n"]).collect();
        let written = tokio::task::spawn_blocking(move || lock(&file).write(text.as_bytes())).await;

        let error = written.unwrap_or_else(|error| Err(error.into())).err();
        if let (false, Some(error)) = (std::mem::replace(&mut has_failed, error.is_some()), error) {
            tracing::error!(%error, "cannot write the audit file; retrying");
        }
        match has_failed {
            true => tokio::time::sleep(RETRY).await,
            false => queue.remove(lines.len()),
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
