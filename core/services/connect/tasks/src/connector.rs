//! Runs a connector, which divides the work between its tasks.

use std::sync::Arc;

use klamm_connect_api::{Config, Connector, ConnectorClass, ConnectorType, Cx, Error, Input};
use klamm_service::{Metrics, Timestamp};

use crate::budget::Budget;
use crate::definition;
use crate::job::{Guest, Job, Outbox, Stop};
use crate::protocol::Report;
use crate::settings::RunnerSettings;

#[derive(Clone, Debug)]
pub(crate) struct ConnectorJob {
    guest: Guest<Box<dyn Connector>>,
    /// What every task configuration gets in addition.
    additions: Config,
    /// `None` if it is not enforced.
    tasks_max: Option<usize>,
    budget: Budget,
    /// The most tasks that the budget allows.
    allowed: u32,
    is_stopping: bool,
}

impl ConnectorJob {
    pub(crate) fn new(
        cx: &mut Cx<'_>,
        settings: &RunnerSettings,
        class: &Arc<dyn ConnectorClass>,
        config: &Config,
    ) -> Result<Self, Error> {
        let values = definition::parse(settings, &**class, config)?;
        let tasks_max = values.integer("tasks.max").unwrap_or(1) as u32;
        let mut additions = Config::from([("task.class".into(), class.task_class().into())]);
        if class.connector_type() == ConnectorType::Sink {
            let topics = ["topics", "topics.regex"].into_iter().filter_map(|key| config.get_key_value(key));
            additions.extend(topics.map(|(key, value)| (key.clone(), value.clone())));
        }
        // Many connectors use fewer tasks than they are offered. One more than is allowed reveals those that do not.
        let allowed = settings.budget.tasks_max(config);
        let offered = tasks_max.min(allowed + 1);
        Ok(Self {
            budget: settings.budget,
            allowed,
            guest: Guest::new(class.connector_with_access(cx, config, offered, &settings.access)?),
            additions,
            tasks_max: values.boolean("tasks.max.enforce").then_some(tasks_max as usize),
            is_stopping: false,
        })
    }
}

impl Job for ConnectorJob {
    fn handle(&mut self, cx: &mut Cx<'_>, outbox: &mut Outbox<'_>, input: Input) -> Result<(), Error> {
        let is_start = matches!(input, Input::Start);
        self.guest.deliver(cx, input)?;
        if is_start {
            outbox.state(false);
        }
        if self.is_stopping {
            self.guest.stop(cx);
        }
        let Some(mut configs) = self.guest.running().and_then(|it| it.take_task_configs()) else {
            return Ok(());
        };
        if let Some(most) = self.tasks_max.filter(|most| configs.len() > *most) {
            let count = configs.len();
            return Err(Error::new(format!(
                "The connector has generated {count} tasks, but tasks.max is {most}"
            )));
        }
        if configs.len() > self.allowed as usize {
            return Err(self.budget.too_many_tasks(self.allowed));
        }
        configs.iter_mut().for_each(|config| config.extend(self.additions.clone()));
        outbox.send(|run| Report::TaskConfigs(run, configs));
        Ok(())
    }

    fn stop(&mut self, _: Stop) {
        self.is_stopping = true;
    }

    fn has_ended(&self) -> bool {
        self.guest.has_stopped()
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.guest.next_deadline()
    }

    fn metrics(&self, into: &mut Metrics) {
        self.guest.machine().metrics(into);
    }
}
