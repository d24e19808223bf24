//! Generates docs/use/sql/functions.md.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{env, fs};

use klamm_sql_expr::{Function, FunctionKind};
use klamm_sql_syntax::SqlType;

use super::{aggregates, evaluate, text};
use crate::limits::{RESULT_BYTES, RESULT_ELEMENTS};
use crate::registry;

const SECTIONS: [(&str, &str); 12] = [
    ("MATHEMATICAL", "Numbers"),
    ("CONDITIONAL", "Conditions"),
    ("STRING", "Strings and bytes"),
    ("REGULAR EXPRESSION", "Regular expressions"),
    ("DATE / TIME", "Dates and times"),
    ("ARRAY", "Arrays"),
    ("MAP", "Maps"),
    ("LAMBDA", "Lambdas"),
    ("JSON", "JSON"),
    ("URL", "URLs"),
    ("OTHER", "Keys"),
    ("AGGREGATE", "Aggregate functions"),
];

fn repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../..").join(path)
}

fn page() -> String {
    let registry = registry();
    let mut by_category: BTreeMap<&str, Vec<&Function>> = BTreeMap::new();
    for function in registry.iter() {
        by_category.entry(function.category).or_default().push(function);
    }
    let mut page = include_str!("reference.txt")
        .replace("{RESULT_MIB}", &(RESULT_BYTES >> 20).to_string())
        .replace("{RESULT_ELEMENTS}", &RESULT_ELEMENTS.to_string());
    for (category, title) in SECTIONS.into_iter().chain([("TABLE", "Table functions")]) {
        page += &format!("\n## {title}\n");
        page.extend(by_category.remove(category).expect(category).into_iter().map(entry));
    }
    assert!(by_category.is_empty(), "no section for {:?}", by_category.keys());
    page
}

fn entry(function: &Function) -> String {
    let name = function.name;
    let mut entry = format!("\n### {name}\n\n{}", function.description);
    if function.kind() == FunctionKind::Aggregate {
        let is_for_tables = aggregates::bind(name).can_undo();
        entry += if is_for_tables { " For streams and tables." } else { " For streams only." };
    }
    entry += "\n\n```\n";
    entry.extend(function.overloads.iter().map(|it| format!("{name}{}\n", it.signature)));
    if !function.examples.is_empty() {
        entry.push('\n');
        entry.extend(function.examples.iter().map(|(sql, result)| format!("{sql}  -- {result}\n")));
    }
    entry + "```\n"
}

#[test]
fn the_reference_is_current() {
    let path = repository("docs/use/sql/functions.md");
    if env::var_os("KLAMM_UPDATE_DOCS").is_some() {
        fs::write(&path, page()).unwrap();
    }
    assert!(fs::read_to_string(path).unwrap() == page(), "run this test with KLAMM_UPDATE_DOCS=1");
}

#[test]
fn the_examples_are_true() {
    for (sql, expected) in registry().iter().flat_map(|function| &function.examples) {
        let quote = if evaluate(sql).expect(sql).1 == SqlType::String { "'" } else { "" };
        assert_eq!(format!("{quote}{}{quote}", text(sql).expect(sql)), *expected, "{sql}");
    }
}

#[test]
fn every_function_has_a_test_case() {
    let files = fs::read_dir(repository("core/services/sql/runner/cases/functions")).unwrap();
    let cases: String = files.map(|file| fs::read_to_string(file.unwrap().path()).unwrap()).collect();
    for function in registry().iter() {
        assert!(cases.contains(&format!(" {}(", function.name)), "{} has no test case", function.name);
    }
}
