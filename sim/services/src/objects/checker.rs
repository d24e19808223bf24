//! Each record is in exactly one object: whenever a task commits its offset, and at the end.

use std::collections::BTreeMap;

use klamm_connect_objects::model::Bucket;
use klamm_sim_host::{CheckCode, Checker, External, Observation, Origin, Stage};
use klamm_wire::messages::Request;

use super::TOPIC;
use super::store::ObjectStore;
use crate::connect::failures::Failures;
use crate::connect::operator::COMPARED;

pub(super) const MISSING: CheckCode =
    CheckCode::new("MISSING", "a record whose offset is committed is in no object");
pub(super) const REPEATED: CheckCode = CheckCode::new("REPEATED", "a record is in more than one object");

#[derive(Debug)]
pub(super) struct ObjectsChecker {
    store: External<ObjectStore>,
    failures: Failures,
    records: i64,
    /// For each partition, the highest offset that a task has tried to commit.
    commits: Vec<i64>,
    /// What the operator still waits for.
    difference: Option<String>,
}

impl ObjectsChecker {
    pub(super) fn new(store: External<ObjectStore>, records: u32, partitions: u32) -> Self {
        let difference = Some("no worker has responded".into());
        Self {
            store,
            failures: Failures::default(),
            records: records.into(),
            commits: vec![0; partitions as usize],
            difference,
        }
    }

    /// The source writes to all partitions in turn.
    fn is_committed(&self, number: i64) -> bool {
        let partitions = self.commits.len() as i64;
        number / partitions < self.commits[(number % partitions) as usize]
    }

    fn check_bucket(&self, stage: &mut Stage, bucket: &Bucket) {
        let mut places = BTreeMap::new();
        for (key, content) in bucket.objects().filter(|(key, _)| !key.ends_with(".journal")) {
            for line in str::from_utf8(content).expect("JSON is text").lines() {
                let number: i64 = line.parse().expect("a line is a number");
                if let Some(other) = places.insert(number, key) {
                    return stage.violate(
                        REPEATED,
                        TOPIC,
                        format!("record {number} is in {other} and in {key}"),
                    );
                }
            }
        }
        if let Some(number) = (0..self.records).find(|it| self.is_committed(*it) && !places.contains_key(it))
        {
            stage.violate(MISSING, TOPIC, format!("record {number} is committed, but is in no object"));
        }
    }
}

impl Checker for ObjectsChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        self.failures.observe(stage, origin, observation);
        match observation {
            Observation::Event(event) if event.name == COMPARED => {
                self.difference = event.text("difference").map(str::to_owned)
            }
            Observation::Request(Request::OffsetCommit(request)) => {
                for partition in request.topics.iter().flat_map(|topic| &topic.partitions) {
                    let highest = &mut self.commits[partition.partition_index as usize];
                    *highest = partition.committed_offset.max(*highest);
                }
                self.check_bucket(stage, self.store.state().bucket());
            }
            _ => {}
        }
    }

    fn unfinished(&mut self, _: &mut Stage) -> Option<String> {
        let behind = (0..self.records).find(|number| !self.is_committed(*number));
        self.difference.clone().or(behind.map(|number| format!("the sink has not committed record {number}")))
    }

    fn check(&mut self, stage: &mut Stage) {
        [MISSING, REPEATED].into_iter().for_each(|check| stage.compared(check, self.records as usize));
        self.check_bucket(stage, &self.store.state().final_bucket());
    }
}
