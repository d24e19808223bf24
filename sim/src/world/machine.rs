//! One machine of the world: a disk, two clocks, and maybe a process.

use std::collections::VecDeque;

use klamm_core::config::Config;
use klamm_core::edge::{Channel, Input};
use klamm_core::node::Node;
use klamm_core::sorted::{SortedMap, SortedSet};
use klamm_core::types::{BrokerId, Offset};
use klamm_wire::Uuid;

use super::peers::Outgoing;
use crate::checkers::access::Tenants;
use crate::checkers::marks::Marks;
use crate::checkers::replies::Outstanding;
use crate::clock::{Clock, Time};
use crate::disk::{Disk, DiskCounters};
use crate::network::NodeId;
use crate::random::Stream;

/// A running node.
#[derive(Clone, Debug)]
pub(crate) struct Process {
    pub(crate) node: Node,
    /// Serves clients.
    pub(crate) ready: bool,
    /// Was asked to stop in good order.
    pub(crate) stopping: bool,
    pub(crate) outstanding: Outstanding,
    /// What tenants want of it.
    pub(crate) tenants: Tenants,
    pub(crate) marks: Marks,
    /// How often its disk had been damaged before the current pass of its scrubber began.
    pub(crate) damage_before_scrub: u64,
    /// The epoch in which the controller knows this life as a broker.
    pub(crate) broker_epoch: Option<Offset>,
    /// Brokers that it has fenced as the active controller, and not let in since.
    pub(crate) fenced: SortedSet<BrokerId>,
    /// The lives of other nodes that have fetched from it, the last one of each.
    pub(crate) fetched_by: SortedMap<NodeId, u32>,
    /// Whom the request it handles proposes for ISRs, with the epochs of the lives that are meant.
    pub(crate) proposed: Vec<(BrokerId, Offset)>,
    /// Connections to other nodes.
    pub(crate) channels: SortedMap<Channel, Outgoing>,
    /// Since when, and how often, it was woken without doing anything.
    pub(crate) idle_wakes: (Time, u32),
    /// When the queue will wake it; earlier than or at its deadline.
    pub(crate) armed: Option<Time>,
    /// Inputs that wait while it stands still or is busy.
    pub(crate) inbox: VecDeque<Input>,
    pub(crate) drain_planned: bool,
    /// The node wants to know how long requests take.
    pub(crate) measures_work: bool,
}

impl Process {
    pub(crate) fn new(node: Node) -> Self {
        Self {
            node,
            ready: false,
            stopping: false,
            outstanding: Outstanding::default(),
            tenants: Tenants::default(),
            marks: Marks::default(),
            damage_before_scrub: 0,
            broker_epoch: None,
            fenced: SortedSet::new(),
            fetched_by: SortedMap::new(),
            proposed: Vec::new(),
            channels: SortedMap::new(),
            idle_wakes: (Time::default(), 0),
            armed: None,
            inbox: VecDeque::new(),
            drain_planned: false,
            measures_work: false,
        }
    }
}

/// A machine: what survives a process, and the process.
#[derive(Clone, Debug)]
pub struct Machine {
    pub(crate) config: Config,
    pub(crate) disk: Disk,
    /// `directory.id` of the disk, where whoever prepared it has drawn one.
    pub(crate) directory: Option<Uuid>,
    pub(crate) clock: Clock,
    pub(crate) process: Option<Process>,
    /// Whether its kernel answers to packets.
    pub(crate) has_power: bool,
    /// How many processes there were; names the present one.
    pub(crate) life: u32,
    /// The process stands still until then.
    pub(crate) paused_until: Option<Time>,
    /// Nanoseconds each input takes; 0 for none.
    pub(crate) slowness: u64,
    /// The process handles an input until then.
    pub(crate) busy_until: Time,
    /// It is down on purpose and stays so until someone starts it.
    pub(crate) held_down: bool,
    /// Starts that ended in a refusal, in a row.
    pub(crate) refusals: u32,
    pub(crate) random: Stream,
    /// When somebody looks after a log directory that has failed, and how.
    pub(crate) repairs: Stream,
}

impl Machine {
    pub(crate) fn new(config: Config, disk: Disk, clock: Clock, random: Stream, repairs: Stream) -> Self {
        Self {
            config,
            disk,
            directory: None,
            clock,
            process: None,
            has_power: true,
            life: 0,
            paused_until: None,
            slowness: 0,
            busy_until: Time::default(),
            held_down: false,
            refusals: 0,
            random,
            repairs,
        }
    }

    /// The configuration with which its process starts.
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// Whether a process runs.
    pub fn is_running(&self) -> bool {
        self.process.is_some()
    }

    /// Whether a process runs and serves clients.
    pub fn is_ready(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.ready)
    }

    /// Whether its process was asked to stop in good order and has not ended yet.
    pub(crate) fn is_stopping(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.stopping)
    }

    /// What has happened on its disk.
    pub fn disk_counters(&self) -> DiskCounters {
        self.disk.counters()
    }

    /// Whether inputs have to wait now.
    pub(crate) fn is_held(&self, now: Time) -> bool {
        self.paused_until.is_some_and(|until| until > now) || self.busy_until > now
    }
}
