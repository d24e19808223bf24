//! The form of a connector, built from the definitions of its settings.

use std::collections::{BTreeMap, BTreeSet};

use klamm_cli_base::exit::Failure;
use klamm_core::security::acl::Operation;
use maud::{Markup, html};
use serde_json::{Value, json};

use super::config::{HIDDEN, MORE, PREFIX, SAVE, is_secret, validation};
use super::{Connector, short_class};
use crate::Visit;
use crate::auth::Right;
use crate::fields::{Fields, encoded};
use crate::remote::{Remote, Service};
use crate::services::json::Json as _;
use crate::services::{FORMS_SCRIPT, administrator, change_form, headline, may_change, page, viewer};
use crate::ui::{self, Page, Table};

/// These are shown first although their importance is low.
const CONVERTERS: [&str; 2] = ["key.converter", "value.converter"];
/// The group of the settings that have none.
const OWN_GROUP: &str = "Connector";

/// The first step of creating a connector.
pub(crate) fn classes(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    visit.at(Service::Connect).require(viewer())?;
    let plugins = visit.remote(Service::Connect)?.get("/connector-plugins")?;
    let section = |title: &str, kind: &str| {
        let of_kind = plugins.items().iter().filter(|plugin| plugin["type"] == kind);
        let mut classes: Vec<&str> = of_kind.map(|plugin| plugin["class"].text()).collect();
        let system = |class| super::systems::of(class, kind == "sink");
        classes.sort_by_key(|class| system(*class));
        let cards = html! {
            div.classes {
                @for variants in classes.chunk_by(|one, next| system(*one) == system(*next)) {
                    @let (name, purpose) = system(variants[0]);
                    div.card {
                        strong { (ui::name(name)) }
                        span.note { (purpose) }
                        @for class in variants {
                            a href={ "/connector/config?class=" (encoded(class)) } title=(class) {
                                (ui::name(short_class(class)))
                                @if variants.len() > 1 { " (" (ui::name(class.split('.').nth(1).unwrap_or("klamm"))) ")" }
                            }
                        }
                    }
                }
            }
        };
        ui::section(title, &cards)
    };
    // A refused text is not shown again, because it may contain passwords.
    let paste = html! {
        form.settings method="post" action=(SAVE) data-checked {
            (change_form(visit, SAVE, "/connectors/new").fields())
            textarea name=(MORE) rows="8" aria-label="Configuration" spellcheck="false" placeholder=r#"{"name": "…", "config": {…}}"# {}
            section #verdict aria-live="polite" {}
            div.actions { button.primary { "Create connector" } button type="button" data-check="/connector/validate" { "Validate" } }
        }
    };
    let paste = may_change(visit.at(Service::Connect), administrator())
        .then(|| ui::folded("Paste JSON or properties", &paste));
    let body = html! { (paste.unwrap_or_default()) (section("Sources: into Kafka", "source")) (section("Sinks: out of Kafka", "sink")) };
    Ok(page("Create a connector", body).under("/connectors", "Connectors").asset(FORMS_SCRIPT))
}

/// The form for the field `class`, or the configuration of the connector in the field `name`.
pub(crate) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    if !visit.fields.is_set("name") {
        visit.at(Service::Connect).require(administrator())?;
        let (class, connect) = (visit.fields.needed("class")?, visit.remote(Service::Connect)?);
        let config = json!({"connector.class": class});
        let settings = settings(&definitions(&connect, &config)?, &config);
        let body = match visit.console.is_read_only {
            true => ui::empty("This console is read-only", &html! {}),
            false => form(visit, &connect, &settings),
        };
        let page = page(format!("New {} connector", short_class(class)), body);
        return Ok(page.under("/connectors/new", "Connector classes").asset(FORMS_SCRIPT));
    }
    let (connector, connect) = Connector::of(visit)?;
    if !visit.at(Service::Connect).may(administrator()) {
        visit.at(Service::Connect).require(Right::on_cluster(Operation::DescribeConfigs))?;
    }
    let settings = settings(&definitions(&connect, connector.config())?, connector.config());
    let body = if may_change(visit.at(Service::Connect), administrator()) {
        form(visit, &connect, &settings)
    } else {
        Table::new("Configuration", settings.iter().filter(|setting| !setting.value.is_empty()))
            .text("Setting", |setting| ui::name(&setting.key))
            .text("Value", |setting| html! { code { (ui::name(&setting.value)) } })
            .all()
    };
    let config: Value = settings
        .iter()
        .filter(|setting| !connector.config()[&setting.key].is_null())
        .map(|setting| (&setting.key, &*setting.value))
        .collect();
    let body = html! { (body) (ui::folded("As JSON", &ui::code(&format!("{:#}", json!({"name": connector.name, "config": config}))))) };
    Ok(connector.page("Configuration", body).asset(FORMS_SCRIPT))
}

/// Asks only with the settings that add definitions, so that Connect does not connect to anything.
fn definitions(connect: &Remote, config: &Value) -> Result<Value, Failure> {
    // Apache Kafka does not validate a sink without topics.
    let mut asked = json!({"name": "definitions", "topics": "definitions"});
    let adds =
        |key: &str| ["connector.class", "transforms", "predicates"].contains(&key) || key.ends_with(".type");
    config.entries().filter(|(key, _)| adds(key)).for_each(|(key, value)| asked[key] = value.clone());
    validation(connect, &asked)
}

/// One field of the form.
#[derive(Default)]
struct Setting {
    key: String,
    /// [`HIDDEN`] for a secret.
    value: String,
    is_secret: bool,
    definition: Value,
    suggestions: Vec<String>,
}

/// The defined settings, followed by the other ones of the configuration.
fn settings(validation: &Value, config: &Value) -> Vec<Setting> {
    let defined = validation["configs"].items().iter().map(|it| (it["definition"]["name"].text(), it));
    let others = config.entries().map(|(key, _)| (key, &Value::Null));
    let mut seen = BTreeSet::new();
    let setting = |(key, described): (&str, &Value)| {
        let (definition, value) = (described["definition"].clone(), config[key].text());
        let is_plain =
            matches!(definition["type"].text(), "BOOLEAN" | "INT" | "LONG" | "SHORT" | "DOUBLE" | "CLASS");
        let is_name = ["name", "connector.class"].contains(&key);
        let is_secret = definition["type"] == "PASSWORD" || !is_plain && !is_name && is_secret(key, value);
        let suggestions = match definition["type"].text() {
            "BOOLEAN" => vec!["true".into(), "false".into()],
            _ => described["value"]["recommended_values"].texts().map(str::to_owned).collect(),
        };
        let value = if is_secret && !value.is_empty() { HIDDEN } else { value };
        Setting { key: key.into(), value: value.into(), is_secret, definition, suggestions }
    };
    defined.chain(others).filter(|(key, _)| !key.is_empty() && seen.insert(*key)).map(setting).collect()
}

impl Setting {
    fn is_required(&self) -> bool {
        self.definition["required"] == true
    }

    fn is_essential(&self) -> bool {
        self.is_required() || self.definition["importance"] == "HIGH" || CONVERTERS.contains(&&*self.key)
    }

    fn group(&self) -> &str {
        let group = self.definition["group"].as_str().unwrap_or(OWN_GROUP);
        if self.definition.is_null() { "Other settings" } else { group }
    }

    /// `draft` is what the visitor has submitted before. Secrets are not sent back.
    fn field(&self, draft: Option<&Fields>, converters: &[&str]) -> Markup {
        let (name, id) = (format!("{PREFIX}{}", self.key), encoded(&self.key));
        let drafted = draft.map(|draft| draft.raw(&name)).filter(|it| !self.is_secret && !is_secret("", it));
        let value = drafted.unwrap_or(&self.value);
        let suggestions: Vec<&str> = match self.key.ends_with(".converter") && self.suggestions.is_empty() {
            true => converters.to_vec(),
            false => self.suggestions.iter().map(String::as_str).collect(),
        };
        let default = self.definition["default_value"].as_str().filter(|_| !self.is_secret).map(headline);
        let (help, list) = (format!("help-{id}"), (!suggestions.is_empty()).then(|| format!("list-{id}")));
        html! {
            div.setting {
                label for={ "setting-" (id) } { code { (ui::name(&self.key)) } @if self.is_required() { span { "required" } } }
                @if value.contains('\n') || self.key == "schema.string" {
                    textarea id={ "setting-" (id) } name=(name) rows="2" spellcheck="false" aria-describedby=(help) { "\n" (value) }
                } @else if !self.is_secret && (CONVERTERS.contains(&&*self.key) || self.key == "quickstart") && !suggestions.is_empty() {
                    select id={ "setting-" (id) } name=(name) aria-describedby=(help) {
                        option value="" { "default" }
                        @for choice in suggestions.iter().filter(|choice| !choice.is_empty()).chain(Some(&value).filter(|own| !own.is_empty() && !suggestions.contains(own))) {
                            option value=(choice) selected[*choice == value] { (ui::visible(choice)) }
                        }
                    }
                } @else {
                    input id={ "setting-" (id) } type=(if self.is_secret { "password" } else { "text" }) name=(name) value=(value)
                        placeholder=[default] list=[&list] spellcheck="false" aria-describedby=(help)
                        autocomplete=(if self.is_secret { "new-password" } else { "off" });
                }
                @if let Some(list) = &list { datalist id=(list) { @for it in &suggestions { option value=(it) {} } } }
                p.note id=(help) { span.error {} (ui::name(self.definition["documentation"].text())) }
            }
        }
    }
}

fn form(visit: &Visit<'_>, connect: &Remote, settings: &[Setting]) -> Markup {
    let existing = visit.fields.text("name");
    let draft = visit.draft.filter(|draft| draft.action == SAVE).map(|draft| &draft.fields);
    let plugins = connect.get("/connector-plugins?connectorsOnly=false").unwrap_or_default();
    let converters = plugins.items().iter().filter(|plugin| plugin["type"] == "converter");
    let converters: Vec<&str> = converters.map(|plugin| plugin["class"].text()).collect();
    let from = format!("/connector/config{}", visit.fields.with(&[]));
    let mut hidden = change_form(visit, SAVE, &from).hidden("name", existing);
    let (mut essentials, mut groups) = (Vec::new(), BTreeMap::<_, Vec<&Setting>>::new());
    for setting in settings {
        if setting.key == "connector.class" || setting.key == "name" && !existing.is_empty() {
            hidden = hidden.hidden(&format!("{PREFIX}{}", setting.key), &setting.value);
        } else if setting.is_essential() {
            essentials.push(setting);
        } else {
            groups.entry((setting.group() != OWN_GROUP, setting.group())).or_default().push(setting);
        }
    }
    let is_public = |line: &&str| {
        line.split_once('=').or(line.split_once(':')).is_none_or(|(key, value)| !is_secret(key, value))
    };
    let more: Vec<&str> = draft
        .map_or("", |draft| draft.raw(MORE))
        .lines()
        .take_while(|line| !line.trim_start().starts_with('{'))
        .filter(is_public)
        .collect();
    html! {
        form.settings method="post" action=(SAVE) data-checked {
            (hidden.fields())
            div.card { @for setting in essentials { (setting.field(draft, &converters)) } }
            @for ((_, group), settings) in &groups {
                details.card open[*group == OWN_GROUP || settings.iter().any(|it| !it.value.is_empty())] {
                    summary { (ui::name(group)) span.quiet { " " (settings.len()) } }
                    @for setting in settings { (setting.field(draft, &converters)) }
                }
            }
            label.card {
                span { "Additional settings, such as those of converters and transforms (one NAME=VALUE per line)" }
                textarea name=(MORE) rows="3" spellcheck="false" { (more.join("\n")) }
            }
            section #verdict aria-live="polite" {}
            div.actions {
                button.primary { (if existing.is_empty() { "Create connector" } else { "Save" }) }
                button type="button" data-check="/connector/validate" { "Validate" }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Apache Kafka's Connect returns secrets as they are.
    #[test]
    fn stored_secrets_never_reach_the_form() {
        let validation = json!({"configs": [{"definition": {"name": "pin", "type": "PASSWORD"}}]});
        let config =
            json!({"pin": "s3cret", "x.password": "s3cret", "url": "a://b:s3cret@c", "topic": "orders"});
        let html: String = settings(&validation, &config).iter().map(|it| it.field(None, &[]).0).collect();
        assert!(!html.contains("s3cret") && html.contains("value=\"orders\""), "{html}");
        assert_eq!(html.matches(HIDDEN).count(), 3);
    }
}
