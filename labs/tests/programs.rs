//! Real programs under the laboratory: right ones pass, wrong ones are told why, and none harms anything but itself.
//!
//! They are written in Python; without it there is nothing to test.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;
use std::time::Duration;

use klamm_labs::campaign::{Campaign, Verdict};
use klamm_labs::grade::{Rubric, grade, hidden_seeds, submissions, tables, trace};
use klamm_labs::plan::Choice;
use klamm_labs::program::{Limits, Recipe};
use klamm_labs::run::Broken;
use klamm_labs::shrink::shrink;
use klamm_labs::workloads::{ALL, find};

/// The interpreter itself: what is found under its name may be a script that takes longer than Python to start.
static PYTHON: LazyLock<Option<OsString>> = LazyLock::new(|| {
    let program = "import sys\nmatch 1:\n case 1: print(sys.executable, end='')";
    let found = Command::new("python3").args(["-c", program]).output().ok()?;
    found.status.success().then(|| String::from_utf8_lossy(&found.stdout).into_owned().into())
});

fn has_python() -> bool {
    PYTHON.is_some()
}

fn folder(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(name)
}

fn recipe(file: &Path, argument: &str) -> Recipe {
    let mut command = vec![PYTHON.clone().unwrap_or_default(), "-S".into(), file.into()];
    command.extend((!argument.is_empty()).then(|| argument.into()));
    let limits = Limits { time: Duration::from_secs(1), memory: 200 << 20, ..Limits::default() };
    Recipe { command, directory: None, limits, mark: format!("test-{}-{argument}", std::process::id()) }
}

fn test(workload: &str, recipe: &Recipe, seeds: u64) -> Vec<Verdict> {
    let campaign = Campaign {
        workload: find(workload).expect("it is there"),
        recipe,
        seeds: (1..=seeds).collect(),
        choice: Choice::default(),
        jobs: 2,
        failures_max: 1,
    };
    campaign.run(|_| {}).expect("python3 starts")
}

fn first(verdicts: Vec<Verdict>) -> Option<Broken> {
    verdicts.into_iter().find_map(|verdict| verdict.broken)
}

#[test]
fn a_right_program_keeps_every_promise() {
    if has_python() {
        let recipe = recipe(&folder("tests/programs/node.py"), "");
        for workload in ALL {
            assert_eq!(first(test(workload.name(), &recipe, 5)), None, "{}", workload.name());
        }
    }
}

#[test]
fn each_mistake_is_found_and_named() {
    if !has_python() {
        return;
    }
    for (workload, mistake, promise) in [
        ("echo", "echoes-text", "protocol"),
        ("unique-ids", "own-counter", "duplicate-id"),
        ("broadcast", "keeps-it-for-itself", "lost-message"),
        ("g-counter", "adds-twice", "added-twice"),
        ("kafka", "forgets-records", "unseen"),
        ("kafka", "commits-ahead", "garbage-commit"),
        ("kafka", "each-for-itself", "lost-write"),
        ("lin-kv", "never-compares", "not-linearizable"),
        ("lin-kv", "each-for-itself", "not-linearizable"),
        ("txn-list-append", "each-for-itself", "lost-append"),
    ] {
        let recipe = recipe(&folder("tests/programs/node.py"), mistake);
        let broken = first(test(workload, &recipe, 40))
            .unwrap_or_else(|| panic!("{workload}: {mistake} is not found"));
        assert_eq!(broken.promise, promise, "{workload}, {mistake}: {}", broken.sentence);
    }
}

#[test]
fn whoever_misbehaves_is_stopped_and_told_why() {
    if !has_python() {
        return;
    }
    for (what, promise, told) in [
        ("rubbish", "protocol", "expected one JSON object per line; found: Hello, \\u001b[2Jworld!"),
        ("computes", "hangs", "it keeps using the CPU"),
        ("ends", "ended", "code 7 before the end of the test; last line on stderr: KeyError: 'colour'"),
        ("flood", "output", "bytes of output"),
        ("memory", "memory", "the limit is 200 MiB"),
        ("forks", "processes", "the limit is 16"),
        ("answers-others", "protocol", "the msg_id of the request; found: \"in_reply_to\": 4711"),
        ("silent", "no-answer", "no fault was active"),
        ("unflushed", "no-answer", "flush stdout"),
    ] {
        let broken = first(test("echo", &recipe(&folder("tests/programs/misbehave.py"), what), 2));
        let broken = broken.unwrap_or_else(|| panic!("{what} passes"));
        assert!(broken.promise == promise && broken.sentence.contains(told), "{what}: {broken:?}");
    }
}

/// Goal: a program may sleep while it answers, and may answer by a timer of its own.
#[test]
fn time_of_its_own_passes_where_nothing_else_happens() {
    if has_python() {
        for what in ["sleeps", "late"] {
            let recipe = recipe(&folder("tests/programs/misbehave.py"), what);
            assert_eq!(first(test("echo", &recipe, 2)), None, "{what}");
        }
    }
}

/// One run with two nodes of a program in `timers.py`.
fn with_timers(workload: &str, program: &str) -> Option<Broken> {
    let mut recipe = recipe(&folder("tests/programs/timers.py"), program);
    recipe.limits.time = Limits::default().time;
    let campaign = Campaign {
        workload: find(workload).expect("it is there"),
        recipe: &recipe,
        seeds: vec![1],
        choice: Choice { nodes: Some(2), ..Choice::default() },
        jobs: 1,
        failures_max: 1,
    };
    campaign.again(1).expect("python3 starts").broken
}

#[test]
fn maelstroms_timeouts_apply() {
    if has_python() {
        assert_eq!(with_timers("echo", "slow"), None);
        assert_eq!(with_timers("g-counter", "gossip"), None);
        assert_eq!(with_timers("g-counter", "late").expect("12 s is too late").promise, "lost-addition");
    }
}

#[test]
fn a_node_may_poll_its_input_and_forward_requests_unchanged() {
    if has_python() {
        assert_eq!(with_timers("lin-kv", "polling"), None);
    }
}

#[test]
fn the_same_seed_is_the_same_run_and_chance_is_noticed() {
    if !has_python() {
        return;
    }
    let play = |argument: &str| {
        let recipe = recipe(&folder("tests/programs/node.py"), argument);
        let campaign = Campaign {
            workload: find("unique-ids").expect("it is there"),
            recipe: &recipe,
            seeds: vec![3],
            choice: Choice { nodes: Some(2), ..Choice::default() },
            jobs: 1,
            failures_max: 1,
        };
        (campaign.again(3).expect("it starts"), campaign.again(3).expect("it starts"))
    };
    let (one, two) = play("");
    assert_eq!((one.digest(), one.difference(&two)), (two.digest(), None));
    let (one, two) = play("random");
    assert_eq!((one.broken.clone(), two.broken.clone()), (None, None));
    assert!(
        one.difference(&two).expect("they differ").contains("generate_ok id="),
        "{:?}",
        one.difference(&two)
    );
}

/// Goal: the shortest run that fails is short, and its picture names who said what.
#[test]
fn a_failure_is_made_small() {
    if !has_python() {
        return;
    }
    let recipe = recipe(&folder("../scenarios/labs/starters/broadcast.py"), "");
    let verdicts = test("broadcast", &recipe, 60);
    let seed = verdicts.last().filter(|verdict| verdict.broken.is_some()).expect("its mistake is found").seed;
    let campaign = Campaign {
        workload: find("broadcast").expect("it is there"),
        recipe: &recipe,
        seeds: vec![seed],
        choice: Choice::default(),
        jobs: 2,
        failures_max: 1,
    };
    let run = campaign.again(seed).expect("it starts");
    let shrunk = shrink(campaign.workload, campaign.plan(seed), run, &recipe, 2).expect("it starts");
    assert_eq!((shrunk.plan.questions.len(), shrunk.plan.faults.len(), shrunk.plan.nodes), (1, 0, 3));
    let trace = trace(&shrunk.run);
    assert!(trace.contains("broadcast message=") && trace.contains("lost-message: "), "{trace}");
}

#[test]
fn a_class_is_graded_each_by_its_own_work() {
    if !has_python() {
        return;
    }
    let place = std::env::temp_dir().join(format!("klamm-labs-test-{}", std::process::id()));
    let class = place.join("class");
    for (name, argument) in [("ann", ""), ("=bob", "rubbish"), ("eve", "computes")] {
        let file = if argument.is_empty() { "node.py" } else { "misbehave.py" };
        std::fs::create_dir_all(class.join(name)).expect("a folder");
        std::fs::copy(folder("tests/programs").join(file), class.join(name).join("node.py")).expect("a copy");
        std::fs::write(class.join(name).join("run.sh"), format!("exec python3 -S node.py {argument}\n"))
            .expect("a file");
    }
    std::fs::create_dir_all(class.join("zoe")).expect("a folder");
    let text = r#"{"seconds": 1, "items": [{"workload": "echo", "points": 2, "seeds": 2}]}"#;
    std::fs::write(class.join("rubric.json"), text).expect("a file");
    let rubric = Rubric::parse(text).expect("it is right");
    let found = submissions(&class, &class.join("rubric.json")).expect("a folder");
    let grades: Vec<_> =
        found.iter().map(|one| grade(&rubric, one, "secret", 2, &place).expect("it can be copied")).collect();
    let table = tables::csv(&grades);
    let rows: Vec<&str> = table.lines().skip(1).map(|row| row.split(",").next().expect("a name")).collect();
    assert_eq!(rows, ["'=bob", "ann", "eve", "zoe"]);
    let points: Vec<f64> = grades.iter().map(|grade| grade.total().0).collect();
    assert_eq!(points, [0.0, 2.0, 0.0, 0.0], "{table}");
    assert!(table.contains("the submission has none of"), "{table}");
    std::fs::remove_dir_all(&place).expect("it is ours");
}

#[test]
fn seeds_follow_from_the_secret() {
    assert_eq!(hidden_seeds("a", "x", 3), hidden_seeds("a", "x", 3));
    assert_ne!(hidden_seeds("a", "x", 3), hidden_seeds("b", "x", 3));
    assert_ne!(hidden_seeds("a", "x", 3), hidden_seeds("a", "y", 3));
}
