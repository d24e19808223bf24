//! A run as a sequence of steps with one caption each, for readers who do not read traces.
//!
//! Captions are derived from changes of the state, not from the script, so they also describe manual faults and random runs. Several
//! lines of a script can execute after the same event. A step between two of them keeps its own [`Scene`], because no event leads there.

mod clients;
mod cluster;
mod logs;
mod losses;
mod script;

use klamm_core::types::Offset;

use super::scene::Scene;
use super::tape::Tape;
use crate::clock::Time;
use crate::run::AUDIT_LINE;
use crate::scenario::Scenario;
use crate::trace::Line;
use crate::world::World;

pub(super) use clients::host_name;
pub(super) use logs::Removed;
pub(super) use losses::{LostRecord, unacknowledged_missing};
pub(super) use script::ScriptLine;

/// The most steps of one run, not counting the last one.
const STEPS_MAX: usize = 1_000;
/// The most names in one caption.
const NAMES_MAX: usize = 8;

/// The subject of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// The initial state.
    Start,
    /// A line of the script that changes nothing visible.
    Script,
    /// A client's request or response.
    Client,
    /// A change of a log, a role or a group.
    Cluster,
    /// A fault.
    Fault,
    /// The end of a fault.
    Repair,
    /// Acknowledged records are lost.
    Loss,
    /// The goal of a task is reached.
    Goal,
    /// The final state.
    End,
}

/// One step of a run.
#[derive(Clone, Debug)]
pub(super) struct Step {
    pub(super) event: u64,
    pub(super) time: Time,
    pub(super) kind: Kind,
    pub(super) caption: String,
    /// The line of the script that is executing.
    pub(super) line: Option<ScriptLine>,
    /// The picture, if it differs from the state after `event`.
    pub(super) scene: Option<Box<Scene>>,
    /// Consecutive steps with the same key are merged; empty for a step that is never merged.
    key: String,
    /// The nodes that the merged steps are about.
    nodes: Vec<String>,
}

/// The steps of a run, and the changes that the current state no longer shows.
#[derive(Debug, Default)]
pub(super) struct Story {
    pub(super) steps: Vec<Step>,
    /// The events at which the start-up ends and the final audit begins.
    pub(super) span: (Option<u64>, Option<u64>),
    logs: logs::Logs,
    losses: losses::Losses,
    clients: clients::Clients,
    cluster: cluster::Cluster,
    script: script::Script,
    /// The offset of the newest metadata at the last observation.
    metadata: Option<Offset>,
    /// The event and time of the current observation.
    now: (u64, Time),
    /// The first step that the current observation has added or changed.
    changed_from: usize,
}

impl Story {
    /// An empty story of a scenario, or of a random run.
    pub(super) fn new(scenario: Option<&Scenario>) -> Self {
        Self { script: scenario.map(script::Script::of).unwrap_or_default(), ..Self::default() }
    }

    /// Batches that replicas have removed from the end of their logs, oldest first.
    pub(super) fn removed(&self) -> &[Removed] {
        &self.logs.removed
    }

    /// Acknowledged records that were lost before the final audit, oldest first.
    pub(super) fn lost(&self) -> &[LostRecord] {
        &self.losses.records
    }

    /// The records that a client was told to send.
    pub(super) fn sent_by(&self, client: usize) -> &[crate::clients::record::RecordId] {
        self.clients.sent_by(client)
    }

    /// Whether the metadata has changed since the last observation. The ISR changes without any other visible sign.
    pub(super) fn has_new_metadata(&self, world: &World) -> bool {
        world.newest_image().map(|image| image.offset) != self.metadata
    }

    /// The start-up is over.
    pub(super) fn start(&mut self, world: &mut World, tape: &Tape) {
        self.observe(world, tape, &[], false);
        self.span.0 = Some(world.events());
        self.clients.count = world.client_count();
        self.add(Kind::Start, "", "Initial state".to_owned());
        self.keep_scenes(world, tape);
    }

    /// Adds steps for the changes since the last call. `lines` are the new lines of the trace. `is_between` means that the world may
    /// change again before its next event.
    pub(super) fn observe(&mut self, world: &mut World, tape: &Tape, lines: &[Line], is_between: bool) {
        self.now = (world.events(), world.now());
        self.changed_from = self.steps.len();
        self.metadata = world.newest_image().map(|image| image.offset);
        if self.span.1.is_none() && lines.iter().any(|line| line.text == AUDIT_LINE) {
            self.span.1 = Some(world.events());
        }
        self.follow_script(lines);
        let has_fault = self.watch_faults(world);
        let has_send = self.watch_requests(world, tape, lines);
        self.read_trace(lines, has_fault || has_send);
        self.watch_logs(world, tape, lines);
        self.watch_losses(world, tape);
        self.watch_messages(world, tape);
        self.watch_responses(world, tape);
        self.follow_goal(lines);
        if is_between {
            self.keep_scenes(world, tape);
        }
        let has_begun = world.start_up.is_some() || lines.iter().any(|line| line.text.starts_with("** "));
        if self.span.0.is_none() && self.script.is_absent() && has_begun {
            self.span.0 = Some(world.events());
            self.add(Kind::Start, "", "Initial state".to_owned());
        }
    }

    /// Adds the last step: the state before the final audit, or the state at a violation.
    pub(super) fn finish(&mut self, world: &World, tape: &Tape, has_failed: bool) {
        self.now = (world.events(), world.now());
        if has_failed {
            self.find_violating_losses(world, tape);
        }
        // The audit cuts the power directly after its event.
        let audit = self.span.1.filter(|_| !has_failed);
        let before = audit.and_then(|audit| tape.sights.iter().rfind(|sight| sight.event < audit));
        let last = self.steps.last().map_or((0, Time(0)), |step| (step.event, step.time));
        let (event, time) = before.map_or(self.now, |sight| (sight.event, sight.time)).max(last);
        let caption = if has_failed { "The run stops here" } else { "Final state" }.to_owned();
        let (key, nodes) = (String::new(), Vec::new());
        self.steps.push(Step { event, time, kind: Kind::End, caption, line: None, scene: None, key, nodes });
    }

    /// Whether steps are added now.
    fn is_running(&self) -> bool {
        self.span.0.is_some() && self.span.1.is_none()
    }

    /// Adds a step. It replaces the last one if that has the same key.
    fn add(&mut self, kind: Kind, key: &str, caption: String) {
        self.add_about(kind, key, String::new(), |_, _| caption);
    }

    /// Adds a step about a node, or adds the node to the last step if that has the same key. `caption` receives the names of the nodes,
    /// and the ending of a verb whose subject they are.
    fn add_about(&mut self, kind: Kind, key: &str, node: String, caption: impl FnOnce(&str, &str) -> String) {
        if !self.is_running() || self.steps.len() >= STEPS_MAX {
            return;
        }
        let line = self.script.current.clone();
        // A line with a comment has a step of its own only as long as nothing else happens during it.
        let is_replaced = |last: &mut Step| {
            (!key.is_empty() && last.key == key) || (last.key == script::PLACEHOLDER && last.line == line)
        };
        let replaced = self.steps.pop_if(is_replaced).filter(|last| last.key == key);
        let mut nodes = replaced.map(|last| last.nodes).unwrap_or_default();
        if !nodes.contains(&node) {
            nodes.push(node);
            nodes.sort();
        }
        let caption = caption(&listed(&nodes), if nodes.len() == 1 { "s" } else { "" });
        self.changed_from = self.changed_from.min(self.steps.len());
        let (event, time) = self.now;
        self.steps.push(Step { event, time, kind, caption, line, scene: None, key: key.to_owned(), nodes });
    }

    fn keep_scenes(&mut self, world: &mut World, tape: &Tape) {
        if self.changed_from < self.steps.len() {
            let scene = Box::new(Scene::of(world, tape, self));
            self.steps[self.changed_from..].iter_mut().for_each(|step| step.scene = Some(scene.clone()));
        }
    }
}

/// `a`, `a and b`, `a, b and c`; of many names, the first ones and a count.
pub(super) fn listed(names: &[String]) -> String {
    match names {
        [] => String::new(),
        [one] => one.clone(),
        _ if names.len() > NAMES_MAX => {
            format!("{} and {} more", names[..NAMES_MAX].join(", "), names.len() - NAMES_MAX)
        }
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}

/// `is` for one name, `are` for several.
fn is_or_are<T>(names: &[T]) -> &'static str {
    if names.len() == 1 { "is" } else { "are" }
}

fn node_names(nodes: impl IntoIterator<Item = usize>) -> Vec<String> {
    nodes.into_iter().map(|node| format!("n{node}")).collect()
}
