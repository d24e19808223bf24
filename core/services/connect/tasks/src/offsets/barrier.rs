//! Finds an end of the offsets topic that is certainly not stale.
//!
//! A leader that has been replaced without knowing it reports an old high watermark. A task that trusted it would miss the last
//! commit of its predecessor, and write records twice. An acknowledged write cannot be stale, so one goes to each partition: a
//! tombstone for `["CONNECTOR",null]`, which Kafka's workers ignore too.

use std::collections::BTreeMap;

use bytes::Bytes;
use klamm_client::producer::{
    ExtendedProducer, ProducerCommand, ProducerEvent, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_client::reader::TopicReader;
use klamm_connect_api::{Cx, Error, Input};
use klamm_service::{Client, Timestamp};
use klamm_wire::Str;

use super::TopicStore;
use crate::clients::{check_authentication, patient_producer};

#[derive(Clone, Debug)]
pub(super) struct Barrier {
    producer: Client<ExtendedProducer>,
    topic: Str,
    key: Bytes,
    /// The offset of the tombstone in each partition, once it is acknowledged.
    offsets: BTreeMap<i32, Option<i64>>,
}

impl Barrier {
    /// `prefix` is that of the connector's keys.
    pub(super) fn new(
        cx: &mut Cx<'_>,
        store: &TopicStore,
        client_id: &str,
        prefix: &[u8],
    ) -> Result<Self, Error> {
        let mut barrier = Self {
            producer: store.producer.producer(cx, client_id, patient_producer())?,
            topic: store.topic.name.clone(),
            key: [prefix, b"null]"].concat().into(),
            offsets: BTreeMap::new(),
        };
        barrier.send(cx, 0);
        Ok(barrier)
    }

    /// Takes its share of an input.
    pub(super) fn drive(&mut self, cx: &mut Cx<'_>, input: &mut Input) -> Result<(), Error> {
        self.producer.drive(cx, input);
        while let Some(event) = self.producer.outcome() {
            match event {
                ProducerEvent::Outcome(ProducerOutcome::Delivered { partition, offset, .. }) => {
                    self.on_delivered(cx, partition.partition, offset);
                }
                ProducerEvent::Outcome(ProducerOutcome::Failed { reason, .. }) => {
                    return Err(Error::new(format!(
                        "Cannot write to the offsets topic {}: {reason}",
                        self.topic
                    )));
                }
                _ => {}
            }
        }
        check_authentication(&mut self.producer)
    }

    pub(super) fn is_passed_by(&self, reader: &TopicReader) -> bool {
        self.offsets
            .iter()
            .all(|(partition, offset)| offset.is_some() && reader.position(*partition) > *offset)
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        self.producer.next_deadline()
    }

    pub(super) fn close(self, cx: &mut Cx<'_>) {
        self.producer.close(cx);
    }

    fn on_delivered(&mut self, cx: &mut Cx<'_>, partition: i32, offset: Option<i64>) {
        match offset {
            Some(_) => _ = self.offsets.insert(partition, offset),
            // The broker has only recognised a duplicate.
            None => self.send(cx, partition),
        }
        let topic = self.producer.machine().metadata().topics.get(&self.topic);
        let count = topic.map_or(0, |topic| topic.partition_count());
        for partition in self.offsets.len() as i32..count {
            self.send(cx, partition);
        }
    }

    fn send(&mut self, cx: &mut Cx<'_>, partition: i32) {
        self.offsets.insert(partition, None);
        let (topic, key) = (self.topic.clone(), Some(self.key.clone()));
        let record = ProducerRecord { topic, partition: Some(partition), key, ..ProducerRecord::default() };
        self.producer.command(cx, ProducerCommand::Send(RecordId(0), record).into());
    }
}
