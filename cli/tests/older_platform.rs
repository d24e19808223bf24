//! What the broker and the services of commit 9fb367ab have stored is opened completely, and their work continues from there.
//!
//! `older/make-platform` has made the archive, and says what it contains.

#![cfg(all(target_os = "linux", feature = "services"))]

use std::fmt::Debug;
use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::broker::Broker;
use crate::process::{klamm, run, stderr};

/// The members of groups that were killed hold their partitions until their sessions expire.
const PATIENCE: Duration = Duration::from_secs(240);

fn unpack() -> TempDir {
    let work = TempDir::new().expect("a directory");
    let archive = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/older/9fb367ab.tar.gz");
    assert!(
        Command::new("tar").args(["-xzf", archive]).current_dir(&work).status().expect("tar runs").success()
    );
    work
}

/// The local state of queries is kept below `temporary`.
fn start(work: &Path, data: &str, temporary: &Path) -> Broker {
    let mut serve = klamm(&["serve", "--nodes=3", "--config=server.properties", "--listen=127.0.0.1:0"]);
    serve
        .args(["--data", data, "-o", "json"])
        .current_dir(work)
        .env("TMPDIR", temporary)
        .env("CONNECT_KLAMM_ALLOWED_DIRECTORIES", work);
    serve.args(
        ["registry", "rest", "connect", "sql", "balancer"].map(|name| format!("--with={name}=127.0.0.1:0")),
    );
    serve.stderr(fs::File::create(work.join("log")).expect("a file"));
    Broker::spawn(&mut serve)
}

fn url<'a>(platform: &'a Broker, service: &str) -> &'a str {
    platform.panel["services"][service].as_str().expect("a URL")
}

fn get(url: &str, path: &str) -> Option<Value> {
    let address = url.strip_prefix("http://")?;
    let mut stream = TcpStream::connect(address).ok()?;
    write!(stream, "GET {path} HTTP/1.0\r\nHost: {address}\r\n\r\n").ok()?;
    let mut response = String::new();
    stream.read_to_string(&mut response).ok()?;
    serde_json::from_str(response.split_once("\r\n\r\n")?.1).ok()
}

/// `now` with only the fields that `then` has: a newer version may add fields.
fn without_new_fields(now: &Value, then: &Value) -> Value {
    match (now, then) {
        (Value::Object(_), Value::Object(then)) => {
            then.iter().map(|(name, then)| (name.clone(), without_new_fields(&now[name], then))).collect()
        }
        (Value::Array(now), Value::Array(then)) if now.len() == then.len() => {
            now.iter().zip(then).map(|(now, then)| without_new_fields(now, then)).collect()
        }
        _ => now.clone(),
    }
}

#[track_caller]
fn eventually<T: PartialEq + Debug>(expected: &T, mut actual: impl FnMut() -> T) {
    let started = Instant::now();
    loop {
        let actual = actual();
        if actual == *expected {
            return;
        }
        assert!(started.elapsed() < PATIENCE, "{actual:?} instead of {expected:?}");
        std::thread::sleep(Duration::from_millis(250));
    }
}

fn check(work: &Path, data: &str, temporary: &Path) {
    let platform = start(work, data, temporary);
    let stdout = |arguments: &[&str]| String::from_utf8(run(arguments).stdout).expect("text");
    let records = |topic| stdout(&["consume", topic, "-s", "-e", "-b", &platform.address]);
    let sql = |statement| stdout(&["sql", "--url", url(&platform, "sql"), "-o", "json", "-e", statement]);

    eventually(&"synced\nonly in the journal\n".to_owned(), || records("journal"));

    let answers = fs::read(work.join("answers.json")).expect("a file");
    let answers: Vec<Value> = serde_json::from_slice(&answers).expect("JSON");
    assert_eq!(answers.len(), 8);
    for entry in answers {
        let [service, path] = ["service", "path"].map(|field| entry[field].as_str().expect("a string"));
        let then = &entry["answer"];
        eventually(then, || {
            without_new_fields(&get(url(&platform, service), path).unwrap_or_default(), then)
        });
    }

    // Both connectors continue at their offsets: no line is copied twice.
    let mut input = fs::OpenOptions::new().append(true).open(work.join("in.txt")).expect("a file");
    input.write_all(b"four\n").expect("a write");
    let lines = "one\ntwo\nthree\nfour\n".to_owned();
    eventually(&lines, || fs::read_to_string(work.join("out.txt")).expect("a file"));
    assert_eq!(records("lines"), lines);

    // The query adds to its stored aggregates.
    let totals = |page: &str| {
        let rows = sql("SELECT * FROM totals;");
        rows.lines().filter_map(|row| serde_json::from_str::<Value>(row).ok()).find(|row| row["PAGE"] == page)
    };
    eventually(&Some(json!({"PAGE": "help", "VISITS": 1, "STAY": 10, "HISTORY": [10]})), || totals("help"));
    sql("INSERT INTO clicks VALUES ('home', 5);");
    eventually(&Some(json!({"PAGE": "home", "VISITS": 3, "STAY": 12, "HISTORY": [3, 4, 5]})), || {
        totals("home")
    });

    assert_eq!(platform.stop(), Some(0));
}

#[test]
fn a_platform_continues_after_a_power_loss() {
    let work = unpack();
    check(work.path(), "data", work.path());
}

#[test]
fn a_platform_continues_from_its_backup() {
    // The second time, the local state of the query is newer than the backup.
    let temporary = TempDir::new().expect("a directory");
    restore_and_check(temporary.path());
    restore_and_check(temporary.path());
}

fn restore_and_check(temporary: &Path) {
    let work = unpack();
    for arguments in
        [&["backup", "verify", "backup"][..], &["backup", "restore", "backup", "--data", "restored"]]
    {
        let output = klamm(arguments).current_dir(&work).output().expect("it runs");
        assert!(output.status.success(), "{}", stderr(&output));
    }
    check(work.path(), "restored", temporary);
}
