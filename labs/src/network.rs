//! What happens to messages between nodes. Clients and services are always reached.

use klamm_common::rng::Rng;
use serde_json::{Value, json};

use crate::Ms;
use crate::plan::{Plan, stream};
use crate::run::Fate;

/// What can happen to the network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Kind {
    /// Some nodes are cut off from the others.
    Partition,
    /// Some messages never arrive.
    Loss,
    /// Some messages take long, and are overtaken.
    Delay,
    /// Some messages arrive twice.
    Duplicate,
}

impl Kind {
    /// All of them.
    pub const ALL: [Self; 4] = [Self::Partition, Self::Loss, Self::Delay, Self::Duplicate];

    /// The word on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Partition => "partition",
            Self::Loss => "loss",
            Self::Delay => "delay",
            Self::Duplicate => "duplicate",
        }
    }

    /// The fault of that name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }
}

/// Something that happens to the network for a while.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// What.
    pub kind: Kind,
    /// Since when.
    pub from: Ms,
    /// Until when, exclusive.
    pub until: Ms,
    /// Of a partition, the nodes on one side, from 0.
    pub side: Vec<usize>,
}

/// A seed without faults shows mistakes of another kind: one in four.
const CALM: u64 = 4;
/// Of a hundred messages, so many are hit by a fault that hits some.
const HIT: u64 = 40;

impl Fault {
    /// Faults within this time.
    pub(crate) fn draw(rng: &mut Rng, nodes: usize, end: Ms) -> Vec<Self> {
        if rng.below(CALM) == 0 {
            return Vec::new();
        }
        let count = 1 + rng.below(3);
        let draw = |_| {
            let kind = Kind::ALL[usize::try_from(rng.below(4)).expect("small")];
            let from = rng.below(end);
            let until = from + 30 + rng.below(end);
            // Never nobody, never all.
            let split = 1 + rng.below((1 << nodes.max(2)) - 2);
            let side = (0..nodes).filter(|node| kind == Kind::Partition && split >> node & 1 == 1).collect();
            Self { kind, from, until, side }
        };
        (0..count).map(draw).collect()
    }

    fn strikes(&self, now: Ms) -> bool {
        (self.from..self.until).contains(&now)
    }

    /// What happens, in words.
    pub fn text(&self) -> String {
        let Self { kind, from, until, side } = self;
        let what = match kind {
            Kind::Partition => {
                let side: Vec<String> = side.iter().map(|node| format!("n{}", node + 1)).collect();
                let verb = if side.len() == 1 { "is" } else { "are" };
                format!("{} {verb} partitioned from the other nodes", side.join(" and "))
            }
            Kind::Loss => "some messages between nodes are lost".to_owned(),
            Kind::Delay => "some messages between nodes are delayed".to_owned(),
            Kind::Duplicate => "some messages between nodes are duplicated".to_owned(),
        };
        format!("{what} from {from} to {until} ms")
    }

    pub(crate) fn json(&self) -> Value {
        let Self { kind, from, until, side } = self;
        let mut json = json!({ "fault": kind.name(), "from_ms": from, "until_ms": until });
        if *kind == Kind::Partition {
            json["nodes"] = side.iter().map(|node| format!("n{}", node + 1)).collect();
        }
        json
    }
}

/// What becomes of the `count`th message from one node to another: a fate and, if it arrives, how long it takes. Twice if it
/// arrives twice.
pub(crate) fn fates(plan: &Plan, from: usize, to: usize, count: u64, now: Ms) -> Vec<(Fate, Ms)> {
    let mut rng = stream(plan.seed, &format!("{from}>{to}#{count}"));
    let mut takes = 1 + rng.below(12);
    let mut fates = vec![Fate::Arrives];
    for fault in plan.faults.iter().filter(|fault| fault.strikes(now)) {
        let is_hit = rng.below(100) < HIT;
        match fault.kind {
            Kind::Partition if fault.side.contains(&from) != fault.side.contains(&to) => {
                return vec![(Fate::CutOff, 0)];
            }
            Kind::Loss if is_hit => return vec![(Fate::Lost, 0)],
            Kind::Delay if is_hit => takes += 20 + rng.below(200),
            Kind::Duplicate if is_hit && fates.len() == 1 => fates.push(Fate::Again),
            _ => {}
        }
    }
    let mut later = 0;
    let mut arrival = |fate| {
        let arrival = (fate, takes + later);
        later += 1 + rng.below(60);
        arrival
    };
    fates.into_iter().map(&mut arrival).collect()
}
