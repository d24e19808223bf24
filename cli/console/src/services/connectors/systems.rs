//! The system behind a connector class, in words.

/// A part of the class name, the system, and what its source and its sink do.
const SYSTEMS: &[[&str; 4]] = &[
    ["Datagen", "Sample data", "Generates random records from a schema.", ""],
    ["FileStream", "File", "Reads the lines of a file.", "Appends each value to a file."],
    ["Postgres", "PostgreSQL", "Captures every change of tables.", ""],
    ["MySql", "MySQL", "Captures every change of tables.", ""],
    ["MariaDb", "MariaDB", "Captures every change of tables.", ""],
    ["Mongo", "MongoDB", "Captures every change of collections.", "Writes and deletes documents."],
    ["Jdbc", "SQL database", "Polls tables or a query for new rows.", "Inserts, updates and deletes rows."],
    ["Iceberg", "Iceberg", "", "Appends to a table, or mirrors one."],
    ["ClickHouse", "ClickHouse", "", "Inserts rows in batches."],
    ["Mqtt", "MQTT", "Subscribes to MQTT topics.", "Publishes each value as a message."],
    ["S3", "S3", "Reads the objects of a bucket.", "Writes files to a bucket."],
    ["Elasticsearch", "Elasticsearch", "", "Indexes documents."],
    ["Opensearch", "OpenSearch", "", "Indexes documents."],
    ["Http", "HTTP", "Polls a URL.", "Sends records to a URL."],
    ["Redis", "Redis", "", "Sets and deletes keys."],
    ["Mirror", "Another Kafka cluster", "Mirrors topics, group offsets and heartbeats.", ""],
];

pub(super) fn of(class: &str, is_sink: bool) -> (&str, &str) {
    let short = super::short_class(class);
    let known = SYSTEMS.iter().find(|[part, ..]| short.to_lowercase().contains(&part.to_lowercase()));
    known.map_or((short, ""), |[_, system, source, sink]| (system, if is_sink { sink } else { source }))
}
