//! Asking share coordinators: what leaders, groups and administrators want of them.
//!
//! A question waits until its coordinator is asked nothing else; everything of one kind about one group that waits for
//! one broker by then goes in one request. What is refused for now, or lost, is asked again: each question may be
//! answered twice without harm.
//!
//! Kafka: `DefaultStatePersister`, `PersisterStateManager`.

use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::messages::{
    self, DeleteShareGroupStateRequest, InitializeShareGroupStateRequest, ListOffsetsRequest,
    ReadShareGroupStateRequest, ReadShareGroupStateSummaryRequest, Response, WriteShareGroupStateRequest,
    delete_share_group_state_request as delete, initialize_share_group_state_request as initialize,
    list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
    read_share_group_state_request as read, read_share_group_state_summary_request as summarize,
    write_share_group_state_request as write,
};
use klamm_wire::{ErrorCode, Str};

use crate::coordinator::shard_of;
use crate::edge::{Channel, Effects, Purpose};
use crate::image::MetadataImage;
use crate::node::{Lost, Node, PeerCall, Phase, Sender, Task};
use crate::peer::Outgoing;
use crate::share::coordinator::{Read, Summary};
use crate::share::partition::{Outcome, StateBatch, Write};
use crate::sorted::SortedMap;
use crate::time::{Now, Timestamp};
use crate::timer::Timer;
use crate::types::{BrokerId, LeaderEpoch, Offset, SHARE_TOPIC, SharePartitionKey, TopicIdPartition};

/// Before a question that was refused or lost is asked again.
const RETRY_MS: i64 = 50;

const LIST_OFFSETS_VERSION: i16 = 8;
/// In a ListOffsets: where consumers are that have read everything.
pub(super) const LATEST: i64 = -1;

/// What is wanted of a share coordinator.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Question {
    /// A group begins, in this state epoch, at this offset or where the leader likes (-1).
    Begin {
        state_epoch: i32,
        start_offset: Offset,
    },
    Read {
        leader_epoch: LeaderEpoch,
    },
    Write {
        state_epoch: i32,
        leader_epoch: LeaderEpoch,
        write: Write,
    },
    Forget,
    Summarize,
    /// The first offset of a time, or where the partition ends ([`LATEST`]). Its leader knows.
    Offset {
        timestamp: i64,
    },
}

impl Question {
    /// What may share a request.
    fn kind(&self) -> u8 {
        match self {
            Self::Begin { .. } => 0,
            Self::Read { .. } => 1,
            Self::Write { .. } => 2,
            Self::Forget => 3,
            Self::Summarize => 4,
            Self::Offset { .. } => 5,
        }
    }
}

/// Who wants to know.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Asker {
    /// The leader of the partition, in this life of the share-partition there.
    Leader(u64),
    /// The coordinator of the group.
    Group,
    /// A request of an administrator, which is answered by then, whatever is known.
    Administrator(crate::connection::Ticket, Timestamp),
}

/// What a share coordinator has said.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Told {
    Done,
    Read(Read),
    Summary(Summary),
    /// -1 if no record is so young.
    Offset(Offset),
}

/// A question that waits to be asked, or to be answered.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Waiting {
    pub(crate) key: SharePartitionKey,
    pub(crate) question: Question,
    pub(crate) asker: Asker,
    /// It is not asked before.
    not_before: Timestamp,
}

/// Questions of this node that are to be asked.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Persister {
    waiting: VecDeque<Waiting>,
}

/// Whether the same question may have another answer soon. What is wrong with a leader or a topic is not: metadata says
/// how that goes on.
fn is_passing(error: ErrorCode) -> bool {
    let is_settled = matches!(
        error,
        ErrorCode::NOT_LEADER_OR_FOLLOWER
            | ErrorCode::FENCED_LEADER_EPOCH
            | ErrorCode::UNKNOWN_LEADER_EPOCH
            | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
            | ErrorCode::UNKNOWN_TOPIC_ID
            | ErrorCode::CORRUPT_MESSAGE
    );
    error.is_retriable() && !is_settled
}

impl Node {
    /// Has a share coordinator asked; who asks hears of the answer.
    pub(crate) fn ask_share_coordinator(
        &mut self,
        now: Now,
        key: SharePartitionKey,
        question: Question,
        asker: Asker,
    ) {
        let not_before = now.monotonic;
        self.shares.persister.waiting.push_back(Waiting { key, question, asker, not_before });
        self.agenda.send(Sender::Persister);
    }

    /// Sends the questions that may be sent.
    pub(crate) fn send_share_questions(&mut self, now: Now, fx: &mut Effects) {
        if !self.agenda.take(Sender::Persister) || self.phase >= Phase::Stopping {
            return;
        }
        let mut requests: SortedMap<BrokerId, Vec<Waiting>> = SortedMap::new();
        let mut later = VecDeque::new();
        for mut waiting in core::mem::take(&mut self.shares.persister.waiting) {
            if !self.is_share_question_open(now, fx, &waiting) {
                continue;
            }
            let coordinator = match waiting.question {
                Question::Offset { .. } => {
                    self.env.image.partition(waiting.key.partition).and_then(|it| it.leader)
                }
                _ => self.share_coordinator_of(&waiting.key),
            };
            let Some(broker) = coordinator.filter(|_| waiting.not_before <= now.monotonic) else {
                if coordinator.is_none() {
                    waiting.not_before = waiting.not_before.max(now.monotonic.after_ms(RETRY_MS));
                }
                later.push_back(waiting);
                continue;
            };
            let is_free = self.peers.in_flight(Channel { node: broker, purpose: Purpose::Shares }) == 0;
            let questions = requests.entry(broker).or_default();
            let fits = questions.first().is_none_or(|first| {
                let same = (&first.key.group, first.question.kind())
                    == (&waiting.key.group, waiting.question.kind());
                // A request speaks of a partition once.
                same && questions.iter().all(|other| other.key != waiting.key)
            });
            if is_free && fits { questions.push(waiting) } else { later.push_back(waiting) }
        }
        // Whoever was told something may have asked more.
        later.append(&mut self.shares.persister.waiting);
        self.shares.persister.waiting = later;
        for (broker, questions) in requests.into_iter().filter(|(_, questions)| !questions.is_empty()) {
            self.send_share_request(now, fx, broker, questions);
        }
        self.arm_persister(now);
    }

    /// Who keeps a state, as far as this node knows. Without its topic that is nobody, and the topic is created.
    fn share_coordinator_of(&mut self, key: &SharePartitionKey) -> Option<BrokerId> {
        let Some(topic) = self.env.image.topic(SHARE_TOPIC) else {
            self.agenda.add_once(Task::EnsureTopic(SHARE_TOPIC));
            return None;
        };
        let partitions = i32::try_from(topic.partitions.len()).expect("partitions are counted in 32 bits");
        topic.partitions.get(&shard_of(&key.coordinator_key(), partitions))?.leader
    }

    fn send_share_request(&mut self, now: Now, fx: &mut Effects, broker: BrokerId, questions: Vec<Waiting>) {
        let Some(address) = self.broker_address(broker) else {
            return self.ask_shares_again(now, questions);
        };
        let (api_version, body) = encode_questions(&self.env.image, &questions);
        let request = Outgoing {
            channel: Channel { node: broker, purpose: Purpose::Shares },
            address,
            api_version,
            body,
            timeout_ms: self.env.config.request_timeout_ms,
        };
        self.ask(now, fx, request, PeerCall::Shares(questions));
    }

    fn ask_shares_again(&mut self, now: Now, questions: Vec<Waiting>) {
        let not_before = now.monotonic.after_ms(RETRY_MS);
        let again = questions.into_iter().map(|waiting| Waiting { not_before, ..waiting });
        self.shares.persister.waiting.extend(again);
        self.arm_persister(now);
    }

    fn arm_persister(&mut self, now: Now) {
        let later = self.shares.persister.waiting.iter().map(|waiting| waiting.not_before);
        match later.filter(|at| *at > now.monotonic).min() {
            Some(at) => self.env.timers.arm(Timer::Persister, at),
            None => self.env.timers.cancel(&Timer::Persister),
        }
    }

    /// A share coordinator has answered, or its answer is lost.
    pub(crate) fn on_share_answer(
        &mut self,
        now: Now,
        fx: &mut Effects,
        questions: Vec<Waiting>,
        answer: Result<Response, Lost>,
    ) {
        self.agenda.send(Sender::Persister);
        let told =
            answer.map_or_else(|Lost| SortedMap::new(), |answer| decode_answers(&self.env.image, answer));
        let mut again = Vec::new();
        for waiting in questions {
            let missing = Err(ErrorCode::NETWORK_EXCEPTION);
            match told.get(&waiting.key.partition).cloned().unwrap_or(missing) {
                Err(error) if is_passing(error) => again.push(waiting),
                told => self.on_told_of_share(now, fx, &waiting, told),
            }
        }
        if !again.is_empty() {
            self.ask_shares_again(now, again);
        }
    }
}

/// Topics of a request, one for each partition: the order does not matter to anybody.
fn encode_questions(image: &MetadataImage, questions: &[Waiting]) -> (i16, messages::Request) {
    let group_id: Str = questions[0].key.group.clone();
    macro_rules! topics {
        ($topic:path, $build:expr) => {
            questions
                .iter()
                .map(|Waiting { key, question, .. }| {
                    let TopicIdPartition { topic_id, partition } = key.partition;
                    let build: fn(i32, &Question) -> _ = $build;
                    $topic { topic_id, partitions: vec![build(partition, question)] }
                })
                .collect()
        };
    }
    match &questions[0].question {
        Question::Begin { .. } => {
            let topics = topics!(initialize::InitializeStateData, |partition, question| match question {
                Question::Begin { state_epoch, start_offset } => initialize::PartitionData {
                    partition,
                    state_epoch: *state_epoch,
                    start_offset: *start_offset,
                },
                other => unreachable!("{other:?} must not share a request with questions of another kind"),
            });
            (0, InitializeShareGroupStateRequest { group_id, topics }.into())
        }
        Question::Read { .. } => {
            let topics = topics!(read::ReadStateData, |partition, question| match question {
                Question::Read { leader_epoch } =>
                    read::PartitionData { partition, leader_epoch: *leader_epoch },
                other => unreachable!("{other:?} must not share a request with questions of another kind"),
            });
            (0, ReadShareGroupStateRequest { group_id, topics }.into())
        }
        Question::Write { .. } => {
            let topics = topics!(write::WriteStateData, |partition, question| match question {
                Question::Write { state_epoch, leader_epoch, write } => write::PartitionData {
                    partition,
                    state_epoch: *state_epoch,
                    leader_epoch: *leader_epoch,
                    start_offset: write.start_offset,
                    delivery_complete_count: write.done,
                    state_batches: write.batches.iter().map(write_batch).collect(),
                },
                other => unreachable!("{other:?} must not share a request with questions of another kind"),
            });
            (1, WriteShareGroupStateRequest { group_id, topics }.into())
        }
        Question::Forget => {
            let topics = topics!(delete::DeleteStateData, |partition, _| delete::PartitionData { partition });
            (0, DeleteShareGroupStateRequest { group_id, topics }.into())
        }
        Question::Offset { .. } => {
            let topic = |waiting: &Waiting| {
                let TopicIdPartition { topic_id, partition } = waiting.key.partition;
                let Question::Offset { timestamp } = waiting.question else {
                    unreachable!("all questions of a request must be of one kind")
                };
                let partition =
                    ListOffsetsPartition { partition_index: partition, timestamp, ..Default::default() };
                // One that is gone has no name, and the leader does not know the empty one.
                let name = image.topic_by_id(topic_id).map(|topic| topic.name.clone()).unwrap_or_default();
                ListOffsetsTopic { name, partitions: vec![partition] }
            };
            let topics = questions.iter().map(topic).collect();
            (LIST_OFFSETS_VERSION, ListOffsetsRequest { topics, ..Default::default() }.into())
        }
        Question::Summarize => {
            let topics = topics!(summarize::ReadStateSummaryData, |partition, _| summarize::PartitionData {
                partition,
                leader_epoch: -1
            });
            (1, ReadShareGroupStateSummaryRequest { group_id, topics }.into())
        }
    }
}

fn write_batch(batch: &StateBatch) -> write::StateBatch {
    write::StateBatch {
        first_offset: batch.first,
        last_offset: batch.last,
        delivery_state: batch.outcome as i8,
        delivery_count: batch.deliveries,
    }
}

/// What a response says about each partition.
fn decode_answers(
    image: &MetadataImage,
    response: Response,
) -> SortedMap<TopicIdPartition, Result<Told, ErrorCode>> {
    let done = |error: ErrorCode| if error.is_error() { Err(error) } else { Ok(Told::Done) };
    let mut told = SortedMap::new();
    macro_rules! each {
        ($response:expr, $tell:expr) => {
            for topic in $response.results {
                for partition in topic.partitions {
                    let id = TopicIdPartition { topic_id: topic.topic_id, partition: partition.partition };
                    let error = partition.error_code;
                    told.insert(id, if error.is_error() { Err(error) } else { $tell(partition) });
                }
            }
        };
    }
    match response {
        Response::InitializeShareGroupState(response) => each!(response, |_| done(ErrorCode::NONE)),
        Response::WriteShareGroupState(response) => each!(response, |_| done(ErrorCode::NONE)),
        Response::DeleteShareGroupState(response) => each!(response, |_| done(ErrorCode::NONE)),
        Response::ReadShareGroupState(response) => {
            each!(response, |it: messages::read_share_group_state_response::PartitionResult| {
                let batch = |it: messages::read_share_group_state_response::StateBatch| StateBatch {
                    first: it.first_offset,
                    last: it.last_offset,
                    outcome: Outcome::of(it.delivery_state),
                    deliveries: it.delivery_count,
                };
                Ok(Told::Read(Read {
                    state_epoch: it.state_epoch,
                    start_offset: it.start_offset,
                    batches: it.state_batches.into_iter().map(batch).collect(),
                }))
            });
        }
        Response::ReadShareGroupStateSummary(response) => {
            each!(response, |it: messages::read_share_group_state_summary_response::PartitionResult| {
                Ok(Told::Summary(Summary {
                    state_epoch: it.state_epoch,
                    leader_epoch: it.leader_epoch,
                    start_offset: it.start_offset,
                    done: it.delivery_complete_count,
                }))
            });
        }
        Response::ListOffsets(response) => {
            for topic in response.topics {
                let Some(topic_id) = image.topic(&topic.name).map(|topic| topic.id) else { continue };
                for it in topic.partitions {
                    let id = TopicIdPartition { topic_id, partition: it.partition_index };
                    told.insert(id, done(it.error_code).map(|_| Told::Offset(it.offset)));
                }
            }
        }
        other => unreachable!("unexpected answer of a share coordinator: {:?}", other.api_key()),
    }
    told
}
