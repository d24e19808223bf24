//! The journal keeps the guarantees of a disk. Logs append, sync, truncate and roll through it while the process is killed, the
//! power fails and the disk returns errors; after each start, every segment is compared with a model.

use klamm_core::disk::{BootOp, Checkpoint, JournalOp, LogOp, Owner, Path};
use klamm_core::journal::{FILES, JournalBug, JournalConfig};
use klamm_core::types::TopicIdPartition;
use klamm_wire::Uuid;

use super::*;

const LOGS: usize = 5;

/// What a log has asked of the disk, and what the disk has promised.
#[derive(Clone, Debug, Default)]
struct Log {
    segment: u32,
    content: Vec<u8>,
    /// So many bytes were reported as synced.
    synced: usize,
    /// The content that a pending truncation cuts off; `None` once it has completed.
    before_cut: Option<Vec<u8>>,
    /// The numbers of operations that must complete in order.
    in_order: VecDeque<i64>,
    /// The number of the sync in flight, and the length that it covers.
    syncing: Option<(i64, usize)>,
}

struct Run {
    disk: Disk,
    random: Stream,
    now: Time,
    due: Due,
    logs: Vec<Log>,
    operations: i64,
    broker_epoch: i64,
    has_failed: bool,
    /// Syncs that reached the device: of segments for logs, and of the journal for commits.
    device_syncs: (u32, u32),
}

type Checked = Result<(), String>;

fn ensure(holds: bool, otherwise: impl FnOnce() -> String) -> Checked {
    if holds { Ok(()) } else { Err(otherwise()) }
}

fn id(log: usize) -> TopicIdPartition {
    TopicIdPartition { topic_id: Uuid([7; 16]), partition: log as i32 }
}

impl Run {
    fn new(seed: u64, config: impl FnOnce(&mut Stream) -> JournalConfig) -> Self {
        let (mut disk, mut random) = (Disk::new(seed, 0, 1, Latency::default()), Stream::new(seed, "logs"));
        disk.provide((0..LOGS).map(|log| (format!("t-{log}/0.log"), Vec::new())).collect());
        disk.use_journal(config(&mut random), Stream::new(seed, "journal"));
        let (now, due, logs) = (Time::default(), Vec::new(), vec![Log::default(); LOGS]);
        let mut run = Self {
            disk,
            random,
            now,
            due,
            logs,
            operations: 0,
            broker_epoch: 0,
            has_failed: false,
            device_syncs: (0, 0),
        };
        run.record_epoch();
        run.settle().unwrap();
        run
    }

    fn path(&self, log: usize) -> Path {
        Path::new(0, format!("t-{log}/{}.log", self.logs[log].segment))
    }

    fn submit(&mut self, owner: Owner, steps: Vec<DiskStep>) {
        self.disk.submit(self.now, DiskOp { owner, steps }, &mut self.due);
    }

    fn submit_in_order(&mut self, log: usize, op: fn(i64) -> LogOp, steps: Vec<DiskStep>) {
        self.operations += 1;
        self.logs[log].in_order.push_back(self.operations);
        self.submit(Owner::Log(id(log), op(self.operations)), steps);
    }

    fn record_epoch(&mut self) {
        self.broker_epoch += 1;
        let content = vec![format!("0\n{}\n", self.broker_epoch).into()];
        self.submit(
            Owner::Boot(BootOp::WriteEpoch(0)),
            DiskStep::replace(&Path::new(0, "klamm.broker.epoch"), content),
        );
    }

    fn append(&mut self, log: usize, length: u64) {
        let data: Bytes = (0..length).map(|_| self.random.bits() as u8).collect();
        let (path, position) = (self.path(log), self.logs[log].content.len() as u64);
        self.logs[log].content.extend_from_slice(&data);
        let write = DiskStep::Write { path, position, data: vec![data.slice(..1), data.slice(1..)] };
        self.submit_in_order(log, |end| LogOp::Append { end }, vec![write]);
    }

    fn sync(&mut self, log: usize) {
        if self.logs[log].syncing.is_none() {
            self.operations += 1;
            self.logs[log].syncing = Some((self.operations, self.logs[log].content.len()));
            self.submit(
                Owner::Log(id(log), LogOp::Sync { end: self.operations }),
                vec![DiskStep::Sync { path: self.path(log) }],
            );
        }
    }

    fn truncate(&mut self, log: usize) {
        let (path, length) = (self.path(log), self.random.index(self.logs[log].content.len() + 1));
        let model = &mut self.logs[log];
        model.before_cut = Some(model.content.split_off(length));
        model.synced = model.synced.min(length);
        model.syncing = model.syncing.map(|(number, covered)| (number, covered.min(length)));
        let steps =
            vec![DiskStep::Truncate { path: path.clone(), length: length as u64 }, DiskStep::Sync { path }];
        self.submit_in_order(log, |end| LogOp::Truncate { end }, steps);
    }

    /// Starts a new segment and deletes the old one, as retention does.
    fn roll(&mut self, log: usize) -> Checked {
        self.settle()?;
        let old = self.path(log);
        self.logs[log] = Log { segment: self.logs[log].segment + 1, ..Log::default() };
        let (path, directory) = (self.path(log), old.parent());
        let create = DiskStep::Write { path: path.clone(), position: 0, data: Vec::new() };
        let steps = vec![
            create,
            DiskStep::Sync { path },
            DiskStep::Remove { path: old },
            DiskStep::SyncDir { path: directory },
        ];
        self.submit_in_order(log, |end| LogOp::Roll { end }, steps);
        self.settle()
    }

    /// Lets one step of the disk end. Returns whether there was one.
    fn step(&mut self) -> Result<bool, String> {
        let Some(next) = (0..self.due.len()).min_by_key(|index| self.due[*index].0) else { return Ok(false) };
        let (time, token) = self.due.remove(next);
        self.now = self.now.max(time);
        if let Some(Some(Running { op, done, .. })) = self.disk.running.get(token.slot as usize)
            && matches!(op.steps[done.len()], DiskStep::Sync { .. })
        {
            self.device_syncs.0 += u32::from(matches!(op.owner, Owner::Log(..)));
            self.device_syncs.1 += u32::from(op.owner == Owner::Journal(0, JournalOp::Commit));
        }
        let Some((op, result)) = self.disk.finish_step(self.now, token, &mut self.due) else {
            return Ok(true);
        };
        // A node takes the directory offline, and ignores what follows.
        self.has_failed |= result.is_err();
        let (Owner::Log(id, op), false) = (op.owner, self.has_failed) else { return Ok(true) };
        let log = &mut self.logs[id.partition as usize];
        match op {
            LogOp::Sync { end } => {
                ensure(log.in_order.front().is_none_or(|open| *open > end), || {
                    "a sync has overtaken a write".into()
                })?;
                log.synced = log.syncing.take().ok_or("a sync has completed twice")?.1;
            }
            LogOp::Append { end } | LogOp::Truncate { end } | LogOp::Roll { end } => {
                ensure(log.in_order.pop_front() == Some(end), || "completions are out of order".into())?;
                log.before_cut.take_if(|_| matches!(op, LogOp::Truncate { .. }));
            }
            other => assert_eq!(other, LogOp::Load),
        }
        Ok(true)
    }

    fn settle(&mut self) -> Checked {
        while self.step()? {}
        ensure(self.disk.backlog() == 0, || "an operation never completes".into())
    }

    fn work(&mut self) -> Checked {
        let log = self.random.index(LOGS);
        let is_cut = self.logs[log].before_cut.is_some();
        match self.random.weighted(&[300, 300, 1500, 8, 3, 3, 2, 20]) {
            0 if !is_cut => {
                let length = self.random.scaled(1, 3_000);
                self.append(log, length);
            }
            1 => self.sync(log),
            3 if !is_cut => self.truncate(log),
            4 if self.disk.faults.sync_error + self.disk.faults.write_error == 0 => self.roll(log)?,
            5 => self.submit(
                Owner::Checkpoint(Checkpoint::HighWatermark, 0),
                vec![DiskStep::List { path: Path::new(0, "") }],
            ),
            6 => self.record_epoch(),
            7 => self.submit(
                Owner::Log(id(log), LogOp::Load),
                vec![DiskStep::SyncDir { path: self.path(log).parent() }],
            ),
            _ => _ = self.step()?,
        }
        Ok(())
    }

    fn kill(&mut self) {
        if self.random.chance(700_000) {
            self.disk.lose_power()
        } else {
            self.disk.crash()
        }
        (self.due, self.has_failed, self.disk.faults) = (Vec::new(), false, DiskFaults::default());
    }

    /// Starts a process, which may be killed during its replay, and checks the segments.
    fn restart(&mut self) -> Checked {
        loop {
            self.submit(Owner::Boot(BootOp::List(0)), vec![DiskStep::List { path: Path::new(0, "") }]);
            if self.random.chance(500_000) {
                break;
            }
            for _ in 0..self.random.scaled(1, 60) {
                self.step()?;
            }
            self.kill();
        }
        self.settle()?;
        for log in 0..LOGS {
            let found = self.disk.tree.content(&self.path(log)).ok_or("a segment is gone")?;
            let Log { content, synced, before_cut, .. } = &self.logs[log];
            ensure(found.starts_with(&content[..*synced]), || format!("log {log} has lost synced bytes"))?;
            let longest = content.len() + before_cut.as_ref().map_or(0, Vec::len);
            ensure(found.len() <= longest, || format!("log {log} has bytes that were truncated"))?;
        }
        self.record_epoch();
        self.recover()
    }

    /// Cuts every log back to what is known to be synced.
    fn recover(&mut self) -> Checked {
        self.settle()?;
        for log in 0..LOGS {
            let (path, Log { segment, mut content, synced, .. }) = (self.path(log), self.logs[log].clone());
            content.truncate(synced);
            self.logs[log] = Log { segment, content, synced, ..Log::default() };
            let steps = vec![
                DiskStep::Truncate { path: path.clone(), length: synced as u64 },
                DiskStep::Sync { path },
            ];
            self.submit_in_order(log, |end| LogOp::Truncate { end }, steps);
        }
        self.settle()
    }

    /// A version without a journal uses the directory, and replaces all records.
    fn downgrade(&mut self) -> Checked {
        let journaled = self.disk.journaled.take();
        self.logs.iter_mut().for_each(|log| log.synced = 0);
        self.record_epoch();
        self.recover()?;
        for log in 0..LOGS {
            self.append(log, 2_000);
            self.sync(log);
        }
        self.settle()?;
        self.disk.journaled = journaled;
        Ok(())
    }

    /// After a clean shutdown the segments have everything, and no journal is left.
    fn shut_down(&mut self) -> Checked {
        self.submit(Owner::Boot(BootOp::WriteMarker(0)), vec![DiskStep::List { path: Path::new(0, "") }]);
        self.settle()?;
        let durable = self.disk.tree.durable_copy();
        ensure(FILES.iter().all(|name| durable.find(&Path::new(0, *name)).is_none()), || {
            "the journal is left".into()
        })?;
        let is_whole = |(index, log): (usize, &Log)| {
            durable
                .content(&self.path(index))
                .is_some_and(|found| found.starts_with(&log.content[..log.synced]))
        };
        ensure(self.logs.iter().enumerate().all(is_whole), || "a segment lacks synced bytes".into())
    }
}

/// Four processes, one after the other. Returns the bytes that were replayed.
fn simulate(seed: u64, bug: Option<JournalBug>) -> Result<u64, String> {
    let mut run = Run::new(seed, |random| {
        let config = JournalConfig::with_blocks(random.scaled(8 << 10, 512 << 10), SECTOR as u32);
        bug.map_or(config, |bug| config.with_bug(bug))
    });
    for _ in 0..4 {
        let has_errors = run.random.chance(300_000);
        for turn in 0..run.random.scaled(50, 1_200) {
            if has_errors && turn == 40 {
                (run.disk.faults.sync_error, run.disk.faults.write_error) = (30_000, 2_000);
            }
            // A node stops submitting, but the journal may go on.
            if run.has_failed { _ = run.step()? } else { run.work()? }
        }
        if !has_errors && run.random.chance(200_000) {
            run.shut_down()?;
        }
        run.kill();
        if run.random.chance(100_000) {
            run.downgrade()?;
        }
        run.restart()?;
    }
    Ok(run.disk.take_replayed_bytes())
}

/// `KLAMM_JOURNAL_SEEDS` runs more seeds.
#[test]
fn synced_bytes_survive_crashes_power_loss_and_disk_errors() {
    let seeds = std::env::var("KLAMM_JOURNAL_SEEDS").map_or(150, |text| text.parse().unwrap());
    let replayed =
        (0..seeds).map(|seed| simulate(seed, None).unwrap_or_else(|error| panic!("seed {seed}: {error}")));
    assert!(replayed.filter(|bytes| *bytes > 0).count() as u64 > seeds / 2);
}

#[test]
fn every_injected_bug_is_found() {
    for (bug, symptom) in [
        (JournalBug::CommitWithoutSync, "has lost synced bytes"),
        (JournalBug::NameNotSynced, "has lost synced bytes"),
        (JournalBug::ReuseWithoutCheckpoint, "has lost synced bytes"),
        (JournalBug::ChangesBeforeCheckpoint, "has bytes that were truncated"),
        (JournalBug::ReplayWithoutSync, "has lost synced bytes"),
        (JournalBug::ReplayIgnoresEpoch, "has lost synced bytes"),
    ] {
        assert!(
            (0..150).any(|seed| simulate(seed, Some(bug)).is_err_and(|error| error.ends_with(symptom))),
            "{bug:?}"
        );
    }
}

#[test]
fn logs_share_syncs_unless_they_have_appended_much() {
    let mut run = Run::new(1, |_| JournalConfig::with_blocks(1 << 20, 512));
    let mut round = |length| {
        run.device_syncs = (0, 0);
        for log in 0..LOGS {
            run.append(log, length);
            run.sync(log);
        }
        run.settle().unwrap();
        run.device_syncs
    };
    assert_eq!(round(100), (5, 0), "a segment is synced itself at first");
    let (segments, commits) = round(100);
    assert!(
        segments == 0 && commits <= 2,
        "{segments} and {commits}: the first log may have a commit for itself"
    );
    assert_eq!(round(200_000), (5, 0));
}
