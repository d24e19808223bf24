//! Verifies the credentials of callers by authenticating with them at a broker.
//!
//! **Invariant:** credentials count only within `max_age_ms` of the start of a successful check, and a token only until it expires.

use std::collections::{BTreeMap, VecDeque};

use klamm_client::ClusterConfig;
use klamm_client::admin::{Admin, AdminCall, AdminCommand, AdminOutcome, AdminReply, CallId, NewToken};
use klamm_common::security::delegation::password_of;
use klamm_common::security::sasl::{Credentials, LoginError, Mechanism, Scram};
use klamm_common::security::token_source::end_of;
use sha2::{Digest as _, Sha256};

use super::refusal::Refusal;
use super::{AccessConfig, AccessFlaw};
use crate::{
    Client, ClientSpec, Cx, DEFAULT_CLUSTER, Input, Principal, Rng, Secret, Str, Timestamp, earliest,
};

/// The checks that run at the same time, each with a connection. Renewals have as many places again.
const CHECKS_MAX: usize = 16;
const WAITING_MAX: usize = 1_024;
const KNOWN_MAX: usize = 10_000;
const TIMEOUT_MS: u32 = 10_000;
const RETRY_MS: i64 = 1_000;
/// The lifetime of a delegation token. It is replaced after half of that.
const TOKEN_MS: i64 = 24 * 60 * 60 * 1_000;

/// A digest, so that the time of a lookup reveals nothing about a password.
pub(super) type Key = [u8; 32];

/// What is to be verified.
#[derive(Clone, Debug)]
pub(super) enum Claim {
    Presented(Credentials),
    /// A user that is authenticated already, and needs a delegation token.
    Delegated(Str),
}

impl Claim {
    pub(super) fn key(&self) -> Key {
        let parts = match self {
            Self::Presented(given) => {
                [given.mechanism.name().as_bytes(), given.username.as_bytes(), &given.password]
            }
            Self::Delegated(name) => [b"", name.as_bytes(), b""],
        };
        Sha256::digest(parts.join(&0)).into()
    }
}

#[derive(Clone, Debug)]
struct Known {
    credentials: Credentials,
    renew_at: Timestamp,
    expires_at: Timestamp,
}

#[derive(Clone, Debug)]
struct Check {
    admin: Client<Admin>,
    /// `None` while a delegation token is being created.
    credentials: Option<Credentials>,
    started_at: Timestamp,
    lifetime_ms: i64,
}

#[derive(Clone, Debug)]
pub(super) struct Logins {
    pub(super) mechanism: Mechanism,
    max_age_ms: i64,
    known: BTreeMap<Key, Known>,
    checks: BTreeMap<Key, Check>,
    waiting: VecDeque<(Key, Claim)>,
    /// The checks that have failed during this input.
    failures: BTreeMap<Key, Refusal>,
}

/// An admin client that leaves time for a second broker if the first one is silent.
pub(super) fn impatient(mut cluster: ClusterConfig, timeout_ms: u32, rng: Rng) -> Admin {
    cluster.request_timeout_ms = cluster.request_timeout_ms.min(timeout_ms / 2);
    cluster.connection_setup_timeout_ms = cluster.connection_setup_timeout_ms.min(timeout_ms / 2);
    Admin::new(cluster, timeout_ms, rng)
}

impl Logins {
    pub(super) fn new<C>(cx: &Cx<'_, C>, config: &AccessConfig) -> Self {
        let own = cx
            .instance
            .clusters
            .get(DEFAULT_CLUSTER)
            .and_then(|cluster| Some(cluster.credentials.as_ref()?.mechanism));
        let own = own.filter(|mechanism| matches!(mechanism, Mechanism::Plain | Mechanism::Scram(_)));
        let mechanism = config.mechanism.or(own).unwrap_or(Mechanism::Scram(Scram::Sha512));
        let max_age_ms = if AccessFlaw::LoginNeverExpires.is_on(config.flaw) {
            TOKEN_MS
        } else {
            config.max_age_ms.into()
        };

        let (known, checks, waiting, failures) = Default::default();
        Self { mechanism, max_age_ms, known, checks, waiting, failures }
    }

    /// The verified credentials and when to ask again, or `None` while their check runs.
    pub(super) fn verify<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        claim: &Claim,
    ) -> Result<Option<(Credentials, Timestamp)>, Refusal> {
        let (key, now) = (claim.key(), cx.now.monotonic);
        if let Some(known) = self.known.get_mut(&key).filter(|known| now < known.expires_at) {
            let is_due = known.renew_at <= now;
            if is_due {
                known.renew_at = now.after_ms(RETRY_MS);
            }
            let verified = (known.credentials.clone(), known.renew_at.min(known.expires_at));
            // A flood of wrong passwords must not lock out the callers that are known.
            if is_due && !self.checks.contains_key(&key) && self.checks.len() < 2 * CHECKS_MAX {
                self.start(cx, key, claim.clone());
            }
            return Ok(Some(verified));
        }

        if let Some(refusal) = self.failures.get(&key) {
            return Err(refusal.clone());
        }
        if !self.checks.contains_key(&key) && self.waiting.iter().all(|(waiting, _)| *waiting != key) {
            if self.waiting.len() >= WAITING_MAX {
                return Err(Refusal::Unavailable(
                    "too many callers are waiting for authentication; try again".into(),
                ));
            }
            self.waiting.push_back((key, claim.clone()));
            self.start_waiting(cx);
        }
        Ok(None)
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        earliest(self.checks.values().map(|check| check.admin.next_deadline()))
    }

    /// Returns the keys whose checks have ended.
    pub(super) fn drive<C, R>(&mut self, cx: &mut Cx<'_, C>, input: &mut Input<R>) -> Vec<Key> {
        self.failures.clear();
        let mut ended = Vec::new();
        for (key, check) in &mut self.checks {
            check.admin.drive(cx, input);
            ended.extend(check.poll(cx, self.mechanism).map(|result| (*key, result)));
        }

        let keys = ended.iter().map(|(key, _)| *key).collect();
        for (key, result) in ended {
            let check = self.checks.remove(&key).expect("it was just polled");
            match result.and_then(|()| check.known(cx)) {
                Ok(known) => self.remember(cx.now.monotonic, key, known),
                Err(refusal) => {
                    if matches!(refusal, Refusal::Unauthenticated(_)) {
                        self.known.remove(&key);
                    }
                    self.failures.insert(key, refusal);
                }
            }
            check.admin.close(cx);
        }
        self.start_waiting(cx);
        keys
    }

    fn remember(&mut self, now: Timestamp, key: Key, known: Known) {
        self.known.retain(|_, known| now < known.expires_at);
        if self.known.len() >= KNOWN_MAX {
            self.known.pop_first();
        }
        self.known.insert(key, known);
    }

    fn start_waiting<C>(&mut self, cx: &mut Cx<'_, C>) {
        while self.checks.len() < CHECKS_MAX
            && let Some((key, claim)) = self.waiting.pop_front()
        {
            self.start(cx, key, claim);
        }
    }

    fn start<C>(&mut self, cx: &mut Cx<'_, C>, key: Key, claim: Claim) {
        let (credentials, call) = match claim {
            Claim::Presented(credentials) => (Some(credentials), AdminCall::DescribeCluster),
            Claim::Delegated(name) => {
                let token = NewToken {
                    owner: Some(Principal::user(name)),
                    renewers: Vec::new(),
                    lifetime_ms: TOKEN_MS,
                };
                (None, AdminCall::CreateToken(token))
            }
        };
        let admin = open(cx, credentials.clone(), call);
        let replaced = self.checks.insert(
            key,
            Check { admin, credentials, started_at: cx.now.monotonic, lifetime_ms: self.max_age_ms },
        );
        assert!(replaced.is_none(), "credentials have one check at a time");
    }
}

impl Check {
    fn poll<C>(&mut self, cx: &mut Cx<'_, C>, mechanism: Mechanism) -> Option<Result<(), Refusal>> {
        let unavailable = |why: &dyn std::fmt::Display| {
            Some(Err(Refusal::Unavailable(format!("cannot authenticate you with Kafka: {why}"))))
        };
        let is_presented = self.credentials.as_ref().is_some_and(|credentials| !credentials.by_token);
        match self.admin.take_refusal() {
            // A broker that is asked at once may not know a new delegation token yet.
            Some(LoginError::Refused(_)) if !is_presented => {}
            Some(error) if is_presented => return Some(Err(Refusal::Unauthenticated(error.to_string()))),
            Some(error) => return unavailable(&error),
            None => {}
        }

        let AdminOutcome::Done(_, reply) = self.admin.outcome()? else { return None };
        let token = match reply {
            Ok(AdminReply::Tokens(Ok(mut tokens))) => tokens.pop().expect("one token was requested"),
            Ok(AdminReply::Tokens(Err(error))) => {
                return unavailable(&format_args!(
                    "{error}; for callers with certificates, the service needs delegation tokens and CreateTokens on user:*"
                ));
            }
            Ok(_) => return Some(Ok(())),
            Err(error) => return unavailable(&error),
        };

        let mechanism = if matches!(mechanism, Mechanism::Scram(_)) {
            mechanism
        } else {
            Mechanism::Scram(Scram::Sha512)
        };
        let password = Secret::from(&*password_of(&token.signature));
        self.credentials = Some(Credentials { mechanism, username: token.id, password, by_token: true });
        self.lifetime_ms = token.expires_ms - token.issued_ms;
        let creator = std::mem::replace(
            &mut self.admin,
            open(cx, self.credentials.clone(), AdminCall::DescribeCluster),
        );
        creator.close(cx);
        None
    }

    fn known<C>(&self, cx: &Cx<'_, C>) -> Result<Known, Refusal> {
        let credentials = self.credentials.clone().expect("they were verified");
        let (now, mut expires_at) = (cx.now.monotonic, self.started_at.after_ms(self.lifetime_ms));
        if expires_at <= now {
            return Err(Refusal::Unavailable(
                "authentication with Kafka took longer than klamm.access.max.age.ms".into(),
            ));
        }
        if let Some(end_ms) =
            end_of(&credentials.password).filter(|_| credentials.mechanism == Mechanism::OAuthBearer)
        {
            if end_ms <= cx.now.wall_ms {
                return Err(Refusal::Unauthenticated("the token has expired".into()));
            }
            expires_at = expires_at.min(now.after_ms((end_ms - cx.now.wall_ms).min(self.lifetime_ms)));
        }
        Ok(Known { credentials, renew_at: self.started_at.after_ms(self.lifetime_ms / 2), expires_at })
    }
}

fn open<C>(cx: &mut Cx<'_, C>, credentials: Option<Credentials>, call: AdminCall) -> Client<Admin> {
    let spec = credentials
        .map_or_else(ClientSpec::default, |credentials| ClientSpec::default().as_caller(credentials));
    let mut admin = Client::open(cx, spec, |cluster, rng| impatient(cluster, TIMEOUT_MS, rng))
        .expect("the host has a default cluster");
    admin.command(cx, AdminCommand::Call(CallId(0), call));
    admin
}
