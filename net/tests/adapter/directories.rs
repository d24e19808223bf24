//! A server with two log directories on real files.

use std::fs;
use std::time::{Duration, Instant};

use klamm_net::broker::BrokerConnection;
use klamm_net::{Server, ServerConfig, TokioPlatform};
use klamm_wire::ErrorCode;
use klamm_wire::messages::{DescribeLogDirsRequest, Response};
use tempfile::TempDir;

use super::requests::{PRODUCE, create_topic, produce, produced, read_all};
use super::rig;

type Connection = BrokerConnection<TokioPlatform>;

async fn start(directories: &[TempDir; 2]) -> (Server, Connection) {
    let mut config: ServerConfig = rig::config(directories[0].path());
    config.log_dirs.push(directories[1].path().to_owned());
    config.node.checkpoint_interval_ms = 50;
    let server = Server::start(TokioPlatform::current(), config).await.expect("it starts");
    let port = server.addresses()[0].port();
    (server, rig::connect(&TokioPlatform::current(), port).await)
}

async fn write(broker: &mut Connection, topic: &str, value: &'static str) -> Result<i64, ErrorCode> {
    produced(&broker.call(PRODUCE, produce(topic, -1, &[value.into()])).await.expect("an answer"))
}

/// Of each directory, what it says and how many topics lie there.
async fn describe(broker: &mut Connection) -> Vec<(ErrorCode, usize)> {
    let answer = broker.call(4, DescribeLogDirsRequest { topics: None }).await.expect("an answer");
    let Response::DescribeLogDirs(answer) = answer else { panic!("the answer to another request") };
    answer.results.iter().map(|dir| (dir.error_code, dir.topics.len())).collect()
}

/// Goal: partitions are spread and found again; a directory that vanishes takes its own with it, and no others.
#[tokio::test]
async fn a_directory_that_vanishes_takes_only_its_partitions() {
    let directories = [(); 2].map(|()| tempfile::tempdir().expect("a temporary directory"));
    let (server, mut broker) = start(&directories).await;
    for topic in ["a", "b"] {
        create_topic(&mut broker, topic).await;
        assert_eq!(write(&mut broker, topic, "before").await, Ok(0));
    }
    assert!(directories[0].path().join("a-0").is_dir() && directories[1].path().join("b-0").is_dir());
    server.shutdown().await;

    let (server, mut broker) = start(&directories).await;
    assert_eq!(describe(&mut broker).await, [(ErrorCode::NONE, 1), (ErrorCode::NONE, 1)]);
    assert_eq!(read_all(&mut broker, "b").await, [(0, "before".into())]);
    // A checkpoint may be written into it just now.
    while directories[1].path().exists() {
        let _ = fs::remove_dir_all(directories[1].path());
    }
    let until = Instant::now() + Duration::from_secs(60);
    while describe(&mut broker).await[1].0 == ErrorCode::NONE {
        assert!(Instant::now() < until, "nobody has noticed");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    assert_eq!(write(&mut broker, "b", "lost").await, Err(ErrorCode::KAFKA_STORAGE_ERROR));
    assert_eq!(write(&mut broker, "a", "after").await, Ok(1));
    assert_eq!(read_all(&mut broker, "a").await, [(0, "before".into()), (1, "after".into())]);
    server.shutdown().await;
}
