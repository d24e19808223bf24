//! Carries out the running plan, in rounds: observe the cluster, record the decisions, change settings, and change partitions.
//!
//! An executor exists only while its lease is valid. Each of its records that it reads back as accepted renews the lease, counted from
//! when it was sent. Other instances count from when they read it, so the executor stops before another one claims the plan.

mod moves;
mod settings;
mod space;
mod view;

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::AdminCall;
use klamm_common::types::{BrokerId, Offset, TopicPartition};
use klamm_service::{Backoff, ClientSpec, Cx, Event, Timestamp, earliest};
use klamm_wire::Str;

use crate::calls::{Calls, Reply};
use crate::config::Config;
use crate::flaw::Flaw;
use crate::journal::{Execution, Journal, MoveState, Receipt, Record, Update};
use crate::model::MoveKind;
use moves::{Action, Moves};
use settings::Settings;
use view::View;

/// The wait between two rounds after a change. It doubles up to `execution.progress.check.interval.ms`.
const WAIT_MIN_MS: u32 = 50;

#[derive(Clone, Debug)]
enum Phase {
    Waiting(Timestamp),
    /// For these moves. The first calls must succeed.
    Observing {
        running: Vec<usize>,
        required: usize,
        is_ending: bool,
    },
    Recording(u64, Vec<(usize, Action)>),
    Configuring(Vec<(usize, Action)>),
    Moving,
}

#[derive(Clone, Debug)]
pub(crate) struct Executor {
    pub(crate) calls: Calls,
    plan: Str,
    epoch: Offset,
    valid_until: Timestamp,
    renew_at: Timestamp,
    /// When each record without a receipt was sent.
    unconfirmed: BTreeMap<u64, Timestamp>,
    phase: Phase,
    /// The wait between rounds without a change.
    backoff: Backoff,
    /// Whether the last round has changed something, so that the next one follows at once.
    has_changed: bool,
    moves: Moves,
    settings: Settings,
    online: BTreeSet<BrokerId>,
    /// The progress of the last round, which renewals repeat.
    reported: Update,
    has_seen_stop: bool,
    has_truncated: bool,
    /// Since when only settings have remained.
    ending_since: Option<Timestamp>,
    /// The moves that an injected bug forgets.
    forgotten: Vec<usize>,
}

impl Executor {
    /// For a claim that was sent at `claimed_at` and has been accepted.
    pub(crate) fn new(
        cx: &mut Cx<'_, ()>,
        config: &Config,
        plan: &Execution,
        claimed_at: Timestamp,
    ) -> Option<Self> {
        let epoch = plan.owner.as_ref()?.epoch;
        cx.observe(Event::info("executing a plan").with("plan", plan.id.clone()).with("epoch", epoch));
        let mut executor = Self {
            calls: Calls::open(cx, ClientSpec::default(), config.timeout_ms),
            plan: plan.id.clone(),
            epoch,
            valid_until: claimed_at,
            renew_at: claimed_at.after_ms((config.lease_ms / 5).into()),
            unconfirmed: BTreeMap::new(),
            phase: Phase::Waiting(claimed_at),
            backoff: Backoff::new(WAIT_MIN_MS, config.progress_interval_ms),
            has_changed: false,
            moves: Moves::default(),
            settings: Settings::default(),
            online: BTreeSet::new(),
            reported: Update::default(),
            has_seen_stop: false,
            has_truncated: false,
            ending_since: None,
            forgotten: if Flaw::StartedMovesForgotten.is_on(config.flaw) {
                running(plan)
            } else {
                Vec::new()
            },
        };
        executor.extend_lease(config, claimed_at);
        Some(executor)
    }

    /// The last quarter of a lease allows for clocks that drift.
    fn extend_lease(&mut self, config: &Config, sent_at: Timestamp) {
        self.valid_until = self.valid_until.max(sent_at.after_ms((config.lease_ms / 4 * 3).into()));
    }

    /// Whether it may still act. If not, its client must be closed before it gets another input.
    pub(crate) fn is_valid(&self, now: Timestamp, config: &Config, journal: &Journal) -> bool {
        let Some(plan) = journal.state.running().filter(|plan| plan.id == self.plan) else { return false };
        let is_owner = plan.owner.as_ref().is_some_and(|owner| owner.epoch == self.epoch);
        (is_owner && now < self.valid_until && journal.is_loaded()) || Flaw::FencingIgnored.is_on(config.flaw)
    }

    /// Lets another instance continue at once. Returns the sequence number of that record.
    pub(crate) fn release(self, cx: &mut Cx<'_, ()>, journal: &mut Journal) -> u64 {
        self.calls.close(cx);
        journal.write(cx, &self.plan, Record::Release { epoch: self.epoch })
    }

    pub(crate) fn next_deadline(&self, config: &Config) -> Option<Timestamp> {
        let waiting = if let Phase::Waiting(at) = self.phase { Some(at) } else { None };
        let expiry = Some(self.valid_until).filter(|_| !Flaw::FencingIgnored.is_on(config.flaw));
        earliest([self.calls.next_deadline(), waiting, expiry, Some(self.renew_at)])
    }

    /// Continues after an input. The executor is valid.
    pub(crate) fn advance(&mut self, cx: &mut Cx<'_, ()>, config: &Config, journal: &mut Journal) {
        for (sequence, receipt) in &journal.receipts {
            if let (Some(sent_at), Receipt::Accepted) = (self.unconfirmed.remove(sequence), receipt) {
                self.extend_lease(config, sent_at);
            }
        }
        let Some(plan) = journal.state.running() else { return };
        let (record, actions) = match self.step(cx, config, plan, journal) {
            Some((record, actions)) => (record, Some(actions)),
            None if cx.now.monotonic < self.renew_at => return,
            None => (Record::Update { epoch: self.epoch, update: self.reported.clone() }, None),
        };
        let sequence = journal.write(cx, &self.plan, record);
        self.unconfirmed.insert(sequence, cx.now.monotonic);
        self.renew_at = cx.now.monotonic.after_ms((config.lease_ms / 5).into());
        if let Some(actions) = actions {
            self.phase = Phase::Recording(sequence, actions);
        }
    }

    /// Returns a record that must be accepted before the actions that come with it.
    fn step(
        &mut self,
        cx: &mut Cx<'_, ()>,
        config: &Config,
        plan: &Execution,
        journal: &Journal,
    ) -> Option<(Record, Vec<(usize, Action)>)> {
        let (now, replies) = (cx.now.monotonic, self.calls.finished());
        match (std::mem::replace(&mut self.phase, Phase::Moving), replies) {
            (Phase::Waiting(at), _) if at <= now || plan.is_stopped != self.has_seen_stop => {
                self.observe(cx, plan)
            }
            (Phase::Observing { running, required, is_ending }, Some(replies)) => {
                match View::new(replies, required) {
                    Ok(view) => return self.decide(cx, config, (plan, &running), &view, is_ending),
                    Err(error) => {
                        self.reported.obstacle = Some(format!("cannot describe the cluster: {error}").into());
                        self.wait(cx);
                    }
                }
            }
            (Phase::Recording(sequence, actions), _) => match journal.receipt(sequence) {
                None => self.phase = Phase::Recording(sequence, actions),
                Some(receipt) if *receipt == Receipt::Accepted || Flaw::FencingIgnored.is_on(config.flaw) => {
                    self.configure(cx, plan, actions);
                }
                Some(_) => self.wait(cx),
            },
            (Phase::Configuring(actions), Some(replies)) => {
                let mut calls = self.on_configured(cx, plan, actions, &replies);
                calls.extend(self.truncation(config, plan, journal));
                self.calls.start(cx, calls);
            }
            (Phase::Moving, Some(replies)) => {
                self.moves.on_replies(plan, replies);
                self.wait(cx);
            }
            (phase, _) => self.phase = phase,
        }
        None
    }

    fn wait(&mut self, cx: &mut Cx<'_, ()>) {
        let wait_ms = if std::mem::take(&mut self.has_changed) { 0 } else { self.backoff.fail_ms(cx.rng) };
        self.phase = Phase::Waiting(cx.now.monotonic.after_ms(wait_ms));
    }

    fn observe(&mut self, cx: &mut Cx<'_, ()>, plan: &Execution) {
        if std::mem::replace(&mut self.has_seen_stop, plan.is_stopped) != plan.is_stopped {
            self.backoff.reset();
        }
        let mut running = running(plan);
        let is_ending = running.is_empty() && (plan.is_stopped || !plan.states.contains(&MoveState::Pending));
        running.retain(|index| !self.forgotten.contains(index));
        let topics: BTreeSet<_> = running.iter().map(|index| plan.moves[*index].topic.clone()).collect();
        let mut calls = vec![AdminCall::DescribeCluster];
        if !running.is_empty() {
            calls.extend([
                AdminCall::ListReassignments(None),
                AdminCall::DescribeTopics(Some(Vec::from_iter(topics))),
            ]);
        }
        let required = calls.len();
        if running.iter().any(|index| plan.moves[*index].kind() != MoveKind::Leader) {
            calls.push(AdminCall::DescribeLogDirs);
        }
        calls.extend(self.settings.describe((plan, &running), is_ending, &self.online));
        self.calls.start(cx, calls);
        self.phase = Phase::Observing { running, required, is_ending };
    }

    fn decide(
        &mut self,
        cx: &mut Cx<'_, ()>,
        config: &Config,
        (plan, running): (&Execution, &[usize]),
        view: &View,
        is_ending: bool,
    ) -> Option<(Record, Vec<(usize, Action)>)> {
        let (now, mut update) = (cx.now.monotonic, Update::default());
        self.online.clone_from(&view.online);
        let actions = self.moves.review((now, config), (plan, running), view, &mut update);
        self.settings.decide(cx, plan, view, config.flaw, &mut update);
        if is_ending {
            let give_up_at = self.ending_since.get_or_insert(now).after_ms(config.stall_timeout_ms.into());
            // A stop that has just arrived has cordons to restore first.
            if (self.settings.are_clean(plan, view) || give_up_at <= now)
                && plan.is_stopped == self.has_seen_stop
            {
                cx.observe(Event::info("finishing a plan").with("plan", plan.id.clone()));
                self.settings = Settings::default();
                return Some((Record::Finish { epoch: self.epoch, time_ms: cx.now.wall_ms }, Vec::new()));
            }
        } else if !plan.is_stopped {
            moves::start_more(plan, &mut update);
        }
        report(cx, plan, &update);
        let is_news = (update.copied_bytes, &update.obstacle) != (plan.copied_bytes, &plan.obstacle);
        (self.reported.copied_bytes, self.reported.obstacle) = (update.copied_bytes, update.obstacle.clone());
        if update.has_changes() {
            self.has_changed = true;
            self.backoff.reset();
        } else if !is_news {
            self.configure(cx, plan, actions);
            return None;
        }
        Some((Record::Update { epoch: self.epoch, update }, actions))
    }

    fn configure(&mut self, cx: &mut Cx<'_, ()>, plan: &Execution, actions: Vec<(usize, Action)>) {
        let mut calls = self.settings.calls();
        calls.extend(moves::directory_hints(plan, &actions));
        self.calls.start(cx, calls);
        self.phase = Phase::Configuring(actions);
    }

    /// No move starts before its throttles and the cordons are in effect.
    fn on_configured(
        &mut self,
        cx: &mut Cx<'_, ()>,
        plan: &Execution,
        mut actions: Vec<(usize, Action)>,
        replies: &[Reply],
    ) -> Vec<AdminCall> {
        let outcome = self.settings.on_replies(cx, replies);
        if let Err(Some(why)) = &outcome {
            self.moves.refuse(&actions, why);
        }
        actions.retain(|(_, action)| *action != Action::Start || (outcome.is_ok() && !plan.is_stopped));
        self.moves.calls(plan, &actions)
    }

    /// Deletes the records of plans that are no longer remembered, once.
    fn truncation(&mut self, config: &Config, plan: &Execution, journal: &Journal) -> Option<AdminCall> {
        if std::mem::replace(&mut self.has_truncated, true) {
            return None;
        }
        let (name, offset) = match plan.moves.first().filter(|_| Flaw::WrongTopicTruncated.is_on(config.flaw))
        {
            Some(it) => (view::name(it), -1),
            None => (
                TopicPartition { topic: config.topic.clone(), partition: 0 },
                journal.state.obsolete_below()?,
            ),
        };
        Some(AdminCall::DeleteRecords([(name, offset)].into()))
    }
}

fn running(plan: &Execution) -> Vec<usize> {
    (0..plan.states.len()).filter(|index| plan.states[*index] == MoveState::Running).collect()
}

fn report(cx: &mut Cx<'_, ()>, plan: &Execution, update: &Update) {
    for (index, state) in &update.states {
        if let MoveState::Failed(why) = state {
            let partition = view::name(&plan.moves[*index]).to_string();
            cx.observe(
                Event::warn("a move has failed").with("partition", partition).with("reason", why.clone()),
            );
        }
    }
}
