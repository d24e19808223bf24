//! Mutated statements never cause a panic, and those that parse round-trip. `PROPTEST_CASES` raises the number of cases.

use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};

use super::grammar::{STATEMENTS, assert_round_trip};
use crate::lexer::Lexer;
use crate::*;

const ODD_TOKENS: &[&str] =
    &["'", "`", "\"", "/*", "--", "${v}", "'${v}'", "${", "é", "\u{feff}", "\0", "\r", "1e", "``"];

#[test]
fn mutated_statements_are_rejected_or_round_trip() {
    let statements = split(STATEMENTS).unwrap();
    let pool: Vec<_> = Lexer::new(STATEMENTS)
        .map(|it| it.text)
        .chain(ODD_TOKENS.iter().copied())
        .chain(keywords())
        .collect();
    let variables = Variables::from_iter([("v", "-1")]);
    let cases = std::env::var("PROPTEST_CASES").map_or(3_000, |cases| cases.parse().unwrap());
    let config = Config { cases, failure_persistence: None, ..Config::default() };
    let mut runner = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::XorShift));
    let edits = prop::collection::vec((0..4, any::<Index>(), any::<Index>()), 1..3);
    let result = runner.run(&(any::<Index>(), edits), |(statement, edits)| {
        let mut tokens: Vec<_> = Lexer::new(&statement.get(&statements).text).map(|it| it.text).collect();
        let mut separator = " ";
        for (edit, position, token) in edits {
            let position = position.index(tokens.len());
            match edit {
                0 => tokens.insert(position, *token.get(&pool)),
                1 => tokens[position] = *token.get(&pool),
                2 => tokens[position] = "",
                _ => separator = "",
            }
        }
        let (complete, incomplete) = split_partial(&tokens.join(separator));
        for text in complete.iter().chain(&incomplete) {
            match text.substitute(&variables).and_then(|text| text.parse(&())) {
                Ok(statement) => assert_round_trip(&statement),
                Err(error) => prop_assert!(error.location().is_some(), "{error}"),
            }
        }
        Ok(())
    });
    result.unwrap();
}
