//! The disk as the core sees it, on real files: operations in lanes, a few threads behind them.
//!
//! A write into the page cache on an idle lane is done at once by whoever emits it, so that an
//! acknowledgement under `written` needs no second thread. Everything that may wait for the device (reads,
//! syncs, changes of names) goes to the disk threads, as do the computations of the node. Those of compaction have a thread of
//! their own.

mod executor;
mod lanes;
mod open_files;
mod overlay;
mod ready;
mod storage;

use std::fs::File;
use std::ops::DerefMut;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use bytes::Bytes;
use klamm_core::disk::{DiskDone, DiskError, DiskOp, DiskStep, JournalOp, Lane, Owner, Path};
use klamm_core::edge::Input;
use klamm_core::job::Job;
use klamm_wire::Extent;
use tokio::sync::{Notify, mpsc};

use crate::limits::Limits;
use crate::memory::Memory;
use crate::metrics::Meters;
use crate::platform::{FileIo as _, Lock, Platform};
use crate::pump::Arrival;
use executor::{Behind, Executor, SyncTargets};
use lanes::Lanes;
pub use overlay::JournalOverlay;
use ready::Ready;
pub(crate) use storage::Storage;

/// The way to the disk. Cheap to clone; the threads end when it is closed.
pub struct Disk<P: Platform> {
    shared: Arc<Shared<P>>,
}

impl<P: Platform> Clone for Disk<P> {
    fn clone(&self) -> Self {
        Self { shared: self.shared.clone() }
    }
}

struct Shared<P: Platform> {
    executor: Executor<P>,
    queue: P::Lock<Queue<P>>,
    /// Told once per piece of work that becomes ready.
    ready: Notify,
    inline_write_bytes: usize,
    /// Told what waits here.
    memory: Arc<Memory>,
    meters: Arc<Meters>,
    /// The node wants to know how long the jobs of its clients take.
    measures: AtomicBool,
}

struct Queue<P: Platform> {
    lanes: Lanes,
    ready: Ready<Work<P>>,
    /// The way to the thread that [compacts](Disk::compact), if there is one.
    cleaner: Option<mpsc::Sender<Job>>,
    closed: bool,
}

/// What a thread can take.
enum Work<P: Platform> {
    /// Holds its lane until its answer was taken in.
    Op(DiskOp),
    /// Does not hold its lane any more.
    Sync(DiskOp, SyncTargets<P>),
    Job(Job),
    /// Nobody waits for it.
    Writeback(Behind<P>),
}

impl<P: Platform> Queue<P> {
    fn push(&mut self, work: Work<P>) {
        let is_housekeeping = work.is_housekeeping();
        self.ready.push(work, is_housekeeping);
    }
}

impl<P: Platform> Work<P> {
    /// Whether what clients wait for may overtake it.
    fn is_housekeeping(&self) -> bool {
        match self {
            Self::Op(op) | Self::Sync(op, _) => op.is_housekeeping(),
            Self::Job(job) => matches!(job, Job::Compact { .. }),
            Self::Writeback(_) => false,
        }
    }
}

/// What came of an operation at once.
pub enum Submitted {
    /// It is done, with this answer.
    Done(DiskOp, Result<DiskDone, DiskError>),
    /// The answer comes as an input.
    Later,
}

impl<P: Platform> Disk<P> {
    /// The disk with these log directories; no thread runs yet.
    pub fn new(files: P::Files, directories: Vec<PathBuf>, limits: &Limits) -> Self {
        Self::sharing(files, directories, limits, Arc::new(Memory::new(limits.request_bytes)), Arc::default())
    }

    /// The same; what it has yet to write counts there.
    pub(crate) fn sharing(
        files: P::Files,
        directories: Vec<PathBuf>,
        limits: &Limits,
        memory: Arc<Memory>,
        meters: Arc<Meters>,
    ) -> Self {
        let shared = Shared {
            executor: Executor::new(files, directories, limits.open_files),
            queue: P::Lock::new(Queue {
                lanes: Lanes::default(),
                ready: Ready::new(limits.disk_threads),
                cleaner: None,
                closed: false,
            }),
            ready: Notify::new(),
            inline_write_bytes: limits.inline_write_bytes,
            memory,
            meters,
            measures: AtomicBool::new(false),
        };
        Self { shared: Arc::new(shared) }
    }

    /// Takes an operation in. Called by one thread only, in the order of emission.
    pub fn submit(&self, op: DiskOp) -> Submitted {
        let mut queue = self.shared.lock();
        if queue.lanes.is_idle(&op.owner.lane()) {
            if self.shared.is_inline(&op) {
                // Nobody else submits, so the lane stays idle without the lock.
                drop(queue);
                let answer = self.shared.executor.perform(&op);
                self.write_back();
                return Submitted::Done(op, answer);
            }
            if op.is_sync() {
                // Nor does a sync hold its lane once it is known what it is about.
                drop(queue);
                if let Some(targets) = self.shared.executor.prepare_sync(&op) {
                    self.shared.lock().push(Work::Sync(op, targets));
                    self.shared.ready.notify_one();
                    return Submitted::Later;
                }
                queue = self.shared.lock();
            }
        }
        self.shared.memory.begin_write(written_bytes(&op));
        if let Some(op) = queue.lanes.submit(op) {
            queue.push(Work::Op(op));
            drop(queue);
            self.shared.ready.notify_one();
        }
        Submitted::Later
    }

    /// Performs a write at once; `None` if earlier operations of its lane have not completed.
    fn write_inline(&self, op: &DiskOp) -> Option<Result<DiskDone, DiskError>> {
        let is_idle = self.shared.lock().lanes.is_idle(&op.owner.lane());
        let result = is_idle.then(|| self.shared.executor.perform(op))?;
        self.write_back();
        Some(result)
    }

    /// The answer of an operation that was left for later has been taken in: the next one of its lane may start.
    ///
    /// Not sooner. Two threads would race with the answers of two operations, and one that is done at once would
    /// overtake an answer that is on its way.
    pub fn taken_in(&self, op: &DiskOp) {
        if !op.is_sync() {
            self.shared.memory.end_write(written_bytes(op));
            self.release(&op.owner.lane());
        }
    }

    fn release(&self, lane: &Lane) {
        let mut queue = self.shared.lock();
        if let Some(next) = queue.lanes.release(lane) {
            queue.push(Work::Op(next));
            drop(queue);
            self.shared.ready.notify_one();
        }
    }

    /// Has the threads begin with what was written lately.
    fn write_back(&self) {
        for behind in self.shared.executor.take_behind() {
            self.shared.lock().push(Work::Writeback(behind));
            self.shared.ready.notify_one();
        }
    }

    /// The file of an extent, if the system has it open.
    pub fn open_file(&self, extent: &Extent) -> Option<Arc<File>> {
        self.shared.executor.find(&Path::new(extent.directory, extent.file.clone()))?.system_file()
    }

    /// Takes a computation in.
    pub fn compute(&self, job: Job) {
        let mut queue = self.shared.lock();
        if matches!(job, Job::Compact { .. })
            && let Some(Ok(place)) = queue.cleaner.clone().map(mpsc::Sender::try_reserve_owned)
        {
            drop(queue);
            place.send(job);
            return;
        }
        queue.push(Work::Job(job));
        drop(queue);
        self.shared.ready.notify_one();
    }

    /// Says from now on how long the jobs of clients take, or says it no more.
    pub fn measure_jobs(&self, is_wanted: bool) {
        self.shared.measures.store(is_wanted, Relaxed);
    }

    /// Ends the threads once they have done what they are doing. What waits is dropped.
    pub fn close(&self) {
        let mut queue = self.shared.lock();
        queue.closed = true;
        queue.ready.clear();
        let cleaner = queue.cleaner.take();
        drop(queue);
        drop(cleaner);
        // Threads that are busy just now look before they wait.
        self.shared.ready.notify_waiters();
    }

    /// One thread's work: takes what is ready until the disk is closed, and sends the answers.
    pub async fn work(self, inputs: mpsc::Sender<Arrival>) {
        while let Some((work, is_housekeeping)) = self.next().await {
            let input = match work {
                Work::Job(job) => {
                    let connection = job.connection().filter(|_| self.shared.measures.load(Relaxed));
                    let begun = connection.map(|connection| (connection, Instant::now()));
                    let done = job.run();
                    if let Some((connection, begun)) = begun {
                        let worked = Input::Worked(connection, begun.elapsed());
                        if inputs.send(Arrival::Input(worked)).await.is_err() {
                            return;
                        }
                    }
                    Input::Job(job, done)
                }
                Work::Sync(op, targets) => {
                    let since = Instant::now();
                    let answer = self.shared.executor.perform_sync(&op, targets);
                    self.shared.meters.synced(since.elapsed());
                    Input::Disk(op, answer)
                }
                Work::Op(op) => self.perform(op),
                Work::Writeback((file, part)) => {
                    file.begin_writeback(part);
                    continue;
                }
            };
            if is_housekeeping {
                self.shared.lock().ready.end_housekeeping();
            }
            if inputs.send(Arrival::Input(input)).await.is_err() {
                return;
            }
        }
    }

    /// The work of one more thread: does the jobs of compaction from now on, until the disk is closed.
    ///
    /// They replace the tables of keys again and again, and allocators keep what is freed for the thread that allocated it. Spread over
    /// all threads, they would take `log.cleaner.dedupe.buffer.size` several times.
    pub(crate) fn compact(&self, inputs: mpsc::Sender<Arrival>) -> impl Future<Output = ()> + use<P> {
        // One log is compacted at a time, by one job after the other.
        let (cleaner, mut jobs) = mpsc::channel::<Job>(1);
        self.shared.lock().cleaner = Some(cleaner);
        async move {
            while let Some(job) = jobs.recv().await {
                let done = job.run();
                if inputs.send(Arrival::Input(Input::Job(job, done))).await.is_err() {
                    return;
                }
            }
        }
    }

    fn perform(&self, op: DiskOp) -> Input {
        let answer = if op.is_sync() {
            let (since, lane) = (Instant::now(), op.owner.lane());
            let answer = if let Some(targets) = self.shared.executor.prepare_sync(&op) {
                self.release(&lane);
                self.shared.executor.perform_sync(&op, targets)
            } else {
                // Its files are opened one at a time, by name, so nothing may rename them meanwhile.
                let answer = self.shared.executor.perform(&op);
                self.release(&lane);
                answer
            };
            self.shared.meters.synced(since.elapsed());
            answer
        } else {
            let since = Instant::now();
            let answer = self.shared.executor.perform(&op);
            if matches!(op.owner, Owner::Journal(_, JournalOp::Commit)) {
                self.shared.meters.synced(since.elapsed());
            }
            self.write_back();
            answer
        };
        Input::Disk(op, answer)
    }

    /// The next piece of work, and whether it is housekeeping.
    async fn next(&self) -> Option<(Work<P>, bool)> {
        loop {
            // Begun before the look, so that nothing is missed that comes after it.
            let ready = self.shared.ready.notified();
            {
                let mut queue = self.shared.lock();
                if queue.closed {
                    return None;
                }
                if let Some(next) = queue.ready.take() {
                    if queue.ready.has_more() {
                        // Somebody may have looked while nothing more could be begun.
                        self.shared.ready.notify_one();
                    }
                    return Some(next);
                }
            }
            ready.await;
        }
    }
}

impl<P: Platform> Shared<P> {
    fn lock(&self) -> impl DerefMut<Target = Queue<P>> {
        self.queue.lock()
    }

    /// Whether doing it costs less than handing it over: only writes, and few bytes.
    fn is_inline(&self, op: &DiskOp) -> bool {
        op.steps.iter().all(|step| matches!(step, DiskStep::Write { .. }))
            && written_bytes(op) <= self.inline_write_bytes as u64
    }
}

/// Bytes that an operation writes.
fn written_bytes(op: &DiskOp) -> u64 {
    let bytes = |step: &DiskStep| match step {
        DiskStep::Write { data, .. } => data.iter().map(Bytes::len).sum(),
        _ => 0,
    };
    op.steps.iter().map(bytes).sum::<usize>() as u64
}

#[cfg(test)]
mod tests;
