//! Verification of token signatures on a broker, and the checks of the OAuth settings before it starts.

use std::collections::BTreeMap;
use std::sync::Arc;

use klamm_core::config::{ConfigError, SaslConfig};
use klamm_core::edge::ListenerKind;
use klamm_core::security::oauth_settings::{AUDIENCE, ISSUER, JWKS_URL};
use klamm_core::security::tokens::{Signed, TokenRules};
use klamm_net_client::tokens::KeyStore;
use klamm_wire::Str;

use crate::bearer::Bearer;
use crate::platform::Platform;

/// The issuers' keys, by listener. Listeners with the same source share them.
#[derive(Debug, Default)]
pub(crate) struct Tokens(BTreeMap<Str, Arc<KeyStore>>);

impl Tokens {
    fn new(config: &SaslConfig) -> Self {
        let mut stores: BTreeMap<Str, Arc<KeyStore>> = BTreeMap::new();
        for (listener, rules) in rules_of(config) {
            let Some(source) = &rules.keys else { continue };
            let shared = stores.values().find(|store| store.has_source(source, rules.key_backoff)).cloned();
            stores
                .insert(listener.clone(), shared.unwrap_or_else(|| KeyStore::new(source, rules.key_backoff)));
        }
        Self(stores)
    }

    /// Verifies the signature of a token.
    pub(crate) async fn check<P: Platform>(
        &self,
        platform: &P,
        listener: &str,
        signed: Signed,
    ) -> Result<(), &'static str> {
        let store = self.0.get(listener).ok_or("the listener has no sasl.oauthbearer.jwks.endpoint.url")?;
        store.verify(platform, signed).await
    }
}

fn rules_of(config: &SaslConfig) -> impl Iterator<Item = (&Str, &TokenRules)> {
    config.listeners.iter().filter_map(|(name, mechanisms)| {
        Some((name, mechanisms.values().find_map(|mechanism| mechanism.tokens.as_ref())?))
    })
}

/// What a node needs for OAUTHBEARER: the issuers' keys, and the tokens with which it authenticates to other nodes.
#[derive(Debug, Default)]
pub struct OAuth {
    pub(crate) tokens: Arc<Tokens>,
    pub(crate) bearers: BTreeMap<ListenerKind, Bearer>,
}

impl OAuth {
    /// Fetches nothing until it is needed.
    pub(crate) fn new(config: &SaslConfig) -> Self {
        let bearer = |(kind, source): (&ListenerKind, _)| {
            let options = config.token_options.get(kind).cloned().unwrap_or_default();
            (*kind, Bearer::with_options(Clone::clone(source), options))
        };
        Self {
            tokens: Arc::new(Tokens::new(config)),
            bearers: config.token_sources.iter().map(bearer).collect(),
        }
    }

    /// Starts the background refreshes, which end when the keys are dropped, and warns about lax rules.
    pub(crate) fn start<P: Platform>(&self, platform: &P, config: &SaslConfig) {
        self.tokens.0.values().for_each(|store| store.start(platform));
        for (listener, rules) in rules_of(config) {
            if rules.keys.is_none() {
                tracing::warn!(%listener, "OAUTHBEARER accepts unsecured tokens, so any client can be any user: set {JWKS_URL}");
                continue;
            }
            if rules.audiences.is_empty() {
                tracing::warn!(%listener, "only tokens without an aud claim are accepted: set {AUDIENCE}");
            }
            if rules.issuer.is_none() {
                tracing::warn!(%listener, "the iss claim of tokens is not checked: set {ISSUER}");
            }
        }
    }
}

/// Loads every listener's JWKS and gets the node's own tokens, as a start does.
///
/// # Errors
/// The first setting that does not work. The reason contains no secret.
pub async fn preflight<P: Platform>(platform: &P, config: &SaslConfig) -> Result<OAuth, ConfigError> {
    let oauth = OAuth::new(config);
    for store in oauth.tokens.0.values() {
        store.load(platform).await?;
    }
    for bearer in oauth.bearers.values() {
        bearer.obtain(platform).await?;
    }
    Ok(oauth)
}

/// [`preflight`] for a caller without a runtime.
///
/// # Errors
/// As for [`preflight`].
pub fn preflight_blocking(config: &SaslConfig) -> Result<(), ConfigError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime =
        runtime.map_err(|error| ConfigError::value(JWKS_URL, format!("cannot be checked: {error}")))?;
    let checked = runtime.block_on(async { preflight(&crate::TokioPlatform::current(), config).await });
    runtime.shutdown_background();
    checked.map(drop)
}
