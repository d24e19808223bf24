//! Applies the faults of processes, and takes them back.

use klamm_sim::clock::Time;
use klamm_sim::network::{Host as Place, Links, Trouble};
use klamm_sim::random::Stream;
use klamm_sim::workload::{Injection, ProcessFault, Stage};
use klamm_wire::messages::Request;

use crate::process::Pause;
use crate::state::{Crash, Delivery, Host, Phase, Timer};

/// How long a crash may wait for effects that it can interrupt.
const CRASH_WAIT_MS: u64 = 100;
/// The chance that a partition separates a process from each cluster, from the other processes, and from external systems.
const SEPARATION_CHANCE: u32 = 750_000;

impl Host {
    pub(crate) fn inject(&mut self, stage: &mut Stage, injection: Injection) {
        let Injection { fault, endpoint: process, lasts_ms, seed, .. } = injection;
        let (random, until) = (&mut Stream::new(seed, "injection"), stage.now().after_ms(lasts_ms));
        let slot = &mut self.slots[process];
        let Some(running) = &mut slot.running else { return };
        match fault {
            ProcessFault::Crash | ProcessFault::DiskLoss => {
                running.crash =
                    Some(Crash { down_ms: lasts_ms, loses_store: fault == ProcessFault::DiskLoss });
                let at = stage.now().after_ms(if random.chance(500_000) { CRASH_WAIT_MS } else { 0 });
                let timer = Timer::Kill(process, slot.origin.incarnation);
                self.set_timer(stage, at, timer);
            }
            ProcessFault::Stop => self.deliver(stage, process, Delivery::Drain { down_ms: Some(lasts_ms) }),
            ProcessFault::Pause => self.pause(stage, process, lasts_ms),
            ProcessFault::AimedCrash | ProcessFault::AimedPause => running.aim = Some(injection),
            ProcessFault::ClockJump(by_ms) => slot.clock.jump(by_ms),
            ProcessFault::Calls => slot.calls_fail_until = until,
            ProcessFault::Http => {
                slot.http_fails_until = until;
                self.disturb_exchanges(stage, process, random);
            }
            ProcessFault::Partition(trouble) => {
                slot.isolated_until = until;
                if random.chance(SEPARATION_CHANCE) {
                    slot.calls_fail_until = until;
                }
                self.isolate(stage, process, Some(trouble), random);
                self.set_timer(stage, until, Timer::Reconnect(process));
            }
            other => panic!("the host does not implement the fault {other:?}"),
        }
    }

    /// Begins the pause of [`Process::paused`](crate::Process::paused), if this request triggers it.
    pub(crate) fn maybe_pause(&mut self, stage: &mut Stage, process: usize, request: &Request) {
        let slot = &mut self.slots[process];
        let is_due = |pause: &mut Pause| {
            stage.is_healed() == pause.is_late
                && self.phase == Phase::Working
                && pause.from <= stage.now()
                && (pause.when)(request)
        };
        let (Some(_), Some(pause)) = (&slot.running, slot.process.pause.take_if(is_due)) else {
            return;
        };
        stage.trace(process, || format!("pauses for {} ms", pause.lasts_ms));
        self.pause(stage, process, pause.lasts_ms);
    }

    pub(crate) fn pause(&mut self, stage: &mut Stage, process: usize, lasts_ms: u64) {
        let Some(running) = &mut self.slots[process].running else { return };
        let until = stage.now().after_ms(lasts_ms);
        running.paused_until = Some(until);
        self.set_timer(stage, until, Timer::Resume(process));
    }

    /// Replaces the trouble on the links of a process.
    fn isolate(&mut self, stage: &mut Stage, process: usize, trouble: Option<Trouble>, random: &mut Stream) {
        for cluster in 0..stage.clusters().len() {
            let trouble = trouble.filter(|_| random.chance(SEPARATION_CHANCE));
            stage.isolate(process, cluster, trouble, random);
        }
        let change = self.network.relieve(stage.now(), process);
        self.on_links_changed(stage, change, random);
        if let Some(trouble) = trouble.filter(|_| random.chance(SEPARATION_CHANCE)) {
            let places = |process| [Place::Client(process), Place::Node(process)];
            let others: Vec<Place> =
                (0..self.slots.len()).filter(|it| *it != process).flat_map(places).collect();
            let links = Links::between(&places(process), &others);
            let change = self.network.trouble(stage.now(), process, links, trouble, random);
            self.on_links_changed(stage, change, random);
        }
    }

    /// Ends the partition of a process, unless a later one has replaced it.
    pub(crate) fn reconnect(&mut self, stage: &mut Stage, process: usize) {
        if self.slots[process].isolated_until <= stage.now() {
            // Nothing is lost when trouble ends, so nothing is drawn.
            self.isolate(stage, process, None, &mut Stream::new(0, "relief"));
        }
    }

    /// Ends the pause of a process, unless a later one has replaced it.
    pub(crate) fn resume(&mut self, stage: &mut Stage, process: usize) {
        let Some(running) = &mut self.slots[process].running else { return };
        if running.paused_until.take_if(|until| *until <= stage.now()).is_some() {
            for delivery in std::mem::take(&mut running.held) {
                self.deliver(stage, process, delivery);
            }
        }
    }

    pub(crate) fn heal(&mut self, stage: &mut Stage) {
        self.checker.on_healed(stage);
        for process in 0..self.slots.len() {
            self.crash(stage, process);
            let (slot, past) = (&mut self.slots[process], Time::default());
            (slot.isolated_until, slot.http_fails_until, slot.calls_fail_until) = (past, past, past);
            slot.clock.set_right();
            if let Some(until) = slot.running.as_mut().and_then(|running| running.paused_until.as_mut()) {
                *until = past;
            }
            self.reconnect(stage, process);
            self.resume(stage, process);
            self.start(stage, process);
        }
    }
}
