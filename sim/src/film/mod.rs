//! A film of a run: its messages, the lives of its machines, and what replicas held, as a report draws them.
//!
//! Nobody pays for it who does not ask: a run is done again to be filmed, and ends with the digest it had. What is kept
//! is bounded, however long a run is: the oldest messages go, and samples lie further apart.

mod moves;
mod samples;
pub(crate) mod words;

use std::collections::VecDeque;

use klamm_core::config::FlushPolicy;
use klamm_core::sorted::SortedMap;
use klamm_core::types::{Offset, TopicPartition};
use klamm_wire::ApiKey;

use crate::checkers::{Check, Violation};
use crate::clock::Time;
use crate::ledger::LostRecords;
use crate::network::{Direction, Host, NodeId, Packet};
use crate::world::World;

pub use moves::Move;
pub use samples::{PartitionSample, ReplicaSample, Sample};

/// Messages that are kept.
const MESSAGES_MAX: usize = 100_000;
/// Answers to produces that are kept.
const ANSWERS_MAX: usize = 100_000;

/// What a message says about a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Touch {
    /// Which.
    pub partition: TopicPartition,
    /// The records it carries or confirms; `None` if it carries none, or their offsets are not known yet.
    pub records: Option<(Offset, Offset)>,
}

/// A request or an answer on its way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// Who has sent it.
    pub from: Host,
    /// To whom.
    pub to: Host,
    /// When.
    pub sent: Time,
    /// When it was there; `None` if it never was.
    pub arrived: Option<Time>,
    /// Of the request, or of the one it answers.
    pub api: ApiKey,
    /// Whether it answers.
    pub is_answer: bool,
    /// What it says, in a few words.
    pub text: String,
    /// What it says about partitions.
    pub touches: Vec<Touch>,
    /// It says that something went wrong.
    pub is_error: bool,
    /// It says that there is nothing new.
    pub is_idle: bool,
}

/// A batch of records that a client was told about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Answer {
    /// When the client heard it.
    pub time: Time,
    /// How long it had waited, in nanoseconds.
    pub waited: u64,
    /// How many records were acknowledged; 0 if they were refused.
    pub records: u64,
}

/// What a machine does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Life {
    /// There is no process.
    Down,
    /// A process loads what is on the disk.
    Loading,
    /// It serves.
    Serving,
}

/// A packet's connection, its way, and its correlation id.
type Key = (usize, bool, i32);

/// Where a message stands, and how many records it asks to append.
#[derive(Clone, Copy, Debug)]
struct Flight {
    /// Counted from the first message of the run.
    number: u64,
    sent: Time,
    records: u64,
}

/// A film.
#[derive(Clone, Debug, Default)]
pub struct Film {
    /// In the order they were sent.
    pub messages: VecDeque<Message>,
    /// Messages that were dropped, because there were too many.
    pub dropped: u64,
    /// When a machine began to do something else.
    pub lives: Vec<(Time, NodeId, Life)>,
    /// What replicas held.
    pub samples: Vec<Sample>,
    /// What producers heard.
    pub answers: Vec<Answer>,
    /// Names of the partitions, by their place in a sample.
    pub partitions: Vec<TopicPartition>,
    /// Names of the clients.
    pub clients: Vec<String>,
    /// The node id of each machine, and what it is.
    pub machines: Vec<(i32, &'static str)>,
    /// Every broken promise that was noticed, the one that ended the run first.
    pub violations: Vec<Violation>,
    /// The partition and the offset that it is about, as far as can be told; without a violation, of the first lost record.
    pub focus: Option<(TopicPartition, Option<Offset>)>,
    /// Every change of a replica's offsets or role, in order.
    pub moves: Vec<Move>,
    /// The acknowledged records that were lost, in the order in which that was found.
    pub losses: Vec<LostRecords>,
    /// The flush policy and `min.insync.replicas` of each of `partitions`.
    pub settings: Vec<(FlushPolicy, usize)>,
    /// The last recorded state of each replica, by partition and node.
    latest: SortedMap<(usize, NodeId), ReplicaSample>,
    flights: SortedMap<Key, Flight>,
    clock: samples::Shutter,
}

impl Film {
    fn begin(&mut self, key: Key, message: Message, records: u64) {
        if self.messages.len() >= MESSAGES_MAX {
            self.messages.pop_front();
            self.dropped += 1;
        }
        let number = self.dropped + self.messages.len() as u64;
        self.flights.insert(key, Flight { number, sent: message.sent, records });
        self.messages.push_back(message);
    }

    fn message(&mut self, number: u64) -> Option<&mut Message> {
        let place = usize::try_from(number.checked_sub(self.dropped)?).ok()?;
        self.messages.get_mut(place)
    }

    fn arrive(&mut self, now: Time, key @ (connection, is_answer, id): Key) {
        let Some(flight) = self.flights.get(&key).copied() else { return };
        let Some(message) = self.message(flight.number) else { return };
        message.arrived = Some(now);
        if !is_answer {
            return;
        }
        let is_refused = message.is_error;
        let is_told = message.api == ApiKey::Produce && matches!(message.to, Host::Client(_));
        let appended = message.touches.clone();
        self.flights.remove(&key);
        let Some(asked) = self.flights.remove(&(connection, false, id)) else { return };
        if is_told && self.answers.len() < ANSWERS_MAX {
            let records = if is_refused { 0 } else { asked.records };
            self.answers.push(Answer { time: now, waited: now.0 - asked.sent.0, records });
        }
        // Only the answer says where the records stand.
        if let Some(request) = self.message(asked.number).filter(|_| is_told) {
            request.touches = appended;
        }
    }

    /// Whether a message carries the record that the failure is about.
    pub fn carries_focus(&self, message: &Message) -> bool {
        let Some((partition, Some(offset))) = &self.focus else { return false };
        message.touches.iter().any(|touch| {
            touch.partition == *partition
                && touch.records.is_some_and(|(from, to)| (from..to).contains(offset))
        })
    }

    /// Whether a message is about the partition that the failure is about.
    pub fn touches_focus(&self, message: &Message) -> bool {
        let partition = self.focus.as_ref().map(|(partition, _)| partition);
        message.touches.iter().any(|touch| Some(&touch.partition) == partition)
    }
}

/// The connection, the way and the correlation id of a packet that asks or answers.
pub(crate) fn key_of(connection: usize, packet: &Packet) -> Option<Key> {
    let id_at = |bytes: &[u8], at: usize| {
        bytes.get(at..at + 4).map(|id| i32::from_be_bytes(id.try_into().expect("four bytes")))
    };
    match packet {
        Packet::Request(request) => Some((connection, false, request.header.correlation_id)),
        Packet::RequestFrame(frame) => Some((connection, false, id_at(frame, 4)?)),
        Packet::Reply(reply) => Some((connection, true, reply.correlation_id)),
        Packet::ReplyFrame(_, _, frame) => Some((connection, true, id_at(frame, 0)?)),
        Packet::Open | Packet::Accepted | Packet::Closed => None,
    }
}

impl World {
    /// The film that is taken, if one is.
    fn film(&mut self) -> Option<&mut Film> {
        self.trace.as_mut()?.film.as_deref_mut()
    }

    fn is_filmed(&self) -> bool {
        self.trace.as_ref().is_some_and(|trace| trace.film.is_some())
    }

    /// A packet is sent.
    pub(crate) fn film_sent(&mut self, index: usize, direction: Direction, packet: &Packet) {
        if !self.is_filmed() {
            return;
        }
        self.film_sample();
        let Some(key) = key_of(index, packet) else { return };
        let Some(said) = words::of(packet, &self.replicas) else { return };
        let connection = self.network.connection(index);
        let (caller, node) = (connection.caller.host(), Host::Node(connection.node));
        let (from, to) = if direction == Direction::Up { (caller, node) } else { (node, caller) };
        let words::Said { api, text, touches, records, is_error, is_idle } = said;
        let sent = self.now();
        let message = Message {
            from,
            to,
            sent,
            arrived: None,
            api,
            is_answer: key.1,
            text,
            touches,
            is_error,
            is_idle,
        };
        self.film().expect("just looked at").begin(key, message, records);
    }

    /// A packet is there.
    pub(crate) fn film_arrived(&mut self, index: usize, packet: &Packet) {
        let now = self.now();
        if let Some(film) = self.film()
            && let Some(key) = key_of(index, packet)
        {
            film.arrive(now, key);
        }
    }

    /// A machine begins to do something else.
    pub(crate) fn film_life(&mut self, node: NodeId, life: Life) {
        let now = self.now();
        if let Some(film) = self.film() {
            film.lives.push((now, node, life));
        }
    }

    /// The run is over: names what the film shows.
    pub(crate) fn end_film(&mut self, failure: Option<&Violation>) {
        if !self.is_filmed() {
            return;
        }
        self.take_sample();
        self.film_moves();
        let terms = self.replicas.partitions().iter().map(|truth| (truth.terms.policy, truth.terms.min_isr));
        let (settings, losses) = (terms.collect(), self.ledger.lost_records.clone());
        let partitions = self.replicas.partitions().iter().map(|truth| truth.name.clone()).collect();
        let name = |text: String| {
            text.split([' ', ',', ':']).next().filter(|word| !word.is_empty()).unwrap_or("client").to_owned()
        };
        let clients = self.clients().map(|client| name(client.describe())).collect();
        let machines = self.machines.iter().map(|machine| {
            let roles = machine.config.roles;
            let words = match (roles.broker, roles.controller) {
                (true, true) => "combined",
                (false, true) => "controller",
                _ => "broker",
            };
            (machine.config.node_id, words)
        });
        let machines = machines.collect();
        let mut violations: Vec<Violation> = failure.into_iter().cloned().collect();
        violations.extend(self.ledger.violations.iter().filter(|other| Some(*other) != failure).cloned());
        // The lost record is the subject, unless the violation is about something else.
        let lost = match failure {
            None => losses.first(),
            Some(failure) => losses.iter().find(|lost| lost.excuse.is_none() && failure.check == Check::Ack),
        };
        let lost = lost.map(|lost| (lost.partition.clone(), Some(lost.offset)));
        let focus = lost.or_else(|| self.focus_of(&violations));
        let film = self.film().expect("just looked at");
        (film.partitions, film.clients, film.machines) = (partitions, clients, machines);
        (film.violations, film.focus) = (violations, focus);
        (film.settings, film.losses) = (settings, losses);
    }

    /// The partition, and the offset, that broken promises name, or the record they name stands at. What is said first
    /// counts; others about the same partition may know more.
    fn focus_of(&self, violations: &[Violation]) -> Option<(TopicPartition, Option<Offset>)> {
        let mut places = violations.iter().filter_map(|violation| self.place_named_by(violation));
        let (partition, offset) = places.next()?;
        let offset = offset.or_else(|| places.filter(|place| place.0 == partition).find_map(|place| place.1));
        Some((partition, offset))
    }

    fn place_named_by(&self, violation: &Violation) -> Option<(TopicPartition, Option<Offset>)> {
        let text = format!("{} {}", violation.object, violation.sentence);
        let words: Vec<&str> = text.split([' ', ',', ':', ';', '(', ')']).collect();
        let number = |word: &str| word.parse::<Offset>().ok();
        let offset = words.windows(2).find(|pair| pair[0] == "offset").and_then(|pair| number(pair[1]));
        let known = self.replicas.partitions();
        let named = words.iter().find_map(|word| known.iter().find(|truth| truth.name.to_string() == *word));
        let record = words.iter().find_map(|word| self.ledger.place_of(word));
        match named {
            Some(truth) => {
                let record = record.filter(|(partition, _)| *partition == truth.name);
                Some((truth.name.clone(), offset.or(record.and_then(|(_, offset)| offset))))
            }
            None => record,
        }
    }
}

#[cfg(test)]
mod tests {
    use klamm_core::flaw::Flaw;

    use super::*;
    use crate::run::{Options, run};
    use crate::swarm::Size;
    use crate::trace::Detail;

    /// Goal: filming changes nothing, and what producers have heard is in the film.
    #[test]
    fn a_filmed_run_ends_with_the_same_digest() {
        for (seed, size) in [(3, Size::One), (5, Size::Many)] {
            let options = Options { size, ..Options::default() };
            let plain = run(seed, &options);
            let filmed = run(seed, &Options { trace: Some(Detail::Film), ..options });
            assert_eq!((plain.digest, plain.events), (filmed.digest, filmed.events), "seed {seed}");
            let film = filmed.trace.and_then(|trace| trace.film).expect("it was filmed");
            assert!(film.answers.iter().any(|answer| answer.records > 0), "seed {seed}");
            assert!(film.samples.len() > 10 && film.lives.len() > 2, "seed {seed}");
        }
    }

    /// Goal: of a lost record, the film knows the messages that carried it.
    #[test]
    fn what_carried_a_lost_record_is_found() {
        let options = Options {
            flaw: Some(Flaw::TruncOwnHw),
            size: Size::Many,
            trace: Some(Detail::Film),
            ..Options::default()
        };
        let carried = (1..30).any(|seed| {
            let film = run(seed, &options).trace.and_then(|trace| trace.film).expect("it was filmed");
            film.messages.iter().any(|message| message.api == ApiKey::Produce && film.carries_focus(message))
        });
        assert!(carried, "no film shows the way of a lost record");
    }
}
