//! What a thread tells its group, and what the group's errors mean.

use std::collections::BTreeMap;

use klamm_client::ClusterConfig;
use klamm_client::group::GroupError;
use klamm_client::group::streams::{
    self, CopartitionGroup, Endpoint, KeyValue, StreamsConfig, TopicInfo, Topology,
};
use klamm_client::partitioner::murmur2;
use klamm_service::http::Uri;
use klamm_service::{Client, Cx, Rng, Str};
use klamm_streams_core::{InternalTopic, Subtopology};
use klamm_wire::ErrorCode;

use crate::config::ThreadConfig;
use crate::flaw::Flaw;
use crate::interrupt::Result;
use crate::local::TaskId;
use crate::member::Member;
use crate::shared::Shared;

/// A tag that differs for each join. The coordinator must write it to its log, which a deposed coordinator cannot.
const INCARNATION_TAG: &str = "klamm.incarnation";

/// Opens a member whose id is the same after a restart, so that it gets its tasks back without a session timeout.
pub(crate) fn join<C>(cx: &mut Cx<'_, C>, shared: &Shared) -> Result<Client<Member>> {
    let config = &shared.config;
    let endpoint = config.endpoint.clone().or_else(|| endpoint_of(cx.instance.url.as_deref()?));
    let subtopologies = shared.plan.subtopologies.iter().map(|it| subtopology(config, it)).collect();
    let hash = |salt: &str| u64::from(murmur2(format!("{salt}{}", shared.thread_id()).as_bytes()));
    let member = Client::open(cx, config.client.clone(), |cluster: ClusterConfig, mut rng| {
        let mut member = StreamsConfig::new(
            shared.cluster(cluster, "member"),
            config.application_id.clone(),
            shared.process_id.clone(),
            Topology { epoch: 0, subtopologies },
        );
        member.endpoint = endpoint;
        member.rack = Some(config.consumer.client_rack.clone()).filter(|rack| !rack.is_empty());
        member.client_tags.insert(INCARNATION_TAG.into(), rng.uuid().to_base64().into());
        member.rebalance_timeout_ms = config.rebalance_timeout_ms;
        member.revocation_timeout_ms = Some(config.revocation_timeout_ms);
        Member::new(
            member,
            !config.has_flaw(Flaw::UnstableOffsets),
            config.first_heartbeat_ms,
            Rng::new(hash("high") << 32 | hash("low")),
        )
    });
    Ok(member?)
}

/// `None` for a task that no topology of this library has.
pub(crate) fn task_id(task: &streams::TaskId) -> Option<TaskId> {
    Some(TaskId { subtopology: task.subtopology.parse().ok()?, partition: task.partition })
}

pub(crate) fn explain(error: &GroupError, application_id: &str) -> String {
    let advice = match error {
        GroupError::Rejected(ErrorCode::INVALID_REQUEST, Some(message))
            if message.contains("opology update") =>
        {
            "; the group has a topology with other topics or topic settings, and brokers cannot replace it. Use a new application.id, or stop \
             all instances, save the offsets, delete the group and set them again"
        }
        GroupError::Rejected(ErrorCode::GROUP_ID_NOT_FOUND, _) => {
            "; a group of another type has this id, so stop its members or use another application.id"
        }
        GroupError::Unsupported(_) | GroupError::Rejected(ErrorCode::UNSUPPORTED_VERSION, _) => {
            "; streams groups (KIP-1071) need Klamm, or Apache Kafka 4.2 or later with streams.version=1"
        }
        _ => "",
    };
    format!("cannot join the streams group {application_id}: {error}{advice}")
}

fn endpoint_of(url: &str) -> Option<Endpoint> {
    let uri: Uri = url.parse().ok()?;
    Some(Endpoint { host: uri.host()?.into(), port: uri.port_u16()? })
}

/// Everything is sorted by name, because the coordinator rejects a topology that differs in order.
fn subtopology(config: &ThreadConfig, plan: &Subtopology) -> streams::Subtopology {
    let external = plan.inputs.iter().filter(|input| input.repartition.is_none());
    let source_topics = sorted(external.map(|input| input.topic.clone()).collect());
    let repartitions = internal_topics(config, plan.inputs.iter().filter_map(|it| it.repartition.as_ref()));
    let copartition = |group: &Vec<usize>| {
        let indexes = |names: &mut dyn Iterator<Item = &Str>| {
            let is_member = |name: &Str| group.iter().any(|input| plan.inputs[*input].topic == *name);
            names.zip(0..).filter(|(name, _)| is_member(name)).map(|(_, index)| index).collect()
        };
        CopartitionGroup {
            source_topics: indexes(&mut source_topics.iter()),
            source_topic_regex: Vec::new(),
            repartition_source_topics: indexes(&mut repartitions.iter().map(|topic| &topic.name)),
        }
    };
    streams::Subtopology {
        subtopology_id: plan.id.to_string().into(),
        copartition_groups: plan.copartition_groups.iter().map(copartition).collect(),
        source_topics,
        source_topic_regex: Vec::new(),
        state_changelog_topics: internal_topics(
            config,
            plan.stores.iter().filter_map(|it| it.changelog.as_ref()),
        ),
        repartition_sink_topics: sorted(plan.repartition_sinks.clone()),
        repartition_source_topics: repartitions,
    }
}

fn internal_topics<'a>(
    config: &ThreadConfig,
    topics: impl Iterator<Item = &'a InternalTopic>,
) -> Vec<TopicInfo> {
    let info = |topic: &InternalTopic| {
        let mut configs: BTreeMap<Str, Str> = topic.configs.iter().cloned().collect();
        configs.extend(config.topic_configs.clone());
        TopicInfo {
            name: topic.name.clone(),
            partitions: topic.partitions.unwrap_or(0),
            replication_factor: config.replication_factor.max(0),
            topic_configs: configs.into_iter().map(|(key, value)| KeyValue { key, value }).collect(),
        }
    };
    let mut infos: Vec<TopicInfo> = topics.map(info).collect();
    infos.sort_by(|a, b| a.name.cmp(&b.name));
    infos
}

fn sorted(mut names: Vec<Str>) -> Vec<Str> {
    names.sort();
    names
}
