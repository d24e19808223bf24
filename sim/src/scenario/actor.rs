//! A client that does what a script tells it, one thing after the other, and tells what it heard.
//!
//! What a script leaves open an actor does like any client: it finds leaders and coordinators, and asks again what
//! passes by itself. Where the script names what has to be heard, it asks once.

mod ask;
mod card;
mod door;
mod hear;
mod members;
mod operator;
mod program;
mod sharing;

use bytes::Bytes;
use klamm_core::flaw::Flaw;
use klamm_core::security::acl::Acl;
use klamm_core::sorted::{SortedMap, SortedSet};
use klamm_core::types::{BrokerId, TopicPartition};
use klamm_wire::messages::sync_group_request::SyncGroupRequestAssignment;
use klamm_wire::{ErrorCode, Secret, Str};

use door::Door;
pub(super) use door::SCRAM;
use program::Program;

use super::story::{Client, ClientKind, Decision, Protocol};
use crate::checkers::groups::Membership;
use crate::checkers::transactions::Outcome;
use crate::clients::cluster::{Cluster, ClusterConfig, News};
use crate::clients::record::RecordId;
use crate::clients::{Card, ClientEffect, ClientInput, SimClient};
use crate::clock::Time;
use crate::describe::plain;
use crate::ledger::{Ledger, PartitionId};
use crate::network::NodeId;

/// How often it is asked who leads and who is in sync.
const WATCH_MS: u64 = 60;

/// What an actor is told to do.
#[derive(Clone, Debug)]
pub(super) enum Task {
    /// Waits for nothing and is answered at once.
    Nothing,
    /// A producer id; with it, a transaction begins if it is to.
    Init {
        begins: bool,
    },
    Add(PartitionId),
    Produce(Batch),
    End(bool),
    AddGroup(PartitionId, i64, NodeId),
    TransactionalOffset(PartitionId, i64, NodeId),
    /// So many records, or what there is until then.
    Read {
        want: usize,
        until: Option<Time>,
    },
    CommitOffset(PartitionId, i64),
    FindOffset(PartitionId, bool),
    /// Asks for its group's offset, and goes on there.
    Resume(PartitionId),
    Join,
    Sync(Vec<SyncGroupRequestAssignment>),
    Heartbeat,
    Leave,
    /// The heartbeat of a group whose coordinator assigns, in this epoch or the one that the member is in.
    Beat(Option<i32>),
    /// So many records of a partition that nobody else is given, or what there is until then.
    Take {
        partition: PartitionId,
        want: usize,
        until: Option<Time>,
    },
    Decide(Vec<RecordId>, Decision),
    /// A program has records to send: until it knows what has become of all.
    Flush,
    /// To another log directory of the broker that is asked.
    Carry(TopicPartition, Str),
    Upgrade(Str, i16),
    /// A controller votes, or does not.
    Vote(NodeId, bool),
    Rule(Acl),
    /// All rules about a user go.
    Forget(Str),
    /// Somebody may log in, or may not.
    User(Str, bool),
    /// A delegation token for so many milliseconds.
    Token(u64),
    /// What a client may send in a second, by its client id.
    Limit(Str, u32),
    Create {
        topic: Str,
        assignments: Vec<Vec<BrokerId>>,
        settings: Vec<(String, String)>,
    },
    Alter {
        topic: Str,
        key: String,
        value: String,
    },
    Elect(TopicPartition),
    /// Everything below the offset.
    Delete(PartitionId, i64),
    Move(TopicPartition, Vec<BrokerId>),
}

/// A batch that was given its sequence: repeated as it is.
#[derive(Clone, Debug)]
pub(super) struct Batch {
    partition: PartitionId,
    first: RecordId,
    count: u32,
    bytes: Bytes,
    times_sent: u32,
    is_transactional: bool,
}

/// What an actor has heard.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Told {
    /// `None` if the connection, or its patience, was lost.
    pub(super) code: Option<ErrorCode>,
    /// What it has read.
    pub(super) read: Vec<RecordId>,
    /// An offset that was asked for; -1 for none.
    pub(super) offset: Option<i64>,
}

/// One transaction of an actor.
#[derive(Clone, Debug)]
pub(super) struct Transaction {
    pub(super) outcome: Outcome,
    /// With whether they were acknowledged.
    pub(super) records: SortedMap<RecordId, bool>,
    /// Offsets that it commits for a group.
    pub(super) offsets: SortedMap<PartitionId, i64>,
}

/// A scripted client.
#[derive(Clone, Debug)]
pub struct Actor {
    name: String,
    kind: ClientKind,
    /// Index in the ledger, for those who send.
    producer: Option<u32>,
    cluster: Cluster<()>,
    all: Vec<PartitionId>,
    task: Option<Task>,
    /// What comes when the task is done.
    then: Option<Task>,
    via: Option<NodeId>,
    /// Asks once, whatever the answer.
    once: bool,
    is_asking: bool,
    next_at: Time,
    request_ms: u64,
    told: Option<Told>,
    /// The last thing it has heard, for people.
    heard: String,
    /// Producer id and epoch.
    identity: Option<(i64, i16)>,
    sequences: SortedMap<PartitionId, i32>,
    next_number: u32,
    last: Option<Batch>,
    /// Partitions, and whether the group, that the coordinator knows to be part of the transaction.
    added: SortedSet<PartitionId>,
    pub(super) transactions: Vec<Transaction>,
    pub(super) position: i64,
    read: Vec<RecordId>,
    /// What it has read before the present task.
    history: Vec<RecordId>,
    /// What it has committed for its group, and when.
    pub(super) commits: SortedMap<PartitionId, (Time, i64)>,
    /// Everything committed was read, and nothing is open.
    pub(super) is_at_end: bool,
    /// Of its group, if it has one.
    pub(super) me: Membership,
    /// What it owns as a member of a group.
    owned: Vec<PartitionId>,
    /// Records of a share group that it was given, and where they stand.
    taken: SortedMap<RecordId, (PartitionId, i64)>,
    /// Epochs of its next requests for such records, by leader.
    sharing: SortedMap<NodeId, i32>,
    user: Option<String>,
    /// It logs in on each connection.
    door: Option<Door>,
    /// Id and password of a delegation token that it was given.
    token: Option<(Str, Secret)>,
    /// It leaves everything to the client library.
    program: Option<Program>,
    /// That has begun.
    is_begun: bool,
    /// Asks who leads and who is in sync again and again, everybody in turn.
    pub(super) is_watching: bool,
    watch_at: Time,
    ending: bool,
}

impl Actor {
    /// A saved session may have its former name, which is still its client id.
    pub(crate) fn is_called(&self, name: &str) -> bool {
        self.name == name || *self.client_id() == *name
    }

    /// Its transactional id, producer id and producer epoch.
    pub(crate) fn transactional_identity(&self) -> Option<(&str, i64, i16)> {
        let (ClientKind::Transactor { id, .. }, Some((producer, epoch))) = (&self.kind, self.identity) else {
            return None;
        };
        Some((id, producer, epoch))
    }

    /// A client of the script.
    pub(super) fn new(
        seed: u64,
        client: &Client,
        number: u64,
        brokers: &[NodeId],
        all: Vec<PartitionId>,
        flaw: Option<Flaw>,
        ledger: &mut Ledger,
    ) -> Self {
        let config = ClusterConfig {
            name: client.former_name.as_ref().unwrap_or(&client.name),
            number,
            bootstrap: brokers,
            timeout_ms: client.timeout_ms,
            partitions: &all,
        };
        let cluster = Cluster::new(seed, Time::default(), &config);
        let (cluster, producer) = match &client.kind {
            ClientKind::Producer { is_idempotent, .. } => {
                (cluster, Some(ledger.add_producer(*is_idempotent, 0)))
            }
            ClientKind::Transactor { id, .. } => {
                (cluster.coordinated_by_transaction(id.clone()), Some(ledger.add_producer(true, 0)))
            }
            ClientKind::Consumer { group: Some(group), .. } | ClientKind::Member { group, .. } => {
                (cluster.coordinated_by(group.clone()), None)
            }
            ClientKind::Consumer { .. } | ClientKind::Worker { .. } | ClientKind::Admin => (cluster, None),
        };
        let group = client.kind.group().cloned().unwrap_or_default();
        // Where the coordinator assigns, members say who they are; a classic one is told.
        let is_named =
            matches!(client.kind, ClientKind::Member { protocol, .. } if protocol != Protocol::Classic);
        let member_id = if is_named { client.name.as_str().into() } else { Str::default() };
        let me = Membership { group, generation: -1, member_id, instance: None };
        let program = client.is_program.then(|| Program::new(seed, client, number, brokers, flaw, ledger));
        Self {
            name: client.name.clone(),
            kind: client.kind.clone(),
            producer,
            cluster,
            all,
            task: None,
            then: None,
            via: None,
            once: false,
            is_asking: false,
            next_at: Time::default(),
            request_ms: client.request_ms.unwrap_or(client.timeout_ms * 3 / 4),
            told: None,
            heard: String::new(),
            identity: None,
            sequences: SortedMap::new(),
            next_number: 0,
            last: None,
            added: SortedSet::new(),
            transactions: Vec::new(),
            position: 0,
            read: Vec::new(),
            history: Vec::new(),
            commits: SortedMap::new(),
            is_at_end: false,
            me,
            owned: Vec::new(),
            taken: SortedMap::new(),
            sharing: SortedMap::new(),
            user: client.user.clone(),
            door: (client.login.is_some() || client.token_of.is_some())
                .then(|| Door::new(seed, number, client.login.as_deref())),
            token: None,
            program,
            is_begun: false,
            is_watching: false,
            watch_at: Time::default(),
            ending: false,
        }
    }

    /// Tells it what to do; what it has heard of the last thing is forgotten.
    pub(super) fn give(&mut self, now: Time, tasks: (Task, Option<Task>), via: Option<NodeId>, once: bool) {
        self.told = None;
        (self.via, self.once, self.next_at) = (via, once, now);
        self.task = Some(tasks.0);
        self.then = tasks.1;
        self.keep_connected();
    }

    /// The connections that its tasks need, beside those to leaders and coordinators.
    fn keep_connected(&mut self) {
        let group = self.task.iter().find_map(|task| match task {
            Task::AddGroup(_, _, node) | Task::TransactionalOffset(_, _, node) => Some(*node),
            _ => None,
        });
        self.cluster.keep_connected(self.via.into_iter().chain(group).collect());
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// The delegation token that it was given last.
    pub(super) fn token(&self) -> Option<(Str, Secret)> {
        self.token.clone()
    }

    /// Logs in with this token from now on.
    pub(super) fn show(&mut self, token: Option<(Str, Secret)>) {
        if let Some((door, token)) = self.door.as_mut().zip(token) {
            door.give(token);
        }
    }

    /// What requests name it.
    pub(super) fn client_id(&self) -> Str {
        self.cluster.client_id().clone()
    }

    pub(super) fn kind(&self) -> &ClientKind {
        &self.kind
    }

    /// Whether it waits for the answer to something.
    pub(super) fn is_busy(&self) -> bool {
        // A program sends one thing while another one is on its way.
        (self.task.is_some() && !matches!(self.task, Some(Task::Flush))) || self.is_asking
    }

    /// It does not wait for what it has asked any more; an answer that comes is nobody's.
    pub(super) fn let_go(&mut self) {
        self.task = None;
        self.then = None;
        self.is_asking = false;
    }

    /// It has waited long enough, and has heard nothing.
    pub(super) fn give_up(&mut self) {
        self.let_go();
        self.heard = Told::default().to_string();
    }

    /// What it has heard, once.
    pub(super) fn hear(&mut self) -> Option<Told> {
        self.told.take()
    }

    /// Whether it needs a producer id before it can send.
    pub(super) fn needs_identity(&self) -> bool {
        let wants = match self.kind {
            ClientKind::Producer { is_idempotent, .. } => is_idempotent,
            ClientKind::Transactor { .. } => true,
            _ => false,
        };
        wants && !self.is_program() && self.identity.is_none()
    }

    fn is_old(&self) -> bool {
        matches!(self.kind, ClientKind::Transactor { is_old: true, .. })
    }

    pub(super) fn is_transactor(&self) -> bool {
        matches!(self.kind, ClientKind::Transactor { .. })
    }

    /// Whether the coordinator has to be told of a partition before it is written to.
    pub(super) fn has_to_add(&self, partition: PartitionId) -> bool {
        self.is_old() && !self.added.contains(&partition)
    }

    /// Records that it has not sent yet: their names.
    pub(super) fn draw_records(&mut self, count: usize) -> Vec<RecordId> {
        let producer = self.producer.expect("it sends");
        let count = u32::try_from(count).expect("few records");
        let first = self.next_number;
        self.next_number += count;
        (first..self.next_number).map(|number| RecordId { producer, number }).collect()
    }

    /// The batch that was sent last, to be sent again.
    pub(super) fn again(&self) -> Option<Task> {
        self.last.clone().map(Task::Produce)
    }

    pub(super) fn begin(&mut self) {
        self.added.clear();
        let (records, offsets) = (SortedMap::new(), SortedMap::new());
        self.transactions.push(Transaction { outcome: Outcome::Open, records, offsets });
    }

    pub(super) fn open_transaction(&mut self) -> Option<&mut Transaction> {
        self.transactions.last_mut().filter(|last| matches!(last.outcome, Outcome::Open | Outcome::Unknown))
    }

    /// What it has read and was not asked for yet.
    pub(super) fn take_read(&mut self) -> Vec<RecordId> {
        core::mem::take(&mut self.read)
    }

    pub(super) fn start_over(&mut self) {
        self.position = 0;
        self.read.clear();
        if let Some(Program::Consumer { starts_over, .. }) = &mut self.program {
            *starts_over = true;
        }
    }

    /// All that it was asked for and has read, in that order.
    pub(crate) fn all_read(&self) -> impl Iterator<Item = &RecordId> {
        let want = match self.task {
            Some(Task::Read { want, .. } | Task::Take { want, .. }) => want,
            _ => 0,
        };
        self.history.iter().chain(self.read.iter().take(want))
    }

    /// The offset behind what it has read and was asked for.
    pub(super) fn read_to(&self, ledger: &Ledger) -> i64 {
        let next = self.read.first().and_then(|id| ledger.find(*id)).map(|sent| sent.seen_at);
        next.filter(|offset| *offset >= 0).unwrap_or(self.position)
    }

    /// Its producer id and epoch, once it has them.
    pub(super) fn identity(&self) -> Option<(i64, i16)> {
        self.identity
    }

    /// The last answer, as people read it; empty before the first one.
    pub(super) fn last_heard(&self) -> &str {
        &self.heard
    }

    /// What it owns as a member of a group.
    pub(super) fn owned(&self) -> Vec<PartitionId> {
        self.owned.clone()
    }

    fn finish(&mut self, code: Option<ErrorCode>) {
        let want = match self.task.take() {
            Some(Task::Read { want, .. } | Task::Take { want, .. }) => want.min(self.read.len()),
            _ => 0,
        };
        if let Some(then) = self.then.take().filter(|_| code == Some(ErrorCode::NONE)) {
            self.task = Some(then);
            return;
        }
        let read: Vec<RecordId> = self.read.drain(..want).collect();
        self.history.extend(&read);
        let told = Told { code, read, offset: None };
        self.heard = told.to_string();
        self.told = Some(told);
    }

    /// Whether it has read what it is to read, or has waited for that as long as it is to.
    fn has_read(&self, now: Time) -> bool {
        match self.task {
            Some(Task::Read { want, until } | Task::Take { want, until, .. }) => {
                self.read.len() >= want || until.is_some_and(|until| until <= now)
            }
            _ => false,
        }
    }

    fn pump(&mut self, now: Time, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        if self.is_watching && !self.ending && self.watch_at <= now {
            self.watch_at = now.after_ms(WATCH_MS);
            self.cluster.on_error(now, ErrorCode::LEADER_NOT_AVAILABLE);
            self.cluster.change_contact();
        }
        self.cluster.keep_up(now, ledger, fx);
        if self.has_read(now) && !self.is_asking {
            return self.finish(Some(ErrorCode::NONE));
        }
        if self.is_asking || self.next_at > now {
            return;
        }
        let Some(task) = self.task.clone() else { return };
        self.ask(now, &task, ledger, fx);
    }

    fn hear_of(&mut self, now: Time, input: ClientInput, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        if self.is_program() {
            return self.run(now, input, ledger, fx);
        }
        self.cluster.hear(now, input, ledger, fx);
        while let Some(news) = self.cluster.news() {
            match news {
                News::Lost(node, lost) => {
                    self.sharing.remove(&node);
                    self.on_lost(now, lost.len());
                }
                News::Answer(_, (), response, stamp) => self.on_answer(now, response, &stamp, ledger),
            }
        }
        self.pump(now, ledger, fx);
    }

    /// Whom a task is for, once the connection stands.
    fn target(&self, task: &Task) -> Option<NodeId> {
        if let Some(via) = self.via {
            return Some(via).filter(|node| self.cluster.is_up(*node));
        }
        match task {
            Task::Produce(batch) => self.cluster.leader(batch.partition),
            Task::Read { .. } => self.partition().and_then(|partition| self.cluster.leader(partition)),
            Task::Take { partition, .. } => self.cluster.leader(*partition),
            Task::Decide(ids, _) => {
                let partition =
                    ids.first().and_then(|id| self.taken.get(id)).map(|(partition, _)| *partition);
                partition.and_then(|partition| self.cluster.leader(partition))
            }
            Task::Delete(partition, _) => self.cluster.leader(*partition),
            Task::Init { .. } if !self.is_transactor() => self.cluster.anyone(),
            Task::Init { .. } | Task::Add(_) | Task::End(_) | Task::AddGroup(..) => {
                self.cluster.coordinator()
            }
            Task::TransactionalOffset(_, _, node) => Some(*node).filter(|node| self.cluster.is_up(*node)),
            Task::CommitOffset(..)
            | Task::FindOffset(..)
            | Task::Resume(_)
            | Task::Join
            | Task::Sync(_)
            | Task::Heartbeat
            | Task::Leave
            | Task::Beat(_) => self.cluster.coordinator(),
            Task::Create { .. }
            | Task::Alter { .. }
            | Task::Elect(_)
            | Task::Move(..)
            | Task::Carry(..)
            | Task::Upgrade(..)
            | Task::Vote(..)
            | Task::Rule(_)
            | Task::Forget(_)
            | Task::User(..)
            | Task::Token(_)
            | Task::Limit(..)
            | Task::Flush
            | Task::Nothing => self.cluster.anyone(),
        }
    }

    /// What a consumer reads.
    pub(super) fn partition(&self) -> Option<PartitionId> {
        match self.kind {
            ClientKind::Consumer { partition, .. } | ClientKind::Worker { partition, .. } => Some(partition),
            _ => None,
        }
    }
}

impl SimClient for Actor {
    fn handle(&mut self, now: Time, input: ClientInput, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        let Some(door) = &mut self.door else { return self.hear_of(now, input, ledger, fx) };
        if let Some(input) = door.admit(input, fx) {
            self.hear_of(now, input, ledger, fx);
            Door::lead(fx);
        }
    }

    fn next_deadline(&self) -> Option<Time> {
        if let Some(program) = &self.program {
            // It begins with its first step.
            return program.next_deadline().filter(|_| self.is_begun);
        }
        let waits = self.task.as_ref().filter(|_| !self.is_asking);
        let waits = waits.filter(|task| self.target(task).is_some()).map(|_| self.next_at);
        let until = match &self.task {
            Some(Task::Read { until, .. } | Task::Take { until, .. }) if !self.is_asking => *until,
            _ => None,
        };
        let watch = (self.is_watching && !self.ending).then_some(self.watch_at);
        [self.cluster.next_deadline(), waits, until, watch].into_iter().flatten().min()
    }

    fn wind_down(&mut self, _now: Time) {
        self.task = None;
        self.ending = true;
    }

    fn is_done(&self) -> bool {
        self.ending
    }

    fn user(&self) -> Option<String> {
        self.user.clone()
    }

    fn describe(&self) -> String {
        format!("{}, current task: {}", self.name, plain(&self.task))
    }

    fn card(&self, ledger: &Ledger) -> Card {
        self.shown(ledger)
    }

    fn clone_box(&self) -> Box<dyn SimClient> {
        Box::new(self.clone())
    }
}

impl dyn SimClient {
    /// The client as an actor of a scenario, if it is one.
    pub fn as_actor(&mut self) -> Option<&mut Actor> {
        (self as &mut dyn core::any::Any).downcast_mut()
    }

    /// The same, read-only.
    pub fn actor(&self) -> Option<&Actor> {
        (self as &dyn core::any::Any).downcast_ref()
    }
}
