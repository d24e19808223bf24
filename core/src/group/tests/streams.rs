//! Groups of Kafka Streams: from the first member's topology to tasks that move.

use klamm_wire::messages::streams_group_heartbeat_request::{
    Endpoint, KeyValue, Subtopology, TaskIds, TopicInfo, Topology,
};
use klamm_wire::messages::streams_group_heartbeat_response::{self as told, EndpointToPartitions};
use klamm_wire::messages::{StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse};

use super::offsets::DAY_MS;
use super::*;
use crate::group::{DescribeStreams, StreamsHeartbeat};
use klamm_wire::messages::streams_group_describe_response as described;

/// Changelog of the topology below.
const CHANGELOG: Uuid = Uuid([31; 16]);

impl Shard {
    /// A shard whose topic `t` has four partitions, and whose streams groups assign at once.
    pub(super) fn of_streams() -> Self {
        let mut shard = Self::of_consumers(4);
        shard.stage.config.group_streams_initial_rebalance_delay_ms = 0;
        shard.stage.config.group_streams_assignment_interval_ms = 0;
        shard
    }

    fn create_changelog(&mut self) {
        self.create_topic("counts", CHANGELOG);
        self.add_partitions(CHANGELOG, 0..4);
    }

    /// The answer, and the names of topics that are to be created.
    pub(super) fn hear(
        &mut self,
        request: StreamsGroupHeartbeatRequest,
    ) -> (StreamsGroupHeartbeatResponse, Vec<Str>) {
        let ticket = self.ticket();
        let heartbeat =
            StreamsHeartbeat { client_id: "client".into(), client_host: "/127.0.0.1".into(), request };
        self.submit(Some(ticket), Command::StreamsHeartbeat(heartbeat));
        match self.answer(ticket) {
            Some(GroupAnswer::StreamsHeard(heard)) => {
                (heard.response, heard.missing.into_iter().map(|topic| topic.name).collect())
            }
            other => panic!("{other:?} is no answer to a heartbeat"),
        }
    }

    /// Two members with two tasks each, both in epoch 3.
    pub(super) fn of_stream_pair() -> Self {
        let mut shard = Self::of_streams();
        shard.create_changelog();
        assert_eq!(shard.step(joining("a")), (2, Some(vec![0, 1, 2, 3]), vec![]));
        assert_eq!(shard.step(joining("b")), (3, Some(vec![]), vec![]));
        assert_eq!(shard.step(beating("a", 2, &[0, 1, 2, 3])), (2, Some(vec![0, 1]), vec![]));
        assert_eq!(shard.step(beating("a", 2, &[0, 1])), (3, None, vec![]));
        assert_eq!(shard.step(beating("b", 3, &[])), (3, Some(vec![2, 3]), vec![]));
        shard
    }

    fn describe_streams(&mut self) -> described::DescribedGroup {
        let ticket = self.ticket();
        let describe = DescribeStreams { group: GROUP.into(), include_operations: false };
        self.submit(Some(ticket), Command::DescribeStreams(describe));
        match self.answer(ticket) {
            Some(GroupAnswer::DescribedStreams(group)) => group,
            other => panic!("{other:?} is no description"),
        }
    }

    /// Epoch, active partitions if they are told, and status codes.
    fn step(&mut self, request: StreamsGroupHeartbeatRequest) -> (i32, Option<Vec<i32>>, Vec<i8>) {
        let (response, _) = self.hear(request);
        assert_eq!(response.error_code, ErrorCode::NONE, "{response:?}");
        let active =
            response.active_tasks.map(|tasks| tasks.into_iter().flat_map(|it| it.partitions).collect());
        let status = response.status.expect("it is told").into_iter().map(|status| status.status_code);
        (response.member_epoch, active, status.collect())
    }
}

/// Reads `t`, and counts into a changelog.
fn topology() -> Topology {
    let subtopology = Subtopology {
        subtopology_id: "0".into(),
        source_topics: vec!["t".into()],
        state_changelog_topics: vec![TopicInfo { name: "counts".into(), ..TopicInfo::default() }],
        ..Subtopology::default()
    };
    Topology { epoch: 0, subtopologies: vec![subtopology] }
}

pub(super) fn joining(member: &str) -> StreamsGroupHeartbeatRequest {
    StreamsGroupHeartbeatRequest {
        group_id: GROUP.into(),
        member_id: member.into(),
        rebalance_timeout_ms: REBALANCE_MS,
        topology: Some(topology()),
        process_id: Some(member.into()),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..StreamsGroupHeartbeatRequest::default()
    }
}

fn beating(member: &str, member_epoch: i32, owned: &[i32]) -> StreamsGroupHeartbeatRequest {
    let ids = TaskIds { subtopology_id: "0".into(), partitions: owned.to_vec() };
    StreamsGroupHeartbeatRequest {
        member_epoch,
        rebalance_timeout_ms: -1,
        topology: None,
        process_id: None,
        active_tasks: Some(if owned.is_empty() { Vec::new() } else { vec![ids] }),
        ..joining(member)
    }
}

/// Goal: the first member brings the topology; what it needs is created, and then there is work for everybody.
/// Source: KIP-1071.
#[test]
fn a_group_begins_when_its_topics_are_there() {
    let mut shard = Shard::of_streams();
    let (response, missing) = shard.hear(joining("a"));
    assert_eq!((response.member_epoch, missing), (2, vec!["counts".into()]));
    assert_eq!(response.active_tasks, Some(vec![]));
    assert_eq!((&*response.member_id, response.heartbeat_interval_ms), ("a", 5000));
    assert_eq!(response.status.expect("it is told")[0].status_code, 3, "missing internal topics");
    shard.create_changelog();
    assert_eq!(shard.step(beating("a", 2, &[])), (3, Some(vec![0, 1, 2, 3]), vec![]));
    assert_eq!(shard.step(beating("a", 3, &[0, 1, 2, 3])), (3, None, vec![]));
    let group = shard.describe_streams();
    assert_eq!((&*group.group_state, group.group_epoch, group.members.len()), ("Stable", 3, 1));
    assert_eq!(group.topology.expect("it has one").subtopologies.expect("it has some").len(), 1);
}

/// Goal: a task goes to another member only when the first one has given it up; a new coordinator goes on in the middle.
#[test]
fn a_task_moves_when_it_is_given_up() {
    for restarts in [false, true] {
        let mut shard = Shard::of_streams();
        shard.create_changelog();
        let mut step = |request, expected: (i32, Option<Vec<i32>>, Vec<i8>)| {
            assert_eq!(shard.step(request), expected);
            if restarts {
                let before = shard.hosted.written().clone();
                shard.restart();
                assert_eq!(shard.hosted.written(), &before, "the log says everything");
            }
        };
        step(joining("a"), (2, Some(vec![0, 1, 2, 3]), vec![]));
        step(joining("b"), (3, Some(vec![]), vec![]));
        step(beating("a", 2, &[0, 1, 2, 3]), (2, Some(vec![0, 1]), vec![]));
        step(beating("b", 3, &[]), (3, None, vec![]));
        step(beating("a", 2, &[0, 1]), (3, None, vec![]));
        step(beating("b", 3, &[]), (3, Some(vec![2, 3]), vec![]));
        // That answer was lost, and the member does not know what it has.
        step(beating("b", 3, &[]), (3, Some(vec![2, 3]), vec![]));
        let leaving = beating("a", -1, &[]);
        step(leaving, (-1, None, vec![]));
        step(beating("b", 3, &[2, 3]), (4, Some(vec![0, 1, 2, 3]), vec![]));
    }
}

/// Goal: a partition that is added is work for somebody.
#[test]
fn a_new_partition_is_a_new_task() {
    let mut shard = Shard::of_streams();
    let mut request = joining("a");
    request.topology.as_mut().expect("it joins").subtopologies[0].state_changelog_topics.clear();
    assert_eq!(shard.step(request), (2, Some(vec![0, 1, 2, 3]), vec![]));
    shard.add_partitions(TOPIC_ID, 4..5);
    assert_eq!(shard.step(beating("a", 2, &[0, 1, 2, 3])), (3, Some(vec![0, 1, 2, 3, 4]), vec![]));
    shard.step(beating("a", -1, &[]));
    assert_eq!(shard.stage.next_deadline(), None, "nobody is waited for");
}

/// Goal: a group that was empty waits for its first members, who are told so, and gives out tasks to all of them at once.
#[test]
fn the_first_rebalance_waits() {
    let mut shard = Shard::of_streams();
    shard.stage.config.group_streams_initial_rebalance_delay_ms = 3_000;
    shard.create_changelog();
    assert_eq!(shard.step(joining("a")), (1, Some(vec![]), vec![5]));
    assert_eq!(shard.step(joining("b")), (1, Some(vec![]), vec![5]));
    shard.pass(3_000);
    assert_eq!(shard.describe_streams().assignment_epoch, 3, "nobody has to ask for them");
    let (epoch, a, _) = shard.step(beating("a", 1, &[]));
    let (_, b, _) = shard.step(beating("b", 1, &[]));
    assert_eq!((epoch, a.expect("some").len(), b.expect("some").len()), (3, 2, 2));
}

/// Goal: who is silent loses its place, who is behind is fenced, what makes no sense is refused.
#[test]
fn members_are_fenced_and_expire() {
    let mut shard = Shard::of_streams();
    shard.create_changelog();
    shard.step(joining("a"));
    let refused = |shard: &mut Shard, request| shard.hear(request).0.error_code;
    let ahead = shard.hear(beating("a", 7, &[])).0;
    assert_eq!(ahead.error_code, ErrorCode::FENCED_MEMBER_EPOCH);
    assert!(ahead.error_message.expect("it says why").contains("has a greater member epoch (7)"));
    assert_eq!(refused(&mut shard, beating("b", 2, &[])), ErrorCode::UNKNOWN_MEMBER_ID);
    assert_eq!(refused(&mut shard, beating("a", 2, &[9])), ErrorCode::INVALID_REQUEST);
    let mut other = topology();
    other.epoch = 1;
    let updating = StreamsGroupHeartbeatRequest { topology: Some(other), ..joining("b") };
    assert_eq!(refused(&mut shard, updating), ErrorCode::INVALID_REQUEST);
    assert_eq!(shard.join(&Joining::new()).error_code, ErrorCode::INCONSISTENT_GROUP_PROTOCOL);
    assert_eq!(shard.refused(consumers::joining("c")), ErrorCode::GROUP_ID_NOT_FOUND);
    assert_eq!(shard.commit_of("a", 2, 0), ErrorCode::NONE);
    assert_eq!(shard.commit_of("a", 1, 0), ErrorCode::STALE_MEMBER_EPOCH);
    assert_eq!(shard.commit_of("b", 2, 0), ErrorCode::UNKNOWN_MEMBER_ID);
    shard.pass(45_001);
    assert_eq!(refused(&mut shard, beating("a", 2, &[])), ErrorCode::UNKNOWN_MEMBER_ID);
    let ticket = shard.ticket();
    shard.submit(Some(ticket), Command::DeleteGroup(GROUP.into()));
    let Some(GroupAnswer::Deleted(result)) = shard.answer(ticket) else { panic!("it is answered") };
    assert_eq!(result.error_code, ErrorCode::NONE);
    assert_eq!(shard.hosted.committed(), &GroupShard::new(SHARD), "nothing is left");
    shard.restart();
    assert_eq!(shard.hosted.committed(), &GroupShard::new(SHARD), "nor in the log");
}

/// Goal: what makes no sense, or is not there yet, is refused. Source: Kafka's `throwIfStreamsGroupHeartbeatRequestIsInvalid` and
/// `throwIfStreamsGroupHeartbeatRequestIsUsingUnsupportedFeatures`.
#[test]
fn requests_that_make_no_sense_are_refused() {
    type Request = StreamsGroupHeartbeatRequest;
    let mut shard = Shard::of_streams();
    let with = |edit: &dyn Fn(&mut Subtopology)| {
        let mut request = joining("a");
        edit(&mut request.topology.as_mut().expect("it joins").subtopologies[0]);
        request
    };
    let tasks = || Some(vec![TaskIds { subtopology_id: "0".into(), partitions: vec![0] }]);
    let invalid = [
        Request { instance_id: Some("one".into()), ..joining("a") },
        Request { task_offsets: Some(vec![]), ..joining("a") },
        Request { task_end_offsets: Some(vec![]), ..joining("a") },
        Request { warmup_tasks: tasks(), ..beating("a", 2, &[]) },
        Request { member_id: " ".into(), ..joining("a") },
        Request { group_id: " ".into(), ..joining("a") },
        Request { rack_id: Some(" ".into()), ..joining("a") },
        beating("a", -2, &[]),
        Request { rebalance_timeout_ms: -1, ..joining("a") },
        Request { active_tasks: tasks(), ..joining("a") },
        Request { standby_tasks: None, ..beating("a", 2, &[]) },
        Request { topology: None, ..joining("a") },
        Request { topology: Some(topology()), ..beating("a", 2, &[]) },
        with(&|it| it.source_topic_regex = vec!["t.*".into()]),
    ];
    for request in invalid {
        assert_eq!(shard.hear(request.clone()).0.error_code, ErrorCode::INVALID_REQUEST, "{request:?}");
    }
    let counted = with(&|it| it.state_changelog_topics[0].partitions = 4);
    assert_eq!(shard.hear(counted).0.error_code, ErrorCode::STREAMS_INVALID_TOPOLOGY);
}

/// Goal: one member can ask for the end of the application, and everybody hears of it.
#[test]
fn a_shutdown_is_told_to_everybody() {
    let mut shard = Shard::of_streams();
    shard.create_changelog();
    shard.step(joining("a"));
    shard.step(joining("b"));
    let request =
        StreamsGroupHeartbeatRequest { shutdown_application: true, ..beating("a", 2, &[0, 1, 2, 3]) };
    assert!(shard.step(request).2.contains(&4));
    let status = shard.hear(beating("b", 3, &[])).0.status.expect("it is told");
    assert_eq!(status[0].status_code, 4);
    assert!(status[0].status_detail.starts_with("Streams group member a "), "{}", status[0].status_detail);
    for _ in 0..2 {
        shard.pass(25_000);
        assert_eq!(shard.step(beating("b", 3, &[])).2, [4], "also when a is gone");
    }
    shard.pass(50_000);
    assert_eq!(shard.step(joining("c")).2, [0; 0], "that was another application");
}

/// Goal: `group.streams.max.size` bounds the members, and nobody who is in is thrown out.
#[test]
fn a_full_group_takes_nobody_else() {
    let mut shard = Shard::of_streams();
    shard.stage.config.group_streams_max_size = 1;
    shard.create_changelog();
    shard.step(joining("a"));
    assert_eq!(shard.hear(joining("b")).0.error_code, ErrorCode::GROUP_MAX_SIZE_REACHED);
    assert_eq!(shard.step(beating("a", 2, &[0, 1, 2, 3])), (2, None, vec![]));
}

/// Goal: another process keeps a copy of the state, and is told so with its tasks.
#[test]
fn copies_are_kept_elsewhere() {
    let mut shard = Shard::of_streams();
    shard.stage.config.group_streams_num_standby_replicas = 1;
    shard.create_changelog();
    shard.step(joining("a"));
    let response = shard.hear(joining("b")).0;
    let copies = told::TaskIds { subtopology_id: "0".into(), partitions: vec![0, 1] };
    assert_eq!(response.active_tasks, Some(vec![]), "a still works on them");
    assert_eq!((response.standby_tasks, response.warmup_tasks), (Some(vec![copies]), Some(vec![])));
}

/// Goal: a member that runs an older topology than its group hears of it.
#[test]
fn a_member_that_is_behind_is_told_so() {
    let mut shard = Shard::of_streams();
    let newer = Topology { epoch: 1, ..topology() };
    assert_eq!(shard.step(StreamsGroupHeartbeatRequest { topology: Some(newer), ..joining("a") }).2, [3]);
    assert_eq!(&*shard.describe_streams().group_state, "NotReady");
    shard.create_changelog();
    assert_eq!(shard.step(joining("b")).2, [0]);
}

/// Goal: a group id belongs to one protocol. A member that comes with the other one is refused, whichever was first.
#[test]
fn a_share_group_and_a_streams_group_have_no_id_in_common() {
    let mut shard = Shard::of_streams();
    shard.step(joining("a"));
    assert_eq!(shard.share_beat("b", 0).error_code, ErrorCode::GROUP_ID_NOT_FOUND);

    let mut shard = Shard::of_streams();
    assert_eq!(shard.share_beat("b", 0).error_code, ErrorCode::NONE);
    assert_eq!(shard.hear(joining("a")).0.error_code, ErrorCode::GROUP_ID_NOT_FOUND);

    let mut shard = Shard::of_streams();
    shard.stage.config.group_initial_rebalance_delay_ms = 0;
    shard.stable_group(1);
    assert_eq!(shard.hear(joining("a")).0.error_code, ErrorCode::GROUP_ID_NOT_FOUND);
}

/// Goal: a member that did not get the last answer goes on from the epoch before, unless it claims what it was not given.
#[test]
fn the_epoch_before_counts_while_an_answer_may_be_lost() {
    let mut shard = Shard::of_stream_pair();
    assert_eq!(shard.step(beating("a", 2, &[0])), (3, Some(vec![0, 1]), vec![]));
    let silent = StreamsGroupHeartbeatRequest {
        active_tasks: None,
        standby_tasks: None,
        warmup_tasks: None,
        ..beating("a", 2, &[])
    };
    for request in [beating("a", 2, &[0, 2]), beating("a", 1, &[0]), silent.clone()] {
        assert_eq!(shard.hear(request).0.error_code, ErrorCode::FENCED_MEMBER_EPOCH);
    }
    assert_eq!(&*shard.hear(beating("b", -1, &[])).0.member_id, "b");
    for request in [StreamsGroupHeartbeatRequest { member_epoch: 3, ..silent }, beating("a", 3, &[0, 1])] {
        assert_eq!(shard.step(request), (4, Some(vec![0, 1, 2, 3]), vec![]));
    }
}

/// Goal: who is asked to give up tasks and does not within its rebalance timeout is removed, and others work on them.
#[test]
fn a_member_that_keeps_tasks_too_long_is_removed() {
    for restarts in [false, true] {
        let mut shard = Shard::of_streams();
        shard.create_changelog();
        shard.step(joining("a"));
        shard.step(joining("b"));
        assert_eq!(shard.step(beating("a", 2, &[0, 1, 2, 3])), (2, Some(vec![0, 1]), vec![]));
        if restarts {
            shard.restart();
        }
        for _ in 0..6 {
            assert_eq!(shard.step(beating("a", 2, &[0, 1, 2, 3])).0, 2);
            shard.pass(10_000);
            shard.step(beating("b", 3, &[]));
        }
        assert_eq!(shard.hear(beating("a", 2, &[0, 1])).0.error_code, ErrorCode::UNKNOWN_MEMBER_ID);
        assert_eq!(shard.step(beating("b", 4, &[])), (4, Some(vec![0, 1, 2, 3]), vec![]));
    }
}

/// Goal: a commit counts for tasks that the member has had since the epoch that it names, and for those that nobody has. Whoever
/// fetches offsets is a member in its epoch, or nobody in particular. Source: KIP-1071, KIP-1251.
#[test]
fn commits_are_fenced_by_tasks() {
    let mut shard = Shard::of_stream_pair();
    for (member, epoch, partition, expected) in [
        ("a", 3, 0, ErrorCode::NONE),
        ("a", 2, 0, ErrorCode::NONE),
        ("a", 1, 0, ErrorCode::STALE_MEMBER_EPOCH),
        ("a", 4, 0, ErrorCode::STALE_MEMBER_EPOCH),
        ("a", -1, 0, ErrorCode::STALE_MEMBER_EPOCH),
        ("a", 3, 2, ErrorCode::STALE_MEMBER_EPOCH),
        ("b", 2, 2, ErrorCode::STALE_MEMBER_EPOCH),
        ("", -1, 0, ErrorCode::UNKNOWN_MEMBER_ID),
    ] {
        assert_eq!(shard.commit_of(member, epoch, partition), expected, "{member} in {epoch}: {partition}");
    }
    let old = shard.send_commit_of(8, committing("a", 3, 9));
    assert_eq!(shard.committed(old), Some(ErrorCode::UNSUPPORTED_VERSION));
    assert_eq!(shard.commit_in_transaction("", -1, 5), ErrorCode::NONE, "old producers name nobody");
    assert_eq!(shard.commit_in_transaction("", 0, 5), ErrorCode::UNKNOWN_MEMBER_ID);
    assert_eq!(shard.commit_in_transaction("a", 4, 5), ErrorCode::ILLEGAL_GENERATION);
    let group = &shard.hosted.committed().streams[GROUP];
    for (member, epoch, expected) in [
        (None, -1, Ok(())),
        (None, 0, Err(ErrorCode::UNKNOWN_MEMBER_ID)),
        (Some("a"), 3, Ok(())),
        (Some("a"), -1, Err(ErrorCode::STALE_MEMBER_EPOCH)),
        (Some("c"), 3, Err(ErrorCode::UNKNOWN_MEMBER_ID)),
    ] {
        assert_eq!(group.validate_fetch(member.map(Str::from).as_ref(), epoch), expected);
    }
    // The tasks of a are nobody's while the next targets have to wait.
    shard.step(beating("a", -1, &[]));
    shard.stage.config.group_streams_assignment_interval_ms = 1000;
    assert_eq!(shard.step(joining("c")), (3, Some(vec![]), vec![5]));
    assert_eq!(&*shard.describe_streams().group_state, "Assigning");
    assert_eq!(shard.commit_of("c", 3, 0), ErrorCode::NONE);
    assert_eq!(shard.commit_of("c", 2, 0), ErrorCode::STALE_MEMBER_EPOCH);
    assert_eq!(shard.commit_of("c", 3, 2), ErrorCode::STALE_MEMBER_EPOCH);
}

/// Goal: offsets in topics that the application reads neither expire nor are deleted under it; an empty group ends with them.
#[test]
fn offsets_in_use_by_streams_stay() {
    let mut shard = Shard::of_streams();
    shard.create_topic("u", Uuid([8; 16]));
    shard.add_partitions(Uuid([8; 16]), 0..1);
    let mut by_key = joining("a");
    let subtopologies = &mut by_key.topology.as_mut().expect("it joins").subtopologies;
    subtopologies[0].repartition_sink_topics = vec!["by-key".into()];
    subtopologies[0].repartition_source_topics =
        vec![TopicInfo { name: "by-key".into(), ..TopicInfo::default() }];
    shard.create_topic("by-key", Uuid([9; 16]));
    shard.add_partitions(Uuid([9; 16]), 0..4);
    shard.hear(by_key);
    let subscribed = ErrorCode::GROUP_SUBSCRIBED_TO_TOPIC;
    assert_eq!(
        shard.delete_offsets(&["t", "by-key", "u"]),
        Ok(vec![subscribed, subscribed, ErrorCode::NONE])
    );
    let expire = |shard: &mut Shard| {
        shard.stage.now.wall_ms += 30 * DAY_MS;
        shard.submit(None, Command::ExpireOffsets);
        (shard.offset(), shard.hosted.committed().is_known(GROUP))
    };
    assert_eq!(expire(&mut shard), (None, true), "it has a member");
    assert_eq!(shard.commit_of("a", 2, 0), ErrorCode::NONE);
    assert_eq!(expire(&mut shard), (Some(7), true));
    shard.step(beating("a", -1, &[]));
    assert_eq!(shard.commit_of("", -1, 0), ErrorCode::NONE, "nobody is in the way");
    assert_eq!(shard.commit_of("", 0, 0), ErrorCode::UNKNOWN_MEMBER_ID);
    assert_eq!(shard.commit_in_transaction("", -1, 8), ErrorCode::NONE);
    assert_eq!(expire(&mut shard), (Some(7), true), "a transaction is open");
    shard.end_transaction(false);
    assert_eq!(expire(&mut shard), (None, false));
}

/// Goal: what a member has said is shown to tools, and to other members where to find its state; a new coordinator knows it, too.
/// Method: a subtopology with two sources of which one is narrower, so that not every task reads both.
#[test]
fn a_streams_group_is_described() {
    let mut shard = Shard::of_streams();
    let unknown = shard.describe_streams();
    assert_eq!((unknown.error_code, unknown.group_id), (ErrorCode::GROUP_ID_NOT_FOUND, GROUP.into()));
    assert_eq!(unknown.error_message.as_deref(), Some("Group orders not found."));
    shard.create_changelog();
    shard.create_topic("narrow", Uuid([8; 16]));
    shard.add_partitions(Uuid([8; 16]), 0..2);
    let mut request = StreamsGroupHeartbeatRequest {
        rack_id: Some("east".into()),
        user_endpoint: Some(Endpoint { host: "a.example".into(), port: 9000 }),
        client_tags: Some(vec![KeyValue { key: "zone".into(), value: "1".into() }]),
        ..joining("a")
    };
    let topology = request.topology.as_mut().expect("it joins");
    topology.epoch = 3;
    let subtopology = &mut topology.subtopologies[0];
    subtopology.source_topics.push("narrow".into());
    let policy = KeyValue { key: "cleanup.policy".into(), value: "compact".into() };
    subtopology.state_changelog_topics[0].topic_configs = vec![policy];
    let (response, _) = shard.hear(request);
    let topic = |topic: &str, partitions: &[i32]| told::TopicPartition {
        topic: topic.into(),
        partitions: partitions.to_vec(),
    };
    let place = EndpointToPartitions {
        user_endpoint: told::Endpoint { host: "a.example".into(), port: 9000 },
        active_partitions: vec![topic("t", &[0, 1, 2, 3]), topic("narrow", &[0, 1])],
        standby_partitions: vec![],
    };
    assert_eq!(response.endpoint_information_epoch, 1);
    assert_eq!(response.partitions_by_user_endpoint, Some(vec![place]));
    let knows =
        StreamsGroupHeartbeatRequest { endpoint_information_epoch: 1, ..beating("a", 2, &[0, 1, 2, 3]) };
    assert_eq!(shard.hear(knows).0.partitions_by_user_endpoint, None);

    let tasks = described::Assignment {
        active_tasks: vec![described::TaskIds { subtopology_id: "0".into(), partitions: vec![0, 1, 2, 3] }],
        ..described::Assignment::default()
    };
    let member = described::Member {
        member_id: "a".into(),
        member_epoch: 2,
        rack_id: Some("east".into()),
        client_id: "client".into(),
        client_host: "/127.0.0.1".into(),
        topology_epoch: 3,
        process_id: "a".into(),
        user_endpoint: Some(described::Endpoint { host: "a.example".into(), port: 9000 }),
        client_tags: vec![described::KeyValue { key: "zone".into(), value: "1".into() }],
        assignment: tasks.clone(),
        target_assignment: tasks,
        ..described::Member::default()
    };
    let changelog = described::TopicInfo {
        name: "counts".into(),
        topic_configs: vec![described::KeyValue { key: "cleanup.policy".into(), value: "compact".into() }],
        ..described::TopicInfo::default()
    };
    let subtopology = described::Subtopology {
        subtopology_id: "0".into(),
        source_topics: vec!["t".into(), "narrow".into()],
        state_changelog_topics: vec![changelog],
        ..described::Subtopology::default()
    };
    let expected = described::DescribedGroup {
        group_id: GROUP.into(),
        group_state: "Stable".into(),
        group_epoch: 2,
        assignment_epoch: 2,
        topology: Some(described::Topology { epoch: 3, subtopologies: Some(vec![subtopology]) }),
        members: vec![member],
        ..described::DescribedGroup::default()
    };
    assert_eq!(shard.describe_streams(), expected);
    shard.restart();
    assert_eq!(shard.describe_streams(), expected);
    let moved =
        StreamsGroupHeartbeatRequest { rack_id: Some("west".into()), ..beating("a", 2, &[0, 1, 2, 3]) };
    assert_eq!(shard.hear(moved).0.member_epoch, 3);
    assert_eq!(shard.describe_streams().members[0].rack_id.as_deref(), Some("west"));
}
