//! A world as one cluster of a run with a workload.

use core::hash::Hash;

use klamm_wire::Str;
use klamm_wire::messages::Request;

use super::World;
use crate::clock::Time;
use crate::faults::{self, TABLE};
use crate::ledger::{Existence, TopicFacts};
use crate::network::{ClientId, Direction, Link};
use crate::random::Stream;
use crate::replicas::Truth;
use crate::trace::Line;

/// A topic of which the final audit expects nothing.
const UNCHECKED: TopicFacts =
    TopicFacts { id: None, existence: Existence::Unsure, partitions: (0, i32::MAX), creation_given_up: true };

impl World {
    /// When the next event happens.
    pub(crate) fn next_time(&self) -> Option<Time> {
        self.queue.next_time()
    }

    pub(crate) fn feed_hash(&mut self, value: &impl Hash) {
        self.hash.feed(value);
    }

    /// Counts events that have happened outside of this world.
    pub(crate) fn count_events(&mut self, count: u64) {
        self.events += count;
    }

    /// The process behind a client's connection has died.
    pub(crate) fn drop_link(&mut self, client: ClientId, link: Link, random: &mut Stream) {
        let Some(index) = self.network.of_client(client, link) else { return };
        self.network.forget_caller(index);
        self.network.cut(index, Direction::Up, random);
        // Otherwise its machine has lost power, and no kernel resets the connection.
        if random.chance(800_000) {
            self.tell_closed(index, Direction::Up);
        }
        self.let_go(index);
    }

    /// The workload's own checks judge the topics that this request of it creates, grows or deletes.
    pub(crate) fn allow_topic_changes(&mut self, request: &Request) {
        let (changed, is_creation): (Vec<&Str>, bool) = match request {
            Request::CreateTopics(it) => (it.topics.iter().map(|topic| &topic.name).collect(), true),
            Request::Metadata(it) if it.allow_auto_topic_creation => {
                (it.topics.iter().flatten().filter_map(|topic| topic.name.as_ref()).collect(), true)
            }
            Request::CreatePartitions(it) => (it.topics.iter().map(|topic| &topic.name).collect(), false),
            Request::DeleteTopics(it) => {
                let named = it.topics.iter().filter_map(|topic| topic.name.as_ref());
                (named.chain(&it.topic_names).collect(), false)
            }
            _ => return,
        };
        for name in changed {
            if !is_creation || !self.ledger.topics.contains_key(name) {
                self.ledger.topics.insert(name.clone(), UNCHECKED);
            }
        }

        // The workload can create a topic before the simulator does, with its own number of partitions.
        let Request::CreateTopics(creation) = request else { return };
        for topic in creation.topics.iter().filter(|topic| topic.num_partitions > 0) {
            if let Some(facts) = self.ledger.topics.get_mut(&topic.name).filter(|facts| facts.id.is_none()) {
                let (least, most) = facts.partitions;
                facts.partitions = (least.min(topic.num_partitions), most.max(topic.num_partitions));
            }
        }
    }

    /// The same for topics that a coordinator has created for the workload.
    pub(crate) fn allow_existing_topics(&mut self) {
        let topics = self.newest_image().into_iter().flat_map(|image| image.topics());
        let names: Vec<Str> = topics.map(|topic| topic.name.clone()).collect();
        for name in names {
            self.ledger.topics.entry(name).or_insert(UNCHECKED);
        }
    }

    /// The effective `min.insync.replicas` of a workload's partition, whose replicas and settings the workload chooses.
    pub(super) fn hosted_min_isr(&self, truth: &Truth) -> Option<usize> {
        let name = &truth.name;
        let is_hosted =
            self.faults.hosts_workload && truth.workload.is_none() && !name.topic.starts_with("__");
        if !is_hosted || truth.terms.min_isr <= 1 {
            return None;
        }

        let image = self.newest_image()?;
        let replicas = image.topic(&name.topic)?.partitions.get(&name.partition)?.replicas.len();
        let configured = image.topic_config(&self.machines[0].config, &name.topic).min_insync_replicas;
        Some(replicas.min(usize::try_from(configured).ok()?))
    }

    /// Takes over the digest, faults, counts and trace of another cluster.
    pub(crate) fn absorb(&mut self, mut other: Self, cluster: &str) {
        self.hash.feed(&other.digest());
        self.events += other.events;
        self.ledger.coverage.merge(&other.ledger.coverage);
        self.ledger.waived_mut().merge(&other.ledger.waived());
        for mut decision in other.faults.decisions {
            if !TABLE[decision.fault].is_for_processes() {
                decision.text = format!("in cluster {cluster}, {}", decision.text);
            }
            self.faults.decisions.push(decision);
        }
        self.faults.decisions.sort_by_key(|decision| decision.time);
        let now = self.queue.now();
        if let (Some(trace), Some(lines)) = (&mut self.trace, &mut other.trace) {
            trace
                .merge(lines.take_lines().filter(|line| line.time <= now).map(|line| foreign(line, cluster)));
        }
    }
}

/// A line of another cluster's trace. It loses its node, because that number means a node of this cluster.
fn foreign(line: Line, cluster: &str) -> Line {
    let fault = line.text.strip_prefix("** ").and_then(|text| text.split_once(": "));
    let fault = fault.and_then(|(name, text)| Some((&TABLE[faults::find(name)?], text)));
    let text = match (line.node, fault) {
        (Some(node), _) => {
            let partition =
                line.state.as_ref().map_or(String::new(), |state| format!("{} ", state.partition));
            format!("++ {cluster} n{node} {partition}{}", line.text)
        }
        (None, Some((kind, text))) if !kind.is_for_processes() => {
            format!("** {}: in cluster {cluster}, {text}", kind.name)
        }
        (None, None) if !line.text.starts_with(">> ") => format!("++ {cluster} {}", line.text),
        (None, _) => line.text.clone(),
    };
    Line { time: line.time, node: None, state: None, text, event: None }
}
