//! One run: a seed, chaos, healing, and the question whether everything that was promised is there.

mod damage;
pub(crate) mod liveness;
pub(crate) mod phases;

use klamm_core::flaw::{Asked, Flaw, take_asked};

use crate::additions::Additions;
use crate::checkers::Violation;
use crate::clock::Time;
use crate::coverage::{Coverage, Point};
use crate::failover::Failovers;
use crate::faults::{Decision, TABLE, Wanted};
use crate::hash::Digest;
use crate::ledger::{Fate, RecordCounts, Tally};
use crate::near::{Goal, Near};
use crate::session::Tape;
use crate::settings::EffectiveSettings;
use crate::swarm::{Cuts, Plan, SWARM, Size};
use crate::trace::{Detail, Trace};
use crate::waivers::WaiverCounts;
use crate::world::World;

/// How a run is done.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// A deliberate mistake in the core.
    pub flaw: Option<Flaw>,
    /// How many machines there are.
    pub size: Size,
    /// Keep what happens, in this detail.
    pub trace: Option<Detail>,
    /// Faults, by name, that are left out; [`SWARM`] for the draw which faults there are, and [`AUDIT_POWER_LOSS`].
    pub without: Vec<String>,
    /// Faults that strike when they are wanted, and not when the seed says.
    pub wanted: Vec<Wanted>,
    /// What else is left out.
    pub cuts: Cuts,
    /// Note when this happens.
    pub near: Option<Goal>,
    /// Go on when a promise is broken, so that clients can notice it.
    pub goes_on: bool,
    /// Gives up after so many events.
    pub events_max: Option<u64>,
    /// Gives up after the first event behind this time.
    pub until: Option<Time>,
}

/// In [`Options::without`]: the final audit does not cut the power, and reads everything only once.
pub const AUDIT_POWER_LOSS: &str = "audit-power-loss";

/// The trace line with which the power loss of the final audit begins.
pub const AUDIT_LINE: &str = "** final audit: all nodes lose power, restart, and are read again";

/// The chaos lasts so long behind the last fault that is wanted.
const WANTED_MS: u64 = 1_000;

/// Lines of a trace that are kept.
const TRACE_LINES: usize = 300_000;

impl Options {
    /// What a seed stands for.
    pub fn plan(&self, seed: u64) -> Plan {
        let mut cuts = self.cuts.clone();
        // What is wanted happens while there are faults. Where it comes on top, the seed says how long that is.
        let last = self.wanted.iter().filter(|wanted| !wanted.is_more).map(Wanted::last).max();
        cuts.lasts_ms = last.map(|last| last.after_ms(WANTED_MS).as_ms());
        let mut plan = Plan::draw_without(seed, self.flaw, self.size, &cuts);
        if self.without.iter().any(|name| name == SWARM) {
            plan.mix_evenly();
        }
        let is_left_out = |index: usize| self.without.iter().any(|name| *name == TABLE[index].name);
        let is_replaced = |index: usize| self.wanted.iter().any(|it| it.fault == index && !it.is_more);
        plan.faults.retain(|(index, _)| !is_left_out(*index) && !is_replaced(*index));
        let (machines, mix) = (plan.machines.len(), plan.mix);
        let wanted = self.wanted.iter().filter(|it| !is_left_out(it.fault) && it.fits(machines, mix).is_ok());
        plan.wanted = wanted.cloned().collect();
        plan
    }
}

/// What came of a run.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The run.
    pub seed: u64,
    /// Of everything nodes were given and did.
    pub digest: Digest,
    /// How many events happened.
    pub events: u64,
    /// How much time passed in the world.
    pub simulated: Time,
    /// The first broken promise.
    pub failure: Option<Violation>,
    /// What was reached.
    pub coverage: Coverage,
    /// Deliberate mistakes that could have changed something. With any other one, the run would be the same.
    pub asked: Asked,
    /// The durations and sizes of the configuration that took effect.
    pub settings: EffectiveSettings,
    /// How long it took until somebody else served when a leader had ended.
    pub failovers: Failovers,
    /// The faults that struck.
    pub decisions: Vec<Decision>,
    /// Records acknowledged, and records sent.
    pub records: (u64, u64),
    /// Acknowledged records that the contract lets go, and that are gone.
    pub excused: Tally,
    /// Of those, what was lost before the power went everywhere at the end.
    pub excused_before: Tally,
    /// Sent, acknowledged and lost records.
    pub counts: RecordCounts,
    /// Violations that waivers have dismissed.
    pub waivers: WaiverCounts,
    /// When the cluster had started, and after how many events; zero if the run ended before that.
    pub start_up: (Time, u64),
    /// When it came near to what was wanted.
    pub near: Vec<Time>,
    /// What happened, if it was asked for.
    pub trace: Option<Trace>,
}

impl Outcome {
    /// Whether the cluster had started before the first fault, and before the run ended.
    pub fn starts_from_running_cluster(&self) -> bool {
        self.start_up.1 > 0 && self.decisions.iter().all(|fault| fault.time >= self.start_up.0)
    }

    /// The number of events after the cluster had started.
    pub fn events_after_start_up(&self) -> u64 {
        self.events - self.start_up.1
    }

    /// Whether nothing was committed, read or compared: such a run has kept no promise.
    pub fn is_empty(&self) -> bool {
        // Files of earlier versions do not say what was read.
        self.records.0 == 0 && !self.coverage.is_proof()
    }
}

/// Does one run.
pub fn run(seed: u64, options: &Options) -> Outcome {
    run_with(seed, options, &Additions::default())
}

/// Does one run with what somebody adds to it.
pub fn run_with(seed: u64, options: &Options, additions: &Additions) -> Outcome {
    let (mut world, mut failure) = play(seed, options, additions);
    world.goes_on = false;
    if let Some(violation) = world.violation() {
        failure = Some(violation.clone());
    }
    conclude(world, seed, failure)
}

fn play(seed: u64, options: &Options, additions: &Additions) -> (World, Option<Violation>) {
    play_on(seed, options, additions, None)
}

/// Plays a run with a tape. The world as it is in the end, and the promise that is broken then.
pub(crate) fn play_taped(seed: u64, options: &Options, tape: Tape) -> (World, Option<Violation>) {
    let (world, failure) = play_on(seed, options, &Additions::default(), Some(tape));
    let failure = world.violation().cloned().or(failure);
    (world, failure)
}

fn play_on(
    seed: u64,
    options: &Options,
    additions: &Additions,
    tape: Option<Tape>,
) -> (World, Option<Violation>) {
    let plan = options.plan(seed);
    take_asked();
    EffectiveSettings::take();
    let mut world = World::new(plan.luck, plan.network);
    world.events_max = options.events_max.unwrap_or(u64::MAX);
    world.until = options.until.unwrap_or(Time(u64::MAX));
    world.near = options.near.map(Near::new);
    world.goes_on = options.goes_on;
    world.faults.spares_start_up = options.cuts.start_up_faults;
    world.has_audit_power_loss = !options.without.iter().any(|name| name == AUDIT_POWER_LOSS);
    world.additions.clone_from(additions);
    world.patience_ms = options.cuts.patience_ms.unwrap_or(world.patience_ms);
    if let Some(detail) = options.trace {
        world.keep_trace(Trace::new(detail, TRACE_LINES));
    }
    if let Some(tape) = tape {
        world.keep_tape(tape);
    }
    let failure = phases::play(&mut world, &plan).err();
    (world, failure)
}

/// How many events of a run happen up to a time.
pub(crate) fn events_until(seed: u64, options: &Options, until: Time) -> u64 {
    let (world, _) = play(seed, &Options { until: Some(until), ..options.clone() }, &Additions::default());
    world.events() - u64::from(world.now() > until)
}

/// The world of a run after so many events.
pub(crate) fn world_after(seed: u64, options: &Options, events: u64) -> World {
    // A run is given up once it has more events than it may have.
    let events_max = Some(events.saturating_sub(1));
    play(seed, &Options { events_max, ..options.clone() }, &Additions::default()).0
}

pub(crate) fn conclude(mut world: World, seed: u64, failure: Option<Violation>) -> Outcome {
    if let Some(violation) = &failure {
        world.tell(|| format!("!! {violation}"));
        world.note_violation(violation);
        world.ledger.note_unexcused(&world.replicas);
    }
    world.end_film(failure.as_ref());
    world.end_chronicle();
    let mut records = (0, 0);
    for producer in &world.ledger.producers {
        for sent in &producer.sent {
            records.1 += 1;
            let told = matches!(sent.fate, Fate::Acknowledged(_) | Fate::AcknowledgedSomewhere);
            records.0 += u64::from(told);
        }
    }
    for index in 0..world.machines.len() {
        let counters = world.machine(index).disk_counters();
        let coverage = &mut world.ledger.coverage;
        coverage.add(Point::ReadError, counters.read_errors);
        coverage.add(Point::WriteError, counters.write_errors);
        coverage.add(Point::SyncError, counters.sync_errors);
        coverage.add(Point::NoSpace, counters.no_space);
    }
    let near = world.take_near();
    Outcome {
        seed,
        near,
        digest: world.digest(),
        events: world.events(),
        simulated: world.now(),
        failure,
        records,
        counts: world.ledger.counts(records),
        waivers: world.ledger.waived(),
        start_up: world.start_up.unwrap_or_default(),
        excused: world.ledger.tally,
        excused_before: world.ledger.tally_before.unwrap_or(world.ledger.tally),
        failovers: core::mem::take(&mut world.watch.failovers),
        trace: world.take_trace(),
        asked: take_asked(),
        settings: EffectiveSettings::take(),
        decisions: core::mem::take(&mut world.faults.decisions),
        coverage: world.ledger.coverage,
    }
}
