//! A broker's schema validator: whether each record of a batch has a schema of its subject.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use klamm_common::schema_validation::{PartRule, STRATEGIES, SchemaCheck, SchemaVerdict};
use klamm_schema::DataError;
use klamm_schema::framing::{KEY_HEADER, SchemaId, VALUE_HEADER};
use klamm_service::{Cx, Event, Input, Timestamp, isolate};
use klamm_wire::batch::BatchView;

use crate::{Error, Reader, Registry, Settings, SubjectNameStrategy};

/// How long a batch waits for the registry. Later requests of its connection wait behind it.
const WAIT_MS: i64 = 5_000;
/// The size of all batches that wait. A further one fails at once.
const WAITING_BYTES: usize = 256 << 20;
/// The invalid records that a verdict names.
const FAULTS_MAX: usize = 100;
/// The size of [`Validator::accepted`]. When it is full, it is emptied.
const ACCEPTED_MAX: usize = 100_000;
/// The least time between two warnings.
const WARNING_MS: i64 = 10_000;

/// Each submitted batch gets exactly one verdict. A batch that waits for the registry delays no other.
#[derive(Clone, Debug)]
pub struct Validator {
    registry: Registry,
    /// Ids with their subjects, and when the registry must confirm them again. During an outage they stay valid.
    accepted: BTreeMap<(SchemaId, String), Timestamp>,
    refresh: std::time::Duration,
    waiting: VecDeque<Batch>,
    waiting_bytes: usize,
    verdicts: Vec<(u64, SchemaVerdict)>,
    warns_at: Timestamp,
}

#[derive(Clone, Debug)]
struct Batch {
    token: u64,
    check: SchemaCheck,
    arrived: Timestamp,
}

/// The keys or the values of a batch.
struct Part {
    is_key: bool,
    strategy: SubjectNameStrategy,
    /// The last schema that was in its subject. Most batches have only one.
    accepted: Option<(SchemaId, Option<Arc<Reader>>)>,
}

impl Part {
    fn new(is_key: bool, rule: PartRule) -> Option<Self> {
        let strategy = SubjectNameStrategy::from_name(STRATEGIES[usize::from(rule.strategy)])
            .expect("both know the same strategies");
        rule.is_validated.then_some(Self { is_key, strategy, accepted: None })
    }
}

impl Validator {
    /// A validator with an empty cache.
    pub fn new(settings: Settings) -> Self {
        Self {
            refresh: settings.latest_ttl,
            registry: Registry::new(settings),
            accepted: BTreeMap::new(),
            waiting: VecDeque::new(),
            waiting_bytes: 0,
            verdicts: Vec::new(),
            warns_at: Timestamp::default(),
        }
    }

    /// Starts a check. Its verdict has this token.
    pub fn submit(&mut self, cx: &mut Cx<'_, ()>, token: u64, check: SchemaCheck) {
        self.attempt(cx, Batch { token, check, arrived: cx.now.monotonic });
        self.drive(cx, &mut Input::Wake);
    }

    /// Takes the registry's responses, and ends the waits that are due.
    pub fn drive(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) {
        let is_due = |batch: &&Batch| batch.arrived.after_ms(WAIT_MS) <= cx.now.monotonic;
        let due = self.waiting.iter().take_while(is_due).count();
        let count = if self.registry.drive(cx, input) { self.waiting.len() } else { due };
        for batch in Vec::from_iter(self.waiting.drain(..count)) {
            self.waiting_bytes -= batch.check.batch.len();
            self.attempt(cx, batch);
        }
    }

    /// When to call [`Validator::drive`] without another input.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        self.waiting.front().map(|batch| batch.arrived.after_ms(WAIT_MS))
    }

    /// The new verdicts, each with the token of its batch.
    pub fn take_verdicts(&mut self) -> Vec<(u64, SchemaVerdict)> {
        std::mem::take(&mut self.verdicts)
    }

    fn attempt(&mut self, cx: &mut Cx<'_, ()>, batch: Batch) {
        let may_wait =
            cx.now.monotonic < batch.arrived.after_ms(WAIT_MS) && self.waiting_bytes < WAITING_BYTES;
        let verdict = match isolate(|| self.faults(cx, &batch))
            .unwrap_or_else(|panic| Ok(vec![(0, panic.to_string())]))
        {
            Ok(faults) if faults.is_empty() => SchemaVerdict::Valid,
            Ok(faults) => SchemaVerdict::Invalid(faults),
            Err(Error::Pending) if may_wait => {
                self.waiting_bytes += batch.check.batch.len();
                return self.waiting.push_back(batch);
            }
            Err(error) => {
                if self.warns_at <= cx.now.monotonic {
                    self.warns_at = cx.now.monotonic.after_ms(WARNING_MS);
                    cx.observe(
                        Event::warn("cannot validate schemas")
                            .with("topic", batch.check.topic)
                            .with("reason", error.to_string()),
                    );
                }
                SchemaVerdict::Unavailable(error.to_string())
            }
        };
        self.verdicts.push((batch.token, verdict));
    }

    /// After the first fault, it ends at a record that needs the registry. So arbitrary bytes cause only a few requests.
    fn faults(&mut self, cx: &mut Cx<'_, ()>, batch: &Batch) -> Result<Vec<(i32, String)>, Error> {
        const INSPECTED: &str = "the broker has inspected the batch";
        let view = BatchView::parse_first(&batch.check.batch).expect(INSPECTED);
        let records = match view.records_decompressed(i32::MAX as usize) {
            Ok(records) => records,
            Err(error) => return Ok(vec![(0, error.to_string())]),
        };
        let mut parts = [Part::new(true, batch.check.rules.key), Part::new(false, batch.check.rules.value)];

        let mut faults = Vec::new();
        for (index, record) in (0..).zip(records) {
            let record = record.expect(INSPECTED);
            let result = parts.iter_mut().flatten().try_for_each(|part| {
                let (side, bytes, header) = if part.is_key {
                    ("key", &record.key, KEY_HEADER)
                } else {
                    ("value", &record.value, VALUE_HEADER)
                };
                let header = record
                    .headers
                    .iter()
                    .rfind(|(name, _)| **name == *header)
                    .and_then(|(_, value)| value.as_deref());
                bytes
                    .as_ref()
                    .map_or(Ok(()), |bytes| self.check(cx, batch, part, bytes, header))
                    .map_err(|error| (side, error))
            });
            match result {
                Ok(()) => {}
                Err((side, error @ (Error::Data(_) | Error::Schema(_)))) if faults.len() < FAULTS_MAX => {
                    faults.push((index, format!("{side}: {error}")))
                }
                Err((_, error)) if faults.is_empty() => return Err(error),
                Err(_) => break,
            }
        }
        Ok(faults)
    }

    fn check(
        &mut self,
        cx: &mut Cx<'_, ()>,
        batch: &Batch,
        part: &mut Part,
        bytes: &Bytes,
        header: Option<&[u8]>,
    ) -> Result<(), Error> {
        let (id, _) = SchemaId::read(header.unwrap_or(bytes))
            .ok_or_else(|| DataError::new("it does not start with a schema id"))?;
        let previous =
            part.accepted.as_ref().filter(|(accepted, _)| *accepted == id).map(|(_, reader)| reader);
        let needs_schema = batch.check.rules.validates_payload || part.strategy != SubjectNameStrategy::Topic;
        if needs_schema && previous.is_none() && !self.registry.has_schema(cx, id, batch.arrived)? {
            return Err(DataError::new(format!("the registry has no schema {id}")).into());
        }

        let (reader, payload) =
            needs_schema.then(|| self.registry.reader(cx, "", bytes, header)).transpose()?.unzip();
        if previous
            .is_none_or(|previous| previous.as_ref().map(Arc::as_ptr) != reader.as_ref().map(Arc::as_ptr))
        {
            let subject = part.strategy.subject(
                &batch.check.topic,
                part.is_key,
                reader.as_ref().and_then(|it| it.record_name.as_deref()),
            );
            let subject = subject.ok_or_else(|| DataError::new(format!("schema {id} has no record name")))?;
            self.require_member(cx, (id, subject), batch.arrived)?;
            part.accepted = Some((id, reader.clone()));
        }

        match reader.zip(payload).filter(|_| batch.check.rules.validates_payload) {
            Some((reader, payload)) => Ok(reader.codec.check(payload)?),
            None => Ok(()),
        }
    }

    fn require_member(
        &mut self,
        cx: &mut Cx<'_, ()>,
        key: (SchemaId, String),
        arrived: Timestamp,
    ) -> Result<(), Error> {
        let ((id, subject), due) = (&key, self.accepted.get(&key).copied());
        if due.is_some_and(|due| cx.now.monotonic < due) {
            return Ok(());
        }

        let may_wait = cx.now.monotonic < arrived.after_ms(WAIT_MS);
        let is_member = match self.registry.version_of(cx, subject, *id, arrived) {
            Err(Error::Pending) if may_wait => return Err(Error::Pending),
            Err(_) if due.is_some() => true,
            result => result?.is_some(),
        };
        if !is_member {
            self.accepted.remove(&key);
            return Err(
                DataError::new(format!("schema {id} is not registered under the subject {subject}")).into()
            );
        }
        if self.accepted.len() >= ACCEPTED_MAX {
            self.accepted.clear();
        }
        self.accepted.insert(key, cx.now.monotonic.after(self.refresh));
        Ok(())
    }
}
