//! The leader's decisions: from a requested change to records of the config topic.

use std::collections::BTreeMap;

use klamm_connect_api::{Config, Cx, TaskId};
use klamm_service::Event;
use klamm_service::http::header::LOCATION;
use klamm_wire::Str;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::Coordinator;
use super::jobs::{Chore, Job, Lock, Origin, Step, wait_until};
use crate::config::TargetState;
use crate::flaw::WorkerFlaw;
use crate::rest::{BODY_BYTES_MAX, Change, PutMode, Response};
use crate::secrets::HIDDEN;
use crate::signature;
use crate::storage::{ConfigRecord, Restart};

const SEGMENT: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// The records to write, and the response once they are written.
type Decision = (Vec<ConfigRecord>, Response);

impl Coordinator {
    pub(super) fn change(
        &mut self,
        cx: &mut Cx<'_>,
        job: &mut Job,
        name: &Str,
        change: &Change,
    ) -> Step<Response> {
        if let (Origin::Chore(Chore::PublishTasks(_)), Change::Tasks(tasks)) = (&job.origin, change)
            && (!self.group.is_leader() || self.config_topic.is_writable())
            && self.unpublished_tasks(name) != Some(tasks)
        {
            return Ok(Response::empty(204)); // outdated while it waited
        }
        self.lead(cx, job)?;
        self.jobs.lock(job, Lock::Change(name.clone()))?;
        wait_until(self.config_topic.is_writable())?;
        let (records, response) = self.decide(cx, job, name, change)?;
        self.write(cx, job, &records, response)
    }

    fn decide(&mut self, cx: &mut Cx<'_>, job: &mut Job, name: &Str, change: &Change) -> Step<Decision> {
        let (owned, no_content) = (name.clone(), Response::empty(204));
        if !matches!(change, Change::Put(..) | Change::Level(_) | Change::RotateKey) {
            self.view().config(name)?;
        }
        Ok(match change {
            Change::Put(config, mode, state) => self.put(cx, job, name, config.clone(), *mode, *state)?,
            Change::Patch(patch) => {
                self.put(cx, job, name, self.patched(name, patch)?, PutMode::Replace, None)?
            }
            Change::Delete => {
                cx.observe(Event::info("deleting a connector").with("connector", name.clone()));
                (
                    vec![ConfigRecord::Connector(name.clone(), None), ConfigRecord::Target(owned, None)],
                    no_content,
                )
            }
            Change::Target(target) => self.set_target(name, *target),
            Change::Restart(restart) => {
                let response = Response::json(202, &self.view().status(name, Some(*restart))?);
                (vec![ConfigRecord::Restart(owned, *restart)], response)
            }
            Change::Tasks(tasks) => (self.task_records(name, tasks)?, no_content),
            Change::Level(level) => (vec![ConfigRecord::Logger(owned, level.clone())], no_content),
            Change::RotateKey => {
                let distributed = self
                    .config
                    .distributed
                    .as_ref()
                    .filter(|_| matches!(self.key_expires_in_ms(cx), Some(..=0)));
                let key =
                    distributed.map(|it| signature::session_key(&it.key_seed, cx.rng.bits(), cx.now.wall_ms));
                (key.map(ConfigRecord::SessionKey).into_iter().collect(), no_content)
            }
        })
    }

    fn put(
        &mut self,
        cx: &mut Cx<'_>,
        job: &mut Job,
        name: &Str,
        mut config: Config,
        mode: PutMode,
        state: Option<TargetState>,
    ) -> Step<Decision> {
        self.assign_owner(cx, job, name, &mut config)?;
        if self.config.common.masks_secrets {
            self.restore_secrets(name, &mut config)?;
        }
        let validation = self.validate(cx, job, &config)?;
        if let Some(refusal) = validation.refusal() {
            return Err(Response::error(400, refusal).into());
        }
        let stored = self.configs.connectors.get(name).map(|connector| &connector.config);
        let record = ConfigRecord::Connector(name.clone(), Some(config.clone()));
        let records = match (stored, mode) {
            (Some(_), PutMode::Create) => {
                return Err(Response::error(409, format!("Connector {name} already exists")).into());
            }
            (Some(stored), _) if *stored != config => vec![record],
            (Some(_), PutMode::Replace) => vec![ConfigRecord::Restart(name.clone(), Restart::default())],
            (Some(_), PutMode::Declare) => Vec::new(),
            (None, _) if state.unwrap_or_default() == self.configs.target(name) => vec![record],
            (None, _) => vec![ConfigRecord::Target(name.clone(), Some(state.unwrap_or_default())), record],
        };
        for warning in &validation.warnings {
            let event =
                Event::warn("a connector's configuration is suspicious").with("connector", name.clone());
            cx.observe(event.with("reason", warning.message.as_str()));
        }
        let info = self.view().info(name, &config);
        let response = match stored {
            Some(_) => Response::ok(&info),
            None => {
                let base = cx.instance.url.as_deref().unwrap_or_default();
                Response::json(201, &info)
                    .header(LOCATION, &format!("{base}/connectors/{}", utf8_percent_encode(name, SEGMENT)))
            }
        };
        Ok((records, response.warnings(&validation.warnings)))
    }

    /// Lets a client send back a configuration that it has read, without knowing its secrets.
    fn restore_secrets(&self, name: &str, config: &mut Config) -> Result<(), Response> {
        for (key, value) in config.iter_mut().filter(|(_, value)| *value == HIDDEN) {
            let stored = self.configs.connectors.get(name).and_then(|connector| connector.config.get(key));
            let missing = || {
                Response::error(
                    400,
                    format!("The value of {key} is {HIDDEN}, and none is stored: send the real value"),
                )
            };
            value.clone_from(stored.ok_or_else(missing)?);
        }
        Ok(())
    }

    fn patched(&self, name: &str, patch: &BTreeMap<String, Option<String>>) -> Result<Config, Response> {
        let mut config = self.view().config(name)?.clone();
        for (key, value) in patch {
            match value {
                Some(value) => config.insert(key.clone(), value.clone()),
                None if WorkerFlaw::PatchKeepsKeys.is_on(self.config.flaw) => None,
                None => config.remove(key),
            };
        }
        match config.iter().map(|(key, value)| key.len() + value.len()).sum::<usize>() {
            ..=BODY_BYTES_MAX => Ok(config),
            _ => {
                Err(Response::error(413, format!("A configuration must have at most {BODY_BYTES_MAX} bytes")))
            }
        }
    }

    fn set_target(&self, name: &Str, target: TargetState) -> Decision {
        let is_new = self.configs.target(name) != target;
        // Also if it seems unchanged: a deposed leader has an old state, and only a write is fenced.
        let mut records = vec![ConfigRecord::Target(name.clone(), Some(target))];
        if target != TargetState::Stopped {
            return (records, Response::empty(202));
        }
        records.extend(
            (is_new || self.configs.needs_tasks(name, &[])).then(|| ConfigRecord::Commit(name.clone(), 0)),
        );
        (records, Response::empty(204))
    }

    fn task_records(&self, name: &Str, tasks: &[Config]) -> Result<Vec<ConfigRecord>, Response> {
        if self.configs.target(name) == TargetState::Stopped && !tasks.is_empty() {
            return Err(Response::error(400, format!("Connector {name} is stopped, and cannot have tasks")));
        }
        if !self.configs.needs_tasks(name, tasks) {
            return Ok(Vec::new());
        }
        let record = |(task, config): (u32, &Config)| {
            ConfigRecord::Task(TaskId { connector: name.clone(), task }, config.clone())
        };
        let count = u32::try_from(tasks.len()).expect("a request has fewer bytes");
        Ok((0..).zip(tasks).map(record).chain([ConfigRecord::Commit(name.clone(), count)]).collect())
    }
}
