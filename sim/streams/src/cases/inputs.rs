//! Draws the input of a topology.

use klamm_sim::random::Stream;

use super::functions::KEYS;
use super::{Input, Step};

/// Records for all sources, with null keys and values, equal values and timestamps, and late records.
pub(super) fn any(random: &mut Stream, steps: &[Step], count: u64) -> Vec<Input> {
    let sources: Vec<u32> = steps.iter().filter(|step| step.is_source()).map(|step| step.id).collect();
    let keys = &KEYS[..2 + random.index(KEYS.len() - 1)];
    let values = if random.below(4) == 0 { 3 } else { u64::MAX };
    // Windows that would start before the epoch are special.
    let mut time = *random.pick(&[0, 100]);
    let mut next = |number: u64| {
        time += if random.below(15) == 0 { random.between(10, 50) } else { random.below(5) };
        let delay_max = *random.pick(&[0, 0, 0, 0, 0, 0, 0, 8, 20, 60]);
        let value = if values == u64::MAX { number } else { random.below(values) };
        Input {
            to: *random.pick(&sources),
            key: (random.below(15) > 0).then(|| (*random.pick(keys)).to_owned()),
            value: (random.below(9) > 0).then(|| format!("v{value}")),
            timestamp: time.saturating_sub(random.between(0, delay_max)).cast_signed(),
            header: (random.below(6) == 0).then(|| number.to_string()),
            wait: (random.below(6) == 0).then(|| random.between(1, 25)),
        }
    };
    (0..count).map(&mut next).collect()
}
