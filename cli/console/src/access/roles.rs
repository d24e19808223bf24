//! Granting and revoking roles.

use klamm_access::Role;
use klamm_cli_base::access::{exactly, parse_principal, role_rules, told};
use klamm_cli_base::exit::{Exit, Failure};
use maud::Markup;

use super::acls::usage;
use crate::{Done, Visit, ui};

pub(crate) const PATH: &str = "/access/role";

pub(super) fn section(visit: &Visit<'_>) -> Markup {
    let form = visit.form(PATH, "/access").map(|form| {
        form.choice("Change", "change", &[("grant", "Grant"), ("revoke", "Revoke")], "grant")
            .choice("Role", "role", &Role::ALL.map(|role| (role.name(), role.name())), "reader")
            .needed("User:NAME or Group:NAME", "holder", "")
            .hinted("Prefix of names", "scope", "", "payroll, or *")
            .button("Apply")
    });
    let about = ui::note(
        "A role adds ACLs for all topics, groups, subjects, connectors, streams and tables whose names have a prefix.",
    );
    super::list_section("Roles", Ok(about), "Grant or revoke a role", form, visit.has_failed(PATH))
}

pub(crate) fn change(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let (fields, scope) = (visit.fields, visit.fields.text("scope"));
    let role = Role::parse(fields.text("role")).map_err(usage)?;
    let holder = parse_principal(fields.needed("holder")?).map_err(usage)?;
    let acls = role_rules(role, &holder, scope)?;
    let binding =
        if scope.is_empty() { role.name().to_owned() } else { format!("{} for {scope}", role.name()) };

    if fields.text("change") != "revoke" {
        told(visit.admin.create_acls(acls)?)?;
        return Ok(super::done(format!("Granted the role {binding} to {holder}.")));
    }
    match told(visit.admin.delete_acls(acls.iter().map(exactly).collect())?)?.is_empty() {
        true => Err(Failure::new(
            Exit::Failure,
            "cannot revoke the role",
            format!("{holder} has none of its ACLs"),
        )),
        false => Ok(super::done(format!("Revoked the role {binding} from {holder}."))),
    }
}
