//! What the coordinator learns from its setup, its topics and its group.

use klamm_connect_api::Cx;
use klamm_connect_tasks::{Run, Unit};
use klamm_service::state_topic::ClusterAccess;
use klamm_service::{ClientSpec, Event, Halt};
use klamm_wire::Str;

use super::{Coordinator, Timer};
use crate::group::{Group, GroupEvent};
use crate::storage::{ConfigRecord, Entry, StatusRecord, TopicEvent};

const CATCH_UP_RETRY_MS: i64 = 1_000;

/// Why the config topic is read to its end.
#[derive(Clone, Copy, Debug)]
pub(super) enum CatchUp {
    /// Another worker has reached this offset.
    Offset(i64),
    /// An exactly-once task asks whether it is still current.
    Task(Run),
}

impl Coordinator {
    pub(super) fn on_setup(&mut self, cx: &mut Cx<'_>, result: Result<Str, String>) {
        if let Some(setup) = self.setup.take() {
            setup.close(cx);
        }
        match result {
            Ok(cluster_id) => self.cluster_id = cluster_id,
            Err(reason) => return self.stop(Halt::Failed(reason.into())),
        }
        let Some(distributed) = &self.config.distributed else {
            self.config_topic.open_in_memory();
            self.status_topic.open_in_memory();
            self.group = Group::standalone();
            return self.declare();
        };
        let cluster = ClientSpec::cluster(self.config.cluster.clone());
        let access =
            ClusterAccess::named(cx, self.config.cluster.clone()).expect("the setup has used this cluster");
        let leader_id =
            distributed.has_transactional_leader.then(|| format!("connect-cluster-{}", distributed.group_id));
        // No connector has the empty name, so this tombstone has no effect, also on Kafka's workers.
        let barrier = Some(ConfigRecord::Target(Str::default(), None).encode());
        self.config_topic.open(
            cx,
            &access,
            &distributed.config_topic.name,
            leader_id.map(Into::into),
            barrier,
        );
        self.status_topic.open(cx, &access, &distributed.status_topic.name, None, None);
        self.group = Group::join(cx, &cluster, distributed, self.config.flaw);
    }

    pub(super) fn take_events(&mut self, cx: &mut Cx<'_>) {
        loop {
            let was_leader = self.group.is_leader();
            let Some(event) = self.group.event(cx) else { break };
            self.on_group_event(cx, event, was_leader);
        }
        while let Some(event) = self.config_topic.event(cx) {
            let was_synced = self.group.is_synced(&self.configs);
            self.on_config_event(cx, event);
            if !was_synced && self.group.is_synced(&self.configs) {
                self.touch_all();
            }
        }
        while let Some(event) = self.status_topic.event(cx) {
            self.on_status_event(cx, event);
        }
    }

    fn on_group_event(&mut self, cx: &mut Cx<'_>, event: GroupEvent, was_leader: bool) {
        match event {
            GroupEvent::Leading(offset) => {
                // This also aborts an open transaction of the previous leader, which would block the reader.
                self.config_topic.claim(cx);
                return self.read_up_to(cx, offset);
            }
            GroupEvent::Assigned(offset) => {
                self.read_up_to(cx, offset);
                self.publish_held(cx);
            }
            GroupEvent::Lost => {}
            GroupEvent::Failed(reason) => return self.stop(Halt::Failed(reason.into())),
        }
        if !self.group.is_leader() {
            self.config_topic.release(cx);
            self.undeclared.clear();
        } else if !was_leader {
            self.declare();
        }
        self.on_leader_known(cx, was_leader);
        self.touch_all();
    }

    fn declare(&mut self) {
        self.undeclared = (0..self.config.connectors.len()).collect();
    }

    pub(super) fn read_up_to(&mut self, cx: &mut Cx<'_>, offset: i64) {
        if offset > self.configs.offset {
            self.catch_ups.insert(self.config_topic.catch_up(cx), CatchUp::Offset(offset));
        }
    }

    fn on_config_event(&mut self, cx: &mut Cx<'_>, event: TopicEvent) {
        match event {
            TopicEvent::Record(version, entry) => {
                self.configs.offset = self.configs.offset.max(version);
                match ConfigRecord::decode(&entry) {
                    Some(record) => self.on_config_record(cx, version, record),
                    None => report_malformed(cx, &entry),
                }
            }
            TopicEvent::Loaded => self.touch_all(),
            TopicEvent::CaughtUp(id) => match self.catch_ups.remove(&id) {
                Some(CatchUp::Task(run)) => self.on_verified(run),
                // A deposed broker can report an old end offset.
                Some(CatchUp::Offset(offset)) if self.config_topic.position(0) < Some(offset) => {
                    let hint =
                        "if this repeats, give all workers with this group.id the same config.storage.topic";
                    cx.observe(
                        Event::warn("another worker has read further in the config topic").with("hint", hint),
                    );
                    self.timers
                        .insert((cx.now.monotonic.after_ms(CATCH_UP_RETRY_MS), Timer::CatchUp(offset)));
                }
                // The record before that offset may be a tombstone that compaction has removed.
                Some(CatchUp::Offset(offset)) => self.configs.offset = self.configs.offset.max(offset),
                None => {}
            },
            TopicEvent::Written(result) => {
                if result.is_err() && self.group.is_leader() {
                    self.group.rejoin(cx);
                }
                self.jobs.on_written(result, self.configs.offset);
            }
            TopicEvent::Replaced => {
                self.stop(Halt::Failed(
                    "the config topic was deleted and created again: restart all workers".into(),
                ));
            }
        }
    }

    fn on_config_record(&mut self, cx: &mut Cx<'_>, version: i64, record: ConfigRecord) {
        // Restarts and log levels are commands, which a worker that starts later does not execute.
        let is_new = self.config_topic.is_loaded();
        match &record {
            ConfigRecord::Restart(name, restart) if is_new => {
                let units = self
                    .configs
                    .units_of(name)
                    .filter(|it| restart.includes_tasks || matches!(it, Unit::Connector(_)));
                units.for_each(|unit| self.restart(&unit, restart.only_failed));
            }
            ConfigRecord::Logger(logger, level) if is_new => _ = self.loggers.set(cx, logger, level),
            ConfigRecord::Connector(name, None) if is_new && self.group.is_leader() => {
                let units = self.configs.units_of(name).map(|unit| StatusRecord::Unit(unit, None));
                units.chain(self.statuses.topic_tombstones(name)).for_each(|it| self.outbox.push(&it));
                self.touched.insert(name.clone());
            }
            ConfigRecord::Connector(name, _)
            | ConfigRecord::Commit(name, _)
            | ConfigRecord::Target(name, _)
            | ConfigRecord::Fenced(name, _) => _ = self.touched.insert(name.clone()),
            ConfigRecord::Task(id, _) => _ = self.touched.insert(id.connector.clone()),
            _ => {}
        }
        self.configs.apply(version, record);
        self.outbox.sweep_soon(cx.now.monotonic);
    }

    fn on_status_event(&mut self, cx: &mut Cx<'_>, event: TopicEvent) {
        match event {
            TopicEvent::Record(_, entry) => match StatusRecord::decode(&entry) {
                Some(record) => self.statuses.apply(record),
                None => report_malformed(cx, &entry),
            },
            TopicEvent::Written(result) => self.outbox.on_written(result.is_ok()),
            TopicEvent::Replaced => self.statuses = Default::default(),
            TopicEvent::Loaded | TopicEvent::CaughtUp(_) => {}
        }
        self.outbox.sweep_soon(cx.now.monotonic);
    }
}

fn report_malformed(cx: &mut Cx<'_>, entry: &Entry) {
    let key: String = entry.key.chars().take(200).collect();
    cx.observe(Event::warn("a malformed record of an internal topic is ignored").with("key", key));
}
