//! `kafka-acls`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use clap::Args;
use klamm_client::admin::ApiError;
use klamm_core::security::Principal;
use klamm_core::security::acl::{
    Acl, CLUSTER, Filter, Operation, PatternFilter, PatternType, Permission, ResourceType,
};

use super::{KafkaNodes, exactly_one};
use crate::connection::AdminSession;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::print_line;

/// Lists, adds and removes access rules, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaAcls {
    #[command(flatten)]
    server: KafkaNodes,
    /// Add ACLs
    #[arg(long)]
    add: bool,
    /// Remove ACLs
    #[arg(long)]
    remove: bool,
    /// List ACLs
    #[arg(long)]
    list: bool,
    /// A topic, or '*'; may be repeated
    #[arg(long)]
    topic: Vec<String>,
    /// A group, or '*'; may be repeated
    #[arg(long)]
    group: Vec<String>,
    /// The cluster
    #[arg(long)]
    cluster: bool,
    /// A transactional id, or '*'; may be repeated
    #[arg(long, value_name = "ID")]
    transactional_id: Vec<String>,
    /// A delegation token, or '*'; may be repeated
    #[arg(long, value_name = "ID")]
    delegation_token: Vec<String>,
    /// A user principal as a resource, for delegation token operations; may be repeated
    #[arg(long, value_name = "TYPE:NAME")]
    user_principal: Vec<String>,
    /// Resource pattern type: literal or prefixed; with --list and --remove also any or match
    #[arg(long, value_name = "TYPE", default_value = "literal", value_parser = parse_pattern)]
    resource_pattern_type: PatternFilter,
    /// The operation to allow or deny [default: All]; may be repeated
    #[arg(long, value_parser = parse_operation)]
    operation: Vec<Operation>,
    /// The principal to allow; may be repeated
    #[arg(long, value_name = "TYPE:NAME", value_parser = parse_principal)]
    allow_principal: Vec<String>,
    /// The principal to deny; may be repeated
    #[arg(long, value_name = "TYPE:NAME", value_parser = parse_principal)]
    deny_principal: Vec<String>,
    /// List only the ACLs of this principal; may be repeated
    #[arg(long, value_name = "TYPE:NAME", value_parser = parse_principal)]
    principal: Vec<String>,
    /// The host from which access is allowed [default: *]; may be repeated
    #[arg(long, value_name = "HOST")]
    allow_host: Vec<String>,
    /// The host from which access is denied [default: *]; may be repeated
    #[arg(long, value_name = "HOST")]
    deny_host: Vec<String>,
    /// Add or remove the ACLs that a producer needs
    #[arg(long)]
    producer: bool,
    /// Add or remove the ACLs that a consumer needs
    #[arg(long)]
    consumer: bool,
    /// With --producer: also the IdempotentWrite ACL, which older clusters require
    #[arg(long)]
    idempotent: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    force: bool,
}

fn parse_pattern(text: &str) -> Result<PatternFilter, String> {
    match text.to_lowercase().as_str() {
        "any" => Ok(PatternFilter::Any),
        "match" => Ok(PatternFilter::Match),
        _ => PatternType::parse(text)
            .map(PatternFilter::Exactly)
            .ok_or_else(|| "expected literal, prefixed, any or match".into()),
    }
}

fn parse_operation(text: &str) -> Result<Operation, String> {
    Operation::parse(text.trim()).ok_or_else(|| format!("expected one of {}", joined(Operation::ALL)))
}

fn parse_principal(text: &str) -> Result<String, String> {
    let text = text.trim();
    Principal::parse(text)
        .map(|_| text.to_owned())
        .ok_or_else(|| "expected TYPE:NAME, such as User:alice".into())
}

fn joined(operations: &[Operation]) -> String {
    operations.iter().map(|operation| operation.name()).collect::<Vec<_>>().join(", ")
}

/// Rules by what they are about; in the order in which they are shown.
type Rules = BTreeMap<(ResourceType, String), BTreeSet<Entry>>;

/// Who, where from, what, and whether.
type Entry = (String, String, Operation, Permission);

impl KafkaAcls {
    pub(crate) fn run(self, _: &Context) -> Outcome {
        self.check()?;
        let mut admin = AdminSession::open(&self.server.options()?)?;
        if self.list {
            self.list(&mut admin)
        } else if self.add {
            self.add(&mut admin)
        } else {
            self.remove(&mut admin)
        }
    }

    /// Source: `AclCommandOptions.checkArgs`.
    fn check(&self) -> Result<(), Failure> {
        exactly_one(&[("--list", self.list), ("--add", self.add), ("--remove", self.remove)])?;
        let (allows, denies) = (
            !self.allow_principal.is_empty() || !self.allow_host.is_empty(),
            !self.deny_principal.is_empty() || !self.deny_host.is_empty(),
        );
        let is_role = self.producer || self.consumer;
        let wrong = |why: &str| Err(Failure::new(Exit::Usage, "conflicting options", why));
        if self.list && (is_role || allows || denies) {
            return wrong(
                "--list cannot be combined with --producer, --consumer, or the --allow-* and --deny-* options",
            );
        }
        if is_role && (!self.operation.is_empty() || denies) {
            return wrong(
                "--producer and --consumer cannot be combined with --operation or the --deny-* options",
            );
        }
        if !self.principal.is_empty() && !self.list {
            return wrong("The --principal option is only available if --list is set");
        }
        if self.producer && self.topic.is_empty() {
            return wrong("With --producer you must specify a --topic");
        }
        if self.idempotent && !self.producer {
            return wrong("The --idempotent option is only available if --producer is set");
        }
        let more = !self.producer && (self.cluster || !self.transactional_id.is_empty());
        if self.consumer && (self.topic.is_empty() || self.group.is_empty() || more) {
            return wrong(
                "With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id option should be specified.",
            );
        }
        Ok(())
    }

    fn resources(&self) -> BTreeSet<(ResourceType, String)> {
        let is_literal = self.resource_pattern_type == PatternFilter::Exactly(PatternType::Literal);
        let mut resources = BTreeSet::new();
        for (kind, names) in [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
            (ResourceType::DelegationToken, &self.delegation_token),
            (ResourceType::User, &self.user_principal),
        ] {
            resources.extend(names.iter().map(|name| (kind, name.trim().to_owned())));
        }
        if is_literal && (self.cluster || self.idempotent) {
            resources.insert((ResourceType::Cluster, CLUSTER.to_owned()));
        }
        resources
    }

    fn entries(&self, operations: &[Operation]) -> BTreeSet<Entry> {
        let anywhere = vec!["*".to_owned()];
        let mut entries = BTreeSet::new();
        for (principals, hosts, permission) in [
            (&self.allow_principal, &self.allow_host, Permission::Allow),
            (&self.deny_principal, &self.deny_host, Permission::Deny),
        ] {
            let hosts = if hosts.is_empty() { &anywhere } else { hosts };
            for (principal, host) in principals.iter().flat_map(|it| hosts.iter().map(move |host| (it, host)))
            {
                let entry = |operation: &Operation| {
                    (principal.clone(), host.trim().to_owned(), *operation, permission)
                };
                entries.extend(operations.iter().map(entry));
            }
        }
        entries
    }

    /// What is to be added or removed. Without entries, everything about the resource.
    fn rules(&self) -> Result<Rules, Failure> {
        use Operation as O;
        let resources = self.resources();
        if resources.is_empty() {
            let why = "You must provide at least one resource: --topic <topic> or --cluster or --group <group> or --delegation-token <Delegation Token ID>";
            return Err(Failure::new(Exit::Usage, "no resource is specified", why));
        }
        let mut rules = Rules::new();
        if !self.producer && !self.consumer {
            let operations = if self.operation.is_empty() { &[O::All][..] } else { &self.operation };
            let entries = self.entries(operations);
            rules.extend(resources.into_iter().map(|resource| (resource, entries.clone())));
        } else {
            for resource in resources {
                let mut needed: Vec<Operation> = Vec::new();
                if self.producer {
                    needed.extend(match resource.0 {
                        ResourceType::Topic => &[O::Write, O::Describe, O::Create][..],
                        ResourceType::TransactionalId => &[O::Write, O::Describe],
                        ResourceType::Cluster if self.idempotent => &[O::IdempotentWrite],
                        _ => &[],
                    });
                }
                if self.consumer {
                    needed.extend(match resource.0 {
                        ResourceType::Topic => &[O::Read, O::Describe][..],
                        ResourceType::Group => &[O::Read],
                        _ => &[],
                    });
                }
                if !needed.is_empty() {
                    rules.insert(resource, self.entries(&needed));
                }
            }
        }
        for ((kind, _), entries) in &rules {
            let fits = |operation: &Operation| *operation == O::All || kind.operations().contains(operation);
            if let Some((.., operation, _)) = entries.iter().find(|(.., operation, _)| !fits(operation)) {
                let kind = constant(kind.name());
                let why = format!(
                    "ResourceType {kind} only supports operations {}, All",
                    joined(operations_of(&rules, operation))
                );
                return Err(Failure::new(
                    Exit::Usage,
                    format!("{operation} cannot be allowed or denied"),
                    why,
                ));
            }
        }
        Ok(rules)
    }

    fn list(&self, admin: &mut AdminSession) -> Outcome {
        let mut found = BTreeSet::new();
        let resources = self.resources();
        if resources.is_empty() {
            found.extend(told(admin.describe_acls(Filter::ANY)?)?);
        }
        for (kind, name) in resources {
            let filter = Filter {
                resource_type: Some(kind),
                name: Some(name.into()),
                pattern: self.resource_pattern_type,
                ..Filter::ANY
            };
            found.extend(told(admin.describe_acls(filter)?)?);
        }
        if self.principal.is_empty() {
            print_rules(found.iter());
        }
        for principal in &self.principal {
            print_line(&format!("ACLs for principal `{principal}`"));
            print_rules(found.iter().filter(|acl| *acl.principal == **principal));
        }
        Ok(())
    }

    fn add(&self, admin: &mut AdminSession) -> Outcome {
        let PatternFilter::Exactly(pattern) = self.resource_pattern_type else {
            let why = "use literal or prefixed to add ACLs";
            return Err(Failure::new(Exit::Usage, "this --resource-pattern-type is only for filters", why));
        };
        let rules = self.rules()?;
        if rules.values().any(BTreeSet::is_empty) {
            let why = "You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.";
            return Err(Failure::new(Exit::Usage, "no principal is specified", why));
        }
        for ((kind, name), entries) in rules {
            let filter = Filter {
                resource_type: Some(kind),
                name: Some(name.as_str().into()),
                pattern: PatternFilter::Exactly(pattern),
                ..Filter::ANY
            };
            let known = told(admin.describe_acls(filter)?)?;
            let acl = |(principal, host, operation, permission): Entry| Acl {
                resource_type: kind,
                pattern,
                name: name.as_str().into(),
                principal: principal.into(),
                host: host.into(),
                operation,
                permission,
            };
            let (old, new): (Vec<Acl>, Vec<Acl>) =
                entries.into_iter().map(acl).partition(|acl| known.contains(acl));
            for acl in &old {
                let (pattern, entry) = (pattern_text(acl), entry_text(acl));
                print_line(&format!("Acl (pattern={pattern}, entry={entry}) already exists."));
            }
            if let Some(first) = new.first() {
                print_line(&format!("Adding ACLs for resource `{}`: ", pattern_text(first)));
                print_line(&format!(" {}\n", entries_text(new.iter())));
                told(admin.create_acls(new)?)?;
            }
        }
        Ok(())
    }

    fn remove(&self, admin: &mut AdminSession) -> Outcome {
        for ((kind, name), entries) in self.rules()? {
            let pattern = match self.resource_pattern_type {
                PatternFilter::Any => "ANY".to_owned(),
                PatternFilter::Match => "MATCH".to_owned(),
                PatternFilter::Exactly(pattern) => constant(pattern.name()),
            };
            let kind_text = constant(kind.name());
            let of = format!("ResourcePattern(resourceType={kind_text}, name={name}, patternType={pattern})");
            let all = Filter {
                resource_type: Some(kind),
                name: Some(name.as_str().into()),
                pattern: self.resource_pattern_type,
                ..Filter::ANY
            };
            let one = |(principal, host, operation, permission): &Entry| Filter {
                principal: Some(principal.as_str().into()),
                host: Some(host.as_str().into()),
                operation: Some(*operation),
                permission: Some(*permission),
                ..all.clone()
            };
            let (question, filters) = if entries.is_empty() {
                let question =
                    format!("Are you sure you want to delete all ACLs for resource filter `{of}`? (y/n)");
                (question, vec![all])
            } else {
                let lines: Vec<String> =
                    entries.iter().map(|entry| format!("\t{}", text_of(entry))).collect();
                let question = format!(
                    "Are you sure you want to remove ACLs: \n {} \n from resource filter `{of}`? (y/n)",
                    lines.join("\n")
                );
                (question, entries.iter().map(one).collect())
            };
            if self.force || is_confirmed(&question)? {
                told(admin.delete_acls(filters)?)?;
            }
        }
        Ok(())
    }
}

/// What can be done with those resources for which `operation` makes no sense.
fn operations_of(rules: &Rules, operation: &Operation) -> &'static [Operation] {
    let kinds = rules.keys().map(|(kind, _)| kind.operations());
    kinds.into_iter().find(|known| !known.contains(operation)).unwrap_or_default()
}

fn told<T>(result: Result<T, ApiError>) -> Result<T, Failure> {
    result.map_err(|error| Failure::new(Exit::Failure, "Error while executing ACL command", error))
}

fn is_confirmed(question: &str) -> Result<bool, Failure> {
    print_line(question);
    let mut answer = String::new();
    let read = io::stdin().read_line(&mut answer);
    read.map_err(|error| {
        Failure::new(Exit::Failure, "cannot ask for confirmation", error).next("add --force")
    })?;
    Ok(answer.trim().eq_ignore_ascii_case("y"))
}

fn print_rules<'a>(rules: impl Iterator<Item = &'a Acl>) {
    let mut by_resource: BTreeMap<String, Vec<&Acl>> = BTreeMap::new();
    for acl in rules {
        by_resource.entry(pattern_text(acl)).or_default().push(acl);
    }
    for (resource, acls) in by_resource {
        print_line(&format!("Current ACLs for resource `{resource}`:"));
        print_line(&format!("{}\n", entries_text(acls.into_iter())));
    }
}

fn entries_text<'a>(acls: impl Iterator<Item = &'a Acl>) -> String {
    acls.map(|acl| format!("\t{}", entry_text(acl))).collect::<Vec<_>>().join("\n")
}

fn pattern_text(acl: &Acl) -> String {
    let (kind, pattern) = (constant(acl.resource_type.name()), constant(acl.pattern.name()));
    format!("ResourcePattern(resourceType={kind}, name={}, patternType={pattern})", acl.name)
}

fn entry_text(acl: &Acl) -> String {
    text_of(&(acl.principal.to_string(), acl.host.to_string(), acl.operation, acl.permission))
}

fn text_of((principal, host, operation, permission): &Entry) -> String {
    let (operation, permission) = (constant(operation.name()), constant(permission.name()));
    format!("(principal={principal}, host={host}, operation={operation}, permissionType={permission})")
}

/// `DescribeConfigs` as Java's constants are written: `DESCRIBE_CONFIGS`.
fn constant(name: &str) -> String {
    let mut text = String::new();
    for (at, letter) in name.char_indices() {
        if at > 0 && letter.is_uppercase() {
            text.push('_');
        }
        text.push(letter.to_ascii_uppercase());
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        tool: KafkaAcls,
    }

    fn parse(line: &str) -> KafkaAcls {
        let words = ["kafka-acls", "--bootstrap-server", "h:1"].into_iter().chain(line.split(' '));
        Line::try_parse_from(words).expect("it is understood").tool
    }

    /// Goal: the conveniences allow what Kafka's do. Source: `AclCommandTest`.
    #[test]
    fn roles_need_what_kafka_says() {
        let both =
            "--add --producer --consumer --topic t --group g --transactional-id x --allow-principal User:a";
        let rules = parse(both).rules().expect("legal");
        let of = |kind, name: &str| -> Vec<&'static str> {
            let entries = &rules[&(kind, name.to_owned())];
            entries.iter().map(|(.., operation, _)| operation.name()).collect()
        };
        assert_eq!(of(ResourceType::Topic, "t"), ["Read", "Write", "Create", "Describe"]);
        assert_eq!(of(ResourceType::Group, "g"), ["Read"]);
        assert_eq!(of(ResourceType::TransactionalId, "x"), ["Write", "Describe"]);
    }

    #[test]
    fn rules_are_written_as_kafka_writes_them() {
        let tool = parse(
            "--add --topic t --operation describe_configs --deny-principal User:a --deny-host 10.0.0.1",
        );
        let rules = tool.rules().expect("legal");
        let entry = rules.values().flatten().next().expect("one rule");
        assert_eq!(
            text_of(entry),
            "(principal=User:a, host=10.0.0.1, operation=DESCRIBE_CONFIGS, permissionType=DENY)"
        );
        assert_eq!(constant("TransactionalId"), "TRANSACTIONAL_ID");
    }

    #[test]
    fn what_makes_no_sense_is_refused() {
        for line in [
            "--topic t",
            "--add --list --topic t",
            "--list --allow-principal User:a",
            "--add --producer --allow-principal User:a",
            "--add --consumer --topic t --allow-principal User:a",
            "--add --topic t --principal User:a",
            "--add --producer --topic t --operation Read --allow-principal User:a",
        ] {
            assert!(parse(line).check().is_err(), "{line}");
        }
        assert!(parse("--add --allow-principal User:a").rules().is_err(), "no resource");
        let cluster = parse("--add --cluster --operation Read --allow-principal User:a").rules();
        assert!(cluster.expect_err("nobody reads a cluster").why.contains("CLUSTER only supports"));
    }
}
