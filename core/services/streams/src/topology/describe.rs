//! The text form of a topology. Kafka: `TopologyDescription`.

use std::cmp::Reverse;

use super::groups::{self, Group};
use super::{Graph, NodeId, Role};

pub(super) fn text(graph: &Graph) -> String {
    let description = Description::new(graph);
    let groups = groups::subtopologies(graph);
    let groups: String = groups.iter().map(|group| description.subtopology(group)).collect();
    format!("Topologies:\n {groups}")
}

struct Description<'a> {
    graph: &'a Graph,
    children: Vec<Vec<NodeId>>,
    /// The number of paths that start at each node. Java lists the nodes with more first.
    sizes: Vec<u64>,
}

impl<'a> Description<'a> {
    fn new(graph: &'a Graph) -> Self {
        let (mut children, mut sizes) = (vec![Vec::new(); graph.nodes.len()], vec![1_u64; graph.nodes.len()]);
        for (index, node) in graph.nodes.iter().enumerate().rev() {
            for parent in &node.parents {
                children[parent.0].push(NodeId(index));
                sizes[parent.0] = sizes[parent.0].saturating_add(sizes[index]);
            }
        }
        Self { graph, children, sizes }
    }

    fn subtopology(&self, group: &Group) -> String {
        let nodes: String = self.sorted(&group.nodes).into_iter().map(|id| self.node(id)).collect();
        match group.is_global {
            true => {
                format!("  Sub-topology: {} for global store (will not generate tasks)\n{nodes}", group.id)
            }
            false => format!("  Sub-topology: {}\n{nodes}\n", group.id),
        }
    }

    fn node(&self, id: NodeId) -> String {
        let (graph, node) = (self.graph, self.graph.node(id));
        let (name, children, parents) =
            (&node.name, self.names(&self.children[id.0]), self.names(&node.parents));
        match &node.role {
            Role::Source { topics, .. } => {
                let topics = list(topics.iter().map(|topic| &*graph.topics[topic.0].name));
                format!("    Source: {name} (topics: [{topics}])\n      --> {children}\n")
            }
            Role::Processor => {
                let stores = list(node.stores.iter().map(|store| &*graph.store(*store).name));
                format!(
                    "    Processor: {name} (stores: [{stores}])\n      --> {children}\n      <-- {parents}\n"
                )
            }
            Role::Sink(Some(topic)) => {
                format!("    Sink: {name} (topic: {})\n      <-- {parents}\n", graph.topics[topic.0].name)
            }
            Role::Sink(None) => {
                format!("    Sink: {name} (extractor class: function)\n      <-- {parents}\n")
            }
        }
    }

    fn sorted(&self, nodes: &[NodeId]) -> Vec<NodeId> {
        let mut nodes = nodes.to_vec();
        nodes.sort_by_key(|id| (Reverse(self.sizes[id.0]), &self.graph.node(*id).name));
        nodes
    }

    fn names(&self, nodes: &[NodeId]) -> String {
        let names: Vec<_> = self.sorted(nodes).into_iter().map(|id| &*self.graph.node(id).name).collect();
        if names.is_empty() { "none".to_owned() } else { names.join(", ") }
    }
}

fn list<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let mut names: Vec<_> = names.collect();
    names.sort_unstable();
    names.join(", ")
}
