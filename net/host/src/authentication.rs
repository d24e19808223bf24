//! From the credentials in a request to its [`Caller`].

use std::pin::Pin;
use std::sync::Arc;

use hyper::HeaderMap;
use hyper::header::{AUTHORIZATION, HeaderValue};
use klamm_common::security::tokens::Signed;
use klamm_net_client::config::SettingsError;
use klamm_net_client::tokens::KeyStore;
use klamm_net_client::{Platform, TokioPlatform};
use klamm_service::{Caller, Principal, Proof, Secret, Str};

use crate::passwords::Passwords;
use crate::properties::invalid;
use crate::settings::{Authentication, Settings};

/// Why a request is rejected. The reason is for the log; the client learns only the status.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Denied {
    Unauthenticated(&'static str),
    /// The user has none of the required roles.
    Forbidden,
}

pub(crate) struct Authenticator {
    platform: TokioPlatform,
    settings: Authentication,
    passwords: Option<Passwords>,
    keys: Option<Arc<KeyStore>>,
}

impl Authenticator {
    /// Reads the password file and loads the JWKS.
    pub(crate) async fn open(platform: &TokioPlatform, settings: &Settings) -> Result<Self, SettingsError> {
        let authentication = settings.authentication.clone();
        let passwords = authentication.password_file.as_deref().map(Passwords::read).transpose()?;
        let mut keys = None;
        if let Some(rules) = &authentication.tokens
            && let Some(mut source) = rules.keys.clone()
        {
            *source.tls = settings.tls.clone();
            let store = keys.insert(KeyStore::new(&source, rules.key_backoff));
            store.load(platform).await.map_err(invalid)?;
            store.start(platform);
        }
        Ok(Self { platform: platform.clone(), settings: authentication, passwords, keys })
    }

    /// The values of `WWW-Authenticate`.
    pub(crate) fn challenges(&self) -> impl Iterator<Item = HeaderValue> {
        let schemes = [("Basic", self.passwords.is_some()), ("Bearer", self.keys.is_some())];
        schemes.into_iter().filter(|(_, is_on)| *is_on || !self.verifies()).map(|(scheme, _)| {
            let challenge = format!("{scheme} realm=\"{}\"", self.settings.realm);
            HeaderValue::try_from(challenge).expect("the realm was checked")
        })
    }

    /// `subject` is that of the connection's client certificate.
    pub(crate) async fn authenticate(
        &self,
        path: &str,
        headers: &HeaderMap,
        subject: Option<&Str>,
    ) -> Result<Caller, Denied> {
        let mut caller = Caller::default();
        // The gate decides. A certificate never stands in for credentials that are malformed.
        if self.settings.is_by_cluster() && headers.contains_key(AUTHORIZATION) {
            caller.proof = parse(headers);
            return Ok(caller);
        }
        if self.settings.is_by_cluster() || !self.requires_credentials() || self.is_skipped(path) {
            caller.principal = subject.cloned().map(Principal::user);
            caller.proof = subject.map(|_| Proof::Certificate);
            return Ok(caller);
        }
        let proof = parse(headers).ok_or(Denied::Unauthenticated("the request has no valid credentials"))?;
        match (&proof, &self.passwords) {
            _ if !self.verifies() => {}
            (Proof::Password(name, password), Some(passwords)) => {
                let roles = password.text().and_then(|password| passwords.verify(name, password));
                let roles = roles.ok_or(Denied::Unauthenticated("wrong user name or password"))?;
                let allows = |wanted: &String| {
                    wanted == "**" || roles.iter().any(|role| wanted == "*" || **role == **wanted)
                };
                if !self.settings.roles.iter().any(allows) {
                    return Err(Denied::Forbidden);
                }
                (caller.principal, caller.roles) = (Some(Principal::user(name.clone())), roles.to_vec());
            }
            (Proof::Token(token), _) => {
                let name = self.verify_token(token).await.map_err(Denied::Unauthenticated)?;
                caller.principal = Some(Principal::user(name));
            }
            _ => return Err(Denied::Unauthenticated("Basic authentication is not enabled")),
        }
        caller.proof = Some(proof);
        Ok(caller)
    }

    pub(crate) fn requires_credentials(&self) -> bool {
        self.settings.is_on() || self.settings.pass_through
    }

    /// Whether only the gate can tell if a caller may read `/metrics`.
    pub(crate) fn leaves_metrics_to_gate(&self) -> bool {
        self.settings.access.is_some() && !self.verifies() && !self.is_skipped("/metrics")
    }

    fn verifies(&self) -> bool {
        self.passwords.is_some() || self.keys.is_some()
    }

    fn is_skipped(&self, path: &str) -> bool {
        let matches = |pattern: &String| match pattern.strip_suffix("/*") {
            Some(base) => {
                path.strip_prefix(base).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
            }
            None => pattern == path,
        };
        // A server to which the request is forwarded might resolve `/open/../secret`.
        let is_plain = || !path.to_ascii_lowercase().replace("%2e", ".").contains("..");
        self.settings.skip_paths.iter().any(matches) && is_plain()
    }

    async fn verify_token(&self, token: &Secret) -> Result<Str, &'static str> {
        let (Some(rules), Some(keys)) = (&self.settings.tokens, &self.keys) else {
            return Err("bearer tokens are not enabled");
        };
        let claims = rules.check(self.platform.now().wall_ms, token.text().unwrap_or_default())?;
        verify(keys, &self.platform, claims.signed.ok_or("the token is not signed")?).await?;
        Ok(claims.name)
    }
}

/// Generic and boxed, because the compiler cannot prove that this future is `Send` for a concrete platform.
fn verify<'a, P: Platform>(
    keys: &'a Arc<KeyStore>,
    platform: &'a P,
    signed: Signed,
) -> Pin<Box<dyn Future<Output = Result<(), &'static str>> + Send + 'a>> {
    Box::pin(keys.verify(platform, signed))
}

/// The credentials in the only `Authorization` header.
pub(crate) fn parse(headers: &HeaderMap) -> Option<Proof> {
    let mut values = headers.get_all(AUTHORIZATION).iter();
    let (Some(value), None) = (values.next(), values.next()) else { return None };
    klamm_service::access::parse_authorization(value)
}
