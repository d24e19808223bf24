//! An executor keeps its plan for as long as it can write and read the journal.

use std::collections::BTreeMap;

use klamm_common::types::Offset;
use klamm_service::Event;
use klamm_sim_host::{CheckCode, Observation, Origin, Stage, Time};
use klamm_wire::messages::{Request, Response};

pub(crate) const LEASE: CheckCode =
    CheckCode::new("LEASE", "a plan was claimed again before its lease had expired");

pub(crate) const LEASE_MS: u32 = 2_000;
/// An executor uses three quarters of a lease, from a renewal that is up to a fifth of a lease older than its request.
const HELD_MS: u64 = LEASE_MS as u64 / 2;

#[derive(Debug)]
struct Lease {
    plan: String,
    holder: Origin,
    epoch: Option<i64>,
    /// When each acknowledged write was sent.
    writes: BTreeMap<Offset, Time>,
    /// After a failed write, a request can be the retry of an old renewal.
    is_retrying: bool,
    read_until: Offset,
    /// The last write that the holder had read back when it last acted as the executor.
    renewed_at: Option<Time>,
}

impl Lease {
    fn observe(&mut self, observation: Observation<'_>) {
        match observation {
            Observation::Abandoned(Request::Produce(_)) => self.is_retrying = true,
            Observation::Response { response: Response::Produce(response), sent, .. } => {
                for partition in response.responses.iter().flat_map(|topic| &topic.partition_responses) {
                    self.is_retrying |= !partition.error_code.is_none();
                    self.writes.extend((!self.is_retrying).then_some((partition.base_offset, sent)));
                }
            }
            Observation::Request(Request::Fetch(request)) => {
                let mut partitions = request.topics.iter().flat_map(|topic| &topic.partitions);
                self.read_until =
                    partitions.next().map_or(self.read_until, |partition| partition.fetch_offset);
            }
            Observation::Request(
                Request::AlterPartitionReassignments(_)
                | Request::IncrementalAlterConfigs(_)
                | Request::ElectLeaders(_),
            ) => {
                self.renewed_at = self.writes.range(..self.read_until).next_back().map(|(_, sent)| *sent);
            }
            _ => {}
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Leases {
    current: Option<Lease>,
    /// The holders that have lost a lease early, and how.
    early: BTreeMap<Origin, String>,
}

impl Leases {
    pub(crate) fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        match (observation, &mut self.current) {
            (Observation::Event(event), _) if event.name == "executing a plan" => {
                self.on_claim(stage, origin, event)
            }
            (_, Some(lease)) if lease.holder == *origin => lease.observe(observation),
            _ => {}
        }
    }

    /// Judges a balancer that is still running. One that shuts down releases its lease.
    pub(crate) fn check(&self, stage: &mut Stage, origin: &Origin) {
        if let Some(sentence) = self.early.get(origin) {
            stage.violate(LEASE, origin, sentence);
        }
    }

    fn on_claim(&mut self, stage: &mut Stage, origin: &Origin, event: &Event) {
        let (plan, epoch, now) =
            (event.text("plan").unwrap_or_default(), event.integer("epoch"), stage.now());
        if self.current.as_ref().is_some_and(|lease| lease.epoch > epoch) {
            return;
        }

        let previous = self.current.replace(Lease {
            plan: plan.to_owned(),
            holder: origin.clone(),
            epoch,
            writes: BTreeMap::new(),
            is_retrying: false,
            read_until: 0,
            renewed_at: None,
        });
        if let Some(Lease { holder, renewed_at: Some(renewed_at), .. }) =
            previous.filter(|lease| lease.plan == plan)
        {
            stage.compared(LEASE, 1);
            if now < renewed_at.after_ms(HELD_MS) {
                let sentence =
                    format!("it renewed its lease at {renewed_at}, but {origin} claimed the plan at {now}");
                self.early.insert(holder, sentence);
            }
        }
    }
}
