//! Random operations on each kind of store, compared with a simple model, across evictions, restarts and restores.

use std::collections::BTreeMap;

use klamm_service::{Direction, KeyRange, MemoryStore, Rng};

use super::*;

const ID: StoreId = StoreId(0);
const SEEDS: u64 = 18;
const STEPS: usize = 200;

struct Bench {
    rng: Rng,
    disk: MemoryStore,
    state: State,
    spec: StoreSpec,
    budget: Budget,
    changelog: Vec<ChangelogRecord>,
    /// How much of the changelog the disk has.
    persisted: usize,
}

impl Bench {
    fn new(seed: u64, spec: StoreSpec) -> Self {
        let budget = Budget { cache_bytes: 1 << 20, memory_bytes: [0, 2_000, 1 << 20][seed as usize % 3] };
        let disk = MemoryStore::new();
        let state = State::open(&disk, b"task", std::slice::from_ref(&spec), budget).unwrap();
        Self { rng: Rng::new(seed), disk, state, spec, budget, changelog: Vec::new(), persisted: 0 }
    }

    fn below(&mut self, end: i64) -> i64 {
        self.rng.below(end as u64) as i64
    }

    /// Few keys, of which many are prefixes of others, around the lengths at which encodings change.
    fn key(&mut self) -> Vec<u8> {
        let len = [0, 1, 8, 9, 30, 31][self.below(6) as usize];
        vec![[0, 9, 255][self.below(3) as usize]; len]
    }

    fn value(&mut self) -> Option<Vec<u8>> {
        (self.below(5) > 0).then(|| vec![self.below(256) as u8; self.below(40) as usize])
    }

    fn direction(&mut self) -> Direction {
        if self.below(2) == 0 { Direction::Forward } else { Direction::Backward }
    }

    fn key_value(&mut self) -> KeyValueBytes<'_> {
        self.state.key_value(ID, &self.disk)
    }

    fn window(&mut self) -> WindowBytes<'_> {
        self.state.window(ID, &self.disk)
    }

    /// Sometimes commits, and then persists, restarts, or loses the disk.
    fn disturb(&mut self) {
        let event = self.below(40);
        if event > 5 {
            return;
        }
        self.state.flush(ID);
        self.changelog.extend(self.state.drain_changelog());
        if event > 1 {
            self.state.persist(&mut self.disk).unwrap();
            self.persisted = self.changelog.len();
            assert!(!self.state.needs_persist());
            assert!(self.state.memory_bytes() <= self.budget.memory_bytes);
            return;
        }
        if event == 0 {
            (self.disk, self.persisted) = (MemoryStore::new(), 0);
        }
        self.state = State::open(&self.disk, b"task", std::slice::from_ref(&self.spec), self.budget).unwrap();
        for record in &self.changelog[self.persisted..] {
            self.state
                .restore(ID, &self.disk, &record.key, record.value.as_deref(), record.timestamp)
                .unwrap();
        }
    }
}

fn plain(entry: Stamped) -> (Vec<u8>, i64) {
    (entry.value.to_vec(), entry.timestamp)
}

#[test]
fn keys_keep_their_order_when_they_are_inlined_or_composed() {
    let mut bench = Bench::new(1, StoreSpec::new("s", StoreKind::KeyValue));
    for _ in 0..2_000 {
        let [a, b] = [(); 2].map(|()| ([bench.key(), bench.key()].concat(), bench.below(5) - 2));
        assert_eq!(Blob::from(&a.0[..]).cmp(&b.0[..].into()), a.0.cmp(&b.0));
        let composed = keys::compose(&a.0, &[a.1]);
        assert_eq!(composed.cmp(&keys::compose(&b.0, &[b.1])), a.cmp(&b));
        let (key, time) = keys::decompose(&composed).unwrap();
        assert_eq!((key.to_vec(), keys::split_time(time).unwrap().0), a);
    }
}

#[test]
fn a_key_value_store_equals_a_map() {
    for seed in 0..SEEDS {
        let spec = StoreSpec::new("s", StoreKind::KeyValue);
        let mut bench =
            Bench::new(seed, StoreSpec { cached: seed % 2 == 0, time_index: seed % 4 < 2, ..spec });
        let mut model = BTreeMap::new();
        for _ in 0..STEPS {
            let (key, value, time) = (bench.key(), bench.value(), bench.below(50));
            bench.key_value().put(&key, value.as_deref(), time).unwrap();
            match value {
                Some(value) => model.insert(key, (value, time)),
                None => model.remove(&key),
            };
            bench.disturb();

            let (from, to, direction, limit) =
                (bench.key(), bench.key(), bench.direction(), bench.below(20) as usize);
            assert_eq!(bench.key_value().get(&from).unwrap().map(plain), model.get(&from).cloned());
            let mut expected: Vec<_> =
                model.clone().into_iter().filter(|(key, _)| (&from..&to).contains(&key)).collect();
            if direction == Direction::Backward {
                expected.reverse();
            }
            expected.truncate(limit);
            let found =
                bench.key_value().range(&KeyRange::all().starting_at(&from).before(&to), direction, limit);
            let found: Vec<_> =
                found.unwrap().into_iter().map(|(key, entry)| (key.to_vec(), plain(entry))).collect();
            assert_eq!(found, expected, "seed {seed}");

            if bench.spec.time_index {
                let mut oldest: Vec<_> =
                    model.iter().map(|(key, (_, at))| (*at, Blob::from(&key[..]))).collect();
                oldest.retain(|(at, _)| *at <= time);
                oldest.sort();
                oldest.truncate(limit);
                assert_eq!(bench.key_value().oldest(time, limit).unwrap(), oldest, "seed {seed}");
            }
        }
    }
}

#[test]
fn the_record_cache_merges_updates_in_the_order_of_their_last_write() {
    let mut bench = Bench::new(2, StoreSpec { cached: true, ..StoreSpec::new("s", StoreKind::KeyValue) });
    bench.key_value().put(b"a", Some(b"0"), 0).unwrap();
    bench.state.flush(ID);
    let writes: [(&[u8], Option<&[u8]>); 5] =
        [(b"a", Some(b"1")), (b"b", Some(b"2")), (b"c", Some(b"3")), (b"a", Some(b"4")), (b"c", None)];
    for (time, (key, value)) in (1..).zip(writes) {
        bench.key_value().put(key, value, time).unwrap();
    }
    assert_eq!(bench.state.drain_changelog().len(), 1);
    let shown =
        |update: &Flushed| format!("{:?} {:?} {:?} {}", update.key, update.old, update.new, update.timestamp);
    let flushed: Vec<_> = bench.state.flush(ID).iter().map(shown).collect();
    assert_eq!(flushed, [r#"b"b" None Some(b"2") 2"#, r#"b"a" Some(b"0") Some(b"4") 4"#]);
    assert_eq!(bench.state.drain_changelog().len(), 2);
    assert_eq!(bench.state.cache_bytes, 0);
}

/// The key, the time and the tie.
type RowKey = (Vec<u8>, i64, i64);
type Rows = BTreeMap<RowKey, (Window, Vec<u8>)>;
type Row = (Vec<u8>, Window, Vec<u8>);

/// Reads a query in pages of three.
fn pages(mut page: impl FnMut(Option<&WindowEntry>, usize) -> Vec<WindowEntry>) -> Vec<Row> {
    let mut all = page(None, 3);
    while all.len().is_multiple_of(3) && !all.is_empty() {
        let next = page(all.last(), 3);
        if next.is_empty() {
            break;
        }
        all.extend(next);
    }
    all.into_iter().map(|entry| (entry.key.to_vec(), entry.window, entry.value.to_vec())).collect()
}

fn check_window_queries(bench: &mut Bench, model: &Rows, retained: i64, now: i64) {
    let (key, other, direction) = (bench.key(), bench.key(), bench.direction());
    let (from, to) =
        (now - bench.below(500), if bench.below(4) == 0 { i64::MAX } else { now - bench.below(100) });
    let mut live: Vec<_> =
        model.iter().filter(|((_, time, _), _)| (from.max(retained)..=to).contains(time)).collect();
    let rows = |live: &[(&RowKey, &(Window, Vec<u8>))], wanted: &dyn Fn(&Vec<u8>) -> bool| -> Vec<Row> {
        let live = live.iter().filter(|(at, _)| wanted(&at.0));
        live.map(|(at, (window, value))| (at.0.clone(), *window, value.clone())).collect()
    };
    let mut fetch = |keys| {
        let query = WindowQuery { direction, ..WindowQuery::new(keys, from, to) };
        let mut found =
            pages(|after, limit| bench.window().fetch(&WindowQuery { after, limit, ..query }).unwrap());
        if direction == Direction::Backward {
            found.reverse();
        }
        found
    };
    assert_eq!(fetch(Keys::One(&key)), rows(&live, &|candidate| *candidate == key));
    let range = KeyRange::all().starting_at(&key).before(&other);
    let mut found = fetch(Keys::Range(&range));
    found.sort_by_key(|row| row.0.clone());
    assert_eq!(found, rows(&live, &|candidate| (&key..&other).contains(&candidate)));
    if bench.spec.time_index {
        live.sort_by_key(|((key, time, tie), _)| (*time, *tie, key.clone()));
        let found =
            pages(|after, limit| bench.window().by_time(from.max(retained), to, after, limit).unwrap());
        assert_eq!(found, rows(&live, &|_| true));
    }
}

#[test]
fn window_and_session_stores_equal_a_map_without_the_expired_entries() {
    let retention = 300;
    let window = |duplicates| StoreKind::Window { size: 10, retention, duplicates };
    for seed in 0..SEEDS {
        let kind = [window(false), window(true), StoreKind::Session { retention }][seed as usize / 3 % 3];
        let mut bench = Bench::new(
            seed,
            StoreSpec { time_index: seed % 2 == 0, cached: seed % 2 == 1, ..StoreSpec::new("s", kind) },
        );
        let (mut model, mut observed) = (Rows::new(), -1);
        for step in 0..STEPS as i64 {
            let (key, value, time) =
                (bench.key(), bench.value(), (step * 5 - bench.below(400)).max(0) / 20 * 20);
            let (window, tie) = match kind {
                StoreKind::Session { .. } => (Window { start: time - step % 2, end: time }, time - step % 2),
                _ => (Window::of_size(time, 10), if kind.has_duplicates() { step } else { 0 }),
            };
            bench.window().put(&key, window, value.as_deref(), step).unwrap();
            if value.is_some() || !kind.has_duplicates() {
                observed = time.max(observed);
            }
            match value.clone() {
                Some(value) => model.insert((key.clone(), time, tie), (window, value)),
                None => model.remove(&(key.clone(), time, tie)),
            };
            bench.disturb();
            let retained = observed - retention + 1;
            let expected = value.filter(|_| time >= retained).map(|value| (value, step));
            assert_eq!(bench.window().get(&key, window).unwrap().map(plain), expected, "seed {seed}");
            check_window_queries(&mut bench, &model, retained, step * 5);
        }
        bench.window().put(b"", Window::of_size(1 << 40, 10), Some(b""), 0).unwrap();
        bench.state.persist(&mut bench.disk).unwrap();
        let left = bench.disk.range(&KeyRange::all(), Direction::Forward, 10).unwrap().len();
        assert_eq!(
            left,
            2 + usize::from(bench.spec.time_index),
            "only the metadata and the last entry remain"
        );
    }
}

#[test]
fn a_versioned_store_equals_the_full_history_and_forgets_the_rest() {
    let history = 60;
    for seed in 0..SEEDS {
        let mut bench = Bench::new(seed, StoreSpec::new("s", StoreKind::Versioned { history }));
        let (mut model, mut observed) = (BTreeMap::<_, BTreeMap<i64, Option<Vec<u8>>>>::new(), -1);
        for step in 0..STEPS as i64 {
            let (key, value, time) = (bench.key(), bench.value(), (step - bench.below(80)).max(0) / 5 * 5);
            let versions = model.entry(key.clone()).or_default();
            let expected = match versions.range(time + 1..).next() {
                _ if time < observed - history => Put::Rejected,
                Some((valid_to, _)) => Put::Superseded { valid_to: *valid_to },
                None => Put::Latest,
            };
            assert_eq!(bench.key_value().put(&key, value.as_deref(), time).unwrap(), expected, "seed {seed}");
            if expected != Put::Rejected {
                versions.insert(time, value);
                observed = time.max(observed);
            }
            bench.disturb();

            let as_of = step - bench.below(100);
            let version = versions.range(..=as_of).next_back();
            let version =
                version.filter(|_| as_of >= observed - history || version == versions.last_key_value());
            let expected = version.and_then(|(time, value)| Some((value.clone()?, *time)));
            assert_eq!(bench.key_value().get_as_of(&key, as_of).unwrap().map(plain), expected, "seed {seed}");
        }
        bench.key_value().put(b"last", Some(b""), 1 << 40).unwrap();
        bench.state.persist(&mut bench.disk).unwrap();
        let rows =
            model.values().filter(|versions| versions.values().last().is_some_and(Option::is_some)).count();
        assert_eq!(bench.disk.range(&KeyRange::all(), Direction::Forward, 100).unwrap().len(), rows + 3);
    }
}

#[test]
fn changelog_keys_have_the_formats_of_kafka_streams() {
    let key_of = |kind| {
        let mut bench = Bench::new(0, StoreSpec::new("s", kind));
        bench.window().put(b"k", Window { start: 1, end: 2 }, Some(b"v"), 3).unwrap();
        let error = bench.state.restore(ID, &bench.disk, b"short", None, 0).unwrap_err();
        assert!(error.to_string().contains("the changelog of the store s"), "{error}");
        bench.state.drain_changelog().next().unwrap().key.to_vec()
    };
    let window = |duplicates| StoreKind::Window { size: 1, retention: 9, duplicates };
    assert_eq!(key_of(window(false)), &b"k\0\0\0\0\0\0\0\x01\0\0\0\0"[..]);
    assert_eq!(key_of(window(true)), &b"k\0\0\0\0\0\0\0\x01\0\0\0\x01"[..]);
    assert_eq!(key_of(StoreKind::Session { retention: 9 }), &b"k\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\x01"[..]);
}

#[test]
fn a_store_of_another_kind_is_not_opened() {
    let mut bench = Bench::new(0, StoreSpec::new("s", StoreKind::KeyValue));
    bench.state.persist(&mut bench.disk).unwrap();
    let changed = [StoreSpec::new("s", StoreKind::Versioned { history: 1 })];
    assert!(matches!(State::open(&bench.disk, b"task", &changed, bench.budget), Err(StoreError::Corrupt(_))));
}
