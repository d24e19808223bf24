//! Finds the fields of a resource that the operator does not support, and reads configuration maps.

use std::collections::{BTreeMap, BTreeSet};

use klamm_common::properties::escape;
use serde_json::Value;

use crate::json::Json as _;
use crate::pass::{Flow, Pass, fail, invalid};

/// A field or key whose path contains one of these, in lower case, concerns security.
const SECURITY: [&str; 16] = [
    "auth",
    "tls",
    "ssl",
    "sasl",
    "secur",
    "cert",
    "secret",
    "password",
    "super.user",
    "principal",
    "networkpolicy",
    "sourceranges",
    "serviceaccount",
    "apiusers",
    "hostusers",
    "quotas",
];

/// Configuration keys with their values.
pub(crate) type Properties = BTreeMap<String, String>;

/// The fields below `spec` that `supported` does not list. Each entry is a path and the names of the supported fields there,
/// separated by spaces. A path passes through lists, and a field is supported with all its content.
pub(crate) fn unsupported(spec: &Value, supported: &[(&str, &str)]) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    walk(spec, "spec", supported, &mut found);
    found
}

fn walk(value: &Value, path: &str, supported: &[(&str, &str)], found: &mut BTreeSet<String>) {
    value.items().iter().for_each(|item| walk(item, path, supported, found));
    let is_listed =
        |name: &str| supported.iter().any(|(at, names)| *at == path && names.split(' ').any(|it| it == name));
    for (name, value) in value.entries().filter(|(name, _)| !is_listed(name)) {
        let path = format!("{path}.{name}");
        if supported.iter().any(|(at, _)| *at == path) {
            walk(value, &path, supported, found);
        } else if !is_security(&path) && has_security_field(value) {
            walk(value, &path, &[], found);
        } else {
            found.insert(path);
        }
    }
}

fn is_security(path: &str) -> bool {
    let path = path.to_lowercase();
    SECURITY.iter().any(|word| path.contains(word))
}

fn has_security_field(value: &Value) -> bool {
    value.items().iter().any(has_security_field)
        || value.entries().any(|(name, value)| is_security(name) || has_security_field(value))
}

/// Warns about unsupported fields, and stops the reconciliation if one concerns security.
pub(crate) fn report(pass: &mut Pass, fields: BTreeSet<String>) -> Flow {
    let (security, others): (Vec<_>, Vec<_>) = fields.into_iter().partition(|path| is_security(path));
    if !others.is_empty() {
        pass.warn("UnsupportedField", format!("Not supported, and ignored: {}", others.join(", ")));
    }
    refuse(&security)
}

/// Stops the reconciliation if one of the fields concerns security.
pub(crate) fn refuse_security(fields: BTreeSet<String>) -> Flow {
    refuse(&Vec::from_iter(fields.into_iter().filter(|path| is_security(path))))
}

/// Stops the reconciliation if there are such unsupported security settings.
pub(crate) fn refuse(settings: &[String]) -> Flow {
    if settings.is_empty() {
        return Ok(());
    }
    let settings = settings.join(", ");
    fail(
        "UnsupportedSecurityField",
        format!("Not supported: {settings}. Nothing is changed until this is removed."),
    )
}

/// A map of configuration keys, whose values may be numbers and booleans. A list becomes text with commas.
pub(crate) fn properties(config: &Value, path: &str) -> Flow<Properties> {
    let list = |value: &Value| value.as_array()?.iter().map(|it| it.scalar()).collect::<Option<Vec<_>>>();
    let pair = |(key, value): (&String, &Value)| match value.scalar().or_else(|| Some(list(value)?.join(",")))
    {
        Some(value) => Ok((key.clone(), value)),
        None => invalid(format!("{path}: the value of {key} must be a string, a number or a boolean.")),
    };
    config.entries().map(pair).collect()
}

/// The same without the keys that the operator sets itself, which are reported as unsupported. `reserved` has their prefixes,
/// and `exceptions` the keys that are allowed nevertheless.
pub(crate) fn user_properties(
    pass: &mut Pass,
    config: &Value,
    path: &str,
    (reserved, exceptions): (&[&str], &[&str]),
) -> Flow<Properties> {
    const TLS_OPTIONS: [&str; 3] = ["ssl.cipher.suites", "ssl.protocol", "ssl.enabled.protocols"];
    let is_reserved = |key: &str| {
        let mut prefixes = ["ssl.", "sasl.", "security.", "listeners"].iter().chain(reserved);
        prefixes.any(|prefix| key.starts_with(prefix))
            && !exceptions.contains(&key)
            && !TLS_OPTIONS.contains(&key)
    };
    let mut properties = properties(config, path)?;
    let removed = properties.extract_if(.., |key, _| is_reserved(key));
    report(pass, removed.map(|(key, _)| format!("{path}[{key}]")).collect())?;
    Ok(properties)
}

/// Adds keys, and replaces their earlier values.
pub(crate) fn set<const N: usize>(properties: &mut Properties, pairs: [(&str, &str); N]) {
    properties.extend(pairs.map(|(key, value)| (key.to_owned(), value.to_owned())));
}

/// The text of a properties file.
pub(crate) fn file(properties: &Properties) -> String {
    // A value needs only its first character protected, and is easier to read without other backslashes.
    let is_plain = |value: &str| {
        value.starts_with(|it: char| it.is_ascii_alphanumeric() || it == '/')
            && value.chars().all(|it| it.is_ascii_graphic() && it != '\\')
    };
    let line = |(key, value): (&String, &String)| match is_plain(value) {
        true => format!("{}={value}\n", escape(key)),
        false => format!("{}={}\n", escape(key), escape(value)),
    };
    properties.iter().map(line).collect()
}
