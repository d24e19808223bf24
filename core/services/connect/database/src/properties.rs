//! The values of the JDBC drivers' properties, and the properties that Klamm does not apply.

/// A property with one of these in its name may protect the connection, so it is never ignored.
const PROTECTIVE: &[&str] = &[
    "allow",
    "auth",
    "cert",
    "cipher",
    "credential",
    "crypt",
    "fips",
    "gss",
    "interceptor",
    "jaas",
    "kerberos",
    "key",
    "oci",
    "paranoid",
    "password",
    "plugin",
    "proxy",
    "readonly",
    "scram",
    "socketfactory",
    "spnego",
    "ssl",
    "sspi",
    "tls",
    "token",
    "trust",
];

/// Which of a URL's hosts a session uses: `targetServerType`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// The first that accepts the connection.
    #[default]
    Any,
    /// The first that is writable, or with `false` read-only.
    Only(bool),
    /// The same, or else any.
    Preferred(bool),
}

impl Role {
    pub(crate) fn parse(name: &str) -> Result<Self, &'static str> {
        Ok(match &*name.to_ascii_lowercase() {
            "any" => Self::Any,
            "primary" | "master" => Self::Only(true),
            "secondary" | "slave" => Self::Only(false),
            "preferprimary" => Self::Preferred(true),
            "prefersecondary" | "preferslave" => Self::Preferred(false),
            _ => return Err("must be any, primary, secondary, preferPrimary or preferSecondary"),
        })
    }
}

/// How MySQL's `0000-00-00` is read: `zeroDateTimeBehavior`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ZeroDates {
    /// It is an error.
    #[default]
    Fail,
    /// As null.
    Null,
    /// As `0001-01-01`.
    Round,
}

impl ZeroDates {
    pub(crate) fn parse(name: &str) -> Result<Self, &'static str> {
        Ok(match &*name.to_ascii_lowercase().replace('_', "") {
            "exception" => Self::Fail,
            "converttonull" => Self::Null,
            "round" => Self::Round,
            _ => return Err("must be EXCEPTION, CONVERT_TO_NULL or ROUND"),
        })
    }
}

/// The warning about a property that is not supported. The drivers ignore those that they do not know.
pub(crate) fn ignore(name: &str) -> Result<String, String> {
    let lower = name.to_ascii_lowercase();
    if PROTECTIVE.iter().any(|word| lower.contains(word)) {
        return Err("is not supported: remove it".into());
    }
    let advice = if lower.ends_with("timezone") {
        ": sessions use UTC, and the connector has a key for columns without a zone"
    } else {
        ""
    };
    Ok(format!("The connection property {} has no effect{advice}", name.escape_debug()))
}
