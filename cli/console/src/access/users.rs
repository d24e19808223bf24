//! SCRAM users.

use klamm_cli_base::connection::{AdminSession, all_or_failure, split};
use klamm_cli_base::exit::Failure;
use klamm_cli_base::users::NewUser;
use klamm_client::admin::UserChange;
use klamm_core::security::sasl::Scram;
use klamm_wire::Str;
use maud::{Markup, html};

use super::{done, list_section};
use crate::ui::{self, Table};
use crate::{Done, Visit};

const SET: &str = "/access/user";

pub(super) fn section(visit: &mut Visit<'_>) -> Markup {
    let described = visit.admin.describe_users(Vec::new());
    let list = described.map(|described| {
        Table::new("Users", split("", described, Str::to_string).0)
            .text("User", |(name, _)| ui::name(name))
            .text("SCRAM mechanisms", |(_, known)| html! { (known.iter().map(|(scram, _)| scram.name()).collect::<Vec<_>>().join(", ")) })
            .number("", |(name, _)| visit.form(SET, "/access").map(|form| form.hidden("user", name).danger("Remove")).unwrap_or_default())
            .or_empty("No SCRAM users", "")
            .all()
    });
    let form = visit.form(SET, "/access").map(|form| {
        form.needed("Username", "user", "")
            .password("New password", "password", "new-password")
            .button("Set password")
    });
    list_section("Users", list, "Add a user or set a password", form, visit.has_failed(SET))
}

pub(crate) fn set(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let (name, password) = (visit.fields.needed("user")?, visit.fields.raw("password"));
    let what = "cannot change the user";
    if visit.fields.0.iter().any(|(field, _)| field == "password") {
        alter_user(visit.admin, what, with_password(name, password)?)?;
        return Ok(done(format!("Set the password of user {name}.")));
    }
    let known = split("", visit.admin.describe_users(vec![name.into()])?, Str::to_string).0;
    let known = known.get(name).into_iter().flatten();
    let removed = known.map(|(scram, _)| UserChange::Remove(name.into(), *scram)).collect();
    alter_user(visit.admin, what, removed)?;
    Ok(done(format!("Removed user {name}.")))
}

/// A user with a password for both mechanisms, so that clients can have either.
pub(crate) fn with_password(name: &str, password: &str) -> Result<Vec<UserChange>, Failure> {
    let change = |scram: Scram| Ok(NewUser::new(name, scram, password, None)?.into_change());
    Scram::ALL.into_iter().map(change).collect()
}

/// Changes a user, one mechanism after the other: a request may name each user once.
pub(crate) fn alter_user(
    admin: &mut AdminSession,
    what: &str,
    changes: Vec<UserChange>,
) -> Result<(), Failure> {
    changes.into_iter().try_for_each(|change| all_or_failure(what, admin.alter_users(vec![change])?))
}
