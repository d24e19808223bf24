//! What has happened to the cluster lately, told from the records of the metadata log.
//!
//! Every node applies the same records, so each tells the same story, whoever was the controller. Nothing is decided by it, and it
//! is kept in memory only: a node that starts tells what came after its snapshot.

use alloc::collections::VecDeque;
use alloc::string::ToString as _;
use alloc::sync::Arc;
use alloc::vec::Vec;

use klamm_wire::Str;
use klamm_wire::metadata_records::{ConfigRecord, MetadataRecord, PartitionChangeRecord};

use crate::config::Config;
use crate::flaw::Flaw;
use crate::image::{BROKER_RESOURCE, GROUP_RESOURCE, MetadataImage, PartitionState, TOPIC_RESOURCE};
use crate::sorted::SortedMap;
use crate::types::{BrokerId, Offset, TopicIdPartition, TopicPartition};

/// So many moments are kept; the oldest are forgotten first.
const MOMENTS_MAX: usize = 1_000;
/// Changes of one kind that are this close to each other are one moment: the failure of a broker changes thousands of partitions.
const TOGETHER_MS: i64 = 1_000;
/// So many of the newest moments are looked at for one that a change belongs to.
const OPEN_MAX: usize = 16;
/// A moment names so many partitions or topics, and counts the others.
const NAMED_MAX: usize = 100;

/// What has happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Happening {
    /// A broker has started and is not let in yet.
    BrokerStarted(BrokerId),
    /// A broker serves from now on.
    BrokerServes(BrokerId),
    /// A broker is left out: it was silent, or has stopped.
    BrokerFenced(BrokerId),
    /// A broker hands over what it leads, and is about to stop.
    BrokerStops(BrokerId),
    /// A broker was taken out of the cluster.
    BrokerRemoved(BrokerId),
    /// A broker has fewer log directories than before.
    DirectoryLost(BrokerId),
    /// Partitions have another leader.
    LeaderElected {
        /// Who led before; `None` if nobody did.
        from: Option<BrokerId>,
        /// Who leads.
        to: BrokerId,
        /// The new leader was neither in sync nor eligible: acknowledged records may be lost.
        is_unclean: bool,
    },
    /// Partitions have no leader: nobody can read or write them.
    LeaderLost(BrokerId),
    /// A replica is in sync no more, and does not count for what is committed.
    LeftIsr(BrokerId),
    /// A replica is in sync.
    JoinedIsr(BrokerId),
    /// A reassignment of partitions has started.
    ReassignmentStarted,
    /// A reassignment was cancelled before it completed.
    ReassignmentCancelled,
    /// Partitions have new replicas: a reassignment has completed.
    ReplicasChanged,
    /// Topics were created.
    TopicCreated,
    /// Topics were deleted.
    TopicDeleted,
    /// A setting was changed, or taken back.
    SettingChanged {
        /// What it belongs to: `topic orders`, `broker 1`, `all brokers`.
        of: Str,
        /// Its name. Values may be secret.
        key: Str,
    },
    /// The cluster works at another level of a feature.
    FeatureChanged {
        /// For example `metadata.version`.
        name: Str,
        /// 0 is off.
        level: i16,
    },
}

/// Something that has happened, to one or many.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Moment {
    /// Wall clock of the controller, in milliseconds since 1970: when it began.
    pub at_ms: i64,
    /// Place of the first record in the metadata log.
    pub offset: Offset,
    /// What it was.
    pub what: Happening,
    /// The partitions or topics that it is about: the first hundred of them.
    pub names: Vec<Str>,
    /// How many there are.
    pub count: usize,
    /// What has ended with it had lasted so long, in milliseconds: partitions had no leader (the longest of them), a broker was away.
    pub after_ms: Option<i64>,
}

/// The newest moments, oldest first.
#[derive(Clone, Debug, Default)]
pub(crate) struct Timeline {
    moments: VecDeque<Arc<Moment>>,
    /// Since when brokers are away.
    away: SortedMap<BrokerId, i64>,
    /// Since when partitions have no leader.
    leaderless: SortedMap<TopicIdPartition, i64>,
}

impl Timeline {
    /// What is kept, oldest first.
    pub(crate) fn moments(&self) -> Vec<Arc<Moment>> {
        self.moments.iter().cloned().collect()
    }

    /// A snapshot has taken the place of records that were never seen: what has ended in them is over.
    pub(crate) fn adopt(&mut self, image: &MetadataImage) {
        self.away.retain(|id, _| image.brokers.contains_key(id) && !image.is_active(*id));
        self.leaderless.retain(|id, _| image.partition(*id).is_some_and(|state| state.leader.is_none()));
    }

    /// Brokers that are told to be away, and partitions to have no leader.
    pub(crate) fn outages(&self) -> (Vec<BrokerId>, Vec<TopicIdPartition>) {
        (self.away.keys().copied().collect(), self.leaderless.keys().copied().collect())
    }

    /// A record is about to change `image`.
    pub(crate) fn note(
        &mut self,
        config: &Config,
        image: &MetadataImage,
        (at_ms, offset): (i64, Offset),
        record: &MetadataRecord,
    ) {
        // What belongs to the birth of a cluster or of a topic is no change.
        match record {
            MetadataRecord::Config(_) | MetadataRecord::FeatureLevel(_) if image.brokers.is_empty() => return,
            MetadataRecord::Config(config) if self.is_new_topic(at_ms, config) => return,
            _ => {}
        }
        let mut tell = |what, name: Option<Str>, after_ms| self.add((at_ms, offset), what, name, after_ms);
        match record {
            MetadataRecord::RegisterBroker(it) => {
                tell(Happening::BrokerStarted(it.broker_id), None, None);
                // One that is new was never missed.
                if image.brokers.contains_key(&it.broker_id) {
                    self.away.entry(it.broker_id).or_insert(at_ms);
                }
            }
            MetadataRecord::UnregisterBroker(it) => {
                tell(Happening::BrokerRemoved(it.broker_id), None, None);
                self.away.remove(&it.broker_id);
            }
            MetadataRecord::FenceBroker(it) => self.fence(image, (at_ms, offset), it.id, true),
            MetadataRecord::UnfenceBroker(it) => self.fence(image, (at_ms, offset), it.id, false),
            MetadataRecord::BrokerRegistrationChange(it) => {
                let Some(broker) = image.brokers.get(&it.broker_id) else { return };
                if it.in_controlled_shutdown == 1 && !broker.in_controlled_shutdown {
                    tell(Happening::BrokerStops(broker.id), None, None);
                    self.away.entry(broker.id).or_insert(at_ms);
                }
                if !it.log_dirs.is_empty() && it.log_dirs.len() < broker.log_dirs.len() {
                    self.add((at_ms, offset), Happening::DirectoryLost(broker.id), None, None);
                }
                if it.fenced != 0 {
                    self.fence(image, (at_ms, offset), it.broker_id, it.fenced == 1);
                }
            }
            MetadataRecord::PartitionChange(change) => {
                self.note_change(config, image, (at_ms, offset), change);
            }
            MetadataRecord::Topic(topic) => tell(Happening::TopicCreated, Some(topic.name.clone()), None),
            MetadataRecord::RemoveTopic(removed) => {
                let Some(topic) = image.topic_by_id(removed.topic_id) else { return };
                tell(Happening::TopicDeleted, Some(topic.name.clone()), None);
                self.leaderless.retain(|id, _| id.topic_id != removed.topic_id);
            }
            MetadataRecord::Config(it) => {
                let of = match it.resource_type {
                    BROKER_RESOURCE if it.resource_name.is_empty() => "all brokers".into(),
                    BROKER_RESOURCE => alloc::format!("broker {}", it.resource_name).into(),
                    TOPIC_RESOURCE => alloc::format!("topic {}", it.resource_name).into(),
                    GROUP_RESOURCE => alloc::format!("group {}", it.resource_name).into(),
                    _ => it.resource_name.clone(),
                };
                tell(Happening::SettingChanged { of, key: it.name.clone() }, None, None);
            }
            MetadataRecord::FeatureLevel(it) => {
                let (name, level) = (it.name.clone(), it.feature_level);
                tell(Happening::FeatureChanged { name, level }, None, None);
            }
            _ => {}
        }
    }

    fn is_new_topic(&self, at_ms: i64, config: &ConfigRecord) -> bool {
        let creations =
            self.moments.iter().rev().take(OPEN_MAX).filter(|it| it.what == Happening::TopicCreated);
        let mut recent = creations.filter(|it| at_ms.abs_diff(it.at_ms) <= TOGETHER_MS.unsigned_abs());
        config.resource_type == TOPIC_RESOURCE && recent.any(|it| it.names.contains(&config.resource_name))
    }

    fn fence(&mut self, image: &MetadataImage, at: (i64, Offset), id: BrokerId, is_fenced: bool) {
        if image.brokers.get(&id).is_none_or(|broker| broker.fenced == is_fenced) {
            return;
        }
        if is_fenced {
            self.away.entry(id).or_insert(at.0);
            self.add(at, Happening::BrokerFenced(id), None, None);
        } else {
            let after = self.away.remove(&id).map(|since| (at.0 - since).max(0));
            self.add(at, Happening::BrokerServes(id), None, after);
        }
    }

    fn note_change(
        &mut self,
        config: &Config,
        image: &MetadataImage,
        at: (i64, Offset),
        change: &PartitionChangeRecord,
    ) {
        let id = TopicIdPartition { topic_id: change.topic_id, partition: change.partition_id };
        let (Some(before), Some(topic)) = (image.partition(id), image.topic_by_id(id.topic_id)) else {
            return;
        };
        let name: Str =
            TopicPartition { topic: topic.name.clone(), partition: id.partition }.to_string().into();
        let mut after = before.clone();
        after.merge(change);
        if after.leader != before.leader {
            let (what, lasted) = self.leader_changed(config, (id, at.0), before, &after);
            self.add(at, what, Some(name.clone()), lasted);
        }
        for gone in before.isr.iter().filter(|id| !after.isr.contains(id)) {
            self.add(at, Happening::LeftIsr(*gone), Some(name.clone()), None);
        }
        for new in after.isr.iter().filter(|id| !before.isr.contains(id)) {
            // Who leads uncleanly is in sync with itself alone, which is told already.
            if after.leader != Some(*new) {
                self.add(at, Happening::JoinedIsr(*new), Some(name.clone()), None);
            }
        }
        if let Some(what) = reassignment(before, &after) {
            self.add(at, what, Some(name), None);
        }
    }

    fn leader_changed(
        &mut self,
        config: &Config,
        (id, at_ms): (TopicIdPartition, i64),
        before: &PartitionState,
        after: &PartitionState,
    ) -> (Happening, Option<i64>) {
        match (before.leader, after.leader) {
            (Some(from), None) => {
                self.leaderless.insert(id, at_ms);
                (Happening::LeaderLost(from), None)
            }
            (from, to) => {
                let to = to.expect("one of them differs");
                let since = self.leaderless.get(&id).copied();
                if since.is_some() && !config.has_flaw(Flaw::OutageOutlivesElection) {
                    self.leaderless.remove(&id);
                }
                let lasted = since.map(|since| (at_ms - since).max(0));
                let is_unclean = before.is_unclean_election(after);
                (Happening::LeaderElected { from, to, is_unclean }, lasted)
            }
        }
    }

    fn add(
        &mut self,
        (at_ms, offset): (i64, Offset),
        what: Happening,
        name: Option<Str>,
        after_ms: Option<i64>,
    ) {
        let is_same =
            |it: &&mut Arc<Moment>| it.what == what && at_ms.abs_diff(it.at_ms) <= TOGETHER_MS.unsigned_abs();
        let known = name.as_ref().and_then(|_| self.moments.iter_mut().rev().take(OPEN_MAX).find(is_same));
        if let Some(moment) = known {
            let moment = Arc::make_mut(moment);
            moment.after_ms = moment.after_ms.max(after_ms);
            // A partition that changes twice within a moment is still one partition.
            if name.as_ref().is_some_and(|name| moment.names.contains(name)) {
                return;
            }
            moment.count += 1;
            if moment.names.len() < NAMED_MAX {
                moment.names.extend(name);
            }
            return;
        }
        if self.moments.len() == MOMENTS_MAX {
            self.moments.pop_front();
        }
        let names: Vec<Str> = name.into_iter().collect();
        let moment = Moment { at_ms, offset, what, count: names.len(), names, after_ms };
        self.moments.push_back(Arc::new(moment));
    }
}

/// The step of a reassignment that a change is, if it is one.
fn reassignment(before: &PartitionState, after: &PartitionState) -> Option<Happening> {
    if after.is_reassigned() {
        let is_new = (&before.adding, &before.removing) != (&after.adding, &after.removing);
        return is_new.then_some(Happening::ReassignmentStarted);
    }
    let is_undone = before.adding.iter().any(|id| !after.replicas.contains(id))
        || before.removing.iter().any(|id| after.replicas.contains(id));
    if is_undone {
        return Some(Happening::ReassignmentCancelled);
    }
    (before.is_reassigned() || after.replicas != before.replicas).then_some(Happening::ReplicasChanged)
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use klamm_wire::Uuid;
    use klamm_wire::metadata_records::{
        BrokerRegistrationChangeRecord, PartitionRecord, RegisterBrokerRecord, TopicRecord,
    };

    use super::*;

    const TOPIC: Uuid = Uuid([7; 16]);

    /// Two brokers with a topic that broker 1 leads, and what has happened to them.
    struct Cluster {
        image: MetadataImage,
        timeline: Timeline,
        now_ms: i64,
    }

    impl Cluster {
        fn new(partitions: i32) -> Self {
            let image = MetadataImage::new(Uuid([1; 16]));
            let mut cluster = Self { image, timeline: Timeline::default(), now_ms: 0 };
            for broker_id in 1..=2 {
                cluster.apply(RegisterBrokerRecord { broker_id, fenced: true, ..Default::default() });
                cluster.set_fenced(broker_id, -1);
            }
            cluster.apply(TopicRecord { name: "t".into(), topic_id: TOPIC });
            for partition_id in 0..partitions {
                cluster.apply(PartitionRecord {
                    partition_id,
                    topic_id: TOPIC,
                    replicas: vec![1, 2],
                    isr: vec![1, 2],
                    leader: 1,
                    ..Default::default()
                });
            }
            cluster
        }

        fn apply(&mut self, record: impl Into<MetadataRecord>) {
            let (record, offset) = (record.into(), self.image.offset + 1);
            self.timeline.note(&Config::default(), &self.image, (self.now_ms, offset), &record);
            self.image.apply(offset, &record);
        }

        fn set_fenced(&mut self, broker_id: BrokerId, fenced: i8) {
            self.apply(BrokerRegistrationChangeRecord { broker_id, fenced, ..Default::default() });
        }

        fn change(&mut self, partition_id: i32, leader: BrokerId, isr: &[BrokerId]) {
            let isr = Some(isr.to_vec());
            let change =
                PartitionChangeRecord { partition_id, topic_id: TOPIC, leader, isr, ..Default::default() };
            self.apply(change);
        }

        fn newest(&self) -> &Moment {
            self.timeline.moments.back().expect("something has happened")
        }
    }

    /// Goal: the failure of a broker that led a thousand partitions is three moments, and not thousands.
    #[test]
    fn what_belongs_together_is_one_moment() {
        let mut cluster = Cluster::new(1_000);
        let before = cluster.timeline.moments.len();
        cluster.now_ms = 60_000;
        cluster.set_fenced(1, 1);
        (0..1_000).for_each(|partition| cluster.change(partition, 2, &[2]));
        let told: Vec<_> =
            cluster.timeline.moments.iter().skip(before).map(|it| (it.what.clone(), it.count)).collect();
        let elected = Happening::LeaderElected { from: Some(1), to: 2, is_unclean: false };
        assert_eq!(told, [(Happening::BrokerFenced(1), 0), (elected, 1_000), (Happening::LeftIsr(1), 1_000)]);
        assert_eq!(cluster.newest().names.len(), NAMED_MAX);
    }

    /// Goal: what an outage has cost is told when it ends; a leader that may lack records is told as such.
    #[test]
    fn an_outage_is_told_with_its_length() {
        let mut cluster = Cluster::new(1);
        cluster.now_ms = 10_000;
        cluster.change(0, -1, &[1]);
        cluster.now_ms = 12_500;
        cluster.change(0, 1, &[1]);
        let again = Happening::LeaderElected { from: None, to: 1, is_unclean: false };
        assert_eq!((&cluster.newest().what, cluster.newest().after_ms), (&again, Some(2_500)));
        cluster.now_ms = 20_000;
        let (isr, leader_recovery_state) = (Some([2].into()), 1);
        let change = PartitionChangeRecord { topic_id: TOPIC, leader: 2, isr, ..Default::default() };
        cluster.apply(PartitionChangeRecord { partition_id: 0, leader_recovery_state, ..change });
        let unclean = Happening::LeaderElected { from: Some(1), to: 2, is_unclean: true };
        assert!(cluster.timeline.moments.iter().any(|it| it.what == unclean));
    }

    /// Goal: the start and the end of a reassignment each count a partition once, however quickly they follow each other.
    #[test]
    fn reassigned_partitions_are_counted_once() {
        let mut cluster = Cluster::new(3);
        let before = cluster.timeline.moments.len();
        let mut step = |partition_id, replicas: &[BrokerId], adding: &[BrokerId], removing: &[BrokerId]| {
            cluster.apply(PartitionChangeRecord {
                partition_id,
                topic_id: TOPIC,
                replicas: Some(replicas.to_vec()),
                isr: Some(vec![1]),
                adding_replicas: Some(adding.to_vec()),
                removing_replicas: Some(removing.to_vec()),
                ..Default::default()
            });
        };
        (0..3).for_each(|partition| step(partition, &[1, 3, 2], &[3], &[2]));
        (0..2).for_each(|partition| step(partition, &[1, 3], &[], &[]));
        step(2, &[1, 2], &[], &[]);
        let told = cluster.timeline.moments.iter().skip(before + 1).map(|it| (it.what.clone(), it.count));
        let expected = [
            (Happening::ReassignmentStarted, 3),
            (Happening::ReplicasChanged, 2),
            (Happening::ReassignmentCancelled, 1),
        ];
        assert_eq!(told.collect::<Vec<_>>(), expected);
    }

    /// Goal: a cluster that changes for years costs no more memory than one of a day.
    #[test]
    fn the_newest_moments_are_kept() {
        let mut cluster = Cluster::new(1);
        for turn in 0..2 * MOMENTS_MAX {
            cluster.now_ms += 2 * TOGETHER_MS;
            cluster.set_fenced(1, if turn % 2 == 0 { 1 } else { -1 });
        }
        assert_eq!(cluster.timeline.moments.len(), MOMENTS_MAX);
        assert_eq!(cluster.newest().after_ms, Some(2 * TOGETHER_MS));
    }
}
