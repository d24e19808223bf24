//! Everyday commands while a broker of three is gone: they find the others, and say whom they wait for.

use std::io::Write as _;
use std::process::{Output, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;

use crate::process::{klamm, run, stderr};
use crate::three::Nodes;

/// Commands give up after 30 seconds. Whoever needs as long has hung, even where the machine has a lot to do.
const HANGING: Duration = Duration::from_secs(25);

/// Runs a command that must end well, and not by giving up.
fn answers(nodes: &Nodes, arguments: &[&str]) -> String {
    kafka_answers(&[arguments, &["-b", &nodes.bootstrap]].concat())
}

/// The same for one in Kafka's spelling, which names its brokers itself.
fn kafka_answers(arguments: &[&str]) -> String {
    let started = Instant::now();
    let output = run(arguments);
    assert!(output.status.success(), "{arguments:?}: {}", stderr(&output));
    assert!(started.elapsed() < HANGING, "{arguments:?} took {:?}: {}", started.elapsed(), stderr(&output));
    String::from_utf8(output.stdout).expect("text")
}

fn produce(nodes: &Nodes, lines: &str) -> Output {
    let mut process = klamm(&["produce", "orders", "-b", &nodes.bootstrap]);
    let mut process = process.stdin(Stdio::piped()).spawn().expect("it runs");
    process.stdin.take().expect("piped").write_all(lines.as_bytes()).expect("it reads");
    process.wait_with_output().expect("it ends")
}

/// Goal: with one of three brokers killed under load, every everyday command works at any moment, before and after the others
/// have taken over. Method: the commands in turn, from the moment of the kill until its session is long over.
#[test]
fn everyday_commands_do_not_hang_on_a_dead_broker() {
    let directory = TempDir::new().expect("a directory");
    let nodes = Nodes::start(directory.path());
    answers(&nodes, &["topic", "create", "orders", "-p", "6"]);
    assert!(produce(&nodes, &"x\n".repeat(600)).status.success());
    answers(&nodes, &["consume", "orders", "-s", "-e", "-g", "billing"]);
    let mut load =
        klamm(&["perf", "latency", "orders", "-n", "1000000", "--rate", "200", "-b", &nodes.bootstrap]);
    let mut load = load.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("it runs");

    assert!(nodes.order("kill", "3").status.success());
    let killed = Instant::now();
    let server = ["--bootstrap-server", &nodes.bootstrap];
    let kafkas = |arguments: &[&str]| kafka_answers(&[arguments, &server].concat());
    for round in 0.. {
        if killed.elapsed() > Duration::from_secs(6) {
            break;
        }
        let made = format!("made-{round}");
        assert!(answers(&nodes, &["topic", "describe", "orders"]).contains("6 partitions"));
        assert!(answers(&nodes, &["topic", "list"]).contains("orders"));
        answers(&nodes, &["topic", "create", &made]);
        answers(&nodes, &["topic", "alter", &made, "--config", "retention.ms=3600000"]);
        answers(&nodes, &["topic", "delete", &made]);
        assert!(answers(&nodes, &["cluster", "status"]).contains("NODE"));
        assert!(answers(&nodes, &["cluster", "log-dirs"]).contains("DIRECTORY"));
        assert!(answers(&nodes, &["config", "get", "topic", "orders"]).contains("SETTING"));
        answers(&nodes, &["config", "set", "topic", "orders", "retention.ms=7200000"]);
        // People see what is known, scripts wait for all of it.
        assert!(answers(&nodes, &["group", "list"]).contains("GROUP"));
        assert!(answers(&nodes, &["group", "list", "-o", "json"]).contains("billing"));
        assert!(answers(&nodes, &["group", "describe", "billing"]).contains("orders"));
        answers(&nodes, &["group", "reset", "billing", "-T", "orders", "--earliest"]);
        assert_eq!(answers(&nodes, &["consume", "orders", "-n", "5", "-g", "billing"]).lines().count(), 5);
        assert_eq!(answers(&nodes, &["consume", "orders", "-s", "-n", "5"]).lines().count(), 5);
        let written = produce(&nodes, "a\nb\n");
        assert!(written.status.success(), "{}", stderr(&written));
        assert!(kafkas(&["kafka-topics", "--describe", "--topic", "orders"]).contains("Partition: 5"));
        assert!(kafkas(&["kafka-consumer-groups", "--list"]).contains("billing"));
        assert!(kafkas(&["kafka-consumer-groups", "--describe", "--group", "billing"]).contains("orders"));
        assert!(kafkas(&["kafka-configs", "--describe", "--topic", "orders"]).contains("retention.ms"));
        assert!(kafkas(&["kafka-get-offsets", "--topic", "orders"]).contains("orders:5:"));
    }
    load.kill().expect("it runs");
    load.wait().expect("it ends");
    assert_eq!(nodes.stop(), Some(0));
}

/// Goal: a host that nobody knows is told at once. Method: a name that cannot be looked up, so that nobody is asked.
#[test]
fn an_unknown_host_is_told() {
    let unknown = format!("{}:9092", "x".repeat(70));
    let output = run(&["topic", "list", "-b", &unknown]);
    assert_eq!(output.status.code(), Some(4));
    let told = format!("cannot reach {unknown}: the host is unknown");
    assert!(stderr(&output).contains(&told), "{}", stderr(&output));
}

/// Goal: nobody looks at an empty screen. Method: somebody who accepts connections and never answers, as a stopped process does.
#[test]
fn who_is_waited_for_is_said() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").expect("loopback");
    let address = silent.local_addr().expect("bound").to_string();
    let output = run(&["topic", "list", "-b", &address, "--timeout", "5"]);
    assert_eq!(output.status.code(), Some(4));
    let said = stderr(&output);
    assert!(said.starts_with("waiting for ") && said.matches(&address).count() >= 2, "{said}");
}
