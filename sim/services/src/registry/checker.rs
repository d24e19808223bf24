//! Compares what the clients were told with each other, and at the end with the topic.

use std::collections::{BTreeMap, BTreeSet};

use klamm_common::types::TopicPartition;
use klamm_service::{DEFAULT_CLUSTER, Event, Halt, Str};
use klamm_sim_host::waivers::STALE_READ;
use klamm_sim_host::{CheckCode, Checker, Ending, Observation, Origin, Stage, committed_records};
use klamm_wire::messages::Request;
use serde_json::Value;

use super::client::{SHARED, instance_name};
use super::sample;
use crate::support::{ERROR, event, field};

pub(super) const TOPIC: &str = "_schemas";

pub(super) const ID: CheckCode = CheckCode::new("ID", "an id has named two different schemas");
pub(super) const REISSUED: CheckCode =
    CheckCode::new("REISSUED", "the topic has one id for two schemas, or two ids for one schema");
pub(super) const MISSING: CheckCode =
    CheckCode::new("MISSING", "an acknowledged registration is not in the registry");
pub(super) const LEVEL: CheckCode =
    CheckCode::new("LEVEL", "the versions of a subject violate its compatibility level");
pub(super) const UNSEEN: CheckCode = CheckCode::new("UNSEEN", "a client did not read its own write");
pub(super) const REFUSED: CheckCode = CheckCode::new("REFUSED", "a compatible schema was refused");

/// A registration that was answered with 409.
#[derive(Debug)]
struct Refusal {
    subject: String,
    schema: u64,
    /// The latest version that had been acknowledged when it was sent.
    latest: i64,
    /// Whether a deposed broker has misled an instance meanwhile.
    is_misled: bool,
}

/// The id and the schema of each version, by subject and version number.
type Versions = BTreeMap<(String, i64), (i64, u64)>;

#[derive(Debug, Default)]
pub(super) struct RegistryChecker {
    is_transitive: bool,
    /// The schema that clients were given for each id.
    schemas: BTreeMap<i64, u64>,
    /// In the shared subjects, where nothing is deleted.
    acknowledged: Versions,
    /// For each client: the latest acknowledged version of the subject when its last registration began.
    latest: BTreeMap<Origin, i64>,
    refusals: Vec<Refusal>,
    /// The clients whose last registration began after the faults.
    began_after_faults: BTreeSet<Origin>,
    /// For each client: the instances that a deposed broker has told the end of the topic since its last registration began.
    misled: BTreeMap<Origin, BTreeSet<Str>>,
    /// The instances that have not registered a new schema since the faults.
    unproven: BTreeSet<i64>,
}

impl RegistryChecker {
    pub(super) fn new(instances: u32, is_transitive: bool) -> Self {
        Self { is_transitive, unproven: (0..instances.into()).collect(), ..Self::default() }
    }

    fn on_id(&mut self, stage: &mut Stage, id: i64, schema: u64) {
        stage.compared(ID, 1);
        if let Some(other) = self.schemas.insert(id, schema).filter(|other| *other != schema) {
            stage.violate(
                ID,
                format!("id-{id}"),
                format!("it has named schema {other}, and now names schema {schema}"),
            );
        }
    }

    fn on_registered(&mut self, stage: &mut Stage, origin: &Origin, event: &Event) {
        let (id, schema) = (field(event, "id"), field(event, "schema").unsigned_abs());
        if !self.schemas.contains_key(&id) && self.began_after_faults.contains(origin) {
            self.unproven.remove(&field(event, "instance"));
        }
        self.on_id(stage, id, schema);
        let (subject, version) = (event.text("subject").unwrap_or_default(), field(event, "version"));
        if subject.starts_with(SHARED)
            && let Some((_, other)) = self.acknowledged.insert((subject.to_owned(), version), (id, schema))
            && other != schema
        {
            stage.violate(
                MISSING,
                subject,
                format!("version {version} was acknowledged for schemas {other} and {schema}"),
            );
        }
    }

    /// An instance that a deposed broker has misled may lack the writes that went through other instances.
    fn on_missed(&self, stage: &mut Stage, origin: &Origin, event: &Event) {
        let (misled, subject) = (&self.misled[origin], event.text("subject").unwrap_or_default());
        let is_stale = |name: &str| event.integer("warnings") > Some(0) || misled.contains(name);
        match event.text("instance") {
            Some(name) if stage.waives(&STALE_READ, event.text("writer") != Some(name) && is_stale(name)) => {
            }
            Some(name) => {
                let version = field(event, "version");
                stage.violate(
                    UNSEEN,
                    name,
                    format!("it lacks the acknowledged version {version} of {subject}"),
                );
            }
            None if !stage.waives(&STALE_READ, !misled.is_empty()) => {
                stage.violate(UNSEEN, subject, "it was registered, but cannot be deleted")
            }
            None => {}
        }
    }

    /// The versions in the topic. Checks the ids of all records that compaction has left.
    fn read_topic(&mut self, stage: &mut Stage) -> Versions {
        let (mut versions, mut schemas, mut ids) = (Versions::new(), BTreeMap::new(), BTreeMap::new());
        for record in committed_records(stage, DEFAULT_CLUSTER, TOPIC).expect("the run has waited for it") {
            let parse = |bytes: &[u8]| serde_json::from_slice::<Value>(bytes).expect("records are JSON");
            let key = parse(&record.key.expect("records have keys"));
            let Some(value) = record.value.as_deref().map(parse).filter(|_| key["keytype"] == "SCHEMA")
            else {
                continue;
            };
            stage.compared(REISSUED, 1);
            let subject = key["subject"].as_str().expect("a subject").to_owned();
            let (id, schema) =
                (value["id"].as_i64().expect("an id"), sample::number(&value).expect("a sample"));
            if let Some(other) = schemas.insert(id, schema).filter(|other| *other != schema) {
                stage.violate(
                    REISSUED,
                    format!("id-{id}"),
                    format!("it was issued for schemas {other} and {schema}"),
                );
            }
            self.on_id(stage, id, schema);
            if subject.starts_with(SHARED) {
                if let Some(other) = ids.insert(schema, id).filter(|other| *other != id) {
                    stage.violate(
                        REISSUED,
                        format!("id-{id}"),
                        format!("schema {schema} already had the id {other}"),
                    );
                }
                versions.insert((subject, key["version"].as_i64().expect("a version")), (id, schema));
            }
        }
        versions
    }

    /// A refusal needs an incompatible version among those that the registry can have compared.
    fn check_refusals(&self, stage: &mut Stage, versions: &Versions) {
        stage.compared(REFUSED, self.refusals.len());
        for Refusal { subject, schema, latest, is_misled } in &self.refusals {
            let conflicts_from = |first: i64| {
                let mut compared = versions.range((subject.clone(), first)..=(subject.clone(), i64::MAX));
                compared.any(|(_, (_, other))| !sample::are_compatible(*schema, *other))
            };
            let first = if self.is_transitive { 0 } else { *latest };
            if !conflicts_from(first) && !stage.waives(&STALE_READ, *is_misled && conflicts_from(0)) {
                return stage.violate(
                    REFUSED,
                    subject,
                    format!("schema {schema} is compatible with all versions from {first} on"),
                );
            }
        }
    }

    fn check_levels(&self, stage: &mut Stage, versions: &Versions) {
        stage.compared(LEVEL, versions.len());
        for (place @ (subject, version), (_, schema)) in versions {
            let earlier = versions.range(..place).rev().take_while(|((other, _), _)| other == subject);
            let mut compared = earlier.take(if self.is_transitive { usize::MAX } else { 1 });
            if let Some(((_, old), _)) =
                compared.find(|(_, (_, other))| !sample::are_compatible(*schema, *other))
            {
                return stage.violate(
                    LEVEL,
                    subject,
                    format!("version {version} is incompatible with version {old}"),
                );
            }
        }
    }
}

/// Whether a deposed broker tells an instance the end of the topic.
pub(crate) fn is_misleading(stage: &Stage, observation: Observation<'_>) -> bool {
    let Observation::Response { request: Request::ListOffsets(request), .. } = observation else {
        return false;
    };
    let newest = stage.leader_epoch(0, &TopicPartition { topic: TOPIC.into(), partition: 0 });
    let mut partitions = request.topics.iter().flat_map(|topic| &topic.partitions);
    partitions
        .any(|partition| partition.current_leader_epoch >= 0 && Some(partition.current_leader_epoch) < newest)
}

impl Checker for RegistryChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        if let Observation::Ended(Ending::Halted(Halt::Failed(reason))) = observation {
            stage.violate(ERROR, origin, format!("it has stopped: {reason}"));
        }
        if is_misleading(stage, observation) {
            self.misled.values_mut().for_each(|instances| _ = instances.insert(origin.process.clone()));
        }
        let Some(event) = event(stage, origin, observation) else { return };
        let subject = event.text("subject").unwrap_or_default();
        match event.name {
            "refused" => self.refusals.push(Refusal {
                subject: subject.to_owned(),
                schema: field(event, "schema").unsigned_abs(),
                latest: self.latest[origin],
                is_misled: !self.misled[origin].is_empty(),
            }),
            "registering" => {
                let latest = self.acknowledged.keys().rfind(|(name, _)| name == subject);
                self.latest.insert(origin.clone(), latest.map_or(0, |(_, version)| *version));
                self.misled.insert(origin.clone(), BTreeSet::new());
                self.began_after_faults.extend(stage.is_healed().then(|| origin.clone()));
            }
            "registered" => self.on_registered(stage, origin, event),
            "read" => {
                stage.compared(UNSEEN, 1);
                self.on_id(stage, field(event, "id"), field(event, "schema").unsigned_abs());
            }
            "missed a write" | "missed a subject" => self.on_missed(stage, origin, event),
            _ => {}
        }
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        if let Some(index) = self.unproven.first() {
            return Some(format!(
                "{} has not registered a new schema since the faults",
                instance_name(*index as u32)
            ));
        }
        let is_complete = committed_records(stage, DEFAULT_CLUSTER, TOPIC).is_some();
        (!is_complete).then(|| format!("{TOPIC} has no complete replica"))
    }

    fn check(&mut self, stage: &mut Stage) {
        let versions = self.read_topic(stage);
        let is_lost =
            |(place, expected): &(&(String, i64), &(i64, u64))| versions.get(place) != Some(expected);
        if let Some(((subject, version), (id, _))) = self.acknowledged.iter().find(is_lost) {
            stage.violate(
                MISSING,
                subject,
                format!("the acknowledged version {version} with id {id} is not in the topic"),
            );
        }
        stage.compared(MISSING, self.acknowledged.len());
        self.check_levels(stage, &versions);
        self.check_refusals(stage, &versions);
    }
}
