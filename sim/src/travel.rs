//! Travel: the world of a run at any of its events, looked at from outside.
//!
//! A run is a function of its seed, so to go back is to run it again and to stop earlier. That takes a fraction of a second,
//! and nothing has to be remembered.

mod json;

use core::fmt::Write as _;

use klamm_core::flaw::Flaw;
use klamm_core::types::{Offset, TopicPartition};

use crate::clock::Time;
use crate::network::NodeId;
use crate::run::{Options, events_until, world_after};
use crate::scenario::{Scenario, Staging, world_at};
use crate::world::World;

/// A world that stands still.
#[derive(Clone, Debug)]
pub struct Moment {
    world: World,
}

/// Where two replicas have the same, and where they have not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stretch {
    /// First offset.
    pub from: Offset,
    /// First offset behind it.
    pub to: Offset,
    /// What the one and the other have there; the same text if they have the same.
    pub held: (String, String),
}

impl Stretch {
    /// Whether both have the same.
    pub fn is_same(&self) -> bool {
        self.held.0 == self.held.1
    }
}

/// A point in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Point {
    /// After so many events.
    Event(u64),
    /// After everything that happens up to a time.
    Time(Time),
}

impl Point {
    /// The point of a number of events, or of a time in seconds as traces have it: `5000`, `1.25s`.
    pub fn parse(text: &str) -> Option<Self> {
        let Some(seconds) = text.strip_suffix('s') else { return text.parse().ok().map(Self::Event) };
        let (whole, part) = seconds.split_once('.').unwrap_or((seconds, "0"));
        let nanos = format!("{part:0<9}").parse::<u64>().ok().filter(|_| part.len() <= 9)?;
        // Traces show microseconds: what happens within the one that is named has happened.
        let rest = if part.len() <= 6 { 999 } else { 0 };
        Some(Self::Time(Time(whole.parse::<u64>().ok()?.checked_mul(1_000_000_000)? + nanos + rest)))
    }
}

/// The world of a run at some point, or at its end if that comes first.
pub fn travel(seed: u64, options: &Options, to: Point) -> Moment {
    let events = match to {
        Point::Event(events) => events,
        Point::Time(time) => events_until(seed, options, time),
    };
    Moment { world: world_after(seed, options, events) }
}

/// The same of a scenario.
pub fn travel_in(scenario: &Scenario, seed: u64, flaw: Option<Flaw>, to: Point) -> Moment {
    travel_as(scenario, seed, &Staging { flaw, ..Staging::default() }, to)
}

/// The same of a scenario that is played in a way of its own.
pub fn travel_as(scenario: &Scenario, seed: u64, staging: &Staging, to: Point) -> Moment {
    let play = |events_max, until| world_at(scenario, seed, staging, events_max, until);
    let events = match to {
        Point::Event(events) => events,
        Point::Time(until) => {
            let world = play(u64::MAX, until);
            world.events() - u64::from(world.now() > until)
        }
    };
    Moment { world: play(events.saturating_sub(1), Time(u64::MAX)) }
}

impl Moment {
    /// How many events have happened.
    pub fn events(&self) -> u64 {
        self.world.events()
    }

    /// How many machines there are.
    pub fn machines(&self) -> usize {
        self.world.machines.len()
    }

    /// What machines, replicas and clients are, for people.
    pub fn describe(&mut self) -> String {
        let mut text = format!("event {} at {}\n\n", self.world.events(), self.world.now());
        for (node, machine) in self.world.machines.iter().enumerate() {
            let what = match (machine.is_running(), machine.is_ready(), machine.is_held(self.world.now())) {
                (true, _, true) => "is paused or busy",
                (true, true, _) => "is online",
                (true, false, _) => "is loading its logs",
                (false, ..) if machine.has_power => "is down",
                (false, ..) => "has no power",
            };
            let _ = writeln!(text, "n{node}  {what} (start number {})", machine.life);
        }
        text.push('\n');
        for truth in self.world.replicas.partitions() {
            let _ = writeln!(text, "{}: committed below {}", truth.name, truth.committed_end);
            for (node, log) in truth.logs() {
                let role = match log.leads {
                    Some(epoch) => format!("leader in epoch {epoch}"),
                    None => format!("follower in epoch {}", log.epoch),
                };
                let _ = writeln!(
                    text,
                    "  n{node}  offsets [{}, {})  synced below {}  high watermark {}  {role}",
                    log.start, log.end, log.synced_end, log.high_watermark
                );
            }
        }
        text.push('\n');
        for (place, client) in self.world.clients().enumerate() {
            let _ = writeln!(text, "client {place}: {}", client.describe());
        }
        text
    }

    /// Everything a node knows, as JSON; `None` if there is no such node, or it has no process.
    pub fn node(&self, node: NodeId) -> Option<serde_json::Value> {
        let process = self.world.machines.get(node)?.process.as_ref()?;
        Some(json::of(&process.node))
    }

    /// What two replicas of a partition hold, stretch by stretch; `None` if one of them is not there.
    pub fn compare(&self, name: &TopicPartition, one: NodeId, other: NodeId) -> Option<Vec<Stretch>> {
        let mut truths = self.world.replicas.partitions().iter().filter(|truth| truth.name == *name);
        let (one, other) = truths.next_back().and_then(|truth| Some((truth.log(one)?, truth.log(other)?)))?;
        let held = |log: &crate::replicas::ReplicaLog, offset: Offset| {
            let entry = log.entries_from(offset).next().filter(|entry| entry.base <= offset).copied();
            match entry {
                Some(entry) => (format!("epoch {} crc {:08x}", entry.epoch, entry.crc), entry.end),
                None if offset < log.start => ("removed".to_owned(), log.start),
                None => ("nothing".to_owned(), Offset::MAX),
            }
        };
        let mut stretches: Vec<Stretch> = Vec::new();
        let (mut from, end) = (one.start.min(other.start), one.end.max(other.end));
        while from < end {
            let ((here, here_to), (there, there_to)) = (held(one, from), held(other, from));
            let to = here_to.min(there_to).min(end).max(from + 1);
            let stretch = Stretch { from, to, held: (here, there) };
            // Batches that are the same on both sides are told as one stretch.
            match stretches.last_mut() {
                Some(last) if last.is_same() && stretch.is_same() => {
                    last.to = to;
                    last.held = ("the same".to_owned(), "the same".to_owned());
                }
                _ => stretches.push(stretch),
            }
            from = to;
        }
        Some(stretches)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::run;
    use crate::swarm::Size;

    /// Goal: the world at an event is the one the run goes through. Method: its last event is the run's end.
    #[test]
    fn travelling_to_the_end_is_the_run() {
        let options = Options { size: Size::Many, ..Options::default() };
        let outcome = run(2, &options);
        let mut end = travel(2, &options, Point::Event(outcome.events));
        assert_eq!((end.events(), end.world.digest()), (outcome.events, outcome.digest));
        assert!(end.describe().contains("committed below"));
        let mut middle = travel(2, &options, Point::Event(outcome.events / 2));
        assert_eq!(middle.events(), outcome.events / 2);
        assert_ne!(middle.describe(), end.describe());
        let now = middle.world.now();
        let there = travel(2, &options, Point::parse(&now.to_string()).expect("as traces have it"));
        assert!(there.events() >= middle.events() && there.world.now().0 / 1000 == now.0 / 1000);
        let node = (0..middle.machines()).find_map(|node| middle.node(node)).expect("somebody runs");
        assert!(node["env"]["config"]["node_id"].is_number(), "{}", node["env"]["config"]);
    }

    /// Goal: the same of a scenario. Method: its last event, and one on the way, by number and by time.
    #[test]
    fn travelling_in_a_scenario_is_the_scenario() {
        let scenario = crate::scenario::find("acks-one").expect("a lesson");
        let outcome = crate::scenario::play(&scenario, 1, None, None);
        let at = |point| travel_in(&scenario, 1, None, point);
        assert_eq!(at(Point::Event(outcome.events)).world.digest(), outcome.digest);
        let middle = at(Point::Event(outcome.events / 2));
        assert_eq!(middle.events(), outcome.events / 2);
        let now = middle.world.now().to_string();
        assert!(at(Point::parse(&now).expect("as traces have it")).events() >= middle.events());
    }

    /// Goal: replicas of a healed cluster hold the same; in between, one is behind.
    #[test]
    fn replicas_are_compared_stretch_by_stretch() {
        let options = Options { size: Size::Many, ..Options::default() };
        let events = run(2, &options).events;
        let metadata = TopicPartition { topic: klamm_core::types::METADATA_TOPIC.into(), partition: 0 };
        let pair = |moment: &Moment| {
            let nodes = 0..moment.machines();
            let pairs = nodes.clone().flat_map(|one| nodes.clone().map(move |other| (one, other)));
            let mut pairs = pairs.filter(|(one, other)| one < other);
            pairs.find_map(|(one, other)| moment.compare(&metadata, one, other))
        };
        // A lagging broker may have nothing in common with another node for a while.
        let moments = (2..8).map(|eighths| travel(2, &options, Point::Event(events * eighths / 8)));
        let stretches = moments.filter_map(|moment| pair(&moment)).find(|it| it.iter().any(Stretch::is_same));
        let stretches = stretches.expect("two nodes share a part of the metadata log");
        assert!(stretches.windows(2).all(|pair| pair[0].to == pair[1].from), "{stretches:?}");
    }
}
