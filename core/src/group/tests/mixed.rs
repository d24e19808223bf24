//! Groups whose members speak both protocols while their clients are changed one by one.

use klamm_wire::messages::ConsumerProtocolAssignment;
use klamm_wire::messages::consumer_protocol_assignment::TopicPartition as Given;
use klamm_wire::messages::consumer_protocol_subscription::TopicPartition as Owned;

use super::consumers::{joining, joining_as, leaving};
use super::*;
use crate::config::MigrationPolicy;
use crate::group::subscription;

/// Partitions of `t` that a member of the classic protocol says it owns.
fn owning(partitions: &[i32]) -> Bytes {
    let owned = Owned { topic: "t".into(), partitions: partitions.to_vec() };
    let message = ConsumerProtocolSubscription {
        topics: vec!["t".into()],
        owned_partitions: vec![owned],
        ..ConsumerProtocolSubscription::default()
    };
    let mut bytes = BytesMut::new();
    bytes.put_i16(1);
    bytes.put_slice(&message.to_bytes(1).expect("it fits"));
    bytes.freeze()
}

fn giving(partitions: &[i32]) -> Bytes {
    let given = Given { topic: "t".into(), partitions: partitions.to_vec() };
    subscription::write_assignment(&owning(&[]), vec![given])
}

fn read(assignment: &Bytes) -> Vec<i32> {
    let topics = subscription::assignment(assignment).expect("it can be read").assigned_partitions;
    topics.into_iter().flat_map(|topic| topic.partitions).collect()
}

impl Joining {
    fn owning(self, partitions: &[i32]) -> Self {
        Self { protocols: vec![("range".into(), owning(partitions))], ..self }
    }
}

impl Shard {
    /// Two members of the classic protocol, each with two of four partitions: their ids, and the generation.
    fn classic_pair(&mut self) -> (Vec<Str>, i32) {
        self.stage.config.group_initial_rebalance_delay_ms = 0;
        let ids = vec![self.member_id(), self.member_id()];
        let generation = self.join_all(&ids)[0].generation_id;
        self.assign(&ids, generation, &[&[0, 1], &[2, 3]]);
        (ids, generation)
    }

    /// The leader, which is the first one, assigns.
    fn assign(&mut self, ids: &[Str], generation: i32, parts: &[&[i32]]) {
        let assignments = ids
            .iter()
            .zip(parts)
            .map(|(id, part)| SyncGroupRequestAssignment { member_id: id.clone(), assignment: giving(part) });
        let request = SyncGroupRequest {
            group_id: GROUP.into(),
            generation_id: generation,
            member_id: ids[0].clone(),
            protocol_type: Some("consumer".into()),
            protocol_name: Some("range".into()),
            assignments: assignments.collect(),
            ..SyncGroupRequest::default()
        };
        let ticket = self.ticket();
        self.submit(Some(ticket), Command::Sync(5, request));
        assert_eq!(self.synced(ticket).expect("it leads").error_code, ErrorCode::NONE);
        for (id, part) in ids.iter().zip(parts).skip(1) {
            assert_eq!(self.given(id, generation), **part);
        }
    }

    /// What a SyncGroup brings.
    fn given(&mut self, id: &str, generation: i32) -> Vec<i32> {
        let ticket = self.send_sync(id, generation, &[]);
        let synced = self.synced(ticket).expect("the answer does not wait");
        assert_eq!(synced.error_code, ErrorCode::NONE);
        read(&synced.assignment)
    }

    /// Joins again with what it owns, and asks what it may consume: the generation, and that.
    fn rejoin(&mut self, id: &Str, owned: &[i32]) -> (i32, Vec<i32>) {
        let joined = self.join(&Joining::of(id).owning(owned));
        assert_eq!(joined.error_code, ErrorCode::NONE);
        assert!(joined.members.is_empty() && joined.leader != *id, "nobody leads");
        let (kind, protocol) = (joined.protocol_type.as_deref(), joined.protocol_name.as_deref());
        assert_eq!((&joined.member_id, kind, protocol), (id, Some("consumer"), Some("range")));
        (joined.generation_id, self.given(id, joined.generation_id))
    }

    fn policy(&mut self, policy: MigrationPolicy) {
        self.stage.config.group_consumer_migration_policy = policy;
    }
}

/// Goal: when the first member of the consumer protocol comes, the others go on with what they have and are asked to join
/// again; nothing has two owners on the way, and commits count. Source: KIP-848, "online upgrade".
#[test]
fn a_classic_group_is_upgraded_while_it_works() {
    let mut shard = Shard::of_consumers(4);
    let (ids, generation) = shard.classic_pair();
    assert_eq!(shard.commit_offset(&ids[0], generation, 5), ErrorCode::NONE);
    assert_eq!(shard.join_consumers("c"), (generation + 1, vec![]), "everything has an owner");
    assert_eq!(shard.offset(), Some(5));
    // Both go on for now, as the members that they were.
    assert_eq!(shard.commit_of(&ids[0], generation, 1), ErrorCode::NONE);
    for id in &ids {
        assert_eq!(shard.heartbeat(id, generation), ErrorCode::REBALANCE_IN_PROGRESS);
    }
    let described = shard.describe_consumers();
    let mut types: Vec<i8> = described.members.iter().map(|member| member.member_type).collect();
    types.sort_unstable();
    assert_eq!(types, [0, 0, 1]);
    // An eager member has revoked everything before it joins: it is there at once.
    let (epoch, first) = shard.rejoin(&ids[0], &[]);
    assert_eq!(epoch, generation + 1);
    // A cooperative one still owns what it had: it is told what it may keep, revokes the rest, and joins again.
    let (mut epoch, mut second) = shard.rejoin(&ids[1], &[2, 3]);
    if epoch == generation {
        assert_eq!(shard.heartbeat(&ids[1], epoch), ErrorCode::REBALANCE_IN_PROGRESS);
        (epoch, second) = shard.rejoin(&ids[1], &second);
    }
    assert_eq!((epoch, shard.heartbeat(&ids[1], epoch)), (generation + 1, ErrorCode::NONE));
    let (_, third) = shard.go_on("c", generation + 1, &[]);
    let mut all = [first, second, third.expect("something is free")].concat();
    all.sort_unstable();
    assert_eq!(all, [0, 1, 2, 3]);
    assert_eq!(&*shard.describe_consumers().group_state, "Stable");
    assert_eq!(shard.commit_of(&ids[1], generation - 1, 2), ErrorCode::ILLEGAL_GENERATION);
}

/// Goal: a group that changes in the middle of its first rebalance gives out its partitions, also where nobody is new: a static
/// member comes back as one of the consumer protocol before it was told what it had (small world 97234).
#[test]
fn a_group_that_changes_in_a_rebalance_has_new_assignments() {
    let mut shard = Shard::of_consumers(2);
    shard.stage.config.group_initial_rebalance_delay_ms = 0;
    let joined = shard.join(&Joining::instance("one").owning(&[]));
    let response = shard.beat(joining_as("one", "c"));
    assert_eq!(response.error_code, ErrorCode::NONE, "{response:?}");
    assert_eq!(response.member_epoch, joined.generation_id + 1);
    let given = response.assignment.expect("who joins is told").topic_partitions;
    assert_eq!(given.iter().map(|topic| topic.partitions.len()).sum::<usize>(), 2);
}

/// Goal: the same between the two generations of a cooperative rebalance, when some partitions are nobody's (seed 48032).
#[test]
fn a_group_that_changes_between_two_generations_gives_out_what_is_free() {
    let mut shard = Shard::of_consumers(2);
    shard.stage.config.group_initial_rebalance_delay_ms = 0;
    let joined = shard.join(&Joining::instance("one").owning(&[]));
    shard.assign(&[joined.member_id], joined.generation_id, &[&[0]]);
    let response = shard.beat(joining_as("one", "c"));
    assert_eq!(response.member_epoch, joined.generation_id + 1);
    let given = response.assignment.expect("who joins is told").topic_partitions;
    assert_eq!(given.iter().map(|topic| topic.partitions.len()).sum::<usize>(), 2);
}

/// Goal: nobody is given what a member of a cooperative group has not given up when the group changes: it says that it has by joining
/// again (seed 56913).
#[test]
fn what_a_cooperative_member_still_has_is_nobody_elses() {
    let mut shard = Shard::of_consumers(2);
    shard.stage.config.group_initial_rebalance_delay_ms = 0;
    let id = shard.member_id();
    let generation = shard.join(&Joining::of(&id).owning(&[0, 1])).generation_id;
    shard.assign(core::slice::from_ref(&id), generation, &[&[0]]);
    assert_eq!(shard.join_consumers("c"), (generation + 1, vec![]), "the other one is at work on both");
    assert_eq!(shard.heartbeat(&id, generation), ErrorCode::REBALANCE_IN_PROGRESS);
    let (_, kept) = shard.rejoin(&id, &[0]);
    let (_, given) = shard.go_on("c", generation + 1, &[]);
    assert_eq!((kept, given), (vec![0], Some(vec![1])));
}

/// Goal: whoever waits for the classic rebalance when the group changes is told to join again.
#[test]
fn who_waits_for_the_old_rebalance_joins_again() {
    let mut shard = Shard::of_consumers(4);
    let (ids, _) = shard.classic_pair();
    let id = shard.member_id();
    let ticket = shard.send_join(&Joining::of(&id));
    assert!(shard.joined(ticket).is_none());
    assert_eq!(shard.join_consumers("c").1, [0; 0]);
    let refused = shard.joined(ticket).expect("the rebalance is over");
    assert_eq!((refused.error_code, &refused.member_id), (ErrorCode::REBALANCE_IN_PROGRESS, &id));
    assert_eq!(shard.rejoin(&id, &[]).1, [0; 0], "the others hold everything");
    shard.rejoin(&ids[0], &[]);
    shard.rejoin(&ids[1], &[]);
    assert_eq!(shard.describe_consumers().members.len(), 4);
    let machine = shard.hosted.written().clone();
    machine.on_unloaded(&mut shard.hosted.soft, &mut shard.stage.cx());
    assert_eq!(shard.stage.next_deadline(), None, "neither of the group that it was, nor of what it is");
}

/// Goal: when the last member of the consumer protocol leaves, the group is a classic one again, and its members assign by
/// themselves; also if the coordinator changes in between. Source: KIP-848, "online downgrade".
#[test]
fn a_group_is_downgraded_when_its_last_consumer_leaves() {
    for (restarts, expires) in [(false, false), (true, false), (false, true), (true, true)] {
        let mut shard = Shard::of_consumers(4);
        let (ids, generation) = shard.classic_pair();
        shard.commit_offset(&ids[0], generation, 5);
        shard.join_consumers("c");
        let epoch = shard.rejoin(&ids[0], &[]).0;
        shard.rejoin(&ids[1], &[]);
        if expires {
            for _ in 0..6 {
                shard.pass(7_500);
                for id in &ids {
                    shard.heartbeat(id, epoch);
                }
            }
        } else {
            shard.beat(leaving("c"));
        }
        if restarts {
            shard.restart();
        }
        assert_eq!(shard.describe_consumers().error_code, ErrorCode::GROUP_ID_NOT_FOUND);
        assert_eq!(&*shard.state(), "PreparingRebalance");
        assert_eq!(shard.heartbeat(&ids[0], epoch), ErrorCode::REBALANCE_IN_PROGRESS);
        let tickets: Vec<Ticket> = ids.iter().map(|id| shard.send_join(&Joining::of(id))).collect();
        let joined = tickets.into_iter().map(|ticket| shard.joined(ticket).expect("everybody is here"));
        let joined: Vec<JoinGroupResponse> = joined.collect();
        assert!(joined.iter().all(|answer| answer.generation_id == epoch + 1));
        let leader = joined.iter().position(|answer| answer.leader == answer.member_id).expect("one leads");
        let order = vec![ids[leader].clone(), ids[1 - leader].clone()];
        shard.assign(&order, epoch + 1, &[&[0, 2], &[1, 3]]);
        assert_eq!(shard.offset(), Some(5));
        assert_eq!(&*shard.state(), "Stable");
    }
}

/// Goal: a group whose change does not fit into one batch stays what it is, and serves its classic members.
#[test]
fn a_group_that_is_too_large_to_change_goes_on() {
    let members_left = |max_message_bytes| {
        let mut shard = Shard::of_consumers(4);
        shard.classic_pair();
        shard.join_consumers("c");
        shard.stage.config.topic.max_message_bytes = max_message_bytes;
        shard.beat(leaving("c"));
        shard.describe_consumers().members.len()
    };
    let mut left: Vec<usize> = (0..40).map(|hundreds| members_left(100 * hundreds)).collect();
    left.dedup();
    assert_eq!(left, [3, 2, 0], "neither fits, the change does not, and both do");
}

/// Goal: a group that is upgraded again before its members have joined the classic one still knows who holds what.
#[test]
fn a_group_may_change_its_mind() {
    let mut shard = Shard::of_consumers(4);
    let (ids, generation) = shard.classic_pair();
    shard.join_consumers("c");
    shard.beat(leaving("c"));
    assert_eq!(shard.join_consumers("d"), (generation + 2, vec![]), "the two still hold everything");
    for id in &ids {
        assert_eq!(shard.heartbeat(id, generation + 1), ErrorCode::REBALANCE_IN_PROGRESS);
    }
}

/// Goal: `group.consumer.migration.policy` says who may change what. Source: Kafka's `ConsumerGroupMigrationPolicy`.
#[test]
fn the_policy_decides() {
    for (policy, upgrades, downgrades) in [
        (MigrationPolicy::Bidirectional, true, true),
        (MigrationPolicy::Upgrade, true, false),
        (MigrationPolicy::Downgrade, false, true),
        (MigrationPolicy::Disabled, false, false),
    ] {
        let mut shard = Shard::of_consumers(4);
        let (ids, _) = shard.classic_pair();
        shard.policy(policy);
        let refused = shard.refused(joining("c"));
        assert_eq!(refused.is_none(), upgrades, "{policy:?}: {refused:?}");
        // A group that is mixed already.
        if !upgrades {
            assert_eq!(refused, ErrorCode::GROUP_ID_NOT_FOUND);
            shard.policy(MigrationPolicy::Upgrade);
            shard.join_consumers("c");
            shard.policy(policy);
        }
        let joined = shard.join(&Joining::of(&ids[0]).owning(&[0, 1]));
        let expected = match policy {
            MigrationPolicy::Disabled => ErrorCode::INCONSISTENT_GROUP_PROTOCOL,
            _ => ErrorCode::NONE,
        };
        assert_eq!(joined.error_code, expected, "{policy:?}");
        shard.beat(leaving("c"));
        assert_eq!(shard.describe_consumers().error_code.is_error(), downgrades, "{policy:?}");
    }
}

/// Goal: a group that may not become a classic one again serves its classic members on: partitions of who is gone are given
/// out, though nobody of the consumer protocol is there to notice.
#[test]
fn classic_members_alone_keep_a_consumer_group_going() {
    let mut shard = Shard::of_consumers(4);
    let (ids, _) = shard.classic_pair();
    shard.policy(MigrationPolicy::Upgrade);
    shard.join_consumers("c");
    let epoch = shard.rejoin(&ids[0], &[]).0;
    shard.rejoin(&ids[1], &[]);
    shard.beat(leaving("c"));
    let left = shard.leave(&[(&ids[1], None)]);
    assert_eq!(left.members[0].error_code, ErrorCode::NONE);
    assert_eq!(shard.heartbeat(&ids[0], epoch), ErrorCode::REBALANCE_IN_PROGRESS);
    assert_eq!(shard.rejoin(&ids[0], &[]).1, [0, 1, 2, 3]);
}

/// Goal: a static member is changed to the other protocol and back, and takes its partitions along.
#[test]
fn static_members_change_their_protocol() {
    let mut shard = Shard::of_consumers(4);
    shard.stage.config.group_initial_rebalance_delay_ms = 0;
    let old = shard.join(&Joining::instance("one").owning(&[]));
    shard.assign(core::slice::from_ref(&old.member_id), old.generation_id, &[&[0, 1, 2, 3]]);
    let response = shard.beat(joining_as("one", "new"));
    assert_eq!(response.error_code, ErrorCode::NONE);
    let given = &response.assignment.expect("who joins is told").topic_partitions[0].partitions;
    assert_eq!(given, &[0, 1, 2, 3]);
    let fenced = shard.heartbeat_as(&old.member_id, Some("one"), old.generation_id);
    assert_eq!(fenced, ErrorCode::FENCED_INSTANCE_ID);
    // Back again, as the only member and as the last one of its protocol.
    let back = shard.join(&Joining::instance("one").owning(&[]));
    assert_eq!((back.error_code, &back.leader), (ErrorCode::NONE, &back.member_id));
    assert!(back.generation_id > response.member_epoch, "generations go on");
    assert_eq!(&*shard.state(), "CompletingRebalance");
    shard.assign(core::slice::from_ref(&back.member_id), back.generation_id, &[&[0, 1, 2, 3]]);
    shard.restart();
    let instance = Some("one");
    assert_eq!(shard.heartbeat_as(&back.member_id, instance, back.generation_id), ErrorCode::NONE);
}

/// Goal: a static member of the classic protocol is started again in a group of both, and takes over what it had; its old process
/// is fenced, and so is whoever claims an instance that is not its own.
#[test]
fn static_members_restart_in_a_mixed_group() {
    let mut shard = Shard::of_consumers(4);
    shard.join_consumers("c");
    let one = shard.join(&Joining::instance("one").owning(&[]));
    assert_eq!((one.error_code, one.generation_id), (ErrorCode::NONE, 2));
    assert_eq!(shard.go_on("c", 1, &[0, 1, 2, 3]), (1, Some(vec![0, 1])));
    assert_eq!(shard.go_on("c", 1, &[0, 1]), (2, None));
    let again = |id: &Str, instance| Joining { member_id: id.clone(), ..Joining::instance(instance) };
    let joined = shard.join(&again(&one.member_id, "one").owning(&[]));
    assert_eq!((joined.error_code, shard.given(&one.member_id, 2)), (ErrorCode::NONE, vec![2, 3]));
    assert_eq!(shard.heartbeat_as(&one.member_id, Some("one"), 2), ErrorCode::NONE);
    assert_eq!(shard.heartbeat_as(&one.member_id, Some("two"), 2), ErrorCode::UNKNOWN_MEMBER_ID);
    assert_eq!(shard.join(&again(&one.member_id, "two")).error_code, ErrorCode::UNKNOWN_MEMBER_ID);

    let back = shard.join(&Joining::instance("one").owning(&[]));
    assert_ne!(back.member_id, one.member_id);
    assert_eq!(shard.given(&back.member_id, back.generation_id), [2, 3]);
    assert_eq!(shard.heartbeat_as(&one.member_id, Some("one"), 2), ErrorCode::FENCED_INSTANCE_ID);
    assert_eq!(shard.join(&again(&one.member_id, "one")).error_code, ErrorCode::FENCED_INSTANCE_ID);
}

/// Goal: a member of the classic protocol that waits for partitions is left alone until they are free, and asked to join then.
#[test]
fn a_classic_member_joins_again_when_its_partitions_are_free() {
    let mut shard = Shard::of_consumers(4);
    shard.join_consumers("c");
    let id = shard.member_id();
    assert_eq!(shard.rejoin(&id, &[]), (2, vec![]));
    assert_eq!(shard.heartbeat(&id, 2), ErrorCode::NONE, "c has everything");
    assert_eq!(shard.go_on("c", 1, &[0, 1, 2, 3]), (1, Some(vec![0, 1])));
    assert_eq!(shard.heartbeat(&id, 2), ErrorCode::NONE, "and has not let go yet");
    assert_eq!(shard.go_on("c", 1, &[0, 1]), (2, None));
    assert_eq!(shard.heartbeat(&id, 2), ErrorCode::REBALANCE_IN_PROGRESS);
    assert_eq!(shard.rejoin(&id, &[]), (2, vec![2, 3]));
    assert_eq!(shard.heartbeat(&id, 2), ErrorCode::NONE);
}

/// Goal: what a cooperative member of the classic protocol says it owns is nobody else's until it joins without it.
#[test]
fn a_classic_member_gives_up_before_others_take() {
    let mut shard = Shard::of_consumers(4);
    shard.stage.config.group_initial_rebalance_delay_ms = 0;
    let id = shard.member_id();
    let generation = shard.join(&Joining::of(&id).owning(&[])).generation_id;
    shard.assign(core::slice::from_ref(&id), generation, &[&[0, 1, 2, 3]]);
    assert_eq!(shard.join_consumers("c"), (generation + 1, vec![]));
    assert_eq!(shard.rejoin(&id, &[0, 1, 2, 3]), (generation, vec![0, 1]));
    assert_eq!(shard.go_on("c", generation + 1, &[]), (generation + 1, None));
    assert_eq!(shard.rejoin(&id, &[0, 1]), (generation + 1, vec![0, 1]));
    assert_eq!(shard.go_on("c", generation + 1, &[]), (generation + 1, Some(vec![2, 3])));
}

/// Goal: a SyncGroup that names another protocol, or comes when the group has gone on, is refused as in a classic group.
#[test]
fn a_sync_out_of_place_is_refused_in_a_mixed_group() {
    let mut shard = Shard::of_consumers(4);
    shard.join_consumers("c");
    let id = shard.member_id();
    let (generation_id, _) = shard.rejoin(&id, &[]);
    shard.restart();
    let sync = |shard: &mut Shard, api_version, kind: Option<&str>, name: Option<&str>| {
        let request = SyncGroupRequest {
            group_id: GROUP.into(),
            generation_id,
            member_id: id.clone(),
            protocol_type: kind.map(Str::from),
            protocol_name: name.map(Str::from),
            ..SyncGroupRequest::default()
        };
        let ticket = shard.ticket();
        shard.submit(Some(ticket), Command::Sync(api_version, request));
        let synced = shard.synced(ticket).expect("the answer does not wait");
        if synced.error_code.is_none() {
            assert_eq!((synced.protocol_type.as_deref(), synced.protocol_name.as_deref()), (kind, name));
        }
        synced.error_code
    };
    let (consumer, range) = (Some("consumer"), Some("range"));
    for (api_version, kind, name, expected) in [
        (5, consumer, range, ErrorCode::NONE),
        (5, consumer, None, ErrorCode::INCONSISTENT_GROUP_PROTOCOL),
        (5, None, range, ErrorCode::INCONSISTENT_GROUP_PROTOCOL),
        (4, None, None, ErrorCode::NONE),
        (4, Some("connect"), range, ErrorCode::INCONSISTENT_GROUP_PROTOCOL),
        (4, consumer, Some("sticky"), ErrorCode::INCONSISTENT_GROUP_PROTOCOL),
    ] {
        assert_eq!(sync(&mut shard, api_version, kind, name), expected, "{api_version}: {kind:?}, {name:?}");
    }
    shard.join_consumers("d");
    assert_eq!(sync(&mut shard, 5, consumer, range), ErrorCode::REBALANCE_IN_PROGRESS);
}

/// Goal: a static member that was started again while the classic group rebalanced still holds what it had before, though the log
/// knows it by another id.
#[test]
fn a_static_member_keeps_what_it_had_when_the_group_changes() {
    let mut shard = Shard::of_consumers(4);
    shard.stage.config.group_initial_rebalance_delay_ms = 0;
    let one = shard.join(&Joining::instance("one").owning(&[]));
    shard.assign(&[one.member_id], one.generation_id, &[&[0, 1, 2, 3]]);
    let id = shard.member_id();
    shard.send_join(&Joining::of(&id).owning(&[]));
    assert_eq!(shard.join(&Joining::instance("one").owning(&[])).error_code, ErrorCode::NONE);
    assert_eq!(shard.join_consumers("c").1, [0; 0], "everything has an owner");
    let members = shard.describe_consumers().members;
    let one = members.iter().find(|member| member.instance_id.is_some()).expect("it is a member");
    assert_eq!(one.assignment.topic_partitions[0].partitions, [0, 1, 2, 3]);
}

/// Goal: a classic group changes its protocol in the middle of a rebalance, also if that would have led to another assignor.
#[test]
fn a_group_changes_whatever_assignor_comes_next() {
    let mut shard = Shard::of_consumers(4);
    shard.stage.config.group_initial_rebalance_delay_ms = 0;
    let ids = [shard.member_id(), shard.member_id()];
    let generation = shard.join(&Joining::of(&ids[0]).protocols(&["range", "sticky"])).generation_id;
    shard.assign(&ids[..1], generation, &[&[0, 1, 2, 3]]);
    let waiting = shard.send_join(&Joining::of(&ids[1]).protocols(&["sticky"]));
    assert!(shard.joined(waiting).is_none());
    assert_eq!(shard.join_consumers("c").1, [0; 0], "everything has an owner");
    assert_eq!(shard.describe_consumers().members.len(), 3);
}

/// Goal: what an assignor of users has put beside its assignments is not lost: such a group stays a classic one. What the assignors
/// of clients put there is not missed.
#[test]
fn assignors_of_users_are_not_replaced() {
    for (assignor, data, expected) in [
        ("mine", "state", ErrorCode::GROUP_ID_NOT_FOUND),
        ("mine", "", ErrorCode::NONE),
        ("sticky", "state", ErrorCode::NONE),
    ] {
        let mut shard = Shard::of_consumers(4);
        shard.stage.config.group_initial_rebalance_delay_ms = 0;
        let id = shard.member_id();
        let generation_id = shard.join(&Joining::of(&id).protocols(&[assignor])).generation_id;
        let message = ConsumerProtocolAssignment {
            assigned_partitions: vec![Given { topic: "t".into(), partitions: vec![0] }],
            user_data: Some(data.into()),
        };
        let assignment = [&[0, 0][..], &message.to_bytes(0).expect("it fits")[..]].concat().into();
        let request = SyncGroupRequest {
            group_id: GROUP.into(),
            generation_id,
            member_id: id.clone(),
            assignments: vec![SyncGroupRequestAssignment { member_id: id, assignment }],
            ..SyncGroupRequest::default()
        };
        let ticket = shard.ticket();
        shard.submit(Some(ticket), Command::Sync(4, request));
        assert_eq!(shard.synced(ticket).expect("it leads").error_code, ErrorCode::NONE);
        assert_eq!(shard.refused(joining("c")), expected, "{assignor} with {data:?}");
    }
}

/// Goal: the rack of a classic member is known, whether it was there before the group has changed or came later.
#[test]
fn racks_of_classic_members_are_known() {
    for rack in ["east", ""] {
        let mut shard = Shard::of_consumers(4);
        shard.stage.config.group_initial_rebalance_delay_ms = 0;
        let message = ConsumerProtocolSubscription {
            topics: vec!["t".into()],
            rack_id: Some(rack.into()),
            ..ConsumerProtocolSubscription::default()
        };
        let metadata: Bytes = [&[0, 3][..], &message.to_bytes(3).expect("it fits")[..]].concat().into();
        let racked = |instance| Joining {
            protocols: vec![("range".into(), metadata.clone())],
            ..Joining::instance(instance)
        };
        let before = shard.join(&racked("before"));
        shard.assign(&[before.member_id], before.generation_id, &[&[0]]);
        shard.join_consumers("c");
        assert_eq!(shard.join(&racked("later")).error_code, ErrorCode::NONE);
        let members = shard.describe_consumers().members.into_iter();
        let racks: Vec<_> = members.filter(|member| member.member_type == 0).map(|it| it.rack_id).collect();
        let known = Some(Str::from(rack)).filter(|_| rack == "east");
        assert_eq!(racks, [known.clone(), known]);
    }
}

/// Goal: members of the classic protocol have deadlines: their session, and the rebalance timeout for joining and syncing.
#[test]
fn classic_members_are_waited_for_but_not_forever() {
    let mut shard = Shard::of_consumers(4);
    let (ids, generation) = shard.classic_pair();
    shard.join_consumers("c");
    let beat_until = |shard: &mut Shard, epoch: i32| {
        for _ in 0..8 {
            shard.pass(9_000);
            shard.heartbeat(&ids[0], generation);
            shard.go_on("c", epoch, &[]);
        }
    };
    // The second one is silent for its own session; the first one says that it lives, and does not join.
    beat_until(&mut shard, generation + 1);
    let members: Vec<Str> = shard.describe_consumers().members.into_iter().map(|it| it.member_id).collect();
    assert_eq!(members, [Str::from("c")]);
    // A new coordinator waits for a session as well.
    let id = shard.member_id();
    shard.rejoin(&id, &[]);
    shard.restart();
    shard.pass(i64::from(SESSION_MS) + 1);
    assert_eq!(shard.describe_consumers().members.len(), 1);
}

/// Goal: members must have an assignor in common, and be consumers; else the group stays as it is.
#[test]
fn who_does_not_fit_stays_out() {
    let mut shard = Shard::of_consumers(4);
    shard.classic_pair();
    shard.join_consumers("c");
    let other = shard.join(&Joining::new().protocols(&["mine"]));
    assert_eq!(other.error_code, ErrorCode::INCONSISTENT_GROUP_PROTOCOL);
    let connect = Joining { protocol_type: "connect".into(), ..Joining::new() };
    assert_eq!(shard.join(&connect).error_code, ErrorCode::INCONSISTENT_GROUP_PROTOCOL);
    // A group that is too large for the other protocol stays what it is; one that just fits has no room for another member.
    for (max, expected) in [(1, ErrorCode::GROUP_ID_NOT_FOUND), (2, ErrorCode::GROUP_MAX_SIZE_REACHED)] {
        let mut shard = Shard::of_consumers(4);
        shard.classic_pair();
        shard.stage.config.group_consumer_max_size = max;
        assert_eq!(shard.refused(joining("c")), expected);
    }
    // Groups of others, or with assignments that nobody can read, are not upgraded.
    let mut shard = Shard::of_consumers(4);
    shard.stage.config.group_initial_rebalance_delay_ms = 0;
    shard.stable_group(1);
    assert_eq!(shard.refused(joining("c")), ErrorCode::GROUP_ID_NOT_FOUND);
}
