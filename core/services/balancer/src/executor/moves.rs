//! Decides which moves start, continue and end.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::{AdminCall, AdminError, AdminReply, ElectionType};
use klamm_common::types::{BrokerId, TopicPartition};
use klamm_service::Timestamp;
use klamm_wire::{ErrorCode, Str};

use super::space::{Fit, Space};
use super::view::{Status, View, name};
use crate::calls::Reply;
use crate::config::Config;
use crate::journal::{Execution, MoveState, Update};
use crate::model::{Change, Move, MoveKind};

/// The most moves that start, and that end, in one record.
const CHANGES_MAX: usize = 1_000;

/// A request for the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Start,
    Cancel,
    Elect,
}

/// What an executor remembers about the running moves. None of it is needed to resume.
#[derive(Clone, Debug, Default)]
pub(super) struct Moves {
    watches: BTreeMap<usize, Watch>,
    offline_since: BTreeMap<BrokerId, Timestamp>,
    /// The moves of each call that is running.
    calls: Vec<Vec<usize>>,
    /// The cluster cannot be told to keep a replication factor (KIP-860).
    lacks_factor_check: bool,
}

#[derive(Clone, Debug, Default)]
struct Watch {
    /// The current obstacle, and since when it has lasted.
    obstacle: Option<(Str, Timestamp)>,
    /// The last error of a request.
    refusal: Option<Str>,
    /// Since when it is being cancelled, and how it will end.
    ending: Option<(Timestamp, MoveState)>,
}

impl Moves {
    /// Adds the ends of running moves to `update`, and returns the actions for the others.
    pub(super) fn review(
        &mut self,
        (now, config): (Timestamp, &Config),
        (plan, running): (&Execution, &[usize]),
        view: &View,
        update: &mut Update,
    ) -> Vec<(usize, Action)> {
        self.offline_since.retain(|broker, _| !view.online.contains(broker));
        self.watches.retain(|index, _| running.binary_search(index).is_ok());
        let fits = fits(plan, running, view);
        let mut actions = Vec::new();
        for &index in running {
            let fit = fits.get(&index).unwrap_or(&Fit::Fits);
            let (it, status) = (&plan.moves[index], view.status(&plan.moves[index]));
            let obstacle = self.obstacle((now, config), (index, it), (&status, fit), view);
            let watch = self.watches.entry(index).or_default();
            if watch.ending.is_none() {
                let failure =
                    obstacle.as_ref().filter(|(_, until)| *until <= now).map(|(why, _)| match status {
                        Status::Deleted => MoveState::Cancelled,
                        _ => MoveState::Failed(why.clone()),
                    });
                watch.ending =
                    failure.or(plan.is_stopped.then_some(MoveState::Cancelled)).map(|state| (now, state));
            }
            let ending =
                watch.ending.as_ref().map(|(since, state)| (since.after_ms(config.lease_ms.into()), state));
            match next(now, it, &status, ending) {
                Ok(action)
                    if action == Some(Action::Start) && (*fit != Fit::Fits || self.is_blocked(it, view)) => {}
                Ok(action) => actions.extend(action.map(|action| (index, action))),
                Err(state) if update.states.len() < CHANGES_MAX => update.states.push((index, state)),
                Err(_) => {}
            }
            if let Status::Copying(bytes) = status {
                update.copied_bytes = update.copied_bytes.saturating_add(bytes);
            }
            let is_lasting = |_: &(Str, Timestamp)| self.has_lasted(index, now, config.lease_ms / 4);
            if let (None, Some((why, _))) = (&update.obstacle, obstacle.filter(is_lasting)) {
                update.obstacle = Some(format!("{}: {why}", name(it)).into());
            }
        }
        actions
    }

    fn has_lasted(&self, index: usize, now: Timestamp, wait_ms: u32) -> bool {
        self.watches[&index].obstacle.as_ref().is_some_and(|(_, since)| since.after_ms(wait_ms.into()) <= now)
    }

    fn is_blocked(&self, it: &Move, view: &View) -> bool {
        needed(it).any(|broker| !view.online.contains(&broker)) || !view.has_leader(it)
    }

    /// Why a move makes no progress, and when it is given up.
    fn obstacle(
        &mut self,
        (now, config): (Timestamp, &Config),
        (index, it): (usize, &Move),
        (status, fit): (&Status, &Fit),
        view: &View,
    ) -> Option<(Str, Timestamp)> {
        let watch = self.watches.entry(index).or_default();
        let offline = needed(it).find(|broker| !view.online.contains(broker));
        let (why, patience_ms): (Str, _) = match (status, offline, &watch.refusal) {
            (Status::NotStarted, ..) if let Fit::Lacks(why) = fit => (why.clone(), config.lease_ms),
            (Status::Copying(_), ..) if let Fit::Lacks(why) = fit => (why.clone(), 0),
            (Status::Copying(_), ..) if *fit == Fit::Later => {
                ("a destination has too little free space for all its moves".into(), 0)
            }
            (Status::Deleted, ..) => ("the topic was deleted".into(), config.lease_ms),
            (Status::Unexpected(why), ..) => ((*why).into(), config.lease_ms),
            (Status::Electing, ..) => ("the new leader was not elected".into(), config.lease_ms),
            (_, Some(broker), _) => (format!("broker {broker} is down").into(), config.stall_timeout_ms),
            _ if !view.has_leader(it) => ("the partition has no leader".into(), config.stall_timeout_ms),
            (Status::NotStarted, _, Some(refusal)) => (refusal.clone(), config.lease_ms),
            (Status::NotStarted | Status::Unknown, ..) => {
                ("the move has not started".into(), config.stall_timeout_ms)
            }
            _ => {
                watch.obstacle = None;
                return None;
            }
        };
        let mut since = watch.obstacle.take().filter(|(old, _)| *old == why).map_or(now, |(_, since)| since);
        if let Some(broker) = offline {
            since = since.min(*self.offline_since.entry(broker).or_insert(now));
        }
        watch.obstacle = Some((why.clone(), since));
        Some((why, since.after_ms(patience_ms.into())))
    }

    /// Notes why the moves that were about to start cannot.
    pub(super) fn refuse(&mut self, actions: &[(usize, Action)], why: &Str) {
        for (index, _) in actions.iter().filter(|(_, action)| *action == Action::Start) {
            self.watches.entry(*index).or_default().refusal = Some(why.clone());
        }
    }

    /// The calls for these actions.
    pub(super) fn calls(&mut self, plan: &Execution, actions: &[(usize, Action)]) -> Vec<AdminCall> {
        let mut reassignments: BTreeMap<bool, Batch<Option<Vec<BrokerId>>>> = BTreeMap::new();
        let mut directories: BTreeMap<BrokerId, Batch<Str>> = BTreeMap::new();
        let mut elections = BTreeSet::new();
        for &(index, action) in actions {
            let (it, starts) = (&plan.moves[index], action == Action::Start);
            match &it.change {
                _ if action == Action::Elect => drop(elections.insert(name(it))),
                Change::Replicas { from, to, .. } => {
                    // Old metadata shows the replicas of a finished reassignment twice. The controller then refuses the move.
                    let may_resize = self.lacks_factor_check || !starts || from.len() != to.len();
                    reassignments.entry(may_resize).or_default().add(index, it, starts.then(|| to.clone()));
                }
                Change::Disk { broker, from, to } => {
                    directories.entry(*broker).or_default().add(
                        index,
                        it,
                        if starts { to } else { from }.clone(),
                    );
                }
            }
        }
        let reassignments =
            reassignments.into_iter().map(|(flag, it)| (AdminCall::Reassign(it.targets, flag), it.moves));
        let directories = directories
            .into_iter()
            .map(|(id, it)| (AdminCall::AlterReplicaLogDirs(id, it.targets), it.moves));
        let election = (!elections.is_empty())
            .then(|| (AdminCall::ElectLeaders(ElectionType::Preferred, Some(elections)), Vec::new()));
        let calls;
        (calls, self.calls) = reassignments.chain(directories).chain(election).unzip();
        calls
    }

    pub(super) fn on_replies(&mut self, plan: &Execution, replies: Vec<Reply>) {
        for (moves, reply) in std::mem::take(&mut self.calls).into_iter().zip(replies) {
            let is_too_old = matches!(reply, Err(AdminError::Unsupported(_))) && !self.lacks_factor_check;
            self.lacks_factor_check |= is_too_old;
            for index in moves.into_iter().filter(|_| !is_too_old) {
                self.watches.entry(index).or_default().refusal = refusal(&reply, &name(&plan.moves[index]));
            }
        }
    }
}

#[derive(Default)]
struct Batch<T> {
    targets: BTreeMap<TopicPartition, T>,
    moves: Vec<usize>,
}

impl<T> Batch<T> {
    fn add(&mut self, index: usize, it: &Move, target: T) {
        self.targets.insert(name(it), target);
        self.moves.push(index);
    }
}

/// Whether the moves that copy, or are about to, have space. Those that have started claim it first.
fn fits(plan: &Execution, running: &[usize], view: &View) -> BTreeMap<usize, Fit> {
    let (mut space, mut fits) = (Space::new(&view.log_dirs), BTreeMap::new());
    for has_started in [true, false] {
        for &index in running {
            let status = view.status(&plan.moves[index]);
            if matches!((status, has_started), (Status::Copying(_), true) | (Status::NotStarted, false)) {
                fits.insert(index, space.claim(&plan.moves[index], has_started));
            }
        }
    }
    fits
}

/// The next action of a move, or its end. `ending` has the time until which a cancellation is attempted.
fn next(
    now: Timestamp,
    it: &Move,
    status: &Status,
    ending: Option<(Timestamp, &MoveState)>,
) -> Result<Option<Action>, MoveState> {
    match (status, ending) {
        (Status::Complete, _) => Err(MoveState::Done),
        (Status::NotStarted, None) => Ok(Some(Action::Start)),
        (Status::Electing, None) => Ok(Some(Action::Elect)),
        (_, None) => Ok(None),
        // The controller elects the preferred leader later.
        (Status::Electing, Some(_)) if it.kind() == MoveKind::Replica => Err(MoveState::Done),
        (Status::Copying(_), Some((until, _))) if now < until => Ok(Some(Action::Cancel)),
        (Status::Copying(_), Some(_)) => {
            Err(MoveState::Failed("it could not be cancelled, and continues".into()))
        }
        (_, Some((_, state))) => Err(state.clone()),
    }
}

/// The error for a partition, unless the same request may succeed later.
fn refusal(reply: &Reply, name: &TopicPartition) -> Option<Str> {
    let is_final = |code: ErrorCode| !code.is_retriable() && code != ErrorCode::BROKER_NOT_AVAILABLE;
    let text = match reply {
        Ok(AdminReply::PartitionsDone(results)) => {
            results.get(name)?.as_ref().err().filter(|it| is_final(it.code))?.to_string()
        }
        Err(error @ AdminError::Refused(code)) if is_final(*code) => error.to_string(),
        Err(error @ AdminError::Unsupported(_)) => error.to_string(),
        _ => return None,
    };
    Some(text.chars().take(300).collect::<String>().into())
}

/// The brokers without which a move cannot finish.
fn needed(it: &Move) -> impl Iterator<Item = BrokerId> {
    let own = match it.change {
        Change::Disk { broker, .. } => Some(broker),
        Change::Replicas { .. } => None,
    };
    it.destinations().chain(own)
}

/// Tells brokers with several disks where to create their new replicas. They remember that until the replica arrives.
pub(super) fn directory_hints(plan: &Execution, actions: &[(usize, Action)]) -> Vec<AdminCall> {
    let mut hints: BTreeMap<BrokerId, BTreeMap<TopicPartition, Str>> = BTreeMap::new();
    for it in
        actions.iter().filter(|(_, action)| *action == Action::Start).map(|(index, _)| &plan.moves[*index])
    {
        let Change::Replicas { directories, .. } = &it.change else { continue };
        for (broker, path) in directories {
            hints.entry(*broker).or_default().insert(name(it), path.clone());
        }
    }
    hints.into_iter().map(|(broker, paths)| AdminCall::AlterReplicaLogDirs(broker, paths)).collect()
}

/// Adds the moves that the limits let start to `update`, which has those that have just ended. Leaderships come last.
pub(super) fn start_more(plan: &Execution, update: &mut Update) {
    let ended: BTreeSet<_> = update.states.iter().map(|(index, _)| *index).collect();
    let open = |state: MoveState| {
        let all = plan.moves.iter().zip(&plan.states).enumerate();
        all.filter(move |(_, (_, it))| **it == state)
            .filter(|(index, _)| !ended.contains(index))
            .map(|(index, (it, _))| (index, it))
    };
    let mut usage = Usage::default();
    open(MoveState::Running).for_each(|(_, it)| usage.add(it));
    let mut has_copies = usage.by_broker.keys().any(|(_, broker)| broker.is_some());
    let limit = (plan.limits.moves as usize).min(usage.total + CHANGES_MAX);
    for (index, it) in open(MoveState::Pending) {
        let kind = it.kind();
        has_copies |= kind != MoveKind::Leader;
        let each = match kind {
            MoveKind::Replica => plan.limits.replica_moves_per_broker,
            MoveKind::Disk => plan.limits.disk_moves_per_broker,
            MoveKind::Leader if has_copies => 0,
            MoveKind::Leader => plan.limits.leader_moves,
        };
        if usage.total < limit
            && slots(it).all(|slot| usage.by_broker.get(&slot).copied().unwrap_or(0) < each)
        {
            usage.add(it);
            update.states.push((index, MoveState::Running));
        }
    }
}

#[derive(Default)]
struct Usage {
    total: usize,
    by_broker: BTreeMap<(MoveKind, Option<BrokerId>), u32>,
}

impl Usage {
    fn add(&mut self, it: &Move) {
        self.total += 1;
        slots(it).for_each(|slot| *self.by_broker.entry(slot).or_default() += 1);
    }
}

/// The limits that a move counts against: those of its source and destinations, or the cluster's for leaderships.
fn slots(it: &Move) -> impl Iterator<Item = (MoveKind, Option<BrokerId>)> {
    let (kind, source) = match (it.kind(), &it.change) {
        (kind @ MoveKind::Replica, Change::Replicas { old_leader, from, .. }) => {
            (kind, old_leader.or(from.first().copied()))
        }
        (kind, Change::Disk { broker, .. }) => (kind, Some(*broker)),
        (kind, _) => (kind, None),
    };
    it.destinations().map(Some).chain([source]).map(move |broker| (kind, broker))
}
