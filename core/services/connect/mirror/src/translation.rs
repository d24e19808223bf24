//! Translates the offsets of one partition with its runs.
//!
//! An offset is translated to a place before which the target has no copy of any record from that offset on. A consumer that
//! continues there skips nothing, whichever task writes the remaining records.
//!
//! Without transactions, a task that dies or lingers leaves copies that no run describes. Each of them may be the first copy of a
//! later record. They count as a *debt*, of which each newly mirrored record pays one. While there is a debt, offsets are
//! translated to the last place without one.

use std::collections::BTreeMap;

use klamm_common::types::Offset;

use crate::flaw::Flaw;
use crate::runs::Run;

/// How far the runs up to some place in the target reach.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Ends {
    upstream: Offset,
    downstream: Offset,
}

/// The translation of the offsets from `from` up to the next segment.
#[derive(Clone, Copy, Debug)]
struct Segment {
    from: Offset,
    /// The part of a run that has first copies; `count` may be 0. `None` where the runs are missing.
    run: Option<Run>,
    /// The state before the run, if that has no debt.
    before: Option<Ends>,
}

/// The known runs of one partition.
#[derive(Clone, Debug, Default)]
pub(crate) struct Runs {
    /// By `downstream`.
    runs: BTreeMap<Offset, Run>,
    /// The state after the runs that were dropped.
    dropped: Ends,
    /// Lower offsets need runs that were dropped.
    start: Offset,
}

/// The translation of all offsets of a partition, at one time.
#[derive(Clone, Debug)]
pub(crate) struct Translation(Vec<Segment>);

impl Runs {
    pub(crate) fn len(&self) -> usize {
        self.runs.len()
    }

    /// Adds a run, or the longer version of one.
    pub(crate) fn insert(&mut self, run: Run) {
        if run.downstream >= self.dropped.downstream {
            let known = self.runs.entry(run.downstream).or_insert(run);
            known.count = known.count.max(run.count);
        }
    }

    /// Whether the translation of this offset needs runs that were dropped.
    pub(crate) fn has_dropped(&self, offset: Offset) -> bool {
        offset < self.start
    }

    /// Drops the runs that no offset from `floor` on needs.
    pub(crate) fn drop_below(&mut self, floor: Offset) {
        let Translation(segments) = self.translation();
        let needed = segments.iter().rev().filter(|segment| segment.from <= floor);
        if let Some((from, before)) = needed.filter_map(|it| Some((it.from, it.before?))).next() {
            self.runs = self.runs.split_off(&before.downstream);
            if before != self.dropped {
                (self.dropped, self.start) = (before, from);
            }
        }
    }

    pub(crate) fn translation(&self) -> Translation {
        let (mut segments, mut ends, mut debt) = (Vec::new(), self.dropped, 0);
        for run in self.runs.values() {
            if run.downstream < ends.downstream {
                continue; // of a target that has lost records
            }
            let before = (debt == 0).then_some(ends);
            if run.from > ends.upstream {
                // Records that were mirrored without runs, or whose runs were removed, explain the gap.
                if debt == 0 && run.from > ends.upstream + 1 {
                    segments.push(Segment { from: ends.upstream + 1, run: None, before: None });
                }
            } else if !run.is_transactional {
                debt += run.downstream - ends.downstream;
            }
            let first_new = run.upstream.max(ends.upstream);
            if first_new < run.upstream_end() {
                let paid = debt.min(run.upstream_end() - first_new);
                debt -= paid;
                if debt == 0 {
                    let upstream = first_new + paid;
                    let from = if paid > 0 { upstream } else { run.from.max(ends.upstream) };
                    let downstream = run.downstream + (upstream - run.upstream);
                    let run = Run { upstream, downstream, count: run.upstream_end() - upstream, ..*run };
                    segments.push(Segment { from, run: Some(run), before });
                }
                ends.upstream = run.upstream_end();
            }
            ends.downstream = run.downstream_end();
        }
        if self.runs.values().next().is_some_and(|first| first.from <= self.dropped.upstream) {
            // For a debt at the very start.
            let Ends { upstream, downstream } = self.dropped;
            let run = Run { from: upstream, upstream, downstream, count: 0, is_transactional: false };
            segments.insert(0, Segment { from: upstream, run: Some(run), before: None });
        }
        Translation(segments)
    }
}

impl Translation {
    /// The offset in the target for a group that has committed `offset` in the source. It is never beyond the last record that is
    /// known to be mirrored. `None` if no run covers the offset.
    pub(crate) fn of(&self, offset: Offset, flaw: Option<Flaw>) -> Option<Offset> {
        let index = self.0.partition_point(|segment| segment.from <= offset).checked_sub(1)?;
        let run = self.0[index].run?;
        let is_unlimited = index + 1 == self.0.len() && Flaw::TranslatesBeyondMirrored.is_on(flaw);
        let count = if is_unlimited { i32::MAX.into() } else { run.count };
        Some(run.downstream + (offset - run.upstream).clamp(0, count))
    }
}

#[cfg(test)]
mod tests {
    use klamm_common::rng::Rng;

    use super::*;
    use crate::runs::Recorder;

    /// A source with gaps, tasks that copy it, and the runs that they have committed.
    struct Model {
        rng: Rng,
        source: Vec<Offset>,
        /// The upstream offset of the record at each offset of the target; `None` for a marker or an aborted record.
        target: Vec<Option<Offset>>,
        committed: usize,
        runs: Runs,
    }

    struct Task {
        recorder: Recorder,
        next: usize,
    }

    impl Model {
        fn new(seed: u64) -> Self {
            let mut rng = Rng::new(seed);
            let source = (0..80).filter(|_| rng.below(4) > 0).collect();
            Self { rng, source, target: Vec::new(), committed: 0, runs: Runs::default() }
        }

        fn start(&self, is_transactional: bool) -> Task {
            let offset = self.committed.checked_sub(1).map_or(0, |last| self.source[last] + 1);
            Task { recorder: Recorder::new(offset, is_transactional, None), next: self.committed }
        }

        fn copy(&mut self, task: &mut Task) {
            for &upstream in self.source.iter().skip(task.next).take(self.rng.below(6) as usize) {
                task.recorder.record(upstream, self.target.len() as Offset);
                self.target.push(Some(upstream));
                task.next += 1;
            }
        }

        fn record_runs(&mut self, task: &mut Task) {
            task.recorder.take().into_iter().flatten().for_each(|run| self.runs.insert(run));
        }

        /// What a consumer reads from the translation of `offset` on.
        fn read(&self, offset: Offset) -> Vec<Offset> {
            let start = self.runs.translation().of(offset, None).expect("a translation");
            self.target[start as usize..].iter().flatten().copied().collect()
        }
    }

    #[test]
    fn with_transactions_a_consumer_reads_exactly_the_remaining_records() {
        for seed in 0..60 {
            let mut model = Model::new(seed);
            let mut task = model.start(true);
            while model.committed < model.source.len() {
                let begin = model.target.len();
                model.copy(&mut task);
                if model.rng.below(4) == 0 {
                    model.target[begin..].fill(None);
                    task = model.start(true);
                } else {
                    model.record_runs(&mut task);
                    model.committed = task.next;
                }
                model.target.push(None);
            }
            for offset in 0..85 {
                model.runs.drop_below(offset - seed.cast_signed() % 20);
                let remaining = model.source.iter().copied().filter(|upstream| *upstream >= offset);
                assert!(remaining.eq(model.read(offset)), "seed {seed}, offset {offset}");
                assert!(!model.runs.has_dropped(offset));
            }
        }
    }

    /// Tasks die, and replaced ones keep writing and committing.
    #[test]
    fn without_transactions_no_first_copy_is_skipped() {
        for seed in 0..100 {
            let mut model = Model::new(seed);
            let (mut tasks, mut floor) = (vec![model.start(false)], 0);
            for _ in 0..60 {
                let index = model.rng.below(tasks.len() as u64) as usize;
                match model.rng.below(12) {
                    0 => tasks.push(model.start(false)),
                    1 => tasks[index] = model.start(false),
                    2 => model.record_runs(&mut tasks[index]),
                    3..6 => {
                        model.record_runs(&mut tasks[index]);
                        model.committed = tasks[index].next;
                    }
                    _ => model.copy(&mut tasks[index]),
                }
                floor += model.rng.below(2).cast_signed();
                model.runs.drop_below(floor);
                let translation = model.runs.translation();
                for offset in floor..85 {
                    let skipped = &model.target[..translation.of(offset, None).unwrap_or(0) as usize];
                    assert!(skipped.iter().flatten().all(|it| *it < offset), "seed {seed}, offset {offset}");
                }
            }
        }
    }

    #[test]
    fn translation_is_exact_again_after_the_duplicates_of_a_crash() {
        let mut runs = Runs::default();
        let run = |upstream, downstream, count| Run {
            from: upstream,
            upstream,
            downstream,
            count,
            is_transactional: false,
        };
        // The records 10 to 14 were written twice, and their first copies have no run.
        [run(0, 0, 10), run(10, 15, 20)].into_iter().for_each(|run| runs.insert(run));
        let translated = [9, 10, 14, 15, 30, 99].map(|offset| runs.translation().of(offset, None).unwrap());
        assert_eq!(translated, [9, 10, 10, 20, 35, 35]);
    }

    #[test]
    fn offsets_before_the_first_run_of_a_takeover_have_no_translation() {
        let mut runs = Runs::default();
        runs.insert(Run { from: 100, upstream: 102, downstream: 70, count: 5, is_transactional: false });
        let translated = [0, 99, 100, 103].map(|offset| runs.translation().of(offset, None));
        assert_eq!(translated, [None, None, Some(70), Some(71)]);
    }
}
