//! The goals, under Cruise Control's names, and their thresholds.

use std::fmt;
use std::str::FromStr;

macro_rules! goals {
    ($($(#[$comment:meta])* $goal:ident,)*) => {
        /// A goal of the planner.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum Goal {
            $($(#[$comment])* $goal,)*
        }

        impl Goal {
            /// All goals.
            pub const ALL: &[Self] = &[$(Self::$goal),*];

            /// Cruise Control's name, such as `RackAwareGoal`.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$goal => concat!(stringify!($goal), "Goal"),)*
                }
            }
        }
    };
}

goals! {
    /// No two replicas of a partition are in one rack.
    RackAware,
    /// The replicas of a partition are spread over the racks as evenly as possible.
    RackAwareDistribution,
    /// Accepted for compatibility. It has no effect.
    MinTopicLeadersPerBroker,
    /// A limit on the replicas of a broker.
    ReplicaCapacity,
    /// A limit on the disk usage of a broker.
    DiskCapacity,
    /// A limit on the inbound traffic of a broker.
    NetworkInboundCapacity,
    /// A limit on the outbound traffic of a broker.
    NetworkOutboundCapacity,
    /// Accepted for compatibility. The Kafka protocol does not report CPU usage.
    CpuCapacity,
    /// A limit on the usage of each disk.
    IntraBrokerDiskCapacity,
    /// Brokers have similar numbers of replicas.
    ReplicaDistribution,
    /// Brokers lead similar numbers of partitions.
    LeaderReplicaDistribution,
    /// Brokers use similar shares of their disks.
    DiskUsageDistribution,
    /// Brokers have similar inbound traffic.
    NetworkInboundUsageDistribution,
    /// Brokers have similar outbound traffic.
    NetworkOutboundUsageDistribution,
    /// A broker could lead all its partitions within its outbound limit.
    PotentialNwOut,
    /// Brokers have similar traffic from producers.
    LeaderBytesInDistribution,
    /// Accepted for compatibility. The Kafka protocol does not report CPU usage.
    CpuUsageDistribution,
    /// No topic is concentrated on a few brokers.
    TopicReplicaDistribution,
    /// The disks of a broker are similarly full.
    IntraBrokerDiskUsageDistribution,
    /// Preferred replicas lead. Every plan that may change leaders does this.
    PreferredLeaderElection,
}

impl Goal {
    /// The default goals between brokers, by priority.
    pub const BETWEEN_BROKERS: &[Self] = &[
        Self::RackAwareDistribution,
        Self::ReplicaCapacity,
        Self::DiskCapacity,
        Self::NetworkInboundCapacity,
        Self::NetworkOutboundCapacity,
        Self::ReplicaDistribution,
        Self::LeaderReplicaDistribution,
        Self::DiskUsageDistribution,
        Self::NetworkInboundUsageDistribution,
        Self::NetworkOutboundUsageDistribution,
        Self::PotentialNwOut,
        Self::LeaderBytesInDistribution,
        Self::TopicReplicaDistribution,
    ];

    /// The goals for the disks within a broker.
    pub const WITHIN_BROKERS: &[Self] =
        &[Self::IntraBrokerDiskCapacity, Self::IntraBrokerDiskUsageDistribution];

    /// Whether a plan must not violate it.
    pub fn is_hard(self) -> bool {
        self <= Self::IntraBrokerDiskCapacity
    }

    /// Whether it concerns racks.
    pub fn is_about_racks(self) -> bool {
        matches!(self, Self::RackAware | Self::RackAwareDistribution)
    }

    /// Whether it has no effect.
    pub fn is_ignored(self) -> bool {
        matches!(self, Self::MinTopicLeadersPerBroker | Self::CpuCapacity | Self::CpuUsageDistribution)
    }

    /// Parses a list that is separated by commas.
    ///
    /// # Errors
    /// A name is unknown.
    pub fn parse_list(text: &str) -> Result<Vec<Self>, String> {
        let mut goals = Vec::new();
        for name in text.split(',').map(str::trim).filter(|name| !name.is_empty()) {
            let goal = name.parse()?;
            if !goals.contains(&goal) {
                goals.push(goal);
            }
        }
        Ok(goals)
    }
}

/// Accepts a class name with or without its package and its ending `Goal`, in any case.
impl FromStr for Goal {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let name = text.rsplit('.').next().unwrap_or(text).replace(['-', '_'], "");
        let is_named = |goal: &&Self| {
            [goal.name(), goal.name().trim_end_matches("Goal")]
                .iter()
                .any(|it| it.eq_ignore_ascii_case(&name))
        };
        Self::ALL.iter().find(is_named).copied().ok_or_else(|| {
            let known: Vec<_> = Self::ALL.iter().map(|goal| goal.name()).collect();
            format!("{text:?} is not a goal; the goals are {}", known.join(", "))
        })
    }
}

impl fmt::Display for Goal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The limits of hard goals and the tolerances of soft goals. Shares are in thousandths.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Thresholds {
    /// `max.replicas.per.broker`.
    pub replicas_max: u32,
    /// `disk.capacity.threshold`.
    pub disk_usage_max: u32,
    /// `network.inbound.capacity.threshold`.
    pub inbound_usage_max: u32,
    /// `network.outbound.capacity.threshold`.
    pub outbound_usage_max: u32,
    /// `replica.count.balance.threshold`, as the allowed distance from the mean.
    pub replica_tolerance: u32,
    /// `leader.replica.count.balance.threshold`, likewise.
    pub leader_tolerance: u32,
    /// `disk.balance.threshold`, likewise.
    pub disk_tolerance: u32,
    /// `network.inbound.balance.threshold`, likewise.
    pub inbound_tolerance: u32,
    /// `network.outbound.balance.threshold`, likewise.
    pub outbound_tolerance: u32,
    /// `topic.replica.count.balance.threshold`, likewise.
    pub topic_tolerance: u32,
    /// `topic.replica.count.balance.min.gap`: a topic's replicas on a broker may always differ this much from the mean.
    pub topic_gap_min: u32,
    /// `topic.replica.count.balance.max.gap`: they may never differ more.
    pub topic_gap_max: u32,
    /// `klamm.balancer.disk.min.gap.bytes`: disk usage may always differ this much from the mean.
    pub bytes_gap_min: u32,
    /// `klamm.balancer.network.min.gap.bytes`: traffic may always differ this much from the mean, per second.
    pub rate_gap_min: u32,
}

impl Default for Thresholds {
    fn default() -> Self {
        Self {
            replicas_max: 10_000,
            disk_usage_max: 800,
            inbound_usage_max: 800,
            outbound_usage_max: 800,
            replica_tolerance: 100,
            leader_tolerance: 100,
            disk_tolerance: 100,
            inbound_tolerance: 100,
            outbound_tolerance: 100,
            topic_tolerance: 2_000,
            topic_gap_min: 2,
            topic_gap_max: 40,
            bytes_gap_min: 10 << 20,
            rate_gap_min: 100 << 10,
        }
    }
}

impl Thresholds {
    /// Sets the tolerances for replicas, leaders, disks and traffic.
    pub fn set_tolerance(&mut self, thousandths: u32) {
        self.replica_tolerance = thousandths;
        self.leader_tolerance = thousandths;
        self.disk_tolerance = thousandths;
        self.inbound_tolerance = thousandths;
        self.outbound_tolerance = thousandths;
    }
}
