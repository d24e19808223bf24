//! What a cluster of three notices and logs at the default level: a failed node, and a corrupt segment that no client reads.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::{Duration, Instant};

use serde_json::Value;
use tempfile::TempDir;

use crate::broker::Broker;
use crate::process::{klamm, run, stderr};

/// Three nodes in one process that log JSON to a file.
struct Cluster {
    nodes: Broker,
    work: TempDir,
}

impl Cluster {
    fn start() -> Self {
        let work = TempDir::new().expect("a directory");
        let mut serve = klamm(&[
            "serve",
            "--nodes",
            "3",
            "--listen",
            "127.0.0.1:0",
            "--log-format",
            "json",
            "-o",
            "json",
        ]);
        serve.arg("--data").arg(work.path().join("data"));
        serve.stderr(File::create(work.path().join("log")).expect("it can be written"));
        Self { nodes: Broker::spawn(&mut serve), work }
    }

    fn succeed(&self, arguments: &[&str]) -> Value {
        let output = run(&[arguments, &["-b", &self.nodes.address, "-o", "json"]].concat());
        assert!(output.status.success(), "{arguments:?}: {}", stderr(&output));
        serde_json::from_slice(&output.stdout).expect("one JSON value")
    }

    fn order(&self, action: &str, node: u64) {
        let data = self.work.path().join("data");
        let output = run(&["cluster", action, &node.to_string(), "--data", data.to_str().expect("a name")]);
        assert!(output.status.success(), "{}", stderr(&output));
    }

    fn log(&self) -> String {
        fs::read_to_string(self.work.path().join("log")).expect("text")
    }

    /// The fields of the lines whose message starts like this.
    fn lines(&self, message: &str) -> Vec<Value> {
        let log = self.log();
        let lines = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let matching =
            lines.filter(|line| line["message"].as_str().is_some_and(|it| it.starts_with(message)));
        matching.map(|line| line["klamm"].clone()).collect()
    }

    fn wait_until(&self, what: &str, mut holds: impl FnMut() -> bool) {
        let started = Instant::now();
        while !holds() {
            assert!(started.elapsed() < Duration::from_secs(120), "{what}:\n{}", self.log());
            std::thread::sleep(Duration::from_millis(200));
        }
    }

    fn segment(&self, node: u64) -> PathBuf {
        self.work.path().join(format!("data/node-{node}/orders-0/{:020}.log", 0))
    }
}

/// Goal: when the active controller is killed, both other nodes log the election, the fencing and the changes of leaders and ISRs,
/// in fewer lines than there are partitions; and likewise when it is back.
#[test]
fn surviving_nodes_log_a_failure_by_default() {
    const PARTITIONS: u64 = 60;
    let cluster = Cluster::start();
    cluster.succeed(&["topic", "create", "orders", "-p", &PARTITIONS.to_string()]);
    let status = cluster.succeed(&["cluster", "status"]);
    let killed =
        status["quorum"]["leader"].as_u64().unwrap_or_else(|| panic!("no active controller: {status}"));
    cluster.order("kill", killed);
    let survivors: Vec<u64> = (1..=3).filter(|node| *node != killed).collect();
    let wait_for = |message: &str, field: &str, is_about_killed: bool, least: u64| {
        cluster.wait_until(message, || {
            let lines = cluster.lines(message);
            survivors.iter().all(|node| {
                let own = lines
                    .iter()
                    .filter(|line| line["node"] == *node && (line[field] == killed) == is_about_killed);
                own.map(|line| line["count"].as_u64().unwrap_or(1)).sum::<u64>() >= least
            })
        });
    };
    wait_for("active controller elected", "controller", false, 1);
    wait_for("broker fenced", "broker", true, 1);
    wait_for("partition leader elected", "previous", true, 1);
    wait_for("ISR shrunk", "broker", true, PARTITIONS);
    assert!(cluster.lines("ISR shrunk").len() < 20, "{}", cluster.log());
    cluster.order("start", killed);
    wait_for("broker unfenced", "broker", true, 1);
    wait_for("ISR expanded", "broker", true, PARTITIONS);
}

/// Goal: with the default settings, bytes that are overwritten in the segment of a stopped node are found and repaired although no
/// client reads them, and that the replaced segment is kept until then.
#[test]
fn the_scrubber_repairs_a_replica_that_no_client_reads() {
    let cluster = Cluster::start();
    cluster.succeed(&["topic", "create", "orders", "-p", "1"]);
    // One batch each, so that the corrupt one is not among those that a restart checks.
    for _ in 0..3 {
        let mut producer = klamm(&["produce", "orders", "-b", &cluster.nodes.address]);
        let mut producer = producer.stdin(Stdio::piped()).spawn().expect("it runs");
        let record: String =
            (0..5_000_u32).map(|number| number.wrapping_mul(2_654_435_761).to_string()).collect();
        writeln!(producer.stdin.take().expect("piped"), "{record}").expect("it reads");
        assert!(producer.wait().expect("it ends").success());
    }
    let content = |node| fs::read(cluster.segment(node)).unwrap_or_default();
    cluster.wait_until("all replicas are equal", || content(1) == content(2) && content(2) == content(3));
    let intact = content(2);
    cluster.order("stop", 2);
    let mut corrupt = intact.clone();
    corrupt[200..208].copy_from_slice(b"XXXXXXXX");
    fs::write(cluster.segment(2), corrupt).expect("it can be written");
    cluster.order("start", 2);

    cluster.wait_until("the replica will be repaired", || content(2) == intact);
    let found = cluster.lines("the scrubber found a corrupt segment");
    assert!(
        found.len() == 1 && found[0]["partition"] == "orders-0" && found[0]["offset"] == 0,
        "{}",
        cluster.log()
    );
    assert!(cluster.log().contains(".damaged"), "{}", cluster.log());
    cluster.wait_until("it is in the ISR again", || {
        cluster.succeed(&["cluster", "status"])["under_replicated"] == 0
    });
    cluster.wait_until("the repair has removed its files", || {
        let files = fs::read_dir(cluster.segment(2).with_file_name("")).expect("a directory");
        let mut names = files.map(|file| file.expect("an entry").file_name().to_string_lossy().into_owned());
        !names.any(|name| name.ends_with(".damaged") || name == "klamm.repair")
    });
}
