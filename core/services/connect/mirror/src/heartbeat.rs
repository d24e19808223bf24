//! The heartbeat connector, whose one task shows that the target cluster can be written to.

use klamm_connect_api::{Config, Connector, Cx, Error, Input, Machine, SourceRecord, SourceTask};
use klamm_service::Timestamp;

use crate::admin::InternalTopic;
use crate::connecting::Connecting;
use crate::flow::{ADMIN, Flow, Side};
use crate::formats::{heartbeat, internal_record};
use crate::policy::{HEARTBEATS, Policy};
use crate::schedule::Schedule;

/// As in Kafka, heartbeats are also written for a flow that is not enabled.
pub(crate) fn connector(cx: &Cx<'_>, flow: Flow) -> Box<dyn Connector> {
    Connecting::new(cx, vec![flow.cluster(Side::Target, ADMIN)], move |cx, clusters| {
        let topic = flow.internal_topic(HEARTBEATS.into(), "heartbeats.topic.replication.factor");
        let topic = InternalTopic::new(cx, &flow, &clusters[0], topic);
        Ok(HeartbeatConnector { flow: flow.clone(), topic, has_published: false })
    })
}

pub(crate) fn task(cx: &Cx<'_>, flow: Flow) -> Box<dyn SourceTask> {
    let schedule = Schedule::delayed(cx.now, flow.interval_ms("emit.heartbeats"));
    Box::new(HeartbeatTask { policy: flow.policy, schedule, is_due: false })
}

#[derive(Clone, Debug)]
struct HeartbeatConnector {
    flow: Flow,
    topic: InternalTopic,
    has_published: bool,
}

impl Machine for HeartbeatConnector {
    fn handle(&mut self, cx: &mut Cx<'_>, mut input: Input) -> Result<(), Error> {
        self.topic.handle(cx, &mut input);
        Ok(())
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.topic.next_deadline()
    }
}

impl Connector for HeartbeatConnector {
    fn take_task_configs(&mut self) -> Option<Vec<Config>> {
        let is_new = self.topic.exists() && !std::mem::replace(&mut self.has_published, true);
        is_new.then(|| vec![self.flow.config.clone()])
    }
}

#[derive(Clone, Debug)]
struct HeartbeatTask {
    policy: Policy,
    schedule: Schedule,
    /// A heartbeat waits until the worker has room.
    is_due: bool,
}

impl Machine for HeartbeatTask {
    fn handle(&mut self, cx: &mut Cx<'_>, _: Input) -> Result<(), Error> {
        self.is_due |= self.schedule.starts(cx.now);
        Ok(())
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.schedule.due_at
    }
}

impl SourceTask for HeartbeatTask {
    fn poll(&mut self, cx: &mut Cx<'_>, into: &mut Vec<SourceRecord>) -> Result<(), Error> {
        if std::mem::take(&mut self.is_due) {
            self.schedule.succeeded(cx.now);
            let (source, target, now_ms) = (&*self.policy.source, &*self.policy.target, cx.now.wall_ms);
            let partition = vec![
                ("sourceClusterAlias".into(), source.into()),
                ("targetClusterAlias".into(), target.into()),
            ];
            into.push(internal_record(
                HEARTBEATS.into(),
                heartbeat(source, target, now_ms),
                now_ms,
                partition,
            ));
        }
        Ok(())
    }
}
