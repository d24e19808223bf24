//! Configuration from variables of the environment, as Kafka's images take it.

use std::path::Path;

use klamm_core::properties::Property;

use crate::exit::Failure;
use crate::text;

/// Variables of Kafka's scripts and images that are no keys.
///
/// Kafka: `KafkaDockerWrapper.ExcludeServerPropsEnv`.
const NO_KEYS: [&str; 11] = [
    "KAFKA_VERSION",
    "KAFKA_HEAP_OPTS",
    "KAFKA_LOG4J_OPTS",
    "KAFKA_OPTS",
    "KAFKA_JMX_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_LOG4J_ROOT_LOGLEVEL",
    "KAFKA_LOG4J_LOGGERS",
    "KAFKA_TOOLS_LOG4J_LOGLEVEL",
    "KAFKA_JMX_HOSTNAME",
];

/// Where Kafka's images have stores, and files with the passwords of stores.
const SECRETS: &str = "/etc/kafka/secrets";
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

/// The keys that variables stand for, ordered by name: `KAFKA_NODE_ID` is `node.id`, and `CLUSTER_ID` is `cluster.id`.
///
/// # Errors
/// A file with a password cannot be read.
pub(super) fn entries(variables: impl Iterator<Item = (String, String)>) -> Result<Vec<Property>, Failure> {
    entries_with(variables, Path::new(SECRETS))
}

fn entries_with(
    variables: impl Iterator<Item = (String, String)>,
    secrets: &Path,
) -> Result<Vec<Property>, Failure> {
    let mut entries = Vec::new();
    for (name, value) in variables {
        let of =
            |known: &[(&str, &'static str)]| known.iter().find(|(it, _)| *it == name).map(|(_, key)| *key);
        let (key, value) = if let Some(key) = of(&STORES) {
            (key.to_owned(), secrets.join(value).display().to_string())
        } else if let Some(key) = of(&PASSWORDS) {
            (key.to_owned(), text::read(&secrets.join(value))?.trim_end_matches(['\r', '\n']).to_owned())
        } else if let Some(key) = key_of(&name) {
            (key, value)
        } else {
            continue;
        };
        entries.push(Property { key, value, line: 0 });
    }
    entries.sort_by(|one, other| one.key.cmp(&other.key));
    Ok(entries)
}

/// `_` is a dot, `__` an underscore, `___` a dash.
///
/// Kafka: `KafkaDockerWrapper.getServerConfigsFromEnv`.
fn key_of(variable: &str) -> Option<String> {
    if variable == "CLUSTER_ID" {
        return Some("cluster.id".to_owned());
    }
    let name = variable.strip_prefix("KAFKA_").filter(|_| !NO_KEYS.contains(&variable))?;
    Some(name.to_lowercase().replace('_', ".").replace("...", "-").replace("..", "_"))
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
        let read = entries(
            [("KAFKA_NODE_ID", "2"), ("HOME", "/"), ("CLUSTER_ID", "x")]
                .map(|(a, b)| (a.into(), b.into()))
                .into_iter(),
        )
        .expect("no file is needed");
        let read: Vec<(&str, &str)> = read.iter().map(|entry| (&*entry.key, &*entry.value)).collect();
        assert_eq!(read, [("cluster.id", "x"), ("node.id", "2")]);
    }
    /// Goal: stores and their passwords are found where compose files for Kafka's image put them. Source: `docker/examples` of Kafka.
    #[test]
    fn stores_lie_among_the_secrets() {
        let secrets = tempfile::tempdir().expect("a directory");
        std::fs::write(secrets.path().join("creds"), "hush\n").expect("a file");
        let variables =
            [("KAFKA_SSL_KEYSTORE_FILENAME", "kafka01.jks"), ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "creds")];
        let read = |variables: &[(&str, &str)]| {
            let variables = variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
            entries_with(variables, secrets.path())
        };
        let entries = read(&variables).expect("files");
        let pairs: Vec<(&str, &str)> = entries.iter().map(|entry| (&*entry.key, &*entry.value)).collect();
        let store = secrets.path().join("kafka01.jks").display().to_string();
        assert_eq!(pairs, [("ssl.keystore.location", &*store), ("ssl.keystore.password", "hush")]);
        assert!(read(&[("KAFKA_SSL_KEY_CREDENTIALS", "none")]).is_err());
    }
}
