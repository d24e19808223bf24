//! Bounds for moves of partitions: which replicas are copied slowly, and how slowly.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{TcpStream, ToSocketAddrs as _};
use std::time::Duration;

use klamm_client::admin::{ClusterBroker, ConfigChange, ConfigResource, ConfigResourceType, Reassignment};
use klamm_core::types::TopicPartition;
use klamm_wire::Str;

use crate::connection::{AdminSession, all_or_failure};
use crate::exit::{Failure, Outcome};
use crate::logging::say;
use crate::topic_configs;

const SIDES: [&str; 2] = ["leader", "follower"];
const DIRECTORY_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

fn rate_of(side: &str) -> Str {
    format!("{side}.replication.throttled.rate").into()
}

fn replicas_of(side: &str) -> Str {
    format!("{side}.replication.throttled.replicas").into()
}

/// A partition on its way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// Brokers that have it, and lead it to the others.
    pub sources: BTreeSet<i32>,
    /// Brokers that shall have it.
    pub destinations: BTreeSet<i32>,
}

/// What has to be copied from where, given who holds the partitions now and what is being moved already.
pub fn moves(
    current: &BTreeMap<TopicPartition, Vec<i32>>,
    targets: &BTreeMap<TopicPartition, Vec<i32>>,
    moving: &BTreeMap<TopicPartition, Reassignment>,
) -> BTreeMap<TopicPartition, Move> {
    let of = |(name, target): (&TopicPartition, &Vec<i32>)| {
        let holders = current.get(name).map_or(&[][..], Vec::as_slice);
        let adding = moving.get(name).map_or(&[][..], |moving| moving.adding.as_slice());
        let sources = holders.iter().filter(|id| !adding.contains(id)).copied().collect();
        (name.clone(), Move { sources, destinations: target.iter().copied().collect() })
    };
    targets.iter().map(of).collect()
}

/// By topic, the replicas that are sent from and those that are sent to, as the settings list them.
fn lists(moves: &BTreeMap<TopicPartition, Move>) -> BTreeMap<Str, [String; 2]> {
    let mut topics: BTreeMap<Str, [Vec<String>; 2]> = BTreeMap::new();
    for (name, Move { sources, destinations }) in moves {
        let [leaders, followers] = topics.entry(name.topic.clone()).or_default();
        let replica = |id: &i32| format!("{}:{id}", name.partition);
        leaders.extend(sources.iter().map(replica));
        followers.extend(destinations.difference(sources).map(replica));
    }
    topics.into_iter().map(|(topic, lists)| (topic, lists.map(|list| list.join(",")))).collect()
}

/// Copies what these moves need no faster than this, in bytes per second of each broker. One that is away is named and left
/// out: it copies nothing. Replicas that are already throttled stay so. A broker has one rate, which the latest call sets.
///
/// # Errors
/// Something is to be moved to a broker that does not exist, or a broker does not answer; nothing is throttled then.
pub fn set(admin: &mut AdminSession, moves: &BTreeMap<TopicPartition, Move>, rate: u64) -> Outcome {
    let destinations: Vec<i32> = moves.values().flat_map(|one| &one.destinations).copied().collect();
    admin.brokers(&destinations)?;
    let concerned = moves.values().flat_map(|one| one.sources.union(&one.destinations)).copied().collect();
    let (present, away) = present(admin, concerned)?;
    for broker in away {
        say(&format!("broker {broker} is down and is not throttled"));
    }
    let throttled = set_all(admin, moves, &present, rate);
    if throttled.is_err() {
        // Half a throttle would stay, and nobody would know. What cannot be taken back was perhaps never set.
        let moving = admin.list_reassignments(None).unwrap_or_default();
        let _ = release(admin, &moves.keys().filter(|name| !moving.contains_key(name)).cloned().collect());
    }
    throttled
}

fn set_all(
    admin: &mut AdminSession,
    moves: &BTreeMap<TopicPartition, Move>,
    brokers: &BTreeSet<i32>,
    rate: u64,
) -> Outcome {
    let lists = lists(moves);
    let current = read_lists(admin, lists.keys())?;
    for (topic, lists) in lists {
        let has_all =
            |side: usize| current.get(&topic).is_some_and(|lists| lists[side].contains(&Entry::All));
        let changes =
            lists.into_iter().enumerate().filter(|(side, list)| !list.is_empty() && !has_all(*side));
        let changes: Vec<_> =
            changes.map(|(side, list)| ConfigChange::Append(replicas_of(SIDES[side]), list.into())).collect();
        alter(admin, ConfigResourceType::Topic, topic, changes)?;
    }
    for broker in brokers {
        let changes =
            SIDES.iter().map(|side| ConfigChange::Set(rate_of(side), rate.to_string().as_str().into()));
        alter(admin, ConfigResourceType::Broker, broker.to_string().as_str().into(), changes.collect())?;
    }
    Ok(())
}

/// An element of a topic's `*.replication.throttled.replicas`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Entry {
    /// `*`.
    All,
    Replica {
        partition: i32,
        broker: i32,
    },
}

impl Entry {
    fn parse(text: &str) -> Option<Self> {
        match text.trim().split_once(':') {
            Some((partition, broker)) => {
                Some(Self::Replica { partition: partition.parse().ok()?, broker: broker.parse().ok()? })
            }
            None => (text.trim() == "*").then_some(Self::All),
        }
    }

    fn text(self) -> String {
        match self {
            Self::All => "*".to_owned(),
            Self::Replica { partition, broker } => format!("{partition}:{broker}"),
        }
    }

    fn partition(self, topic: &Str) -> Option<TopicPartition> {
        let Self::Replica { partition, .. } = self else { return None };
        Some(TopicPartition { topic: topic.clone(), partition })
    }
}

/// The throttled replicas of these topics, in the order of [`SIDES`].
fn read_lists<'a>(
    admin: &mut AdminSession,
    topics: impl IntoIterator<Item = &'a Str>,
) -> Result<BTreeMap<Str, [Vec<Entry>; 2]>, Failure> {
    let keys = SIDES.map(replicas_of);
    let parse = |list: Option<Str>| list.unwrap_or_default().split(',').filter_map(Entry::parse).collect();
    let values = topic_configs::read(admin, topics, [&*keys[0], &*keys[1]])?;
    Ok(values.into_iter().map(|(topic, lists)| (topic, lists.map(parse))).collect())
}

/// The partitions of these topics that are throttled individually, with the brokers whose replicas are listed.
pub(crate) fn throttled<'a>(
    admin: &mut AdminSession,
    topics: impl IntoIterator<Item = &'a Str>,
) -> Result<BTreeMap<TopicPartition, BTreeSet<i32>>, Failure> {
    let mut found: BTreeMap<_, BTreeSet<i32>> = BTreeMap::new();
    for (topic, lists) in read_lists(admin, topics)? {
        for entry in lists.into_iter().flatten() {
            if let Entry::Replica { partition, broker } = entry {
                found.entry(TopicPartition { topic: topic.clone(), partition }).or_default().insert(broker);
            }
        }
    }
    Ok(found)
}

/// Undoes [`set`] for these partitions. Other partitions stay throttled, and so does a topic whose list is `*`.
pub(crate) fn release(admin: &mut AdminSession, partitions: &BTreeSet<TopicPartition>) -> Outcome {
    let topics = partitions.iter().map(|name| name.topic.clone()).collect();
    remove(admin, &topics, |topic, entry| entry.partition(topic).is_some_and(|it| partitions.contains(&it)))
        .map(drop)
}

/// Like [`release`], but also removes `*`, so that these partitions are certain to be unthrottled.
pub(crate) fn lift(admin: &mut AdminSession, partitions: &BTreeSet<TopicPartition>) -> Outcome {
    let topics = partitions.iter().map(|name| name.topic.clone()).collect();
    let brokers = remove(admin, &topics, |topic, entry| {
        entry.partition(topic).is_none_or(|it| partitions.contains(&it))
    })?;
    clear_idle_directories(admin, &brokers)
}

/// Removes the throttles of these topics that no reassignment in progress uses. Returns the brokers whose rates were removed.
pub(crate) fn release_finished(
    admin: &mut AdminSession,
    topics: &BTreeSet<Str>,
) -> Result<BTreeSet<i32>, Failure> {
    let moving = admin.list_reassignments(None)?;
    let brokers = remove(admin, topics, |topic, entry| match entry.partition(topic) {
        Some(name) => !moving.contains_key(&name),
        None => moving.keys().all(|name| name.topic != *topic),
    })?;
    let all = all_brokers(admin)?;
    clear_idle_directories(admin, &all)?;
    Ok(brokers)
}

/// Removes entries from the lists of these topics, and then the rates of the brokers that no remaining entry needs, in these
/// topics or in any that is being reassigned. Returns those brokers.
fn remove(
    admin: &mut AdminSession,
    topics: &BTreeSet<Str>,
    is_removed: impl Fn(&Str, Entry) -> bool,
) -> Result<BTreeSet<i32>, Failure> {
    if topics.is_empty() {
        return Ok(BTreeSet::new());
    }
    let mut relevant = topics.clone();
    relevant.extend(admin.list_reassignments(None)?.into_keys().map(|name| name.topic));
    let mut unneeded = all_brokers(admin)?;
    for (topic, lists) in read_lists(admin, &relevant)? {
        let is_named = topics.contains(&topic);
        let mut changes = Vec::new();
        for (side, list) in SIDES.iter().zip(lists) {
            let (removed, kept): (Vec<_>, Vec<_>) =
                list.into_iter().partition(|it| is_named && is_removed(&topic, *it));
            if is_named && kept.is_empty() {
                changes.push(ConfigChange::Unset(replicas_of(side)));
            } else if !removed.is_empty() {
                let removed: Vec<String> = removed.into_iter().map(Entry::text).collect();
                changes.push(ConfigChange::Subtract(replicas_of(side), removed.join(",").into()));
            }
            for entry in kept {
                match entry {
                    Entry::All => unneeded.clear(),
                    Entry::Replica { broker, .. } => drop(unneeded.remove(&broker)),
                }
            }
        }
        alter(admin, ConfigResourceType::Topic, topic, changes)?;
    }
    // A broker that is down keeps its rate, which has no effect without throttled replicas.
    let (present, _) = present(admin, unneeded)?;
    for broker in &present {
        let changes = SIDES.iter().map(|side| ConfigChange::Unset(rate_of(side))).collect();
        alter(admin, ConfigResourceType::Broker, broker.to_string().as_str().into(), changes)?;
    }
    Ok(present)
}

/// Removes the limit for moves between log directories from those of these brokers that have no such move in progress.
fn clear_idle_directories(admin: &mut AdminSession, brokers: &BTreeSet<i32>) -> Outcome {
    // Controllers cannot describe log directories; the limits stay then.
    let (directories, _) = admin.describe_log_dirs_soon().unwrap_or_default();
    for (broker, directories) in directories.iter().filter(|(broker, _)| brokers.contains(broker)) {
        if directories
            .iter()
            .flat_map(|directory| directory.replicas.values())
            .all(|replica| !replica.is_future)
        {
            let change = ConfigChange::Unset(DIRECTORY_RATE.into());
            alter(admin, ConfigResourceType::Broker, broker.to_string().as_str().into(), vec![change])?;
        }
    }
    Ok(())
}

/// Moves replicas between the directories of these brokers no faster than this, in bytes per second.
pub fn set_between_directories(admin: &mut AdminSession, brokers: &BTreeSet<i32>, rate: u64) -> Outcome {
    for broker in brokers {
        let change = ConfigChange::Set(DIRECTORY_RATE.into(), rate.to_string().as_str().into());
        alter(admin, ConfigResourceType::Broker, broker.to_string().as_str().into(), vec![change])?;
    }
    Ok(())
}

/// Of these brokers, those that can be told something, and the others.
fn present(admin: &mut AdminSession, brokers: BTreeSet<i32>) -> Result<(BTreeSet<i32>, Vec<i32>), Failure> {
    let known = admin.brokers(&[])?;
    let is_present = |id: &i32| known.iter().any(|broker| broker.id == *id && is_present(broker));
    let (present, away): (Vec<i32>, Vec<i32>) = brokers.into_iter().partition(is_present);
    Ok((present.into_iter().collect(), away))
}

/// The cluster sees that a broker has ended when its session is over; until then, nobody listens at its address.
fn is_present(broker: &ClusterBroker) -> bool {
    let port = u16::try_from(broker.port).unwrap_or(0);
    let refuses = |address| {
        let tried = TcpStream::connect_timeout(&address, Duration::from_secs(1));
        tried.is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused)
    };
    !broker.is_fenced && !(&*broker.host, port).to_socket_addrs().is_ok_and(|mut all| all.all(refuses))
}

/// Lets these brokers copy as fast as they can. One that is away is named and keeps its throttle.
///
/// # Errors
/// A broker does not answer.
pub fn clear_brokers(admin: &mut AdminSession, brokers: &BTreeSet<i32>) -> Outcome {
    let (present, away) = present(admin, brokers.clone())?;
    for broker in away {
        say(&format!("broker {broker} is down and keeps its throttle rate, if it has one"));
    }
    for broker in present {
        let rates = SIDES.iter().map(|side| rate_of(side)).chain([DIRECTORY_RATE.into()]);
        let changes = rates.map(ConfigChange::Unset).collect();
        alter(admin, ConfigResourceType::Broker, broker.to_string().as_str().into(), changes)?;
    }
    Ok(())
}

/// Lets all replicas of these topics be copied as fast as brokers can.
pub fn clear_topics(admin: &mut AdminSession, topics: &BTreeSet<Str>) -> Outcome {
    for topic in topics {
        let changes = SIDES.iter().map(|side| ConfigChange::Unset(replicas_of(side))).collect();
        alter(admin, ConfigResourceType::Topic, topic.clone(), changes)?;
    }
    Ok(())
}

/// Every broker of the cluster.
pub fn all_brokers(admin: &mut AdminSession) -> Result<BTreeSet<i32>, Failure> {
    Ok(admin.describe_cluster()?.brokers.into_iter().map(|broker| broker.id).collect())
}

fn alter(
    admin: &mut AdminSession,
    kind: ConfigResourceType,
    name: Str,
    changes: Vec<ConfigChange>,
) -> Outcome {
    if changes.is_empty() {
        return Ok(());
    }
    let results = admin.alter_configs(ConfigResource { kind, name }, changes)?;
    all_or_failure("cannot change throttles", results)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(partition: i32) -> TopicPartition {
        TopicPartition { topic: "t".into(), partition }
    }

    /// Goal: leaders are throttled where a partition is, followers where it goes and is not yet. Source: Kafka's
    /// `ReassignPartitionsCommand.calculateLeaderThrottles` and its sibling.
    #[test]
    fn sources_and_new_replicas_are_listed() {
        let current = BTreeMap::from([(at(0), vec![1, 2]), (at(1), vec![1, 2, 4])]);
        let targets = BTreeMap::from([(at(0), vec![2, 3]), (at(1), vec![4, 3])]);
        let moving = Reassignment { replicas: vec![1, 2, 4], adding: vec![4], removing: vec![1] };
        let moves = moves(&current, &targets, &BTreeMap::from([(at(1), moving)]));
        let [leaders, followers] = &lists(&moves)["t"];
        assert_eq!((leaders.as_str(), followers.as_str()), ("0:1,0:2,1:1,1:2", "0:3,1:3,1:4"));
    }
}
