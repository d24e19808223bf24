//! Whether there are delegation tokens, and how long they last: `delegation.token.*`.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use klamm_wire::{Secret, Str};

use super::key::ConfigError;
use super::{Config, SecurityProtocol};
use crate::security::delegation::TokenKey;

const SECRET_KEY: &str = "delegation.token.secret.key";
const LIFETIME: &str = "delegation.token.max.lifetime.ms";
const EXPIRY: &str = "delegation.token.expiry.time.ms";
const INTERVAL: &str = "delegation.token.expiry.check.interval.ms";

/// What the configuration says about delegation tokens.
///
/// Kafka: `DelegationTokenManagerConfigs`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct DelegationConfig {
    /// `delegation.token.secret.key`, the same on every node; `None`: there are no tokens.
    pub key: Option<TokenKey>,
    /// `delegation.token.max.lifetime.ms`: no token lasts longer, however often it is renewed.
    pub lifetime_ms: i64,
    /// `delegation.token.expiry.time.ms`: a token ends after so long if nobody renews it.
    pub expiry_ms: i64,
    /// `delegation.token.expiry.check.interval.ms`: how often those that have ended are removed.
    pub check_interval_ms: i64,
}

impl Default for DelegationConfig {
    fn default() -> Self {
        const HOUR_MS: i64 = 3_600_000;
        let (lifetime_ms, expiry_ms) = (7 * 24 * HOUR_MS, 24 * HOUR_MS);
        Self { key: None, lifetime_ms, expiry_ms, check_interval_ms: HOUR_MS }
    }
}

/// Reads all of it, once it is known what the listeners speak. Errors and warnings.
pub(super) fn read(given: &BTreeMap<Str, Str>, config: &mut Config) -> (Vec<ConfigError>, Vec<ConfigError>) {
    let (mut errors, mut warnings) = (Vec::new(), Vec::new());
    let delegation = &mut config.delegation;
    for (key, value) in [
        (LIFETIME, &mut delegation.lifetime_ms),
        (EXPIRY, &mut delegation.expiry_ms),
        (INTERVAL, &mut delegation.check_interval_ms),
    ] {
        let Some(text) = given.get(key) else { continue };
        match text.parse::<i64>().ok().filter(|ms| *ms >= 1) {
            Some(ms) => *value = ms,
            None => errors.push(ConfigError::value(key, format!("'{text}' is not a positive integer"))),
        }
    }
    if let Some(key) = given.get(SECRET_KEY).filter(|key| !key.is_empty()) {
        delegation.key = Some(TokenKey(Secret::from(&**key)));
        let in_the_clear = |name: &&Str| config.security_protocol(name) == SecurityProtocol::Plaintext;
        // Who is the whole cluster passes nothing on.
        let listener = config.controller_listeners.first().filter(|_| !config.is_own_quorum());
        if let Some(name) = listener.filter(in_the_clear) {
            let reason = format!(
                "is set, but no token can be created: controllers do not create tokens over \
                 listener {name}, which uses PLAINTEXT"
            );
            warnings.push(ConfigError::value(SECRET_KEY, reason));
        }
    }
    (errors, warnings)
}

#[cfg(test)]
mod tests {
    use alloc::string::String;

    use super::*;
    use crate::config::Settings;

    fn read(lines: &[(&str, &str)]) -> Result<Settings, Vec<ConfigError>> {
        Settings::from_properties(Config::default(), lines.iter().copied())
    }

    /// Goal: without a key there are no tokens, and the key is told to nobody.
    #[test]
    fn tokens_need_a_key() {
        assert_eq!(read(&[(SECRET_KEY, "")]).expect("as in Kafka").config.delegation.key, None);
        let settings = read(&[(SECRET_KEY, "hush"), (EXPIRY, "5"), (LIFETIME, "7")]).expect("it is legal");
        let delegation = &settings.config.delegation;
        assert_eq!(delegation.key, Some(TokenKey(Secret::from("hush"))));
        assert_eq!((delegation.expiry_ms, delegation.lifetime_ms), (5, 7));
        assert!(!format!("{settings:?}").contains("hush") && settings.without_effect.is_empty());
        assert_eq!(&*read(&[(EXPIRY, "0")]).expect_err("it ends before it begins")[0].key, EXPIRY);
    }

    /// Goal: who will not get tokens hears of it before he asks for one.
    #[test]
    fn controllers_that_speak_in_the_clear_make_no_tokens() {
        let lines = [
            (SECRET_KEY, "hush"),
            ("process.roles", "broker"),
            ("node.id", "2"),
            ("controller.listener.names", "CONTROLLER"),
            ("controller.quorum.voters", "1@localhost:9093"),
        ];
        let warnings = read(&lines).expect("it is legal").warnings;
        let told: Vec<String> = warnings.into_iter().map(|warning| warning.reason).collect();
        assert!(told.iter().any(|reason| reason.contains("over listener CONTROLLER")), "{told:?}");
    }
}
