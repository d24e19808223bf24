//! What a run is about.
//!
//! A run with everything in it is broken most of the time, and spends its events on clients that have nothing to do with each
//! other. So most runs have a focus: few kinds of clients, the faults that matter to them, and bounds that they meet often.

use klamm_core::config::{Config, FlushPolicy, Roles};

use super::topics::{self, TopicPlan};
use super::workload::Workload;
use crate::clients::transactor::TransactorConfig;
use crate::faults::Mix;
use crate::random::Stream;

/// Clients that only some runs have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClientKind {
    Senders,
    Committers,
    Transactors,
    Pipelines,
    Bookkeeper,
    ClassicGroups,
    ConsumerGroups,
    ChangingGroup,
    StreamsGroup,
    ShareGroups,
    Operator,
    Juggler,
    Mover,
    Tester,
    VoterOperator,
    Guests,
    Tenants,
}

/// What runs of one kind have in common. Chances are in parts per million.
#[derive(Debug)]
pub(super) struct Focus {
    /// As a plan says it.
    pub(super) name: &'static str,
    /// How often it is drawn for one machine, and for a cluster.
    weights: (u32, u32),
    /// A cluster is one of these; any if there are none.
    pub(super) clusters: &'static [&'static [Roles]],
    /// Which damage there may be; that of the only copy by [`ONLY_COPY_CHANCE`].
    damage: Mix,
    /// The chance that the voters stand in the metadata log.
    pub(super) dynamic_quorum: u32,
    /// The chance that brokers have several log directories.
    pub(super) directories: u32,
    /// The chance that offsets and transactional ids are forgotten within seconds.
    pub(super) short_lifetimes: u32,
    /// The chance that a topic is compacted.
    pub(super) compaction: u32,
    /// There are no more topics for everybody, partitions of a topic, and producers or readers.
    pub(super) limits: Limits,
    /// The chance of each kind of clients; those that are not named are not there.
    clients: &'static [(ClientKind, u32)],
    /// Faults that most of these runs have, and often. Others are rare then; if none is named, each has its own chance.
    pub(super) faults: &'static [&'static str],
    /// Changes what was drawn for a node.
    pub(super) config: fn(&mut Stream, &mut Config),
    /// Changes what was drawn for a topic that everybody uses.
    pub(super) topic: fn(&mut Stream, &mut TopicPlan),
    /// Changes what was drawn for clients.
    pub(super) workload: fn(&mut Stream, &mut Workload),
}

/// How much there is at most.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    pub(super) topics: u64,
    pub(super) partitions: u32,
    pub(super) producers: u64,
    pub(super) readers: u64,
}

impl Focus {
    /// Draws the focus of a run of one machine, or of many.
    pub(super) fn draw(random: &mut Stream, is_cluster: bool) -> &'static Self {
        let weights = ALL.map(|focus| if is_cluster { focus.weights.1 } else { focus.weights.0 });
        let focus = ALL[random.weighted(&weights)];
        let is_replaced = is_cluster && focus.name == EVERYTHING.name && random.chance(DAMAGED_VOTER_CHANCE);
        if is_replaced { &DAMAGED_VOTER } else { focus }
    }

    /// Draws whether a run has such clients.
    pub(super) fn has(&self, random: &mut Stream, kind: ClientKind) -> bool {
        let named = self.clients.iter().find(|(named, _)| *named == kind);
        named.is_some_and(|(_, chance)| random.chance(*chance))
    }

    /// Draws which faults there may be.
    pub(super) fn draw_mix(&self, random: &mut Stream) -> Mix {
        let is_spared = !random.chance(ONLY_COPY_CHANCE);
        if self.damage == Mix::Damage && is_spared { Mix::Promise } else { self.damage }
    }
}

/// In so many of a million runs that allow it, the only copy of something is damaged.
const ONLY_COPY_CHANCE: u32 = 120_000;

/// So many of a million clusters that would have everything have a damaged voter instead.
const DAMAGED_VOTER_CHANCE: u32 = 150_000;

const ALL: [&Focus; 15] = [
    &EVERYTHING,
    &DAMAGE,
    &DAMAGED_REPLICA,
    &RECOVERY,
    &PIPELINES,
    &TRANSACTIONS,
    &GROUPS,
    &SHARES,
    &COMPACTION,
    &EXPIRY,
    &REPLICATION,
    &UNCLEAN,
    &QUORUM,
    &ACCESS,
    &DAMAGED_VOTER,
];

const ALWAYS: u32 = 1_000_000;

const THREE: &[Roles] = &[Roles::BOTH; 3];
const TWO_AND_CONTROLLER: &[Roles] = &[Roles::BROKER, Roles::BROKER, Roles::CONTROLLER];
const THREE_AND_CONTROLLER: &[Roles] = &[Roles::BROKER, Roles::BROKER, Roles::BROKER, Roles::CONTROLLER];

pub(super) const EVERYTHING: Focus = Focus {
    name: "everything",
    weights: (30, 22),
    clusters: &[],
    damage: Mix::Damage,
    dynamic_quorum: 350_000,
    directories: 200_000,
    short_lifetimes: 250_000,
    compaction: 250_000,
    limits: Limits { topics: 3, partitions: u32::MAX, producers: 4, readers: 3 },
    clients: &[
        (ClientKind::Senders, 400_000),
        (ClientKind::Committers, 667_000),
        (ClientKind::Transactors, 500_000),
        (ClientKind::Pipelines, 400_000),
        (ClientKind::Bookkeeper, 150_000),
        (ClientKind::ClassicGroups, 500_000),
        (ClientKind::ConsumerGroups, 500_000),
        (ClientKind::ChangingGroup, 300_000),
        (ClientKind::StreamsGroup, 300_000),
        (ClientKind::ShareGroups, 400_000),
        (ClientKind::Operator, 400_000),
        (ClientKind::Juggler, 300_000),
        (ClientKind::Mover, 300_000),
        (ClientKind::VoterOperator, 850_000),
        (ClientKind::Guests, 150_000),
        (ClientKind::Tenants, 250_000),
    ],
    faults: &[],
    config: |_, _| {},
    topic: |_, _| {},
    workload: |_, _| {},
};

/// Everything, while the copies on one machine are damaged.
pub(super) const DAMAGE: Focus =
    Focus { name: "everything, and a damaged disk", weights: (0, 3), damage: Mix::OneCopy, ..EVERYTHING };

/// What the others begin with.
const LITTLE: Focus = Focus {
    clusters: &[THREE, TWO_AND_CONTROLLER, THREE_AND_CONTROLLER],
    damage: Mix::Promise,
    dynamic_quorum: 0,
    directories: 0,
    short_lifetimes: 0,
    limits: Limits { topics: 1, partitions: 2, producers: 1, readers: 1 },
    clients: &[],
    ..EVERYTHING
};

/// A cluster that hosts a workload. No seed draws it.
pub(super) const HOSTING: Focus = Focus {
    name: "a hosted workload",
    weights: (0, 0),
    clients: &[(ClientKind::Juggler, 400_000)],
    config: |random, config| {
        notice_soon(random, config);
        (config.flush_policy, config.topic.flush_policy) = (FlushPolicy::Synced, FlushPolicy::Synced);
    },
    workload: |_, workload| {
        workload.is_hosting = true;
        // The workload may create one of its topics first.
        (workload.admin.plays, workload.admin.is_passed_on) = (false, true);
        workload.limit_producers(40);
    },
    ..LITTLE
};

/// A cluster that hosts a workload which adds or removes nodes. No seed draws it.
pub(super) const ELASTIC: Focus = Focus {
    clusters: &[
        &[Roles::BOTH, Roles::BOTH, Roles::BOTH, Roles::BROKER],
        &[Roles::BOTH, Roles::BOTH, Roles::BOTH, Roles::BOTH],
        &[Roles::CONTROLLER, Roles::BROKER, Roles::BROKER, Roles::BROKER, Roles::BROKER],
        &[Roles::CONTROLLER, Roles::CONTROLLER, Roles::BROKER, Roles::BROKER, Roles::BROKER],
    ],
    dynamic_quorum: 1_000_000,
    clients: &[],
    topic: topics::leave_a_broker_free,
    ..HOSTING
};

/// A cluster that hosts a workload while the copies on one machine are damaged. No seed draws it.
pub(super) const DAMAGED_HOSTING: Focus = Focus {
    clusters: &[THREE, THREE_AND_CONTROLLER],
    damage: Mix::OneCopy,
    config: |random, config| {
        (HOSTING.config)(random, config);
        config.default_replication_factor = 3;
        // Only a log whose synced offset is checkpointed is damaged.
        config.synced_checkpoint_interval_ms = draw_ms(random, 20, 100);
    },
    ..HOSTING
};

/// The same for a workload which adds or removes nodes.
pub(super) const DAMAGED_ELASTIC: Focus =
    Focus { damage: Mix::OneCopy, config: DAMAGED_HOSTING.config, ..ELASTIC };

const DAMAGED_REPLICA: Focus = Focus {
    name: "a damaged disk",
    weights: (0, 9),
    clusters: &[THREE, THREE, THREE_AND_CONTROLLER],
    damage: Mix::OneCopy,
    clients: &[(ClientKind::Committers, 300_000), (ClientKind::Operator, 500_000)],
    faults: &[
        "rotten-copy",
        "shortened-copy",
        "lost-segment",
        "restored-disk",
        "lost-disk",
        "crash",
        "isolate",
    ],
    config: notice_soon,
    workload: |random, workload| workload.spread_records(random),
    ..LITTLE
};

/// Two or three replicas whose batches are corrupted. No seed draws it.
pub(super) const REPAIRS: Focus = Focus {
    name: "corruption on several replicas",
    weights: (0, 0),
    clusters: &[THREE, THREE_AND_CONTROLLER],
    compaction: 0,
    clients: &[(ClientKind::Senders, 300_000), (ClientKind::Committers, 300_000)],
    faults: &["crash", "power-loss", "orderly-stop", "isolate"],
    config: |random, config| {
        notice_soon(random, config);
        (config.flush_policy, config.topic.flush_policy) = (FlushPolicy::Synced, FlushPolicy::Synced);
        config.synced_checkpoint_interval_ms = draw_ms(random, 10, 200);
        config.scrub_interval_ms = draw_ms(random, 200, 5_000);
    },
    topic: topics::replicate_safely,
    workload: |random, workload| workload.spread_records(random),
    ..LITTLE
};

/// A calm cluster, because the fault needs a working quorum, and a metadata log whose synced offset is checkpointed.
const DAMAGED_VOTER: Focus = Focus {
    name: "a damaged voter",
    weights: (0, 0),
    clusters: &[THREE],
    clients: &[],
    faults: &["damaged-voter"],
    config: |random, config| {
        notice_soon(random, config);
        config.synced_checkpoint_interval_ms = draw_ms(random, 10, 30);
        config.metadata_idle_interval_ms = 500;
    },
    ..DAMAGED_REPLICA
};

const RECOVERY: Focus = Focus {
    name: "recovery",
    weights: (16, 0),
    damage: Mix::Damage,
    directories: 400_000,
    limits: Limits { producers: 3, ..LITTLE.limits },
    clients: &[(ClientKind::Senders, 600_000)],
    faults: &[
        "crash",
        "power-loss",
        "orderly-stop",
        "disk-write-error",
        "disk-sync-error",
        "disk-full",
        "reset",
        "bit-rot",
    ],
    topic: |random, topic| {
        if random.chance(300_000) {
            topics::expire_soon(random, topic);
        }
    },
    workload: |random, workload| workload.spread_records(random),
    ..LITTLE
};

const PIPELINES: Focus = Focus {
    name: "pipelines",
    weights: (14, 4),
    compaction: 0,
    clients: &[
        (ClientKind::Pipelines, ALWAYS),
        (ClientKind::Bookkeeper, 400_000),
        (ClientKind::Juggler, 500_000),
    ],
    faults: &["given-up", "late-message", "reset", "stall", "crash", "power-loss"],
    workload: |random, workload| workload.spread_records(random),
    ..LITTLE
};

const TRANSACTIONS: Focus = Focus {
    name: "transactions",
    weights: (7, 13),
    clients: &[
        (ClientKind::Transactors, ALWAYS),
        (ClientKind::Bookkeeper, 300_000),
        (ClientKind::Juggler, 700_000),
    ],
    faults: &["late-message", "given-up", "stall", "reset", "stale-request"],
    config: |random, config| {
        wait_long_for_answers(random, config);
        config.transaction_topic_partitions = 1;
        config.transaction_timeout_check_interval_ms = draw_ms(random, 50, 500);
    },
    workload: |random, workload| {
        for (_, transactor) in &mut workload.transactors {
            *transactor = TransactorConfig {
                is_old: random.chance(700_000),
                transactions: 200,
                timeout_ms: i32::try_from(random.scaled(500, 8_000)).expect("small"),
                pause_ms_max: random.scaled(1, 20),
                ..transactor.clone()
            };
        }
        if let Some((_, juggler)) = &mut workload.juggler {
            juggler.pause_ms_max = random.scaled(20, 500);
        }
        workload.limit_producers(100);
    },
    ..LITTLE
};

const GROUPS: Focus = Focus {
    name: "groups",
    weights: (16, 5),
    short_lifetimes: 600_000,
    limits: Limits { topics: 2, partitions: 3, ..LITTLE.limits },
    clients: &[
        (ClientKind::ClassicGroups, 700_000),
        (ClientKind::ConsumerGroups, 400_000),
        (ClientKind::ChangingGroup, 600_000),
        (ClientKind::StreamsGroup, 700_000),
        (ClientKind::Committers, 300_000),
        (ClientKind::Juggler, 500_000),
    ],
    faults: &["given-up", "ghost-request", "stall", "reset", "crash"],
    config: |random, config| {
        config.offsets_retention_check_interval_ms = draw_ms(random, 20, 500);
        // Members fall silent for some sessions: the shorter those are, the more rebalances there are.
        let session_ms = i32::try_from(draw_ms(random, 200, 1_500)).expect("small");
        (config.group_consumer_session_timeout_ms, config.group_streams_session_timeout_ms) =
            (session_ms, session_ms);
        config.group_consumer_heartbeat_interval_ms = session_ms / 4;
        config.group_streams_heartbeat_interval_ms = session_ms / 4;
        config.group_consumer_assignment_interval_ms = draw_ms(random, 1, 300);
        config.group_streams_assignment_interval_ms = draw_ms(random, 1, 300);
    },
    workload: |random, workload| {
        let pause_ms_max = random.scaled(10, 100);
        workload.consumers.iter_mut().for_each(|(_, consumer)| consumer.pause_ms_max = pause_ms_max);
        workload.limit_producers(20);
    },
    ..LITTLE
};

const SHARES: Focus = Focus {
    name: "share groups",
    weights: (0, 6),
    clusters: &[THREE, THREE_AND_CONTROLLER],
    compaction: 0,
    clients: &[
        (ClientKind::ShareGroups, ALWAYS),
        (ClientKind::Operator, ALWAYS),
        (ClientKind::Mover, ALWAYS),
    ],
    faults: &["late-message", "given-up", "stale-request"],
    config: |random, config| {
        wait_long_for_answers(random, config);
        config.share_topic_partitions = 1;
    },
    workload: |random, workload| {
        hurry_operators(random, workload);
        workload.spread_records(random);
        workload.producers.iter_mut().for_each(|(_, producer)| producer.records = 500);
    },
    ..LITTLE
};

const COMPACTION: Focus = Focus {
    name: "compaction",
    weights: (5, 6),
    compaction: ALWAYS,
    limits: Limits { partitions: 3, ..LITTLE.limits },
    clients: &[
        (ClientKind::Transactors, 600_000),
        (ClientKind::Committers, 500_000),
        (ClientKind::Operator, 300_000),
    ],
    faults: &["crash", "power-loss", "isolate", "given-up"],
    config: |random, config| {
        notice_soon(random, config);
        clean_soon(random, config);
        // Room for a few keys: a pass ends within a segment.
        config.cleaner_dedupe_buffer_bytes = random.scaled(60, 2_000);
    },
    workload: |random, workload| workload.spread_records(random),
    ..LITTLE
};

const EXPIRY: Focus = Focus {
    name: "expiry and limits",
    weights: (12, 5),
    short_lifetimes: 800_000,
    compaction: 500_000,
    clients: &[
        (ClientKind::Tester, ALWAYS),
        (ClientKind::ClassicGroups, 150_000),
        (ClientKind::Juggler, 400_000),
    ],
    faults: &["clock-jump", "crash", "orderly-stop", "pause"],
    config: |random, config| {
        clean_soon(random, config);
        config.offsets_retention_check_interval_ms = draw_ms(random, 50, 500);
        config.transaction_timeout_check_interval_ms = draw_ms(random, 50, 500);
        config.transactional_id_check_interval_ms = draw_ms(random, 50, 500);
    },
    topic: |random, topic| {
        if random.chance(500_000) {
            topics::expire_soon(random, topic);
        }
    },
    workload: |random, workload| {
        workload.spread_records(random);
        // Producer state may expire soon only if no batch of the workload is repeated.
        if random.chance(800_000) {
            workload.producers.iter_mut().for_each(|(_, it)| (it.idempotent, it.in_flight_max) = (false, 1));
        }
    },
    ..LITTLE
};

const REPLICATION: Focus = Focus {
    name: "replication",
    weights: (0, 13),
    clusters: &[
        THREE,
        TWO_AND_CONTROLLER,
        THREE_AND_CONTROLLER,
        &[Roles::BOTH, Roles::BROKER, Roles::BROKER, Roles::BROKER],
    ],
    directories: 300_000,
    limits: Limits { producers: 2, partitions: 3, ..LITTLE.limits },
    clients: &[(ClientKind::Senders, 600_000), (ClientKind::Operator, 700_000), (ClientKind::Mover, 700_000)],
    faults: &[
        "late-message",
        "overtaken",
        "orderly-stop",
        "crash",
        "power-loss",
        "pause",
        "brokers-cut-off",
        "controllers-cut-off",
        "lost-directory",
        "stall",
        "metadata-lag",
        "stale-request",
    ],
    config: |random, config| {
        notice_soon(random, config);
        wait_long_for_answers(random, config);
        config.retention_check_interval_ms = draw_ms(random, 50, 500);
    },
    topic: |random, topic| {
        if random.chance(300_000) {
            topics::expire_soon(random, topic);
        }
    },
    workload: |random, workload| {
        hurry_operators(random, workload);
        workload.spread_records(random);
    },
    ..LITTLE
};

const UNCLEAN: Focus = Focus {
    name: "unclean elections",
    weights: (0, 10),
    clusters: &[TWO_AND_CONTROLLER, THREE_AND_CONTROLLER, THREE_AND_CONTROLLER],
    compaction: 500_000,
    limits: Limits { partitions: 3, ..LITTLE.limits },
    clients: &[
        (ClientKind::Senders, 300_000),
        (ClientKind::Pipelines, 200_000),
        (ClientKind::Operator, 500_000),
    ],
    faults: &["crash", "power-loss", "isolate", "brokers-cut-off", "pause"],
    config: |random, config| {
        notice_soon(random, config);
        clean_soon(random, config);
        config.unclean_election_interval_ms = draw_ms(random, 100, 1_000);
    },
    topic: |random, topic| {
        topics::allow_unclean(topic);
        if random.chance(400_000) {
            topics::expire_soon(random, topic);
        }
    },
    workload: |random, workload| workload.spread_records(random),
    ..LITTLE
};

const QUORUM: Focus = Focus {
    name: "the metadata quorum",
    weights: (0, 9),
    clusters: &[
        THREE,
        &[Roles::BROKER, Roles::CONTROLLER, Roles::CONTROLLER, Roles::CONTROLLER],
        &[Roles::BOTH, Roles::CONTROLLER, Roles::CONTROLLER, Roles::CONTROLLER, Roles::CONTROLLER],
    ],
    dynamic_quorum: 600_000,
    limits: Limits { partitions: 1, ..LITTLE.limits },
    clients: &[(ClientKind::VoterOperator, ALWAYS), (ClientKind::Operator, 300_000)],
    faults: &[
        "crash",
        "power-loss",
        "controllers-cut-off",
        "isolate",
        "overtaken",
        "replaced-disk",
        "moved-controller",
        "lost-request",
        "metadata-lag",
        "stale-request",
    ],
    workload: |random, workload| {
        workload.admin.plays = true;
        workload.admin.pause_ms_max = random.scaled(20, 200);
        workload.limit_producers(20);
    },
    ..LITTLE
};

const ACCESS: Focus = Focus {
    name: "logins and access",
    weights: (12, 4),
    clients: &[(ClientKind::Guests, 700_000), (ClientKind::Tenants, 900_000)],
    faults: &["crash", "reset", "stall", "metadata-lag"],
    workload: |_, workload| workload.limit_producers(20),
    ..LITTLE
};

fn draw_ms(random: &mut Stream, low: u64, high: u64) -> i64 {
    i64::try_from(random.scaled(low, high)).expect("small")
}

/// What a node has asked may be answered when everybody has moved on.
fn wait_long_for_answers(random: &mut Stream, config: &mut Config) {
    config.request_timeout_ms = config.request_timeout_ms.max(draw_ms(random, 2_000, 8_000));
    config.replica_fetch_min_bytes = 1;
}

/// Whoever is silent is left out within a second, so that most faults bring an election.
fn notice_soon(random: &mut Stream, config: &mut Config) {
    let heartbeat_ms = draw_ms(random, 50, 200);
    config.broker_heartbeat_interval_ms = heartbeat_ms;
    config.broker_session_timeout_ms = 3 * heartbeat_ms + 200;
    config.replica_fetch_wait_max_ms = config.replica_fetch_wait_max_ms.min(200);
    config.replica_lag_time_max_ms =
        2 * i64::from(config.replica_fetch_wait_max_ms) + draw_ms(random, 200, 800);
}

/// Segments end soon, and are compacted or deleted soon afterwards.
fn clean_soon(random: &mut Stream, config: &mut Config) {
    config.topic.segment_ms = draw_ms(random, 100, 1_000);
    config.cleaner_backoff_ms = draw_ms(random, 100, 500);
    config.retention_check_interval_ms = draw_ms(random, 100, 500);
}

/// Leaders change several times a second.
fn hurry_operators(random: &mut Stream, workload: &mut Workload) {
    if let Some((_, operator)) = &mut workload.operator {
        operator.pause_ms_max = random.scaled(50, 500);
    }
    if let Some(mover) = &mut workload.mover {
        mover.pause_ms_max = random.scaled(100, 1_000);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults;

    #[test]
    fn every_focus_names_faults_that_there_are() {
        for focus in ALL {
            for name in focus.faults {
                assert!(faults::find(name).is_some(), "{}: {name}", focus.name);
            }
        }
    }

    #[test]
    fn every_focus_is_drawn() {
        let drawn = (0..1_000).map(|seed| Focus::draw(&mut Stream::new(seed, "focus"), seed % 2 == 0).name);
        let drawn: Vec<&str> = drawn.collect();
        assert!(ALL.iter().all(|focus| drawn.contains(&focus.name)));
    }
}
