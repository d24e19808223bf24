//! One description of the whole cluster. It has its own client, so it starts from fresh metadata.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::{
    AdminCall, AdminError, AdminReply, ByName, ClusterBroker, ConfigEntry, ConfigResource,
    DescribedPartition, DescribedTopic, LogDir, Reassignment,
};
use klamm_common::security::sasl::LoginError;
use klamm_common::types::{BrokerId, TopicPartition};
use klamm_java::Regex;
use klamm_service::{ClientSpec, Cx};
use klamm_wire::Str;

use super::capacity::{CAPACITY_MAX, Capacities};
use super::rates::Offsets;
use crate::calls::{Calls, Reply, broker_resource, topic_resource};
use crate::model::{Broker, Disk, Model, Partition, Replica};

/// The broker setting of KIP-1066.
pub(crate) const CORDONED: &str = "cordoned.log.dirs";
/// The most consumer groups whose offsets a sample reads, and the most under-replicated topics whose settings are read.
const RESOURCES_MAX: usize = 1_000;
/// The largest partition, in bytes.
const SIZE_MAX: i64 = 1 << 44;
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

#[derive(Clone, Debug)]
pub(crate) enum SurveyError {
    Admin(AdminError),
    Authentication(LoginError),
}

#[derive(Clone, Debug)]
enum Stage {
    Topology,
    Details,
    Groups(Vec<Str>),
}

#[derive(Clone, Debug)]
pub(crate) struct Survey {
    pub(crate) calls: Calls,
    stage: Stage,
    /// The topics whose `min.insync.replicas` is needed, apart from under-replicated ones.
    topics: Vec<Regex>,
    model: Model,
    /// `Some` for a sample.
    offsets: Option<Offsets>,
}

impl Survey {
    pub(crate) fn start(cx: &mut Cx<'_, ()>, timeout_ms: u32, topics: Vec<Regex>, is_sample: bool) -> Self {
        let mut calls = Calls::open(cx, ClientSpec::default(), timeout_ms);
        let batch = vec![
            AdminCall::DescribeCluster,
            AdminCall::DescribeTopics(None),
            AdminCall::ListReassignments(None),
            AdminCall::DescribeLogDirs,
        ];
        calls.start(cx, batch);
        Self {
            calls,
            stage: Stage::Topology,
            topics,
            model: Model::default(),
            offsets: is_sample.then(Offsets::default),
        }
    }

    /// The result, once it is complete.
    pub(crate) fn poll(
        &mut self,
        cx: &mut Cx<'_, ()>,
        capacities: &Capacities,
    ) -> Result<Option<(Model, Option<Offsets>)>, SurveyError> {
        if let Some(refusal) = self.calls.take_refusal() {
            return Err(SurveyError::Authentication(refusal));
        }
        while let Some(replies) = self.calls.finished() {
            match std::mem::replace(&mut self.stage, Stage::Details) {
                Stage::Topology => {
                    self.model = build(replies).map_err(SurveyError::Admin)?;
                    self.model.brokers.iter_mut().for_each(|broker| capacities.apply(broker));
                    let batch = self.details();
                    self.calls.start(cx, batch);
                }
                Stage::Details => {
                    let groups = self.on_details(cx, replies);
                    self.calls.start(cx, groups.iter().cloned().map(AdminCall::ListGroupOffsets).collect());
                    self.stage = Stage::Groups(groups);
                }
                Stage::Groups(groups) => {
                    self.on_groups(groups, replies);
                    return Ok(Some((std::mem::take(&mut self.model), self.offsets.take())));
                }
            }
        }
        Ok(None)
    }

    fn details(&self) -> Vec<AdminCall> {
        let mut batch = Vec::new();
        if self.offsets.is_some() {
            let led = self.model.partitions.iter().filter(|partition| partition.leader.is_some());
            let names = led.map(|it| TopicPartition { topic: it.topic.clone(), partition: it.index });
            let list = |which| AdminCall::ListOffsets(names.clone().map(|name| (name, which)).collect());
            batch.extend([list(EARLIEST), list(LATEST), AdminCall::ListGroups]);
        }
        let topics = self.model.partitions.chunk_by(|a, b| a.topic == b.topic);
        let is_wanted =
            |topic: &&[Partition]| self.topics.iter().any(|it| it.matches(&topic[0].topic).unwrap_or(false));
        let lags = |topic: &&[Partition]| topic.iter().flat_map(|it| &it.replicas).any(|it| !it.is_in_sync);
        let topics = topics.clone().filter(is_wanted).chain(topics.filter(lags).take(RESOURCES_MAX));
        let brokers = self.model.brokers.iter().filter(|broker| !broker.disks.is_empty());
        let resources = topics
            .map(|topic| topic_resource(&topic[0].topic))
            .chain(brokers.map(|it| broker_resource(it.id)));
        batch.extend(resources.map(|resource| AdminCall::DescribeConfigs(vec![resource])));
        batch
    }

    /// Details are optional, so errors are ignored. Returns the consumer groups.
    fn on_details(&mut self, cx: &Cx<'_, ()>, replies: Vec<Reply>) -> Vec<Str> {
        let (mut configs, mut groups) = (BTreeMap::new(), Vec::new());
        for (index, reply) in replies.into_iter().enumerate() {
            match (reply, &mut self.offsets) {
                (Ok(AdminReply::Configs(found)), _) => {
                    configs.extend(
                        found.into_iter().filter_map(|(resource, entries)| Some((resource, entries.ok()?))),
                    );
                }
                (Ok(AdminReply::Offsets(found)), Some(offsets)) => {
                    let found =
                        found.into_iter().filter_map(|(name, it)| Some((name, it.ok()?.offset))).collect();
                    *(if index == 0 { &mut offsets.starts } else { &mut offsets.ends }) = found;
                    offsets.at = cx.now.monotonic;
                }
                (Ok(AdminReply::Groups(found)), _) => {
                    groups = found.into_keys().take(RESOURCES_MAX).collect()
                }
                _ => {}
            }
        }
        configure(&mut self.model, &configs);
        groups
    }

    fn on_groups(&mut self, groups: Vec<Str>, replies: Vec<Reply>) {
        for (group, reply) in groups.into_iter().zip(replies) {
            let (Ok(AdminReply::GroupOffsets(found)), Some(offsets)) = (reply, &mut self.offsets) else {
                continue;
            };
            for (name, committed) in found.into_iter().filter_map(|(name, it)| Some((name, it.ok()?))) {
                offsets.committed.entry(name).or_default().insert(group.clone(), committed.offset);
            }
        }
    }
}

fn configure(model: &mut Model, configs: &BTreeMap<ConfigResource, Vec<ConfigEntry>>) {
    let value =
        |resource, key: &str| configs.get(&resource)?.iter().find(|it| *it.name == *key)?.value.clone();
    for broker in &mut model.brokers {
        let Some(list) = value(broker_resource(broker.id), CORDONED).filter(|list| !list.is_empty()) else {
            continue;
        };
        for disk in &mut broker.disks {
            disk.is_cordoned = list.split(',').map(str::trim).any(|path| path == "*" || path == &*disk.path);
        }
    }
    for topic in model.partitions.chunk_by_mut(|a, b| a.topic == b.topic) {
        let min =
            value(topic_resource(&topic[0].topic), "min.insync.replicas").and_then(|text| text.parse().ok());
        topic.iter_mut().for_each(|partition| partition.min_insync_replicas = min);
    }
}

/// What the brokers have reported.
#[derive(Default)]
struct Reports {
    brokers: BTreeMap<BrokerId, ClusterBroker>,
    topics: ByName<DescribedTopic>,
    reassignments: BTreeMap<TopicPartition, Reassignment>,
    log_dirs: BTreeMap<BrokerId, Vec<LogDir>>,
}

fn build(replies: Vec<Reply>) -> Result<Model, AdminError> {
    let mut reports = Reports::default();
    for reply in replies {
        match reply? {
            AdminReply::Cluster(it) => {
                reports.brokers = it.brokers.into_iter().map(|it| (it.id, it)).collect()
            }
            AdminReply::Topics(it) => reports.topics = it,
            AdminReply::Reassignments(it) => reports.reassignments = it,
            AdminReply::LogDirs(it) => reports.log_dirs = it,
            _ => {}
        }
    }
    let mut partitions = Vec::new();
    for (name, topic) in reports.topics.iter().filter_map(|(name, topic)| Some((name, topic.as_ref().ok()?)))
    {
        let topic_id = Str::from(topic.topic_id.to_string());
        for (&partition, described) in &topic.partitions {
            partitions.push(reports.partition(
                TopicPartition { topic: name.clone(), partition },
                &topic_id,
                described,
            ));
        }
    }
    let mut ids: BTreeSet<_> = reports.brokers.keys().copied().collect();
    ids.extend(partitions.iter().flat_map(|partition| &partition.replicas).map(|replica| replica.broker));
    Ok(Model { brokers: ids.into_iter().map(|id| reports.broker(id)).collect(), partitions })
}

impl Reports {
    fn is_online(&self, id: BrokerId) -> bool {
        self.brokers.get(&id).is_some_and(|broker| !broker.is_fenced)
    }

    fn dirs(&self, id: BrokerId) -> &[LogDir] {
        self.log_dirs.get(&id).filter(|_| self.is_online(id)).map_or(&[], Vec::as_slice)
    }

    fn broker(&self, id: BrokerId) -> Broker {
        let (registered, dirs) = (self.brokers.get(&id), self.dirs(id));
        let names = dirs.iter().flat_map(|dir| dir.replicas.keys());
        Broker {
            id,
            host: registered.map(|it| it.host.clone()).unwrap_or_default(),
            rack: registered.and_then(|it| it.rack.clone()).filter(|rack| !rack.is_empty()),
            is_online: self.is_online(id),
            disks: dirs.iter().map(disk).collect(),
            unlisted_replicas: names.filter(|name| !self.topics.contains_key(&name.topic)).count(),
            ..Broker::default()
        }
    }

    fn partition(&self, name: TopicPartition, topic_id: &Str, described: &DescribedPartition) -> Partition {
        let reassignment = self.reassignments.get(&name);
        let brokers = reassignment.map_or(&described.replicas, |it| &it.replicas).iter().copied();
        let replica = |broker: BrokerId| Replica {
            broker,
            disk: self
                .dirs(broker)
                .iter()
                .position(|dir| dir.replicas.get(&name).is_some_and(|it| !it.is_future)),
            is_in_sync: described.isr.contains(&broker),
            is_offline: !self.is_online(broker) || described.offline_replicas.contains(&broker),
        };
        let copies =
            brokers.clone().flat_map(|broker| self.dirs(broker)).filter_map(|dir| dir.replicas.get(&name));
        let stays = |broker: &BrokerId| reassignment.is_none_or(|it| !it.removing.contains(broker));
        Partition {
            topic: name.topic.clone(),
            topic_id: topic_id.clone(),
            index: name.partition,
            replicas: brokers.filter(stays).map(replica).collect(),
            leader: described.leader,
            size: copies.map(|it| size(it.size)).max().unwrap_or(0),
            is_reassigning: reassignment.is_some(),
            ..Partition::default()
        }
    }
}

fn size(bytes: i64) -> u64 {
    bytes.clamp(0, SIZE_MAX).unsigned_abs()
}

fn disk(dir: &LogDir) -> Disk {
    let known = |bytes: i64| u64::try_from(bytes).ok().map(|bytes| bytes.min(CAPACITY_MAX));
    let capacity = known(dir.total_bytes).filter(|bytes| *bytes > 0);
    let used: u64 = dir.replicas.values().map(|replica| size(replica.size)).sum();
    let reserved =
        capacity.zip(known(dir.usable_bytes)).map_or(0, |(all, free)| all.saturating_sub(free + used));
    Disk { path: dir.path.clone(), capacity, reserved, is_offline: dir.error.is_error(), is_cordoned: false }
}
