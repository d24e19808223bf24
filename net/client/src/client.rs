//! Drives a client machine over the sockets of a platform: one task for the machine, one for each connection.
//!
//! The machine's task owns all state; connections only move bytes and decode responses. Both sides of a
//! connection end when the machine lets go of it.

pub mod connections;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, Weak};

use bytes::{Buf as _, Bytes, BytesMut};
use klamm_client::{ClientEffect, ClientInput, ClientMachine, ClientRequest, NodeRef, frames};
use klamm_common::security::sasl::LoginError;
use klamm_wire::messages::Response;
use klamm_wire::{ApiKey, Secret};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite};
use tokio::sync::mpsc;
use tracing::debug;

use crate::bearer::Bearer;
use crate::frames::check_plain;
use crate::platform::{Platform, TokioPlatform};
use crate::writing::{write_last, write_some};

/// Commands that may wait for the machine; who sends more waits.
const COMMANDS_WAITING_MAX: usize = 1024;
/// Inputs handled before effects are performed: requests that leave together share a system call.
const INPUTS_PER_ROUND_MAX: usize = 256;
/// Commands wait while more than this is to be written on a connection. A produce with acks=0 is done when it is sent, and
/// nothing else would hold back a program that sends faster than its broker reads. As much as `buffer.memory` has by default.
const UNWRITTEN_BYTES_MAX: usize = 32 << 20;
/// A response larger than this is taken for garbage rather than for a response.
const RESPONSE_BYTES_MAX: usize = 1 << 30;
/// Reads are made in pieces of at least this.
const READ_BYTES: usize = 64 * 1024;

/// Somebody a client talks to, or would like to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// Who it is.
    pub node: NodeRef,
    /// How often a connection was begun. Grows while the machine has need of it and cannot reach it.
    pub attempts: u64,
    /// Why it could not be reached, or was lost; `None` once it has answered something.
    pub failure: Option<String>,
    /// The oldest request that it has not answered: correlation id and API.
    pub unanswered: Option<(i32, ApiKey)>,
    /// Why it does not let the client in. To try again with the same password is of no use.
    pub refusal: Option<LoginError>,
}

/// So often in a row a peer has to serve nothing before that is taken for its last word: one that stops looks the same, once.
const UNSERVED_MAX: u32 = 3;
/// What it means that a peer says which requests it knows, and ends with the first of them.
const WANTS_LOGIN: &str = "it requires SASL authentication: set security.protocol=SASL_SSL or SASL_PLAINTEXT, \
     sasl.mechanism and sasl.jaas.config";

/// What is known of a peer, and what it has still to answer.
#[derive(Debug, Default)]
struct Known {
    attempts: u64,
    failure: Option<String>,
    refusal: Option<LoginError>,
    /// It was reached, and what it said cannot be understood or is a refusal: trying again does not help.
    refuses: bool,
    /// How often in a row it has served nothing.
    unserved: u32,
    awaited: Awaited,
}

/// Everybody a client talks to. Known to its driver and to whoever wants to look.
#[derive(Clone, Debug, Default)]
struct Register(Arc<Mutex<BTreeMap<NodeRef, Known>>>);

impl Register {
    fn change<T>(&self, change: impl FnOnce(&mut BTreeMap<NodeRef, Known>) -> T) -> T {
        change(&mut self.0.lock().expect("no holder of this lock panics"))
    }
}

/// A look at those a client talks to, for as long as it runs.
#[derive(Clone, Debug)]
pub struct Peers(Weak<Mutex<BTreeMap<NodeRef, Known>>>);

impl Peers {
    /// Everybody the machine talks to, or has tried to: whom it waits for when no outcome comes. `None` once it has ended.
    ///
    /// # Panics
    /// If the driver has panicked.
    #[must_use]
    pub fn all(&self) -> Option<Vec<Peer>> {
        let peer = |(node, known): (&NodeRef, &Known)| {
            let awaited = known.awaited.lock().expect("no holder of this lock panics");
            Peer {
                node: node.clone(),
                attempts: known.attempts,
                failure: known.failure.clone(),
                unanswered: awaited.front().map(|(id, api_key, _)| (*id, *api_key)),
                refusal: known.refusal.clone(),
            }
        };
        let register = Register(self.0.upgrade()?);
        Some(register.change(|peers| peers.iter().map(peer).collect()))
    }

    /// Who was reached and will not be talked to, with the reason, as where one end speaks TLS and the other does not. Empty as long
    /// as anybody else is known.
    ///
    /// # Panics
    /// If the driver has panicked.
    #[must_use]
    pub fn refusing(&self) -> Vec<(NodeRef, String)> {
        let Some(register) = self.0.upgrade().map(Register) else { return Vec::new() };
        let reason = |(node, known): (&NodeRef, &Known)| {
            known.failure.clone().filter(|_| known.refuses).map(|reason| (node.clone(), reason))
        };
        register.change(|peers| peers.iter().map(reason).collect::<Option<_>>()).unwrap_or_default()
    }
}

/// Dropped when the machine has ended and its connections have written their last requests.
pub(crate) type Guard = Arc<dyn Send + Sync>;

/// A client machine that runs in the background.
///
/// Dropping it ends the machine at once; send its own close command first for an orderly end.
#[derive(Debug)]
pub struct Client<M: ClientMachine> {
    commands: mpsc::Sender<M::Command>,
    outcomes: mpsc::UnboundedReceiver<M::Outcome>,
    peers: Peers,
}

impl<M> Client<M>
where
    M: ClientMachine + Send + 'static,
    M::Command: Send,
    M::Outcome: Send,
{
    /// Starts the machine on the current tokio runtime.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn spawn(machine: M) -> Self {
        Self::spawn_on(TokioPlatform::current(), machine)
    }

    /// Starts the machine on a platform.
    pub fn spawn_on<P: Platform>(platform: P, machine: M) -> Self {
        Self::spawn_with(platform, machine, None)
    }

    /// Starts the machine on a platform. It logs in with the newest of these tokens.
    pub fn spawn_with<P: Platform>(platform: P, machine: M, tokens: Option<Arc<Bearer>>) -> Self {
        Self::spawn_guarded(platform, machine, tokens, Arc::new(()))
    }

    pub(crate) fn spawn_guarded<P: Platform>(
        platform: P,
        machine: M,
        tokens: Option<Arc<Bearer>>,
        guard: Guard,
    ) -> Self {
        let (commands, commands_in) = mpsc::channel(COMMANDS_WAITING_MAX);
        // Every machine answers a command with a bounded number of outcomes, so the commands bound these, too.
        let (outcomes_out, outcomes) = mpsc::unbounded_channel();
        let register = Register::default();
        let peers = Peers(Arc::downgrade(&register.0));
        let driver = Driver::new(platform.clone(), machine, outcomes_out, register, guard);
        let (newer, newer_in) = mpsc::channel(1);
        if let Some(tokens) = tokens {
            let platform = platform.clone();
            platform.clone().spawn(async move { tokens.renew(platform, newer).await });
        }
        platform.spawn(driver.run(commands_in, newer_in));
        Self { commands, outcomes, peers }
    }

    /// Hands a command to the machine, waiting while too many are waiting. Without effect once the machine has
    /// ended.
    pub async fn command(&self, command: M::Command) {
        let _ = self.commands.send(command).await;
    }

    /// Another way in, for a task of its own.
    pub fn commands(&self) -> mpsc::Sender<M::Command> {
        self.commands.clone()
    }

    /// The next thing the machine has to tell; `None` once it has ended.
    pub async fn outcome(&mut self) -> Option<M::Outcome> {
        self.outcomes.recv().await
    }

    /// Whom the machine talks to.
    pub fn peers(&self) -> Peers {
        self.peers.clone()
    }

    /// As [`Client::outcome`], without waiting.
    pub fn try_outcome(&mut self) -> Option<M::Outcome> {
        self.outcomes.try_recv().ok()
    }
}

/// What a connection reports.
#[derive(Debug)]
enum Report {
    Connected,
    Response(i32, Response),
    /// Commands need not wait for it any more.
    Drained,
    /// With the reason, and whether that will not change.
    Disconnected(String, bool),
}

/// Reports carry the number of their connection: those of one that was given up are dropped.
type Reports = mpsc::UnboundedSender<(NodeRef, u64, Report)>;

/// Requests that wait for their response: correlation id, API and version, in the order of sending.
type Awaited = Arc<Mutex<VecDeque<(i32, ApiKey, i16)>>>;

/// The machine's side of a connection. Dropping it closes the connection.
#[derive(Debug)]
struct Handle {
    number: u64,
    frames: mpsc::UnboundedSender<Vec<Bytes>>,
    awaited: Awaited,
    unwritten: Unwritten,
    is_up: bool,
}

/// Bytes that were handed to a connection and not yet to the system.
#[derive(Clone, Debug, Default)]
struct Unwritten(Arc<AtomicUsize>);

impl Unwritten {
    fn is_too_much(&self) -> bool {
        self.0.load(Ordering::Relaxed) > UNWRITTEN_BYTES_MAX
    }

    fn add(&self, bytes: usize) {
        self.0.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Whether it was too much and is not any more.
    fn subtract(&self, bytes: usize) -> bool {
        let before = self.0.fetch_sub(bytes, Ordering::Relaxed);
        before > UNWRITTEN_BYTES_MAX && before - bytes <= UNWRITTEN_BYTES_MAX
    }
}

struct Driver<P: Platform, M: ClientMachine> {
    platform: P,
    machine: M,
    outcomes: mpsc::UnboundedSender<M::Outcome>,
    connections: BTreeMap<NodeRef, Handle>,
    next_number: u64,
    reports: Reports,
    reports_in: mpsc::UnboundedReceiver<(NodeRef, u64, Report)>,
    effects: Vec<ClientEffect<M::Outcome>>,
    register: Register,
    guard: Guard,
}

impl<P: Platform, M: ClientMachine> Driver<P, M> {
    fn new(
        platform: P,
        machine: M,
        outcomes: mpsc::UnboundedSender<M::Outcome>,
        register: Register,
        guard: Guard,
    ) -> Self {
        let (reports, reports_in) = mpsc::unbounded_channel();
        Self {
            platform,
            machine,
            outcomes,
            connections: BTreeMap::new(),
            next_number: 0,
            reports,
            reports_in,
            effects: Vec::new(),
            register,
            guard,
        }
    }

    async fn run(mut self, mut commands: mpsc::Receiver<M::Command>, mut tokens: mpsc::Receiver<Secret>) {
        loop {
            let deadline = self.machine.next_deadline();
            let wake = async {
                match deadline {
                    Some(deadline) => self.platform.sleep_until(deadline).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                biased;
                report = self.reports_in.recv() => {
                    let report = report.expect("the driver holds a sender itself");
                    self.on_report(report);
                }
                command = commands.recv(), if self.takes_commands() => match command {
                    Some(command) => self.handle(ClientInput::Command(command)),
                    None => return, // nobody is left to talk to
                },
                // Else the end of the commands would say so.
                () = self.outcomes.closed(), if !self.takes_commands() => return,
                Some(token) = tokens.recv() => self.handle(ClientInput::Token(token)),
                () = wake => self.handle(ClientInput::Wake),
            }
            for _ in 0..INPUTS_PER_ROUND_MAX {
                if let Ok(report) = self.reports_in.try_recv() {
                    self.on_report(report);
                } else if self.takes_commands()
                    && let Ok(command) = commands.try_recv()
                {
                    self.handle(ClientInput::Command(command));
                } else {
                    break;
                }
            }
            self.perform();
        }
    }

    fn takes_commands(&self) -> bool {
        !self.connections.values().any(|handle| handle.unwritten.is_too_much())
    }

    fn handle(&mut self, input: ClientInput<M::Command>) {
        let now = self.platform.now();
        self.machine.handle(now, input, &mut self.effects);
    }

    fn on_report(&mut self, (node, number, report): (NodeRef, u64, Report)) {
        if self.connections.get(&node).is_none_or(|handle| handle.number != number) {
            return;
        }
        let input = match report {
            Report::Connected => {
                self.connections.get_mut(&node).expect("just looked at").is_up = true;
                ClientInput::Connected(node)
            }
            Report::Response(correlation_id, body) => {
                self.know(&node, |known| known.failure = None);
                ClientInput::Response(node, correlation_id, body)
            }
            Report::Drained => return,
            Report::Disconnected(reason, refuses) => {
                self.connections.remove(&node);
                self.know(&node, |known| {
                    known.unserved = if reason.ends_with(WANTS_LOGIN) { known.unserved + 1 } else { 0 };
                    known.refuses = refuses || known.unserved >= UNSERVED_MAX;
                    known.failure = Some(reason);
                    known.awaited = Awaited::default();
                });
                ClientInput::Disconnected(node)
            }
        };
        self.handle(input);
        // What the machine sends belongs to the connections as they are now, not as they are after the next report.
        self.perform();
    }

    fn perform(&mut self) {
        for effect in std::mem::take(&mut self.effects) {
            match effect {
                ClientEffect::Connect(node) => self.connect(node),
                ClientEffect::Send(node, request) => self.send(&node, &request),
                ClientEffect::Disconnect(node) => self.disconnect(&node),
                ClientEffect::Refused(node, why) => self.know(&node, |known| {
                    known.failure = Some(why.to_string());
                    known.refusal = Some(why);
                }),
                ClientEffect::Outcome(outcome) => drop(self.outcomes.send(outcome)),
            }
        }
    }

    fn know(&self, node: &NodeRef, change: impl FnOnce(&mut Known)) {
        self.register.change(|peers| peers.get_mut(node).map(change));
    }

    /// The machine lets go of a connection: it is done, or it has waited long enough.
    fn disconnect(&mut self, node: &NodeRef) {
        let Some(handle) = self.connections.remove(node) else { return };
        let is_silent = !handle.awaited.lock().expect("no holder of this lock panics").is_empty();
        self.know(node, |known| {
            if is_silent || !handle.is_up {
                known.failure = Some("it does not respond".into());
            }
            known.awaited = Awaited::default();
        });
    }

    fn connect(&mut self, node: NodeRef) {
        let number = self.next_number;
        self.next_number += 1;
        let (frames, frames_in) = mpsc::unbounded_channel();
        let (awaited, unwritten) = (Awaited::default(), Unwritten::default());
        self.register.change(|peers| {
            let known = peers.entry(node.clone()).or_default();
            known.attempts += 1;
            known.awaited = Arc::clone(&awaited);
        });
        let task = Connection {
            platform: self.platform.clone(),
            node: node.clone(),
            number,
            awaited: Arc::clone(&awaited),
            unwritten: unwritten.clone(),
            reports: self.reports.clone(),
            _guard: Arc::clone(&self.guard),
        };
        self.platform.spawn(task.run(frames_in));
        let handle = Handle { number, frames, awaited, unwritten, is_up: false };
        let old = self.connections.insert(node, handle);
        assert!(old.is_none(), "a machine opens one connection per node at a time");
    }

    fn send(&mut self, node: &NodeRef, request: &ClientRequest) {
        if let Some(handle) = self.connections.get(node) {
            handle.send(request);
        }
    }
}

impl Handle {
    fn send(&self, request: &ClientRequest) {
        if request.answered {
            let awaited = (request.correlation_id, request.body.api_key(), request.api_version);
            self.awaited.lock().expect("no holder of this lock panics").push_back(awaited);
        }
        let frame = frames::encode(request).into_vec();
        self.unwritten.add(frame.iter().map(Bytes::len).sum());
        // A connection that has ended says so by itself.
        let _ = self.frames.send(frame);
    }
}

/// The connection's own side, as one task.
struct Connection<P: Platform> {
    platform: P,
    node: NodeRef,
    number: u64,
    awaited: Awaited,
    unwritten: Unwritten,
    reports: Reports,
    _guard: Guard,
}

impl<P: Platform> Connection<P> {
    /// From connecting to the last report.
    async fn run(self, mut frames: mpsc::UnboundedReceiver<Vec<Bytes>>) {
        let connected = tokio::select! {
            biased;
            connected = self.platform.connect(&self.node.host, self.node.port) => connected,
            // Nothing is sent before it is told that the connection is up: the machine has let go of it.
            _ = frames.recv() => return,
        };
        let mut refuses = false;
        let mut look = |error: &io::Error| refuses = error.kind() == io::ErrorKind::InvalidData;
        let reason = match connected {
            Ok(stream) => {
                let (reader, writer) = tokio::io::split(stream);
                self.report(Report::Connected);
                let deliver = |id, body| self.report(Report::Response(id, body));
                let ended = tokio::select! {
                    biased;
                    ended = read_responses(reader, &self.awaited, deliver) => ended,
                    ended = self.write_frames(writer, frames) => ended,
                };
                match ended {
                    Ok(()) => String::new(),
                    Err(error) => {
                        debug!(node = %self.node, %error, "connection closed");
                        look(&error);
                        format!("the connection was closed: {error}")
                    }
                }
            }
            Err(error) => {
                debug!(node = %self.node, %error, "cannot connect");
                look(&error);
                match error.kind() {
                    io::ErrorKind::ConnectionRefused => "connection refused".into(),
                    _ => error.to_string(),
                }
            }
        };
        self.report(Report::Disconnected(reason, refuses));
    }

    fn report(&self, report: Report) {
        // Without the machine, nobody wants to know.
        let _ = self.reports.send((self.node.clone(), self.number, report));
    }

    /// Ends when the machine has let go of the connection, after the requests it had sent before.
    async fn write_frames(
        &self,
        mut writer: impl AsyncWrite + Unpin,
        mut frames: mpsc::UnboundedReceiver<Vec<Bytes>>,
    ) -> io::Result<()> {
        let mut outgoing = VecDeque::new();
        loop {
            tokio::select! {
                biased;
                frame = frames.recv() => match frame {
                    Some(frame) => outgoing.extend(frame),
                    None => {
                        write_last(&self.platform, &mut writer, outgoing).await;
                        return Ok(());
                    }
                },
                written = write_some(&mut writer, &mut outgoing), if !outgoing.is_empty() => {
                    if self.unwritten.subtract(written?) {
                        self.report(Report::Drained);
                    }
                }
            }
        }
    }
}

async fn read_responses(
    mut reader: impl AsyncRead + Unpin,
    awaited: &Awaited,
    deliver: impl Fn(i32, Response),
) -> io::Result<()> {
    let damaged = |what: String| io::Error::new(io::ErrorKind::InvalidData, what);
    let mut buffer = BytesMut::with_capacity(READ_BYTES);
    // Whether anything was served that needs no login.
    let (mut is_known, mut is_served) = (false, false);
    loop {
        while let Some(frame) = take_frame(&mut buffer)? {
            let next = awaited.lock().expect("no holder of this lock panics").pop_front();
            let Some((_, api_key, api_version)) = next else {
                return Err(damaged("unexpected response: no request is in flight".into()));
            };
            let decoded = frames::decode(frame, api_key, api_version);
            let (correlation_id, body) = decoded.map_err(|error| damaged(error.to_string()))?;
            deliver(correlation_id, body);
            is_known = true;
            is_served |= api_key != ApiKey::ApiVersions;
        }
        buffer.reserve(READ_BYTES);
        if reader.read_buf(&mut buffer).await? == 0 {
            let is_asked = !awaited.lock().expect("no holder of this lock panics").is_empty();
            return Err(match is_known && !is_served && is_asked {
                true => io::Error::new(io::ErrorKind::PermissionDenied, WANTS_LOGIN),
                false if is_served && !is_asked => io::Error::new(io::ErrorKind::UnexpectedEof, WAS_IDLE),
                false => io::ErrorKind::UnexpectedEof.into(),
            });
        }
    }
}

/// A broker closes such a connection after `connections.max.idle.ms`, which is no failure.
pub(crate) const WAS_IDLE: &str = "no request was in flight";

/// A whole frame without its size, if it has arrived; makes room for the rest of one that has not.
fn take_frame(buffer: &mut BytesMut) -> io::Result<Option<Bytes>> {
    let Some(size) = buffer.first_chunk::<4>().map(|size| i32::from_be_bytes(*size)) else {
        return Ok(None);
    };
    check_plain(buffer)?;
    let size = usize::try_from(size).ok().filter(|size| *size <= RESPONSE_BYTES_MAX);
    let Some(size) = size else {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "invalid response size"));
    };
    if buffer.len() < 4 + size {
        // Grows with what has arrived, not with what is promised.
        let missing = 4 + size - buffer.len();
        buffer.reserve(missing.min(buffer.len().max(READ_BYTES)));
        return Ok(None);
    }
    buffer.advance(4);
    Ok(Some(buffer.split_to(size).freeze()))
}
