//! A topology, and what a runtime needs to know about it.

mod describe;
mod graph;
mod groups;
mod plan;
mod svg;
#[cfg(test)]
mod tests;
mod validate;

use std::fmt;
use std::sync::Arc;

pub use graph::AutoOffsetReset;
pub(crate) use graph::{Graph, NodeId, Purpose, Role, StoreRef, TopicRef};
pub(crate) use plan::PlannedNode;
pub use plan::{InputTopic, InternalTopic, Plan, SerdeRequirement, StoreInfo, Subtopology};
pub(crate) use validate::topic_name_problem;

use crate::error::TopologyError;

/// A valid graph of sources, processors, stores and sinks, from [`crate::StreamsBuilder::build`]. It is cheap to clone.
#[derive(Clone)]
pub struct Topology(Arc<Graph>);

impl Topology {
    pub(crate) fn new(graph: Graph) -> Result<Self, TopologyError> {
        let problems = validate::problems(&graph);
        if problems.is_empty() { Ok(Self(Arc::new(graph))) } else { Err(TopologyError(problems)) }
    }

    /// The text that Java's `Topology.describe()` gives. `Display` writes the same.
    pub fn describe(&self) -> String {
        describe::text(&self.0)
    }

    /// A picture of the topics, processors and stores, as an SVG document.
    pub fn to_svg(&self) -> String {
        svg::document(&self.0)
    }

    /// The subtopologies, with the full names of the internal topics of this `application.id`.
    pub fn plan(&self, application_id: &str) -> Plan {
        Plan::new(&self.0, application_id, groups::subtopologies(&self.0))
    }

    /// A plan with at most one subtopology, as Java's test driver runs it.
    pub(crate) fn undivided_plan(&self, application_id: &str) -> Plan {
        Plan::new(&self.0, application_id, groups::undivided(&self.0))
    }
}

impl fmt::Display for Topology {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe())
    }
}

impl fmt::Debug for Topology {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Topology").field("nodes", &self.0.nodes.len()).finish_non_exhaustive()
    }
}
