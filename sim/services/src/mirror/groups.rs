//! Commits offsets for four groups in the source, and reports their offsets in both clusters. It also adds a partition, a
//! setting and an ACL.
//!
//! It keeps committing, because a request that has timed out may still take effect.

use std::collections::BTreeMap;

use klamm_client::admin::{Admin, AdminCall, AdminCommand, AdminOutcome, AdminReply, ByPartition, CallId};
use klamm_client::consumer::CommittedOffset;
use klamm_common::types::{Offset, TopicPartition};
use klamm_service::{Client, ClientSpec, Cx, Event, Halt, Input, Service, Timestamp, earliest};
use klamm_sim_host::Process;

use super::{A, B, EVENTS, ORDERS, settings};
use crate::support::within;

/// At the end of each partition, somewhere before it, anywhere, and at offset 0.
pub(super) const GROUPS: [&str; 4] = ["fast", "slow", ERRATIC, "idle"];
/// The only group that also moves back.
const ERRATIC: &str = "erratic";
/// The events for an offset in the source and in the target, with the fields `group`, `topic`, `partition` and `offset`.
pub(super) const COMMITS: &str = "commits an offset";
pub(super) const FOUND: &str = "has found an offset in the target";

const LATEST: i64 = -1;

pub(super) fn process(duration_ms: u32, partitions: i32) -> Process {
    let create = move |cx: &mut Cx<'_, ()>| {
        let open = |name| {
            Client::open(cx, ClientSpec::cluster(name), |cluster, rng| Admin::new(cluster, 2_000, rng))
        };
        Groups {
            admins: [A, B].map(open).map(|admin| admin.expect("the run has this cluster")),
            calls: BTreeMap::new(),
            last_call: 0,
            offsets: Default::default(),
            partitions,
            grows_at: Some(within(cx, duration_ms)),
            rests_at: cx.now.monotonic.after_ms(duration_ms.into()),
            next_at: Some(cx.now.monotonic),
        }
    };
    Process::new("groups", create).without_faults()
}

#[derive(Clone, Debug)]
struct Groups {
    admins: [Client<Admin>; 2],
    /// With the group whose offsets a call lists.
    calls: BTreeMap<CallId, &'static str>,
    last_call: u64,
    offsets: [BTreeMap<TopicPartition, Offset>; 4],
    /// How many the topic of orders has in the end.
    partitions: i32,
    /// `None` once it has them.
    grows_at: Option<Timestamp>,
    /// From then on, only the fast group moves.
    rests_at: Timestamp,
    next_at: Option<Timestamp>,
}

impl Groups {
    fn call(&mut self, cx: &mut Cx<'_, ()>, cluster: usize, group: &'static str, call: AdminCall) {
        self.last_call += 1;
        self.calls.insert(CallId(self.last_call), group);
        self.admins[cluster].command(cx, AdminCommand::Call(CallId(self.last_call), call));
    }

    fn begin_round(&mut self, cx: &mut Cx<'_, ()>) {
        if self.grows_at.is_some_and(|at| at <= cx.now.monotonic) {
            self.call(
                cx,
                0,
                "",
                AdminCall::CreatePartitions([(ORDERS.into(), self.partitions)].into(), false),
            );
        }
        if self.grows_at.is_none() && cx.rng.below(2) == 0 {
            settings::calls().into_iter().for_each(|call| self.call(cx, 0, "", call));
        }
        let orders =
            (0..self.partitions - i32::from(self.grows_at.is_some())).map(|partition| (ORDERS, partition));
        let ends = orders
            .chain([(EVENTS, 0)])
            .map(|(topic, partition)| (TopicPartition { topic: topic.into(), partition }, LATEST));
        self.call(cx, 0, "", AdminCall::ListOffsets(ends.collect()));
        GROUPS
            .into_iter()
            .for_each(|group| self.call(cx, 1, group, AdminCall::ListGroupOffsets(group.into())));
    }

    fn commit(&mut self, cx: &mut Cx<'_, ()>, ends: &[(TopicPartition, Offset)]) {
        let moves = cx.now.monotonic < self.rests_at;
        for (index, group) in GROUPS.into_iter().enumerate() {
            for (partition, end) in ends {
                let offset = self.offsets[index].entry(partition.clone()).or_insert(0);
                let any = cx.rng.below(end.cast_unsigned() + 1).cast_signed();
                *offset = match group {
                    "fast" => (*offset).max(*end),
                    "slow" if moves => (*offset).max(any),
                    ERRATIC if moves => any,
                    _ => *offset,
                };
                cx.observe(offset_event(COMMITS, group, partition, *offset));
            }
            if !self.offsets[index].is_empty() {
                self.call(
                    cx,
                    0,
                    group,
                    AdminCall::AlterGroupOffsets(group.into(), self.offsets[index].clone()),
                );
            }
        }
    }

    fn on_reply(&mut self, cx: &mut Cx<'_, ()>, group: &str, reply: AdminReply) {
        match reply {
            AdminReply::Offsets(ends) => {
                let ends =
                    ends.into_iter().filter_map(|(partition, end)| Some((partition, end.ok()?.offset)));
                self.commit(cx, &ends.filter(|(_, end)| *end >= 0).collect::<Vec<_>>());
            }
            AdminReply::Done(results) => {
                let exists = klamm_wire::ErrorCode::INVALID_PARTITIONS;
                if results
                    .values()
                    .all(|result| result.as_ref().err().is_none_or(|error| error.code == exists))
                {
                    self.grows_at = None;
                }
            }
            AdminReply::GroupOffsets(offsets) => report(cx, group, offsets),
            _ => {}
        }
    }
}

fn report(cx: &mut Cx<'_, ()>, group: &str, offsets: ByPartition<CommittedOffset>) {
    for (partition, committed) in offsets {
        if let Ok(committed) = committed {
            cx.observe(offset_event(FOUND, group, &partition, committed.offset));
        }
    }
}

fn offset_event(name: &'static str, group: &str, partition: &TopicPartition, offset: Offset) -> Event {
    let event = Event::debug(name).with("group", group).with("topic", partition.topic.clone());
    event.with("partition", partition.partition).with("offset", offset)
}

impl Service for Groups {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        self.admins.iter_mut().for_each(|admin| admin.drive(cx, &mut input));
        if input == Input::Stop {
            return cx.halt(Halt::Done);
        }
        if self.next_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            self.begin_round(cx);
        }
        while let Some(AdminOutcome::Done(id, reply)) = self.admins.iter_mut().find_map(Client::outcome) {
            let group = self.calls.remove(&id).expect("a call ends once");
            reply.into_iter().for_each(|reply| self.on_reply(cx, group, reply));
            if self.calls.is_empty() {
                self.next_at = Some(within(cx, 600));
            }
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest(self.admins.iter().map(Client::next_deadline).chain([self.next_at]))
    }
}
