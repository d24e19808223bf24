//! Compares the topic of a source with what its server was given.

use std::collections::{BTreeMap, BTreeSet};

use klamm_service::{Bytes, DEFAULT_CLUSTER};
use klamm_sim_host::waivers::{LOST_OPLOG, REPEATED_SNAPSHOT};
use klamm_sim_host::{
    CheckCode, Checker, External, LoggedRecord, Observation, Origin, Stage, committed_records, partition_log,
};
use serde_json::Value;

use super::server::Server;
use super::{Sources, TOPIC};
use crate::cdc::checker::{CHANGE, TWICE};
use crate::connect::failures::Failures;
use crate::connect::operator::COMPARED;
use crate::support::number;

pub(super) const MESSAGE: CheckCode =
    CheckCode::new("MESSAGE", "the topic lacks an acknowledged MQTT message");

pub(super) struct SourcesChecker {
    is_exactly_once: bool,
    server: External<Server>,
    failures: Failures,
    difference: Option<String>,
}

fn parse(bytes: Option<&Bytes>) -> Value {
    bytes.map_or(Value::Null, |bytes| serde_json::from_slice(bytes).expect("the converter writes JSON"))
}

/// The index of the change whose result an event shows, and whether a snapshot has read it.
fn identify(event: &Value) -> (usize, bool) {
    let written = event["after"].as_str().and_then(|after| after.parse::<Value>().ok()?["change"].as_u64());
    (
        written.unwrap_or_else(|| event["source"]["ts_ms"].as_u64().expect("a change has a time") / 1_000 - 1)
            as usize,
        event["op"] == "r",
    )
}

impl SourcesChecker {
    pub(super) fn new(is_exactly_once: bool, server: External<Server>) -> Self {
        Self {
            is_exactly_once,
            server,
            failures: Failures::default(),
            difference: Some("no worker has responded".into()),
        }
    }

    /// For each committed offset: the number of changes before it, and whether a snapshot is running.
    fn offsets(stage: &Stage) -> Vec<(usize, bool)> {
        let offsets = committed_records(stage, DEFAULT_CLUSTER, "connect-offsets")
            .unwrap_or_default()
            .into_iter()
            .map(|record| parse(record.value.as_ref()));
        offsets
            .filter_map(|offset| Some((offset["sec"].as_u64()? as usize, offset["initsync"] == true)))
            .collect()
    }

    fn check_changes(&self, stage: &mut Stage, records: &[LoggedRecord]) {
        let (server, offsets) = (self.server.state(), Self::offsets(stage));
        let events: Vec<(usize, bool)> = records
            .iter()
            .filter(|record| record.value.is_some())
            .map(|record| identify(&parse(record.value.as_ref())))
            .collect();
        let streamed: Vec<usize> =
            events.iter().filter(|(_, is_read)| !is_read).map(|(change, _)| *change).collect();
        stage.compared(CHANGE, events.len());
        stage.compared(TWICE, if self.is_exactly_once { streamed.len() } else { 0 });
        if let Some(pair) = streamed.windows(2).find(|pair| self.is_exactly_once && pair[0] >= pair[1]) {
            return stage.violate(TWICE, TOPIC, format!("change {} follows change {}", pair[1], pair[0]));
        }

        // A snapshot takes the place of the changes before the first offset after it. That is also so after a gap in the oplog.
        let (changes, oplog_start) = (&server.mongodb.changes, server.mongodb.oplog_start);
        let positions = || offsets.iter().map(|(position, _)| *position);
        let (start, restart) = (
            positions().next().unwrap_or(0),
            positions().find(|position| *position >= oplog_start).unwrap_or(0),
        );
        let is_waived =
            |stage: &Stage, change: usize| stage.waives(&LOST_OPLOG, oplog_start > 0 && change < restart);
        if let Some(change) =
            (start..changes.len()).find(|change| !streamed.contains(change) && !is_waived(stage, *change))
        {
            return stage.violate(CHANGE, TOPIC, format!("change {change} is missing"));
        }

        let id = |change: usize| {
            changes[change]
                .get_document("documentKey")
                .and_then(|key| key.get_i64("_id"))
                .expect("a change has a key")
        };
        for (document, latest) in
            (0..changes.len()).map(|change| (id(change), change)).collect::<BTreeMap<_, _>>()
        {
            let shown: Vec<usize> =
                events.iter().map(|(change, _)| *change).filter(|change| id(*change) == document).collect();
            let is_current =
                if self.is_exactly_once { shown.last() == Some(&latest) } else { shown.contains(&latest) };
            let lacks_only_delete = || {
                shown.is_empty()
                    || is_waived(stage, latest)
                    || stage.waives(&REPEATED_SNAPSHOT, !self.is_exactly_once && latest < start)
            };
            if !is_current && (server.mongodb.documents.contains_key(&document) || !lacks_only_delete()) {
                return stage.violate(
                    CHANGE,
                    format!("document {document}"),
                    format!("its events {shown:?} do not end with change {latest}"),
                );
            }
        }
    }
}

impl Checker for SourcesChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        self.failures.observe(stage, origin, observation);
        if let Observation::Event(event) = observation
            && event.name == COMPARED
        {
            self.difference = event.text("difference").map(str::to_owned);
        }
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        let server = self.server.state();
        let has_all = match server.kind {
            Sources::Mqtt => server.mqtt.unacknowledged() == Some(0),
            Sources::MongoDb => Self::offsets(stage).contains(&(server.mongodb.changes.len(), false)),
        };
        let is_settled = has_all
            && partition_log(stage, DEFAULT_CLUSTER, TOPIC, 0).is_some_and(|log| !log.has_open_transaction);
        self.difference
            .clone()
            .or((!is_settled).then(|| "the source has not committed all that its server has".into()))
    }

    fn check(&mut self, stage: &mut Stage) {
        let (server, records) = (
            self.server.state(),
            committed_records(stage, DEFAULT_CLUSTER, TOPIC).expect("the run has waited for it"),
        );
        if server.kind == Sources::MongoDb {
            return self.check_changes(stage, &records);
        }

        let numbers: BTreeSet<i64> =
            records.iter().filter_map(|record| number(record.value.as_ref())).collect();
        stage.compared(MESSAGE, server.mqtt.published.len());
        if let Some(missing) =
            (0..server.mqtt.published.len() as i64).find(|number| !numbers.contains(number))
        {
            stage.violate(MESSAGE, TOPIC, format!("message {missing} is missing"));
        }
    }
}
