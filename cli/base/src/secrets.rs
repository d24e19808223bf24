//! Which parts of a configuration may be printed.
//!
//! A missing backslash turns the rest of a JAAS text or of a PEM key into lines of their own, which are then read as keys and values.
//! So the value of an unknown key is never shown, and an unknown key is shown only if it looks like a key.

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

/// A key as it may be printed.
pub fn shown_key(key: &str, is_known: bool) -> String {
    let is_plain =
        key.chars().all(|character| character.is_ascii_alphanumeric() || "._-".contains(character));
    let is_dotted = key.contains('.') && key.starts_with(|first: char| first.is_ascii_alphabetic());
    if is_known || is_plain && is_dotted { key.to_owned() } else { HIDDEN.to_owned() }
}

/// The value of a key as it may be printed.
pub fn shown_value(key: &str, value: &str, is_known: bool) -> String {
    let key = key.to_lowercase();
    let is_secret = SECRET_WORDS.iter().any(|word| key.contains(word)) || contains_secret(value);
    if is_known && !is_secret { without_url_credentials(value) } else { HIDDEN.to_owned() }
}

/// Whether a value has swallowed a secret, as happens after a backslash too many.
pub fn contains_secret(value: &str) -> bool {
    let lower = value.to_lowercase();
    let assigns = |word: &&str| {
        lower
            .match_indices(*word)
            .any(|(at, _)| lower[at..].split(',').next().is_some_and(|rest| rest.contains('=')))
    };
    SECRET_WORDS.iter().chain(&["user_"]).any(assigns)
        || value.contains("PRIVATE KEY")
        || value.contains("LoginModule")
}

/// Hides the user, the password and the query of a URL.
fn without_url_credentials(value: &str) -> String {
    let Some((scheme, rest)) =
        value.split_once("://").filter(|(scheme, _)| scheme.to_lowercase().starts_with("http"))
    else {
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
            ("ssl.keystore.pasword", "hush", false),
            ("num.partitions", "3ssl.key.password=hush", true),
            ("sasl.oauthbearer.token.endpoint.url", "https://id:hush@example.test/token?key=hush", true),
        ] {
            let line = format!("{}={}", shown_key(key, is_known), shown_value(key, value, is_known));
            assert!(!line.contains("hush"), "{line}");
        }
        assert_eq!(shown_value("log.dirs", "/secrets/a,/b", true), "/secrets/a,/b");
        assert_eq!(shown_key("no.such.key", false), "no.such.key");
    }
}
