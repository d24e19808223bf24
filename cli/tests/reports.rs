//! What the simulator tells its users: verdicts, explanations, traces, and the examples of the documentation.
#![cfg(feature = "laboratory")]

use std::fs;
use std::path::Path;

use serde_json::Value;
use tempfile::TempDir;

use crate::process::{klamm, run, stderr};

/// The output of a command line that ends without a violation, or with one.
fn output_in(directory: &Path, line: &str) -> String {
    let words: Vec<&str> = line.split_whitespace().collect();
    let output = klamm(&words).current_dir(directory).output().expect("it runs");
    assert!(matches!(output.status.code(), Some(0 | 3)), "{line}: {}", stderr(&output));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn output(line: &str) -> String {
    output_in(Path::new("."), line)
}

fn json(line: &str) -> Value {
    serde_json::from_str(&output(&format!("{line} -o json"))).expect("one JSON object")
}

fn page(line: &str) -> String {
    let directory = TempDir::new().expect("a directory");
    output_in(directory.path(), &format!("{line} --report out"));
    fs::read_to_string(directory.path().join("out/index.html")).expect("a page")
}

fn assert_in_order(text: &str, parts: &[&str]) {
    let mut rest = text;
    for part in parts {
        let at = rest.find(part).unwrap_or_else(|| panic!("{part:?} is missing or out of order in:\n{text}"));
        rest = &rest[at + part.len()..];
    }
}

/// The text of a document between two markers.
fn excerpt(document: &str, from: &str, to: &str) -> String {
    let text =
        fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(document)).expect("a file");
    let rest = text.split_once(from).unwrap_or_else(|| panic!("{document} lacks {from:?}")).1;
    rest.split(to).next().expect("at least one part").to_owned()
}

#[test]
fn an_explanation_names_the_cause_and_tells_the_chain_in_order() {
    let cases: [(&str, &[&str]); 5] = [
        (
            "fsync-and-power --flaw ack-before-fsync",
            &["was committed before it was synced to disk", "0 lost"],
        ),
        (
            "last-replica-standing --flaw last-replica-standing",
            &[
                "in a restart and became leader",
                "not synced to any disk",
                "before syncing it",
                "without the record",
            ],
        ),
        (
            "acks-one",
            &["without having replicated offset 1", "Network fault", "(acks=1)", "acks=1 allows this"],
        ),
        ("trunc-own-hw --flaw trunc-own-hw", &["acknowledged offset 1", "truncated the log", "failed"]),
        (
            "no-dedupe-on-retry --flaw no-dedupe-on-retry",
            &["twice", "offset 0", "did not arrive", "appended offset 1"],
        ),
    ];
    for (scenario, parts) in cases {
        assert_in_order(&output(&format!("scenario run {scenario}")), parts);
    }
}

#[test]
fn allowed_loss_is_no_plain_success() {
    assert_in_order(
        &output("scenario run acks-one"),
        &["no violation, but", "4 acknowledged, 2 lost (allowed"],
    );
    let records = &json("scenario run acks-one")["records"];
    assert_eq!((&records["lost"], &records["lost_allowed"]), (&2.into(), &2.into()));
    let parts = [
        "<header class=\"warning\">",
        "<h1>2 acknowledged records lost",
        "class=\"chain\"",
        "✕ 2 lost",
        "download=\"t-0-offsets.svg\"",
        "download=\"t-0-offsets.csv\"",
        "<summary>Start-up",
    ];
    assert_in_order(&page("scenario run acks-one"), &parts);
    assert!(page("scenario run acks-all").contains("<header class=\"good\">"));
}

/// Goal: the final audit's power loss is never mistaken for the experiment. Method: a scenario without any fault of its own.
#[test]
fn losses_of_the_final_audit_are_counted_separately_and_can_be_avoided() {
    let directory = TempDir::new().expect("a directory");
    let text = "title No fault\nteaches Nothing is lost.\nset klamm.flush.policy = written\nmachines n0\ntopic t on n0\n\
                load producer to t-0 with acks=all pause=5ms\nexpect holds\nscript\n  wait 300ms\n";
    fs::write(directory.path().join("calm.scenario"), text).expect("it can be written");
    let records = |more: &str| {
        let line = output_in(directory.path(), &format!("scenario run calm.scenario -o json {more}"));
        serde_json::from_str::<Value>(&line).expect("JSON")["records"].clone()
    };
    let (with, without) = (records(""), records("--no-audit-power-loss"));
    assert!(with["lost"] == 0 && with["lost_in_audit"].as_u64() > Some(0), "{with}");
    assert!(without["lost"] == 0 && without["lost_in_audit"] == 0, "{without}");
    assert_eq!(with["acknowledged"], without["acknowledged"]);
    // A recording keeps the option: its replay ends with the same digest.
    let line = "sim run --seed 1 --machines small --no-audit-power-loss --record run";
    assert_eq!(output_in(directory.path(), line), output_in(directory.path(), "sim replay run"));
}

#[test]
fn results_name_the_commit() {
    let version = String::from_utf8_lossy(&run(&["--version"]).stdout).into_owned();
    let commit =
        version.split_once("(commit ").and_then(|(_, rest)| rest.split(')').next()).expect("a commit");
    let directory = TempDir::new().expect("a directory");
    let seed = "sim run --seed 1 --machines small";
    assert_eq!(json(seed)["commit"], commit);
    assert_eq!(json("scenario run acks-zero")["commit"], commit);
    let text = output_in(directory.path(), &format!("{seed} --trace --export trace:run.jsonl"));
    let exported = fs::read_to_string(directory.path().join("run.jsonl")).expect("a file");
    for trace in [text, exported] {
        assert!(trace.lines().next().is_some_and(|header| header.contains(commit)));
    }
}

#[test]
fn traces_states_and_reports_have_no_debug_output() {
    let mut lines = vec![
        "scenario run rebalance --trace=all".to_owned(),
        "scenario run zombie-fencing --at 0.7s".to_owned(),
    ];
    for seed in 1..=4 {
        let options = ["--trace", "--trace=all", "--at 0.4s"];
        lines.extend(options.map(|option| format!("sim run --seed {seed} --machines small {option}")));
        lines.push(format!("sim plan --seed {seed}"));
        lines.push(format!("sim run --seed {seed} --at 0.8s"));
    }
    let mut texts: Vec<String> = lines.iter().map(|line| output(line)).collect();
    for line in ["scenario run leader-epochs", "sim run --seed 2 --machines small"] {
        texts.push(page(line).split_once("</style>").expect("a style").1.to_owned());
    }
    for line in texts.iter().flat_map(|text| text.lines()) {
        for sign in ["Some(", "None", "Ok(", "Err(", " { ", " }", "[]", "Node(", "Client("] {
            assert!(!line.contains(sign), "{sign:?} in {line:.300}");
        }
    }
}

/// Goal: the README's examples show what their comments claim.
#[test]
fn the_examples_of_the_readme_show_a_loss_and_a_difference() {
    let section = excerpt("README.md", "## Replay a failure", "\n## ");
    let directory = TempDir::new().expect("a directory");
    let example = |option: &str| {
        let line = section
            .lines()
            .filter_map(|line| line.strip_prefix("klamm ")?.split('#').next())
            .find(|line| line.contains(option));
        output_in(directory.path(), line.unwrap_or_else(|| panic!("no example has {option}")))
    };
    let explained = example("--flaw");
    // The README quotes the explanation without its times, which change with the broker.
    let quoted =
        section.split_once("```text\n").and_then(|(_, rest)| rest.split("```").next()).expect("a quotation");
    assert_in_order(&explained, &quoted.lines().map(str::trim).collect::<Vec<_>>());
    assert!(explained.contains("1 lost (not allowed)"), "{explained}");
    assert!(example("--compare").contains('≠'));
    let compared = example("--but");
    let lost = compared.lines().find(|line| line.starts_with("lost")).expect("a row");
    assert_eq!(lost.split_whitespace().collect::<Vec<_>>(), ["lost", "1", "0", "-1"]);
}

/// Goal: the experiment of docs/simulate/research.md has the result that the page states.
#[test]
fn the_experiment_of_the_research_page_loses_records_with_one_setting_only() {
    let scenario = excerpt("docs/simulate/research.md", "cat > power.scenario <<'END'\n", "END\n");
    let step = excerpt("docs/simulate/research.md", "$run --but ", " ");
    let directory = TempDir::new().expect("a directory");
    fs::write(directory.path().join("1.scenario"), &scenario).expect("it can be written");
    fs::write(directory.path().join("2.scenario"), scenario.replace("replicas=1", "replicas=2"))
        .expect("it can be written");
    let result = |setting: u8, seed: u8, more: &str| -> Value {
        let line = format!(
            "scenario run {setting}.scenario --seed {seed} --vary 1s --no-audit-power-loss -o json {more}"
        );
        serde_json::from_str(&output_in(directory.path(), &line)).expect("JSON")
    };
    let seed =
        (1..=6).find(|seed| result(1, *seed, "")["records"]["lost"] != 0).expect("most seeds lose records");
    assert_eq!(result(2, seed, "")["records"]["lost"], 0);
    let compared = result(1, seed, &format!("--but {step}"));
    assert!(compared["records_with"]["lost"] != 0 && compared["records_without"]["lost"] == 0, "{compared}");
}
