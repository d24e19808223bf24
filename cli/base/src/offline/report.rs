//! What an [`Assessment`] says, for people and as JSON.

use klamm_core::recovery::{Assessment, Coverage, NodeState, PartitionReport};
use serde_json::{Value, json};

use crate::context::Context;
use crate::render::{counted, joined, print_line, print_table};

/// Longer lists are shortened. JSON has all of them.
const SHOWN_MAX: usize = 20;

/// Every coverage, with what it means for the records.
const COVERAGES: [(Coverage, &str); 5] = [
    (
        Coverage::Intact,
        "a replica from the ISR or ELR has every record committed up to the end of the metadata",
    ),
    (
        Coverage::NotExamined,
        "their in-sync replicas are on nodes that were not given; if those disks are gone, records are lost",
    ),
    (Coverage::OlderCopy, "only an earlier copy remains; records from END OFFSET on are lost"),
    (
        Coverage::Incomplete,
        "only out-of-sync or damaged replicas remain; records from END OFFSET on are lost",
    ),
    (Coverage::Lost, "no replica remains; all their records are lost"),
];

/// The number of partitions with this coverage.
pub(crate) fn count(assessment: &Assessment<'_>, coverage: Coverage) -> usize {
    assessment.partitions.iter().filter(|partition| partition.coverage == coverage).count()
}

/// One line for each damaged log of a node.
pub(crate) fn damage(node: &NodeState) -> Vec<String> {
    let metadata =
        node.metadata.iter().filter_map(|copy| Some(("the metadata log".to_owned(), copy.damage.as_ref()?)));
    let metadata = metadata.filter(|(_, why)| *why != super::examine::AS_RESTORED);
    let replicas = node.replicas.iter().filter_map(|it| Some((it.name.to_string(), it.damage.as_ref()?)));
    let line = |(log, why)| super::printable(&format!("{log} on node {} is incomplete: {why}", node.id));
    metadata.chain(replicas).map(line).collect()
}

/// The role of a node and the end of its metadata log, as two cells.
pub(crate) fn node_cells(node: &NodeState) -> [String; 2] {
    let role = if node.is_controller { "controller" } else { "broker" };
    let copy = node.metadata.as_ref().filter(|copy| !copy.image().is_empty());
    [role.into(), copy.map_or("none".into(), |copy| format!("offset {}, epoch {}", copy.end(), copy.epoch()))]
}

pub(crate) fn node_json(node: &NodeState) -> Value {
    json!({
        "node_id": node.id,
        "controller": node.is_controller,
        "metadata_end_offset": node.metadata.as_ref().map(|copy| copy.end()),
        "metadata_epoch": node.metadata.as_ref().map(|copy| copy.epoch()),
        "replicas": node.replicas.len(),
        "damage": damage(node),
    })
}

/// Prints lines with a prefix.
pub(crate) fn print_list(prefix: &str, lines: &[String]) {
    lines.iter().take(SHOWN_MAX).for_each(|line| print_line(&format!("{prefix}{line}")));
    print_rest(lines.len());
}

fn print_rest(count: usize) {
    if count > SHOWN_MAX {
        print_line(&format!("... and {} more; -o json lists all of them.", count - SHOWN_MAX));
    }
}

/// Prints the number of partitions of each coverage, and those that are not intact, worst first.
pub(crate) fn print_partitions(context: &Context, assessment: &Assessment<'_>) {
    print_line(&format!("The metadata has {}.", counted(assessment.partitions.len(), "partition")));
    for (coverage, meaning) in COVERAGES.into_iter().filter(|(coverage, _)| count(assessment, *coverage) > 0)
    {
        print_line(&format!("  {} {}: {meaning}", count(assessment, coverage), coverage.name()));
    }
    let mut at_risk: Vec<&PartitionReport> =
        assessment.partitions.iter().filter(|it| it.coverage != Coverage::Intact).collect();
    at_risk.sort_by_key(|it| (std::cmp::Reverse(it.coverage), it.name.topic.starts_with("__")));
    let ids = |ids: &[i32]| if ids.is_empty() { "-".into() } else { joined(ids) };
    let row = |it: &&PartitionReport| {
        let end = it.end.map_or("-".into(), |end| end.to_string());
        vec![
            super::printable(&it.name.to_string()),
            it.coverage.name().into(),
            ids(&it.best),
            end,
            ids(&it.not_examined),
        ]
    };
    if !at_risk.is_empty() {
        print_line("");
        let headers = ["PARTITION", "COVERAGE", "NEWEST ON", "END OFFSET", "NOT EXAMINED"];
        print_table(context, &headers, at_risk.iter().take(SHOWN_MAX).map(row).collect());
        print_rest(at_risk.len());
    }
}

/// The fields that all commands share.
pub(crate) fn assessment_json(assessment: &Assessment<'_>) -> Value {
    let partition = |it: &PartitionReport| {
        json!({
            "topic": &*it.name.topic, "partition": it.name.partition, "coverage": it.coverage.name(),
            "newest_on": it.best, "end_offset": it.end, "not_examined": it.not_examined,
        })
    };
    let unknown = assessment.unknown_replicas.iter();
    let unknown = unknown
        .map(|(node, name)| json!({ "node_id": node, "topic": &*name.topic, "partition": name.partition }));
    json!({
        "cluster_id": assessment.cluster_id.to_string(),
        "metadata": {
            "node_id": assessment.source, "end_offset": assessment.metadata.end(),
            "epoch": assessment.metadata.epoch(), "timestamp_ms": assessment.metadata.timestamp_ms(),
        },
        "missing_nodes": assessment.missing_nodes,
        "partitions": assessment.partitions.iter().map(partition).collect::<Value>(),
        "unknown_replicas": unknown.collect::<Value>(),
    })
}

/// One line for each replica that the metadata does not know.
pub(crate) fn unknown_replicas(assessment: &Assessment<'_>) -> Vec<String> {
    let line = |(node, name): &(i32, klamm_core::types::TopicPartition)| {
        super::printable(&format!(
            "{name} on node {node} is not in the metadata; the node will rename its directory to *-stray"
        ))
    };
    assessment.unknown_replicas.iter().map(line).collect()
}

/// "node 2" or "nodes 2,3".
pub(crate) fn nodes(ids: &[i32]) -> String {
    format!("node{} {}", if ids.len() == 1 { "" } else { "s" }, joined(ids))
}
