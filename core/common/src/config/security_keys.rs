//! Recognition of security settings and of their misspellings.

use alloc::vec::Vec;

const LISTENER: &str = "listener.name.";

/// All `ssl.*` keys of Kafka's brokers and clients.
pub const TLS_KEYS: [&str; 23] = [
    "ssl.allow.dn.changes",
    "ssl.allow.san.changes",
    "ssl.cipher.suites",
    "ssl.client.auth",
    "ssl.enabled.protocols",
    "ssl.endpoint.identification.algorithm",
    "ssl.engine.factory.class",
    "ssl.key.password",
    "ssl.keymanager.algorithm",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.keystore.type",
    "ssl.principal.mapping.rules",
    "ssl.protocol",
    "ssl.provider",
    "ssl.secure.random.implementation",
    "ssl.trustmanager.algorithm",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.type",
];

/// Security keys that are read in lower case only.
pub const CASE_SENSITIVE: [&str; 9] = [
    "advertised.listeners",
    "controller.listener.names",
    "inter.broker.listener.name",
    "listener.security.protocol.map",
    "listeners",
    "sasl.mechanism.controller.protocol",
    "sasl.mechanism.inter.broker.protocol",
    "security.inter.broker.protocol",
    "security.protocol",
];

/// Further keys whose misspellings are recognised.
const IMPORTANT: [&str; 10] = [
    "allow.everyone.if.no.acl.found",
    "authorizer.class.name",
    "connections.max.reauth.ms",
    "delegation.token.secret.key",
    "principal.builder.class",
    "sasl.enabled.mechanisms",
    "sasl.jaas.config",
    "ssl.client.auth",
    "ssl.truststore.location",
    "super.users",
];

/// Parts of a key that make it a security setting.
const WORDS: [&str; 25] = [
    "acl",
    "acls",
    "auth",
    "authentication",
    "authoriser",
    "authorization",
    "authorizer",
    "delegation",
    "jaas",
    "kerberos",
    "keystore",
    "keytab",
    "ldap",
    "mtls",
    "oauth",
    "oauthbearer",
    "principal",
    "reauth",
    "sasl",
    "scram",
    "security",
    "ssl",
    "superusers",
    "tls",
    "truststore",
];

/// Parts of keys that configure something beside the broker, which has security settings of its own.
const OTHER_COMPONENTS: [&str; 12] = [
    "admin",
    "balancer",
    "consumer",
    "exporter",
    "jmx",
    "license",
    "producer",
    "registry",
    "reporter",
    "rest",
    "rlmm",
    "zookeeper",
];

/// Whether a key is a security setting, or looks like a misspelt one.
#[must_use]
pub fn is_security_key(key: &str) -> bool {
    let key = key.to_ascii_lowercase();
    let has = |words: &[&str]| key.split(['.', '_', '-']).any(|part| words.contains(&part));
    // Anything else is a piece of a broken value, and may be a secret.
    let is_name = key.chars().all(|character| character.is_ascii_alphanumeric() || "._-".contains(character));
    let is_own = ["klamm.console.", "klamm.http."].iter().any(|prefix| key.starts_with(prefix));
    let is_foreign = has(&OTHER_COMPONENTS) && !key.starts_with(LISTENER);
    let of_listener =
        key.strip_prefix(LISTENER).and_then(|rest| rest.split_once('.')).map_or(&*key, |(_, key)| key);
    is_name
        && !key.starts_with("user_")
        && (is_own || has(&WORDS) && !is_foreign || intended(of_listener).is_some())
}

/// The key that is at most two typing errors away.
pub fn intended(key: &str) -> Option<&'static str> {
    let key = key.to_ascii_lowercase().replace(['_', '-'], ".");
    let mut candidates = CASE_SENSITIVE.into_iter().chain(IMPORTANT);
    candidates
        .find(|known| key.len().abs_diff(known.len()) <= 2 && distance(key.as_bytes(), known.as_bytes()) <= 2)
}

/// The Levenshtein distance.
fn distance(one: &[u8], other: &[u8]) -> usize {
    let mut row: Vec<usize> = (0..=other.len()).collect();
    for (index, byte) in one.iter().enumerate() {
        let mut diagonal = core::mem::replace(&mut row[0], index + 1);
        for column in 0..other.len() {
            let best =
                (diagonal + usize::from(*byte != other[column])).min(row[column].min(row[column + 1]) + 1);
            diagonal = core::mem::replace(&mut row[column + 1], best);
        }
    }
    row[other.len()]
}
