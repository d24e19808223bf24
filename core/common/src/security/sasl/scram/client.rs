//! The client's side of SCRAM.

use alloc::format;

use klamm_wire::{Secret, Str};

use super::super::client::{LoginError, SaltedPasswords};
use super::messages::{ClientFinal, ClientFirst, ServerFirst, parse_server_final};
use super::{ITERATIONS, Scram, xor};

/// More than anybody asks for: a server could keep a client busy for ever.
const ITERATIONS_MAX: u32 = 1 << 20;

/// | state | the server sends | then |
/// |---|---|---|
/// | Asks | the salt | Awaits, with the client's proof |
/// | Awaits | its own proof | the client knows whom it speaks to |
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(in crate::security::sasl) enum Client {
    Asks(ClientFirst),
    /// For this signature.
    Awaits(Secret),
}

impl Client {
    pub(in crate::security::sasl) fn new(name: &str, by_token: bool, nonce: &Str) -> (Self, Secret) {
        let first = ClientFirst::new(name, by_token, nonce);
        let token = Secret::from(&*first.text());
        (Self::Asks(first), token)
    }

    /// Takes the server's next message. The answer to it; `None` once the server has proved that it knows the user.
    pub(in crate::security::sasl) fn take(
        &mut self,
        scram: Scram,
        password: &Secret,
        salted: &mut SaltedPasswords,
        token: &[u8],
    ) -> Result<Option<Secret>, LoginError> {
        match self {
            Self::Asks(first) => {
                let challenge = ServerFirst::parse(token)
                    .filter(|challenge| challenge.nonce.starts_with(&*first.nonce))
                    .filter(|challenge| challenge.nonce.len() > first.nonce.len())
                    .ok_or(LoginError::Server("its first SCRAM message is malformed"))?;
                if !(*ITERATIONS.start()..=ITERATIONS_MAX).contains(&challenge.iterations) {
                    return Err(LoginError::Server("its SCRAM iteration count is out of range"));
                }
                let ServerFirst { nonce, salt, iterations } = &challenge;
                let salted = salted.of(scram, password, salt, *iterations);
                let without_proof = ClientFinal::without_proof(&first.header, nonce);
                let signed = format!("{},{},{without_proof}", first.bare, challenge.text());
                let client_key = scram.sign(&salted, b"Client Key");
                let signature = scram.sign(&scram.hash(&client_key), signed.as_bytes());
                let text = ClientFinal::text(&without_proof, &xor(&client_key, &signature));
                let server_key = scram.sign(&salted, b"Server Key");
                *self = Self::Awaits(Secret(scram.sign(&server_key, signed.as_bytes()).into()));
                Ok(Some(Secret::from(&*text)))
            }
            Self::Awaits(signature) => match parse_server_final(token) {
                Ok(theirs) if super::super::is_same(&theirs, signature) => Ok(None),
                Err(Some(message)) => Err(LoginError::Refused(message)),
                Ok(_) | Err(None) => Err(LoginError::Server("its SCRAM server signature is invalid")),
            },
        }
    }
}
