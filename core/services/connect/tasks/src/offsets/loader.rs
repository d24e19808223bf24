//! Reads the offsets of one connector from its stores.

use klamm_client::consumer::Isolation;
use klamm_connect_api::offset_file::{Entries, OffsetFileCall};
use klamm_connect_api::{Cx, Error, Input, Payload};
use klamm_service::state_topic::{StateEvent, StateRecord, StateTopic};
use klamm_service::{CallId, Timestamp, earliest};

use super::{Store, Stored, Stores, TopicStore, key_prefix};
use crate::clients::check_refusal;
use crate::flaw::Flaw;
use crate::job::{AT_ONCE, RECORDS_PER_TURN};
use crate::topics::TopicCreator;

/// Reads each store to its end. The end of a topic includes the transactions that are open, so it waits for their outcome.
#[derive(Clone, Debug)]
pub(crate) struct Loader {
    prefix: Vec<u8>,
    client_id: String,
    /// The stores that are not read yet. The last one is next.
    stores: Vec<Store>,
    reading: Option<Reading>,
    creator: Option<TopicCreator>,
    /// Whether a stale end of a topic has to be ruled out.
    is_exact: bool,
    stored: Stored,
    flaw: Option<Flaw>,
}

#[derive(Clone, Debug)]
enum Reading {
    File(CallId),
    Topic(Box<StateTopic>, Box<TopicStore>),
}

impl Loader {
    pub(crate) fn new(connector: &str, stores: &Stores, flaw: Option<Flaw>) -> Self {
        Self {
            prefix: key_prefix(connector),
            client_id: format!("connector-offsets-{connector}"),
            stores: [&stores.primary].into_iter().chain(&stores.secondary).cloned().collect(),
            reading: None,
            creator: None,
            is_exact: false,
            stored: Stored::default(),
            flaw,
        }
    }

    /// Makes it write a barrier to each topic, so that the result has every commit before this call.
    ///
    /// A task that trusted a stale end would miss the last commit of its predecessor, and write records twice. The barrier is a
    /// tombstone for `["CONNECTOR",null]`, which Kafka's workers ignore too.
    pub(crate) fn exact(self, is_exact: bool) -> Self {
        Self { is_exact, ..self }
    }

    /// Gives the result once, when all stores are read. Its clients are closed by then.
    pub(crate) fn drive(&mut self, cx: &mut Cx<'_>, input: &mut Input) -> Result<Option<Stored>, Error> {
        TopicCreator::drive(&mut self.creator, cx, input)?;
        if self.read(cx, input)?
            && let Some(Reading::Topic(reader, _)) = self.reading.take()
        {
            reader.close(cx);
        }
        if self.reading.is_some() || self.creator.is_some() {
            return Ok(None);
        }
        match self.stores.pop() {
            Some(store) => self.open(cx, store).map(|()| None),
            None => Ok(Some(std::mem::take(&mut self.stored))),
        }
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        let reader = match &self.reading {
            Some(Reading::Topic(reader, _)) => reader.next_deadline(),
            Some(Reading::File(_)) => None,
            None => self.creator.is_none().then_some(AT_ONCE),
        };
        earliest([reader, TopicCreator::next_deadline(&self.creator)])
    }

    fn open(&mut self, cx: &mut Cx<'_>, store: Store) -> Result<(), Error> {
        self.reading = Some(match store {
            Store::File(path) => Reading::File(cx.call(Payload::new(OffsetFileCall::Read(path)))),
            Store::Topic(store) => {
                let access = store.consumer.access(cx, &self.client_id)?;
                let mut topic = StateTopic::open_with(cx, &access, store.topic.name.clone(), |config| {
                    config.max_records = RECORDS_PER_TURN;
                    if Flaw::ReadsAbortedOffsets.is_on(self.flaw) {
                        config.isolation = Isolation::ReadUncommitted;
                    }
                });
                if self.is_exact {
                    let mut writer = store.producer.writer(cx, &self.client_id)?;
                    let key = Some([&self.prefix[..], b"null]"].concat().into());
                    writer.barrier = Some(StateRecord { key, ..StateRecord::default() });
                    topic.enable_writes(writer);
                }
                if store.is_own {
                    self.creator = Some(creator(cx, &store, &self.client_id)?);
                }
                Reading::Topic(Box::new(topic), store)
            }
        });
        Ok(())
    }

    /// Returns whether the current store is read.
    fn read(&mut self, cx: &mut Cx<'_>, input: &mut Input) -> Result<bool, Error> {
        let rank = usize::from(self.stores.is_empty());
        let (reader, store) = match (&mut self.reading, &*input) {
            (Some(Reading::Topic(reader, store)), _) => (reader, store),
            (Some(Reading::File(call)), Input::Reply(id, result)) if call == id => {
                let reply =
                    result.as_ref().map_err(|error| Error::new(format!("Cannot read offsets: {error}")))?;
                let entries =
                    reply.get::<Entries>().ok_or_else(|| Error::new("The host cannot read offsets files"))?;
                let own = entries.iter().filter(|(key, _)| key.starts_with(&self.prefix));
                own.for_each(|(key, value)| self.stored.apply(key, Some(value), (rank, 0)));
                return Ok(true);
            }
            _ => return Ok(false),
        };
        reader.drive(cx, input);
        check_refusal(reader.take_refusal())?;
        let name = &store.topic.name;
        let failure = |reason: String| Error::new(format!("Cannot read the offsets topic {name}: {reason}"));
        while let Some(event) = reader.event(cx) {
            match event {
                StateEvent::Records(records) => {
                    for record in records {
                        let Some(key) = record.key.filter(|key| key.starts_with(&self.prefix)) else {
                            continue;
                        };
                        self.stored.apply(&key, record.value.as_deref(), (rank, record.timestamp_ms));
                    }
                }
                StateEvent::Loaded if self.is_exact => reader.claim(cx),
                StateEvent::Loaded | StateEvent::ReadBack => return Ok(true),
                StateEvent::Replaced => return Err(failure("it was deleted and created again".into())),
                StateEvent::Unreadable(error) if error.is_missing() && self.creator.is_none() => {
                    self.creator = Some(creator(cx, store, &self.client_id)?);
                }
                StateEvent::Unreadable(error) if error.is_retriable() => {}
                StateEvent::Unreadable(error) => return Err(failure(error.to_string())),
                StateEvent::WriteFailed(failure) => {
                    return Err(Error::new(format!(
                        "Cannot write to the offsets topic {name}: {}",
                        failure.error
                    )));
                }
                StateEvent::Advanced | StateEvent::Committed(_) => {}
            }
        }
        Ok(false)
    }
}

fn creator(cx: &mut Cx<'_>, store: &TopicStore, client_id: &str) -> Result<TopicCreator, Error> {
    TopicCreator::compacted(cx, &store.admin, client_id, store.topic.clone())
}
