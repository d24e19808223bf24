//! Sessions: a world that somebody looks at, goes through in both directions, and changes.
//!
//! A session plays its scenario or run to the end at once, with a [tape], and then stands at any of its events. What is done
//! by hand after an event makes another world of which everything up to there is the same. Two worlds can stand side by side.
//!
//! ```text
//!  Plot (text) ──begin──▶ Session ──step, back, jump, strike, branch──▶ State (plain data)
//!                            ▲ messages: JSON in, JSON out, for pages and whoever else has no Rust
//! ```

mod annotations;
mod compare;
mod json;
mod less;
mod messages;
mod plot;
mod scene;
mod seal;
mod sight;
mod state;
mod story;
mod strike;
mod tape;
mod verdict;
mod world;

pub use compare::{Difference, Ending};
pub use messages::Lab;
pub use plot::{PLOT_BYTES_MAX, Plot, Subject};
pub(crate) use seal::{seal, unseal};
pub(crate) use sight::look_of;
pub use state::{BatchState, Doing, MachineState, MessageState, PartitionState, ReplicaState, State};
pub use strike::{Deed, Hold, Next, Strike};
pub(crate) use tape::Tape;
pub use tape::{Remark, Sight, When};

use crate::checkers::Violation;
use crate::clock::Time;
use world::Played;

/// Where to go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// Behind so many events of the first world.
    Event(u64),
    /// Behind everything that happens up to a time.
    Time(Time),
    /// So many sights further, or back: events after which the picture is another one.
    Sights(i64),
    /// So many events of the first world further, or back.
    Events(i64),
}

/// One world, or two that were the same once.
#[derive(Debug)]
pub struct Session {
    plot: Plot,
    worlds: Vec<Played>,
}

impl Session {
    /// Plays what a text names, and stands where it says.
    ///
    /// # Errors
    /// In a sentence, what cannot be played.
    pub fn begin(plot: &Plot) -> Result<Self, String> {
        let play = |strikes: &Vec<_>| Played::play(plot, strikes);
        let worlds = plot.worlds.iter().map(play).collect::<Result<Vec<_>, _>>()?;
        let mut session = Self { plot: plot.clone(), worlds };
        session.jump(Place::Event(plot.at));
        Ok(session)
    }

    /// The text by which one comes back to exactly this.
    pub fn plot(&self) -> Plot {
        let first = &self.worlds[0];
        Plot { at: first.at(), digest: Some(first.digest()), ..self.plot.clone() }
    }

    /// How many worlds there are: one or two.
    pub fn len(&self) -> usize {
        self.worlds.len()
    }

    /// Never: there is always one world.
    pub fn is_empty(&self) -> bool {
        false
    }

    /// What a world is now.
    pub fn state(&mut self, world: usize) -> State {
        self.worlds[world].state()
    }

    /// How many events a world has from its beginning to its end.
    pub fn events(&self, world: usize) -> u64 {
        self.worlds[world].end()
    }

    /// The events after which a world looks different from before.
    pub fn sights(&self, world: usize) -> &[Sight] {
        self.worlds[world].sights()
    }

    /// What was told while it was played, from its beginning to its end.
    pub fn remarks(&self, world: usize) -> &[Remark] {
        self.worlds[world].remarks()
    }

    /// When the goals of the script were reached, by their events; `None` for those that were not.
    pub fn goals(&self, world: usize) -> &[Option<u64>] {
        self.worlds[world].goals()
    }

    /// Moments that the script names, with their events.
    pub fn moments(&self, world: usize) -> &[(String, u64)] {
        self.worlds[world].moments()
    }

    /// The promise that is broken in the end.
    pub fn failure(&self, world: usize) -> Option<&Violation> {
        self.worlds[world].failure.as_ref()
    }

    /// Every input and every effect of the event at which a world stands.
    pub fn details(&self, world: usize) -> Vec<String> {
        self.worlds[world].details()
    }

    /// One event further.
    pub fn step(&mut self) {
        self.jump(Place::Events(1));
    }

    /// One event back.
    pub fn back(&mut self) {
        self.jump(Place::Events(-1));
    }

    /// Goes somewhere, or to the nearer end if that lies outside. Two worlds stand at the same event as long as they are the same, and
    /// at the same time from then on.
    pub fn jump(&mut self, place: Place) {
        let first = &self.worlds[0];
        let event = match place {
            Place::Event(event) => event,
            Place::Events(by) => first.at().saturating_add_signed(by),
            Place::Time(time) => return self.go_to_time(time),
            Place::Sights(by) => match self.sights_away(by) {
                Ok(event) => event,
                Err(time) => return self.go_to_time(time),
            },
        };
        let common = self.common();
        self.worlds[0].go(event);
        let now = self.worlds[0].now();
        if let Some(other) = self.worlds.get_mut(1) {
            if event <= common { other.go(event) } else { other.go_to_time(now) }
        }
    }

    fn go_to_time(&mut self, time: Time) {
        self.worlds.iter_mut().for_each(|world| world.go_to_time(time));
    }

    /// The event so many sights away in the first world.
    ///
    /// # Errors
    /// With a second world that is another one by now, the time so many sights of both away.
    fn sights_away(&self, by: i64) -> Result<u64, Time> {
        let first = &self.worlds[0];
        let alone = first.sight_away(by);
        let Some(other) = self.worlds.get(1) else { return Ok(alone.event) };
        let common = self.common();
        if alone.event <= common && first.at() <= common {
            return Ok(alone.event);
        }
        let now = first.now().max(other.now());
        let steps = usize::try_from(by.unsigned_abs()).unwrap_or(usize::MAX);
        let all = first.sights().iter().chain(other.sights()).map(|sight| sight.time);
        let mut times: Vec<Time> =
            all.filter(|time| if by > 0 { *time > now } else { *time < now }).collect();
        times.sort_unstable();
        times.dedup();
        if by < 0 {
            times.reverse();
        }
        let place = steps.saturating_sub(1).min(times.len().saturating_sub(1));
        Err(times.get(place).copied().unwrap_or(now))
    }

    /// The last event that both worlds share.
    fn common(&self) -> u64 {
        let [one, other, ..] = &self.plot.worlds[..] else { return u64::MAX };
        let same = one.iter().zip(other).take_while(|(one, other)| one == other).count();
        let next = |strikes: &Vec<(u64, Strike)>| strikes.get(same).map_or(u64::MAX, |(event, _)| *event);
        // What is done after an event is part of the state there.
        next(one).min(next(other)).saturating_sub(1)
    }

    /// Does something to one world now. What was done to it later is forgotten: it would meet another world.
    ///
    /// # Errors
    /// The world has come to its end.
    pub fn strike(&mut self, world: usize, strike: Strike) -> Result<(), String> {
        let (strikes, at) = self.struck(world, strike)?;
        self.worlds[world] = Played::play(&self.plot, &strikes)?;
        self.plot.worlds[world] = strikes;
        self.worlds[world].go(at);
        Ok(())
    }

    /// Does it to a copy of that world, and puts the copy beside it.
    ///
    /// # Errors
    /// The world has come to its end.
    pub fn branch(&mut self, world: usize, strike: Strike) -> Result<(), String> {
        let (strikes, at) = self.struck(world, strike)?;
        let mut other = Played::play(&self.plot, &strikes)?;
        other.go(at);
        self.keep(world);
        self.plot.worlds.push(strikes);
        self.worlds.push(other);
        Ok(())
    }

    fn struck(&self, world: usize, strike: Strike) -> Result<(Vec<(u64, Strike)>, u64), String> {
        let at = self.worlds[world].at();
        if at >= self.worlds[world].end() {
            return Err("the run has ended: go back to an earlier event first".to_owned());
        }
        let mut strikes = self.plot.worlds[world].clone();
        strikes.retain(|(event, _)| *event <= at);
        strikes.push((at, strike));
        Ok((strikes, at))
    }

    /// Forgets the other world, if there is one.
    pub fn keep(&mut self, world: usize) {
        self.worlds.swap(0, world);
        self.worlds.truncate(1);
        self.plot.worlds.swap(0, world);
        self.plot.worlds.truncate(1);
    }

    /// Where two worlds begin to go different ways; `None` if there is one, or if they do not.
    pub fn difference(&self) -> Option<Difference> {
        let [one, other] = &self.worlds[..] else { return None };
        compare::difference(one.remarks(), other.remarks())
    }

    /// A smaller session whose first world breaks the same promise, of so many that are tried on so many threads; `None` if the world
    /// breaks none.
    pub fn shrink(&self, tries_max: u64, jobs: usize) -> Option<Plot> {
        less::shrink(&self.plot(), self.failure(0)?, tries_max, jobs)
    }
}

#[cfg(test)]
mod page_tests;
#[cfg(test)]
mod tests;
