//! Runs a task of the sink without a worker.

use std::collections::VecDeque;
use std::time::Duration;

use klamm_connect_api::{
    Call, Error, Input, Reply, SinkProgress, SinkRecord, SinkTask, Task, TaskContext, TaskId,
};
use klamm_connect_database::SqlCall;
use klamm_connect_jdbc::{Flaw, classes_with};
use klamm_service::{CallError, CallId, Effect, Environment, Instance, MemoryStore, Now, Rng, Timestamp};

/// A task of the sink, whose calls the owner executes.
#[derive(Debug)]
pub struct SinkDriver {
    environment: Environment<Call>,
    store: MemoryStore,
    now: Now,
    task: Box<dyn SinkTask>,
    calls: VecDeque<(CallId, SqlCall)>,
    /// All progress so far.
    pub progress: SinkProgress,
}

impl SinkDriver {
    /// Starts a task of the first class whose name contains `vendor`.
    ///
    /// # Errors
    /// The configuration is invalid.
    pub fn new(vendor: &str, config: &[(&str, &str)], flaw: Option<Flaw>) -> Result<Self, Error> {
        let mut environment = Environment::new(Instance::new(Default::default()), Rng::new(1));
        let (mut store, now) = (MemoryStore::default(), Now { monotonic: Timestamp(0), wall_ms: 0 });
        let config = config.iter().map(|&(key, value)| (key.into(), value.into())).collect();
        let context = TaskContext::new(TaskId { connector: "sink".into(), task: 0 }, config);
        let class = classes_with(flaw).into_iter().find(|class| class.name().contains(vendor));
        let task =
            class.map(|class| class.task(&mut environment.cx(now, &mut store), context)).transpose()?;
        let Some(Task::Sink(task)) = task else { return Err(Error::new("there is no such sink")) };
        Ok(Self { environment, store, now, task, calls: VecDeque::new(), progress: SinkProgress::default() })
    }

    /// Gives the task records.
    ///
    /// # Errors
    /// The task has failed, as for the other methods.
    pub fn put(&mut self, records: Vec<SinkRecord>) -> Result<(), Error> {
        self.task.put(&mut self.environment.cx(self.now, &mut self.store), records)?;
        self.collect();
        Ok(())
    }

    /// The next call. Time passes until the task makes one, or has nothing to do.
    pub fn next_call(&mut self) -> Result<Option<(CallId, SqlCall)>, Error> {
        while let Some(deadline) = self.task.next_deadline().filter(|_| self.calls.is_empty()) {
            self.now.monotonic = deadline.max(self.now.monotonic).after(Duration::from_millis(1));
            self.handle(Input::Wake)?;
        }
        Ok(self.calls.pop_front())
    }

    /// Delivers the result of a call.
    pub fn reply(&mut self, id: CallId, result: Result<Reply, CallError>) -> Result<(), Error> {
        self.handle(Input::Reply(id, result))
    }

    /// Writes records, and executes all calls with `execute`.
    pub fn write(
        &mut self,
        records: Vec<SinkRecord>,
        mut execute: impl FnMut(SqlCall) -> Reply,
    ) -> Result<(), Error> {
        self.put(records)?;
        while let Some((id, call)) = self.next_call()? {
            self.reply(id, Ok(execute(call)))?;
        }
        Ok(())
    }

    fn handle(&mut self, input: Input) -> Result<(), Error> {
        self.task.handle(&mut self.environment.cx(self.now, &mut self.store), input)?;
        self.collect();
        Ok(())
    }

    fn collect(&mut self) {
        for effect in self.environment.take_effects() {
            if let Effect::Call(id, call) = effect {
                self.calls.extend(call.get::<SqlCall>().map(|call| (id, call.clone())));
            }
        }
        let mut progress = SinkProgress::default();
        self.task.progress(&mut progress);
        self.progress.durable.extend(progress.durable);
        self.progress.rejected.extend(progress.rejected);
    }
}
