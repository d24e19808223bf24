//! Session keys, and the signatures of requests between workers (KIP-507).

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use klamm_service::RequestHead;
use klamm_service::http::{HeaderName, HeaderValue};
use klamm_wire::Secret;
use sha2::{Sha256, Sha384, Sha512};

use crate::storage::SessionKey;

const SIGNATURE: HeaderName = HeaderName::from_static("x-connect-authorization");
const ALGORITHM: HeaderName = HeaderName::from_static("x-connect-request-signature-algorithm");

/// Why a request between workers is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rejection {
    Unsigned,
    Algorithm,
    NoKey,
    Invalid,
}

/// A new key. `nonce` makes it differ from the worker's other keys.
pub(crate) fn session_key(seed: &Secret, nonce: u64, created_ms: i64) -> SessionKey {
    let message = [nonce.to_be_bytes(), created_ms.to_be_bytes()].concat();
    let key = keyed::<Hmac<Sha512>>(seed, &message).finalize().into_bytes().to_vec();
    SessionKey { key: Secret(key.into()), algorithm: "HmacSHA256".into(), created_ms }
}

/// `algorithm` is one of [`ALGORITHMS`](crate::config::ALGORITHMS).
pub(crate) fn sign(head: RequestHead, body: &[u8], key: &SessionKey, algorithm: &str) -> RequestHead {
    let signature = match &*algorithm.to_ascii_lowercase() {
        "hmacsha384" => keyed::<Hmac<Sha384>>(&key.key, body).finalize().into_bytes().to_vec(),
        "hmacsha512" => keyed::<Hmac<Sha512>>(&key.key, body).finalize().into_bytes().to_vec(),
        _ => keyed::<Hmac<Sha256>>(&key.key, body).finalize().into_bytes().to_vec(),
    };
    let value = |text: &str| HeaderValue::from_str(text).expect("the text is ASCII");
    head.header(SIGNATURE, value(&STANDARD.encode(signature))).header(ALGORITHM, value(algorithm))
}

pub(crate) fn verify(
    head: &RequestHead,
    body: &[u8],
    key: Option<&SessionKey>,
    allowed: &[String],
) -> Result<(), Rejection> {
    let header =
        |name| head.headers.get(name).and_then(|value| value.to_str().ok()).ok_or(Rejection::Unsigned);
    let signature = STANDARD.decode(header(SIGNATURE)?).map_err(|_| Rejection::Unsigned)?;
    let algorithm = header(ALGORITHM)?;
    if !allowed.iter().any(|allowed| allowed.eq_ignore_ascii_case(algorithm)) {
        return Err(Rejection::Algorithm);
    }
    let key = &key.ok_or(Rejection::NoKey)?.key;
    let result = match &*algorithm.to_ascii_lowercase() {
        "hmacsha256" => keyed::<Hmac<Sha256>>(key, body).verify_slice(&signature),
        "hmacsha384" => keyed::<Hmac<Sha384>>(key, body).verify_slice(&signature),
        "hmacsha512" => keyed::<Hmac<Sha512>>(key, body).verify_slice(&signature),
        _ => return Err(Rejection::Algorithm),
    };
    result.map_err(|_| Rejection::Invalid)
}

fn keyed<M: Mac + KeyInit>(key: &Secret, message: &[u8]) -> M {
    <M as KeyInit>::new_from_slice(key).expect("HMAC takes keys of any length").chain_update(message)
}

#[cfg(test)]
mod tests {
    use klamm_service::http::{Method, Uri};

    use super::*;

    fn head() -> RequestHead {
        RequestHead::new(Method::POST, Uri::from_static("/"))
    }

    /// Source: RFC 4231, test case 2.
    #[test]
    fn a_signature_is_the_hmac_of_the_body() {
        let key = SessionKey { key: "Jefe".into(), algorithm: "HmacSHA256".into(), created_ms: 0 };
        let signed = sign(head(), b"what do ya want for nothing?", &key, "HmacSHA256");
        assert_eq!(signed.headers[SIGNATURE], "W9zBRr9gdU5qBCQmCJV1x1oAPwidJzmDnexYuWTsOEM=");
    }

    #[test]
    fn only_the_signed_body_with_the_current_key_is_accepted() {
        let [key, other] = [1, 2].map(|nonce| session_key(&"seed".into(), nonce, 0));
        let (signed, allowed) = (sign(head(), b"[]", &key, "HmacSHA512"), ["HmacSHA512".to_owned()]);
        assert_eq!(verify(&signed, b"[]", Some(&key), &allowed), Ok(()));
        assert_eq!(verify(&signed, b"[{}]", Some(&key), &allowed), Err(Rejection::Invalid));
        assert_eq!(verify(&signed, b"[]", Some(&other), &allowed), Err(Rejection::Invalid));
        assert_eq!(verify(&signed, b"[]", None, &allowed), Err(Rejection::NoKey));
        assert_eq!(verify(&signed, b"[]", Some(&key), &[]), Err(Rejection::Algorithm));
        assert_eq!(verify(&head(), b"[]", Some(&key), &allowed), Err(Rejection::Unsigned));
    }
}
