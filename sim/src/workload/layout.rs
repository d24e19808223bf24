//! The clusters and topics that a workload needs.

use klamm_wire::Str;

use crate::random::Stream;

/// A cluster. Its machines and configuration are drawn from the seed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Cluster {
    /// The name by which services address it.
    pub name: Str,
    /// The topics that the simulator creates at the start of the run.
    pub topics: Vec<Topic>,
    /// See [`Self::elastic`].
    pub is_elastic: bool,
    /// See [`Self::sometimes_with_sasl`].
    pub may_require_sasl: bool,
}

impl Cluster {
    /// A cluster without topics.
    pub fn new(name: impl Into<Str>) -> Self {
        Self { name: name.into(), topics: Vec::new(), is_elastic: false, may_require_sasl: false }
    }

    /// Gives it four or five machines, and a dynamic quorum if it has several controllers, so that nodes can be added and removed.
    #[must_use]
    pub fn elastic(mut self) -> Self {
        self.is_elastic = true;
        self
    }

    /// In some runs, clients must authenticate, and do so again every few seconds. The credentials are in
    /// [`Stage::client_config`](super::Stage::client_config).
    #[must_use]
    pub fn sometimes_with_sasl(mut self) -> Self {
        self.may_require_sasl = true;
        self
    }

    /// Adds a topic.
    #[must_use]
    pub fn topic(mut self, topic: Topic) -> Self {
        self.topics.push(topic);
        self
    }
}

/// A topic with three replicas, or one on each broker of a smaller cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Topic {
    /// Its name. The simulator itself uses `t0`.
    pub name: Str,
    /// The number of partitions, at least one.
    pub partitions: u32,
    /// Topic configuration.
    pub configs: Vec<(&'static str, String)>,
}

impl Topic {
    /// A topic with the default configuration.
    pub fn new(name: impl Into<Str>, partitions: u32) -> Self {
        Self { name: name.into(), partitions, configs: Vec::new() }
    }

    /// Sets a topic configuration key.
    #[must_use]
    pub fn config(mut self, key: &'static str, value: impl ToString) -> Self {
        self.configs.push((key, value.to_string()));
        self
    }
}

/// Random choices about the shape of a run. They depend on the seed only, so they stay the same while a run is shrunk.
#[derive(Clone, Debug)]
pub struct Draw {
    /// The source of the choices.
    pub random: Stream,
    pub(super) records_max: u32,
    pub(super) partitions_max: u32,
}

impl Draw {
    /// A number of records or operations from `low` to `high`. Shrinking may lower it to 1.
    pub fn records(&mut self, low: u32, high: u32) -> u32 {
        self.between(low, high).min(self.records_max.max(1))
    }

    /// A number of partitions from `low` to `high`. Shrinking may lower it to 1.
    pub fn partitions(&mut self, low: u32, high: u32) -> u32 {
        self.between(low, high).min(self.partitions_max.max(1))
    }

    /// A number from `low` to `high`, both included.
    pub fn between(&mut self, low: u32, high: u32) -> u32 {
        u32::try_from(self.random.between(low.into(), high.into())).expect("at most `high`")
    }
}
