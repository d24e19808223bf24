//! A replica on its node: what it is there for, what it takes in, and what it tells whom.

use alloc::vec;

use klamm_wire::batch::{BatchBuilder, Codec};

use super::super::sample::{led_alone, partition, settle, state};
use super::*;
use crate::config::{CleanupPolicy, FlushPolicy};
use crate::disk::StepDone;
use crate::edge::{ConnId, Effect};
use crate::image::LeaderRecovery;
use crate::job::{Job, JobDone};
use crate::log::facts_of;
use crate::replica::RoleChange;
use crate::testing::Stage;

/// Records at these offsets, as a leader of epoch 2 has placed them.
fn records(base_offset: Offset, count: i32) -> Bytes {
    let mut builder = BatchBuilder::new(Codec::None).base_offset(base_offset).leader_epoch(2);
    for _ in 0..count {
        builder.append(1_700_000_000_000, None, None, &[]);
    }
    builder.build().expect("small")
}

fn append(stage: &mut Stage, partition: &mut Partition, count: i32) {
    let batch = records(0, count);
    partition.append_own(&mut stage.cx(), batch.clone(), &facts_of(&batch));
}

fn ticket(connection: u64) -> Ticket {
    Ticket { connection: ConnId(connection), sequence: 0 }
}

/// Two replicas, led here.
fn two(isr: &[i32], leader_epoch: LeaderEpoch, partition_epoch: i32) -> PartitionState {
    PartitionState { replicas: vec![1, 2], isr: isr.to_vec(), leader_epoch, partition_epoch, ..state() }
}

fn has_fetched(stage: &mut Stage, partition: &mut Partition, fetch_offset: Offset) {
    let fetch = FollowerFetch { replica: 2, broker_epoch: -1, fetch_offset, log_start_offset: 0 };
    let end = partition.log.log_end_offset();
    partition.leader_mut().expect("it leads").on_fetch(stage.now.monotonic, fetch, end);
    partition.maybe_advance_high_watermark(&mut stage.cx());
}

/// Goal: what a node is for a partition follows the newest epoch it hears of. Method: the table of [`Role`].
#[test]
fn roles_follow_the_leader_epoch() {
    let mut stage = Stage::new(Config::default());
    let mut partition = partition(&mut stage, TopicConfig::default());
    let known = |partition: &Partition| {
        (partition.leadership(), partition.known_epoch(), partition.partition_epoch())
    };
    assert_eq!(known(&partition), (None, -1, -1));
    assert!(partition.become_leader(&mut stage.cx(), two(&[1, 2], 2, 5)));
    assert_eq!((known(&partition), partition.follower()), ((Some(2), 2, 5), None));
    assert!(!partition.become_leader(&mut stage.cx(), two(&[1], 2, 6)), "it leads already");
    assert_eq!((known(&partition), partition.leader().expect("it leads").isr()), ((Some(2), 2, 6), &[1][..]));
    assert_eq!(partition.proposed(), None);
    let unclean = PartitionState { recovery: LeaderRecovery::Recovering, ..two(&[1], 3, 7) };
    assert!(partition.become_leader(&mut stage.cx(), unclean));
    assert_eq!(partition.proposed(), Some((3, 7)), "it says at once that it holds all there is");
    let of_another =
        |epoch, partition_epoch| PartitionState { leader: Some(2), ..two(&[2], epoch, partition_epoch) };
    assert!(partition.become_follower(&mut stage.cx(), &of_another(4, 8)));
    assert!(!partition.become_follower(&mut stage.cx(), &of_another(4, 9)), "it follows already");
    assert_eq!((known(&partition), partition.leader()), ((None, 4, 9), None));
    assert_eq!(partition.follower().map(|follower| follower.leader), Some(Some(2)));
    assert!(partition.become_follower(&mut stage.cx(), &of_another(5, 10)));
    assert!(partition.become_leader(&mut stage.cx(), two(&[1], 6, 11)));
}

/// Goal: clients that believe in another epoch look for the leader again. Source: KIP-320.
#[test]
fn who_asks_learns_how_its_epoch_compares() {
    let mut stage = Stage::new(Config::default());
    let mut partition = led_alone(&mut stage, TopicConfig::default());
    let expected = [
        (-1, Ok(())),
        (1, Err(ErrorCode::FENCED_LEADER_EPOCH)),
        (2, Ok(())),
        (3, Err(ErrorCode::UNKNOWN_LEADER_EPOCH)),
    ];
    for (epoch, result) in expected {
        assert_eq!(partition.check_leader(epoch), result.map(|()| 2));
        assert_eq!(partition.check_replica(epoch), result);
    }
    let state = PartitionState { leader: Some(2), ..two(&[2], 2, 2) };
    partition.become_follower(&mut stage.cx(), &state);
    for (epoch, result) in expected {
        assert_eq!(partition.check_leader(epoch), Err(ErrorCode::NOT_LEADER_OR_FOLLOWER));
        assert_eq!(partition.check_replica(epoch), result, "a follower may be read from, too");
    }
    partition.reset_to(&mut stage.cx(), 0);
    assert_eq!(
        partition.check_replica(2),
        Err(ErrorCode::NOT_LEADER_OR_FOLLOWER),
        "there is nothing to read"
    );
}

/// Goal: a produce is acknowledged when its records are where it wants them: on this node, or on all in sync. Source: KIP-679;
/// Kafka: `Partition.checkEnoughReplicasReachOffset`.
#[test]
fn an_acknowledgement_waits_for_the_replicas_it_speaks_of() {
    let mut stage = Stage::new(Config::default());
    let mut partition =
        partition(&mut stage, TopicConfig { min_insync_replicas: 2, ..TopicConfig::default() });
    partition.become_leader(&mut stage.cx(), two(&[1, 2], 2, 1));
    append(&mut stage, &mut partition, 3);
    let acknowledged = |stage: &Stage, partition: &Partition| {
        [1, -1].map(|acks| partition.acknowledges(&stage.config, acks, 3))
    };
    for (acks, connection) in [(1, 1), (-1, 2)] {
        partition.wait_for_acknowledgement(acks, 3, ticket(connection));
    }
    assert_eq!(acknowledged(&stage, &partition), [None, None]);
    assert_eq!(partition.take_acknowledged(&stage.config), []);
    settle(&mut stage, &mut partition);
    assert_eq!(acknowledged(&stage, &partition), [Some(Ok(())), None]);
    assert_eq!(partition.take_acknowledged(&stage.config), [ticket(1)]);
    has_fetched(&mut stage, &mut partition, 2);
    assert_eq!(acknowledged(&stage, &partition), [Some(Ok(())), None]);
    has_fetched(&mut stage, &mut partition, 3);
    assert_eq!((partition.high_watermark(), partition.visible_end(&stage.config)), (3, 3));
    assert_eq!(acknowledged(&stage, &partition), [Some(Ok(())); 2]);
    assert_eq!(partition.take_acknowledged(&stage.config), [ticket(2)]);
    assert!(!partition.is_under_min_isr());
    partition.become_leader(&mut stage.cx(), two(&[1], 2, 2));
    assert!(partition.is_under_min_isr());
    let too_few = Some(Err(ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND));
    assert_eq!(acknowledged(&stage, &partition), [Some(Ok(())), too_few]);
    partition.become_follower(&mut stage.cx(), &PartitionState { leader: Some(2), ..two(&[2], 3, 3) });
    assert_eq!(acknowledged(&stage, &partition), [Some(Err(ErrorCode::NOT_LEADER_OR_FOLLOWER)); 2]);
}

/// Goal: who asks for no acknowledgement waits for the page cache only, and not for the sync that the others wait for.
#[test]
fn nobody_is_told_once_it_is_written() {
    let mut stage = Stage::new(Config::default());
    let synced = TopicConfig { flush_policy: FlushPolicy::Synced, ..TopicConfig::default() };
    let mut partition = led_alone(&mut stage, synced);
    append(&mut stage, &mut partition, 3);
    partition.wait_for_acknowledgement(0, 3, ticket(1));
    partition.wait_for_acknowledgement(1, 3, ticket(2));
    assert_eq!(partition.acknowledges(&stage.config, 0, 3), None);
    assert_eq!(partition.take_acknowledged(&stage.config), []);
    let effects = stage.effects().into_iter();
    let ops = effects.filter_map(|effect| if let Effect::Disk(op) = effect { Some(op) } else { None });
    let (syncs, writes): (Vec<_>, Vec<_>) = ops.partition(DiskOp::is_sync);
    let all_done = |op: &DiskOp| Ok(op.steps.iter().map(|_| StepDone::Done).collect());
    for write in writes {
        let done = all_done(&write);
        assert!(partition.on_disk(&mut stage.cx(), write, done).written);
    }
    assert_eq!(partition.log.recovery_point(), 0);
    assert_eq!(partition.acknowledges(&stage.config, 0, 3), Some(Ok(())));
    assert_eq!(partition.take_acknowledged(&stage.config), [ticket(1)]);
    for sync in syncs {
        let done = all_done(&sync);
        partition.on_disk(&mut stage.cx(), sync, done);
    }
    settle(&mut stage, &mut partition);
    assert_eq!(partition.take_acknowledged(&stage.config), [ticket(2)]);
}

/// Goal: what counts as held follows the flush policy as soon as that changes, and so does what is committed.
#[test]
fn other_settings_count_at_once() {
    let mut stage = Stage::new(Config::default());
    let synced = TopicConfig { flush_policy: FlushPolicy::Synced, ..TopicConfig::default() };
    let mut partition = partition(&mut stage, synced.clone());
    let alone = PartitionState { replicas: vec![1], isr: vec![1], ..state() };
    let written = TopicConfig { flush_policy: FlushPolicy::Written, ..synced.clone() };
    partition.apply_metadata(&mut stage.cx(), &alone, &written);
    append(&mut stage, &mut partition, 3);
    settle(&mut stage, &mut partition);
    assert_eq!((partition.high_watermark(), partition.log.recovery_point()), (3, 0));
    partition.apply_metadata(&mut stage.cx(), &alone, &synced);
    settle(&mut stage, &mut partition);
    assert_eq!(partition.log.recovery_point(), 3);
}

/// Goal: a new leader does not tell a high watermark that may lie below what its predecessor told. Source: KIP-207.
#[test]
fn a_high_watermark_is_current_once_it_has_reached_the_epoch() {
    let mut stage = Stage::new(Config::default());
    let mut partition = partition(&mut stage, TopicConfig::default());
    partition.become_leader(&mut stage.cx(), two(&[1, 2], 2, 1));
    assert!(partition.is_high_watermark_current());
    append(&mut stage, &mut partition, 3);
    settle(&mut stage, &mut partition);
    assert!(partition.is_high_watermark_current(), "what comes in the epoch does not matter");
    partition.become_leader(&mut stage.cx(), two(&[1, 2], 3, 2));
    assert!(!partition.is_high_watermark_current());
    has_fetched(&mut stage, &mut partition, 3);
    assert!(partition.is_high_watermark_current());
}

/// Goal: whoever waits is woken by what it waits for, once, and by the end of the leadership.
#[test]
fn everybody_waits_for_something() {
    let mut stage = Stage::new(Config::default());
    let mut partition = led_alone(&mut stage, TopicConfig::default());
    let wait = |partition: &mut Partition| {
        partition.wait_for_records(false, ticket(1));
        partition.wait_for_records(true, ticket(2));
        partition.wait_for_disk(ticket(3));
        partition.wait_for_low_watermark(ticket(4));
        partition.wait_for_acknowledgement(-1, 99, ticket(5));
        partition.wait_for_acknowledgement(1, 99, ticket(6));
        partition.wait_for_acknowledgement(0, 99, ticket(7));
    };
    wait(&mut partition);
    assert_eq!(partition.take_fetch_waiters(), [].into());
    append(&mut stage, &mut partition, 1);
    assert_eq!(
        partition.take_fetch_waiters(),
        [ticket(2)].into(),
        "a follower fetches what is not committed"
    );
    settle(&mut stage, &mut partition);
    assert_eq!(partition.take_fetch_waiters(), [ticket(1)].into());
    assert_eq!(partition.take_disk_waiters(), [ticket(3)].into());
    assert_eq!(partition.take_deletion_waiters(), [ticket(4)].into());
    wait(&mut partition);
    assert_eq!(partition.take_readers(), [1, 2].map(ticket).into());
    wait(&mut partition);
    assert_eq!(partition.take_all_waiters(), [1, 2, 3, 4, 5, 6, 7].map(ticket).into());
    assert_eq!(partition.take_all_waiters(), [].into());
    wait(&mut partition);
    (1..=4).for_each(|connection| partition.forget(ticket(connection)));
    assert_eq!(
        partition.take_all_waiters(),
        [5, 6, 7].map(ticket).into(),
        "a produce is answered whatever comes"
    );
}

/// Goal: a follower believes its leader as far as its own log goes, and what it was told with the first records of a new
/// beginning counts when those are there. Source: KAFKA-6361.
#[test]
fn a_follower_takes_over_its_leaders_marks() {
    let mut stage = Stage::new(Config::default());
    let mut partition = partition(&mut stage, TopicConfig::default());
    partition.become_follower(&mut stage.cx(), &PartitionState { leader: Some(2), ..two(&[2], 2, 1) });
    partition.log.append_as_follower(&mut stage.cx(), records(0, 4), 2).expect("it is empty");
    settle(&mut stage, &mut partition);
    partition.on_leader_marks(&mut stage.cx(), Marks { high_watermark: 9, log_start_offset: 1 });
    assert_eq!((partition.high_watermark(), partition.log.log_start_offset()), (4, 1));
    partition.on_leader_marks(&mut stage.cx(), Marks { high_watermark: 3, log_start_offset: 1 });
    assert_eq!(partition.high_watermark(), 4, "it never decreases");

    let begun = |partition: &mut Partition, stage: &mut Stage| {
        assert!(partition.follower().expect("it follows").truncating);
        partition.log.on_recovery_point_lowered(&mut stage.cx());
        let woken = settle(stage, partition);
        let woken = woken.iter().find(|woken| woken.truncated).expect("it was emptied");
        assert!(woken.readable && !partition.follower().expect("it follows").truncating);
        woken.lowered
    };
    partition.reset_to(&mut stage.cx(), 2);
    assert!(begun(&mut partition, &mut stage), "what was committed is gone");
    assert_eq!(partition.high_watermark(), 2);
    partition.reset_to(&mut stage.cx(), 20);
    assert!(!begun(&mut partition, &mut stage));
    let marks = Marks { high_watermark: 22, log_start_offset: 20 };
    partition.begin_with(&mut stage.cx(), 19, records(19, 4), 2, marks);
    assert!(!begun(&mut partition, &mut stage));
    assert_eq!((partition.log.log_start_offset(), partition.log.log_end_offset()), (20, 23));
    assert_eq!(partition.high_watermark(), 22);
    partition.truncate_to(&mut stage.cx(), 22);
    assert!(partition.follower().expect("it follows").truncating && partition.log.is_being_cut());
}

/// Goal: a follower that may hold what a tombstone has deleted which is gone here begins anew. Source: the module text of
/// `klamm_core::log::compaction`.
#[test]
fn who_has_missed_tombstones_begins_anew() {
    let mut stage = Stage::new(Config::default());
    let cleanup_policy = CleanupPolicy { delete: false, compact: true };
    let mut partition = partition(&mut stage, TopicConfig { cleanup_policy, ..TopicConfig::default() });
    partition.become_follower(&mut stage.cx(), &PartitionState { leader: Some(2), ..two(&[2], 2, 1) });
    partition.log.begin_copy(&mut stage.cx(), &records(0, 4), 4);
    partition.log.append_as_follower(&mut stage.cx(), records(0, 4), 2).expect("it is empty");
    partition.become_leader(&mut stage.cx(), two(&[1], 3, 2));
    let fetch =
        |fetch_offset| FollowerFetch { replica: 2, broker_epoch: -1, fetch_offset, log_start_offset: 0 };
    assert!(partition.must_begin_anew(&stage.config, fetch(3)));
    assert!(!partition.must_begin_anew(&stage.config, fetch(4)));
}

/// Goal: the quorum decides who leads the metadata log.
#[test]
fn the_metadata_log_is_led_as_the_quorum_says() {
    let mut stage = Stage::new(Config::default());
    let mut partition = partition(&mut stage, TopicConfig::default());
    partition.lead_quorum(&mut stage.cx(), 4);
    assert_eq!((partition.leadership(), partition.known_epoch()), (Some(4), 4));
    append(&mut stage, &mut partition, 1);
    settle(&mut stage, &mut partition);
    assert_eq!(partition.high_watermark(), 0, "it is not for the log to say");
    assert!(partition.raise_high_watermark(&mut stage.cx(), 1));
    assert!(!partition.raise_high_watermark(&mut stage.cx(), 1));
    partition.end_quorum_leadership();
    assert_eq!((partition.leadership(), partition.known_epoch()), (None, -1));
}

/// Goal: a compaction looks into what it has read, and goes on with what was found there.
#[test]
fn a_compaction_goes_from_the_disk_to_a_job_and_back() {
    let mut stage = Stage::new(Config::default());
    let cleanup_policy = CleanupPolicy { delete: false, compact: true };
    let config = TopicConfig { cleanup_policy, segment_bytes: 1, ..TopicConfig::default() };
    let mut partition = led_alone(&mut stage, config);
    let record = |base_offset| {
        let mut builder = BatchBuilder::new(Codec::None).base_offset(base_offset).leader_epoch(2);
        builder.append(1_700_000_000_000, Some(b"key"), Some(b"value"), &[]);
        builder.build().expect("small")
    };
    for base_offset in 0..3 {
        let batch = record(base_offset);
        partition.append_own(&mut stage.cx(), batch.clone(), &facts_of(&batch));
        settle(&mut stage, &mut partition);
    }
    partition.compact(&mut stage.cx());
    let mut jobs = 0;
    // Both old segments are read, for their keys.
    for base_offset in 0..2 {
        let read = stage.effects().into_iter().find_map(|effect| match effect {
            Effect::Disk(op) => Some(op),
            _ => None,
        });
        let read = read.expect("a segment is read");
        partition.on_disk(&mut stage.cx(), read, Ok(vec![StepDone::Read(record(base_offset))]));
        for effect in stage.effects() {
            let Effect::Job(job) = effect else { continue };
            let JobDone::Compacted(outcome) = job.run() else { panic!("{job:?}") };
            let Job::Compact { began, .. } = job else { panic!("{job:?}") };
            partition.on_compaction_job(&mut stage.cx(), began, outcome);
            jobs += 1;
        }
    }
    assert_eq!(jobs, 2);
}

/// Goal: a deposed leader that learns a lower `min.insync.replicas` learns the election with it, and commits nothing.
#[test]
fn state_and_settings_are_applied_together() {
    let mut stage = Stage::new(Config::default());
    let strict = TopicConfig { min_insync_replicas: 2, ..TopicConfig::default() };
    let lenient = TopicConfig { min_insync_replicas: 1, ..TopicConfig::default() };
    let mut partition = partition(&mut stage, strict.clone());
    let led = partition.apply_metadata(&mut stage.cx(), &two(&[1], 2, 5), &strict);
    assert_eq!(led, RoleChange::Leads { is_new: true });
    append(&mut stage, &mut partition, 3);
    settle(&mut stage, &mut partition);
    assert_eq!(partition.high_watermark(), 0);

    let mut deposed = partition.clone();
    let successor = PartitionState { leader: Some(2), ..two(&[2], 3, 6) };
    let followed = deposed.apply_metadata(&mut stage.cx(), &successor, &lenient);
    assert_eq!((followed, deposed.high_watermark()), (RoleChange::Follows { is_new: true }, 0));

    // A state that is older than the one from AlterPartition is skipped, but its settings apply.
    let kept = partition.apply_metadata(&mut stage.cx(), &two(&[1, 2], 2, 4), &lenient);
    assert_eq!((kept, partition.config(), partition.high_watermark()), (RoleChange::None, &lenient, 3));
}
