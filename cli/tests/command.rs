//! The command as a process: exit codes, pipes, signals, and what a broker says when it does not start.

use std::io::Read as _;
use std::process::{Command, Output};

use tempfile::TempDir;

use crate::broker::Broker;
use crate::process::{klamm, run, stderr};

/// Goal: scripts can tell what went wrong. Source: the table at the end of `klamm --help`.
#[test]
fn exit_codes_are_those_of_the_help() {
    let directory = TempDir::new().expect("a directory");
    let broker = Broker::start(directory.path());
    let address = broker.address.as_str();
    assert_eq!(run(&["topic", "create", "t", "-b", address]).status.code(), Some(0));
    assert_eq!(run(&["topic", "create", "t", "-b", address]).status.code(), Some(1));
    assert_eq!(run(&["topic", "create"]).status.code(), Some(2));
    assert_eq!(run(&["consume", "t", "-b", "nowhere"]).status.code(), Some(2));
    let report = directory.path().join("report");
    let report = report.to_str().expect("a name");
    let flawed = ["sim", "campaign", "--seeds", "9", "--flaw", "no-dedupe-on-retry", "--report", report];
    assert_eq!(run(&flawed).status.code(), Some(3));
    let pages = std::fs::read_dir(report).expect("a directory").filter(|entry| {
        entry.as_ref().is_ok_and(|entry| entry.path().extension().is_some_and(|it| it == "html"))
    });
    assert!(pages.count() >= 3, "of the campaign, of the run, and of the smallest run that fails like it");
    assert_eq!(broker.stop(), Some(0));
    let nobody = run(&["topic", "list", "--timeout", "0", "-b", "127.0.0.1:1"]);
    assert_eq!(nobody.status.code(), Some(4), "{}", stderr(&nobody));
}

/// Goal: scripts can tell a model that holds from one that proves nothing, and both from a violation.
#[test]
fn a_model_ends_with_the_code_of_what_was_found() {
    let code = |args: &[&str]| run(&[&["check"], args].concat()).status.code();
    assert_eq!(code(&[]), Some(0));
    assert_eq!(code(&["producer", "--depth", "6"]), Some(0));
    assert_eq!(code(&["producer", "--depth", "1"]), Some(1), "nothing was sent again yet");
    assert_eq!(code(&["producer", "--flaw", "ack-before-fsync"]), Some(3));
    let unknown = run(&["check", "producers"]);
    assert_eq!(unknown.status.code(), Some(2));
    assert!(stderr(&unknown).contains("expected one of quorum, "), "{}", stderr(&unknown));
}

/// Goal: a teacher grades many answers, good, bad and none at all, and each costs its own points only.
#[test]
fn answers_to_an_exercise_get_their_points() {
    let directory = TempDir::new().expect("a directory");
    let path = |name: &str| directory.path().join(name).to_str().expect("a name").to_owned();
    let solutions = concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios/labs/04-acks/solutions/");
    let (right, wrong) = (format!("{solutions}right"), format!("{solutions}wrong-all-is-three"));
    assert_eq!(run(&["lab", "check", "04-acks", &right]).status.code(), Some(0));
    assert_eq!(run(&["lab", "check", "04-acks", &wrong]).status.code(), Some(3));
    assert_eq!(run(&["lab", "check", "04-ack", &right]).status.code(), Some(2));
    let correct = std::fs::read_to_string(&right).expect("a file");
    std::fs::write(path("malformed.txt"), correct.replacen(" = ", " ", 1)).expect("a file");
    assert_eq!(run(&["lab", "check", "04-acks", &path("malformed.txt")]).status.code(), Some(2));
    std::fs::create_dir(path("all")).expect("a folder");
    std::fs::copy(&right, path("all/ann.txt")).expect("a copy");
    std::fs::write(path("all/=bob.txt"), b"\xff\xfe").expect("a file");
    let graded = run(&["lab", "grade", &path("all"), "--exercise", "04-acks", "--report", &path("grades")]);
    assert_eq!(graded.status.code(), Some(0), "{}", stderr(&graded));
    let table = std::fs::read_to_string(path("grades/grades.csv")).expect("a table");
    let rows: Vec<&str> = table.lines().skip(1).collect();
    assert!(rows[0].starts_with("'=bob,0,13,") && rows[1].starts_with("ann,13,13,"), "{table}");
}

/// Goal: what a model has found can be watched in the simulator. Method: the path as a scenario file, with the mistake and
/// without it; a model whose path no scenario can tell says so.
#[test]
fn the_path_to_a_violation_is_a_scenario_that_notices_the_same() {
    let directory = TempDir::new().expect("a directory");
    let path = directory.path().join("found.scenario");
    let path = path.to_str().expect("a name");
    let flaw = ["--flaw", "no-dedupe-on-retry"];
    let found = run(&[&["check", "producer", "--scenario", path], &flaw[..]].concat());
    assert_eq!(found.status.code(), Some(3), "{}", stderr(&found));
    assert_eq!(run(&["scenario", "run", path]).status.code(), Some(0));
    let flawed = run(&[&["scenario", "run", path], &flaw[..]].concat());
    assert_eq!(flawed.status.code(), Some(3));
    assert!(stderr(&flawed).contains("DUP"), "{}", stderr(&flawed));
    let missed = run(&["check", "producer", "--depth", "1", "--scenario", path, "--flaw", "lso-off-by-one"]);
    assert_eq!(missed.status.code(), Some(1), "{}", stderr(&missed));
    let untold = run(&["check", "quorum", "--flaw", "vote-not-durable", "--scenario", path]);
    assert_eq!(untold.status.code(), Some(2), "{}", stderr(&untold));
}

/// Goal: two machines do together what one does, and a campaign that was stopped goes on. Method: shards merged, and a file
/// whose end is torn off and resumed, are the file of the whole campaign.
#[test]
fn shards_merged_are_the_whole_campaign() {
    let directory = TempDir::new().expect("a directory");
    let path = |name: &str| directory.path().join(name).to_str().expect("a name").to_owned();
    let campaign = |name: &str, more: &[&str]| {
        let to = path(name);
        let mut all = vec!["sim", "campaign", "--machines", "one", "--seeds", "6", "--report", to.as_str()];
        all.extend(more);
        let output = run(&all);
        assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    };
    let rows = |name: &str| std::fs::read(directory.path().join(name).join("runs.jsonl")).expect("a file");
    campaign("whole", &[]);
    campaign("one", &["--shard", "1/2"]);
    campaign("two", &["--shard", "2/2"]);
    let (one, two, to) = (path("one"), path("two"), path("merged"));
    let merged = run(&["sim", "merge", two.as_str(), one.as_str(), "--report", to.as_str()]);
    assert_eq!(merged.status.code(), Some(0), "{}", stderr(&merged));
    assert_eq!(rows("merged"), rows("whole"));
    let incomplete = run(&["sim", "merge", two.as_str()]);
    assert_eq!(incomplete.status.code(), Some(1), "{}", stderr(&incomplete));
    let torn = rows("whole").len() - 700;
    std::fs::write(directory.path().join("whole/runs.jsonl"), &rows("whole")[..torn])
        .expect("it can be written");
    campaign("whole", &["--resume"]);
    assert_eq!(rows("merged"), rows("whole"));
}

/// Goal: `| head` ends a command without a word. Method: more output than a pipe holds, and a reader that goes.
#[test]
fn a_reader_that_goes_ends_the_command_quietly() {
    let mut process = klamm(&["sim", "run", "--seed", "1", "--trace"]).spawn().expect("it runs");
    let mut first = [0];
    process.stdout.take().expect("piped").read_exact(&mut first).expect("a byte");
    let output = process.wait_with_output().expect("it ends");
    assert_eq!((output.status.code(), stderr(&output)), (Some(0), String::new()));
}

/// Goal: a link with the name of one of Kafka's tools is that tool.
#[test]
fn a_link_named_after_kafkas_tool_is_that_tool() {
    let directory = TempDir::new().expect("a directory");
    let link = directory.path().join("kafka-topics.sh");
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_klamm"), &link).expect("a link");
    let help = Command::new(link).arg("--help").output().expect("it runs");
    assert!(String::from_utf8_lossy(&help.stdout).contains("--replication-factor"));
}

/// Goal: a broker that cannot start says why in one sentence, and leaves the directory as it is.
#[test]
fn a_start_that_is_refused_is_one_sentence() {
    let directory = TempDir::new().expect("a directory");
    let data = directory.path();
    let name = data.to_str().expect("a name");
    let serve = |listen: &str| run(&["serve", "--listen", listen, "--data", name]);
    let broker = Broker::start(data);
    let address = broker.address.clone();
    let refused = |output: Output, why: &str| {
        assert_eq!(output.status.code(), Some(1));
        let text = stderr(&output);
        assert!(text.starts_with("error: cannot start: ") && text.contains(why), "{text}");
        assert_eq!(text.lines().count(), 1, "{text}");
    };
    refused(serve("127.0.0.1:0"), "is in use by another process");
    let other = TempDir::new().expect("a directory");
    let other_name = other.path().to_str().expect("a name");
    refused(run(&["serve", "--listen", &address, "--data", other_name]), "is in use by another process");
    assert_eq!(run(&["topic", "create", "t", "-b", &address]).status.code(), Some(0));
    assert_eq!(broker.stop(), Some(0));

    let meta = data.join("meta.properties");
    let good = std::fs::read(&meta).expect("a file");
    std::fs::write(&meta, "garbage").expect("it can be written");
    refused(serve("127.0.0.1:0"), "meta.properties");
    std::fs::write(&meta, good).expect("it can be written");

    let log = data.join("__cluster_metadata-0/00000000000000000000.log");
    let mut damaged = std::fs::read(&log).expect("a file");
    damaged[200] ^= 1;
    std::fs::write(&log, &damaged).expect("it can be written");
    std::fs::remove_file(data.join(".kafka_cleanshutdown")).expect("it was stopped in order");
    refused(serve("127.0.0.1:0"), "records were lost");
    assert_eq!(std::fs::read(&log).expect("a file"), damaged);
    assert!(data.join("t-0").is_dir());
}

/// Goal: what `klamm bugs` says of a bug comes true. Method: the scenario it names is run with the bug, and tells of the check it
/// names; a bug that nobody knows is refused.
#[test]
fn a_bug_shows_in_the_scenario_that_is_named_for_it() {
    let said = run(&["bugs", "ack-before-fsync", "-o", "json"]);
    let said: serde_json::Value = serde_json::from_slice(&said.stdout).expect("JSON");
    let shown = &said[0]["scenarios"][0];
    let (scenario, check) = (shown["name"].as_str().expect("a name"), &shown["checks"][0]);
    let told = run(&["scenario", "run", scenario, "--flaw", "ack-before-fsync"]);
    assert_eq!(told.status.code(), Some(3), "{}", stderr(&told));
    let told = String::from_utf8_lossy(&told.stdout).into_owned() + &stderr(&told);
    assert!(told.contains(check.as_str().expect("a code")), "{told}");
    assert_eq!(run(&["bugs", "no-such-bug"]).status.code(), Some(2));
}
