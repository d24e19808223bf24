//! How this node logs in at others: what the driver adds to the machine that does it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fmt, io};

use klamm_core::Rng;
use klamm_core::config::{Config, SaslConfig};
use klamm_core::edge::{Address, Channel, ListenerKind};
use klamm_core::security::sasl::{Credentials, Login, Next, SaltedPasswords, draw_nonce, renew_after_ms};
use klamm_core::time::Timestamp;
use klamm_net_client::sasl::ask;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::bearer::Bearer;
use crate::frames::FrameReader;
use crate::kerberos::Kerberos;
use crate::platform::Platform;
use crate::said::Seldom;
use crate::tickets::{Failed, Tickets};
use crate::tokens::{OAuth, Tokens};

/// A login that takes longer is given up.
const PATIENCE: Duration = Duration::from_secs(10);

/// What all connections to other nodes need to log in.
#[derive(Debug, Default)]
pub struct Logins {
    sasl: SaslConfig,
    drawn: Option<Mutex<Rng>>,
    salted: Mutex<SaltedPasswords>,
    refused: Seldom,
    /// Who signs the tokens of clients.
    pub(crate) tokens: Arc<Tokens>,
    /// Where this node has its own tokens from.
    bearers: BTreeMap<ListenerKind, Bearer>,
    /// And its tickets.
    tickets: BTreeMap<ListenerKind, Tickets>,
    /// Which clients have tickets.
    pub(crate) kerberos: Arc<Kerberos>,
}

impl Logins {
    /// As a node of this configuration does it. `seed` is the node's.
    #[must_use]
    pub fn new(config: &Config, seed: u64) -> Self {
        // What the node draws is told to others, and says nothing about this.
        let rng = Rng::new(seed.rotate_left(32) ^ 0x6c6f_6769_6e73_2121);
        let OAuth { tokens, bearers } = OAuth::new(&config.sasl);
        let kerberos = Arc::new(Kerberos::new(&config.sasl));
        let sources = config.sasl.ticket_sources.iter();
        let tickets = sources.map(|(kind, source)| (*kind, Tickets::new(source.clone()))).collect();
        let (sasl, drawn) = (config.sasl.clone(), Some(Mutex::new(rng)));
        Self { sasl, drawn, tokens, bearers, tickets, kerberos, ..Self::default() }
    }

    /// Uses the keys and tokens that were fetched before the start.
    pub(crate) fn with_oauth(self, OAuth { tokens, bearers }: OAuth) -> Self {
        Self { tokens, bearers, ..self }
    }

    /// Who logs in on this channel; `None` where nobody has to.
    pub(crate) fn credentials(&self, channel: Channel) -> Option<&Credentials> {
        self.sasl.credentials(channel.purpose.listener())
    }

    fn draw<T>(&self, draw: impl FnOnce(&mut Rng) -> T) -> T {
        let rng = self.drawn.as_ref().expect("whoever has credentials draws");
        draw(&mut rng.lock().expect("no holder of this lock panics"))
    }

    /// Logs in on a connection on which nothing else is under way. Returns when to do so again.
    ///
    /// # Errors
    /// The connection is gone, or the other node does not let this one in.
    pub(crate) async fn log_in<P: Platform>(
        &self,
        platform: &P,
        credentials: &Credentials,
        at: &(Channel, Address),
        (reader, writer): (&mut (impl AsyncRead + Unpin), &mut (impl AsyncWrite + Unpin)),
        frames: &mut FrameReader,
    ) -> io::Result<Option<Timestamp>> {
        let by_token;
        let credentials = match self.bearers.get(&at.0.purpose.listener()) {
            Some(bearer) => {
                let token = bearer.token(platform).await;
                let password = token.inspect_err(|error| self.say(platform, at, "", error))?;
                by_token = Credentials { password, ..credentials.clone() };
                &by_token
            }
            None => credentials,
        };
        let patience = platform.now().monotonic.after(PATIENCE);
        let exchange = async {
            if let Some(tickets) = self.tickets.get(&at.0.purpose.listener()) {
                return match tickets.log_in(platform, &at.1.host, (reader, writer), frames).await {
                    Ok(lifetime_ms) => Ok(lifetime_ms),
                    Err(Failed::Lost(error)) => Err(error),
                    Err(Failed::Refused(reason)) => {
                        self.say(platform, at, &credentials.username, &reason);
                        Err(io::Error::new(io::ErrorKind::PermissionDenied, reason))
                    }
                };
            }
            let mut login = Login::new(credentials, &self.draw(draw_nonce));
            let mut request = login.handshake();
            loop {
                let response = ask(request, reader, writer, frames).await?;
                let next = {
                    let mut salted = self.salted.lock().expect("no holder of this lock panics");
                    login.answered(credentials, &mut salted, response)
                };
                match next {
                    Ok(Next::Ask(next)) => request = next.into(),
                    Ok(Next::Done(lifetime_ms)) => return Ok(lifetime_ms),
                    Err(error) => {
                        self.say(platform, at, &credentials.username, &error);
                        return Err(io::Error::new(io::ErrorKind::PermissionDenied, error.to_string()));
                    }
                }
            }
        };
        let lifetime_ms = tokio::select! {
            biased;
            ended = exchange => ended?,
            () = platform.sleep_until(patience) => return Err(io::ErrorKind::TimedOut.into()),
        };
        let renewal_ms = renew_after_ms(lifetime_ms, &mut self.draw(|rng| Rng::new(rng.bits())));
        Ok(renewal_ms.map(|wait_ms| platform.now().monotonic.after_ms(wait_ms)))
    }
}

impl Logins {
    fn say<P: Platform>(
        &self,
        platform: &P,
        at: &(Channel, Address),
        user: &str,
        reason: &impl fmt::Display,
    ) {
        if let Some(before) = self.refused.says(platform.now().monotonic) {
            let (node, address) = (at.0.node, &at.1);
            let what = "cannot authenticate to another node (logged once a minute)";
            tracing::error!(node, %address, user, %reason, before, "{what}");
        }
    }
}
