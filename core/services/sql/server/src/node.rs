//! What all jobs of a task share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use klamm_client::producer::ProducerRecord;
use klamm_service::{Bytes, ClientSpec, Cx, ExchangeId, Str};
use klamm_sql::Source;
use klamm_streams_runtime::{QueryId, QueryRouter};

use crate::config::Config;
use crate::error::{Code, Error};
use crate::kafka::Sessions;
use crate::log::CommandLog;
use crate::queries::Queries;

/// The path at which servers read each other's state.
pub(crate) const STATE_PATH: &str = "/klamm/state";
/// The path at which they ask each other about their queries.
pub(crate) const REPORTS_PATH: &str = "/klamm/reports";

/// A query that sends rows to a client until it is closed.
#[derive(Clone, Debug)]
pub(crate) struct Transient {
    pub(crate) job: ExchangeId,
    /// The identity of its caller.
    pub(crate) owner: ClientSpec,
    pub(crate) user: Option<klamm_service::Principal>,
    pub(crate) statement: String,
    pub(crate) sources: Vec<Arc<Source>>,
    pub(crate) is_closed: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub(crate) config: Arc<Config>,
    pub(crate) log: CommandLog,
    pub(crate) sessions: Sessions,
    pub(crate) queries: Queries,
    pub(crate) router: QueryRouter,
    /// The jobs that run next.
    pub(crate) ready: BTreeSet<ExchangeId>,
    /// Set when something has happened for which jobs listen.
    pub(crate) has_news: bool,
    /// The job of each outgoing request.
    pub(crate) requests: BTreeMap<ExchangeId, ExchangeId>,
    /// The job of each read of state, and its number for it.
    pub(crate) reads: BTreeMap<QueryId, (ExchangeId, usize)>,
    /// By id.
    pub(crate) transients: BTreeMap<String, Transient>,
    pub(crate) pull_queries: usize,
    /// The job that may plan and write a command. Taking turns spares the jobs of one server their races.
    pub(crate) writer: Option<ExchangeId>,
    pub(crate) cluster_id: Str,
    pub(crate) is_ready: bool,
    pub(crate) is_draining: bool,
}

impl Node {
    pub(crate) fn new(cx: &mut Cx<'_, ()>, config: Config) -> Self {
        Self {
            log: CommandLog::new(&config),
            sessions: Sessions::new(cx, &config),
            config: Arc::new(config),
            queries: Queries::default(),
            router: QueryRouter::new(STATE_PATH),
            ready: BTreeSet::new(),
            has_news: false,
            requests: BTreeMap::new(),
            reads: BTreeMap::new(),
            transients: BTreeMap::new(),
            pull_queries: 0,
            writer: None,
            cluster_id: Str::default(),
            is_ready: false,
            is_draining: false,
        }
    }

    /// Fails if no request can begin.
    pub(crate) fn check_serving(&self) -> Result<(), Error> {
        if !self.is_ready {
            return Err(Code::NOT_READY.because("the server is not ready: it is reading its command topic"));
        }
        self.check_alive()
    }

    /// Fails after `/ksql/terminate`.
    pub(crate) fn check_alive(&self) -> Result<(), Error> {
        if self.log.state.is_terminated { Err(Error::terminated()) } else { Ok(()) }
    }

    /// Fails a job that would delay the shutdown.
    pub(crate) fn check_running(&self) -> Result<(), Error> {
        if self.is_draining {
            return Err(Code::NOT_READY.because("the server is shutting down; try another one"));
        }
        self.check_alive()
    }

    pub(crate) fn end_turn(&mut self, job: ExchangeId) {
        self.has_news |= self.writer.take_if(|writer| *writer == job).is_some();
    }

    /// Writes to the processing log. The entry is dropped if the producer is full.
    pub(crate) fn log_entry(&mut self, cx: &mut Cx<'_, ()>, entry: Bytes) {
        if let Some(topic) = self.config.processing_topic() {
            let record = ProducerRecord { topic, value: Some(entry), ..ProducerRecord::default() };
            self.sessions.send(cx, &self.config, self.sessions.own, None, record);
        }
    }
}
