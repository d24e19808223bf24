//! The settings of the balancer, under Cruise Control's keys. Each field names its property.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;

use klamm_common::security::sasl::Mechanism;
use klamm_java::Regex;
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

/// The settings of a [`Balancer`](crate::Balancer) or an [`Engine`](crate::Engine).
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Config {
    /// `klamm.balancer.topic`.
    pub topic: Str,
    /// `klamm.balancer.authorization`.
    pub authorization: Authorization,
    /// `webserver.api.urlprefix`, without a slash at its end.
    pub url_prefix: String,
    /// `default.goals`.
    pub goals: Vec<Goal>,
    /// `hard.goals`: a request's own goals must contain these, unless it has `skip_hard_goal_check`.
    pub required_goals: Vec<Goal>,
    /// The limits and tolerances of the goals.
    pub thresholds: Thresholds,
    /// The content of `capacity.config.file`.
    pub capacities: Capacities,
    /// `topics.excluded.from.partition.movement`.
    pub excluded_topics: Option<Regex>,
    /// The limits of a plan whose request has none.
    pub limits: Limits,
    /// `default.replica.movement.strategies`.
    pub strategies: Vec<Strategy>,
    /// `metric.sampling.interval.ms`.
    pub sampling_interval_ms: u32,
    /// Whether sampling begins at the start. Otherwise it begins with the first request.
    pub samples_from_start: bool,
    /// `execution.progress.check.interval.ms`: the longest time between two looks at the running moves.
    pub progress_interval_ms: u32,
    /// `webserver.request.maxBlockTimeMs`: a request that takes longer is answered with 202.
    pub block_time_ms: u32,
    /// `max.active.user.tasks`.
    pub active_tasks_max: u32,
    /// `klamm.balancer.lease.ms`: another instance takes over a plan after this time without a record of its executor.
    pub lease_ms: u32,
    /// `klamm.balancer.stall.timeout.ms`: a move fails after waiting this long for a broker or a leader.
    pub stall_timeout_ms: u32,
    /// `admin.client.request.timeout.ms`.
    pub timeout_ms: u32,
    /// The settings of self-healing.
    pub healing: SelfHealing,
    /// An injected bug.
    pub flaw: Option<Flaw>,
}

/// The settings of self-healing. `self.healing.enabled` is the default of the three switches.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SelfHealing {
    /// `self.healing.broker.failure.enabled`.
    pub broker_failure: bool,
    /// `self.healing.disk.failure.enabled`.
    pub disk_failure: bool,
    /// `self.healing.goal.violation.enabled`.
    pub goal_violation: bool,
    /// `anomaly.detection.goals`.
    pub goals: Vec<Goal>,
    /// `anomaly.detection.interval.ms`.
    pub interval_ms: u32,
    /// `broker.failure.alert.threshold.ms`.
    pub alert_after_ms: u32,
    /// `broker.failure.self.healing.threshold.ms`.
    pub heal_after_ms: u32,
    /// `fixable.failed.broker.count.threshold`.
    pub failed_brokers_max: u32,
    /// `fixable.failed.broker.percentage.threshold`, in thousandths.
    pub failed_share_max: u32,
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
        let hard_goals: Vec<_> =
            Goal::BETWEEN_BROKERS.iter().copied().filter(|goal| goal.is_hard()).collect();
        Self {
            topic: "__klamm_balancer".into(),
            authorization: Authorization::None,
            url_prefix: "/kafkacruisecontrol".into(),
            goals: Goal::BETWEEN_BROKERS.to_vec(),
            required_goals: hard_goals.clone(),
            thresholds: Thresholds::default(),
            capacities: Capacities::default(),
            excluded_topics: None,
            limits: Limits::default(),
            strategies: Vec::new(),
            sampling_interval_ms: 120_000,
            samples_from_start: true,
            progress_interval_ms: 10_000,
            block_time_ms: 10_000,
            active_tasks_max: 25,
            lease_ms: 15_000,
            stall_timeout_ms: 300_000,
            timeout_ms: 30_000,
            healing: SelfHealing {
                broker_failure: false,
                disk_failure: false,
                goal_violation: false,
                goals: hard_goals,
                interval_ms: 300_000,
                alert_after_ms: 900_000,
                heal_after_ms: 1_800_000,
                failed_brokers_max: 10,
                failed_share_max: 400,
            },
            flaw: None,
        }
    }
}

impl Config {
    /// Removes the balancer's own keys from `values`. The caller reads `capacity.config.file` and the security settings.
    ///
    /// # Errors
    /// A value is invalid.
    pub fn from_properties(values: &mut BTreeMap<String, String>) -> Result<Self, ConfigError> {
        let (mut config, mut from) = (Self::default(), Properties(values));
        from.read("klamm.balancer.topic", &mut config.topic, topic_name)?;
        from.read("webserver.api.urlprefix", &mut config.url_prefix, |text| match text.starts_with('/') {
            true => Ok(text.trim_end_matches(['*', '/']).into()),
            false => Err("expected a path that starts with /".into()),
        })?;
        from.read("default.goals", &mut config.goals, Goal::parse_list)?;
        config.required_goals = config.goals.iter().copied().filter(|goal| goal.is_hard()).collect();
        config.healing.goals.clone_from(&config.required_goals);
        from.read("hard.goals", &mut config.required_goals, Goal::parse_list)?;
        from.read("default.replica.movement.strategies", &mut config.strategies, Strategy::parse_list)?;
        from.read("topics.excluded.from.partition.movement", &mut config.excluded_topics, |text| {
            Regex::new(text).map(Some).map_err(|error| error.to_string())
        })?;
        from.read("default.replication.throttle", &mut config.limits.throttle, |text| {
            throttle(text).map(Some)
        })?;
        for (key, least, target) in [
            ("num.concurrent.partition.movements.per.broker", 1, &mut config.limits.replica_moves_per_broker),
            ("num.concurrent.intra.broker.partition.movements", 1, &mut config.limits.disk_moves_per_broker),
            ("num.concurrent.leader.movements", 1, &mut config.limits.leader_moves),
            ("max.num.cluster.movements", 1, &mut config.limits.moves),
            ("max.active.user.tasks", 1, &mut config.active_tasks_max),
            ("metric.sampling.interval.ms", 100, &mut config.sampling_interval_ms),
            ("execution.progress.check.interval.ms", 50, &mut config.progress_interval_ms),
            ("webserver.request.maxBlockTimeMs", 0, &mut config.block_time_ms),
            ("admin.client.request.timeout.ms", 1_000, &mut config.timeout_ms),
            ("klamm.balancer.lease.ms", 1_000, &mut config.lease_ms),
            ("klamm.balancer.stall.timeout.ms", 1_000, &mut config.stall_timeout_ms),
        ] {
            from.read(key, target, |text| at_least(least, text))?;
        }
        from.thresholds(&mut config.thresholds)?;
        from.healing(&mut config.healing)?;
        Ok(config)
    }
}

struct Properties<'a>(&'a mut BTreeMap<String, String>);

impl Properties<'_> {
    /// An empty value counts as none.
    fn read<T>(
        &mut self,
        key: &str,
        target: &mut T,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Result<(), ConfigError> {
        // A key from an environment variable is in lower case.
        let value = self.0.remove(&key.to_lowercase()).or(self.0.remove(key));
        if let Some(text) = value.filter(|text| !text.trim().is_empty()) {
            *target = parse(text.trim()).map_err(|reason| ConfigError { key: key.into(), reason })?;
        }
        Ok(())
    }

    fn thresholds(&mut self, it: &mut Thresholds) -> Result<(), ConfigError> {
        for (key, least, target) in [
            ("max.replicas.per.broker", 1, &mut it.replicas_max),
            ("topic.replica.count.balance.min.gap", 0, &mut it.topic_gap_min),
            ("topic.replica.count.balance.max.gap", 0, &mut it.topic_gap_max),
            ("klamm.balancer.disk.min.gap.bytes", 0, &mut it.bytes_gap_min),
            ("klamm.balancer.network.min.gap.bytes", 0, &mut it.rate_gap_min),
        ] {
            self.read(key, target, |text| at_least(least, text))?;
        }
        for (key, target) in [
            ("disk.capacity.threshold", &mut it.disk_usage_max),
            ("network.inbound.capacity.threshold", &mut it.inbound_usage_max),
            ("network.outbound.capacity.threshold", &mut it.outbound_usage_max),
        ] {
            self.read(key, target, |text| thousandths(0.001..=1.0, text))?;
        }
        for (key, target) in [
            ("replica.count.balance.threshold", &mut it.replica_tolerance),
            ("leader.replica.count.balance.threshold", &mut it.leader_tolerance),
            ("disk.balance.threshold", &mut it.disk_tolerance),
            ("network.inbound.balance.threshold", &mut it.inbound_tolerance),
            ("network.outbound.balance.threshold", &mut it.outbound_tolerance),
            ("topic.replica.count.balance.threshold", &mut it.topic_tolerance),
        ] {
            self.read(key, target, |text| Ok(thousandths(1.0..=100.0, text)? - 1_000))?;
        }
        Ok(())
    }

    fn healing(&mut self, it: &mut SelfHealing) -> Result<(), ConfigError> {
        let mut is_enabled = false;
        self.read("self.healing.enabled", &mut is_enabled, flag)?;
        for (key, target) in [
            ("self.healing.broker.failure.enabled", &mut it.broker_failure),
            ("self.healing.disk.failure.enabled", &mut it.disk_failure),
            ("self.healing.goal.violation.enabled", &mut it.goal_violation),
        ] {
            *target = is_enabled;
            self.read(key, target, flag)?;
        }
        for (key, least, target) in [
            ("anomaly.detection.interval.ms", 100, &mut it.interval_ms),
            ("broker.failure.alert.threshold.ms", 0, &mut it.alert_after_ms),
            ("broker.failure.self.healing.threshold.ms", 0, &mut it.heal_after_ms),
            ("fixable.failed.broker.count.threshold", 0, &mut it.failed_brokers_max),
        ] {
            self.read(key, target, |text| at_least(least, text))?;
        }
        self.read("anomaly.detection.goals", &mut it.goals, Goal::parse_list)?;
        self.read("fixable.failed.broker.percentage.threshold", &mut it.failed_share_max, |it| {
            thousandths(0.0..=1.0, it)
        })
    }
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
