//! Sink tasks.

mod dead_letters;
mod delivery;
mod positions;
mod running;

use klamm_common::types::TopicPartition;
use klamm_connect_api::{Cx, Error, Input};
use klamm_service::{Metrics, Timestamp};

use crate::clients::Endpoints;
use crate::job::{Job, Launch, Outbox, Stop};
use running::Running;

#[derive(Clone, Debug)]
pub(crate) struct SinkJob {
    launch: Launch,
    endpoints: Endpoints,
    running: Option<Running>,
    is_paused: bool,
    is_stopping: bool,
}

impl SinkJob {
    pub(crate) fn new(cx: &mut Cx<'_>, launch: Launch, is_paused: bool) -> Self {
        let endpoints = Endpoints::define(cx, &launch.settings, &launch.connector);
        Self { launch, endpoints, running: None, is_paused, is_stopping: false }
    }
}

impl Job for SinkJob {
    fn handle(&mut self, cx: &mut Cx<'_>, outbox: &mut Outbox<'_>, input: Input) -> Result<(), Error> {
        if let Some(running) = &mut self.running {
            running.is_paused = self.is_paused;
            return running.handle(cx, outbox, input);
        }
        if self.is_stopping {
            return Ok(());
        }
        let is_start = matches!(input, Input::Start);
        if self.endpoints.resolve(&input)? && !self.is_paused {
            self.running.insert(Running::new(cx, &self.launch, &self.endpoints)?).handle(
                cx,
                outbox,
                Input::Start,
            )?;
            outbox.state(false);
        } else if is_start && self.is_paused {
            outbox.state(true);
        }
        Ok(())
    }

    fn pause(&mut self, outbox: &mut Outbox<'_>, is_paused: bool) {
        let has_changed = std::mem::replace(&mut self.is_paused, is_paused) != is_paused;
        if has_changed && (is_paused || self.running.is_some()) {
            outbox.state(is_paused);
            self.running.iter_mut().for_each(Running::flush_soon);
        }
    }

    fn stop(&mut self, stop: Stop) {
        self.is_stopping = true;
        self.running.iter_mut().for_each(|running| running.stop(stop));
    }

    fn has_ended(&self) -> bool {
        self.is_stopping && self.running.as_ref().is_none_or(Running::has_ended)
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.running.as_ref()?.next_deadline()
    }

    fn metrics(&self, into: &mut Metrics) {
        self.running.iter().for_each(|running| running.metrics(into));
    }
}

fn describe(name: &TopicPartition, offset: i64) -> String {
    format!("of topic {}, partition {}, offset {offset}", name.topic, name.partition)
}
