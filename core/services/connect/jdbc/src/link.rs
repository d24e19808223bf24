//! A session that reconnects with backoff.

use klamm_connect_api::{Cx, Error, Input, Reply};
use klamm_connect_database::{Rows, Session, SqlCall, SqlError, Statement, Target, outcome};
use klamm_service::{Backoff, CallError, CallId, Event, Timestamp};

const FIRST_DELAY_MS: u32 = 100;

/// How failures are retried.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Retries {
    pub(crate) count_max: Option<u32>,
    pub(crate) delay_ms: u32,
}

#[derive(Clone, Debug)]
pub(crate) struct Link {
    target: Target,
    /// Run on each new session.
    setup: Vec<Statement>,
    state: State,
    backoff: Backoff,
    retries_max: Option<u32>,
}

#[derive(Clone, Debug)]
enum State {
    Closed,
    BackingOff(Timestamp),
    Connecting(CallId),
    SettingUp(CallId, Session),
    Idle(Session),
    Calling(CallId, Session),
}

impl Link {
    pub(crate) fn new(target: Target, setup: Vec<Statement>, retries: Retries) -> Self {
        let Retries { count_max, delay_ms } = retries;
        let first_ms = if count_max.is_some() { delay_ms } else { FIRST_DELAY_MS.min(delay_ms).max(1) };
        let backoff = Backoff::new(first_ms, delay_ms);
        Self { target, setup, state: State::Closed, backoff, retries_max: count_max }
    }

    /// The session, if it can take a call. Otherwise it is opened, if necessary.
    pub(crate) fn session(&mut self, cx: &mut Cx<'_>) -> Option<Session> {
        match &self.state {
            State::Idle(session) => return Some(session.clone()),
            State::Closed => self.state = State::Connecting(cx.call(SqlCall::connect(&self.target).into())),
            _ => {}
        }
        None
    }

    /// Makes a call on the session that [`Link::session`] has returned.
    pub(crate) fn call(&mut self, cx: &mut Cx<'_>, call: SqlCall) {
        let State::Idle(session) = &self.state else { panic!("a call needs an idle session") };
        self.state = State::Calling(cx.call(call.into()), session.clone());
    }

    /// Returns the reply to [`Link::call`], if the input is one.
    pub(crate) fn handle(
        &mut self,
        cx: &mut Cx<'_>,
        input: Input,
    ) -> Result<Option<Result<Reply, CallError>>, Error> {
        match (input, &self.state) {
            (Input::Reply(id, reply), State::Calling(call, session)) if id == *call => {
                self.state = State::Idle(session.clone());
                return Ok(Some(reply));
            }
            (Input::Reply(id, reply), State::Connecting(call)) if id == *call => {
                match outcome::<Session>(reply) {
                    Ok(session) if self.setup.is_empty() => self.state = State::Idle(session),
                    Ok(session) => {
                        let call = cx.call(SqlCall::Execute(session.clone(), self.setup.clone()).into());
                        self.state = State::SettingUp(call, session);
                    }
                    Err(error) => self.fail(cx, &error)?,
                }
            }
            (Input::Reply(id, reply), State::SettingUp(call, session)) if id == *call => {
                self.state = State::Idle(session.clone());
                outcome::<Vec<Rows>>(reply).map(drop).or_else(|error| self.fail(cx, &error))?;
            }
            (_, State::BackingOff(until)) if *until <= cx.now.monotonic => self.state = State::Closed,
            _ => {}
        }
        Ok(None)
    }

    /// Retries if that may help, and otherwise fails the task.
    pub(crate) fn fail(&mut self, cx: &mut Cx<'_>, error: &SqlError) -> Result<(), Error> {
        if error.is_retriable() { self.retry(cx, error) } else { Err(Error::new(error)) }
    }

    /// Closes the session, whose call has ended, and delays the next one.
    pub(crate) fn retry(&mut self, cx: &mut Cx<'_>, error: &SqlError) -> Result<(), Error> {
        let retries = self.backoff.failures();
        if self.retries_max.is_some_and(|limit| retries >= limit) {
            return Err(Error::new(format!("Failed after {retries} retries: {error}")));
        }
        let event = Event::warn("database call failed, retrying").with("server", self.target.to_string());
        cx.observe(event.with("retries", retries).with("error", error.to_string()));
        self.state = State::BackingOff(self.backoff.fail(cx.now.monotonic, cx.rng));
        Ok(())
    }

    pub(crate) fn on_progress(&mut self) {
        self.backoff.reset();
    }

    /// Cancels the call, and closes the session.
    pub(crate) fn close(&mut self, cx: &mut Cx<'_>) {
        if let State::Connecting(call) | State::SettingUp(call, _) | State::Calling(call, _) = self.state {
            cx.cancel(call);
        }
        self.state = State::Closed;
    }

    /// Whether the link waits for a reply or for its deadline.
    pub(crate) fn is_waiting(&self) -> bool {
        !matches!(self.state, State::Closed | State::Idle(_))
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        if let State::BackingOff(until) = self.state { Some(until) } else { None }
    }
}
