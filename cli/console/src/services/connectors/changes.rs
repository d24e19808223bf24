//! Pausing, resuming, stopping, restarting and deleting connectors.

use axum::http::Method;
use klamm_cli_base::exit::{Exit, Failure};
use maud::{Markup, html};
use serde_json::Value;

use super::{Connector, href, path};
use crate::remote::Service;
use crate::services::json::Json as _;
use crate::services::{administrator, change_form};
use crate::{Done, Visit, ui};

pub(crate) const CONTROL: &str = "/connector/control";
pub(crate) const DELETE: &str = "/connector/delete";

pub(super) fn buttons(visit: &Visit<'_>, connector: &Connector) -> Markup {
    let verbs: &[&str] = match connector.own_state() {
        "STOPPED" => &["resume"],
        "PAUSED" => &["resume", "stop"],
        _ => &["pause", "stop", "restart"],
    };
    html! {
        form.actions method="post" action=(CONTROL) {
            (change_form(visit, CONTROL, &href("", &connector.name)).hidden("name", &connector.name).fields())
            @for verb in verbs { button id=(verb) name="verb" value=(verb) { (ui::capitalized(verb)) } }
        }
        a.button.danger href="#delete" { "Delete" }
    }
}

pub(super) fn task_button(visit: &Visit<'_>, name: &str, task: &Value) -> Markup {
    let form = change_form(visit, CONTROL, &href("", name)).hidden("name", name);
    form.hidden("verb", "restart").hidden("task", &task.plain()).plain("Restart")
}

pub(crate) fn control(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let name = visit.fields.needed("name")?;
    let (method, rest, asked) = match (visit.fields.text("verb"), visit.fields.number::<u32>("task")?) {
        ("restart", Some(task)) => {
            (Method::POST, format!("/tasks/{task}/restart"), format!("Restarting task {task} of"))
        }
        ("restart", None) => (Method::POST, "/restart?includeTasks=true".into(), "Restarting".into()),
        ("pause", None) => (Method::PUT, "/pause".into(), "Pausing".into()),
        ("resume", None) => (Method::PUT, "/resume".into(), "Resuming".into()),
        ("stop", None) => (Method::PUT, "/stop".into(), "Stopping".into()),
        _ => return Err(Failure::new(Exit::Usage, "nothing was changed", "the action is unknown")),
    };
    send(visit, method, &rest, None)?;
    Ok(Done { sentence: format!("{asked} connector {name}."), next: href("", name) })
}

pub(super) fn delete_panel(visit: &Visit<'_>, name: &str) -> Markup {
    let form = change_form(visit, DELETE, &href("", name)).hidden("name", name);
    let content = html! {
        (ui::note("Its topics and its offsets stay."))
        (form.confirmation("Type its name to confirm").danger("Delete connector"))
    };
    ui::panel("delete", "Delete this connector", visit.has_failed(DELETE), &content)
}

pub(crate) fn delete(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let name = confirmed(visit)?;
    send(visit, Method::DELETE, "", None)?;
    Ok(Done { sentence: format!("Deleted connector {name}."), next: "/connectors".into() })
}

/// The connector, if the visitor has typed its name.
pub(super) fn confirmed<'a>(visit: &Visit<'a>) -> Result<&'a str, Failure> {
    let name = visit.fields.needed("name")?;
    let why = "the confirmation does not match the connector's name";
    if visit.fields.text("typed") == name {
        Ok(name)
    } else {
        Err(Failure::new(Exit::Usage, "nothing was changed", why))
    }
}

/// Sends a change of the connector in the field `name`, if the visitor may make it.
pub(super) fn send(
    visit: &Visit<'_>,
    method: Method,
    rest: &str,
    body: Option<&Value>,
) -> Result<(), Failure> {
    visit.at(Service::Connect).require(administrator())?;
    let name = visit.fields.needed("name")?;
    let reply = visit.remote(Service::Connect)?.send(method, &path(name, rest), body)?;
    reply.or_fail(format!("cannot change connector {name}")).map(drop)
}
