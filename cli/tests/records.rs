//! Records from and to pipes as scripts use them: what could not be written or told is neither lost nor forgotten.

use std::fs::OpenOptions;
use std::io::{BufRead as _, BufReader};
use std::process::{Output, Stdio};

use tempfile::TempDir;

use crate::broker::Broker;
use crate::process::{klamm, run, stderr};

/// More than a pipe holds.
const RECORDS: usize = 20_000;

fn lines(output: &Output) -> Vec<String> {
    assert!(output.status.success(), "{}", stderr(output));
    String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect()
}

/// Goal: `| head` and a full disk end a command, and no record is lost by that. Method: a reader that takes one line, and
/// /dev/full; then others go on in the same groups.
#[test]
#[cfg(target_os = "linux")]
fn what_nobody_has_read_is_not_lost() {
    let directory = TempDir::new().expect("a directory");
    let broker = Broker::start(&directory.path().join("data"));
    let address = broker.address.as_str();
    let file = directory.path().join("records");
    let all: Vec<String> = (0..RECORDS).map(|number| format!("record {number}")).collect();
    std::fs::write(&file, all.join("\n")).expect("it can be written");
    let file = file.to_str().expect("a name");

    assert!(run(&["topic", "create", "t", "-b", address]).status.success());
    let mut producer =
        klamm(&["produce", "t", "-f", file, "-o", "json", "-b", address]).spawn().expect("it runs");
    let mut told = String::new();
    BufReader::new(producer.stdout.take().expect("piped")).read_line(&mut told).expect("a line");
    assert_eq!(producer.wait().expect("it ends").code(), Some(0));
    assert_eq!(lines(&run(&["consume", "t", "-s", "-e", "-b", address])), all, "all of them are written");

    let full = OpenOptions::new().write(true).open("/dev/full").expect("Linux has it");
    let failed = klamm(&["consume", "t", "-s", "-g", "full", "-b", address])
        .stdout(Stdio::from(full))
        .output()
        .expect("it runs");
    assert_eq!(failed.status.code(), Some(1), "{}", stderr(&failed));
    assert_eq!(lines(&run(&["consume", "t", "-s", "-e", "-g", "full", "-b", address])), all);

    let mut consumer = klamm(&["consume", "t", "-s", "-g", "head", "-b", address]).spawn().expect("it runs");
    let mut first = String::new();
    BufReader::new(consumer.stdout.take().expect("piped")).read_line(&mut first).expect("a line");
    assert_eq!((first.trim_end(), consumer.wait().expect("it ends").code()), ("record 0", Some(0)));
    let rest = lines(&run(&["consume", "t", "-s", "-e", "-g", "head", "-b", address]));
    assert!(!rest.is_empty() && all.ends_with(&rest), "the first has left, and the next goes on behind it");
    assert_eq!(broker.stop(), Some(0));
}

/// Goal: a broker whose log goes nowhere serves all the same, and stops in order.
#[test]
#[cfg(target_os = "linux")]
fn a_broker_does_without_its_log() {
    let directory = TempDir::new().expect("a directory");
    let data = directory.path().to_str().expect("a name");
    let full = OpenOptions::new().write(true).open("/dev/full").expect("Linux has it");
    let serve = ["serve", "-vv", "--listen", "127.0.0.1:0", "--data", data, "-o", "json"];
    let broker = Broker::spawn(klamm(&serve).stderr(Stdio::from(full)));
    assert!(run(&["topic", "create", "t", "-b", &broker.address]).status.success());
    assert_eq!(broker.stop(), Some(0));
}
