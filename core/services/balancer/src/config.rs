//! The settings of the balancer, under Cruise Control's keys.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;

use klamm_common::security::sasl::Mechanism;
use klamm_java::Regex;
use klamm_service::config::{Format, Typed};
use klamm_wire::Str;

use crate::flaw::Flaw;
use crate::journal::Limits;
use crate::monitor::Capacities;
use crate::order::Strategy;
use crate::planner::{Goal, Thresholds};

/// How the REST API decides whether a caller may make a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Authorization {
    /// Every caller that the listener accepts may do everything.
    None,
    /// Cruise Control's roles `VIEWER`, `USER` and `ADMIN`, from the password file.
    Roles,
    /// The caller's ACLs on the cluster: `Describe` to read, and `Alter` for a POST. A password is presented with this mechanism.
    Kafka(Mechanism),
}

klamm_service::settings! {
    /// The settings of a [`Balancer`](crate::Balancer) or an [`Engine`](crate::Engine).
    #[derive(Clone, Debug)]
    #[non_exhaustive]
    pub struct Config {
        /// The topic with the plans and their progress.
        "klamm.balancer.topic" => pub topic: Str = "__klamm_balancer", Format::with(topic_name);
        /// The start of all paths, without a slash at its end.
        "webserver.api.urlprefix" => pub url_prefix: String = "/kafkacruisecontrol", Format::with(url_prefix);
        /// A request's own goals must contain these, unless it has `skip_hard_goal_check`.
        "hard.goals" => pub required_goals: Vec<Goal> = { hard(Goal::BETWEEN_BROKERS) }, Format::with(Goal::parse_list);
        /// The order of the moves.
        "default.replica.movement.strategies" => pub strategies: Vec<Strategy>, Format::with(Strategy::parse_list);
        /// The topics whose replicas stay where they are.
        "topics.excluded.from.partition.movement" => pub excluded_topics: Option<Regex>, Format::with(pattern).optional();
        /// The requests that may be in progress.
        "max.active.user.tasks" => pub active_tasks_max: u32 = 25, whole(1);
        /// The time between two samples of the load.
        "metric.sampling.interval.ms" => pub sampling_interval_ms: u32 = 120_000, whole(100);
        /// The longest time between two looks at the running moves.
        "execution.progress.check.interval.ms" => pub progress_interval_ms: u32 = 10_000, whole(50);
        /// A request that takes longer is answered with 202.
        "webserver.request.maxBlockTimeMs" => pub block_time_ms: u32 = 10_000, whole(0);
        /// The time for an admin call.
        "admin.client.request.timeout.ms" => pub timeout_ms: u32 = 30_000, whole(1_000);
        /// Another instance takes over a plan after this time without a record of its executor.
        "klamm.balancer.lease.ms" => pub lease_ms: u32 = 15_000, whole(1_000);
        /// A move fails after waiting this long for a broker or a leader.
        "klamm.balancer.stall.timeout.ms" => pub stall_timeout_ms: u32 = 300_000, whole(1_000);
    }
    other {
        /// `default.goals`.
        pub goals: Vec<Goal> = Presets::defaults().goals;
        /// `klamm.balancer.authorization`.
        pub authorization: Authorization = Authorization::None;
        /// The limits and tolerances of the goals.
        pub thresholds: Thresholds = Thresholds::default();
        /// The content of `capacity.config.file`.
        pub capacities: Capacities = Capacities::default();
        /// The limits of a plan whose request has none.
        pub limits: Limits = Limits::default();
        /// Whether sampling begins at the start. Otherwise it begins with the first request.
        pub samples_from_start: bool = true;
        /// The settings of self-healing.
        pub healing: SelfHealing = SelfHealing::defaults();
        /// An injected bug.
        pub flaw: Option<Flaw> = None;
    }
    nested {
        /// The bytes per second for moves.
        "default.replication.throttle" => limits.throttle, Format::with(throttle).optional();
        /// The moves to or from one broker at a time.
        "num.concurrent.partition.movements.per.broker" => limits.replica_moves_per_broker, whole(1);
        /// The moves between the disks of one broker at a time.
        "num.concurrent.intra.broker.partition.movements" => limits.disk_moves_per_broker, whole(1);
        /// The changes of leaders at a time.
        "num.concurrent.leader.movements" => limits.leader_moves, whole(1);
        /// All moves at a time.
        "max.num.cluster.movements" => limits.moves, whole(1);
        /// The replicas that a broker may have.
        "max.replicas.per.broker" => thresholds.replicas_max, whole(1);
        /// The smallest tolerance for the replicas of a topic.
        "topic.replica.count.balance.min.gap" => thresholds.topic_gap_min, whole(0);
        /// The largest tolerance for the replicas of a topic.
        "topic.replica.count.balance.max.gap" => thresholds.topic_gap_max, whole(0);
        /// The smallest tolerance for disk usage.
        "klamm.balancer.disk.min.gap.bytes" => thresholds.bytes_gap_min, whole(0);
        /// The smallest tolerance for traffic.
        "klamm.balancer.network.min.gap.bytes" => thresholds.rate_gap_min, whole(0);
        /// The usable share of a disk.
        "disk.capacity.threshold" => thresholds.disk_usage_max, share(0.001);
        /// The usable share of the inbound bandwidth.
        "network.inbound.capacity.threshold" => thresholds.inbound_usage_max, share(0.001);
        /// The usable share of the outbound bandwidth.
        "network.outbound.capacity.threshold" => thresholds.outbound_usage_max, share(0.001);
        /// The tolerance for replicas.
        "replica.count.balance.threshold" => thresholds.replica_tolerance, tolerance();
        /// The tolerance for leaders.
        "leader.replica.count.balance.threshold" => thresholds.leader_tolerance, tolerance();
        /// The tolerance for disk usage.
        "disk.balance.threshold" => thresholds.disk_tolerance, tolerance();
        /// The tolerance for inbound traffic.
        "network.inbound.balance.threshold" => thresholds.inbound_tolerance, tolerance();
        /// The tolerance for outbound traffic.
        "network.outbound.balance.threshold" => thresholds.outbound_tolerance, tolerance();
        /// The tolerance for the replicas of a topic.
        "topic.replica.count.balance.threshold" => thresholds.topic_tolerance, tolerance();
    }
}

klamm_service::settings! {
    /// The settings of self-healing. `self.healing.enabled` is the default of the three switches.
    #[derive(Clone, Debug)]
    #[non_exhaustive]
    pub struct SelfHealing {
        /// Whether the replicas of a failed broker are moved.
        "self.healing.broker.failure.enabled" => pub broker_failure: bool = false, Format::boolean();
        /// Whether the replicas of a failed disk are moved.
        "self.healing.disk.failure.enabled" => pub disk_failure: bool = false, Format::boolean();
        /// Whether a violated goal starts a plan.
        "self.healing.goal.violation.enabled" => pub goal_violation: bool = false, Format::boolean();
        /// The time between two searches for anomalies.
        "anomaly.detection.interval.ms" => pub interval_ms: u32 = 300_000, whole(100);
        /// When a failed broker is reported.
        "broker.failure.alert.threshold.ms" => pub alert_after_ms: u32 = 900_000, whole(0);
        /// When the replicas of a failed broker are moved.
        "broker.failure.self.healing.threshold.ms" => pub heal_after_ms: u32 = 1_800_000, whole(0);
        /// With more failed brokers, nothing is moved.
        "fixable.failed.broker.count.threshold" => pub failed_brokers_max: u32 = 10, whole(0);
        /// The goals whose violation is an anomaly.
        "anomaly.detection.goals" => pub goals: Vec<Goal> = { hard(Goal::BETWEEN_BROKERS) }, Format::with(Goal::parse_list);
        /// With a larger share of failed brokers, nothing is moved. The field is in thousandths.
        "fixable.failed.broker.percentage.threshold" => pub failed_share_max: u32 = "0.4", share(0.0);
    }
}

klamm_service::settings! {
    /// The keys from which the defaults of others follow.
    struct Presets {
        /// The default of the switches of self-healing.
        "self.healing.enabled" => heals: bool = false, Format::boolean();
        /// The goals of a request that names none. The hard ones are the default of `hard.goals` and `anomaly.detection.goals`.
        "default.goals" => goals: Vec<Goal> = { Goal::BETWEEN_BROKERS.to_vec() }, Format::with(Goal::parse_list);
    }
}

/// An invalid property.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConfigError {
    /// Its key.
    pub key: String,
    /// What is wrong with its value.
    pub reason: String,
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.key, self.reason)
    }
}

impl std::error::Error for ConfigError {}

impl Default for Config {
    fn default() -> Self {
        Self::defaults()
    }
}

impl Config {
    /// Removes the balancer's own keys from `values`. The caller reads `capacity.config.file` and the security settings.
    ///
    /// # Errors
    /// A value is invalid.
    pub fn from_properties(values: &mut BTreeMap<String, String>) -> Result<Self, ConfigError> {
        Self::take(values).map_err(|error| ConfigError { key: error.key, reason: error.message })
    }

    fn take(values: &mut BTreeMap<String, String>) -> Result<Self, klamm_service::config::ConfigError> {
        let mut presets = Presets::defaults();
        presets.take_from(values)?;

        let Presets { heals, goals } = presets;
        let mut config = Self { required_goals: hard(&goals), goals, ..Self::defaults() };
        let healing = &mut config.healing;
        healing.goals.clone_from(&config.required_goals);
        (healing.broker_failure, healing.disk_failure, healing.goal_violation) = (heals, heals, heals);

        config.take_from(values)?;
        config.healing.take_from(values)?;
        Ok(config)
    }
}

fn hard(goals: &[Goal]) -> Vec<Goal> {
    goals.iter().copied().filter(|goal| goal.is_hard()).collect()
}

fn whole(least: u32) -> Format<u32> {
    Format::with(move |text| at_least(least, text))
}

/// A number up to 1, in thousandths.
fn share(least: f64) -> Format<u32> {
    Format::with(move |text| thousandths(least..=1.0, text))
}

/// A factor of the average, as the thousandths by which it exceeds 1.
fn tolerance() -> Format<u32> {
    Format::with(|text| Ok(thousandths(1.0..=100.0, text)? - 1_000))
}

fn url_prefix(text: &str) -> Result<String, String> {
    match text.starts_with('/') {
        true => Ok(text.trim_end_matches(['*', '/']).into()),
        false => Err("expected a path that starts with /".into()),
    }
}

fn pattern(text: &str) -> Result<Regex, String> {
    Regex::new(text).map_err(|error| error.to_string())
}

pub(crate) fn flag(text: &str) -> Result<bool, String> {
    text.to_ascii_lowercase().parse().map_err(|_| "expected true or false".into())
}

pub(crate) fn at_least(least: u32, text: &str) -> Result<u32, String> {
    let number = text.parse().ok().filter(|number| *number >= least);
    number.ok_or_else(|| format!("expected a whole number from {least} to {}", u32::MAX))
}

pub(crate) fn throttle(text: &str) -> Result<u64, String> {
    let rate = text.parse::<i64>().ok().filter(|rate| *rate > 0);
    rate.map(i64::unsigned_abs).ok_or_else(|| "expected a positive number of bytes per second".into())
}

fn thousandths(range: RangeInclusive<f64>, text: &str) -> Result<u32, String> {
    let number = text.parse::<f64>().ok().filter(|number| range.contains(number));
    let expected = || format!("expected a number from {} to {}", range.start(), range.end());
    number.map(|number| (number * 1_000.0).round() as u32).ok_or_else(expected)
}

fn topic_name(text: &str) -> Result<Str, String> {
    let is_valid =
        text.len() < 250 && text.chars().all(|it| it.is_ascii_alphanumeric() || "._-".contains(it));
    is_valid.then(|| text.into()).ok_or_else(|| "expected the name of a topic".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(pairs: &[(&str, &str)]) -> Result<(Config, Vec<String>), ConfigError> {
        let mut values = pairs.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect();
        Ok((Config::from_properties(&mut values)?, values.into_keys().collect()))
    }

    #[test]
    fn cruise_controls_keys_are_read_and_others_are_left() {
        let (config, left) = read(&[
            (
                "default.goals",
                "com.linkedin.kafka.cruisecontrol.analyzer.goals.RackAwareGoal, ReplicaDistributionGoal",
            ),
            ("disk.balance.threshold", "1.25"),
            ("self.healing.enabled", "True"),
            ("self.healing.disk.failure.enabled", "false"),
            ("webserver.api.urlprefix", "/api/*"),
            ("num.metric.fetchers", "1"),
        ])
        .unwrap();
        assert_eq!((config.required_goals, config.thresholds.disk_tolerance), (vec![Goal::RackAware], 250));
        assert_eq!((config.healing.broker_failure, config.healing.disk_failure), (true, false));
        assert_eq!((&*config.url_prefix, left), ("/api", vec!["num.metric.fetchers".to_owned()]));
        let error = read(&[("disk.capacity.threshold", "80")]).unwrap_err();
        assert_eq!(error.to_string(), "disk.capacity.threshold: expected a number from 0.001 to 1");
    }
}
