//! A node's figures as Prometheus reads them, under the names that people's boards already ask for.
//!
//! Three spellings of the same figures are in use ([`exporter`], [`strimzi`], [`cruise_control`]); all of them are served, so that a
//! cluster needs no exporter beside it. The node is read in slices ([`collect`]); the text is made on a thread of its own.

pub(crate) mod burrow;
mod collect;
mod cruise_control;
mod exporter;
pub(crate) mod meters;
mod own;
mod process;
mod recent;
mod services;
mod strimzi;
mod text;
mod watched;

use std::mem;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;

use crate::platform::Platform;
use crate::web::Window;
use burrow::Commits;
use collect::Reading;
pub(crate) use meters::Meters;
use process::Process;
use recent::Memory;
use text::{Labels, Text};
use watched::Watched;

/// Answers scrapes, one after another.
#[derive(Clone)]
pub(crate) struct Metrics<P: Platform> {
    window: Window<P>,
    meters: Arc<Meters>,
    memory: Arc<Mutex<Memory>>,
    commits: Arc<Mutex<Commits>>,
    /// The text of the last answer that has been sent. Fresh memory for 30 MB costs as much as writing them.
    spare: Arc<Mutex<String>>,
    /// The groups that Burrow's API was asked about.
    watched: Arc<Mutex<Watched>>,
    /// `klamm.metrics.groups.max`.
    groups_max: usize,
    /// Whose turn it is: figures that are read twice at once would cost twice, and tell the same.
    turn: Arc<tokio::sync::Mutex<()>>,
}

impl<P: Platform> Metrics<P> {
    pub(crate) fn new(window: Window<P>, meters: Arc<Meters>, groups_max: usize) -> Self {
        Self {
            window,
            meters,
            memory: Arc::default(),
            commits: Arc::default(),
            spare: Arc::default(),
            watched: Arc::default(),
            groups_max,
            turn: Arc::default(),
        }
    }

    /// All figures in the text format; `None` if the node does not answer.
    pub(crate) async fn text(&self) -> Option<Bytes> {
        let _turn = self.turn.lock().await;
        let reading = collect::collect(&self.window, &self.meters, self.groups_max).await?;
        let (memory, commits, now_ms) = (self.memory.clone(), self.commits.clone(), self.wall_ms());
        let spare = mem::take(&mut *lock(&self.spare));
        let text =
            self.window.platform().compute(move || write(reading, &memory, &commits, now_ms, spare)).await;
        Some(Bytes::from_owner(Lent { text, spare: self.spare.clone() }))
    }

    /// The wall clock, in milliseconds.
    pub(crate) fn wall_ms(&self) -> i64 {
        self.window.platform().now().wall_ms
    }

    pub(crate) fn window(&self) -> &Window<P> {
        &self.window
    }
}

/// An answer whose memory serves the next one when it has been sent.
struct Lent {
    text: String,
    spare: Arc<Mutex<String>>,
}

impl AsRef<[u8]> for Lent {
    fn as_ref(&self) -> &[u8] {
        self.text.as_bytes()
    }
}

impl Drop for Lent {
    fn drop(&mut self) {
        *lock(&self.spare) = mem::take(&mut self.text);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Bytes that a partition takes in the text. Somewhat more: what is not used costs nothing.
const PARTITION_BYTES: usize = 2000;
/// Bytes that a topic takes on top once somebody has used it.
const TOPIC_BYTES: usize = 1600;
/// Bytes that a group takes for each partition that it reads.
const READ_BYTES: usize = 500;

fn write(
    mut reading: Reading,
    memory: &Mutex<Memory>,
    commits: &Mutex<Commits>,
    now_ms: i64,
    spare: String,
) -> String {
    reading.process = Process::read();
    let recent = lock(memory).compare(&reading);
    let mut commits = lock(commits);
    commits.note(&reading.groups, now_ms);
    let read = reading.groups.iter().map(|group| 1 + group.figures.offsets.len()).sum::<usize>();
    let partitions = reading.partitions.len() + 64;
    let used = recent.now.topics.len();
    let bytes = partitions * PARTITION_BYTES + used * TOPIC_BYTES + read * READ_BYTES;
    let mut text = Text::with_room(bytes, spare);
    // A dozen figures of a partition have the same ones.
    let names = reading.partitions.iter().map(|it| Labels::of_partition(&it.topic, it.id.partition));
    let names: Vec<Labels> = names.collect();
    exporter::write(&mut text, &reading, &names);
    strimzi::write(&mut text, &reading, &recent, &names);
    cruise_control::write(&mut text, &reading, &recent, &names);
    own::write(&mut text, &reading);
    own::write_throttling(&mut text, &reading);
    own::write_judgements(&mut text, &commits, now_ms);
    services::write(&mut text);
    text.into_string()
}
