//! Members of classic groups with a protocol of their own, and of streams groups.

use bytes::Bytes;
use klamm_client::consumer::{CommittedOffset, ConsumerAction, ConsumerEvent, RequestId};
use klamm_client::group::streams::{
    Endpoint, StatusCode, StreamsCommand, StreamsConfig, StreamsMember, StreamsOutcome, Subtopology, TaskId,
    TopicInfo, Topology,
};
use klamm_client::group::{
    Assignments, Generation, GroupMember, JoinedGroup, MemberCommand, MemberConfig, MemberOutcome, Protocol,
};
use klamm_client::{ClusterConfig, Metadata};
use klamm_core::Rng;
use klamm_wire::{ApiKey, ErrorCode, Str};

use super::rig::*;
use crate::link::{Fault, Link, pass};
use crate::support::Broker;

/// Members send a name. The owner of the group's leader elects one.
#[derive(Clone, Debug)]
struct Election(&'static str);

impl Protocol for Election {
    type Assignment = Bytes;

    fn protocol_type(&self) -> Str {
        "sr".into()
    }

    fn metadata(&mut self, _: i32) -> Vec<(Str, Bytes)> {
        vec![("v0".into(), self.0.into())]
    }

    fn assign(&mut self, _: &JoinedGroup, _: &Metadata) -> Assignments {
        Assignments::Deferred
    }

    fn on_assignment(&mut self, _: &Generation, assignment: &Bytes) -> Option<Bytes> {
        Some(assignment.clone())
    }
}

type Voter = Link<GroupMember<Election>>;

fn voter(name: &'static str, instance_id: Option<&str>) -> Voter {
    let mut config = MemberConfig::new(ClusterConfig::default(), "registry".into());
    (config.heartbeat_interval_ms, config.revocation_timeout_ms) = (500, Some(4_000));
    config.instance_id = instance_id.map(Into::into);
    Link::new(GroupMember::new(config, Election(name), Rng::new(1)))
}

/// Answers each outcome up to a second later; the lowest name is elected. Returns what each member was told.
fn elect(broker: &mut Broker, mut voters: [&mut Voter; 2], seconds: u32) -> [String; 2] {
    let mut told = [Vec::new(), Vec::new()];
    for _ in 0..seconds {
        let [a, b] = &mut voters;
        pass(broker, &mut [*a, *b], 1_000);
        for (voter, told) in voters.iter_mut().zip(&mut told) {
            for outcome in std::mem::take(&mut voter.outcomes) {
                match outcome {
                    MemberOutcome::Leading(group) => {
                        let lowest = group.members.iter().map(|member| &member.metadata).min().unwrap();
                        let all =
                            group.members.iter().map(|member| (member.member_id.clone(), lowest.clone()));
                        voter.command(broker, MemberCommand::Assign(group.generation.id, all.collect()));
                    }
                    MemberOutcome::Revoking(id) => {
                        voter.command(broker, MemberCommand::ConfirmRevocation(id))
                    }
                    MemberOutcome::Assigned(_, name) => told.push(String::from_utf8(name.to_vec()).unwrap()),
                    other => told.push(format!("{other:?}")),
                }
            }
        }
    }
    told.map(|told| told.join(" "))
}

#[test]
fn members_elect_a_leader_with_a_protocol_of_their_own() {
    let broker = &mut broker(1);
    let (mut a, mut b) = (voter("m", None), voter("n", Some("i")));
    for key in [ApiKey::JoinGroup, ApiKey::SyncGroup, ApiKey::Heartbeat] {
        a.strike(key, Fault::LoseRequest);
    }
    let told = elect(broker, [&mut a, &mut b], 15);
    assert!(told.iter().all(|told| told.ends_with('m')), "{told:?}");
    b.machine.protocol_mut().0 = "k";
    b.command(broker, MemberCommand::Rejoin);
    assert_eq!(elect(broker, [&mut a, &mut b], 6), ["Revoked k", "Revoked k"]);
    // A static member restarts without a rebalance.
    b.command(broker, MemberCommand::Close);
    let mut b = voter("k", Some("i"));
    assert_eq!(elect(broker, [&mut a, &mut b], 3), ["", "k"]);
    // A member that cannot reach the coordinator gives up its assignment by itself.
    b.reachable = false;
    b.break_all(broker);
    assert_eq!(elect(broker, [&mut a, &mut b], 15), ["Revoked m", "Lost"]);
    b.reachable = true;
    assert_eq!(elect(broker, [&mut a, &mut b], 8), ["Revoked k", "k"]);
    a.command(broker, MemberCommand::Close);
    assert_eq!(elect(broker, [&mut a, &mut b], 4), ["Closed", "Revoked k"]);
}

fn streams(port: u16) -> Link<StreamsMember> {
    let subtopology = Subtopology {
        subtopology_id: "0".into(),
        source_topics: vec!["in".into()],
        state_changelog_topics: vec![TopicInfo { name: "g-changelog".into(), ..TopicInfo::default() }],
        ..Subtopology::default()
    };
    let topology = Topology { epoch: 0, subtopologies: vec![subtopology] };
    let mut config =
        StreamsConfig::new(ClusterConfig::default(), "g".into(), format!("p{port}").into(), topology);
    config.endpoint = Some(Endpoint { host: "localhost".into(), port });
    Link::new(StreamsMember::new(config, Rng::new(port.into())))
}

#[test]
fn streams_members_share_tasks_and_release_them_in_two_steps() {
    let broker = &mut broker(1);
    let (mut a, mut b) = (streams(1), streams(2));
    pass(broker, &mut [&mut a], 2_000);
    assert_eq!(a.machine.statuses()[0].0, StatusCode::MissingSourceTopics);
    create(broker, "in", 2);
    let task = TaskId { subtopology: "0".into(), partition: 0 };
    a.command(broker, StreamsCommand::TaskOffsets([(task, (1, 2))].into()));
    pass(broker, &mut [&mut a], 3_000);
    assert_eq!((a.machine.tasks().active.len(), a.machine.statuses()), (2, &[][..]));

    let mut committer = Link::new(consumer(settings(Kind::Eager), 3));
    let name = klamm_core::types::TopicPartition { topic: "in".into(), partition: 0 };
    let offset = CommittedOffset { offset: 1, leader_epoch: -1, metadata: "".into() };
    let commit = ConsumerAction::Commit(RequestId(1), Some([(name, offset)].into()));
    for (member, code) in
        [(None, ErrorCode::UNKNOWN_MEMBER_ID), (a.machine.group_metadata(), ErrorCode::NONE)]
    {
        committer.command(broker, ConsumerAction::SetGroupMetadata(member));
        assert_eq!(ask(broker, &mut committer, commit.clone()), ConsumerEvent::Committed(RequestId(1), code));
    }

    pass(broker, &mut [&mut a, &mut b], 3_000);
    assert_eq!((a.machine.tasks().active.len(), b.machine.tasks().active.len()), (2, 0));
    let id = a
        .outcomes
        .drain(..)
        .find_map(|it| if let StreamsOutcome::Revoking(id, _) = it { Some(id) } else { None });
    a.strike(ApiKey::StreamsGroupHeartbeat, Fault::LoseResponse);
    a.command(broker, StreamsCommand::ConfirmRevocation(id.expect("the owner is asked")));
    pass(broker, &mut [&mut a, &mut b], 3_000);
    let (of_a, of_b) = (a.machine.tasks(), b.machine.tasks());
    assert_eq!((of_a.active.len(), &of_a.active, &of_a.standby), (1, &of_b.standby, &of_b.active));
    assert_eq!(a.machine.endpoints().len(), 2);
    assert_eq!(a.machine.metrics().assignments_lost, 0);

    // A pause for longer than the session.
    pass(broker, &mut [&mut b], 8_000);
    pass(broker, &mut [&mut a, &mut b], 1_000);
    assert_eq!(a.machine.metrics().assignments_lost, 1);
    a.command(broker, StreamsCommand::ShutdownApplication);
    a.command(broker, StreamsCommand::Close);
    pass(broker, &mut [&mut a, &mut b], 1_000);
    assert_eq!(a.outcomes.pop_back(), Some(StreamsOutcome::Closed));
    assert!(b.machine.statuses().iter().any(|(code, _)| *code == StatusCode::ShutdownApplication));
}
