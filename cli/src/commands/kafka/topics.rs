//! `kafka-topics`.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use klamm_client::admin::{
    ConfigEntry, ConfigResource, ConfigResourceType, ConfigSource, DescribedPartition, DescribedTopic,
    NewTopic, Reassignment,
};
use klamm_core::types::TopicPartition;
use klamm_wire::{ErrorCode, Str};

use super::{KafkaServer, TopicFilter, exactly_one, split_settings};
use crate::connection::{AdminSession, all_or_failure, split};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::groups::partitions;
use crate::logging::say;
use crate::render::{joined, print_line};

const WHAT: &str = "Error while executing topic command";

/// Creates, lists, describes, alters and deletes topics, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaTopics {
    #[command(flatten)]
    server: KafkaServer,
    /// Create a topic
    #[arg(long)]
    create: bool,
    /// List topics
    #[arg(long)]
    list: bool,
    /// Describe topics
    #[arg(long)]
    describe: bool,
    /// Increase the number of partitions
    #[arg(long)]
    alter: bool,
    /// Delete topics
    #[arg(long)]
    delete: bool,
    /// Name of the topic; a regular expression, except with --create
    #[arg(long)]
    topic: Option<String>,
    /// With --describe: the topic with this id
    #[arg(long, value_name = "ID")]
    topic_id: Option<String>,
    /// Number of partitions
    #[arg(long)]
    partitions: Option<i32>,
    /// Replication factor
    #[arg(long)]
    replication_factor: Option<i16>,
    /// Manual replica assignment: broker ids separated by `:`, partitions by `,`
    #[arg(long, conflicts_with = "replication_factor")]
    replica_assignment: Option<String>,
    /// A setting of the new topic; may be repeated
    #[arg(long, value_name = "NAME=VALUE")]
    config: Vec<String>,
    /// With --create: do nothing if the topic exists
    #[arg(long)]
    if_not_exists: bool,
    /// With --alter, --delete, --describe: do nothing if the topic does not exist
    #[arg(long)]
    if_exists: bool,
    /// Exclude internal topics
    #[arg(long)]
    exclude_internal: bool,
    /// With --describe: only under-replicated partitions
    #[arg(long)]
    under_replicated_partitions: bool,
    /// With --describe: only partitions without a leader
    #[arg(long)]
    unavailable_partitions: bool,
    /// With --describe: only partitions whose ISR is smaller than min.insync.replicas
    #[arg(long)]
    under_min_isr_partitions: bool,
    /// With --describe: only partitions whose ISR size equals min.insync.replicas
    #[arg(long)]
    at_min_isr_partitions: bool,
    /// With --describe: only topics with configuration overrides
    #[arg(long)]
    topics_with_overrides: bool,
    /// Ignored, as in Kafka since 4.0
    #[arg(long, hide = true, value_name = "NAME")]
    delete_config: Vec<String>,
    /// Ignored: all pages of a description are always fetched
    #[arg(long, hide = true, value_name = "COUNT")]
    partition_size_limit_per_response: Option<i32>,
}

impl KafkaTopics {
    pub(crate) fn run(self, _: &Context) -> Outcome {
        exactly_one(&[
            ("--list", self.list),
            ("--describe", self.describe),
            ("--create", self.create),
            ("--alter", self.alter),
            ("--delete", self.delete),
        ])?;
        if !self.delete_config.is_empty() {
            say("--delete-config has no effect; use `kafka-configs --alter --delete-config`");
        }
        let mut admin = AdminSession::open(&self.server.options()?)?;
        if self.create {
            return self.create(&mut admin);
        }
        if (self.alter || self.delete) && self.topic.is_none() {
            return Err(Failure::new(Exit::Usage, "Missing required argument", "--topic is required"));
        }
        let (mut topics, _) = split(WHAT, admin.describe_topics(None)?, Str::to_string);
        let filter = TopicFilter::new(self.topic.as_deref())?;
        if self.topic_id.is_none() {
            topics = filter.select(topics)?;
        }
        topics.retain(|_, topic| match &self.topic_id {
            Some(id) => topic.topic_id.to_string() == *id,
            None => !(self.exclude_internal && topic.is_internal),
        });
        if self.list {
            topics.keys().for_each(|name| print_line(name));
            return Ok(());
        }
        if topics.is_empty() && !self.if_exists {
            let missing = match (&self.topic_id, &self.topic) {
                (Some(id), _) => Some(format!("TopicId '{id}'")),
                (None, topic) => topic.as_ref().map(|topic| format!("Topic '{topic}'")),
            };
            if let Some(missing) = missing {
                let why = format!("{missing} does not exist as expected");
                return Err(Failure::new(Exit::Failure, WHAT, why));
            }
        }
        if self.describe {
            self.describe(&mut admin, &topics)
        } else if self.alter {
            let Some(count) = self.partitions else {
                let why = "--partitions is required";
                return Err(Failure::new(Exit::Usage, "Missing required argument", why));
            };
            let Some(assignment) = &self.replica_assignment else {
                let counts = topics.into_keys().map(|name| (name, count)).collect();
                return all_or_failure(WHAT, admin.create_partitions(counts)?);
            };
            // It names the partitions that are there, too.
            let all: Vec<Vec<i32>> = parse_assignment(assignment)?.into_values().collect();
            let place = |(name, topic): (Str, DescribedTopic)| {
                let new = all.iter().skip(topic.partitions.len()).cloned().collect();
                (name, (count, new))
            };
            all_or_failure(WHAT, admin.place_partitions(topics.into_iter().map(place).collect())?)
        } else {
            all_or_failure(WHAT, admin.delete_topics(topics.into_keys().collect())?)
        }
    }

    fn create(&self, admin: &mut AdminSession) -> Outcome {
        let Some(name) = &self.topic else {
            return Err(Failure::new(Exit::Usage, "Missing required argument", "--topic is required"));
        };
        if name.contains(['.', '_']) {
            print_line(
                "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could \
                 collide. To avoid issues it is best to use either, but not both.",
            );
        }
        let mut configs = BTreeMap::new();
        for config in &self.config {
            configs
                .extend(split_settings(config)?.into_iter().map(|(name, value)| (name.into(), value.into())));
        }
        if self.replica_assignment.is_some() && self.partitions.is_some() {
            let why = "--replica-assignment already sets the number of partitions";
            return Err(Failure::new(Exit::Usage, "--partitions cannot be used with --create here", why));
        }
        let assignments = match &self.replica_assignment {
            Some(text) => parse_assignment(text)?,
            None => BTreeMap::new(),
        };
        let topic = NewTopic {
            name: name.as_str().into(),
            partitions: self.partitions.unwrap_or(-1),
            replication_factor: self.replication_factor.unwrap_or(-1),
            assignments,
            configs,
        };
        match admin.create_topic(topic, false)? {
            Err(error) if error.code == ErrorCode::TOPIC_ALREADY_EXISTS && self.if_not_exists => Ok(()),
            Err(error) => Err(Failure::new(Exit::Failure, WHAT, error)),
            Ok(_) => {
                print_line(&format!("Created topic {name}."));
                Ok(())
            }
        }
    }

    fn describe(&self, admin: &mut AdminSession, topics: &BTreeMap<Str, DescribedTopic>) -> Outcome {
        let resource = |name: &Str| ConfigResource { kind: ConfigResourceType::Topic, name: name.clone() };
        let configs = admin.describe_configs(topics.keys().map(resource).collect())?;
        let of_topic = |(name, topic): (&Str, &DescribedTopic)| partitions(name, topic);
        let names: BTreeSet<TopicPartition> = topics.iter().flat_map(of_topic).collect();
        let moving =
            if names.is_empty() { BTreeMap::new() } else { admin.list_visible_reassignments(names)? };
        let present: BTreeSet<i32> = match self.unavailable_partitions {
            true => {
                admin.describe_cluster()?.brokers.iter().filter(|it| !it.is_fenced).map(|it| it.id).collect()
            }
            false => BTreeSet::new(),
        };
        for (name, topic) in topics {
            let entries = configs.get(&resource(name)).and_then(|entries| entries.as_ref().ok());
            let entries = entries.map_or(&[][..], Vec::as_slice);
            if self.topics_with_overrides && !entries.iter().any(|e| e.source == ConfigSource::DynamicTopic) {
                continue;
            }
            let moving_of =
                |index: i32| moving.get(&TopicPartition { topic: name.clone(), partition: index });
            if !self.is_about_partitions() {
                let first = topic.partitions.iter().next();
                let replicas = first.map_or(0, |(index, partition)| replicas(partition, moving_of(*index)));
                print_line(&topic_line(name, topic, replicas, entries));
            }
            if self.topics_with_overrides {
                continue;
            }
            for (index, partition) in &topic.partitions {
                let moving = moving_of(*index);
                if !self.is_about_partitions() || self.shows(partition, moving, min_isr(entries), &present) {
                    print_line(&partition_line(name, *index, partition, moving));
                }
            }
        }
        Ok(())
    }
}

impl KafkaTopics {
    /// Whether only some partitions are wanted, without the topics they belong to.
    fn is_about_partitions(&self) -> bool {
        self.under_replicated_partitions
            || self.unavailable_partitions
            || self.under_min_isr_partitions
            || self.at_min_isr_partitions
    }

    /// Whether a partition is one of those that were asked for.
    ///
    /// Source: Kafka's `TopicCommand.DescribeOptions`.
    fn shows(
        &self,
        partition: &DescribedPartition,
        moving: Option<&Reassignment>,
        min_isr: usize,
        present: &BTreeSet<i32>,
    ) -> bool {
        let in_sync = partition.isr.len();
        let leader = partition.leader;
        (self.under_replicated_partitions && in_sync < replicas(partition, moving))
            || (self.unavailable_partitions && leader.is_none_or(|leader| !present.contains(&leader)))
            || (self.under_min_isr_partitions && (leader.is_none() || in_sync < min_isr))
            || (self.at_min_isr_partitions && in_sync == min_isr)
    }
}

/// How many replicas a partition has: while it is moved, those that it will get do not count yet.
fn replicas(partition: &DescribedPartition, moving: Option<&Reassignment>) -> usize {
    match moving {
        Some(moving) => moving.replicas.len() - moving.adding.len().min(moving.replicas.len()),
        None => partition.replicas.len(),
    }
}

/// What a topic's settings say about it; 1 if they say nothing.
fn min_isr(entries: &[ConfigEntry]) -> usize {
    let entry = entries.iter().find(|entry| &*entry.name == "min.insync.replicas");
    entry.and_then(|entry| entry.value.as_deref()?.parse().ok()).unwrap_or(1)
}

fn parse_assignment(text: &str) -> Result<BTreeMap<i32, Vec<i32>>, Failure> {
    let mut assignments = BTreeMap::new();
    for (index, replicas) in (0..).zip(text.split(',')) {
        let replicas: Result<Vec<i32>, _> = replicas.split(':').map(str::parse).collect();
        let replicas = replicas.map_err(|error| {
            Failure::new(Exit::Usage, format!("invalid replica assignment `{text}`"), error)
        })?;
        assignments.insert(index, replicas);
    }
    Ok(assignments)
}

fn topic_line(name: &Str, topic: &DescribedTopic, replicas: usize, entries: &[ConfigEntry]) -> String {
    let chosen = entries.iter().filter(|entry| entry.source != ConfigSource::Default);
    let configs: Vec<String> = chosen
        .map(|entry| format!("{}={}", entry.name, entry.value.as_deref().unwrap_or_default()))
        .collect();
    format!(
        "Topic: {name}\tTopicId: {}\tPartitionCount: {}\tReplicationFactor: {replicas}\tConfigs: {}",
        topic.topic_id,
        topic.partitions.len(),
        configs.join(",")
    )
}

fn partition_line(
    name: &Str,
    index: i32,
    partition: &DescribedPartition,
    moving: Option<&Reassignment>,
) -> String {
    let known = |replicas: &Option<Vec<i32>>| replicas.as_ref().map_or("N/A".into(), |r| joined(r));
    let moving = moving.map_or(String::new(), |moving| {
        let (adding, removing) = (joined(&moving.adding), joined(&moving.removing));
        format!("\tAdding Replicas: {adding}\tRemoving Replicas: {removing}")
    });
    format!(
        "\tTopic: {name}\tPartition: {index}\tLeader: {}\tReplicas: {}\tIsr: {}{moving}\tElr: {}\tLastKnownElr: {}",
        partition.leader.map_or("none".into(), |leader| leader.to_string()),
        joined(&partition.replicas),
        joined(&partition.isr),
        known(&partition.elr),
        known(&partition.last_known_elr),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a partition that moves is not short of replicas because of those that it will get. Source: Kafka's
    /// `TopicCommand.getReplicationFactor`.
    #[test]
    fn replicas_on_their_way_are_not_missing() {
        let partition = DescribedPartition {
            leader: Some(1),
            replicas: vec![3, 1, 2],
            isr: vec![1, 2],
            ..DescribedPartition::default()
        };
        let moving = Reassignment { replicas: vec![3, 1, 2], adding: vec![3], removing: vec![1] };
        assert_eq!(replicas(&partition, Some(&moving)), 2);
        assert_eq!(replicas(&partition, None), 3);
        let line = partition_line(&"t".into(), 0, &partition, Some(&moving));
        assert!(line.contains("\tIsr: 1,2\tAdding Replicas: 3\tRemoving Replicas: 1\tElr: "), "{line}");
    }
}
