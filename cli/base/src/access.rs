//! Who may do what, as commands and pages read, change and explain it.

use klamm_access::{Groups, Kind, Policy, Role, SERVICES};
use klamm_client::admin::{ApiError, ConfigEntry, ConfigResource, ConfigResourceType};
use klamm_core::config::parse_boolean;
use klamm_core::security::Principal;
use klamm_core::security::acl::{
    Acl, Asker, Authorizer, CLUSTER, Decision, Filter, Operation, PatternFilter, PatternType, Permission,
    ResourceType,
};
use klamm_wire::ErrorCode;

use crate::connection::AdminSession;
use crate::exit::{Exit, Failure};

/// Something that rules are about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resource {
    /// Its type.
    pub kind: ResourceType,
    /// Its name.
    pub name: String,
}

impl Resource {
    /// The resource of a service that it stands for, or else itself.
    #[doc(hidden)]
    pub fn shown(&self) -> klamm_access::Resource {
        klamm_access::Resource::from_stored(self.kind, &self.name)
    }
}

/// The resource of an ACL, as users name it.
#[doc(hidden)]
pub fn resource_of(acl: &Acl) -> klamm_access::Resource {
    klamm_access::Resource::from_stored(acl.resource_type, &acl.name)
}

/// An ACL in words.
#[doc(hidden)]
pub fn sentence(acl: &Acl) -> String {
    let resource = resource_of(acl);
    acl.to_string().replacen(
        &format!(" on topic {}", acl.name),
        &format!(" on {} {}", resource.kind.word(), resource.name),
        1,
    )
}

/// The ACLs of a role.
///
/// # Errors
/// The scope does not fit the role.
#[doc(hidden)]
pub fn role_rules(role: Role, principal: &Principal, scope: &str) -> Result<Vec<Acl>, Failure> {
    role.acls(principal, scope).map_err(|why| Failure::new(Exit::Usage, "invalid role", why))
}

/// Reads `topic:NAME` and its like.
///
/// # Errors
/// What is wrong, in words.
pub fn parse_resource(text: &str) -> Result<Resource, String> {
    let (kind, name) = text.split_once(':').unwrap_or((text, ""));
    let Some(kind) = Kind::parse(kind) else {
        let kinds: Vec<&str> = ResourceType::ALL
            .iter()
            .map(|kind| kind.name())
            .chain(Kind::OF_SERVICES.map(Kind::name))
            .collect();
        return Err(format!("expected TYPE:NAME, where TYPE is one of {}", kinds.join(", ")));
    };
    if kind == Kind::Service && name != "*" && !SERVICES.contains(&name) {
        return Err(format!("the services are {}", SERVICES.join(", ")));
    }
    let (kind, stored) = kind.named(name).stored();
    match (kind, name) {
        (ResourceType::Cluster, "" | CLUSTER) => Ok(Resource { kind, name: CLUSTER.to_owned() }),
        (ResourceType::Cluster, _) => Err("the cluster resource has no name; write `cluster`".into()),
        (_, "") => Err(format!("the name is missing, as in {text}:NAME")),
        _ => Ok(Resource { kind, name: stored.to_string() }),
    }
}

/// Reads `USER`, or `TYPE:NAME`. Whoever has no type is a user.
///
/// # Errors
/// It is empty.
pub fn parse_principal(text: &str) -> Result<Principal, String> {
    if text.is_empty() {
        return Err("expected USER or TYPE:NAME".into());
    }
    Ok(Principal::parse(text).unwrap_or_else(|| Principal::user(text)))
}

/// Reads the name of an operation, in whatever letters.
///
/// # Errors
/// There is no such operation; with those that there are.
pub fn parse_operation(text: &str) -> Result<Operation, String> {
    Operation::parse(text).ok_or_else(|| {
        let all: Vec<&str> = Operation::ALL.iter().map(|operation| operation.name()).collect();
        format!("expected one of {}", all.join(", "))
    })
}

/// The rules that allow or deny these operations, one for each.
///
/// # Errors
/// An operation that such a resource does not know.
pub fn rules(
    permission: Permission,
    principal: &Principal,
    operations: &[Operation],
    (resource, pattern): (&Resource, PatternType),
    host: &str,
) -> Result<Vec<Acl>, Failure> {
    let Resource { kind, name } = resource;
    let shown = resource.shown().kind;
    let fits =
        |operation: &&Operation| **operation != Operation::All && !shown.operations().contains(operation);
    if let Some(operation) = operations.iter().find(fits) {
        let known: Vec<&str> = shown.operations().iter().map(|known| known.name()).collect();
        let what = format!("the operation {operation} does not apply to the resource type {}", shown.name());
        let why = format!("expected one of {}, All", known.join(", "));
        return Err(Failure::new(Exit::Usage, what, why));
    }
    let acl = |operation: &Operation| Acl {
        resource_type: *kind,
        pattern,
        name: name.as_str().into(),
        principal: principal.to_string().into(),
        host: host.into(),
        operation: *operation,
        permission,
    };
    Ok(operations.iter().map(acl).collect())
}

/// Selects one rule.
pub fn exactly(acl: &Acl) -> Filter {
    Filter {
        resource_type: Some(acl.resource_type),
        pattern: PatternFilter::Exactly(acl.pattern),
        name: Some(acl.name.clone()),
        principal: Some(acl.principal.clone()),
        host: Some(acl.host.clone()),
        operation: Some(acl.operation),
        permission: Some(acl.permission),
    }
}

/// What came of a question or a change, with the next step if it was refused.
///
/// # Errors
/// The cluster did not do it.
pub fn told<T>(result: Result<T, ApiError>) -> Result<T, Failure> {
    result.map_err(|error| {
        let next = match error.code {
            ErrorCode::SECURITY_DISABLED => {
                "set authorizer.class.name on every node; without an authorizer, all operations are allowed"
            }
            ErrorCode::CLUSTER_AUTHORIZATION_FAILED => {
                "connect as a super user, or as a user with the Alter permission on the cluster"
            }
            _ => "",
        };
        Failure::new(Exit::Failure, "the request failed", error).next(next)
    })
}

/// What the brokers' files say about access, as far as they tell.
fn configured(admin: &mut AdminSession) -> Result<Authorizer, Failure> {
    let brokers = admin.describe_cluster()?.brokers;
    let broker = brokers.iter().find(|broker| !broker.is_fenced);
    let Some(broker) = broker else { return Ok(Authorizer::default()) };
    let name = broker.id.to_string().into();
    let resource = ConfigResource { kind: ConfigResourceType::Broker, name };
    let Some((_, Ok(entries))) = admin.describe_configs(vec![resource])?.pop_first() else {
        return Ok(Authorizer::default()); // Whoever may not see settings still sees rules.
    };
    let value = |name: &str| {
        let entry = entries.iter().find(|entry: &&ConfigEntry| &*entry.name == name);
        entry.and_then(|entry| entry.value.clone()).unwrap_or_default()
    };
    Ok(Authorizer {
        super_users: Authorizer::parse_super_users(&value("super.users")).unwrap_or_default(),
        allow_if_no_acl: parse_boolean(&value("allow.everyone.if.no.acl.found")).unwrap_or_default(),
    })
}

/// Whether somebody may do something, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// Yes or no.
    pub allowed: bool,
    /// Why, in words.
    pub reason: String,
    /// The rule that decides, if one does.
    pub rule: Option<Acl>,
    /// The command that would change it, for a refusal.
    pub next: Option<String>,
}

/// Asks the cluster for its rules, and decides as its brokers do.
///
/// # Errors
/// The cluster does not tell its rules.
pub fn decide(
    admin: &mut AdminSession,
    asker: &Asker,
    operation: Operation,
    resource: &Resource,
) -> Result<Verdict, Failure> {
    decide_for_member(admin, (asker, &Groups::default()), operation, resource)
}

/// The same for a member of groups.
#[doc(hidden)]
pub fn decide_for_member(
    admin: &mut AdminSession,
    member: (&Asker, &Groups),
    operation: Operation,
    resource: &Resource,
) -> Result<Verdict, Failure> {
    let (acls, shown) = (told(admin.describe_acls(Filter::ANY)?)?, resource.shown());
    let policy = Policy::new(configured(admin)?, acls);

    let (mut decision, mut rule) = (policy.decide(member, operation, &shown), None);
    if let Decision::Allowed(acl) | Decision::Denied(acl) = &mut decision {
        *acl = rule.insert(Acl { name: shown.kind.named(&acl.name).stored().1, ..(*acl).clone() });
    }
    let (reason, next) = explain(decision, member.0, operation, resource);
    Ok(Verdict { allowed: decision.is_allowed(), reason, rule, next })
}

/// The reason of a decision in words, and for a refusal the command that would change it.
fn explain(
    decision: Decision<'_>,
    asker: &Asker,
    operation: Operation,
    resource: &Resource,
) -> (String, Option<String>) {
    let Asker { principal, host } = asker;
    let Resource { kind, name } = resource;
    let grant = format!(
        "klamm acl add allow {} {} {}",
        quoted(&principal.to_string()),
        spelled(operation.name()),
        named(*kind, name)
    );
    let shown = resource.shown();
    let (kind, name) = (shown.kind.name(), shown.name);
    match decision {
        Decision::SuperUser => {
            (format!("{principal} is listed in super.users, so all operations are allowed"), None)
        }
        Decision::Allowed(acl) => (format!("this ACL allows it: {}", sentence(acl)), None),
        Decision::Denied(acl) => {
            let prefixed = if acl.pattern == PatternType::Prefixed { " --prefixed" } else { "" };
            let host = if &*acl.host == "*" { String::new() } else { format!(" --host {}", acl.host) };
            let undo = format!(
                "klamm acl remove deny {} {} {}{prefixed}{host}",
                quoted(&acl.principal),
                spelled(acl.operation.name()),
                named(acl.resource_type, &acl.name),
            );
            (format!("this ACL denies it, and DENY overrides ALLOW: {}", sentence(acl)), Some(undo))
        }
        Decision::NotAllowed => {
            let reason = format!("no ACL allows {operation} on {kind}:{name} for {principal} from {host}");
            (reason, Some(grant))
        }
        Decision::NoAcl { allowed: true } => {
            let reason = format!(
                "{kind}:{name} has no ACL, and allow.everyone.if.no.acl.found is true; once it has \
                     an ACL, only the allowed principals have access"
            );
            (reason, None)
        }
        Decision::NoAcl { allowed: false } => {
            (format!("{kind}:{name} has no ACL, and access is denied by default"), Some(grant))
        }
    }
}

/// A resource as `klamm acl` takes it.
fn named(kind: ResourceType, name: &str) -> String {
    quoted(&klamm_access::Resource::from_stored(kind, name).to_string())
}

/// `TransactionalId` as people type it: `transactional-id`.
fn spelled(name: &str) -> String {
    let mut text = String::new();
    for (at, letter) in name.char_indices() {
        if at > 0 && letter.is_uppercase() {
            text.push('-');
        }
        text.push(letter.to_ascii_lowercase());
    }
    text
}

/// A word for a shell.
fn quoted(word: &str) -> String {
    let is_plain =
        |c: char| c.is_alphanumeric() || matches!(c, ':' | '.' | '_' | '-' | '/' | '@' | ',' | '=');
    if word.chars().all(is_plain) { word.to_owned() } else { format!("'{}'", word.replace('\'', r"'\''")) }
}

#[cfg(test)]
mod tests {
    use klamm_core::security::acl::Host;

    use super::*;

    fn explained(rules: &[(&str, Permission, PatternType)]) -> (String, Option<String>) {
        let mut acls = klamm_core::security::acl::Acls::default();
        for (id, (name, permission, pattern)) in (1..).zip(rules) {
            let acl = Acl {
                resource_type: ResourceType::Topic,
                pattern: *pattern,
                name: (*name).into(),
                principal: "User:*".into(),
                host: "*".into(),
                operation: Operation::Write,
                permission: *permission,
            };
            acls.insert(klamm_wire::Uuid([id; 16]), acl);
        }
        let asker = Asker { principal: Principal::user("alice"), host: Host::parse("10.0.0.5") };
        let resource = parse_resource("topic:orders").expect("a topic");
        let authorizer = Authorizer::default();
        let decision = authorizer.decide(&acls, &asker, Operation::Write, resource.kind, &resource.name);
        explain(decision, &asker, Operation::Write, &resource)
    }

    /// Goal: who is refused hears what would help, in words for a shell.
    #[test]
    fn a_refusal_comes_with_the_command_that_changes_it() {
        use PatternType::{Literal, Prefixed};
        let grant = "klamm acl add allow User:alice write topic:orders";
        let (reason, next) = explained(&[]);
        assert!(reason.starts_with("Topic:orders has no ACL"), "{reason}");
        assert_eq!(next.as_deref(), Some(grant));
        let (reason, next) =
            explained(&[("orders", Permission::Allow, Literal), ("ord", Permission::Deny, Prefixed)]);
        assert!(reason.contains("DENY User:* WRITE on topic ord (prefix)"), "{reason}");
        assert_eq!(next.as_deref(), Some("klamm acl remove deny 'User:*' write topic:ord --prefixed"));
        assert_eq!(explained(&[("*", Permission::Allow, Literal)]).1, None);
    }

    #[test]
    fn resources_and_users_are_read_as_people_write_them() {
        let resource = |text: &str| parse_resource(text).map(|it| (it.kind, it.name));
        assert_eq!(resource("TOPIC:a:b"), Ok((ResourceType::Topic, "a:b".into())));
        assert_eq!(resource("transactional_id:x"), Ok((ResourceType::TransactionalId, "x".into())));
        assert_eq!(resource("cluster"), Ok((ResourceType::Cluster, CLUSTER.into())));
        for wrong in ["orders", "topic:", "topic", "cluster:mine"] {
            assert!(resource(wrong).is_err(), "{wrong}");
        }
        assert_eq!(parse_principal("alice"), Ok(Principal::user("alice")));
    }
}
