//! One access rule, and what selects some of them.

use alloc::string::String;
use core::fmt;

use klamm_wire::Str;
use klamm_wire::metadata_records::AccessControlEntryRecord;

use super::{Operation, PatternType, Permission, ResourceType};

/// One rule: who may, or may not, do what with which resources.
///
/// Kafka: `AclBinding`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Acl {
    /// Of the resources.
    pub resource_type: ResourceType,
    /// How `name` is compared.
    pub pattern: PatternType,
    /// A name, the beginning of one, or `*`.
    pub name: Str,
    /// As `User:alice`, or `User:*` for everybody.
    pub principal: Str,
    /// An address, or `*` for every one.
    pub host: Str,
    /// What it is about.
    pub operation: Operation,
    /// What it says.
    pub permission: Permission,
}

impl Acl {
    /// The rule in a record; `None` if it has a word that is not known here.
    pub fn of(record: &AccessControlEntryRecord) -> Option<Self> {
        Some(Self {
            resource_type: ResourceType::from_code(record.resource_type)?,
            pattern: PatternType::from_code(record.pattern_type)?,
            name: record.resource_name.clone(),
            principal: record.principal.clone(),
            host: record.host.clone(),
            operation: Operation::from_code(record.operation)?,
            permission: Permission::from_code(record.permission_type)?,
        })
    }
}

impl fmt::Display for Acl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { resource_type, pattern, name, principal, host, operation, permission } = self;
        let (permission, operation) =
            (permission.name().to_ascii_uppercase(), upper_snake_case(operation.name()));
        let kind = upper_snake_case(resource_type.name()).to_ascii_lowercase().replace('_', " ");
        write!(f, "{permission} {principal} {operation} on {kind} {name}")?;
        if *pattern == PatternType::Prefixed {
            f.write_str(" (prefix)")?;
        }
        if &**host != "*" {
            write!(f, " from host {host}")?;
        }
        Ok(())
    }
}

/// `DescribeConfigs` as Kafka's tools print it: `DESCRIBE_CONFIGS`.
fn upper_snake_case(name: &str) -> String {
    let mut text = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !text.is_empty() {
            text.push('_');
        }
        text.push(letter.to_ascii_uppercase());
    }
    text
}

/// Which names a [`Filter`] selects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PatternFilter {
    /// Rules with this name, however it is compared.
    Any,
    /// Rules that fit a resource of this name.
    Match,
    /// Rules with this name that compare it so.
    Exactly(PatternType),
}

impl PatternFilter {
    /// What the number in a message stands for; `None` if that is not known here.
    pub fn from_code(code: i8) -> Option<Self> {
        match code {
            1 => Some(Self::Any),
            2 => Some(Self::Match),
            _ => PatternType::from_code(code).map(Self::Exactly),
        }
    }

    /// The number in messages.
    pub fn code(self) -> i8 {
        match self {
            Self::Any => 1,
            Self::Match => 2,
            Self::Exactly(pattern) => pattern.code(),
        }
    }
}

/// Selects rules; `None` is anything.
///
/// Kafka: `AclBindingFilter`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Filter {
    /// Of the resources.
    pub resource_type: Option<ResourceType>,
    /// What `name` means.
    pub pattern: PatternFilter,
    /// A name.
    pub name: Option<Str>,
    /// As the rule has it.
    pub principal: Option<Str>,
    /// As the rule has it.
    pub host: Option<Str>,
    /// As the rule has it: `All` selects rules about all operations, and no others.
    pub operation: Option<Operation>,
    /// What the rule says.
    pub permission: Option<Permission>,
}

impl Filter {
    /// Selects every rule.
    pub const ANY: Self = Self {
        resource_type: None,
        pattern: PatternFilter::Any,
        name: None,
        principal: None,
        host: None,
        operation: None,
        permission: None,
    };

    /// Whether it selects this rule.
    ///
    /// Kafka: `ResourcePatternFilter.matches`, `AccessControlEntryFilter.matches`.
    pub fn selects(&self, acl: &Acl) -> bool {
        fn is<T: PartialEq>(wanted: Option<&T>, found: &T) -> bool {
            wanted.is_none_or(|wanted| wanted == found)
        }
        is(self.resource_type.as_ref(), &acl.resource_type)
            && self.selects_name(acl)
            && is(self.principal.as_ref(), &acl.principal)
            && is(self.host.as_ref(), &acl.host)
            && is(self.operation.as_ref(), &acl.operation)
            && is(self.permission.as_ref(), &acl.permission)
    }

    fn selects_name(&self, acl: &Acl) -> bool {
        let name = self.name.as_ref();
        match (self.pattern, acl.pattern) {
            (PatternFilter::Exactly(wanted), found) if wanted != found => false,
            (PatternFilter::Any | PatternFilter::Exactly(_), _) => name.is_none_or(|name| *name == acl.name),
            (PatternFilter::Match, PatternType::Literal) => {
                name.is_none_or(|name| *name == acl.name || &*acl.name == "*")
            }
            (PatternFilter::Match, PatternType::Prefixed) => {
                name.is_none_or(|name| name.starts_with(&*acl.name))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::*;

    fn acl(pattern: PatternType, name: &str) -> Acl {
        Acl {
            resource_type: ResourceType::Topic,
            pattern,
            name: name.into(),
            principal: "User:alice".into(),
            host: "*".into(),
            operation: Operation::Read,
            permission: Permission::Allow,
        }
    }

    /// Goal: the three ways to select names. Source: `ResourcePatternFilterTest`.
    #[test]
    fn a_filter_selects_names_in_three_ways() {
        use PatternType::{Literal, Prefixed};
        let all = [acl(Literal, "orders"), acl(Literal, "*"), acl(Prefixed, "ord"), acl(Prefixed, "orders")];
        let selected = |pattern, name: &str| {
            let filter = Filter { pattern, name: Some(name.into()), ..Filter::ANY };
            all.each_ref().map(|acl| filter.selects(acl))
        };
        assert_eq!(selected(PatternFilter::Any, "orders"), [true, false, false, true]);
        assert_eq!(selected(PatternFilter::Match, "orders"), [true, true, true, true]);
        assert_eq!(selected(PatternFilter::Match, "order"), [false, true, true, false]);
        assert_eq!(selected(PatternFilter::Exactly(Prefixed), "orders"), [false, false, false, true]);
        assert!(all.iter().all(|acl| Filter::ANY.selects(acl)));
        let other = Filter { operation: Some(Operation::All), ..Filter::ANY };
        assert!(!other.selects(&all[0]));
    }

    #[test]
    fn a_rule_is_a_sentence() {
        assert_eq!(acl(PatternType::Literal, "orders").to_string(), "ALLOW User:alice READ on topic orders");
        let prefixed = Acl {
            permission: Permission::Deny,
            host: "10.0.0.5".into(),
            ..acl(PatternType::Prefixed, "ord")
        };
        let sentence = "DENY User:alice READ on topic ord (prefix) from host 10.0.0.5";
        assert_eq!(prefixed.to_string(), sentence);
    }
}
