//! What a world is at one of its events, as plain data.

use bytes::Bytes;
use klamm_core::types::{LeaderEpoch, Offset};
use klamm_wire::messages::{Request, Response};
use klamm_wire::{ApiKey, Records, frame};

use super::sight::is_quiet;
use super::story::host_name;
use super::tape::{Content, Tape};
use crate::clients::Card;
use crate::clients::record::{RecordId, decode};
use crate::clock::Time;
use crate::film::words;
use crate::hash::Digest;
use crate::network::{Direction, Host, NodeId, Packet, PacketName, UnderWay};
use crate::replicas::{Entry, ReplicaLog, Truth};
use crate::world::World;

/// So many of a log's newest batches are shown.
pub(super) const BATCHES_MAX: usize = 24;
/// So many records are named in a batch.
const NAMED_MAX: usize = 12;

/// A world that stands still.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct State {
    /// How many events have happened.
    pub event: u64,
    /// When the last one was.
    pub time: Time,
    /// Of everything that nodes were given and did so far. Who sees the same one sees the same world.
    pub digest: Digest,
    /// By their number.
    pub machines: Vec<MachineState>,
    /// Those of clients first.
    pub partitions: Vec<PartitionState>,
    /// What is under way.
    pub messages: Vec<MessageState>,
    /// By their number.
    pub clients: Vec<Card>,
}

/// What a machine does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Doing {
    /// It serves.
    Serves,
    /// Its process loads what is on the disk.
    Loads,
    /// Its process stands still.
    Stands,
    /// It has no process.
    Down,
    /// It has no power.
    Dark,
}

/// A machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MachineState {
    /// Its `node.id`.
    pub id: i32,
    /// Whether it is a broker, and a controller.
    pub roles: (bool, bool),
    /// How many processes it has had.
    pub life: u32,
    /// What it does.
    pub doing: Doing,
    /// Somebody has cut it off from the other machines by hand.
    pub is_cut_off: bool,
    /// Its disk has no room.
    pub is_full: bool,
}

/// A partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionState {
    /// Topic and number.
    pub name: String,
    /// The cluster keeps it for itself.
    pub is_internal: bool,
    /// Below it, everything is committed.
    pub committed_end: Offset,
    /// Who is in sync, as the controller says.
    pub isr: Vec<NodeId>,
    /// By machine.
    pub replicas: Vec<ReplicaState>,
}

/// A machine's log of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaState {
    /// The machine.
    pub node: NodeId,
    /// First offset that there is.
    pub start: Offset,
    /// Next offset.
    pub end: Offset,
    /// Below it, a power loss takes nothing.
    pub synced_end: Offset,
    /// What it takes for committed.
    pub high_watermark: Offset,
    /// The epoch it leads or follows in; -1 if it does neither yet.
    pub epoch: LeaderEpoch,
    /// Whether it takes itself for the leader.
    pub leads: bool,
    /// The newest ones.
    pub batches: Vec<BatchState>,
}

/// A batch of a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BatchState {
    /// First offset.
    pub base: Offset,
    /// First offset behind it.
    pub end: Offset,
    /// The epoch it was appended in.
    pub epoch: LeaderEpoch,
    /// Its records by their names, or which marker it is; empty if that is not known.
    pub names: Vec<String>,
}

/// A message that is under way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageState {
    /// By which it can be lost or held back.
    pub name: PacketName,
    /// Who has sent it.
    pub from: Host,
    /// To whom.
    pub to: Host,
    /// When.
    pub sent: Time,
    /// When it arrives; `None` while it is held back.
    pub arrives: Option<Time>,
    /// What it says.
    pub text: String,
    /// The records it carries.
    pub records: Vec<String>,
    /// Whether it answers.
    pub is_answer: bool,
    /// It says that something went wrong.
    pub is_error: bool,
    /// It says nothing that somebody would wait for.
    pub is_quiet: bool,
}

impl State {
    /// What a world is now.
    pub(super) fn of(world: &mut World, tape: &Tape) -> Self {
        let clients = (0..world.client_count()).map(|client| world.card(client)).collect();
        let truths = world.replicas.partitions().iter().enumerate();
        let mut partitions: Vec<PartitionState> = truths
            .filter(|(_, truth)| truth.logs().next().is_some())
            .map(|(place, truth)| partition(world, tape, place, truth))
            .collect();
        partitions.sort_by(|one, other| (one.is_internal, &one.name).cmp(&(other.is_internal, &other.name)));
        let under_way =
            world.network.under_way().filter(|it| !matches!(it.packet, Packet::Open | Packet::Accepted));
        let mut messages: Vec<MessageState> = under_way.map(|it| message(world, tape, &it)).collect();
        messages.sort_by_key(|message| message.sent);
        Self {
            event: world.events(),
            time: world.now(),
            digest: world.digest(),
            machines: (0..world.machines.len()).map(|node| machine(world, node)).collect(),
            partitions,
            messages,
            clients,
        }
    }
}

pub(super) fn doing(world: &World, node: NodeId) -> Doing {
    let machine = &world.machines[node];
    let stands = machine.paused_until.is_some_and(|until| until > world.now());
    match (machine.is_running(), machine.is_ready()) {
        (true, _) if stands => Doing::Stands,
        (true, true) => Doing::Serves,
        (true, false) => Doing::Loads,
        (false, _) if machine.has_power => Doing::Down,
        (false, _) => Doing::Dark,
    }
}

fn machine(world: &World, node: NodeId) -> MachineState {
    let machine = &world.machines[node];
    let roles = machine.config.roles;
    MachineState {
        id: machine.config.node_id,
        roles: (roles.broker, roles.controller),
        life: machine.life,
        doing: doing(world, node),
        is_cut_off: world.is_cut_off_by_hand(node),
        is_full: machine.disk.faults.free_bytes == Some(0),
    }
}

fn partition(world: &World, tape: &Tape, place: usize, truth: &Truth) -> PartitionState {
    let replica = |(node, log): (NodeId, &ReplicaLog)| ReplicaState {
        node,
        start: log.start,
        end: log.end,
        synced_end: log.synced_end,
        high_watermark: log.high_watermark,
        epoch: log.leads.unwrap_or(log.epoch),
        leads: log.leads.is_some(),
        batches: batches(world, tape, truth, (node, log)),
    };
    PartitionState {
        name: truth.name.to_string(),
        is_internal: truth.workload.is_none(),
        committed_end: truth.committed_end,
        isr: world.in_sync(place),
        replicas: truth.logs().map(replica).collect(),
    }
}

fn batches(world: &World, tape: &Tape, truth: &Truth, (node, log): (NodeId, &ReplicaLog)) -> Vec<BatchState> {
    let entries: Vec<&Entry> = log.entries_from(log.start).collect();
    let shown = &entries[entries.len().saturating_sub(BATCHES_MAX)..];
    let batch = |entry: &&Entry| {
        let names = tape.content(entry.crc).map(|content| names(tape, content)).unwrap_or_default();
        BatchState { base: entry.base, end: entry.end, epoch: entry.epoch, names }
    };
    let batches: Vec<BatchState> = shown.iter().map(batch).collect();
    let is_known = !log.is_compacted() && batches.iter().all(|batch| !batch.names.is_empty());
    if truth.workload.is_none() || is_known {
        return batches;
    }
    // Compaction has written them anew: the files say what is left.
    let name = truth.name.to_string();
    let segments = world.machines[node].disk.segments(log.dir, &name);
    let read = segments.filter_map(|bytes| decode(bytes.to_vec().into()).ok()).flatten();
    let mut found: Vec<BatchState> = read
        .filter(|batch| batch.end > log.start && !batch.records.is_empty())
        .map(|batch| {
            let id = |record: &crate::clients::record::ReadRecord| {
                record
                    .value
                    .as_deref()
                    .and_then(RecordId::parse)
                    .or(record.name.as_deref().and_then(RecordId::parse))
            };
            let names =
                batch.records.iter().take(NAMED_MAX).filter_map(id).map(|id| tape.label(id)).collect();
            let base = batch.records.first().map_or(batch.base_offset, |record| record.offset);
            let end = batch.records.last().map_or(batch.end, |record| record.offset + 1);
            BatchState { base, end, epoch: batch.leader_epoch, names }
        })
        .collect();
    found.drain(..found.len().saturating_sub(BATCHES_MAX));
    if found.is_empty() { batches } else { found }
}

pub(super) fn names(tape: &Tape, content: &Content) -> Vec<String> {
    match content {
        Content::Records(ids) => ids.iter().take(NAMED_MAX).map(|id| tape.label(*id)).collect(),
        Content::Marker { is_commit: true } => vec!["commit".to_owned()],
        Content::Marker { is_commit: false } => vec!["abort".to_owned()],
    }
}

fn message(world: &World, tape: &Tape, it: &UnderWay<'_>) -> MessageState {
    let said = words::of(it.packet, &world.replicas);
    let has_client = world.network.has_client(it.name.connection);
    let crcs = crcs(it.packet);
    let names = crcs.iter().filter_map(|crc| tape.content(*crc)).flat_map(|content| names(tape, content));
    let records: Vec<String> = names.take(NAMED_MAX).collect();
    MessageState {
        name: it.name,
        from: it.from,
        to: it.to,
        sent: it.sent,
        arrives: it.arrives,
        text: said.as_ref().map_or_else(|| "Connection closed".to_owned(), |said| said.text.clone()),
        is_answer: matches!(it.packet, Packet::Reply(_) | Packet::ReplyFrame(..)),
        is_error: said.is_some_and(|said| said.is_error),
        is_quiet: records.is_empty() && is_quiet(it.packet, has_client, it.name.direction),
        records,
    }
}

/// A message in flight by its API, records and ends, as in `Produce request b, c from p to n0`.
pub(super) fn message_text(world: &World, tape: &Tape, name: &PacketName) -> Option<String> {
    let found = world.network.under_way().find(|it| it.name == *name)?;
    let MessageState { records, is_answer, .. } = message(world, tape, &found);
    let kind = if is_answer { "response" } else { "request" };
    let said = words::of(found.packet, &world.replicas);
    let what =
        said.map_or_else(|| "Connection close".to_owned(), |said| format!("{} {kind}", said.api.name()));
    let records = if records.is_empty() { String::new() } else { format!(" {}", records.join(", ")) };
    Some(format!("{what}{records} from {} to {}", host_name(world, found.from), host_name(world, found.to)))
}

/// The records of a Produce request or a Fetch response, one item for each partition. An encoded message is decoded.
pub(super) fn payloads(packet: &Packet) -> Vec<Bytes> {
    let of_request = |body: &Request| {
        let Request::Produce(produce) = body else { return Vec::new() };
        let partitions = produce.topic_data.iter().flat_map(|topic| &topic.partition_data);
        partitions.filter_map(|data| data.records.as_ref()).map(Records::to_bytes).collect()
    };
    let of_response = |body: &Response| {
        let Response::Fetch(fetch) = body else { return Vec::new() };
        let partitions = fetch.responses.iter().flat_map(|topic| &topic.partitions);
        partitions.filter_map(|data| data.records.as_ref()).map(Records::to_bytes).collect()
    };
    let found = match packet {
        Packet::Request(request) => Some(of_request(&request.body)),
        Packet::RequestFrame(bytes) if bytes.starts_with(&(ApiKey::Produce as i16).to_be_bytes()) => {
            frame::decode_request(bytes.clone()).ok().map(|(_, body)| of_request(&body))
        }
        Packet::Reply(reply) => reply.body.as_ref().map(of_response),
        Packet::ReplyFrame(ApiKey::Fetch, version, bytes) => {
            frame::decode_response(bytes.clone(), ApiKey::Fetch, *version)
                .ok()
                .map(|(_, body)| of_response(&body))
        }
        _ => None,
    };
    found.unwrap_or_default()
}

/// Of the batches that a message carries.
pub(super) fn crcs(packet: &Packet) -> Vec<u32> {
    let mut crcs = Vec::new();
    for bytes in payloads(packet) {
        let mut rest = &bytes[..];
        while let Some((entry, length)) = Entry::parse(rest).filter(|(_, length)| *length <= rest.len()) {
            crcs.push(entry.crc);
            rest = &rest[length..];
        }
    }
    crcs
}

/// `n0`, or the client's number as `c0`.
pub(super) fn host_text(host: Host) -> String {
    match host {
        Host::Node(node) => format!("n{node}"),
        Host::Client(client) => format!("c{client}"),
    }
}

/// As strikes name it.
pub(super) fn packet_text(name: &PacketName) -> String {
    let way = if name.direction == Direction::Up { "up" } else { "down" };
    format!("{}.{way}.{}", name.connection, name.sequence)
}
