//! The tables of the interactive screen.

use std::collections::{BTreeMap, VecDeque};

use klamm_core::types::{BrokerId, TopicPartition};
use klamm_wire::Str;

use super::sample::{Interval, Sample};
use super::sheet::{Cell, Sheet};
use crate::groups::PartitionLag;
use crate::render::joined;

/// The samples in a graph.
const GRAPH_LENGTH: usize = 12;

/// What a table lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Section {
    Brokers,
    Topics,
    Groups,
}

/// The recent values of each broker's byte rate, each topic's record rate and each group's lag.
#[derive(Clone, Debug, Default)]
pub(super) struct Graphs(BTreeMap<(Section, String), VecDeque<f64>>);

impl Graphs {
    /// Adds an interval, and forgets what no longer exists.
    pub(super) fn add(&mut self, interval: Interval<'_>) {
        let look = &interval.now.look;
        let brokers = look
            .cluster
            .brokers
            .iter()
            .map(|it| (Section::Brokers, it.id.to_string(), broker_bytes(interval, it.id)));
        let topics =
            look.topics.keys().map(|it| (Section::Topics, it.to_string(), topic_records(interval, it)));
        let groups = look.groups.iter().map(|it| (Section::Groups, it.group.to_string(), it.lag as f64));
        let mut earlier = std::mem::take(&mut self.0);
        for (section, name, value) in brokers.chain(topics).chain(groups) {
            let key = (section, name);
            let mut values = earlier.remove(&key).unwrap_or_default();
            values.drain(..(values.len() + 1).saturating_sub(GRAPH_LENGTH));
            values.push_back(value);
            self.0.insert(key, values);
        }
    }

    fn row(&self, section: Section, name: String, mut cells: Vec<Cell>) -> (String, Vec<Cell>) {
        cells.insert(0, Cell::text(&name));
        cells.push(Cell::graph(self.0.get(&(section, name.clone())).unwrap_or(&VecDeque::new())));
        (name, cells)
    }
}

impl Section {
    /// All brokers, topics or groups.
    pub(super) fn list(self, interval: Interval<'_>, graphs: &Graphs) -> Sheet {
        match self {
            Self::Brokers => brokers(interval, graphs),
            Self::Topics => topics(interval, graphs),
            Self::Groups => groups(interval, graphs),
        }
    }

    /// The partitions of one of them.
    pub(super) fn details(self, interval: Interval<'_>, name: &str) -> Sheet {
        match self {
            Self::Brokers => replicas(interval, name.parse().unwrap_or(-1)),
            Self::Topics => partitions(interval, &name.into()),
            Self::Groups => offsets(interval, &name.into()),
        }
    }
}

fn broker_bytes(interval: Interval<'_>, broker: BrokerId) -> f64 {
    interval.now.partitions.keys().map(|name| interval.replica_bytes(name, broker)).sum()
}

fn topic_records(interval: Interval<'_>, topic: &Str) -> f64 {
    interval.partitions(topic).map(|(name, _)| interval.partition_records(name)).sum()
}

fn size(bytes: Option<i64>) -> Cell {
    Cell::bytes(bytes.map(|bytes| bytes as f64))
}

/// A byte rate is unknown where the size is.
fn byte_rate(bytes: Option<i64>, rate: f64) -> Cell {
    Cell::bytes(bytes.map(|_| rate))
}

fn brokers(interval: Interval<'_>, graphs: &Graphs) -> Sheet {
    let Sample { look, partitions, .. } = interval.now;
    let rows = look.cluster.brokers.iter().map(|broker| {
        let load = look.loads.get(&broker.id).copied().unwrap_or_default();
        let bytes = partitions
            .values()
            .filter_map(|it| it.sizes.get(&broker.id).copied())
            .reduce(i64::saturating_add);
        let state = match (broker.is_fenced, look.cluster.controller == Some(broker.id)) {
            (true, _) => "FENCED",
            (false, true) => "controller",
            (false, false) => "serving",
        };
        let cells = vec![
            Cell::text(&format!("{}:{}", broker.host, broker.port)),
            Cell::text(state),
            Cell::count(Some(load.leads)),
            Cell::text(&format!("{}/{}", load.in_sync, load.replicas)),
            size(bytes),
            byte_rate(bytes, broker_bytes(interval, broker.id)),
        ];
        graphs.row(Section::Brokers, broker.id.to_string(), cells)
    });
    Sheet {
        headers: &["BROKER", "ADDRESS", "STATE", "LEADS", "IN SYNC", "SIZE", "BYTES/S", "TREND"],
        rows: rows.collect(),
    }
}

fn topics(interval: Interval<'_>, graphs: &Graphs) -> Sheet {
    let rows = interval.now.look.topics.iter().map(|(topic, (partitions, end))| {
        let bytes = interval.topic_size(topic);
        let cells = vec![
            Cell::count(Some(*partitions)),
            Cell::count(Some(*end)),
            size(bytes),
            byte_rate(bytes, interval.topic_bytes(topic)),
            Cell::rate(topic_records(interval, topic)),
        ];
        graphs.row(Section::Topics, topic.to_string(), cells)
    });
    Sheet {
        headers: &["TOPIC", "PARTITIONS", "RECORDS", "SIZE", "BYTES/S", "RECORDS/S", "TREND"],
        rows: rows.collect(),
    }
}

fn groups(interval: Interval<'_>, graphs: &Graphs) -> Sheet {
    let rows = interval.now.look.groups.iter().map(|group| {
        let committed =
            |sample: &Sample| Some(sample.look.groups.iter().find(|it| it.group == group.group)?.committed);
        let cells = vec![
            Cell::text(&group.state),
            Cell::count(Some(group.members)),
            Cell::rate(interval.rate(committed)),
            Cell::count(Some(group.lag)),
        ];
        graphs.row(Section::Groups, group.group.to_string(), cells)
    });
    Sheet { headers: &["GROUP", "STATE", "MEMBERS", "RECORDS/S", "LAG", "TREND"], rows: rows.collect() }
}

fn row(name: &TopicPartition, cells: impl IntoIterator<Item = Cell>) -> (String, Vec<Cell>) {
    let name = name.to_string();
    (name.clone(), [Cell::text(&name)].into_iter().chain(cells).collect())
}

fn leader(interval: Interval<'_>, name: &TopicPartition) -> Option<BrokerId> {
    interval.now.look.leaders.get(name).copied().flatten()
}

fn replicas(interval: Interval<'_>, broker: BrokerId) -> Sheet {
    let held = interval.now.partitions.iter().filter(|(_, partition)| partition.replicas.contains(&broker));
    let rows = held.map(|(name, partition)| {
        let role = match (leader(interval, name) == Some(broker), partition.isr.contains(&broker)) {
            (true, _) => "leader",
            (false, true) => "in sync",
            (false, false) => "OUT OF SYNC",
        };
        let bytes = partition.sizes.get(&broker).copied();
        row(name, [Cell::text(role), size(bytes), byte_rate(bytes, interval.replica_bytes(name, broker))])
    });
    Sheet { headers: &["PARTITION", "ROLE", "SIZE", "BYTES/S"], rows: rows.collect() }
}

fn partitions(interval: Interval<'_>, topic: &Str) -> Sheet {
    let rows = interval.partitions(topic).map(|(name, partition)| {
        let cells = [
            Cell::count(leader(interval, name)),
            Cell::text(&joined(&partition.replicas)),
            Cell::text(&joined(&partition.isr)),
            Cell::count(partition.end),
            size(partition.bytes()),
            byte_rate(partition.bytes(), interval.partition_bytes(name)),
            Cell::rate(interval.partition_records(name)),
        ];
        row(name, cells)
    });
    Sheet {
        headers: &["PARTITION", "LEADER", "REPLICAS", "ISR", "END", "SIZE", "BYTES/S", "RECORDS/S"],
        rows: rows.collect(),
    }
}

fn offsets(interval: Interval<'_>, group: &Str) -> Sheet {
    let rows = interval.now.lags.get(group).into_iter().flatten().map(|lag: &PartitionLag| {
        let member = lag.member.as_ref().map_or("-", |member| &member.client_id);
        row(
            &lag.partition,
            [Cell::count(lag.committed), Cell::count(lag.end), Cell::count(lag.lag()), Cell::text(member)],
        )
    });
    Sheet { headers: &["PARTITION", "COMMITTED", "END", "LAG", "CLIENT"], rows: rows.collect() }
}
