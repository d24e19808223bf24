//! How processes start, shut down and end.

use std::collections::{BTreeMap, BTreeSet};

use klamm_service::{ClientId, Halt, Input, Instance, MemoryStore, Rng};
use klamm_sim::clock::Time;
use klamm_sim::panics;
use klamm_sim::workload::Stage;

use crate::checker::{Ending, Observation};
use crate::process::url;
use crate::shutdown;
use crate::state::{Delivery, Host, Phase, Running, Shutdown, Side, TaskRef, TaskState, Timer};

/// How long a graceful shutdown may take.
const SHUTDOWN_MS: u64 = 10_000;

impl Host {
    /// Starts a process, unless it is running or has finished.
    pub(crate) fn start(&mut self, stage: &mut Stage, process: usize) {
        let slot = &mut self.slots[process];
        if slot.running.is_some() || slot.is_finished {
            return;
        }
        slot.origin.incarnation += 1;
        slot.clock.restart(stage.now(), &mut slot.random);
        stage.trace(process, || "starts".to_owned());
        let mut instance = Instance::default();
        instance.tasks = slot.process.tasks;
        instance.url = slot.process.listens.then(|| url(&slot.process.name).into());
        for (number, cluster) in stage.clusters().iter().enumerate() {
            let config = stage.client_config(number, &slot.process.name, &mut slot.random);
            instance.clusters.insert(cluster.name.clone(), config);
        }
        let (mut running, now) = (Running::default(), slot.clock.read(stage.now()));
        for (index, store) in slot.stores.iter_mut().enumerate() {
            instance.task = index;
            let (create, rng) = (&slot.process.create, Rng::new(slot.random.bits()));
            let task = match panics::catch(|| {
                create(instance.clone(), rng, now, store, slot.process.access.clone())
            }) {
                Ok(task) => task,
                Err(message) => return self.abort(stage, process, format!("panics: {message}")),
            };
            running.tasks.push(TaskState {
                task,
                is_halted: false,
                has_got_stop: false,
                armed: None,
                wakes: (Time::default(), 0),
                clients: BTreeMap::new(),
                definitions: BTreeMap::new(),
                exchanges: BTreeMap::new(),
                calls: BTreeSet::new(),
                memberships: BTreeMap::new(),
                events: BTreeMap::new(),
            });
        }
        slot.running = Some(running);
        self.expose(stage, process);
        self.observe(stage, process, Observation::Started);
        for task in 0..instance.tasks {
            let at = TaskRef { process, task };
            let effects = self.task(at).map(|state| state.task.take_effects()).unwrap_or_default();
            self.perform_all(stage, at, effects);
            self.input(stage, at, Input::Start);
        }
    }

    /// Tells the simulator which faults can hit a process.
    pub(crate) fn expose(&self, stage: &mut Stage, process: usize) {
        let slot = &self.slots[process];
        let is_exposed = slot.process.has_faults && slot.running.is_some();
        stage.expose(process, is_exposed, slot.has_http, slot.process.has_calls);
    }

    /// Begins a graceful shutdown, unless one has begun.
    pub(crate) fn drain(&mut self, stage: &mut Stage, process: usize, down_ms: Option<u64>) {
        let Some(running) = self.slots[process].running.as_mut().filter(|it| it.shutdown.is_none()) else {
            return;
        };
        let (stop_at, deadline) = (stage.now().after_ms(SHUTDOWN_MS / 2), stage.now().after_ms(SHUTDOWN_MS));
        running.shutdown = Some(Shutdown { stop_at, down_ms });
        stage.trace(process, || "begins a graceful shutdown".to_owned());
        self.post_now(stage, process, Delivery::MaybeStop);
        self.post(stage, stop_at, process, Delivery::MaybeStop);
        self.post(stage, deadline, process, Delivery::ShutdownDeadline);
        for task in 0..self.slots[process].process.tasks {
            self.input(stage, TaskRef { process, task }, Input::Drain);
        }
    }

    pub(crate) fn maybe_stop(&mut self, stage: &mut Stage, process: usize) {
        let Some(shutdown) = self.slots[process].running.as_ref().and_then(|it| it.shutdown) else { return };
        for task in 0..self.slots[process].process.tasks {
            let at = TaskRef { process, task };
            let Some(state) = self.task(at).filter(|state| !state.has_got_stop) else { continue };
            let is_serving = state.exchanges.values().any(|(_, side)| *side == Side::Server);
            if !is_serving || stage.now() >= shutdown.stop_at {
                state.has_got_stop = true;
                self.input(stage, at, Input::Stop);
            }
        }
    }

    pub(crate) fn halt(&mut self, stage: &mut Stage, at: TaskRef, halt: Halt) {
        let Some(state) = self.task(at) else { return };
        let clients: Vec<ClientId> = state.clients.keys().copied().collect();
        let exchanges: Vec<(usize, Side)> = state.exchanges.values().copied().collect();
        clients.into_iter().for_each(|client| self.close_client(stage, at, client));
        exchanges.into_iter().for_each(|(connection, side)| self.finish_end(stage, connection, side, true));
        let running = self.slots[at.process].running.as_mut().expect("its task was running");
        running.tasks[at.task].is_halted = true;
        if halt != Halt::Done {
            running.failure.get_or_insert(halt);
        }
        if running.tasks.iter().all(|task| task.is_halted) {
            let halt = running.failure.take().unwrap_or(Halt::Done);
            self.end(stage, at.process, &Ending::Halted(halt));
        } else {
            self.post_now(stage, at.process, Delivery::Drain { down_ms: None });
        }
    }

    /// Kills a process whose crash is due.
    pub(crate) fn crash(&mut self, stage: &mut Stage, process: usize) {
        if self.slots[process].running.as_ref().is_some_and(|running| running.crash.is_some()) {
            self.end(stage, process, &Ending::Killed);
        }
    }

    /// Ends an incarnation, and plans the next one.
    pub(crate) fn end(&mut self, stage: &mut Stage, process: usize, ending: &Ending) {
        let slot = &mut self.slots[process];
        let Some(running) = slot.running.take() else { return };
        let lost: usize = slot.stores.iter_mut().map(MemoryStore::crash).sum();
        let loses_store = running.crash.is_some_and(|crash| crash.loses_store);
        if loses_store {
            slot.stores.fill(MemoryStore::new());
        }
        stage.hash(&(process, &slot.stores));
        stage.trace(process, || {
            let what = match ending {
                Ending::Killed => "is killed".to_owned(),
                Ending::Halted(Halt::Failed(reason)) => {
                    format!("halts with an error: {}", reason.escape_debug())
                }
                Ending::Halted(_) => "halts".to_owned(),
                Ending::ShutdownTimedOut => "is killed because its shutdown took too long".to_owned(),
            };
            match (loses_store, lost) {
                (true, _) => format!("{what}, and loses its store"),
                (false, 0) => what,
                (false, _) => format!("{what}; keys with lost uncommitted writes: {lost}"),
            }
        });
        if self.phase == Phase::ShuttingDown && slot.process.has_faults {
            shutdown::check(stage, slot, &running, ending);
        }
        let requested_ms = running.shutdown.and_then(|shutdown| shutdown.down_ms);
        slot.is_finished = *ending == Ending::Halted(Halt::Done) && requested_ms.is_none();
        let down_ms =
            running.crash.map(|crash| crash.down_ms).or(requested_ms).filter(|_| !stage.is_healed());
        let down_ms = down_ms.unwrap_or_else(|| slot.random.between(10, 500));
        for (link, connection) in running.connections {
            stage.abandon(process, connection.cluster, link, &mut self.slots[process].random);
            self.abandon_requests(stage, process, &connection);
        }
        self.drop_exchanges(stage, process);
        self.expose(stage, process);
        self.observe(stage, process, Observation::Ended(ending));
        let start_at = stage.now().after_ms(down_ms);
        self.set_timer(stage, start_at, Timer::Start(process));
    }
}
