//! Generated interactive queries go to any instance. Once the stores no longer change, each answer is compared with their rows.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use klamm_service::http::Method;
use klamm_service::{Cx, RequestHead, ResponseHead, Rng, Str};
use klamm_sim_host::conversation::{Conversation, head};
use klamm_sim_host::{CheckCode, Stage};
use klamm_streams_core::Plan;
use klamm_streams_core::state::StoreKind;
use klamm_streams_runtime::{Base64, Entry, Query};

use super::stores::{Row, StateCopy};

pub(super) const QUERY: CheckCode =
    CheckCode::new("QUERY", "an interactive query has other entries than its store");

const FINAL_ANSWERS: usize = 10;

/// A partition of a store.
#[derive(Clone, Debug)]
struct Target {
    store: Str,
    kind: StoreKind,
    partition: i32,
    /// `None` while they change.
    rows: Option<Vec<Row>>,
}

#[derive(Debug, Default)]
struct Progress {
    targets: Vec<Target>,
    is_settled: bool,
    compared: usize,
    difference: Option<String>,
    last_failure: String,
}

/// The client. The checker has a clone, with which it shares its progress.
#[derive(Clone, Debug)]
pub(crate) struct Querier {
    instances: u64,
    progress: Arc<Mutex<Progress>>,
    asked: Option<(Target, Query)>,
}

impl Querier {
    pub(crate) fn new(plan: &Plan, instances: u64) -> Self {
        let targets = (0..plan.subtopologies.len()).flat_map(|index| targets(plan, index, None)).collect();
        Self {
            instances,
            progress: Arc::new(Progress { targets, ..Progress::default() }.into()),
            asked: None,
        }
    }

    pub(super) fn is_settled(&self) -> bool {
        self.progress().is_settled
    }

    /// From now on, these stores are queried, and keep these rows.
    pub(super) fn settle<'a>(&self, plan: &Plan, copies: impl Iterator<Item = &'a StateCopy>) {
        let of = |copy: &'a StateCopy| {
            let index = plan
                .subtopologies
                .iter()
                .position(|subtopology| subtopology.id as u32 == copy.task.subtopology)?;
            Some(targets(plan, index, Some(copy)))
        };
        let mut progress = self.progress();
        (progress.targets, progress.is_settled) = (copies.filter_map(of).flatten().collect(), true);
    }

    /// The error says what is unfinished.
    pub(super) fn judge(&self, stage: &mut Stage) -> Result<(), String> {
        let progress = self.progress();
        if let Some(difference) = &progress.difference {
            stage.violate(QUERY, "querier", difference);
        }
        if progress.compared < FINAL_ANSWERS && !progress.targets.is_empty() {
            return Err(format!(
                "only {} queries were answered: {}",
                progress.compared, progress.last_failure
            ));
        }

        stage.compared(QUERY, progress.compared);
        Ok(())
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn targets(plan: &Plan, subtopology: usize, copy: Option<&StateCopy>) -> Vec<Target> {
    let logged = plan.subtopologies[subtopology].stores.iter().filter(|store| store.changelog.is_some());
    logged
        .map(|store| Target {
            store: store.spec.name.clone(),
            kind: store.spec.kind,
            partition: copy.map_or(0, |copy| copy.task.partition),
            rows: copy
                .map(|copy| copy.rows.iter().filter(|row| row.store == store.spec.name).cloned().collect()),
        })
        .collect()
}

impl Target {
    /// Its bounds are those of existing rows.
    fn draw(&self, rng: &mut Rng) -> Query {
        let rows = self.rows.as_deref().unwrap_or_default();
        let [one, from, to, first, last] =
            [3, 2, 2, 2, 2].map(|odds| rows.get(rng.below(odds * rows.len() as u64 + 1) as usize));
        let key = |row: &Row| Base64(row.key.to_vec());

        let mut query = Query::new(&*self.store);
        (query.partition, query.key) = (Some(self.partition), one.map(key));
        query.allows_stale = self.rows.is_none() && rng.below(2) == 0;
        if one.is_none() {
            (query.from, query.to) = (from.map(key), to.map(key));
        }
        if self.kind.is_windowed() {
            (query.from_ms, query.to_ms) =
                (first.and_then(|row| self.time(row)), last.and_then(|row| self.time(row)));
        } else if one.is_none() {
            (query.after, query.limit) =
                (first.map(|row| (key(row), None)), last.map(|_| 1 + rng.below(3) as usize));
        }
        query
    }

    fn time(&self, row: &Row) -> Option<i64> {
        row.window
            .map(|(start, end)| if matches!(self.kind, StoreKind::Session { .. }) { end } else { start })
    }

    fn selects(&self, query: &Query, row: &Row) -> bool {
        let key = &Base64(row.key.to_vec());
        let times = query.from_ms.unwrap_or(0)..=query.to_ms.unwrap_or(i64::MAX);
        query.key.iter().chain(&query.from).all(|least| least <= key)
            && query.key.iter().chain(&query.to).all(|most| key <= most)
            && query.after.iter().all(|(last, _)| last < key)
            && self.time(row).is_none_or(|time| times.contains(&time))
    }

    fn is_answer(&self, query: &Query, entries: &[Entry]) -> bool {
        let rows = self
            .rows
            .iter()
            .flatten()
            .filter(|row| self.selects(query, row))
            .take(query.limit.unwrap_or(usize::MAX));
        let entries =
            entries.iter().map(|entry| (&entry.key.0[..], entry.window, &entry.value.0[..], entry.timestamp));
        rows.map(|row| (&row.key[..], row.window, &row.value[..], row.timestamp)).eq(entries)
    }
}

impl Conversation for Querier {
    fn request(&mut self, cx: &mut Cx<'_, ()>) -> Option<(RequestHead, String)> {
        let count = self.progress().targets.len().max(1);
        let target = self.progress().targets.get(cx.rng.below(count as u64) as usize)?.clone();
        let query = target.draw(cx.rng);

        let body = serde_json::to_string(&query).expect("a query has a JSON form");
        self.asked = Some((target, query));
        Some((head(Method::POST, &format!("instance-{}", cx.rng.below(self.instances)), "/v1/query"), body))
    }

    fn on_response(&mut self, _: &mut Cx<'_, ()>, response: Option<(&ResponseHead, &str)>) {
        let Some((target, query)) = self.asked.take().filter(|(target, _)| target.rows.is_some()) else {
            return;
        };
        let (body, mut progress) = (response.map_or("no response", |(_, body)| body), self.progress());

        // The answers must be consecutive, so that a failure of one instance or one path is not hidden by the others.
        match serde_json::from_str::<Vec<Entry>>(body) {
            Ok(entries) if target.is_answer(&query, &entries) => progress.compared += 1,
            Ok(_) => {
                progress.difference = Some(format!("{} has the answer {body}", serde_json::json!(query)))
            }
            Err(_) => (progress.compared, progress.last_failure) = (0, body.to_owned()),
        }
    }
}
