//! The start of a node: directories first, then the metadata log.

use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::metadata_records::MetadataRecord;
use klamm_wire::{ClusterId, Uuid};

use crate::controller;
use crate::disk::{BootOp, DirEntry, DirIndex, DiskDone, DiskError, DiskStep, Owner, StepDone};
use crate::edge::{Effect, Effects};
use crate::event::{Event, Reason};
use crate::flaw::Flaw;
use crate::log::checkpoint;
use crate::node::directory::{
    self, BROKER_EPOCH, CLEAN_SHUTDOWN, Directory, META_PROPERTIES, MetaProperties, Standing,
};
use crate::node::moves::parse_future;
use crate::node::synced_offsets::SYNCED_OFFSETS;
use crate::node::{Node, Phase};
use crate::quorum;
use crate::sorted::SortedMap;
use crate::time::Now;
use crate::timer::Timer;
use crate::types::{METADATA_PARTITION, METADATA_TOPIC, Offset, TopicPartition};

/// Files of a directory that are read at start, if they are there.
const SMALL_FILES: [&str; 10] = [
    META_PROPERTIES,
    directory::BOOTSTRAP,
    CLEAN_SHUTDOWN,
    BROKER_EPOCH,
    directory::KAFKAS_LOGS,
    directory::CLEANER_OFFSETS,
    "recovery-point-offset-checkpoint",
    SYNCED_OFFSETS,
    "log-start-offset-checkpoint",
    "replication-offset-checkpoint",
];

/// What to do about metadata that is gone.
pub(crate) const RESTORE: &str = "the metadata was lost; restore the directory from a backup";

impl Node {
    /// Begins to read the directories.
    pub(crate) fn start(&mut self, now: Now, fx: &mut Effects) {
        assert_eq!(self.phase, Phase::New, "the node was started twice");
        self.phase = Phase::Directories;
        for dir in 0..self.env.config.log_dirs {
            // Names that a crashed life has put there are relied upon from now on.
            let root = self.directories[usize::from(dir)].root();
            let steps = vec![DiskStep::SyncDir { path: root.clone() }, DiskStep::List { path: root }];
            self.env.cx(now, fx).disk(Owner::Boot(BootOp::List(dir)), steps);
        }
    }

    /// A step of the start, or of an orderly stop, has ended.
    pub(crate) fn on_boot(
        &mut self,
        now: Now,
        fx: &mut Effects,
        op: BootOp,
        steps: Vec<DiskStep>,
        result: Result<DiskDone, DiskError>,
    ) {
        let (BootOp::List(dir)
        | BootOp::ReadFiles(dir)
        | BootOp::Format(dir)
        | BootOp::RemoveMarker(dir)
        | BootOp::WriteMarker(dir)
        | BootOp::WriteEpoch(dir)
        | BootOp::RemoveStray(dir)) = op;
        let done = match result {
            Ok(done) => done,
            Err(error) => return self.fail_directory(fx, dir, error),
        };
        match op {
            BootOp::List(_) => self.on_listed(now, fx, dir, done),
            BootOp::ReadFiles(_) => self.on_files_read(now, fx, dir, &steps, done),
            BootOp::Format(_) | BootOp::RemoveMarker(_) => self.directory_ready(now, fx, dir),
            BootOp::RemoveStray(_) => self.on_cleared(now, fx, dir),
            BootOp::WriteMarker(_) => self.on_marker_written(now, fx, dir),
            BootOp::WriteEpoch(_) => self.on_directory_signed(now, fx, dir),
        }
    }

    /// The names in a directory are known: reads the small files, and which topic each log belongs to.
    fn on_listed(&mut self, now: Now, fx: &mut Effects, dir: DirIndex, done: DiskDone) {
        let Some(StepDone::Listed(entries)) = done.into_iter().next_back() else {
            unreachable!("the disk must answer a listing with entries")
        };
        if entries.iter().any(|entry| &*entry.name == directory::RESTORE_MARKER) {
            let place = place(&self.env.config, dir);
            let reason = format!("{place} holds an incomplete restore; run `klamm backup restore` again");
            return self.halt(fx, Reason::Refused(reason));
        }
        let directory = &mut self.directories[usize::from(dir)];
        let mut steps = Vec::new();
        for DirEntry { name, is_dir, .. } in &entries {
            if *is_dir && name.ends_with("-delete") {
                directory.rubbish.push(String::from(&**name));
            } else if let Some(id) = parse_future(name).filter(|_| *is_dir) {
                // It was on its way here, and sets out again.
                directory.rubbish.push(String::from(&**name));
                self.moves.want(id, dir);
            } else if *is_dir {
                if let Some(log) = directory::parse_log_name(name) {
                    directory.logs.insert(log, None);
                    steps.push(DiskStep::List { path: directory.path(name) });
                }
            } else if SMALL_FILES.contains(&&**name) {
                steps.push(DiskStep::Read { path: directory.path(name), position: 0, length: u64::MAX });
            }
        }
        let has_meta = entries.iter().any(|entry| &*entry.name == META_PROPERTIES);
        if !has_meta {
            return self.on_new_directory(now, fx, dir);
        }
        self.env.cx(now, fx).disk(Owner::Boot(BootOp::ReadFiles(dir)), steps);
    }

    /// A directory is new. One that holds logs but does not say whose they are is left alone.
    fn on_new_directory(&mut self, now: Now, fx: &mut Effects, dir: DirIndex) {
        let directory = &mut self.directories[usize::from(dir)];
        if let Some(log) = directory.logs.keys().next() {
            let reason = format!(
                "{} contains logs (such as {log}) but no {META_PROPERTIES}; it is damaged or not \
                 a log directory: restore the file or use an empty directory",
                place(&self.env.config, dir)
            );
            return self.halt(fx, Reason::Refused(reason));
        }
        directory.standing = Standing::New;
        self.maybe_format(now, fx);
    }

    /// Takes possession of the new directories, once all others have said which cluster this node belongs to.
    fn maybe_format(&mut self, now: Now, fx: &mut Effects) {
        let mut online = self.directories.iter().filter(|directory| directory.is_online());
        let is_new = |directory: &Directory| directory.standing == Standing::New;
        if online.clone().any(|directory| directory.meta.is_none() && !is_new(directory)) {
            return;
        }
        let known = online.find_map(|directory| Some(directory.meta.as_ref()?.cluster_id.clone()));
        let new: Vec<DirIndex> =
            self.directories.iter().filter(|it| is_new(it)).map(|directory| directory.index).collect();
        let Some(first) = new.first() else { return };
        let config = &self.env.config;
        let drawn = (known.is_none() && config.is_own_quorum()).then(|| self.env.rng.uuid().into());
        let Some(cluster_id) = known.or_else(|| config.cluster_id.clone()).or(drawn) else {
            let place = place(&self.env.config, *first);
            let reason = format!(
                "{place} is not formatted, and this node is part of a multi-node cluster: set \
                 cluster.id to the id of that cluster"
            );
            return self.halt(fx, Reason::Refused(reason));
        };
        for dir in new {
            let meta = MetaProperties {
                cluster_id: cluster_id.clone(),
                node_id: self.env.config.node_id,
                directory_id: self.env.rng.uuid(),
            };
            let directory = &mut self.directories[usize::from(dir)];
            let steps = DiskStep::replace(&directory.path(META_PROPERTIES), vec![meta.encode()]);
            directory.meta = Some(meta);
            directory.is_new = true;
            directory.standing = Standing::Unread;
            self.env.cx(now, fx).disk(Owner::Boot(BootOp::Format(dir)), steps);
        }
    }

    fn on_files_read(
        &mut self,
        now: Now,
        fx: &mut Effects,
        dir: DirIndex,
        steps: &[DiskStep],
        done: DiskDone,
    ) {
        let mut reads = Vec::new();
        for (step, done) in steps.iter().zip(done) {
            let (DiskStep::Read { path, .. } | DiskStep::List { path }) = step else { continue };
            let refused = match done {
                StepDone::Read(content) => self.on_small_file(dir, &path.name, &content),
                StepDone::Listed(entries) => {
                    let holds = |entry: &DirEntry| entry.name.ends_with(".log") && entry.length > 0;
                    if entries.iter().any(holds) {
                        let log = directory::parse_log_name(&path.name)
                            .expect("only directories of logs were asked for their files");
                        self.directories[usize::from(dir)].written.insert(log);
                    }
                    let has_id = entries.iter().any(|entry| &*entry.name == "partition.metadata");
                    if has_id {
                        let path = crate::disk::Path::new(dir, format!("{}/partition.metadata", path.name));
                        reads.push(DiskStep::Read { path, position: 0, length: u64::MAX });
                    }
                    Ok(())
                }
                StepDone::Done => Ok(()),
            };
            if let Err(reason) = refused {
                return self.halt(fx, Reason::Refused(reason));
            }
        }
        self.maybe_format(now, fx);
        // The first round lists the log directories, the second one reads their topic ids.
        if !reads.is_empty() {
            return self.env.cx(now, fx).disk(Owner::Boot(BootOp::ReadFiles(dir)), reads);
        }
        self.remove_marker(now, fx, dir);
    }

    /// Takes in one small file of a directory.
    ///
    /// # Errors
    /// Why this directory is not to be used.
    fn on_small_file(&mut self, dir: DirIndex, name: &str, content: &Bytes) -> Result<(), String> {
        let directory = &mut self.directories[usize::from(dir)];
        if let Some((log, "partition.metadata")) = name.rsplit_once('/') {
            let log =
                directory::parse_log_name(log).expect("only directories of logs were asked for their files");
            directory.logs.insert(log, directory::parse_partition_metadata(content));
            return Ok(());
        }
        match name {
            META_PROPERTIES => {
                let meta = MetaProperties::parse(content).map_err(|problem| {
                    format!("{META_PROPERTIES} of {} is damaged: {problem}", place(&self.env.config, dir))
                })?;
                check_owner(dir, &self.env.config, &meta)?;
                self.check_siblings(dir, &meta)?;
                self.directories[usize::from(dir)].meta = Some(meta);
            }
            directory::BOOTSTRAP => directory.beginning = content.clone(),
            CLEAN_SHUTDOWN => {
                directory.clean = true;
                directory.previous_broker_epoch = directory::parse_marker(content);
            }
            BROKER_EPOCH => directory.synced_broker_epoch = directory::parse_epoch(content),
            directory::KAFKAS_LOGS => directory.from_kafka = directory::parse_names(content),
            "recovery-point-offset-checkpoint" => {
                // A file that cannot be read counts as empty: everything is recovered.
                take_greatest(&mut directory.recovery_points, read_offsets(content));
            }
            SYNCED_OFFSETS => {
                directory.has_synced_offsets = true;
                take_greatest(&mut directory.recovery_points, read_offsets(content));
            }
            "log-start-offset-checkpoint" => directory.log_start_offsets = read_offsets(content),
            directory::CLEANER_OFFSETS => {
                directory.first_dirty_offsets = read_offsets(content);
                directory.first_dirty_written = directory.first_dirty_offsets.clone();
            }
            "replication-offset-checkpoint" => directory.high_watermarks = read_offsets(content),
            other => unreachable!("the disk read {other}, which was not asked for"),
        }
        Ok(())
    }

    /// What a cluster that begins here begins with: the records in the file beside the metadata log; none if there is no file.
    ///
    /// # Errors
    /// The file is damaged, or was written for a release that this one cannot stand in for.
    pub(crate) fn beginning(&self) -> Result<Vec<MetadataRecord>, String> {
        let content = self.directories[0].beginning.clone();
        if content.is_empty() {
            return Ok(Vec::new());
        }
        let usable = quorum::read_snapshot(content)
            .and_then(|records| controller::check_beginning(&records).map(|()| records));
        usable.map_err(|problem| {
            let place = place(&self.env.config, 0);
            format!("{} of {place} cannot be used: {problem}; format a new directory", directory::BOOTSTRAP)
        })
    }

    /// Whether a directory goes with the others of this node.
    ///
    /// # Errors
    /// It is of another cluster, or a copy of another one.
    ///
    /// Kafka: `MetaPropertiesEnsemble.verify`.
    fn check_siblings(&self, dir: DirIndex, meta: &MetaProperties) -> Result<(), String> {
        for other in &self.directories {
            let Some(known) = other.meta.as_ref().filter(|_| other.index != dir) else { continue };
            let places = (place(&self.env.config, dir), place(&self.env.config, other.index));
            if known.cluster_id != meta.cluster_id {
                return Err(format!("{} and {} belong to different clusters", places.0, places.1));
            }
            if known.directory_id == meta.directory_id && meta.directory_id != Uuid::ZERO {
                let id = meta.directory_id;
                return Err(format!("{} and {} have the same directory.id {id}", places.0, places.1));
            }
        }
        Ok(())
    }

    /// The marker goes before any log is touched: it speaks of the last life, not of this one.
    fn remove_marker(&mut self, now: Now, fx: &mut Effects, dir: DirIndex) {
        let directory = &self.directories[usize::from(dir)];
        let mut steps: Vec<_> =
            directory.rubbish.iter().map(|name| DiskStep::RemoveDir { path: directory.path(name) }).collect();
        if directory.clean && !self.env.config.has_flaw(Flaw::CleanMarkerSurvivesLoad) {
            steps.push(DiskStep::Remove { path: directory.path(CLEAN_SHUTDOWN) });
        }
        if steps.is_empty() {
            return self.directory_ready(now, fx, dir);
        }
        steps.push(DiskStep::SyncDir { path: directory.root() });
        self.env.cx(now, fx).disk(Owner::Boot(BootOp::RemoveMarker(dir)), steps);
    }

    /// A directory is ours.
    fn directory_ready(&mut self, now: Now, fx: &mut Effects, dir: DirIndex) {
        assert_eq!(
            self.phase,
            Phase::Directories,
            "a directory can only become ready while directories are being read"
        );
        self.directories[usize::from(dir)].standing = Standing::Ready;
        self.maybe_open_metadata(now, fx);
    }

    /// Opens the metadata log once every directory is ours or has failed.
    pub(crate) fn maybe_open_metadata(&mut self, now: Now, fx: &mut Effects) {
        let mut online = self.directories.iter().filter(|directory| directory.is_online());
        if online.any(|directory| directory.standing != Standing::Ready) {
            return self.maybe_format(now, fx);
        }
        self.phase = Phase::Metadata;
        let clean = self.online().all(|directory| directory.clean || directory.is_added());
        fx.push(Effect::Observe(Event::Starting { clean }));
        self.arm_retention(now);
        self.arm_compaction(now);
        self.arm_first_scrub(now);
        self.arm_idle_check(now);
        self.arm_producer_expiry(now);
        self.arm_isr_check(now);
        for dir in self.online_indexes() {
            self.arm_checkpoint(now, dir);
        }
        let name = TopicPartition { topic: METADATA_TOPIC.into(), partition: 0 };
        if let Err(reason) = self.check_metadata(&name) {
            return self.halt(fx, Reason::Refused(reason));
        }
        self.open_log(now, fx, name, METADATA_PARTITION);
    }

    /// Whether the metadata log is where it has to be.
    ///
    /// # Errors
    /// It is elsewhere, or is not there although logs are: none is made before its topic is in the metadata. Only a
    /// broker with a new directory for its metadata can do without: a quorum of others has them.
    ///
    /// Kafka: `KafkaRaftServer.initializeLogDirs`.
    fn check_metadata(&self, name: &TopicPartition) -> Result<(), String> {
        let config = &self.env.config;
        let mut others = self.online().skip(1);
        if let Some(other) = others.find(|directory| directory.logs.contains_key(name)) {
            return Err(format!(
                "{} contains {name}, but the metadata log directory is {}: set metadata.log.dir",
                place(config, other.index),
                place(config, 0)
            ));
        }
        let first = &self.directories[0];
        let log = self.online().find_map(|directory| directory.logs.keys().next());
        match log {
            Some(log) if !first.logs.contains_key(name) && (config.roles.controller || !first.is_new) => {
                Err(format!("the data directory contains logs (such as {log}) but no {name}: {RESTORE}"))
            }
            _ => Ok(()),
        }
    }

    /// The controller has let this broker in: clients are served.
    pub(crate) fn serve(&mut self, now: Now, fx: &mut Effects) {
        assert_eq!(self.phase, Phase::Logs, "a broker can only begin to serve while it opens its logs");
        self.phase = Phase::Serving;
        // Checkpoints of the last life may speak of topics that were deleted since.
        for dir in self.online_indexes() {
            self.forget_names(now, fx, dir);
        }
        fx.push(Effect::Observe(Event::Ready));
    }

    /// Arms the next round of checkpoints of a directory.
    pub(crate) fn arm_checkpoint(&mut self, now: Now, dir: DirIndex) {
        let interval = self.env.config.checkpoint_interval_ms.max(1);
        self.env.timers.arm(Timer::Checkpoint(dir), now.monotonic.after_ms(interval));
    }
}

/// A log directory as whoever configured it knows it.
fn place(config: &crate::config::Config, dir: DirIndex) -> String {
    let name = config.log_dir_names.get(usize::from(dir));
    name.map_or_else(|| format!("log directory {dir}"), |name| String::from(&**name))
}

/// Whether a directory belongs to this node.
///
/// # Errors
/// Whose it is instead.
fn check_owner(dir: DirIndex, config: &crate::config::Config, meta: &MetaProperties) -> Result<(), String> {
    let theirs = &meta.cluster_id;
    // Padding of base64 was never written down.
    let is_other = |expected: &&ClusterId| {
        let text = expected.text();
        text != theirs.text() && text.strip_suffix("==") != Some(&*theirs.text())
    };
    if let Some(expected) = config.cluster_id.as_ref().filter(is_other) {
        return Err(format!(
            "{} belongs to cluster {theirs}, not to {expected}; use another directory",
            place(config, dir)
        ));
    }
    if meta.node_id != config.node_id {
        let (theirs, ours) = (meta.node_id, config.node_id);
        return Err(format!(
            "{} belongs to node {theirs}, not to node {ours}; use another directory or set \
             node.id={theirs}",
            place(config, dir)
        ));
    }
    Ok(())
}

/// Of two checkpoints of recovery points, what is newer of each log.
fn take_greatest(known: &mut SortedMap<TopicPartition, Offset>, read: SortedMap<TopicPartition, Offset>) {
    for (log, offset) in read {
        let known = known.entry(log).or_default();
        *known = offset.max(*known);
    }
}

fn read_offsets(content: &Bytes) -> SortedMap<TopicPartition, Offset> {
    checkpoint::parse_offsets(content).unwrap_or_default().into_iter().collect()
}
