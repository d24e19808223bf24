//! Compares what the proxies told their clients with the log, and with what the coordinators told the proxies.

use std::collections::{BTreeMap, BTreeSet};

use klamm_service::{Body, DEFAULT_CLUSTER, Event, HttpEffect, MemoryStore, Metrics, Str};
use klamm_sim_host::routes::Routes;
use klamm_sim_host::shutdown::{METRIC, SHUTDOWN};
use klamm_sim_host::waivers::{LATE_REQUEST, LOST_POLL, STALE_READ, UNKNOWN_OFFSET};
use klamm_sim_host::{Checker, Observation, Origin, Stage, Time, committed_records};
use klamm_wire::messages::{OffsetCommitRequest, Request, Response};

use super::causes::Causes;
use super::{COMMIT, NAME, READERS, RECORD, SKIP, TOPIC};
use crate::support::{event, field};

/// A shutdown ends the waiting polls within this time.
const DRAIN_MS: u64 = 2_000;

/// The commits of one group for one partition. A reader's offsets never decrease.
#[derive(Debug, Default)]
struct Commits {
    acknowledged: Option<i64>,
    /// Those that a coordinator has confirmed to a proxy.
    confirmed: BTreeSet<i64>,
    /// The number of requests without a confirmation, by offset. They may be executed at any later time.
    open: BTreeMap<i64, u32>,
}

#[derive(Debug)]
pub(super) struct RestChecker {
    routes: Routes,
    causes: Causes,
    /// The number, the partition and the offset of each record that a client has heard of.
    records: BTreeSet<(i64, i64, i64)>,
    commits: BTreeMap<(Str, i64), Commits>,
    /// Groups whose offsets a replaced coordinator has returned since their last verification.
    stale: BTreeSet<Str>,
    /// The claim of the latest instance of each group. All have the same name.
    created: BTreeMap<Str, Str>,
    /// Claims that their owner has released, or that another proxy has deleted.
    ended: BTreeSet<Str>,
    /// The records that were acknowledged to a writer.
    acknowledged: usize,
    /// The written records according to the metrics of all proxies; `None` if one has restarted.
    counted: Option<usize>,
    shutdown_at: Option<Time>,
}

impl RestChecker {
    pub(super) fn new(stage: &mut Stage) -> Self {
        let (causes, records, commits, stale, created, ended) = Default::default();
        Self {
            routes: Routes::declare(stage, klamm_rest::routes()),
            causes,
            records,
            commits,
            stale,
            created,
            ended,
            acknowledged: 0,
            counted: Some(0),
            shutdown_at: None,
        }
    }

    fn on_gap(&self, stage: &mut Stage, group: &Str, event: &Event) {
        let partition = field(event, "partition");
        let is_waived = |offset: i64| {
            stage.waives(&LOST_POLL, self.causes.served.contains(&(group.clone(), partition, offset)))
        };
        if let Some(offset) = (field(event, "from")..field(event, "to")).find(|offset| !is_waived(*offset)) {
            let sentence = format!("a poll has passed offset {offset}, which no proxy has returned");
            stage.violate(SKIP, format!("{group} on {TOPIC}-{partition}"), sentence);
        }
    }

    fn on_event(&mut self, stage: &mut Stage, origin: &Origin, event: &Event) {
        let text = |key| Str::from(event.text(key).unwrap_or_default());
        match event.name {
            "record" => {
                self.acknowledged += usize::from(origin.process.starts_with("writer"));
                _ = self.records.insert((
                    field(event, "number"),
                    field(event, "partition"),
                    field(event, "offset"),
                ))
            }
            "gap" => self.on_gap(stage, &text("group"), event),
            "commit acknowledged" | "commit unknown" | "committed offset" => {
                self.on_offset(stage, text("group"), event)
            }
            "consumer instance closed" | "claim to a consumer instance deleted" => {
                _ = self.ended.insert(text("claim"))
            }
            "consumer instance created" if !self.ended.contains(&text("claim")) => {
                stage.compared(NAME, 1);
                let earlier = self.created.insert(text("group"), text("claim"));
                if let Some(earlier) = earlier.filter(|claim| !self.ended.contains(claim)) {
                    stage.violate(
                        NAME,
                        origin,
                        format!("it created an instance of {} while claim {earlier} is valid", text("group")),
                    );
                }
            }
            _ => {}
        }
    }

    fn on_offset(&mut self, stage: &mut Stage, group: Str, event: &Event) {
        let (partition, offset) = (field(event, "partition"), field(event, "offset"));
        let commits = self.commits.entry((group.clone(), partition)).or_default();
        stage.compared(COMMIT, usize::from(event.name != "commit unknown"));
        let (is_open, is_stale) =
            (commits.open.get(&offset).is_some_and(|count| *count > 0), self.stale.contains(&group));
        let is_waived = || stage.waives(&LATE_REQUEST, is_open) || stage.waives(&STALE_READ, is_stale);
        let sentence = match (event.name, commits.acknowledged) {
            ("commit unknown", _) => return *commits.open.entry(offset).or_default() += 1,
            ("commit acknowledged", _) if commits.confirmed.contains(&offset) => {
                return commits.acknowledged = Some(offset);
            }
            ("commit acknowledged", _) => {
                format!("offset {offset} was acknowledged, but no coordinator has confirmed it")
            }
            (_, Some(last)) if offset != last && !is_waived() => {
                format!("offset {last} was acknowledged, but {offset} is committed")
            }
            _ => return,
        };
        stage.violate(COMMIT, format!("{group} on {TOPIC}-{partition}"), sentence);
    }

    fn on_commit(&mut self, request: &OffsetCommitRequest, is_confirmed: bool) {
        for partition in request.topics.iter().flat_map(|topic| &topic.partitions) {
            let commits =
                self.commits.entry((request.group_id.clone(), partition.partition_index.into())).or_default();
            let open = commits.open.entry(partition.committed_offset).or_default();
            *open = if is_confirmed { *open - 1 } else { *open + 1 };
            commits.confirmed.extend(is_confirmed.then_some(partition.committed_offset));
        }
    }
}

impl Checker for RestChecker {
    fn observe(&mut self, _: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        if matches!(observation, Observation::Ended(_)) && origin.process.starts_with("proxy") {
            self.counted = None;
        }
    }

    fn observe_shutdown(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        let is_late = self.shutdown_at.get_or_insert(stage.now()).after_ms(DRAIN_MS) < stage.now();
        if is_late
            && matches!(observation, Observation::HttpSent(_, HttpEffect::Response(_, Body::Full(body))) if body == "[]")
        {
            stage.violate(SHUTDOWN, origin, "its shutdown has waited for the timeout of a poll");
        }
    }

    fn inspect(&mut self, _: &mut Stage, _: &Origin, metrics: &Metrics, _: &MemoryStore) {
        let written = metrics.value("klamm_rest_produced_records_total", &[("result", "written")]);
        self.counted = self.counted.map(|sum| sum + written.unwrap_or(0.0) as usize);
    }

    fn observe_task(
        &mut self,
        stage: &mut Stage,
        origin: &Origin,
        task: usize,
        observation: Observation<'_>,
    ) {
        self.causes.observe(origin, task, observation);
        match observation {
            Observation::HttpSent(_, HttpEffect::Request(head, _))
                if !origin.process.starts_with("proxy") =>
            {
                self.routes.count(stage, head)
            }
            Observation::Request(Request::OffsetCommit(request)) => self.on_commit(request, false),
            Observation::Response {
                request: Request::OffsetCommit(request),
                response: Response::OffsetCommit(response),
                ..
            } => {
                if response
                    .topics
                    .iter()
                    .flat_map(|topic| &topic.partitions)
                    .all(|it| it.error_code.is_none())
                {
                    self.on_commit(request, true);
                }
            }
            Observation::Response { request: Request::OffsetFetch(request), is_stale: true, .. } => {
                self.stale
                    .extend(request.groups.iter().map(|it| &it.group_id).chain([&request.group_id]).cloned());
            }
            _ => {
                let Some(event) = event(stage, origin, observation) else { return };
                if event.name == "commit acknowledged" {
                    self.stale.remove(event.text("group").unwrap_or_default());
                }
                self.on_event(stage, origin, event);
            }
        }
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        let Some(log) = committed_records(stage, DEFAULT_CLUSTER, TOPIC) else {
            return Some(format!("{TOPIC} has no complete replica"));
        };
        let logged = log.iter().map(|record| (i64::from(record.partition), record.offset));
        let known = logged.chain(self.records.iter().map(|(_, partition, offset)| (*partition, *offset)));
        known.flat_map(|it| READERS.map(|(group, _)| (group, it))).find_map(|(group, (partition, offset))| {
            let committed =
                self.commits.get(&(group.into(), partition)).and_then(|commits| commits.acknowledged);
            (committed <= Some(offset))
                .then(|| format!("{group} has not committed offset {offset} of {TOPIC}-{partition}"))
        })
    }

    fn check(&mut self, stage: &mut Stage) {
        stage.compared(RECORD, self.records.len());
        stage.compared(SKIP, self.causes.served.len());
        let mut places = BTreeMap::new();
        for record in committed_records(stage, DEFAULT_CLUSTER, TOPIC).expect("the run has waited for them") {
            let number = record.number().expect("the writers send numbers").cast_signed();
            if places.insert(number, (i64::from(record.partition), record.offset)).is_some() {
                return stage.violate(
                    RECORD,
                    TOPIC,
                    format!("record {number} was sent once, and is in the log twice"),
                );
            }
        }
        if let Some(counted) =
            self.counted.filter(|counted| !(self.acknowledged..=places.len()).contains(counted))
        {
            let sentence = format!(
                "they count {counted} records, {} were acknowledged, and the log has {}",
                self.acknowledged,
                places.len()
            );
            stage.violate(METRIC, "proxies", sentence);
        }
        for (number, partition, offset) in &self.records {
            let is_waived = || {
                stage.waives(&UNKNOWN_OFFSET, *offset == -1 && self.causes.without_offset.contains(number))
            };
            let is_there = |place: &(i64, i64)| place.0 == *partition && (place.1 == *offset || is_waived());
            if !places.get(number).is_some_and(is_there) {
                let sentence = format!(
                    "a proxy reported record {number} at offset {offset}, where the log does not have it"
                );
                return stage.violate(RECORD, format!("{TOPIC}-{partition}"), sentence);
            }
        }
    }
}
