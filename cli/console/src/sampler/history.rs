//! Rates from the differences between samples, and their bounded history.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use klamm_wire::Str;

use super::sample::Sample;

/// Rates are computed over at least this time.
const STEP_MS: i64 = 2_000;
/// Samples that are further apart give no rates.
const GAP_MS: i64 = 90_000;
/// Consumers commit only every few seconds, so their rates are averaged over this time.
const COMMITS_MS: i64 = 15_000;
/// The points that are kept: about a quarter of an hour at the usual interval.
const POINTS_MAX: usize = 360;
const AGE_MS_MAX: i64 = 3_600_000;
/// The figures that are kept over all points, so that many busy topics shorten the history.
const FIGURES_MAX: usize = 100_000;

/// Appends per second.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Rate {
    pub(crate) records: f64,
    /// The growth of the leaders' logs.
    pub(crate) bytes: f64,
}

impl Rate {
    fn add(&mut self, other: Self) {
        self.records += other.records;
        self.bytes += other.bytes;
    }
}

/// The rates between two samples. Entries that would be zero are left out.
#[derive(Default)]
pub(crate) struct Rates {
    /// Without internal topics.
    pub(crate) total: Rate,
    topics: BTreeMap<Str, Rate>,
    brokers: BTreeMap<i32, Rate>,
    span_ms: i64,
    /// The offsets that were committed, by group and topic.
    commits: BTreeMap<(Str, Str), i64>,
    /// Committed offsets per second over the last [`COMMITS_MS`], by group and topic.
    groups: BTreeMap<Str, BTreeMap<Str, f64>>,
    /// The median and the 99th percentile of produce requests in milliseconds, by broker.
    pub(crate) latency: BTreeMap<i32, (f64, f64)>,
}

impl Rates {
    pub(crate) fn topic(&self, name: &str) -> Rate {
        self.topics.get(name).copied().unwrap_or_default()
    }

    /// Of the partitions that a broker leads, without internal topics.
    pub(crate) fn broker(&self, id: i32) -> Rate {
        self.brokers.get(&id).copied().unwrap_or_default()
    }

    /// The records per second that a group commits.
    pub(crate) fn group(&self, id: &str) -> f64 {
        self.groups.get(id).map_or(0.0, |topics| topics.values().sum())
    }

    /// The same in one topic.
    pub(crate) fn group_topic(&self, id: &str, topic: &str) -> f64 {
        self.groups.get(id).and_then(|topics| topics.get(topic)).copied().unwrap_or_default()
    }

    fn between(before: &Sample, after: &Sample) -> Self {
        let seconds = (after.at_ms - before.at_ms) as f64 / 1_000.0;
        let per_second = |before: i64, after: i64| (after - before).max(0) as f64 / seconds;
        let mut rates = Self { span_ms: after.at_ms - before.at_ms, ..Self::default() };
        for (name, topic) in &after.topics {
            let Some(earlier) = before.topics.get(name) else { continue };
            let pairs =
                earlier.partitions.iter().zip(&topic.partitions).filter_map(|(then, now)| then.zip(*now));
            for (then, now) in pairs.filter(|(then, now)| then.end < now.end) {
                let bytes = then.bytes.zip(now.bytes).map_or(0.0, |(then, now)| per_second(then, now));
                let rate = Rate { records: per_second(then.end, now.end), bytes };
                rates.topics.entry(name.clone()).or_default().add(rate);
                if !topic.is_internal {
                    rates.brokers.entry(now.leader).or_default().add(rate);
                    rates.total.add(rate);
                }
            }
        }
        for (id, group) in &after.groups {
            let earlier = before.groups.get(id).and_then(|group| group.topics.as_ref());
            for (topic, now) in group.topics.iter().flatten() {
                let Some(then) = earlier.and_then(|topics| topics.get(topic)) else { continue };
                let steps =
                    now.committed.iter().filter_map(|(index, now)| Some(now - then.committed.get(index)?));
                let count = steps.filter(|step| *step > 0).fold(0, i64::saturating_add);
                rates.commits.extend((count > 0).then(|| ((id.clone(), topic.clone()), count)));
            }
        }
        for (broker, times) in &after.produce_times {
            let new = before.produce_times.get(broker).map(|earlier| times.since(earlier));
            if let Some(new) = new.filter(|new| new.count() > 0) {
                let ms = |thousandths| new.quantile_ns(thousandths) as f64 / 1e6;
                rates.latency.insert(*broker, (ms(500), ms(990)));
            }
        }
        rates
    }

    /// Adds the rates of groups. `earlier` are the rates before these, newest first.
    fn averaged<'a>(mut self, earlier: impl Iterator<Item = &'a Self>) -> Self {
        let (mut span_ms, mut commits) = (self.span_ms, vec![&self.commits]);
        for rates in earlier {
            if span_ms >= COMMITS_MS {
                break;
            }
            span_ms += rates.span_ms;
            commits.push(&rates.commits);
        }
        for ((group, topic), count) in commits.into_iter().flatten() {
            let rate = self.groups.entry(group.clone()).or_default().entry(topic.clone()).or_default();
            *rate += *count as f64 * 1_000.0 / span_ms as f64;
        }
        self
    }
}

/// What is kept of one sample.
pub(crate) struct Point {
    pub(crate) at_ms: i64,
    /// `None` for the first sample after a pause.
    pub(crate) rates: Option<Rates>,
    /// Of the groups whose lag is known.
    pub(crate) lags: BTreeMap<Str, i64>,
    /// The size of the logs of each broker.
    pub(crate) disks: BTreeMap<i32, u64>,
    pub(crate) round_trip_ms: f64,
}

impl Point {
    fn figures(&self) -> usize {
        let rates = self.rates.iter().map(|it| {
            it.topics.len() + it.commits.len() + it.groups.values().map(BTreeMap::len).sum::<usize>()
        });
        rates.sum::<usize>() + self.lags.len() + self.disks.len()
    }
}

#[derive(Default)]
pub(super) struct History {
    /// The sample of the newest point.
    pub(super) baseline: Option<Arc<Sample>>,
    /// Oldest first.
    pub(super) points: VecDeque<Arc<Point>>,
    figures: usize,
}

impl History {
    pub(super) fn add(&mut self, sample: &Arc<Sample>) {
        let elapsed_ms = self.baseline.as_ref().map(|before| sample.at_ms - before.at_ms);
        match elapsed_ms {
            Some(0..STEP_MS) => return,
            // The wall clock was set back.
            Some(..0) => *self = Self::default(),
            _ => {}
        }
        let before = self.baseline.replace(sample.clone()).filter(|_| elapsed_ms <= Some(GAP_MS));
        let earlier = self.points.iter().rev().map_while(|point| point.rates.as_ref());
        let point = Point {
            at_ms: sample.at_ms,
            rates: before.map(|before| Rates::between(&before, sample).averaged(earlier)),
            lags: sample.groups.iter().filter_map(|(id, group)| Some((id.clone(), group.lag()?))).collect(),
            disks: sample.disks.iter().map(|(id, disk)| (*id, disk.used)).collect(),
            round_trip_ms: sample.round_trip.as_secs_f64() * 1_000.0,
        };
        self.figures += point.figures();
        self.points.push_back(Arc::new(point));
        while self.points.len() > 1
            && (self.points.len() > POINTS_MAX
                || self.figures > FIGURES_MAX
                || sample.at_ms - self.points[0].at_ms > AGE_MS_MAX)
        {
            self.figures -= self.points.pop_front().map_or(0, |point| point.figures());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::sample::{PartitionSample, TopicSample};
    use super::*;

    /// Topics with one partition that ends at `end`, with ten bytes per record.
    fn sample(at_ms: i64, topics: usize, end: i64) -> Arc<Sample> {
        let topic = |number: usize| {
            let partitions = vec![Some(PartitionSample { leader: 1, start: 0, end, bytes: Some(10 * end) })];
            (Str::from(format!("t{number}")), TopicSample { partitions, ..TopicSample::default() })
        };
        Arc::new(Sample { at_ms, topics: (0..topics).map(topic).collect(), ..Sample::default() })
    }

    #[test]
    fn rates_ignore_new_topics_recreated_topics_and_pauses() {
        let mut history = History::default();
        let mut total = |at_ms, topics, end| {
            history.add(&sample(at_ms, topics, end));
            history.points.back()?.rates.as_ref().map(|rates| rates.total)
        };
        assert_eq!((total(0, 1, 100), total(500, 1, 150)), (None, None));
        assert_eq!(total(4_000, 2, 300), Some(Rate { records: 50.0, bytes: 500.0 }));
        assert_eq!(total(8_000, 2, 5), Some(Rate::default()));
        assert_eq!((total(8_001 + GAP_MS, 2, 900), total(0, 2, 901)), (None, None));
    }

    #[test]
    fn the_rate_of_a_group_spans_several_commits() {
        let rates = |count| Rates {
            span_ms: 5_000,
            commits: [(("g".into(), "t".into()), count)].into(),
            ..Rates::default()
        };
        assert_eq!(rates(0).averaged([300, 0, 999].map(rates).iter()).group("g"), 20.0);
    }

    #[test]
    fn the_history_is_bounded() {
        let (mut idle, mut busy) = (History::default(), History::default());
        (0..400).for_each(|step| idle.add(&sample(step * STEP_MS, 1, 0)));
        (0..23).for_each(|step| busy.add(&sample(step * STEP_MS, 5_000, step)));
        assert_eq!((idle.points.len(), busy.points.len()), (POINTS_MAX, FIGURES_MAX / 5_000));
    }
}
