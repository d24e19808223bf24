//! The scenario files of the released commits still give the results that they expect.
//!
//! Each archive is made by `git archive -o FILE COMMIT ':(glob)scenarios/**/*.scenario'`.

#![cfg(feature = "laboratory")]

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use crate::process::{run, stderr};

#[test]
fn released_scenarios_give_their_expected_results() {
    let mut seen = BTreeSet::new();
    let mut failures = Vec::new();
    for commit in ["f30dd10a", "9fb367ab"] {
        let work = TempDir::new().expect("a directory");
        let archive = format!("{}/tests/older/scenarios-{commit}.tar.gz", env!("CARGO_MANIFEST_DIR"));
        let listing =
            Command::new("tar").args(["-xvzf", &archive]).current_dir(&work).output().expect("tar runs");
        let listing = String::from_utf8(listing.stdout).expect("file names");
        let names: Vec<_> = listing.lines().filter(|name| name.ends_with(".scenario")).collect();
        assert!(names.len() > 150, "{commit} has {} scenarios", names.len());

        for name in names {
            let file = work.path().join(name);
            let text = fs::read_to_string(&file).expect("a file");
            let statements: Vec<_> = text.lines().filter(|line| !line.starts_with('#')).collect();
            if !seen.insert(statements.join("\n")) {
                continue;
            }

            let output = run(&["scenario", "run", file.to_str().expect("a name"), "-o", "json"]);
            let result: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
            if result["as_expected"] != true {
                failures.push(format!("{commit} {name}: {}", stderr(&output)));
            }
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}
