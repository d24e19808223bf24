//! Commit windows for Burrow's API. Only the groups that were asked about are sampled, so a request costs what its group costs.

use std::collections::BTreeMap;
use std::time::Duration;

use klamm_wire::Str;

use super::burrow::{Commits, Group};
use super::{Metrics, collect, lock};
use crate::platform::Platform;

/// The default of `auto.commit.interval.ms`.
const BETWEEN_SAMPLES: Duration = Duration::from_secs(5);
/// A group is no longer sampled when it was not asked about for this long.
const WATCH_MS: i64 = 3_600_000;
/// Groups that are sampled at most. Others are judged by their latest commit and by what scrapes have seen.
const WATCHED_MAX: usize = 10_000;

/// The groups that are sampled.
#[derive(Debug, Default)]
pub(super) struct Watched {
    commits: Commits,
    /// When each was last asked about, on the wall clock.
    asked_ms: BTreeMap<Str, i64>,
    is_sampling: bool,
}

impl<P: Platform> Metrics<P> {
    /// The recent commits of a group; `Some(None)` if this node does not coordinate it, `None` if the node does not respond.
    pub(crate) async fn group(&self, name: Str) -> Option<Option<Group>> {
        let read = collect::groups(&self.window, std::slice::from_ref(&name)).await?;
        let now_ms = self.wall_ms();
        let mut watched = lock(&self.watched);
        let Watched { commits, asked_ms, is_sampling } = &mut *watched;
        // A scrape holds its windows while it writes, which is not worth waiting for.
        let scraped = || self.commits.try_lock().ok()?.0.get(&name).cloned();
        let known = commits.0.remove(&name).or_else(scraped).filter(|_| !read.is_empty());
        commits.0.extend(known.map(|window| (name.clone(), window)));
        commits.update(&read, now_ms);
        asked_ms.remove(&name);
        if asked_ms.len() >= WATCHED_MAX || !commits.0.contains_key(&name) {
            return Some(commits.0.remove(&name));
        }
        asked_ms.insert(name.clone(), now_ms);
        if !std::mem::replace(is_sampling, true) {
            self.window.platform().spawn(self.clone().sample());
        }
        Some(commits.0.get(&name).cloned())
    }

    /// Runs until the node does not respond.
    async fn sample(self) {
        let platform = self.window.platform();
        loop {
            platform.sleep_until(platform.now().monotonic.after(BETWEEN_SAMPLES)).await;
            let names: Vec<Str> = lock(&self.watched).asked_ms.keys().cloned().collect();
            let read = collect::groups(&self.window, &names).await;
            let mut watched = lock(&self.watched);
            let Watched { commits, asked_ms, is_sampling } = &mut *watched;
            let Some(read) = read else {
                *is_sampling = false;
                return;
            };
            let now_ms = self.wall_ms();
            commits.update(&read, now_ms);
            asked_ms.retain(|_, at_ms| now_ms - *at_ms < WATCH_MS);
            commits.0.retain(|name, _| asked_ms.contains_key(name));
        }
    }
}
