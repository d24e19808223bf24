//! The server's side of SCRAM.

use alloc::boxed::Box;
use alloc::format;

use klamm_wire::{Secret, Str};

use super::super::server::{Refusal, ShownToken, Step, Users};
use super::messages::{ClientFinal, ClientFirst, ServerFirst, server_final};
use super::{Credential, ITERATIONS, ITERATIONS_DEFAULT, Salting, Scram, xor};
use crate::security::delegation::LiveToken;

/// | state | what comes | then |
/// |---|---|---|
/// | Begins | the client's name and a nonce | Proves, with the salt |
/// | Begins | the same, with the id of a delegation token | Salts |
/// | Salts | what has become of the token's password | Proves, with the salt |
/// | Proves | the client's proof | it is in, and gets the server's proof |
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Server {
    /// With what the server adds to the client's nonce.
    Begins(Str),
    /// What is kept of a token's password is made when somebody comes with it.
    Salts(Box<(ClientFirst, Str)>),
    /// With what both have said, and what is kept of the password.
    Proves(Box<(ClientFirst, ServerFirst, Credential)>),
}

impl Server {
    /// Takes the client's next message.
    pub(in crate::security::sasl) fn take(
        &mut self,
        scram: Scram,
        token: &[u8],
        users: &dyn Users,
    ) -> Result<Step, Refusal> {
        match self {
            Self::Begins(nonce) => {
                let nonce = nonce.clone();
                let first = ClientFirst::parse(token).map_err(Refusal::new)?;
                self.begin(scram, first, nonce, users)
            }
            Self::Salts(_) => Err(Refusal::new("the client sent a SCRAM message out of order")),
            Self::Proves(begun) => {
                let (first, challenge, credential) = &**begun;
                let named = |reason| Refusal::new(reason).of(&first.name);
                let answer = prove(scram, token, first, challenge, credential).map_err(named)?;
                if first.by_token {
                    let LiveToken { owner, expires_ms, .. } = users.token(&first.name).map_err(named)?;
                    let token = ShownToken { id: first.name.clone(), expires_ms };
                    return Ok(Step::Done { answer, name: owner, token: Some(token) });
                }
                if users.credential(scram, &first.name).as_ref() != Some(credential) {
                    return Err(named("the user's credentials changed during authentication"));
                }
                Ok(Step::Done { answer, name: first.name.clone(), token: None })
            }
        }
    }

    fn begin(
        &mut self,
        scram: Scram,
        first: ClientFirst,
        nonce: Str,
        users: &dyn Users,
    ) -> Result<Step, Refusal> {
        let named = |reason| Refusal::new(reason).of(&first.name);
        if first.by_token {
            let LiveToken { password, .. } = users.token(&first.name).map_err(named)?;
            check_asked(&first)?;
            // It is drawn for this login, as a salt has to be.
            let salt = Secret::from(&*nonce);
            *self = Self::Salts(Box::new((first, nonce)));
            return Ok(Step::Salt(Salting { scram, password, salt }));
        }
        let credential = users.credential(scram, &first.name).ok_or(named("unknown user"))?;
        check_asked(&first)?;
        if credential.iterations < *ITERATIONS.start() {
            return Err(named("the credential's SCRAM iteration count is too low"));
        }
        Ok(Step::Challenge(self.challenge(first, &nonce, credential)))
    }

    /// What has become of the password of a token.
    pub(in crate::security::sasl) fn salted(&mut self, scram: Scram, salted: &Secret) -> Secret {
        let Self::Salts(begun) = self else { panic!("no password was to be salted") };
        let (first, nonce) = (**begun).clone();
        let credential = Credential::new(scram, salted, Secret::from(&*nonce), ITERATIONS_DEFAULT);
        self.challenge(first, &nonce, credential)
    }

    fn challenge(&mut self, first: ClientFirst, nonce: &Str, credential: Credential) -> Secret {
        let challenge = ServerFirst {
            nonce: format!("{}{nonce}", first.nonce).into(),
            salt: credential.salt.clone(),
            iterations: credential.iterations,
        };
        let answer = Secret::from(&*challenge.text());
        *self = Self::Proves(Box::new((first, challenge, credential)));
        answer
    }
}

/// Nobody gets the rights of another one.
fn check_asked(first: &ClientFirst) -> Result<(), Refusal> {
    if first.asked.as_ref().is_none_or(|asked| *asked == first.name) {
        return Ok(());
    }
    let told = "Authentication failed: Client requested an authorization id that is different from username";
    Err(Refusal::told(told.into(), "the authorization id differs from the username").of(&first.name))
}

/// The server's proof in return for the client's.
fn prove(
    scram: Scram,
    token: &[u8],
    first: &ClientFirst,
    challenge: &ServerFirst,
    credential: &Credential,
) -> Result<Secret, &'static str> {
    let last = ClientFinal::parse(token).ok_or("the final SCRAM message is malformed")?;
    if last.nonce != challenge.nonce && last.nonce.ends_with(&*challenge.nonce) {
        return Err("the client repeats its nonce, as librdkafka does before 2.6.1; Kafka 4 also rejects \
             this: upgrade the client");
    }
    if last.nonce != challenge.nonce || last.header != first.header.as_bytes() {
        return Err("the final SCRAM message does not match the first one");
    }
    let signed = format!("{},{},{}", first.bare, challenge.text(), last.without_proof);
    let signature = scram.sign(&credential.stored_key, signed.as_bytes());
    let client_key = xor(&signature, &last.proof);
    if last.proof.len() != signature.len()
        || !super::super::is_same(&scram.hash(&client_key), &credential.stored_key)
    {
        return Err("wrong password");
    }
    let proof = scram.sign(&credential.server_key, signed.as_bytes());
    Ok(Secret::from(&*server_final(&proof)))
}
