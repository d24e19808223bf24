//! The state of a cluster as operations need it, read through the Kafka protocol.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use klamm_client::admin::{ClusterBroker, DescribedPartition, DescribedTopic, LogDir};
use klamm_client::operations::quorum::Liveness;
use klamm_core::types::TopicPartition;
use klamm_wire::{ErrorCode, Str};

use crate::connection::AdminSession;
use crate::exit::{Exit, Failure};
use crate::render::counted;

/// How long to wait for the active controller. An election takes less.
const CONTROLLER_WAIT: Duration = Duration::from_secs(8);
/// The interval between two DescribeQuorum requests.
const POLL: Duration = Duration::from_millis(100);
/// How long to wait for a silent broker to be fenced or to resume. Longer than the default `broker.session.timeout.ms`.
const FENCING_WAIT: Duration = Duration::from_secs(15);
/// How many partitions a message names.
const NAMED_MAX: usize = 10;

/// Topics by name.
pub(super) type Topics = BTreeMap<Str, DescribedTopic>;

/// The registered brokers, and which nodes are alive.
pub(super) struct Nodes {
    pub(super) brokers: Vec<ClusterBroker>,
    pub(super) liveness: Liveness,
}

impl Nodes {
    /// Watches the quorum until every node is confirmed, or [`Liveness::WINDOW_MS`] is over. With `settle`, it then waits
    /// until silent brokers are fenced. `None` without an active controller; the session is blocked by its request then.
    pub(super) fn watch(admin: &mut AdminSession, settle: bool) -> Result<Option<Self>, Failure> {
        Self::watch_for(admin, settle, Duration::ZERO)
    }

    /// The same with a longer window, for nodes that are slow.
    pub(super) fn watch_for(
        admin: &mut AdminSession,
        settle: bool,
        window: Duration,
    ) -> Result<Option<Self>, Failure> {
        let window = window.max(Duration::from_millis(Liveness::WINDOW_MS));
        let Some(first) = admin.describe_quorum_within(CONTROLLER_WAIT)? else { return Ok(None) };
        let (mut liveness, started) = (Liveness::new(first), Instant::now());
        loop {
            std::thread::sleep(POLL);
            let Some(next) = admin.describe_quorum_within(CONTROLLER_WAIT)? else { return Ok(None) };
            liveness.update(next);
            let nodes = Self { brokers: admin.describe_cluster()?.brokers, liveness };
            let is_settled =
                !settle || nodes.unfenced() == nodes.running() || started.elapsed() >= FENCING_WAIT;
            let is_over = is_settled && started.elapsed() >= window;
            if is_over || nodes.liveness.is_complete(nodes.unfenced()) {
                return Ok(Some(nodes));
            }
            liveness = nodes.liveness;
        }
    }

    /// The settled state, for a command that changes the cluster. `what` describes its failure.
    pub(super) fn settled(admin: &mut AdminSession, what: &str) -> Result<Self, Failure> {
        Self::watch(admin, true)?.ok_or_else(|| {
            Failure::new(Exit::Unreachable, what, "no active controller responded")
                .next("see `klamm cluster status`")
        })
    }

    pub(super) fn is_registered(&self, id: i32) -> bool {
        self.brokers.iter().any(|broker| broker.id == id)
    }

    pub(super) fn unfenced(&self) -> BTreeSet<i32> {
        self.brokers.iter().filter(|broker| !broker.is_fenced).map(|broker| broker.id).collect()
    }

    /// The brokers that are not fenced and were seen to be alive.
    pub(super) fn running(&self) -> BTreeSet<i32> {
        self.unfenced().into_iter().filter(|id| self.liveness.is_current(*id)).collect()
    }
}

/// All topics that the caller may describe, internal ones included, and the number of other topics.
///
/// Brokers silently omit topics without the Describe permission, but DescribeLogDirs lists every partition.
pub(super) fn topics(admin: &mut AdminSession) -> Result<(Topics, usize), Failure> {
    let (directories, _) = admin.describe_log_dirs_soon()?;
    topics_in(admin, &directories)
}

/// The same with log directories that are already known.
pub(super) fn topics_in(
    admin: &mut AdminSession,
    directories: &BTreeMap<i32, Vec<LogDir>>,
) -> Result<(Topics, usize), Failure> {
    let mut described = admin.describe_topics(None)?;
    let stored = directories.values().flatten().flat_map(|directory| directory.replicas.keys());
    let missing: BTreeSet<Str> =
        stored.filter(|name| !described.contains_key(&name.topic)).map(|name| name.topic.clone()).collect();
    if !missing.is_empty() {
        described.extend(admin.describe_topics(Some(missing.into_iter().collect()))?);
    }
    let deleted = ErrorCode::UNKNOWN_TOPIC_OR_PARTITION;
    let hidden =
        described.values().filter(|topic| topic.as_ref().is_err_and(|error| error.code != deleted)).count();
    Ok((described.into_iter().filter_map(|(name, topic)| Some((name, topic.ok()?))).collect(), hidden))
}

/// All topics, for a command that must not overlook any. `what` describes its failure.
pub(super) fn all_topics(admin: &mut AdminSession, what: &str) -> Result<Topics, Failure> {
    match topics(admin)? {
        (topics, 0) => Ok(topics),
        (_, hidden) => {
            let why = format!("this user may not describe {}", counted(hidden, "topic"));
            Err(Failure::new(Exit::Failure, what, why).next("grant it the Describe permission on all topics"))
        }
    }
}

/// Every partition with its name.
pub(super) fn partitions(topics: &Topics) -> impl Iterator<Item = (TopicPartition, &DescribedPartition)> {
    topics.iter().flat_map(|(topic, described)| {
        let name = |partition: &i32| TopicPartition { topic: topic.clone(), partition: *partition };
        described.partitions.iter().map(move |(index, partition)| (name(index), partition))
    })
}

/// A short list for a message: `orders-0, __consumer_offsets (50 partitions)`.
pub(super) fn listed<'a>(names: impl IntoIterator<Item = &'a TopicPartition>) -> String {
    let mut by_topic: BTreeMap<&Str, Vec<&TopicPartition>> = BTreeMap::new();
    for name in names {
        by_topic.entry(&name.topic).or_default().push(name);
    }
    let items = by_topic.into_iter().flat_map(|(topic, names)| match names.len() {
        ..=3 => names.iter().map(ToString::to_string).collect(),
        count => vec![format!("{topic} ({count} partitions)")],
    });
    shortened(items.collect())
}

/// The first few items, and how many more there are.
pub(super) fn shortened(items: Vec<String>) -> String {
    match items.len().saturating_sub(NAMED_MAX) {
        0 => items.join(", "),
        more => format!("{} and {more} more", items[..NAMED_MAX].join(", ")),
    }
}
