//! A bit rots on a disk: what that costs, and what whoever runs the broker is told.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::broker::Broker;
use crate::process::{klamm, run, stderr};

const RECORDS: usize = 2000;

fn ask(arguments: &[&str]) -> Value {
    let output = run(&[arguments, &["-o", "json"]].concat());
    assert!(output.status.success(), "{arguments:?}: {}", stderr(&output));
    serde_json::from_slice(&output.stdout).expect("one JSON value")
}

/// Writes the numbers below [`RECORDS`], in several batches.
fn produce(servers: &str) {
    let mut writer =
        klamm(&["produce", "orders", "-b", servers]).stdin(Stdio::piped()).spawn().expect("it runs");
    let mut lines = writer.stdin.take().expect("piped");
    (0..RECORDS).for_each(|number| writeln!(lines, "{number}").expect("it reads"));
    drop(lines);
    let output = writer.wait_with_output().expect("it ends");
    assert!(output.status.success(), "{}", stderr(&output));
}

fn consume(servers: &str, count: usize) -> Vec<String> {
    let output =
        run(&["consume", "orders", "--from-beginning", "--count", &count.to_string(), "-b", servers]);
    assert!(output.status.success(), "{}", stderr(&output));
    String::from_utf8(output.stdout).expect("numbers").lines().map(str::to_owned).collect()
}

fn numbers(count: usize) -> Vec<String> {
    (0..count).map(|number| number.to_string()).collect()
}

fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let started = Instant::now();
    while !holds() {
        assert!(started.elapsed() < Duration::from_secs(60), "{what}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// The broker has written down that all records are synced.
fn is_known(data: &Path) -> bool {
    let files = ["klamm.synced-offset-checkpoint", "recovery-point-offset-checkpoint"];
    let texts = files.iter().filter_map(|file| fs::read_to_string(data.join(file)).ok());
    texts
        .flat_map(|text| text.lines().map(str::to_owned).collect::<Vec<_>>())
        .any(|line| line == "orders 0 2000")
}

/// Turns over one bit of the only segment, a quarter of the way in. Removes the journal, whose replay could repair it.
fn damage(data: &Path) {
    klamm_core::journal::FILES.iter().for_each(|name| drop(fs::remove_file(data.join(name))));
    let segment: PathBuf = data.join("orders-0").join(format!("{:020}.log", 0));
    let mut content = fs::read(&segment).expect("it is there");
    let at = content.len() / 4;
    content[at] ^= 1;
    fs::write(&segment, content).expect("it may be written");
}

/// Goal: one bit that rots in one of three copies costs nothing, though the other one that is back was taken for dead first.
#[test]
fn one_damaged_copy_of_three_costs_nothing() {
    let directory = TempDir::new().expect("a directory");
    let data = directory.path().to_str().expect("a name");
    let nodes = Broker::spawn(&mut klamm(&[
        "serve",
        "--nodes",
        "3",
        "--listen",
        "127.0.0.1:0",
        "--data",
        data,
        "-o",
        "json",
    ]));
    let servers: Vec<&str> = nodes.address.split(',').collect();
    ask(&["topic", "create", "orders", "-p", "1", "-b", &nodes.address]);
    produce(&nodes.address);
    until("every replica is in sync", || {
        ask(&["cluster", "status", "-b", &nodes.address])["under_replicated"] == 0
    });
    let described = ask(&["topic", "describe", "orders", "-b", &nodes.address]);
    let leader = described[0]["partitions"][0]["leader"].as_u64().expect("a leader");
    let place = |node: u64| directory.path().join(format!("node-{node}"));
    until("it is written down what is synced", || (1..=3).all(|node| is_known(&place(node))));
    let order = |word: &str, node: u64| {
        let output = run(&["cluster", word, &node.to_string(), "--data", data]);
        assert!(output.status.success(), "{}", stderr(&output));
    };
    (1..=3).for_each(|node| order("kill", node));
    damage(&place(leader));
    let other = leader % 3 + 1;
    order("start", leader);
    order("start", other);
    let alive = servers[usize::try_from(other - 1).expect("small")];
    until("somebody leads", || {
        let described = run(&["topic", "describe", "orders", "-b", alive, "-o", "json"]);
        let described: Value = serde_json::from_slice(&described.stdout).unwrap_or_default();
        described[0]["partitions"][0]["leader"].is_u64()
    });
    assert_eq!(consume(alive, RECORDS), numbers(RECORDS));
    let aside = fs::read_dir(place(leader).join("orders-0")).expect("it is there");
    let aside = aside.flatten().filter(|entry| entry.path().extension().is_some_and(|it| it == "damaged"));
    assert_eq!(aside.count(), 1, "what was damaged is kept");
}

/// Goal: an only copy that is damaged leads nobody until somebody says so, who is told what is lost, and loses no more than that.
#[test]
fn a_damaged_only_copy_waits_for_its_operator() {
    let directory = TempDir::new().expect("a directory");
    let broker = Broker::start(directory.path());
    ask(&["topic", "create", "orders", "-p", "1", "-b", &broker.address]);
    produce(&broker.address);
    until("it is written down what is synced", || is_known(directory.path()));
    drop(broker); // as kill -9 would
    damage(directory.path());

    let broker = Broker::start(directory.path());
    let at = ["-b", broker.address.as_str()];
    let status = ask(&[["cluster", "status"].as_slice(), &at].concat());
    let replica = &status["offline"][0]["replicas"][0];
    let end = replica["log_end_offset"].as_u64().expect("it says where it ends");
    assert_eq!(
        (&status["without_leader"], &replica["lost_end_offset"]),
        (&json!(1), &json!(RECORDS)),
        "{status}"
    );
    assert!(end > 0 && end < 2000, "{status}");
    let costs = ask(&[["cluster", "elect", "--unclean", "--dry-run"].as_slice(), &at].concat());
    let lost = format!("{} records from offset {end} on would be lost", RECORDS as u64 - end);
    assert!(costs[0]["unclean_election"].as_str().is_some_and(|cost| cost.contains(&lost)), "{costs}");
    assert_eq!(
        ask(&[["cluster", "status"].as_slice(), &at].concat())["without_leader"],
        1,
        "nobody was elected"
    );

    let elected = run(&[["cluster", "elect", "--unclean"].as_slice(), &at].concat());
    assert!(elected.status.success() && stderr(&elected).contains(&lost), "{}", stderr(&elected));
    let left = usize::try_from(end).expect("small");
    assert_eq!(consume(&broker.address, left), numbers(left));
    assert_eq!(broker.stop(), Some(0));
}
