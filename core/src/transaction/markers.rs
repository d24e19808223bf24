//! Which markers are still to be written: soft state of a shard, from which the node writes requests to the leaders.
//!
//! Nothing of this is in the log: a new coordinator finds what is decided and not complete, and says all of it again.

use klamm_wire::{ErrorCode, Str};

use crate::sorted::SortedMap;
use crate::transaction::state::{State, Transaction};
use crate::types::{BrokerId, TopicPartition};

/// A transaction whose outcome is committed, and the partitions that have no marker yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Ending {
    pub(crate) producer_id: i64,
    pub(crate) producer_epoch: i16,
    pub(crate) commit: bool,
    pub(crate) client_version: i16,
    pub(crate) left: SortedMap<TopicPartition, Told>,
    /// A leader knows of a later coordinator: that one ends it, and this one says no more.
    pub(crate) is_abandoned: bool,
}

/// Who was told of a marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Told {
    Nobody,
    Broker(BrokerId),
    /// Nobody, and it was tried just now: it waits for the next try.
    InVain,
}

/// Which transactions a request to write markers is about.
///
/// The coordinator's epoch is part of it: a coordinator that has lost its shard and got it back may hold another
/// transaction of the same producer and epoch, about which an answer from before says nothing.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Marked {
    pub(crate) shard: i32,
    pub(crate) coordinator_epoch: i32,
    pub(crate) transactional_id: Str,
    pub(crate) producer_id: i64,
    pub(crate) producer_epoch: i16,
}

impl Ending {
    pub(crate) fn of(transaction: &Transaction) -> Self {
        assert!(
            transaction.state.is_prepared(),
            "markers can only be written for a transaction in a Prepare state"
        );
        let partitions = transaction.partitions.iter().flat_map(|(topic, indexes)| {
            indexes.iter().map(|index| TopicPartition { topic: topic.clone(), partition: *index })
        });
        Self {
            producer_id: transaction.producer_id,
            producer_epoch: transaction.producer_epoch,
            commit: transaction.state == State::PrepareCommit,
            client_version: transaction.client_version,
            left: partitions.map(|partition| (partition, Told::Nobody)).collect(),
            is_abandoned: false,
        }
    }

    pub(crate) fn is_about(&self, marked: &Marked) -> bool {
        (self.producer_id, self.producer_epoch) == (marked.producer_id, marked.producer_epoch)
    }

    /// What was said to this broker is not known to have been heard.
    pub(crate) fn take_back(&mut self, broker: BrokerId) {
        for told in self.left.values_mut().filter(|told| **told == Told::Broker(broker)) {
            *told = Told::InVain;
        }
    }

    /// It is time for the next try.
    pub(crate) fn try_again(&mut self) {
        for told in self.left.values_mut().filter(|told| **told == Told::InVain) {
            *told = Told::Nobody;
        }
    }

    pub(crate) fn take_in(&mut self, partition: &TopicPartition, error: ErrorCode) {
        match error {
            // Written; or the log cannot hold markers, which no log of today is like.
            ErrorCode::NONE | ErrorCode::UNSUPPORTED_FOR_MESSAGE_FORMAT | ErrorCode::UNSUPPORTED_VERSION => {
                self.left.remove(partition);
            }
            // The producer is in a later transaction there: the marker of this one is written. Kafka gives the
            // whole transaction up, which then is never complete.
            ErrorCode::INVALID_PRODUCER_EPOCH => {
                self.left.remove(partition);
            }
            ErrorCode::TRANSACTION_COORDINATOR_FENCED => self.is_abandoned = true,
            _ => {}
        }
    }
}
