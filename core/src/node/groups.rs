//! The group coordinator on this node.

use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::messages::{
    ConsumerGroupDescribeResponse, DeleteGroupsResponse, DescribeGroupsResponse, ListGroupsResponse,
    Response, ShareGroupDescribeResponse, StreamsGroupDescribeResponse,
};
use klamm_wire::{ErrorCode, Str, Uuid};

use crate::connection::Ticket;
use crate::coordinator::{Gathers, Shards};
use crate::edge::Effects;
use crate::flaw::Flaw;
use crate::group::{Command, DeletedTopic, GroupAnswer, GroupShard};
use crate::node::coordinators::{Coordinator, Parts, ShardCommand};
use crate::node::{Node, Sender, Task};
use crate::sorted::SortedSet;
use crate::time::Now;
use crate::timer::Timer;
use crate::types::{OFFSETS_TOPIC, Offset, TopicIdPartition};

impl ShardCommand for Command {
    type Shard = GroupShard;
}

impl Coordinator for GroupShard {
    const TOPIC: &'static str = OFFSETS_TOPIC;

    fn shards(node: &Node) -> &Shards<Self> {
        &node.groups.shards
    }

    fn parts(node: &mut Node) -> Parts<'_, Self> {
        let Node { groups, partitions, env, .. } = node;
        Parts { shards: &mut groups.shards, partitions, env }
    }

    fn gathers(node: &mut Node) -> &mut Gathers {
        &mut node.groups.gathers
    }

    fn begin_loading(node: &mut Node, id: TopicIdPartition) {
        node.groups.begin_loading(id);
    }

    fn serves_early(node: &Node, shard: i32) -> bool {
        let shards = &node.groups.shards;
        let is_loading = shards.partition(shard).is_some() && shards.hosted(shard).is_none();
        is_loading && node.env.config.has_flaw(Flaw::OffsetReadWhileLoading)
    }

    fn on_loaded(node: &mut Node, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        node.groups.on_loaded(&mut node.env.cx(now, fx), id.partition);
        node.forget_topics_of_shares(now, fx, id.partition);
        node.renew_share_state_requests();
    }

    fn on_committed(node: &mut Node, _: i32, records: &[(Offset, Self::Record)]) {
        if records.iter().any(|(_, record)| record.is_of_shares()) {
            node.agenda.send(Sender::ShareStates);
        }
    }

    fn on_unloaded(node: &mut Node, now: Now, fx: &mut Effects, shard: i32) -> Vec<(Ticket, GroupAnswer)> {
        node.groups.on_unloaded(&mut node.env.cx(now, fx), shard)
    }

    fn answer_whole(
        node: &mut Node,
        fx: &mut Effects,
        ticket: Ticket,
        answer: GroupAnswer,
    ) -> Option<GroupAnswer> {
        match answer {
            GroupAnswer::Response(response) => node.answer(fx, ticket, response),
            GroupAnswer::ShareEpoch(epoch) => node.agenda.add(Task::AlterShareOffsets(ticket, epoch)),
            GroupAnswer::StreamsHeard(heard) => {
                if !heard.missing.is_empty() {
                    node.agenda.add(Task::CreateTopics(heard.missing));
                }
                node.answer(fx, ticket, heard.response.into());
            }
            answer => return Some(answer),
        }
        None
    }

    fn add(response: &mut Response, answer: GroupAnswer) {
        match (response, answer) {
            (Response::DeleteGroups(DeleteGroupsResponse { results, .. }), GroupAnswer::Deleted(result)) => {
                results.push(result);
            }
            (
                Response::DescribeGroups(DescribeGroupsResponse { groups, .. }),
                GroupAnswer::Described(group),
            ) => groups.push(group),
            (
                Response::ConsumerGroupDescribe(ConsumerGroupDescribeResponse { groups, .. }),
                GroupAnswer::DescribedConsumers(group),
            ) => groups.push(group),
            (
                Response::ShareGroupDescribe(ShareGroupDescribeResponse { groups, .. }),
                GroupAnswer::DescribedShares(group),
            ) => groups.push(group),
            (
                Response::StreamsGroupDescribe(StreamsGroupDescribeResponse { groups, .. }),
                GroupAnswer::DescribedStreams(group),
            ) => groups.push(group),
            (Response::ListGroups(ListGroupsResponse { groups, .. }), GroupAnswer::Listed(listed)) => {
                groups.extend(listed);
            }
            (Response::ListGroups(ListGroupsResponse { error_code, .. }), GroupAnswer::NotListed(error)) => {
                *error_code = error;
            }
            (response, answer) => {
                unreachable!("{answer:?} does not belong into a response to {:?}", response.api_key())
            }
        }
    }
}

impl Node {
    /// The shard that serves a group here.
    ///
    /// # Errors
    /// `NOT_COORDINATOR`, `COORDINATOR_LOAD_IN_PROGRESS`.
    pub(crate) fn group_shard(&self, group: &Str) -> Result<i32, ErrorCode> {
        self.groups.find(&self.env.image, group)
    }

    /// A deadline of the group coordinator has come.
    pub(crate) fn fire_group_timer(&mut self, now: Now, fx: &mut Effects, timer: &Timer) {
        let commands = self.groups.on_timer(timer);
        for (shard, command) in commands {
            // Nobody waits for it; a shard that is not here any more has no deadlines.
            let _refused = self.submit(now, fx, shard, None, command);
        }
    }

    /// Topics may have been deleted while nobody coordinated their share groups. What the one before has written it knew from
    /// metadata that this node has, too: it leads since.
    fn forget_topics_of_shares(&mut self, now: Now, fx: &mut Effects, shard: i32) {
        let Some(hosted) = self.groups.shards.hosted_mut(shard) else { return };
        let topics = hosted.committed().shares.values().flat_map(|group| group.state_topics());
        let gone: SortedSet<Uuid> =
            topics.filter(|topic| self.env.image.topic_by_id(*topic).is_none()).collect();
        for id in gone {
            let command = Command::TopicsDeleted(vec![DeletedTopic { id, name: None }]);
            let _refused = self.submit(now, fx, shard, None, command);
        }
    }
}
