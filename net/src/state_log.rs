//! The log of fencing, elections and ISR changes, which is on by default.
//!
//! Changes of one kind are summarised in one line, at most once a second: the failure of a broker with 10,000 partitions takes a few
//! lines. A node logs from the moment it has caught up with the metadata until it is asked to shut down.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use klamm_core::event::Event;
use klamm_core::loggers::CLUSTER_LOGGER as CLUSTER;
use klamm_core::node::{Node, StateChange, StateChanges};
use klamm_core::time::Timestamp;
use klamm_core::types::BrokerId;

/// The least time between two summaries.
const INTERVAL_MS: i64 = 1_000;

/// Partitions with an unclean election are all named, so many in a line.
const UNCLEAN_PER_LINE: usize = 250;

/// What a node has logged so far.
#[derive(Debug, Default)]
pub(crate) struct StateLog {
    /// The id of the node, once it logs.
    node: Option<BrokerId>,
    is_closed: bool,
    /// The counts that are logged, and their sum.
    logged: BTreeMap<StateChange, u64>,
    total: u64,
    /// No summary is written before this time.
    quiet_until: Timestamp,
    has_pending: bool,
    /// Whether the last line about the quorum said that there is no active controller.
    lacks_controller: bool,
    /// Partitions for which this node, as the active controller, has just decided on an unclean election.
    unclean: Vec<String>,
}

/// The changes of one kind since the last summary.
#[derive(Debug, PartialEq, Eq)]
struct Line {
    change: StateChange,
    count: u64,
    /// Some of the partitions.
    partitions: String,
}

impl StateLog {
    /// When [`StateLog::update`] has to be called again, even if nothing else happens.
    pub(crate) fn deadline(&self) -> Option<Timestamp> {
        self.has_pending.then_some(self.quiet_until)
    }

    /// Logs what has changed, if a summary is due.
    pub(crate) fn update(&mut self, now: Timestamp, node: Option<&Node>) {
        for names in std::mem::take(&mut self.unclean).chunks(UNCLEAN_PER_LINE) {
            let what = "elected leaders from outside the ISR, which may lack acknowledged records";
            tracing::warn!(target: CLUSTER, count = names.len(), partitions = names.join(", "), "{what}");
        }
        self.has_pending = false;
        let Some(node) = node.filter(|_| !self.is_closed) else { return };
        let Some(changes) = node.state_changes() else { return };
        let id = node.config().node_id;
        if self.node.replace(id).is_none() {
            // These happened before the node started.
            self.take_lines(changes);
        }
        self.due_lines(now, changes).iter().for_each(|line| line.log(id));
    }

    /// The node begins to shut down: what is pending is logged, and the rest is left to the nodes that keep running.
    pub(crate) fn close(&mut self, now: Timestamp, node: Option<&Node>) {
        self.quiet_until = now;
        self.update(now, node);
        self.is_closed = true;
    }

    /// Logs a change of the active controller, and collects unclean elections for the next update.
    pub(crate) fn observe(&mut self, event: &Event) {
        if let Event::UncleanElection { partition, .. } = event {
            self.unclean.push(partition.to_string());
        }
        let Event::QuorumLeader { leader, leader_epoch: epoch } = *event else { return };
        let Some(node) = self.node.filter(|_| !self.is_closed) else { return };
        let lacked_controller = std::mem::replace(&mut self.lacks_controller, leader.is_none());
        match leader {
            Some(controller) => {
                tracing::info!(target: CLUSTER, node, controller, epoch, "active controller elected")
            }
            None if lacked_controller => {}
            None => {
                tracing::warn!(target: CLUSTER, node, epoch, "no active controller: waiting for an election")
            }
        }
    }

    fn due_lines(&mut self, now: Timestamp, changes: &StateChanges) -> Vec<Line> {
        let has_news = changes.total() != self.total;
        self.has_pending = has_news && now < self.quiet_until;
        if !has_news || self.has_pending {
            return Vec::new();
        }
        self.quiet_until = now.after_ms(INTERVAL_MS);
        self.take_lines(changes)
    }

    /// One line for each kind of change that is not logged yet, in the order of their latest occurrences.
    fn take_lines(&mut self, changes: &StateChanges) -> Vec<Line> {
        let mut lines = BTreeMap::new();
        for (change, counted) in changes.iter().filter(|(_, counted)| counted.sequence > self.total) {
            let count = counted.count - self.logged.insert(change, counted.count).unwrap_or(0);
            let shown = counted.examples.len().min(usize::try_from(count).unwrap_or(usize::MAX));
            let examples = counted.examples.iter().skip(counted.examples.len() - shown);
            let mut partitions = examples.map(ToString::to_string).collect::<Vec<_>>().join(", ");
            if shown > 0 && count > shown as u64 {
                write!(partitions, " and {} more", count - shown as u64).expect("strings grow");
            }
            lines.insert(counted.sequence, Line { change, count, partitions });
        }
        self.total = changes.total();
        lines.into_values().collect()
    }
}

impl Line {
    fn log(&self, node: BrokerId) {
        use tracing::{info, warn};

        let (count, partitions) = (self.count, self.partitions.as_str());
        match self.change {
            StateChange::Fenced(broker) => warn!(target: CLUSTER, node, broker, "broker fenced"),
            StateChange::ShutdownStarted(broker) => {
                info!(target: CLUSTER, node, broker, "broker started a controlled shutdown")
            }
            StateChange::ShutdownCompleted(broker) => {
                info!(target: CLUSTER, node, broker, "broker fenced after a controlled shutdown");
            }
            StateChange::Unfenced(broker) => info!(target: CLUSTER, node, broker, "broker unfenced"),
            StateChange::Unregistered(broker) => info!(target: CLUSTER, node, broker, "broker unregistered"),
            StateChange::LeaderElected { from: previous, to: leader, is_unclean: false } => {
                info!(target: CLUSTER, node, leader, previous, count, partitions, "partition leader elected");
            }
            StateChange::LeaderElected { from: previous, to: leader, is_unclean: true } => {
                let what = "unclean leader election: acknowledged records may be lost";
                warn!(target: CLUSTER, node, leader, previous, count, partitions, "{what}");
            }
            StateChange::LeaderLost(previous) => {
                warn!(target: CLUSTER, node, previous, count, partitions, "partitions offline: no leader");
            }
            StateChange::IsrShrunk(broker) => {
                warn!(target: CLUSTER, node, broker, count, partitions, "ISR shrunk: replica removed")
            }
            StateChange::IsrExpanded(broker) => {
                info!(target: CLUSTER, node, broker, count, partitions, "ISR expanded: replica added")
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use klamm_core::image::MetadataImage;
    use klamm_wire::Uuid;
    use klamm_wire::metadata_records::{
        FenceBrokerRecord, MetadataRecord, PartitionChangeRecord, PartitionRecord, RegisterBrokerRecord,
        TopicRecord,
    };

    use super::*;

    /// Goal: the failure of a broker with 10,000 partitions takes a few lines, which count every partition. Method: the changes
    /// arrive one by one over half a second, and the log is updated after each.
    #[test]
    fn ten_thousand_partitions_take_a_few_lines() {
        let (mut image, mut changes) = (MetadataImage::new(Uuid::ZERO), StateChanges::default());
        let (mut log, mut lines) = (StateLog::default(), Vec::new());
        let mut apply = |at_ms: i32, record: MetadataRecord| {
            changes.count(&image, &record);
            image.apply(image.offset + 1, &record);
            lines.extend(log.due_lines(Timestamp::default().after_ms(at_ms.into()), &changes));
        };
        let topic_id = Uuid([7; 16]);
        apply(0, RegisterBrokerRecord { broker_id: 1, fenced: false, ..Default::default() }.into());
        apply(0, TopicRecord { name: "t".into(), topic_id }.into());
        for partition_id in 0..10_000 {
            let (replicas, isr) = (vec![1, 2], vec![1, 2]);
            apply(
                0,
                PartitionRecord { partition_id, topic_id, replicas, isr, leader: 1, ..Default::default() }
                    .into(),
            );
        }
        apply(0, FenceBrokerRecord { id: 1, epoch: 0 }.into());
        for partition_id in 0..10_000 {
            let change = PartitionChangeRecord {
                partition_id,
                topic_id,
                leader: 2,
                isr: Some(vec![2]),
                ..Default::default()
            };
            apply(partition_id / 20, change.into());
        }
        lines.extend(log.due_lines(log.deadline().expect("a summary is pending"), &changes));
        let partitions = "t-9995, t-9996, t-9997, t-9998, t-9999 and 9995 more";
        let of_all = |change| Line { change, count: 10_000, partitions: partitions.to_owned() };
        let expected = [
            Line { change: StateChange::Fenced(1), count: 1, partitions: String::new() },
            of_all(StateChange::LeaderElected { from: Some(1), to: 2, is_unclean: false }),
            of_all(StateChange::IsrShrunk(1)),
        ];
        assert_eq!(lines, expected);
        assert_eq!(log.deadline(), None);
    }
}
