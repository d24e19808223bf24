//! How a step is told to people.

use klamm_core::event::Event;
use klamm_core::types::BrokerId;
use klamm_wire::ErrorCode;
use klamm_wire::batch::BatchHeader;
use klamm_wire::messages::{Request, Response};

use crate::link::{CLIENT, MEMBER, name};
use crate::step::Step;
use crate::world::World;
use crate::writer::TOPIC;

/// A step as people read it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// Where it happens, and where from: `n1 -> n2`.
    pub place: String,
    /// What arrives or befalls it.
    pub what: String,
    /// What becomes of it; empty if nothing that is told.
    pub outcome: String,
}

impl Line {
    /// Tells a step in the world it happens in, which it changes.
    pub(crate) fn tell(world: &mut World, step: Step) -> Self {
        let (place, what) = match step {
            Step::Ask(id) | Step::AskInVain(id) | Step::AskSlowly(id) => {
                let request = world.links[&id].requests.front().expect("it arrives");
                let late = match step {
                    Step::AskInVain(_) => "; the response is delayed",
                    Step::AskSlowly(_) => "; the disk is slow",
                    _ => "",
                };
                let what = format!("{}{late}", self::request(&request.content.body));
                (format!("{} -> {}", name(id.from), name(id.to)), what)
            }
            Step::Answer(id) => {
                let answer = world.links[&id].answers.front().expect("it arrives");
                (format!("{} <- {}", name(id.from), name(id.to)), response(&answer.content.1))
            }
            Step::Cut(id) => {
                (format!("{} -x {}", name(id.from), name(id.to)), "the connection breaks".to_owned())
            }
            Step::Wait(index) => (format!("n{}", index + 1), "a timer expires".to_owned()),
            Step::Sync(index) => (format!("n{}", index + 1), "completes a sync".to_owned()),
            Step::Kill(index) => (format!("n{}", index + 1), "is killed and restarts".to_owned()),
            Step::LosePower(index) => (format!("n{}", index + 1), "loses power and restarts".to_owned()),
            Step::Isolate(index) => {
                (format!("n{}", index + 1), "is isolated from the other nodes".to_owned())
            }
            Step::Heal => ("all".to_owned(), "the network partition heals".to_owned()),
            Step::Beat(member) => (name(MEMBER + member), "sends a heartbeat".to_owned()),
            Step::Leave(member) => (name(MEMBER + member), "leaves".to_owned()),
            Step::GoOn(member) => (name(MEMBER + member), "takes its next step".to_owned()),
            Step::Commit(member) => (name(MEMBER + member), "commits".to_owned()),
            Step::Expel(member) => (name(MEMBER + member), "is removed from its group".to_owned()),
            Step::Write(index) => (format!("client -> n{}", index + 1), "produces a record".to_owned()),
            Step::Lag(index) => (format!("n{}", index + 1), "detects a lagging follower".to_owned()),
            Step::Silence(index) => (format!("n{}", index + 1), "misses its heartbeats".to_owned()),
            Step::Return(index) => (format!("n{}", index + 1), "resumes its heartbeats".to_owned()),
            Step::NewDisk(index) => (format!("n{}", index + 1), "restarts with an empty disk".to_owned()),
            Step::Send => (name(CLIENT), next(world)),
            Step::End(true) => (name(CLIENT), "commits".to_owned()),
            Step::End(false) => (name(CLIENT), "aborts".to_owned()),
            Step::Expire(index) => (format!("n{}", index + 1), "a transaction times out".to_owned()),
        };
        let observed = world.perform(step);
        let mut outcome: Vec<String> = observed
            .iter()
            .filter(|(_, event)| world.is_told(event))
            .filter_map(|(index, event)| Some(format!("n{} {}", index + 1, self::event(event)?)))
            .collect();
        outcome.extend(world.truth.broken.as_ref().map(|broken| broken.sentence.clone()));
        Self { place, what, outcome: outcome.join("; ") }
    }
}

/// What the client does when it goes on.
fn next(world: &World) -> String {
    match (&world.writer, &world.transactor) {
        (Some(writer), _) => format!("sends batch {}", writer.next().expect("it has one")),
        (None, Some(transactor)) => transactor.next_in_words(),
        (None, None) => unreachable!("there is a client"),
    }
}

fn event(event: &Event) -> Option<String> {
    Some(match event {
        Event::QuorumElection { leader_epoch, pre_vote: true } => {
            format!("starts a pre-vote for epoch {}", leader_epoch + 1)
        }
        Event::QuorumElection { leader_epoch, pre_vote: false } => {
            format!("becomes a candidate in epoch {leader_epoch}")
        }
        Event::QuorumLeader { leader: Some(leader), leader_epoch } => {
            format!("recognizes n{leader} as the leader of epoch {leader_epoch}")
        }
        Event::QuorumLeader { leader: None, leader_epoch } => format!("enters epoch {leader_epoch}"),
        Event::QuorumResigned { leader_epoch, reason } => {
            format!("resigns in epoch {leader_epoch}: {reason}")
        }
        Event::LeaderElected { partition, leader_epoch, .. } => {
            format!("becomes leader of {partition} in epoch {leader_epoch}")
        }
        Event::LogTruncated { from, to, .. } => format!("truncates its log from offset {from} to {to}"),
        Event::HighWatermark { offset, .. } => format!("advances the high watermark to {offset}"),
        Event::JoinedIsr { replica, .. } => format!("adds n{replica} to the ISR"),
        Event::BrokerFenced { broker, .. } => format!("fences n{broker}"),
        Event::BrokerUnfenced { broker, .. } => format!("unfences n{broker}"),
        Event::TransactionTimedOut { .. } => "aborts the transaction after its timeout".to_owned(),
        _ => return None,
    })
}

/// A request in words.
fn request(request: &Request) -> String {
    match request {
        Request::Vote(vote) => {
            let of = vote.topics.first().and_then(|topic| topic.partitions.first());
            of.map_or_else(String::new, |of| {
                let kind = if of.pre_vote { "pre-vote" } else { "vote" };
                format!(
                    "{kind} request in epoch {}, log end {} (epoch {})",
                    of.replica_epoch, of.last_offset, of.last_offset_epoch
                )
            })
        }
        Request::BeginQuorumEpoch(begin) => {
            let of = begin.topics.first().and_then(|topic| topic.partitions.first());
            of.map_or_else(String::new, |of| {
                format!("BeginQuorumEpoch: leader n{}, epoch {}", of.leader_id, of.leader_epoch)
            })
        }
        Request::Fetch(fetch) => {
            let of = fetch.topics.first().and_then(|topic| topic.partitions.first());
            of.map_or_else(String::new, |of| {
                format!(
                    "Fetch from offset {} (epoch {}) in epoch {}",
                    of.fetch_offset, of.last_fetched_epoch, of.current_leader_epoch
                )
            })
        }
        Request::AlterPartition(alter) => {
            let of = alter.topics.first().and_then(|topic| topic.partitions.first());
            let isr = of.map(|of| of.new_isr_with_epochs.iter().map(|member| member.broker_id));
            format!("AlterPartition with the ISR {}", listed(isr.into_iter().flatten()))
        }
        Request::Produce(produce) => {
            let data = produce.topic_data.first().and_then(|topic| topic.partition_data.first());
            let records = data.and_then(|data| data.records.as_ref());
            let header = records.and_then(|records| BatchHeader::read(&records.to_bytes()).ok());
            match (header, data) {
                (Some(header), Some(data)) if header.attributes.is_transactional() => {
                    let (partition, epoch) = (data.index, header.producer_epoch);
                    format!("batch {} in epoch {epoch} to {TOPIC}-{partition}", header.base_sequence)
                }
                (Some(header), _) => format!("batch {}", header.base_sequence),
                (None, _) => String::new(),
            }
        }
        Request::TxnOffsetCommit(commit) => {
            let offset = commit.topics.first().and_then(|topic| topic.partitions.first());
            offset.map_or_else(String::new, |offset| {
                format!("TxnOffsetCommit of offset {}", offset.committed_offset)
            })
        }
        Request::EndTxn(end) => {
            let what = if end.committed { "commit" } else { "abort" };
            format!("{what} in epoch {}", end.producer_epoch)
        }
        Request::JoinGroup(_) => "JoinGroup".to_owned(),
        Request::SyncGroup(sync) => format!("SyncGroup in generation {}", sync.generation_id),
        Request::Heartbeat(beat) => format!("Heartbeat in generation {}", beat.generation_id),
        Request::OffsetCommit(commit) => {
            let of = commit.topics.first().and_then(|topic| topic.partitions.first());
            let offset = of.map_or(-1, |of| of.committed_offset);
            format!("OffsetCommit of offset {offset} in generation {}", commit.generation_id_or_member_epoch)
        }
        Request::ConsumerGroupHeartbeat(beat) => {
            let owned = beat.topic_partitions.iter().flatten().flat_map(|topic| &topic.partitions);
            format!("heartbeat in epoch {}, owned partitions: {}", beat.member_epoch, listed(owned))
        }
        other => other.api_key().name().to_owned(),
    }
}

/// An answer in words.
fn response(response: &Response) -> String {
    let leader = |id: BrokerId| if id < 0 { "none".to_owned() } else { format!("n{id}") };
    match response {
        Response::Vote(vote) => {
            let of = vote.topics.first().and_then(|topic| topic.partitions.first());
            of.map_or_else(
                || vote.error_code.name().to_owned(),
                |of| {
                    format!(
                        "{} (epoch {}, leader {})",
                        if of.vote_granted { "vote granted" } else { "vote rejected" },
                        of.leader_epoch,
                        leader(of.leader_id)
                    )
                },
            )
        }
        Response::Fetch(fetch) => {
            let of = fetch.responses.first().and_then(|topic| topic.partitions.first());
            of.map_or_else(
                || fetch.error_code.name().to_owned(),
                |of| {
                    let bytes = of.records.as_ref().map_or(0, |records| records.len());
                    let parts = if of.diverging_epoch.end_offset >= 0 {
                        format!(", logs diverge at offset {}", of.diverging_epoch.end_offset)
                    } else {
                        String::new()
                    };
                    format!("{bytes} bytes, high watermark {}{parts}", of.high_watermark)
                },
            )
        }
        Response::Produce(produce) => {
            let of = produce.responses.first().and_then(|topic| topic.partition_responses.first());
            of.map_or_else(String::new, |of| match of.error_code {
                ErrorCode::NONE => format!("written at offset {}", of.base_offset),
                error => error.name().to_owned(),
            })
        }
        Response::EndTxn(ended) => match ended.error_code {
            ErrorCode::NONE if ended.producer_epoch >= 0 => {
                format!("done; the next producer epoch is {}", ended.producer_epoch)
            }
            ErrorCode::NONE => "done".to_owned(),
            error => error.name().to_owned(),
        },
        Response::JoinGroup(joined) => match joined.error_code {
            ErrorCode::NONE => format!("generation {}", joined.generation_id),
            error => error.name().to_owned(),
        },
        Response::ConsumerGroupHeartbeat(beat) => {
            let topics = beat.assignment.as_ref().map(|assignment| &assignment.topic_partitions);
            let owns =
                topics.map(|topics| topics.iter().flat_map(|topic| &topic.partitions).collect::<Vec<_>>());
            let owns =
                owns.map_or_else(String::new, |owns| format!(", assigned partitions: {}", listed(owns)));
            match beat.error_code {
                ErrorCode::NONE => format!("epoch {}{owns}", beat.member_epoch),
                error => error.name().to_owned(),
            }
        }
        other => format!("{} response", other.api_key().name()),
    }
}

/// The items separated by commas, or `none`.
pub(crate) fn listed<T: ToString>(items: impl IntoIterator<Item = T>) -> String {
    let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    if items.is_empty() { "none".to_owned() } else { items.join(",") }
}
