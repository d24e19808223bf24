//! EXP: the controller does not fence a broker before its session is over.
//!
//! A session lasts `broker.session.timeout.ms` from the last heartbeat. It ends a quarter of that time after a connection that
//! carried heartbeats has closed. A new controller gives a broker at least a sixteenth.

use klamm_core::edge::ConnId;
use klamm_core::event::Event;
use klamm_core::probe::took_effect;
use klamm_core::sorted::{SortedMap, SortedSet};
use klamm_core::time::Timestamp;
use klamm_core::types::{BrokerId, Offset};
use klamm_wire::messages::BrokerHeartbeatRequest;

use super::context::{About, Context};
use crate::checkers::Check;

const KEY: &str = "broker.session.timeout.ms";

#[derive(Clone, Debug, Default)]
struct Session {
    /// When the last accepted heartbeat arrived.
    heard: Option<Timestamp>,
    connections: SortedSet<ConnId>,
    /// When connections closed since.
    closed: Vec<Timestamp>,
    /// The broker has asked to stop, or has lost a log directory.
    is_leaving: bool,
    /// It has asked to be fenced since it was last unfenced.
    wants_fence: bool,
}

/// The sessions of brokers at one controller, by broker and broker epoch.
#[derive(Clone, Debug, Default)]
pub(super) struct BrokerSessions {
    /// Since when the node leads the quorum.
    elected: Option<Timestamp>,
    sessions: SortedMap<(BrokerId, Offset), Session>,
}

impl BrokerSessions {
    pub(super) fn is_active(&self) -> bool {
        self.elected.is_some()
    }

    pub(super) fn arrived(&mut self, connection: ConnId, request: &BrokerHeartbeatRequest) {
        let session = self.sessions.entry((request.broker_id, request.broker_epoch)).or_default();
        session.connections.insert(connection);
        session.is_leaving |= request.want_shut_down || !request.offline_log_dirs.is_empty();
        session.wants_fence |= request.want_fence;
    }

    /// A heartbeat that arrived at `arrived` is answered without an error.
    pub(super) fn accepted(&mut self, arrived: Timestamp, request: &BrokerHeartbeatRequest) {
        let session = self.sessions.entry((request.broker_id, request.broker_epoch)).or_default();
        session.heard = session.heard.max(Some(arrived));
        session.closed.retain(|closed| *closed >= arrived);
    }

    pub(super) fn closed(&mut self, now: Timestamp, connection: ConnId) {
        for session in self.sessions.values_mut() {
            if session.connections.remove(&connection) {
                session.closed.push(now);
            }
        }
    }

    pub(super) fn observed(&mut self, cx: &mut Context<'_>, event: &Event) {
        match event {
            Event::QuorumLeader { leader, .. } => {
                self.elected = (*leader == Some(cx.config.node_id)).then_some(cx.now.monotonic);
                self.sessions.values_mut().for_each(|session| session.heard = None);
            }
            Event::BrokerUnfenced { broker, broker_epoch } => {
                self.sessions.entry((*broker, *broker_epoch)).or_default().wants_fence = false;
            }
            // The heartbeats of the controller's own broker are not visible from outside.
            Event::BrokerFenced { broker, broker_epoch } if *broker != cx.config.node_id => {
                let session = self.sessions.entry((*broker, *broker_epoch)).or_default();
                if let Some(elected) = self.elected.filter(|_| !session.is_leaving && !session.wants_fence) {
                    judge(cx, *broker, session, elected);
                }
            }
            _ => {}
        }
    }
}

fn judge(cx: &mut Context<'_>, broker: BrokerId, session: &Session, elected: Timestamp) {
    let session_ms = cx.config.broker_session_timeout_ms;
    let (since, least_ms, what) = match session.heard {
        Some(heard) => (heard, session_ms, "its last heartbeat"),
        None => (elected, session_ms / 16, "the election of the controller"),
    };
    let silent_ms = cx.now.ms_since(since);
    if silent_ms >= least_ms || session.closed.iter().any(|closed| cx.now.ms_since(*closed) >= session_ms / 4)
    {
        return took_effect(KEY);
    }
    let sentence = format!("fenced broker {broker} {silent_ms} ms after {what}, but {KEY} is {session_ms}");
    cx.raise(Check::Exp, About::Metadata, sentence);
}
