//! One world of a session: what was played, and the event at which somebody looks at it.

use super::plot::{Plot, Subject};
use super::scene::Scene;
use super::state::State;
use super::story::{Step, Story};
use super::strike::Strike;
use super::tape::{Remark, Sight, Tape};
use crate::checkers::Violation;
use crate::clock::Time;
use crate::hash::Digest;
use crate::run::{self, Options};
use crate::scenario::{self, Scenario};
use crate::trace::{Detail, Trace};
use crate::world::World;

/// So many events before the place where one has come to, the world is kept.
const NEAR: [u64; 3] = [1_024, 192, 32];

/// How long a cluster without a script lives, in seconds.
const CLUSTER_SECONDS: u64 = 20;

/// What a subject stands for.
pub(super) enum Act {
    Scenario(Box<Scenario>),
    Run(u64, Box<Options>),
}

/// A world that was played to its end.
#[derive(Debug)]
pub(super) struct Played {
    tape: Tape,
    /// Where somebody looks at it.
    world: World,
    /// The same a little earlier, for whoever goes back step by step.
    near: Vec<World>,
    end: u64,
    pub(super) failure: Option<Violation>,
    /// The outcome, as the page shows it.
    pub(super) verdict: serde_json::Value,
}

/// A cluster to which nothing happens by itself, as a scenario.
fn cluster(machines: usize) -> String {
    let names = (0..machines).map(|node| format!("n{node}")).collect::<Vec<_>>().join(" ");
    let min_isr = machines.div_ceil(2);
    format!(
        "title    Sandbox cluster\n\
         teaches  Send and read records, and click a node or a message to inject a fault. After {CLUSTER_SECONDS} seconds, \
         all faults are healed and the logs are compared with the acknowledgements.\n\n\
         machines {names}\n\
         topic t on {names} with min.insync.replicas={min_isr}\n\
         producer careful to t-0 with acks=all\n\
         producer hasty to t-0 with acks=1\n\
         consumer reader of t-0\n\n\
         expect holds\n\n\
         script\n  wait {CLUSTER_SECONDS}s\n"
    )
}

impl Act {
    /// Reads what a plot names.
    pub(super) fn of(plot: &Plot) -> Result<Self, String> {
        let parse = |name: &str, text: &str| {
            scenario::parse(name, "lab", text).map_err(|error| format!("invalid scenario: line {error}"))
        };
        let scenario = match &plot.subject {
            Subject::Cluster(machines) => parse("cluster", &cluster(*machines))?,
            Subject::Scenario(name) => scenario::find(name)?,
            Subject::Text(text) => parse("own", text)?,
            Subject::Run(size) => {
                let options = Options { size: *size, flaw: plot.flaw, ..Options::default() };
                return Ok(Self::Run(plot.seed, Box::new(options)));
            }
            Subject::Token(_) | Subject::Sealed(_) => {
                let token = match &plot.subject {
                    Subject::Sealed(sealed) => super::seal::unseal(sealed)
                        .ok_or("the link to this run is incomplete: copy it again")?,
                    Subject::Token(token) => token.clone(),
                    _ => unreachable!("just looked at"),
                };
                let (seed, options, _) = crate::shrink::parse(&token)?;
                if options.workload.is_some() {
                    return Err("the lab cannot show a run with a workload: use klamm sim replay".to_owned());
                }
                return Ok(Self::Run(seed, Box::new(options)));
            }
        };
        Ok(Self::Scenario(Box::new(scenario)))
    }
}

impl Played {
    pub(super) fn play(plot: &Plot, strikes: &[(u64, Strike)]) -> Result<Self, String> {
        let (act, mut tape) = (Act::of(plot)?, Tape::new(strikes));
        tape.story = Some(Story::new(if let Act::Scenario(scenario) = &act { Some(scenario) } else { None }));
        let (mut world, failure) = match act {
            Act::Scenario(scenario) => scenario::play_taped(&scenario, plot.seed, plot.flaw, tape),
            Act::Run(seed, options) => run::play_taped(seed, &options, tape),
        };
        let mut tape = world.take_tape().expect("it was given one");
        tape.with_story(|story, tape| story.finish(&world, tape, failure.is_some()));
        let verdict = super::verdict::verdict(&world, &tape, failure.as_ref());
        let end = world.events();
        world.trace = None;
        Ok(Self { tape, world, near: Vec::new(), end, failure, verdict })
    }

    pub(super) fn at(&self) -> u64 {
        self.world.events()
    }

    pub(super) fn now(&self) -> Time {
        self.world.now()
    }

    pub(super) fn digest(&self) -> Digest {
        self.world.digest()
    }

    pub(super) fn end(&self) -> u64 {
        self.end
    }

    pub(super) fn sights(&self) -> &[Sight] {
        &self.tape.sights
    }

    pub(super) fn remarks(&self) -> &[Remark] {
        &self.tape.remarks
    }

    pub(super) fn goals(&self) -> &[Option<u64>] {
        &self.tape.goals
    }

    pub(super) fn moments(&self) -> &[(String, u64)] {
        &self.tape.moments
    }

    pub(super) fn state(&mut self) -> State {
        State::of(&mut self.world, &self.tape)
    }

    pub(super) fn scene(&mut self) -> Scene {
        Scene::of(&mut self.world, &self.tape, self.tape.story())
    }

    pub(super) fn steps(&self) -> &[Step] {
        &self.tape.story().steps
    }

    /// The events at which the start-up ends and the final audit begins.
    pub(super) fn span(&self) -> (Option<u64>, Option<u64>) {
        self.tape.story().span
    }

    pub(super) fn actions(&self) -> &[String] {
        &self.tape.actions
    }

    /// The sight so many away from the present event.
    pub(super) fn sight_away(&self, by: i64) -> Sight {
        let sights = self.sights();
        let (at, by_steps) = (self.at(), usize::try_from(by.unsigned_abs()).unwrap_or(usize::MAX));
        let place = if by >= 0 {
            // The last one that is no later, and on from there.
            let next = sights.partition_point(|sight| sight.event <= at);
            next.saturating_add(by_steps).saturating_sub(1)
        } else {
            sights.partition_point(|sight| sight.event < at).saturating_sub(by_steps)
        };
        sights[place.min(sights.len() - 1)]
    }

    /// Goes to the last sight that is no later.
    pub(super) fn go_to_time(&mut self, time: Time) {
        let next = self.sights().partition_point(|sight| sight.time <= time);
        self.go(self.sights()[next.saturating_sub(1)].event);
    }

    /// Goes to where so many events have happened.
    pub(super) fn go(&mut self, event: u64) {
        let event = event.min(self.end);
        self.world = self.world_at(event);
    }

    fn world_at(&mut self, event: u64) -> World {
        let copy = self.tape.copy_before(event).expect("the first one is made before the first event");
        // Nobody has touched the world between that copy and the event: what was kept there is as good.
        let near = self.near.iter().filter(|near| (copy.events()..=event).contains(&near.events()));
        let copy = near.max_by_key(|near| near.events()).unwrap_or(copy);
        // Where one is, is near enough if no copy lies between.
        let is_near = copy.events() <= self.world.events() && self.world.events() <= event;
        let mut world = if is_near {
            let nothing = World::new(0, self.world.network.config);
            core::mem::replace(&mut self.world, nothing)
        } else {
            copy.clone()
        };
        let is_far = event - world.events() > NEAR[2];
        let mut near = Vec::new();
        while world.events() < event {
            if is_far && NEAR.contains(&(event - world.events())) {
                near.push(world.clone());
            }
            assert!(world.step(Time(u64::MAX)), "it has happened before");
            world.forget_heard();
        }
        if is_far {
            self.near = near;
        }
        world
    }

    /// Every input and every effect of the present event.
    pub(super) fn details(&self) -> Vec<String> {
        let Some(before) = self.at().checked_sub(1) else { return Vec::new() };
        let mut world = self.tape.copy_before(before).expect("there is a first one").clone();
        while world.events() < before {
            world.step(Time(u64::MAX));
            world.forget_heard();
        }
        world.keep_trace(Trace::new(Detail::All, 1_000));
        world.step(Time(u64::MAX));
        let trace = world.take_trace().expect("just given");
        let line = |line: &crate::trace::Line| match line.node {
            Some(node) => format!("n{node} {}", line.text),
            None => line.text.clone(),
        };
        trace.lines().map(line).collect()
    }

    /// From each copy, events alone lead to the next one.
    #[cfg(test)]
    pub(super) fn check_copies(&self, name: &str) {
        let mut world = self.tape.copy_before(0).expect("there is a first one").clone();
        while world.events() < self.end {
            world.step(Time(u64::MAX));
            world.forget_heard();
            let Some((copy, is_touched)) = self.tape.copy_at(world.events()) else { continue };
            if !is_touched {
                assert_eq!(copy.digest(), world.digest(), "{name} at event {}", world.events());
            }
            world = copy.clone();
        }
    }
}
