//! The persistent queries of one task, which follow the catalogue.

mod report;
mod runner;
mod wipe;

use std::collections::{BTreeMap, BTreeSet};

use klamm_common::types::TopicPartition;
use klamm_service::{Cx, Input, Metrics, StoreError, Str, Timestamp, earliest};
use klamm_streams_runtime::{Answer, QueryId, StreamThread, Threads, url_of};
use serde_json::{Map, Value, json};

use crate::config::Config;
use crate::log::State;
pub(crate) use report::{Report, Reports, Statistics};
use runner::Runner;
pub(crate) use wipe::{Wipes, transient_prefix};

const SAMPLE_MS: i64 = 1_000;
/// How long another server is listed after it has left all groups.
const PEER_MS: i64 = 600_000;

/// Another server.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Peer {
    /// Whether it is in a group now.
    pub(crate) is_member: bool,
    seen_at: Timestamp,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Queries {
    pub(crate) wipes: Wipes,
    /// By URL.
    pub(crate) peers: BTreeMap<String, Peer>,
    /// By group id.
    runners: BTreeMap<Str, Runner>,
    /// In the first task: the last reports of the others.
    reported: BTreeMap<usize, Reports>,
    /// The end of the command topic that the runners reflect.
    followed: Option<i64>,
    sample_at: Timestamp,
    is_stopping: bool,
}

impl Queries {
    /// Starts, changes and stops queries.
    pub(crate) fn follow(
        &mut self,
        cx: &mut Cx<'_, ()>,
        config: &Config,
        state: &State,
    ) -> Result<(), StoreError> {
        let before = self.followed.replace(state.end);
        if self.is_stopping || before == self.followed {
            return Ok(());
        }
        let mut live = BTreeSet::new();
        for query in state.catalog.queries().filter(|_| !state.is_terminated) {
            let group = config.group_id(query);
            let create = || {
                let starts = state.starts.get(&group).cloned().unwrap_or_default();
                Runner::new(group.clone(), query.clone(), starts, before.is_none())
            };
            self.runners.entry(group.clone()).or_insert_with(create).update(
                cx,
                query,
                state.owners.get(&group),
            );
            live.insert(group);
        }
        self.runners
            .values_mut()
            .filter(|runner| !live.contains(&runner.group))
            .for_each(|runner| runner.end(cx));
        if before.is_none() && (cx.instance.task == 0 || config.thread.shared_store.is_none()) {
            let used: Vec<_> = live.iter().map(|group| wipe::persistent_prefix(group)).collect();
            self.wipes.add_unused(cx.store, &used)?;
        }
        Ok(())
    }

    /// Commits, and leaves all groups. Local state is kept.
    pub(crate) fn stop(&mut self, cx: &mut Cx<'_, ()>) {
        self.is_stopping = true;
        self.runners.values_mut().for_each(|runner| runner.end(cx));
    }

    pub(crate) fn has_stopped(&self) -> bool {
        self.is_stopping && self.runners.is_empty()
    }

    /// Whether no thread of this task runs a query that has been terminated or replaced.
    pub(crate) fn is_current(&self) -> bool {
        !self.runners.values().any(Runner::is_outdated)
    }

    pub(crate) fn drive(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) {
        self.threads().for_each(|thread| thread.drive(cx, input));
        if let Input::Message(task, message) = input
            && let Ok(reports) = serde_json::from_slice(message)
        {
            self.reported.insert(*task, reports);
        }
    }

    /// Returns whether a thread has ended. The answers of all threads must have been taken.
    pub(crate) fn advance(
        &mut self,
        cx: &mut Cx<'_, ()>,
        config: &Config,
        system: &klamm_sql::Settings,
    ) -> Result<bool, StoreError> {
        if self.threads().any(|thread| thread.needs_store_reset()) {
            self.reset_store(cx)?;
        }
        let mut has_ended = false;
        let skips = system.get(runner::FAILS_ON_REJECTION) == Some("false");
        self.runners.values_mut().for_each(|runner| has_ended |= runner.advance(cx, config, skips));
        for (group, _) in self.runners.extract_if(.., |_, runner| runner.is_ending && runner.thread.is_none())
        {
            if !self.is_stopping {
                self.wipes.add(&wipe::persistent_prefix(&group));
            }
        }
        if !self.runners.is_empty() && self.sample_at <= cx.now.monotonic {
            self.sample(cx, config);
        }
        self.wipes.step(cx.store)?;
        Ok(has_ended)
    }

    /// The next entry for the processing log.
    pub(crate) fn take_log_entry(&mut self) -> Option<Vec<u8>> {
        self.runners.values_mut().find_map(|runner| runner.unlogged.pop())
    }

    /// Empties a store that is corrupt. All state is then restored from the changelogs.
    pub(crate) fn reset_store(&mut self, cx: &mut Cx<'_, ()>) -> Result<(), StoreError> {
        cx.store.reset()?;
        self.wipes = Wipes::default();
        self.threads().for_each(|thread| thread.on_store_reset(cx));
        Ok(())
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        let own = [
            (!self.runners.is_empty()).then_some(self.sample_at),
            (!self.wipes.is_empty()).then(Timestamp::default),
        ];
        earliest(self.runners.values().map(Runner::next_deadline).chain(own))
    }

    /// Those of all tasks of this server.
    pub(crate) fn reports(&self, now: Timestamp, config: &Config) -> Reports {
        let running = self.runners.values().filter(|runner| !runner.is_ending);
        let mut reports: Reports = running.map(|it| (it.query.id.clone(), it.report(now, config))).collect();
        for (id, report) in self.reported.values().flatten() {
            reports.get_mut(id).into_iter().for_each(|own| own.merge(report));
        }
        reports
    }

    /// The partitions that a server has in each query, for `/clusterStatus`.
    pub(crate) fn assignments(&self, address: &str) -> Map<String, Value> {
        let names = |partitions: Vec<&TopicPartition>| -> Vec<Value> {
            partitions.iter().map(|it| json!({"topic": it.topic, "partition": it.partition})).collect()
        };
        let of_query = |runner: &Runner| {
            let endpoints = runner.thread.iter().flat_map(StreamThread::endpoints);
            let own: Vec<_> =
                endpoints.filter(|it| url_of("", &it.endpoint).ends_with(&format!("/{address}"))).collect();
            json!({
                "activePartitions": names(own.iter().flat_map(|it| &it.active).collect()),
                "standByPartitions": names(own.iter().flat_map(|it| &it.standby).collect()),
            })
        };
        self.runners.values().map(|runner| (runner.query.id.clone(), of_query(runner))).collect()
    }

    /// Why the query of a group does not run, if it has failed.
    pub(crate) fn failure(&self, now: Timestamp, config: &Config, group: &str) -> Option<String> {
        let runner = self.runners.get(group).filter(|runner| runner.has_failed())?;
        runner.report(now, config).errors.pop().map(|error| error.error_message)
    }

    pub(crate) fn metrics(&self, into: &mut Metrics) {
        for runner in self.runners.values().filter(|runner| !runner.is_ending) {
            let (help, failed) = ("1 while a persistent query has failed.", u8::from(runner.has_failed()));
            into.gauge("klamm_sql_query_failed", help, &[("query", &runner.query.id)], failed.into());
            let (help, value) =
                ("1 while a persistent query is quarantined.", u8::from(runner.is_quarantined()));
            into.gauge("klamm_sql_query_quarantined", help, &[("query", &runner.query.id)], value.into());
            let help = "Results that were skipped because they could not be written.";
            into.counter(
                "klamm_sql_rejected_results_total",
                help,
                &[("query", &runner.query.id)],
                runner.skipped,
            );
            runner.thread.iter().for_each(|thread| thread.metrics(into));
        }
    }

    fn threads(&mut self) -> impl Iterator<Item = &mut StreamThread> {
        self.runners.values_mut().filter_map(|runner| runner.thread.as_mut())
    }

    fn sample(&mut self, cx: &mut Cx<'_, ()>, config: &Config) {
        let now = cx.now.monotonic;
        self.sample_at = now.after_ms(SAMPLE_MS);
        self.runners.values_mut().for_each(|runner| runner.sample(now, config));
        if cx.instance.task > 0 {
            return cx.message(
                0,
                serde_json::to_vec(&self.reports(now, config)).expect("reports have a JSON form"),
            );
        }
        let Some(own) = cx.instance.url.as_deref() else { return };
        self.peers.retain(|_, peer| now < peer.seen_at.after_ms(PEER_MS));
        self.peers.values_mut().for_each(|peer| peer.is_member = false);
        let threads = self.runners.values().filter_map(|runner| runner.thread.as_ref());
        let urls = threads.flat_map(StreamThread::endpoints).map(|it| url_of(own, &it.endpoint));
        self.peers
            .extend(urls.filter(|url| url != own).map(|url| (url, Peer { is_member: true, seen_at: now })));
    }
}

impl Threads for Queries {
    fn thread(&mut self, group: &str) -> Option<&mut StreamThread> {
        self.runners.get_mut(group)?.thread.as_mut()
    }

    fn next_answer(&mut self) -> Option<(QueryId, Answer)> {
        self.threads().find_map(StreamThread::answer)
    }
}
