//! Finds the groups that consume mirrored topics, and divides them between the tasks.

use std::collections::BTreeSet;

use klamm_client::admin::{AdminCall, AdminReply, GroupListing};
use klamm_connect_api::{Config, Connector, Cx, Error, Input, Machine};
use klamm_service::{Timestamp, earliest};
use klamm_wire::Str;

use super::GROUPS;
use crate::admin::{Admins, InternalTopic, Reply, reason, warn};
use crate::connecting::Connecting;
use crate::flow::{ADMIN, Flow, Side, TopicFilter};
use crate::patterns::{Selection, is_selected};
use crate::schedule::Schedule;

pub(crate) fn connector(cx: &Cx<'_>, flow: Flow, tasks_max: u32) -> Box<dyn Connector> {
    let clusters = vec![flow.cluster(Side::Source, ADMIN), flow.cluster(Side::Target, ADMIN)];
    Connecting::new(cx, clusters, move |cx, clusters| {
        let topic =
            flow.internal_topic(flow.policy.checkpoints_topic(), "checkpoints.topic.replication.factor");
        Ok(CheckpointConnector {
            flow: flow.clone(),
            tasks_max,
            topic: InternalTopic::new(cx, &flow, &clusters[1], topic),
            admins: Admins::new(&flow, &clusters[0], &clusters[1]),
            schedule: Schedule::immediate(cx.now, flow.interval_ms("refresh.groups")),
            selection: flow.selection("groups"),
            topics: flow.topics(),
            found: BTreeSet::new(),
            is_incomplete: false,
            groups: None,
            is_changed: false,
        })
    })
}

#[derive(Clone, Debug)]
struct CheckpointConnector {
    flow: Flow,
    tasks_max: u32,
    topic: InternalTopic,
    /// The tag is the group whose offsets are listed.
    admins: Admins<Option<Str>>,
    schedule: Schedule,
    selection: Selection,
    topics: TopicFilter,
    /// In the current round.
    found: BTreeSet<Str>,
    is_incomplete: bool,
    groups: Option<BTreeSet<Str>>,
    is_changed: bool,
}

impl CheckpointConnector {
    fn on_reply(&mut self, cx: &mut Cx<'_>, group: Option<Str>, reply: Reply) {
        match (group, reply) {
            (None, Ok(AdminReply::Groups(groups))) => {
                for GroupListing { group_id, .. } in groups.into_values().filter(is_of_consumers) {
                    if !is_selected(cx, &group_id, self.selection.contains(&group_id)) {
                        continue;
                    }
                    if group_id.is_empty() || group_id.contains(',') {
                        warn(
                            cx,
                            "cannot translate the offsets of a group",
                            &group_id,
                            "its name is empty or has a comma",
                        );
                    } else {
                        self.admins.call(
                            cx,
                            Side::Source,
                            Some(group_id.clone()),
                            AdminCall::ListGroupOffsets(group_id),
                        );
                    }
                }
            }
            (Some(group), Ok(AdminReply::GroupOffsets(offsets))) => {
                if offsets.keys().any(|name| is_selected(cx, &name.topic, self.topics.contains(&name.topic)))
                {
                    self.found.insert(group);
                }
            }
            (group, reply) => {
                let object = group.as_ref().unwrap_or(&self.flow.policy.source);
                warn(cx, "cannot refresh consumer groups", object, reason(&reply));
                self.is_incomplete = true;
            }
        }
    }

    fn end_round(&mut self, cx: &mut Cx<'_>) {
        let mut found = std::mem::take(&mut self.found);
        if std::mem::take(&mut self.is_incomplete) {
            self.schedule.failed(cx);
            found.extend(self.groups.iter().flatten().cloned());
            if found.is_empty() {
                return; // the tasks of an earlier run of this connector continue
            }
        } else {
            self.schedule.succeeded(cx.now);
        }
        self.is_changed |= self.groups.as_ref() != Some(&found);
        self.groups = Some(found);
    }
}

/// Share groups and the groups of Connect have no committed offsets.
fn is_of_consumers(group: &GroupListing) -> bool {
    ["", "consumer", "streams"].contains(&&*group.protocol_type)
}

impl Machine for CheckpointConnector {
    fn handle(&mut self, cx: &mut Cx<'_>, mut input: Input) -> Result<(), Error> {
        self.topic.handle(cx, &mut input);
        self.admins.drive(cx, &mut input);
        if self.schedule.starts(cx.now) {
            self.admins.call(cx, Side::Source, None, AdminCall::ListGroups);
        }
        while let Some((group, reply)) = self.admins.reply() {
            self.on_reply(cx, group, reply);
            if self.admins.is_idle() {
                self.end_round(cx);
            }
        }
        Ok(())
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.topic.next_deadline(), self.admins.next_deadline(), self.schedule.due_at])
    }
}

impl Connector for CheckpointConnector {
    fn take_task_configs(&mut self) -> Option<Vec<Config>> {
        if !self.topic.exists() || !std::mem::take(&mut self.is_changed) {
            return None;
        }
        let groups: Vec<&str> = self.groups.iter().flatten().map(|group| &**group).collect();
        Some(self.flow.task_configs(&groups, self.tasks_max, |own| {
            vec![(GROUPS, own.into_iter().copied().collect::<Vec<_>>().join(","))]
        }))
    }
}
