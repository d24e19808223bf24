//! What a connector and each of its tasks may use. Only the worker's configuration sets it.

use klamm_connect_api::{Config, ConfigError, Error};
use klamm_service::config::Format;

/// The configurations of all tasks of a connector, which one request between workers has to carry.
const TASK_CONFIGS_BYTES_MAX: usize = 16 << 20;
/// The memory of an entry of a configuration, without its texts.
const ENTRY_BYTES: usize = 64;
/// The sizes of the buffers of a Kafka client, behind a prefix that names a producer or a consumer.
const CLIENT_BUFFERS: [&str; 6] = [
    ".buffer.memory",
    ".batch.size",
    ".max.request.size",
    ".fetch.max.bytes",
    ".fetch.min.bytes",
    ".max.partition.fetch.bytes",
];
/// The buffer of a connector that collects records itself.
const OWN_BUFFER: &str = "klamm.buffer.bytes";

klamm_service::settings! {
    /// The limits of a worker.
    #[derive(Clone, Copy, Debug)]
    #[non_exhaustive]
    pub struct Budget {
        /// A connector that generates more tasks fails.
        "klamm.max.tasks.per.connector" => pub connector_tasks_max: u32 = 1_000, Format::range(1..=100_000);
        /// A further task that is assigned to this worker fails.
        "klamm.max.tasks.per.worker" => pub worker_tasks_max: u32 = 2_000, Format::range(1..=100_000);
        /// The most that one buffer of a task holds, whatever its connector's configuration says.
        "klamm.task.memory.bytes" => pub task_bytes: usize = 268_435_456, Format::range(1 << 20..=1 << 40);
    }
}

impl Budget {
    /// The most tasks of a connector. Each has a copy of its configuration, so a large one allows fewer.
    pub(crate) fn tasks_max(self, connector: &Config) -> u32 {
        let fitting = TASK_CONFIGS_BYTES_MAX / config_bytes(connector).max(1);
        self.connector_tasks_max.min(u32::try_from(fitting).unwrap_or(u32::MAX)).max(1)
    }

    /// The failure of a connector that wants more than `allowed` tasks.
    pub fn too_many_tasks(self, allowed: u32) -> Error {
        let reason = if allowed < self.connector_tasks_max {
            format!("their configurations would exceed {} MiB", TASK_CONFIGS_BYTES_MAX >> 20)
        } else {
            "that is the worker's klamm.max.tasks.per.connector".to_owned()
        };
        Error::config(format!(
            "The connector cannot have more than {allowed} tasks: {reason}. Reduce tasks.max."
        ))
    }

    /// The converted records that a sink task gets at once. The task's own queue comes on top of them.
    pub(crate) fn batch_bytes(self) -> usize {
        self.task_bytes / 8
    }

    /// Reduces each buffer that a configuration makes larger than the budget.
    pub(crate) fn confine(self, config: &mut Config) {
        let oversized = config.iter_mut().filter(|(key, value)| self.is_exceeded_by(key, value));
        oversized.for_each(|(_, value)| *value = self.task_bytes.to_string());
    }

    /// A warning for each buffer that is reduced.
    pub fn warnings(self, config: &Config) -> Vec<ConfigError> {
        let warning = |(key, _): (&String, _)| {
            let reason = format!("the worker's klamm.task.memory.bytes is {}", self.task_bytes);
            ConfigError::new(key, format!("The value of {key} is reduced, because {reason}"))
        };
        config.iter().filter(|(key, value)| self.is_exceeded_by(key, value)).map(warning).collect()
    }

    fn is_exceeded_by(self, key: &str, value: &str) -> bool {
        let is_of_client =
            |prefix: &str| prefix.split('.').any(|word| matches!(word, "producer" | "consumer"));
        let is_buffer = key == OWN_BUFFER
            || CLIENT_BUFFERS.iter().filter_map(|name| key.strip_suffix(name)).any(is_of_client);
        is_buffer && value.trim().parse().is_ok_and(|bytes: u64| bytes > self.task_bytes as u64)
    }
}

fn config_bytes(config: &Config) -> usize {
    config.iter().map(|(key, value)| ENTRY_BYTES + key.len() + value.len()).sum()
}

#[cfg(test)]
mod tests {
    use klamm_service::config::Typed as _;

    use super::*;

    #[test]
    fn only_buffers_above_the_budget_are_reduced() {
        let (huge, budget) = ("2147483647", "268435456");
        let cases = [
            ("producer.override.buffer.memory", huge, budget),
            ("source.consumer.fetch.max.bytes", huge, budget),
            ("klamm.buffer.bytes", huge, budget),
            ("producer.override.batch.size", "1000", "1000"),
            ("batch.size", huge, huge),
        ];
        let mut config: Config = cases.map(|(key, given, _)| (key.into(), given.into())).into();
        assert_eq!(Budget::defaults().warnings(&config).len(), 3);

        Budget::defaults().confine(&mut config);
        assert_eq!(config, cases.map(|(key, _, confined)| (key.into(), confined.into())).into());
    }
}
