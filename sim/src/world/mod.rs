//! The world: machines, connections and clients on one queue of events.
//!
//! Everything that happens is one of the `Event`s, and each is a function of the world alone. The world can
//! be cloned at any moment; both copies go on in the same way.

mod access;
pub(crate) mod address;
mod by_hand;
mod clients;
mod connections;
mod damage;
mod hosting;
mod logins;
mod machine;
mod nodes;
mod observe;
mod peers;
mod recorder;
mod scripted;
#[cfg(test)]
mod tests;

use klamm_core::config::Config;
use klamm_core::edge::{Channel, Effects, ListenerKind};
use klamm_core::figures::EndOffsets;
use klamm_core::image::MetadataImage;
use klamm_core::job::Job;
use klamm_core::sorted::SortedMap;
use klamm_core::types::TopicIdPartition;
use klamm_wire::Uuid;

pub use machine::Machine;
pub(crate) use machine::Process;
pub(crate) use scripted::{Heard, PacketRule, ReplicaView};

use crate::additions::Additions;
use crate::checkers::Violation;
use crate::clients::{ClientEffect, SimClient};
use crate::clock::{Clock, Time};
use crate::coverage::Point;
use crate::disk::{Disk, DiskImage, Due, Latency, StepToken};
use crate::failover::{End, Watch};
use crate::hash::{Digest, Hash128};
use crate::ledger::Ledger;
use crate::near::Near;
use crate::network::{Arrival, ClientId, Direction, Network, NetworkConfig, NodeId, PacketToken};
use crate::queue::Queue;
use crate::random::Stream;
use crate::replicas::{Replicas, VoterKey};
use crate::trace::Trace;

/// Everything that can happen.
#[derive(Clone, Debug)]
pub(crate) enum Event {
    /// A step of a disk is over.
    Disk(NodeId, StepToken),
    /// A packet arrives.
    Packet(PacketToken),
    /// A node wanted to be woken, in this life.
    Wake(NodeId, u32),
    /// A node may handle what waits for it.
    Drain(NodeId, u32),
    /// A computation of this life is over.
    Job(NodeId, u32, Box<Job>),
    /// A node in this life has waited long enough for the connection of a channel.
    Patience(NodeId, u32, Channel, Option<usize>),
    /// A machine starts its process, if it has none.
    Start(NodeId),
    /// A client wanted to be woken.
    Client(ClientId),
    /// A pause is over.
    Resume(NodeId),
    /// The fault in this place among the active ones strikes.
    Strike(usize),
    /// What a fault has changed for a while goes back to normal.
    Ease(usize),
    /// A rolling restart may go on.
    Roll,
    /// A machine restarts while something is late.
    Restart(NodeId, End),
    /// A client is told that a connection is gone, with what it has asked under way; until then it may ask something.
    GiveUp(usize, Time),
    /// The clients of a node lose patience while something is late.
    Abandon(NodeId),
    /// A node in this life has gone on without one of its log directories for long enough.
    Repair(NodeId, u32),
    /// A fault that was added from outside strikes.
    Own(usize),
}

/// Ties: what a node did earlier comes before what is new, and faults come last.
const CLASS_NORMAL: u8 = 1;
const CLASS_FAULT: u8 = 2;

#[derive(Clone, Debug)]
struct ClientSlot {
    client: Box<dyn SimClient>,
    armed: Option<Time>,
    /// When it was woken last, and how often then.
    woken: (Time, u32),
}

/// One simulated world.
#[derive(Clone, Debug)]
pub struct World {
    pub(crate) seed: u64,
    queue: Queue<Event>,
    pub(crate) machines: Vec<Machine>,
    pub(crate) network: Network,
    clients: Vec<ClientSlot>,
    /// What clients asked, were told and saw.
    pub ledger: Ledger,
    /// What replicas hold, as seen from outside.
    pub(crate) replicas: Replicas,
    /// Partitions whose leaders have ended.
    pub(crate) watch: Watch,
    /// The checker of lifetimes and limits; only in runs that are drawn from a seed.
    pub(crate) lifetimes: Option<crate::checkers::lifetimes::Lifetimes>,
    pub(crate) faults: crate::faults::Faults,
    /// Checks epochs and offsets in requests and responses; only in runs that a seed has planned.
    pub(crate) fencing: Option<Box<crate::fencing::Monitor>>,
    /// Disks as they were at some moment, to be put back.
    pub(crate) images: SortedMap<NodeId, DiskImage>,
    /// The logs of each node whose derived files are due for a comparison.
    pub(crate) rewritten: SortedMap<NodeId, klamm_core::sorted::SortedSet<klamm_core::types::TopicPartition>>,
    hash: Hash128,
    events: u64,
    /// A run is given up after so many.
    pub(crate) events_max: u64,
    /// Where logs end, as nodes have said that were asked.
    pub(crate) surveyed: Vec<(TopicIdPartition, EndOffsets)>,
    /// A run is given up behind this time.
    pub(crate) until: Time,
    /// What is healed has so long to come to rest, in milliseconds.
    pub(crate) patience_ms: u64,
    pub(crate) trace: Option<Trace>,
    /// What was added from outside.
    pub(crate) additions: Additions,
    /// Moments that somebody wants to come near to.
    pub(crate) near: Option<Near>,
    /// When start-up ended, and after how many events; `None` while it lasts.
    pub(crate) start_up: Option<(Time, u64)>,
    /// Whether the final audit cuts the power of all machines and reads everything again.
    pub(crate) has_audit_power_loss: bool,
    /// Injected into every node.
    pub(crate) repair_bug: Option<klamm_core::node::RepairBug>,
    /// Broken promises are noted, and end nothing.
    pub(crate) goes_on: bool,
    /// Somebody scripts this world, and hears what happens.
    scripted: Option<Box<scripted::Scripted>>,
    /// Connections that somebody who looks on holds back, each in one direction.
    held_by_hand: Vec<(usize, Direction)>,
    /// Somebody wants to come back to what happens now.
    pub(crate) tape: recorder::Recorder,
    logins: logins::Logins,
    /// The longest batch of records a client may send, decompressed.
    max_decompressed: usize,
    /// Buffers used again for every event.
    effects: Effects,
    client_effects: Vec<ClientEffect>,
    due: Due,
}

impl World {
    /// A world without machines and clients.
    pub fn new(seed: u64, network: NetworkConfig) -> Self {
        Self {
            seed,
            queue: Queue::default(),
            machines: Vec::new(),
            network: Network::new(seed, network),
            clients: Vec::new(),
            ledger: Ledger::default(),
            replicas: Replicas::default(),
            watch: Watch::default(),
            lifetimes: None,
            faults: crate::faults::Faults::default(),
            fencing: None,
            images: SortedMap::new(),
            rewritten: SortedMap::new(),
            hash: Hash128::default(),
            events: 0,
            events_max: u64::MAX,
            surveyed: Vec::new(),
            until: Time(u64::MAX),
            patience_ms: 60_000,
            trace: None,
            additions: Additions::default(),
            near: None,
            start_up: None,
            has_audit_power_loss: true,
            repair_bug: None,
            goes_on: false,
            scripted: None,
            held_by_hand: Vec::new(),
            tape: recorder::Recorder::default(),
            logins: logins::Logins::new(seed),
            max_decompressed: 16 << 20,
            effects: Effects::new(),
            client_effects: Vec::new(),
            due: Due::new(),
        }
    }

    /// Keeps a trace of what happens, as lines of text.
    pub fn keep_trace(&mut self, trace: Trace) {
        self.trace = Some(trace);
    }

    /// The trace kept so far.
    pub fn take_trace(&mut self) -> Option<Trace> {
        self.trace.take()
    }

    /// Adds a machine with an empty disk; it starts at once.
    pub fn add_machine(&mut self, config: Config, latency: Latency, clock: Clock) -> NodeId {
        let node = self.machines.len();
        let disk = Disk::new(self.seed, node as u64, config.log_dirs, latency);
        let stream = |name| Stream::numbered(self.seed, name, node as u64);
        self.machines.push(Machine::new(config, disk, clock, stream("machine"), stream("repairs")));
        self.queue.push(self.queue.now(), CLASS_NORMAL, Event::Start(node));
        node
    }

    /// Puts files on a machine's empty disk, which is the directory of that id from now on, if that is known.
    pub(crate) fn prepare_disk(
        &mut self,
        node: NodeId,
        directory: Option<Uuid>,
        files: Vec<(String, Vec<bytes::Bytes>)>,
    ) {
        self.machines[node].disk.provide(files);
        self.machines[node].directory = directory;
        if let Some(directory) = directory {
            self.ledger.voters.directories.insert(self.machines[node].config.node_id, directory);
        }
    }

    /// These machines vote in the metadata quorum at first.
    pub fn set_voters(&mut self, nodes: &[NodeId]) {
        let replica = |machine: &Machine| (machine.config.node_id, machine.directory.unwrap_or(Uuid::ZERO));
        let replicas: Vec<_> = self.machines.iter().map(replica).collect();
        let voter = |node: &NodeId| {
            let host = address::address(*node, ListenerKind::Controller).host;
            (replicas[*node].0, VoterKey { directory: replicas[*node].1, host })
        };
        let initial = nodes.iter().map(voter).collect();
        self.replicas.set_voters(replicas, initial);
    }

    /// Adds a client, which is woken at once.
    pub fn add_client(&mut self, client: Box<dyn SimClient>) -> ClientId {
        let id = self.clients.len();
        let now = self.queue.now();
        self.clients.push(ClientSlot { client, armed: Some(now), woken: (now, 0) });
        self.queue.push(now, CLASS_NORMAL, Event::Client(id));
        id
    }

    /// True time.
    pub fn now(&self) -> Time {
        self.queue.now()
    }

    /// How many events have happened.
    pub fn events(&self) -> u64 {
        self.events
    }

    /// The newest metadata that any node knows.
    pub(crate) fn newest_image(&self) -> Option<&MetadataImage> {
        let images = self.machines.iter().filter_map(|machine| Some(machine.process.as_ref()?.node.image()));
        images.max_by_key(|image| image.offset)
    }

    /// The hash of everything nodes were given and did so far.
    pub fn digest(&self) -> Digest {
        self.hash.digest()
    }

    /// The machine of that index.
    pub fn machine(&mut self, node: NodeId) -> &mut Machine {
        &mut self.machines[node]
    }

    /// The clients.
    pub fn clients(&mut self) -> impl Iterator<Item = &mut Box<dyn SimClient>> {
        self.clients.iter_mut().map(|slot| &mut slot.client)
    }

    /// How many clients there are.
    pub(crate) fn client_count(&self) -> usize {
        self.clients.len()
    }

    /// The first broken promise, which ends a run.
    pub fn violation(&self) -> Option<&Violation> {
        self.ledger.violations.first().filter(|_| !self.goes_on)
    }

    /// Lets the next event happen, unless it lies behind `end`. Returns whether one did.
    pub fn step(&mut self, end: Time) -> bool {
        if self.queue.next_time().is_none_or(|time| time > end) {
            return false;
        }
        self.record();
        let event = self.queue.pop().expect("there is a next one");
        self.events += 1;
        self.ledger.expiry.now = self.queue.now();
        match event {
            Event::Disk(node, token) => {
                self.on_disk(node, token);
                crate::checkers::derived::on_disk_step(self, node);
                crate::faults::aimed::on_disk_step(self, node);
            }
            Event::Packet(token) => self.on_packet(token),
            Event::Wake(node, life) => self.on_wake(node, life),
            Event::Drain(node, life) => self.on_drain(node, life),
            Event::Job(node, life, job) => self.on_job(node, life, &job),
            Event::Patience(node, life, channel, connection) => {
                self.on_patience((node, life, channel), connection);
            }
            Event::Start(node) => self.start(node),
            Event::Client(client) => self.on_client_wake(client),
            Event::Resume(node) => self.resume(node),
            Event::Strike(fault) => self.strike(fault),
            Event::Ease(fault) => self.ease(fault),
            Event::Roll => crate::faults::roll(self),
            Event::Restart(node, end) => crate::faults::restart(self, node, end),
            Event::GiveUp(connection, patience) => crate::faults::give_up(self, connection, patience),
            Event::Abandon(node) => crate::faults::abandon(self, node),
            Event::Repair(node, life) => self.repair(node, life),
            Event::Own(fault) => self.strike_own(fault),
        }
        if !self.additions.checks.is_empty() {
            self.look_own();
        }
        if self.near.is_some() {
            self.look_near();
        }
        self.film_moves();
        true
    }

    /// Nothing happens any more before `end`: it is that time now.
    pub(crate) fn pass(&mut self, end: Time) {
        self.queue.pass(end);
        self.ledger.expiry.now = self.queue.now();
    }

    /// Lets things happen until `end`, until a promise is broken, or until `done` says so. Returns whether it
    /// did.
    pub fn run_until(&mut self, end: Time, mut done: impl FnMut(&mut Self) -> bool) -> bool {
        self.touch();
        loop {
            if done(self) {
                return true;
            }
            if self.violation().is_some() || !self.step(end) {
                return false;
            }
        }
    }

    pub(crate) fn push(&mut self, time: Time, event: Event) {
        let is_fault = matches!(
            event,
            Event::Strike(_)
                | Event::Ease(_)
                | Event::Roll
                | Event::Restart(..)
                | Event::GiveUp(..)
                | Event::Abandon(_)
                | Event::Own(_)
        );
        let class = if is_fault { CLASS_FAULT } else { CLASS_NORMAL };
        self.queue.push(time, class, event);
    }

    pub(crate) fn push_arrival(&mut self, (time, token): Arrival) {
        self.push(time, Event::Packet(token));
    }

    /// Writes a line into the trace, if there is one.
    pub(crate) fn tell(&mut self, line: impl FnOnce() -> String) {
        if self.trace.is_none() {
            return;
        }
        let line = line();
        self.note_line(&line);
        let now = self.queue.now();
        self.trace.as_mut().expect("just looked at").line(now, None, line);
    }

    /// Writes a line about one node into the trace, if there is one.
    pub(crate) fn tell_of(&mut self, node: NodeId, line: impl FnOnce() -> String) {
        if let Some(trace) = &mut self.trace {
            trace.line(self.queue.now(), Some(node), line());
        }
    }

    pub(crate) fn hit(&mut self, point: Point) {
        self.ledger.coverage.hit(point);
    }
}
