//! One membership in the group, with its clients and tasks.
//!
//! Every failure ends the session, and the next one starts from what Kafka has committed. So there is one way to recover, and
//! it is the same as after a crash.
//!
//! | a task is | in | until |
//! |---|---|---|
//! | assigned | `pending` | its topics are known, and its local state is locked and valid or wiped |
//! | restoring, or standby | `restorer` | it has its committed offsets and all of its changelogs |
//! | running | `active` | it is revoked and committed, or the session ends |

mod assignment;
mod commit;
mod inspect;
mod work;

use std::collections::BTreeMap;

use klamm_client::group::RevocationId;
use klamm_client::group::streams::StreamsCommand;
use klamm_client::producer::{ProducerCommand, ProducerEvent, ProducerOutcome};
use klamm_service::{Client, Cx, Input, Timestamp, earliest};
use klamm_streams_core::Output;

use crate::active::Active;
use crate::flaw::Flaw;
use crate::group;
use crate::interrupt::{Interrupt, Result};
use crate::local::TaskId;
use crate::member::{Member, MemberCommand, MemberEvent, Ticket};
use crate::pace::Pace;
use crate::restorer::Restorer;
use crate::shared::Shared;
use crate::sink::Sink;
use crate::source::Source;
use assignment::Pending;
use commit::Commit;
use work::Quota;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Running,
    /// The last commit is made.
    Draining,
    /// This many clients have not closed yet.
    Leaving(usize),
}

#[derive(Clone, Debug)]
pub(crate) struct Session {
    member: Client<Member>,
    source: Source,
    sink: Sink,
    restorer: Restorer,
    pending: BTreeMap<TaskId, Pending>,
    active: BTreeMap<TaskId, Active>,
    /// The last request for the offsets of each task.
    tickets: BTreeMap<TaskId, Ticket>,
    last_ticket: Ticket,
    revoking: Option<(RevocationId, Vec<TaskId>)>,
    /// A status of the group that prevents an assignment, and when it stops the thread.
    problem: Option<(String, Timestamp)>,
    topics_version: u64,
    phase: Phase,
    /// Empty between inputs; kept for its capacity.
    output: Output,
    quota: Quota,
    pace: Pace,
    /// The task before which the last round has ended early.
    resume_at: Option<TaskId>,
    commit: Commit,
    committed_at: Timestamp,
    save_at: Timestamp,
    wake_at: Option<Timestamp>,
}

impl Session {
    pub(crate) fn open<C>(cx: &mut Cx<'_, C>, shared: &Shared) -> Result<Self> {
        let now = cx.now.monotonic;
        let mut session = Self {
            member: group::join(cx, shared)?,
            source: Source::open(cx, shared)?,
            sink: Sink::open(cx, shared)?,
            restorer: Restorer::open(cx, shared)?,
            pending: BTreeMap::new(),
            active: BTreeMap::new(),
            tickets: BTreeMap::new(),
            last_ticket: 0,
            revoking: None,
            problem: None,
            topics_version: shared.topics.version(),
            phase: Phase::Running,
            output: Output::default(),
            quota: Quota::default(),
            pace: Pace::default(),
            resume_at: None,
            commit: Commit::Idle,
            committed_at: now,
            save_at: now.after_ms(shared.config.checkpoint_interval_ms.into()),
            wake_at: Some(now),
        };
        if shared.plan.global.is_some() {
            session.pending.insert(TaskId::global(shared.index), Pending::new(false));
        }
        Ok(session)
    }

    pub(crate) fn drive<C, R>(&mut self, cx: &mut Cx<'_, C>, input: &mut Input<R>) {
        self.member.drive(cx, input);
        self.source.consumer.drive(cx, input);
        self.sink.producer.drive(cx, input);
        self.restorer.consumer.drive(cx, input);
    }

    /// Takes the clients' outcomes, and does whatever has become possible.
    pub(crate) fn advance<C>(&mut self, cx: &mut Cx<'_, C>, shared: &mut Shared) -> Result {
        if let Phase::Leaving(open) = self.phase {
            self.phase = Phase::Leaving(open.saturating_sub(self.count_closed()));
            return Ok(());
        }
        self.restorer.advance(cx, shared)?;
        let committed = self.source.advance(cx, shared, &mut self.active)?;
        self.on_member_events(cx, shared)?;
        self.sink.follow_settings(cx, shared)?;
        self.continue_commit(cx, shared, committed)?;

        // What needs committed state comes between the end of a commit and the next record.
        self.answer_queries(cx, shared)?;
        self.save(cx, shared)?;
        if self.is_committed() {
            self.release_revoked(cx, shared)?;
            if self.phase == Phase::Draining {
                self.close_tasks(cx, shared, &self.task_ids())?;
                self.leave(cx, shared);
                return Ok(());
            }
            if self.topics_version != shared.topics.version() {
                self.close_tasks(cx, shared, &self.task_ids())?;
                return Err(Interrupt::Rejoin("a topic has more partitions, or was created again".into()));
            }
        }

        self.open_pending(cx, shared)?;
        self.start_restored(cx, shared)?;
        self.process(cx, shared)?;
        self.maybe_commit(cx, shared)?;
        self.schedule(cx, shared);
        Ok(())
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        earliest([
            self.member.next_deadline(),
            self.source.consumer.next_deadline(),
            self.sink.producer.next_deadline(),
            self.restorer.consumer.next_deadline(),
            self.wake_at,
        ])
    }

    pub(crate) fn held_record(&self) -> Option<String> {
        self.sink.held_record()
    }

    /// Commits, and then leaves.
    pub(crate) fn drain(&mut self) {
        if self.phase == Phase::Running {
            self.phase = Phase::Draining;
        }
    }

    /// Aborts the transaction, and leaves the group.
    pub(crate) fn leave<C>(&mut self, cx: &mut Cx<'_, C>, shared: &mut Shared) {
        if !matches!(self.phase, Phase::Leaving(_)) {
            self.discard_tasks(cx, shared);
            self.sink.producer.command(cx, ProducerCommand::Close.into());
            self.member.command(cx, MemberCommand::Group(StreamsCommand::Close));
            (self.phase, self.wake_at) = (Phase::Leaving(2), None);
        }
    }

    /// A producer that holds a record does not close.
    pub(crate) fn has_left(&self) -> bool {
        self.phase == Phase::Leaving(self.sink.producer.machine().held().is_some().into())
    }

    /// Ends at once, as a crash would.
    pub(crate) fn close<C>(mut self, cx: &mut Cx<'_, C>, shared: &mut Shared) {
        if shared.config.has_flaw(Flaw::DirtyStateKept) {
            self.active.values_mut().for_each(|active| _ = active.replica.save(cx, shared));
        }
        self.discard_tasks(cx, shared);
        self.member.close(cx);
        self.source.consumer.close(cx);
        self.sink.producer.close(cx);
        self.restorer.consumer.close(cx);
    }

    /// Drops all outcomes, and returns how many of them say that a client has closed.
    fn count_closed(&mut self) -> usize {
        use klamm_client::group::streams::StreamsOutcome::Closed;
        while self.source.consumer.outcome().or_else(|| self.restorer.consumer.outcome()).is_some() {}
        let member = std::iter::from_fn(|| self.member.outcome());
        let producer = std::iter::from_fn(|| self.sink.producer.outcome());
        member.filter(|event| matches!(event, MemberEvent::Group(Closed))).count()
            + producer
                .filter(|event| matches!(event, ProducerEvent::Outcome(ProducerOutcome::Closed)))
                .count()
    }
}
