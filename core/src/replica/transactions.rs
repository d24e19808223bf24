//! What a leader checks before a partition becomes part of a transaction, and how the transaction ends there.
//!
//! Nobody but the coordinator knows whether a transaction is open. A batch that would begin one in this partition
//! waits until the coordinator has said that the partition belongs to the transaction; else a batch that arrives late,
//! after its transaction has ended, would open one that nobody ever ends. A *guard* names the question: an answer that
//! arrives after a marker answers a question about another transaction, and means nothing (KIP-890).

use bytes::Bytes;
use klamm_wire::ErrorCode;
use klamm_wire::batch::{BatchHeader, ControlRecord};

use crate::cx::Cx;
use crate::flaw::Flaw;
use crate::log::{Verdict, facts_of};
use crate::replica::Partition;
use crate::sorted::SortedMap;
use crate::types::Offset;

/// Names a question of a leader about a transaction; never used twice by one leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Guard(u64);

/// Whether the coordinator has to be asked before a batch is appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verification {
    /// The producer's transaction is open here already, or the batch is here already, or is of no transaction.
    NotNeeded,
    /// The answer is for this guard.
    Ask(Guard),
}

/// A question that is open, or was answered and not used yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Question {
    guard: Guard,
    epoch: i16,
    /// Lowest first sequence among the batches that wait for the answer.
    lowest_sequence: i32,
    /// Each transaction of this producer has an epoch of its own, and begins at sequence 0.
    epoch_per_transaction: bool,
    asked_ms: i64,
}

/// Questions about transactions, by producer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Verifications {
    by_producer: SortedMap<i64, Question>,
    guards: u64,
    /// Up to this one they are of an earlier epoch of leadership.
    forgotten: u64,
}

impl Verifications {
    /// Another epoch of leadership begins, or this one ends.
    pub(super) fn forget_all(&mut self) {
        self.by_producer.clear();
        self.forgotten = self.guards;
    }

    fn ask(&mut self, about: About, epoch_per_transaction: bool, now_ms: i64) -> Guard {
        let About { producer_id, epoch, sequence } = about;
        match self.by_producer.get_mut(&producer_id) {
            Some(question) if question.epoch == epoch => {
                question.lowest_sequence = question.lowest_sequence.min(sequence);
                question.guard
            }
            // It has a successor, whose question stays: what the older one gets is refused.
            Some(question) if question.epoch > epoch => {
                self.guards += 1;
                Guard(self.guards)
            }
            _ => {
                self.guards += 1;
                let guard = Guard(self.guards);
                let (lowest_sequence, asked_ms) = (sequence, now_ms);
                let question = Question { guard, epoch, lowest_sequence, epoch_per_transaction, asked_ms };
                self.by_producer.insert(producer_id, question);
                guard
            }
        }
    }
}

/// Who wants to write as part of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct About {
    pub(crate) producer_id: i64,
    pub(crate) epoch: i16,
    /// Of the first record; 0 for a coordinator, whose records are not counted.
    pub(crate) sequence: i32,
}

impl About {
    pub(crate) fn batch(header: &BatchHeader) -> Self {
        let BatchHeader { producer_id, producer_epoch: epoch, base_sequence: sequence, .. } = *header;
        Self { producer_id, epoch, sequence }
    }
}

/// A marker that a coordinator wants written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct EndOfTransaction {
    pub(crate) producer_id: i64,
    pub(crate) producer_epoch: i16,
    pub(crate) commit: bool,
    pub(crate) coordinator_epoch: i32,
    /// The producer goes on in the marker's epoch: its transaction was of the one before.
    pub(crate) epoch_per_transaction: bool,
}

impl EndOfTransaction {
    /// The batch that says so in a log.
    pub(crate) fn to_batch(self, timestamp_ms: i64) -> Bytes {
        let Self { producer_id, producer_epoch, commit, coordinator_epoch, .. } = self;
        ControlRecord::transaction_marker(
            producer_id,
            producer_epoch,
            commit,
            coordinator_epoch,
            timestamp_ms,
        )
    }
}

impl Partition {
    /// Whether a produced batch has to wait until the coordinator has said that it belongs to an open transaction.
    pub(crate) fn begin_batch_verification(
        &mut self,
        cx: &Cx<'_>,
        header: &BatchHeader,
        epoch_per_transaction: bool,
    ) -> Verification {
        let is_repeated = || matches!(self.log.producers().check(cx, header), Verdict::Duplicate { .. });
        if !header.attributes.is_transactional() || is_repeated() {
            return Verification::NotNeeded;
        }
        self.begin_verification(cx, About::batch(header), epoch_per_transaction)
    }

    /// As [`Partition::begin_batch_verification`], for what is known to be of a transaction and new.
    pub(crate) fn begin_verification(
        &mut self,
        cx: &Cx<'_>,
        about: About,
        epoch_per_transaction: bool,
    ) -> Verification {
        let open = self.log.producers().is_in_transaction(about.producer_id, about.epoch);
        // The coordinator of a newer producer learns from the question what is part of the transaction.
        if open || !(epoch_per_transaction || must_be_asked(cx)) {
            return Verification::NotNeeded;
        }
        Verification::Ask(self.verifications.ask(about, epoch_per_transaction, cx.now.wall_ms))
    }

    /// The coordinator is asked once more.
    pub(crate) fn renew_verification(
        &mut self,
        about: About,
        epoch_per_transaction: bool,
        now_ms: i64,
    ) -> Guard {
        self.verifications.ask(about, epoch_per_transaction, now_ms)
    }

    /// The coordinator has said no, or nothing: the batch that asked is not appended.
    pub(crate) fn end_verification(&mut self, producer_id: i64, guard: Guard) {
        if self.verifications.by_producer.get(&producer_id).is_some_and(|question| question.guard == guard) {
            self.verifications.by_producer.remove(&producer_id);
        }
    }

    /// Forgets questions nobody has come back to.
    pub(crate) fn expire_verifications(&mut self, now_ms: i64, expiration_ms: i64) {
        let questions = &mut self.verifications.by_producer;
        questions.retain(|_, question| now_ms.saturating_sub(question.asked_ms) < expiration_ms);
    }

    /// Whether something may be appended that begins a transaction here, or goes on in the one that is open.
    ///
    /// # Errors
    /// `INVALID_PRODUCER_EPOCH`: another instance has taken over. `INVALID_TXN_STATE`: nobody has asked the coordinator,
    /// or the transaction has ended since. `OUT_OF_ORDER_SEQUENCE_NUMBER`: an earlier batch of it has still to come.
    ///
    /// `NOT_LEADER_OR_FOLLOWER`: this leader has begun another epoch since the coordinator was asked; the producer tries again.
    ///
    /// Kafka: `UnifiedLog.analyzeAndValidateProducerState`, `ProducerAppendInfo.checkSequence`.
    pub(crate) fn check_transaction(
        &self,
        cx: &Cx<'_>,
        about: About,
        guard: Option<Guard>,
    ) -> Result<(), ErrorCode> {
        let About { producer_id, epoch, sequence } = about;
        let producers = self.log.producers();
        if producers.is_in_transaction(producer_id, epoch) {
            return Ok(());
        }
        let known = producers.of(producer_id);
        if known.is_some_and(|known| epoch < known.epoch()) {
            return Err(ErrorCode::INVALID_PRODUCER_EPOCH);
        }
        let question = self.verifications.by_producer.get(&producer_id);
        let answered = question.filter(|question| Some(question.guard) == guard);
        let stale_counts = || guard.is_some() && cx.config.has_flaw(Flaw::VerifyThenAppendRace);
        if answered.is_none() && must_be_asked(cx) && !stale_counts() {
            let is_forgotten = guard.is_some_and(|Guard(guard)| guard <= self.verifications.forgotten);
            let error =
                if is_forgotten { ErrorCode::NOT_LEADER_OR_FOLLOWER } else { ErrorCode::INVALID_TXN_STATE };
            return Err(error);
        }
        let too_early = |question: &Question| {
            let begins = question.epoch_per_transaction && known.is_none() && sequence != 0;
            begins || sequence > question.lowest_sequence
        };
        if answered.is_some_and(too_early) {
            return Err(ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER);
        }
        Ok(())
    }

    /// Whether a marker may be appended.
    ///
    /// # Errors
    /// `NOT_LEADER_OR_FOLLOWER`, `NOT_ENOUGH_REPLICAS`: the coordinator tries again. `INVALID_PRODUCER_EPOCH`,
    /// `TRANSACTION_COORDINATOR_FENCED`: it has a successor.
    pub(crate) fn check_marker(&self, end: &EndOfTransaction) -> Result<(), ErrorCode> {
        self.check_leader(-1)?;
        if self.is_under_min_isr() {
            return Err(ErrorCode::NOT_ENOUGH_REPLICAS);
        }
        let EndOfTransaction { producer_id, producer_epoch, coordinator_epoch, .. } = *end;
        let producers = self.log.producers();
        producers.check_marker(producer_id, producer_epoch, coordinator_epoch, end.epoch_per_transaction)
    }

    /// Appends a marker. Returns the high watermark that makes it committed.
    ///
    /// # Errors
    /// See [`Partition::check_marker`].
    pub(crate) fn append_marker(
        &mut self,
        cx: &mut Cx<'_>,
        end: &EndOfTransaction,
    ) -> Result<Offset, ErrorCode> {
        match self.check_marker(end) {
            Err(ErrorCode::TRANSACTION_COORDINATOR_FENCED)
                if cx.config.has_flaw(Flaw::StaleCoordinatorWritesMarker) => {}
            checked => checked?,
        }
        if self.has_marker(end) && cx.config.has_flaw(Flaw::RepeatedMarkerRefused) {
            return Err(ErrorCode::INVALID_PRODUCER_EPOCH);
        }
        self.on_marker(end);
        let batch = end.to_batch(cx.now.wall_ms);
        let facts = facts_of(&batch);
        Ok(self.append_own(cx, batch, &facts) + 1)
    }

    /// Whether the marker was written before: where each transaction has an epoch of its own, nothing is open in the marker's.
    fn has_marker(&self, end: &EndOfTransaction) -> bool {
        let producers = self.log.producers();
        let known = producers.of(end.producer_id);
        end.epoch_per_transaction
            && known.is_some_and(|known| known.epoch() == end.producer_epoch)
            && !producers.is_in_transaction(end.producer_id, end.producer_epoch)
    }

    /// Ends the verification of the transaction that a marker ends. With transaction version 2, the marker has the epoch of the
    /// next transaction, whose first batch may be waiting for the coordinator already.
    ///
    /// Kafka: `UnifiedLog.updateProducers`.
    pub(crate) fn on_marker(&mut self, end: &EndOfTransaction) {
        let is_of_next =
            |question: &Question| question.epoch_per_transaction && question.epoch == end.producer_epoch;
        if !(end.epoch_per_transaction
            && self.verifications.by_producer.get(&end.producer_id).is_some_and(is_of_next))
        {
            self.settle_verification(end.producer_id);
        }
    }

    /// The producer's transaction begins here or ends: whatever is asked about it is used up, or asked in vain.
    pub(crate) fn settle_verification(&mut self, producer_id: i64) {
        self.verifications.by_producer.remove(&producer_id);
    }
}

/// Whether a transaction that begins in a partition has to be known to the coordinator.
fn must_be_asked(cx: &Cx<'_>) -> bool {
    cx.config.transaction_verification && !cx.config.has_flaw(Flaw::LateProduceAfterAbort)
}

#[cfg(test)]
mod tests {
    use klamm_wire::batch::{BatchBuilder, BatchView, Codec};

    use super::super::sample::{led_alone, settle, state};
    use super::*;
    use crate::config::{Config, TopicConfig};
    use crate::image::PartitionState;
    use crate::replica::{AppendError, Appended};
    use crate::testing::Stage;

    const EXPIRATION_MS: i64 = 1000;

    /// Two records of the transaction of producer 7.
    fn records(epoch: i16, sequence: i32) -> Bytes {
        let mut builder = BatchBuilder::new(Codec::None).producer(7, epoch, sequence).transactional();
        for _ in 0..2 {
            builder.append(1_700_000_000_000, None, None, &[]);
        }
        builder.build().expect("small")
    }

    fn about(epoch: i16, sequence: i32) -> About {
        About { producer_id: 7, epoch, sequence }
    }

    fn end(producer_epoch: i16) -> EndOfTransaction {
        let (commit, coordinator_epoch, epoch_per_transaction) = (true, 0, false);
        EndOfTransaction { producer_id: 7, producer_epoch, commit, coordinator_epoch, epoch_per_transaction }
    }

    struct Sample {
        stage: Stage,
        partition: Partition,
    }

    impl Sample {
        fn new(transaction_verification: bool) -> Self {
            let mut stage = Stage::new(Config { transaction_verification, ..Config::default() });
            let partition = led_alone(&mut stage, TopicConfig::default());
            Self { stage, partition }
        }

        /// Whether the coordinator has to be asked about these records.
        fn begin(&mut self, records: &Bytes, epoch_per_transaction: bool) -> Option<Guard> {
            let header = BatchView::parse_first(records).expect("a batch").header();
            match self.partition.begin_batch_verification(&self.stage.cx(), &header, epoch_per_transaction) {
                Verification::NotNeeded => None,
                Verification::Ask(guard) => Some(guard),
            }
        }

        fn check(&mut self, about: About, guard: Option<Guard>) -> Result<(), ErrorCode> {
            self.partition.check_transaction(&self.stage.cx(), about, guard)
        }

        /// Up to where consumers read that take everything, and those that take what is committed.
        fn visible(&self) -> (Offset, Offset) {
            (
                self.partition.visible_end(&self.stage.config),
                self.partition.stable_visible_end(&self.stage.config),
            )
        }

        fn append(&mut self, records: &Bytes, guard: Option<Guard>) -> Result<Appended, AppendError> {
            let facts = facts_of(records);
            self.partition.append_as_leader(&mut self.stage.cx(), records.clone(), &facts, guard)
        }
    }

    /// Goal: a transaction begins here only if the coordinator has said, since the last one ended, that it is open; so a batch
    /// that comes late opens none that nobody would end. Source: KIP-890.
    #[test]
    fn an_answer_counts_for_one_transaction() {
        let mut it = Sample::new(true);
        let (first, second) = (records(0, 0), records(0, 2));
        assert_eq!(it.append(&first, None), Err(ErrorCode::INVALID_TXN_STATE.into()));
        let guard = it.begin(&first, false);
        assert!(guard.is_some());
        assert_eq!(it.begin(&second, false), guard, "one question");
        assert_eq!(it.append(&first, guard).map(|appended| appended.required), Ok(2));
        assert_eq!(it.begin(&second, false), None, "it is open");
        assert_eq!(it.append(&second, None).map(|appended| appended.required), Ok(4));
        settle(&mut it.stage, &mut it.partition);
        assert_eq!(it.visible(), (4, 0));
        assert_eq!(it.partition.append_marker(&mut it.stage.cx(), &end(0)), Ok(5));
        settle(&mut it.stage, &mut it.partition);
        assert_eq!(it.visible(), (5, 5));

        let late = records(0, 4);
        assert_eq!(it.append(&late, guard), Err(ErrorCode::INVALID_TXN_STATE.into()), "that was another one");
        assert_eq!(it.begin(&second, false), None, "it is here already");
        let again = it.begin(&late, false);
        assert!(again.is_some() && again != guard);
        assert!(it.append(&late, again).is_ok());
    }

    /// Source: seed 64 of the workload `connect`.
    #[test]
    fn a_marker_keeps_the_verification_of_the_next_transaction() {
        for (marker_epoch, expected) in [(1, Ok(())), (2, Err(ErrorCode::INVALID_PRODUCER_EPOCH))] {
            let mut it = Sample::new(true);
            let guard = it.begin(&records(0, 0), true);
            assert!(it.append(&records(0, 0), guard).is_ok());
            let next = it.begin(&records(1, 0), true);
            let marker = EndOfTransaction { epoch_per_transaction: true, ..end(marker_epoch) };
            assert!(it.partition.append_marker(&mut it.stage.cx(), &marker).is_ok());
            assert_eq!(it.check(about(1, 0), next), expected);
        }
    }

    /// Goal: the first batch of a transaction is not overtaken by a later one. Source: KIP-890.
    #[test]
    fn the_first_batch_that_has_asked_comes_first() {
        let mut it = Sample::new(true);
        let guard = it.begin(&records(0, 9), false);
        assert_eq!(it.begin(&records(0, 5), false), guard);
        assert_eq!(it.check(about(0, 9), guard), Err(ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER));
        assert_eq!(it.check(about(0, 5), guard), Ok(()), "of an unknown producer, as far as anybody knows");

        let mut it = Sample::new(true);
        let guard = it.begin(&records(0, 5), true);
        assert_eq!(
            it.check(about(0, 5), guard),
            Err(ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER),
            "it begins at 0"
        );
        assert_eq!(it.check(about(0, 0), guard), Ok(()));
    }

    /// Goal: a question is about one instance of a producer and one leadership, and nobody waits for ever.
    #[test]
    fn a_question_is_forgotten_in_time() {
        let mut it = Sample::new(true);
        let fenced = Err(ErrorCode::INVALID_TXN_STATE);
        let older = it.begin(&records(1, 0), false);
        let guard = it.begin(&records(2, 0), false);
        assert_ne!(guard, older);
        it.partition.end_verification(7, older.expect("it was asked"));
        assert_eq!((it.check(about(2, 0), older), it.check(about(2, 0), guard)), (fenced, Ok(())));
        it.partition.end_verification(7, guard.expect("it was asked"));
        assert_eq!(it.check(about(2, 0), guard), fenced);

        let guard = it.begin(&records(2, 0), false);
        let asked_ms = it.stage.now.wall_ms;
        it.partition.expire_verifications(asked_ms + EXPIRATION_MS - 1, EXPIRATION_MS);
        assert_eq!(it.check(about(2, 0), guard), Ok(()));
        it.partition.expire_verifications(asked_ms + EXPIRATION_MS, EXPIRATION_MS);
        assert_eq!(it.check(about(2, 0), guard), fenced);

        let guard = it.begin(&records(2, 0), false);
        let next = PartitionState { replicas: [1].into(), isr: [1].into(), leader_epoch: 3, ..state() };
        assert!(it.partition.become_leader(&mut it.stage.cx(), next));
        let moved = Err(ErrorCode::NOT_LEADER_OR_FOLLOWER);
        assert_eq!(
            it.check(about(2, 0), guard),
            moved,
            "another leader may have ended it meanwhile: it asks again"
        );
    }

    /// Goal: a producer that was fenced does not take the question of its successor away.
    #[test]
    fn a_fenced_producer_asks_for_itself() {
        let mut it = Sample::new(true);
        let guard = it.begin(&records(2, 0), false);
        let older = it.begin(&records(1, 0), false);
        assert_ne!(guard, older);
        assert_eq!(it.check(about(2, 0), guard), Ok(()));
        assert_eq!(it.check(about(1, 0), older), Err(ErrorCode::INVALID_TXN_STATE));
    }

    /// Goal: an older instance of a producer begins nothing, and a newer one does.
    #[test]
    fn a_transaction_is_of_the_newest_instance() {
        let mut it = Sample::new(true);
        assert_eq!(it.partition.append_marker(&mut it.stage.cx(), &end(4)), Ok(1));
        for (epoch, expected) in [(3, Err(ErrorCode::INVALID_PRODUCER_EPOCH)), (4, Ok(())), (5, Ok(()))] {
            let guard = it.begin(&records(epoch, 0), false);
            assert_eq!(it.check(about(epoch, 0), guard), expected, "epoch {epoch}");
        }
    }

    /// Goal: without verification nobody is asked, but for producers whose partitions the coordinator learns of by that. Source:
    /// KIP-890, `transaction.partition.verification.enable`.
    #[test]
    fn verification_can_be_switched_off() {
        let mut it = Sample::new(false);
        assert_eq!(it.begin(&records(0, 0), false), None);
        assert_eq!(it.check(about(0, 0), None), Ok(()));
        assert!(it.begin(&records(0, 0), true).is_some());
        let mut plain = BatchBuilder::new(Codec::None).producer(7, 0, 0);
        plain.append(0, None, None, &[]);
        assert_eq!(it.begin(&plain.build().expect("small"), true), None, "it is of no transaction");
    }

    /// Goal: a transaction does not end where its end could not be committed.
    #[test]
    fn a_marker_needs_enough_replicas() {
        let mut it = Sample::new(true);
        it.partition.config.min_insync_replicas = 2;
        assert_eq!(it.partition.check_marker(&end(0)), Ok(()), "there is only one replica");
        let next = PartitionState { isr: [1].into(), leader_epoch: 3, ..state() };
        it.partition.become_leader(&mut it.stage.cx(), next);
        assert_eq!(it.partition.check_marker(&end(0)), Err(ErrorCode::NOT_ENOUGH_REPLICAS));
    }
}
