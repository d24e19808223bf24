//! Finds the scenarios and exercises, so that they are part of the simulator wherever it runs.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::{env, fs};

fn main() {
    // A link in the repository, a directory in the package that is made of it.
    let root = Path::new(&env::var("CARGO_MANIFEST_DIR").expect("cargo sets it")).join("scenarios");
    assert!(root.is_dir(), "{} is missing", root.display());
    println!("cargo::rerun-if-changed={}", root.display());
    let mut text = String::from("const FILES: &[(&str, &str, &str)] = &[\n");
    for area in entries(&root) {
        println!("cargo::rerun-if-changed={}", area.display());
        for file in
            entries(&area).into_iter().filter(|file| file.extension().is_some_and(|end| end == "scenario"))
        {
            println!("cargo::rerun-if-changed={}", file.display());
            let (area, name) = (area.file_name().expect("a name"), file.file_stem().expect("a name"));
            let path = file.canonicalize().expect("it was just listed");
            let _ = writeln!(text, "    ({area:?}, {name:?}, include_str!({path:?})),");
        }
    }
    text.push_str("];\n");
    let out = env::var("OUT_DIR").expect("cargo sets it");
    let write = |name: &str, text: String| {
        fs::write(Path::new(&out).join(name), text).expect("the directory for output is there");
    };
    write("scenarios.rs", text);
    write("exercises.rs", exercises(&root));
    write("translations.rs", translations(&root));
}

/// Finds the translations of scenarios: `NAME.LANGUAGE.md` beside `NAME.scenario`.
fn translations(root: &Path) -> String {
    let mut text = String::from("const TRANSLATIONS: &[(&str, &str)] = &[\n");
    for file in entries(root).iter().flat_map(|area| entries(area)) {
        let name = file.file_name().expect("a name").to_string_lossy();
        if name.strip_suffix(".md").is_some_and(|stem| stem.contains('.')) && !name.starts_with('.') {
            let path = file.canonicalize().expect("it was just listed");
            let _ = writeln!(text, "    ({name:?}, include_str!({path:?})),");
        }
    }
    text + "];\n"
}

/// What a directory holds, in the order of the names.
fn entries(directory: &Path) -> Vec<PathBuf> {
    let Ok(listing) = fs::read_dir(directory) else { return Vec::new() };
    let mut paths: Vec<PathBuf> = listing.filter_map(|entry| Some(entry.ok()?.path())).collect();
    paths.sort();
    paths
}

/// Finds the exercises: folders with a file `exercise`. What solves them stays out.
fn exercises(root: &Path) -> String {
    let mut text = String::from("const EXERCISES: &[(&str, &[(&str, &str)])] = &[\n");
    for folder in entries(&root.join("labs")).into_iter().filter(|folder| folder.join("exercise").is_file()) {
        println!("cargo::rerun-if-changed={}", folder.display());
        let _ = writeln!(text, "    ({:?}, &[", folder.file_name().expect("a name"));
        for file in entries(&folder).into_iter().filter(|file| file.is_file()) {
            println!("cargo::rerun-if-changed={}", file.display());
            let path = file.canonicalize().expect("it was just listed");
            let _ =
                writeln!(text, "        ({:?}, include_str!({path:?})),", file.file_name().expect("a name"));
        }
        text.push_str("    ]),\n");
    }
    text + "];\n"
}
