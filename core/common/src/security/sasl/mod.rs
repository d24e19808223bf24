//! SASL: how clients say who they are, and prove it.
//!
//! A mechanism is a machine: bytes of the other side in, bytes for it out, and in the end a name or a reason. The server's side is
//! an [`Exchange`], the client's a [`Login`], which also speaks the requests around it. Nothing here knows a connection.

mod bearer;
mod client;
mod plain;
mod scram;
mod server;

use alloc::format;
use core::fmt;

use klamm_wire::{Secret, Str};
use sha2::{Digest as _, Sha256};

use crate::rng::Rng;

#[doc(hidden)]
pub use bearer::token_in;
pub use bearer::{is_bearer_token, is_extension};
pub use client::{
    AUTHENTICATE_VERSION, Credentials, HANDSHAKE_VERSION, Login, LoginError, Next, SaltedPasswords,
    renew_after_ms,
};
pub use scram::{Credential, ITERATIONS, ITERATIONS_DEFAULT, Salting, Scram};
pub use server::{Exchange, Refusal, ShownToken, Step, Users};

/// How a client proves who it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Mechanism {
    /// With its password, which only TLS hides. RFC 4616.
    Plain,
    /// By what only those know who know the password. RFC 5802.
    Scram(Scram),
    /// With a token that somebody else has made. RFC 7628.
    OAuthBearer,
    /// With a ticket of Kerberos. RFC 4752.
    Gssapi,
}

impl Mechanism {
    /// All of them.
    pub const ALL: [Self; 5] = [
        Self::Plain,
        Self::Scram(Scram::Sha256),
        Self::Scram(Scram::Sha512),
        Self::OAuthBearer,
        Self::Gssapi,
    ];

    /// As clients name it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Plain => "PLAIN",
            Self::Scram(scram) => scram.name(),
            Self::OAuthBearer => "OAUTHBEARER",
            Self::Gssapi => "GSSAPI",
        }
    }

    /// By its name, in whatever letters: for those who write files and commands.
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|mechanism| mechanism.name().eq_ignore_ascii_case(text.trim()))
    }
}

impl fmt::Display for Mechanism {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Text that nobody can guess, and that is never drawn twice.
pub fn draw_nonce(rng: &mut Rng) -> Str {
    format!("{:016x}{:016x}{:016x}", rng.bits(), rng.bits(), rng.bits()).into()
}

/// Whether two secrets are the same. How long that takes says nothing about where they differ.
fn is_same(one: &[u8], other: &[u8]) -> bool {
    Sha256::digest(one) == Sha256::digest(other)
}

/// Whether `password` is the one that `known` holds.
pub fn is_password(known: &Secret, password: &[u8]) -> bool {
    is_same(known, password)
}
