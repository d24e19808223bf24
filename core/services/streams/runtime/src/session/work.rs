//! Rounds of processing, and the time of the next one.

use klamm_service::{Cx, Timestamp, earliest};
use klamm_streams_core::Io;

use super::{Phase, Session};
use crate::active::{Active, Readiness};
use crate::interrupt::Result;
use crate::pace::ROUND_STEPS;
use crate::shared::Shared;

/// How often a task that another thread has locked is tried again.
const LOCK_RETRY_MS: i64 = 50;

/// The records that one task may process in a round. Heartbeats and commits wait for a round, and the clock stands still in
/// it, so the number adapts to the time that the previous round took.
#[derive(Clone, Debug)]
pub(super) struct Quota {
    records: usize,
    /// When the last round began, and the most records that a task processed in it.
    last_round: Option<(Timestamp, usize)>,
}

impl Default for Quota {
    fn default() -> Self {
        Self { records: 1, last_round: None }
    }
}

impl Quota {
    const RECORDS_MAX: usize = 2048;
    const ROUND_MS: u128 = 50;

    fn adapt(&mut self, now: Timestamp) {
        let Some((began, records)) = self.last_round.take() else { return };
        let fitting = records as u128 * Self::ROUND_MS / now.since(began).as_millis().max(1);
        if fitting < records as u128 {
            self.records = fitting.max(1) as usize;
        } else if records == self.records {
            self.records = (records * 4).min(fitting as usize).min(Self::RECORDS_MAX);
        }
    }
}

impl Session {
    pub(super) fn process<C>(&mut self, cx: &mut Cx<'_, C>, shared: &mut Shared) -> Result {
        let now = cx.now.monotonic;
        self.quota.adapt(now);
        if !self.pace.may_work(now) || !self.can_process(shared) {
            return Ok(());
        }
        let (quota, mut most, mut total) = (self.quota.records, 0, 0);
        let (first, mut omitted, mut steps) = (self.resume_at.take(), None, 0);
        self.each_task(cx, shared, |active, io| {
            let (id, before) = (active.replica.id, active.replica.task.steps());
            if steps >= ROUND_STEPS {
                omitted.get_or_insert(id);
            } else if first <= Some(id) {
                let records = active.run(io, now, quota)?;
                (most, total) = (most.max(records), total + records);
                steps += active.replica.task.steps() - before;
            }
            Ok(())
        })?;
        if cfg!(feature = "flaws") && shared.config.injects_panic && total > 0 {
            // This skips the panic hook, which would print a message.
            std::panic::resume_unwind(Box::new("an injected panic"));
        }

        self.resume_at = omitted;
        self.pace.on_round(steps);
        shared.counters.processed += total as u64;
        self.quota.last_round = (most > 0).then_some((now, most));
        Ok(())
    }

    /// Calls a function for each active task, and sends its output.
    pub(super) fn each_task<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        shared: &mut Shared,
        mut run: impl FnMut(&mut Active, &mut Io<'_>) -> Result,
    ) -> Result {
        for active in self.active.values_mut() {
            let before = active.replica.task.stats();
            let mut io = shared.io(cx.store, &mut self.output, cx.now.wall_ms);
            io.global = self.restorer.global();
            let result = run(active, &mut io);
            active.report(cx);
            result?;
            shared.counters.on_run(before, active.replica.task.stats(), self.output.len());
            self.sink.send(cx, &mut self.output, shared)?;
        }
        Ok(())
    }

    /// Asks for more records where they are needed, and sets the time at which there is work without any.
    pub(super) fn schedule<C>(&mut self, cx: &mut Cx<'_, C>, shared: &Shared) {
        let now = cx.now.monotonic;
        let ready_at = earliest(self.active.values_mut().map(|active| match active.readiness(now) {
            Readiness::Now => Some(now),
            Readiness::At(at) => Some(at),
            Readiness::Starved => None,
        }));
        if ready_at != Some(now) {
            self.source.poll(cx, &mut self.active);
        }
        if !shared.schemas.is_waiting() {
            self.restorer.poll(cx);
        }
        let operators_at = self.active.values().map(|active| match active.can_start() {
            true => Some(now),
            false => active
                .replica
                .task
                .next_punctuation_ms()
                .map(|due_ms| now.after_ms(due_ms.saturating_sub(cx.now.wall_ms).max(0))),
        });
        let work_at = earliest(operators_at.chain([ready_at])).filter(|_| self.can_process(shared));
        let pending = self.pending.values().map(|it| if it.wipe.is_some() { 0 } else { LOCK_RETRY_MS });
        self.wake_at = earliest([
            work_at.map(|at| self.pace.delay(at)),
            // The next input measures the round.
            self.quota.last_round.map(|_| now),
            pending.min().map(|wait_ms| now.after_ms(wait_ms)),
            self.commit_at(shared),
            self.save_at(),
            self.problem.as_ref().map(|(_, deadline)| *deadline),
        ]);
    }

    fn can_process(&self, shared: &Shared) -> bool {
        self.phase == Phase::Running
            && self.revoking.is_none()
            && !self.is_committing()
            && self.sink.has_room()
            && !shared.schemas.is_waiting()
            && !shared.is_paused
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The quota after rounds in which each record takes this long.
    fn settled(record_us: u64) -> usize {
        let (mut quota, mut now) = (Quota::default(), Timestamp::default());
        for _ in 0..20 {
            quota.last_round = Some((now, quota.records));
            now = now.after(std::time::Duration::from_micros(record_us * quota.records as u64));
            quota.adapt(now);
        }
        quota.records
    }

    #[test]
    fn a_round_takes_about_fifty_milliseconds_or_one_record() {
        assert_eq!([1, 1_000, 10_000, 5_000_000].map(settled), [2048, 50, 5, 1]);
    }
}
