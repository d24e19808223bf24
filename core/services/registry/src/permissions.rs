//! Permissions per subject. Rules only allow: a request that no rule allows is denied.

use klamm_service::{Caller, Principal, access};
use serde::Deserialize;

use crate::config::ConfigError;
use crate::model::subject;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Operation {
    /// Implied by `Write`, `Delete` and `Configure`, whose responses show what they have changed.
    Read,
    Write,
    Delete,
    Configure,
    /// The four above.
    All,
    /// Acting for another principal, as a follower does for a caller with a client certificate.
    Forward,
}

impl Operation {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Delete => "delete",
            Self::Configure => "configure",
            Self::All => "all",
            Self::Forward => "forward",
        }
    }

    pub(crate) fn in_acls(self) -> access::Operation {
        match self {
            Self::Read => access::Operation::Read,
            Self::Write => access::Operation::Write,
            Self::Delete => access::Operation::Delete,
            Self::Configure => access::Operation::AlterConfigs,
            Self::All | Self::Forward => access::Operation::All,
        }
    }

    fn implies(self, wanted: Self) -> bool {
        match (self, wanted) {
            (Self::Forward, _) | (_, Self::Forward) => self == wanted,
            (Self::All, _) | (_, Self::Read) => true,
            _ => self == wanted,
        }
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenRule {
    principal: Option<String>,
    role: Option<String>,
    operations: Vec<Operation>,
    subject: Option<String>,
    prefix: Option<String>,
}

#[derive(Clone, Debug)]
enum Grantee {
    Principal(Principal),
    Authenticated,
    Role(String),
}

#[derive(Clone, Debug)]
enum Pattern {
    Literal(String),
    Prefix(String),
}

#[derive(Clone, Debug)]
struct Rule {
    grantee: Grantee,
    operations: Vec<Operation>,
    pattern: Pattern,
}

impl Rule {
    fn new(written: WrittenRule) -> Result<Self, &'static str> {
        let grantee = match (written.principal.as_deref(), written.role) {
            (Some("User:*"), None) => Grantee::Authenticated,
            (Some(text), None) => {
                let principal = Principal::parse(text).filter(|it| &*it.kind == Principal::USER);
                Grantee::Principal(principal.ok_or("a principal has the form User:NAME")?)
            }
            (None, Some(role)) => Grantee::Role(role),
            _ => return Err("it needs either \"principal\" or \"role\""),
        };
        let is_global = written.prefix.as_deref() == Some("");
        if written.operations.contains(&Operation::Forward) && !is_global {
            return Err("the operation \"forward\" needs \"prefix\": \"\"");
        }
        let qualify = |name: String| subject::qualify(subject::DEFAULT_CONTEXT, &name);
        let pattern = match (written.subject, written.prefix) {
            (Some(name), None) => Pattern::Literal(qualify(name)),
            // Without its qualifier, `:.:` would be the empty prefix, which covers all contexts.
            (None, Some(prefix)) if prefix.starts_with(":.:") => {
                return Err("write a prefix in the default context without :.:");
            }
            (None, Some(prefix)) => Pattern::Prefix(prefix),
            _ => return Err("it needs either \"subject\" or \"prefix\""),
        };
        Ok(Self { grantee, operations: written.operations, pattern })
    }

    fn applies_to(&self, caller: &Caller) -> bool {
        match (&self.grantee, &caller.principal) {
            (Grantee::Principal(wanted), Some(principal)) => wanted == principal,
            (Grantee::Principal(wanted), None) => *wanted == Principal::anonymous(),
            (Grantee::Authenticated, principal) => principal.is_some(),
            (Grantee::Role(wanted), _) => caller.roles.iter().any(|role| **role == **wanted),
        }
    }

    fn covers(&self, subject: &str) -> bool {
        match &self.pattern {
            Pattern::Literal(name) => subject == name,
            Pattern::Prefix(prefix) => subject.starts_with(prefix),
        }
    }
}

/// The rules of a permissions file.
#[derive(Clone, Debug)]
pub struct Permissions(Vec<Rule>);

impl Permissions {
    /// Reads a JSON array of rules such as `{"role": "billing", "operations": ["write"], "prefix": "invoices-"}`.
    ///
    /// # Errors
    /// The text is not such an array. Unknown fields are errors.
    pub fn parse(text: &str) -> Result<Self, ConfigError> {
        let written: Vec<WrittenRule> = serde_json::from_str(text.trim_start_matches('\u{feff}'))
            .map_err(|error| ConfigError(error.to_string()))?;
        let rule = |(index, written)| {
            Rule::new(written).map_err(|why| ConfigError(format!("rule {} is invalid: {why}", index + 1)))
        };
        written.into_iter().enumerate().map(rule).collect::<Result<_, _>>().map(Self)
    }

    /// `subject` is qualified. The settings of a context have the name of that context, which is empty for the default one.
    pub(crate) fn allows(&self, caller: &Caller, operation: Operation, subject: &str) -> bool {
        self.0.iter().any(|rule| {
            rule.applies_to(caller)
                && rule.covers(subject)
                && rule.operations.iter().any(|it| it.implies(operation))
        })
    }

    /// Whether any rule names the caller.
    pub(crate) fn knows(&self, caller: &Caller) -> bool {
        self.0.iter().any(|rule| rule.applies_to(caller))
    }
}
