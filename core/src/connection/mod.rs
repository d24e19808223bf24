//! Connections: which request runs, in which order replies leave.
//!
//! Kafka serves one request of a connection at a time. Here a run of produce requests is served together,
//! so that a producer with several batches in flight shares syncs; every other request waits for its turn.
//! Replies leave in the order of the requests whatever finishes first.

mod audit;
mod changes;
mod envelope;
mod login;

use alloc::collections::VecDeque;

use klamm_wire::messages::{self, Response};
use klamm_wire::{ApiKey, ErrorCode, Str};

use crate::config::Config;
use crate::edge::{Channel, Client, CloseReason, ConnId, Effect, Effects, ListenerKind, Reply, Request};
use crate::figures::{Aside, RequestKind, RequestTable};
use crate::security::Principal;
use crate::security::groups::Groups;
use crate::sorted::SortedMap;
use crate::time::Timestamp;

pub use crate::types::Ticket;
use crate::types::fetching_replica;
pub(crate) use changes::{filter_words, resource_name};
pub(crate) use envelope::{Enclosed, FRAME_SIZE, refused_envelope};
pub(crate) use login::{Login, Session};

/// What a handler knows about the request besides its message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Call {
    pub(crate) ticket: Ticket,
    pub(crate) api_key: ApiKey,
    pub(crate) api_version: i16,
    pub(crate) client_id: Option<Str>,
    pub(crate) peer: Client,
    /// Who asks.
    pub(crate) principal: Principal,
    /// He has logged in with a delegation token.
    pub(crate) by_token: bool,
    /// From the claims of its OAuth token.
    pub(crate) groups: Groups,
    /// This node asks itself, and may do everything.
    pub(crate) is_own: bool,
}

/// A request that has been started and whose reply has not left yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Slot {
    correlation_id: i32,
    api_key: ApiKey,
    api_version: i16,
    kind: RequestKind,
    arrived: Timestamp,
    begun: Timestamp,
    /// The request that this envelope holds.
    enclosed: Option<Enclosed>,
    /// Later produces must not overtake it: some of its batches are still being rebuilt.
    holds: bool,
    answer: Option<Ending>,
}

/// Followers' fetches are another matter than those of consumers.
fn kind_of(request: &Request) -> RequestKind {
    match &request.body {
        messages::Request::Fetch(fetch) if fetching_replica(fetch).is_some() => RequestKind::FetchFollower,
        _ => RequestKind::Api(request.header.api_key),
    }
}

/// How a request ends.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Ending {
    /// With a response in the version of the request.
    Response(Response),
    /// With a response in another version: only ApiVersions does that.
    InVersion(i16, Response),
    /// Without one: produce with acks=0.
    Silence,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Connection {
    peer: Client,
    principal: Principal,
    groups: Groups,
    /// `None` where nobody has to log in.
    login: Option<Login>,
    /// The channel it serves, if the other end is this node itself.
    own: Option<Channel>,
    /// Sequence of the request at the front of `slots`.
    first: u64,
    slots: VecDeque<Slot>,
    /// Each with the time at which it has arrived.
    waiting: VecDeque<(Timestamp, Request)>,
    /// Its client has taken more than its quota, and waits.
    is_muted: bool,
    last_active: Timestamp,
}

impl Connection {
    /// Whether the request at the front of `waiting` may run beside those that are running.
    fn may_start(&self) -> bool {
        let Some((_, next)) = self.waiting.front().filter(|_| !self.is_muted) else { return false };
        self.slots.is_empty()
            || (next.header.api_key == ApiKey::Produce
                && self.slots.iter().all(|slot| slot.api_key == ApiKey::Produce && !slot.holds))
    }
}

/// All open connections of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Connections {
    open: SortedMap<ConnId, Connection>,
    /// Connections that may have a request to start, by what they came in on.
    runnable: Runnable,
    /// What this node has answered itself.
    own_replies: VecDeque<(Channel, i32, Response)>,
    /// When the input has come that is being handled.
    pub(crate) now: Timestamp,
    /// How long requests took.
    pub(crate) times: Aside<RequestTable>,
    pub(crate) audit: Aside<audit::Audit>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Runnable {
    broker: VecDeque<ConnId>,
    controller: VecDeque<ConnId>,
}

impl Runnable {
    fn of(&mut self, kind: ListenerKind) -> &mut VecDeque<ConnId> {
        match kind {
            ListenerKind::Broker => &mut self.broker,
            ListenerKind::Controller => &mut self.controller,
        }
    }
}

impl Connections {
    pub(crate) fn new(config: &Config) -> Self {
        let mut connections = Self::default();
        *connections.audit = audit::Audit::new(config);
        connections
    }

    /// A client has connected, and may have to log in.
    pub(crate) fn opened(&mut self, now: Timestamp, id: ConnId, peer: Client, needs_login: bool) {
        self.open(now, id, peer, None, needs_login.then_some(Login::Awaited));
    }

    /// This node has connected to itself.
    pub(crate) fn opened_own(&mut self, now: Timestamp, id: ConnId, peer: Client, channel: Channel) {
        self.open(now, id, peer, Some(channel), None);
    }

    fn open(&mut self, now: Timestamp, id: ConnId, peer: Client, own: Option<Channel>, login: Option<Login>) {
        let (slots, waiting) = (VecDeque::new(), VecDeque::new());
        let principal = Principal::anonymous();
        let is_muted = false;
        let connection = Connection {
            peer,
            principal,
            groups: Groups::default(),
            login,
            own,
            first: 0,
            slots,
            waiting,
            is_muted,
            last_active: now,
        };
        let replaced = self.open.insert(id, connection);
        assert!(replaced.is_none(), "{id:?} was opened twice");
    }

    /// A client has shown a certificate. It is who the rules of its listener make of the name in that, unless it has to log in.
    pub(crate) fn certified(&mut self, fx: &mut Effects, config: &Config, id: ConnId, name: &str) {
        let Some(connection) = self.open.get_mut(&id) else { return };
        let listener = &connection.peer.listener;
        if config.security_protocol(listener).uses_sasl() {
            return;
        }
        let rules = config.certificate_names.get(listener);
        match rules.map_or_else(|| Some(name.into()), |rules| rules.apply(name)) {
            Some(name) => connection.principal = Principal::user(name),
            None => self.close(fx, id, CloseReason::Nameless),
        }
    }

    /// The next answer of this node to itself.
    pub(crate) fn take_own_reply(&mut self) -> Option<(Channel, i32, Response)> {
        self.own_replies.pop_front()
    }

    /// A client is gone; returns whether it was known. What it waited for is answered into the void.
    pub(crate) fn closed(&mut self, id: ConnId) -> bool {
        self.audit.on_closed(id);
        self.open.remove(&id).is_some()
    }

    /// Queues a request; dropped if the connection was closed by this node meanwhile.
    pub(crate) fn arrived(&mut self, now: Timestamp, id: ConnId, request: Request) {
        let Some(connection) = self.open.get_mut(&id) else { return };
        connection.last_active = now;
        connection.waiting.push_back((now, request));
        self.runnable.of(connection.peer.kind).push_back(id);
    }

    /// Whether any connection may have a request to start.
    pub(crate) fn has_runnable(&self) -> bool {
        !(self.runnable.broker.is_empty() && self.runnable.controller.is_empty())
    }

    /// Takes the next request that may run now, of those that came in on a listener of this kind.
    pub(crate) fn start_next(&mut self, kind: ListenerKind) -> Option<(Call, Request)> {
        let runnable = self.runnable.of(kind);
        while let Some(id) = runnable.front().copied() {
            let Some(connection) = self.open.get_mut(&id).filter(|connection| connection.may_start()) else {
                runnable.pop_front();
                continue;
            };
            let (arrived, request) = connection
                .waiting
                .pop_front()
                .expect("a connection that may start a request has one waiting");
            let sequence = connection.first + connection.slots.len() as u64;
            connection.slots.push_back(Slot {
                correlation_id: request.header.correlation_id,
                api_key: request.header.api_key,
                api_version: request.header.api_version,
                kind: kind_of(&request),
                arrived,
                begun: self.now,
                enclosed: None,
                holds: false,
                answer: None,
            });
            let call = Call {
                ticket: Ticket { connection: id, sequence },
                api_key: request.header.api_key,
                api_version: request.header.api_version,
                client_id: request.header.client_id.clone(),
                peer: connection.peer.clone(),
                principal: connection.principal.clone(),
                by_token: matches!(&connection.login, Some(Login::In(session)) if session.by_token),
                groups: connection.groups.clone(),
                is_own: connection.own.is_some(),
            };
            return Some((call, request));
        }
        None
    }

    /// Ends a request. Its reply leaves once all earlier ones of the connection have left.
    pub(crate) fn answer(&mut self, fx: &mut Effects, ticket: Ticket, answer: Ending) {
        let Some(connection) = self.open.get_mut(&ticket.connection) else { return };
        assert!(ticket.sequence >= connection.first, "{ticket:?} was answered before");
        let index = usize::try_from(ticket.sequence - connection.first)
            .expect("the number of open requests fits into memory");
        let slot = connection.slots.get_mut(index).expect("a ticket names a request that was started");
        assert!(slot.answer.is_none(), "{ticket:?} was answered twice");
        if let Ending::Response(response) = &answer {
            self.audit.end(ticket, response);
        }
        slot.answer = Some(match (&slot.enclosed, answer) {
            (Some(enclosed), Ending::Response(response)) => {
                Ending::Response(envelope::enclose(enclosed, &response))
            }
            (_, answer) => answer,
        });
        while let Some(answer) = connection.slots.front_mut().and_then(|slot| slot.answer.take()) {
            let slot = connection.slots.pop_front().expect("it was just looked at");
            connection.first += 1;
            let (api_version, body) = match answer {
                Ending::Response(body) => (slot.api_version, Some(body)),
                Ending::InVersion(version, body) => (version, Some(body)),
                Ending::Silence => (slot.api_version, None),
            };
            let Slot { correlation_id, api_key, kind, arrived, begun, .. } = slot;
            self.times.count(kind, [arrived, begun, self.now]);
            if let Some(channel) = connection.own {
                let body = body.expect("requests of a node to itself always have a response");
                self.own_replies.push_back((channel, correlation_id, body));
                continue;
            }
            let reply = Reply { correlation_id, api_key, api_version, body };
            fx.push(Effect::Reply(ticket.connection, reply));
        }
        if connection.may_start() {
            self.runnable.of(connection.peer.kind).push_back(ticket.connection);
        }
    }

    /// Ends a request that another controller has to serve, if it came in an envelope: the broker that sent it asks
    /// that one. Returns whether it did.
    pub(crate) fn answer_not_controller(&mut self, fx: &mut Effects, ticket: Ticket) -> bool {
        let connection = self.open.get_mut(&ticket.connection);
        let slot = connection.and_then(|connection| {
            let index = usize::try_from(ticket.sequence.checked_sub(connection.first)?).ok()?;
            connection.slots.get_mut(index)
        });
        let was_enclosed = slot.is_some_and(|slot| slot.enclosed.take().is_some());
        if was_enclosed {
            let response = refused_envelope(ErrorCode::NOT_CONTROLLER);
            self.answer(fx, ticket, Ending::Response(response));
        }
        was_enclosed
    }

    /// How far a connection is with its login; `None` where nobody has to.
    pub(crate) fn login(&self, id: ConnId) -> Option<&Login> {
        self.open.get(&id)?.login.as_ref()
    }

    /// A login goes on, or has failed.
    pub(crate) fn set_login(&mut self, id: ConnId, login: Login) {
        if let Some(connection) = self.open.get_mut(&id) {
            connection.login = Some(login);
        }
    }

    /// Somebody is in.
    pub(crate) fn log_in(&mut self, id: ConnId, principal: Principal, groups: Groups, session: Session) {
        if let Some(connection) = self.open.get_mut(&id) {
            connection.principal = principal;
            connection.groups = groups;
            connection.login = Some(Login::In(session));
        }
    }

    /// Whether a request of this connection is served now.
    ///
    /// # Errors
    /// Why the connection is to be closed instead.
    pub(crate) fn admit(&self, now: Timestamp, id: ConnId, key: ApiKey) -> Result<(), CloseReason> {
        self.login(id).map_or(Ok(()), |login| login.admit(now, key))
    }

    /// The listener a connection came in on, while it is open.
    pub(crate) fn listener(&self, id: ConnId) -> Option<&Str> {
        Some(&self.open.get(&id)?.peer.listener)
    }

    /// The channel that a connection serves, if this node itself is at its other end.
    pub(crate) fn own_channel(&self, id: ConnId) -> Option<Channel> {
        self.open.get(&id)?.own
    }

    /// The request of this ticket is an envelope: its answer is that of the request inside.
    pub(crate) fn enclose(&mut self, ticket: Ticket, enclosed: Enclosed) {
        let Some(connection) = self.open.get_mut(&ticket.connection) else { return };
        let index = usize::try_from(ticket.sequence - connection.first)
            .expect("the number of open requests fits into memory");
        connection.slots.get_mut(index).expect("a ticket names a request that was started").enclosed =
            Some(enclosed);
    }

    /// Keeps later requests of the connection from starting, or lets them start again.
    pub(crate) fn hold(&mut self, ticket: Ticket, holds: bool) {
        let Some(connection) = self.open.get_mut(&ticket.connection) else { return };
        let Some(index) = ticket.sequence.checked_sub(connection.first) else { return };
        let slot = usize::try_from(index).ok().and_then(|index| connection.slots.get_mut(index));
        if let Some(slot) = slot {
            slot.holds = holds;
        }
        if !holds {
            self.runnable.of(connection.peer.kind).push_back(ticket.connection);
        }
    }

    /// Begins nothing more that this client asks, or goes on with it.
    pub(crate) fn mute(&mut self, id: ConnId, is_muted: bool) {
        let Some(connection) = self.open.get_mut(&id) else { return };
        connection.is_muted = is_muted;
        if connection.may_start() {
            self.runnable.of(connection.peer.kind).push_back(id);
        }
    }

    /// Closes a connection from this side.
    pub(crate) fn close(&mut self, fx: &mut Effects, id: ConnId, reason: CloseReason) {
        if self.closed(id) {
            fx.push(Effect::Close(id, reason));
        }
    }

    /// Closes every connection.
    pub(crate) fn close_all(&mut self, fx: &mut Effects, reason: CloseReason) {
        while let Some((id, connection)) = self.open.pop_first() {
            self.audit.on_closed(id);
            if connection.own.is_none() {
                fx.push(Effect::Close(id, reason));
            }
        }
    }

    /// Connections with nothing under way from which nothing was heard since `before`.
    pub(crate) fn idle_since(&self, before: Timestamp) -> impl Iterator<Item = ConnId> + '_ {
        let idle = move |connection: &Connection| {
            let is_quiet = connection.slots.is_empty() && connection.waiting.is_empty();
            is_quiet && connection.own.is_none() && connection.last_active < before
        };
        self.open.iter().filter(move |(_, connection)| idle(connection)).map(|(id, _)| *id)
    }
}
