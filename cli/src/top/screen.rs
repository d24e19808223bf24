//! Two looks at a cluster, as lines.

use std::collections::BTreeMap;

use klamm_core::types::BrokerId;

use super::{GroupNow, Look};
use crate::render::{counted, table_lines};
use crate::when::show_time;

/// Partitions that have got another leader between two looks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Election {
    /// When it was seen, in milliseconds of the wall clock.
    pub wall_ms: i64,
    /// Who led; `None` for nobody.
    pub from: Option<BrokerId>,
    /// Who leads.
    pub to: Option<BrokerId>,
    /// One of the partitions.
    pub example: String,
    /// How many there are.
    pub count: usize,
}

/// What has changed hands between two looks.
#[must_use]
pub fn elections(before: &Look, now: &Look) -> Vec<Election> {
    let mut found: BTreeMap<(Option<BrokerId>, Option<BrokerId>), Election> = BTreeMap::new();
    for (name, to) in &now.leaders {
        let Some(from) = before.leaders.get(name).filter(|from| *from != to) else { continue };
        let new =
            || Election { wall_ms: now.wall_ms, from: *from, to: *to, example: name.to_string(), count: 0 };
        found.entry((*from, *to)).or_insert_with(new).count += 1;
    }
    found.into_values().collect()
}

impl Election {
    pub(super) fn words(&self) -> String {
        let name = |id: Option<BrokerId>| id.map_or_else(|| "none".to_owned(), |id| format!("broker {id}"));
        let more = match self.count {
            1 => String::new(),
            count => format!(" and {} more", count - 1),
        };
        // Only the clock: whoever watches knows the day.
        let time = show_time(self.wall_ms);
        let time = time.get(11..19).unwrap_or_default();
        format!(
            "{time}  {}{more}: the leader is now {} (was {})",
            self.example,
            name(self.to),
            name(self.from)
        )
    }
}

/// So many more per second.
#[must_use]
pub fn rate(before: Option<i64>, now: i64, seconds: f64) -> f64 {
    let more = before.map_or(0, |before| (now - before).max(0));
    more as f64 / seconds.max(0.001)
}

/// The cluster, the time and the health, followed by an empty line.
pub(super) fn heading(now: &Look) -> Vec<String> {
    vec![
        format!(
            "Cluster {}  {} UTC",
            now.cluster.cluster_id,
            show_time(now.wall_ms).get(11..19).unwrap_or_default()
        ),
        now.ills.words(),
        String::new(),
    ]
}

/// The whole picture, for a window of so many lines. Whatever is busiest comes first.
#[must_use]
pub fn lines(before: &Look, now: &Look, elections: &[Election], height: usize) -> Vec<String> {
    let seconds = now.at.duration_since(before.at).as_secs_f64();
    let mut lines = heading(now);
    let broker = |broker: &klamm_client::admin::ClusterBroker| {
        let load = now.loads.get(&broker.id).copied().unwrap_or_default();
        let state = if broker.is_fenced { "FENCED" } else { "serving" };
        let role = if now.cluster.controller == Some(broker.id) { "controller" } else { "" };
        let in_sync = format!("{}/{}", load.in_sync, load.replicas);
        let address = format!("{}:{}", broker.host, broker.port);
        vec![broker.id.to_string(), address, state.into(), load.leads.to_string(), in_sync, role.into()]
    };
    let brokers = now.cluster.brokers.iter().map(broker).collect();
    lines.extend(table_lines(false, &["BROKER", "ADDRESS", "STATE", "LEADS", "IN SYNC", ""], brokers));
    let told: Vec<String> = elections.iter().rev().take(3).map(Election::words).collect();
    // Topics and groups share what is left.
    let left = height.saturating_sub(lines.len() + told.len() + 7) / 2;
    lines.push(String::new());
    lines.extend(table_lines(
        false,
        &["TOPIC", "PARTITIONS", "RECORDS", "PER SECOND"],
        topics(before, now, seconds, left),
    ));
    lines.push(String::new());
    let groups = groups(before, now, seconds, left);
    lines.extend(table_lines(false, &["GROUP", "STATE", "MEMBERS", "TO READ", "READ PER SECOND"], groups));
    if !told.is_empty() {
        lines.push(String::new());
        lines.extend(told);
    }
    lines
}

fn topics(before: &Look, now: &Look, seconds: f64, most: usize) -> Vec<Vec<String>> {
    let ended = |name: &klamm_wire::Str| before.topics.get(name).map(|(_, end)| *end);
    let mut topics: Vec<_> = now.topics.iter().collect();
    topics.sort_by_key(|(name, (_, end))| {
        std::cmp::Reverse((ended(name).map_or(0, |before| end - before), *end))
    });
    let row = |(name, (partitions, end)): &(&klamm_wire::Str, &(usize, i64))| {
        let rate = rate(ended(name), *end, seconds);
        vec![name.to_string(), partitions.to_string(), end.to_string(), format!("{rate:.0}")]
    };
    let mut rows: Vec<Vec<String>> = topics.iter().take(most).map(row).collect();
    if topics.len() > most {
        rows.push(vec![format!("and {}", counted((topics.len() - most) as u64, "other"))]);
    }
    rows
}

fn groups(before: &Look, now: &Look, seconds: f64, most: usize) -> Vec<Vec<String>> {
    let mut groups: Vec<&GroupNow> = now.groups.iter().collect();
    groups.sort_by_key(|group| std::cmp::Reverse(group.lag));
    let row = |group: &&GroupNow| {
        let known = before.groups.iter().find(|known| known.group == group.group);
        vec![
            group.group.to_string(),
            group.state.to_string(),
            group.members.to_string(),
            group.lag.to_string(),
            format!("{:.0}", rate(known.map(|known| known.committed), group.committed, seconds)),
        ]
    };
    groups.iter().take(most).map(row).collect()
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use klamm_client::admin::{ClusterBroker, ClusterDescription};
    use klamm_core::types::TopicPartition;

    use super::*;
    use crate::health::Ills;

    fn look(at: Instant, leader: Option<i32>, end: i64, lag: i64) -> Look {
        let host = "b".into();
        let broker = ClusterBroker { id: 1, host, port: 9092, rack: None, is_fenced: leader.is_none() };
        let partition = |partition| (TopicPartition { topic: "orders".into(), partition }, leader);
        let (group, state) = ("billing".into(), "Stable".into());
        Look {
            at,
            wall_ms: 1_700_000_000_000,
            cluster: ClusterDescription { brokers: vec![broker], ..ClusterDescription::default() },
            loads: BTreeMap::new(),
            ills: Ills::default(),
            leaders: (0..3).map(partition).collect(),
            topics: [("orders".into(), (3, end)), ("quiet".into(), (1, 1_000_000))].into(),
            groups: vec![GroupNow { group, state, members: 1, lag, committed: end - lag }],
        }
    }

    /// Goal: what is busy stands first, with how much happens in a second.
    #[test]
    fn rates_are_told_between_two_looks() {
        let begin = Instant::now();
        let (before, now) =
            (look(begin, Some(1), 100, 50), look(begin + Duration::from_secs(2), Some(1), 500, 30));
        let text = lines(&before, &now, &[], 40).join("\n");
        let orders = text.find("orders").expect("it is there");
        assert!(orders < text.find("quiet").expect("it is there"), "{text}");
        assert!(text.contains("200") && text.contains("210"), "{text}");
        assert!(lines(&before, &now, &[], 24).len() <= 24);
    }

    #[test]
    fn partitions_that_change_hands_together_are_one_line() {
        let begin = Instant::now();
        let found = elections(&look(begin, Some(1), 0, 0), &look(begin, None, 0, 0));
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].words(), "22:13:20  orders-0 and 2 more: the leader is now none (was broker 1)");
    }
}
