//! Clients against a broker that refuses a part of a call, or whose batches are very large when decompressed.

use klamm_client::ClusterConfig;
use klamm_client::admin::{Admin, AdminCall, AdminCommand, AdminError, AdminOutcome, AdminReply, CallId};
use klamm_client::admin::{ConfigChange, ConfigResource, ConfigResourceType};
use klamm_client::consumer::{Consumer, ConsumerCommand, ConsumerConfig, ConsumerOutcome, StartAt};
use klamm_client::share::{ShareCommand, ShareConfig, ShareConsumer, ShareOutcome};
use klamm_core::Rng;
use klamm_core::config::Config;
use klamm_core::types::TopicPartition;
use klamm_wire::batch::{BatchBuilder, BatchError, BatchView, Codec};
use klamm_wire::messages::Response;
use klamm_wire::{ApiKey, ErrorCode, Str};

use crate::link::{Link, pass};
use crate::support::{Broker, produce};

/// The decompression limit of the consumers here.
const LIMIT: usize = 25_000;

fn admin() -> Admin {
    Admin::new(ClusterConfig::default(), 5_000, Rng::new(1))
}

fn call(broker: &mut Broker, admin: &mut Link<Admin>, call: AdminCall) -> Result<AdminReply, AdminError> {
    admin.command(broker, AdminCommand::Call(CallId(1), call));
    pass(broker, &mut [&mut *admin], 6_000);
    match (admin.outcomes.pop_front(), admin.outcomes.len()) {
        (Some(AdminOutcome::Done(_, result)), 0) => result,
        other => panic!("a call has exactly one outcome: {other:?}"),
    }
}

fn partition(index: i32) -> TopicPartition {
    TopicPartition { topic: "t".into(), partition: index }
}

/// A broker whose topic has one compressed batch for each of these record sizes.
fn broker_with(sizes: &[usize]) -> Broker {
    let mut broker = Broker::new(Config::default());
    let connection = broker.connect();
    broker.create_topic(connection, "t", &[]);
    for size in sizes {
        let mut builder = BatchBuilder::new(Codec::Gzip);
        builder.append(broker.now.wall_ms, None, Some(&vec![0; *size]), &[]);
        broker.ask(connection, 8, produce("t", -1, builder.build().expect("a batch")));
    }
    broker
}

/// Goal: an item without a coordinator or leader has its own error, and the others have their results.
#[test]
fn a_refused_item_does_not_end_its_admin_call() {
    let (mut broker, mut admin) = (broker_with(&[1]), Link::new(admin()));
    admin.rewrite = |response| {
        let Response::FindCoordinator(found) = response else { return };
        for refused in found.coordinators.iter_mut().filter(|found| found.key.starts_with("secret")) {
            refused.error_code = ErrorCode::GROUP_AUTHORIZATION_FAILED;
        }
    };
    let groups: Vec<Str> = ["secret-1", "open", "secret-2"].map(Str::from).into();
    let refused = Some(ErrorCode::GROUP_AUTHORIZATION_FAILED);

    let reply = call(&mut broker, &mut admin, AdminCall::DescribeGroups(groups.clone()));
    let Ok(AdminReply::GroupDescriptions(described)) = reply else { panic!("{reply:?}") };
    let codes: Vec<_> =
        described.values().map(|result| result.as_ref().err().map(|error| error.code)).collect();
    assert_eq!(codes, [None, refused, refused]);

    let reply = call(&mut broker, &mut admin, AdminCall::DeleteGroups(groups));
    let Ok(AdminReply::Done(deleted)) = reply else { panic!("{reply:?}") };
    let codes: Vec<_> =
        deleted.values().map(|result| result.as_ref().err().map(|error| error.code)).collect();
    assert_eq!(codes, [Some(ErrorCode::GROUP_ID_NOT_FOUND), refused, refused]);

    let reply =
        call(&mut broker, &mut admin, AdminCall::DescribeProducers(None, vec![partition(7), partition(0)]));
    let Ok(AdminReply::Producers(producers)) = reply else { panic!("{reply:?}") };
    assert_eq!(producers.values().map(Result::is_ok).collect::<Vec<_>>(), [true, false]);
}

/// Goal: a call that fails while its other requests wait ends once, and leaves the client usable.
#[test]
fn a_failed_admin_call_leaves_no_request_behind() {
    let (mut broker, mut admin) = (broker_with(&[]), Link::new(admin()));
    let absent =
        ["7", "8", "9"].map(|id| ConfigResource { kind: ConfigResourceType::Broker, name: id.into() });
    admin.rewrite = |response| {
        let Response::ApiVersions(versions) = response else { return };
        versions.api_keys.retain(|api| api.api_key != ApiKey::DescribeProducers as i16);
    };

    let unsupported =
        call(&mut broker, &mut admin, AdminCall::DescribeProducers(None, vec![partition(0); 3]));
    assert_eq!(unsupported, Err(AdminError::Unsupported(ApiKey::DescribeProducers)));
    assert!(call(&mut broker, &mut admin, AdminCall::DescribeConfigs(absent.into())).is_err());
    assert!(call(&mut broker, &mut admin, AdminCall::DescribeCluster).is_ok());
}

/// Goal: a broker reports the end of its own replica, with the leader epoch of the last record.
#[test]
fn a_replica_reports_its_log_end() {
    for (sizes, expected) in [(&[][..], (0, -1)), (&[1, 1], (2, 0))] {
        let mut broker = broker_with(sizes);
        let mut admin = Link::new(admin().for_replicas_of(broker.node.config().node_id));
        let reply = call(&mut broker, &mut admin, AdminCall::ListOffsets([(partition(0), -1)].into()));
        let Ok(AdminReply::Offsets(ends)) = reply else { panic!("{reply:?}") };
        assert_eq!(ends[&partition(0)].map(|end| (end.offset, end.leader_epoch)), Ok(expected));
    }
}

/// Goal: a consumer decodes only a part of a response that is too large, and still returns every record.
#[test]
fn a_consumer_decodes_a_bounded_part_of_each_response() {
    let mut broker = broker_with(&[10_000; 10]);
    let config = ConsumerConfig {
        max_decompressed_bytes: LIMIT,
        max_partition_fetch_bytes: 10_000,
        ..ConsumerConfig::default()
    };
    let mut consumer = Link::new(Consumer::new(config, Rng::new(2)));
    consumer.command(&mut broker, ConsumerCommand::Assign([(partition(0), StartAt::Earliest)].into()));

    let mut offsets = Vec::new();
    for _ in 0..6 {
        consumer.command(&mut broker, ConsumerCommand::Poll { max_records: 500, timeout_ms: 900 });
        pass(&mut broker, &mut [&mut consumer], 1_000);
        for outcome in consumer.outcomes.drain(..) {
            let ConsumerOutcome::Polled(records) = outcome else { continue };
            assert!(records.len() <= 3, "{} records were decoded at once", records.len());
            offsets.extend(records.iter().map(|record| record.offset));
        }
    }
    assert_eq!(offsets, Vec::from_iter(0..10));
}

/// Goal: a share consumer defers batches without a second delivery, and rejects only the batch that is too large.
#[test]
fn a_share_consumer_decodes_a_bounded_part_of_each_response() {
    let mut broker = broker_with(&[10_000, 10_000, 10_000, 10_000, 2 * LIMIT, 10_000, 10_000]);
    let group = ConfigResource { kind: ConfigResourceType::Group, name: "g".into() };
    let earliest = vec![ConfigChange::Set("share.auto.offset.reset".into(), "earliest".into())];
    call(&mut broker, &mut Link::new(admin()), AdminCall::AlterConfigs(group, earliest, false)).expect("set");
    let config = ShareConfig {
        max_decompressed_bytes: LIMIT,
        ..ShareConfig::new(ClusterConfig::default(), "g".into())
    };
    let mut member = Link::new(ShareConsumer::new(config, Rng::new(3)));
    member.command(&mut broker, ShareCommand::Subscribe(["t".into()].into()));

    let (mut delivered, mut errors) = (Vec::new(), 0);
    for _ in 0..20 {
        member.command(&mut broker, ShareCommand::Poll { max_records: 500, timeout_ms: 900 });
        pass(&mut broker, &mut [&mut member], 1_000);
        for outcome in member.outcomes.drain(..) {
            errors += usize::from(matches!(outcome, ShareOutcome::Error(_)));
            let ShareOutcome::Polled(records) = outcome else { continue };
            assert!(records.len() <= 3, "{} records were decoded at once", records.len());
            delivered.extend(records.iter().map(|shared| (shared.record.offset, shared.delivery_count)));
        }
    }
    assert_eq!((delivered, errors), ([0, 1, 2, 3, 5, 6].map(|offset| (offset, 1)).to_vec(), 1));
}

/// Goal: a batch within the size limit cannot take many times that memory through its headers.
#[test]
fn the_number_of_records_and_headers_is_limited() {
    let mut builder = BatchBuilder::new(Codec::Gzip);
    builder.append(0, None, None, &vec![(Str::default(), None); 300_000]);
    let batch = BatchView::parse_first(&builder.build().expect("a batch")).expect("a batch");

    assert_eq!(batch.records_bounded(1 << 20).err(), Some(BatchError::TooManyRecords { limit: 262_144 }));
    assert_eq!(batch.records_bounded(128 << 20).map(Iterator::count), Ok(1));
}
