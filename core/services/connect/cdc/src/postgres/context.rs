//! What the phases of a task share.

use std::sync::Arc;

use klamm_connect_api::{Call, Cx, Reply};
use klamm_connect_database::{Session, SqlCall, Statement};
use klamm_service::{CallError, CallId, Event};
use klamm_wire::Str;

use super::catalog::Server;
use super::chunks::Recent;
use super::config::Settings;
use super::offset::Offset;
use super::{Flaw, Lsn};
use crate::debezium::Emitter;

pub(super) type CallResult = Result<Reply, CallError>;

/// The kinds of calls that may run at the same time, one of each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lane {
    /// Everything on the SQL session, and the steps before streaming.
    Control,
    Read,
    Report,
}

/// The calls that have no reply yet.
#[derive(Clone, Debug, Default)]
pub(super) struct Calls([Option<CallId>; 3]);

impl Calls {
    pub(super) fn start(&mut self, cx: &mut Cx<'_>, lane: Lane, call: impl Into<Call>) {
        assert!(self.is_free(lane), "two calls run in the lane {lane:?}");
        self.0[lane as usize] = Some(cx.call(call.into()));
    }

    pub(super) fn execute(
        &mut self,
        cx: &mut Cx<'_>,
        session: &Session,
        statements: impl Into<Vec<Statement>>,
    ) {
        self.start(cx, Lane::Control, SqlCall::Execute(session.clone(), statements.into()));
    }

    pub(super) fn is_free(&self, lane: Lane) -> bool {
        self.0[lane as usize].is_none()
    }

    /// The lane of a call that has been answered.
    pub(super) fn finish(&mut self, id: CallId) -> Option<Lane> {
        let lanes = [Lane::Control, Lane::Read, Lane::Report];
        lanes.into_iter().find(|lane| self.0[*lane as usize].take_if(|running| *running == id).is_some())
    }

    pub(super) fn cancel_all(&mut self, cx: &mut Cx<'_>) {
        self.0.iter_mut().filter_map(Option::take).for_each(|id| cx.cancel(id));
    }
}

/// An inspected server.
#[derive(Clone, Debug)]
pub(super) struct Database {
    pub(super) session: Session,
    pub(super) server: Server,
}

#[derive(Clone, Debug)]
pub(super) struct Context {
    pub(super) connector: Str,
    pub(super) settings: Arc<Settings>,
    pub(super) emitter: Emitter,
    pub(super) calls: Calls,
    pub(super) recent: Recent,
    /// After the last record that was polled. A reconnect continues here.
    pub(super) offset: Option<Offset>,
    /// Whether the next poll reports a new offset even without a record.
    pub(super) is_offset_due: bool,
    /// The boundary of the last offset that Kafka has committed: the most that the slot may be told.
    pub(super) committed: Lsn,
    pub(super) flaw: Option<Flaw>,
}

impl Context {
    pub(super) fn observe(&self, cx: &mut Cx<'_>, event: Event) {
        cx.observe(event.with("connector", self.connector.clone()));
    }

    /// # Panics
    /// Before the setup has chosen an offset.
    pub(super) fn offset(&mut self) -> &mut Offset {
        self.offset.as_mut().expect("the setup chooses an offset")
    }
}
