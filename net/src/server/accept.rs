//! Accepting connections.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use klamm_core::config::Config;
use klamm_core::edge::{Admission, ConnId, ListenerKind, Peer};
use tokio::sync::{mpsc, watch};

use crate::connection::{self, Terms};
use crate::metrics::Meters;
use crate::platform::Platform;
use crate::pump::Arrival;
use crate::said::Seldom;
use crate::tls::{ListenerTls, NodeTls, Places, Secured};

/// A listener's name, and whom it is for.
#[derive(Clone, Debug)]
pub(super) struct Named {
    name: klamm_wire::Str,
    pub(super) kind: ListenerKind,
    /// What its connections may send at first.
    admission: Admission,
    /// If it speaks TLS.
    tls: Option<Arc<ListenerTls>>,
    /// Its open connections.
    open: Arc<AtomicU64>,
}

impl Named {
    /// A listener of this name.
    pub(super) fn new(config: &Config, name: &klamm_wire::Str, tls: &NodeTls, meters: &Meters) -> Self {
        let is_controller = config.is_controller_listener(name);
        let kind = if is_controller { ListenerKind::Controller } else { ListenerKind::Broker };
        let admission = Admission::of(config.security_protocol(name));
        let tls = config.security_protocol(name).uses_tls().then(|| tls.get(name).cloned()).flatten();
        Self { name: name.clone(), kind, admission, tls, open: meters.listener(name) }
    }
}

/// Turns accepted connections into tasks.
pub(super) struct Acceptor {
    terms: Terms,
    inputs: mpsc::Sender<Arrival>,
    /// The next connection's name.
    ids: AtomicU64,
    /// Connections open now.
    open: AtomicUsize,
    /// Places for those who begin with TLS.
    places: Places,
    /// Says that some were refused, by either side.
    refused: Seldom,
}

/// How long to wait when the system has no file descriptor left for a connection.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// More connections than the limit may come in from other nodes of the quorum and from who administers it: clients cannot keep
/// them out.
const FOR_CONTROLLERS: usize = 64;
impl Acceptor {
    /// For connections whose requests go to `inputs`.
    pub(super) fn new(terms: Terms, inputs: mpsc::Sender<Arrival>) -> Self {
        let (open, places) = (AtomicUsize::new(0), Places::new(terms.limits.checks));
        Self { terms, inputs, ids: AtomicU64::new(1), open, places, refused: Seldom::default() }
    }

    /// Accepts until the server stops.
    pub(super) async fn run<P: Platform>(
        self: Arc<Self>,
        platform: P,
        listener: P::Listener,
        name: Named,
        mut stopped: watch::Receiver<()>,
    ) {
        loop {
            let accepted = tokio::select! {
                biased;
                _ = stopped.changed() => return,
                accepted = platform.accept(&listener) => accepted,
            };
            match accepted {
                Ok((stream, address)) => self.clone().begin(&platform, stream, address, &name),
                Err(error) => {
                    let now = platform.now().monotonic;
                    if let Some(before) = self.refused.says(now) {
                        tracing::warn!(%error, before, "cannot accept connections (logged once a minute)");
                    }
                    platform.sleep_until(now.after(ACCEPT_PAUSE)).await;
                }
            }
        }
    }

    fn begin<P: Platform>(
        self: Arc<Self>,
        platform: &P,
        stream: P::Stream,
        address: SocketAddr,
        Named { name, kind, admission, tls, open }: &Named,
    ) {
        let limit = self.terms.limits.connections;
        let reserve = if *kind == ListenerKind::Controller { FOR_CONTROLLERS } else { 0 };
        if self.open.fetch_add(1, Ordering::Relaxed) >= limit.saturating_add(reserve) {
            self.open.fetch_sub(1, Ordering::Relaxed);
            if let Some(before) = self.refused.says(platform.now().monotonic) {
                let what = "closing new connections because the connection limit is reached (logged once \
                     a minute)";
                tracing::warn!(client = %address, limit, before, "{what}");
            }
            return;
        }
        let id = ConnId(self.ids.fetch_add(1, Ordering::Relaxed));
        let host: klamm_wire::Str = address.ip().to_canonical().to_string().into();
        let peer = Peer { host, listener: name.clone(), kind: *kind };
        tracing::debug!(client = %address, connection = id.0, "connected");
        let (terms, inputs) = (self.terms.clone(), self.inputs.clone());
        let open = open.clone();
        open.fetch_add(1, Ordering::Relaxed);
        let (spawner, platform, tls, admission) = (platform, platform.clone(), tls.clone(), *admission);
        spawner.spawn(async move {
            let accepted = match tls {
                None => Some((Secured::Plain(stream), None)),
                Some(tls) => {
                    let who = (&*peer.host, &*peer.listener);
                    tls.accept(&platform, stream, &self.places, who).await
                }
            };
            if let Some((stream, certified)) = accepted {
                let peer = (peer, certified);
                connection::serve(platform, stream, id, peer, admission, terms, inputs).await;
            }
            open.fetch_sub(1, Ordering::Relaxed);
            self.open.fetch_sub(1, Ordering::Relaxed);
        });
    }
}
