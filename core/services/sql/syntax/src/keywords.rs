//! The words of the dialect.

/// Words that are names only in quotes. Sorted.
#[rustfmt::skip]
const RESERVED: &[&str] = &[
    "ADVANCE", "ALL", "AND", "AS", "AT", "BEGINNING", "BETWEEN", "BY", "CASE", "CAST", "CATALOG", "CONNECTOR",
    "CONNECTORS", "CREATE", "DAYS", "DECIMAL", "DELETE", "DESCRIBE", "DISTINCT", "DROP", "ELSE", "END",
    "EXISTS", "EXPORT", "EXTENDED", "FALSE", "FROM", "FULL", "GROUP", "HAVING", "HOPPING", "HOURS", "IN",
    "INNER", "INSERT", "INTO", "IS", "JOIN", "LEFT", "LIKE", "LIMIT", "LIST", "LOAD", "MATERIALIZED",
    "MILLISECOND", "MILLISECONDS", "MINUTES", "MONTHS", "NAMESPACE", "NOT", "NULL", "ON", "OR", "OUTER",
    "PRINT", "PROPERTIES", "QUERIES", "QUERY", "RENAME", "RETENTION", "RIGHT", "RUN", "SAMPLE", "SCRIPT",
    "SECONDS", "SELECT", "SIZE", "STREAM", "STREAMS", "TABLE", "TERMINATE", "THEN", "TO", "TOPIC", "TOPICS",
    "TRUE", "TUMBLING", "UNSET", "VALUES", "VIEW", "WHEN", "WHERE", "WINDOW", "WITH", "WITHIN", "YEARS",
];

/// Words that have a meaning in some places and are names in all others.
#[rustfmt::skip]
const NON_RESERVED: &[&str] = &[
    "ADD", "ALTER", "ARRAY", "ASC", "ASSERT", "BIGINT", "BOOLEAN", "BYTES", "CHANGES", "COLUMN", "DATE",
    "DAY", "DEFINE", "DESC", "DOUBLE", "EMIT", "ESCAPE", "EXPLAIN", "FINAL", "FUNCTION", "FUNCTIONS", "GRACE",
    "HEADER", "HEADERS", "HOUR", "ID", "IF", "INT", "INTEGER", "INTERVAL", "KEY", "MAP", "MINUTE", "NULLS",
    "ORDER", "PARTITION", "PAUSE", "PERIOD", "PLUGINS", "PRIMARY", "REPLACE", "RESUME", "SCHEMA", "SECOND",
    "SESSION", "SET", "SHOW", "SINK", "SLIDING", "SOURCE", "STRING", "STRUCT", "SUBJECT", "SYSTEM", "TABLES",
    "TIME", "TIMEOUT", "TIMESTAMP", "TYPE", "TYPES", "UNDEFINE", "VARCHAR", "VARIABLES",
];

/// Whether a word, in any case, must be quoted to be a name.
pub fn is_reserved(word: &str) -> bool {
    let upper = || word.bytes().map(|byte| byte.to_ascii_uppercase());
    RESERVED.binary_search_by(|reserved| reserved.bytes().cmp(upper())).is_ok()
}

/// All keywords and type names, in upper case.
pub fn keywords() -> impl Iterator<Item = &'static str> {
    RESERVED.iter().chain(NON_RESERVED).copied()
}
