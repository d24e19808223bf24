//! The logic's side of the disk: the node's operations pass through the journal, and its appends are combined.

use std::collections::VecDeque;
use std::mem::take;

use klamm_core::disk::{DiskDone, DiskError, DiskOp, DiskStep, LogOp, Owner, Path};
use klamm_core::edge::Input;
use klamm_core::journal::{Action, Journal, JournalConfig, Replayed};

use super::{Disk, Submitted, written_bytes};
use crate::platform::Platform;

/// Disk operations on their way from a node to its disk, and completions on their way back.
pub(crate) struct Storage<P: Platform> {
    pub(crate) disk: Disk<P>,
    journal: Option<Journal>,
    actions: Vec<Action>,
    /// Appends that wait for others to the same file.
    appends: Vec<DiskOp>,
    /// Completions for the node.
    pub(crate) completed: VecDeque<Input>,
}

impl<P: Platform> Storage<P> {
    pub(crate) fn new(disk: Disk<P>) -> Self {
        Self { disk, journal: None, actions: Vec::new(), appends: Vec::new(), completed: VecDeque::new() }
    }

    /// Puts a journal in front of the disk. To be called before the first operation.
    pub(crate) fn open_journal(&mut self, config: JournalConfig, seed: u64) {
        let executor = &self.disk.shared.executor;
        let config = executor.smallest_volume().map_or(config, |bytes| config.within_volume(bytes));
        let directories = executor.directories().len();
        let directories = u16::try_from(directories).expect("the configuration bounds log.dirs");
        self.journal = Some(Journal::open(config, directories, seed, &mut self.actions));
    }

    /// Takes an operation of the node. It starts at the next [`Storage::run`].
    pub(crate) fn submit(&mut self, op: DiskOp) {
        match &mut self.journal {
            Some(journal) => journal.submit(op, &mut self.actions),
            None => self.actions.push(Action::Submit(op)),
        }
    }

    /// Takes a completion that a disk thread has sent.
    pub(crate) fn receive(&mut self, op: DiskOp, result: Result<DiskDone, DiskError>) {
        self.disk.taken_in(&op);
        self.complete(op, result);
    }

    /// Starts all operations. Syncs are served only when the node has seen all completions, because it may append more.
    pub(crate) fn run(&mut self) {
        self.perform();
        while self.completed.is_empty()
            && let Some(journal) = &mut self.journal
        {
            journal.flush(&mut self.actions);
            if self.actions.is_empty() {
                return;
            }
            self.perform();
        }
    }

    fn perform(&mut self) {
        while !self.actions.is_empty() {
            let mut actions = take(&mut self.actions);
            for action in actions.drain(..) {
                match action {
                    Action::Submit(op) if appended(&op).is_some() => self.appends.push(op),
                    Action::Submit(op) => {
                        self.write_appends();
                        self.start(op);
                    }
                    Action::Complete(op, result) => self.completed.push_back(Input::Disk(op, result)),
                    Action::Replayed(replayed) => self.log(replayed),
                    other => unreachable!("the journal asks for {other:?}"),
                }
            }
            // Keeps the allocation.
            actions.append(&mut self.actions);
            self.actions = actions;
            self.write_appends();
        }
    }

    fn log(&self, Replayed { dir, bytes, skipped_bytes, .. }: Replayed) {
        let directory = self.disk.shared.executor.directories()[usize::from(dir)].display();
        if skipped_bytes > 0 {
            let why = "segments are missing, or another program has used the directory since the crash";
            tracing::warn!(%directory, bytes, skipped_bytes, "journal replayed in part: {why}");
        } else {
            tracing::info!(%directory, bytes, "journal replayed");
        }
    }

    fn start(&mut self, op: DiskOp) {
        if let Submitted::Done(op, result) = self.disk.submit(op) {
            self.complete(op, result);
        }
    }

    fn complete(&mut self, op: DiskOp, result: Result<DiskDone, DiskError>) {
        match &mut self.journal {
            Some(journal) => journal.complete(op, result, &mut self.actions),
            None => self.actions.push(Action::Complete(op, result)),
        }
    }

    /// Writes adjacent appends to one file with one call. If that fails, each of them has failed.
    fn write_appends(&mut self) {
        let mut appends = take(&mut self.appends);
        // Stable, so every lane keeps its order.
        appends.sort_by_key(|op| op.owner.lane());
        let mut rest = appends.drain(..);
        while rest.len() > 0 {
            let count = adjacent(rest.as_slice(), self.disk.shared.inline_write_bytes as u64);
            let result =
                (count > 1).then(|| self.disk.write_inline(&combine(&rest.as_slice()[..count]))).flatten();
            for op in rest.by_ref().take(count) {
                match &result {
                    Some(result) => self.complete(op, result.clone()),
                    None => self.start(op),
                }
            }
        }
        drop(rest);
        self.appends = appends;
    }
}

/// The file and position of an append.
fn appended(op: &DiskOp) -> Option<(&Path, u64)> {
    match (&op.owner, &op.steps[..]) {
        (Owner::Log(_, LogOp::Append { .. }), [DiskStep::Write { path, position, .. }]) => {
            Some((path, *position))
        }
        _ => None,
    }
}

/// How many appends from the first one on continue each other, within `bytes_max`. At least one.
fn adjacent(appends: &[DiskOp], bytes_max: u64) -> usize {
    let (path, start) = appended(&appends[0]).expect("only appends are collected");
    let mut bytes = 0;
    let continues = |op: &&DiskOp| {
        let is_next =
            op.owner.lane() == appends[0].owner.lane() && appended(op) == Some((path, start + bytes));
        bytes += written_bytes(op);
        is_next && bytes <= bytes_max
    };
    appends.iter().take_while(continues).count().max(1)
}

/// One operation that writes all of these adjacent appends.
fn combine(appends: &[DiskOp]) -> DiskOp {
    let (path, position) = appended(&appends[0]).expect("only appends are collected");
    let data = appends.iter().flat_map(|op| match &op.steps[0] {
        DiskStep::Write { data, .. } => data.iter().cloned(),
        other => unreachable!("{other:?} is no append"),
    });
    let write = DiskStep::Write { path: path.clone(), position, data: data.collect() };
    DiskOp { owner: appends[0].owner.clone(), steps: vec![write] }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use klamm_core::disk::DiskErrorKind;
    use klamm_core::types::TopicIdPartition;
    use klamm_wire::Uuid;

    use super::*;
    use crate::platform::StdFiles;
    use crate::{Limits, TokioPlatform};

    fn append(partition: i32, name: &str, position: u64, data: &'static str) -> DiskOp {
        let id = TopicIdPartition { topic_id: Uuid([1; 16]), partition };
        let write = DiskStep::Write { path: Path::new(0, name), position, data: vec![Bytes::from(data)] };
        DiskOp { owner: Owner::Log(id, LogOp::Append { end: position.cast_signed() }), steps: vec![write] }
    }

    #[test]
    fn only_appends_that_continue_each_other_are_combined() {
        let (a, b) = (append(0, "a", 10, "12"), append(0, "a", 12, "345"));
        let count = |third, bytes_max| adjacent(&[a.clone(), b.clone(), third], bytes_max);
        assert_eq!(count(append(0, "a", 15, "6"), 6), 3);
        assert_eq!([5, 1].map(|bytes_max| count(append(0, "a", 15, "6"), bytes_max)), [2, 1]);
        for other in [append(0, "a", 16, "6"), append(0, "b", 15, "6"), append(1, "a", 15, "6")] {
            assert_eq!(count(other, 100), 2);
        }
    }

    #[test]
    fn combined_appends_complete_one_by_one_in_the_order_of_their_log() {
        let directory = tempfile::tempdir().unwrap();
        let mut storage = Storage::new(Disk::<TokioPlatform>::new(
            StdFiles,
            vec![directory.path().into()],
            &Limits::default(),
        ));
        let ops = [
            append(1, "b", 0, "x"),
            append(0, "a", 0, "1"),
            append(2, "missing/c", 0, "?"),
            append(1, "b", 1, "y"),
            append(2, "missing/c", 1, "!"),
            append(0, "a", 1, "2"),
        ];
        ops.iter().for_each(|op| storage.submit(op.clone()));
        storage.run();
        let completed = storage.completed.drain(..).map(|input| match input {
            Input::Disk(op, result) => (op, result.err().map(|error| error.kind)),
            other => panic!("{other:?}"),
        });
        let failed = Some(DiskErrorKind::NotFound);
        let expected = [(1, None), (5, None), (0, None), (3, None), (2, failed), (4, failed)];
        assert_eq!(completed.collect::<Vec<_>>(), expected.map(|(index, error)| (ops[index].clone(), error)));
        let content = |name| std::fs::read_to_string(directory.path().join(name)).unwrap();
        assert_eq!([content("a"), content("b")], ["12", "xy"]);
    }
}
