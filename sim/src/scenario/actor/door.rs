//! Where one has to log in: on each connection, before anything else is said there.

use klamm_core::Rng;
use klamm_core::security::sasl::{
    AUTHENTICATE_VERSION, Credentials, HANDSHAKE_VERSION, Login, Mechanism, Next, Scram, draw_nonce,
};
use klamm_core::sorted::SortedMap;
use klamm_wire::frame::RequestHeader;
use klamm_wire::messages::Request;
use klamm_wire::{ApiKey, Secret, Str};

use crate::clients::guest::password_of;
use crate::clients::salted::with_salted;
use crate::clients::{ClientEffect, ClientInput};
use crate::network::Link;
use crate::random::Stream;

/// How everybody logs in.
pub(in super::super) const SCRAM: Scram = Scram::Sha256;

/// Logs a client in.
#[derive(Clone, Debug)]
pub(super) struct Door {
    /// `None` for who has nothing to show yet.
    credentials: Option<Credentials>,
    logins: SortedMap<Link, Login>,
    random: Stream,
}

impl Door {
    /// For a client with this number; `user` shows a password, anybody else has to be [given](Self::give) a token.
    pub(super) fn new(seed: u64, number: u64, user: Option<&str>) -> Self {
        let credentials = user.map(|user| credentials(user.into(), password_of(0), false));
        Self { credentials, logins: SortedMap::new(), random: Stream::numbered(seed, "door", number) }
    }

    /// A delegation token to show from now on.
    pub(super) fn give(&mut self, (id, password): (Str, Secret)) {
        self.credentials = Some(credentials(id, password, true));
    }

    /// What the client gets to hear of this: nothing of its login, and of a connection when it is in.
    pub(super) fn admit(&mut self, input: ClientInput, fx: &mut Vec<ClientEffect>) -> Option<ClientInput> {
        match input {
            ClientInput::Connected(link) => {
                let Some(credentials) = &self.credentials else {
                    fx.push(ClientEffect::Close(link));
                    return Some(ClientInput::Closed(link));
                };
                let login = Login::new(credentials, &draw_nonce(&mut Rng::new(self.random.bits())));
                fx.push(ask(link, login.handshake()));
                self.logins.insert(link, login);
                None
            }
            ClientInput::Response { link, body, .. } if self.logins.contains_key(&link) => {
                let (Some(login), Some(credentials)) = (self.logins.get_mut(&link), &self.credentials) else {
                    return None;
                };
                match with_salted(SCRAM, |salted| login.answered(credentials, salted, *body)) {
                    Ok(Next::Ask(request)) => {
                        fx.push(ask(link, request.into()));
                        None
                    }
                    Ok(Next::Done(_)) => {
                        self.logins.remove(&link);
                        Some(ClientInput::Connected(link))
                    }
                    Err(_) => {
                        self.logins.remove(&link);
                        fx.push(ClientEffect::Close(link));
                        Some(ClientInput::Closed(link))
                    }
                }
            }
            ClientInput::Closed(link) => {
                self.logins.remove(&link);
                Some(input)
            }
            other => Some(other),
        }
    }

    /// Connections go to where one logs in.
    pub(super) fn lead(fx: &mut [ClientEffect]) {
        for effect in fx {
            if let ClientEffect::Connect(link, node) = *effect {
                *effect = ClientEffect::ConnectGuest(link, node);
            }
        }
    }
}

fn credentials(username: Str, password: Secret, by_token: bool) -> Credentials {
    Credentials { mechanism: Mechanism::Scram(SCRAM), username, password, by_token }
}

fn ask(link: Link, body: Request) -> ClientEffect {
    let api_key = body.api_key();
    let api_version = if api_key == ApiKey::SaslHandshake { HANDSHAKE_VERSION } else { AUTHENTICATE_VERSION };
    let header = RequestHeader { api_key, api_version, correlation_id: -1, client_id: None };
    ClientEffect::Send(link, header, Box::new(body))
}
