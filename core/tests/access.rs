//! Who has no right gets nothing, learns nothing and changes nothing; what somebody may do changes with the rules.
//!
//! Clients are told apart by their addresses: the administrator has all rights at one, and a stranger none at another.

use crate::sample::{Random, Sampler, Values, schemas};
use crate::support::{Broker, batch, fetch, produce};
use bytes::{Bytes, BytesMut};
use klamm_core::config::Config;
use klamm_core::edge::{ConnId, Input, ListenerKind, encode_reply, parse_request};
use klamm_core::event::Event;
use klamm_core::security::Principal;
use klamm_core::security::acl::{
    Acl, Authorizer, CLUSTER, Filter, Operation, PatternType, Permission, ResourceType,
};
use klamm_wire::frame::request_header_version;
use klamm_wire::messages::*;
use klamm_wire::{ApiKey, ErrorCode, Str};
use klamm_wire_generator::schema::{Kind, Schema};

const ADMINISTRATOR: &str = "10.0.0.1";
const STRANGER: &str = "10.0.0.9";
/// What a stranger must not see anywhere.
const SECRET: &str = "payroll";

fn rule(host: &str, resource_type: ResourceType, name: &str, operation: Operation) -> Acl {
    Acl {
        resource_type,
        pattern: PatternType::Literal,
        name: name.into(),
        principal: "User:ANONYMOUS".into(),
        host: host.into(),
        operation,
        permission: Permission::Allow,
    }
}

fn create_acls(acls: &[Acl]) -> CreateAclsRequest {
    CreateAclsRequest { creations: acls.iter().map(Into::into).collect() }
}

/// A node with a topic, a group and rules for the administrator alone, and two clients.
fn secured() -> (Broker, ConnId, ConnId) {
    let mut config = Config { authorizer: Some(Authorizer::default()), ..Config::default() };
    let everybody = Authorizer { super_users: [Principal::anonymous()].into(), allow_if_no_acl: false };
    let mut broker = Broker::new(Config { authorizer: Some(everybody), ..config.clone() });
    let client = broker.connect();
    broker.create_topic(client, SECRET, &[]);
    broker.ask(client, 8, produce(SECRET, -1, batch(&[b"a"], broker.now.wall_ms)));
    let group = OffsetCommitRequest {
        group_id: SECRET.into(),
        generation_id_or_member_epoch: -1,
        topics: vec![offset_commit_request::OffsetCommitRequestTopic {
            name: SECRET.into(),
            partitions: vec![Default::default()],
            ..Default::default()
        }],
        ..Default::default()
    };
    // The first one finds no coordinator yet, and has it made.
    let find = FindCoordinatorRequest { coordinator_keys: vec![SECRET.into()], ..Default::default() };
    broker.send(client, 4, find);
    broker.pass(1000);
    broker.replies.clear();
    broker.ask(client, 8, group);
    let types = [
        (ResourceType::Topic, "*"),
        (ResourceType::Group, "*"),
        (ResourceType::TransactionalId, "*"),
        (ResourceType::Cluster, CLUSTER),
    ];
    let rules = types.map(|(kind, name)| rule(ADMINISTRATOR, kind, name, Operation::All));
    let Response::CreateAcls(created) = broker.ask(client, 3, create_acls(&rules)) else { panic!() };
    assert!(created.results.iter().all(|result| result.error_code.is_none()), "{created:?}");
    broker.stop();
    config.auto_create_topics = true;
    let mut broker = Broker::on(config, broker.disk);
    let (administrator, stranger) = (broker.connect_from(ADMINISTRATOR), broker.connect_from(STRANGER));
    (broker, administrator, stranger)
}

/// What becomes of a request: the answer in words.
fn told(broker: &mut Broker, client: ConnId, version: i16, request: impl Into<Request>) -> String {
    let correlation = broker.send(client, version, request);
    if broker.replies.get(&client).is_none_or(std::collections::VecDeque::is_empty) {
        broker.pass(10_000);
    }
    let reply = broker.reply(client).expect("an answer");
    assert_eq!(reply.correlation_id, correlation);
    encode_reply(&reply).expect("the version carries the answer");
    format!("{:?}", reply.body)
}

fn names(name: &str) -> Vec<Str> {
    vec![name.into()]
}

/// Goal: each kind of refusal is that of Kafka. Source: `KafkaApis`, `ControllerApis`, 4.3.
#[test]
fn a_stranger_is_refused_as_kafka_refuses() {
    let (mut broker, _, stranger) = secured();
    let (topic, group, cluster, id) = (
        "TOPIC_AUTHORIZATION_FAILED",
        "GROUP_AUTHORIZATION_FAILED",
        "CLUSTER_AUTHORIZATION_FAILED",
        "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
    );
    let now = broker.now.wall_ms;
    let requests: Vec<(i16, Request, &str)> = vec![
        (8, produce(SECRET, -1, batch(&[b"b"], now)).into(), topic),
        (8, produce("missing", -1, batch(&[b"b"], now)).into(), topic),
        (11, fetch(SECRET, 0, 0, 1000).into(), topic),
        (
            9,
            MetadataRequest {
                topics: Some(vec![metadata_request::MetadataRequestTopic {
                    name: Some(SECRET.into()),
                    ..Default::default()
                }]),
                ..Default::default()
            }
            .into(),
            topic,
        ),
        (7, JoinGroupRequest { group_id: SECRET.into(), ..Default::default() }.into(), group),
        (4, HeartbeatRequest { group_id: SECRET.into(), ..Default::default() }.into(), group),
        (4, LeaveGroupRequest { group_id: SECRET.into(), ..Default::default() }.into(), group),
        (4, SyncGroupRequest { group_id: SECRET.into(), ..Default::default() }.into(), group),
        (5, DescribeGroupsRequest { groups: names(SECRET), ..Default::default() }.into(), group),
        (2, DeleteGroupsRequest { groups_names: names(SECRET) }.into(), group),
        (7, OffsetFetchRequest { group_id: SECRET.into(), ..Default::default() }.into(), group),
        (4, FindCoordinatorRequest { coordinator_keys: names(SECRET), ..Default::default() }.into(), group),
        (3, FindCoordinatorRequest { key: SECRET.into(), ..Default::default() }.into(), group),
        (1, ConsumerGroupHeartbeatRequest { group_id: SECRET.into(), ..Default::default() }.into(), group),
        (0, ConsumerGroupDescribeRequest { group_ids: names(SECRET), ..Default::default() }.into(), group),
        (4, InitProducerIdRequest { transactional_id: Some(SECRET.into()), ..Default::default() }.into(), id),
        (4, InitProducerIdRequest { transactional_id: None, ..Default::default() }.into(), cluster),
        (3, EndTxnRequest { transactional_id: SECRET.into(), ..Default::default() }.into(), id),
        (0, DescribeTransactionsRequest { transactional_ids: names(SECRET) }.into(), id),
        (
            5,
            CreateTopicsRequest {
                topics: vec![create_topics_request::CreatableTopic {
                    name: "new".into(),
                    num_partitions: 1,
                    replication_factor: 1,
                    ..Default::default()
                }],
                ..Default::default()
            }
            .into(),
            topic,
        ),
        (5, DeleteTopicsRequest { topic_names: names(SECRET), ..Default::default() }.into(), topic),
        (5, DeleteTopicsRequest { topic_names: names("missing"), ..Default::default() }.into(), topic),
        (3, DescribeAclsRequest::from(&Filter::ANY).into(), cluster),
        (3, create_acls(&[rule(STRANGER, ResourceType::Topic, "*", Operation::All)]).into(), cluster),
        (3, DeleteAclsRequest { filters: vec![(&Filter::ANY).into()] }.into(), cluster),
        (4, DescribeLogDirsRequest { topics: None }.into(), cluster),
        (1, DescribeQuorumRequest::default().into(), cluster),
        (0, UnregisterBrokerRequest { broker_id: 1 }.into(), cluster),
        (0, ListConfigResourcesRequest::default().into(), cluster),
        (
            2,
            DescribeConfigsRequest {
                resources: vec![describe_configs_request::DescribeConfigsResource {
                    resource_type: 2,
                    resource_name: SECRET.into(),
                    configuration_keys: None,
                }],
                ..Default::default()
            }
            .into(),
            topic,
        ),
    ];
    for (version, request, refusal) in requests {
        let key = request.api_key();
        let answer = told(&mut broker, stranger, version, request);
        assert!(answer.contains(refusal), "{key:?}: {answer}");
    }
    let denials = broker.events.iter().filter(|event| matches!(event, Event::AccessDenied { .. })).count();
    assert!((10..=100).contains(&denials), "{denials}: each is told once");
}

/// Goal: a stranger learns nothing by any request, and changes nothing. Method: requests of every API and version with random
/// values, some of them with names that mean something.
#[test]
fn a_stranger_learns_nothing_and_changes_nothing() {
    let (mut broker, administrator, mut stranger) = secured();
    let topic_id = broker.node.image().topic(SECRET).expect("it is there").id;
    let before = broker.node.image().to_records();
    let requests: Vec<Schema> = schemas().into_iter().filter(|schema| schema.kind == Kind::Request).collect();
    for round in 0..2000_u64 {
        let mut random = Random::new(round ^ 0xacc);
        let schema = &requests[random.below(requests.len())];
        let (low, high) = schema.versions;
        let version = low + i16::try_from(random.below((high - low) as usize + 1)).expect("few versions");
        let key = schema.key.expect("requests have keys");
        let mut frame = [key.to_be_bytes(), version.to_be_bytes()].concat();
        frame.extend(7_i32.to_be_bytes());
        frame.extend(b"\0\x04test");
        if ApiKey::try_from(key).is_ok_and(|key| request_header_version(key, version) == 2) {
            frame.push(0);
        }
        frame.extend(Sampler { schema, version, random: Random::new(round), values: Values::Any }.message());
        let content = BytesMut::from(&frame[..]).freeze();
        let Ok(request) = parse_request(content, ListenerKind::Broker, 1 << 20) else { continue };
        broker.handle(Input::Request(stranger, request));
        if round % 50 == 0 {
            broker.pass(1000);
        }
        for reply in std::mem::take(&mut broker.replies).into_values().flatten() {
            let Some(frame) = encode_reply(&reply) else { continue };
            let bytes: Bytes = frame.to_bytes();
            let has = |secret: &[u8]| bytes.windows(secret.len()).any(|window| window == secret);
            assert!(!has(SECRET.as_bytes()) && !has(&topic_id.0), "round {round}: {reply:?}");
        }
        if broker.closed.iter().any(|(closed, _)| *closed == stranger) {
            broker.closed.clear();
            stranger = broker.connect_from(STRANGER);
        }
    }
    assert_eq!(broker.halted, None);
    assert_eq!(broker.node.image().to_records(), before);
    let answer = told(&mut broker, administrator, 11, fetch(SECRET, 0, 0, 1000));
    assert!(answer.contains("high_watermark: 1,"), "{answer}");
}

/// Goal: rules count from the moment in which they are known, also for a fetch that waits.
#[test]
fn a_rule_counts_at_once() {
    let (mut broker, administrator, stranger) = secured();
    let may_read = rule(STRANGER, ResourceType::Topic, SECRET, Operation::Read);
    let created = told(&mut broker, administrator, 3, create_acls(std::slice::from_ref(&may_read)));
    assert!(!created.contains("AUTHORIZATION"), "{created}");
    let seen = told(&mut broker, stranger, 11, fetch(SECRET, 0, 0, 1000));
    assert!(seen.contains("high_watermark: 1,"), "{seen}");

    broker.send(stranger, 11, fetch(SECRET, 1, 60_000, 1000));
    assert!(broker.reply(stranger).is_none(), "there is nothing yet");
    let filters = vec![delete_acls_request::DeleteAclsFilter::from(&Filter {
        host: Some(STRANGER.into()),
        ..Filter::ANY
    })];
    let removed = told(&mut broker, administrator, 3, DeleteAclsRequest { filters });
    assert!(removed.contains(STRANGER), "{removed}");
    let now = broker.now.wall_ms;
    told(&mut broker, administrator, 8, produce(SECRET, -1, batch(&[b"later"], now)));
    let reply = broker.reply(stranger).expect("it was woken");
    let Some(Response::Fetch(fetched)) = reply.body else { panic!("an answer of its kind") };
    let data = &fetched.responses[0].partitions[0];
    assert_eq!(data.error_code, ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    assert!(data.records.as_ref().is_none_or(|records| records.is_empty()));
}

/// Goal: lists have what one may see, and say what one may do.
#[test]
fn lists_are_as_long_as_ones_rights() {
    let (mut broker, administrator, stranger) = secured();
    let all =
        || MetadataRequest { topics: None, include_topic_authorized_operations: true, ..Default::default() };
    assert!(!told(&mut broker, stranger, 9, all()).contains(SECRET));
    assert!(told(&mut broker, administrator, 9, all()).contains("topic_authorized_operations: 3576"));
    let groups = ListGroupsRequest::default;
    assert!(!told(&mut broker, stranger, 4, groups()).contains(SECRET));
    assert!(told(&mut broker, administrator, 4, groups()).contains(SECRET));
    let may_see = rule(STRANGER, ResourceType::Topic, SECRET, Operation::Describe);
    told(&mut broker, administrator, 3, create_acls(&[may_see]));
    assert!(told(&mut broker, stranger, 9, all()).contains("topic_authorized_operations: 256"));
}

/// Goal: one part of a request is refused, and the rest is done.
#[test]
fn what_is_allowed_is_done_beside_what_is_refused() {
    let (mut broker, administrator, stranger) = secured();
    let may_create = rule(STRANGER, ResourceType::Topic, "mine", Operation::Create);
    told(&mut broker, administrator, 3, create_acls(&[may_create]));
    let topic = |name: &str| create_topics_request::CreatableTopic {
        name: name.into(),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    };
    let request = CreateTopicsRequest { topics: vec![topic("yours"), topic("mine")], ..Default::default() };
    broker.send(stranger, 5, request);
    let reply = broker.reply(stranger).expect("an answer");
    let Some(Response::CreateTopics(created)) = reply.body else { panic!("an answer of its kind") };
    let codes: Vec<(&str, ErrorCode)> =
        created.topics.iter().map(|topic| (&*topic.name, topic.error_code)).collect();
    assert_eq!(codes, [("mine", ErrorCode::NONE), ("yours", ErrorCode::TOPIC_AUTHORIZATION_FAILED)]);
    assert_eq!(created.topics[0].topic_config_error_code, ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    assert!(broker.node.image().topic("yours").is_none());
}

/// Goal: a share fetch that waits for records ends when its member loses `Read` on the topic or on the group.
#[test]
fn a_waiting_share_fetch_ends_with_its_permission() {
    let denials = [
        (ResourceType::Topic, SECRET, "TOPIC_AUTHORIZATION_FAILED"),
        (ResourceType::Group, "g", "GROUP_AUTHORIZATION_FAILED"),
    ];
    for (resource_type, name, error) in denials {
        let (mut broker, administrator, member) = secured();
        let reads = denials.map(|(kind, name, _)| rule(STRANGER, kind, name, Operation::Read));
        told(&mut broker, administrator, 3, create_acls(&reads));
        let (group_id, member_id) = (Str::from("g"), Str::from("AAAAAAAAAAAAAAAAAAAAAg"));
        let join = ShareGroupHeartbeatRequest {
            group_id: group_id.clone(),
            member_id: member_id.clone(),
            subscribed_topic_names: Some(names(SECRET)),
            ..Default::default()
        };
        for _ in 0..3 {
            told(&mut broker, member, 1, join.clone());
            broker.pass(1000);
        }

        let topic_id = broker.node.image().topic(SECRET).expect("it exists").id;
        let request = ShareFetchRequest {
            group_id: Some(group_id),
            member_id: Some(member_id),
            max_wait_ms: 20_000,
            min_bytes: 1,
            max_records: 10,
            topics: vec![share_fetch_request::FetchTopic { topic_id, partitions: vec![Default::default()] }],
            ..Default::default()
        };
        broker.send(member, 1, request);
        broker.pass(1000);
        let early = broker.reply(member);
        assert!(early.is_none(), "{early:?}");

        let deny =
            Acl { permission: Permission::Deny, ..rule(STRANGER, resource_type, name, Operation::Read) };
        told(&mut broker, administrator, 3, create_acls(&[deny]));
        broker.pass(10);
        let reply = format!("{:?}", broker.reply(member).expect("the fetch has ended").body);
        assert!(reply.contains(error), "{reply}");
    }
}
