//! SaslHandshake, SaslAuthenticate: a client names a mechanism, and proves who it is. Where no SASL is spoken everybody is in
//! already, and a client that is configured for it learns that it speaks to the wrong port.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use klamm_wire::messages::{
    Response, SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use klamm_wire::metadata_records::MetadataRecord;
use klamm_wire::{ErrorCode, Secret, Str};

use crate::config::MechanismConfig;
use crate::connection::{Call, Ending, Login, Session, Ticket};
use crate::edge::{Admission, CloseReason, Effect, Effects, Negotiated, Peer};
use crate::event::Event;
use crate::flaw::Flaw;
use crate::image::MetadataImage;
use crate::job::Job;
use crate::node::{Delayed, Node};
use crate::security::Principal;
use crate::security::audit::{Entry, Outcome};
use crate::security::delegation::{LiveToken, TokenKey};
use crate::security::groups::{self, Groups};
use crate::security::sasl::{
    Credential, Exchange, Mechanism, Refusal, Scram, ShownToken, Step, Users, draw_nonce, is_password,
};
use crate::security::tokens::Claims;
use crate::time::Now;
use crate::timer::Timer;

/// What a node knows of those who want to log in on a listener.
struct Known<'a> {
    mechanisms: Option<&'a BTreeMap<Mechanism, MechanismConfig>>,
    now_ms: i64,
    token_key: Option<&'a TokenKey>,
    takes_ended_tokens: bool,
    image: &'a MetadataImage,
    /// What the cluster will begin with, as long as it has not: its first controllers log in at each other before.
    beginning: Vec<MetadataRecord>,
}

impl<'a> Known<'a> {
    fn new(node: &'a Node, now: Now, peer: &Peer) -> Self {
        let image = node.provisional_image(peer.kind).unwrap_or(&node.env.image);
        let beginning = if image.is_empty() { node.beginning().unwrap_or_default() } else { Vec::new() };
        let mechanisms = node.env.config.sasl.listeners.get(&peer.listener);
        let token_key = node.env.config.delegation.key.as_ref();
        let takes_ended_tokens = node.env.config.has_flaw(Flaw::EndedTokenLetsIn);
        Self { mechanisms, now_ms: now.wall_ms, token_key, takes_ended_tokens, image, beginning }
    }

    fn config(&self, mechanism: Mechanism) -> Option<&'a MechanismConfig> {
        self.mechanisms?.get(&mechanism)
    }
}

impl Users for Known<'_> {
    fn has_password(&self, name: &str, password: &[u8]) -> bool {
        let known = self.config(Mechanism::Plain).and_then(|plain| plain.passwords.get(name));
        known.is_some_and(|known| is_password(known, password))
    }

    fn credential(&self, scram: Scram, name: &str) -> Option<Credential> {
        let of_beginning = || {
            self.beginning.iter().find_map(|record| match record {
                MetadataRecord::UserScramCredential(record)
                    if (&*record.name, record.mechanism) == (name, scram.id()) =>
                {
                    Some(record.into())
                }
                _ => None,
            })
        };
        self.image.credential(scram, name).or_else(of_beginning)
    }

    fn token(&self, id: &str) -> Result<LiveToken, &'static str> {
        let key = self.token_key.ok_or("delegation tokens are not enabled")?;
        let token = self.image.token(id).ok_or("unknown delegation token")?;
        let expires_ms = token.expiration_timestamp.min(token.max_timestamp);
        if expires_ms <= self.now_ms && !self.takes_ended_tokens {
            return Err("the delegation token has expired");
        }
        let owner = Principal::parse(&token.owner).ok_or("the delegation token has no valid owner")?;
        Ok(LiveToken { owner: owner.name, password: key.password(id), expires_ms })
    }

    fn claims(&self, token: &str) -> Result<Claims, &'static str> {
        let rules = self.config(Mechanism::OAuthBearer).and_then(|config| config.tokens.as_ref());
        rules.ok_or("OAUTHBEARER is not configured on this listener")?.check(self.now_ms, token)
    }
}

/// What a client has proved.
struct Proved {
    name: Str,
    /// When what it has shown ends, in milliseconds since 1970.
    expires_ms: Option<i64>,
    /// The delegation token it has shown.
    token: Option<Str>,
    groups: Groups,
}

/// A client whose token says who it is, while its signature is checked.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct DelayedToken {
    call: Call,
    name: Str,
    expires_ms: i64,
    groups: Groups,
}

/// The client names a mechanism.
///
/// Kafka: `SaslServerAuthenticator.handleHandshakeRequest`, `KafkaApis.handleSaslHandshakeRequest`.
pub(crate) fn handshake(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    request: SaslHandshakeRequest,
) -> Option<Response> {
    let illegal = || {
        let error_code = ErrorCode::ILLEGAL_SASL_STATE;
        Some(SaslHandshakeResponse { error_code, ..SaslHandshakeResponse::default() }.into())
    };
    let listener = node.env.config.sasl.listeners.get(&call.peer.listener);
    let Some((login, listener)) = node.connections.login(call.ticket.connection).zip(listener) else {
        return illegal();
    };
    let before = match login {
        Login::In(session) if session.may_renew(now.monotonic) => Some(*session),
        Login::Awaited => None,
        Login::In(_) | Login::Running { .. } | Login::Refused => return illegal(),
    };
    let mechanisms: Vec<Str> = listener.keys().map(|mechanism| mechanism.name().into()).collect();
    let chosen = listener.keys().copied().find(|mechanism| mechanism.name() == &*request.mechanism);
    let is_same = |mechanism: &Mechanism| before.is_none_or(|before| before.mechanism == *mechanism);
    let Some(mechanism) = chosen.filter(is_same) else {
        let response =
            SaslHandshakeResponse { error_code: ErrorCode::UNSUPPORTED_SASL_MECHANISM, mechanisms };
        let reason = if chosen.is_some() {
            "the client changed its SASL mechanism during re-authentication"
        } else {
            "the SASL mechanism is not enabled"
        };
        refuse(node, now, fx, call, None, reason, Some(response.into()));
        return None;
    };
    let exchange = Exchange::new(mechanism, draw_nonce(&mut node.env.rng));
    let is_raw = call.api_version == 0;
    node.connections.set_login(call.ticket.connection, Login::Running { exchange, is_raw, before });
    if is_raw {
        fx.push(Effect::Admit(call.ticket.connection, Admission::Tokens));
    }
    Some(SaslHandshakeResponse { error_code: ErrorCode::NONE, mechanisms }.into())
}

/// The client's next message of its mechanism.
///
/// Kafka: `SaslServerAuthenticator.handleSaslToken`, `KafkaApis.handleSaslAuthenticateRequest`.
pub(crate) fn authenticate(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    request: SaslAuthenticateRequest,
) -> Option<Response> {
    let id = call.ticket.connection;
    let Some(Login::Running { mut exchange, is_raw, before }) = node.connections.login(id).cloned() else {
        let told = "SaslAuthenticate request received after successful authentication";
        return Some(refusal(ErrorCode::ILLEGAL_SASL_STATE, told.into()));
    };
    let mechanism = exchange.mechanism();
    let step = exchange.take(&request.auth_bytes, &Known::new(node, now, &call.peer));
    let claim = node.env.config.given.get(groups::CLAIM_KEY).filter(|_| matches!(step, Ok(Step::Claimed(_))));
    let claimed = claim.and_then(|claim| {
        Some(Groups::of_token(crate::security::sasl::token_in(&request.auth_bytes)?, claim))
    });
    let groups = claimed.unwrap_or_default();
    match step {
        Ok(Step::Challenge(auth_bytes)) => {
            node.connections.set_login(id, Login::Running { exchange, is_raw, before });
            Some(SaslAuthenticateResponse { auth_bytes, ..Default::default() }.into())
        }
        Ok(Step::Done { answer, name, token }) => {
            let expires_ms = token.as_ref().map(|token| token.expires_ms);
            let token = token.map(|ShownToken { id, .. }| id);
            log_in(node, now, fx, call, Proved { name, expires_ms, token, groups }, answer)
        }
        Ok(Step::Negotiate(token)) => {
            node.delayed.park(call.ticket, Delayed::Negotiation(call.clone()));
            fx.push(Effect::Negotiate(call.ticket, call.peer.listener.clone(), token));
            None
        }
        Ok(Step::Salt(salting)) => {
            node.connections.set_login(id, Login::Running { exchange, is_raw, before });
            fx.push(Effect::Job(Job::Salt { ticket: call.ticket, salting }));
            None
        }
        Ok(Step::Claimed(Claims { name, expires_ms, signed: None })) => {
            let proved = Proved { name, expires_ms: Some(expires_ms), token: None, groups };
            log_in(node, now, fx, call, proved, Secret::new())
        }
        Ok(Step::Claimed(Claims { name, expires_ms, signed: Some(signed) })) => {
            let waiting = DelayedToken { call: call.clone(), name, expires_ms, groups };
            node.delayed.park(call.ticket, Delayed::Token(waiting));
            fx.push(Effect::CheckToken(call.ticket, call.peer.listener.clone(), signed));
            None
        }
        Err(refused) => {
            let told = refused.sentence(mechanism, before.is_some());
            let response = refusal(ErrorCode::SASL_AUTHENTICATION_FAILED, told);
            let Refusal { name, reason, .. } = refused;
            refuse(node, now, fx, call, name, reason, Some(response).filter(|_| !is_raw));
            None
        }
    }
}

/// The password of a delegation token is salted, for somebody who has shown its id.
pub(crate) fn token_salted(node: &mut Node, fx: &mut Effects, ticket: Ticket, salted: &Secret) {
    let id = ticket.connection;
    // Whoever has gone meanwhile waits for nothing.
    let Some(Login::Running { mut exchange, is_raw, before }) = node.connections.login(id).cloned() else {
        return;
    };
    let auth_bytes = exchange.salted(salted);
    node.connections.set_login(id, Login::Running { exchange, is_raw, before });
    node.answer(fx, ticket, SaslAuthenticateResponse { auth_bytes, ..Default::default() }.into());
}

/// The system's Kerberos has looked at what a client has sent.
pub(crate) fn negotiated(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    ticket: Ticket,
    negotiated: Result<Negotiated, &'static str>,
) {
    // Whoever has gone meanwhile waits for nothing.
    let Some(Delayed::Negotiation(call)) = node.delayed.take(ticket) else { return };
    let listener = node.env.config.sasl.listeners.get(&call.peer.listener);
    let rules = listener.and_then(|listener| listener.get(&Mechanism::Gssapi)?.kerberos.as_ref());
    let named = |principal: &Str| {
        let name = rules.and_then(|rules| rules.names.apply(principal));
        name.ok_or((
            Some(principal.clone()),
            "no rule in sasl.kerberos.principal.to.local.rules matches the principal",
        ))
    };
    let name = match negotiated {
        Ok(Negotiated::Challenge(auth_bytes)) => {
            let answer = SaslAuthenticateResponse { auth_bytes, ..Default::default() };
            return node.answer(fx, ticket, answer.into());
        }
        Ok(Negotiated::Done(principal)) => named(&principal),
        Err(reason) => Err((None, reason)),
    };
    match name {
        Ok(name) => {
            let proved = Proved { name, expires_ms: None, token: None, groups: Groups::default() };
            if let Some(response) = log_in(node, now, fx, &call, proved, Secret::new()) {
                node.answer(fx, ticket, response);
            }
        }
        Err((name, reason)) => {
            let Some(Login::Running { is_raw, before, .. }) = node.connections.login(ticket.connection)
            else {
                return;
            };
            let (is_raw, renews) = (*is_raw, before.is_some());
            let told = Refusal { name: None, told: None, reason }.sentence(Mechanism::Gssapi, renews);
            let response = refusal(ErrorCode::SASL_AUTHENTICATION_FAILED, told);
            refuse(node, now, fx, &call, name, reason, Some(response).filter(|_| !is_raw));
        }
    }
}

/// The signature of a token was looked at.
pub(crate) fn token_checked(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    ticket: Ticket,
    checked: Result<(), &'static str>,
) {
    // Whoever has gone meanwhile waits for nothing.
    let Some(Delayed::Token(DelayedToken { call, name, expires_ms, groups })) = node.delayed.take(ticket)
    else {
        return;
    };
    let response = match (checked, node.connections.login(ticket.connection).cloned()) {
        (Ok(()), _) => {
            let proved = Proved { name, expires_ms: Some(expires_ms), token: None, groups };
            log_in(node, now, fx, &call, proved, Secret::new())
        }
        (Err(reason), Some(Login::Running { is_raw, before, .. })) => {
            let (exchange, auth_bytes) = Exchange::refuse_token(reason);
            node.connections.set_login(ticket.connection, Login::Running { exchange, is_raw, before });
            Some(SaslAuthenticateResponse { auth_bytes, ..Default::default() }.into())
        }
        (Err(_), _) => None,
    };
    if let Some(response) = response {
        node.answer(fx, ticket, response);
    }
}

/// A client has proved who it is, for as long as its token counts if it has one.
///
/// Kafka: `SaslServerAuthenticator.ReauthInfo.calcCompletionTimesAndReturnSessionLifetimeMs`.
fn log_in(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    Proved { name, expires_ms, token, groups }: Proved,
    auth_bytes: Secret,
) -> Option<Response> {
    let id = call.ticket.connection;
    let Some(Login::Running { exchange, before, .. }) = node.connections.login(id).cloned() else {
        return None;
    };
    let mechanism = exchange.mechanism();
    let principal = Principal::user(name.clone());
    if before.is_some() && principal != call.principal {
        let (old, new) = (&call.principal, &principal);
        let told = format!(
            "Cannot change principals during re-authentication from {}.{}: {}.{}",
            old.kind, old.name, new.kind, new.name
        );
        let response = refusal(ErrorCode::SASL_AUTHENTICATION_FAILED, told);
        refuse(
            node,
            now,
            fx,
            call,
            Some(name),
            "the principal changed during re-authentication",
            Some(response),
        );
        return None;
    }
    let listener = node.env.config.sasl.listeners.get(&call.peer.listener);
    let config = listener.and_then(|mechanisms| mechanisms.get(&mechanism));
    let allowed_ms = config.map(|config| config.max_reauth_ms).filter(|allowed_ms| *allowed_ms > 0);
    let left_ms = expires_ms.map(|expires_ms| expires_ms.saturating_sub(now.wall_ms).max(0));
    let lifetime_ms = allowed_ms.into_iter().chain(left_ms).min();
    let until = lifetime_ms.map(|lifetime_ms| now.monotonic.after_ms(lifetime_ms));
    let session_lifetime_ms = lifetime_ms.unwrap_or_default();
    let session = Session { mechanism, began: now.monotonic, until, by_token: token.is_some() };
    node.connections.log_in(id, principal, groups, session);
    if before.is_none() {
        fx.push(Effect::Admit(id, Admission::Everything));
    }
    let (host, listener) = (call.peer.host.clone(), call.peer.listener.clone());
    fx.push(Effect::Observe(Event::LoggedIn { name, mechanism, token, host, listener }));
    Some(SaslAuthenticateResponse { auth_bytes, session_lifetime_ms, ..Default::default() }.into())
}

fn refusal(error_code: ErrorCode, told: String) -> Response {
    let error_message = Some(told.into());
    let auth_bytes = Secret::new();
    SaslAuthenticateResponse { error_code, error_message, auth_bytes, session_lifetime_ms: 0 }.into()
}

/// Somebody is not let in. The answer waits: who tries passwords has to wait for it, too.
fn refuse(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    name: Option<Str>,
    reason: &'static str,
    response: Option<Response>,
) {
    let (host, listener) = (call.peer.host.clone(), call.peer.listener.clone());
    node.connections.audit.note_unless_change(call, |entry| Entry {
        principal: name.as_ref().map(|name| format!("User:{name}").into()).unwrap_or_default(),
        outcome: Outcome::Denied,
        reason: reason.into(),
        ..entry
    });
    fx.push(Effect::Observe(Event::LoginRefused { name, host, listener, reason }));
    node.connections.set_login(call.ticket.connection, Login::Refused);
    let delay_ms = node.env.config.sasl.failed_delay_ms;
    if delay_ms <= 0 {
        return on_refused(node, fx, call.ticket, response);
    }
    crate::probe::took_effect("connection.failed.authentication.delay.ms");
    node.delayed.park(call.ticket, Delayed::Refusal(response));
    node.env.timers.arm(Timer::Request(call.ticket), now.monotonic.after_ms(delay_ms));
}

/// Whoever was refused has waited for long enough. Who sends tokens without requests is told by the end of the connection.
pub(crate) fn on_refused(node: &mut Node, fx: &mut Effects, ticket: Ticket, response: Option<Response>) {
    node.connections.answer(fx, ticket, response.map_or(Ending::Silence, Ending::Response));
    node.close_connection(fx, ticket.connection, CloseReason::LoginRefused);
}
