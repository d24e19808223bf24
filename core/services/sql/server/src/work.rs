//! The kinds of jobs.

use klamm_service::{Bytes, Cx, Event, ExchangeId, HttpInput, Input, RequestHead, Timestamp, isolate};

use crate::endpoints::Endpoint;
use crate::error::{Code, Error, Step, Stop, fail};
use crate::housekeeping::Housekeeping;
use crate::job::Io;
use crate::request::{self, Path};
use crate::results::{Inserts, QueryJob, Rows, Shape};
use crate::statements::Script;

#[derive(Clone, Debug)]
pub(crate) enum Work {
    Script(Box<Script>),
    Query(Box<QueryJob>),
    Inserts(Box<Inserts>),
    Endpoint(Box<Endpoint>),
    Housekeeping(Box<Housekeeping>),
}

impl Work {
    /// The job for a request. That for `/inserts-stream` gets its body later.
    pub(crate) fn new(
        id: ExchangeId,
        path: Path,
        head: Box<RequestHead>,
        body: Bytes,
    ) -> Result<Self, Error> {
        let query = |request, shape, is_live| {
            Self::Query(Box::new(QueryJob::new(request, Rows::new(id, shape, is_live))))
        };
        Ok(match path {
            Path::Ksql => Self::Script(Box::new(Script::new(request::parse(&body)?))),
            Path::Query => query(request::parse(&body)?, Shape::Elements, false),
            Path::WebSocket => query(request::of_websocket(&head)?, Shape::Messages, false),
            Path::QueryStream => {
                let (shape, is_live) = request::accepted_shape(&head);
                query(request::parse(&body)?, shape, is_live)
            }
            Path::Inserts => {
                Self::Inserts(Box::new(Inserts::new(Rows::new(id, request::accepted_shape(&head).0, false))))
            }
            path => Self::Endpoint(Box::new(Endpoint::new(path, head, body))),
        })
    }

    /// Returns whether the job has ended. It has then responded and released everything.
    pub(crate) fn run(&mut self, io: &mut Io<'_, '_>) -> bool {
        let step = isolate(|| self.step(io)).unwrap_or_else(|panic| {
            io.cx.observe(Event::error("request failed").with("reason", panic.to_string()));
            fail(Code::SERVER, panic)
        });
        if let (Self::Inserts(inserts), Err(Stop::Pending)) = (&mut *self, &step) {
            inserts.regulate(io);
        }
        let result = match step {
            Ok(()) => Ok(()),
            Err(Stop::Pending) if io.waits.deadline.is_none_or(|at| io.now() < at) => return false,
            Err(Stop::Pending) => Err(Error::timed_out()),
            Err(Stop::Rejected(error)) => Err(error.into()),
            Err(Stop::Failed(error)) => Err(error),
        };
        match result {
            Ok(()) => true,
            Err(error) => self.fail(io, error),
        }
    }

    /// Returns whether the job has ended, as all but one do.
    pub(crate) fn fail(&mut self, io: &mut Io<'_, '_>, error: Error) -> bool {
        match self {
            Self::Script(script) => script.fail(io, error),
            Self::Query(query) => query.fail(io, error),
            Self::Inserts(inserts) => inserts.fail(io, &error),
            Self::Endpoint(_) => io.respond(error.status(), &error.to_json()),
            Self::Housekeeping(housekeeping) => {
                housekeeping.on_failure(io, &error);
                return false;
            }
        }
        true
    }

    /// Takes a part of the job's own exchange. Returns whether the job should run.
    pub(crate) fn on_part(&mut self, part: HttpInput) -> bool {
        match (self, part) {
            (Self::Query(query), HttpInput::Writable) => return query.rows.on_writable(),
            (Self::Query(query), HttpInput::Closed(_)) => query.abandon(),
            (Self::Script(script), HttpInput::Closed(_)) => script.abandon(),
            (Self::Inserts(inserts), part) => inserts.on_part(part),
            _ => return false,
        }
        true
    }

    /// Gives the job's own Kafka client its share of an input.
    pub(crate) fn drive(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) {
        if let Self::Query(query) = self {
            query.drive(cx, input);
        }
    }

    /// When its own client must be driven.
    pub(crate) fn client_deadline(&self) -> Option<Timestamp> {
        if let Self::Query(query) = self { query.client_deadline() } else { None }
    }

    /// When it has work that it does not wait for through [`Io`].
    pub(crate) fn work_at(&self) -> Option<Timestamp> {
        if let Self::Query(query) = self { query.work_at() } else { None }
    }

    fn step(&mut self, io: &mut Io<'_, '_>) -> Step {
        if !io.node.sessions.is_verified(io.waits.session) {
            return Err(Stop::Pending);
        }
        match self {
            Self::Script(script) => script.serve(io),
            Self::Query(query) => query.step(io),
            Self::Inserts(inserts) => inserts.step(io),
            Self::Endpoint(endpoint) => endpoint.step(io),
            Self::Housekeeping(housekeeping) => housekeeping.step(io),
        }
    }
}
