//! A backup is a directory with one part for each node. The parts may be written by different machines.
//!
//! ```text
//! node-1/manifest.json, manifest.sha256, server.properties
//! node-1/dir-0/...         the metadata directory
//! node-1/dir-1/...         further log directories
//! node-2.incomplete/...    a part that is being written; it gets its name when all of it is synced
//! ```

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use klamm_core::recovery::NodeState;
use klamm_core::recovery::files::{self, METADATA_LOG};
use klamm_core::types::BrokerId;

use super::copy::{Destination, Owner, Streamed, Streamer, check_space, sha256, sync_directory, sync_parent};
use super::examine::{Scans, check_complete, entries, examine, read_metadata};
use super::manifest::{CONFIG, Contents, Entry, Manifest, directory_name, is_valid_name};
use super::target::{Target, resolved};
use super::{cannot, shown};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::formatting::{is_formatted, owner};
use crate::when::now_ms;

const MANIFEST: &str = "manifest.json";
/// The checksum of the manifest, in the format of `sha256sum`.
const MANIFEST_SUM: &str = "manifest.sha256";
const INCOMPLETE: &str = ".incomplete";
/// Enough for about a million files.
const MANIFEST_MAX: u64 = 256 << 20;

/// The part of one node.
#[derive(Debug)]
pub(crate) struct Part {
    pub(crate) path: PathBuf,
    pub(crate) manifest: Manifest,
}

/// The parts of a backup.
#[derive(Debug, Default)]
pub(crate) struct Parts {
    /// Ordered by node id.
    pub(crate) readable: Vec<Part>,
    /// What is wrong with the others.
    pub(crate) problems: Vec<String>,
}

impl Parts {
    /// Reads the manifests in a backup, or the one of a single part.
    pub(crate) fn read(backup: &Path) -> Result<Self, Failure> {
        let mut paths: Vec<PathBuf> = entries(backup)?
            .into_iter()
            .filter(|(name, path)| is_part_name(name) && !is_formatted(path))
            .map(|(_, path)| path)
            .collect();
        if backup.join(MANIFEST).exists() {
            paths = vec![resolved(backup)];
        }
        let mut parts = Self::default();
        for path in paths {
            match read_manifest(&path) {
                Ok(manifest) => parts.readable.push(Part { path, manifest }),
                Err(why) => parts.problems.push(format!("{}: {why}", shown(&path))),
            }
        }
        parts.readable.sort_by_key(Part::id);
        Ok(parts)
    }

    /// As [`Parts::read`], for a directory that has to hold parts of one kind.
    pub(crate) fn expect(backup: &Path, contents: Contents) -> Result<Self, Failure> {
        let parts = Self::read(backup)?;
        let why = match contents {
            _ if parts.readable.is_empty() && parts.problems.is_empty() => {
                "it holds no node-ID/manifest.json"
            }
            _ if parts.readable.iter().all(|part| part.manifest.contents == contents) => return Ok(parts),
            Contents::Backup => "it holds an export of `klamm storage recover-quorum`, which has no records",
            Contents::Export => "it holds a backup, not an export of `klamm storage recover-quorum`",
        };
        Err(Failure::new(Exit::Failure, format!("cannot use {}", shown(backup)), why).next("check the path"))
    }

    /// The parts, if all of them can be read.
    pub(crate) fn all(self) -> Result<Vec<Part>, Failure> {
        self.problems.first().map_or(Ok(self.readable), |problem| Err(damaged(problem)))
    }
}

/// The failure of a command that needs a damaged file of a backup.
pub(crate) fn damaged(problem: &str) -> Failure {
    Failure::new(Exit::Violation, "the backup is damaged", problem)
        .next("nothing was changed; use another copy")
}

fn is_part_name(name: &str) -> bool {
    let id = name.strip_prefix("node-").map(|rest| rest.strip_suffix(INCOMPLETE).unwrap_or(rest));
    id.is_some_and(|id| id.parse::<u32>().is_ok())
}

fn read_manifest(part: &Path) -> Result<Manifest, String> {
    if part.to_string_lossy().ends_with(INCOMPLETE) {
        return Err("this part is still being written, or its command was killed".into());
    }
    let read = |name: &str| {
        let size = regular_file(&part.join(name)).map_err(|why| format!("{name} {why}"))?;
        if size > MANIFEST_MAX {
            return Err(format!("{name} is larger than {} MiB", MANIFEST_MAX >> 20));
        }
        fs::read(part.join(name)).map_err(|error| format!("{name} cannot be read: {error}"))
    };
    let content = read(MANIFEST)?;
    if !read(MANIFEST_SUM)?.starts_with(sha256(&content).as_bytes()) {
        return Err(format!("{MANIFEST} does not match {MANIFEST_SUM}"));
    }
    Manifest::parse(&content).map_err(|why| format!("{MANIFEST} cannot be used: {why}"))
}

/// The size of a file that is no link, pipe or device.
fn regular_file(path: &Path) -> Result<u64, String> {
    match fs::symlink_metadata(path) {
        Ok(found) if found.is_file() => Ok(found.len()),
        Ok(_) => Err("is not a regular file".into()),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Err("is missing".into()),
        Err(error) => Err(format!("cannot be read: {error}")),
    }
}

impl Part {
    pub(crate) fn id(&self) -> BrokerId {
        self.manifest.node.id
    }

    /// The node as it was configured, with its data in these directories.
    pub(crate) fn target(&self, directories: Vec<PathBuf>) -> Target {
        let state =
            NodeState { directory_ids: Vec::new(), replicas: Vec::new(), ..self.manifest.node.clone() };
        Target { state, directories, config: None, layout_nodes: None }
    }

    /// The copies of the node's directories.
    pub(crate) fn directories(&self) -> Vec<PathBuf> {
        (0..self.manifest.node.directory_ids.len())
            .map(|index| self.path.join(directory_name(index)))
            .collect()
    }

    /// What is wrong with the names and sizes of the files. Nothing is read, and no link is followed.
    pub(crate) fn check_listing(&self) -> Result<Vec<String>, Failure> {
        let mut problems = Vec::new();
        let (mut files, mut directories) = (BTreeSet::new(), BTreeSet::new());
        for entry in &self.manifest.files {
            let path = self.path.join(entry.path());
            match regular_file(&path) {
                Ok(size) if size == entry.size => {}
                Ok(size) => {
                    problems.push(format!("{} has {size} bytes instead of {}", shown(&path), entry.size))
                }
                Err(why) => problems.push(format!("{} {why}", shown(&path))),
            }
            directories.extend(path.parent().map(Path::to_owned));
            files.insert(path);
        }
        let mut pending = self.directories();
        while let Some(path) = pending.pop() {
            let Ok(found) = fs::symlink_metadata(&path) else { continue };
            if found.is_dir() && directories.contains(&path) {
                pending.extend(entries(&path)?.into_iter().map(|(_, path)| path));
            } else if !files.contains(&path) {
                problems.push(format!("{} is not listed in the manifest", shown(&path)));
            }
        }
        Ok(problems)
    }

    /// What is wrong with a file that was read, if anything is.
    pub(crate) fn mismatch(&self, entry: &Entry, read: &Streamed) -> Option<String> {
        let matches = (read.size, &read.sha256) == (entry.size, &entry.sha256);
        (!matches).then(|| format!("{} does not match its checksum", shown(&self.path.join(entry.path()))))
    }

    /// The node as the manifest describes it, with its verified metadata log. Its partitions are not read.
    pub(crate) fn described_state(&self) -> Result<NodeState, Failure> {
        self.check_listing()?.first().map_or(Ok(()), |problem| Err(damaged(problem)))?;
        let mut state = self.manifest.node.clone();
        let mut streamer = Streamer::quiet();
        for entry in
            self.manifest.files.iter().filter(|entry| entry.directory == Some(0) && is_metadata(&entry.name))
        {
            let read = streamer.stream(&self.path.join(entry.path()), None)?;
            self.mismatch(entry, &read).map_or(Ok(()), |problem| Err(damaged(&problem)))?;
        }
        let first = self.path.join(directory_name(0));
        if let Some(cluster_id) = state.cluster_id.clone().filter(|_| first.join(METADATA_LOG).exists()) {
            state.metadata = Some(read_metadata(&first, cluster_id)?);
        }
        Ok(state)
    }
}

/// Whether a file of the metadata directory belongs to no partition.
fn is_metadata(name: &str) -> bool {
    name.split_once('/').is_none_or(|(log, _)| log == METADATA_LOG)
}

/// A part that was written.
pub(crate) struct Written {
    pub(crate) part: Part,
    /// The node, with its metadata.
    pub(crate) state: NodeState,
    /// What its directories hold besides logs.
    pub(crate) skipped: Vec<PathBuf>,
}

/// Adds the parts of stopped, locked nodes to a backup. If it fails, it leaves nothing behind.
pub(crate) fn write(
    context: &Context,
    targets: &[Target],
    backup: &Path,
    contents: Contents,
) -> Result<Vec<Written>, Failure> {
    check_destination(targets, backup, contents)?;
    let listings = targets.iter().map(|target| list(target, contents)).collect::<Result<Vec<_>, _>>()?;
    let total = listings.iter().flat_map(|listing| &listing.files).map(|(entry, _)| entry.size).sum();
    let staged: Vec<PathBuf> =
        targets.iter().map(|it| backup.join(format!("node-{}{INCOMPLETE}", it.state.id))).collect();
    // The node is locked, so this is what a killed command has left.
    staged.iter().for_each(|path| drop(fs::remove_dir_all(path)));
    check_space(backup, total)?;
    let mut streamer = Streamer::new(context, total);
    let is_new = !backup.exists();
    let write_all = || {
        Owner::default().create_directory(backup)?;
        let mut written = Vec::new();
        for ((target, listing), path) in targets.iter().zip(listings).zip(&staged) {
            written.push(write_part(&mut streamer, target, listing, path, contents)?);
        }
        streamer.check_signals()?;
        for Written { part, .. } in &mut written {
            let path = backup.join(format!("node-{}", part.id()));
            fs::rename(&part.path, &path).map_err(cannot("write", &path))?;
            part.path = path;
        }
        sync_directory(backup)?;
        sync_parent(backup).map(|()| written)
    };
    write_all().inspect_err(|_| {
        staged.iter().for_each(|path| drop(fs::remove_dir_all(path)));
        if is_new {
            let _ = fs::remove_dir(backup);
        }
    })
}

fn check_destination(targets: &[Target], backup: &Path, contents: Contents) -> Outcome {
    let refuse = |why: String| {
        Err(Failure::new(Exit::Failure, format!("cannot write to {}", shown(backup)), why)
            .next("choose another directory"))
    };
    let existing = if backup.exists() { Parts::read(backup)?.readable } else { Vec::new() };
    if existing.iter().any(|part| part.manifest.contents != contents) || backup.join(MANIFEST).exists() {
        return refuse("it holds another kind of backup, or is the part of one node".into());
    }
    let mut cluster =
        existing.iter().find_map(|part| Some((part.id(), part.manifest.node.cluster_id.clone()?)));
    for target in targets {
        let id = target.state.id;
        check_complete(target)?;
        if fs::symlink_metadata(backup.join(format!("node-{id}"))).is_ok() {
            return refuse(format!("it already holds node-{id}, and nothing is overwritten"));
        }
        if let Some(directory) =
            target.directories.iter().find(|it| resolved(backup).starts_with(resolved(it)))
        {
            return refuse(format!("it is inside the data directory {}", shown(directory)));
        }
        for directory in target.directories.iter().filter(|directory| is_formatted(directory)) {
            let (ours, ..) = owner(directory)?;
            let (other, theirs) = cluster.get_or_insert((id, ours.clone()));
            if *theirs != ours {
                return refuse(format!(
                    "node {id} belongs to cluster {ours}, but node {other} belongs to cluster {theirs}"
                ));
            }
        }
    }
    Ok(())
}

/// The files to copy, without their checksums, and where they are.
#[derive(Default)]
struct Listing {
    files: Vec<(Entry, PathBuf)>,
    skipped: Vec<PathBuf>,
}

impl Listing {
    fn add(&mut self, directory: Option<usize>, name: String, path: PathBuf) -> Outcome {
        let found = fs::metadata(&path).map_err(cannot("read", &path))?;
        if found.is_file() && is_valid_name(&name) {
            let age = found.modified().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
            let modified_ms = age.and_then(|age| age.as_millis().try_into().ok()).unwrap_or(0);
            self.files.push((
                Entry { directory, name, size: found.len(), sha256: String::new(), modified_ms },
                path,
            ));
        } else if found.is_dir() && name != "lost+found" {
            self.skipped.push(path);
        }
        Ok(())
    }
}

fn list(target: &Target, contents: Contents) -> Result<Listing, Failure> {
    let mut listing = Listing::default();
    let is_wanted = |index: usize, name: &str| {
        contents == Contents::Backup || index == 0 && is_metadata(&format!("{name}/"))
    };
    for (index, directory) in target.directories.iter().enumerate().filter(|(_, it)| is_formatted(it)) {
        for (name, path) in entries(directory)? {
            if files::partition_of(&name).is_none() || !path.is_dir() {
                // The copies of the segments include what the journal has.
                if (contents == Contents::Backup || index == 0)
                    && !klamm_core::journal::FILES.contains(&&*name)
                {
                    listing.add(Some(index), name, path)?;
                }
            } else if is_wanted(index, &name) {
                for (file, path) in entries(&path)? {
                    listing.add(Some(index), format!("{name}/{file}"), path)?;
                }
            }
        }
    }
    if let Some((file, _)) = target.config.as_ref().filter(|_| contents == Contents::Backup) {
        listing.add(None, CONFIG.into(), file.clone())?;
    }
    listing.skipped.retain(|path| !target.directories.contains(path));
    Ok(listing)
}

fn write_part(
    streamer: &mut Streamer,
    target: &Target,
    listing: Listing,
    path: &Path,
    contents: Contents,
) -> Result<Written, Failure> {
    let (owner, created_ms) = (Owner::default(), now_ms());
    let (mut files, mut scans, mut directories) = (Vec::new(), Scans::new(), BTreeSet::new());
    owner.create_directory(path)?;
    streamer.read_journals(&target.directories)?;
    for (entry, source) in listing.files {
        let copy = path.join(entry.path());
        let parent = copy.parent().expect("it is below the part");
        if directories.insert(parent.to_owned()) {
            owner.create_directory(parent)?;
        }
        let read = streamer
            .stream(&source, Some(Destination { path: &copy, owner, modified_ms: entry.modified_ms }))?;
        scans.extend(read.scan.map(|scan| (source, scan)));
        files.push(Entry { size: read.size, sha256: read.sha256, ..entry });
    }
    let state = examine(target, &scans)?;
    let node = NodeState { metadata: None, ..state.clone() };
    let manifest = Manifest { contents, created_ms, layout_nodes: target.layout_nodes, node, files };
    let content = manifest.encode();
    if content.len() as u64 > MANIFEST_MAX {
        let why = format!("its manifest would be larger than {} MiB", MANIFEST_MAX >> 20);
        return Err(Failure::new(Exit::Failure, format!("cannot back up node {}", state.id), why));
    }
    owner.write(&path.join(MANIFEST), &[&content])?;
    owner.write(&path.join(MANIFEST_SUM), &[format!("{}  {MANIFEST}\n", sha256(&content))])?;
    directories.iter().map(PathBuf::as_path).chain([path]).try_for_each(sync_directory)?;
    Ok(Written { part: Part { path: path.to_owned(), manifest }, state, skipped: listing.skipped })
}
