//! `klamm jepsen run --nodes`: real processes that are broken while clients work.
#![cfg(target_os = "linux")]

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

use crate::process::{klamm, run, stderr};

/// Processes whose arguments name a file in this directory.
fn processes_of(directory: &Path) -> Vec<String> {
    let directory = directory.to_str().expect("a name");
    let arguments = |entry: fs::DirEntry| fs::read_to_string(entry.path().join("cmdline")).ok();
    let all = fs::read_dir("/proc").expect("it is there").flatten().filter_map(arguments);
    all.filter(|arguments| arguments.contains(directory)).collect()
}

/// Goal: nodes that are killed and paused lose nothing, and when the run is over, here by Ctrl-C, nothing is left of them.
#[test]
fn nodes_that_are_killed_and_paused_lose_nothing_and_leave_nothing() {
    let (work, results) = (TempDir::new().expect("a directory"), TempDir::new().expect("a directory"));
    let history = results.path().join("history.jsonl");
    let faults = ["--nodes", "3", "--nemesis", "kill,pause", "--seed", "3128", "--seconds", "600"];
    let output = ["--rate", "1000", "-o", "json", "--history", history.to_str().expect("a name")];
    let arguments = [["jepsen", "run"].as_slice(), &faults, &output].concat();
    let process = klamm(&arguments).env("TMPDIR", work.path()).spawn().expect("it runs");
    let end = Instant::now() + Duration::from_secs(120);
    let is_struck = || fs::read_to_string(&history).is_ok_and(|text| text.matches("\"heal\"").count() >= 2);
    while !is_struck() && Instant::now() < end {
        std::thread::sleep(Duration::from_millis(100));
    }
    let nodes = processes_of(work.path());
    kill_process(Pid::from_child(&process), Signal::INT).expect("it runs");
    let output = process.wait_with_output().expect("it ends");
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    assert_eq!(nodes.len(), 3, "{nodes:?}");
    let report: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert_eq!(report["valid"], true, "{report}");
    assert_eq!(report["not_tested"], serde_json::json!([]), "the first two faults are one of each");
    assert!(report["counts"]["sent"].as_u64().expect("a count") > 0, "{report}");
    assert_eq!(processes_of(work.path()), Vec::<String>::new());
    assert_eq!(fs::read_dir(work.path()).expect("it is there").count(), 0, "a directory was left");
}

#[test]
fn wrong_options_for_nodes_are_told_before_anything_starts() {
    for (wrong, told) in [
        (["--nodes", "10"].as_slice(), "1..=9"),
        (&["--nemesis", "kill"], "--nodes"),
        (&["--nodes=3", "--nemesis=fire"], "kill, pause, partition"),
        (&["--nodes=3", "--bootstrap=localhost:1"], "cannot be used with"),
        (&["--nodes=2", "--min-insync-replicas=3"], "replication factor is 2"),
        (&["--broker=klamm"], "--nodes"),
        (&["--nodes=1", "--broker=kafka {port}"], "{properties}"),
    ] {
        let output = run(&[["jepsen", "run", "--history", "/dev/null"].as_slice(), wrong].concat());
        assert_eq!(output.status.code(), Some(2), "{wrong:?}: {}", stderr(&output));
        assert!(stderr(&output).contains(told), "{wrong:?}: {}", stderr(&output));
    }
}

/// Goal: any broker can be a node, here Klamm as a stranger that only has its file; what it said it was, and what it did, can be compared.
#[test]
fn another_broker_is_started_by_its_command() {
    let results = TempDir::new().expect("a directory");
    let history = |name: &str| results.path().join(name).to_str().expect("a name").to_owned();
    let stranger = format!("sh -c 'exec \"$0\" serve --config \"$1\"' {}", env!("CARGO_BIN_EXE_klamm"));
    let (first, second) = (history("first.jsonl"), history("second.jsonl"));
    let run_it = |history: &str, more: &[&str]| {
        let options = [
            "jepsen",
            "run",
            "--nodes",
            "1",
            "--nemesis",
            "none",
            "--seconds",
            "1",
            "--rate",
            "200",
            "--history",
            history,
        ];
        let output = run(&[options.as_slice(), more].concat());
        assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
        stderr(&output)
    };
    let said = run_it(&first, &["--broker", &stranger]);
    assert!(said.contains("1 node of sh, faults: none"), "{said}");
    fs::copy(&first, &second).expect("copied");
    let output = run(&["jepsen", "compare", &first, &second, "-o", "json"]);
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    let compared: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert_eq!((&compared[0]["name"], &compared[0]["system"]), (&"first".into(), &"sh".into()));
    assert!(compared[0]["acknowledged"].as_u64().expect("a count") > 0, "{compared}");
    assert_eq!((&compared[0]["lost"], &compared[0]["recovered"]), (&0.into(), &true.into()));

    let output =
        run(&["jepsen", "run", "--nodes", "1", "--history", "/dev/null", "--broker", "/no/such/broker"]);
    assert_eq!(output.status.code(), Some(1), "{}", stderr(&output));
    assert!(stderr(&output).contains("cannot start /no/such/broker"), "{}", stderr(&output));
}
