//! Runs tasks without a worker.

use std::collections::BTreeMap;

use bytes::Bytes;
use klamm_connect_api::{
    Access, Call, Config, ConnectorClass as _, Data, Error, Input, Record, Reply, SinkProgress, SinkRecord,
    SinkTask, Task, TaskContext, TaskId, Value,
};
use klamm_service::{CallError, CallId, Effect, Environment, Instance, MemoryStore, Now, Rng, Timestamp};
use proptest::test_runner::RngSeed;

use crate::calls::{ObjectCall, ObjectReply};
use crate::class::Sink;
use crate::config::Dialect;
use crate::model::Bucket;

/// 2024-12-30T23:45:00Z.
pub(crate) const TIME_MS: i64 = 1_735_602_300_000;

/// A property test with a fixed seed. `PROPTEST_CASES` overrides the number of cases.
pub(crate) fn cases(cases: u32) -> proptest::test_runner::Config {
    proptest::test_runner::Config {
        cases,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..Default::default()
    }
}

/// A valid configuration for a directory, with changes: `KEY=VALUE`, separated by `|`.
pub(crate) fn config(dialect: Dialect, changes: &str) -> Config {
    let base = match dialect {
        Dialect::Confluent => {
            "s3.bucket.name=b|store.url=file:///data|format.class=JsonFormat|flush.size=1000"
        }
        Dialect::Aiven => "aws.s3.bucket.name=b|aws.s3.endpoint=file:///data|file.compression.type=none",
    };
    let pairs = base.split('|').chain(changes.split('|')).filter_map(|pair| pair.split_once('='));
    pairs.map(|(key, value)| (key.into(), value.into())).collect()
}

pub(crate) fn access() -> Access {
    let mut access = Access::default();
    access.directories.push("/data".into());
    access
}

/// A record of the topic `t`, whose timestamp grows by a second with each offset.
pub(crate) fn record(partition: i32, offset: i64, value: Data) -> SinkRecord {
    let mut record = Record::new("t".into(), Data::default(), value);
    record.timestamp = Some(TIME_MS + offset * 1_000);
    SinkRecord::new(record, "t".into(), partition, offset)
}

/// A JSON object without a schema.
pub(crate) fn object<const N: usize>(fields: [(&str, Value); N]) -> Data {
    Data::schemaless(Value::Map(fields.map(|(name, value)| (name.into(), value)).into()))
}

/// The objects that are not journals.
pub(crate) fn data(bucket: &Bucket) -> BTreeMap<String, Bytes> {
    let objects = bucket.objects().filter(|(key, _)| !key.ends_with(".journal"));
    objects.map(|(key, bytes)| (key.to_owned(), bytes.clone())).collect()
}

pub(crate) struct Bench {
    pub(crate) task: Box<dyn SinkTask>,
    /// The calls that have no reply yet.
    pub(crate) calls: Vec<(CallId, ObjectCall)>,
    /// All that the task has reported.
    pub(crate) progress: SinkProgress,
    environment: Environment<Call>,
    store: MemoryStore,
    now: Now,
}

impl Bench {
    pub(crate) fn new(dialect: Dialect, changes: &str) -> Self {
        let mut environment = Environment::new(Instance::new(Default::default()), Rng::new(1));
        let (mut store, now) = (MemoryStore::default(), Now { monotonic: Timestamp(0), wall_ms: TIME_MS });
        let mut context =
            TaskContext::new(TaskId { connector: "c".into(), task: 0 }, config(dialect, changes));
        context.access = access();
        let task = Sink { dialect, flaw: None }.task(&mut environment.cx(now, &mut store), context).unwrap();
        let Task::Sink(task) = task else { panic!("it is a sink") };
        Self { task, calls: Vec::new(), progress: SinkProgress::default(), environment, store, now }
    }

    pub(crate) fn with(
        &mut self,
        action: impl FnOnce(&mut dyn SinkTask, &mut klamm_connect_api::Cx<'_>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        action(&mut *self.task, &mut self.environment.cx(self.now, &mut self.store))?;
        for effect in self.environment.take_effects() {
            if let Effect::Call(id, call) = effect {
                self.calls.push((id, call.get::<ObjectCall>().unwrap().clone()));
            }
        }
        let mut progress = SinkProgress::default();
        self.task.progress(&mut progress);
        self.progress.durable.extend(progress.durable);
        self.progress.rejected.extend(progress.rejected);
        Ok(())
    }

    pub(crate) fn put(&mut self, records: impl IntoIterator<Item = SinkRecord>) {
        self.with(|task, cx| task.put(cx, records.into_iter().collect())).unwrap();
    }

    pub(crate) fn flush(&mut self) {
        self.with(|task, cx| task.flush(cx)).unwrap();
    }

    pub(crate) fn pass(&mut self, millis: i64) {
        self.now = Now { monotonic: self.now.monotonic.after_ms(millis), wall_ms: self.now.wall_ms + millis };
        if self.task.next_deadline().is_some_and(|at| at <= self.now.monotonic) {
            self.with(|task, cx| task.handle(cx, Input::Wake)).unwrap();
        }
    }

    pub(crate) fn reply(&mut self, id: CallId, reply: Result<ObjectReply, CallError>) -> Result<(), Error> {
        self.with(|task, cx| task.handle(cx, Input::Reply(id, reply.map(Reply::new))))
    }

    /// Executes calls until there are none.
    pub(crate) fn settle(&mut self, bucket: &mut Bucket) -> Result<(), Error> {
        while let Some((id, call)) = self.calls.pop() {
            self.reply(id, bucket.execute(&call))?;
        }
        Ok(())
    }

    pub(crate) fn durable(&self, partition: i32) -> i64 {
        self.progress.durable.get(&("t".into(), partition)).copied().unwrap_or_default()
    }

    /// Writes records to a new bucket, and returns its objects.
    pub(crate) fn write(&mut self, records: impl IntoIterator<Item = SinkRecord>) -> BTreeMap<String, Bytes> {
        let mut bucket = Bucket::default();
        self.put(records);
        self.flush();
        self.settle(&mut bucket).unwrap();
        data(&bucket)
    }

    /// The offset and the reason of each rejected record.
    pub(crate) fn rejections(&self) -> Vec<(i64, &str)> {
        self.progress.rejected.iter().map(|(.., offset, error)| (*offset, error.message.as_str())).collect()
    }
}
