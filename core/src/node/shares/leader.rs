//! The share-partitions that this broker leads: they are read from the share coordinator when a member comes, and
//! whatever is decided is written there before it counts.

use alloc::vec::Vec;

use klamm_wire::{ErrorCode, Str};

use crate::config::OffsetReset;
use crate::connection::Ticket;
use crate::edge::Effects;
use crate::flaw::Flaw;
use crate::node::shares::persister::{Asker, Question, Told, Waiting};
use crate::node::{Delayed, Node};
use crate::share::coordinator::Read;
use crate::share::partition::{Acknowledgement, RENEW, SharePartition};
use crate::share::session::Member;
use crate::sorted::SortedSet;
use crate::time::{Now, Timestamp};
use crate::timer::Timer;
use crate::types::{LeaderEpoch, Offset, SharePartitionKey, TopicIdPartition};

/// Where the answer about one partition stands in a request that waits.
pub(crate) type Place = (Ticket, usize);

/// A share-partition on its leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Led {
    /// Tells it from an earlier one of the same key, whose questions may still be answered.
    life: u64,
    leader_epoch: LeaderEpoch,
    /// `None` until the share coordinator has said where the group is.
    state: Option<(i32, SharePartition)>,
    /// The state epoch in which the group begins, while it is looked up where, and the high watermark by then.
    begins_in: Option<(i32, Offset)>,
    /// Who has decided something that is not sent yet, and something that is being written.
    decided: Vec<Place>,
    writing: Vec<Place>,
    /// Who waits for something to be available.
    fetches: SortedSet<Ticket>,
}

impl Led {
    /// How far the group is, once that is known.
    pub(crate) fn partition_mut(&mut self) -> Option<&mut SharePartition> {
        self.state.as_mut().map(|(_, partition)| partition)
    }

    /// Lets a fetch wait until there may be something for it.
    pub(crate) fn wait(&mut self, ticket: Ticket) {
        self.fetches.insert(ticket);
    }

    /// A fetch waits no longer.
    pub(crate) fn forget(&mut self, ticket: Ticket) {
        self.fetches.remove(&ticket);
    }
}

impl Node {
    /// The share-partition of a group. One that is not here yet is read from the share coordinator.
    ///
    /// # Errors
    /// `NOT_LEADER_OR_FOLLOWER`.
    pub(crate) fn lead_share(&mut self, now: Now, key: &SharePartitionKey) -> Result<&mut Led, ErrorCode> {
        let partition = self.partitions.get(&key.partition);
        let leader_epoch = partition.and_then(|partition| partition.leadership());
        let leader_epoch = leader_epoch.ok_or(ErrorCode::NOT_LEADER_OR_FOLLOWER)?;
        if !self.shares.partitions.contains_key(key) {
            let life = self.shares.lives;
            self.shares.lives += 1;
            let (decided, writing, fetches) = (Vec::new(), Vec::new(), SortedSet::new());
            let led = Led { life, leader_epoch, state: None, begins_in: None, decided, writing, fetches };
            self.shares.partitions.insert(key.clone(), led);
            self.ask_share_coordinator(
                now,
                key.clone(),
                Question::Read { leader_epoch },
                Asker::Leader(life),
            );
        }
        Ok(self.shares.partitions.get_mut(key).expect("it was just put there"))
    }

    /// Whether an answer to a question still matters to somebody. An administrator that has waited for long enough is
    /// told so.
    pub(crate) fn is_share_question_open(&mut self, now: Now, fx: &mut Effects, waiting: &Waiting) -> bool {
        match waiting.asker {
            Asker::Leader(life) => {
                self.shares.partitions.get(&waiting.key).is_some_and(|led| led.life == life)
            }
            Asker::Group => {
                let is_here = self.group_shard(&waiting.key.group).is_ok();
                if !is_here {
                    self.forget_share_state_request(&waiting.key, &waiting.question);
                }
                is_here && self.is_share_state_request_open(&waiting.key, &waiting.question)
            }
            Asker::Administrator(_, give_up_at) if now.monotonic >= give_up_at => {
                self.on_told_of_share(now, fx, waiting, Err(ErrorCode::REQUEST_TIMED_OUT));
                false
            }
            Asker::Administrator(..) => true,
        }
    }

    /// A share coordinator has said its last word about a question.
    pub(crate) fn on_told_of_share(
        &mut self,
        now: Now,
        fx: &mut Effects,
        waiting: &Waiting,
        told: Result<Told, ErrorCode>,
    ) {
        let key = &waiting.key;
        match waiting.asker {
            Asker::Group => self.on_group_state(now, fx, key, &waiting.question, told),
            Asker::Administrator(ticket, _) => self.on_share_offsets(fx, ticket, waiting, told),
            Asker::Leader(life) => {
                let Some(led) = self.shares.partitions.get_mut(key).filter(|led| led.life == life) else {
                    return;
                };
                match told {
                    Ok(Told::Read(read)) => self.begin_share(now, fx, key, &read),
                    Ok(Told::Offset(offset)) => self.begin_share_at(now, fx, key, offset),
                    Ok(_) => {
                        led.partition_mut()
                            .expect("a share-partition is written only after it was read")
                            .written();
                        let done = core::mem::take(&mut led.writing);
                        self.tell_decided(now, fx, done, ErrorCode::NONE);
                        self.on_share_change(now, fx, key);
                        self.maybe_forget_share(key);
                    }
                    // Somebody else leads, or the group is gone or begins anew: who wants to know reads again.
                    Err(error) => self.drop_share(now, fx, key, error),
                }
            }
        }
    }

    /// The share coordinator has said where the group is; or the group begins, where its settings say.
    fn begin_share(&mut self, now: Now, fx: &mut Effects, key: &SharePartitionKey, read: &Read) {
        if read.start_offset >= 0 {
            let state = SharePartition::load(read.start_offset, &read.batches);
            return self.open_share(now, fx, key, read.state_epoch, state);
        }
        let Some(partition) = self.partitions.get(&key.partition) else { return };
        let led = self.shares.partitions.get_mut(key).expect("the share-partition is being read");
        led.begins_in = Some((read.state_epoch, partition.high_watermark()));
        let asker = Asker::Leader(led.life);
        let offset = match self.env.image.group_config(&self.env.config, &key.group).share_offset_reset {
            OffsetReset::Earliest => partition.log.log_start_offset(),
            OffsetReset::Latest => partition.high_watermark(),
            OffsetReset::Since(ms) => {
                let question = Question::Offset { timestamp: now.wall_ms.saturating_sub(ms).max(0) };
                return self.ask_share_coordinator(now, key.clone(), question, asker);
            }
        };
        self.begin_share_at(now, fx, key, offset);
    }

    /// It is known where a group begins; -1 for behind all there was, because nothing was as young as it wants.
    fn begin_share_at(&mut self, now: Now, fx: &mut Effects, key: &SharePartitionKey, offset: Offset) {
        let led = self.shares.partitions.get_mut(key).expect("the share-partition is being read");
        let (state_epoch, end) =
            led.begins_in.take().expect("the start offset of a share group was looked up twice");
        let offset = if offset >= 0 { offset } else { end };
        self.open_share(now, fx, key, state_epoch, SharePartition::begin(offset));
    }

    fn open_share(
        &mut self,
        now: Now,
        fx: &mut Effects,
        key: &SharePartitionKey,
        state_epoch: i32,
        mut state: SharePartition,
    ) {
        let Some(partition) = self.partitions.get(&key.partition) else { return };
        state.raise_start(partition.log.log_start_offset());
        let led = self.shares.partitions.get_mut(key).expect("the share-partition is being read");
        led.state = Some((state_epoch, state));
        self.on_share_change(now, fx, key);
    }

    /// Something was decided, or has ended: has it written, sets the next deadline, and looks who may go on.
    pub(crate) fn on_share_change(&mut self, now: Now, fx: &mut Effects, key: &SharePartitionKey) {
        self.write_share_changes(now, key);
        let locks_max = self.env.image.group_config(&self.env.config, &key.group).share_record_locks_max;
        let Some(led) = self.shares.partitions.get_mut(key) else { return };
        let Some((_, partition)) = &led.state else { return };
        if partition.next_fetch_offset(locks_max).is_some() {
            for ticket in core::mem::take(&mut led.fetches) {
                self.resume(now, fx, ticket);
            }
        }
    }

    /// Has the share coordinator write what is new, and sets the next deadline.
    pub(crate) fn write_share_changes(&mut self, now: Now, key: &SharePartitionKey) {
        let Some(led) = self.shares.partitions.get_mut(key) else { return };
        let (life, leader_epoch) = (led.life, led.leader_epoch);
        let Some((state_epoch, partition)) = &mut led.state else { return };
        let timer = Timer::ShareLocks(key.clone());
        match partition.next_deadline() {
            Some(at) => self.env.timers.arm(timer, at),
            None => self.env.timers.cancel(&timer),
        }
        let Some(write) = partition.take_write() else { return };
        assert!(led.writing.is_empty(), "a write of this share-partition is already under way");
        led.writing = core::mem::take(&mut led.decided);
        let question = Question::Write { state_epoch: *state_epoch, leader_epoch, write };
        self.ask_share_coordinator(now, key.clone(), question, Asker::Leader(life));
    }

    /// Takes a member's decisions about a partition. Whether they are being written, and the place hears of it.
    ///
    /// # Errors
    /// `UNKNOWN_TOPIC_ID`: the topic was deleted. `NOT_LEADER_OR_FOLLOWER`. `UNKNOWN_TOPIC_OR_PARTITION`: this leader has given
    /// nothing of it to the group. `INVALID_RECORD_STATE`, `INVALID_REQUEST`. Nothing was taken.
    ///
    /// Kafka: `KafkaApis.handleAcknowledgements`, `SharePartitionManager.acknowledge`.
    pub(crate) fn acknowledge_share(
        &mut self,
        now: Now,
        fx: &mut Effects,
        key: &SharePartitionKey,
        member: &Str,
        acknowledgements: &[Acknowledgement],
        place: Place,
    ) -> Result<bool, ErrorCode> {
        let config = self.env.image.group_config(&self.env.config, &key.group);
        let until = now.monotonic.after_ms(config.share_record_lock_ms);
        if self.env.image.topic_by_id(key.partition.topic_id).is_none() {
            return Err(ErrorCode::UNKNOWN_TOPIC_ID);
        } else if self.env.image.partition(key.partition).is_none() {
            return Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
        }
        let partition = self.partitions.get(&key.partition);
        partition.and_then(|partition| partition.leadership()).ok_or(ErrorCode::NOT_LEADER_OR_FOLLOWER)?;
        if acknowledgements.is_empty() {
            return Ok(false);
        }
        let renews = acknowledgements.iter().any(|it| it.types.contains(&RENEW));
        if renews && !config.share_renew {
            return Err(ErrorCode::INVALID_REQUEST);
        }
        // What this leader has not given to anybody is kept for nobody.
        let led = self.shares.partitions.get_mut(key).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
        let state = led.partition_mut().ok_or(ErrorCode::INVALID_RECORD_STATE)?;
        state.expire(now.monotonic, config.share_delivery_count_limit);
        let writes = state.acknowledge(member, until, config.share_delivery_count_limit, acknowledgements);
        let waits = writes == Ok(true) && !self.env.config.has_flaw(Flaw::ShareAckBeforeWritten);
        if waits {
            led.decided.push(place);
        }
        self.on_share_change(now, fx, key);
        writes.map(|_| waits)
    }

    /// Locks of a share-partition are over.
    pub(crate) fn expire_share_locks(&mut self, now: Now, fx: &mut Effects, key: &SharePartitionKey) {
        let config = self.env.image.group_config(&self.env.config, &key.group);
        let led = self.shares.partitions.get_mut(key);
        let Some(partition) = led.and_then(Led::partition_mut) else { return };
        partition.expire(now.monotonic, config.share_delivery_count_limit);
        self.on_share_change(now, fx, key);
    }

    /// A member's session is over: others get what it holds.
    pub(crate) fn release_shares(&mut self, now: Now, fx: &mut Effects, member: &Member) {
        let (group, id) = member;
        let config = self.env.image.group_config(&self.env.config, group);
        for key in self.shares_of(group) {
            let led = self.shares.partitions.get_mut(&key).expect("it is listed");
            let Some(partition) = led.partition_mut() else { continue };
            partition.release(id, config.share_delivery_count_limit);
            self.on_share_change(now, fx, &key);
            self.maybe_forget_share(&key);
        }
    }

    fn shares_of(&self, group: &Str) -> Vec<SharePartitionKey> {
        let first = TopicIdPartition { topic_id: klamm_wire::Uuid::ZERO, partition: 0 };
        let from = SharePartitionKey { group: group.clone(), partition: first };
        let here = self.shares.partitions.range(from..).take_while(|(key, _)| key.group == *group);
        here.map(|(key, _)| key.clone()).collect()
    }

    /// Nobody of the group is here any more: whoever comes reads again, because the group may have begun anew.
    ///
    /// Kafka: `SharePartitionManager.ShareGroupListenerImpl.onGroupEmpty`.
    fn maybe_forget_share(&mut self, key: &SharePartitionKey) {
        let led = self.shares.partitions.get(key);
        let is_idle = led.is_some_and(|led| led.state.as_ref().is_some_and(|(_, state)| state.is_idle()));
        if is_idle && !self.shares.sessions.has_group(&key.group) {
            self.shares.partitions.remove(key);
            self.env.timers.cancel(&Timer::ShareLocks(key.clone()));
        }
    }

    /// The share-partition is not led here any more, or not as it is: who waits is told.
    fn drop_share(&mut self, now: Now, fx: &mut Effects, key: &SharePartitionKey, error: ErrorCode) {
        let Some(led) = self.shares.partitions.remove(key) else { return };
        self.env.timers.cancel(&Timer::ShareLocks(key.clone()));
        let is_led_elsewhere =
            matches!(error, ErrorCode::FENCED_LEADER_EPOCH | ErrorCode::NOT_LEADER_OR_FOLLOWER);
        let error = if is_led_elsewhere { ErrorCode::NOT_LEADER_OR_FOLLOWER } else { error };
        // Who reads again where the group is must not hear the same at once, and so on for ever.
        let is_over = is_led_elsewhere || led.state.is_none();
        let waiting = led.writing.into_iter().chain(led.decided).collect();
        self.tell_decided(now, fx, waiting, error);
        for ticket in led.fetches {
            // Else it reads again where the group is.
            if let Some(Delayed::Share(delayed)) = self.delayed.find_mut(ticket)
                && is_over
            {
                delayed.refuse(key.partition, error);
            }
            self.resume(now, fx, ticket);
        }
    }

    /// This node does not lead a partition any more, or in another epoch.
    pub(crate) fn unload_shares(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let keys = self.shares.partitions.keys().filter(|key| key.partition == id);
        let keys: Vec<SharePartitionKey> = keys.cloned().collect();
        for key in keys {
            self.drop_share(now, fx, &key, ErrorCode::NOT_LEADER_OR_FOLLOWER);
        }
    }

    fn tell_decided(&mut self, now: Now, fx: &mut Effects, places: Vec<Place>, error: ErrorCode) {
        for (ticket, index) in places {
            let Some(Delayed::Share(delayed)) = self.delayed.find_mut(ticket) else { continue };
            if delayed.decided(index, error) {
                self.resume(now, fx, ticket);
            }
        }
    }

    /// When the locks of a member that fetches now end.
    pub(crate) fn share_locks_until(&self, now: Now, group: &Str) -> Timestamp {
        let config = self.env.image.group_config(&self.env.config, group);
        if self.env.config.has_flaw(Flaw::ShareLockWithoutEnd) {
            return Timestamp(u64::MAX);
        }
        now.monotonic.after_ms(config.share_record_lock_ms)
    }
}
