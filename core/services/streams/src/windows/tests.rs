//! Random input is compared with the definitions of the windows. The comparison with Kafka Streams checks each update.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use klamm_service::Rng;

use super::buffered::Buffered;
use super::*;
use crate::{
    Joined, KGroupedStream, KStream, KTable, Materialized, Record, Serde, SerdeContext, StreamsBuilder,
    TestConfig, TestTopic, TopologyTestDriver,
};

const SEEDS: u64 = 12;
const LONG: Duration = Duration::from_secs(100);

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// A topology from the topics `a` and `b` to the topic `out`.
struct Run(TopologyTestDriver);

impl Run {
    fn new(
        build: impl FnOnce(KStream<String, String>, KStream<String, String>) -> KStream<String, String>,
    ) -> Self {
        Self::with_cache(false, build)
    }

    fn with_cache(
        cached: bool,
        build: impl FnOnce(KStream<String, String>, KStream<String, String>) -> KStream<String, String>,
    ) -> Self {
        let builder = StreamsBuilder::new();
        build(builder.stream("a"), builder.stream("b")).to("out");
        let mut config = TestConfig { commits_every_record: false, ..TestConfig::default() };
        config.task.budget.cache_bytes = if cached { 2_000 } else { 0 };
        Self(TopologyTestDriver::with_config(&builder.build().unwrap(), config).unwrap())
    }

    fn try_pipe(&mut self, topic: &str, key: &str, value: &str, time: i64) -> crate::Result<()> {
        TestTopic::new(topic, Serde::string(), Serde::string()).pipe(&mut self.0, key, value, time)
    }

    fn pipe(&mut self, topic: &str, key: &str, value: &str, time: i64) -> &mut Self {
        self.try_pipe(topic, key, value, time).unwrap();
        self
    }

    fn wait(&mut self, duration: Duration) -> &mut Self {
        self.0.advance_wall_clock_time(duration).unwrap();
        self
    }

    fn records(&mut self) -> Vec<Record<String, String>> {
        self.0.commit().unwrap();
        TestTopic::new("out", Serde::string(), Serde::string()).read(&mut self.0).unwrap()
    }

    fn lines(&mut self) -> Vec<String> {
        let line = |record: Record<String, String>| {
            format!("{} {} {}", record.key.unwrap(), record.value.unwrap_or("null".into()), record.timestamp)
        };
        self.records().into_iter().map(line).collect()
    }

    /// The last value of each key.
    fn table(&mut self) -> BTreeMap<String, String> {
        let rows: BTreeMap<_, _> =
            self.records().into_iter().map(|record| (record.key.unwrap(), record.value)).collect();
        rows.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
    }

    /// Pipes 60 records that are somewhat out of order into `a`, and returns their keys and timestamps.
    fn pipe_random(&mut self, seed: u64) -> Vec<(&'static str, i64)> {
        let mut rng = Rng::new(seed);
        let record = |step: i64| (["x", "xy"][rng.below(2) as usize], step * 3 + rng.below(25) as i64);
        let records: Vec<_> = (0..60).map(record).collect();
        for (key, time) in &records {
            self.pipe("a", key, "v", *time);
        }
        records
    }
}

fn shown<V: crate::Data + ToString>(table: KTable<Windowed<String>, V>) -> KStream<String, String> {
    table.to_stream().map_values(|value| value.to_string()).select_key(|key, _| key.map(ToString::to_string))
}

fn counts(
    records: &[(&str, i64)],
    windows: impl IntoIterator<Item = (&'static str, i64, i64)>,
) -> BTreeMap<String, String> {
    let count = |(key, start, end): (&str, i64, i64)| {
        let count =
            records.iter().filter(|record| record.0 == key && (start..=end).contains(&record.1)).count();
        (count > 0).then(|| (Windowed::new(key, start, end).to_string(), count.to_string()))
    };
    windows.into_iter().filter_map(count).collect()
}

#[test]
fn each_hopping_window_has_one_final_result_without_its_late_records() {
    let windows = TimeWindows::of_size_and_grace(ms(10), ms(6)).advance_by(ms(4));
    for seed in 0..SEEDS {
        let mut run = Run::with_cache(seed % 4 < 2, |a, _| {
            let windowed = a.group_by_key().windowed_by(windows);
            shown(match seed % 2 {
                0 => windowed.emit_strategy(EmitStrategy::OnWindowClose).count(),
                _ => windowed.count().suppress(Suppressed::until_window_closes(BufferConfig::unbounded())),
            })
        });
        let (mut expected, mut stream_time) = (BTreeMap::<_, u32>::new(), 0);
        for (key, time) in run.pipe_random(seed) {
            stream_time = time.max(stream_time);
            for start in (0..=time).step_by(4).filter(|start| start + 10 > time.max(stream_time - 6)) {
                *expected.entry(Windowed::new(key, start, start + 10).to_string()).or_default() += 1;
            }
        }
        let results = run.pipe("a", "end", "v", 1 << 40).records().into_iter();
        let mut results: Vec<_> =
            results.map(|record| (record.key.unwrap(), record.value.unwrap().parse().unwrap())).collect();
        results.sort();
        assert_eq!(results, Vec::from_iter(expected), "seed {seed}");
    }
}

/// The result of all updates, or of the final results, as the seed chooses.
fn count_random<W: Into<Windows>>(
    seed: u64,
    windows: W,
) -> (Vec<(&'static str, i64)>, BTreeMap<String, String>) {
    let emit =
        if seed.is_multiple_of(3) { EmitStrategy::OnWindowClose } else { EmitStrategy::OnWindowUpdate };
    let mut run = Run::with_cache(seed % 3 == 1, |a, _| {
        shown(a.group_by_key().windowed_by(windows).emit_strategy(emit).count())
    });
    let records = run.pipe_random(seed);
    let mut table = run.pipe("a", "end", "v", 1 << 40).table();
    table.retain(|key, _| !key.starts_with("[end"));
    (records, table)
}

#[test]
fn sliding_windows_end_at_each_record_and_start_after_it() {
    for seed in 0..SEEDS {
        let (records, table) = count_random(seed, SlidingWindows::of_time_difference_and_grace(ms(12), LONG));
        let starts = records.iter().flat_map(|(key, time)| [(*key, (time - 12).max(0)), (*key, time + 1)]);
        assert_eq!(
            table,
            counts(&records, starts.map(|(key, start)| (key, start, start + 12))),
            "seed {seed}"
        );
    }
}

#[test]
fn a_new_window_has_no_old_value_for_a_regrouping_to_subtract() {
    let mut run = Run::new(|a, _| {
        let counts =
            a.group_by_key().windowed_by(SlidingWindows::of_time_difference_with_no_grace(ms(5))).count();
        let windows = counts.group_by(|key, count| Some((key.key.clone(), count))).count();
        windows.to_stream().map_values(|count| count.to_string())
    });
    assert_eq!(run.pipe("a", "k", "v", 10).pipe("a", "k", "v", 12).table()["k"], "3");
}

#[test]
fn sessions_merge_within_the_gap() {
    for seed in 0..SEEDS {
        let (records, table) = count_random(seed, SessionWindows::of_inactivity_gap_and_grace(ms(7), LONG));
        let sorted = Vec::from_iter(BTreeSet::from_iter(records.iter().copied()));
        let sessions = sorted.chunk_by(|earlier, later| earlier.0 == later.0 && later.1 - earlier.1 <= 7);
        let sessions = sessions.map(|session| (session[0].0, session[0].1, session[session.len() - 1].1));
        assert_eq!(table, counts(&records, sessions), "seed {seed}");
    }
}

#[test]
fn a_cogroup_deletes_merged_sessions_before_it_emits_the_new_one() {
    let mut run = Run::new(|a, b| {
        let append = |_: &String, value: &String, text: String| text + value;
        let streams = a.group_by_key().cogroup(append).cogroup(&b.group_by_key(), append);
        let windowed = streams.windowed_by(SessionWindows::of_inactivity_gap_and_grace(ms(5), LONG));
        shown(windowed.aggregate(String::new, |_, earlier, later| earlier + &later))
    });
    run.pipe("a", "k", "1", 10).pipe("b", "k", "2", 20).lines();
    assert_eq!(
        run.pipe("b", "k", "3", 15).lines(),
        ["[k@10/10] null 10", "[k@20/20] null 20", "[k@10/20] 123 20"]
    );
}

#[test]
fn joins_emit_each_pair_and_each_kept_record_without_a_match_once() {
    for seed in 0..SEEDS {
        let windows =
            JoinWindows::of_time_difference_and_grace(ms(3), ms(30)).after(ms(6)).close_when_idle(ms(50));
        let pair = |left: Option<&String>, right: Option<&String>| format!("{left:?} {right:?}");
        let mut run = Run::new(|a, b| match seed % 3 {
            0 => a.join(&b, move |left, right| pair(Some(left), Some(right)), windows),
            1 => a.left_join(&b, move |left, right| pair(Some(left), right), windows),
            _ => a.outer_join(&b, pair, windows),
        });
        let (mut rng, mut stream_time) = (Rng::new(seed), 0);
        let (mut rows, mut expected) = (Vec::<(usize, String, String, i64, bool)>::new(), Vec::new());
        let line = |side: usize, key: &str, own: &String, other: Option<&String>, time: i64| {
            format!(
                "{key} {} {time}",
                if side == 0 { pair(Some(own), other) } else { pair(other, Some(own)) }
            )
        };
        for step in 0..80 {
            let (side, key, time) =
                (rng.below(2) as usize, rng.below(2).to_string(), step * 2 + rng.below(25) as i64);
            let (value, reach) = (step.to_string(), if side == 0 { -3..=6 } else { -6..=3 });
            run.pipe(["a", "b"][side], &key, &value, time);
            stream_time = time.max(stream_time);
            let mut waits = seed % 3 > side as u64;
            for other in
                rows.iter_mut().filter(|row| row.0 != side && row.1 == key && reach.contains(&(row.3 - time)))
            {
                expected.push(line(side, &key, &value, Some(&other.2), time.max(other.3)));
                (waits, other.4) = (false, false);
            }
            // As in Kafka Streams, a record that arrives after the end of its own window does not wait.
            if waits && time + reach.end() < stream_time {
                expected.push(line(side, &key, &value, None, time));
                waits = false;
            }
            rows.push((side, key, value, time, waits));
        }
        expected.extend(rows.iter().filter(|row| row.4).map(|row| line(row.0, &row.1, &row.2, None, row.3)));
        let mut lines = run.wait(LONG).lines();
        lines.sort();
        expected.sort();
        assert_eq!(lines, expected, "seed {seed}");
    }
}

#[test]
fn operators_read_more_than_one_page() {
    let many = 2 * PAGE + 1;
    let windows = JoinWindows::of_time_difference_with_no_grace(LONG);
    let mut join = Run::new(|a, b| a.outer_join(&b, |left, _| left.cloned().unwrap_or_default(), windows));
    let mut last = Run::new(|a, _| {
        let windowed = a.group_by_key().windowed_by(TimeWindows::of_size_with_no_grace(LONG));
        let table = windowed.emit_strategy(EmitStrategy::OnWindowClose).count();
        shown(table.suppress(Suppressed::until_time_limit(ms(1), BufferConfig::unbounded())))
    });
    for number in 0..many {
        join.pipe("a", "hot", "v", 0).pipe("a", &number.to_string(), "v", 0);
        last.pipe("a", &number.to_string(), "v", 0);
    }
    assert_eq!(join.pipe("b", "hot", "v", 0).lines().len(), many);
    assert_eq!(join.pipe("b", "end", "v", 1 << 40).lines().len(), many);
    assert_eq!(last.pipe("a", "k", "v", 1 << 30).pipe("a", "k", "v", 1 << 40).lines().len(), many);
}

#[test]
fn an_eager_join_emits_unmatched_records_at_once() {
    let windows = JoinWindows::of_time_difference_with_no_grace(ms(5)).emit_unmatched_at_once();
    let mut run = Run::new(|a, b| {
        a.left_join(&b, |left, right| format!("{left}{}", right.map_or("-", |right| right)), windows)
    });
    assert_eq!(run.pipe("a", "k", "l", 1).pipe("b", "k", "r", 2).lines(), ["k l- 1", "k lr 2"]);
}

#[test]
fn a_grace_period_lets_a_record_see_a_late_update_of_the_table() {
    let mut run = Run::new(|a, b| {
        let table = b.to_table_with(Materialized::versioned("rates", LONG));
        a.join_table_with_grace(&table, |value, row| format!("{value}{row}"), ms(10), Joined::new())
    });
    assert!(
        run.pipe("b", "k", "old", 0)
            .pipe("a", "k", "2", 22)
            .pipe("a", "k", "1", 20)
            .pipe("b", "k", "new", 21)
            .lines()
            .is_empty()
    );
    assert_eq!(
        run.pipe("a", "k", "3", 32).pipe("a", "k", "late", 5).lines(),
        ["k 1old 20", "k 2new 22", "k lateold 5"]
    );
}

#[test]
fn idle_windows_close_by_the_clock_and_stay_closed() {
    let windows = TimeWindows::of_size_with_no_grace(ms(1000)).close_when_idle(ms(100));
    for suppresses in [false, true] {
        let mut run = Run::with_cache(true, |a, _| {
            let windowed = a.group_by_key().windowed_by(windows);
            if !suppresses {
                return shown(windowed.emit_strategy(EmitStrategy::OnWindowClose).count());
            }
            let cached = windowed.count().filter_with(|_, _| true, Materialized::named("between"));
            shown(cached.suppress(Suppressed::until_window_closes(BufferConfig::unbounded())))
        });
        assert!(run.pipe("a", "k", "v", 200).wait(ms(700)).lines().is_empty());
        assert_eq!(run.pipe("a", "k", "v", 950).wait(ms(100)).lines(), ["[k@0/1000] 2 950"]);
        assert!(run.pipe("a", "k", "late", 990).wait(LONG).lines().is_empty());
    }
}

#[test]
fn a_time_limit_counts_from_the_first_update_and_a_full_buffer_emits_or_fails() {
    let run = |buffer| {
        let suppressed = Suppressed::until_time_limit(ms(10), buffer).emit_when_idle(ms(50));
        Run::new(|a, _| a.to_table().suppress(suppressed).to_stream())
    };
    let mut early = run(BufferConfig::max_records(2));
    assert!(early.pipe("a", "x", "1", 0).pipe("a", "x", "2", 9).lines().is_empty());
    assert_eq!(early.pipe("a", "y", "3", 10).lines(), ["x 2 9"]);
    assert_eq!(early.pipe("a", "z", "4", 11).pipe("a", "x", "5", 12).lines(), ["y 3 10"]);
    assert_eq!(early.wait(ms(50)).lines(), ["z 4 11", "x 5 12"]);
    let error = run(BufferConfig::unbounded().with_max_bytes(10)).try_pipe("a", "x", "1", 0).unwrap_err();
    assert!(error.to_string().contains("exceeded its limit with 1 records and 31 bytes"), "{error}");
}

#[test]
fn invalid_definitions_are_explained() {
    let check = |expected: &str, build: &dyn Fn(KStream<String, String>, KGroupedStream<String, String>)| {
        let builder = StreamsBuilder::new();
        let stream = builder.stream("a");
        build(stream.clone(), stream.group_by_key());
        let error = builder.build().unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    };
    let windows = TimeWindows::of_size_and_grace(ms(10), ms(5));
    check("at least 1 ms", &|_, a| drop(a.windowed_by(TimeWindows::of_size_with_no_grace(ms(0))).count()));
    check("not by 11 ms", &|_, a| drop(a.windowed_by(windows.advance_by(ms(11))).count()));
    check("need at least 15 ms", &|_, a| {
        drop(a.windowed_by(windows).count_with(Materialized::new().with_retention(ms(14))))
    });
    check("shut_down_when_full", &|_, a| {
        drop(
            a.windowed_by(windows)
                .count()
                .suppress(Suppressed::until_window_closes(BufferConfig::max_records(1))),
        );
    });
    check("must be versioned", &|a, _| {
        drop(a.join_table_with_grace(&a.to_table(), |_, _| 0, ms(1), Joined::new()))
    });
}

#[test]
fn formats_are_read_back_and_truncated_bytes_are_errors() {
    let cx = SerdeContext::key("t", &());
    let serdes =
        [(Serde::time_windowed(Serde::i32(), ms(2)), 12), (Serde::session_windowed(Serde::i32()), 20)];
    for (serde, len) in serdes {
        let bytes = serde.to_bytes(&cx, &Windowed::new(7, 1, 3)).unwrap();
        assert_eq!((bytes.len(), bytes.last(), serde.partition_key_len(&bytes)), (len, Some(&1), 4));
        assert_eq!(serde.deserialize(&cx, &bytes).unwrap(), Windowed::new(7, 1, 3));
        assert!((0..len).all(|len| serde.deserialize(&cx, &bytes[..len]).is_err()));
    }
    let headers = vec![("h".into(), None), ("i".into(), Some("v".into()))];
    let buffered =
        Buffered { prior: Some(b"p"), old: Some(b"p"), time: 9, ..Buffered::new(&None, 5, headers) };
    let bytes = buffered.encode();
    assert_eq!(Buffered::decode(&bytes).unwrap(), buffered);
    assert!((0..bytes.len()).all(|len| Buffered::decode(&bytes[..len]).is_err()));
}
