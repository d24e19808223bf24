//! Plays a scenario: sets the stage, goes through the script, heals everything and audits.

use std::collections::BTreeSet;

use klamm_core::flaw::Flaw;
use klamm_wire::ErrorCode;

use super::actor::{Task, Told};
use super::measure::{Goal, Measurement, Open};
use super::stage::{Stage, broker_id, leader};
use super::story::{Action, ClientKind, Condition, Hears, Scenario, Step, Verb};
use super::transactions::actor_at;
use crate::checkers::{Check, Violation};
use crate::clock::Time;
use crate::faults::Wanted;
use crate::network::NodeId;
use crate::random::Stream;
use crate::run::phases::{finish, wait_for_ready};
use crate::run::{Outcome, conclude};
use crate::session::Tape;
use crate::trace::{Detail, Trace};
use crate::world::World;

/// Lines of a trace that are kept.
const TRACE_LINES: usize = 300_000;
/// The checks that were added or extended after scenario files were first released.
const NEWER_CHECKS: [Check; 4] = [Check::Meta, Check::Exp, Check::Lim, Check::Fen];

/// How a scenario is played.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Staging {
    /// A deliberate mistake in the core.
    pub flaw: Option<Flaw>,
    /// Keep what happens, in this detail.
    pub trace: Option<Detail>,
    /// Before each step passes a time that is drawn, of so many nanoseconds at most.
    pub vary: u64,
    /// Faults that strike, counted from the beginning of the script.
    pub wanted: Vec<Wanted>,
    /// Steps that are left out, by their lines in the file.
    pub steps_out: BTreeSet<usize>,
    /// Turns of faults that are left out: index into the table, and how often the fault had its turn before.
    pub strikes_out: BTreeSet<(usize, u32)>,
    /// Go on when a promise is broken, so that clients can notice it.
    pub goes_on: bool,
    /// The final audit does not cut the power, and reads everything only once.
    pub skips_audit_power_loss: bool,
}

/// Plays a scenario. The same seed plays it in the same way; another one has other latencies.
pub fn play(scenario: &Scenario, seed: u64, flaw: Option<Flaw>, trace: Option<Detail>) -> Outcome {
    play_as(scenario, seed, &Staging { flaw, trace, ..Staging::default() })
}

/// Plays a scenario in a way of its own.
///
/// A check that is newer than the file may detect an expected violation first. The run then continues to the expected check.
pub fn play_as(scenario: &Scenario, seed: u64, staging: &Staging) -> Outcome {
    let (mut stage, mut world) = set(scenario, seed, staging);
    let mut failure = stage.play(&mut world, staging).err();
    world.goes_on = false;
    if let Some(violation) = world.violation() {
        failure = Some(violation.clone());
    }

    let is_preempted = scenario.expects.with(staging.flaw).flatten().zip(failure.as_ref()).is_some_and(
        |(expected, found)| NEWER_CHECKS.contains(&found.check) && !expected.checks.contains(&found.check),
    );
    let later = is_preempted.then(|| play_past_newer_checks(scenario, seed, staging));
    let later = later.filter(|outcome| compare(scenario, staging.flaw, outcome).is_ok());
    later.unwrap_or_else(|| conclude(world, seed, failure))
}

/// The outcome with the first violation that is not from [`NEWER_CHECKS`].
fn play_past_newer_checks(scenario: &Scenario, seed: u64, staging: &Staging) -> Outcome {
    let staging = Staging { goes_on: true, ..staging.clone() };
    let (mut stage, mut world) = set(scenario, seed, &staging);
    let ended = stage.play(&mut world, &staging).err();
    world.goes_on = false;

    let mut violations = world.ledger.violations.iter().chain(&ended);
    let failure = violations.find(|violation| !NEWER_CHECKS.contains(&violation.check)).cloned();
    conclude(world, seed, failure)
}

/// Plays a scenario with a tape. The world as it is in the end, and the promise that is broken then.
pub(crate) fn play_taped(
    scenario: &Scenario,
    seed: u64,
    flaw: Option<Flaw>,
    tape: Tape,
) -> (World, Option<Violation>) {
    let staging = Staging { flaw, ..Staging::default() };
    let (mut stage, mut world) = set(scenario, seed, &staging);
    world.keep_tape(tape);
    let failure = stage.play(&mut world, &staging).err();
    // What somebody wants to reach counts, even if it breaks a promise.
    stage.look(&mut world);
    let failure = world.violation().cloned().or(failure);
    (world, failure)
}

/// Plays a scenario to answer what is asked about it. The answers, and what has ended it early.
pub(crate) fn examine(
    scenario: &Scenario,
    seed: u64,
    flaw: Option<Flaw>,
    asked: Vec<Measurement>,
) -> (Vec<Measurement>, Option<Violation>) {
    let staging = Staging { flaw, ..Staging::default() };
    let (mut stage, mut world) = set(scenario, seed, &staging);
    stage.open = asked.into_iter().map(Open::new).collect();
    let failure = stage.play(&mut world, &staging).err();
    (stage.open.into_iter().map(|open| open.asked).collect(), world.violation().cloned().or(failure))
}

fn set<'a>(scenario: &'a Scenario, seed: u64, staging: &Staging) -> (Stage<'a>, World) {
    let trace = staging.trace.map(|detail| Trace::new(detail, TRACE_LINES));
    let (mut stage, mut world) = Stage::set(scenario, seed, staging.flaw, trace);
    stage.but.clone_from(&staging.steps_out);
    world.faults.left_out.clone_from(&staging.strikes_out);
    world.goes_on = staging.goes_on;
    world.has_audit_power_loss = !staging.skips_audit_power_loss;
    (stage, world)
}

/// The world of a scenario once it has more events than this or is behind a time, or at its end if that comes first.
pub(crate) fn world_at(
    scenario: &Scenario,
    seed: u64,
    staging: &Staging,
    events_max: u64,
    until: Time,
) -> World {
    let (mut stage, mut world) = set(scenario, seed, staging);
    (world.events_max, world.until) = (events_max, until);
    // It is given up there; what it has come to by then is what is asked for.
    let _ = stage.play(&mut world, staging);
    world
}

/// Holds what came of a scenario against what its file expects.
///
/// # Errors
/// In a sentence, what is different.
pub fn compare(scenario: &Scenario, flaw: Option<Flaw>, outcome: &Outcome) -> Result<(), String> {
    let Some(expected) = scenario.expects.with(flaw) else {
        let slug = flaw.map_or("none", Flaw::slug);
        return Err(format!("the scenario has no expected result for the injected bug {slug}"));
    };
    match (expected, &outcome.failure) {
        (None, None) => Ok(()),
        (None, Some(violation)) => Err(format!("expected no violation, but found {violation}")),
        (Some(report), None) => Err(format!("expected {report}, but there was no violation")),
        (Some(report), Some(violation)) => {
            let is_about =
                violation.object.contains(&report.text) || violation.sentence.contains(&report.text);
            if report.checks.contains(&violation.check) && is_about {
                Ok(())
            } else {
                Err(format!("expected {report}, but found {violation}"))
            }
        }
    }
}

impl Stage<'_> {
    fn play(&mut self, world: &mut World, staging: &Staging) -> Result<(), Violation> {
        self.prepare(world)?;
        world.start_up = Some((world.now(), world.events()));
        world.tape_start();
        self.add_loads(world);
        let scenario = self.scenario;
        let random = &mut Stream::new(self.seed, "variation");
        world.unleash_wanted(self.seed, &staging.wanted, Time(u64::MAX));
        for step in &scenario.script {
            if staging.vary > 0 {
                let end = world.now().after_nanos(random.below(staging.vary));
                self.run_until(world, end, |_, _| Ok(false))?;
            }
            world.tell(|| format!("-- {}", step.text));
            self.perform(world, step)?;
            self.run_until(world, world.now(), |_, _| Ok(false))?;
        }
        self.look(world);
        self.answer(world, None);
        // Behind the script, machines lose their power: nobody has reached that by hand.
        self.goals.iter_mut().for_each(|goal| goal.is_settled = true);
        world.tell(|| "-- end of the script: all faults are healed, and the cluster must settle".to_owned());
        self.clear(world);
        let (seed, brokers) = (self.seed, self.brokers());
        let mut number = 0;
        let found = finish(world, seed, &brokers, |world| {
            number += 1;
            self.audit_transactions(world, number)
        })?;
        if let Some(audit) = found {
            self.tell_fates(world, &audit);
        }
        Ok(())
    }

    /// Every machine serves, every topic is there, every producer knows who it is.
    fn prepare(&mut self, world: &mut World) -> Result<(), Violation> {
        wait_for_ready(world)?;
        let admin = self.scenario.clients.len();
        for topic in &self.scenario.topics {
            let brokers: Vec<i32> = topic.replicas.iter().map(|node| broker_id(*node)).collect();
            let count = usize::try_from(topic.partitions).expect("few partitions");
            let task = Task::Create {
                topic: topic.name.clone(),
                assignments: vec![brokers; count],
                settings: topic.settings.clone(),
            };
            let step = pseudo_step(format!("topic {}", topic.name));
            let told = self.ask(world, &step, admin, (task, None), None, false)?;
            self.match_told(world, &step, &Hears::Success, &told)?;
        }
        let step = pseudo_step("wait for leaders and producer ids".to_owned());
        let partitions = self.scenario.partitions.clone();
        let leads_all = |_: &mut Self, world: &mut World| {
            Ok(partitions.iter().all(|partition| leader(world, partition).is_some()))
        };
        self.wait(world, &step, None, leads_all)?;
        for client in 0..self.scenario.clients.len() {
            if matches!(self.scenario.clients[client].kind, ClientKind::Producer { .. })
                && actor_at(world, client).needs_identity()
            {
                let told =
                    self.ask(world, &step, client, (Task::Init { begins: false }, None), None, false)?;
                self.match_told(world, &step, &Hears::Success, &told)?;
            }
        }
        Ok(())
    }

    pub(super) fn perform(&mut self, world: &mut World, step: &Step) -> Result<(), Violation> {
        if self.but.contains(&step.line) {
            return Ok(());
        }
        match &step.action {
            Action::Let(name, nodes) => {
                let nodes = self.some_nodes(world, step, core::slice::from_ref(nodes))?;
                self.given.insert(name.clone(), nodes);
                Ok(())
            }
            Action::Wait(nanos) => {
                let end = world.now().after_nanos(*nanos);
                self.run_until(world, end, |_, _| Ok(false)).map(|_| ())
            }
            Action::Until(condition, within_ms) => {
                self.wait(world, step, *within_ms, |stage, world| Ok(stage.is_so(world, condition)))
            }
            Action::Expect(condition) => {
                if self.is_so(world, condition) {
                    Ok(())
                } else {
                    Err(self.broken(world, step, "the condition is false"))
                }
            }
            Action::Moment(name) => {
                self.heard.append(&mut world.listen().heard);
                self.look(world);
                self.answer(world, Some(name));
                world.tape_moment(name);
                // It lasts until something happens: what is done by hand here is done before the next step.
                let events = world.events();
                self.run_until(world, Time(u64::MAX), |_, world| Ok(world.events() > events)).map(|_| ())
            }
            Action::Goal(conditions, is_now) => {
                self.goals.push(Goal { conditions: conditions.clone(), count: 0, is_settled: false });
                world.tape_goal();
                self.look(world);
                if let Some(goal) = self.goals.last_mut().filter(|_| *is_now) {
                    goal.is_settled = true;
                }
                Ok(())
            }
            Action::When(..) => {
                self.rules.push(step.clone());
                Ok(())
            }
            Action::Fault(fault) => self.strike(world, step, fault),
            Action::Strike(wanted) => {
                world.unleash_wanted(self.seed, core::slice::from_ref(wanted), Time(u64::MAX));
                Ok(())
            }
            Action::Client { client, verb, hears, waits } => {
                self.act(world, step, *client, verb)?;
                if *waits { self.conclude(world, step, *client, verb, hears) } else { Ok(()) }
            }
        }
    }

    /// Waits until something is so, for as long as a step may take.
    fn wait(
        &mut self,
        world: &mut World,
        step: &Step,
        within_ms: Option<u64>,
        done: impl FnMut(&mut Self, &mut World) -> Result<bool, Violation>,
    ) -> Result<(), Violation> {
        let within_ms = within_ms.unwrap_or(self.scenario.patience_ms);
        let end = world.now().after_ms(within_ms);
        if self.run_until(world, end, done)? {
            Ok(())
        } else {
            Err(self.broken(world, step, format!("timed out after {within_ms} ms")))
        }
    }

    fn ask(
        &mut self,
        world: &mut World,
        step: &Step,
        client: usize,
        tasks: (Task, Option<Task>),
        via: Option<NodeId>,
        once: bool,
    ) -> Result<Told, Violation> {
        let now = world.now();
        actor_at(world, client).give(now, tasks, via, once);
        world.nudge(client);
        self.listen_to(world, step, client)
    }

    /// Waits until a client has heard something.
    fn listen_to(&mut self, world: &mut World, step: &Step, client: usize) -> Result<Told, Violation> {
        let mut told = None;
        self.wait(world, step, None, |_, world| {
            told = actor_at(world, client).hear();
            Ok(told.is_some())
        })?;
        Ok(told.expect("it was just heard"))
    }

    /// Waits until a client has heard something, or has had time enough to.
    fn overhear(&mut self, world: &mut World, client: usize) -> Result<Told, Violation> {
        let mut told = None;
        // Behind those of the file there is an administrator, who has no time of its own.
        let timeout_ms = self.scenario.clients.get(client).map_or(3_000, |client| client.timeout_ms);
        let end = world.now().after_ms(2 * timeout_ms);
        self.run_until(world, end, |_, world| {
            told = actor_at(world, client).hear();
            Ok(told.is_some())
        })?;
        if told.is_none() {
            actor_at(world, client).give_up();
        }
        Ok(told.unwrap_or_default())
    }

    fn match_told(&self, world: &World, step: &Step, hears: &Hears, told: &Told) -> Result<(), Violation> {
        let is_right = match hears {
            Hears::Success => told.code == Some(ErrorCode::NONE),
            Hears::Code(code) => told.code == Some(*code),
            Hears::Nothing => told.code.is_none(),
            Hears::Anything => true,
        };
        if is_right { Ok(()) } else { Err(self.broken(world, step, format!("the client received {told}"))) }
    }

    /// Lets a client begin something.
    fn act(&mut self, world: &mut World, step: &Step, client: usize, verb: &Verb) -> Result<(), Violation> {
        if matches!(verb, Verb::Hear | Verb::Owns(_)) {
            return Ok(());
        }
        // Nobody hears what an administrator is told meanwhile.
        if *verb == Verb::LetGo || client == self.scenario.clients.len() {
            actor_at(world, client).let_go();
        }
        if actor_at(world, client).is_busy() {
            return Err(self.broken(world, step, "the client is still waiting for another response"));
        }
        let once = match &step.action {
            // A consumer that reads on asks again, whatever it has heard.
            Action::Client { verb: Verb::ReadOn { .. }, .. } => false,
            Action::Client { hears, waits, .. } => !matches!(hears, Hears::Success) || !waits,
            _ => false,
        };
        let mut via = None;
        if let Verb::Send { via: Some(nodes), .. }
        | Verb::Create { via: Some(nodes), .. }
        | Verb::Vote { via: Some(nodes), .. }
        | Verb::Carry { on: nodes, .. }
        | Verb::Retry { via: Some(nodes) }
        | Verb::Read { via: Some(nodes), .. }
        | Verb::ReadNothing { via: Some(nodes), .. } = verb
        {
            via = self.some_nodes(world, step, core::slice::from_ref(nodes))?.first().copied();
        }
        if let Some(owner) = self.scenario.clients.get(client).and_then(|client| client.token_of.as_ref()) {
            let owner = self.scenario.clients.iter().position(|client| client.name == *owner);
            let token = actor_at(world, owner.expect("it was read")).token();
            actor_at(world, client).show(token);
        }
        let tasks = self.tasks(world, step, client, verb)?;
        let now = world.now();
        actor_at(world, client).give(now, tasks, via, once);
        world.nudge(client);
        Ok(())
    }

    /// What a client hears has to be what the script says.
    fn conclude(
        &mut self,
        world: &mut World,
        step: &Step,
        client: usize,
        verb: &Verb,
        hears: &Hears,
    ) -> Result<(), Violation> {
        if let Verb::Owns(expected) = verb {
            let mut owned = actor_at(world, client).owned();
            owned.sort_unstable();
            if owned == *expected {
                return Ok(());
            }
            let names: Vec<String> =
                owned.iter().map(|partition| self.scenario.partitions[*partition].to_string()).collect();
            let names = if names.is_empty() { "nothing".to_owned() } else { names.join(" ") };
            return Err(self.broken(world, step, format!("the member owns {names}")));
        }
        let claims_nothing = *hears == Hears::Anything || matches!(verb, Verb::ReadOn { .. });
        let told =
            if claims_nothing { self.overhear(world, client)? } else { self.listen_to(world, step, client)? };
        let is_committed = matches!(
            self.scenario.clients.get(client).map(|client| &client.kind),
            Some(ClientKind::Consumer { is_committed: true, .. })
        );
        if is_committed {
            self.check_shown(world, &told.read)?;
        }
        if let (Verb::FindOffset { partition, stable: true, .. }, Some(ErrorCode::NONE)) = (verb, told.code) {
            let group = actor_at(world, client).me.group.clone();
            self.check_stable(world, *partition, &group)?;
        }
        if claims_nothing {
            return Ok(());
        }
        self.match_told(world, step, hears, &told)?;
        if let Verb::FindOffset { offset, .. } = verb
            && *hears == Hears::Success
            && told.offset != Some(offset.unwrap_or(-1))
        {
            return Err(self.broken(
                world,
                step,
                format!("the committed offset is {}", told.offset.unwrap_or(-1)),
            ));
        }
        let expected: &[String] = match verb {
            Verb::Read { labels, .. } | Verb::Take { labels, .. } => labels,
            Verb::ReadNothing { .. } => &[],
            _ => return Ok(()),
        };
        let read: Vec<String> = told.read.iter().map(|id| self.label(*id)).collect();
        if read == expected {
            Ok(())
        } else {
            Err(self.broken(world, step, format!("the client read [{}]", read.join(" "))))
        }
    }
}

fn pseudo_step(text: String) -> Step {
    let condition = Condition::All(Vec::new());
    Step { line: 0, text, action: Action::Expect(condition) }
}
