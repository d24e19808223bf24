//! The state of the host: its processes, their connections and exchanges, and its timers.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use klamm_client::{ClusterConfig, NodeRef};
use klamm_service::{
    Bytes, CallError, CallId, ClientId, CloseReason, ClusterError, ClusterId, ExchangeId, Halt, MemoryStore,
    RequestHead, ResponseHead, Str,
};
use klamm_sim::clients::ClientInput;
use klamm_sim::clock::{Clock, Time};
use klamm_sim::network::{Link, Network, PacketToken};
use klamm_sim::panics;
use klamm_sim::random::Stream;
use klamm_sim::workload::{Injection, Stage};
use klamm_wire::messages::Request;

use crate::checker::{ASSERTION, Checker, Observation, Origin};
use crate::process::{Call, Process, Reply, Task};

/// All processes of a run. The index of a process is also its endpoint.
pub(crate) struct Host {
    pub(crate) slots: Vec<Slot>,
    pub(crate) checker: Box<dyn Checker>,
    pub(crate) timers: BTreeMap<u64, Timer>,
    pub(crate) last_timer: u64,
    pub(crate) last_link: Link,
    /// Carries HTTP. A process is the client with its index when it sends a request, and the node with it when it listens.
    pub(crate) network: Network,
    /// By connection: each exchange has its own.
    pub(crate) exchanges: BTreeMap<usize, Exchange>,
    pub(crate) phase: Phase,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    Working,
    /// The checker has made its final checks.
    Checked,
    ShuttingDown,
}

/// What outlives the incarnations of a process.
pub(crate) struct Slot {
    pub(crate) process: Process,
    pub(crate) origin: Origin,
    pub(crate) clock: Clock,
    pub(crate) random: Stream,
    pub(crate) stores: Vec<MemoryStore>,
    pub(crate) running: Option<Running>,
    /// It has halted by itself, and is not restarted.
    pub(crate) is_finished: bool,
    pub(crate) has_http: bool,
    /// How often it has taken each kind of step.
    pub(crate) steps: BTreeMap<&'static str, u64>,
    pub(crate) isolated_until: Time,
    pub(crate) http_fails_until: Time,
    pub(crate) calls_fail_until: Time,
}

/// One incarnation.
#[derive(Default)]
pub(crate) struct Running {
    pub(crate) tasks: Vec<TaskState>,
    pub(crate) connections: BTreeMap<Link, Connection>,
    pub(crate) paused_until: Option<Time>,
    /// The end of the outage that has started.
    pub(crate) outage_until: Option<Time>,
    /// What has arrived during the pause.
    pub(crate) held: VecDeque<Delivery>,
    pub(crate) shutdown: Option<Shutdown>,
    /// The process dies during its next effects.
    pub(crate) crash: Option<Crash>,
    /// A fault that waits for one of its steps.
    pub(crate) aim: Option<Injection>,
    pub(crate) failure: Option<Halt>,
}

#[derive(Clone, Copy)]
pub(crate) struct Shutdown {
    /// From then on, unfinished exchanges no longer delay `Stop`.
    pub(crate) stop_at: Time,
    /// How long the process stays down; `None` if it has begun the shutdown itself.
    pub(crate) down_ms: Option<u64>,
}

#[derive(Clone, Copy)]
pub(crate) struct Crash {
    pub(crate) down_ms: u64,
    pub(crate) loses_store: bool,
}

pub(crate) struct TaskState {
    pub(crate) task: Box<dyn Task>,
    pub(crate) is_halted: bool,
    pub(crate) has_got_stop: bool,
    /// When a timer wakes it.
    pub(crate) armed: Option<Time>,
    /// The time of its last wake-up, and how many it has had at that time.
    pub(crate) wakes: (Time, u32),
    /// The cluster of each open client.
    pub(crate) clients: BTreeMap<ClientId, usize>,
    /// The cluster of each definition that is not released; `None` until it is answered.
    pub(crate) definitions: BTreeMap<ClusterId, Option<usize>>,
    pub(crate) exchanges: BTreeMap<ExchangeId, (usize, Side)>,
    pub(crate) calls: BTreeSet<CallId>,
    pub(crate) memberships: BTreeMap<ClientId, Str>,
    /// How often it has reported each event.
    pub(crate) events: BTreeMap<&'static str, u32>,
}

/// A task of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct TaskRef {
    pub(crate) process: usize,
    pub(crate) task: usize,
}

/// A connection to a broker.
pub(crate) struct Connection {
    pub(crate) task: usize,
    pub(crate) client: ClientId,
    pub(crate) cluster: usize,
    pub(crate) node: NodeRef,
    /// Requests without a response: correlation id, time and body.
    pub(crate) pending: VecDeque<(i32, Time, Request)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    Client,
    Server,
}

/// An HTTP exchange, until both of its ends are finished.
pub(crate) struct Exchange {
    /// Indexed by [`Side`].
    pub(crate) ends: [End; 2],
    /// The client has learned that the server has accepted the connection.
    pub(crate) is_connected: bool,
    /// What the client has written before that.
    pub(crate) unsent: Vec<Part>,
    pub(crate) has_response: bool,
}

#[derive(Default)]
pub(crate) struct End {
    pub(crate) process: usize,
    pub(crate) is_open: bool,
    /// The task that knows the exchange, and its id there.
    pub(crate) owner: Option<(usize, ExchangeId)>,
    pub(crate) writing: Writing,
    pub(crate) is_paused: bool,
    /// Parts that have not arrived at the other end, with the time at which they were sent. Lost ones stay here.
    pub(crate) in_transit: VecDeque<(Time, Part)>,
    /// Parts that have arrived, and that the service has not got yet.
    pub(crate) received: VecDeque<Part>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Writing {
    #[default]
    NotBegun,
    Streaming,
    Ended,
}

pub(crate) enum Part {
    Request(Box<RequestHead>),
    Response(Box<ResponseHead>),
    /// The flag marks the last piece of a streamed chunk, which `Writable` answers.
    Data(Bytes, bool),
    End,
    Closed(CloseReason),
}

pub(crate) enum Timer {
    Start(usize),
    /// For this incarnation of a process.
    Deliver(usize, u32, Delivery),
    Resume(usize),
    Kill(usize, u32),
    Reconnect(usize),
    Execute {
        at: TaskRef,
        caller: Origin,
        id: CallId,
        call: Call,
        replies: bool,
    },
    Packet(PacketToken),
    Keepalive(usize),
}

/// Work for a running process. A pause holds it back.
pub(crate) enum Delivery {
    /// The answer to a task's definition of a cluster.
    Defined(usize, ClusterId, Result<(usize, Box<ClusterConfig>), ClusterError>),
    Wake(usize),
    Kafka(ClientInput),
    Reply(usize, CallId, Result<Reply, CallError>),
    Message {
        from: usize,
        to: usize,
        message: Bytes,
    },
    /// An end of an exchange may have parts to deliver.
    Readable(usize, Side),
    Writable(usize, Side),
    ResponseDue(usize),
    Unreachable(usize, ExchangeId),
    Drain {
        down_ms: Option<u64>,
    },
    MaybeStop,
    ShutdownDeadline,
}

impl Host {
    pub(crate) fn set_timer(&mut self, stage: &mut Stage, at: Time, timer: Timer) {
        self.last_timer += 1;
        self.timers.insert(self.last_timer, timer);
        stage.set_timer(at, self.last_timer);
    }

    /// Plans a delivery to the current incarnation of a process.
    pub(crate) fn post(&mut self, stage: &mut Stage, at: Time, process: usize, delivery: Delivery) {
        let incarnation = self.slots[process].origin.incarnation;
        self.set_timer(stage, at, Timer::Deliver(process, incarnation, delivery));
    }

    /// The same as soon as possible.
    pub(crate) fn post_now(&mut self, stage: &mut Stage, process: usize, delivery: Delivery) {
        let now = stage.now();
        self.post(stage, now, process, delivery);
    }

    /// A task that can still get inputs.
    pub(crate) fn task(&mut self, at: TaskRef) -> Option<&mut TaskState> {
        self.slots[at.process].running.as_mut()?.tasks.get_mut(at.task).filter(|task| !task.is_halted)
    }

    pub(crate) fn observe(&mut self, stage: &mut Stage, process: usize, observation: Observation<'_>) {
        let (checker, origin) = (&mut self.checker, &self.slots[process].origin);
        asserting(stage, "checker", |stage| match self.phase {
            Phase::Working | Phase::Checked => checker.observe(stage, origin, observation),
            Phase::ShuttingDown => checker.observe_shutdown(stage, origin, observation),
        });
    }

    pub(crate) fn observe_task(&mut self, stage: &mut Stage, at: TaskRef, observation: Observation<'_>) {
        let (checker, origin) = (&mut self.checker, &self.slots[at.process].origin);
        asserting(stage, "checker", |stage| match self.phase {
            Phase::Working | Phase::Checked => checker.observe_task(stage, origin, at.task, observation),
            Phase::ShuttingDown => checker.observe_shutdown(stage, origin, observation),
        });
    }
}

/// Runs code of a checker or a model. A panic is a violation.
pub(crate) fn asserting<T>(stage: &mut Stage, who: &str, work: impl FnOnce(&mut Stage) -> T) -> Option<T> {
    let result = panics::catch(|| work(stage));
    result.map_err(|message| stage.violate(ASSERTION, who, message)).ok()
}
