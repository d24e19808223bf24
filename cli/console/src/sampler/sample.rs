//! The state of the cluster at one time, as far as one principal may see it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use klamm_cli_base::connection::{AdminSession, split};
use klamm_cli_base::exit::Failure;
use klamm_cli_base::groups::is_share;
use klamm_cli_base::health::{Ills, Load, sum};
use klamm_cli_base::when::now_ms;
use klamm_client::admin::{DescribedTopic, GroupDescription, GroupListing, LogDir};
use klamm_core::figures::{Histogram, RequestKind};
use klamm_core::node::Node;
use klamm_core::types::{Offset, TopicPartition};
use klamm_net::pages::NodeView;
use klamm_wire::{ApiKey, ErrorCode, Str};

use crate::records::{bounds, led};
use crate::wait;

/// The time that a sample spends on the offsets of groups, which take one request each.
const GROUPS_TIME: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(crate) struct Sample {
    pub(crate) at_ms: i64,
    pub(crate) topics: BTreeMap<Str, TopicSample>,
    pub(crate) groups: BTreeMap<Str, GroupSample>,
    /// False if a coordinator did not respond.
    pub(crate) has_all_groups: bool,
    /// The partitions of each broker.
    pub(crate) loads: BTreeMap<i32, Load>,
    /// Empty without `Describe` on the cluster.
    pub(crate) disks: BTreeMap<i32, Disk>,
    /// The times of produce requests since the start of each broker in this process.
    pub(crate) produce_times: BTreeMap<i32, Histogram>,
    /// The time of one small request.
    pub(crate) round_trip: Duration,
}

#[derive(Default)]
pub(crate) struct TopicSample {
    pub(crate) is_internal: bool,
    pub(crate) replicas: usize,
    pub(crate) ills: Ills,
    /// The size of all replicas.
    pub(crate) bytes: Option<u64>,
    /// The partitions whose leaders have responded, by index. A map would take ten times the memory for a small topic.
    pub(crate) partitions: Vec<Option<PartitionSample>>,
}

#[derive(Clone, Copy, Default)]
pub(crate) struct PartitionSample {
    pub(crate) leader: i32,
    pub(crate) start: Offset,
    pub(crate) end: Offset,
    /// The size of the leader's replica.
    pub(crate) bytes: Option<i64>,
}

pub(crate) struct GroupSample {
    pub(crate) listing: GroupListing,
    pub(crate) members: Option<usize>,
    /// The topics that it has offsets of or is assigned; `None` if its offsets are unknown.
    pub(crate) topics: Option<BTreeMap<Str, Progress>>,
}

/// How far a group is in one topic.
#[derive(Default)]
pub(crate) struct Progress {
    /// A partition without a committed offset counts with all its records.
    pub(crate) lag: i64,
    pub(crate) committed: BTreeMap<i32, Offset>,
}

/// The log directories of one broker.
#[derive(Clone, Copy, Default)]
pub(crate) struct Disk {
    pub(crate) used: u64,
    /// The free space and the capacity of the fullest volume.
    pub(crate) space: Option<(u64, u64)>,
    pub(crate) failed: usize,
}

impl TopicSample {
    /// The offsets between the start and the end. Compaction and transaction markers make this more than the number of records.
    pub(crate) fn records(&self) -> Option<i64> {
        self.partitions.iter().flatten().map(|it| it.end - it.start).reduce(i64::saturating_add)
    }
}

impl GroupSample {
    pub(crate) fn lag(&self) -> Option<i64> {
        Some(self.topics.as_ref()?.values().map(|progress| progress.lag).sum())
    }
}

impl Disk {
    pub(crate) fn of(directories: &[LogDir]) -> Self {
        let sizes = directories.iter().flat_map(|directory| directory.replicas.values());
        let known = directories.iter().filter(|it| it.usable_bytes >= 0 && it.total_bytes > 0);
        Self {
            used: sizes.map(|replica| replica.size.max(0).unsigned_abs()).sum(),
            space: known.map(|it| (it.usable_bytes.unsigned_abs(), it.total_bytes.unsigned_abs())).min(),
            failed: directories.iter().filter(|directory| directory.error != ErrorCode::NONE).count(),
        }
    }
}

impl Sample {
    /// Asks the cluster. Parts that are refused or late stay unknown.
    pub(crate) fn take(admin: &mut AdminSession, nodes: &[NodeView]) -> Result<Self, Failure> {
        let (described, _) = split("", admin.describe_topics(None)?, Str::to_string);
        let began = Instant::now();
        admin.describe_cluster()?;
        let mut sample = Self { round_trip: began.elapsed(), loads: sum(&described).0, ..Self::default() };
        // Committed offsets come before end offsets, so that they never seem to be beyond the end.
        let offsets = sample.add_groups(admin);
        sample.at_ms = now_ms();
        sample.add_topics(admin, &described);
        sample.add_disks(admin);
        for (id, offsets) in offsets {
            let topics = progress(&sample.topics, offsets);
            sample.groups.entry(id).and_modify(|group| group.topics = Some(topics));
        }
        sample.produce_times = nodes.iter().filter_map(|node| wait(node.look(produce_times))).collect();
        Ok(sample)
    }

    fn add_topics(&mut self, admin: &mut AdminSession, described: &BTreeMap<Str, DescribedTopic>) {
        let names: Vec<_> = described.iter().flat_map(|(name, topic)| led(name, topic)).collect();
        let bounds = bounds(admin, &names).unwrap_or_default();
        for (name, topic) in described {
            let partitions = topic.partitions.iter().map(|(index, partition)| {
                let (start, end) = *bounds.get(&TopicPartition { topic: name.clone(), partition: *index })?;
                Some(PartitionSample { leader: partition.leader?, start, end, bytes: None })
            });
            let sample = TopicSample {
                is_internal: topic.is_internal || klamm_cli_base::internal_topics::owner(name).is_some(),
                replicas: topic.partitions.values().next().map_or(0, |partition| partition.replicas.len()),
                ills: Ills::of(topic.partitions.values()),
                bytes: None,
                partitions: partitions.collect(),
            };
            self.topics.insert(name.clone(), sample);
        }
    }

    fn add_disks(&mut self, admin: &mut AdminSession) {
        let (brokers, _) = admin.describe_log_dirs_soon().unwrap_or_default();
        for (broker, directories) in brokers.iter().filter(|(_, directories)| !directories.is_empty()) {
            self.disks.insert(*broker, Disk::of(directories));
            for (name, replica) in directories.iter().flat_map(|directory| &directory.replicas) {
                let Some(topic) = self.topics.get_mut(&name.topic) else { continue };
                *topic.bytes.get_or_insert(0) += replica.size.max(0).unsigned_abs();
                if let Some(Some(partition)) =
                    topic.partitions.get_mut(name.partition.unsigned_abs() as usize)
                    && partition.leader == *broker
                    && !replica.is_future
                {
                    partition.bytes = Some(replica.size);
                }
            }
        }
    }

    fn add_groups(&mut self, admin: &mut AdminSession) -> BTreeMap<Str, Offsets> {
        let (listed, are_all) = admin.list_groups_soon().unwrap_or_default();
        self.has_all_groups = are_all;
        let began = Instant::now();
        let ids: Vec<Str> =
            listed.values().filter(|it| !has_own_api(it)).map(|it| it.group_id.clone()).collect();
        let described = (are_all && !ids.is_empty()).then(|| admin.describe_groups(ids).ok()).flatten();
        let (mut described, mut all) = (described.unwrap_or_default(), BTreeMap::new());
        for (id, listing) in listed {
            // After one timeout, every further request would wait for the same broker.
            let has_time = began.elapsed() < GROUPS_TIME && !admin.is_kept_waiting();
            let description = match has_own_api(&listing) && has_time {
                true => describe_alone(admin, &listing),
                false => described.remove(&id).and_then(Result::ok),
            };
            if let Some(offsets) =
                has_time.then(|| Offsets::of(admin, &listing, description.as_ref())).flatten()
            {
                all.insert(id.clone(), offsets);
            }
            let members = description.map(|description| description.members.len());
            self.groups.insert(id, GroupSample { listing, members, topics: None });
        }
        all
    }
}

/// Whether a group is a share group or a streams group.
fn has_own_api(listing: &GroupListing) -> bool {
    is_share(listing) || listing.group_type.eq_ignore_ascii_case("streams")
}

fn describe_alone(admin: &mut AdminSession, listing: &GroupListing) -> Option<GroupDescription> {
    let id = listing.group_id.clone();
    let described =
        if is_share(listing) { admin.describe_share_group(id) } else { admin.describe_streams_group(id) };
    described.ok()?.into_values().next()?.ok()
}

/// What the coordinator knows of one group.
#[derive(Default)]
struct Offsets {
    is_share: bool,
    /// The committed offset, and the lag if the coordinator reports it.
    committed: BTreeMap<TopicPartition, (Offset, Option<Offset>)>,
    assigned: BTreeSet<Str>,
}

impl Offsets {
    fn of(
        admin: &mut AdminSession,
        listing: &GroupListing,
        description: Option<&GroupDescription>,
    ) -> Option<Self> {
        let (id, is_share) = (listing.group_id.clone(), is_share(listing));
        let mut committed: BTreeMap<_, _> = if is_share {
            let all = admin.share_group_offsets(id).ok()?.into_iter();
            all.filter_map(|(name, known)| Some((name, known.ok().map(|it| (it.start, it.lag))?))).collect()
        } else {
            let all = admin.group_offsets(id).ok()?.into_iter();
            all.filter_map(|(name, known)| Some((name, (known.ok()?.offset, None)))).collect()
        };
        committed.retain(|_, (offset, _)| *offset >= 0);
        let members = description.into_iter().flat_map(|description| &description.members);
        let assigned = members.flat_map(|member| &member.assignment).map(|name| name.topic.clone()).collect();
        Some(Self { is_share, committed, assigned })
    }
}

/// The lag of a group in each of its topics, as `klamm group describe` counts it.
fn progress(topics: &BTreeMap<Str, TopicSample>, offsets: Offsets) -> BTreeMap<Str, Progress> {
    let mut names = offsets.assigned;
    names.extend(offsets.committed.keys().map(|name| name.topic.clone()));
    let of_topic = |name: Str| {
        let mut progress = Progress::default();
        for (index, partition) in (0..).zip(&topics.get(&name)?.partitions) {
            let Some(partition) = partition else { continue };
            match offsets.committed.get(&TopicPartition { topic: name.clone(), partition: index }) {
                Some((offset, lag)) => {
                    progress.lag += lag.unwrap_or(partition.end - offset).max(0);
                    progress.committed.insert(index, *offset);
                }
                None if offsets.is_share => {}
                None => progress.lag += partition.end - partition.start,
            }
        }
        Some((name, progress))
    };
    names.into_iter().filter_map(of_topic).collect()
}

fn produce_times(node: &Node) -> (i32, Histogram) {
    let figures = node.figures();
    let produce = figures.requests.into_iter().find(|(kind, _)| *kind == RequestKind::Api(ApiKey::Produce));
    (figures.node_id, produce.map(|(_, times)| times.total).unwrap_or_default())
}
