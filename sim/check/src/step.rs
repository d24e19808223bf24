//! The steps of a model: what can happen next.

use std::fmt;

use crate::link::LinkId;
use crate::world::{Mishap, Traffic, World};

/// Everything that can happen next. Machines are named by their index.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Step {
    /// The oldest request of a connection arrives, and so does its answer, if it is given at once.
    Ask(LinkId),
    /// The oldest request of a connection arrives, and what is answered is late.
    AskInVain(LinkId),
    /// The oldest request of a connection arrives, and the disk takes its time from now on.
    AskSlowly(LinkId),
    /// The oldest answer on a connection arrives: it was late, or the other end has waited with it.
    Answer(LinkId),
    /// A connection breaks for the one who has asked; what is under way may still be executed.
    Cut(LinkId),
    /// Nothing arrives at a machine until its next deadline.
    Wait(u8),
    /// The disk of a machine ends the syncs it has begun.
    Sync(u8),
    /// A process is killed and started again.
    Kill(u8),
    /// A machine loses its power and starts again: what was not synced is gone.
    LosePower(u8),
    /// A machine is cut off from the others.
    Isolate(u8),
    /// It is not cut off any more.
    Heal,
    /// The client sends the next batch, or goes on with its transaction.
    Send,
    /// The client commits its transaction, or aborts it.
    End(bool),
    /// A transaction takes longer than it may, and the coordinator on this machine sees it.
    Expire(u8),
    /// A member of a group joins, or says what it owns.
    Beat(u8),
    /// A member leaves its group.
    Leave(u8),
    /// A member of a classic group joins, asks for its part, or says that it lives.
    GoOn(u8),
    /// It works on, and commits how far it is.
    Commit(u8),
    /// It is taken out of its group, and does not hear of that.
    Expel(u8),
    /// The client writes a record to a broker that believes that it leads.
    Write(u8),
    /// A leader finds that a follower has not caught up for too long.
    Lag(u8),
    /// The controller hears nothing of a broker for as long as its session lasts.
    Silence(u8),
    /// The controller hears of a broker again.
    Return(u8),
    /// A broker starts again with an empty disk.
    NewDisk(u8),
}

impl Step {
    /// All steps that are possible in a world.
    pub(crate) fn all(world: &World, steps: &mut Vec<Self>) {
        if world.truth.is_broken() {
            return;
        }
        if !world.has_begun && world.rules.are_alike {
            return steps.push(Self::Wait(0));
        }
        for (id, link) in &world.links {
            let traffic = world.rules.traffic(id.purpose);
            if !matches!(traffic, Traffic::Explored | Traffic::LateAnswers | Traffic::LateNews)
                || !world.is_passable(*id)
            {
                continue;
            }
            if !link.requests.is_empty() {
                steps.push(Self::Ask(*id));
                if world.may(Mishap::SlowDisk) && !world.is_slow && id.purpose.is_none() {
                    steps.push(Self::AskSlowly(*id));
                }
                if world.may(Mishap::Delay) && link.answers.is_empty() {
                    steps.push(Self::AskInVain(*id));
                }
            }
            if !link.answers.is_empty() {
                steps.push(Self::Answer(*id));
            }
            let loses_answers = world.may(Mishap::LostAnswer) && link.requests.is_empty();
            if (world.may(Mishap::Cut) || loses_answers) && !link.waiting.is_empty() {
                steps.push(Self::Cut(*id));
            }
        }
        for index in world.indices() {
            let machine = &world.machines[usize::from(index)];
            if !machine.syncing.is_empty() {
                steps.push(Self::Sync(index));
            }
            if world.budget.waits > 0 && world.replicas.is_none() && machine.node.next_deadline().is_some() {
                steps.push(Self::Wait(index));
            }
            if world.may(Mishap::Kill) && (world.replicas.is_none() || world.brokers().contains(&index)) {
                steps.push(Self::Kill(index));
            }
            if world.may(Mishap::PowerLoss) {
                steps.push(Self::LosePower(index));
            }
            if world.may(Mishap::Isolation) && world.isolated.is_none() && world.truth.leads(index) {
                steps.push(Self::Isolate(index));
            }
        }
        if world.isolated.is_some() {
            steps.push(Self::Heal);
        }
        for (index, member) in (0..).zip(&world.members).filter(|(_, member)| !member.is_waiting) {
            steps.push(Self::Beat(index));
            if member.has_joined() && world.may(Mishap::Leave) {
                steps.push(Self::Leave(index));
            }
        }
        if world.writer.as_ref().is_some_and(|writer| writer.next().is_some()) {
            steps.push(Self::Send);
        }
        if let Some(group) = &world.classic {
            group.steps(world, steps);
        }
        if let Some(replicas) = &world.replicas {
            replicas.steps(world, steps);
        }
        if let Some(transactor) = &world.transactor {
            transactor.steps(steps);
            if transactor.has_open() && world.may(Mishap::Timeout) {
                steps.push(Self::Expire(0));
            }
        }
    }
}

impl fmt::Debug for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ask(id) => write!(f, "a request and its response are delivered: {id:?}"),
            Self::AskInVain(id) => write!(f, "a request is delivered: {id:?}"),
            Self::AskSlowly(id) => write!(f, "a request is delivered, and the disk is slow: {id:?}"),
            Self::Answer(id) => write!(f, "a response is delivered: {id:?}"),
            Self::Cut(id) => write!(f, "a connection breaks: {id:?}"),
            Self::Wait(index) => write!(f, "a timer of n{} expires", index + 1),
            Self::Sync(index) => write!(f, "n{} completes a sync", index + 1),
            Self::Kill(index) => write!(f, "n{} is killed and restarts", index + 1),
            Self::LosePower(index) => write!(f, "n{} loses power and restarts", index + 1),
            Self::Isolate(index) => write!(f, "n{} is isolated from the other nodes", index + 1),
            Self::Heal => f.write_str("the network partition heals"),
            Self::Send => f.write_str("the client sends"),
            Self::End(true) => f.write_str("the client commits"),
            Self::End(false) => f.write_str("the client aborts"),
            Self::Expire(index) => write!(f, "a transaction times out on n{}", index + 1),
            Self::Beat(member) => write!(f, "m{} sends a heartbeat", member + 1),
            Self::Leave(member) => write!(f, "m{} leaves", member + 1),
            Self::GoOn(member) => write!(f, "m{} takes its next step", member + 1),
            Self::Commit(member) => write!(f, "m{} commits", member + 1),
            Self::Expel(member) => write!(f, "m{} is removed from its group", member + 1),
            Self::Write(index) => write!(f, "the client produces to n{}", index + 1),
            Self::Lag(index) => write!(f, "n{} detects a lagging follower", index + 1),
            Self::Silence(index) => write!(f, "n{} misses its heartbeats", index + 1),
            Self::Return(index) => write!(f, "n{} resumes its heartbeats", index + 1),
            Self::NewDisk(index) => write!(f, "n{} restarts with an empty disk", index + 1),
        }
    }
}
