//! Finds the commit for `--version` and for the results of the simulator.
//!
//! Only this crate knows it, and no other crate depends on this one: a new commit rebuilds nothing else.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

/// Uncommitted changes to these make the commit `-modified`. They are relative to this crate.
const SOURCES: [&str; 10] = [
    ".",
    "../core",
    "../net/src",
    "../sim/src",
    "../sim/check/src",
    "../scenarios",
    "../jepsen",
    "../labs/src",
    "../reports/src",
    "../Cargo.lock",
];

/// The number of hexadecimal digits that are shown.
const DIGITS: usize = 12;

fn main() {
    println!("cargo::rerun-if-env-changed=KLAMM_COMMIT");
    let given = env::var("KLAMM_COMMIT").ok().map(|commit| commit.trim().to_owned());
    let given = given.filter(|commit| !commit.is_empty());
    let is_safe = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.+".contains(&byte);
    assert!(
        given.iter().all(|commit| commit.bytes().all(is_safe)),
        "KLAMM_COMMIT may contain only letters, digits and -_.+"
    );
    let commit = given.or_else(of_package).or_else(of_checkout);
    println!("cargo::rustc-env=KLAMM_BUILD_COMMIT={}", commit.as_deref().unwrap_or("unknown"));
}

/// The commit that `cargo package` recorded.
fn of_package() -> Option<String> {
    let info = fs::read_to_string(".cargo_vcs_info.json").ok()?;
    let commit = info.split_once("\"sha1\"")?.1.split('"').nth(1)?.get(..DIGITS)?;
    Some(format!("{commit}{}", if info.contains("\"dirty\"") { "-modified" } else { "" }))
}

fn of_checkout() -> Option<String> {
    // A copy of the sources inside another repository must not take that repository's commit.
    git(&["rev-parse", "--show-prefix"]).filter(|prefix| prefix == "cli/")?;
    let commit = git(&["rev-parse", "HEAD"])?.get(..DIGITS)?.to_owned();
    let branch = git(&["symbolic-ref", "--quiet", "HEAD"]);
    // The reflog changes with every commit, also when the branch is in `packed-refs`.
    let references = ["HEAD", "logs/HEAD"].into_iter().chain(branch.as_deref());
    let references = references.filter_map(|name| git(&["rev-parse", "--git-path", name]));
    // In a dev build, an edit of a test must not rebuild the binary and its tests, so `-modified` can be out of date.
    let sources =
        SOURCES.into_iter().filter(|_| env::var("PROFILE").is_ok_and(|profile| profile == "release"));
    // A path that does not exist would run this script in every build.
    for path in references.chain(sources.map(str::to_owned)).filter(|path| Path::new(path).exists()) {
        println!("cargo::rerun-if-changed={path}");
    }
    let changes = git(&[&["status", "--porcelain", "--untracked-files=no", "--"], &SOURCES[..]].concat())?;
    Some(if changes.is_empty() { commit } else { format!("{commit}-modified") })
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").arg("--no-optional-locks").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
