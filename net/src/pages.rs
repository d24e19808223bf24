//! Pages of others on the HTTP listener of a node: who serves them sees the node beside them, and nothing more.

use std::fmt;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;

pub use axum::Router;
use klamm_core::config::{Config, ConfigError};
use klamm_core::event::Event;
use klamm_core::node::Node;
use tokio::sync::{oneshot, watch};

use crate::metrics::Meters;
use crate::platform::{Platform, TokioPlatform};
use crate::web::Window;
pub use crate::web::{Site, serve_console};

/// Opens the stores of the HTTPS listeners, as a start would.
///
/// # Errors
/// With the setting to change.
pub fn preflight(config: &Config) -> Result<(), ConfigError> {
    config.http.tls.iter().chain(&config.http.console_tls).try_for_each(crate::tls::check)
}

/// Makes the pages of a node, once for each of its lives.
#[derive(Clone)]
pub struct Pages(Arc<dyn Fn(NodeView) -> Router + Send + Sync>);

impl fmt::Debug for Pages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Pages")
    }
}

impl Pages {
    /// Pages that `make` makes. Requests carry a [`Visitor`] and a [`Site`].
    pub fn new(make: impl Fn(NodeView) -> Router + Send + Sync + 'static) -> Self {
        Self(Arc::new(make))
    }

    pub(crate) fn beside(&self, view: NodeView) -> Router {
        (self.0)(view)
    }
}

/// Pages beside no node, for people at this machine: nobody else reaches them.
#[derive(Debug)]
pub struct LocalPages {
    platform: TokioPlatform,
    listener: <TokioPlatform as Platform>::Listener,
    /// Where they are.
    pub address: SocketAddr,
}

impl LocalPages {
    /// Takes a port of the loopback interface; the system chooses one for 0.
    ///
    /// # Errors
    /// The port is taken, or may not be.
    pub async fn bind(port: u16) -> io::Result<Self> {
        let platform = TokioPlatform::current();
        let (listener, address) = platform.bind("127.0.0.1", port).await?;
        Ok(Self { platform, listener, address })
    }

    /// Answers until `stopped` changes or is dropped. Requests carry a [`Visitor`]. Connections are as many and last as long as those
    /// to a node's own pages.
    pub async fn serve(self, pages: Router, stopped: watch::Receiver<()>) {
        crate::web::serve_alone(self.platform, &self.listener, pages, stopped).await;
    }
}

/// Who asks for a page: the other end of the connection.
#[derive(Clone, Copy, Debug)]
pub struct Visitor(pub SocketAddr);

/// The subject of the verified client certificate of a request's connection.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct CertificateSubject(pub Option<klamm_wire::Str>);

type Inspected = Pin<Box<dyn Future<Output = ()> + Send>>;
type Inspection = Box<dyn FnOnce(&Node) + Send>;

/// A node, seen from its pages.
#[derive(Clone)]
pub struct NodeView {
    ask: Arc<dyn Fn(Inspection) -> Inspected + Send + Sync>,
    meters: Arc<Meters>,
}

impl fmt::Debug for NodeView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("NodeView")
    }
}

impl NodeView {
    pub(crate) fn new<P: Platform>(window: Window<P>, meters: Arc<Meters>) -> Self {
        let ask = move |read: Inspection| -> Inspected {
            let window = window.clone();
            // Without an answer, the other end of what `read` sends to is gone.
            Box::pin(async move { window.look(read).await.unwrap_or_default() })
        };
        Self { ask: Arc::new(ask), meters }
    }

    /// What `read` finds between two inputs of the node. All of its clients wait meanwhile: it takes no longer than a produce. `None`
    /// if the node has ended or stands still.
    pub async fn look<T: Send + 'static>(&self, read: impl FnOnce(&Node) -> T + Send + 'static) -> Option<T> {
        let (found, finding) = oneshot::channel();
        (self.ask)(Box::new(move |node| drop(found.send(read(node))))).await;
        finding.await.ok()
    }

    /// What this node has observed lately, with the wall clock in milliseconds, oldest first.
    #[must_use]
    pub fn events(&self) -> Vec<(i64, Event)> {
        self.meters.recent.all()
    }
}
