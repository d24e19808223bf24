//! What the client of a path does, and what becomes of each of its requests.

use klamm_core::sorted::SortedMap;

use std::collections::VecDeque;

use stateright::Model as _;

use crate::link::{CLIENT, LinkId};
use crate::model::Model;
use crate::step::Step;
use crate::world::World;

/// A request of the client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum What {
    /// What a transaction of the old protocol writes to.
    Add,
    /// A record; `begins` a transaction, or is sent again.
    Write { label: String, partition: usize, begins: bool, again: bool },
    /// An offset of its group.
    Offset(usize),
    /// Commits, or aborts.
    End(bool),
}

/// What the client hears, and at which step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// Nothing, as the path is over.
    Open,
    /// That it is done.
    Done(usize),
    /// Something else.
    Refused(usize),
    /// That the connection is gone.
    Lost(usize),
}

/// One thing the client does.
#[derive(Clone, Debug)]
pub(super) struct Act {
    /// The step in which it asks.
    pub(super) at: usize,
    pub(super) what: What,
    /// The step in which the broker is asked.
    pub(super) executed: Option<usize>,
    pub(super) fate: Fate,
    /// Whether a broker without the mistake would answer the same.
    pub(super) is_usual: bool,
}

impl Act {
    /// The step at which a script does it: nobody sees a request before it arrives, unless it is lost on its way.
    pub(super) fn told_at(&self) -> usize {
        match self.fate {
            Fate::Lost(_) => self.at,
            _ => self.executed.unwrap_or(self.at),
        }
    }
}

/// A path, looked at from the client.
pub(super) struct Acts {
    pub(super) acts: Vec<Act>,
    /// Steps at which power was lost, each with the step since which something was not synced.
    pub(super) unsynced: SortedMap<usize, usize>,
    /// Steps at which the process ended.
    pub(super) restarts: Vec<usize>,
    /// The world behind the last step.
    pub(super) end: World,
    /// The same without the mistake, if it came so far.
    pub(super) usual_end: Option<World>,
}

impl Acts {
    /// Goes a path, with the mistake and without it.
    pub(super) fn of(model: &Model, usual: &Model, path: &[Step]) -> Self {
        let start = |model: &Model| model.init_states().swap_remove(0);
        let mut found = Self {
            acts: Vec::new(),
            unsynced: SortedMap::new(),
            restarts: Vec::new(),
            end: start(model),
            usual_end: Some(start(usual)),
        };
        let mut follow = Follow::default();
        for (at, step) in path.iter().enumerate() {
            found.go(&mut follow, at, *step);
        }
        found
    }

    fn go(&mut self, follow: &mut Follow, at: usize, step: Step) {
        if matches!(step, Step::Kill(_) | Step::LosePower(_)) {
            self.restarts.push(at);
        }
        if let Step::LosePower(_) = step
            && let Some(since) = follow.unsynced_since
        {
            self.unsynced.insert(at, since);
        }
        let what = self.what(step);
        let waiting = |world: &World, id: LinkId| world.links.get(&id).map_or(0, |link| link.waiting.len());
        if let Step::Ask(id) | Step::AskInVain(id) | Step::AskSlowly(id) = step
            && let Some(act) = follow.under_way.get_mut(&id).and_then(VecDeque::pop_front)
        {
            self.acts[act].executed = Some(at);
        }
        let before: Vec<(LinkId, usize)> =
            follow.waiting.keys().map(|id| (*id, waiting(&self.end, *id))).collect();
        self.end.perform(step);
        self.go_usual(step);
        if let Some(what) = what {
            let id = self.end.links.iter().find(|(id, link)| id.from == CLIENT && !link.is_abandoned);
            let id = *id.expect("it has just asked").0;
            follow.under_way.entry(id).or_default().push_back(self.acts.len());
            follow.waiting.entry(id).or_default().push_back(self.acts.len());
            self.acts.push(Act { at, what, executed: None, fate: Fate::Open, is_usual: false });
        }
        let hears = !matches!(step, Step::Cut(_) | Step::Kill(_) | Step::LosePower(_));
        for (id, before) in before {
            let gone = before.saturating_sub(waiting(&self.end, id));
            for number in 0..gone {
                let act = follow.waiting.get_mut(&id).and_then(VecDeque::pop_front).expect("it waits");
                let act = &mut self.acts[act];
                act.fate = match act.what {
                    _ if number > 0 || !hears => Fate::Lost(at),
                    _ if is_done(&self.end, &act.what) => Fate::Done(at),
                    _ => Fate::Refused(at),
                };
                act.is_usual = self.usual_end.as_ref().is_some_and(|usual| is_same(usual, &self.end));
            }
        }
        let is_unsynced = !self.end.machines[0].syncing.is_empty();
        follow.unsynced_since = is_unsynced.then(|| follow.unsynced_since.unwrap_or(at));
    }

    /// What the client asks for in a step.
    fn what(&self, step: Step) -> Option<What> {
        match (step, &self.end.transactor, &self.end.writer) {
            (Step::Send, Some(transactor), _) => Some(transactor.next_act()),
            (Step::Send, None, Some(writer)) => {
                let number = writer.next().expect("it has one");
                let label = char::from(b'a' + u8::try_from(number).expect("few batches")).to_string();
                let is_same =
                    |act: &Act| matches!(&act.what, What::Write { label: sent, .. } if *sent == label);
                let again = self.acts.iter().any(is_same);
                Some(What::Write { label, partition: 0, begins: false, again })
            }
            (Step::End(commit), ..) => Some(What::End(commit)),
            _ => None,
        }
    }

    /// The same step without the mistake, as long as it can be done and the client hears the same.
    fn go_usual(&mut self, step: Step) {
        let Some(usual) = &mut self.usual_end else { return };
        let mut steps = Vec::new();
        Step::all(usual, &mut steps);
        if steps.contains(&step) {
            usual.perform(step);
        } else {
            self.usual_end = None;
        }
    }
}

/// Requests on their way, and those that wait for an answer, by connection.
#[derive(Default)]
struct Follow {
    under_way: SortedMap<LinkId, VecDeque<usize>>,
    waiting: SortedMap<LinkId, VecDeque<usize>>,
    unsynced_since: Option<usize>,
}

fn is_done(world: &World, what: &What) -> bool {
    match (&world.transactor, &world.writer, what) {
        (Some(transactor), ..) => transactor.is_content(),
        (None, Some(writer), What::Write { label, .. }) => {
            writer.is_acknowledged(usize::from(label.as_bytes()[0] - b'a'))
        }
        _ => false,
    }
}

/// Whether the clients of two worlds have heard the same.
fn is_same(one: &World, other: &World) -> bool {
    one.writer == other.writer && one.transactor == other.transactor
}
