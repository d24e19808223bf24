//! What the parser accepts and rejects, and how it is printed.

use crate::*;

pub(super) const STATEMENTS: &str = include_str!("statements.sql");

pub(super) fn assert_round_trip(statement: &Statement) {
    let printed = statement.to_string();
    assert_eq!(parse_statement(&printed, &()).as_ref(), Ok(statement), "{printed}");
}

fn rejection(text: &str) -> String {
    StatementText::new(text).parse(&()).expect_err(text).to_string()
}

#[test]
fn every_statement_prints_as_sql_that_parses_to_the_same_tree() {
    for text in split(STATEMENTS).unwrap() {
        assert_round_trip(&text.parse(&()).unwrap_or_else(|error| panic!("{error}")));
    }
}

#[test]
fn operators_bind_in_the_documented_order() {
    for (text, canonical) in [
        ("a or b and not c = d", "(A OR (B AND (NOT (C = D))))"),
        ("a || b + c * -d[1]->e < f", "(CONCAT(A, (B + (C * -D[1]->E))) < F)"),
        ("a - b - c / d % e", "((A - B) - ((C / D) % E))"),
        ("a between 1 and 2 and b and c", "((A BETWEEN 1 AND 2) AND B AND C)"),
        ("not a is null or not not b", "((NOT (A IS NULL)) OR (NOT (NOT B)))"),
        ("1-1", "(1 - 1)"),
        ("`a b`.\"select\" != 1a", "(`a b`.`select` <> `1A`)"),
    ] {
        assert_eq!(parse_expression(text).unwrap().to_string(), canonical);
    }
}

#[test]
fn literals_have_the_narrowest_type() {
    for (text, ty) in [
        ("-2147483648", "INTEGER"),
        ("2147483648", "BIGINT"),
        ("2.50", "DECIMAL(3, 2)"),
        (".5", "DECIMAL(2, 1)"),
        ("-0.005", "DECIMAL(4, 3)"),
        ("0.0", "DECIMAL(2, 1)"),
        ("10.", "DECIMAL(2, 0)"),
        ("2e0", "DOUBLE"),
    ] {
        assert_eq!(
            parse_expression(text).unwrap().as_literal().unwrap().ty().unwrap().to_string(),
            ty,
            "{text}"
        );
    }
    assert_ne!(parse_expression("1.0"), parse_expression("1.00"));
}

#[test]
fn an_error_shows_the_position_and_a_suggestion() {
    let expected = "line 2:10: Syntax error: expected ',' or FROM, found 's'\n    b FORM s;\n           ^\nHint: Did you mean FROM?";
    assert_eq!(rejection("SELECT a,\n  b FORM s;"), expected);
}

#[test]
fn malformed_statements_are_rejected_with_the_cause() {
    for (text, cause) in [
        ("SELCT * FROM s", "Did you mean SELECT?"),
        ("SELECT * FROM s EMIT CHANGE;", "Did you mean CHANGES?"),
        ("SELECT size FROM s", "SIZE is a reserved word"),
        ("SELECT a = b = c FROM s", "found '='"),
        ("SELECT NOT a = b = c FROM s", "found '='"),
        ("SELECT a AND b = c = d FROM s", "found '='"),
        ("SELECT 9223372036854775808 FROM s", "overflows BIGINT"),
        ("SELECT 1e999 FROM s", "overflows DOUBLE"),
        ("SELECT 'a FROM s", "unterminated string"),
        ("SELECT a FROM (SELECT a FROM s)", "Subqueries"),
        ("SELECT CASE a WHEN 1 THEN 2 END FROM s", "in full"),
        ("SELECT f(a, x => g(x, x => 1)) FROM s", "already in use"),
        ("SELECT STRUCT(a := 1, A := 2) FROM s", "Duplicate field name"),
        ("SELECT a LIKE 'a' ESCAPE 'ab' FROM s", "one character"),
        ("SELECT a->*->b FROM s", "found '->'"),
        ("SELECT a FROM s GROUP BY a, A", "Duplicate GROUP BY"),
        ("SELECT a FROM s LIMIT -1", "not negative"),
        ("SELECT a FROM s WINDOW TUMBLING (SIZE 1 WEEK)", "HOURS or DAYS"),
        ("CREATE STREAM s (a STRNG)", "Did you mean STRING?"),
        ("CREATE STREAM s (a DECIMAL(1, 2))", ">= scale"),
        ("CREATE STREAM s (a DECIMAL)", "precision and the scale"),
        ("CREATE STREAM `a/b` (a INT)", "Source names"),
        ("CREATE STREAM s WITH (a = 1, 'a' = 2)", "Duplicate property"),
        ("INSERT INTO s (a, b) VALUES (1)", "Expected 2 values"),
    ] {
        let error = rejection(text);
        assert!(error.contains(cause), "{text}: {error}");
    }
}

#[test]
fn rewriting_replaces_the_outermost_match_and_leaves_lambda_variables() {
    let (sum, expr) =
        (parse_expression("x + 1").unwrap(), parse_expression("f((X+1) * 2, x => x + 1)").unwrap());
    let rewritten = expr.rewrite(|it| (*it == sum).then(|| Expr::column("K")));
    assert_eq!(rewritten.to_string(), "F((K * 2), (X) => (X + 1))");
    assert_eq!(expr.descendants().filter_map(Expr::as_column).count(), 1);
}
