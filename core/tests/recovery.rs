//! The decisions of offline recovery, on nodes that are made up in memory.

use bytes::Bytes;
use klamm_core::Rng;
use klamm_core::edge::Address;
use klamm_core::image::{MetadataImage, PartitionState};
use klamm_core::recovery::{
    Coverage, MetadataCopy, NodeState, Plan, RecoveryError, Replica, SegmentScan, SegmentScanner, Sources,
    assess,
};
use klamm_core::types::TopicPartition;
use klamm_wire::Uuid;
use klamm_wire::batch::BatchBuilder;
use klamm_wire::metadata_records::{
    BeginTransactionRecord, FeatureLevelRecord, MetadataRecord, NoOpRecord, PartitionRecord,
    ProducerIdsRecord, RegisterBrokerRecord, TopicRecord,
};

const TOPIC: Uuid = Uuid([7; 16]);
const BROKER_EPOCH: i64 = 5;

fn directory(id: i32) -> Uuid {
    Uuid([100 + u8::try_from(id).expect("small"); 16])
}

fn batch(offset: i64, epoch: i32, value: &[u8]) -> Bytes {
    let mut builder = BatchBuilder::default().base_offset(offset).leader_epoch(epoch);
    builder.append(0, None, Some(value), &[]);
    builder.build().expect("a small batch")
}

fn copy_of(epoch: i32, records: &[MetadataRecord]) -> MetadataCopy {
    let mut copy = MetadataCopy::new("cluster".into());
    for (offset, record) in (0..).zip(records) {
        copy.append(&batch(offset, epoch, &record.encode_framed().expect("a known version")))
            .expect("in order");
    }
    copy
}

/// Three brokers and the partition `t-0`, led by the first of `isr` in epoch 4.
fn cluster(isr: &[i32]) -> Vec<MetadataRecord> {
    let feature = |name: &str, feature_level| FeatureLevelRecord { name: name.into(), feature_level }.into();
    let mut records = vec![feature("metadata.version", 30), feature("eligible.leader.replicas.version", 1)];
    records.extend((1..=3).map(|broker_id| {
        let log_dirs = vec![directory(broker_id)];
        RegisterBrokerRecord {
            broker_id,
            broker_epoch: BROKER_EPOCH,
            log_dirs,
            fenced: false,
            ..Default::default()
        }
        .into()
    }));
    records
        .push(ProducerIdsRecord { broker_id: 1, broker_epoch: BROKER_EPOCH, next_producer_id: 1000 }.into());
    records.push(TopicRecord { name: "t".into(), topic_id: TOPIC }.into());
    let (replicas, directories) = (vec![1, 2, 3], (1..=3).map(directory).collect());
    let partition = PartitionRecord {
        partition_id: 0,
        topic_id: TOPIC,
        replicas,
        directories,
        isr: isr.to_vec(),
        leader: isr[0],
        leader_epoch: 4,
        ..Default::default()
    };
    records.push(partition.into());
    records
}

/// A controller and broker with an empty disk.
fn empty(id: i32) -> NodeState {
    NodeState {
        id,
        is_controller: true,
        static_voters: vec![1, 2, 3],
        directory_ids: vec![Uuid([200; 16])],
        broker_epoch: -1,
        ..NodeState::default()
    }
}

/// A node whose replica of `t-0` ends at this leader epoch and offset.
fn survivor(id: i32, metadata: &[MetadataRecord], (epoch, end): (i32, i64)) -> NodeState {
    let name = TopicPartition { topic: "t".into(), partition: 0 };
    NodeState {
        cluster_id: Some("cluster".into()),
        directory_ids: vec![directory(id)],
        broker_epoch: BROKER_EPOCH,
        replicas: vec![Replica {
            name,
            topic_id: TOPIC,
            directory: 0,
            last_epoch: Some(epoch),
            end,
            damage: None,
        }],
        metadata: Some(copy_of(1, metadata)),
        ..empty(id)
    }
}

/// The metadata that a node reads from the files of a plan.
fn installed(plan: &Plan<'_>, node: &NodeState) -> MetadataCopy {
    let mut copy = MetadataCopy::new("cluster".into());
    for (name, content) in plan.files(node) {
        if MetadataCopy::is_snapshot(&name) {
            copy.load_snapshot(&name, content.concat().into()).expect("a valid snapshot");
        } else if name == MetadataCopy::QUORUM_STATE {
            copy.load_quorum_state(&content.concat());
        }
    }
    copy
}

fn partition(image: &MetadataImage) -> PartitionState {
    image.topic("t").expect("the topic").partitions[&0].clone()
}

fn recovered(nodes: &[NodeState]) -> (Coverage, PartitionState) {
    let plan = Plan::new(Sources::new(nodes)).expect("a plan");
    (plan.assessment.partitions[0].coverage, partition(installed(&plan, &nodes[0]).image()))
}

/// Goal: whatever the logs are, only the newest ones may lead, every epoch and id moves forward, and the order of the nodes does not
/// change a byte. Method: drawn ISRs, survivors and log ends.
#[test]
fn the_newest_logs_lead_and_nothing_goes_back() {
    let mut rng = Rng::new(1);
    for _ in 0..300 {
        let isr: Vec<i32> = (1..=3).filter(|id| *id == 1 || rng.below(2) == 0).collect();
        let mut draw = |id| match rng.below(3) {
            0 if id != 2 => empty(id),
            _ => survivor(id, &cluster(&isr), (3 + rng.below(3) as i32, 10 + rng.below(2) as i64)),
        };
        let mut nodes: Vec<NodeState> = (1..=3).map(&mut draw).collect();
        let position = |node: &NodeState| node.replicas.first().map(|it| (it.last_epoch, it.end));
        let newest = nodes.iter().map(position).max().expect("three nodes");
        let best: Vec<i32> =
            nodes.iter().filter(|node| position(node) == newest).map(|node| node.id).collect();
        let has_in_sync = nodes.iter().any(|node| isr.contains(&node.id) && !node.replicas.is_empty());

        let plan = Plan::new(Sources::new(&nodes)).expect("a plan");
        let (copy, files) = (installed(&plan, &nodes[0]), plan.files(&nodes[0]));
        let state = partition(copy.image());
        assert_eq!((state.leader, state.isr, &state.elr), (None, vec![], &best));
        assert_eq!(
            plan.assessment.partitions[0].coverage,
            if has_in_sync { Coverage::Intact } else { Coverage::Incomplete }
        );
        assert!(state.leader_epoch > 1000 && copy.epoch() > 1000 && copy.end() > 1_000_000);
        assert!(copy.image().next_producer_id > 1_000_000 && copy.image().active_brokers().count() == 0);
        assert_eq!(copy.static_voters(), [1, 2, 3]);
        nodes.reverse();
        assert_eq!(Plan::new(Sources::new(&nodes)).expect("a plan").files(&nodes[2]), files);
    }
}

/// Goal: a broker's copy of the metadata counts if it is the newest, and an open metadata transaction is dropped.
#[test]
fn a_broker_can_be_ahead_of_the_controllers() {
    let mut newer = cluster(&[1]);
    newer.push(TopicRecord { name: "late".into(), topic_id: Uuid([8; 16]) }.into());
    newer.push(BeginTransactionRecord::default().into());
    newer.push(TopicRecord { name: "unfinished".into(), topic_id: Uuid([9; 16]) }.into());
    let broker = NodeState { is_controller: false, replicas: Vec::new(), ..survivor(4, &newer, (4, 0)) };
    let nodes = [survivor(1, &cluster(&[1]), (4, 10)), empty(2), broker];
    let plan = Plan::new(Sources::new(&nodes)).expect("a plan");
    let copy = installed(&plan, &nodes[0]);
    assert_eq!((plan.assessment.source, &plan.assessment.missing_nodes[..]), (4, &[3][..]));
    assert!(copy.image().topic("late").is_some() && copy.image().topic("unfinished").is_none());
}

/// Goal: an out-of-sync survivor does not displace an in-sync replica that nobody has looked at.
#[test]
fn a_partition_waits_for_in_sync_replicas_that_were_not_given() {
    let (coverage, state) = recovered(&[survivor(1, &cluster(&[3]), (4, 10)), empty(2)]);
    assert_eq!((coverage, state.elr, state.last_known_elr), (Coverage::NotExamined, vec![3], vec![1]));
}

/// Goal: a replica is only called intact on the disk, and in the broker epoch, that the metadata knows.
#[test]
fn an_old_or_damaged_copy_is_not_intact() {
    let with = |change: fn(&mut NodeState)| {
        let mut node = survivor(1, &cluster(&[1]), (4, 10));
        change(&mut node);
        recovered(&[node, empty(2), empty(3)])
    };
    assert_eq!(with(|_| ()).0, Coverage::Intact);
    assert_eq!(with(|node| node.broker_epoch -= 1).0, Coverage::OlderCopy);
    let (coverage, state) = with(|node| node.directory_ids = vec![Uuid([50; 16])]);
    assert_eq!((coverage, state.directories[0]), (Coverage::OlderCopy, Uuid([50; 16])));
    assert_eq!(with(|node| node.replicas[0].damage = Some("rot".into())).0, Coverage::Incomplete);
    let (coverage, state) = with(|node| node.replicas.clear());
    assert_eq!((coverage, state.elr, state.last_known_elr), (Coverage::Lost, vec![], vec![]));
}

/// Goal: the newest log is kept even where the metadata does not place it, and a log that retention has emptied beats an older one.
#[test]
fn the_newest_log_is_found_wherever_it_is() {
    let metadata = cluster(&[1]);
    let moved = NodeState { is_controller: false, ..survivor(4, &metadata, (6, 50)) };
    let (_, state) = recovered(&[survivor(1, &metadata, (4, 10)), empty(2), moved]);
    assert_eq!((state.replicas, state.elr), (vec![1, 2, 3, 4], vec![4]));
    let mut emptied = survivor(2, &metadata, (0, 500));
    emptied.replicas[0].last_epoch = None;
    assert_eq!(recovered(&[survivor(1, &metadata, (4, 10)), emptied]).1.elr, [2]);
}

/// Goal: the log of a cluster that empty controllers have started does not replace the real one unasked.
#[test]
fn unrelated_metadata_needs_a_decision() {
    let mut fresh = cluster(&[1])[..5].to_vec();
    fresh.extend((0..20).map(|_| MetadataRecord::from(NoOpRecord::default())));
    let nodes =
        [survivor(1, &cluster(&[1]), (4, 10)), NodeState { metadata: Some(copy_of(9, &fresh)), ..empty(2) }];
    let mut sources = Sources::new(&nodes);
    assert_eq!(
        assess(sources).unwrap_err(),
        RecoveryError::UnrelatedMetadata { newest: 2, other: 1, topic: "t".into() }
    );
    sources.metadata_of = Some(1);
    assert_eq!(assess(sources).expect("chosen").partitions.len(), 1);
}

/// Goal: nodes that cannot form one quorum are refused.
#[test]
fn nodes_must_form_a_quorum() {
    let first = || survivor(1, &cluster(&[1]), (4, 10));
    let refusal = |nodes: &[NodeState]| Plan::new(Sources::new(nodes)).unwrap_err();
    assert_eq!(refusal(&[first()]), RecoveryError::NoMajority(vec![2, 3]));
    assert_eq!(refusal(&[first(), first()]), RecoveryError::DuplicateNode(1));
    assert_eq!(refusal(&[empty(1), empty(2)]), RecoveryError::NoMetadata(None));
    assert_eq!(refusal(&[NodeState { is_controller: false, ..first() }]), RecoveryError::NoController);
    assert_eq!(
        refusal(&[first(), NodeState { static_voters: vec![2], ..empty(2) }]),
        RecoveryError::DifferentVoters(1, 2)
    );
    let stranger = NodeState { cluster_id: Some("another".into()), ..empty(2) };
    assert!(matches!(refusal(&[first(), stranger]), RecoveryError::DifferentClusters(..)));
}

/// Goal: the given controllers become the voters of a dynamic quorum, and another choice gives the snapshot another id.
#[test]
fn a_dynamic_quorum_consists_of_the_given_controllers() {
    let dynamic = |node: NodeState| {
        let controller_listeners =
            vec![("C".into(), Address { host: format!("host{}", node.id).into(), port: 9093 })];
        NodeState { static_voters: Vec::new(), controller_listeners, ..node }
    };
    let nodes = [dynamic(survivor(1, &cluster(&[1]), (4, 10))), dynamic(empty(5))];
    let [alone, both] = [1, 2].map(|count| Plan::new(Sources::new(&nodes[..count])).expect("a plan"));
    let voters = installed(&both, &nodes[0]).recorded_voters().expect("dynamic");
    assert_eq!(
        voters.iter().map(|it| (it.id, it.directory_id)).collect::<Vec<_>>(),
        [(1, directory(1)), (5, Uuid([200; 16]))]
    );
    assert_eq!(alone.voters, [1]);
    assert_ne!(alone.epoch, both.epoch);
}

fn scan(bytes: &[u8], rng: &mut Rng) -> SegmentScan {
    let mut scanner = SegmentScanner::new(10);
    bytes.chunks(1 + rng.below(200) as usize).for_each(|chunk| scanner.feed(chunk));
    scanner.finish()
}

/// Goal: however a segment is split into chunks, every cut and every changed byte that a CRC covers ends the scan at its batch.
#[test]
fn a_scan_ends_at_the_first_invalid_batch() {
    let segment: Vec<u8> = (10..14).flat_map(|offset| batch(offset, 2, b"value")).collect();
    let (size, mut rng) = (segment.len() / 4, Rng::new(2));
    let whole = SegmentScan { end: 14, last_epoch: Some(2), valid_bytes: segment.len() as u64, damage: None };
    assert_eq!(scan(&segment, &mut rng), whole);
    for at in 0..segment.len() {
        let cut = scan(&segment[..at], &mut rng);
        assert_eq!((cut.end, cut.damage.is_some()), (10 + (at / size) as i64, at % size > 0), "cut at {at}");
        let mut changed = segment.clone();
        changed[at] ^= 1 << rng.below(8);
        let found = scan(&changed, &mut rng);
        // The base offset and the leader epoch are outside the CRC.
        if (8..12).contains(&(at % size)) || at % size >= 16 {
            assert_eq!(
                (found.end, found.damage.is_some()),
                (10 + (at / size) as i64, true),
                "changed at {at}"
            );
        }
    }
}

/// Goal: a changed byte in the metadata log never changes the metadata: the copy ends before its batch, or the byte is outside the CRC.
#[test]
fn a_damaged_metadata_batch_ends_the_copy() {
    let (records, mut rng) = (cluster(&[1]), Rng::new(3));
    let (last, before) = records.split_last().expect("several records");
    let (start, whole) = (copy_of(1, before), copy_of(1, &records));
    let valid = batch(start.end(), 1, &last.encode_framed().expect("a known version"));
    for at in 0..valid.len() {
        let (mut copy, mut changed) = (start.clone(), valid.to_vec());
        changed[at] ^= 1 << rng.below(8);
        let result = copy.append(&changed.into());
        assert!(
            copy == start || result.is_ok() && (12..16).contains(&at) && copy.image() == whole.image(),
            "changed at {at}"
        );
    }
}

/// Goal: an invalid batch is damage below the synced offset, and an interrupted write from there on.
#[test]
fn only_synced_records_can_be_damaged() {
    let torn = SegmentScan { end: 12, last_epoch: Some(2), valid_bytes: 100, damage: Some("cut".into()) };
    for (synced, is_damaged) in [(12, false), (13, true)] {
        let mut replica = survivor(1, &[], (0, 0)).replicas.remove(0);
        replica.measure(&[(10, torn.clone())], synced);
        assert_eq!((replica.end, replica.damage.is_some()), (12, is_damaged));
    }
}
