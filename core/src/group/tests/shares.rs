//! Share groups (KIP-932): who may fetch what, and what the group wants of the share coordinator.

use klamm_wire::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use klamm_wire::messages::share_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};
use klamm_wire::messages::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse, ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse,
};

use super::*;
use crate::group::records::Record;
use crate::group::{DeletedTopic, DescribeShares, ShareHeartbeat, StateChange, Wanted, share};
use crate::types::TopicIdPartition;

impl Shard {
    /// A shard whose topic `t` has this many partitions, and whose targets are computed at once.
    fn of_sharers(partitions: i32) -> Self {
        let config = Config { group_share_assignment_interval_ms: 0, ..Config::default() };
        let mut shard = Self::with(config);
        shard.add_partitions(TOPIC_ID, 0..partitions);
        shard
    }

    pub(super) fn share_beat(&mut self, member: &str, epoch: i32) -> ShareGroupHeartbeatResponse {
        self.share_beat_with(beating(member, epoch))
    }

    fn share_beat_with(&mut self, request: ShareGroupHeartbeatRequest) -> ShareGroupHeartbeatResponse {
        let ticket = self.ticket();
        let heartbeat =
            ShareHeartbeat { client_id: "client".into(), client_host: "/127.0.0.1".into(), request };
        self.submit(Some(ticket), Command::ShareHeartbeat(heartbeat));
        match self.answer(ticket) {
            Some(GroupAnswer::Response(Response::ShareGroupHeartbeat(response))) => response,
            other => panic!("{other:?} is no answer to a heartbeat"),
        }
    }

    /// Epoch, and the partitions that a member is told of, if it is.
    fn sharer(&mut self, member: &str, epoch: i32) -> (i32, Option<Vec<i32>>) {
        let response = self.share_beat(member, epoch);
        assert_eq!(response.error_code, ErrorCode::NONE, "{response:?}");
        let told = response
            .assignment
            .map(|it| it.topic_partitions.into_iter().flat_map(|it| it.partitions).collect());
        (response.member_epoch, told)
    }

    fn wanted(&self) -> Vec<Wanted> {
        self.hosted.committed().shares.values().flat_map(|group| group.wanted()).collect()
    }

    /// The share coordinator does what is wanted.
    fn serve_state_requests(&mut self) {
        for wanted in self.wanted() {
            let change = match wanted {
                Wanted::Begin(partition, _) => StateChange::Begun(vec![partition]),
                Wanted::Forget(partition) => StateChange::Forgotten(partition),
            };
            self.submit(None, Command::ShareStates(GROUP.into(), change));
        }
    }

    pub(super) fn delete_group(&mut self) -> Option<ErrorCode> {
        let ticket = self.ticket();
        self.submit(Some(ticket), Command::DeleteGroup(GROUP.into()));
        self.deleted(ticket)
    }

    /// The epoch in which the group goes on somewhere else in these partitions of `t`.
    fn alter_offsets(&mut self, partitions: &[i32]) -> Result<i32, ErrorCode> {
        let named = partitions.iter().map(|index| (partition(*index), Str::from("t"))).collect();
        let ticket = self.ticket();
        self.submit(Some(ticket), Command::AlterShareOffsets(GROUP.into(), named));
        match self.answer(ticket) {
            Some(GroupAnswer::ShareEpoch(epoch)) => epoch,
            other => panic!("{other:?} is no epoch"),
        }
    }

    /// Forgets where the group is in topics: the error of the whole request, or that of each.
    fn delete_share_offsets(&mut self, topics: &[&str]) -> Result<Vec<ErrorCode>, ErrorCode> {
        let topic = |name: &&str| DeleteShareGroupOffsetsRequestTopic { topic_name: Str::from(*name) };
        let topics = topics.iter().map(topic).collect();
        let ticket = self.ticket();
        let request = DeleteShareGroupOffsetsRequest { group_id: GROUP.into(), topics };
        self.submit(Some(ticket), Command::DeleteShareOffsets(request));
        match self.answer(ticket) {
            Some(GroupAnswer::Response(Response::DeleteShareGroupOffsets(
                DeleteShareGroupOffsetsResponse { error_code: ErrorCode::NONE, responses, .. },
            ))) => Ok(responses.iter().map(|topic| topic.error_code).collect()),
            Some(GroupAnswer::Response(Response::DeleteShareGroupOffsets(refused))) => {
                assert_eq!(refused.error_message.as_deref(), Some(refused.error_code.name()));
                Err(refused.error_code)
            }
            other => panic!("{other:?} is no answer to a DeleteShareGroupOffsets"),
        }
    }

    fn describe_shares(&mut self) -> DescribedGroup {
        let ticket = self.ticket();
        let describe = DescribeShares { group: GROUP.into(), include_operations: true };
        self.submit(Some(ticket), Command::DescribeShares(describe));
        match self.answer(ticket) {
            Some(GroupAnswer::DescribedShares(group)) => group,
            other => panic!("{other:?} is no description"),
        }
    }

    fn deleted(&mut self, ticket: Ticket) -> Option<ErrorCode> {
        match self.answer(ticket)? {
            GroupAnswer::Deleted(result) => Some(result.error_code),
            other => panic!("{other:?} is no answer to a DeleteGroups"),
        }
    }
}

/// Who joins says that it wants `t`.
fn beating(member: &str, epoch: i32) -> ShareGroupHeartbeatRequest {
    ShareGroupHeartbeatRequest {
        group_id: GROUP.into(),
        member_id: member.into(),
        member_epoch: epoch,
        subscribed_topic_names: (epoch == 0).then(|| vec!["t".into()]),
        ..ShareGroupHeartbeatRequest::default()
    }
}

fn partition(partition: i32) -> TopicIdPartition {
    TopicIdPartition { topic_id: TOPIC_ID, partition }
}

/// Goal: a partition is given to members when its state has begun, and to all of them if there are more members than
/// partitions.
#[test]
fn members_share_partitions_whose_state_is_there() {
    let mut shard = Shard::of_sharers(1);
    assert_eq!(shard.sharer("a", 0), (1, Some(vec![])), "nobody can fetch yet");
    assert_eq!(shard.wanted(), [Wanted::Begin(partition(0), 1)]);
    shard.serve_state_requests();
    assert_eq!(shard.wanted(), []);
    assert_eq!(shard.sharer("a", 1), (2, Some(vec![0])));
    assert_eq!(shard.sharer("b", 0), (3, Some(vec![0])), "the same partition");
    assert_eq!(shard.sharer("a", 2), (3, Some(vec![0])));
    assert_eq!(shard.sharer("a", 3), (3, None), "nothing new");
    assert_eq!(shard.sharer("a", 2), (3, Some(vec![0])), "the last answer was lost");
    assert_eq!(shard.share_beat("a", 1).error_code, ErrorCode::FENCED_MEMBER_EPOCH, "more than that");
    let ahead = shard.share_beat("a", 7);
    assert_eq!(ahead.error_code, ErrorCode::FENCED_MEMBER_EPOCH);
    assert!(ahead.error_message.expect("it says why").contains("has a greater member epoch (7)"));
    assert_eq!(shard.share_beat("c", 3).error_code, ErrorCode::UNKNOWN_MEMBER_ID);
}

/// Goal: a coordinator that takes over knows everything, and a member that is silent is out. Method: the log is read anew.
#[test]
fn a_new_coordinator_goes_on_where_the_one_before_has_stopped() {
    let mut shard = Shard::of_sharers(2);
    shard.sharer("a", 0);
    shard.serve_state_requests();
    shard.sharer("b", 0);
    let before = shard.hosted.committed().shares.clone();
    shard.restart();
    assert_eq!(shard.hosted.committed().shares, before);
    shard.pass(30_000);
    assert_eq!(shard.sharer("a", 1).0, 4);
    shard.pass(20_000);
    let group = &shard.hosted.committed().shares[GROUP];
    assert_eq!(group.members.keys().map(|id| &**id).collect::<Vec<_>>(), ["a"], "b was silent");
    assert_eq!(shard.sharer("a", 4), (5, Some(vec![0, 1])));
}

/// Goal: a share group is deleted when nobody is in it and its state is forgotten, and not before. Its name is no other
/// group's until then.
#[test]
fn a_group_is_gone_when_its_state_is() {
    let mut shard = Shard::of_sharers(2);
    shard.sharer("a", 0);
    shard.serve_state_requests();
    assert_eq!(shard.delete_group(), Some(ErrorCode::NON_EMPTY_GROUP));
    let left = shard.share_beat("a", -1);
    assert_eq!(
        (left.error_code, left.member_id.as_deref(), left.member_epoch),
        (ErrorCode::NONE, Some("a"), -1)
    );
    assert_eq!(shard.join(&Joining::new()).error_code, ErrorCode::INCONSISTENT_GROUP_PROTOCOL);
    let ticket = shard.ticket();
    shard.submit(Some(ticket), Command::DeleteGroup(GROUP.into()));
    assert_eq!(shard.deleted(ticket), None, "its state is still there");
    assert_eq!(shard.wanted().len(), 2);
    shard.serve_state_requests();
    assert_eq!(shard.deleted(ticket), Some(ErrorCode::NONE));
    assert_eq!(shard.hosted.committed().shares, SortedMap::new());
    assert_eq!(shard.join(&Joining::new()).error_code, ErrorCode::MEMBER_ID_REQUIRED);
}

/// Goal: who reads a topic misses nothing of a partition that is added to it, wherever the group would begin. Source: KAFKA-20742.
#[test]
fn a_partition_that_is_added_is_read_from_its_beginning() {
    let mut shard = Shard::of_sharers(1);
    shard.sharer("a", 0);
    let start = |shard: &Shard, index| shard.hosted.committed().shares[GROUP].start_offset(partition(index));
    assert_eq!(start(&shard, 0), -1, "of a new topic, the group's settings say it");
    shard.serve_state_requests();
    shard.add_partitions(TOPIC_ID, 1..2);
    shard.sharer("a", 0);
    assert!(matches!(shard.wanted()[..], [Wanted::Begin(at, _)] if at == partition(1)));
    assert_eq!(start(&shard, 1), 0);
    shard.share_beat("a", -1);
    assert_eq!(start(&shard, 1), -1, "an administrator says it while nobody is there");
}

/// Goal: an administrator moves an empty group. It goes on in another epoch, which fences whoever leads the partitions, and where it
/// has never been, a state is begun.
#[test]
fn an_empty_group_goes_on_somewhere_else() {
    let mut shard = Shard::of_sharers(1);
    shard.sharer("a", 0);
    shard.serve_state_requests();
    assert_eq!(shard.alter_offsets(&[0]), Err(ErrorCode::NON_EMPTY_GROUP));
    assert_eq!(shard.share_beat("a", -1).error_code, ErrorCode::NONE);
    assert_eq!(shard.alter_offsets(&[0]), Ok(4), "one epoch with a partition, one without a member");
    assert_eq!(shard.wanted(), []);
    shard.add_partitions(TOPIC_ID, 1..2);
    assert_eq!(shard.alter_offsets(&[0, 1]), Ok(5));
    assert_eq!(shard.wanted(), [Wanted::Begin(partition(1), 5)]);
}

/// Goal: an administrator says where a group begins before anybody is in it. The id of another kind of group stays with that.
#[test]
fn a_group_is_made_to_begin_somewhere() {
    let mut shard = Shard::of_sharers(1);
    assert_eq!(shard.alter_offsets(&[0]), Ok(1));
    assert_eq!(shard.wanted(), [Wanted::Begin(partition(0), 1)]);
    assert_eq!(shard.delete_group(), None, "the share coordinator forgets it first");
    let mut shard = Shard::of_sharers(1);
    shard.send_commit("", -1, 5);
    assert_eq!(shard.alter_offsets(&[0]), Err(ErrorCode::GROUP_ID_NOT_FOUND));
}

/// Goal: an administrator lets an empty group forget where it is in a topic, and it begins there anew.
#[test]
fn an_empty_group_forgets_a_topic() {
    let mut shard = Shard::of_sharers(1);
    assert_eq!(shard.delete_share_offsets(&["t"]), Err(ErrorCode::GROUP_ID_NOT_FOUND));
    shard.sharer("a", 0);
    shard.serve_state_requests();
    let before = shard.hosted.committed().clone();
    shard.submit(None, Command::ShareStates(GROUP.into(), StateChange::Forgotten(partition(0))));
    assert_eq!(shard.hosted.committed(), &before, "that was about a state of before");
    assert_eq!(shard.delete_share_offsets(&["t"]), Err(ErrorCode::NON_EMPTY_GROUP));
    assert_eq!(shard.share_beat("a", -1).error_code, ErrorCode::NONE);
    let expected = vec![ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, ErrorCode::NONE];
    assert_eq!(shard.delete_share_offsets(&["u", "t"]), Ok(expected));
    assert_eq!(shard.wanted(), [Wanted::Forget(partition(0))]);
    shard.serve_state_requests();
    assert_eq!(shard.wanted(), []);
    let (epoch, _) = shard.sharer("a", 0);
    assert_eq!(shard.wanted(), [Wanted::Begin(partition(0), epoch)]);
}

/// Goal: tools see who may fetch what.
#[test]
fn a_share_group_is_described() {
    let mut shard = Shard::of_sharers(1);
    let unknown = shard.describe_shares();
    assert_eq!((unknown.error_code, unknown.group_id), (ErrorCode::GROUP_ID_NOT_FOUND, GROUP.into()));
    assert_eq!(unknown.error_message.as_deref(), Some("Group orders not found."));
    shard.sharer("a", 0);
    shard.serve_state_requests();
    shard.sharer("a", 1);
    let partitions = TopicPartitions { topic_id: TOPIC_ID, topic_name: "t".into(), partitions: vec![0] };
    let member = Member {
        member_id: "a".into(),
        rack_id: None,
        member_epoch: 2,
        client_id: "client".into(),
        client_host: "/127.0.0.1".into(),
        subscribed_topic_names: vec!["t".into()],
        assignment: Assignment { topic_partitions: vec![partitions] },
    };
    let expected = DescribedGroup {
        group_id: GROUP.into(),
        group_state: "Stable".into(),
        group_epoch: 2,
        assignment_epoch: 2,
        assignor_name: "simple".into(),
        members: vec![member],
        authorized_operations: 1 << 3 | 1 << 6 | 1 << 8 | 1 << 10 | 1 << 11,
        ..DescribedGroup::default()
    };
    assert_eq!(shard.describe_shares(), expected);
    shard.share_beat("a", -1);
    assert_eq!(&*shard.describe_shares().group_state, "Empty");
}

/// Goal: what makes no sense is refused. Source: Kafka's `throwIfShareGroupHeartbeatRequestIsInvalid`.
#[test]
fn requests_that_make_no_sense_are_refused() {
    let mut shard = Shard::of_sharers(1);
    let invalid = [
        ShareGroupHeartbeatRequest { member_id: " ".into(), ..beating("a", 0) },
        ShareGroupHeartbeatRequest { group_id: " ".into(), ..beating("a", 0) },
        ShareGroupHeartbeatRequest { rack_id: Some(" ".into()), ..beating("a", 0) },
        ShareGroupHeartbeatRequest { subscribed_topic_names: None, ..beating("a", 0) },
        ShareGroupHeartbeatRequest { subscribed_topic_names: Some(vec![]), ..beating("a", 0) },
        beating("a", -2),
    ];
    shard.sharer("a", 0);
    for request in invalid {
        let refused = shard.share_beat_with(request.clone()).error_code;
        assert_eq!(refused, ErrorCode::INVALID_REQUEST, "{request:?}");
    }
}

/// Goal: members follow what they subscribe to: other topics, and partitions that are added, also if somebody leaves just then.
#[test]
fn subscriptions_and_topics_change() {
    let mut shard = Shard::of_sharers(1);
    let other = TopicIdPartition { topic_id: Uuid([8; 16]), partition: 0 };
    shard.create_topic("u", other.topic_id);
    shard.add_partitions(other.topic_id, 0..1);
    shard.sharer("a", 0);
    shard.serve_state_requests();
    assert_eq!(shard.sharer("a", 1), (2, Some(vec![0])));
    let named = |name: &str| ShareGroupHeartbeatRequest {
        subscribed_topic_names: Some(vec![name.into()]),
        ..beating("a", 2)
    };
    let same = shard.share_beat_with(named("t"));
    assert_eq!((same.member_epoch, same.assignment.is_some()), (2, true), "who names its topics is told");
    assert_eq!(shard.share_beat_with(named("u")).member_epoch, 3);
    assert_eq!(shard.wanted(), [Wanted::Begin(other, 3)]);
    shard.serve_state_requests();
    let given = shard.share_beat("a", 3).assignment.expect("it is new").topic_partitions;
    assert_eq!(given.iter().map(|topic| topic.topic_id).collect::<Vec<_>>(), [other.topic_id]);

    shard.sharer("b", 0);
    let both = Some(vec!["t".into(), "u".into()]);
    let more = ShareGroupHeartbeatRequest { subscribed_topic_names: both, ..beating("a", 4) };
    assert_eq!(shard.share_beat_with(more).member_epoch, 6, "one epoch for b, one for a");
    shard.add_partitions(other.topic_id, 1..2);
    shard.share_beat("b", -1);
    let (epoch, _) = shard.sharer("a", 6);
    let added = TopicIdPartition { partition: 1, ..other };
    assert_eq!(shard.wanted(), [Wanted::Begin(added, epoch)]);
}

/// Goal: the first members of a group need not wait for their partitions, later ones come together; who waits for something is asked
/// to be back soon.
#[test]
fn targets_keep_their_distance() {
    let mut shard = Shard::of_sharers(1);
    shard.stage.config.group_share_assignment_interval_ms = 1000;
    let beat = |shard: &mut Shard, member, epoch| {
        let response = shard.share_beat(member, epoch);
        assert_eq!(response.member_id.as_deref(), Some(member));
        (response.member_epoch, response.heartbeat_interval_ms)
    };
    assert_eq!(beat(&mut shard, "a", 0), (1, 200), "its partition has no state yet");
    shard.serve_state_requests();
    assert_eq!(beat(&mut shard, "a", 1), (2, 5000));
    assert_eq!(beat(&mut shard, "b", 0), (2, 200), "there were targets just now");
    shard.pass(1000);
    assert_eq!(beat(&mut shard, "b", 2), (3, 5000));
}

/// Goal: whoever has written a log, a partition is in one state: what is there need not begin, and what is being forgotten does not.
#[test]
fn states_that_contradict_each_other_are_made_valid() {
    let topic = |number, partitions: &[i32]| {
        (Uuid([number; 16]), (Str::from("t"), partitions.iter().copied().collect()))
    };
    let states = share::States {
        initializing: [topic(1, &[0, 1]), topic(2, &[0]), topic(3, &[0])].into(),
        initialized: [topic(1, &[0]), topic(2, &[0])].into(),
        deleting: [(Uuid([3; 16]), "t".into())].into(),
    };
    let expected = share::States { initializing: [topic(1, &[1])].into(), ..states.clone() };
    let record = |states| Record::Shares { group: GROUP.into(), change: share::Change::States(Some(states)) };
    let (key, value) = record(states).encode();
    assert_eq!(Record::decode(Some(&key), value.as_ref()), Some(record(expected)));
}

/// Goal: a share group, which keeps no offsets, does not begin where a transaction is about to commit some.
#[test]
fn a_share_group_does_not_begin_over_offsets() {
    let mut shard = Shard::of_sharers(1);
    assert_eq!(shard.commit_in_transaction("", -1, 6), ErrorCode::NONE);
    assert_eq!(shard.share_beat("a", 0).error_code, ErrorCode::GROUP_ID_NOT_FOUND);
    shard.end_transaction(false);
    assert_eq!(shard.share_beat("a", 0).error_code, ErrorCode::NONE);
}

/// Goal: whoever deletes a group is answered, also if its topics go by themselves.
#[test]
fn a_deletion_is_answered_when_the_topics_go() {
    let mut shard = Shard::of_sharers(1);
    shard.share_beat("a", 0);
    shard.serve_state_requests();
    shard.share_beat("a", -1);
    let ticket = shard.ticket();
    shard.submit(Some(ticket), Command::DeleteGroup(GROUP.into()));
    assert_eq!(shard.deleted(ticket), None, "share coordinators have to forget it first");
    shard.submit(None, Command::TopicsDeleted(vec![DeletedTopic { id: TOPIC_ID, name: None }]));
    assert_eq!(shard.deleted(ticket), Some(ErrorCode::NONE));
}

/// Goal: what was to begin in a topic whose offsets are deleted is forgotten with the rest, and does not begin afterwards.
#[test]
fn what_is_about_to_begin_is_forgotten_with_the_rest() {
    let mut shard = Shard::of_sharers(1);
    shard.share_beat("a", 0);
    shard.serve_state_requests();
    shard.add_partitions(TOPIC_ID, 1..2);
    shard.share_beat("a", 1);
    assert!(matches!(shard.wanted()[..], [Wanted::Begin(..)]));
    shard.share_beat("a", -1);
    assert_eq!(shard.delete_share_offsets(&["t"]), Ok(vec![ErrorCode::NONE]));
    assert!(matches!(shard.wanted()[..], [Wanted::Forget(_), Wanted::Forget(_)]));
    assert_eq!(shard.alter_offsets(&[0]), Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS));
}
