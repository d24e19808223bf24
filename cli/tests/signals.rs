//! SIGINT, SIGTERM and SIGHUP stop client commands cleanly.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

use crate::broker::Broker;
use crate::process::{run, stderr};

const SIGNALS: [Signal; 3] = [Signal::INT, Signal::TERM, Signal::HUP];

/// The command with the default action for SIGHUP, which a test under `nohup` would otherwise pass on as ignored.
fn klamm(arguments: &[&str]) -> Command {
    let mut command = Command::new("env");
    command.args(["--default-signal=HUP", env!("CARGO_BIN_EXE_klamm")]).args(arguments);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Sends the signal after the command has printed `lines` lines, and returns its exit code.
fn stop_after(mut child: Child, lines: usize, signal: Signal) -> Option<i32> {
    let mut output = BufReader::new(child.stdout.take().expect("piped"));
    for _ in 0..lines {
        assert!(output.read_line(&mut String::new()).expect("a line") > 0, "the command ended early");
    }
    kill_process(Pid::from_child(&child), signal).expect("it runs");
    std::io::copy(&mut output, &mut std::io::sink()).expect("the rest of the output");
    child.wait().expect("it ends").code()
}

fn succeeds(arguments: &[&str]) -> String {
    let output = run(arguments);
    assert!(output.status.success(), "{arguments:?}: {}", stderr(&output));
    String::from_utf8(output.stdout).expect("text")
}

#[test]
fn a_stopped_consumer_commits_and_leaves_its_group() {
    let directory = TempDir::new().expect("a directory");
    let broker = Broker::start(&directory.path().join("data"));
    let address = broker.address.as_str();
    let file = directory.path().join("records");
    std::fs::write(&file, "one\n").expect("a file");
    succeeds(&["produce", "t", "-f", file.to_str().expect("a name"), "-b", address]);

    let common = ["--from-beginning", "--bootstrap-server", address];
    let commands = [&["consume", "t"][..], &["kafka-console-consumer", "--topic", "t"]];
    let cases = commands.iter().flat_map(|command| SIGNALS.map(|signal| (*command, signal)));
    std::thread::scope(|scope| {
        for (number, (command, signal)) in cases.enumerate() {
            scope.spawn(move || {
                let group = format!("group-{number}");
                let consumer =
                    klamm(&[command, &common, &["--group", &group]].concat()).spawn().expect("it runs");
                assert_eq!(stop_after(consumer, 1, signal), Some(0), "{command:?}, {signal:?}");
                let described = succeeds(&["group", "describe", &group, "-o", "json", "-b", address]);
                assert!(described.contains("Empty"), "{command:?}, {signal:?}: {described}");
                let again =
                    ["consume", "t", "--group", &group, "--from-beginning", "--exit-at-end", "-b", address];
                assert_eq!(succeeds(&again), "", "the offset was committed");
            });
        }
    });
}

#[test]
fn a_stopped_producer_aborts_its_transaction() {
    let directory = TempDir::new().expect("a directory");
    let broker = Broker::start(directory.path());
    let address = broker.address.as_str();
    for signal in SIGNALS {
        let arguments = ["produce", "t", "--transactional-id", "loader", "-o", "json", "-b", address];
        let mut producer = klamm(&arguments).stdin(Stdio::piped()).spawn().expect("it runs");
        let mut input = producer.stdin.take().expect("piped");
        input.write_all(b"one\n").expect("it reads");
        assert_eq!(stop_after(producer, 1, signal), Some(130), "{signal:?}");
        let listed = succeeds(&["kafka-transactions", "--bootstrap-server", address, "list"]);
        assert!(listed.contains("Abort"), "{signal:?}: {listed}");
    }
    let all = succeeds(&["consume", "t", "--from-beginning", "--exit-at-end", "-o", "json", "-b", address]);
    assert_eq!(all.lines().filter(|line| serde_json::from_str::<Value>(line).is_ok()).count(), SIGNALS.len());
}
