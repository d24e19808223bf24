//! Where the world writes its chronicle, if one is kept.

use klamm_core::disk::{DiskError, DiskOp};
use klamm_core::event::Event as Observation;
use klamm_core::types::TopicPartition;

use super::disk::operation;
use super::{Chronicle, Datum, Entry, Fields, Known, Machine};
use crate::checkers::Violation;
use crate::failover::End;
use crate::faults::{Decision, TABLE};
use crate::film::{key_of, words};
use crate::ledger::{Fate, Sent, Told};
use crate::network::{ClientId, Direction, Host, NodeId, Packet};
use crate::waivers::Scope;
use crate::world::World;

fn maybe(number: Option<i64>) -> Datum {
    number.map_or(Datum::Nothing, Datum::Number)
}

fn count(number: impl TryInto<i64>) -> Datum {
    maybe(number.try_into().ok())
}

impl World {
    fn chronicle(&mut self) -> Option<&mut Chronicle> {
        self.trace.as_mut()?.chronicle.as_deref_mut()
    }

    /// Writes something down, if anything is written down.
    pub(crate) fn note(
        &mut self,
        place: Option<Host>,
        event: &'static str,
        fields: impl FnOnce(&Self) -> Fields,
    ) {
        if self.chronicle().is_none() {
            return;
        }
        let (time, fields) = (self.now(), fields(self));
        let chronicle = self.chronicle().expect("just looked at");
        chronicle.entries.push(Entry { time, place, event, fields });
    }

    /// A line of a story: the signs before it say what it is.
    pub(crate) fn note_line(&mut self, line: &str) {
        let (event, text) = match line.split_once(' ') {
            Some(("--", text)) => ("step", text),
            Some(("==", text)) => ("fate", text),
            _ => return,
        };
        self.note(None, event, |_| vec![("text", Datum::Text(text.to_owned()))]);
    }

    pub(crate) fn note_violation(&mut self, violation: &Violation) {
        self.note(None, "violation", |_| {
            vec![
                ("check", Datum::Word(violation.check.code())),
                ("object", Datum::Text(violation.object.clone())),
                ("sentence", Datum::Text(violation.sentence.clone())),
            ]
        });
    }

    pub(crate) fn note_strike(&mut self, strike: &Decision) {
        self.note(None, "fault-struck", |_| {
            vec![
                ("fault", Datum::Word(TABLE[strike.fault].name)),
                ("turn", Datum::Number(strike.turn.into())),
                ("lasts_ms", strike.lasts_ms.map_or(Datum::Nothing, count)),
                ("text", Datum::Text(strike.text.clone())),
            ]
        });
    }

    pub(crate) fn note_healed(&mut self, nodes: impl IntoIterator<Item = NodeId>) {
        let machines = nodes.into_iter().map(Host::Node).collect();
        self.note(None, "healed", |_| vec![("machines", Datum::Places(machines))]);
    }

    pub(crate) fn note_start(&mut self, node: NodeId) {
        let life = self.machines[node].life;
        self.note(Some(Host::Node(node)), "process-started", |_| vec![("life", Datum::Number(life.into()))]);
    }

    pub(crate) fn note_stop(&mut self, node: NodeId, end: End) {
        let place = Some(Host::Node(node));
        let how = match end {
            End::Paused => return self.note(place, "process-paused", |_| Vec::new()),
            End::Killed => "killed",
            End::PowerLost => "power-lost",
            End::Stopped => "stopped",
        };
        self.note(place, "process-ended", |_| vec![("how", Datum::Word(how))]);
    }

    pub(crate) fn note_observation(&mut self, node: NodeId, event: &Observation) {
        let Some(chronicle) = self.chronicle() else { return };
        let (event, fields) = chronicle.observed(event);
        self.note(Some(Host::Node(node)), event, |_| fields);
    }

    /// A node has done something, and may know of newer metadata than anybody before.
    pub(crate) fn note_metadata(&mut self, node: NodeId) {
        let Some(trace) = self.trace.as_mut() else { return };
        let Some(chronicle) = trace.chronicle.as_deref_mut() else { return };
        let Some(process) = &self.machines[node].process else { return };
        let image = process.node.image();
        if image.offset < chronicle.metadata_end {
            return;
        }
        chronicle.metadata_end = image.offset + 1;
        let mut changes = Vec::new();
        for topic in image.topics() {
            for (index, state) in &topic.partitions {
                let name = TopicPartition { topic: topic.name.clone(), partition: *index };
                let known = Known {
                    leader: state.leader,
                    leader_epoch: state.leader_epoch,
                    partition_epoch: state.partition_epoch,
                    isr: state.isr.clone(),
                    elr: state.elr.clone(),
                    replicas: state.replicas.clone(),
                };
                if chronicle.partitions.get(&name) == Some(&known) {
                    continue;
                }
                let leader = known.leader.and_then(|id| chronicle.machine(id)).map(Host::Node);
                changes.push(vec![
                    ("partition", Datum::Text(name.to_string())),
                    ("leader", leader.map_or(Datum::Nothing, Datum::Place)),
                    ("leader_epoch", Datum::Number(known.leader_epoch.into())),
                    ("partition_epoch", Datum::Number(known.partition_epoch.into())),
                    ("isr", chronicle.nodes(&known.isr)),
                    ("elr", chronicle.nodes(&known.elr)),
                    ("replicas", chronicle.nodes(&known.replicas)),
                ]);
                chronicle.partitions.insert(name, known);
            }
        }
        for fields in changes {
            self.note(Some(Host::Node(node)), "partition-changed", |_| fields);
        }
    }

    fn disk_fields(&self, op: &DiskOp) -> Fields {
        let (name, partition, place) = operation(&op.owner);
        let partition = partition.and_then(|id| self.replicas.identified(id));
        let partition = partition.map(|index| self.replicas.partitions()[index].name.to_string());
        vec![
            ("operation", Datum::Word(name)),
            ("partition", partition.map_or(Datum::Nothing, Datum::Text)),
            ("place", maybe(place)),
        ]
    }

    pub(crate) fn note_disk_asked(&mut self, node: NodeId, op: &DiskOp) {
        self.note(Some(Host::Node(node)), "disk-asked", |world| world.disk_fields(op));
    }

    pub(crate) fn note_disk_answered(&mut self, node: NodeId, op: &DiskOp, error: Option<&DiskError>) {
        self.note(Some(Host::Node(node)), "disk-answered", |world| {
            let mut fields = world.disk_fields(op);
            let why = |error: &DiskError| {
                use klamm_core::disk::DiskErrorKind::{Io, NoSpace, NotFound, PermissionDenied};
                Datum::Word(match error.kind {
                    NotFound => "not-found",
                    NoSpace => "no-space",
                    PermissionDenied => "permission-denied",
                    Io => "io",
                })
            };
            fields.push(("error", error.map_or(Datum::Nothing, why)));
            fields
        });
    }

    /// The ends of a packet's way.
    fn ends_of(&mut self, index: usize, direction: Direction) -> (Host, Host) {
        let connection = self.network.connection(index);
        let (caller, node) = (connection.caller.host(), Host::Node(connection.node));
        if direction == Direction::Up { (caller, node) } else { (node, caller) }
    }

    pub(crate) fn note_sent(&mut self, index: usize, direction: Direction, packet: &Packet) {
        if self.chronicle().is_none() {
            return;
        }
        let Some(key) = key_of(index, packet) else { return };
        let Some(said) = words::of(packet, &self.replicas) else { return };
        let (from, to) = self.ends_of(index, direction);
        let chronicle = self.chronicle().expect("just looked at");
        let message = chronicle.messages;
        chronicle.messages += 1;
        chronicle.flights.insert(key, (message, said.api.name()));
        let asked = chronicle.flights.get(&(index, false, key.2)).filter(|_| key.1);
        let answers = asked.map(|(message, _)| *message);
        self.note(Some(from), "message-sent", |_| {
            vec![
                ("message", Datum::Number(message)),
                ("to", Datum::Place(to)),
                ("api", Datum::Word(said.api.name())),
                ("answers", maybe(answers)),
                ("is_error", Datum::Flag(said.is_error)),
                ("is_idle", Datum::Flag(said.is_idle)),
                ("records", Datum::Records(said.touches)),
                ("text", Datum::Text(said.text)),
            ]
        });
    }

    pub(crate) fn note_arrived(&mut self, index: usize, direction: Direction, packet: &Packet) {
        let Some(key) = key_of(index, packet) else { return };
        let Some(chronicle) = self.chronicle() else { return };
        let Some((message, api)) = chronicle.flights.get(&key).copied() else { return };
        if key.1 {
            chronicle.flights.remove(&key);
            chronicle.flights.remove(&(index, false, key.2));
        }
        let (from, to) = self.ends_of(index, direction);
        self.note(Some(to), "message-received", |_| {
            vec![
                ("message", Datum::Number(message)),
                ("from", Datum::Place(from)),
                ("api", Datum::Word(api)),
                ("is_answer", Datum::Flag(key.1)),
            ]
        });
    }

    /// What a client has just done and heard.
    pub(crate) fn note_told(&mut self, client: ClientId) {
        let Some(journal) = self.ledger.journal.as_mut() else { return };
        for told in core::mem::take(journal) {
            let (event, fields) = self.told(told);
            self.note(Some(Host::Client(client)), event, |_| fields);
        }
    }

    fn told(&self, told: Told) -> (&'static str, Fields) {
        let name = |partition: usize| Datum::Text(self.ledger.partitions[partition].name.to_string());
        let of = |id| self.ledger.find(id).map_or(Datum::Nothing, |sent: &Sent| name(sent.partition));
        match told {
            Told::Sent(id, partition) => {
                let is_idempotent = self.ledger.producers[id.producer as usize].idempotent;
                let record = ("record", Datum::Text(id.to_string()));
                let partition = ("partition", name(partition));
                ("record-sent", vec![record, partition, ("is_idempotent", Datum::Flag(is_idempotent))])
            }
            Told::Acknowledged(id, offset) => {
                let record = ("record", Datum::Text(id.to_string()));
                ("record-acknowledged", vec![record, ("partition", of(id)), ("offset", maybe(offset))])
            }
            Told::Refused(id) => {
                ("record-refused", vec![("record", Datum::Text(id.to_string())), ("partition", of(id))])
            }
            Told::Read { partition, record, offset, end } => {
                let start = self.ledger.partitions[partition].start_seen;
                let fields = vec![
                    ("record", Datum::Text(record)),
                    ("partition", name(partition)),
                    ("offset", Datum::Number(offset)),
                    ("end", Datum::Number(end)),
                    ("log_start", Datum::Number(start)),
                ];
                ("record-read", fields)
            }
            Told::Begun { transaction, partitions } => {
                let names =
                    partitions.iter().map(|partition| self.ledger.partitions[*partition].name.to_string());
                let fields = vec![
                    ("transaction", Datum::Text(transaction)),
                    ("partitions", Datum::Texts(names.collect())),
                ];
                ("transaction-begun", fields)
            }
            Told::Ended { transaction, outcome } => {
                let fields =
                    vec![("transaction", Datum::Text(transaction)), ("outcome", Datum::Word(outcome))];
                ("transaction-ended", fields)
            }
        }
    }

    /// The run begins: names its machines.
    pub(crate) fn begin_chronicle(&mut self) {
        if self.chronicle().is_none() || !self.chronicle().expect("just looked at").machines.is_empty() {
            return;
        }
        let machines = self.machines.iter().map(|machine| Machine {
            broker_id: machine.config.node_id,
            is_broker: machine.config.roles.broker,
            is_controller: machine.config.roles.controller,
        });
        let machines = machines.collect();
        self.ledger.journal = Some(Vec::new());
        self.chronicle().expect("just looked at").machines = machines;
    }

    /// The run is over: says what need not be there, and names the clients.
    pub(crate) fn end_chronicle(&mut self) {
        if self.chronicle().is_none() {
            return;
        }
        let mut excused = Vec::new();
        for (producer, facts) in self.ledger.producers.iter().enumerate() {
            for (number, sent) in facts.sent.iter().enumerate() {
                if let Some(why) = self.excuse_for(sent) {
                    let name = self.ledger.partitions[sent.partition].name.to_string();
                    let record = crate::checkers::record_id(producer, number).to_string();
                    excused.push(vec![
                        ("record", Datum::Text(record)),
                        ("partition", Datum::Text(name)),
                        ("why", Datum::Word(why)),
                    ]);
                }
            }
        }
        for fields in excused {
            self.note(None, "record-excused", |_| fields);
        }
        let lost = (0..self.ledger.partitions.len()).filter(|partition| {
            let facts = &self.ledger.partitions[*partition];
            let is_lost = self.ledger.has_lost_transactions(None, &[*partition]);
            let is_in_doubt = is_lost || !self.ledger.ghost_markers.is_empty();
            facts.is_compacted || facts.is_transactional && is_in_doubt
        });
        let lost: Vec<String> =
            lost.map(|partition| self.ledger.partitions[partition].name.to_string()).collect();
        for name in lost {
            self.note(None, "partition-excused", |_| vec![("partition", Datum::Text(name))]);
        }
        let name = |text: String| {
            let word = text.split([' ', ',', ':']).next().unwrap_or_default();
            if word.is_empty() { "client".to_owned() } else { word.to_owned() }
        };
        let clients = self.clients().map(|client| name(client.describe())).collect();
        self.chronicle().expect("just looked at").clients = clients;
    }

    /// Why a record that was acknowledged need not be there.
    fn excuse_for(&self, sent: &Sent) -> Option<&'static str> {
        let facts = &self.ledger.partitions[sent.partition];
        let start = facts.start_seen.max(facts.delete_asked).max(facts.deleted_to);
        let is_there = self.ledger.topics.get(&facts.name.topic);
        let is_gone = is_there.is_some_and(|topic| topic.existence != crate::ledger::Existence::There);
        let is_removed = |offset: Option<i64>| {
            facts.is_compacted || is_gone || start > 0 && offset.is_none_or(|offset| offset < start)
        };
        match sent.fate {
            Fate::Excused => Some("lost"),
            Fate::Acknowledged(_) | Fate::AcknowledgedSomewhere
                if self.ledger.is_damaged(Scope::partition(&facts.name)) =>
            {
                Some("lost")
            }
            Fate::Acknowledged(offset) if is_removed(Some(offset)) => Some("removed"),
            Fate::AcknowledgedSomewhere if is_removed(None) => Some("removed"),
            _ => None,
        }
    }
}
