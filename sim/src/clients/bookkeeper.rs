//! Somebody who commits the offsets of a group in transactions, and asks for stable ones meanwhile.
//!
//! An offset that an open transaction is about to replace is not stable: whoever took it for that would process the same
//! input again (KIP-447). Pipelines ask only when they are given a partition, and decide a few milliseconds after their
//! offset is in, so that nobody ever asks in between. This client has all the time it wants: its offset is in, it asks, it
//! decides, and asks until it is told what has been decided.
//!
//! It speaks the newer protocol: in the older one a marker that is late may end the next transaction (KIP-890), and with it
//! what was about to replace the offset.

use klamm_wire::ErrorCode;
use klamm_wire::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use klamm_wire::messages::{
    EndTxnRequest, FindCoordinatorRequest, InitProducerIdRequest, OffsetFetchRequest, OffsetFetchResponse,
    Request, Response, TxnOffsetCommitRequest,
};

use super::cluster::{Cluster, ClusterConfig, News, node_of};
use super::transactor::passes;
use super::{ClientEffect, ClientInput, SimClient, offsets};
use crate::checkers::{Check, Violation};
use crate::clock::Time;
use crate::coverage::Point;
use crate::describe::plain;
use crate::ledger::{Ledger, PartitionId};
use crate::network::{NodeId, Stamp, Standing};
use crate::random::Stream;
use crate::waivers::{DEPOSED_LEADER, LOST_GROUP_STATE, Scope, Subject};

/// What is asked for, and is to be done next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    /// Who coordinates the group.
    Find,
    Init,
    Commit,
    /// For a stable offset while the transaction is open.
    Peek,
    End(bool),
    /// For the offset that has been decided.
    Read,
    Done,
}

/// How a bookkeeper behaves.
#[derive(Clone, Debug)]
pub struct BookkeeperConfig {
    /// The partition whose offsets it commits.
    pub partition: PartitionId,
    /// `transaction.timeout.ms`.
    pub timeout_ms: i32,
    /// Milliseconds between steps, at most.
    pub pause_ms_max: u64,
}

/// A bookkeeper of the workload.
#[derive(Clone, Debug)]
pub struct Bookkeeper {
    config: BookkeeperConfig,
    cluster: Cluster<Step>,
    /// An answer is waited for.
    busy: bool,
    step: Step,
    /// What it does once it has found the coordinator of the group.
    resume: Step,
    /// The coordinator of the group.
    group_at: Option<NodeId>,
    producer: (i64, i16),
    /// The offset of the transaction that is open or was the last one.
    offset: i64,
    /// The offset that is decided: -1 if there is none, `None` if an answer to a decision was lost.
    decided: Option<i64>,
    /// The ledger's moment when its offset was last known to be held. If offsets are legally lost after it, the one of the
    /// open transaction may be among them, and the one that was decided.
    held: u32,
    /// A stable offset that was told while the transaction was open.
    told: Option<i64>,
    ending: bool,
    next_at: Time,
    random: Stream,
}

const GROUP: &str = "books";
const ID: &str = "bookkeeper";

impl Bookkeeper {
    /// A bookkeeper that starts at `start` and knows these brokers.
    pub fn new(seed: u64, start: Time, bootstrap: &[NodeId], config: BookkeeperConfig) -> Self {
        let cluster =
            ClusterConfig { name: "bookkeeper", number: 0, bootstrap, timeout_ms: 2500, partitions: &[] };
        Self {
            cluster: Cluster::new(seed, start, &cluster).coordinated_by_transaction(ID.into()),
            busy: false,
            step: Step::Find,
            resume: Step::Init,
            group_at: None,
            producer: (-1, -1),
            offset: 0,
            decided: Some(-1),
            held: 0,
            told: None,
            ending: false,
            next_at: start,
            random: Stream::new(seed, "bookkeeper"),
            config,
        }
    }

    /// Whom the next step asks, if that is known and connected.
    fn whom(&self) -> Option<NodeId> {
        match self.step {
            Step::Find => self.cluster.anyone(),
            Step::Init | Step::End(_) => self.cluster.coordinator(),
            Step::Commit | Step::Peek | Step::Read => self.group_at.filter(|node| self.cluster.is_up(*node)),
            Step::Done => None,
        }
    }

    fn pump(&mut self, now: Time, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        self.cluster.keep_up(now, ledger, fx);
        if self.ending
            && self.step != Step::Done
            && ledger.waive(Check::Live, now, &subject(ledger, Time::default())).is_some()
        {
            // A marker that is lost with the power leaves a transaction open that nobody knows of.
            self.step = Step::Done;
        }
        if self.busy || self.next_at > now {
            return;
        }
        let Some(node) = self.whom() else { return };
        let (version, request) = self.request(ledger);
        self.busy = true;
        self.cluster.send(now, node, version, request, self.step, fx);
    }

    fn request(&self, ledger: &Ledger) -> (i16, Request) {
        let (producer_id, producer_epoch) = self.producer;
        let name = &ledger.partitions[self.config.partition].name;
        match self.step {
            Step::Find => (3, FindCoordinatorRequest { key: GROUP.into(), ..Default::default() }.into()),
            Step::Init => {
                let request = InitProducerIdRequest {
                    transactional_id: Some(ID.into()),
                    transaction_timeout_ms: self.config.timeout_ms,
                    producer_id: -1,
                    producer_epoch: -1,
                    ..Default::default()
                };
                (4, request.into())
            }
            Step::Commit => {
                let data = TxnOffsetCommitRequestPartition {
                    partition_index: name.partition,
                    committed_offset: self.offset,
                    ..Default::default()
                };
                let request = TxnOffsetCommitRequest {
                    transactional_id: ID.into(),
                    group_id: GROUP.into(),
                    producer_id,
                    producer_epoch,
                    topics: vec![TxnOffsetCommitRequestTopic {
                        name: name.topic.clone(),
                        partitions: vec![data],
                    }],
                    ..Default::default()
                };
                (5, request.into())
            }
            Step::Peek | Step::Read => {
                let request = offsets::fetch_request(&GROUP.into(), [name].into_iter());
                (7, OffsetFetchRequest { require_stable: true, ..request }.into())
            }
            Step::End(committed) => {
                let request =
                    EndTxnRequest { transactional_id: ID.into(), producer_id, producer_epoch, committed };
                (5, request.into())
            }
            Step::Done => unreachable!("asks nobody"),
        }
    }

    fn on_answer(&mut self, now: Time, asked: Step, answer: Response, stamp: &Stamp, ledger: &mut Ledger) {
        self.next_at = now.after_ms(self.random.below(self.config.pause_ms_max + 1));
        let is_lost = ledger.offsets_lost(GROUP) > self.held;
        if is_lost {
            self.decided = None;
        }
        let error = match (asked, answer) {
            (Step::Find, Response::FindCoordinator(answer)) => {
                self.group_at = node_of(&answer.host, answer.port).filter(|_| answer.error_code.is_none());
                self.cluster.keep_connected(self.group_at.into_iter().collect());
                if self.group_at.is_some() {
                    self.step = self.resume;
                }
                answer.error_code
            }
            (Step::Init, Response::InitProducerId(answer)) => {
                if answer.error_code.is_none() {
                    self.producer = (answer.producer_id, answer.producer_epoch);
                    self.begin();
                }
                answer.error_code
            }
            (Step::Commit, Response::TxnOffsetCommit(answer)) => {
                let found = answer.topics.first().and_then(|topic| topic.partitions.first());
                let error = found.map_or(ErrorCode::UNKNOWN_SERVER_ERROR, |found| found.error_code);
                if error.is_none() {
                    self.held = stamp.moment;
                    self.step = Step::Peek;
                }
                error
            }
            (Step::Peek, Response::OffsetFetch(answer)) => {
                let (offset, error) = find(&answer);
                let is_told = error.is_none() && binds(stamp, ledger);
                self.told = is_told.then_some(offset);
                if error == ErrorCode::UNSTABLE_OFFSET_COMMIT {
                    ledger.coverage.hit(Point::OffsetUnstable);
                }
                self.step = Step::End(self.ending || self.random.chance(700_000));
                ErrorCode::NONE
            }
            (Step::End(commits), Response::EndTxn(answer)) => {
                if answer.error_code.is_none() {
                    self.on_decided(now, commits, is_lost, ledger);
                    self.producer = (answer.producer_id, answer.producer_epoch);
                }
                answer.error_code
            }
            (Step::Read, Response::OffsetFetch(answer)) => {
                let (offset, error) = find(&answer);
                if error.is_none() {
                    self.held = stamp.moment;
                    self.on_read(now, offset, stamp, ledger);
                }
                error
            }
            (asked, answer) => return self.cluster.answered_amiss(now, &asked, &answer, ledger),
        };
        if error.is_error() {
            self.on_refused(now, asked, error);
        }
    }

    fn begin(&mut self) {
        self.offset += 1;
        self.told = None;
        self.step = Step::Commit;
    }

    /// GRP: until now the offset was about to be replaced, and nobody may have been told that it is stable.
    ///
    /// `commits`: if the new one takes its place. `is_lost`: if an allowed loss may have taken it.
    fn on_decided(&mut self, now: Time, commits: bool, is_lost: bool, ledger: &mut Ledger) {
        if let Some(told) = self.told.take().filter(|_| commits) {
            let object = format!("group {GROUP}, {}", ledger.partitions[self.config.partition].name);
            let sentence = format!(
                "offset {told} was returned as stable while an open transaction had committed offset {}",
                self.offset
            );
            // The lost state of the transaction coordinator does not explain this.
            let subject = Subject::of(Scope::group(GROUP))
                .and(Scope::transactional_id(ID))
                .granted_if(is_lost, &LOST_GROUP_STATE);
            ledger.raise(Violation::new(Check::Grp, now, object, sentence), &subject);
        }
        if commits && !is_lost {
            self.decided = Some(self.offset);
        }
        self.step = Step::Read;
    }

    /// GRP: what a transaction has decided is there.
    fn on_read(&mut self, now: Time, offset: i64, stamp: &Stamp, ledger: &mut Ledger) {
        let decided = *self.decided.get_or_insert(offset);
        let subject = subject(ledger, stamp.at)
            .granted_if(stamp.standing == Standing::GivenUp, &LOST_GROUP_STATE)
            .granted_if(stamp.standing == Standing::Succeeded, &DEPOSED_LEADER);
        if ledger.waiver_for(Check::Grp, now, &subject).is_some() {
            // Who has said it may not speak for the group: what the next one says may be another offset.
            self.decided = None;
        }
        if offset != decided {
            let object = format!("group {GROUP}, {}", ledger.partitions[self.config.partition].name);
            let sentence =
                format!("the coordinator returns offset {offset}, but transactions committed {decided}");
            ledger.raise(Violation::new(Check::Grp, now, object, sentence), &subject);
        }
        if self.ending {
            self.step = Step::Done;
        } else {
            self.begin();
        }
    }

    /// What passes is asked again; else the producer begins anew, which ends what is open.
    fn on_refused(&mut self, now: Time, asked: Step, error: ErrorCode) {
        self.next_at = now.after_ms(self.random.between(10, 100));
        match asked {
            Step::Commit | Step::Peek | Step::Read => {
                if error != ErrorCode::UNSTABLE_OFFSET_COMMIT {
                    self.look_for_group(if passes(error) { asked } else { Step::Init });
                }
            }
            Step::Find => {}
            Step::Init | Step::End(_) | Step::Done => {
                self.cluster.on_error(now, error);
                if !passes(error) {
                    self.step = Step::Init;
                }
            }
        }
    }

    fn look_for_group(&mut self, resume: Step) {
        (self.step, self.resume) = (Step::Find, resume);
    }

    /// The answer to something is lost. It may be executed, or be executed later.
    fn on_lost(&mut self, node: NodeId, asked: &[Step]) {
        self.busy &= asked.is_empty();
        for asked in asked {
            match asked {
                Step::Find | Step::Init | Step::Done => {}
                Step::Peek | Step::Read => self.look_for_group(*asked),
                Step::Commit => self.step = Step::Init,
                Step::End(commits) => {
                    if *commits {
                        self.decided = None;
                    }
                    self.step = Step::Init;
                }
            }
        }
        if self.group_at == Some(node) && matches!(self.step, Step::Commit | Step::Peek | Step::Read) {
            self.look_for_group(self.step);
        }
    }
}

/// The subject of a violation by the transactions, which an allowed loss of the group's offsets explains from `since` on.
fn subject(ledger: &Ledger, since: Time) -> Subject {
    ledger
        .transaction_subject(Some(ID), &[])
        .and(Scope::group(GROUP))
        .during(since..)
        .waivable_by(&LOST_GROUP_STATE)
}

/// Whether what was said about offsets binds who said it, and all others.
fn binds(stamp: &Stamp, ledger: &Ledger) -> bool {
    stamp.standing == Standing::Leads && offsets::stands(GROUP, stamp, ledger)
}

/// The only offset of an answer.
fn find(answer: &OffsetFetchResponse) -> (i64, ErrorCode) {
    let found = answer.topics.first().and_then(|topic| topic.partitions.first());
    let error = if answer.error_code.is_error() { Some(answer.error_code) } else { None };
    match (error, found) {
        (Some(error), _) => (-1, error),
        (None, Some(found)) => (found.committed_offset, found.error_code),
        (None, None) => (-1, ErrorCode::UNKNOWN_SERVER_ERROR),
    }
}

impl SimClient for Bookkeeper {
    fn handle(&mut self, now: Time, input: ClientInput, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        self.cluster.hear(now, input, ledger, fx);
        while let Some(news) = self.cluster.news() {
            match news {
                News::Lost(node, asked) => self.on_lost(node, &asked),
                News::Answer(_, asked, answer, stamp) => {
                    self.busy = false;
                    self.on_answer(now, asked, answer, &stamp, ledger);
                }
            }
        }
        self.pump(now, ledger, fx);
    }

    fn next_deadline(&self) -> Option<Time> {
        let waits = !self.busy && self.whom().is_some();
        [self.cluster.next_deadline(), waits.then_some(self.next_at)].into_iter().flatten().min()
    }

    fn wind_down(&mut self, _now: Time) {
        self.ending = true;
    }

    fn is_done(&self) -> bool {
        self.step == Step::Done
    }

    fn describe(&self) -> String {
        let Self { step, producer, offset, decided, .. } = self;
        format!(
            "bookkeeper: {} of offset {offset}, producer {}, decided {}",
            plain(&step),
            plain(&producer),
            plain(&decided)
        )
    }

    fn clone_box(&self) -> Box<dyn SimClient> {
        Box::new(self.clone())
    }
}
