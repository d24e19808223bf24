//! Random ACLs and filters that matter to a request, with frequent near misses.

use klamm_wire::Str;
use klamm_wire::messages::create_acls_request::AclCreation;
use klamm_wire::messages::delete_acls_request::DeleteAclsFilter;

use super::acl::{ALLOW, ANY, Binding, CLUSTER, DENY, Kind, LITERAL, MATCH, Op, PREFIXED};
use super::attempt::{HOSTS, Item, USERS};
use crate::random::Stream;

/// The ACL that allows a user this operation on this resource, and nothing else.
pub(crate) fn exact_acl((op, item): &(Op, Item), principal: &str) -> AclCreation {
    AclCreation {
        resource_type: item.kind as i8,
        resource_name: item.name.clone(),
        resource_pattern_type: LITERAL,
        principal: principal.into(),
        host: "*".into(),
        operation: *op as i8,
        permission_type: ALLOW,
    }
}

/// An ACL that allows a client this operation, or that differs from such an ACL in one or two fields.
pub(crate) fn draw_acl(
    random: &mut Stream,
    (op, item): &(Op, Item),
    (principal, host): (&str, &str),
) -> AclCreation {
    let name = &*item.name;
    let (pattern, name) = match random.below(16) {
        _ if item.kind == Kind::Cluster => (if random.chance(100_000) { PREFIXED } else { LITERAL }, CLUSTER),
        0 => (LITERAL, "*"),
        1 => (PREFIXED, "*"),
        2 => (LITERAL, &name[..=random.index(name.len())]),
        3 | 4 => (PREFIXED, &name[..=random.index(name.len())]),
        5 | 6 => (PREFIXED, name),
        _ => (LITERAL, name),
    };
    let principal = match random.below(16) {
        0 | 1 => "User:*".into(),
        2 => (*random.pick(&USERS)).into(),
        3 => (*random.pick(&["Group:*", "User:tenant-*", "Group:tenant-0"])).into(),
        _ => principal.into(),
    };
    let host = match random.below(10) {
        0 => *random.pick(&HOSTS),
        1 | 2 => host,
        _ => "*",
    };
    let operation = match random.below(10) {
        0 => Op::All,
        1..=3 => *random.pick(item.kind.operations()),
        _ => *op,
    };
    AclCreation {
        resource_type: item.kind as i8,
        resource_name: name.into(),
        resource_pattern_type: pattern,
        principal,
        host: host.into(),
        operation: operation as i8,
        permission_type: if random.chance(130_000) { DENY } else { ALLOW },
    }
}

/// A DENY that overrides an ACL, mostly through a shorter prefix.
pub(crate) fn draw_override(random: &mut Stream, acl: &AclCreation) -> AclCreation {
    let mut deny = AclCreation { permission_type: DENY, ..acl.clone() };
    if acl.resource_type != Kind::Cluster as i8 && random.chance(700_000) {
        deny.resource_pattern_type = PREFIXED;
        deny.resource_name = acl.resource_name[..=random.index(acl.resource_name.len())].into();
    }
    deny
}

/// A filter that leaves each field of an ACL open with this chance, in parts per million.
pub(crate) fn draw_filter(random: &mut Stream, acl: &Binding, open: u32) -> DeleteAclsFilter {
    let mut code = |code: i8| if random.chance(open) { ANY } else { code };
    let (resource_type_filter, pattern) = (code(acl.kind), code(acl.pattern));
    let (operation, permission_type) = (code(acl.operation), code(acl.permission));
    let is_match = random.chance(open / 2);
    let name =
        if is_match && random.chance(500_000) { format!("{}-eu", acl.name).into() } else { acl.name.clone() };
    let mut text = |text: &Str| (!random.chance(open)).then(|| text.clone());
    DeleteAclsFilter {
        resource_type_filter,
        resource_name_filter: text(&name),
        pattern_type_filter: if is_match { MATCH } else { pattern },
        principal_filter: text(&acl.principal),
        host_filter: text(&acl.host),
        operation,
        permission_type,
    }
}

/// The filter that matches every ACL.
pub(crate) fn all_acls() -> DeleteAclsFilter {
    DeleteAclsFilter {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    }
}
