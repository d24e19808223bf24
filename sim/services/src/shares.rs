//! The share consumer: workers accept, release and reject records of a share group.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::share::{Decision, ShareCommand, ShareConfig, ShareConsumer, ShareOutcome, SharedRecord};
use klamm_service::{Client, Cx, DEFAULT_CLUSTER, Event, Halt, Input, Service, Timestamp, earliest};
use klamm_sim::workload::Activity;
use klamm_sim_host::{
    Bug, CheckCode, Checker, Cluster, Draw, Observation, Origin, Process, Source, Stage, Time, Topic,
    Workload, host,
};
use klamm_wire::messages::{Request, Response};

use crate::support::{ERROR, event, field, number, start_time, unexpected, within};

const TOPIC: &str = "jobs";
/// `AcknowledgeType` on the wire.
const ACCEPT: i8 = 1;
const REJECT: i8 = 3;

const SETTLE: CheckCode = CheckCode::new(
    "SETTLE",
    "a record was accepted or rejected without its worker's decision, or was delivered after that",
);
const HANDED: CheckCode = CheckCode::new(
    "HANDED",
    "a share consumer returned a record that it had not acquired, or that is not in the log",
);
const POLLS_EARLY: Bug = Bug::new(
    "poll-before-processing",
    "the worker polls again, which accepts records, before it has processed them",
);

pub(crate) struct Shares;

impl Workload for Shares {
    fn name(&self) -> &str {
        "shares"
    }

    fn description(&self) -> &str {
        "share consumers that accept, release and reject records"
    }

    fn checks(&self) -> &[CheckCode] {
        &[SETTLE, HANDED, ERROR]
    }

    fn bugs(&self) -> &[Bug] {
        &[POLLS_EARLY]
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        vec![Cluster::new(DEFAULT_CLUSTER).topic(Topic::new(TOPIC, draw.partitions(1, 2)))]
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        // A share group starts at the end of the log, so it needs new records to show progress.
        let records = stage.draw().records(30, 100);
        let mut processes = vec![Source::new(TOPIC, records).endless().process(stage)];
        let polls_early = stage.has_bug(POLLS_EARLY.name);
        for index in 0..2 {
            let create = move |cx: &mut Cx<'_, ()>| {
                let mut consumer = Client::new(cx, |cluster, rng| {
                    ShareConsumer::new(ShareConfig::new(cluster, "jobs".into()), rng)
                });
                consumer.command(cx, ShareCommand::Subscribe([TOPIC.into()].into()));
                Worker {
                    consumer,
                    polls_early,
                    work: None,
                    is_polling: false,
                    is_stopping: false,
                    is_closing: false,
                }
            };
            processes
                .push(Process::new(format!("worker-{index}"), create).starting_at(start_time(stage, index)));
        }
        host(stage, processes, ShareChecker::default())
    }
}

#[derive(Clone, Debug)]
struct Worker {
    consumer: Client<ShareConsumer>,
    polls_early: bool,
    /// The records of the last poll, and when they are processed.
    work: Option<(Vec<SharedRecord>, Timestamp)>,
    is_polling: bool,
    is_stopping: bool,
    is_closing: bool,
}

impl Worker {
    fn on_outcome(&mut self, cx: &mut Cx<'_, ()>, outcome: ShareOutcome) {
        match outcome {
            ShareOutcome::Polled(records) => {
                self.is_polling = false;
                for SharedRecord { record, .. } in &records {
                    let event = Event::debug("receives").with("partition", record.partition.partition);
                    cx.observe(
                        event
                            .with("offset", record.offset)
                            .with("number", number(record.value.as_ref()).unwrap_or(-1)),
                    );
                }
                if !records.is_empty() {
                    self.work = Some((records, within(cx, 150)));
                }
            }
            ShareOutcome::Decided { partition, offsets, error } if error.is_none() => {
                for offset in offsets.into_iter().flat_map(|(first, last)| first..=last) {
                    cx.observe(
                        Event::debug("is confirmed")
                            .with("partition", partition.partition)
                            .with("offset", offset),
                    );
                }
            }
            ShareOutcome::Decided { .. } => {}
            ShareOutcome::Error(error) => unexpected(cx, error),
            ShareOutcome::Closed => cx.halt(Halt::Done),
        }
    }

    /// Does one thing that is due; whether there was one.
    fn advance(&mut self, cx: &mut Cx<'_, ()>) -> bool {
        if let Some((records, _)) = self.work.take_if(|(_, at)| *at <= cx.now.monotonic) {
            for SharedRecord { record, .. } in records {
                // Without a decision, the next poll accepts the record.
                let decisions =
                    [None, None, Some(Decision::Accept), Some(Decision::Reject), Some(Decision::Release)];
                let decision = decisions[cx.rng.below(5) as usize];
                let name = if decision == Some(Decision::Release) { "releases" } else { "settles" };
                cx.observe(
                    Event::debug(name)
                        .with("partition", record.partition.partition)
                        .with("offset", record.offset),
                );
                if let Some(decision) = decision {
                    self.consumer
                        .command(cx, ShareCommand::Decide(record.partition, record.offset, decision));
                }
            }
        } else if self.is_closing || self.work.is_some() && !self.polls_early {
            return false;
        } else if self.is_stopping {
            self.is_closing = true;
            self.consumer.command(cx, ShareCommand::Close);
        } else if !self.is_polling {
            self.is_polling = true;
            self.consumer.command(cx, ShareCommand::Poll { max_records: 5, timeout_ms: 1_000 });
        } else {
            return false;
        }
        true
    }
}

impl Service for Worker {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        self.consumer.drive(cx, &mut input);
        self.is_stopping |= input == Input::Stop;
        loop {
            while let Some(outcome) = self.consumer.outcome() {
                self.on_outcome(cx, outcome);
            }
            if !self.advance(cx) {
                break;
            }
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.consumer.next_deadline(), self.work.as_ref().map(|(_, at)| *at)])
    }
}

/// A partition and an offset.
type Place = (i64, i64);

#[derive(Debug, Default)]
struct Member {
    /// How often each record was acquired, less how often the consumer has returned it.
    acquired: BTreeMap<Place, u32>,
    /// Records that the worker has accepted or rejected.
    settled: BTreeSet<Place>,
    /// Records that the consumer has released, also on its own.
    released: BTreeSet<Place>,
}

#[derive(Debug, Default)]
struct ShareChecker {
    members: BTreeMap<Origin, Member>,
    /// When a worker has learned that the record is settled for good.
    confirmed: BTreeMap<Place, Time>,
    /// Partitions in which that has happened since the faults ended.
    recovered: BTreeSet<i64>,
}

fn object((partition, offset): Place) -> String {
    format!("{TOPIC}-{partition} offset {offset}")
}

/// The records that a request acknowledges, each with its type.
fn acknowledgements(request: &Request) -> Vec<(Place, i8)> {
    macro_rules! of {
        ($request:expr) => {{
            let partitions = $request.topics.iter().flat_map(|topic| &topic.partitions);
            let batches = partitions
                .flat_map(|it| it.acknowledgement_batches.iter().map(|batch| (it.partition_index, batch)));
            let records = batches.flat_map(|(partition, batch)| {
                let places =
                    (batch.first_offset..=batch.last_offset).map(move |offset| (partition.into(), offset));
                places.zip(batch.acknowledge_types.iter().copied().cycle())
            });
            records.collect()
        }};
    }
    match request {
        Request::ShareFetch(request) => of!(request),
        Request::ShareAcknowledge(request) => of!(request),
        _ => Vec::new(),
    }
}

impl Checker for ShareChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        let member = self.members.entry(origin.clone()).or_default();
        match observation {
            Observation::Request(request) => {
                for (place, kind) in acknowledgements(request) {
                    stage.compared(SETTLE, 1);
                    if kind != ACCEPT && kind != REJECT {
                        member.released.insert(place);
                    } else if !member.settled.contains(&place) {
                        stage.violate(
                            SETTLE,
                            object(place),
                            format!("{origin} acknowledges it before it is processed"),
                        );
                    }
                }
            }
            Observation::Response { response: Response::ShareFetch(response), sent, .. } => {
                for partition in response.responses.iter().flat_map(|topic| &topic.partitions) {
                    for offset in
                        partition.acquired_records.iter().flat_map(|it| it.first_offset..=it.last_offset)
                    {
                        let place = (partition.partition_index.into(), offset);
                        *member.acquired.entry(place).or_default() += 1;
                        let name = klamm_common::types::TopicPartition {
                            topic: TOPIC.into(),
                            partition: partition.partition_index,
                        };
                        // A deposed leader may deliver it again, so only a partition that has had one leader is judged.
                        let has_one_leader = stage.leader_epoch(0, &name) == Some(0);
                        if has_one_leader && self.confirmed.get(&place).is_some_and(|at| *at < sent) {
                            stage.violate(
                                SETTLE,
                                object(place),
                                format!("{origin} acquired it after it was settled"),
                            );
                        }
                    }
                }
            }
            _ => {}
        }
        let Some(event) = event(stage, origin, observation) else { return };
        let Some(place) = event.integer("partition").zip(event.integer("offset")) else { return };
        match event.name {
            "receives" => {
                stage.compared(HANDED, 1);
                let partitions = i64::from(stage.clusters()[0].topics[0].partitions);
                match member.acquired.get_mut(&place).filter(|count| **count > 0) {
                    Some(count) if field(event, "number") == place.1 * partitions + place.0 => *count -= 1,
                    Some(_) => stage.violate(
                        HANDED,
                        object(place),
                        format!("{origin} got another value than was written"),
                    ),
                    None => stage.violate(
                        HANDED,
                        object(place),
                        format!("{origin} got it without having acquired it"),
                    ),
                }
            }
            "settles" => _ = member.settled.insert(place),
            // A confirmation does not say which decision it is for.
            "is confirmed" if member.settled.contains(&place) && !member.released.contains(&place) => {
                self.confirmed.entry(place).or_insert(stage.now());
                self.recovered.extend(stage.is_healed().then_some(place.0));
            }
            _ => {}
        }
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        let mut partitions = 0..stage.clusters()[0].topics[0].partitions.into();
        partitions
            .find(|it| !self.recovered.contains(it))
            .map(|it| format!("no record of {TOPIC}-{it} was settled"))
    }
}
