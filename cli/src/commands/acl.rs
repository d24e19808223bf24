//! `klamm acl`.

use clap::{Args, Subcommand, ValueEnum};
use klamm_access::{Groups, Role};
use klamm_core::security::Principal;
use klamm_core::security::acl::{
    Acl, Asker, Filter, Host, Operation, PatternFilter, PatternType, Permission,
};
use serde_json::{Value, json};

use crate::access::{
    self, Resource, Verdict, exactly, parse_operation, parse_principal, parse_resource, told,
};
use crate::connection::{AdminSession, ClusterOptions};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::{print_json, print_line, print_table};

/// Shows and changes who may do what, and says why.
#[derive(Debug, Args)]
pub struct AclCommand {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Lists ACLs
    List {
        /// Only ACLs that apply to this resource: topic:NAME, group:ID, transactional-id:ID, cluster, subject:NAME, connector:NAME, sql:NAME, service:NAME
        #[arg(value_parser = parse_resource)]
        resource: Option<Resource>,
        /// Only ACLs that apply to this principal
        #[arg(long, value_name = "USER", value_parser = parse_principal)]
        principal: Option<Principal>,
    },
    /// Adds ACLs
    Add(Rule),
    /// Removes ACLs
    Remove(Rule),
    /// Adds the ACLs of a role
    #[command(
        after_help = "Examples:\n  klamm acl grant owner User:alice payroll\n  klamm acl grant reader Group:analysts shop\n  \
                      klamm acl grant service User:registry registry"
    )]
    Grant(Binding),
    /// Removes the ACLs of a role
    #[command(after_help = "Example: klamm acl revoke owner User:alice payroll")]
    Revoke(Binding),
    /// Shows whether an operation is authorized, and which ACL decides it
    #[command(visible_alias = "explain")]
    Why {
        /// The principal, such as User:alice
        #[arg(value_parser = parse_principal)]
        principal: Principal,
        /// The operation, such as write
        #[arg(value_parser = parse_operation)]
        operation: Operation,
        /// The resource: topic:NAME, group:ID, transactional-id:ID, cluster, subject:NAME, connector:NAME, sql:NAME, service:NAME
        #[arg(value_parser = parse_resource)]
        resource: Resource,
        /// The client's IP address
        #[arg(long, default_value = "127.0.0.1", value_name = "ADDRESS")]
        host: String,
        /// The groups in the user's token
        #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
        groups: Vec<String>,
    },
}

#[derive(Debug, Args)]
struct Binding {
    /// viewer, reader, writer, owner, admin or service
    #[arg(value_parser = Role::parse)]
    role: Role,
    /// The principal, such as User:alice or Group:hr
    #[arg(value_parser = parse_principal)]
    principal: Principal,
    /// A prefix of the names of topics, groups, subjects, connectors, streams and tables, or *; for the role service, its name
    #[arg(default_value = "", hide_default_value = true)]
    scope: String,
}

impl Binding {
    fn acls(&self) -> Result<Vec<Acl>, Failure> {
        access::role_rules(self.role, &self.principal, &self.scope)
    }
}

#[derive(Debug, Args)]
struct Rule {
    /// Whether the ACL allows or denies access
    verb: Verb,
    /// The principal, such as User:alice or Group:hr; User:* matches all users
    #[arg(value_parser = parse_principal)]
    principal: Principal,
    /// The operations, such as read,write or all
    #[arg(value_parser = parse_operations)]
    operations: Operations,
    /// The resource: topic:NAME, group:ID, transactional-id:ID, cluster, subject:NAME, connector:NAME, sql:NAME, service:NAME; the name * matches all
    #[arg(value_parser = parse_resource)]
    resource: Resource,
    /// Match the resource name as a prefix
    #[arg(long)]
    prefixed: bool,
    /// Apply only to clients with this IP address
    #[arg(long, default_value = "*", value_name = "ADDRESS")]
    host: String,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Verb {
    Allow,
    Deny,
}

/// Several at once.
#[derive(Clone, Debug)]
struct Operations(Vec<Operation>);

fn parse_operations(text: &str) -> Result<Operations, String> {
    text.split(',').map(parse_operation).collect::<Result<_, _>>().map(Operations)
}

impl Rule {
    fn acls(&self) -> Result<Vec<Acl>, Failure> {
        let permission = match self.verb {
            Verb::Allow => Permission::Allow,
            Verb::Deny => Permission::Deny,
        };
        let pattern = if self.prefixed { PatternType::Prefixed } else { PatternType::Literal };
        access::rules(permission, &self.principal, &self.operations.0, (&self.resource, pattern), &self.host)
    }
}

impl AclCommand {
    pub(super) fn run(self, context: &Context) -> Outcome {
        match self.action {
            Action::List { resource, principal } => {
                list(context, &mut AdminSession::open(&self.cluster)?, resource, principal.as_ref())
            }
            Action::Add(rule) => add(context, &self.cluster, &rule.acls()?),
            Action::Remove(rule) => remove(context, &self.cluster, &rule.acls()?),
            Action::Grant(binding) => add(context, &self.cluster, &binding.acls()?),
            Action::Revoke(binding) => remove(context, &self.cluster, &binding.acls()?),
            Action::Why { principal, operation, resource, host, groups } => {
                let mut admin = AdminSession::open(&self.cluster)?;
                let asker = Asker { principal, host: Host::parse(&host) };
                why(context, &mut admin, (&asker, &groups.into_iter().collect()), operation, &resource)
            }
        }
    }
}

fn add(context: &Context, cluster: &ClusterOptions, acls: &[Acl]) -> Outcome {
    told(AdminSession::open(cluster)?.create_acls(acls.to_vec())?)?;
    say(context, "added", acls);
    Ok(())
}

fn remove(context: &Context, cluster: &ClusterOptions, acls: &[Acl]) -> Outcome {
    let removed = told(AdminSession::open(cluster)?.delete_acls(acls.iter().map(exactly).collect())?)?;
    if removed.is_empty() {
        return Err(Failure::new(Exit::Failure, "cannot remove the ACL", "no ACL matches")
            .next("see `klamm acl list`"));
    }
    say(context, "removed", &removed);
    Ok(())
}

fn as_json(acl: &Acl) -> Value {
    let resource = access::resource_of(acl);
    json!({
        "permission": acl.permission.name(),
        "principal": &*acl.principal,
        "host": &*acl.host,
        "operation": acl.operation.name(),
        "resource_type": resource.kind.name(),
        "resource": &*resource.name,
        "pattern": acl.pattern.name(),
    })
}

fn say(context: &Context, done: &str, acls: &[Acl]) {
    if context.is_json() {
        return print_json(&json!({ done: acls.iter().map(as_json).collect::<Value>() }));
    }
    let verb = if done == "added" { "Added" } else { "Removed" };
    for acl in acls {
        print_line(&format!("{verb} ACL: {}", access::sentence(acl)));
    }
}

fn list(
    context: &Context,
    admin: &mut AdminSession,
    resource: Option<Resource>,
    principal: Option<&Principal>,
) -> Outcome {
    let mut acls = told(admin.describe_acls(Filter::ANY)?)?;
    if let Some(wanted) = resource.map(|resource| resource.shown()) {
        let filter = Filter { pattern: PatternFilter::Match, name: Some(wanted.name), ..Filter::ANY };
        acls.retain(|acl| {
            let own = access::resource_of(acl);
            own.kind == wanted.kind && filter.selects(&Acl { name: own.name, ..acl.clone() })
        });
    }
    let is_meant = |acl: &Acl| match principal {
        Some(principal) => &*acl.principal == "User:*" || *acl.principal == *principal.to_string(),
        None => true,
    };
    acls.retain(is_meant);
    acls.sort_unstable();
    if context.is_json() {
        print_json(&acls.iter().map(as_json).collect::<Value>());
        return Ok(());
    }
    let row = |acl: &Acl| {
        let star = if acl.pattern == PatternType::Prefixed { " (prefixed)" } else { "" };
        let resource = access::resource_of(acl);
        let resource = format!("{}:{}{star}", resource.kind.name(), resource.name);
        let (permission, operation) = (acl.permission.to_string(), acl.operation.to_string());
        vec![resource, acl.principal.to_string(), acl.host.to_string(), permission, operation]
    };
    let headers = ["RESOURCE", "PRINCIPAL", "HOST", "PERMISSION", "OPERATION"];
    print_table(context, &headers, acls.iter().map(row).collect());
    Ok(())
}

fn why(
    context: &Context,
    admin: &mut AdminSession,
    member: (&Asker, &Groups),
    operation: Operation,
    resource: &Resource,
) -> Outcome {
    let Verdict { allowed, reason, rule, next } =
        access::decide_for_member(admin, member, operation, resource)?;
    if context.is_json() {
        print_json(&json!({
            "allowed": allowed,
            "reason": reason,
            "rule": rule.as_ref().map(as_json),
            "next": next,
        }));
        return Ok(());
    }
    print_line(&format!("{}: {reason}.", if allowed { "Allowed" } else { "Denied" }));
    if let Some(next) = next {
        print_line(&format!("To change that: {next}"));
    }
    Ok(())
}
