//! The time line: what has happened to the cluster, and what it cost.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Mutex;

use klamm_core::event::Event;
use klamm_core::figures::{Happening, Moment};
use klamm_reports::html::{Cell, Page};

use super::sessions::lock;
use super::{Visit, forms, shown};
use crate::exit::Failure;
use crate::render::counted;
use crate::when::now_ms;

/// So many changes by visitors are remembered.
const CHANGES_MAX: usize = 500;
/// So many moments stand on the page.
const SHOWN_MAX: usize = 300;
/// So many partitions or topics are named in a row.
const NAMED_MAX: usize = 4;

/// What visitors have changed.
#[derive(Default)]
pub(super) struct Changes(Mutex<VecDeque<(i64, String)>>);

impl Changes {
    /// Somebody has changed something.
    pub(super) fn note(&self, user: &str, sentence: &str) {
        tracing::info!(target: "klamm::console", %user, change = %sentence, "changed by hand");
        let mut changes = lock(&self.0);
        if changes.len() == CHANGES_MAX {
            changes.pop_front();
        }
        changes.push_back((now_ms(), format!("{user}: {sentence}")));
    }
}

/// A row of the time line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Row {
    at_ms: i64,
    what: String,
    /// Partitions or topics, and how many there are.
    names: Vec<String>,
    count: usize,
    /// What it has meant for clients; empty for nothing.
    cost: String,
    /// Somebody should look after it.
    is_grave: bool,
    /// A scenario in which the same happens.
    scenario: Option<&'static str>,
}

impl Row {
    fn new(at_ms: i64, what: impl Into<String>) -> Self {
        let (what, cost, names) = (what.into(), String::new(), Vec::new());
        Self { at_ms, what, names, count: 0, cost, is_grave: false, scenario: None }
    }

    fn grave(self) -> Self {
        Self { is_grave: true, ..self }
    }

    fn costs(self, cost: impl Into<String>) -> Self {
        Self { cost: cost.into(), ..self }
    }

    fn like(self, scenario: &'static str) -> Self {
        Self { scenario: Some(scenario), ..self }
    }

    /// Whether it has to do with a partition, a topic, a group or a broker of this name.
    fn is_about(&self, about: &str) -> bool {
        let has = |text: &String| text.to_lowercase().contains(about);
        about.is_empty() || has(&self.what) || self.names.iter().any(has)
    }
}

/// A length of time for people.
fn lasted(ms: i64) -> String {
    match ms {
        0..1_000 => format!("{ms} ms"),
        1_000..60_000 => format!("{}.{} s", ms / 1_000, ms / 100 % 10),
        60_000..3_600_000 => format!("{} min {} s", ms / 60_000, ms / 1_000 % 60),
        _ => format!("{} h {} min", ms / 3_600_000, ms / 60_000 % 60),
    }
}

/// What the metadata tells, in words.
fn of_moment(moment: &Moment) -> Row {
    let Moment { at_ms, what, names, count, after_ms, .. } = moment;
    let many = |noun: &str| counted(*count as u64, noun);
    let partitions = many("partition");
    let row = |text: String| Row::new(*at_ms, text);
    let after = |words: &str| after_ms.map_or_else(String::new, |ms| format!("{words} for {}", lasted(ms)));
    let row = match what {
        Happening::BrokerStarted(id) => row(format!("Broker {id} has started")),
        Happening::BrokerServes(id) => row(format!("Broker {id} serves")).costs(after("it was away")),
        Happening::BrokerFenced(id) => {
            row(format!("Broker {id} is left out: it does not answer, or has stopped"))
                .grave()
                .like("clean-election")
        }
        Happening::BrokerStops(id) => {
            row(format!("Broker {id} hands over what it leads, and stops")).like("rolling-restart")
        }
        Happening::BrokerRemoved(id) => row(format!("Broker {id} was taken out of the cluster")),
        Happening::DirectoryLost(id) => row(format!("Broker {id} has lost a log directory")).grave(),
        Happening::LeaderElected { from: _, to, is_unclean: true } => {
            row(format!("Broker {to} leads {partitions} although it may lack acknowledged records"))
                .costs("records may be lost")
                .grave()
                .like("unclean-election")
        }
        Happening::LeaderElected { from: Some(from), to, .. } => {
            row(format!("Broker {to} leads {partitions} in the place of broker {from}"))
                .like("clean-election")
        }
        Happening::LeaderElected { from: None, to, .. } => {
            row(format!("Broker {to} leads {partitions} again")).costs(after("nobody could read or write"))
        }
        Happening::LeaderLost(id) => row(format!("Nobody leads {partitions} any more; broker {id} did"))
            .costs("nobody can read or write")
            .grave(),
        Happening::LeftIsr(id) => {
            row(format!("Broker {id} is out of sync in {partitions}")).like("high-watermark")
        }
        Happening::JoinedIsr(id) => row(format!("Broker {id} is in sync in {partitions}")),
        Happening::ReplicasChanged => row(format!("{partitions} on the way to other brokers")),
        Happening::TopicCreated => row(format!("{} created", many("topic"))),
        Happening::TopicDeleted => row(format!("{} deleted", many("topic"))),
        Happening::SettingChanged { of, key } => row(format!("Setting {key} of {of} changed")),
        Happening::FeatureChanged { name, level } => row(format!("Feature {name} is at level {level}")),
    };
    Row { names: names.iter().map(ToString::to_string).collect(), count: *count, ..row }
}

/// What only this node knows, in words.
fn of_event(at_ms: i64, event: &Event) -> Option<Row> {
    let row = |text: String| Row::new(at_ms, text);
    Some(match event {
        Event::GroupRebalanced { group, members, reason, .. } => {
            let members = counted(*members, "member");
            row(format!("Group {group} is rebalanced among {members}: {reason}")).like("rebalance")
        }
        Event::MemberExpired { group, member } => {
            row(format!("Member {member} of group {group} was silent for too long"))
        }
        Event::LogDirFailed { kind, .. } => {
            row(format!("A log directory of this broker has failed: {kind}")).grave()
        }
        Event::SyncedRecordsLost { partition, log_end_offset, synced_end } => {
            let text = format!(
                "The disk of this broker has lost records of {partition}; they are copied from others"
            );
            row(text).costs(format!("offsets {log_end_offset} to {}", synced_end - 1)).grave()
        }
        Event::TornTail { partition, .. } => {
            row(format!("The end of {partition} was incomplete after a crash, and is cut off"))
                .like("fsync-and-power")
        }
        Event::TransactionTimedOut { transactional_id, .. } => {
            row(format!("Transaction {transactional_id} was open for too long, and is aborted"))
                .like("zombie-fencing")
        }
        Event::QuorumLeader { leader: Some(leader), .. } => {
            row(format!("Node {leader} is the active controller")).like("quorum-election")
        }
        Event::QuorumLeader { leader: None, .. } => {
            row("This node knows no active controller".to_owned()).like("quorum-election")
        }
        Event::AccessChange { principal, host, change } => row(format!("{principal} from {host}: {change}")),
        _ => return None,
    })
}

/// The newest rows about something, the newest first.
pub(super) fn newest(visit: &Visit<'_>, about: &str, count: usize) -> Vec<Row> {
    let Visit { console, .. } = visit;
    // Pages are made on threads that may wait.
    let moments =
        tokio::runtime::Handle::current().block_on(console.view.look(klamm_core::node::Node::moments));
    let mut rows: Vec<Row> = moments.unwrap_or_default().iter().map(|moment| of_moment(moment)).collect();
    rows.extend(console.view.events().iter().filter_map(|(at_ms, event)| of_event(*at_ms, event)));
    rows.extend(lock(&console.changes.0).iter().map(|(at_ms, change)| Row::new(*at_ms, change.clone())));
    let about = about.to_lowercase();
    rows.retain(|row| row.is_about(&about));
    rows.sort_by_key(|row| std::cmp::Reverse(row.at_ms));
    rows.truncate(count);
    rows
}

/// The names of a few, or the topics of many partitions.
fn concerned(row: &Row) -> Vec<String> {
    if row.count <= NAMED_MAX {
        return row.names.clone();
    }
    let topic = |name: &String| name.rsplit_once('-').map_or(name.clone(), |(topic, _)| topic.to_owned());
    let topics: BTreeSet<String> = row.names.iter().map(topic).collect();
    let mut named: Vec<String> = topics.iter().take(NAMED_MAX).cloned().collect();
    if topics.len() > NAMED_MAX || row.count > row.names.len() {
        named.push("…".to_owned());
    }
    named
}

/// A table of rows.
pub(super) fn table(page: &mut Page, rows: &[Row]) {
    if rows.is_empty() {
        return page.paragraph("Nothing that this node remembers.");
    }
    let row = |row: &Row| {
        let mark =
            if row.is_grave { "<strong class=\"bad\" title=\"needs attention\">!</strong> " } else { "" };
        let names: Vec<String> = concerned(row).iter().map(|name| shown::name(name)).collect();
        let scenario =
            row.scenario.map_or_else(String::new, |name| format!("<code>klamm scenario run {name}</code>"));
        vec![
            shown::time(row.at_ms),
            Cell::Html(format!("{mark}{}", shown::name(&row.what))),
            Cell::Html(names.join(", ")),
            Cell::Text(row.cost.clone()),
            Cell::Html(scenario),
        ]
    };
    page.raw("<div class=\"stack\">");
    page.table(
        &["when (UTC)", "what", "concerns", "what it cost", "see the same happen"],
        rows.iter().map(row),
    );
    page.raw("</div>");
}

pub(super) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let about = visit.fields.text("about");
    let lead = "Elections, replicas, brokers, topics and settings of the whole cluster; rebalances, disks and changes by hand as this \
                broker knows them. Since its last start, the newest first.";
    let mut page = Page::plain("Time line", lead);
    page.raw(&forms::search("About", "about", about, ""));
    table(&mut page, &newest(visit, about, SHOWN_MAX));
    Ok(page)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn moment(what: Happening, after_ms: Option<i64>) -> Moment {
        let names = vec!["orders-3".into()];
        Moment { at_ms: 0, offset: 7, what, names, count: 40, after_ms }
    }

    /// Goal: a row says what has happened, to whom, and what it cost.
    #[test]
    fn a_failover_is_told_with_its_cost() {
        let elected = |from, is_unclean| Happening::LeaderElected { from, to: 1, is_unclean };
        let row = of_moment(&moment(elected(None, false), Some(61_500)));
        assert_eq!(row.what, "Broker 1 leads 40 partitions again");
        assert_eq!(row.cost, "nobody could read or write for 1 min 1 s");
        assert!(row.is_about("orders") && row.is_about("broker 1") && !row.is_about("payments"));
        assert!(of_moment(&moment(elected(Some(2), true), None)).is_grave);
    }
}
