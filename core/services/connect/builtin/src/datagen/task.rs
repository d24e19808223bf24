//! The task. A record depends only on its number and a seed, and its offset has both for the next one.

use std::sync::Arc;
use std::time::Duration;

use klamm_connect_api::{
    Call, Cx, Data, Error, Header, Input, Kind, Machine, Position, Record, Schema, Settings, SourceRecord,
    SourceTask, TaskContext, Value,
};
use klamm_schema::limits::SCHEMA_BYTES;
use klamm_service::{Event, Rng, Str, Timestamp};

use super::compiler::Template;
use super::{ITERATIONS, KEY_FIELD, MAX_INTERVAL, RANDOM_SEED, SCHEMA_FILENAME, Source, TASK_ID, TOPIC};
use crate::calls::{self, Chunk, FileCall, Location};

const GENERATION: &str = "task.generation";
const ITERATION: &str = "current.iteration";
/// The records of one poll, and the sum of their largest possible sizes.
const BATCH_RECORDS: u64 = 500;
const BATCH_SIZE: u64 = 1 << 20;

/// The state before a record.
#[derive(Clone, Copy, Debug)]
pub(super) struct Progress {
    /// The number of earlier runs of this task that have committed an offset.
    generation: i64,
    iteration: i64,
    seed: u64,
}

impl Progress {
    pub(super) fn from_offset(offset: &Position) -> Result<Self, Error> {
        let (generation, iteration) = (integer(offset, GENERATION)?, integer(offset, ITERATION)?);
        if [generation, iteration].iter().any(|count| !(0..1 << 62).contains(count)) {
            return Err(Error::new(format!("'{GENERATION}' and '{ITERATION}' must be between 0 and 2^62")));
        }
        Ok(Self { generation, iteration, seed: integer(offset, RANDOM_SEED)?.cast_unsigned() })
    }
}

pub(super) fn integer(position: &Position, name: &str) -> Result<i64, Error> {
    let value = position.iter().find(|(key, _)| **key == *name).and_then(|(_, value)| value.as_i64());
    value.ok_or_else(|| Error::new(format!("The key '{name}' is missing or not an integer")))
}

#[derive(Clone, Debug)]
pub(super) struct DatagenTask {
    topic: Str,
    id: i64,
    partition: Arc<Position>,
    /// `None` until the file is read.
    template: Option<Template>,
    key_field: Option<String>,
    interval_ms_max: u64,
    iterations: i64,
    progress: Progress,
    /// The end of the pause before the next record.
    due: Option<Timestamp>,
    is_stopped: bool,
    /// Shared by all records: the names of headers and of the fields of offsets, and the schemas of headers and of a null key.
    names: [Str; 4],
    long: Schema,
    no_key: Data,
}

impl DatagenTask {
    pub(super) fn new(
        cx: &mut Cx<'_>,
        settings: &Settings,
        source: Source,
        context: &TaskContext,
    ) -> Result<Self, Error> {
        let id = i64::from(context.id.task);
        let partition: Position = vec![(TASK_ID.into(), id.into())];
        let progress = match context.offsets.get(&partition) {
            Some(offset) => Progress::from_offset(offset)?,
            None => {
                let base = settings.integer(RANDOM_SEED).map_or_else(|| cx.rng.bits(), i64::cast_unsigned);
                Progress { generation: 0, iteration: 0, seed: Rng::new(base).bits() ^ id.cast_unsigned() }
            }
        };
        let template = match source {
            Source::Known(template) => Some(template),
            Source::File(path) => {
                let file = Location::new(path, &context.access);
                cx.call(Call::new(FileCall::Read { file, position: 0, bytes_max: SCHEMA_BYTES + 1 }));
                None
            }
        };
        Ok(Self {
            topic: settings.text(TOPIC).unwrap_or_default().into(),
            id,
            partition: Arc::new(partition),
            template,
            key_field: settings.text(KEY_FIELD).filter(|name| !name.is_empty()).map(str::to_owned),
            interval_ms_max: settings.integer(MAX_INTERVAL).and_then(|ms| ms.try_into().ok()).unwrap_or(0),
            iterations: settings.integer(ITERATIONS).filter(|count| *count > 0).unwrap_or(i64::MAX),
            progress,
            due: None,
            is_stopped: false,
            names: [GENERATION, TASK_ID, ITERATION, RANDOM_SEED].map(Str::from),
            long: Schema::new(Kind::Int64),
            no_key: Data::new(Schema::optional(Kind::String), Value::Null),
        })
    }

    fn on_read(&mut self, chunk: Option<Chunk>) -> Result<(), Error> {
        let bytes = chunk.ok_or_else(|| super::invalid(SCHEMA_FILENAME, "the file does not exist"))?.bytes;
        let text =
            str::from_utf8(&bytes).map_err(|_| super::invalid(SCHEMA_FILENAME, "the file is not UTF-8"))?;
        self.template = Some(Template::new(SCHEMA_FILENAME, text, self.key_field.as_deref())?);
        Ok(())
    }

    fn next(&mut self, template: &Template) -> Result<SourceRecord, Error> {
        let Progress { generation, iteration, seed } = self.progress;
        let mut rng = Rng::new(seed);
        let value = template.generator.generate(&mut rng, iteration)?;
        let key = match (template.key_field, &value) {
            (Some(at), Value::Struct(values)) => {
                Data::new(template.schema.fields()[at].schema.clone(), values[at].clone())
            }
            _ => self.no_key.clone(),
        };
        let mut record = Record::new(self.topic.clone(), key, Data::new(template.schema.clone(), value));
        let header = |(name, number): (&Str, i64)| Header {
            name: name.clone(),
            data: Data::new(self.long.clone(), Value::Int64(number)),
        };
        record.headers = self.names.iter().zip([generation, self.id, iteration]).map(header).collect();
        self.progress = Progress { generation, iteration: iteration + 1, seed: rng.bits() };
        let offset = [(0, generation + 1), (2, iteration + 1), (3, self.progress.seed.cast_signed())];
        let offset = offset.map(|(name, number)| (self.names[name].clone(), number.into()));
        Ok(SourceRecord::new(record, Arc::clone(&self.partition), offset.into()))
    }
}

impl Machine for DatagenTask {
    fn handle(&mut self, cx: &mut Cx<'_>, input: Input) -> Result<(), Error> {
        match input {
            Input::Reply(_, reply) => self.on_read(calls::content(reply)?)?,
            Input::Stop => (self.is_stopped, self.due) = (true, None),
            _ => {}
        }
        self.due.take_if(|due| *due <= cx.now.monotonic);
        Ok(())
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.due
    }
}

impl SourceTask for DatagenTask {
    fn poll(&mut self, cx: &mut Cx<'_>, into: &mut Vec<SourceRecord>) -> Result<(), Error> {
        let Some(template) = self.template.clone().filter(|_| !self.is_stopped) else { return Ok(()) };
        for _ in 0..(BATCH_SIZE / template.size_max).clamp(1, BATCH_RECORDS) {
            if self.due.is_some() || self.progress.iteration >= self.iterations {
                break;
            }
            into.push(self.next(&template)?);
            let pause_ms = cx.rng.below(self.interval_ms_max.max(1));
            if self.progress.iteration == self.iterations {
                cx.observe(
                    Event::info("the task has generated all its records").with("records", self.iterations),
                );
            } else if pause_ms > 0 {
                self.due = Some(cx.now.monotonic.after(Duration::from_millis(pause_ms)));
            }
        }
        Ok(())
    }
}
