//! The OAUTHBEARER settings of a listener, and of the node's own authentication there.

use klamm_wire::Str;

use super::{Reader, keys_of};
use crate::config::ConfigError;
use crate::security::jaas::LoginModule;
use crate::security::oauth_settings::{AUDIENCE, ISSUER, JWKS_URL};
use crate::security::sasl::Mechanism;
use crate::security::token_options::TokenOptions;
use crate::security::token_source::TokenSource;
use crate::security::tokens::TokenRules;

pub(super) const UNSECURED_VALIDATOR: &str = "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler";

impl Reader<'_> {
    /// A key as it was given for a listener, with its value.
    fn oauth_key(&self, listener: &str, key: &str) -> Option<(Str, Str)> {
        self.find(&keys_of(listener, Mechanism::OAuthBearer, key, true))
    }

    /// Reports an error under the name by which its key was given.
    fn reported<T>(&mut self, listener: &str, read: Result<T, ConfigError>) -> Option<T> {
        let report = |error: ConfigError| {
            let key = self.oauth_key(listener, &error.key).map_or(error.key, |(name, _)| name);
            self.refuse(&key, error.reason);
        };
        read.map_err(report).ok()
    }

    /// Which tokens a listener accepts. Without a JWKS URL these are unsecured ones, as in Kafka.
    pub(super) fn tokens(
        &mut self,
        listener: &str,
        module: Option<&LoginModule>,
        handler: Option<&(Str, Str)>,
    ) -> TokenRules {
        let unsecured = handler.filter(|(_, class)| **class == *UNSECURED_VALIDATOR);
        let wants_keys = handler.is_some() && unsecured.is_none();
        let rules = TokenRules::read(|key| Some(self.oauth_key(listener, key)?.1), module, wants_keys);
        let Some(rules) = self.reported(listener, rules) else { return TokenRules::default() };
        if rules.keys.is_some() {
            if let Some((key, _)) = unsecured {
                self.refuse(
                    key,
                    alloc::format!(
                        "accepts unsecured tokens and would ignore {JWKS_URL}: remove one of the two keys"
                    ),
                );
            }
            return rules;
        }
        // A general key may be meant for another listener, which has a JWKS URL of its own.
        let has_url =
            |(key, url): (&Str, &Str)| key.to_ascii_lowercase().ends_with(JWKS_URL) && !url.is_empty();
        let is_for_others = self.given.iter().any(has_url);
        for key in [AUDIENCE, ISSUER] {
            if let Some((name, text)) = self.oauth_key(listener, key)
                && !text.trim().is_empty()
                && !(is_for_others && *name == *key)
            {
                let reason = alloc::format!(
                    "cannot be enforced: without {JWKS_URL}, listener {listener} accepts unsecured tokens from anyone"
                );
                self.refuse(&name, reason);
            }
        }
        rules
    }

    /// How this node gets the tokens with which it authenticates to such a listener of other nodes.
    pub(super) fn token_source(&mut self, listener: &str) -> Option<(TokenSource, TokenOptions)> {
        let module = self.module(listener, Mechanism::OAuthBearer, false);
        let module = module.as_ref().map(|(_, module)| module);
        let get = |key: &str| Some(self.oauth_key(listener, key)?.1);
        let read =
            TokenSource::read(get, module).and_then(|source| Ok((source, TokenOptions::read(get, module)?)));
        self.reported(listener, read)
    }
}
