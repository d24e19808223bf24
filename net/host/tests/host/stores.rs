//! One contract for the store in memory and the one on disk.

use std::collections::BTreeMap;
use std::ops::RangeBounds;

use klamm_host::DiskStore;
use klamm_service::{Bytes, Direction, KeyRange, MemoryStore, Rng, Store};

use crate::client::get;
use crate::service::{builder, settings, start};

/// Compares random operations with two plain maps.
fn check_contract<S: Store>(mut store: S, crash: impl Fn(S) -> S) {
    let mut rng = Rng::new(1);
    let key =
        |rng: &mut Rng| (0..rng.below(4)).map(|_| [0, 1, 255][rng.below(3) as usize]).collect::<Bytes>();
    let (mut current, mut committed) = (BTreeMap::new(), BTreeMap::new());
    for step in 0..3_000_u32 {
        let (first, second) = (key(&mut rng), key(&mut rng));
        match rng.below(400) {
            0..120 => {
                let value = Bytes::copy_from_slice(&step.to_le_bytes()[..rng.below(5) as usize]);
                store.put(&first, &value).unwrap();
                current.insert(first, value);
            }
            120..180 => {
                store.delete(&first).unwrap();
                current.remove(&first);
            }
            180..240 => assert_eq!(store.get(&first).unwrap().as_ref(), current.get(&first), "step {step}"),
            240..250 => {
                store.commit().unwrap();
                committed = current.clone();
            }
            choice @ 250..255 => {
                if choice < 253 {
                    store.rollback().unwrap();
                } else {
                    store = crash(store);
                }
                current = committed.clone();
            }
            255 => {
                store.reset().unwrap();
                store = crash(store);
                (current, committed) = Default::default();
            }
            choice => {
                let all = KeyRange::all();
                let keys = match choice % 3 {
                    0 => all,
                    1 => KeyRange::prefix(&first),
                    _ => all.after(&first).before(&second),
                };
                let (direction, limit) =
                    ([Direction::Forward, Direction::Backward][step as usize % 2], rng.below(30));
                let mut expected: Vec<(Bytes, Bytes)> = current.clone().into_iter().collect();
                expected.retain(|(key, _)| RangeBounds::<[u8]>::contains(&keys.bounds(), &key[..]));
                if direction == Direction::Backward {
                    expected.reverse();
                }
                expected.truncate(limit as usize);
                assert_eq!(store.range(&keys, direction, limit as usize).unwrap(), expected, "step {step}");
            }
        }
    }
}

#[test]
fn the_store_in_memory_keeps_the_contract() {
    check_contract(MemoryStore::new(), |mut store| {
        store.crash();
        store
    });
}

#[test]
fn the_store_on_disk_keeps_the_contract() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("new/store.redb");
    check_contract(DiskStore::open(&file).unwrap(), |store| {
        drop(store);
        DiskStore::open(&file).unwrap()
    });
}

#[test]
fn a_corrupt_store_is_kept_and_starts_empty() {
    let directory = tempfile::tempdir().unwrap();
    let (file, files) = (directory.path().join("notes"), directory.path().join("notes.store"));
    let mut store = DiskStore::open(&file).unwrap();
    store.put(b"key", b"value").and_then(|()| store.commit()).unwrap();
    drop(store);

    std::fs::write(files.join("tree/version"), "damaged").unwrap();
    assert_eq!(DiskStore::open(&file).unwrap().get(b"key"), Ok(None));
    assert_eq!(std::fs::read(files.join("tree.corrupt-1/version")).unwrap(), b"damaged");
}

#[cfg(feature = "import-redb")]
#[test]
fn the_file_of_an_earlier_version_is_imported_completely_and_once() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("task-0.redb");
    let mut entries: BTreeMap<Bytes, Bytes> =
        (0..1_000).map(|number| (format!("key-{number}").into(), vec![7; number].into())).collect();
    entries.extend([(Bytes::new(), "empty key".into()), (vec![255; 100_000].into(), "long key".into())]);

    // An import that was interrupted has left an entry, which the earlier version has deleted since.
    let mut store = DiskStore::open(&file).unwrap();
    store.put(b"deleted", b"").and_then(|()| store.commit()).unwrap();
    drop(store);

    let database = redb::Database::create(&file).unwrap();
    let transaction = database.begin_write().unwrap();
    let mut table = transaction.open_table(redb::TableDefinition::<&[u8], &[u8]>::new("entries")).unwrap();
    entries.iter().for_each(|(key, value)| drop(table.insert(&**key, &**value).unwrap()));
    drop(table);
    transaction.commit().unwrap();
    drop(database);

    for key in ["first", "second"] {
        let mut store = DiskStore::open(&file).unwrap();
        let found = store.range(&KeyRange::all(), Direction::Forward, usize::MAX).unwrap();
        assert!(found.into_iter().eq(entries.clone()), "{key}");
        store.put(key.as_bytes(), b"new").and_then(|()| store.commit()).unwrap();
        entries.insert(key.into(), "new".into());
    }
    assert!(directory.path().join("task-0.redb.imported").exists());
}

#[cfg(feature = "import-redb")]
#[test]
fn a_corrupt_file_of_an_earlier_version_is_set_aside() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("store.redb");
    std::fs::write(&file, vec![7; 10_000]).unwrap();
    assert_eq!(DiskStore::open(&file).unwrap().get(b"key"), Ok(None));
    assert_eq!(std::fs::read(file.with_extension("corrupt")).unwrap(), vec![7; 10_000]);
}

#[tokio::test]
async fn a_restart_keeps_committed_state_and_a_second_host_cannot_share_it() {
    let directory = tempfile::tempdir().unwrap();
    let properties = [("state.dir", directory.path().to_str().unwrap())];
    let host = start(&properties).await;
    assert_eq!(get(&host, "/increment?commit").await.1, "1");
    assert_eq!(get(&host, "/increment").await.1, "2");
    let error = builder(settings(&properties)).start().await.unwrap().ready().await.unwrap_err();
    assert!(error.to_string().contains("the store of task 0"), "{error}");
    host.shutdown().await.unwrap();
    assert_eq!(get(&start(&properties).await, "/increment").await.1, "2");
}
