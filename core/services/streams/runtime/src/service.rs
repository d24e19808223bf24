//! A service that is one stream thread.

use klamm_service::http::{Method, StatusCode};
use klamm_service::{Collected, Collector, Cx, Halt, Input, Metrics, Service, Timestamp, earliest};
use klamm_streams_core::Topology;

use crate::config::ThreadConfig;
use crate::query::{Answer, Query};
use crate::router::QueryRouter;
use crate::status::State;
use crate::thread::StreamThread;

const PATH: &str = "/v1/query";
const REQUEST_BYTES: usize = 1 << 20;

/// Runs one [`StreamThread`], and answers `POST /v1/query` from whichever thread or instance has the state.
#[derive(Clone, Debug)]
pub struct StreamService {
    /// `None` if its configuration is invalid, in which case the service has halted.
    thread: Option<StreamThread>,
    router: QueryRouter,
    requests: Collector,
}

impl StreamService {
    /// A service that starts its thread.
    pub fn new(cx: &mut Cx<'_, ()>, topology: &Topology, config: ThreadConfig) -> Self {
        let thread = StreamThread::new(cx, topology, config).map_err(|reason| cx.fail(reason)).ok();
        Self { thread, router: QueryRouter::new(PATH), requests: Collector::new(REQUEST_BYTES) }
    }

    /// Its thread, unless the configuration is invalid.
    pub fn thread(&self) -> Option<&StreamThread> {
        self.thread.as_ref()
    }

    /// Starts a query for the program that hosts the service. `reply` is called once, unless the service halts first.
    pub fn query(
        &mut self,
        cx: &mut Cx<'_, ()>,
        query: Query,
        reply: impl Fn(Answer) + Send + Sync + 'static,
    ) {
        if let Some(thread) = &mut self.thread {
            self.router.ask_program(cx, thread, query, reply);
            self.handle(cx, Input::Wake);
        }
    }
}

impl Service for StreamService {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        let Some(thread) = &mut self.thread else { return };
        thread.drive(cx, &mut input);
        if input == Input::Stop {
            thread.stop(cx);
        }
        self.router.drive(cx, thread, &mut input);
        if let Input::Http(exchange, part) = input
            && let Some(Collected::Request(head, body)) = self.requests.collect(cx, exchange, part)
        {
            if head.uri.path() == PATH && head.method == Method::POST {
                self.router.serve(cx, thread, exchange, &head, &body);
            } else {
                cx.respond_text(exchange, StatusCode::NOT_FOUND, format!("Send queries with POST {PATH}.\n"));
            }
        }
        self.router.advance(cx, thread);
        if thread.needs_store_reset() {
            match cx.store.reset() {
                Ok(()) => thread.on_store_reset(cx),
                Err(error) => cx.fail(error),
            }
        }
        if let Some(result) = thread.result() {
            cx.halt(result.map_or_else(Halt::Failed, |()| Halt::Done));
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.thread.as_ref().and_then(StreamThread::next_deadline), self.router.next_deadline()])
    }

    fn is_ready(&self) -> bool {
        self.thread.as_ref().is_some_and(|thread| thread.state() == State::Running)
    }

    fn metrics(&self, into: &mut Metrics) {
        self.thread.iter().for_each(|thread| thread.metrics(into));
    }
}
