//! Each record whose offset is committed has reached the server, or is a dead letter if the server refuses it.

use std::collections::{BTreeMap, BTreeSet};

use klamm_service::DEFAULT_CLUSTER;
use klamm_sim_host::{CheckCode, Checker, External, Observation, Origin, Stage, committed_records};
use klamm_wire::messages::Request;

use super::server::{Server, is_refused, number};
use super::stores::Store;
use super::{DEAD_LETTERS, KEYS, Kind, TOPIC};
use crate::connect::commits::Commits;
use crate::connect::failures::Failures;
use crate::connect::operator::COMPARED;

pub(super) const DELIVERY: CheckCode =
    CheckCode::new("DELIVERY", "a server lacks a committed record, or has got it out of order");
pub(super) const DEAD: CheckCode =
    CheckCode::new("DEAD", "a bad record has no dead letter, or a good one has");
pub(super) const DOCUMENT: CheckCode =
    CheckCode::new("DOCUMENT", "a document is not the latest record of its key");

#[derive(Debug)]
pub(super) struct SinksChecker {
    kind: Kind,
    server: External<Server>,
    failures: Failures,
    records: i64,
    partitions: i64,
    commits: Commits,
    /// What the operator still waits for.
    difference: Option<String>,
}

impl SinksChecker {
    pub(super) fn new(kind: Kind, server: External<Server>, records: i64, partitions: i64) -> Self {
        let difference = Some("no worker has responded".into());
        Self {
            kind,
            server,
            failures: Failures::default(),
            records,
            partitions,
            commits: Commits::default(),
            difference,
        }
    }

    fn is_committed(&self, number: i64) -> bool {
        self.commits.covers((number % self.partitions) as i32, number / self.partitions)
    }

    /// An MQTT server takes any payload.
    fn is_refused(&self, number: i64) -> bool {
        is_refused(number) && self.kind != Kind::Store(Store::Mqtt)
    }

    fn good_records(&self) -> impl Iterator<Item = i64> {
        (0..self.records).filter(|number| !self.is_refused(*number))
    }

    fn check_commits(&self, stage: &mut Stage) {
        if let Kind::Store(Store::Iceberg { upserts }) = self.kind {
            let committed = self.good_records().filter(|number| self.is_committed(*number));
            return self.server.state().stores.check_table(stage, upserts, self.records, committed);
        }
        let received: BTreeSet<i64> = self.server.state().received.iter().copied().collect();
        if let Some(number) =
            self.good_records().find(|number| self.is_committed(*number) && !received.contains(number))
        {
            stage.violate(
                DELIVERY,
                TOPIC,
                format!("record {number} is committed, but the server has not got it"),
            );
        }
    }

    fn check_order(&self, stage: &mut Stage) {
        let (server, mut seen, mut last) = (self.server.state(), BTreeSet::new(), BTreeMap::new());
        let mut first_copies = server.received.iter().filter(|number| seen.insert(**number));
        if let Some(number) =
            first_copies.find(|number| last.insert(*number % self.partitions, *number) > Some(*number))
        {
            stage.violate(DELIVERY, TOPIC, format!("record {number} has arrived after a later one"));
        }
    }

    /// An index takes the documents of a request independently, so their versions take the place of an order.
    fn check_documents(&self, stage: &mut Stage) {
        let server = self.server.state();
        let latest: BTreeMap<String, i64> =
            self.good_records().map(|number| ((number % KEYS).to_string(), number)).collect();
        stage.compared(DOCUMENT, latest.len());

        if let Some(number) = server.regression {
            stage.violate(DOCUMENT, TOPIC, format!("record {number} has replaced a newer document"));
        } else if let Some((id, number)) = latest
            .iter()
            .find(|(id, number)| server.documents.get(*id).is_none_or(|(_, stored)| stored != *number))
        {
            stage.violate(DOCUMENT, TOPIC, format!("the document {id} is not record {number}"));
        }
    }
}

impl Checker for SinksChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        self.failures.observe(stage, origin, observation);
        match observation {
            Observation::Event(event) if event.name == COMPARED => {
                self.difference = event.text("difference").map(str::to_owned)
            }
            Observation::Request(Request::OffsetCommit(request)) => {
                self.commits.on_request(request);
                self.check_commits(stage);
            }
            _ => {}
        }
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        let uncommitted = (0..self.records).find(|number| !self.is_committed(*number));
        let awaited = self
            .difference
            .clone()
            .or(uncommitted.map(|number| format!("the sink has not committed record {number}")));
        awaited.or_else(|| {
            committed_records(stage, DEFAULT_CLUSTER, DEAD_LETTERS)
                .is_none()
                .then(|| format!("{DEAD_LETTERS} has no complete replica"))
        })
    }

    fn check(&mut self, stage: &mut Stage) {
        let letters =
            committed_records(stage, DEFAULT_CLUSTER, DEAD_LETTERS).expect("the run has waited for them");
        let values = letters.iter().flat_map(|letter| &letter.value);
        let letters: BTreeSet<i64> =
            values.map(|value| number(&serde_json::from_slice(value).expect("it is unchanged"))).collect();
        stage.compared(DELIVERY, self.good_records().count());
        stage.compared(DEAD, letters.len());

        if let Some(number) =
            (0..self.records).find(|number| self.is_refused(*number) != letters.contains(number))
        {
            let sentence =
                if self.is_refused(number) { "was refused, and has no" } else { "is good, and has a" };
            stage.violate(DEAD, TOPIC, format!("record {number} {sentence} dead letter"));
        }
        match self.kind {
            Kind::Search => self.check_documents(stage),
            Kind::Store(Store::Iceberg { .. }) => self.check_commits(stage),
            Kind::Http | Kind::Redis | Kind::Store(_) => self.check_order(stage),
        }
    }
}
