//! Data directories that the first release has written are opened, and say the same as then.
//!
//! `older/make` has made them: one broker and a cluster of three, stopped in order and killed. Beside them lies what the
//! program of then printed of each.

#![cfg(target_os = "linux")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use serde_json::Value;
use tempfile::TempDir;

use crate::broker::Broker;
use crate::process::{klamm, run, stderr};

/// How long a transaction that nobody ends, or a new leader, may keep others waiting after a start.
const PATIENCE: Duration = Duration::from_secs(60);

/// The JSON values that a command prints, of which there may be one in each line.
fn ask(address: &str, arguments: &[&str]) -> Result<Vec<Value>, String> {
    let output = run(&[arguments, &["-b", address, "-o", "json"]].concat());
    if output.status.success() { values(&output.stdout) } else { Err(stderr(&output)) }
}

fn values(text: &[u8]) -> Result<Vec<Value>, String> {
    let values: Result<Vec<Value>, _> = serde_json::Deserializer::from_slice(text).into_iter().collect();
    values.map_err(|error| error.to_string())
}

/// Whether everything that was said then is said now. There may be more fields; others may lead; markers of transactions may have
/// come behind what was there.
fn still_says(then: &Value, now: &Value) -> bool {
    const MAY_CHANGE: [&str; 9] = [
        "leader",
        "leader_epoch",
        "isr",
        "elr",
        "last_known_elr",
        "offline_replicas",
        "high_watermark",
        "end",
        "lag",
    ];
    match (then, now) {
        (Value::Object(then), Value::Object(now)) => then.iter().all(|(name, then)| {
            let now = now.get(name);
            now.is_some_and(|now| MAY_CHANGE.contains(&name.as_str()) || still_says(then, now))
        }),
        (Value::Array(then), Value::Array(now)) => {
            then.len() == now.len() && then.iter().zip(now).all(|(then, now)| still_says(then, now))
        }
        _ => then == now,
    }
}

/// The command that has printed a file.
fn command_of(file: &str) -> Vec<&str> {
    match file.split('.').collect::<Vec<_>>()[..] {
        ["topics", "json"] => vec!["topic", "list"],
        [topic, "topic", "json"] => vec!["topic", "describe", topic],
        [topic, "records", "json"] => vec!["consume", topic, "-s", "-e", "--read-committed"],
        [group, "group", "json"] => vec!["group", "describe", group],
        _ => panic!("nothing prints {file}"),
    }
}

/// Records of several partitions come in any order, but for those of one.
fn ordered(mut values: Vec<Value>) -> Value {
    values.sort_by_key(|value| value["partition"].as_i64());
    values.into()
}

/// What was told of a directory is told again by the cluster at this address.
fn says_the_same(address: &str, told: &Path) {
    let files = fs::read_dir(told).expect("a directory").map(|entry| entry.expect("an entry").path());
    let mut files: Vec<PathBuf> = files.collect();
    files.sort();
    assert!(files.len() > 8, "{files:?}");
    for file in files {
        let then = ordered(values(&fs::read(&file).expect("a file")).expect("JSON"));
        let command = command_of(file.file_name().and_then(|name| name.to_str()).expect("a name"));
        let started = Instant::now();
        loop {
            let now = ask(address, &command).map(ordered);
            if now.as_ref().is_ok_and(|now| still_says(&then, now)) {
                break;
            }
            assert!(started.elapsed() < PATIENCE, "{command:?}: {now:?}, and it was {then}");
            std::thread::sleep(Duration::from_millis(200));
        }
    }
}

/// Goal: what users have on their disks is opened by this version, and nothing of it is lost or changed.
/// Method: compares what the commands say; then the directory takes new records, and another start finds these.
#[test]
fn data_of_the_first_release_is_read() {
    let work = TempDir::new().expect("a directory");
    let archive = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/older/eb5fa59.tar.gz");
    let unpacked = Command::new("tar").arg("-xzf").arg(archive).arg("-C").arg(work.path()).status();
    assert!(unpacked.expect("tar runs").success());
    let data = work.path().join("data");
    let config = data.join("server.properties");
    let config = config.to_str().expect("a name");
    for name in ["single-stopped", "single-killed", "cluster-stopped", "cluster-killed"] {
        let directory = data.join(name);
        let directory = directory.to_str().expect("a name");
        let mut serve =
            vec!["serve", "--config", config, "--listen", "127.0.0.1:0", "--data", directory, "-o", "json"];
        if name.starts_with("cluster") {
            serve.extend(["--nodes", "3"]);
        }
        let first = Broker::spawn(&mut klamm(&serve));
        says_the_same(&first.address, &work.path().join("told").join(name));
        let written = run(&["produce", "later", "-f", config, "-b", &first.address]);
        assert!(written.status.success(), "{name}: {}", stderr(&written));
        assert_eq!(first.stop(), Some(0), "{name}");

        let second = Broker::spawn(&mut klamm(&serve));
        let later = ask(&second.address, &["consume", "later", "-s", "-e"]).expect("records");
        assert_eq!(later.len(), fs::read_to_string(config).expect("a file").lines().count(), "{name}");
        assert_eq!(second.stop(), Some(0), "{name}");
    }
}
