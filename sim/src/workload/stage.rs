//! What an activity can use: connections to brokers, timers, the trace, the run's hash and the committed logs.
//!
//! Each cluster is a world of its own. The stage advances all of them, and its timers, on one clock.

use core::hash::Hash;
use std::sync::mpsc::{Receiver, Sender, channel};

use bytes::Bytes;
use klamm_client::ClusterConfig;
use klamm_core::config::Config;
use klamm_core::edge::ListenerKind;
use klamm_core::image::MetadataImage;
use klamm_core::types::{LeaderEpoch, TopicPartition};
use klamm_wire::batch::{BatchView, Batches};
use klamm_wire::frame::RequestHeader;
use klamm_wire::messages::Request;

use super::WorkCounts;
use super::layout::{Cluster, Draw};
use crate::checkers::{Check, Violation};
use crate::clients::machine::cluster_config;
use crate::clients::{ClientEffect, ClientInput, SimClient};
use crate::clock::Time;
use crate::faults::processes::{Injection, Target};
use crate::ledger::Ledger;
use crate::network::{ClientId, Host, Link, Links, Network, NodeId, Trouble};
use crate::queue::Queue;
use crate::random::Stream;
use crate::replicas::Truth;
use crate::swarm::hosted_credentials;
use crate::trace::Detail;
use crate::waivers::{Subject, Waiver, counts};
use crate::world::address::resolve;
use crate::world::{Machine, World};

/// The participants and checkers of one run of a workload.
pub trait Activity {
    /// Handles an input.
    fn handle(&mut self, stage: &mut Stage, input: Input);

    /// What is still missing, in words. Called every 50 ms after [`Input::Healed`], until it returns `None`.
    fn unfinished(&mut self, stage: &mut Stage) -> Option<String>;

    /// Runs the final checks, and closes all connections. No input follows.
    fn finish(&mut self, stage: &mut Stage);
}

/// A participant's place in the networks of all clusters. Endpoints are numbered from 0, in the order of their creation.
pub type Endpoint = usize;

/// Everything that can happen to an activity.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Input {
    /// A connection of an endpoint is up, is gone, or has a response.
    Kafka(Endpoint, ClientInput),
    /// The timer with this token is due.
    Timer(u64),
    /// A fault must be applied to a process.
    Fault(Injection),
    /// The faults are over: undo those that last, and start what is down.
    Healed,
    /// The mailbox of a schema validator has new batches.
    #[doc(hidden)]
    Mail(Endpoint),
}

/// A check of a workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct CheckCode {
    /// Upper-case letters, such as `SKIP`.
    pub code: &'static str,
    /// What is wrong when it fails, as a clause: "a record was never processed".
    pub meaning: &'static str,
}

impl CheckCode {
    /// A check with this code and meaning.
    pub const fn new(code: &'static str, meaning: &'static str) -> Self {
        Self { code, meaning }
    }
}

/// An endpoint as a client of one cluster. It passes on what arrives.
#[derive(Clone, Debug)]
struct Gateway {
    name: String,
    endpoint: Endpoint,
    inputs: Sender<Input>,
}

impl SimClient for Gateway {
    fn handle(&mut self, _: Time, input: ClientInput, _: &mut Ledger, _: &mut Vec<ClientEffect>) {
        if !matches!(input, ClientInput::Wake) {
            // After the run nothing receives it.
            let _ = self.inputs.send(Input::Kafka(self.endpoint, input));
        }
    }

    fn next_deadline(&self) -> Option<Time> {
        None
    }

    fn wind_down(&mut self, _: Time) {}

    fn is_done(&self) -> bool {
        true
    }

    fn describe(&self) -> String {
        format!("{}: a process of the workload", self.name)
    }

    fn clone_box(&self) -> Box<dyn SimClient> {
        Box::new(self.clone())
    }
}

/// One run of a workload. Clusters are numbered in the order in which the workload has named them.
#[derive(Debug)]
pub struct Stage {
    pub(super) worlds: Vec<World>,
    clusters: Vec<Cluster>,
    /// For each endpoint, its client in each world.
    endpoints: Vec<Vec<ClientId>>,
    timers: Queue<u64>,
    pub(super) timers_fired: u64,
    pub(super) validators: Vec<(NodeId, Endpoint, super::Mailbox)>,
    inputs: (Sender<Input>, Receiver<Input>),
    draw: Draw,
    bug: Option<&'static str>,
    faults_end: Time,
    pub(super) is_healed: bool,
    pub(super) requires_comparisons: bool,
    /// Whether the host ends the run with a graceful shutdown of its processes, and checks that.
    #[doc(hidden)]
    pub checks_shutdown: bool,
}

impl Stage {
    pub(super) fn new(
        worlds: Vec<World>,
        clusters: Vec<Cluster>,
        draw: Draw,
        bug: Option<&'static str>,
        faults_end: Time,
    ) -> Self {
        let (endpoints, timers, inputs) = (Vec::new(), Queue::default(), channel());
        Self {
            worlds,
            clusters,
            endpoints,
            timers,
            timers_fired: 0,
            validators: Vec::new(),
            inputs,
            draw,
            bug,
            faults_end,
            is_healed: false,
            requires_comparisons: false,
            checks_shutdown: false,
        }
    }

    /// True time.
    pub fn now(&self) -> Time {
        self.worlds[0].now()
    }

    /// When the faults end.
    pub fn faults_end(&self) -> Time {
        self.faults_end
    }

    /// Whether the faults have ended.
    pub fn is_healed(&self) -> bool {
        self.is_healed
    }

    /// Whether the workload's bug with this name is injected.
    pub fn has_bug(&self, name: &str) -> bool {
        self.bug == Some(name)
    }

    /// For choices about the shape of the run.
    pub fn draw(&mut self) -> &mut Draw {
        &mut self.draw
    }

    /// A random stream for timing and other choices while the run lasts. Shrinking varies it.
    pub fn random(&self, name: &str, number: u64) -> Stream {
        Stream::numbered(self.worlds[0].seed, name, number)
    }

    /// The clusters, as the workload has described them.
    pub fn clusters(&self) -> &[Cluster] {
        &self.clusters
    }

    /// The configuration of each broker of a cluster.
    pub fn brokers(&self, cluster: usize) -> impl Iterator<Item = &Config> {
        self.worlds[cluster].machines.iter().map(|machine| &machine.config).filter(|it| it.roles.broker)
    }

    /// The machines of a cluster, by their [`NodeId`].
    pub fn machines(&self, cluster: usize) -> &[Machine] {
        &self.worlds[cluster].machines
    }

    /// The newest metadata that any node of a cluster knows.
    pub fn newest_image(&self, cluster: usize) -> Option<&MetadataImage> {
        self.worlds[cluster].newest_image()
    }

    /// Begins the controlled shutdown of a node. It stays down until [`Self::start_node`], or until the faults end.
    pub fn stop_node(&mut self, cluster: usize, node: NodeId) {
        self.worlds[cluster].machines[node].held_down = true;
        self.worlds[cluster].shut_down(node);
    }

    /// Kills a node. It stays down until [`Self::start_node`], or until the faults end.
    pub fn kill_node(&mut self, cluster: usize, node: NodeId) {
        self.worlds[cluster].machines[node].held_down = true;
        self.worlds[cluster].crash(node);
    }

    /// Starts a node, unless it is running.
    pub fn start_node(&mut self, cluster: usize, node: NodeId) {
        self.worlds[cluster].machines[node].held_down = false;
        self.worlds[cluster].start(node);
    }

    /// How a client reaches a cluster, with timeouts that suit a simulation.
    pub fn client_config(&self, cluster: usize, client_id: &str, random: &mut Stream) -> ClusterConfig {
        let machines = &self.worlds[cluster].machines;
        let brokers: Vec<NodeId> =
            (0..machines.len()).filter(|it| machines[*it].config.roles.broker).collect();
        let config = &machines[0].config;
        ClusterConfig {
            credentials: hosted_credentials(config),
            ..cluster_config(client_id, &brokers, config.flaw, random)
        }
    }

    /// The network of the first cluster, for its latency and current slowdown.
    pub fn network(&self) -> &Network {
        &self.worlds[0].network
    }

    /// Adds an endpoint. Its name has no spaces. Network faults apply to it as to any client.
    pub fn add_endpoint(&mut self, name: &str) -> Endpoint {
        let endpoint = self.endpoints.len();
        let gateway = Gateway { name: name.to_owned(), endpoint, inputs: self.inputs.0.clone() };
        let clients = self.worlds.iter_mut().map(|world| world.add_client(Box::new(gateway.clone())));
        self.endpoints.push(clients.collect());
        self.worlds[0].faults.processes.targets.push(Target::new(name));
        endpoint
    }

    /// Chooses the process faults that may hit an endpoint from now on. At first there are none.
    pub fn expose(&mut self, endpoint: Endpoint, is_running: bool, has_http: bool, has_calls: bool) {
        let target = &mut self.worlds[0].faults.processes.targets[endpoint];
        (target.is_running, target.has_http, target.has_calls) = (is_running, has_http, has_calls);
    }

    /// Connects to a broker. `link` names the connection, and is never used twice by an endpoint. Returns false, and no input
    /// follows, if the cluster has no such address.
    pub fn connect(&mut self, endpoint: Endpoint, cluster: usize, link: Link, host: &str, port: u16) -> bool {
        let world = &mut self.worlds[cluster];
        let Some((node, ListenerKind::Broker)) = resolve(host, port) else { return false };
        let exists = node < world.machines.len();
        if exists {
            let effect = match hosted_credentials(&world.machines[node].config) {
                Some(_) => ClientEffect::ConnectGuest(link, node),
                None => ClientEffect::Connect(link, node),
            };
            world.perform_for(self.endpoints[endpoint][cluster], effect);
        }
        exists
    }

    /// Sends a request on a connection that is up.
    pub fn send(
        &mut self,
        endpoint: Endpoint,
        cluster: usize,
        link: Link,
        header: RequestHeader,
        body: Request,
    ) {
        let world = &mut self.worlds[cluster];
        world.allow_topic_changes(&body);
        world
            .perform_for(self.endpoints[endpoint][cluster], ClientEffect::Send(link, header, Box::new(body)));
    }

    /// Closes a connection, after the requests that were sent on it.
    pub fn close(&mut self, endpoint: Endpoint, cluster: usize, link: Link) {
        self.worlds[cluster].perform_for(self.endpoints[endpoint][cluster], ClientEffect::Close(link));
    }

    /// Drops a connection as a crash does: the last requests may be lost, and the broker may not notice.
    pub fn abandon(&mut self, endpoint: Endpoint, cluster: usize, link: Link, random: &mut Stream) {
        self.worlds[cluster].drop_link(self.endpoints[endpoint][cluster], link, random);
    }

    /// Replaces the trouble between an endpoint and all nodes of a cluster; `None` ends it.
    pub fn isolate(
        &mut self,
        endpoint: Endpoint,
        cluster: usize,
        trouble: Option<Trouble>,
        random: &mut Stream,
    ) {
        let (world, cause) = (&mut self.worlds[cluster], usize::MAX - endpoint);
        let change = world.network.relieve(world.now(), cause);
        world.on_links_changed(change, random);
        if let Some(trouble) = trouble {
            let nodes: Vec<Host> = (0..world.machines.len()).map(Host::Node).collect();
            let links = Links::between(&[Host::Client(self.endpoints[endpoint][cluster])], &nodes);
            let change = world.network.trouble(world.now(), cause, links, trouble, random);
            world.on_links_changed(change, random);
        }
    }

    /// Delivers [`Input::Timer`] at this time, or next if it has passed. Timers of one moment keep their order.
    pub fn set_timer(&mut self, at: Time, token: u64) {
        self.timers.push(at.max(self.now()), 0, token);
    }

    /// Adds a value to the run's digest.
    pub fn hash(&mut self, value: &impl Hash) {
        self.worlds[0].feed_hash(value);
    }

    /// Adds a state change of an endpoint to the trace, if there is one.
    pub fn trace(&mut self, endpoint: Endpoint, text: impl FnOnce() -> String) {
        let world = &mut self.worlds[0];
        if world.trace.is_some() {
            let line = format!(">> {} {}", world.faults.processes.targets[endpoint].name, text());
            world.tell(|| line);
        }
    }

    /// Describes one of the things that were checked, for the page of the run and its trace.
    #[doc(hidden)]
    pub fn show_example(&mut self, text: impl FnOnce() -> String) {
        self.worlds[0].tell(|| format!("{}{}", super::EXAMPLE_PREFIX, text()));
    }

    /// As [`Self::trace`], for a trace of all inputs and effects.
    pub fn trace_detail(&mut self, endpoint: Endpoint, text: impl FnOnce() -> String) {
        if self.worlds[0].trace.as_ref().is_some_and(|trace| trace.detail == Detail::All) {
            self.trace(endpoint, text);
        }
    }

    /// Ends the run with a violation of one of the workload's checks.
    pub fn violate(
        &mut self,
        check: CheckCode,
        object: impl core::fmt::Display,
        sentence: impl Into<String>,
    ) {
        self.fail(Check::Own, format!("[{}] {object}", check.code), sentence);
    }

    /// Whether a waiver dismisses a violation that a checker has found: it does if its cause has touched the data in question.
    /// Reports count the dismissals.
    #[must_use]
    pub fn waives(&self, waiver: &'static Waiver, has_cause: bool) -> bool {
        let subject = Subject::default().granted_if(has_cause, waiver);
        self.worlds[0].ledger.waive(Check::Own, self.now(), &subject).is_some()
    }

    /// Counts operations of one kind for the report. A count of 0 declares the kind, so that it is reported if it is never performed.
    pub fn count(&mut self, operation: &str, count: usize) {
        counts::add(&mut self.work().operations, operation, count as u64);
    }

    /// Counts values that a check has compared with what they must be.
    pub fn compared(&mut self, check: CheckCode, count: usize) {
        counts::add(&mut self.work().comparisons, check.code, count as u64);
    }

    /// Makes the run fail if [`Self::compared`] has counted nothing by its end.
    pub fn require_comparisons(&mut self) {
        self.requires_comparisons = true;
    }

    pub(super) fn work(&mut self) -> &mut WorkCounts {
        &mut self.worlds[0].ledger.waived_mut().work
    }

    /// Ends the run with a violation of one of the simulator's own checks.
    pub fn fail(&mut self, check: Check, object: impl Into<String>, sentence: impl Into<String>) {
        let now = self.now();
        self.worlds[0].ledger.violate(check, now, object, sentence);
    }

    fn truth(&self, cluster: usize, partition: &TopicPartition) -> Option<&Truth> {
        self.worlds[cluster].replicas.partitions().iter().rev().find(|truth| truth.name == *partition)
    }

    /// The newest epoch in which a replica has led a partition.
    pub fn leader_epoch(&self, cluster: usize, partition: &TopicPartition) -> Option<LeaderEpoch> {
        self.truth(cluster, partition)?.leader().map(|(epoch, ..)| epoch)
    }

    /// The committed batches of a partition, read from a broker's disk. `None` if the partition does not exist, or while no
    /// replica's files are complete.
    pub fn committed_batches(&self, cluster: usize, partition: &TopicPartition) -> Option<Vec<BatchView>> {
        let truth = self.truth(cluster, partition)?;
        let end = truth.committed_end;
        let complete =
            truth.logs().filter(|(_, log)| log.opened && log.written_end >= end && !log.is_replaced);
        // Files are damaged while their node is down, and the model learns what is left when it has loaded them.
        let world = &self.worlds[cluster];
        let complete = complete
            .filter(|(node, _)| world.faults.victim != Some(*node) || world.machines[*node].is_ready());
        let (node, log) = complete.max_by_key(|(_, log)| (log.compared.min(end), log.leads))?;
        let disk = &self.worlds[cluster].machines[node].disk;
        let mut segments = disk.segments_by_base(log.dir, &partition.to_string());
        segments.sort_by_key(|(base, _)| *base);
        let all = segments.into_iter().flat_map(|(_, bytes)| Batches::new(Bytes::copy_from_slice(bytes)));
        let (mut next, mut batches) = (log.start, Vec::new());
        for batch in all.filter_map(Result::ok) {
            if (next..end).contains(&batch.last_offset()) {
                next = batch.last_offset() + 1;
                batches.push(batch);
            }
        }
        Some(batches)
    }

    /// The first violation, and the cluster that has noticed it.
    pub(super) fn violation(&self) -> Option<(usize, &Violation)> {
        self.worlds.iter().enumerate().find_map(|(cluster, world)| Some((cluster, world.violation()?)))
    }

    /// Lets the next event of any cluster or timer happen. If there is none up to `end`, it is that time now.
    pub(super) fn step(&mut self, activity: &mut dyn Activity, end: Time) -> bool {
        let times = self.worlds.iter().map(World::next_time).chain([self.timers.next_time()]);
        let next = times.enumerate().filter_map(|(source, time)| Some((time?, source))).min();
        let next = next.filter(|(time, _)| *time <= end);
        self.worlds.iter_mut().for_each(|world| world.pass(next.map_or(end, |(time, _)| time)));
        let Some((time, source)) = next else { return false };
        if let Some(world) = self.worlds.get_mut(source) {
            world.step(time);
        } else if let Some(token) = self.timers.pop() {
            self.timers_fired += 1;
            activity.handle(self, Input::Timer(token));
        }
        while let Ok(input) = self.inputs.1.try_recv() {
            activity.handle(self, input);
        }
        self.exchange_with_validators(activity);
        if let Some(injection) = self.worlds[0].faults.processes.injection.take() {
            activity.handle(self, Input::Fault(injection));
        }
        true
    }
}
