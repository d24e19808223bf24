//! Progress: once a core of the cluster is whole, it serves, whatever the rest is like.
//!
//! The core is a majority of the voters and some brokers. The rest stays down, or cut off from everybody. What is
//! demanded of the core: a leader of the quorum, brokers that are let in, leaders for every partition all of whose
//! replicas are in the core, reassignments that end, and records that are committed.

use klamm_core::types::{BrokerId, TopicPartition};

use super::idle;
use super::phases::{demand, wait_for_ready};
use crate::checkers::{Check, Violation};
use crate::clients::decider::Decider;
use crate::clients::mover::Mover;
use crate::clients::prober::{Prober, ProberConfig};
use crate::clients::producer::{Producer, ProducerConfig};
use crate::coverage::Point;
use crate::describe::plain;
use crate::faults::Rest;
use crate::ledger::PartitionId;
use crate::network::NodeId;
use crate::random::Stream;
use crate::replicas::Replicas;
use crate::swarm::Plan;
use crate::waivers::{CHANGED_VOTERS, Scope, Subject};
use crate::world::{Machine, World};

/// How often it is looked whether replicas agree.
const LOOK_MS: u64 = 20;

/// In a share of the runs, only a core is healed at first and has to serve.
pub(super) fn serve_from_core(world: &mut World, plan: &Plan) -> Result<(), Violation> {
    let random = &mut Stream::new(plan.luck, "core");
    // A voter that has lost records gives no vote: a bare majority with it elects nobody.
    // A replica outside the core may have the only intact copy of a batch.
    let needs_all = world.faults.has_damaged_voter || !world.faults.corruptions.is_empty();
    if plan.machines.len() < 2 || needs_all || !random.chance(500_000) {
        return Ok(());
    }
    let core = draw_core(world, plan, random);
    if core.len() == plan.machines.len() {
        return Ok(());
    }
    let rest = *random.pick(&[Rest::Down, Rest::CutOff]);
    world.hit(Point::CoreHealed);
    world.heal_core(&core, rest);
    let served = demand(
        world,
        "the healed nodes to come online",
        |world| core.iter().all(|node| world.machines[*node].is_ready()),
        |world| {
            let unready = core.iter().filter(|node| !world.machines[**node].is_ready());
            format!("{} not ready", plain(&unready.collect::<Vec<_>>()))
        },
    );
    let is_idle = idle::is_drawn(world, plan);
    let served = served.and_then(|()| if is_idle { idle::recover(world, plan, &core) } else { Ok(()) });
    let served = served.and_then(|()| serve(world, plan, &core));
    match served {
        Err(violation)
            if world
                .ledger
                .waive(violation.check, violation.time, &core_subject(&world.replicas, &core))
                .is_some() =>
        {
            world.hit(Point::CoreOvertaken);
            Ok(())
        }
        served => served,
    }
}

/// The subject of a violation by the healed nodes. An earlier request may have changed the voters since they were chosen.
pub(crate) fn core_subject(replicas: &Replicas, core: &[NodeId]) -> Subject {
    let is_overtaken = replicas.voters_without(|node| core.contains(&node)).is_some();
    Subject::default().granted_if(is_overtaken, &CHANGED_VOTERS)
}

/// A majority of the voters, at least one broker, and whoever else is drawn. Where the voters change, it is a majority of
/// the committed ones and of those of each change under way.
fn draw_core(world: &World, plan: &Plan, random: &mut Stream) -> Vec<NodeId> {
    let mut nodes: Vec<NodeId> = (0..plan.machines.len()).collect();
    random.shuffle(&mut nodes);
    let roles = |node: &NodeId| plan.machines[*node].config.roles;
    let voters = nodes.iter().filter(|node| roles(node).controller).count();
    let (mut majority, mut brokers) = (voters / 2 + 1, 1);
    let mut core = Vec::new();
    for node in nodes {
        let (votes, serves) = (roles(&node).controller, roles(&node).broker);
        let is_needed = votes && majority > 0 || serves && brokers > 0;
        if is_needed || random.chance(500_000) {
            majority -= usize::from(votes && majority > 0);
            brokers -= usize::from(serves && brokers > 0);
            core.push(node);
        }
    }
    if plan.has_dynamic_quorum() {
        let mut others: Vec<NodeId> = (0..plan.machines.len()).filter(|node| !core.contains(node)).collect();
        random.shuffle(&mut others);
        while world.replicas.voters_without(|node| core.contains(&node)).is_some() {
            let Some(node) = others.pop() else { break };
            core.push(node);
        }
    }
    core.sort_unstable();
    core
}

/// Partitions that nobody may lead, and in which nothing was ever committed: there were never enough replicas in sync for that, and
/// the only one was on the damaged disk. Or the damaged one has led with a legal loss, and the others have given up their logs for
/// its own. Or every copy may be damaged. They wait for an operator.
/// Anywhere else another replica has what was committed, and leads.
fn undecided(world: &World) -> Vec<TopicPartition> {
    let Some(image) = world.newest_image().filter(|_| has_damage(world)) else {
        return Vec::new();
    };
    let waits = |truth: &&crate::replicas::Truth| {
        let topic = image.topic(&truth.name.topic);
        let state = topic.and_then(|topic| topic.partitions.get(&truth.name.partition));
        let nobody_may =
            state.is_some_and(|it| it.leader.is_none() && it.isr.is_empty() && it.elr.is_empty());
        nobody_may
            && (truth.may_depend_on_one_copy() || world.ledger.is_damaged(Scope::partition(&truth.name)))
    };
    world.replicas.partitions().iter().filter(waits).map(|truth| truth.name.clone()).collect()
}

/// Whether the run damages disks. In a scenario, the script decides about elections.
fn has_damage(world: &World) -> bool {
    world.faults.victim.is_some() || world.ledger.damaged && !world.is_scripted()
}

/// Whoever operates the cluster decides about them, and about no others.
pub(super) fn decide(world: &mut World, seed: u64, brokers: &[NodeId]) -> Result<(), Violation> {
    if !has_damage(world) {
        return Ok(());
    }
    wait_for_ready(world)?;
    // A replica that has emptied its log may say so late.
    demand_all(world, "a leader of every partition with an eligible replica", |world| awaited_leader(world))?;
    let undecided = undecided(world);
    if undecided.is_empty() {
        return Ok(());
    }
    world.hit(Point::DecidedByOperator);
    world.ledger.decided.extend(undecided.iter().cloned());
    let decider = world.add_client(Box::new(Decider::new(seed, world.now(), brokers, undecided)));
    demand_client(world, "the elections that an operator requested", decider)
}

/// Partitions that the core has to serve: all of their replicas are in it, and enough of them to commit.
fn servable(world: &World, core: &[NodeId]) -> Vec<PartitionId> {
    let newest = world.newest_image();
    let undecided = undecided(world);
    // A replica may be elsewhere that never had a log.
    let is_elsewhere = |truth: &crate::replicas::Truth| {
        let topic = newest.and_then(|image| image.topic(&truth.name.topic));
        let state = topic.and_then(|topic| topic.partitions.get(&truth.name.partition));
        let is_in_core = |id| core.iter().any(|node| world.machines[*node].config.node_id == id);
        state.is_some_and(|state| !state.replicas.iter().all(|id| is_in_core(*id)))
    };
    let is_servable = |truth: &&crate::replicas::Truth| {
        let count = truth.logs().count();
        let is_complete = count >= truth.terms.min_isr && count >= truth.terms.replicas;
        is_complete
            && !truth.waits_for_stranger()
            && !is_elsewhere(truth)
            && !undecided.contains(&truth.name)
            && truth.logs().all(|(node, _)| core.contains(&node))
    };
    let servable = world.replicas.partitions().iter().filter(is_servable).filter_map(|truth| truth.workload);
    servable.filter(|partition| !world.ledger.partitions[*partition].is_transactional).collect()
}

/// The core has to do what a cluster does.
fn serve(world: &mut World, plan: &Plan, core: &[NodeId]) -> Result<(), Violation> {
    let brokers: Vec<NodeId> = plan.brokers().into_iter().filter(|node| core.contains(node)).collect();
    let partitions = servable(world, core);
    let id_of = |node: &NodeId| plan.machines[*node].config.node_id;
    let config = ProberConfig {
        brokers: brokers.iter().map(id_of).collect(),
        partitions: partitions.clone(),
        core: core.iter().map(id_of).collect(),
    };
    let probe = |world: &mut World, what: &str| {
        let prober = Prober::new(plan.luck, world.now(), &brokers, config.clone());
        let prober = world.add_client(Box::new(prober));
        demand_client(world, what, prober)
    };
    probe(world, "the healed nodes to form a cluster")?;
    if let Some((partition, replicas)) = reassignment(world, &config.brokers) {
        let mover = Mover::once(plan.luck, world.now(), &brokers, partition, replicas);
        let mover = world.add_client(Box::new(mover));
        demand_client(world, "the healed nodes to accept a reassignment", mover)?;
        probe(world, "the healed nodes to complete a reassignment")?;
    }
    // Whoever is recorded as leading a partition is let in, of any partition: clients are sent there.
    demand_all(world, "all leaders to be unfenced", |world| fenced_leader(world))?;
    if partitions.is_empty() {
        return Ok(());
    }
    world.hit(Point::CoreServes);
    let filler_max = 10;
    let config = ProducerConfig {
        producer: world.ledger.add_producer(true, filler_max),
        idempotent: true,
        acks: -1,
        api_version: 13,
        in_flight_max: 3,
        waits_for_old_leader: true,
        records: u32::try_from(partitions.len() * 4).expect("few partitions"),
        partitions,
        batch_records_max: 1,
        filler_max,
        pause_ms_max: 1,
    };
    let producer = world.add_client(Box::new(Producer::new(plan.luck, world.now(), &brokers, config)));
    demand_client(world, "the healed nodes to commit records", producer)
}

/// A reassignment from one healed broker to another, of a partition that keeps a replica on a broker that is not healed.
fn reassignment(world: &World, healed: &[BrokerId]) -> Option<(PartitionId, Vec<BrokerId>)> {
    let image = world.newest_image()?;
    world.replicas.partitions().iter().find_map(|truth| {
        let partition = truth.workload.filter(|it| !world.ledger.partitions[*it].is_transactional)?;
        let state = image.topic(&truth.name.topic)?.partitions.get(&truth.name.partition)?;
        let from = state.leader.filter(|id| healed.contains(id))?;
        let to = *healed.iter().find(|id| !state.replicas.contains(id))?;
        let is_degraded = state.replicas.iter().any(|id| !healed.contains(id) && !state.isr.contains(id));
        let replicas = state.replicas.iter().map(|id| if *id == from { to } else { *id });
        (is_degraded && state.adding.is_empty() && state.removing.is_empty())
            .then(|| (partition, replicas.collect()))
    })
}

/// Looks now and then what is `missing`, until nothing is.
pub(super) fn demand_all(
    world: &mut World,
    what: &str,
    missing: impl Fn(&mut World) -> Option<String>,
) -> Result<(), Violation> {
    let mut look_at = world.now();
    let is_done = |world: &mut World| {
        if world.now() < look_at {
            return false;
        }
        look_at = world.now().after_ms(LOOK_MS);
        missing(world).is_none()
    };
    demand(world, what, is_done, |world| missing(world).unwrap_or_default())
}

/// A partition without a leader although some replica may lead, as the newest metadata have it.
fn awaited_leader(world: &World) -> Option<String> {
    world.newest_image()?.topics().find_map(|topic| {
        let mut states = topic.partitions.iter();
        let (index, _) =
            states.find(|(_, it)| it.leader.is_none() && !(it.isr.is_empty() && it.elr.is_empty()))?;
        Some(format!("{}-{index} has no leader", topic.name))
    })
}

/// A partition that is led by somebody who is left out, as the newest metadata have it.
fn fenced_leader(world: &World) -> Option<String> {
    let newest = world.newest_image()?;
    newest.topics().find_map(|topic| {
        let led = topic.partitions.iter().filter_map(|(index, state)| Some((index, state.leader?)));
        let is_out = |id: &BrokerId| newest.brokers.get(id).is_none_or(|broker| broker.fenced);
        let (index, leader) = led.into_iter().find(|(_, leader)| is_out(leader))?;
        Some(format!("broker {leader} is recorded as the leader of {}-{index}, and is fenced", topic.name))
    })
}

/// A client must have done what it was made for.
fn demand_client(world: &mut World, what: &str, client: usize) -> Result<(), Violation> {
    demand(
        world,
        what,
        |world| world.clients().nth(client).is_some_and(|client| client.is_done()),
        |world| world.clients().nth(client).map(|client| client.describe()).unwrap_or_default(),
    )
}

/// Voters are found where the others look for them.
pub(super) fn voters_are_found(world: &mut World) -> Result<(), Violation> {
    demand(
        world,
        "the new addresses of the voters",
        |world| world.lost_voter().is_none(),
        |world| world.lost_voter().unwrap_or_default(),
    )
}

/// Each controller has said what it can do, however often its word was lost.
pub(super) fn controllers_are_registered(world: &mut World) -> Result<(), Violation> {
    fn missing(world: &World) -> Option<String> {
        let lacks = |machine: &Machine| {
            machine.process.as_ref().is_some_and(|process| process.node.lacks_controller_registration())
        };
        let node = world.machines.iter().position(lacks)?;
        Some(format!("n{node} is a controller that has not registered"))
    }
    demand(
        world,
        "the controllers to register",
        |world| missing(world).is_none(),
        |world| missing(world).unwrap_or_default(),
    )
}

/// Batches that were corrupted while another replica had them intact are repaired everywhere, without an operator.
pub(super) fn replicas_are_repaired(world: &mut World) -> Result<(), Violation> {
    if world.faults.corruptions.is_empty() {
        return Ok(());
    }
    // Only open logs are examined, and a node may still be restarting.
    replicas_agree(world)?;
    demand_all(world, "the repair of all replicas", |world| crate::checkers::repairs::unrepaired(world))
}

/// Every replica holds what was committed.
pub(super) fn replicas_agree(world: &mut World) -> Result<(), Violation> {
    wait_for_ready(world)?;
    demand_all(world, "the replicas to catch up", |world| {
        // A damaged log may never catch up. Waiting for it would keep the audit from the other partitions, so it is judged at once.
        let ledger = &world.ledger;
        world.replicas.lagging(|name| !ledger.is_damaged(Scope::partition(name)))
    })?;
    let names = world.replicas.partitions().iter().map(|truth| truth.name.clone());
    let damaged: Vec<_> = names.filter(|name| world.ledger.is_damaged(Scope::partition(name))).collect();
    for name in damaged {
        if let Some(sentence) = world.replicas.lagging(|other| *other == name) {
            world.ledger.raise_in(Check::Live, world.now(), &name, sentence);
        }
    }
    Ok(())
}
