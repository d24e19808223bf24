//! Finds the mistakes in a topology.

use std::collections::BTreeSet;

use super::graph::SerdeEntry;
use super::{Graph, Purpose, Role, groups};

const TOPIC_NAME_MAX: usize = 249;

/// Each mistake once, in a sentence.
pub(super) fn problems(graph: &Graph) -> Vec<String> {
    let mut problems = graph.problems.clone();
    problems.extend(graph.used_serdes().filter_map(|serde| missing_serde(graph, serde)));
    problems.extend(name_problems(graph));
    problems.extend(partition_problems(graph));
    problems.extend(global_problems(graph));
    let mut seen = BTreeSet::new();
    problems.retain(|problem| seen.insert(problem.clone()));
    problems
}

/// Why Kafka would not accept a topic with this name.
pub(crate) fn topic_name_problem(name: &str) -> Option<String> {
    (!is_legal(name)).then(|| illegal("topic", name))
}

fn is_legal(name: &str) -> bool {
    let has_legal_bytes = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    has_legal_bytes && name.len() <= TOPIC_NAME_MAX && !["", ".", ".."].contains(&name)
}

fn illegal(kind: &str, name: &str) -> String {
    format!(
        "{name:?} is not a valid {kind} name: use 1 to {TOPIC_NAME_MAX} ASCII letters, digits, '.', '_' and '-'"
    )
}

fn missing_serde(graph: &Graph, serde: &SerdeEntry) -> Option<String> {
    let (missing, part) = (serde.missing?, if serde.is_key { "keys" } else { "values" });
    let place = match serde.purpose {
        Purpose::Read(topic) | Purpose::Write(Some(topic)) => format!("topic {}", graph.topics[topic.0].name),
        Purpose::Write(None) => "to_dynamic".to_owned(),
        Purpose::Store(store) => format!("store {}", graph.store(store).name),
    };
    Some(format!(
        "the {part} of {place} have no serde for {missing}: set one in the operator's options, or call default_serde before it"
    ))
}

fn name_problems(graph: &Graph) -> Vec<String> {
    let stores = graph.stores.iter().map(|store| ("store", &store.spec.name));
    let nodes = graph.nodes.iter().map(|node| ("processor", &node.name));
    let topics = graph
        .topics
        .iter()
        .map(|topic| (if topic.is_internal { "internal topic" } else { "topic" }, &topic.name));
    let mut seen = BTreeSet::new();
    let problems =
        stores.chain(nodes).chain(topics).filter_map(|(kind, name)| match seen.insert((kind, name)) {
            true => (!is_legal(name)).then(|| illegal(kind, name)),
            false => Some(format!("the {kind} name {name} is used twice: give each operator its own name")),
        });
    problems.collect()
}

fn partition_problems(graph: &Graph) -> Vec<String> {
    let empty = graph.topics.iter().filter(|topic| topic.partitions.is_some_and(|partitions| partitions < 1));
    let mut problems: Vec<_> =
        empty.map(|topic| format!("topic {} must have at least 1 partition", topic.name)).collect();
    for group in groups::copartitions(graph) {
        let topics = group.iter().map(|topic| &graph.topics[topic.0]);
        let fixed: Vec<_> = topics.filter_map(|topic| Some((&topic.name, topic.partitions?))).collect();
        if let Some([(a, m), (b, n)]) = fixed.array_windows().find(|[a, b]| a.1 != b.1) {
            problems.push(format!("topics {a} and {b} are joined, but have {m} and {n} partitions"));
        }
    }
    problems
}

/// A global store has one source and one processor. Naming it for another processor would make that global, too.
fn global_problems(graph: &Graph) -> Vec<String> {
    let is_global = |role: &Role| matches!(role, Role::Source { is_global: true, .. });
    let updaters = graph
        .nodes
        .iter()
        .filter(|node| node.parents.iter().any(|parent| is_global(&graph.node(*parent).role)));
    let stores = updaters.flat_map(|node| &node.stores);
    let shared =
        stores.filter(|store| graph.nodes.iter().filter(|node| node.stores.contains(store)).count() > 1);
    let name = |store: &_| &graph.store(*store).name;
    shared
        .map(|store| {
            format!("the global store {} must not be named for a processor: all can read it", name(store))
        })
        .collect()
}
