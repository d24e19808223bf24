//! The client's side of a login: SaslHandshake names the mechanism, SaslAuthenticate carries its messages.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use klamm_wire::messages::{
    Request, Response, SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest,
};
use klamm_wire::{ErrorCode, Secret, Str};

use super::scram::{Client, Scram};
use super::{Mechanism, bearer, plain};
use crate::rng::Rng;

/// The version of SaslHandshake after which SaslAuthenticate follows.
pub const HANDSHAKE_VERSION: i16 = 1;
/// The newest version of SaslAuthenticate; from 1 on it says how long a login lasts (KIP-368).
pub const AUTHENTICATE_VERSION: i16 = 2;

/// Who logs in, and how.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Credentials {
    /// How.
    pub mechanism: Mechanism,
    /// Who.
    pub username: Str,
    /// What only that one knows; for OAUTHBEARER the token.
    pub password: Secret,
    /// The name is that of a delegation token, and the password its signature.
    pub by_token: bool,
}

/// Passwords that were salted before: that takes milliseconds, and a client has many connections.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SaltedPasswords(Vec<(Salting, Secret)>);

/// What decides what a password becomes.
type Salting = (Scram, Secret, Secret, u32);

impl SaltedPasswords {
    /// Each user has one salt for each mechanism, until its password is changed.
    const KEPT: usize = 8;

    pub(super) fn of(&mut self, scram: Scram, password: &Secret, salt: &Secret, iterations: u32) -> Secret {
        let salting = (scram, password.clone(), salt.clone(), iterations);
        if let Some((_, salted)) = self.0.iter().find(|(known, _)| *known == salting) {
            return salted.clone();
        }
        let salted = scram.salt_password(password, salt, iterations);
        if self.0.len() == Self::KEPT {
            self.0.remove(0);
        }
        self.0.push((salting, salted.clone()));
        salted
    }
}

/// Why a client is not in.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum LoginError {
    /// The server knows other mechanisms.
    Mechanism(Vec<Str>),
    /// The server does not want it in, and says this.
    Refused(Str),
    /// No SASL is spoken there.
    NoSasl,
    /// The server behaves as none that knows the user.
    Server(&'static str),
}

impl fmt::Display for LoginError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Mechanism(offered) => {
                write!(
                    f,
                    "the SASL mechanism is not enabled on the broker; set sasl.mechanism to one \
                     of: {}",
                    offered.join(", ")
                )
            }
            Self::Refused(message) if message.is_empty() => f.write_str("authentication failed"),
            Self::Refused(message) => f.write_str(message),
            Self::NoSasl => f.write_str(
                "this listener does not use SASL: use another port or another \
                     security.protocol",
            ),
            Self::Server(reason) => write!(f, "the server failed SASL authentication: {reason}"),
        }
    }
}

impl LoginError {
    /// What an answer to a request of a login says against it.
    ///
    /// # Errors
    /// The client is not in, and is not to try again with the same words.
    pub fn look_for(response: &Response) -> Result<(), Self> {
        match response {
            Response::SaslHandshake(response) => match response.error_code {
                ErrorCode::NONE => Ok(()),
                ErrorCode::UNSUPPORTED_SASL_MECHANISM => Err(Self::Mechanism(response.mechanisms.clone())),
                ErrorCode::ILLEGAL_SASL_STATE => Err(Self::NoSasl),
                code => Err(Self::Refused(format!("{code}").into())),
            },
            Response::SaslAuthenticate(response) if response.error_code != ErrorCode::NONE => {
                let code = || String::from("authentication failed").into();
                Err(Self::Refused(response.error_message.clone().unwrap_or_else(code)))
            }
            Response::SaslAuthenticate(_) => Ok(()),
            _ => Err(Self::Server("it sent an unexpected response")),
        }
    }
}

/// What follows from an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// This request.
    Ask(SaslAuthenticateRequest),
    /// The client is in, for so many milliseconds; 0 for as long as the connection lasts.
    Done(i64),
}

/// When to log in again after a login that lasts so long; `None` for one that lasts as long as its connection. Not all clients do
/// it at the same time.
///
/// Kafka: `SaslClientAuthenticator.ReauthInfo`.
pub fn renew_after_ms(lifetime_ms: i64, rng: &mut Rng) -> Option<i64> {
    let percent = 85 + i64::try_from(rng.below(10)).expect("a small number");
    (lifetime_ms > 0).then(|| lifetime_ms.saturating_mul(percent) / 100)
}

/// One login on one connection. Begins with [`Login::handshake`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Login {
    mechanism: Mechanism,
    /// `None` once it has sent all it has to say, and where nothing has to be proved to it.
    scram: Option<Client>,
    first: Secret,
}

impl Login {
    /// `nonce` was never used before.
    pub fn new(credentials: &Credentials, nonce: &Str) -> Self {
        let Credentials { mechanism, username, password, by_token } = credentials;
        match mechanism {
            Mechanism::Plain => {
                Self { mechanism: *mechanism, scram: None, first: plain::token(username, password) }
            }
            // Who shows a ticket asks the system for its words, and needs none of these.
            Mechanism::OAuthBearer | Mechanism::Gssapi => {
                Self { mechanism: *mechanism, scram: None, first: bearer::message(password) }
            }
            Mechanism::Scram(_) => {
                let (client, first) = Client::new(username, *by_token, nonce);
                Self { mechanism: *mechanism, scram: Some(client), first }
            }
        }
    }

    /// The first request.
    pub fn handshake(&self) -> Request {
        SaslHandshakeRequest { mechanism: self.mechanism.name().into() }.into()
    }

    /// The server has answered the last request.
    ///
    /// # Errors
    /// The client is not in, and is not to try again with the same words.
    pub fn answered(
        &mut self,
        credentials: &Credentials,
        salted: &mut SaltedPasswords,
        response: Response,
    ) -> Result<Next, LoginError> {
        LoginError::look_for(&response)?;
        let next = match response {
            Response::SaslAuthenticate(response) => match self.take(credentials, salted, &response)? {
                Some(next) => next,
                None => return Ok(Next::Done(response.session_lifetime_ms)),
            },
            _ => core::mem::take(&mut self.first),
        };
        Ok(Next::Ask(SaslAuthenticateRequest { auth_bytes: next }))
    }

    fn take(
        &mut self,
        credentials: &Credentials,
        salted: &mut SaltedPasswords,
        response: &SaslAuthenticateResponse,
    ) -> Result<Option<Secret>, LoginError> {
        match (&mut self.scram, self.mechanism) {
            (Some(client), Mechanism::Scram(scram)) => {
                client.take(scram, &credentials.password, salted, &response.auth_bytes)
            }
            // Whoever is not accepted is told why, and has to answer before it is refused.
            (_, Mechanism::OAuthBearer) if !response.auth_bytes.is_empty() => {
                Ok(Some(Secret::from(&b"\x01"[..])))
            }
            _ => Ok(None),
        }
    }
}
