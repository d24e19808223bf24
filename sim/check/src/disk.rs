//! A disk that answers at once, and what a power loss leaves of it.
//!
//! The simulator's disk loses any part of what was not synced. Here there are two ends only: a process that is killed
//! loses nothing of what it has written, and a machine without power loses everything that was not synced. What lies
//! between is left to the simulator.

use bytes::Bytes;
use klamm_core::disk::{DirEntry, DiskDone, DiskError, DiskErrorKind, DiskOp, DiskStep, Path, StepDone};
use klamm_core::sorted::{SortedMap, SortedSet};

type FileId = u32;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Entry {
    Dir,
    File(FileId),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct File {
    written: Bytes,
    synced: Bytes,
}

/// The files of one machine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Disk {
    files: SortedMap<FileId, File>,
    names: SortedMap<Path, Entry>,
    synced_names: SortedMap<Path, Entry>,
}

impl Disk {
    /// Does all steps of an operation, up to the first one that fails.
    pub(crate) fn run(&mut self, op: &DiskOp) -> Result<DiskDone, DiskError> {
        let done = op.steps.iter().enumerate();
        done.map(|(step, what)| self.step(what).map_err(|kind| DiskError { step, kind })).collect()
    }

    /// Everything that was not synced is gone.
    pub(crate) fn lose_power(&mut self) {
        let synced = core::mem::take(&mut self.synced_names);
        let has_place = |path: &Path| is_root(&path.parent()) || synced.contains_key(&path.parent());
        self.names =
            synced.iter().filter(|(path, _)| has_place(path)).map(|(p, e)| (p.clone(), *e)).collect();
        self.synced_names = self.names.clone();
        for file in self.files.values_mut() {
            file.written = file.synced.clone();
        }
        self.forget_nameless();
    }

    /// The content of a file, as a process would read it.
    pub(crate) fn read(&self, path: &Path) -> Option<&Bytes> {
        match self.names.get(path)? {
            Entry::File(id) => Some(&self.files[id].written),
            Entry::Dir => None,
        }
    }

    /// The names in a directory and what they stand for, sorted.
    pub(crate) fn list(&self, directory: &Path) -> impl Iterator<Item = (&Path, bool)> {
        let is_in = |path: &Path| path.parent() == *directory && !is_root(path);
        self.names
            .iter()
            .filter(move |(path, _)| is_in(path))
            .map(|(path, entry)| (path, *entry == Entry::Dir))
    }

    fn step(&mut self, step: &DiskStep) -> Result<StepDone, DiskErrorKind> {
        match step {
            DiskStep::List { path } => {
                if !is_root(path) && !self.names.contains_key(path) {
                    return Err(DiskErrorKind::NotFound);
                }
                return Ok(StepDone::Listed(self.list(path).map(|(path, _)| self.entry(path)).collect()));
            }
            DiskStep::Read { path, position, length } => {
                let content = self.read(path).ok_or(DiskErrorKind::NotFound)?;
                let size = content.len() as u64;
                let range = |at: u64| usize::try_from(at.min(size)).expect("within the file");
                return Ok(StepDone::Read(
                    content.slice(range(*position)..range(position.saturating_add(*length))),
                ));
            }
            DiskStep::CreateDir { path } => {
                self.names.entry(path.clone()).or_insert(Entry::Dir);
            }
            DiskStep::Write { path, position, data } => {
                let file = self.file_or_new(path);
                let at = usize::try_from(*position).expect("small files");
                let mut written = file.written.to_vec();
                let end = at + data.iter().map(Bytes::len).sum::<usize>();
                written.resize(written.len().max(end), 0);
                written[at..end].copy_from_slice(&data.concat());
                file.written = written.into();
            }
            DiskStep::Truncate { path, length } => {
                let file = self.file_or_new(path);
                let mut written = file.written.to_vec();
                written.resize(usize::try_from(*length).expect("small files"), 0);
                file.written = written.into();
            }
            DiskStep::Sync { path } => {
                let Some(Entry::File(id)) = self.names.get(path) else { return Err(DiskErrorKind::NotFound) };
                let file = self.files.get_mut(id).expect("named files exist");
                file.synced = file.written.clone();
            }
            DiskStep::SyncDir { path } => {
                let is_elsewhere = |name: &Path| name.parent() != *path || is_root(name);
                self.synced_names.retain(|name, _| is_elsewhere(name));
                let here = self.names.iter().filter(|(name, _)| !is_elsewhere(name));
                self.synced_names.extend(here.map(|(name, entry)| (name.clone(), *entry)));
                self.forget_nameless();
            }
            DiskStep::Rename { from, to } => self.rename(from, to)?,
            DiskStep::Remove { path } => {
                self.names.remove(path);
                self.forget_nameless();
            }
            DiskStep::RemoveDir { path } => {
                self.names.retain(|name, _| !is_within(name, path));
                self.forget_nameless();
            }
        }
        Ok(StepDone::Done)
    }

    fn entry(&self, path: &Path) -> DirEntry {
        let name = path.name.rsplit_once('/').map_or(&*path.name, |(_, name)| name).into();
        let length = self.read(path).map_or(0, |content| content.len() as u64);
        DirEntry { name, is_dir: self.names[path] == Entry::Dir, length, modified_ms: None }
    }

    fn file_or_new(&mut self, path: &Path) -> &mut File {
        // The lowest number that is free: disks that hold the same are the same.
        let free = (0..).find(|id| !self.files.contains_key(id)).expect("few files");
        let entry = *self.names.entry(path.clone()).or_insert(Entry::File(free));
        let Entry::File(id) = entry else { panic!("{path:?} is a directory") };
        self.files.entry(id).or_default()
    }

    /// A file's new name is durable with its directory; a directory takes what is durable in it along at once.
    fn rename(&mut self, from: &Path, to: &Path) -> Result<(), DiskErrorKind> {
        let entry = self.names.remove(from).ok_or(DiskErrorKind::NotFound)?;
        self.names.insert(to.clone(), entry);
        if entry == Entry::Dir {
            for names in [&mut self.names, &mut self.synced_names] {
                let inner: Vec<Path> = names.keys().filter(|name| is_within(name, from)).cloned().collect();
                for old in inner {
                    let moved = names.remove(&old).expect("just found");
                    let new = format!("{}{}", to.name, &old.name[from.name.len()..]);
                    names.insert(Path::new(to.dir, new), moved);
                }
            }
        }
        self.forget_nameless();
        Ok(())
    }

    fn forget_nameless(&mut self) {
        let names = self.names.values().chain(self.synced_names.values());
        let named: SortedSet<FileId> = names
            .filter_map(|entry| match entry {
                Entry::File(id) => Some(*id),
                Entry::Dir => None,
            })
            .collect();
        self.files.retain(|id, _| named.contains(id));
    }
}

fn is_root(path: &Path) -> bool {
    path.name.is_empty()
}

/// Whether this is the directory or lies in it.
fn is_within(path: &Path, directory: &Path) -> bool {
    let rest = path.name.strip_prefix(&*directory.name).filter(|_| path.dir == directory.dir);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

#[cfg(test)]
mod tests {
    use klamm_core::disk::{Owner, QuorumOp};

    use super::*;

    fn run(disk: &mut Disk, steps: Vec<DiskStep>) -> Result<DiskDone, DiskError> {
        disk.run(&DiskOp { owner: Owner::Quorum(QuorumOp::Load), steps })
    }

    fn path(name: &str) -> Path {
        Path::new(0, name)
    }

    fn replace(content: &'static str) -> Vec<DiskStep> {
        DiskStep::replace(&path("a/b"), vec![content.into()])
    }

    /// Goal: a file is replaced durably by all five steps and by no fewer.
    #[test]
    fn a_power_loss_takes_what_was_not_synced() {
        let mut disk = Disk::default();
        run(&mut disk, vec![DiskStep::CreateDir { path: path("a") }, DiskStep::SyncDir { path: path("") }])
            .unwrap();
        run(&mut disk, replace("old")).unwrap();
        let mut without_directory = replace("new");
        without_directory.pop();
        run(&mut disk, without_directory).unwrap();
        assert_eq!(disk.read(&path("a/b")).unwrap(), "new", "the process sees it");
        disk.lose_power();
        assert_eq!(disk.read(&path("a/b")).unwrap(), "old");
        run(&mut disk, replace("new")).unwrap();
        disk.lose_power();
        assert_eq!(disk.read(&path("a/b")).unwrap(), "new");
        assert_eq!(disk.list(&path("a")).count(), 1);
    }

    /// Goal: a directory that was renamed is whole under its new name, also behind a power loss.
    #[test]
    fn a_directory_takes_its_files_along() {
        let mut disk = Disk::default();
        run(&mut disk, vec![DiskStep::CreateDir { path: path("a") }]).unwrap();
        run(&mut disk, replace("x")).unwrap();
        let steps =
            vec![DiskStep::Rename { from: path("a"), to: path("c") }, DiskStep::SyncDir { path: path("") }];
        run(&mut disk, steps).unwrap();
        disk.lose_power();
        assert_eq!(disk.read(&path("c/b")).unwrap(), "x");
        assert!(disk.read(&path("a/b")).is_none());
        let gone = run(&mut disk, vec![DiskStep::List { path: path("a") }]);
        assert_eq!(gone, Err(DiskError { step: 0, kind: DiskErrorKind::NotFound }));
    }
}
