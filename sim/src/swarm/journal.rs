//! Whether the machines of a run have a journal, and how large it is.

use klamm_core::journal::JournalConfig;

use super::Plan;
use crate::disk::SECTOR;
use crate::random::Stream;

/// So many runs in a million have journals. The others test `klamm.journal.bytes=0`, and the syncs that bypass a journal.
const CHANCE: u32 = 500_000;

impl Plan {
    /// The journal of every machine: small, so that it is checkpointed and fills up within seconds.
    pub fn journal(&self) -> Option<JournalConfig> {
        let random = &mut Stream::new(self.seed, "journal size");
        let bytes = random.chance(CHANCE).then(|| random.scaled(8 << 10, 256 << 10))?;
        Some(JournalConfig::with_blocks(bytes, SECTOR as u32))
    }
}
