//! The cluster as the planner sees it, and the moves that change it.

use std::collections::BTreeMap;

use klamm_common::types::BrokerId;
use klamm_wire::Str;
use serde::{Deserialize, Serialize};

/// Brokers and partitions at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Model {
    /// Ordered by id. A broker that has a replica is listed, even if it is no longer registered.
    pub brokers: Vec<Broker>,
    /// Ordered by topic and index.
    pub partitions: Vec<Partition>,
}

/// A broker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Broker {
    /// `node.id`.
    pub id: BrokerId,
    /// The advertised host.
    pub host: Str,
    /// `broker.rack`. A broker without one counts as a rack of its own.
    pub rack: Option<Str>,
    /// Whether it is registered and not fenced.
    pub is_online: bool,
    /// Its log directories. Empty if it has not described them; it then receives no replica.
    pub disks: Vec<Disk>,
    /// Its inbound network capacity in bytes per second.
    pub inbound_capacity: Option<u64>,
    /// Its outbound network capacity in bytes per second.
    pub outbound_capacity: Option<u64>,
    /// Replicas in its log directories that belong to no listed topic. The client may lack the permission to describe them.
    pub unlisted_replicas: usize,
}

/// A log directory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Disk {
    /// Its path on the broker.
    pub path: Str,
    /// The size of its volume in bytes.
    pub capacity: Option<u64>,
    /// The part of the capacity that other files use.
    pub reserved: u64,
    /// Whether it has failed.
    pub is_offline: bool,
    /// Whether `cordoned.log.dirs` names it (KIP-1066).
    pub is_cordoned: bool,
}

/// A partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Partition {
    /// The name of its topic.
    pub topic: Str,
    /// The id of its topic, as text.
    pub topic_id: Str,
    /// Its index in the topic.
    pub index: i32,
    /// The preferred leader first. During a reassignment, the target replicas.
    pub replicas: Vec<Replica>,
    /// The current leader.
    pub leader: Option<BrokerId>,
    /// The bytes of its largest replica.
    pub size: u64,
    /// Bytes per second from producers.
    pub bytes_in: u64,
    /// Bytes per second to consumers.
    pub bytes_out: u64,
    /// Whether a reassignment is in progress.
    pub is_reassigning: bool,
    /// `min.insync.replicas`, if it was read.
    pub min_insync_replicas: Option<usize>,
}

/// A replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Replica {
    /// Its broker.
    pub broker: BrokerId,
    /// An index into [`Broker::disks`], if it is known.
    pub disk: Option<usize>,
    /// Whether it is in the ISR.
    pub is_in_sync: bool,
    /// Whether its broker is down or its disk has failed.
    pub is_offline: bool,
}

/// One change of one partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Move {
    /// The name of the topic.
    pub topic: Str,
    /// The id of the topic. A topic that is deleted and created again is not moved.
    pub topic_id: Str,
    /// The index of the partition.
    pub partition: i32,
    /// The bytes of one replica.
    pub size: u64,
    /// Why the planner has chosen it.
    pub reason: Str,
    /// What changes.
    pub change: Change,
}

/// The change that a [`Move`] makes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Change {
    /// Other replicas, another order, or only another leader.
    Replicas {
        /// The replicas before.
        from: Vec<BrokerId>,
        /// The replicas afterwards.
        to: Vec<BrokerId>,
        /// The leader before.
        old_leader: Option<BrokerId>,
        /// Whether the first replica of `to` must become the leader.
        elects: bool,
        /// The log directories of new replicas, on brokers that have several.
        directories: Vec<(BrokerId, Str)>,
    },
    /// Another log directory of the same broker.
    Disk {
        /// The broker.
        broker: BrokerId,
        /// The directory before.
        from: Str,
        /// The directory afterwards.
        to: Str,
    },
}

/// What one broker holds and serves.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct BrokerLoad {
    /// The number of replicas.
    pub replicas: u64,
    /// The number of partitions that it leads.
    pub leaders: u64,
    /// The bytes of its replicas.
    pub bytes: u64,
    /// The number of replicas and their bytes, for each of [`Broker::disks`].
    pub disks: Vec<(u64, u64)>,
    /// Bytes per second from producers.
    pub leader_bytes_in: u64,
    /// Bytes per second from leaders.
    pub follower_bytes_in: u64,
    /// Bytes per second to consumers and followers.
    pub bytes_out: u64,
    /// The same if it led all its partitions.
    pub potential_bytes_out: u64,
}

impl Model {
    /// The position of a broker in [`Model::brokers`].
    pub fn position(&self, broker: BrokerId) -> Option<usize> {
        self.brokers.binary_search_by_key(&broker, |it| it.id).ok()
    }

    /// The broker with this id.
    pub fn broker(&self, id: BrokerId) -> Option<&Broker> {
        self.position(id).map(|position| &self.brokers[position])
    }

    /// The load of each of [`Model::brokers`].
    pub fn loads(&self) -> Vec<BrokerLoad> {
        let empty = |it: &Broker| BrokerLoad { disks: vec![(0, 0); it.disks.len()], ..BrokerLoad::default() };
        let mut loads: Vec<_> = self.brokers.iter().map(empty).collect();
        for partition in &self.partitions {
            for replica in &partition.replicas {
                if let Some(position) = self.position(replica.broker) {
                    loads[position].add(partition, replica);
                }
            }
        }
        loads
    }

    /// The cluster once these moves have finished.
    #[must_use]
    pub fn after(&self, moves: &[Move]) -> Self {
        let mut model = self.clone();
        for it in moves {
            let wanted = (&it.topic, it.partition);
            if let Ok(position) = model.partitions.binary_search_by(|it| (&it.topic, it.index).cmp(&wanted)) {
                self.change(&mut model.partitions[position], &it.change);
            }
        }
        model
    }

    fn change(&self, partition: &mut Partition, change: &Change) {
        let disk = |broker, path: &Str| self.broker(broker)?.disks.iter().position(|it| it.path == *path);
        match change {
            Change::Replicas { to, elects, directories, .. } => {
                let chosen: BTreeMap<_, _> =
                    directories.iter().map(|(id, path)| (*id, disk(*id, path))).collect();
                let replica = |&broker: &BrokerId| {
                    let disk = chosen.get(&broker).copied().unwrap_or(Some(0));
                    let new = Replica { broker, disk, is_in_sync: true, is_offline: false };
                    partition.replicas.iter().find(|it| it.broker == broker).copied().unwrap_or(new)
                };
                partition.replicas = to.iter().map(replica).collect();
                if *elects || partition.leader.is_some_and(|leader| !to.contains(&leader)) {
                    partition.leader = partition.replicas.iter().find(|it| it.is_in_sync).map(|it| it.broker);
                }
            }
            Change::Disk { broker, to, .. } => {
                if let Some(replica) = partition.replicas.iter_mut().find(|it| it.broker == *broker) {
                    replica.disk = disk(*broker, to);
                }
            }
        }
    }
}

impl Broker {
    /// The capacity of its disks that work, if that of each is known.
    pub fn disk_capacity(&self) -> Option<u64> {
        let working = self.disks.iter().filter(|disk| !disk.is_offline);
        working.map(|disk| disk.capacity).sum::<Option<u64>>().filter(|bytes| *bytes > 0)
    }

    /// Whether all its log directories are cordoned.
    pub fn is_cordoned(&self) -> bool {
        !self.disks.is_empty() && self.disks.iter().all(|disk| disk.is_cordoned)
    }
}

impl Disk {
    /// The bytes that replicas can use.
    pub fn available(&self) -> Option<u64> {
        self.capacity.map(|capacity| capacity.saturating_sub(self.reserved))
    }
}

impl Partition {
    /// The brokers of its replicas.
    pub fn brokers(&self) -> Vec<BrokerId> {
        self.replicas.iter().map(|replica| replica.broker).collect()
    }

    /// Bytes per second that its leader sends to consumers and followers, if there are this many replicas.
    pub(crate) fn leader_bytes_out(&self, replicas: usize) -> u64 {
        self.bytes_out + self.bytes_in * replicas.saturating_sub(1) as u64
    }
}

impl BrokerLoad {
    fn add(&mut self, partition: &Partition, replica: &Replica) {
        let bytes_out = partition.leader_bytes_out(partition.replicas.len());
        self.replicas += 1;
        self.bytes += partition.size;
        self.potential_bytes_out += bytes_out;
        if let Some((replicas, bytes)) = replica.disk.and_then(|disk| self.disks.get_mut(disk)) {
            *replicas += 1;
            *bytes += partition.size;
        }
        if partition.leader == Some(replica.broker) {
            self.leaders += 1;
            self.leader_bytes_in += partition.bytes_in;
            self.bytes_out += bytes_out;
        } else {
            self.follower_bytes_in += partition.bytes_in;
        }
    }
}

impl Move {
    /// The brokers that receive a new replica.
    pub fn destinations(&self) -> impl Iterator<Item = BrokerId> {
        let (from, to): (&[BrokerId], &[BrokerId]) = match &self.change {
            Change::Replicas { from, to, .. } => (from, to),
            Change::Disk { .. } => (&[], &[]),
        };
        to.iter().copied().filter(move |broker| !from.contains(broker))
    }

    /// The bytes that it copies, between brokers or between disks.
    pub fn bytes(&self) -> u64 {
        match self.change {
            Change::Replicas { .. } => self.size.saturating_mul(self.destinations().count() as u64),
            Change::Disk { .. } => self.size,
        }
    }

    /// Which limit on concurrency applies to it.
    pub fn kind(&self) -> MoveKind {
        match &self.change {
            Change::Disk { .. } => MoveKind::Disk,
            Change::Replicas { from, to, .. }
                if from.len() == to.len() && self.destinations().next().is_none() =>
            {
                MoveKind::Leader
            }
            Change::Replicas { .. } => MoveKind::Replica,
        }
    }
}

/// The kinds of moves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum MoveKind {
    /// The set of replicas changes.
    Replica,
    /// A replica moves between the disks of its broker.
    Disk,
    /// Only the leader or the order of the replicas changes.
    Leader,
}

/// The size of a list of moves.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Totals {
    /// Partitions whose set of replicas changes.
    pub reassignments: u64,
    /// Replicas that are copied to another broker.
    pub copies: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Replicas that move to another disk of their broker.
    pub disk_moves: u64,
    /// Their bytes.
    pub disk_bytes: u64,
    /// Partitions that only get another leader.
    pub leader_moves: u64,
}

impl Totals {
    /// Counts these moves.
    pub fn of<'a>(moves: impl IntoIterator<Item = &'a Move>) -> Self {
        let mut totals = Self::default();
        for it in moves {
            match it.kind() {
                MoveKind::Replica => {
                    totals.reassignments += 1;
                    totals.copies += it.destinations().count() as u64;
                    totals.bytes = totals.bytes.saturating_add(it.bytes());
                }
                MoveKind::Disk => {
                    totals.disk_moves += 1;
                    totals.disk_bytes = totals.disk_bytes.saturating_add(it.bytes());
                }
                MoveKind::Leader => totals.leader_moves += 1,
            }
        }
        totals
    }
}
