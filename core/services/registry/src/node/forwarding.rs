//! The headers of a request that a follower passes to the leader.
//!
//! A password or token is passed on, and the leader authenticates it again. A client certificate cannot be passed on, so the
//! follower names its principal, and the leader accepts that from a principal with the permission `forward`.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use klamm_common::types::Offset;
use klamm_service::access::{Actor, ON_BEHALF_OF};
use klamm_service::http::header::EXPECT;
use klamm_service::http::{HeaderName, HeaderValue};
use klamm_service::{Caller, Principal, Proof, RequestHead, ResponseHead};

use crate::api::Response;
use crate::error::{Code, Result};
use crate::permissions::{Operation, Permissions};

/// A request with this header is not forwarded again.
const FORWARDED: HeaderName = HeaderName::from_static("klamm-forwarded");
/// The user name in Base64; empty for an anonymous caller.
const PRINCIPAL: HeaderName = HeaderName::from_static("klamm-principal");

/// In the leader's response: the offset that a follower must read before it can show the write.
const OFFSET: HeaderName = HeaderName::from_static("klamm-offset");

pub(super) fn with_offset(response: Response, offset: Offset) -> Response {
    response.header(OFFSET, offset.into())
}

pub(super) fn offset(head: &ResponseHead) -> Option<Offset> {
    head.headers.get(OFFSET)?.to_str().ok()?.parse().ok()
}

pub(super) fn is_forwarded(head: &RequestHead) -> bool {
    head.headers.contains_key(FORWARDED)
}

pub(super) fn to_leader(head: &RequestHead, url: &str, timeout: Duration) -> Result<RequestHead> {
    let invalid = |_| Code::Forwarding.because(format!("The leader's URL {url} is invalid."));
    let mut forwarded =
        head.forward_to(url).map_err(invalid)?.header(FORWARDED, HeaderValue::from_static("true"));
    forwarded.timeout = timeout;
    forwarded.headers.remove(EXPECT);
    forwarded.headers.remove(PRINCIPAL);
    if !matches!(head.caller.proof, Some(Proof::Password(..) | Proof::Token(_))) {
        let name = STANDARD.encode(head.caller.principal.as_ref().map_or("", |principal| &principal.name));
        forwarded.headers.insert(PRINCIPAL, HeaderValue::try_from(name).expect("Base64 is ASCII"));
    }
    forwarded.forward_as(&head.caller);
    Ok(forwarded)
}

/// Replaces the caller by the one that a follower or another service has named.
pub(super) fn restore_caller(head: &mut RequestHead, permissions: &Permissions) -> Result<()> {
    let name = match (head.headers.get(PRINCIPAL), head.headers.get(ON_BEHALF_OF)) {
        (Some(value), _) => STANDARD.decode(value).ok().and_then(|bytes| String::from_utf8(bytes).ok()),
        (None, Some(value)) => Actor::decode(value.as_bytes()).map(|actor| actor.name.to_string()),
        (None, None) => return Ok(()),
    };
    let name = name.ok_or_else(|| Code::BadRequest.because("The header Klamm-Principal is invalid."))?;
    let principal = (!name.is_empty()).then(|| Principal::user(name));
    if principal == head.caller.principal {
        return Ok(());
    }
    if !permissions.allows(&head.caller, Operation::Forward, "") {
        let sender = head.caller.principal.clone().unwrap_or_else(Principal::anonymous);
        return Err(Code::Forbidden.because(format!("{sender} lacks the permission 'forward'.")));
    }
    head.caller = Caller::default();
    head.caller.principal = principal;
    Ok(())
}

#[cfg(test)]
mod tests {
    use klamm_service::http::Method;

    use super::*;

    #[test]
    fn only_a_trusted_instance_can_name_another_principal() {
        let rules = r#"[{"principal": "User:CN=registry", "operations": ["forward"], "prefix": ""},
                        {"principal": "User:CN=admin", "operations": ["all"], "prefix": ""}]"#;
        let permissions = Permissions::parse(rules).unwrap();
        let mut head = RequestHead::new(Method::DELETE, "/subjects/s".parse().unwrap());
        (head.caller.principal, head.caller.proof) =
            (Some(Principal::user("CN=Zoë")), Some(Proof::Certificate));
        let received_from = |sender: &str| {
            let mut forwarded = to_leader(&head, "https://leader:8081", Duration::ZERO).unwrap();
            forwarded.caller.principal = Some(Principal::user(sender));
            restore_caller(&mut forwarded, &permissions).map(|()| forwarded.caller.principal)
        };
        assert_eq!(received_from("CN=registry"), Ok(head.caller.principal.clone()));
        assert_eq!(received_from("CN=admin").unwrap_err().code, Code::Forbidden);
    }
}
