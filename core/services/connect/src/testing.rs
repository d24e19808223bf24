//! Helpers of the unit tests.

use klamm_connect_api::{Config, TaskId};
use klamm_connect_tasks::Unit;
use proptest::test_runner::{Config as ProptestConfig, RngSeed};

/// Seeded, so that a failure repeats.
pub(crate) fn cases(cases: u32) -> ProptestConfig {
    ProptestConfig {
        cases,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}

pub(crate) fn task(connector: &str, task: u32) -> Unit {
    Unit::Task(TaskId { connector: connector.into(), task })
}

pub(crate) fn config(pairs: &[(&str, &str)]) -> Config {
    pairs.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect()
}
