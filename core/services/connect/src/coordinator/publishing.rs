//! Writes the status topic.
//!
//! Any worker may write any status, and a late write of a former owner can overwrite that of the current one. So each worker
//! compares the topic with what it runs, and writes again what differs.

use std::collections::BTreeMap;

use bytes::Bytes;
use klamm_connect_api::{Cx, TaskId};
use klamm_connect_tasks::Unit;
use klamm_service::{Event, Timestamp};
use klamm_wire::Str;

use super::Coordinator;
use super::units::{Slot, described};
use crate::storage::{Entry, Starts, Status, StatusRecord, UnitState, VERSION};

const SWEEP_DELAY_MS: i64 = 1_000;
const TRACE_CHARACTERS_MAX: usize = 8_000;
/// With the longest traces, a write still fits into the producer's buffer.
const RECORDS_PER_WRITE: usize = 500;

/// The last value of each key that is not written yet.
#[derive(Clone, Debug, Default)]
pub(super) struct Outbox {
    waiting: BTreeMap<String, Option<Bytes>>,
    writing: Vec<Entry>,
    /// When the topic is compared with the truth.
    pub(super) sweep_at: Option<Timestamp>,
}

impl Outbox {
    pub(super) fn push(&mut self, record: &StatusRecord) {
        let Entry { key, value } = record.encode();
        self.waiting.insert(key, value);
    }

    pub(super) fn on_written(&mut self, has_succeeded: bool) {
        for Entry { key, value } in self.writing.drain(..).filter(|_| !has_succeeded) {
            self.waiting.entry(key).or_insert(value);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty() && self.writing.is_empty()
    }

    pub(super) fn sweep_soon(&mut self, now: Timestamp) {
        self.sweep_at.get_or_insert(now.after_ms(SWEEP_DELAY_MS));
    }
}

impl Coordinator {
    pub(super) fn publish(
        &mut self,
        cx: &mut Cx<'_>,
        unit: &Unit,
        slot: &mut Slot,
        state: UnitState,
        trace: Option<&str>,
    ) {
        if slot.status.as_ref().is_some_and(|status| status.state == state) && trace.is_none() {
            return self.publish_starts(unit, slot);
        }
        let trace: Option<String> = trace.map(|trace| trace.chars().take(TRACE_CHARACTERS_MAX).collect());
        cx.observe(match &trace {
            Some(trace) => {
                described(Event::error("a connector or task has failed"), unit).with("reason", trace.as_str())
            }
            None => described(Event::info("status changed"), unit).with("state", state.label()),
        });
        slot.status = Some(Status { trace, starts: slot.starts, ..self.own_status(state) });
        self.outbox.push(&StatusRecord::Unit(unit.clone(), slot.status.clone()));
    }

    /// Writes the status again if the count of starts has changed.
    pub(super) fn publish_starts(&mut self, unit: &Unit, slot: &mut Slot) {
        if let Some(status) = slot.status.as_mut().filter(|status| status.starts != slot.starts) {
            status.starts = slot.starts;
            self.outbox.push(&StatusRecord::Unit(unit.clone(), Some(status.clone())));
        }
    }

    /// The status that the topic has once this worker's writes have arrived.
    pub(super) fn latest_status(&self, unit: &Unit) -> Option<Status> {
        let key = StatusRecord::Unit(unit.clone(), None).encode().key;
        let waiting =
            self.outbox.waiting.get(&key).map(|value| Entry { key: key.clone(), value: value.clone() });
        let pending = waiting.or_else(|| self.outbox.writing.iter().find(|entry| entry.key == key).cloned());
        match pending.as_ref().and_then(StatusRecord::decode) {
            Some(StatusRecord::Unit(_, status)) => status,
            _ => self.statuses.units.get(unit).cloned(),
        }
    }

    /// This worker no longer runs the unit. If it has lost its group, another worker may have written a status already.
    pub(super) fn publish_released(&mut self, cx: &mut Cx<'_>, unit: &Unit, slot: &Slot) {
        if slot.status.is_some() {
            let is_last = self.latest_status(unit).is_none_or(|status| status.worker_id == self.worker_id);
            cx.observe(described(Event::info("status changed"), unit).with("state", "released"));
            if is_last && self.configs.contains(unit) {
                let status = Status { starts: slot.starts, ..self.own_status(UnitState::Unassigned) };
                self.outbox.push(&StatusRecord::Unit(unit.clone(), Some(status)));
            }
        }
    }

    /// A worker that has crashed cannot say that its units no longer run, so the leader does.
    pub(super) fn publish_held(&mut self, cx: &Cx<'_>) {
        for unit in self.group.held() {
            if let Some(status) = self.statuses.units.get(unit).filter(|it| it.state != UnitState::Unassigned)
            {
                let status = Status {
                    worker_id: status.worker_id.clone(),
                    starts: status.starts,
                    ..self.own_status(UnitState::Unassigned)
                };
                self.outbox.push(&StatusRecord::Unit(unit.clone(), Some(status)));
            }
        }
        self.outbox.sweep_soon(cx.now.monotonic);
    }

    pub(super) fn publish_topic(&mut self, cx: &Cx<'_>, id: TaskId, topic: Str) {
        let is_known = self.statuses.topics.get(&id.connector).is_some_and(|topics| topics.contains(&topic));
        if self.config.common.tracks_topics
            && !is_known
            && self.configs.connectors.contains_key(&id.connector)
        {
            self.outbox.push(&StatusRecord::Topic(id.connector, topic, Some((id.task, cx.now.wall_ms))));
        }
    }

    pub(super) fn advance_publishing(&mut self, cx: &mut Cx<'_>) {
        self.status_topic.claim(cx);
        // The end of a write asks for the next sweep.
        if self.outbox.sweep_at.take_if(|at| *at <= cx.now.monotonic).is_some()
            && self.outbox.is_empty()
            && self.is_loaded()
        {
            self.sweep();
        }
        if self.status_topic.is_writable() && !self.outbox.waiting.is_empty() {
            let waiting = std::iter::from_fn(|| self.outbox.waiting.pop_first());
            self.outbox.writing =
                waiting.take(RECORDS_PER_WRITE).map(|(key, value)| Entry { key, value }).collect();
            self.status_topic.write(cx, self.outbox.writing.clone());
        }
    }

    fn sweep(&mut self) {
        for (unit, slot) in
            self.slots.iter().filter(|(unit, _)| self.group.owns(unit) && self.configs.contains(unit))
        {
            if slot.status.is_some() && slot.status.as_ref() != self.statuses.units.get(unit) {
                self.outbox.push(&StatusRecord::Unit(unit.clone(), slot.status.clone()));
            }
        }
        if self.group.is_leader() && self.group.is_synced(&self.configs) {
            for unit in self.statuses.units.keys().filter(|unit| !self.configs.contains(unit)) {
                self.outbox.push(&StatusRecord::Unit(unit.clone(), None));
            }
            for name in
                self.statuses.topics.keys().filter(|name| !self.configs.connectors.contains_key(*name))
            {
                self.statuses.topic_tombstones(name).iter().for_each(|record| self.outbox.push(record));
            }
        }
    }

    fn own_status(&self, state: UnitState) -> Status {
        let (worker_id, generation) = (self.worker_id.clone(), self.group.generation);
        Status {
            state,
            trace: None,
            worker_id,
            generation,
            version: Some(VERSION.into()),
            starts: Starts::default(),
        }
    }
}
