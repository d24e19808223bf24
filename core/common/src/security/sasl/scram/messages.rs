//! The four messages of SCRAM. All of them are text.
//!
//! Kafka adds a word to the first one: `tokenauth=true`, if the name is that of a delegation token.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use klamm_wire::{Secret, Str};

use crate::security::delegation::TOKEN_AUTH;

/// Why a message is none, in words.
pub(super) type Malformed = &'static str;

/// The client says who it is: `n,,n=NAME,r=NONCE`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ClientFirst {
    /// Up to the second comma: whether the client could bind channels, and whose rights it wants.
    pub(super) header: Str,
    /// Whose rights, if it says so.
    pub(super) asked: Option<Str>,
    /// The rest.
    pub(super) bare: Str,
    pub(super) name: Str,
    pub(super) nonce: Str,
    /// The name is that of a delegation token.
    pub(super) by_token: bool,
}

/// The server says how the password was salted: `r=NONCES,s=SALT,i=ITERATIONS`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ServerFirst {
    pub(super) nonce: Str,
    pub(super) salt: Secret,
    pub(super) iterations: u32,
}

/// The client proves that it knows the password: `c=HEADER,r=NONCES,p=PROOF`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ClientFinal {
    pub(super) header: Vec<u8>,
    pub(super) nonce: Str,
    pub(super) proof: Vec<u8>,
    /// What stands before the proof.
    pub(super) without_proof: Str,
}

impl ClientFirst {
    pub(super) fn new(name: &str, by_token: bool, nonce: &Str) -> Self {
        let word = if by_token { format!(",{TOKEN_AUTH}=true") } else { String::new() };
        let bare = format!("n={},r={nonce}{word}", escape(name)).into();
        Self { header: "n,,".into(), asked: None, bare, name: name.into(), nonce: nonce.clone(), by_token }
    }

    pub(super) fn text(&self) -> String {
        format!("{}{}", self.header, self.bare)
    }

    pub(super) fn parse(message: &[u8]) -> Result<Self, Malformed> {
        const WRONG: Malformed = "the first SCRAM message is malformed";
        let text = core::str::from_utf8(message).map_err(|_| WRONG)?;
        let (binding, rest) = text.split_once(',').ok_or(WRONG)?;
        let (asked, bare) = rest.split_once(',').ok_or(WRONG)?;
        // `y`: the client could, and has seen that the server does not.
        if !matches!(binding, "n" | "y") {
            return Err("the client requires channel binding, which is not supported");
        }
        let asked = match asked {
            "" => None,
            asked => Some(asked.strip_prefix("a=").and_then(unescape).ok_or(WRONG)?),
        };
        let mut parts = bare.split(',');
        let name = parts.next().and_then(|part| part.strip_prefix("n=")).and_then(unescape).ok_or(WRONG)?;
        let nonce = nonce_of(parts.next()).ok_or(WRONG)?;
        // Whatever else stands there is for others.
        let says_token = |part: &str| {
            let word = part.split_once('=').filter(|(name, _)| *name == TOKEN_AUTH);
            word.is_some_and(|(_, value)| value.eq_ignore_ascii_case("true"))
        };
        let by_token = parts.any(says_token);
        if name.is_empty() {
            return Err("the username is empty");
        }
        let header = text[..text.len() - bare.len()].into();
        Ok(Self { header, asked, bare: bare.into(), name, nonce, by_token })
    }
}

impl ServerFirst {
    pub(super) fn text(&self) -> String {
        format!("r={},s={},i={}", self.nonce, STANDARD.encode(&**self.salt), self.iterations)
    }

    pub(super) fn parse(message: &[u8]) -> Option<Self> {
        let mut parts = core::str::from_utf8(message).ok()?.split(',');
        let nonce = nonce_of(parts.next())?;
        let salt = decode(parts.next()?.strip_prefix("s=")?)?;
        let iterations = parts.next()?.strip_prefix("i=")?.parse().ok()?;
        Some(Self { nonce, salt: Secret(salt.into()), iterations })
    }
}

impl ClientFinal {
    /// What is signed of it.
    pub(super) fn without_proof(header: &str, nonce: &str) -> String {
        format!("c={},r={nonce}", STANDARD.encode(header))
    }

    pub(super) fn text(without_proof: &str, proof: &[u8]) -> String {
        format!("{without_proof},p={}", STANDARD.encode(proof))
    }

    pub(super) fn parse(message: &[u8]) -> Option<Self> {
        let text = core::str::from_utf8(message).ok()?;
        let (without_proof, proof) = text.rsplit_once(",p=")?;
        let mut parts = without_proof.split(',');
        let header = decode(parts.next()?.strip_prefix("c=")?)?;
        let nonce = nonce_of(parts.next())?;
        Some(Self { header, nonce, proof: decode(proof)?, without_proof: without_proof.into() })
    }
}

/// The server proves that it knows the user: `v=SIGNATURE`.
pub(super) fn server_final(signature: &[u8]) -> String {
    format!("v={}", STANDARD.encode(signature))
}

/// The signature, or what the server says is wrong.
pub(super) fn parse_server_final(message: &[u8]) -> Result<Vec<u8>, Option<Str>> {
    let text = core::str::from_utf8(message).map_err(|_| None)?;
    let first = text.split(',').next().unwrap_or_default();
    if let Some(error) = first.strip_prefix("e=") {
        return Err(Some(error.into()));
    }
    first.strip_prefix("v=").and_then(decode).ok_or(None)
}

fn nonce_of(part: Option<&str>) -> Option<Str> {
    let nonce = part?.strip_prefix("r=")?;
    let is_printable = !nonce.is_empty() && nonce.bytes().all(|byte| byte.is_ascii_graphic());
    is_printable.then(|| nonce.into())
}

fn decode(text: &str) -> Option<Vec<u8>> {
    STANDARD.decode(text).ok()
}

/// Commas end names, and this sign begins what stands for them.
fn escape(name: &str) -> String {
    name.replace('=', "=3D").replace(',', "=2C")
}

fn unescape(text: &str) -> Option<Str> {
    let mut parts = text.split('=');
    let mut name = String::from(parts.next()?);
    for part in parts {
        let (sign, rest) = part.split_at_checked(2)?;
        name.push(match sign {
            "2C" | "2c" => ',',
            "3D" | "3d" => '=',
            _ => return None,
        });
        name.push_str(rest);
    }
    Some(name.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: any name arrives as it is. Source: RFC 5802, section 5.1.
    #[test]
    fn names_may_have_commas() {
        for name in ["user", "a,b=c", "=2C", "größer", ",,=="] {
            for by_token in [false, true] {
                let first = ClientFirst::new(name, by_token, &"abc".into());
                assert_eq!(ClientFirst::parse(first.text().as_bytes()), Ok(first));
            }
        }
        assert_eq!(unescape("a=2"), None);
        assert_eq!(unescape("a=41"), None);
    }

    /// Goal: what is no message is told, whatever it is.
    #[test]
    fn what_is_no_message_is_refused() {
        for text in [
            "",
            "n,,",
            "n,,n=a",
            "n,,n=a,r=",
            "n,,r=x,n=a",
            "p=tls-unique,,n=a,r=x",
            "n,b=c,n=a,r=x",
            "n,,m=must,n=a,r=x",
            "n,,n=,r=x",
            "n,,n=a,r=x y",
        ] {
            assert!(ClientFirst::parse(text.as_bytes()).is_err(), "{text}");
        }
        for text in ["", "c=biws", "c=biws,r=x", "c=!,r=x,p=AA==", "r=x,c=biws,p=AA==", "c=biws,r=x,p=A"] {
            assert_eq!(ClientFinal::parse(text.as_bytes()), None, "{text}");
        }
        for text in ["", "r=x", "r=x,s=AA==", "r=x,s=AA==,i=-1", "r=x,s=A,i=1"] {
            assert_eq!(ServerFirst::parse(text.as_bytes()), None, "{text}");
        }
    }
}
