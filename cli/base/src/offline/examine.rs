//! Reads the directories of a stopped node into a [`NodeState`].

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{BufReader, Read as _};
use std::path::{Path, PathBuf};

use klamm_core::log::checkpoint::parse_partition_metadata;
use klamm_core::log::inspect::FileKind;
use klamm_core::recovery::files::{self, METADATA_LOG, RESTORE_MARKER};
use klamm_core::recovery::{MetadataCopy, NodeState, Replica, SegmentScan};
use klamm_core::types::Offset;
use klamm_wire::batch::{BatchHeader, HEADER_SIZE};
use klamm_wire::{ClusterId, Uuid};

use super::copy::{Streamer, segment_base};
use super::target::Target;
use super::{cannot, shown};
use crate::exit::{Exit, Failure, Outcome};
use crate::formatting::{draw_uuid, is_formatted, owner};

/// The file in which a restore records the end offset of a controller's metadata log. The restore also marks the next offset as synced, so
/// that the controller does not vote.
pub(crate) const RESTORED_END: &str = "klamm.restored.offset";
/// In place of damage, for such a log. It may lack later records, as expected of a backup.
pub(crate) const AS_RESTORED: &str = "it was restored from a backup";

/// Segments that were checked while they were copied or verified, by path.
pub(crate) type Scans = BTreeMap<PathBuf, SegmentScan>;

/// The entries of a directory with their paths, ordered by name. Names that are not UTF-8 are none of a node's.
pub(crate) fn entries(directory: &Path) -> Result<Vec<(String, PathBuf)>, Failure> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory).map_err(cannot("read", directory))? {
        let entry = entry.map_err(cannot("read", directory))?;
        found.push((entry.file_name().to_string_lossy().into_owned(), entry.path()));
    }
    found.sort();
    Ok(found)
}

/// What a node's directories hold. A directory that is missing or empty counts as a new disk.
///
/// Segments that are not in `scans` are read only where they decide the log end offset.
pub(crate) fn examine(target: &Target, scans: &Scans) -> Result<NodeState, Failure> {
    let mut state = NodeState { broker_epoch: -1, ..target.state.clone() };
    let (mut streamer, mut broker_epochs) = (Streamer::quiet(), Vec::new());
    streamer.read_journals(&target.directories)?;
    for (index, directory) in target.directories.iter().enumerate() {
        let Some(cluster_id) = identify(&mut state, directory)? else { continue };
        let read = |name: &str| fs::read(directory.join(name)).unwrap_or_default();
        let synced = files::synced_offsets(read);
        broker_epochs.extend(Some(files::broker_epoch(read)).filter(|epoch| *epoch >= 0));
        for (name, path) in entries(directory)? {
            let Some(partition) = files::partition_of(&name).filter(|_| path.is_dir()) else { continue };
            if name != METADATA_LOG {
                let synced = synced(&partition);
                let mut replica = Replica {
                    name: partition,
                    topic_id: Uuid::ZERO,
                    directory: index,
                    last_epoch: None,
                    end: 0,
                    damage: None,
                };
                measure(&mut replica, &path, synced, scans, &mut streamer)?;
                state.replicas.push(replica);
            } else if index == 0 {
                state.metadata = Some(read_metadata(directory, cluster_id.clone())?);
            } else {
                let why = format!(
                    "it holds the metadata log, but the metadata directory is {}",
                    shown(&target.directories[0])
                );
                return Err(unusable(directory, why).next("set metadata.log.dir"));
            }
        }
    }
    state.broker_epoch = broker_epochs.into_iter().min().unwrap_or(-1);
    if let Some(copy) = state.metadata.as_ref().filter(|_| !target.is_described() && !state.is_controller) {
        let recorded = copy.recorded_voters().unwrap_or_default();
        state.is_controller =
            copy.static_voters().contains(&state.id) || recorded.iter().any(|it| it.id == state.id);
        state.static_voters = copy.static_voters().to_vec();
    }
    Ok(state)
}

fn unusable(directory: &Path, why: impl std::fmt::Display) -> Failure {
    Failure::new(Exit::Failure, format!("cannot use {}", shown(directory)), why)
}

/// Adds the id of a directory. Returns its cluster, or `None` if it is new.
fn identify(state: &mut NodeState, directory: &Path) -> Result<Option<ClusterId>, Failure> {
    if !is_formatted(directory) {
        let names = if directory.exists() { entries(directory)? } else { Vec::new() };
        if names.iter().any(|(name, path)| files::partition_of(name).is_some() && path.is_dir()) {
            return Err(unusable(directory, "it holds logs but no meta.properties")
                .next("restore that file from a backup"));
        }
        state.directory_ids.push(draw_uuid());
        return Ok(None);
    }
    let (cluster_id, node_id, directory_id) = owner(directory)?;
    if node_id != state.id {
        return Err(unusable(directory, format!("it belongs to node {node_id}, not to node {}", state.id)));
    }
    // A configuration may have the padding of base64, which meta.properties never has.
    if let Some(expected) = &state.cluster_id
        && expected.text().trim_end_matches("==") != cluster_id.text().trim_end_matches("==")
    {
        return Err(unusable(
            directory,
            format!("it belongs to cluster {cluster_id}, not to cluster {expected}"),
        ));
    }
    state.cluster_id = Some(cluster_id.clone());
    state.directory_ids.push(directory_id);
    Ok(Some(cluster_id))
}

/// Fails if a restore into one of the directories was interrupted.
pub(crate) fn check_complete(target: &Target) -> Outcome {
    match target.directories.iter().find(|directory| directory.join(RESTORE_MARKER).exists()) {
        Some(directory) => {
            Err(unusable(directory, "it holds an incomplete restore")
                .next("run `klamm backup restore` again"))
        }
        None => Ok(()),
    }
}

fn measure(
    replica: &mut Replica,
    log: &Path,
    synced: Offset,
    scans: &Scans,
    streamer: &mut Streamer,
) -> Outcome {
    let names = entries(log)?;
    let segments: Vec<(Offset, &PathBuf)> =
        names.iter().filter_map(|(_, path)| Some((segment_base(path)?, path))).collect();
    let mut scanned = Vec::new();
    // Backwards, until a synced batch has been seen.
    let mut is_needed = true;
    for (base, path) in segments.iter().rev() {
        let scan = match scans.get(*path) {
            None if is_needed => streamer.stream(path, None)?.scan,
            known => known.cloned(),
        };
        let Some(scan) = scan else { break };
        is_needed &= *base > synced || scan.last_epoch.is_none();
        scanned.push((*base, scan));
    }
    scanned.reverse();
    replica.measure(&scanned, synced);
    let topic_id =
        fs::read(log.join("partition.metadata")).ok().and_then(|content| parse_partition_metadata(&content));
    replica.topic_id = topic_id.unwrap_or(Uuid::ZERO);
    if topic_id.is_none() && replica.last_epoch.is_some() {
        replica.damage.get_or_insert_with(|| "partition.metadata is missing or damaged".into());
    }
    // Deletion and compaction leave an index without its segment for a moment, beside files with these endings.
    let is_changing =
        names.iter().any(|(name, _)| [".swap", ".cleaned", ".deleted"].iter().any(|end| name.ends_with(end)));
    for (name, _) in names.iter().filter(|_| !is_changing) {
        if let Some(FileKind::OffsetIndex(base)) = FileKind::of(name)
            && base < synced
            && segments.binary_search_by_key(&base, |(base, _)| *base).is_err_and(|place| place > 0)
        {
            replica.damage.get_or_insert_with(|| format!("{base:020}.log is missing"));
        }
    }
    Ok(())
}

/// Replays the metadata log of a directory, from its newest valid snapshot to its last valid batch.
pub(crate) fn read_metadata(directory: &Path, cluster_id: ClusterId) -> Result<MetadataCopy, Failure> {
    let log = directory.join(METADATA_LOG);
    let names = entries(&log)?;
    let mut copy = MetadataCopy::new(cluster_id);
    copy.load_quorum_state(&fs::read(log.join(MetadataCopy::QUORUM_STATE)).unwrap_or_default());
    let mut bad_snapshot = None;
    for (name, path) in names.iter().rev().filter(|(name, _)| MetadataCopy::is_snapshot(name)) {
        let Err(why) = copy.load_snapshot(name, fs::read(path).map_err(cannot("read", path))?.into()) else {
            break;
        };
        bad_snapshot.get_or_insert(format!("the snapshot {name} is damaged: {why}"));
    }
    let segments: Vec<(Offset, &PathBuf)> =
        names.iter().filter_map(|(_, path)| Some((segment_base(path)?, path))).collect();
    let first = segments.iter().rposition(|(base, _)| *base <= copy.end()).unwrap_or(0);
    let mut stopped = None;
    for (_, path) in &segments[first..] {
        stopped = replay(&mut copy, path).map_err(cannot("read", path))?.err();
        if stopped.is_some() {
            break;
        }
    }
    let synced = files::synced_offsets(|name| fs::read(directory.join(name)).unwrap_or_default());
    // An invalid batch beyond the synced offset is an interrupted write.
    if copy.end() < synced(&files::metadata_partition()) {
        let short = format!("it ends at offset {}, and the node has synced later records", copy.end());
        let restored_end =
            fs::read_to_string(directory.join(RESTORED_END)).ok().and_then(|end| end.trim().parse().ok());
        let is_as_restored =
            restored_end == Some(copy.end()) && synced(&files::metadata_partition()) == copy.end() + 1;
        copy.damage =
            bad_snapshot.or(stopped).or(Some(if is_as_restored { AS_RESTORED.to_owned() } else { short }));
    }
    Ok(copy)
}

/// The inner error is the reason why the log ends in this segment.
fn replay(copy: &mut MetadataCopy, segment: &Path) -> std::io::Result<Result<(), String>> {
    let file = File::open(segment)?;
    let mut left = file.metadata()?.len();
    let mut reader = BufReader::new(file);
    while left > 0 {
        let mut batch = Vec::new();
        (&mut reader).take(HEADER_SIZE as u64).read_to_end(&mut batch)?;
        let Some(header) = BatchHeader::read(&batch).ok().filter(|header| header.size() as u64 <= left)
        else {
            return Ok(Err(format!("the log has no valid batch after offset {}", copy.end() - 1)));
        };
        left -= header.size() as u64;
        let rest = (header.size() - HEADER_SIZE) as u64;
        match copy.needs(&header) {
            Ok(true) => {
                (&mut reader).take(rest).read_to_end(&mut batch)?;
                if let Err(why) = copy.append(&batch.into()) {
                    return Ok(Err(why));
                }
            }
            Ok(false) => reader.seek_relative(rest.cast_signed())?,
            Err(why) => return Ok(Err(why)),
        }
    }
    Ok(Ok(()))
}
