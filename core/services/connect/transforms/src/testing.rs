//! Helpers of this crate's tests.

use proptest::test_runner::{Config, RngSeed};

/// A property test with a fixed seed. `PROPTEST_CASES` overrides the number of cases.
pub(crate) fn cases(cases: u32) -> Config {
    Config { cases, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() }
}
