//! The timeline: incidents on a time axis with a lane per broker, each with its cause and its impact.

mod changes;
mod incidents;
mod rows;
mod visible;

use std::collections::BTreeSet;

use klamm_cli_base::exit::Failure;
use klamm_cli_base::when::{now_ms, show_time};
use maud::{Markup, html};

use crate::Visit;
use crate::ui::{self, Form, Page, Tone};
pub(crate) use changes::{Changes, subjects};
use incidents::Incident;
use rows::Subject;

/// The incidents on the page, the events of each, and the topics that it names.
const INCIDENTS_MAX: usize = 300;
const EVENTS_MAX: usize = 40;
const TOPICS_MAX: usize = 12;
/// The shortest time that the axis spans.
const SPAN_MS_MIN: i64 = 60_000;
const DAY_MS: i64 = 86_400_000;
const RANGES: [(&str, &str); 4] = [("", "all"), ("15", "15 minutes"), ("60", "1 hour"), ("1440", "24 hours")];
const WITHOUT_NODE: &str = "Kafka's protocol does not report elections, ISR changes or rebalances. Only the console of a Klamm \
                            broker shows them; this one shows the changes that were made in it.";

pub(crate) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let (fields, now_ms) = (visit.fields, now_ms());
    let (about, broker) = (fields.text("about").to_lowercase(), fields.number::<i32>("broker")?);
    let since_ms = fields.number::<u32>("minutes")?.map(|minutes| now_ms - i64::from(minutes) * 60_000);
    let mut all = incidents::group(visible::rows(visit));
    all.retain(|it| {
        it.rows.iter().any(|row| row.is_about(&about))
            && broker.is_none_or(|id| it.subject == Subject::Broker(id))
            && (it.is_ongoing() || since_ms.is_none_or(|since_ms| it.end_ms() >= since_ms))
    });
    let omitted = all.len().saturating_sub(INCIDENTS_MAX);
    all.truncate(INCIDENTS_MAX);
    // The timeline matters most when brokers do not respond, so the lanes come from the node and the events.
    let known = visit.console.node().and_then(|node| {
        crate::wait(node.look(|node| node.image().active_brokers().map(|it| it.id).collect()))
    });
    let mut lanes: BTreeSet<i32> = known.unwrap_or_default();
    lanes.extend(all.iter().filter_map(lane));
    let mut form = Form::get("/timeline", fields)
        .filter("Filter by text", "about")
        .choice("Period", "minutes", &RANGES, "");
    if let Some(id) = broker {
        lanes.retain(|lane| *lane == id);
        form = form.hidden("broker", &id.to_string());
    }
    let body = html! {
        (limits(visit))
        (form.toolbar())
        @if !all.is_empty() { (Axis::new(&all, since_ms, now_ms).lanes(&lanes, &all)) }
        (list(&all))
        @if omitted > 0 { (ui::note(&format!("{omitted} older incidents are not shown. Use the filter to find them."))) }
        @if visit.console.node().is_some() {
            (ui::note("Events since this broker started, as far as your ACLs allow. Rebalances, disk errors and manual changes cover only this broker."))
        }
    };
    Ok(match broker {
        Some(id) => Page::new(format!("Timeline of broker {id}"), body).under("/timeline", "Timeline"),
        None => Page::new("Timeline", body),
    })
}

/// The newest incidents, for the overview.
pub(crate) fn recent(visit: &Visit<'_>, count: usize) -> Markup {
    let mut all = incidents::group(visible::rows(visit));
    all.truncate(count);
    html! { (list(&all)) @if visit.console.node().is_none() { (ui::note(WITHOUT_NODE)) } }
}

fn limits(visit: &Visit<'_>) -> Markup {
    html! { @if visit.console.node().is_none() { (ui::notice(Tone::Neutral, &html! { (WITHOUT_NODE) })) } }
}

fn lane(incident: &Incident) -> Option<i32> {
    if let Subject::Broker(id) = incident.subject { Some(id) } else { None }
}

/// The id of an incident's entry. It stays the same when newer incidents are added.
fn anchor(all: &[Incident], index: usize) -> String {
    let start_ms = all[index].start_ms();
    format!("incident-{start_ms}-{}", all[index + 1..].iter().filter(|it| it.start_ms() == start_ms).count())
}

struct Axis {
    from_ms: i64,
    to_ms: i64,
}

impl Axis {
    fn new(all: &[Incident], since_ms: Option<i64>, now_ms: i64) -> Self {
        let first_ms = all.iter().map(Incident::start_ms).min().unwrap_or(now_ms);
        Self {
            from_ms: since_ms.unwrap_or(first_ms - (now_ms - first_ms) / 50).min(now_ms - SPAN_MS_MIN),
            to_ms: now_ms,
        }
    }

    fn percent(&self, ms: i64) -> f64 {
        (100.0 * (ms - self.from_ms) as f64 / (self.to_ms - self.from_ms) as f64).clamp(0.0, 100.0)
    }

    fn label(&self, quarter: i64) -> String {
        let ms = self.from_ms + (self.to_ms - self.from_ms) * quarter / 4;
        let date = show_time(ms)
            .get(5..10)
            .filter(|_| self.to_ms - self.from_ms > DAY_MS)
            .map(|date| format!("{date} "));
        date.unwrap_or_default() + &ui::clock(ms)
    }

    /// The list below has the same content, so the bars are only a shortcut for the mouse.
    fn lanes(&self, brokers: &BTreeSet<i32>, all: &[Incident]) -> Markup {
        let bar = |(index, incident): (usize, &Incident)| {
            let from = self.percent(incident.start_ms());
            let to = if incident.is_ongoing() { 100.0 } else { self.percent(incident.end_ms()) };
            html! {
                a class=(incident.tone().class()) href={ "#" (anchor(all, index)) } tabindex="-1"
                    style=(format!("--from:{from:.2}%;--width:{:.2}%", (to - from).max(0.0)))
                    title={ (ui::clock(incident.start_ms())) " " (ui::visible(&incident.cause().what)) } {}
            }
        };
        html! {
            div.card.lanes aria-hidden="true" {
                @for id in brokers.iter().copied().map(Some).chain([None]) {
                    span { @if let Some(id) = id { "Broker " (id) } @else { "Cluster" } }
                    div.lane { @for item in all.iter().enumerate().rev().filter(|(_, it)| lane(it) == id) { (bar(item)) } }
                }
                span { "UTC" }
                div.ticks { @for quarter in 0..=4 { span { (self.label(quarter)) } } }
            }
        }
    }
}

fn list(all: &[Incident]) -> Markup {
    if all.is_empty() {
        return ui::empty("No events to show", &html! {});
    }
    html! { div #incidents .list { @for (index, incident) in all.iter().enumerate() { (entry(&anchor(all, index), incident)) } } }
}

fn entry(id: &str, incident: &Incident) -> Markup {
    let (impact, topics, tone) = (incident.impact().join(" · "), incident.topics(), incident.tone());
    let names = |max: usize| {
        html! {
            @for (index, topic) in topics.iter().take(max).enumerate() { @if index > 0 { ", " } (ui::name(topic)) }
            @if topics.len() > max { " and " (topics.len() - max) " more" }
        }
    };
    let mut facts = vec![("Cause", ui::name(&incident.rows[0].what))];
    facts.push(("Impact", html! { (if impact.is_empty() { "none recorded" } else { &impact }) }));
    facts.extend((!topics.is_empty()).then(|| ("Affected topics", names(TOPICS_MAX))));
    facts.extend(
        incident.cause().scenario.map(|name| ("Simulate", html! { code { "klamm scenario run " (name) } })),
    );
    let skipped = incident.rows.len().saturating_sub(EVENTS_MAX);
    html! {
        details class={ "incident " (tone.class()) } id=(id) {
            summary {
                span.when { (ui::time(incident.start_ms())) }
                span.what { (ui::name(&incident.cause().what)) @if tone == Tone::Bad { span.unseen { " (failure)" } } }
                span.impact { @if impact.is_empty() { (names(3)) } @else { (impact) } }
            }
            div.detail {
                (ui::facts(&facts))
                @if incident.rows.len() > 1 {
                    ol.events {
                        @if skipped > 0 { li.quiet { (skipped) " earlier events" } }
                        @for row in &incident.rows[skipped..] {
                            li { span.quiet { "+" (ui::duration(row.at_ms - incident.start_ms())) } (ui::name(&row.what)) }
                        }
                    }
                }
            }
        }
    }
}
