//! The source connector, which creates the mirrored topics, and its tasks, which copy their records.

mod acls;
mod cleaner;
mod configs;
mod connector;
mod metrics;
mod offset_syncs;
mod task;
mod topics;

pub(crate) use connector::connector;
pub(crate) use task::task;

/// In the configuration of a task: `TOPIC-PARTITION`, separated by commas.
const PARTITIONS: &str = "task.assigned.partitions";
/// In the configuration of a task: `TOPIC:INCARNATION`, for the topics whose runs it records. Kafka's connector does not set it.
const INCARNATIONS: &str = "task.assigned.incarnations";
