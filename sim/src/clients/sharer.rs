//! A member of a share group: it fetches records that it shares with nobody while it has them, accepts, releases or rejects
//! them, keeps some for longer, forgets others, and now and then leaves or forgets who it was.
//!
//! Source: KIP-932.

use klamm_core::sorted::{SortedMap, SortedSet};
use klamm_core::types::TopicPartition;
use klamm_wire::messages::describe_share_group_offsets_request::{
    DescribeShareGroupOffsetsRequestGroup, DescribeShareGroupOffsetsRequestTopic,
};
use klamm_wire::messages::incremental_alter_configs_request::AlterConfigsResource;
use klamm_wire::messages::share_acknowledge_request::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch as Decision,
};
use klamm_wire::messages::share_fetch_request::{
    AcknowledgementBatch, FetchPartition, FetchTopic, ForgottenTopic,
};
use klamm_wire::messages::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse, Request, Response,
    ShareAcknowledgeRequest, ShareFetchRequest, ShareFetchResponse, ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse,
};
use klamm_wire::{ErrorCode, Str, Uuid};

use super::cluster::{Cluster, ClusterConfig, News};
use super::{ClientEffect, ClientInput, SimClient, settings};
use crate::checkers::Check;
use crate::checkers::shares::{self, Given, Line};
use crate::clock::Time;
use crate::coverage::Point;
use crate::describe::plain;
use crate::ledger::{Ledger, PartitionId};
use crate::network::{NodeId, Stamp};
use crate::random::Stream;

/// In a heartbeat: the member joins, and leaves.
const JOINS: i32 = 0;
const LEAVES: i32 = -1;
/// `ConfigResource.Type.GROUP`.
const GROUP: i8 = 32;
/// `AcknowledgeType`.
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;

/// Records of a partition that a member has decided about, with what it has decided.
type Decided = Vec<(PartitionId, i64, i8)>;

#[derive(Clone, Debug)]
enum Purpose {
    Settings,
    Heartbeat,
    Leave,
    /// What was decided with it, and when it was sent.
    Fetch(Decided, Time),
    Acknowledge(Decided, Time),
    Describe,
}

/// How a member behaves.
#[derive(Clone, Debug)]
pub struct SharerConfig {
    /// Tells groups apart, and names this one.
    pub group: u64,
    /// Tells members apart, over all groups.
    pub number: u64,
    /// Topics it subscribes to: those of all members.
    pub topics: Vec<Str>,
    /// All partitions of these topics.
    pub partitions: Vec<PartitionId>,
    /// `share.auto.offset.reset` is earliest.
    pub from_start: bool,
    /// `group.share.record.lock.duration.ms` of the leaders.
    pub lock_ms: u64,
    /// How many records it asks for.
    pub records_max: i32,
    /// Milliseconds between fetches, at most.
    pub pause_ms_max: u64,
}

/// What a member has with one leader.
#[derive(Clone, Debug, Default)]
struct Session {
    epoch: i32,
    /// What the session fetches.
    partitions: SortedSet<PartitionId>,
    busy: bool,
    next_at: Time,
    losses: u32,
}

/// A record that it was given.
#[derive(Clone, Copy, Debug)]
struct Held {
    node: NodeId,
    decide_at: Time,
    kind: i8,
}

/// A member of the workload.
#[derive(Clone, Debug)]
pub struct Sharer {
    config: SharerConfig,
    cluster: Cluster<Purpose>,
    group: Str,
    member: Str,
    lives: u64,
    epoch: i32,
    set_up: bool,
    leaving: bool,
    assigned: SortedSet<(Uuid, i32)>,
    sessions: SortedMap<NodeId, Session>,
    held: SortedMap<(PartitionId, i64), Held>,
    /// Records that it has released in a request that was lost. That may be executed when it holds them again, in its next session.
    in_doubt: SortedSet<(PartitionId, i64)>,
    /// Its coordinator is asked something.
    busy: bool,
    heartbeat_at: Time,
    heartbeat_ms: u64,
    ending: bool,
    describe_at: Time,
    finished: bool,
    random: Stream,
}

impl Sharer {
    /// A member that starts at `start` and knows these brokers.
    pub fn new(seed: u64, start: Time, bootstrap: &[NodeId], config: SharerConfig) -> Self {
        let number = config.number;
        let group: Str = format!("sharers-{}", config.group).into();
        let partitions = &config.partitions[..];
        let cluster = ClusterConfig { name: "sharer", number, bootstrap, timeout_ms: 3_000, partitions };
        Self {
            cluster: Cluster::new(seed, start, &cluster).coordinated_by(group.clone()),
            group,
            member: format!("sharer-{number}-0").into(),
            lives: 0,
            epoch: JOINS,
            set_up: !config.from_start,
            leaving: false,
            assigned: SortedSet::new(),
            sessions: SortedMap::new(),
            held: SortedMap::new(),
            in_doubt: SortedSet::new(),
            busy: false,
            heartbeat_at: start,
            heartbeat_ms: 100,
            ending: false,
            describe_at: start,
            finished: false,
            random: Stream::numbered(seed, "sharer", number),
            config,
        }
    }

    fn pump(&mut self, now: Time, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        self.cluster.keep_up(now, ledger, fx);
        self.talk_to_coordinator(now, fx, ledger);
        if self.epoch == JOINS {
            return;
        }
        let mut wanted: SortedMap<NodeId, SortedSet<PartitionId>> = SortedMap::new();
        for partition in &self.config.partitions {
            let name = &ledger.partitions[*partition].name;
            let id = ledger.topics.get(&name.topic).and_then(|topic| topic.id);
            if let Some(node) = self.cluster.leader(*partition)
                && id.is_some_and(|id| self.assigned.contains(&(id, name.partition)))
            {
                wanted.entry(node).or_default().insert(*partition);
            }
        }
        let known: Vec<NodeId> = self.sessions.keys().copied().chain(wanted.keys().copied()).collect();
        for node in known.into_iter().collect::<SortedSet<_>>() {
            let session = self.sessions.entry(node).or_default();
            if !session.busy && session.next_at <= now && self.cluster.is_up(node) {
                self.fetch(now, node, wanted.remove(&node).unwrap_or_default(), ledger, fx);
            }
        }
    }

    fn talk_to_coordinator(&mut self, now: Time, fx: &mut Vec<ClientEffect>, ledger: &Ledger) {
        let Some(node) = self.cluster.coordinator().filter(|_| !self.busy) else { return };
        let (version, request, purpose): (i16, Request, Purpose) = if self.heartbeat_at <= now && !self.set_up
        {
            // Both are from the first record on.
            let from_start =
                if self.config.group.is_multiple_of(2) { "earliest" } else { "by_duration:P36500D" };
            let earliest = settings::change("share.auto.offset.reset", Some(from_start.into()));
            let (resource_name, configs) = (self.group.clone(), vec![earliest]);
            let resource = AlterConfigsResource { resource_type: GROUP, resource_name, configs };
            (1, settings::request(vec![resource]).into(), Purpose::Settings)
        } else if self.leaving {
            (1, self.heartbeat(LEAVES).into(), Purpose::Leave)
        } else if self.epoch != JOINS && self.ending && !self.finished && self.describe_at <= now {
            // Heartbeats may be due all the time, behind fetches that wait.
            self.describe_at = now.after_ms(300);
            (1, self.describe_offsets(ledger).into(), Purpose::Describe)
        } else if self.heartbeat_at <= now {
            self.heartbeat_at = now.after_ms(self.heartbeat_ms);
            (1, self.heartbeat(self.epoch).into(), Purpose::Heartbeat)
        } else {
            return;
        };
        self.busy = true;
        self.cluster.send(now, node, version, request, purpose, fx);
    }

    fn heartbeat(&self, member_epoch: i32) -> ShareGroupHeartbeatRequest {
        ShareGroupHeartbeatRequest {
            group_id: self.group.clone(),
            member_id: self.member.clone(),
            member_epoch,
            subscribed_topic_names: (member_epoch == JOINS).then(|| self.config.topics.clone()),
            ..ShareGroupHeartbeatRequest::default()
        }
    }

    fn describe_offsets(&self, ledger: &Ledger) -> DescribeShareGroupOffsetsRequest {
        let names = self.config.partitions.iter().map(|partition| &ledger.partitions[*partition].name);
        let topics = names.map(|name| DescribeShareGroupOffsetsRequestTopic {
            topic_name: name.topic.clone(),
            partitions: vec![name.partition],
        });
        let topics = Some(topics.collect());
        let group = DescribeShareGroupOffsetsRequestGroup { group_id: self.group.clone(), topics };
        DescribeShareGroupOffsetsRequest { groups: vec![group] }
    }

    /// Says what it has decided, and asks for more.
    fn fetch(
        &mut self,
        now: Time,
        node: NodeId,
        wanted: SortedSet<PartitionId>,
        ledger: &mut Ledger,
        fx: &mut Vec<ClientEffect>,
    ) {
        let pause_ms = if self.ending { 5 } else { self.config.pause_ms_max };
        // Whoever takes one record at a time may have thousands left, and each decision has to be written.
        let records_max = if self.ending { 500 } else { self.config.records_max };
        let next_at = now.after_ms(self.random.below(pause_ms + 1));
        let session = self.sessions.get_mut(&node).expect("it is there");
        session.next_at = next_at;
        let due = self.held.iter().filter(|(_, held)| held.node == node && held.decide_at <= now);
        let decided: Decided =
            due.map(|((partition, offset), held)| (*partition, *offset, held.kind)).collect();
        for (partition, offset, _) in &decided {
            self.held.remove(&(*partition, *offset));
            shares::let_go(ledger, &self.group, *partition, &self.member, *offset);
        }
        let begins = session.epoch == 0;
        if begins && wanted.is_empty() {
            return;
        }
        // Nothing can be decided in a session that begins: what was held is lost with the one before.
        let decided = if begins { Decided::new() } else { decided };
        session.busy = true;
        let epoch = session.epoch;
        session.epoch += 1;
        let id_of = |partition: PartitionId| {
            let TopicPartition { topic, partition } = &ledger.partitions[partition].name;
            (ledger.topics[topic].id.expect("it was assigned"), *partition)
        };
        if !decided.is_empty() && self.random.chance(300_000) {
            let topics = decided.iter().map(|(partition, offset, kind)| {
                let (topic_id, partition_index) = id_of(*partition);
                let (first_offset, last_offset) = (*offset, *offset);
                let acknowledge_types = vec![*kind];
                let batch = Decision { first_offset, last_offset, acknowledge_types };
                (topic_id, partition_index, batch)
            });
            let mut by_partition: SortedMap<(Uuid, i32), Vec<Decision>> = SortedMap::new();
            topics.for_each(|(topic, partition, batch)| {
                by_partition.entry((topic, partition)).or_default().push(batch);
            });
            let topics =
                by_partition.into_iter().map(|((topic_id, partition_index), acknowledgement_batches)| {
                    let partitions = vec![AcknowledgePartition { partition_index, acknowledgement_batches }];
                    AcknowledgeTopic { topic_id, partitions }
                });
            let request = ShareAcknowledgeRequest {
                group_id: Some(self.group.clone()),
                member_id: Some(self.member.clone()),
                share_session_epoch: epoch,
                topics: topics.collect(),
                ..ShareAcknowledgeRequest::default()
            };
            return self.cluster.send(now, node, 2, request, Purpose::Acknowledge(decided, now), fx);
        }
        let mut by_partition: SortedMap<(Uuid, i32), Vec<AcknowledgementBatch>> = SortedMap::new();
        for partition in wanted.difference(&session.partitions) {
            by_partition.entry(id_of(*partition)).or_default();
        }
        for (partition, offset, kind) in &decided {
            let (first_offset, last_offset) = (*offset, *offset);
            let batch = AcknowledgementBatch { first_offset, last_offset, acknowledge_types: vec![*kind] };
            by_partition.entry(id_of(*partition)).or_default().push(batch);
        }
        let decided_about = decided.iter().map(|(partition, ..)| *partition);
        let known: SortedSet<PartitionId> = session.partitions.iter().copied().chain(decided_about).collect();
        let gone = known.difference(&wanted).map(|partition| {
            let (topic_id, partition) = id_of(*partition);
            ForgottenTopic { topic_id, partitions: vec![partition] }
        });
        let forgotten_topics_data = gone.collect();
        session.partitions.clone_from(&wanted);
        let topics =
            by_partition.into_iter().map(|((topic_id, partition_index), acknowledgement_batches)| {
                FetchTopic {
                    topic_id,
                    partitions: vec![FetchPartition { partition_index, acknowledgement_batches }],
                }
            });
        // Programs ask their coordinator on a connection of its own. Here a heartbeat waits behind a fetch, but not for so
        // long that the session ends.
        let request = ShareFetchRequest {
            group_id: Some(self.group.clone()),
            member_id: Some(self.member.clone()),
            share_session_epoch: epoch,
            max_wait_ms: i32::try_from((self.heartbeat_ms / 2).min(200)).expect("small"),
            min_bytes: 1,
            max_bytes: 1 << 20,
            max_records: records_max,
            batch_size: records_max,
            share_acquire_mode: i8::from(self.random.chance(300_000)),
            topics: topics.collect(),
            forgotten_topics_data,
            ..ShareFetchRequest::default()
        };
        self.cluster.send(now, node, 2, request, Purpose::Fetch(decided, now), fx);
    }

    /// As another process would: what it holds is its group's business.
    fn begin_anew(&mut self, now: Time) {
        self.lives += 1;
        self.member = format!("sharer-{}-{}", self.config.number, self.lives).into();
        self.leaving = false;
        self.join_again(now);
        self.sessions.values_mut().for_each(|session| {
            session.epoch = 0;
            session.partitions.clear();
        });
        self.held.clear();
    }

    fn join_again(&mut self, now: Time) {
        self.epoch = JOINS;
        self.assigned.clear();
        self.heartbeat_at = now.after_ms(self.random.between(10, 100));
    }

    fn on_answer(
        &mut self,
        now: Time,
        node: NodeId,
        purpose: Purpose,
        response: Response,
        stamp: &Stamp,
        ledger: &mut Ledger,
    ) {
        match (purpose, response) {
            (Purpose::Settings, Response::IncrementalAlterConfigs(answer)) => {
                self.busy = false;
                self.set_up = settings::outcome(&answer).is_none();
                self.heartbeat_at = now.after_ms(50);
            }
            (Purpose::Heartbeat, Response::ShareGroupHeartbeat(answer)) => {
                self.busy = false;
                self.on_heard(now, &answer);
            }
            (Purpose::Leave, Response::ShareGroupHeartbeat(_)) => {
                self.busy = false;
                self.begin_anew(now);
            }
            (Purpose::Describe, Response::DescribeShareGroupOffsets(answer)) => {
                self.busy = false;
                self.on_described(now, &answer, ledger);
            }
            (Purpose::Fetch(decided, sent), Response::ShareFetch(answer)) => {
                self.on_fetched(now, node, (&decided, sent), &answer, stamp, ledger);
            }
            (Purpose::Acknowledge(decided, sent), Response::ShareAcknowledge(answer)) => {
                let partitions = answer.responses.iter().flat_map(|topic| {
                    topic.partitions.iter().map(|it| ((topic.topic_id, it.partition_index), it.error_code))
                });
                let outcomes = partitions.collect();
                self.on_session_answer(now, node, answer.error_code, ledger, sent);
                self.on_decided(now, &decided, &outcomes, stamp, ledger);
            }
            (purpose, response) => self.cluster.answered_amiss(now, &purpose, &response, ledger),
        }
    }

    fn on_heard(&mut self, now: Time, answer: &ShareGroupHeartbeatResponse) {
        match answer.error_code {
            ErrorCode::NONE => {
                self.epoch = answer.member_epoch;
                self.heartbeat_ms = u64::try_from(answer.heartbeat_interval_ms).unwrap_or(1).max(1);
                self.heartbeat_at = self.heartbeat_at.min(now.after_ms(self.heartbeat_ms));
                if let Some(assignment) = &answer.assignment {
                    let topics = assignment.topic_partitions.iter();
                    self.assigned = topics
                        .flat_map(|topic| {
                            topic.partitions.iter().map(|partition| (topic.topic_id, *partition))
                        })
                        .collect();
                }
            }
            ErrorCode::UNKNOWN_MEMBER_ID | ErrorCode::FENCED_MEMBER_EPOCH | ErrorCode::GROUP_ID_NOT_FOUND => {
                self.join_again(now);
            }
            error => {
                self.heartbeat_at = now.after_ms(self.random.between(10, 100));
                self.cluster.on_error(now, error);
                self.cluster.lose_coordinator(now);
            }
        }
    }

    fn line(&self, node: NodeId) -> Line {
        let losses = self.sessions.get(&node).map_or(0, |session| session.losses);
        Line { member: self.member.clone(), node, losses }
    }

    /// Whether the session goes on.
    fn on_session_answer(
        &mut self,
        now: Time,
        node: NodeId,
        error: ErrorCode,
        ledger: &mut Ledger,
        sent: Time,
    ) -> bool {
        let line = self.line(node);
        shares::heard(ledger, now, &self.group, &line, sent);
        let session = self.sessions.get_mut(&node).expect("it was asked");
        session.busy = false;
        if error.is_none() {
            return true;
        }
        session.epoch = 0;
        session.partitions.clear();
        session.next_at = now.after_ms(50);
        self.cluster.on_error(now, error);
        false
    }

    fn on_decided(
        &mut self,
        now: Time,
        decided: &Decided,
        outcomes: &SortedMap<(Uuid, i32), ErrorCode>,
        stamp: &Stamp,
        ledger: &mut Ledger,
    ) {
        for (partition, offset, kind) in decided {
            let name = &ledger.partitions[*partition].name;
            let id = ledger.topics.get(&name.topic).and_then(|topic| topic.id).unwrap_or_default();
            match outcomes.get(&(id, name.partition)).copied() {
                Some(ErrorCode::NONE) if *kind != RELEASE => {
                    shares::done(ledger, now, &self.group, *partition, &[*offset], stamp);
                    ledger.coverage.hit(Point::ShareAccepted);
                }
                Some(ErrorCode::INVALID_RECORD_STATE) => ledger.coverage.hit(Point::ShareLockLost),
                Some(error) => self.cluster.on_error(now, error),
                None => {}
            }
        }
    }

    fn on_fetched(
        &mut self,
        now: Time,
        node: NodeId,
        (decided, sent): (&Decided, Time),
        answer: &ShareFetchResponse,
        stamp: &Stamp,
        ledger: &mut Ledger,
    ) {
        if !self.on_session_answer(now, node, answer.error_code, ledger, sent) {
            return;
        }
        let line = self.line(node);
        let mut outcomes = SortedMap::new();
        for (topic, data) in
            answer.responses.iter().flat_map(|it| it.partitions.iter().map(|data| (it.topic_id, data)))
        {
            outcomes.insert((topic, data.partition_index), data.acknowledge_error_code);
            let here = self.config.partitions.iter().copied().find(|partition| {
                let name = &ledger.partitions[*partition].name;
                let id = ledger.topics.get(&name.topic).and_then(|topic| topic.id);
                name.partition == data.partition_index && id == Some(topic)
            });
            let Some(partition) = here else { continue };
            if data.error_code.is_error() {
                self.cluster.on_error(now, data.error_code);
                self.sessions.get_mut(&node).expect("it is there").next_at = now.after_ms(50);
            }
            for range in &data.acquired_records {
                let given = Given {
                    first: range.first_offset,
                    last: range.last_offset,
                    deliveries: range.delivery_count,
                    sent,
                    certain_until: sent.after_ms(self.config.lock_ms / 2),
                };
                shares::given(ledger, now, (&self.group, partition), &line, &given, stamp);
                for (_, offset) in self.in_doubt.range((partition, given.first)..=(partition, given.last)) {
                    shares::let_go(ledger, &self.group, partition, &self.member, *offset);
                }
                ledger.coverage.hit(Point::ShareGiven);
                if range.delivery_count > 1 {
                    ledger.coverage.hit(Point::ShareGivenAgain);
                }
                self.decide(now, node, partition, range.first_offset..=range.last_offset);
            }
        }
        self.on_decided(now, decided, &outcomes, stamp, ledger);
        if !self.ending && self.random.chance(20_000) {
            // Forgets who it was, or leaves in order.
            if self.random.chance(500_000) { self.begin_anew(now) } else { self.leaving = true }
        }
    }

    /// What becomes of records that it was given.
    fn decide(
        &mut self,
        now: Time,
        node: NodeId,
        partition: PartitionId,
        offsets: core::ops::RangeInclusive<i64>,
    ) {
        let alike = self.random.chance(700_000);
        let mut fate = self.random.below(100);
        for offset in offsets {
            if !alike {
                fate = self.random.below(100);
            }
            let kind = match fate {
                // Forgotten: its lock will end.
                0..=5 if !self.ending => continue,
                6..=13 if !self.ending => RELEASE,
                14..=17 if !self.ending => REJECT,
                _ => ACCEPT,
            };
            // Perhaps for longer than its lock lasts.
            let late = !self.ending && fate >= 95;
            let wait_ms = if late { self.random.below(2 * self.config.lock_ms) } else { 0 };
            self.held.insert((partition, offset), Held { node, decide_at: now.after_ms(wait_ms), kind });
        }
    }

    fn on_described(&mut self, now: Time, answer: &DescribeShareGroupOffsetsResponse, ledger: &mut Ledger) {
        let Some(group) = answer.groups.first().filter(|group| group.error_code.is_none()) else {
            let error = answer.groups.first().map_or(ErrorCode::NONE, |group| group.error_code);
            return self.cluster.on_error(now, error);
        };
        // What the group has done may be legally lost where it is kept. The partition's leader still knows it, and has nothing new to
        // write: what is told stays behind until there is.
        let is_waived = |name: &TopicPartition| {
            let partition = ledger.find_partition(name);
            partition.is_some_and(|partition| {
                ledger.waive(Check::Live, now, &shares::subject(ledger, partition)).is_some()
            })
        };
        let mut at = SortedMap::new();
        for topic in &group.topics {
            let known = topic.partitions.iter().filter(|data| data.error_code.is_none());
            for data in known {
                let name =
                    TopicPartition { topic: topic.topic_name.clone(), partition: data.partition_index };
                if data.lag == 0 || is_waived(&name) {
                    at.insert(name, data.start_offset);
                }
            }
        }
        let here = self.config.partitions.iter();
        let starts = here.map(|partition| at.get(&ledger.partitions[*partition].name).copied());
        let Some(starts) = starts.collect::<Option<Vec<i64>>>() else { return };
        self.finished = true;
        ledger.coverage.hit(Point::ShareFinished);
        for (partition, start) in self.config.partitions.clone().into_iter().zip(starts) {
            shares::finished(ledger, now, &self.group, partition, start);
        }
    }

    fn on_lost(&mut self, now: Time, node: NodeId, purposes: &[Purpose], ledger: &mut Ledger) {
        for purpose in purposes {
            if let Purpose::Fetch(decided, ..) | Purpose::Acknowledge(decided, _) = purpose {
                let released = decided.iter().filter(|(.., kind)| *kind == RELEASE);
                self.in_doubt.extend(released.map(|(partition, offset, _)| (*partition, *offset)));
            }
            match purpose {
                Purpose::Fetch(..) | Purpose::Acknowledge(..) => {}
                Purpose::Leave => {
                    self.busy = false;
                    self.begin_anew(now);
                }
                _ => {
                    self.busy = false;
                    self.heartbeat_at = self.heartbeat_at.min(now.after_ms(50));
                }
            }
        }
        if let Some(session) = self.sessions.get_mut(&node) {
            let losses = session.losses + 1;
            *session = Session { losses, next_at: now, ..Session::default() };
        }
        // Its leader gives to others what it held.
        let gone = self.held.iter().filter(|(_, held)| held.node == node);
        for (partition, offset) in gone.map(|(at, _)| *at).collect::<Vec<_>>() {
            self.held.remove(&(partition, offset));
            shares::let_go(ledger, &self.group, partition, &self.member, offset);
        }
    }
}

impl SimClient for Sharer {
    fn handle(&mut self, now: Time, input: ClientInput, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        self.cluster.hear(now, input, ledger, fx);
        while let Some(news) = self.cluster.news() {
            match news {
                News::Lost(node, purposes) => self.on_lost(now, node, &purposes, ledger),
                News::Answer(node, purpose, response, stamp) => {
                    self.on_answer(now, node, purpose, response, &stamp, ledger);
                }
            }
        }
        self.pump(now, ledger, fx);
    }

    fn next_deadline(&self) -> Option<Time> {
        let waits = !self.busy && self.cluster.coordinator().is_some();
        let beats = waits.then_some(self.heartbeat_at);
        let describes =
            (waits && self.epoch != JOINS && self.ending && !self.finished).then_some(self.describe_at);
        let fetches =
            self.sessions.iter().filter(|(node, session)| !session.busy && self.cluster.is_up(**node));
        // A session with nothing to ask for is looked at again with the next heartbeat.
        let fetches = fetches.filter(|(_, session)| self.epoch != JOINS && session.epoch > 0);
        let fetches = fetches.map(|(_, session)| session.next_at).min();
        [self.cluster.next_deadline(), beats, describes, fetches].into_iter().flatten().min()
    }

    fn wind_down(&mut self, now: Time) {
        self.ending = true;
        self.heartbeat_at = self.heartbeat_at.min(now.after_ms(1_000));
        self.describe_at = now.after_ms(500);
        self.held.values_mut().for_each(|held| held.decide_at = held.decide_at.min(now));
    }

    fn is_done(&self) -> bool {
        self.finished
    }

    fn describe(&self) -> String {
        let Self { member, group, epoch, assigned, held, sessions, .. } = self;
        let sessions: Vec<_> = sessions.iter().map(|(node, it)| (node, it.epoch, it.busy)).collect();
        let held = held.len();
        format!(
            "{member} of {group} in epoch {epoch}: assigned {}, holds {held}, sessions {}",
            plain(&assigned),
            plain(&sessions)
        )
    }

    fn clone_box(&self) -> Box<dyn SimClient> {
        Box::new(self.clone())
    }
}
