//! Delegation tokens: made, renewed, ended and described, over connections that say who asks, and not with a token.
//!
//! Kafka: `KafkaApis`, `ControllerApis`.

use alloc::format;
use alloc::vec::Vec;

use klamm_wire::messages::describe_delegation_token_request::DescribeDelegationTokenOwner;
use klamm_wire::messages::describe_delegation_token_response::{
    DescribedDelegationToken, DescribedDelegationTokenRenewer,
};
use klamm_wire::messages::{
    CreateDelegationTokenRequest, CreateDelegationTokenResponse, DescribeDelegationTokenRequest,
    DescribeDelegationTokenResponse, ExpireDelegationTokenRequest, ExpireDelegationTokenResponse,
    RenewDelegationTokenRequest, RenewDelegationTokenResponse, Request, Response,
};
use klamm_wire::metadata_records::DelegationTokenRecord;
use klamm_wire::{ErrorCode, Str};

use crate::config::SecurityProtocol;
use crate::connection::Call;
use crate::controller::{Command, TokenCommand, is_owner_or_renewer, owner_of, token_for};
use crate::edge::Effects;
use crate::node::Node;
use crate::security::Principal;
use crate::security::acl::{Operation, ResourceType};
use crate::security::delegation::TokenKey;
use crate::time::Now;

/// Of a token that there is not.
const NO_TIME: i64 = -1;
/// First version that says who has asked, besides for whom.
const TELLS_REQUESTER: i16 = 3;

/// Whether tokens may be asked for here: a token is as good as a password, and its owner has to be known.
///
/// Kafka: `KafkaApis.allowTokenRequests`.
fn is_allowed(node: &Node, call: &Call) -> bool {
    if call.by_token {
        return false;
    }
    // The broker in this process has looked at its client.
    if node.connections.own_channel(call.ticket.connection).is_some() {
        return true;
    }
    match node.env.config.security_protocol(&call.peer.listener) {
        SecurityProtocol::Plaintext => false,
        SecurityProtocol::Ssl => call.principal != Principal::anonymous(),
        SecurityProtocol::SaslPlaintext | SecurityProtocol::SaslSsl => true,
    }
}

/// What a broker refuses itself, since the controller does not know how its client is connected.
pub(crate) fn refuse_before_forwarding(node: &Node, call: &Call, request: &Request) -> Option<Response> {
    let is_token = matches!(
        request,
        Request::CreateDelegationToken(_)
            | Request::RenewDelegationToken(_)
            | Request::ExpireDelegationToken(_)
    );
    if !is_token || is_allowed(node, call) {
        return None;
    }
    Some(refused(call, request, ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED))
}

fn refused(call: &Call, request: &Request, error_code: ErrorCode) -> Response {
    let (expiry_timestamp_ms, throttle_time_ms) = (NO_TIME, 0);
    match request {
        Request::CreateDelegationToken(request) => refused_token(call, request, error_code),
        Request::RenewDelegationToken(_) => {
            RenewDelegationTokenResponse { error_code, expiry_timestamp_ms, throttle_time_ms }.into()
        }
        _ => ExpireDelegationTokenResponse { error_code, expiry_timestamp_ms, throttle_time_ms }.into(),
    }
}

/// There is no token, and for whom it would have been.
pub(super) fn refused_token(
    call: &Call,
    request: &CreateDelegationTokenRequest,
    error_code: ErrorCode,
) -> Response {
    CreateDelegationTokenResponse {
        error_code,
        issue_timestamp_ms: NO_TIME,
        expiry_timestamp_ms: NO_TIME,
        max_timestamp_ms: NO_TIME,
        ..token_for(&call.principal, request, call.api_version >= TELLS_REQUESTER)
    }
    .into()
}

/// Parks the request until the token is committed.
pub(crate) fn create(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    request: CreateDelegationTokenRequest,
) -> Option<Response> {
    if request.renewers.iter().any(|renewer| *renewer.principal_type != *Principal::USER) {
        return Some(refused_token(call, &request, ErrorCode::INVALID_PRINCIPAL_TYPE));
    }
    let change = format!("Created a delegation token for {}", owner_of(&call.principal, &request));
    let command = TokenCommand::Create(request.clone(), call.api_version >= TELLS_REQUESTER);
    submit(node, now, fx, call, command, request.into(), &change)
}

/// Parks the request until it is committed that the token lasts longer.
pub(crate) fn renew(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    request: RenewDelegationTokenRequest,
) -> Option<Response> {
    let change = "Renewed a delegation token";
    submit(node, now, fx, call, TokenCommand::Renew(request.clone()), request.into(), change)
}

/// Parks the request until it is committed that the token ends sooner.
pub(crate) fn expire(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    request: ExpireDelegationTokenRequest,
) -> Option<Response> {
    let change = "Expired a delegation token";
    submit(node, now, fx, call, TokenCommand::Expire(request.clone()), request.into(), change)
}

fn submit(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    command: TokenCommand,
    request: Request,
    change: &str,
) -> Option<Response> {
    if !is_allowed(node, call) {
        return Some(refused(call, &request, ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED));
    }
    let command = Command::ChangeTokens(call.principal.clone(), command);
    match node.submit_controller(now, fx, Some(call.ticket), command) {
        Ok(()) => {
            Node::tell_change(fx, call, &[change.into()]);
            None
        }
        Err(code) => Some(refused(call, &request, code)),
    }
}

/// Answers from the committed image: whose tokens are asked for, as far as who asks owns them, requested them, may renew them, or
/// has a right to see them.
///
/// Kafka: `DelegationTokenManager.filterToken`.
pub(crate) fn describe(
    node: &mut Node,
    _: Now,
    _: &mut Effects,
    call: &Call,
    request: DescribeDelegationTokenRequest,
) -> Option<Response> {
    let refused =
        |error_code| Some(DescribeDelegationTokenResponse { error_code, ..Default::default() }.into());
    if !is_allowed(node, call) {
        return refused(ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED);
    }
    let Some(key) = node.env.config.delegation.key.clone() else {
        return refused(ErrorCode::DELEGATION_TOKEN_AUTH_DISABLED);
    };
    let owner = |owner: DescribeDelegationTokenOwner| Principal {
        kind: owner.principal_type,
        name: owner.principal_name,
    };
    let owners: Option<Vec<Principal>> = request.owners.map(|owners| owners.into_iter().map(owner).collect());
    let image = node.env.image.clone();
    let mut tokens = Vec::new();
    for token in image.tokens() {
        // Unlike renewing, describing includes the requester. Kafka: `TokenInformation.ownerOrRenewer`.
        let is_party = |principal: &Principal| {
            is_owner_or_renewer(token, principal) || *token.requester == *format!("{principal}")
        };
        let is_shown = owners.as_ref().is_none_or(|owners| owners.iter().any(is_party))
            && (is_party(&call.principal)
                || node.sees(call, Operation::Describe, ResourceType::DelegationToken, &token.token_id)
                || node.sees(call, Operation::DescribeTokens, ResourceType::User, &token.owner));
        if is_shown {
            tokens.push(described(&key, token, call.api_version));
        }
    }
    Some(DescribeDelegationTokenResponse { tokens, ..Default::default() }.into())
}

fn described(key: &TokenKey, token: &DelegationTokenRecord, version: i16) -> DescribedDelegationToken {
    let parts = |text: &Str| {
        let principal = Principal::parse(text).unwrap_or_else(|| Principal::user(text.clone()));
        (principal.kind, principal.name)
    };
    let (principal_type, principal_name) = parts(&token.owner);
    let requester = if version >= TELLS_REQUESTER { parts(&token.requester) } else { Default::default() };
    let renewer = |renewer: &Str| {
        let (principal_type, principal_name) = parts(renewer);
        DescribedDelegationTokenRenewer { principal_type, principal_name }
    };
    DescribedDelegationToken {
        principal_type,
        principal_name,
        token_requester_principal_type: requester.0,
        token_requester_principal_name: requester.1,
        issue_timestamp: token.issue_timestamp,
        expiry_timestamp: token.expiration_timestamp,
        max_timestamp: token.max_timestamp,
        token_id: token.token_id.clone(),
        hmac: key.sign(&token.token_id),
        renewers: token.renewers.iter().map(renewer).collect(),
    }
}
