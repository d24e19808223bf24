//! MON: offsets and leader epochs in responses to clients do not go back.
//!
//! A response is compared only with those that were sent before its request arrived.
//!
//! | value | never below |
//! |---|---|
//! | high watermark, last stable offset and log start offset from a leader | what the same leader has returned |
//! | the latest offset of ListOffsets | what any leader of the same or an earlier epoch has returned or acknowledged (KIP-207) |
//! | the log start offset from a leader | a deletion that a leader of the same or an earlier epoch has confirmed |
//! | a leader epoch in Metadata | what the same broker has returned, also before a restart |

use klamm_core::sorted::SortedMap;
use klamm_core::types::{LeaderEpoch, Offset, TopicIdPartition};
use klamm_wire::messages::{ListOffsetsRequest, ListOffsetsResponse, MetadataResponse, Request, Response};
use klamm_wire::{ApiKey, Str, Uuid};

use super::claims::follower;
use super::facts::{Facts, Term, Tick, View};
use super::keys::{name_of, resolve};
use crate::checkers::{Check, Violation};
use crate::coverage::Point;
use crate::ledger::Ledger;
use crate::network::NodeId;
use crate::waivers::{MISSED_DELETION, OFFSETS_AFTER_LOSS, Scope, Subject};

/// The timestamp that asks ListOffsets for the latest offset.
pub(crate) const LATEST: i64 = -1;
/// The timestamp that asks it for the earliest one.
pub(crate) const EARLIEST: i64 = -2;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    HighWatermark,
    LastStable,
    LogStart,
}

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Self::HighWatermark => "high watermark",
            Self::LastStable => "last stable offset",
            Self::LogStart => "log start offset",
        }
    }
}

/// An offset in a response.
#[derive(Clone, Copy, Debug)]
struct Mark {
    offset: Offset,
    api: ApiKey,
    node: NodeId,
    term: Term,
    sent: Tick,
}

/// What clients have received for one partition.
#[derive(Clone, Debug, Default)]
struct Received {
    /// From the leader that has responded last, by [`Kind`].
    own: [Option<Mark>; 3],
    /// What binds later leaders.
    lasting: [Option<Mark>; 3],
    /// Followers whose replica has records of the last confirmed deletion.
    behind: Vec<NodeId>,
    /// One of them has led since.
    has_missed_deletion: bool,
    /// The node that has confirmed it, until that gets a new replica.
    confirmer: Option<NodeId>,
}

/// What clients have received.
#[derive(Clone, Debug, Default)]
pub(super) struct Offsets {
    partitions: SortedMap<TopicIdPartition, Received>,
    leader_epochs: SortedMap<(NodeId, TopicIdPartition), (LeaderEpoch, Tick)>,
}

/// A response that is being sent.
pub(super) struct Sending<'a> {
    pub(super) view: &'a View<'a>,
    pub(super) facts: &'a Facts,
    pub(super) ledger: &'a mut Ledger,
    pub(super) api: ApiKey,
    /// When its request arrived.
    pub(super) arrived: Tick,
    /// The present; `None` for a probe, whose response no client receives.
    pub(super) sent: Option<Tick>,
}

impl Offsets {
    /// A replica that was moved away and back is a follower's copy like any other.
    pub(super) fn on_new_replica(&mut self, node: NodeId, id: TopicIdPartition) {
        self.partitions.entry(id).or_default().confirmer.take_if(|confirmer| *confirmer == node);
    }

    /// A replica has this log start offset, after a deletion or a load.
    pub(super) fn on_log_start(&mut self, node: NodeId, id: TopicIdPartition, start: Offset) {
        let received = self.partitions.entry(id).or_default();
        received.behind.retain(|other| *other != node);
        // Only the leader makes the new log start offset durable before it confirms a deletion.
        if received.lasting[Kind::LogStart as usize]
            .is_some_and(|deletion| received.confirmer != Some(node) && start < deletion.offset)
        {
            received.behind.push(node);
        }
    }

    /// Returns whether the new leader starts below a high watermark that clients have received.
    pub(super) fn on_elected(&mut self, node: NodeId, id: TopicIdPartition, high_watermark: Offset) -> bool {
        let Some(received) = self.partitions.get_mut(&id) else { return false };
        received.has_missed_deletion |= received.behind.contains(&node);
        received.lasting[Kind::HighWatermark as usize].is_some_and(|mark| mark.offset > high_watermark)
    }

    pub(super) fn take(&mut self, sending: &mut Sending<'_>, request: Option<&Request>, response: &Response) {
        match (request, response) {
            (Some(Request::Fetch(fetch)), Response::Fetch(response)) if follower(fetch).is_none() => {
                for topic in &response.responses {
                    for data in topic.partitions.iter().filter(|data| data.error_code.is_none()) {
                        let marks = [
                            (Kind::HighWatermark, data.high_watermark),
                            (Kind::LastStable, data.last_stable_offset),
                            (Kind::LogStart, data.log_start_offset),
                        ];
                        self.receive(sending, (&topic.topic, topic.topic_id, data.partition_index), &marks);
                    }
                }
            }
            (Some(Request::Produce(produce)), Response::Produce(response)) if produce.acks == -1 => {
                for topic in &response.responses {
                    for data in topic.partition_responses.iter().filter(|data| data.error_code.is_none()) {
                        let marks = [(Kind::HighWatermark, data.base_offset + 1)];
                        self.receive(sending, (&topic.name, topic.topic_id, data.index), &marks);
                    }
                }
            }
            (_, Response::DeleteRecords(response)) => {
                for topic in &response.topics {
                    for data in topic.partitions.iter().filter(|data| data.error_code.is_none()) {
                        self.receive(
                            sending,
                            (&topic.name, Uuid::ZERO, data.partition_index),
                            &[(Kind::LogStart, data.low_watermark)],
                        );
                    }
                }
            }
            (Some(Request::ListOffsets(request)), Response::ListOffsets(response)) => {
                self.of_list(sending, request, response)
            }
            (_, Response::Metadata(response)) => self.of_metadata(sending, response),
            _ => {}
        }
    }

    fn of_list(
        &mut self,
        sending: &mut Sending<'_>,
        request: &ListOffsetsRequest,
        response: &ListOffsetsResponse,
    ) {
        for topic in &response.topics {
            for data in topic.partitions.iter().filter(|data| data.error_code.is_none()) {
                let asked = request
                    .topics
                    .iter()
                    .filter(|asked| asked.name == topic.name)
                    .flat_map(|asked| &asked.partitions);
                let mut asked = asked
                    .filter(|asked| asked.partition_index == data.partition_index)
                    .map(|asked| asked.timestamp);
                let kind = match (asked.next(), asked.next()) {
                    (Some(LATEST), None) if request.isolation_level == 1 => Kind::LastStable,
                    (Some(LATEST), None) => Kind::HighWatermark,
                    (Some(EARLIEST), None) => Kind::LogStart,
                    _ => continue,
                };
                self.receive(
                    sending,
                    (&topic.name, Uuid::ZERO, data.partition_index),
                    &[(kind, data.offset)],
                );
            }
        }
    }

    fn of_metadata(&mut self, sending: &mut Sending<'_>, response: &MetadataResponse) {
        let (view, Some(sent)) = (sending.view, sending.sent) else { return };
        for topic in response.topics.iter().filter(|topic| topic.topic_id != Uuid::ZERO) {
            for data in topic.partitions.iter().filter(|data| data.leader_epoch >= 0) {
                let (id, epoch) = (
                    TopicIdPartition { topic_id: topic.topic_id, partition: data.partition_index },
                    data.leader_epoch,
                );
                let (before, at) = *self.leader_epochs.entry((view.node, id)).or_insert((epoch, sent));
                if epoch < before && at < sending.arrived {
                    let sentence = format!(
                        "n{} returned leader epoch {epoch} in Metadata after it had returned {before}",
                        view.node
                    );
                    let violation =
                        Violation::new(Check::Mon, view.now, name_of(view.image, id).to_string(), sentence);
                    sending.ledger.raise(violation, &Subject::of(Scope::metadata()));
                } else if epoch > before {
                    self.leader_epochs.insert((view.node, id), (epoch, sent));
                }
            }
        }
    }

    /// Offsets of a partition in a response. They count only if the node has led it since the request arrived.
    fn receive(
        &mut self,
        sending: &mut Sending<'_>,
        (name, topic_id, index): (&Str, Uuid, i32),
        marks: &[(Kind, Offset)],
    ) {
        let (view, api, arrived) = (sending.view, sending.api, sending.arrived);
        let Some(id) = resolve(view.image, name, topic_id, index) else { return };
        let Some(term) = sending.facts.term(view.node, id).filter(|term| term.since < arrived) else {
            return;
        };
        let received = self.partitions.entry(id).or_default();
        for (kind, offset) in marks.iter().copied().filter(|(_, offset)| *offset >= 0) {
            let mark = Mark { offset, api, node: view.node, term, sent: sending.sent.unwrap_or(arrived) };
            let (own, lasting) = (received.own[kind as usize], received.lasting[kind as usize]);
            // Produce and DeleteRecords return only lower bounds. A new leader's Fetch may return a lower high watermark.
            let is_exact = matches!(api, ApiKey::Fetch | ApiKey::ListOffsets);
            let is_lasting = api == ApiKey::ListOffsets || (is_exact && kind == Kind::LogStart);
            let own_bound = own.filter(|before| is_exact && before.term == term);
            let lasting_bound = lasting.filter(|before| is_lasting && before.term.epoch <= term.epoch);
            if api == ApiKey::ListOffsets
                && lasting_bound.is_some_and(|before| before.term.epoch < term.epoch)
            {
                sending.ledger.coverage.hit(Point::OffsetListedAfterElection);
            }
            let mut bounds = own_bound.into_iter().chain(lasting_bound);
            let broken = bounds.find(|before| before.sent < arrived && offset < before.offset);
            if let Some(before) = broken {
                received.raise(sending, id, kind, (before, mark));
            }
            if sending.sent.is_none() {
                continue;
            }
            if own.is_none_or(|before| before.term != term || offset > before.offset) {
                received.own[kind as usize] = Some(mark);
            }
            if kind == Kind::LogStart && api != ApiKey::DeleteRecords {
                // Retention is not replicated before clients see it.
                received.lasting[kind as usize].take_if(|_| broken.is_some());
            } else if broken.is_some() || lasting.is_none_or(|before| offset > before.offset) {
                received.lasting[kind as usize] = Some(mark);
                if kind == Kind::LogStart {
                    let truth = view.replicas.identified(id).map(|index| &view.replicas.partitions()[index]);
                    let behind = truth
                        .into_iter()
                        .flat_map(|truth| truth.logs())
                        .filter(|(_, log)| log.start < offset);
                    let behind: Vec<_> = behind.map(|(node, log)| (node, log.leads)).collect();
                    // A deposed leader can confirm a deletion after its successor was elected.
                    received.has_missed_deletion = behind.iter().any(|(_, epoch)| *epoch > Some(term.epoch));
                    received.confirmer = Some(mark.node);
                    received.behind = behind.into_iter().map(|(node, _)| node).collect();
                }
            }
        }
    }
}

impl Received {
    fn raise(
        &self,
        sending: &mut Sending<'_>,
        id: TopicIdPartition,
        kind: Kind,
        (before, after): (Mark, Mark),
    ) {
        let view = sending.view;
        let name = name_of(view.image, id);
        let sentence = format!(
            "n{} returned the {} {} in {} in leader epoch {}, after a client had received {} in {} from n{} in epoch {}",
            after.node,
            kind.name(),
            after.offset,
            after.api.name(),
            after.term.epoch,
            before.offset,
            before.api.name(),
            before.node,
            before.term.epoch
        );
        let is_later = before.term != after.term;
        let truth = view.replicas.identified(id).map(|index| &view.replicas.partitions()[index]);
        let has_lost = truth
            .is_some_and(|truth| truth.lost_in > before.term.epoch || truth.was_given_up(before.term.epoch));
        let subject = Subject::of(Scope::partition(&name))
            .granted_if(is_later && has_lost, &OFFSETS_AFTER_LOSS)
            .granted_if(is_later && kind == Kind::LogStart && self.has_missed_deletion, &MISSED_DELETION);
        sending.ledger.raise(Violation::new(Check::Mon, view.now, name.to_string(), sentence), &subject);
    }
}
