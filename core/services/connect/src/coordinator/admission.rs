//! Whether a connector or task may start: the limits of the worker, and quarantine.
//!
//! A unit that ends its worker cannot report that. So each start is counted in the unit's status *before* the unit runs, and the
//! count is reset when the run has lasted for the probation or has ended in order. Decision 0039 gives the reasons.

use klamm_connect_tasks::Unit;

use super::Coordinator;
use super::units::Slot;
use crate::flaw::WorkerFlaw;
use crate::storage::Starts;
use crate::unit::connector_of;

/// The last starts before quarantine, for which a connector waits until no other is on probation. With two, one unrelated end of the
/// worker does not quarantine a connector that has only been running beside the cause.
const TRIALS: u32 = 2;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Admission {
    Start,
    /// Another connector has to pass its probation first.
    Wait,
    /// The unit fails with this trace, and is not restarted automatically.
    Quarantine(String),
    /// The unit fails with this trace.
    Refuse(String),
}

impl Coordinator {
    /// The count of a unit that is about to start. A new slot takes it over from the previous owner, and a new configuration resets it.
    pub(super) fn current_starts(&self, unit: &Unit, slot: &Slot) -> Starts {
        let starts = match &slot.status {
            Some(_) => slot.starts,
            None if WorkerFlaw::StartsForgotten.is_on(self.config.flaw) => Starts::default(),
            None => self.latest_status(unit).map(|status| status.starts).unwrap_or_default(),
        };
        if starts.config_version >= self.config_version(unit) { starts } else { Starts::default() }
    }

    /// Counts a start, unless quarantine is off.
    pub(super) fn count_start(&self, unit: &Unit, slot: &mut Slot) {
        if self.config.common.quarantine_starts > 0 {
            slot.starts = Starts { count: slot.starts.count + 1, config_version: self.config_version(unit) };
        }
    }

    pub(super) fn admission(&self, unit: &Unit, slot: &Slot) -> Admission {
        let (count, limit) = (slot.starts.count, self.config.common.quarantine_starts);
        if let Some(reason) = self.exceeded_limit(unit) {
            return Admission::Refuse(reason);
        }
        if count == 0 || limit == 0 {
            return Admission::Start;
        }
        if count >= limit {
            let name = connector_of(unit);
            return Admission::Quarantine(format!(
                "Quarantined: {count} starts in a row have ended in a panic, or with the end of the worker. Delete the connector, \
                 change its configuration, or try again with POST /connectors/{name}/restart?includeTasks=true."
            ));
        }

        // The count of a slot that has started includes that start.
        let is_trial = |count: u32| count.saturating_add(TRIALS) > limit;
        let conflicts = |(other, slot): (&Unit, &Slot)| {
            slot.is_on_probation()
                && connector_of(other) != connector_of(unit)
                && (is_trial(count + 1) || is_trial(slot.starts.count))
        };
        let waits =
            self.slots.iter().any(conflicts) && !WorkerFlaw::SuspectsStartTogether.is_on(self.config.flaw);
        if waits { Admission::Wait } else { Admission::Start }
    }

    /// Lets the units continue whose count has been read back from the status topic.
    pub(super) fn on_statuses_read(&mut self) {
        if !self.has_statuses && self.status_topic.is_loaded() {
            self.has_statuses = true;
            self.touch_all();
        }
        self.recording.retain(|unit| {
            let is_recorded =
                self.slots.get(unit).is_none_or(|slot| slot.is_recorded(self.statuses.units.get(unit)));
            self.touched.extend(is_recorded.then(|| connector_of(unit).clone()));
            !is_recorded
        });
    }

    fn config_version(&self, unit: &Unit) -> i64 {
        self.configs.connectors[connector_of(unit)].version
    }

    /// The stored tasks may come from a worker with other limits.
    fn exceeded_limit(&self, unit: &Unit) -> Option<String> {
        let (Unit::Task(id), budget) = (unit, self.config.runner.budget) else { return None };
        if self.configs.connectors[&id.connector].tasks.len() > budget.connector_tasks_max as usize {
            return Some(budget.too_many_tasks(budget.connector_tasks_max).message);
        }

        let limit = budget.worker_tasks_max as usize;
        let started =
            || self.slots.iter().filter(|(unit, slot)| matches!(unit, Unit::Task(_)) && slot.has_started());
        (self.slots.len() >= limit && started().nth(limit - 1).is_some()).then(|| {
            format!("The worker runs {limit} tasks, which is its klamm.max.tasks.per.worker. Add a worker, and restart the task.")
        })
    }
}
