//! Connectors and their tasks.

pub(super) mod changes;
pub(super) mod config;
pub(super) mod dead_letters;
pub(super) mod form;
pub(super) mod offsets;
mod systems;

use klamm_cli_base::exit::Failure;
use maud::{Markup, html};
use serde_json::{Value, json};

use super::json::Json as _;
use super::{
    administrator, excerpt, flow, headline, listed, matches_filter, may_change, page, state_badge, tone_of,
    viewer,
};
use crate::Visit;
use crate::fields::encoded;
use crate::remote::{Remote, Service};
use crate::sampler::Sampled;
use crate::ui::{self, Form, Page, Table, Tone, Unit};

/// A connector, as one element of `GET /connectors?expand=info&expand=status`.
pub(super) struct Connector {
    pub(super) name: String,
    json: Value,
}

impl Connector {
    /// All connectors, by name.
    pub(super) fn all(connect: &Remote) -> Result<Vec<Self>, Failure> {
        let Value::Object(all) = connect.get("/connectors?expand=info&expand=status")? else {
            return Ok(Vec::new());
        };
        let mut all: Vec<_> = all.into_iter().map(|(name, json)| Self { name, json }).collect();
        all.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(all)
    }

    /// The connector in the field `name`, if the visitor may see it.
    fn of(visit: &Visit<'_>) -> Result<(Self, Remote), Failure> {
        visit.at(Service::Connect).require(viewer())?;
        let (name, connect) = (visit.fields.needed("name")?, visit.remote(Service::Connect)?);
        let info = connect.get(&path(name, ""))?;
        // A connector that has just been created has no status yet.
        let status = connect.get(&path(name, "/status")).unwrap_or_default();
        Ok((Self { name: name.to_owned(), json: json!({"info": info, "status": status}) }, connect))
    }

    fn config(&self) -> &Value {
        &self.json["info"]["config"]
    }

    pub(super) fn setting(&self, key: &str) -> Option<&str> {
        Some(self.config()[key].text().trim()).filter(|value| !value.is_empty())
    }

    pub(super) fn is_sink(&self) -> bool {
        self.json["info"]["type"] == "sink"
    }

    pub(super) fn class(&self) -> &str {
        short_class(self.config()["connector.class"].text())
    }

    fn own_status(&self) -> &Value {
        &self.json["status"]["connector"]
    }

    fn own_state(&self) -> &str {
        self.own_status()["state"].as_str().unwrap_or("UNASSIGNED")
    }

    fn tasks(&self) -> &[Value] {
        self.json["status"]["tasks"].items()
    }

    fn tasks_in(&self, state: &str) -> usize {
        self.tasks().iter().filter(|task| task["state"] == state).count()
    }

    /// A connector with a failed task counts as failed, although Connect reports it as running.
    pub(super) fn state(&self) -> &str {
        if self.tasks_in("FAILED") > 0 { "FAILED" } else { self.own_state() }
    }

    /// The errors of the connector and its tasks, each with the name of what has failed.
    pub(super) fn errors(&self) -> impl Iterator<Item = (String, &str)> {
        let tasks = self.tasks().iter().map(|task| (format!("Task {}", task["id"]), task));
        let all = [("Connector".to_owned(), self.own_status())].into_iter().chain(tasks);
        all.filter_map(|(name, status)| Some((name, status["trace"].as_str()?)))
    }

    /// The consumer group of a sink.
    pub(super) fn group(&self) -> Option<String> {
        let chosen = self.setting("consumer.override.group.id").map(str::to_owned);
        self.is_sink().then(|| chosen.unwrap_or_else(|| format!("connect-{}", self.name)))
    }

    pub(super) fn dead_letter_topic(&self) -> Option<&str> {
        self.setting("errors.deadletterqueue.topic.name").filter(|_| self.is_sink())
    }

    /// The topics that its configuration names. It may use others.
    pub(super) fn configured_topics(&self) -> impl Iterator<Item = &str> {
        let keys: &[&str] = if self.is_sink() { &["topics"] } else { &["topic", "kafka.topic"] };
        let lists = keys.iter().filter_map(|key| self.setting(key));
        lists.flat_map(|list| list.split(',')).map(str::trim).filter(|topic| !topic.is_empty())
    }

    fn lag(&self, sampled: Option<&Sampled>) -> Option<i64> {
        sampled?.now.groups.get(&*self.group()?)?.lag()
    }

    fn page(&self, tab: &str, body: Markup) -> Page {
        let mut tabs = vec![
            (href("", &self.name), "Status"),
            (href("/config", &self.name), "Configuration"),
            (href("/offsets", &self.name), "Offsets"),
        ];
        tabs.extend(self.is_sink().then(|| (href("/dead-letters", &self.name), "Dead letters")));
        let page = page(&self.name, body).under("/connectors", "Connectors").tabs(&tabs, tab);
        page.badge(tone_of(self.state()), &self.state().to_lowercase())
    }
}

/// A path of Connect's API.
pub(super) fn path(name: &str, rest: &str) -> String {
    format!("/connectors/{}{rest}", encoded(name))
}

/// The address of one of a connector's pages.
pub(super) fn href(tab: &str, name: &str) -> String {
    format!("/connector{tab}?name={}", encoded(name))
}

fn short_class(class: &str) -> &str {
    let name = class.rsplit('.').next().unwrap_or(class);
    name.strip_suffix("Connector").filter(|short| !short.is_empty()).unwrap_or(name)
}

pub(super) fn list(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    if !Service::Connect.is_configured(visit) {
        return Ok(Service::Connect.missing("Connectors"));
    }
    visit.at(Service::Connect).require(viewer())?;
    let mut connectors = Connector::all(&visit.remote(Service::Connect)?)?;
    connectors.retain(|it| matches_filter(visit, &it.name) || matches_filter(visit, it.class()));
    let sampled = visit.sampled().ok();
    let table = Table::new("Connectors", connectors)
        .text("Connector", |it| ui::link(&href("", &it.name), &it.name))
        .by_text("name", |it| it.name.clone())
        .text("State", |it| state_badge(it.state()))
        .by_text("state", |it| it.state().to_owned())
        .text("Type", |it| ui::name(it.json["info"]["type"].text()))
        .optional()
        .text("Class", |it| ui::name(it.class()))
        .by_text("class", |it| it.class().to_owned())
        .optional()
        .number("Running tasks", |it| html! { (it.tasks_in("RUNNING")) " of " (it.tasks().len()) })
        .number("Lag", |it| html! { @if it.is_sink() { (ui::count(it.lag(sampled.as_ref()))) } })
        .by_number("lag", |it| it.lag(sampled.as_ref()).map(|lag| lag as f64))
        .optional()
        .text("Error", |it| html! { @if let Some((_, trace)) = it.errors().next() { span.brief { (ui::name(&headline(trace))) } } })
        .optional()
        .or_empty("No connectors", "A connector copies records between Kafka and another system.")
        .paged(visit.fields);
    let filter = Form::get("/connectors", visit.fields).filter("Filter connectors", "q").toolbar();
    let actions = html! { @if may_change(visit.at(Service::Connect), administrator()) { (ui::primary("/connectors/new", "Create connector")) } };
    Ok(page("Connectors", html! { (filter) (table) }).actions(actions))
}

pub(super) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let (connector, connect) = Connector::of(visit)?;
    let (name, may_change) = (&*connector.name, may_change(visit.at(Service::Connect), administrator()));
    let used = connect.get(&path(name, "/topics")).unwrap_or_default();
    let topics: Vec<&str> = used[name]["topics"].texts().collect();
    let mut facts = vec![
        ("Class", ui::name(connector.config()["connector.class"].text())),
        ("Worker", ui::name(connector.own_status()["worker_id"].text())),
        (
            if connector.is_sink() { "Reads" } else { "Writes" },
            listed(topics.iter().map(|it| ui::topic_link(it))),
        ),
    ];
    facts.extend(connector.group().map(|group| ("Consumer group", ui::group_link(&group))));
    let figures = figures(&connector, &topics, visit.sampled().ok().as_ref());
    let tasks = Table::new("Tasks", connector.tasks())
        .text("Task", |task| ui::count(task["id"].as_u64()))
        .text("State", |task| state_badge(task["state"].text()))
        .text("Worker", |task| ui::name(task["worker_id"].text()))
        .number("", |task| html! { @if may_change { (changes::task_button(visit, name, &task["id"])) } })
        .or_empty("No tasks", "")
        .all();
    let body = html! {
        @if may_change { (changes::delete_panel(visit, name)) }
        @for (what, trace) in connector.errors() {
            (ui::notice(Tone::Bad, &html! { strong { (what) " has failed" } (excerpt(trace)) }))
        }
        (figures)
        div.card { (ui::facts(&facts)) }
        (ui::section("Tasks", &tasks))
    };
    let actions = html! { (flow::button(name)) @if may_change { (changes::buttons(visit, &connector)) } };
    Ok(connector.page("Status", body).actions(actions))
}

fn figures(connector: &Connector, topics: &[&str], sampled: Option<&Sampled>) -> Markup {
    let rates = sampled.and_then(Sampled::rates);
    let running = html! { (connector.tasks_in("RUNNING")) small { " of " (connector.tasks().len()) } };
    let mut figures = vec![("Running tasks", running)];
    if let Some(group) = connector.group() {
        figures.push(("Records committed", Unit::PerSecond.show(rates.map(|it| it.group(&group)))));
        figures.push(("Lag", ui::count(connector.lag(sampled))));
    } else {
        let rate = rates.map(|rates| topics.iter().fold(0.0, |sum, topic| sum + rates.topic(topic).records));
        figures.push(("Records into its topics", Unit::PerSecond.show(rate)));
    }
    ui::stats(&figures)
}
