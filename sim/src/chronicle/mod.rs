//! A chronicle: everything that happens in a run, as data.
//!
//! Each [`Entry`] has a time, a place, a name and fields, and `schema` says which there are. Whoever writes a run down for another
//! program reads a chronicle (see [`export`](crate::export)), never the sentences that are meant for people.
//!
//! Nobody pays for it who does not ask: a run is done again to be written down, and ends with the digest it had.

mod disk;
mod noted;
mod observed;
mod schema;

use core::fmt::Write as _;

use klamm_core::sorted::SortedMap;
use klamm_core::types::{BrokerId, LeaderEpoch, Offset, TopicPartition};

use crate::clock::Time;
use crate::film::Touch;
use crate::json::quoted;
use crate::network::{Host, NodeId};

pub use schema::{FORMAT, Kind, Type, VERSION, kinds, schema};

/// What a field holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Datum {
    /// Nothing: there is none, or it is not known.
    Nothing,
    /// Yes or no.
    Flag(bool),
    /// Offsets, epochs, counts, nanoseconds.
    Number(i64),
    /// One of a few words.
    Word(&'static str),
    /// Names and sentences.
    Text(String),
    /// A machine or a client.
    Place(Host),
    /// Several of them.
    Places(Vec<Host>),
    /// Several names.
    Texts(Vec<String>),
    /// What a message says about partitions.
    Records(Vec<Touch>),
}

/// Fields by name, in the order in which they are told.
pub type Fields = Vec<(&'static str, Datum)>;

/// One thing that has happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// When.
    pub time: Time,
    /// Where; `None` for the whole world.
    pub place: Option<Host>,
    /// What.
    pub event: &'static str,
    /// More about it.
    pub fields: Fields,
}

/// What a machine is called, everywhere: `n0`, `n1` and so on. Clients are `c0`, `c1` and so on.
pub fn name_of(host: Host) -> String {
    match host {
        Host::Node(node) => format!("n{node}"),
        Host::Client(client) => format!("c{client}"),
    }
}

impl Datum {
    fn write(&self, json: &mut String) {
        let _ = match self {
            Self::Nothing => write!(json, "null"),
            Self::Flag(flag) => write!(json, "{flag}"),
            Self::Number(number) => write!(json, "{number}"),
            Self::Word(word) => write!(json, "\"{word}\""),
            Self::Text(text) => write!(json, "{}", quoted(text)),
            Self::Place(host) => write!(json, "\"{}\"", name_of(*host)),
            Self::Places(hosts) => {
                let names = hosts.iter().map(|host| format!("\"{}\"", name_of(*host)));
                write!(json, "[{}]", names.collect::<Vec<_>>().join(","))
            }
            Self::Texts(texts) => {
                write!(json, "[{}]", texts.iter().map(|text| quoted(text)).collect::<Vec<_>>().join(","))
            }
            Self::Records(touches) => {
                let touch = |Touch { partition, records }: &Touch| {
                    let name = quoted(&partition.to_string());
                    match records {
                        Some((from, to)) => format!("{{\"partition\":{name},\"from\":{from},\"to\":{to}}}"),
                        None => format!("{{\"partition\":{name}}}"),
                    }
                };
                write!(json, "[{}]", touches.iter().map(touch).collect::<Vec<_>>().join(","))
            }
        };
    }
}

impl Entry {
    /// A field, if it is told.
    pub fn get(&self, name: &str) -> Option<&Datum> {
        self.fields.iter().find(|(field, _)| *field == name).map(|(_, datum)| datum)
    }

    /// A number.
    pub fn number(&self, name: &str) -> Option<i64> {
        if let Some(Datum::Number(number)) = self.get(name) { Some(*number) } else { None }
    }

    /// A word or a text; empty if there is none.
    pub fn text(&self, name: &str) -> &str {
        match self.get(name) {
            Some(Datum::Word(word)) => word,
            Some(Datum::Text(text)) => text,
            _ => "",
        }
    }

    /// Whether something is so.
    pub fn is(&self, name: &str) -> bool {
        self.get(name) == Some(&Datum::Flag(true))
    }

    /// A machine or a client.
    pub fn host(&self, name: &str) -> Option<Host> {
        if let Some(Datum::Place(host)) = self.get(name) { Some(*host) } else { None }
    }

    /// Several of them.
    pub fn hosts(&self, name: &str) -> &[Host] {
        if let Some(Datum::Places(hosts)) = self.get(name) { hosts } else { &[] }
    }

    /// The entry as a JSON object, without a line's end.
    pub fn json(&self) -> String {
        let mut json = format!("{{\"ns\":{}", self.time.0);
        if let Some(host) = self.place {
            let _ = write!(json, ",\"on\":\"{}\"", name_of(host));
        }
        let _ = write!(json, ",\"event\":\"{}\"", self.event);
        for (name, datum) in &self.fields {
            let _ = write!(json, ",\"{name}\":");
            datum.write(&mut json);
        }
        json.push('}');
        json
    }
}

/// A packet's connection, its way, and its correlation id.
type Key = (usize, bool, i32);

/// What the metadata say about a partition, as far as it is told.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Known {
    leader: Option<BrokerId>,
    leader_epoch: LeaderEpoch,
    partition_epoch: i32,
    isr: Vec<BrokerId>,
    elr: Vec<BrokerId>,
    replicas: Vec<BrokerId>,
}

/// A machine of the world.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Machine {
    /// Its `node.id`, by which brokers name each other.
    pub broker_id: BrokerId,
    /// Whether it serves clients.
    pub is_broker: bool,
    /// Whether it may lead the metadata quorum.
    pub is_controller: bool,
}

/// A chronicle.
#[derive(Clone, Debug, Default)]
pub struct Chronicle {
    /// In the order in which things have happened.
    pub entries: Vec<Entry>,
    /// By number: the first one is `n0`.
    pub machines: Vec<Machine>,
    /// What each client is: the first one is `c0`.
    pub clients: Vec<String>,
    /// How many messages were sent.
    messages: i64,
    /// Messages under way, by number, with the API.
    flights: SortedMap<Key, (i64, &'static str)>,
    /// How much of the metadata log is told.
    metadata_end: Offset,
    partitions: SortedMap<TopicPartition, Known>,
}

impl Chronicle {
    /// Who is meant by a broker's id; itself if there is no such machine.
    fn machine(&self, id: BrokerId) -> Option<NodeId> {
        self.machines.iter().position(|machine| machine.broker_id == id)
    }

    /// The first line: what this is, and who is in it.
    pub fn heading(&self, about: &str) -> String {
        let machines = self.machines.iter().enumerate().map(|(node, machine)| {
            let roles = [(machine.is_broker, "\"broker\""), (machine.is_controller, "\"controller\"")];
            let roles: Vec<&str> = roles.into_iter().filter(|(is, _)| *is).map(|(_, role)| role).collect();
            format!(
                "{{\"name\":\"n{node}\",\"broker_id\":{},\"roles\":[{}]}}",
                machine.broker_id,
                roles.join(",")
            )
        });
        let clients = self.clients.iter().enumerate();
        let clients =
            clients.map(|(client, what)| format!("{{\"name\":\"c{client}\",\"is\":{}}}", quoted(what)));
        format!(
            "{{\"format\":\"{FORMAT}\",\"version\":{VERSION},\"klamm\":\"{}\",\"commit\":{},\"run\":{},\"machines\":[{}],\"clients\":[{}]}}\n",
            env!("CARGO_PKG_VERSION"),
            crate::commit::get().map_or("null".to_owned(), quoted),
            quoted(about),
            machines.collect::<Vec<_>>().join(","),
            clients.collect::<Vec<_>>().join(",")
        )
    }
}
