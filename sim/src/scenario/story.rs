//! What a scenario file says, once it is read.

use core::fmt;

use klamm_core::config::{Config, Roles};
use klamm_core::flaw::Flaw;
use klamm_core::security::acl::Acl;
use klamm_core::types::TopicPartition;
use klamm_wire::{ApiKey, ErrorCode, Str};

use crate::checkers::Check;
use crate::faults::Wanted;
use crate::ledger::PartitionId;
use crate::network::{NetworkConfig, NodeId};

/// A scenario: a cluster, who uses it, what happens to it, and what must come of it.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// The file's name without its ending.
    pub name: String,
    /// The folder it lies in.
    pub area: String,
    /// One line.
    pub title: String,
    /// What one learns from it.
    pub teaches: String,
    /// The file itself.
    pub text: String,
    /// What must come of it on the correct core, and with deliberate mistakes.
    pub expects: Expects,
    pub(super) machines: Vec<Roles>,
    pub(super) config: Config,
    pub(super) network: NetworkConfig,
    pub(super) disk: crate::disk::Latency,
    pub(super) topics: Vec<Topic>,
    pub(super) partitions: Vec<TopicPartition>,
    pub(super) clients: Vec<Client>,
    pub(super) loads: Vec<Load>,
    /// How long steps wait that do not say it.
    pub(super) patience_ms: u64,
    pub(super) script: Vec<Step>,
    pub(super) renamed: Vec<super::renamed::Renamed>,
}

impl Scenario {
    /// How many machines there are.
    pub fn machine_count(&self) -> usize {
        self.machines.len()
    }

    /// Moments that its script names.
    pub(crate) fn moments(&self) -> Vec<&str> {
        let mut moments = Vec::new();
        for step in &self.script {
            if let Action::Moment(name) = &step.action {
                moments.push(name.as_str());
            }
        }
        moments
    }

    /// Records that its script names.
    pub(crate) fn records(&self) -> Vec<&str> {
        super::parse::records_of(&self.script)
    }

    /// Partitions of its topics.
    pub(crate) fn partition_names(&self) -> Vec<String> {
        self.partitions.iter().map(ToString::to_string).collect()
    }

    /// The step that stands in a line of the file, if one does.
    pub fn step(&self, line: usize) -> Option<&str> {
        let inner = self.script.iter().flat_map(|step| match &step.action {
            Action::When(_, steps) => &steps[..],
            _ => &[],
        });
        self.script.iter().chain(inner).find(|step| step.line == line).map(|step| step.text.as_str())
    }
}

/// What must come of a scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Expects {
    /// Without a mistake; `None` if every promise is kept.
    pub usual: Option<Report>,
    /// With each of these.
    pub flawed: Vec<(Flaw, Report)>,
}

impl Expects {
    /// With this mistake, or without one; `None` if the file does not say. The report is `None` if it holds.
    pub fn with(&self, flaw: Option<Flaw>) -> Option<Option<&Report>> {
        let Some(flaw) = flaw else { return Some(self.usual.as_ref()) };
        let found = self.flawed.iter().find(|(known, _)| *known == flaw);
        found.map(|(_, report)| Some(report))
    }
}

/// What a check has to report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// One of these.
    pub checks: Vec<Check>,
    /// Stands in the object or the sentence; empty for anything.
    pub text: String,
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let codes: Vec<&str> = self.checks.iter().map(|check| check.code()).collect();
        f.write_str(&codes.join(" or "))?;
        if self.text.is_empty() { Ok(()) } else { write!(f, " about {:?}", self.text) }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Topic {
    pub(super) name: Str,
    pub(super) partitions: i32,
    pub(super) replicas: Vec<NodeId>,
    pub(super) settings: Vec<(String, String)>,
}

#[derive(Clone, Debug)]
pub(crate) struct Client {
    pub(super) name: String,
    /// Its name before a `renamed` line, which remains its client id.
    pub(super) former_name: Option<String>,
    pub(super) kind: ClientKind,
    /// How long it waits for connections and answers.
    pub(super) timeout_ms: u64,
    /// What it asks brokers to answer within; `None` for a little less.
    pub(super) request_ms: Option<u64>,
    /// The user in its certificate. Who shows none may do everything.
    pub(super) user: Option<String>,
    /// It logs in as this user.
    pub(super) login: Option<String>,
    /// It logs in with the delegation token of this client.
    pub(super) token_of: Option<String>,
    /// It is the client library that programs use, and finds its own way.
    pub(super) is_program: bool,
}

/// How members of a group come to what is theirs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    /// One of them assigns.
    Classic,
    /// The coordinator assigns partitions (KIP-848).
    Consumer,
    /// The coordinator assigns tasks (KIP-1071), here one for each partition.
    Streams,
    /// They share records, and not partitions (KIP-932).
    Share,
}

#[derive(Clone, Debug)]
pub(crate) enum ClientKind {
    Producer {
        partition: PartitionId,
        acks: i16,
        is_idempotent: bool,
    },
    Consumer {
        partition: PartitionId,
        is_committed: bool,
        group: Option<Str>,
    },
    Transactor {
        id: Str,
        is_old: bool,
        timeout_ms: i32,
        group: Option<Str>,
    },
    Member {
        group: Str,
        session_ms: i32,
        protocol: Protocol,
    },
    /// Processes records one by one, and commits each in a transaction.
    Worker {
        partition: PartitionId,
        group: Str,
    },
    /// Behind those that a file names: creates topics, and changes what there is.
    Admin,
}

impl ClientKind {
    /// The group whose offsets it reads and commits, or that it is a member of.
    pub(super) fn group(&self) -> Option<&Str> {
        match self {
            Self::Consumer { group, .. } | Self::Transactor { group, .. } => group.as_ref(),
            Self::Member { group, .. } | Self::Worker { group, .. } => Some(group),
            Self::Producer { .. } | Self::Admin => None,
        }
    }
}

/// A client of random runs that works while the script goes on.
#[derive(Clone, Debug)]
pub(crate) enum Load {
    Producer {
        partitions: Vec<PartitionId>,
        acks: i16,
        is_idempotent: bool,
        records: u32,
        pause_ms: u64,
    },
    Consumer {
        partitions: Vec<PartitionId>,
    },
    Transactor {
        partitions: Vec<PartitionId>,
        is_old: bool,
        transactions: u32,
        timeout_ms: i32,
        pause_ms: u64,
    },
    Member {
        group: u64,
        partitions: Vec<PartitionId>,
        session_ms: i32,
        pause_ms: u64,
    },
    Committer {
        partitions: Vec<PartitionId>,
        pause_ms: u64,
    },
}

/// Machines, or one of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Nodes {
    Node(NodeId),
    Named(String),
    All,
    Leader(TopicPartition),
    Follower(TopicPartition),
    Followers(TopicPartition),
    Others(Vec<Self>),
}

/// One end of links.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Ends {
    Nodes(Nodes),
    Client(usize),
    Clients,
}

/// Something that is so or not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Condition {
    Not(Box<Self>),
    All(Vec<Self>),
    Leads(Nodes, TopicPartition),
    /// Somebody leads it, and it is none of these.
    SomebodyLeads(TopicPartition, Vec<Nodes>),
    Follows(Nodes, TopicPartition),
    Has(Nodes, Mark, TopicPartition, i64),
    Same(TopicPartition),
    InSync(TopicPartition, Vec<Nodes>),
    Ready(Nodes),
    Down(Nodes),
    Says(Nodes, String),
    Asked {
        node: Nodes,
        api: ApiKey,
        by: Option<Ends>,
    },
    Answered {
        whom: Ends,
        api: ApiKey,
    },
    Excused(String, u64),
    Seen(Seen),
}

/// What clients have seen, and what has become of records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Seen {
    /// All of these, in whatever order.
    HasRead(usize, Vec<String>),
    HasReadTwice(usize, String),
    /// The first of these before the second.
    HasReadBefore(usize, String, String),
    /// Both have read the same record, whichever.
    Shares(usize, usize),
    /// The last answer; `None` if none has come.
    HasHeard(usize, Option<ErrorCode>),
    /// An offset of the partition that is at least this is confirmed for the group.
    HasCommitted(Str, PartitionId, i64),
    /// A record by its name, or whichever.
    Record(Option<String>, RecordIs),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RecordIs {
    Acknowledged,
    /// Acknowledged, and not in the log of whoever leads.
    Lost,
    In(PartitionId),
    TwiceIn(PartitionId),
}

/// What is known of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mark {
    End,
    Synced,
    Committed,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Step {
    /// Line of the file.
    pub(super) line: usize,
    /// As it stands there.
    pub(super) text: String,
    pub(super) action: Action,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    Let(String, Nodes),
    Wait(u64),
    Until(Condition, Option<u64>),
    Expect(Condition),
    When(Condition, Vec<Step>),
    /// Gives this moment a name.
    Moment(String),
    /// Somebody who breaks things by hand wants to reach this, one after the other: now, or from now on at some time.
    Goal(Vec<Condition>, bool),
    /// A fault of random runs strikes, counted from then on.
    Strike(Wanted),
    Fault(Fault),
    Client {
        client: usize,
        verb: Verb,
        hears: Hears,
        waits: bool,
    },
}

/// What a client has to hear.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Hears {
    /// That it is done, after whatever passes by itself.
    Success,
    /// This code, as the first answer.
    Code(ErrorCode),
    /// Nothing: the connection is lost, or the client's patience.
    Nothing,
    /// Whatever it is, or nothing.
    Anything,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Verb {
    Send {
        labels: Vec<String>,
        to: Option<PartitionId>,
        via: Option<Nodes>,
    },
    Retry {
        via: Option<Nodes>,
    },
    Begin,
    Restart,
    End {
        commit: bool,
    },
    SendOffset {
        partition: PartitionId,
        offset: i64,
    },
    Read {
        labels: Vec<String>,
        via: Option<Nodes>,
    },
    ReadNothing {
        ms: u64,
        via: Option<Nodes>,
    },
    /// Whatever comes in that time.
    ReadOn {
        ms: u64,
    },
    StartOver,
    /// Goes on where its group has committed.
    Resume,
    /// Commits where it has read to.
    CommitRead,
    /// A member of a share group gets these records of a partition; without a name none, for so long.
    Take {
        labels: Vec<String>,
        partition: PartitionId,
        ms: Option<u64>,
    },
    /// And says what has become of them.
    Decide {
        labels: Vec<String>,
        decision: Decision,
    },
    /// Does not wait for what it has asked any more.
    LetGo,
    CommitOffset {
        partition: PartitionId,
        offset: i64,
    },
    FindOffset {
        partition: PartitionId,
        offset: Option<i64>,
        stable: bool,
    },
    Join,
    Heartbeat,
    Leave,
    /// The member's share is this.
    Owns(Vec<PartitionId>),
    /// Of what was begun before.
    Hear,
    Alter {
        topic: Str,
        key: String,
        value: String,
    },
    Elect {
        partition: TopicPartition,
    },
    /// All records below the offset go.
    Delete {
        partition: PartitionId,
        offset: i64,
    },
    Create {
        topic: Str,
        via: Option<Nodes>,
    },
    Move {
        partition: TopicPartition,
        to: Vec<NodeId>,
    },
    /// A replica moves to another log directory of its machine.
    Carry {
        partition: TopicPartition,
        on: Nodes,
        to: Str,
    },
    /// A feature of the cluster gets another version.
    Upgrade {
        feature: Str,
        version: i16,
    },
    /// A controller is to vote in the metadata quorum, or not to vote any more.
    Vote {
        node: NodeId,
        votes: bool,
        via: Option<Nodes>,
    },
    /// A rule about access is made.
    Rule(Acl),
    /// All rules about a user are taken back.
    Forget(String),
    /// Somebody may log in from now on, or may not.
    User {
        name: Str,
        exists: bool,
    },
    /// Asks for a delegation token that lasts so long.
    Token {
        ms: u64,
    },
    /// A client may send so many bytes a second.
    Limit {
        client: usize,
        per_second: u32,
    },
}

/// What becomes of a record that is shared. Kafka: `AcknowledgeType`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Decision {
    Accept = 1,
    Release = 2,
    Reject = 3,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Harm {
    Cut,
    Stall,
    Refuse,
    Delay(u32),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    Kill(Vec<Nodes>),
    PowerOff {
        nodes: Vec<Nodes>,
        /// Nothing survives that is not synced; else that is drawn.
        at_worst: bool,
    },
    Start(Vec<Nodes>),
    Stop(Vec<Nodes>),
    Pause(Vec<Nodes>),
    Resume(Vec<Nodes>),
    Links {
        harm: Harm,
        from: Vec<Ends>,
        to: Vec<Ends>,
        both: bool,
        only: Option<klamm_core::edge::ListenerKind>,
        name: Option<String>,
    },
    /// Of one name, or all.
    Heal(Option<String>),
    Packet {
        loses: bool,
        is_answer: bool,
        api: ApiKey,
        from: Vec<Ends>,
        to: Vec<Ends>,
        times: u32,
    },
    Release,
    SlowDisk(Vec<Nodes>, u32),
    FailWrites(Vec<Nodes>),
    FailSyncs(Vec<Nodes>),
    SoundDisk(Vec<Nodes>),
    /// A bit rots in the middle of what the disk has of a partition.
    Rot(TopicPartition, Vec<Nodes>),
}
