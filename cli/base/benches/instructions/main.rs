//! How many instructions the hot paths take, counted by valgrind: unlike times, the same on a busy machine.
//!
//! `cargo bench --bench instructions` compares with what `recorded.txt` beside this file says, and fails where a path
//! takes 5 % more; with `-- --write`, it writes down what it has found, and with `-- --times`, it takes the time instead.
//!
//! It is built together with the program, and so it measures the very build that people run.

mod rig;
mod times;

use std::collections::BTreeMap;
use std::hint::black_box;
use std::process::{Command, ExitCode};

use klamm_core::config::{Config, FlushPolicy};
use klamm_core::edge::Input;
use klamm_core::security::acl::{Authorizer, Operation, PatternType, Permission, ResourceType};
use klamm_wire::messages::create_acls_request::AclCreation;
use klamm_wire::messages::{CreateAclsRequest, Response};

use rig::{CLIENT, Rig, fetch, frame, parsed, produce};

/// Rules may cost a produce so much more than one that everybody may send.
const OPEN: &str = "produce 16 KiB, written";
const GUARDED: &str = "produce 16 KiB, written, with 1,000 access rules";
const RULES_COST_MAX: f64 = 1.03;

/// Does something so many times, after a preparation that does not depend on how many.
type Path = fn(u32);

const PATHS: &[(&str, Path)] = &[
    ("parse a produce of 16 KiB", |times| {
        let frame = produce(-1, 16 << 10);
        for _ in 0..times {
            black_box(parsed(frame.clone()));
        }
    }),
    (OPEN, |times| produces(times, Rig::new(FlushPolicy::Written, 1))),
    (GUARDED, |times| produces(times, with_rules(1000))),
    ("produce 16 KiB, synced", |times| produces(times, Rig::new(FlushPolicy::Synced, 1))),
    ("produce 16 KiB, written, beside 1,000 idle partitions", |times| {
        produces(times, Rig::new(FlushPolicy::Written, 1001));
    }),
    ("fetch 1 MiB from memory, batches of 16 KiB", |times| {
        let mut rig = Rig::new(FlushPolicy::Written, 1);
        for _ in 0..128 {
            rig.handle(Input::Request(CLIENT, parsed(produce(1, 16 << 10)))).expect("an answer");
        }
        let request = parsed(fetch(1 << 20));
        for _ in 0..times {
            black_box(rig.handle(Input::Request(CLIENT, request.clone()))).expect("an answer");
        }
    }),
];

fn produces(times: u32, mut rig: Rig) {
    let request = parsed(produce(-1, 16 << 10));
    for _ in 0..times {
        black_box(rig.handle(Input::Request(CLIENT, request.clone()))).expect("an answer");
    }
}

/// A node whose clients may do what rules allow. One of so many lets the client write, the others are about other topics.
fn with_rules(rules: usize) -> Rig {
    // Until there are rules, everybody may make some.
    let authorizer = Some(Authorizer { allow_if_no_acl: true, ..Authorizer::default() });
    let mut rig =
        Rig::with(Config { flush_policy: FlushPolicy::Written, authorizer, ..Config::default() }, 1);
    let rule = |number: usize| AclCreation {
        resource_type: ResourceType::Topic.code(),
        resource_name: if number == 0 { "t".into() } else { format!("topic-{number}").into() },
        resource_pattern_type: [PatternType::Literal, PatternType::Prefixed][number % 2].code(),
        principal: if number == 0 { "User:ANONYMOUS".into() } else { format!("User:{number}").into() },
        host: "*".into(),
        operation: Operation::Write.code(),
        permission_type: Permission::Allow.code(),
    };
    let create = CreateAclsRequest { creations: (0..rules).map(rule).collect() };
    let reply = rig.handle(Input::Request(CLIENT, parsed(frame(3, create))));
    let Some(Response::CreateAcls(created)) = reply.and_then(|reply| reply.body) else { panic!("rules") };
    assert!(created.results.iter().all(|result| result.error_code.is_none()), "every rule is made");
    rig
}

const RECORDED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/benches/instructions/recorded.txt");
/// Compilers and libraries change a little without anybody's doing.
const TOLERANCE: f64 = 1.05;
/// The difference of two runs leaves out the preparation and what is only done at first.
const TIMES: (u32, u32) = (200, 600);

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if let [word, path, times] = &arguments[..]
        && word == "run"
    {
        let (_, run) = PATHS[path.parse::<usize>().expect("a path's number")];
        run(times.parse().expect("a number of times"));
        return ExitCode::SUCCESS;
    }
    if arguments.iter().any(|argument| argument == "--times") {
        times::print();
        return ExitCode::SUCCESS;
    }
    if Command::new("valgrind").arg("--version").output().is_err() {
        println!("skipped: valgrind is not installed");
        return ExitCode::SUCCESS;
    }
    let found: Vec<_> = (0..PATHS.len()).map(|path| (PATHS[path].0, instructions(path))).collect();
    if arguments.iter().any(|argument| argument == "--write") {
        let lines: String = found.iter().map(|(name, count)| format!("{count:>8}  {name}\n")).collect();
        std::fs::write(RECORDED, lines).expect("the file can be written");
    }
    let counts = |name| found.iter().find(|(found, _)| *found == name).map(|(_, count)| *count as f64);
    let rules_cost = counts(GUARDED).zip(counts(OPEN)).map_or(1.0, |(guarded, open)| guarded / open);
    println!("access rules cost a produce {:+.1} %", (rules_cost - 1.0) * 100.0);
    if rules_cost > RULES_COST_MAX { ExitCode::FAILURE } else { compare(&found) }
}

/// Says what each path takes, and whether that is more than it was.
fn compare(found: &[(&str, u64)]) -> ExitCode {
    let text = std::fs::read_to_string(RECORDED).unwrap_or_default();
    let recorded: BTreeMap<&str, u64> = text
        .lines()
        .filter_map(|line| line.trim().split_once("  "))
        .map(|(count, name)| (name, count.parse().expect("each line begins with a number")))
        .collect();
    let mut code = ExitCode::SUCCESS;
    for (name, count) in found {
        let Some(before) = recorded.get(name) else {
            println!("{count:>8}  {name}: not recorded yet (--write)");
            code = ExitCode::FAILURE;
            continue;
        };
        let ratio = *count as f64 / *before as f64;
        let verdict = if ratio > TOLERANCE { "  MORE THAN IT WAS" } else { "" };
        println!("{count:>8}  {name}: {:+.1} %{verdict}", (ratio - 1.0) * 100.0);
        if ratio > TOLERANCE {
            code = ExitCode::FAILURE;
        }
    }
    code
}

/// Instructions that a path takes each time.
fn instructions(path: usize) -> u64 {
    let (few, many) = (count(path, TIMES.0), count(path, TIMES.1));
    (many - few) / u64::from(TIMES.1 - TIMES.0)
}

/// Instructions of a whole process that takes a path so many times.
fn count(path: usize, times: u32) -> u64 {
    let program = std::env::current_exe().expect("this program has a file");
    let output = Command::new("valgrind")
        .args(["--tool=callgrind", "--callgrind-out-file=/dev/null"])
        .arg(program)
        .args(["run", &path.to_string(), &times.to_string()])
        .output()
        .expect("valgrind runs");
    let said = String::from_utf8_lossy(&output.stderr);
    let collected = said.lines().find_map(|line| line.split_once("Collected :"));
    let Some((_, collected)) = collected.filter(|_| output.status.success()) else {
        panic!("valgrind has counted nothing:\n{said}")
    };
    collected.trim().parse().expect("a number of instructions")
}
