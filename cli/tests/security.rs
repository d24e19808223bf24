//! The page on security, done as it says.

use std::io::{BufRead as _, BufReader, Read as _};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::process::{run, stderr};

const PAGE: &str = include_str!("../../docs/operate/security.md");

/// The commands of a text, block by block, with ports of this process.
fn blocks(text: &str) -> Vec<String> {
    let block = |text: &str| text.split_once("\n```").expect("it ends").0.to_owned();
    // 9091 and 9191 become five digits, below 32768: from there on the system gives ports to connections, and to other tests.
    let base = 1100 + std::process::id() % 900;
    let ports = |text: String| {
        let parts: Vec<String> =
            text.split("919").map(|part| part.replace("909", &base.to_string())).collect();
        parts.join(&(base + 900).to_string())
    };
    text.split("```sh\n").skip(1).map(block).map(ports).collect()
}

/// Runs commands as a shell does; `klamm` is the one that was built. Returns what they print.
fn shell(directory: &Path, commands: &str) -> String {
    let output = bash(directory, commands).output().expect("bash is there");
    let errors = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{commands}: {errors}");
    String::from_utf8(output.stdout).expect("text")
}

fn bash(directory: &Path, commands: &str) -> Command {
    let program = Path::new(env!("CARGO_BIN_EXE_klamm")).parent().expect("it lies somewhere");
    let path = format!("{}:{}", program.display(), std::env::var("PATH").unwrap_or_default());
    let mut command = Command::new("bash");
    command.args(["-ec", commands]).current_dir(directory).env("PATH", path);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Nodes that end with the test.
struct Nodes(Vec<Child>);

impl Drop for Nodes {
    fn drop(&mut self) {
        for node in &mut self.0 {
            let _ = node.kill();
            let _ = node.wait();
        }
    }
}

/// What a node has said. One that still runs is ended.
fn log_of(node: &mut Child) -> String {
    let _ = node.kill();
    let mut log = String::new();
    node.stderr.as_mut().expect("piped").read_to_string(&mut log).expect("text");
    log
}

/// Goal: whoever follows the page has a secured cluster, and every other command on it does what it says. Method: all of them, in their
/// order.
#[test]
fn the_page_makes_a_secured_cluster() {
    let directory = TempDir::new().expect("a directory");
    let directory = directory.path();
    let (_, page) = PAGE.split_once("## From nothing to a secured cluster").expect("the heading is there");
    let (first, rest) = page.split_once("\n## ").expect("others follow");
    let [files, serve, admin, alice] = <[String; 4]>::try_from(blocks(first)).expect("four blocks");
    shell(directory, &files);
    let start = |line: &str| bash(directory, &format!("exec {line} -o json")).spawn().expect("it runs");
    let mut nodes = Nodes(serve.lines().map(start).collect());
    for node in &mut nodes.0 {
        let mut line = String::new();
        BufReader::new(node.stdout.as_mut().expect("piped")).read_line(&mut line).expect("it can be read");
        assert!(line.contains("address"), "a node has not become ready: {line}{}", log_of(node));
    }
    shell(directory, &admin);
    assert!(shell(directory, &alice).ends_with("hello\n"));

    let options = admin.lines().find(|line| line.starts_with("admin=")).expect("it is set there");
    let more = blocks(rest);
    assert!(more.len() > 3, "the other sections have commands, too");
    let told: String = more.iter().map(|block| shell(directory, &format!("{options}\n{block}"))).collect();
    for word in [
        "SCRAM-SHA-512",
        "no ACL",
        "default user, client-id billing",
        "Completed updating config for user bob",
    ] {
        assert!(told.contains(word), "{word} is not in {told}");
    }

    let address = alice.split_whitespace().find(|word| word.starts_with("localhost:")).expect("an address");
    let file = |lines: &str| {
        let file = directory.join("other.properties");
        let truststore = shell(directory, "grep truststore certificates/server.properties");
        std::fs::write(&file, format!("{truststore}{lines}")).expect("a small file");
        file.display().to_string()
    };
    refused(address, &file("security.protocol=PLAINTEXT"), "this port uses TLS");
    refused(address, &file("security.protocol=SSL"), "requires SASL authentication");
    let wrong = std::fs::read_to_string(directory.join("alice.properties")).expect("it is there");
    refused(address, &file(&wrong.replace("alice-secret", "guess")), "invalid credentials");
    for node in &nodes.0 {
        kill_process(Pid::from_child(node), Signal::TERM).expect("it runs");
    }
    for node in &mut nodes.0 {
        assert_eq!(node.wait().expect("it ends").code(), Some(0));
        let log = log_of(node);
        assert!(!log.contains("-secret") && !log.contains("guess"), "a password is in the log: {log}");
    }
}

/// Whoever connects so is told why he cannot.
fn refused(address: &str, file: &str, why: &str) {
    let output = run(&["topic", "list", "-b", address, "--command-config", file]);
    assert_eq!(output.status.code(), Some(1), "{}", stderr(&output));
    assert!(stderr(&output).contains(why), "{}", stderr(&output));
}
