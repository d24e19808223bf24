//! Divides a graph into subtopologies and copartition groups.

use std::collections::{BTreeMap, BTreeSet};

use super::{Graph, NodeId, Role, TopicRef};

/// The nodes of one subtopology, in ascending order.
pub(super) struct Group {
    pub(super) id: usize,
    pub(super) nodes: Vec<NodeId>,
    pub(super) is_global: bool,
}

/// Disjoint sets of indexes, each named by its smallest member.
struct Sets(Vec<usize>);

impl Sets {
    fn new(len: usize) -> Self {
        Self((0..len).collect())
    }

    fn find(&mut self, mut index: usize) -> usize {
        while self.0[index] != index {
            self.0[index] = self.0[self.0[index]];
            index = self.0[index];
        }
        index
    }

    fn unite(&mut self, a: usize, b: usize) {
        let (a, b) = (self.find(a), self.find(b));
        self.0[a.max(b)] = a.min(b);
    }

    fn into_groups(mut self) -> impl Iterator<Item = Vec<usize>> {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for index in 0..self.0.len() {
            groups.entry(self.find(index)).or_default().push(index);
        }
        groups.into_values()
    }
}

/// Nodes belong together if an edge, a store or an input topic connects them. Groups are numbered by their first node.
pub(super) fn subtopologies(graph: &Graph) -> Vec<Group> {
    let mut sets = Sets::new(graph.nodes.len());
    let (mut store_users, mut readers) = (BTreeMap::new(), BTreeMap::new());
    for (index, node) in graph.nodes.iter().enumerate() {
        for parent in &node.parents {
            sets.unite(index, parent.0);
        }
        for store in &node.stores {
            sets.unite(index, *store_users.entry(*store).or_insert(index));
        }
        if let Role::Source { topics, is_global: false, .. } = &node.role {
            for topic in topics {
                sets.unite(index, *readers.entry(*topic).or_insert(index));
            }
        }
    }
    let group = |(id, nodes): (usize, Vec<usize>)| Group {
        id,
        is_global: matches!(graph.nodes[nodes[0]].role, Role::Source { is_global: true, .. }),
        nodes: nodes.into_iter().map(NodeId).collect(),
    };
    sets.into_groups().enumerate().map(group).collect()
}

/// One group for the global stores, and one for everything else.
pub(super) fn undivided(graph: &Graph) -> Vec<Group> {
    let (global, local) = subtopologies(graph).into_iter().partition(|group| group.is_global);
    [merge(local), merge(global)].into_iter().flatten().collect()
}

pub(super) fn merge(groups: Vec<Group>) -> Option<Group> {
    let mut merged = groups.into_iter().reduce(|mut all, group| {
        all.nodes.extend(group.nodes);
        all
    })?;
    merged.nodes.sort();
    Some(merged)
}

/// The disjoint sets of two or more topics that must have the same number of partitions.
pub(super) fn copartitions(graph: &Graph) -> Vec<Vec<TopicRef>> {
    let mut sets = Sets::new(graph.topics.len());
    for nodes in &graph.copartitions {
        let topics: Vec<_> = source_topics(graph, nodes).collect();
        for topic in &topics {
            sets.unite(topics[0].0, topic.0);
        }
    }
    let groups = sets.into_groups().filter(|topics| topics.len() > 1);
    groups.map(|topics| topics.into_iter().map(TopicRef).collect()).collect()
}

/// The topics whose records reach these nodes without another topic in between.
fn source_topics<'a>(graph: &'a Graph, nodes: &[NodeId]) -> impl Iterator<Item = TopicRef> + use<'a> {
    let mut waiting: BTreeSet<NodeId> = nodes.iter().copied().collect();
    let ancestors = std::iter::from_fn(move || {
        let node = graph.node(waiting.pop_last()?);
        waiting.extend(&node.parents);
        Some(node)
    });
    ancestors.flat_map(|node| node.source_topics().iter().copied())
}
