//! Decides who may do what.

use alloc::collections::BTreeSet;

use klamm_wire::Str;

use super::{Acl, Acls, Host, Operation, PatternType, Permission, ResourceType};
use crate::flaw::{self, Flaw};
use crate::security::Principal;
use crate::security::groups::Groups;

/// What the configuration says about access; the rest stands in rules.
///
/// Kafka: `StandardAuthorizer`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Authorizer {
    /// `super.users`: they may do everything, whatever rules say.
    pub super_users: BTreeSet<Principal>,
    /// `allow.everyone.if.no.acl.found`: whether everybody may do everything with a resource that no rule is about.
    pub allow_if_no_acl: bool,
}

/// Somebody who wants something.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Asker {
    /// Who.
    pub principal: Principal,
    /// Where from.
    pub host: Host,
}

/// An answer and its reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Decision<'a> {
    /// The asker is a super user.
    SuperUser,
    /// This rule allows it, and none denies it.
    Allowed(&'a Acl),
    /// This rule denies it.
    Denied(&'a Acl),
    /// There are rules about the resource, and none allows it.
    NotAllowed,
    /// No rule is about the resource: the configuration decides.
    NoAcl {
        /// [`Authorizer::allow_if_no_acl`].
        allowed: bool,
    },
}

impl Decision<'_> {
    /// Yes or no.
    pub fn is_allowed(self) -> bool {
        match self {
            Self::SuperUser | Self::Allowed(_) => true,
            Self::Denied(_) | Self::NotAllowed => false,
            Self::NoAcl { allowed } => allowed,
        }
    }
}

impl Authorizer {
    /// Reads `super.users`: principals with semicolons between them.
    ///
    /// # Errors
    /// The part that is no `TYPE:NAME`.
    pub fn parse_super_users(text: &str) -> Result<BTreeSet<Principal>, Str> {
        let parts = text.split(';').map(str::trim).filter(|part| !part.is_empty());
        parts.map(|part| Principal::parse(part).ok_or_else(|| part.into())).collect()
    }

    /// Whether somebody may do this with the resource of that name, and why.
    ///
    /// A rule that denies wins, however general it is.
    pub fn decide<'a>(
        &self,
        acls: &'a Acls,
        asker: &Asker,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> Decision<'a> {
        self.decide_with(None, acls, asker, operation, resource_type, name)
    }

    /// The same, perhaps with a mistake.
    pub fn decide_with<'a>(
        &self,
        flaw: Option<Flaw>,
        acls: &'a Acls,
        asker: &Asker,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> Decision<'a> {
        if self.super_users.contains(&asker.principal) {
            return Decision::SuperUser;
        }
        let (mut found, mut has_rules) = (None, false);
        acls.fitting(resource_type, name, |rules| {
            has_rules = true;
            let Some(acl) = rules.decide(&asker.principal, &asker.host, operation) else { return true };
            let is_denied = acl.permission == Permission::Deny;
            let loses = is_denied && found.is_some() && flaw::is_on(flaw, Flaw::DenyLosesToLongerPrefix);
            if !loses && (is_denied || found.is_none()) {
                found = Some(acl);
            }
            !is_denied
        });
        match found {
            Some(acl) if acl.permission == Permission::Deny => Decision::Denied(acl),
            Some(acl) => Decision::Allowed(acl),
            None if has_rules => Decision::NotAllowed,
            None => Decision::NoAcl { allowed: self.allow_if_no_acl },
        }
    }

    /// The decision for a member of groups. A DENY for the user or for any group wins, and otherwise any ALLOW.
    #[doc(hidden)]
    pub fn decide_in_groups<'a>(
        &self,
        flaw: Option<Flaw>,
        acls: &'a Acls,
        (asker, groups): (&Asker, &Groups),
        (operation, resource_type, name): (Operation, ResourceType, &str),
    ) -> Decision<'a> {
        let rank = |decision: Decision<'_>| match decision {
            Decision::SuperUser => 3,
            Decision::Denied(_) => 2,
            Decision::Allowed(_) => 1,
            Decision::NotAllowed | Decision::NoAcl { .. } => 0,
        };

        let own = self.decide_with(flaw, acls, asker, operation, resource_type, name);
        groups.principals().iter().fold(own, |strongest, group| {
            let member = Asker { principal: group.clone(), host: asker.host.clone() };
            let decision = self.decide_with(flaw, acls, &member, operation, resource_type, name);
            if rank(decision) > rank(strongest) { decision } else { strongest }
        })
    }

    /// Whether somebody may do this with at least one resource of the type, though it need not exist.
    ///
    /// Kafka: `Authorizer.authorizeByResourceType`.
    pub fn decide_for_any(
        &self,
        acls: &Acls,
        asker: &Asker,
        operation: Operation,
        resource_type: ResourceType,
    ) -> bool {
        // A name that rules hardly have: for super users, and where everything is allowed.
        if self.decide(acls, asker, operation, resource_type, "hardcode").is_allowed() {
            return true;
        }
        let is_denied = |pattern, name: &str| {
            let rules = acls.named(resource_type, pattern, name);
            let found = rules.and_then(|rules| rules.decide(&asker.principal, &asker.host, operation));
            found.is_some_and(|acl| acl.permission == Permission::Deny)
        };
        if is_denied(PatternType::Literal, "*") {
            return false;
        }
        let is_free = |acl: &Acl| {
            let (name, is_literal) = (&*acl.name, acl.pattern == PatternType::Literal);
            let mut prefixes = name.char_indices().map(|(at, c)| &name[..at + c.len_utf8()]);
            match is_literal {
                true if name == "*" => true,
                true if is_denied(PatternType::Literal, name) => false,
                _ => !prefixes.any(|prefix| is_denied(PatternType::Prefixed, prefix)),
            }
        };
        let mut grants = acls.grants(&asker.principal, operation, resource_type);
        grants.any(|acl| Host::parse(&acl.host).includes(&asker.host) && is_free(acl))
    }
}
