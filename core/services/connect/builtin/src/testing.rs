//! Runs a task without a worker.

use std::time::Duration;

use klamm_connect_api::{Call, Config, Cx, Data, Record, SinkRecord, TaskContext, TaskId, Value};
use klamm_service::{CallId, Effect, Environment, Instance, MemoryStore, Now, Rng, Timestamp};

pub(crate) struct Bench {
    environment: Environment<Call>,
    store: MemoryStore,
    now: Now,
}

impl Bench {
    pub(crate) fn new() -> Self {
        Self {
            environment: Environment::new(Instance::new(Default::default()), Rng::new(1)),
            store: MemoryStore::default(),
            now: Now { monotonic: Timestamp(0), wall_ms: 7 },
        }
    }

    pub(crate) fn cx(&mut self) -> Cx<'_> {
        self.environment.cx(self.now, &mut self.store)
    }

    pub(crate) fn pass(&mut self, seconds: u64) {
        self.now.monotonic = self.now.monotonic.after(Duration::from_secs(seconds));
    }

    /// The calls since the last time.
    pub(crate) fn calls<T: Clone + 'static>(&mut self) -> Vec<(CallId, T)> {
        let calls = self.environment.take_effects().into_iter().filter_map(|effect| match effect {
            Effect::Call(id, call) => Some((id, call.get::<T>().unwrap().clone())),
            _ => None,
        });
        calls.collect()
    }
}

pub(crate) fn config(pairs: &[(&str, &str)]) -> Config {
    pairs.iter().map(|&(key, value)| (key.into(), value.into())).collect()
}

pub(crate) fn context(pairs: &[(&str, &str)]) -> TaskContext {
    let mut context = TaskContext::new(TaskId { connector: "c".into(), task: 0 }, config(pairs));
    context.access.directories.push("/data".into());
    context
}

pub(crate) fn consumed(partition: i32, offset: i64, value: Value) -> SinkRecord {
    SinkRecord::new(
        Record::new("t".into(), Data::default(), Data::schemaless(value)),
        "t".into(),
        partition,
        offset,
    )
}
