//! The stage: the world of a scenario, and what its script knows about it.

use std::collections::BTreeSet;

use klamm_core::config::{Config, FlushPolicy, Listener, MechanismConfig, SecurityProtocol, Voter};
use klamm_core::edge::ListenerKind;
use klamm_core::flaw::Flaw;
use klamm_core::format::{InitialVoters, files};
use klamm_core::security::Principal;
use klamm_core::security::acl::Authorizer;
use klamm_core::security::delegation::TokenKey;
use klamm_core::security::sasl::Mechanism;
use klamm_core::sorted::{SortedMap, SortedSet};
use klamm_core::types::{BrokerId, TopicPartition};
use klamm_wire::{Secret, Uuid};

use super::actor::{Actor, SCRAM};
use super::measure::{Goal, Open};
use super::story::{Action, Client, ClientKind, Load, Nodes, Scenario, Step, Topic, Verb};
use crate::checkers::{Check, Violation};
use crate::clients::record::RecordId;
use crate::clock::{Clock, Time};
use crate::ledger::PartitionId;
use crate::network::NodeId;
use crate::run::phases::has_too_many_events;
use crate::session::look_of;
use crate::world::address::{BROKER_LISTENER, CONTROLLER_LISTENER, GUEST_LISTENER, address, listeners};
use crate::world::{Heard, World};

/// How long a login lasts.
const LOGIN_MS: i64 = 2_000;

/// What a script knows while it is played.
pub(super) struct Stage<'a> {
    pub(super) scenario: &'a Scenario,
    pub(super) seed: u64,
    pub(super) flaw: Option<Flaw>,
    /// Machines with names of their own.
    pub(super) given: SortedMap<String, Vec<NodeId>>,
    /// Records by the names they have in the script.
    pub(super) labels: SortedMap<String, RecordId>,
    /// What was read at the end by somebody who is shown committed transactions only, with how often.
    pub(super) shown: SortedMap<RecordId, u32>,
    /// Steps that wait for their condition.
    pub(super) rules: Vec<Step>,
    /// Every trouble of links so far, with its name.
    pub(super) harms: Vec<Option<String>>,
    /// What has happened since the script looked last.
    pub(super) heard: Vec<Heard>,
    /// Lines whose steps are left out.
    pub(super) but: BTreeSet<usize>,
    /// What somebody wants to reach by hand.
    pub(super) goals: Vec<Goal>,
    /// What is asked about this run.
    pub(super) open: Vec<Open>,
    /// What the world looked like when goals and questions were looked at last.
    look: u64,
}

/// The `node.id` of a machine: not its index, so that one taken for the other is noticed.
pub(super) fn broker_id(node: NodeId) -> BrokerId {
    BrokerId::try_from(node).expect("few machines") + 1
}

/// Clients that log in have a listener of their own.
fn let_guests_in(config: &mut Config) {
    let scram = MechanismConfig { max_reauth_ms: LOGIN_MS, ..MechanismConfig::default() };
    let mechanisms = [(Mechanism::Scram(SCRAM), scram)];
    // At the same address, so that they are sent there again.
    let own = config.listeners.iter().find(|listener| *listener.name == *BROKER_LISTENER).cloned();
    config.listeners.extend(own.map(|own| Listener { name: GUEST_LISTENER.into(), ..own }));
    config.secured_listeners.insert(GUEST_LISTENER.into(), SecurityProtocol::SaslPlaintext);
    config.sasl.listeners.insert(GUEST_LISTENER.into(), mechanisms.into());
    config.delegation.key = Some(TokenKey(Secret::from("token-secret")));
}

fn configs(scenario: &Scenario, flaw: Option<Flaw>) -> Vec<Config> {
    let machines = || 0..scenario.machines.len();
    let voter =
        |node: NodeId| Voter { id: broker_id(node), address: address(node, ListenerKind::Controller) };
    let voters: Vec<Voter> =
        machines().filter(|node| scenario.machines[*node].controller).map(voter).collect();
    let has_users = scenario.clients.iter().any(|client| client.user.is_some());
    let super_users = [Principal::anonymous(), Principal::user("node")];
    let authorizer = Authorizer { super_users: super_users.into(), allow_if_no_acl: false };
    let config = |node: NodeId| Config {
        node_id: broker_id(node),
        roles: scenario.machines[node],
        listeners: listeners(node, scenario.machines[node]),
        quorum_voters: if scenario.machines.len() > 1 { voters.clone() } else { Vec::new() },
        controller_listeners: if scenario.machines.len() > 1 {
            vec![CONTROLLER_LISTENER.into()]
        } else {
            Vec::new()
        },
        cluster_id: (scenario.machines.len() > 1).then_some(Uuid([7; 16]).into()),
        flaw,
        authorizer: has_users.then(|| authorizer.clone()),
        ..scenario.config.clone()
    };
    let mut configs: Vec<Config> = machines().map(config).collect();
    if scenario.clients.iter().any(|client| client.login.is_some()) {
        configs.iter_mut().for_each(let_guests_in);
    }
    configs
}

/// A setting that a topic begins with.
fn setting<'a>(topic: &'a Topic, key: &str) -> Option<&'a str> {
    topic.settings.iter().find(|(known, _)| known == key).map(|(_, value)| value.as_str())
}

/// Whether voters are written down, or others vote in the end than in the beginning.
fn changes_voters(scenario: &Scenario) -> bool {
    let is_change = |step: &Step| {
        matches!(step.action, Action::Client { verb: Verb::Upgrade { .. } | Verb::Vote { .. }, .. })
    };
    scenario.script.iter().any(is_change)
}

/// Formats the disks of controllers: whoever votes is known by the directory of his log.
fn prepare_disks(configs: &[Config], world: &mut World) {
    for (node, config) in configs.iter().enumerate().filter(|(_, config)| config.roles.controller) {
        let directory = Uuid([u8::try_from(broker_id(node)).expect("few machines"); 16]);
        let cluster_id = config.cluster_id.clone().unwrap_or_else(|| Uuid([7; 16]).into());
        let files = files(config, cluster_id, directory, &InitialVoters::Elsewhere);
        world.prepare_disk(node, Some(directory), files);
    }
}

impl<'a> Stage<'a> {
    /// The world of a scenario, with its machines started and its actors in their places.
    pub(super) fn set(
        scenario: &'a Scenario,
        seed: u64,
        flaw: Option<Flaw>,
        trace: Option<crate::trace::Trace>,
    ) -> (Self, World) {
        let mut world = World::new(seed, scenario.network);
        if let Some(trace) = trace {
            world.keep_trace(trace);
        }
        world.listen();
        let configs = configs(scenario, flaw);
        for config in &configs {
            world.add_machine(config.clone(), scenario.disk, Clock::new(0, 0));
        }
        if changes_voters(scenario) {
            prepare_disks(&configs, &mut world);
        }
        let voters = (0..scenario.machines.len()).filter(|node| scenario.machines[*node].controller);
        world.set_voters(&voters.collect::<Vec<_>>());
        let stage = Self {
            scenario,
            seed,
            flaw,
            given: SortedMap::new(),
            labels: SortedMap::new(),
            shown: SortedMap::new(),
            rules: Vec::new(),
            harms: Vec::new(),
            heard: Vec::new(),
            but: BTreeSet::new(),
            goals: Vec::new(),
            open: Vec::new(),
            look: 0,
        };
        stage.note_topics(&mut world);
        let admin = Client {
            name: "admin".to_owned(),
            kind: ClientKind::Admin,
            timeout_ms: 3_000,
            request_ms: None,
            user: None,
            login: None,
            token_of: None,
            former_name: None,
            is_program: false,
        };
        for (number, client) in scenario.clients.iter().chain([&admin]).enumerate() {
            let mut actor = stage.actor(client, number as u64, &mut world);
            actor.is_watching = matches!(client.kind, ClientKind::Admin);
            world.add_client(Box::new(actor));
        }
        (stage, world)
    }

    pub(super) fn actor(&self, client: &Client, number: u64, world: &mut World) -> Actor {
        let all = (0..self.scenario.partitions.len()).collect();
        Actor::new(self.seed, client, number, &self.brokers(), all, self.flaw, &mut world.ledger)
    }

    pub(super) fn brokers(&self) -> Vec<NodeId> {
        (0..self.scenario.machines.len()).filter(|node| self.scenario.machines[*node].broker).collect()
    }

    fn note_topics(&self, world: &mut World) {
        let ledger = &mut world.ledger;
        let config = &self.scenario.config;
        ledger.default_policy = config.flush_policy;
        ledger.losses.shards = (config.offsets_topic_partitions, config.transaction_topic_partitions);
        let written_in_transactions = transactional(self.scenario);
        for topic in &self.scenario.topics {
            let policy = match setting(topic, "klamm.flush.policy") {
                Some("written") => FlushPolicy::Written,
                Some(_) => FlushPolicy::Synced,
                None => ledger.default_policy,
            };
            let replicas = topic.replicas.len();
            let min_isr = setting(topic, "min.insync.replicas").and_then(|value| value.parse().ok());
            let min_isr = min_isr.unwrap_or(1_usize).min(replicas);
            for partition in 0..topic.partitions {
                let name = TopicPartition { topic: topic.name.clone(), partition };
                let id = ledger.add_partition(name, policy, (min_isr, replicas), false);
                ledger.partitions[id].wants_unclean =
                    setting(topic, "unclean.leader.election.enable") == Some("true");
                ledger.partitions[id].may_expire =
                    ["retention.ms", "retention.bytes"].iter().any(|key| setting(topic, key).is_some());
                ledger.partitions[id].is_transactional = written_in_transactions.contains(&id);
                ledger.partitions[id].is_compacted =
                    setting(topic, "cleanup.policy").is_some_and(|policy| policy.contains("compact"));
            }
        }
    }

    /// Runs until `end`, or until `done` says so, and does what rules ask for on the way. Returns whether it did.
    pub(super) fn run_until(
        &mut self,
        world: &mut World,
        end: Time,
        mut done: impl FnMut(&mut Self, &mut World) -> Result<bool, Violation>,
    ) -> Result<bool, Violation> {
        world.touch();
        // A step has changed something, or a client has.
        self.look = 0;
        loop {
            self.heard.append(&mut world.listen().heard);
            self.look_again(world);
            self.follow_rules(world)?;
            if let Some(violation) = world.violation() {
                return Err(violation.clone());
            }
            if done(self, world)? {
                self.heard.clear();
                return Ok(true);
            }
            self.heard.clear();
            if has_too_many_events(world) {
                let sentence = format!("the run did not finish within {} events", world.events());
                return Err(Violation::new(Check::Live, world.now(), "world", sentence));
            }
            if !world.step(end) {
                // Nothing happens any more before that: time goes on all the same.
                world.pass(end);
                return Ok(false);
            }
        }
    }

    /// Looks at goals and questions, if there is something new to see.
    fn look_again(&mut self, world: &mut World) {
        if self.goals.is_empty() && self.open.is_empty() {
            return;
        }
        let look = look_of(world, 0);
        if look != self.look || !self.heard.is_empty() {
            self.look = look;
            self.look(world);
        }
    }

    fn follow_rules(&mut self, world: &mut World) -> Result<(), Violation> {
        let mut at = 0;
        while let Some(rule) = self.rules.get(at) {
            let Action::When(condition, _) = &rule.action else { unreachable!("a rule") };
            if !self.is_so(world, condition) {
                at += 1;
                continue;
            }
            let Step { text, action, .. } = self.rules.remove(at);
            world.tell(|| format!("-- {text}"));
            let Action::When(_, steps) = action else { unreachable!("just looked at") };
            for step in &steps {
                world.tell(|| format!("-- {}", step.text));
                self.perform(world, step)?;
            }
            world.touch();
        }
        Ok(())
    }

    /// The machines that are meant, now.
    pub(super) fn nodes(&self, world: &World, nodes: &Nodes) -> Vec<NodeId> {
        let all = 0..self.scenario.machines.len();
        match nodes {
            Nodes::Node(node) => vec![*node],
            Nodes::Named(name) => self.given.get(name).cloned().unwrap_or_default(),
            Nodes::All => all.collect(),
            Nodes::Leader(partition) => leader(world, partition).into_iter().collect(),
            Nodes::Follower(partition) => followers(world, partition).into_iter().take(1).collect(),
            Nodes::Followers(partition) => followers(world, partition),
            Nodes::Others(but) => {
                let but: Vec<NodeId> = but.iter().flat_map(|nodes| self.nodes(world, nodes)).collect();
                all.filter(|node| !but.contains(node)).collect()
            }
        }
    }

    /// The machines that are meant, of which there has to be one at least.
    pub(super) fn some_nodes(
        &self,
        world: &World,
        step: &Step,
        nodes: &[Nodes],
    ) -> Result<Vec<NodeId>, Violation> {
        let found: Vec<NodeId> = nodes.iter().flat_map(|nodes| self.nodes(world, nodes)).collect();
        if found.is_empty() {
            Err(self.broken(world, step, "no node has this role at this time"))
        } else {
            Ok(found)
        }
    }

    /// A step has not come true.
    pub(super) fn broken(&self, world: &World, step: &Step, what: impl core::fmt::Display) -> Violation {
        let object = format!("line {}", step.line);
        Violation::new(Check::Script, world.now(), object, format!("{:?}: {what}", step.text))
    }
}

/// Whoever leads a partition now; of several, who does in the newest epoch.
pub(super) fn leader(world: &World, partition: &TopicPartition) -> Option<NodeId> {
    let views = (0..world.machines.len()).filter_map(|node| Some((world.view(node, partition)?, node)));
    let leaders = views.filter(|(view, _)| view.leads);
    leaders.max_by_key(|(view, _)| view.epoch).map(|(_, node)| node)
}

fn followers(world: &World, partition: &TopicPartition) -> Vec<NodeId> {
    let leader = leader(world, partition);
    let has = |node: &NodeId| world.view(*node, partition).is_some() && Some(*node) != leader;
    (0..world.machines.len()).filter(has).collect()
}

/// Partitions that are written to in transactions.
pub(super) fn transactional(scenario: &Scenario) -> SortedSet<PartitionId> {
    let inner = |step: &'_ Step| match &step.action {
        Action::When(_, steps) => steps.clone(),
        _ => vec![step.clone()],
    };
    let sent = scenario.script.iter().flat_map(inner).filter_map(|step| match step.action {
        Action::Client { verb: Verb::Send { to, .. }, .. } => to,
        _ => None,
    });
    sent.chain(loaded(scenario)).collect()
}

/// Those of them that clients of random runs write to, and judge.
pub(super) fn loaded(scenario: &Scenario) -> impl Iterator<Item = PartitionId> + '_ {
    let written = scenario.loads.iter().filter_map(|load| match load {
        Load::Transactor { partitions, .. } => Some(partitions),
        _ => None,
    });
    written.flatten().copied()
}
