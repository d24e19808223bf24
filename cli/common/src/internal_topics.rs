//! The rule that says which topics are internal.

/// The part of the platform that keeps its own state in this topic, by the names that it uses by default.
pub fn owner(topic: &str) -> Option<&'static str> {
    let starts = |prefixes: &[&str]| prefixes.iter().any(|prefix| topic.starts_with(prefix));
    let ends = |suffixes: &[&str]| suffixes.iter().any(|suffix| topic.ends_with(suffix));
    let names_connect = topic.split(['-', '_', '.']).any(|word| word == "connect");
    let rules = [
        ("the schema registry", topic == "_schemas"),
        (
            "Connect",
            names_connect && ends(&["-configs", "-offsets", "-status", "_configs", "_offsets", "_statuses"]),
        ),
        ("mirroring", starts(&["mm2-"]) && ends(&[".internal"]) || ends(&[".checkpoints.internal"])),
        ("SQL", starts(&["_confluent-ksql-"]) || ends(&["ksql_processing_log"])),
        ("a Klamm service", starts(&["_klamm", "__klamm"])),
        ("the cluster", starts(&["__"])),
    ];
    rules.into_iter().find_map(|(owner, matches)| matches.then_some(owner))
}

#[cfg(test)]
mod tests {
    use super::owner;

    #[test]
    fn similar_names_of_users_are_not_internal() {
        for topic in ["order-status", "connection-status", "schemas", "_drafts", "connect-test"] {
            assert_eq!(owner(topic), None, "{topic}");
        }
        assert_eq!(owner("docker-connect-offsets"), Some("Connect"));
        assert_eq!(owner("default_ksql_processing_log"), Some("SQL"));
    }
}
