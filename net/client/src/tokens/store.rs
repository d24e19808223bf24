//! The keys of one issuer: loaded at the start, and kept up to date without delaying authentication.
//!
//! Kafka: `RefreshingHttpsJwks`, `JwksFileVerificationKeyResolver`.

use std::sync::{Arc, Mutex, Weak};

use klamm_common::config::ConfigError;
use klamm_common::security::jwks::{self, Jwk};
use klamm_common::security::oauth_settings::{Backoff, JWKS_URL, file_path};
use klamm_common::security::tokens::{KeySource, Signed};
use tokio::sync::{mpsc, watch};

use super::{resources, verify, wrong};
use crate::http::{Client, Fetch, redacted};
use crate::platform::Platform;
use crate::said::Seldom;

/// The shortest time between two fetches, whatever key ids tokens name.
const PAUSE_MS: i64 = 1000;
/// The time until the next fetch after one has failed.
const AFTER_FAILURE_MS: i64 = 30_000;
/// How long a token with an unknown key waits for a fetch. Other tokens never wait.
const UNKNOWN_KEY_WAIT_MS: i64 = 3000;
/// A start fails after this many attempts. Source: jose4j's `Get`.
const START_ATTEMPTS: u32 = 4;

type Keys = Arc<Vec<Jwk>>;

/// The cached keys of one issuer.
#[derive(Debug)]
pub struct KeyStore {
    source: KeySource,
    backoff: Backoff,
    state: watch::Sender<State>,
    /// Asks the background task for a fetch. Dropping it ends the task.
    wake: mpsc::Sender<()>,
    /// The other end, until the task has started.
    woken: Mutex<Option<mpsc::Receiver<()>>>,
    warned: Seldom,
}

#[derive(Debug, Default)]
struct State {
    keys: Keys,
    /// The document that `keys` came from.
    document: Option<Vec<u8>>,
    /// Counts of background fetches.
    started: u64,
    finished: u64,
}

impl KeyStore {
    /// Has no keys until they are loaded or needed.
    pub fn new(source: &KeySource, backoff: Backoff) -> Arc<Self> {
        let (wake, woken) = mpsc::channel(1);
        let (state, woken) = (watch::Sender::default(), Mutex::new(Some(woken)));
        Arc::new(Self { source: source.clone(), backoff, state, wake, woken, warned: Seldom::default() })
    }

    /// Whether it was created with these arguments.
    pub fn has_source(&self, source: &KeySource, backoff: Backoff) -> bool {
        self.source == *source && self.backoff == backoff
    }

    /// Loads the keys now.
    pub async fn load<P: Platform>(&self, platform: &P) -> Result<Keys, ConfigError> {
        let document = read(platform, &self.source, self.backoff, START_ATTEMPTS).await?;
        self.install(document)
    }

    fn install(&self, document: Vec<u8>) -> Result<Keys, ConfigError> {
        if self.state.borrow().document.as_ref() != Some(&document) {
            let url = redacted(&self.source.url);
            let keys = jwks::parse(&document);
            let keys =
                keys.map_err(|reason| wrong(JWKS_URL, format!("{url} is not a JWKS document: {reason}")))?;
            let keys: Vec<Jwk> = keys.into_iter().filter_map(verify::completed).collect();
            match keys.iter().filter(|key| key.verifies).count() {
                0 => tracing::warn!(%url, "the JWKS has no valid signature key, so every token is rejected"),
                keys => tracing::info!(%url, keys, "loaded the JWKS"),
            }
            self.state.send_modify(|state| (state.keys, state.document) = (Arc::new(keys), Some(document)));
        }
        Ok(Arc::clone(&self.state.borrow().keys))
    }

    /// Starts the background task, unless it is running. A file needs none.
    pub fn start<P: Platform>(self: &Arc<Self>, platform: &P) {
        let woken = self.woken.lock().expect("no holder of this lock panics").take();
        if let (Some(woken), None) = (woken, file_path(&self.source.url)) {
            platform.spawn(refresh(platform.clone(), Arc::downgrade(self), woken));
        }
    }

    /// Verifies the signature of a token.
    ///
    /// # Errors
    /// Why the token is rejected.
    pub async fn verify<P: Platform>(
        self: &Arc<Self>,
        platform: &P,
        signed: Signed,
    ) -> Result<(), &'static str> {
        let keys = self.keys_for(platform, &signed).await?;
        platform.compute(move || verify::verify(&keys, &signed)).await
    }

    /// The current keys. If none matches the token, the issuer may have a new one, and this token alone waits briefly for it.
    async fn keys_for<P: Platform>(
        self: &Arc<Self>,
        platform: &P,
        signed: &Signed,
    ) -> Result<Keys, &'static str> {
        if file_path(&self.source.url).is_some() {
            // As in Kafka, a change of the file applies to the next authentication.
            return self.load(platform).await.map_err(|error| {
                self.warn(platform, &error, "cannot load the JWKS file, so every token is rejected");
                "the JWKS file cannot be loaded"
            });
        }
        self.start(platform);
        let mut changes = self.state.subscribe();
        // A fetch that is in progress may have started before the key was published.
        let awaited = changes.borrow().started + 1;
        let deadline = platform.now().monotonic.after_ms(UNKNOWN_KEY_WAIT_MS);
        loop {
            let (keys, finished) = {
                let state = changes.borrow_and_update();
                (Arc::clone(&state.keys), state.finished)
            };
            if finished >= awaited || jwks::select(&keys, signed).is_some() {
                return Ok(keys);
            }
            if changes.borrow().started < awaited {
                let _ = self.wake.try_send(());
            }
            tokio::select! {
                biased;
                _ = changes.changed() => {}
                () = platform.sleep_until(deadline) => return Ok(keys),
            }
        }
    }

    fn warn<P: Platform>(&self, platform: &P, error: &ConfigError, what: &str) {
        if self.warned.says(platform.now().monotonic).is_some() {
            tracing::warn!(reason = %error.reason, "{what}");
        }
    }
}

/// Fetches the keys periodically and on request, until the store is dropped.
async fn refresh<P: Platform>(platform: P, store: Weak<KeyStore>, mut woken: mpsc::Receiver<()>) {
    let Some((source, backoff)) = store.upgrade().map(|store| (store.source.clone(), store.backoff)) else {
        return;
    };
    let period_ms = i64::try_from(source.refresh_ms).unwrap_or(i64::MAX).max(PAUSE_MS);
    let mut earliest = platform.now().monotonic;
    let mut due = earliest.after_ms(period_ms);
    loop {
        tokio::select! {
            biased;
            request = woken.recv() => if request.is_none() { return },
            () = platform.sleep_until(due) => {}
        }
        platform.sleep_until(earliest).await;
        let _ = woken.try_recv();
        let Some(()) = store.upgrade().map(|store| store.state.send_modify(|state| state.started += 1))
        else {
            return;
        };
        let document = read(&platform, &source, backoff, u32::MAX).await;
        let Some(store) = store.upgrade() else { return };
        let installed = document.and_then(|document| store.install(document));
        store.state.send_modify(|state| state.finished += 1);
        if let Err(error) = &installed {
            store.warn(&platform, error, "cannot refresh the JWKS; the previous keys stay in use");
        }
        let now = platform.now().monotonic;
        earliest = now.after_ms(PAUSE_MS);
        due = now.after_ms(if installed.is_ok() { period_ms } else { period_ms.min(AFTER_FAILURE_MS) });
    }
}

async fn read<P: Platform>(
    platform: &P,
    source: &KeySource,
    backoff: Backoff,
    attempts_max: u32,
) -> Result<Vec<u8>, ConfigError> {
    if let Some(path) = file_path(&source.url).map(str::to_owned) {
        return platform.compute(move || resources::read_url_path(JWKS_URL, &path)).await;
    }
    resources::check_url(JWKS_URL, &source.url)?;
    let mut fetch = Fetch::get(&source.url);
    (fetch.backoff, fetch.attempts_max) = (backoff, attempts_max);
    let document = Client::new(platform, resources::http_settings(&source.tls)).fetch(&fetch).await;
    document.map_err(|error| wrong(JWKS_URL, format!("cannot fetch {}: {error}", redacted(&source.url))))
}
