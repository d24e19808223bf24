//! A client state machine behind a mutex, shared by the application's tasks and by the task that drives its connections.
//!
//! A call runs the machine on the caller's thread, so a record needs no channel message. The driver task is woken only when the
//! machine has something to send, or an earlier deadline. Outcomes are stored in the [`Session`], not in a future, so dropping a
//! future loses nothing.

use std::convert::Infallible;
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use klamm_client::{ClientEffect, ClientInput, ClientMachine, NodeRef};
use klamm_common::time::{Now, Timestamp};
use tokio::sync::mpsc;

use crate::client::{Client, Peers};
use crate::connector::Connector;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::platform::TokioPlatform;

/// How long the difference between the wall clock and the monotonic clock is reused.
const WALL_CLOCK_REUSE: Duration = Duration::from_millis(100);

pub(crate) type Command<S> = <<S as Session>::Machine as ClientMachine>::Command;
pub(crate) type Outcome<S> = <<S as Session>::Machine as ClientMachine>::Outcome;
pub(crate) type Effects<S> = Vec<ClientEffect<Outcome<S>>>;

/// What a client keeps beside its machine: the results that the application has not collected yet.
pub(crate) trait Session: Sized + Send + 'static {
    type Machine: ClientMachine<Outcome: Send> + Send + 'static;

    fn on_outcome(&mut self, outcome: Outcome<Self>, health: &Health);

    /// Authentication has failed, and no other broker serves the client.
    fn on_refused(core: &mut Core<Self>, error: Error);

    /// The driver task has taken all requests so far, and no connection has a large backlog.
    fn on_drained(&mut self) {}

    /// The last handle was dropped without a call of `close`.
    fn on_abandoned(core: &mut Core<Self>);

    /// The driver task and its connections have ended; no outcome follows.
    fn on_stopped(&mut self) {}

    /// Whether the machine has reported that it is closed.
    fn is_closed(&self) -> bool;
}

/// Everything behind the mutex.
pub(crate) struct Core<S: Session> {
    pub(crate) machine: S::Machine,
    pub(crate) session: S,
    pub(crate) health: Health,
    /// `close` was called.
    pub(crate) is_closing: bool,
    pub(crate) is_stopped: bool,
    clock: Clock,
    effects: Effects<S>,
    /// For the driver task.
    outgoing: Vec<ClientEffect<Infallible>>,
    /// Dropping it ends the driver task.
    driver: Option<(Client<Proxy<S>>, mpsc::Sender<()>)>,
    is_driver_woken: bool,
    /// When the driver task wakes by itself.
    driver_deadline: Option<Timestamp>,
    waiting: Vec<Waker>,
}

impl<S: Session> Core<S> {
    pub(crate) fn now(&mut self) -> Now {
        self.clock.now()
    }

    /// Fails once the client is closing.
    pub(crate) fn check_open(&self) -> Result<()> {
        if self.is_closing || self.is_stopped { Err(Error::closed()) } else { Ok(()) }
    }

    pub(crate) fn command(&mut self, command: Command<S>) {
        self.call(|machine, now, fx| machine.handle(now, ClientInput::Command(command), fx));
    }

    /// Calls the machine, and wakes the driver task if it has anything new to do.
    pub(crate) fn call<T>(&mut self, call: impl FnOnce(&mut S::Machine, Now, &mut Effects<S>) -> T) -> T {
        let result = self.run(call);
        self.maybe_wake_driver();
        result
    }

    fn run<T>(&mut self, call: impl FnOnce(&mut S::Machine, Now, &mut Effects<S>) -> T) -> T {
        let now = self.clock.now();
        let result = call(&mut self.machine, now, &mut self.effects);
        if !self.effects.is_empty() {
            self.route();
        }
        result
    }

    pub(crate) fn maybe_wake_driver(&mut self) {
        if self.is_driver_woken {
            return;
        }
        let is_earlier = |at| self.driver_deadline.is_none_or(|planned| at < planned);
        if !self.outgoing.is_empty()
            || self.session.is_closed()
            || self.machine.next_deadline().is_some_and(is_earlier)
        {
            self.wake_driver();
        }
    }

    pub(crate) fn wake_driver(&mut self) {
        if let (false, Some((_, wake))) = (self.is_driver_woken, &self.driver) {
            self.is_driver_woken = true;
            // Fails only if the task has ended, which `is_stopped` reports.
            let _ = wake.try_send(());
        }
    }

    /// Wakes the task after the next outcome.
    pub(crate) fn wait<T>(&mut self, cx: &Context<'_>) -> Poll<T> {
        // A task that polls again usually is among the last; a duplicate only costs a wake-up.
        if !self.waiting.iter().rev().take(8).any(|waker| waker.will_wake(cx.waker())) {
            self.waiting.push(cx.waker().clone());
        }
        Poll::Pending
    }

    fn wake_all(&mut self) {
        self.waiting.drain(..).for_each(Waker::wake);
    }

    fn route(&mut self) {
        let mut effects = std::mem::take(&mut self.effects);
        let (mut refusal, mut has_outcome) = (None, false);
        for effect in effects.drain(..) {
            self.outgoing.push(match effect {
                ClientEffect::Outcome(outcome) => {
                    self.session.on_outcome(outcome, &self.health);
                    has_outcome = true;
                    continue;
                }
                ClientEffect::Connect(node) => ClientEffect::Connect(node),
                ClientEffect::Send(node, request) => ClientEffect::Send(node, request),
                ClientEffect::Disconnect(node) => {
                    self.health.on_closed(&node);
                    ClientEffect::Disconnect(node)
                }
                ClientEffect::Refused(node, why) => {
                    refusal = self.health.on_refused(&node, &why);
                    ClientEffect::Refused(node, why)
                }
            });
        }
        self.effects = effects;
        if has_outcome || refusal.is_some() {
            self.wake_all();
        }
        if let Some(error) = refusal {
            S::on_refused(self, error);
        }
    }

    /// Whether the machine has closed this connection, and the driver task does not know yet.
    fn has_dropped(&self, node: &NodeRef) -> bool {
        self.outgoing
            .iter()
            .any(|effect| matches!(effect, ClientEffect::Disconnect(closed) if closed == node))
    }

    fn on_input(&mut self, input: ClientInput<()>) {
        let input = match input {
            ClientInput::Command(()) => {
                self.is_driver_woken = false;
                self.session.on_drained();
                return self.wake_all();
            }
            ClientInput::Connected(node)
            | ClientInput::Disconnected(node)
            | ClientInput::Response(node, ..)
                if self.has_dropped(&node) =>
            {
                return;
            }
            ClientInput::Connected(node) => ClientInput::Connected(node),
            ClientInput::Disconnected(node) => {
                self.health.on_closed(&node);
                ClientInput::Disconnected(node)
            }
            ClientInput::Response(node, id, body) => {
                self.health.on_response(&node, body.api_key());
                ClientInput::Response(node, id, body)
            }
            ClientInput::Token(token) => ClientInput::Token(token),
            ClientInput::Wake => ClientInput::Wake,
        };
        self.run(|machine, now, fx| machine.handle(now, input, fx));
    }
}

/// Both clocks for the price of one read.
struct Clock {
    platform: TokioPlatform,
    /// Nanoseconds of the wall clock at monotonic time 0, and until when that is used.
    origin_ns: i64,
    valid_until: Timestamp,
}

impl Clock {
    fn now(&mut self) -> Now {
        let nanos = |time: u128| i64::try_from(time).unwrap_or(i64::MAX);
        let monotonic = self.platform.monotonic();
        if monotonic >= self.valid_until {
            let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            self.origin_ns = nanos(wall.as_nanos()) - nanos(monotonic.0.into());
            self.valid_until = monotonic.after(WALL_CLOCK_REUSE);
        }
        Now { monotonic, wall_ms: self.origin_ns.saturating_add(nanos(monotonic.0.into())) / 1_000_000 }
    }
}

type Locked<S> = Arc<Mutex<Core<S>>>;

/// After a panic in the machine the client is stopped, so that waiting tasks fail instead of hanging.
fn lock<S: Session>(core: &Mutex<Core<S>>) -> MutexGuard<'_, Core<S>> {
    core.lock().unwrap_or_else(|poisoned| {
        let mut core = PoisonError::into_inner(poisoned);
        core.is_closing = true;
        core.driver = None;
        core
    })
}

/// The application's side. Dropping it closes the client in the background.
pub(crate) struct Shared<S: Session> {
    core: Locked<S>,
    peers: Peers,
}

impl<S: Session> Shared<S> {
    pub(crate) fn spawn(connector: &Connector, machine: S::Machine, session: S) -> Self {
        let clock =
            Clock { platform: connector.tokio().clone(), origin_ns: 0, valid_until: Timestamp::default() };
        let core = Arc::new(Mutex::new(Core {
            machine,
            session,
            health: Health::default(),
            is_closing: false,
            is_stopped: false,
            clock,
            effects: Vec::new(),
            outgoing: Vec::new(),
            driver: None,
            is_driver_woken: false,
            driver_deadline: None,
            waiting: Vec::new(),
        }));
        let client = connector.spawn_guarded(Proxy(Arc::clone(&core)), Arc::new(Running(Arc::clone(&core))));
        let (peers, wake) = (client.peers(), client.commands());
        let mut locked = lock(&core);
        locked.health.peers = Some(peers.clone());
        locked.driver = (!locked.is_stopped).then_some((client, wake));
        drop(locked);
        Self { core, peers }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Core<S>> {
        lock(&self.core)
    }

    pub(crate) fn peers(&self) -> Peers {
        self.peers.clone()
    }

    /// Waits until `look` has a result. It is called again after each outcome.
    pub(crate) async fn until<T>(
        &self,
        mut look: impl FnMut(&mut Core<S>) -> Option<Result<T>>,
    ) -> Result<T> {
        poll_fn(|cx| {
            let mut core = self.lock();
            match look(&mut core) {
                Some(result) => Poll::Ready(result),
                None if core.is_stopped => Poll::Ready(Err(Error::closed())),
                None => core.wait(cx),
            }
        })
        .await
    }

    /// Runs `begin` unless the client is closing already, and waits until its connections are closed.
    pub(crate) async fn close(&self, begin: impl FnOnce(&mut Core<S>)) {
        {
            let mut core = self.lock();
            if core.check_open().is_ok() {
                core.is_closing = true;
                begin(&mut core);
            }
        }
        // The only result is the error of a stopped client.
        let _ = self.until::<()>(|_| None).await;
    }
}

impl<S: Session> Drop for Shared<S> {
    fn drop(&mut self) {
        let mut core = self.lock();
        if core.check_open().is_ok() {
            core.is_closing = true;
            S::on_abandoned(&mut core);
        }
    }
}

/// The driver task's side. Its only command means "look at the machine".
struct Proxy<S: Session>(Locked<S>);

impl<S: Session> ClientMachine for Proxy<S> {
    type Command = ();
    type Outcome = Infallible;

    fn handle(&mut self, _: Now, input: ClientInput<()>, fx: &mut Vec<ClientEffect<Infallible>>) {
        let mut core = lock(&self.0);
        core.on_input(input);
        fx.append(&mut core.outgoing);
        if core.session.is_closed() {
            core.driver = None;
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        let mut core = lock(&self.0);
        core.driver_deadline = core.machine.next_deadline();
        core.driver_deadline
    }
}

/// Held by the driver task and by each connection task.
struct Running<S: Session>(Locked<S>);

impl<S: Session> Drop for Running<S> {
    fn drop(&mut self) {
        let mut core = lock(&self.0);
        core.is_stopped = true;
        core.driver = None;
        core.session.on_stopped();
        core.wake_all();
    }
}
