//! The tokens with which this process authenticates by OAUTHBEARER, and when they are replaced.

mod retrieve;

use std::io;
use std::sync::{Arc, Mutex, MutexGuard};

use klamm_common::config::ConfigError;
use klamm_common::security::token_options::TokenOptions;
use klamm_common::security::token_source::{TokenSource, end_of};
use klamm_wire::Secret;
use tokio::sync::{mpsc, oneshot};

use crate::platform::Platform;
use crate::tokens::as_io_error;

/// The shortest time between two requests for a token, and the longest that a valid token is held back for a newer one.
const PAUSE_MS: i64 = 1000;
/// The time until the next request after one has failed. Kafka: `ExpiringCredentialRefreshingLogin`.
const AFTER_FAILURE_MS: i64 = 10_000;
/// A token is refreshed at least this long before it expires. A session ends with its token, and brokers reject a
/// re-authentication within a second of the previous one.
const LIFETIME_LEFT_MIN_MS: i64 = 2_000;

/// Tokens from one source. Each is fetched once, for all connections.
#[derive(Debug)]
pub struct Bearer(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    source: TokenSource,
    options: TokenOptions,
    state: Mutex<State>,
    /// Held during a request.
    turn: tokio::sync::Mutex<()>,
}

#[derive(Debug, Default)]
struct State {
    token: Option<Held>,
    /// The number of failed requests, and the reason of the last.
    failures: u64,
    error: Option<ConfigError>,
}

/// Times are those of the wall clock, as in tokens: in milliseconds.
#[derive(Clone, Debug)]
struct Held {
    /// With the SASL extensions.
    token: Secret,
    refresh_at_ms: i64,
    ends_at_ms: Option<i64>,
}

impl Held {
    /// The time until it expires, if it has not.
    fn left_ms(&self, now_ms: i64) -> Option<i64> {
        self.ends_at_ms.map(|end_ms| end_ms.saturating_sub(now_ms)).filter(|left_ms| *left_ms > 0)
    }
}

impl Bearer {
    /// Uses the default options, and has no token yet.
    #[must_use]
    pub fn new(source: TokenSource) -> Self {
        Self::with_options(source, TokenOptions::default())
    }

    /// Has no token yet.
    #[must_use]
    pub fn with_options(source: TokenSource, options: TokenOptions) -> Self {
        Self(Arc::new(Shared {
            source,
            options,
            state: Mutex::default(),
            turn: tokio::sync::Mutex::default(),
        }))
    }

    /// One token, which is not replaced before it has long expired.
    pub(crate) fn fixed(token: Secret) -> Self {
        const DAY_MS: i64 = 86_400_000;
        let (bearer, ends_at_ms) = (Self::new(TokenSource::File("".into())), end_of(&token));
        bearer.0.state().token =
            Some(Held { token, refresh_at_ms: ends_at_ms.unwrap_or(0).saturating_add(DAY_MS), ends_at_ms });
        bearer
    }

    /// The token to authenticate with, followed by the configured SASL extensions.
    ///
    /// # Errors
    /// There is no valid token, and a new one cannot be obtained. The message contains no secret.
    pub async fn token<P: Platform>(&self, platform: &P) -> io::Result<Secret> {
        self.obtain(platform).await.map_err(as_io_error)
    }

    /// As [`token`](Self::token), with an error that names the setting to check.
    pub async fn obtain<P: Platform>(&self, platform: &P) -> Result<Secret, ConfigError> {
        let (now, held) = (platform.now(), self.0.state().token.clone());
        let due = held.filter(|held| held.refresh_at_ms <= now.wall_ms);
        let spare = due.and_then(|held| Some((held.left_ms(now.wall_ms)? - LIFETIME_LEFT_MIN_MS, held)));
        let Some((spare_ms, old)) = spare.filter(|(spare_ms, _)| *spare_ms > 0) else {
            return self.0.refreshed(platform).await.map(|held| held.token);
        };
        // The old token is valid for long enough, so a slow issuer must not delay authentication.
        let (shared, background, (sender, newer)) =
            (Arc::clone(&self.0), platform.clone(), oneshot::channel());
        platform.spawn(async move { drop(sender.send(shared.refreshed(&background).await)) });
        tokio::select! {
            biased;
            Ok(newer) = newer => newer.map(|held| held.token),
            () = platform.sleep_until(now.monotonic.after_ms(PAUSE_MS.min(spare_ms))) => Ok(old.token),
        }
    }

    /// Tells a client each new token, until it has ended.
    pub async fn renew<P: Platform>(&self, platform: P, client: mpsc::Sender<Secret>) {
        let mut told = None;
        loop {
            let wait_ms = match self.0.refreshed(&platform).await {
                Ok(held) => {
                    if told.as_ref() != Some(&held.token) && client.send(held.token.clone()).await.is_err() {
                        return;
                    }
                    told = Some(held.token);
                    held.refresh_at_ms - platform.now().wall_ms
                }
                Err(error) => {
                    tracing::warn!(error = %as_io_error(error), "cannot get an OAuth token");
                    AFTER_FAILURE_MS
                }
            };
            tokio::select! {
                biased;
                () = client.closed() => return,
                () = platform.sleep_until(platform.now().monotonic.after_ms(wait_ms)) => {}
            }
        }
    }
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no holder of this lock panics")
    }

    /// The current token, after a request for a new one if that is due. Concurrent callers share the outcome of one request.
    async fn refreshed<P: Platform>(&self, platform: &P) -> Result<Held, ConfigError> {
        let failures = self.state().failures;
        let _turn = self.turn.lock().await;
        {
            let state = self.state();
            if let Some(held) =
                state.token.as_ref().filter(|held| platform.now().wall_ms < held.refresh_at_ms)
            {
                return Ok(held.clone());
            }
            if let Some(error) = state.error.as_ref().filter(|_| state.failures != failures) {
                return Err(error.clone());
            }
        }
        let retrieved = retrieve::retrieve(platform, &self.source, &self.options).await;
        let (mut state, now_ms) = (self.state(), platform.now().wall_ms);
        let held = match retrieved {
            Ok(token) => Held {
                refresh_at_ms: self
                    .options
                    .refresh_at_ms(&token, now_ms, retrieve::random()[0])
                    .min(
                        end_of(&token).map_or(i64::MAX, |end_ms| end_ms.saturating_sub(LIFETIME_LEFT_MIN_MS)),
                    )
                    .max(now_ms + PAUSE_MS),
                ends_at_ms: end_of(&token),
                token: self.options.with_extensions(&token),
            },
            Err(error) => {
                (state.failures, state.error) = (state.failures + 1, Some(error.clone()));
                let valid = state.token.take().and_then(|old| Some((old.left_ms(now_ms)?, old)));
                let Some((left_ms, old)) = valid else { return Err(error) };
                tracing::warn!(error = %as_io_error(error), "cannot refresh the OAuth token; the current one stays in use");
                Held {
                    refresh_at_ms: now_ms + (left_ms / 4).clamp(PAUSE_MS, AFTER_FAILURE_MS).min(left_ms),
                    ..old
                }
            }
        };
        Ok(state.token.insert(held).clone())
    }
}

#[cfg(test)]
mod tests {
    use klamm_common::security::token_source::unsigned_token;

    use super::*;
    use crate::platform::TokioPlatform;

    /// Goal: a token is used for most of its time; then there is another one, and the old one until that can be had.
    #[tokio::test]
    async fn tokens_are_replaced_before_they_end() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("token");
        let platform = TokioPlatform::current();
        let token = |name: &str, left_ms: i64| {
            // What nobody signs lasts for an hour.
            let made_at_ms = platform.now().wall_ms - 3_600_000 + left_ms;
            let token = unsigned_token(&[("sub".into(), name.into())].into(), made_at_ms);
            std::fs::write(&path, &token[..]).expect("it is written");
            token
        };
        let bearer = Bearer::new(TokenSource::File(path.to_str().expect("text").into()));
        assert!(
            bearer.token(&platform).await.expect_err("there is none").to_string().contains("endpoint.url")
        );
        let first = token("first", 90_000);
        assert_eq!(bearer.token(&platform).await.expect("it is there"), first);
        let second = token("second", 3_600_000);
        assert_eq!(bearer.token(&platform).await.expect("it is there"), first, "it is good for a while");
        let is_due = || bearer.0.state().token.as_mut().expect("it is held").refresh_at_ms = 0;
        is_due();
        std::fs::rename(&path, path.with_extension("away")).expect("it goes");
        assert_eq!(bearer.0.refreshed(&platform).await.expect("the old one").token, first);
        std::fs::rename(path.with_extension("away"), &path).expect("it comes back");
        is_due();
        assert_eq!(bearer.0.refreshed(&platform).await.expect("it is there").token, second);
    }
}
