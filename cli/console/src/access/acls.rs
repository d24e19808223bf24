//! ACLs, and why a request is allowed or denied.

use klamm_cli_base::access::{
    self, Verdict, decide_for_member, exactly, parse_operation, parse_principal, parse_resource, rules, told,
};
use klamm_cli_base::exit::{Exit, Failure};
use klamm_core::security::acl::{Acl, Asker, Filter, Host, Operation, PatternType, Permission, ResourceType};
use klamm_wire::ErrorCode;
use maud::{Markup, html};

use super::{done, list_section};
use crate::ui::{self, Form, Table, Tone};
use crate::{Done, Visit};

const ADD: &str = "/access/rule";
const RESOURCES: &str = "topic:NAME, subject:NAME";

pub(super) fn sections(visit: &mut Visit<'_>) -> Result<Markup, Failure> {
    let described = visit.admin.describe_acls(Filter::ANY)?;
    if described.as_ref().is_err_and(|error| error.code == ErrorCode::SECURITY_DISABLED) {
        let hint = html! { "All users are allowed every operation. To use ACLs, set " code { "authorizer.class.name" } " on every node." };
        return Ok(ui::section("ACLs", &ui::empty("Authorization is disabled", &hint)));
    }
    let form = visit.form(ADD, "/access").map(|form| {
        form.needed("Principal (User:* for all users)", "who", "")
            .choice("Permission", "permission", &[("allow", "Allow"), ("deny", "Deny")], "allow")
            .choice("Operation", "does", &operations(), "Read")
            .hinted("Resource", "with", "", RESOURCES)
            .checkbox("Match as prefix", "prefixed", false)
            .hinted("Host", "where", "", "any")
            .button("Add ACL")
    });
    let (check, list) = (check(visit), told(described).map(|acls| list(visit, &acls)));
    let list = list_section("ACLs", list, "Add an ACL", form, visit.has_failed(ADD));
    Ok(html! { (ui::section("Check authorization", &check)) (super::roles::section(visit)) (list) })
}

fn operations() -> Vec<(&'static str, &'static str)> {
    Operation::ALL.iter().map(|operation| (operation.name(), operation.name())).collect()
}

/// The form that asks for a decision, and the decision.
fn check(visit: &mut Visit<'_>) -> Markup {
    let form = Form::get("/access", visit.fields)
        .hinted("Principal", "who", "", "User:alice")
        .choice("Operation", "does", &operations(), "Read")
        .hinted("Resource", "with", "", RESOURCES)
        .hinted("Host", "where", "", "127.0.0.1")
        .hinted("Groups", "groups", "", "none");
    let decision = visit.fields.is_set("who").then(|| match answer(visit) {
        Ok(Verdict { allowed, reason, next, .. }) => {
            let (tone, word) = if allowed { (Tone::Good, "Allowed") } else { (Tone::Bad, "Denied") };
            let text = html! {
                (word) ": " (ui::name(&reason)) "."
                @if let Some(next) = next { " To change this: " code { (ui::name(&next)) } }
            };
            ui::notice(tone, &text)
        }
        Err(failure) => ui::notice(Tone::Bad, &ui::name(&failure.to_string())),
    });
    html! { (form.plain("Check")) (decision.unwrap_or_default()) }
}

pub(super) fn usage(why: String) -> Failure {
    Failure::new(Exit::Usage, "invalid input", why)
}

fn answer(visit: &mut Visit<'_>) -> Result<Verdict, Failure> {
    let fields = visit.fields;
    let principal = parse_principal(fields.text("who")).map_err(usage)?;
    let operation = parse_operation(fields.text("does")).map_err(usage)?;
    let resource = parse_resource(fields.text("with")).map_err(usage)?;
    let host = if fields.is_set("where") { fields.text("where") } else { "127.0.0.1" };
    let groups = fields.text("groups").split(',').map(str::trim).collect();
    decide_for_member(
        visit.admin,
        (&Asker { principal, host: Host::parse(host) }, &groups),
        operation,
        &resource,
    )
}

fn list(visit: &Visit<'_>, acls: &[Acl]) -> Markup {
    let wanted = visit.fields.text("q").to_lowercase();
    let resource = |acl: &Acl| {
        let resource = access::resource_of(acl);
        format!("{}:{}", resource.kind.name(), resource.name)
    };
    // A search matches the ACL as a sentence, or its cells in the table.
    let text = |acl: &Acl| format!("{acl}\n{} {}", acl.operation, resource(acl));
    let mut found: Vec<&Acl> = acls.iter().filter(|acl| text(acl).to_lowercase().contains(&wanted)).collect();
    found.sort_unstable();
    let table = Table::new("ACLs", found)
        .text("Principal", |acl| ui::name(&acl.principal))
        .by_text("principal", |acl| acl.principal.to_string())
        .text("Permission", |acl| match acl.permission {
            Permission::Deny => ui::badge(Tone::Bad, "Deny"),
            _ => ui::badge(Tone::Good, "Allow"),
        })
        .text("Operation", |acl| html! { (acl.operation.to_string()) })
        .text("Resource", |acl| html! { (ui::name(&resource(acl))) @if acl.pattern == PatternType::Prefixed { span.quiet { " (prefix)" } } })
        .by_text("resource", |acl| resource(acl))
        .text("Host", |acl| ui::name(if &*acl.host == "*" { "any" } else { &acl.host }))
        .number("", |acl| visit.form("/access/unrule", "/access").map(|form| rule_fields(form, acl).danger("Remove")).unwrap_or_default())
        .or_empty("No ACLs found", "");
    html! { (Form::get("/access", visit.fields).filter("Filter ACLs", "q").toolbar()) (table.paged(visit.fields)) }
}

/// What names one rule.
fn rule_fields<'a>(form: Form<'a>, acl: &Acl) -> Form<'a> {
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

fn sentence(verb: &str, acls: &[Acl]) -> String {
    acls.iter().map(|acl| format!("{verb} ACL: {}.", access::sentence(acl))).collect::<Vec<_>>().join(" ")
}

pub(crate) fn add(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let acls = rule(visit)?;
    told(visit.admin.create_acls(acls.clone())?)?;
    Ok(done(sentence("Added", &acls)))
}

pub(crate) fn remove(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let filters = rule(visit)?.iter().map(exactly).collect();
    let removed = told(visit.admin.delete_acls(filters)?)?;
    match removed.is_empty() {
        true => Err(Failure::new(Exit::Failure, "cannot remove the ACL", "it no longer exists")),
        false => Ok(done(sentence("Removed", &removed))),
    }
}
