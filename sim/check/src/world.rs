//! The state of a model: machines, what is under way between them, and what has happened.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use klamm_core::config::{Config, Listener, Roles, Voter};
use klamm_core::edge::{Address, ListenerKind, Purpose};
use klamm_core::event::Event;
use klamm_core::flaw::Flaw;
use klamm_core::sorted::{SortedMap, SortedSet};
use klamm_core::types::TopicIdPartition;
use klamm_wire::{Str, Uuid};

use crate::classic::{ClassicGroup, ClassicMember};
use crate::digest::{EPOCH, digest};
use crate::link::{Link, LinkId};
use crate::machine::Machine;
use crate::member::{self, Member};
use crate::onlooker::{committed_offset, look};
use crate::replicas::Replicas;
use crate::stage::Stage;
use crate::step::Step;
use crate::transactor::{self, Transactor};
use crate::truth::{METADATA_LOG, Rule, Truth};
use crate::writer::{self, Writer};

/// How a model treats what is sent for a purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Traffic {
    /// Each message is a step of its own, and may wait for ever.
    Explored,
    /// It arrives before anything else happens.
    AtOnce,
    /// What is asked arrives at once, and each answer is a step of its own.
    LateAnswers,
    /// What is asked arrives at once, and everything there is to say by then is one step.
    LateNews,
    /// It never arrives.
    Lost,
}

/// What a model does not look at, to be small.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rules {
    pub(crate) mishaps: &'static [Mishap],
    pub(crate) traffic: fn(Purpose) -> Traffic,
    /// The logs whose syncs take their time: the end of each is a step of its own.
    pub(crate) slow_syncs: fn(TopicIdPartition) -> bool,
    /// Machines differ by their names only, so that the first one to wait may as well be the first one.
    pub(crate) are_alike: bool,
}

impl Rules {
    /// What clients want is always explored.
    pub(crate) fn traffic(&self, purpose: Option<Purpose>) -> Traffic {
        purpose.map_or(Traffic::Explored, self.traffic)
    }
}

/// How much may still go wrong. What is used up is not a step any more, and so a model ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Budget {
    /// How often a clock goes on to the next deadline of its node, or a leader to the time at which it looks who lags.
    pub(crate) waits: u8,
    /// Of those that the model knows.
    pub(crate) mishaps: u8,
}

/// What can go wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mishap {
    /// A process is killed.
    Kill,
    /// A machine loses its power.
    PowerLoss,
    /// A connection breaks, and what was sent on it may be executed all the same, later.
    Cut,
    /// A connection breaks when nothing that was sent on it is under way any more: only answers are lost.
    LostAnswer,
    /// An answer comes late, though it was given at once.
    Delay,
    /// The leader is cut off from the others, for as long as it takes. For others it is enough that nothing arrives.
    Isolation,
    /// A member leaves its group. It may come back.
    Leave,
    /// A member is taken out of its group, and does not hear of that.
    Expulsion,
    /// A transaction takes longer than it may.
    Timeout,
    /// The controller hears nothing of a broker for as long as its session lasts.
    Silence,
    /// A broker that is not in sync starts again with an empty disk.
    NewDisk,
    /// A disk that ends its syncs at once takes its time, from a request on until nothing is left to sync.
    SlowDisk,
}

/// A tiny cluster at one moment.
#[derive(Clone)]
pub struct World {
    pub(crate) machines: Vec<Arc<Machine>>,
    pub(crate) links: SortedMap<LinkId, Link>,
    /// Connections that are gone, and for which a node still has an answer: nothing else is called like that.
    pub(crate) owed: SortedSet<LinkId>,
    pub(crate) truth: Truth,
    pub(crate) budget: Budget,
    /// A client that writes, if there is one.
    pub(crate) writer: Option<Writer>,
    /// A client that writes in transactions, if there is one.
    pub(crate) transactor: Option<Transactor>,
    /// Whether syncs take their time now, where they do so only sometimes.
    pub(crate) is_slow: bool,
    /// A group, if there is one.
    pub(crate) members: Vec<Member>,
    /// A group of the classic protocol, if there is one.
    pub(crate) classic: Option<ClassicGroup>,
    /// A partition on several brokers, if there is one.
    pub(crate) replicas: Option<Replicas>,
    /// The machine that is cut off: what is sent to it and by it stays under way.
    pub(crate) isolated: Option<u8>,
    /// Whether anything has happened yet.
    pub(crate) has_begun: bool,
    pub(crate) rules: Rules,
}

impl World {
    /// How often a coordinator looks for transactions that take too long.
    pub(crate) const TIMEOUT_CHECK_MS: i64 = 500;

    /// Machines that have started, and wait.
    pub(crate) fn new(configs: Vec<Config>, rules: Rules) -> Self {
        let machines: Vec<_> = configs.into_iter().map(|config| Arc::new(Machine::new(config))).collect();
        let mut world = Self {
            machines,
            links: SortedMap::new(),
            owed: SortedSet::new(),
            truth: Truth::of(METADATA_LOG),
            budget: Budget::default(),
            writer: None,
            transactor: None,
            is_slow: false,
            members: Vec::new(),
            classic: None,
            replicas: None,
            isolated: None,
            has_begun: false,
            rules,
        };
        for index in world.indices() {
            Stage::new(&mut world).start(index);
        }
        world
    }

    /// Whether what is under way on a connection can arrive.
    pub(crate) fn is_passable(&self, id: LinkId) -> bool {
        self.isolated.is_none_or(|isolated| ![id.from, id.to].contains(&isolated))
    }

    /// Whether this can go wrong now.
    pub(crate) fn may(&self, mishap: Mishap) -> bool {
        self.budget.mishaps > 0 && self.rules.mishaps.contains(&mishap)
    }

    pub(crate) fn indices(&self) -> std::ops::Range<u8> {
        0..u8::try_from(self.machines.len()).expect("few machines")
    }

    /// In a cluster the controller comes last.
    pub(crate) fn controller_index(&self) -> u8 {
        self.indices().end - 1
    }

    pub(crate) fn controller(&self) -> &Machine {
        &self.machines[usize::from(self.controller_index())]
    }

    /// In a cluster, everybody else.
    pub(crate) fn brokers(&self) -> std::ops::Range<u8> {
        0..self.controller_index()
    }

    /// Whether an observation says something to somebody who follows a path. Where a partition matters, what is committed
    /// of the metadata does not.
    pub(crate) fn is_told(&self, event: &Event) -> bool {
        match event {
            Event::HighWatermark { partition, .. } => self.replicas.is_none() || self.truth.is_of(partition),
            _ => true,
        }
    }

    /// Does steps that belong to a model's beginning.
    pub(crate) fn play(&mut self, steps: &[Step]) {
        self.budget = Budget { waits: u8::MAX, mishaps: u8::MAX };
        for step in steps {
            self.perform(*step);
        }
    }

    /// Makes the topic that the client writes to.
    pub(crate) fn create_topic(&mut self, partitions: i32) {
        Stage::new(self).request(writer::create_topic(partitions));
    }

    /// Makes that topic with one partition on every broker. The first one leads it.
    pub(crate) fn create_replicated_topic(&mut self) {
        let brokers = self.brokers().map(|index| i32::from(index) + 1).collect();
        Stage::new(self).request(writer::create_replicated_topic(brokers));
    }

    /// Makes the topic of the group's coordinator.
    pub(crate) fn create_coordinator(&mut self) {
        Stage::new(self).request(member::find_coordinator());
    }

    /// Makes the topic of the transaction coordinator, and a client that has its producer id.
    pub(crate) fn create_transactor(&mut self, transactor: Transactor) {
        self.transactor = Some(transactor);
        Stage::new(self).request(transactor::find_coordinator());
        Stage::new(self).request(transactor::begin());
    }

    /// Lets a machine wait until it leads the metadata quorum in a new epoch.
    pub(crate) fn elect(&mut self, index: u8) {
        let led = self.truth.leaders.len();
        while self.truth.leaders.len() == led || !self.truth.leads(index) {
            assert!(
                self.machines[usize::from(index)].now < EPOCH.after_ms(1 << 20),
                "n{} is not elected",
                index + 1
            );
            self.play(&[Step::Wait(index)]);
        }
    }

    /// Does a step, and says what nodes have observed.
    pub(crate) fn perform(&mut self, step: Step) -> Vec<(u8, Event)> {
        self.has_begun = true;
        let budget = &mut self.budget;
        match step {
            Step::Wait(_) | Step::Lag(_) => budget.waits -= 1,
            Step::Kill(_)
            | Step::LosePower(_)
            | Step::Cut(_)
            | Step::AskInVain(_)
            | Step::AskSlowly(_)
            | Step::Isolate(_)
            | Step::Leave(_)
            | Step::Expel(_)
            | Step::Silence(_)
            | Step::NewDisk(_)
            | Step::Expire(_) => {
                budget.mishaps -= 1;
            }
            Step::Ask(_)
            | Step::Answer(_)
            | Step::Sync(_)
            | Step::Heal
            | Step::Send
            | Step::End(_)
            | Step::GoOn(_)
            | Step::Commit(_)
            | Step::Return(_)
            | Step::Write(_)
            | Step::Beat(_) => {}
        }
        if matches!(step, Step::Kill(_) | Step::LosePower(_)) {
            self.note_decided();
        }
        if let (Step::Write(_), Some(replicas)) = (step, &mut self.replicas) {
            replicas.writes -= 1;
        }
        let mut stage = Stage::new(self);
        match step {
            Step::Ask(id) => stage.ask(id),
            Step::AskInVain(id) => stage.arrive(id),
            Step::AskSlowly(id) => stage.ask_slowly(id),
            Step::Answer(id) => stage.hear(id),
            Step::Cut(id) => stage.cut(id),
            Step::Wait(index) => stage.wait(index),
            Step::Sync(index) => stage.sync(index),
            Step::Kill(index) => stage.restart(index, true),
            Step::LosePower(index) => stage.restart(index, false),
            Step::Isolate(index) => stage.isolate(Some(index)),
            Step::Heal => stage.isolate(None),
            Step::Send => stage.write(),
            Step::End(commit) => stage.end(commit),
            Step::Expire(index) => stage.expire(index),
            Step::Beat(member) => stage.beat(member, Member::beat),
            Step::Leave(member) => stage.beat(member, Member::leave),
            Step::GoOn(member) => stage.say(member, ClassicMember::go_on),
            Step::Commit(member) => stage.say(member, ClassicMember::commit),
            Step::Expel(member) => stage.expel(member),
            Step::Write(index) => stage.write_to(index),
            Step::Lag(index) => stage.lag(index),
            Step::Silence(index) => stage.silence(index),
            Step::Return(index) => stage.come_back(index),
            Step::NewDisk(index) => stage.replace_disk(index),
        }
        let observed = core::mem::take(&mut stage.observed);
        drop(stage);
        if let Some(writer) = &self.writer
            && let Err((rule, sentence)) = writer.judge(&self.machines[0].log(writer::LOG))
        {
            self.truth.blame(rule, sentence);
        }
        self.look();
        if let Some(group) = &mut self.classic
            && let Some(offset) = committed_offset(&self.machines[0])
            && let Err((rule, sentence)) = group.judge(offset, step)
        {
            self.truth.blame(rule, sentence);
        }
        if let Some(mut replicas) = self.replicas.take() {
            let judged = replicas.judge(self, &self.truth.committed);
            self.replicas = Some(replicas);
            judged.unwrap_or_else(|(rule, sentence)| self.truth.blame(rule, sentence));
        }
        if let [one, other] = &self.members[..]
            && let Some(partition) = one.owned.intersection(&other.owned).next()
        {
            self.truth.blame(Rule::OneOwner, format!("both members own partition {partition}"));
        }
        observed
    }

    /// The process ends: perhaps when the end of a transaction is decided, and not everywhere.
    fn note_decided(&mut self) {
        if let Some(transactor) = &mut self.transactor {
            let sight = look(&self.machines[0], false);
            transactor.has_resumed |= sight.is_some_and(|sight| sight.is_decided());
        }
    }

    /// Holds what consumers are shown against what the transactional client knows.
    fn look(&mut self) {
        let Some(transactor) = &mut self.transactor else { return };
        let Some(sight) = look(&self.machines[0], transactor.processes()) else { return };
        let rests = self.links.is_empty() && self.machines[0].syncing.is_empty();
        if let Err((rule, sentence)) =
            transactor.judge(&sight, rests && !sight.is_decided() && sight.state != "Ongoing")
        {
            self.truth.blame(rule, sentence);
        }
    }

    pub(crate) fn listener(kind: ListenerKind) -> Str {
        match kind {
            ListenerKind::Broker => "PLAINTEXT".into(),
            ListenerKind::Controller => "CONTROLLER".into(),
        }
    }

    /// Ports tell machines apart.
    pub(crate) fn machine_at(address: &Address) -> u8 {
        u8::try_from(address.port % 100).expect("below a hundred") - 1
    }

    /// The configuration of a node in a cluster of `nodes` with these roles, without anything that happens of itself.
    pub(crate) fn config(id: i32, nodes: i32, roles: Roles, flaw: Option<Flaw>) -> Config {
        let port = |id: i32, base: u16| base + u16::try_from(id).expect("few nodes");
        let address = |id| Address { host: "n".into(), port: port(id, 9100) };
        let listener = |kind, base| Listener {
            name: Self::listener(kind),
            advertised_host: "n".into(),
            advertised_port: port(id, base),
        };
        let mut listeners = Vec::new();
        if roles.broker {
            listeners.push(listener(ListenerKind::Broker, 9000));
        }
        if roles.controller {
            listeners.push(listener(ListenerKind::Controller, 9100));
        }
        const NEVER_MS: i64 = 1 << 40;
        Config {
            node_id: id,
            roles,
            cluster_id: Some(Uuid([7; 16]).into()),
            quorum_voters: (1..=nodes).map(|id| Voter { id, address: address(id) }).collect(),
            controller_listeners: vec![Self::listener(ListenerKind::Controller)],
            listeners,
            metadata_idle_interval_ms: 0,
            retention_check_interval_ms: NEVER_MS,
            checkpoint_interval_ms: NEVER_MS,
            synced_checkpoint_interval_ms: 0,
            connections_max_idle_ms: NEVER_MS,
            metadata_snapshot_interval_ms: NEVER_MS,
            request_timeout_ms: NEVER_MS,
            quorum_request_timeout_ms: NEVER_MS,
            cleaner_enable: false,
            scrub_interval_ms: 0,
            transaction_timeout_check_interval_ms: Self::TIMEOUT_CHECK_MS,
            transactional_id_check_interval_ms: NEVER_MS,
            flaw,
            ..Config::default()
        }
    }
}

impl PartialEq for World {
    fn eq(&self, other: &Self) -> bool {
        let digests =
            |world: &Self| world.machines.iter().map(|machine| machine.digest()).collect::<Vec<_>>();
        digest(EPOCH, self) == digest(EPOCH, other) && digests(self) == digests(other)
    }
}

impl Hash for World {
    fn hash<H: Hasher>(&self, state: &mut H) {
        for machine in &self.machines {
            state.write_u64(machine.digest());
        }
        (&self.links, &self.truth, &self.writer, &self.members, self.budget, self.isolated).hash(state);
        (&self.transactor, &self.owed, self.is_slow, &self.replicas, &self.classic).hash(state);
    }
}

impl fmt::Debug for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let under_way =
            self.links.iter().filter(|(_, link)| !(link.requests.is_empty() && link.answers.is_empty()));
        f.debug_struct("World")
            .field("leaders", &self.truth.leaders)
            .field("committed", &self.truth.committed_end())
            .field("broken", &self.truth.broken)
            .field("under_way", &under_way.map(|(id, _)| id).collect::<Vec<_>>())
            .field("left", &self.budget)
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use klamm_core::edge::Purpose;

    use super::*;

    /// Goal: the order of what does not touch each other does not make two states of one. Method: a node asks two
    /// others for their votes; questions and answers arrive in either order.
    #[test]
    fn independent_steps_lead_to_the_same_state_in_either_order() {
        let configs = (1..=3).map(|id| World::config(id, 3, Roles::CONTROLLER, None)).collect();
        let traffic = |_| Traffic::Explored;
        let mut world = World::new(
            configs,
            Rules { mishaps: &[Mishap::Delay], traffic, slow_syncs: |_| false, are_alike: false },
        );
        world.budget = Budget { waits: 1, mishaps: 2 };
        world.perform(Step::Wait(0));
        let to = |to| LinkId { from: 0, to, purpose: Some(Purpose::Quorum), number: 0 };
        let after = |steps: [Step; 4]| {
            let mut world = world.clone();
            steps.into_iter().for_each(|step| drop(world.perform(step)));
            world
        };
        let answers = [Step::Answer(to(1)), Step::Answer(to(2))];
        let one = after([Step::AskInVain(to(1)), Step::AskInVain(to(2)), answers[0], answers[1]]);
        let other = after([Step::AskInVain(to(2)), Step::AskInVain(to(1)), answers[0], answers[1]]);
        assert!(one == other);
        let third = after([Step::AskInVain(to(2)), Step::AskInVain(to(1)), answers[1], answers[0]]);
        assert!(one == third);
    }
}
