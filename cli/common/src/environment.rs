//! Environment variables as settings, by the rules of the images of Apache Kafka and Confluent.

use std::collections::BTreeMap;

use klamm_common::properties::parse;

use crate::exit::{Exit, Failure};
use crate::text;

/// Environment variables by name. Values may be passwords.
pub type Variables = BTreeMap<String, String>;

/// The variables of this process. A value that is not UTF-8 is read as ISO-8859-1, like a file. The carriage return that an
/// environment file with CRLF line ends leaves is dropped.
pub fn variables() -> Variables {
    let decoded =
        |text: std::ffi::OsString| text::decode(text.as_encoded_bytes()).trim_end_matches('\r').to_owned();
    std::env::vars_os().map(|(name, value)| (decoded(name), decoded(value))).collect()
}

/// The keys that the variables of a service's image stand for: with the prefix `CONNECT_`, `CONNECT_GROUP_ID` is `group.id`.
///
/// # Errors
/// A value has a malformed escape.
pub fn prefixed(prefix: &str) -> Result<BTreeMap<String, String>, Failure> {
    let mut entries = BTreeMap::new();
    for (name, value) in variables() {
        let Some(rest) = name.strip_prefix(prefix) else { continue };
        let is_for_java = rest == "OPTS"
            || rest.ends_with("_OPTS")
            || rest.starts_with("JMX_")
            || rest.starts_with("LOG4J_");
        if !is_for_java && !is_service_link(&name, &value) {
            entries.insert(dotted(rest), unescape(&name, &value)?);
        }
    }
    Ok(entries)
}

/// The images write variables into a properties file as they are, so its escapes and line continuations apply. A line end without
/// a backslash would cut the value short there; here it is kept.
pub fn unescape(variable: &str, value: &str) -> Result<String, Failure> {
    let mut text = String::from("key=");
    for line in value.replace("\r\n", "\n").split(['\n', '\r']) {
        let is_continued = (line.len() - line.trim_end_matches('\\').len()) % 2 == 1;
        text.extend([line, if is_continued { "\n" } else { "\\n\\\n" }]);
    }
    let Ok(mut entries) = parse(&text) else {
        let why = "`\\u` is not followed by four hexadecimal digits";
        return Err(Failure::new(Exit::Usage, format!("cannot use {variable}"), why)
            .next("write a literal backslash as `\\\\`"));
    };
    let value = entries.pop().map(|entry| entry.value).unwrap_or_default();
    Ok(value.trim_matches(|character| character <= ' ').to_owned())
}

/// `_` is a dot, `__` an underscore, `___` a dash.
///
/// Kafka: `KafkaDockerWrapper.getServerConfigsFromEnv`.
pub fn dotted(name: &str) -> String {
    name.to_lowercase().replace('_', ".").replace("...", "-").replace("..", "_")
}

/// Whether Kubernetes has set a variable for a service whose name starts with `kafka`.
pub fn is_service_link(name: &str, value: &str) -> bool {
    name.ends_with("_SERVICE_HOST")
        || name.contains("_SERVICE_PORT")
        || name.contains("_PORT") && (name.contains("_TCP_") || value.starts_with("tcp://"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a value means what it would mean in a properties file, and keeps its other line ends.
    #[test]
    fn escapes_apply() {
        for (value, meaning) in [
            ("a \\\n   b", "a b"),
            ("a\\\\b\\u0041\\n#c", "a\\bA\n#c"),
            ("a\r\n\n#b\n", "a\n\n#b"),
            ("=a\\", "=a"),
            ("", ""),
        ] {
            assert_eq!(unescape("X", value), Ok(meaning.to_owned()), "{value:?}");
        }
        assert!(unescape("X", "C:\\users").is_err());
    }
}
