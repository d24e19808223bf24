//! Searching the audit log. Its topic is read with the visitor's own permissions.

use klamm_access::AUDIT_TOPIC;
use klamm_audit::{AuditLog, Line, Outcome};
use klamm_cli_base::exit::Failure;
use klamm_wire::ErrorCode;
use maud::{Markup, html};

use crate::Visit;
use crate::fields::Fields;
use crate::records::{Reading, Search};
use crate::ui::{self, Form, Page, Table, Tone};

const TITLE: &str = "Audit log";
const SHOWN_MAX: usize = 50;

pub(crate) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let (fields, console) = (visit.fields, visit.console);
    let own = klamm_audit::installed().and_then(AuditLog::topic).unwrap_or(AUDIT_TOPIC);
    let topic = if fields.is_set("log") { fields.text("log") } else { own };
    if let Some(error) =
        visit.admin.describe_topics(Some(vec![topic.into()]))?.into_values().find_map(Result::err)
    {
        return Ok(Page::new(
            TITLE,
            match error.code {
                ErrorCode::TOPIC_AUTHORIZATION_FAILED => ui::empty(
                    "You are not authorized",
                    &html! { "This page requires Read on the topic " code { (topic) } "." },
                ),
                _ => ui::empty(
                    "There is no audit log",
                    &html! { "Set " code { "klamm.audit.topic=" (topic) } " on every broker." },
                ),
            },
        ));
    }

    let query = [
        ("topic", topic),
        ("value", fields.text("q")),
        ("value-as", "text"),
        ("resume", fields.text("resume")),
    ];
    let search =
        Search::of(&Fields(query.map(|(key, value)| (key.to_owned(), value.to_owned())).into()), SHOWN_MAX)?;
    let mut reading = Reading::begin(visit, search, &console.searches)?;
    let malformed = std::cell::Cell::new(0);
    let (lines, _) = reading.next_if(&|record| {
        let value = record.value.as_deref().unwrap_or_default();
        let line: Line =
            serde_json::from_slice(value).inspect_err(|_| malformed.update(|count| count + 1)).ok()?;
        is_selected(fields, &line).then_some((line, value.len()))
    })?;

    let older = fields.with(&[("resume", &reading.search().resume(&reading.rest))]);
    Ok(Page::new(
        TITLE,
        html! {
            (form(fields))
            @if !reading.unavailable.is_empty() { (ui::notice(Tone::Warning, &html! { "Entries are missing, because a partition has no leader." })) }
            @if malformed.get() > 0 { (ui::notice(Tone::Warning, &html! { (malformed.get()) " records of " (ui::topic_link(topic)) " are not audit entries." })) }
            (table(lines))
            @if !reading.rest.is_empty() { div.pager { (ui::button(&older, "Older entries")) } }
        },
    ))
}

fn is_selected(fields: &Fields, line: &Line) -> bool {
    let is = |name: &str, value: &str| !fields.is_set(name) || fields.text(name) == value;
    is("service", &line.service)
        && is("result", &line.result)
        && (is("who", &line.principal) || is("who", line.principal.trim_start_matches("User:")))
}

fn form(fields: &Fields) -> Markup {
    let choices = |names: &[&'static str]| {
        std::iter::once(("", "any")).chain(names.iter().map(|name| (*name, *name))).collect::<Vec<_>>()
    };
    Form::get("/audit", fields)
        .hidden("log", fields.text("log"))
        .hinted("User", "who", "", "any")
        .choice(
            "Service",
            "service",
            &choices(&[&["broker", "console"][..], &klamm_access::SERVICES].concat()),
            "",
        )
        .choice("Result", "result", &choices(&Outcome::ALL.map(Outcome::name)), "")
        .text("Text", "q", "")
        .plain("Search")
}

fn table(lines: Vec<Line>) -> Markup {
    let below = |main: &str, rest: &str| html! { (ui::name(main)) @if !rest.is_empty() { br; span.quiet { (ui::name(rest)) } } };
    let tone = |line: &Line| match &*line.result {
        "success" => Tone::Good,
        "denied" => Tone::Bad,
        _ => Tone::Warning,
    };
    let origin = |line: &Line| {
        if line.via.is_empty() { line.address.clone() } else { format!("{} via {}", line.address, line.via) }
    };

    Table::new(TITLE, lines)
        .text("Time (UTC)", |line| ui::time(line.timestamp))
        .text("User", |line| below(&line.principal, &origin(line)))
        .text("Action", |line| below(&line.action, &line.service))
        .text("Resource", |line| below(&line.resource, &line.detail))
        .text("Result", |line| html! { (ui::badge(tone(line), &line.result)) @if line.count > 1 { " × " (line.count) } (below("", &line.reason)) })
        .or_empty("No matching entries", "")
        .all()
}
