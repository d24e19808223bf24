//! Partitions that nobody leads: who has what of them, and what it would cost to go on with that.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::{DescribedTopic, LogDir, LogDirReplica};
use klamm_core::types::TopicPartition;
use klamm_wire::Str;
use serde_json::{Value, json};

use super::probe::Probe;
use crate::connection::{AdminSession, ClusterOptions};
use crate::context::Context;
use crate::exit::{Failure, Outcome};
use crate::render::{print_line, print_table};

/// A partition without a leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Offline {
    name: TopicPartition,
    /// By broker, the preferred leader first.
    replicas: Vec<(i32, Held)>,
    /// The leader epoch of the last record, by broker, where it is known.
    epochs: BTreeMap<i32, i32>,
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
    options: &ClusterOptions,
    topics: &BTreeMap<Str, DescribedTopic>,
    has_controller: bool,
) -> Vec<Offline> {
    // A broker that does not respond is reported as unreachable, and does not hide the others.
    let directories = || match has_controller {
        true => Ok(admin.describe_log_dirs().unwrap_or_default()),
        false => Ok(admin.describe_log_dirs_soon().unwrap_or_default().0),
    };
    let mut offline = of(topics, directories).unwrap_or_default();
    let _ = add_epochs(options, &mut offline);
    offline
}

/// The same from the given log directories, which are only requested if a partition is offline.
pub(super) fn of(
    topics: &BTreeMap<Str, DescribedTopic>,
    directories: impl FnOnce() -> Result<BTreeMap<i32, Vec<LogDir>>, Failure>,
) -> Result<Vec<Offline>, Failure> {
    let partitions = topics.iter().flat_map(|(topic, described)| {
        described
            .partitions
            .iter()
            .map(move |(index, it)| (TopicPartition { topic: topic.clone(), partition: *index }, it))
    });
    let offline: Vec<_> = partitions.filter(|(_, partition)| partition.leader.is_none()).collect();
    if offline.is_empty() {
        return Ok(Vec::new());
    }
    let directories = directories()?;
    let offline = offline.into_iter().map(|(name, partition)| {
        let held = |id: &i32| (*id, held(&directories, *id, &name));
        Offline { replicas: partition.replicas.iter().map(held).collect(), name, epochs: BTreeMap::new() }
    });
    Ok(offline.collect())
}

/// Asks the brokers where their logs end and in which leader epoch, for partitions with several reachable replicas.
pub(super) fn add_epochs(options: &ClusterOptions, offline: &mut [Offline]) -> Outcome {
    let mut contested: Vec<&mut Offline> =
        offline.iter_mut().filter(|partition| partition.reachable().count() > 1).collect();
    let brokers: BTreeSet<i32> = contested.iter().flat_map(|partition| partition.reachable()).collect();

    for broker in brokers {
        let own = contested.iter().filter(|partition| partition.reachable().any(|id| id == broker));
        let ends = Probe::replica_ends(options, broker, own.map(|partition| partition.name.clone()))?;
        for partition in &mut contested {
            let Some(Ok(end)) = ends.get(&partition.name) else { continue };
            if end.leader_epoch >= 0 {
                partition.epochs.insert(broker, end.leader_epoch);
            }
            for (_, held) in
                partition.replicas.iter_mut().filter(|replica| **replica == (broker, Held::Something))
            {
                *held = Held::To(end.offset, None);
            }
        }
    }
    Ok(())
}

fn held(directories: &BTreeMap<i32, Vec<LogDir>>, broker: i32, name: &TopicPartition) -> Held {
    let mut replicas =
        directories.get(&broker).into_iter().flatten().filter_map(|dir| dir.replicas.get(name));
    replicas.find(|replica| !replica.is_future).map_or(Held::Unknown, Held::of)
}

impl Offline {
    pub(super) fn brokers(&self) -> impl Iterator<Item = i32> {
        self.replicas.iter().map(|(id, _)| *id)
    }

    fn reachable(&self) -> impl Iterator<Item = i32> {
        self.replicas.iter().filter(|(_, held)| *held != Held::Unknown).map(|(id, _)| *id)
    }

    /// Whether the last record of one replica is from an earlier leader than that of another.
    fn is_older(&self, one: i32, other: i32) -> bool {
        self.epochs.get(&one).zip(self.epochs.get(&other)).is_some_and(|(one, other)| one < other)
    }

    /// The replicas, the most complete first: by the leader epoch of the last record, then by length. A longer log of an older epoch ends
    /// in records that the later leader has replaced.
    ///
    /// Source: KIP-966, unclean recovery.
    fn ranked(&self) -> Vec<(i32, Held)> {
        let length = |held: Held| match held {
            Held::Unknown => (0, 0),
            Held::To(0, _) => (1, 0),
            Held::Something => (2, 0),
            Held::To(end, _) => (3, end),
        };
        let is_better = |(one, held): (i32, Held), (other, other_held): (i32, Held)| {
            self.is_older(other, one) || (!self.is_older(one, other) && length(held) > length(other_held))
        };

        // Not a sort: with unknown epochs, the comparison is not transitive.
        let (mut left, mut ranked) = (self.replicas.clone(), Vec::new());
        while let Some(best) =
            left.iter().copied().reduce(|best, next| if is_better(next, best) { next } else { best })
        {
            left.retain(|(id, _)| *id != best.0);
            ranked.push(best);
        }
        ranked
    }

    /// The order in which the controller elects the most complete replica; `None` if it does so already.
    pub(super) fn new_order(&self) -> Option<Vec<i32>> {
        let order: Vec<i32> = self.ranked().into_iter().map(|(id, _)| id).collect();
        self.reachable().next().is_some_and(|first| first != order[0]).then_some(order)
    }

    /// The broker that an unclean election takes, and the first offset that is lost then.
    fn goes_on_at(&self) -> Option<(i32, Option<i64>)> {
        match self.ranked().first()? {
            (_, Held::Unknown) => None,
            (id, Held::Something) => Some((*id, None)),
            (id, Held::To(end, _)) => Some((*id, Some(*end))),
        }
    }

    /// The end of what is known to have been there, without the records that `leader` has replaced.
    fn known_end(&self, leader: i32) -> i64 {
        let end = |(id, held): &(i32, Held)| match held {
            Held::To(_, lost) if self.is_older(*id, leader) => lost.unwrap_or(0),
            Held::To(end, lost) => lost.unwrap_or(*end).max(*end),
            _ => 0,
        };
        self.replicas.iter().map(end).max().unwrap_or(0)
    }

    /// What an unclean election would cost, as far as anybody can tell.
    pub(super) fn cost(&self) -> String {
        let away = self.replicas.iter().any(|(_, held)| *held == Held::Unknown);
        let unknown =
            if away { "; records that exist only on unreachable brokers would be lost" } else { "" };
        match self.goes_on_at() {
            None => "no replica is available to become leader".to_owned(),
            Some((id, None)) => format!("broker {id} would become leader with its current log{unknown}"),
            Some((id, Some(end))) if end < self.known_end(id) => format!(
                "broker {id} would become leader; at least {} records from offset {end} on would be \
                     lost{unknown}",
                self.known_end(id) - end
            ),
            Some((id, Some(end))) => {
                let is_longer = |(_, held): &&(i32, Held)| matches!(held, Held::To(other, _) if *other > end);
                let others = match self.replicas.iter().find(is_longer) {
                    Some((other, _)) => format!(
                        "the longer log on broker {other} ends in records of an older leader, which would be lost"
                    ),
                    None => "no reachable replica has more records".to_owned(),
                };
                format!("broker {id} would become leader with log end offset {end}; {others}{unknown}")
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

    fn offline(replicas: &[Held], epochs: &[(i32, i32)]) -> Offline {
        let name = TopicPartition { topic: "t".into(), partition: 0 };
        Offline {
            name,
            replicas: (1..).zip(replicas.iter().copied()).collect(),
            epochs: epochs.iter().copied().collect(),
        }
    }

    /// Goal: the newest leader epoch wins, then the longest log, then the preferred replica.
    #[test]
    fn the_most_complete_replica_is_elected() {
        let to = |end| Held::To(end, None);
        assert_eq!(offline(&[to(0), to(100), Held::Unknown], &[(2, 1)]).new_order(), Some(vec![2, 1, 3]));
        assert_eq!(offline(&[Held::Unknown, to(5), to(5)], &[]).new_order(), None);
        assert_eq!(offline(&[Held::Unknown], &[]).new_order(), None);

        let diverged = offline(&[to(200), to(140), to(150)], &[(1, 1), (2, 2), (3, 2)]);
        assert_eq!(diverged.new_order(), Some(vec![3, 2, 1]));
        assert!(
            diverged.cost().starts_with(
                "broker 3 would become leader with log end offset 150; the longer log on broker 1"
            )
        );
    }

    /// Goal: whoever has to choose is told who would lead, and how much is known to be lost by it.
    #[test]
    fn an_unclean_election_has_a_price() {
        let cost = |replicas: &[Held]| offline(replicas, &[]).cost();
        let damaged = Held::To(500, Some(2000));
        assert_eq!(
            cost(&[damaged]),
            "broker 1 would become leader; at least 1500 records from offset 500 on would be lost"
        );
        assert_eq!(
            cost(&[Held::Unknown, damaged, Held::To(700, None)]),
            "broker 3 would become leader; at least 1300 records from offset 700 on would be lost; records that exist only on unreachable brokers would be lost"
        );
        assert_eq!(
            cost(&[Held::To(7, None)]),
            "broker 1 would become leader with log end offset 7; no reachable replica has more records"
        );
        assert_eq!(cost(&[Held::Unknown]), "no replica is available to become leader");
    }
}
