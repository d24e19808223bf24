//! The pump: the one task that runs the logic of a node.
//!
//! It takes what has arrived, hands it to the node, and performs the effects of the whole batch. So the
//! appends of many connections share a sync, and a connection is woken once for many replies.

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::sync::Arc;
use std::time::Duration;

use klamm_core::edge::{self, Admission, CloseReason, ConnId, Effect, Effects, Input, Peer, Reply};
use klamm_core::event::{Event, Reason};
use klamm_core::figures::EndOffsets;
use klamm_core::journal::JournalConfig;
use klamm_core::node::Node;
use klamm_core::schema_validation::{BatchId, SchemaVerdict};
use klamm_core::time::{Now, Timestamp};
use klamm_core::types::TopicIdPartition;
use tokio::sync::{mpsc, oneshot, watch};

use crate::disk::{Disk, Storage};
use crate::kerberos::Kerberos;
use crate::limits::Limits;
use crate::loggers;
use crate::logins::Logins;
use crate::metrics::Meters;
use crate::observe;
use crate::peers::Peers;
use crate::platform::Platform;
use crate::state_log::StateLog;
use crate::tls::PeerTls;
use crate::tokens::Tokens;

/// What a pump drives: the node, or a stand-in for it.
pub trait StateMachine: Send + 'static {
    /// See `klamm_core::node::Node::handle`.
    fn handle(&mut self, now: Now, input: Input, fx: &mut Effects);
    /// See `klamm_core::node::Node::next_deadline`.
    fn next_deadline(&self) -> Option<Timestamp>;
    /// The node, for those who look at it from outside; a stand-in has none to show.
    fn node(&self) -> Option<&Node> {
        None
    }

    /// Passes its entries to the audit log of the process.
    #[doc(hidden)]
    fn flush_audit(&mut self) {}

    /// The node, for its exchange with the schema validator.
    #[doc(hidden)]
    fn node_mut(&mut self) -> Option<&mut Node> {
        None
    }
}

pub use crate::looks::{Look, Walk};

/// The name that [`StateMachine`] had first.
pub use self::StateMachine as Machine;

/// What reaches the logic thread.
#[derive(Debug)]
pub enum Arrival {
    /// A connection was accepted; its replies go to the sender, which the connection's bound on open requests
    /// keeps short.
    Opened(ConnId, Peer, mpsc::UnboundedSender<Outgoing>),
    /// Somebody looks at the node between two inputs.
    Look(Look),
    /// Somebody looks at one part of the node after another, each between two inputs.
    Walk(Walk),
    /// Somebody wants to know where these logs end, wherever they are led.
    Survey(Vec<TopicIdPartition>, oneshot::Sender<Vec<(TopicIdPartition, EndOffsets)>>),
    /// Anything else.
    Input(Input),
}

/// What a connection is told.
#[derive(Debug)]
pub enum Outgoing {
    /// To be sent, with the files in which its records also stand: one for each extent, in their order.
    Reply(Reply, Vec<Option<Arc<File>>>),
    /// To be closed after what was told before.
    Close(CloseReason),
    /// With the next reply it may send something else.
    Admit(Admission),
}

/// Whether a node is still wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Life {
    /// It is.
    Wanted,
    /// It is, later: until then its logic stands still.
    Paused,
    /// Its owner has gone without an orderly stop.
    Dropped,
    /// A disk thread has panicked.
    Panicked,
}

/// How a running node has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ended {
    /// The node halted; [`Reason::Shutdown`] is the good end.
    Halted(Reason),
    /// Its owner has gone without an orderly stop.
    Dropped,
    /// One of its threads has panicked: an invariant is broken, and nothing was acknowledged after that.
    Panicked,
}

/// One node with everything that is its own. See the module's text.
pub struct Pump<P: Platform, M: StateMachine> {
    platform: P,
    machine: M,
    inputs: mpsc::Receiver<Arrival>,
    batch_inputs: usize,
    storage: Storage<P>,
    connections: BTreeMap<ConnId, mpsc::UnboundedSender<Outgoing>>,
    peers: Peers<P>,
    effects: Effects,
    life: watch::Receiver<Life>,
    on_event: Box<dyn FnMut(&Event) + Send>,
    ended: Option<Ended>,
    refusals: observe::Refusals,
    state_log: StateLog,
    /// For answers of what takes its time.
    answers: mpsc::WeakSender<Arrival>,
    tokens: Arc<Tokens>,
    /// Who waits for [`Effect::Surveyed`], by its number.
    surveys: BTreeMap<u64, oneshot::Sender<Vec<(TopicIdPartition, EndOffsets)>>>,
    next_survey: u64,
    /// Those that have not come to their end, in turns.
    walks: VecDeque<Walk>,
    kerberos: Arc<Kerberos>,
    /// The node wants to know how long requests take.
    measures_work: bool,
    /// Bounded by the Produce requests that wait.
    verdicts: (mpsc::UnboundedSender<Validated>, mpsc::UnboundedReceiver<Validated>),
    /// Whether a batch has ever gone to the schema validator.
    validates: bool,
}

type Validated = (BatchId, SchemaVerdict);

impl<P: Platform, M: StateMachine> Drop for Pump<P, M> {
    fn drop(&mut self) {
        self.storage.disk.close();
    }
}

impl<P: Platform, M: StateMachine> Pump<P, M> {
    /// A pump that is not running. Other nodes' answers come in with the rest, as long as somebody else holds a
    /// sender of `inputs`. `on_event` sees every observation of the node, on the logic thread.
    pub fn new(
        platform: P,
        machine: M,
        (inputs, answers): (mpsc::Receiver<Arrival>, mpsc::WeakSender<Arrival>),
        disk: Disk<P>,
        limits: &Limits,
        life: watch::Receiver<Life>,
        on_event: Box<dyn FnMut(&Event) + Send>,
    ) -> Self {
        let peers = Peers::new(platform.clone(), answers.clone());
        Self {
            platform,
            machine,
            inputs,
            batch_inputs: limits.batch_inputs,
            storage: Storage::new(disk),
            connections: BTreeMap::new(),
            peers,
            effects: Effects::new(),
            life,
            on_event,
            ended: None,
            refusals: observe::Refusals::default(),
            state_log: StateLog::default(),
            answers,
            tokens: Arc::default(),
            surveys: BTreeMap::new(),
            next_survey: 0,
            walks: VecDeque::new(),
            kerberos: Arc::default(),
            measures_work: false,
            verdicts: mpsc::unbounded_channel(),
            validates: false,
        }
    }

    /// Serves the node's syncs from a journal.
    pub(crate) fn with_journal(mut self, config: JournalConfig, seed: u64) -> Self {
        self.storage.open_journal(config, seed);
        self
    }

    /// Counts there what goes over connections to other nodes.
    pub(crate) fn metered_by(mut self, meters: Arc<Meters>) -> Self {
        self.peers.meters = meters;
        self
    }

    /// Logs in at other nodes where they want it.
    #[must_use]
    pub fn with_logins(mut self, logins: Logins) -> Self {
        self.tokens = Arc::clone(&logins.tokens);
        self.kerberos = Arc::clone(&logins.kerberos);
        self.peers.log_in_by(logins);
        self
    }

    /// Other nodes are reached so.
    pub(crate) fn reaching(mut self, tls: PeerTls) -> Self {
        self.peers.tls = tls;
        self
    }

    /// Runs until the node halts or nobody wants it any more.
    pub async fn run(mut self) -> Ended {
        let mut batch = Vec::with_capacity(self.batch_inputs);
        self.machine.handle(self.platform.now(), Input::Start, &mut self.effects);
        self.perform();
        loop {
            if let Some(ended) = self.ended.take() {
                return ended;
            }
            let deadline = self.machine.next_deadline();
            let wake_at = deadline.into_iter().chain(self.state_log.deadline()).min();
            tokio::select! {
                biased;
                _ = self.life.changed() => {
                    if let Some(ended) = self.stand_still().await {
                        return ended;
                    }
                }
                Some(validated) = self.verdicts.1.recv(), if self.validates => self.on_validated(validated),
                _ = self.inputs.recv_many(&mut batch, self.batch_inputs) => {}
                () = sleep_until(&self.platform, wake_at) => {}
                () = self.platform.give_way(), if !self.walks.is_empty() => {}
            }
            let now = self.platform.now();
            for arrival in batch.drain(..) {
                self.take_in(now, arrival);
            }
            // Also under a load that never lets the queue run dry.
            if deadline.is_some_and(|deadline| deadline <= now.monotonic) {
                self.machine.handle(now, Input::Wake, &mut self.effects);
            }
            self.perform();
            self.state_log.update(now.monotonic, self.machine.node());
            self.walk_on();
            self.peers.meters.worked(self.platform.now().monotonic.0.saturating_sub(now.monotonic.0));
        }
    }

    fn on_validated(&mut self, first: Validated) {
        let Some(node) = self.machine.node_mut() else { return };
        for (id, verdict) in std::iter::successors(Some(first), |_| self.verdicts.1.try_recv().ok()) {
            node.put_schema_verdict(id, verdict);
        }
        self.machine.handle(self.platform.now(), Input::Wake, &mut self.effects);
    }

    fn start_validations(&mut self) {
        for (id, check) in self.machine.node_mut().map(Node::take_schema_checks).unwrap_or_default() {
            let verdicts = self.verdicts.0.clone();
            self.validates = true;
            crate::schema_validation::validate(
                check,
                Box::new(move |verdict| _ = verdicts.send((id, verdict))),
            );
        }
    }

    /// Shows one part to one of those that walk.
    fn walk_on(&mut self) {
        if let (Some(mut walk), Some(node)) = (self.walks.pop_front(), self.machine.node())
            && (walk.0)(node)
        {
            self.walks.push_back(walk);
        }
    }

    /// Does nothing while the node is paused; then says whether it has ended.
    async fn stand_still(&mut self) -> Option<Ended> {
        // Whoever owned the node may have gone without a word.
        let life = self.life.wait_for(|life| *life != Life::Paused).await.map(|life| *life);
        match life {
            Ok(Life::Wanted) => None,
            Ok(Life::Paused) => unreachable!("that was waited for to end"),
            Ok(Life::Panicked) => Some(Ended::Panicked),
            Ok(Life::Dropped) | Err(_) => Some(Ended::Dropped),
        }
    }

    fn take_in(&mut self, now: Now, arrival: Arrival) {
        let input = match arrival {
            Arrival::Opened(id, peer, replies) => {
                let replaced = self.connections.insert(id, replies);
                assert!(replaced.is_none(), "{id:?} was opened twice");
                Input::Opened(id, peer)
            }
            Arrival::Look(look) => {
                if let Some(node) = self.machine.node() {
                    (look.0)(node);
                }
                return;
            }
            Arrival::Walk(walk) => return self.walks.push_back(walk),
            Arrival::Survey(partitions, answer) => {
                let number = self.next_survey;
                self.next_survey += 1;
                self.surveys.insert(number, answer);
                Input::Survey(number, partitions)
            }
            Arrival::Input(Input::Disk(op, result)) => return self.storage.receive(op, result),
            Arrival::Input(input) => input,
        };
        match &input {
            Input::Closed(id) => {
                self.connections.remove(id);
                self.kerberos.forget(*id);
            }
            Input::Shutdown => self.state_log.close(now.monotonic, self.machine.node()),
            Input::Request(id, _) if self.measures_work => return self.measure(*id, now, input),
            _ => {}
        }
        self.machine.handle(now, input, &mut self.effects);
    }

    /// Hands a request over, and says how long it has kept this thread busy.
    fn measure(&mut self, id: ConnId, now: Now, request: Input) {
        let before = self.platform.now().monotonic;
        self.machine.handle(now, request, &mut self.effects);
        let time = Duration::from_nanos(self.platform.now().monotonic.0.saturating_sub(before.0));
        self.machine.handle(now, Input::Worked(id, time), &mut self.effects);
    }

    /// Performs effects, and those that follow from what was done at once, until there are none.
    fn perform(&mut self) {
        loop {
            self.machine.flush_audit();
            self.start_validations();
            let mut effects = std::mem::take(&mut self.effects);
            for effect in effects.drain(..) {
                self.perform_one(effect);
            }
            // The list's memory is used again.
            self.effects = effects;
            self.storage.run();
            if self.storage.completed.is_empty() || self.ended.is_some() {
                return;
            }
            let now = self.platform.now();
            for input in self.storage.completed.drain(..) {
                self.machine.handle(now, input, &mut self.effects);
            }
        }
    }

    fn perform_one(&mut self, effect: Effect) {
        match effect {
            Effect::Reply(id, reply) => {
                // A connection that has gone meanwhile wants no reply.
                if let Some(connection) = self.connections.get(&id) {
                    // Found now: later effects may give the names to other files.
                    let files =
                        edge::extents(&reply).map(|extent| self.storage.disk.open_file(extent)).collect();
                    let _ = connection.send(Outgoing::Reply(reply, files));
                }
            }
            Effect::Close(id, reason) => {
                self.kerberos.forget(id);
                if let Some(connection) = self.connections.remove(&id) {
                    let _ = connection.send(Outgoing::Close(reason));
                }
            }
            Effect::Admit(id, admission) => {
                if let Some(connection) = self.connections.get(&id) {
                    let _ = connection.send(Outgoing::Admit(admission));
                }
            }
            Effect::Send(channel, address, request) => self.peers.send(channel, address, *request),
            Effect::Disconnect(channel) => self.peers.disconnect(channel),
            Effect::Disk(op) => self.storage.submit(op),
            Effect::Job(job) => self.storage.disk.compute(job),
            Effect::Observe(event) => {
                observe::log(&event);
                self.state_log.observe(&event);
                if matches!(event, Event::LoginRefused { .. }) {
                    self.refusals.log(self.platform.now().monotonic, &event);
                }
                (self.on_event)(&event);
            }
            Effect::Surveyed(number, ends) => {
                // Whoever has gone wants no answer.
                let _ = self.surveys.remove(&number).map(|answer| answer.send(ends));
            }
            Effect::SetLogLevel(logger, level) => loggers::change(logger, level),
            Effect::MeasureWork(is_wanted) => {
                self.measures_work = is_wanted;
                self.storage.disk.measure_jobs(is_wanted);
            }
            Effect::Halt(reason) => self.ended = Some(Ended::Halted(reason)),
            Effect::Negotiate(ticket, listener, token) => {
                let (platform, kerberos) = (self.platform.clone(), Arc::clone(&self.kerberos));
                let answers = self.answers.clone();
                kerberos.expect(ticket.connection);
                self.platform.spawn(async move {
                    let take = move || kerberos.take(ticket.connection, &listener, &token);
                    let negotiated = platform.compute(take).await;
                    if let Some(inputs) = answers.upgrade() {
                        let _ = inputs.send(Arrival::Input(Input::Negotiated(ticket, negotiated))).await;
                    }
                });
            }
            Effect::CheckToken(ticket, listener, signed) => {
                let (platform, tokens) = (self.platform.clone(), Arc::clone(&self.tokens));
                let answers = self.answers.clone();
                self.platform.spawn(async move {
                    let checked = tokens.check(&platform, &listener, signed).await;
                    // Without the node, nobody wants to know.
                    if let Some(inputs) = answers.upgrade() {
                        let _ = inputs.send(Arrival::Input(Input::TokenChecked(ticket, checked))).await;
                    }
                });
            }
            Effect::CheckStores(ticket, changes) => {
                let (platform, tls, answers) =
                    (self.platform.clone(), self.peers.tls.clone(), self.answers.clone());
                self.platform.spawn(async move {
                    let checked = platform.compute(move || tls.check_changes(&changes)).await;
                    if let Some(inputs) = answers.upgrade() {
                        let _ = inputs.send(Arrival::Input(Input::StoresChecked(ticket, checked))).await;
                    }
                });
            }
            Effect::ExchangeStores(listener, changes) => {
                if let Some(tls) = self.peers.tls.listener(&listener) {
                    tls.want(changes);
                    let platform = self.platform.clone();
                    self.platform.spawn(async move {
                        let now_ms = platform.now().wall_ms;
                        platform.compute(move || tls.exchange(&listener, now_ms)).await;
                    });
                }
            }
        }
    }
}

async fn sleep_until(platform: &impl Platform, deadline: Option<Timestamp>) {
    match deadline {
        Some(deadline) => platform.sleep_until(deadline).await,
        None => std::future::pending().await,
    }
}
