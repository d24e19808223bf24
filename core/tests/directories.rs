//! One node with several log directories: where partitions lie, and what is left when a directory fails.

use std::collections::BTreeMap;

use crate::support::{Broker, MemoryDisk, batch, fetch, produce};
use klamm_core::config::Config;
use klamm_core::disk::{DirIndex, DiskErrorKind, DiskOp, LogOp, Owner, Path};
use klamm_core::edge::Input;
use klamm_core::event::{Event, Reason};
use klamm_core::types::METADATA_PARTITION;
use klamm_wire::ErrorCode;
use klamm_wire::batch::Batches;
use klamm_wire::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use klamm_wire::messages::create_topics_request::CreatableTopic;
use klamm_wire::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use klamm_wire::messages::describe_log_dirs_response::DescribeLogDirsResult;
use klamm_wire::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use klamm_wire::messages::{
    AlterReplicaLogDirsRequest, CreateTopicsRequest, DeleteRecordsRequest, DeleteTopicsRequest,
    DescribeLogDirsRequest, IncrementalAlterConfigsRequest, Response,
};

fn config(log_dirs: DirIndex) -> Config {
    let log_dir_names = (0..log_dirs).map(|dir| format!("/{dir}").into()).collect();
    Config { log_dirs, log_dir_names, ..Config::default() }
}

fn create(broker: &mut Broker, topic: &str, num_partitions: i32) {
    let client = broker.connect();
    let topic = CreatableTopic {
        name: topic.into(),
        num_partitions,
        replication_factor: 1,
        ..CreatableTopic::default()
    };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 1000, ..Default::default() };
    let Response::CreateTopics(answer) = broker.ask(client, 5, request) else { panic!("of its kind") };
    assert_eq!(answer.topics[0].error_code, ErrorCode::NONE);
}

fn write(broker: &mut Broker, topic: &str, value: &[u8]) -> ErrorCode {
    let client = broker.connect();
    let request = produce(topic, -1, batch(&[value], broker.now.wall_ms));
    let Response::Produce(answer) = broker.ask(client, 8, request) else { panic!("of its kind") };
    answer.responses[0].partition_responses[0].error_code
}

/// How many bytes of records a topic has, or why it cannot be read.
fn read(broker: &mut Broker, topic: &str) -> Result<usize, ErrorCode> {
    let client = broker.connect();
    let Response::Fetch(answer) = broker.ask(client, 11, fetch(topic, 0, 0, 1 << 20)) else {
        panic!("of its kind")
    };
    let partition = &answer.responses[0].partitions[0];
    match partition.error_code {
        ErrorCode::NONE => Ok(partition.records.as_ref().map_or(0, klamm_wire::Records::len)),
        code => Err(code),
    }
}

/// The offset behind the last record that can be read, having read all of them.
fn read_to_end(broker: &mut Broker, topic: &str) -> i64 {
    let client = broker.connect();
    let mut offset = 0;
    loop {
        let Response::Fetch(answer) = broker.ask(client, 11, fetch(topic, offset, 0, 1 << 20)) else {
            panic!("of its kind")
        };
        let partition = &answer.responses[0].partitions[0];
        assert_eq!(partition.error_code, ErrorCode::NONE);
        let records = partition.records.as_ref().map(klamm_wire::Records::to_bytes).unwrap_or_default();
        let Some(last) = Batches::new(records).last() else { return offset };
        offset = last.expect("a batch").header().last_offset() + 1;
    }
}

fn describe(broker: &mut Broker) -> Vec<DescribeLogDirsResult> {
    let client = broker.connect();
    let request = DescribeLogDirsRequest { topics: None };
    let Response::DescribeLogDirs(answer) = broker.ask(client, 4, request) else { panic!("of its kind") };
    answer.results
}

/// Which directory each partition lies in.
fn places(broker: &mut Broker) -> BTreeMap<(String, i32), String> {
    let mut places = BTreeMap::new();
    for dir in describe(broker) {
        for topic in &dir.topics {
            for partition in &topic.partitions {
                let name = (topic.name.to_string(), partition.partition_index);
                let before = places.insert(name, dir.log_dir.to_string());
                assert_eq!(before, None, "a partition lies in one directory");
            }
        }
    }
    places
}

fn file(disk: &MemoryDisk, dir: DirIndex, name: &str) -> Option<String> {
    let content = disk.files.get(&Path::new(dir, name))?;
    Some(String::from_utf8(content.clone()).expect("text"))
}

/// Two directories with a topic in each: `a` in the first, `b` in the second.
fn one_in_each() -> Broker {
    let mut broker = Broker::new(config(2));
    for topic in ["a", "b"] {
        create(&mut broker, topic, 1);
        assert_eq!(write(&mut broker, topic, b"before"), ErrorCode::NONE);
    }
    let places = places(&mut broker);
    assert_eq!((&*places[&("a".into(), 0)], &*places[&("b".into(), 0)]), ("/0", "/1"));
    broker
}

/// Goal: each new partition goes where the fewest are, and is found again. Source: Kafka's `LogManager.nextLogDirs`.
#[test]
fn partitions_are_spread_over_the_directories() {
    let mut broker = Broker::new(config(3));
    create(&mut broker, "t", 5);
    create(&mut broker, "u", 1);
    let before = places(&mut broker);
    for dir in ["/0", "/1", "/2"] {
        assert_eq!(before.values().filter(|place| *place == dir).count(), 2, "{before:?}");
    }
    assert_eq!(write(&mut broker, "u", b"x"), ErrorCode::NONE);
    let bytes = read(&mut broker, "u");
    broker.stop();
    let mut again = Broker::on(config(3), broker.disk);
    assert!(again.events.contains(&Event::Starting { clean: true }));
    assert_eq!(places(&mut again), before);
    assert_eq!(read(&mut again, "u"), bytes);
}

fn alter(broker: &mut Broker, path: &str, topic: &str, partition: i32) -> ErrorCode {
    let client = broker.connect();
    let topic = AlterReplicaLogDirTopic { name: topic.into(), partitions: vec![partition] };
    let dir = AlterReplicaLogDir { path: path.into(), topics: vec![topic] };
    let request = AlterReplicaLogDirsRequest { dirs: vec![dir] };
    let Response::AlterReplicaLogDirs(answer) = broker.ask(client, 2, request) else { panic!("of its kind") };
    answer.results[0].partitions[0].error_code
}

/// Names of files and directories of a partition in a log directory.
fn leftovers(disk: &MemoryDisk, dir: DirIndex, name: &str) -> Vec<String> {
    let all = disk.directories.iter().chain(disk.files.keys());
    let here = all.filter(|path| path.dir == dir && path.name.starts_with(name));
    here.map(|path| path.name.to_string()).collect()
}

/// Goal: a replica moves while its broker runs, with all it holds, and its old disk is free of it. What cannot be done is said.
#[test]
fn a_replica_moves_to_another_directory() {
    let mut broker = one_in_each();
    assert_eq!(alter(&mut broker, "/0/", "a", 0), ErrorCode::NONE, "it is there");
    assert_eq!(alter(&mut broker, "/2", "a", 0), ErrorCode::LOG_DIR_NOT_FOUND);
    assert_eq!(alter(&mut broker, "/1", "a", 1), ErrorCode::REPLICA_NOT_AVAILABLE);
    assert_eq!(places(&mut broker)[&("a".into(), 0)], "/0");

    assert_eq!(alter(&mut broker, "/1", "a", 0), ErrorCode::NONE);
    let moved = |event: &Event| matches!(event, Event::ReplicaMoved { from: 0, to: 1, .. });
    assert!(broker.events.iter().any(moved));
    assert_eq!(places(&mut broker)[&("a".into(), 0)], "/1");
    assert_eq!(read_to_end(&mut broker, "a"), 1);
    assert_eq!(leftovers(&broker.disk, 0, "a-0"), [""; 0]);
    assert_eq!(write(&mut broker, "a", b"after"), ErrorCode::NONE);
    for is_orderly in [false, true] {
        if is_orderly {
            broker.stop();
        }
        broker = Broker::on(config(2), broker.disk);
        assert_eq!((read_to_end(&mut broker, "a"), &*places(&mut broker)[&("a".into(), 0)]), (2, "/1"));
    }
}

/// Goal: a replica that has moved is not written to before the metadata says where it lies. If the broker crashes until then, the log in
/// the old directory counts. Method: the disk answers everything but what belongs to the metadata.
#[test]
fn a_moved_replica_waits_for_the_metadata() {
    let mut broker = one_in_each();
    broker.disk_answers = false;
    assert_eq!(alter(&mut broker, "/1", "a", 0), ErrorCode::NONE);
    let is_of_metadata = |op: &DiskOp| matches!(op.owner, Owner::Log(id, _) if id == METADATA_PARTITION);
    while let Some(place) = broker.waiting.iter().position(|op| !is_of_metadata(op)) {
        let op = broker.waiting.remove(place).expect("just found");
        let result = broker.disk.perform(&op);
        broker.handle(Input::Disk(op, result));
    }
    assert!([0, 1].iter().all(|dir| !leftovers(&broker.disk, *dir, "a-0").is_empty()), "there are two logs");
    assert_eq!(write(&mut broker, "a", b"early"), ErrorCode::NOT_LEADER_OR_FOLLOWER);
    assert_eq!(read(&mut broker, "a"), Err(ErrorCode::NOT_LEADER_OR_FOLLOWER));
    let mut again = Broker::on(config(2), broker.disk.clone());
    assert_eq!((read_to_end(&mut again, "a"), &*places(&mut again)[&("a".into(), 0)]), (1, "/0"));
    broker.let_disk_answer();
    assert_eq!(write(&mut broker, "a", b"later"), ErrorCode::NONE);
    assert_eq!((read_to_end(&mut broker, "a"), &*places(&mut broker)[&("a".into(), 0)]), (2, "/1"));
}

/// A replica of four records that moves from directory 1 to 0. Its copy takes the place of the log, has lost the last record, and is not
/// loaded yet.
fn with_a_damaged_copy() -> Broker {
    let mut broker = one_in_each();
    create(&mut broker, "c", 1);
    create(&mut broker, "d", 1);
    for _ in 0..3 {
        assert_eq!(write(&mut broker, "b", b"more"), ErrorCode::NONE);
    }
    broker.disk_answers = false;
    assert_eq!(alter(&mut broker, "/0", "b", 0), ErrorCode::NONE);
    let is_loaded = |op: &DiskOp| op.dir() == 0 && matches!(op.owner, Owner::Log(_, LogOp::Load));
    while !broker.waiting.iter().any(is_loaded) {
        assert!(!broker.waiting.is_empty(), "the replica moves");
        broker.let_disk_answer_once();
    }
    let segment = Path::new(0, "b-0/00000000000000000000.log");
    broker.disk.files.get_mut(&segment).expect("it is copied").pop();
    broker
}

/// Goal: a copy that its disk has damaged does not take the place of the log, and nothing is lost.
#[test]
fn a_damaged_copy_does_not_replace_the_log() {
    let mut broker = with_a_damaged_copy();
    broker.let_disk_answer();
    let stays = |event: &Event| matches!(event, Event::ReplicaStays { to: 0, .. });
    assert!(broker.events.iter().any(stays));
    assert_eq!(leftovers(&broker.disk, 0, "b-0"), [""; 0]);
    for _ in 0..2 {
        assert_eq!((read_to_end(&mut broker, "b"), &*places(&mut broker)[&("b".into(), 0)]), (4, "/1"));
        broker = Broker::on(config(2), broker.disk);
    }
}

/// Goal: if the disk of the log has failed by then, what the copy has is kept: it is used, or lies there until the log is back.
#[test]
fn a_damaged_copy_is_kept_where_there_is_nothing_else() {
    let mut broker = with_a_damaged_copy();
    broker.disk.broken.insert(1);
    let client = broker.connect();
    broker.send(client, 8, produce("d", -1, batch(&[b"x"], broker.now.wall_ms)));
    let failing = broker.waiting.iter().position(|op| op.dir() == 1).expect("it is written");
    let op = broker.waiting.remove(failing).expect("just found");
    let result = broker.disk.perform(&op);
    broker.handle(Input::Disk(op, result));
    broker.let_disk_answer();
    assert_eq!((read_to_end(&mut broker, "b"), &*places(&mut broker)[&("b".into(), 0)]), (3, "/0"));

    let mut broker = with_a_damaged_copy();
    broker.disk.broken.insert(1);
    broker.let_disk_answer();
    assert_eq!(read(&mut broker, "b"), Err(ErrorCode::KAFKA_STORAGE_ERROR));
    assert!(!leftovers(&broker.disk, 0, "b-0").is_empty());
    broker.disk.broken.clear();
    let mut again = Broker::on(config(2), broker.disk);
    assert_eq!((read_to_end(&mut again, "b"), &*places(&mut again)[&("b".into(), 0)]), (4, "/1"));
}

/// What happens in the middle of a move.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Interruption {
    Crash,
    Stop,
    TopicDeleted,
    TargetFails,
    SourceFails,
    BackAgain,
}

/// Goal: whenever a move is interrupted, and however, there is one log that has everything, and nothing is left of the other. Method:
/// the disk answers one operation more before it happens, until the move is over.
#[test]
fn a_move_can_be_interrupted_at_every_step() {
    use Interruption::{BackAgain, Crash, SourceFails, Stop, TargetFails, TopicDeleted};
    let mut config = config(3);
    config.read_chunk_bytes = 100;
    config.topic.segment_bytes = 300;
    let mut before = Broker::new(config.clone());
    let client = before.connect();
    before.create_topic(client, "x", &[]);
    before.create_topic(client, "a", &[]);
    for value in 0..12_u8 {
        assert_eq!(write(&mut before, "a", &[value; 40]), ErrorCode::NONE);
    }
    assert_eq!(places(&mut before)[&("a".into(), 0)], "/1");
    before.stop();
    for interruption in [Crash, Stop, TopicDeleted, TargetFails, SourceFails, BackAgain] {
        let mut arrived = 0;
        for step in 0.. {
            let mut broker = Broker::on(config.clone(), before.disk.clone());
            broker.disk_answers = false;
            assert_eq!(alter(&mut broker, "/2", "a", 0), ErrorCode::NONE);
            for _ in 0..step {
                broker.let_disk_answer_once();
            }
            let is_over = broker.waiting.is_empty();
            let context = format!("{interruption:?} after {step}");
            match interruption {
                Crash => broker = Broker::on(config.clone(), broker.disk),
                Stop => {
                    broker.disk_answers = true;
                    broker.stop();
                    assert_eq!(broker.halted, Some(Reason::Shutdown), "{context}");
                    broker = Broker::on(config.clone(), broker.disk);
                }
                TopicDeleted => {
                    let client = broker.connect();
                    let topic_names = vec!["a".into()];
                    let request = DeleteTopicsRequest { topic_names, timeout_ms: 1000, ..Default::default() };
                    broker.send(client, 5, request);
                    broker.let_disk_answer();
                    create(&mut broker, "a", 1);
                    assert_eq!(read(&mut broker, "a"), Ok(0), "{context}");
                    assert_eq!(write(&mut broker, "a", b"new"), ErrorCode::NONE, "{context}");
                }
                TargetFails | SourceFails => {
                    broker.disk.broken.insert(if interruption == TargetFails { 2 } else { 1 });
                    broker.let_disk_answer();
                    broker.pass(10_000);
                    // Where it has arrived, it has gone with its disk.
                    let _lost = read(&mut broker, "a");
                    let mut disk = broker.disk;
                    disk.broken.clear();
                    broker = Broker::on(config.clone(), disk);
                }
                BackAgain => {
                    assert_eq!(alter(&mut broker, "/1", "a", 0), ErrorCode::NONE);
                    broker.let_disk_answer();
                    assert_eq!(places(&mut broker)[&("a".into(), 0)], "/1", "{context}");
                }
            }
            broker.let_disk_answer();
            broker.pass(70_000);
            let place = places(&mut broker)[&("a".into(), 0)].clone();
            if interruption != TopicDeleted {
                assert_eq!(read_to_end(&mut broker, "a"), 12, "{context}: {place}");
                assert_eq!(write(&mut broker, "a", b"more"), ErrorCode::NONE, "{context}");
            }
            arrived += usize::from(place == "/2");
            for dir in 0..3 {
                let is_here = place == format!("/{dir}");
                assert_eq!(leftovers(&broker.disk, dir, "a-0").is_empty(), !is_here, "{context}: {place}");
            }
            if is_over {
                assert!(step > 20, "a move has many steps");
                let goes_on = matches!(interruption, Crash | Stop);
                assert!(!goes_on || arrived > step / 2, "a move goes on: {arrived} of {step} times");
                break;
            }
        }
    }
}

/// Goal: whoever looks sees how far a move has come, and it goes no faster than it may.
#[test]
fn a_move_can_be_watched_and_throttled() {
    let mut config = config(2);
    config.read_chunk_bytes = 1000;
    let mut broker = Broker::new(config);
    create(&mut broker, "a", 1);
    for _ in 0..20 {
        assert_eq!(write(&mut broker, "a", &[7; 400]), ErrorCode::NONE);
    }
    let client = broker.connect();
    let config = AlterableConfig {
        name: "replica.alter.log.dirs.io.max.bytes.per.second".into(),
        value: Some("2000".into()),
        ..AlterableConfig::default()
    };
    let resource = AlterConfigsResource { resource_type: 4, resource_name: "".into(), configs: vec![config] };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    broker.ask(client, 1, request);
    assert_eq!(alter(&mut broker, "/1", "a", 0), ErrorCode::NONE);
    let mut copied = Vec::new();
    while copied.len() < 100 {
        let dirs = describe(&mut broker);
        let futures = dirs[1].topics.iter().flat_map(|topic| &topic.partitions);
        let Some(future) = futures.into_iter().find(|replica| replica.is_future_key) else { break };
        copied.push(future.partition_size);
        assert_eq!(
            future.offset_lag,
            19 + i64::try_from(copied.len()).unwrap(),
            "its only segment is not whole"
        );
        assert_eq!(write(&mut broker, "a", b""), ErrorCode::NONE, "it is used meanwhile");
        broker.pass(1_000);
    }
    assert!(copied.is_sorted() && copied.last() > copied.first(), "{copied:?}");
    assert!((3..10).contains(&copied.len()), "{copied:?}");
}

/// Goal: each directory says whose it is, has a name of its own, and what an orderly stop leaves.
#[test]
fn every_directory_has_its_own_files() {
    let mut broker = one_in_each();
    broker.stop();
    let meta = |dir| file(&broker.disk, dir, "meta.properties").expect("it is formatted");
    let line = |dir, key: &str| meta(dir).lines().find(|line| line.starts_with(key)).map(str::to_owned);
    assert_eq!(line(0, "cluster.id"), line(1, "cluster.id"));
    assert_ne!(line(0, "directory.id"), line(1, "directory.id"));
    for (dir, topic, other) in [(0, "a 0 1", "b 0"), (1, "b 0 1", "a 0")] {
        let points = file(&broker.disk, dir, "recovery-point-offset-checkpoint").expect("it is written");
        assert!(points.contains(topic) && !points.contains(other), "{points}");
        assert!(file(&broker.disk, dir, ".kafka_cleanshutdown").is_some());
    }
}

/// Goal: a directory that fails takes its own partitions offline and nothing else, until the node starts again.
#[test]
fn a_failed_directory_takes_only_its_partitions() {
    let mut broker = one_in_each();
    broker.disk.broken.insert(1);
    let client = broker.connect();
    let request = produce("b", -1, batch(&[b"lost"], broker.now.wall_ms));
    let Response::Produce(answer) = broker.ask(client, 8, request) else { panic!("of its kind") };
    assert_eq!(answer.responses[0].partition_responses[0].error_code, ErrorCode::KAFKA_STORAGE_ERROR);
    assert!(broker.events.contains(&Event::LogDirFailed { dir: 1, kind: DiskErrorKind::Io }));
    assert_eq!(broker.halted, None);
    assert_eq!(write(&mut broker, "a", b"meanwhile"), ErrorCode::NONE);
    assert_eq!(read(&mut broker, "b"), Err(ErrorCode::KAFKA_STORAGE_ERROR));
    let described = describe(&mut broker);
    let errors: Vec<_> = described.iter().map(|dir| (&*dir.log_dir, dir.error_code)).collect();
    assert_eq!(errors, [("/0", ErrorCode::NONE), ("/1", ErrorCode::KAFKA_STORAGE_ERROR)]);
    // What is new goes where there is room for it.
    broker.pass(5_000);
    create(&mut broker, "c", 2);
    assert_eq!(places(&mut broker)[&("c".into(), 1)], "/0");
    assert_eq!(broker.node.image().topic("b").expect("it is there").partitions[&0].leader, None);
    broker.stop();
    assert_eq!(broker.halted, Some(Reason::Shutdown));

    let mut disk = broker.disk;
    disk.broken.clear();
    let mut again = Broker::on(config(2), disk);
    again.pass(5_000);
    assert!(read(&mut again, "b").is_ok_and(|bytes| bytes > 0));
    assert_eq!(write(&mut again, "b", b"after"), ErrorCode::NONE);
    assert_eq!(places(&mut again)[&("b".into(), 0)], "/1");
}

/// Goal: without the metadata log, or without any directory, there is nothing to go on with.
#[test]
fn the_directory_of_the_metadata_takes_the_node_with_it() {
    let mut broker = one_in_each();
    broker.disk.broken.insert(0);
    broker.pass(120_000);
    assert_eq!(broker.halted, Some(Reason::LogDirFailed { dir: 0, kind: DiskErrorKind::Io }));
}

/// Goal: what lies in a directory that cannot be read at the start is not made anew elsewhere, and comes back with it.
#[test]
fn a_directory_that_cannot_be_read_at_the_start_is_waited_for() {
    let mut broker = one_in_each();
    broker.stop();
    let mut disk = broker.disk;
    disk.broken.insert(1);
    let mut without = Broker::on(config(2), disk);
    without.pass(5_000);
    assert_eq!(write(&mut without, "a", b"meanwhile"), ErrorCode::NONE);
    assert_eq!(read(&mut without, "b"), Err(ErrorCode::KAFKA_STORAGE_ERROR));
    create(&mut without, "c", 1);
    assert_eq!(write(&mut without, "c", b"new"), ErrorCode::NONE);
    without.stop();
    let mut disk = without.disk;
    disk.broken.clear();
    let mut again = Broker::on(config(2), disk);
    again.pass(5_000);
    assert!(read(&mut again, "b").is_ok_and(|bytes| bytes > 0));
}

/// Goal: of a log that lies in two directories the one counts that the controller knows of; the other one is removed.
#[test]
fn of_two_copies_the_known_one_counts() {
    let mut broker = one_in_each();
    broker.stop();
    let mut disk = broker.disk;
    let copied: Vec<_> = disk.files.iter().filter(|(file, _)| file.name.starts_with("b-0/")).collect();
    let copied: Vec<_> = copied.into_iter().map(|(file, _)| Path::new(0, file.name.clone())).collect();
    for path in copied {
        // Older than the one that counts.
        let content = if path.name.ends_with("partition.metadata") {
            disk.files[&Path::new(1, path.name.clone())].clone()
        } else {
            Vec::new()
        };
        disk.files.insert(path, content);
    }
    disk.directories.insert(Path::new(0, "b-0"));
    let mut again = Broker::on(config(2), disk);
    assert!(read(&mut again, "b").is_ok_and(|bytes| bytes > 0));
    assert!(!again.disk.directories.contains(&Path::new(0, "b-0")));
}

/// Goal: a directory that was added is made ready, and one that belongs elsewhere is refused.
#[test]
fn directories_can_be_added_and_not_mixed_up() {
    let mut broker = Broker::new(config(1));
    create(&mut broker, "a", 2);
    assert_eq!(write(&mut broker, "a", b"x"), ErrorCode::NONE);
    broker.stop();
    let mut more = Broker::on(config(2), broker.disk);
    assert!(more.events.contains(&Event::Starting { clean: true }));
    create(&mut more, "b", 2);
    let places = places(&mut more);
    assert_eq!(places.values().filter(|place| *place == "/1").count(), 2, "{places:?}");
    more.stop();

    let copy = more.disk.files[&Path::new(0, "meta.properties")].clone();
    let mut disk = more.disk.clone();
    disk.files.insert(Path::new(1, "meta.properties"), copy);
    let halted = Broker::on(config(2), disk).halted;
    assert!(matches!(&halted, Some(Reason::Refused(why)) if why.contains("same directory.id")), "{halted:?}");

    let mut swapped = more.disk;
    let turn = |path: Path| Path::new(1 - path.dir, path.name);
    swapped.files = swapped.files.into_iter().map(|(path, content)| (turn(path), content)).collect();
    swapped.directories = swapped.directories.into_iter().map(turn).collect();
    let halted = Broker::on(config(2), swapped).halted;
    assert!(matches!(&halted, Some(Reason::Refused(why)) if why.contains("metadata.log.dir")), "{halted:?}");
}

/// Goal: a deletion is told once it is durable in every directory.
#[test]
fn records_are_deleted_in_every_directory() {
    let mut broker = one_in_each();
    let topic = |name: &str| DeleteRecordsTopic {
        name: name.into(),
        partitions: vec![DeleteRecordsPartition { partition_index: 0, offset: 1 }],
    };
    let topics = vec![topic("a"), topic("b")];
    let client = broker.connect();
    broker.ask(client, 2, DeleteRecordsRequest { topics, timeout_ms: 1000 });
    let mut again = Broker::on(config(2), broker.disk);
    for topic in ["a", "b"] {
        assert_eq!(read(&mut again, topic), Err(ErrorCode::OFFSET_OUT_OF_RANGE));
    }
}

/// Goal: a gap in the metadata log is never taken for compaction, also where the log was there before the first registration and
/// is listed among Kafka's. Method: the offset of the last batch, which lies outside its CRC, is raised.
#[test]
fn a_gap_in_the_metadata_log_is_damage() {
    let mut broker = Broker::new(config(1));
    create(&mut broker, "a", 1);
    let mut disk = broker.disk;
    disk.files.insert(Path::new(0, "klamm.logs-from-kafka"), b"__cluster_metadata-0\n".to_vec());
    let segment = Path::new(0, "__cluster_metadata-0/00000000000000000000.log");
    let bytes = disk.files.get_mut(&segment).expect("the first segment");
    let last = Batches::new(bytes.clone().into()).map_while(Result::ok).last().expect("a batch").header();
    let place = bytes.len() - last.size();
    bytes[place..place + 8].copy_from_slice(&(last.base_offset + 5).to_be_bytes());

    let again = Broker::on(config(1), disk);
    let is_whole = |event: &Event| match event {
        Event::LogLoaded { partition, log_end_offset, .. } => {
            &*partition.topic == "__cluster_metadata" && *log_end_offset > last.base_offset
        }
        _ => false,
    };
    assert!(!again.events.iter().any(is_whole), "{:?}", again.events);
    let is_cut = again.events.iter().any(|event| matches!(event, Event::TornTail { .. }));
    assert!(is_cut || matches!(again.halted, Some(Reason::Refused(_))), "{:?}", again.events);
}
