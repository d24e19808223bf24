//! Periodic calls of operators.

/// The clock of a punctuation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum PunctuationType {
    /// The highest timestamp that the task has seen. The first call follows the first record.
    StreamTime,
    /// The system time. The first call is one interval after it was scheduled.
    WallClockTime,
}

/// Identifies a scheduled punctuation within its task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Schedule(u64);

#[derive(Clone, Debug)]
struct Entry {
    schedule: Schedule,
    node: usize,
    clock: PunctuationType,
    interval_ms: i64,
    due_ms: i64,
}

/// The punctuations of a task.
#[derive(Clone, Debug, Default)]
pub(super) struct Punctuations {
    entries: Vec<Entry>,
    count: u64,
}

impl Punctuations {
    pub(super) fn add(
        &mut self,
        node: usize,
        clock: PunctuationType,
        interval_ms: i64,
        due_ms: i64,
    ) -> Schedule {
        assert!(interval_ms > 0, "the interval of a punctuation must be at least 1 ms");
        self.count += 1;
        let schedule = Schedule(self.count);
        self.entries.push(Entry { schedule, node, clock, interval_ms, due_ms });
        schedule
    }

    pub(super) fn cancel(&mut self, schedule: Schedule) {
        self.entries.retain(|entry| entry.schedule != schedule);
    }

    pub(super) fn next_ms(&self, clock: PunctuationType) -> Option<i64> {
        self.entries.iter().filter(|entry| entry.clock == clock).map(|entry| entry.due_ms).min()
    }

    /// Reschedules the earliest punctuation that is due, and returns it with its node. Missed intervals are skipped.
    pub(super) fn take_due(&mut self, clock: PunctuationType, now_ms: i64) -> Option<(usize, Schedule)> {
        let due = self.entries.iter_mut().filter(|entry| entry.clock == clock && entry.due_ms <= now_ms);
        let entry = due.min_by_key(|entry| entry.due_ms)?;
        let found = (entry.node, entry.schedule);
        let last_ms = now_ms - (now_ms - entry.due_ms) % entry.interval_ms;
        match last_ms.checked_add(entry.interval_ms) {
            Some(next_ms) => entry.due_ms = next_ms,
            None => self.cancel(found.1),
        }
        Some(found)
    }
}
