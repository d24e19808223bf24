use super::*;
use crate::testing::config;

fn parse(pairs: &[(&str, &str)]) -> Result<Settings, ConfigError> {
    let base =
        [("database.hostname", "h"), ("database.user", "u"), ("database.dbname", "d"), ("topic.prefix", "p")];
    Settings::parse(&config(&[&base, pairs].concat()), &Access::default())
}

pub(super) fn settings(pairs: &[(&str, &str)]) -> Settings {
    parse(pairs).unwrap()
}

#[test]
fn a_key_that_would_be_ignored_is_refused_by_name() {
    let refused = [
        ("plugin.name", "wal2json"),
        ("slot.name", "a; DROP"),
        ("publication.name", "a\0b"),
        ("database.sslfactory", "com.example.Factory"),
        ("driver.gssEncMode", "require"),
        ("slot.stream.params", "a=b"),
        ("unavailable.value.placeholder", "hex:0"),
    ];
    for (key, value) in refused {
        assert_eq!(parse(&[(key, value)]).unwrap_err().key, key);
    }
}

#[test]
fn settings_do_not_show_passwords() {
    let settings = settings(&[
        ("database.password", "secret"),
        ("database.sslpassword", "secret"),
        ("database.history", "x"),
    ]);
    assert!(!format!("{settings:?}").contains("secret"));
}
