//! OAUTHBEARER: a token that somebody else has made says who a client is.
//!
//! Source: RFC 7628; Kafka's `OAuthBearerClientInitialResponse`, `OAuthBearerSaslServer`.

use klamm_wire::Secret;

/// Stands between the parts, and alone for "I have understood".
const SEPARATOR: char = '\u{1}';

/// What a client is told whose token is not accepted; it answers, and then it is refused.
pub(super) const INVALID_TOKEN: &str = "{\"status\":\"invalid_token\"}";

/// What a client sends.
pub(super) fn message(token: &Secret) -> Secret {
    Secret::from(&[b"n,,\x01auth=Bearer ", &token[..], b"\x01\x01"].concat()[..])
}

/// The token in what a client has sent, and whose rights it asks for if it says so.
pub(super) fn read(message: &[u8]) -> Result<(&str, Option<&str>), &'static str> {
    const MALFORMED: &str = "the OAUTHBEARER message is not of the form n,,^Aauth=Bearer TOKEN^A^A";
    let text = core::str::from_utf8(message).map_err(|_| MALFORMED)?;
    let (head, rest) = text.split_once(SEPARATOR).ok_or(MALFORMED)?;
    let asked = head.strip_prefix("n,").and_then(|head| head.strip_suffix(',')).ok_or(MALFORMED)?;
    let asked = if asked.is_empty() { None } else { Some(asked.strip_prefix("a=").ok_or(MALFORMED)?) };
    let is_name = |name: &str| {
        let plain = name.replace("=2C", "_").replace("=3D", "_");
        !plain.is_empty() && plain.is_ascii() && !plain.contains(['\0', '=', ','])
    };
    if !asked.is_none_or(is_name) {
        return Err(MALFORMED);
    }
    let mut auth = None;
    for pair in rest.strip_suffix("\u{1}\u{1}").ok_or(MALFORMED)?.split(SEPARATOR) {
        match pair.split_once('=').filter(|(key, value)| is_extension(key, value)).ok_or(MALFORMED)? {
            ("auth", value) => auth = Some(value),
            _extension => {}
        }
    }
    let (scheme, token) = auth.and_then(|auth| auth.split_once(' ')).ok_or(MALFORMED)?;
    let token = token.trim_start_matches(' ');
    if !scheme.eq_ignore_ascii_case("bearer") {
        return Err(MALFORMED);
    }
    match is_bearer_token(token) {
        true => Ok((token, asked)),
        false => {
            Err("the token is empty or has a character that RFC 6750 does not allow, such as a line break")
        }
    }
}

/// The token in a client's first message.
pub fn token_in(message: &[u8]) -> Option<&str> {
    read(message).ok().map(|(token, _)| token)
}

/// Whether a text has the syntax of a bearer token. Source: RFC 6750, section 2.1.
#[must_use]
pub fn is_bearer_token(token: &str) -> bool {
    let unpadded = token.trim_end_matches('=');
    !unpadded.is_empty()
        && unpadded.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~+/".contains(&byte))
}

/// Whether a key and a value have the syntax of a SASL extension. Source: RFC 7628, section 3.1.
#[must_use]
pub fn is_extension(key: &str, value: &str) -> bool {
    let is_value = |byte: u8| byte.is_ascii_graphic() || b" \t\r\n".contains(&byte);
    !key.is_empty()
        && key.bytes().all(|byte| byte.is_ascii_alphabetic())
        && !value.is_empty()
        && value.bytes().all(is_value)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: what Kafka's clients and librdkafka send is read, extensions included.
    #[test]
    fn a_message_has_a_token() {
        assert_eq!(read(&message(&"a.b.c".into())), Ok(("a.b.c", None)));
        assert_eq!(read(b"n,a=alice,\x01auth=bearer  t\x01trace=1\x01\x01"), Ok(("t", Some("alice"))));
        for wrong in [
            &b""[..],
            b"\x01",
            b"n,,",
            b"n,,\x01auth=Bearer \x01\x01",
            b"n,,\x01auth=Basic t\x01\x01",
            b"n,,\x01\x01",
            b"y,,\x01auth=Bearer t\x01\x01",
            b"n,,\x01auth=Bearer t",
            b"n,,\x01auth=Bearer t\n\x01\x01",
            b"n,,\x01auth=Bearer a=.b\x01\x01",
            b"n,,\x01auth=Bearer t\x01trace_id=1\x01\x01",
            b"n,a=,\x01auth=Bearer t\x01\x01",
            b"n,,\x01auth=Bearer \xff\x01\x01",
        ] {
            assert!(read(wrong).is_err(), "{wrong:?}");
        }
    }
}
