//! What a script needs of a world: to hear what happens, and to hold or lose single packets.

use klamm_core::event::Event as Observation;
use klamm_core::types::{LeaderEpoch, Offset, TopicPartition};
use klamm_wire::ApiKey;

use super::World;
use crate::chronicle::name_of;
use crate::describe;
use crate::network::{Direction, Host, NodeId, Packet};

/// Something that has happened, for those who wait for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Heard {
    /// A node has become something, in the words of the trace.
    Says(NodeId, String),
    /// A request has arrived.
    Asked { node: NodeId, api: ApiKey, by: Host },
    /// An answer has arrived.
    Answered { whom: Host, api: ApiKey },
}

/// Which packets are held, or lost with their connection.
#[derive(Clone, Debug)]
pub(crate) struct PacketRule {
    pub(crate) api: ApiKey,
    pub(crate) is_answer: bool,
    pub(crate) from: Vec<Host>,
    pub(crate) to: Vec<Host>,
    pub(crate) loses: bool,
    /// So many more.
    pub(crate) left: u32,
}

/// The script's ears and hands.
#[derive(Clone, Debug, Default)]
pub(crate) struct Scripted {
    /// What has happened and was not looked at yet.
    pub(crate) heard: Vec<Heard>,
    pub(crate) rules: Vec<PacketRule>,
    /// Connections that hold back what is sent in a direction.
    held: Vec<(usize, Direction)>,
}

/// What becomes of a packet that is about to be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    Usual,
    /// It is sent, and waits with everything behind it until the script lets it go.
    Held,
    /// It vanishes, and both ends learn that the connection is gone.
    Lost,
}

/// A replica as conditions look at it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReplicaView {
    pub(crate) leads: bool,
    pub(crate) epoch: LeaderEpoch,
    pub(crate) end: Offset,
    pub(crate) synced_end: Offset,
    pub(crate) high_watermark: Offset,
}

fn api_of(packet: &Packet) -> Option<(bool, ApiKey)> {
    match packet {
        Packet::Request(request) => Some((false, request.header.api_key)),
        Packet::Reply(reply) => Some((true, reply.api_key)),
        _ => None,
    }
}

impl World {
    /// Whoever scripts this world hears what happens from now on.
    pub(crate) fn listen(&mut self) -> &mut Scripted {
        assert!(!self.network.config.encode, "packets are told apart by what they hold");
        self.scripted.get_or_insert_default()
    }

    /// Whether a run ends at a step that no client has felt yet. A script goes on, to show what comes of it.
    pub(super) fn checks_causes(&self) -> bool {
        self.scripted.is_none()
    }

    pub(super) fn hear_change(&mut self, node: NodeId, event: &Observation) {
        let Some(scripted) = &mut self.scripted else { return };
        // Files name brokers by their ids here.
        let Some(text) = describe::change(event, |id| id.to_string()) else { return };
        // A script may also quote the line of the trace.
        let traced = describe::sentence(event, |id| describe::name_of(&self.machines, id));
        let partition = describe::partition_of(event).map_or(String::new(), |name| format!("{name} "));
        scripted.heard.push(Heard::Says(node, format!("{partition}{text}\n{partition}{traced}")));
    }

    /// The ends of a packet's way.
    fn way(&mut self, index: usize, direction: Direction) -> (Host, Host) {
        let connection = self.network.connection(index);
        let (caller, node) = (connection.caller.host(), Host::Node(connection.node));
        match direction {
            Direction::Up => (caller, node),
            Direction::Down => (node, caller),
        }
    }

    pub(super) fn hear_packet(&mut self, index: usize, direction: Direction, packet: &Packet) {
        if self.scripted.is_none() {
            return;
        }
        let Some((is_answer, api)) = api_of(packet) else { return };
        let (from, to) = self.way(index, direction);
        let heard = match to {
            Host::Node(node) if !is_answer => Heard::Asked { node, api, by: from },
            whom => Heard::Answered { whom, api },
        };
        self.scripted.as_mut().expect("just looked at").heard.push(heard);
    }

    /// What the script wants of a packet that is about to be sent.
    pub(super) fn fate_of(&mut self, index: usize, direction: Direction, packet: &Packet) -> Fate {
        if self.scripted.as_ref().is_none_or(|scripted| scripted.rules.is_empty()) {
            return Fate::Usual;
        }
        let Some((is_answer, api)) = api_of(packet) else { return Fate::Usual };
        let (from, to) = self.way(index, direction);
        let scripted = self.scripted.as_mut().expect("it has rules");
        let fits = |rule: &&mut PacketRule| {
            let is_kind = rule.is_answer == is_answer && rule.api == api && rule.left > 0;
            is_kind && rule.from.contains(&from) && rule.to.contains(&to)
        };
        let Some(rule) = scripted.rules.iter_mut().find(fits) else { return Fate::Usual };
        rule.left -= 1;
        let fate = if rule.loses { Fate::Lost } else { Fate::Held };
        if fate == Fate::Held {
            scripted.held.push((index, direction));
            self.network.hold(index, direction);
        }
        self.tell(|| {
            let kind = if is_answer { "response" } else { "request" };
            let what = if fate == Fate::Held { "held back" } else { "dropped" };
            format!("** {} {kind} from {} to {} is {what}", api.name(), name_of(from), name_of(to))
        });
        fate
    }

    /// Nobody is there any more who wants to hear what has happened.
    pub(crate) fn forget_heard(&mut self) {
        if let Some(scripted) = &mut self.scripted {
            scripted.heard.clear();
        }
    }

    /// Lets everything go that the script holds, and forgets what it wanted to hold or lose.
    pub(crate) fn release(&mut self) {
        let Some(scripted) = &mut self.scripted else { return };
        scripted.rules.clear();
        for (index, direction) in core::mem::take(&mut scripted.held) {
            for arrival in self.network.release(self.now(), index, direction) {
                self.push_arrival(arrival);
            }
        }
    }

    /// Whether a script drives this world.
    pub(crate) fn is_scripted(&self) -> bool {
        self.scripted.is_some()
    }

    /// Ends a pause.
    pub(crate) fn wake_up(&mut self, node: NodeId) {
        self.machines[node].paused_until = Some(self.now());
        if let Some(process) = &mut self.machines[node].process {
            // What has arrived meanwhile was to be looked at when the pause ends, which nobody knew.
            process.drain_planned = false;
        }
        self.resume(node);
    }

    /// A node's replica, if it has one and runs.
    pub(crate) fn view(&self, node: NodeId, name: &TopicPartition) -> Option<ReplicaView> {
        let log = self.replicas.log_named(node, name).filter(|_| self.machines[node].is_running())?;
        Some(ReplicaView {
            leads: log.leads.is_some(),
            epoch: log.epoch,
            end: log.end,
            synced_end: log.synced_end,
            high_watermark: log.high_watermark,
        })
    }
}
