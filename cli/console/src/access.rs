//! Who may do what, who there is, and how much they may take.

use std::collections::BTreeMap;

use klamm_client::admin::UserChange;
use klamm_core::quota::Entity;
use klamm_core::security::acl::{Acl, Asker, Filter, Host, Operation, PatternType, Permission, ResourceType};
use klamm_core::security::sasl::Scram;
use klamm_reports::html::{Cell, Page, escaped};
use klamm_wire::{ErrorCode, F64, Str};

use super::{Done, Visit, forms, shown};
use klamm_cli_base::access::{
    Verdict, decide, exactly, parse_operation, parse_principal, parse_resource, rules, told,
};
use klamm_cli_base::connection::{AdminSession, all_or_failure, split};
use klamm_cli_base::exit::{Exit, Failure};
use klamm_cli_base::users::NewUser;

/// So many rules stand on the page.
const SHOWN_MAX: usize = 500;

pub(super) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let mut page = Page::plain("Access", "");
    match visit.admin.describe_acls(Filter::ANY)? {
        Err(error) if error.code == ErrorCode::SECURITY_DISABLED => page.paragraph(
            "Authorization is disabled: all users are allowed every operation. To use ACLs, set \
             authorizer.class.name on every node.",
        ),
        known => {
            page.section("Check authorization");
            why(visit, &mut page);
            page.section("ACLs");
            match told(known) {
                Ok(acls) => self::acls(visit, &mut page, &acls),
                Err(failure) => page.paragraph(&failure.to_string()),
            }
        }
    }
    page.section("Users");
    users(visit, &mut page)?;
    page.section("Quotas");
    quotas(visit, &mut page)?;
    Ok(page)
}

fn operations() -> Vec<(&'static str, &'static str)> {
    Operation::ALL.iter().map(|operation| (operation.name(), operation.name())).collect()
}

/// The form for a question, and the answer to it.
fn why(visit: &mut Visit<'_>, page: &mut Page) {
    let fields = visit.fields;
    let input = |label: &str, name: &str| forms::input(label, name, fields.text(name), forms::TEXT);
    page.raw(&format!(
        "<form>{}{}{}{}<button>Check</button></form>",
        input("Principal", "who"),
        forms::choice("Operation", "does", &operations(), fields.text("does")),
        input("Resource (topic:NAME, group:ID, cluster)", "with"),
        input("Host", "where"),
    ));
    if !fields.is_set("who") {
        return;
    }
    match answer(visit) {
        Ok(Verdict { allowed, reason, next, .. }) => {
            let (class, word) = if allowed { ("notice", "Allowed") } else { ("notice bad", "Denied") };
            let next = next
                .map_or_else(String::new, |next| format!(" To change this: <code>{}</code>", escaped(&next)));
            page.raw(&format!(
                "<p class=\"{class}\" role=\"status\">{word}: {}.{next}</p>",
                shown::name(&reason)
            ));
        }
        Err(failure) => page.raw(&forms::notice(false, &escaped(&failure.to_string()))),
    }
}

fn usage(why: String) -> Failure {
    Failure::new(Exit::Usage, "invalid input", why)
}

fn answer(visit: &mut Visit<'_>) -> Result<Verdict, Failure> {
    let fields = visit.fields;
    let principal = parse_principal(fields.text("who")).map_err(usage)?;
    let operation = parse_operation(fields.text("does")).map_err(usage)?;
    let resource = parse_resource(fields.text("with")).map_err(usage)?;
    let host = if fields.is_set("where") { fields.text("where") } else { "127.0.0.1" };
    decide(visit.admin, &Asker { principal, host: Host::parse(host) }, operation, &resource)
}

fn acls(visit: &Visit<'_>, page: &mut Page, acls: &[Acl]) {
    let wanted = visit.fields.text("q").to_lowercase();
    page.raw(&forms::search("Search", "q", &wanted, ""));
    // A search matches the ACL as a sentence, or its cells in the table.
    let text = |acl: &Acl| format!("{acl}\n{} {}:{}", acl.operation, acl.resource_type, acl.name);
    let mut found: Vec<&Acl> = acls.iter().filter(|acl| text(acl).to_lowercase().contains(&wanted)).collect();
    found.sort_unstable();
    if found.is_empty() {
        page.paragraph("No ACLs found.");
    }
    let rows = found.iter().take(SHOWN_MAX).map(|acl| {
        let remove =
            visit.form("/access/unrule", "/access").map(|form| rule_fields(form, acl).danger("Remove"));
        let more = if acl.pattern == PatternType::Prefixed { " (prefix)" } else { "" };
        vec![
            Cell::Html(shown::name(&acl.principal)),
            Cell::Text(if acl.permission == Permission::Deny { "Deny" } else { "Allow" }.to_owned()),
            Cell::Text(acl.operation.to_string()),
            Cell::Html(shown::name(&format!("{}:{}{more}", acl.resource_type, acl.name))),
            Cell::Html(shown::name(if &*acl.host == "*" { "any" } else { &acl.host })),
            Cell::Html(remove.unwrap_or_default()),
        ]
    });
    page.table(&["principal", "permission", "operation", "resource", "host", ""], rows);
    if found.len() > SHOWN_MAX {
        page.paragraph(&format!("{} more: narrow the search to see them.", found.len() - SHOWN_MAX));
    }
    if let Some(form) = visit.form("/access/rule", "/access") {
        let form = form
            .needed("Principal (User:* for all users)", "who", "")
            .choice("Permission", "permission", &[("allow", "Allow"), ("deny", "Deny")], "allow")
            .choice("Operation", "does", &operations(), "Read")
            .needed("Resource (topic:NAME, group:ID, cluster)", "with", "")
            .tick("Match as prefix", "prefixed")
            .text("Host (leave empty for any)", "where", "");
        page.raw(&form.button("Add ACL"));
    }
}

/// What names one rule.
fn rule_fields(form: forms::PostForm, acl: &Acl) -> forms::PostForm {
    let resource = match acl.resource_type {
        ResourceType::Cluster => "cluster".to_owned(),
        kind => format!("{kind}:{}", acl.name),
    };
    let prefixed = if acl.pattern == PatternType::Prefixed { "1" } else { "" };
    form.hidden("who", &acl.principal)
        .hidden("permission", if acl.permission == Permission::Deny { "deny" } else { "allow" })
        .hidden("does", acl.operation.name())
        .hidden("with", &resource)
        .hidden("prefixed", prefixed)
        .hidden("where", &acl.host)
}

/// The rule that a form names.
fn rule(visit: &Visit<'_>) -> Result<Vec<Acl>, Failure> {
    let fields = visit.fields;
    let permission = if fields.text("permission") == "deny" { Permission::Deny } else { Permission::Allow };
    let principal = parse_principal(fields.needed("who")?).map_err(usage)?;
    let operation = parse_operation(fields.text("does")).map_err(usage)?;
    let resource = parse_resource(fields.needed("with")?).map_err(usage)?;
    let pattern = if fields.is_set("prefixed") { PatternType::Prefixed } else { PatternType::Literal };
    let host = if fields.is_set("where") { fields.text("where") } else { "*" };
    rules(permission, &principal, &[operation], (&resource, pattern), host)
}

fn page_with(sentence: String) -> Done {
    Done { sentence, next: "/access".to_owned() }
}

fn sentence(done: &str, acls: &[Acl]) -> String {
    acls.iter().map(|acl| format!("{done} ACL: {acl}.")).collect::<Vec<_>>().join(" ")
}

pub(super) fn add_rule(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let acls = rule(visit)?;
    told(visit.admin.create_acls(acls.clone())?)?;
    Ok(page_with(sentence("Added", &acls)))
}

pub(super) fn remove_rule(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let filters = rule(visit)?.iter().map(exactly).collect();
    let removed = told(visit.admin.delete_acls(filters)?)?;
    match removed.is_empty() {
        true => Err(Failure::new(Exit::Failure, "cannot remove the ACL", "it no longer exists")),
        false => Ok(page_with(sentence("Removed", &removed))),
    }
}

fn users(visit: &mut Visit<'_>, page: &mut Page) -> Result<(), Failure> {
    let described = match visit.admin.describe_users(Vec::new()) {
        Ok(described) => described,
        Err(failure) => {
            page.paragraph(&failure.to_string());
            return Ok(());
        }
    };
    let (users, _) = split("", described, Str::to_string);
    let rows = users.iter().map(|(name, known)| {
        let mechanisms: Vec<&str> = known.iter().map(|(scram, _)| scram.name()).collect();
        let remove =
            visit.form("/access/user", "/access").map(|form| form.hidden("user", name).danger("Remove"));
        vec![
            Cell::Html(shown::name(name)),
            Cell::Text(mechanisms.join(", ")),
            Cell::Html(remove.unwrap_or_default()),
        ]
    });
    page.table(&["user", "SCRAM mechanisms", ""], rows);
    if let Some(form) = visit.form("/access/user", "/access") {
        let form = form.needed("Username", "user", "").password("New password", "password", "new-password");
        page.raw(&form.button("Set password"));
    }
    Ok(())
}

pub(super) fn set_user(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let (name, password) = (visit.fields.needed("user")?, visit.fields.raw("password"));
    let what = "cannot change the user";
    if visit.fields.0.iter().any(|(field, _)| field == "password") {
        alter_user(visit.admin, what, with_password(name, password)?)?;
        return Ok(page_with(format!("Set the password of user {name}.")));
    }
    let known = split("", visit.admin.describe_users(vec![name.into()])?, Str::to_string).0;
    let known = known.get(name).into_iter().flatten();
    let removed = known.map(|(scram, _)| UserChange::Remove(name.into(), *scram)).collect();
    alter_user(visit.admin, what, removed)?;
    Ok(page_with(format!("Removed user {name}.")))
}

/// A user with a password for both mechanisms, so that clients can have either.
pub(super) fn with_password(name: &str, password: &str) -> Result<Vec<UserChange>, Failure> {
    let change = |scram: Scram| Ok(NewUser::new(name, scram, password, None)?.into_change());
    Scram::ALL.into_iter().map(change).collect()
}

/// Changes a user, one mechanism after the other: a request may name each user once.
pub(super) fn alter_user(
    admin: &mut AdminSession,
    what: &str,
    changes: Vec<UserChange>,
) -> Result<(), Failure> {
    changes.into_iter().try_for_each(|change| all_or_failure(what, admin.alter_users(vec![change])?))
}

/// What quotas can be about.
const QUOTAS: [(&str, &str); 5] = [
    ("producer_byte_rate", "produce rate (bytes/s)"),
    ("consumer_byte_rate", "fetch rate (bytes/s)"),
    ("request_percentage", "request time (% of a thread)"),
    ("controller_mutation_rate", "partition mutations per second"),
    ("connection_creation_rate", "new connections per second"),
];

fn quotas(visit: &mut Visit<'_>, page: &mut Page) -> Result<(), Failure> {
    let quotas = match visit.admin.describe_quotas(Vec::new()).and_then(told) {
        Ok(quotas) => quotas,
        Err(failure) => {
            page.paragraph(&failure.to_string());
            return Ok(());
        }
    };
    let part = |(kind, name): (&str, Option<&Str>)| match name {
        Some(name) => shown::name(&format!("{kind} {name}")),
        None => format!("default {kind}"),
    };
    let mut rows = Vec::new();
    for (entity, values) in &quotas {
        let whose: Vec<String> = entity.parts().map(part).collect();
        for (key, value) in values {
            let words = QUOTAS.iter().find(|(known, _)| **known == **key).map_or(&**key, |(_, words)| *words);
            rows.push(vec![
                Cell::Html(whose.join(", ")),
                Cell::Text(value.get().to_string()),
                Cell::Text(words.to_owned()),
            ]);
        }
    }
    if rows.is_empty() {
        page.paragraph("No quotas are set.");
    } else {
        page.table(&["entity", "limit", "quota"], rows);
    }
    if let Some(form) = visit.form("/access/quota", "/access") {
        let form = form
            .text("User (* sets the default)", "user", "")
            .text("Client id (* sets the default)", "client-id", "")
            .text("IP address (* sets the default)", "ip", "")
            .choice("Quota", "quota", &QUOTAS, "producer_byte_rate")
            .text("Limit (leave empty to remove the quota)", "value", "");
        page.raw(&form.button("Set quota"));
    }
    Ok(())
}

pub(super) fn set_quota(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let fields = visit.fields;
    let given: Vec<(Str, Option<Str>)> = ["user", "client-id", "ip"]
        .into_iter()
        .filter(|kind| fields.is_set(kind))
        .map(|kind| (kind.into(), Some(fields.text(kind)).filter(|name| *name != "*").map(Str::from)))
        .collect();
    let entity = Entity::of(given.iter().map(|(kind, name)| (kind, name)));
    let Some(entity) = entity.filter(|_| !given.is_empty()) else {
        let why = "enter a user, a client id, both, or an IP address";
        return Err(Failure::new(Exit::Usage, "cannot set the quota", why));
    };
    let key = fields.needed("quota")?;
    let value = fields.number::<f64>("value")?;
    let changes = BTreeMap::from([(Str::from(key), value.map(F64::from))]);
    told(visit.admin.alter_quotas(entity, changes)?)?;
    let names: Vec<String> =
        given.iter().map(|(kind, name)| format!("{kind} {}", name.as_deref().unwrap_or("*"))).collect();
    Ok(page_with(match value {
        Some(value) => format!("Set {key} of {} to {value}.", names.join(", ")),
        None => format!("Removed the quota {key} of {}.", names.join(", ")),
    }))
}
