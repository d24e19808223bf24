//! What a broker tells people while it runs, by subject, and how much of each (KIP-412).
//!
//! The levels live as long as the process: a broker that starts again tells what it was started with. The driver writes the lines
//! and keeps to the levels.

use crate::sorted::SortedMap;

/// `ConfigResource.Type.BROKER_LOGGER`.
pub(crate) const BROKER_LOGGER_RESOURCE: i8 = 8;

/// The logger that the others follow until they have a level of their own.
pub const ROOT_LOGGER: &str = "root";

/// The logger of fencing, elections and ISR changes.
pub const CLUSTER_LOGGER: &str = "klamm.cluster";

/// The level of its own that [`CLUSTER_LOGGER`] starts with, given that of the root: its lines are written by default.
pub fn initial_cluster_level(root: Level) -> Option<Level> {
    (root == Level::default()).then_some(Level::Info)
}

/// The loggers, ordered by name, each with what it tells.
pub const LOGGERS: [(&str, &str); 13] = [
    ("klamm.access", "Authentication, denied operations, and changes to ACLs, users and quotas."),
    ("klamm.brokers", "Broker registration and fencing."),
    (CLUSTER_LOGGER, "Fencing, controller and leader elections, and ISR changes, summarised."),
    ("klamm.connections", "Connections of clients and other nodes."),
    ("klamm.disks", "Log directories and disk errors."),
    ("klamm.groups", "Rebalances and expired group members."),
    ("klamm.node", "Startup, shutdown and the configuration file."),
    ("klamm.partitions", "Partition leaders, the ISR, and log truncation, retention and compaction."),
    ("klamm.quorum", "Controller elections."),
    ("klamm.requests", "Failed requests."),
    ("klamm.topics", "Topic creation and deletion."),
    ("klamm.transactions", "Transaction timeouts."),
    (ROOT_LOGGER, "The default for loggers without their own level."),
];

/// How much is told: a level, and all that are more serious.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Level {
    /// Nothing: a broker that dies says so without a logger.
    Fatal,
    /// Something is lost, or does not work.
    Error,
    /// Somebody should look at it.
    #[default]
    Warn,
    /// What happens seldom.
    Info,
    /// What happens often.
    Debug,
    /// Everything.
    Trace,
}

impl Level {
    /// From the most serious one on.
    pub const ALL: [Self; 6] = [Self::Fatal, Self::Error, Self::Warn, Self::Info, Self::Debug, Self::Trace];

    /// As Kafka's clients write it, in capitals.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Fatal => "FATAL",
            Self::Error => "ERROR",
            Self::Warn => "WARN",
            Self::Info => "INFO",
            Self::Debug => "DEBUG",
            Self::Trace => "TRACE",
        }
    }

    pub(crate) fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|level| level.name() == name)
    }
}

/// The levels of a node's loggers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Loggers {
    root: Level,
    /// Those that follow the root no more.
    own: SortedMap<&'static str, Level>,
}

impl Loggers {
    pub(crate) fn new(root: Level) -> Self {
        let own = initial_cluster_level(root).map(|level| (CLUSTER_LOGGER, level));
        Self { root, own: own.into_iter().collect() }
    }

    /// What a logger tells.
    pub(crate) fn level(&self, logger: &'static str) -> Level {
        self.own.get(logger).copied().unwrap_or(self.root)
    }

    /// Gives a logger another level, or takes its own away. The root always has one.
    pub(crate) fn set(&mut self, logger: &'static str, level: Option<Level>) {
        match level {
            Some(level) if logger == ROOT_LOGGER => self.root = level,
            Some(level) => drop(self.own.insert(logger, level)),
            None => drop(self.own.remove(logger)),
        }
    }
}
