//! The settings of a stream thread.

use std::collections::BTreeMap;

use bytes::Bytes;
use klamm_client::consumer::{ConsumerConfig, OffsetReset};
use klamm_client::group::streams::Endpoint;
use klamm_client::producer::ProducerConfig;
use klamm_common::types::{Offset, TopicPartition};
use klamm_service::{ClientSpec, Str};
use klamm_streams_core::TaskConfig;

use crate::flaw::Flaw;
use crate::local::{self, TaskId, TaskLocks};

/// `processing.guarantee`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Guarantee {
    /// After a failure, records since the last commit affect state and output again.
    #[default]
    AtLeastOnce,
    /// `exactly_once_v2`: output, changelogs and offsets are committed in one transaction.
    ExactlyOnce,
}

/// The settings of one stream thread. Durations are in milliseconds.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ThreadConfig {
    /// `application.id`: the group id, and the prefix of the internal topics.
    pub application_id: Str,
    /// `processing.guarantee`.
    pub guarantee: Guarantee,
    /// `commit.interval.ms`. By default 100 with exactly-once, and otherwise 30,000.
    pub commit_interval_ms: Option<u32>,
    /// `max.task.idle.ms`: how long a task waits for an input that has no lag. With -1 it does not even wait for one that has.
    pub max_task_idle_ms: i64,
    /// The settings of each task. Its budget is that of the whole thread, and is divided among the tasks.
    pub task: TaskConfig,
    /// The cluster and the identity of the clients.
    pub client: ClientSpec,
    /// The fetch settings, `auto.offset.reset` and `isolation.level`. The thread sets the cluster and the group.
    pub consumer: ConsumerConfig,
    /// Where partitions without a committed offset start, in place of `auto.offset.reset`.
    pub start_offsets: BTreeMap<TopicPartition, Offset>,
    /// The thread sets the cluster, the transactional id, `acks=all` and idempotence. Processing pauses at `buffer.memory`.
    pub producer: ProducerConfig,
    /// `replication.factor` of the internal topics; -1 for the broker's default.
    pub replication_factor: i16,
    /// `topic.*`: further settings of the internal topics.
    pub topic_configs: BTreeMap<Str, Str>,
    /// `application.server`: where this instance answers queries. By default, the host's own URL.
    pub endpoint: Option<Endpoint>,
    /// The schema registry, for the serdes of [`crate::RegistrySerde`].
    pub registry: Option<klamm_schema_client::Settings>,
    /// For tests without a registry: each of those serdes then reads and writes with its own schema.
    pub mock_registry: bool,
    /// The wait after the first heartbeat. It grows by half each time, up to the group's interval. A new application gets its
    /// tasks only with a heartbeat after its internal topics exist, so a short wait starts it sooner.
    pub first_heartbeat_ms: Option<u32>,
    /// How long the coordinator waits for this thread to release tasks.
    pub rebalance_timeout_ms: u32,
    /// How long the commit before that may take. It must be below the rebalance timeout.
    pub revocation_timeout_ms: u32,
    /// How often committed state is written to the local store. After a crash, the rest is restored from the changelogs.
    pub checkpoint_interval_ms: u32,
    /// `repartition.purge.interval.ms`.
    pub purge_interval_ms: u32,
    /// `state.cleanup.delay.ms`: how long the local state of a task is kept after it has moved.
    pub cleanup_delay_ms: u32,
    /// How long an input or output topic may be missing before the thread fails.
    pub topic_timeout_ms: u32,
    /// `task.timeout.ms`: how long an internal topic may be missing, or an offset may be beyond the end of its partition.
    pub task_timeout_ms: u32,
    /// How long the last commit and leaving the group may take.
    pub close_timeout_ms: u32,
    /// Whether to start although the topology has no store for a changelog of the application, or has changed its format.
    pub allow_orphaned_state: bool,
    /// The start of all keys in the local store. It must not be a prefix of another user's keys.
    pub key_prefix: Bytes,
    /// Set if the threads of a process have one store in common. Otherwise each thread is a process of its own to the group.
    pub shared_store: Option<SharedStore>,
    /// Whether each consumed record is reported as an event.
    pub trace_records: bool,
    /// Whether a panic ends only this thread, with an error.
    #[doc(hidden)]
    pub isolates_panics: bool,
    /// A fault for the simulator: the thread panics once it has processed a record. It needs the Cargo feature `flaws`.
    #[doc(hidden)]
    pub injects_panic: bool,
    /// An injected bug.
    pub flaw: Option<Flaw>,
}

/// What the threads need whose stores show each other's commits.
#[derive(Clone, Debug)]
pub struct SharedStore {
    pub(crate) process_id: Str,
    pub(crate) locks: TaskLocks,
}

impl SharedStore {
    /// `process_id` must belong to the store: the same after a restart, and never used by two processes at once.
    pub fn new(process_id: impl Into<Str>) -> Self {
        Self { process_id: process_id.into(), locks: TaskLocks::default() }
    }
}

impl ThreadConfig {
    /// The defaults for an application.
    pub fn new(application_id: impl Into<Str>) -> Self {
        let consumer = ConsumerConfig {
            auto_offset_reset: OffsetReset::Earliest,
            fetch_max_bytes: 4 << 20,
            fetch_max_wait_ms: 100,
            max_partition_decompressed_bytes: 4 << 20,
            ..ConsumerConfig::default()
        };
        let producer = ProducerConfig {
            batch_size: 128 << 10,
            linger_ms: 100,
            buffer_memory: 4 << 20,
            transaction_timeout_ms: 10_000,
            ..ProducerConfig::default()
        };
        Self {
            application_id: application_id.into(),
            guarantee: Guarantee::default(),
            commit_interval_ms: None,
            max_task_idle_ms: 0,
            task: TaskConfig::default(),
            client: ClientSpec::default(),
            consumer,
            start_offsets: BTreeMap::new(),
            producer,
            replication_factor: -1,
            topic_configs: BTreeMap::new(),
            endpoint: None,
            registry: None,
            mock_registry: false,
            first_heartbeat_ms: None,
            rebalance_timeout_ms: 300_000,
            revocation_timeout_ms: 240_000,
            checkpoint_interval_ms: 10_000,
            purge_interval_ms: 30_000,
            cleanup_delay_ms: 600_000,
            topic_timeout_ms: 10_000,
            task_timeout_ms: 300_000,
            close_timeout_ms: 20_000,
            allow_orphaned_state: false,
            key_prefix: Bytes::new(),
            shared_store: None,
            trace_records: false,
            isolates_panics: false,
            injects_panic: false,
            flaw: None,
        }
    }

    /// Whether the settings fit together.
    ///
    /// # Errors
    /// A sentence that names the setting.
    pub fn check(&self) -> Result<(), String> {
        let is_legal = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
        let id = &self.application_id;
        if id.is_empty()
            || id.len() > 200
            || !id.chars().all(is_legal)
            || id.chars().all(|letter| letter == '.')
        {
            return Err(format!(
                "application.id cannot be {id:?}: it is a part of topic names, so use 1 to 200 letters, digits, '.', '_' and '-'"
            ));
        }
        if self.max_task_idle_ms < -1 {
            return Err("max.task.idle.ms must be -1 or more".into());
        }
        if self.is_transactional() && self.commit_interval() >= self.producer.transaction_timeout_ms.into() {
            return Err("commit.interval.ms must be below transaction.timeout.ms".into());
        }
        if self.producer.buffer_memory == 0 {
            return Err("buffer.memory must be above 0".into());
        }
        Ok(())
    }

    /// The start of the keys of a task's stores, as `Task::open` takes it.
    pub fn state_prefix(&self, task: TaskId) -> Vec<u8> {
        local::state_prefix(&self.key_prefix, task)
    }

    pub(crate) fn is_transactional(&self) -> bool {
        self.guarantee == Guarantee::ExactlyOnce
    }

    pub(crate) fn commit_interval(&self) -> i64 {
        self.commit_interval_ms.map_or(if self.is_transactional() { 100 } else { 30_000 }, i64::from)
    }

    pub(crate) fn has_flaw(&self, flaw: Flaw) -> bool {
        flaw.is_on(self.flaw)
    }
}
