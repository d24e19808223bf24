//! Damage to the files of a node that is down: what a bad disk does to what it had taken.
//!
//! Only what stood there a while before the node ended is touched. What was synced in the last moment before a crash cannot be told from
//! a write that the crash has cut off, by any broker.

use std::fs::{self, OpenOptions};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use fastrand::Rng;

/// A segment, and how long it was when somebody looked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Segment {
    path: PathBuf,
    length: u64,
}

/// The segments of all partitions below a data directory that hold something, in order. The metadata log is left out: its loss costs a
/// vote, and three nodes have only one to spare.
///
/// # Errors
/// The directory cannot be read.
pub(crate) fn segments(data: &Path) -> io::Result<Vec<Segment>> {
    let mut found = Vec::new();
    for partition in fs::read_dir(data)? {
        let partition = partition?;
        let is_metadata = partition.file_name().to_string_lossy().starts_with("__cluster_metadata");
        if is_metadata || !partition.file_type()?.is_dir() {
            continue;
        }
        for file in fs::read_dir(partition.path())? {
            let (path, length) = file.and_then(|file| Ok((file.path(), file.metadata()?.len())))?;
            if length > 0 && path.extension().is_some_and(|extension| extension == "log") {
                found.push(Segment { path, length });
            }
        }
    }
    found.sort_unstable_by(|one, other| one.path.cmp(&other.path));
    Ok(found)
}

/// Damages one of the segments, and says how.
///
/// # Errors
/// The file system refuses.
pub(crate) fn strike(segments: &[Segment], random: &mut Rng) -> io::Result<String> {
    let Some(at) = (!segments.is_empty()).then(|| random.usize(..segments.len())) else {
        return Ok("no segment to damage yet".to_owned());
    };
    let Segment { path, length } = &segments[at];
    let name = |path: &Path| {
        let names = path.iter().rev().take(2).map(|part| part.to_string_lossy()).collect::<Vec<_>>();
        names.into_iter().rev().collect::<Vec<_>>().join("/")
    };
    // Another segment of the same partition: one of another partition would pass for its own, as nothing in Kafka's format says whose
    // a batch is.
    let sibling = segments.iter().find(|other| other.path != *path && other.path.parent() == path.parent());
    match (random.u8(..4), sibling) {
        (0, _) => {
            let left = random.u64(..*length);
            let file = OpenOptions::new().write(true).open(path)?;
            file.set_len(left)?;
            file.sync_all()?;
            Ok(format!("{} was truncated to {left} bytes", name(path)))
        }
        (1, _) => {
            fs::remove_file(path)?;
            Ok(format!("{} was deleted", name(path)))
        }
        (2, Some(other)) => {
            let aside = path.with_extension("aside");
            fs::rename(path, &aside)?;
            fs::rename(&other.path, path)?;
            fs::rename(&aside, &other.path)?;
            Ok(format!("{} and {} were swapped", name(path), name(&other.path)))
        }
        _ => {
            let (position, bit) = (random.u64(..*length), random.u8(..8));
            let mut file = OpenOptions::new().read(true).write(true).open(path)?;
            let mut byte = [0];
            file.seek(SeekFrom::Start(position))?;
            file.read_exact(&mut byte)?;
            byte[0] ^= 1 << bit;
            file.seek(SeekFrom::Start(position))?;
            file.write_all(&byte)?;
            file.sync_all()?;
            Ok(format!("a bit of {} was flipped", name(path)))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: each kind of damage is told, happens to one partition, and leaves metadata alone.
    #[test]
    fn damage_is_what_it_says() {
        let mut kinds = std::collections::BTreeSet::new();
        for seed in 0..40 {
            let directory = tempfile::tempdir().expect("a directory");
            let content = [7; 100];
            let files =
                ["t-0/00.log", "t-0/50.log", "__cluster_metadata-0/00.log", "t-0/00.index", "u-0/00.log"];
            for file in files {
                let path = directory.path().join(file);
                fs::create_dir_all(path.parent().expect("a partition")).expect("made");
                fs::write(path, content).expect("written");
            }
            let segments = segments(directory.path()).expect("readable");
            assert_eq!(segments.len(), 3);
            let said = strike(&segments, &mut Rng::with_seed(seed)).expect("possible");
            let now = files.map(|file| fs::read(directory.path().join(file)).ok());
            let is_same = |at: usize| now[at].as_deref() == Some(&content[..]);
            assert!(is_same(2) && is_same(3), "{said}");
            let changed = [0, 1, 4].into_iter().filter(|at| !is_same(*at)).count();
            assert_eq!(changed, usize::from(!said.contains("were swapped")), "{said}");
            kinds.insert(said.split_whitespace().last().expect("a word").to_owned());
        }
        assert_eq!(kinds.into_iter().collect::<Vec<_>>(), ["bytes", "deleted", "flipped", "swapped"]);
    }
}
