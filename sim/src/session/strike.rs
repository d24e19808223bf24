//! What somebody who looks on does to a world.

use core::fmt;

use klamm_wire::ApiKey;

use super::tape::Tape;
use crate::network::{Direction, Host, NodeId, PacketName};
use crate::scenario;
use crate::world::{PacketRule, World};

/// One thing that is done by hand. Its text form is what stands in links and files: `kill n0`, `lose 12.up.5`, `send p`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Strike {
    /// Something is done to a machine.
    Machine(Deed, NodeId),
    /// Something is done to a message that is under way.
    Message(Hold, PacketName),
    /// The next message of a kind is lost or held back, whenever it is sent.
    Next(Box<Next>),
    /// All that is held back goes on, and nothing is waited for any more.
    ReleaseAll,
    /// A client of a scenario sends a record.
    Send(String),
    /// A client of a scenario reads a record.
    Read(String),
}

/// A message that is still to come. Machines and clients by their names, or `all` machines, or all `clients`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Next {
    /// It never arrives; otherwise it waits, with everything behind it.
    pub loses: bool,
    /// It answers.
    pub is_answer: bool,
    /// What it is about.
    pub api: ApiKey,
    /// Who sends it.
    pub from: String,
    /// To whom.
    pub to: String,
}

/// What is done to a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deed {
    /// The process is killed and stays down.
    Kill,
    /// The power goes, and with it what was not synced.
    PowerOff,
    /// It starts again.
    Start,
    /// The process stands still.
    Pause,
    /// It goes on.
    Resume,
    /// No other machine hears it; clients do.
    CutOff,
    /// They hear it again.
    Reconnect,
    /// Its disk is full.
    FillDisk,
    /// There is room again.
    FreeDisk,
}

/// What is done to a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hold {
    /// It never arrives, and both ends learn that their connection is gone.
    Lose,
    /// It waits with everything behind it.
    Hold,
    /// It goes on.
    Release,
}

const DEEDS: [(Deed, &str); 9] = [
    (Deed::Kill, "kill"),
    (Deed::PowerOff, "power-off"),
    (Deed::Start, "start"),
    (Deed::Pause, "pause"),
    (Deed::Resume, "resume"),
    (Deed::CutOff, "cut-off"),
    (Deed::Reconnect, "reconnect"),
    (Deed::FillDisk, "fill-disk"),
    (Deed::FreeDisk, "free-disk"),
];
const HOLDS: [(Hold, &str); 3] = [(Hold::Lose, "lose"), (Hold::Hold, "hold"), (Hold::Release, "release")];

impl fmt::Display for Strike {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Machine(deed, node) => {
                let word = DEEDS.iter().find(|(known, _)| known == deed).expect("all of them stand there").1;
                write!(f, "{word} n{node}")
            }
            Self::Message(hold, PacketName { connection, direction, sequence }) => {
                let word = HOLDS.iter().find(|(known, _)| known == hold).expect("all of them stand there").1;
                let way = if *direction == Direction::Up { "up" } else { "down" };
                write!(f, "{word} {connection}.{way}.{sequence}")
            }
            Self::Next(next) => {
                let Next { loses, is_answer, api, from, to } = &**next;
                let (word, kind) =
                    (if *loses { "lose" } else { "hold" }, if *is_answer { "answer" } else { "request" });
                write!(f, "{word} {kind} {} from {from} to {to}", api.name())
            }
            Self::ReleaseAll => f.write_str("release"),
            Self::Send(client) => write!(f, "send {client}"),
            Self::Read(client) => write!(f, "read {client}"),
        }
    }
}

impl Strike {
    /// Reads what [`Display`](fmt::Display) wrote.
    ///
    /// # Errors
    /// In a sentence, what could stand there.
    pub fn parse(text: &str) -> Result<Self, String> {
        let (word, rest) = text.split_once(' ').unwrap_or((text, ""));
        let whom = || {
            (!rest.is_empty()).then(|| rest.to_owned()).ok_or(format!("{text:?} needs the name of a client"))
        };
        if let Some((deed, _)) = DEEDS.iter().find(|(_, known)| *known == word) {
            let node = rest.strip_prefix('n').and_then(|number| number.parse().ok());
            return Ok(Self::Machine(
                *deed,
                node.ok_or(format!("unknown node {rest:?}: nodes are named n0, n1, ..."))?,
            ));
        }
        if text == "release" {
            return Ok(Self::ReleaseAll);
        }
        if matches!(word, "lose" | "hold") && (rest.starts_with("request") || rest.starts_with("answer")) {
            return Next::parse(word == "lose", rest).map(|next| Self::Next(Box::new(next)));
        }
        if let Some((hold, _)) = HOLDS.iter().find(|(_, known)| *known == word) {
            return Ok(Self::Message(*hold, packet(rest).ok_or(format!("invalid message id {rest:?}"))?));
        }
        match word {
            "send" => whom().map(Self::Send),
            "read" => whom().map(Self::Read),
            _ => {
                let known = DEEDS.iter().map(|(_, word)| *word).chain(HOLDS.iter().map(|(_, word)| *word));
                let known: Vec<&str> = known.chain(["send", "read"]).collect();
                Err(format!("unknown action {word:?}; the actions are {}", known.join(", ")))
            }
        }
    }

    /// Does it, and writes into the trace what has come of it.
    pub(super) fn hit(&self, world: &mut World, tape: &mut Tape) {
        world.note_by_hand(&self.to_string());
        let told = match self {
            Self::Machine(deed, node) if *node < world.machines.len() => deed_done(world, *deed, *node),
            Self::Machine(_, node) => Err(format!("there is no node n{node}")),
            Self::Message(hold, name) => message_hit(world, tape, *hold, name),
            Self::Next(next) => next.wait(world).map(|()| next.to_words()),
            Self::ReleaseAll => {
                world.release();
                Ok("all held messages are released".to_owned())
            }
            Self::Send(client) => scenario::send_by_hand(world, client).map(|id| {
                let label = tape.name_by_hand(id);
                format!("{client} sends {label}")
            }),
            Self::Read(client) => scenario::read_by_hand(world, client).map(|()| format!("{client} reads")),
        };
        let text = told.unwrap_or_else(|why| format!("No effect: \u{201c}{self}\u{201d}: {why}"));
        tape.actions.push(text.clone());
        world.tell(|| format!("** {text}"));
    }
}

impl Next {
    /// `answer Produce from n0 to p`
    fn parse(loses: bool, text: &str) -> Result<Self, String> {
        let words: Vec<&str> = text.split_whitespace().collect();
        let [kind @ ("request" | "answer"), api, "from", from, "to", to] = words[..] else {
            return Err(format!("invalid message {text:?}: write it like \"request Produce from p to n0\""));
        };
        let found = ApiKey::ALL.iter().find(|known| known.name() == api).copied();
        let names = || ApiKey::ALL.iter().map(|api| api.name());
        let api = found.ok_or_else(|| scenario::unknown("API", api, names()))?;
        Ok(Self { loses, is_answer: kind == "answer", api, from: from.to_owned(), to: to.to_owned() })
    }

    fn to_words(&self) -> String {
        let Self { loses, is_answer, api, from, to } = self;
        let (kind, fate) =
            (if *is_answer { "response" } else { "request" }, if *loses { "dropped" } else { "held" });
        format!("the next {} {kind} from {from} to {to} will be {fate}", api.name())
    }

    fn wait(&self, world: &mut World) -> Result<(), String> {
        let host = |name: &String| {
            match name.as_str() {
                "all" => return Ok((0..world.machines.len()).map(Host::Node).collect()),
                "clients" => return Ok((0..world.client_count()).map(Host::Client).collect()),
                _ => {}
            }
            let node = name.strip_prefix('n').and_then(|number| number.parse().ok());
            if let Some(node) = node.filter(|node| *node < world.machines.len()) {
                return Ok(vec![Host::Node(node)]);
            }
            let is_called =
                |client: &usize| world.client(*client).actor().is_some_and(|it| it.is_called(name));
            let client = (0..world.client_count()).find(is_called);
            client
                .map(|client| vec![Host::Client(client)])
                .ok_or(format!("there is no node or client {name}"))
        };
        let (from, to) = (host(&self.from)?, host(&self.to)?);
        let Self { loses, is_answer, api, .. } = *self;
        world.listen().rules.push(PacketRule { api, is_answer, from, to, loses, left: 1 });
        Ok(())
    }
}

fn packet(text: &str) -> Option<PacketName> {
    let mut parts = text.split('.');
    let connection = parts.next()?.parse().ok()?;
    let direction = match parts.next()? {
        "up" => Direction::Up,
        "down" => Direction::Down,
        _ => return None,
    };
    let sequence = parts.next()?.parse().ok()?;
    parts.next().is_none().then_some(PacketName { connection, direction, sequence })
}

fn deed_done(world: &mut World, deed: Deed, node: NodeId) -> Result<String, String> {
    let runs = world.machines[node].is_running();
    match deed {
        Deed::Kill | Deed::PowerOff | Deed::Pause if !runs => return Err(format!("n{node} is down")),
        Deed::Start if runs => return Err(format!("n{node} is already running")),
        _ => {}
    }
    Ok(match deed {
        Deed::Kill => {
            world.crash(node);
            world.machines[node].held_down = true;
            format!("n{node} is killed")
        }
        Deed::PowerOff => {
            world.lose_power(node);
            world.machines[node].held_down = true;
            format!("n{node} loses power")
        }
        Deed::Start => {
            world.machines[node].held_down = false;
            world.start(node);
            format!("n{node} is started")
        }
        Deed::Pause => {
            world.pause(node, crate::clock::Time(u64::MAX));
            format!("n{node} is paused")
        }
        Deed::Resume => {
            world.wake_up(node);
            format!("n{node} resumes")
        }
        Deed::CutOff => {
            world.cut_off_by_hand(node);
            format!("n{node} is partitioned from the other nodes")
        }
        Deed::Reconnect => {
            world.reconnect_by_hand(node);
            format!("n{node} is reconnected")
        }
        Deed::FillDisk => {
            world.machines[node].disk.limit_space(None, Some(0));
            format!("the disk of n{node} is full")
        }
        Deed::FreeDisk => {
            world.machines[node].disk.limit_space(None, None);
            format!("the disk of n{node} has free space again")
        }
    })
}

fn message_hit(world: &mut World, tape: &Tape, hold: Hold, name: &PacketName) -> Result<String, String> {
    let said = super::state::message_text(world, tape, name).ok_or("the message is no longer in flight")?;
    let is_done = match hold {
        Hold::Lose => world.lose_by_hand(name),
        Hold::Hold => world.hold_by_hand(name),
        Hold::Release => world.release_by_hand(name),
    };
    let word = match hold {
        Hold::Lose => "dropped",
        Hold::Hold => "held",
        Hold::Release => "released",
    };
    if is_done { Ok(format!("{said} {word}")) } else { Err("the message is no longer in flight".to_owned()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_done_by_hand_is_read_back_as_it_was_written() {
        for text in [
            "kill n0",
            "free-disk n12",
            "lose 12.up.5",
            "release 0.down.0",
            "release",
            "send p",
            "read c",
            "lose answer Produce from n0 to p",
        ] {
            assert_eq!(Strike::parse(text).map(|strike| strike.to_string()).as_deref(), Ok(text));
        }
        for text in [
            "",
            "kill",
            "kill 0",
            "lose 1.up",
            "lose 1.side.2",
            "lose 1.up.2.3",
            "lose answer Eat from a to b",
            "hold request Fetch",
            "send",
            "eat n0",
        ] {
            assert!(Strike::parse(text).is_err(), "{text}");
        }
    }
}
