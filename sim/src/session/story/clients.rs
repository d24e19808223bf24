//! Steps for the requests and responses of a scenario's clients, and for records in flight.

use klamm_core::sorted::SortedMap;

use super::{Kind, Story, listed};
use crate::clients::record::RecordId;
use crate::network::{Host, PacketName};
use crate::session::state::crcs;
use crate::session::tape::Tape;
use crate::trace::Line;
use crate::world::World;

/// A client at the last observation.
#[derive(Clone, Debug, Default)]
struct Seen {
    /// Its current operation in words; empty if it is idle.
    task: String,
    /// The records of its current operation, if that is a send.
    sending: String,
    /// The records of its last Produce request.
    last_request: String,
    sent: Vec<RecordId>,
    /// How many records it has read, and how many of them before its current operation.
    read: (usize, usize),
}

#[derive(Debug, Default)]
pub(super) struct Clients {
    /// The number of clients in the scenario. The audit adds more.
    pub(super) count: usize,
    seen: SortedMap<usize, Seen>,
    /// The number of named records at the last observation.
    named: usize,
    in_flight: Vec<PacketName>,
}

impl Clients {
    pub(super) fn sent_by(&self, client: usize) -> &[RecordId] {
        self.seen.get(&client).map_or(&[], |seen| &seen.sent)
    }
}

/// The name of a node, or of a client as in the picture.
pub(in crate::session) fn host_name(world: &World, host: Host) -> String {
    match host {
        Host::Node(node) => format!("n{node}"),
        Host::Client(client) if client >= world.client_count() => format!("client {client}"),
        Host::Client(client) => world.card(client).name.split(' ').next().unwrap_or_default().to_owned(),
    }
}

impl Story {
    /// Adds steps for operations that clients have begun. Returns whether a client sends new records.
    pub(super) fn watch_requests(&mut self, world: &World, tape: &Tape, lines: &[Line]) -> bool {
        let named = &tape.named[core::mem::replace(&mut self.clients.named, tape.named.len())..];
        let actors =
            (0..self.clients.count).filter_map(|client| Some((client, world.client(client).actor()?)));
        // A script line and a manual action both name the sender before anything else.
        let sender = lines.iter().rev().filter(|line| line.node.is_none()).find_map(|line| {
            let mut words = line.text.split(' ');
            words.find_map(|word| {
                actors.clone().find(|(_, actor)| actor.name() == word).map(|(client, _)| client)
            })
        });
        for (client, _) in actors.clone() {
            let card = world.card(client);
            let mut seen = self.clients.seen.remove(&client).unwrap_or_default();
            if sender == Some(client) && !named.is_empty() {
                seen.sent.extend(named);
                seen.sending = listed(&named.iter().map(|id| tape.label(*id)).collect::<Vec<_>>());
                self.add(
                    Kind::Client,
                    &format!("send {}", seen.sending),
                    format!("{} sends {}", card.name, seen.sending),
                );
            } else if seen.task.is_empty() && !card.task.is_empty() {
                let task = if card.task == "reads" { "polls for records" } else { &card.task };
                self.add(Kind::Client, &format!("task {client}"), format!("{} {task}", card.name));
            }
            if seen.task.is_empty() && !card.task.is_empty() {
                seen.task = card.task;
            }
            self.clients.seen.insert(client, seen);
        }
        !named.is_empty()
    }

    /// Adds steps for records that clients have read, and for operations that have ended.
    pub(super) fn watch_responses(&mut self, world: &World, tape: &Tape) {
        for client in 0..self.clients.count {
            let Some(actor) = world.client(client).actor() else { continue };
            let (card, key) = (world.card(client), format!("task {client}"));
            let (name, mut seen) = (&card.name, self.clients.seen.remove(&client).unwrap_or_default());
            let read: Vec<String> = actor.all_read().skip(seen.read.0).map(|id| tape.label(*id)).collect();
            if !read.is_empty() {
                seen.read.0 += read.len();
                self.add(Kind::Client, "", format!("{name} reads {}", listed(&read)));
            }
            if card.task.is_empty() && !(seen.task.is_empty() && seen.sending.is_empty()) {
                let (task, sending) = (core::mem::take(&mut seen.task), core::mem::take(&mut seen.sending));
                let has_read = core::mem::replace(&mut seen.read.1, seen.read.0) < seen.read.0;
                let caption = match (card.heard.as_str(), sending.is_empty()) {
                    ("", _) => None,
                    ("NONE", false) if card.kind.contains("acks=0") => None,
                    ("NONE", false) => Some(format!("{name} receives the acknowledgement for {sending}")),
                    ("nothing", false) => Some(format!("{name} receives no response for {sending}")),
                    (error, false) => Some(format!("{name} receives {error} for {sending}")),
                    ("NONE", true) if has_read => None,
                    ("NONE", true) if task.starts_with("reads") => {
                        Some(format!("{name} receives no new records"))
                    }
                    ("NONE", true) => Some(format!("{name} {task}: success")),
                    ("nothing", true) => Some(format!("{name} {task}: no response")),
                    (error, true) => Some(format!("{name} {task}: {error}")),
                };
                caption.into_iter().for_each(|caption| self.add(Kind::Client, &key, caption));
                // The client's next operation must not replace the result of this one.
                self.steps
                    .last_mut()
                    .filter(|last| last.key == key)
                    .into_iter()
                    .for_each(|last| last.key.clear());
            }
            self.clients.seen.insert(client, seen);
        }
    }

    /// Adds steps for new messages that carry named records.
    pub(super) fn watch_messages(&mut self, world: &World, tape: &Tape) {
        if tape.named.is_empty() {
            return;
        }
        let known = core::mem::take(&mut self.clients.in_flight);
        for message in world.network.under_way() {
            self.clients.in_flight.push(message.name);
            if known.contains(&message.name) {
                continue;
            }
            let names: Vec<String> =
                crcs(message.packet).into_iter().flat_map(|crc| tape.script_names(crc)).collect();
            if names.is_empty() {
                continue;
            }
            let (what, from, to) =
                (listed(&names), host_name(world, message.from), host_name(world, message.to));
            match (message.from, message.to) {
                (Host::Client(client), _) => {
                    let (key, mut again) = (format!("send {what}"), "");
                    if let Some(seen) = self.clients.seen.get_mut(&client) {
                        if core::mem::replace(&mut seen.last_request, what.clone()) == what {
                            again = " again";
                        }
                        // A retry names its records only here.
                        if seen.sending.is_empty() && !seen.task.is_empty() {
                            seen.sending.clone_from(&what);
                            self.steps.pop_if(|last| last.key == format!("task {client}"));
                        }
                    }
                    self.add(Kind::Client, &key, format!("{from} sends {what} to {to}{again}"));
                }
                (_, Host::Node(_)) => {
                    self.add_about(Kind::Cluster, &format!("fetch {what}"), to, |nodes, s| {
                        format!("{nodes} fetch{} {what} from {from}", if s.is_empty() { "" } else { "es" })
                    })
                }
                (_, Host::Client(client)) if client < self.clients.count => {
                    self.add(
                        Kind::Client,
                        &format!("task {client}"),
                        format!("{to} fetches {what} from {from}"),
                    );
                }
                _ => {}
            }
        }
    }
}
