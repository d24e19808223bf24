//! One run: a seed, chaos, healing, and the question whether everything that was promised is there.

mod damage;
mod idle;
pub(crate) mod liveness;
pub(crate) mod phases;

use klamm_core::flaw::{Asked, Flaw, take_asked};

use crate::additions::Additions;
use crate::checkers::Violation;
use crate::clock::Time;
use crate::coverage::{Coverage, Point};
use crate::failover::Failovers;
use crate::faults::{CORRUPT_BATCHES, Decision, FaultKind, TABLE, Wanted};
use crate::hash::Digest;
use crate::ledger::{Fate, RecordCounts, Tally};
use crate::near::{Goal, Near};
use crate::session::Tape;
use crate::settings::EffectiveSettings;
use crate::swarm::{Cuts, Plan, SWARM, Size};
use crate::trace::{Detail, Trace};
use crate::waivers::WaiverCounts;
use crate::workload::{self, Selection, WorkCounts};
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
    /// A workload of another crate, in the place of the clients that the seed draws.
    pub workload: Option<Selection>,
}

pub use crate::faults::{AUDIT_POWER_LOSS, LOSSLESS_REPAIR};

/// The trace line with which the power loss of the final audit begins.
pub const AUDIT_LINE: &str = "** final audit: all nodes lose power, restart, and are read again";

/// The chaos lasts so long behind the last fault that is wanted.
const WANTED_MS: u64 = 1_000;

/// Lines of a trace that are kept.
const TRACE_LINES: usize = 300_000;

impl Options {
    /// What a seed stands for. With a workload, that is its first cluster.
    pub fn plan(&self, seed: u64) -> Plan {
        if let Some(selection) = &self.workload {
            return workload::play::plans(seed, self, selection).swap_remove(0).1;
        }
        let cuts = self.cuts_with_wanted();
        let mut plan = match self.size {
            Size::Any | Size::Many if self.corrupts_batches() => {
                Plan::draw_for_repairs(seed, self.flaw, &cuts)
            }
            size => Plan::draw_without(seed, self.flaw, size, &cuts),
        };
        self.choose_faults(&mut plan, false);
        plan
    }

    /// Whether the fault that strikes only on request is wanted.
    fn corrupts_batches(&self) -> bool {
        self.wanted.iter().any(|wanted| wanted.kind().name == CORRUPT_BATCHES)
    }

    /// The plan in words, with every cluster.
    pub fn describe(&self, seed: u64) -> String {
        match &self.workload {
            Some(selection) => workload::play::describe(seed, self, selection),
            None => self.plan(seed).to_string(),
        }
    }

    /// The name of the injected bug, be it the broker's or the workload's.
    pub fn bug(&self) -> Option<&'static str> {
        self.flaw.map(Flaw::slug).or_else(|| self.workload.as_ref()?.bug())
    }

    /// The faults that such runs can have, with their indexes in the [`TABLE`].
    pub fn fault_kinds(&self) -> impl Iterator<Item = (usize, &'static FaultKind)> + use<> {
        let has_processes = self.workload.is_some();
        let corrupts = self.corrupts_batches();
        let kinds =
            TABLE.iter().enumerate().filter(move |(_, kind)| has_processes || !kind.is_for_processes());
        kinds.filter(move |(_, kind)| corrupts || kind.name != CORRUPT_BATCHES)
    }

    /// Sets the workload and the injected bug by their names, as commands and files have them.
    ///
    /// # Errors
    /// A name is unknown. The text lists the known ones.
    pub fn select(&mut self, workload: Option<&str>, bug: Option<&str>) -> Result<(), String> {
        self.flaw = bug.and_then(Flaw::from_slug);
        let own = bug.filter(|_| self.flaw.is_none());
        self.workload = match (workload, own) {
            (Some(name), _) => Some(Selection::find(name, own)?),
            (None, Some(bug)) => return Err(format!("unknown bug {bug:?}")),
            (None, None) => None,
        };
        Ok(())
    }

    pub(crate) fn without_bug(&self) -> Self {
        Self { flaw: None, workload: self.workload.as_ref().map(Selection::without_bug), ..self.clone() }
    }

    pub(crate) fn cuts_with_wanted(&self) -> Cuts {
        // What is wanted happens while there are faults. Where it comes on top, the seed says how long that is.
        let last = self.wanted.iter().filter(|wanted| !wanted.is_more).map(Wanted::last).max();
        Cuts { lasts_ms: last.map(|last| last.after_ms(WANTED_MS).as_ms()), ..self.cuts.clone() }
    }

    /// Applies `without` and `wanted` to the faults that the seed has drawn.
    pub(crate) fn choose_faults(&self, plan: &mut Plan, has_processes: bool) {
        let has_all = self.without.iter().any(|name| name == SWARM);
        if has_all {
            plan.mix_evenly();
        }
        if has_processes {
            plan.add_process_faults(has_all);
        }
        let is_left_out = |index: usize| self.without.iter().any(|name| *name == TABLE[index].name);
        let is_replaced = |index: usize| self.wanted.iter().any(|it| it.fault == index && !it.is_more);
        plan.faults.retain(|(index, _)| !is_left_out(*index) && !is_replaced(*index));
        let (machines, mix) = (plan.machines.len(), plan.mix);
        let fits =
            |it: &Wanted| has_processes && it.kind().is_for_processes() || it.fits(machines, mix).is_ok();
        plan.wanted = self.wanted.iter().filter(|it| !is_left_out(it.fault) && fits(it)).cloned().collect();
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

    /// What the workload has done and checked.
    pub fn work(&self) -> &WorkCounts {
        &self.waivers.work
    }

    /// The number of events after the cluster had started.
    pub fn events_after_start_up(&self) -> u64 {
        self.events - self.start_up.1
    }

    /// Whether nothing was committed, read or compared: such a run has kept no promise.
    pub fn is_empty(&self) -> bool {
        // Files of earlier versions do not say what was read.
        self.records.0 == 0 && !self.coverage.is_proof() && self.work().compared() == 0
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
    if let Some(selection) = &options.workload {
        assert!(tape.is_none(), "a session cannot show a workload");
        return workload::play::play(seed, options, selection, |world| world.additions.clone_from(additions));
    }
    let mut world = world_for(&plan, options);
    world.additions.clone_from(additions);
    if let Some(tape) = tape {
        world.keep_tape(tape);
    }
    let failure = phases::play(&mut world, &plan).err();
    (world, failure)
}

/// An empty world that is set up as the options say.
pub(crate) fn world_for(plan: &Plan, options: &Options) -> World {
    let mut world = World::new(plan.luck, plan.network);
    world.events_max = options.events_max.unwrap_or(u64::MAX);
    world.until = options.until.unwrap_or(Time(u64::MAX));
    world.near = options.near.map(Near::new);
    world.goes_on = options.goes_on;
    world.faults.spares_start_up = plan.cuts.start_up_faults;
    world.has_audit_power_loss = !options.without.iter().any(|name| name == AUDIT_POWER_LOSS);
    let has_bug = options.without.iter().any(|name| name == LOSSLESS_REPAIR);
    world.repair_bug = has_bug.then_some(klamm_core::node::RepairBug::DiscardsReplacedData);
    world.patience_ms = options.cuts.patience_ms.unwrap_or(world.patience_ms);
    if let Some(detail) = options.trace {
        world.keep_trace(Trace::new(detail, TRACE_LINES));
    }
    world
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
