//! What a topology needs: how many tasks each subtopology has, how many partitions its internal topics, and which of those
//! are not there yet. Pure functions of a topology and the metadata.
//!
//! 1. Every source topic has to exist.
//! 2. A repartition topic without a number of its own gets as many partitions as the widest source of a subtopology that
//!    writes to it. Sources may be repartition topics themselves, so this is done until nothing is open.
//! 3. Topics that are joined have to have equally many: repartition topics follow the others.
//! 4. A changelog has as many as its subtopology has tasks.
//!
//! Source: KIP-1071. Kafka: `InternalTopicManager`, `RepartitionTopics`, `CopartitionedTopicsEnforcer`, `ChangelogTopics`.

use alloc::format;
use alloc::vec::Vec;

use klamm_wire::group_records::streams_group_topology_value::{Subtopology, TopicInfo};
use klamm_wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use klamm_wire::messages::streams_group_heartbeat_request;
use klamm_wire::{ErrorCode, Str};

use super::Topology;
use crate::group::draft::Refusal;
use crate::image::MetadataImage;
use crate::sorted::{SortedMap, SortedSet};

/// Status codes of a heartbeat's answer.
pub(super) const STALE_TOPOLOGY: i8 = 0;
const MISSING_SOURCE_TOPICS: i8 = 1;
pub(super) const INCORRECTLY_PARTITIONED: i8 = 2;
const MISSING_INTERNAL_TOPICS: i8 = 3;
pub(super) const SHUTDOWN_APPLICATION: i8 = 4;
pub(super) const ASSIGNMENT_DELAYED: i8 = 5;

/// The most names that a sentence lists.
const NAMES_MAX: usize = 3;

/// A topology with the topics that there are.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Configured {
    /// By id; empty if the topology cannot run.
    pub(super) subtopologies: SortedMap<Str, Work>,
    /// Internal topics to be created.
    pub(super) missing: Vec<CreatableTopic>,
    /// Why it cannot run: status code and detail.
    pub(super) problem: Option<(i8, Str)>,
}

/// What a subtopology gives to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Work {
    /// Partitions of its widest source.
    pub(super) tasks: i32,
    /// It has state, which standbys may keep a copy of.
    pub(super) is_stateful: bool,
}

/// Why a topology has no configuration.
enum Fault {
    /// It makes no sense, whatever topics there are.
    Invalid(Str),
    /// It cannot run with the topics there are.
    Topics(i8, Str),
}

fn invalid<T>(message: impl Into<Str>) -> Result<T, Fault> {
    Err(Fault::Invalid(message.into()))
}

/// Names for people; of many only some.
fn some_of<'a>(names: impl ExactSizeIterator<Item = &'a Str>) -> Str {
    let rest = names.len().saturating_sub(NAMES_MAX);
    let shown: Vec<&str> = names.take(NAMES_MAX).map(|name| &**name).collect();
    let more = if rest > 0 { format!(" and {rest} additional topics") } else { alloc::string::String::new() };
    format!("{}{more}", shown.join(", ")).into()
}

/// Every topic that the topology reads or has made for it.
pub(super) fn required(topology: &Topology) -> SortedSet<&Str> {
    let subtopologies = topology.subtopologies.iter();
    subtopologies
        .flat_map(|it| sources(it).chain(it.state_changelog_topics.iter().map(|topic| &topic.name)))
        .collect()
}

/// Every topic that the topology reads records from.
pub(super) fn read_topics(topology: &Topology) -> SortedSet<Str> {
    topology.subtopologies.iter().flat_map(sources).cloned().collect()
}

fn sources(subtopology: &Subtopology) -> impl Iterator<Item = &Str> {
    let repartitioned = subtopology.repartition_source_topics.iter().map(|topic| &topic.name);
    subtopology.source_topics.iter().chain(repartitioned)
}

/// Looks what a topology needs of the topics there are.
///
/// # Errors
/// `STREAMS_INVALID_TOPOLOGY`: no topics could make it run.
pub(super) fn configure(topology: &Topology, image: &MetadataImage) -> Result<Configured, Refusal> {
    match (Plan { topology, image, decided: SortedMap::new() }).configure() {
        Ok(configured) => Ok(configured),
        Err(Fault::Topics(status, detail)) => {
            Ok(Configured { problem: Some((status, detail)), ..Configured::default() })
        }
        Err(Fault::Invalid(message)) => Err(Refusal::new(ErrorCode::STREAMS_INVALID_TOPOLOGY, message)),
    }
}

struct Plan<'a> {
    topology: &'a Topology,
    image: &'a MetadataImage,
    /// How many partitions internal topics are to have.
    decided: SortedMap<&'a Str, i32>,
}

impl<'a> Plan<'a> {
    fn configure(mut self) -> Result<Configured, Fault> {
        let named = self.topology.subtopologies.iter().flat_map(|it| &it.source_topics);
        let missing: SortedSet<&Str> = named.filter(|name| self.image.topic(name).is_none()).collect();
        if !missing.is_empty() {
            let detail = format!("Source topics {} are missing.", some_of(missing.into_iter()));
            return Err(Fault::Topics(MISSING_SOURCE_TOPICS, detail.into()));
        }
        self.decide_repartition_topics()?;
        for subtopology in &self.topology.subtopologies {
            self.join(subtopology)?;
        }
        let mut configured = Configured::default();
        for subtopology in &self.topology.subtopologies {
            let tasks = sources(subtopology).filter_map(|name| self.partitions(name)).max();
            let Some(tasks) = tasks else {
                return invalid(format!(
                    "No source topics found for subtopology {}",
                    subtopology.subtopology_id
                ));
            };
            for changelog in &subtopology.state_changelog_topics {
                self.decided.insert(&changelog.name, tasks);
            }
            let is_stateful = !subtopology.state_changelog_topics.is_empty();
            configured.subtopologies.insert(subtopology.subtopology_id.clone(), Work { tasks, is_stateful });
        }
        configured.missing = self.missing()?;
        if !configured.missing.is_empty() {
            let names = configured.missing.iter().map(|topic| &topic.name);
            let detail = format!("Internal topics are missing: {}", some_of(names));
            configured.problem = Some((MISSING_INTERNAL_TOPICS, detail.into()));
        }
        Ok(configured)
    }

    /// How many partitions a topic has or is to have.
    fn partitions(&self, name: &Str) -> Option<i32> {
        let there = self.image.topic(name).and_then(|topic| i32::try_from(topic.partitions.len()).ok());
        there.or_else(|| self.decided.get(name).copied())
    }

    fn repartition_topics(&self) -> impl Iterator<Item = &'a TopicInfo> + use<'a> {
        let topology = self.topology;
        topology.subtopologies.iter().flat_map(|it| &it.repartition_source_topics)
    }

    fn decide_repartition_topics(&mut self) -> Result<(), Fault> {
        for topic in self.repartition_topics().filter(|topic| topic.partitions > 0) {
            self.decided.insert(&topic.name, topic.partitions);
        }
        loop {
            let (mut open, mut any) = (false, false);
            for subtopology in &self.topology.subtopologies {
                let decided = |name: &Str| self.decided.get(name).copied();
                let repartitioned = subtopology.repartition_source_topics.iter();
                let repartitioned = repartitioned.filter_map(|topic| decided(&topic.name)).max();
                let others = subtopology.source_topics.iter().filter_map(|name| self.partitions(name)).max();
                for sink in &subtopology.repartition_sink_topics {
                    if self.decided.contains_key(sink) {
                        continue;
                    }
                    match repartitioned.max(others) {
                        Some(partitions) => {
                            self.decided.insert(sink, partitions);
                            any = true;
                        }
                        None => open = true,
                    }
                }
            }
            if !open {
                break;
            }
            if !any {
                return invalid(
                    "Failed to compute number of partitions for all repartition topics. There may be loops in the \
                     topology that cannot be resolved.",
                );
            }
        }
        if self.repartition_topics().all(|topic| self.decided.contains_key(&topic.name)) {
            return Ok(());
        }
        invalid(
            "Failed to compute number of partitions for all repartition topics, because a repartition source topic is \
             never used as a sink topic.",
        )
    }

    /// Topics that are joined have equally many partitions.
    fn join(&mut self, subtopology: &'a Subtopology) -> Result<(), Fault> {
        let differ = |names: &SortedSet<&Str>| {
            let names = some_of(names.iter().copied());
            let detail = format!("Following topics do not have the same number of partitions: [{names}]");
            Err(Fault::Topics(INCORRECTLY_PARTITIONED, detail.into()))
        };
        for group in &subtopology.copartition_groups {
            let at = |index: &i16| usize::try_from(*index).ok();
            let given: Option<SortedSet<&Str>> =
                group.source_topics.iter().map(|index| subtopology.source_topics.get(at(index)?)).collect();
            let made: Option<Vec<&TopicInfo>> = group
                .repartition_source_topics
                .iter()
                .map(|index| subtopology.repartition_source_topics.get(at(index)?))
                .collect();
            let (Some(given), Some(made)) = (given, made) else {
                return invalid("A copartition group names a topic that its subtopology does not have.");
            };
            let counts = |names: &SortedSet<&Str>| -> SortedSet<i32> {
                names.iter().filter_map(|name| self.partitions(name)).collect()
            };
            let fixed = made.iter().filter(|topic| topic.partitions > 0).map(|topic| &topic.name);
            let fixed: SortedSet<&Str> = fixed.collect();
            // Topics of users decide, then those that the topology gives a number.
            let decisive = if given.is_empty() { &fixed } else { &given };
            let found = counts(decisive);
            if found.len() > 1 {
                return differ(decisive);
            }
            let all: SortedSet<&Str> = made.iter().map(|topic| &topic.name).collect();
            let Some(partitions) = found.first().copied().or_else(|| counts(&all).last().copied()) else {
                continue;
            };
            for topic in made {
                if topic.partitions > 0 && topic.partitions != partitions {
                    let detail = format!(
                        "Number of partitions [{}] of repartition topic [{}] doesn't match number of partitions \
                         [{partitions}] of the source topic.",
                        topic.partitions, topic.name
                    );
                    return Err(Fault::Topics(INCORRECTLY_PARTITIONED, detail.into()));
                }
                self.decided.insert(&topic.name, partitions);
            }
        }
        Ok(())
    }

    /// Internal topics that are not there. Those that are have to be as wide as they are needed.
    fn missing(&self) -> Result<Vec<CreatableTopic>, Fault> {
        let mut missing = SortedMap::new();
        let changelogs = self.topology.subtopologies.iter().flat_map(|it| &it.state_changelog_topics);
        for topic in self.repartition_topics().chain(changelogs) {
            let wanted = self.decided[&topic.name];
            let Some(there) = self.image.topic(&topic.name) else {
                missing.insert(&topic.name, creatable(topic, wanted));
                continue;
            };
            let found = there.partitions.len();
            if i32::try_from(found) != Ok(wanted) {
                let detail = format!(
                    "Existing topic {} has different number of partitions: expected {wanted}, found {found}",
                    topic.name
                );
                return Err(Fault::Topics(INCORRECTLY_PARTITIONED, detail.into()));
            }
        }
        Ok(missing.into_values().collect())
    }
}

fn creatable(topic: &TopicInfo, num_partitions: i32) -> CreatableTopic {
    let config = |config: &klamm_wire::group_records::streams_group_topology_value::TopicConfig| {
        CreatableTopicConfig { name: config.key.clone(), value: Some(config.value.clone()) }
    };
    CreatableTopic {
        name: topic.name.clone(),
        num_partitions,
        // 0 leaves it to the brokers.
        replication_factor: if topic.replication_factor > 0 { topic.replication_factor } else { -1 },
        configs: topic.topic_configs.iter().map(config).collect(),
        ..CreatableTopic::default()
    }
}

/// The topology in a heartbeat, as its record has it: subtopologies by id.
pub(super) fn recorded(said: &streams_group_heartbeat_request::Topology) -> Topology {
    use klamm_wire::group_records::streams_group_topology_value::{CopartitionGroup, TopicConfig};
    let topic = |topic: &streams_group_heartbeat_request::TopicInfo| TopicInfo {
        name: topic.name.clone(),
        partitions: topic.partitions,
        replication_factor: topic.replication_factor,
        topic_configs: topic
            .topic_configs
            .iter()
            .map(|config| TopicConfig { key: config.key.clone(), value: config.value.clone() })
            .collect(),
    };
    let subtopology = |said: &streams_group_heartbeat_request::Subtopology| Subtopology {
        subtopology_id: said.subtopology_id.clone(),
        source_topics: said.source_topics.clone(),
        source_topic_regex: said.source_topic_regex.clone(),
        state_changelog_topics: said.state_changelog_topics.iter().map(topic).collect(),
        repartition_sink_topics: said.repartition_sink_topics.clone(),
        repartition_source_topics: said.repartition_source_topics.iter().map(topic).collect(),
        copartition_groups: said
            .copartition_groups
            .iter()
            .map(|group| CopartitionGroup {
                source_topics: group.source_topics.clone(),
                source_topic_regex: group.source_topic_regex.clone(),
                repartition_source_topics: group.repartition_source_topics.clone(),
            })
            .collect(),
    };
    let mut subtopologies: Vec<Subtopology> = said.subtopologies.iter().map(subtopology).collect();
    subtopologies.sort_by(|a, b| a.subtopology_id.cmp(&b.subtopology_id));
    Topology { epoch: said.epoch, subtopologies }
}
