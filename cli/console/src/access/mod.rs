//! ACLs, SCRAM users and quotas.

pub(crate) mod acls;
pub(crate) mod audit;
pub(crate) mod quotas;
pub(crate) mod roles;
pub(crate) mod users;

use klamm_cli_base::exit::Failure;
use maud::{Markup, html};

use crate::ui::{self, Page};
use crate::{Done, Visit};

pub(crate) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let body = html! { (acls::sections(visit)?) (users::section(visit)) (quotas::section(visit)) };
    Ok(Page::new("Access", body))
}

/// A section with a list, or the reason why there is none, and a button that opens a form.
fn list_section(
    title: &str,
    list: Result<Markup, Failure>,
    verb: &str,
    form: Option<Markup>,
    is_open: bool,
) -> Markup {
    let list = list.unwrap_or_else(|failure| ui::failure(&failure));
    let Some(form) = form else { return ui::section(title, &list) };
    let id = format!("edit-{}", title.to_lowercase());
    let content = html! { (ui::panel(&id, verb, is_open, &form)) (list) };
    ui::section_with(title, &ui::button(&format!("#{id}"), verb), &content)
}

fn done(sentence: String) -> Done {
    Done { sentence, next: "/access".to_owned() }
}
