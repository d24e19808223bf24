//! Single events in words, and the part that each plays in an incident.

use klamm_cli_base::render::counted;
use klamm_core::event::Event;
use klamm_core::figures::{Happening, Moment};
use klamm_net::untrusted::truncated;
use klamm_wire::Str;

use crate::ui::duration;

/// The text of a row is truncated here, because it may quote clients.
pub(super) const TEXT_BYTES_MAX: usize = 1_024;

/// What an event is about. Events with the same subject that are close in time form an incident.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Subject {
    Broker(i32),
    Quorum,
    Group(Str),
    Reassignment,
    /// An event by itself, with its text, so that repetitions are shown once.
    Other(String),
}

/// One event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Row {
    pub(super) at_ms: i64,
    pub(super) what: String,
    pub(super) subject: Subject,
    /// If it comes from the metadata log.
    pub(super) happening: Option<Happening>,
    /// Partitions or topics, and how many there are.
    pub(super) names: Vec<String>,
    pub(super) count: usize,
    /// Its impact on clients; empty for none.
    pub(super) cost: String,
    /// It needs an operator's attention.
    pub(super) is_grave: bool,
    /// A scenario in which the same happens.
    pub(super) scenario: Option<&'static str>,
}

impl Row {
    pub(super) fn new(at_ms: i64, what: impl Into<String>) -> Self {
        let what = truncated(&what.into(), TEXT_BYTES_MAX);
        let (subject, names, cost) = (Subject::Other(what.clone()), Vec::new(), String::new());
        Self { at_ms, what, subject, happening: None, names, count: 0, cost, is_grave: false, scenario: None }
    }

    fn of(self, subject: Subject) -> Self {
        Self { subject, ..self }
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
    pub(super) fn is_about(&self, about: &str) -> bool {
        let has = |text: &String| text.to_lowercase().contains(about);
        about.is_empty() || has(&self.what) || self.names.iter().any(has)
    }
}

/// What the metadata tells, in words.
pub(super) fn of_moment(moment: &Moment) -> Row {
    let Moment { at_ms, what, names, count, after_ms, .. } = moment;
    let many = |noun: &str| counted(*count as u64, noun);
    let partitions = many("partition");
    let row = |text: String| Row::new(*at_ms, text);
    let after = |words: &str| after_ms.map_or_else(String::new, |ms| format!("{words} for {}", duration(ms)));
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
    let subject = match what {
        Happening::BrokerStarted(id)
        | Happening::BrokerServes(id)
        | Happening::BrokerFenced(id)
        | Happening::BrokerStops(id)
        | Happening::BrokerRemoved(id)
        | Happening::DirectoryLost(id)
        | Happening::LeaderLost(id)
        | Happening::LeftIsr(id)
        | Happening::JoinedIsr(id)
        | Happening::LeaderElected { from: Some(id), .. }
        | Happening::LeaderElected { to: id, .. } => Subject::Broker(*id),
        Happening::ReassignmentStarted | Happening::ReassignmentCancelled | Happening::ReplicasChanged => {
            Subject::Reassignment
        }
        _ => Subject::Other(format!("{} {}", row.what, moment.offset)),
    };
    let names = names.iter().map(ToString::to_string).collect();
    Row { names, count: *count, happening: Some(what.clone()), ..row.of(subject) }
}

/// What only this node knows, in words.
pub(super) fn of_event(at_ms: i64, event: &Event) -> Option<Row> {
    let row = |text: String| Row::new(at_ms, text);
    Some(match event {
        Event::GroupRebalanced { group, members, reason, .. } => {
            let members = counted(*members, "member");
            row(format!("Group {group} rebalanced with {members}: {reason}"))
                .like("rebalance")
                .of(Subject::Group(group.clone()))
        }
        Event::MemberExpired { group, member } => {
            row(format!("The session of member {member} of group {group} expired"))
                .of(Subject::Group(group.clone()))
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
            row(format!("Node {leader} is the active controller")).like("quorum-election").of(Subject::Quorum)
        }
        Event::QuorumLeader { leader: None, .. } => {
            row("No active controller is known to this node".to_owned())
                .like("quorum-election")
                .of(Subject::Quorum)
        }
        Event::AccessChange { principal, host, change } => row(format!("{principal} from {host}: {change}")),
        _ => return None,
    })
}

pub(super) fn names_topics(what: &Happening) -> bool {
    matches!(what, Happening::TopicCreated | Happening::TopicDeleted)
}

/// The topic in the name of a topic or of a partition.
pub(super) fn topic_of(name: &str, is_topic: bool) -> &str {
    name.rsplit_once('-').filter(|_| !is_topic).map_or(name, |(topic, _)| topic)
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
