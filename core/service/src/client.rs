//! A Kafka client machine as a field of a service.

mod coordinator_watch;

use std::collections::VecDeque;
use std::convert::Infallible;
use std::fmt;

use klamm_client::{ClientEffect, ClientInput, ClientMachine, ClusterConfig};
use klamm_common::rng::Rng;
use klamm_common::security::sasl::{Credentials, LoginError};
use klamm_common::time::{Now, Timestamp};
use klamm_wire::Str;

use crate::cx::Cx;
use crate::definition::DefinedCluster;
use crate::edge::{ClientId, ClusterId, Effect, Input};
use coordinator_watch::CoordinatorWatch;
pub use coordinator_watch::MissingCoordinator;

/// The name of the cluster of a service that has only one.
pub const DEFAULT_CLUSTER: &str = "default";

/// The cluster that a client connects to, and the identity that it uses there.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClientSpec {
    /// A key of [`Instance::clusters`](crate::Instance::clusters).
    pub cluster: Str,
    /// Whose permissions apply.
    pub identity: Identity,
    /// A cluster that the task has defined, in place of `cluster`. [`Client::open_in`] sets it.
    pub definition: Option<ClusterId>,
}

/// Whose Kafka permissions a client has.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Identity {
    /// The service's own, as configured for the cluster.
    Service,
    /// Those of a caller: see [`Caller::credentials`](crate::Caller::credentials). A listener without SASL refuses the client.
    Caller(Credentials),
}

impl Default for ClientSpec {
    fn default() -> Self {
        Self::cluster(DEFAULT_CLUSTER)
    }
}

impl ClientSpec {
    /// The named cluster, with the service's own identity.
    pub fn cluster(name: impl Into<Str>) -> Self {
        Self { cluster: name.into(), identity: Identity::Service, definition: None }
    }

    /// The same cluster, with a caller's credentials.
    #[must_use]
    pub fn as_caller(self, credentials: Credentials) -> Self {
        Self { identity: Identity::Caller(credentials), ..self }
    }
}

/// The host has no cluster of this name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownCluster(pub Str);

impl fmt::Display for UnknownCluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the Kafka cluster '{}' is not configured: set its bootstrap.servers", self.0)
    }
}

impl std::error::Error for UnknownCluster {}

/// Any [`ClientMachine`], connected to the inputs and effects of a service.
///
/// ```
/// use klamm_client::admin::{Admin, AdminOutcome};
/// use klamm_service::{Client, Cx, Input, Service, Timestamp};
///
/// #[derive(Clone, Debug)]
/// struct Inspector {
///     admin: Client<Admin>,
/// }
///
/// impl Inspector {
///     fn new(cx: &mut Cx<'_, ()>) -> Self {
///         Self { admin: Client::new(cx, |cluster, rng| Admin::new(cluster, 30_000, rng)) }
///     }
/// }
///
/// impl Service for Inspector {
///     type Call = ();
///     type Reply = ();
///
///     fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
///         self.admin.drive(cx, &mut input);
///         // Handle `input` here, with `self.admin.command(cx, ...)`.
///         while let Some(AdminOutcome::Done(call, result)) = self.admin.outcome() {
///             // Respond to the request that waits for this call.
///         }
///     }
///
///     fn next_deadline(&self) -> Option<Timestamp> {
///         self.admin.next_deadline()
///     }
/// }
/// ```
#[derive(Clone, Debug)]
pub struct Client<M: ClientMachine> {
    id: ClientId,
    machine: M,
    outcomes: VecDeque<M::Outcome>,
    refusal: Option<LoginError>,
    coordinator: CoordinatorWatch,
}

impl<M: ClientMachine> Client<M> {
    /// Opens a client of the default cluster with the service's own identity.
    ///
    /// # Panics
    /// If the host has no default cluster.
    pub fn new<C>(cx: &mut Cx<'_, C>, create: impl FnOnce(ClusterConfig, Rng) -> M) -> Self {
        Self::open(cx, ClientSpec::default(), create).unwrap_or_else(|error| panic!("{error}"))
    }

    /// Opens a client. `create` gets the cluster's configuration with the credentials of the identity, and may adjust it.
    ///
    /// # Errors
    /// The host has no such cluster.
    pub fn open<C>(
        cx: &mut Cx<'_, C>,
        spec: ClientSpec,
        create: impl FnOnce(ClusterConfig, Rng) -> M,
    ) -> Result<Self, UnknownCluster> {
        let Some(mut cluster) = cx.instance.clusters.get(&spec.cluster).cloned() else {
            return Err(UnknownCluster(spec.cluster));
        };
        if let Identity::Caller(credentials) = &spec.identity {
            cluster.credentials = Some(credentials.clone());
        }
        Ok(Self::start(cx, spec, cluster, create))
    }

    /// Opens a client of a cluster that the task has defined and not released, with the credentials in its properties.
    pub fn open_in<C>(
        cx: &mut Cx<'_, C>,
        cluster: &DefinedCluster,
        create: impl FnOnce(ClusterConfig, Rng) -> M,
    ) -> Self {
        Self::start(cx, cluster.spec(), cluster.config.clone(), create)
    }

    /// Gives the machine its share of an input. Call it for each client at the top of `Service::handle`.
    ///
    /// An input for this client is consumed, and [`Input::Wake`] takes its place. Any other input is left unchanged. A service
    /// with many clients looks one up by the id in [`Input::Kafka`], and drives on `Wake` those whose deadline has come.
    pub fn drive<C, R>(&mut self, cx: &mut Cx<'_, C>, input: &mut Input<R>) {
        match input {
            Input::Kafka(id, _) if *id == self.id => {
                if let Input::Kafka(_, input) = std::mem::replace(input, Input::Wake) {
                    if let ClientInput::Response(_, _, response) = &input
                        && let Some(warning) = self.coordinator.on_response(cx.now.monotonic, response)
                    {
                        cx.observe(warning);
                    }
                    self.handle(cx, widen(input));
                }
            }
            Input::Start => self.handle(cx, ClientInput::Wake),
            Input::Wake if self.machine.next_deadline().is_some_and(|at| at <= cx.now.monotonic) => {
                self.handle(cx, ClientInput::Wake);
            }
            _ => {}
        }
    }

    /// Gives the machine a command.
    pub fn command<C>(&mut self, cx: &mut Cx<'_, C>, command: M::Command) {
        self.handle(cx, ClientInput::Command(command));
    }

    /// Calls any method of the machine that takes the time and a list of effects.
    pub fn with<C, T>(
        &mut self,
        cx: &mut Cx<'_, C>,
        call: impl FnOnce(&mut M, Now, &mut Vec<ClientEffect<M::Outcome>>) -> T,
    ) -> T {
        let mut effects = Vec::new();
        let result = call(&mut self.machine, cx.now, &mut effects);
        for effect in effects {
            let effect = match effect {
                ClientEffect::Connect(node) => ClientEffect::Connect(node),
                ClientEffect::Send(node, request) => {
                    self.coordinator.on_request(&request.body);
                    ClientEffect::Send(node, request)
                }
                ClientEffect::Disconnect(node) => ClientEffect::Disconnect(node),
                ClientEffect::Refused(node, error) => {
                    self.refusal = Some(error.clone());
                    ClientEffect::Refused(node, error)
                }
                ClientEffect::Outcome(outcome) => {
                    self.outcomes.push_back(outcome);
                    continue;
                }
            };
            cx.effects.push(Effect::Kafka(self.id, effect));
        }
        result
    }

    /// The oldest outcome that the service has not taken. Take all of them: until then [`Client::next_deadline`] is in the past.
    pub fn outcome(&mut self) -> Option<M::Outcome> {
        self.outcomes.pop_front()
    }

    /// Why a broker has rejected the client's credentials since the last call, if one has. The machine keeps trying.
    pub fn take_refusal(&mut self) -> Option<LoginError> {
        self.refusal.take()
    }

    /// The coordinator that the cluster has lacked when this client last asked for one.
    #[doc(hidden)]
    pub fn missing_coordinator(&self) -> Option<MissingCoordinator> {
        self.coordinator.missing()
    }

    /// When the service has to be woken for this client.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        if self.outcomes.is_empty() { self.machine.next_deadline() } else { Some(Timestamp(0)) }
    }

    /// The id in this client's inputs and effects.
    pub fn id(&self) -> ClientId {
        self.id
    }

    /// The machine, for its read-only methods.
    pub fn machine(&self) -> &M {
        &self.machine
    }

    /// Closes the connections. For an orderly end, complete the machine's own close command first. A client that is dropped
    /// without this call keeps its connections until the task halts.
    pub fn close<C>(self, cx: &mut Cx<'_, C>) {
        cx.effects.push(Effect::CloseClient(self.id));
    }

    pub(crate) fn has_outcome(&self) -> bool {
        !self.outcomes.is_empty()
    }

    pub(crate) fn start<C>(
        cx: &mut Cx<'_, C>,
        spec: ClientSpec,
        cluster: ClusterConfig,
        create: impl FnOnce(ClusterConfig, Rng) -> M,
    ) -> Self {
        let machine = create(cluster, Rng::new(cx.rng.bits()));
        let (id, coordinator) = (cx.open_client(spec), CoordinatorWatch::default());
        Self { id, machine, outcomes: VecDeque::new(), refusal: None, coordinator }
    }

    fn handle<C>(&mut self, cx: &mut Cx<'_, C>, input: ClientInput<M::Command>) {
        self.with(cx, |machine, now, effects| machine.handle(now, input, effects));
    }
}

fn widen<C>(input: ClientInput<Infallible>) -> ClientInput<C> {
    match input {
        ClientInput::Connected(node) => ClientInput::Connected(node),
        ClientInput::Disconnected(node) => ClientInput::Disconnected(node),
        ClientInput::Response(node, correlation_id, body) => {
            ClientInput::Response(node, correlation_id, body)
        }
        ClientInput::Token(token) => ClientInput::Token(token),
        ClientInput::Wake => ClientInput::Wake,
    }
}
