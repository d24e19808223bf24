//! Envelope: what a broker passes on to the active controller for one of its clients (KIP-590).

use alloc::format;
use core::net::{IpAddr, Ipv4Addr};

use bytes::Bytes;
use klamm_wire::messages::{DefaultPrincipalData, EnvelopeRequest, Response};
use klamm_wire::{ErrorCode, Message, Str, frame};

use super::{row, serve};
use crate::connection::{Call, Enclosed, refused_envelope};
use crate::edge::{Client, Effects, ListenerKind, Request};
use crate::flaw::Flaw;
use crate::node::Node;
use crate::security::Principal;
use crate::security::groups::Groups;
use crate::time::Now;

const PRINCIPAL_VERSION: i16 = 0;
/// Klamm's own version, for a user with groups: the user and then each group, each behind its length. A controller that does not
/// know it refuses the request, and so never overlooks a DENY for a group.
const GROUPS_VERSION: i16 = -1;

/// Serves the request inside as if its client had connected here; the answer goes back in an envelope of its own.
pub(crate) fn handle(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    request: EnvelopeRequest,
) -> Option<Response> {
    if !node.is_active_controller() {
        return Some(refused_envelope(ErrorCode::NOT_CONTROLLER));
    }
    let Ok((header, body)) = frame::decode_request(request.request_data.0) else {
        return Some(refused_envelope(ErrorCode::INVALID_REQUEST));
    };
    let Some(row) = row(header.api_key, ListenerKind::Broker).filter(|row| row.forwards) else {
        return Some(refused_envelope(ErrorCode::INVALID_REQUEST));
    };
    if !(row.min..=row.max).contains(&header.api_version) {
        return Some(refused_envelope(ErrorCode::UNSUPPORTED_VERSION));
    }
    let principal = match request.request_principal {
        Some(principal) => decode_principal(&principal),
        // A broker that knows nothing of principals.
        None => Some((Principal::anonymous(), false, Groups::default()))
            .filter(|_| node.env.config.authorizer.is_none()),
    };
    let Some((principal, by_token, groups)) = principal else {
        return Some(refused_envelope(ErrorCode::PRINCIPAL_DESERIALIZATION_FAILURE));
    };
    let Some(host) = decode_host(&request.client_host_address) else {
        return Some(refused_envelope(ErrorCode::INVALID_REQUEST));
    };
    let mut inner = Call {
        ticket: call.ticket,
        api_key: header.api_key,
        api_version: header.api_version,
        client_id: header.client_id.clone(),
        peer: Client { kind: ListenerKind::Broker, host, ..call.peer.clone() },
        principal,
        by_token,
        groups,
        is_own: false,
    };
    let is_other = call.is_own || inner.principal != call.principal;
    if is_other && node.env.config.authorizer.is_some() && node.env.config.has_flaw(Flaw::ForwardedAsBroker) {
        (inner.principal, inner.peer.host) = (call.principal.clone(), call.peer.host.clone());
        inner.is_own = call.is_own;
    }
    let (correlation_id, api_key, api_version) = (header.correlation_id, header.api_key, header.api_version);
    node.connections.enclose(call.ticket, Enclosed { correlation_id, api_key, api_version });
    let request = Request { header, body, batches: alloc::vec::Vec::new() };
    serve(node, now, fx, &inner, row, request)
}

/// Who a request is from, as envelopes carry it: a version, and `DefaultPrincipalData`.
///
/// Kafka: `DefaultKafkaPrincipalBuilder.serialize`.
pub(crate) fn encode_principal(principal: &Principal, by_token: bool, groups: &Groups) -> Bytes {
    if !groups.principals().is_empty() {
        let mut bytes = GROUPS_VERSION.to_be_bytes().to_vec();
        for name in core::iter::once(&*principal.name).chain(groups.names()) {
            bytes.extend(u32::try_from(name.len()).expect("it is part of a request").to_be_bytes());
            bytes.extend(name.as_bytes());
        }
        return bytes.into();
    }

    let Principal { kind, name } = principal.clone();
    let data = DefaultPrincipalData { r#type: kind, name, token_authenticated: by_token };
    let data = data.to_bytes(PRINCIPAL_VERSION).expect("a principal is text");
    [&PRINCIPAL_VERSION.to_be_bytes()[..], &data[..]].concat().into()
}

/// Who it is, and whether he has logged in with a delegation token.
fn decode_principal(bytes: &Bytes) -> Option<(Principal, bool, Groups)> {
    let version = i16::from_be_bytes([*bytes.first()?, *bytes.get(1)?]);
    if version == GROUPS_VERSION {
        let (mut names, mut rest) = (alloc::vec::Vec::new(), &bytes[2..]);
        while !rest.is_empty() {
            let (length, tail) = rest.split_first_chunk()?;
            let (name, tail) = tail.split_at_checked(u32::from_be_bytes(*length) as usize)?;
            names.push(core::str::from_utf8(name).ok()?);
            rest = tail;
        }
        let (user, groups) = names.split_first()?;
        return Some((Principal::user(*user), false, groups.iter().copied().collect()));
    }

    // Later versions add tagged fields only.
    let version = Some(version).filter(|version| *version >= PRINCIPAL_VERSION)?.min(PRINCIPAL_VERSION);
    let data = DefaultPrincipalData::from_bytes(&bytes.slice(2..), version).ok()?;
    Some((Principal { kind: data.r#type, name: data.name }, data.token_authenticated, Groups::default()))
}

/// Where a request is from: the four or sixteen bytes of its address.
pub(crate) fn encode_host(host: &str) -> Bytes {
    match host.parse::<IpAddr>().map(|address| address.to_canonical()) {
        Ok(IpAddr::V4(address)) => Bytes::copy_from_slice(&address.octets()),
        Ok(IpAddr::V6(address)) => Bytes::copy_from_slice(&address.octets()),
        // Connections come from addresses.
        Err(_) => Bytes::copy_from_slice(&Ipv4Addr::UNSPECIFIED.octets()),
    }
}

fn decode_host(bytes: &Bytes) -> Option<Str> {
    let address = match bytes.len() {
        4 => IpAddr::from(<[u8; 4]>::try_from(&bytes[..]).ok()?),
        16 => IpAddr::from(<[u8; 16]>::try_from(&bytes[..]).ok()?),
        _ => return None,
    };
    Some(format!("{address}").into())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: the controller decides about the client, not about the broker that has passed its request on.
    #[test]
    fn an_envelope_says_who_asks_and_from_where() {
        for (principal, by_token) in [(Principal::anonymous(), false), (Principal::user("CN=ä:b,O=c"), true)]
        {
            let told = encode_principal(&principal, by_token, &Groups::default());
            assert_eq!(decode_principal(&told), Some((principal.clone(), by_token, Groups::default())));
            let groups = Groups::from_iter(["a,b", "ü"]);
            let told = encode_principal(&principal, false, &groups);
            assert_eq!(decode_principal(&told.slice(..told.len() - 1)), None);
            assert_eq!(decode_principal(&told), Some((principal, false, groups)));
        }
        for host in ["10.0.0.5", "2001:db8::1"] {
            assert_eq!(decode_host(&encode_host(host)).as_deref(), Some(host));
        }
        assert_eq!(decode_host(&encode_host("::ffff:10.0.0.5")).as_deref(), Some("10.0.0.5"));
    }

    #[test]
    fn what_names_nobody_is_refused() {
        for bytes in [&[][..], &[0], &[0, 0], &[0, 0, 9, b'U'], &[255, 255, 1, 1, 0, 0]] {
            assert_eq!(decode_principal(&Bytes::copy_from_slice(bytes)), None, "{bytes:?}");
        }
        assert_eq!(decode_host(&Bytes::from_static(&[1, 2, 3])), None);
    }
}
