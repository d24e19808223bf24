//! A run as a diagram of space and time: what matters in it, and how much.

use klamm_reports::scene::{Happening, Host, Life, Scene, Tone, What};
use klamm_sim::film::{self, Film, Message};
use klamm_sim::trace::{Line, Trace};
use klamm_sim::{faults, network};
use klamm_wire::ApiKey;

use super::explain;

/// What decides how much something matters.
struct Weights<'a> {
    film: &'a Film,
    /// The partition that is broken.
    focus: Option<String>,
    /// When the record that is broken was sent, as far as anybody knows. What happened before may be its fate less often.
    since: u64,
    /// When everything was healed in a run that holds: what follows is the audit.
    healed: u64,
}

/// The hosts of a run, and everything that has happened between them.
pub(super) fn of(trace: &Trace, film: &Film) -> Scene {
    let carriers = film.messages.iter().filter(|message| film.carries_focus(message));
    let healings = trace.lines().filter(|line| line.text == "** everything is healed");
    let weights = Weights {
        film,
        focus: film.focus.as_ref().map(|(partition, _)| partition.to_string()),
        since: carriers.map(|message| message.sent.0).min().unwrap_or(0),
        healed: match film.violations.as_slice() {
            [] => {
                let lost = film.losses.first().map_or(0, |lost| lost.time.0);
                healings.map(|line| line.time.0.max(lost)).min().unwrap_or(u64::MAX)
            }
            _ => u64::MAX,
        },
    };
    let mut happenings: Vec<Happening> = trace.lines().filter_map(|line| weights.change(line)).collect();
    happenings.extend(film.messages.iter().map(|message| weights.sent(message)));
    happenings.extend(isr_changes(film));
    // What a node has done stands before what was sent at the same moment.
    happenings.sort_by_key(|happening| happening.time);
    Scene { hosts: hosts(trace, film), happenings }
}

/// Changes of the ISR of the partition in focus. No node reports a shrinking ISR, so they are taken from the samples.
fn isr_changes(film: &Film) -> Vec<Happening> {
    let Some((partition, _)) = &film.focus else { return Vec::new() };
    let changes = explain::isr_changes(film, partition).into_iter().skip(1);
    let happening = |(time, isr): (u64, Vec<usize>)| {
        let text = format!("the ISR of {partition} is now {}", explain::names(&isr));
        Happening { time, what: What::Step, text, weight: 88 }
    };
    changes.map(happening).collect()
}

fn hosts(trace: &Trace, film: &Film) -> Vec<Host> {
    let life = |life: film::Life| match life {
        film::Life::Down => Life::Down,
        film::Life::Loading => Life::Loading,
        film::Life::Serving => Life::Serving,
    };
    let machines = film.machines.iter().enumerate().map(|(node, (_, role))| Host {
        name: format!("n{node}"),
        role: (*role).to_owned(),
        is_node: true,
        lives: film
            .lives
            .iter()
            .filter(|(_, of, _)| *of == node)
            .map(|(time, _, what)| (time.0, life(*what)))
            .collect(),
    });
    let clients = film.clients.iter().map(|name| match process_lives(trace, name) {
        lives if lives.is_empty() => Host {
            name: name.clone(),
            role: "client".to_owned(),
            is_node: false,
            lives: vec![(0, Life::Serving)],
        },
        lives => Host { name: name.clone(), role: "process".to_owned(), is_node: false, lives },
    });
    machines.chain(clients).collect()
}

/// When a process of the workload has started and ended. Empty for any other client.
fn process_lives(trace: &Trace, name: &str) -> Vec<(u64, Life)> {
    let prefix = format!(">> {name} ");
    let life = |line: &Line| match line.text.strip_prefix(&prefix)? {
        "starts" => Some((line.time.0, Life::Serving)),
        text => {
            (text.starts_with("is killed") || text.starts_with("halts")).then_some((line.time.0, Life::Down))
        }
    };
    trace.lines().filter_map(life).collect()
}

impl Weights<'_> {
    fn sent(&self, message: &Message) -> Happening {
        let film = self.film;
        let host = |host: network::Host| match host {
            network::Host::Node(node) => node,
            network::Host::Client(client) => film.machines.len() + client,
        };
        let carries = film.carries_focus(message);
        let tone = match (message.is_error, carries) {
            (true, _) => Tone::Error,
            (false, true) => Tone::Carries,
            (false, false) => Tone::Plain,
        };
        let arrived = message.arrived.map(|time| time.0);
        let is_audit = message.sent.0 > self.healed;
        Happening {
            time: message.sent.0,
            what: What::Message { from: host(message.from), to: host(message.to), arrived, tone },
            text: message.text.clone(),
            weight: if is_audit { 0 } else { self.of_message(message, carries) },
        }
    }

    fn of_message(&self, message: &Message, carries: bool) -> u32 {
        let film = self.film;
        let is_lost = u32::from(message.arrived.is_none());
        let is_read = message.api == ApiKey::Fetch && matches!(message.to, network::Host::Client(_));
        match message.api {
            // Who only reads it changes nothing.
            _ if carries && is_read => 45,
            _ if carries => 100,
            _ if message.is_idle => 0,
            ApiKey::Produce if film.touches_focus(message) => 40 + 30 * is_lost,
            ApiKey::Fetch if film.touches_focus(message) && message.is_answer => 35 + 10 * is_lost,
            _ if film.touches_focus(message) => 8,
            _ if message.is_error => 12,
            ApiKey::Produce => 10,
            ApiKey::Vote | ApiKey::BeginQuorumEpoch | ApiKey::AlterPartition | ApiKey::EndTxn => 9,
            ApiKey::WriteTxnMarkers | ApiKey::AddPartitionsToTxn | ApiKey::TxnOffsetCommit => 9,
            ApiKey::JoinGroup | ApiKey::SyncGroup | ApiKey::OffsetCommit => 4,
            _ => 1,
        }
    }

    /// What a line of the trace says.
    fn change(&self, line: &Line) -> Option<Happening> {
        let time = line.time.0;
        let early = |weight: u32, before: u32| if time < self.since { before } else { weight };
        let (what, text, weight) = match (line.node, &line.state) {
            (None, _) if line.text.starts_with(">> ") => {
                let (name, text) = line.text[3..].split_once(' ')?;
                let client = self.film.clients.iter().rposition(|client| client == name)?;
                let is_judged = self.film.violations.first().is_none_or(|it| it.is_of_workload());
                let weight = if is_about_life(text) {
                    82
                } else if is_judged {
                    75
                } else {
                    10
                };
                (What::Change(self.film.machines.len() + client), text.to_owned(), weight)
            }
            (None, _) => {
                let (marker, text) = line.text.split_once(' ')?;
                // What became of records is told below the picture, and other clusters are in the trace.
                if marker == "==" || marker == "++" {
                    return None;
                }
                let (what, weight) = match marker {
                    "!!" => (What::Verdict, 1_000),
                    "--" => (What::Step, 90),
                    _ if is_about_a_connection(text) => (What::Fault, 9),
                    _ => (What::Fault, early(70, 30)),
                };
                (what, text.to_owned(), weight)
            }
            (Some(node), Some(state)) => {
                let role = match (state.leads, state.epoch) {
                    (_, ..0) => String::new(),
                    (true, epoch) => format!(", leader in epoch {epoch}"),
                    (false, epoch) => format!(", follower in epoch {epoch}"),
                };
                let text = format!(
                    "{} {} (end {}, high watermark {}{role})",
                    state.partition, line.text, state.end, state.high_watermark
                );
                let weight = match &self.focus {
                    Some(focus) if *focus == state.partition => early(85, 50),
                    _ if state.partition.starts_with("__") => 3,
                    _ => 11,
                };
                (What::Change(node), text, weight)
            }
            (Some(node), None) => {
                let weight = if is_about_life(&line.text) { early(82, 25) } else { 7 };
                (What::Change(node), line.text.clone(), weight)
            }
        };
        Some(Happening { time, what, text, weight: if time > self.healed { 0 } else { weight } })
    }
}

/// Whether a strike has hit single connections only: there are hundreds, and clients go on.
pub(super) fn is_about_a_connection(text: &str) -> bool {
    let kind =
        text.split_once(':').and_then(|(name, _)| faults::find(name)).map(|place| &faults::TABLE[place]);
    kind.is_some_and(|kind| kind.letter == 'N' && kind.machines == 1)
}

/// Whether a process begins, ends, or has lost something.
fn is_about_life(text: &str) -> bool {
    ["starts", "is online", "is killed", "loses power", "halts", "panics"]
        .iter()
        .any(|word| text.starts_with(word))
}
