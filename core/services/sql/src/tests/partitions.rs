//! The test driver has one partition. These tests have several, so a record must be repartitioned to meet its state.

use std::collections::{BTreeMap, VecDeque};

use klamm_client::partitioner::partition_for_key;
use klamm_common::rng::Rng;
use klamm_schema::Value;
use klamm_service::MemoryStore;
use klamm_sql_formats::MemoryRegistry;
use klamm_streams_core::{Io, Offer, Output, RawRecord, SerdeContext, Task, TaskConfig};

use super::Session;
use crate::{Plan, ProcessingLog, PullInput, Source};

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Produced {
    topic: String,
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
    partition: i32,
}

/// Runs the query of `O` on seeded input, and returns all that it writes.
fn run(session: &Session, partitions: i32) -> Vec<Produced> {
    let query = session.catalog.creator("O").unwrap();
    let plan = query.topology(&ProcessingLog::off()).unwrap().plan("test");
    let (disk, registry, mut output) = (MemoryStore::new(), MemoryRegistry::default(), Output::default());
    let mut config = TaskConfig::default();
    config.budget.cache_bytes = 0;
    let mut tasks = Vec::new();
    for (part, partition) in
        plan.subtopologies.iter().flat_map(|part| (0..partitions).map(move |it| (part, it)))
    {
        let mut task = Task::open(part, partition, config.clone(), &disk, &[tasks.len() as u8]).unwrap();
        task.start(&mut Io::new(&disk, &mut output, 0)).unwrap();
        tasks.push((partition, task));
    }
    let (mut rng, mut produced) = (Rng::new(1), Vec::new());
    for _ in 0..40 {
        let source = &query.sources[rng.below(query.sources.len() as u64) as usize];
        let mut waiting = VecDeque::from([input(source, &mut rng, &registry, partitions)]);
        while let Some(record) = waiting.pop_front() {
            for (_, task) in tasks.iter_mut().filter(|(partition, _)| *partition == record.partition) {
                let mut io = Io::new(&disk, &mut output, 0);
                io.resources = &registry;
                process(task, &mut io, &record);
            }
            waiting.extend(std::mem::take(&mut output).iter().map(|record| Produced {
                topic: record.topic.to_string(),
                key: record.key.map(Vec::from),
                value: record.value.map(Vec::from),
                partition: record.partition(partitions).unwrap_or(0),
            }));
            produced.push(record);
        }
    }
    produced
}

fn process(task: &mut Task, io: &mut Io<'_>, record: &Produced) {
    let Some(input) = task.subtopology().inputs.iter().position(|input| *input.topic == record.topic) else {
        return;
    };
    let raw =
        RawRecord { key: record.key.as_deref(), value: record.value.as_deref(), ..RawRecord::default() };
    assert!(matches!(task.offer(io, input, raw).unwrap(), Offer::Ready(_)));
    task.process(io, input).unwrap();
}

fn input(source: &Source, rng: &mut Rng, registry: &MemoryRegistry, partitions: i32) -> Produced {
    let [mut key, mut value] = [Vec::new(), Vec::new()];
    let mut row = || [Value::Int32(rng.below(8) as i32)];
    source.key.codec().unwrap().write(&SerdeContext::key(&source.topic, registry), &row(), &mut key).unwrap();
    source
        .value
        .codec()
        .unwrap()
        .write(&SerdeContext::value(&source.topic, registry), &row(), &mut value)
        .unwrap();
    let (partition, value) = (partition_for_key(&key, partitions), Some(value).filter(|_| rng.below(8) > 0));
    Produced { topic: source.topic.clone(), key: Some(key), value, partition }
}

/// The values of each key of the result, in order.
fn results(produced: &[Produced]) -> BTreeMap<&Option<Vec<u8>>, Vec<&Option<Vec<u8>>>> {
    let mut results = BTreeMap::<_, Vec<_>>::new();
    for record in produced.iter().filter(|record| record.topic == "O") {
        results.entry(&record.key).or_default().push(&record.value);
    }
    results
}

/// Checks that a pull query looks for each key in the partition that has stored it.
fn check_lookups(session: &Session, produced: &[Produced], partitions: i32) {
    for key in 0..8 {
        let Ok(Plan::Pull(query)) = session.plan(&format!("SELECT * FROM o WHERE id = {key}")) else {
            panic!()
        };
        let PullInput::Table(table) = &query.input else { return };
        let Some(bytes) = &table.reads[0].partition_key else { return };
        let changelog = format!("test-{}-changelog", table.store);
        let mut stored = produced.iter().filter(|it| it.topic == changelog && it.key == table.reads[0].key);
        assert!(stored.all(|record| record.partition == partition_for_key(bytes, partitions)));
    }
}

#[test]
fn results_do_not_depend_on_the_number_of_partitions() {
    let queries = [
        "STREAM o WITH (key_format='KAFKA') AS SELECT s.k id, t.v FROM s JOIN t ON s.k = t.k",
        "STREAM o WITH (key_format='KAFKA') AS SELECT s.v id, t.v FROM s LEFT JOIN t ON s.v = t.k",
        "STREAM o WITH (key_format='KAFKA') AS SELECT a.k id, t.v FROM s a JOIN s b WITHIN 1 DAY ON a.k = b.v JOIN t ON b.k = t.k PARTITION BY a.k",
        "TABLE o WITH (key_format='KAFKA') AS SELECT ROWKEY id, t.v, u.v FROM u FULL JOIN t ON u.k = t.k",
        "TABLE o WITH (key_format='KAFKA') AS SELECT u.k id, t.v, w.v FROM u JOIN t ON u.v = t.k JOIN t w ON u.k = w.k",
        "TABLE o WITH (key_format='KAFKA') AS SELECT s.k id, SUM(t.v) FROM s JOIN t ON s.k = t.k GROUP BY s.k",
        "TABLE o WITH (key_format='KAFKA') AS SELECT v id, SUM(k) FROM u GROUP BY v",
    ];
    for (left, right) in
        [("KAFKA", "KAFKA"), ("JSON", "KAFKA"), ("AVRO", "JSON"), ("KAFKA", "AVRO"), ("AVRO", "AVRO")]
    {
        let declare = |kind, name, key, format| {
            format!(
                "CREATE {kind} {name} (k INT {key}, v INT) \
                 WITH (kafka_topic='{name}', key_format='{format}', value_format='JSON', partitions=3)"
            )
        };
        let sources = Session::after(&[
            &declare("STREAM", "s", "KEY", left),
            &declare("TABLE", "u", "PRIMARY KEY", left),
            &declare("TABLE", "t", "PRIMARY KEY", right),
        ]);
        for query in queries {
            let mut session = sources.clone();
            session.execute(&format!("CREATE {query}"));
            let (one, several) = (run(&session, 1), run(&session, 3));
            assert!(results(&one).len() > 2, "{query}");
            assert_eq!(results(&one), results(&several), "{left} {right} {query}");
            check_lookups(&session, &several, 3);
        }
    }
}
