//! PLAIN: `authorization-id NUL name NUL password`, in one message.
//!
//! Source: RFC 4616; Kafka's `PlainSaslServer`.

use alloc::format;
use alloc::vec::Vec;

use klamm_wire::{Secret, Str};

use super::server::{Refusal, Users};

/// What a client sends.
pub(super) fn token(name: &str, password: &Secret) -> Secret {
    Secret::from(&[&[0], name.as_bytes(), &[0], &password[..]].concat()[..])
}

/// Who has sent this.
pub(super) fn check(token: &[u8], users: &dyn Users) -> Result<Str, Refusal> {
    let parts: Vec<&[u8]> = token.split(|byte| *byte == 0).collect();
    let [asked, name, password] = parts[..] else {
        let told = format!("Invalid SASL/PLAIN response: expected 3 tokens, got {}", parts.len().min(4));
        return Err(Refusal::told(told, "the PLAIN message does not have three parts"));
    };
    let refuse = |told: &str, reason| Err(Refusal::told(format!("Authentication failed: {told}"), reason));
    let Ok(name) = core::str::from_utf8(name) else {
        return refuse("Invalid username or password", "the username is not valid UTF-8");
    };
    if name.is_empty() {
        return refuse("username not specified", "the username is empty");
    }
    if password.is_empty() {
        return refuse("password not specified", "the password is empty").map_err(|refusal| refusal.of(name));
    }
    if !users.has_password(name, password) {
        let refused = refuse("Invalid username or password", "wrong username or password");
        return refused.map_err(|refusal| refusal.of(name));
    }
    if !asked.is_empty() && asked != name.as_bytes() {
        let told = "Client requested an authorization id that is different from username";
        return refuse(told, "the authorization id differs from the username")
            .map_err(|refusal| refusal.of(name));
    }
    Ok(name.into())
}
