//! The subtopologies of one application, with the full names of their topics.

use std::any::Any;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use klamm_wire::Str;

use super::graph::Factory;
use super::groups::{self, Group};
use super::{AutoOffsetReset, Graph, NodeId, Purpose, Role, StoreRef, TopicRef};
use crate::engine::AnySource;
use crate::serdes::{Requirement, Serde};
use crate::state::{StoreId, StoreSpec};

/// The settings of a repartition topic. Its records are deleted once they are processed.
const REPARTITION_CONFIGS: [(&str, &str); 4] = [
    ("cleanup.policy", "delete"),
    ("message.timestamp.type", "CreateTime"),
    ("retention.ms", "-1"),
    ("segment.bytes", "52428800"),
];

/// A topology for one `application.id`.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Plan {
    /// The subtopologies that have tasks, by ascending id. The ids of global stores are missing.
    pub subtopologies: Vec<Arc<Subtopology>>,
    /// All global stores. One task, with partition 0, processes all partitions of its inputs; its stores have no changelog.
    pub global: Option<Arc<Subtopology>>,
    /// What the serializers need before the first record is processed.
    pub requirements: Vec<SerdeRequirement>,
}

/// A [`crate::Codec::requirement`] for one topic.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SerdeRequirement {
    /// The topic; `None` if it is chosen for each record.
    pub topic: Option<Str>,
    /// Whether the serde writes keys.
    pub is_key: bool,
    /// What it needs.
    pub requirement: Requirement,
}

/// A connected part of a topology. It has one task for each partition of its inputs.
#[non_exhaustive]
pub struct Subtopology {
    /// Its number, as in [`crate::Topology::describe`].
    pub id: usize,
    /// The topics that it reads.
    pub inputs: Vec<InputTopic>,
    /// The repartition topics that it writes.
    pub repartition_sinks: Vec<Str>,
    /// The other topics that it writes, except those that are chosen for each record.
    pub sinks: Vec<Str>,
    /// Disjoint sets of indexes of `inputs` that must have the same number of partitions.
    pub copartition_groups: Vec<Vec<usize>>,
    /// Its stores. The index of one is its `StoreId`.
    pub stores: Vec<StoreInfo>,
    pub(crate) is_global: bool,
    pub(crate) nodes: Vec<PlannedNode>,
    pub(crate) names: Arc<Names>,
    store_ids: Vec<Option<StoreId>>,
}

/// A topic that a subtopology reads.
#[non_exhaustive]
pub struct InputTopic {
    /// Its full name.
    pub topic: Str,
    /// Set if it is a repartition topic.
    pub repartition: Option<InternalTopic>,
    /// Overrides the application's `auto.offset.reset`.
    pub offset_reset: Option<AutoOffsetReset>,
    pub(crate) sources: Vec<(usize, Box<dyn AnySource>)>,
}

/// A topic that the broker creates for the application.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct InternalTopic {
    /// Its full name.
    pub name: Str,
    /// Set if the user has chosen the number of partitions.
    pub partitions: Option<i32>,
    /// Its settings.
    pub configs: Vec<(Str, Str)>,
}

/// A store of a subtopology.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct StoreInfo {
    /// Its name, kind and settings.
    pub spec: StoreSpec,
    /// Its changelog, unless logging is disabled.
    pub changelog: Option<InternalTopic>,
    /// Differs if existing state would be misread: the kind of store and the size of its windows.
    pub fingerprint: String,
    /// The topic in the context of its serdes: the name of the changelog, even if there is none.
    pub topic: Str,
    pub(crate) reference: StoreRef,
    serdes: Option<Arc<dyn Any + Send + Sync>>,
}

impl StoreInfo {
    /// The serdes of its keys and values, if they have these types. The keys are without their windows.
    pub fn serdes<K: 'static, V: 'static>(&self) -> Option<&(Serde<K>, Serde<V>)> {
        self.serdes.as_ref()?.downcast_ref()
    }
}

/// A node of a subtopology.
pub(crate) struct PlannedNode {
    pub(crate) name: Str,
    pub(crate) factory: Factory,
    pub(crate) children: Vec<usize>,
    pub(crate) stores: Vec<StoreRef>,
    pub(crate) sends_old_values: bool,
    /// Whether a downstream join needs the records without a key.
    pub(crate) keeps_null_keys: bool,
}

/// What all subtopologies of a plan share.
pub(crate) struct Names {
    topics: Vec<Str>,
    changelogs: Vec<Str>,
    pub(crate) global_stores: Vec<StoreInfo>,
}

impl Names {
    pub(crate) fn topic(&self, topic: TopicRef) -> &Str {
        &self.topics[topic.0]
    }

    pub(crate) fn changelog(&self, store: StoreRef) -> &Str {
        &self.changelogs[store.0]
    }

    pub(crate) fn global_id(&self, store: StoreRef) -> Option<StoreId> {
        self.global_stores.iter().position(|global| global.reference == store).map(StoreId)
    }

    fn new(graph: &Graph, application_id: &str, global: Option<&Group>) -> Self {
        let topics = graph.topics.iter().map(|topic| match topic.is_internal {
            true => format!("{application_id}-{}", topic.name).into(),
            false => topic.name.clone(),
        });
        let changelogs =
            graph.stores.iter().map(|store| format!("{application_id}-{}-changelog", store.spec.name).into());
        let mut names =
            Self { topics: topics.collect(), changelogs: changelogs.collect(), global_stores: Vec::new() };
        for nodes in global.iter().map(|group| &group.nodes) {
            // The source topic is the changelog of a global store.
            for node in nodes.iter().map(|id| graph.node(*id)).filter(|node| !node.stores.is_empty()) {
                let topic = graph.node(node.parents[0]).source_topics()[0];
                names.changelogs[node.stores[0].0] = names.topic(topic).clone();
            }
            names.global_stores = names.stores(graph, nodes);
        }
        names
    }

    fn stores(&self, graph: &Graph, nodes: &[NodeId]) -> Vec<StoreInfo> {
        let stores: BTreeSet<_> =
            nodes.iter().flat_map(|id| graph.node(*id).stores.iter().copied()).collect();
        let info = |reference: StoreRef| {
            let (entry, topic) = (&graph.stores[reference.0], self.changelog(reference).clone());
            let changelog = || InternalTopic {
                name: topic.clone(),
                partitions: None,
                configs: entry.spec.topic_config(),
            };
            StoreInfo {
                changelog: entry.spec.logged.then(changelog),
                fingerprint: entry.spec.fingerprint(),
                spec: entry.spec.clone(),
                topic,
                reference,
                serdes: entry.serdes.clone(),
            }
        };
        stores.into_iter().map(info).collect()
    }
}

impl Plan {
    pub(super) fn new(graph: &Graph, application_id: &str, groups: Vec<Group>) -> Self {
        let (global, local): (Vec<_>, Vec<_>) = groups.into_iter().partition(|group| group.is_global);
        let global = groups::merge(global);
        let planner = Planner {
            graph,
            names: Arc::new(Names::new(graph, application_id, global.as_ref())),
            copartitions: groups::copartitions(graph),
            keeps_null_keys: null_key_nodes(graph),
        };
        Self {
            subtopologies: local.iter().map(|group| planner.subtopology(group)).collect(),
            global: global.map(|group| planner.subtopology(&group)),
            requirements: planner.requirements(),
        }
    }

    /// The subtopology that has the store with this name, and the store's index in it.
    pub fn find_store(&self, name: &str) -> Option<(&Arc<Subtopology>, StoreId)> {
        self.subtopologies.iter().chain(&self.global).find_map(|subtopology| {
            Some((
                subtopology,
                StoreId(subtopology.stores.iter().position(|store| &*store.spec.name == name)?),
            ))
        })
    }
}

impl Subtopology {
    pub(crate) fn store_id(&self, store: StoreRef) -> Option<StoreId> {
        self.store_ids[store.0]
    }
}

struct Planner<'a> {
    graph: &'a Graph,
    names: Arc<Names>,
    copartitions: Vec<Vec<TopicRef>>,
    keeps_null_keys: Vec<bool>,
}

impl Planner<'_> {
    fn subtopology(&self, group: &Group) -> Arc<Subtopology> {
        let stores = self.names.stores(self.graph, &group.nodes);
        let mut store_ids = vec![None; self.graph.stores.len()];
        for (index, store) in stores.iter().enumerate() {
            store_ids[store.reference.0] = Some(StoreId(index));
        }
        let (topics, inputs): (Vec<_>, _) = self.inputs(group).into_iter().unzip();
        let indexes = |group: &Vec<TopicRef>| -> Vec<usize> {
            (0..topics.len()).filter(|index| group.contains(&topics[*index])).collect()
        };
        Arc::new(Subtopology {
            id: group.id,
            inputs,
            repartition_sinks: self.sinks(group, true),
            sinks: self.sinks(group, false),
            copartition_groups: self
                .copartitions
                .iter()
                .map(indexes)
                .filter(|group| group.len() > 1)
                .collect(),
            stores,
            is_global: group.is_global,
            nodes: self.nodes(group),
            names: self.names.clone(),
            store_ids,
        })
    }

    fn nodes(&self, group: &Group) -> Vec<PlannedNode> {
        let mut nodes: Vec<PlannedNode> = Vec::new();
        for (index, id) in group.nodes.iter().enumerate() {
            let node = self.graph.node(*id);
            for parent in &node.parents {
                nodes[group.nodes.binary_search(parent).expect("a parent is in the same group")]
                    .children
                    .push(index);
            }
            nodes.push(PlannedNode {
                name: node.name.clone(),
                factory: node.factory.clone(),
                children: Vec::new(),
                stores: node.stores.clone(),
                sends_old_values: node.sends_old_values,
                keeps_null_keys: self.keeps_null_keys[id.0],
            });
        }
        nodes
    }

    fn inputs(&self, group: &Group) -> Vec<(TopicRef, InputTopic)> {
        let mut inputs: Vec<(TopicRef, InputTopic)> = Vec::new();
        for (index, id) in group.nodes.iter().enumerate() {
            let Role::Source { topics, source, reset, .. } = &self.graph.node(*id).role else { continue };
            for topic in topics {
                let position = inputs.iter().position(|(known, _)| known == topic).unwrap_or_else(|| {
                    inputs.push((*topic, self.input(*topic)));
                    inputs.len() - 1
                });
                let input = &mut inputs[position].1;
                input.offset_reset = input.offset_reset.or(*reset);
                input.sources.push((index, source.clone()));
            }
        }
        inputs
    }

    fn input(&self, topic: TopicRef) -> InputTopic {
        let (entry, name) = (&self.graph.topics[topic.0], self.names.topic(topic));
        let repartition = entry.is_internal.then(|| InternalTopic {
            name: name.clone(),
            partitions: entry.partitions,
            configs: REPARTITION_CONFIGS
                .iter()
                .map(|(key, value)| ((*key).into(), (*value).into()))
                .collect(),
        });
        let offset_reset = entry.is_internal.then_some(AutoOffsetReset::Earliest);
        InputTopic { topic: name.clone(), repartition, offset_reset, sources: Vec::new() }
    }

    fn sinks(&self, group: &Group, is_internal: bool) -> Vec<Str> {
        let topics = group.nodes.iter().filter_map(|id| self.graph.node(*id).sink_topic());
        let topics: BTreeSet<_> =
            topics.filter(|topic| self.graph.topics[topic.0].is_internal == is_internal).collect();
        topics.into_iter().map(|topic| self.names.topic(topic).clone()).collect()
    }

    fn requirements(&self) -> Vec<SerdeRequirement> {
        let requirements = self.graph.used_serdes().filter_map(|serde| {
            let topic = match serde.purpose {
                Purpose::Read(_) => return None,
                Purpose::Write(topic) => topic.map(|topic| self.names.topic(topic).clone()),
                Purpose::Store(store) => Some(self.names.changelog(store).clone()),
            };
            Some(SerdeRequirement { topic, is_key: serde.is_key, requirement: serde.requirement.clone()? })
        });
        requirements.collect()
    }
}

/// For each node, whether a join that accepts records without a key is downstream of it.
fn null_key_nodes(graph: &Graph) -> Vec<bool> {
    let mut keeps = vec![false; graph.nodes.len()];
    for (index, node) in graph.nodes.iter().enumerate().rev() {
        if node.accepts_null_keys || keeps[index] {
            node.upstream.iter().for_each(|upstream| keeps[upstream.0] = true);
        }
    }
    keeps
}

impl fmt::Debug for Subtopology {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Subtopology")
            .field("id", &self.id)
            .field("inputs", &self.inputs)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for InputTopic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.topic)
    }
}
