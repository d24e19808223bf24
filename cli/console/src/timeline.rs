//! The time line: what has happened to the cluster, and what it cost.
//!
//! **Invariant:** a row is shown only to a visitor whose ACLs would reveal the same through Kafka's protocol.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Mutex;

use klamm_core::event::Event;
use klamm_core::figures::{Happening, Moment};
use klamm_core::security::acl::{Operation, ResourceType};
use klamm_net::untrusted::truncated;
use klamm_reports::html::{Cell, Page};

use super::fields::Fields;
use super::rights::Right;
use super::sessions::lock;
use super::{Visit, forms, shown};
use klamm_cli_base::exit::Failure;
use klamm_cli_base::render::counted;
use klamm_cli_base::when::now_ms;

/// So many changes by visitors are remembered.
const CHANGES_MAX: usize = 500;
/// The longest name that Kafka's protocol carries.
const NAME_BYTES_MAX: usize = 32 << 10;
/// The text of a row is truncated here: it may quote clients.
const TEXT_BYTES_MAX: usize = 1_024;
/// So many moments stand on the page.
const SHOWN_MAX: usize = 300;
/// So many partitions or topics are named in a row.
const NAMED_MAX: usize = 4;

/// What visitors have changed.
#[derive(Default)]
pub(super) struct Changes(Mutex<VecDeque<Change>>);

#[derive(Clone)]
struct Change {
    at_ms: i64,
    user: String,
    sentence: String,
    /// What other users need to see it, besides `Alter` on the cluster.
    subjects: Vec<Right>,
}

/// The rights to describe the topic or the group that a form changes.
pub(super) fn subjects(fields: &Fields) -> Vec<Right> {
    let named = [("name", ResourceType::Topic), ("topic", ResourceType::Topic), ("id", ResourceType::Group)];
    let given = named.into_iter().filter(|(field, _)| fields.is_set(field));
    given
        .map(|(field, kind)| Right::describe(kind, &truncated(&fields.text(field), NAME_BYTES_MAX)))
        .collect()
}

impl Changes {
    /// Somebody has changed something.
    pub(super) fn note(&self, user: &str, sentence: &str, subjects: Vec<Right>) {
        tracing::info!(target: "klamm::console", %user, change = %sentence, "changed in the console");
        let mut changes = lock(&self.0);
        if changes.len() == CHANGES_MAX {
            changes.pop_front();
        }
        let (user, sentence) = (user.to_owned(), truncated(&sentence, TEXT_BYTES_MAX));
        changes.push_back(Change { at_ms: now_ms(), user, sentence, subjects });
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
    /// The names are those of topics, not of partitions.
    names_topics: bool,
    /// What it has meant for clients; empty for nothing.
    cost: String,
    /// Somebody should look after it.
    is_grave: bool,
    /// A scenario in which the same happens.
    scenario: Option<&'static str>,
}

impl Row {
    fn new(at_ms: i64, what: impl Into<String>) -> Self {
        let (what, cost, names) = (truncated(&what.into(), TEXT_BYTES_MAX), String::new(), Vec::new());
        Self { at_ms, what, names, count: 0, names_topics: false, cost, is_grave: false, scenario: None }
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
        Happening::BrokerStarted(id) => row(format!("Broker {id} started")),
        Happening::BrokerServes(id) => row(format!("Broker {id} is online")).costs(after("unavailable")),
        Happening::BrokerFenced(id) => {
            row(format!("Broker {id} was fenced (unreachable or stopped)")).grave().like("clean-election")
        }
        Happening::BrokerStops(id) => {
            row(format!("Broker {id} started a controlled shutdown")).like("rolling-restart")
        }
        Happening::BrokerRemoved(id) => row(format!("Broker {id} was unregistered")),
        Happening::DirectoryLost(id) => row(format!("A log directory of broker {id} went offline")).grave(),
        Happening::LeaderElected { from: _, to, is_unclean: true } => {
            row(format!("Broker {to} became leader of {partitions} in an unclean election"))
                .costs("acknowledged records may be lost")
                .grave()
                .like("unclean-election")
        }
        Happening::LeaderElected { from: Some(from), to, .. } => {
            row(format!("Broker {to} replaced broker {from} as leader of {partitions}"))
                .like("clean-election")
        }
        Happening::LeaderElected { from: None, to, .. } => {
            row(format!("Broker {to} became leader of {partitions}")).costs(after("offline"))
        }
        Happening::LeaderLost(id) => row(format!("{partitions} went offline (last leader: broker {id})"))
            .costs("clients cannot read or write")
            .grave(),
        Happening::LeftIsr(id) => {
            row(format!("Broker {id} left the ISR of {partitions}")).like("high-watermark")
        }
        Happening::JoinedIsr(id) => row(format!("Broker {id} joined the ISR of {partitions}")),
        Happening::ReassignmentStarted => row(format!("Reassignment of {partitions} started")),
        Happening::ReassignmentCancelled => row(format!("Reassignment of {partitions} cancelled")),
        Happening::ReplicasChanged => row(format!("{partitions} reassigned")),
        Happening::TopicCreated => row(format!("{} created", many("topic"))),
        Happening::TopicDeleted => row(format!("{} deleted", many("topic"))),
        Happening::SettingChanged { of, key } => row(format!("Setting {key} of {of} changed")),
        Happening::FeatureChanged { name, level } => row(format!("Feature {name} changed to level {level}")),
    };
    Row {
        names: names.iter().map(ToString::to_string).collect(),
        count: *count,
        names_topics: names_topics(what),
        ..row
    }
}

/// What only this node knows, in words.
fn of_event(at_ms: i64, event: &Event) -> Option<Row> {
    let row = |text: String| Row::new(at_ms, text);
    Some(match event {
        Event::GroupRebalanced { group, members, reason, .. } => {
            let members = counted(*members, "member");
            row(format!("Group {group} rebalanced with {members}: {reason}")).like("rebalance")
        }
        Event::MemberExpired { group, member } => {
            row(format!("The session of member {member} of group {group} expired"))
        }
        Event::LogDirFailed { kind, .. } => {
            row(format!("A log directory of this broker failed: {kind}")).grave()
        }
        Event::SyncedRecordsLost { partition, log_end_offset, synced_end } => {
            let text = format!(
                "The disk of this broker lost synced records of {partition}; recovering them from other replicas"
            );
            row(text).costs(format!("offsets {log_end_offset} to {}", synced_end - 1)).grave()
        }
        Event::TornTail { partition, .. } => {
            row(format!("An incomplete write at the end of {partition} was truncated after a crash"))
                .like("fsync-and-power")
        }
        Event::TransactionTimedOut { transactional_id, .. } => {
            row(format!("Transaction {transactional_id} timed out and was aborted")).like("zombie-fencing")
        }
        Event::QuorumLeader { leader: Some(leader), .. } => {
            row(format!("Node {leader} is the active controller")).like("quorum-election")
        }
        Event::QuorumLeader { leader: None, .. } => {
            row("No active controller is known to this node".to_owned()).like("quorum-election")
        }
        Event::AccessChange { principal, host, change } => row(format!("{principal} from {host}: {change}")),
        _ => return None,
    })
}

fn names_topics(what: &Happening) -> bool {
    matches!(what, Happening::TopicCreated | Happening::TopicDeleted)
}

/// The topic in the name of a topic or of a partition.
fn topic_of(name: &str, is_topic: bool) -> &str {
    name.rsplit_once('-').filter(|_| !is_topic).map_or(name, |(topic, _)| topic)
}

/// The rights for a moment: one for each of its names, or one for the whole moment if it has none.
fn rights_for_moment(moment: &Moment) -> Vec<Right> {
    if let Happening::SettingChanged { of, .. } = &moment.what {
        return vec![match of.split_once(' ') {
            Some(("topic", name)) => Right(Operation::DescribeConfigs, ResourceType::Topic, name.into()),
            Some(("group", name)) => Right(Operation::DescribeConfigs, ResourceType::Group, name.into()),
            _ => Right::on_cluster(Operation::DescribeConfigs),
        }];
    }
    if moment.names.is_empty() {
        return vec![Right::on_cluster(Operation::Describe)];
    }
    let topics = moment.names.iter().map(|name| topic_of(name, names_topics(&moment.what)));
    topics.map(|topic| Right::describe(ResourceType::Topic, topic)).collect()
}

/// The part of a moment that the visitor may see. Its count does not reveal hidden topics either.
fn visible_part(moment: &Moment, granted: &BTreeSet<Right>) -> Option<Moment> {
    let allowed: Vec<bool> = rights_for_moment(moment).iter().map(|right| granted.contains(right)).collect();
    if !allowed.contains(&true) {
        return None;
    }
    let names = moment.names.iter().zip(&allowed).filter(|(_, is_allowed)| **is_allowed);
    let names: Vec<_> = names.map(|(name, _)| name.clone()).collect();
    // A moment counts more partitions than it names. Those are revealed with `Describe` on the cluster, as by DescribeLogDirs.
    let is_whole = !allowed.contains(&false) && granted.contains(&Right::on_cluster(Operation::Describe));
    Some(Moment { count: if is_whole { moment.count } else { names.len() }, names, ..moment.clone() })
}

fn right_for_event(event: &Event) -> Right {
    match event {
        Event::GroupRebalanced { group, .. } | Event::MemberExpired { group, .. } => {
            Right::describe(ResourceType::Group, group)
        }
        Event::SyncedRecordsLost { partition, .. } | Event::TornTail { partition, .. } => {
            Right::describe(ResourceType::Topic, &partition.topic)
        }
        Event::TransactionTimedOut { transactional_id, .. } => {
            Right::describe(ResourceType::TransactionalId, transactional_id)
        }
        Event::LogDirFailed { .. } | Event::QuorumLeader { .. } => Right::on_cluster(Operation::Describe),
        // Changes of ACLs, users and quotas name administrators and their addresses. New kinds of events start out as restricted.
        _ => Right::on_cluster(Operation::Alter),
    }
}

/// The newest rows about something that the visitor may see, the newest first.
pub(super) fn newest(visit: &Visit<'_>, about: &str, count: usize) -> Vec<Row> {
    let Visit { console, session, .. } = visit;
    // Pages are made on threads that may wait.
    let moments =
        tokio::runtime::Handle::current().block_on(console.view.look(klamm_core::node::Node::moments));
    let (moments, events, changes) =
        (moments.unwrap_or_default(), console.view.events(), lock(&console.changes.0).clone());
    let administers = Right::on_cluster(Operation::Alter);
    let mut needed = BTreeSet::from([administers.clone(), Right::on_cluster(Operation::Describe)]);
    needed.extend(moments.iter().flat_map(|moment| rights_for_moment(moment)));
    needed.extend(events.iter().map(|(_, event)| right_for_event(event)));
    needed.extend(changes.iter().flat_map(|change| change.subjects.clone()));
    let granted = visit.granted(needed);
    let moments = moments.iter().filter_map(|moment| visible_part(moment, &granted));
    let mut rows: Vec<Row> = moments.map(|moment| of_moment(&moment)).collect();
    let events = events.iter().filter(|(_, event)| granted.contains(&right_for_event(event)));
    rows.extend(events.filter_map(|(at_ms, event)| of_event(*at_ms, event)));
    let is_visible = |change: &&Change| {
        (change.user == session.login.user || granted.contains(&administers))
            && change.subjects.iter().all(|right| granted.contains(right))
    };
    let changes = changes.iter().filter(is_visible);
    rows.extend(
        changes.map(|change| Row::new(change.at_ms, format!("{}: {}", change.user, change.sentence))),
    );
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
    let topic = |name: &String| topic_of(name, row.names_topics).to_owned();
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
        return page.paragraph("No events to show.");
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
    page.table(&["time (UTC)", "event", "affected", "impact", "simulate"], rows.iter().map(row));
    page.raw("</div>");
}

pub(super) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let about = visit.fields.text("about");
    let lead = "Events since this broker started, newest first, limited to what your ACLs allow. Elections, ISR changes, brokers, \
                topics and settings cover the whole cluster; rebalances, disk errors and manual changes cover this broker.";
    let mut page = Page::plain("Timeline", lead);
    page.raw(&forms::search("Filter", "about", about, ""));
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
        assert_eq!(row.what, "Broker 1 became leader of 40 partitions");
        assert_eq!(row.cost, "offline for 1 min 1 s");
        assert!(row.is_about("orders") && row.is_about("broker 1") && !row.is_about("payments"));
        assert!(of_moment(&moment(elected(Some(2), true), None)).is_grave);
    }

    #[test]
    fn no_row_shows_debug_output() {
        use klamm_core::disk::DiskErrorKind;
        use klamm_core::types::TopicPartition;

        let elected = |from, is_unclean| Happening::LeaderElected { from, to: 1, is_unclean };
        let mut all = vec![
            elected(None, false),
            elected(Some(2), false),
            elected(Some(2), true),
            Happening::ReassignmentStarted,
            Happening::ReassignmentCancelled,
            Happening::ReplicasChanged,
            Happening::TopicCreated,
            Happening::TopicDeleted,
            Happening::SettingChanged { of: "topic orders".into(), key: "retention.ms".into() },
            Happening::FeatureChanged { name: "kraft.version".into(), level: 1 },
        ];
        let of_brokers = [
            Happening::BrokerStarted,
            Happening::BrokerServes,
            Happening::BrokerFenced,
            Happening::BrokerStops,
            Happening::BrokerRemoved,
            Happening::DirectoryLost,
            Happening::LeaderLost,
            Happening::LeftIsr,
            Happening::JoinedIsr,
        ];
        all.extend(of_brokers.map(|happening| happening(3)));
        let mut rows: Vec<Row> = all.into_iter().map(|what| of_moment(&moment(what, Some(1_500)))).collect();
        let partition = || TopicPartition { topic: "orders".into(), partition: 3 };
        let events = [
            Event::GroupRebalanced {
                group: "shop".into(),
                generation: 2,
                members: 1,
                reason: "a member joined".into(),
            },
            Event::MemberExpired { group: "shop".into(), member: "m1".into() },
            Event::LogDirFailed { dir: 0, kind: DiskErrorKind::NoSpace },
            Event::SyncedRecordsLost { partition: partition(), log_end_offset: 4, synced_end: 9 },
            Event::TornTail { partition: partition(), segment: 0, bytes: 7, log_end_offset: 4 },
            Event::TransactionTimedOut { transactional_id: "pay".into(), producer_id: 1 },
            Event::QuorumLeader { leader: Some(1), leader_epoch: 2 },
            Event::QuorumLeader { leader: None, leader_epoch: 2 },
        ];
        rows.extend(events.iter().map(|event| of_event(0, event).expect("a row")));
        for row in &rows {
            let text = format!("{} {}", row.what, row.cost);
            // Variant names are in camel case, and `Some(1)` has a parenthesis directly after a letter.
            let is_debug = |pair: &[u8]| {
                pair[0].is_ascii_lowercase() && (pair[1].is_ascii_uppercase() || pair[1] == b'(')
            };
            assert!(!text.as_bytes().windows(2).any(is_debug), "{text}");
            assert!(!text.contains(['{', '[', '"', '_']) && !text.contains("None"), "{text}");
        }
        assert!(rows.iter().any(|row| row.what == "Broker 3 was fenced (unreachable or stopped)"));
    }
}
