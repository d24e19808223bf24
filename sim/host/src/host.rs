//! The host as an activity: it gives tasks their inputs, and performs their effects.

use std::collections::BTreeMap;

use klamm_service::{Effect, HttpInput, Input, Level, MemoryStore};
use klamm_sim::checkers::Check;
use klamm_sim::clock::{Clock, Time};
use klamm_sim::network::Network;
use klamm_sim::panics;
use klamm_sim::workload::{self, Activity, Stage};

use crate::checker::{Checker, Ending, Observation, Origin};
use crate::process::{Call, Process, Reply};
use crate::record;
use crate::state::{Delivery, Host, Phase, Slot, TaskRef, Timer, asserting};

/// A task that asks for more wake-ups at one moment would keep a core busy.
const WAKES_MAX: u32 = 1_000;
/// How wrong the clocks of a process can be: nanoseconds per second, and milliseconds.
const DRIFT_MAX: u64 = 200_000;
const SKEW_MS_MAX: u64 = 60_000;

/// Runs these processes, judged by this checker.
///
/// # Panics
/// If two processes have the same name, or the stage already has endpoints.
pub fn host(stage: &mut Stage, processes: Vec<Process>, checker: impl Checker) -> Box<dyn Activity> {
    let mut host = Host {
        slots: Vec::new(),
        checker: Box::new(checker),
        timers: BTreeMap::new(),
        last_timer: 0,
        last_link: 0,
        network: Network::new(stage.random("http", 0).bits(), stage.network().config),
        exchanges: BTreeMap::new(),
        phase: Phase::Working,
    };
    for (index, process) in processes.into_iter().enumerate() {
        let name = process.name.clone();
        assert!(host.slots.iter().all(|slot| slot.process.name != name), "two processes are named {name}");
        assert_eq!(stage.add_endpoint(&name), index, "the host owns all endpoints");
        let mut random = stage.random("process", index as u64);
        let mut signed = |bound: u64| random.between(0, 2 * bound).cast_signed() - bound.cast_signed();
        let clock = Clock::new(signed(DRIFT_MAX), signed(SKEW_MS_MAX));
        host.set_timer(stage, process.start, Timer::Start(index));
        host.slots.push(Slot {
            origin: Origin { process: name, incarnation: 0 },
            clock,
            random,
            stores: vec![MemoryStore::new(); process.tasks],
            running: None,
            is_finished: false,
            has_http: process.listens,
            steps: BTreeMap::new(),
            isolated_until: Time::default(),
            http_fails_until: Time::default(),
            calls_fail_until: Time::default(),
            process,
        });
    }
    Box::new(host)
}

impl Activity for Host {
    fn handle(&mut self, stage: &mut Stage, input: workload::Input) {
        match input {
            workload::Input::Kafka(process, input) => self.deliver(stage, process, Delivery::Kafka(input)),
            workload::Input::Timer(token) => {
                let timer = self.timers.remove(&token).expect("a timer fires once");
                self.on_timer(stage, timer);
            }
            workload::Input::Fault(injection) => self.inject(stage, injection),
            workload::Input::Healed => self.heal(stage),
            workload::Input::Mail(process) => {
                let at = stage.now().after_nanos(self.slots[process].random.scaled(10_000, 20_000_000));
                self.post(
                    stage,
                    at,
                    process,
                    Delivery::Message { from: 0, to: 0, message: Default::default() },
                );
            }
            _ => {}
        }
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        if self.phase != Phase::Working {
            return self.shut_down(stage);
        }
        if let Some(slot) = self.slots.iter().find(|slot| slot.process.is_awaited && !slot.is_finished) {
            return Some(format!("{} has not finished", slot.origin));
        }
        if self.timers.values().any(|timer| matches!(timer, Timer::Execute { replies: false, .. })) {
            return Some("a call that has failed may still take effect".to_owned());
        }
        let missing = asserting(stage, "checker", |stage| self.checker.unfinished(stage)).flatten();
        if missing.is_some() || !stage.checks_shutdown {
            return missing;
        }

        self.inspect(stage);
        asserting(stage, "checker", |stage| self.checker.check(stage));
        self.phase = Phase::Checked;
        self.shut_down(stage)
    }

    fn finish(&mut self, stage: &mut Stage) {
        if self.phase == Phase::Working {
            asserting(stage, "checker", |stage| self.checker.check(stage));
        }
        for (process, slot) in self.slots.iter_mut().enumerate() {
            stage.hash(&slot.stores);
            for (link, connection) in slot.running.take().into_iter().flat_map(|it| it.connections) {
                stage.close(process, connection.cluster, link);
            }
        }
    }
}

impl Host {
    fn on_timer(&mut self, stage: &mut Stage, timer: Timer) {
        match timer {
            Timer::Start(process) => self.start(stage, process),
            Timer::Deliver(process, incarnation, delivery) => {
                if self.slots[process].origin.incarnation == incarnation {
                    self.deliver(stage, process, delivery);
                }
            }
            Timer::Kill(process, incarnation) => {
                if self.slots[process].origin.incarnation == incarnation {
                    self.crash(stage, process);
                }
            }
            Timer::Resume(process) => self.resume(stage, process),
            Timer::Reconnect(process) => self.reconnect(stage, process),
            Timer::Execute { at, caller, id, call, replies } => {
                self.execute(stage, (at, id), &caller, call, replies)
            }
            Timer::Packet(token) => self.on_packet(stage, token),
            Timer::Keepalive(connection) => self.keep_alive(stage, connection),
        }
    }

    pub(crate) fn deliver(&mut self, stage: &mut Stage, process: usize, delivery: Delivery) {
        let Some(running) = &mut self.slots[process].running else { return };
        if running.paused_until.is_some() {
            return running.held.push_back(delivery);
        }
        let at = |task| TaskRef { process, task };
        match delivery {
            Delivery::Wake(task) => self.wake(stage, at(task)),
            Delivery::Kafka(input) => self.on_kafka(stage, process, input),
            Delivery::Defined(task, id, result) => self.on_defined(stage, at(task), id, result),
            Delivery::Reply(task, id, result) => {
                if self.task(at(task)).is_some_and(|task| task.calls.remove(&id)) {
                    self.input(stage, at(task), Input::Reply(id, result));
                }
            }
            Delivery::Message { from, to, message } => {
                self.input(stage, at(to), Input::Message(from, message))
            }
            Delivery::Readable(connection, side) => self.read(stage, connection, side),
            Delivery::Writable(connection, side) => self.on_writable(stage, connection, side),
            Delivery::ResponseDue(connection) => self.on_response_due(stage, connection),
            Delivery::Unreachable(task, id) => {
                if self.task(at(task)).is_some_and(|task| task.exchanges.remove(&id).is_some()) {
                    let reason = klamm_service::CloseReason::NotSent("no process has this address".into());
                    self.input(stage, at(task), Input::Http(id, HttpInput::Closed(reason)));
                }
            }
            Delivery::Drain { down_ms } => self.drain(stage, process, down_ms),
            Delivery::MaybeStop => self.maybe_stop(stage, process),
            Delivery::ShutdownDeadline => self.end(stage, process, &Ending::ShutdownTimedOut),
        }
    }

    fn wake(&mut self, stage: &mut Stage, at: TaskRef) {
        let now = stage.now();
        let Some(task) = self.task(at).filter(|task| task.armed.is_some_and(|armed| armed <= now)) else {
            return;
        };
        task.armed = None;
        task.wakes = (now, if task.wakes.0 == now { task.wakes.1 + 1 } else { 0 });
        if task.wakes.1 > WAKES_MAX {
            let sentence = "is in a busy loop: its next deadline stays in the past";
            return stage.fail(Check::Live, format!("process {}", self.slots[at.process].origin), sentence);
        }
        // Also if the deadline has moved since: a service must tolerate that.
        self.input(stage, at, Input::Wake);
    }

    /// Gives a task an input, and performs its effects.
    pub(crate) fn input(&mut self, stage: &mut Stage, at: TaskRef, input: Input<Reply>) {
        match &input {
            _ if self.task(at).is_none() => return,
            Input::Http(id, part) => self.observe_task(stage, at, Observation::HttpReceived(*id, part)),
            Input::Reply(_, Err(error)) => self.observe_task(stage, at, Observation::CallFailed(error)),
            _ => {}
        }
        let slot = &mut self.slots[at.process];
        let Some(state) = slot.running.as_mut().map(|it| &mut it.tasks[at.task]).filter(|it| !it.is_halted)
        else {
            return;
        };
        let now = slot.clock.read(stage.now());
        record::input(stage, at, now, &input);
        let (task, store) = (&mut state.task, &mut slot.stores[at.task]);
        let handled = panics::catch(|| {
            task.handle(now, store, input);
            (task.take_effects(), task.next_deadline())
        });
        let (effects, deadline) = match handled {
            Ok(handled) => handled,
            Err(message) => return self.abort(stage, at.process, format!("panics: {message}")),
        };
        let wake_at = deadline.map(|deadline| slot.clock.reaches(deadline).max(stage.now()));
        if let Some(wake_at) = wake_at.filter(|wake_at| state.armed.is_none_or(|armed| armed > *wake_at)) {
            state.armed = Some(wake_at);
            self.post(stage, wake_at, at.process, Delivery::Wake(at.task));
        }
        self.perform_all(stage, at, effects);
    }

    /// A process has a bug: it has panicked, or has broken the contract of its host.
    pub(crate) fn abort(&mut self, stage: &mut Stage, process: usize, sentence: String) {
        stage.trace(process, || sentence.clone());
        stage.fail(Check::Crash, format!("process {}", self.slots[process].origin), sentence);
        self.end(stage, process, &Ending::Killed);
    }

    pub(crate) fn perform_all(&mut self, stage: &mut Stage, at: TaskRef, effects: Vec<Effect<Call>>) {
        self.on_steps(stage, at.process, &effects);
        let slot = &mut self.slots[at.process];
        let dies =
            slot.running.as_ref().is_some_and(|running| running.crash.is_some()) && !effects.is_empty();
        let performed = if dies { slot.random.index(effects.len() + 1) } else { effects.len() };
        for (index, effect) in effects.into_iter().enumerate() {
            if self.task(at).is_some() && (index < performed || matches!(effect, Effect::Observe(_))) {
                record::effect(stage, at, &effect);
                self.perform(stage, at, effect);
            }
        }
        if dies {
            self.crash(stage, at.process);
        }
    }

    fn perform(&mut self, stage: &mut Stage, at: TaskRef, effect: Effect<Call>) {
        match effect {
            Effect::OpenClient(client, spec) => self.open_client(stage, at, client, &spec),
            Effect::DefineCluster(id, properties) => self.define_cluster(stage, at, id, &properties),
            Effect::ReleaseCluster(id) => {
                self.task(at).into_iter().for_each(|task| _ = task.definitions.remove(&id))
            }
            Effect::Kafka(client, effect) => self.perform_kafka(stage, at, client, effect),
            Effect::CloseClient(client) => self.close_client(stage, at, client),
            Effect::Http(id, effect) => {
                self.observe_task(stage, at, Observation::HttpSent(id, &effect));
                self.perform_http(stage, at, id, effect);
            }
            Effect::Call(id, call) => self.call(stage, at, id, call),
            Effect::Cancel(id) => {
                self.task(at).into_iter().for_each(|task| task.calls.retain(|it| *it != id))
            }
            Effect::Message(to, message) => {
                self.post_now(stage, at.process, Delivery::Message { from: at.task, to, message });
            }
            Effect::Observe(event) => {
                match event.level {
                    Level::Debug => stage.trace_detail(at.process, || event.to_string()),
                    _ => stage.trace(at.process, || event.to_string()),
                }
                self.task(at).into_iter().for_each(|task| *task.events.entry(event.name).or_default() += 1);
                self.observe_task(stage, at, Observation::Event(&event));
            }
            Effect::Halt(halt) => self.halt(stage, at, halt),
            _ => unreachable!("tasks pass on no other effect"),
        }
    }
}
