//! How long things are remembered that nobody uses: for days, or in a share of the runs for seconds, so that they expire while
//! somebody may still come back for them.

use super::MachinePlan;
use super::limits::{has_no_members, has_no_transactions};
use super::workload::Workload;
use crate::faults;
use crate::random::Stream;

/// So long offsets are kept at most, in milliseconds, where things are forgotten within seconds.
const SHORT_OFFSETS_MS: u64 = 10_000;

/// Draws the lifetimes, which are short by `chance`. If clients of the workload rely on them, all clocks are right: a coordinator that is
/// minutes ahead of the one before would forget everything at once.
pub(super) fn draw(
    random: &mut Stream,
    machines: &mut [MachinePlan],
    (workload, chance): (&Workload, u32),
    faults: &mut Vec<(usize, u64)>,
) {
    let long = |value: u64| i64::try_from(value).expect("small");
    let is_short = random.chance(chance);
    let (offsets_ms, ids_ms) =
        (long(random.scaled(500, SHORT_OFFSETS_MS)), long(random.scaled(3_000, 30_000)));
    // Pipelines and bookkeepers are sure that they find what they have committed.
    if !is_short || workload.pipelines.is_some() || workload.bookkeeper.is_some() {
        return;
    }
    // Nothing that the tester leaves behind is needed again.
    let is_unused = workload.committers.is_empty()
        && has_no_members(workload, machines)
        && has_no_transactions(workload, machines);
    let (offsets_ms, ids_ms) = if is_unused { (offsets_ms / 2, ids_ms / 8) } else { (offsets_ms, ids_ms) };
    if !is_unused {
        keep_clocks(faults);
        machines.iter_mut().for_each(|machine| machine.clock.1 = 0);
    }
    for machine in machines {
        machine.config.offsets_retention_ms = offsets_ms;
        machine.config.transactional_id_expiration_ms = ids_ms;
    }
}

/// Whether things are forgotten within seconds.
pub(super) fn are_short(machines: &[MachinePlan]) -> bool {
    let longest = machines.iter().map(|machine| machine.config.offsets_retention_ms).max();
    longest.is_some_and(|longest| longest.unsigned_abs() <= SHORT_OFFSETS_MS)
}

/// No clock jumps.
pub(super) fn keep_clocks(faults: &mut Vec<(usize, u64)>) {
    let clock_jump = faults::find("clock-jump");
    faults.retain(|(index, _)| Some(*index) != clock_jump);
}
