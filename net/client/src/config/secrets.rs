//! Which parts of a configuration may be printed.
//!
//! A missing backslash turns the rest of a JAAS text or of a PEM key into lines of their own, which are then read as keys and values.
//! So the value of an unknown key is never shown, and an unknown key is shown only if it looks like a key.

use crate::config::SettingsError;
use crate::config::properties::Properties;

/// What is printed in place of a secret.
pub const HIDDEN: &str = "(hidden)";

/// Parts of the names of keys that hold secrets.
const SECRET_WORDS: [&str; 9] = [
    "password",
    "passwd",
    "secret",
    "jaas.config",
    "keystore.key",
    "passphrase",
    "credential",
    "master.key",
    "user.info",
];

/// Ends of keys that must not become part of another key's value.
const SWALLOWED: [&str; 12] = [
    ".password=",
    ".passphrase=",
    ".secret=",
    ".secret.key=",
    ".keystore.key=",
    "sasl.jaas.config=",
    "authorizer.class.name=",
    "security.protocol=",
    "security.protocol.map=",
    "ssl.client.auth=",
    "ssl.truststore.location=",
    "sasl.oauthbearer.",
];

/// A key as it may be printed. An unknown key may be part of a password if it has no value, or if the value looks like the rest
/// of a JAAS text.
pub fn shown_key(key: &str, value: &str, is_known: bool) -> String {
    let value = value.trim_end();
    let is_fragment = value.is_empty()
        || value.matches('"').count() % 2 == 1
        || value.ends_with(';') && !value.contains('=');
    if is_known || looks_like_key(key) && !is_fragment { key.to_owned() } else { HIDDEN.to_owned() }
}

/// The value of a key as it may be printed.
pub fn shown_value(key: &str, value: &str, is_known: bool) -> String {
    if is_known && is_public(key, value) { without_url_credentials(value) } else { HIDDEN.to_owned() }
}

/// Whether nothing suggests that a value is a secret.
pub fn is_public(key: &str, value: &str) -> bool {
    let lower = key.to_lowercase();
    let is_parameter =
        lower.starts_with("config.providers.") && lower.contains(".param.") && !lower.contains(".allow");
    let is_secret =
        is_parameter || SECRET_WORDS.iter().any(|word| lower.contains(word)) || is_misplaced(key, value);
    (looks_like_key(key) || ["acks", "listeners", "retries"].contains(&key)) && !is_secret
}

/// Refuses a value that contains another setting, as happens after a backslash too many. That setting would be ignored, and an
/// error about the value would print it.
///
/// # Errors
/// The key of such a value.
pub fn check_swallowed(properties: &Properties) -> Result<(), SettingsError> {
    let Some(entry) = properties.entries().iter().find(|entry| is_misplaced(&entry.key, &entry.value)) else {
        return Ok(());
    };
    let key = shown_key(&entry.key, &entry.value, entry.key == "listeners");
    let place = if entry.line == 0 { String::new() } else { format!("line {}: ", entry.line) };
    let why = format!("{place}the value of {key} contains another setting or a secret");
    Err(SettingsError::invalid(format!("cannot use {}", properties.name()), why)
        .next("check for a backslash at the end of the line"))
}

fn is_misplaced(key: &str, value: &str) -> bool {
    let (key, text) = (key.to_lowercase(), value.to_lowercase().replace([' ', '\t'], ""));
    // JAAS options are named like keys, and the parser reports anything after the final semicolon.
    let is_jaas = key.contains("jaas") || key.starts_with("user_");
    let is_key = text.contains("privatekey-----") && !key.contains("key") && !key.contains("certificate");
    let is_location =
        text.contains("privatekey-----") && (key.ends_with(".location") || key.ends_with(".file"));
    let is_module = text.contains("loginmodule") && text.contains('=');
    !is_jaas && (is_key || is_location || is_module || SWALLOWED.iter().any(|end| text.contains(end)))
}

fn looks_like_key(key: &str) -> bool {
    key.contains('.')
        && key.starts_with(|first: char| first.is_ascii_alphabetic())
        && !key.starts_with("user_")
        && key.chars().all(|character| character.is_ascii_alphanumeric() || "._-".contains(character))
}

/// Hides the user, the password and the query of a URL.
fn without_url_credentials(value: &str) -> String {
    let Some((scheme, rest)) = value.split_once("://") else {
        return value.to_owned();
    };
    let rest =
        rest.rsplit_once('@').map_or_else(|| rest.to_owned(), |(_, place)| format!("{HIDDEN}@{place}"));
    match rest.split_once('?') {
        Some((place, _)) => format!("{scheme}://{place}?{HIDDEN}"),
        None => format!("{scheme}://{rest}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: no form of a secret is printed, and ordinary settings are.
    #[test]
    fn secrets_are_hidden_wherever_they_end_up() {
        for (key, value, is_known) in [
            ("ssl.key.password", "hush", true),
            ("user_shop", "\"hush\";", false),
            ("\"hush\";", "", false),
            ("MIIEvhush", "", false),
            ("my.hush", "", false),
            ("my.hush", "word\";", false),
            ("my.hush", "word\" user_other=\"x\";", false),
            ("ssl.keystore.pasword", "hush", false),
            ("num.partitions", "3ssl.key.password=hush", true),
            ("sasl.oauthbearer.token.endpoint.url", "https://id:hush@example.test/token?key=hush", true),
        ] {
            let line = format!("{}={}", shown_key(key, value, is_known), shown_value(key, value, is_known));
            assert!(!line.contains("hush"), "{line}");
        }
        assert_eq!(klamm_common::security::jaas::shown_class("my.hush"), HIDDEN);
        assert_eq!(shown_value("log.dirs", "/secrets/a,/b", true), "/secrets/a,/b");
        assert_eq!(shown_key("no.such.key", "1", false), "no.such.key");
    }
}
