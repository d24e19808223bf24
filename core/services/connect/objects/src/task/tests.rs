use std::ops::Range;

use klamm_connect_api::{Data, SinkRecord, Value};
use klamm_service::{CallError, Metrics, Rng};
use proptest::prelude::*;

use crate::calls::ObjectCall;
use crate::config::Dialect::{Aiven, Confluent};
use crate::model::Bucket;
use crate::testing::{Bench, TIME_MS, cases, data, object, record};

const BY_FIELD: &str = "partitioner.class=FieldPartitioner|partition.field.name=f";

fn numbered(offset: i64) -> SinkRecord {
    record(0, offset, object([("n", Value::Int64(offset)), ("f", Value::Int64(offset % 3))]))
}

fn numbers(offsets: Range<i64>) -> impl Iterator<Item = SinkRecord> {
    offsets.map(numbered)
}

/// The numbers in all objects, sorted. Each object must be named after its first.
fn stored(bucket: &Bucket) -> Vec<i64> {
    let mut all = Vec::new();
    for (key, bytes) in data(bucket) {
        let lines = serde_json::Deserializer::from_slice(&bytes).into_iter::<serde_json::Value>();
        let numbers: Vec<i64> = lines.map(|line| line.unwrap()["n"].as_i64().unwrap()).collect();
        assert!(key.ends_with(&format!("+{:010}.json", numbers[0])), "{key} has {numbers:?}");
        all.extend(numbers);
    }
    all.sort_unstable();
    all
}

fn keys(changes: &str, records: impl IntoIterator<Item = SinkRecord>) -> Vec<String> {
    Bench::new(Confluent, changes).write(records).into_keys().collect()
}

#[test]
fn objects_have_the_names_of_the_original() {
    assert_eq!(
        keys("flush.size=2", numbers(7..10)),
        ["topics/t/partition=0/t+0+0000000007.json", "topics/t/partition=0/t+0+0000000009.json"]
    );
    assert_eq!(
        keys(&format!("{BY_FIELD},n|topics.dir=|s3.compression.type=gzip|file.delim=#"), numbers(4..5)),
        ["t/f=1/n=4/t#0#0000000004.json.gz"]
    );
    assert_eq!(
        keys(
            "partitioner.class=HourlyPartitioner|timezone=Asia/Tokyo|timestamp.extractor=Record",
            numbers(899..901)
        ),
        [
            "topics/t/year=2024/month=12/day=31/hour=08/t+0+0000000899.json",
            "topics/t/year=2024/month=12/day=31/hour=09/t+0+0000000900.json"
        ]
    );
    let by_day = "partitioner.class=DailyPartitioner|timestamp.extractor=RecordField|timestamp.field=a.b";
    let nested = object([("a", object([("b", "2001-02-03T23:00:00-02:00".into())]).value)]);
    assert_eq!(
        keys(by_day, [record(3, 0, nested)]),
        ["topics/t/year=2001/month=02/day=04/t+3+0000000000.json"]
    );
    assert_eq!(keys("rotate.interval.ms=3000|timestamp.extractor=Record", numbers(0..7)).len(), 3);
}

#[test]
fn a_template_names_objects_by_offset_or_by_key() {
    let keyed = |(offset, key): (i64, &str)| {
        let mut consumed = record(1, offset, Data::schemaless(offset.to_string().as_str().into()));
        consumed.record.key = Data::schemaless(key.into());
        consumed
    };
    let write = |changes: &str| {
        let changes = format!("format.output.fields.value.encoding=none|{changes}");
        let objects = Bench::new(Aiven, &changes).write([(5, "a"), (6, "../b"), (7, "a")].map(keyed));
        objects.into_iter().map(|(key, bytes)| format!("{key} {}", bytes.escape_ascii())).collect::<Vec<_>>()
    };
    assert_eq!(write("file.max.records=2"), ["t-1-5 5\\n6", "t-1-7 7"]);
    assert_eq!(write("aws_s3_prefix={{ utc_date }}/"), ["2024-12-30/t-1-00000000000000000005 5\\n6\\n7"]);
    assert_eq!(
        write(
            "file.name.template={{timestamp:unit=yyyy}}/{{topic}}/{{partition:padding=true}}-{{start_offset}}|timestamp.timezone=+01:00"
        ),
        ["2024/t/0000000001-5 5\\n6\\n7"]
    );
    assert_eq!(write("file.name.prefix=k/|file.name.template={{key}}"), ["k/..%2Fb 6", "k/a 7"]);
}

#[test]
fn idle_and_scheduled_files_are_written() {
    for (changes, wait_ms) in
        [("", 60_000), ("rotate.schedule.interval.ms=600000|klamm.rotate.idle.ms=-1", 300_000)]
    {
        let (mut bench, mut bucket) = (Bench::new(Confluent, changes), Bucket::default());
        bench.put(numbers(0..2));
        for (millis, durable) in [(0, 0), (wait_ms - 1, 0), (1, 2)] {
            bench.pass(millis);
            bench.settle(&mut bucket).unwrap();
            assert_eq!((bench.durable(0), stored(&bucket).len() as i64), (durable, durable));
        }
        assert_eq!(bench.task.next_deadline(), None);
    }
}

#[test]
fn a_bad_record_is_rejected_alone_and_again_after_a_restart() {
    let long = object([("f", "x".repeat(300).as_str().into())]);
    let bad = [Data::default(), object([]), object([("f", Value::Float64(0.5))]), long];
    let mut bucket = Bucket::default();
    for _ in 0..2 {
        let mut bench = Bench::new(Confluent, BY_FIELD);
        bench
            .put((0..).zip(bad.clone()).map(|(offset, value)| record(0, offset, value)).chain(numbers(4..6)));
        bench.flush();
        bench.settle(&mut bucket).unwrap();
        let reasons = ["value is null", "no field f", "type float64", "more than 255 bytes"];
        assert_eq!(bench.rejections().len(), reasons.len());
        assert!(bench.rejections().iter().all(|(offset, text)| text.contains(reasons[*offset as usize])));
        assert_eq!((stored(&bucket), bench.durable(0)), (vec![4, 5], 6));
    }
}

#[test]
fn a_new_topic_or_a_foreign_object_fails_the_task() {
    let mut bucket = Bucket::default();
    let mut run = |changes: &str, timestamp: i64| {
        let (mut bench, mut records) = (Bench::new(Confluent, changes), numbers(0..2).collect::<Vec<_>>());
        records.iter_mut().for_each(|consumed| consumed.record.timestamp = Some(timestamp));
        bench.put(records);
        bench.flush();
        bench.settle(&mut bucket).map(|()| data(&bucket).len()).map_err(|error| error.message)
    };
    assert_eq!(run("", TIME_MS), Ok(1));
    assert!(run("", TIME_MS + 1).unwrap_err().contains("topics/_klamm/c/t/0.journal"));
    assert_eq!(run("klamm.journal.dir=same-content", TIME_MS), Ok(1));
    assert!(run("klamm.journal.dir=x|flush.size=1", TIME_MS).unwrap_err().contains("exists already"));
    assert_eq!(run("klamm.journal.dir=x|klamm.overwrite=true", TIME_MS), Ok(2));
    assert_eq!(stored(&bucket), [0, 1]);
}

#[test]
fn the_buffer_bounds_any_number_of_partitions() {
    const BUFFER_BYTES: f64 = 50_000.0;
    let (mut bench, mut bucket) = (Bench::new(Confluent, "klamm.buffer.bytes=50000"), Bucket::default());
    for number in 0..3_000 {
        if !bench.task.is_ready() {
            bench.settle(&mut bucket).unwrap();
        }
        assert!(bench.task.is_ready());
        bench.put([record(
            number % 1_000,
            (number / 1_000).into(),
            object([("n", Value::Int32(number / 1_000))]),
        )]);
        let mut metrics = Metrics::default();
        bench.task.metrics(&mut metrics);
        let buffered = metrics.value("klamm_connect_s3_buffered_bytes", &[("connector", "c"), ("task", "0")]);
        assert!(buffered.unwrap() < BUFFER_BYTES + 1_000.0 && bench.calls.len() <= 18);
    }
    bench.flush();
    bench.settle(&mut bucket).unwrap();
    assert_eq!(stored(&bucket).len(), 3_000);
}

/// Several tasks consume the same partition, as zombies do. Each has its own partitioner and file size.
struct Rivals {
    rng: Rng,
    bucket: Bucket,
    /// With the next offset of each.
    tasks: Vec<(Bench, i64)>,
    /// Calls that may still take effect.
    late: Vec<ObjectCall>,
    committed: i64,
}

impl Rivals {
    const RECORDS: i64 = 40;

    fn start(&mut self) -> (Bench, i64) {
        let partitioner = [
            "",
            BY_FIELD,
            "partitioner.class=TimeBasedPartitioner|path.format=ss|partition.duration.ms=1000",
        ];
        let (partitioner, size) = (partitioner[self.rng.below(3) as usize], 1 + self.rng.below(12));
        let changes =
            format!("{partitioner}|flush.size={size}|klamm.rotate.idle.ms=900|klamm.buffer.bytes=4000");
        (Bench::new(Confluent, &changes), self.committed)
    }

    fn step(&mut self) {
        let (index, choice) = (self.rng.below(self.tasks.len() as u64) as usize, self.rng.below(100));
        let (bench, next) = &mut self.tasks[index];
        match choice {
            0..20 if bench.task.is_ready() => {
                let end = Self::RECORDS.min(*next + self.rng.below(4).cast_signed());
                bench.put(numbers(std::mem::replace(next, end)..end));
            }
            20..80 if !bench.calls.is_empty() => {
                let (id, call) = bench.calls.swap_remove(self.rng.below(bench.calls.len() as u64) as usize);
                let lost = Err(CallError::Unknown("lost".into()));
                let reply = match (&call, choice) {
                    (ObjectCall::Request(..), 20..26) => self.bucket.execute(&call).and(lost),
                    (ObjectCall::Request(..), 26..32) => {
                        self.late.push(call);
                        lost
                    }
                    _ => self.bucket.execute(&call),
                };
                bench.reply(id, reply).unwrap();
            }
            80..90 => bench.pass(self.rng.below(1_500).cast_signed()),
            90..94 => self.committed = self.committed.max(bench.durable(0)),
            94..98 if !self.late.is_empty() => {
                let call = self.late.swap_remove(self.rng.below(self.late.len() as u64) as usize);
                self.bucket.execute(&call).unwrap();
            }
            98 => {
                self.late.extend(bench.calls.drain(..).map(|(_, call)| call));
                self.tasks[index] = self.start();
            }
            _ => {}
        }
    }
}

proptest! {
    #![proptest_config(cases(100))]

    #[test]
    fn each_record_is_in_one_object_whatever_rival_tasks_do(seed: u64, steps in 0..800) {
        let (bucket, tasks, late) = Default::default();
        let mut rivals = Rivals { rng: Rng::new(seed), bucket, tasks, late, committed: 0 };
        rivals.tasks = vec![rivals.start(), rivals.start(), rivals.start()];
        (0..steps).for_each(|_| rivals.step());
        prop_assert!(stored(&rivals.bucket).starts_with(&Vec::from_iter(0..rivals.committed)));

        let (mut last, from) = rivals.start();
        last.put(numbers(from..Rivals::RECORDS));
        last.flush();
        last.settle(&mut rivals.bucket).unwrap();
        for call in &rivals.late {
            rivals.bucket.execute(call).unwrap();
        }
        prop_assert_eq!(last.durable(0).max(from), Rivals::RECORDS);
        prop_assert_eq!(stored(&rivals.bucket), Vec::from_iter(0..Rivals::RECORDS));
    }
}
