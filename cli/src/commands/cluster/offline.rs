//! Partitions that nobody leads: who has what of them, and what it would cost to go on with that.

use std::collections::BTreeMap;

use klamm_client::admin::{DescribedTopic, LogDir, LogDirReplica};
use klamm_core::types::TopicPartition;
use klamm_wire::Str;
use serde_json::{Value, json};

use crate::connection::AdminSession;
use crate::context::Context;
use crate::render::{print_line, print_table};

/// A partition without a leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Offline {
    name: TopicPartition,
    /// By broker, the preferred leader first.
    replicas: Vec<(i32, Held)>,
}

/// What a broker says of its replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Held {
    /// Nothing: it is away, or the replica's directory is.
    Unknown,
    /// It has a log and does not say where that ends: a broker of Apache Kafka.
    Something,
    /// Its log ends here, and at least the records below the second offset were lost with a disk.
    To(i64, Option<i64>),
}

impl Held {
    fn of(replica: &LogDirReplica) -> Self {
        match replica.log_end_offset {
            Some(end) => Self::To(end, replica.lost_end_offset),
            None => Self::Something,
        }
    }

    /// In words, behind the broker's name.
    fn words(self, id: i32) -> String {
        match self {
            Self::Unknown => format!("The replica on broker {id} is unreachable."),
            Self::Something => format!("Broker {id} has a replica."),
            Self::To(0, None) => format!("The replica on broker {id} is empty."),
            Self::To(end, None) => format!("The replica on broker {id} has log end offset {end}."),
            Self::To(end, Some(lost)) => {
                format!(
                    "The replica on broker {id} has lost offsets {end} to {}, and any later ones.",
                    lost - 1
                )
            }
        }
    }
}

/// Those of the topics that have no leader, with what each broker that answers has of them.
///
/// Without a controller a dead broker is never fenced, so its response is not waited for.
pub(super) fn find(
    admin: &mut AdminSession,
    topics: &BTreeMap<Str, DescribedTopic>,
    has_controller: bool,
) -> Vec<Offline> {
    let partitions = topics.iter().flat_map(|(topic, described)| {
        described
            .partitions
            .iter()
            .map(move |(index, it)| (TopicPartition { topic: topic.clone(), partition: *index }, it))
    });
    let offline: Vec<_> = partitions.filter(|(_, partition)| partition.leader.is_none()).collect();
    if offline.is_empty() {
        return Vec::new();
    }
    // Whoever does not answer is told as such, and does not keep the rest from being told.
    let directories = match has_controller {
        true => admin.describe_log_dirs().unwrap_or_default(),
        false => admin.describe_log_dirs_soon().unwrap_or_default().0,
    };
    offline
        .into_iter()
        .map(|(name, partition)| {
            let held = |id: &i32| (*id, held(&directories, *id, &name));
            Offline { replicas: partition.replicas.iter().map(held).collect(), name }
        })
        .collect()
}

fn held(directories: &BTreeMap<i32, Vec<LogDir>>, broker: i32, name: &TopicPartition) -> Held {
    let mut replicas =
        directories.get(&broker).into_iter().flatten().filter_map(|dir| dir.replicas.get(name));
    replicas.find(|replica| !replica.is_future).map_or(Held::Unknown, Held::of)
}

impl Offline {
    /// The first offset that is lost if the broker leads that an unclean election takes: the first one that is there.
    fn goes_on_at(&self) -> Option<(i32, Option<i64>)> {
        self.replicas.iter().find_map(|(id, held)| match held {
            Held::Unknown => None,
            Held::Something => Some((*id, None)),
            Held::To(end, _) => Some((*id, Some(*end))),
        })
    }

    /// The end of what is known to have been there.
    fn known_end(&self) -> i64 {
        let end = |held: &Held| match held {
            Held::To(end, lost) => lost.unwrap_or(*end).max(*end),
            _ => 0,
        };
        self.replicas.iter().map(|(_, held)| end(held)).max().unwrap_or(0)
    }

    /// What an unclean election would cost, as far as anybody can tell.
    pub(super) fn cost(&self) -> String {
        let away = self.replicas.iter().any(|(_, held)| *held == Held::Unknown);
        let unknown =
            if away { "; records that exist only on unreachable brokers would be lost" } else { "" };
        match self.goes_on_at() {
            None => "no replica is available to become leader".to_owned(),
            Some((id, None)) => format!("broker {id} would become leader with its current log{unknown}"),
            Some((id, Some(end))) if end < self.known_end() => format!(
                "broker {id} would become leader; at least {} records from offset {end} on would be \
                     lost{unknown}",
                self.known_end() - end
            ),
            Some((id, Some(end))) => {
                format!(
                    "broker {id} would become leader with log end offset {end}; no reachable \
                         replica has more records{unknown}"
                )
            }
        }
    }

    fn as_json(&self) -> Value {
        let replica = |(id, held): &(i32, Held)| {
            let (end, lost) = match held {
                Held::To(end, lost) => (Some(*end), *lost),
                _ => (None, None),
            };
            json!({ "id": id, "answers": *held != Held::Unknown, "log_end_offset": end, "lost_end_offset": lost })
        };
        json!({
            "topic": &*self.name.topic,
            "partition": self.name.partition,
            "replicas": self.replicas.iter().map(replica).collect::<Value>(),
            "unclean_election": self.cost(),
        })
    }

    pub(super) fn name(&self) -> &TopicPartition {
        &self.name
    }
}

/// For scripts.
pub(super) fn as_json(offline: &[Offline]) -> Value {
    offline.iter().map(Offline::as_json).collect()
}

/// For people: who has what, and the way out.
pub(super) fn print(context: &Context, offline: &[Offline]) {
    if offline.is_empty() {
        return;
    }
    let rows = offline.iter().map(|it| {
        let held = it.replicas.iter().map(|(id, held)| held.words(*id));
        vec![it.name.to_string(), held.collect::<Vec<_>>().join(" ")]
    });
    print_line("");
    print_table(context, &["WITHOUT LEADER", "REPLICAS"], rows.collect());
    print_line("");
    print_line(
        "These partitions are offline until a replica with all committed records returns. If none \
             can return,",
    );
    print_line("`klamm cluster elect --unclean --dry-run` shows what an unclean leader election would lose.");
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: whoever has to choose is told who would lead, and how much is known to be lost by it.
    #[test]
    fn an_unclean_election_has_a_price() {
        let cost = |replicas: &[Held]| {
            let name = TopicPartition { topic: "t".into(), partition: 0 };
            Offline { name, replicas: (1..).zip(replicas.iter().copied()).collect() }.cost()
        };
        let damaged = Held::To(500, Some(2000));
        assert_eq!(
            cost(&[damaged]),
            "broker 1 would become leader; at least 1500 records from offset 500 on would be lost"
        );
        assert_eq!(
            cost(&[Held::Unknown, damaged, Held::To(700, None)]),
            "broker 2 would become leader; at least 1500 records from offset 500 on would be lost; records that exist only on unreachable brokers would be lost"
        );
        assert_eq!(
            cost(&[Held::To(7, None)]),
            "broker 1 would become leader with log end offset 7; no reachable replica has more records"
        );
        assert_eq!(cost(&[Held::Unknown]), "no replica is available to become leader");
    }
}
