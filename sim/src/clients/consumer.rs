//! A member of a consumer group of the consumer protocol: the coordinator assigns, and it takes what it is given, gives up
//! what it is asked to, commits offsets of what it owns, reads them back, and now and then falls silent, leaves, or forgets
//! who it was.
//!
//! Where the clients of a group are changed one by one it may speak the classic protocol instead, and change it whenever it
//! starts anew: see `consumer/classic.rs`.
//!
//! In a group of Kafka Streams it is given tasks: see `consumer/streams.rs`.
//!
//! Source: KIP-848, KIP-1082 (member ids are made by clients).

mod classic;
mod streams;

use klamm_core::sorted::SortedSet;
use klamm_wire::messages::consumer_group_heartbeat_request::TopicPartitions;
use klamm_wire::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, OffsetFetchResponse, Request, Response,
};
use klamm_wire::{ErrorCode, Str, Uuid};

use super::cluster::{Cluster, ClusterConfig, News};
use super::offsets::{self, Unread};
use super::{ClientEffect, ClientInput, SimClient};
use crate::checkers::Check;
use crate::checkers::consumers::{self, Given, Moment};
use crate::checkers::groups::Membership;
use crate::clock::Time;
use crate::coverage::Point;
use crate::describe::plain;
use crate::ledger::{Ledger, PartitionId};
use crate::network::{NodeId, Stamp, Standing};
use crate::random::Stream;
pub use classic::Change;
use classic::Step;

/// In a heartbeat: the member joins.
const JOINS: i32 = 0;
/// In a heartbeat: it leaves.
const LEAVES: i32 = -1;
/// In a heartbeat: it is static, and means to be back.
const LEAVES_FOR_NOW: i32 = -2;

#[derive(Clone, Debug)]
enum Purpose {
    /// When it was sent, and whether it was to join.
    Heartbeat(Time, bool),
    /// Of the classic protocol: when it was sent, and whether it was to join with nothing.
    Join(Time, bool),
    /// Of the classic protocol, with that of the JoinGroup before it.
    Sync((Time, bool)),
    /// A heartbeat of the classic protocol, and when it was sent.
    Beat(Time),
    Leave,
    Commit {
        partition: PartitionId,
        offset: i64,
        known: Moment,
    },
    /// What was confirmed when the question was asked.
    Fetch(Vec<(PartitionId, i64)>),
}

/// How a member behaves.
#[derive(Clone, Debug)]
pub struct ConsumerConfig {
    /// Tells groups apart, and names this one.
    pub group: u64,
    /// Tells members apart, over all groups.
    pub number: u64,
    /// Topics it subscribes to by name; none for one that subscribes to `t` and a digit by a regular expression.
    pub topics: Vec<Str>,
    /// All partitions that the group has to share.
    pub partitions: Vec<PartitionId>,
    /// `group.consumer.session.timeout.ms` of the coordinators.
    pub session_ms: u64,
    /// `max.poll.interval.ms`.
    pub rebalance_ms: i32,
    /// It has a `group.instance.id`.
    pub is_static: bool,
    /// `group.remote.assignor`.
    pub assignor: Option<&'static str>,
    /// Milliseconds between commits, at most.
    pub pause_ms_max: u64,
    /// Set in a group whose clients are changed one by one.
    pub change: Option<Change>,
    /// Its group is one of Kafka Streams.
    pub is_streams: bool,
}

/// What the answer to a heartbeat says.
struct Heard {
    epoch: i32,
    interval_ms: i32,
    /// Everything that is the member's from now on; `None` if nothing has changed.
    given: Option<SortedSet<(Uuid, i32)>>,
}

impl From<&ConsumerGroupHeartbeatResponse> for Heard {
    fn from(answer: &ConsumerGroupHeartbeatResponse) -> Self {
        let given = answer.assignment.as_ref().map(|assignment| {
            let topics = assignment.topic_partitions.iter();
            topics
                .flat_map(|topic| topic.partitions.iter().map(|partition| (topic.topic_id, *partition)))
                .collect()
        });
        Self { epoch: answer.member_epoch, interval_ms: answer.heartbeat_interval_ms, given }
    }
}

/// A member of the workload.
#[derive(Clone, Debug)]
pub struct Consumer {
    config: ConsumerConfig,
    cluster: Cluster<Purpose>,
    me: Membership,
    /// How often it has begun anew, which makes its member ids different.
    lives: u64,
    /// What it owns, by the ids of topics.
    owned: SortedSet<(Uuid, i32)>,
    /// When it was told so.
    told: Option<Moment>,
    /// What it was given last, if it has not given up the rest yet: when it will have.
    giving_up: Option<(SortedSet<(Uuid, i32)>, Time)>,
    /// While it gives partitions up: when the heartbeat was sent that was answered so first.
    asked_at: Option<Time>,
    speaks_classic: bool,
    /// Where it is if it speaks the classic protocol.
    step: Step,
    /// Of the classic protocol: a static member that has not been back since it stopped.
    returns: bool,
    /// The next heartbeat says everything: it joins, or has not got the last answer.
    full: bool,
    /// A heartbeat of this life was lost with its connection, and may be executed later.
    haunted: bool,
    leaving: Option<i32>,
    reads: bool,
    /// An answer is waited for.
    busy: bool,
    next_at: Time,
    heartbeat_at: Time,
    heartbeat_ms: u64,
    ending: bool,
    read_at_end: bool,
    complete: bool,
    random: Stream,
}

impl Consumer {
    /// A member that starts at `start` and knows these brokers.
    pub fn new(seed: u64, start: Time, bootstrap: &[NodeId], config: ConsumerConfig) -> Self {
        let number = config.number;
        let kind = if config.is_streams { "streams" } else { "consumers" };
        let group: Str = format!("{kind}-{}", config.group).into();
        // A classic join is answered when the group is complete.
        let patience_ms = 2 * u64::from(config.rebalance_ms.unsigned_abs()).max(1_000);
        let timeout_ms = if config.change.is_some() { 2_000 + patience_ms } else { 2_500 };
        let cluster = ClusterConfig { name: "consumer", number, bootstrap, timeout_ms, partitions: &[] };
        let speaks_classic = config.change.is_some_and(|change| change.starts_classic);
        let instance = config.is_static.then(|| format!("consumer-instance-{number}").into());
        let member_id = if speaks_classic { "".into() } else { format!("consumer-{number}-0").into() };
        Self {
            cluster: Cluster::new(seed, start, &cluster).coordinated_by(group.clone()),
            me: Membership { group, generation: JOINS, member_id, instance },
            lives: 0,
            owned: SortedSet::new(),
            told: None,
            giving_up: None,
            asked_at: None,
            speaks_classic,
            step: Step::Join,
            returns: false,
            full: true,
            haunted: false,
            leaving: None,
            reads: false,
            busy: false,
            next_at: start,
            heartbeat_at: start,
            heartbeat_ms: config.session_ms / 3,
            ending: false,
            read_at_end: false,
            complete: false,
            random: Stream::numbered(seed, "consumer", number),
            config,
        }
    }

    fn pump(&mut self, now: Time, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        self.cluster.keep_up(now, ledger, fx);
        if let Some((kept, at)) = &self.giving_up
            && *at <= now
        {
            self.owned = kept.clone();
            self.giving_up = None;
            consumers::gave_up(ledger, &self.me);
            // The coordinator waits for that.
            self.heartbeat_at = now;
            self.step = Step::Join;
        }
        let Some(node) = self.cluster.coordinator().filter(|_| !self.busy) else { return };
        let (version, request, purpose) = if let Some(epoch) = self.leaving {
            // Its answer may be late, and others are given its partitions by then.
            if epoch == LEAVES {
                consumers::let_go(ledger, &self.me);
            } else {
                consumers::gave_up(ledger, &self.me);
            }
            if self.speaks_classic {
                (3, super::classic::leave(&self.me).into(), Purpose::Leave)
            } else if self.config.is_streams {
                (0, self.streams_leave(), Purpose::Leave)
            } else {
                (1, self.leave(epoch), Purpose::Leave)
            }
        } else if self.speaks_classic && self.heartbeat_at <= now {
            self.heartbeat_at = now.after_ms(self.heartbeat_ms);
            self.classic_request(now, ledger)
        } else if self.heartbeat_at <= now {
            self.heartbeat_at = now.after_ms(self.heartbeat_ms);
            let purpose = Purpose::Heartbeat(now, self.me.generation == JOINS);
            match self.config.is_streams {
                true => (0, self.streams_heartbeat(ledger).into(), purpose),
                false => (1, self.heartbeat(), purpose),
            }
        } else if self.next_at <= now && self.me.generation != JOINS {
            match self.work(now, ledger) {
                Some(work) => work,
                None => return,
            }
        } else {
            return;
        };
        self.busy = true;
        self.cluster.send(now, node, version, request, purpose, fx);
    }

    /// Something to do for a member; `None` if it has thought better of it.
    fn work(&mut self, now: Time, ledger: &mut Ledger) -> Option<(i16, Request, Purpose)> {
        if self.reads {
            return Some(self.read(ledger));
        }
        if self.ending {
            self.next_at = now.after_ms(100);
            return (!self.read_at_end).then(|| self.read(ledger));
        }
        self.next_at = now.after_ms(self.random.below(self.config.pause_ms_max + 1));
        match self.random.below(100) {
            // Silent, perhaps for longer than the group has patience: then what it does next is a zombie's.
            0..=2 => {
                self.next_at = now.after_ms(self.random.between(1, 3 * self.config.session_ms));
                self.heartbeat_at = self.next_at.after_ms(self.random.below(20));
                None
            }
            // A static member of the classic protocol stops without a word.
            3..=4 if self.speaks_classic && self.config.is_static => {
                self.begin_anew(now, ledger);
                None
            }
            3..=4 => {
                self.leaving = Some(if self.config.is_static { LEAVES_FOR_NOW } else { LEAVES });
                self.next_at = now;
                None
            }
            // Starts anew, and does not remember who it was.
            5..=6 if self.speaks_classic || self.random.chance(500_000) => {
                self.begin_anew(now, ledger);
                None
            }
            // Has left without anybody hearing it, and joins under the id that it had. Members of the classic protocol forget theirs.
            5..=6 => {
                self.join_again(now, ledger);
                None
            }
            // Says everything again, as after an answer that was lost.
            7..=8 => {
                self.full = true;
                None
            }
            9..=20 => Some(self.read(ledger)),
            _ => self.commit(now, ledger),
        }
    }

    fn commit(&mut self, now: Time, ledger: &mut Ledger) -> Option<(i16, Request, Purpose)> {
        let owned = self.partitions(ledger, &self.owned);
        if owned.is_empty() {
            return None;
        }
        let partition = *self.random.pick(&owned);
        let known = consumers::moment(ledger, now);
        let (request, offset) = offsets::commit_next(&self.me, partition, &mut self.random, ledger);
        Some((9, request.into(), Purpose::Commit { partition, offset, known }))
    }

    /// The partitions of the workload among these.
    fn partitions(&self, ledger: &Ledger, some: &SortedSet<(Uuid, i32)>) -> Vec<PartitionId> {
        let is_in = |partition: &PartitionId| {
            let name = &ledger.partitions[*partition].name;
            let id = ledger.topics.get(&name.topic).and_then(|topic| topic.id);
            id.is_some_and(|id| some.contains(&(id, name.partition)))
        };
        self.config.partitions.iter().copied().filter(is_in).collect()
    }

    fn heartbeat(&self) -> Request {
        let mut topics: Vec<TopicPartitions> = Vec::new();
        for (topic_id, partition) in &self.owned {
            match topics.last_mut().filter(|last| last.topic_id == *topic_id) {
                Some(last) => last.partitions.push(*partition),
                None => topics.push(TopicPartitions { topic_id: *topic_id, partitions: vec![*partition] }),
            }
        }
        let regex = self.config.topics.is_empty().then(|| r"t\d".into());
        let names = (!self.config.topics.is_empty()).then(|| self.config.topics.clone());
        ConsumerGroupHeartbeatRequest {
            group_id: self.me.group.clone(),
            member_id: self.me.member_id.clone(),
            member_epoch: self.me.generation,
            instance_id: self.me.instance.clone(),
            rebalance_timeout_ms: if self.full { self.config.rebalance_ms } else { -1 },
            subscribed_topic_names: names.filter(|_| self.full),
            subscribed_topic_regex: regex.filter(|_| self.full),
            server_assignor: self.config.assignor.filter(|_| self.full).map(Str::from),
            topic_partitions: Some(topics),
            ..ConsumerGroupHeartbeatRequest::default()
        }
        .into()
    }

    fn leave(&self, epoch: i32) -> Request {
        ConsumerGroupHeartbeatRequest {
            group_id: self.me.group.clone(),
            member_id: self.me.member_id.clone(),
            member_epoch: epoch,
            instance_id: self.me.instance.clone(),
            ..ConsumerGroupHeartbeatRequest::default()
        }
        .into()
    }

    fn read(&self, ledger: &Ledger) -> (i16, Request, Purpose) {
        let (request, before) = offsets::fetch(&self.me.group, &self.config.partitions, ledger);
        (5, request.into(), Purpose::Fetch(before))
    }

    /// Lets go of everything, and joins with what it is called now.
    fn join_again(&mut self, now: Time, ledger: &mut Ledger) {
        consumers::let_go(ledger, &self.me);
        self.me.generation = JOINS;
        self.owned.clear();
        self.giving_up = None;
        self.full = true;
        self.complete = false;
        self.step = Step::Join;
        self.heartbeat_at = now.after_ms(self.random.between(10, 100));
    }

    /// As another process would.
    fn begin_anew(&mut self, now: Time, ledger: &mut Ledger) {
        self.join_again(now, ledger);
        self.lives += 1;
        self.haunted = false;
        self.leaving = None;
        self.me.member_id = format!("consumer-{}-{}", self.config.number, self.lives).into();
        self.maybe_change();
    }

    fn on_answer(
        &mut self,
        now: Time,
        purpose: Purpose,
        response: Response,
        stamp: &Stamp,
        ledger: &mut Ledger,
    ) {
        match (purpose, response) {
            (Purpose::Heartbeat(sent, joined), Response::ConsumerGroupHeartbeat(answer)) => {
                match answer.error_code {
                    ErrorCode::NONE => {
                        self.on_heard(now, (sent, joined), Heard::from(&answer), stamp, ledger)
                    }
                    error => {
                        if joined && error == ErrorCode::FENCED_MEMBER_EPOCH {
                            let object = format!("group {}", self.me.group);
                            let sentence =
                                format!("{} rejoined the group, but was fenced", self.me.member_id);
                            ledger.violate(Check::Grp, now, object, sentence);
                        }
                        self.on_refused(now, error, ledger);
                    }
                }
            }
            (Purpose::Heartbeat(sent, joined), Response::StreamsGroupHeartbeat(answer)) => {
                match answer.error_code {
                    ErrorCode::NONE => match self.heard_of_tasks(&answer, ledger) {
                        Some(heard) => self.on_heard(now, (sent, joined), heard, stamp, ledger),
                        None => self.join_again(now, ledger),
                    },
                    error => self.on_refused(now, error, ledger),
                }
            }
            (Purpose::Join(sent, joined), Response::JoinGroup(answer)) => {
                self.on_joined(now, (sent, joined), &answer, ledger);
            }
            (Purpose::Sync(joined), Response::SyncGroup(answer)) => match answer.error_code {
                ErrorCode::NONE => self.on_synced(now, joined, &answer.assignment, stamp, ledger),
                error => self.on_refused(now, error, ledger),
            },
            (Purpose::Beat(sent), Response::Heartbeat(answer)) => {
                self.on_beat(now, sent, answer.error_code, stamp, ledger);
            }
            (
                Purpose::Leave,
                Response::ConsumerGroupHeartbeat(_)
                | Response::StreamsGroupHeartbeat(_)
                | Response::LeaveGroup(_),
            ) => {
                self.begin_anew(now, ledger);
                self.heartbeat_at = now.after_ms(self.random.below(1_000));
            }
            (Purpose::Commit { partition, offset, known }, Response::OffsetCommit(answer)) => {
                match offsets::outcome(&answer) {
                    ErrorCode::NONE if offsets::stands(&self.me.group, stamp, ledger) => {
                        if consumers::committed(ledger, now, &self.me, &known, partition) {
                            let by = Some(self.me.identity());
                            ledger.confirm_offset(&self.me.group, by, partition, offset);
                        }
                    }
                    ErrorCode::NONE => {}
                    // The epoch has gone on without it; the next heartbeat says what that means.
                    ErrorCode::STALE_MEMBER_EPOCH => {
                        ledger.coverage.hit(Point::StaleMemberEpoch);
                        self.heartbeat_at = now;
                    }
                    error => self.on_refused(now, error, ledger),
                }
            }
            (Purpose::Fetch(before), Response::OffsetFetch(answer)) => {
                self.on_fetched(now, &before, &answer, stamp, ledger);
            }
            (purpose, response) => {
                self.cluster.answered_amiss(now, &purpose, &response, ledger);
            }
        }
    }

    /// A heartbeat was answered: the member is where the answer says.
    fn on_heard(
        &mut self,
        now: Time,
        (sent, joined): (Time, bool),
        heard: Heard,
        stamp: &Stamp,
        ledger: &mut Ledger,
    ) {
        self.full = false;
        self.me.generation = heard.epoch;
        self.heartbeat_ms = u64::try_from(heard.interval_ms).unwrap_or(1).max(1);
        let next = now.after_ms(self.heartbeat_ms);
        self.heartbeat_at = self.heartbeat_at.min(next);
        if let Some(given) = heard.given {
            self.on_assigned(now, given, ledger);
        }
        self.settle(now, (sent, joined), stamp, ledger);
    }

    /// The member has heard what it has, in answer to what it sent at `sent`; `joined` if it had nothing before.
    fn settle(&mut self, now: Time, (sent, joined): (Time, bool), stamp: &Stamp, ledger: &mut Ledger) {
        self.asked_at = if self.giving_up.is_some() { self.asked_at.or(Some(sent)) } else { None };
        let owned = self.kept(ledger);
        let mut giving_up = self.partitions(ledger, &self.owned);
        // In a classic group whoever leads says who gets what, and knows only what members say when they join.
        giving_up.retain(|partition| self.config.change.is_none() && !owned.contains(partition));
        if offsets::stands(&self.me.group, stamp, ledger) {
            // Half of what the coordinator grants, by whatever clock: a session from this heartbeat on, and the rebalance
            // timeout from the one on that asked for partitions.
            let rebalance_ms = u64::from(self.config.rebalance_ms.unsigned_abs());
            let patience = sent.after_ms(self.config.session_ms / 2);
            let patience = patience.min(self.asked_at.unwrap_or(sent).after_ms(rebalance_ms / 2));
            // Another coordinator's word may count, or a lost heartbeat may say that this member owns less than it does.
            // Who has yet to read the group says that all is well to anybody.
            let is_outdated = stamp.standing == Standing::Succeeded || stamp.is_loading;
            let is_of_lost = self.told.is_some_and(|told| told.is_before_loss(&self.me.group, ledger));
            let is_certain = !self.haunted && !is_outdated && !is_of_lost;
            let given = Given {
                partitions: &owned,
                giving_up: &giving_up,
                sent,
                joined,
                certain_until: is_certain.then_some(patience),
                is_outdated,
                is_of_lost,
            };
            consumers::given(ledger, now, &self.me, &given);
        }
        self.complete = consumers::is_complete(ledger, &self.me.group, &self.config.partitions);
    }

    fn on_assigned(&mut self, now: Time, given: SortedSet<(Uuid, i32)>, ledger: &mut Ledger) {
        ledger.coverage.hit(Point::PartitionsAssigned);
        self.told = Some(consumers::moment(ledger, now));
        self.reads = true;
        self.next_at = now;
        if self.owned.is_subset(&given) {
            self.owned = given;
            self.giving_up = None;
            // The coordinator learns that it has them.
            self.heartbeat_at = now.after_ms(self.random.below(self.heartbeat_ms + 1));
            return;
        }
        // It brings to an end what it is doing, perhaps for longer than it may.
        let longest = if self.random.chance(50_000) { 2 * self.config.rebalance_ms } else { 50 };
        let wait_ms = self.random.below(u64::from(longest.unsigned_abs()) + 1);
        let kept = self.owned.intersection(&given).copied().collect();
        self.giving_up = Some((kept, now.after_ms(wait_ms)));
        ledger.coverage.hit(Point::PartitionsRevoked);
    }

    fn on_fetched(
        &mut self,
        now: Time,
        before: &[(PartitionId, i64)],
        answer: &OffsetFetchResponse,
        stamp: &Stamp,
        ledger: &mut Ledger,
    ) {
        let owned = self.partitions(ledger, &self.owned);
        match offsets::read_back(&self.me.group, &owned, before, answer, (now, stamp), ledger, |_, _, _| {}) {
            Ok(()) => {
                self.reads = false;
                self.read_at_end |= self.ending;
            }
            Err(Unread::Refused(error)) => self.on_refused(now, error, ledger),
            Err(Unread::Again) => {}
        }
    }

    /// Its place in the group is not what it took it for, or the coordinator is not.
    fn on_refused(&mut self, now: Time, error: ErrorCode, ledger: &mut Ledger) {
        if self.speaks_classic {
            return self.on_refused_classic(now, error, ledger);
        }
        match error {
            ErrorCode::FENCED_MEMBER_EPOCH => {
                ledger.coverage.hit(Point::MemberFenced);
                self.join_again(now, ledger);
            }
            // The id stays its own: only its place is gone.
            ErrorCode::UNKNOWN_MEMBER_ID | ErrorCode::GROUP_ID_NOT_FOUND => self.join_again(now, ledger),
            ErrorCode::FENCED_INSTANCE_ID => self.begin_anew(now, ledger),
            // The process before it has not been forgotten yet.
            ErrorCode::UNRELEASED_INSTANCE_ID => {
                ledger.coverage.hit(Point::InstanceUnreleased);
                self.heartbeat_at = now.after_ms(self.random.between(50, 300));
            }
            error => {
                self.full = true;
                self.heartbeat_at = now.after_ms(self.random.between(10, 100));
                self.cluster.on_error(now, error);
                self.cluster.lose_coordinator(now);
            }
        }
        self.next_at = now.after_ms(self.random.between(10, 100));
    }

    fn on_lost(&mut self, now: Time, node: NodeId, purposes: &[Purpose], ledger: &mut Ledger) {
        self.busy &= purposes.is_empty();
        for purpose in purposes {
            match purpose {
                Purpose::Commit { partition, offset, .. } => {
                    let Membership { group, generation, .. } = &self.me;
                    offsets::give_up(group, *generation, (*partition, *offset), node, ledger);
                }
                Purpose::Heartbeat(..) => {
                    self.full = true;
                    self.haunted = true;
                    consumers::doubt(ledger, &self.me.group, self.me.identity());
                    self.heartbeat_at = now;
                }
                Purpose::Join(..) => {
                    self.haunted = true;
                    consumers::doubt(ledger, &self.me.group, self.me.identity());
                    self.heartbeat_at = now;
                }
                Purpose::Sync(_) => self.rejoin(now, ledger),
                Purpose::Leave => self.begin_anew(now, ledger),
                Purpose::Beat(_) | Purpose::Fetch(_) => {}
            }
            self.next_at = self.next_at.max(now);
        }
    }
}

impl SimClient for Consumer {
    fn handle(&mut self, now: Time, input: ClientInput, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        self.cluster.hear(now, input, ledger, fx);
        while let Some(news) = self.cluster.news() {
            match news {
                News::Lost(node, purposes) => self.on_lost(now, node, &purposes, ledger),
                News::Answer(_, purpose, response, stamp) => {
                    self.busy = false;
                    self.on_answer(now, purpose, response, &stamp, ledger);
                }
            }
        }
        self.pump(now, ledger, fx);
    }

    fn next_deadline(&self) -> Option<Time> {
        let waits = !self.busy && self.cluster.coordinator().is_some();
        let works = self.me.generation != JOINS || self.leaving.is_some();
        let next = (waits && works).then_some(self.next_at);
        let beats = waits.then_some(self.heartbeat_at);
        let gives_up = self.giving_up.as_ref().map(|(_, at)| *at);
        [self.cluster.next_deadline(), next, beats, gives_up].into_iter().flatten().min()
    }

    fn wind_down(&mut self, now: Time) {
        self.ending = true;
        self.next_at = self.next_at.min(now.after_ms(1_000));
        self.heartbeat_at = self.heartbeat_at.min(now.after_ms(1_000));
    }

    fn is_done(&self) -> bool {
        self.read_at_end && self.complete && self.giving_up.is_none()
    }

    fn describe(&self) -> String {
        let Self { me, owned, giving_up, complete, .. } = self;
        let Membership { group, generation, member_id, .. } = me;
        let what = if giving_up.is_some() { ", revoking some partitions" } else { "" };
        let whole = if *complete { "complete" } else { "not complete" };
        format!("{member_id} of {group} ({whole}) in epoch {generation}: owns {}{what}", plain(&owned))
    }

    fn clone_box(&self) -> Box<dyn SimClient> {
        Box::new(self.clone())
    }
}
