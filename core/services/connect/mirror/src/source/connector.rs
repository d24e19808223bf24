//! Drives the periodic work of the source connector, and divides the partitions between its tasks.

use std::collections::BTreeSet;

use klamm_connect_api::{Config, Connector, Cx, Error, Input, Machine};
use klamm_service::{DefinedCluster, Timestamp, earliest};

use super::acls::AclSync;
use super::cleaner::Cleaner;
use super::configs::ConfigSync;
use super::topics::{Mirrored, TopicSync, partitions};
use super::{INCARNATIONS, PARTITIONS};
use crate::admin::InternalTopic;
use crate::connecting::Connecting;
use crate::flow::{ADMIN, CONSUMER, Flow, PRODUCER, Side};

const REPLICATION_FACTOR: &str = "offset-syncs.topic.replication.factor";
/// Small segments, because the active one is never compacted.
const RUNS_SEGMENT_BYTES: &str = "16777216";

pub(crate) fn connector(cx: &Cx<'_>, flow: Flow, tasks_max: u32) -> Box<dyn Connector> {
    let clients =
        [(Side::Source, ADMIN), (Side::Target, ADMIN), (Side::Target, CONSUMER), (Side::Target, PRODUCER)];
    let clusters = clients.map(|(side, kind)| flow.cluster(side, kind)).into();
    Connecting::new(cx, clusters, move |cx, clusters| {
        Ok(SourceConnector::new(cx, &flow, tasks_max, clusters))
    })
}

#[derive(Clone, Debug)]
struct SourceConnector {
    flow: Flow,
    tasks_max: u32,
    topics: TopicSync,
    configs: ConfigSync,
    acls: AclSync,
    /// `None` if offsets are not recorded.
    recording: Option<Recording>,
    /// The version of the topics that the tasks have.
    published: u64,
}

#[derive(Clone, Debug)]
struct Recording {
    runs: InternalTopic,
    offset_syncs: InternalTopic,
    cleaner: Cleaner,
}

impl SourceConnector {
    fn new(cx: &mut Cx<'_>, flow: &Flow, tasks_max: u32, clusters: &[DefinedCluster]) -> Self {
        let [source, target, reader, writer] = clusters else { unreachable!("four clusters were defined") };
        let recording = flow.settings.boolean("emit.offset-syncs.enabled").then(|| {
            let mut runs = flow.internal_topic(flow.policy.runs_topic(), REPLICATION_FACTOR);
            runs.configs.insert("segment.bytes".into(), RUNS_SEGMENT_BYTES.into());
            let (side, name) = flow.offset_syncs_topic();
            let offset_syncs = flow.internal_topic(name, REPLICATION_FACTOR);
            Recording {
                runs: InternalTopic::new(cx, flow, target, runs),
                offset_syncs: InternalTopic::new(cx, flow, [source, target][side as usize], offset_syncs),
                cleaner: Cleaner::new(cx, flow, source, reader, writer),
            }
        });
        Self {
            flow: flow.clone(),
            tasks_max,
            topics: TopicSync::new(cx, flow, source, target),
            configs: ConfigSync::new(cx, flow, source, target),
            acls: AclSync::new(cx, flow, source, target),
            recording,
            published: 0,
        }
    }
}

impl Machine for SourceConnector {
    fn handle(&mut self, cx: &mut Cx<'_>, mut input: Input) -> Result<(), Error> {
        self.topics.handle(cx, &mut input);
        self.configs.handle(cx, &mut input, self.topics.mirrored());
        self.acls.handle(cx, &mut input);
        if let Some(Recording { runs, offset_syncs, cleaner }) = &mut self.recording {
            runs.handle(cx, &mut input);
            offset_syncs.handle(cx, &mut input);
            cleaner.handle(cx, &mut input, self.topics.mirrored());
        }
        Ok(())
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        let recording = self.recording.iter().flat_map(|recording| {
            let Recording { runs, offset_syncs, cleaner } = recording;
            [runs.next_deadline(), offset_syncs.next_deadline(), cleaner.next_deadline()]
        });
        earliest(recording.chain([
            self.topics.next_deadline(),
            self.configs.next_deadline(),
            self.acls.next_deadline(),
        ]))
    }
}

impl Connector for SourceConnector {
    fn take_task_configs(&mut self) -> Option<Vec<Config>> {
        let is_prepared = self.recording.as_ref().is_none_or(|recording| recording.runs.exists());
        if !is_prepared || self.published == self.topics.version() {
            return None;
        }
        self.published = self.topics.version();
        Some(task_configs(&self.flow, self.topics.mirrored(), self.tasks_max))
    }
}

fn task_configs(flow: &Flow, topics: &Mirrored, tasks_max: u32) -> Vec<Config> {
    flow.task_configs(&partitions(topics).collect::<Vec<_>>(), tasks_max, |assigned| {
        let names: BTreeSet<_> = assigned.iter().map(|partition| &partition.topic).collect();
        let incarnations = names.into_iter().map(|name| format!("{name}:{:x}", topics[name].incarnation.0));
        vec![
            (PARTITIONS, assigned.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")),
            (INCARNATIONS, incarnations.collect::<Vec<_>>().join(",")),
        ]
    })
}
