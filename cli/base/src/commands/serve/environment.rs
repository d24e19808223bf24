//! Configuration from environment variables, as the images of Apache Kafka and Confluent take it.

use std::collections::BTreeMap;
use std::path::Path;

use klamm_core::properties::parse;

use crate::exit::{Exit, Failure};
use crate::text;

/// Environment variables by name. Values may be passwords.
pub(super) type Variables = BTreeMap<String, String>;

/// Variables of Kafka's scripts and images that are not keys. Those ending in `_OPTS` are not either.
///
/// Kafka: `KafkaDockerWrapper.ExcludeServerPropsEnv`.
const NO_KEYS: [&str; 9] = [
    "KAFKA_DEBUG",
    "KAFKA_HOME",
    "KAFKA_JMX_HOSTNAME",
    "KAFKA_JMX_PORT",
    "KAFKA_LOG4J_LOGGERS",
    "KAFKA_LOG4J_ROOT_LOGLEVEL",
    "KAFKA_SSL_SECRETS_DIR",
    "KAFKA_TOOLS_LOG4J_LOGLEVEL",
    "KAFKA_VERSION",
];

/// Where these images have stores, and files with the passwords of stores.
const SECRETS: &str = "etc/kafka/secrets";
/// Variables that name a store there, with its key.
const STORES: [(&str, &str); 2] = [
    ("KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location"),
    ("KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location"),
];
/// Variables that name a file there with the value of a key.
const PASSWORDS: [(&str, &str); 3] = [
    ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password"),
    ("KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password"),
    ("KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password"),
];

/// The variables of this process. A value that is not UTF-8 is read as ISO-8859-1, like a file. The carriage return that an
/// environment file with CRLF line ends leaves is dropped.
pub(super) fn variables() -> Variables {
    let decoded =
        |text: std::ffi::OsString| text::decode(text.as_encoded_bytes()).trim_end_matches('\r').to_owned();
    std::env::vars_os().map(|(name, value)| (decoded(name), decoded(value))).collect()
}

/// The keys that variables stand for: `KAFKA_NODE_ID` is `node.id`, and `CLUSTER_ID` is `cluster.id`. `root` is the root directory.
///
/// # Errors
/// A file with a password cannot be read, or a value has a malformed escape.
pub(super) fn entries(variables: &Variables, root: &Path) -> Result<BTreeMap<String, String>, Failure> {
    let mut entries = BTreeMap::new();
    for (name, value) in variables {
        if let Some(key) = key_of(name).filter(|_| !is_service_link(name, value)) {
            entries.insert(key, unescape(name, value)?);
        }
    }
    // These override the plain variables, as in the images.
    let secrets = root.join(SECRETS);
    let given = |name: &str| variables.get(name).filter(|value| !value.is_empty());
    for (name, key) in STORES {
        entries.extend(given(name).map(|file| (key.to_owned(), secrets.join(file).display().to_string())));
    }
    for (name, key) in PASSWORDS {
        let Some(file) = given(name) else { continue };
        entries.insert(key.to_owned(), unescape(name, &read_secret(name, &secrets.join(file))?)?);
    }
    entries.retain(|key, value| key != "cluster.id" || !value.is_empty());
    Ok(entries)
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

/// The content of a file that a variable names. A password may have been given by mistake, so the error leaves the name out.
pub(super) fn read_secret(variable: &str, file: &Path) -> Result<String, Failure> {
    match text::read_to_string(file) {
        Ok(text) => Ok(text.trim_end_matches(['\r', '\n']).to_owned()),
        Err(error) => {
            Err(Failure::new(Exit::Usage, format!("cannot read the file named by {variable}"), error))
        }
    }
}

/// The images write variables into a properties file as they are, so its escapes and line continuations apply. A line end without
/// a backslash would cut the value short there; here it is kept.
pub(super) fn unescape(variable: &str, value: &str) -> Result<String, Failure> {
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

/// The key of a variable, if it stands for one.
pub(super) fn key_of(variable: &str) -> Option<String> {
    if variable == "CLUSTER_ID" {
        return Some("cluster.id".to_owned());
    }
    let names_file = STORES.iter().chain(&PASSWORDS).any(|(name, _)| *name == variable);
    let is_key = !names_file && !NO_KEYS.contains(&variable) && !variable.ends_with("_OPTS");
    variable.strip_prefix("KAFKA_").filter(|_| is_key).map(dotted)
}

/// `_` is a dot, `__` an underscore, `___` a dash.
///
/// Kafka: `KafkaDockerWrapper.getServerConfigsFromEnv`.
pub(super) fn dotted(name: &str) -> String {
    name.to_lowercase().replace('_', ".").replace("...", "-").replace("..", "_")
}

/// Whether Kubernetes has set a variable for a service whose name starts with `kafka`.
pub(super) fn is_service_link(name: &str, value: &str) -> bool {
    name.ends_with("_SERVICE_HOST")
        || name.contains("_SERVICE_PORT")
        || name.contains("_PORT") && (name.contains("_TCP_") || value.starts_with("tcp://"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: compose files for Kafka's image mean the same here. Source: Kafka's `KafkaDockerWrapperTest`.
    #[test]
    fn variables_stand_for_keys() {
        for (variable, key) in [
            ("KAFKA_LISTENERS", Some("listeners")),
            ("KAFKA_LOG_DIRS", Some("log.dirs")),
            ("KAFKA_TOKEN___ONE__TWO_THREE", Some("token-one_two.three")),
            ("CLUSTER_ID", Some("cluster.id")),
            ("KAFKA_HEAP_OPTS", None),
            ("LISTENERS", None),
        ] {
            assert_eq!(key_of(variable).as_deref(), key, "{variable}");
        }
    }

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

    /// Goal: stores and their passwords are found where compose files for Kafka's image put them. Source: `docker/examples` of Kafka.
    #[test]
    fn stores_lie_among_the_secrets() {
        let root = tempfile::tempdir().expect("a directory");
        let secrets = root.path().join(SECRETS);
        std::fs::create_dir_all(&secrets).expect("a directory");
        std::fs::write(secrets.join("creds"), "hush\n").expect("a file");
        let read = |variables: &[(&str, &str)]| {
            let variables = variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
            entries(&variables.collect(), root.path())
        };
        let entries = read(&[
            ("KAFKA_SSL_KEYSTORE_FILENAME", "kafka01.jks"),
            ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "creds"),
            ("KAFKA_TLS_PORT_9093_TCP_ADDR", "10.0.0.1"),
        ])
        .expect("files");
        let pairs: Vec<(&str, &str)> = entries.iter().map(|(key, value)| (&**key, &**value)).collect();
        let store = secrets.join("kafka01.jks").display().to_string();
        assert_eq!(pairs, [("ssl.keystore.location", &*store), ("ssl.keystore.password", "hush")]);
        assert!(
            !read(&[("KAFKA_SSL_KEY_CREDENTIALS", "hush")])
                .expect_err("no file")
                .to_string()
                .contains("hush")
        );
    }
}
