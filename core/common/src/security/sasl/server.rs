//! The server's side of a login, whatever the mechanism.

use alloc::format;
use alloc::string::String;

use klamm_wire::{Secret, Str};

use super::scram::{Credential, Salting, Scram, Server};
use super::{Mechanism, bearer, plain};
use crate::security::delegation::LiveToken;
use crate::security::tokens::Claims;

/// Whom a server knows.
pub trait Users {
    /// Whether this is the password of a user of PLAIN.
    fn has_password(&self, name: &str, password: &[u8]) -> bool;
    /// What is kept of a user's password.
    fn credential(&self, scram: Scram, name: &str) -> Option<Credential>;
    /// The delegation token of this id, if it counts.
    ///
    /// # Errors
    /// Why it does not.
    fn token(&self, id: &str) -> Result<LiveToken, &'static str>;
    /// What a token says, if that can be believed.
    ///
    /// # Errors
    /// Why it cannot.
    fn claims(&self, token: &str) -> Result<Claims, &'static str>;
}

/// What a message of the client leads to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// The client has to answer this.
    Challenge(Secret),
    /// It has proved to be `name`.
    Done {
        /// The last message for it.
        answer: Secret,
        /// Who it is.
        name: Str,
        /// With which delegation token, if it has shown one.
        token: Option<ShownToken>,
    },
    /// Its password has to be salted before there is an answer: see [`Exchange::salted`].
    Salt(Salting),
    /// What it has sent is for the system's Kerberos, which says what follows.
    Negotiate(Secret),
    /// It has a token that says so. Its signature may have to be checked.
    Claimed(Claims),
}

/// The delegation token by which somebody is in.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ShownToken {
    /// Which one.
    pub id: Str,
    /// When it ends, in milliseconds since 1970.
    pub expires_ms: i64,
}

/// Somebody is not let in.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Refusal {
    /// Who it was said to be, as far as that was understood.
    pub name: Option<Str>,
    /// For the client; `None` for what every wrong password is told.
    pub told: Option<String>,
    /// For the operator.
    pub reason: &'static str,
}

impl Refusal {
    /// The client learns nothing but that it is not let in.
    pub(super) fn new(reason: &'static str) -> Self {
        Self { name: None, told: None, reason }
    }

    pub(super) fn told(told: String, reason: &'static str) -> Self {
        Self { name: None, told: Some(told), reason }
    }

    /// It was said to be this one.
    pub(super) fn of(self, name: &str) -> Self {
        Self { name: Some(name.into()), ..self }
    }

    /// The sentence for the client. Source: Kafka's `SaslServerAuthenticator.handleSaslToken`.
    pub fn sentence(&self, mechanism: Mechanism, renews: bool) -> String {
        let what = if renews { "re-authentication" } else { "authentication" };
        let usual = || {
            format!(
                "Authentication failed during {what} due to invalid credentials with SASL mechanism {mechanism}"
            )
        };
        self.told.clone().unwrap_or_else(usual)
    }
}

/// One login, from the choice of the mechanism on.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Exchange(State);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum State {
    /// Waits for name and password.
    Plain,
    /// Waits for the next message.
    Scram(Scram, Server),
    /// Waits for a token or, if that was not accepted for this reason, for the client to have heard of it.
    OAuthBearer(Option<&'static str>),
    /// Waits for the next message. What was said before is known to the system's Kerberos.
    Gssapi,
}

impl Exchange {
    /// `nonce` was never used before.
    pub fn new(mechanism: Mechanism, nonce: Str) -> Self {
        Self(match mechanism {
            Mechanism::Plain => State::Plain,
            Mechanism::Scram(scram) => State::Scram(scram, Server::Begins(nonce)),
            Mechanism::OAuthBearer => State::OAuthBearer(None),
            Mechanism::Gssapi => State::Gssapi,
        })
    }

    /// What the client has chosen.
    pub fn mechanism(&self) -> Mechanism {
        match &self.0 {
            State::Plain => Mechanism::Plain,
            State::Scram(scram, _) => Mechanism::Scram(*scram),
            State::OAuthBearer(_) => Mechanism::OAuthBearer,
            State::Gssapi => Mechanism::Gssapi,
        }
    }

    /// A token is not accepted; its client is told so, and has to answer.
    pub fn refuse_token(reason: &'static str) -> (Self, Secret) {
        (Self(State::OAuthBearer(Some(reason))), bearer::INVALID_TOKEN.into())
    }

    /// The password that was to be salted is. What the client has to answer.
    ///
    /// # Panics
    /// If there was none: our mistake.
    pub fn salted(&mut self, salted: &Secret) -> Secret {
        match &mut self.0 {
            State::Scram(scram, server) => server.salted(*scram, salted),
            other => panic!("{other:?} has no password to be salted"),
        }
    }

    /// Takes the client's next message. After a refusal, or once it is done, there is none.
    ///
    /// # Errors
    /// The client is not let in, for this reason.
    pub fn take(&mut self, token: &[u8], users: &dyn Users) -> Result<Step, Refusal> {
        match &mut self.0 {
            State::Plain => {
                plain::check(token, users).map(|name| Step::Done { answer: Secret::new(), name, token: None })
            }
            State::Scram(scram, server) => server.take(*scram, token, users),
            State::Gssapi => Ok(Step::Negotiate(token.into())),
            State::OAuthBearer(Some(reason)) => Err(Refusal::told(bearer::INVALID_TOKEN.into(), reason)),
            State::OAuthBearer(None) => {
                let (token, asked) = bearer::read(token).map_err(Refusal::new)?;
                let claims = match users.claims(token) {
                    Ok(claims) => claims,
                    Err(reason) => {
                        let (refused, told) = Self::refuse_token(reason);
                        *self = refused;
                        return Ok(Step::Challenge(told));
                    }
                };
                if let Some(asked) = asked.filter(|asked| **asked != *claims.name) {
                    let told = format!(
                        "Authentication failed: Client requested an authorization id ({asked}) that is different from the token's principal name ({})",
                        claims.name
                    );
                    return Err(Refusal::told(
                        told,
                        "the authorization id differs from the token's principal",
                    )
                    .of(&claims.name));
                }
                Ok(Step::Claimed(claims))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Alice;

    impl Users for Alice {
        fn has_password(&self, name: &str, password: &[u8]) -> bool {
            (name, password) == ("alice", b"wonder")
        }

        fn credential(&self, _: Scram, _: &str) -> Option<Credential> {
            None
        }

        fn token(&self, _: &str) -> Result<LiveToken, &'static str> {
            Err("there are no such tokens")
        }

        fn claims(&self, token: &str) -> Result<Claims, &'static str> {
            let claims = Claims { name: "alice".into(), expires_ms: 5, signed: None };
            if token == "good" { Ok(claims) } else { Err("the token has expired") }
        }
    }

    /// Goal: who has a bad token is told so, answers, and is refused. Source: RFC 7628, Kafka's `OAuthBearerSaslServer`.
    #[test]
    fn a_bad_token_is_refused_in_two_steps() {
        let take = |exchange: &mut Exchange, token: &str| exchange.take(token.as_bytes(), &Alice);
        let begin = || Exchange::new(Mechanism::OAuthBearer, "".into());
        assert!(matches!(take(&mut begin(), "n,,\u{1}auth=Bearer good\u{1}\u{1}"), Ok(Step::Claimed(_))));
        assert!(take(&mut begin(), "n,a=bob,\u{1}auth=Bearer good\u{1}\u{1}").is_err());
        let mut exchange = begin();
        let told = take(&mut exchange, "n,,\u{1}auth=Bearer bad\u{1}\u{1}");
        assert_eq!(told, Ok(Step::Challenge(bearer::INVALID_TOKEN.into())));
        let refused = take(&mut exchange, "\u{1}").expect_err("it had its chance");
        assert_eq!(
            (refused.told.as_deref(), refused.reason),
            (Some(bearer::INVALID_TOKEN), "the token has expired")
        );
    }

    /// Goal: PLAIN lets in who knows the password, and says to others what Kafka says. Source: `PlainSaslServer`.
    #[test]
    fn plain_takes_a_name_and_a_password() {
        let take = |token: &str| {
            Exchange::new(Mechanism::Plain, "".into())
                .take(token.as_bytes(), &Alice)
                .map_err(|refusal| refusal.sentence(Mechanism::Plain, false))
        };
        let done = Step::Done { answer: Secret::new(), name: "alice".into(), token: None };
        assert_eq!(take("\0alice\0wonder"), Ok(done.clone()));
        assert_eq!(take("alice\0alice\0wonder"), Ok(done));
        for (token, told) in [
            ("\0alice\0wonde", "Invalid username or password"),
            ("\0bob\0wonder", "Invalid username or password"),
            ("\0\0wonder", "username not specified"),
            ("\0alice\0", "password not specified"),
            ("bob\0alice\0wonder", "different from username"),
            ("alice\0wonder", "expected 3 tokens, got 2"),
            ("\0alice\0wonder\0", "expected 3 tokens, got 4"),
        ] {
            let refused = take(token).expect_err(told);
            assert!(refused.contains(told), "{refused}");
        }
    }
}
