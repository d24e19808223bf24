//! Settings and clients that make rare states common: metadata snapshots for running brokers, offsets that are listed during faults,
//! consumers that share an instance id, throttles that take effect, and damage that leaves something to check.

use super::workload::{Workload, count_partitions};
use super::{MachinePlan, Plan};
use crate::clients::SimClient;
use crate::clients::lister::Lister;
use crate::clients::twin::{Twin, TwinConfig};
use crate::faults::{self, METADATA_LAG};
use crate::random::Stream;

/// So many runs in a million have a client that lists offsets.
const LISTER_CHANCE: u32 = 350_000;
/// So many of a million runs with consumer groups have two consumers with one instance id.
const TWINS_CHANCE: u32 = 600_000;
/// So many of a million clusters get lagging brokers although their mix of faults has none.
const LAG_CHANCE: u32 = 200_000;
/// So many of a million throttled reassignments have a low rate.
const HARD_THROTTLE_CHANCE: u32 = 600_000;
/// That rate at most, in bytes per second.
const HARD_THROTTLE_MAX: u64 = 20_000;
/// So many of a million runs that damage the only copy spare the metadata.
const SPARED_METADATA_CHANCE: u32 = 850_000;
/// Longer intervals between snapshots are those of runs that have turned them off.
const SNAPSHOT_INTERVAL_MS_MAX: i64 = 600_000;

/// Adds lagging brokers to some clusters of every focus. Where brokers lag, the controller takes two snapshots meanwhile.
pub(super) fn snapshot_often(
    random: &mut Stream,
    machines: &mut [MachinePlan],
    faults: &mut Vec<(usize, u64)>,
) {
    let lag = faults::find(METADATA_LAG).expect("a fault of the table");
    if !faults.iter().any(|(index, _)| *index == lag) {
        if machines.len() == 1 || faults.is_empty() || !random.chance(LAG_CHANCE) {
            return;
        }
        faults.push((lag, random.between(1_000, 3_000)));
    }
    let interval_ms = i64::try_from(random.between(300, 700)).expect("small");
    for config in machines.iter_mut().map(|machine| &mut machine.config) {
        if config.metadata_snapshot_interval_ms <= SNAPSHOT_INTERVAL_MS_MAX {
            config.metadata_snapshot_interval_ms = config.metadata_snapshot_interval_ms.min(interval_ms);
            config.metadata_idle_interval_ms = config.metadata_idle_interval_ms.min(interval_ms / 2);
        }
    }
}

/// Lowers the throttle of some reassignments below the rate of the producers, so that it takes effect.
pub(super) fn throttle_hard(random: &mut Stream, workload: &mut Workload) {
    let throttle = workload.mover.as_mut().and_then(|mover| mover.throttle.as_mut());
    if let Some(rate) = throttle.filter(|_| random.chance(HARD_THROTTLE_CHANCE)) {
        *rate = random.scaled(2_000, HARD_THROTTLE_MAX);
    }
}

impl Plan {
    /// Whether a throttled replica may need longer to catch up than a check waits.
    pub(crate) fn has_hard_throttle(&self) -> bool {
        self.workload.mover.iter().filter_map(|mover| mover.throttle).any(|rate| rate <= HARD_THROTTLE_MAX)
    }

    /// Whether damage to the only copy hits only the files of partitions. After damage to the metadata, little is left to check.
    pub(crate) fn spares_metadata(&self) -> bool {
        Stream::new(self.seed, "spared metadata").chance(SPARED_METADATA_CHANCE)
    }

    pub(super) fn has_lister(&self) -> bool {
        Stream::new(self.seed, "lister plan").chance(LISTER_CHANCE)
    }

    /// Two consumers with one instance id, and sometimes a third with its own.
    pub(super) fn twins(&self) -> Vec<TwinConfig> {
        let random = &mut Stream::new(self.seed, "twins plan");
        let has_groups = !(self.workload.members.is_empty() && self.workload.consumers.is_empty());
        let count = if has_groups && random.chance(TWINS_CHANCE) { random.between(2, 3) } else { 0 };
        let is_classic = random.chance(500_000);
        let consumer_ms = self.machines[0].config.group_consumer_session_timeout_ms.unsigned_abs().into();
        let session_ms = if is_classic { random.scaled(300, 2_000) } else { consumer_ms };
        let until = self.chaos_ends();
        (0..count)
            .map(|number| TwinConfig { number, instance: number / 2, is_classic, session_ms, until })
            .collect()
    }

    /// The clients that only the fencing monitor judges.
    pub(super) fn fencing_clients(&self) -> Vec<Box<dyn SimClient>> {
        let (brokers, mut clients) = (self.brokers(), Vec::<Box<dyn SimClient>>::new());
        if self.has_lister() {
            let partitions = (0..count_partitions(&self.workload.topics)).collect();
            clients.push(Box::new(Lister::new(self.luck, &brokers, partitions, self.chaos_ends())));
        }
        for config in self.twins() {
            clients.push(Box::new(Twin::new(self.luck, &brokers, config)));
        }
        clients
    }
}
