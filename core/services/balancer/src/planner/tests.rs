//! Properties of plans for generated clusters. `KLAMM_SEEDS` raises the number of clusters.

use std::collections::BTreeSet;

use klamm_common::rng::Rng;
use klamm_common::types::BrokerId;

use super::{Goal, Plan, PlanError, Request, Scope, plan};
use crate::model::{Broker, Disk, Model, Partition, Replica, Totals};

const MIB: u64 = 1 << 20;

#[derive(Clone, Copy, Debug)]
struct Shape {
    brokers: i32,
    /// The brokers that have replicas.
    used: i32,
    racks: i32,
    disks: usize,
    topics: u64,
    partitions: u64,
    factor: usize,
    is_uniform: bool,
    /// Whether the replicas of a partition are in different racks.
    is_spread: bool,
}

const PLAIN: Shape = Shape {
    brokers: 5,
    used: 3,
    racks: 0,
    disks: 1,
    topics: 1,
    partitions: 60,
    factor: 3,
    is_uniform: true,
    is_spread: false,
};

fn generate(shape: Shape, rng: &mut Rng) -> Model {
    let disk = |index| Disk { path: format!("/data/{index}").into(), ..Disk::default() };
    let broker = |id: i32| Broker {
        id,
        rack: (shape.racks > 0).then(|| format!("rack-{}", id % shape.racks).into()),
        is_online: true,
        disks: (0..shape.disks).map(disk).collect(),
        ..Broker::default()
    };
    let mut model = Model { brokers: (0..shape.brokers).map(broker).collect(), partitions: Vec::new() };
    for topic in 0..shape.topics {
        let (topic, scale) = (format!("topic-{topic:05}"), 1 << rng.below(6));
        for index in 0..shape.partitions as i32 {
            let size = if shape.is_uniform { 100 * MIB } else { scale * (20 + rng.below(80)) * MIB };
            let bytes_in = if shape.is_uniform { 0 } else { size / 1_000 * rng.below(3) };
            let replicas = place(shape, rng);
            let (topic, leader, bytes_out) = (topic.as_str().into(), Some(replicas[0].broker), 2 * bytes_in);
            model.partitions.push(Partition {
                topic,
                index,
                replicas,
                leader,
                size,
                bytes_in,
                bytes_out,
                ..Partition::default()
            });
        }
    }
    model
}

fn place(shape: Shape, rng: &mut Rng) -> Vec<Replica> {
    let mut replicas: Vec<Replica> = Vec::new();
    while replicas.len() < shape.factor {
        let broker = rng.below(shape.used as u64) as i32;
        let collides = |it: &Replica| {
            it.broker == broker || (shape.is_spread && (it.broker - broker) % shape.racks == 0)
        };
        if !replicas.iter().any(collides) {
            let disk = Some(rng.below(shape.disks as u64).min(rng.below(shape.disks as u64)) as usize);
            replicas.push(Replica { broker, disk, is_in_sync: true, is_offline: false });
        }
    }
    replicas
}

fn for_all(count: u64, property: impl Fn(u64, &mut Rng)) {
    let count = std::env::var("KLAMM_SEEDS").ok().and_then(|it| it.parse().ok()).unwrap_or(count);
    (0..count).for_each(|seed| property(seed, &mut Rng::new(seed)));
}

/// Any cluster with limits that are sometimes too tight, and any request.
fn any_case(rng: &mut Rng) -> (Model, Request) {
    let brokers = 3 + rng.below(6) as i32;
    let shape = Shape {
        brokers,
        used: 3 + rng.below(brokers as u64 - 2) as i32,
        racks: rng.below(4) as i32,
        disks: 1 + rng.below(2) as usize,
        topics: 1 + rng.below(4),
        partitions: 1 + rng.below(12),
        factor: 1 + rng.below(3) as usize,
        is_uniform: false,
        is_spread: false,
    };
    let mut model = generate(shape, rng);
    let loads = model.loads();
    let mean = loads.iter().map(|load| load.bytes).sum::<u64>() / brokers as u64;
    for (broker, load) in model.brokers.iter_mut().zip(&loads) {
        for (disk, (_, used)) in broker.disks.iter_mut().zip(&load.disks) {
            disk.capacity = Some((mean * (15 + rng.below(30)) / 10 / shape.disks as u64).max(*used));
        }
    }
    let mut request = Request::default();
    request.goals.extend(Goal::WITHIN_BROKERS);
    request.thresholds.replicas_max =
        (model.partitions.len() * shape.factor / brokers as usize) as u32 + 2 + rng.below(20) as u32;
    match rng.below(5) {
        0 => (request.scope, request.drain) = (Scope::Required, [0].into()),
        1 => request.fill = [brokers - 1].into(),
        2 => {
            request.replication_factors =
                [(model.partitions[0].topic.clone(), 1 + rng.below(3) as usize)].into()
        }
        _ => {}
    }
    (model, request)
}

fn ids<const N: usize>(ids: [BrokerId; N]) -> BTreeSet<BrokerId> {
    ids.into()
}

fn assert_balanced(model: &Model, brokers: usize, context: &str) {
    let loads = model.loads();
    for counts in
        [loads.iter().map(|it| it.replicas).collect::<Vec<_>>(), loads.iter().map(|it| it.leaders).collect()]
    {
        let mean = counts.iter().sum::<u64>() as f64 / brokers as f64;
        let is_near = |count: &u64| (*count as f64 - mean).abs() <= mean * 0.100_001;
        assert!(counts[..brokers].iter().all(is_near), "{context}: {counts:?}");
    }
}

#[test]
fn hard_goals_hold_after_every_plan() {
    let planned = std::cell::Cell::new(0);
    for_all(100, |seed, rng| {
        let (model, request) = any_case(rng);
        let moves = match plan(&model, &request) {
            Ok(plan) => plan.moves,
            Err(PlanError::Impossible { partitions, .. }) => {
                return assert!(!partitions.is_empty(), "seed {seed}");
            }
            Err(error) => panic!("seed {seed}: {error}"),
        };
        planned.set(planned.get() + 1);
        let after = model.after(&moves);
        for ((broker, old), new) in model.brokers.iter().zip(model.loads()).zip(after.loads()) {
            let capacity = broker.disk_capacity().unwrap();
            let arriving: u64 =
                moves.iter().filter(|it| it.destinations().any(|id| id == broker.id)).map(|it| it.size).sum();
            assert!(
                old.bytes + arriving <= capacity,
                "seed {seed}: a disk overflows in some order of the moves"
            );
            let tolerated = |old: u64| if request.scope == Scope::Cluster { 0 } else { old };
            assert!(new.bytes <= tolerated(old.bytes).max(capacity * 8 / 10), "seed {seed}");
            assert!(
                new.replicas <= tolerated(old.replicas).max(request.thresholds.replicas_max.into()),
                "seed {seed}"
            );
            assert!(!request.drain.contains(&broker.id) || new.replicas == 0, "seed {seed}");
        }
        let rack = |id: BrokerId| model.brokers[id as usize].rack.clone().unwrap_or(id.to_string().into());
        let usable = (0..model.brokers.len() as i32).filter(|id| !request.drain.contains(id));
        let racks = usable.map(rack).collect::<BTreeSet<_>>().len();
        for (old, new) in model.partitions.iter().zip(&after.partitions) {
            let factor = request.replication_factors.get(&old.topic).copied().unwrap_or(old.replicas.len());
            assert_eq!(BTreeSet::from_iter(new.brokers()).len(), factor, "seed {seed}");
            let spread = |it: &Partition| it.brokers().into_iter().map(rack).collect::<BTreeSet<_>>().len();
            let least = if request.scope == Scope::Cluster { factor } else { spread(old) };
            assert!(spread(new) >= least.min(racks), "seed {seed}: {new:?}");
        }
        assert!(moves.iter().all(|it| !it.reason.is_empty()), "seed {seed}");
    });
    assert!(planned.get() >= 50, "only {} clusters had a plan", planned.get());
}

#[test]
fn a_second_plan_is_empty() {
    for_all(100, |seed, rng| {
        let (mut model, request) = any_case(rng);
        // On nearly full disks, a first plan can make the room that a second one uses.
        let disks = model.brokers.iter_mut().flat_map(|broker| &mut broker.disks);
        disks.for_each(|disk| disk.capacity = disk.capacity.map(|bytes| bytes * 8));
        let Ok(first) = plan(&model, &request) else { return };
        let second =
            plan(&model.after(&first.moves), &request).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        assert_eq!(second.moves, [], "seed {seed}");
    });
}

#[test]
fn growing_copies_the_fewest_replicas_that_balance_the_cluster() {
    for_all(20, |seed, rng| {
        let (used, factor) = (3 + rng.below(3) as i32, 1 + rng.below(3) as usize);
        let shape = Shape {
            used,
            brokers: used + 1 + rng.below(3) as i32,
            factor,
            partitions: 80 + rng.below(40),
            ..PLAIN
        };
        let model = generate(shape, rng);
        let moves = plan(&model, &Request::default()).unwrap().moves;
        assert_balanced(&model.after(&moves), shape.brokers as usize, &format!("seed {seed}"));
        let (total, brokers) = (shape.partitions * factor as u64, shape.brokers as u64);
        let (low, high) = ((total * 9).div_ceil(brokers * 10), total * 11 / (brokers * 10));
        let loads = model.loads();
        let missing: u64 = loads.iter().map(|load| low.saturating_sub(load.replicas)).sum();
        let surplus: u64 = loads.iter().map(|load| load.replicas.saturating_sub(high)).sum();
        assert_eq!(Totals::of(&moves).copies, missing.max(surplus), "seed {seed}");
    });
}

#[test]
fn growing_with_uneven_partitions_copies_little_more_than_the_disks_need() {
    let goals = vec![Goal::ReplicaDistribution, Goal::LeaderReplicaDistribution, Goal::DiskUsageDistribution];
    for_all(10, |seed, rng| {
        let model = generate(Shape { topics: 10, partitions: 12, is_uniform: false, ..PLAIN }, rng);
        let Plan { moves, goals, .. } =
            plan(&model, &Request { goals: goals.clone(), ..Request::default() }).unwrap();
        assert!(goals.iter().all(|it| it.holds_after), "seed {seed}: {goals:?}");
        let needed = model.loads().iter().map(|load| load.bytes).sum::<u64>() / 5 * 2 * 9 / 10;
        let moved = Totals::of(&moves).bytes;
        assert!(moved <= needed * 12 / 10, "seed {seed}: {moved} bytes for {needed}");
    });
}

#[test]
fn draining_copies_only_the_replicas_of_the_drained_brokers() {
    for_all(10, |seed, rng| {
        let model = generate(Shape { used: 5, topics: 5, partitions: 12, is_uniform: false, ..PLAIN }, rng);
        let request = Request { scope: Scope::Required, drain: ids([3, 4]), ..Request::default() };
        let moves = plan(&model, &request).unwrap().moves;
        assert_eq!(
            Totals::of(&moves).bytes,
            model.loads()[3..].iter().map(|load| load.bytes).sum::<u64>(),
            "seed {seed}"
        );
        assert_balanced(&model.after(&moves), 3, &format!("seed {seed}"));
    });
}

#[test]
fn impossible_requests_name_the_constraint_and_the_partitions() {
    let mut model = generate(Shape { racks: 2, partitions: 12, ..PLAIN }, &mut Rng::new(1));
    let error = |model: &Model, request: Request| plan(model, &request).unwrap_err().to_string();
    let text = error(&model, Request { drain: ids([0, 3, 4]), ..Request::default() });
    assert!(
        text.starts_with("too few brokers for replication factor 3; available: 1,2 (topic-00000-0, "),
        "{text}"
    );
    assert!(text.ends_with("and 2 more)"), "{text}");
    let text = error(&model, Request { goals: vec![Goal::RackAware], ..Request::default() });
    assert!(
        text.starts_with("RackAwareGoal cannot be met: there are fewer usable racks than replicas ("),
        "{text}"
    );
    assert_eq!(error(&model, Request { fill: ids([9]), ..Request::default() }), "broker 9 does not exist");
    model.partitions[0].min_insync_replicas = Some(2);
    let replication_factors = [("topic-00000".into(), 1)].into();
    let text = error(&model, Request { replication_factors, ..Request::default() });
    assert_eq!(text, "the replication factor would be below min.insync.replicas=2 (topic-00000-0)");
    model.brokers.iter_mut().for_each(|broker| broker.disks[0].capacity = Some(800 * MIB));
    assert!(error(&model, Request::default()).starts_with("DiskCapacityGoal cannot be met: "));
}

#[test]
fn a_full_disk_is_relieved_without_balancing() {
    let mut model = generate(Shape { partitions: 10, ..PLAIN }, &mut Rng::new(1));
    model.brokers[1].disks[0].capacity = Some(1_000 * MIB);
    let moves = plan(
        &model,
        &Request { scope: Scope::Required, goals: vec![Goal::DiskCapacity], ..Request::default() },
    )
    .unwrap()
    .moves;
    assert_eq!(model.after(&moves).loads()[1].replicas, 8);
    assert!(
        moves.len() == 2 && moves.iter().all(|it| &*it.reason == "broker 1 exceeds its limit for disk usage"),
        "{moves:?}"
    );
}

#[test]
fn disks_within_a_broker_are_balanced_and_drained() {
    let model = generate(Shape { brokers: 3, disks: 3, ..PLAIN }, &mut Rng::new(1));
    let request = Request { scope: Scope::Disks, goals: Goal::WITHIN_BROKERS.to_vec(), ..Request::default() };
    let after = model.after(&plan(&model, &request).unwrap().moves);
    assert!(
        after.loads().iter().flat_map(|load| &load.disks).all(|(replicas, _)| (18..=22).contains(replicas))
    );
    let moves =
        plan(&after, &Request { drain_disks: [(1, "/data/0".into())].into(), ..request }).unwrap().moves;
    assert_eq!(moves.len() as u64, after.loads()[1].disks[0].0);
    assert_eq!(after.after(&moves).loads()[1].disks[0], (0, 0));
}

#[test]
fn a_demoted_broker_leads_nothing_and_no_data_moves() {
    let model = generate(Shape { used: 5, ..PLAIN }, &mut Rng::new(1));
    let moves = plan(&model, &Request { scope: Scope::Leaders, demote: ids([4]), ..Request::default() })
        .unwrap()
        .moves;
    assert_eq!((Totals::of(&moves).copies, model.after(&moves).loads()[4].leaders), (0, 0));
}

#[test]
fn a_concentrated_topic_is_spread() {
    let mut model = generate(
        Shape { brokers: 8, used: 8, topics: 8, partitions: 8, factor: 1, ..PLAIN },
        &mut Rng::new(1),
    );
    for (index, partition) in model.partitions.iter_mut().enumerate() {
        (partition.replicas[0].broker, partition.leader) = (index as i32 / 8, Some(index as i32 / 8));
    }
    let after = model.after(&plan(&model, &Request::default()).unwrap().moves);
    for partitions in after.partitions.chunks(8) {
        assert!(
            (0..8).all(|id| partitions.iter().filter(|it| it.leader == Some(id)).count() <= 3),
            "{partitions:?}"
        );
    }
    assert_balanced(&after, 8, "the counts");
}

/// Prints the times. Run it with `cargo test --release -p klamm-balancer large_clusters -- --ignored --nocapture`.
#[test]
#[ignore = "a benchmark"]
#[allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "it measures time")]
fn large_clusters_are_planned() {
    for (brokers, topics) in [(10, 200), (100, 2_000)] {
        let shape =
            Shape { brokers, topics, partitions: 34, racks: 5, is_uniform: false, is_spread: true, ..PLAIN };
        let drain =
            Request { scope: Scope::Required, drain: (0..brokers / 5).collect(), ..Request::default() };
        for (name, used, request) in
            [("grow by a quarter", brokers * 4 / 5, Request::default()), ("drain a fifth", brokers, drain)]
        {
            let model = generate(Shape { used, ..shape }, &mut Rng::new(1));
            let (replicas, started) = (model.partitions.len() * 3, std::time::Instant::now());
            let mut request = request;
            request.thresholds.replicas_max = 100_000;
            let plan = plan(&model, &request).unwrap();
            let (elapsed, totals) = (started.elapsed(), Totals::of(&plan.moves));
            println!(
                "{brokers} brokers, {replicas} replicas, {name}: {elapsed:.2?}, {} replicas to copy",
                totals.copies
            );
            // A drain moves no other replicas, so it can leave the later soft goals unmet.
            let is_due = |goal| request.scope == Scope::Cluster || goal <= Goal::DiskUsageDistribution;
            assert!(plan.goals.iter().all(|it| it.holds_after || !is_due(it.goal)), "{:?}", plan.goals);
        }
    }
}

#[test]
fn racks_are_repaired_only_with_the_given_destinations() {
    let model = generate(Shape { brokers: 6, used: 4, racks: 3, ..PLAIN }, &mut Rng::new(1));
    let receivers = |destinations| {
        let moves =
            plan(&model, &Request { fill: [4].into(), destinations, ..Request::default() }).unwrap().moves;
        moves.iter().flat_map(|change| change.destinations()).collect::<BTreeSet<_>>()
    };
    assert!(receivers([].into()).len() > 1);
    assert_eq!(receivers([4].into()), [4].into());
}
