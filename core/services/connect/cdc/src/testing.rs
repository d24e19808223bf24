//! A context for tests.

use klamm_connect_api::{Call, Config, Cx};
use klamm_service::{Environment, Instance, MemoryStore, Now, Rng, Timestamp};
use proptest::test_runner::{Config as ProptestConfig, RngSeed};

pub(crate) struct Bench {
    pub(crate) environment: Environment<Call>,
    pub(crate) now: Now,
    store: MemoryStore,
}

impl Bench {
    pub(crate) fn new() -> Self {
        Self {
            environment: Environment::new(Instance::new(Default::default()), Rng::new(1)),
            now: Now { monotonic: Timestamp(0), wall_ms: 7 },
            store: MemoryStore::default(),
        }
    }

    pub(crate) fn cx(&mut self) -> Cx<'_> {
        self.environment.cx(self.now, &mut self.store)
    }
}

pub(crate) fn config(pairs: &[(&str, &str)]) -> Config {
    pairs.iter().map(|&(key, value)| (key.into(), value.into())).collect()
}

pub(crate) fn cases(cases: u32) -> ProptestConfig {
    ProptestConfig {
        cases,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}
