//! Statements, applied to a catalog.

use proptest::prelude::*;
use proptest::sample::{Index, select};

use super::{Context, SqlMode, Statement};
use crate::mysql::catalog::Catalog;
use crate::mysql::definition::Literal;

/// Types with their attributes, and how [`columns`] shows them.
const TYPES: &[(&str, &str)] = &[
    ("int", "INT?"),
    ("BIGINT(20) unsigned NOT NULL DEFAULT -0 COMMENT 'null, first)'", "BIGINT UNSIGNED=-0"),
    ("Numeric(7, 2) DEFAULT .5 CHECK (a IS NOT NULL)", "NUMERIC?=.5"),
    (
        "character varying(9) COLLATE latin1_bin DEFAULT _utf8'it''s' ' a\\,'",
        "CHARACTER VARYING/latin1?=it's a,",
    ),
    ("text /*!80023 INVISIBLE NOT NULL */ DEFAULT (concat('a', ')'))", "TEXT/utf8mb4"),
    ("char(3) CHARSET binary REFERENCES first (a) ON DELETE SET NULL NOT NULL", "BINARY"),
    ("set('a,', \"b\") GENERATED ALWAYS AS (if(a, NULL, 1)) STORED", "SET/utf8mb4?"),
    ("datetime(3) DEFAULT NOW(3) ON UPDATE NOW(3)", "DATETIME?=1970-01-01 00:00:00"),
];
const SPACES: &[&str] = &[" ", "\n\t", " /* , `'DROP a */ ", " -- ') \n", "#(\n"];
const FRAGMENTS: &[&str] = &[
    "CREATE TABLE t",
    "ALTER TABLE t",
    "ADD",
    "DROP",
    "CHANGE a",
    "RENAME",
    "COLUMN",
    "KEY",
    "a",
    "INT",
    "ENUM",
    "DEFAULT",
    "AFTER",
    "CHARSET",
    "(",
    ")",
    ",",
    ".",
    "'",
    "`",
    "\\",
    "/*!",
    "*/",
    "0x",
    "x'é",
    "1e",
    "9999999999",
    "é",
];

fn run(statements: &[&str], sql_mode: u64) -> Catalog {
    let context = Context { database: "d".into(), sql_mode: SqlMode(sql_mode), server_charset: None };
    let mut catalog = Catalog::new(false, "utf8mb4".into());
    for sql in statements {
        catalog.apply(catalog.parse(sql, &context).unwrap_or(Statement::Other), &context);
    }
    catalog
}

/// Each column of `d.t` as its name and `TYPE[/CHARSET][?][=DEFAULT]`.
fn columns(catalog: &Catalog) -> Vec<(String, String)> {
    let table = catalog.table(&catalog.id("d", "t")).unwrap();
    let shown = table.columns.iter().map(|column| {
        let charset = column.charset.as_ref().map(|name| format!("/{name}")).unwrap_or_default();
        let default =
            if let Some(Literal::Text(text)) = &column.default { format!("={text}") } else { String::new() };
        (
            column.name.to_string(),
            format!("{}{charset}{}{default}", column.type_name(), if column.is_optional { "?" } else { "" }),
        )
    });
    shown.collect()
}

fn summary(catalog: &Catalog) -> String {
    let table = match catalog.table(&catalog.id("d", "t")) {
        Ok(table) => table,
        Err(reason) => return reason.to_string(),
    };
    let columns: Vec<_> = columns(catalog).into_iter().map(|(name, kind)| format!("{name} {kind}")).collect();
    format!("{}; {}", columns.join(", "), table.key.join(" "))
}

#[test]
fn statements_have_the_effect_that_they_have_on_the_server() {
    for (statements, expected) in [
        (&["ALTER TABLE t CHANGE a b TEXT, CHANGE b a INT"][..], "b TEXT/utf8mb4, a INT?; b"),
        (&["ALTER TABLE d.t ADD b DATE FIRST, DROP b, ALGORITHM=INSTANT"], "b DATE?, a INT; a"),
        (
            &["ALTER TABLE t ADD (c BOOL, UNIQUE KEY (c)), DROP PRIMARY KEY"],
            "a INT, b CHAR/utf8mb4?, c BOOL?; ",
        ),
        (
            &["ALTER TABLE t ADD c TEXT, CHARSET=ascii PARTITION BY KEY (a)"],
            "a INT, b CHAR/utf8mb4?, c TEXT/ascii?; a",
        ),
        (&["ALTER TABLE t CONVERT TO CHARACTER SET latin1 COLLATE latin1_bin"], "a INT, b CHAR/latin1?; a"),
        (
            &["ALTER TABLE t DROP PARTITION a, b", "CREATE TABLE IF NOT EXISTS t (c INT)"],
            "a INT, b CHAR/utf8mb4?; a",
        ),
        (
            &["DROP INDEX `PRIMARY` ON t", "CREATE UNIQUE INDEX i USING BTREE ON t (A DESC)"],
            "a INT, b CHAR/utf8mb4?; a",
        ),
        (
            &["CREATE TABLE 1g (LIKE t)", "ALTER TABLE d.1g DROP b", "RENAME TABLE t TO o, 1g TO t"],
            "a INT; a",
        ),
        (
            &["DROP SCHEMA d", "CREATE DATABASE d COLLATE ucs2_bin", "CREATE TABLE t (c TEXT)"],
            "c TEXT/ucs2?; ",
        ),
        (&["DROP TEMPORARY TABLE t", "ALTER TABLE t RENAME u"], "the schema history has no table d.t"),
        (&["ALTER TABLE t DROP c"], "a statement does not fit the schema history (it has no column c)"),
        (&["ALTER TABLE t ADD c MONEY"], "a statement cannot be parsed (the column c has an unknown type)"),
    ] {
        let all = [&["CREATE TABLE t (a INT, b CHAR, CONSTRAINT p PRIMARY KEY (a))"], statements].concat();
        assert_eq!(summary(&run(&all, 0)), expected, "{statements:?}");
    }
}

#[test]
fn the_sql_mode_changes_quotes_escapes_and_real() {
    let catalog = run(&[r#"CREATE TABLE "t" ("a\" CHAR DEFAULT '\', b REAL)"#], 1 << 20 | 1 << 2 | 1);
    assert_eq!(summary(&catalog), r"a\ CHAR/utf8mb4?=\, b REAL?; ");
}

proptest! {
    #![proptest_config(crate::testing::cases(150))]

    #[test]
    fn alterations_agree_with_a_list_of_columns(
        steps in prop::collection::vec((0..4, "[a`'\"\\\\;,()# é-]{0,4}", select(TYPES), any::<(Index, Index)>()), 0..8),
        space in select(SPACES),
    ) {
        let quote = |name: &str| format!("`{}`", name.replace('`', "``"));
        let mut model = vec![("first".to_owned(), "INT?".to_owned())];
        let mut statements = vec!["CREATE TABLE t (first INT)".to_owned()];
        for (number, (action, name, (kind, shown), (from, to))) in steps.into_iter().enumerate() {
            let (name, from) = (format!("{name}{number}"), from.index(model.len()));
            let old = quote(&model[from].0);
            let mut words = match action {
                0 if model.len() > 1 => vec!["DROP".into(), quote(&model.remove(from).0)],
                1 => {
                    model[from].0.clone_from(&name);
                    vec!["rename".into(), "column".into(), old, "to".into(), quote(&name)]
                }
                2 => vec!["CHANGE".into(), quote(&model.remove(from).0), quote(&name), kind.into()],
                _ => vec!["ADD".into(), "COLUMN".into(), quote(&name), kind.into()],
            };
            if matches!(words[0].as_str(), "CHANGE" | "ADD") {
                let to = to.index(model.len() + 1);
                words.push(to.checked_sub(1).map_or("FIRST".into(), |at| format!("AFTER {}", quote(&model[at].0))));
                model.insert(to, (name, shown.into()));
            }
            statements.push(format!("{space}ALTER{space}TABLE `d`.t {}{space}", words.join(space)));
        }
        prop_assert_eq!(columns(&run(&statements.iter().map(String::as_str).collect::<Vec<_>>(), 0)), model);
    }

    #[test]
    fn any_text_leaves_other_tables_alone(fragments in prop::collection::vec(select(FRAGMENTS), 0..12), space in "[ ]?") {
        let catalog = run(&["CREATE TABLE t (a INT)", "CREATE TABLE u (a INT)", &fragments.join(&space)], 0);
        prop_assert_eq!(catalog.table(&catalog.id("d", "u")).unwrap().columns.len(), 1);
    }
}
