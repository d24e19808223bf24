//! What reads and writes which topic, from the cluster, Connect and the SQL server.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::fields::encoded;
use crate::sampler::Sampled;
use crate::services::connectors::{self, Connector};
use crate::services::json::Json as _;
use crate::services::sql::queries;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Source,
    Topic,
    Query,
    Sink,
    Group,
}

pub(super) type Key = (Kind, String);

#[derive(Default)]
pub(super) struct Node {
    pub(super) href: String,
    /// What it is, such as "Datagen source".
    pub(super) label: String,
    /// Set unless it is running normally.
    pub(super) state: Option<String>,
    /// Records per second.
    pub(super) rate: Option<f64>,
    pub(super) lag: Option<i64>,
    /// The records in a topic.
    pub(super) records: Option<i64>,
}

#[derive(Default)]
pub(super) struct Graph {
    pub(super) nodes: BTreeMap<Key, Node>,
    /// From writer to reader, with whether records flow now.
    pub(super) edges: BTreeMap<(Key, Key), bool>,
    /// The groups of connectors and queries, which are not nodes of their own.
    owned_groups: BTreeSet<String>,
}

fn topic(name: &str) -> Key {
    (Kind::Topic, name.to_owned())
}

impl Graph {
    /// `connectors` come with the topics that they have used. Only topics that the visitor may describe appear.
    pub(super) fn of(sampled: &Sampled, connectors: &[(Connector, Vec<String>)], queries: &[Value]) -> Self {
        let mut graph = Self::default();
        for (name, sample) in sampled.now.topics.iter().filter(|(_, sample)| !sample.is_internal) {
            let node = Node {
                href: format!("/topic?name={}", encoded(name)),
                label: "Topic".into(),
                rate: sampled.rates().map(|rates| rates.topic(name).records),
                records: sample.records(),
                ..Node::default()
            };
            graph.nodes.insert(topic(name), node);
        }
        connectors.iter().for_each(|(connector, used)| graph.add_connector(sampled, connector, used));
        queries
            .iter()
            .filter(|it| it["queryType"] == "PERSISTENT")
            .for_each(|it| graph.add_query(sampled, it));
        graph.add_groups(sampled);
        graph
    }

    /// Adds an edge if both ends exist.
    fn link(&mut self, from: Key, to: Key) {
        if let (Some(writer), Some(reader)) = (self.nodes.get(&from), self.nodes.get(&to)) {
            let is_active = [writer, reader].iter().all(|node| node.rate.is_some_and(|rate| rate > 0.0));
            self.edges.insert((from, to), is_active);
        }
    }

    fn add_connector(&mut self, sampled: &Sampled, connector: &Connector, used: &[String]) {
        let topics: BTreeSet<&str> =
            used.iter().map(String::as_str).chain(connector.configured_topics()).collect();
        let (group, is_running) = (connector.group(), connector.state() == "RUNNING");
        let rate = sampled.rates().map(|rates| match &group {
            // Connect commits rarely, so the commits would show a sink as idle most of the time.
            _ if is_running => topics.iter().fold(0.0, |sum, topic| sum + rates.topic(topic).records),
            Some(group) => rates.group(group),
            None => 0.0,
        });
        let (kind, noun) = if connector.is_sink() { (Kind::Sink, "sink") } else { (Kind::Source, "source") };
        let class = connector.class();
        let class = class.strip_suffix("Sink").or(class.strip_suffix("Source")).unwrap_or(class);
        let node = Node {
            href: connectors::href("", &connector.name),
            label: format!("{class} {noun}"),
            state: (!is_running).then(|| connector.state().to_owned()),
            rate,
            lag: group.as_ref().and_then(|group| sampled.now.groups.get(&**group)?.lag()),
            records: None,
        };
        let key = (kind, connector.name.clone());
        self.nodes.insert(key.clone(), node);
        self.owned_groups.extend(group);
        for name in topics {
            if connector.is_sink() {
                self.link(topic(name), key.clone())
            } else {
                self.link(key.clone(), topic(name))
            }
        }
        if let Some(name) = connector.dead_letter_topic() {
            self.nodes.entry(topic(name)).and_modify(|node| node.label = "Dead letter topic".into());
            self.link(key, topic(name));
        }
    }

    fn add_query(&mut self, sampled: &Sampled, query: &Value) {
        let (id, group, state) = (query["id"].text(), query["consumerGroup"].text(), query["state"].text());
        let node = Node {
            href: queries::href(id),
            label: "SQL query".into(),
            state: (state != "RUNNING").then(|| state.to_owned()),
            rate: query["statistics"]["consumedPerSecond"].as_f64(),
            lag: sampled.now.groups.get(group).and_then(|group| group.lag()),
            records: None,
        };
        let key = (Kind::Query, id.to_owned());
        self.nodes.insert(key.clone(), node);
        self.owned_groups.insert(group.to_owned());
        query["sourceKafkaTopics"].texts().for_each(|name| self.link(topic(name), key.clone()));
        query["sinkKafkaTopics"].texts().for_each(|name| self.link(key.clone(), topic(name)));
    }

    fn add_groups(&mut self, sampled: &Sampled) {
        for (id, group) in &sampled.now.groups {
            // Such names belong to services, for example to the push queries of the SQL server.
            if id.starts_with('_') || self.owned_groups.contains(&**id) {
                continue;
            }
            let label = match &*group.listing.group_type.to_ascii_lowercase() {
                "share" => "Share group",
                "streams" => "Streams group",
                _ => "Consumer group",
            };
            let node = Node {
                href: format!("/group?id={}", encoded(id)),
                label: label.into(),
                state: (group.members == Some(0)).then(|| "empty".to_owned()),
                rate: sampled.rates().map(|rates| rates.group(id)),
                lag: group.lag(),
                records: None,
            };
            let key = (Kind::Group, id.to_string());
            self.nodes.insert(key.clone(), node);
            group.topics.iter().flatten().for_each(|(name, _)| self.link(topic(name), key.clone()));
        }
    }

    /// Removes the topics and groups without edges.
    pub(super) fn remove_unconnected(&mut self) {
        let connected: BTreeSet<&Key> = self.edges.keys().flat_map(|(from, to)| [from, to]).collect();
        self.nodes.retain(|key, _| !matches!(key.0, Kind::Topic | Kind::Group) || connected.contains(key));
    }

    /// Keeps the chosen nodes, and everything upstream and downstream of them.
    pub(super) fn focus(&mut self, is_chosen: impl Fn(&str) -> bool) {
        let chosen: Vec<&Key> = self.nodes.keys().filter(|(_, name)| is_chosen(name)).collect();
        let downstream = reachable(&chosen, self.edges.keys().map(|(from, to)| (from, to)));
        let upstream = reachable(&chosen, self.edges.keys().map(|(from, to)| (to, from)));
        let kept: BTreeSet<Key> = downstream.union(&upstream).map(|key| (*key).clone()).collect();
        self.nodes.retain(|key, _| kept.contains(key));
        self.edges.retain(|(from, to), _| kept.contains(from) && kept.contains(to));
    }
}

fn reachable<'a>(start: &[&'a Key], edges: impl Iterator<Item = (&'a Key, &'a Key)>) -> BTreeSet<&'a Key> {
    let mut next: BTreeMap<&Key, Vec<&Key>> = BTreeMap::new();
    edges.for_each(|(from, to)| next.entry(from).or_default().push(to));
    let (mut seen, mut open) = (BTreeSet::new(), start.to_vec());
    while let Some(key) = open.pop() {
        if seen.insert(key) {
            open.extend(next.get(key).into_iter().flatten());
        }
    }
    seen
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_focus_follows_the_flow_in_both_directions_but_not_sideways() {
        let mut graph = Graph::default();
        for (from, to) in [("a", "b"), ("b", "c"), ("c", "b"), ("a", "sibling"), ("x", "y")] {
            graph.nodes.extend([from, to].map(|name| (topic(name), Node::default())));
            graph.link(topic(from), topic(to));
        }
        graph.focus(|name| name == "b");
        assert!(graph.nodes.keys().map(|(_, name)| name).eq(["a", "b", "c"]));
        assert_eq!(graph.edges.len(), 3);
    }
}
