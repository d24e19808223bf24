//! Faults of the processes of a workload.
//!
//! They are drawn, recorded and left out like all others. The workload's activity applies them, because it owns the processes.

use super::{Blow, FaultKind, Mix, nothing_to_ease};
use crate::describe::plain;
use crate::network::Trouble;
use crate::random::Stream;
use crate::world::World;

/// In [`FaultKind::machines`]: no cluster is large enough, so only a run with a workload has the fault.
pub(super) const FOR_PROCESSES: usize = usize::MAX;

/// What is done to a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ProcessFault {
    /// It is killed, and restarted afterwards.
    Crash,
    /// The same, and its store is lost.
    DiskLoss,
    /// It shuts down gracefully, and is restarted afterwards.
    Stop,
    /// It gets no input.
    Pause,
    /// Its links to clusters, other processes or external systems have this trouble.
    Partition(Trouble),
    /// Its wall clock jumps by this many milliseconds.
    ClockJump(i64),
    /// Its HTTP exchanges are reset, stalled or cut.
    Http,
    /// Its calls fail, some of them after they have taken effect.
    Calls,
    /// It is killed at one of its next steps. A step that it takes rarely is as likely as a frequent one.
    AimedCrash,
    /// It is paused at such a step.
    AimedPause,
}

/// One fault to apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Injection {
    /// What to do.
    pub fault: ProcessFault,
    /// The endpoint of the process.
    pub endpoint: usize,
    /// How long the fault lasts, or the process stays down.
    pub lasts_ms: u64,
    /// For further random choices.
    pub seed: u64,
}

/// A process as the faults see it.
#[derive(Clone, Debug)]
pub(crate) struct Target {
    pub(crate) name: String,
    pub(crate) is_running: bool,
    pub(crate) has_http: bool,
    pub(crate) has_calls: bool,
}

impl Target {
    pub(crate) fn new(name: &str) -> Self {
        Self { name: name.to_owned(), is_running: false, has_http: false, has_calls: false }
    }
}

/// The processes of a run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Processes {
    pub(crate) targets: Vec<Target>,
    /// What the last event has injected, until the activity takes it.
    pub(crate) injection: Option<Injection>,
}

type Strike = fn(&mut World, &mut Stream) -> Option<Blow>;

const fn kind(name: &'static str, letter: char, chance: u32, strike: Strike) -> FaultKind {
    let (mix, gap_ms) = (Mix::Promise, (4_000, 30_000));
    FaultKind { name, letter, mix, machines: FOR_PROCESSES, chance, gap_ms, strike, ease: nothing_to_ease }
}

pub(super) const CRASH: FaultKind =
    kind("process-crash", 'C', 650_000, |world, random| inject(world, random, ProcessFault::Crash));
pub(super) const DISK_LOSS: FaultKind =
    kind("process-disk-loss", 'W', 200_000, |world, random| inject(world, random, ProcessFault::DiskLoss));
pub(super) const STOP: FaultKind =
    kind("process-stop", 'A', 500_000, |world, random| inject(world, random, ProcessFault::Stop));
pub(super) const PAUSE: FaultKind =
    kind("process-pause", 'Z', 500_000, |world, random| inject(world, random, ProcessFault::Pause));
pub(super) const PARTITION: FaultKind = kind("process-partition", 'N', 500_000, |world, random| {
    let troubles = [Trouble::Cut, Trouble::Cut, Trouble::Refuse, Trouble::Stall, Trouble::Delay(200)];
    let trouble = *random.pick(&troubles);
    inject(world, random, ProcessFault::Partition(trouble))
});
pub(super) const CLOCK_JUMP: FaultKind = kind("process-clock-jump", 'K', 300_000, |world, random| {
    let by_ms = random.scaled(1, 60_000).cast_signed();
    let by_ms = if random.chance(500_000) { by_ms } else { -by_ms };
    inject(world, random, ProcessFault::ClockJump(by_ms))
});
pub(super) const HTTP: FaultKind =
    kind("http-fault", 'N', 600_000, |world, random| inject(world, random, ProcessFault::Http));
pub(super) const CALLS: FaultKind =
    kind("call-failure", 'N', 600_000, |world, random| inject(world, random, ProcessFault::Calls));
pub(super) const AIMED_CRASH: FaultKind = kind("process-aimed-crash", 'C', 400_000, |world, random| {
    inject(world, random, ProcessFault::AimedCrash)
});
pub(super) const AIMED_PAUSE: FaultKind = kind("process-aimed-pause", 'Z', 400_000, |world, random| {
    inject(world, random, ProcessFault::AimedPause)
});

fn inject(world: &mut World, random: &mut Stream, fault: ProcessFault) -> Option<Blow> {
    // Always the same draws, so that a turn that is left out does not change the later ones.
    let (choice, seed, lasts_ms) = (random.bits(), random.bits(), random.mostly_large(5, 5_000));
    let processes = &mut world.faults.processes;
    let is_exposed = |target: &Target| match fault {
        ProcessFault::Http => target.has_http,
        ProcessFault::Calls => target.has_calls,
        _ => true,
    };
    let targets = processes.targets.iter().enumerate();
    let exposed: Vec<_> = targets.filter(|(_, target)| target.is_running && is_exposed(target)).collect();
    let index = usize::try_from(choice.checked_rem(exposed.len() as u64)?).expect("below a length");
    let (endpoint, Target { name, .. }) = exposed[index];
    let blow = match fault {
        ProcessFault::ClockJump(by_ms) => Blow::once(format!("{name} by {by_ms} ms")),
        ProcessFault::Partition(trouble) => {
            Blow::lasting(format!("{name}: {} for {lasts_ms} ms", plain(&trouble)), lasts_ms)
        }
        ProcessFault::AimedCrash | ProcessFault::AimedPause => {
            Blow::once(format!("{name} at one of its next steps, for {lasts_ms} ms"))
        }
        _ => Blow::lasting(format!("{name} for {lasts_ms} ms"), lasts_ms),
    };
    processes.injection = Some(Injection { fault, endpoint, lasts_ms, seed });
    blow
}
