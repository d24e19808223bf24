//! The guarantees of change data capture, checked on the slot, the topic and the target table.

use std::collections::BTreeMap;

use klamm_connect_cdc::postgres::Lsn;
use klamm_service::{DEFAULT_CLUSTER, Event};
use klamm_sim_host::waivers::{LOST_SLOT, ZOMBIE_WRITE};
use klamm_sim_host::{
    CheckCode, Checker, External, Observation, Origin, Stage, committed_records, partition_log,
};
use klamm_wire::messages::Request;

use super::clients::Databases;
use super::offsets::Offsets;
use super::topic::{self, Delivered, Version};
use super::{TARGET_TABLE, TOPIC};
use crate::connect::commits::Commits;
use crate::connect::failures::{Failures, HAS_FAILED};
use crate::connect::operator::{COMPARED, FOUND_FAILED};

pub(super) const TABLE: CheckCode = CheckCode::new("TABLE", "the target table differs from the source table");
pub(crate) const CHANGE: CheckCode = CheckCode::new(
    "CHANGE",
    "a row or a change of the source is missing in the topic, out of order, or invented",
);
pub(crate) const TWICE: CheckCode = CheckCode::new("REPEAT", "a change was written twice under exactly-once");
pub(super) const SLOT: CheckCode =
    CheckCode::new("SLOT", "the slot has advanced beyond the offset that Kafka has committed");
pub(super) const GAP: CheckCode = CheckCode::new("GAP", "a task has continued after its slot was lost");

/// In the trace of a task that has stopped because of its slot.
const SLOT_LOST: &str = "may be lost";

#[derive(Debug)]
pub(super) struct CdcChecker {
    is_exactly_once: bool,
    databases: External<Databases>,
    offsets: Offsets,
    failures: Failures,
    /// What the operator still waits for.
    difference: Option<String>,
    has_reported_loss: bool,
    commits: Commits,
}

impl CdcChecker {
    pub(super) fn new(is_exactly_once: bool, databases: External<Databases>) -> Self {
        let (offsets, failures, commits) = Default::default();
        let difference = Some("no worker has responded".into());
        Self { is_exactly_once, databases, offsets, failures, difference, has_reported_loss: false, commits }
    }

    /// Whether a worker or the operator reports the failure that must follow the loss of the slot.
    fn is_about_lost_slot(&self, event: &Event) -> bool {
        let text = match event.name {
            HAS_FAILED => event.text("reason"),
            FOUND_FAILED => event.text("trace"),
            _ => None,
        };
        text.is_some_and(|text| text.contains(SLOT_LOST)) && self.databases.state().slot_lost_at.is_some()
    }

    fn check_slot(&mut self, stage: &mut Stage) {
        let databases = self.databases.state();
        let advanced = databases.source.advanced_to();
        // While no replica has the whole log, the verdict waits for a later observation.
        let is_known = advanced <= self.offsets.committed || self.offsets.read_log(stage);
        let committed = self.offsets.committed;
        if is_known && advanced > committed {
            stage.violate(
                SLOT,
                "the slot",
                format!("it is at {advanced}, and Kafka has committed {committed}"),
            );
        }
        if let Some(lost) = databases.slot_lost_at.filter(|lost| committed > *lost) {
            stage.violate(
                GAP,
                "the slot",
                format!("it was dropped at {lost}, and the offset has reached {committed}"),
            );
        }
    }

    /// Every change since the slot was created is streamed, and their first copies are in order.
    fn check_changes(
        &self,
        stage: &Stage,
        versions: &[Version],
        events: &[Delivered],
        since: Lsn,
    ) -> Result<(), (CheckCode, String)> {
        let is_present = versions.last().is_some_and(|last| last.value.is_some());
        match follow_changes(versions, events, since, self.is_exactly_once)? {
            Some(version) if stage.waives(&LOST_SLOT, self.is_lost_with_slot(version)) => Ok(()),
            Some(version) => Err((CHANGE, format!("{version} is missing"))),
            None if events.is_empty() && is_present => Err((CHANGE, "the snapshot lacks the row".into())),
            None => Ok(()),
        }
    }

    /// Whether a change was not captured yet when the slot was dropped.
    fn is_lost_with_slot(&self, version: &Version) -> bool {
        self.databases.state().slot_lost_at.is_some() && version.commit >= self.offsets.committed
    }

    /// The value that the target must have: that of the source, or else that of the last event if a waiver applies.
    fn expected(&self, stage: &Stage, versions: &[Version], events: &[Delivered]) -> Option<i32> {
        let (latest, last) = (versions.last()?, events.last());
        let delivered = last.and_then(|last| versions[last.version?].value);

        let is_of_successor = |event: &Delivered| {
            event.version == Some(versions.len() - 1) && last.is_some_and(|last| last.run != event.run)
        };
        let is_waived = delivered != latest.value
            && (stage.waives(&ZOMBIE_WRITE, !self.is_exactly_once && events.iter().any(is_of_successor))
                || stage.waives(&LOST_SLOT, self.is_lost_with_slot(latest)));
        if is_waived { delivered } else { latest.value }
    }
}

/// Checks that the first copies of a row's changes from `since` on are in order, and returns the first one that is missing.
pub(crate) fn follow_changes<'a>(
    versions: &'a [Version],
    events: &[Delivered],
    since: Lsn,
    is_exactly_once: bool,
) -> Result<Option<&'a Version>, (CheckCode, String)> {
    let (mut next, mut last) = (versions.partition_point(|version| version.commit < since), None);
    for event in events {
        match event.version {
            None => return Err((CHANGE, "an event shows a state that the row never had".into())),
            Some(_) if event.is_snapshot => {}
            Some(at) if at > next => {
                return Err((CHANGE, format!("{} is missing before {}", versions[next], versions[at])));
            }
            Some(at) if Some(at) <= last && is_exactly_once => {
                return Err((TWICE, format!("{} is repeated", versions[at])));
            }
            Some(at) => (next, last) = (next.max(at + 1), Some(at)),
        }
    }
    Ok(versions.get(next))
}

impl Checker for CdcChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        self.check_slot(stage);
        if let Observation::Event(event) = observation
            && self.is_about_lost_slot(event)
        {
            self.has_reported_loss |= event.name == FOUND_FAILED;
            return;
        }

        self.failures.on_disturbances(stage, self.databases.state().disturbances);
        self.failures.observe(stage, origin, observation);
        match observation {
            Observation::Event(event) if event.name == COMPARED => {
                self.difference = event.text("difference").map(str::to_owned)
            }
            Observation::Response { request, response, .. } => self.offsets.on_response(request, response),
            Observation::Request(Request::OffsetCommit(request)) => {
                self.commits.on_request(request);
            }
            _ => {}
        }
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        let databases = self.databases.state();
        let has_slot = databases.slot_lost_at.is_none();
        if !has_slot && !self.has_reported_loss {
            return Some("no task has reported the lost slot".into());
        }
        if has_slot && self.difference.is_some() {
            return self.difference.clone();
        }
        let (end, confirmed) = (databases.source.log().end, databases.source.confirmed().unwrap_or_default());
        if has_slot && confirmed.min(self.offsets.committed) < end {
            return Some(format!(
                "the slot is at {confirmed} and the offset at {}, before {end}",
                self.offsets.committed
            ));
        }
        let mut logs = (0..).map_while(|partition| partition_log(stage, DEFAULT_CLUSTER, TOPIC, partition));
        let records = committed_records(stage, DEFAULT_CLUSTER, TOPIC)
            .filter(|_| !logs.any(|log| log.has_open_transaction));
        let Some(records) = records else {
            return Some("the topic has an open transaction, or no complete replica".into());
        };
        self.commits.missing(&records)
    }

    fn check(&mut self, stage: &mut Stage) {
        self.check_slot(stage);
        let databases = self.databases.state();
        let Some(since) = databases.source.first_slot() else {
            return;
        };
        let versions = topic::versions(databases.source.log());
        let events = topic::events(
            &committed_records(stage, DEFAULT_CLUSTER, TOPIC).expect("the run has waited for it"),
            &versions,
        );
        let number =
            |row: &BTreeMap<String, Option<String>>, column: &str| row[column].as_ref()?.parse::<i32>().ok();
        let target: BTreeMap<i32, i32> = databases
            .target
            .rows(TARGET_TABLE)
            .iter()
            .map(|row| number(row, "id").zip(number(row, "value")).expect("numbers"))
            .collect();
        let changes = events.values().map(Vec::len).sum();
        let (exact, losses) =
            (if self.is_exactly_once { changes } else { 0 }, usize::from(self.has_reported_loss));
        for (check, count) in
            [(TABLE, versions.len()), (CHANGE, changes), (TWICE, exact), (SLOT, 1), (GAP, losses)]
        {
            stage.compared(check, count);
        }
        for id in versions.keys().chain(events.keys()).chain(target.keys()) {
            let (versions, events) = (
                versions.get(id).map_or(&[][..], Vec::as_slice),
                events.get(id).map_or(&[][..], Vec::as_slice),
            );
            if let Err((check, text)) = self.check_changes(stage, versions, events, since) {
                return stage.violate(check, format!("row {id}"), text);
            }
            let (found, expected) = (target.get(id).copied(), self.expected(stage, versions, events));
            if found != expected {
                let [found, expected] =
                    [found, expected].map(|it| it.map_or("no row".into(), |it| it.to_string()));
                return stage.violate(
                    TABLE,
                    format!("row {id}"),
                    format!("the target has {found} instead of {expected}"),
                );
            }
        }
    }
}
