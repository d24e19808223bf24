//! The logs of a broker: which directory each lies in, which belong to nobody, and when they can be used.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use klamm_wire::Uuid;

use crate::disk::{BootOp, DirIndex, DiskStep, Owner};
use crate::edge::{Effect, Effects};
use crate::event::{Event, Reason};
use crate::image::is_reserved_directory;
use crate::log::{LogName, Opening};
use crate::node::directory::Directory;
use crate::node::metadata::Metadata;
use crate::node::{Node, Phase, Task};
use crate::replica::Partition;
use crate::sorted::SortedMap;
use crate::time::Now;
use crate::types::{METADATA_PARTITION, TopicIdPartition, TopicPartition};

impl Node {
    /// Opens the log if its directory exists, creates it else.
    pub(crate) fn open_log(
        &mut self,
        now: Now,
        fx: &mut Effects,
        name: TopicPartition,
        id: TopicIdPartition,
    ) {
        assert!(!self.partitions.contains_key(&id), "{name} is already open");
        if !self.opening.insert(id) && self.unnamed.iter().any(|(_, other)| *other == id) {
            return; // It waits for its name already.
        }
        self.release_name(now, fx, &name);
        let is_taken = self.is_name_taken(&name) || self.deleting.contains_key(&id);
        if self.phase >= Phase::Logs && is_taken {
            self.unnamed.push((name, id));
            return self.hasten_deletion(now, fx, id);
        }
        let config = if id == METADATA_PARTITION {
            Metadata::log_config(&self.env.config)
        } else {
            self.env.image.topic_config(&self.env.config, &name.topic)
        };
        let Some(dir) = self.home_of(&name, id) else { return self.leave_offline(fx, id) };
        let directory = &mut self.directories[usize::from(dir)];
        let found = directory.logs.remove(&name);
        let exists = match found {
            Some(Some(_)) => true,
            // Kafka's log of metadata has no file that says whose it is.
            Some(None) => id == METADATA_PARTITION && directory.written.contains(&name),
            None => false,
        };
        directory.held += usize::from(id != METADATA_PARTITION);
        if !exists {
            directory.forget(&name);
        }
        let log = LogName { partition: name.clone(), id, dir };
        let recovery_point = directory.recovery_points.get(&name).copied();
        // Nobody else has the records of the only voter.
        let is_sole_copy = id == METADATA_PARTITION && self.env.config.is_own_quorum();
        let opening = Opening {
            clean: directory.clean,
            recovery_point,
            log_start_offset: directory.log_start_offsets.get(&name).copied(),
            first_dirty_offset: directory.first_dirty_offsets.get(&name).copied(),
            truncate_to: None,
            synced_end: recovery_point.unwrap_or(0),
            must_reach: recovery_point.filter(|_| is_sole_copy).unwrap_or(0),
            is_copy: false,
            // That of the metadata log stands in none of its records.
            leader_epoch: self.env.image.partition(id).map(|state| state.leader_epoch),
            // The metadata log is never compacted, and may be there before a first registration without being Kafka's.
            is_from_kafka: id != METADATA_PARTITION && directory.from_kafka.contains(&name),
        };
        // A lower bound: what was committed stays so.
        let high_watermark = directory.high_watermarks.get(&name).copied().unwrap_or(0);
        let mut cx = self.env.cx(now, fx);
        let partition = match exists {
            true => Partition::open(&mut cx, log, config, opening, high_watermark),
            // Or its creation was cut off: there is a directory, and nothing in it yet.
            false => Partition::create(&mut cx, log, config),
        };
        self.partitions.insert(id, partition);
    }

    /// The log of a partition may be in a directory that has failed: it is not made anew elsewhere.
    fn leave_offline(&mut self, fx: &mut Effects, id: TopicIdPartition) {
        self.opening.remove(&id);
        self.offline.replicas.insert(id, None);
        self.end_opening(fx, id);
    }

    /// A log can be read and written. It is used once the controller knows which directory it lies in: what counts is
    /// never in one that could fail without the controller knowing what is gone with it.
    pub(crate) fn on_opened(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        assert!(self.opening.contains(&id), "{id:?} was opened without being asked for");
        self.end_turn(id);
        if self.phase == Phase::Stopping {
            self.opening.remove(&id);
            return self.close_log(now, fx, id);
        }
        if id == METADATA_PARTITION {
            self.opening.remove(&id);
            return self.on_metadata_opened(now, fx);
        }
        if let Some(lost) = self.partitions[&id].log.lost() {
            self.on_loss(fx, id, lost);
        }
        self.resume_repair(now, id);
        self.maybe_use(now, fx, id);
    }

    /// Uses a log that is open, if the controller knows its directory.
    pub(crate) fn maybe_use(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let is_open = self.partitions.get(&id).is_some_and(|partition| partition.log.is_open());
        if !is_open {
            return;
        }
        if !self.compare_directory(id) {
            // The replica needs the other brokers to restore its log, and they may need this one.
            if self.last_eligible(id).is_some() {
                self.maybe_ask_in(now, fx);
            }
            return;
        }
        self.opening.remove(&id);
        self.partitions.get_mut(&id).expect("it is open").be_placed();
        self.apply_partition_state(now, fx, id);
        self.follow_up_damage(now, fx, id);
        self.end_opening(fx, id);
        self.maybe_ask_in(now, fx);
        self.on_used(now, fx, id);
    }

    /// A partition is open, or never will be: the next one has its turn, and creations are answered that have waited for no other.
    pub(crate) fn end_opening(&mut self, fx: &mut Effects, id: TopicIdPartition) {
        self.end_turn(id);
        for (waiting, ..) in &mut self.held {
            waiting.remove(&id);
        }
        let ready: Vec<_> = self.held.extract_if(.., |(waiting, ..)| waiting.is_empty()).collect();
        for (_, ticket, response) in ready {
            self.answer(fx, ticket, response);
        }
    }

    /// The broker is registered: removes what belongs to no partition of this cluster, then opens the rest.
    pub(crate) fn open_logs(&mut self, now: Now, fx: &mut Effects) {
        assert_eq!(self.phase, Phase::Registering, "logs are opened only while the broker registers");
        self.phase = Phase::Logs;
        self.take_live_config();
        for key in self.env.image.overrides(&self.own_resource()).keys() {
            if let Some(listener) = self.listener_of_store(key) {
                self.agenda.add_once(Task::ExchangeStores(listener));
            }
        }
        self.sort_out(now, fx);
    }

    /// Takes away what has no place here by the metadata as it is now, then opens the rest.
    fn sort_out(&mut self, now: Now, fx: &mut Effects) {
        let (image, me) = (&self.env.image, self.env.config.node_id);
        let owner = |name: &TopicPartition, id: &Option<Uuid>| {
            let topic = image.topic(&name.topic).filter(|topic| id.is_none_or(|id| id == topic.id))?;
            topic.partitions.get(&name.partition)
        };
        // Given to other brokers while this one was away: they hold it, as the metadata says.
        let is_here = |name: &TopicPartition, id: &Option<Uuid>| {
            owner(name, id).is_some_and(|partition| partition.replicas.contains(&me))
        };
        let mut cleared: SortedMap<DirIndex, Misplaced> = SortedMap::new();
        for directory in self.directories.iter_mut().filter(|directory| directory.is_online()) {
            let misplaced = cleared.entry(directory.index).or_default();
            misplaced.strays =
                directory.logs.take_if(|name, id| owner(name, id).is_none()).into_iter().collect();
            misplaced.moved = directory.logs.take_if(|name, id| !is_here(name, id)).into_iter().collect();
        }
        for (name, dir) in self.superfluous_copies() {
            self.directories[usize::from(dir)].logs.remove(&name);
            cleared.entry(dir).or_default().copies.push(name);
        }
        for (dir, misplaced) in cleared {
            self.clear(now, fx, dir, misplaced);
        }
        self.maybe_open_assigned(now, fx);
    }

    /// Logs that lie in several directories, without the one that counts: the controller has named its directory, or
    /// knows of none, and then nobody has relied on any of them. It happens where a directory fails while a log is made in
    /// it, and the log is made again elsewhere.
    ///
    /// Kafka refuses to start, and lets the operator choose.
    fn superfluous_copies(&self) -> Vec<(TopicPartition, DirIndex)> {
        let mut places: SortedMap<&TopicPartition, Vec<&Directory>> = SortedMap::new();
        for directory in self.online() {
            directory.logs.keys().for_each(|name| places.entry(name).or_default().push(directory));
        }
        let mut superfluous = Vec::new();
        for (name, places) in places.into_iter().filter(|(_, places)| places.len() > 1) {
            let topic =
                self.env.image.topic(&name.topic).expect("logs without a topic were set aside before");
            let known = self.known_directory(topic.partition(name.partition));
            let named = places.iter().find(|directory| directory.id() == Some(known));
            let whole = || places.iter().find(|directory| directory.logs[name].is_some()).or(places.first());
            let kept = named.or_else(|| whole().filter(|_| is_reserved_directory(known)));
            let Some(kept) = kept.map(|directory| directory.index) else { continue };
            let others = places.iter().filter(|directory| directory.index != kept);
            superfluous.extend(others.map(|directory| (name.clone(), directory.index)));
        }
        superfluous
    }

    /// Takes away from a directory what has no place there.
    fn clear(&mut self, now: Now, fx: &mut Effects, dir: DirIndex, misplaced: Misplaced) {
        let Misplaced { strays, moved, copies } = misplaced;
        if strays.is_empty() && moved.is_empty() && copies.is_empty() {
            return;
        }
        let directory = &mut self.directories[usize::from(dir)];
        directory.clearing = true;
        // Set aside, not removed: the cut-off deletion of a topic leaves them, but so would metadata that was lost.
        let mut steps: Vec<_> = strays
            .iter()
            .map(|(name, id)| DiskStep::Rename {
                from: directory.path(&format!("{name}")),
                to: directory.path(&stray_name(name, id.unwrap_or(Uuid::ZERO))),
            })
            .collect();
        let removed = moved.iter().map(|(name, _)| name).chain(&copies);
        steps.extend(removed.map(|name| DiskStep::RemoveDir { path: directory.path(&format!("{name}")) }));
        steps.push(DiskStep::SyncDir { path: directory.root() });
        let told = strays.into_iter().map(|(name, _)| (name, false));
        for (partition, is_removed) in told.chain(moved.into_iter().map(|(name, _)| (name, true))) {
            fx.push(Effect::Observe(Event::StrayLog { partition, is_removed }));
        }
        for partition in copies {
            fx.push(Effect::Observe(Event::CopyRemoved { partition, dir }));
        }
        self.env.cx(now, fx).disk(Owner::Boot(BootOp::RemoveStray(dir)), steps);
    }

    /// What has no place in a directory is gone from it, or the directory has failed.
    pub(crate) fn on_cleared(&mut self, now: Now, fx: &mut Effects, dir: DirIndex) {
        self.directories[usize::from(dir)].clearing = false;
        // The node may stop meanwhile.
        if self.phase == Phase::Logs && !self.is_clearing() {
            // Topics may have gone meanwhile.
            self.sort_out(now, fx);
        }
    }

    /// Whether logs that have no place here are on their way out of a directory.
    pub(crate) fn is_clearing(&self) -> bool {
        self.online().any(|directory| directory.clearing)
    }

    /// Opens what is assigned to this broker, once its directories hold nothing else.
    fn maybe_open_assigned(&mut self, now: Now, fx: &mut Effects) {
        if !self.is_clearing() {
            self.open_assigned(now, fx);
        }
    }

    fn open_assigned(&mut self, now: Now, fx: &mut Effects) {
        let node_id = self.env.config.node_id;
        let mut assigned = SortedMap::new();
        for topic in self.env.image.topics() {
            for (index, partition) in &topic.partitions {
                if partition.replicas.contains(&node_id) {
                    let id = TopicIdPartition { topic_id: topic.id, partition: *index };
                    assigned.insert(id, TopicPartition { topic: topic.name.clone(), partition: *index });
                }
            }
        }
        if let Some(reason) = assigned.values().find_map(|name| self.nameless(name)) {
            return self.halt(fx, Reason::Refused(reason));
        }
        for (id, name) in assigned {
            if !self.partitions.contains_key(&id) && !self.offline.replicas.contains_key(&id) {
                self.open_log(now, fx, name, id);
            }
        }
        self.maybe_ask_in(now, fx);
    }
}

impl Node {
    /// Why the log of that name is not touched, if it holds records and does not say whose they are. A log whose creation was
    /// cut off holds none.
    fn nameless(&self, name: &TopicPartition) -> Option<String> {
        let mut online = self.online();
        let is_nameless = |it: &&Directory| it.logs.get(name) == Some(&None) && it.written.contains(name);
        let directory = online.find(is_nameless)?;
        let place = directory.path(&format!("{name}"));
        Some(format!(
            "{} in log directory {} contains records, but its partition.metadata is missing or \
             damaged: restore that file, or move the directory away so that the partition is \
             copied from another replica",
            place.name, directory.index
        ))
    }
}

/// Logs that have no place in the directory they were found in.
#[derive(Debug, Default)]
struct Misplaced {
    /// They belong to no topic of the cluster.
    strays: Vec<(TopicPartition, Option<Uuid>)>,
    /// They were given to other brokers.
    moved: Vec<(TopicPartition, Option<Uuid>)>,
    /// They count in another directory.
    copies: Vec<TopicPartition>,
}

/// Kafka's name for a log that belongs to no topic of the cluster, within the 255 bytes of a file name.
fn stray_name(name: &TopicPartition, id: Uuid) -> String {
    let hex: String = id.0.iter().map(|byte| format!("{byte:02x}")).collect();
    let suffix = format!("-{}.{hex}-stray", name.partition);
    let room = 255 - suffix.len();
    let topic: String = name.topic.chars().take(room).collect();
    topic + &suffix
}
