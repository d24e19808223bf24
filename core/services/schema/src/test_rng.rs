//! Seeded choices for the generators of JSON texts in tests.

use proptest::prelude::RngCore;
use proptest::test_runner::{RngAlgorithm, TestRng};

pub(crate) struct Rng(TestRng);

impl Rng {
    pub(crate) fn new(seed: u64) -> Self {
        Self(TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4)))
    }

    pub(crate) fn bits(&mut self) -> u64 {
        self.0.next_u64()
    }

    pub(crate) fn below(&mut self, bound: usize) -> usize {
        (self.bits() % bound as u64) as usize
    }

    pub(crate) fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }

    pub(crate) fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())].clone()
    }
}

/// The number of generated schema pairs: `KLAMM_SCHEMA_PAIRS`, or `default`.
pub(crate) fn pair_count(default: u64) -> u64 {
    std::env::var("KLAMM_SCHEMA_PAIRS")
        .map_or(default, |count| count.parse().expect("KLAMM_SCHEMA_PAIRS is a number"))
}
