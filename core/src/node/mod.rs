//! The node: every component on one logic thread, behind one way in.
//!
//! A node begins with [`Input::Start`]. It reads its directories, loads the metadata log, takes part in the quorum,
//! registers itself as a broker, opens its partitions, and serves clients once the controller has let it in.
//! Requests of clients that arrive before are kept and served in order.

mod access;
mod agenda;
mod assignments;
mod boot;
mod compaction;
mod compare;
mod controller;
mod controller_registration;
mod coordinators;
mod cordon;
mod delayed;
mod directories;
pub(crate) mod directory;
mod figures;
mod forwarding;
mod groups;
mod image_changes;
mod isr;
mod lifecycle;
mod lost_records;
mod metadata;
mod moves;
mod opening;
mod opening_queue;
mod partition_deletion;
mod peers;
mod producer_ids;
mod provisional;
mod quorum;
mod quotas;
mod readiness;
mod repair;
mod replication;
mod retained;
mod schema_validation;
mod scrub;
mod settle;
pub(crate) mod shares;
mod state_changes;
mod stop;
mod stop_check;
mod store_changes;
mod survey;
pub(crate) mod synced_offsets;
#[cfg(test)]
mod tests;
mod topic_creation;
mod transactions;

use alloc::sync::Arc;
use alloc::vec::Vec;

use klamm_wire::messages::Response;
use klamm_wire::{ErrorCode, Str, Uuid};

use crate::api::{self, ProducerIds};
use crate::config::Config;
use crate::connection::{Call, Connections, Ending, Ticket};
use crate::cx::Cx;
use crate::disk::{Checkpoint, DiskDone, DiskError, DiskOp, Owner};
use crate::edge::{Channel, CloseReason, ConnId, Effect, Effects, Input, ListenerKind};
use crate::event::Reason;
use crate::figures::{Aside, Traffic};
use crate::flaw::Flaw;
use crate::group::GroupCoordinator;
use crate::image::MetadataImage;
use crate::job::{Job, JobDone};
use crate::log::TailMemory;
use crate::loggers::Loggers;
use crate::peer::Peers;
use crate::quota::Rates;
use crate::replica::{FetchSessions, Fetcher, Partition, Throttles};
use crate::rng::Rng;
use crate::share::coordinator::ShareCoordinator;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Now, Timestamp};
use crate::timer::{Timer, Timers};
use crate::transaction::TransactionCoordinator;
use crate::types::{BrokerId, LeaderEpoch, METADATA_PARTITION, TopicIdPartition, TopicPartition};

#[doc(hidden)]
pub use repair::RepairBug;
pub use stop_check::StopView;

pub(crate) use access::FilteredRequest;
pub(crate) use agenda::{Agenda, Next, Sender, Task};
use controller_registration::ControllerRegistration;
pub(crate) use coordinators::{GroupPart, TransactionPart};
pub(crate) use delayed::{Delayed, DelayedTable};
pub(crate) use directory::{BOOTSTRAP, Directory, META_PROPERTIES, MetaProperties};
use lifecycle::Lifecycle;
use metadata::Metadata;
pub(crate) use peers::{Lost, PeerCall};
pub(crate) use repair::is_lookup;
use shares::Shares;
pub use state_changes::{StateChange, StateChangeCount, StateChanges};
pub(crate) use transactions::{Question, Verifier, Waiter};

/// What every component may see or use besides itself.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Env {
    pub(crate) config: Config,
    /// The committed metadata.
    pub(crate) image: Arc<MetadataImage>,
    pub(crate) rng: Rng,
    pub(crate) timers: Timers,
    pub(crate) tail: TailMemory,
}

impl Env {
    /// Borrows it for one verb.
    pub(crate) fn cx<'a>(&'a mut self, now: Now, fx: &'a mut Effects) -> Cx<'a> {
        Cx {
            now,
            config: &self.config,
            image: &self.image,
            rng: &mut self.rng,
            timers: &mut self.timers,
            tail: &mut self.tail,
            fx,
        }
    }
}

/// Where a node is in its life.
///
/// | from | to | when |
/// |---|---|---|
/// | New | Directories | start |
/// | Directories | Metadata | every directory was read and is ours |
/// | Metadata | Registering | the metadata log is read, and this node is a broker |
/// | Metadata | Serving | the metadata log is read, and this node is a controller only |
/// | Registering | Logs | the broker's own registration is in the image |
/// | Logs | Serving | all assigned partitions are open, and the controller has let the broker in |
/// | any but Halted | Stopping | an orderly stop is asked |
/// | any | Halted | a stop has ended, a directory was refused, the last directory has failed |
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Phase {
    New,
    Directories,
    Metadata,
    Registering,
    Logs,
    Serving,
    Stopping,
    Halted,
}

/// One broker and controller.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Node {
    pub(crate) phase: Phase,
    last: Timestamp,
    pub(crate) env: Env,
    pub(crate) connections: Connections,
    pub(crate) delayed: DelayedTable,
    pub(crate) sessions: FetchSessions,
    pub(crate) directories: Vec<Directory>,
    pub(crate) partitions: SortedMap<TopicIdPartition, Partition>,
    /// What has failed with its directory.
    pub(crate) offline: directories::Offline,
    /// What the controller is told of directories.
    pub(crate) assignments: assignments::Assignments,
    /// Replicas on their way from one directory to another.
    pub(crate) moves: moves::Moves,
    /// The background verification of the logs.
    scrubber: scrub::Scrubber,
    repairs: repair::Repairs,
    /// Changes of brokers, leaders and ISRs, counted for the log.
    state_changes: Aside<StateChanges>,
    /// Partitions that are being deleted.
    pub(crate) deleting: SortedMap<TopicIdPartition, Partition>,
    /// New partitions whose directory name still belongs to one that is being deleted.
    pub(crate) unnamed: Vec<(TopicPartition, TopicIdPartition)>,
    /// Logs that are being opened or created.
    pub(crate) opening: SortedSet<TopicIdPartition>,
    /// Those of them that wait for their turn.
    pub(crate) opening_queue: opening_queue::OpeningQueue,
    /// Answers about new partitions, held until these are open.
    pub(crate) held: Vec<(SortedSet<TopicIdPartition>, Ticket, Response)>,
    pub(crate) metadata: Metadata,
    pub(crate) lifecycle: Lifecycle,
    pub(crate) producer_ids: ProducerIds,
    pub(crate) creating: topic_creation::TopicCreation,
    pub(crate) groups: GroupCoordinator,
    pub(crate) transactions: TransactionCoordinator,
    /// What this broker's leaders want to know of coordinators.
    pub(crate) verifier: Verifier,
    pub(crate) share_coordinator: ShareCoordinator,
    /// What share groups do in the partitions led here.
    pub(crate) shares: Shares,
    /// By leader.
    pub(crate) fetchers: SortedMap<BrokerId, Fetcher>,
    /// How fast throttled replicas are copied.
    pub(crate) throttles: Throttles,
    /// When there was last something that followers may have to fetch and have not asked for: a partition with another
    /// leader, or a broker that may join an ISR.
    pub(crate) followers_changed_at: Timestamp,
    /// Partitions whose leader here has a proposal to be sent.
    proposed: SortedSet<TopicIdPartition>,
    /// Whether proposals are under way to the controller.
    altering: Option<SortedMap<TopicIdPartition, (LeaderEpoch, i32)>>,
    /// No proposals are sent before.
    alter_retry_at: Option<Timestamp>,
    /// What clients have asked of the controller through this broker.
    forwarding: forwarding::Forwarding,
    /// What other nodes were asked.
    pub(crate) peers: Peers<PeerCall>,
    /// What was decided and refused lately.
    pub(crate) access: access::Access,
    /// What clients with quotas have taken.
    pub(crate) rates: Rates,
    /// Connections on which this node serves itself.
    own_connections: SortedMap<Channel, ConnId>,
    own_connections_opened: u64,
    /// What follows from the input that is being handled.
    pub(crate) agenda: Agenda,
    pub(crate) validation: schema_validation::Validation,
    /// What was done here to partitions that are elsewhere now, by topic.
    departed: Aside<SortedMap<Str, Traffic>>,
    /// What other leaders were asked for those who read figures.
    surveys: survey::Surveys,
    probes: stop_check::Probes,
    /// How far an orderly stop has come.
    leaving: stop::Leaving,
    /// Whether the other controllers know what this one can do.
    controller_registration: ControllerRegistration,
    /// How much this process tells people.
    pub(crate) loggers: Loggers,
}

impl Node {
    /// A node that has not started. `seed` decides everything it draws.
    pub fn new(config: Config, seed: u64) -> Self {
        let directories = (0..config.log_dirs).map(Directory::new).collect();
        let tail = TailMemory::new(config.tail_memory_bytes);
        let connections = Connections::new(&config);
        Self {
            loggers: Loggers::new(config.log_level),
            phase: Phase::New,
            last: Timestamp::default(),
            metadata: Metadata::new(&config),
            lifecycle: Lifecycle::new(),
            creating: topic_creation::TopicCreation::default(),
            producer_ids: ProducerIds::default(),
            groups: GroupCoordinator::new(),
            transactions: TransactionCoordinator::default(),
            verifier: Verifier::default(),
            share_coordinator: ShareCoordinator::default(),
            shares: Shares::default(),
            env: Env {
                config,
                image: Arc::new(MetadataImage::new(Uuid::ZERO)),
                rng: Rng::new(seed),
                timers: Timers::default(),
                tail,
            },
            connections,
            delayed: DelayedTable::default(),
            sessions: FetchSessions::default(),
            directories,
            partitions: SortedMap::new(),
            offline: directories::Offline::default(),
            assignments: assignments::Assignments::default(),
            moves: moves::Moves::default(),
            scrubber: scrub::Scrubber::default(),
            repairs: repair::Repairs::default(),
            state_changes: Aside::default(),
            deleting: SortedMap::new(),
            unnamed: Vec::new(),
            opening_queue: opening_queue::OpeningQueue::default(),
            opening: SortedSet::new(),
            held: Vec::new(),
            fetchers: SortedMap::new(),
            throttles: Throttles::default(),
            followers_changed_at: Timestamp::default(),
            proposed: SortedSet::new(),
            altering: None,
            alter_retry_at: None,
            forwarding: forwarding::Forwarding::default(),
            peers: Peers::default(),
            access: access::Access::default(),
            rates: Rates::default(),
            own_connections: SortedMap::new(),
            own_connections_opened: 0,
            agenda: Agenda::default(),
            validation: schema_validation::Validation::default(),
            departed: Aside::default(),
            surveys: survey::Surveys::default(),
            probes: stop_check::Probes::default(),
            leaving: stop::Leaving::default(),
            controller_registration: ControllerRegistration::default(),
        }
    }

    /// The only way in. `now.monotonic` never decreases. Performs nothing: effects are appended to `fx`.
    ///
    /// # Panics
    /// If an invariant of the node is broken: a broker that cannot trust its state must not acknowledge.
    pub fn handle(&mut self, now: Now, input: Input, fx: &mut Effects) {
        assert!(now.monotonic >= self.last, "the monotonic clock went back");
        self.last = now.monotonic;
        self.connections.now = now.monotonic;
        if self.phase == Phase::Halted {
            return;
        }
        match input {
            Input::Start => self.start(now, fx),
            Input::Opened(id, peer) => {
                let needs_login = self.env.config.security_protocol(&peer.listener).uses_sasl();
                let (kind, address) = (peer.kind, peer.host.clone());
                self.connections.opened(now.monotonic, id, peer, needs_login);
                if kind == ListenerKind::Broker {
                    self.meter_connection(id, &address);
                }
            }
            Input::Request(id, request) => self.connections.arrived(now.monotonic, id, request),
            Input::Closed(id) => {
                self.closed(id);
                self.maybe_lose_broker(now, fx, id);
            }
            Input::Answered(channel, correlation_id, response) => {
                self.on_answered(now, fx, channel, correlation_id, response);
            }
            Input::Disconnected(channel, through) => self.on_disconnected(now, fx, channel, through),
            Input::Disk(op, result) => self.on_disk(now, fx, op, result),
            Input::Job(job, done) => self.on_job(now, fx, &job, done),
            Input::Wake => self.apply_schema_verdicts(now, fx),
            Input::Shutdown => self.begin_leaving(now, fx),
            Input::Certified(id, name) => self.connections.certified(fx, &self.env.config, id, &name),
            Input::Worked(id, time) => self.rates.worked(now.monotonic, id, time),
            Input::Negotiated(ticket, negotiated) => api::negotiated(self, now, fx, ticket, negotiated),
            Input::StoresChecked(ticket, checked) => self.on_stores_checked(now, fx, ticket, checked),
            Input::TokenChecked(ticket, checked) => api::token_checked(self, now, fx, ticket, checked),
            Input::Survey(number, partitions) => self.begin_survey(now, fx, number, partitions),
            Input::DescribeQuorum => self.request_quorum_report(now, fx),
            Input::PingBrokers => self.ping_brokers(now, fx),
        }
        self.expire(now, fx);
        self.settle(now, fx);
    }

    /// When to call `handle` with [`Input::Wake`] if nothing else arrives first.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        if self.phase == Phase::Halted { None } else { self.env.timers.next() }
    }

    /// What it was configured with, changes at run time included.
    pub fn config(&self) -> &Config {
        &self.env.config
    }

    /// The metadata of the cluster, as far as this node knows it to be committed.
    pub fn image(&self) -> &MetadataImage {
        &self.env.image
    }

    /// Whether groups are still being read of which this node is the coordinator. Until then it says to every member of the classic
    /// protocol that all is well.
    pub fn is_loading_groups(&self) -> bool {
        self.groups.shards.is_loading()
    }

    /// Whether clients are served.
    pub fn is_serving(&self) -> bool {
        self.phase == Phase::Serving
    }

    fn on_disk(&mut self, now: Now, fx: &mut Effects, op: DiskOp, result: Result<DiskDone, DiskError>) {
        // Nobody waits any more for a directory that has failed: what lay there is not here. The scrubber continues elsewhere.
        if !self.directories[usize::from(op.dir())].is_online() && !matches!(op.owner, Owner::Scrub(_)) {
            return;
        }
        match op.owner {
            Owner::Boot(boot) => self.on_boot(now, fx, boot, op.steps, result),
            Owner::Checkpoint(checkpoint, dir) => self.on_checkpoint(now, fx, checkpoint, dir, result),
            Owner::Log(id, _) => self.on_log(now, fx, id, op, result),
            Owner::Quorum(_) => self.on_quorum_disk(now, fx, op, result),
            Owner::Move(id, _) => self.on_move_disk(now, fx, id, op, result),
            Owner::Scrub(id) => self.on_uncached_read(now, fx, id, result),
            Owner::Journal(..) => unreachable!("the journal takes the completions of its own operations"),
        }
    }

    fn on_log(
        &mut self,
        now: Now,
        fx: &mut Effects,
        id: TopicIdPartition,
        op: DiskOp,
        result: Result<DiskDone, DiskError>,
    ) {
        let Some(partition) = self.partitions.get_mut(&id) else {
            return self.on_deleting_log(now, fx, id, op, result);
        };
        let woken = partition.on_disk(&mut self.env.cx(now, fx), op, result);
        if let Some(error) = woken.failed {
            let dir = self.partitions[&id].dir;
            return self.fail_directory(fx, dir, error);
        }
        if let Some((end, expected)) = woken.short {
            if id != METADATA_PARTITION {
                return self.on_copy_short(now, fx, id);
            }
            return self.refuse_short_log(fx, id, end, expected);
        }
        if woken.held {
            self.on_held(now, id);
            self.agenda.look_at(id);
            self.fetch_on(now, fx, id);
        }
        if woken.written {
            self.agenda.look_at(id);
        }
        if woken.planned {
            self.lower_recovery_point(now, fx, id);
        }
        if woken.lowered {
            // The checkpoint speaks of records that are lost. It is not left to be believed by the next life, when others
            // may stand there that nobody has committed.
            let dir = self.partitions[&id].dir;
            self.write_checkpoint(now, fx, dir, Checkpoint::HighWatermark);
        }
        if woken.truncated && self.phase == Phase::Stopping {
            self.close_log(now, fx, id);
        } else if woken.truncated && id == METADATA_PARTITION {
            self.on_metadata_truncated(now, fx);
        } else if woken.truncated {
            self.on_truncated(now, fx, id);
        }
        if let Some(offset) = woken.damaged {
            self.on_damaged(fx, id, offset);
        }
        if woken.readable {
            self.resume_readers(now, fx, id);
        }
        if woken.opened {
            self.on_opened(now, fx, id);
        }
        if woken.closed {
            self.on_closed_log(now, fx, id);
        }
        if woken.compacted {
            self.compact_next(now, fx);
        }
        self.go_on_closed(now, fx, id);
    }

    pub(crate) fn halt(&mut self, fx: &mut Effects, reason: Reason) {
        self.phase = Phase::Halted;
        self.connections.close_all(fx, CloseReason::Shutdown);
        fx.push(Effect::Halt(reason));
    }

    fn on_job(&mut self, now: Now, fx: &mut Effects, job: &Job, done: JobDone) {
        match (job, done) {
            (Job::Rebuild { ticket, index, .. }, JobDone::Rebuilt(result)) => {
                api::produce_rebuilt(self, now, fx, *ticket, *index, result);
            }
            (Job::Compact { partition, began, .. }, JobDone::Compacted(outcome)) => {
                self.on_compaction_job(now, fx, *partition, *began, outcome);
            }
            (Job::Salt { ticket, .. }, JobDone::Salted(salted)) => {
                api::token_salted(self, fx, *ticket, &salted);
            }
            (job, done) => panic!("{job:?} cannot end with {done:?}"),
        }
    }

    fn closed(&mut self, id: ConnId) {
        self.connections.closed(id);
        self.forget_connection(id);
    }

    /// Closes a connection from this side.
    pub(crate) fn close_connection(&mut self, fx: &mut Effects, id: ConnId, reason: CloseReason) {
        self.connections.close(fx, id, reason);
        self.forget_connection(id);
    }

    /// Nobody waits for these answers any more. What was appended stays appended.
    fn forget_connection(&mut self, id: ConnId) {
        self.forget_forwarded(id);
        self.access.forget(id);
        self.rates.forget(id);
        self.env.timers.cancel(&Timer::Muted(id));
        self.env.timers.cancel(&Timer::Unwelcome(id));
        self.metadata.forget(id);
        for member in self.shares.sessions.on_connection(id) {
            self.agenda.add(Task::ReleaseShares(member));
        }
        for (ticket, delayed) in self.delayed.closed(id) {
            self.env.timers.cancel(&Timer::Request(ticket));
            if let Delayed::Share(delayed) = &delayed {
                shares::serve::forget(self, ticket, delayed);
            }
            if let Delayed::Fetch(fetch) = &delayed {
                for at in api::fetch_waits_at(fetch) {
                    if let Some(partition) = self.partitions.get_mut(&at) {
                        partition.forget(ticket);
                    }
                }
            }
        }
    }

    /// Ends a parked request.
    pub(crate) fn answer(&mut self, fx: &mut Effects, ticket: Ticket, mut response: Response) {
        if let Some(asked) = self.access.take_asked(ticket) {
            api::look_at_answer(self, fx, asked, &mut response);
        }
        self.meter_answer(ticket, &mut response);
        self.connections.answer(fx, ticket, Ending::Response(response));
    }

    /// The partition a client means, by topic id if there is one, else by name.
    ///
    /// # Errors
    /// `UNKNOWN_TOPIC_ID` or `UNKNOWN_TOPIC_OR_PARTITION`: the client refreshes its metadata.
    pub(crate) fn resolve(
        &self,
        topic: &Str,
        topic_id: Uuid,
        partition: i32,
    ) -> Result<(Str, TopicIdPartition), ErrorCode> {
        let found = if topic_id == Uuid::ZERO {
            self.env.image.topic(topic).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?
        } else {
            self.env.image.topic_by_id(topic_id).ok_or(ErrorCode::UNKNOWN_TOPIC_ID)?
        };
        if !found.partitions.contains_key(&partition) {
            return Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
        }
        Ok((found.name.clone(), TopicIdPartition { topic_id: found.id, partition }))
    }

    /// Starts every request that may run: clients are served once everything is open, controllers from the moment
    /// the metadata log is. Returns whether there was any.
    pub(crate) fn run_requests(&mut self, now: Now, fx: &mut Effects) -> bool {
        let mut started = false;
        while self.connections.has_runnable() {
            let phase = self.phase;
            let serves = |kind: &ListenerKind| match kind {
                ListenerKind::Broker => phase == Phase::Serving,
                ListenerKind::Controller => (Phase::Registering..=Phase::Serving).contains(&phase),
            };
            let mut kinds = [ListenerKind::Controller, ListenerKind::Broker].into_iter().filter(serves);
            let next = kinds.find_map(|kind| self.connections.start_next(kind));
            let Some((call, request)) = next else { return started };
            self.run(now, fx, &call, request);
            started = true;
        }
        started
    }

    fn run(&mut self, now: Now, fx: &mut Effects, call: &Call, request: crate::edge::Request) {
        if let Err(reason) = self.connections.admit(now.monotonic, call.ticket.connection, call.api_key)
            && !(reason == CloseReason::LoginEnded && self.env.config.has_flaw(Flaw::LoginOutlivesUser))
        {
            return self.close_connection(fx, call.ticket.connection, reason);
        }
        self.meter(fx, call, &request.body);
        self.connections.audit.begin(call, &request.body, &self.env.image);
        if !matches!(
            call.api_key,
            klamm_wire::ApiKey::AlterConfigs | klamm_wire::ApiKey::IncrementalAlterConfigs
        ) {
            self.serve_or_forward(now, fx, call, request);
        } else if let Some(response) = self.refuse_cordon(fx, call, &request.body) {
            self.answer(fx, call.ticket, response);
        } else if let Some(request) = self.hold_store_change(fx, call, request) {
            self.serve_or_forward(now, fx, call, request);
        }
    }

    #[inline]
    fn serve_or_forward(&mut self, now: Now, fx: &mut Effects, call: &Call, request: crate::edge::Request) {
        if call.peer.kind == ListenerKind::Broker
            && api::forwards(call.api_key)
            && !api::broker_loggers::are_asked(&request.body)
        {
            return match api::refuse_before_forwarding(self, call, &request.body) {
                Some(refused) => self.answer(fx, call.ticket, refused),
                None => self.forward(now, fx, call, &request),
            };
        }
        if let Some(response) = api::dispatch(self, now, fx, call, request) {
            self.answer(fx, call.ticket, response);
        }
    }
}
