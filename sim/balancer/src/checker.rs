//! Judges the balancers by their requests, by the brokers' disks, and by the controller's metadata.

use std::collections::{BTreeMap, BTreeSet};

use klamm_common::types::BrokerId;
use klamm_core::image::MetadataImage;
use klamm_service::{DEFAULT_CLUSTER, Event, HttpEffect, MemoryStore, Metrics, Str};
use klamm_sim_host::waivers::LATE_REQUEST;
use klamm_sim_host::{CheckCode, Checker, Observation, Origin, Stage, committed_records};
use klamm_wire::ErrorCode;
use klamm_wire::messages::{Request, Response};

use crate::TOPIC;
use crate::driver::{LATE_TOPIC, Script};
use crate::inspector::{INSPECTED, PROPOSAL};
use crate::leases::{LEASE, Leases};
use crate::limits::{LIMIT, Limits};

const LOST: CheckCode =
    CheckCode::new("MISSING", "an acknowledged record is missing after partitions have moved");
const GOAL: CheckCode = CheckCode::new("GOAL", "a hard goal does not hold after the last plan");
const THROTTLE: CheckCode =
    CheckCode::new("THROTTLE", "a throttle of the balancer is left after its plans have ended");
const FOREIGN: CheckCode =
    CheckCode::new("FOREIGN", "the balancer changed or removed a throttle of another client");
const EXECUTOR: CheckCode =
    CheckCode::new("EXECUTOR", "an executor changed the cluster after another had claimed the plan");
const CORDON: CheckCode =
    CheckCode::new("CORDON", "a drained broker is not cordoned, or a cordoned one got a new partition");
pub(crate) const CHECKS: [CheckCode; 9] =
    [LOST, GOAL, THROTTLE, FOREIGN, EXECUTOR, LEASE, CORDON, LIMIT, PROPOSAL];

/// The operations of IncrementalAlterConfigs that add a setting.
pub(crate) const SET_OR_APPEND: [i8; 2] = [0, 2];
/// After these errors, the controller may still commit the change.
const UNKNOWN_OUTCOMES: [ErrorCode; 2] = [ErrorCode::REQUEST_TIMED_OUT, ErrorCode::NOT_CONTROLLER];

#[derive(Debug)]
pub(crate) struct BalanceChecker {
    drained: Option<BrokerId>,
    limits: Limits,
    leases: Leases,
    acknowledged: BTreeSet<u64>,
    /// The highest epoch that was claimed, and by whom.
    executor: Option<(i64, Origin)>,
    /// For each resource and key, the requests that set it and whose outcome is not known.
    unconfirmed: BTreeMap<(Str, Str), usize>,
    /// Those that had such a request when a plan ended. Kafka cannot fence it, so it may take effect after the cleanup.
    waived: BTreeSet<(Str, Str)>,
    /// The brokers that were cordoned when the last topic was first requested.
    cordoned: Option<BTreeSet<BrokerId>>,
}

impl BalanceChecker {
    pub(crate) fn new(stage: &mut Stage, script: &Script) -> Self {
        klamm_balancer::endpoints().for_each(|endpoint| stage.count(endpoint, 0));
        let (drained, limits) = (script.drained, Limits::new(script.moves_max));
        let (leases, acknowledged, unconfirmed, waived) = Default::default();
        Self { drained, limits, leases, acknowledged, executor: None, unconfirmed, waived, cordoned: None }
    }

    fn on_event(&mut self, stage: &mut Stage, origin: &Origin, event: &Event) {
        let (resource, setting) =
            (event.text("resource").unwrap_or_default(), event.text("setting").unwrap_or_default());
        let is_late =
            || self.waived.iter().any(|(name, key)| **name == *resource && setting.starts_with(&**key));
        match event.name {
            "acknowledged" => self.acknowledged.extend(event.integer("number").map(i64::cast_unsigned)),
            INSPECTED => {
                stage.compared(PROPOSAL, 1);
                if let Some((request, difference)) = event.text("request").zip(event.text("difference")) {
                    stage.violate(PROPOSAL, request, difference);
                }
            }
            "executing a plan" => {
                self.executor =
                    self.executor.take().max(event.integer("epoch").map(|it| (it, origin.clone())))
            }
            "finishing a plan" => self
                .waived
                .extend(self.unconfirmed.iter().filter(|(_, count)| **count > 0).map(|(it, _)| it.clone())),
            "creates a topic" if self.cordoned.is_none() => {
                self.cordoned = stage.newest_image(0).map(cordoned)
            }
            "a throttle is missing" => {
                stage.violate(FOREIGN, resource, format!("the administrator's {setting} is gone"))
            }
            "a throttle is left" if !stage.waives(&LATE_REQUEST, is_late()) => {
                stage.violate(THROTTLE, resource, format!("{setting} is still set"));
            }
            _ => {}
        }
    }

    fn on_request(&mut self, stage: &mut Stage, origin: &Origin, request: &Request) {
        let changes = matches!(
            request,
            Request::AlterPartitionReassignments(_)
                | Request::IncrementalAlterConfigs(_)
                | Request::AlterReplicaLogDirs(_)
                | Request::ElectLeaders(_)
        );
        stage.compared(EXECUTOR, usize::from(changes));
        if let Some((epoch, owner)) = self.executor.as_ref().filter(|(_, owner)| changes && owner != origin) {
            stage.violate(
                EXECUTOR,
                origin,
                format!("it changes the cluster although {owner} has claimed epoch {epoch}"),
            );
        }
        added(request).for_each(|resource| *self.unconfirmed.entry(resource).or_default() += 1);
    }

    fn check_placement(&self, image: &MetadataImage) -> Result<(), (CheckCode, String)> {
        let cordoned = cordoned(image);
        if let Some(drained) = self.drained.filter(|id| !cordoned.contains(id)) {
            return Err((CORDON, format!("broker {drained} was drained and is not cordoned")));
        }
        let partitions = |name| image.topic(name).into_iter().flat_map(|topic| &topic.partitions);
        let was_cordoned = |id: &&BrokerId| {
            cordoned.contains(id) && self.cordoned.as_ref().is_some_and(|it| it.contains(id))
        };
        if let Some(id) = partitions(LATE_TOPIC).flat_map(|(_, state)| &state.replicas).find(was_cordoned) {
            return Err((
                CORDON,
                format!("a partition of {LATE_TOPIC} was placed on the cordoned broker {id}"),
            ));
        }
        let rack = |id: &BrokerId| image.brokers.get(id).and_then(|broker| broker.rack.clone());
        let usable: BTreeSet<_> =
            image.brokers.keys().filter(|id| !cordoned.contains(id)).map(rack).collect();
        for (index, state) in partitions(TOPIC) {
            let (replicas, racks) =
                (&state.replicas, state.replicas.iter().map(rack).collect::<BTreeSet<_>>().len());
            if let Some(drained) = self.drained.filter(|id| replicas.contains(id)) {
                return Err((
                    GOAL,
                    format!("{TOPIC}-{index} is still on the drained broker {drained}: {replicas:?}"),
                ));
            }
            if racks < replicas.len().min(usable.len()) {
                return Err((
                    GOAL,
                    format!("{TOPIC}-{index} uses {racks} of {} racks: {replicas:?}", usable.len()),
                ));
            }
        }
        Ok(())
    }
}

impl Checker for BalanceChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        let is_balancer = origin.process.starts_with("balancer");
        if is_balancer {
            self.leases.observe(stage, origin, observation);
            self.limits.observe(stage, origin, observation);
        }
        match observation {
            Observation::HttpSent(_, HttpEffect::Request(head, _)) => {
                stage.count(head.uri.path().rsplit('/').next().unwrap_or_default(), 1)
            }
            Observation::Event(event) => self.on_event(stage, origin, event),
            Observation::Request(request) if is_balancer => self.on_request(stage, origin, request),
            Observation::Response {
                request, response: Response::IncrementalAlterConfigs(response), ..
            } if is_balancer
                && response.responses.iter().all(|result| !UNKNOWN_OUTCOMES.contains(&result.error_code)) =>
            {
                added(request).for_each(|resource| *self.unconfirmed.entry(resource).or_insert(1) -= 1);
            }
            _ => {}
        }
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        committed_records(stage, DEFAULT_CLUSTER, TOPIC)
            .is_none()
            .then(|| format!("{TOPIC} has no complete copy"))
    }

    fn inspect(&mut self, stage: &mut Stage, origin: &Origin, _: &Metrics, _: &MemoryStore) {
        self.leases.check(stage, origin);
    }

    fn check(&mut self, stage: &mut Stage) {
        let records = committed_records(stage, DEFAULT_CLUSTER, TOPIC).expect("the run has finished");
        let (partitions, drained) =
            (stage.clusters()[0].topics[0].partitions as usize, usize::from(self.drained.is_some()));
        for (check, count) in [
            (LOST, self.acknowledged.len()),
            (GOAL, partitions),
            (THROTTLE, self.unconfirmed.len()),
            (CORDON, drained),
        ] {
            stage.compared(check, count);
        }
        let numbers: BTreeSet<_> = records.iter().filter_map(|record| record.number()).collect();
        if let Some(number) = self.acknowledged.difference(&numbers).next() {
            return stage.violate(
                LOST,
                TOPIC,
                format!("record {number} was acknowledged and is not in the log"),
            );
        }
        if let Err((check, sentence)) =
            self.check_placement(stage.newest_image(0).expect("the faults have ended"))
        {
            stage.violate(check, "cluster", sentence);
        }
    }
}

/// The resources and keys that a request sets.
fn added(request: &Request) -> impl Iterator<Item = (Str, Str)> {
    let resources =
        if let Request::IncrementalAlterConfigs(request) = request { &request.resources[..] } else { &[] };
    resources.iter().flat_map(|resource| {
        let added = resource.configs.iter().filter(|config| SET_OR_APPEND.contains(&config.config_operation));
        added.map(|config| (resource.resource_name.clone(), config.name.clone()))
    })
}

/// The brokers whose log directories are all cordoned.
fn cordoned(image: &MetadataImage) -> BTreeSet<BrokerId> {
    let all = image.brokers.values().filter(|broker| {
        let cordoned = broker.cordoned_log_dirs.as_deref().unwrap_or_default();
        !cordoned.is_empty() && broker.log_dirs.iter().all(|directory| cordoned.contains(directory))
    });
    all.map(|broker| broker.id).collect()
}
