//! Small values for the limits that no other part of the plan draws, a few per run, and the clients that reach them.
//!
//! Every limit of the configuration tables is drawn small somewhere, or is exempt: see [`crate::settings`].

use klamm_core::config::Config;
use klamm_wire::Str;

use super::topics::TopicPlan;
use super::workload::{Workload, start};
use super::{MachinePlan, Plan};
use crate::checkers::lifetimes::{Lifetimes, group_bounds};
use crate::clients::admin::NewTopic;
use crate::clients::tester::{Activity, TesterConfig};
use crate::clients::timestamps::Timestamps;
use crate::clock::Time;
use crate::ledger::Ledger;
use crate::random::Stream;

/// The chance that a run with another focus than expiry has the tester.
pub(super) const TESTER_CHANCE: u32 = 80_000;

/// The chance that a topic gets timestamps far from the present.
const TIMESTAMPS_CHANCE: u32 = 250_000;

/// The chance of each small limit, in runs without and with the tester.
const LIMIT_CHANCES: (u32, u32) = (150_000, 500_000);

/// Whether a correct cluster still serves a workload with a limit.
type Fits = fn(&Workload, &[MachinePlan]) -> bool;

/// Keys with their lowest and highest values.
const SMALL: &[(&str, u64, u64, Fits)] = &[
    ("add.partitions.to.txn.retry.backoff.ms", 1, 15, always),
    ("delegation.token.expiry.time.ms", 500, 8_000, always),
    ("delegation.token.max.lifetime.ms", 500, 8_000, always),
    ("fetch.max.bytes", 1_024, 32_768, always),
    ("group.consumer.max.size", 1, 3, has_no_members),
    ("group.max.session.timeout.ms", 500, 3_000, has_no_members),
    ("group.max.size", 1, 2, has_no_members),
    ("group.share.max.share.sessions", 1, 3, has_no_members),
    ("group.share.max.size", 1, 3, has_no_members),
    ("group.streams.max.size", 1, 3, has_no_members),
    ("klamm.synced.offset.checkpoint.interval.ms", 50, 400, always),
    ("max.request.partition.size.limit", 1, 4, has_no_tenants),
    ("offset.metadata.max.bytes", 1, 64, has_no_tenants),
    ("producer.id.expiration.ms", 200, 3_000, never_repeats_batches),
    ("segment.jitter.ms", 10, 1_000, always),
    ("transaction.max.timeout.ms", 500, 4_000, has_no_transactions),
];

fn always(_: &Workload, _: &[MachinePlan]) -> bool {
    true
}

/// Restricted users, and the processes of a workload, expect every permitted request to succeed.
fn has_no_tenants(workload: &Workload, _: &[MachinePlan]) -> bool {
    workload.access.is_none() && !workload.is_hosting
}

pub(super) fn has_no_members(workload: &Workload, machines: &[MachinePlan]) -> bool {
    let Workload { members, consumers, sharers, pipelines, .. } = workload;
    members.is_empty()
        && consumers.is_empty()
        && sharers.is_empty()
        && pipelines.is_none()
        && has_no_tenants(workload, machines)
}

pub(super) fn has_no_transactions(workload: &Workload, machines: &[MachinePlan]) -> bool {
    let Workload { transactors, pipelines, bookkeeper, .. } = workload;
    transactors.is_empty()
        && pipelines.is_none()
        && bookkeeper.is_none()
        && has_no_tenants(workload, machines)
}

/// A batch that is repeated after its producer has expired is appended twice. The partial recovery of a cluster has an idempotent
/// producer too.
fn never_repeats_batches(workload: &Workload, machines: &[MachinePlan]) -> bool {
    let is_plain = workload.producers.iter().all(|(_, it)| !it.idempotent) && workload.senders.is_empty();
    is_plain && machines.len() == 1 && has_no_transactions(workload, machines)
}

/// What was drawn here.
#[derive(Clone, Debug, Default)]
pub(super) struct SmallLimits {
    /// Broker keys with their values.
    pub(super) keys: Vec<(&'static str, i64)>,
    /// Topics that get timestamps far from the present, with the chance for each batch.
    pub(super) timestamps: Vec<(Str, u32)>,
    pub(super) tester: Option<(Time, TesterConfig)>,
}

/// Draws the small limits of brokers and topics, and the tester if the run has one.
pub(super) fn draw(seed: u64, machines: &mut [MachinePlan], workload: &mut Workload, has_tester: bool) {
    let random = &mut Stream::new(seed, "small limits");
    let chance = if has_tester { LIMIT_CHANCES.1 } else { LIMIT_CHANCES.0 };
    let mut keys = Vec::new();
    for (key, low, high, fits) in SMALL {
        let (is_drawn, value) = (random.chance(chance), random.scaled(*low, *high).cast_signed());
        // Few runs can have this one.
        if (is_drawn || has_tester && key.starts_with("producer.")) && fits(workload, machines) {
            keys.push((*key, value));
        }
    }
    let bounds = if has_tester && workload.access.is_none() {
        draw_bounds(random, &machines[0].config)
    } else {
        Vec::new()
    };
    for machine in machines.iter_mut() {
        for (key, value) in keys.iter().chain(&bounds) {
            assert!(machine.config.set_limit(key, *value), "{key} is a limit");
        }
    }
    let mut timestamps = Vec::new();
    for (number, topic) in (0..).zip(&mut workload.topics).filter(|(_, topic)| !topic.is_transactional) {
        let random = &mut Stream::numbered(seed, "timestamps", number);
        if random.chance(TIMESTAMPS_CHANCE) {
            allow_any_timestamp(topic);
            timestamps.push((
                topic.new.name.clone(),
                u32::try_from(random.scaled(10_000, 300_000)).expect("small"),
            ));
        }
    }
    workload.admin.topics = workload.topics.iter().map(|topic| topic.new.clone()).collect();
    let random = &mut Stream::new(seed, "tester plan");
    let tester = has_tester.then(|| (start(random), draw_tester(random, &machines[0].config, workload)));
    workload.limits = SmallLimits { keys, timestamps, tester };
}

/// Bounds for the settings of single groups, from the broker's own value upwards.
fn draw_bounds(random: &mut Stream, config: &Config) -> Vec<(&'static str, i64)> {
    let mut bounds = Vec::new();
    for (key, [min, max]) in group_bounds() {
        let own =
            config.limit(&format!("group.{key}")).expect("brokers have a default for each key of groups");
        bounds.extend([(min, own), (max, own + random.scaled(1, 8).cast_signed())]);
    }
    bounds
}

fn allow_any_timestamp(topic: &mut TopicPlan) {
    topic.new.configs.push(("message.timestamp.after.max.ms", i64::MAX.to_string()));
    if !topic.may_expire {
        topic.new.configs.push(("retention.ms", "-1".to_owned()));
    }
}

fn draw_tester(random: &mut Stream, broker: &Config, workload: &Workload) -> TesterConfig {
    let mut configs =
        vec![("cleanup.policy", random.pick(&["delete", "compact", "compact,delete"]).to_string())];
    for (key, chance, low, high) in [
        ("max.message.bytes", 1_000_000, 200, 800),
        ("message.timestamp.before.max.ms", 1_000_000, 4_000, 2_000_000),
        ("message.timestamp.after.max.ms", 1_000_000, 1_000, 2_000_000),
        ("delete.retention.ms", 1_000_000, 50, 3_000),
        ("min.compaction.lag.ms", 400_000, 50, 3_000),
        ("retention.ms", 600_000, 200, 5_000),
        ("retention.bytes", 400_000, 300, 5_000),
        ("segment.ms", 700_000, 100, 2_000),
    ] {
        if random.chance(chance) {
            configs.push((key, random.scaled(low, high).to_string()));
        }
    }
    if random.chance(200_000) {
        configs.push(("message.timestamp.type", "LogAppendTime".to_owned()));
    }
    // Either bound makes the topic `synced`, so that it is as durable as the checks expect of any topic.
    if random.chance(300_000) {
        configs.push(("klamm.flush.policy", "written".to_owned()));
        configs.push((["flush.messages", "flush.ms"][random.index(2)], random.scaled(1, 1_000).to_string()));
    }
    let replication_factor = broker.offsets_topic_replication_factor;
    let rate =
        ("replica.alter.log.dirs.io.max.bytes.per.second", random.scaled(10_000, 200_000).cast_signed());
    // Each run concentrates on some activities.
    let mut weights = Activity::ALL.map(|_| *random.pick(&[0, 1, 2, 4]));
    weights[Activity::Produce as usize] += 1;
    // A plan differs by its injected bug only in the machines.
    let mut limits = broker.clone();
    limits.flaw = None;
    TesterConfig {
        topic: NewTopic { name: "limits".into(), partitions: 1, replication_factor, configs },
        broker: limits,
        broker_settings: workload.carrier.iter().map(|_| rate).collect(),
        weights,
        pause_ms_max: random.scaled(20, 200),
        requests: 400,
    }
}

impl Plan {
    /// The topics that the run creates, and never deletes.
    fn planned_topics(&self) -> impl Iterator<Item = &NewTopic> {
        let tester = self.workload.limits.tester.iter().map(|(_, tester)| &tester.topic);
        self.workload.topics.iter().map(|topic| &topic.new).chain(tester).chain(&self.hosted_topics)
    }

    /// The checker of lifetimes and limits for this run.
    pub(crate) fn lifetimes(&self) -> Lifetimes {
        Lifetimes::new(self.planned_topics())
    }

    /// The timestamps for the partitions of a ledger.
    pub(super) fn timestamps(&self, ledger: &Ledger) -> Timestamps {
        let chances = ledger.partitions.iter().enumerate().filter_map(|(id, facts)| {
            let mut topics = self.workload.limits.timestamps.iter();
            topics.find(|(name, _)| *name == facts.name.topic).map(|(_, chance)| (id, *chance))
        });
        Timestamps { seed: self.luck, chances: chances.collect() }
    }

    /// Every value that the run gives a broker or topic key.
    #[cfg(test)]
    pub(crate) fn values_of(&self, key: &str) -> Vec<i64> {
        let brokers = self.machines.iter().filter_map(|machine| machine.config.limit(key));
        let topics = self.planned_topics().flat_map(|topic| &topic.configs).filter(|(name, _)| *name == key);
        let tester = self.workload.limits.tester.iter().flat_map(|(_, tester)| &tester.broker_settings);
        let mover = self.workload.mover.iter().filter(|_| key.ends_with(".replication.throttled.rate"));
        brokers
            .chain(topics.filter_map(|(_, value)| value.parse().ok()))
            .chain(tester.filter(|(name, _)| *name == key).map(|(_, value)| *value))
            .chain(mover.filter_map(|mover| Some(mover.throttle?.cast_signed())))
            .collect()
    }
}
