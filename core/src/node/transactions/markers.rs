//! Ending transactions in their partitions: a coordinator has every leader write a marker.
//!
//! What is to be said waits in the shards ([`Ending`]), by partition. A broker that is asked nothing gets everything
//! that waits for it in one request; while it is asked, what comes waits and shares the next one. An answer that is
//! lost, or a leader that has changed, puts the partition back. A partition whose topic is gone needs no marker. When
//! none is left, the transaction is complete.
//!
//! Nothing of this is in the log: a new coordinator finds what is decided and not complete, and says all of it again.
//!
//! Kafka: `TransactionMarkerChannelManager`, `TransactionMarkerRequestCompletionHandler`.

use alloc::vec::Vec;

use klamm_wire::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use klamm_wire::messages::write_txn_markers_response::WritableTxnMarkerResult;
use klamm_wire::messages::{Response, WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use klamm_wire::{ErrorCode, Str};

use crate::edge::{Channel, Effects, Purpose};
use crate::flaw::{self, Flaw};
use crate::node::{Lost, Node, PeerCall, Phase, Sender};
use crate::peer::Outgoing;
use crate::sorted::SortedMap;
use crate::time::Now;
use crate::timer::Timer;
use crate::transaction::{Command, Ending, Marked, Told};
use crate::types::{BrokerId, TopicPartition};

const VERSION: i16 = 2;
/// Before a partition that could not be told is tried again.
const RETRY_MS: i64 = 50;

/// What a broker is told in one request.
#[derive(Default)]
struct MarkerRequest {
    markers: Vec<WritableTxnMarker>,
    about: Vec<Marked>,
}

impl Node {
    /// Sends what waits, to whom nothing is under way, and completes what has no partition left.
    pub(crate) fn send_markers(&mut self, now: Now, fx: &mut Effects) {
        if !self.agenda.take(Sender::Markers) || self.phase >= Phase::Stopping {
            return;
        }
        self.complete_transactions(now, fx);
        let mut unreachable = false;
        for (broker, told) in self.marker_requests(&mut unreachable) {
            let Some(address) = self.broker_address(broker) else {
                unreachable = true;
                self.take_back_markers(broker, &told.about);
                continue;
            };
            let request = Outgoing {
                channel: Channel { node: broker, purpose: Purpose::Markers },
                address,
                api_version: VERSION,
                body: WriteTxnMarkersRequest { markers: told.markers }.into(),
                timeout_ms: self.env.config.request_timeout_ms,
            };
            self.ask(now, fx, request, PeerCall::Markers(told.about));
        }
        if unreachable {
            self.retry_markers(now);
        }
    }

    /// What waits for brokers that can be asked now. `unreachable` is set if something has no leader.
    fn marker_requests(&mut self, unreachable: &mut bool) -> SortedMap<BrokerId, MarkerRequest> {
        let mut requests: SortedMap<BrokerId, MarkerRequest> = SortedMap::new();
        let (image, peers) = (&self.env.image, &self.peers);
        let leader_of = |partition: &TopicPartition| {
            let found = image.topic(&partition.topic)?.partitions.get(&partition.partition)?;
            Some(found.leader)
        };
        let is_free = |broker| peers.in_flight(Channel { node: broker, purpose: Purpose::Markers }) == 0;
        for (shard, hosted) in self.transactions.shards.serving_mut() {
            let coordinator_epoch = hosted.soft.coordinator_epoch;
            for (id, ending) in hosted.soft.endings.iter_mut().filter(|(_, ending)| !ending.is_abandoned) {
                let mut topics: SortedMap<BrokerId, SortedMap<Str, Vec<i32>>> = SortedMap::new();
                // What is not in the image was deleted, or is not known yet: a coordinator never knows less than the
                // producer, whose partitions it has seen in its image before.
                ending.left.retain(|partition, _| leader_of(partition).is_some());
                for (partition, told) in ending.left.iter_mut().filter(|(_, told)| **told == Told::Nobody) {
                    match leader_of(partition).flatten() {
                        None => *unreachable = true,
                        Some(leader) if is_free(leader) => {
                            *told = Told::Broker(leader);
                            let topics = topics.entry(leader).or_default();
                            topics.entry(partition.topic.clone()).or_default().push(partition.partition);
                        }
                        // Sent with the next request, when this one is answered.
                        Some(_) => {}
                    }
                }
                if ending.left.is_empty() {
                    self.agenda.send(Sender::Markers);
                }
                for (broker, topics) in topics {
                    let told = requests.entry(broker).or_default();
                    told.markers.push(marker(ending, topics, coordinator_epoch));
                    told.about.push(Marked {
                        shard,
                        coordinator_epoch,
                        transactional_id: id.clone(),
                        producer_id: ending.producer_id,
                        producer_epoch: ending.producer_epoch,
                    });
                }
            }
        }
        requests
    }

    fn complete_transactions(&mut self, now: Now, fx: &mut Effects) {
        let mut complete = Vec::new();
        for (shard, hosted) in self.transactions.shards.serving_mut() {
            let done = hosted.soft.endings.iter().filter(|(_, ending)| ending.left.is_empty());
            complete.extend(done.map(|(id, ending)| (shard, id.clone(), ending.producer_epoch)));
        }
        for (shard, id, epoch) in complete {
            let hosted = self.transactions.shards.hosted_mut(shard).expect("it was just looked at");
            hosted.soft.endings.remove(&id);
            let submitted = self.submit(now, fx, shard, None, Command::Complete(id, epoch));
            assert_eq!(submitted, Ok(()), "a shard refused to complete a transaction");
        }
    }

    /// A broker has answered, or its answer is lost.
    pub(crate) fn on_markers_answer(
        &mut self,
        now: Now,
        broker: BrokerId,
        about: &[Marked],
        answer: Result<Response, Lost>,
    ) {
        let written = match answer {
            Ok(Response::WriteTxnMarkers(written)) => Some(written),
            Ok(other) => unreachable!("WriteTxnMarkers is answered by {:?}", other.api_key()),
            Err(Lost) => None,
        };
        if let Some(WriteTxnMarkersResponse { markers, .. }) = written {
            for marked in about {
                self.take_in_markers(marked, &markers);
            }
        }
        // Whatever is left was refused, for now, or lost.
        if self.take_back_markers(broker, about) {
            self.retry_markers(now);
        }
        self.agenda.send(Sender::Markers);
    }

    fn take_in_markers(&mut self, marked: &Marked, results: &[WritableTxnMarkerResult]) {
        let switched_on = self.env.config.flaw;
        let Some(ending) = self.ending_mut(marked) else { return };
        for result in results.iter().filter(|result| result.producer_id == marked.producer_id) {
            for topic in &result.topics {
                for written in &topic.partitions {
                    let (topic, partition) = (topic.name.clone(), written.partition_index);
                    let gives_up = written.error_code == ErrorCode::INVALID_PRODUCER_EPOCH
                        && flaw::is_on(switched_on, Flaw::RepeatedMarkerRefused);
                    let error =
                        if gives_up { ErrorCode::TRANSACTION_COORDINATOR_FENCED } else { written.error_code };
                    ending.take_in(&TopicPartition { topic, partition }, error);
                }
            }
        }
    }

    /// Whether something has to be said again.
    fn take_back_markers(&mut self, broker: BrokerId, about: &[Marked]) -> bool {
        let mut any = false;
        for marked in about {
            let Some(ending) = self.ending_mut(marked) else { continue };
            ending.take_back(broker);
            any |= !ending.is_abandoned && ending.left.values().any(|told| *told == Told::InVain);
        }
        any
    }

    fn ending_mut(&mut self, marked: &Marked) -> Option<&mut Ending> {
        let hosted = self.transactions.shards.hosted_mut(marked.shard)?;
        let is_stale = hosted.soft.coordinator_epoch != marked.coordinator_epoch;
        if is_stale && !self.env.config.has_flaw(Flaw::LeadershipAba) {
            return None;
        }
        let ending = hosted.soft.endings.get_mut(&marked.transactional_id)?;
        ending.is_about(marked).then_some(ending)
    }

    /// The time of [`Timer::Markers`] has come.
    pub(crate) fn send_markers_again(&mut self) {
        for (_, hosted) in self.transactions.shards.serving_mut() {
            hosted.soft.endings.values_mut().for_each(Ending::try_again);
        }
        self.agenda.send(Sender::Markers);
    }

    fn retry_markers(&mut self, now: Now) {
        self.env.timers.arm(Timer::Markers, now.monotonic.after_ms(RETRY_MS));
    }
}

fn marker(ending: &Ending, topics: SortedMap<Str, Vec<i32>>, coordinator_epoch: i32) -> WritableTxnMarker {
    let topic = |(name, partition_indexes)| WritableTxnMarkerTopic { name, partition_indexes };
    WritableTxnMarker {
        producer_id: ending.producer_id,
        producer_epoch: ending.producer_epoch,
        transaction_result: ending.commit,
        topics: topics.into_iter().map(topic).collect(),
        coordinator_epoch,
        transaction_version: i8::try_from(ending.client_version).unwrap_or(0),
    }
}
