//! Counts, sizes, rates and lag, with their recent history.
//!
//! Samples are taken with the visitor's own login, so they hold nothing that ACLs hide; sessions of the same principal share them.
//! Sampling starts with the first page that needs it, and stops a few minutes after the last one.

mod history;
mod sample;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};

use klamm_cli_base::connection::AdminSession;
use klamm_cli_base::exit::Failure;

use crate::auth::Session;
use crate::ui::Series;
use crate::{Console, Visit, lock};
use history::History;
pub(crate) use history::{Point, Rates};
pub(crate) use sample::{Disk, GroupSample, Sample, TopicSample};

/// Sampling continues this long after the last page.
const LINGER: Duration = Duration::from_secs(5 * 60);
/// The interval is ten times as long as a sample takes, within these bounds.
const INTERVAL_MIN: Duration = Duration::from_secs(3);
const INTERVAL_MAX: Duration = Duration::from_secs(30);
/// A sample that takes less is taken anew for each page.
const CHEAP: Duration = Duration::from_millis(100);
const COMPARED_MS: i64 = 90_000;

/// The samplers of a console, by principal. Sessions own them.
#[derive(Default)]
pub(crate) struct Samplers(Mutex<BTreeMap<String, Weak<Sampler>>>);

impl Samplers {
    pub(crate) fn of(&self, principal: &dyn std::fmt::Display) -> Arc<Sampler> {
        let mut all = lock(&self.0);
        all.retain(|_, sampler| sampler.strong_count() > 0);
        let known = all.entry(principal.to_string()).or_default();
        let sampler = known.upgrade().unwrap_or_default();
        *known = Arc::downgrade(&sampler);
        sampler
    }

    /// Makes the next page of every visitor take a new sample, after a change.
    pub(crate) fn invalidate(&self) {
        for sampler in lock(&self.0).values().filter_map(Weak::upgrade) {
            lock(&sampler.state).changed = Some(Instant::now());
            *lock(&sampler.findings) = None;
        }
    }
}

#[derive(Default)]
pub(crate) struct Sampler {
    state: Mutex<State>,
    /// Held while a sample is taken.
    turn: Mutex<()>,
    pub(crate) findings: Mutex<Option<(Instant, Vec<crate::doctor::Finding>)>>,
}

#[derive(Default)]
struct State {
    /// With the time at which it was begun.
    latest: Option<(Instant, Arc<Sample>)>,
    /// The times that the last two samples took.
    costs: [Option<Duration>; 2],
    changed: Option<Instant>,
    history: History,
    /// Up to two samples, `COMPARED_MS` apart, the older one first.
    earlier: Vec<Arc<Sample>>,
    /// The last visitor and the time of the visit. It is set while the background task runs.
    watcher: Option<(Weak<Session>, Instant)>,
}

impl State {
    /// The time that a sample takes. One slow sample, as during the failure of a broker, does not count.
    fn cost(&self) -> Duration {
        self.costs.iter().flatten().min().copied().unwrap_or_default()
    }

    fn interval(&self) -> Duration {
        (10 * self.cost()).clamp(INTERVAL_MIN, INTERVAL_MAX)
    }

    fn sampled(&self, age_max: Duration) -> Option<Sampled> {
        let (began, sample) = self.latest.as_ref()?;
        let is_fresh = began.elapsed() < age_max && self.changed.is_none_or(|changed| changed < *began);
        is_fresh
            .then(|| Sampled { now: sample.clone(), points: self.history.points.iter().cloned().collect() })
    }
}

impl Sampler {
    /// A sample from up to three minutes ago.
    pub(crate) fn earlier(&self) -> Option<Arc<Sample>> {
        lock(&self.state).earlier.first().cloned()
    }

    /// The latest sample if it is young enough, or else a new one.
    fn get(
        &self,
        console: &Console,
        admin: &mut AdminSession,
        age_max: Duration,
    ) -> Result<Sampled, Failure> {
        let asked = Instant::now();
        if let Some(sampled) = lock(&self.state).sampled(age_max) {
            return Ok(sampled);
        }
        let _turn = lock(&self.turn);
        if let Some(sampled) = lock(&self.state).sampled(age_max + asked.elapsed()) {
            return Ok(sampled);
        }
        let began = Instant::now();
        let sample = Arc::new(Sample::take(admin, &console.nodes())?);
        let mut state = lock(&self.state);
        state.costs = [state.costs[1], Some(began.elapsed())];
        state.history.add(&sample);
        state.earlier.retain(|earlier| sample.at_ms - earlier.at_ms < 2 * COMPARED_MS);
        if state.earlier.last().is_none_or(|last| sample.at_ms - last.at_ms >= COMPARED_MS) {
            state.earlier.push(sample.clone());
        }
        state.latest = Some((began, sample.clone()));
        Ok(Sampled { now: sample, points: state.history.points.iter().cloned().collect() })
    }

    /// The session to sample with. If there is none, sampling has stopped.
    fn watcher(&self) -> Option<Arc<Session>> {
        let mut state = lock(&self.state);
        let recent = state.watcher.as_ref().filter(|(_, seen)| seen.elapsed() < LINGER);
        let session = recent.and_then(|(session, _)| session.upgrade());
        if session.is_none() {
            (state.watcher, state.latest, state.history.baseline) = (None, None, None);
        }
        session
    }

    /// Takes samples between pages.
    async fn run(self: Arc<Self>, console: Weak<Console>) {
        loop {
            let interval = lock(&self.state).interval();
            tokio::time::sleep(interval).await;
            let (Some(session), Some(console)) = (self.watcher(), console.upgrade()) else { return };
            let sample = move || {
                session.with_admin(|admin| session.sampler.get(&console, admin, interval / 2).map(drop))
            };
            // A failure leaves a gap in the history, and the next page reports it.
            let _ = tokio::task::spawn_blocking(sample).await;
        }
    }
}

impl Visit<'_> {
    /// The current figures and their history. A small cluster is sampled for each page, and a large one in the background.
    pub(crate) fn sampled(&mut self) -> Result<Sampled, Failure> {
        let sampler = &self.session.sampler;
        let mut state = lock(&sampler.state);
        if state.watcher.replace((Arc::downgrade(self.session), Instant::now())).is_none() {
            tokio::spawn(sampler.clone().run(Arc::downgrade(self.console)));
        }
        let age_max = if state.cost() < CHEAP { Duration::ZERO } else { state.interval() * 3 / 2 };
        drop(state);
        sampler.get(self.console, self.admin, age_max)
    }
}

/// A sample, and the points that lead up to it.
pub(crate) struct Sampled {
    pub(crate) now: Arc<Sample>,
    points: Vec<Arc<Point>>,
}

impl Sampled {
    /// The latest rates; `None` until there are two samples.
    pub(crate) fn rates(&self) -> Option<&Rates> {
        self.points.last()?.rates.as_ref()
    }

    /// The history of a figure.
    pub(crate) fn series(&self, of: impl Fn(&Point) -> Option<f64>) -> Series {
        self.points.iter().filter_map(|point| Some((point.at_ms, of(point)?))).collect()
    }

    /// The history of a rate.
    pub(crate) fn rate_series(&self, of: impl Fn(&Rates) -> f64) -> Series {
        self.series(|point| point.rates.as_ref().map(&of))
    }

    /// The history of a group's lag.
    pub(crate) fn lag_series(&self, group: &str) -> Series {
        self.series(|point| point.lags.get(group).map(|lag| *lag as f64))
    }
}
