//! A pull query on a table. It reads the partitions of a store in pages, wherever they are.

use std::collections::VecDeque;

use klamm_client::partitioner::partition_for_key;
use klamm_service::{Str, Timestamp};
use klamm_sql::{Column, Gatherer, PullQuery, StoreRead, TableRead};
use klamm_streams_runtime::{Base64, Entry, Query, QueryError, Threads as _};

use super::turns::Turns;
use super::{Rows, log_errors, push_header, push_rows};
use crate::error::{Code, Step, Stop, fail};
use crate::job::Io;

/// The reads that are in progress at once.
const CURSORS_MAX: usize = 16;
const PAGE_ENTRIES: usize = 512;
/// The name of its entries in the processing log.
const LOG_ID: &str = "pull";
const RETRY_MS: i64 = 25;
/// How far behind a standby may be, unless `ksql.query.pull.max.allowed.offset.lag` is set.
const LAG_MAX: i64 = 10_000;

#[derive(Clone, Debug)]
enum State {
    Due(Timestamp),
    Asked,
    /// With the number of entries that the gatherer has.
    Answered(Vec<Entry>, usize),
}

/// The position in one key or range of one partition.
#[derive(Clone, Debug)]
struct Cursor {
    query: Query,
    state: State,
    /// Since when it has been without an answer.
    since: Timestamp,
}

#[derive(Clone, Debug)]
pub(super) struct TablePull {
    read: TableRead,
    group: Str,
    columns: Vec<Column>,
    /// Until all input is read.
    gatherer: Option<Gatherer>,
    /// Set if a standby may answer for an active task that does not.
    max_lag: Option<i64>,
    /// Their entries are used in this order.
    cursors: VecDeque<Cursor>,
    /// The number of cursors that have ended.
    ended: usize,
    /// The read and the partition of the next cursor.
    next: (usize, i32),
    started_at: Timestamp,
    turns: Turns,
}

impl TablePull {
    pub(super) fn new(
        io: &mut Io<'_, '_>,
        query: &PullQuery,
        read: &TableRead,
        rows: &mut Rows,
    ) -> Step<Self> {
        let config = &io.node.config;
        if io.node.pull_queries >= config.pull_queries_max {
            let why =
                "too many pull queries are running (ksql.query.pull.max.concurrent.requests); try again";
            return fail(Code::TOO_MANY, why);
        }
        let maintainer =
            io.node.log.state.catalog.query(&read.query_id).expect("the plan is from this catalogue");
        let max_lag = query.settings.number("ksql.query.pull.max.allowed.offset.lag").unwrap_or(LAG_MAX);
        let pull = Self {
            read: read.clone(),
            group: config.group_id(maintainer),
            columns: query.columns().to_vec(),
            gatherer: Some(query.gatherer(io.cx.now.wall_ms, io.cx.rng.bits())),
            max_lag: query.settings.flag("ksql.query.pull.enable.standby.reads").then_some(max_lag),
            cursors: VecDeque::new(),
            ended: 0,
            next: (0, 0),
            started_at: io.now(),
            turns: Turns::default(),
        };
        (io.node.pull_queries, io.waits.deadline) = (io.node.pull_queries + 1, None);
        push_header(rows, None, &query.header_columns());
        Ok(pull)
    }

    pub(super) fn step(&mut self, io: &mut Io<'_, '_>, rows: &mut Rows) -> Step {
        self.take_answers(io)?;
        self.turns.wait(io)?;
        let has_turn = self.gather(io.now(), rows);
        self.gatherer.iter_mut().for_each(|gatherer| log_errors(io, LOG_ID, gatherer));
        if !has_turn? {
            return self.turns.end(io);
        }

        let has_input = !self.cursors.is_empty() || self.next.0 < self.read.reads.len();
        if let Some(mut gatherer) = self.gatherer.take_if(|gatherer| gatherer.is_complete() || !has_input) {
            let is_prepared = gatherer.prepare_finish();
            log_errors(io, LOG_ID, &mut gatherer);
            if !is_prepared? {
                self.gatherer = Some(gatherer);
                return self.turns.end(io);
            }
            push_rows(rows, &self.columns, &gatherer.finish())?;
            rows.finish(io.cx, None);
            return Ok(());
        }
        // A small result is sent in one piece, and an error in it can still be the status.
        if rows.is_started() || !rows.has_room() {
            rows.flush(io.cx);
        }
        if rows.has_room() {
            self.add_cursors(io)?;
            self.ask(io);
        }
        Err(Stop::Pending)
    }

    fn take_answers(&mut self, io: &mut Io<'_, '_>) -> Step {
        while let Some((number, answer)) = io.waits.answers.pop_front() {
            let index = number - self.ended;
            let error = match answer {
                Ok(entries) => {
                    self.cursors[index].state = State::Answered(entries, 0);
                    continue;
                }
                Err(error) => error,
            };
            self.check_patience(io, self.cursors[index].since, &error)?;
            // The active task is asked first, then a standby, and after a wait the active task again.
            let Cursor { query, state, .. } = &mut self.cursors[index];
            query.allows_stale = !query.allows_stale && self.max_lag.is_some();
            query.limit = query.limit.map(|limit| limit.div_ceil(2));
            *state = State::Due(io.now().after_ms(if query.allows_stale { 0 } else { RETRY_MS }));
        }
        Ok(())
    }

    /// Fails unless it is worth waiting for the state.
    fn check_patience(&self, io: &mut Io<'_, '_>, since: Timestamp, error: &QueryError) -> Step {
        io.node.check_running()?;
        let (node, id) = (&io.node, &self.read.query_id);
        if node.log.state.catalog.query(id).is_none() {
            return fail(
                Code::STATEMENT,
                format_args!("the query {id}, which maintains the table, has been terminated"),
            );
        }
        if let Some(reason) = node.queries.failure(io.now(), &node.config, &self.group) {
            return fail(
                Code::NOT_READY,
                format_args!("the query {id}, which maintains the table, has failed: {reason}"),
            );
        }
        match error {
            _ if io.now() < since.after_ms(node.config.pull_timeout_ms.into()) => Ok(()),
            QueryError::NotOwner => {
                fail(Code::NOT_READY, "no reachable server has a partition of the table; try again")
            }
            _ => fail(Code::NOT_READY, format_args!("cannot read the table: {error}")),
        }
    }

    /// Uses the answers while the client has room for rows. Returns `false` at the end of a turn.
    fn gather(&mut self, now: Timestamp, rows: &mut Rows) -> Step<bool> {
        let Some(gatherer) = &mut self.gatherer else { return Ok(true) };
        while let Some(Cursor { query, state, since }) = self.cursors.front_mut()
            && let State::Answered(entries, used) = state
        {
            while let Some(Entry { key, window, value, timestamp, .. }) = entries.get(*used) {
                if !rows.has_room() {
                    return Ok(true);
                }
                if gatherer.end_turn() {
                    return Ok(false);
                }
                gatherer.add_entry(&key.0, *window, &value.0, *timestamp)?;
                push_rows(rows, &self.columns, &gatherer.take_rows())?;
                *used += 1;
            }

            let is_full = Some(entries.len()) == query.limit;
            match entries.pop().filter(|last| is_full && (query.key.is_none() || last.window.is_some())) {
                Some(last) => {
                    query.limit = query.limit.map(|limit| (limit * 2).min(PAGE_ENTRIES));
                    (query.after, query.allows_stale) = (Some((last.key, last.window)), false);
                    (*state, *since) = (State::Due(now), now);
                }
                None => {
                    self.cursors.pop_front();
                    self.ended += 1;
                }
            }
        }
        Ok(true)
    }

    fn add_cursors(&mut self, io: &mut Io<'_, '_>) -> Step {
        while self.cursors.len() < CURSORS_MAX
            && let Some(StoreRead { key, partition_key, from, to, .. }) = self.read.reads.get(self.next.0)
        {
            let count = io.node.queries.thread(&self.group).map(|thread| thread.partitions(&self.read.store));
            let count = match count.unwrap_or(Err(QueryError::NotOwner)) {
                Ok(count) => count,
                Err(error) => {
                    io.wake_at(io.now().after_ms(RETRY_MS));
                    return self.check_patience(io, self.started_at, &error);
                }
            };
            let mut query = Query::new(&self.read.store);
            [query.key, query.from, query.to] = [key, from, to].map(|bytes| bytes.clone().map(Base64));
            (query.from_ms, query.to_ms) = (self.read.from_ms, self.read.to_ms);
            (query.limit, query.max_lag) = (Some(PAGE_ENTRIES), self.max_lag);
            query.partition =
                Some(partition_key.as_ref().map_or(self.next.1, |key| partition_for_key(key, count)));
            self.next = match partition_key.is_none() && self.next.1 + 1 < count {
                true => (self.next.0, self.next.1 + 1),
                false => (self.next.0 + 1, 0),
            };
            self.started_at = io.now();
            self.cursors.push_back(Cursor { query, state: State::Due(io.now()), since: io.now() });
        }
        Ok(())
    }

    fn ask(&mut self, io: &mut Io<'_, '_>) {
        for (number, cursor) in (self.ended..).zip(&mut self.cursors) {
            let State::Due(at) = cursor.state else { continue };
            if io.sleep_until(at).is_ok() {
                let (node, authorization) = (&mut *io.node, io.waits.authorization.clone());
                let id = node.router.ask(
                    io.cx,
                    &mut node.queries,
                    self.group.clone(),
                    cursor.query.clone(),
                    authorization,
                );
                node.reads.insert(id, (io.waits.id, number));
                cursor.state = State::Asked;
            }
        }
    }
}
