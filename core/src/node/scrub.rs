//! The scrubber: a throttled background scan that finds corrupt segments before a consumer reads them.
//!
//! A pass verifies one log after the other, with one read in flight. Corruption triggers the same repair as when a fetch finds it:
//! see [`lost_records`](super::lost_records). Design: `docs/decisions/0016-segments-are-scrubbed-in-the-background.md`.

use alloc::collections::VecDeque;

use crate::disk::{DiskDone, DiskError, StepDone};
use crate::edge::{Effect, Effects};
use crate::event::Event;
use crate::log::{ScrubFault, ScrubStep};
use crate::node::repair::Reader;
use crate::node::{Node, Phase};
use crate::time::Now;
use crate::timer::Timer;
use crate::types::TopicIdPartition;

/// The first pass starts this long after the node, unless the interval is shorter: a disk may be damaged while its node is down.
const FIRST_PASS_MS: i64 = 10_000;
/// How long the scrubber waits for a node that does not serve yet, or for a log that is busy.
const RETRY_MS: i64 = 500;
/// A smaller read is charged as this many bytes, which bounds the reads per second on many small logs.
const READ_COST_MIN: u64 = 64 << 10;

/// The pass in progress. Empty between passes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Scrubber {
    /// The logs left, each with whether it was interrupted before. The first one is the current one.
    queue: VecDeque<(TopicIdPartition, bool)>,
    /// Whether the scrub of the current log has begun.
    has_begun: bool,
    bytes: u64,
    verified: u32,
    corrupt: u32,
    skipped: u32,
}

impl Node {
    /// Schedules the first pass, unless scrubbing is disabled.
    pub(crate) fn arm_first_scrub(&mut self, now: Now) {
        let interval = self.env.config.scrub_interval_ms;
        if interval > 0 {
            self.arm_scrub(now, interval.min(FIRST_PASS_MS));
        }
    }

    fn arm_scrub(&mut self, now: Now, delay_ms: i64) {
        self.env.timers.arm(Timer::Scrub, now.monotonic.after_ms(delay_ms.max(1)));
    }

    /// Issues the next read of the pass, starting or ending a pass as needed.
    pub(crate) fn continue_scrub(&mut self, now: Now, fx: &mut Effects) {
        if self.phase != Phase::Serving {
            return self.arm_scrub(now, RETRY_MS);
        }
        if self.scrubber.queue.is_empty() {
            let queue = &mut self.scrubber.queue;
            queue.extend(self.partitions.keys().map(|id| (*id, false)));
            // Progress is not stored. Starting at a varying log keeps frequent restarts from starving the last ones.
            let first = now.wall_ms.unsigned_abs().checked_rem(queue.len() as u64).unwrap_or(0);
            queue.rotate_left(usize::try_from(first).expect("less than the length of the queue"));
        }
        let chunk = u64::from(self.env.config.read_chunk_bytes).min(self.env.config.scrub_bytes_per_second);
        while let Some(&(id, _)) = self.scrubber.queue.front() {
            let partition = self.partitions.get_mut(&id);
            let Some(partition) = partition.filter(|it| self.directories[usize::from(it.dir)].is_online())
            else {
                self.scrubber.next_log();
                continue;
            };
            if !core::mem::replace(&mut self.scrubber.has_begun, true) {
                partition.log.begin_scrub();
            }
            match partition.log.next_scrub_step(chunk) {
                ScrubStep::Read(step) => return self.read_uncached(now, fx, id, step, Reader::Scrubber),
                ScrubStep::Wait => return self.arm_scrub(now, RETRY_MS),
                ScrubStep::Verified(end) => {
                    let log_start_offset = partition.log.log_start_offset();
                    let partition = partition.name.clone();
                    fx.push(Effect::Observe(Event::LogScrubbed { partition, log_start_offset, end }));
                    self.scrubber.verified += 1;
                    self.scrubber.next_log();
                }
                ScrubStep::Failed(fault) => {
                    self.on_scrub_fault(fx, id, fault);
                    // Time passes before an interrupted log is tried again.
                    if self.scrubber.queue.front().is_some_and(|(_, is_retry)| *is_retry) {
                        return self.arm_scrub(now, RETRY_MS);
                    }
                }
            }
        }
        self.end_scrub_pass(now, fx);
    }

    /// A read of the scrubber has completed. The next one follows when the rate allows it.
    pub(crate) fn on_scrub_read(
        &mut self,
        now: Now,
        fx: &mut Effects,
        id: TopicIdPartition,
        result: Result<DiskDone, DiskError>,
    ) {
        if self.phase != Phase::Serving {
            return;
        }
        let read = match result.as_deref() {
            Ok([StepDone::Read(bytes)]) => Ok(&bytes[..]),
            Ok(other) => panic!("the disk must answer the read of a scrub with one content: {other:?}"),
            Err(error) => Err(error.kind),
        };
        let bytes = read.map_or(0, |bytes| bytes.len() as u64);
        self.scrubber.bytes += bytes;
        if let Some(partition) = self.partitions.get_mut(&id)
            && let Err(fault) = partition.log.on_scrub_read(&self.env.config, read)
        {
            self.on_scrub_fault(fx, id, fault);
        }
        if self.scrubber.queue.is_empty() {
            return self.end_scrub_pass(now, fx);
        }
        crate::probe::took_effect("klamm.scrub.bytes.per.second");
        let rate = self.env.config.scrub_bytes_per_second.max(1);
        let cost = bytes.max(READ_COST_MIN.min(rate));
        self.arm_scrub(now, i64::try_from((cost * 1_000).div_ceil(rate)).unwrap_or(i64::MAX));
    }

    /// Ends the scrub of the current log early. Corruption is reported, and repaired if another replica is in sync.
    fn on_scrub_fault(&mut self, fx: &mut Effects, id: TopicIdPartition, fault: ScrubFault) {
        let is_retry = self.scrubber.next_log();
        match fault {
            ScrubFault::Corrupt { segment, offset } => {
                self.scrubber.corrupt += 1;
                let (partition, is_repairable) = (self.partitions[&id].name.clone(), self.is_repairable(id));
                fx.push(Effect::Observe(Event::CorruptSegment { partition, segment, offset, is_repairable }));
                self.on_damaged(fx, id, offset);
            }
            ScrubFault::Interrupted | ScrubFault::Unreadable if is_retry => self.scrubber.skipped += 1,
            ScrubFault::Interrupted | ScrubFault::Unreadable => self.scrubber.queue.push_back((id, true)),
        }
    }

    fn end_scrub_pass(&mut self, now: Now, fx: &mut Effects) {
        let Scrubber { bytes, verified, corrupt, skipped, .. } = core::mem::take(&mut self.scrubber);
        fx.push(Effect::Observe(Event::ScrubCompleted { bytes, verified, corrupt, skipped }));
        self.arm_scrub(now, self.env.config.scrub_interval_ms);
    }
}

impl Scrubber {
    /// Leaves the current log. Returns whether this was the second attempt at it.
    fn next_log(&mut self) -> bool {
        self.has_begun = false;
        self.queue.pop_front().is_some_and(|(_, is_retry)| is_retry)
    }
}
