//! The HTTP listeners of a host.
//!
//! **Invariant:** a listener never stops accepting. At the limit of connections, the one that has been idle longest is closed.

mod browsers;
mod connection;
mod metrics;
mod request;
mod socket;
mod websocket;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use klamm_net_client::said::Seldom;
use klamm_net_client::tls::{ListenerTls, Places, tell_end};
use klamm_net_client::{Platform as _, TokioPlatform};
use klamm_service::{RequestHead, Route};
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, watch};

use crate::authentication::Authenticator;
use crate::budget::Budget;
use crate::error::Error;
use crate::lock;
use crate::properties::invalid;
use crate::settings::{Limits, Listener, Settings};
use crate::task::Shared;
use browsers::{Guard, HostCheck};
use connection::Connection;
use metrics::Counters;
pub(crate) use request::{over_budget, rejection, too_large};

/// How long nothing is accepted when the process has no file descriptor left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// How far the shutdown has come.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phase {
    Serving,
    /// Connections close after their current requests.
    Draining,
    /// Connections close now.
    Closed,
}

async fn reached(mut phase: watch::Receiver<Phase>, wanted: Phase) {
    let _ = phase.wait_for(|phase| *phase >= wanted).await;
}

/// A listener that does not accept yet.
pub(crate) struct Bound {
    listener: TcpListener,
    pub(crate) address: SocketAddr,
    tls: Option<Arc<ListenerTls>>,
}

/// Opens the keystore and binds all listeners.
pub(crate) async fn bind(platform: &TokioPlatform, settings: &Settings) -> Result<Vec<Bound>, Error> {
    let mut tls = None;
    if settings.listeners.iter().any(|listener| listener.is_tls) {
        let protocols: &[&str] = if settings.http2 { &["h2", "http/1.1"] } else { &["http/1.1"] };
        let opened = ListenerTls::open(&settings.tls).map_err(invalid)?.with_alpn(protocols);
        tell_end(opened.own().as_ref(), "https", platform.now().wall_ms);
        tls = Some(Arc::new(opened));
    }
    let mut bound = Vec::new();
    for wanted in &settings.listeners {
        let result = platform.bind(&wanted.host, wanted.port).await;
        let (listener, address) =
            result.map_err(|error| Error::Listen(wanted.to_string(), error.to_string()))?;
        bound.push(Bound { listener, address, tls: tls.clone().filter(|_| wanted.is_tls) });
    }
    Ok(bound)
}

/// What all listeners of a host share.
pub(crate) struct Server {
    shared: Arc<Shared>,
    limits: Limits,
    http2: bool,
    tasks: usize,
    guard: Guard,
    response_headers: crate::response_headers::ResponseHeaders,
    budget: Arc<Budget>,
    authenticator: Authenticator,
    route: fn(&RequestHead, usize) -> Route,
    handshakes: Places,
    connections: Mutex<BTreeMap<u64, Arc<Connection>>>,
    /// One for each request that may be served at a time.
    slots: Arc<Semaphore>,
    /// Numbers connections and requests.
    last_id: AtomicU64,
    last_task: AtomicU64,
    counters: Mutex<Counters>,
    denials: Seldom,
    overloads: Seldom,
}

impl Server {
    pub(crate) fn new(
        shared: Arc<Shared>,
        settings: &Settings,
        advertised: Option<&Listener>,
        authenticator: Authenticator,
        route: fn(&RequestHead, usize) -> Route,
    ) -> Self {
        let limits =
            Limits { requests: settings.limits.requests.min(Semaphore::MAX_PERMITS), ..settings.limits };
        Self {
            shared,
            limits,
            http2: settings.http2,
            tasks: settings.tasks,
            guard: Guard::new(settings, advertised),
            response_headers: settings.response_headers.clone(),
            budget: Arc::new(Budget::new(limits.memory_bytes.max(limits.body_bytes))),
            authenticator,
            route,
            handshakes: Places::new(2),
            connections: Mutex::default(),
            slots: Arc::new(Semaphore::new(limits.requests)),
            last_id: AtomicU64::new(0),
            last_task: AtomicU64::new(0),
            counters: Mutex::default(),
            denials: Seldom::default(),
            overloads: Seldom::default(),
        }
    }

    /// Accepts connections until the shutdown begins.
    pub(crate) async fn accept(self: Arc<Self>, bound: Bound, phase: watch::Receiver<Phase>) {
        let host_check = match bound.tls {
            None if bound.address.ip().is_loopback() => HostCheck::All,
            None if !self.authenticator.requires_credentials() => HostCheck::Browsers,
            _ => HostCheck::None,
        };
        loop {
            let accepted = tokio::select! {
                biased;
                () = reached(phase.clone(), Phase::Draining) => return,
                accepted = self.shared.platform.accept(&bound.listener) => accepted,
            };
            let (stream, peer) = match accepted {
                Ok(accepted) => accepted,
                Err(error) => {
                    self.note_overload(&format!("cannot accept a connection: {error}"));
                    self.close_idlest();
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                    continue;
                }
            };
            let is_full = lock(&self.connections).len() >= self.limits.connections;
            if is_full && !self.close_idlest() {
                self.note_overload("all connections that server.connection.limit allows are busy");
                continue;
            }
            let (id, connection) =
                (self.next_id(), Arc::new(Connection::new(peer.ip().to_canonical(), host_check)));
            lock(&self.connections).insert(id, connection.clone());
            let (server, tls, phase) = (self.clone(), bound.tls.clone(), phase.clone());
            tokio::spawn(async move {
                connection.serve(&server, stream, tls.as_deref(), &phase).await;
                lock(&server.connections).remove(&id);
            });
            // The new connection may already have its request, which protects it from the next one.
            tokio::task::yield_now().await;
        }
    }

    /// Returns `false` if no connection is idle.
    fn close_idlest(&self) -> bool {
        let mut connections = lock(&self.connections);
        let idle = connections.iter().filter_map(|(id, connection)| Some((connection.idle_since()?, *id)));
        let idlest = idle.min().and_then(|(_, id)| connections.remove(&id));
        idlest.inspect(|connection| connection.close()).is_some()
    }

    fn next_id(&self) -> u64 {
        self.last_id.fetch_add(1, Ordering::Relaxed)
    }

    fn note_overload(&self, reason: &str) {
        if let Some(suppressed) = self.overloads.says(self.shared.platform.now().monotonic) {
            tracing::warn!(service = &*self.shared.name, reason, suppressed, "rejected an HTTP client");
        }
    }
}
