//! What Klamm has not got of Kafka's tools, and what does the same.

/// Tools of Kafka 4.3 by name, with what to do instead.
pub const TOOLS: [(&str, &str); 5] = [
    ("kafka-jmx", "Klamm has no JVM; use the /metrics endpoint or `klamm cluster status -o json`"),
    (
        "kafka-metadata-shell",
        "`klamm log dump DATA/__cluster_metadata-0 --records` shows the metadata, and Kafka's shell reads the same files",
    ),
    (
        "kafka-replica-verification",
        "Kafka has deprecated it; `klamm cluster status` shows under-replicated partitions",
    ),
    ("kafka-run-class", "Klamm runs no Java classes; each Kafka tool is a separate command"),
    ("trogdor", "`klamm jepsen run` injects faults, and `klamm perf` generates load"),
];
