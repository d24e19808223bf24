//! Every record is processed, in order, and none again after a revocation that its owner has confirmed with a commit.

use std::collections::BTreeMap;

use klamm_service::{DEFAULT_CLUSTER, Event};
use klamm_sim_host::{CheckCode, Checker, Observation, Origin, Stage, committed_records};
use klamm_wire::messages::{Request, Response};

use super::TOPIC;
use crate::ownership::{Ownership, Step};
use crate::support::{event, field};

pub(super) const SKIP: CheckCode = CheckCode::new("SKIP", "a record was skipped");
pub(super) const ORDER: CheckCode =
    CheckCode::new("ORDER", "a consumer returned a record out of order, or one that is not in the log");
pub(super) const REPEAT: CheckCode = CheckCode::new(
    "REPEAT",
    "a record was processed again although it was committed in a confirmed revocation",
);

#[derive(Debug, Default)]
struct Partition {
    /// The number in each processed record, by offset.
    processed: Vec<i64>,
    /// No later owner may start below this offset.
    committed: i64,
    /// The lowest offset in a commit that was abandoned. That commit may still replace any later one.
    abandoned: Option<i64>,
}

/// One member's ownership of a partition.
#[derive(Debug)]
struct Tenure {
    start_min: i64,
    next: Option<i64>,
}

#[derive(Debug)]
pub(super) struct GroupChecker {
    ownership: Ownership,
    partitions: BTreeMap<i64, Partition>,
    tenures: BTreeMap<(Origin, i64), Tenure>,
    acknowledged: usize,
}

/// The partitions and offsets of a commit.
fn commits(request: &Request) -> Vec<(i64, i64)> {
    let Request::OffsetCommit(commit) = request else { return Vec::new() };
    let partitions = commit.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.map(|it| (it.partition_index.into(), it.committed_offset)).collect()
}

impl GroupChecker {
    pub(super) fn new() -> Self {
        Self {
            ownership: Ownership::default(),
            partitions: BTreeMap::new(),
            tenures: BTreeMap::new(),
            acknowledged: 0,
        }
    }

    /// After a seek, an owner commits a lower offset on purpose.
    fn lower(&mut self, partition: i64, offset: i64) {
        let state = self.partitions.entry(partition).or_default();
        state.committed = state.committed.min(offset);
        for (_, tenure) in self.tenures.iter_mut().filter(|((_, of), _)| *of == partition) {
            tenure.start_min = tenure.start_min.min(offset);
        }
    }

    fn on_event(&mut self, stage: &mut Stage, origin: &Origin, event: &Event) {
        let Some(partition) = event.integer("partition") else { return };
        let (state, key) = (self.partitions.entry(partition).or_default(), (origin.clone(), partition));
        match (Step::of(event), event.name) {
            (Some(Step::Assigned), _) => {
                _ = self.tenures.insert(key, Tenure { start_min: state.committed, next: None })
            }
            (Some(Step::Revoked | Step::Lost | Step::Left), _) => {
                self.tenures.remove(&key);
                if let Some(offset) = event.integer("committed") {
                    state.committed = offset.min(state.abandoned.unwrap_or(offset));
                }
            }
            (_, "acknowledged") => self.acknowledged += 1,
            (_, "seeks") => {
                self.tenures.get_mut(&key).into_iter().for_each(|it| it.next = event.integer("offset"))
            }
            (_, "processed") => {
                let (offset, object) = (field(event, "offset"), format!("{TOPIC}-{partition}"));
                let Some(tenure) = self.tenures.get_mut(&key) else {
                    return stage.violate(
                        ORDER,
                        object,
                        format!("{origin} got offset {offset} without owning the partition"),
                    );
                };
                stage.compared(SKIP, 1);
                stage.compared(if tenure.next.is_some() { ORDER } else { REPEAT }, 1);
                let end = state.processed.len() as i64;
                if offset > end {
                    stage.violate(
                        SKIP,
                        object,
                        format!(
                            "{origin} processed offset {offset}, but no member has processed offset {end}"
                        ),
                    );
                } else if let Some(next) = tenure.next.filter(|next| *next != offset) {
                    stage.violate(
                        ORDER,
                        object,
                        format!("{origin} got offset {offset} instead of offset {next}"),
                    );
                } else if tenure.next.is_none() && offset < tenure.start_min {
                    let committed = tenure.start_min;
                    let sentence = format!(
                        "{origin} started at offset {offset}, but an earlier owner had committed {committed}"
                    );
                    stage.violate(REPEAT, object, sentence);
                } else if offset == end {
                    state.processed.push(field(event, "number"));
                }
                tenure.next = Some(offset + 1);
            }
            _ => {}
        }
    }
}

impl Checker for GroupChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        self.ownership.observe(stage, origin, observation);
        match observation {
            Observation::Request(request) => {
                commits(request).into_iter().for_each(|(partition, offset)| self.lower(partition, offset));
            }
            Observation::Abandoned(request) => {
                for (partition, offset) in commits(request) {
                    let abandoned = &mut self.partitions.entry(partition).or_default().abandoned;
                    *abandoned = Some(abandoned.map_or(offset, |lowest| lowest.min(offset)));
                    self.lower(partition, offset);
                }
            }
            // A coordinator that has been replaced returns old offsets.
            Observation::Response { response: Response::OffsetFetch(_), is_stale: true, .. } => {
                self.tenures
                    .iter_mut()
                    .filter(|((of, _), _)| of == origin)
                    .for_each(|(_, it)| it.start_min = 0);
            }
            _ => event(stage, origin, observation)
                .into_iter()
                .for_each(|event| self.on_event(stage, origin, event)),
        }
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        let processed: usize = self.partitions.values().map(|partition| partition.processed.len()).sum();
        if processed < self.acknowledged {
            return Some(format!("the group has processed {processed} of {} records", self.acknowledged));
        }
        let unsettled = self.ownership.unsettled(stage.clusters()[0].topics[0].partitions);
        unsettled.or_else(|| {
            committed_records(stage, DEFAULT_CLUSTER, TOPIC)
                .is_none()
                .then(|| "no replica is complete".into())
        })
    }

    fn check(&mut self, stage: &mut Stage) {
        for record in committed_records(stage, DEFAULT_CLUSTER, TOPIC).expect("the run has waited for them") {
            let processed = self.partitions.get(&record.partition.into()).map_or(&[][..], |it| &it.processed);
            let number = usize::try_from(record.offset).ok().and_then(|offset| processed.get(offset));
            if number.map(|number| number.cast_unsigned()) != record.number() {
                let sentence =
                    format!("the record at offset {} differs from the one that was processed", record.offset);
                return stage.violate(ORDER, format!("{TOPIC}-{}", record.partition), sentence);
            }
        }
    }
}
