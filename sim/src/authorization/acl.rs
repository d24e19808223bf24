//! ACLs and their evaluation: all of them, one after another.
//!
//! Kafka: `StandardAuthorizerData`, `Authorizer.authorizeByResourceType`, `AclBindingFilter`, `AclEntry`.

use core::fmt;

use klamm_wire::messages::create_acls_request::AclCreation;
use klamm_wire::messages::delete_acls_request::DeleteAclsFilter;
use klamm_wire::{ErrorCode, Str};

/// In a filter: every resource type, pattern type, operation or permission.
pub(crate) const ANY: i8 = 1;
/// `PatternType`.
pub(crate) const MATCH: i8 = 2;
pub(crate) const LITERAL: i8 = 3;
pub(crate) const PREFIXED: i8 = 4;
/// `AclPermissionType`.
pub(crate) const DENY: i8 = 2;
pub(crate) const ALLOW: i8 = 3;
/// The name of the only resource of type `CLUSTER`.
pub(crate) const CLUSTER: &str = "kafka-cluster";

/// `AclOperation`, with its code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
pub(crate) enum Op {
    All = 2,
    Read,
    Write,
    Create,
    Delete,
    Alter,
    Describe,
    ClusterAction,
    DescribeConfigs,
    AlterConfigs,
    IdempotentWrite,
    CreateTokens,
    DescribeTokens,
    TwoPhaseCommit,
}

/// `ResourceType`, with its code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
pub(crate) enum Kind {
    Topic = 2,
    Group,
    Cluster,
    TransactionalId,
    DelegationToken,
    User,
}

impl Kind {
    /// Kafka: `AclEntry.supportedOperations`.
    pub(crate) fn operations(self) -> &'static [Op] {
        use Op::*;
        match self {
            Self::Topic => &[Read, Write, Create, Describe, Delete, Alter, DescribeConfigs, AlterConfigs],
            Self::Group => &[Read, Describe, Delete, DescribeConfigs, AlterConfigs],
            Self::Cluster => {
                &[Create, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite, Alter, Describe]
            }
            Self::TransactionalId => &[Describe, Write, TwoPhaseCommit],
            Self::DelegationToken => &[Describe],
            Self::User => &[CreateTokens, DescribeTokens],
        }
    }

    /// Kafka: `AclEntry.authorizationError`.
    pub(crate) fn denial(self) -> ErrorCode {
        match self {
            Self::Topic => ErrorCode::TOPIC_AUTHORIZATION_FAILED,
            Self::Group => ErrorCode::GROUP_AUTHORIZATION_FAILED,
            Self::Cluster => ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
            Self::TransactionalId => ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
            Self::DelegationToken | Self::User => ErrorCode::DELEGATION_TOKEN_AUTHORIZATION_FAILED,
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(word(&KINDS, *self as i8))
    }
}

const KINDS: [&str; 6] = ["topic", "group", "cluster", "transactional id", "delegation token", "user"];
const OPERATIONS: [&str; 14] = [
    "ALL",
    "READ",
    "WRITE",
    "CREATE",
    "DELETE",
    "ALTER",
    "DESCRIBE",
    "CLUSTER_ACTION",
    "DESCRIBE_CONFIGS",
    "ALTER_CONFIGS",
    "IDEMPOTENT_WRITE",
    "CREATE_TOKENS",
    "DESCRIBE_TOKENS",
    "TWO_PHASE_COMMIT",
];

/// Codes start at 2: 0 is `UNKNOWN` and 1 is `ANY`.
fn word(words: &[&'static str], code: i8) -> &'static str {
    usize::try_from(i16::from(code) - 2).ok().and_then(|index| words.get(index)).unwrap_or(&"UNKNOWN")
}

/// One ACL, with the codes of the protocol.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Binding {
    pub(crate) kind: i8,
    pub(crate) pattern: i8,
    pub(crate) name: Str,
    pub(crate) principal: Str,
    pub(crate) host: Str,
    pub(crate) operation: i8,
    pub(crate) permission: i8,
}

impl Binding {
    pub(crate) fn of(creation: &AclCreation) -> Self {
        Self {
            kind: creation.resource_type,
            pattern: creation.resource_pattern_type,
            name: creation.resource_name.clone(),
            principal: creation.principal.clone(),
            host: creation.host.clone(),
            operation: creation.operation,
            permission: creation.permission_type,
        }
    }

    /// Whether its pattern includes the resource of this name.
    fn covers(&self, name: &str) -> bool {
        match self.pattern {
            PREFIXED => name.starts_with(&*self.name),
            _ => &*self.name == name || &*self.name == "*",
        }
    }

    pub(crate) fn matches(&self, filter: &DeleteAclsFilter) -> bool {
        let code = |wanted: i8, own: i8| wanted == ANY || wanted == own;
        let text = |wanted: &Option<Str>, own: &Str| wanted.as_ref().is_none_or(|wanted| wanted == own);
        let has_name = match filter.pattern_type_filter {
            MATCH => filter.resource_name_filter.as_ref().is_none_or(|name| self.covers(name)),
            pattern => code(pattern, self.pattern) && text(&filter.resource_name_filter, &self.name),
        };
        has_name
            && code(filter.resource_type_filter, self.kind)
            && text(&filter.principal_filter, &self.principal)
            && text(&filter.host_filter, &self.host)
            && code(filter.operation, self.operation)
            && code(filter.permission_type, self.permission)
    }
}

impl fmt::Display for Binding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, principal, host, .. } = self;
        let permission = word(&["DENY", "ALLOW"], self.permission);
        let (operation, kind) = (word(&OPERATIONS, self.operation), word(&KINDS, self.kind));
        let prefix = if self.pattern == PREFIXED { " prefix" } else { "" };
        write!(f, "{permission} {principal} {operation} on {kind}{prefix} {name}")?;
        if &**host == "*" { Ok(()) } else { write!(f, " from {host}") }
    }
}

/// What one client may do under a set of ACLs.
#[derive(Clone, Debug)]
pub(crate) struct Rights<'a> {
    pub(crate) acls: Vec<&'a Binding>,
    /// Such as `User:tenant-0`.
    pub(crate) principal: &'a str,
    pub(crate) host: &'a str,
    pub(crate) is_super_user: bool,
    /// `allow.everyone.if.no.acl.found`.
    pub(crate) allow_if_no_acl: bool,
}

impl Rights<'_> {
    /// The ACLs for a resource, whichever principal they name.
    pub(crate) fn on(&self, kind: Kind, name: &str) -> impl Iterator<Item = &Binding> {
        let name = if kind == Kind::Cluster { CLUSTER } else { name };
        self.acls.iter().copied().filter(move |acl| acl.kind == kind as i8 && acl.covers(name))
    }

    fn says(&self, acl: &Binding, permission: i8, operations: &[Op]) -> bool {
        acl.permission == permission
            && (&*acl.principal == self.principal || &*acl.principal == "User:*")
            && (&*acl.host == self.host || &*acl.host == "*")
            && (acl.operation == Op::All as i8 || operations.iter().any(|op| acl.operation == *op as i8))
    }

    /// A DENY wins over every ALLOW. Only an ALLOW implies other operations.
    pub(crate) fn allows(&self, operation: Op, kind: Kind, name: &str) -> bool {
        if self.is_super_user {
            return true;
        }
        if self.on(kind, name).next().is_none() {
            return self.allow_if_no_acl;
        }
        let implying: &[Op] = match operation {
            Op::Describe => &[Op::Describe, Op::Read, Op::Write, Op::Delete, Op::Alter],
            Op::DescribeConfigs => &[Op::DescribeConfigs, Op::AlterConfigs],
            _ => &[operation],
        };
        !self.denies(operation, kind, name) && self.on(kind, name).any(|acl| self.says(acl, ALLOW, implying))
    }

    pub(crate) fn denies(&self, operation: Op, kind: Kind, name: &str) -> bool {
        self.on(kind, name).any(|acl| self.says(acl, DENY, &[operation]))
    }

    pub(crate) fn allows_on_cluster(&self, operation: Op) -> bool {
        self.allows(operation, Kind::Cluster, CLUSTER)
    }

    /// Whether the client may write to at least one topic, which need not exist.
    pub(crate) fn allows_writing_any_topic(&self) -> bool {
        let with = |permission| {
            let applies = move |acl: &&&Binding| {
                acl.kind == Kind::Topic as i8 && self.says(acl, permission, &[Op::Write])
            };
            self.acls.iter().filter(applies)
        };
        let is_wildcard = |acl: &Binding| acl.pattern == LITERAL && &*acl.name == "*";
        let overrides = |deny: &Binding, allow: &Binding| match deny.pattern {
            PREFIXED => !is_wildcard(allow) && allow.name.starts_with(&*deny.name),
            _ => is_wildcard(deny) || (allow.pattern == LITERAL && allow.name == deny.name),
        };
        self.allows(Op::Write, Kind::Topic, "hardcode")
            || with(ALLOW).any(|allow| !with(DENY).any(|deny| overrides(deny, allow)))
    }

    /// The authorized operations on a resource, as responses carry them.
    pub(crate) fn operations(&self, kind: Kind, name: &str) -> i32 {
        let allowed = kind.operations().iter().filter(|op| self.allows(**op, kind, name));
        allowed.fold(0, |bits, op| bits | 1 << *op as i8)
    }
}
