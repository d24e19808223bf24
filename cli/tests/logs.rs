//! The log of a broker: its form, its file, and how much it tells.

use std::fs;

use serde_json::Value;
use tempfile::TempDir;

use crate::broker::Broker;
use crate::process::{klamm, run, stderr};

fn ask(broker: &Broker, arguments: &[&str]) -> String {
    let output = run(&[arguments, &["--bootstrap-server", &broker.address]].concat());
    assert!(output.status.success(), "{arguments:?}: {}", stderr(&output));
    String::from_utf8(output.stdout).expect("text")
}

/// Goal: programs find what happens to a partition by its name, once somebody has asked for it, and no longer than he wants.
#[test]
fn a_partition_is_followed_in_a_file_of_objects() {
    let work = TempDir::new().expect("a directory");
    let (config, log) = (work.path().join("server.properties"), work.path().join("logs/klamm.log"));
    let text = format!(
        "node.id=7\nlisteners=PLAINTEXT://127.0.0.1:0\nlog.dirs={}\nklamm.log.format=json\nklamm.log.file={}\nno.such.key=1\n",
        work.path().join("data").display(),
        log.display()
    );
    fs::write(&config, text).expect("a file");
    let config = config.to_str().expect("a name");
    let broker = Broker::spawn(&mut klamm(&["serve", "--config", config, "-o", "json"]));
    let alter = ["kafka-configs", "--alter", "--broker-logger", "7"];
    ask(&broker, &["topic", "create", "before"]);
    ask(&broker, &[&alter[..], &["--add-config", "klamm.partitions=DEBUG"]].concat());
    ask(&broker, &["topic", "create", "during"]);
    let told = ask(&broker, &["kafka-configs", "--describe", "--broker-logger", "7"]);
    assert!(told.contains("klamm.partitions=DEBUG") && told.contains("root=WARN"), "{told}");
    ask(&broker, &[&alter[..], &["--delete-config", "klamm.partitions"]].concat());
    ask(&broker, &["topic", "create", "after"]);
    assert_eq!(broker.stop(), Some(0));

    let text = fs::read_to_string(&log).expect("a log");
    let lines: Vec<Value> =
        text.lines().map(|line| serde_json::from_str(line).expect("one object a line")).collect();
    assert!(lines.iter().all(|line| line["service.node.name"] == "7" && line["ecs.version"].is_string()));
    assert_eq!(lines[0]["klamm"]["key"], "no.such.key", "{text}");
    let partitions: Vec<&str> = lines.iter().filter_map(|line| line["klamm"]["partition"].as_str()).collect();
    assert!(partitions.contains(&"during-0") && partitions.iter().all(|name| *name == "during-0"), "{text}");
}

/// Goal: a log that cannot be written is told at once, with the file.
#[test]
fn a_log_without_a_place_is_refused() {
    let work = TempDir::new().expect("a directory");
    let config = work.path().join("server.properties");
    fs::write(&config, format!("klamm.log.file={}/x/klamm.log\n", config.display())).expect("a file");
    let output = run(&["serve", "--config", config.to_str().expect("a name"), "--log-format", "json"]);
    assert_eq!(output.status.code(), Some(1));
    let line: Value = serde_json::from_str(&stderr(&output)).expect("one object");
    assert!(line["message"].as_str().is_some_and(|message| message.contains("x/klamm.log")), "{line}");
}
