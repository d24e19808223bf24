//! Plans for generated clusters.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use alloc::{format, vec};

use klamm_common::types::{BrokerId, TopicPartition};
use proptest::prelude::*;
use proptest::sample::subsequence;

use crate::for_all::for_all;
use crate::operations::placement::{Assignment, Layout, TooFewBrokers};

fn name(topic: usize, partition: usize) -> TopicPartition {
    TopicPartition { topic: format!("t{topic}").into(), partition: i32::try_from(partition).expect("small") }
}

/// Up to 8 brokers in up to `racks` racks, with up to 60 partitions on the first few of them.
fn layouts(racks: u8) -> impl Strategy<Value = Layout> {
    (1..=8, 1..=8).prop_flat_map(move |(brokers, used): (BrokerId, BrokerId)| {
        let holders: Vec<BrokerId> = (1..=brokers.min(used)).collect();
        let replicas = subsequence(holders.clone(), 1..=holders.len().min(4)).prop_shuffle();
        let partitions = prop::collection::vec((0..4_usize, replicas), 0..60);
        (prop::collection::vec(0..=racks, 8), partitions).prop_map(move |(racks, partitions)| {
            let racks = (1..=brokers).zip(racks).filter(|(_, rack)| *rack > 0);
            let partitions = partitions.into_iter().enumerate();
            Layout {
                racks: racks.map(|(id, rack)| (id, format!("r{rack}").into())).collect(),
                eligible: (1..=brokers).collect(),
                partitions: partitions.map(|(at, (topic, replicas))| (name(topic, at), replicas)).collect(),
            }
        })
    })
}

/// The layout after a plan. Checks what holds for every plan.
fn applied(layout: &Layout, plan: &Assignment) -> Layout {
    let mut after = layout.clone();
    for (name, replicas) in plan {
        let before = after.partitions.insert(name.clone(), replicas.clone()).expect("the partition exists");
        assert_ne!(before, *replicas);
        assert_eq!(
            replicas.iter().collect::<BTreeSet<_>>().len(),
            before.len(),
            "{name}: replication factor"
        );
        assert!(replicas.iter().all(|id| before.contains(id) || layout.eligible.contains(id)));
    }
    after
}

fn racks_of<'a>(layout: &Layout, brokers: impl IntoIterator<Item = &'a BrokerId>) -> usize {
    brokers.into_iter().map(|id| layout.racks.get(id)).collect::<BTreeSet<_>>().len()
}

fn loads(layout: &Layout) -> Vec<usize> {
    let load = |id| layout.partitions.values().filter(|replicas| replicas.contains(id)).count();
    layout.eligible.iter().map(load).collect()
}

fn copies(layout: &Layout, plan: &Assignment) -> usize {
    let added = |(name, to): (_, &Vec<BrokerId>)| {
        to.iter().filter(|id| !layout.partitions[name].contains(id)).count()
    };
    plan.iter().map(added).sum()
}

/// Goal: draining copies exactly the broker's replicas and keeps the rack spread where it can, or names the partitions that
/// need more brokers.
#[test]
fn draining_moves_only_the_replicas_of_the_broker() {
    for_all(layouts(3), |mut layout| {
        layout.eligible.remove(&1);
        let held = || layout.partitions.iter().filter(|(_, replicas)| replicas.contains(&1));
        let stuck: Vec<_> =
            held().filter(|(_, it)| it.len() > layout.eligible.len()).map(|(name, _)| name.clone()).collect();
        let plan = match layout.drain(1) {
            Ok(plan) => plan,
            Err(refusal) => return assert_eq!(refusal, TooFewBrokers(stuck)),
        };
        assert!(stuck.is_empty());
        assert!(applied(&layout, &plan).partitions.values().all(|replicas| !replicas.contains(&1)));
        assert_eq!((plan.len(), copies(&layout, &plan)), (held().count(), held().count()));
        for (name, before) in held() {
            let kept = racks_of(&layout, before.iter().filter(|id| **id != 1));
            assert_eq!(racks_of(&layout, &plan[name]), racks_of(&layout, &layout.eligible).min(kept + 1));
        }
    });
}

/// Goal: without racks, replica counts end within one of each other, with the smallest possible number of copies.
#[test]
fn balancing_is_even_and_minimal() {
    for_all(layouts(0), |layout| {
        let plan = layout.balance();
        let (before, after) = (loads(&layout), loads(&applied(&layout, &plan)));
        let total: usize = before.iter().sum();
        let (floor, ceiling) = (total / before.len(), total.div_ceil(before.len()));
        assert!(after.iter().all(|load| (floor..=ceiling).contains(load)), "{after:?}");
        let excess: usize = before.iter().map(|load| load.saturating_sub(ceiling)).sum();
        let deficit: usize = before.iter().map(|load| floor.saturating_sub(*load)).sum();
        assert_eq!(copies(&layout, &plan), excess.max(deficit));
    });
}

/// Goal: every partition ends in as many racks as possible, brokers of one rack end even, and a second run changes nothing.
#[test]
fn balancing_spreads_over_racks_and_is_stable() {
    for_all(layouts(3), |layout| {
        let after = applied(&layout, &layout.balance());
        let racks = racks_of(&layout, &layout.eligible);
        for replicas in after.partitions.values() {
            assert_eq!(racks_of(&layout, replicas), racks.min(replicas.len()), "{replicas:?}");
        }
        let loads: Vec<_> = after.eligible.iter().map(|id| after.racks.get(id)).zip(loads(&after)).collect();
        for (rack, load) in &loads {
            assert!(loads.iter().all(|(other, its)| other != rack || its.abs_diff(*load) <= 1), "{loads:?}");
        }
        assert_eq!(after.balance(), Assignment::new());
    });
}

/// Goal: a new broker gets its share of every topic and of the leaders; a drained broker's load is shared by the others.
#[test]
fn topics_and_leaders_are_shared() {
    let replicas = |at: usize| [vec![1, 2, 3], vec![2, 3, 1], vec![3, 1, 2]][at % 3].clone();
    let partitions = (0..3).flat_map(|topic| (0..12).map(move |at| (name(topic, at), replicas(at))));
    let layout =
        Layout { racks: BTreeMap::new(), eligible: (1..=6).collect(), partitions: partitions.collect() };
    let mut after = applied(&layout, &layout.balance());
    for id in 1..=6 {
        assert_eq!(
            after.partitions.values().filter(|replicas| replicas[0] == id).count(),
            6,
            "leaders of {id}"
        );
        for topic in ["t0", "t1", "t2"] {
            let held = after.partitions.iter().filter(|(name, it)| &*name.topic == topic && it.contains(&id));
            assert!((5..=7).contains(&held.count()), "{topic} on {id}");
        }
    }
    after.eligible.remove(&6);
    let drained = loads(&applied(&after, &after.drain(6).expect("five brokers remain")));
    assert!(drained.iter().all(|load| (20..=23).contains(load)), "{drained:?}");
}
