//! The stop check against a model, and the quorum after a disk replacement.

use alloc::collections::BTreeSet;
use alloc::string::ToString as _;
use alloc::vec;
use alloc::vec::Vec;

use klamm_common::types::BrokerId;
use klamm_wire::{Str, Uuid};
use proptest::prelude::*;
use proptest::sample::subsequence;

use crate::admin::{QuorumDescription, QuorumReplica};
use crate::for_all::for_all;
use crate::operations::quorum::{Liveness, current_replica, replacement};
use crate::operations::safety::{PartitionView, Reason, StopCheck};

fn replica(id: BrokerId, disk: u8, last_fetch_ms: i64) -> QuorumReplica {
    let directory_id = Uuid([disk; 16]);
    QuorumReplica { id, directory_id, log_end_offset: 50, last_fetch_ms, last_caught_up_ms: last_fetch_ms }
}

/// Five nodes, of which the first `voters` vote and node 1 leads. The `dead` ones fetched just before the first response.
fn quorum(voters: BrokerId, dead: &[BrokerId], now_ms: i64) -> QuorumDescription {
    let node = |id| {
        replica(
            id,
            1,
            if id == 1 {
                now_ms
            } else if dead.contains(&id) {
                999
            } else {
                now_ms - 1
            },
        )
    };
    QuorumDescription {
        leader: 1,
        leader_epoch: 3,
        high_watermark: 50,
        voters: (1..=voters).map(node).collect(),
        observers: (voters + 1..=5).map(node).collect(),
        ..QuorumDescription::default()
    }
}

fn liveness(voters: BrokerId, dead: &[BrokerId]) -> Liveness {
    let mut liveness = Liveness::new(quorum(voters, dead, 1_000));
    liveness.update(quorum(voters, dead, 1_600));
    liveness
}

fn view<'a>(topic: &'a Str, replicas: &'a [BrokerId], isr: &'a [BrokerId], min: usize) -> PartitionView<'a> {
    PartitionView { topic, partition: 0, replicas, isr, elr: &[], min_insync_replicas: Some(min) }
}

fn codes(reasons: &[Reason]) -> Vec<&'static str> {
    reasons.iter().map(Reason::code).collect()
}

/// Goal: once dead brokers are fenced, the answer is yes exactly if the quorum and the node's partitions stay writable.
/// Before they are fenced it is no. No reason names a topic.
#[test]
fn the_answer_matches_a_model() {
    let partition = subsequence(vec![1, 2, 3, 4, 5], 1..=4).prop_flat_map(|replicas| {
        (subsequence(replicas.clone(), 1..=replicas.len()), Just(replicas), 1..=3_usize)
    });
    let cases = (1..=5, 1..=5, subsequence(vec![2, 3, 4, 5], 0..=2), prop::collection::vec(partition, 0..3));
    for_all(cases, |(node, voters, dead, partitions)| {
        let (topic, liveness) = (Str::from("secret"), liveness(voters, &dead));
        let views = || partitions.iter().map(|(isr, replicas, min)| view(&topic, replicas, isr, *min));
        let runs = |id: &BrokerId| *id != node && !dead.contains(id);
        let has_quorum = 2 * (1..=voters).filter(runs).count() > (1..=voters).count();
        let are_writable = partitions
            .iter()
            .filter(|(isr, ..)| isr.contains(&node))
            .all(|(isr, replicas, min)| isr.iter().filter(|id| runs(id)).count() >= replicas.len().min(*min));
        let active = (1..=5).filter(|id| !dead.contains(id)).collect();
        let mut check = StopCheck::new(node, Some(&liveness), active);
        let reasons = check.reasons(views());
        assert_eq!(reasons.is_empty(), has_quorum && are_writable, "{reasons:?}");
        assert!(reasons.iter().all(|reason| !reason.to_string().contains("secret")));

        check.accept_downtime = true;
        let avoidable: Vec<_> = reasons.into_iter().filter(|reason| !reason.is_unavoidable()).collect();
        assert_eq!(check.reasons(views()), avoidable);

        check.active_brokers = (1..=5).collect();
        assert_eq!(codes(&check.reasons(views())).contains(&"unresponsive_brokers"), !dead.is_empty());
    });
}

/// Goal: missing or stale information is never a yes.
#[test]
fn missing_information_is_a_reason() {
    let (topic, all) = (Str::from("t"), BTreeSet::from([1, 2, 3]));
    let healthy = view(&topic, &[1, 2, 3], &[1, 2, 3], 2);
    let live = liveness(3, &[]);
    let check = StopCheck::new(2, Some(&live), all.clone());
    assert_eq!(check.reasons([healthy]), []);
    assert_eq!(codes(&StopCheck::new(2, None, all.clone()).reasons([healthy])), ["no_active_controller"]);
    let changed = |change: fn(&mut StopCheck<'_>)| {
        let mut changed = check.clone();
        change(&mut changed);
        changed
    };
    assert_eq!(codes(&changed(|it| it.metadata_end = Some(49)).reasons([healthy])), ["stale_metadata"]);
    assert_eq!(codes(&changed(|it| it.hidden_topics = 1).reasons([healthy])), ["hidden_topics"]);
    assert_eq!(
        codes(&check.reasons([PartitionView { min_insync_replicas: None, ..healthy }])),
        ["unknown_min_isr"]
    );
    assert_eq!(codes(&check.reasons([PartitionView { isr: &[], elr: &[2], ..healthy }])), ["offline"]);
    let restarted = changed(|it| it.silent_brokers = BTreeSet::from([3]));
    assert_eq!(restarted.reasons([healthy]), [Reason::UnresponsiveBrokers(vec![3])]);

    let mut new_leader = live.clone();
    new_leader.update(QuorumDescription { leader_epoch: 4, ..quorum(3, &[], 9_000) });
    let mut behind = live.clone();
    let mut response = quorum(3, &[], 1_700);
    response.voters[2].log_end_offset = 49;
    behind.update(response);
    for unproven in [Liveness::new(quorum(3, &[], 1_000)), new_leader, behind] {
        let reasons = StopCheck::new(2, Some(&unproven), all.clone()).reasons([healthy]);
        assert_eq!(codes(&reasons), ["unresponsive_brokers", "quorum_at_risk"]);
    }
}

/// Goal: a node on a new disk does not count as a voter; after the repair its old directory is ignored.
#[test]
fn voters_are_matched_by_directory() {
    let mut swapped = quorum(3, &[3], 1_600);
    swapped.observers.push(replica(3, 2, 1_599));
    assert_eq!(replacement(&swapped, 3), Some(&replica(3, 2, 1_599)));
    let mut live = Liveness::new(quorum(3, &[3], 1_000));
    live.update(swapped);
    assert_eq!((live.lagging_voters(), live.is_current(3)), (vec![3], true));
    assert_eq!((live.survives_removal_of(3), live.survives_removal_of(2)), (true, false));
    assert_eq!(
        codes(&StopCheck::new(2, Some(&live), BTreeSet::from([1, 2, 3])).reasons([])),
        ["quorum_at_risk"]
    );

    let mut repaired = quorum(3, &[], 1_600);
    repaired.observers.push(replica(3, 2, 500));
    assert_eq!((replacement(&repaired, 3), current_replica(&repaired, 3)), (None, Some(&repaired.voters[2])));
}

/// Source: seed 1003 of the workload `operator`.
#[test]
fn fetches_from_before_the_leaders_clock_was_set_back_prove_nothing() {
    let described = |now_ms| {
        let mut quorum = quorum(3, &[], now_ms);
        quorum.observers.extend([replica(4, 2, 500_000), replica(6, 1, 500_000)]);
        quorum
    };
    let mut liveness = Liveness::new(described(1_000));
    liveness.update(described(1_600));

    assert!(liveness.is_complete([4, 5]));
    assert!(!liveness.is_current(6));
}
