//! EXP: delegation tokens, SASL sessions and idle connections last as long as their settings say.

use bytes::Bytes;
use klamm_core::edge::{CloseReason, ConnId};
use klamm_core::event::Event;
use klamm_core::probe::{reached, took_effect};
use klamm_core::sorted::{SortedMap, SortedSet};
use klamm_wire::messages::{CreateDelegationTokenRequest, CreateDelegationTokenResponse};
use klamm_wire::metadata_records::MetadataRecord;
use klamm_wire::{Secret, Str};

use super::context::{About, Context};
use super::log::Batch;
use super::requests::Connections;
use crate::checkers::Check;

/// The delegation tokens of a cluster.
#[derive(Clone, Debug, Default)]
pub(super) struct Tokens {
    /// The earliest expiry that any record has given a token.
    expiry_ms: SortedMap<Str, i64>,
    /// Tokens that clients have received.
    issued: Vec<(Secret, Str)>,
    /// Tokens for which a client has sent ExpireDelegationToken.
    revoked: SortedSet<Str>,
}

impl Tokens {
    pub(super) fn revoke(&mut self, hmac: &Secret) {
        self.revoked.extend(self.issued.iter().filter(|(it, _)| it == hmac).map(|(_, id)| id.clone()));
    }
}

/// A client receives a new token.
pub(super) fn token_created(
    cx: &mut Context<'_>,
    request: &CreateDelegationTokenRequest,
    token: &CreateDelegationTokenResponse,
) {
    cx.cluster.tokens.issued.push((token.hmac.clone(), token.token_id.clone()));
    let config = &cx.config.delegation;
    let requested_ms = Some(request.max_lifetime_ms).filter(|ms| *ms > 0).unwrap_or(i64::MAX);
    let lifetime_ms = requested_ms.min(config.lifetime_ms);
    reached("delegation.token.max.lifetime.ms", lifetime_ms < requested_ms);
    reached("delegation.token.expiry.time.ms", config.expiry_ms < lifetime_ms);
    let expected = (lifetime_ms.min(config.expiry_ms), lifetime_ms);
    let issued_ms = token.issue_timestamp_ms;
    let given = (token.expiry_timestamp_ms - issued_ms, token.max_timestamp_ms - issued_ms);
    if given != expected {
        let sentence = format!(
            "returned a delegation token that expires after {} ms and lasts at most {} ms, instead of {} ms and {} ms",
            given.0, given.1, expected.0, expected.1
        );
        cx.raise(Check::Exp, About::Metadata, sentence);
    }
}

/// A node appends to its metadata log, as the active controller or as a follower.
pub(super) fn metadata_appended(cx: &mut Context<'_>, is_controller: bool, data: &[Bytes]) {
    if !is_controller || cx.config.delegation.key.is_none() {
        return;
    }
    let Some(batch) = Batch::written(data, true).filter(|batch| !batch.is_marker()) else { return };
    for value in batch.records.iter().filter_map(|record| record.value.as_ref()) {
        let tokens = &mut cx.cluster.tokens;
        match MetadataRecord::decode_framed(value) {
            Ok(MetadataRecord::DelegationToken(token)) => {
                let expiry_ms = tokens.expiry_ms.entry(token.token_id).or_insert(i64::MAX);
                *expiry_ms = token.expiration_timestamp.min(*expiry_ms);
            }
            Ok(MetadataRecord::RemoveDelegationToken(token)) if !tokens.revoked.contains(&token.token_id) => {
                let left_ms = tokens.expiry_ms.get(&token.token_id).map_or(0, |ms| ms - cx.now.wall_ms);
                if left_ms > 0 {
                    let sentence = format!("removed a delegation token {left_ms} ms before its expiry");
                    cx.raise(Check::Exp, About::Metadata, sentence);
                }
            }
            _ => {}
        }
    }
}

/// How long the session of a client that has just authenticated has to be; `None` if a token may end it sooner.
pub(super) fn login_limit_ms(cx: &Context<'_>, event: &Event) -> Option<i64> {
    let Event::LoggedIn { mechanism, token: None, listener, .. } = event else { return None };
    Some(cx.config.sasl.listeners.get(listener)?.get(mechanism)?.max_reauth_ms.max(0))
}

/// A client is told the lifetime of its session.
pub(super) fn authenticated(cx: &mut Context<'_>, limit_ms: i64, lifetime_ms: i64) {
    if lifetime_ms != limit_ms {
        let sentence = format!(
            "granted a SASL session of {lifetime_ms} ms, but connections.max.reauth.ms is {limit_ms}"
        );
        cx.raise(Check::Exp, About::Node, sentence);
    }
}

/// The node closes a connection.
pub(super) fn closed_by_node(
    cx: &mut Context<'_>,
    connections: &Connections,
    id: ConnId,
    reason: CloseReason,
) {
    let Some(connection) = connections.get(id) else { return };
    let (key, (since, limit_ms)) = match (reason, connection.session) {
        (CloseReason::Idle, _) => {
            ("connections.max.idle.ms", (connection.last_request, cx.config.connections_max_idle_ms))
        }
        (CloseReason::LoginEnded, Some(session)) => ("connections.max.reauth.ms", session),
        _ => return,
    };
    let elapsed_ms = cx.now.ms_since(since);
    if elapsed_ms >= limit_ms {
        return took_effect(key);
    }
    let sentence = format!("closed connection {} by {key} after {elapsed_ms} of {limit_ms} ms", id.0);
    cx.raise(Check::Exp, About::Node, sentence);
}
