//! Groups of the consumer protocol (KIP-848): who gets what, and when.

use alloc::string::ToString;

use klamm_wire::messages::consumer_group_describe_response::DescribedGroup;
use klamm_wire::messages::consumer_group_heartbeat_request::TopicPartitions;
use klamm_wire::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use klamm_wire::metadata_records::{ConfigRecord, PartitionRecord, RemoveTopicRecord};

use super::*;
use crate::config::MigrationPolicy;
use crate::group::{DescribeConsumers, Heartbeat, List};
use crate::image::GROUP_RESOURCE;
use crate::sorted::SortedSet;

const SESSION: i64 = 45_000;

impl Shard {
    /// A shard whose topic `t` has this many partitions, and whose targets are computed at once.
    pub(super) fn of_consumers(partitions: i32) -> Self {
        let config = Config { group_consumer_assignment_interval_ms: 0, ..Config::default() };
        let mut shard = Self::with(config);
        shard.add_partitions(TOPIC_ID, 0..partitions);
        shard
    }

    pub(super) fn add_partitions(&mut self, topic_id: Uuid, partitions: core::ops::Range<i32>) {
        for partition_id in partitions {
            let record = PartitionRecord { topic_id, partition_id, ..PartitionRecord::default() };
            self.stage.image.apply(self.stage.image.offset + 1, &MetadataRecord::Partition(record));
        }
        self.hosted.soft.topics_version += 1;
    }

    fn beat_as(
        &mut self,
        api_version: i16,
        request: ConsumerGroupHeartbeatRequest,
    ) -> ConsumerGroupHeartbeatResponse {
        let ticket = self.ticket();
        let heartbeat = Heartbeat {
            api_version,
            client_id: "client".into(),
            client_host: "/127.0.0.1".into(),
            asker: None,
            request,
        };
        self.submit(Some(ticket), Command::ConsumerHeartbeat(heartbeat));
        match self.answer(ticket) {
            Some(GroupAnswer::Response(Response::ConsumerGroupHeartbeat(response))) => response,
            other => panic!("{other:?} is no answer to a heartbeat"),
        }
    }

    pub(super) fn beat(&mut self, request: ConsumerGroupHeartbeatRequest) -> ConsumerGroupHeartbeatResponse {
        self.beat_as(1, request)
    }

    /// Joins, and says what it was given.
    pub(super) fn join_consumers(&mut self, member: &str) -> (i32, Vec<i32>) {
        let response = self.beat(joining(member));
        assert_eq!(response.error_code, ErrorCode::NONE, "{response:?}");
        (response.member_epoch, given(&response).expect("who joins is told"))
    }

    /// A heartbeat that says what is owned: epoch, and what is assigned if that is told.
    pub(super) fn go_on(&mut self, member: &str, epoch: i32, owned: &[i32]) -> (i32, Option<Vec<i32>>) {
        let response = self.beat(beating(member, epoch, owned));
        assert_eq!(response.error_code, ErrorCode::NONE, "{response:?}");
        (response.member_epoch, given(&response))
    }

    pub(super) fn refused(&mut self, request: ConsumerGroupHeartbeatRequest) -> ErrorCode {
        self.beat(request).error_code
    }

    pub(super) fn describe_consumers(&mut self) -> DescribedGroup {
        let ticket = self.ticket();
        let describe = DescribeConsumers { group: GROUP.into(), include_operations: false };
        self.submit(Some(ticket), Command::DescribeConsumers(describe));
        match self.answer(ticket) {
            Some(GroupAnswer::DescribedConsumers(group)) => group,
            other => panic!("{other:?} is no description"),
        }
    }

    pub(super) fn commit_of(&mut self, member: &str, epoch: i32, partition: i32) -> ErrorCode {
        let mut request = committing(member, epoch, 7);
        request.topics[0].partitions[0].partition_index = partition;
        let ticket = self.send_commit_of(9, request);
        self.committed(ticket).expect("the answer does not wait")
    }

    /// Two members with two partitions each, both Stable: their epoch.
    fn pair(&mut self) -> i32 {
        assert_eq!(self.join_consumers("a"), (1, vec![0, 1, 2, 3]));
        assert_eq!(self.join_consumers("b"), (2, vec![]));
        assert_eq!(self.go_on("a", 1, &[0, 1, 2, 3]), (1, Some(vec![0, 1])));
        assert_eq!(self.go_on("a", 1, &[0, 1]), (2, None));
        assert_eq!(self.go_on("b", 2, &[]), (2, Some(vec![2, 3])));
        2
    }
}

pub(super) fn joining(member: &str) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest {
        group_id: GROUP.into(),
        member_id: member.into(),
        rebalance_timeout_ms: REBALANCE_MS,
        subscribed_topic_names: Some(vec!["t".into()]),
        topic_partitions: Some(Vec::new()),
        ..ConsumerGroupHeartbeatRequest::default()
    }
}

pub(super) fn joining_as(instance: &str, member: &str) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest { instance_id: Some(instance.into()), ..joining(member) }
}

fn beating(member: &str, member_epoch: i32, owned: &[i32]) -> ConsumerGroupHeartbeatRequest {
    let owned = TopicPartitions { topic_id: TOPIC_ID, partitions: owned.to_vec() };
    ConsumerGroupHeartbeatRequest {
        group_id: GROUP.into(),
        member_id: member.into(),
        member_epoch,
        topic_partitions: Some(vec![owned]),
        ..ConsumerGroupHeartbeatRequest::default()
    }
}

pub(super) fn leaving(member: &str) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest { topic_partitions: None, ..beating(member, -1, &[]) }
}

/// The partitions of `t` that an answer assigns, if it assigns.
fn given(response: &ConsumerGroupHeartbeatResponse) -> Option<Vec<i32>> {
    let topics = &response.assignment.as_ref()?.topic_partitions;
    Some(
        topics
            .iter()
            .filter(|topic| topic.topic_id == TOPIC_ID)
            .flat_map(|topic| topic.partitions.clone())
            .collect(),
    )
}

/// Goal: the first member is given everything by its first heartbeat, and told how often to send the next.
#[test]
fn the_first_member_gets_everything_at_once() {
    let mut shard = Shard::of_consumers(3);
    let response = shard.beat(joining("a"));
    assert_eq!((response.member_epoch, response.heartbeat_interval_ms), (1, 5000));
    assert_eq!(response.member_id.as_deref(), Some("a"));
    assert_eq!(given(&response), Some(vec![0, 1, 2]));
    assert_eq!(&*shard.describe_consumers().group_state, "Stable");
    // Nothing has changed: nothing is told, and nothing is written.
    let written = shard.log.len();
    let quiet = ConsumerGroupHeartbeatRequest { topic_partitions: None, ..beating("a", 1, &[]) };
    assert_eq!(given(&shard.beat(quiet)), None);
    assert_eq!(shard.log.len(), written);
    // A full request, after a lost answer, is told again.
    let names = Some(vec!["t".into()]);
    let partial =
        ConsumerGroupHeartbeatRequest { subscribed_topic_names: names, ..beating("a", 1, &[0, 1, 2]) };
    assert_eq!(given(&shard.beat(partial)), None);
    let owned = beating("a", 1, &[0, 1, 2]).topic_partitions;
    let full = ConsumerGroupHeartbeatRequest { member_epoch: 1, topic_partitions: owned, ..joining("a") };
    assert_eq!(given(&shard.beat(full)), Some(vec![0, 1, 2]));
}

/// Goal: a partition goes to its new owner only when the old one has said that it does not own it any more; nobody else
/// is stopped meanwhile. Source: KIP-848, "revocation first".
#[test]
fn a_partition_moves_when_it_is_given_up() {
    let mut shard = Shard::of_consumers(4);
    assert_eq!(shard.join_consumers("a"), (1, vec![0, 1, 2, 3]));
    assert_eq!(shard.join_consumers("b"), (2, vec![]));
    assert_eq!(&*shard.describe_consumers().group_state, "Reconciling");
    assert_eq!(shard.go_on("b", 2, &[]), (2, None), "a still has them");
    assert_eq!(shard.go_on("a", 1, &[0, 1, 2, 3]), (1, Some(vec![0, 1])), "a is asked to give up two");
    assert_eq!(shard.go_on("a", 1, &[0, 1, 2]), (1, None), "and still owns one of them");
    assert_eq!(shard.go_on("b", 2, &[]), (2, None));
    assert_eq!(shard.go_on("a", 1, &[0, 1]), (2, None));
    assert_eq!(shard.go_on("b", 2, &[]), (2, Some(vec![2, 3])));
    let described = shard.describe_consumers();
    assert_eq!(
        (&*described.group_state, described.group_epoch, described.assignment_epoch),
        ("Stable", 2, 2)
    );
    assert_eq!(&*described.assignor_name, "uniform");
}

/// Goal: who is asked to give up partitions and does not within its rebalance timeout is removed, and what it held is
/// free; a new coordinator waits as well.
#[test]
fn a_member_that_keeps_partitions_too_long_is_removed() {
    for restarts in [false, true] {
        let mut shard = Shard::of_consumers(4);
        shard.join_consumers("a");
        shard.join_consumers("b");
        assert_eq!(shard.go_on("a", 1, &[0, 1, 2, 3]), (1, Some(vec![0, 1])));
        if restarts {
            shard.restart();
        }
        for _ in 0..7 {
            shard.pass(10_000);
            shard.go_on("b", 2, &[]);
            if shard.stage.now.monotonic.0 < 60_000_000_000 {
                shard.go_on("a", 1, &[0, 1, 2, 3]);
            }
        }
        assert_eq!(shard.refused(beating("a", 1, &[0, 1])), ErrorCode::UNKNOWN_MEMBER_ID);
        let described = shard.describe_consumers();
        assert_eq!(described.members.len(), 1);
        assert_eq!(described.members[0].assignment.topic_partitions[0].partitions, [0, 1, 2, 3]);
    }
}

/// Goal: a member that does not know what it has, because an answer was lost, is told again.
#[test]
fn a_member_that_has_missed_an_answer_is_told_again() {
    let mut shard = Shard::of_consumers(4);
    let epoch = shard.pair();
    assert_eq!(shard.go_on("a", epoch, &[0, 1]), (epoch, None));
    assert_eq!(shard.go_on("a", epoch, &[0]), (epoch, Some(vec![0, 1])));
    assert_eq!(shard.go_on("a", epoch, &[0, 1, 2]), (epoch, Some(vec![0, 1])));
}

/// Goal: a silent member loses its place after the session, a living one never.
#[test]
fn a_session_ends_in_silence() {
    let mut shard = Shard::of_consumers(4);
    let epoch = shard.pair();
    shard.pass(SESSION / 2);
    shard.go_on("a", epoch, &[0, 1]);
    shard.pass(SESSION / 2 + 1);
    assert_eq!(shard.refused(beating("b", epoch, &[2, 3])), ErrorCode::UNKNOWN_MEMBER_ID);
    assert_eq!(shard.go_on("a", epoch, &[0, 1]), (3, Some(vec![0, 1, 2, 3])));
}

/// Goal: a member is where the coordinator says: one with another epoch lets go of everything and joins again, unless only
/// the last answer was lost.
#[test]
fn epochs_fence() {
    let mut shard = Shard::of_consumers(4);
    let epoch = shard.pair();
    let ahead = shard.beat(beating("a", epoch + 1, &[0, 1]));
    assert_eq!(ahead.error_code, ErrorCode::FENCED_MEMBER_EPOCH);
    assert!(ahead.error_message.expect("it says why").contains("has a greater member epoch (3)"));
    // a was in 1 before: it may not have heard of 2.
    assert_eq!(shard.go_on("a", 1, &[0]).0, epoch);
    assert_eq!(shard.refused(beating("a", 1, &[0, 1, 2])), ErrorCode::FENCED_MEMBER_EPOCH);
    let silent = ConsumerGroupHeartbeatRequest { topic_partitions: None, ..beating("a", 1, &[]) };
    assert_eq!(shard.refused(silent), ErrorCode::FENCED_MEMBER_EPOCH);
    assert_eq!(shard.refused(beating("c", epoch, &[])), ErrorCode::UNKNOWN_MEMBER_ID);
    // It joins again and gets what it had.
    assert_eq!(shard.join_consumers("a"), (epoch, vec![0, 1]));
}

/// Goal: what makes no sense is refused, with the error that Kafka has for it.
/// Source: Kafka's `throwIfConsumerGroupHeartbeatRequestIsInvalid`.
#[test]
fn requests_that_make_no_sense_are_refused() {
    let mut shard = Shard::of_consumers(1);
    let invalid = [
        ConsumerGroupHeartbeatRequest { member_id: "".into(), ..joining("") },
        ConsumerGroupHeartbeatRequest { group_id: "".into(), ..joining("a") },
        ConsumerGroupHeartbeatRequest { instance_id: Some("".into()), ..joining("a") },
        ConsumerGroupHeartbeatRequest { rack_id: Some("".into()), ..joining("a") },
        ConsumerGroupHeartbeatRequest { rebalance_timeout_ms: -1, ..joining("a") },
        ConsumerGroupHeartbeatRequest { topic_partitions: None, ..joining("a") },
        ConsumerGroupHeartbeatRequest { member_epoch: 0, ..beating("a", 0, &[0]) },
        ConsumerGroupHeartbeatRequest { subscribed_topic_names: None, ..joining("a") },
        ConsumerGroupHeartbeatRequest { member_epoch: -3, ..joining("a") },
        ConsumerGroupHeartbeatRequest { member_epoch: -2, ..joining("a") },
    ];
    for request in invalid {
        assert_eq!(shard.refused(request.clone()), ErrorCode::INVALID_REQUEST, "{request:?}");
    }
    let assignor = ConsumerGroupHeartbeatRequest { server_assignor: Some("mine".into()), ..joining("a") };
    assert_eq!(shard.refused(assignor), ErrorCode::UNSUPPORTED_ASSIGNOR);
    let regex = ConsumerGroupHeartbeatRequest { subscribed_topic_regex: Some("(".into()), ..joining("a") };
    assert_eq!(shard.refused(regex), ErrorCode::INVALID_REGULAR_EXPRESSION);
    assert_eq!(shard.refused(beating("a", 1, &[])), ErrorCode::GROUP_ID_NOT_FOUND);
    let unknown = shard.beat(leaving("a"));
    assert_eq!(unknown.error_code, ErrorCode::GROUP_ID_NOT_FOUND);
    assert_eq!(unknown.error_message.as_deref(), Some("Consumer group orders not found."));
    assert!(shard.log.is_empty(), "nothing was written");
    // The first version has ids made by the coordinator.
    let made = shard.beat_as(0, joining(""));
    assert_eq!(made.error_code, ErrorCode::NONE);
    assert_eq!(made.member_id.map(|id| id.len()), Some(22));
}

/// Goal: `group.consumer.max.size` bounds the members, and nobody who is in is thrown out.
#[test]
fn a_full_group_takes_nobody_else() {
    let mut shard = Shard::of_consumers(1);
    shard.stage.config.group_consumer_max_size = 1;
    shard.join_consumers("a");
    assert_eq!(shard.refused(joining("b")), ErrorCode::GROUP_MAX_SIZE_REACHED);
    assert_eq!(shard.join_consumers("a").1, [0]);
}

/// Goal: who leaves is gone at once, what it held is given to others, and the last one leaves an empty group that keeps
/// its offsets.
#[test]
fn leaving_frees_partitions() {
    let mut shard = Shard::of_consumers(4);
    let epoch = shard.pair();
    assert_eq!(shard.commit_of("b", epoch, 2), ErrorCode::NONE);
    let left = shard.beat(leaving("b"));
    assert_eq!((left.member_id.as_deref(), left.member_epoch), (Some("b"), -1));
    assert_eq!(shard.refused(leaving("b")), ErrorCode::UNKNOWN_MEMBER_ID);
    assert_eq!(shard.go_on("a", epoch, &[0, 1]), (3, Some(vec![0, 1, 2, 3])));
    shard.beat(leaving("a"));
    assert_eq!(&*shard.describe_consumers().group_state, "Empty");
    assert!(shard.stage.next_deadline().is_none(), "no deadline of a member is left");
    let stored = shard.hosted.committed().committed_offset(GROUP, "t", Uuid::ZERO, 2);
    assert_eq!(stored.map(|committed| committed.offset), Some(7));
}

/// Goal: a static member that stops for a while keeps its partitions for another process of the same instance; one that is
/// still there is not pushed aside. Source: KIP-345 in KIP-848.
#[test]
fn a_static_member_comes_back_to_what_it_had() {
    let mut shard = Shard::of_consumers(4);
    let epoch = {
        assert_eq!(shard.beat(joining_as("one", "a")).member_epoch, 1);
        shard.join_consumers("b");
        shard.go_on_as("one", "a", 1, &[0, 1, 2, 3]);
        shard.go_on_as("one", "a", 1, &[0, 1]);
        assert_eq!(shard.go_on("b", 2, &[]), (2, Some(vec![2, 3])));
        2
    };
    assert_eq!(shard.refused(joining_as("one", "c")), ErrorCode::UNRELEASED_INSTANCE_ID);
    let stop = ConsumerGroupHeartbeatRequest { instance_id: Some("one".into()), ..beating("a", -2, &[]) };
    assert_eq!(shard.beat(stop).member_epoch, -2);
    assert_eq!(shard.go_on("b", epoch, &[2, 3]), (epoch, None), "nothing moves meanwhile");
    let back = shard.beat(joining_as("one", "c"));
    assert_eq!((back.member_epoch, given(&back)), (epoch, Some(vec![0, 1])));
    let zombie =
        ConsumerGroupHeartbeatRequest { instance_id: Some("one".into()), ..beating("a", epoch, &[0, 1]) };
    assert_eq!(shard.refused(zombie), ErrorCode::FENCED_INSTANCE_ID);
    let other =
        ConsumerGroupHeartbeatRequest { instance_id: Some("two".into()), ..beating("b", epoch, &[2, 3]) };
    assert_eq!(shard.refused(other), ErrorCode::UNKNOWN_MEMBER_ID);
    assert_eq!(shard.commit_of("a", epoch, 0), ErrorCode::UNKNOWN_MEMBER_ID);
    assert_eq!(shard.commit_of("c", epoch, 0), ErrorCode::NONE);
    let described = shard.describe_consumers();
    assert_eq!((described.group_epoch, &*described.group_state), (epoch, "Stable"), "no rebalance");
    // An administrator removes an instance.
    assert_eq!(shard.leave(&[("a", Some("one"))]).members[0].error_code, ErrorCode::FENCED_INSTANCE_ID);
    assert_eq!(shard.leave(&[("", Some("one"))]).members[0].error_code, ErrorCode::NONE);
    assert_eq!(shard.leave(&[("", Some("one"))]).members[0].error_code, ErrorCode::UNKNOWN_MEMBER_ID);
}

/// Goal: a static member that does not come back within its session is gone for good.
#[test]
fn a_static_member_that_stays_away_is_removed() {
    let mut shard = Shard::of_consumers(1);
    shard.beat(joining_as("one", "a"));
    let stop = ConsumerGroupHeartbeatRequest { instance_id: Some("one".into()), ..beating("a", -2, &[]) };
    shard.beat(stop);
    shard.pass(SESSION);
    assert_eq!(&*shard.describe_consumers().group_state, "Empty");
}

/// Goal: a commit counts for what the member has held since the epoch that it names; a member that was fenced, or has given
/// a partition up, changes nothing. Source: KIP-848, KIP-1251.
#[test]
fn commits_are_fenced_by_what_is_held() {
    let mut shard = Shard::of_consumers(4);
    let epoch = shard.pair();
    assert_eq!(shard.commit_of("a", epoch, 0), ErrorCode::NONE);
    assert_eq!(shard.commit_of("a", 1, 0), ErrorCode::NONE, "a has had it since epoch 1");
    assert_eq!(shard.commit_of("a", 1, 2), ErrorCode::STALE_MEMBER_EPOCH, "b has it now");
    assert_eq!(shard.commit_of("b", 1, 2), ErrorCode::STALE_MEMBER_EPOCH, "b has it since epoch 2");
    assert_eq!(shard.commit_of("a", epoch + 1, 0), ErrorCode::STALE_MEMBER_EPOCH);
    assert_eq!(shard.commit_of("a", -1, 0), ErrorCode::STALE_MEMBER_EPOCH);
    assert_eq!(shard.commit_of("c", epoch, 0), ErrorCode::UNKNOWN_MEMBER_ID);
    assert_eq!(shard.commit_of("", -1, 0), ErrorCode::UNKNOWN_MEMBER_ID, "not while it has members");
    let old = shard.send_commit_of(8, committing("a", epoch, 9));
    assert_eq!(shard.committed(old), Some(ErrorCode::UNSUPPORTED_VERSION));
    // While it is asked to give something up, it may still say how far it has come.
    shard.join_consumers("c");
    assert_eq!(shard.go_on("b", epoch, &[2, 3]), (epoch, Some(vec![2])));
    assert_eq!(shard.commit_of("b", epoch, 3), ErrorCode::NONE);
    assert_eq!(shard.go_on("b", epoch, &[2]), (epoch + 1, None));
    assert_eq!(shard.commit_of("b", epoch, 3), ErrorCode::STALE_MEMBER_EPOCH);
    shard.beat(leaving("b"));
    assert_eq!(shard.commit_of("a", epoch, 2), ErrorCode::NONE, "nobody has it");
    assert_eq!(shard.commit_of("a", 1, 2), ErrorCode::STALE_MEMBER_EPOCH, "but somebody had it since");
    shard.beat(leaving("a"));
    shard.beat(leaving("c"));
    assert_eq!(shard.commit_of("", -1, 0), ErrorCode::NONE, "an empty group takes commits of nobody");
    assert_eq!(shard.commit_of("", 0, 0), ErrorCode::UNKNOWN_MEMBER_ID);
}

/// Goal: commits in transactions are fenced alike; producers are told of generations, which they know.
#[test]
fn transactional_commits_are_fenced() {
    let mut shard = Shard::of_consumers(4);
    let epoch = shard.pair();
    for (member, named, expected) in [
        ("a", epoch, ErrorCode::NONE),
        ("a", epoch + 1, ErrorCode::ILLEGAL_GENERATION),
        ("b", 1, ErrorCode::ILLEGAL_GENERATION),
        ("c", epoch, ErrorCode::UNKNOWN_MEMBER_ID),
    ] {
        assert_eq!(shard.commit_in_transaction(member, named, 3), expected, "{member} in {named}");
    }
}

/// Goal: offsets are fetched by members in their epoch, or by nobody in particular.
#[test]
fn fetches_are_fenced() {
    let mut shard = Shard::of_consumers(4);
    let epoch = shard.pair();
    let group = &shard.hosted.committed().consumers[GROUP];
    let (a, c) = ("a".into(), "c".into());
    assert_eq!(group.validate_fetch(None, -1), Ok(()));
    assert_eq!(group.validate_fetch(None, 0), Err(ErrorCode::UNKNOWN_MEMBER_ID));
    assert_eq!(group.validate_fetch(Some(&a), -1), Err(ErrorCode::STALE_MEMBER_EPOCH));
    assert_eq!(group.validate_fetch(Some(&a), epoch), Ok(()));
    assert_eq!(group.validate_fetch(Some(&a), 1), Err(ErrorCode::STALE_MEMBER_EPOCH));
    assert_eq!(group.validate_fetch(Some(&c), epoch), Err(ErrorCode::UNKNOWN_MEMBER_ID));
}

/// Goal: new partitions are given out by the next heartbeat of anybody; what a deleted topic leaves is gone.
#[test]
fn topics_that_change_begin_an_epoch() {
    let mut shard = Shard::of_consumers(2);
    shard.join_consumers("a");
    shard.add_partitions(TOPIC_ID, 2..3);
    for _ in 0..2 {
        assert_eq!(
            shard.go_on("a", 1, &[0, 1]),
            (2, Some(vec![0, 1, 2])),
            "also if the first answer was lost"
        );
    }
    let gone = MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: TOPIC_ID });
    shard.stage.image.apply(shard.stage.image.offset + 1, &gone);
    shard.hosted.soft.topics_version += 1;
    assert_eq!(shard.go_on("a", 2, &[0, 1, 2]), (2, Some(vec![])), "it is asked to give them up");
    assert_eq!(shard.go_on("a", 2, &[]), (3, None));
    assert_eq!(shard.refused(beating("a", 1, &[])), ErrorCode::FENCED_MEMBER_EPOCH, "that is too long ago");
    // Under the same name, but another topic.
    shard.create_topic("t", Uuid([8; 16]));
    shard.add_partitions(Uuid([8; 16]), 0..1);
    let response = shard.beat(beating("a", 3, &[]));
    let topics = response.assignment.expect("it has changed").topic_partitions;
    assert_eq!((topics.len(), topics[0].topic_id), (1, Uuid([8; 16])));
}

/// Goal: topics of another partition count or id are noticed by a coordinator that takes over, too.
#[test]
fn a_new_coordinator_notices_what_has_changed_meanwhile() {
    let mut shard = Shard::of_consumers(2);
    shard.join_consumers("a");
    shard.add_partitions(TOPIC_ID, 2..3);
    shard.restart();
    assert_eq!(shard.go_on("a", 1, &[0, 1]), (2, Some(vec![0, 1, 2])));
}

/// Goal: a regular expression stands for the topics it matches as a whole, also for those that come later; when nobody uses
/// it any more it is forgotten.
#[test]
fn regular_expressions_follow_topics() {
    let mut shard = Shard::of_consumers(1);
    let (orders, other) = (Uuid([21; 16]), Uuid([22; 16]));
    shard.create_topic("orders-1", orders);
    shard.add_partitions(orders, 0..1);
    let request = ConsumerGroupHeartbeatRequest {
        subscribed_topic_names: None,
        subscribed_topic_regex: Some(r"orders-\d|t.".into()),
        ..joining("a")
    };
    let topics = |response: ConsumerGroupHeartbeatResponse| -> Option<SortedSet<Uuid>> {
        Some(response.assignment?.topic_partitions.iter().map(|topic| topic.topic_id).collect())
    };
    let response = shard.beat(request.clone());
    assert_eq!(response.member_epoch, 1);
    assert_eq!(topics(response), Some([orders].into()), "t alone does not match");
    shard.restart();
    shard.beat(ConsumerGroupHeartbeatRequest { member_id: "b".into(), ..request });
    shard.beat(leaving("b"));
    assert_eq!(topics(shard.beat(beating("a", 1, &[]))), Some([orders].into()), "a still uses it");
    shard.join_consumers("b");
    shard.create_topic("orders-2", other);
    shard.add_partitions(other, 0..1);
    shard.beat(leaving("b"));
    let response = shard.beat(beating("a", 3, &[]));
    assert_eq!(response.member_epoch, 6, "one epoch for who came, one for who left, one for the topic");
    assert_eq!(topics(response), Some([orders, other].into()));
    let described = shard.describe_consumers();
    assert_eq!(described.members[0].subscribed_topic_regex.as_deref(), Some(r"orders-\d|t."));
    let names = ConsumerGroupHeartbeatRequest {
        subscribed_topic_names: Some(vec!["t".into()]),
        subscribed_topic_regex: Some("".into()),
        ..beating("a", 6, &[])
    };
    assert_eq!(topics(shard.beat(names)), Some([TOPIC_ID].into()));
    assert!(!shard.log.iter().any(|(_, value)| value.is_none()) || shard.log.len() > 1);
    let tombstone = shard
        .log
        .iter()
        .filter(|(key, value)| value.is_none() && key.as_ref().is_some_and(|key| key.starts_with(&[0, 16])));
    assert_eq!(tombstone.count(), 1, "the expression is forgotten");
}

/// Goal: members say which assignor they like; most win.
#[test]
fn the_assignor_that_most_want_is_used() {
    let mut shard = Shard::of_consumers(4);
    let range = |member: &str| ConsumerGroupHeartbeatRequest {
        server_assignor: Some("range".into()),
        ..joining(member)
    };
    shard.beat(range("a"));
    assert_eq!(&*shard.describe_consumers().assignor_name, "range");
    shard.join_consumers("b");
    assert_eq!(&*shard.describe_consumers().assignor_name, "range", "b does not mind");
}

/// Goal: targets follow the assignor that most members want, also when nothing else has changed. Source: KAFKA-20434.
#[test]
fn another_assignor_begins_another_epoch() {
    let mut shard = Shard::of_consumers(4);
    assert_eq!(shard.join_consumers("a"), (1, vec![0, 1, 2, 3]));
    let range = |epoch| ConsumerGroupHeartbeatRequest {
        server_assignor: Some("range".into()),
        ..beating("a", epoch, &[0, 1, 2, 3])
    };
    assert_eq!(shard.beat(range(1)).member_epoch, 2);
    assert_eq!(shard.beat(range(2)).member_epoch, 2, "it was said before");
}

/// Goal: targets are not computed more often than the interval says; whoever comes in between learns of its share later.
/// Source: KIP-1263.
#[test]
fn targets_keep_their_distance() {
    let mut shard = Shard::of_consumers(4);
    shard.stage.config.group_consumer_assignment_interval_ms = 1000;
    assert_eq!(shard.join_consumers("a"), (1, vec![0, 1, 2, 3]), "the first one at once");
    assert_eq!(shard.join_consumers("b"), (1, vec![]));
    assert_eq!(&*shard.describe_consumers().group_state, "Assigning");
    shard.pass(1000);
    assert_eq!(shard.go_on("a", 1, &[0, 1, 2, 3]), (1, Some(vec![0, 1])));
}

/// Goal: a member lets go at once of what it does not subscribe to any more, also while the next targets have to wait.
#[test]
fn what_is_not_subscribed_to_any_more_goes_at_once() {
    let mut shard = Shard::of_consumers(2);
    shard.stage.config.group_consumer_assignment_interval_ms = 1000;
    let other = Uuid([8; 16]);
    shard.create_topic("u", other);
    shard.add_partitions(other, 0..1);
    let both = Some(vec!["t".into(), "u".into()]);
    shard.beat(ConsumerGroupHeartbeatRequest { subscribed_topic_names: both, ..joining("a") });
    let owned = [(TOPIC_ID, vec![0, 1]), (other, vec![0])]
        .map(|(topic_id, partitions)| TopicPartitions { topic_id, partitions });
    let changed = ConsumerGroupHeartbeatRequest {
        subscribed_topic_names: Some(vec!["u".into()]),
        topic_partitions: Some(owned.to_vec()),
        ..beating("a", 1, &[])
    };
    let response = shard.beat(changed);
    assert_eq!((response.member_epoch, given(&response)), (1, Some(vec![])));
    assert_eq!(response.assignment.expect("it is told").topic_partitions.len(), 1, "u stays");
}

/// Goal: a member that only wants more has nothing to give up, and gets it as soon as there are targets.
#[test]
fn who_wants_more_gives_up_nothing() {
    let mut shard = Shard::of_consumers(2);
    shard.stage.config.group_consumer_assignment_interval_ms = 1000;
    shard.join_consumers("a");
    let silent = ConsumerGroupHeartbeatRequest { topic_partitions: None, ..beating("a", 1, &[]) };
    let more = Some(vec!["t".into(), "later".into()]);
    let response =
        shard.beat(ConsumerGroupHeartbeatRequest { subscribed_topic_names: more, ..silent.clone() });
    assert_eq!((response.member_epoch, given(&response)), (1, None));
    shard.pass(1000);
    assert_eq!(shard.beat(silent).member_epoch, 2);
}

/// Goal: a group's own settings go before those of its coordinator.
#[test]
fn a_group_has_settings_of_its_own() {
    let mut shard = Shard::of_consumers(1);
    for (name, value) in
        [("consumer.session.timeout.ms", "60000"), ("consumer.heartbeat.interval.ms", "7000")]
    {
        let record = ConfigRecord {
            resource_type: GROUP_RESOURCE,
            resource_name: GROUP.into(),
            name: name.into(),
            value: Some(value.into()),
        };
        shard.stage.image.apply(shard.stage.image.offset + 1, &MetadataRecord::Config(record));
    }
    assert_eq!(shard.beat(joining("a")).heartbeat_interval_ms, 7000);
    shard.pass(SESSION + 1);
    assert_eq!(shard.describe_consumers().members.len(), 1);
    shard.pass(60_000 - SESSION);
    assert_eq!(shard.describe_consumers().members.len(), 0);
}

/// Goal: a coordinator that takes over goes on exactly where the one before has stopped, in every state of every member.
/// Method: the same steps with and without a restart behind each.
#[test]
fn a_new_coordinator_goes_on_where_the_old_one_stopped() {
    let run = |restarts: bool| {
        let mut shard = Shard::of_consumers(4);
        let mut answers = Vec::new();
        let steps = [
            joining("a"),
            joining("b"),
            beating("a", 1, &[0, 1, 2, 3]),
            beating("b", 2, &[]),
            beating("a", 1, &[0, 1]),
            beating("b", 2, &[]),
            joining_as("one", "c"),
            beating("a", 2, &[0, 1]),
            ConsumerGroupHeartbeatRequest { instance_id: Some("one".into()), ..beating("c", -2, &[]) },
            joining_as("one", "d"),
            leaving("b"),
            beating("a", 2, &[0]),
        ];
        for step in steps {
            answers.push(shard.beat(step));
            if restarts {
                let before = shard.hosted.written().clone();
                shard.restart();
                assert_eq!(shard.hosted.written(), &before, "the log says everything");
                shard.hosted.written().check();
            }
        }
        let described = shard.describe_consumers();
        (answers, described, shard.log)
    };
    assert_eq!(run(false), run(true));
}

/// Goal: sessions and the time to give partitions up go on under a new coordinator, with their whole length.
#[test]
fn a_new_coordinator_has_deadlines_for_everybody() {
    let mut shard = Shard::of_consumers(4);
    shard.join_consumers("a");
    shard.join_consumers("b");
    shard.go_on("a", 1, &[0, 1, 2, 3]);
    shard.restart();
    shard.pass(SESSION - 1);
    assert_eq!(shard.describe_consumers().members.len(), 2);
    shard.pass(1);
    assert_eq!(&*shard.describe_consumers().group_state, "Empty");
    // One that stops leading forgets them.
    shard.join_consumers("a");
    let mut cx = shard.stage.cx();
    let machine = shard.hosted.written().clone();
    machine.on_unloaded(&mut shard.hosted.soft, &mut cx);
    assert!(shard.stage.next_deadline().is_none());
}

/// Goal: a member learns its assignment only when it is committed.
#[test]
fn an_assignment_is_told_when_it_is_committed() {
    let mut shard = Shard::of_consumers(1);
    shard.hold_commits = true;
    let ticket = shard.ticket();
    let heartbeat = Heartbeat {
        api_version: 1,
        client_id: "client".into(),
        client_host: "/127.0.0.1".into(),
        asker: None,
        request: joining("a"),
    };
    shard.submit(Some(ticket), Command::ConsumerHeartbeat(heartbeat));
    assert!(shard.answer(ticket).is_none());
    shard.commit();
    assert!(shard.answer(ticket).is_some());
}

/// Goal: tools see groups of both protocols, each by its own request, and delete them when they are empty.
#[test]
fn administrators_see_and_delete_groups() {
    let mut shard = Shard::of_consumers(4);
    let epoch = shard.pair();
    let list = |shard: &mut Shard, states: &[Str], types: &[Str]| {
        let ticket = shard.ticket();
        shard.submit(Some(ticket), Command::List(List::new(states, types)));
        let Some(GroupAnswer::Listed(listed)) = shard.answer(ticket) else { panic!("it is listed") };
        listed.iter().map(|it| (it.group_type.to_string(), it.group_state.to_string())).collect::<Vec<_>>()
    };
    assert_eq!(list(&mut shard, &[], &[]), [("consumer".into(), "Stable".into())]);
    assert_eq!(list(&mut shard, &["stable".into()], &["consumer".into()]).len(), 1);
    assert_eq!(list(&mut shard, &[], &["classic".into()]), []);
    let classic = shard.describe();
    assert_eq!((classic.error_code, &*classic.group_state), (ErrorCode::GROUP_ID_NOT_FOUND, "Dead"));
    let described = shard.describe_consumers();
    assert_eq!(&*described.group_id, GROUP);
    let member = &described.members[1];
    assert_eq!((&*member.member_id, member.member_epoch, member.member_type), ("b", epoch, 1));
    assert_eq!(member.target_assignment, member.assignment);
    assert_eq!(
        (&*member.assignment.topic_partitions[0].topic_name, &*member.client_host),
        ("t", "/127.0.0.1")
    );
    let delete = |shard: &mut Shard| {
        let ticket = shard.ticket();
        shard.submit(Some(ticket), Command::DeleteGroup(GROUP.into()));
        let Some(GroupAnswer::Deleted(result)) = shard.answer(ticket) else { panic!("it is answered") };
        result.error_code
    };
    shard.commit_of("a", epoch, 0);
    assert_eq!(delete(&mut shard), ErrorCode::NON_EMPTY_GROUP);
    shard.beat(leaving("a"));
    shard.beat(leaving("b"));
    assert_eq!(delete(&mut shard), ErrorCode::NONE);
    let described = shard.describe_consumers();
    assert_eq!(described.error_code, ErrorCode::GROUP_ID_NOT_FOUND);
    assert_eq!(described.error_message.as_deref(), Some("Group orders not found."));
    assert_eq!(shard.hosted.committed(), &GroupShard::new(SHARD), "nothing is left");
    shard.restart();
    assert_eq!(shard.hosted.committed(), &GroupShard::new(SHARD), "nor in the log");
}

/// Goal: offsets of topics that the group subscribes to stay; of an empty group they age, and the group ends with them.
#[test]
fn offsets_and_empty_groups_expire() {
    let mut shard = Shard::of_consumers(1);
    shard.stage.config.offsets_retention_ms = 100_000;
    shard.stage.config.offsets_retention_check_interval_ms = 10_000;
    shard.restart();
    shard.join_consumers("a");
    shard.commit_of("a", 1, 0);
    for _ in 0..15 {
        shard.pass(10_000);
        shard.go_on("a", 1, &[0]);
    }
    assert!(shard.offset().is_some(), "it is subscribed to");
    shard.beat(leaving("a"));
    shard.pass(20_000);
    assert_eq!(shard.offset(), None);
    assert_eq!(shard.hosted.committed(), &GroupShard::new(SHARD), "the group has ended with its offsets");
}

/// Goal: where groups with members may not change their protocol, the other one is refused while somebody is there; when the
/// group is empty it changes, and its offsets stay. Source: Kafka's `maybeDeleteEmptyClassicGroup`, `maybeDeleteEmptyConsumerGroup`.
#[test]
fn an_empty_group_changes_its_protocol() {
    let mut shard = Shard::of_consumers(1);
    shard.stage.config.group_initial_rebalance_delay_ms = 0;
    shard.stage.config.group_consumer_migration_policy = MigrationPolicy::Disabled;
    let (ids, generation) = shard.stable_group(1);
    assert_eq!(shard.commit_offset(&ids[0], generation, 5), ErrorCode::NONE);
    assert_eq!(shard.refused(joining("a")), ErrorCode::GROUP_ID_NOT_FOUND, "somebody is in it");
    shard.leave(&[(&ids[0], None)]);
    assert_eq!(shard.join_consumers("a"), (generation + 2, vec![0]), "epochs go on");
    assert_eq!(shard.offset(), Some(5));
    shard.restart();
    assert_eq!(shard.offset(), Some(5));
    let refused = shard.join(&Joining::new());
    assert_eq!(refused.error_code, ErrorCode::INCONSISTENT_GROUP_PROTOCOL);
    assert_eq!(shard.heartbeat("a", 1), ErrorCode::UNKNOWN_MEMBER_ID);
    shard.beat(leaving("a"));
    let (ids, generation) = shard.stable_group(1);
    assert_eq!(generation, 5, "and generations");
    assert_eq!(shard.offset(), Some(5));
    shard.restart();
    assert_eq!(shard.heartbeat(&ids[0], generation), ErrorCode::NONE);
    assert_eq!(shard.describe_consumers().error_code, ErrorCode::GROUP_ID_NOT_FOUND);
}

/// Goal: a log that somebody else wrote, with two members that hold one partition or records in any order, ends in a group
/// that holds every invariant.
#[test]
fn a_log_that_contradicts_itself_is_made_valid() {
    let mut consumers = Shard::of_consumers(4);
    consumers.pair();
    let streams = Shard::of_stream_pair();
    for (seed, log) in (0..200).flat_map(|seed| [(seed, &consumers.log), (seed, &streams.log)]) {
        let mut rng = Rng::new(seed);
        let mut machine = GroupShard::new(SHARD);
        for offset in 0..40 {
            let (key, value) = &log[usize::try_from(rng.below(log.len() as u64)).unwrap()];
            if let Some(record) = GroupShard::decode(key.as_ref(), value.as_ref()) {
                machine.apply(offset, &record);
                machine.check();
            }
        }
    }
}

impl Shard {
    fn go_on_as(&mut self, instance: &str, member: &str, epoch: i32, owned: &[i32]) {
        let request = ConsumerGroupHeartbeatRequest {
            instance_id: Some(instance.into()),
            ..beating(member, epoch, owned)
        };
        assert_eq!(self.beat(request).error_code, ErrorCode::NONE);
    }
}
