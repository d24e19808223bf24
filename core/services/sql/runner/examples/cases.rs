//! Runs test files in the form that `cases/README.md` describes: `cases PATH... [--case TEXT]`.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

fn main() -> ExitCode {
    let (mut paths, mut filter) = (Vec::new(), String::new());
    let mut arguments = std::env::args().skip(1);
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "--case" => filter = arguments.next().unwrap_or_default(),
            path => collect(Path::new(path), &mut paths),
        }
    }
    let (mut passed, mut failed) = (0, 0);
    for path in paths {
        let text = std::fs::read_to_string(&path).map_err(|error| error.to_string());
        let cases = text.and_then(|text| klamm_sql_runner::cases::parse(&text)).unwrap_or_else(|reason| {
            println!("{}: {reason}\n", path.display());
            failed += 1;
            Vec::new()
        });
        for case in cases.iter().filter(|case| case.name.contains(&filter)) {
            match std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| case.run())) {
                Ok(Ok(())) => passed += 1,
                result => {
                    let reason = result.ok().and_then(Result::err).unwrap_or_else(|| "panicked".into());
                    println!("{}:{}: {}\n{reason}\n", path.display(), case.line, case.name);
                    failed += 1;
                }
            }
        }
    }
    println!("{passed} passed, {failed} failed");
    if failed == 0 && passed > 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn collect(path: &Path, paths: &mut Vec<PathBuf>) {
    let Ok(entries) = path.read_dir() else { return paths.push(path.to_owned()) };
    let mut entries: Vec<_> = entries.filter_map(|entry| Some(entry.ok()?.path())).collect();
    entries.sort();
    for entry in entries.iter().filter(|it| it.is_dir() || it.extension().is_some_and(|it| it == "test")) {
        collect(entry, paths);
    }
}
