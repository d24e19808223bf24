//! The phases of a run with a workload.

use core::fmt::Write as _;

use super::{Activity, Cluster, Draw, EMPTY, Input, Selection, Stage};
use crate::checkers::{Check, Violation};
use crate::clock::Time;
use crate::random::Stream;
use crate::run::phases::{self, EVENTS_MAX};
use crate::run::{Options, world_for};
use crate::swarm::{Cuts, Plan, Size};
use crate::world::World;

/// The turns of each further cluster's faults are counted from a multiple of this, so that shrinking can name them.
const TURNS_OF_CLUSTER: u32 = 500_000;

/// How often the activity is asked whether it has finished.
const LOOK_MS: u64 = 50;

fn draw(seed: u64, name: &str, cuts: &Cuts) -> Draw {
    Draw {
        random: Stream::new(seed, name),
        records_max: cuts.records.unwrap_or(u32::MAX),
        partitions_max: cuts.partitions.unwrap_or(u32::MAX),
    }
}

/// Each cluster of a run with its plan. Faults end at the same time in all of them.
pub(crate) fn plans(seed: u64, options: &Options, selection: &Selection) -> Vec<(Cluster, Plan)> {
    let clusters = selection.workload().clusters(&mut draw(seed, "clusters", &options.cuts));
    assert!(!clusters.is_empty(), "the workload {} has no cluster", selection.name());
    let mut plans: Vec<(Cluster, Plan)> = Vec::new();
    for (number, cluster) in (0..).zip(clusters) {
        let mut cuts = options.cuts_with_wanted();
        let own = cuts.strikes.iter().filter(|(_, turn)| turn / TURNS_OF_CLUSTER == number);
        cuts.strikes = own.map(|(fault, turn)| (*fault, turn % TURNS_OF_CLUSTER)).collect();
        let mut seed = seed;
        if let Some((_, first)) = plans.first() {
            (cuts.lasts_ms, cuts.chaos_ms) = (Some(first.chaos_ms), Some(first.chaos_ms));
            seed = Stream::numbered(seed, "further cluster", number.into()).bits();
        }
        let mut plan = Plan::draw_hosting(seed, options.flaw, options.size, cuts, cluster.is_elastic);
        if cluster.may_require_sasl && options.size != Size::Small {
            plan.maybe_require_sasl();
        }
        for topic in &cluster.topics {
            plan.add_topic(topic.name.clone(), topic.partitions, topic.configs.clone());
        }
        for machine in &mut plan.machines {
            selection.workload().configure(&mut Stream::new(seed, "workload config"), &mut machine.config);
        }
        options.choose_faults(&mut plan, number == 0);
        plans.push((cluster, plan));
    }
    plans
}

/// The workload and its clusters in words.
pub(crate) fn describe(seed: u64, options: &Options, selection: &Selection) -> String {
    let mut text = format!("workload {}: {}\n", selection.name(), selection.workload().description());
    for (cluster, plan) in plans(seed, options, selection) {
        let _ = write!(text, "cluster {}, {plan}", cluster.name);
    }
    text
}

/// Plays a run. The world is that of the cluster that has failed, or else the first, with the history of the others in it.
pub(crate) fn play(
    seed: u64,
    options: &Options,
    selection: &Selection,
    prepare: impl Fn(&mut World),
) -> (World, Option<Violation>) {
    let (clusters, plans): (Vec<Cluster>, Vec<Plan>) = plans(seed, options, selection).into_iter().unzip();
    let begin = |plan: &Plan| {
        let mut world = world_for(plan, options);
        world.faults.hosts_workload = true;
        prepare(&mut world);
        phases::begin(&mut world, plan);
        world
    };
    let (worlds, draw) = (plans.iter().map(begin).collect(), draw(seed, "activity", &options.cuts));
    let mut stage = Stage::new(worlds, clusters.clone(), draw, selection.bug(), plans[0].chaos_ends());
    let mut activity = selection.workload().start(&mut stage);
    let failure = run_activity(&mut stage, &mut *activity).and_then(|()| audit(&mut stage, &plans)).err();

    let shown = failure.as_ref().map_or(0, |(cluster, _)| *cluster);
    for (number, world) in (0..).zip(&mut stage.worlds) {
        world.faults.decisions.iter_mut().for_each(|decision| decision.turn += number * TURNS_OF_CLUSTER);
    }
    let mut world = stage.worlds.remove(shown);
    let others = clusters.iter().enumerate().filter(|(number, _)| *number != shown);
    for (other, (_, cluster)) in stage.worlds.into_iter().zip(others) {
        world.absorb(other, &cluster.name);
    }
    world.count_events(stage.timers_fired);
    let mut failure = failure.map(|(_, violation)| violation);
    if shown > 0 {
        let noticed = world.ledger.violations.iter_mut().chain(&mut failure);
        noticed.for_each(|it| it.sentence = format!("{} (in cluster {})", it.sentence, clusters[shown].name));
    }
    (world, failure)
}

/// A violation, and the cluster that has noticed it.
type Failure = (usize, Violation);

fn run_activity(stage: &mut Stage, activity: &mut dyn Activity) -> Result<(), Failure> {
    let faults_end = stage.faults_end();
    run_until(stage, activity, faults_end)?;
    stage.worlds.iter_mut().for_each(World::heal);
    stage.is_healed = true;
    activity.handle(stage, Input::Healed);
    let patience_ms = stage.worlds[0].patience_ms;
    loop {
        let look_at = stage.now().after_ms(LOOK_MS);
        run_until(stage, activity, look_at)?;
        let Some(missing) = activity.unfinished(stage) else { break };
        if stage.now() >= faults_end.after_ms(patience_ms) {
            let seconds = patience_ms / 1000;
            let sentence =
                format!("waited {seconds} s for the workload after all faults were healed: {missing}");
            return Err((0, Violation::new(Check::Live, stage.now(), "world", sentence)));
        }
    }
    verdict(stage)?;
    activity.finish(stage);
    if stage.requires_comparisons && stage.work().compared() == 0 {
        stage.violate(EMPTY, "workload", "the run has ended, and no check has compared anything");
    }
    verdict(stage)
}

fn events(stage: &Stage) -> u64 {
    stage.worlds.iter().map(World::events).sum::<u64>() + stage.timers_fired
}

fn verdict(stage: &Stage) -> Result<(), Failure> {
    stage.violation().map_or(Ok(()), |(cluster, violation)| Err((cluster, violation.clone())))
}

fn run_until(stage: &mut Stage, activity: &mut dyn Activity, end: Time) -> Result<(), Failure> {
    let machines: usize = stage.worlds.iter().map(|world| world.machines.len()).sum();
    let events_max = stage.worlds[0].events_max.min(EVENTS_MAX * machines as u64);
    loop {
        verdict(stage)?;
        if events(stage) > events_max || stage.now() > stage.worlds[0].until {
            let sentence = format!("the run did not finish within {} events", events(stage));
            return Err((0, Violation::new(Check::Live, stage.now(), "world", sentence)));
        }
        if !stage.step(activity, end) {
            return Ok(());
        }
    }
}

/// The activity has ended, so the clusters no longer need a common clock.
fn audit(stage: &mut Stage, plans: &[Plan]) -> Result<(), Failure> {
    for (cluster, plan) in plans.iter().enumerate() {
        let all = events(stage);
        let world = &mut stage.worlds[cluster];
        world.events_max = world.events_max.saturating_sub(all - world.events());
        world.allow_existing_topics();
        let audited = phases::finish(world, plan.luck, &plan.brokers(), |_| Ok(()));
        audited.map_err(|violation| (cluster, violation))?;
    }
    Ok(())
}
