//! The description of a process, and its tasks without their types.

use std::any::Any;
use std::collections::VecDeque;
use std::fmt;

use klamm_service::access::{AccessConfig, Guarded, parse_authorization};
use klamm_service::http::header::AUTHORIZATION;
use klamm_service::{
    CallError, Caller, Cx, Effect, Environment, ExchangeId, Input, Instance, MemoryStore, Metrics, Now,
    RequestHead, Rng, Route, Service, Str, Timestamp,
};
use klamm_sim::clock::Time;
use klamm_wire::messages::Request;

use crate::checker::Origin;
use crate::model::{External, Model};
use crate::outages::Outage;

/// The port on which every process listens.
pub(crate) const PORT: u16 = 8080;

/// The URL of the process with this name, without a path.
pub fn url(process: &str) -> String {
    format!("http://{process}:{PORT}")
}

type Create = dyn Fn(Instance, Rng, Now, &mut MemoryStore, Option<AccessConfig>) -> Box<dyn Task>;
type Authenticate = dyn Fn(&RequestHead) -> Option<Caller>;

/// A process to be simulated. A supervisor restarts it whenever it ends, unless it halts by itself without a failure.
pub struct Process {
    pub(crate) name: Str,
    pub(crate) create: Box<Create>,
    pub(crate) route: fn(&RequestHead, usize) -> Route,
    pub(crate) authenticate: Option<Box<Authenticate>>,
    pub(crate) access: Option<AccessConfig>,
    pub(crate) tasks: usize,
    pub(crate) start: Time,
    pub(crate) pause: Option<Pause>,
    pub(crate) outages: VecDeque<Outage>,
    /// The names of a counter, and of the event that it counts.
    pub(crate) counters: Vec<(&'static str, &'static str)>,
    pub(crate) listens: bool,
    pub(crate) has_calls: bool,
    pub(crate) has_faults: bool,
    pub(crate) is_awaited: bool,
}

/// A pause that a request triggers.
#[derive(Clone, Copy)]
pub(crate) struct Pause {
    pub(crate) from: Time,
    pub(crate) lasts_ms: u64,
    pub(crate) when: fn(&Request) -> bool,
    /// It also starts after the faults.
    pub(crate) is_late: bool,
}

impl Process {
    /// A process with one task, which `create` builds at each start. The name is also its host name: lower-case letters,
    /// digits and hyphens.
    pub fn new<S>(name: impl Into<Str>, create: impl Fn(&mut Cx<'_, ()>) -> S + 'static) -> Self
    where
        S: Service<Call = (), Reply = ()>,
    {
        Self { has_calls: false, ..Self::with_model(name, &External::new(()), create) }
    }

    /// The same for a service whose calls this model executes.
    pub fn with_model<S, M>(
        name: impl Into<Str>,
        model: &External<M>,
        create: impl Fn(&mut Cx<'_, S::Call>) -> S + 'static,
    ) -> Self
    where
        S: Service,
        M: Model<Call = S::Call, Reply = S::Reply>,
    {
        let model = model.clone();
        let create =
            move |instance: Instance, rng: Rng, now: Now, store: &mut MemoryStore, access| -> Box<dyn Task> {
                let mut environment = Environment::new(instance, rng);
                let service = create(&mut environment.cx(now, store));
                let service = Guarded::new(&mut environment.cx(now, store), access, service);
                Box::new(TypedTask { service, environment, model: model.clone() })
            };
        Self {
            name: name.into(),
            create: Box::new(create),
            route: S::route,
            authenticate: None,
            access: None,
            tasks: 1,
            start: Time::default(),
            pause: None,
            outages: VecDeque::new(),
            counters: Vec::new(),
            listens: false,
            has_calls: true,
            has_faults: true,
            is_awaited: false,
        }
    }

    /// Runs this many tasks, at least one.
    #[must_use]
    pub fn tasks(self, count: usize) -> Self {
        Self { tasks: count.max(1), ..self }
    }

    /// Accepts HTTP requests at its [`url`].
    #[must_use]
    pub fn listening(self) -> Self {
        Self { listens: true, ..self }
    }

    /// Identifies the caller of each request. The host answers 401 if this returns `None`. By default, callers are anonymous.
    #[must_use]
    pub fn authenticating(self, authenticate: impl Fn(&RequestHead) -> Option<Caller> + 'static) -> Self {
        Self { authenticate: Some(Box::new(authenticate)), ..self }
    }

    /// Puts the service behind a gate, as `authentication.method=CLUSTER` does.
    #[doc(hidden)]
    #[must_use]
    pub fn guarded(self, access: AccessConfig) -> Self {
        Self { access: Some(access), ..self }.authenticating(|head| {
            let mut caller = Caller::default();
            caller.proof = head.headers.get(AUTHORIZATION).and_then(parse_authorization);
            caller.address = Some(std::net::Ipv4Addr::LOCALHOST.into());
            Some(caller)
        })
    }

    /// Starts for the first time at this time, or when the faults end if that is earlier.
    #[must_use]
    pub fn starting_at(self, start: Time) -> Self {
        Self { start, ..self }
    }

    /// Pauses once, for `lasts_ms`, after the input in which it sends its first Kafka request at or after `from` for which `when`
    /// holds. That makes a zombie at a moment which random pauses rarely hit. Like any fault, it ends when the faults do.
    #[must_use]
    pub fn paused(self, from: Time, lasts_ms: u64, when: fn(&Request) -> bool) -> Self {
        Self { pause: Some(Pause { from, lasts_ms, when, is_late: false }), ..self }
    }

    /// The same after the faults, for a sequence of steps that takes longer than they last.
    #[doc(hidden)]
    #[must_use]
    pub fn paused_late(self, from: Time, lasts_ms: u64, when: fn(&Request) -> bool) -> Self {
        Self { pause: Some(Pause { from, lasts_ms, when, is_late: true }), ..self }
    }

    /// Has this outage, after those that were added before.
    #[doc(hidden)]
    #[must_use]
    pub fn with_outage(mut self, outage: Outage) -> Self {
        self.outages.push_back(outage);
        self
    }

    /// In built-in workloads, this metric of each task must equal the number of its events with this name.
    #[doc(hidden)]
    #[must_use]
    pub fn counting(mut self, metric: &'static str, event: &'static str) -> Self {
        self.counters.push((metric, event));
        self
    }

    /// Is never killed, paused or isolated, like a client that records a history. Its connections still fail.
    #[must_use]
    pub fn without_faults(self) -> Self {
        Self { has_faults: false, ..self }
    }

    /// Must halt by itself, with [`Halt::Done`](klamm_service::Halt::Done), before the run can end.
    #[must_use]
    pub fn awaited(self) -> Self {
        Self { is_awaited: true, ..self }
    }
}

impl fmt::Debug for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Process").field("name", &self.name).finish_non_exhaustive()
    }
}

type Execute = dyn FnOnce(&Origin) -> Result<Reply, CallError>;

/// A call, bound to its model.
pub(crate) struct Call {
    pub(crate) text: String,
    pub(crate) is_local: bool,
    pub(crate) execute: Box<Execute>,
}

pub(crate) struct Reply {
    pub(crate) text: String,
    value: Box<dyn Any>,
}

/// One value of a service, with its environment.
pub(crate) trait Task {
    fn handle(&mut self, now: Now, store: &mut MemoryStore, input: Input<Reply>);
    fn take_effects(&mut self) -> Vec<Effect<Call>>;
    fn next_deadline(&self) -> Option<Timestamp>;
    fn next_exchange(&mut self) -> ExchangeId;
    fn is_ready(&self) -> bool;
    fn metrics(&self) -> Metrics;
    fn state(&self) -> &dyn fmt::Debug;
}

struct TypedTask<S: Service, M> {
    service: S,
    environment: Environment<S::Call>,
    model: External<M>,
}

impl<S: Service, M: Model<Call = S::Call, Reply = S::Reply>> TypedTask<S, M> {
    fn bind(&self, call: S::Call) -> Call {
        let (model, text, is_local) = (self.model.clone(), format!("{call:?}"), M::is_local(&call));
        let execute = move |caller: &Origin| {
            let reply = model.0.borrow_mut().execute(caller, call)?;
            Ok(Reply { text: format!("{reply:?}"), value: Box::new(reply) })
        };
        Call { text, is_local, execute: Box::new(execute) }
    }
}

impl<S: Service, M: Model<Call = S::Call, Reply = S::Reply>> Task for TypedTask<S, M> {
    fn handle(&mut self, now: Now, store: &mut MemoryStore, input: Input<Reply>) {
        let typed =
            |reply: Reply| *reply.value.downcast::<S::Reply>().expect("the task's own model has replied");
        let input = match input {
            Input::Start => Input::Start,
            Input::Wake => Input::Wake,
            Input::Drain => Input::Drain,
            Input::Stop => Input::Stop,
            Input::Kafka(client, input) => Input::Kafka(client, input),
            Input::Http(id, part) => Input::Http(id, part),
            Input::Reply(id, result) => Input::Reply(id, result.map(typed)),
            Input::Message(from, message) => Input::Message(from, message),
            Input::Cluster(id, result) => Input::Cluster(id, result),
            _ => unreachable!("this host creates no other input"),
        };
        self.service.handle(&mut self.environment.cx(now, store), input);
    }

    fn take_effects(&mut self) -> Vec<Effect<Call>> {
        let effects = self.environment.take_effects().into_iter();
        let erase = |effect| match effect {
            Effect::OpenClient(client, spec) => Effect::OpenClient(client, spec),
            Effect::Kafka(client, effect) => Effect::Kafka(client, effect),
            Effect::CloseClient(client) => Effect::CloseClient(client),
            Effect::Http(id, effect) => Effect::Http(id, effect),
            Effect::Call(id, call) => Effect::Call(id, self.bind(call)),
            Effect::Cancel(id) => Effect::Cancel(id),
            Effect::Message(to, message) => Effect::Message(to, message),
            Effect::Observe(event) => Effect::Observe(event),
            Effect::Halt(halt) => Effect::Halt(halt),
            Effect::DefineCluster(id, properties) => Effect::DefineCluster(id, properties),
            Effect::ReleaseCluster(id) => Effect::ReleaseCluster(id),
            other => panic!("the simulator does not support the effect {other:?}"),
        };
        effects.map(erase).collect()
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.service.next_deadline()
    }

    fn next_exchange(&mut self) -> ExchangeId {
        self.environment.next_exchange()
    }

    fn is_ready(&self) -> bool {
        self.service.is_ready()
    }

    fn state(&self) -> &dyn fmt::Debug {
        &self.service
    }

    fn metrics(&self) -> Metrics {
        let mut metrics = Metrics::default();
        self.service.metrics(&mut metrics);
        metrics
    }
}
