//! Where logs end that are led elsewhere: the lag of a group is told by its coordinator, which knows what the group has committed and
//! need not lead what it reads.
//!
//! Whoever wants to know the lag reads what is committed first and asks then, so a log that grows meanwhile makes it larger by a
//! few records, and never negative.

use alloc::vec::Vec;

use klamm_wire::Str;
use klamm_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use klamm_wire::messages::{ListOffsetsRequest, Response};

use crate::edge::{Channel, Effect, Effects, Purpose};
use crate::figures::EndOffsets;
use crate::node::{Lost, Node, PeerCall, Phase};
use crate::peer::Outgoing;
use crate::sorted::SortedMap;
use crate::time::Now;
use crate::types::{BrokerId, Offset, TopicIdPartition};

/// A leader that takes longer is not waited for: figures are wanted now.
const PATIENCE_MS: i64 = 1_000;
const VERSION: i16 = 8;

/// Which end of a log is asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum End {
    /// The first offset that may be read.
    First,
    /// The high watermark.
    Last,
}

impl End {
    /// The timestamp that stands for it in ListOffsets.
    fn timestamp(self) -> i64 {
        match self {
            Self::First => -2,
            Self::Last => -1,
        }
    }
}

/// What is asked for somebody who reads figures, by the number that he has given it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Surveys(SortedMap<u64, Survey>);

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Survey {
    /// Answers that have not come.
    left: usize,
    found: SortedMap<TopicIdPartition, (Option<Offset>, Option<Offset>)>,
}

impl Node {
    /// Finds out where logs begin and end. Leaders elsewhere are asked.
    pub(crate) fn begin_survey(
        &mut self,
        now: Now,
        fx: &mut Effects,
        number: u64,
        partitions: Vec<TopicIdPartition>,
    ) {
        let mut survey = Survey::default();
        let mut elsewhere: SortedMap<BrokerId, SortedMap<Str, Vec<i32>>> = SortedMap::new();
        for id in partitions {
            let held = self.partitions.get(&id).filter(|partition| partition.log.is_open());
            if let Some(partition) = held {
                // Of a log that is led elsewhere, this is what counts if its leader does not answer.
                let ends = (Some(partition.log.log_start_offset()), Some(partition.high_watermark()));
                survey.found.insert(id, ends);
            }
            if held.is_some_and(|partition| partition.leader().is_some()) {
                continue;
            }
            let Some(topic) = self.env.image.topic_by_id(id.topic_id) else { continue };
            let leader = topic.partitions.get(&id.partition).and_then(|state| state.leader);
            if let Some(leader) = leader.filter(|leader| *leader != self.env.config.node_id) {
                elsewhere
                    .entry(leader)
                    .or_default()
                    .entry(topic.name.clone())
                    .or_default()
                    .push(id.partition);
            }
        }
        let mut requests = Vec::new();
        if self.phase == Phase::Serving {
            for (node, topics) in elsewhere {
                let Some(address) = self.broker_address(node) else { continue };
                let channel = Channel { node, purpose: Purpose::Survey };
                for end in [End::First, End::Last] {
                    let (address, body) = (address.clone(), question(&topics, end).into());
                    let request =
                        Outgoing { channel, address, api_version: VERSION, body, timeout_ms: PATIENCE_MS };
                    requests.push((request, end));
                }
            }
        }
        survey.left = requests.len();
        self.surveys.0.insert(number, survey);
        if requests.is_empty() {
            return self.end_survey(fx, number);
        }
        for (request, end) in requests {
            self.ask(now, fx, request, PeerCall::Ends(number, end));
        }
    }

    /// A leader has answered, or its answer is lost.
    pub(crate) fn on_survey_answer(
        &mut self,
        fx: &mut Effects,
        number: u64,
        end: End,
        answer: Result<Response, Lost>,
    ) {
        let Some(survey) = self.surveys.0.get_mut(&number) else { return };
        if let Ok(Response::ListOffsets(answer)) = answer {
            for topic in answer.topics {
                let Some(known) = self.env.image.topic(&topic.name) else { continue };
                for told in topic.partitions.iter().filter(|told| told.error_code.is_none()) {
                    let ends = survey.found.entry(known.partition(told.partition_index)).or_default();
                    match end {
                        End::First => ends.0 = Some(told.offset),
                        End::Last => ends.1 = Some(told.offset),
                    }
                }
            }
        }
        survey.left -= 1;
        if survey.left == 0 {
            self.end_survey(fx, number);
        }
    }

    fn end_survey(&mut self, fx: &mut Effects, number: u64) {
        let survey = self.surveys.0.remove(&number).unwrap_or_default();
        let whole = |(id, (start, end)): (TopicIdPartition, (Option<Offset>, Option<Offset>))| {
            Some((id, EndOffsets { start: start?, end: end? }))
        };
        fx.push(Effect::Surveyed(number, survey.found.into_iter().filter_map(whole).collect()));
    }
}

fn question(topics: &SortedMap<Str, Vec<i32>>, end: End) -> ListOffsetsRequest {
    let partition = |index: &i32| ListOffsetsPartition {
        partition_index: *index,
        timestamp: end.timestamp(),
        ..ListOffsetsPartition::default()
    };
    let topics = topics.iter().map(|(name, partitions)| ListOffsetsTopic {
        name: name.clone(),
        partitions: partitions.iter().map(partition).collect(),
    });
    ListOffsetsRequest { replica_id: -1, topics: topics.collect(), ..ListOffsetsRequest::default() }
}
