//! Selects the oldest or the newest matching records of several partitions, within a bound in records and bytes.
//!
//! **Invariant:** of each partition, the selected records are all matches in one contiguous range of offsets, and the rest of the
//! partition is returned. Continuing with the rest neither skips nor repeats a record.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use klamm_client::consumer::ConsumerRecord;
use klamm_core::types::Offset;

use super::scan::Ranges;
use klamm_cli_base::exit::Failure;

/// A selection stops after this time, if it has made progress.
const PATIENCE: Duration = Duration::from_secs(5);
/// It stops after this time in any case.
const PATIENCE_MAX: Duration = Duration::from_secs(20);
/// Backward windows stop growing when a round takes this long.
const ROUND: Duration = Duration::from_millis(500);

/// Reads ranges, as [`Scanner::scan`](super::scan::Scanner::scan) does.
pub(super) type Scan<'a> =
    dyn FnMut(Ranges, Instant, &mut dyn FnMut(&ConsumerRecord) -> bool) -> Result<Ranges, Failure> + 'a;

/// What to select.
pub(super) struct Wanted<'a, T> {
    pub(super) is_newest_first: bool,
    pub(super) count_max: usize,
    /// One record is selected even if it is larger.
    pub(super) bytes_max: usize,
    /// What is kept of a record, and its size in bytes; `None` if it does not match.
    pub(super) keep: &'a dyn Fn(&ConsumerRecord) -> Option<(T, usize)>,
}

/// The result of a selection.
pub(super) struct Selected<T> {
    /// Ordered by timestamp.
    pub(super) items: Vec<T>,
    /// How many records were read.
    pub(super) seen: usize,
    /// What has not been searched, or did not fit.
    pub(super) rest: Ranges,
}

struct Kept<T> {
    timestamp_ms: i64,
    bytes: usize,
    item: T,
}

struct Selection<'a, T> {
    wanted: &'a Wanted<'a, T>,
    kept: BTreeMap<i32, BTreeMap<Offset, Kept<T>>>,
    count: usize,
    bytes: usize,
    /// By partition, the offset nearest to the selection that is excluded from it.
    excluded: BTreeMap<i32, Offset>,
    /// The rank of the last record that did not fit. Worse ones will not fit either.
    limit: Option<i64>,
    seen: usize,
}

impl<T> Wanted<'_, T> {
    pub(super) fn select(&self, ranges: &Ranges, scan: &mut Scan<'_>) -> Result<Selected<T>, Failure> {
        let (kept, excluded) = (BTreeMap::new(), BTreeMap::new());
        let mut selection =
            Selection { wanted: self, kept, count: 0, bytes: 0, excluded, limit: None, seen: 0 };
        let mut rest = match self.is_newest_first {
            true => selection.backward(ranges, scan)?,
            false => selection.forward(ranges, scan)?,
        };
        rest.retain(|_, (from, to)| from < to);
        let mut kept: Vec<Kept<T>> = selection.kept.into_values().flat_map(BTreeMap::into_values).collect();
        kept.sort_by_key(|kept| kept.timestamp_ms);
        if self.is_newest_first {
            kept.reverse();
        }
        Ok(Selected { items: kept.into_iter().map(|kept| kept.item).collect(), seen: selection.seen, rest })
    }

    /// Lower is better.
    fn rank(&self, timestamp_ms: i64) -> i64 {
        if self.is_newest_first { timestamp_ms.saturating_neg() } else { timestamp_ms }
    }
}

impl<T> Selection<'_, T> {
    fn forward(&mut self, ranges: &Ranges, scan: &mut Scan<'_>) -> Result<Ranges, Failure> {
        let (began, mut left) = (Instant::now(), ranges.clone());
        while left == *ranges && !left.is_empty() && began.elapsed() < PATIENCE_MAX {
            left = scan(left, Instant::now() + PATIENCE, &mut |record| {
                self.offer(record);
                !self.excluded.contains_key(&record.partition.partition)
            })?;
        }
        left.extend(
            self.excluded.iter().map(|(partition, offset)| (*partition, (*offset, ranges[partition].1))),
        );
        Ok(left)
    }

    /// A log can only be read forward, so this reads windows that move toward its start and double in size.
    fn backward(&mut self, ranges: &Ranges, scan: &mut Scan<'_>) -> Result<Ranges, Failure> {
        let (began, mut rest) = (Instant::now(), ranges.clone());
        let mut size =
            i64::try_from(self.wanted.count_max.div_ceil(ranges.len().max(1))).unwrap_or(1).clamp(1, 4);
        loop {
            let open = rest
                .iter()
                .filter(|(partition, (from, to))| from < to && !self.excluded.contains_key(partition));
            let windows: Ranges =
                open.map(|(partition, (from, to))| (*partition, ((to - size).max(*from), *to))).collect();
            if windows.is_empty() || began.elapsed() >= PATIENCE {
                break;
            }
            let round = Instant::now();
            let unread = scan(windows.clone(), began + PATIENCE_MAX, &mut |record| {
                self.offer(record);
                true
            })?;
            for (partition, (from, to)) in windows {
                if unread.contains_key(&partition) {
                    // The end of the window is missing, so its matches are not contiguous with the others.
                    self.kept.entry(partition).or_default().retain(|offset, _| *offset >= to);
                    self.excluded.entry(partition).and_modify(|offset| *offset = (*offset).max(to - 1));
                } else {
                    rest.entry(partition).and_modify(|(_, end)| *end = from);
                }
            }
            if round.elapsed() < ROUND {
                size = size.saturating_mul(2);
            }
        }
        rest.extend(
            self.excluded.iter().map(|(partition, offset)| (*partition, (ranges[partition].0, offset + 1))),
        );
        Ok(rest)
    }

    fn offer(&mut self, record: &ConsumerRecord) {
        let (partition, offset, timestamp_ms) =
            (record.partition.partition, record.offset, record.timestamp_ms);
        let is_newest_first = self.wanted.is_newest_first;
        let is_beyond =
            |excluded: &Offset| if is_newest_first { offset <= *excluded } else { offset >= *excluded };
        if self.excluded.get(&partition).is_some_and(is_beyond) {
            return;
        }
        self.seen += 1;
        let kept = self.kept.entry(partition).or_default();
        // Without this, a partition with no matches would be searched to its end although the selection is full.
        let is_outermost =
            !is_newest_first || kept.first_key_value().is_none_or(|(first, _)| offset < *first);
        if is_outermost && self.limit.is_some_and(|limit| self.wanted.rank(timestamp_ms) > limit) {
            self.excluded.insert(partition, offset);
            return;
        }
        let Some((item, bytes)) = (self.wanted.keep)(record) else { return };
        kept.insert(offset, Kept { timestamp_ms, bytes, item });
        self.count += 1;
        self.bytes += bytes;
        while self.count > self.wanted.count_max || self.bytes > self.wanted.bytes_max && self.count > 1 {
            self.evict();
        }
    }

    /// Removes the worst of the records that are at the outer end of their partitions.
    fn evict(&mut self) {
        let is_newest_first = self.wanted.is_newest_first;
        let ends = self.kept.values().zip(0..).filter_map(|(kept, place)| {
            let (_, end) = if is_newest_first { kept.first_key_value() } else { kept.last_key_value() }?;
            Some((self.wanted.rank(end.timestamp_ms), place))
        });
        let (rank, place) = ends.max().expect("a record is kept");
        let (partition, kept) = self.kept.iter_mut().nth(place).expect("it was just found");
        let (offset, evicted) =
            if is_newest_first { kept.pop_first() } else { kept.pop_last() }.expect("it has an end");
        self.excluded.insert(*partition, offset);
        self.limit = Some(rank);
        self.count -= 1;
        self.bytes -= evicted.bytes;
    }
}

#[cfg(test)]
mod tests {
    use klamm_core::Rng;
    use klamm_core::types::TopicPartition;

    use super::*;

    /// Goal: paging in either direction yields every match exactly once, within the bounds, for logs with gaps and unordered
    /// timestamps. With ordered timestamps and no bound in bytes, the pages are in order.
    #[test]
    fn pages_hold_every_match_once() {
        for seed in 0..400 {
            let mut rng = Rng::new(seed);
            let mut below = |bound: i64| (rng.bits() >> 1).cast_signed() % bound;
            let (partitions, is_ordered, is_newest_first) = (1 + below(4), seed % 4 < 2, seed % 2 == 0);
            let mut ranges = Ranges::new();
            let mut log = Vec::new();
            for time in 0..below(300) {
                let partition = i32::try_from(below(partitions)).expect("few");
                let (_, end) = ranges.entry(partition).or_insert((5, 5));
                log.push(ConsumerRecord {
                    partition: TopicPartition { topic: "t".into(), partition },
                    offset: *end,
                    leader_epoch: 0,
                    timestamp_ms: if is_ordered { time } else { below(20) },
                    is_log_append_time: false,
                    key: (below(3) > 0).then(|| vec![0; below(50).unsigned_abs() as usize].into()),
                    value: None,
                    headers: Vec::new(),
                });
                *end += 1 + below(3);
            }
            let id = |record: &ConsumerRecord| (record.partition.partition, record.offset);
            let keep =
                |record: &ConsumerRecord| record.key.as_ref().map(|key| ((id(record), key.len()), key.len()));
            let (count_max, bytes_max) =
                (1 + below(30).unsigned_abs() as usize, if is_ordered { usize::MAX } else { 120 });
            let wanted = Wanted { is_newest_first, count_max, bytes_max, keep: &keep };
            let mut scan = |ranges: Ranges, _: Instant, take: &mut dyn FnMut(&ConsumerRecord) -> bool| {
                for (partition, (from, to)) in ranges {
                    let mut records =
                        log.iter().filter(|it| id(it).0 == partition && (from..to).contains(&it.offset));
                    records.all(&mut *take);
                }
                Ok(Ranges::new())
            };
            let mut found = Vec::new();
            while !ranges.is_empty() {
                let Selected { items, rest, .. } = wanted.select(&ranges, &mut scan).expect("it is read");
                assert!(
                    items.len() <= count_max && items.iter().map(|it| it.1).sum::<usize>() <= bytes_max,
                    "seed {seed}"
                );
                assert_ne!(rest, ranges, "seed {seed}: no progress");
                found.extend(items.into_iter().map(|it| it.0));
                ranges = rest;
            }
            let mut expected: Vec<_> = log.iter().filter(|it| it.key.is_some()).map(id).collect();
            if !is_ordered {
                found.sort_unstable();
                expected.sort_unstable();
            } else if is_newest_first {
                expected.reverse();
            }
            assert_eq!(found, expected, "seed {seed}");
        }
    }
}
