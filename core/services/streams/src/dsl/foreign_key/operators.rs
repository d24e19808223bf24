//! The operators of a foreign-key join.

use std::sync::Arc;

use klamm_service::{Direction, KeyRange};

use super::messages::{self, Hash, Instruction, Response, Subscription};
use crate::dsl::Getter;
use crate::engine::{Context, Operator, Scratch, from_fn};
use crate::error::Result;
use crate::flaw::OperatorFlaw;
use crate::output::{OutputRecord, Partitioning};
use crate::record::{Change, Data, Record};
use crate::serdes::Serde;
use crate::topology::{Graph, Purpose, StoreRef, TopicRef};

/// How many subscriptions are read at once.
const PAGE: usize = 256;

pub(super) type Extractor<K, V, KO> = Arc<dyn Fn(&K, &V) -> Option<KO> + Send + Sync>;

/// Gives no result if an inner join has no right row.
pub(super) type Joiner<V, VO, VR> = Arc<dyn Fn(&V, Option<&VO>) -> Option<VR> + Send + Sync>;

/// A serde for a part of a record, with a topic name of its own so that it has its own subject in a schema registry.
#[derive(Clone)]
pub(super) struct OnTopic<T> {
    serde: Serde<T>,
    topic: TopicRef,
    is_key: bool,
}

impl<T: Data> OnTopic<T> {
    pub(super) fn new(graph: &mut Graph, serde: Option<Serde<T>>, topic: &str, is_key: bool) -> Self {
        let topic = graph.internal_topic(topic, None);
        Self::of(graph, serde, topic, is_key)
    }

    pub(super) fn of(graph: &mut Graph, serde: Option<Serde<T>>, topic: TopicRef, is_key: bool) -> Self {
        Self { serde: graph.serde(serde, Purpose::Write(Some(topic)), is_key), topic, is_key }
    }

    fn write(&self, cx: &Context<'_>, value: &T) -> Result<Scratch> {
        Ok(Scratch::of(&self.serde, &cx.serde_context(cx.topic(self.topic), self.is_key), value)?)
    }

    fn read(&self, cx: &Context<'_>, bytes: &[u8]) -> Result<T> {
        Ok(self.serde.deserialize(&cx.serde_context(cx.topic(self.topic), self.is_key), bytes)?)
    }
}

/// What the operators of one join share.
#[derive(Clone)]
pub(super) struct Join<K, V, KO> {
    pub(super) primary_key: OnTopic<K>,
    pub(super) foreign_key: OnTopic<KO>,
    pub(super) value: OnTopic<V>,
    pub(super) extractor: Extractor<K, V, KO>,
    pub(super) is_left: bool,
}

impl<K: Data, V: Data, KO: Data> Join<K, V, KO> {
    /// Turns the updates of the left table into subscriptions.
    pub(super) fn sender(&self, is_versioned: bool) -> impl Operator + Sync + use<K, V, KO> {
        let join = self.clone();
        from_fn(move |cx, mut record: Record<K, Change<V>>| {
            let (Some(key), Some(change)) = (record.key.take(), record.value.take()) else { return Ok(()) };
            if is_versioned && !change.is_latest {
                cx.drop_record();
                return Ok(());
            }
            let hash = join.hash(cx, change.new.as_ref())?;
            let primary_key = join.primary_key.write(cx, &key)?;
            for (foreign_key, instruction) in join.instructions(cx, &key, &change)?.into_iter().flatten() {
                let (primary_key, partition) = (primary_key[..].into(), Some(cx.partition()));
                let subscription = Subscription { hash, instruction, primary_key, partition };
                cx.forward(record.clone().with_key(foreign_key).with_value(Some(subscription)))?;
            }
            Ok(())
        })
    }

    /// Stores and deletes subscriptions.
    pub(super) fn receiver(&self, store: StoreRef) -> impl Operator + Sync + use<K, V, KO> {
        let join = self.clone();
        from_fn(move |cx, record: Record<KO, Subscription>| {
            let Some(subscription) = &record.value else { return Ok(()) };
            if let Some(foreign_key) = &record.key {
                let (mut key, mut value) = (join.prefix(cx, foreign_key)?, Scratch::new());
                key.extend_from_slice(&subscription.primary_key);
                subscription.write(&mut value);
                let deletes =
                    matches!(subscription.instruction, Instruction::Delete | Instruction::DeleteAndRespond);
                let (state, id, disk) = cx.state(store);
                state.key_value(id, disk).put(&key, (!deletes).then_some(&value[..]), record.timestamp)?;
            }
            cx.forward(record)
        })
    }

    /// Responds to a subscription with the current right row.
    pub(super) fn responder<VO: Data>(
        &self,
        rows: Getter<KO, VO>,
    ) -> impl Operator + Sync + use<K, V, KO, VO> {
        let join = self.clone();
        from_fn(move |cx, mut record: Record<KO, Subscription>| {
            let Some(subscription) = record.value.take() else { return Ok(()) };
            if subscription.instruction == Instruction::Delete {
                return Ok(());
            }
            let row = record.key.as_ref().map(|key| rows.get(cx, key, None)).transpose()?.flatten();
            if row.is_none() && subscription.instruction == Instruction::RespondIfFound {
                return Ok(());
            }
            record.timestamp =
                row.as_ref().map_or(record.timestamp, |row| row.timestamp.max(record.timestamp));
            let row = row.filter(|_| subscription.instruction != Instruction::DeleteAndRespond);
            join.respond(cx, record.with_value(row.map(|row| row.value)), &subscription)
        })
    }

    /// Responds to all subscribers of a right row that is updated.
    pub(super) fn notifier<VO: Data>(
        &self,
        store: StoreRef,
        is_versioned: bool,
    ) -> impl Operator + Sync + use<K, V, KO, VO> {
        let join = self.clone();
        from_fn(move |cx, mut record: Record<KO, Change<VO>>| {
            let (Some(key), Some(change)) = (record.key.take(), record.value.take()) else { return Ok(()) };
            if is_versioned && !change.is_latest {
                cx.drop_record();
                return Ok(());
            }
            let (mut keys, record) =
                (KeyRange::prefix(&join.prefix(cx, &key)?), record.with_value(change.new));
            loop {
                let (state, id, disk) = cx.state(store);
                let page = state.key_value(id, disk).range(&keys, Direction::Forward, PAGE)?;
                for (_, entry) in &page {
                    join.respond(cx, record.clone(), &Subscription::read(&entry.value)?)?;
                }
                let Some((last, _)) = page.get(PAGE - 1) else { return Ok(()) };
                keys = keys.after(last);
            }
        })
    }

    /// Joins a response with the left row, unless that has changed since it subscribed.
    pub(super) fn resolver<VO: Data, VR: Data>(
        &self,
        rows: Getter<K, V>,
        joiner: Joiner<V, VO, VR>,
        subscriptions: OnTopic<KO>,
    ) -> impl Operator + Sync + use<K, V, KO, VO, VR> {
        let join = self.clone();
        from_fn(move |cx, mut record: Record<K, Response<VO>>| {
            let (Some(key), Some(response)) = (&record.key, record.value.take()) else { return Ok(()) };
            let row = rows.get(cx, key, None)?.map(|row| row.value);
            if join.hash(cx, row.as_ref())? != response.hash
                && !cx.has_flaw(OperatorFlaw::StaleResponseAccepted)
            {
                cx.drop_record();
                if join.is_left || response.row.is_some() {
                    return Ok(());
                }

                // This response would have deleted a result, and an inner join may get none for the newer row.
                let current = row.as_ref().and_then(|row| Some((row, (join.extractor)(key, row)?)));
                return match current {
                    Some((row, foreign_key)) => {
                        join.subscribe_again(cx, &subscriptions, (key, row, &foreign_key), record.timestamp)
                    }
                    None => cx.forward(record.with_value(None::<VR>)),
                };
            }
            cx.forward(record.with_value(row.and_then(|row| joiner(&row, response.row.as_ref()))))
        })
    }

    /// Demands a response for a left row. It writes to the topic directly, so that the topology stays that of Kafka Streams.
    fn subscribe_again(
        &self,
        cx: &mut Context<'_>,
        subscriptions: &OnTopic<KO>,
        (key, row, foreign_key): (&K, &V, &KO),
        timestamp: i64,
    ) -> Result<()> {
        let subscription = Subscription {
            hash: self.hash(cx, Some(row))?,
            instruction: Instruction::AlwaysRespond,
            primary_key: self.primary_key.write(cx, key)?[..].into(),
            partition: Some(cx.partition()),
        };
        let (key, mut value) = (subscriptions.write(cx, foreign_key)?, Scratch::new());
        subscription.write(&mut value);

        let topic = cx.topic(subscriptions.topic);
        let partitioning = Partitioning::KeyPrefix(subscriptions.serde.partition_key_len(&key));
        cx.send(OutputRecord {
            topic,
            partitioning,
            timestamp,
            key: Some(&key),
            value: Some(&value),
            headers: &[],
        });
        Ok(())
    }

    /// The subscriptions for an update: at most one that ends, and one that starts or continues.
    fn instructions(
        &self,
        cx: &mut Context<'_>,
        key: &K,
        change: &Change<V>,
    ) -> Result<[Option<Request<KO>>; 2]> {
        let extract = |row: &Option<V>| (self.extractor)(key, row.as_ref()?);
        let (old, new) = (extract(&change.old), extract(&change.new));
        let is_same = match (&old, &new) {
            (Some(old), Some(new)) => self.foreign_key.write(cx, old)? == self.foreign_key.write(cx, new)?,
            _ => false,
        };
        let left_behind = old.filter(|_| !is_same);
        if !self.is_left && new.is_none() {
            if change.new.is_some() {
                cx.drop_record();
            }
            return Ok([left_behind.map(|old| (Some(old), Instruction::DeleteAndRespond)), None]);
        }
        // An inner join needs a response without a match only to delete the result of the old foreign key.
        let always = self.is_left || left_behind.is_some();
        let instruction = if always { Instruction::AlwaysRespond } else { Instruction::RespondIfFound };
        let has_row = change.new.is_some() || change.old.is_some();
        Ok([left_behind.map(|old| (Some(old), Instruction::Delete)), has_row.then_some((new, instruction))])
    }

    fn respond<VO: Data>(
        &self,
        cx: &mut Context<'_>,
        mut record: Record<KO, VO>,
        to: &Subscription,
    ) -> Result<()> {
        let response = Response { hash: to.hash, row: record.value.take(), partition: to.partition };
        let key = self.primary_key.read(cx, &to.primary_key)?;
        cx.forward(record.with_key(Some(key)).with_value(Some(response)))
    }

    fn hash(&self, cx: &Context<'_>, row: Option<&V>) -> Result<Option<Hash>> {
        row.map(|row| Ok(messages::hash(&self.value.write(cx, row)?))).transpose()
    }

    /// The start of the store's keys for a foreign key: its length and its bytes.
    fn prefix(&self, cx: &Context<'_>, foreign_key: &KO) -> Result<Scratch> {
        let (bytes, mut prefix) = (self.foreign_key.write(cx, foreign_key)?, Scratch::new());
        prefix.extend((bytes.len() as u32).to_be_bytes());
        prefix.extend_from_slice(&bytes);
        Ok(prefix)
    }
}

/// The foreign key and the instruction of a subscription.
type Request<KO> = (Option<KO>, Instruction);
