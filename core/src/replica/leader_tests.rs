//! The leader's decisions about who is in sync, one by one.

use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::ErrorCode;
use klamm_wire::messages::alter_partition_response::PartitionData;

use crate::image::{LeaderRecovery, PartitionState};
use crate::replica::leader::{Altered, FollowerFetch, Leader};
use crate::replica::sample::{fetched, stage, state};
use crate::testing::Stage;
use crate::types::{BrokerId, Offset};

/// `replica.lag.time.max.ms`.
const LAG_MS: i64 = 30_000;

fn fetch(replica: BrokerId, fetch_offset: Offset) -> FollowerFetch {
    FollowerFetch { replica, broker_epoch: -1, fetch_offset, log_start_offset: 0 }
}

/// Whom the leader wants in the ISR.
fn proposed(leader: &Leader) -> Option<Vec<BrokerId>> {
    leader.proposal().map(|proposal| proposal.isr.iter().map(|(id, _)| *id).collect())
}

fn is_in_maximal_isr(stage: &Stage, leader: &Leader, replica: BrokerId) -> bool {
    leader.is_in_maximal_isr(&stage.config, replica)
}

/// Goal: what is committed is on everybody in sync, and on whoever may join at any time. Source: KIP-497.
#[test]
fn the_high_watermark_waits_for_the_isr_and_for_who_may_join_it() {
    let (mut stage, mut leader) = stage();
    assert_eq!(leader.committed_end(&stage.cx(), 60, 1), Some(-1), "nobody has fetched");
    for (replica, end) in [(2, 30), (3, 40), (4, 50), (5, 10)] {
        fetched(&stage, &mut leader, replica, end, 0);
    }
    leader.on_fetch(stage.now.monotonic, fetch(5, 10), 10);
    assert_eq!(leader.committed_end(&stage.cx(), 60, 1), Some(10), "5 has caught up and is about to join");
    stage.image.brokers.get_mut(&5).expect("registered").fenced = true;
    assert_eq!(leader.committed_end(&stage.cx(), 60, 1), Some(30), "it may not join");
    stage.image.brokers.get_mut(&5).expect("registered").fenced = false;
    stage.advance_ms(LAG_MS + 1000);
    assert_eq!(leader.committed_end(&stage.cx(), 60, 1), Some(30), "it has lagged for too long");
    assert_eq!(leader.committed_end(&stage.cx(), 20, 1), Some(20), "the leader counts, too");
}

/// Whether the high watermark waits for replica 5, when the members of the ISR have fetched up to `end`.
fn waits_for_five(stage: &mut Stage, leader: &mut Leader, end: Offset) -> bool {
    for replica in 2..=4 {
        leader.on_fetch(stage.now.monotonic, fetch(replica, end), end);
    }
    leader.committed_end(&stage.cx(), end, 1) != Some(end)
}

/// Goal: a new replica does not delay commits while it copies the log, even if the leader's clock has only just started.
#[test]
fn a_replica_that_has_never_caught_up_delays_no_commit() {
    let (mut stage, mut leader) = stage();
    assert!(stage.now.monotonic < crate::time::Timestamp::default().after_ms(LAG_MS));
    assert!(!waits_for_five(&mut stage, &mut leader, 1_000), "before its first fetch");
    for offset in (0..1_000).step_by(100) {
        leader.on_fetch(stage.now.monotonic, fetch(5, offset), 1_000);
        assert!(!waits_for_five(&mut stage, &mut leader, 1_000), "at offset {offset}");
    }
    leader.on_fetch(stage.now.monotonic, fetch(5, 1_000), 1_010);
    assert!(waits_for_five(&mut stage, &mut leader, 1_010), "it is only one fetch behind now");
}

/// Goal: a follower that was caught up seconds ago, and comes back far behind, does not delay commits. Method: it is removed from
/// the ISR, restarts, or truncates its log.
#[test]
fn a_follower_that_returns_far_behind_delays_no_commit() {
    for (was_in_isr, broker_epoch, offset) in [(true, -1, 100), (false, 0, 100), (false, -1, 40)] {
        let (mut stage, mut leader) = stage();
        if was_in_isr {
            let isr = vec![1, 2, 3, 4, 5];
            leader.on_state(&stage.cx(), PartitionState { partition_epoch: 2, isr, ..state() });
        }
        leader.on_fetch(stage.now.monotonic, fetch(5, 100), 100);
        leader.on_state(&stage.cx(), PartitionState { partition_epoch: 3, ..state() });
        stage.advance_ms(5_000);
        for offset in (offset..10_000).step_by(1_000) {
            leader.on_fetch(stage.now.monotonic, FollowerFetch { broker_epoch, ..fetch(5, offset) }, 10_000);
            assert!(!waits_for_five(&mut stage, &mut leader, 10_000), "{was_in_isr} {broker_epoch} {offset}");
        }
    }
}

/// Goal: whatever makes a follower outside the ISR fall behind, commits wait for a few of its fetches, not for the whole copy.
#[test]
fn commits_wait_for_a_bounded_number_of_fetches_outside_the_isr() {
    let (mut stage, mut leader) = stage();
    leader.on_fetch(stage.now.monotonic, fetch(5, 100), 100);
    let delaying = (100..1_000).filter(|offset| {
        leader.on_fetch(stage.now.monotonic, fetch(5, *offset), 10_000);
        waits_for_five(&mut stage, &mut leader, 10_000)
    });
    assert_eq!(delaying.count(), 4);
}

/// Goal: nothing is committed by fewer than `min.insync.replicas`, and nobody asks for more than there are. Source: KIP-966.
#[test]
fn too_few_in_sync_commit_nothing() {
    let (mut stage, mut leader) = stage();
    for replica in 2..=5 {
        fetched(&stage, &mut leader, replica, 30, 0);
    }
    assert_eq!(leader.committed_end(&stage.cx(), 60, 4), Some(30));
    assert_eq!(leader.committed_end(&stage.cx(), 60, 5), None);
    assert_eq!([-1, 0, 2, 9].map(|min| leader.effective_min_isr(min)), [0, 0, 2, 5]);
}

/// Goal: a follower joins when it has everything that may be committed, and can be used. Source: KAFKA-7128, KIP-841, KIP-903.
#[test]
fn a_follower_joins_once_it_has_all_that_may_be_committed() {
    let (mut stage, _) = stage();
    let mut leader = Leader::new(&stage.cx(), state(), 50);
    assert_eq!((leader.node_id(), leader.epoch()), (1, 1));
    assert_eq!(
        (leader.epoch_start_offset(), leader.is_follower(5), leader.is_follower(6)),
        (50, true, false)
    );
    assert!(!leader.maybe_expand(&stage.cx(), 6, 0, 0), "no replica");
    assert!(!leader.maybe_expand(&stage.cx(), 5, 0, 0), "it has not fetched");
    fetched(&stage, &mut leader, 5, 49, 0);
    assert!(!leader.maybe_expand(&stage.cx(), 5, 0, 40), "the leader before may have committed up to 50");
    fetched(&stage, &mut leader, 5, 50, 0);
    assert!(!leader.maybe_expand(&stage.cx(), 5, 0, 51));
    let registration = stage.image.brokers.get_mut(&5).expect("registered");
    (registration.epoch, registration.fenced) = (8, true);
    assert!(!leader.maybe_expand(&stage.cx(), 5, 0, 50), "it is fenced");
    stage.image.brokers.get_mut(&5).expect("registered").fenced = false;
    leader.on_fetch(stage.now.monotonic, FollowerFetch { broker_epoch: 7, ..fetch(5, 50) }, 100);
    assert!(!leader.maybe_expand(&stage.cx(), 5, 0, 50), "it fetched in an earlier life");
    leader.on_fetch(stage.now.monotonic, FollowerFetch { broker_epoch: 8, ..fetch(5, 50) }, 100);
    assert!(!is_in_maximal_isr(&stage, &leader, 5));
    assert!(!leader.maybe_expand(&stage.cx(), 5, 1, 50), "it has what was deleted");
    assert!(leader.maybe_expand(&stage.cx(), 5, 0, 50));

    stage.image.brokers.get_mut(&1).expect("registered").epoch = 4;
    assert_eq!(leader.proposal().expect("one").isr, [(1, 0), (2, -1), (3, -1), (4, -1), (5, 8)]);
    assert!(is_in_maximal_isr(&stage, &leader, 5), "the controller may have recorded it already");
    assert_eq!((leader.isr().len(), leader.maximal_isr_size(&stage.config)), (4, 5));
    assert!(!leader.maybe_expand(&stage.cx(), 5, 0, 50), "one proposal at a time");
}

/// Goal: who is in sync is not proposed again.
#[test]
fn a_member_of_the_isr_does_not_join_it() {
    let (mut stage, mut leader) = stage();
    fetched(&stage, &mut leader, 2, 100, 0);
    assert!(!leader.maybe_expand(&stage.cx(), 2, 0, 50));
    assert_eq!(leader.proposal(), None);
}

/// Goal: a follower lags if for `replica.lag.time.max.ms` it had not what the leader had when it fetched before. Source:
/// Kafka's `Replica.updateFetchStateOrThrow`.
#[test]
fn who_has_not_caught_up_for_long_leaves_the_isr() {
    let (mut stage, mut leader) = stage();
    stage.advance_ms(LAG_MS);
    assert!(!leader.maybe_shrink(&stage.cx(), 100), "to the day");
    // 2 has everything; 3 what there was when it fetched before; 4 never quite.
    leader.on_fetch(stage.now.monotonic, fetch(2, 100), 100);
    leader.on_fetch(stage.now.monotonic, fetch(3, 90), 100);
    leader.on_fetch(stage.now.monotonic, fetch(4, 90), 100);
    stage.advance_ms(1);
    leader.on_fetch(stage.now.monotonic, fetch(3, 100), 150);
    leader.on_fetch(stage.now.monotonic, fetch(4, 99), 150);
    assert!(leader.maybe_shrink(&stage.cx(), 150));
    assert_eq!(proposed(&leader), Some(vec![1, 2, 3]));
    assert!(is_in_maximal_isr(&stage, &leader, 4), "until the controller has said so");
    assert!(!is_in_maximal_isr(&stage, &leader, 5), "nobody wants it there");
    assert!(!leader.maybe_shrink(&stage.cx(), 150), "one proposal at a time");
}

/// Goal: an idle partition loses nobody.
#[test]
fn who_has_everything_does_not_lag() {
    let (mut stage, mut leader) = stage();
    for replica in 2..=4 {
        fetched(&stage, &mut leader, replica, 100, 0);
    }
    stage.advance_ms(LAG_MS * 2);
    assert!(!leader.maybe_shrink(&stage.cx(), 100));
    assert!(leader.maybe_shrink(&stage.cx(), 101));
    assert_eq!(proposed(&leader), Some(vec![1]));
}

/// Goal: a proposal stands until it is recorded or overtaken, and what is older than that changes nothing.
#[test]
fn metadata_settles_a_proposal() {
    let (mut stage, mut leader) = stage();
    fetched(&stage, &mut leader, 5, 100, 0);
    assert!(leader.maybe_expand(&stage.cx(), 5, 0, 100));
    leader.on_state(&stage.cx(), PartitionState { partition_epoch: 0, isr: vec![1], ..state() });
    assert_eq!(leader.isr(), [1, 2, 3, 4], "that was before");
    leader.on_state(&stage.cx(), state());
    assert_eq!(proposed(&leader), Some(vec![1, 2, 3, 4, 5]), "nothing has happened to it");
    let reassigned =
        PartitionState { partition_epoch: 2, replicas: vec![1, 2, 6], isr: vec![1, 2], ..state() };
    leader.on_state(&stage.cx(), reassigned);
    assert_eq!((leader.proposal(), leader.partition_epoch(), leader.isr()), (None, 2, &[1, 2][..]));
    assert_eq!(leader.followers().map(|(id, _)| id).collect::<Vec<_>>(), [2, 6]);
}

/// Goal: what the controller answers counts if it is about this leadership and newer than what is known; after an error the
/// proposal is dropped only if it can not have been recorded.
#[test]
fn an_answer_settles_a_proposal_or_asks_for_another_try() {
    let answer = |error_code, leader_epoch, partition_epoch| PartitionData {
        error_code,
        leader_epoch,
        partition_epoch,
        isr: vec![1, 2, 3, 4, 5],
        ..PartitionData::default()
    };
    let after = |answer: PartitionData| {
        let (mut stage, mut leader) = stage();
        fetched(&stage, &mut leader, 5, 100, 0);
        assert!(leader.maybe_expand(&stage.cx(), 5, 0, 100));
        let altered = leader.on_altered(&stage.cx(), &answer);
        (altered, leader.proposal().is_some(), leader.isr().len(), leader.partition_epoch())
    };
    assert_eq!(after(answer(ErrorCode::NONE, 1, 2)), (Altered::Settled, false, 5, 2));
    assert_eq!(after(answer(ErrorCode::NONE, 1, 1)), (Altered::Settled, true, 4, 1), "known already");
    assert_eq!(after(answer(ErrorCode::NONE, 2, 2)), (Altered::Settled, true, 4, 1), "of another leader");
    assert_eq!(after(answer(ErrorCode::INELIGIBLE_REPLICA, 1, 2)), (Altered::Settled, false, 4, 1));
    assert_eq!(after(answer(ErrorCode::FENCED_LEADER_EPOCH, 1, 2)), (Altered::Settled, true, 4, 1));
    assert_eq!(after(answer(ErrorCode::NOT_CONTROLLER, 1, 2)), (Altered::Retry, true, 4, 1));
}

/// Goal: after an unclean election the leader says at once that it holds all there is.
#[test]
fn an_uncleanly_elected_leader_recovers_at_once() {
    let (mut stage, _) = stage();
    let state = PartitionState { recovery: LeaderRecovery::Recovering, isr: vec![1], ..state() };
    let leader = Leader::new(&stage.cx(), state, 0);
    let proposal = leader.proposal().expect("one");
    assert_eq!((&proposal.isr[..], proposal.recovery), (&[(1, -1)][..], LeaderRecovery::Recovered));
}

/// Goal: who may hold what a tombstone that is gone has deleted begins anew, once for what is missing. Source: the module
/// text of `klamm_core::log::compaction`.
#[test]
fn who_has_missed_a_tombstone_begins_anew_once() {
    let (stage, mut leader) = stage();
    let mut must =
        |replica, offset, dropped| leader.must_begin_anew(&stage.config, fetch(replica, offset), dropped);
    assert!(must(5, 49, 50));
    assert!(!must(5, 50, 50), "it has passed them");
    assert!(!must(2, 20, 50), "it is in sync");
    assert!(!must(6, 20, 50), "it is no replica");
    assert!(!must(5, 0, 50), "it has nothing");
    assert!(!must(5, 20, 50), "all it has was copied since");
    assert!(must(5, 20, 60), "more is missing since then");
    assert!(!must(5, 0, 60));
    let next_life = FollowerFetch { broker_epoch: 9, ..fetch(5, 20) };
    assert!(leader.must_begin_anew(&stage.config, next_life, 60), "its disk may be back at an older state");
}

/// Goal: an empty replica begins where its leader does, unless it may be elected: that one has had all that is committed, and
/// would lead without it. Source: seed 770120931417 of clusters.
#[test]
fn who_has_nothing_begins_with_the_leader_unless_it_may_lead_next() {
    let (stage, mut leader) = stage();
    let must = |leader: &Leader, replica, log_start_offset, start| {
        let fetch = FollowerFetch { log_start_offset, ..fetch(replica, 51) };
        leader.must_have_all(&stage.config, fetch, start)
    };
    assert!(must(&leader, 5, 51, 50));
    assert!(!must(&leader, 5, 51, 51), "nothing lies between");
    assert!(!must(&leader, 5, 50, 40), "it holds a record");
    assert!(!must(&leader, 2, 51, 50), "it is in sync");
    let (mut stage, _) = self::stage();
    leader.on_state(&stage.cx(), PartitionState { partition_epoch: 2, elr: vec![5], ..state() });
    assert!(!must(&leader, 5, 51, 50), "it is an eligible leader replica");
}

/// Goal: what waits for all followers waits for those that live.
#[test]
fn all_have_passed_what_the_slowest_that_lives_has() {
    let (mut stage, mut leader) = stage();
    for (replica, end) in [(2, 30), (3, 40), (4, 50)] {
        fetched(&stage, &mut leader, replica, end, 0);
    }
    assert_eq!(leader.passed_by_all(&stage.image), 0, "5 has not fetched");
    stage.image.brokers.get_mut(&5).expect("registered").fenced = true;
    assert_eq!(leader.passed_by_all(&stage.image), 30);
}
