//! The tokens that clients log in with by OAUTHBEARER.

use std::sync::{Arc, OnceLock};

use crate::TokioPlatform;
use crate::bearer::Bearer;
use klamm_common::config::ConfigError;
use klamm_common::security::jaas::LoginModule;
use klamm_common::security::token_options::TokenOptions;
use klamm_common::security::token_source::TokenSource;
use klamm_wire::{Secret, Str};

use crate::config::SettingsError;

fn failed(why: impl std::fmt::Display) -> SettingsError {
    SettingsError::unavailable("cannot get an OAuth token", why)
}

/// Those of one client's settings, for everything that a command does with them.
#[derive(Clone, Debug, Default)]
pub struct Tokens(Arc<OnceLock<Arc<Bearer>>>);

/// Settings are the same, whatever was fetched with them.
impl PartialEq for Tokens {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Tokens {}

impl Tokens {
    /// Where they come from: as `get` and the JAAS text say when it is asked for the first time.
    ///
    /// # Errors
    /// A setting is missing or wrong.
    pub fn bearer(
        &self,
        get: impl Fn(&str) -> Option<Str>,
        module: Option<&LoginModule>,
    ) -> Result<Arc<Bearer>, SettingsError> {
        if let Some(bearer) = self.0.get() {
            return Ok(Arc::clone(bearer));
        }
        let wrong = |error: ConfigError| SettingsError::invalid("authentication failed", error);
        let source = TokenSource::read(&get, module).map_err(wrong)?;
        let options = TokenOptions::read_for_client(&get, module).map_err(wrong)?;
        Ok(Arc::clone(self.0.get_or_init(|| Arc::new(Bearer::with_options(source, options)))))
    }

    pub(crate) fn fixed(token: Secret) -> Self {
        let tokens = Self::default();
        tokens.0.get_or_init(|| Arc::new(Bearer::fixed(token)));
        tokens
    }
}

/// The token to begin with. Newer ones are told to the client while it runs.
///
/// # Errors
/// It cannot be had; the sentence names the key to change, and no secret.
pub fn fetch(bearer: &Bearer) -> Result<Secret, SettingsError> {
    let fetch = || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let token = runtime.block_on(async { bearer.token(&TokioPlatform::current()).await });
        // A name lookup that has timed out may still be running.
        runtime.shutdown_background();
        token
    };
    // On a thread of its own: whoever asks may be a task, which must not wait.
    let fetched = std::thread::scope(|scope| scope.spawn(fetch).join());
    fetched.expect("it does not panic").map_err(failed)
}
