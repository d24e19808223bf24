//! What the journal knows about one log: its operations in flight, and the appended bytes that are not durable yet.

use alloc::collections::VecDeque;

use bytes::Bytes;

use crate::disk::{DirIndex, DiskOp, DiskStep, LogOp, Owner, Path};

/// The state of one log's lane.
#[derive(Clone, Debug, Default)]
pub(super) struct LogLane {
    /// Operations at the disk that complete in order: all except pure syncs.
    in_order: usize,
    /// Operations at the disk for which [`has_sync`] holds.
    syncs: usize,
    segment: Option<Segment>,
    pub(super) waiting: Option<WaitingSync>,
    pub(super) checkpoint: Option<CheckpointSync>,
}

/// The file that the log appends to. Positions are exclusive ends.
#[derive(Clone, Debug)]
struct Segment {
    path: Path,
    /// Of the appends that were submitted.
    end: u64,
    /// Of what survives a power loss; `None` until the segment itself has been synced once.
    durable: Option<u64>,
    /// Of what the commit or sync in flight makes durable.
    syncing: Option<u64>,
    /// The appended bytes from a position to `end`; `None` if they are too many, or the log does not sync.
    copy: Option<(u64, VecDeque<Bytes>)>,
}

/// A sync of the active segment that the journal has not passed on.
#[derive(Clone, Debug)]
pub(super) struct WaitingSync {
    op: DiskOp,
    /// The end of the appends before it; `None` if one of them has failed.
    end: Option<u64>,
    /// Earlier operations of the lane that have not completed.
    ahead: usize,
    /// It must sync the segment itself, which a checkpoint is doing now.
    pub(super) is_behind_checkpoint: bool,
}

/// A checkpoint's sync of one of the log's segments.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum CheckpointSync {
    /// It starts when the log's own syncs have completed.
    Wanted(Path),
    Running(DirIndex),
}

/// How a waiting sync is served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Route<'a> {
    /// An earlier sync has covered its bytes.
    Durable,
    /// So many bytes of this segment are copied to the journal.
    Journal(&'a Path, u64),
    /// The segment is synced.
    Direct,
}

impl LogLane {
    /// Whether an operation other than an append may start.
    pub(super) fn admits(&self, op: &DiskOp) -> bool {
        if op.steps.iter().all(|step| matches!(step, DiskStep::Read { .. } | DiskStep::List { .. })) {
            true
        } else if self.waiting.is_some() {
            false
        } else if synced_segment(op).is_some() {
            self.syncs == 0
        } else {
            self.checkpoint.is_none() || !has_sync(op)
        }
    }

    /// Takes an operation. Returns it for the disk, unless it is a sync that now waits here.
    pub(super) fn start(&mut self, op: DiskOp, copy_bytes_max: u64) -> Option<DiskOp> {
        let path = self.segment.as_ref().map(|segment| &segment.path);
        match (&op.owner, &op.steps[..]) {
            (Owner::Log(_, LogOp::Append { .. }), [DiskStep::Write { path, position, data }]) => {
                self.append(path, *position, data, copy_bytes_max);
            }
            _ if synced_segment(&op).is_some() => {
                let is_known = synced_segment(&op) == path;
                let end = self.segment.as_ref().filter(|_| is_known).map(|segment| segment.end);
                self.waiting =
                    Some(WaitingSync { op, end, ahead: self.in_order, is_behind_checkpoint: false });
                return None;
            }
            (Owner::Log(_, LogOp::Close), _) => self.forget_segment(),
            (_, steps) => {
                if path.is_some_and(|path| {
                    steps.iter().flat_map(changed_paths).any(|changed| contains(changed, path))
                }) {
                    self.forget_segment();
                }
            }
        }
        self.in_order += usize::from(!op.is_sync());
        self.syncs += usize::from(has_sync(&op));
        Some(op)
    }

    fn append(&mut self, path: &Path, position: u64, data: &[Bytes], copy_bytes_max: u64) {
        if !self.segment.as_ref().is_some_and(|segment| segment.end == position && segment.path == *path) {
            self.forget_segment();
        }
        let new = || Segment { path: path.clone(), end: position, durable: None, syncing: None, copy: None };
        let segment = self.segment.get_or_insert_with(new);
        segment.end += data.iter().map(Bytes::len).sum::<usize>() as u64;
        match &mut segment.copy {
            Some((from, chunks)) if segment.end - *from <= copy_bytes_max => {
                chunks.extend(data.iter().cloned())
            }
            copy => *copy = None,
        }
    }

    /// The content of the active segment is not known any more, so its next sync goes to the disk.
    fn forget_segment(&mut self) {
        self.segment = None;
        if let Some(waiting) = &mut self.waiting {
            waiting.end = None;
        }
    }

    /// An operation has completed at the disk. Returns whether the waiting sync was waiting for it last.
    pub(super) fn complete(&mut self, op: &DiskOp, has_succeeded: bool) -> bool {
        self.syncs -= usize::from(has_sync(op));
        if !has_succeeded && matches!(op.owner, Owner::Log(_, LogOp::Append { .. })) {
            self.forget_segment();
        } else if has_succeeded && synced_segment(op).is_some() {
            self.on_durable();
        }
        if op.is_sync() {
            return false;
        }
        self.in_order -= 1;
        let Some(waiting) = self.waiting.as_mut().filter(|waiting| waiting.ahead > 0) else { return false };
        waiting.ahead -= 1;
        waiting.ahead == 0
    }

    /// How to serve the waiting sync; `None` if there is none, or earlier operations have not completed.
    pub(super) fn route(&self) -> Option<Route<'_>> {
        let waiting = self.waiting.as_ref().filter(|waiting| waiting.ahead == 0)?;
        let (Some(segment), Some(end)) = (&self.segment, waiting.end) else { return Some(Route::Direct) };
        Some(match &segment.copy {
            _ if segment.durable >= Some(end) => Route::Durable,
            Some((from, _)) if segment.durable == Some(*from) => {
                // Later appends share the commit if they have completed too.
                Route::Journal(&segment.path, if self.in_order == 0 { segment.end } else { end } - from)
            }
            _ => Route::Direct,
        })
    }

    /// Takes the bytes of [`Route::Journal`] for a commit, with their position.
    pub(super) fn take_copy(&mut self, length: u64) -> (u64, impl Iterator<Item = Bytes>) {
        let segment = self.segment.as_mut().expect("the route has a segment");
        let (from, chunks) = segment.copy.as_mut().expect("the route has a copy");
        let (position, mut taken, mut count) = (*from, 0, 0);
        while taken < length {
            taken += chunks[count].len() as u64;
            count += 1;
        }
        assert_eq!(taken, length, "a commit ends between two appends");
        *from += length;
        segment.syncing = Some(*from);
        (position, chunks.drain(..count))
    }

    /// Takes the waiting sync for [`Route::Direct`]. It covers all appends so far, and later ones are copied.
    pub(super) fn take_direct(&mut self) -> DiskOp {
        let WaitingSync { op, end, .. } = self.waiting.take().expect("a sync is waiting");
        if let Some(segment) = self.segment.as_mut().filter(|_| end.is_some()) {
            segment.syncing = Some(segment.end);
            segment.copy = Some((segment.end, VecDeque::new()));
        }
        self.syncs += 1;
        op
    }

    /// The commit or sync in flight has succeeded.
    pub(super) fn on_durable(&mut self) {
        if let Some(segment) = &mut self.segment {
            segment.durable = segment.syncing.take().or(segment.durable);
        }
    }

    /// Takes the waiting sync, to complete it.
    pub(super) fn take_waiting(&mut self) -> DiskOp {
        self.waiting.take().expect("a sync is waiting").op
    }

    /// Starts the sync that a checkpoint wants, unless the log is syncing. Returns its segment.
    pub(super) fn start_checkpoint(&mut self) -> Option<Path> {
        let Some(CheckpointSync::Wanted(path)) = self.checkpoint.clone().filter(|_| self.syncs == 0) else {
            return None;
        };
        self.checkpoint = Some(CheckpointSync::Running(path.dir));
        Some(path)
    }

    /// Frees a copy that no sync has asked for, as after a change of the flush policy.
    pub(super) fn release_idle_copy(&mut self) {
        if let Some(segment) = self.segment.as_mut().filter(|_| self.waiting.is_none() && self.syncs == 0) {
            segment.copy.take_if(|(_, chunks)| !chunks.is_empty());
        }
    }

    /// A log directory has failed. Returns the sync that was waiting there.
    pub(super) fn abandon(&mut self, dir: DirIndex) -> Option<DiskOp> {
        self.segment.take_if(|segment| segment.path.dir == dir);
        self.checkpoint.take_if(|checkpoint| match checkpoint {
            CheckpointSync::Wanted(path) => path.dir == dir,
            CheckpointSync::Running(running) => *running == dir,
        });
        self.waiting.take_if(|waiting| waiting.op.dir() == dir).map(|waiting| waiting.op)
    }

    /// Whether there is nothing to remember about the log.
    pub(super) fn is_unused(&self) -> bool {
        self.in_order + self.syncs == 0
            && self.segment.is_none()
            && self.waiting.is_none()
            && self.checkpoint.is_none()
    }
}

/// The segment, if all that an operation does is to sync one.
fn synced_segment(op: &DiskOp) -> Option<&Path> {
    match (&op.owner, &op.steps[..]) {
        (Owner::Log(_, LogOp::Sync { .. }), [DiskStep::Sync { path }]) => Some(path),
        _ => None,
    }
}

/// Whether an operation syncs a file, or does nothing but sync directories.
fn has_sync(op: &DiskOp) -> bool {
    op.is_sync() || op.steps.iter().any(|step| matches!(step, DiskStep::Sync { .. }))
}

/// The files and directories whose content or name a step changes.
pub(super) fn changed_paths(step: &DiskStep) -> impl Iterator<Item = &Path> {
    let paths = match step {
        DiskStep::Rename { from, to } => [Some(from), Some(to)],
        DiskStep::Write { path, .. }
        | DiskStep::Truncate { path, .. }
        | DiskStep::Remove { path }
        | DiskStep::RemoveDir { path } => [Some(path), None],
        DiskStep::List { .. }
        | DiskStep::CreateDir { .. }
        | DiskStep::Read { .. }
        | DiskStep::Sync { .. }
        | DiskStep::SyncDir { .. } => [None, None],
    };
    paths.into_iter().flatten()
}

/// Whether `path` is `outer`, or lies below it.
fn contains(outer: &Path, path: &Path) -> bool {
    let rest = path.name.strip_prefix(&*outer.name);
    outer.dir == path.dir && rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}
