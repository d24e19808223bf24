//! The quick start of the README and then the getting-started page, run as written in one directory.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::broker::Broker;

const README: &str = include_str!("../../README.md");
const PAGE: &str = include_str!("../../docs/use/getting-started.md");

/// The commands in the shell blocks of a page, without comments.
fn commands(page: &str) -> impl Iterator<Item = String> {
    let blocks = page.split("```sh\n").skip(1).map(|text| text.split_once("```").expect("the block ends").0);
    let lines = blocks.flat_map(str::lines).map(|line| line.split("  #").next().unwrap_or(line).trim());
    // The test has built the binary, and puts it on the path.
    let lines = lines.map(|line| line.replace("cargo run --", "klamm"));
    lines.filter(|line| !line.is_empty() && !line.starts_with("cargo ") && !line.starts_with("export PATH="))
}

fn bash(directory: &Path, line: &str) -> Command {
    let binaries = Path::new(env!("CARGO_BIN_EXE_klamm")).parent().expect("a directory");
    let path = format!("{}:{}", binaries.display(), std::env::var("PATH").unwrap_or_default());
    let mut command = Command::new("bash");
    command.args(["-eo", "pipefail", "-c", line]).current_dir(directory).env("PATH", path);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Only the ports differ from the pages, so that the test can run beside other brokers.
#[test]
fn the_readme_and_the_getting_started_page_work_in_sequence() {
    let directory = TempDir::new().expect("a directory");
    let directory = directory.path();
    let quick_start = README.split("\n## ").next().expect("the first section");
    let port = 24_000 + std::process::id() % 400 * 10;
    let sql = format!("127.0.0.1:{}", port + 9);
    let mut broker: Option<Broker> = None;
    let mut printed = String::new();
    for line in commands(quick_start).chain(commands(PAGE)) {
        if line.starts_with("klamm serve") {
            assert_eq!(broker.take().map_or(Some(0), Broker::stop), Some(0));
            let others =
                ["registry", "rest", "connect", "balancer"].map(|name| format!("{name}=127.0.0.1:0"));
            let line = line.replace("--demo", &format!("--demo --with sql={sql},{}", others.join(",")));
            let serve = format!("exec {line} --listen 127.0.0.1:{port} -o json");
            broker = Some(Broker::spawn(bash(directory, &serve).stderr(Stdio::null())));
            continue;
        }
        let address = &broker.as_ref().expect("a broker was started").address;
        let runs_until_stopped = line.starts_with("klamm consume") && line.contains("--group");
        let line = line.replace("localhost:9092", address);
        let mut command =
            bash(directory, &if runs_until_stopped { format!("exec {line}") } else { line.clone() });
        let mut child = command.env("KLAMM_BOOTSTRAP_SERVER", address).spawn().expect("bash runs");
        if runs_until_stopped {
            BufReader::new(child.stdout.as_mut().expect("piped")).read_line(&mut printed).expect("a record");
            kill_process(Pid::from_child(&child), Signal::INT).expect("it runs");
        }
        let output = child.wait_with_output().expect("it ends");
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        printed += &String::from_utf8_lossy(&output.stdout);
    }
    for expected in
        ["hello\n", "HELLO", "book\n", "chair\n", "table\n", "Created topic my-topic.", "payments"]
    {
        assert!(printed.contains(expected), "{expected:?} is not in {printed}");
    }
}
