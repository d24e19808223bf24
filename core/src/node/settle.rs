//! What follows from an input: timers, moved watermarks, freed connections, bounded memory.

use crate::api;
use crate::controller::Command;
use crate::edge::{CloseReason, Effects};
use crate::node::{Delayed, Next, Node, Phase, Sender, Task, shares};
use crate::time::Now;
use crate::timer::Timer;
use crate::types::{METADATA_PARTITION, TopicIdPartition};

/// More steps than ever follow from one input: what goes on for so long goes on for ever. A process that ends is noticed
/// and started again; one that hangs keeps its partitions.
const STEPS_MAX: u32 = 1_000_000;

impl Node {
    /// Does what follows from an input, and what follows from that, until nothing is left to do.
    pub(crate) fn settle(&mut self, now: Now, fx: &mut Effects) {
        let mut steps = 0;
        loop {
            steps += 1;
            assert!(steps < STEPS_MAX, "an input has caused a million steps and still causes more");
            if self.phase == Phase::Halted {
                return;
            }
            match self.agenda.next() {
                Some(Next::Partition(id)) => self.on_marks(now, fx, id),
                Some(Next::Task(task)) => self.run_task(now, fx, task),
                None if self.run_and_send(now, fx) => {}
                None => break,
            }
        }
        self.evict_tails();
    }

    /// Runs requests, and sends what has been collected for other nodes. Whether anything may follow from that.
    fn run_and_send(&mut self, now: Now, fx: &mut Effects) -> bool {
        self.answer_about_new_topics(fx);
        self.run_requests(now, fx);
        self.maybe_alter_partitions(now, fx);
        self.maybe_assign_directories(now, fx);
        self.send_markers(now, fx);
        self.send_questions(now, fx);
        self.request_share_states(now);
        self.send_share_questions(now, fx);
        let served = self.serve_own(now, fx);
        // Whoever was answered meanwhile may have asked for something else already.
        let started = self.run_requests(now, fx);
        served || started || !self.agenda.is_empty()
    }

    fn run_task(&mut self, now: Now, fx: &mut Effects, task: Task) {
        match task {
            Task::EnsureTopic(name) => self.ensure_topic(now, fx, name),
            Task::RaiseKraftVersion(ticket, version, request) => {
                self.ask_quorum(now, fx, ticket, version, request.into());
            }
            Task::AlterShareOffsets(ticket, epoch) => self.on_share_epoch(now, fx, ticket, epoch),
            Task::ReleaseShares(member) => {
                self.shares.sessions.end(&member);
                self.release_shares(now, fx, &member);
            }
            Task::CreateTopics(topics) => self.create_topics(now, fx, topics),
            Task::OpenQueued => self.open_queued(now, fx),
            Task::HurryLifecycle => self.hurry_lifecycle(now, fx),
            Task::LoseDirectory(dir) => self.lose_directory(now, fx, dir),
            Task::TellOfTopic(id) => self.observe_creation(fx, id),
            Task::ExchangeStores(listener) => self.exchange_stores(fx, listener),
        }
    }

    /// A partition's marks or role may have changed: answers who waited for that, commits what is hosted on it.
    fn on_marks(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        // Nobody waits any more, and what is hosted is loaded by the next life.
        if self.phase >= Phase::Stopping {
            return;
        }
        let config = &self.env.config;
        let acknowledged = self.partitions.get_mut(&id).map(|partition| partition.take_acknowledged(config));
        for ticket in acknowledged.unwrap_or_default() {
            api::committed(self, fx, ticket, id);
        }
        if id == METADATA_PARTITION {
            self.on_metadata_log(now, fx);
        } else {
            self.commit_shard(now, fx, id);
        }
        let Some(partition) = self.partitions.get_mut(&id) else { return };
        let leader = partition.follower().and_then(|follower| follower.leader);
        for ticket in partition.take_fetch_waiters() {
            self.resume(now, fx, ticket);
        }
        api::wake_followers(self, now, fx, id);
        if let Some(fetcher) = leader.and_then(|leader| self.fetchers.get_mut(&leader)) {
            fetcher.touch(id);
        }
    }

    /// The disk has brought records or indexes of a partition.
    pub(crate) fn resume_readers(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        // Logs that are being closed are not read any more, and nobody is left who would want to.
        if self.phase == Phase::Stopping {
            return;
        }
        if id == METADATA_PARTITION {
            self.read_metadata_log(now, fx);
        } else {
            self.load_shard(now, fx, id);
        }
        let Some(partition) = self.partitions.get_mut(&id) else { return };
        for ticket in partition.take_disk_waiters() {
            match self.delayed.find_mut(ticket) {
                Some(Delayed::Fetch(_)) => api::resume_fetch_at(self, now, fx, ticket, id),
                _ => self.resume(now, fx, ticket),
            }
        }
    }

    /// Looks at a parked request again.
    pub(crate) fn resume(&mut self, now: Now, fx: &mut Effects, ticket: crate::connection::Ticket) {
        match self.delayed.find_mut(ticket) {
            Some(Delayed::Fetch(_)) => api::resume_fetch(self, now, fx, ticket),
            Some(Delayed::Lookup(_)) => api::resume_lookup(self, now, fx, ticket),
            Some(Delayed::Deletion(_)) => api::resume_deletion(self, now, fx, ticket),
            Some(Delayed::Share(_)) => shares::serve::resume(self, now, fx, ticket),
            Some(Delayed::Metadata(_)) => api::resume_metadata(self, fx, ticket),
            Some(
                Delayed::Produce(_)
                | Delayed::Markers(_)
                | Delayed::Offsets(_)
                | Delayed::ShareOffsets(_)
                | Delayed::Refusal(_)
                | Delayed::Negotiation(_)
                | Delayed::StoreChange(..)
                | Delayed::Token(_),
            )
            | None => {}
        }
    }

    /// Runs every timer that is due.
    pub(crate) fn expire(&mut self, now: Now, fx: &mut Effects) {
        while self.phase != Phase::Halted {
            let Some(timer) = self.env.timers.pop_due(now.monotonic) else { return };
            timer.key().into_iter().for_each(crate::probe::took_effect);
            self.fire(now, fx, timer);
        }
    }

    fn fire(&mut self, now: Now, fx: &mut Effects, timer: Timer) {
        match timer {
            Timer::Request(ticket) => match self.delayed.take(ticket) {
                Some(Delayed::Produce(delayed)) => api::produce_timed_out(self, fx, ticket, delayed),
                Some(Delayed::Markers(delayed)) => api::markers_timed_out(self, fx, ticket, delayed),
                Some(Delayed::Deletion(delayed)) => api::deletion_timed_out(self, now, fx, ticket, delayed),
                Some(Delayed::Metadata(delayed)) => api::metadata_timed_out(self, fx, ticket, &delayed),
                Some(Delayed::Refusal(response)) => api::login_refused(self, fx, ticket, response),
                Some(parked) => {
                    self.delayed.park(ticket, parked);
                    self.resume(now, fx, ticket);
                }
                None => {}
            },
            Timer::Muted(connection) => self.connections.mute(connection, false),
            Timer::Unwelcome(connection) => self.turn_away(fx, connection),
            Timer::Fetcher(leader) => self.maybe_fetch(now, fx, leader),
            Timer::IsrShrink => self.shrink_isrs(now, fx),
            Timer::Forward => self.forward_again(now, fx),
            // Sent when this input is settled.
            Timer::AlterPartition => self.alter_retry_at = None,
            Timer::Directories => self.assignments.wake(),
            Timer::Channel(channel) => self.on_channel_timer(now, fx, channel),
            Timer::IdleConnections => self.close_idle(now, fx),
            Timer::Checkpoint(dir) => self.write_checkpoints(now, fx, dir),
            Timer::SyncedOffsets(dir) => self.write_synced_offsets(now, fx, dir),
            Timer::Retention => self.apply_retention(now, fx),
            Timer::Compaction => self.compact_next(now, fx),
            Timer::Scrub => self.continue_scrub(now, fx),
            Timer::Repair(id) => self.continue_repair(now, fx, id),
            Timer::DeleteFiles(id) => {
                let partition = self.partitions.get_mut(&id).or_else(|| self.deleting.get_mut(&id));
                if let Some(partition) = partition {
                    partition.log.remove_renamed(&mut self.env.cx(now, fx));
                }
            }
            Timer::Move(id) => self.go_on_moving(now, fx, id),
            Timer::ProducerExpiry => self.expire_producers(now, fx),
            Timer::OffsetsTopic => api::find_coordinators(self, now, fx, true),
            Timer::GroupMember(..)
            | Timer::GroupRebalance(..)
            | Timer::GroupRevocation(..)
            | Timer::OffsetExpiry(_) => {
                self.fire_group_timer(now, fx, &timer);
            }
            Timer::TransactionTimeouts(_) | Timer::TransactionalIds(_) => {
                self.fire_transaction_timer(now, fx, &timer);
            }
            Timer::Markers => self.send_markers_again(),
            Timer::Verification => self.agenda.send(Sender::Verification),
            Timer::ShareLocks(key) => self.expire_share_locks(now, fx, &key),
            Timer::Persister => self.agenda.send(Sender::Persister),
            Timer::MetadataSnapshot => self.on_snapshot_timer(now, fx),
            Timer::Quorum => self.on_quorum_timer(now, fx),
            Timer::Lifecycle => self.live_on(now, fx),
            Timer::Controller(timer) => {
                // Who is not active has no such timers.
                let _refused = self.submit_controller(now, fx, None, Command::Timer(timer));
            }
        }
    }

    fn close_idle(&mut self, now: Now, fx: &mut Effects) {
        let idle = self.env.config.connections_max_idle_ms;
        if idle <= 0 {
            return;
        }
        let limit = core::time::Duration::from_millis(idle.cast_unsigned());
        let before = now.monotonic.0.saturating_sub(u64::try_from(limit.as_nanos()).unwrap_or(u64::MAX));
        let idle: alloc::vec::Vec<_> = self.connections.idle_since(crate::time::Timestamp(before)).collect();
        for id in idle {
            self.close_connection(fx, id, CloseReason::Idle);
        }
        self.arm_idle_check(now);
    }

    /// A connection is closed between one and one and a quarter times its idle limit.
    pub(crate) fn arm_idle_check(&mut self, now: Now) {
        let idle = self.env.config.connections_max_idle_ms;
        if idle > 0 {
            self.env.timers.arm(Timer::IdleConnections, now.monotonic.after_ms((idle / 4).max(1)));
        }
    }

    fn apply_retention(&mut self, now: Now, fx: &mut Effects) {
        let mut cx = self.env.cx(now, fx);
        for (id, partition) in &mut self.partitions {
            // The metadata log is cut behind its snapshots only.
            if *id != METADATA_PARTITION && partition.leadership().is_some() {
                let high_watermark = partition.high_watermark();
                let start = partition.log.log_start_offset();
                partition.log.apply_retention(&mut cx, high_watermark);
                if partition.log.log_start_offset() > start {
                    self.agenda.look_at(*id);
                }
            }
        }
        self.prune_shares(now, fx);
        self.arm_retention(now);
    }

    /// Arms the next look at retention.
    pub(crate) fn arm_retention(&mut self, now: Now) {
        let interval = self.env.config.retention_check_interval_ms.max(1);
        self.env.timers.arm(Timer::Retention, now.monotonic.after_ms(interval));
    }

    fn expire_producers(&mut self, now: Now, fx: &mut Effects) {
        let cx = self.env.cx(now, fx);
        for partition in self.partitions.values_mut() {
            partition.log.expire_producers(&cx);
            partition.expire_verifications(now.wall_ms, cx.config.producer_id_expiration_ms);
        }
        self.arm_producer_expiry(now);
    }

    /// Kafka looks every ten minutes; shorter where producers are forgotten sooner.
    pub(crate) fn arm_producer_expiry(&mut self, now: Now) {
        let interval = self.env.config.producer_id_expiration_ms.clamp(1, 600_000);
        self.env.timers.arm(Timer::ProducerExpiry, now.monotonic.after_ms(interval));
    }

    /// Drops the oldest records in memory, whoever's they are, until the bound holds.
    fn evict_tails(&mut self) {
        let partitions = &mut self.partitions;
        self.env
            .tail
            .shrink(|id, kept| partitions.get_mut(&id).is_none_or(|partition| partition.log.evict(kept)));
    }
}
