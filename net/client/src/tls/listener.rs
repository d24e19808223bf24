//! TLS of a node: what its listeners accept with, and what it reaches other nodes with.

use std::sync::{Arc, Mutex, RwLock};

use klamm_common::config::{ClientAuth, ConfigError, StoreTexts, TlsSettings};
use klamm_wire::Str;
use rustls::ServerConfig;

use super::exchange::{self, Peers};
use super::explain::Side;
use super::handshake::{self, Failed, Places};
use super::identities::{Identities, ServerIdentities};
use super::stream::Secured;
use super::verify::{Clients, Servers, Trust};
use super::{ClientTls, Described, describe, provider, trust, versions, wrong};
use crate::platform::Platform;
use crate::said::Said;

/// What one listener speaks TLS with, in both directions. Certificates can be exchanged while it runs.
#[derive(Debug)]
pub struct ListenerTls {
    /// As it was started.
    settings: TlsSettings,
    said: Said,
    now: RwLock<Arc<Opened>>,
    /// The newest change that is not applied yet.
    wanted: Mutex<Option<StoreTexts>>,
    /// Held while a change is applied, so that an older one cannot finish last.
    exchanging: Mutex<()>,
    /// The application protocols that it offers.
    alpn: Vec<Vec<u8>>,
}

/// The stores of a listener, ready for use.
#[derive(Debug)]
pub(super) struct Opened {
    pub(super) settings: TlsSettings,
    pub(super) identities: Option<Identities>,
    pub(super) trust: Arc<Trust>,
    /// `None` for the listener of another node, which this one only connects to.
    pub(super) accepts: Option<Arc<ServerConfig>>,
    connects: ClientTls,
}

impl ListenerTls {
    /// Opens the stores.
    pub fn open(settings: &TlsSettings) -> Result<Self, ConfigError> {
        Ok(Self {
            settings: settings.clone(),
            said: Said::default(),
            wanted: Mutex::default(),
            exchanging: Mutex::default(),
            alpn: Vec::new(),
            now: RwLock::new(Arc::new(Opened::open(settings)?)),
        })
    }

    /// Offers these application protocols to clients, the preferred one first (RFC 7301).
    #[must_use]
    pub fn with_alpn(self, protocols: &[&str]) -> Self {
        Self { alpn: protocols.iter().map(|protocol| protocol.as_bytes().to_vec()).collect(), ..self }
    }

    /// Notes a change that was validated, and that the controller has stored. [`exchange`](Self::exchange) applies it.
    pub fn want(&self, changes: StoreTexts) {
        *self.wanted.lock().expect("no holder of this lock panics") = Some(changes);
    }

    /// Opens the stores of the newest change. Open connections are not affected. If the stores cannot be opened any more, the old
    /// ones stay in use, and the log says why.
    pub fn exchange(&self, listener: &str, now_ms: i64) {
        let _turn = self.exchanging.lock().expect("no holder of this lock panics");
        let Some(changes) = self.wanted.lock().expect("no holder of this lock panics").take() else { return };
        match self.open_changed(&changes) {
            Ok(opened) => {
                tell_end(opened.own().as_ref(), listener, now_ms);
                *self.now.write().expect("no holder of this lock panics") = Arc::new(opened);
                tracing::info!(listener, "reloaded the keystore and the truststore");
            }
            Err(error) => {
                tracing::error!(listener, %error, "cannot reload the keystore and the truststore; the old ones stay in use");
            }
        }
    }

    /// Validates changed stores without using them.
    ///
    /// # Errors
    /// The stores cannot be opened, or clients and peers that have the old ones could not connect any more.
    pub fn check_change(&self, changes: &StoreTexts, peers: Peers) -> Result<(), ConfigError> {
        exchange::check(&self.now(), &self.open_changed(changes)?, peers)
    }

    /// Runs a handshake in memory between a client and a server that both have these stores. Without a host, no name is checked.
    ///
    /// # Errors
    /// Why the handshake fails.
    pub fn handshake_with_itself(&self, host: Option<&str>) -> Result<(), String> {
        let opened = self.now();
        opened.handshake(&opened, host)
    }

    fn open_changed(&self, changes: &StoreTexts) -> Result<Opened, ConfigError> {
        let opened = Opened::open(&self.settings.exchanged(changes).map_err(|mut errors| errors.remove(0))?)?;
        match (self.settings.keystore.is_some(), opened.identities.is_some()) {
            (true, false) => Err(wrong("ssl.keystore.location", "cannot be removed from a listener")),
            (false, true) => {
                Err(wrong("ssl.keystore.location", "cannot be added to a listener that started without one"))
            }
            _ => Ok(opened),
        }
    }

    /// This node's certificate.
    pub fn own(&self) -> Option<Described> {
        self.now().own()
    }

    fn now(&self) -> Arc<Opened> {
        self.now.read().expect("no holder of this lock panics").clone()
    }

    /// The client's side.
    pub fn connects(&self) -> ClientTls {
        self.now().connects.clone()
    }

    /// Whether clients can come in.
    pub fn accepts(&self) -> bool {
        self.now().accepts.is_some()
    }

    /// Turns a connection that has come in into one over TLS, and says whose certificate the client has shown. `None` if there is
    /// nobody to talk to; the log says why.
    pub async fn accept<P: Platform>(
        &self,
        platform: &P,
        stream: P::Stream,
        places: &Places,
        (client, listener): (&str, &str),
    ) -> Option<(Secured<P::Stream>, Option<Str>)> {
        let mut config = self.now().accepts.clone()?;
        if !self.alpn.is_empty() {
            Arc::make_mut(&mut config).alpn_protocols.clone_from(&self.alpn);
        }
        let session = match rustls::ServerConnection::new(config) {
            Ok(session) => session.into(),
            Err(error) => {
                tracing::error!(client, listener, %error, "cannot start TLS");
                return None;
            }
        };
        let reason = match handshake::accept(platform, stream, session, places).await {
            Ok(stream) => {
                let own = stream.session.peer_certificates().and_then(|chain| chain.first());
                let name = own.and_then(|own| describe(own)).map(|own| own.subject.into());
                return Some((Secured::Tls(Box::new(stream)), name));
            }
            Err(Failed::Gone | Failed::Io(_)) => {
                tracing::debug!(client, listener, "closed by the client before the TLS handshake");
                return None;
            }
            Err(Failed::Plain) => {
                "the client does not use TLS, but this listener does: set its security.protocol \
                 to SSL, or SASL_SSL with SASL"
                    .to_owned()
            }
            Err(Failed::Slow) => "the TLS handshake timed out".to_owned(),
            Err(Failed::Tls(error)) => Side::Server.explain(&error),
        };
        if self.said.is_news(platform.now().monotonic, format!("{client}: {reason}")) {
            tracing::warn!(client, listener, %reason, "connection refused");
        }
        None
    }
}

impl Opened {
    pub(super) fn open(settings: &TlsSettings) -> Result<Self, ConfigError> {
        let trust = trust(settings)?;
        let identities = settings.keystore.as_ref().map(Identities::open).transpose()?;
        let verifier = Servers { trust: trust.clone(), checks_names: settings.checks_names };
        let connects = ClientTls::new(settings, verifier, identities.clone())?;
        let accepts = identities.clone().map(|keys| server_config(settings, &trust, keys)).transpose()?;
        Ok(Self { settings: settings.clone(), identities, trust, accepts, connects })
    }

    /// Of this node's certificates, the one that expires first.
    fn own(&self) -> Option<Described> {
        self.identities.as_ref()?.certificates().filter_map(describe).min_by_key(|own| own.not_after)
    }
}

fn server_config(
    settings: &TlsSettings,
    trust: &Trust,
    keys: Identities,
) -> Result<Arc<ServerConfig>, ConfigError> {
    let provider = provider(settings)?;
    let keys = ServerIdentities(keys, provider.cipher_suites.clone());
    let builder = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&versions(settings))
        .map_err(|error| wrong("ssl.enabled.protocols", error.to_string()))?;
    let builder = match (settings.client_auth, trust) {
        (ClientAuth::None, _) => builder.with_no_client_auth(),
        (auth, Trust::Store(anchors)) => builder
            .with_client_cert_verifier(Arc::new(Clients::new(anchors.clone(), auth == ClientAuth::Required))),
        (_, Trust::System(_)) => {
            let reason =
                "is missing, and ssl.client.auth needs a truststore with the CAs of the client certificates";
            return Err(wrong("ssl.truststore.location", reason));
        }
    };
    Ok(Arc::new(builder.with_cert_resolver(Arc::new(keys))))
}

/// Says in the log until when the certificate of a listener lasts.
pub fn tell_end(own: Option<&Described>, listener: &str, now_ms: i64) {
    const DAY: i64 = 86_400;
    /// From then on it is time to make another one.
    const SOON: i64 = 30;
    let Some(own) = own else { return };
    let (subject, days) = (&own.subject, (own.not_after - now_ms / 1000).div_euclid(DAY));
    match days {
        ..0 => {
            tracing::error!(listener, %subject, "the certificate has expired, and clients will reject it: renew it")
        }
        0..SOON => tracing::warn!(listener, %subject, days, "the certificate expires soon"),
        _ => tracing::info!(listener, %subject, days, "the certificate is valid"),
    }
}
