//! Requests to one node with an authorizer.

use klamm_core::edge::{Client, Input, ListenerKind};
use klamm_core::node::Node;
use klamm_core::security::Principal;
use klamm_core::security::acl::Authorizer;
use klamm_wire::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use klamm_wire::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use klamm_wire::messages::describe_share_group_offsets_request::{
    DescribeShareGroupOffsetsRequestGroup, DescribeShareGroupOffsetsRequestTopic,
};
use klamm_wire::messages::{
    AlterShareGroupOffsetsRequest, CreateAclsRequest, DeleteRecordsRequest, DescribeShareGroupOffsetsRequest,
    FindCoordinatorRequest, Request, Response, ShareGroupHeartbeatRequest,
};
use klamm_wire::{ErrorCode, Str};

use super::acl::{Kind, Op};
use super::attempt::{HOSTS, Item};
use super::copy::{NodeCopy, as_sent};
use super::grants::exact_acl;
use crate::clock::{Clock, Time};
use crate::disk::Disk;
use crate::swarm::{Plan, Size};
use crate::world::address::BROKER_LISTENER;

fn started() -> NodeCopy {
    let mut machine = Plan::draw(1, None, Size::One).machines.remove(0);
    let super_users = [Principal::anonymous(), Principal::user("node")].into();
    machine.config.authorizer = Some(Authorizer { super_users, allow_if_no_acl: false });
    let disk = Disk::new(1, 0, machine.config.log_dirs, machine.latency);
    let mut copy = NodeCopy::new(&Node::new(machine.config, 1), &disk, &Clock::new(0, 0), Time::default());
    copy.feed(Input::Start);
    (0..100).for_each(|_| copy.pass_ms(50));
    assert!(copy.node.is_serving());
    copy
}

fn ask(copy: &mut NodeCopy, user: &str, version: i16, request: impl Into<Request>) -> Response {
    let kind = ListenerKind::Broker;
    let id = copy.connect(Client { host: HOSTS[0].into(), listener: BROKER_LISTENER.into(), kind }, user);
    copy.feed(Input::Request(id, as_sent(&request.into(), version, kind)));
    copy.receive(id, 5_000).expect("a response")
}

#[test]
fn delete_records_reports_a_forbidden_topic_beside_an_allowed_one() {
    let copy = &mut started();
    let acl = exact_acl(&(Op::Delete, Item::new(Kind::Topic, "allowed")), "User:alice");
    ask(copy, "node", 3, CreateAclsRequest { creations: vec![acl] });
    let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: 0 }];
    let topics = ["forbidden", "allowed"]
        .map(|name| DeleteRecordsTopic { name: name.into(), partitions: partitions.clone() });
    let response = ask(copy, "alice", 2, DeleteRecordsRequest { topics: topics.into(), timeout_ms: 1_000 });
    let Response::DeleteRecords(response) = response else { panic!("{response:?}") };
    let codes: Vec<_> =
        response.topics.iter().map(|topic| (&*topic.name, topic.partitions[0].error_code)).collect();
    assert_eq!(
        codes,
        [
            ("allowed", ErrorCode::UNKNOWN_TOPIC_OR_PARTITION),
            ("forbidden", ErrorCode::TOPIC_AUTHORIZATION_FAILED)
        ]
    );
}

#[test]
fn share_group_offsets_report_each_of_several_unknown_topics() {
    let copy = &mut started();
    let (group_id, names) = (Str::from("queue"), ["a", "b"].map(Str::from));
    ask(copy, "node", 3, FindCoordinatorRequest { key: group_id.clone(), ..Default::default() });
    (0..20).for_each(|_| copy.pass_ms(50));

    let partitions = vec![AlterShareGroupOffsetsRequestPartition { partition_index: 0, start_offset: 0 }];
    let topics = names
        .clone()
        .map(|topic_name| AlterShareGroupOffsetsRequestTopic { topic_name, partitions: partitions.clone() });
    let response = ask(
        copy,
        "node",
        0,
        AlterShareGroupOffsetsRequest { group_id: group_id.clone(), topics: topics.into() },
    );
    let Response::AlterShareGroupOffsets(altered) = response else { panic!("{response:?}") };
    assert!(altered.responses.iter().map(|topic| &topic.topic_name).eq(&names), "{altered:?}");

    // The group exists once it has had a member.
    let (member_id, subscribed_topic_names) = ("member".into(), Some(names.to_vec()));
    ask(
        copy,
        "node",
        1,
        ShareGroupHeartbeatRequest {
            group_id: group_id.clone(),
            member_id,
            subscribed_topic_names,
            ..Default::default()
        },
    );
    let topics = names
        .clone()
        .map(|topic_name| DescribeShareGroupOffsetsRequestTopic { topic_name, partitions: vec![0] });
    let groups = vec![DescribeShareGroupOffsetsRequestGroup { group_id, topics: Some(topics.into()) }];
    let response = ask(copy, "node", 1, DescribeShareGroupOffsetsRequest { groups });
    let Response::DescribeShareGroupOffsets(described) = response else { panic!("{response:?}") };
    assert!(described.groups[0].topics.iter().map(|topic| &topic.topic_name).eq(&names), "{described:?}");
}
