//! The phases of a run: chaos, the healing of a part, the healing of all, rest, audit, a last power loss, an audit.

use klamm_core::edge::Input;
use klamm_core::sorted::SortedMap;
use klamm_core::types::TopicIdPartition;

use super::{damage, idle, liveness};
use crate::checkers::copies::{self, Copy};
use crate::checkers::{Check, Violation, check_all};
use crate::checkers::{derived, figures};
use crate::clients::auditor::{Audit, Auditor};
use crate::clock::Time;
use crate::coverage::Point;
use crate::ledger::PartitionId;
use crate::network::NodeId;
use crate::replicas::ReplicaLog;
use crate::swarm::Plan;
use crate::world::World;

/// What a share group may take longer for each record that it has to decide on: a decision is a replicated write, and there may be
/// thousands left.
const DECISION_MS: u64 = 50;
/// The same of a pipeline: a transaction of few records takes several such writes, one behind the other.
const PROCESSING_MS: u64 = 250;
/// No run of one machine has more events than this: more would be a node that never comes to rest.
pub(crate) const EVENTS_MAX: u64 = 3_000_000;

pub(crate) fn has_too_many_events(world: &World) -> bool {
    world.events() > world.events_max.min(EVENTS_MAX * world.machines.len() as u64)
        || world.now() > world.until
}

/// Sets the scene.
fn set_up(world: &mut World, plan: &Plan) {
    let clients = plan.populate(&mut world.ledger);
    for machine in &plan.machines {
        world.add_machine(machine.config.clone(), machine.latency, machine.clock());
    }
    for (node, machine) in plan.machines.iter().enumerate() {
        world.prepare_disk(node, machine.format.as_ref().map(|format| format.directory), machine.files());
        if let Some(journal) = plan.journal() {
            let seeds = crate::random::Stream::numbered(plan.luck, "journal salts", node as u64);
            world.machines[node].disk.use_journal(journal, seeds);
        }
        world.machines[node].disk.spares_metadata = plan.spares_metadata();
    }
    world.set_voters(&plan.first_voters);
    world.fencing = Some(crate::fencing::Monitor::new(plan.luck, plan.machines.len()));
    world.lifetimes = Some(plan.lifetimes());
    world.faults.left_out.clone_from(&plan.cuts.strikes);
    world.faults.victim = plan.victim;
    for (place, client) in clients.into_iter().enumerate() {
        if place == 0 || !plan.cuts.clients.contains(&place) {
            world.add_client(client);
        }
    }
}

/// Adds machines, clients and faults.
pub(crate) fn begin(world: &mut World, plan: &Plan) {
    set_up(world, plan);
    world.unleash(plan.luck, &plan.faults, plan.chaos_ends());
    world.unleash_wanted(plan.luck, &plan.wanted, plan.chaos_ends());
    world.begin_additions(plan.luck);
}

/// Everything, from the first start to the last audit.
pub(super) fn play(world: &mut World, plan: &Plan) -> Result<(), Violation> {
    begin(world, plan);
    go(world, plan.chaos_ends())?;
    if damage::may_prevent_progress(world) {
        return damage::finish(world, plan);
    }
    liveness::serve_from_core(world, plan)?;
    if idle::is_drawn(world, plan) {
        world.heal();
        idle::recover(world, plan, &Vec::from_iter(0..plan.machines.len()))?;
    }
    finish(world, plan.luck, &plan.brokers(), |_| Ok(())).map(drop)
}

/// Heals everything, lets it come to rest, and reads it back; then the power fails everywhere, and once more. What
/// `also` asks for comes with each reading.
pub(crate) fn finish(
    world: &mut World,
    seed: u64,
    brokers: &[NodeId],
    mut also: impl FnMut(&mut World) -> Result<(), Violation>,
) -> Result<Option<Audit>, Violation> {
    world.heal();
    let rested = liveness::decide(world, seed, brokers).and_then(|()| come_to_rest(world));
    // For the report: an operator may have replaced the disks of too many voters.
    if rested.is_err() && world.replicas.voters_without(|_| true).is_some() {
        world.hit(Point::QuorumLost);
    }
    rested?;
    let audit = read_back(world, (seed, 0), brokers)?;
    judge_copies(world)?;
    figures::check(world, &audit)?;
    also(world)?;
    if !world.has_audit_power_loss {
        survey(world, &audit)?;
        return Ok(Some(audit));
    }
    world.tell(|| super::AUDIT_LINE.to_owned());
    world.ledger.tally_before = Some(world.ledger.tally);
    let all = 0..world.machines.len();
    all.clone().for_each(|node| world.lose_power(node));
    all.for_each(|node| world.start(node));
    wait_for_ready(world)?;
    let audit = read_back(world, (seed, 1), brokers)?;
    figures::check(world, &audit)?;
    also(world)?;
    survey(world, &audit)?;
    Ok(Some(audit))
}

/// Runs until `end`, unless a promise is broken.
pub(super) fn go(world: &mut World, end: Time) -> Result<(), Violation> {
    world.run_until(end, |world| has_too_many_events(world));
    match world.violation() {
        Some(violation) => Err(violation.clone()),
        None if has_too_many_events(world) => {
            let sentence = format!("the run did not finish within {} events", world.events());
            Err(Violation::new(Check::Live, world.now(), "world", sentence))
        }
        None => Ok(()),
    }
}

/// Lets `done` come true within the time that healed things may take.
pub(crate) fn demand(
    world: &mut World,
    what: &str,
    done: impl FnMut(&mut World) -> bool,
    missing: impl Fn(&mut World) -> String,
) -> Result<(), Violation> {
    demand_within(world, world.patience_ms, what, done, missing)
}

fn demand_within(
    world: &mut World,
    patience_ms: u64,
    what: &str,
    mut done: impl FnMut(&mut World) -> bool,
    missing: impl Fn(&mut World) -> String,
) -> Result<(), Violation> {
    let end = world.now().after_ms(patience_ms);
    let came = world.run_until(end, |world| has_too_many_events(world) || done(world));
    if let Some(violation) = world.violation() {
        return Err(violation.clone());
    }
    if came && !has_too_many_events(world) {
        return Ok(());
    }
    let missing = missing(world);
    let sentence =
        format!("waited {} s for {what} after all faults were healed: {missing}", patience_ms / 1000);
    Err(Violation::new(Check::Live, world.now(), "world", sentence))
}

/// Every machine that has started serves.
pub(crate) fn wait_for_ready(world: &mut World) -> Result<(), Violation> {
    demand(
        world,
        "all nodes to come online",
        |world| world.machines.iter().all(|machine| machine.is_ready()),
        |world| {
            let unready = (0..world.machines.len()).filter(|node| !world.machines[*node].is_ready());
            let unready: Vec<String> = unready.map(|node| format!("n{node}")).collect();
            format!("{} not ready", unready.join(" "))
        },
    )
}

/// Clients finish what they have begun; nothing that was asked stays unanswered; replicas hold the same.
fn come_to_rest(world: &mut World) -> Result<(), Violation> {
    wait_for_ready(world)?;
    let now = world.now();
    let count = world.clients().count();
    world.clients().for_each(|client| client.wind_down(now));
    (0..count).for_each(|client| world.nudge(client));
    let ledger = &world.ledger;
    let shared = ledger.shares.keys().map(|(_, partition)| partition);
    let records = |partition: &PartitionId| ledger.partitions[*partition].acknowledged.len() as u64;
    let decisions: u64 = shared.map(records).sum();
    let processed: u64 = ledger.processed.iter().map(records).sum();
    let work_ms = if damage::may_prevent_progress(world) {
        0
    } else {
        DECISION_MS * decisions + PROCESSING_MS * processed
    };
    demand_within(
        world,
        world.patience_ms + work_ms,
        "the clients to finish",
        |world| world.clients().all(|client| client.is_done()),
        |world| {
            let busy = world.clients().filter(|client| !client.is_done());
            busy.map(|client| client.describe()).collect::<Vec<_>>().join("; ")
        },
    )?;
    liveness::voters_are_found(world)?;
    liveness::controllers_are_registered(world)?;
    liveness::replicas_are_repaired(world)?;
    liveness::replicas_agree(world)
}

pub(super) fn add_auditor(world: &mut World, (seed, number): (u64, u64), brokers: &[NodeId]) -> usize {
    let partitions = world.ledger.partitions.len();
    let auditor = Auditor::new(seed, world.now(), number, brokers, partitions);
    world.add_client(Box::new(auditor))
}

/// Any node can say where logs end that others lead.
fn survey(world: &mut World, audit: &Audit) -> Result<(), Violation> {
    liveness::replicas_agree(world)?;
    let Some(newest) = world.newest_image() else { return Ok(()) };
    let ends = audit.logs.iter().filter_map(|(partition, found)| {
        let name = &world.ledger.partitions[*partition].name;
        Some((newest.topic(&name.topic)?.partition(name.partition), found.end))
    });
    let ends: SortedMap<TopicIdPartition, i64> = ends.collect();
    let asked = (0..world.machines.len()).find(|node| world.machines[*node].config.roles.broker);
    let Some(node) = asked.filter(|node| world.machines[*node].is_ready()) else { return Ok(()) };
    let mut ask_at = world.now();
    let mut left = ends.clone();
    demand(
        world,
        "the log end offsets",
        |world| {
            for (partition, found) in world.surveyed.drain(..) {
                if ends.get(&partition).is_some_and(|end| found.end >= *end) {
                    left.remove(&partition);
                }
            }
            if !left.is_empty() && world.now() >= ask_at {
                ask_at = world.now().after_ms(1_500);
                world.touch();
                world.feed(node, Input::Survey(ask_at.0, left.keys().copied().collect()));
            }
            left.is_empty()
        },
        |_| "a log that was read is not reported, or its end offset is too low".to_owned(),
    )
}

/// Reads everything back, and holds it against what was promised.
fn read_back(world: &mut World, name: (u64, u64), brokers: &[NodeId]) -> Result<Audit, Violation> {
    let audit = audit(world, name, brokers)?;
    judge(world, &audit)?;
    // Scenarios name the check that must fail, so only drawn runs have this one.
    if world.fencing.is_some() {
        derived::check(world);
    }
    world.violation().cloned().map_or(Ok(audit), Err)
}

/// Reads everything back through the protocol.
fn audit(world: &mut World, name: (u64, u64), brokers: &[NodeId]) -> Result<Audit, Violation> {
    let auditor = add_auditor(world, name, brokers);
    let mut found = None;
    demand(
        world,
        "the final audit",
        |world| {
            let auditor = world.clients().nth(auditor).and_then(|client| client.as_auditor());
            found = auditor.expect("just added").take();
            found.is_some()
        },
        |world| world.clients().nth(auditor).map(|client| client.describe()).unwrap_or_default(),
    )?;
    Ok(found.expect("the reading is complete"))
}

fn judge(world: &mut World, audit: &Audit) -> Result<(), Violation> {
    let compared: usize = audit.logs.values().map(|log| log.records.len()).sum();
    world.ledger.coverage.add(Point::RecordCompared, compared as u64);
    world.note(None, "read-back", |_| Vec::new());
    match check_all(&world.ledger, audit).into_iter().next() {
        Some(violation) => {
            world.ledger.note_missing(audit);
            Err(violation)
        }
        None => Ok(()),
    }
}

/// What the disks hold, replica by replica.
fn judge_copies(world: &World) -> Result<(), Violation> {
    let workload = world.replicas.partitions().iter().filter_map(|truth| Some((truth, truth.workload?)));
    for (truth, partition) in workload.filter(|(_, it)| world.ledger.partitions[*it].is_compacted) {
        let name = truth.name.to_string();
        // A replica may still be writing its last records, or replacing its files. A reassignment that was requested long ago may
        // have begun a new replica just now.
        let is_whole = |log: &ReplicaLog| {
            log.opened && log.written_end == log.end && log.end >= truth.committed_end && !log.is_replaced
        };
        for (node, log) in truth.logs().filter(|(_, log)| is_whole(log)) {
            let bounds = (log.start, log.end);
            let segments = world.machines[node].disk.segments(log.dir, &name).collect();
            let copy = Copy { node, partition, bounds, segments };
            copies::check(&world.ledger, world.now(), &copy).map_or(Ok(()), Err)?;
        }
    }
    Ok(())
}
