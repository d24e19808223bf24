//! Which logs a fault has damaged, in runs that may damage the only copy.

use klamm_core::types::{METADATA_TOPIC, TopicPartition};

use super::World;
use crate::network::NodeId;

impl World {
    /// Grants the waivers for the files that were damaged on a node's disk since the last call.
    pub(crate) fn note_damaged_files(&mut self, node: NodeId) {
        for directory in self.machines[node].disk.take_damaged() {
            match directory.as_deref().and_then(partition_of) {
                Some(name) => self.note_damaged_logs(node, &[name]),
                // Checkpoints and `meta.properties` describe every log.
                None => self.note_damaged_disk(node),
            }
        }
    }

    /// Grants the waivers for all logs of a node. An older image of its disk may hold logs that it has deleted since.
    pub(crate) fn note_damaged_disk(&mut self, node: NodeId) {
        let held = self.replicas.partitions().iter().filter(|truth| truth.was_on(node));
        let mut names: Vec<TopicPartition> = held.map(|truth| truth.name.clone()).collect();
        names.push(TopicPartition { topic: METADATA_TOPIC.into(), partition: 0 });
        self.note_damaged_logs(node, &names);
    }

    fn note_damaged_logs(&mut self, node: NodeId, names: &[TopicPartition]) {
        self.ledger.damage_logs(node, names);
        // A broker's copy of the metadata log is never the source of another one.
        if self.machines[node].config.roles.controller
            && names.iter().any(|name| &*name.topic == METADATA_TOPIC)
        {
            self.ledger.damage();
        }
    }
}

/// The partition of a directory such as `t-0`, or `t-0.<id>-future`.
fn partition_of(directory: &str) -> Option<TopicPartition> {
    let parse = |name: &str| {
        let (topic, partition) = name.rsplit_once('-')?;
        Some(TopicPartition { topic: topic.into(), partition: partition.parse().ok()? })
    };
    parse(directory).or_else(|| parse(directory.rsplit_once('.')?.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_names_its_partition() {
        for directory in ["a.b-3", "a.b-3.0f-1-future", "a.b-3.0f-delete"] {
            assert_eq!(partition_of(directory), Some(TopicPartition { topic: "a.b".into(), partition: 3 }));
        }
        assert_eq!(partition_of("lost+found"), None);
    }
}
