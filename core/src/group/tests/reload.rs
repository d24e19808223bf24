//! A coordinator dies in the middle of something, and another one goes on from the log.

use super::consumers::joining;
use super::*;
use crate::group::records::Record;
use crate::group::{consumer, share, streams as streams_group};

/// Goal: members of a stable group do not notice that their coordinator is another one.
#[test]
fn a_stable_group_goes_on() {
    let mut shard = Shard::new();
    let (ids, generation) = shard.stable_group(2);
    shard.commit_offset(&ids[0], generation, 5);
    shard.restart();
    assert_eq!(shard.state(), "Stable".into());
    for (index, id) in ids.iter().enumerate() {
        assert_eq!(shard.heartbeat(id, generation), ErrorCode::NONE);
        let ticket = shard.send_sync(id, generation, &[]);
        let part = shard.synced(ticket).expect("it is in the log").assignment;
        assert_eq!(part, format!("part {index}").into_bytes());
    }
    assert_eq!(shard.offset(), Some(5));
    assert_eq!(shard.commit_offset(&ids[1], generation, 6), ErrorCode::NONE);
    let again = shard.join(&Joining::of(&ids[1]));
    assert_eq!((again.generation_id, &again.leader), (generation, &ids[0]));
}

/// Goal: sessions begin anew: nobody is blamed for the time without a coordinator, and the silent expire.
#[test]
fn sessions_begin_anew() {
    let mut shard = Shard::new();
    let (ids, generation) = shard.stable_group(2);
    shard.pass(9999);
    shard.restart();
    shard.pass(9999);
    assert_eq!(shard.heartbeat(&ids[0], generation), ErrorCode::NONE);
    shard.pass(1);
    assert_eq!(shard.heartbeat(&ids[1], generation), ErrorCode::UNKNOWN_MEMBER_ID);
    assert_eq!(shard.heartbeat(&ids[0], generation), ErrorCode::REBALANCE_IN_PROGRESS);
}

/// Goal: what was only begun is forgotten: members of the generation before go on in it, newcomers begin anew.
#[test]
fn a_rebalance_that_has_begun_is_forgotten() {
    let mut shard = Shard::new();
    let (ids, generation) = shard.stable_group(1);
    let newcomer = shard.member_id();
    shard.send_join(&Joining::of(&newcomer));
    assert_eq!(shard.state(), "PreparingRebalance".into());
    shard.restart();
    assert_eq!(shard.heartbeat(&ids[0], generation), ErrorCode::NONE);
    assert_eq!(shard.join(&Joining::of(&newcomer)).error_code, ErrorCode::UNKNOWN_MEMBER_ID);
}

/// Goal: a generation that was never assigned is forgotten. Its members join again, and the next generation
/// is not below the one they had.
#[test]
fn a_generation_that_was_not_assigned_is_forgotten() {
    let mut shard = Shard::new();
    let (mut ids, generation) = shard.stable_group(1);
    ids.push(shard.member_id());
    let newcomer = shard.send_join(&Joining::of(&ids[1]));
    shard.join(&Joining::of(&ids[0]));
    assert_eq!(shard.joined(newcomer).expect("both are here").generation_id, generation + 1);
    shard.restart();
    assert_eq!(shard.heartbeat(&ids[0], generation + 1), ErrorCode::ILLEGAL_GENERATION);
    let begun = shard.join(&Joining::of(&ids[0]));
    assert_eq!(begun.generation_id, generation + 1);
    assert_eq!(shard.heartbeat(&ids[1], generation + 1), ErrorCode::UNKNOWN_MEMBER_ID);
}

/// Goal: an empty group keeps its generation and its offsets.
#[test]
fn an_empty_group_goes_on_counting() {
    let mut shard = Shard::new();
    let (ids, generation) = shard.stable_group(1);
    shard.commit_offset(&ids[0], generation, 5);
    shard.leave(&[(&ids[0], None)]);
    shard.restart();
    let group = shard.describe();
    assert_eq!((group.group_state, group.protocol_type), ("Empty".into(), "consumer".into()));
    assert_eq!(shard.offset(), Some(5));
    let (_, next) = shard.stable_group(1);
    assert_eq!(next, generation + 2, "leaving was a generation of its own");
}

/// Goal: with several assignors in the log's group only the chosen one is known, which must be enough to go
/// on, also with members that say more.
#[test]
fn a_group_with_several_protocols_goes_on() {
    let mut shard = Shard::new();
    let id = shard.member_id();
    let joining = Joining::of(&id).protocols(&["range", "sticky"]);
    let generation = shard.join(&joining).generation_id;
    shard.sync_all(core::slice::from_ref(&id), generation);
    shard.restart();
    assert_eq!(shard.heartbeat(&id, generation), ErrorCode::NONE);
    let begun = shard.join(&joining);
    assert_eq!((begun.error_code, begun.generation_id), (ErrorCode::NONE, generation + 1));
}

/// Goal: a group that is larger than the limit of the new coordinator shrinks, and no other.
#[test]
fn a_group_that_is_too_large_begins_a_rebalance() {
    let mut shard = Shard::new();
    let (ids, generation) = shard.stable_group(2);
    shard.stage.config.group_max_size = 2;
    shard.restart();
    assert_eq!(shard.heartbeat(&ids[0], generation), ErrorCode::NONE);
    shard.stage.config.group_max_size = 1;
    shard.restart();
    assert_eq!(shard.heartbeat(&ids[0], generation), ErrorCode::REBALANCE_IN_PROGRESS);
}

/// Goal: a tombstone ends a group, but not one that got new offsets behind it.
#[test]
fn offsets_behind_a_tombstone_make_a_simple_group() {
    let mut shard = Shard::new();
    shard.commit_offset("", -1, 5);
    let group = Record::Group { group: GROUP.into(), value: None };
    shard.log.insert(0, GroupShard::encode(&group));
    shard.restart();
    assert_eq!((shard.offset(), shard.state()), (Some(5), "Empty".into()));
    shard.log.push(GroupShard::encode(&group));
    shard.restart();
    assert_eq!((shard.offset(), shard.state()), (Some(5), "Empty".into()), "nothing is lost by it");
}

/// Goal: an empty classic group that has become one of another protocol does not come back when the log has forgotten that one.
#[test]
fn a_group_that_has_changed_leaves_nothing_behind() {
    let join: [fn(&mut Shard) -> ErrorCode; 2] =
        [|shard| shard.beat(joining("a")).error_code, |shard| shard.hear(streams::joining("a")).0.error_code];
    for join in join {
        let mut shard = Shard::of_streams();
        shard.stage.config.group_initial_rebalance_delay_ms = 0;
        let (ids, _) = shard.stable_group(1);
        shard.leave(&[(&ids[0], None)]);
        assert_eq!(join(&mut shard), ErrorCode::NONE);
        shard.pass(50_000);
        assert_eq!(shard.delete_group(), Some(ErrorCode::NONE), "its member was silent");
        shard.log = shard.compacted();
        shard.log.retain(|(_, value)| value.is_some());
        shard.restart();
        assert_eq!(shard.hosted.committed(), &GroupShard::new(SHARD));
    }
}

/// Goal: a coordinator that stops leading waits for nobody any more, of whatever protocol.
#[test]
fn no_deadline_stays_behind() {
    let join: [fn(&mut Shard) -> ErrorCode; 3] = [
        |shard| shard.beat(joining("a")).error_code,
        |shard| shard.share_beat("a", 0).error_code,
        |shard| shard.hear(streams::joining("a")).0.error_code,
    ];
    for join in join {
        let mut shard = Shard::of_streams();
        shard.stage.config.group_streams_initial_rebalance_delay_ms = 3000;
        assert_eq!(join(&mut shard), ErrorCode::NONE);
        assert!(shard.stage.next_deadline().is_some());
        let machine = shard.hosted.written().clone();
        machine.on_unloaded(&mut shard.hosted.soft, &mut shard.stage.cx());
        assert_eq!(shard.stage.next_deadline(), None);
    }
}

/// Goal: the end of something that was never there makes no group, of whatever protocol.
#[test]
fn tombstones_alone_make_no_group() {
    let (group, member) = (Str::from(GROUP), Str::from("a"));
    let tombstones = [
        Record::Consumers { group: group.clone(), change: consumer::Change::Target(member.clone(), None) },
        Record::Shares { group: group.clone(), change: share::Change::Target(member.clone(), None) },
        Record::Streams { group, change: streams_group::Change::Target(member, None) },
    ];
    for tombstone in tombstones {
        let mut shard = Shard::new();
        shard.log.push(GroupShard::encode(&tombstone));
        shard.restart();
        assert_eq!(shard.hosted.committed(), &GroupShard::new(SHARD));
    }
}

/// Goal: what a log gives to two members is with the one it names last, and with nobody else. Method: what one member has, once
/// more under the name of another.
#[test]
fn what_a_log_gives_twice_is_with_one_member() {
    let mut consumers = Shard::of_consumers(3);
    for member in ["a", "b"] {
        assert_eq!(consumers.beat(joining(member)).error_code, ErrorCode::NONE);
    }
    for mut shard in [consumers, Shard::of_stream_pair()] {
        let under_another_name = |(key, value): &(Option<Bytes>, Option<Bytes>)| {
            let mut record = GroupShard::decode(key.as_ref(), value.as_ref())?;
            let (Record::Consumers { change: consumer::Change::Current(member, Some(_)), .. }
            | Record::Streams { change: streams_group::Change::Current(member, Some(_)), .. }) = &mut record
            else {
                return None;
            };
            (&**member == "a").then(|| *member = "b".into())?;
            Some(record)
        };
        let record = shard.log.iter().rev().find_map(under_another_name).expect("it has something");
        shard.log.push(GroupShard::encode(&record));
        shard.restart();
        shard.hosted.committed().check();
    }
}

/// Goal: a group whose own epoch is lost goes on from that of its assignment. Below that, nobody who joins would be assigned anything.
#[test]
fn a_group_is_in_the_epoch_of_its_assignment_at_least() {
    use crate::group::{consumer, streams};

    let mut consumers = consumer::ConsumerGroup::default();
    consumers
        .apply(&consumer::Change::TargetEpoch(Some(consumer::TargetEpoch { epoch: 9, timestamp: None })));
    let mut streams = streams::StreamsGroup::default();
    streams.apply(&streams::Change::TargetEpoch(Some((9, None))));
    assert_eq!((consumers.epoch, streams.epoch), (9, 9));
}

/// Goal: a log that was compacted and has lost its end after that is taken as it is. What was replaced is gone then, and so is what
/// has replaced it, so a group may lack any of its records. Method: every end of the compacted log of a group of each new kind.
#[test]
fn a_compacted_log_may_have_lost_its_end() {
    let join: [fn(&mut Shard, &str) -> ErrorCode; 2] = [
        |shard, member| shard.share_beat(member, 0).error_code,
        |shard, member| shard.beat(joining(member)).error_code,
    ];
    for join in join {
        let mut whole = Shard::of_consumers(3);
        for member in ["m0", "m1", "m2"] {
            assert_eq!(join(&mut whole, member), ErrorCode::NONE);
        }
        let log = whole.compacted();
        assert!(log.len() < whole.log.len(), "something was replaced");
        for end in 0..=log.len() {
            let mut shard = Shard::of_consumers(3);
            shard.log = log[..end].to_vec();
            shard.restart();
            assert_eq!(join(&mut shard, "m3"), ErrorCode::NONE, "after {end} of {} records", log.len());
        }
    }
}
