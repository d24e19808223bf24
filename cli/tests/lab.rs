//! `klamm lab` for a class: files to start from, and grades that depend only on the submission.
#![cfg(feature = "laboratory")]

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use tempfile::TempDir;

fn klamm(directory: &Path, line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_klamm"));
    command.current_dir(directory).args(line.split(' '));
    command
}

fn run(directory: &Path, line: &str, code: i32) -> Output {
    let output = klamm(directory, line).output().expect("klamm starts");
    assert_eq!(output.status.code(), Some(code), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    output
}

fn write(directory: &Path, name: &str, content: impl AsRef<[u8]>) {
    let path = directory.join(name);
    fs::create_dir_all(path.parent().expect("it is in a folder")).expect("a folder");
    fs::write(path, content).expect("a file");
}

/// The table of grades, and its first two columns.
fn grades(report: &Path) -> (String, Vec<String>) {
    let table = fs::read_to_string(report.join("grades.csv")).expect("a table");
    let rows =
        table.lines().skip(1).map(|row| row.split(',').take(2).collect::<Vec<_>>().join(" ")).collect();
    (table, rows)
}

#[test]
fn new_files_work_and_never_replace_existing_ones() {
    let directory = TempDir::new().expect("a directory");
    let here = directory.path();
    run(here, "lab new mine", 0);
    run(here, "lab check mine mine/solution.txt", 0);
    run(here, "lab new copy --from 04-acks", 0);
    run(here, "lab check copy", 0);

    write(here, "taken/world.scenario", "my work");
    run(here, "lab new taken", 1);
    assert_eq!(fs::read_dir(here.join("taken")).expect("a folder").count(), 1);

    run(here, "lab starter broadcast", 0);
    assert!(
        fs::read_to_string(here.join("broadcast.py")).expect("a file").contains("klamm lab test broadcast")
    );
    write(here, "broadcast.py", "my work");
    run(here, "lab starter broadcast", 1);
    assert_eq!(fs::read_to_string(here.join("broadcast.py")).expect("a file"), "my work");
    run(here, "lab starter kafka", 2);
}

#[test]
fn answers_are_found_as_browsers_save_them_and_archives_unpack_them() {
    let directory = TempDir::new().expect("a directory");
    let here = directory.path();
    run(here, "lab new mine", 0);
    let (right, wrong) = ("survivors = r1 r4\nwhy = isolated\n", "survivors = r1\nwhy = isolated\n");
    for (name, text) in [
        ("ann/mine.txt", right),
        ("ben/week 4/Answers.TXT", right),
        ("ben/__MACOSX/week 4/Answers.TXT", wrong),
        ("cem/homework", right),
        ("cem/README.md", "My homework"),
        ("dora/mine.txt", wrong),
        ("dora/mine (1).txt", right),
        ("eve/a.txt", right),
        ("eve/b.txt", wrong),
        ("fay.TXT", "survivors = r1 r4\nwhy isolated\n"),
        ("gus/answers.txt", "{\\rtf1 survivors = r1 r4}"),
        ("Thumbs.db", ""),
        ("__MACOSX/._ann", ""),
    ] {
        write(&here.join("class"), name, text);
    }
    let utf16: Vec<u8> = format!("\u{feff}{right}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    write(here, "class/hal.txt", utf16);
    write(here, "class/ida/.keep", "");
    std::os::unix::fs::symlink("../ann/mine.txt", here.join("class/ida/answers.txt")).expect("a link");
    // The report of the first run is not a submission in the second.
    for _ in 0..2 {
        run(here, "lab grade class --exercise mine --report class/out", 0);
        let (table, rows) = grades(&here.join("class/out"));
        assert_eq!(
            rows,
            ["ann 3", "ben 3", "cem 3", "dora 3", "eve 0", "fay 2", "gus 0", "hal 3", "ida 0"],
            "{table}"
        );
        assert!(table.contains("contain different answers") && table.contains("RTF document"), "{table}");
    }
}

#[test]
fn a_program_gets_the_same_points_from_any_archive_and_any_shell() {
    let directory = TempDir::new().expect("a directory");
    let here = directory.path();
    if !Command::new("python3").arg("-V").output().is_ok_and(|output| output.status.success()) {
        return;
    }
    run(here, "lab starter echo", 0);
    let right = fs::read_to_string(here.join("echo.py"))
        .expect("a file")
        .replace("str(body[\"echo\"])", "body[\"echo\"]");
    write(here, "class/ann/project/main.py", &right);
    write(here, "class/ben/node.py", &right);
    write(here, "class/ben/run", "\u{feff}#!/bin/sh\r\n[ -z \"$GRADER_TOKEN\" ] && exec python3 node.py\r\n");
    write(here, "class/cem/main.py", right.replace(", flush=True", ""));
    write(
        here,
        "rubric.json",
        "\u{feff}{\"items\": [{\"workload\": \"echo\", \"points\": 4, \"seeds\": 2}]}",
    );
    write(here, "secret", "secret");
    let shell =
        [("LC_ALL", "C"), ("PYTHONIOENCODING", "ascii"), ("PYTHONUNBUFFERED", "1"), ("GRADER_TOKEN", "1")];
    let graded =
        klamm(here, "lab grade class --rubric rubric.json --secret-file secret").envs(shell).output();
    assert!(graded.expect("klamm starts").status.success());
    let (table, rows) = grades(&here.join("klamm-grades"));
    assert_eq!(rows, ["ann 4", "ben 4", "cem 0"], "{table}");
}
