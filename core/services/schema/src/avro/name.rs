//! Names of records, enums and fixed types.

use std::fmt;

use klamm_wire::Str;

/// A name with its namespace.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Name {
    pub(super) full: Str,
}

impl Name {
    /// `namespace` applies unless `name` has a dot. Empty is no namespace.
    pub(super) fn new(name: &str, namespace: &str) -> Self {
        match name.rsplit_once('.').unwrap_or((namespace, name)) {
            ("", simple) => Self { full: simple.into() },
            (namespace, simple) => Self { full: format!("{namespace}.{simple}").into() },
        }
    }

    pub(super) fn simple(&self) -> &str {
        self.full.rsplit_once('.').map_or(&self.full, |(_, simple)| simple)
    }

    pub(super) fn namespace(&self) -> &str {
        self.full.rsplit_once('.').map_or("", |(namespace, _)| namespace)
    }

    /// The shortest spelling inside `namespace` that is not the name of a kind of type.
    pub(super) fn within(&self, namespace: &str) -> &str {
        const KINDS: &[&str] = &[
            "record", "enum", "array", "map", "union", "fixed", "string", "bytes", "int", "long", "float",
            "double", "boolean", "null",
        ];
        if self.namespace() == namespace && !KINDS.contains(&self.simple()) {
            self.simple()
        } else {
            &self.full
        }
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.full)
    }
}

/// Whether this is a valid field name, symbol, or part of a full name. Like Java, this allows the letters of all scripts.
pub(super) fn is_valid(part: &str) -> bool {
    part.starts_with(|first: char| first.is_alphabetic() || first == '_')
        && part.chars().all(|letter| letter.is_alphanumeric() || letter == '_')
}

/// A name that is valid for every Avro library.
pub(super) fn scrubbed(part: &str) -> String {
    let name: String = part.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '_' }).collect();
    if name.starts_with(|c: char| !c.is_ascii_digit()) { name } else { format!("x{name}") }
}
