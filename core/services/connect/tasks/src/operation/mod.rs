//! Operations that end by themselves: fencing old tasks, and reading and altering offsets.

mod fence;
mod sink;
mod source;

use std::sync::Arc;

use klamm_connect_api::{Config, ConnectorClass, ConnectorType, Cx, Error, Input, Position};
use klamm_service::Timestamp;
use klamm_wire::Str;

use crate::clients::{Endpoints, Role};
use crate::definition::check_overrides;
use crate::job::{Job, Outbox, Stop};
use crate::offsets::Stores;
use crate::settings::RunnerSettings;
use fence::Fencing;
use sink::GroupOffsets;
use source::StoredOffsets;

/// Partitions with their offsets.
type Offsets = Vec<(Position, Position)>;
/// Partitions with their new offsets.
type Alterations = Vec<(Position, Option<Position>)>;

#[derive(Clone, Debug)]
pub(crate) enum Request {
    /// Of this many tasks.
    Fence(u32),
    Read,
    /// `None` removes all offsets.
    Alter(Option<Alterations>),
}

impl Request {
    /// Checks what the caller has sent.
    pub(crate) fn check(
        &self,
        settings: &RunnerSettings,
        class: &dyn ConnectorClass,
        config: &Config,
    ) -> Result<(), Error> {
        if let Some(error) = check_overrides(settings, class.connector_type(), config).into_iter().next() {
            return Err(error.into());
        }
        let Self::Alter(Some(alterations)) = self else { return Ok(()) };
        alterations.iter().try_for_each(|(partition, offset)| match class.connector_type() {
            ConnectorType::Sink => sink::parse(partition, offset.as_ref()).map(drop),
            ConnectorType::Source => {
                source::check(partition, offset.as_ref())?;
                class.check_offset(partition, offset.as_ref())
            }
        })
    }
}

#[derive(Clone, Debug)]
enum Work {
    Connecting(Request),
    Fencing(Box<Fencing>),
    Sink(Box<GroupOffsets>),
    Source(Box<StoredOffsets>),
    Done(Offsets),
}

#[derive(Clone, Debug)]
pub(crate) struct Operation {
    settings: Arc<RunnerSettings>,
    kind: ConnectorType,
    name: Str,
    config: Config,
    endpoints: Endpoints,
    work: Work,
}

impl Operation {
    pub(crate) fn new(
        cx: &mut Cx<'_>,
        settings: Arc<RunnerSettings>,
        kind: ConnectorType,
        name: Str,
        config: &Config,
        request: Request,
    ) -> Self {
        let endpoints = Endpoints::define(cx, &settings, config);
        Self { settings, kind, name, config: config.clone(), endpoints, work: Work::Connecting(request) }
    }

    /// What it has read.
    pub(crate) fn into_offsets(self) -> Offsets {
        if let Work::Done(offsets) = self.work { offsets } else { Vec::new() }
    }

    fn begin(&self, cx: &mut Cx<'_>, request: Request) -> Result<Work, Error> {
        let Self { settings, name, endpoints, .. } = self;
        Ok(match (request, self.kind) {
            (Request::Fence(tasks), _) => Work::Fencing(Box::new(Fencing::new(
                settings.clone(),
                name.clone(),
                endpoints.of(Role::Admin).clone(),
                tasks,
            ))),
            (request, ConnectorType::Sink) => {
                Work::Sink(Box::new(GroupOffsets::new(cx, name, endpoints, request)?))
            }
            (request, ConnectorType::Source) => {
                let stores = Stores::new(cx, settings, &self.config, endpoints);
                Work::Source(Box::new(StoredOffsets::new(settings, name.clone(), stores, request)))
            }
        })
    }
}

impl Job for Operation {
    fn handle(&mut self, cx: &mut Cx<'_>, _: &mut Outbox<'_>, mut input: Input) -> Result<(), Error> {
        if let Work::Connecting(request) = &self.work
            && self.endpoints.resolve(&input)?
        {
            self.work = self.begin(cx, request.clone())?;
        }
        let result = match &mut self.work {
            Work::Fencing(work) => work.drive(cx, &mut input)?.then(Vec::new),
            Work::Sink(work) => work.drive(cx, &mut input)?,
            Work::Source(work) => work.drive(cx, &mut input)?,
            Work::Connecting(_) | Work::Done(_) => None,
        };
        if let Some(offsets) = result {
            self.work = Work::Done(offsets);
        }
        Ok(())
    }

    fn stop(&mut self, _: Stop) {
        self.work = Work::Done(Vec::new());
    }

    fn has_ended(&self) -> bool {
        matches!(self.work, Work::Done(_))
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        match &self.work {
            Work::Fencing(work) => work.next_deadline(),
            Work::Sink(work) => work.next_deadline(),
            Work::Source(work) => work.next_deadline(),
            Work::Connecting(_) | Work::Done(_) => None,
        }
    }
}
