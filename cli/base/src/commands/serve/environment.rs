//! Configuration from environment variables, as the images of Apache Kafka and Confluent take it.

use std::collections::BTreeMap;
use std::path::Path;

pub use klamm_cli_common::environment::prefixed;
pub(super) use klamm_cli_common::environment::{Variables, dotted, is_service_link, unescape, variables};

use crate::exit::{Exit, Failure};
use crate::text;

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

/// The content of a file that a variable names. A password may have been given by mistake, so the error leaves the name out.
pub(super) fn read_secret(variable: &str, file: &Path) -> Result<String, Failure> {
    match text::read_to_string(file) {
        Ok(text) => Ok(text.trim_end_matches(['\r', '\n']).to_owned()),
        Err(error) => {
            Err(Failure::new(Exit::Usage, format!("cannot read the file named by {variable}"), error))
        }
    }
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
