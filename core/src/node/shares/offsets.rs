//! Where share groups are, as administrators see and set it: DescribeShareGroupOffsets and AlterShareGroupOffsets.
//!
//! Both are served by the group's coordinator, which asks the share coordinators, and the leaders for where their
//! partitions end.

use alloc::vec::Vec;

use klamm_wire::messages::{
    AlterShareGroupOffsetsResponse, DescribeShareGroupOffsetsResponse, Response,
    alter_share_group_offsets_response::{
        AlterShareGroupOffsetsResponsePartition, AlterShareGroupOffsetsResponseTopic,
    },
    describe_share_group_offsets_response::{
        DescribeShareGroupOffsetsResponseGroup, DescribeShareGroupOffsetsResponsePartition,
        DescribeShareGroupOffsetsResponseTopic,
    },
};
use klamm_wire::{ErrorCode, Str};

use crate::connection::Ticket;
use crate::edge::Effects;
use crate::node::shares::persister::{Asker, LATEST, Question, Told, Waiting};
use crate::node::{Delayed, Node};
use crate::share::coordinator::Summary;
use crate::sorted::SortedMap;
use crate::time::Now;
use crate::types::{Offset, SharePartitionKey, TopicIdPartition};

/// A request that waits for what others know.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct DelayedShareOffsets {
    /// Groups that were described or refused, in order, with their topics.
    pub(crate) groups: Vec<(Str, ErrorCode)>,
    pub(crate) partitions: SortedMap<SharePartitionKey, Place>,
    /// Partitions that do not exist. Their topics have no id, so several may have the same key.
    pub(crate) unknown: Vec<(SharePartitionKey, Place)>,
    /// Answers that have not come yet.
    pub(crate) left: usize,
    /// Where the group is to go on, for an AlterShareGroupOffsets.
    pub(crate) altering: Option<SortedMap<SharePartitionKey, Offset>>,
}

/// What is known of a group in a partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Place {
    pub(crate) topic: Str,
    pub(crate) error: ErrorCode,
    pub(crate) summary: Option<Summary>,
    pub(crate) end: Option<Offset>,
}

impl Place {
    pub(crate) fn new(topic: Str, error: ErrorCode) -> Self {
        Self { topic, error, summary: None, end: None }
    }

    /// How many records the group has yet to do; -1 if that is not known.
    fn lag(&self) -> i64 {
        let known = self.summary.filter(|summary| summary.start_offset >= 0 && summary.done >= 0);
        let Some((summary, end)) = known.zip(self.end) else { return -1 };
        (end - summary.start_offset - i64::from(summary.done)).max(0)
    }
}

impl Node {
    /// Asks about every place that has no error yet. The response, if nobody has to be asked.
    pub(crate) fn ask_share_offsets(
        &mut self,
        now: Now,
        ticket: Ticket,
        mut delayed: DelayedShareOffsets,
    ) -> Option<Response> {
        let give_up_at = now.monotonic.after_ms(self.env.config.request_timeout_ms);
        let asker = Asker::Administrator(ticket, give_up_at);
        let open = delayed.partitions.iter().filter(|(_, place)| !place.error.is_error());
        for key in open.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            delayed.left += 2;
            self.ask_share_coordinator(now, key.clone(), Question::Summarize, asker);
            self.ask_share_coordinator(now, key, Question::Offset { timestamp: LATEST }, asker);
        }
        if delayed.left == 0 {
            return Some(delayed.describe());
        }
        self.delayed.park(ticket, Delayed::ShareOffsets(delayed));
        None
    }

    /// The group's coordinator has begun an epoch for new offsets, or refuses them.
    pub(crate) fn on_share_epoch(
        &mut self,
        now: Now,
        fx: &mut Effects,
        ticket: Ticket,
        state_epoch: Result<i32, ErrorCode>,
    ) {
        let Some(Delayed::ShareOffsets(mut delayed)) = self.delayed.take(ticket) else { return };
        let altering = delayed.altering.clone().unwrap_or_default();
        let give_up_at = now.monotonic.after_ms(self.env.config.request_timeout_ms);
        match state_epoch {
            Err(error) => {
                let response = AlterShareGroupOffsetsResponse {
                    error_code: error,
                    error_message: Some(error.name().into()),
                    ..AlterShareGroupOffsetsResponse::default()
                };
                return self.answer(fx, ticket, response.into());
            }
            Ok(state_epoch) => {
                for (key, start_offset) in altering {
                    delayed.left += 1;
                    let asker = Asker::Administrator(ticket, give_up_at);
                    let question = Question::Begin { state_epoch, start_offset };
                    self.ask_share_coordinator(now, key, question, asker);
                }
            }
        }
        if delayed.left == 0 {
            return self.answer(fx, ticket, delayed.alter());
        }
        self.delayed.park(ticket, Delayed::ShareOffsets(delayed));
    }

    /// Somebody has answered for an administrator.
    pub(super) fn on_share_offsets(
        &mut self,
        fx: &mut Effects,
        ticket: Ticket,
        waiting: &Waiting,
        told: Result<Told, ErrorCode>,
    ) {
        let Some(Delayed::ShareOffsets(mut delayed)) = self.delayed.take(ticket) else { return };
        let place = delayed
            .partitions
            .get_mut(&waiting.key)
            .expect("only partitions of the request were asked about");
        match told {
            Ok(Told::Summary(summary)) => place.summary = Some(summary),
            Ok(Told::Offset(end)) => place.end = Some(end),
            Ok(_) => {}
            // Without its end a partition has no lag, and everything else.
            Err(_) if matches!(waiting.question, Question::Offset { .. }) => {}
            Err(error) => place.error = error,
        }
        delayed.left -= 1;
        if delayed.left > 0 {
            return self.delayed.park(ticket, Delayed::ShareOffsets(delayed));
        }
        let response = if delayed.altering.is_some() { delayed.alter() } else { delayed.describe() };
        self.answer(fx, ticket, response);
    }
}

fn message(error: ErrorCode) -> Option<Str> {
    error.is_error().then(|| error.name().into())
}

/// Topics in order, each with its partitions.
fn by_topic<T>(
    partitions: impl Iterator<Item = (TopicIdPartition, Place)>,
    each: impl Fn(i32, &Place) -> T,
) -> SortedMap<(Str, klamm_wire::Uuid), Vec<T>> {
    let mut topics: SortedMap<_, Vec<T>> = SortedMap::new();
    for (id, place) in partitions {
        let partition = each(id.partition, &place);
        topics.entry((place.topic, id.topic_id)).or_default().push(partition);
    }
    topics
}

impl DelayedShareOffsets {
    fn describe(self) -> Response {
        let Self { groups, partitions, unknown, .. } = self;
        let partitions: Vec<_> = partitions.into_iter().chain(unknown).collect();
        let group = |(group_id, error_code): (Str, ErrorCode)| {
            let here = partitions.iter().filter(|(key, _)| key.group == group_id);
            let here = here.map(|(key, place)| (key.partition, place.clone()));
            let topics =
                by_topic(here, |partition_index, place| DescribeShareGroupOffsetsResponsePartition {
                    partition_index,
                    start_offset: place.summary.map_or(-1, |summary| summary.start_offset),
                    leader_epoch: place.summary.map_or(0, |summary| summary.leader_epoch),
                    lag: place.lag(),
                    error_code: place.error,
                    error_message: message(place.error),
                });
            let topic = |((topic_name, topic_id), partitions)| DescribeShareGroupOffsetsResponseTopic {
                topic_name,
                topic_id,
                partitions,
            };
            DescribeShareGroupOffsetsResponseGroup {
                group_id: group_id.clone(),
                topics: topics.into_iter().map(topic).collect(),
                error_code,
                error_message: message(error_code),
            }
        };
        let groups = groups.into_iter().map(group).collect();
        DescribeShareGroupOffsetsResponse { groups, ..DescribeShareGroupOffsetsResponse::default() }.into()
    }

    fn alter(self) -> Response {
        let partitions =
            self.partitions.into_iter().chain(self.unknown).map(|(key, place)| (key.partition, place));
        let topics = by_topic(partitions, |partition_index, place| AlterShareGroupOffsetsResponsePartition {
            partition_index,
            error_code: place.error,
            error_message: message(place.error),
        });
        let topic = |((topic_name, topic_id), partitions)| AlterShareGroupOffsetsResponseTopic {
            topic_name,
            topic_id,
            partitions,
        };
        let responses = topics.into_iter().map(topic).collect();
        AlterShareGroupOffsetsResponse { responses, ..AlterShareGroupOffsetsResponse::default() }.into()
    }
}
