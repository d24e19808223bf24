//! Somebody who has to log in: with the right password or another one, and who does not always do so again when he should.

use klamm_core::Rng;
use klamm_core::security::delegation::password_of as password_of_token;
use klamm_core::security::sasl::{
    AUTHENTICATE_VERSION, Credentials, HANDSHAKE_VERSION, Login, Mechanism, Next, Scram, draw_nonce,
};
use klamm_wire::frame::RequestHeader;
use klamm_wire::messages::describe_user_scram_credentials_request::UserName;
use klamm_wire::messages::{
    CreateDelegationTokenRequest, DescribeUserScramCredentialsRequest, Request, Response,
};
use klamm_wire::{ApiKey, ErrorCode, Secret, Str};

use super::salted::with_salted;
use super::{ClientEffect, ClientInput, SimClient};
use crate::checkers::Check;
use crate::clock::{DRIFT_MAX, Time};
use crate::coverage::Point;
use crate::describe::plain;
use crate::ledger::Ledger;
use crate::network::{Link, NodeId};
use crate::random::Stream;

/// How long a guest waits for a connection or an answer.
const PATIENCE_MS: u64 = 3_000;
/// Each user has one of so many passwords.
pub(crate) const PASSWORDS: u64 = 3;

/// The name of a user.
pub(crate) fn name_of(user: usize) -> Str {
    format!("guest-{user}").into()
}

/// A password by its number.
pub(crate) fn password_of(number: u8) -> Secret {
    Secret::from(&*format!("secret-{number}"))
}

/// How a guest behaves.
#[derive(Clone, Debug)]
pub struct GuestConfig {
    /// Who he is: a number of the ledger's users.
    pub user: usize,
    /// How he proves it.
    pub scram: Scram,
    /// Milliseconds between two things that he does, at most.
    pub pause_ms_max: u64,
    /// How long delegation tokens last that he asks for; `None`: he asks for none.
    pub token_ms: Option<u64>,
}

#[derive(Clone, Debug)]
enum State {
    Away,
    Connecting,
    LoggingIn(Box<Login>, Credentials),
    /// Until then, as he was told.
    In(Option<Time>),
}

/// The guest.
#[derive(Clone, Debug)]
pub struct Guest {
    config: GuestConfig,
    brokers: Vec<NodeId>,
    state: State,
    link: Link,
    /// He logs in again before his login ends.
    renews: bool,
    /// When he has asked what is not answered yet.
    asked_at: Option<Time>,
    correlation_id: i32,
    next_at: Time,
    is_known: bool,
    ending: bool,
    is_done: bool,
    /// How much later than here the login may end where it counts.
    drift_ns: u64,
    /// Id and password of the delegation token that he has got last.
    token: Option<(Str, Secret)>,
    random: Stream,
}

impl Guest {
    /// A guest who comes at `start` and knows these brokers.
    pub fn new(seed: u64, start: Time, brokers: &[NodeId], config: GuestConfig) -> Self {
        Self {
            random: Stream::numbered(seed, "guest", config.user as u64),
            config,
            brokers: brokers.to_vec(),
            state: State::Away,
            link: 0,
            renews: true,
            asked_at: None,
            correlation_id: 0,
            next_at: start,
            is_known: false,
            ending: false,
            is_done: false,
            drift_ns: 0,
            token: None,
        }
    }

    fn pause(&mut self, now: Time) {
        self.next_at = now.after_ms(self.random.below(self.config.pause_ms_max + 1) + 1);
    }

    fn go_away(&mut self, now: Time, fx: &mut Vec<ClientEffect>) {
        if !matches!(self.state, State::Away) {
            fx.push(ClientEffect::Close(self.link));
        }
        self.leave(now);
    }

    fn leave(&mut self, now: Time) {
        (self.state, self.asked_at) = (State::Away, None);
        self.pause(now);
    }

    fn ask(&mut self, now: Time, body: Request, fx: &mut Vec<ClientEffect>) {
        let api_key = body.api_key();
        let api_version = match api_key {
            ApiKey::SaslHandshake => HANDSHAKE_VERSION,
            ApiKey::SaslAuthenticate => AUTHENTICATE_VERSION,
            ApiKey::CreateDelegationToken => 3,
            _ => 0,
        };
        self.correlation_id += 1;
        let header =
            RequestHeader { api_key, api_version, correlation_id: self.correlation_id, client_id: None };
        self.asked_at = Some(now);
        fx.push(ClientEffect::Send(self.link, header, Box::new(body)));
    }

    /// Mostly with the password that he has by now.
    fn log_in(&mut self, now: Time, ledger: &Ledger, fx: &mut Vec<ClientEffect>) {
        let other = u8::try_from(self.random.below(PASSWORDS)).expect("few");
        let is_honest = self.ending || self.random.chance(800_000);
        let number = ledger.users[self.config.user].password.filter(|_| is_honest).unwrap_or(other);
        let shown = match &self.token {
            Some(token) if !self.ending && self.random.chance(500_000) => Some(token.clone()),
            _ => None,
        };
        let by_token = shown.is_some();
        let (username, password) = shown.unwrap_or_else(|| (name_of(self.config.user), password_of(number)));
        let mechanism = Mechanism::Scram(self.config.scram);
        let credentials = Credentials { mechanism, username, password, by_token };
        let login = Login::new(&credentials, &draw_nonce(&mut Rng::new(self.random.bits())));
        let request = login.handshake();
        self.state = State::LoggingIn(Box::new(login), credentials);
        self.ask(now, request, fx);
    }

    fn on_answer(&mut self, now: Time, body: Response, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        let asked_at = self.asked_at.take();
        match &mut self.state {
            State::LoggingIn(login, credentials) => {
                // The server's last SCRAM message, which it may send only for a valid proof.
                let is_accepted = matches!(&body, Response::SaslAuthenticate(it)
                    if it.error_code.is_none() && it.auth_bytes.0.starts_with(b"v="));
                match with_salted(self.config.scram, |salted| login.answered(credentials, salted, body)) {
                    Ok(Next::Ask(request)) => self.ask(now, request.into(), fx),
                    Ok(Next::Done(lifetime_ms)) => {
                        ledger.coverage.hit(Point::GuestLoggedIn);
                        let until = (lifetime_ms > 0).then(|| now.after_ms(lifetime_ms.unsigned_abs()));
                        self.state = State::In(until);
                        self.drift_ns = lifetime_ms.unsigned_abs() * DRIFT_MAX / 1_000;
                        self.renews = self.random.chance(500_000);
                        self.pause(now);
                        if self.ending {
                            self.is_done = true;
                            ledger.users[self.config.user].is_in = true;
                            self.go_away(now, fx);
                        }
                    }
                    Err(_) if is_accepted => {
                        let sentence =
                            "was authenticated with a password that does not match the server's signature";
                        ledger.violate(Check::Auth, now, name_of(self.config.user).to_string(), sentence);
                        self.go_away(now, fx);
                    }
                    Err(_) => {
                        ledger.coverage.hit(Point::GuestRefused);
                        self.go_away(now, fx);
                    }
                }
            }
            State::In(until) => {
                if let Response::CreateDelegationToken(made) = &body
                    && made.error_code == ErrorCode::NONE
                {
                    self.token = Some((made.token_id.clone(), Secret::from(&*password_of_token(&made.hmac))));
                }
                // The node goes by its own clock.
                let ended = until.map(|until| until.after_nanos(self.drift_ns));
                let is_late = ended.is_some_and(|ended| asked_at.is_some_and(|at| at > ended));
                if is_late {
                    let sentence = "was served after the SASL session expired without re-authentication";
                    ledger.violate(Check::Auth, now, self.describe(), sentence);
                }
                self.pause(now);
            }
            State::Away | State::Connecting => {}
        }
    }

    fn act(&mut self, now: Time, ledger: &Ledger, fx: &mut Vec<ClientEffect>) {
        match &self.state {
            State::Away => {
                self.link += 1;
                self.state = State::Connecting;
                self.asked_at = Some(now);
                fx.push(ClientEffect::ConnectGuest(self.link, *self.random.pick(&self.brokers)));
            }
            State::In(until) => {
                // A second before the end, if logins last so long: nobody may try more often.
                let is_due = until.is_some_and(|until| now.after_ms(1_000) >= until && now < until);
                if self.ending || self.random.chance(500) {
                    self.go_away(now, fx);
                } else if is_due && self.renews {
                    self.log_in(now, ledger, fx);
                } else if let Some(token_ms) = self.config.token_ms.filter(|_| self.random.chance(100_000)) {
                    let max_lifetime_ms = token_ms.cast_signed();
                    let request = CreateDelegationTokenRequest { max_lifetime_ms, ..Default::default() };
                    self.ask(now, request.into(), fx);
                } else {
                    let user = UserName { name: name_of(self.config.user) };
                    self.ask(now, DescribeUserScramCredentialsRequest { users: Some(vec![user]) }.into(), fx);
                }
            }
            State::Connecting | State::LoggingIn(..) => {}
        }
    }
}

impl SimClient for Guest {
    fn handle(&mut self, now: Time, input: ClientInput, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        if !core::mem::replace(&mut self.is_known, true) {
            ledger.users[self.config.user].has_guest = true;
        }
        match input {
            ClientInput::Connected(link) if link == self.link => self.log_in(now, ledger, fx),
            ClientInput::Closed(link) if link == self.link => {
                if matches!(self.state, State::In(Some(until)) if until <= now) {
                    ledger.coverage.hit(Point::LoginEnded);
                }
                self.leave(now);
            }
            ClientInput::Response { link, correlation_id, body, .. }
                if link == self.link && correlation_id == self.correlation_id =>
            {
                self.on_answer(now, *body, ledger, fx);
            }
            _ => {}
        }
        if self.asked_at.is_some_and(|at| at.after_ms(PATIENCE_MS) <= now) {
            self.go_away(now, fx);
        }
        if self.ending && !ledger.users[self.config.user].has_porter {
            self.is_done = true;
        }
        if !self.is_done && self.asked_at.is_none() && self.next_at <= now {
            self.act(now, ledger, fx);
        }
    }

    fn next_deadline(&self) -> Option<Time> {
        match self.asked_at {
            Some(at) => Some(at.after_ms(PATIENCE_MS)),
            None => (!self.is_done).then_some(self.next_at),
        }
    }

    fn wind_down(&mut self, _: Time) {
        self.ending = true;
    }

    fn is_done(&self) -> bool {
        self.is_done
    }

    fn describe(&self) -> String {
        format!("{} {}", name_of(self.config.user), plain(&self.state))
    }

    fn clone_box(&self) -> Box<dyn SimClient> {
        Box::new(self.clone())
    }
}
