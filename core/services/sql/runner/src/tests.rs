//! The rules of the runner, and all files in `cases`.

use std::path::Path;

use crate::{Failure, Test, cases};

const COPY: &str =
    "CREATE STREAM s (k STRING KEY, d DECIMAL(3, 2), f DOUBLE) WITH (kafka_topic='s', value_format='JSON');
    CREATE STREAM o AS SELECT * FROM s;";
const INPUT: &str =
    r#"{"inputs": [{"topic": "s", "key": "a", "value": {"d": 1.5, "f": 0.1}, "timestamp": 7}]}"#;

fn run(statements: &str, input: &str, output: &str) -> Result<usize, Failure> {
    Test::new(statements).with_input(input)?.with_output(output)?.run().map(|report| report.outputs)
}

/// The summary of the difference for one expected record with these fields.
fn difference(fields: &str) -> Option<String> {
    match run(COPY, INPUT, &format!(r#"{{"outputs": [{{"topic": "O", {fields}}}]}}"#)) {
        Ok(_) => None,
        Err(Failure::Differs(differences)) => Some(differences[0].summary.clone()),
        Err(other) => panic!("{other}"),
    }
}

#[test]
fn every_test_file_passes() {
    let (mut pending, mut failures, mut count) =
        (vec![Path::new(env!("CARGO_MANIFEST_DIR")).join("cases")], Vec::new(), 0);
    while let Some(path) = pending.pop() {
        if path.is_dir() {
            pending.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
        } else if path.extension().is_some_and(|extension| extension == "test") {
            let text = std::fs::read_to_string(&path).unwrap();
            for case in cases::parse(&text).unwrap_or_else(|reason| panic!("{}: {reason}", path.display())) {
                count += 1;
                failures.extend(
                    case.run()
                        .err()
                        .map(|it| format!("{}:{}: {}\n{it}", path.display(), case.line, case.name)),
                );
            }
        }
    }
    assert!(
        count > 0 && failures.is_empty(),
        "{} of {count} cases failed:\n{}",
        failures.len(),
        failures.join("\n\n")
    );
}

#[test]
fn names_may_be_lower_case_and_doubles_may_be_close() {
    assert_eq!(difference(r#""key": "a", "value": {"d": 1.50, "F": 0.1000009}"#), None);
    assert_eq!(
        difference(r#""key": "a", "value": {"D": 1.50, "F": 0.1}, "timestamp": 7, "headers": []"#),
        None
    );
}

#[test]
fn every_other_difference_is_reported() {
    let same = r#""key": "a", "value": {"D": 1.50, "F": 0.1}"#;
    let cases = [
        (same.replace("1.50", "1.5"), "value.D: expected 1.5, got 1.50"),
        (same.replace("0.1", "0.100002"), "value.F: expected 0.100002, got 0.1"),
        (same.replace("0.1", "\"0.1\""), "value.F: expected \"0.1\", got 0.1"),
        (same.replace(", \"F\": 0.1", ""), "value: the field F is not expected"),
        (same.replace('}', ", \"G\": null}"), "value: the field G is missing"),
        (same.replace("\"key\": \"a\", ", ""), "key: expected null, got \"a\""),
        (format!(r#"{same}, "timestamp": 0"#), "the timestamps differ"),
        (format!(r#"{same}, "window": {{"start": 0, "end": 1, "type": "time"}}"#), "the windows differ"),
        (format!(r#"{same}, "headers": [{{"KEY": "h", "VALUE": null}}]"#), "the headers differ"),
    ];
    for (fields, reason) in cases {
        assert_eq!(difference(&fields), Some(format!("record 1: {reason}")));
    }
    let twice = format!(r#"{same}}}, {{"topic": "O", {same}"#);
    assert_eq!(difference(&twice).unwrap(), "expected 2 records, got 1");
}

#[test]
fn files_may_have_comments_a_byte_order_mark_and_unknown_fields() {
    let input = "\u{feff}// The input.\r\n{\"x\": 1, \"inputs\": [/* \" */ {\"topic\": \"s\", \"key\": \"//\\\"\", \"value\": null}]}";
    let output = r#"{"outputs": [{"topic": "O", "key": "//\"", "value": null, "note": "/*"}]} // The end."#;
    assert_eq!(run(&format!("\u{feff}-- A copy.\r\n{COPY}"), input, output), Ok(1));
    assert_eq!(run("", r#"{"inputs": []}"#, r#"{"outputs": []}"#), Ok(0));
}

#[test]
fn an_invalid_file_is_named_with_the_reason() {
    let none = r#"{"outputs": []}"#;
    let input = |text: &str| run(COPY, text, none).unwrap_err().to_string();
    assert!(input("{\n\"inputs\": [}").ends_with("line 2 column 12"));
    assert_eq!(input(none), "invalid input: expected an object with the list \"inputs\"");
    assert!(input(r#"{"inputs": [{"topic": "s"}]}"#).contains("inputs[0]: \"value\" is missing"));
    assert!(input(&format!("{{\"inputs\": {}{}}}", "[".repeat(1000), "]".repeat(1000))).contains("nested"));
    assert!(matches!(run(COPY, INPUT, INPUT), Err(Failure::Output(_))));
    let error = run(&COPY.replace("JSON", "AVRO"), &INPUT.replace("0.1", "\"x\""), none).unwrap_err();
    assert!(error.to_string().contains("inputs[0]: the value cannot be written as AVRO: field F"), "{error}");
}

#[test]
fn a_case_fails_unless_its_expectation_holds() {
    let wrong = [
        "? 1 + 1 => 3",
        "? 1 + 1 => 2 :: BIGINT",
        "? 1 + 1 => rejected: a",
        "? 1 + TRUE => rejected: another reason",
        "DROP STREAM a;\nDROP STREAM a;\nrejected: a",
        "< UNKNOWN",
        "failed: a",
    ];
    for lines in wrong {
        assert!(cases::parse(&format!("== a\n{lines}")).unwrap()[0].run().is_err(), "{lines}");
    }
    assert_eq!(cases::parse("== a\nSHOW STREAMS;").unwrap_err(), "line 1: the case expects nothing");
}

#[test]
fn an_invalid_schema_rejects_only_the_statements_that_use_it() {
    let (input, none) = (r#"{"topics": [{"name": "s", "valueSchema": "integer"}]}"#, r#"{"outputs": []}"#);
    assert_eq!(run(COPY, input, none), Ok(0));
    let error = run(&COPY.replace("JSON", "AVRO"), input, none).unwrap_err();
    assert!(error.to_string().contains("s-value in the input file: invalid AVRO schema"), "{error}");
}
