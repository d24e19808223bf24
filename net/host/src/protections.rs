//! The keys with which Confluent's servers turn on a protection. One that no service has taken stops the start.

use klamm_common::config::parse_boolean;

const PROXY: &str = "configure it in a reverse proxy, and remove it here";
const BODY: &str = "use klamm.max.request.body.size";
const PLAIN: &str = "sensitive metadata would be stored in plain text; remove the key to accept that";
const QUERIES: &str = "use ksql.query.pull.max.concurrent.requests and ksql.max.push.queries";
const JAVA: &str = "Java classes cannot be loaded; remove it";
/// `Integer.MAX_VALUE`.
const UNLIMITED: &str = "2147483647";

/// Each key, a value with which it protects nothing, and what to do instead.
const KEYS: &[(&str, &str, &str)] = &[
    ("api.v3.produce.request.size.limit.max.bytes", "0", BODY),
    ("enable.fips", "false", "Klamm has no FIPS mode; remove it"),
    ("hsts.header.enable", "false", PROXY),
    (
        "ksql.properties.overrides.allowlist",
        "",
        "requests can set the properties that SHOW PROPERTIES marks as editable",
    ),
    ("ksql.query.pull.max.hourly.bandwidth.megabytes", UNLIMITED, QUERIES),
    ("ksql.query.pull.max.qps", UNLIMITED, QUERIES),
    ("ksql.query.push.v2.max.hourly.bandwidth.megabytes", UNLIMITED, QUERIES),
    ("ksql.server.preconditions", "", JAVA),
    ("metadata.encoder.old.secret", "", PLAIN),
    ("metadata.encoder.secret", "", PLAIN),
    ("nosniff.prevention.enable", "false", PROXY),
    ("reject.options.request", "false", PROXY),
    ("size.limit.filter.enabled", "false", BODY),
];

/// Families of keys by their common part, and what to do instead.
const FAMILIES: &[(&str, &str)] = &[
    ("access.control.", PROXY),
    ("connection.limit", "use server.connection.limit"),
    ("csrf.", "requests of foreign web pages are always refused; remove it"),
    ("dos.filter.", PROXY),
    ("extension.class", JAVA),
    ("initializor.class", JAVA),
    ("proxy.protocol", PROXY),
    ("rate.limit", PROXY),
    ("response.http.headers", "write response.http.headers.config"),
    ("sni.", PROXY),
];

pub(crate) struct Protection {
    pub(crate) is_on: bool,
    pub(crate) advice: &'static str,
}

/// The protection that a key in lower case configures.
pub(crate) fn find(key: &str, value: &str) -> Option<Protection> {
    if let Some((_, off, advice)) = KEYS.iter().find(|(known, ..)| *known == key) {
        return Some(Protection { is_on: !value.eq_ignore_ascii_case(off), advice });
    }
    let (_, advice) = FAMILIES.iter().find(|(part, _)| key.contains(part))?;
    Some(Protection { is_on: parse_boolean(value) != Some(false), advice })
}
