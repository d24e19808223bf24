//! Configuration files and variables as people have them, given to the process.

use std::fs;
use std::net::TcpListener;
use std::path::Path;

use tempfile::TempDir;

use crate::broker::Broker;
use crate::process::{klamm, run, stderr};

/// Ports that were free a moment ago: voters name each other's before anybody listens.
fn ports() -> [u16; 2] {
    let sockets = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").expect("a port"));
    sockets.map(|socket| socket.local_addr().expect("bound").port())
}

/// A file below `directory`, and its path.
fn file(directory: &Path, text: &str) -> String {
    let path = directory.join("server.properties");
    fs::write(&path, text).expect("a file");
    path.to_str().expect("a name").to_owned()
}

fn stdout(arguments: &[&str]) -> String {
    let output = run(arguments);
    assert!(output.status.success(), "{arguments:?}: {}", stderr(&output));
    String::from_utf8(output.stdout).expect("text")
}

/// Goal: the file that Kafka 4 ships starts a broker, again and again. Source: `config/server.properties` of Kafka 4.3.1, with
/// ports of its own.
#[test]
fn kafkas_own_file_starts_a_broker() {
    let work = TempDir::new().expect("a directory");
    let [clients, controller] = ports();
    let text = format!(
        "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.bootstrap.servers=localhost:{controller}\n\
         listeners=PLAINTEXT://localhost:{clients},CONTROLLER://localhost:{controller}\ninter.broker.listener.name=PLAINTEXT\n\
         advertised.listeners=PLAINTEXT://localhost:{clients},CONTROLLER://localhost:{controller}\n\
         controller.listener.names=CONTROLLER\nlistener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL\n\
         num.network.threads=3\nnum.io.threads=8\nsocket.send.buffer.bytes=102400\nlog.dirs={}\nnum.partitions=1\n\
         offsets.topic.replication.factor=1\nshare.coordinator.state.topic.replication.factor=1\n",
        work.path().join("kraft-combined-logs").display()
    );
    let file = file(work.path(), &text);
    let id =
        |broker: &Broker| stdout(&["kafka-cluster", "cluster-id", "--bootstrap-server", &broker.address]);
    let first = Broker::spawn(&mut klamm(&["serve", "--config", &file, "-o", "json"]));
    let told = id(&first);
    assert_eq!(first.stop(), Some(0));
    let second = Broker::spawn(&mut klamm(&["serve", "--config", &file, "-o", "json"]));
    assert_eq!(id(&second), told);
    assert_eq!(second.stop(), Some(0));
}

/// Goal: a directory that was formatted before, as Kafka's tool does it, keeps its cluster's id and features.
#[test]
fn a_formatted_directory_says_what_its_cluster_is() {
    let work = TempDir::new().expect("a directory");
    let [clients, controller] = ports();
    let text = format!(
        "node.id=1\nprocess.roles=broker,controller\ncontroller.quorum.voters=1@localhost:{controller}\n\
         controller.listener.names=controller\nlisteners=plaintext://localhost:{clients},CONTROLLER://localhost:{controller}\n\
         log.dirs {}\n",
        work.path().join("data").display()
    );
    let file = file(work.path(), &text);
    let id = "MkU3OEVBNTcwNTJENDM2Qk";
    stdout(&["kafka-storage", "format", "-t", id, "-c", &file, "--release-version", "3.7"]);
    let broker = Broker::spawn(&mut klamm(&["serve", "--config", &file, "-o", "json"]));
    assert!(stdout(&["kafka-cluster", "cluster-id", "--bootstrap-server", &broker.address]).contains(id));
    let features = stdout(&["kafka-features", "--bootstrap-server", &broker.address, "describe"]);
    assert!(features.contains("FinalizedVersionLevel: 3.7-IV4"), "{features}");
    assert_eq!(broker.stop(), Some(0));
}

/// Goal: a file is told line by line, and a check ends as a start would.
#[test]
fn a_file_is_checked_without_a_start() {
    let work = TempDir::new().expect("a directory");
    let check = |text: &str| {
        let file = file(work.path(), text);
        run(&["serve", "--config", &file, "--check"])
    };
    let fine = check("node.id=1\nlisteners=PLAINTEXT://127.0.0.1:9092\nnum.replica.fetchers=4\n");
    assert_eq!(fine.status.code(), Some(0), "{}", stderr(&fine));
    let told = String::from_utf8(fine.stdout).expect("text");
    assert!(told.contains("num.replica.fetchers=4") && told.contains("no effect"), "{told}");
    let open = check("node.id=1\nauthorizer.class.name=com.example.Mine\n");
    assert_eq!(open.status.code(), Some(2));
    assert!(stderr(&open).contains("authorizer.class.name"), "{}", stderr(&open));
    assert_eq!(fs::read_dir(work.path()).expect("a directory").count(), 1, "nothing was made but the file");
}

/// Goal: variables of Kafka's images count where they are asked for, and nowhere else.
#[test]
fn the_environment_counts_when_it_is_asked_for() {
    let work = TempDir::new().expect("a directory");
    let data = work.path().join("data");
    let mut serve = klamm(&["serve", "--config-from-env", "-o", "json"]);
    serve
        .env("KAFKA_LISTENERS", "PLAINTEXT://127.0.0.1:0")
        .env("KAFKA_LOG_DIRS", &data)
        .env("CLUSTER_ID", "mine");
    let broker = Broker::spawn(&mut serve);
    let id = stdout(&["kafka-cluster", "cluster-id", "--bootstrap-server", &broker.address]);
    assert!(id.contains("mine"), "{id}");
    assert_eq!(broker.stop(), Some(0));
    let other = work.path().join("other");
    let other = other.to_str().expect("a name");
    let mut serve = klamm(&["serve", "--listen", "127.0.0.1:0", "--data", other, "-o", "json"]);
    assert_eq!(Broker::spawn(serve.env("KAFKA_LISTENERS", "nonsense")).stop(), Some(0));
}

/// Goal: scripts that look up or tune a broker find the keys of Kafka, with and without an effect.
#[test]
fn a_broker_tells_and_takes_kafkas_keys() {
    let work = TempDir::new().expect("a directory");
    let broker = Broker::start(work.path());
    let configs = |more: &[&str]| {
        let common = [
            "kafka-configs",
            "--bootstrap-server",
            &broker.address,
            "--entity-type",
            "brokers",
            "--entity-name",
            "1",
        ];
        stdout(&[&common, more].concat())
    };
    configs(&["--alter", "--add-config", "log.cleaner.threads=2,log.cleaner.backoff.ms=20000"]);
    let told = configs(&["--describe", "--all"]);
    for key in [
        "listeners=",
        "process.roles=",
        "num.io.threads=8",
        "log.cleaner.threads=2",
        "log.cleaner.backoff.ms=20000",
    ] {
        assert!(told.contains(key), "{key}: {told}");
    }
}
