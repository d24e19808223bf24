//! Tests a user's own topology.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use klamm_service::Str;
use klamm_sim_host::{Failure, Simulation, Topic};
use klamm_streams_core::{BytesRecord, Data, Record, Serde, SerdeContext, Topology};
use klamm_streams_runtime::{Guarantee, ThreadConfig};

use crate::application::{Application, configure_broker, draw_config};
use crate::check::Expect;

type Configure = dyn Fn(&mut ThreadConfig) + Send + Sync;

/// Runs a topology on up to three simulated instances and on simulated brokers, under faults, for many seeds. The
/// [crate documentation](crate) has an example, and says how a run is judged.
///
/// | environment variable | effect |
/// |---|---|
/// | `KLAMM_SEED=7` | runs only this seed, and prints its trace |
/// | `KLAMM_SEEDS=5000` | runs this many seeds |
#[derive(Clone)]
pub struct StreamsSimulation {
    application: Application,
    partitions: u32,
    topics: BTreeMap<Str, u32>,
    guarantee: Guarantee,
    configure: Arc<Configure>,
    seeds: u64,
}

impl StreamsSimulation {
    /// 100 seeds under exactly-once. Every topic that the topology names has two partitions.
    pub fn new(topology: &Topology) -> Self {
        Self {
            application: Application::new(topology.clone()),
            partitions: 2,
            topics: BTreeMap::new(),
            guarantee: Guarantee::ExactlyOnce,
            configure: Arc::new(|_| {}),
            seeds: 100,
        }
    }

    /// Adds records to an input topic. They are partitioned by key, and written in this order while the faults last. Those of
    /// a global store are written before the instances start.
    ///
    /// # Panics
    /// If the topology does not read the topic, or a record cannot be serialized.
    #[must_use]
    #[track_caller]
    pub fn input<K: Data, V: Data>(
        mut self,
        topic: &str,
        keys: Serde<K>,
        values: Serde<V>,
        records: impl IntoIterator<Item = Record<K, V>>,
    ) -> Self {
        let sources = self.application.source_topics();
        assert!(
            sources.contains(topic),
            "the topology does not read the topic {topic:?}; it reads {sources:?}"
        );
        let records = records.into_iter().map(|Record { key, value, timestamp, headers }| BytesRecord {
            key: key.map(|key| serialize(&keys, &SerdeContext::key(topic, &()), &key).into()),
            value: value.map(|value| serialize(&values, &SerdeContext::value(topic, &()), &value).into()),
            timestamp,
            headers,
        });
        self.application.add_input(topic, records);
        self
    }

    /// Also compares an output topic with that of a fault-free run, which may process the partitions in another order.
    #[must_use]
    pub fn expect(mut self, topic: &str, expect: Expect) -> Self {
        self.application.comparisons.push((topic.into(), expect.comparison()));
        self
    }

    /// Skips the replay of the committed order, for a topology whose output depends on the system time.
    #[must_use]
    pub fn without_replay(mut self) -> Self {
        self.application.is_replayed = false;
        self
    }

    /// Sets `processing.guarantee`. At-least-once has no replay, so it needs [`Self::expect`].
    #[must_use]
    pub fn guarantee(self, guarantee: Guarantee) -> Self {
        Self { guarantee, ..self }
    }

    /// Sets the number of partitions of the topics that the topology names.
    #[must_use]
    pub fn partitions(self, count: u32) -> Self {
        Self { partitions: count, ..self }
    }

    /// Creates a topic with this many partitions, such as a dead-letter topic or one that is chosen for each record.
    #[must_use]
    pub fn topic(mut self, name: &str, partitions: u32) -> Self {
        self.topics.insert(name.into(), partitions);
        self
    }

    /// Changes the settings that each seed has drawn, for example to add error handlers or to turn the record cache off.
    /// Only [`Self::guarantee`] sets the guarantee.
    #[must_use]
    pub fn configure(self, configure: impl Fn(&mut ThreadConfig) + Send + Sync + 'static) -> Self {
        Self { configure: Arc::new(configure), ..self }
    }

    /// Runs the seeds from 1 to `count`.
    #[must_use]
    pub fn seeds(self, count: u64) -> Self {
        Self { seeds: count, ..self }
    }

    /// Runs all seeds on all cores.
    ///
    /// # Errors
    /// The lowest seed that fails.
    ///
    /// # Panics
    /// If the simulation would test nothing: it has no input, no comparison, or an expectation for a topic without output.
    #[track_caller]
    pub fn try_run(&self) -> Result<(), Failure> {
        self.simulation().try_run()
    }

    /// The same as a test.
    ///
    /// # Panics
    /// Also if a seed fails. The message says how to replay it.
    #[track_caller]
    pub fn run(&self) {
        self.simulation().run();
    }

    #[track_caller]
    fn simulation(&self) -> Simulation {
        self.validate();
        let named = self.application.source_topics().into_iter().chain(self.application.sink_topics());
        let topics: BTreeMap<Str, u32> =
            named.map(|topic| (topic, self.partitions)).chain(self.topics.clone()).collect();
        let Self { application, guarantee, configure, .. } = self.clone();
        let simulation = Simulation::new(move |stage| {
            let mut config = draw_config(stage, guarantee);
            configure(&mut config);
            config.guarantee = guarantee;
            application.start(stage, config)
        });
        let topics = topics.into_iter().map(|(name, partitions)| Topic::new(name, partitions));
        topics.fold(simulation, Simulation::topic).brokers(configure_broker).seeds(self.seeds)
    }

    #[track_caller]
    fn validate(&self) {
        let Application { inputs, comparisons, is_replayed, .. } = &self.application;
        assert!(
            inputs.values().any(|records| !records.is_empty()),
            "the simulation has no records; call `input`"
        );
        assert!(
            self.partitions > 0 && self.topics.values().all(|count| *count > 0),
            "a topic needs at least one partition"
        );
        let is_replayed = *is_replayed && self.guarantee == Guarantee::ExactlyOnce;
        assert!(
            is_replayed || !comparisons.is_empty(),
            "without the replay of exactly-once no output is checked; call `expect`"
        );
        let sinks = self.application.sink_topics();
        for (topic, _) in comparisons {
            let is_output = sinks.contains(topic) || self.topics.contains_key(topic);
            assert!(is_output, "the topology does not write the topic {topic:?}; it writes {sinks:?}");
        }
        for topic in inputs.keys() {
            assert!(
                !sinks.contains(topic),
                "the topic {topic:?} has input, so the topology must not write to it"
            );
        }
    }
}

impl fmt::Debug for StreamsSimulation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StreamsSimulation")
            .field("guarantee", &self.guarantee)
            .field("seeds", &self.seeds)
            .finish_non_exhaustive()
    }
}

fn serialize<T: Data>(serde: &Serde<T>, cx: &SerdeContext<'_>, value: &T) -> Vec<u8> {
    serde
        .to_bytes(cx, value)
        .unwrap_or_else(|error| panic!("a record for the topic {:?} cannot be serialized: {error}", cx.topic))
}

#[cfg(test)]
mod tests;
