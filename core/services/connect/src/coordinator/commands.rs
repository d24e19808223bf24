//! Executes the commands that do not change a connector's configuration.

use klamm_connect_api::{Config, Cx, Position};
use klamm_connect_tasks::{Order, Run, Unit};
use klamm_service::{Panic, isolate};
use klamm_wire::Str;
use serde_json::json;

use super::Coordinator;
use super::jobs::{Chore, Interrupt, Job, Lock, Stage, Step, wait_until};
use super::probing::Probing;
use super::runs::{Lookup, Owner};
use crate::calls::Resolved;
use crate::config::TargetState;
use crate::rest::{Command, Response, offsets_json, plugins};
use crate::storage::ConfigRecord;
use crate::unit::{connector_of, tasks_of};
use crate::validation::{Validation, validate};

/// For the code of a connector class, which changes nothing in the coordinator.
impl From<Panic> for Interrupt {
    fn from(_: Panic) -> Self {
        // The message may quote the configuration, so only the log of the process has it.
        Response::error(500, "The connector class has failed with an internal error. See the worker's log.")
            .into()
    }
}

impl Coordinator {
    pub(super) fn execute(&mut self, cx: &mut Cx<'_>, job: &mut Job) -> Step<Response> {
        let command = job.command.clone();
        match &*command {
            Command::Health => Ok(self.health()),
            Command::Loggers(name) => Ok(self.loggers.describe(name.as_deref())),
            Command::SetLevel(logger, level) => Ok(self.loggers.set(cx, logger, level)),
            Command::Validate(config) => {
                let validation = self.validate(cx, job, config)?;
                Ok(Response::ok(&plugins::validated(&validation, config, &self.config.common.providers)))
            }
            _ if !self.is_loaded() => Err(Interrupt::Wait),
            Command::Query(query) => {
                let mut json = isolate(|| self.view().answer(query))??;
                super::permissions::fit_to_caller(cx, job, query, &mut json);
                Ok(Response::ok(&json))
            }
            Command::ResetTopics(name) => Ok(self.reset_topics(name)),
            Command::RestartUnit(unit) => self.restart_unit(cx, job, unit),
            Command::ReadOffsets(name) => {
                let offsets = self.operate(cx, job, name, |run, name, config| Order::ReadOffsets {
                    run,
                    name,
                    config,
                })?;
                Ok(Response::ok(&offsets_json(offsets)))
            }
            Command::AlterOffsets(name, offsets) => self.alter_offsets(cx, job, name, offsets.as_deref()),
            Command::Fence(name) => self.fence(cx, job, name),
            Command::Change(name, change) => self.change(cx, job, name, change),
        }
    }

    pub(super) fn validate(&mut self, cx: &mut Cx<'_>, job: &mut Job, config: &Config) -> Step<Validation> {
        let settings = self.settings_for(cx, job, config)?;
        let values = self.values(cx, job, config)?;
        let mut validation = isolate(|| validate(&self.config, &settings, &self.catalog, config, &values))?
            .map_err(|reason| Response::error(400, reason))?;
        let errors = job.probing.get_or_insert_with(|| Probing::new(validation.probe.take())).advance(cx)?;
        validation.add_errors(errors);
        Ok(validation)
    }

    /// Writes to the config topic, and responds when the records have been read back.
    pub(super) fn write(
        &mut self,
        cx: &mut Cx<'_>,
        job: &mut Job,
        records: &[ConfigRecord],
        response: Response,
    ) -> Step<Response> {
        if records.is_empty() {
            return Ok(response);
        }
        self.config_topic.write(cx, records.iter().map(ConfigRecord::encode).collect());
        (self.jobs.writer, job.stage) = (Some(job.id), Stage::Writing(response));
        Err(Interrupt::Wait)
    }

    fn health(&self) -> Response {
        let (code, status, message) =
            match (self.is_ready(), self.group.rebalances > 0 && !self.group.is_member()) {
                (true, _) => {
                    (200, "healthy", "Worker has completed startup and is ready to handle requests.")
                }
                (false, true) => {
                    (500, "unhealthy", "Worker has lost its group, and runs no connectors or tasks.")
                }
                (false, false) => (503, "starting", "Worker is still starting up."),
            };
        Response::json(code, &json!({"status": status, "message": message}))
    }

    fn reset_topics(&mut self, name: &Str) -> Response {
        if !self.config.common.tracks_topics || !self.config.common.allows_topic_reset {
            return Response::error(403, "Topic tracking, or its reset, is disabled.");
        }
        self.statuses.topic_tombstones(name).iter().for_each(|record| self.outbox.push(record));
        Response::empty(202)
    }

    fn restart_unit(&mut self, cx: &mut Cx<'_>, job: &mut Job, unit: &Unit) -> Step<Response> {
        if matches!(job.stage, Stage::Restarting) {
            wait_until(self.slots.get(unit).is_none_or(|slot| !slot.restarts))?;
            return Ok(Response::empty(204));
        }
        self.view().config(connector_of(unit))?;
        if let (Unit::Task(id), false) = (unit, self.configs.contains(unit)) {
            return Ok(Response::error(404, format!("Unknown task: {id}")));
        }
        if self.group.owns(unit) {
            self.restart(unit, false);
            job.stage = Stage::Restarting;
            return Err(Interrupt::Wait);
        }
        self.lead(cx, job)?;
        wait_until(self.group.is_stable())?;
        let url = self.group.owner_url(unit).cloned();
        self.forward(
            cx,
            job,
            url.ok_or_else(|| {
                Response::error(409, "No worker has it at the moment. Try again after the rebalance.")
            })?,
        )
    }

    fn alter_offsets(
        &mut self,
        cx: &mut Cx<'_>,
        job: &mut Job,
        name: &Str,
        offsets: Option<&[(Position, Option<Position>)]>,
    ) -> Step<Response> {
        if matches!(job.stage, Stage::Ready) {
            self.lead(cx, job)?;
            self.jobs.lock(job, Lock::Change(name.clone()))?;
            wait_until(self.config_topic.is_writable())?;
            self.view().config(name)?;
            if self.configs.target(name) != TargetState::Stopped
                || self.configs.task_ids(name).next().is_some()
            {
                let message = format!(
                    "Offsets can be changed only in the STOPPED state: first send PUT /connectors/{name}/stop"
                );
                return Ok(Response::error(400, message));
            }
            // A task commits once more when it stops.
            let has_seen =
                self.group.has_seen(self.configs.connectors[name].tasks_version) && self.group.is_stable();
            wait_until(
                has_seen
                    && !self.group.has_tasks_of(name)
                    && self.slots.range(tasks_of(name)).next().is_none(),
            )?;
            if self.awaits_fencing(name) {
                self.start_chore(cx, Chore::Fence(name.clone()));
                return Err(Interrupt::Wait);
            }
        }
        self.operate(cx, job, name, |run, name, config| Order::AlterOffsets {
            run,
            name,
            config,
            offsets: offsets.map(<[_]>::to_vec),
        })?;
        let action = if offsets.is_some() { "altered" } else { "reset" };
        Ok(Response::ok(
            &json!({"message": format!("The offsets for this connector have been {action} successfully")}),
        ))
    }

    /// A round of zombie fencing (KIP-618): fences the producers of the previous generation, and then records that.
    fn fence(&mut self, cx: &mut Cx<'_>, job: &mut Job, name: &Str) -> Step<Response> {
        self.lead(cx, job)?;
        self.jobs.lock(job, Lock::Fence(name.clone()))?;
        wait_until(self.config_topic.is_writable())?;
        if !self.is_source(self.view().config(name)?) {
            return Ok(Response::error(400, format!("Connector {name} is not a source connector")));
        }
        let Some(fencing) = self.configs.pending_fencing(name) else { return Ok(Response::empty(204)) };
        if job.fencing.replace(fencing).is_some_and(|started| started != fencing) {
            return Ok(Response::error(409, format!("Connector {name} has newer tasks. Try again.")));
        }
        if let tasks @ 1.. = fencing.previous_tasks {
            self.operate(cx, job, name, |run, name, config| Order::Fence { run, name, config, tasks })?;
        }
        self.write(cx, job, &[ConfigRecord::Fenced(name.clone(), fencing.tasks)], Response::empty(204))
    }

    /// Has a runner execute an operation with the connector's resolved configuration, once.
    fn operate(
        &mut self,
        cx: &mut Cx<'_>,
        job: &mut Job,
        name: &Str,
        order: impl FnOnce(Run, Str, Config) -> Order,
    ) -> Step<Vec<(Position, Position)>> {
        if let Stage::Ran(result) = &job.stage {
            return Ok(result.clone().map_err(|(status, message)| Response::error(status, message))?);
        }
        let raw = self.view().config(name)?.clone();
        let values = self.values(cx, job, &raw)?;
        let (config, secrets) =
            self.resolved(&raw, &values).map_err(|reason| Response::error(400, reason))?;
        job.stage = Stage::Running(
            self.runs.start(cx, Owner::Job(job.id), secrets, |run| order(run, name.clone(), config)),
        );
        Err(Interrupt::Wait)
    }

    fn values(&mut self, cx: &mut Cx<'_>, job: &mut Job, config: &Config) -> Step<Resolved> {
        let start = || self.runs.look_up(cx, Owner::Job(job.id), &[config], &self.config.common.providers);
        match job.lookup.get_or_insert_with(start) {
            Lookup::Waiting(_) => Err(Interrupt::Wait),
            Lookup::Done(result) => Ok(result.clone().map_err(|reason| Response::error(400, reason))?),
        }
    }
}
