//! A connector or task that starts once the host has accepted the properties of its clients.

use std::fmt;
use std::sync::Arc;

use klamm_client::producer::ProducerRecord;
use klamm_connect_api::{Config, Connector, Cx, Error, Input, Machine, SourceRecord, SourceTask, Written};
use klamm_service::{
    ClusterError, ClusterProperties, DefinedCluster, Definition, Event, Metrics, Timestamp, earliest,
};

use crate::flow::Side;
use crate::schedule::Schedule;

type Create<M> = dyn Fn(&mut Cx<'_>, &[DefinedCluster]) -> Result<M, Error> + Send + Sync;

/// Behaves like `M` once that exists. The worker releases the clusters when the machine ends.
#[derive(Clone)]
pub(crate) enum Connecting<M> {
    Waiting(Vec<Pending>, Arc<Create<M>>),
    Running(M),
}

#[derive(Clone, Debug)]
pub(crate) struct Pending {
    side: Side,
    properties: ClusterProperties,
    schedule: Schedule,
    definition: Option<Definition>,
    cluster: Option<DefinedCluster>,
}

impl<M> Connecting<M> {
    /// `create` gets the clusters in the order of `clusters`.
    pub(crate) fn new(
        cx: &Cx<'_>,
        clusters: Vec<(Side, ClusterProperties)>,
        create: impl Fn(&mut Cx<'_>, &[DefinedCluster]) -> Result<M, Error> + Send + Sync + 'static,
    ) -> Box<Self> {
        let pending = clusters.into_iter().map(|(side, properties)| Pending {
            side,
            properties,
            schedule: Schedule::immediate(cx.now, None),
            definition: None,
            cluster: None,
        });
        Box::new(Self::Waiting(pending.collect(), Arc::new(create)))
    }

    fn running(&mut self) -> Option<&mut M> {
        if let Self::Running(machine) = self { Some(machine) } else { None }
    }
}

impl Pending {
    fn handle(&mut self, cx: &mut Cx<'_>, input: &Input) -> Result<(), Error> {
        if self.schedule.starts(cx.now) {
            self.definition = Some(Definition::new(cx, self.properties.clone()));
        }
        let side = self.side.name();
        match self.definition.as_ref().and_then(|definition| definition.result(input)) {
            Some(Ok(cluster)) => self.cluster = Some(cluster),
            Some(Err(ClusterError::Unavailable(reason))) => {
                cx.observe(
                    Event::warn("cannot authenticate; retrying").with("cluster", side).with("reason", reason),
                );
                self.schedule.failed(cx);
            }
            Some(Err(error)) => {
                return Err(Error::config(format!(
                    "Invalid client properties of the {side} cluster: {error}"
                )));
            }
            None => {}
        }
        Ok(())
    }
}

impl<M: fmt::Debug> fmt::Debug for Connecting<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Waiting(pending, _) => pending.fmt(f),
            Self::Running(machine) => machine.fmt(f),
        }
    }
}

impl<M: Machine + Clone> Machine for Connecting<M> {
    fn handle(&mut self, cx: &mut Cx<'_>, input: Input) -> Result<(), Error> {
        let (pending, create) = match self {
            Self::Running(machine) => return machine.handle(cx, input),
            Self::Waiting(pending, create) => (pending, create),
        };
        pending.iter_mut().try_for_each(|cluster| cluster.handle(cx, &input))?;
        if let Some(clusters) = pending.iter().map(|it| it.cluster.clone()).collect::<Option<Vec<_>>>() {
            *self = Self::Running(create(cx, &clusters)?);
            self.handle(cx, Input::Start)?;
        }
        Ok(())
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        match self {
            Self::Waiting(pending, _) => earliest(pending.iter().map(|cluster| cluster.schedule.due_at)),
            Self::Running(machine) => machine.next_deadline(),
        }
    }

    fn metrics(&self, into: &mut Metrics) {
        if let Self::Running(machine) = self {
            machine.metrics(into);
        }
    }
}

impl<M: Connector + Clone> Connector for Connecting<M> {
    fn take_task_configs(&mut self) -> Option<Vec<Config>> {
        self.running()?.take_task_configs()
    }
}

impl<M: SourceTask + Clone> SourceTask for Connecting<M> {
    fn poll(&mut self, cx: &mut Cx<'_>, into: &mut Vec<SourceRecord>) -> Result<(), Error> {
        self.running().map_or(Ok(()), |task| task.poll(cx, into))
    }

    fn stored(&mut self, written: Option<&Written>) {
        if let Some(task) = self.running() {
            task.stored(written);
        }
    }

    fn before_commit(&mut self, cx: &mut Cx<'_>, into: &mut Vec<ProducerRecord>) {
        if let Some(task) = self.running() {
            task.before_commit(cx, into);
        }
    }

    fn committed(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        self.running().map_or(Ok(()), |task| task.committed(cx))
    }
}
