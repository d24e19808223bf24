//! Scripts and variables.

use crate::*;

#[test]
fn a_script_is_split_outside_strings_and_comments() {
    let script = "\u{feff}-- a;\r\nSET 'a;\r\n'='`';; /* ; */ SHOW\r\nTYPES; -- end";
    let statements = split(script).unwrap();
    let found: Vec<_> = statements.iter().map(|it| (it.text.as_str(), it.line, it.column)).collect();
    assert_eq!(found, [("SET 'a;\n'='`';", 2, 1), ("SHOW\nTYPES;", 3, 17)]);
}

#[test]
fn errors_are_located_in_the_script() {
    let error = split("SHOW TYPES;\n\n  SHOW TYPES; SHOW TOPIX;").unwrap()[2].parse(&()).unwrap_err();
    let location = error.location().unwrap();
    assert_eq!((location.line, location.column, error.hint()), (3, 20, Some("Did you mean TOPICS?")));
}

#[test]
fn incomplete_input_is_recognized() {
    for rest in ["SHOW TYPES", "SET ';", "/* ;", "SELECT `;"] {
        let script = format!("SHOW TYPES; {rest}");
        let (complete, incomplete) = split_partial(&script);
        assert_eq!((complete.len(), incomplete.unwrap().text.as_str()), (1, rest));
        assert!(split(&script).is_err());
    }
}

#[test]
fn variables_cannot_change_the_structure_of_a_statement() {
    let variables =
        Variables::from_iter([("s", "orders"), ("N", "-3"), ("text", "it's; --"), ("word", "select")]);
    let substituted = variables.substitute("SELECT 1-${n}, '${text} $${s} ${none} ${' FROM ${S} -- ${none}");
    assert_eq!(substituted.unwrap(), "SELECT 1- -3, 'it''s; -- ${s} ${none} ${' FROM orders -- ${none}");
    for rejected in ["${text}", "${word}", "${none}"] {
        assert!(variables.substitute(rejected).is_err(), "{rejected}");
    }
}
