//! The events that a visitor may see.
//!
//! **Invariant:** a row is shown only to a visitor whose ACLs would reveal the same through Kafka's protocol.

use std::collections::BTreeSet;

use klamm_core::event::Event;
use klamm_core::figures::{Happening, Moment};
use klamm_core::node::Node;
use klamm_core::security::acl::{Operation, ResourceType};

use super::changes::Change;
use super::rows::{Row, names_topics, of_event, of_moment, topic_of};
use crate::auth::Right;
use crate::{Visit, lock, wait};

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

/// All rows that the visitor may see. A console without a node has only its own changes.
pub(super) fn rows(visit: &Visit<'_>) -> Vec<Row> {
    let Visit { console, session, .. } = visit;
    let moments = console.node().and_then(|node| wait(node.look(Node::moments))).unwrap_or_default();
    let events = console.node().map(|node| node.events()).unwrap_or_default();
    let changes = lock(&visit.session.changes(console).0).clone();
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
    rows
}
