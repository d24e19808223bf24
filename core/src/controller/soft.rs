//! What the active controller knows that stands in no record: who has been heard of, and when.
//!
//! It dies with the leadership. A new active controller has heard of nobody and gives every broker that is not fenced
//! a quarter of a session before it fences it.

use alloc::vec::Vec;

use super::quotas::Meter;
use crate::cx::Cx;
use crate::image::{MetadataImage, Registration};
use crate::quota::{Charge, Mutations};
use crate::sorted::SortedMap;
use crate::time::Timestamp;
use crate::timer::{ControllerTimer, Timer};
use crate::types::{BrokerId, ConnId, Offset};

/// A look at sessions comes too late behind this part of one.
const LATE: i64 = 8;

/// How long a broker may be silent that has reason to say that it lives: its connection has broken, or the controller is another one.
///
/// Ours do so at once, Apache Kafka's with their next heartbeat: by default within two of nine seconds.
fn silent_ms(cx: &Cx<'_>) -> i64 {
    (cx.config.broker_session_timeout_ms + 3) / 4
}

/// Sessions of brokers, and when something was last decided.
///
/// While there are sessions, the timer for them is armed, at the end of the first one or before.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Soft {
    sessions: SortedMap<BrokerId, Session>,
    /// When this node became the active controller.
    pub(super) began: Timestamp,
    /// When records were last decided.
    pub(super) last_write: Timestamp,
    /// Who has changed how many partitions.
    mutations: Mutations,
}

/// One start of a broker that is believed to live.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Session {
    epoch: Offset,
    expires: Timestamp,
    /// Where its last heartbeat came in.
    connection: Option<ConnId>,
    /// It is left from the controller before: the broker has not been heard of since.
    is_inherited: bool,
    /// Offset of the last metadata record it said it has; -1 before it has said anything.
    metadata_offset: Offset,
    /// The broker stops when every active one has the metadata up to here.
    shutdown_offset: Option<Offset>,
    /// It has got more time because nobody could have been heard; only once in a silence.
    is_prolonged: bool,
}

impl Soft {
    /// Counts what a request does with partitions.
    pub(super) fn meter(&mut self, cx: &Cx<'_>, charge: Option<Charge>) -> Meter<'_> {
        Meter { of: charge.map(|charge| (&mut self.mutations, charge)), now: cx.now.monotonic }
    }

    /// A broker that is not fenced may live: it has a session from now on.
    pub(super) fn assume_alive(&mut self, cx: &mut Cx<'_>, broker: BrokerId, epoch: Offset) {
        self.extend(cx, broker, epoch, cx.config.broker_session_timeout_ms);
    }

    /// A broker that had a session with another controller may live: it has to say so soon.
    ///
    /// Whoever lives does so when it hears of a new controller. Whoever has died with the last controller has been silent since
    /// before the election. Kafka gives a full session; with its defaults, what such a broker led is led by nobody for up to 14
    /// seconds.
    pub(super) fn take_over(&mut self, cx: &mut Cx<'_>, broker: BrokerId, epoch: Offset) {
        self.extend(cx, broker, epoch, silent_ms(cx));
        self.sessions.get_mut(&broker).expect("it was just made").is_inherited = true;
    }

    fn extend(&mut self, cx: &mut Cx<'_>, broker: BrokerId, epoch: Offset, session_ms: i64) {
        let expires = cx.now.monotonic.after_ms(session_ms);
        if self.sessions.is_empty() {
            cx.timers.arm(Timer::Controller(ControllerTimer::Sessions), expires);
        }
        let known = self.sessions.get_mut(&broker).filter(|known| known.epoch == epoch);
        match known {
            Some(known) => (known.expires, known.is_prolonged) = (expires, false),
            None => {
                let session = Session {
                    epoch,
                    expires,
                    connection: None,
                    is_inherited: false,
                    metadata_offset: -1,
                    shutdown_offset: None,
                    is_prolonged: false,
                };
                self.sessions.insert(broker, session);
            }
        }
    }

    /// A broker lives, for a session from now on, and has the metadata up to the record at this offset.
    pub(super) fn heard(
        &mut self,
        cx: &mut Cx<'_>,
        broker: BrokerId,
        epoch: Offset,
        metadata_offset: Offset,
    ) {
        self.assume_alive(cx, broker, epoch);
        let session = self.sessions.get_mut(&broker).expect("it was just made");
        session.metadata_offset = metadata_offset;
        session.is_inherited = false;
    }

    /// The broker's heartbeat came in over this connection.
    pub(crate) fn heard_over(&mut self, broker: BrokerId, connection: ConnId) {
        if let Some(session) = self.sessions.get_mut(&broker) {
            session.connection = Some(connection);
        }
    }

    /// A connection has ended. If a broker's heartbeats came in over it, its process has probably died: what it leads shall
    /// not wait for the whole session.
    ///
    /// Kafka waits for it.
    pub(crate) fn connection_lost(&mut self, cx: &mut Cx<'_>, connection: ConnId) {
        let until = cx.now.monotonic.after_ms(silent_ms(cx));
        let theirs = self.sessions.values_mut().find(|session| session.connection == Some(connection));
        let Some(session) = theirs else { return };
        session.connection = None;
        session.expires = session.expires.min(until);
        self.arm(cx);
    }

    /// A node of the quorum cannot be reached. If it had a session with the controller before and has said nothing since, it has died
    /// with it. Who has died together is found gone in the same moment: see [`Self::awaits_others`].
    pub(crate) fn unreachable(&mut self, cx: &mut Cx<'_>, node: BrokerId) {
        let until = self.began.after_ms(silent_ms(cx) / 4);
        let theirs = self.sessions.get_mut(&node).filter(|session| session.is_inherited);
        let Some(session) = theirs else { return };
        session.expires = session.expires.min(until);
        self.arm(cx);
    }

    /// Lets the timer fall due when the first session ends.
    fn arm(&self, cx: &mut Cx<'_>) {
        if let Some(expires) = self.sessions.values().map(|session| session.expires).min() {
            cx.timers.arm(Timer::Controller(ControllerTimer::Sessions), expires);
        }
    }

    /// A broker has said goodbye: its next start need not wait for the end of its session.
    pub(super) fn forget(&mut self, broker: BrokerId) {
        self.sessions.remove(&broker);
    }

    /// Whether this start of the broker may live.
    pub(super) fn is_alive(&self, now: Timestamp, broker: &Registration) -> bool {
        let session = self.sessions.get(&broker.id);
        session.is_some_and(|session| session.epoch == broker.epoch && session.expires > now)
    }

    /// Whether another broker had a session with the controller before and has not been heard of by this one.
    ///
    /// If all of them have died with it, they are to be found gone together: see [`Controller::changes_without`].
    ///
    /// [`Controller::changes_without`]: super::Controller::changes_without
    pub(super) fn awaits_others(&self, now: Timestamp, broker: BrokerId) -> bool {
        let mut others = self.sessions.iter().filter(|(id, _)| **id != broker);
        others.any(|(_, session)| session.is_inherited && session.expires > now)
    }

    /// Ends the sessions whose time is over, and arms the timer for the next one.
    pub(super) fn take_expired(&mut self, cx: &mut Cx<'_>) -> Vec<(BrokerId, Offset)> {
        let now = cx.now.monotonic;
        self.prolong(cx);
        let expired = self.sessions.take_if(|_, session| session.expires <= now);
        let expired = expired.into_iter().map(|(broker, session)| (broker, session.epoch)).collect();
        self.arm(cx);
        expired
    }

    /// Prolongs sessions whose silence is not the broker's.
    ///
    /// Of the broker in this process it is known that it lives, since this runs: it was as long without a processor as its
    /// controller. And a controller that looks much too late has heard nobody meanwhile, so others get half a session to be heard.
    fn prolong(&mut self, cx: &Cx<'_>) {
        let (now, session_ms) = (cx.now.monotonic, cx.config.broker_session_timeout_ms);
        for (broker, session) in &mut self.sessions {
            let is_own = *broker == cx.config.node_id && session.metadata_offset >= 0;
            let is_late = now > session.expires.after_ms(session_ms / LATE);
            if session.expires <= now && is_own {
                session.expires = now.after_ms(session_ms);
            } else if is_late && !session.is_prolonged {
                session.expires = now.after_ms((session_ms + 1) / 2);
                session.is_prolonged = true;
            }
        }
    }

    /// Whether every active broker has the metadata without which this one may not stop: `offset`, if that is not
    /// known yet.
    ///
    /// Kafka: `BrokerHeartbeatManager.lowestActiveOffset`.
    pub(super) fn may_stop(&mut self, image: &MetadataImage, broker: BrokerId, offset: Offset) -> bool {
        let Some(session) = self.sessions.get_mut(&broker) else { return false };
        let needed = *session.shutdown_offset.get_or_insert(offset);
        let has = |broker: &Registration| {
            let session = self.sessions.get(&broker.id).filter(|session| session.epoch == broker.epoch);
            session.map_or(-1, |session| session.metadata_offset)
        };
        image.active_brokers().all(|broker| has(broker) >= needed)
    }
}
